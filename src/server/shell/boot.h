/* What a node has to know from before its restart, read from the store before it sends anything: its
 * generation, its clock's floor, the ring, its promises. */
#ifndef UV_BOOT_H
#define UV_BOOT_H

#include "base/buf.h"
#include "server/storage/engine/store.h"

struct boot {
    uint64_t store_id;   /* random, made with the store */
    uint64_t generation; /* of this process, synced already */
    uint64_t previous_generation;
    uint64_t hlc_floor;
    struct buf ring;      /* META_RING, or empty */
    struct buf accepted;  /* META_ACCEPTED, or empty */
    struct buf transfer;  /* META_TRANSFER, or empty */
    uint64_t member;      /* META_MEMBER, or 0 */
    struct buf paxos;     /* META_PAXOS, or empty */
    struct buf stores;    /* META_STORES, or empty */
    struct buf addresses; /* META_ADDRESSES, or empty */
    struct buf promises;  /* META_PROMISES, or empty */
    struct buf returns;   /* META_RETURNS, or empty */
    struct buf snapshot;  /* META_SNAPSHOT, or empty */
    bool was_refused;     /* The caller sets it, as in struct node_config. */
    struct buf floors;    /* META_FLOORS, or empty */
    struct buf doubts;    /* META_DOUBTS, or empty */
    struct buf locks;     /* META_LOCKS, or empty */
    struct buf support;   /* META_SUPPORT, or empty */
    uint64_t sequence;    /* the store's, all of it durable */
    bool fresh;           /* the store was made just now */
};

/* Reads it all, and raises the generation, synced. KV_E_WRONG_CLUSTER when the store belongs to another
 * cluster (`error` says which), KV_E_CORRUPT, KV_E_IO. */
int boot_load(struct store *store, const char *cluster, struct boot *out, char error[256]);

/* kvd --from-snapshots, before boot_load: prepares the store as server/node/recovery/snapshot.h describes. `*applied` is false
 * if the store has seen this label already, or holds no ring; then nothing happens to its data. */
int boot_from_snapshot(struct store *store, const char *label, bool *applied);

/* For store_options.accepts_rollback. A label that was left in the settings must not excuse a later loss. */
bool boot_label_is_new(struct store *store, const void *label);

/* For store_options.is_only_replica. */
bool boot_is_only_replica(struct store *store);

/* Records that the peers have refused this store as stale. */
int boot_mark_stale(struct store *store);
bool boot_is_stale(struct store *store);

void boot_deinit(struct boot *b);

#endif
