/* Scenarios about the size of mergeable keys. They write more values than sim/workloads/mergeable.h can record, so they call
 * libkv themselves. */
#include <stdio.h>

#include "model/causal/causal.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define METADATA_MAX_BYTES 200u
#define REPAIRED_MS        60000u
#define PRUNED_LIMIT_MS    1800000u

struct reply {
    bool done;
    int status;
    size_t value_count;
    int64_t total;
    struct buf context, state;
};

static void reply_deinit(struct reply *reply)
{
    buf_deinit(&reply->context);
    buf_deinit(&reply->state);
}

static void on_result(const struct kv_causal_result *result, void *arg)
{
    struct reply *reply = arg;
    reply->done = true;
    reply->status = result->result.status;
    reply->value_count = result->value_count;
    reply->total = result->total;
    KV_ASSERT(buf_set(&reply->context, bytes_of(result->context, strlen(result->context) + 1)) == KV_OK);
    KV_ASSERT(buf_set(&reply->state, bytes_of(result->state.data, result->state.len)) == KV_OK);
}

/* `op` may point into `reply`. */
static int call(struct run *r, struct sim_kv *kv, uint32_t via, const char *key, struct kv_causal_op op,
                struct reply *reply)
{
    struct kv_request request = {.via = via ? sim_setup(r->sim, via)->name : NULL};
    struct client_order order = client_causal_order(bytes_str(key), &op, &request, on_result, reply);
    reply->done = false;
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    KV_ASSERT(sim_run_until(r->sim, sim_is_true, &reply->done, UINT64_C(600000000)));
    return reply->status;
}

static int put_numbered(struct run *r, struct sim_kv *kv, uint32_t via, uint32_t number, bool with_context,
                        struct reply *reply)
{
    char value[16];
    struct kv_causal_op op = {.action = KV_CAUSAL_PUT,
                              .value = {value, (size_t)snprintf(value, sizeof value, "%u", number)},
                              .context = with_context ? (const char *)reply->context.data : NULL};
    return call(r, kv, via, "cart", op, reply);
}

static const struct row *row_at(struct run *r, uint32_t node, const char *key)
{
    return sim_store_row(sim_store(r->sim, node), bytes_str(key));
}

static bool replicas_agree(struct run *r, const char *key)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, key, at);
    const struct row *first = row_at(r, at[0], key);
    for (uint32_t i = 1; i < 3; i++) {
        const struct row *other = row_at(r, at[i], key);
        if (!first || !other || !bytes_eq(blob_bytes(first->payload), blob_bytes(other->payload)))
            return false;
    }
    return true;
}

static void siblings_exceed_the_limit(struct run *r)
{
    struct sim_kv *kv = sim_kv_create(r->sim);
    struct reply reply = {0};
    uint32_t at[PREFERENCE_MAX], accepted = 0;
    places_of(r, "cart", at);
    (void)call(r, kv, 0, "other", (struct kv_causal_op){.action = KV_COUNTER_ADD}, &reply);
    split(r, 1u << at[0] | 1u << at[3]);
    clients_reach(r, UINT32_MAX);
    rest(r, 30000);
    for (uint32_t i = 0; i < 2 * (KV_SIBLINGS_MAX + 1); i++)
        accepted += put_numbered(r, kv, at[i % 2], i, false, &reply) == KV_OK;
    expect(r, accepted == 2 * KV_SIBLINGS_MAX && reply.status == KV_E_SIBLINGS,
           "each side accepts puts up to the limit, and refuses the next one");
    heal(r);
    rest(r, REPAIRED_MS);
    expect(r, replicas_agree(r, "cart"), "repair merges both sides");
    (void)call(r, kv, 0, "cart", (struct kv_causal_op){.action = KV_CAUSAL_GET}, &reply);
    expect(r, reply.value_count == accepted, "a read returns all siblings");
    expect(r, put_numbered(r, kv, 0, 1000, true, &reply) == KV_OK && reply.value_count == 1,
           "a put with the context resolves them");
    reply_deinit(&reply);
    sim_kv_destroy(kv);
}
SCENARIO(siblings_exceed_the_limit, 5,
         "two sides that each have the most siblings allowed are merged and resolved");

static void backup_is_merged_twice(struct run *r)
{
    struct sim_kv *kv = sim_kv_create(r->sim);
    struct reply reply = {0}, backup = {0};
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = 1}, &reply);
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_GET}, &backup);
    struct kv_causal_op restore = {.action = KV_STATE_MERGE, .value = {backup.state.data, backup.state.len}};
    for (int64_t amount = 10; amount <= 100; amount *= 10) {
        (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = amount},
                   &reply);
        expect(r, call(r, kv, 0, "hits", restore, &reply) == KV_OK, "the backup is merged");
    }
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_GET}, &reply);
    expect(r, reply.total == 111, "every addition counts once");

    say(r, "the key is deleted and collected, and the backup brings back an old entry of a node that still "
           "runs");
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_DEL}, &reply);
    expect_rows(r, "hits", 0, 360000);
    (void)call(r, kv, 0, "hits", restore, &reply);
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = 1000}, &reply);
    (void)call(r, kv, 0, "hits", restore, &reply);
    expect(r, reply.total == 1001, "the restored counter continues");
    reply_deinit(&reply);
    reply_deinit(&backup);
    sim_kv_destroy(kv);
}
SCENARIO(backup_is_merged_twice, 5,
         "the backup of a counter is restored repeatedly, before and after a delete");

static const char *const measured_keys[] = {"cart", "hits", "tags"};

/* The largest payload of any replica. It includes the value, which has a few bytes. */
static size_t largest_row(struct run *r)
{
    size_t most = 0;
    for (uint32_t node = 1; node <= r->nodes; node++) {
        for (uint32_t k = 0; k < 3; k++) {
            const struct row *row = row_at(r, node, measured_keys[k]);
            if (row && row->raw_size > most)
                most = row->raw_size;
        }
    }
    return most;
}

/* A new client replaces the cart, adds to the counter, and adds the one member of the set again. */
static void visit(struct run *r, uint32_t number, uint32_t *added, uint32_t *unknown)
{
    struct sim_kv *kv = sim_kv_create(r->sim);
    struct reply reply = {0};
    struct kv_bytes member = {"tag", 3};
    (void)call(r, kv, 0, "cart", (struct kv_causal_op){.action = KV_CAUSAL_GET}, &reply);
    (void)put_numbered(r, kv, 0, number, true, &reply);
    (void)call(r, kv, 0, "tags",
               (struct kv_causal_op){.action = KV_SET_ADD, .members = &member, .member_count = 1}, &reply);
    bool ok =
        call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_ADD, .amount = 1}, &reply) == KV_OK;
    ++*(ok ? added : unknown);
    reply_deinit(&reply);
    sim_kv_destroy(kv);
}

/* The run's number of operations is the number of clients, A node restarts for every 100 of them, and a short run
 * has 20 restarts. */
static void metadata_stays_bounded(struct run *r)
{
    uint32_t added = 0, unknown = 0, restarts = 0, down = 0;
    uint32_t period = r->config->ops >= 2000 ? 100 : r->config->ops < 80 ? 4 : r->config->ops / 20;
    size_t peak = 0;
    for (uint32_t client = 0; client < r->config->ops || down; client++) {
        if (client % period == period / 4) {
            uint32_t at[PREFERENCE_MAX];
            places_of(r, measured_keys[restarts++ % 3], at);
            down = at[0];
            crash(r, down);
        } else if (client % period == period * 3 / 4) {
            start(r, down);
            expect_alive(r, down, 30000);
            down = 0;
        }
        visit(r, client, &added, &unknown);
        peak = largest_row(r) > peak ? largest_row(r) : peak;
    }
    for (uint32_t ms = 0; ms < PRUNED_LIMIT_MS && largest_row(r) >= METADATA_MAX_BYTES; ms += 1000)
        rest(r, 1000);
    say(r, "after %u clients and %u restarts, the largest row has %zu bytes; the peak was %zu",
        added + unknown, restarts, largest_row(r), peak);
    expect(r, largest_row(r) < METADATA_MAX_BYTES, "every row has less than 200 bytes");

    struct sim_kv *kv = sim_kv_create(r->sim);
    struct reply reply = {0};
    (void)call(r, kv, 0, "hits", (struct kv_causal_op){.action = KV_COUNTER_GET}, &reply);
    expect(r, reply.total >= added && reply.total <= added + unknown, "the counter contains every addition");
    reply_deinit(&reply);
    sim_kv_destroy(kv);
}
SCENARIO(metadata_stays_bounded, 5,
         "--ops different clients write three mergeable keys, while nodes restart");
