/* What commands ask of the cluster, or of their cell; and parts, which are commands that run on a cell (step.h). */
#include <stdio.h>

#include "base/assert.h"
#include "gate/redis/commands/crdt.h"
#include "gate/redis/lua/eval.h"
#include "gate/redis/redis.h"
#include "gate/redis/commands/transfer.h"
#include "kv_keys.h"
#include "kv_txn.h"
#include "model/collection/database.h"
#include "round/known.h"

#define PUTS_PER_REPLY \
    4u /* Writes wait for a disk, so a connection may have more of their bytes in flight. */

/* An update whose value may be known afterwards. */
struct written {
    struct writing writing;
    kv_result_fn done;
    void *arg;
};

static void on_written(const struct kv_result *r, void *arg)
{
    const struct written *w = arg;
    known_written(w->writing, r);
    w->done(r, w->arg);
}

/* The gateway may write roots, so it must not let a client pass one off as a string. */
static bool forges_root(const struct command *c, const struct kv_update *u)
{
    return u->what == KV_SET && collection_is_root(bytes_of(u->value, u->value_len)) &&
           c->info->group != GROUP_GENERIC;
}

int command_update(struct command *c, struct bytes key, const struct kv_update *u, kv_result_fn done,
                   void *arg)
{
    if (forges_root(c, u)) {
        done(&(struct kv_result){.status = KV_E_UNSUPPORTED,
                                 .message = "a string must not begin like the root of a large collection"},
             arg);
        return KV_OK;
    }
    if (c->cell)
        return cell_update(step_use(cell_step(c->cell), key), u, c->until, gate_now_ms(c->gate), done, arg);
    struct kv_request request = command_request(c);
    if (u->what == KV_APPEND || command_has(c, CMD_CHECKS_TYPE))
        request.flags |= KV_CHECK_TYPE;
    if (u->what == KV_SET) {
        struct written *w = arena_alloc(&c->arena, sizeof *w);
        if (!w)
            return KV_E_NO_MEMORY;
        *w = (struct written){known_writing(&c->conn->redis->rounds, key, u), done, arg};
        request.flags |= KV_RESULT_UNTIL;
        done = on_written;
        arg = w;
    } else if (u->what != KV_READ) {
        known_drop(&c->conn->redis->rounds, key);
    }
    struct own *own = u->what == KV_READ ? NULL : own_begins(c, key, u->what == KV_REMOVE, &done, &arg);
    return own_sent(own, gate_update(c->gate, key, u, &request, done, arg));
}

static void fail_unless_updated(const struct kv_result *r, void *arg)
{
    if (r->status != KV_OK)
        command_fail(arg, r);
}

bool part_update(struct command *part, const struct kv_update *u)
{
    command_sent(part, command_update(part, part->cell->key, u, fail_unless_updated, part));
    return !part->done;
}

/* A get whose key the client may keep. */
struct kept {
    struct command *command;
    struct bytes key;
    kv_result_fn done;
    void *arg;
};

static void on_kept(const struct kv_result *r, void *arg)
{
    const struct kept *k = arg;
    track_got(k->command, k->key, r);
    k->done(r, k->arg);
}

static void on_read(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    struct kv_result absent;
    if (collection_kind_of(bytes_of(r->value, r->value_len)) != COLLECTION_NONE)
        r = key_expiry_hide_empty(r, gate_now_ms(c->gate), &absent);
    command_count_lookup(c, r->status);
    c->on_read(r, c);
}

static bool scans(const struct command *c)
{
    return command_has(c, CMD_LISTS_KEYS) && command_has(c, CMD_MATCH_WORD | CMD_MATCH_OPTION);
}

/* A scan in a script sees the step's changes, but adds no keys to the step. */
static int get_for_scan(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    static const struct kv_update read = {.what = KV_READ};
    struct kv_request request = command_request(c);
    struct step_cell *own = step_find(cell_step(c->cell), key);
    if (own && own->cell.now.changed)
        return cell_update(&own->cell, &read, false, gate_now_ms(c->gate), done, arg);
    if (!c->gate->kv)
        return KV_E_CLOSED;
    return crdt_covers(c->gate, key) ? crdt_get(c, key, done, arg)
                                     : gate_get(c->gate, key, &request, &c->value_weight, done, arg);
}

int command_get(struct command *c, struct bytes key, kv_result_fn done, void *arg)
{
    static const struct kv_update read = {.what = KV_READ};
    struct kv_request request = command_request(c);
    if (c->cell && scans(c))
        return get_for_scan(c, key, done, arg);
    if (arg == c && !c->cell) { /* A command on several keys hides empty hashes itself. */
        c->on_read = done;
        done = on_read;
    }
    if (!c->cell && (c->reads || track_is_broadcast(c->conn->redis, key))) {
        struct kept *k = arena_alloc(&c->arena, sizeof *k);
        if (!k)
            return KV_E_NO_MEMORY;
        *k = (struct kept){c, arena_copy(&c->arena, key), done, arg};
        done = on_kept;
        arg = k;
    }
    if (!c->cell && crdt_covers(c->gate, key))
        return crdt_get(c, key, done, arg);
    return c->cell ? command_update(c, key, &read, done, arg)
                   : gate_get(c->gate, key, &request, &c->value_weight, done, arg);
}

/* On a strict connection a put is an update: they come one after the other. */
int command_put(struct command *c, struct bytes key, struct bytes value, uint64_t ttl_ms, kv_result_fn done,
                void *arg)
{
    struct kv_update set = {.what = KV_SET, .value = value.data, .value_len = value.len, .ttl_ms = ttl_ms};
    struct kv_request request = command_request(c);
    if (command_route_of_key(c) != ROUTE_DIRECT || forges_root(c, &set))
        return command_update(c, key, &set, done, arg);
    request.ttl_ms = ttl_ms;
    known_drop(&c->conn->redis->rounds, key);
    reads_note_size(c->gate, key, value.len);
    c->value_weight = value.len / PUTS_PER_REPLY;
    struct own *own = own_begins(c, key, false, &done, &arg);
    return own_sent(own, kv_put(c->gate->kv, key.data, key.len, value.data, value.len, &request, done, arg));
}

/* ---- parts ---- */

bool command_only_reads(const struct command *c)
{
    if (command_has(c, CMD_EXEC))
        return !multi_of(c)->writes && !multi_of(c)->watches.count;
    return c->info->first && command_has(c, CMD_READONLY);
}

bool command_overwrites(const struct command *c)
{
    for (uint32_t i = 3; command_has(c, CMD_SET_OPTIONS) && i < c->argc; i += 2)
        if (ttl_unit_of(c->argv[i]) == TTL_UNITS)
            return false;
    return command_has(c, CMD_OVERWRITES);
}

bool step_admits(const struct command *c)
{
    if (!part_in_script(c))
        return !command_has(c, CMD_NO_STEP);
    return scans(c) || !command_has(c, CMD_NO_STEP | CMD_CONNECTION);
}

bool part_in_script(const struct command *c)
{
    return c->cell && part_host(c)->caller != CALLER_CLIENT;
}

bool part_may_wait(struct command *part)
{
    struct step_host *host = part_host(part);
    host->waits += host->caller == CALLER_WAITING_SCRIPT;
    if (host->caller != CALLER_SCRIPT)
        return true;
    command_refuse(part, REFUSAL_MUST_WAIT, "%s has to wait for the nodes", part->info->name);
    return false;
}

bool part_select_cell(struct command *part)
{
    struct step_state *step = cell_step(part->cell);
    uint32_t first = command_first_key(part), end = command_key_end(part);
    for (uint32_t i = first; i < end; i = command_next_key(part, i))
        if (!step_is_visible(step_find(step, part->argv[i])))
            return false;
    step->dependency = command_has(part, CMD_PRESENCE) ? DEPENDS_ON_PRESENCE
                       : command_overwrites(part)      ? DEPENDS_ON_NOTHING
                                                       : DEPENDS_ON_VALUE;
    if (end)
        part->cell = step_use(step, part->argv[first]);
    return true;
}

bool part_enter(struct command *part)
{
    struct key_set keys = {0};
    if (!step_admits(part)) {
        command_unsupported(part, "%s cannot be called from a script", part->info->name);
        return false;
    }
    if (scans(part))
        return part_may_wait(part);
    if (!command_has(part, CMD_DB_WORD) && part_select_cell(part))
        return true;
    return step_add_keys(part, &keys, &part->arena) && part_fetch(part, &keys) && part_select_cell(part);
}

void step_refuse_key_count(struct command *c)
{
    const char *advice = c->info->last == KEYS_SORT ? "BY and GET read a key for each element, so keep the "
                                                      "weights in a sorted set, or fetch the keys with MGET"
                                                    : "split it";
    command_unsupported(c, "%s: an atomic operation is limited to %u keys; %s. Nothing was done",
                        c->info->name, KV_TXN_LARGE_KEYS_MAX, advice);
}

static bool add_key(struct command *c, struct key_set *keys, struct arena *arena, struct bytes key)
{
    if (key_set_add(keys, arena, key))
        return true;
    command_overloaded(c, "out of memory; nothing was done");
    return false;
}

/* Programs also pass data in KEYS. An element that the round cannot read is therefore left out, and is checked as a computed key
 * if the script uses it. */
static bool add_declared_keys(struct command *c, struct key_set *keys, struct arena *arena)
{
    const struct bytes *declared;
    uint8_t storage[KV_KEY_MAX_BYTES];
    uint32_t count = script_keys(c, &declared);
    if (count == 0 || count > KV_TXN_LARGE_KEYS_MAX)
        return true;
    struct bytes permitted = bytes_str(kv_permitted_prefix(c->gate->kv));
    for (uint32_t i = 0; i < count; i++) {
        struct bytes key = database_key(c->database, declared[i], storage, sizeof storage);
        if (key.len && bytes_starts_with(key, permitted) && !add_key(c, keys, arena, key))
            return false;
    }
    return true;
}

bool step_add_keys(struct command *c, struct key_set *keys, struct arena *arena)
{
    struct bytes key;
    if (!add_declared_keys(c, keys, arena))
        return false;
    uint32_t end = command_key_end(c);
    for (uint32_t i = command_first_key(c); i < end; i = command_next_key(c, i))
        if (!add_key(c, keys, arena, c->argv[i]))
            return false;
    return !command_has(c, CMD_DB_WORD) || (transfer_move_target(c, &key) && add_key(c, keys, arena, key));
}

void step_run(struct command *c, const struct key_set *keys, bool combines)
{
    bool may_cache = command_has(c, CMD_EXEC | CMD_EVAL);
    if (!command_keep(c))
        return;
    for (uint32_t i = 0; may_cache && i < keys->count; i++)
        if (!track_reads_key(c, keys->at[i].key))
            return;
    line_enter_all(command_member(c, TURN_STEP, combines), keys);
}

void step_change_all(struct command *c)
{
    struct key_set keys = {0};
    if (!step_add_keys(c, &keys, &c->arena))
        return;
    if (keys.overflowed)
        step_refuse_key_count(c);
    else
        step_run(c, &keys, true);
}

/* The command has waited in line as part of a pipeline, and has the turn. */
static void lead_round(struct command *c)
{
    c->place.kind = TURN_STEP;
    round_lead(&c->place);
}

void step_change(struct command *c)
{
    if (c->place.line)
        lead_round(c);
    else if (command_keep(c))
        line_enter(command_member(c, TURN_STEP, true), c->argv[c->info->first]);
}

void step_take_over(struct command *c)
{
    if (c->place.line)
        lead_round(c);
    else if (command_has(c, CMD_COMBINES))
        step_change_all(c);
    else
        line_enter(command_member(c, TURN_STEP, false), c->argv[c->info->first]);
}

bool command_retry_if_empty(struct command *c, const struct kv_result *r)
{
    if (c->cell || !key_expiry_is_empty(r, gate_now_ms(c->gate)))
        return false;
    step_take_over(c);
    return true;
}

void part_init(struct command *part, const struct command *c, struct cell *cell, struct bytes *argv,
               uint32_t argc)
{
    memset(part, 0, COMMAND_HOT_BYTES);
    part->conn = c->conn;
    part->gate = c->gate;
    part->database = c->database;
    part->info = argv == c->argv ? c->info : command_find(argv[0]);
    part->argv = argv;
    part->argc = argc;
    part->cell = cell;
    part->multi = c->multi;
    part->begun_us = c->begun_us;
    arena_init(&part->arena, COMMAND_ARENA_BYTES);
}

static void count_lookups(const struct command *part)
{
    struct step_state *step = cell_step(part->cell);
    if (part->failed || part_in_script(part) || !command_has(part, CMD_READONLY))
        return;
    for (uint32_t i = command_first_key(part), end = command_key_end(part); i < end;
         i = command_next_key(part, i)) {
        const struct step_cell *cell = step_find(step, part->argv[i]);
        command_count_lookup(part, cell && cell->cell.now.there ? KV_OK : KV_E_NOT_FOUND);
    }
}

bool part_run(struct command *part, void (*run)(struct command *c), struct task *resume)
{
    run(part);
    count_lookups(part);
    part->resume = resume;
    return part->done;
}

bool step_move_reply(struct buf *to, struct buf *from)
{
    bool moved = true;
    if (to->len == 0 && from->cap > to->cap) {
        struct buf empty = *to;
        *to = *from;
        *from = empty;
    } else {
        moved = buf_append(to, buf_bytes(from)) == KV_OK;
    }
    buf_deinit(from);
    return moved;
}

/* The first refusal counts. */
static void refuse(struct step_host *host, enum refusal refusal, struct bytes text)
{
    if (host->refusal)
        return;
    host->refusal = refusal;
    (void)snprintf(host->refusal_text, sizeof host->refusal_text, "%.*s", (int)text.len,
                   (const char *)text.data);
}

static struct bytes refusal_text_of(const struct command *part)
{
    size_t start = strlen("-") + strlen(refusal_prefix(part->reply.refusal));
    KV_ASSERT(part->own.len >= start + strlen("\r\n"));
    return bytes_of(part->own.data + start, part->own.len - start - strlen("\r\n"));
}

static void check_size(struct step_state *step)
{
    struct step_host *host = step->host;
    char text[192];
    bool charged = charge_set(&host->charge, host->charge.conn, step_bytes(step));
    if (!kv_txn_writes_fit(step->size.writes, step->size.written_name_bytes)) {
        if (step->size.writes > KV_TXN_WRITES_MAX)
            (void)snprintf(
                text, sizeof text,
                "an atomic operation is limited to %u written keys; split it. If a script "
                "works off a backlog, give it a LIMIT, or postpone part of the backlog. Nothing was changed",
                KV_TXN_WRITES_MAX);
        else
            (void)snprintf(text, sizeof text,
                           "the names of the written keys exceed the limit of %u bytes, where each counts %u "
                           "more than its length; split the operation. Nothing was changed",
                           KV_TXN_RECORD_MAX_BYTES, KV_TXN_RECORD_KEY_BYTES);
        refuse(host, REFUSAL_UNSUPPORTED, bytes_str(text));
    } else if (step->count > 1 && step->size.value_bytes > (size_t)STEP_VALUES_MAX_MIB << 20) {
        refuse(host, REFUSAL_OVERLOADED,
               bytes_str("the values of an atomic operation on several keys are limited to "
                         "64 MiB; nothing was changed"));
    } else if (!charged) {
        refuse(host, REFUSAL_OVERLOADED,
               bytes_str("the gateway has reached its --memory limit; nothing was changed"));
    } else {
        return;
    }
    step->over_limit = true;
}

bool part_finish(struct command *part, struct buf *answers)
{
    struct step_state *step = cell_step(part->cell);
    struct step_host *host = step->host;
    KV_ASSERT(part->done);
    charge_clear(&part->charge);
    if (part->reply.failed)
        refuse(host, REFUSAL_OVERLOADED, bytes_str("out of memory; nothing was changed"));
    else if (part->reply.refusal)
        refuse(host, part->reply.refusal, refusal_text_of(part));
    step_settle(step, !host->refusal);
    check_size(step);
    if (!host->refusal && !step_move_reply(answers, &part->own))
        refuse(host, REFUSAL_OVERLOADED, bytes_str("out of memory; nothing was changed"));
    arena_deinit(&part->arena);
    buf_deinit(&part->own);
    buf_deinit(&part->scratch);
    part->done = false;
    return !host->refusal;
}

bool step_begin_call(struct command *part, bool resp3, struct task *resume)
{
    struct step_host *host = part_host(part);
    host->caller = resume ? CALLER_WAITING_SCRIPT : CALLER_SCRIPT;
    host->resp2 = !resp3;
    return part_run(part, run_command, resume);
}

bool step_end_call(struct command *part, struct buf *answer)
{
    part_host(part)->caller = CALLER_CLIENT;
    return part_finish(part, answer);
}

bool step_call(struct command *c, struct bytes *argv, uint32_t argc, bool resp3, struct buf *answer)
{
    struct command part;
    part_init(&part, c, c->cell, argv, argc);
    (void)step_begin_call(&part, resp3, NULL);
    return step_end_call(&part, answer);
}
