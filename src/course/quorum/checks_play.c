/* The hint and the class of a failure follow from the table, whichever case has led to that table. */
#include "course/quorum/checks_play.h"

#include <stdio.h>
#include <string.h>

#include "course/harness/check.h"
#include "course/harness/steps.h"

#define COORDINATOR_LANE    1u
#define REPLICA_LANE(index) (2 + (index))

static const char *const outcome_names[] = {"QUORUM_WAIT", "QUORUM_SUCCEED", "QUORUM_FAIL"};

bool is_older(struct version a, struct version b)
{
    return a.timestamp < b.timestamp || (a.timestamp == b.timestamp && a.writer < b.writer);
}

struct version newest_reply(const struct quorum_request *table)
{
    struct version found = unwritten;
    for (uint32_t i = 0; i < table->n; i++) {
        struct version v = table->replicas[i].version;
        if (is_older(found, v))
            found = v;
    }
    return found;
}

uint32_t count_replies(const struct quorum_request *table)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < table->n; i++)
        count += table->replicas[i].replied;
    return count;
}

/* Only a success can be unsafe. It is safe, even against the header, if its version is the newest of some quorum. */
static const char *violated_property(const struct play *p)
{
    if (p->step.outcome != QUORUM_SUCCEED)
        return NULL;
    uint32_t not_newer = 0, not_older = 0;
    for (const struct replica *r = p->table.replicas; r < p->table.replicas + p->table.n; r++) {
        not_newer += r->replied && !is_older(p->step.version, r->version);
        not_older += r->replied && !is_older(r->version, p->step.version);
    }
    if (not_newer < p->table.quorum)
        return "quorum intersection";
    return p->operation == OPERATION_LINEARIZABLE_READ && not_older <= p->table.n / 2 ? "linearizability"
                                                                                      : NULL;
}

/* Whether the result would be right if the replies of DOWN replicas did not count. */
static bool ignores_down_replicas(const struct play *p, struct version got)
{
    struct quorum_request live = p->table;
    for (uint32_t i = 0; i < live.n; i++)
        if (live.replicas[i].status == REPLICA_DOWN)
            live.replicas[i].version = unwritten;
    return same_version(got, newest_reply(&live)) && is_older(got, newest_reply(&p->table));
}

/* Whether the student's read takes 2 of 4 replicas for a majority, although it waits at 1 of 4. */
static bool takes_half_for_majority(void)
{
    const struct replica current = {REPLICA_READY, true, newer}, stale = {REPLICA_READY, true, old};
    struct quorum_request one = {.n = 4, .quorum = 4, .replicas = {current, stale, stale, stale}}, two = one;
    two.replicas[1] = current;
    return coordinate_read(&one, true).outcome == QUORUM_WAIT &&
           coordinate_read(&two, true).outcome == QUORUM_SUCCEED;
}

static const char *hint_for_result(const struct play *p, struct version got)
{
    if (ignores_down_replicas(p, got))
        return "The newest version came from a replica that is DOWN now. Its reply still counts: test "
               "`replied`, not `status`.";
    if (got.timestamp == newest_reply(&p->table).timestamp)
        return "Among the replies, the newest version wins. Between equal timestamps, that is the one with "
               "the higher writer id.";
    if (is_older(got, newest_reply(&p->table)) && compare_versions(got, newest_reply(&p->table)) >= 0)
        return "Your compare_versions() does not rank these two versions correctly. In C, compare the "
               "fields with < and >, because their difference does not fit in an int.";
    return "A read quorum may share only one replica with the last write quorum, so the newest version wins. "
           "A late reply can bring a newer version: find the newest one in every call.";
}

static const char *hint_for_early_success(const struct play *p)
{
    struct version wanted = newest_reply(&p->table);
    uint32_t holders = 0, same_timestamp = 0, repairs = 0;
    for (uint32_t i = 0; i < p->table.n; i++) {
        const struct replica *replica = &p->table.replicas[i];
        holders += replica->replied && same_version(replica->version, wanted);
        same_timestamp += replica->replied && replica->version.timestamp == wanted.timestamp;
        repairs += p->in_flight[i] == SEND_WRITE && same_version(p->written[i], wanted);
    }
    if (p->operation == OPERATION_WRITE)
        return "A write needs W acknowledgements, no fewer. Count the replicas whose `replied` is true.";
    if (count_replies(&p->table) < p->table.quorum)
        return "A read needs R replies, no fewer. Count the replicas whose `replied` is true.";
    if (!same_version(p->step.version, wanted))
        return hint_for_result(p, p->step.version);
    if (2 * holders == p->table.n && takes_half_for_majority())
        return "A majority is more than half of n, so 2 of 4 is no majority.";
    if (repairs)
        return "A WRITE in flight can still be lost, so wait for the acknowledgements. Succeed only when the "
               "table shows the version on a majority.";
    if (same_timestamp > p->table.n / 2)
        return "Versions with the same timestamp differ if their writers differ. Count the replicas that "
               "have the newest version with compare_versions().";
    return "The newest version is on a minority, so a later read could miss it. Write it to the stale "
           "replicas before you answer.";
}

static const char *hint_for_outcome(const struct play *p, enum quorum_outcome expected)
{
    if (p->step.outcome == QUORUM_SUCCEED)
        return hint_for_early_success(p);
    if (!same_version(p->step.version, unwritten) && ignores_down_replicas(p, p->step.version))
        return hint_for_result(p, p->step.version);
    if (p->step.outcome == QUORUM_FAIL)
        return "Fail only if success is impossible. A READY or BUSY replica may still reply, or be repaired. "
               "A reply counts even if it is (0, 0), or if its replica is DOWN afterwards.";
    if (expected == QUORUM_FAIL)
        return "Add the replicas that are done to those that are not done and not DOWN. If the sum is below "
               "the number that you need, waiting is useless.";
    if (count_replies(&p->table) > p->table.quorum && p->operation != OPERATION_LINEARIZABLE_READ)
        return "Several replies can arrive between two calls, so the count can skip the quorum. Compare with "
               ">=, not with ==.";
    if (p->operation == OPERATION_LINEARIZABLE_READ)
        return "Succeed once at least R replicas have replied and a majority has the newest version: more "
               "than half of n, whatever R is. A reply of (0, 0) counts, and so does the reply of a replica "
               "that is DOWN now.";
    if (p->operation == OPERATION_READ)
        return "If `linearizable` is false, succeed at R replies, even if a replica that has replied is DOWN "
               "now. Do read repair only if `linearizable` is true, and do not wait for all replicas.";
    return "Succeed once `quorum` replicas have `replied` set, even if some are DOWN now; do not wait "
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
           "compare_versions() orders them.";
}

static uint64_t topic_of(struct version version)
{
    return version.timestamp << 8 | version.writer;
}

static void draw_step(struct play *p)
{
    struct version v = p->step.version;
    bool reading = p->operation != OPERATION_WRITE;
    for (uint32_t i = 0; i < p->table.n; i++) {
        if (p->step.send[i] == SEND_WRITE && reading)
            p->arrows[i] = sketch_send(COORDINATOR_LANE, REPLICA_LANE(i), topic_of(v), "WRITE " VERSION,
                                       VERSION_ARGS(v));
        else if (p->step.send[i] != SEND_NOTHING)
            p->arrows[i] = sketch_send(COORDINATOR_LANE, REPLICA_LANE(i), 0, reading ? "READ" : "WRITE");
    }
    if (reading && p->step.outcome == QUORUM_SUCCEED)
        sketch_note(COORDINATOR_LANE, SKETCH_STATE, "returns QUORUM_SUCCEED with " VERSION, VERSION_ARGS(v));
    else
        sketch_note(COORDINATOR_LANE, SKETCH_STATE, "returns %s", outcome_names[p->step.outcome]);
}

void call_student(struct play *p)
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
    draw_step(p);
    check_unsafe(violated_property(p));
}

void expect_outcome(const struct play *p, enum quorum_outcome expected)
{
    CHECK_HINTED(p->step.outcome == expected, hint_for_outcome(p, expected),
                 "The last step should have the outcome %s.", outcome_names[expected]);
}

void decide(struct play *p, enum quorum_outcome expected)
{
    call_student(p);
    expect_outcome(p, expected);
}

void expect_in_flight(const struct play *p, uint32_t i, enum quorum_message message)
{
    CHECK_HINTED(p->in_flight[i] == message, hint_for_missing(p, message),
                 "Replica %u should have been sent a %s by now.", i, message == SEND_READ ? "READ" : "WRITE");
}

struct play prepare_request(enum quorum_operation operation, uint32_t n, uint32_t quorum)
{
    static const char *const titles[] = {"write", "read that is not linearizable", "linearizable read"};
    check_steps_clear();
    check_step("A %s begins, with n = %u and quorum = %u.", titles[operation], n, quorum);
    sketch_lane(COORDINATOR_LANE, "your code");
    for (uint32_t i = 0; i < n; i++)
        sketch_lane(REPLICA_LANE(i), "replica %u", i);
    sketch_note(SKETCH_ALL_LANES, SKETCH_STATE, "a %s, with n = %u and quorum = %u", titles[operation], n,
                quorum);
    return (struct play){.operation = operation, .table = {.n = n, .quorum = quorum}};
}

struct play begin_request(enum quorum_operation operation, uint32_t n, uint32_t quorum)
{
    struct play p = prepare_request(operation, n, quorum);
    decide(&p, QUORUM_WAIT);
    for (uint32_t i = 0; i < n; i++)
        expect_in_flight(&p, i, operation == OPERATION_WRITE ? SEND_WRITE : SEND_READ);
    return p;
}

void deliver_write(struct play *p, uint32_t i)
{
    struct version version = p->operation == OPERATION_WRITE ? unwritten : p->written[i];
    expect_in_flight(p, i, SEND_WRITE);
    check_step("Replica %u acknowledges the WRITE.", i);
    sketch_deliver(p->arrows[i]);
    SKETCH_MESSAGE(REPLICA_LANE(i), COORDINATOR_LANE, topic_of(version), "acknowledges");
    p->in_flight[i] = SEND_NOTHING;
    if (is_older(version, p->table.replicas[i].version))
        version = p->table.replicas[i].version;
    p->table.replicas[i] = (struct replica){REPLICA_READY, true, version};
}

void deliver_read(struct play *p, uint32_t i, struct version version)
{
    expect_in_flight(p, i, SEND_READ);
    check_step("Replica %u replies with the version " VERSION ".", i, VERSION_ARGS(version));
    sketch_deliver(p->arrows[i]);
    SKETCH_MESSAGE(REPLICA_LANE(i), COORDINATOR_LANE, topic_of(version), "has " VERSION,
                   VERSION_ARGS(version));
    p->in_flight[i] = SEND_NOTHING;
    p->table.replicas[i] = (struct replica){REPLICA_READY, true, version};
}

void set_replica_status(struct play *p, uint32_t i, enum replica_status status)
{
    check_step("Replica %u is %s.", i, status == REPLICA_DOWN ? "DOWN" : "READY again");
    if (p->in_flight[i] != SEND_NOTHING)
        sketch_drop(p->arrows[i], "lost");
    sketch_note(REPLICA_LANE(i), status == REPLICA_DOWN ? SKETCH_DOWN : SKETCH_UP,
                status == REPLICA_DOWN ? "is DOWN" : "is READY again");
    p->in_flight[i] = SEND_NOTHING;
    p->table.replicas[i].status = status;
}

void expect_result(const struct play *p, struct version version)
{
    CHECK_HINTED(same_version(p->step.version, version), hint_for_result(p, p->step.version),
                 "The read returned the version " VERSION "; expected " VERSION ".",
                 VERSION_ARGS(p->step.version), VERSION_ARGS(version));
}

void expect_repair(const struct play *p, uint32_t i, struct version version)
{
    expect_in_flight(p, i, SEND_WRITE);
    CHECK_HINTED(same_version(p->written[i], version), hint_for_result(p, p->written[i]),
                 "Replica %u was sent the version " VERSION "; expected " VERSION ".", i,
                 VERSION_ARGS(p->written[i]), VERSION_ARGS(version));
}
