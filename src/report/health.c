#include "report/health.h"

#include <stdio.h>
#include <string.h>

#include "report/datacenters.h"
#include "report/health_datacenters.h"
#include "report/words.h"
#include "app/human.h"
#include "model/condition.h"
#include "ring/recover.h"

#define SAME_BIT(name) \
    _Static_assert((int)KV_PROBLEM_##name == (int)PROBLEM_##name, "libkv passes the bits on")
SAME_BIT(CATCHING_UP);
SAME_BIT(DISK_FULL);
SAME_BIT(DAMAGED);
SAME_BIT(HINTS_PENDING);
SAME_BIT(SUSPECTED);
SAME_BIT(UNREACHABLE);
SAME_BIT(VERIFYING);
SAME_BIT(CLOCK_SKEW);
SAME_BIT(CLOCK_AHEAD);
SAME_BIT(RESTORING);
SAME_BIT(UDP_BLOCKED);
SAME_BIT(CERTIFICATE_EXPIRING);
SAME_BIT(CERTIFICATE_EXPIRED);
SAME_BIT(GARBAGE);
SAME_BIT(DAMAGE_NEEDS_SPACE);

#define WARNINGS                                                               \
    (KV_PROBLEM_CLOCK_SKEW | KV_PROBLEM_CLOCK_AHEAD | KV_PROBLEM_UDP_BLOCKED | \
     KV_PROBLEM_CERTIFICATE_EXPIRING)
#define CAUSES (PROBLEMS_INCOMPLETE | KV_PROBLEM_RESTORING | KV_PROBLEM_DAMAGE_NEEDS_SPACE)

const struct health_problem HEALTH_PROBLEMS[] = {
    {KV_PROBLEM_SUSPECTED, "suspected", "is suspected to be down", "are suspected to be down"},
    {KV_PROBLEM_UNREACHABLE, "unreachable", "is not responding", "are not responding"},
    {KV_PROBLEM_DISK_FULL, "disk_full", "has a full disk", "have full disks"},
    {KV_PROBLEM_DAMAGED, "damaged", "is repairing damaged partitions", "are repairing damaged partitions"},
    {KV_PROBLEM_DAMAGE_NEEDS_SPACE, "damage_needs_space",
     "has a damaged table and too little disk space to repair it (free space, or replace the node)",
     "have damaged tables and too little disk space to repair them (free space, or replace one node at a "
     "time)"},
    {KV_PROBLEM_CATCHING_UP, "catching_up", "is catching up on missed writes",
     "are catching up on missed writes"},
    {KV_PROBLEM_HINTS_PENDING, "hints_pending", "is waiting for hinted writes",
     "are waiting for hinted writes"},
    {KV_PROBLEM_VERIFYING, "verifying", "is verifying replicas", "are verifying replicas"},
    {KV_PROBLEM_CLOCK_SKEW, "clock_skew", "has a clock that differs from the others",
     "have clocks that differ from the others"},
    {KV_PROBLEM_CLOCK_AHEAD, "clock_ahead", "issues timestamps that are ahead of the real time",
     "issue timestamps that are ahead of the real time"},
    {KV_PROBLEM_RESTORING, "restoring", "is waiting for all members to start from snapshots or to recover",
     "are waiting for all members to start from snapshots or to recover"},
    {KV_PROBLEM_UDP_BLOCKED, "udp_blocked",
     "does not receive UDP from some members (allow UDP on the nodes' port)",
     "do not receive UDP from some members (allow UDP on the nodes' port)"},
    {KV_PROBLEM_CERTIFICATE_EXPIRING, "certificate_expiring",
     "has a TLS certificate that expires within 30 days (renew it)",
     "have TLS certificates that expire within 30 days (renew them)"},
    {KV_PROBLEM_CERTIFICATE_EXPIRED, "certificate_expired",
     "has an expired TLS certificate and accepts no new connections (renew it)",
     "have expired TLS certificates and accept no new connections (renew them)"},
    {KV_PROBLEM_GARBAGE, "garbage", "keeps tombstones or expired keys whose collection is overdue",
     "keep tombstones or expired keys whose collection is overdue"},
    {0},
};

uint32_t health_problems_shown(const struct kv_status *s, uint32_t index)
{
    uint32_t problems = health_problems_of(s, index);
    if (problems & KV_PROBLEM_RESTORING)
        return problems & (KV_PROBLEM_RESTORING | KV_PROBLEM_DISK_FULL | WARNINGS);
    if (problems & KV_PROBLEM_DAMAGE_NEEDS_SPACE) /* The member is not repairing anything yet. */
        problems &= ~(uint32_t)KV_PROBLEM_DAMAGED;
    return problems & KV_PROBLEM_SUSPECTED ? problems & ~(uint32_t)KV_PROBLEM_UNREACHABLE : problems;
}

/* ---- clauses about members ---- */

typedef bool (*member_test)(const struct kv_status *s, uint32_t index, uint32_t bit);

static bool is_down(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    (void)bit;
    return health_is_down(&s->members[index]);
}

/* The members of an unreachable data centre are not named, since one clause covers them all. */
static bool is_down_alone(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    return is_down(s, index, bit) && !datacenters_lost_with(s, index) && !ring_excludes(&s->members[index]);
}

static bool is_excluded_alone(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    return is_down(s, index, bit) && !datacenters_lost_with(s, index) && ring_excludes(&s->members[index]);
}

static bool is_evicted(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    (void)bit;
    return s->members[index].ring == KV_RING_ASIDE;
}

/* An evicted member holds no replicas, so its problems do not matter yet. */
static bool has_problem(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    return (health_problems_shown(s, index) & bit) && !is_evicted(s, index, bit);
}

static bool has_problem_alone(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    return has_problem(s, index, bit) && !((bit & CAUSES) && datacenters_lost_with(s, index));
}

/* Whether the members that started from snapshots are still waiting for this member. */
static bool is_awaited(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    return s->members[index].ring != KV_RING_REMOVED &&
           (is_down(s, index, bit) || has_problem(s, index, KV_PROBLEM_UNREACHABLE | KV_PROBLEM_SUSPECTED));
}

static bool any_member(const struct kv_status *s, member_test test, uint32_t bit)
{
    for (uint32_t i = 0; i < s->count; i++)
        if (test(s, i, bit))
            return true;
    return false;
}

/* A member shares its name with its replacement until the ring change ends. */
static bool is_named_already(const struct kv_status *s, member_test test, uint32_t index, uint32_t bit)
{
    for (uint32_t i = 0; i < index; i++)
        if (strcmp(s->members[i].name, s->members[index].name) == 0 && test(s, i, bit))
            return true;
    return false;
}

static bool is_in_ring(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    (void)bit;
    return s->members[index].in_ring;
}

/* Appends `lead` and a clause such as "n2, n4 are down", if any member passes the test. */
static bool put_clause(const struct kv_status *s, member_test test, const struct health_problem *words,
                       const char *lead, struct buf *out)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->count; i++)
        if (test(s, i, words->bit) && !is_named_already(s, test, i, words->bit))
            buf_printf(out, "%s%s%s", count++ ? ", " : lead,
                       is_named_already(s, is_in_ring, i, 0) ? "the replacement of " : "",
                       s->members[i].name);
    if (count)
        buf_printf(out, " %s", count == 1 ? words->one : words->many);
    return count > 0;
}

static const struct health_problem EXCLUDED = {
    .one = "was unreachable, and is excluded until the ring change ends",
    .many = "were unreachable, and are excluded until the ring change ends"};

static bool put_down(const struct kv_status *s, const char *lead, struct buf *out)
{
    static const struct health_problem DOWN = {.one = "is down", .many = "are down"};
    bool any = datacenters_put_lost(s, lead, out);
    any |= put_clause(s, is_down_alone, &DOWN, any ? "; " : lead, out);
    return put_clause(s, is_excluded_alone, &EXCLUDED, any ? "; " : lead, out) || any;
}

static bool put_problems(const struct kv_status *s, uint32_t which, const char *lead, const char *between,
                         struct buf *out)
{
    bool any = false;
    for (const struct health_problem *p = HEALTH_PROBLEMS; p->bit; p++)
        any |= (p->bit & which) && put_clause(s, has_problem_alone, p, any ? between : lead, out);
    return any;
}

void health_causes(const struct kv_status *s, const char *lead, struct buf *out)
{
    bool down = put_down(s, lead, out);
    put_problems(s, CAUSES, down ? "; " : lead, "; ", out);
}

void health_problem_lines(const struct kv_status *s, struct buf *out)
{
    if (put_problems(s, UINT32_MAX, "", "\n", out))
        buf_printf(out, "\n");
    if (put_clause(s, is_excluded_alone, &EXCLUDED, "", out))
        buf_printf(out, "; an excluded member counts as dead even if it is running\n");
}

bool health_warns(const struct kv_status *s)
{
    return any_member(s, has_problem, WARNINGS | KV_PROBLEM_GARBAGE);
}

/* ---- garbage that cannot be collected ---- */

/* A member that is being removed is no longer asked, but an evicted one is until its time to return has passed. */
static bool blocks_collection(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    const struct kv_member *m = &s->members[index];
    return m->in_ring && m->ring != KV_RING_REMOVED &&
           (health_is_absent(m) || (health_problems_of(s, index) & bit));
}

static void put_garbage(const struct kv_status *s, const char *lead, struct buf *out)
{
    static const struct health_problem MISSING = {.bit = KV_PROBLEM_UNREACHABLE,
                                                  .one = "is missing; start or remove that member",
                                                  .many = "are missing; start or remove those members"};
    if (!any_member(s, has_problem, KV_PROBLEM_GARBAGE))
        return;
    buf_printf(out, "%sold tombstones and expired keys ", lead);
    if (put_clause(s, blocks_collection, &MISSING, "cannot be collected while ", out))
        return;
    buf_printf(
        out,
        s->queue_count
            ? "cannot be collected until the ring change ends"
            : "are still waiting for collection, which takes a few minutes after an outage; if this lasts "
              "longer, look for a member that keeps restarting or losing its connections");
}

void health_warnings(const struct kv_status *s, struct buf *out)
{
    uint32_t lasting = WARNINGS | KV_PROBLEM_DISK_FULL | KV_PROBLEM_DAMAGED | KV_PROBLEM_DAMAGE_NEEDS_SPACE |
                       KV_PROBLEM_CERTIFICATE_EXPIRED;
    put_garbage(s, put_problems(s, lasting, "", "; ", out) ? "; " : "", out);
}

/* ---- writes that no running member has ---- */

static bool is_silent_replica(const struct kv_status *s, uint32_t index, uint32_t bit)
{
    (void)bit;
    return health_is_silent_replica(&s->members[index]);
}

bool health_stranded_writes(const struct kv_status *s, const char *lead, struct buf *out)
{
    static const struct health_problem STRANDED = {.one = "acknowledged exist only on its disk",
                                                   .many = "acknowledged exist only on their disks"};
    if (!health_evaluate(s).strands_writes)
        return false;
    buf_printf(out, "%s", lead);
    return put_clause(s, is_silent_replica, &STRANDED, "that only ", out);
}

/* ---- counts ---- */

/* "1954 of 4096 partitions have 2 replicas, 38 have 1". */
static void put_missing(const struct kv_status *s, bool is_bound, struct buf *out)
{
    bool first = true;
    uint32_t total = 0;
    for (uint32_t i = 0; i < s->copy_count; i++)
        total += s->copies[i];
    for (uint32_t i = s->copy_count - 1; i-- > 0;) {
        if (s->copies[i] == 0)
            continue;
        const char *verb = human_word(s->copies[i], "has", "have");
        const char *bound = is_bound && i > 0 ? "at least " : "";
        if (*bound && s->copies[i] == total)
            buf_printf(out, "every partition has at least %u %s", i, human_word(i, "replica", "replicas"));
        else if (first)
            buf_printf(out, "%u of %u partitions %s %s%u %s", s->copies[i], total, verb, bound, i,
                       human_word(i, "replica", "replicas"));
        else
            buf_printf(out, ", %u %s %s%u", s->copies[i], verb, bound, i);
        first = false;
    }
}

/* The progress covers only the share of the node that was queried. */
static void put_progress(const struct kv_status *s, struct buf *out)
{
    if (s->copies_made >= s->copies_due)
        return;
    buf_printf(out, "; re-replication is %u %% done",
               (unsigned)(UINT64_C(100) * s->copies_made / s->copies_due));
    if (20 * (uint64_t)s->copies_made >= s->copies_due) { /* the first ones say little of the others */
        uint64_t left_ms = s->copies_ms * (s->copies_due - s->copies_made) / s->copies_made;
        buf_printf(out, ", about %u s left", (unsigned)(left_ms / 1000 + 1));
    }
}

static void put_margin(const struct kv_status *s, uint32_t margin, bool is_bound, struct buf *out)
{
    /* With data centres, the next lines count the failures that requests tolerate, so this one must name its subject. */
    if (margin && datacenters_count(s))
        buf_printf(out, ". The stored data survives the loss of %s%u more %s", is_bound ? "at least " : "",
                   margin, human_word(margin, "node", "nodes"));
    else if (margin > 1)
        buf_printf(out, ". %s%u more nodes may die without loss of data", is_bound ? "At least " : "",
                   margin);
    else
        buf_printf(out, ". %s",
                   margin ? "One more node may die without loss of data"
                          : "No more nodes may die without risk to the data");
}

/* ---- the sentence ---- */

static void put_whole(const struct kv_status *s, struct data_health h, struct buf *out)
{
    static const struct health_problem EVICTED = {.one = "is evicted", .many = "are evicted"};
    uint32_t full = h.replicas;
    if (full == 1) {
        buf_printf(out, "every key has 1 replica: if a node dies, its keys are lost");
        return;
    }
    if (datacenters_put_overdue(s, "", out)) {
        put_down(s, "; ", out);
        put_margin(s, h.margin, false, out);
        return;
    }
    if (put_down(s, "", out))
        buf_printf(out, "; %s", any_member(s, is_down_alone, 0) ? "re-replication is complete, and " : "");
    else if (put_clause(s, is_evicted, &EVICTED, "", out))
        buf_printf(out, "; ");
    /* No node knows what a forced recovery has lost. */
    bool recovered = s->epoch >= RING_GENERATION_EPOCHS;
    buf_printf(out, "every key has %u replicas: any %u %s may die, %s", full, full - 1,
               human_word(full - 1, "node", "nodes"),
               h.strands_writes ? "and the data on the running nodes survives. A write that reached only "
                                  "nodes that are down is missing until one of them returns"
               : recovered      ? "and the data that is stored now survives"
                                : "and nothing is lost");
    if (h.blocks_majority)
        buf_printf(out, ". Strict and conditional requests may fail, because temporary replicas do not vote");
}

static void put_less(const struct kv_status *s, struct data_health h, struct buf *out)
{
    size_t start = out->len;
    bool down = put_down(s, "", out);
    down |= datacenters_put_overdue(s, down ? "; " : "", out);
    bool incomplete = put_problems(s, CAUSES, down ? "; " : "", "; ", out);
    /* The rows of a member that is up are not lost, although the member does not count as a replica. */
    if (h.fewest == 0 && incomplete) {
        put_margin(s, 0, true, out);
        return;
    }
    if (!incomplete)
        put_problems(s, KV_PROBLEM_VERIFYING, down ? "; " : "", "; ", out);
    buf_printf(out, "%s: ", out->len > start ? "" : "the nodes are checking their replicas");
    put_missing(s, h.is_lower_bound, out);
    put_progress(s, out);
    if (h.fewest == 0)
        buf_printf(out, ". Some keys cannot be read until more nodes are back");
    else
        put_margin(s, h.margin, h.is_lower_bound, out);
}

void health_label(const struct kv_status *s, uint32_t index, char out[HEALTH_LABEL_BYTES])
{
    if (datacenters_lost_with(s, index))
        (void)snprintf(out, HEALTH_LABEL_BYTES, "data centre %s",
                       datacenter_of_member(s->datacenters, index));
    else
        (void)snprintf(out, HEALTH_LABEL_BYTES, "%s", s->members[index].name);
}

void health_list_label(const char *label, struct buf *list)
{
    for (size_t at = 0; at < list->len;) {
        const uint8_t *comma = memchr(list->data + at, ',', list->len - at);
        size_t end = comma ? (size_t)(comma - list->data) : list->len;
        if (bytes_eq(bytes_of(list->data + at, end - at), bytes_str(label)))
            return;
        at = end + strlen(", ");
    }
    buf_printf(list, "%s%s", list->len ? ", " : "", label);
}

void health_partition(struct bytes names, const char *witness, struct buf *out)
{
    buf_printf(out, "the network is partitioned: %s cannot reach %.*s, which %s running", witness,
               (int)names.len, (const char *)names.data, memchr(names.data, ',', names.len) ? "are" : "is");
}

static void put_restoring(const struct kv_status *s, struct buf *out)
{
    static const struct health_problem AWAITED = {
        .one = "has started with --from-snapshots too, or is removed",
        .many = "have started with --from-snapshots too, or are removed"};
    if (s->queue_count && strcmp(s->queue[0], "recover") == 0) {
        buf_printf(out,
                   "the survivors of a forced recovery are collecting their data, and serve no requests yet");
        return;
    }
    buf_printf(out, "the cluster is starting from snapshots, and serves no requests");
    if (!put_clause(s, is_awaited, &AWAITED, " until ", out))
        buf_printf(out, " yet");
}

static void put_failing_requests(const struct kv_status *s, struct buf *out)
{
    struct buf why = {0};
    if (s->seen_by_id && quorums_readiness(s, (struct demand){0}, &why) != READY_FOR_BOTH && why.len)
        buf_printf(out, ". Requests with %s quorums fail: %.*s",
                   datacenters_count(s) ? "global" : "the default", (int)why.len, (const char *)why.data);
    buf_deinit(&why);
}

void health_requests_line(const struct kv_status *s, struct buf *out)
{
    struct data_health h = health_evaluate(s);
    if (h.replicas < 2 || h.state == DATA_RESTORING || datacenters_count(s))
        return;
    int margin = quorums_strict_margin(s);
    buf_printf(out,
               "\nput works while any %u nodes are up, and get if one of them holds the key; strict and "
               "conditional requests need %u of a key's %u replicas, so they ",
               h.majority, h.majority, h.replicas);
    if (margin > 0)
        buf_printf(out, "survive the loss of %d more %s", margin,
                   human_word((uint64_t)margin, "node", "nodes"));
    else
        buf_printf(out, "may fail for some keys %s", margin == 0 ? "if one more node dies" : "now");
    if (s->hub && *s->hub)
        buf_printf(out, "; clients also depend on the hub, %s", s->hub);
}

bool health_text(const struct kv_status *s, struct buf *out)
{
    struct data_health h = health_evaluate(s);
    if (h.state == DATA_UNKNOWN) {
        buf_printf(out, "%s does not know the state of the data, because it is not a member yet", s->seen_by);
        return false;
    }
    if (h.state == DATA_RESTORING) {
        put_restoring(s, out);
        return false;
    }
    if (h.state == DATA_DEGRADED)
        put_less(s, h, out);
    else
        put_whole(s, h, out);
    /* The line of an unreachable data centre gives the reason why its members are not evicted. */
    if (s->note && *s->note && (!datacenters_count(s) || any_member(s, is_down_alone, 0)))
        buf_printf(out, ". %s", s->note);
    if (h.state == DATA_DEGRADED)
        put_failing_requests(s, out);
    /* The counts stay full if the member whose certificate has expired holds no replicas. */
    bool expired = h.state != DATA_DEGRADED && put_problems(s, KV_PROBLEM_CERTIFICATE_EXPIRED, "; ", "", out);
    put_problems(s, WARNINGS, ". Warning: ", "; ", out);
    put_garbage(s, ". Warning: ", out);
    return h.state == DATA_WHOLE && !expired;
}
