#include "course/testbed/bridge.h"

#include "course/testbed/judge.h"

/* src/course/bridge/python/bridge_testbed.py has the same list. */
enum env_call {
    SEND,
    SET_TIMER,
    CANCEL_TIMER,
    DISK_WRITE,
    DISK_TRUNCATE,
    DISK_SYNC,
    REPLY,
    REFUSE,
    NOTE,
    RAISE,
    OWN
};

/* Every effect has the same five values, of which it ignores those that it does not need. */
static void perform_effect(own_effect *own)
{
    enum env_call effect = (enum env_call)bridge_take_number("effect", own ? OWN : RAISE);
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
    case NOTE: env_note("%s", text); break;
    case RAISE: judge_raise(text); break;
    case OWN:
        KV_ASSERT(own);
        own(first, second);
        break;
    }
}

void bridge_perform_effects(own_effect *own)
{
    while (bridge_has_more())
        perform_effect(own);
}
