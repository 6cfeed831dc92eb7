/* The values that the steps of a change lead to: see step.h. */
#include "ring/step.h"

#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"
#include "ring/factor.h"
#include "ring/quorum.h"
#include "ring/slots.h"

/* The same one epoch later, with room for one member more. */
static int next_epoch(const struct ring_value *v, struct ring_value *out)
{
    *out = *v;
    out->epoch++;
    out->members = calloc((size_t)v->member_count + 1, sizeof *out->members);
    if (!out->members)
        return KV_E_NO_MEMORY;
    memcpy(out->members, v->members, v->member_count * sizeof *out->members);
    return KV_OK;
}

static struct member *find(struct ring_value *v, uint32_t id)
{
    return (struct member *)ring_value_find(v, id);
}

void ring_step_dequeue(struct ring_value *v, uint32_t at)
{
    KV_ASSERT(at < v->queue_count);
    v->queue_count--;
    memmove(v->queue + at, v->queue + at + 1, (v->queue_count - at) * sizeof *v->queue);
    v->queue[v->queue_count] = (struct ring_change){0};
}

void ring_step_promote(struct ring_value *v, uint32_t at)
{
    struct ring_change c = v->queue[at];
    memmove(v->queue + 1, v->queue, at * sizeof *v->queue);
    v->queue[0] = c;
}

/* A target stays in the queue until it is reached, also after a pass that was undone. */
static void end_pass(struct ring_value *v)
{
    if (!ring_factor_unfinished(v, &v->queue[0]))
        ring_step_dequeue(v, 0);
    for (uint32_t i = v->queue_count; i-- > 0;)
        if (v->queue[i].kind == RING_REMOVE && !find(v, v->queue[i].member))
            ring_step_dequeue(v, i);
}

void ring_movers(const struct ring *r, uint8_t out[MEMBERS_MAX])
{
    memset(out, 0, MEMBERS_MAX);
    if (!r->pairs)
        return;
    bool stay_too = ring_stay_takes_over(r);
    for (uint32_t i = 0; i < r->value.partitions * r->twin_width; i++) {
        struct ring_pair p = r->pairs[i];
        if (p.from != RING_NOBODY && p.from != p.to)
            out[p.from] |= RING_LOSES;
        if (p.to != RING_NOBODY && (p.from != p.to || stay_too))
            out[p.to] |= RING_GAINS;
    }
}

/* ---- STABLE ---------------------------------------------------------------------------------- */

bool ring_step_concerns(const struct ring_change *c, const struct member *m)
{
    return c->kind == RING_JOIN ? c->store_id == m->store_id : c->member == m->id && !m->aside_ms;
}

bool ring_step_is_running(const struct ring_value *v, uint32_t at)
{
    if (v->phase == RING_STABLE || at == 0)
        return v->phase != RING_STABLE;
    const struct member *m = ring_value_find(v, v->queue[at].member);
    return v->queue[0].kind == RING_REMOVE && v->queue[at].kind == RING_REMOVE && m && m->old_weight &&
           !m->weight && !v->undo;
}

static void to_pending(struct ring_value *v)
{
    v->switched = v->switched || v->phase == RING_SWITCH;
    v->phase = RING_PENDING;
    ring_value_normalize(v);
}

/* An undo takes the first entry out of the queue, so the other removals of the same pass begin again. */
static void cancel(struct ring_value *v, const struct member *m)
{
    for (uint32_t i = v->queue_count; i-- > 0;)
        if (ring_step_concerns(&v->queue[i], m) && !ring_step_is_running(v, i))
            ring_step_dequeue(v, i);
    for (uint32_t i = 0; i < v->queue_count && !v->undo; i++) {
        if (!ring_step_concerns(&v->queue[i], m))
            continue;
        ring_step_promote(v, i);
        to_pending(v);
        v->undo = true;
    }
}

int ring_step_ask(const struct ring_value *v, const struct ring_change *c, struct ring_value *out)
{
    KV_ASSERT((v->queue_count < RING_QUEUE_MAX || c->kind == RING_CANCEL) && ring_change_ok(c));
    int status = next_epoch(v, out);
    if (status == KV_OK && ring_factor_is_target(c))
        ring_factor_ask(out, c);
    else if (status == KV_OK && c->kind == RING_CANCEL)
        cancel(out, find(out, c->member));
    else if (status == KV_OK)
        out->queue[out->queue_count++] = *c;
    return status;
}

int ring_step_drop(const struct ring_value *v, struct ring_value *out)
{
    KV_ASSERT(v->phase == RING_STABLE);
    int status = next_epoch(v, out);
    if (status == KV_OK) {
        ring_step_dequeue(out, 0);
        ring_factor_review(out);
    }
    return status;
}

static void forget(struct ring_value *v, uint32_t index)
{
    v->member_count--;
    memmove(&v->members[index], &v->members[index + 1], (v->member_count - index) * sizeof v->members[0]);
}

/* A new data centre has no replicas until an operator sets its factor. */
static uint32_t datacenter_to_join(struct ring_value *v, const struct ring_change *c)
{
    const char *name = ring_factor_datacenter_of(v, c);
    uint32_t datacenter = name ? ring_value_find_datacenter(v, name) : DATACENTER_NONE;
    if (!name || datacenter != DATACENTER_NONE)
        return datacenter;
    ring_value_list_datacenters(v);
    return ring_value_add_datacenter(v, name, 0);
}

/* Nobody has ever been home of anything under this id. Whoever has the name so far is replaced. */
static bool join(struct ring_value *v, const struct ring_change *c)
{
    uint32_t datacenter = datacenter_to_join(v, c);
    if (datacenter == DATACENTER_NONE)
        return false;
    for (uint32_t i = v->member_count; i-- > 0;) {
        struct member *m = &v->members[i];
        if (m->store_id == c->store_id || (strcmp(m->name, c->name) == 0 && m->datacenter != datacenter))
            return false;
        if (strcmp(m->name, c->name) == 0 && ring_value_aside(m)) {
            forget(v, i);
        } else if (strcmp(m->name, c->name) == 0) {
            m->weight = 0;
            m->dead = true;
        }
    }
    struct member *m = &v->members[v->member_count++];
    *m = (struct member){.id = v->next_id++, .store_id = c->store_id, .addr = c->addr, .weight = c->weight};
    m->datacenter = (uint8_t)datacenter;
    memcpy(m->name, c->name, sizeof m->name);
    memcpy(m->zone, c->zone, sizeof m->zone);
    return true;
}

static bool apply(struct ring_value *v, const struct ring_change *c)
{
    if (c->kind == RING_JOIN)
        return join(v, c);
    if (ring_factor_is_target(c))
        return ring_factor_apply(v, c);
    struct member *m = find(v, c->member);
    if (!m)
        return false;
    switch (c->kind) {
    case RING_LEAVE: m->weight = 0; return true;
    case RING_REMOVE:
    case RING_ASIDE:
        m->weight = 0;
        m->dead = true; /* at once: it is known to be away, so no time-out applies */
        return true;
    case RING_WEIGHT: m->weight = c->weight; return m->weight != m->old_weight;
    case RING_ZONE: memcpy(m->zone, c->zone, sizeof m->zone); return strcmp(m->zone, m->old_zone) != 0;
    default: return false;
    }
}

/* Placement does not depend on the name, so nothing moves. */
static int rename_datacenter(struct ring_value *v, const struct ring_change *c)
{
    uint32_t datacenter = ring_value_find_datacenter(v, c->datacenter);
    if (datacenter == DATACENTER_NONE || ring_value_find_datacenter(v, c->name) != DATACENTER_NONE) {
        ring_value_deinit(v);
        return KV_E_INVALID;
    }
    ring_value_list_datacenters(v);
    memcpy(v->datacenters[datacenter].former_name, c->datacenter, sizeof c->datacenter);
    memcpy(v->datacenters[datacenter].name, c->name, sizeof c->name);
    ring_step_dequeue(v, 0);
    ring_value_normalize(v);
    return KV_OK;
}

int ring_step_begin(const struct ring_value *v, const struct ring_change *c, struct ring_value *out)
{
    KV_ASSERT(v->phase == RING_STABLE);
    int status = next_epoch(v, out);
    if (status != KV_OK)
        return status;
    if (c->kind == RING_RENAME)
        return rename_datacenter(out, c);
    const struct member *gone = c->kind == RING_REMOVE ? find(out, c->member) : NULL;
    if (gone && ring_value_aside(gone)) { /* nothing moves */
        forget(out, (uint32_t)(gone - out->members));
        ring_step_dequeue(out, 0);
        return KV_OK;
    }
    for (uint32_t i = 0; i < out->member_count; i++) {
        struct member *m = &out->members[i];
        m->old_weight = m->weight;
        if (m->weight)
            memcpy(m->old_zone, m->zone, sizeof m->old_zone);
    }
    for (uint32_t i = 0; i < out->datacenter_count; i++)
        out->datacenters[i].old_replicas = out->datacenters[i].replicas;
    out->phase = RING_PENDING;
    out->since = out->source_epoch = out->epoch;
    /* The check finds what else is wrong: the last member would leave, there are too many. */
    if (apply(out, c) && ring_value_check(out) == KV_OK)
        return KV_OK;
    ring_value_deinit(out);
    return KV_E_INVALID;
}

/* What nobody has asked for is under way as if it had been. */
static int begin_unasked(const struct ring_value *v, const struct ring_change *c, struct ring_value *out)
{
    KV_ASSERT(v->queue_count < RING_QUEUE_MAX);
    struct ring_value asked = *v;
    memcpy(asked.queue + 1, v->queue, asked.queue_count++ * sizeof *c);
    asked.queue[0] = *c;
    return ring_step_begin(&asked, c, out);
}

int ring_step_set_aside(const struct ring_value *v, uint32_t member, uint64_t now_ms, struct ring_value *out)
{
    int status = begin_unasked(v, &(struct ring_change){.kind = RING_ASIDE, .member = member}, out);
    if (status == KV_OK)
        ring_step_evict(find(out, member), now_ms);
    return status;
}

void ring_step_evict(struct member *m, uint64_t now_ms)
{
    m->weight = 0;
    m->dead = true;
    m->aside_ms = now_ms;
    m->aside_weight = m->old_weight;
}

int ring_step_take_back(const struct ring_value *v, uint32_t member, struct ring_value *out)
{
    uint32_t weight = ring_value_find(v, member)->aside_weight;
    return begin_unasked(v, &(struct ring_change){.kind = RING_WEIGHT, .member = member, .weight = weight},
                         out);
}

int ring_step_too_late(const struct ring_value *v, uint32_t member, struct ring_value *out)
{
    int status = next_epoch(v, out);
    if (status == KV_OK)
        find(out, member)->dead = true;
    return status;
}

/* ---- PENDING and SWITCH ---------------------------------------------------------------------- */

int ring_step_switch(const struct ring_value *v, struct ring_value *out)
{
    KV_ASSERT(v->phase == RING_PENDING && !v->undo);
    int status = next_epoch(v, out);
    out->phase = RING_SWITCH;
    out->switched = false;
    ring_value_normalize(out);
    return status;
}

int ring_step_give_up(const struct ring_value *v, uint32_t member, struct ring_value *out)
{
    KV_ASSERT(v->phase != RING_STABLE && !v->undo);
    int status = next_epoch(v, out);
    if (status != KV_OK)
        return status;
    struct member *m = find(out, member);
    KV_ASSERT(m && m->old_weight > 0 && !m->dead);
    m->dead = true;
    to_pending(out);
    out->source_epoch = out->epoch;
    return KV_OK;
}

int ring_step_back(const struct ring_value *v, struct ring_value *out)
{
    KV_ASSERT(v->phase == RING_SWITCH);
    int status = next_epoch(v, out);
    to_pending(out);
    out->undo = true;
    return status;
}

/* STABLE with the members of one side. A member that was given up has missed what the others acknowledged
 * without it. Where they did so as a majority of the slots that stay, that is as after any absence. But where
 * its slot acknowledged in its absence by the other home alone, it would be taken for the holder of what it
 * has never seen: if such a slot is its own again, its store is no member's any more. */
static void settle(struct ring_value *v, bool before, const uint8_t movers[MEMBERS_MAX], uint8_t missed)
{
    bool levelled = !before && (ring_factor_levels(v) || ring_value_recovers(v));
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++) {
        struct member m = v->members[i];
        if (before && m.old_weight)
            memcpy(m.zone, m.old_zone, sizeof m.zone);
        m.weight = before ? m.old_weight : m.weight;
        if (m.weight == 0 && !m.aside_ms)
            continue;
        if (m.weight && m.dead && (movers[i] & missed))
            m.store_id = 0;
        m.dead = m.dead && m.weight == 0 && m.old_weight == 0; /* too late it stays */
        m.aside_ms = m.weight ? 0 : m.aside_ms;
        m.aside_weight = m.weight ? 0 : m.aside_weight;
        m.old_weight = 0;
        memset(m.old_zone, 0, sizeof m.old_zone);
        v->members[count++] = m;
    }
    v->member_count = count;
    v->phase = RING_STABLE;
    v->undo = v->switched = false;
    v->since = v->source_epoch = 0;
    ring_factor_settle(v, before);
    if (levelled)
        ring_value_unlist_default(v);
}

int ring_step_finish(const struct ring *r, struct ring_value *out)
{
    uint8_t movers[MEMBERS_MAX];
    KV_ASSERT(r->value.phase == RING_SWITCH || ring_value_recovers(&r->value));
    ring_movers(r, movers);
    int status = next_epoch(&r->value, out);
    if (status != KV_OK)
        return status;
    settle(out, false, movers, RING_GAINS); /* it has never been whole */
    end_pass(out);
    if (quorum_needs_levelling(&r->value, out))
        ring_factor_ask_levelling(out);
    return KV_OK;
}

int ring_step_postpone(const struct ring *r, struct ring_value *out)
{
    uint8_t movers[MEMBERS_MAX];
    KV_ASSERT(r->value.phase == RING_PENDING);
    ring_movers(r, movers);
    int status = next_epoch(&r->value, out);
    if (status != KV_OK)
        return status;
    settle(out, true, movers, r->value.switched ? RING_LOSES : 0);
    return KV_OK;
}

int ring_step_undo(const struct ring *r, struct ring_value *out)
{
    int status = ring_step_postpone(r, out);
    if (status == KV_OK)
        end_pass(out);
    return status;
}

int ring_step_settled(const struct ring_value *v, struct ring_value *out)
{
    const uint8_t nobody[MEMBERS_MAX] = {0};
    int status = next_epoch(v, out);
    if (status != KV_OK)
        return status;
    if (v->phase != RING_STABLE)
        settle(out, v->undo, nobody, 0);
    out->queue_count = 0;
    ring_factor_review(out);
    return KV_OK;
}
