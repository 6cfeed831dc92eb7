/* Measures one of the student's three designs. All get the same requests and the same faults, as far as they have the nodes.
 * Each note has a name and a number of hundredths; scripts/lab/contrast.py knows what the names mean. */
#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>

#include "course/dynamo/rules.h"
#include "course/harness/check.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

#define NODES       6u
#define LARGE_NODES 12u
#define KINDS_MAX   99u
#define NEAR_SIDE   (N1 | N2 | N3) /* of a network partition */
#define KEYS        60u            /* Each half of a network partition gets half of them. */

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
    PERFORM(SPLIT, NEAR_SIDE);
    uint32_t answered = PERFORM(PUTS, NEAR_SIDE, .amount = KEYS / 2);
    if (rules.lesson >= RING)
        answered += PERFORM(PUTS, ALL & ~NEAR_SIDE, .key = KEYS / 2, .amount = KEYS / 2);
    note("partition", UINT64_C(100) * answered, KEYS);
    PERFORM(SETTLE, ALL);
}

/* Returns the calls of a step, one for each key. */
static const struct call *request_all_keys(uint32_t verb, uint32_t nodes, uint32_t first_key)
{
    const struct call *calls = &judge.calls[judge.call_count];
    PERFORM(verb, nodes, .key = first_key, .amount = KEYS);
    KV_ASSERT(calls + KEYS == &judge.calls[judge.call_count]);
    return calls;
}

/* Notes the share of the acknowledged puts for which the get has returned something else. */
static void note_missed(const char *name, const struct call *puts, const struct call *gets)
{
    uint64_t acknowledged = 0, missed = 0;
    for (uint32_t i = 0; i < KEYS; i++) {
        if (puts[i].state != CALL_SUCCEEDED)
            continue;
        acknowledged++;
        missed += gets[i].state == CALL_SUCCEEDED && gets[i].request.value != puts[i].request.value;
    }
    note(name, 100 * missed, acknowledged ? acknowledged : 1);
}

/* One side overwrites keys that have a history, and the other side reads them. Only the hub's side can reach a hub. */
static void measure_consistency(void)
{
    PERFORM(SPLIT, NEAR_SIDE);
    const struct call *puts = request_all_keys(PUTS, NEAR_SIDE, 0);
    note_missed("stale_gets", puts, request_all_keys(GETS, ALL & ~NEAR_SIDE, 0));
    PERFORM(SETTLE, ALL);
    note_missed("lost_puts", puts, request_all_keys(GETS, ALL, 0));
}

static void measure_lost_disks(void)
{
    const struct call *puts = request_all_keys(PUTS, ALL, KEYS);
    hosts_each (host, ALL)
        PERFORM(WIPE, NODE(host->id));
    const struct call *gets = request_all_keys(GETS, ALL, KEYS);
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

static void note_disks(uint32_t keys)
{
    uint64_t fullest = 0, total = 0;
    hosts_each (host, ALL) {
        fullest = host->usage.disk_bytes > fullest ? host->usage.disk_bytes : fullest;
        total += host->usage.disk_bytes;
    }
    note("all_disks", total, keys);
    note("fullest_disk", fullest, keys);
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
        note_disks(LOAD_KEYS);
        PERFORM(COUNT, ALL);
        PERFORM(WAIT, ALL, .amount = SETTLE_MS);
        note("idle", messages_sent(), SETTLE_MS / 1000);
    }
    testbed_deinit();
}

/* A label may go on with a key or a number. Its kind is its first word, in any script. */
static struct bytes kind_of(const struct mark *send)
{
    size_t length = 0;
    for (const char *c = send->text; isalpha((unsigned char)*c) || *c == '_' || *c == '-' || *c & 0x80; c++)
        length++;
    return bytes_of(send->text, length);
}

static void note_kinds_of_message(void)
{
    struct bytes kinds[KINDS_MAX];
    uint32_t kind_count = 0, mark_count;
    const struct mark *marks = timeline_marks(&mark_count);
    for (uint32_t i = 0; i < mark_count && kind_count < KINDS_MAX; i++) {
        if (marks[i].type != MARK_SEND)
            continue;
        kinds[kind_count] = kind_of(&marks[i]);
        uint32_t first = 0;
        while (!bytes_eq(kinds[first], kinds[kind_count]))
            first++;
        kind_count += first == kind_count;
    }
    note("kinds", kind_count, 1);
}

void measure_design(enum lesson lesson)
{
    timeline_enable();
    measure_load(lesson, NODES);
    measure_load(lesson, LARGE_NODES);
    begin(lesson, NODES);
    measure_deaths("no_fault", 0);
    measure_deaths("first_down", N1);
    if (lesson != ONE_SERVER) {
        measure_deaths("other_down", N2);
        measure_deaths("three_down", N2 | N3 | N4);
    }
    measure_consistency();
    measure_partition();
    measure_lost_disks();
    note_kinds_of_message();
    testbed_deinit();
}
