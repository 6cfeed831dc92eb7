#include "course/playground/clients.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/assert.h"
#include "model/majority.h"
#include "sim/describe.h"

#define TIMEOUT_MS       3000u
#define NUMBER_MAX_BYTES 16u

static void ignore_result(const struct kv_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static void ignore_causal_result(const struct kv_causal_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static void ignore_txn_result(const struct kv_txn_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static struct sim_kv *handle_of(struct clients *c, uint32_t client)
{
    if (!c->handles[client]) {
        c->handles[client] = sim_kv_create(c->sim);
        c->client_of_handle[sim_kv_party(c->handles[client]) - SIM_PARTY_CLIENT] = client;
    }
    return c->handles[client];
}

/* A majority is requested as the default, as an application would request it. */
static uint8_t quorum_option(const struct script *script, const struct action *a, uint32_t size)
{
    return action_is_consensus(a->type) || size == majority_of(script->n) ? 0 : (uint8_t)size;
}

static void submit(struct clients *c, const struct action *a, struct client_order order)
{
    char address[ADDR_TEXT_MAX];
    uint32_t coordinator = c->script->topology == TOPOLOGY_CENTRAL ? SIM_HUB : a->node;
    addr_format(&sim_setup(c->sim, coordinator)->addr, address);
    struct kv_request request = {.r = quorum_option(c->script, a, c->script->r),
                                 .w = quorum_option(c->script, a, c->script->w),
                                 .flags = a->strict ? KV_STRICT : 0,
                                 .timeout_ms = TIMEOUT_MS,
                                 .via = address};
    order.request = &request;
    order.arg = (void *)a;
    KV_ASSERT(sim_kv_submit(handle_of(c, a->client), &order) == KV_OK);
}

static struct client_order plain_order(enum client_op op, struct bytes key, struct bytes value)
{
    return (struct client_order){.op = op, .key = key, .value = value, .callback.result = ignore_result};
}

static void submit_create(struct clients *c, const struct action *a, struct bytes key, struct bytes value)
{
    struct kv_update update = {.condition = KV_IF_ABSENT, .value = value.data, .value_len = value.len};
    struct client_order order = plain_order(CLIENT_UPDATE, key, value);
    order.update = &update;
    submit(c, a, order);
}

static void submit_causal(struct clients *c, const struct action *a, struct bytes key, struct bytes value)
{
    struct kv_causal_op op = {.action = KV_CAUSAL_GET};
    if (a->type == ACTION_CAUSAL_PUT)
        op = (struct kv_causal_op){.action = KV_CAUSAL_PUT,
                                   .value = {value.data, value.len},
                                   .context = (const char *)c->contexts[a->client][a->key].data};
    submit(c, a, client_causal_order(key, &op, NULL, ignore_causal_result, NULL));
}

static void submit_txn(struct clients *c, const struct action *a, struct bytes key, struct bytes value)
{
    struct bytes second = script_key(c->script, a->second_key);
    struct kv_txn_write writes[] = {
        {.key = {key.data, key.len}, .value = value.data, .value_len = value.len},
        {.key = {second.data, second.len}, .value = value.data, .value_len = value.len}};
    struct kv_txn txn = {.writes = writes, .write_count = 2};
    submit(c, a, (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = ignore_txn_result});
}

void clients_begin(struct clients *c, uint32_t action)
{
    const struct action *a = &c->script->actions[action];
    char number[NUMBER_MAX_BYTES] = "";
    KV_ASSERT(action_is_request(a->type));
    if (action_has_value(a->type))
        (void)snprintf(number, sizeof number, "%u", action);
    struct bytes key = script_key(c->script, a->key), value = bytes_str(number);
    switch (a->type) {
    case ACTION_PUT: submit(c, a, plain_order(CLIENT_PUT, key, value)); break;
    case ACTION_GET: submit(c, a, plain_order(CLIENT_GET, key, value)); break;
    case ACTION_DELETE: submit(c, a, plain_order(CLIENT_DEL, key, value)); break;
    case ACTION_CREATE: submit_create(c, a, key, value); break;
    case ACTION_TRANSACTION: submit_txn(c, a, key, value); break;
    default: submit_causal(c, a, key, value); break;
    }
}

static void add_value(struct answer *answer, const void *data, size_t len)
{
    char number[NUMBER_MAX_BYTES] = "";
    KV_ASSERT(len < sizeof number && answer->value_count < SCRIPT_ITEMS_MAX);
    memcpy(number, data, len);
    answer->values[answer->value_count++] = (uint32_t)strtoul(number, NULL, 10);
}

static enum history_outcome outcome_of(int status, bool unknown)
{
    if (status == KV_OK || status == KV_E_NOT_FOUND)
        return HISTORY_OK;
    return unknown ? HISTORY_UNKNOWN : HISTORY_REFUSED;
}

struct answer clients_finish(struct clients *c, const struct client_done *done)
{
    const struct action *a = done->arg;
    struct answer answer = {.action = (uint32_t)(a - c->script->actions)};
    KV_ASSERT(answer.action < c->script->action_count);
    if (a->type == ACTION_TRANSACTION) {
        answer.status = done->txn.status;
        answer.outcome = outcome_of(answer.status, done->txn.outcome == KV_TXN_UNKNOWN);
        return answer;
    }
    const struct kv_result *result = &done->result;
    answer.status = result->status;
    answer.outcome = outcome_of(answer.status, result->unknown || a->type == ACTION_GET);
    answer.unordered = result->unordered;
    answer.version = (struct stamp){result->stamp.hlc, result->stamp.origin};
    if (a->type == ACTION_GET && answer.status == KV_OK)
        add_value(&answer, result->value, result->value_len);
    if (a->type == ACTION_CAUSAL_GET && answer.outcome == HISTORY_OK) {
        for (size_t i = 0; i < done->causal.value_count; i++)
            add_value(&answer, done->causal.values[i].data, done->causal.values[i].len);
        buf_clear(&c->contexts[a->client][a->key]);
        text_printf(&c->contexts[a->client][a->key], "%s", done->causal.context);
    }
    return answer;
}

void clients_crash(struct clients *c, uint32_t client)
{
    sim_kv_destroy(c->handles[client]);
    c->handles[client] = NULL;
    for (uint32_t key = 0; key < c->script->key_count; key++)
        buf_deinit(&c->contexts[client][key]);
}

uint32_t clients_script_party(const struct clients *c, uint32_t party)
{
    return sim_party_is_client(party) ? SCRIPT_NODES + 1 + c->client_of_handle[party - SIM_PARTY_CLIENT]
                                      : party;
}

void clients_init(struct clients *c, const struct script *script, struct sim *sim)
{
    *c = (struct clients){.script = script, .sim = sim};
    for (uint32_t client = 0; client < SCRIPT_CLIENTS; client++)
        for (uint32_t node = 1; node <= SCRIPT_NODES; node++)
            submit(c, &(struct action){.type = ACTION_GET, .client = client, .node = node},
                   plain_order(CLIENT_GET, bytes_str("warm-up"), bytes_str("")));
}

void clients_deinit(struct clients *c)
{
    for (uint32_t client = 0; client < SCRIPT_CLIENTS; client++)
        clients_crash(c, client);
}
