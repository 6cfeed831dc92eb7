/* Runs the functions of raft.h as the testbed's program. */
#include "course/harness/student.h"
#include "course/raft/judge.h"
#include "course/testbed/assignment.h"

static_assert(RAFT_TIMERS == TESTBED_TIMERS && RAFT_DISK_BYTES == TESTBED_DISK_BYTES &&
                  RAFT_REQUESTS_MAX == JUDGE_CALLS_MAX,
              "raft.h must state the limits of the testbed");

static struct raft *nodes[RAFT_NODES_MAX + 1];

void program_start(struct host *host)
{
    static const char rule[] =
        "Keep no state in global variables. In C, allocate a new struct raft for each node.";
    nodes[host->id] = raft_start((int)host->id, (int)testbed.nodes);
    if (!nodes[host->id])
        student_error(rule, "raft_start() returned NULL");
    hosts_each (other, ~NODE(host->id)) {
        if (nodes[other->id] == nodes[host->id])
            student_error(rule, "raft_start() returned the same pointer for n%u and n%u", other->id,
                          host->id);
    }
}

void program_on_message(struct host *host, uint32_t from, struct bytes data)
{
    raft_on_message(nodes[host->id], (int)from, data.data, data.len);
}

void program_on_timer(struct host *host, int timer)
{
    raft_on_timer(nodes[host->id], timer);
}

void program_on_request(struct host *host, const struct call_request *request)
{
    raft_on_request(nodes[host->id],
                    &(struct raft_request){.id = request->id,
                                           .operation = request->operation == CALL_PUT ? RAFT_PUT : RAFT_GET,
                                           .key = (int)request->key,
                                           .value = request->value});
}

void program_after_event(struct host *host)
{
    judge_status(host, raft_status(nodes[host->id]));
}

void program_stop(struct host *host)
{
    raft_free(nodes[host->id]);
    nodes[host->id] = NULL;
    *report_of(host) = (struct node_report){0};
}
