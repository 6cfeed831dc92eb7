/* Rings with two data centres: members 1 to `eu` are in "eu", and the next `us` members are in "us". */
#ifndef TESTS_UNIT_SITES_H
#define TESTS_UNIT_SITES_H

#include "unit/rings.h"

enum { EU, US };

struct sites {
    uint64_t epoch;
    uint32_t eu, us;
    const char *factors;   /* For example "eu=3,us=3". Their order gives the indexes of the data centres. */
    enum ring_phase phase; /* Other than STABLE: the factor of "us" has grown by one. */
    enum datacenter_state us_state;
};

static inline struct ring *sites_ring(struct sites s)
{
    struct member table[16] = {0};
    struct ring_value v = {.epoch = s.epoch, .partitions = 64, .next_id = 100, .members = table};
    struct replication r;
    char error[REPLICATION_ERROR_BYTES];
    assert_int_equal(replication_parse(s.factors, &r, error), KV_OK);
    for (uint32_t i = 0; i < r.count; i++)
        ring_value_add_datacenter(&v, r.factors[i].name, r.factors[i].replicas);
    uint32_t eu = ring_value_find_datacenter(&v, "eu"), us = 1 - eu;
    v.datacenters[us].state = (uint8_t)s.us_state;
    if (s.phase != RING_STABLE) {
        v.phase = (uint8_t)s.phase;
        v.since = v.source_epoch = s.epoch;
        v.queue[v.queue_count++] = (struct ring_change){.kind = RING_REPLICATION, .replication = r};
        v.datacenters[eu].old_replicas = v.datacenters[eu].replicas;
        v.datacenters[us].old_replicas = (uint8_t)(v.datacenters[us].replicas - 1);
    }
    for (uint32_t id = 1; id <= s.eu + s.us; id++) {
        struct member *m = &table[v.member_count++];
        *m = (struct member){.id = id,
                             .store_id = 0x1000 + id,
                             .weight = 1,
                             .old_weight = s.phase != RING_STABLE,
                             .addr = {.host = "127.0.0.1", .port = (uint16_t)(7600 + id)},
                             .datacenter = (uint8_t)(id <= s.eu ? eu : us)};
        (void)snprintf(m->name, sizeof m->name, "n%u", id);
    }
    ring_value_normalize(&v);
    struct ring *ring;
    assert_int_equal(ring_create(&v, &ring), KV_OK);
    return ring;
}

#endif
