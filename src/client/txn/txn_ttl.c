/* Gives the keys that a transaction writes with the same relative TTL one expiry time.
 *
 * The TTL begins when the first of these keys, their leader, is locked. The others follow it in the order of locking, and a
 * transaction that gives up the leader's lock also gives up theirs, so they always get the leader's current expiry. */
#include <stdlib.h>

#include "client/txn/txn.h"
#include "model/clock.h"

static bool has_relative_ttl(const struct txn_key *key)
{
    return key->update.ttl_ms && key->update.ttl_ms != KV_TTL_KEEP && !key->row.expires_hlc;
}

static int compare_ttls(const void *left, const void *right)
{
    const struct txn_key *a = *(struct txn_key *const *)left, *b = *(struct txn_key *const *)right;
    if (a->update.ttl_ms != b->update.ttl_ms)
        return a->update.ttl_ms < b->update.ttl_ms ? -1 : 1;
    return (a > b) - (a < b);
}

int txn_ttl_group(struct txn *t)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < t->key_count; i++)
        count += has_relative_ttl(&t->keys[i]);
    if (count < 2)
        return KV_OK;
    struct txn_key **sorted = arena_alloc(&t->arena, count * sizeof(struct txn_key *)), **next = sorted;
    if (!sorted)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < t->key_count; i++)
        if (has_relative_ttl(&t->keys[i]))
            *next++ = &t->keys[i];
    qsort(sorted, count, sizeof(struct txn_key *), compare_ttls);
    for (uint32_t i = 1; i < count; i++) {
        struct txn_key *previous = sorted[i - 1];
        if (sorted[i]->update.ttl_ms != previous->update.ttl_ms)
            continue;
        previous->ttl_leader = previous->ttl_leader ? previous->ttl_leader : previous;
        sorted[i]->ttl_leader = previous->ttl_leader;
    }
    return KV_OK;
}

/* A leader that is locked alone may have to wait, so its node chooses the time. Otherwise the time is needed at once. */
void txn_ttl_prepare(struct txn_key *key, uint64_t heard_hlc)
{
    if (key->ttl_leader == key && key->verb == TXN_STEP_LOCK)
        key->expires_hlc = 0;
    else if (key->ttl_leader == key && key->verb == TXN_STEP_TRY_LOCK)
        key->expires_hlc = heard_hlc + hlc_from_ms(key->update.ttl_ms);
}

/* An answer that does not report the chosen time still carries a clock value that is hardly later. */
void txn_ttl_locked(struct txn_key *key, uint64_t heard_hlc)
{
    if (key->ttl_leader != key || key->expires_hlc)
        return;
    uint64_t reported_hlc = key->answer.lock.expires_hlc;
    key->expires_hlc = reported_hlc ? reported_hlc : heard_hlc + hlc_from_ms(key->update.ttl_ms);
}
