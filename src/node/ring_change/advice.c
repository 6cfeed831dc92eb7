/* See advice.h. */
#include "node/ring_change/advice.h"

#include "node/internal.h"

#define NAMED_MAX 8U

void advice_find(const struct node *n, struct ring_advice *out)
{
    const struct ring_value *v = &n->ring->value;
    struct ring_word words[MEMBERS_MAX];
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        const struct peer *p = peers_find(n, m->id);
        /* A node that is outside the ring takes no part in gossip, so only its connections count. */
        bool alive = n->self ? membership_alive(n, m->id) : p && (p->up || p->guest);
        words[i] = (struct ring_word){.member = m->id, .alive = alive || m->store_id == n->store_id};
    }
    ring_advise(n->ring, words, v->member_count, out);
}

static void put_names(const struct ring_value *v, const struct ring_advice *advice, uint32_t most,
                      const char *between, struct buf *out)
{
    for (uint32_t i = 0; i < advice->count && i < most; i++)
        (void)buf_printf(out, "%s%s", i ? between : "", v->members[advice->members[i]].name);
    if (advice->count > most)
        (void)buf_printf(out, " and %u more", advice->count - most);
}

static void put_way_out(struct node *n, const struct ring_advice *advice, struct buf *out)
{
    const struct ring_value *v = &n->ring->value;
    if (v->queue_count)
        (void)buf_printf(out, "'%s' is unfinished, and members are down. ", ask_text(n, &v->queue[0]));
    (void)buf_printf(out, "Start ");
    put_names(v, advice, NAMED_MAX, ", ", out);
    (void)buf_printf(out, ", or repair the network. If %s lost for good, run: kvcli ",
                     advice->count == 1 ? "it is" : "they are");
    if (advice->command == ADVISE_REMOVE) {
        (void)buf_printf(out, "node remove ");
        put_names(v, advice, RING_QUEUE_MAX, " ", out);
    } else if (advice->command == ADVISE_RETIRE) {
        (void)buf_printf(out, "datacenter retire %s --dead",
                         ring_value_datacenter_name(v, advice->datacenter));
    } else {
        (void)buf_printf(out, "recover --plan");
    }
}

static const char *way_back(struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    for (uint32_t i = v->undo; i < v->queue_count; i++) {
        const struct ring_change *c = &v->queue[i];
        if (c->kind == RING_RETIRE && !c->dead)
            return arena_printf(
                &n->out->arena,
                "%s is being retired. To keep it with N replicas, run: kvcli replication set %s=N",
                c->datacenter, c->datacenter);
        if (c->kind == RING_LEAVE)
            return arena_printf(&n->out->arena, "%s is leaving. To keep it, run: kvcli node cancel %s",
                                peers_name(n, c->member), peers_name(n, c->member));
    }
    return NULL;
}

const char *advice_text(struct node *n)
{
    struct ring_advice advice;
    struct buf text = {0};
    char address[ADDR_TEXT_MAX];
    if (!n->ring || (!n->adopt.member && !centre_is_here(n)))
        return NULL;
    if (!n->self && centre_is_here(n))
        return arena_printf(
            &n->out->arena,
            "The hub has no data. If its disk is lost for good, run: kvcli --nodes %s recover --plan",
            addr_format(&n->addr, address));
    advice_find(n, &advice);
    if (advice.command == ADVISE_NOTHING)
        return way_back(n);
    put_way_out(n, &advice, &text);
    const char *kept =
        text.len ? arena_printf(&n->out->arena, "%.*s", (int)text.len, (const char *)text.data) : NULL;
    buf_deinit(&text);
    return kept;
}
