/* The locks of multi-key transactions, and the wrapped rows that store them. The protocol is described in
 * docs/internals/multi-key.md.
 *
 * A wrapped row (ROW_WRAPPED) contains the visible row, which is all that a reader may see. The outer header has the
 * ballot as its stamp, so replication and repair treat a wrapped row like any other. The payload is:
 *
 *     | header of the visible row, all zeros if it is absent | the lock, if ROW_LOCKED | payload of the visible row |
 *
 * An overlaid row (model/guarded.h) has another stamp, and stores its ballot after the header of the visible row.
 *
 * The outer header of a locked row has neither a tombstone nor an expiry, so the row is never collected. Without a lock,
 * the outer header has the expiry and ROW_PRUNABLE of the visible row, and ROW_TOMBSTONE if that row is a
 * tombstone or absent.
 *
 * The lock fixes the expiry of the new value, so the client and every resolver write the same row. A
 * discarded lock leaves a wrapped row without a lock, and the next write makes the row an ordinary one
 * again.
 *
 * A read of only the version returns the ballot, because a strict put must exceed it. A full read returns
 * the ballot beside the visible row, so that libkv can compare the replicas by it. */
#ifndef MODEL_LOCK_H
#define MODEL_LOCK_H

#include "base/buf.h"
#include "model/limits.h"
#include "model/row.h"

#define LOCK_HEADER_BYTES 84u
#define BALLOT_BYTES      16u

/* A commit record with more than LOCK_SHORT_RECORD_MAX entries is long. It has the same bound in bytes as a short one. */
#define LOCK_SHORT_RECORD_MAX       99u
#define LOCK_SECONDARY_HEADER_BYTES 20u
#define LOCK_SECONDARIES_MAX_BYTES  (LOCK_SHORT_RECORD_MAX * (LOCK_SECONDARY_HEADER_BYTES + KEY_MAX_BYTES))

/* The most that a wrapped row's payload holds besides the visible and the intended value. */
#define WRAPPED_EXTRA_MAX_BYTES \
    (ROW_HEADER_BYTES + BALLOT_BYTES + LOCK_HEADER_BYTES + LOCK_SECONDARIES_MAX_BYTES)

/* What a transaction does to a key if it commits. */
enum lock_intent {
    LOCK_INTENT_READ,
    LOCK_INTENT_PUT,
    LOCK_INTENT_DELETE,
    LOCK_INTENT_BURY, /* Only in guarded rows: a delete with `before`, which keeps the id of an absence (base/absence.h). */
};

enum lock_state {
    LOCK_NONE,      /* The key does not have the lock that the request names. */
    LOCK_HELD,      /* The lock exists, and is a secondary lock or an uncommitted primary lock. */
    LOCK_COMMITTED, /* The transaction has committed. */
    LOCK_ABORTED,   /* The transaction has not committed, and never will. */
};

/* A lock. Its byte strings are borrowed from the payload of a row or from a request. */
struct lock {
    struct stamp id;  /* No two acquisitions share an id, not even on different keys of one transaction. */
    struct stamp txn; /* The client chooses this id for each attempt of a transaction. */
    uint8_t state;    /* LOCK_HELD or LOCK_COMMITTED */
    uint8_t retries;  /* As in struct lock_request. */
    bool
        displaced; /* The visible row has a write that arrived beside the lock, which the holder did not see. */
    /* Only a sealed abort can remove the lock while its holder reads. A lock that an older release has stored lacks this flag. */
    bool trusts_seal;
    uint64_t acquired_hlc;

    struct bytes primary;     /* The primary key of a secondary lock. It is empty in a primary lock. */
    struct stamp primary_id;  /* The id of the lock on `primary`. */
    struct bytes secondaries; /* The commit record of a committed primary lock; see lock_secondary_take. */

    uint8_t intent; /* enum lock_intent. The remaining fields describe the value of LOCK_INTENT_PUT. */
    bool compressed;
    uint32_t raw_size;
    uint64_t expires_hlc;
    struct bytes value;
};

static inline bool lock_is_primary(const struct lock *lock)
{
    return lock->primary.len == 0;
}

/* A seal replaces `txn.hlc` of a primary lock by this value. */
#define LOCK_TXN_SEALED (UINT64_C(1) << 63)

/* A sealed lock still keeps puts out, but its transaction can no longer succeed. */
static inline bool lock_is_sealed(const struct lock *lock)
{
    return lock->state == LOCK_HELD && lock->txn.hlc == LOCK_TXN_SEALED;
}

#define LOCK_GRACE_US        UINT64_C(500000)
#define LOCK_GRACE_DOUBLINGS 6u

/* How long the nodes leave a lock to its client. `round_trip_us` is that between the key's replicas. */
uint64_t lock_grace_us(const struct lock *lock, uint64_t round_trip_us);

/* ---- Wrapped rows ---- */

static inline bool row_is_wrapped(const struct row *row)
{
    return row->flags & ROW_WRAPPED;
}

static inline bool row_is_locked(const struct row *row)
{
    return row->flags & ROW_LOCKED;
}

static inline bool row_is_overlaid(const struct row *row)
{
    return row->flags & ROW_OVERLAID;
}

static inline uint32_t wrapped_max_bytes(uint32_t value_max_bytes)
{
    return 2 * value_max_bytes + WRAPPED_EXTRA_MAX_BYTES;
}

/* A decoded wrapped row, which borrows from the payload. */
struct wrapped {
    struct row visible; /* The header only. */
    struct bytes visible_payload;
    struct lock lock;    /* Its state is LOCK_NONE if the row has no lock. */
    struct stamp ballot; /* It is zero unless the row is overlaid. */
};

/* Decodes and validates the payload of a wrapped row with the header `outer`. Returns KV_E_CORRUPT if it is invalid. */
int wrapped_decode(const struct row *outer, struct bytes payload, struct wrapped *out);

/* Decodes the header of the visible row from the first ROW_HEADER_BYTES of a wrapped payload. Returns KV_E_CORRUPT. */
int wrapped_visible_header(struct bytes payload, struct row *out);

/* Builds a wrapped row without a stamp, which the caller owns. `lock` may be NULL. Returns KV_E_NO_MEMORY. */
int row_wrap(const struct row *visible, const struct lock *lock, struct row *out);
int wrapped_encode(const struct wrapped *parts, struct row *out);

/* Replaces a wrapped row, which must have its payload, by its visible row. Other rows stay as they are. The result may be
 * absent, and must never be stored. KV_E_CORRUPT and KV_E_NO_MEMORY leave the row absent. */
int row_unwrap(struct row *row);

/* Returns false if the row has no lock. The lock borrows from the row's payload. */
bool row_lock(const struct row *row, struct lock *out);

/* As row_lock, but only if the release of a committed lock would change what the row shows. */
bool row_hides_write(const struct row *row, struct lock *out);

/* Whether a write has arrived beside the lock that will outlast the lock's own. */
bool lock_is_superseded(const struct lock *lock, const struct row *visible);

/* The row that the lock writes, without a stamp. The caller owns it. Returns KV_E_NO_MEMORY. */
int lock_intended_row(const struct lock *lock, struct row *out);

bool row_has_long_record(const struct row *row, struct bytes payload);

/* The version that clients see. The row must have its payload. */
struct stamp row_visible_stamp(const struct row *row);

/* ---- The commit record: a list of the transaction's other keys and their lock ids ---- */

struct lock_secondary {
    struct bytes key;
    struct stamp id;
};

int lock_secondary_append(struct buf *list, struct lock_secondary secondary);

/* Takes the first entry off `list`. Returns false at the end, or if the entry is malformed. */
bool lock_secondary_take(struct bytes *list, struct lock_secondary *out);

bool lock_secondaries_valid(struct bytes list);
bool lock_secondaries_include(struct bytes list, struct stamp id);
bool lock_secondaries_are_long(struct bytes list);

/* ---- The verbs ----
 *
 * Each is an OP_UPDATE whose row has a fresh stamp, as for any conditional write. Any of them may be repeated with
 * REQ_AGAIN. `state` and `id` below are those of the response's struct lock_reply.
 *
 * UPDATE_LOCK takes `txn`, `intent`, `waits`, `age_us` and `retries`, and for a secondary lock `primary` and the primary's `id`.
 * The value, the TTL and the condition are given as for UPDATE_SET.
 *     KV_OK            LOCK_HELD with the new `id`, and the visible row. A repetition returns the existing lock.
 *     KV_E_CONDITION   No lock was taken. The response has the visible row.
 *     KV_E_BUSY        Another transaction holds the key. With `waits`, it did so until shortly before the deadline.
 *     KV_E_AGAIN       A resolver has removed another lock with the same `txn.origin`. A live client asks again.
 *     KV_E_WRONG_TYPE  The key has a live mergeable value.
 *
 * UPDATE_COMMIT takes the primary's `id`. The payload of its row is the uncompressed commit record.
 *     KV_OK            LOCK_COMMITTED
 *     KV_E_CONDITION   LOCK_ABORTED. Or LOCK_NONE: the lock is gone and this attempt did not commit, but the replicas do
 *                      not remember whether another attempt did.
 *
 * UPDATE_ABORT takes the primary's `id`, and removes the lock unless it is committed.
 *     KV_OK            LOCK_ABORTED; LOCK_COMMITTED, with the commit record as the row's payload; or LOCK_NONE.
 * With `applies`, it seals the lock instead of removing it, and answers LOCK_HELD instead of LOCK_ABORTED. A removal that only a
 * minority accepts lets puts past the lock, so anyone but the holder must have that answer before it removes the lock.
 *
 * UPDATE_RELEASE takes `id` and `applies`. If `id` is zero, it discards any lock of `txn`. Such a request may arrive
 * late, so the client must never commit under that `txn` afterwards.
 *     KV_OK            The state in which the lock was found, and the header of the visible row after the release.
 *                      A sealed lock is reported as LOCK_ABORTED.
 *     KV_E_CONDITION   The request would apply an uncommitted primary lock, or discard a committed one.
 *
 * A client that discards a lock must receive the answer before it locks the same key under the same `txn` again.
 * Every other verb waits while the key is locked, and gets KV_E_BUSY shortly before its deadline. A read with a `txn` obeys `waits`. */
struct lock_request {
    struct stamp txn;
    struct stamp id;
    struct bytes primary; /* Borrowed, like the key of the request. */
    uint32_t age_us; /* The time since the transaction first began. Older transactions get a lock first. */
    uint8_t intent;  /* enum lock_intent */
    uint8_t retries; /* How often the grace period doubles, for earlier aborts, many keys or slow work. */
    bool waits;
    bool applies;
    bool watches_prelock; /* For a prelock: the client obeys the rule of client/txn/txn_prelock.h. */
};

/* This bit in `txn.hlc` marks a prelock: a read lock whose client has yet to compute its write. A later transaction of that
 * client claims the lock with a LOCK whose UPDATE_IF_STAMP names the lock's id. Any other LOCK of such a transaction, and its
 * RELEASE without an id, removes the prelock. */
#define LOCK_TXN_PRELOCKS (UINT64_C(1) << 62)

/* Whether `holder` is a prelock, and `other` a later transaction of the same client. */
static inline bool lock_txn_yields(struct stamp holder, struct stamp other)
{
    return (holder.hlc & LOCK_TXN_PRELOCKS) && holder.origin == other.origin &&
           (holder.hlc & ~LOCK_TXN_PRELOCKS) < (other.hlc & ~LOCK_TXN_PRELOCKS);
}

/* Whether the fields suit the verb. `key` and `row` are those of the request. */
bool lock_request_valid(const struct lock_request *request, uint8_t verb, struct bytes key,
                        const struct row *row);

struct lock_reply {
    uint8_t state; /* enum lock_state */
    struct stamp id;
    uint64_t expires_hlc; /* For a LOCK: when the intended value expires, or 0. */
};

#endif
