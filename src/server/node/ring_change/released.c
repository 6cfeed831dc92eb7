/* See released.h. */
#include "server/node/ring_change/released.h"

#include <stdlib.h>

#include "kv_error.h"

static uint32_t replicas_read(const struct ring_value *v, uint32_t datacenter)
{
    bool before = v->phase == RING_PENDING;
    uint32_t factor = ring_value_factor(v, datacenter, before);
    uint32_t size = ring_value_datacenter_size(v, datacenter, before);
    return factor < size ? factor : size;
}

static uint32_t datacenter_to_show(const struct ring_value *v, const char *name)
{
    const struct member *self = ring_value_find_name(v, name);
    uint32_t best = self ? self->datacenter : 0;
    for (uint32_t i = 0; i < ring_value_datacenters(v); i++)
        if (replicas_read(v, i) > replicas_read(v, best))
            best = i;
    return best;
}

/* Returns false for a member that the client does not need to know. */
static bool show_pending(const struct ring_value *v, const struct member *m, uint32_t datacenter,
                         struct member *out)
{
    bool before = v->phase == RING_PENDING;
    uint32_t weight_read = before ? m->old_weight : m->weight;
    if (m->datacenter != datacenter || weight_read == 0) {
        out->weight = m->weight ? m->weight : m->old_weight;
        return !m->dead;
    }
    out->old_weight = weight_read;
    out->dead = m->dead;
    memcpy(out->old_zone, before ? m->old_zone : m->zone, sizeof out->old_zone);
    return true;
}

static void project(const struct ring_value *v, uint32_t datacenter, struct ring_value *out)
{
    bool stable = v->phase == RING_STABLE && ring_value_datacenters(v) == 1;
    for (uint32_t i = 0; i < v->member_count; i++) {
        const struct member *m = &v->members[i];
        struct member shown = {.id = m->id, .store_id = m->store_id, .addr = m->addr, .weight = m->weight};
        memcpy(shown.name, m->name, sizeof shown.name);
        memcpy(shown.zone, m->zone, sizeof shown.zone);
        if (!ring_value_aside(m) && (stable || show_pending(v, m, datacenter, &shown)))
            out->members[out->member_count++] = shown;
    }
    if (stable)
        return;
    out->phase = RING_PENDING;
    out->since = out->source_epoch = v->epoch;
    /* A value that is PENDING needs some change in its queue, although no client looks at it. */
    out->queue[out->queue_count++] =
        (struct ring_change){.kind = RING_WEIGHT, .member = out->members[0].id, .weight = 1};
}

struct blob *released_ring(const struct ring_value *v, const char *name)
{
    uint32_t datacenter = datacenter_to_show(v, name);
    struct ring_value shown = {
        .epoch = v->epoch,
        .partitions = v->partitions,
        .replicas = ring_value_factor(v, datacenter, v->phase == RING_PENDING),
        .topology = v->topology,
        .hub = v->hub,
        .next_id = v->next_id,
        .members = calloc(v->member_count, sizeof *v->members),
    };
    if (!shown.members)
        return NULL;
    project(v, datacenter, &shown);
    struct buf encoded = {0};
    struct blob *blob = ring_value_encode(&shown, &encoded) == KV_OK ? blob_copy(buf_bytes(&encoded)) : NULL;
    buf_deinit(&encoded);
    ring_value_deinit(&shown);
    return blob;
}
