/* Replaces ring/place.c and ring/circle.c: nodes and clients place every partition with the student's functions, and
 * the web page draws the student's virtual nodes. Unlike the production algorithm, the assignment does not bound the
 * load of a node. */
#include "course/ring/ring.h"

#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "course/harness/student.h"
#include "kv_error.h"
#include "model/key.h"
#include "ring/circle.h"
#include "ring/place.h"

static_assert(MAX_NODES == MEMBERS_MAX, "the student's arrays must hold every member");

uint64_t virtual_node_position(uint32_t node_id, uint32_t number)
{
    return hash64_mix((uint64_t)node_id << 32 | number);
}

/* A zone's number is the index of its first member. A member without a zone is a zone of its own. */
static uint32_t zone_number(const struct member *members, uint32_t index)
{
    for (uint32_t i = 0; members[index].zone[0] && i < index; i++)
        if (strcmp(members[i].zone, members[index].zone) == 0)
            return i;
    return index;
}

/* Returns the virtual nodes, which `ring` refers to and the caller frees, or NULL if there is no memory. */
static struct virtual_node *build(const struct ring_value *value, struct physical_node nodes[MAX_NODES],
                                  struct hash_ring *ring)
{
    size_t expected = 0;
    for (uint32_t i = 0; i < value->member_count; i++) {
        const struct member *m = &value->members[i];
        nodes[i] = (struct physical_node){m->id, m->weight, zone_number(value->members, i)};
        expected += (size_t)m->weight * RING_POINTS;
    }
    KV_ASSERT(expected > 0);
    struct virtual_node *points = calloc(expected, sizeof *points);
    if (!points)
        return NULL;
    size_t count = build_ring(nodes, value->member_count, RING_POINTS, points);
    if (count != expected)
        student_error("Produce weight * per_weight virtual nodes for each node. In C, return their number.",
                      "build_ring returned %zu for %u nodes with %zu virtual nodes in total", count,
                      value->member_count, expected);
    for (size_t i = 0; i < count; i++)
        if (points[i].owner >= value->member_count)
            student_error(
                "The owner is the node's index in `nodes`, not the node's id.",
                "build_ring gave a virtual node the owner %zu, but the indexes of the nodes are 0 to %u",
                points[i].owner, value->member_count - 1);
    *ring = (struct hash_ring){nodes, value->member_count, points, count};
    return points;
}

static void place_partition(struct ring_lists *lists, const struct hash_ring *ring, uint32_t partition)
{
    size_t list[MAX_NODES];
    memset(list, 0xff, ring->node_count * sizeof *list);
    preference_list(ring, partition_first_token(partition, lists->of.partitions), lists->homes, list);
    for (uint32_t i = 0; i < lists->width; i++) {
        if (list[i] >= ring->node_count)
            student_error("Walk on until the list is full, and store the owner of each virtual node.",
                          "preference_list must list all %zu nodes, but list[%u] is not the index of a node",
                          ring->node_count, i);
        for (uint32_t earlier = 0; earlier < i; earlier++)
            if (list[earlier] == list[i])
                student_error("Skip a virtual node whose owner is already in the list, and do not add a node "
                              "again when you fill "
                              "the remaining places.",
                              "preference_list listed the node with index %zu twice", list[i]);
        lists->table[(size_t)partition * lists->width + i] = (uint16_t)list[i];
        lists->owned[list[i]] += i < lists->homes;
    }
}

int ring_lists_fill(struct ring_lists *lists)
{
    struct physical_node nodes[MAX_NODES];
    struct hash_ring ring;
    struct virtual_node *points = build(&lists->of, nodes, &ring);
    if (!points)
        return KV_E_NO_MEMORY;
    for (uint32_t partition = 0; partition < lists->of.partitions; partition++)
        place_partition(lists, &ring, partition);
    free(points);
    return KV_OK;
}

int ring_circle_init(struct ring_circle *c, const struct ring_value *value)
{
    struct physical_node nodes[MAX_NODES];
    struct hash_ring ring;
    *c = (struct ring_circle){0};
    struct virtual_node *points = build(value, nodes, &ring);
    if (!points)
        return KV_E_NO_MEMORY;
    c->points = calloc(ring.virtual_node_count, sizeof *c->points);
    c->first = calloc((size_t)value->partitions + 1, sizeof *c->first);
    if (c->points && c->first) {
        c->count = (uint32_t)ring.virtual_node_count;
        for (uint32_t i = 0; i < c->count; i++) {
            c->points[i] = (struct ring_point){points[i].position, (uint32_t)points[i].owner};
            c->first[token_partition(points[i].position, value->partitions) + 1]++;
        }
        for (uint32_t partition = 0; partition < value->partitions; partition++)
            c->first[partition + 1] += c->first[partition];
    }
    free(points);
    return c->count ? KV_OK : KV_E_NO_MEMORY;
}

void ring_circle_deinit(struct ring_circle *c)
{
    free(c->points);
    free(c->first);
    *c = (struct ring_circle){0};
}
