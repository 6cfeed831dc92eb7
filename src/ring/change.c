/* What may be asked of the ring, and what it would do: see change.h. */
#include "ring/change.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "kv_error.h"
#include "ring/factor.h"
#include "ring/step.h"

#define ERROR_BYTES 128

/* ---- asking ---------------------------------------------------------------------------------- */

/* What a member will be once everything that is queued is done. */
struct outlook {
    bool leaves;
    bool removed; /* as one that is dead */
    uint32_t weight;
    const char *zone;
};

/* Those of the queue that the members do not show yet. */
static uint32_t first_waiting(const struct ring_value *v)
{
    return v->phase == RING_STABLE ? 0 : 1;
}

static struct outlook outlook_of(const struct ring_value *v, const struct member *m)
{
    struct outlook o = {.weight = v->undo ? m->old_weight : m->weight,
                        .zone = v->undo ? m->old_zone : m->zone};
    o.leaves = o.weight == 0;
    o.removed = o.leaves && m->dead && !m->aside_ms;
    for (uint32_t i = first_waiting(v); i < v->queue_count; i++) {
        const struct ring_change *c = &v->queue[i];
        bool replaced = c->kind == RING_JOIN && strcmp(c->name, m->name) == 0;
        bool removed = (c->kind == RING_REMOVE && c->member == m->id) || replaced;
        o.removed = o.removed || removed;
        o.leaves = o.leaves || removed || (c->kind == RING_LEAVE && c->member == m->id);
        if (c->kind == RING_WEIGHT && c->member == m->id)
            o.weight = c->weight;
        if (c->kind == RING_ZONE && c->member == m->id)
            o.zone = c->zone;
    }
    return o;
}

/* Members, once everything that is queued is done. */
static uint32_t members_then(const struct ring_value *v)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++)
        count += !outlook_of(v, &v->members[i]).leaves;
    for (uint32_t i = first_waiting(v); i < v->queue_count; i++)
        count += v->queue[i].kind == RING_JOIN;
    return count;
}

static int refuse(char error[ERROR_BYTES], const char *sentence)
{
    snprintf(error, ERROR_BYTES, "%s", sentence);
    return KV_E_INVALID;
}

static int check_join_datacenter(const struct ring_value *v, const struct ring_change *c,
                                 char error[ERROR_BYTES])
{
    const char *name = ring_factor_datacenter_of(v, c);
    if (!name)
        return refuse(error, "the cluster has several data centres; start the node with --datacenter");
    uint32_t datacenter = ring_value_find_datacenter(v, name);
    const struct member *replaced = ring_value_find_name(v, c->name);
    if (replaced && replaced->datacenter != datacenter)
        snprintf(error, ERROR_BYTES, "%s is in data centre %s; remove it first, or choose another name",
                 c->name, ring_value_datacenter_name(v, replaced->datacenter));
    else if (datacenter == DATACENTER_NONE && v->datacenter_count == DATACENTERS_MAX)
        snprintf(error, ERROR_BYTES, "a cluster has at most %u data centres", DATACENTERS_MAX);
    else if (datacenter != DATACENTER_NONE && ring_value_retires(v, datacenter))
        snprintf(error, ERROR_BYTES, "data centre %s is being retired", name);
    return error[0] ? KV_E_INVALID : KV_OK;
}

/* Whether a member is all that will be left of a data centre with replicas. */
static bool is_last_of_datacenter(const struct ring_value *v, const struct member *m)
{
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *other = &v->members[i];
        if (other != m && other->datacenter == m->datacenter && !outlook_of(v, other).leaves)
            return false;
    }
    return v->datacenter_count > 1 &&
           (ring_value_factor(v, m->datacenter, false) || ring_value_target(v, m->datacenter));
}

/* A second join under a new name would replace the first node if that node were down when the second join's turn came. */
static bool is_name_claimed(const struct ring_value *v, const char *name)
{
    for (uint32_t i = first_waiting(v); i < v->queue_count; i++)
        if (v->queue[i].kind == RING_JOIN && strcmp(v->queue[i].name, name) == 0)
            return !ring_value_find_name(v, name);
    return false;
}

static int check_join(const struct ring_value *v, const struct ring_change *c, bool *known,
                      char error[ERROR_BYTES])
{
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        bool undone = v->undo && m->old_weight == 0;
        *known = *known || (m->store_id == c->store_id && !undone);
    }
    for (uint32_t i = first_waiting(v); i < v->queue_count; i++)
        *known = *known || (v->queue[i].kind == RING_JOIN && v->queue[i].store_id == c->store_id);
    if (!*known && is_name_claimed(v, c->name)) {
        snprintf(error, ERROR_BYTES, "another node is already joining as %s", c->name);
        return KV_E_DUPLICATE_ID;
    }
    if (!*known && members_then(v) >= MEMBERS_MAX) {
        snprintf(error, ERROR_BYTES, "a ring has at most %u members", MEMBERS_MAX);
        return KV_E_INVALID;
    }
    return *known ? KV_OK : check_join_datacenter(v, c, error);
}

static int check_member(const struct ring_value *v, const struct ring_change *c, bool *known,
                        char error[ERROR_BYTES])
{
    const struct member *m = ring_value_find(v, c->member);
    if (!m || (v->undo && m->old_weight == 0 && c->kind != RING_REMOVE)) {
        snprintf(error, ERROR_BYTES, "no member has the id %u", c->member);
        return KV_E_INVALID;
    }
    struct outlook o = outlook_of(v, m);
    if (ring_value_aside(m) && c->kind != RING_REMOVE) {
        snprintf(error, ERROR_BYTES,
                 "%s is evicted until it returns; if it will not return, use 'kvcli node remove'", m->name);
        return KV_E_INVALID;
    }
    switch (c->kind) {
    case RING_LEAVE: *known = o.leaves; break;
    case RING_REMOVE:
        *known = o.removed; /* a member that dies while it leaves may have to be removed */
        break;
    case RING_WEIGHT: *known = o.weight == c->weight; break;
    default: *known = strcmp(o.zone, c->zone) == 0;
    }
    bool goes = c->kind == RING_LEAVE || c->kind == RING_REMOVE;
    if (o.leaves && !goes) {
        snprintf(error, ERROR_BYTES, "%s is leaving the ring", m->name);
        return KV_E_INVALID;
    }
    if (!o.leaves && goes && members_then(v) <= 1)
        return refuse(error, "no member would be left");
    if (!o.leaves && goes && is_last_of_datacenter(v, m)) {
        snprintf(error, ERROR_BYTES,
                 "%s is the last member of its data centre; use 'kvcli datacenter retire %s'", m->name,
                 ring_value_datacenter_name(v, m->datacenter));
        return KV_E_INVALID;
    }
    return KV_OK;
}

/* After a switch, a member that was given up has missed writes that its slots acknowledged, so it cannot get them back. */
static int check_cancel(const struct ring_value *v, const struct ring_change *c, bool *known,
                        char error[ERROR_BYTES])
{
    const struct member *m = ring_value_find(v, c->member);
    bool is_final = false;
    for (uint32_t i = 0; i < v->member_count && (v->phase == RING_SWITCH || v->switched); i++)
        is_final = is_final || (v->members[i].dead && v->members[i].old_weight);
    *known = true;
    for (uint32_t i = v->undo; m && i < v->queue_count; i++) {
        if (!ring_step_concerns(&v->queue[i], m))
            continue;
        *known = false;
        if (is_final && ring_step_is_running(v, i))
            return refuse(
                error,
                "the change has switched without a member that is down; let it finish, and then reverse it");
    }
    return KV_OK;
}

static const char *what_is_wrong(const struct ring_change *c)
{
    bool weighs = c->kind == RING_JOIN || c->kind == RING_WEIGHT;
    if (weighs && (c->weight < 1 || c->weight > WEIGHT_MAX))
        return "the weight must be a number from 1 to 16";
    if (c->kind == RING_JOIN || c->kind == RING_ZONE)
        return "a name or zone must have 1 to 31 letters, digits, dots, dashes or underscores";
    if (c->kind == RING_RETIRE || c->kind == RING_RENAME)
        return "the name of a data centre must have 1 to 31 letters, digits, dots, dashes or underscores";
    if (c->kind == RING_REPLICATION)
        return "each data centre must be named once, and the factors must add up to at most 7";
    return "unknown kind of ring change";
}
_Static_assert(WEIGHT_MAX == 16 && REPLICAS_MAX == 7 && NAME_MAX_BYTES == 31, "as the sentences say");

int ring_change_check(const struct ring_value *v, const struct ring_change *c, bool *known,
                      char error[ERROR_BYTES])
{
    *known = false;
    error[0] = '\0';
    if (!ring_change_ok(c) || c->kind == RING_ASIDE || c->kind == RING_RECOVER)
        return refuse(error, what_is_wrong(c));
    if (ring_value_recovers(v)) {
        (void)refuse(error, "a recovery is in progress; try again when it has finished");
        return KV_E_UNAVAILABLE;
    }
    if (c->kind == RING_CANCEL)
        return check_cancel(v, c, known, error);
    int status = ring_change_is_of_datacenter(c) ? ring_factor_check(v, c, known, error)
                 : c->kind == RING_JOIN          ? check_join(v, c, known, error)
                                                 : check_member(v, c, known, error);
    if (status != KV_OK || *known)
        return status;
    if (v->queue_count < RING_QUEUE_MAX)
        return KV_OK;
    snprintf(error, ERROR_BYTES, "%u ring changes are already queued; try again later", RING_QUEUE_MAX);
    return KV_E_OVERLOADED;
}

int ring_change_ask(const struct ring_value *v, const struct ring_change *c, struct ring_value *out)
{
    return ring_step_ask(v, c, out);
}

/* ---- planning -------------------------------------------------------------------------------- */

/* Every home that a member gains has to be copied, so no placement with members as busy as these moves less.
 */
static void compare(const struct ring *before, const struct ring *after, struct ring_plan *out)
{
    *out = (struct ring_plan){.moved = ring_moved(before, after),
                              .total = after->value.partitions * after->homes,
                              .max_over_mean = ring_max_over_mean(after)};
    for (uint32_t i = 0; i < after->value.member_count; i++) {
        uint32_t had = ring_owned(before, after->value.members[i].id), has = after->owned[i];
        out->least += has > had ? has - had : 0;
    }
}

/* Replaces a STABLE ring by the one after a pass of the first change in its queue, and adds up what has moved. */
static int plan_pass(struct ring **ring, uint32_t *moved)
{
    const struct ring_value *from = &(*ring)->value;
    struct ring_value begun = {0}, to = {0};
    struct ring *after = NULL;
    int status = ring_step_begin(from, &from->queue[0], &begun);
    if (status == KV_OK)
        status = ring_step_settled(&begun, &to);
    if (status == KV_OK) {
        to.queue_count = 1;
        to.queue[0] = from->queue[0];
        status = ring_create_after(&to, *ring, &after);
    }
    if (status == KV_OK) {
        *moved += ring_moved(*ring, after);
        ring_destroy(*ring);
        *ring = after;
    }
    ring_value_deinit(&begun);
    ring_value_deinit(&to);
    return status;
}

/* Replaces a STABLE ring by the one after the change. What the ring has in its queue is ignored. */
static int plan_change(struct ring **ring, struct ring_change c, uint32_t *moved, char error[ERROR_BYTES])
{
    struct ring_value from = (*ring)->value, asked = {0};
    struct ring *next = NULL;
    bool known;
    from.queue_count = 0;
    if (c.kind == RING_JOIN && c.store_id == 0)
        c.store_id = UINT64_MAX;
    int status = ring_change_check(&from, &c, &known, error);
    if (status != KV_OK || known)
        return status;
    status = ring_step_ask(&from, &c, &asked); /* as if it were its turn */
    if (status == KV_OK)
        status = ring_create_after(&asked, *ring, &next);
    if (status == KV_OK) {
        ring_destroy(*ring);
        *ring = next;
    }
    for (bool more = true; status == KV_OK && more;) {
        status = plan_pass(ring, moved);
        more = ring_factor_unfinished(&(*ring)->value, &asked.queue[0]);
    }
    ring_value_deinit(&asked);
    return status;
}

int ring_change_plan_all(const struct ring_value *v, const struct ring_change *changes, uint32_t count,
                         struct ring_plan *out, char error[ERROR_BYTES])
{
    struct ring_value from;
    struct ring *before = NULL, *after = NULL;
    uint32_t moved = 0;
    *out = (struct ring_plan){0};
    error[0] = '\0';
    int status = ring_step_settled(v, &from);
    if (status != KV_OK)
        return status;
    status = ring_create(&from, &before);
    if (status == KV_OK)
        status = ring_create_after(&from, before, &after);
    for (uint32_t i = 0; status == KV_OK && i < count; i++)
        status = plan_change(&after, changes[i], &moved, error);
    if (status == KV_OK)
        compare(before, after, out);
    if (status == KV_OK && count && changes[0].kind != RING_REMOVE)
        out->moved = moved;
    if (status == KV_E_INVALID && error[0] == '\0')
        refuse(error, "the change cannot be applied to the current ring");
    ring_destroy(before);
    ring_destroy(after);
    ring_value_deinit(&from);
    return status;
}

int ring_change_plan(const struct ring_value *v, const struct ring_change *c, struct ring_plan *out,
                     char error[ERROR_BYTES])
{
    return ring_change_plan_all(v, c, 1, out, error);
}

/* ---- words ----------------------------------------------------------------------------------- */

const char *ring_change_kind_name(uint8_t kind)
{
    static const char *const names[] = {"?",         "join",        "leave",  "remove", "weight", "zone",
                                        "set_aside", "replication", "retire", "rename", "cancel", "recover"};
    return names[kind < sizeof names / sizeof names[0] ? kind : 0];
}

const char *ring_step_name(enum ring_step step)
{
    static const char *const names[] = {"wait", "begin", "drop",      "switch",    "finish",  "give_up",
                                        "back", "undo",  "set_aside", "take_back", "too_late"};
    KV_ASSERT((uint32_t)step < sizeof names / sizeof names[0]);
    return names[step];
}
