#include "course/testbed/judge.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/hash.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"

#define FIRST_VALUE 101u /* In a report, a value should not look like a term or an index. */

/* Shuffled numbers have four digits. The stride is coprime to their count, so no number repeats. */
#define SHUFFLED_FIRST  1000u
#define SHUFFLED_COUNT  9000u
#define SHUFFLED_STRIDE 3571u

struct judge judge;

void judge_init(void)
{
    judge.violation = NO_VIOLATION;
    judge.call_count = judge.puts = 0;
    judge.counter = 0;
}

void judge_fail(uint32_t violation, const char *format, ...)
{
    if (judge.violation)
        return;
    judge.violation = violation;
    va_list args;
    va_start(args, format);
    vsnprintf(judge.evidence, sizeof judge.evidence, format, args);
    va_end(args);
}

void judge_raise(const char *traceback)
{
    const struct host *host = host_calling(__func__);
    timeline_landmark(host->id, SKETCH_DOWN, "raises %.*s", (int)strcspn(traceback, ".\n"), traceback);
    judge_fail(RAISED, "n%u raised an exception at %" PRIu64 " ms.\n%s", host->id,
               testbed.sim->now_us / US_PER_MS, traceback);
}

struct phrase call_describe(const struct call *call)
{
    struct phrase phrase;
    const struct call_request *request = &call->request;
    if (request->operation == CALL_PUT)
        snprintf(phrase.text, sizeof phrase.text, "put k%u=%" PRIu64, request->key, request->value);
    else
        snprintf(phrase.text, sizeof phrase.text, "get k%u (id %" PRIu64 ")", request->key, request->id);
    return phrase;
}

bool call_is_answered(const void *call)
{
    return ((const struct call *)call)->state != CALL_PENDING;
}

static uint64_t label_of(uint32_t serial)
{
    if (!testbed.config.shuffles)
        return serial;
    return SHUFFLED_FIRST +
           (testbed.config.seed % SHUFFLED_COUNT + (uint64_t)serial * SHUFFLED_STRIDE) % SHUFFLED_COUNT;
}

/* Shuffled values differ in length, so that a file of text can also become shorter. */
static uint64_t value_of(uint32_t serial)
{
    uint64_t label = label_of(serial);
    return testbed.config.shuffles && hash64_mix(label) % 2 ? 100 * label : label;
}

const struct call *judge_call(struct host *host, enum call_operation operation, uint32_t key)
{
    KV_ASSERT(judge.call_count < JUDGE_CALLS_MAX && key < testbed.config.keys);
    struct call *call = &judge.calls[judge.call_count++];
    struct call_request request = {.id = label_of(judge.call_count), .operation = operation, .key = key};
    if (operation == CALL_PUT)
        request.value = value_of(FIRST_VALUE + judge.puts++);
    judge.counter++;
    *call = (struct call){.request = request,
                          .state = host->state == HOST_UP ? CALL_PENDING : CALL_REFUSED,
                          .node = host->id,
                          .node_starts = host->starts,
                          .began = judge.counter,
                          .ended = judge.counter,
                          .began_us = testbed.sim->now_us};
    rules_on_call(call);
    if (call->state == CALL_PENDING) {
        timeline_call(call);
        host->usage.received++;
        host_enter(host);
        program_on_request(host, &request);
        host_leave(host);
    }
    return call;
}

struct call *judge_find(const char *function, uint64_t request_id)
{
    if (!request_id)
        return NULL;
    for (uint32_t i = judge.call_count; i-- > 0;)
        if (judge.calls[i].request.id == request_id)
            return &judge.calls[i];
    judge_fail(BROKEN_CONTRACT, "n%u called %s() with the id %" PRIu64 ", which no request has.",
               host_calling(function)->id, function, request_id);
    return NULL;
}

static void answer(const char *function, uint64_t request_id, enum call_state state, uint64_t value)
{
    struct host *host = host_calling(function);
    struct call *call = host->state == HOST_DYING ? NULL : judge_find(function, request_id);
    if (!call || call->state != CALL_PENDING || call->node != host->id || call->node_starts != host->starts)
        return;
    call->state = state;
    call->ended = ++judge.counter;
    call->ended_us = testbed.sim->now_us;
    if (call->request.operation == CALL_GET)
        call->request.value = value;
    host->outputs++;
    timeline_call(call);
    rules_on_answer(call);
}

void env_reply(uint64_t request_id, uint64_t value)
{
    answer(__func__, request_id, CALL_SUCCEEDED, value);
}

void env_refuse(uint64_t request_id)
{
    answer(__func__, request_id, CALL_REFUSED, 0);
}
