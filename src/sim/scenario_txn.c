/* A scenario of transactions that needs too many coincidences for the random workload. */
#include "sim/internal.h"
#include "sim/scenario_table.h"

#define UNUSED_ID (UINT64_C(1) << 62)

struct teller {
    struct sim_kv *kv;
    struct message secondary_lock; /* A copy of the first request that locked "b". */
    bool busy;
    int status;
    int value; /* Of the first key that was read. */
};

static void copy_secondary_lock(const struct message *m, void *teller)
{
    struct message *copy = &((struct teller *)teller)->secondary_lock;
    if (copy->id || m->request.lock.primary.len == 0)
        return;
    *copy = *m;
    copy->id = UNUSED_ID;
    copy->request.key = bytes_str("b");
    copy->request.lock.primary = bytes_str("a");
    copy->request.row = row_ref(&m->request.row);
}

static void on_txn(const struct kv_txn_result *result, void *teller)
{
    struct teller *t = teller;
    t->busy = false;
    t->status = result->status;
    t->value = result->read_count && result->reads->value_len ? *(const char *)result->reads->value : '-';
}

static bool is_done(struct sim *s, void *teller)
{
    (void)s;
    return !((const struct teller *)teller)->busy;
}

static int transact(struct run *r, struct teller *t, struct kv_txn txn, enum kv_txn_step stop_after)
{
    struct client_order order = {.op = CLIENT_TXN, .txn = &txn, .callback.txn = on_txn, .arg = t};
    t->busy = true;
    sim_kv_stop_after(t->kv, stop_after);
    KV_ASSERT(sim_kv_submit(t->kv, &order) == KV_OK);
    return sim_run_until(sim_of(r), is_done, t, TIMEOUT_MAX_US) ? t->status : KV_E_TIMEOUT;
}

static void late_lock_after_commit(struct run *r)
{
    static const struct kv_txn_write WRITES[] = {{.key = {"a", 1}, .value = "1", .value_len = 1},
                                                 {.key = {"b", 1}, .value = "1", .value_len = 1},
                                                 {.key = {"b", 1}, .value = "2", .value_len = 1}};
    struct teller t = {.kv = sim_kv_create(sim_of(r))};
    sim_kv_tap(t.kv, copy_secondary_lock, &t);
    say(r, "a transaction commits a=1 and b=1, applies b, and is abandoned");
    (void)transact(r, &t, (struct kv_txn){.writes = WRITES, .write_count = 2}, KV_TXN_STEP_APPLIED);
    int status = transact(r, &t, (struct kv_txn){.writes = WRITES + 2, .write_count = 1}, KV_TXN_STEP_NONE);
    expect(r, status == KV_OK, "b=2 is written");
    say(r, "the first transaction's lock request for b arrives again");
    expect(r, t.secondary_lock.id && sim_kv_inject(t.kv, &t.secondary_lock), "the request is sent");
    rest(r, 50);
    status = transact(r, &t, (struct kv_txn){.reads = &WRITES[1].key, .read_count = 1}, KV_TXN_STEP_NONE);
    expect(r, status == KV_OK && t.value == '2', "b is still 2");
    status = transact(r, &t, (struct kv_txn){.reads = &WRITES[0].key, .read_count = 1}, KV_TXN_STEP_NONE);
    expect(r, status == KV_OK && t.value == '1', "a is 1");
    row_release(&t.secondary_lock.request.row);
    sim_kv_destroy(t.kv);
}
const struct scenario scenario_late_lock_after_commit = {
    "late_lock_after_commit",
    "a duplicate lock request of a committed transaction arrives after a later write", 5,
    late_lock_after_commit};
