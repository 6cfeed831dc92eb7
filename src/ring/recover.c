/* See recover.h. */
#include "ring/recover.h"

#include <stdlib.h>
#include <string.h>

#include "kv_error.h"
#include "ring/quorum.h"

bool ring_recover_loses(const struct ring_value *v, const struct member *m, const char *names)
{
    size_t length = strlen(m->name);
    for (const char *at = strstr(names, m->name); at; at = strstr(at + 1, m->name))
        if ((at == names || at[-1] == ',') && (at[length] == ',' || at[length] == '\0'))
            return true;
    return !m->store_id || ring_value_too_late(m) || ring_value_find_name(v, m->name) != m;
}

/* A change in progress is abandoned, except that a joiner stays, because it may hold the last copy of a row. */
static void add_survivor(const struct ring_value *v, const struct member *m, struct ring_value *out)
{
    struct member *to = &out->members[out->member_count++];
    *to = (struct member){.id = m->id, .store_id = m->store_id, .addr = m->addr};
    to->weight = to->old_weight = m->old_weight ? m->old_weight : m->weight ? m->weight : m->aside_weight;
    memcpy(to->name, m->name, sizeof to->name);
    memcpy(to->zone, m->old_weight ? m->old_zone : m->zone, sizeof to->zone);
    memcpy(to->old_zone, to->zone, sizeof to->zone);
    if (!v->datacenter_count)
        return;
    const struct datacenter *from = &v->datacenters[m->datacenter];
    to->datacenter =
        (uint8_t)ring_value_add_datacenter(out, from->name, ring_value_factor(v, m->datacenter, true));
    memcpy(out->datacenters[to->datacenter].former_name, from->former_name, sizeof from->former_name);
}

/* The cluster hash and the nodes' settings contain the hub's name, so the new hub keeps that name. */
static void add_hub(const struct ring_value *v, const struct member *self, struct ring_value *out)
{
    struct member hub = *ring_value_find(v, v->hub);
    hub.id = out->hub = out->next_id++;
    hub.store_id = self->store_id;
    hub.addr = self->addr;
    add_survivor(v, &hub, out);
}

int ring_recover(const struct ring_value *v, const char *names, const struct member *self,
                 struct ring_value *out)
{
    uint32_t id = self->id ? self->id : v->next_id;
    /* The proposer's id keeps the epochs of rival recoveries apart. Two new hubs would get the same id, so they use their stores. */
    uint64_t offset = self->id ? id : id + self->store_id % (RING_GENERATION_EPOCHS / 2);
    uint64_t epoch = (v->epoch / RING_GENERATION_EPOCHS + 1) * RING_GENERATION_EPOCHS + offset;
    *out = (struct ring_value){
        .epoch = epoch,
        .partitions = v->partitions,
        .replicas = v->replicas,
        .topology = v->topology,
        .hub = v->hub,
        .next_id = v->next_id,
        .phase = RING_PENDING,
        .since = epoch,
        .source_epoch = epoch,
        .members = calloc((size_t)v->member_count + 1, sizeof *v->members),
        .queue_count = 1,
        .queue = {{.kind = RING_RECOVER, .member = id}},
    };
    if (!out->members)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < v->member_count; i++)
        if (!ring_recover_loses(v, &v->members[i], names))
            add_survivor(v, &v->members[i], out);
    if (!self->id)
        add_hub(v, self, out);
    ring_value_normalize(out);
    if (!out->replicas) /* Only data centres that were not filled yet have survived. */
        out->replicas = out->datacenters[0].replicas = out->datacenters[0].old_replicas = REPLICAS_DEFAULT;
    int status = ring_value_check(out);
    if (status != KV_OK)
        ring_value_deinit(out);
    return status;
}

enum ring_fate ring_recover_fate(const struct ring *r, const bool lost[MEMBERS_MAX], uint32_t partition)
{
    struct quorum read = quorum_of_ring(r, STRICT_READ);
    position_set left = quorum_holders(&read) & ~quorum_positions(r, partition, SCOPE_GLOBAL, lost);
    if (!left)
        return RING_FATE_LOST;
    return quorum_proves_absence(&read, left) && !ring_value_recovers(&r->value) ? RING_FATE_WHOLE
                                                                                 : RING_FATE_STALE;
}
