/* The simulator's own checkers judge every answer, so a scenario states only the outcome. */
#include "course/vectors/checks.h"

#include "course/harness/check.h"
#include "sim/run_internal.h"

#define ALICE 1u
#define BOB   2u

/* Returns the values that the operation wrote or read, as a set of bits. */
static uint64_t perform(struct run *r, uint32_t client, enum plan_verb verb, uint32_t via)
{
    struct plan_step step = {
        .action = PLAN_MERGEABLE, .key = "cart-0", .client = client, .verb = verb, .via = via};
    struct mergeable_answer answer = mergeable_await(run_mergeable(r), &step);
    expect(r, answer.status == KV_OK, "every read and write of the cart succeeds");
    return answer.items;
}

static void partitioned_cart(struct run *r)
{
    perform(r, ALICE, VERB_BLIND, 0);
    perform(r, ALICE, VERB_READ, 0);
    perform(r, BOB, VERB_READ, 0);
    split(r, 1u << 1 | 1u << 2);
    clients_reach(r, UINT32_MAX);
    rest(r, 20000);
    uint64_t both = perform(r, ALICE, VERB_WRITE, 1);
    both |= perform(r, BOB, VERB_WRITE, 3);
    heal(r);
    rest(r, 30000);
    expect(r, perform(r, ALICE, VERB_READ, 0) == both,
           "the healed cart has the values of Alice and Bob, and no others");
    uint64_t resolved = perform(r, ALICE, VERB_WRITE, 0);
    expect(r, perform(r, BOB, VERB_READ, 0) == resolved,
           "a write with the context of that read replaces both siblings");
    perform(r, ALICE, VERB_READ, 0);
    both = perform(r, ALICE, VERB_WRITE, 1);
    both |= perform(r, BOB, VERB_WRITE, 1);
    expect(r, perform(r, ALICE, VERB_READ, 0) == both,
           "two writes with the same context at the same replica both remain");
}
const struct scenario scenario_partitioned_cart = {
    "partitioned_cart", "Alice and Bob change the same cart on two sides of a network partition", 5,
    partitioned_cart};

static void stale_replica(struct run *r)
{
    perform(r, ALICE, VERB_BLIND, 3);
    rest(r, 1000);
    crash(r, 3);
    rest(r, 20000);
    perform(r, ALICE, VERB_READ, 1);
    uint64_t replacement = perform(r, ALICE, VERB_WRITE, 1);
    fill_disk(r, 3, true); /* Otherwise a hint would repair n3 before any read has merged its value. */
    start(r, 3);
    expect_alive(r, 3, 15000);
    hold(r, 2);
    expect(r, perform(r, BOB, VERB_READ, 1) == replacement, "a read that asks n3 omits the replaced value");
    resume(r, 2);
    fill_disk(r, 3, false);
    rest(r, 30000);
    expect(r, perform(r, BOB, VERB_READ, 3) == replacement,
           "the value that n3 kept while it was down does not return");
}
const struct scenario scenario_stale_replica = {
    "stale_replica", "a value is replaced while one of its replicas is down", 3, stale_replica};

void simulate_faults(void)
{
    struct run_size size = run_default_size(WORKLOAD_CAUSAL);
    check_simulate(
        (struct run_config){.workload = WORKLOAD_CAUSAL,
                            .ops = size.ops,
                            .seconds = size.seconds,
                            .classes = FAULT_BIT(CRASH) | FAULT_BIT(PARTITION) | FAULT_BIT(DELAY)});
}
