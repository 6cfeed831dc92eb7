#include "server/node/roster.h"

#include "base/assert.h"
#include "kv_error.h"

static int create_hub(const struct swim_config *s, uint32_t hub, struct hub **out)
{
    struct hub_config config = {
        .self = s->self,
        .hub = hub,
        .generation = s->generation,
        .addr = s->addr,
        .seed = s->seed,
        .heartbeat_interval_us = s->probe_interval_us,
        .answer_timeout_us = s->probe_timeout_us,
        .deadline_us = s->probe_deadline_us,
        .suspicion_mult = s->suspicion_mult,
        .push_interval_us = s->gossip_interval_us,
    };
    return hub_create(&config, out);
}

int roster_create(struct roster *r, const struct swim_config *config, uint32_t hub)
{
    *r = (struct roster){0};
    return hub ? create_hub(config, hub, &r->hub) : swim_create(config, &r->swim);
}

void roster_destroy(struct roster *r)
{
    swim_destroy(r->swim);
    hub_destroy(r->hub);
    *r = (struct roster){0};
}

int roster_add(struct roster *r, struct now now, uint32_t member, const struct addr *addr, bool met)
{
    return r->hub ? hub_add(r->hub, now, member, addr) : swim_add(r->swim, now, member, addr, met);
}

void roster_remove(struct roster *r, uint32_t member)
{
    if (r->hub)
        hub_remove(r->hub, member);
    else
        swim_remove(r->swim, member);
}

void roster_heard(struct roster *r, struct now now, uint32_t member, uint64_t generation,
                  const struct addr *addr)
{
    if (r->hub)
        hub_heard(r->hub, now, member, generation, addr);
    else if (r->swim)
        swim_heard(r->swim, now, member, generation, addr);
}

/* A direct probe takes one round trip, and an indirect probe takes two more. */
void roster_round_trip_set(struct roster *r, const struct swim_config *base, uint64_t round_trip_us)
{
    uint64_t timeout_us = round_trip_us + round_trip_us / 4, deadline_us = timeout_us + 2 * round_trip_us;
    timeout_us = timeout_us > base->probe_timeout_us ? timeout_us : base->probe_timeout_us;
    deadline_us = deadline_us > base->probe_deadline_us ? deadline_us : base->probe_deadline_us;
    if (r->hub)
        hub_timeouts_set(r->hub, timeout_us, deadline_us);
    else if (r->swim)
        swim_timeouts_set(r->swim, timeout_us, deadline_us);
}

int roster_lookup(const struct roster *r, uint32_t member, struct member_view *out)
{
    if (r->hub)
        return hub_lookup(r->hub, member, out);
    return r->swim ? swim_lookup(r->swim, member, out) : KV_E_NOT_FOUND;
}

bool roster_next_change(struct roster *r, struct member_change *out)
{
    return r->hub ? hub_next_change(r->hub, out) : r->swim && swim_next_change(r->swim, out);
}

void roster_datagram(struct roster *r, struct now now, const struct addr *from, const struct message *m,
                     struct outbox *out)
{
    if (r->hub)
        hub_datagram(r->hub, now, from, m, out);
    else
        swim_datagram(r->swim, now, from, m, out);
}

void roster_message(struct roster *r, struct now now, struct endpoint from, const struct message *m,
                    struct outbox *out)
{
    if (r->hub)
        hub_message(r->hub, now, from, m, out);
    else
        swim_sync(r->swim, now, from, m, out);
}

void roster_tick(struct roster *r, struct now now, struct outbox *out)
{
    if (r->hub)
        hub_tick(r->hub, now, out);
    else
        swim_tick(r->swim, now, out);
}

uint64_t roster_deadline_us(const struct roster *r)
{
    return r->hub ? hub_deadline_us(r->hub) : swim_deadline_us(r->swim);
}

void roster_leave(struct roster *r, struct now now, struct outbox *out)
{
    if (r->hub)
        hub_leave(r->hub, now, out);
    else if (r->swim)
        swim_leave(r->swim, now, out);
}

void roster_check(const struct roster *r)
{
    KV_ASSERT(!r->swim || !r->hub);
    if (r->swim)
        swim_check(r->swim);
    if (r->hub)
        hub_check(r->hub);
}
