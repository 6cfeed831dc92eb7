/* The pure part of `kvcli load --replace`: the records of a file, and the transaction that makes a prefix equal to them.
 *
 * The transaction has a condition on every listed key and on every new key, and writes only the differences. No condition can
 * exclude a key that nobody has named, so two deployments that only add keys would both commit, and leave the union of their
 * files. Deployments therefore also conflict on *markers*, which work like the intention locks of a hierarchy. A marker is a key that
 * is only ever deleted. No reader sees it, but the version of its tombstone stays for at least a minute.
 *
 *                               PREFIX.replace-marker    PREFIX.replace-below
 *     the deployed prefix       watched and deleted      watched
 *     each shorter prefix       watched                  deleted
 *
 * A watched marker must still have the version that it had before the listing. Two deployments thus conflict if one's prefix
 * contains the other's, whereas those of sibling prefixes only take turns.
 *
 * A lock and the keys of its queue are left out, whether they are stored or in the file. Their versions change all the time, and
 * a transaction cannot follow the rules of client/lock/spare.h. */
#ifndef CMD_KVCLI_DEPLOY_PLAN_H
#define CMD_KVCLI_DEPLOY_PLAN_H

#include "kv_prefix.h"
#include "report/txn_draft.h"

struct deploy_marker {
    struct kv_key key;
    bool is_watched, is_deleted;
    struct kv_stamp stamp; /* The caller sets it in a watched marker. */
};

struct deploy_record {
    struct bytes key, value;
    uint64_t ttl_ms; /* 0: the key never expires. */
    bool until;      /* As in struct kv_txn_write. */
    uint32_t order;  /* Private. The last record of a key counts. */
};

struct deployment {
    struct bytes prefix;
    bool has_whole_keys; /* The keys of the file begin with the prefix. Otherwise it is put before them. */
    struct deploy_marker *markers;
    uint32_t marker_count;
    /* Private. */
    struct arena arena;
    struct buf records;
    size_t value_bytes;
};

/* Whether a prefix that ends with this byte can be deployed. The prefix shop also covers shop2/ and shopping, which would be deleted. */
bool deploy_is_separator(uint8_t last);

/* `prefix` is borrowed, and ends with a separator. The client may use only the keys that share its first `permitted_len` bytes. The
 * deployment needs deployment_deinit even after KV_E_NO_MEMORY. */
int deployment_init(struct deployment *d, struct bytes prefix, size_t permitted_len, bool has_whole_keys);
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
    struct txn_draft draft; /* It has no writes if the prefix already equals the file. */
    uint32_t count[DEPLOY_FATES];
    struct bytes
        blocked; /* A key of the file that cannot be stored, because a lock has its name. Empty if there is none. */
    uint32_t expired;   /* The records that count as absent, because their time has passed. */
    uint32_t flattened; /* The collections that a plain value replaces. */
};

void deploy_plan_init(struct deploy_plan *p);
void deploy_plan_deinit(struct deploy_plan *p);

/* Compares the file with a consistent listing of the prefix. The watched markers were read linearizably before that listing began.
 * A failure, such as KV_E_TOO_LARGE, sets p->draft.error. */
int deploy_plan_make(struct deploy_plan *p, const struct deployment *d, const struct kv_listing *stored,
                     uint64_t now_ms);

#endif
