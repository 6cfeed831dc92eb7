/* See floors.h. The record is big-endian, and ends after its header if it is open or no floor has been raised:
 *
 *     | enum floors_record: 1 byte | epoch: 8 | highest_hlc: 8 | generation: 8 | the floor of each partition: 8 | */
#include <stdlib.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/node/internal.h"

#define FLOOR_BYTES   sizeof(uint64_t)
#define UNKNOWN_EPOCH UINT64_MAX /* The next ring raises all floors. */

/* A bound on all promises and plausible timestamps so far, which the next process can compute from the disk. */
static uint64_t horizon_hlc(const struct node *n)
{
    return hlc_merge(n->clock.floor, hlc_merge(n->promises.until, n->promises.before.hlc));
}

/* A repaired row may carry any timestamp, and a floor in the far future would refuse every round. */
static uint64_t floor_for(const struct node *n, struct stamp position)
{
    return min_u64(position.hlc, horizon_hlc(n));
}

static void raise_to(struct floors *all, uint32_t partition, uint64_t hlc)
{
    all->hlc[partition] = hlc_merge(all->hlc[partition], hlc);
    all->highest_hlc = hlc_merge(all->highest_hlc, hlc);
}

static int allocate(struct node *n)
{
    if (!n->floors.hlc)
        n->floors.hlc = calloc(n->partitions, FLOOR_BYTES);
    return n->floors.hlc ? KV_OK : KV_E_NO_MEMORY;
}

/* ---- The record ---- */

static void cover_rejection(const struct node *n, uint64_t token, struct stamp position, void *floors)
{
    uint8_t *at = (uint8_t *)floors + token_partition(token, n->partitions) * FLOOR_BYTES;
    MUTANT(rejection_forgotten, return);
    be64_put(at, hlc_merge(be64_get(at), floor_for(n, position)));
}

static void write_record(struct node *n, enum floors_record record)
{
    struct floors *all = &n->floors;
    bool has_floors = record == FLOORS_CLOSED && (all->highest_hlc || n->rejections.open.count);
    size_t len = FLOORS_HEADER_BYTES + (has_floors ? n->partitions * FLOOR_BYTES : 0);
    uint8_t *value = record == FLOORS_CLOSED ? arena_alloc(&n->out->arena, len) : NULL;
    if (!value) {
        record = FLOORS_OPEN;
        value = all->header;
        len = sizeof all->header;
    } else if (has_floors) {
        for (uint32_t p = 0; p < n->partitions; p++)
            be64_put(value + FLOORS_HEADER_BYTES + p * FLOOR_BYTES, all->hlc[p]);
        rejections_each_open(n, cover_rejection, value + FLOORS_HEADER_BYTES);
    }
    value[0] = (uint8_t)record;
    be64_put(value + 1, all->epoch);
    be64_put(value + 9, all->highest_hlc);
    be64_put(value + 17, n->generation);
    struct effect *e = outbox_add(n->out, EF_STORE_META);
    e->op = id_make(ID_NODE, OP_FLOORS);
    e->meta.name = META_FLOORS;
    e->meta.value = bytes_of(value, len);
    e->meta.guards_rows = true;
    MUTANT(floors_overtaken, e->meta.guards_rows = false);
    all->record = record;
    all->close_us = n->now.mono_us + FLOORS_QUIET_US;
    all->writes++;
}

/* A process that has left no record may have run a release that kept its rejections in memory only. */
int floors_restore(struct node *n, struct bytes stored, uint64_t previous_generation)
{
    struct floors *all = &n->floors;
    if (!n->ring)
        return KV_OK;
    bool has_floors = stored.len == FLOORS_HEADER_BYTES + n->partitions * FLOOR_BYTES;
    if (stored.len && ((stored.len != FLOORS_HEADER_BYTES && !has_floors) || stored.data[0] > FLOORS_OPEN))
        return KV_E_CORRUPT;
    if (allocate(n) != KV_OK)
        return KV_E_NO_MEMORY;
    if (stored.len) {
        all->epoch = be64_get(stored.data + 1);
        all->highest_hlc = be64_get(stored.data + 9);
    }
    for (uint32_t p = 0; has_floors && p < n->partitions; p++)
        raise_to(all, p, be64_get(stored.data + FLOORS_HEADER_BYTES + p * FLOOR_BYTES));
    bool is_current = stored.len && be64_get(stored.data + 17) == previous_generation;
    bool is_open =
        (stored.len && stored.data[0] == FLOORS_OPEN) || (!is_current && !stamp_is_zero(n->promises.before));
    MUTANT(rejection_forgotten, is_open = false);
    if (is_open || (stored.len && all->epoch != adopt_epoch(n)))
        all->epoch = UNKNOWN_EPOCH;
    return KV_OK;
}

void floors_open(struct node *n)
{
    struct floors *all = &n->floors;
    all->close_us = n->now.mono_us + FLOORS_QUIET_US;
    if (all->record == FLOORS_CLOSED || (all->retry_us && !all->writes))
        write_record(n, FLOORS_OPEN);
}

void floors_close(struct node *n)
{
    if (n->floors.record == FLOORS_OPEN)
        write_record(n, FLOORS_CLOSED);
}

bool floors_opening(struct node *n)
{
    if (n->floors.retry_us)
        return false;
    floors_open(n);
    return n->floors.writes > 0;
}

bool floors_are_durable(const struct node *n)
{
    return !n->floors.writes && !n->floors.retry_us;
}

bool floors_would_cover(const struct node *n, struct stamp position)
{
    return n->floors.record == FLOORS_OPEN && floors_are_durable(n) && position.hlc <= horizon_hlc(n);
}

void floors_written(struct node *n, int status)
{
    KV_ASSERT(n->floors.writes > 0);
    n->floors.writes--;
    n->floors.retry_us = status == KV_OK ? 0 : n->now.mono_us + META_RETRY_US;
}

void floors_tick(struct node *n)
{
    struct floors *all = &n->floors;
    if (all->writes || outbox_room(n->out) < OUT_MAX / 2)
        return;
    if (all->retry_us && n->now.mono_us >= all->retry_us)
        write_record(n, all->record);
    else if (n->now.mono_us >= all->close_us)
        floors_close(n);
}

/* ---- The floors ---- */

int floors_ring_set(struct node *n)
{
    struct floors *all = &n->floors;
    uint64_t epoch = adopt_epoch(n), floor_hlc = hlc_merge(hlc_now(n), promises_highest_hlc(n));
    if (allocate(n) != KV_OK)
        return KV_E_NO_MEMORY;
    bool has_gap = all->epoch == UNKNOWN_EPOCH || epoch > all->epoch + 1;
    for (uint32_t p = 0; p < n->partitions; p++) {
        if (!has_gap && !n->tenures.of[p].is_unsettled)
            continue;
        MUTANT(order_read_ignores_move, if (all->epoch != UNKNOWN_EPOCH) continue);
        raise_to(all, p, floor_hlc);
    }
    all->epoch = epoch;
    write_record(n, all->record);
    return KV_OK;
}

struct stamp floor_of(const struct node *n, uint64_t token)
{
    uint64_t hlc = n->floors.highest_hlc ? n->floors.hlc[token_partition(token, n->partitions)] : 0;
    MUTANT(floor_lapses, if (replica_too_old(n, hlc)) hlc = 0);
    return (struct stamp){hlc, hlc ? UINT64_MAX : 0};
}

void floor_raise(struct node *n, uint64_t token, struct stamp position)
{
    raise_to(&n->floors, token_partition(token, n->partitions), floor_for(n, position));
}

void floors_inherit(struct node *n, uint64_t promised_hlc)
{
    MUTANT(promise_not_passed_on, return);
    if (promised_hlc <= n->floors.highest_hlc)
        return;
    n->floors.highest_hlc = promised_hlc;
    write_record(n, n->floors.record);
}

void floors_deinit(struct node *n)
{
    free(n->floors.hlc);
}
