/* Forwards the functions of raft.h to a solution in another language. Each reply begins with the node's status. */
#include "course/raft/raft.h"
#include "course/testbed/bridge.h"

struct raft {
    struct raft_status status;
};

BRIDGE_STRUCT(REQUEST, FIELD(raft_request, id, NUMBER), FIELD(raft_request, operation, NUMBER),
              FIELD(raft_request, key, NUMBER), FIELD(raft_request, value, NUMBER));
BRIDGE_STRUCT(STATUS, FIELD(raft_status, term, NUMBER), FIELD(raft_status, is_leader, NUMBER));

#define FORWARD_EVENT(r, ...) BRIDGE_EVENT(__func__, env_applied, __VA_ARGS__, OUT((r)->status, STATUS))

struct raft *raft_start(int id, int nodes)
{
    static struct raft all[RAFT_NODES_MAX + 1];
    FORWARD_EVENT(&all[id], IN_MACHINE(host_calling(__func__)), IN(nodes, NUMBER));
    return &all[id];
}

/* The solution drops a node when that node starts again. */
void raft_free(struct raft *r)
{
    (void)r;
}

void raft_on_message(struct raft *r, int from, const void *data, size_t size)
{
    FORWARD_EVENT(r, IN(from, NUMBER), IN_BYTES(data, size));
}

void raft_on_timer(struct raft *r, int timer)
{
    FORWARD_EVENT(r, IN(timer, NUMBER));
}

void raft_on_request(struct raft *r, const struct raft_request *request)
{
    FORWARD_EVENT(r, IN(*request, REQUEST));
}

struct raft_status raft_status(const struct raft *r)
{
    return r->status;
}
