/* Homes that compare what they have: what server/repair/entropy.c has to be told, and an operator's REPAIR. */
#include "model/pack.h"
#include "server/node/internal.h"

#define SERVED_US UINT64_C(500000) /* so long after the last one a node still has foreground requests */

void comparing_config(struct node *n, const struct node_config *config)
{
    n->entropy_round_us = config->repair_round_us ? config->repair_round_us : ENTROPY_ROUND_US;
    if (config->repair_round_us == UINT64_MAX)
        n->entropy_round_us = 0;
    n->scheduled = config->scheduled;
    n->entropy_scrub_us = config->scrub_us ? config->scrub_us : ENTROPY_SCRUB_US;
}

int comparing_create(struct node *n)
{
    struct entropy_config config = {.self = n->self,
                                    .round_us = n->entropy_round_us,
                                    .scrub_us = n->entropy_scrub_us,
                                    .seed = prng_u64(&n->prng),
                                    .row_age_max_ms = n->row_age_max_ms,
                                    .take_rate_bytes = n->transfer_rate_bytes,
                                    .scheduled = n->scheduled,
                                    .write = write_pack,
                                    .write_arg = n};
    return entropy_create(&config, &n->entropy);
}

void comparing_deinit(struct node *n)
{
    entropy_destroy(n->entropy);
}

int comparing_ring_set(struct node *n)
{
    /* A promise under this ring also goes to the new replica of a slot that moves. */
    entropy_promised_set(n->entropy, acceptor_status(n->acceptor).highest_hlc);
    return entropy_ring_set(n->entropy, n->now, n->ring);
}

void comparing_peer_set(struct node *n, uint32_t member, bool reachable)
{
    entropy_peer_set(n->entropy, n->now, member, reachable);
}

/* ROOTS, COMPARE, MERGE. */
void comparing_question(struct node *n, struct endpoint from, const struct message *m)
{
    if (!n->entropy || n->stopping)
        return;
    entropy_question(n->entropy, step_of(n), from, m, catchup_lacks(n, m->from));
}

void comparing_answer(struct node *n, const struct message *m)
{
    if (!n->entropy || n->stopping)
        return;
    bool takes = id_owner(m->id) == ID_TAKEOVER; /* once, and so whole */
    if (takes && m->type != MSG_MERGED && n->ring->value.phase != RING_STABLE)
        acceptor_inherit(n->acceptor, ACCEPTOR_STEP(n),
                         m->type == MSG_LEAVES ? m->leaves.promised_hlc : m->compared.promised_hlc);
    entropy_answer(n->entropy, step_of(n), m->from, m);
}

void comparing_stored(struct node *n, const struct event *in)
{
    entropy_stored(n->entropy, step_of(n), in);
}

void comparing_order(struct node *n, struct endpoint from, uint64_t id)
{
    struct message *m = outbox_send(n->out, from, MSG_REPAIR_REPLY, id);
    if (!n->entropy || n->stopping)
        m->repair_reply.status = KV_E_UNAVAILABLE;
    else
        entropy_repair(n->entropy, n->now, &m->repair_reply);
    if (m->repair_reply.status == KV_OK)
        outbox_log(n->out, LOG_INFO, "event=repair partitions=%u peers=%u", m->repair_reply.partitions,
                   m->repair_reply.peers);
}

/* ---- time */

/* Between two requests of a steady load there often is none in flight, and whatever is begun just then is in the way of
 * the next. */
static bool has_foreground(const struct node *n)
{
    const struct replica *r = &n->replica;
    return r->active > 0 || coord_in_flight(n->coord) > 0 || n->now.mono_us < r->began_us + SERVED_US;
}

void comparing_tick(struct node *n)
{
    if (comparing_deadline_us(n) > n->now.mono_us)
        return;
    entropy_yield_set(n->entropy, has_foreground(n));
    entropy_tick(n->entropy, step_of(n));
}

uint64_t comparing_deadline_us(const struct node *n)
{
    return n->entropy && !n->stopping ? entropy_deadline_us(n->entropy) : UINT64_MAX;
}

void comparing_check(const struct node *n)
{
    KV_ASSERT(n->entropy || !n->self);
    if (n->entropy)
        entropy_check(n->entropy);
}
