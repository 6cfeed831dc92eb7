/* See datacenters.h. */
#include "client/datacenters.h"

#include <string.h>

struct listing {
    struct kv_datacenters result;
    struct kv_datacenter list[DATACENTERS_MAX];
    char names[DATACENTERS_MAX][NAME_MAX_BYTES + 1];
    char former_texts[DATACENTERS_MAX][NAME_MAX_BYTES + 1];
    const char *former_names[DATACENTERS_MAX];
    const char *of_members[];
};

static struct listing *list_all(struct arena *arena, const struct status_datacenter *all, uint32_t count,
                                uint32_t members)
{
    struct listing *out = arena_alloc(arena, sizeof *out + members * sizeof out->of_members[0]);
    if (!out)
        return NULL;
    out->result = (struct kv_datacenters){count, out->list, out->of_members, out->former_names};
    for (uint32_t i = 0; i < count; i++) {
        memcpy(out->names[i], all[i].name, strlen(all[i].name) + 1);
        const char *former = all[i].former_name ? all[i].former_name : "";
        out->former_names[i] = memcpy(out->former_texts[i], former, strlen(former) + 1);
        out->list[i] = (struct kv_datacenter){
            .name = out->names[i],
            .members = all[i].members,
            .replicas = all[i].replicas,
            .target = all[i].target,
            .serves_locally = all[i].serves_locally,
            .retiring = all[i].retiring,
            .health = {all[i].health.complete, all[i].health.quorum, all[i].health.dispensable,
                       all[i].health.lag_ms},
        };
    }
    return out;
}

const struct kv_datacenters *client_datacenters_of_status(struct arena *arena,
                                                          const struct msg_status *status)
{
    struct listing *out = list_all(arena, status->datacenters, status->datacenter_count, status->count);
    for (uint32_t i = 0; out && i < status->count; i++) {
        const char *name = status->members[i].datacenter ? status->members[i].datacenter : "";
        out->of_members[i] = (const char *)arena_copy(arena, bytes_of(name, strlen(name) + 1)).data;
        if (!out->of_members[i])
            return NULL;
    }
    return out ? &out->result : NULL;
}

const struct kv_datacenters *client_datacenters_of_ring(struct arena *arena, const struct ring *ring,
                                                        const uint32_t *members, uint32_t count)
{
    struct status_datacenter all[DATACENTERS_MAX];
    struct listing *out = list_all(arena, all, ring_describe_datacenters(ring, all), count);
    for (uint32_t i = 0; out && i < count; i++)
        out->of_members[i] =
            out->names[members ? ring_datacenter_of(ring, members[i]) : ring->value.members[i].datacenter];
    return out ? &out->result : NULL;
}

static bool copy_name(const char *name, char out[NAME_MAX_BYTES + 1])
{
    if (!name || !name_ok(name))
        return false;
    memcpy(out, name, strlen(name) + 1);
    return true;
}

bool client_datacenter_change(const struct kv_datacenter_change *change, struct ring_change *out)
{
    char error[REPLICATION_ERROR_BYTES];
    switch (change->kind) {
    case KV_SET_REPLICATION:
        out->kind = RING_REPLICATION;
        return change->factors && replication_parse(change->factors, &out->replication, error) == 0;
    case KV_RETIRE_DATACENTER:
        out->kind = RING_RETIRE;
        out->dead = change->dead;
        return copy_name(change->name, out->datacenter);
    case KV_RENAME_DATACENTER:
        out->kind = RING_RENAME;
        return copy_name(change->name, out->datacenter) && copy_name(change->new_name, out->name);
    case KV_PLAN_JOIN: out->kind = RING_JOIN; return copy_name(change->name, out->datacenter);
    default: return false;
    }
}
