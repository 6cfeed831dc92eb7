#include "server/coord/conditional/stragglers.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "server/coord/conditional/contest.h"
#include "server/coord/coord.h"
#include "server/coord/lag.h"
#include "kv_error.h"

/* Longer than any supported round trip, and well within the five seconds after which health vouches for a write. */
#define PATIENCE_US UINT64_C(1000000)
#define ROUNDS_MAX  16384u

struct decided {
    struct list link;
    uint64_t id, sent_us, due_us;
    struct row row;
    struct backfill backfill;
    uint32_t awaited[HOLDERS_MAX];
    uint32_t awaited_count;
    uint8_t key[];
};

void stragglers_init(struct stragglers *all)
{
    map_init(&all->by_id);
    list_init(&all->by_due);
}

static void forget(struct stragglers *all, struct decided *d)
{
    map_remove(&all->by_id, d->id);
    list_remove(&d->link);
    all->count--;
    all->bytes -= blob_bytes(d->row.payload).len;
    row_release(&d->row);
    free(d);
}

void stragglers_deinit(struct stragglers *all)
{
    list_each_safe (it, &all->by_due)
        forget(all, container_of(it, struct decided, link));
    map_deinit(&all->by_id);
}

static bool keep(struct stragglers *all, const struct decided *round, const struct row *row)
{
    struct bytes key = round->backfill.key;
    struct decided *d = all->count < ROUNDS_MAX ? malloc(sizeof *d + key.len) : NULL;
    if (!d || map_set(&all->by_id, round->id, d) != KV_OK) {
        free(d);
        return false;
    }
    *d = *round;
    memcpy(d->key, key.data, key.len);
    d->row = row_ref(row);
    d->backfill.key = bytes_of(d->key, key.len);
    d->backfill.row = &d->row;
    list_push_back(&all->by_due, &d->link);
    all->count++;
    all->bytes += blob_bytes(row->payload).len;
    return true;
}

void stragglers_await(struct stragglers *all, struct coord *coord, const struct step *at,
                      const struct contest *c, uint64_t id, const struct row *row)
{
    /* A round that only read is of interest when it acknowledges a retry: the first coordinator may have died before
     * it backfilled the row. */
    const struct seats *s = &c->seats;
    bool wrote = c->phase == PHASE_DECIDE;
    if (row_is_absent(row) || (!wrote && !c->repeats))
        return;
    struct decided round = {
        .id = id,
        .sent_us = c->sent_us,
        .due_us = at->now.mono_us + PATIENCE_US,
        .backfill = {.key = buf_bytes(&c->key), .row = row, .began_hlc = c->ballot.hlc, .epoch = c->epoch},
    };
    position_set holders = positions_below(s->quorum.width) & ~quorum_fallbacks(&s->quorum);
    for (uint32_t p = 0; p < s->quorum.width; p++) {
        if ((s->yes & position_bit(p)) &&
            (wrote || (p < s->quorum.homes && stamp_cmp(s->held[p], row->stamp) == 0)))
            round.backfill.stored[round.backfill.stored_count++] = s->members[p];
        else if (holders & position_bit(p))
            round.awaited[round.awaited_count++] = s->members[p];
    }
    /* A replica that is being added or removed needs the row, but has no vote, so the round has sent it nothing. */
    bool hopeless = !wrote || s->failed || holders != s->asked;
    if (round.awaited_count && (hopeless || !keep(all, &round, row)))
        coord_backfill(coord, at, &round.backfill);
}

static void give_up(struct stragglers *all, struct coord *coord, const struct step *at, struct decided *d)
{
    coord_backfill(coord, at, &d->backfill);
    forget(all, d);
}

void stragglers_answer(struct stragglers *all, struct coord *coord, const struct step *at, uint32_t member,
                       const struct message *m)
{
    struct decided *d = m->type == MSG_WRITE_ACK ? map_get(&all->by_id, m->id) : NULL;
    for (uint32_t i = 0; d && i < d->awaited_count; i++) {
        if (d->awaited[i] != member)
            continue;
        if (m->write_ack.status != KV_OK) {
            give_up(all, coord, at, d);
            return;
        }
        d->backfill.stored[d->backfill.stored_count++] = member;
        d->awaited[i] = d->awaited[--d->awaited_count];
        if (d->awaited_count == 0)
            forget(all, d);
        return;
    }
}

/* A backfill would send a large row again, behind the copy that is still on its way. */
static bool is_transferring(const struct stragglers *all, const struct coord *coord, struct now now,
                            const struct decided *d)
{
    MUTANT(transfer_backfilled, return false);
    if (blob_bytes(d->row.payload).len < TRANSFER_MIN_BYTES || all->bytes > COORD_LAG_MAX_BYTES ||
        now.mono_us >= d->sent_us + COORD_LAG_MAX_US)
        return false;
    for (uint32_t i = 0; i < d->awaited_count; i++)
        if (!coord_peer_is_transferring(coord, now, d->awaited[i], d->sent_us))
            return false;
    return true;
}

void stragglers_tick(struct stragglers *all, struct coord *coord, const struct step *at)
{
    list_each_safe (it, &all->by_due) {
        struct decided *d = container_of(it, struct decided, link);
        if (d->due_us > at->now.mono_us || outbox_room(at->out) <= OUT_MAX / 2)
            return;
        for (uint32_t i = 0; blob_bytes(d->row.payload).len >= TRANSFER_MIN_BYTES && i < d->awaited_count;
             i++)
            lag_note(coord, at->now, d->awaited[i], d->sent_us);
        if (is_transferring(all, coord, at->now, d)) {
            d->due_us = at->now.mono_us + PATIENCE_US;
            list_remove(it);
            list_push_back(&all->by_due, it);
        } else {
            give_up(all, coord, at, d);
        }
    }
}

uint64_t stragglers_deadline_us(const struct stragglers *all)
{
    return all->count ? container_of(all->by_due.next, struct decided, link)->due_us : UINT64_MAX;
}
