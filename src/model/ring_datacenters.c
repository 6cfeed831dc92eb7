/* The data centres of a ring value (see ring_value.h). */
#include <stdio.h>

#include "model/ring_value.h"

uint32_t ring_value_datacenters(const struct ring_value *v)
{
    return v->datacenter_count ? v->datacenter_count : 1;
}

const char *ring_value_datacenter_name(const struct ring_value *v, uint32_t datacenter)
{
    return v->datacenter_count ? v->datacenters[datacenter].name : DATACENTER_DEFAULT;
}

uint32_t ring_value_find_datacenter(const struct ring_value *v, const char *name)
{
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        if (strcmp(ring_value_datacenter_name(v, i), name) == 0)
            return i;
    return DATACENTER_NONE;
}

uint32_t ring_value_find_datacenter_alias(const struct ring_value *v, const char *name)
{
    uint32_t found = ring_value_find_datacenter(v, name);
    for (uint32_t i = 0; found == DATACENTER_NONE && name[0] && i < v->datacenter_count; i++)
        if (strcmp(v->datacenters[i].former_name, name) == 0)
            found = i;
    return found;
}

uint32_t ring_value_factor(const struct ring_value *v, uint32_t datacenter, bool before)
{
    if (!v->datacenter_count)
        return v->replicas;
    const struct datacenter *d = &v->datacenters[datacenter];
    return before && v->phase != RING_STABLE ? d->old_replicas : d->replicas;
}

uint32_t ring_value_datacenter_size(const struct ring_value *v, uint32_t datacenter, bool before)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        count +=
            m->datacenter == datacenter && (before && v->phase != RING_STABLE ? m->old_weight : m->weight);
    }
    return count;
}

const struct ring_change *ring_value_retirement(const struct ring_value *v, uint32_t datacenter)
{
    for (uint32_t i = 0; i < v->queue_count; i++)
        if (v->queue[i].kind == RING_RETIRE &&
            strcmp(v->queue[i].datacenter, ring_value_datacenter_name(v, datacenter)) == 0)
            return &v->queue[i];
    return NULL;
}

bool ring_value_retires(const struct ring_value *v, uint32_t datacenter)
{
    return ring_value_retirement(v, datacenter) != NULL;
}

uint32_t ring_value_target(const struct ring_value *v, uint32_t datacenter)
{
    if (ring_value_retires(v, datacenter))
        return 0;
    for (uint32_t i = 0; i < v->queue_count; i++) {
        if (v->queue[i].kind != RING_REPLICATION)
            continue;
        const struct replication_factor *f =
            replication_find(&v->queue[i].replication, ring_value_datacenter_name(v, datacenter));
        if (f)
            return f->replicas;
    }
    return ring_value_factor(v, datacenter, v->undo);
}

bool ring_value_has_datacenters(const struct ring_value *v)
{
    for (uint32_t i = 0; i < v->queue_count; i++)
        if (ring_change_uses_datacenters(&v->queue[i]))
            return true;
    return v->datacenter_count > 0;
}

/* ---- building ---- */

uint32_t ring_value_add_datacenter(struct ring_value *v, const char *name, uint32_t replicas)
{
    for (uint32_t i = 0; i < v->datacenter_count; i++)
        if (strcmp(v->datacenters[i].name, name) == 0)
            return i;
    if (v->datacenter_count == DATACENTERS_MAX)
        return DATACENTER_NONE;
    struct datacenter *d = &v->datacenters[v->datacenter_count];
    *d = (struct datacenter){.replicas = (uint8_t)replicas,
                             .old_replicas = (uint8_t)(v->phase == RING_STABLE ? 0 : replicas)};
    (void)snprintf(d->name, sizeof d->name, "%s", name);
    return v->datacenter_count++;
}

void ring_value_list_datacenters(struct ring_value *v)
{
    if (!v->datacenter_count)
        (void)ring_value_add_datacenter(v, DATACENTER_DEFAULT, v->replicas);
}

static uint32_t total_factor(const struct ring_value *v, bool before)
{
    uint32_t total = 0;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        total += ring_value_factor(v, i, before);
    return total;
}

static bool is_only_default(const struct ring_value *v)
{
    return v->phase == RING_STABLE && v->datacenter_count == 1 &&
           strcmp(v->datacenters[0].name, DATACENTER_DEFAULT) == 0;
}

void ring_value_unlist_default(struct ring_value *v)
{
    if (is_only_default(v)) {
        v->datacenters[0] = (struct datacenter){0};
        v->datacenter_count = 0;
    }
}

void ring_value_normalize(struct ring_value *v)
{
    v->replicas = total_factor(v, v->phase == RING_PENDING);
    if (v->replicas % 2)
        ring_value_unlist_default(v);
}

/* ---- checking ---- */

static uint32_t replicas_placed(const struct ring_value *v, uint32_t datacenter, bool before)
{
    uint32_t factor = ring_value_factor(v, datacenter, before);
    uint32_t size = ring_value_datacenter_size(v, datacenter, before);
    return factor < size ? factor : size;
}

/* A data centre with a factor needs a member. Slots pair replicas within a data centre, so one change cannot add replicas in
 * one and remove replicas in another. */
static bool placement_ok(const struct ring_value *v)
{
    uint32_t before = 0, after = 0, grown = 0, shrunk = 0;
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        uint32_t had = replicas_placed(v, i, true), has = replicas_placed(v, i, false);
        if ((!had && ring_value_factor(v, i, true)) || (!has && ring_value_factor(v, i, false)))
            return false;
        before += had;
        after += has;
        grown += has > had;
        shrunk += has < had;
    }
    return before > 0 && after > 0 && !(grown && shrunk);
}

bool ring_value_datacenters_ok(const struct ring_value *v)
{
    if (v->datacenter_count > DATACENTERS_MAX || (is_only_default(v) && v->replicas % 2))
        return false;
    for (uint32_t i = 0; i < v->member_count; i++)
        if (v->members[i].datacenter >= ring_value_datacenters(v))
            return false;
    for (uint32_t i = 0; i < v->datacenter_count; i++) {
        const struct datacenter *d = &v->datacenters[i];
        if (!name_ok(d->name) || ring_value_find_datacenter(v, d->name) != i ||
            d->state > DATACENTER_DRAINING || (d->former_name[0] && !name_ok(d->former_name)) ||
            (v->phase == RING_STABLE && d->old_replicas))
            return false;
    }
    return !v->datacenter_count ||
           (total_factor(v, true) <= REPLICAS_MAX && total_factor(v, false) <= REPLICAS_MAX &&
            v->replicas == total_factor(v, v->phase == RING_PENDING) && placement_ok(v));
}
