/* Scenarios of plain gets whose key has lost its replicas, is locked, or has an undecided row. */
#include <stdio.h>
#include <string.h>

#include "client/session/session.h"
#include "sim/scenarios/scenario_table.h"
#include "sim/scenarios/writer.h"

#define UNUSED_ID (UINT64_C(1) << 62)

static void begin_get(struct writer *w, uint32_t node, uint32_t flags, const char *key)
{
    writer_submit(w, node, flags, (struct client_order){.op = CLIENT_GET, .key = bytes_str(key)});
}

static int status_of_get(struct run *r, uint32_t node, uint32_t flags, const char *key)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    begin_get(&w, node, flags, key);
    int status = writer_await(r, &w);
    sim_kv_destroy(w.kv);
    return status;
}

/* ---- Absence ---- */

static void absence_needs_holder(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    crash(r, at[1]);
    rest(r, 100);
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_NOT_FOUND, "the last replica reports an absent key");
    crash(r, at[2]);
    rest(r, 100);
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_UNAVAILABLE, "fallback nodes cannot report it");
    expect(r, status_of_get(r, at[3], KV_BEFORE_WRITE, "k") == KV_E_NOT_FOUND,
           "a read before a write goes on");
    rest(r, 2 * SIM_STANDIN_US / 1000 + 20000);
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_UNAVAILABLE,
           "nor can temporary replicas that had no source");
    expect_put(r, "k", "new", false);
    expect_value(r, "k", "new", false);
    expect(r, del(r, "k", false) == KV_OK, "a delete succeeds");
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_NOT_FOUND, "the tombstone on a fallback node counts");
}
SCENARIO(absence_needs_holder, 5, "all replicas of a key die, and a get cannot know whether the key exists");

static void fallbacks_prove_nothing(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    rest(r, 100);
    expect(r, del(r, "k", false) == KV_OK, "a delete succeeds");
    expect(r, get(r, "k", false, NULL) == KV_E_NOT_FOUND && was_proven(r), "two replicas prove the absence");
    crash(r, at[1]);
    rest(r, 100);
    expect(r, get(r, "k", false, NULL) == KV_E_NOT_FOUND && !was_proven(r),
           "one replica and a fallback node do not");
}
SCENARIO(fallbacks_prove_nothing, 5, "a deleted key loses the majority of its replicas");

static void expiry_needs_holder(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    expect(r, put_for(r, "k", "old", 1000) == KV_OK, "a fallback node takes a lease");
    rest(r, 2000);
    crash(r, at[1]);
    rest(r, 100);
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_NOT_FOUND, "the last replica reports the expiry");
    crash(r, at[2]);
    rest(r, 100);
    expect(r, status_of_get(r, at[3], 0, "k") == KV_E_UNAVAILABLE,
           "fallback nodes cannot rule out a renewal");
    expect(r, status_of_get(r, at[3], KV_BEFORE_WRITE, "k") == KV_E_NOT_FOUND,
           "a read before a write goes on");
}
SCENARIO(expiry_needs_holder, 5, "all replicas of a key die, and a fallback node has an expired copy");

static int ask_alone(struct run *r, uint32_t node, struct client_order order, uint64_t ttl_ms)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r)), .busy = true};
    char via[16];
    (void)snprintf(via, sizeof via, "n%u", node);
    struct kv_request request = {.r = 1, .w = 1, .via = via, .ttl_ms = ttl_ms};
    order.key = bytes_str("k");
    order.request = &request;
    order.callback.result = writer_on_result;
    order.arg = &w;
    KV_ASSERT(sim_kv_submit(w.kv, &order) == KV_OK);
    int status = writer_await(r, &w);
    sim_kv_destroy(w.kv);
    return status;
}

static void session_finds_expired_copy(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct client_order write = {.op = CLIENT_PUT, .value = bytes_str("value")};
    places_of(r, "k", at);
    rest(r, 3000);
    for (uint32_t place = 0; place < 3; place++)
        crash(r, at[place]);
    cut(r, at[3], at[4]);
    rest(r, 10000);
    expect(r, ask_alone(r, at[3], write, 0) == KV_OK, "one fallback node takes a value");
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &write.session) == KV_OK);
    expect(r, ask_alone(r, at[4], write, 1000) == KV_OK, "the other takes a session's lease");
    rest(r, 2000);
    struct client_order read = {.op = CLIENT_GET, .session = write.session};
    expect(r, ask_alone(r, at[3], read, 0) == KV_E_UNAVAILABLE,
           "the expired lease does not rule out a renewal");
    heal(r);
    for (uint32_t place = 0; place < 3; place++)
        start(r, at[place]);
    rest(r, 10000);
    expect(r, ask_alone(r, at[3], read, 0) == KV_E_NOT_FOUND, "the replicas report the expiry");
    session_unref(write.session);
    expect_put(r, "k", "last", true);
}
SCENARIO(session_finds_expired_copy, 5,
         "a session searches for its version, and only a fallback node has it, expired");

static void absence_after_refill(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    rest(r, SIM_STANDIN_US / 1000 + 30000);
    crash(r, at[1]);
    crash(r, at[2]);
    expect_dead(r, at[1], 30000);
    expect_dead(r, at[2], 30000);
    rest(r, 1000);
    expect(r, status_of_get(r, at[4], 0, "k") == KV_E_NOT_FOUND,
           "a temporary replica that was filled reports an absent key");
}
SCENARIO(absence_after_refill, 5, "the replicas of a key die after re-replication has finished");

static void absence_while_behind(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    rest(r, 3000);
    crash(r, at[0]);
    expect_put(r, "k", "new", false);
    rest(r, 100);
    for (uint32_t place = 1; place <= 3; place++)
        crash(r, at[place]);
    start(r, at[0]);
    for (uint32_t i = 0; i < 6; i++) {
        rest(r, 100);
        struct writer w = {.kv = sim_kv_create(sim_of(r))};
        begin_get(&w, at[4], 0, "k");
        rest(r, 30);
        expect(r, w.busy || w.status != KV_E_NOT_FOUND,
               "a replica that is catching up does not report the key absent");
        sim_kv_destroy(w.kv);
    }
}
SCENARIO(absence_while_behind, 5, "a replica returns when all nodes that have a new key are down");

/* ---- Locks ---- */

static const struct kv_txn_write WRITES[] = {{.key = {"a", 1}, .value = "txn", .value_len = 3},
                                             {.key = {"b", 1}, .value = "txn", .value_len = 3}};
static const struct kv_txn BOTH = {.writes = WRITES, .write_count = 2};

static void put_both(struct run *r, const char *value)
{
    expect_put(r, "a", value, true);
    expect_put(r, "b", value, true);
}

static void abandon_after(struct run *r, struct writer *w, enum kv_txn_step step)
{
    sim_kv_stop_after(w->kv, step);
    writer_begin_txn(w, &BOTH, &(struct kv_request){0});
    (void)writer_await(r, w);
}

/* The final checks know only the values of puts. */
static void end_transactions(struct run *r, struct writer *w)
{
    sim_kv_destroy(w->kv);
    put_both(r, "last");
}

static void get_meets_locks(struct run *r)
{
    static const enum kv_txn_step STEPS[] = {KV_TXN_STEP_LOCKED, KV_TXN_STEP_COMMITTED, KV_TXN_STEP_APPLIED};
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    for (uint32_t i = 0; i < 3; i++) {
        const char *value = STEPS[i] == KV_TXN_STEP_LOCKED ? "old" : "txn";
        put_both(r, "old");
        abandon_after(r, &w, STEPS[i]);
        uint64_t began_us = sim_now_us(sim_of(r));
        expect(r, is_read_as(r, 1 + i, 0, "b", value) && is_read_as(r, 2 + i, 0, "a", value),
               "gets see both writes after the commit, and neither before it");
        expect_elapsed(r, "two gets of locked keys", began_us, 0, 200);
    }
    end_transactions(r, &w);
}
SCENARIO(get_meets_locks, 5, "gets meet the locks of a transaction that was abandoned at each step");

static bool session_reads(struct run *r, struct kv_session *session, uint8_t quorum, const char *value)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r)), .busy = true};
    struct client_order order = {.op = CLIENT_GET,
                                 .key = bytes_str("b"),
                                 .request = &(struct kv_request){.r = quorum},
                                 .session = session,
                                 .callback.result = writer_on_result,
                                 .arg = &w};
    KV_ASSERT(sim_kv_submit(w.kv, &order) == KV_OK);
    int status = writer_await(r, &w);
    sim_kv_destroy(w.kv);
    return status == KV_OK && strcmp(w.value, value) == 0;
}

static void session_meets_commit(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    struct kv_session *session;
    KV_ASSERT(session_open(bytes_str(KV_SESSION_NEW), &session) == KV_OK);
    rest(r, 3000);
    put_both(r, "old");
    abandon_after(r, &w, KV_TXN_STEP_COMMITTED);
    expect(r, session_reads(r, session, 0, "txn"), "a session reads the write behind a lock");
    expect(r, session_reads(r, session, 1, "txn"), "it finds that write again with R = 1");
    session_unref(session);
    end_transactions(r, &w);
}
SCENARIO(session_meets_commit, 5, "a session has seen a committed write that no replica shows yet");

static void client_asks_for_stored_row(struct run *r)
{
    static const struct kv_update STORED = {.what = KV_READ, .number = UPDATE_READ_STORED};
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    put_both(r, "old");
    abandon_after(r, &w, KV_TXN_STEP_LOCKED);
    writer_submit(&w, 1, 0,
                  (struct client_order){.op = CLIENT_UPDATE, .key = bytes_str("b"), .update = &STORED});
    expect(r, writer_await(r, &w) == KV_OK && strcmp(w.value, "old") == 0,
           "the client gets the value, and not the lock");
    end_transactions(r, &w);
}
SCENARIO(client_asks_for_stored_row, 5,
         "a client sends the read with which members fetch a row and its lock");

static void read_without_primary(struct run *r, const char *value, const char *claim)
{
    uint32_t primary[PREFERENCE_MAX], own[PREFERENCE_MAX];
    places_of(r, "a", primary);
    places_of(r, "b", own);
    uint32_t crashed = 0;
    for (uint32_t p = 0; p < 3; p++)
        if (primary[p] != own[0] && primary[p] != own[1] && crashed++ < 2)
            crash(r, primary[p]);
    expect(r, crashed >= 2, "the primary key loses its majority");
    rest(r, 100);
    expect(r, is_read_as(r, own[0], 0, "b", value), claim);
    for (uint32_t p = 0; p < 3; p++)
        if (!sim_node(sim_of(r), primary[p]))
            start(r, primary[p]);
    rest(r, 5000);
}

static void get_lacks_primary(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    put_both(r, "old");
    abandon_after(r, &w, KV_TXN_STEP_LOCKED);
    read_without_primary(r, "old", "a get returns the visible value");
    end_transactions(r, &w);
}
SCENARIO(get_lacks_primary, 9, "a get meets a lock whose primary key has lost its majority");

static void commit_outlives_primary(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    rest(r, 3000);
    put_both(r, "old");
    writer_begin_txn(&w, &BOTH, &(struct kv_request){0});
    expect(r, writer_await(r, &w) == KV_OK, "the transaction commits");
    read_without_primary(r, "txn", "a get returns its write without the commit record");
    end_transactions(r, &w);
}
SCENARIO(commit_outlives_primary, 9,
         "the primary key loses its majority just after its transaction has succeeded");

static void copy_secondary_lock(const struct message *m, void *arg)
{
    struct message *copy = arg;
    if (copy->id || m->request.lock.primary.len == 0)
        return;
    *copy = *m;
    copy->id = UNUSED_ID;
    copy->request.key = bytes_str("b");
    copy->request.lock.primary = bytes_str("a");
    copy->request.row = row_ref(&m->request.row);
}

static void get_meets_late_lock(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))};
    struct message lock = {0};
    rest(r, 3000);
    sim_kv_tap(w.kv, copy_secondary_lock, &lock);
    abandon_after(r, &w, KV_TXN_STEP_APPLIED);
    expect_put(r, "b", "new", true);
    expect(r, lock.id && sim_kv_inject(w.kv, &lock), "the lock request for b arrives again");
    rest(r, 100);
    expect(r, is_read_as(r, 1, 0, "b", "new"), "a get ignores the lock that the commit record does not list");
    row_release(&lock.request.row);
    end_transactions(r, &w);
}
SCENARIO(get_meets_late_lock, 5, "a get meets a duplicate lock of a committed transaction");

static void get_is_overtaken(struct run *r)
{
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, reader = {.kv = sim_kv_create(sim_of(r))};
    uint32_t a[PREFERENCE_MAX], b[PREFERENCE_MAX];
    places_of(r, "a", a);
    places_of(r, "b", b);
    uint32_t slow = a[3] == b[0] ? a[4] : a[3];
    writer_connect(r, &reader, slow);
    put_both(r, "old");
    abandon_after(r, &w, KV_TXN_STEP_COMMITTED);
    expect(r, is_read_as(r, a[0], 0, "a", "txn"), "a get returns a committed write");
    rest(r, 600);
    for (uint32_t node = 1; node <= 5; node++)
        if (node != slow)
            slow_link(r, slow, node, 200);
    begin_get(&reader, slow, 0, "b");
    rest(r, 220);
    expect(r, is_read_as(r, b[0], KV_STRICT, "b", "txn"), "the nodes finish the transaction");
    expect(r, writer_await(r, &reader) == KV_OK && strcmp(reader.value, "txn") == 0,
           "a later get returns the other write");
    heal(r);
    sim_kv_destroy(reader.kv);
    end_transactions(r, &w);
}
SCENARIO(get_is_overtaken, 5, "a transaction ends between a get's reads of its key and of the primary key");

/* ---- Undecided rows ---- */

/* One node's rows of rounds reach no other node, from its first commit record or its first row without a lock on. */
struct isolated_rows {
    uint32_t node;
    bool has_begun;
};

static bool drops_rows(uint32_t from, uint32_t to, const struct message *m, void *arg)
{
    struct isolated_rows *rows = arg;
    struct lock lock;
    (void)to;
    if (from != rows->node || m->type != MSG_WRITE || !sim_round_key(m).len)
        return m->type == MSG_ROOTS; /* Anti-entropy would spread the rows. */
    rows->has_begun |= !row_lock(&m->write.row, &lock) || lock.state == LOCK_COMMITTED;
    return rows->has_begun;
}

static void get_meets_undecided_commit(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer w = {.kv = sim_kv_create(sim_of(r))}, reader = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "a", at);
    struct isolated_rows rows = {.node = at[0]};
    writer_connect(r, &w, at[0]);
    writer_connect(r, &reader, at[0]);
    put_both(r, "old");
    sim_filter(sim_of(r), drops_rows, &rows);
    writer_begin_txn(&w, &BOTH, &(struct kv_request){.via = sim_setup(sim_of(r), at[0])->name});
    rest(r, 200);
    expect(r, rows.has_begun, "only one replica accepts the commit record");
    begin_get(&reader, at[0], 0, "b");
    rest(r, 200);
    sim_kv_destroy(w.kv);
    crash(r, at[0]);
    sim_filter(sim_of(r), NULL, NULL);
    expect(r, is_read_as(r, at[1], KV_STRICT, "b", "old"), "the other replicas abort the transaction");
    expect(r, strcmp(reader.value, "txn") != 0, "the get has not returned its write");
    end_transactions(r, &reader);
}
SCENARIO(get_meets_undecided_commit, 5, "a get finds a commit record that only a minority has accepted");

static void begin_creation(struct writer *w, uint32_t node, const char *value)
{
    static const struct kv_update CREATE = {.what = KV_SET, .condition = KV_IF_ABSENT};
    writer_submit(
        w, node, 0,
        (struct client_order){
            .op = CLIENT_UPDATE, .key = bytes_str("k"), .update = &CREATE, .value = bytes_str(value)});
}

static void get_meets_losing_write(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct writer loser = {.kv = sim_kv_create(sim_of(r))}, winner = {.kv = sim_kv_create(sim_of(r))},
                  reader = {.kv = sim_kv_create(sim_of(r))};
    places_of(r, "k", at);
    struct isolated_rows rows = {.node = at[0]};
    writer_connect(r, &loser, at[0]);
    writer_connect(r, &winner, at[1]);
    writer_connect(r, &reader, at[0]);
    sim_filter(sim_of(r), drops_rows, &rows);
    begin_creation(&loser, at[0], "loser");
    rest(r, 50);
    begin_get(&reader, at[0], 0, "k");
    rest(r, 700);
    hold(r, at[0]);
    begin_creation(&winner, at[1], "winner");
    expect(r, writer_await(r, &winner) == KV_OK, "the other replicas create the key for a rival");
    sim_filter(sim_of(r), NULL, NULL);
    resume(r, at[0]);
    expect(r, writer_await(r, &loser) != KV_OK, "the first write does not succeed");
    expect(r, writer_await(r, &reader) != KV_OK || strcmp(reader.value, "loser") != 0,
           "the get has not returned the first write");
    expect_put(r, "k", "last", true);
    sim_kv_destroy(loser.kv);
    sim_kv_destroy(winner.kv);
    sim_kv_destroy(reader.kv);
}
SCENARIO(get_meets_losing_write, 5, "a get finds a conditional write that only a minority has accepted");

#define DUELS 100U

static bool is_either_busy(const struct writer *rivals)
{
    return rivals[0].busy || rivals[1].busy;
}

/* No message is lost here. The seed alone decides when the two rounds meet, and what the gets find meanwhile. */
static void gets_watch_duels(struct run *r)
{
    static const char *const VALUES[] = {"first", "second"};
    struct sim *s = sim_of(r);
    struct writer rivals[2], readers[2];
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "k", at);
    for (uint32_t i = 0; i < 2; i++) {
        rivals[i] = (struct writer){.kv = sim_kv_create(s)};
        readers[i] = (struct writer){.kv = sim_kv_create(s)};
        writer_connect(r, &rivals[i], at[i]);
        writer_connect(r, &readers[i], at[i]);
    }
    for (uint32_t duel = 0; duel < DUELS; duel++) {
        bool is_seen[2] = {false, false};
        begin_creation(&rivals[0], at[0], VALUES[0]);
        sim_run(s, sim_between(s, 0, 3 * s->config.delay_max_us));
        begin_creation(&rivals[1], at[1], VALUES[1]);
        while (is_either_busy(rivals) || is_either_busy(readers)) {
            for (uint32_t i = 0; i < 2 && is_either_busy(rivals); i++)
                if (!readers[i].busy)
                    begin_get(&readers[i], at[i], 0, "k");
            sim_run(s, s->config.delay_max_us / 4 + 1);
            for (uint32_t i = 0; i < 2; i++)
                is_seen[i] |= !readers[i].busy && strcmp(readers[i].value, VALUES[i]) == 0;
        }
        for (uint32_t i = 0; i < 2; i++) {
            expect(r, !is_seen[i] || rivals[i].status != KV_E_CONDITION,
                   "no get returns a write that is refused");
            readers[i].value[0] = 0;
        }
        (void)writer_update(r, &rivals[0], at[0], (struct kv_update){.what = KV_REMOVE});
    }
    expect_put(r, "k", "last", true);
    for (uint32_t i = 0; i < 2; i++) {
        sim_kv_destroy(rivals[i].kv);
        sim_kv_destroy(readers[i].kv);
    }
}
SCENARIO(gets_watch_duels, 5, "two coordinators compete to create a key again and again, while gets poll it");
