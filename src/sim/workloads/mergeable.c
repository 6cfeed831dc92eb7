/* Turns steps into requests of libkv, and records their results. */
#include "sim/workloads/mergeable.h"

#include <stdio.h>
#include <stdlib.h>

#include "model/majority.h"
#include "sim/describe.h"
#include "sim/workloads/mergeable_state.h"

#define RACED_VARIANT \
    (MERGEABLE_ITEMS_MAX * 7 / 8) /* From here on, a transaction accompanies the operation. */

#define ITEM_TEXT_BYTES 12u
#define MIXED           3

struct request {
    struct list link;
    struct mergeable *workload;
    struct mergeable_key *key;
    uint32_t op; /* an index, because the array of operations moves */
    enum mergeable_type type;
    struct mergeable_answer *answer;
};

/* A request for libkv, with the memory that it points to. */
struct draft {
    struct kv_causal_op op;
    struct kv_bytes members[2];
    char texts[2][ITEM_TEXT_BYTES];
};

/* Returns an enum mergeable_type, MIXED, or -1. */
static int type_of(const char *name)
{
    static const char *const prefixes[] = {"cart-", "counter-", "tags-", [MIXED] = "mixed-"};
    for (int type = 0; type <= MIXED; type++)
        if (strncmp(name, prefixes[type], strlen(prefixes[type])) == 0)
            return type;
    return -1;
}

bool mergeable_is_key(const char *name)
{
    return type_of(name) >= 0;
}

static struct mergeable_key *find_key(const struct mergeable *m, struct bytes name)
{
    for (uint32_t i = 0; i < m->key_count; i++)
        if (bytes_eq(name, bytes_str(m->keys[i]->name)))
            return m->keys[i];
    return NULL;
}

static struct mergeable_key *find_or_add_key(struct mergeable *m, const char *name)
{
    struct mergeable_key *key = find_key(m, bytes_str(name));
    if (key)
        return key;
    int type = type_of(name);
    KV_ASSERT(type >= 0);
    key = sim_must(calloc(1, sizeof *key));
    (void)snprintf(key->name, sizeof key->name, "%s", name);
    key->is_mixed = type == MIXED;
    key->history.type = key->is_mixed ? MERGEABLE_CAUSAL : (enum mergeable_type)type;
    m->keys = sim_must(realloc(m->keys, (m->key_count + 1) * sizeof(struct mergeable_key *)));
    m->keys[m->key_count++] = key;
    return key;
}

/* Results. */

static bool parse_item(const struct kv_causal_value *value, uint32_t *item)
{
    const char *text = value->data;
    *item = 0;
    for (size_t i = 1; i < value->len && *item < MERGEABLE_ITEMS_MAX; i++)
        *item = *item * 10 + (uint32_t)(text[i] - '0');
    return value->len > 1 && text[0] == 'v' && *item < MERGEABLE_ITEMS_MAX;
}

static void record_view(struct mergeable_op *op, enum mergeable_type type, const struct kv_causal_result *r)
{
    op->has_view = true;
    if (type == MERGEABLE_COUNTER)
        op->malformed = !mergeable_split_total(r->total, &op->view);
    for (size_t i = 0; type != MERGEABLE_COUNTER && i < r->value_count; i++) {
        uint32_t item;
        if (!parse_item(&r->values[i], &item) || op->view >> item & 1)
            op->malformed = true;
        else
            op->view |= UINT64_C(1) << item;
    }
    op->vector.floor_hlc = r->vector.floor_hlc;
    op->vector.len = (uint32_t)r->vector.len;
    op->vector.entries = sim_must(calloc(r->vector.len + 1, sizeof *op->vector.entries));
    for (size_t i = 0; i < r->vector.len; i++) {
        const struct kv_dot *dot = &r->vector.entries[i];
        op->vector.entries[i] =
            (struct reported_entry){dot->actor.born_hlc, dot->actor.nonce ^ dot->actor.member_id, dot->count};
    }
}

static void hold_context(struct held_context *held, const char *text, uint64_t items)
{
    free(held->text);
    *held = (struct held_context){sim_must(strdup(text)), items};
}

static void finish(struct request *request, const struct kv_result *r)
{
    struct mergeable *m = request->workload;
    struct mergeable_op *op = &request->key->history.ops[request->op];
    bool answered = r->status == KV_OK || r->status == KV_E_NOT_FOUND;
    op->end_us = m->sim->now_us;
    /* Users of kvcli see only the status, so the flag alone must not excuse a write that takes effect. */
    bool unknown = r->unknown && r->status == KV_E_TIMEOUT;
    op->outcome = answered ? HISTORY_OK : unknown ? HISTORY_UNKNOWN : HISTORY_REFUSED;
    op->acks = r->acked;
    m->counts.pending--;
    m->counts.done++;
    m->counts.ok += answered;
    m->counts.wrong_type += r->status == KV_E_WRONG_TYPE && request->key->is_mixed;
    m->counts.judged += answered && !request->key->is_mixed;
    sim_note(m->sim, op->view, (uint64_t)(int64_t)r->status);
    if (m->sim->config.log) {
        struct buf text = {0};
        mergeable_describe(request->key, op, &text);
        sim_say(m->sim, 0, "%s; %s from %s, %u tries", (const char *)text.data, kv_error_word(r->status),
                r->coordinator, r->attempts);
        buf_deinit(&text);
    }
    if (request->answer)
        *request->answer = (struct mergeable_answer){true, r->status, r->unknown,
                                                     op->effect == MERGEABLE_READS ? op->view : op->items};
    list_remove(&request->link);
    free(request);
}

static void on_plain_result(const struct kv_result *r, void *arg)
{
    finish(arg, r);
}

static void on_result(const struct kv_causal_result *r, void *arg)
{
    struct request *request = arg;
    struct mergeable_key *key = request->key;
    struct mergeable_op *op = &key->history.ops[request->op];
    if (r->result.status == KV_OK || r->result.status == KV_E_NOT_FOUND) {
        op->found = r->changed > 0;
        record_view(op, request->type, r);
        bool is_usable = !key->is_mixed || r->kind <= KV_KIND_CAUSAL; /* A put refuses a set's context. */
        if (is_usable)
            hold_context(&key->latest[op->client], r->context, op->view);
        if (is_usable && !key->first[op->client].items)
            hold_context(&key->first[op->client], r->context, op->view);
    }
    finish(request, &r->result);
}

/* Requests. */

static void name_item(struct draft *draft, struct mergeable_op *op, uint32_t item)
{
    size_t i = draft->op.member_count++;
    (void)snprintf(draft->texts[i], sizeof draft->texts[i], "v%u", item);
    draft->members[i] = (struct kv_bytes){draft->texts[i], strlen(draft->texts[i])};
    draft->op.members = draft->members;
    draft->op.value = draft->members[0];
    op->items |= UINT64_C(1) << item;
}

/* Picks one of `candidates`, or any item that was written if there are none. */
static uint32_t pick_item(const struct mergeable_key *key, uint64_t candidates, uint32_t variant)
{
    if (!candidates)
        return key->item_count ? variant % key->item_count : 0;
    for (variant %= (uint32_t)__builtin_popcountll(candidates); variant > 0; variant--)
        candidates &= candidates - 1;
    return (uint32_t)__builtin_ctzll(candidates);
}

static void draft_clear(struct draft *draft, struct mergeable_op *op, enum kv_causal_action action)
{
    draft->op.action = action;
    op->effect = MERGEABLE_REMOVES;
    op->items = UINT64_MAX;
}

static void draft_causal(struct mergeable_key *key, const struct plan_step *step, struct draft *draft,
                         struct mergeable_op *op)
{
    const struct held_context *held =
        step->verb == VERB_STALE ? &key->first[op->client] : &key->latest[op->client];
    bool has_context = step->verb != VERB_BLIND && held->text && held->text[0];
    if (step->verb == VERB_CLEAR) {
        draft_clear(draft, op, KV_CAUSAL_DEL);
        return;
    }
    if (step->verb == VERB_REMOVE ? !has_context : key->item_count == MERGEABLE_ITEMS_MAX)
        return;
    draft->op.action = step->verb == VERB_REMOVE ? KV_CAUSAL_DEL : KV_CAUSAL_PUT;
    op->effect = step->verb == VERB_REMOVE ? MERGEABLE_CLEARS : MERGEABLE_ADDS;
    if (op->effect == MERGEABLE_ADDS)
        name_item(draft, op, key->item_count++);
    if (has_context) {
        draft->op.context = held->text;
        op->context = held->items;
    }
}

static void draft_counter(struct mergeable_key *key, const struct plan_step *step, struct draft *draft,
                          struct mergeable_op *op)
{
    if (step->verb == VERB_REMOVE || step->verb == VERB_CLEAR) {
        draft_clear(draft, op, KV_COUNTER_DEL);
    } else if (key->item_count < MERGEABLE_ADDITIONS_MAX) {
        draft->op.action = KV_COUNTER_ADD;
        draft->op.amount = mergeable_amount(key->item_count);
        op->effect = MERGEABLE_ADDS;
        op->items = UINT64_C(1) << key->item_count++;
    }
}

static void draft_set(struct mergeable_key *key, const struct plan_step *step, struct draft *draft,
                      struct mergeable_op *op)
{
    if (step->verb == VERB_CLEAR) {
        draft_clear(draft, op, KV_SET_DEL);
        return;
    }
    draft->op.action = step->verb == VERB_REMOVE ? KV_SET_REMOVE : KV_SET_ADD;
    op->effect = step->verb == VERB_REMOVE ? MERGEABLE_REMOVES : MERGEABLE_ADDS;
    if (step->verb == VERB_REMOVE) {
        name_item(draft, op, pick_item(key, key->latest[op->client].items, step->variant));
    } else if (step->verb == VERB_STALE || key->item_count + 2 > MERGEABLE_ITEMS_MAX) {
        name_item(draft, op, pick_item(key, 0, step->variant));
    } else {
        name_item(draft, op, key->item_count++);
        if (step->verb == VERB_BLIND)
            name_item(draft, op, key->item_count++);
    }
}

/* A write that is impossible, for example because the key has used up its items, stays a read. */
static void draft_request(struct request *request, const struct plan_step *step, struct draft *draft,
                          struct mergeable_op *op)
{
    static const enum kv_causal_action reads[] = {KV_CAUSAL_GET, KV_COUNTER_GET, KV_SET_MEMBERS};
    draft->op.action = request->key->is_mixed ? KV_CAUSAL_GET : reads[request->type];
    if (step->verb == VERB_READ || step->verb == VERB_PLAIN)
        return;
    switch (request->type) {
    case MERGEABLE_CAUSAL: draft_causal(request->key, step, draft, op); break;
    case MERGEABLE_COUNTER: draft_counter(request->key, step, draft, op); break;
    case MERGEABLE_SET: draft_set(request->key, step, draft, op); break;
    }
}

static enum mergeable_reach reach_of(const struct mergeable *m, const struct plan_step *step)
{
    if (step->quorum && step->quorum < majority_of(m->sim->config.replicas))
        return REACH_SLOPPY;
    return step->strict && m->reach == REACH_SLOPPY ? REACH_QUORUM : m->reach;
}

static struct request *new_request(struct mergeable *m, const struct plan_step *step)
{
    struct mergeable_key *key = find_or_add_key(m, step->key);
    struct mergeable_history *h = &key->history;
    struct request *request = sim_must(calloc(1, sizeof *request));
    *request = (struct request){.workload = m, .key = key, .op = h->op_count++};
    request->type = key->is_mixed ? (enum mergeable_type)(step->variant % MIXED) : h->type;
    list_push_back(&m->requests, &request->link);
    h->ops = sim_must(realloc(h->ops, h->op_count * sizeof *h->ops));
    h->ops[request->op] = (struct mergeable_op){.start_us = m->sim->now_us,
                                                .client = step->client,
                                                .reach = reach_of(m, step),
                                                .outcome = HISTORY_UNKNOWN};
    m->counts.pending++;
    return request;
}

static bool is_collected(const struct mergeable *m, const char *key)
{
    for (uint32_t node = 1; node <= m->sim->config.nodes; node++)
        if (sim_store_row(sim_store(m->sim, node), bytes_str(key)))
            return false;
    return table_find(&m->sim->config.witness->purged, 0, bytes_str(key)) != NULL;
}

static void on_aborted(const struct kv_txn_result *result, void *unused)
{
    (void)unused;
    KV_ASSERT(result->outcome != KV_TXN_COMMITTED);
}

/* The transaction locks the key if it finds no live state, and then aborts. It must leave no trace in the key's history. */
static void race_with_transaction(struct sim_kv *kv, const char *key)
{
    struct kv_txn_write write = {.key = {key, strlen(key)}, .value = "-", .value_len = 1};
    struct kv_txn_condition never = {.key = {"~", 1}, .test = KV_TXN_VALUE, .value = "-", .value_len = 1};
    struct kv_txn txn = {.conditions = &never, .condition_count = 1, .writes = &write, .write_count = 1};
    KV_ASSERT(sim_kv_submit(kv, &(struct client_order){
                                    .op = CLIENT_TXN, .txn = &txn, .callback.txn = on_aborted}) == KV_OK);
}

void mergeable_perform(struct mergeable *m, const struct plan_step *step, struct mergeable_answer *answer)
{
    struct request *request = new_request(m, step);
    struct mergeable_op *op = &request->key->history.ops[request->op];
    struct draft draft = {0};
    char plain_value[24];
    request->answer = answer;
    draft_request(request, step, &draft, op);
    if (op->effect == MERGEABLE_ADDS && m->reach != REACH_ALL && is_collected(m, step->key))
        m->sim->tally.counts[TALLY_RECREATED]++;
    struct kv_request options = {.flags = step->strict ? KV_STRICT : 0};
    *(op->effect == MERGEABLE_READS ? &options.r : &options.w) = (uint8_t)step->quorum;
    if (step->via && step->via <= m->sim->config.nodes && served_allows_via(m->sim))
        options.via = sim_setup(m->sim, step->via)->name;
    struct client_order order =
        client_causal_order(bytes_str(step->key), &draft.op, &options, on_result, request);
    if (step->verb == VERB_PLAIN && request->key->is_mixed) {
        (void)snprintf(plain_value, sizeof plain_value, "plain-%u", request->op);
        order = (struct client_order){.op = step->variant % 2 ? CLIENT_DEL : CLIENT_PUT,
                                      .key = order.key,
                                      .value = bytes_str(step->variant % 2 ? "" : plain_value),
                                      .request = &options,
                                      .callback.result = on_plain_result,
                                      .arg = request};
        op->effect = MERGEABLE_CLEARS;
    }
    KV_ASSERT(sim_kv_submit(workload_client(m->clients, handle_of(op)), &order) == KV_OK);
    if (step->variant >= RACED_VARIANT && m->reach != REACH_ALL)
        race_with_transaction(workload_client(m->clients, handle_of(op)), step->key);
}

struct mergeable_answer mergeable_await(struct mergeable *m, const struct plan_step *step)
{
    struct mergeable_answer answer = {0};
    mergeable_perform(m, step, &answer);
    KV_ASSERT(sim_run_until(m->sim, sim_is_true, &answer.done, UINT64_C(600000000)));
    return answer;
}

struct mergeable *mergeable_create(struct sim *s, const struct workload *clients, bool calm)
{
    struct mergeable *m = sim_must(calloc(1, sizeof *m));
    m->sim = s;
    m->clients = clients;
    m->reach = calm ? REACH_QUORUM : REACH_SLOPPY;
    list_init(&m->requests);
    return m;
}

static void free_key(struct mergeable_key *key)
{
    for (uint32_t i = 0; i < key->history.op_count; i++)
        free(key->history.ops[i].vector.entries);
    for (uint32_t i = 0; i < MERGEABLE_CLIENTS; i++) {
        free(key->first[i].text);
        free(key->latest[i].text);
    }
    free(key->history.ops);
    free(key->history.losses_us);
    free(key);
}

void mergeable_destroy(struct mergeable *m)
{
    if (!m)
        return;
    mergeable_end(m);
    list_each_safe (it, &m->requests)
        free(container_of(it, struct request, link));
    for (uint32_t i = 0; i < m->key_count; i++)
        free_key(m->keys[i]);
    free(m->keys);
    free(m);
}

void mergeable_converged(struct mergeable *m)
{
    m->reach = REACH_ALL;
}

uint32_t mergeable_key_count(const struct mergeable *m)
{
    return m->key_count;
}

const char *mergeable_key(const struct mergeable *m, uint32_t number)
{
    return m->keys[number]->name;
}

void mergeable_lost(struct mergeable *m, struct bytes name, bool wiped)
{
    struct mergeable_key *key = find_key(m, name);
    if (!key)
        return;
    struct mergeable_history *h = &key->history;
    if (!wiped && h->loss_count && h->losses_us[h->loss_count - 1] == m->sim->now_us)
        return; /* One power cut reports each write that it undoes. */
    h->losses_us = sim_must(realloc(h->losses_us, (h->loss_count + 1) * sizeof *h->losses_us));
    h->losses_us[h->loss_count++] = m->sim->now_us;
    sim_say(m->sim, 0, "a disk loses its row of %s", key->name);
}

struct mergeable_counts mergeable_counts(const struct mergeable *m)
{
    return m->counts;
}
