/* Backfill: a decided row of a conditional write is brought to the replicas that lack it. The request is a put that has
 * no client, so it uses fallbacks and hints exactly as every put does. */
#include "base/mutant.h"
#include "server/coord/internal.h"

static void mark_stored(struct request *r, uint32_t member)
{
    uint32_t position = request_position(r, member);
    if (position == PLAN_NONE)
        return;
    struct target *target = &r->targets[position];
    target->asked = target->ok = true;
    target_move(target, TARGET_OK);
}

void coord_backfill(struct coord *c, const struct step *at, const struct backfill *b)
{
    MUTANT(update_not_copied, return);
    struct message m = {.type = MSG_REQUEST, .request = {.op = OP_PUT, .key = b->key, .row = *b->row}};
    struct request *r = request_without_client(c, at, &m);
    if (!r) {
        for (uint32_t i = 0; i < PEERS_MAX; i++)
            c->peers[i].missed_write = true;
        return;
    }
    r->began_hlc = b->began_hlc;
    for (uint32_t i = 0; b->epoch == c->ring->value.epoch && i < b->stored_count; i++)
        mark_stored(r, b->stored[i]);
    request_run(c, at, r);
}

void put_note_missed(struct request *r)
{
    position_set stored = request_ok(r), hinted = 0, holders = quorum_holders(&r->quorum);
    for (uint32_t p = 0; p < r->quorum.width; p++)
        hinted |= r->targets[p].hints_kept;
    /* A hint on another replica adds no copy, so the fallbacks that were passed over have missed the write, too. */
    bool too_few = position_count(stored) < r->quorum.homes;
    for (uint32_t p = 0; stored && p < r->quorum.width; p++) {
        bool holder = holders & position_bit(p);
        if (!(stored & position_bit(p)) && (holder ? !(hinted & position_bit(p)) : too_few))
            r->targets[p].peer->missed_write = true;
    }
}

bool coord_take_missed(struct coord *c, bool (*alive)(void *arg, uint32_t member), void *arg)
{
    bool missed = false;
    for (uint32_t i = 0; c->ring && i < c->ring->value.member_count; i++) {
        struct coord_member *peer = c->by_index[i];
        missed |= peer->missed_write && alive(arg, peer->member);
        peer->missed_write = false;
    }
    return missed;
}
