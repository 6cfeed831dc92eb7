/* WATCH remembers the version of each key. An absent key has the version of its tombstone or its expired value, so that EXEC
 * notices a value that was written and removed again. */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/redis.h"
#include "kv_txn.h"

/* The nodes keep a tombstone for at least a minute. After that, its absence proves nothing. */
#define TOMBSTONE_MIN_MS 60000u

/* Without versions after this many reads, EXEC aborts. */
#define READS_MAX 4u

void watch_forget(struct watches *watches)
{
    for (uint32_t i = 0; i < watches->count; i++)
        buf_deinit(&watches->at[i].key);
    free(watches->at);
    charge_clear(&watches->charge);
    *watches = (struct watches){0};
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

/* ---- requests for the watched keys, all in flight at once ---- */

struct batch {
    struct command *command;
    uint32_t pending;
    int status; /* Of the first request that has failed. */
    char message[256];
    void (*end)(struct batch *batch);
    void (*done)(int status, void *arg); /* The caller of watch_confirm. */
    void *arg;
};

struct check {
    struct batch *batch;
    uint32_t index; /* Of the watched key. */
    uint32_t reads;
    kv_result_fn done;
};

static void note_status(struct batch *batch, int status, const char *message)
{
    if (batch->status != KV_OK || status == KV_OK)
        return;
    batch->status = status;
    (void)snprintf(batch->message, sizeof batch->message, "%s", message);
}

static void end_request(struct batch *batch, int status, const char *message)
{
    note_status(batch, status, message);
    if (--batch->pending == 0)
        batch->end(batch);
}

/* Returns NULL if memory has run out. */
static struct check *begin_request(struct batch *batch, uint32_t index, kv_result_fn done)
{
    struct check *check = arena_alloc(&batch->command->arena, sizeof *check);
    if (!check) {
        note_status(batch, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
        return NULL;
    }
    *check = (struct check){.batch = batch, .index = index, .done = done};
    batch->pending++;
    return check;
}

static void sent(const struct check *check, int rc)
{
    if (rc != KV_OK)
        end_request(check->batch, rc, kv_reason());
}

/* Returns NULL if a pipelined UNWATCH or DISCARD has ended the watch while the request was in flight. */
static struct watched_key *watched_of(const struct check *check)
{
    struct watches *watches = &check->batch->command->conn->multi.watches;
    return check->index < watches->count ? &watches->at[check->index] : NULL;
}

static void on_versions(const struct kv_result *r, void *arg);

static int read_versions(struct check *check)
{
    struct kv *kv = check->batch->command->gate->kv;
    struct kv_request request = {.flags = KV_STRICT | KV_EXPLAIN};
    struct bytes key = buf_bytes(&watched_of(check)->key);
    check->reads++;
    return kv ? kv_get(kv, key.data, key.len, &request, on_versions, check) : KV_E_CLOSED;
}

static void on_versions(const struct kv_result *r, void *arg)
{
    struct check *check = arg;
    bool again =
        r->status == KV_E_NOT_FOUND && !has_versions(r) && check->reads < READS_MAX && watched_of(check);
    if (!again || read_versions(check) != KV_OK)
        check->done(r, check);
}

/* ---- EXEC ---- */

static bool has_changed(const struct watched_key *watched, const struct step_cell *cell)
{
    if (watched->state == WATCH_ABSENT)
        return cell->stamp.hlc != 0;
    return (watched->state == WATCH_PRESENT && !cell->cell.now.there) ||
           cell->stamp.hlc != watched->stamp.hlc || cell->stamp.origin != watched->stamp.origin;
}

bool watch_is_broken(const struct command *c)
{
    const struct watches *watches = &c->conn->multi.watches;
    for (uint32_t i = 0; i < watches->count; i++)
        if (has_changed(&watches->at[i], step_find(step_of(c->cell), buf_bytes(&watches->at[i].key))))
            return true;
    return false;
}

static void on_absence_checked(const struct kv_result *r, void *arg)
{
    const struct check *check = arg;
    const struct watched_key *watched = watched_of(check);
    int status = r->status == KV_OK || r->status == KV_E_NOT_FOUND ? KV_E_CONDITION : r->status;
    if (r->status == KV_E_NOT_FOUND && has_versions(r) && !is_newer(newest_version(r), watched->stamp) &&
        uv_now(check->batch->command->gate->loop) - watched->begun_ms < TOMBSTONE_MIN_MS)
        status = KV_OK;
    end_request(check->batch, status, r->message);
}

static void end_confirmation(struct batch *batch)
{
    batch->done(batch->status, batch->arg);
}

void watch_confirm(struct command *c, void (*done)(int status, void *arg), void *arg)
{
    const struct watches *watches = &c->conn->multi.watches;
    struct batch *batch = watches->count ? arena_alloc(&c->arena, sizeof *batch) : NULL;
    if (!batch) {
        done(watches->count ? KV_E_NO_MEMORY : KV_OK, arg);
        return;
    }
    *batch = (struct batch){.command = c, .pending = 1, .end = end_confirmation, .done = done, .arg = arg};
    for (uint32_t i = 0; i < watches->count; i++) {
        (void)step_use(step_of(c->cell), buf_bytes(&watches->at[i].key));
        struct check *check =
            watches->at[i].state == WATCH_ABSENT ? begin_request(batch, i, on_absence_checked) : NULL;
        if (check)
            sent(check, read_versions(check));
    }
    end_request(batch, KV_OK, "");
}

/* ---- WATCH ---- */

static void on_version(const struct kv_result *r, void *arg)
{
    const struct check *check = arg;
    struct watched_key *watched = watched_of(check);
    if (watched && r->status == KV_OK) {
        watched->state = key_expiry_is_empty(r, gate_now_ms()) ? WATCH_EMPTY : WATCH_PRESENT;
        watched->stamp = r->stamp;
    } else if (watched && r->status == KV_E_NOT_FOUND) {
        watched->state = WATCH_ABSENT;
        watched->stamp = newest_version(r);
    }
    end_request(check->batch, r->status == KV_E_NOT_FOUND ? KV_OK : r->status, r->message);
}

static void on_read(const struct kv_result *r, void *arg)
{
    struct check *check = arg;
    if (r->status == KV_E_NOT_FOUND && watched_of(check))
        sent(check, read_versions(check));
    else
        on_version(r, check);
}

static void end_watch(struct batch *batch)
{
    struct watches *watches = &batch->command->conn->multi.watches;
    watches->failed |= batch->status != KV_OK && watches->count > 0;
    if (batch->status == KV_OK)
        command_ok(batch->command);
    else
        command_fail_status(batch->command, batch->status, false, batch->message);
}

static bool is_watched(const struct watches *watches, struct bytes key)
{
    for (uint32_t i = 0; i < watches->count; i++)
        if (bytes_eq(buf_bytes(&watches->at[i].key), key))
            return true;
    return false;
}

/* Returns false if memory has run out. */
static bool add_watch(struct command *c, struct bytes key)
{
    struct watches *watches = &c->conn->multi.watches;
    struct watched_key *at = realloc(watches->at, (watches->count + 1) * sizeof *at);
    if (!at)
        return false;
    watches->at = at;
    struct watched_key *added = &at[watches->count++];
    *added = (struct watched_key){.state = WATCH_PENDING, .begun_ms = uv_now(c->gate->loop)};
    return buf_set(&added->key, key) == KV_OK &&
           charge_set(&watches->charge, c->conn, watches->charge.bytes + sizeof *added + key.len);
}

/* Returns false after an answer, upon which run_command marks the watches as failed. */
static bool add_watches(struct command *c)
{
    const struct watches *watches = &c->conn->multi.watches;
    for (uint32_t i = 1; i < c->argc; i++) {
        if (is_watched(watches, c->argv[i]))
            continue;
        if (watches->count == KV_TXN_KEYS_MAX) {
            step_refuse_key_count(c);
            return false;
        }
        if (!add_watch(c, c->argv[i])) {
            command_error(c, "OVERLOADED out of memory");
            return false;
        }
    }
    return true;
}

void run_watch(struct command *c)
{
    static const struct kv_update read = {.what = KV_READ};
    const struct watches *watches = &c->conn->multi.watches;
    uint32_t first_new = watches->count;
    if (c->conn->multi.on) {
        command_error(c, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    struct batch *batch = add_watches(c) ? command_state(c, sizeof *batch) : NULL;
    if (!batch)
        return;
    *batch = (struct batch){.command = c, .pending = 1, .end = end_watch};
    for (uint32_t i = first_new; i < watches->count; i++) {
        struct check *check = begin_request(batch, i, on_version);
        if (check)
            sent(check, command_update(c, buf_bytes(&watches->at[i].key), &read, on_read, check));
    }
    end_request(batch, KV_OK, "");
}

void run_unwatch(struct command *c)
{
    if (!c->cell) /* Inside a transaction, the watch ends with EXEC. */
        watch_forget(&c->conn->multi.watches);
    command_ok(c);
}
