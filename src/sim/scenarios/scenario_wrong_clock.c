/* A scenario in which the nodes start one by one after an outage, and one wall clock is wrong. */
#include <stdio.h>
#include <string.h>

#include "sim/run_internal.h"
#include "sim/scenarios/writer.h"

#define TTL_MS    60000u
#define MARGIN_MS 1000u /* The nodes agree on the time within half a second, and a read takes time. */
#define KEYS_MAX  256u
#define WRITERS   3u

/* A key whose TTL began after `sent_us`. */
struct expiring_key {
    char name[16];
    uint64_t sent_us;
    bool written;
};

struct expiring_keys {
    struct expiring_key items[KEYS_MAX];
    uint32_t count;
    struct writer writers[WRITERS];
};

/* Each writer has its own kind of write: a put, a conditional write, or a transaction. */
static void begin_write(struct writer *w, uint32_t kind, const char *key)
{
    struct kv_update set = {.value = "v", .value_len = 1, .ttl_ms = TTL_MS};
    struct kv_txn_write writes[] = {
        {.key = {key, strlen(key)}, .value = "v", .value_len = 1, .ttl_ms = TTL_MS},
        {.key = {"other", 5}, .value = "v", .value_len = 1}};
    if (kind == 2) {
        writer_begin_txn(w, &(struct kv_txn){.writes = writes, .write_count = 2},
                         &(struct kv_request){.timeout_ms = 2000});
        return;
    }
    struct client_order order = {.op = kind ? CLIENT_UPDATE : CLIENT_PUT,
                                 .key = bytes_str(key),
                                 .value = bytes_str("v"),
                                 .update = kind ? &set : NULL,
                                 .request = &(struct kv_request){.ttl_ms = kind ? 0 : TTL_MS},
                                 .callback.result = writer_on_result,
                                 .arg = w};
    w->busy = true;
    KV_ASSERT(sim_kv_submit(w->kv, &order) == KV_OK);
}

/* The node `starting`, if any, starts while the writes are under way. Returns the number of writes that have succeeded. */
static uint32_t write_keys(struct run *r, struct expiring_keys *all, uint32_t starting)
{
    struct expiring_key *keys = &all->items[all->count];
    uint32_t written = 0;
    KV_ASSERT(all->count + WRITERS <= KEYS_MAX);
    if (starting) {
        start(r, starting);
        sim_run(r->sim, prng_below(sim_prng(r->sim), 5000));
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        (void)snprintf(keys[i].name, sizeof keys[i].name, "key-%u", all->count++);
        keys[i].sent_us = sim_now_us(r->sim);
        begin_write(&all->writers[i], i, keys[i].name);
    }
    for (uint32_t i = 0; i < WRITERS; i++) {
        keys[i].written = writer_await(r, &all->writers[i]) == KV_OK;
        written += keys[i].written;
    }
    return written;
}

static void expect_full_ttls(struct run *r, const struct expiring_keys *all)
{
    for (const struct expiring_key *key = all->items; key < all->items + all->count; key++) {
        uint64_t due_us = key->sent_us + (TTL_MS - MARGIN_MS) * UINT64_C(1000);
        if (!key->written || sim_now_us(r->sim) > due_us + MARGIN_MS * UINT64_C(250))
            continue;
        if (sim_now_us(r->sim) < due_us)
            sim_run(r->sim, due_us - sim_now_us(r->sim));
        expect(r, is_read_as(r, 1, KV_STRICT, key->name, "v"), "a key lives until its TTL ends");
    }
}

static void shuffle(struct prng *dice, uint32_t *nodes, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        uint32_t other = (uint32_t)prng_below(dice, i + 1);
        nodes[i] = other < i ? nodes[other] : 0;
        nodes[other] = i + 1;
    }
}

static void renew_writers(struct run *r, struct expiring_keys *all)
{
    for (struct writer *w = all->writers; w < all->writers + WRITERS; w++) {
        if (w->kv)
            sim_kv_destroy(w->kv);
        w->kv = sim_kv_create(r->sim);
    }
}

/* The seed chooses the order of the starts, the wrong clock, its error, the length of the outage, and whether the clients outlive it. */
static void start_with_wrong_clock(struct run *r)
{
    static const int64_t ERRORS_MS[] = {-86400000, -60000, -3000, 3000, 60000, 86400000};
    struct prng *dice = sim_prng(r->sim);
    struct expiring_keys all = {0};
    uint32_t order[SIM_NODES_MAX] = {0};
    shuffle(dice, order, r->founders);
    rest(r, 3000);
    renew_writers(r, &all);
    expect(r, write_keys(r, &all, 0) == WRITERS, "keys get a TTL before the outage");
    for (uint32_t i = 0; i < r->founders; i++)
        power_cut(r, order[i]);
    rest(r, 2000 + prng_below(dice, 20000));
    int64_t error_ms = ERRORS_MS[prng_below(dice, 6)]; /* Compilers evaluate arguments in different orders. */
    shift_clock(r, order[prng_below(dice, 3)], error_ms);
    if (prng_below(dice, 4))
        renew_writers(r, &all);
    for (uint32_t i = 0; i < r->founders; i++) {
        (void)write_keys(r, &all, order[i]);
        for (uint32_t pauses = (uint32_t)prng_below(dice, 4); pauses > 0; pauses--) {
            rest(r, 1000);
            (void)write_keys(r, &all, 0);
        }
        if (i == 1) {
            rest(r, 3000);
            expect_put(r, "plain", "two nodes take writes without a TTL", false);
        }
    }
    rest(r, 3000);
    expect(r, write_keys(r, &all, 0) == WRITERS, "keys get a TTL when all nodes run");
    expect_full_ttls(r, &all);
    for (uint32_t i = 0; i < WRITERS; i++)
        sim_kv_destroy(all.writers[i].kv);
}

static void wrong_clock_of_three(struct run *r)
{
    start_with_wrong_clock(r);
}
SCENARIO(wrong_clock_of_three, 3, "three nodes start one by one; one wrong wall clock ends no TTL early");

static void wrong_clock_of_five(struct run *r)
{
    start_with_wrong_clock(r);
}
SCENARIO(wrong_clock_of_five, 5, "five nodes start one by one; one wrong wall clock ends no TTL early");
