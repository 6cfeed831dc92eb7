/* The sixteen databases: which keys a command means, SELECT, and what is done to a whole one. */
#include "base/failure.h"
#include "app/human.h"
#include "client/shell/uv_spare.h"
#include "gate/redis/cluster/cluster.h"
#include "gate/redis/cluster/key_spec.h"
#include "model/collection/database.h"
#include "gate/redis/redis.h"
#include "gate/redis/commands/transfer.h"
#include "gate/redis/commands/walk.h"
#include "gate/word.h"

#define PAGE_KEYS          4096u
#define AT_ONCE            512u
#define SPARED_NAMES_BYTES 200U

/* ---- one of them ---- */

uint32_t command_first_key(const struct command *c)
{
    return (uint32_t)(c->info->last == KEYS_STREAMS ? key_spec_in(c->info, c->argv, c->argc).first
                                                    : c->info->first);
}

uint32_t command_key_end(const struct command *c)
{
    const struct command_info *info = c->info;
    int64_t last = info->last < 0 ? (int64_t)c->argc + info->last : info->last, count;
    if (info->last == KEYS_COUNTED || info->last == KEYS_STORED) {
        bool stores = info->last == KEYS_STORED;
        uint32_t first = (uint32_t)info->first + (stores ? 2 : 0);
        if (word_integer(c->argv[first - 1], &count) && count > 0 && count <= (int64_t)c->argc - first)
            return first + (uint32_t)count;
        return stores ? (uint32_t)info->first + 1 : 0;
    }
    if (info->last == KEYS_STREAMS || info->last == KEYS_SORT)
        last = key_spec_in(info, c->argv, c->argc).last;
    return info->first && last >= info->first && last < c->argc ? (uint32_t)last + 1 : 0;
}

uint32_t command_next_key(const struct command *c, uint32_t i)
{
    const struct command_info *info = c->info;
    if (info->last == KEYS_SORT)
        return i + (uint32_t)key_spec_in(info, c->argv, c->argc).step;
    return i + (info->last == KEYS_STORED && i == (uint32_t)info->first ? 2 : (uint32_t)info->step);
}

/* The prefix of a database could be the collection's key, so the suffix is enough. */
static bool looks_like_page(struct bytes name)
{
    return name.len >= PAGE_SUFFIX_BYTES &&
           memcmp(name.data + name.len - PAGE_SUFFIX_BYTES, PAGE_MARKER, PAGE_MARKER_BYTES) == 0;
}

bool command_place_in(struct command *c, uint32_t database, struct bytes *key)
{
    struct bytes own = database_prefix(database);
    uint32_t other = database ? 0 : database_of(*key);
    if (other) {
        command_unsupported(c, "keys that begin with '%s' belong to database %u; use SELECT %u",
                            (const char *)database_prefix(other).data, other, other);
        return false;
    }
    /* Checked here, so that a command on several keys is refused before it has written any of them. */
    if (own.len + key->len == 0 || own.len + key->len > KV_KEY_MAX_BYTES) {
        command_unsupported(c, "a key must have 1 to %zu bytes, and this one has %zu",
                            KV_KEY_MAX_BYTES - own.len, key->len);
        return false;
    }
    if (looks_like_page(*key)) {
        command_unsupported(c, "this key is reserved for a page of a large collection; choose another name");
        return false;
    }
    if (own.len == 0)
        return true;
    uint8_t *placed = arena_alloc(&c->arena, own.len + key->len);
    if (!placed) {
        command_overloaded(c, "out of memory");
        return false;
    }
    memcpy(placed, own.data, own.len);
    if (key->len)
        memcpy(placed + own.len, key->data, key->len);
    *key = bytes_of(placed, own.len + key->len);
    return true;
}

bool command_place_keys(struct command *c)
{
    uint32_t end = command_key_end(c);
    for (uint32_t i = command_first_key(c); i < end; i = command_next_key(c, i)) {
        uint32_t database = command_has(c, CMD_DB_OPTION) && i == 2 ? transfer_database(c) : c->database;
        if (!command_place_in(c, database, &c->argv[i]))
            return false;
    }
    return true;
}

void run_select(struct command *c)
{
    int64_t number;
    if (!command_number(c, 1, &number))
        return;
    if (number < 0 || number >= DATABASES) {
        command_error(c, "ERR DB index is out of range");
        return;
    }
    /* In an atomic transaction, the choice reaches the connection only with the commit. */
    *(c->cell ? &c->conn->multi.database : &c->conn->database) = (uint32_t)number;
    command_ok(c);
}

/* ---- FLUSHDB and FLUSHALL: what a scan finds is deleted, page by page, except locks that are in use ---- */

struct flush {
    struct command *command;
    struct walk walk;
    struct bytes left; /* of the page's keys */
    uint32_t in_flight;
    uint64_t deleted, spared;
    char spared_names[SPARED_NAMES_BYTES]; /* For the log, as far as they fit. */
    int status;                            /* of the first that failed */
};

static void end_flush(struct flush *f, int status, const char *message)
{
    struct command *c = f->command;
    walk_deinit(&f->walk);
    session_audit(c->conn, AUDIT_FLUSHED,
                  audit_details("command=%s database=%u keys=%llu status=%s spared=%llu locks=\"%s\"",
                                c->info->name, c->database, (unsigned long long)f->deleted,
                                kv_error_word(status), (unsigned long long)f->spared, f->spared_names));
    if (status == KV_OK)
        command_ok(c);
    else
        command_fail_status(c, status, false,
                            arena_printf(&c->arena, "%.*s; %llu %s deleted", failure_cause_len(message),
                                         message, (unsigned long long)f->deleted,
                                         human_word(f->deleted, "key was", "keys were")));
}

static void delete_page(struct flush *f);

static void on_deleted(const struct kv_result *r, void *arg)
{
    struct flush *f = arg;
    f->in_flight--;
    f->deleted += r->status == KV_OK;
    f->command->gate->metrics.unordered_writes += r->unordered;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND && f->status == KV_OK)
        f->status = r->status;
    delete_page(f);
}

static void on_counter_deleted(const struct kv_causal_result *r, void *arg)
{
    struct kv_result result = r->result;
    if (result.status == KV_E_WRONG_TYPE) /* A write has replaced the counter since the scan. */
        result.status = KV_E_NOT_FOUND;
    on_deleted(&result, arg);
}

static void note_spared(struct flush *f, struct bytes key)
{
    size_t len = strlen(f->spared_names);
    (void)snprintf(f->spared_names + len, sizeof f->spared_names - len, "%s%.*s", f->spared++ ? " " : "",
                   (int)key.len, (const char *)key.data);
}

static void on_examined(const struct spare_result *r, void *arg)
{
    struct flush *f = arg;
    if (r->outcome == SPARE_SPARED) {
        note_spared(f, r->key);
        f->in_flight--;
        delete_page(f);
    } else if (r->outcome == SPARE_NO_LOCK) {
        struct kv_request request = command_request(f->command);
        int rc = kv_del(f->command->gate->kv, r->key.data, r->key.len, &request, on_deleted, f);
        if (rc != KV_OK)
            on_deleted(&(struct kv_result){.status = rc}, f);
    } else {
        on_deleted(&r->result, f);
    }
}

/* The additions to a counter could outlive a plain tombstone. */
static int delete_next(struct flush *f)
{
    static const struct kv_causal_op COUNTER_DEL = {.action = KV_COUNTER_DEL};
    struct kv *kv = f->command->gate->kv;
    struct kv_request request = command_request(f->command);
    enum kv_kind kind = walk_next_kind(f->left);
    bool may_be_lock = walk_next_may_be_lock(f->left);
    struct bytes key = {0};
    (void)walk_key(&f->left, &key);
    if (kind == KV_KIND_COUNTER)
        return kv_causal(kv, key.data, key.len, &COUNTER_DEL, &request, on_counter_deleted, f);
    if (may_be_lock)
        return uv_spare(kv, &(struct spare_order){SPARE_DELETE, key, .request = request}, on_examined, f);
    return kv_del(kv, key.data, key.len, &request, on_deleted, f);
}

static void delete_page(struct flush *f)
{
    while (f->status == KV_OK && f->in_flight < AT_ONCE && f->left.len) {
        f->status = delete_next(f);
        f->in_flight += f->status == KV_OK;
    }
    if (f->in_flight)
        return;
    if (f->status != KV_OK || (f->walk.next == 0 && !f->walk.by_slot)) {
        end_flush(f, f->status, kv_error_text(f->status));
        return;
    }
    /* A client in Cluster mode may not know all gateways, so a second pass covers all slots. Gateways that flush at the same
     * time have deleted their own shares by then. */
    if (f->walk.next == 0) {
        f->walk.by_slot = false;
        f->spared = 0; /* That pass meets the same locks again. */
        f->spared_names[0] = 0;
    }
    walk_go_on(&f->walk);
}

static void on_page(struct walk *w, int status, const char *message)
{
    struct flush *f = w->arg;
    f->left = buf_bytes(&w->keys);
    if (status == KV_OK)
        delete_page(f);
    else
        end_flush(f, status, message);
}

void run_flush(struct command *c)
{
    bool every = command_has(c, CMD_ALL_DATABASES);
    if (c->argc > 2 || (c->argc == 2 && !word_is(c->argv[1], "async") && !word_is(c->argv[1], "sync"))) {
        command_syntax(c);
        return;
    }
    struct flush *f = command_state(c, sizeof *f);
    if (!f)
        return;
    f->command = c;
    f->walk = (struct walk){.gate = c->gate,
                            .database = every ? DATABASE_EVERY : c->database,
                            .most = PAGE_KEYS,
                            .wanted_most = UINT64_MAX,
                            .end = on_page,
                            .arg = f};
    cluster_limit_walk(c->conn, &f->walk);
    walk_begin(&f->walk);
}
