/* Anti-entropy between data centres.
 *
 * If every pair of replicas met at once after an outage, each missing row would cross the link up to once per replica.
 * So, outside the slow regular rounds, a partition is compared across a link only by its *delegates*: the first reachable
 * replica of each data centre. A replica that has received rows then *spreads* them, by comparing the partition again:
 * with its own data centre if they came over a link, and with the other delegates if it is a delegate itself.
 *
 * Each slice costs round trips across the link, however few of its partitions cross. A pass therefore compares within the data
 * centre first, and then fills its slices with the partitions that do cross. An operator's order ends with a *crosscheck* of all
 * pairs across the links, which yields to all other comparisons. */
#include "server/repair/entropy_internal.h"

#include "kv_error.h"
#include "model/pack.h"

bool entropy_has_links(const struct entropy *e)
{
    return ring_value_datacenters(&e->ring->value) > 1;
}

bool entropy_is_remote(const struct entropy *e, uint32_t member)
{
    return entropy_has_links(e) &&
           ring_datacenter_of(e->ring, member) != ring_datacenter_of(e->ring, e->config.self);
}

static bool is_delegate(const struct entropy *e, uint32_t partition, uint32_t member)
{
    uint32_t homes[REPLICAS_MAX], count = entropy_homes(e, partition, homes);
    uint32_t datacenter = ring_datacenter_of(e->ring, member);
    for (uint32_t i = 0; i < count; i++) {
        const struct partner *p = entropy_peer(e, homes[i]);
        bool reachable = homes[i] == e->config.self || (p && p->reachable);
        if (reachable && ring_datacenter_of(e->ring, homes[i]) == datacenter)
            return homes[i] == member;
    }
    return false;
}

bool entropy_pair_crosses_once(const struct entropy *e, uint32_t partition, uint32_t member)
{
    return !entropy_is_remote(e, member) ||
           (is_delegate(e, partition, e->config.self) && is_delegate(e, partition, member));
}

void entropy_local_first(const struct entropy *e, uint32_t *members, uint32_t count)
{
    for (uint32_t i = 0, local = 0; entropy_has_links(e) && i < count; i++) {
        uint32_t member = members[i];
        if (entropy_is_remote(e, member))
            continue;
        memmove(members + local + 1, members + local, (i - local) * sizeof *members);
        members[local++] = member;
    }
}

void entropy_spread(struct entropy *e, uint32_t member, const struct blob *pack, uint64_t now_us)
{
    struct bytes rest = blob_bytes(pack);
    struct packed_row row;
    while (entropy_has_links(e) && rest.len && pack_take(&rest, &row) == KV_OK) {
        uint32_t partition = ring_partition(e->ring, key_token(row.key));
        if (e->partitions[partition].spreads ||
            !(entropy_is_remote(e, member) || is_delegate(e, partition, e->config.self)))
            continue;
        round_spread(e, partition, now_us);
    }
}

bool entropy_spreading(const struct entropy *e)
{
    for (uint32_t i = 0; e->ring && entropy_has_links(e) && e->again_count && i < e->partition_count; i++)
        if (e->partitions[i].spreads)
            return true;
    return false;
}

void entropy_defer_remote(struct entropy *e, bool defer)
{
    e->defers_remote = defer;
}
