/* One transaction, as the state machine of its coordinator. docs/internals/multi-key.md explains the
 * protocol.
 *
 * The transaction runs in rounds. A round has at most one step for each key, and the next round begins when all steps
 * have ended. The state machine only chooses steps and interprets their answers; txn_runner.h turns them into requests,
 * in the order of the keys and with at most `window` of them in flight.
 *
 *     the keys to lock:  LOCK -> TRY_LOCKS; after a busy key, BACK_OFF -> LOCK
 *     the other keys:    READ [-> READ -> READ]
 *     with writes:       COMMIT [-> COMMIT_AGAIN] -> APPLY_SECONDARIES -> APPLY_PRIMARY; if those fail, [PUBLISH]
 *     without writes:    VALIDATE, if any key is locked
 *
 * With a private primary (txn_private.h), the first attempt begins with TRY_LOCKS, ends at a busy key, and needs no APPLY_PRIMARY.
 *
 * The first attempt locks only the keys that are written. A failure before the commit leads to DISCARD, and from there to
 * the end or to a new attempt. So does contention on a key that is only read, which the next attempt then locks. */
#ifndef CLIENT_TXN_H
#define CLIENT_TXN_H

#include "base/arena.h"
#include "kv_txn.h"
#include "model/deed.h"
#include "model/lock.h"

#define TXN_MESSAGE_BYTES 512u

enum txn_verb {
    TXN_NO_STEP,
    TXN_STEP_SETTLE, /* A read in the session, which brings the session's version of the key to a majority. */
    TXN_STEP_TRY_READ,
    TXN_STEP_READ,  /* Waits while another transaction holds the key. */
    TXN_STEP_WRITE, /* The conditional write that is the whole transaction. */
    TXN_STEP_TRY_LOCK,
    TXN_STEP_LOCK, /* Waits while another transaction holds the key. */
    TXN_STEP_COMMIT,
    TXN_STEP_APPLY,
    TXN_STEP_PUBLISH, /* A put of the committed value beside the lock. */
    TXN_STEP_DISCARD,
};

struct txn_version {
    bool found;
    struct stamp stamp;
    uint64_t expires_hlc;
};

/* The runner keeps the value, and the message of a failure, until the next round. */
struct txn_answer {
    int status;
    bool unknown; /* A step that failed may have taken effect. */
    bool mergeable;
    uint8_t acked;
    const char *message;
    struct lock_reply lock;
    struct txn_version version;
    struct blob *value;
};

static inline bool txn_answer_is_good(const struct txn_answer *a)
{
    return a->status == KV_OK || a->status == KV_E_NOT_FOUND;
}

enum txn_hold { TXN_UNLOCKED, TXN_MAYBE_LOCKED, TXN_LOCKED };

/* What the latest read says about a key that is not locked. The values ascend in severity. */
enum txn_stability {
    TXN_STABLE,
    TXN_UNCONFIRMED, /* The key was read for the first time. */
    TXN_CHANGED,
    TXN_BUSY, /* Another transaction holds the key. */
};

struct txn_key {
    struct bytes key;
    struct txn_condition *conditions; /* A list, in the order of the request. */
    bool needs_value;     /* The key is read, or has conditions that its node cannot check alone. */
    bool needs_lock;      /* The key is written, or an earlier attempt has met contention. */
    struct update update; /* The condition that the node checks, and the TTL. */
    uint8_t intent;       /* enum lock_intent */
    struct row row;       /* The value to put. */

    struct txn_key *ttl_leader; /* The first of several keys that have this relative TTL, or NULL. */
    uint64_t expires_hlc; /* In a leader: when those keys expire, or 0 while its node chooses the time. */

    enum txn_verb verb; /* The step of the current round. */
    bool omits_value;
    struct txn_answer answer;

    enum txn_hold hold;
    enum txn_stability stability;
    uint32_t conflicts; /* Changes that the reads of all attempts have found. */
    struct stamp lock_id;
    struct txn_version seen;
    bool has_value; /* `value` belongs to the version `seen`. */
    struct blob *value;
    struct stamp written;
};

enum txn_phase {
    TXN_NEW,
    TXN_SETTLE,
    TXN_WRITE,
    TXN_LOCK,      /* The first key that still needs its lock. */
    TXN_TRY_LOCKS, /* All keys that still need their locks. */
    TXN_BACK_OFF,  /* Gives up the locks behind a busy key, so that waiting for that key cannot deadlock. */
    TXN_READ,      /* All keys that need no lock. */
    TXN_COMMIT,
    TXN_COMMIT_AGAIN, /* An earlier commit may have arrived. */
    TXN_VALIDATE,     /* Discards the locks of a read, and learns whether they were still held. */
    TXN_APPLY_SECONDARIES,
    TXN_APPLY_PRIMARY,
    TXN_PUBLISH, /* Shows plain reads the committed writes whose locks could not be released. */
    TXN_DISCARD,
    TXN_OVER,
};

/* See KV_TXN_PRELOCK and KV_TXN_CLAIM in kv_gateway.h. */
enum txn_role { TXN_STANDALONE, TXN_PRELOCKS, TXN_CLAIMS };

/* What the answers so far say about a round. The values ascend in severity. */
enum txn_prospect {
    TXN_ON_COURSE,
    TXN_BLOCKED, /* A key is busy, so further locks would only be discarded again. */
    TXN_DOOMED,
};

struct txn_condition {
    struct txn_condition *next; /* Of the same key. */
    uint32_t key;               /* An index into `keys`. */
    enum kv_txn_test test;
    struct stamp stamp;
    struct bytes value;
};

/* What the runner knows at the end of a round. */
struct txn_moment {
    uint64_t now_us;
    uint64_t
        heard_hlc; /* The latest time that a node has reported. No answer so far has judged an expiry later. */
    struct stamp unused_id;
    bool may_restart; /* There is time for another attempt. */
    bool may_repeat;  /* There is time to repeat the steps of this round. */
};

struct txn {
    struct arena arena;
    struct txn_key *keys; /* In byte order. The entry behind them is for a private primary. */
    uint32_t key_count;
    struct txn_condition *conditions;
    uint32_t *reads, *writes; /* Indexes into `keys`, in the order of the request. */
    uint32_t condition_count, read_count, write_count;
    bool in_session;
    bool publishes; /* KV_TXN_PUBLISH */
    enum txn_role role;
    uint64_t hold_ms; /* The least grace period that a prelock asks for. */
    enum kv_txn_step stop_after;
    uint32_t window_max;

    enum txn_phase phase;
    enum txn_prospect prospect;
    uint32_t window;
    uint32_t repeats;         /* The number of earlier rounds of this phase. */
    struct stamp id;          /* Of this attempt. */
    struct txn_key *primary;  /* A private primary, the first key that this attempt locks, or NULL. */
    uint32_t lock_free_count; /* The keys that this attempt only reads. */
    bool overtaken;           /* See txn_prelock.h. */
    uint32_t attempts;
    uint8_t lost_locks; /* Attempts that a node has aborted. Nodes wait longer after each. */
    uint64_t round_began_us, previous_round_began_us;
    uint64_t round_began_hlc; /* The `heard_hlc` of that moment. */
    uint64_t asked_ms;        /* The earliest question of its steps; 0 before the first answer. */
    struct blob *commit_record;

    enum kv_txn_outcome outcome; /* 0: not decided. */
    int status;
    bool retriable; /* Another attempt may avoid this failure. */
    uint32_t failed;
    uint8_t acked;
    struct kv_txn_entry *entries; /* Room for the result, so that a committed transaction cannot fail. */
    struct kv_stamp *versions;
    char message[TXN_MESSAGE_BYTES];
};

static inline struct txn_key *txn_private_entry(const struct txn *t)
{
    return t->keys + t->key_count;
}

static inline bool txn_has_private_primary(const struct txn *t)
{
    return t->primary == txn_private_entry(t);
}

/* The entries of `keys` that can have a step in this attempt. */
static inline uint32_t txn_step_count(const struct txn *t)
{
    return t->key_count + txn_has_private_primary(t);
}

/* txn_plan.c */

/* Checks the request without copying it. On an error, `why` receives the reason. */
int txn_check(const struct kv_txn *request, char *why, size_t why_size);

/* The size of the keys and values of a request that txn_check accepts. */
size_t txn_bytes(const struct kv_txn *request);

/* Copies a request that txn_check accepts. `*t` needs txn_deinit even after KV_E_NO_MEMORY. */
int txn_init(struct txn *t, const struct kv_txn *request);
void txn_deinit(struct txn *t);

/* txn_protocol.c */

/* Interprets the answers of the round that has ended, and sets the verbs of the next round. Returns false at the end. */
bool txn_advance(struct txn *t, const struct txn_moment *moment);

/* Whether a new transaction can use a private primary, and would save rounds. */
bool txn_suits_private_primary(const struct txn *t);

/* The first attempt stores its commit record in this lock. The key is borrowed for that attempt. */
void txn_adopt_primary(struct txn *t, struct bytes key, struct stamp lock_id);

/* txn_size.c */

/* How often the time limits of a small transaction double for this one: 0 to 4. */
uint32_t txn_scale(const struct txn *t);

/* The field `retries` of the transaction's locks. */
uint8_t txn_grace_doublings(const struct txn *t);

/* Whether the commit record lists the lock on `key`. */
bool txn_records(const struct txn *t, const struct txn_key *key);

/* Sets the window for a round of `phase`. `t->phase` is still that of the previous round. */
void txn_open_window(struct txn *t, enum txn_phase phase);

/* Takes note of the answer for `key` while its round goes on. */
void txn_step_ended(struct txn *t, const struct txn_key *key);

/* Whether the unsent step for `key` has become useless. The runner then takes it out of the round. */
bool txn_step_is_futile(const struct txn *t, const struct txn_key *key);

/* txn_ttl.c */

/* Sets `ttl_leader` in the keys. Returns KV_OK or KV_E_NO_MEMORY. */
int txn_ttl_group(struct txn *t);

/* Call the first when the key's verb for a round is set, and the second when its lock is granted. */
void txn_ttl_prepare(struct txn_key *key, uint64_t heard_hlc);
void txn_ttl_locked(struct txn_key *key, uint64_t heard_hlc);

/* txn_outcome.c */

/* Aborts the transaction if a condition fails on the seen version of `key`. Returns whether all of them hold. */
bool txn_conditions_hold(struct txn *t, const struct txn_key *key);

/* Records why the attempt ends without any effect. An earlier failure that rules out another attempt prevails. */
void txn_fail(struct txn *t, const struct txn_key *key, int status, const char *why);

void txn_decide(struct txn *t, enum kv_txn_outcome outcome, int status, const char *format, ...)
    __attribute__((format(printf, 4, 5)));

/* Fills in the result of a transaction that is over. The result borrows from the transaction. */
void txn_result(struct txn *t, uint64_t now_hlc, struct kv_txn_result *out);

/* The length of the part of a step's message that gives the cause. The rest does not apply to the whole transaction. */
int txn_cause_len(const char *message);

/* Abbreviates a key for a message, with a '?' for each unprintable byte. */
#define TXN_KEY_TEXT_BYTES 64u
const char *txn_key_text(struct bytes key, char out[TXN_KEY_TEXT_BYTES]);

#endif
