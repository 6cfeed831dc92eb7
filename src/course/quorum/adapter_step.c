#include "course/quorum/adapter.h"

#include <inttypes.h>

#include "course/harness/student.h"

static void check_message(const char *function, const struct replica *replica, uint32_t index,
                          enum quorum_message message, bool reading)
{
    if (message != SEND_READ && message != SEND_WRITE)
        student_error("%s() left the invalid value %d in send[%u]. Initialise the step with {0}.", function,
                      (int)message, index);
    if (replica->status != REPLICA_READY)
        student_error(
            "%s() sent a message to replica %u, which is %s. Only a READY replica may be sent a message.",
            function, index, replica->status == REPLICA_BUSY ? "BUSY" : "DOWN");
    if (!reading && message == SEND_READ)
        student_error("%s() sent a READ to replica %u. A write sends only WRITE messages.", function, index);
    if (reading && message == SEND_WRITE && !replica->replied)
        student_error("%s() sent a WRITE to replica %u, which has not replied to a READ yet.", function,
                      index);
    if (replica->replied && (!reading || message == SEND_READ))
        student_error("%s() sent the same message again to replica %u, which has already replied.", function,
                      index);
}

static void check_version(const struct quorum_request *request, struct version version)
{
    for (uint32_t i = 0; i < request->n; i++)
        if (request->replicas[i].replied && same_version(request->replicas[i].version, version))
            return;
    student_error("coordinate_read() set step.version to {%" PRIu64 ", %" PRIu64
                  "}, but no replica has replied with "
                  "that version. Both SEND_WRITE and QUORUM_SUCCEED need step.version.",
                  version.timestamp, version.writer);
}

struct quorum_step quorum_next_step(const struct quorum_request *request, enum quorum_operation operation)
{
    bool reading = operation != OPERATION_WRITE;
    const char *function = reading ? "coordinate_read" : "coordinate_write";
    struct quorum_request copy = *request;
    struct quorum_step step =
        reading ? coordinate_read(&copy, operation == OPERATION_LINEARIZABLE_READ) : coordinate_write(&copy);
    if (step.outcome != QUORUM_WAIT && step.outcome != QUORUM_SUCCEED && step.outcome != QUORUM_FAIL)
        student_error("%s() returned the invalid outcome %d.", function, (int)step.outcome);
    bool writes = false;
    for (uint32_t i = 0; i < request->n; i++) {
        if (step.send[i] != SEND_NOTHING)
            check_message(function, &request->replicas[i], i, step.send[i], reading);
        writes |= step.send[i] == SEND_WRITE;
    }
    if (writes && operation == OPERATION_READ)
        student_error("coordinate_read() sent a WRITE although `linearizable` is false.");
    if (reading && (writes || step.outcome == QUORUM_SUCCEED))
        check_version(request, step.version);
    if (reading && writes && same_version(step.version, (struct version){0, 0}))
        student_error("coordinate_read() sent a WRITE of the version {0, 0}, which has no value to write.");
    return step;
}
