#include "report/trace.h"

#include <stdio.h>

#include "report/json.h"
#include "kv_causal.h"

/* "n3" when it is known, else what there is. */
static const char *who(const char *name)
{
    return *name ? name : "?";
}

/* The first round of a strict write stores nothing, so its events must not read like acknowledgements. Returns false
 * for an event that needs no other wording. */
static bool version_round_text(const struct kv_trace *t, const char *version, char *out, size_t size)
{
    bool answered = t->status == KV_OK || t->status == KV_E_NOT_FOUND;
    if (t->kind == KV_TRACE_SEND)
        (void)snprintf(out, size, "client asks %s for the key's newest version", who(t->node));
    else if (t->kind == KV_TRACE_ASK)
        (void)snprintf(out, size, "asks %s for its version", who(t->node));
    else if (t->kind == KV_TRACE_ANSWER && answered)
        (void)snprintf(out, size, "%s answers that it has %s", who(t->node), version);
    else if (t->kind == KV_TRACE_DECIDE && answered)
        (void)snprintf(out, size, "has a read quorum, and finds %s", version);
    else if (t->kind == KV_TRACE_REPLY && answered)
        (void)snprintf(out, size, "%s answers the client; nothing is written yet", who(t->node));
    else
        return false;
    return true;
}

const char *trace_author(const struct kv_result *r, uint32_t index)
{
    const struct kv_trace *t = &r->trace[index];
    if (t->client)
        return "client";
    /* Each round of a strict write has its own coordinator, which the round's decision names. */
    for (uint32_t i = 0; t->version_round && i < r->trace_count; i++)
        if (r->trace[i].version_round && r->trace[i].kind == KV_TRACE_DECIDE)
            return r->trace[i].node;
    return r->coordinator;
}

void trace_text(const struct kv_trace *t, char *out, size_t size)
{
    char stamp[40] = "no version";
    if (t->stamp.hlc)
        stamp_text(t->stamp, stamp);
    if (t->version_round && version_round_text(t, stamp, out, size))
        return;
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
    case KV_TRACE_APPLY:
        snprintf(out, size, "applies the write to its own state, which gives %s", stamp);
        break;
    default: snprintf(out, size, "event %u", t->kind);
    }
}

json_t *json_trace(const struct kv_result *r)
{
    static const char *const KINDS[] = {"send", "ask",    "answer", "hedge", "hint", "write_back",
                                        "skip", "decide", "lost",   "reply", "apply"};
    json_t *list = json_array();
    for (uint32_t i = 0; i < r->trace_count; i++) {
        const struct kv_trace *t = &r->trace[i];
        char text[256], stamp[40];
        trace_text(t, text, sizeof text);
        json_t *o = json_pack("{s:i, s:s, s:s, s:s}", "at_us", (int)t->at_us, "by", trace_author(r, i),
                              "node", t->node, "text", text);
        json_object_set_new(o, "kind", json_string(t->kind <= KV_TRACE_APPLY ? KINDS[t->kind] : "?"));
        if (t->version_round)
            json_object_set_new(o, "version_round", json_true());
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
