/* Forwards the functions of raft.h to a solution in another language.
 *
 * The solution never calls back. A start hands it the disk and the random generator, and each event hands it the time. The
 * reply holds the status, and then the calls of env_ functions, which are performed here in their order. */
#include "course/bridge/bridge.h"
#include "course/raft/testbed.h"

enum env_call {
    SEND,
    SET_TIMER,
    CANCEL_TIMER,
    DISK_WRITE,
    DISK_TRUNCATE,
    DISK_SYNC,
    REPLY,
    REFUSE,
    APPLIED,
    NOTE
};

struct raft {
    int id;
    struct raft_status status;
};

BRIDGE_STRUCT(REQUEST, FIELD(raft_request, id, NUMBER), FIELD(raft_request, operation, NUMBER),
              FIELD(raft_request, key, NUMBER), FIELD(raft_request, value, NUMBER));
BRIDGE_STRUCT(STATUS, FIELD(raft_status, term, NUMBER), FIELD(raft_status, is_leader, NUMBER));

/* Every effect has the same five values, of which it ignores those that it does not need. */
static void perform_effect(void)
{
    enum env_call effect = (enum env_call)bridge_take_number("effect", NOTE);
    uint64_t first = bridge_take_number("first argument", effect < REPLY ? INT32_MAX : UINT64_MAX);
    uint64_t second = bridge_take_number("second argument", UINT64_MAX);
    struct bytes data = bridge_take_bytes();
    const char *text = (const char *)bridge_take_bytes().data;
    switch (effect) {
    case SEND: env_send((int)first, data.data, data.len, "%s", text); break;
    case SET_TIMER: env_set_timer((int)first, second); break;
    case CANCEL_TIMER: env_cancel_timer((int)first); break;
    case DISK_WRITE: env_disk_write((size_t)first, data.data, data.len); break;
    case DISK_TRUNCATE: env_disk_truncate((size_t)first); break;
    case DISK_SYNC: env_disk_sync(); break;
    case REPLY: env_reply(first, second); break;
    case REFUSE: env_refuse(first); break;
    case APPLIED: env_applied(first, second); break;
    case NOTE: env_note("%s", text); break;
    }
}

#define FORWARD_EVENT(r, ...)                                                                        \
    do {                                                                                             \
        uint64_t now_ms = env_now_ms();                                                              \
        BRIDGE_CALL(IN((r)->id, NUMBER), IN(now_ms, NUMBER), __VA_ARGS__, OUT((r)->status, STATUS)); \
        while (bridge_has_more())                                                                    \
            perform_effect();                                                                        \
    } while (0)

struct raft *raft_start(int id, int nodes)
{
    static struct raft all[RAFT_NODES_MAX + 1];
    const struct host *host = host_calling(__func__);
    struct raft *r = &all[id];
    r->id = id;
    FORWARD_EVENT(r, IN(nodes, NUMBER), IN_LIST(host->prng.s, 4, NUMBER),
                  IN_BYTES(host->disk.cached.data, host->disk.cached.len));
    return r;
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
