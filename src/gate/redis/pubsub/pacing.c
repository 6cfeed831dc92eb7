#include "gate/redis/pubsub/pacing.h"

#include "gate/peers/peers.h"
#include "gate/redis/redis.h"

#define BURST_BYTES     (256u << 10) /* A connection may publish this much between two delays. */
#define CONGESTED_BYTES (256u << 10)
#define DELAY_MAX_MS    250u
#define POLL_MS         1u

static bool is_congested(const struct peers *peers)
{
    for (uint32_t i = 0; i < peers_count(peers); i++)
        if (peers_at(peers, i)->linked && peers_queued_bytes(peers, peers_at(peers, i)) > CONGESTED_BYTES)
            return true;
    return false;
}

void pace_resume(struct pace *pace)
{
    struct command *c = pace->delayed;
    pace->delayed = NULL;
    list_remove(&pace->link);
    if (c)
        command_integer(c, (int64_t)pace->receivers);
}

/* A resumed connection may congest the links again, so they are checked before each one. */
static void on_timer(uv_timer_t *timer)
{
    struct pacer *p = timer->data;
    while (!list_empty(&p->delayed)) {
        struct pace *oldest = container_of(p->delayed.next, struct pace, link);
        if (oldest->deadline_ms > uv_now(p->gate->loop) && is_congested(p->gate->peers))
            return;
        pace_resume(oldest);
    }
    (void)uv_timer_stop(timer);
}

void pacer_reply(struct pacer *p, struct command *c, size_t bytes, uint64_t receivers)
{
    struct pace *pace = &c->conn->pace;
    bool burst_is_over = bytes >= BURST_BYTES - pace->bytes;
    pace->bytes = burst_is_over ? 0 : pace->bytes + bytes;
    if (!burst_is_over || c->conn->closed || !is_congested(p->gate->peers)) {
        command_integer(c, (int64_t)receivers);
        return;
    }
    *pace = (struct pace){
        .delayed = c, .receivers = receivers, .deadline_ms = uv_now(p->gate->loop) + DELAY_MAX_MS};
    if (list_empty(&p->delayed))
        (void)uv_timer_start(&p->timer, on_timer, POLL_MS, POLL_MS);
    list_push_back(&p->delayed, &pace->link);
}

void pacer_init(struct pacer *p, struct gate *g)
{
    p->gate = g;
    list_init(&p->delayed);
    (void)uv_timer_init(g->loop, &p->timer);
    uv_unref((uv_handle_t *)&p->timer);
    p->timer.data = p;
}
