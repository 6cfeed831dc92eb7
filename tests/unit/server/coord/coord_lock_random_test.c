/* Clients transfer money between accounts, while messages are reordered, requests are repeated long after their answer,
 * and clients die at any step. No transfer may be torn or lost, and each client must be told the true outcome. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "base/prng.h"
#include "unit/server/coord/lock_cluster.h"

#define SEEDS     200u
#define CLIENTS   3u
#define TRANSFERS 24u
#define LATE_MAX  256u

/* An account is the set of transfers that have touched it, so a transfer that is lost or torn shows. */
typedef uint32_t account;

enum transfer_step { READ_0, READ_1, LOCK_0, LOCK_1, COMMIT, RELEASE_1, RELEASE_0, OVER };
enum transfer_outcome { UNKNOWN, COMMITTED, NOT_COMMITTED };

struct transfer {
    uint32_t number, keys[2];
    enum transfer_step step;
    enum transfer_outcome outcome;
    uint32_t request;
    account values[2];
    struct stamp versions[2], locks[2];
};

struct run {
    struct cluster *c;
    struct prng prng;
    struct transfer transfers[TRANSFERS];
    uint32_t begun;
    struct envelope late[LATE_MAX];
    uint32_t late_count;
    uint32_t committed, resolved;
};

static bool one_in(struct run *r, uint32_t n)
{
    return prng_below(&r->prng, n) == 0;
}

static uint32_t any_node(struct run *r)
{
    return 1 + (uint32_t)prng_below(&r->prng, NODES);
}

static account account_of(const struct msg_response *reply)
{
    assert_true(reply->status == KV_OK || reply->status == KV_E_NOT_FOUND);
    return reply->row.payload ? be32_get(reply->row.payload->data) : 0;
}

static void send_step(struct run *r, struct transfer *t)
{
    uint32_t i = t->step == READ_1 || t->step == LOCK_1 || t->step == RELEASE_1;
    struct msg_request q = {.lock.txn = {1, t->number + 1}, .lock.id = t->locks[i], .lock.waits = true};
    struct buf payload = {0};
    if (t->step == LOCK_0 || t->step == LOCK_1) {
        bool present = !stamp_is_zero(t->versions[i]);
        q.update = (struct update){.what = UPDATE_LOCK,
                                   .condition = present ? UPDATE_IF_STAMP : UPDATE_IF_ABSENT,
                                   .stamp = t->versions[i]};
        q.lock.intent = LOCK_INTENT_PUT;
        q.lock.waits = !one_in(r, 4);
        q.lock.id = t->locks[0];
        q.lock.primary = i ? key_of(t->keys[0]) : (struct bytes){NULL, 0};
        assert_int_equal(buf_append_be32(&payload, t->values[i] | 1u << t->number), KV_OK);
    } else if (t->step == COMMIT) {
        q.update.what = UPDATE_COMMIT;
        struct lock_secondary secondary = {key_of(t->keys[1]), t->locks[1]};
        assert_int_equal(lock_secondary_append(&payload, secondary), KV_OK);
    } else if (t->step > COMMIT) {
        q.update.what = UPDATE_RELEASE;
        q.lock.applies = t->outcome == COMMITTED;
    }
    struct cluster *c = r->c;
    t->request =
        submit(c, one_in(r, 6) ? any_node(r) : first_home(c, t->keys[i]), t->keys[i], q, buf_bytes(&payload));
    buf_deinit(&payload);
    if (t->step >= LOCK_0 && r->late_count < LATE_MAX && one_in(r, 3)) {
        struct message copy = c->queue[c->queued - 1].message;
        copy.request.flags |= REQ_AGAIN;
        post(c, 0, any_node(r), &copy);
        r->late[r->late_count++] = take_envelope(c, c->queued - 1);
    }
    if (one_in(r, 30))
        t->step = OVER; /* The client dies, but its request still arrives. */
}

static enum transfer_step next_step(struct transfer *t, const struct msg_response *reply)
{
    bool ok = reply->status == KV_OK;
    if (t->step <= READ_1) {
        if (!ok && reply->status != KV_E_NOT_FOUND)
            return OVER;
        t->values[t->step - READ_0] = account_of(reply);
        t->versions[t->step - READ_0] = reply->row.stamp;
    } else if (t->step <= LOCK_1) {
        if (!ok)
            return RELEASE_1;
        t->locks[t->step - LOCK_0] = reply->lock.id;
        if (t->step == LOCK_1)
            t->outcome = UNKNOWN;
    } else if (t->step == COMMIT) {
        if (!ok && reply->status != KV_E_CONDITION)
            return OVER;
        t->outcome = ok ? COMMITTED : NOT_COMMITTED;
    } else if (!ok) {
        return OVER;
    }
    return t->step + 1;
}

static void run_clients(struct run *r)
{
    uint32_t active = 0;
    for (uint32_t i = 0; i < r->begun; i++) {
        struct transfer *t = &r->transfers[i];
        if (t->step != OVER && r->c->replied[t->request] &&
            (t->step = next_step(t, &r->c->replies[t->request])) != OVER)
            send_step(r, t);
        active += t->step != OVER;
    }
    if (active >= CLIENTS || r->begun == TRANSFERS)
        return;
    struct transfer *t = &r->transfers[r->begun];
    uint32_t first = (uint32_t)prng_below(&r->prng, KEYS - 1);
    *t = (struct transfer){.number = r->begun++,
                           .keys = {first, first + 1 + (uint32_t)prng_below(&r->prng, KEYS - 1 - first)},
                           .outcome = NOT_COMMITTED};
    send_step(r, t);
}

static bool is_finished(const struct run *r)
{
    for (uint32_t i = 0; i < r->begun; i++)
        if (r->transfers[i].step != OVER)
            return false;
    return r->begun == TRANSFERS && r->late_count == 0;
}

static void take_turn(struct run *r)
{
    struct cluster *c = r->c;
    if (r->late_count && one_in(r, 40)) {
        uint32_t i = (uint32_t)prng_below(&r->prng, r->late_count);
        c->queue[c->queued++] = r->late[i];
        r->late[i] = r->late[--r->late_count];
    } else if (!c->queued || one_in(r, 30)) {
        advance(c, (one_in(r, 100) ? 600 : prng_below(&r->prng, 20)) * MS);
    } else {
        deliver(c, (uint32_t)prng_below(&r->prng, c->queued));
    }
}

static void check_accounts(struct run *r)
{
    struct cluster *c = r->c;
    account accounts[KEYS];
    run_for_ms(c, 600);
    for (uint32_t key = 0; key < KEYS; key++) {
        uint32_t read =
            submit(c, first_home(c, key), key, (struct msg_request){.timeout_us = 9000000}, bytes_str(""));
        for (uint32_t ms = 0; ms < 9000 && !c->replied[read]; ms++)
            run_for_ms(c, 1);
        assert_true(c->replied[read]);
        accounts[key] = account_of(&c->replies[read]);
    }
    for (const struct transfer *t = r->transfers; t < r->transfers + TRANSFERS; t++) {
        bool applied = accounts[t->keys[0]] >> t->number & 1;
        assert_int_equal(accounts[t->keys[1]] >> t->number & 1, applied);
        assert_true(t->outcome == UNKNOWN || applied == (t->outcome == COMMITTED));
        r->committed += applied;
    }
    for (uint32_t id = 1; id <= NODES; id++)
        r->resolved += (uint32_t)updates_counters(c->nodes[id].updates).resolved_commits;
}

static void transfers_are_atomic(void **state)
{
    static struct run r;
    uint32_t committed = 0, resolved = 0;
    for (uint32_t seed = 1; seed <= SEEDS; seed++) {
        r = (struct run){.c = cluster_create(seed)};
        r.c->forgetful = seed % 2;
        prng_init(&r.prng, seed);
        for (uint32_t turn = 0; !is_finished(&r); turn++) {
            assert_true(turn < 1000000);
            run_clients(&r);
            take_turn(&r);
        }
        check_accounts(&r);
        committed += r.committed;
        resolved += r.resolved;
        cluster_destroy(r.c);
    }
    assert_true(committed > 4 * SEEDS && resolved > SEEDS / 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(transfers_are_atomic)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
