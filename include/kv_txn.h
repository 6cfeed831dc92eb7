/* Transactions over several keys: compare-and-commit, and consistent reads.
 *
 * A transaction checks its conditions, reads keys and writes keys, all at one instant. This example reads two accounts,
 * and then moves money if neither account has changed:
 *
 *     struct kv_key accounts[] = {{"alice", 5}, {"bob", 3}};
 *     struct kv_txn_result r;
 *     if (kv_txn_wait(kv, &(struct kv_txn){.reads = accounts, .read_count = 2}, NULL, &r) != KV_OK)
 *         return fail(r.message);
 *     struct kv_txn_condition unchanged[] = {kv_txn_unchanged(&r.reads[0]), kv_txn_unchanged(&r.reads[1])};
 *     struct kv_txn_write writes[] = {{.key = accounts[0], .value = "70", .value_len = 2},
 *                                     {.key = accounts[1], .value = "130", .value_len = 3}};
 *     struct kv_txn transfer = {.conditions = unchanged, .condition_count = 2, .writes = writes, .write_count = 2};
 *     if (kv_txn_wait(kv, &transfer, NULL, &r) == KV_E_CONDITION)
 *         ...                                                    // another client was faster: read again
 *
 * Transactions are strictly serializable with each other, with conditional writes (kv_update.h), with ordered puts
 * and deletes (kv.h), and with strict gets. docs/reference/transactions.md has the details.
 *
 * Time. The default timeout is 5 s, plus 1 s per MiB of values, plus 80 round trips. Above KV_TXN_KEYS_MAX keys, it grows with
 * their number. A transaction that has all its locks may overrun the timeout to finish, by up to 0.5 s for each of its last
 * four steps. A transaction that fails gets up to 0.5 s to unlock. A large transaction goes on applying or unlocking for as
 * long as the nodes answer.
 *
 * Cost. A write of n keys sends 2n + 1 conditional writes, and a consistent read costs as much as 2n strict gets. A
 * read of one key is one request. So is a write of one key that is not also read and has at most one condition on
 * its presence or version. If a handle of kv_open runs a series of transactions, one at a time, most of them
 * send 2n + 3 conditional writes, but end sooner (docs/internals/multi-key.md#private-primaries).
 *
 * Concurrency. A handle runs up to 256 transactions, with 1,024 requests in all, at a time. The others wait in
 * order (the large ones in a queue of their own), and their timeout begins with their turn.
 * Transactions that run at the same time may take effect in
 * any order. kv_close abandons running transactions and leaves their locks to the nodes, whereas kv_finish
 * completes them. */
#ifndef KV_TXN_H
#define KV_TXN_H

#include "kv.h"
#include "kv_many.h"
#include "kv_update.h"

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* The distinct keys of a transaction, and the length of each of its three lists. */
#define KV_TXN_LARGE_KEYS_MAX 10000u

/* The written keys, and the size of the commit record that lists them; see kv_txn_writes_fit. */
#define KV_TXN_WRITES_MAX       5000u
#define KV_TXN_RECORD_MAX_BYTES 407484u
#define KV_TXN_RECORD_KEY_BYTES 20u /* What a key takes in the record besides its name. */

/* A transaction within these limits works with any key names. */
#define KV_TXN_KEYS_MAX  100u
#define KV_TXN_ITEMS_MAX 1000u

#define KV_TXN_MAX_BYTES (16u << 20) /* The values in all conditions and writes together. */

/* The stored values of the keys in the reads and conditions. A transaction that fetches more ends with KV_E_TOO_LARGE. */
#define KV_TXN_READ_MAX_BYTES (64u << 20)

/* Whether a transaction may write `count` keys whose names have `name_bytes` in all. */
static inline bool kv_txn_writes_fit(size_t count, size_t name_bytes)
{
    return count <= KV_TXN_KEYS_MAX ||
           (count <= KV_TXN_WRITES_MAX &&
            name_bytes <= KV_TXN_RECORD_MAX_BYTES - count * KV_TXN_RECORD_KEY_BYTES);
}

enum kv_txn_test {
    KV_TXN_ABSENT = 1,
    KV_TXN_PRESENT,
    KV_TXN_VERSION, /* The key is present and has the version `stamp`. */
    KV_TXN_VALUE,   /* The key is present and has `value`. */
    /* The key is absent and was not written since a read that reported it absent with `stamp`. */
    KV_TXN_STILL_ABSENT,
};

struct kv_txn_condition {
    struct kv_key key;
    enum kv_txn_test test;
    struct kv_stamp stamp;
    const void *value;
    size_t value_len;
};

struct kv_txn_write {
    struct kv_key key;
    bool remove; /* Deletes the key. A key that is already absent is no error. */
    const void *value;
    size_t value_len;
    uint64_t ttl_ms; /* 0: the value never expires. KV_TTL_KEEP: it inherits the old value's expiry. */
    bool until;      /* `ttl_ms` is a time on the clock of kv_time_ms, not a span. */
};

/* A key may appear in all three lists, and repeatedly in the first two. Two writes of one key are refused. Conditions and reads
 * see the state before the writes. A transaction without writes is a consistent read. */
struct kv_txn {
    const struct kv_txn_condition *conditions;
    uint32_t condition_count;
    const struct kv_key *reads;
    uint32_t read_count;
    const struct kv_txn_write *writes;
    uint32_t write_count;
};

/* The state of one key. */
struct kv_txn_entry {
    struct kv_key key;
    bool found;
    const void *value; /* Never NULL. */
    size_t value_len;
    struct kv_stamp stamp; /* For an absent key, the version of its tombstone or expired value, or zero. */
    uint64_t ttl_ms;       /* The time left, or 0 if the value never expires. */
    uint64_t expires_ms;   /* The same as a time on the clock of kv_time_ms. */
};

enum kv_txn_outcome {
    KV_TXN_COMMITTED = 1, /* KV_OK. Every write is applied. */
    KV_TXN_ABORTED,       /* KV_E_CONDITION. A condition does not hold, and nothing is written. */
    /* Nothing is written, nor will be. `status` gives the reason, for example KV_E_UNAVAILABLE or KV_E_WRONG_TYPE (a key is
     * a causal key, a counter or a set of kv_causal.h). */
    KV_TXN_NOT_APPLIED,
    KV_TXN_UNKNOWN, /* KV_E_TIMEOUT. Either all writes take effect or none does. kv_update.h explains how to learn which. */
};

struct kv_txn_result {
    int status;
    const char *message; /* Never NULL. */
    enum kv_txn_outcome outcome;
    /* If committed: an entry for each read and the new version for each write, in the order of the request. A version is
     * zero if it is not known, as happens when a node applies the write before libkv does, or if a delete found no key. */
    const struct kv_txn_entry *reads;
    uint32_t read_count;
    const struct kv_stamp *versions;
    uint32_t version_count;
    /* If aborted: the index of a condition that does not hold, and the state of its key. */
    uint32_t failed;
    struct kv_txn_entry actual;
    uint32_t us;         /* The time from the call to the result. */
    uint32_t attempts;   /* More than 1 if libkv had to start the transaction again. */
    uint8_t acked;       /* If committed: each write is on at least this many replicas. */
    bool unordered;      /* Only with KV_TXN_PUBLISH (kv_gateway.h). */
    uint32_t asked_mark; /* As in struct kv_result. */
};

typedef void (*kv_txn_fn)(const struct kv_txn_result *result, void *arg);

/* Of `request`, only `timeout_ms` and `via` apply. The timeout covers the whole transaction, including the wait for other
 * transactions' locks. The call copies its arguments, and returns errors as kv_put does. */
KV_CALL(int kv_txn(struct kv *kv, const struct kv_txn *txn, const struct kv_request *request, kv_txn_fn done,
                   void *arg);)

/* Runs a transaction on a handle from kv_connect, and returns `result->status`. `result` may be NULL. What it points to is valid
 * until the next kv_txn_wait on this handle has returned. */
int kv_txn_wait(struct kv *kv, const struct kv_txn *txn, const struct kv_request *request,
                struct kv_txn_result *result);

/* Returns the condition that a key, present or absent, is as `read` found it. The condition borrows `read->key`. */
struct kv_txn_condition kv_txn_unchanged(const struct kv_txn_entry *read);

/* For tests and exercises: the points at which a transaction can be abandoned, as if its client had crashed there. */
enum kv_txn_step {
    KV_TXN_STEP_NONE,
    KV_TXN_STEP_PRIMARY_LOCKED, /* Only the first written key in byte order is locked. */
    KV_TXN_STEP_LOCKED,         /* All written keys are locked. */
    KV_TXN_STEP_COMMITTED,      /* The commit is recorded in the first key, and no write is applied yet. */
    KV_TXN_STEP_APPLIED,        /* All keys but the first are written and unlocked. */
};

/* Makes this handle's later transactions stop after `step` and leave their locks to the nodes. They end as KV_TXN_UNKNOWN. */
void kv_txn_stop_after(struct kv *kv, enum kv_txn_step step);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#define kv_txn(...) kv_call::kv_txn(__VA_ARGS__)
#endif

#endif
