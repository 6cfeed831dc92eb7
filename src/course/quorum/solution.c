/* The reference solution of the assignment "quorum". */
#include "course/quorum/quorum.h"

int compare_versions(struct version a, struct version b)
{
    if (a.timestamp != b.timestamp)
        return a.timestamp < b.timestamp ? -1 : 1;
    return (a.writer > b.writer) - (a.writer < b.writer);
}

static enum quorum_outcome outcome_of(uint32_t done, uint32_t possible, uint32_t needed)
{
    if (done >= needed)
        return QUORUM_SUCCEED;
    return done + possible < needed ? QUORUM_FAIL : QUORUM_WAIT;
}

/* Sends the message to all replicas, and waits for a quorum of replies. */
static struct quorum_step collect_replies(const struct quorum_request *request, enum quorum_message message)
{
    struct quorum_step step = {0};
    uint32_t replied = 0, possible = 0;
    for (uint32_t i = 0; i < request->n; i++) {
        const struct replica *replica = &request->replicas[i];
        replied += replica->replied;
        possible += !replica->replied && replica->status != REPLICA_DOWN;
        if (!replica->replied && replica->status == REPLICA_READY)
            step.send[i] = message;
    }
    step.outcome = outcome_of(replied, possible, request->quorum);
    return step;
}

struct quorum_step coordinate_write(const struct quorum_request *request)
{
    return collect_replies(request, SEND_WRITE);
}

static struct version newest_version(const struct quorum_request *request)
{
    struct version newest = {0, 0};
    for (uint32_t i = 0; i < request->n; i++)
        if (request->replicas[i].replied && compare_versions(request->replicas[i].version, newest) > 0)
            newest = request->replicas[i].version;
    return newest;
}

static bool stores(const struct replica *replica, struct version version)
{
    return replica->replied && compare_versions(replica->version, version) == 0;
}

static void repair(const struct quorum_request *request, struct quorum_step *step)
{
    uint32_t current = 0, repairable = 0;
    for (uint32_t i = 0; i < request->n; i++) {
        if (stores(&request->replicas[i], step->version))
            current++;
        else if (request->replicas[i].status != REPLICA_DOWN)
            repairable++;
    }
    step->outcome = outcome_of(current, repairable, request->n / 2 + 1);
    for (uint32_t i = 0; i < request->n && step->outcome == QUORUM_WAIT; i++) {
        const struct replica *replica = &request->replicas[i];
        if (replica->replied && replica->status == REPLICA_READY && !stores(replica, step->version))
            step->send[i] = SEND_WRITE;
    }
}

struct quorum_step coordinate_read(const struct quorum_request *request, bool linearizable)
{
    struct quorum_step step = collect_replies(request, SEND_READ);
    step.version = newest_version(request);
    if (linearizable && step.outcome == QUORUM_SUCCEED)
        repair(request, &step);
    return step;
}
