/* Runs the student's classes as the testbed's program. The assignment exists only behind the bridge. */
#include "course/testbed/bridge.h"

#include "course/dynamo/rules.h"
#include "course/testbed/assignment.h"

enum student_class { CLASS_SERVER, CLASS_HUB, CLASS_PEER };

BRIDGE_STRUCT(REQUEST, FIELD(call_request, id, NUMBER), FIELD(call_request, operation, NUMBER),
              FIELD(call_request, key, NUMBER), FIELD(call_request, value, NUMBER));

/* A node that has raised an exception may not even exist, and the run ends after the current step anyway. */
#define EVENT(function, ...)                           \
    do {                                               \
        if (!judge.violation)                          \
            BRIDGE_EVENT(function, NULL, __VA_ARGS__); \
    } while (0)

static enum student_class class_of(const struct host *host)
{
    if (rules.lesson >= RING)
        return CLASS_PEER;
    return rules.lesson == HUB && NODE(host->id) == HUB_NODE ? CLASS_HUB : CLASS_SERVER;
}

void program_start(struct host *host)
{
    enum student_class chosen = class_of(host);
    EVENT("start", IN_MACHINE(host), IN(testbed.nodes, NUMBER), IN(chosen, NUMBER));
}

void program_on_message(struct host *host, uint32_t from, struct bytes data)
{
    (void)host;
    EVENT("on_message", IN(from, NUMBER), IN_BYTES(data.data, data.len));
}

void program_on_timer(struct host *host, int timer)
{
    (void)host;
    EVENT("on_timer", IN(timer, NUMBER));
}

void program_on_request(struct host *host, const struct call_request *request)
{
    (void)host;
    EVENT("on_request", IN(*request, REQUEST));
}

void program_on_members(struct host *host)
{
    host_enter(host);
    EVENT("on_members", IN(testbed.nodes, NUMBER));
    host_leave(host);
}

uint32_t program_suspects(struct host *host)
{
    uint32_t suspects = 0;
    host_enter(host);
    EVENT("suspects", IN(testbed.nodes, NUMBER), OUT(suspects, NUMBER));
    host_leave(host);
    return suspects;
}

void program_after_event(struct host *host)
{
    (void)host;
}

/* The solution drops a node when that node starts again. */
void program_stop(struct host *host)
{
    (void)host;
}
