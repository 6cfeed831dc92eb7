/* Large values on links with a bandwidth. The scenarios count the bytes on the network, which may exceed the necessary
 * ones only by a little. The seed chooses sizes and bandwidths. */
#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "server/node/internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/internal.h"
#include "sim/world/look.h"

#define NODES      5u
#define KIB        UINT64_C(1024)
#define MIB        (KIB * KIB)
#define CROWD_MAX  100u
#define PATIENT_MS 50000u
#define WARM_UP_MS 4000u /* A node that has just started rejects puts, whose confirmation sends them again. */
#define SETTLE_MS  8000u
#define SLACK_BYTES (256 * KIB) /* Headers, reports and the cluster's own traffic. */

/* Clients that make one request each at the same moment, each for a key of its own. */
struct crowd {
    struct run *run;
    struct sim_kv *clients[CROWD_MAX];
    uint32_t count, pending, succeeded;
    struct buf value;
    struct kv_request request;
    uint64_t sent_bytes; /* By all parties, before the latest requests. */
    uint64_t most_bytes; /* That a node has held for requests. */
};

static uint64_t sent_bytes(struct sim *s)
{
    uint64_t bytes = 0;
    for (uint32_t party = 0; party <= NODES; party++)
        bytes += sim_usage(s, party).message_bytes;
    return bytes;
}

/* Party 0 stands for all clients. */
static void limit_links(struct run *r, uint64_t client_bytes_per_s, uint64_t node_bytes_per_s)
{
    for (uint32_t from = 0; from <= NODES; from++)
        for (uint32_t to = 0; to <= NODES; to++)
            link_of(r, from, to)->bytes_per_s = from && to ? node_bytes_per_s : client_bytes_per_s;
}

static void on_result(const struct kv_result *result, void *crowd)
{
    struct crowd *c = crowd;
    c->pending--;
    c->succeeded += result->status == KV_OK && !result->unordered;
}

static bool is_done(struct sim *s, void *crowd)
{
    struct crowd *c = crowd;
    for (uint32_t node = 1; node <= NODES; node++)
        if (sim_node(s, node))
            c->most_bytes = max_u64(c->most_bytes, requests_bytes(sim_node(s, node)));
    return c->pending == 0;
}

/* Returns the number of requests that have succeeded. */
static uint32_t ask(struct crowd *c, enum client_op op, const char *prefix)
{
    struct sim *s = sim_of(c->run);
    struct kv_update set = {.value = c->value.data, .value_len = c->value.len};
    c->sent_bytes = sent_bytes(s);
    c->pending = c->count;
    c->succeeded = 0;
    for (uint32_t i = 0; i < c->count; i++) {
        char key[32];
        (void)snprintf(key, sizeof key, "%s %u", prefix, i);
        struct client_order order = {.op = op,
                                     .key = bytes_str(key),
                                     .value = op == CLIENT_GET ? (struct bytes){0} : buf_bytes(&c->value),
                                     .update = op == CLIENT_UPDATE ? &set : NULL,
                                     .request = &c->request,
                                     .callback.result = on_result,
                                     .arg = c};
        KV_ASSERT(sim_kv_submit(c->clients[i], &order) == KV_OK);
    }
    expect(c->run, sim_run_until(s, is_done, c, TIMEOUT_MAX_US), "every request ends");
    return c->succeeded;
}

/* The clients learn the ring first. The value does not compress. */
static void gather(struct run *r, struct crowd *c, uint32_t count, uint64_t value_bytes)
{
    *c = (struct crowd){.run = r, .count = count, .request.timeout_ms = PATIENT_MS};
    rest(r, WARM_UP_MS);
    for (uint32_t i = 0; i < count; i++)
        c->clients[i] = sim_kv_create(sim_of(r));
    while (c->value.len < value_bytes) {
        uint64_t random = prng_u64(sim_prng(sim_of(r)));
        uint8_t bytes[8];
        be64_put(bytes, random);
        KV_ASSERT(buf_append(&c->value, bytes_of(bytes, sizeof bytes)) == KV_OK);
    }
    ask(c, CLIENT_GET, "absent");
    rest(r, 500);
}

static void disperse(struct crowd *c)
{
    for (uint32_t i = 0; i < c->count; i++)
        sim_kv_destroy(c->clients[i]);
    buf_deinit(&c->value);
}

/* Each request needs `copies` transfers of the value. */
static void expect_copies(struct crowd *c, uint32_t copies, uint32_t excess_percent)
{
    rest(c->run, SETTLE_MS);
    uint64_t bytes = sent_bytes(sim_of(c->run)) - c->sent_bytes, needed = c->count * c->value.len * copies;
    say(c->run, "the network has carried %llu KiB, and %llu KiB are needed",
        (unsigned long long)(bytes / KIB), (unsigned long long)(needed / KIB));
    expect(c->run, bytes >= c->count * c->value.len, "the values have travelled");
    expect(c->run, bytes <= needed + needed * excess_percent / 100 + SLACK_BYTES,
           "no value travels more often than needed");
}

static uint64_t between(struct run *r, uint64_t least, uint64_t most)
{
    return sim_between(sim_of(r), least, most);
}

static void large_puts_share_links(struct run *r)
{
    struct crowd c;
    gather(r, &c, 12, between(r, 128 * KIB, 512 * KIB));
    uint64_t node_bytes_per_s = between(r, 128 * KIB, 256 * KIB);
    limit_links(r, between(r, 256 * KIB, 2 * MIB), node_bytes_per_s);
    c.request.flags = between(r, 0, 1) ? KV_STRICT : 0;
    expect(r, ask(&c, CLIENT_PUT, "key") == c.count, "every put succeeds");
    expect_copies(&c, 3, 5);
    disperse(&c);
}
SCENARIO(large_puts_share_links, NODES, "large puts take seconds on slow links, and are sent only once");

static void large_updates_share_links(struct run *r)
{
    struct crowd c;
    gather(r, &c, 12, between(r, 256 * KIB, 512 * KIB));
    uint64_t node_bytes_per_s = between(r, 128 * KIB, 256 * KIB);
    limit_links(r, between(r, 256 * KIB, 2 * MIB), node_bytes_per_s);
    expect(r, ask(&c, CLIENT_UPDATE, "key") == c.count, "every conditional write succeeds");
    expect_copies(&c, 3, 5);
    disperse(&c);
}
SCENARIO(large_updates_share_links, NODES,
         "the rounds of large conditional writes outlast their usual limit");

static void large_gets_share_links(struct run *r)
{
    struct crowd c;
    gather(r, &c, 12, between(r, 256 * KIB, 512 * KIB));
    ask(&c, CLIENT_PUT, "key");
    uint64_t node_bytes_per_s = between(r, 128 * KIB, 256 * KIB);
    limit_links(r, between(r, 128 * KIB, 256 * KIB), node_bytes_per_s);
    c.request.flags = KV_THROUGH_NODE;
    say(r, "the first gets show the nodes and the clients that the values are large");
    ask(&c, CLIENT_GET, "key");
    rest(r, SETTLE_MS);
    expect(r, ask(&c, CLIENT_GET, "key") == c.count, "every get through a node succeeds");
    expect_copies(&c, 2, 30);
    c.request.flags = 0;
    expect(r, ask(&c, CLIENT_GET, "key") == c.count, "every direct get succeeds");
    expect_copies(&c, 2, 30);
    disperse(&c);
}
SCENARIO(large_gets_share_links, NODES, "a large value that is still arriving is not fetched again");

static void large_gets_of_new_clients(struct run *r)
{
    struct crowd c;
    gather(r, &c, 12, between(r, 256 * KIB, 512 * KIB));
    limit_links(r, 64 * MIB, 64 * MIB);
    ask(&c, CLIENT_PUT, "key");
    rest(r, 1000);
    for (uint32_t node = 1; node <= NODES; node++)
        sim_setup(sim_of(r), node)->disk_extra_us = 800000;
    for (uint32_t i = 0; i < c.count; i++) {
        sim_kv_destroy(c.clients[i]);
        c.clients[i] = sim_kv_create(sim_of(r));
    }
    expect(r, ask(&c, CLIENT_GET, "key") == c.count, "every get succeeds");
    expect_copies(&c, 3, 0); /* A client without the ring may ask a node that is no replica. */
    for (uint32_t node = 1; node <= NODES; node++)
        slow_disk(r, node, 0);
    disperse(&c);
}
SCENARIO(large_gets_of_new_clients, NODES,
         "a client's first get is not repeated while busy disks read its large value");

static void large_put_to_slow_replica(struct run *r)
{
    struct crowd c;
    uint32_t at[PREFERENCE_MAX];
    gather(r, &c, 1, MIB);
    bool conditional = seed_of(r) % 2;
    places_of(r, "key 0", at);
    limit_links(r, 64 * MIB, 64 * MIB);
    link_of(r, at[0], at[2])->bytes_per_s = between(r, 160 * KIB, 320 * KIB);
    c.request.timeout_ms = 0;
    uint64_t began_us = sim_now_us(sim_of(r));
    expect(r, ask(&c, conditional ? CLIENT_UPDATE : CLIENT_PUT, "key") == 1, "the write succeeds");
    expect_elapsed(r, "the write", began_us, 0, 200);
    expect_copies(&c, 3, 0);
    expect_rows(r, "key 0", 3, 1);
    disperse(&c);
}
SCENARIO(large_put_to_slow_replica, NODES,
         "a replica behind a slow link gets a large row once, and needs no hint");

static void large_put_lags_behind(struct run *r)
{
    struct crowd c;
    uint32_t at[PREFERENCE_MAX];
    gather(r, &c, 1, MIB);
    places_of(r, "key 0", at);
    limit_links(r, 64 * MIB, 64 * MIB);
    for (uint32_t i = 1; i <= NODES; i++)
        link_of(r, i, at[2])->bytes_per_s = 100 * KIB;
    c.request.timeout_ms = 0;
    expect(r, ask(&c, seed_of(r) % 2 ? CLIENT_UPDATE : CLIENT_PUT, "key") == 1, "the write succeeds");
    rest(r, 5000);
    expect_rows(r, "key 0", 2, 1);
    for (uint32_t i = 1; i <= NODES; i++)
        expect(r, sim_look_least_copies(sim_node(sim_of(r), i)) < 3,
               "health does not count the slow replica");
    expect_rows(r, "key 0", 3, 10000);
    rest(r, 4000);
    expect(r, sim_look_least_copies(sim_node(sim_of(r), at[1])) == 3, "health counts the replica again");
    disperse(&c);
}
SCENARIO(large_put_lags_behind, NODES,
         "a large row is still on its way to a replica when health would vouch for it");

static bool has_hint(struct sim *s, void *node)
{
    return sim_look_hints(sim_node(s, *(uint32_t *)node), 0) > 0;
}

static struct stamp stored_stamp(struct sim *s, uint32_t node)
{
    const struct row *row = sim_store_row(sim_store(s, node), bytes_str("key 0"));
    KV_ASSERT(row);
    return row->stamp;
}

/* Begins with a put that makes the connections carry progress reports. */
static uint64_t put_after_fault(struct crowd *c, void (*fault)(struct run *r, const uint32_t *at),
                                uint32_t *at)
{
    places_of(c->run, "key 0", at);
    limit_links(c->run, 64 * MIB, 64 * MIB);
    ask(c, CLIENT_PUT, "key");
    rest(c->run, 1000);
    fault(c->run, at);
    uint64_t began_us = sim_now_us(sim_of(c->run));
    expect(c->run, ask(c, CLIENT_PUT, "key") == 1, "the put succeeds");
    return began_us;
}

static void pause_coordinator(struct run *r, const uint32_t *at)
{
    hold(r, at[0]);
}

static void pause_replica(struct run *r, const uint32_t *at)
{
    hold(r, at[2]);
}

static void stall_disk(struct run *r, const uint32_t *at)
{
    sim_setup(sim_of(r), at[2])->disk_extra_us = 20 * UINT64_C(1000000);
}

/* Datagrams pass, so the failure detector sees nothing. */
static void isolate_coordinator(struct run *r, const uint32_t *at)
{
    for (uint32_t node = 1; node <= NODES; node++)
        link_of(r, at[0], node)->clogged = link_of(r, at[0], node)->patient = true;
}

static void large_put_bypasses_faults(struct run *r)
{
    struct crowd c;
    uint32_t at[PREFERENCE_MAX];
    struct sim *s = sim_of(r);
    gather(r, &c, 1, 256 * KIB);
    switch (seed_of(r) % 4) {
    case 0:
        expect_elapsed(r, "bypassing a paused coordinator", put_after_fault(&c, pause_coordinator, at), 0,
                       300);
        resume(r, at[0]);
        break;
    case 1:
        put_after_fault(&c, pause_replica, at);
        expect(r, sim_run_until(s, has_hint, &at[3], LIVENESS_OVERDUE_US + 50000),
               "a paused replica gets a hint after the usual time");
        resume(r, at[2]);
        break;
    case 2:
        put_after_fault(&c, stall_disk, at);
        rest(r, 5000);
        /* The delay of the disk is random, so the write itself may have been quick. */
        expect(r, stamp_cmp(stored_stamp(s, at[2]), stored_stamp(s, at[0])) == 0 || has_hint(s, &at[3]),
               "a replica with a stalled disk gets a hint");
        slow_disk(r, at[2], 0);
        rest(r, 20000);
        break;
    default:
        expect_elapsed(r, "bypassing an isolated coordinator", put_after_fault(&c, isolate_coordinator, at),
                       0, 3000);
        break;
    }
    disperse(&c);
}
SCENARIO(large_put_bypasses_faults, NODES,
         "a large put does not wait for a node that is paused, stalled or cut off");

/* All clients ask one node, whose links can replicate about half of their values in time. */
static void large_puts_level_off(struct run *r)
{
    struct crowd c;
    gather(r, &c, CROWD_MAX, MIB);
    limit_links(r, 512 * MIB, 8 * MIB);
    c.request = (struct kv_request){.timeout_ms = 3000, .via = "n1"};
    uint32_t succeeded = ask(&c, CLIENT_PUT, "key");
    say(r, "%u puts have succeeded, and the node has held %llu MiB", succeeded,
        (unsigned long long)(c.most_bytes / MIB));
    expect(r, succeeded >= CROWD_MAX / 4 && succeeded < CROWD_MAX,
           "the node is overloaded, and still does useful work");
    expect(r, c.most_bytes <= 3 * TRANSFERS_WINDOW_BYTES, "the node holds only a few of the values");
    rest(r, SETTLE_MS);
    uint64_t rows = 0;
    for (uint32_t node = 1; node <= NODES; node++)
        rows += sim_node(sim_of(r), node)->replica.rows_written;
    uint64_t replicated = rows / REPLICAS_DEFAULT;
    say(r, "the node has replicated %llu values", (unsigned long long)replicated);
    expect(r, replicated <= succeeded + succeeded / 5, "the node replicates few values whose puts then fail");
    disperse(&c);
}
SCENARIO(large_puts_level_off, NODES,
         "an overloaded node holds few large values, and finishes those that it begins");
