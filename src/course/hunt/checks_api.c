/* Implements hunt.h with the simulator's scenario functions, and rejects calls that make no sense. */
#include <stdio.h>

#include "course/harness/check.h"
#include "course/harness/steps.h"
#include "course/hunt/checks.h"
#include "course/hunt/hunt.h"
#include "sim/run_internal.h"

#define TEXT_MAX     20u
#define STEPS_MAX    100u
#define SLEEP_MAX_MS 120000
#define TIMEOUT_MS   2000u

/* An invalid call has the same hint in every check. */
#define CHECK_CALL(condition, ...) ((condition) ? (void)0 : (blame_call(), check_fail(__VA_ARGS__)))

static enum expectations expectations;

static struct hunt_run {
    struct run *run;
    struct hunt_usage usage;
    int slept_ms;
    uint32_t value_count;
    char values[STEPS_MAX][TEXT_MAX + 1];
} current;

static void play(struct run *run)
{
    current = (struct hunt_run){.run = run};
    check_steps_clear();
    hunt_scenario();
}

const struct scenario *hunt_as_scenario(enum expectations wanted)
{
    static const struct scenario scenario = {"hunt", "your steps run on the correct store", HUNT_NODES, play};
    expectations = wanted;
    return &scenario;
}

struct hunt_usage hunt_usage(void)
{
    return current.usage;
}

static void blame_call(void)
{
    check_hint("Correct that call first. hunt.h describes each function and its arguments.");
    check_withdraw_diagram("the scenario stopped at an invalid call");
}

static void count_step(uint32_t *counter)
{
    CHECK_CALL(current.usage.operations + current.usage.faults < STEPS_MAX,
               "The scenario has more than %u steps. Test one idea at a time.", STEPS_MAX);
    ++*counter;
}

static uint32_t valid_node(const char *function, int node)
{
    CHECK_CALL(node >= 1 && node <= HUNT_NODES, "%s got the node %d. The nodes are numbered 1 to %d.",
               function, node, HUNT_NODES);
    return (uint32_t)node;
}

static uint32_t fault_at(const char *function, int node)
{
    count_step(&current.usage.faults);
    return valid_node(function, node);
}

static void check_ms(const char *function, int ms, int min, int max)
{
    CHECK_CALL(ms >= min && ms <= max, "%s got %d ms. The allowed range is %d to %d.", function, ms, min,
               max);
}

static void check_length(const char *function, const char *what, const char *text)
{
    CHECK_CALL(text && text[0] && strlen(text) <= TEXT_MAX,
               "%s got the %s \"%.40s\". A %s has 1 to %u bytes.", function, what, text ? text : "", what,
               TEXT_MAX);
}

int hunt_node(const char *key, int position)
{
    uint32_t nodes[PREFERENCE_MAX];
    check_length(__func__, "key", key);
    uint32_t count = places_of(current.run, key, nodes);
    CHECK_CALL(position >= 0 && (uint32_t)position < count,
               "hunt_node got the position %d. The positions are 0 to %u.", position, count - 1);
    return (int)nodes[position];
}

static void remember_value(const char *function, const char *value)
{
    check_length(function, "value", value);
    for (uint32_t i = 0; i < current.value_count; i++)
        CHECK_CALL(
            strcmp(current.values[i], value) != 0,
            "The value \"%s\" is put twice. Every put must write a different value, or the checkers cannot "
            "tell which put a get saw.",
            value);
    memcpy(current.values[current.value_count++], value, strlen(value) + 1);
}

static enum hunt_status status_of(const struct workload_answer *answer)
{
    if (answer->status == KV_OK)
        return HUNT_OK;
    return answer->status == KV_E_NOT_FOUND ? HUNT_NOT_FOUND : answer->unknown ? HUNT_UNKNOWN : HUNT_FAILED;
}

static struct hunt_result perform(const char *function, int coordinator, struct workload_ask ask)
{
    static const char *const statuses[] = {"HUNT_OK", "HUNT_NOT_FOUND", "HUNT_FAILED", "HUNT_UNKNOWN"};
    struct run *run = current.run;
    count_step(&current.usage.operations);
    ask.via = sim_setup(run->sim, valid_node(function, coordinator))->name;
    ask.timeout_ms = TIMEOUT_MS;
    check_length(function, "key", ask.key);
    if (ask.kind == HISTORY_PUT)
        remember_value(function, ask.value);
    uint64_t began_us = sim_now_us(run->sim);
    workload_ask(run->workload, &ask, &run->answer);
    while (!run->answer.done)
        sim_run(run->sim, 1000);
    struct hunt_result result = {.status = status_of(&run->answer)};
    current.usage.hindrances += result.status == HUNT_FAILED || result.status == HUNT_UNKNOWN;
    if (ask.kind == HISTORY_GET && result.status == HUNT_OK)
        (void)snprintf(result.value, sizeof result.value, "%s", (const char *)run->answer.value.data);
    char value[TEXT_MAX + sizeof " = \"\""] = "", ttl[48] = "";
    if (ask.kind == HISTORY_PUT)
        (void)snprintf(value, sizeof value, " = \"%s\"", ask.value);
    if (ask.ttl_ms)
        (void)snprintf(ttl, sizeof ttl, " with a TTL of %llu ms", (unsigned long long)ask.ttl_ms);
    check_step("%s %s of \"%s\"%s%s through node %d: %s%s%s after %llu ms", ask.strict ? "strict" : "sloppy",
               function, ask.key, value, ttl, coordinator, statuses[result.status],
               result.value[0] ? " " : "", result.value,
               (unsigned long long)((sim_now_us(run->sim) - began_us) / 1000));
    return result;
}

enum hunt_status hunt_put(int coordinator, const char *key, const char *value, enum hunt_quorum quorum)
{
    struct workload_ask ask = {
        .kind = HISTORY_PUT, .key = key, .value = value, .strict = quorum == HUNT_STRICT};
    return perform(__func__, coordinator, ask).status;
}

enum hunt_status hunt_put_expiring(int coordinator, const char *key, const char *value, int ttl_ms)
{
    check_ms(__func__, ttl_ms, 1, 60000);
    struct workload_ask ask = {
        .kind = HISTORY_PUT, .key = key, .value = value, .strict = true, .ttl_ms = (uint64_t)ttl_ms};
    return perform(__func__, coordinator, ask).status;
}

enum hunt_status hunt_delete(int coordinator, const char *key, enum hunt_quorum quorum)
{
    struct workload_ask ask = {.kind = HISTORY_DEL, .key = key, .strict = quorum == HUNT_STRICT};
    return perform(__func__, coordinator, ask).status;
}

struct hunt_result hunt_get(int coordinator, const char *key, enum hunt_quorum quorum)
{
    struct workload_ask ask = {.kind = HISTORY_GET, .key = key, .strict = quorum == HUNT_STRICT};
    return perform(__func__, coordinator, ask);
}

void hunt_crash(int node)
{
    uint32_t target = fault_at(__func__, node);
    CHECK_CALL(sim_node(current.run->sim, target), "hunt_crash got node %d, which is already down.", node);
    check_step("node %d crashes", node);
    crash(current.run, target);
}

void hunt_restart(int node)
{
    uint32_t target = fault_at(__func__, node);
    CHECK_CALL(!sim_node(current.run->sim, target),
               "hunt_restart got node %d, which is running. Crash it first.", node);
    check_step("node %d restarts", node);
    start(current.run, target);
}

void hunt_isolate(int node)
{
    uint32_t target = fault_at(__func__, node);
    check_step("node %d is isolated", node);
    for (uint32_t other = 1; other <= HUNT_NODES; other++)
        if (other != target)
            cut(current.run, target, other);
}

void hunt_delay(int from, int ms)
{
    uint32_t sender = fault_at(__func__, from);
    check_ms(__func__, ms, 1, 10000);
    current.usage.hindrances++;
    check_step("messages from node %d take %d ms", from, ms);
    for (uint32_t to = 1; to <= HUNT_NODES; to++) {
        struct sim_link *link = link_of(current.run, sender, to);
        if (to != sender)
            link->delay_min_us = link->delay_max_us = (uint64_t)ms * 1000;
    }
}

void hunt_heal(void)
{
    count_step(&current.usage.faults);
    check_step("the network heals");
    heal(current.run);
}

void hunt_slow_disk(int node, int ms)
{
    uint32_t target = fault_at(__func__, node);
    check_ms(__func__, ms, 0, 10000);
    check_step("the disk of node %d takes up to %d ms", node, ms);
    current.usage.hindrances += ms != 0;
    slow_disk(current.run, target, (uint64_t)ms);
}

void hunt_fill_disk(int node, bool full)
{
    uint32_t target = fault_at(__func__, node);
    check_step("the disk of node %d is %s", node, full ? "full" : "no longer full");
    fill_disk(current.run, target, full);
}

void hunt_shift_clock(int node, int ms)
{
    uint32_t target = fault_at(__func__, node);
    check_ms(__func__, ms, -60000, 60000);
    check_step("the clock of node %d is off by %d ms", node, ms);
    current.usage.clock_shifts += ms != 0;
    shift_clock(current.run, target, ms);
}

void hunt_sleep(int ms)
{
    check_ms(__func__, ms, 0, SLEEP_MAX_MS);
    current.slept_ms += ms;
    CHECK_CALL(current.slept_ms <= SLEEP_MAX_MS, "The scenario sleeps for more than %d ms in all.",
               SLEEP_MAX_MS);
    check_aside("%d ms pass", ms);
    rest(current.run, (uint64_t)ms);
}

void hunt_expect(bool condition, const char *what)
{
    what = what ? what : "(no description)";
    check_aside("expect: %.100s: %s", what, condition ? "true" : "FALSE");
    if (expectations == EXPECTATIONS_COUNT)
        expect(current.run, condition, what);
}
