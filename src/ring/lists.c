/* Allocation and sharing of preference lists, and their composition from those of the data centres. The placement
 * algorithm that fills the lists of one data centre is in place.c. */
#include "ring/place.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "kv_error.h"

static int allocate(struct ring_lists *l, uint32_t homes, uint32_t members)
{
    KV_ASSERT(members > 0 && l->of.member_count > 0 && l->of.partitions > 0);
    l->homes = homes;
    l->width = min_u32(PREFERENCE_MAX, members);
    l->table = calloc((size_t)l->of.partitions * l->width, sizeof *l->table);
    l->owned = calloc(l->of.member_count, sizeof *l->owned);
    return l->table && l->owned ? KV_OK : KV_E_NO_MEMORY;
}

static int place(struct ring_lists *l)
{
    int status = allocate(l, min_u32(l->of.replicas, l->of.member_count), l->of.member_count);
    return status == KV_OK ? ring_lists_fill(l) : status;
}

/* The lists of one data centre. */
struct part {
    struct ring_lists lists;
    uint16_t index[MEMBERS_MAX]; /* The position of each of its members among all members. */
};

static int place_part(struct part *part, const struct ring_value *all, uint32_t datacenter)
{
    struct ring_value *of = &part->lists.of;
    of->partitions = all->partitions;
    of->replicas = all->datacenters[datacenter].replicas;
    of->members = calloc(all->member_count, sizeof *of->members);
    if (!of->members)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < all->member_count; i++) {
        if (all->members[i].datacenter != datacenter)
            continue;
        part->index[of->member_count] = (uint16_t)i;
        of->members[of->member_count++] = all->members[i];
    }
    return place(&part->lists);
}

static uint16_t listed(const struct part *part, uint32_t partition, uint32_t k)
{
    return part->index[part->lists.table[(size_t)partition * part->lists.width + k]];
}

/* The first replica of a partition has additional duties, so the data centres take turns at the front of the list. Their
 * fallbacks alternate, so that each keeps some when the list is cut off. */
static void compose_list(struct ring_lists *l, const struct part *parts, uint32_t count, uint32_t partition)
{
    uint16_t *list = l->table + (size_t)partition * l->width;
    uint32_t at = 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct part *part = &parts[(partition + i) % count];
        for (uint32_t k = 0; k < part->lists.homes; k++) {
            list[at] = listed(part, partition, k);
            l->owned[list[at++]]++;
        }
    }
    for (uint32_t turn = 0; at < l->width; turn++) {
        const struct part *part = &parts[(partition + turn) % count];
        uint32_t k = part->lists.homes + turn / count;
        if (k < part->lists.width)
            list[at++] = listed(part, partition, k);
    }
}

static void lists_deinit(struct ring_lists *l)
{
    ring_value_deinit(&l->of);
    free(l->table);
    free(l->owned);
}

/* A data centre without replicas is left out, so its members are not even fallbacks. */
static int compose(struct ring_lists *l)
{
    struct part *parts = calloc(l->of.datacenter_count, sizeof *parts);
    uint32_t count = 0, homes = 0, members = 0;
    int status = parts ? KV_OK : KV_E_NO_MEMORY;
    for (uint32_t i = 0; status == KV_OK && i < l->of.datacenter_count; i++) {
        if (l->of.datacenters[i].replicas == 0)
            continue;
        struct part *part = &parts[count++];
        status = place_part(part, &l->of, i);
        homes += part->lists.homes;
        members += part->lists.of.member_count;
    }
    if (status == KV_OK)
        status = allocate(l, homes, members);
    for (uint32_t partition = 0; status == KV_OK && partition < l->of.partitions; partition++)
        compose_list(l, parts, count, partition);
    for (uint32_t i = 0; i < count; i++)
        lists_deinit(&parts[i].lists);
    free(parts);
    return status;
}

int ring_lists_create(struct ring_value *of, struct ring_lists **out)
{
    *out = NULL;
    struct ring_lists *l = calloc(1, sizeof *l);
    if (!l) {
        ring_value_deinit(of);
        return KV_E_NO_MEMORY;
    }
    l->users = 1;
    l->of = *of;
    int status = of->datacenter_count ? compose(l) : place(l);
    if (status == KV_OK)
        *out = l;
    else
        ring_lists_release(l);
    return status;
}

bool ring_lists_fit(const struct ring_lists *l, const struct ring_value *of)
{
    if (l->of.partitions != of->partitions || l->of.replicas != of->replicas ||
        l->of.member_count != of->member_count || l->of.datacenter_count != of->datacenter_count)
        return false;
    for (uint32_t i = 0; i < of->datacenter_count; i++)
        if (l->of.datacenters[i].replicas != of->datacenters[i].replicas)
            return false;
    for (uint32_t i = 0; i < of->member_count; i++) {
        const struct member *a = &l->of.members[i], *b = &of->members[i];
        if (a->id != b->id || a->weight != b->weight || a->datacenter != b->datacenter ||
            strcmp(a->zone, b->zone) != 0)
            return false;
    }
    return true;
}

struct ring_lists *ring_lists_share(struct ring_lists *l)
{
    l->users++;
    return l;
}

void ring_lists_release(struct ring_lists *l)
{
    if (!l || --l->users > 0)
        return;
    lists_deinit(l);
    free(l);
}
