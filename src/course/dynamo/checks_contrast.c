/* Measures one of the student's three designs. All get the same requests and the same faults, as far as they have the nodes.
 * Each note has a name and a number of hundredths; scripts/lab/contrast.py knows what the names mean. */
#include <inttypes.h>
#include <stdio.h>

#include "course/dynamo/rules.h"
#include "course/harness/check.h"
#include "course/testbed/assignment.h"

#define NODES       6u
#define LARGE_NODES 12u
#define KEYS        60u /* Each half of a network partition gets half of them. */

static void note(const char *name, uint64_t count, uint64_t per)
{
    char text[64];
    snprintf(text, sizeof text, "%s %" PRIu64, name, 100 * count / per);
    check_note(text);
}

static void begin(enum lesson lesson, uint32_t nodes)
{
    rules_begin(
        &(struct script){.stage = lesson, .nodes = lesson == ONE_SERVER ? 1 : nodes, .seed = check_seed()});
    rules.only_measures = true;
}

/* Returns how many of the step's requests were answered in time. */
static uint32_t perform(struct script_step step)
{
    uint32_t first = judge.call_count, answered = 0;
    step.salt = first;
    rules_resolve(&step);
    rules_perform(NULL, &step, NULL);
    if (judge.violation)
        script_fail();
    for (uint32_t i = first; i < judge.call_count; i++)
        answered += judge.calls[i].state == CALL_SUCCEEDED;
    return answered;
}

#define PERFORM(action, ...) perform((struct script_step){.verb = action, .who = __VA_ARGS__})

static void measure_deaths(const char *name, uint32_t victims)
{
    PERFORM(CRASH, victims);
    note(name, UINT64_C(100) * PERFORM(PUTS, ALL, .amount = KEYS), KEYS);
    PERFORM(SETTLE, ALL);
}

/* Half of the clients are on each side, and can reach only the nodes there. */
static void measure_partition(void)
{
    const uint32_t near = N1 | N2 | N3;
    PERFORM(SPLIT, near);
    uint32_t answered = PERFORM(PUTS, near, .amount = KEYS / 2);
    if (rules.lesson >= RING)
        answered += PERFORM(PUTS, ALL & ~near, .key = KEYS / 2, .amount = KEYS / 2);
    note("partition", UINT64_C(100) * answered, KEYS);
    PERFORM(SETTLE, ALL);
}

static void measure_lost_disks(void)
{
    const struct call *puts = &judge.calls[judge.call_count];
    PERFORM(PUTS, ALL, .key = KEYS, .amount = KEYS);
    hosts_each (host, ALL)
        PERFORM(WIPE, NODE(host->id));
    const struct call *gets = &judge.calls[judge.call_count];
    PERFORM(GETS, ALL, .key = KEYS, .amount = KEYS);
    uint64_t found = 0;
    for (uint32_t i = 0; i < KEYS; i++)
        found += gets[i].state == CALL_SUCCEEDED && gets[i].request.value == puts[i].request.value;
    note("lost_disks", 100 * found, KEYS);
}

static uint64_t messages_sent(void)
{
    uint64_t sent = 0;
    hosts_each (host, ALL)
        sent += host->usage.sent;
    return sent;
}

static uint64_t most_received(void)
{
    uint64_t most = 0;
    hosts_each (host, ALL)
        most = host->usage.received > most ? host->usage.received : most;
    return most;
}

static void note_fullest_disk(void)
{
    uint64_t fullest = 0, total = 0;
    hosts_each (host, ALL) {
        fullest = host->usage.disk_bytes > fullest ? host->usage.disk_bytes : fullest;
        total += host->usage.disk_bytes;
    }
    if (total)
        note("fullest", 100 * fullest, total);
}

static void measure_load(enum lesson lesson, uint32_t nodes)
{
    enum { LOAD_KEYS = 2 * KEYS, REQUESTS = 2 * LOAD_KEYS };
    begin(lesson, nodes);
    uint32_t answered = PERFORM(PUTS, ALL, .amount = LOAD_KEYS);
    answered += PERFORM(GETS, ALL, .amount = LOAD_KEYS);
    CHECK(answered == REQUESTS, "Without any fault, %u of %u requests were answered.", answered,
          (unsigned)REQUESTS);
    PERFORM(WAIT, ALL, .amount = 2 * DELAY_MAX_US / US_PER_MS); /* Some replicas answer after the quorum. */
    note(nodes == NODES ? "busiest" : "busiest_large", most_received(), REQUESTS);
    if (nodes == NODES) {
        note("messages", messages_sent(), REQUESTS);
        PERFORM(SETTLE, ALL);
        note_fullest_disk();
        PERFORM(COUNT, ALL);
        PERFORM(WAIT, ALL, .amount = SETTLE_MS);
        note("idle", messages_sent(), SETTLE_MS / 1000);
    }
    testbed_deinit();
}

void measure_design(enum lesson lesson)
{
    measure_load(lesson, NODES);
    measure_load(lesson, LARGE_NODES);
    begin(lesson, NODES);
    measure_deaths("no_fault", 0);
    measure_deaths("first_down", N1);
    if (lesson != ONE_SERVER) {
        measure_deaths("other_down", N2);
        measure_deaths("three_down", N2 | N3 | N4);
    }
    measure_partition();
    measure_lost_disks();
    testbed_deinit();
}
