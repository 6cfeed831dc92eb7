/* See lag.h. */
#include "server/coord/lag.h"

#include "server/coord/internal.h"

#define OVERDUE_US UINT64_C(3000000)
/* If the coordinator gives up on the replica, a fallback node's hint becomes overdue within this time. */
#define REMEMBERED_US UINT64_C(2500000)

static struct coord_member *find(const struct coord *c, uint32_t member)
{
    for (uint32_t i = 0; c->ring && i < c->ring->value.member_count; i++)
        if (c->by_index[i]->member == member)
            return c->by_index[i];
    return NULL;
}

void lag_note(struct coord *c, struct now now, uint32_t member, uint64_t sent_us)
{
    struct coord_member *peer = now.mono_us >= sent_us + OVERDUE_US ? find(c, member) : NULL;
    if (peer)
        c->lags_until_us = peer->lags_until_us = now.mono_us + REMEMBERED_US;
}

void lag_look(struct coord *c, struct now now)
{
    for (uint32_t i = 0; c->bytes >= TRANSFER_MIN_BYTES && i < c->slot_count; i++) {
        const struct request *r = c->slots[i];
        if (r->phase != PHASE_SETTLE || r->op != OP_PUT || !request_has_large_row(r))
            continue;
        for (uint32_t p = 0; p < r->quorum.width; p++)
            if (r->targets[p].state == TARGET_SENT && r->targets[p].writing && !r->targets[p].ok)
                lag_note(c, now, r->targets[p].peer->member, r->targets[p].sent_us);
    }
}

bool lag_is_overdue(const struct coord *c, struct now now, uint32_t member)
{
    const struct coord_member *peer = now.mono_us < c->lags_until_us ? find(c, member) : NULL;
    return peer && now.mono_us < peer->lags_until_us;
}
