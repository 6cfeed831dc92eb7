/* WATCH remembers the version of a key. An absent key has the version of its tombstone or its expired value, so that EXEC
 * notices a value that was written and removed again. */
#include "gate/redis/redis.h"

/* The nodes keep a tombstone for at least a minute. After that, its absence proves nothing. */
#define TOMBSTONE_MIN_MS 60000u

/* Without versions after this many reads, EXEC aborts. */
#define READS_MAX 4u

void watch_forget(struct watched_key *watched)
{
    buf_deinit(&watched->key);
    watched->state = WATCH_OFF;
}

static bool is_newer(struct kv_stamp a, struct kv_stamp b)
{
    return a.hlc != b.hlc ? a.hlc > b.hlc : a.origin > b.origin;
}

/* A result hides tombstones, but its trace has the version of every replica that answered. */
static struct kv_stamp newest_version(const struct kv_result *r)
{
    struct kv_stamp newest = r->stamp;
    for (uint32_t i = 0; i < r->trace_count; i++)
        if (r->trace[i].kind == KV_TRACE_ANSWER && is_newer(r->trace[i].stamp, newest))
            newest = r->trace[i].stamp;
    return newest;
}

/* A read that meets an unfinished conditional write completes that write, and then has no trace of the replicas. */
static bool has_versions(const struct kv_result *r)
{
    uint32_t answers = 0;
    bool decided = false;
    for (uint32_t i = 0; i < r->trace_count; i++) {
        answers += r->trace[i].kind == KV_TRACE_ANSWER;
        decided |= r->trace[i].kind == KV_TRACE_DECIDE;
    }
    return decided && answers >= r->needed;
}

struct check {
    struct gate *gate;
    struct bytes key;
    uint32_t reads;
    kv_result_fn done;
    void *arg;
};

static void on_checked(const struct kv_result *r, void *arg);

static int read_versions(struct check *check)
{
    struct kv *kv = check->gate->kv;
    struct kv_request request = {.flags = KV_STRICT | KV_EXPLAIN};
    check->reads++;
    return kv ? kv_get(kv, check->key.data, check->key.len, &request, on_checked, check) : KV_E_CLOSED;
}

static void on_checked(const struct kv_result *r, void *arg)
{
    struct check *check = arg;
    bool again = r->status == KV_E_NOT_FOUND && !has_versions(r) && check->reads < READS_MAX;
    if (!again || read_versions(check) != KV_OK)
        check->done(r, check->arg);
}

int watch_check_absent(struct command *c, kv_result_fn done, void *arg)
{
    struct check *check = arena_alloc(&c->arena, sizeof *check);
    struct bytes key = arena_copy(&c->arena, buf_bytes(&c->conn->multi.watched.key));
    if (!check || !key.data)
        return KV_E_NO_MEMORY;
    *check = (struct check){.gate = c->gate, .key = key, .done = done, .arg = arg};
    return read_versions(check);
}

bool watch_is_intact(const struct command *c, const struct kv_result *r)
{
    const struct watched_key *watched = &c->conn->multi.watched;
    return r->status == KV_E_NOT_FOUND && has_versions(r) && !is_newer(newest_version(r), watched->stamp) &&
           uv_now(c->gate->loop) - watched->begun_ms < TOMBSTONE_MIN_MS;
}

/* A pipelined UNWATCH or DISCARD may have ended the watch while the request was in flight. */
static void settle(struct command *c, enum watch_state state, struct kv_stamp stamp)
{
    struct watched_key *watched = &c->conn->multi.watched;
    if (watched->state == WATCH_PENDING) {
        watched->state = state;
        watched->stamp = stamp;
    }
}

static void sent(struct command *c, int rc)
{
    if (rc != KV_OK)
        settle(c, WATCH_FAILED, (struct kv_stamp){0});
    command_sent(c, rc);
}

static void on_version(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        settle(c, WATCH_FAILED, r->stamp);
        command_fail(c, r);
        return;
    }
    if (r->status == KV_OK)
        settle(c, key_expiry_is_empty(r, gate_now_ms()) ? WATCH_EMPTY : WATCH_PRESENT, r->stamp);
    else
        settle(c, WATCH_ABSENT, newest_version(r));
    command_ok(c);
}

static void on_read(const struct kv_result *r, void *arg)
{
    struct command *c = arg;
    if (r->status == KV_E_NOT_FOUND && c->conn->multi.watched.state == WATCH_PENDING)
        sent(c, watch_check_absent(c, on_version, c));
    else
        on_version(r, c);
}

static bool names_only(const struct command *c, struct bytes key)
{
    for (uint32_t i = 1; i < c->argc; i++)
        if (!bytes_eq(c->argv[i], key))
            return false;
    return true;
}

void run_watch(struct command *c)
{
    static const struct kv_update read = {.what = KV_READ};
    struct watched_key *watched = &c->conn->multi.watched;
    bool first = watched->key.len == 0;
    if (c->conn->multi.on) {
        command_error(c, "ERR WATCH inside MULTI is not allowed");
    } else if (!names_only(c, first ? c->argv[1] : buf_bytes(&watched->key))) {
        watched->state = WATCH_FAILED;
        command_error(c, "CROSSSLOT WATCH supports only one key, which the following transaction may change");
    } else if (watched->state != WATCH_OFF) {
        command_ok(c);
    } else if (buf_set(&watched->key, c->argv[1]) != KV_OK) {
        watched->state = WATCH_FAILED;
        command_error(c, "OVERLOADED out of memory");
    } else {
        watched->state = WATCH_PENDING;
        watched->begun_ms = uv_now(c->gate->loop);
        sent(c, command_update(c, c->argv[1], &read, on_read, c));
    }
}

void run_unwatch(struct command *c)
{
    if (!c->cell) /* Inside a transaction, the watch ends with EXEC. */
        watch_forget(&c->conn->multi.watched);
    command_ok(c);
}
