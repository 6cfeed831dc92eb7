#include "sim/world/operator.h"

#include <stdlib.h>
#include <string.h>

#include "sim/world/internal.h"
#include "sim/world/rings.h"

#define WISHES_MAX 16u
#define ASK_US     UINT64_C(1000000)
#define ANSWER_MS  3000u

struct wish {
    struct ring_change change; /* kind 0: free, or taken on */
    struct sim_call *call;     /* NULL: not asked now */
};

struct ring_operator {
    struct sim *sim;
    struct sim_timer timer;
    uint32_t client;
    struct wish wishes[WISHES_MAX];
    struct ring_change postponed;
    uint64_t dismissed[SIM_NODES_MAX + 1]; /* the store that was told to go; 0: none */
};

static uint32_t anybody(struct sim *s)
{
    uint32_t from = (uint32_t)sim_between(s, 0, s->config.nodes - 1);
    for (uint32_t i = 0; i < s->config.nodes; i++) {
        uint32_t node = 1 + (from + i) % s->config.nodes;
        if (sim_node(s, node) && !sim_paused(s, node) && sim_member(s, node))
            return node;
    }
    return 0;
}

/* Accepted, or refused for good. A member that is to leave may be away for a moment, and one that is to be
 * removed may still be taken for alive: both are asked for again. */
static bool is_over(const struct wish *w, int status)
{
    return status == KV_OK || (status == KV_E_INVALID && w->change.kind >= RING_WEIGHT);
}

static void look(struct ring_operator *o, struct wish *w)
{
    struct sim *s = o->sim;
    if (w->call && !sim_reply(w->call)->done)
        return;
    if (w->call && is_over(w, sim_reply(w->call)->status)) {
        *w = (struct wish){0};
        return;
    }
    const struct member *m = sim_ring(s) ? ring_value_find(&sim_ring(s)->value, w->change.member) : NULL;
    if (sim_ring(s) && w->change.member && (!m || (ring_value_aside(m) && m->dead))) {
        *w = (struct wish){0}; /* it is no member any more, or was away for too long to be one again */
        return;
    }
    uint32_t node = anybody(s);
    struct sim_options options = {.timeout_ms = ANSWER_MS};
    w->call = node ? sim_change(s, o->client, node, &w->change, &options) : NULL;
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct ring_operator *o = container_of(t, struct ring_operator, timer);
    for (uint32_t i = 0; i < WISHES_MAX; i++)
        if (o->wishes[i].change.kind)
            look(o, &o->wishes[i]);
    if (operator_waiting(o))
        sim_schedule(s, t, s->now_us + ASK_US);
}

struct ring_operator *operator_create(struct sim *s)
{
    struct ring_operator *o = sim_must(calloc(1, sizeof *o));
    o->sim = s;
    o->timer = (struct sim_timer){.fire = fire, .embedded = true};
    o->client = sim_client(s);
    return o;
}

void operator_destroy(struct ring_operator *o)
{
    if (o)
        sim_cancel(o->sim, &o->timer);
    free(o);
}

bool operator_ask(struct ring_operator *o, enum ring_change_kind kind, uint32_t node, uint32_t weight)
{
    struct sim *s = o->sim;
    uint32_t member = sim_member(s, node);
    struct ring_change change = {.kind = (uint8_t)kind, .member = member, .weight = weight};
    if (!member || !operator_ask_for(o, &change))
        return false;
    if (kind == RING_LEAVE || kind == RING_REMOVE)
        o->dismissed[node] = sim_store_id(sim_store(s, node));
    sim_say(s, node, "the operator asks for change %d of member %u", (int)kind, member);
    return true;
}

bool operator_ask_for(struct ring_operator *o, const struct ring_change *change)
{
    uint32_t i = 0;
    while (i < WISHES_MAX && o->wishes[i].change.kind)
        i++;
    if (i == WISHES_MAX)
        return false;
    o->wishes[i] = (struct wish){.change = *change};
    sim_schedule(o->sim, &o->timer, o->sim->now_us + 1);
    return true;
}

void operator_postpone(struct ring_operator *o, const struct ring_change *change)
{
    KV_ASSERT(!o->postponed.kind);
    o->postponed = *change;
}

bool operator_has_postponed(const struct ring_operator *o)
{
    return o->postponed.kind != 0;
}

void operator_resume(struct ring_operator *o)
{
    sim_say(o->sim, 0, "the operator has the lost machines removed");
    KV_ASSERT(operator_ask_for(o, &o->postponed));
    o->postponed.kind = 0;
}

void operator_forget(struct ring_operator *o)
{
    for (uint32_t i = 0; i < WISHES_MAX; i++)
        o->wishes[i] = (struct wish){0};
}

uint32_t operator_waiting(const struct ring_operator *o)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < WISHES_MAX; i++)
        count += o->wishes[i].change.kind != 0;
    return count;
}

/* An undone replacement leaves the machine's earlier store in the ring, and only that machine will replace it. */
static bool has_predecessor(const struct sim *s, uint32_t node, uint64_t store_id)
{
    const struct ring *ring = sim_ring(s);
    const char *name = s->processes[node].setup.name;
    for (uint32_t i = 0; ring && i < ring->value.member_count; i++) {
        const struct member *m = &ring->value.members[i];
        if (!m->dead && m->store_id && m->store_id != store_id && strcmp(m->name, name) == 0)
            return true;
    }
    return false;
}

bool operator_dismissed(const struct ring_operator *o, uint32_t node)
{
    uint64_t store_id = sim_store_id(sim_store(o->sim, node));
    return o->sim->processes[node].retired ||
           (o->dismissed[node] == store_id && !has_predecessor(o->sim, node, store_id));
}
