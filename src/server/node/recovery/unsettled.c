/* See unsettled.h. */
#include "base/mutant.h"
#include "server/node/internal.h"

static void doubt(struct node *n, enum unsettled_cause cause)
{
    n->health.unsettled.causes |= 1U << cause;
}

void unsettled_init(struct unsettled *u)
{
    list_init(&u->conns);
}

void unsettled_hello(struct inbound *c, const struct msg_hello *h)
{
    c->unsettled.state = h->settles ? UNSETTLED_NO_WRITE : UNSETTLED_UNSUPPORTED;
}

void unsettled_wrote(struct node *n, struct inbound *c)
{
    if (c->unsettled.state == UNSETTLED_UNSUPPORTED)
        return;
    c->unsettled.state = UNSETTLED_HAS_WRITTEN;
    c->unsettled.wrote_us = n->now.mono_us;
    if (!list_linked(&c->unsettled.link))
        list_push_back(&n->health.unsettled.conns, &c->unsettled.link);
}

/* A client that may not write must not be able to start audits. */
void unsettled_message(struct node *n, struct inbound *c, const struct msg_settled *m)
{
    if (!m->failed)
        list_remove(&c->unsettled.link);
    else if (c->unsettled.state == UNSETTLED_HAS_WRITTEN)
        doubt(n, UNSETTLED_FAILED);
}

void unsettled_closed(struct node *n, struct inbound *c)
{
    if (list_linked(&c->unsettled.link) && !MUTANT_IS_AWAKE(health_ignores_dead_client))
        doubt(n, UNSETTLED_CLOSED);
    list_remove(&c->unsettled.link);
}

static void log_causes(struct node *n)
{
    static const char *const WORDS[UNSETTLED_CAUSES] = {"closed", "silent", "failed"};
    struct unsettled *u = &n->health.unsettled;
    for (uint32_t cause = 0; cause < UNSETTLED_CAUSES; cause++)
        if ((u->causes & 1U << cause) && log_may(n, &u->logged[cause]))
            outbox_log(
                n->out, LOG_INFO,
                "event=unsettled_writes cause=%s text=\"a client did not confirm that its latest writes "
                "have reached all replicas\"",
                WORDS[cause]);
}

bool unsettled_take_doubt(struct node *n)
{
    struct unsettled *u = &n->health.unsettled;
    list_each_safe (it, &u->conns) {
        if (n->now.mono_us < container_of(it, struct unsettled_conn, link)->wrote_us + UNSETTLED_SILENT_US)
            continue;
        list_remove(it);
        MUTANT(health_ignores_silent_client, continue);
        doubt(n, UNSETTLED_SILENT);
    }
    if (!u->causes)
        return false;
    log_causes(n);
    u->causes = 0;
    return true;
}

bool unsettled_is_watching(const struct unsettled *u)
{
    return u->causes || !list_empty(&u->conns);
}
