/* The pure part of `kvcli load --replace`: the records of a file, and the transaction that makes a prefix equal to them.
 *
 * The transaction writes only the differences from a consistent listing. No condition can exclude a key that nobody has named, so
 * two deployments that only add keys would both commit, and leave the union of their files. An attempt therefore has four steps:
 *
 *     1. List the prefix, and make the plan.
 *     2. Prelock the keys to write (KV_TXN_PRELOCK), on the condition that they are as listed.
 *     3. Scan the prefix. Every other key must be as listed, and no transaction may hold it.
 *     4. Claim the locks by their ids, which fails if any of them was lost.
 *
 * Each deployment locks before it scans, and a complete scan shows a lock or the write that has replaced it. Of two deployments that
 * write in each other's prefix, at least one thus sees the other. A key that fails step 3 is *contended*, and later attempts lock it
 * too. Two deployments that have seen each other then queue for the same locks, and a stale lock on a minority is overwritten.
 *
 * A distributed lock (a *lease* below) and the keys of its queue are left out, whether they are stored or in the file. Their versions change all the time, and
 * a transaction cannot follow the rules of client/lock/spare.h. */
#ifndef CMD_KVCLI_DEPLOY_PLAN_H
#define CMD_KVCLI_DEPLOY_PLAN_H

#include "client/scan.h"
#include "kv_prefix.h"
#include "report/txn_draft.h"

struct deploy_record {
    struct bytes key, value;
    uint64_t ttl_ms; /* 0: the key never expires. */
    bool until;      /* As in struct kv_txn_write. */
    uint32_t order;  /* Private. The last record of a key counts. */
};

struct deployment {
    struct bytes prefix;
    bool has_whole_keys; /* The keys of the file begin with the prefix. Otherwise it is put before them. */
    /* Private. */
    struct arena arena;
    struct buf records;
    size_t value_bytes;
    struct buf contended; /* Of struct bytes. */
    size_t contended_bytes;
};

/* Whether a prefix that ends with this byte can be deployed. The prefix shop also covers shop2/ and shopping, which would be deleted. */
bool deploy_is_separator(uint8_t last);

/* `prefix` is borrowed, and ends with a separator. */
void deployment_init(struct deployment *d, struct bytes prefix, bool has_whole_keys);
void deployment_deinit(struct deployment *d);

/* Copies a record of the file. Returns NULL, or why the record is refused. */
const char *deployment_add(struct deployment *d, struct deploy_record record);

/* Ends the file. Returns how many keys it stores at `now_ms`, on the cluster's clock. */
size_t deployment_finish(struct deployment *d, uint64_t now_ms);

enum deploy_fate {
    DEPLOY_ADDED,
    DEPLOY_CHANGED,
    DEPLOY_DELETED,
    DEPLOY_UNCHANGED,
    DEPLOY_SPARED,
    DEPLOY_FATES
};

struct deploy_plan {
    /* The caller may set the first two fields after deploy_plan_init. */
    void (*on_key)(enum deploy_fate fate, struct bytes key, void *arg); /* Receives the keys in byte order. */
    void *arg;
    uint32_t count[DEPLOY_FATES];
    struct bytes
        blocked; /* A key of the file that cannot be stored, because a lock has its name. Empty if there is none. */
    uint32_t expired;   /* The records that count as absent, because their time has passed. */
    uint32_t flattened; /* The collections that a plain value replaces. */
    /* It has no writes if the prefix already equals the file. Each key to lock has one condition and one read, in the same order. */
    struct txn_draft draft;
    struct bytes conflict; /* The first key that has failed step 3. Empty if there is none. */
    struct buf unread; /* Of struct kv_key: the keys of the scan that fail step 3 unless they are leases. */
    /* Private. */
    struct arena arena;
    struct buf expected;
};

void deploy_plan_init(struct deploy_plan *p);
void deploy_plan_deinit(struct deploy_plan *p);

/* Compares the file with a consistent listing of the prefix. A failure, such as KV_E_TOO_LARGE, sets p->draft.error. */
int deploy_plan_make(struct deploy_plan *p, struct deployment *d, const struct kv_listing *stored,
                     uint64_t now_ms);

/* The transaction of step 2. Like that of step 4, it borrows from the plan. */
struct kv_txn deploy_plan_prelock(const struct deploy_plan *p);

/* How long the nodes should leave the locks of a first attempt in place. */
uint64_t deploy_plan_hold_ms(const struct deploy_plan *p);

/* Step 3 passes each entry of the scan to the first function, calls the second, and then passes the value of each key in `unread` to
 * the third. The value of an absent key is empty. Each function returns KV_OK or KV_E_NO_MEMORY. */
int deploy_plan_check_entry(struct deploy_plan *p, struct deployment *d, const struct kv_scan_entry *entry,
                            struct client_scan_mark mark);
int deploy_plan_end_scan(struct deploy_plan *p, struct deployment *d);
int deploy_plan_check_value(struct deploy_plan *p, struct deployment *d, struct kv_key key,
                            struct bytes value);

/* The transaction of step 4, for the `versions` of the prelock. Without its writes, it only releases the locks. */
struct kv_txn deploy_plan_claim(struct deploy_plan *p, const struct kv_stamp *lock_ids);

#endif
