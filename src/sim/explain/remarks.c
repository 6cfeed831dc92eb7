#include "sim/explain/remarks.h"

#include "sim/explain/selection.h"
#include "sim/world/cluster.h"
#include "sim/describe.h"
#include "sim/workloads/mergeable.h"

/* A rule writes a remark if the entry breaks it. */
typedef void rule(const struct journal *j, const struct entry *e, struct buf *out);

static uint32_t count_nodes(uint32_t nodes)
{
    return (uint32_t)__builtin_popcount(nodes);
}

static bool is_sent(const struct entry *e, enum message_type type)
{
    return e->type == SIM_MESSAGE_SENT && e->message == type && !(e->flags & ENTRY_FAILED);
}

/* Whether `party` had received the message `sent` before the entry `by`. */
static bool had_received(const struct journal *j, uint32_t party, const struct entry *sent,
                         const struct entry *by)
{
    const struct entry *arrival = sent->peer == party ? journal_arrival(j, sent) : NULL;
    return arrival && arrival < by && arrival->type == SIM_MESSAGE_DELIVERED;
}

static bool has_stored(const struct journal *j, uint32_t node, struct stamp version, const struct entry *by)
{
    for (const struct entry *e = j->entries; e < by; e++)
        if (e->party == node && (e->type == SIM_ROW_STORED || e->type == SIM_ROW_IGNORED) &&
            stamp_cmp(e->version, version) >= 0)
            return true;
    return false;
}

/* The entry with which the coordinator, a node or the client itself, decided the operation that ends at `end`. */
static const struct entry *decision_of(const struct journal *j, const struct entry *end)
{
    for (const struct entry *e = end; e-- > j->entries;) {
        const struct entry *arrival =
            e->group == end->group && is_sent(e, MSG_RESPONSE) ? journal_arrival(j, e) : NULL;
        if (arrival && arrival->at_us == end->at_us)
            return e;
    }
    return end;
}

static const char *decider(const struct entry *decision)
{
    return sim_party_is_client(decision->party) ? "The client" : "The coordinator";
}

static bool is_success(const struct entry *e, uint32_t flags)
{
    return e->type == SIM_OPERATION_ENDED && !(e->flags & ENTRY_FAILED) && (e->flags & flags) == flags;
}

static bool acknowledges_again(const struct journal *j, const struct entry *ack)
{
    for (const struct entry *e = ack + 1; e < journal_end(j); e++)
        if (entry_is_shown(e) && is_sent(e, MSG_WRITE_ACK) && e->group == ack->group &&
            e->party == ack->party)
            return true;
    return false;
}

/* The list of remarks stands apart from the diagram, so a remark must name its operation. */
static void name_operation(const struct journal *j, const struct entry *end, struct buf *out)
{
    const struct entry *began = journal_find(j, SIM_OPERATION_BEGAN, end->group);
    if (began)
        text_printf(out, "The %s that began at %.3f ms", began->text, (double)began->at_us / 1e3);
    else
        text_printf(out, "The operation");
}

static void ack_before_disk(const struct journal *j, const struct entry *ack, struct buf *out)
{
    if (!is_sent(ack, MSG_WRITE_ACK))
        return;
    for (const struct entry *e = ack; e-- > j->entries;) {
        if (!is_sent(e, MSG_WRITE) || e->group != ack->group || e->party != ack->peer ||
            !had_received(j, ack->party, e, ack))
            continue;
        if (!has_stored(j, ack->party, e->version, ack))
            text_printf(out,
                        "n%u acknowledges the write before it has stored it. If n%u crashed now, the "
                        "acknowledged write would be gone from this replica.",
                        ack->party, ack->party);
        if (out->len && acknowledges_again(j, ack))
            text_printf(
                out, " Its second acknowledgement, after it has stored the write, is the only correct one.");
        return;
    }
}

static void too_few_answers(const struct journal *j, const struct entry *end, struct buf *out)
{
    bool writes = is_success(end, ENTRY_WRITES);
    if ((!writes && !is_success(end, ENTRY_READS)) || end->flags & ENTRY_COLLAPSED)
        return;
    const struct entry *decision = decision_of(j, end);
    uint32_t answered = 0;
    for (const struct entry *e = journal_find(j, SIM_OPERATION_BEGAN, end->group); e && e < decision; e++) {
        if (e->group == end->group && is_sent(e, writes ? MSG_WRITE_ACK : MSG_READ_REPLY) &&
            had_received(j, decision->party, e, decision))
            answered |= node_bit(e->party);
        if (e->party == decision->party &&
            (writes ? has_stored(j, e->party, end->version, e + 1) : e->type == SIM_ROW_READ))
            answered |= node_bit(e->party);
    }
    uint32_t counted = end->flags & ENTRY_STRICT ? answered & end->replicas : answered;
    uint32_t remote = end->site ? answered & ~end->site : 0;
    counted &= ~remote;
    if (count_nodes(counted) >= end->quorum || !answered)
        return;
    text_printf(out, "%s reported success when it had %s only ", decider(decision),
                writes ? "an acknowledgement from" : "a reply from");
    describe_nodes(answered, out);
    if (writes && end->replicas & node_bit(decision->party) & ~answered)
        text_printf(out, ", and its own disk did not have the write yet");
    text_printf(out, ". The %s quorum is %u of the %u replicas%s.", writes ? "write" : "read", end->quorum,
                count_nodes(end->replicas), end->site ? " in the local data centre" : "");
    if (remote) {
        text_printf(out, " A local quorum must not count the nodes of other data centres: ");
        describe_nodes(remote, out);
        text_printf(out, ".");
    } else if (counted != answered) {
        text_printf(out, " A strict operation must not count a node that is not a replica.");
    }
}

static void ignores_newer_reply(const struct journal *j, const struct entry *end, struct buf *out)
{
    if (!is_success(end, ENTRY_READS) || stamp_is_zero(end->version))
        return;
    const struct entry *decision = decision_of(j, end);
    for (const struct entry *e = j->entries; e < decision; e++) {
        bool seen = e->group == end->group &&
                    (e->type == SIM_ROW_READ
                         ? e->party == decision->party
                         : is_sent(e, MSG_READ_REPLY) && had_received(j, decision->party, e, decision));
        if (!seen || stamp_cmp(e->version, end->version) <= 0)
            continue;
        name_operation(j, end, out);
        text_printf(out, " returns version ");
        describe_timestamp(end->version, out);
        text_printf(out, ", although n%u had reported the newer version ", e->party);
        describe_timestamp(e->version, out);
        text_printf(out, ". The newest version must win%s.",
                    e->flags & ENTRY_TOMBSTONE
                        ? ", even if it is a tombstone or has expired; otherwise a deleted value comes back"
                        : "");
        return;
    }
}

static bool group_has(const struct journal *j, const struct entry *end, enum message_type type,
                      uint32_t flags)
{
    for (const struct entry *e = j->entries; e < end; e++)
        if (e->group == end->group && is_sent(e, type) && (e->flags & flags) == flags)
            return true;
    return false;
}

static void result_not_on_quorum(const struct journal *j, const struct entry *end, struct buf *out)
{
    uint32_t have = end->holders & end->replicas, lack = end->replicas & ~have;
    if (!is_success(end, ENTRY_STRICT) || stamp_is_zero(end->version) ||
        2 * end->quorum <= count_nodes(end->replicas) || 2 * count_nodes(lack) <= count_nodes(end->replicas))
        return;
    name_operation(j, end, out);
    text_printf(out, " %s, but its value is not on the disks of ", end->text);
    describe_nodes(lack, out);
    text_printf(out, ". These replicas form a read quorum, so a later get that asks them would miss it.");
    if (end->flags & ENTRY_READS && !(end->flags & ENTRY_COLLAPSED) && !group_has(j, end, MSG_WRITE, 0))
        text_printf(
            out,
            " The get did no read repair: it should have written the value to a quorum before it returned.");
}

static void timestamp_too_low(const struct journal *j, const struct entry *end, struct buf *out)
{
    const struct entry *began = is_success(end, ENTRY_STRICT | ENTRY_WRITES)
                                    ? journal_find(j, SIM_OPERATION_BEGAN, end->group)
                                    : NULL;
    for (const struct entry *e = began; e && e-- > j->entries;) {
        if (!entry_is_shown(e) || !is_success(e, ENTRY_STRICT) || stamp_is_zero(end->version) ||
            stamp_cmp(e->version, end->version) <= 0)
            continue;
        name_operation(j, end, out);
        text_printf(out, " came after an operation with version ");
        describe_timestamp(e->version, out);
        text_printf(out, ", but it got the lower timestamp ");
        describe_timestamp(end->version, out);
        text_printf(out,
                    ": the clock of its client is behind the clock that made the earlier version. Last write "
                    "wins therefore keeps the earlier write, and this acknowledged write is lost.");
        if (!(end->flags & ENTRY_COLLAPSED) && !group_has(j, end, MSG_READ, ENTRY_READS) &&
            !group_has(j, end, MSG_REQUEST, ENTRY_READS))
            text_printf(
                out,
                " The client did not first ask a quorum for the newest version, as a strict write must.");
        text_printf(out, " A write that is out of order must be confirmed under a higher version.");
        return;
    }
}

static void failure_is_not_certain(const struct journal *j, const struct entry *end, struct buf *out)
{
    const struct entry *stored = journal_effect_of_refused(j, end);
    if (stored)
        text_printf(out,
                    "The client reports that nothing was written, but n%u %s this write, so it can replace "
                    "older versions and a get can see it. A timeout does not prove that a write failed: the "
                    "outcome must be reported as unknown.",
                    stored->party, stored < end ? "has stored" : "later stores");
}

static void two_timestamps(const struct journal *j, const struct entry *sent, struct buf *out)
{
    if (sent->type != SIM_MESSAGE_SENT || !sim_party_is_client(sent->party) || !sent->group ||
        stamp_is_zero(sent->version))
        return;
    const struct entry *began = journal_find(j, SIM_OPERATION_BEGAN, sent->group);
    if (began && !(began->flags & ENTRY_WRITES))
        return; /* The steps of a transaction have separate ids, and a round chooses the version. */
    for (const struct entry *e = sent; e-- > j->entries;) {
        if (e->type != SIM_MESSAGE_SENT || e->party != sent->party || e->group != sent->group ||
            stamp_is_zero(e->version))
            continue;
        if (stamp_cmp(e->version, sent->version) != 0)
            text_printf(out, "This retry has a new timestamp, so the replicas take it for a second write. It "
                             "can overwrite a write that came between the two attempts.");
        return;
    }
}

static void older_row_wins(const struct journal *j, const struct entry *e, struct buf *out)
{
    int order =
        e->flags & ENTRY_WRAPPED && !journal_is_discard(j, e) ? 0 : stamp_cmp(e->version, e->previous);
    if (e->type == SIM_ROW_STORED && order < 0)
        text_printf(out,
                    "n%u replaces a newer version with an older one. The higher timestamp must win, whatever "
                    "the order of arrival.",
                    e->party);
    if (e->type == SIM_ROW_IGNORED && order > 0)
        text_printf(
            out, "n%u discards a version that is newer than the one it keeps. The higher timestamp must win.",
            e->party);
}

static void view_goes_back(const struct journal *j, const struct entry *e, struct buf *out)
{
    struct stamp now = {e->version.hlc, e->version.origin >> 2},
                 before = {e->previous.hlc, e->previous.origin >> 2};
    bool is_viewer = !j->focus.node || e->party == j->focus.node;
    if (e->type == SIM_VIEW_CHANGED && is_viewer && stamp_cmp(now, before) < 0)
        text_printf(out,
                    "n%u had already seen n%u at #%llu.%llu, and now believes older gossip. Gossip with a "
                    "lower incarnation number must be ignored.",
                    e->party, j->focus.subject, (unsigned long long)before.hlc,
                    (unsigned long long)before.origin);
}

static void no_refutation(const struct journal *j, const struct entry *answer, struct buf *out)
{
    if (answer->type != SIM_MESSAGE_SENT || answer->party != j->focus.subject ||
        stamp_is_zero(answer->version) || journal_view_state(answer->version) == MEMBER_LEFT)
        return;
    for (const struct entry *e = j->entries; e < answer; e++) {
        enum member_state state = journal_view_state(e->version);
        bool accuses = entry_is_shown(e) && e->type == SIM_MESSAGE_SENT &&
                       (state == MEMBER_SUSPECT || state == MEMBER_DEAD);
        if (accuses && stamp_cmp(e->version, answer->version) >= 0 &&
            had_received(j, answer->party, e, answer)) {
            text_printf(out,
                        "n%u has heard that it is %s, but has not raised its incarnation number. Only "
                        "\"alive\" with a higher incarnation number refutes that.",
                        answer->party, member_state_name(state));
            return;
        }
    }
}

static void ignores_accepted_value(const struct journal *j, const struct entry *accept, struct buf *out)
{
    const struct entry *highest = NULL;
    for (const struct entry *e = j->entries; is_sent(accept, MSG_ACCEPT) && e < accept; e++)
        if (e->group == accept->group && is_sent(e, MSG_PROMISE) && e->value &&
            had_received(j, accept->party, e, accept) &&
            (!highest || stamp_cmp(e->previous, highest->previous) > 0))
            highest = e;
    if (highest && highest->value != accept->value)
        text_printf(out,
                    "n%u proposes a value that differs from the one that n%u reported as accepted. A "
                    "proposer must adopt "
                    "the accepted value with the highest ballot, because that value may already be chosen.",
                    accept->party, highest->party);
}

static void breaks_promise(const struct journal *j, const struct entry *reply, struct buf *out)
{
    if (!is_sent(reply, MSG_ACCEPTED) && !is_sent(reply, MSG_PROMISE))
        return;
    for (const struct entry *e = j->entries; e < reply; e++) {
        if (e->party != reply->party || e->epoch != reply->epoch)
            continue;
        if (is_sent(e, MSG_PROMISE) && stamp_cmp(e->version, reply->version) > 0)
            text_printf(out,
                        "n%u agrees to this ballot, although it has promised a higher one (round %llu). An "
                        "acceptor must reject lower ballots, also after a restart.",
                        reply->party, (unsigned long long)e->version.hlc);
        else if (is_sent(e, MSG_ACCEPTED) && is_sent(reply, MSG_PROMISE) && !reply->value)
            text_printf(
                out,
                "n%u has accepted a value for this epoch before, but its promise does not report that value.",
                reply->party);
        if (out->len)
            return;
    }
}

static void second_ring(const struct journal *j, const struct entry *adopted, struct buf *out)
{
    for (const struct entry *e = j->entries; adopted->type == SIM_RING_ADOPTED && e < adopted && !out->len;
         e++)
        if (e->type == SIM_RING_ADOPTED && e->epoch == adopted->epoch && e->value != adopted->value)
            text_printf(out,
                        "n%u and n%u adopt different rings for epoch %llu. Paxos must choose only one value.",
                        adopted->party, e->party, (unsigned long long)e->epoch);
}

static void clock_goes_back(const struct journal *j, const struct entry *sent, struct buf *out)
{
    for (const struct entry *e = j->entries; sent->type == SIM_MESSAGE_SENT && e < sent && !out->len; e++)
        if (entry_is_shown(e) && e->type == SIM_MESSAGE_SENT && e->version.hlc > sent->version.hlc)
            text_printf(out,
                        "The clock of n%u shows less than it showed before. New writes could now get lower "
                        "timestamps than old ones.",
                        sent->party);
}

static const struct {
    enum focus_kind kind;
    rule *check;
} rules[] = {
    {FOCUS_KEY, ack_before_disk},
    {FOCUS_KEY, too_few_answers},
    {FOCUS_KEY, ignores_newer_reply},
    {FOCUS_KEY, result_not_on_quorum},
    {FOCUS_KEY, timestamp_too_low},
    {FOCUS_KEY, failure_is_not_certain},
    {FOCUS_KEY, two_timestamps},
    {FOCUS_KEY, older_row_wins},
    {FOCUS_MEMBER, view_goes_back},
    {FOCUS_MEMBER, no_refutation},
    {FOCUS_RING, ignores_accepted_value},
    {FOCUS_RING, breaks_promise},
    {FOCUS_RING, second_ring},
    {FOCUS_CLOCK, clock_goes_back},
};
#define RULES (sizeof rules / sizeof rules[0])

void remarks_find(const struct journal *journal, struct remarks *out)
{
    bool used[RULES] = {0}; /* One remark for each rule is enough. */
    *out = (struct remarks){0};
    /* The rules for keys assume that the larger timestamp wins. */
    if (journal->focus.kind == FOCUS_KEY && mergeable_is_key(journal->focus.key))
        return;
    for (const struct entry *e = journal->entries; e < journal_end(journal); e++) {
        for (size_t i = 0; i < RULES && entry_is_shown(e) && out->count < REMARKS_MAX; i++) {
            if (used[i] || rules[i].kind != journal->focus.kind)
                continue;
            struct remark *remark = &out->items[out->count];
            rules[i].check(journal, e, &remark->text);
            remark->entry = e;
            used[i] = remark->text.len > 0;
            out->count += used[i];
        }
    }
}

void remarks_mark_offenders(const struct remarks *remarks, struct journal *journal)
{
    for (uint32_t i = 0; i < remarks->count; i++) {
        const struct entry *end = remarks->items[i].entry;
        for (struct entry *e = journal->entries; end->type == SIM_OPERATION_ENDED && e <= end; e++)
            if (e == end || (e->type == SIM_OPERATION_BEGAN && e->group == end->group))
                e->flags |= ENTRY_OFFENDS;
    }
}

void remarks_deinit(struct remarks *remarks)
{
    for (uint32_t i = 0; i < remarks->count; i++)
        buf_deinit(&remarks->items[i].text);
}
