/* Hands the calls of a run to the simulator's linearizability checker, and explains what the checker finds. */
#include <inttypes.h>

#include "course/raft/judge.h"
#include "course/testbed/timeline.h"
#include "sim/check/check_history.h"
#include "sim/describe.h"

static void append_call(struct history *history, const struct call *call)
{
    static const uint8_t outcomes[] = {
        [CALL_PENDING] = HISTORY_UNKNOWN, [CALL_SUCCEEDED] = HISTORY_OK, [CALL_REFUSED] = HISTORY_REFUSED};
    const struct call_request *request = &call->request;
    struct history_op op = {.start_ns = call->began,
                            .end_ns = call->ended,
                            .value = HISTORY_ABSENT,
                            .kind = request->operation == CALL_PUT ? HISTORY_PUT : HISTORY_GET,
                            .outcome = outcomes[call->state],
                            .strict = true};
    KV_ASSERT(history_key(history, bytes_of(&request->key, sizeof request->key), &op.key) == KV_OK);
    if (request->value)
        KV_ASSERT(history_value(history, bytes_of(&request->value, sizeof request->value), &op.value) ==
                  KV_OK);
    KV_ASSERT(history_append(history, &op) == KV_OK);
}

static void describe_call(const struct call *call, struct buf *out)
{
    text_printf(out, "\n  At %" PRIu64 " ms, n%u (in term %" PRIu64 ") received %s, and ",
                call->began_us / US_PER_MS, call->node, facts_of(call)->term, call_describe(call).text);
    if (call->state != CALL_SUCCEEDED)
        text_printf(out, "%s.", call->state == CALL_REFUSED ? "refused it" : "did not answer");
    else if (call->request.operation == CALL_PUT)
        text_printf(out, "acknowledged it at %" PRIu64 " ms.", call->ended_us / US_PER_MS);
    else
        text_printf(out, "returned %" PRIu64 " at %" PRIu64 " ms.", call->request.value,
                    call->ended_us / US_PER_MS);
}

/* The operations of a proof are sorted by their start, and the last get is the one that has missed a put. */
static enum violation diagnose(const struct check_violation *proof)
{
    enum violation violation = NOT_LINEARIZABLE;
    for (uint32_t i = 0; i < proof->count && proof->rule != CHECK_LINEAR_NOBODY; i++) {
        const struct call *call = &judge.calls[proof->ops[i]];
        if (call->request.operation == CALL_GET)
            violation = facts_of(call)->index ? NOT_LINEARIZABLE : facts_of(call)->suspect;
        else if (!facts_of(call)->index)
            return EARLY_REPLY;
    }
    return violation;
}

static void fail_by(const struct check_violation *proof)
{
    struct buf calls = {0};
    for (uint32_t i = 0; i < proof->count; i++) {
        describe_call(&judge.calls[proof->ops[i]], &calls);
        timeline_highlight_call(&judge.calls[proof->ops[i]]);
    }
    judge_fail(diagnose(proof), "The answers are not linearizable: %s.%s",
               proof->rule == CHECK_LINEAR_ABSENT ? "a get returned 0 after the key had been written"
                                                  : check_rule_text(proof->rule),
               (const char *)calls.data);
    buf_deinit(&calls);
}

void judge_history(void)
{
    if (judge.violation || !consensus.unchecked_answers)
        return;
    consensus.unchecked_answers = 0;
    struct history history;
    struct check_report report;
    history_init(&history, RAFT_REQUESTS_MAX);
    for (uint32_t i = 0; i < judge.call_count; i++)
        append_call(&history, &judge.calls[i]);
    KV_ASSERT(history_sort(&history) == KV_OK);
    KV_ASSERT(check_linear(&history, &(struct check_options){.blank = true}, &report) == KV_OK);
    if (report.found)
        fail_by(&report.shown[0]);
    history_deinit(&history);
}
