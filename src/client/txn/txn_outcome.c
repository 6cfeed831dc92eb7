/* Evaluates a transaction's conditions, records its outcome, and builds the result for the caller. */
#include <stdarg.h>
#include <stdio.h>

#include "base/failure.h"
#include "base/question_time.h"
#include "client/txn/txn_prelock.h"
#include "model/clock.h"

const char *txn_key_text(struct bytes key, char out[TXN_KEY_TEXT_BYTES])
{
    size_t len = key.len < TXN_KEY_TEXT_BYTES ? key.len : TXN_KEY_TEXT_BYTES - sizeof "...";
    for (size_t i = 0; i < len; i++)
        out[i] = (char)(key.data[i] >= ' ' && key.data[i] <= '~' ? key.data[i] : '?');
    (void)snprintf(out + len, TXN_KEY_TEXT_BYTES - len, "%s", len < key.len ? "..." : "");
    return out;
}

int txn_cause_len(const char *message)
{
    const char *claim = strstr(message, "; the outcome is unknown");
    return claim ? (int)(claim - message) : failure_cause_len(message);
}

void txn_decide(struct txn *t, enum kv_txn_outcome outcome, int status, const char *format, ...)
{
    va_list args;
    t->outcome = outcome;
    t->status = status;
    t->retriable = false;
    va_start(args, format);
    (void)vsnprintf(t->message, sizeof t->message, format, args);
    va_end(args);
}

void txn_fail(struct txn *t, const struct txn_key *key, int status, const char *why)
{
    char text[TXN_KEY_TEXT_BYTES];
    bool retriable = status == KV_E_TIMEOUT || status == KV_E_BUSY;
    if (t->outcome && !t->retriable)
        return;
    if (status == KV_E_WRONG_TYPE)
        why = "it is a causal key, a counter or a set, which a transaction cannot use";
    txn_decide(t, KV_TXN_NOT_APPLIED, retriable ? KV_E_UNAVAILABLE : status,
               "the transaction failed at the key '%s': %.*s; nothing was changed",
               txn_key_text(key->key, text), txn_cause_len(why), why);
    t->retriable = retriable;
}

/* Returns why the condition fails, or NULL if it holds. */
static const char *objection(const struct txn_condition *c, const struct txn_key *key)
{
    const struct txn_version *seen = &key->seen;
    bool same = stamp_cmp(seen->stamp, c->stamp) == 0;
    if (c->test == KV_TXN_ABSENT || c->test == KV_TXN_STILL_ABSENT) {
        /* Collecting a tombstone removes its version, which is no write. */
        bool rewritten = c->test == KV_TXN_STILL_ABSENT && !same && !stamp_is_zero(seen->stamp);
        return seen->found ? "exists" : rewritten ? "was written since it was read" : NULL;
    }
    if (!seen->found)
        return "does not exist";
    if (c->test == KV_TXN_VERSION && !same)
        return "has another version";
    return c->test == KV_TXN_VALUE && !bytes_eq(blob_bytes(key->value), c->value) ? "has another value"
                                                                                  : NULL;
}

bool txn_conditions_hold(struct txn *t, const struct txn_key *key)
{
    char text[TXN_KEY_TEXT_BYTES];
    for (const struct txn_condition *c = key->conditions; c; c = c->next) {
        uint32_t i = (uint32_t)(c - t->conditions);
        const char *why = objection(c, key);
        if (!why)
            continue;
        if (t->outcome != KV_TXN_ABORTED || i < t->failed) {
            t->failed = i;
            txn_decide(t, KV_TXN_ABORTED, KV_E_CONDITION,
                       "a condition does not hold: the key '%s' %s; nothing was changed",
                       txn_key_text(key->key, text), why);
        }
        return false;
    }
    return true;
}

static struct kv_txn_entry entry_of(const struct txn_key *key, uint64_t now_hlc)
{
    struct bytes value = blob_bytes(key->value);
    uint64_t expires_ms = key->seen.found ? hlc_to_ms(key->seen.expires_hlc) : 0, now_ms = hlc_to_ms(now_hlc);
    return (struct kv_txn_entry){.key = {key->key.data, key->key.len},
                                 .found = key->seen.found,
                                 .value = value.len ? (const void *)value.data : "",
                                 .value_len = value.len,
                                 .stamp = {key->seen.stamp.hlc, key->seen.stamp.origin},
                                 .ttl_ms = expires_ms > now_ms ? expires_ms - now_ms : expires_ms != 0,
                                 .expires_ms = expires_ms};
}

void txn_result(struct txn *t, uint64_t now_hlc, struct kv_txn_result *out)
{
    *out = (struct kv_txn_result){.status = t->status,
                                  .message = t->message,
                                  .outcome = t->outcome,
                                  .actual.value = "",
                                  .attempts = t->attempts,
                                  .asked_mark = question_mark(t->asked_ms)};
    if (t->outcome == KV_TXN_ABORTED) {
        out->failed = t->failed;
        out->actual = entry_of(&t->keys[t->conditions[t->failed].key], now_hlc);
    }
    if (t->outcome != KV_TXN_COMMITTED)
        return;
    for (uint32_t i = 0; i < t->read_count; i++)
        t->entries[i] = entry_of(&t->keys[t->reads[i]], now_hlc);
    bool prelocks = t->role == TXN_PRELOCKS;
    out->version_count = prelocks ? t->read_count : t->write_count;
    for (uint32_t i = 0; i < out->version_count; i++) {
        struct stamp written =
            prelocks ? txn_prelock_id(t, &t->keys[t->reads[i]]) : t->keys[t->writes[i]].written;
        t->versions[i] = (struct kv_stamp){written.hlc, written.origin};
    }
    out->reads = t->entries;
    out->read_count = t->read_count;
    out->versions = t->versions;
    out->acked = t->acked;
    out->unordered = t->write_count && t->primary->hold == TXN_LOCKED;
}

struct kv_txn_condition kv_txn_unchanged(const struct kv_txn_entry *read)
{
    return (struct kv_txn_condition){
        .key = read->key, .test = read->found ? KV_TXN_VERSION : KV_TXN_STILL_ABSENT, .stamp = read->stamp};
}
