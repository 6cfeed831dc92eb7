/* The floor of a partition stands for the promises and rejections that this replica no longer knows key by key, or never
 * knew (docs/internals/requests.md#vouching-for-a-row). The replica vouches for no row at or below the floor, and promises
 * and accepts no such ballot. A floor never falls, not even at a restart.
 *
 * The record on disk is either closed or open. A closed record has floors that cover every rejection. The record is opened
 * ahead of a new rejection, so rejections need no disk write of their own. A process that finds the record open, or not
 * up to date, raises all floors to its horizon.
 *
 * The record is big-endian, and ends after its header if it is open or no floor has been raised:
 *
 *     | enum floors_record: 1 byte | epoch: 8 | highest_hlc: 8 | generation: 8 | the floor of each partition: 8 |
 *
 * If a full disk refuses the record, the store takes no rows until the record is written. These events raise floors:
 *
 *   - A slot moves. That partition's floor rises to the horizon, on the slot's two nodes. The horizon covers the node's clock and
 *     its highest promise.
 *   - The number of replicas changes, or the node has missed a ring. All floors rise to the horizon.
 *   - The node crashes within FLOORS_QUIET_US of a rejection, or has run an older release. All floors rise to the horizon.
 *   - The node restarts otherwise, or its table of rejections is full. The floors of the rejected rows rise to those rows. */
#include "server/acceptor/internal.h"

#define FLOOR_BYTES   sizeof(uint64_t)
#define UNKNOWN_EPOCH UINT64_MAX /* The next ring raises all floors. */

/* A bound on all promises and plausible timestamps so far, which the next process can compute from the disk. */
static uint64_t horizon_hlc(const struct acceptor *a, const struct acceptor_step *at)
{
    return hlc_merge(at->hlc_floor, hlc_merge(a->promises.until, a->promises.before.hlc));
}

/* A repaired row may carry any timestamp, and a floor in the far future would refuse every round. */
static uint64_t floor_for(const struct acceptor *a, const struct acceptor_step *at, struct stamp position)
{
    return min_u64(position.hlc, horizon_hlc(a, at));
}

static void raise_to(struct floors *all, uint32_t partition, uint64_t hlc)
{
    all->hlc[partition] = hlc_merge(all->hlc[partition], hlc);
    all->highest_hlc = hlc_merge(all->highest_hlc, hlc);
}

/* ---- The record ---- */

static void encode_floors(const struct acceptor *a, const struct acceptor_step *at, uint8_t *floors)
{
    for (uint32_t p = 0; p < a->config.partitions; p++)
        be64_put(floors + p * FLOOR_BYTES, a->floors.hlc[p]);
    MUTANT(rejection_forgotten, return);
    list_each (it, &a->rejections.open.by_age) {
        const struct rejection *r = container_of(it, struct rejection, link);
        uint8_t *floor = floors + token_partition(r->token, a->config.partitions) * FLOOR_BYTES;
        be64_put(floor, hlc_merge(be64_get(floor), floor_for(a, at, r->open)));
    }
}

static void write_record(struct acceptor *a, const struct acceptor_step *at, enum floors_record record)
{
    struct floors *all = &a->floors;
    bool has_floors = record == FLOORS_CLOSED && (all->highest_hlc || a->rejections.open.count);
    size_t len = FLOORS_HEADER_BYTES + (has_floors ? a->config.partitions * FLOOR_BYTES : 0);
    uint8_t *value = record == FLOORS_CLOSED ? arena_alloc(&at->out->arena, len) : NULL;
    if (!value) {
        record = FLOORS_OPEN;
        value = all->header;
        len = sizeof all->header;
    } else if (has_floors) {
        encode_floors(a, at, value + FLOORS_HEADER_BYTES);
    }
    value[0] = (uint8_t)record;
    be64_put(value + 1, all->epoch);
    be64_put(value + 9, all->highest_hlc);
    be64_put(value + 17, a->config.generation);
    struct effect *e = outbox_add(at->out, EF_STORE_META);
    e->op = a->config.floors.op;
    e->meta.name = a->config.floors.name;
    e->meta.value = bytes_of(value, len);
    e->meta.guards_rows = true;
    MUTANT(floors_overtaken, e->meta.guards_rows = false);
    all->record = record;
    all->close_us = at->now_us + FLOORS_QUIET_US;
    all->writes++;
}

/* A process that has left no record may have run a release that kept its rejections in memory only. */
int floors_restore(struct acceptor *a, const struct acceptor_disk *disk)
{
    struct floors *all = &a->floors;
    struct bytes stored = disk->floors;
    bool has_floors = stored.len == FLOORS_HEADER_BYTES + a->config.partitions * FLOOR_BYTES;
    if (stored.len && ((stored.len != FLOORS_HEADER_BYTES && !has_floors) || stored.data[0] > FLOORS_OPEN))
        return KV_E_CORRUPT;
    if (stored.len) {
        all->epoch = be64_get(stored.data + 1);
        all->highest_hlc = be64_get(stored.data + 9);
    }
    for (uint32_t p = 0; has_floors && p < a->config.partitions; p++)
        raise_to(all, p, be64_get(stored.data + FLOORS_HEADER_BYTES + p * FLOOR_BYTES));
    bool is_current = stored.len && be64_get(stored.data + 17) == disk->generation;
    bool is_open =
        (stored.len && stored.data[0] == FLOORS_OPEN) || (!is_current && !stamp_is_zero(a->promises.before));
    MUTANT(rejection_forgotten, is_open = false);
    if (is_open || (stored.len && all->epoch != disk->epoch))
        all->epoch = UNKNOWN_EPOCH;
    return KV_OK;
}

void floors_open(struct acceptor *a, const struct acceptor_step *at)
{
    struct floors *all = &a->floors;
    all->close_us = at->now_us + FLOORS_QUIET_US;
    if (all->record == FLOORS_CLOSED || (all->retry_us && !all->writes))
        write_record(a, at, FLOORS_OPEN);
}

/* A closed record spares the next process from raising all floors. */
void acceptor_stop(struct acceptor *a, const struct acceptor_step *at)
{
    if (a->floors.record == FLOORS_OPEN)
        write_record(a, at, FLOORS_CLOSED);
}

bool floors_opening(struct acceptor *a, const struct acceptor_step *at)
{
    if (a->floors.retry_us)
        return false;
    floors_open(a, at);
    return a->floors.writes > 0;
}

bool floors_are_durable(const struct floors *all)
{
    return !all->writes && !all->retry_us;
}

bool floors_would_cover(const struct acceptor *a, const struct acceptor_step *at, struct stamp position)
{
    return a->floors.record == FLOORS_OPEN && floors_are_durable(&a->floors) &&
           position.hlc <= horizon_hlc(a, at);
}

void floors_written(struct floors *all, uint64_t now_us, int status)
{
    KV_ASSERT(all->writes > 0);
    all->writes--;
    all->retry_us = status == KV_OK ? 0 : now_us + FLOORS_RETRY_US;
}

void acceptor_tick(struct acceptor *a, const struct acceptor_step *at)
{
    struct floors *all = &a->floors;
    if (all->writes || outbox_room(at->out) < OUT_MAX / 2)
        return;
    if (all->retry_us && at->now_us >= all->retry_us)
        write_record(a, at, all->record);
    else if (at->now_us >= all->close_us && all->record == FLOORS_OPEN)
        write_record(a, at, FLOORS_CLOSED);
}

/* ---- The floors ---- */

void floors_ring_set(struct acceptor *a, const struct acceptor_step *at)
{
    struct floors *all = &a->floors;
    uint64_t epoch = at->ring->value.epoch;
    uint64_t floor_hlc = hlc_merge(at->hlc, hlc_merge(a->promises.highest_hlc, all->highest_hlc));
    bool has_gap = all->epoch == UNKNOWN_EPOCH || epoch > all->epoch + 1;
    for (uint32_t p = 0; p < a->config.partitions; p++) {
        if (!has_gap && !a->tenures.of[p].is_unsettled)
            continue;
        MUTANT(order_read_ignores_move, if (all->epoch != UNKNOWN_EPOCH) continue);
        raise_to(all, p, floor_hlc);
    }
    all->epoch = epoch;
    write_record(a, at, all->record);
}

struct stamp floor_of(const struct acceptor *a, const struct acceptor_step *at, uint64_t token)
{
    uint64_t hlc = a->floors.highest_hlc ? a->floors.hlc[token_partition(token, a->config.partitions)] : 0;
    MUTANT(floor_lapses, if (is_too_old(a, at, hlc)) hlc = 0);
    return (struct stamp){hlc, hlc ? UINT64_MAX : 0};
}

void floor_raise(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp position)
{
    raise_to(&a->floors, token_partition(token, a->config.partitions), floor_for(a, at, position));
}

void acceptor_inherit(struct acceptor *a, const struct acceptor_step *at, uint64_t promised_hlc)
{
    MUTANT(promise_not_passed_on, return);
    if (promised_hlc <= a->floors.highest_hlc)
        return;
    a->floors.highest_hlc = promised_hlc;
    write_record(a, at, a->floors.record);
}
