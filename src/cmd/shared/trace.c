#include "cmd/shared/trace.h"

#include <stdio.h>

#include "cmd/shared/json.h"

/* "n3" when it is known, else what there is. */
static const char *who(const char *name)
{
    return *name ? name : "?";
}

void trace_text(const struct kv_trace *t, char *out, size_t size)
{
    char stamp[40] = "no version";
    if (t->stamp.hlc)
        stamp_text(t->stamp, stamp);
    switch (t->kind) {
    case KV_TRACE_SEND: snprintf(out, size, "client sends the request to %s", who(t->node)); break;
    case KV_TRACE_ASK:
        if (*t->other)
            snprintf(out, size, "asks %s too: the key is moving between that node and %s", who(t->node),
                     who(t->other));
        else
            snprintf(out, size, "asks %s", who(t->node));
        break;
    case KV_TRACE_ANSWER:
        snprintf(out, size, "%s answers %s, %s", who(t->node), kv_error_word(t->status), stamp);
        break;
    case KV_TRACE_HEDGE:
        snprintf(out, size, "asks %s too (hedged request): a replica is slow", who(t->node));
        break;
    case KV_TRACE_HINT:
        snprintf(out, size, "asks %s to store a hint for %s (hinted handoff)", who(t->node), who(t->other));
        break;
    case KV_TRACE_WRITE_BACK:
        snprintf(out, size, "sends the newest version to %s (read repair)", who(t->node));
        break;
    case KV_TRACE_SKIP: snprintf(out, size, "does not ask %s: it cannot be reached", who(t->node)); break;
    case KV_TRACE_DECIDE: snprintf(out, size, "decides: %s", kv_error_word(t->status)); break;
    case KV_TRACE_LOST: snprintf(out, size, "client loses its connection to %s", who(t->node)); break;
    case KV_TRACE_REPLY:
        snprintf(out, size, "%s answers the client: %s", who(t->node), kv_error_word(t->status));
        break;
    default: snprintf(out, size, "event %u", t->kind);
    }
}

json_t *json_trace(const struct kv_result *r)
{
    static const char *const KINDS[] = {"send",       "ask",  "answer", "hedge", "hint",
                                        "write_back", "skip", "decide", "lost",  "reply"};
    json_t *list = json_array();
    for (uint32_t i = 0; i < r->trace_count; i++) {
        const struct kv_trace *t = &r->trace[i];
        char text[256], stamp[40];
        trace_text(t, text, sizeof text);
        json_t *o = json_pack("{s:i, s:s, s:s, s:s}", "at_us", (int)t->at_us, "by",
                              t->client ? "client" : r->coordinator, "node", t->node, "text", text);
        json_object_set_new(o, "kind", json_string(t->kind <= KV_TRACE_REPLY ? KINDS[t->kind] : "?"));
        if (*t->other)
            json_object_set_new(o, "other", json_string(t->other));
        if (t->status)
            json_object_set_new(o, "status", json_string(kv_error_word(t->status)));
        if (t->stamp.hlc)
            json_object_set_new(o, "stamp", json_string(stamp_text(t->stamp, stamp)));
        json_array_append_new(list, o);
    }
    return list;
}
