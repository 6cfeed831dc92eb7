/* The requests of the ordering workload. Each is recorded with what it writes if it succeeds. */
#include <stdio.h>
#include <stdlib.h>

#include "sim/workloads/ordering_state.h"
#include "sim/world/rings.h"

#define OPS_GROWTH     512u
#define TXN_TIMEOUT_MS 2000u /* With the default, a client would sit out most of a fault. */

struct token {
    char text[16];
};

enum write { WRITE_PUT, WRITE_PUT_TTL, WRITE_DELETE, WRITE_KEEP_TTL };

static uint32_t draw(const struct bank_client *c, uint32_t below)
{
    return (uint32_t)prng_below(&c->bank->sim->prng, below);
}

static bool uses(const struct bank_client *c, uint32_t feature)
{
    return c->bank->ordering->features & feature;
}

static struct token token_of(uint32_t op)
{
    struct token token;
    (void)snprintf(token.text, sizeof token.text, "%u", ORDERING_TOKEN_BASE + op);
    return token;
}

static struct ordering_call *begin_call(struct bank_client *c, const char *verb, uint32_t keys)
{
    struct bank *b = c->bank;
    struct ordering *o = b->ordering;
    struct ordering_client *own = ordering_client_of(c);
    if (o->count % OPS_GROWTH == 0)
        o->ops = sim_must(realloc(o->ops, (o->count + OPS_GROWTH) * sizeof *o->ops));
    o->ops[o->count++] = (struct ordering_op){.serial.start_us = b->sim->now_us,
                                              .verb = verb,
                                              .manner = "",
                                              .client = (uint32_t)(c - b->clients),
                                              .party = sim_kv_party(c->kv),
                                              .keys = keys};
    b->judged_count += !b->excused;
    b->counts.pending += own->pending == 0;
    c->op = o->count;
    observe_name(b->sim, sim_kv_party(c->kv), PLAN_SHARED, (uint32_t)(c - b->clients) + 1, c->op);
    c->busy = true;
    own->calls[own->pending] = (struct ordering_call){.client = c,
                                                      .op = c->op,
                                                      .least_homes = sim_least_homes(b->sim),
                                                      .hindered = c->mishap != BANK_NO_MISHAP};
    return &own->calls[own->pending++];
}

/* Returns the TTL for the request. */
static uint64_t record_write(const struct ordering_call *call, uint32_t key, enum write write)
{
    static const uint8_t EXPIRING[] = {[WRITE_PUT] = SERIAL_PUT,
                                       [WRITE_PUT_TTL] = SERIAL_PUT_TTL,
                                       [WRITE_DELETE] = SERIAL_DELETE,
                                       [WRITE_KEEP_TTL] = SERIAL_PUT_KEEP_TTL};
    struct ordering_op *op = ordering_op_of(call);
    uint64_t ttl_ms = call->op * ORDERING_TTL_UNIT_MS;
    op->deletes |= write == WRITE_DELETE ? 1u << key : 0;
    if (key == ORDERING_EXPIRING_KEY) {
        ttl_ms = 1 + draw(call->client, 1000);
        op->serial.writes[key] = EXPIRING[write];
        op->serial.ttl_us = 1000 * ttl_ms;
    } else {
        op->serial.writes[key] = write == WRITE_DELETE ? SERIAL_DELETE : SERIAL_PUT;
        if (write != WRITE_KEEP_TTL)
            op->serial.writes[ORDERING_TTL(key)] = write == WRITE_PUT_TTL ? SERIAL_PUT : SERIAL_DELETE;
    }
    return write == WRITE_PUT_TTL ? ttl_ms : write == WRITE_KEEP_TTL ? KV_TTL_KEEP : 0;
}

static enum write draw_write(const struct bank_client *c, enum write last)
{
    enum write write = draw(c, 2) ? WRITE_PUT : (enum write)draw(c, last + 1);
    return write == WRITE_PUT_TTL && !uses(c, FEATURE_BIT(TTL)) ? WRITE_PUT : write;
}

/* Under contention, a transaction also locks the keys that it only reads. */
static enum ordering_change change_of(const struct client_order *order)
{
    if (order->op == CLIENT_GET || order->op == CLIENT_SCAN ||
        (order->update && order->update->what == KV_READ))
        return ORDERING_READS;
    return order->op == CLIENT_TXN ? ORDERING_LOCKS : ORDERING_WRITES;
}

static void add_options(struct kv_request *request, const struct kv_request *options)
{
    request->flags |= options->flags;
    request->via = options->via ? options->via : request->via;
    request->timeout_ms = options->timeout_ms ? options->timeout_ms : request->timeout_ms;
}

static void submit(struct ordering_call *call, struct client_order order, struct kv_request request)
{
    struct bank_client *c = call->client;
    if (c->bank->faulty && draw(c, 16) == 0) {
        request.timeout_ms = 1u << draw(c, 9);
        call->hindered = true;
    } else if (c->bank->faulty && order.op == CLIENT_TXN) {
        request.timeout_ms = TXN_TIMEOUT_MS;
    }
    if (uses(c, FEATURE_BIT(GATEWAY)) && !call->hindered)
        request.flags |= KV_PATIENT | KV_TXN_PUBLISH;
    if (c->bank->faulty)
        add_options(&request, &ordering_client_of(c)->options);
    order.request = &request;
    order.arg = call;
    ordering_op_of(call)->change = change_of(&order);
    ordering_op_of(call)->is_conditional = order.op == CLIENT_UPDATE || order.op == CLIENT_TXN;
    if (order.op != CLIENT_TXN && order.op != CLIENT_SCAN)
        order.session = ordering_client_of(c)->session;
    ordering_trace(call, "begins");
    KV_ASSERT(sim_kv_submit(c->kv, &order) == KV_OK);
}

static enum ordering_quorum draw_quorum(const struct bank_client *c)
{
    uint32_t dice = draw(c, uses(c, FEATURE_BIT(PLAIN)) ? 8 : 5);
    if (dice == 0)
        return uses(c, FEATURE_BIT(STRICT)) ? ORDERING_STRICT : ORDERING_DEFAULT;
    if (dice < 3)
        return uses(c, FEATURE_BIT(ONE)) ? ORDERING_ONE : ORDERING_DEFAULT;
    return dice < 5 && uses(c, FEATURE_BIT(LOCAL)) ? ORDERING_LOCAL : ORDERING_DEFAULT;
}

/* A local quorum is one in the site of the first node, unless the request names its coordinator. */
static struct kv_request draw_request(struct ordering_call *call, enum ordering_quorum quorum)
{
    static const char *const MANNERS[][2] = {[ORDERING_DEFAULT] = {"", " via a node"},
                                             [ORDERING_STRICT] = {", strict", ", strict, via a node"},
                                             [ORDERING_ONE] = {", quorum 1", ", quorum 1, via a node"},
                                             [ORDERING_LOCAL] = {", local", ", local, via a node"}};
    static const uint32_t FLAGS[] = {[ORDERING_STRICT] = KV_STRICT, [ORDERING_LOCAL] = KV_LOCAL_QUORUM};
    struct bank_client *c = call->client;
    struct sim *s = c->bank->sim;
    bool through_node = draw(c, 3) == 0;
    struct kv_request request = {.r = quorum == ORDERING_ONE,
                                 .w = quorum == ORDERING_ONE,
                                 .flags = FLAGS[quorum] | (through_node ? KV_THROUGH_NODE : 0u)};
    uint32_t node = 1 + draw(c, s->config.nodes);
    if (quorum == ORDERING_LOCAL && served_allows_via(s) && s->config.topology != TOPOLOGY_CENTRAL &&
        sim_member(s, node) && draw(c, 3))
        request.via = sim_setup(s, node)->name;
    call->quorum = quorum;
    ordering_op_of(call)->manner = MANNERS[quorum][through_node || request.via];
    return request;
}

/* All calls of a pipeline are recorded first, because a request can fail before the next is submitted. */
static void put(struct bank_client *c, uint32_t key, enum ordering_quorum quorum)
{
    uint32_t count =
        quorum == ORDERING_DEFAULT && draw(c, 6) == 0 ? 2 + draw(c, ORDERING_PIPELINE_MAX - 1) : 1;
    for (uint32_t i = 0; i < count; i++)
        begin_call(c, "put", 1u << key);
    for (uint32_t i = 0; i < count; i++) {
        struct ordering_call *call = &ordering_client_of(c)->calls[i];
        struct token token = token_of(call->op);
        enum write write = draw_write(c, WRITE_DELETE);
        struct kv_request request = draw_request(call, quorum);
        struct client_order order = {
            .op = CLIENT_DEL, .key = ordering_key(key), .callback.result = ordering_on_put};
        request.ttl_ms = record_write(call, key, write);
        ordering_op_of(call)->serial.after = i ? call->op - 1 : 0;
        if (write == WRITE_DELETE) {
            ordering_op_of(call)->verb = "delete";
        } else {
            order.op = CLIENT_PUT;
            order.value = bytes_str(token.text);
        }
        submit(call, order, request);
    }
}

void ordering_put(struct bank_client *c, uint32_t key)
{
    put(c, key, draw_quorum(c));
}

void ordering_put_strictly(struct bank_client *c, uint32_t key)
{
    put(c, key, ORDERING_STRICT);
}

void ordering_get(struct bank_client *c, uint32_t key, bool strict)
{
    struct ordering_call *call = begin_call(c, "get", 1u << key);
    submit(
        call,
        (struct client_order){.op = CLIENT_GET, .key = ordering_key(key), .callback.result = ordering_on_get},
        draw_request(call, strict ? ORDERING_STRICT : draw_quorum(c)));
}

void ordering_scan(struct bank_client *c)
{
    submit(begin_call(c, "scan", (1u << ORDERING_KEYS) - 1),
           (struct client_order){
               .op = CLIENT_SCAN, .key = bytes_str(BANK_PREFIX), .callback.scan = ordering_on_page},
           (struct kv_request){0});
}

/* Conditional writes. */

/* An addition turns the token that the client has seen into its own token, so it needs the condition too. */
static void draft_compare(struct ordering_call *call, uint32_t key, struct kv_update *u)
{
    const struct ordering_sight *sight = &ordering_client_of(call->client)->sights[key];
    struct ordering_op *op = ordering_op_of(call);
    bool adds = sight->len == ORDERING_TOKEN_BYTES && draw(call->client, 2);
    op->verb = adds ? "add" : "compare-and-set";
    op->serial.reads[key] = sight->len ? sight->writer : SERIAL_ABSENT;
    u->what = adds ? KV_ADD : KV_SET;
    u->condition = sight->len ? KV_IF_STAMP : KV_IF_ABSENT;
    u->stamp = sight->stamp;
    u->before = call->op % 2; /* The answer otherwise has the new version. */
    u->number = adds ? (int64_t)call->op - sight->writer : 0;
    u->ttl_ms = record_write(call, key, adds ? WRITE_KEEP_TTL : WRITE_PUT);
}

static void draft_expire(struct ordering_call *call, uint32_t key, struct kv_update *u)
{
    struct ordering_op *op = ordering_op_of(call);
    op->verb = "expire";
    u->what = KV_EXPIRE;
    u->ttl_ms = draw(call->client, 4) ? call->op * ORDERING_TTL_UNIT_MS : 0;
    op->serial.writes[ORDERING_TTL(key)] = u->ttl_ms ? SERIAL_PUT : SERIAL_DELETE;
}

/* Another coordinator than the first replica competes with it, so that a round can lose on a healthy network. */
static const char *draw_rival_coordinator(const struct bank_client *c)
{
    struct sim *s = c->bank->sim;
    uint32_t node = 1 + draw(c, s->config.nodes);
    bool competes =
        c->bank->faulty && s->config.topology != TOPOLOGY_CENTRAL && sim_member(s, node) && draw(c, 2);
    return competes ? sim_setup(s, node)->name : NULL;
}

void ordering_update(struct bank_client *c, uint32_t key)
{
    struct ordering_call *call = begin_call(c, "swap", 1u << key);
    struct ordering_op *op = ordering_op_of(call);
    struct token token = token_of(call->op);
    struct kv_update u = {.what = KV_SET, .before = true};
    uint32_t dice = draw(c, 12);
    if (dice < 3) {
        draft_compare(call, key, &u);
    } else if (dice < 5) {
        op->verb = "append";
        u.what = KV_APPEND;
        u.ttl_ms = record_write(call, key, WRITE_KEEP_TTL);
    } else if (dice < 7) {
        op->verb = "remove";
        u.what = KV_REMOVE;
        u.before = draw(c, 2);
        u.ttl_ms = record_write(call, key, WRITE_DELETE);
    } else if (dice < 8) {
        op->verb = "read in a round";
        u.what = KV_READ;
    } else if (dice < 11 && key != ORDERING_EXPIRING_KEY && uses(c, FEATURE_BIT(TTL))) {
        draft_expire(call, key, &u);
    } else {
        u.ttl_ms = record_write(call, key, draw_write(c, WRITE_PUT_TTL));
    }
    call->before = u.before;
    submit(
        call,
        (struct client_order){.op = CLIENT_UPDATE,
                              .key = ordering_key(key),
                              .update = &u,
                              .value = bytes_str(u.what == KV_SET || u.what == KV_APPEND ? token.text : ""),
                              .callback.result = ordering_on_update},
        (struct kv_request){.via = u.condition ? draw_rival_coordinator(c) : NULL});
}

/* Transactions. */

static struct kv_key txn_key(uint32_t key)
{
    return (struct kv_key){ordering_key(key).data, ordering_key(key).len};
}

static struct kv_txn_condition draft_unchanged(const struct ordering_call *call, uint32_t key)
{
    const struct ordering_sight *sight = &ordering_client_of(call->client)->sights[key];
    ordering_op_of(call)->serial.reads[key] = sight->len ? sight->writer : SERIAL_ABSENT;
    return kv_txn_unchanged(
        &(struct kv_txn_entry){.key = txn_key(key), .found = sight->len > 0, .stamp = sight->stamp});
}

void ordering_transact(struct bank_client *c, uint32_t keys, enum ordering_txn kind)
{
    struct ordering_call *call = begin_call(c, "transaction", keys);
    struct token token = token_of(call->op);
    struct kv_key reads[ORDERING_KEYS];
    struct kv_txn_write writes[ORDERING_KEYS];
    struct kv_txn txn = {.conditions = c->conditions, .reads = reads, .writes = writes};
    for (uint32_t key = 0; key < ORDERING_KEYS; key++) {
        if (!(keys >> key & 1))
            continue;
        uint32_t dice = kind == ORDERING_TXN_READS ? 0 : draw(c, 4);
        if (dice < 3)
            reads[txn.read_count++] = txn_key(key);
        if (dice > 0) {
            enum write write = draw_write(c, WRITE_KEEP_TTL);
            writes[txn.write_count++] = (struct kv_txn_write){.key = txn_key(key),
                                                              .remove = write == WRITE_DELETE,
                                                              .value = token.text,
                                                              .value_len = ORDERING_TOKEN_BYTES,
                                                              .ttl_ms = record_write(call, key, write)};
        }
        if (kind == ORDERING_TXN_ANY && draw(c, 6) == 0)
            c->conditions[txn.condition_count++] = draft_unchanged(call, key);
        if (kind == ORDERING_TXN_ABORTS && (txn.condition_count == 0 || draw(c, 2))) {
            c->conditions[0] = (struct kv_txn_condition){
                .key = txn_key(key), .test = KV_TXN_VALUE, .value = "-", .value_len = 1};
            txn.condition_count = 1;
        }
    }
    submit(call, (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = ordering_on_txn},
           (struct kv_request){0});
}

void ordering_prelock(struct bank_client *c, uint32_t keys)
{
    struct kv_key reads[ORDERING_KEYS];
    struct kv_txn txn = {.reads = reads};
    for (uint32_t key = 0; key < ORDERING_KEYS; key++)
        if (keys >> key & 1)
            reads[txn.read_count++] = txn_key(key);
    submit(begin_call(c, "prelocked transaction", keys),
           (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = ordering_on_prelock},
           (struct kv_request){.flags = KV_TXN_PRELOCK});
}

/* Like the gateway, a claim never uses KV_TTL_KEEP. */
void ordering_claim(struct ordering_call *call, const struct kv_stamp *lock_ids)
{
    struct bank_client *c = call->client;
    struct token token = token_of(call->op);
    struct kv_txn_write writes[ORDERING_KEYS];
    struct kv_txn txn = {.conditions = c->conditions, .writes = writes};
    for (uint32_t key = 0; key < ORDERING_KEYS; key++) {
        if (!(ordering_op_of(call)->keys >> key & 1))
            continue;
        c->conditions[txn.condition_count++] =
            (struct kv_txn_condition){.key = txn_key(key), .test = KV_TXN_VERSION, .stamp = *lock_ids++};
        if (draw(c, 4) == 0)
            continue;
        enum write write = draw_write(c, WRITE_DELETE);
        uint64_t ttl_ms = record_write(call, key, write);
        writes[txn.write_count++] =
            (struct kv_txn_write){.key = txn_key(key),
                                  .remove = write == WRITE_DELETE,
                                  .value = token.text,
                                  .value_len = ORDERING_TOKEN_BYTES,
                                  .ttl_ms = write == WRITE_DELETE ? KV_KEEP_ABSENCE : ttl_ms};
    }
    submit(call, (struct client_order){.op = CLIENT_TXN, .txn = &txn, .callback.txn = ordering_on_claim},
           (struct kv_request){.flags = KV_TXN_CLAIM});
}
