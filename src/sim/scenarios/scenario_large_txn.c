/* A transaction with a long commit record, whose client and resolvers have windows of a few keys. The seed chooses the step at
 * which one of them dies, so that consecutive seeds cover every step. */
#include <stdio.h>

#include "server/node/internal.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/world/internal.h"

#define WRITTEN      104u
#define KEYS         (WRITTEN + 4)
#define CLIENT_STEPS (2 * KEYS + 1)

struct large_txn {
    struct sim_kv *kv;
    char names[KEYS][8];
    struct kv_key keys[KEYS];
    struct kv_txn_write writes[WRITTEN];
    uint32_t sent, goal;
    bool busy, commit_sent, apply_sent;
    int status;
    uint32_t found;
};

static void note_step(const struct message *m, void *txn)
{
    struct large_txn *t = txn;
    t->sent++;
    t->commit_sent |= m->request.update.what == UPDATE_COMMIT;
    t->apply_sent |= m->request.lock.applies;
}

static void on_result(const struct kv_txn_result *result, void *txn)
{
    struct large_txn *t = txn;
    t->busy = false;
    t->status = result->status;
    t->found = 0;
    for (uint32_t i = 0; i < result->read_count; i++)
        t->found += result->reads[i].found;
}

static void submit(struct large_txn *t, struct kv_txn txn)
{
    struct client_order order = {.op = CLIENT_TXN,
                                 .txn = &txn,
                                 .request = &(struct kv_request){.timeout_ms = 40000},
                                 .callback.txn = on_result,
                                 .arg = t};
    t->busy = true;
    KV_ASSERT(sim_kv_submit(t->kv, &order) == KV_OK);
}

static bool has_sent_enough(struct sim *s, void *txn)
{
    const struct large_txn *t = txn;
    (void)s;
    return !t->busy || t->sent >= t->goal;
}

/* Runs the transaction until its client has sent `steps` requests or has reached `stop`, and destroys that client. */
static void abandon(struct run *r, struct large_txn *t, uint32_t steps, enum kv_txn_step stop)
{
    *t = (struct large_txn){.kv = sim_kv_create(sim_of(r)), .goal = steps};
    for (uint32_t i = 0; i < KEYS; i++)
        t->keys[i] =
            (struct kv_key){t->names[i], (size_t)snprintf(t->names[i], sizeof *t->names, "t%03u", i)};
    for (uint32_t i = 0; i < WRITTEN; i++)
        t->writes[i] = (struct kv_txn_write){.key = t->keys[i], .value = "1", .value_len = 1};
    sim_kv_tap(t->kv, note_step, t);
    sim_kv_stop_after(t->kv, stop);
    submit(t, (struct kv_txn){
                  .reads = t->keys, .read_count = KEYS, .writes = t->writes, .write_count = WRITTEN});
    expect(r, sim_run_until(sim_of(r), has_sent_enough, t, TIMEOUT_MAX_US), "the transaction makes progress");
    sim_kv_destroy(t->kv);
}

/* The locked rows of the running nodes. */
static uint32_t count_locks(struct sim *s)
{
    uint32_t count = 0;
    for (uint32_t node = 1; node <= s->config.nodes; node++)
        count += sim_node(s, node) ? sim_node(s, node)->lock_sweep.count : 0;
    return count;
}

static bool has_at_most_locks(struct sim *s, void *most)
{
    return count_locks(s) <= *(const uint32_t *)most;
}

static uint32_t count_written(struct run *r, struct large_txn *t)
{
    t->kv = sim_kv_create(sim_of(r));
    submit(t, (struct kv_txn){.reads = t->keys, .read_count = KEYS});
    expect(r, sim_run_until(sim_of(r), sim_is_false, &t->busy, TIMEOUT_MAX_US) && t->status == KV_OK,
           "all keys can be read");
    sim_kv_destroy(t->kv);
    return t->found;
}

static void large_txn_loses_client(struct run *r)
{
    struct large_txn t;
    abandon(r, &t, (uint32_t)(seed_of(r) % CLIENT_STEPS) + 1, KV_TXN_STEP_NONE);
    say(r, "the client has died in the middle of its transaction");
    if (sim_between(sim_of(r), 0, 1)) {
        rest(r, 100);
        expect(r, sim_run_until(sim_of(r), has_at_most_locks, &(uint32_t){0}, TIMEOUT_MAX_US),
               "the nodes remove all locks on their own");
    }
    uint32_t written = count_written(r, &t);
    expect(r, (written == WRITTEN && t.commit_sent) || (written == 0 && !t.apply_sent),
           "the transaction is applied whole or not at all");
}
SCENARIO(large_txn_loses_client, 5,
         "the client of a large transaction dies at the step that the seed chooses");

static void large_txn_loses_resolvers(struct run *r)
{
    struct sim *s = sim_of(r);
    struct large_txn t;
    abandon(r, &t, UINT32_MAX, KV_TXN_STEP_COMMITTED);
    uint32_t left = count_locks(s) * (uint32_t)(seed_of(r) % WRITTEN) / WRITTEN + 1;
    expect(r, sim_run_until(s, has_at_most_locks, &left, TIMEOUT_MAX_US),
           "the nodes apply the commit record");
    say(r, "every node is killed, with its resolutions, and starts again");
    for (uint32_t node = 1; node <= s->config.nodes; node++)
        sim_kill(s, node);
    for (uint32_t node = 1; node <= s->config.nodes; node++)
        expect(r, sim_start(s, node) == KV_OK, "the node starts");
    rest(r, 4000);
    expect(r, count_written(r, &t) == WRITTEN, "the transaction is applied whole");
}
SCENARIO(large_txn_loses_resolvers, 5,
         "the resolvers of a large transaction die at the lock that the seed chooses");

static uint32_t live_replicas_with_lock(struct run *r, const char *key)
{
    struct sim *s = sim_of(r);
    uint32_t at[PREFERENCE_MAX], count = 0;
    places_of(r, key, at);
    for (uint32_t i = 0; i < 3; i++) {
        const struct row *row = sim_store_row(sim_store(s, at[i]), bytes_str(key));
        count += sim_node(s, at[i]) && row && row_is_locked(row);
    }
    return count;
}

static void large_txn_lacks_majorities(struct run *r)
{
    struct sim *s = sim_of(r);
    struct large_txn t;
    uint32_t at[PREFERENCE_MAX], stranded = 0;
    abandon(r, &t, UINT32_MAX, KV_TXN_STEP_COMMITTED);
    places_of(r, t.names[0], at);
    say(r, "the two nodes die that are no replicas of the commit record");
    sim_kill(s, at[3]);
    sim_kill(s, at[4]);
    rest(r, 30000);
    for (uint32_t i = 1; i < WRITTEN; i++) {
        expect(r, live_replicas_with_lock(r, t.names[i]) < 2, "every key that has a majority is unlocked");
        stranded += live_replicas_with_lock(r, t.names[i]);
    }
    expect(r, stranded > 0, "some keys lack a majority");
    expect(r, sim_start(s, at[3]) == KV_OK && sim_start(s, at[4]) == KV_OK, "both nodes start");
    rest(r, 4000);
    expect(r, count_written(r, &t) == WRITTEN, "the transaction is applied whole");
}
SCENARIO(large_txn_lacks_majorities, 5, "some keys of a committed large transaction lose their majority");
