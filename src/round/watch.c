#include "round/watch.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/absence.h"
#include "round/state.h"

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
    *watches = (struct watches){0};
}

static int read_version(struct rounds *all, const struct watched_key *watched, kv_result_fn done, void *arg)
{
    static const struct kv_update read = {.what = KV_READ};
    if (rounds_are_closed(all))
        return KV_E_CLOSED;
    return all->port->update(all, NULL, watched->key, &read, ROUND_FLAGS | KV_ABSENT_VERSION, done, arg);
}

/* `version` is that of a key which is absent now. The collection of a tombstone is no write. */
static bool has_stayed_absent(const struct watched_key *watched, struct kv_stamp version, uint64_t now_ms)
{
    uint64_t id = absence_id(version.hlc, version.origin);
    MUTANT(round_tombstone, return true);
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

void watch_refresh(struct rounds *all, struct watches *watches)
{
    uint64_t now_ms = rounds_now_ms(all, ROUND_CLOCK_ESTIMATE);
    for (uint32_t i = 0, sent = 0; i < watches->count && sent < REFRESHES_PER_SECOND; i++) {
        struct watched_key *watched = &watches->at[i];
        if (watched->state != WATCH_ABSENT || watched->refresh || now_ms < watched->checked_ms + REFRESH_MS)
            continue;
        struct refresh *refresh = malloc(sizeof *refresh);
        if (!refresh)
            return;
        sent++;
        *refresh = (struct refresh){watches, i, now_ms};
        if (read_version(all, watched, on_refreshed, refresh) == KV_OK)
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
           !same_version(cell->stamp, watched->stamp);
}

bool watch_is_broken(const struct watches *watches, const struct step_state *step)
{
    for (uint32_t i = 0; i < watches->count; i++)
        if (has_changed(&watches->at[i], step_find(step, watches->at[i].key),
                        rounds_now_ms(round_of(step)->all, ROUND_CLOCK_ESTIMATE)))
            return true;
    return false;
}

void watch_guard_commit(const struct watches *watches, struct step_state *step)
{
    MUTANT(round_watch, return);
    for (uint32_t i = 0; i < watches->count; i++)
        step_cell_of(step_use(step, watches->at[i].key))->dependency = DEPENDS_ON_HISTORY;
}

/* ---- WATCH ---- */

struct check {
    struct watch_reads *reads;
    uint32_t index; /* Of the watched key. */
};

static void on_version(const struct kv_result *r, void *arg);

static void note_status(struct watch_reads *reads, int status, const char *message)
{
    if (reads->status != KV_OK || status == KV_OK)
        return;
    reads->status = status;
    (void)snprintf(reads->message, sizeof reads->message, "%s", message);
}

void watch_read(struct watch_reads *reads)
{
    struct watches *watches = reads->watches;
    while (reads->status == KV_OK && reads->next < watches->count && reads->pending < STEP_READS_MAX) {
        struct check *check = arena_alloc(reads->arena, sizeof *check);
        if (!check) {
            note_status(reads, KV_E_NO_MEMORY, "out of memory");
            break;
        }
        *check = (struct check){reads, reads->next++};
        int rc = read_version(reads->all, &watches->at[check->index], on_version, check);
        reads->pending += rc == KV_OK;
        note_status(reads, rc, reads->all->port->reason());
    }
    if (reads->pending)
        return;
    watches->failed |= reads->status != KV_OK && watches->count > 0;
    reads->done(reads);
}

/* A pipelined UNWATCH or DISCARD may have ended the watch while the read was in flight. */
static void on_version(const struct kv_result *r, void *arg)
{
    const struct check *check = arg;
    struct watch_reads *reads = check->reads;
    struct watches *watches = reads->watches;
    int status = r->status == KV_E_NOT_FOUND ? KV_OK : r->status;
    if (status == KV_OK && check->index < watches->count) {
        struct watched_key *watched = &watches->at[check->index];
        uint64_t now_ms = rounds_now_ms(reads->all, ROUND_CLOCK_ESTIMATE);
        watched->stamp = r->stamp;
        watched->checked_ms = now_ms - r->us / 1000;
        if (r->status == KV_E_NOT_FOUND)
            watched->state = WATCH_ABSENT;
        else
            watched->state = key_expiry_is_empty(r, now_ms) ? WATCH_EMPTY : WATCH_PRESENT;
    }
    reads->pending--;
    note_status(reads, status, r->message);
    watch_read(reads);
}

bool watch_add(struct watches *watches, struct bytes key)
{
    if (watches->room == 0)
        arena_init(&watches->arena, ROUND_ARENA_BYTES);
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
    return true;
}
