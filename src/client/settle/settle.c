/* See settle.h. */
#include "base/mutant.h"
#include "client/state.h"

/* A node waits for 2.5 s after the latest write, and health must notice a missed write within five seconds. */
#define SETTLE_QUIET_US   UINT64_C(1200000)
#define SETTLE_OVERDUE_US UINT64_C(1500000)
#define LOOK_US           UINT64_C(250000)

/* When the oldest puts of two kinds were sent; UINT64_MAX if there is none. */
struct oldest_puts {
    uint64_t unsettled_us;
    uint64_t acknowledged_us; /* Among the unsettled puts. */
};

void client_settle_init(struct settle *s)
{
    *s = (struct settle){.look_us = UINT64_MAX};
}

uint32_t client_unsettled(const struct client *c)
{
    return c->late_count + c->own_count;
}

void client_settle_welcome(struct client_node *p)
{
    p->settle = (struct settle_conn){.state = SETTLE_UNUSED};
}

void client_settle_wrote(struct client *c, uint64_t now_us, struct client_node *p)
{
    p->settle = (struct settle_conn){.state = SETTLE_OWED, .wrote_us = now_us};
    c->settle.look_us = min_u64(c->settle.look_us, now_us + LOOK_US);
}

/* An audit begins two seconds after it was requested, so one request also covers the failures that follow it closely. */
void client_settle_fail(struct client *c, uint64_t now_us)
{
    MUTANT(settle_hides_failure, return);
    if (now_us < c->settle.next_alarm_us)
        return;
    c->settle.next_alarm_us = now_us + LOOK_US;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        if (p->state == NODE_READY && (p->settle.state == SETTLE_OWED || p->settle.state == SETTLE_SENT))
            client_send(c, p, MSG_SETTLED, 0)->settled.failed = true;
    }
}

static struct oldest_puts find_oldest(const struct client *c)
{
    struct oldest_puts oldest = {UINT64_MAX, UINT64_MAX};
    for (uint32_t i = 0; i < c->slot_count; i++) {
        const struct client_request *r = c->slots[i].request;
        const struct late_put *late = c->slots[i].late;
        if (late)
            oldest.acknowledged_us = min_u64(oldest.acknowledged_us, late->asked.sent_us);
        else if (r && !r->recipient)
            oldest.acknowledged_us = min_u64(oldest.acknowledged_us, r->first_sent_us);
        else if (r && r->rules.direct >= DIRECT_VERSION && r->coordination.asked.waiting)
            oldest.unsettled_us = min_u64(oldest.unsettled_us, r->coordination.asked.sent_us);
    }
    oldest.unsettled_us = min_u64(oldest.unsettled_us, oldest.acknowledged_us);
    return oldest;
}

/* Sends the message on each connection that has been quiet for `quiet_us`, and whose writes are all settled. */
static void look(struct client *c, uint64_t now_us, uint64_t quiet_us)
{
    struct oldest_puts oldest = find_oldest(c);
    if (oldest.acknowledged_us != UINT64_MAX && now_us >= oldest.acknowledged_us + SETTLE_OVERDUE_US)
        client_settle_fail(c, now_us);
    MUTANT(settle_too_early, oldest.unsettled_us = UINT64_MAX, quiet_us = 0);
    c->settle.look_us = UINT64_MAX;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        if (p->state != NODE_READY || p->settle.state != SETTLE_OWED)
            continue;
        if (now_us < p->settle.wrote_us + quiet_us || oldest.unsettled_us <= p->settle.wrote_us) {
            c->settle.look_us = now_us + LOOK_US;
            continue;
        }
        p->settle.state = SETTLE_SENT;
        MUTANT(settle_never_sent, continue);
        (void)client_send(c, p, MSG_SETTLED, 0);
    }
}

void client_settle_tick(struct client *c, uint64_t now_us)
{
    if (now_us >= c->settle.look_us)
        look(c, now_us, SETTLE_QUIET_US);
}

void client_settle_now(struct client *c, uint64_t now_us)
{
    if (c->settle.look_us != UINT64_MAX && !client_unsettled(c))
        look(c, now_us, 0);
}
