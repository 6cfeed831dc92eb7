#include "report/words.h"

const char *state_word(uint8_t state)
{
    static const char *const WORDS[] = {"alive", "suspect", "dead", "left"};
    return state <= KV_LEFT ? WORDS[state] : "unknown";
}

const char *state_text(uint8_t state)
{
    return state == KV_LEFT ? "stopped" : state_word(state);
}

const char *ring_word(const struct kv_member *m)
{
    static const char *const WORDS[] = {"", "normal", "joining", "leaving", "left", "removed", "aside"};
    if (m->ring == KV_RING_NONE || m->ring > KV_RING_ASIDE) /* a node that is no member yet asks to become
                                                                 one */
        return m->in_ring ? "normal" : "joining";
    return WORDS[m->ring];
}

/* A status counts the partitions that a member will have after the change, but shows the old weight of one that goes. */
bool ring_excludes(const struct kv_member *m)
{
    return m->ring == KV_RING_REMOVED && m->partitions > 0;
}

const char *ring_text(const struct kv_member *m)
{
    return ring_excludes(m) ? "excluded" : ring_word(m);
}

const char *phase_word(uint8_t phase)
{
    static const char *const WORDS[] = {"stable", "pending", "switch"};
    return phase <= KV_SWITCH ? WORDS[phase] : "unknown";
}

const char *event_word(enum kv_event_kind kind)
{
    static const char *const WORDS[] = {"unknown", "put", "deleted", "expired", "ready", "cut_off", "reset"};
    return WORDS[kind <= KV_EVENT_RESET ? kind : 0];
}
