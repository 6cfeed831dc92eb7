/* See cluster.h. The cluster lives as long as its instance of the module, so nothing destroys it. */
#include "course/lesson/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "gate/lab/lookups.h"
#include "model/control.h"
#include "model/key.h"
#include "ring/ring.h"
#include "server/node/recovery/standin.h"
#include "server/repair/entropy.h"
#include "sim/world/kv.h"
#include "sim/world/look.h"

#define SECOND_US    UINT64_C(1000000)
#define BOOTSTRAP_US (10 * SECOND_US)
#define INTERVAL_US  (SECOND_US / LOOKUP_RATE)
#define TIMEOUT_MS   1000u
#define SIDES        2u
#define CHECK_STEPS  1024u /* Frequent checks of the invariants would drain a phone's battery. */

struct load_request {
    struct lookup_request lookup;
    uint32_t side;
    uint64_t serial; /* What a put writes, or the newest one that was acknowledged before a get. */
};

static struct {
    struct sim *sim;
    uint32_t nodes, hub;
    struct sim_kv *clients[SIDES];
    uint32_t requests;
    uint64_t last_serial, acknowledged[LOOKUP_NAMES];
    uint32_t sent[SIM_NODES_MAX + 1][CONTROL_KINDS];
} cluster;

static uint64_t elapsed_us(void)
{
    return sim_now_us(cluster.sim) - BOOTSTRAP_US;
}

static const char *outcome(const struct load_request *request, int status, uint64_t serial)
{
    if (status == KV_E_NOT_FOUND)
        return request->serial ? "missed" : "ok";
    if (status != KV_OK)
        return "failed";
    return serial < request->serial ? "old" : "ok";
}

/* Prints only the kinds of events that the page draws. The names of simulated nodes need no escaping. */
static void print_trace(const struct kv_result *result)
{
    static const char *const KINDS[] = {[KV_TRACE_SEND] = "send",     [KV_TRACE_ASK] = "ask",
                                        [KV_TRACE_ANSWER] = "answer", [KV_TRACE_HEDGE] = "hedge",
                                        [KV_TRACE_HINT] = "hint",     [KV_TRACE_LOST] = "lost",
                                        [KV_TRACE_REPLY] = "reply"};
    const char *separator = "";
    for (uint32_t i = 0; i < result->trace_count; i++) {
        const struct kv_trace *t = &result->trace[i];
        if (t->kind >= sizeof KINDS / sizeof KINDS[0] || !KINDS[t->kind])
            continue;
        printf("%s{\"kind\":\"%s\",\"by\":\"%s\",\"node\":\"%s\",\"status\":\"%s\"}", separator,
               KINDS[t->kind], t->client ? "client" : result->coordinator, t->node,
               t->status ? kv_error_word(t->status) : "");
        separator = ",";
    }
}

static void on_result(const struct kv_result *result, void *arg)
{
    struct load_request *request = arg;
    bool puts_address = request->lookup.octet != 0;
    struct lookup_record record = puts_address
                                      ? (struct lookup_record){request->lookup.octet, request->serial}
                                      : lookup_parse(bytes_of(result->value, result->value_len));
    uint64_t *acknowledged = &cluster.acknowledged[request->lookup.name];
    if (puts_address && result->status == KV_OK && request->serial > *acknowledged)
        *acknowledged = request->serial;

    char name[LOOKUP_TEXT_BYTES];
    printf("{\"second\":%" PRIu64
           ",\"side\":%u,\"op\":\"%s\",\"name\":\"%s\",\"octet\":%u,\"end\":\"%s\",\"us\":%u,\"trace\":[",
           elapsed_us() / SECOND_US, request->side, puts_address ? "put" : "get",
           lookup_name(request->lookup.name, name), record.octet,
           outcome(request, result->status, record.serial), result->us);
    print_trace(result);
    puts("]}");
    free(request);
}

static void submit(struct lookup_request lookup)
{
    struct load_request *request = malloc(sizeof *request);
    KV_ASSERT(request);
    *request = (struct load_request){.lookup = lookup,
                                     .side = (uint32_t)prng_below(sim_prng(cluster.sim), SIDES),
                                     .serial = lookup.octet ? ++cluster.last_serial
                                                            : cluster.acknowledged[lookup.name]};
    char key[LOOKUP_TEXT_BYTES], value[LOOKUP_TEXT_BYTES];
    const struct kv_request options = {.flags = lookup.traced ? KV_EXPLAIN : 0u, .timeout_ms = TIMEOUT_MS};
    const struct client_order order = {
        .op = lookup.octet ? CLIENT_PUT : CLIENT_GET,
        .key = bytes_str(lookup_key(lookup.name, key)),
        .value = bytes_str(lookup.octet ? lookup_value(lookup.octet, request->serial, value) : ""),
        .request = &options,
        .callback.result = on_result,
        .arg = request};
    KV_ASSERT(sim_kv_submit(cluster.clients[request->side], &order) == KV_OK);
}

static void count_control_message(const struct sim_event *event, void *arg)
{
    (void)arg;
    if (event->type == SIM_MESSAGE_SENT && !sim_party_is_client(event->party) &&
        message_class(event->message->type) == CLASS_CONTROL)
        cluster.sent[event->party][control_kind(event->message)]++;
}

void lesson_start(uint32_t nodes, bool centralised)
{
    KV_ASSERT(!cluster.sim && nodes >= SIDES);
    cluster.nodes = nodes;
    cluster.hub = centralised ? SIM_HUB : 0;
    /* Repair runs at the pace of a real node, and not at the simulator's faster default. */
    cluster.sim = sim_create(&(struct sim_config){.seed = 1,
                                                  .nodes = nodes,
                                                  .topology = centralised ? TOPOLOGY_CENTRAL : TOPOLOGY_RING,
                                                  .repair_round_us = ENTROPY_ROUND_US,
                                                  .standin_us = STANDIN_AFTER_US,
                                                  .check_steps = CHECK_STEPS,
                                                  .observer = {count_control_message, NULL}});
    for (uint32_t node = 1; node <= nodes; node++)
        lesson_switch(node, true);
    sim_run(cluster.sim, BOOTSTRAP_US);
    for (uint32_t side = 0; side < SIDES; side++) {
        cluster.clients[side] = sim_kv_create(cluster.sim);
        sim_kv_place(cluster.clients[side], SIDES - side);
    }
    lesson_change_address(LOOKUP_FIRST_OCTET);
}

void lesson_run(uint32_t ms)
{
    uint64_t end_us = elapsed_us() + (uint64_t)ms * 1000;
    while (cluster.requests * INTERVAL_US < end_us) {
        sim_run(cluster.sim, cluster.requests * INTERVAL_US - elapsed_us());
        uint32_t random = (uint32_t)prng_below(sim_prng(cluster.sim), UINT32_MAX);
        submit(lookup_choose(cluster.requests++, random, cluster.acknowledged));
    }
    sim_run(cluster.sim, end_us - elapsed_us());
    (void)fflush(stdout);
}

void lesson_switch(uint32_t node, bool on)
{
    bool runs = sim_node(cluster.sim, node) != NULL;
    if (on && !runs)
        KV_ASSERT(sim_start(cluster.sim, node) == KV_OK);
    else if (!on && runs)
        sim_kill(cluster.sim, node);
}

void lesson_cut(uint32_t from, uint32_t to, bool cut)
{
    sim_cut(cluster.sim, from, to, cut);
}

void lesson_change_address(uint32_t octet)
{
    submit((struct lookup_request){LOOKUP_WATCHED, octet, true});
}

static void print_view(const struct node *node)
{
    printf(",\"sees\":{");
    for (uint32_t member = 1; member <= cluster.nodes; member++)
        printf("%s\"n%u\":\"%s\"", member > 1 ? "," : "", member,
               member_state_name(sim_look_sees(node, member)));
    printf("}");
}

static void print_replica(uint32_t node)
{
    char text[LOOKUP_TEXT_BYTES];
    struct bytes key = bytes_str(lookup_key(LOOKUP_WATCHED, text));
    const struct ring *ring = node_ring(sim_node(cluster.sim, node));
    const struct row *row = sim_store_row(sim_store(cluster.sim, node), key);
    if (!ring || !ring_is_home(ring, ring_partition(ring, key_token(key)), node))
        return;
    printf(",\"home\":true");
    /* A value as short as an address is never compressed. */
    if (row)
        printf(",\"octet\":%u", lookup_parse(blob_bytes(row->payload)).octet);
}

void lesson_describe(uint32_t node)
{
    const struct node *running = sim_node(cluster.sim, node);
    KV_ASSERT(running);
    printf("{\"at\":%" PRIu64 ",\"sent\":{", elapsed_us());
    for (enum control_kind kind = 0; kind < CONTROL_KINDS; kind++)
        printf("%s\"%s\":%u", kind ? "," : "", control_stat_name(kind), cluster.sent[node][kind]);
    printf("}");
    if (!cluster.hub || node == cluster.hub)
        print_view(running);
    print_replica(node);
    puts("}");
    (void)fflush(stdout);
}
