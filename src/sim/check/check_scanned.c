/* A complete scan has every key that was strictly put before it began, unless a delete or an expiry can have followed that put
 * before the scan ended. What else it has says nothing: a key may come and go while it goes on. */
#include "base/assert.h"
#include "sim/check/check_history.h"

static bool may_remove(const struct history_op *op, const struct history_scan *s)
{
    if (op->outcome == HISTORY_REFUSED || op->start_ns > s->end_ns)
        return false;
    return op->kind == HISTORY_DEL ||
           (op->ttl_ns && op->start_ns + op->ttl_ns <= s->end_ns + s->expiry_slack_ns);
}

static bool is_due(const struct history *h, const struct history_scan *s, uint32_t key)
{
    const struct history_op *put = NULL;
    uint64_t removed_ns = 0;
    for (uint32_t i = h->first[key]; i < h->first[key + 1]; i++) {
        const struct history_op *op = &h->ops[h->order[i]];
        bool ordered = op->strict && op->outcome == HISTORY_OK;
        if (may_remove(op, s) && !ordered)
            return false;
        if (may_remove(op, s))
            removed_ns = op->end_ns > removed_ns ? op->end_ns : removed_ns;
        else if (op->kind == HISTORY_PUT && ordered && op->end_ns < s->start_ns)
            put = op;
    }
    return put && put->start_ns > removed_ns;
}

uint64_t check_scanned(const struct history *h, const struct history_scan *s, uint32_t *missed)
{
    uint64_t judged = 0;
    KV_ASSERT(h->sorted);
    *missed = HISTORY_NO_NAME;
    for (uint32_t key = 0; key < h->keys.count; key++) {
        if (!bytes_starts_with(history_names_text(&h->keys, key), s->prefix) || !is_due(h, s, key))
            continue;
        judged++;
        if (!s->seen[key] && *missed == HISTORY_NO_NAME)
            *missed = key;
    }
    return judged;
}
