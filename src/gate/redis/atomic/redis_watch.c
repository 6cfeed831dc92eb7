/* WATCH remembers the version of each key. An absent key has the version of its tombstone or its expired value, so that EXEC
 * notices a value that was written and removed again.
 *
 * The commit requires that version with KV_TXN_STILL_ABSENT. The nodes keep a tombstone for at least a
 * minute, so the gateway reads an absent watched key every REFRESH_MS, and no tombstone can come and go
 * unseen. If those reads fail for a whole minute, EXEC assumes a conflict. */
#include <stdio.h>
#include <stdlib.h>

#include "gate/redis/redis.h"
#include "base/absence.h"
#include "kv_txn.h"

/* The nodes keep a tombstone for at least a minute. After that, its absence proves nothing. */
#define TOMBSTONE_MIN_MS 60000u

#define REFRESH_MS           20000u
#define REFRESHES_PER_SECOND (KV_TXN_LARGE_KEYS_MAX * 1000 / REFRESH_MS)

/* A read that may outlive its watch and its connection. */
struct refresh {
    struct watches *watches; /* NULL: the watch has ended. */
    uint32_t index;
    uint64_t sent_ms;
};

void watch_forget(struct watches *watches)
{
    for (uint32_t i = 0; i < watches->count; i++)
        if (watches->at[i].refresh)
            watches->at[i].refresh->watches = NULL;
    arena_deinit(&watches->arena);
    free(watches->at);
    charge_clear(&watches->charge);
    *watches = (struct watches){0};
}

static int read_version(struct gate *g, const struct watched_key *watched, kv_result_fn done, void *arg)
{
    static const struct kv_update read = {.what = KV_READ};
    static const struct kv_request request = {.flags = KV_ABSENT_VERSION | KV_PATIENT | KV_PAGED};
    return g->kv ? kv_update(g->kv, watched->key.data, watched->key.len, &read, &request, done, arg)
                 : KV_E_CLOSED;
}

/* `version` is that of a key which is absent now. The collection of a tombstone is no write. */
static bool has_stayed_absent(const struct watched_key *watched, struct kv_stamp version, uint64_t now_ms)
{
    uint64_t id = absence_id(version.hlc, version.origin);
    return id ? id == absence_id(watched->stamp.hlc, watched->stamp.origin)
              : now_ms < watched->checked_ms + TOMBSTONE_MIN_MS;
}

/* ---- between WATCH and EXEC ---- */

static void on_refreshed(const struct kv_result *r, void *arg)
{
    struct refresh *refresh = arg;
    if (refresh->watches) {
        struct watched_key *watched = &refresh->watches->at[refresh->index];
        watched->refresh = NULL;
        if (r->status == KV_E_NOT_FOUND &&
            has_stayed_absent(watched, r->stamp, refresh->sent_ms + r->us / 1000))
            watched->checked_ms = refresh->sent_ms;
        else if (r->status == KV_E_NOT_FOUND || r->status == KV_OK)
            watched->state = WATCH_BROKEN;
    }
    free(refresh);
}

void watch_refresh(struct redis_conn *conn)
{
    struct watches *watches = &conn->multi.watches;
    uint64_t now_ms = gate_now_ms(conn->gate);
    for (uint32_t i = 0, sent = 0; i < watches->count && sent < REFRESHES_PER_SECOND; i++) {
        struct watched_key *watched = &watches->at[i];
        if (watched->state != WATCH_ABSENT || watched->refresh || now_ms < watched->checked_ms + REFRESH_MS)
            continue;
        struct refresh *refresh = malloc(sizeof *refresh);
        if (!refresh)
            return;
        sent++;
        *refresh = (struct refresh){watches, i, now_ms};
        if (read_version(conn->gate, watched, on_refreshed, refresh) == KV_OK)
            watched->refresh = refresh;
        else
            free(refresh);
    }
}

/* ---- EXEC ---- */

static bool has_changed(const struct watched_key *watched, const struct step_cell *cell, uint64_t now_ms)
{
    if (watched->state == WATCH_ABSENT)
        return cell->stamp.hlc || !has_stayed_absent(watched, cell->absent_stamp, now_ms);
    return watched->state == WATCH_BROKEN || (watched->state == WATCH_PRESENT && !cell->cell.now.there) ||
           gate_stamp_cmp(cell->stamp, watched->stamp) != 0;
}

bool watch_is_broken(const struct command *c)
{
    const struct watches *watches = &multi_of(c)->watches;
    for (uint32_t i = 0; i < watches->count; i++)
        if (has_changed(&watches->at[i], step_find(step_of(c->cell), watches->at[i].key),
                        gate_now_ms(c->gate)))
            return true;
    return false;
}

void watch_guard_commit(const struct command *c)
{
    const struct watches *watches = &multi_of(c)->watches;
    for (uint32_t i = 0; i < watches->count; i++)
        step_cell_of(step_use(step_of(c->cell), watches->at[i].key))->dependency = DEPENDS_ON_HISTORY;
}

/* ---- WATCH ---- */

struct check {
    struct command *command;
    uint32_t index; /* Of the watched key. */
};

struct batch {
    uint32_t next, pending; /* `next` is the index of a watched key. */
    int status;             /* Of the first read that has failed. */
    char message[256];
};

static void on_version(const struct kv_result *r, void *arg);

static void note_status(struct batch *batch, int status, const char *message)
{
    if (batch->status != KV_OK || status == KV_OK)
        return;
    batch->status = status;
    (void)snprintf(batch->message, sizeof batch->message, "%s", message);
}

static void read_versions(struct command *c)
{
    struct batch *batch = c->state;
    struct watches *watches = &c->conn->multi.watches;
    while (batch->status == KV_OK && batch->next < watches->count && batch->pending < STEP_READS_MAX) {
        struct check *check = arena_alloc(&c->arena, sizeof *check);
        if (!check) {
            note_status(batch, KV_E_NO_MEMORY, "out of memory");
            break;
        }
        *check = (struct check){c, batch->next++};
        int rc = read_version(c->gate, &watches->at[check->index], on_version, check);
        batch->pending += rc == KV_OK;
        note_status(batch, rc, kv_reason());
    }
    if (batch->pending)
        return;
    watches->failed |= batch->status != KV_OK && watches->count > 0;
    if (batch->status == KV_OK)
        command_ok(c);
    else
        command_fail_status(c, batch->status, false, batch->message);
}

/* A pipelined UNWATCH or DISCARD may have ended the watch while the read was in flight. */
static void on_version(const struct kv_result *r, void *arg)
{
    const struct check *check = arg;
    struct watches *watches = &check->command->conn->multi.watches;
    int status = r->status == KV_E_NOT_FOUND ? KV_OK : r->status;
    if (status == KV_OK && check->index < watches->count) {
        struct watched_key *watched = &watches->at[check->index];
        uint64_t now_ms = gate_now_ms(check->command->gate);
        watched->stamp = r->stamp;
        watched->checked_ms = now_ms - r->us / 1000;
        if (r->status == KV_E_NOT_FOUND)
            watched->state = WATCH_ABSENT;
        else
            watched->state = key_expiry_is_empty(r, now_ms) ? WATCH_EMPTY : WATCH_PRESENT;
    }
    struct batch *batch = check->command->state;
    batch->pending--;
    note_status(batch, status, r->message);
    read_versions(check->command);
}

/* Returns false if memory has run out. */
static bool add_watch(struct command *c, struct bytes key)
{
    struct watches *watches = &c->conn->multi.watches;
    if (watches->room == 0)
        arena_init(&watches->arena, COMMAND_ARENA_BYTES);
    if (watches->count == watches->room) {
        uint32_t room = 2 * watches->room + 1;
        struct watched_key *at = realloc(watches->at, room * sizeof *at);
        if (!at)
            return false;
        watches->at = at;
        watches->room = room;
    }
    if (!key_set_add(&watches->keys, &watches->arena, key))
        return false;
    if (watches->keys.count > watches->count) {
        struct bytes copy = watches->keys.at[watches->count].key;
        watches->at[watches->count++] = (struct watched_key){.state = WATCH_PENDING, .key = copy};
    }
    return charge_set(&watches->charge, c->conn,
                      watches->arena.used_bytes + watches->room * sizeof *watches->at);
}

/* Returns false after an answer, upon which run_command marks the watches as failed. */
static bool add_watches(struct command *c)
{
    const struct watches *watches = &c->conn->multi.watches;
    for (uint32_t i = 1; i < c->argc; i++) {
        if (!add_watch(c, c->argv[i])) {
            command_overloaded(c, "out of memory");
            return false;
        }
        if (watches->keys.overflowed) {
            step_refuse_key_count(c);
            return false;
        }
    }
    return true;
}

void run_watch(struct command *c)
{
    const struct watches *watches = &c->conn->multi.watches;
    uint32_t first_new = watches->count;
    if (c->conn->multi.on) {
        command_error(c, "ERR WATCH inside MULTI is not allowed");
        return;
    }
    struct batch *batch = add_watches(c) ? command_state(c, sizeof *batch) : NULL;
    if (!batch)
        return;
    batch->next = first_new;
    read_versions(c);
}

void run_unwatch(struct command *c)
{
    if (!c->cell) /* Inside a transaction, the watch ends with EXEC. */
        watch_forget(&c->conn->multi.watches);
    command_ok(c);
}
