#include "course/quorum/adapter.h"

#include <inttypes.h>

#include "course/harness/student.h"

/* The table shows this version wherever quorum.h leaves the field undefined. It is newer than all real versions, so code
 * that uses the field chooses this version and is caught. */
static const struct version garbage = {UINT64_MAX - 1, UINT64_MAX - 1};

static void check_message(const char *function, const struct replica *replica, uint32_t index,
                          enum quorum_message message, enum quorum_operation operation)
{
    bool reading = operation != OPERATION_WRITE;
    const char *name = message == SEND_READ ? "READ" : "WRITE";
    if (message != SEND_READ && message != SEND_WRITE)
        student_error("Set every field of the step. In C, initialise it with {0}.",
                      "%s() left the invalid value %d in send[%u]", function, (int)message, index);
    if (message == SEND_WRITE && operation == OPERATION_READ)
        student_error("Do read repair only if `linearizable` is true. Otherwise succeed as soon as R "
                      "replicas have replied.",
                      "%s() sent a WRITE although `linearizable` is false", function);
    if (replica->status == REPLICA_BUSY)
        student_error(
            "Only a READY replica may be sent a message. Wait for the reply to the earlier message.",
            "%s() sent a %s to a BUSY replica (index %u)", function, name, index);
    if (replica->status == REPLICA_DOWN)
        student_error("Only a READY replica may be sent a message. You are called again if a DOWN replica "
                      "becomes READY.",
                      "%s() sent a %s to a DOWN replica (index %u)", function, name, index);
    if (!reading && message == SEND_READ)
        student_error("A write sends only WRITE messages.", "%s() sent a READ to replica %u", function,
                      index);
    if (reading && message == SEND_WRITE && !replica->replied)
        student_error("Repair only the replicas that have replied with an older version.",
                      "%s() sent a WRITE to replica %u, which has not replied to a READ yet", function,
                      index);
    if (replica->replied && (!reading || message == SEND_READ))
        student_error(
            "A replica is READY again after its reply, so look at `replied` as well as at `status`.",
            "%s() sent a second %s to replica %u, which has already replied", function, name, index);
}

static void check_version(const struct quorum_request *request, struct version version)
{
    for (uint32_t i = 0; i < request->n; i++)
        if (request->replicas[i].replied && same_version(request->replicas[i].version, version))
            return;
    if (same_version(version, garbage))
        student_error("The field `version` is meaningful only if `replied` is true.",
                      "coordinate_read() took step.version from a replica that has not replied");
    student_error("Both SEND_WRITE and QUORUM_SUCCEED need step.version, which must come from a reply. "
                  "If versions_are_ordered fails, fix that check first.",
                  "coordinate_read() set step.version to (%" PRIu64 ", %" PRIu64
                  "), but no replica has replied with that version",
                  version.timestamp, version.writer);
}

struct quorum_step quorum_next_step(const struct quorum_request *request, enum quorum_operation operation)
{
    bool reading = operation != OPERATION_WRITE;
    const char *function = reading ? "coordinate_read" : "coordinate_write";
    struct quorum_request copy = *request;
    for (uint32_t i = 0; i < copy.n; i++)
        if (!reading || !copy.replicas[i].replied)
            copy.replicas[i].version = garbage;
    struct quorum_step step =
        reading ? coordinate_read(&copy, operation == OPERATION_LINEARIZABLE_READ) : coordinate_write(&copy);
    if (step.outcome != QUORUM_WAIT && step.outcome != QUORUM_SUCCEED && step.outcome != QUORUM_FAIL)
        student_error("Set every field of the step. In C, initialise it with {0}.",
                      "%s() returned the invalid outcome %d", function, (int)step.outcome);
    bool writes = false;
    for (uint32_t i = 0; i < request->n; i++) {
        if (step.send[i] != SEND_NOTHING)
            check_message(function, &request->replicas[i], i, step.send[i], operation);
        writes |= step.send[i] == SEND_WRITE;
    }

    if (reading && (writes || step.outcome == QUORUM_SUCCEED))
        check_version(request, step.version);
    if (reading && writes && same_version(step.version, (struct version){0, 0}))
        student_error(
            "Set step.version to the newest version, and repair only the replicas that have an older one.",
            "coordinate_read() sent a WRITE of the version (0, 0), which has no value to write");
    return step;
}
