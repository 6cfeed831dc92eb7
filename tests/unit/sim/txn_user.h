/* A client that runs transactions on a simulated cluster of five nodes, in which "a" is 1 and "b" is 2. */
#ifndef TESTS_UNIT_TXN_USER_H
#define TESTS_UNIT_TXN_USER_H

#include "unit/sim/sim_support.h"

#include <stdio.h>

#include "client/session/session.h"
#include "client/txn/txn_runner.h"
#include "sim/world/kv.h"

enum { NODES = 5, KEPT = 4 };

#define KEY(text)       {(text), sizeof(text) - 1}
#define PUT(name, text) {.key = KEY(name), .value = (text), .value_len = sizeof(text) - 1}
#define REMOVE(name)    {.key = KEY(name), .remove = true}
#define LIST(type, field, count, ...) \
    .field = (const type[]){__VA_ARGS__}, .count = sizeof(const type[]){__VA_ARGS__} / sizeof(type)
#define IF(...)     LIST(struct kv_txn_condition, conditions, condition_count, __VA_ARGS__)
#define READS(...)  LIST(struct kv_key, reads, read_count, __VA_ARGS__)
#define WRITES(...) LIST(struct kv_txn_write, writes, write_count, __VA_ARGS__)
#define TXN(...)    (&(struct kv_txn){__VA_ARGS__})

struct user {
    struct sim *sim;
    struct sim_kv *kv;
    struct kv_session *session;
    struct kv_request request;
    uint32_t pending, failed, steps;
    struct kv_txn_result last; /* Its pointers are invalid; the next fields are copies. */
    struct kv_txn_entry reads[KEPT];
    struct kv_stamp versions[KEPT];
    char values[100], actual[32], message[600];
};

static inline void on_txn(const struct kv_txn_result *r, void *arg)
{
    struct user *u = arg;
    size_t len = 0;
    u->pending--;
    u->failed += r->status != KV_OK;
    u->last = *r;
    u->values[0] = '\0';
    for (uint32_t i = 0; i < r->read_count && i < KEPT; i++) {
        const struct kv_txn_entry *e = &r->reads[i];
        u->reads[i] = *e;
        len += (size_t)snprintf(u->values + len, sizeof u->values - len, "%s%.*s%s", i ? "," : "",
                                (int)(e->value_len < 16 ? e->value_len : 16), (const char *)e->value,
                                e->found ? "" : "-");
    }
    for (uint32_t i = 0; i < r->version_count && i < KEPT; i++)
        u->versions[i] = r->versions[i];
    (void)snprintf(u->actual, sizeof u->actual, "%.*s", (int)r->actual.value_len,
                   (const char *)r->actual.value);
    (void)snprintf(u->message, sizeof u->message, "%s", r->message);
}

static inline void on_single(const struct kv_result *r, void *arg)
{
    struct user *u = arg;
    u->pending--;
    u->failed += r->status != KV_OK;
}

static inline bool is_idle(struct sim *s, void *user)
{
    return ((struct user *)user)->pending == 0;
}

static inline void submit(struct user *u, struct client_order order)
{
    order.session = u->session;
    order.request = &u->request;
    order.arg = u;
    u->pending++;
    assert_int_equal(sim_kv_submit(u->kv, &order), KV_OK);
}

static inline void begin(struct user *u, const struct kv_txn *txn)
{
    submit(u, (struct client_order){.op = CLIENT_TXN, .txn = txn, .callback.txn = on_txn});
}

static inline int await(struct user *u)
{
    expect(u->sim, sim_run_until(u->sim, is_idle, u, 60 * SECOND_US));
    return u->last.status;
}

static inline int run(struct user *u, const struct kv_txn *txn)
{
    u->steps = 0;
    begin(u, txn);
    return await(u);
}

static inline const char *snapshot(struct user *u)
{
    assert_int_equal(run(u, TXN(READS(KEY("a"), KEY("b"), KEY("c")))), KV_OK);
    return u->values;
}

static inline void count_step(const struct message *m, void *user)
{
    ((struct user *)user)->steps++;
}

static inline void connect(struct user *u)
{
    u->kv = sim_kv_create(u->sim);
    sim_kv_tap(u->kv, count_step, u);
}

static inline int set_up(void **state)
{
    static struct user u;
    u = (struct user){.sim = cluster(1, NODES)};
    connect(&u);
    *state = &u;
    return run(&u, TXN(WRITES(PUT("a", "1"), PUT("b", "2"))));
}

static inline int tear_down(void **state)
{
    struct user *u = *state;
    sim_kv_destroy(u->kv);
    session_unref(u->session);
    sim_destroy(u->sim);
    return 0;
}

static inline bool has_sent_second_lock(struct sim *s, void *user)
{
    return ((struct user *)user)->steps == 2;
}

#define TXN_TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

#endif
