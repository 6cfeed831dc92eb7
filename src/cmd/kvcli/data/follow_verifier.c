/* See follow_verifier.h. */
#include "cmd/kvcli/data/follow_verifier.h"

#include <stdio.h>

#include "base/assert.h"
#include "base/backoff.h"
#include "base/number.h"

void verifier_deinit(struct verifier *v)
{
    buf_deinit(&v->result);
}

uint32_t verifier_timeout_ms(const struct listing *watched)
{
    return VERIFIER_TIMEOUT_MS + (uint32_t)min_u64(watched->count, KV_LISTING_KEYS_MAX);
}

static void set_status(struct verifier *v, int status, const char *why)
{
    v->status = status;
    (void)snprintf(v->why, sizeof v->why, "%s", why);
}

/* The command has already been offered this listing as unverified, so no run is waiting. */
static bool is_retry(const struct verifier *v, const struct listing *watched)
{
    return v->retry_ms && watched->changes == v->settled_changes;
}

static enum verifier_action settle(struct verifier *v, const struct listing *watched, uint64_t now_ms)
{
    if (v->status == KV_OK)
        v->retry_ms = 0;
    else if (!v->retry_ms || is_retry(v, watched))
        v->retry_ms = backoff_next(VERIFIER_RETRY_MIN_MS, v->retry_ms, VERIFIER_RETRY_MAX_MS);
    v->state = VERIFIER_SETTLED;
    v->until_ms = now_ms + v->retry_ms;
    v->settled_changes = watched->changes;
    v->listings = 0;
    buf_deinit(&v->result);
    return VERIFIER_RUN;
}

static enum verifier_action list(struct verifier *v, const struct listing *watched, uint64_t now_ms)
{
    const char *why;
    int status = listing_obstacle(watched, &why);
    if (status != KV_OK) {
        set_status(v, status, why);
        return settle(v, watched, now_ms);
    }
    if (v->listings++ == 0)
        v->patient_ms = now_ms + VERIFIER_PATIENCE_MS;
    v->state = VERIFIER_LISTING;
    v->listed_changes = watched->changes;
    return VERIFIER_LIST;
}

/* The keys have changed under a listing. A waiting run gets a second listing even if the first has used up its patience, as
 * happens when the watch is cut off meanwhile. */
static enum verifier_action contend(struct verifier *v, const struct listing *watched, uint64_t now_ms)
{
    if (is_retry(v, watched) || (v->listings > 1 && now_ms >= v->patient_ms))
        return settle(v, watched, now_ms);
    v->state = VERIFIER_PAUSING;
    v->until_ms = now_ms + VERIFIER_PAUSE_MS;
    return VERIFIER_WAIT;
}

static enum verifier_action compare(struct verifier *v, const struct listing *watched, uint64_t now_ms)
{
    /* A key that the listing took for renewed may have changed and changed back, which only the watch can show. */
    bool is_trusted = !v->has_renewals || watched->changes == v->listed_changes;
    if (is_trusted && listing_equals(watched, buf_bytes(&v->result)))
        return settle(v, watched, now_ms);
    if (is_trusted && now_ms < v->until_ms)
        return VERIFIER_WAIT;
    set_status(v, KV_E_BUSY, "the watch differs from a consistent listing, because the keys keep changing");
    return contend(v, watched, now_ms);
}

enum verifier_action verifier_step(struct verifier *v, const struct listing *watched, uint64_t now_ms)
{
    switch (v->state) {
    case VERIFIER_NEW: return list(v, watched, now_ms);
    case VERIFIER_PAUSING: return now_ms < v->until_ms ? VERIFIER_WAIT : list(v, watched, now_ms);
    case VERIFIER_LISTING: return VERIFIER_WAIT;
    case VERIFIER_FAILED:
        return v->status == KV_E_BUSY ? contend(v, watched, now_ms) : settle(v, watched, now_ms);
    case VERIFIER_COMPARING: return compare(v, watched, now_ms);
    case VERIFIER_SETTLED: break;
    }
    bool is_due = watched->changes != v->settled_changes || (v->status != KV_OK && now_ms >= v->until_ms);
    return is_due ? list(v, watched, now_ms) : VERIFIER_UNCHANGED;
}

void verifier_listed(struct verifier *v, const struct kv_listing *result, uint64_t now_ms)
{
    KV_ASSERT(v->state == VERIFIER_LISTING);
    /* The message of KV_E_BUSY advises to try again, which the verifier does by itself. */
    set_status(v, result->status, result->status == KV_E_BUSY ? "the keys keep changing" : result->message);
    buf_clear(&v->result);
    for (uint32_t i = 0; v->status == KV_OK && i < result->count; i++) {
        const struct kv_txn_entry *e = &result->entries[i];
        int rc = listing_state_append(&v->result, bytes_of(e->key.data, e->key.len),
                                      bytes_of(e->value, e->value_len));
        if (rc != KV_OK)
            set_status(v, rc, kv_error_text(rc));
    }
    v->state = v->status == KV_OK ? VERIFIER_COMPARING : VERIFIER_FAILED;
    v->until_ms = now_ms + VERIFIER_COMPARE_MS;
    v->has_renewals = result->renewed > 0;
}
