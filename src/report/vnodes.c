#include "report/vnodes.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "model/limits.h"
#include "ring/circle.h"

static json_t *hex_json(uint64_t number)
{
    char text[17];
    (void)snprintf(text, sizeof text, "%016" PRIx64, number);
    return json_string(text);
}

static json_t *circle_json(const struct kv_ring *ring, const struct ring_circle *circle)
{
    json_t *members = json_array(), *vnodes = json_array();
    int failed = 0;
    for (uint32_t i = 0; i < ring->count; i++)
        failed |= json_array_append_new(
            members, json_pack("{s:s, s:s}", "name", ring->members[i].name, "zone", ring->members[i].zone));
    for (uint32_t i = 0; i < circle->count; i++)
        failed |= json_array_append_new(
            vnodes, json_pack("[o, i]", hex_json(circle->points[i].token), (int)circle->points[i].member));
    if (failed) {
        json_decref(members);
        json_decref(vnodes);
        return NULL;
    }
    return json_pack("{s:o, s:i, s:o, s:o}", "ring_hash", hex_json(ring->ring_hash), "partitions",
                     (int)ring->partitions, "members", members, "vnodes", vnodes);
}

int vnodes_json(const struct kv_ring *ring, json_t **out)
{
    uint64_t count = 0;
    *out = NULL;
    for (uint32_t i = 0; i < ring->count; i++)
        count += (uint64_t)ring->members[i].weight * RING_POINTS;
    if (count > VNODES_MAX)
        return KV_E_TOO_LARGE;

    /* The tokens come from the code that places keys, which needs only each member's id and weight. */
    struct ring_value value = {.partitions = ring->partitions, .member_count = ring->count};
    value.members = calloc((size_t)ring->count + 1, sizeof *value.members);
    if (!value.members)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < ring->count; i++) {
        value.members[i].id = ring->members[i].id;
        value.members[i].weight = ring->members[i].weight;
    }
    struct ring_circle circle;
    if (ring_circle_init(&circle, &value) == KV_OK)
        *out = circle_json(ring, &circle);
    ring_circle_deinit(&circle);
    free(value.members);
    return *out ? KV_OK : KV_E_NO_MEMORY;
}
