/* The history of the ordering workload, and its checker.
 *
 * serial_check.h judges the ordered operations. To that checker an unordered write has an unknown outcome, and the TTL of
 * a key is a second key, so that a change of the TTL is a write that later reads can name.
 *
 *     serial   Ordered writes, transactions and strict gets are strictly serializable, and one handle's
 *              ordered puts keep their order. An unordered put takes effect at most once, at any time after
 *              its start.
 *     fresh    A plain get that can reach a majority (reach.h) never returns a state that an ordered write
 *              had replaced before the get began.
 *     atomic   Once any get has returned a write of a transaction, no later such get returns the state before that
 *              transaction, provided that it can reach a majority of each of the transaction's keys.
 *     isolated No read sees a write of a transaction that does not commit, and no such get sees a conditional write
 *              that is refused.
 *     merged   Neither such a get nor an ordered read returns an older version than an earlier ordered
 *              write has, even if that write was a delete that found no key.
 *     kept     No store hides a put behind an older version. In the end, each unordered put is there or has
 *              lost to a write with a later timestamp.
 *     marked   Each mark agrees with the acknowledgements that the network delivered (acks.h). An ordered
 *              put has those of a majority and is on their disks, and an unordered put has W. A strict put
 *              is never unordered, and a default put only for a reason that is listed below.
 *     versioned  In the answers to ordered operations, one version never names two values, and one write
 *              never has two versions.
 *
 * A client may publish a committed transaction, as a gateway does. Such a transaction counts as ordered,
 * except that plain reads may miss it.
 *
 * Exemptions:
 *   - `fresh`, `atomic` and `marked` ignore requests without a reachable majority (reach.h).
 *   - `fresh` judges reads with the default quorum, also while nodes die and the ring changes. A read with a very short timeout, or
 *     whose client pauses, is judged only if all replicas are reachable.
 *   - `marked` lets a default put be unordered if it has waited a second or more beside a lock, or if it races with another write
 *     while a replica is unreachable or the nodes' tables are tiny. The reason is not judged within 1.5 s of a ring change or of the
 *     loss of a node. In a run without faults, the only excuse is a race with another write while the ring changes.
 *   - `versioned` accepts a second version of a value if a change of the TTL may lie between the two. */
#ifndef SIM_ORDERING_CHECK_H
#define SIM_ORDERING_CHECK_H

#include "base/buf.h"
#include "model/row.h"
#include "sim/check/serial_check.h"

#define ORDERING_KEYS (SERIAL_KEYS_MAX / 2)
#define ORDERING_EXPIRING_KEY \
    (ORDERING_KEYS - 1) /* Only the TTLs of this key run out, and they name no writer. */
#define ORDERING_TTL(key) (ORDERING_KEYS + (key))

enum ordering_outcome {
    ORDERING_UNKNOWN,
    ORDERING_ORDERED,
    ORDERING_UNORDERED,
    ORDERING_NOT_APPLIED,
    ORDERING_MAJORITY_READ, /* A plain read that could reach a majority. */
    ORDERING_SLOPPY_READ,   /* Any other plain read. */
};

/* What a request may do to its keys, whatever its outcome. Each value includes those before it. */
enum ordering_change { ORDERING_READS, ORDERING_WRITES, ORDERING_LOCKS };

struct ordering_op {
    enum ordering_outcome outcome;
    enum ordering_change change;
    bool is_conditional;     /* A conditional write or a transaction. */
    struct serial_op serial; /* Its `outcome` is not used. */
    const char *verb, *manner;
    uint32_t client, party;
    uint32_t spare_copies; /* An acknowledged put survives this many losses: its W less one. */
    bool
        published; /* A transaction that has committed, but whose writes a plain read may miss until its locks are resolved. */
    uint32_t keys, deletes;           /* Bit masks of what the request named, whatever its outcome. */
    uint32_t majority_keys;           /* For a get: a bit mask of the keys whose majority it could reach. */
    struct stamp seen[ORDERING_KEYS]; /* The versions that it read; zero: not known. */
    struct stamp written[ORDERING_KEYS]; /* The versions that it wrote; for a delete, a lower bound. */
};

struct ordering_history {
    const struct ordering_op *ops; /* Numbered from 1, in the order of their starts. */
    uint32_t count;
    uint32_t audit;                 /* A read of all keys after the replicas have converged; 0: none. */
    uint64_t expiry_error_us;       /* It applies only to the moment at which a TTL runs out. */
    uint32_t losses[ORDERING_KEYS]; /* How often a disk has lost the row of each key. */
};

struct ordering_verdict {
    const char *invariant; /* NULL: the history is correct. */
    struct serial_verdict detail;
};

struct ordering_verdict ordering_check(const struct ordering_history *history);

/* Checks `versioned`. Unlike the other invariants, it needs the origins of the versions too. */
struct ordering_verdict ordering_check_versions(const struct ordering_history *history);

/* Appends one line without its newline. */
void ordering_describe(const struct ordering_op *op, uint32_t number, struct buf *out);

/* Appends the violation, the operations that it names, and their neighbours on the same key. */
void ordering_report(const struct ordering_history *history, const struct serial_verdict *v, struct buf *out);

#endif
