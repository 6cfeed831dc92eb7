/* See time_sync.h. */
#include "base/mutant.h"
#include "client/state.h"

#define SAMPLE_EVERY_US UINT64_C(5000000)
#define LOOK_EVERY_US   UINT64_C(1000000)
#define QUICK_US        2000u /* A sample with a longer round trip is worth repeating. */
#define RETRIES_MAX     2u

/* Even if a path has all of its delay in one direction, the nodes must still accept the client's timestamps. */
#define TRANSIT_MAX_US 100000u

void client_time_greet(struct client *c, uint64_t now_us, struct client_node *p)
{
    if (p->state != NODE_READY || p->time.awaited || c->closed)
        return;
    p->time.awaited = true;
    p->time.asked_us = now_us;
    client_node_hello(c, p, CLIENT_TIME_ID);
}

/* Half of a sample's own round trip would put the client ahead if the node had stalled before it read its clock. */
static struct clock_sample sample_of(struct time_sync *t, uint64_t now_us, uint64_t ms,
                                     uint64_t round_trip_us)
{
    t->sampled_us = now_us;
    t->shortest_us = (uint32_t)min_u64(t->shortest_us, round_trip_us);
    return (struct clock_sample){.ms = ms,
                                 .at_us = now_us,
                                 .round_trip_us = (uint32_t)min_u64(round_trip_us, CLOCK_UNTIMED_US),
                                 .transit_us = (uint32_t)min_u64(t->shortest_us / 2, TRANSIT_MAX_US)};
}

static bool is_ready(uint32_t slot, void *client)
{
    const struct client *c = client;
    return slot < c->node_count && c->nodes[slot]->state == NODE_READY;
}

static void learn(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m,
                  uint64_t round_trip_us)
{
    const struct msg_welcome *w = &m->welcome;
    if (!w->clock.unconfirmed)
        client_clock_keep(&c->clock, is_ready, c);
    client_clock_sample(&c->clock, p->slot, sample_of(&p->time, now_us, w->wall_ms, round_trip_us),
                        &w->clock);
    client_locality_prefer_clocks(c);
    client_clock_receive(&c->clock, m->hlc);
    p->farthest_us = (uint32_t)min_u64(w->farthest_us, CLIENT_CONNECT_US);
    if (round_trip_us > QUICK_US && p->time.retries > 0) {
        p->time.retries--;
        client_time_greet(c, now_us, p);
    }
}

void client_time_connected(struct client_node *p, uint64_t now_us)
{
    p->time = (struct time_sync){
        .awaited = true, .retries = RETRIES_MAX, .shortest_us = p->round_trip_us, .asked_us = now_us};
}

void client_time_welcome(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    p->time.awaited = false;
    learn(c, now_us, p, m, now_us - p->time.asked_us);
}

void client_time_stepped(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    p->time.retries = RETRIES_MAX;
    learn(c, now_us, p, m, CLOCK_UNTIMED_US);
}

void client_time_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m)
{
    struct time_sync *t = &p->time;
    if (!t->awaited)
        return;
    t->awaited = false;
    if (m->type != MSG_WELCOME)
        return;
    learn(c, now_us, p, m, now_us - t->asked_us);
    client_address_take_hub(c, now_us, &m->welcome);
}

void client_time_refresh(struct client *c, uint64_t now_us)
{
    if (now_us < c->time_look_us)
        return;
    c->time_look_us = now_us + LOOK_EVERY_US;
    for (uint32_t i = 0; i < c->clock.count; i++) {
        struct client_node *p = c->nodes[c->clock.sources[i].node];
        if (now_us >= p->time.sampled_us + SAMPLE_EVERY_US)
            client_time_greet(c, now_us, p);
    }
}

bool client_time_recheck(struct client *c, uint64_t now_us, uint64_t since_us)
{
    bool awaited = false;
    for (uint32_t i = 0; i < c->clock.count; i++) {
        struct client_node *p = c->nodes[c->clock.sources[i].node];
        if (p->state != NODE_READY || p->time.sampled_us >= since_us)
            continue;
        client_time_greet(c, now_us, p);
        awaited |= p->time.awaited && now_us < p->time.asked_us + CLIENT_CONNECT_US;
    }
    return awaited;
}

/* Whatever the old connections still deliver may predate the sleep, and so may the time that it reports. */
bool client_notice_sleep(struct client *c, struct now now)
{
    MUTANT(sleep_client_keeps_time, return false);
    if (c->closed || !client_clock_notice_sleep(&c->clock, now))
        return false;
    client_log(
        c, "event=clock_jumped text=\"the machine has slept, or its clock was set forward; reconnecting\"");
    client_nodes_reconnect(c, now.mono_us);
    client_follow_slept(c);
    private_wake(&c->txns.primaries);
    return true;
}
