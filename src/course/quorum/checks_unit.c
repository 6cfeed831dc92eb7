/* Each case plays the replicas of one request, and calls the student's function after every event. */
#include "course/quorum/checks.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "course/harness/check.h"
#include "course/harness/steps.h"
#include "course/quorum/adapter.h"

#define VERSION         "{%" PRIu64 ", %" PRIu64 "}"
#define VERSION_ARGS(v) (v).timestamp, (v).writer

static const struct version unwritten = {0, 0}, old = {10, 9}, newer = {20, 1}, newest = {20, 2};
static const char *const outcome_names[] = {"QUORUM_WAIT", "QUORUM_SUCCEED", "QUORUM_FAIL"};

struct play {
    enum quorum_operation operation;
    struct quorum_request table;
    struct quorum_step step;                            /* the latest */
    enum quorum_message in_flight[QUORUM_REPLICAS_MAX]; /* the unanswered message of each replica */
    struct version written[QUORUM_REPLICAS_MAX];        /* the version in that message */
};

static struct version newest_reply(const struct quorum_request *table)
{
    struct version found = unwritten;
    for (uint32_t i = 0; i < table->n; i++) {
        struct version v = table->replicas[i].version;
        if (v.timestamp > found.timestamp || (v.timestamp == found.timestamp && v.writer > found.writer))
            found = v;
    }
    return found;
}

static const char *hint_for_result(const struct play *p, struct version got)
{
    if (got.timestamp == newest_reply(&p->table).timestamp)
        return "Among the replies, the newest version wins. Between equal timestamps, that is the one with "
               "the higher writer id.";
    return "A read quorum may share only one replica with the last write quorum, so the newest version wins. "
           "A late reply "
           "can bring a newer version: find the newest one in every call.";
}

static const char *hint_for_early_success(const struct play *p)
{
    struct version wanted = newest_reply(&p->table);
    uint32_t replied = 0, holders = 0, same_timestamp = 0, repairs = 0;
    for (uint32_t i = 0; i < p->table.n; i++) {
        const struct replica *replica = &p->table.replicas[i];
        replied += replica->replied;
        holders += replica->replied && same_version(replica->version, wanted);
        same_timestamp += replica->replied && replica->version.timestamp == wanted.timestamp;
        repairs += p->in_flight[i] == SEND_WRITE && same_version(p->written[i], wanted);
    }
    if (p->operation == OPERATION_WRITE)
        return "A write needs W acknowledgements, no fewer. Count the replicas whose `replied` is true.";
    if (replied < p->table.quorum)
        return "A read needs R replies, no fewer. Count the replicas whose `replied` is true.";
    if (!same_version(p->step.version, wanted))
        return hint_for_result(p, p->step.version);
    if (repairs)
        return "A WRITE in flight can still be lost, so wait for the acknowledgements. Succeed only when the "
               "table shows "
               "the version on a majority.";
    if (same_timestamp > p->table.n / 2)
        return "Versions with the same timestamp differ if their writers differ. Count the replicas that "
               "have the newest "
               "version with compare_versions().";
    if (2 * holders == p->table.n)
        return "A majority is more than half of n.";
    return "The newest version is on a minority, so a later read could miss it. Write it to the stale "
           "replicas before you answer.";
}

static const char *hint_for_outcome(const struct play *p, enum quorum_outcome expected)
{
    if (p->step.outcome == QUORUM_SUCCEED)
        return hint_for_early_success(p);
    if (p->step.outcome == QUORUM_FAIL)
        return "Fail only if success is impossible. A READY or BUSY replica may still reply, or be repaired. "
               "A reply counts "
               "even if its replica is DOWN afterwards.";
    if (expected == QUORUM_FAIL)
        return "Add the replicas that are done to those that are not done and not DOWN. If the sum is below "
               "the number "
               "that you need, waiting is useless.";
    if (p->operation == OPERATION_LINEARIZABLE_READ)
        return "Succeed once R replicas have replied and a majority has the newest version: more than half "
               "of n, whatever R "
               "is. A reply of {0, 0} counts, and so does the reply of a replica that is DOWN now.";
    if (p->operation == OPERATION_READ)
        return "If `linearizable` is false, succeed at R replies, even if a replica that has replied is DOWN "
               "now. Do read repair only if `linearizable` is true, and do not wait for all replicas.";
    return "Succeed once request->quorum replicas have `replied` set, even if some are DOWN now; do not wait "
           "for all replicas.";
}

static const char *hint_for_missing(const struct play *p, enum quorum_message message)
{
    if (p->operation == OPERATION_WRITE)
        return "In every call, send the WRITE to each READY replica that has not acknowledged it, not only "
               "to W replicas.";
    if (message == SEND_READ)
        return "In every call, send a READ to each READY replica that has not replied, even during read "
               "repair.";
    return "Send the newest version to each READY replica that has replied with an older version, as "
           "compare_versions() "
           "orders them.";
}

/* Calls the student's function, and requires the outcome. */
static void decide(struct play *p, enum quorum_outcome expected)
{
    char sent[QUORUM_REPLICAS_MAX * sizeof ", WRITE to 0"] = "";
    p->step = quorum_next_step(&p->table, p->operation);
    for (uint32_t i = 0; i < p->table.n; i++) {
        if (p->step.send[i] == SEND_NOTHING)
            continue;
        p->in_flight[i] = p->step.send[i];
        p->written[i] = p->step.version;
        p->table.replicas[i].status = REPLICA_BUSY;
        size_t used = strlen(sent);
        snprintf(sent + used, sizeof sent - used, ", %s to %u",
                 p->step.send[i] == SEND_READ ? "READ" : "WRITE", i);
    }
    check_step("  Your step: %s%s.", outcome_names[p->step.outcome], sent);
    CHECK_HINTED(p->step.outcome == expected, hint_for_outcome(p, expected),
                 "The last step should have the outcome %s.", outcome_names[expected]);
}

static void expect_in_flight(const struct play *p, uint32_t i, enum quorum_message message)
{
    CHECK_HINTED(p->in_flight[i] == message, hint_for_missing(p, message),
                 "Replica %u should have been sent a %s by now.", i, message == SEND_READ ? "READ" : "WRITE");
}

static struct play prepare(enum quorum_operation operation, uint32_t n, uint32_t quorum)
{
    static const char *const titles[] = {"write", "read that is not linearizable", "linearizable read"};
    check_steps_clear();
    check_step("A %s begins, with n = %u and quorum = %u.", titles[operation], n, quorum);
    return (struct play){.operation = operation, .table = {.n = n, .quorum = quorum}};
}

static struct play begin(enum quorum_operation operation, uint32_t n, uint32_t quorum)
{
    struct play p = prepare(operation, n, quorum);
    decide(&p, QUORUM_WAIT);
    for (uint32_t i = 0; i < n; i++)
        expect_in_flight(&p, i, operation == OPERATION_WRITE ? SEND_WRITE : SEND_READ);
    return p;
}

static void acknowledge(struct play *p, uint32_t i, enum quorum_outcome expected)
{
    expect_in_flight(p, i, SEND_WRITE);
    check_step("Replica %u acknowledges the WRITE.", i);
    p->in_flight[i] = SEND_NOTHING;
    p->table.replicas[i] =
        (struct replica){REPLICA_READY, true, p->operation == OPERATION_WRITE ? unwritten : p->written[i]};
    decide(p, expected);
}

static void reply(struct play *p, uint32_t i, struct version version, enum quorum_outcome expected)
{
    expect_in_flight(p, i, SEND_READ);
    check_step("Replica %u replies with the version " VERSION ".", i, VERSION_ARGS(version));
    p->in_flight[i] = SEND_NOTHING;
    p->table.replicas[i] = (struct replica){REPLICA_READY, true, version};
    decide(p, expected);
}

static void set_status(struct play *p, uint32_t i, enum replica_status status)
{
    check_step("Replica %u is %s.", i, status == REPLICA_DOWN ? "DOWN" : "READY again");
    p->in_flight[i] = SEND_NOTHING;
    p->table.replicas[i].status = status;
}

static void lose_replica(struct play *p, uint32_t i, enum quorum_outcome expected)
{
    set_status(p, i, REPLICA_DOWN);
    decide(p, expected);
}

static void expect_result(const struct play *p, struct version version)
{
    CHECK_HINTED(same_version(p->step.version, version), hint_for_result(p, p->step.version),
                 "The read returned the version " VERSION "; expected " VERSION ".",
                 VERSION_ARGS(p->step.version), VERSION_ARGS(version));
}

static void expect_repair(const struct play *p, uint32_t i, struct version version)
{
    expect_in_flight(p, i, SEND_WRITE);
    CHECK_HINTED(same_version(p->written[i], version), hint_for_result(p, p->written[i]),
                 "Replica %u was sent the version " VERSION "; expected " VERSION ".", i,
                 VERSION_ARGS(p->written[i]), VERSION_ARGS(version));
}

/* ---- Writes */

void write_waits_for_quorum(void)
{
    for (uint32_t quorum = 1; quorum <= 3; quorum++) {
        struct play p = prepare(OPERATION_WRITE, 3, quorum);
        decide(&p, QUORUM_WAIT);
        expect_in_flight(&p, 0, SEND_WRITE);
        for (uint32_t i = 0; i + 1 < quorum; i++)
            acknowledge(&p, i, QUORUM_WAIT);
    }
}

void write_goes_to_all(void)
{
    struct play p = begin(OPERATION_WRITE, 5, 3);
    check_step("Nothing has changed.");
    decide(&p, QUORUM_WAIT);
}

void write_succeeds_at_quorum(void)
{
    for (uint32_t n = 1; n <= QUORUM_REPLICAS_MAX; n++) {
        for (uint32_t quorum = 1; quorum <= n; quorum++) {
            struct play p = begin(OPERATION_WRITE, n, quorum);
            for (uint32_t k = 1; k <= quorum; k++)
                acknowledge(&p, n - k, k < quorum ? QUORUM_WAIT : QUORUM_SUCCEED);
        }
    }
}

void write_survives_a_failure(void)
{
    struct play p = prepare(OPERATION_WRITE, 3, 2);
    set_status(&p, 0, REPLICA_DOWN);
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    set_status(&p, 0, REPLICA_READY);
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 0, QUORUM_SUCCEED);
}

void write_fails_early(void)
{
    struct play p = begin(OPERATION_WRITE, 3, 2);
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
    p = begin(OPERATION_WRITE, 3, 3);
    acknowledge(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_FAIL);
}

/* ---- Reads */

void versions_are_ordered(void)
{
    static const struct version ascending[] = {
        {0, 0}, {1, 1}, {1, 2}, {1, UINT64_MAX}, {2, 1}, {(UINT64_C(1) << 32) + 1, 1}, {UINT64_MAX, 1}};
    const int count = sizeof ascending / sizeof ascending[0];
    for (int i = 0; i < count; i++) {
        for (int k = 0; k < count; k++) {
            int order = compare_versions(ascending[i], ascending[k]);
            CHECK((order < 0) == (i < k) && (order > 0) == (i > k),
                  "compare_versions(" VERSION ", " VERSION ") returned %d; expected %s.",
                  VERSION_ARGS(ascending[i]), VERSION_ARGS(ascending[k]), order,
                  i < k   ? "a negative number"
                  : i > k ? "a positive number"
                          : "0");
        }
    }
}

void read_waits_for_quorum(void)
{
    for (uint32_t quorum = 1; quorum <= 5; quorum++) {
        struct play p = begin(OPERATION_READ, 5, quorum);
        for (uint32_t k = 1; k <= quorum; k++)
            reply(&p, 5 - k, old, k < quorum ? QUORUM_WAIT : QUORUM_SUCCEED);
        expect_result(&p, old);
    }
}

void read_returns_newest(void)
{
    for (uint32_t holder = 0; holder < 3; holder++) {
        struct play p = begin(OPERATION_READ, 5, 3);
        for (uint32_t i = 0; i < 3; i++)
            reply(&p, i, i == holder ? newest : newer, i < 2 ? QUORUM_WAIT : QUORUM_SUCCEED);
        expect_result(&p, newest);
    }
}

void read_of_unwritten_key(void)
{
    struct play p = begin(OPERATION_LINEARIZABLE_READ, 3, 2);
    reply(&p, 0, unwritten, QUORUM_WAIT);
    reply(&p, 2, unwritten, QUORUM_SUCCEED);
    expect_result(&p, unwritten);
    p = begin(OPERATION_READ, 3, 2);
    reply(&p, 0, unwritten, QUORUM_WAIT);
    reply(&p, 1, old, QUORUM_SUCCEED);
    expect_result(&p, old);
}

void read_fails_early(void)
{
    struct play p = begin(OPERATION_READ, 3, 2);
    reply(&p, 0, old, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
    p = begin(OPERATION_READ, 3, 2);
    reply(&p, 0, newer, QUORUM_WAIT);
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

/* ---- Read repair */

/* Replica 0 has a newer version than replica 1, and replica 2 is slow. */
static struct play begin_repair(void)
{
    struct play p = begin(OPERATION_LINEARIZABLE_READ, 3, 2);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, old, QUORUM_WAIT);
    expect_repair(&p, 1, newer);
    return p;
}

void repair_is_sent(void)
{
    begin_repair();
}

void repair_is_awaited(void)
{
    struct play p = begin_repair();
    check_step("Nothing has changed.");
    decide(&p, QUORUM_WAIT);
    acknowledge(&p, 1, QUORUM_SUCCEED);
    expect_result(&p, newer);
    p = begin_repair();
    reply(&p, 2, newer, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

void repair_survives_a_failure(void)
{
    struct play p = begin_repair();
    lose_replica(&p, 0, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, unwritten, QUORUM_WAIT);
    expect_repair(&p, 2, newer);
    acknowledge(&p, 2, QUORUM_SUCCEED);
    expect_result(&p, newer);
    p = begin_repair();
    lose_replica(&p, 1, QUORUM_WAIT);
    lose_replica(&p, 2, QUORUM_FAIL);
}

void repair_keeps_reading(void)
{
    struct play p = begin_repair();
    lose_replica(&p, 2, QUORUM_WAIT);
    set_status(&p, 2, REPLICA_READY);
    decide(&p, QUORUM_WAIT);
    lose_replica(&p, 1, QUORUM_WAIT);
    reply(&p, 2, newer, QUORUM_SUCCEED);
    expect_result(&p, newer);
}

void repair_follows_newest(void)
{
    struct play p = begin_repair();
    reply(&p, 2, newest, QUORUM_WAIT);
    expect_repair(&p, 0, newest);
    acknowledge(&p, 0, QUORUM_SUCCEED);
    expect_result(&p, newest);
}

void repair_reaches_majority(void)
{
    struct play p = begin(OPERATION_LINEARIZABLE_READ, 4, 3);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, newer, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_WAIT);
    acknowledge(&p, 2, QUORUM_SUCCEED);
    p = begin(OPERATION_LINEARIZABLE_READ, 3, 3);
    reply(&p, 0, newer, QUORUM_WAIT);
    reply(&p, 1, newer, QUORUM_WAIT);
    reply(&p, 2, old, QUORUM_SUCCEED);
    expect_result(&p, newer);
}
