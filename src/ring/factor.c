/* See factor.h. */
#include "ring/factor.h"

#include <stdarg.h>
#include <stdio.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "kv_error.h"
#include "ring/step.h"

#define ERROR_BYTES 128

/* Returns DATACENTER_NONE if several data centres store data or are about to. */
static uint32_t only_datacenter(const struct ring_value *v)
{
    uint32_t found = DATACENTER_NONE, count = 0;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++) {
        if (ring_value_target(v, i)) {
            found = i;
            count++;
        }
    }
    return count == 1 ? found : DATACENTER_NONE;
}

static uint32_t datacenter_named(const struct ring_value *v, const struct replication_factor *f)
{
    return f->name[0] ? ring_value_find_datacenter(v, f->name) : only_datacenter(v);
}

const char *ring_factor_datacenter_of(const struct ring_value *v, const struct ring_change *join)
{
    const struct member *replaced = ring_value_find_name(v, join->name);
    bool named = join->datacenter[0] != '\0';
    uint32_t datacenter = ring_value_find_datacenter_alias(v, named ? join->datacenter : DATACENTER_DEFAULT);
    if (!named && replaced)
        datacenter = replaced->datacenter;
    else if (!named && ring_value_datacenters(v) == 1)
        datacenter = 0;
    if (datacenter != DATACENTER_NONE)
        return ring_value_datacenter_name(v, datacenter);
    return named ? join->datacenter : NULL;
}

/* ---- asking ---- */

__attribute__((format(printf, 2, 3))) static int refuse(char error[ERROR_BYTES], const char *format, ...)
{
    va_list args;
    va_start(args, format);
    (void)vsnprintf(error, ERROR_BYTES, format, args);
    va_end(args);
    return KV_E_INVALID;
}

static uint32_t total_target(const struct ring_value *v)
{
    uint32_t total = 0;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        total += ring_value_target(v, i);
    return total;
}

static bool has_switched(const struct ring_value *v)
{
    return v->phase == RING_SWITCH || v->switched;
}

/* Whether the last pass of a retirement is under way. */
static bool is_dismissing(const struct ring_value *v, uint32_t datacenter)
{
    return v->phase != RING_STABLE && ring_value_retirement(v, datacenter) == &v->queue[0] &&
           ring_value_datacenter_size(v, datacenter, false) == 0;
}

static int check_factor(const struct ring_value *v, const struct replication_factor *f,
                        char error[ERROR_BYTES])
{
    uint32_t datacenter = datacenter_named(v, f);
    if (datacenter == DATACENTER_NONE && !f->name[0])
        return refuse(error, "the cluster has several data centres; name them, as in %s=%u",
                      ring_value_datacenter_name(v, 0), f->replicas);
    if (datacenter == DATACENTER_NONE)
        return refuse(error, "no member is in data centre %s; start its nodes with --datacenter first",
                      f->name);
    bool dismissed = is_dismissing(v, datacenter);
    if (dismissed && f->replicas && has_switched(v))
        return refuse(error, "the nodes of %s have left already; let them join with empty data directories",
                      f->name);
    uint32_t size = ring_value_datacenter_size(v, datacenter, v->undo || dismissed);
    if (f->replicas > size && f->replicas > ring_value_target(v, datacenter))
        return refuse(error, "%u replicas need %u members, but %s has %u; add nodes first", f->replicas,
                      f->replicas, f->name[0] ? f->name : "the cluster", size);
    return KV_OK;
}

static int check_replication(const struct ring_value *v, const struct replication *r, bool *known,
                             char error[ERROR_BYTES])
{
    uint32_t total = total_target(v), changed = 0;
    for (uint32_t i = 0; i < r->count; i++) {
        int status = check_factor(v, &r->factors[i], error);
        if (status != KV_OK)
            return status;
        uint32_t target = ring_value_target(v, datacenter_named(v, &r->factors[i]));
        total = total + r->factors[i].replicas - target;
        changed += r->factors[i].replicas != target;
    }
    if (total == 0)
        return refuse(error, "no replica would be left");
    if (total > REPLICAS_MAX)
        return refuse(error, "all data centres together would have %u replicas; the limit is %u", total,
                      REPLICAS_MAX);
    *known = changed == 0;
    return KV_OK;
}

static int check_retire(const struct ring_value *v, uint32_t datacenter, bool dead, bool *known,
                        char error[ERROR_BYTES])
{
    const struct ring_change *queued = ring_value_retirement(v, datacenter);
    const char *name = ring_value_datacenter_name(v, datacenter);
    if (v->hub && ring_value_find(v, v->hub)->datacenter == datacenter)
        return refuse(error, "data centre %s has the hub, which cannot leave", name);
    if (total_target(v) == ring_value_target(v, datacenter))
        return refuse(error, "%s is the only data centre with replicas; add another one first", name);
    *known = queued && (queued->dead || !dead);
    return KV_OK;
}

int ring_factor_check_name(const struct ring_value *v, const char *name, char error[ERROR_BYTES])
{
    const char *number = name + (name[0] == 'n');
    bool is_numbered = *number && number[strspn(number, "0123456789")] == '\0';
    if (is_numbered || (v && ring_value_find_name(v, name)))
        return refuse(error, "'%s' could be mistaken for a node; give the data centre another name", name);
    return KV_OK;
}

/* Entries of the queue refer to data centres by name, so a name changes only while the queue is empty. */
static int check_rename(const struct ring_value *v, const struct ring_change *c, bool *known,
                        char error[ERROR_BYTES])
{
    const struct ring_change *first = &v->queue[0];
    *known = strcmp(c->name, c->datacenter) == 0 ||
             (v->queue_count && first->kind == RING_RENAME && strcmp(first->name, c->name) == 0 &&
              strcmp(first->datacenter, c->datacenter) == 0);
    if (*known)
        return KV_OK;
    if (ring_value_find_datacenter(v, c->name) != DATACENTER_NONE)
        return refuse(error, "data centre %s exists already", c->name);
    /* Nodes, clients and relay queues find a renamed data centre by its previous name, so that name must stay unambiguous. */
    uint32_t holder = ring_value_find_datacenter_alias(v, c->name);
    if (holder != DATACENTER_NONE && holder != ring_value_find_datacenter(v, c->datacenter))
        return refuse(error, "'%s' is the previous name of '%s' and still refers to it; choose another name",
                      c->name, ring_value_datacenter_name(v, holder));
    if (ring_factor_check_name(v, c->name, error) != KV_OK)
        return KV_E_INVALID;
    return v->queue_count ? refuse(error, "the ring is changing; rename the data centre afterwards") : KV_OK;
}

int ring_factor_check(const struct ring_value *v, const struct ring_change *c, bool *known,
                      char error[ERROR_BYTES])
{
    if (ring_factor_is_target(c) && v->queue_count && v->queue[0].kind == RING_RENAME)
        return refuse(error, "data centre %s is being renamed; repeat the command", v->queue[0].datacenter);
    if (c->kind == RING_REPLICATION)
        return check_replication(v, &c->replication, known, error);
    uint32_t datacenter = ring_value_find_datacenter(v, c->datacenter);
    if (datacenter == DATACENTER_NONE)
        return refuse(error, "no data centre is called %s", c->datacenter);
    return c->kind == RING_RETIRE ? check_retire(v, datacenter, c->dead, known, error)
                                  : check_rename(v, c, known, error);
}

/* The entry holds the targets of all data centres that have one, so it always stays within the limits. */
static struct ring_change merge_targets(const struct ring_value *v, const struct ring_change *c)
{
    struct ring_change merged = {.kind = RING_REPLICATION};
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++) {
        uint32_t target = ring_value_target(v, i);
        for (uint32_t k = 0; k < c->replication.count; k++)
            if (datacenter_named(v, &c->replication.factors[k]) == i)
                target = c->replication.factors[k].replicas;
        (void)replication_set(&merged.replication, ring_value_datacenter_name(v, i), target);
    }
    return merged;
}

/* A new target supersedes the old one, and cancels the retirement of each data centre that it gives replicas. */
static bool supersedes(const struct ring_change *next, const struct ring_change *queued)
{
    if (next->kind == queued->kind)
        return strcmp(next->datacenter, queued->datacenter) == 0;
    const struct replication_factor *f =
        queued->kind == RING_RETIRE ? replication_find(&next->replication, queued->datacenter) : NULL;
    return f && f->replicas;
}

/* Whether the pass in progress takes replicas or members from a data centre that is now to keep them. */
static bool is_unwanted(const struct ring_value *v)
{
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        const struct datacenter *d = &v->datacenters[i];
        if (ring_value_target(v, i) > d->replicas &&
            (d->replicas < d->old_replicas || !ring_value_datacenter_size(v, i, false)))
            return true;
    }
    return false;
}

void ring_factor_ask(struct ring_value *v, const struct ring_change *c)
{
    struct ring_change entry = c->kind == RING_REPLICATION ? merge_targets(v, c) : *c;
    uint32_t at = 0;
    while (at < v->queue_count && !supersedes(&entry, &v->queue[at]))
        at++;
    v->queue[at] = entry;
    v->queue_count += at == v->queue_count;
    for (uint32_t i = v->queue_count; --i > at;)
        if (supersedes(&entry, &v->queue[i]))
            ring_step_dequeue(v, i);
    if (v->phase == RING_PENDING && !has_switched(v) && ring_factor_is_target(&v->queue[0]) && is_unwanted(v))
        v->undo = true;
}

/* ---- passes ---- */

/* Replicas are added before others are removed, unless the limit forbids that. A move from one data centre to another thus
 * does not pass through a state with fewer copies than it began or ends with. */
static uint32_t next_to_change(const struct ring_value *v)
{
    uint32_t total = 0, raise = DATACENTER_NONE, lower = DATACENTER_NONE;
    for (uint32_t i = ring_value_datacenters(v); i-- > 0;) {
        uint32_t factor = ring_value_factor(v, i, false), target = ring_value_target(v, i);
        total += factor;
        raise = factor < target ? i : raise;
        lower = factor > target ? i : lower;
    }
    return raise != DATACENTER_NONE && total < REPLICAS_MAX ? raise : lower;
}

static bool lists_only_default(const struct ring_value *v)
{
    return v->datacenter_count == 1 && strcmp(v->datacenters[0].name, DATACENTER_DEFAULT) == 0;
}

bool ring_factor_needs_levelling(const struct ring_value *v)
{
    return lists_only_default(v) && next_to_change(v) == DATACENTER_NONE;
}

bool ring_factor_levels(const struct ring_value *v)
{
    return v->phase != RING_STABLE && ring_factor_is_target(&v->queue[0]) && lists_only_default(v) &&
           v->datacenters[0].replicas == v->datacenters[0].old_replicas;
}

void ring_factor_ask_levelling(struct ring_value *v)
{
    KV_ASSERT(v->phase == RING_STABLE && v->queue_count < RING_QUEUE_MAX);
    ring_value_list_datacenters(v);
    ring_factor_ask(v, &(struct ring_change){.kind = RING_REPLICATION});
}

bool ring_factor_unfinished(const struct ring_value *v, const struct ring_change *c)
{
    if (ring_factor_is_target(c) && ring_factor_needs_levelling(v))
        return true;
    if (c->kind == RING_RETIRE)
        return ring_value_find_datacenter(v, c->datacenter) != DATACENTER_NONE;
    return c->kind == RING_REPLICATION && next_to_change(v) != DATACENTER_NONE;
}

static void move_factor(struct ring_value *v, uint32_t datacenter)
{
    struct datacenter *d = &v->datacenters[datacenter];
    uint32_t target = ring_value_target(v, datacenter);
    if (d->replicas == 0)
        d->state = DATACENTER_FILLING;
    else if (target == 0)
        d->state = DATACENTER_DRAINING;
    MUTANT(factor_in_one_step, d->replicas = (uint8_t)target; return);
    d->replicas = (uint8_t)(d->replicas < target ? d->replicas + 1 : d->replicas - 1);
}

/* Evicted members of the data centre are forgotten, as if they had been removed. */
static void dismiss_members(struct ring_value *v, uint32_t datacenter)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++) {
        struct member m = v->members[i];
        if (m.datacenter == datacenter && ring_value_aside(&m))
            continue;
        m.weight = m.datacenter == datacenter ? 0 : m.weight;
        v->members[count++] = m;
    }
    v->member_count = count;
}

bool ring_factor_apply(struct ring_value *v, const struct ring_change *c)
{
    if (!ring_factor_unfinished(v, c))
        return false;
    ring_value_list_datacenters(v);
    uint32_t datacenter = next_to_change(v);
    if (datacenter != DATACENTER_NONE)
        move_factor(v, datacenter);
    else if (!lists_only_default(v))
        dismiss_members(v, ring_value_find_datacenter(v, c->datacenter));
    return true;
}

void ring_factor_settle(struct ring_value *v, bool before)
{
    bool used[DATACENTERS_MAX] = {false};
    uint8_t index[DATACENTERS_MAX] = {0};
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++)
        used[v->members[i].datacenter] = true;
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        struct datacenter d = v->datacenters[i];
        v->datacenters[i] = (struct datacenter){0};
        d.replicas = before ? d.old_replicas : d.replicas;
        d.old_replicas = 0;
        index[i] = (uint8_t)count;
        if (used[i])
            v->datacenters[count++] = d;
    }
    v->datacenter_count = count;
    for (uint32_t i = 0; i < v->member_count; i++)
        v->members[i].datacenter = index[v->members[i].datacenter];
    ring_factor_review(v);
}

void ring_factor_review(struct ring_value *v)
{
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        struct datacenter *d = &v->datacenters[i];
        if (d->replicas == 0 || d->replicas == ring_value_target(v, i))
            d->state = DATACENTER_NORMAL;
    }
    ring_value_normalize(v);
}
