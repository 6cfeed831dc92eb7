/* Scenarios in which one node is alive, but its messages take far longer than those of the others. */
#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "sim/run_internal.h"
#include "sim/scenarios/writer.h"
#include "sim/world/look.h"

#define COUNTERS    12u
#define PAUSE_MS    300u  /* The mean time between two requests of a caller. */
#define TIMEOUT_MS  1667u /* A Python lock with a TTL of five seconds allows this much for a renewal. */
#define SURVIVED_MS 3300u /* The second attempt must succeed. */
#define NOTICED_MS  6000u
#define LATE_MS     12000u

enum lateness { LATE_FROM_PEERS = 1, LATE_TO_PEERS = 2, LATE_FROM_CLIENTS = 4, LATE_TO_CLIENTS = 8 };

/* A key that one caller increments and reads. The caller repeats a request that has failed. */
struct counter {
    struct writer writer;
    char key[16];
    bool is_pending, reads;
    uint64_t began_us, next_us;
    uint32_t added, unknown, failures;
};

static void submit(struct counter *c)
{
    static const struct kv_update ADD = {.what = KV_ADD, .number = 1};
    struct client_order order = {
        .op = c->reads ? CLIENT_GET : CLIENT_UPDATE,
        .key = bytes_str(c->key),
        .update = c->reads ? NULL : &ADD,
        .request = &(struct kv_request){.flags = c->reads ? KV_STRICT : 0, .timeout_ms = TIMEOUT_MS},
        .callback.result = writer_on_result,
        .arg = &c->writer};
    c->writer.busy = c->is_pending = true;
    KV_ASSERT(sim_kv_submit(c->writer.kv, &order) == KV_OK);
}

static void take_result(struct run *r, struct counter *c)
{
    uint64_t now_us = sim_now_us(r->sim);
    c->is_pending = false;
    expect(r, now_us - c->began_us <= SURVIVED_MS * UINT64_C(1000), "a request succeeds within two timeouts");
    if (c->writer.status != KV_OK) {
        c->failures++;
        c->unknown += !c->reads && c->writer.status == KV_E_TIMEOUT;
        submit(c);
        return;
    }
    c->added += !c->reads;
    unsigned long count = strtoul(c->writer.value, NULL, 10);
    expect(r, count >= c->added && count <= c->added + c->unknown, "each increment is applied once");
    c->reads = prng_below(sim_prng(r->sim), 3) == 0;
    c->next_us = now_us + prng_below(sim_prng(r->sim), 2 * PAUSE_MS * UINT64_C(1000));
}

/* Returns the number of requests that have failed. */
static uint32_t call_for(struct run *r, struct counter *counters, uint32_t ms)
{
    uint32_t failures = 0;
    for (; ms >= 10 && !run_failed(r); ms -= 10) {
        rest(r, 10);
        for (struct counter *c = counters; c < counters + COUNTERS; c++) {
            if (c->is_pending && !c->writer.busy)
                take_result(r, c);
            if (!c->is_pending && sim_now_us(r->sim) >= c->next_us) {
                c->began_us = sim_now_us(r->sim);
                submit(c);
            }
            failures += c->failures;
            c->failures = 0;
        }
    }
    return failures;
}

static void delay(struct run *r, uint32_t late, unsigned directions, uint64_t ms)
{
    for (uint32_t other = 0; other <= r->founders; other++) {
        if (other != late && directions & (other ? LATE_FROM_PEERS : LATE_FROM_CLIENTS))
            slow_link(r, other, late, ms);
        if (other != late && directions & (other ? LATE_TO_PEERS : LATE_TO_CLIENTS))
            slow_link(r, late, other, ms);
    }
}

/* Half of the callers share one handle, as those of a gateway do, so late answers keep arriving on its connection. */
static void create_counters(struct run *r, struct counter *counters, uint32_t proposer)
{
    uint32_t number = 0, at[PREFERENCE_MAX];
    for (uint32_t i = 0; i < COUNTERS; i++) {
        struct counter *c = &counters[i];
        *c = (struct counter){.writer.kv = i > COUNTERS / 2 ? c[-1].writer.kv : sim_kv_create(r->sim)};
        do
            (void)snprintf(c->key, sizeof c->key, "count-%u", number++);
        while (places_of(r, c->key, at) && at[0] != proposer);
    }
}

static void outlive_delay(struct run *r, unsigned directions, uint64_t ms)
{
    struct counter counters[COUNTERS];
    uint32_t late = 1 + (uint32_t)prng_below(sim_prng(r->sim), r->founders);
    /* At this distance the nodes forward conditional writes to the first replica. */
    bool is_distant = prng_below(sim_prng(r->sim), 2);
    for (uint32_t node = 1; is_distant && node <= r->founders; node++)
        delay(r, node, LATE_TO_PEERS, 10);
    rest(r, 10000);
    create_counters(r, counters, late);
    (void)call_for(r, counters, 3000);
    say(r, "the messages of n%u take %llu ms in the directions %#x", late, (unsigned long long)ms,
        directions);
    delay(r, late, directions, ms);
    say(r, "%u requests have failed at first", call_for(r, counters, NOTICED_MS));
    expect(r, call_for(r, counters, LATE_MS) == 0, "no request fails once the delay is noticed");
    heal(r);
    (void)call_for(r, counters, 3000);
    for (uint32_t i = 0; i < COUNTERS; i++)
        (void)writer_await(r, &counters[i].writer);
    for (uint32_t i = 0; i <= COUNTERS / 2; i++)
        sim_kv_destroy(counters[i].writer.kv);
}

static void proposer_is_late(struct run *r)
{
    struct prng *dice = sim_prng(r->sim);
    unsigned directions = 1 + (unsigned)prng_below(dice, 3);
    outlive_delay(r, directions, 1100 + prng_below(dice, 3000));
}
SCENARIO(proposer_is_late, 5, "the first replica answers its clients at once, but its peers seconds late");

static void proposer_is_far(struct run *r)
{
    outlive_delay(r, LATE_FROM_PEERS, 850 + prng_below(sim_prng(r->sim), 130));
}
SCENARIO(proposer_is_far, 5, "two round trips of the first replica take longer than its clients wait");

static void proposer_answers_late(struct run *r)
{
    struct prng *dice = sim_prng(r->sim);
    unsigned directions = LATE_FROM_CLIENTS + (unsigned)prng_below(dice, 12);
    outlive_delay(r, directions, 1100 + prng_below(dice, 3000));
}
SCENARIO(proposer_answers_late, 5, "the first replica's connections to its clients are seconds late");

/* No other coordinator would do better here. */
static void needed_replica_is_late(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    struct workload_ask get_all = {
        .kind = HISTORY_GET, .key = "key", .strict = true, .r = 3, .timeout_ms = 8000};
    places_of(r, "key", at);
    expect_put(r, "key", "value", true);
    delay(r, at[0], LATE_TO_PEERS, 1050 + prng_below(sim_prng(r->sim), 400));
    uint32_t answered = 0;
    for (uint32_t i = 0; i < 8; i++) {
        workload_ask(r->workload, &get_all, &r->answer);
        while (!r->answer.done)
            rest(r, 10);
        answered += r->answer.status == KV_OK;
    }
    /* Some gets fail, because such a replica is taken for dead whenever it has been silent for a second. */
    expect(r, answered >= 4, "a strict get waits for a late replica that can answer within its timeout");
}
SCENARIO(needed_replica_is_late, 5, "a strict get needs a replica whose messages take more than a second");

/* If the replicas took each other for late, each would propose by itself, and on a slow network none would finish. */
static void announcer_is_prompt(struct run *r)
{
    rest(r, 5000);
    say(r, "after a write with a quorum of one, the replicas announce that their condition has changed");
    expect(r, put_once(r, "key", "value") == KV_OK, "the put succeeds");
    for (uint32_t ms = 0; ms < 3000 && !run_failed(r); ms += 10) {
        rest(r, 10);
        for (uint32_t node = 1; node <= r->founders; node++)
            for (uint32_t peer = 1; peer <= r->founders; peer++)
                expect(r, !sim_look_takes_for_late(sim_node(r->sim, node), sim_member(r->sim, peer)),
                       "no node takes a peer for late");
    }
}
SCENARIO(announcer_is_prompt, 5, "an announcement is not mistaken for the late answer to a ping");
