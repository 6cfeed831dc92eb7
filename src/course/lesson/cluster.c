/* See cluster.h. The cluster lives as long as its instance of the module, so nothing destroys it. */
#include "course/lesson/cluster.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/assert.h"
#include "server/node/recovery/standin.h"
#include "server/repair/entropy.h"
#include "sim/world/kv.h"

#define SECOND_US    UINT64_C(1000000)
#define BOOTSTRAP_US (10 * SECOND_US)
#define INTERVAL_US  (SECOND_US / 32)
#define TIMEOUT_MS   1000u
#define KEYS         500u
#define SIDES        2u
#define CHECK_STEPS  1024u /* Frequent checks of the invariants would drain a phone's battery. */
#define TRACE_EVERY  5u    /* The number is odd, so that puts and gets are traced in turn. */

struct load_request {
    uint32_t key, side;
    bool puts;
    uint32_t value; /* What a put writes, or the newest value that was acknowledged before a get. */
};

static struct {
    struct sim *sim;
    struct sim_kv *clients[SIDES];
    uint32_t requests; /* A put writes its own number, so a larger value is newer. */
    uint32_t acknowledged[KEYS];
    uint32_t control_messages[SIM_NODES_MAX + 1];
} cluster;

static uint64_t elapsed_us(void)
{
    return sim_now_us(cluster.sim) - BOOTSTRAP_US;
}

static const char *outcome(const struct load_request *request, const struct kv_result *result)
{
    uint32_t value;
    if (result->status == KV_E_NOT_FOUND)
        return request->value ? "missed" : "ok";
    if (result->status != KV_OK)
        return "failed";
    if (request->puts)
        return "ok";
    KV_ASSERT(result->value_len == sizeof value);
    memcpy(&value, result->value, sizeof value);
    return value < request->value ? "old" : "ok";
}

/* Prints only the kinds of events that the page draws. The names of simulated nodes need no escaping. */
static void print_trace(const struct kv_result *result)
{
    static const char *const KINDS[] = {
        [KV_TRACE_SEND] = "send",   [KV_TRACE_ASK] = "ask",   [KV_TRACE_ANSWER] = "answer",
        [KV_TRACE_HEDGE] = "hedge", [KV_TRACE_HINT] = "hint", [KV_TRACE_LOST] = "lost",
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
    if (request->puts && result->status == KV_OK && request->value > cluster.acknowledged[request->key])
        cluster.acknowledged[request->key] = request->value;
    printf("{\"second\":%" PRIu64 ",\"side\":%u,\"end\":\"%s\",\"trace\":[", elapsed_us() / SECOND_US,
           request->side, outcome(request, result));
    print_trace(result);
    puts("]}");
    free(request);
}

static void submit(uint32_t number)
{
    struct load_request *request = malloc(sizeof *request);
    KV_ASSERT(request);
    request->key = (uint32_t)prng_below(sim_prng(cluster.sim), KEYS);
    request->side = number / 2 % SIDES;
    request->puts = number % 2 == 0;
    request->value = request->puts ? number : cluster.acknowledged[request->key];

    char key[32];
    (void)snprintf(key, sizeof key, "load/%u", request->key);
    const struct kv_request options = {.flags = number % TRACE_EVERY ? 0u : KV_EXPLAIN,
                                       .timeout_ms = TIMEOUT_MS};
    const struct client_order order = {.op = request->puts ? CLIENT_PUT : CLIENT_GET,
                                       .key = bytes_str(key),
                                       .value = bytes_of(&number, request->puts ? sizeof number : 0),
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
        cluster.control_messages[event->party]++;
}

void lesson_start(uint32_t nodes, bool centralised)
{
    KV_ASSERT(!cluster.sim && nodes >= SIDES);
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
}

void lesson_run(uint32_t ms)
{
    uint64_t end_us = elapsed_us() + (uint64_t)ms * 1000;
    while (cluster.requests * INTERVAL_US < end_us) {
        sim_run(cluster.sim, cluster.requests * INTERVAL_US - elapsed_us());
        submit(++cluster.requests);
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

uint32_t lesson_control_messages(uint32_t node)
{
    KV_ASSERT(node <= SIM_NODES_MAX);
    return cluster.control_messages[node];
}
