/* The entries and the summary of a session token, and the lifetime of its session. session_text.c encodes them. */
#include "client/session/session_token.h"

#include <stdlib.h>

#include "base/assert.h"
#include "client/session/session.h"
#include "model/causal/causal.h"

#define SUMMARY_BITS   (SESSION_SUMMARY_BYTES * 8u)
#define SUMMARY_HASHES 2u

int session_entry_of(struct blob *key, const struct row *row, struct session_entry *out)
{
    struct blob *context = NULL;
    if (row_is_mergeable(row)) {
        struct buf bytes = {0};
        int rc = causal_context(blob_bytes(key), row_view_of(row), &bytes);
        context = rc == KV_OK ? blob_copy(buf_bytes(&bytes)) : NULL;
        buf_deinit(&bytes);
        if (!context)
            return rc == KV_OK ? KV_E_NO_MEMORY : rc;
    }
    *out = (struct session_entry){
        .key = blob_ref(key),
        .stamp = row->stamp,
        .context = context,
        .expires_hlc = row->flags & ROW_TOMBSTONE ? SESSION_DEAD : row->expires_hlc,
    };
    return KV_OK;
}

struct session_entry session_entry_ref(const struct session_entry *e)
{
    blob_ref(e->key);
    blob_ref(e->context);
    return *e;
}

void session_entry_release(struct session_entry *e)
{
    blob_unref(e->key);
    blob_unref(e->context);
    *e = (struct session_entry){0};
}

/* A mergeable row has a larger stamp than a plain write whenever it has a later operation, even if the write has not
 * reached it. Only its reset shows that the write has been applied. */
static bool has_reset_since(const struct row *row, struct stamp stamp)
{
    struct causal_state state;
    if (causal_decode(row_view_of(row), &state) != KV_OK)
        return false;
    bool has = stamp_cmp(state.reset.stamp, stamp) >= 0;
    causal_state_deinit(&state);
    return has;
}

bool session_entry_met_by(const struct session_entry *e, const struct row *row)
{
    int order = stamp_cmp(row->stamp, e->stamp);
    MUTANT(session_trusts_stamps, return order >= 0);
    if (row_is_absent(row) || order == 0)
        return order == 0;
    if (!e->context)
        return row_is_mergeable(row) ? has_reset_since(row, e->stamp) : order > 0;
    bool includes = false;
    return causal_includes(blob_bytes(e->key), row_view_of(row), blob_bytes(e->context), &includes) ==
               KV_OK &&
           includes;
}

void session_token_deinit(struct session_token *t)
{
    for (size_t i = 0; i < t->count; i++)
        session_entry_release(&t->entries[i]);
    free(t->entries);
    *t = (struct session_token){0};
}

void session_token_saw_time(struct session_token *token, uint64_t hlc)
{
    token->hlc = hlc > token->hlc ? hlc : token->hlc;
}

static bool is_foreign(const struct session_cluster *own, uint64_t hash, const struct ring_value *ring)
{
    const struct member *m = ring_value_find(ring, own->member);
    return own->hash != hash || own->member >= ring->next_id ||
           (m && m->store_id && m->store_id != own->store_id);
}

bool session_token_bind(struct session_token *t, uint64_t cluster_hash, const struct ring_value *ring)
{
    if (t->cluster.member && is_foreign(&t->cluster, cluster_hash, ring))
        return false;
    for (uint32_t i = 0; i < ring->member_count; i++) {
        const struct member *m = &ring->members[i];
        if (m->store_id) {
            t->cluster = (struct session_cluster){cluster_hash, m->id, m->store_id};
            break;
        }
    }
    return true;
}

static bool is_of(const struct session_entry *e, struct bytes key)
{
    return bytes_eq(blob_bytes(e->key), key);
}

static uint32_t summary_bit(struct bytes key, uint32_t nth)
{
    return (uint32_t)(hash64_seeded(key, nth + 1) % SUMMARY_BITS);
}

bool session_token_needs_majority(const struct session_token *t, struct bytes key)
{
    for (uint32_t i = 0; i < SUMMARY_HASHES; i++) {
        uint32_t bit = summary_bit(key, i);
        if (!(t->summary[bit / 8] >> bit % 8 & 1))
            return false;
    }
    for (size_t i = 0; i < t->count; i++)
        if (t->entries[i].complete && is_of(&t->entries[i], key))
            return false;
    return true;
}

bool session_token_knows(const struct session_token *t, struct bytes key)
{
    for (size_t i = 0; i < t->count; i++)
        if (is_of(&t->entries[i], key))
            return true;
    return session_token_needs_majority(t, key);
}

void session_token_summarize(struct session_token *t, struct bytes key)
{
    MUTANT(session_no_summary, return);
    for (uint32_t i = 0; i < SUMMARY_HASHES; i++) {
        uint32_t bit = summary_bit(key, i);
        t->summary[bit / 8] |= (uint8_t)(1u << bit % 8);
    }
    for (size_t i = 0; i < t->count; i++)
        if (is_of(&t->entries[i], key))
            t->entries[i].complete = false;
}

size_t session_token_unsettled_bytes(const struct session_token *t)
{
    size_t bytes = 0;
    for (size_t i = 0; i < t->count; i++)
        bytes += t->entries[i].settled ? 0 : session_entry_bytes(&t->entries[i]);
    return bytes;
}

const struct session_entry *session_token_unsettled(const struct session_token *t, struct bytes key)
{
    for (size_t i = 0; i < t->count; i++)
        if (!t->entries[i].settled && is_of(&t->entries[i], key))
            return &t->entries[i];
    return NULL;
}

static struct session_entry take(struct session_token *t, size_t i)
{
    struct session_entry e = t->entries[i];
    t->count--;
    memmove(&t->entries[i], &t->entries[i + 1], (t->count - i) * sizeof e);
    return e;
}

static void drop(struct session_token *t, size_t i)
{
    struct session_entry e = take(t, i);
    session_entry_release(&e);
}

void session_token_forget(struct session_token *t, struct bytes key)
{
    for (size_t i = t->count; i-- > 0;)
        if (is_of(&t->entries[i], key))
            drop(t, i);
}

static void evict(struct session_token *t)
{
    size_t bytes = 0;
    for (size_t i = 0; i < t->count; i++)
        bytes += session_entry_bytes(&t->entries[i]);
    for (size_t i = 0; bytes > SESSION_ENTRIES_BYTES;) {
        KV_ASSERT(i < t->count);
        if (!t->entries[i].settled) {
            i++;
            continue;
        }
        bytes -= session_entry_bytes(&t->entries[i]);
        session_token_summarize(t, blob_bytes(t->entries[i].key));
        drop(t, i);
    }
}

static bool is_replaced(const struct session_entry *old, struct bytes key, const struct row *partial)
{
    return is_of(old, key) && (!partial || session_entry_met_by(old, partial));
}

int session_token_add(struct session_token *t, const struct session_entry *e, const struct row *partial)
{
    struct bytes key = blob_bytes(e->key);
    struct session_entry added = *e;
    size_t pinned_bytes = 0;
    for (size_t i = 0; i < t->count; i++) {
        const struct session_entry *old = &t->entries[i];
        added.settled |= old->settled && is_of(old, key) && stamp_cmp(old->stamp, e->stamp) == 0;
        if (!old->settled && !is_replaced(old, key, partial))
            pinned_bytes += session_entry_bytes(old);
    }
    bool fits = pinned_bytes + session_entry_bytes(e) <= SESSION_ENTRIES_BYTES;
    if (!fits && !added.settled)
        return KV_E_OVERLOADED;
    struct session_entry *entries = realloc(t->entries, (t->count + 1) * sizeof *entries);
    if (!entries)
        return KV_E_NO_MEMORY;
    t->entries = entries;
    added.complete = !partial || !session_token_needs_majority(t, key);
    for (size_t i = t->count; i-- > 0;)
        if (is_replaced(&t->entries[i], key, partial))
            drop(t, i);
    session_token_saw_time(t, e->stamp.hlc);
    if (fits)
        t->entries[t->count++] = session_entry_ref(&added);
    else
        session_token_summarize(t, key);
    evict(t);
    return KV_OK;
}

void session_token_settle(struct session_token *t, const struct session_entry *e)
{
    for (size_t i = 0; i < t->count; i++)
        if (is_of(&t->entries[i], blob_bytes(e->key)) && stamp_cmp(t->entries[i].stamp, e->stamp) == 0)
            t->entries[i].settled = true;
}

const struct session_entry *session_token_next_unsettled(struct session_token *t)
{
    for (size_t i = 0; i < t->count; i++) {
        if (t->entries[i].settled)
            continue;
        struct session_entry e = take(t, i);
        t->entries[t->count] = e;
        return &t->entries[t->count++];
    }
    return NULL;
}

/* The session that owns a token. */

int session_open(struct bytes text, struct kv_session **out)
{
    struct kv_session *session = calloc(1, sizeof *session);
    int rc = session ? session_token_decode(text, &session->token) : KV_E_NO_MEMORY;
    if (rc != KV_OK) {
        free(session);
        return rc;
    }
    session->refs = 1;
    *out = session;
    return KV_OK;
}

void session_unref(struct kv_session *session)
{
    if (!session || --session->refs > 0)
        return;
    session_token_deinit(&session->token);
    free(session);
}

struct kv_session *session_ref(struct kv_session *session)
{
    if (session)
        session->refs++;
    return session;
}
