/* Scenarios in which a watcher must end with what a read shows, although versions that it knows are lost. */
#include <stdio.h>
#include <string.h>

#include "client/watch/follow.h"
#include "kv_error.h"
#include "sim/workloads/followed.h"
#include "sim/world/internal.h"
#include "sim/world/kv.h"
#include "sim/run_internal.h"
#include "sim/scenarios/scenario_table.h"

#define KEY        "watched"
#define SETTLED_US UINT64_C(60000000)

struct watcher {
    struct sim_kv *kv;
    uint32_t at[PREFERENCE_MAX]; /* The key's preference list. */
    char value[16];              /* Empty while the key does not exist. */
    const char *wanted;
    bool ready;
    uint32_t counts[KV_EVENT_RESET + 1];
};

static void on_event(const struct kv_event *e, void *arg)
{
    struct watcher *w = arg;
    w->counts[e->kind]++;
    if (e->kind >= KV_EVENT_READY)
        w->ready = e->kind == KV_EVENT_READY;
    else
        (void)snprintf(w->value, sizeof w->value, "%.*s", (int)e->value_len, (const char *)e->value);
}

static bool has_wanted(struct sim *s, void *arg)
{
    const struct watcher *w = arg;
    (void)s;
    return w->ready && strcmp(w->value, w->wanted) == 0;
}

static void expect_watched(struct run *r, struct watcher *w, const char *value)
{
    char what[80];
    w->wanted = value;
    (void)snprintf(what, sizeof what, "the watcher is ready and has '%s'", value);
    expect(r, sim_run_until(sim_of(r), has_wanted, w, SETTLED_US), what);
}

static void watch_with(struct run *r, struct watcher *w, uint32_t flags)
{
    *w = (struct watcher){.kv = sim_kv_create(sim_of(r))};
    places_of(r, KEY, w->at);
    sim_kv_follow(w->kv, &(struct client_following){bytes_str(KEY), flags, on_event, w});
    expect_watched(r, w, "");
}

static void watch(struct run *r, struct watcher *w)
{
    watch_with(r, w, KV_REPORT_RESET);
}

/* A failed write reaches only the watched replica, which then loses it and stays connected. The other disks are full and
 * not partitioned, so the watch has no reason to move. Returns whether the write is gone: a full disk occasionally
 * keeps a write that it refused. */
static bool lose_failed_write(struct run *r, struct watcher *w)
{
    const char *value = "";
    fill_disk(r, w->at[1], true);
    fill_disk(r, w->at[2], true);
    expect(r, put(r, KEY, "failed", true) != KV_OK, "the put fails");
    expect_watched(r, w, "failed");
    tear(r, w->at[0], NULL);
    rest(r, 5000); /* The node notices the damage a few seconds later. */
    fill_disk(r, w->at[1], false);
    fill_disk(r, w->at[2], false);
    rest(r, 30000);
    return get(r, KEY, true, &value) != KV_OK || strcmp(value, "failed") != 0;
}

static void watched_key_lost(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    bool lost = lose_failed_write(r, &w);
    expect_watched(r, &w, lost ? "" : "failed");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_key_lost, 3, "disk damage destroys the only copy of a key that a watcher knows");

static void watched_version_lost(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    expect_put(r, KEY, "first", true);
    expect_rows(r, KEY, 3, 10000);
    bool lost = lose_failed_write(r, &w);
    expect_watched(r, &w, lost ? "first" : "failed");
    expect(r, !lost || w.counts[KV_EVENT_RESET] == 1, "the loss was announced once");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_version_lost, 3, "disk damage destroys the only copy of the version that a watcher knows");

/* Partitions the clients and the key's two fallbacks from its three replicas, so that only hints hold the write. With `value`
 * NULL, the write is a delete. */
static void write_to_fallbacks(struct run *r, const struct watcher *w, const char *value)
{
    split(r, 1u | 1u << w->at[3] | 1u << w->at[4]);
    rest(r, 15000);
    expect(r, (value ? put(r, KEY, value, false) : del(r, KEY, false)) == KV_OK,
           "a sloppy quorum takes the write");
    rest(r, 1000);
    expect(r, strcmp(w->value, value ? value : "") == 0, "the watcher reports the write");
}

static void reach_only_replicas(struct run *r, const struct watcher *w)
{
    clients_reach(r, 1u << w->at[0] | 1u << w->at[1] | 1u << w->at[2]);
}

/* The clients reach the replicas long before the hints do. */
static void write_and_heal_slowly(struct run *r, struct watcher *w, const char *value)
{
    write_to_fallbacks(r, w, value);
    struct watcher before = *w;
    reach_only_replicas(r, w);
    rest(r, 15000);
    clients_reach(r, UINT32_MAX);
    rest(r, 60000);
    heal(r);
    rest(r, 20000);
    expect(r, w->counts[KV_EVENT_RESET] == 0, "the watcher reports no reset");
    expect(r,
           w->counts[KV_EVENT_PUT] == before.counts[KV_EVENT_PUT] &&
               w->counts[KV_EVENT_DELETED] == before.counts[KV_EVENT_DELETED],
           "the watcher does not undo the write");
    expect_watched(r, w, before.value);
}

static void watched_hints_late(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    write_and_heal_slowly(r, &w, "created");
    write_and_heal_slowly(r, &w, "replaced");
    write_and_heal_slowly(r, &w, NULL);
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_hints_late, 5, "a watcher returns to a key's replicas before the hints for them do");

static void note_status(const struct kv_txn_result *result, void *status)
{
    *(int *)status = result->status;
}

/* The transaction locks the key and then aborts, which leaves the key's old version under a new ballot. */
static void lock_and_abort(struct run *r)
{
    struct kv_txn_write writes[] = {{.key = {KEY, strlen(KEY)}, .remove = true},
                                    {.key = {"z", 1}, .remove = true}};
    struct kv_txn_condition condition = {.key = writes[1].key, .test = KV_TXN_PRESENT};
    struct kv_txn txn = {.conditions = &condition, .condition_count = 1, .writes = writes, .write_count = 2};
    struct sim_kv *kv = sim_kv_create(sim_of(r));
    int status = KV_OK;
    struct client_order order = {.op = CLIENT_TXN, .txn = &txn, .callback.txn = note_status, .arg = &status};
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    rest(r, 10000);
    expect(r, status != KV_OK, "the transaction does not commit");
    sim_kv_destroy(kv);
}

static void expect_ballot(struct run *r, uint32_t node)
{
    const struct row *row = sim_store_row(sim_store(sim_of(r), node), bytes_str(KEY));
    expect(r, row && row->flags & ROW_WRAPPED, "the replica has the ballot");
}

/* The seed selects whether the hinted write creates, replaces or deletes the key. */
static void watched_hint_meets_lock(struct run *r)
{
    struct watcher w;
    r->followed = r->followed ? r->followed : followed_create(sim_of(r), 1000);
    watch(r, &w);
    rest(r, 5000);
    if (seed_of(r) % 3)
        expect_put(r, KEY, "first", true);
    write_to_fallbacks(r, &w, seed_of(r) % 3 == 2 ? NULL : "hinted");
    struct watcher before = w;
    rest(r, 15000); /* The connections that hold the write back from the replicas have broken by then. */
    reach_only_replicas(r, &w);
    rest(r, 10000);
    lock_and_abort(r);
    expect_ballot(r, w.at[0]);
    clients_reach(r, UINT32_MAX);
    rest(r, 40000);
    expect(r, strcmp(w.value, before.value) == 0, "the watcher keeps the write");
    heal(r);
    rest(r, 20000);
    expect_watched(r, &w, before.value);
    expect(r, w.counts[KV_EVENT_RESET] == 0, "the watcher reports no reset");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_hint_meets_lock, 5,
         "a transaction locks a key while the version that a watcher knows waits in a hint");

static void ignore_result(const struct kv_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

static void begin_update(const struct watcher *w, const char *value)
{
    struct kv_update update = {.what = *value ? KV_SET : KV_REMOVE};
    struct client_order order = {.op = CLIENT_UPDATE,
                                 .key = bytes_str(KEY),
                                 .value = bytes_str(value),
                                 .update = &update,
                                 .callback.result = ignore_result};
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

/* Only the watched replica accepts a conditional write, and its slow disk then keeps it out of the lock's majority. The
 * write survives in some seeds, because a full disk occasionally keeps a row that it refused. */
static void watched_round_superseded(struct run *r)
{
    struct watcher w;
    const char *old = seed_of(r) % 3 ? "first" : "", *value = seed_of(r) % 3 == 2 ? "" : "failed";
    r->followed = r->followed ? r->followed : followed_create(sim_of(r), 1000);
    watch(r, &w);
    rest(r, 5000);
    begin_update(&w, old);
    rest(r, 50);
    fill_disk(r, w.at[1], true);
    fill_disk(r, w.at[2], true);
    begin_update(&w, value);
    expect_watched(r, &w, value);
    rest(r, 3000);
    slow_disk(r, w.at[0], 1000);
    fill_disk(r, w.at[1], false);
    fill_disk(r, w.at[2], false);
    lock_and_abort(r);
    slow_disk(r, w.at[0], 0);
    rest(r, 10000);
    struct sim *s = sim_of(r);
    const struct sim_reply *read = sim_wait(s, sim_get(s, sim_client(s), w.at[0], KEY, NULL));
    bool survives = bytes_eq(buf_bytes(&read->value), bytes_str(value));
    expect_watched(r, &w, survives ? value : old);
    expect(r, w.counts[KV_EVENT_RESET] == (survives ? 0u : 1u), "only a loss is announced");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_round_superseded, 3, "a lock supersedes a failed conditional write that a watcher knows");

static void watched_holder_dies(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    write_to_fallbacks(r, &w, "hinted");
    crash(r, w.at[3]);
    crash(r, w.at[4]);
    heal(r);
    uint64_t healed_us = sim_now_us(sim_of(r));
    expect_watched(r, &w, "");
    expect_elapsed(r, "the wait for the unreachable nodes", healed_us, 30000, 40000);
    expect(r, w.counts[KV_EVENT_RESET] == 1,
           "the watcher stops waiting for the nodes, and announces the loss");
    start(r, w.at[3]);
    start(r, w.at[4]);
    expect_watched(r, &w, "hinted");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_holder_dies, 5, "the only nodes that hold a version which a watcher knows stay down");

static void put_via(struct run *r, uint32_t node, const char *value)
{
    struct sim *s = sim_of(r);
    struct sim_kv *kv = sim_kv_create(s);
    struct client_order order = {.op = CLIENT_PUT,
                                 .key = bytes_str(KEY),
                                 .value = bytes_str(value),
                                 .request = &(struct kv_request){.w = 1, .via = sim_setup(s, node)->name},
                                 .callback.result = ignore_result};
    KV_ASSERT(sim_kv_submit(kv, &order) == KV_OK);
    rest(r, 500);
    sim_kv_destroy(kv);
}

/* The seed selects the two nodes of the smaller side, and the kind of watch. */
static void watched_on_both_sides(struct run *r)
{
    struct watcher w;
    watch_with(r, &w, KV_REPORT_RESET | (seed_of(r) % 2 ? (uint32_t)KV_ONE_KEY : 0));
    uint32_t first = w.at[seed_of(r) % 5], second = w.at[(seed_of(r) + 1) % 5];
    split(r, 1u << first | 1u << second);
    clients_reach(r, UINT32_MAX);
    put_via(r, first, "early");
    rest(r, 20000);
    expect(r, strcmp(w.value, "early") == 0,
           "the watcher has the write from before the partition was noticed");
    for (uint32_t i = 0; i < 5; i++) {
        const char *name = sim_setup(sim_of(r), w.at[i])->name;
        put_via(r, w.at[i], name);
        expect(r, strcmp(w.value, name) == 0, "the watcher reports a write through each node at once");
    }
    put_via(r, w.at[(seed_of(r) + 2) % 5], "kept");
    put_via(r, first, "unreachable");
    crash(r, first);
    crash(r, second);
    if (seed_of(r) % 5 > 1) /* A majority of the replicas is left. */
        expect_watched(r, &w, "kept");
    heal(r);
    start(r, first);
    start(r, second);
    expect_watched(r, &w, "unreachable");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_on_both_sides, 5, "a watcher reaches both sides of a network partition");

static void watched_holder_evicted(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    split(r, 1u | 1u << w.at[0]);
    rest(r, 5000);
    expect(r, put_once(r, KEY, "alone") == KV_OK, "one replica takes the write");
    rest(r, 15000); /* The connections that hold the write back have broken by then. */
    expect_aside(r, w.at[0], 120000);
    expect(r, strcmp(w.value, "alone") == 0, "the watcher reports the write");
    clients_reach(r, UINT32_MAX);
    rest(r, 20000);
    heal(r);
    expect_home(r, w.at[0], 120000);
    expect_watched(r, &w, "alone");
    expect(r, w.counts[KV_EVENT_RESET] == 0, "the watcher has waited for the evicted node");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_holder_evicted, 5, "only an evicted node has the version that a watcher knows");

static void watched_node_hangs(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    hold(r, w.at[0]);
    expect(r, put_for(r, KEY, "brief", 500) == KV_OK, "a key with a TTL of 0.5 s is written");
    rest(r, 10000);
    expect(r, w.counts[KV_EVENT_PUT] == 1 && w.counts[KV_EVENT_EXPIRED] == 1,
           "the put and the expiry of the key are each reported once");
    resume(r, w.at[0]);
    rest(r, 10000);
    expect(r, w.counts[KV_EVENT_PUT] == 1 && w.counts[KV_EVENT_RESET] == 0, "nothing is reported again");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_node_hangs, 5, "a key is written and expires while the watched replica hangs");

static void watched_delete_lost(struct run *r)
{
    struct watcher w;
    uint32_t at[PREFERENCE_MAX];
    places_of(r, KEY, at);
    expect_put(r, KEY, "first", true);
    expect_rows(r, KEY, 3, 10000);
    say(r, "a failed delete reaches one replica, and a new watcher sees only the tombstone");
    split(r, 1u << at[0]);
    clients_reach(r, UINT32_MAX);
    struct sim_call *call = sim_delete(sim_of(r), sim_client(sim_of(r)), at[0], KEY, NULL);
    expect(r, sim_wait(sim_of(r), call)->status != KV_OK, "the delete fails");
    watch(r, &w);
    rest(r, 12000); /* The connections that hold the delete back have broken by then. */
    lose(r, at[0]);
    heal(r);
    expect_watched(r, &w, "first");
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_delete_lost, 4, "a failed delete that a watcher knows is lost with its only replica");

static void note_request(const struct message *m, void *seen)
{
    (void)m;
    *(bool *)seen = true;
}

/* The watcher cannot confirm the key by a read, and then the watched replica reports the key after all. The watcher must be
 * ready as soon as its next search is due. A looser bound would let any attempt to reconnect make up for a missed wake-up. */
static void watched_doubt_ends(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    write_to_fallbacks(r, &w, "hinted");
    reach_only_replicas(r, &w);
    rest(r, sim_between(sim_of(r), 15000, 20000));
    expect(r, !w.ready, "the watcher doubts the key");
    bool searches = false;
    sim_kv_tap(w.kv, note_request, &searches);
    expect(r, sim_run_until(sim_of(r), sim_is_true, &searches, SETTLED_US), "the watcher searches again");
    uint64_t searched_us = sim_now_us(sim_of(r));
    rest(r, 500);
    expect_put(r, KEY, "newer", true);
    expect_watched(r, &w, "newer");
    expect_elapsed(r, "the end of the doubt", searched_us, 0, FOLLOW_LOST_US / 1000 + 20);
    sim_kv_destroy(w.kv);
}
SCENARIO(watched_doubt_ends, 5, "a key is written again while a watcher searches for its last version");

static void bound_watch(struct run *r)
{
    struct watcher w;
    watch(r, &w);
    rest(r, sim_between(sim_of(r), 3000, 5000));
    expect(r, put_for(r, KEY, "brief", 2000) == KV_OK, "a key with a TTL of 2 s is written");
    uint64_t began_us = sim_now_us(sim_of(r));
    expect_watched(r, &w, "brief");
    expect_elapsed(r, "the delivery of a change", began_us, 0, 10);
    expect_watched(r, &w, "");
    expect_elapsed(r, "the report of the expiry", began_us, 1990, 3000);
    began_us = sim_now_us(sim_of(r));
    hold(r, w.at[0]);
    expect_put(r, KEY, "moved", true);
    expect_watched(r, &w, "moved");
    expect_elapsed(r, "the move to another replica", began_us, 0, 3000);
    sim_kv_destroy(w.kv);
}
SCENARIO(bound_watch, 5, "a watcher gets a change in milliseconds, and leaves a hanging replica within 3 s");
