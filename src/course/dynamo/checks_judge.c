/* Judges each answer against the puts of its key.
 *
 * A get may return any put that is not superseded. A put is superseded by one that began after its acknowledgement, and that
 * was itself acknowledged outside disorder before the get began. A put without an answer may thus take effect at any time. */
#include <inttypes.h>
#include <stdio.h>

#include "course/dynamo/hints.h"
#include "course/dynamo/rules.h"
#include "course/testbed/assignment.h"
#include "course/testbed/timeline.h"
#include "sim/describe.h"

#define calls_each(it) \
    for (const struct call *(it) = judge.calls; (it) < judge.calls + judge.call_count; (it)++)

struct rules rules;

void rules_begin(const struct script *script)
{
    KV_ASSERT(script->stage >= ONE_SERVER && script->stage <= REPAIR);
    rules = (struct rules){.lesson = (enum lesson)script->stage};
    testbed_init(&(struct testbed_config){.seed = script->seed,
                                          .nodes = script->nodes,
                                          .spare_nodes = TESTBED_NODES_MAX - script->nodes,
                                          .keys = KEYS_MAX,
                                          .message_bytes = MESSAGE_BYTES,
                                          .skew_ms = SKEW_MS,
                                          .shuffles = true});
}

uint32_t blame(enum violation violation, const char *hint, const struct call *culprit)
{
    if (!judge.violation) {
        snprintf(rules.hint, sizeof rules.hint, "%s", hint);
        rules.culprit = culprit;
    }
    return violation;
}

/* ---- The faults */

uint32_t hosts_down(void)
{
    uint32_t down = 0;
    hosts_each (host, ALL)
        down |= host->state == HOST_UP ? 0 : NODE(host->id);
    return down;
}

uint32_t hosts_reached(const struct host *host)
{
    uint32_t reached = NODE(host->id), running = ~hosts_down();
    for (uint32_t before = 0; before != reached;) {
        before = reached;
        hosts_each (from, before)
            hosts_each (to, running & ~reached)
                reached |= testbed.routes[from->id][to->id].cut ? 0 : NODE(to->id);
    }
    return reached;
}

static bool is_any_link_cut(void)
{
    hosts_each (from, ALL)
        hosts_each (to, ~NODE(from->id))
            if (testbed.routes[from->id][to->id].cut)
                return true;
    return false;
}

void outage_observe(void)
{
    struct outage *outage = &rules.outage;
    outage->absent |= hosts_down();
    if (hosts_down() || (outage->link_changes && is_any_link_cut()))
        outage->last_seen_us = testbed.sim->now_us;
    else if (testbed.sim->now_us >= outage->last_seen_us + SETTLE_MS * US_PER_MS)
        outage->absent = outage->link_changes = 0;
}

bool outage_is_disorder(void)
{
    return rules.outage.link_changes || __builtin_popcount(rules.outage.absent) > 1;
}

/* ---- The answers */

static void note_faults(const struct call *call)
{
    outage_observe();
    facts_of(call)->down |= hosts_down();
    facts_of(call)->in_disorder |= outage_is_disorder();
}

void rules_on_call(const struct call *call)
{
    note_faults(call);
    facts_of(call)->chronicle = chronicle_now();
    if (call->request.operation == CALL_PUT)
        rules.last_put_us = call->began_us;
}

static bool is_of(const struct call *call, enum call_operation operation, const struct call *same_key)
{
    return call->request.key == same_key->request.key && call->request.operation == operation;
}

static bool precedes(const struct call *earlier, const struct call *later)
{
    return earlier->state == CALL_SUCCEEDED && earlier->ended < later->began;
}

/* `older` is NULL for the initial 0. */
static bool supersedes(const struct call *newer, const struct call *older)
{
    return !older || (precedes(older, newer) && !facts_of(newer)->in_disorder);
}

static uint32_t blame_get(enum violation violation, const struct call *get, const struct call *other_put)
{
    struct buf hint = {0};
    if (violation == STALE_READ)
        hint_at_stale_read(get, other_put, &hint);
    else
        hint_at_disagreement(get, other_put, &hint);
    blame(violation, (const char *)hint.data, get);
    buf_deinit(&hint);
    return violation;
}

/* `witnesses` ends with NULL. */
static void fail_by(uint32_t violation, const char *claim, const struct call *const *witnesses)
{
    struct buf text = {0};
    text_printf(&text, "%s", claim);
    for (; *witnesses; witnesses++) {
        const struct call *call = *witnesses;
        timeline_highlight_call(call);
        text_printf(&text, "\n  At %" PRIu64 " ms, n%u received %s, and ", call->began_us / US_PER_MS,
                    call->node, call_describe(call).text);
        if (call->request.operation == CALL_PUT)
            text_printf(&text, "acknowledged it");
        else
            text_printf(&text, "returned %" PRIu64, call->request.value);
        text_printf(&text, " at %" PRIu64 " ms.", call->ended_us / US_PER_MS);
    }
    judge_fail(violation, "%s", (const char *)text.data);
    buf_deinit(&text);
}

#define FAIL_BY(violation, claim, ...) \
    fail_by(violation, claim, (const struct call *const[]){__VA_ARGS__, NULL})

static void check_freshness(const struct call *get)
{
    const struct call *source = facts_of(get)->source, *missed = NULL;
    calls_each (put) {
        if (is_of(put, CALL_PUT, get) && precedes(put, get) && supersedes(put, source))
            missed = put;
    }
    if (!missed)
        return;
    uint32_t violation = blame_get(STALE_READ, get, missed);
    if (source)
        FAIL_BY(violation, "A get has returned a value that a later put had replaced.", source, missed, get);
    else
        FAIL_BY(violation, "A get has missed an acknowledged put.", missed, get);
}

static bool has_chosen_among(const struct call *get, const struct call *one, const struct call *other)
{
    return !facts_of(get)->in_disorder && precedes(one, get) && precedes(other, get);
}

static void check_agreement(const struct call *get)
{
    const struct call *mine = facts_of(get)->source;
    calls_each (other) {
        const struct call *theirs = facts_of(other)->source;
        if (mine && theirs && theirs != mine && is_of(other, CALL_GET, get) &&
            has_chosen_among(get, mine, theirs) && has_chosen_among(other, mine, theirs)) {
            FAIL_BY(blame_get(DISAGREEMENT, get, theirs), "Two gets disagree on which of two puts has won.",
                    theirs, mine, other, get);
            return;
        }
    }
}

static void check_get(const struct call *get)
{
    calls_each (put) {
        if (is_of(put, CALL_PUT, get) && put->request.value == get->request.value)
            facts_of(get)->source = put;
    }
    if (get->request.value && !facts_of(get)->source) {
        FAIL_BY(blame(INVENTED_VALUE, INVENTED_HINT, get),
                "A get has returned a value that no put of its key had.", get);
    } else if (!facts_of(get)->in_disorder) {
        check_freshness(get);
        check_agreement(get);
    }
}

/* A disk that has not changed since a put began cannot hold that put, nor can an empty one.
 * Only the first put of a key counts, because a replica may rightly ignore a later one that has lost to a rival. */
static void check_disks(const struct call *put)
{
    uint32_t changed = 0;
    hosts_each (host, ALL)
        changed += host->disk.durable.len && host->disk.changed_us >= put->began_us;
    if (changed >= 2)
        return;
    calls_each (other) {
        if (other != put && is_of(other, CALL_PUT, put))
            return;
    }
    FAIL_BY(blame(ONE_DISK, ONE_DISK_HINT, put),
            changed ? "A put was acknowledged when only one node had synced it, so one death could lose it."
                    : "A put was acknowledged when no node had synced it.",
            put);
}

void rules_on_answer(const struct call *call)
{
    note_faults(call);
    if (judge.violation || rules.only_measures)
        return;
    if (call->request.operation == CALL_GET)
        check_get(call);
    else if (rules.lesson >= QUORUMS)
        check_disks(call);
}
