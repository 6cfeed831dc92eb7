#include "gate/redis/commands/crdt.h"

#include <stdlib.h>
#include <string.h>

#include "report/json_causal.h"
#include "model/collection/collection.h"
#include "model/collection/database.h"
#include "gate/redis/cluster/key_spec.h"

#define QUOTED_KEY_MAX_BYTES 64u

/* ---- which commands may use these keys ---- */

static bool has_prefix(const struct gate_options *o, struct bytes name)
{
    for (uint32_t i = 0; i < o->crdt_prefix_count; i++)
        if (bytes_starts_with(name, o->crdt_prefixes[i]))
            return true;
    return false;
}

bool crdt_covers(const struct gate *g, struct bytes key)
{
    return g->o->crdt_prefix_count > 0 && has_prefix(g->o, database_name_of(key));
}

/* Returns the command's first key that has a prefix, or NULL. */
static const struct bytes *find_covered_key(const struct command *c)
{
    struct key_spec spec = key_spec_in(c->info, c->argv, c->argc);
    int64_t count = key_spec_count(spec, c->argv, c->argc);
    for (int64_t i = 0; i < count; i++)
        if (has_prefix(c->gate->o, c->argv[key_spec_index(spec, i)]))
            return &c->argv[key_spec_index(spec, i)];
    return NULL;
}

/* Returns NULL if the command is allowed. */
static const char *refusal_reason(const struct command *c)
{
    if (c->cell || c->conn->multi.on || command_has(c, CMD_EVAL | CMD_WATCH))
        return "it cannot be used in a transaction or script. In redis-py, use pipeline(transaction=False)";
    if (!command_has(c, CMD_WRITE) || command_has(c, CMD_MERGES | CMD_DELETES))
        return NULL;
    return "only INCR, INCRBY, DECR, DECRBY, SADD, SREM and DEL can change it";
}

bool crdt_refuses(struct command *c)
{
    const struct bytes *key = c->gate->o->crdt_prefix_count ? find_covered_key(c) : NULL;
    const char *reason = key ? refusal_reason(c) : NULL;
    if (reason)
        command_unsupported(c, "%s: '%.*s' is a counter or set that merges (kvgate --crdt-prefix), so %s",
                            c->info->name,
                            (int)(key->len < QUOTED_KEY_MAX_BYTES ? key->len : QUOTED_KEY_MAX_BYTES),
                            (const char *)key->data, reason);
    return reason != NULL;
}

/* ---- additions and removals ---- */

static void on_changed(const struct kv_causal_result *r, void *arg)
{
    struct command *c = arg;
    const struct kv_result *result = &r->result;
    command_wrote(c, result);
    if (result->status == KV_OK)
        command_integer(c, c->info->group == GROUP_STRING ? r->total : (int64_t)r->changed);
    else if (result->status == KV_E_WRONG_TYPE)
        command_wrong_type(c);
    else
        command_fail(c, result);
}

static void submit_change(struct command *c, const struct kv_causal_op *op)
{
    struct kv_request request = command_request(c);
    command_sent(c, kv_causal(c->gate->kv, c->argv[1].data, c->argv[1].len, op, &request, on_changed, c));
}

static void change_counter(struct command *c)
{
    int64_t amount = 1;
    if (c->argc == 3 && !command_number(c, 2, &amount))
        return;
    if (amount > KV_COUNTER_MAX || amount < -KV_COUNTER_MAX) {
        command_unsupported(c, "a counter under --crdt-prefix is limited to %lld in either direction",
                            (long long)KV_COUNTER_MAX);
        return;
    }
    bool subtracts = c->info->variant & VAR_DECREMENT;
    submit_change(c,
                  &(struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = subtracts ? -amount : amount});
}

static void change_set(struct command *c)
{
    size_t count = c->argc - 2;
    struct kv_bytes *members = calloc(count, sizeof *members);
    if (!members) {
        command_overloaded(c, "out of memory");
        return;
    }
    for (size_t i = 0; i < count; i++)
        members[i] = (struct kv_bytes){c->argv[2 + i].data, c->argv[2 + i].len};
    enum kv_causal_action action = (c->info->variant & VAR_REMOVE) ? KV_SET_REMOVE : KV_SET_ADD;
    submit_change(c, &(struct kv_causal_op){.action = action, .members = members, .member_count = count});
    free(members);
}

bool crdt_runs(struct command *c)
{
    if (c->gate->o->crdt_prefix_count == 0 || !command_has(c, CMD_MERGES) ||
        !crdt_covers(c->gate, c->argv[1]))
        return false;
    if (c->info->group == GROUP_STRING)
        change_counter(c);
    else
        change_set(c);
    return true;
}

/* ---- reads and deletes, which end in the callback of a command for plain keys ---- */

struct relay {
    struct command *command;
    struct bytes key;
    kv_result_fn done;
    void *arg;
    struct kv_request request; /* The options of a delete. */
};

static struct relay *make_relay(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    struct relay *relay = arena_alloc(&c->arena, sizeof *relay);
    if (relay)
        *relay = (struct relay){.command = c, .key = key, .done = done, .arg = arg};
    return relay;
}

static void relay_failure(const struct relay *relay, int status, const char *message)
{
    relay->done(&(struct kv_result){.status = status, .message = message, .value = ""}, relay->arg);
}

static struct collection_item item_of(const struct kv_causal_value *member)
{
    return (struct collection_item){.name = bytes_of(member->data, member->len)};
}

/* collection_write has a size limit, which the merge of several full sets may exceed. */
static int encode_set(const struct kv_causal_result *r, struct buf *out)
{
    size_t size = 0;
    for (size_t i = 0; i < r->value_count; i++) {
        struct collection_item item = item_of(&r->values[i]);
        size += collection_item_bytes(COLLECTION_SET, &item);
    }
    int rc = buf_reserve(out, COLLECTION_HEADER_BYTES + size);
    if (rc != KV_OK)
        return rc;
    uint8_t *end = collection_put_header(out->data, COLLECTION_SET, (uint32_t)r->value_count, size);
    for (size_t i = 0; i < r->value_count; i++) {
        struct collection_item item = item_of(&r->values[i]);
        end = collection_put_item(end, COLLECTION_SET, &item);
    }
    out->len = (size_t)(end - out->data);
    return KV_OK;
}

static void on_read(const struct kv_causal_result *r, void *arg)
{
    const struct relay *relay = arg;
    struct kv_result result = r->result;
    struct buf set = {0};
    if (result.status != KV_OK || r->kind != KV_KIND_SET) {
        relay->done(&result, relay->arg);
    } else if (encode_set(r, &set) == KV_OK) {
        result.value = set.data;
        result.value_len = set.len;
        relay->done(&result, relay->arg);
    } else {
        relay_failure(relay, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    }
    buf_deinit(&set);
}

int crdt_get(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    struct kv_request request = command_request(c);
    struct relay *relay = make_relay(c, (struct bytes){0}, done, arg);
    return relay ? gate_get_state(c->gate, key, KV_CAUSAL_GET, &request, &c->value_weight, on_read, relay)
                 : KV_E_NO_MEMORY;
}

static void on_deleted(const struct kv_causal_result *r, void *arg)
{
    const struct relay *relay = arg;
    struct kv_result result = r->result;
    if (result.status == KV_OK && !r->changed)
        result.status = KV_E_NOT_FOUND;
    relay->done(&result, relay->arg);
}

static int delete_kind(struct relay *relay, enum kv_kind kind)
{
    struct kv *kv = relay->command->gate->kv;
    if (!kv)
        return KV_E_CLOSED;
    if (kind == KV_KIND_PLAIN)
        return kv_del(kv, relay->key.data, relay->key.len, &relay->request, relay->done, relay->arg);
    const struct kv_causal_op op = {.action = kind_delete_action(kind)};
    return kv_causal(kv, relay->key.data, relay->key.len, &op, &relay->request, on_deleted, relay);
}

static void on_kind_read(const struct kv_causal_result *r, void *arg)
{
    struct relay *relay = arg;
    if (r->result.status != KV_OK) {
        relay->done(&r->result, relay->arg);
        return;
    }
    int rc = delete_kind(relay, r->kind);
    if (rc != KV_OK)
        relay_failure(relay, rc, kv_error_text(rc));
}

static int start_delete(struct command *c, struct bytes key, struct kv_request request, kv_result_fn done,
                        void *arg)
{
    if (!c->gate->kv)
        return KV_E_CLOSED;
    struct relay *relay = make_relay(c, key, done, arg);
    if (!relay)
        return KV_E_NO_MEMORY;
    relay->request = request;
    request.flags |= KV_BEFORE_WRITE;
    return gate_get_state(c->gate, key, KV_CAUSAL_GET, &request, NULL, on_kind_read, relay);
}

int crdt_delete(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    return start_delete(c, key, command_request(c), done, arg);
}

int crdt_delete_by_majority(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    struct kv_request request = command_request(c);
    request.r = request.w = 0;
    request.flags |= (uint32_t)KV_GLOBAL_QUORUM | KV_MAJORITY;
    return start_delete(c, key, request, done, arg);
}
