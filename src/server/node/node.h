/* A node: every pure part composed behind one function (docs/internals/architecture.md). The same code runs in
 * kvd, under libuv and RocksDB, and in the simulator.
 *
 * One event a call; the outbox is empty on entry; what the effects cause comes back as later events. Messages
 * that a part sends to this node itself are looped back inside the step and never reach the shell.
 *
 * The parts do not know each other; node/ carries what one says to another. The list of its files is in
 * internal.h; ring, swim, hub, paxos, coord, acceptor and repair are in their folders. */
#ifndef NODE_NODE_H
#define NODE_NODE_H

#include "model/outbox.h"
#include "ring/ring.h"
#include "server/membership/swim/swim.h"

/* Names of the values kept in the store's `meta`. */
#define META_STORE_ID   "store_id"   /* 8 bytes, random, written when the store is created (shell) */
#define META_GENERATION "generation" /* 8 bytes, raised and synced at each start (recovery/generation.h) */
#define META_CLUSTER    "cluster"    /* name of the cluster this store belongs to (shell checks) */
#define META_FLOOR      "hlc_floor"  /* 8 bytes (clock.h) */
#define META_RING       "ring"       /* ring_value encoding of the newest adopted epoch */
#define META_ACCEPTED   "accepted"   /* founders: the epoch-1 value accepted (form.c) */
#define META_TRANSFER   "transfer"   /* under which change all that is gained is here (gains.c) */
#define META_MEMBER     "member"     /* 8 bytes: the id as which this store was taken into a ring (adopt.c) */
#define META_PAXOS      "paxos"      /* what this node has promised and accepted (paxos.h) */
#define META_STORES     "stores"     /* how far the peers' stores were (stores.c) */
#define META_PROMISES   "promises"   /* up to when updates were promised anything (server/acceptor/) */
#define META_ADDRESSES  "addresses"  /* where members live that have moved (addresses.c) */
#define META_RETURNS    "returns"    /* which members came back after a long absence (aside.c) */
#define META_SNAPSHOT   "snapshot"   /* 1 byte: enum snapshot_stage (recovery/snapshot.h) */
#define META_SUPPORT    "support"    /* See SUPPORT_RECORD_BYTES (support.h). */
#define META_LOCKS      "locks"  /* Exists once the store has had a locked row (conditional/lock_sweep.h). */
#define META_DOUBTS     "doubts" /* struct doubt_record (recovery/doubts.h) */
#define META_FLOORS     "floors" /* The floors of the partitions (server/acceptor/floors.c). */
#define META_LABEL      "label"  /* the last label of --from-snapshots that was applied (shell) */

enum snapshot_stage {
    SNAPSHOT_NONE = 0,
    SNAPSHOT_WAITING = 1, /* restored together with all other stores, of which some have not been heard yet */
    SNAPSHOT_STALE = 2,   /* refused by a peer that remembers a newer state of this store */
};

/* Settings that apply only when a cluster is created or a node joins. */
enum node_setting {
    SETTING_REPLICAS = 1,
    SETTING_ZONE = 2,
    SETTING_WEIGHT = 4,
    SETTING_HUB = 8,
    SETTING_DATACENTER = 16
};

struct node_founder {
    char name[NAME_MAX_BYTES + 1];
    struct addr addr;
};

#define ASIDE_AFTER_US UINT64_C(600000000) /* The default of kvd --evict-after. */

struct node_config {
    const char *name;
    const char *cluster;
    const char *zone; /* "" : a zone of its own */
    uint32_t weight;
    struct addr addr;  /* where others can reach this node */
    uint32_t replicas; /* N and Q: only for founding; afterwards the ring says */
    uint32_t partitions;
    /* NULL or "" if the node names no data centre. Either all founders name one, or none does. */
    const char *datacenter;
    const struct replication
        *replication; /* The factors to found with; NULL gives `replicas` to each data centre. */
    uint32_t value_max_bytes;
    uint64_t transfer_rate_bytes; /* a second, taken over from others or read for them; 0: the default */
    uint64_t purge_interval_us;   /* from a delete to the look for it; 0: PURGE_INTERVAL_US */
    /* A row that was read, or whose request began, longer ago than this is refused, and a purge waits for as
     * long: the same on all nodes. 0: ROW_AGE_MAX_MS */
    uint32_t row_age_max_ms;
    uint32_t keep_expired_ms; /* How long an expired row keeps its payload. 0: EXPIRY_KEEP_MS */
    uint32_t held_percent;    /* A lab fault: ring changes never stream this share of the partitions here. */
    uint32_t table_max;       /* A lab fault: unless it is 0, it limits the tables of consensus. */
    uint64_t repair_round_us; /* homes compare everything within this; 0: the default; UINT64_MAX: never */
    uint64_t scrub_us;        /* all rows are read from the disk within this; 0: ENTROPY_SCRUB_US */
    uint64_t
        standin_after_us; /* copies are made for a member that is away for so long; 0: the default; UINT64_MAX: never */
    /* A member that is away for so long is set aside by the others; 0 or UINT64_MAX: never. So long after
     * that it may come back with what it has; 0: the default. */
    uint64_t aside_after_us, return_within_us;
    uint64_t hints_max_bytes; /* of rows kept for others; 0: HINTS_MAX_BYTES */
    bool scheduled;           /* The shell paces background work by latency (scheduler.h). */
    uint64_t seed;
    unsigned
        explicit_settings; /* node_setting bits; a warning is logged for those that differ from the ring */
    const enum topology *topology; /* NULL: as the store's ring says; without one, a ring */
    const char *hub;         /* its name, if there is one; NULL or "": the ring's, or the first founder */
    struct swim_config swim; /* self, generation, addr, seed are filled in by the node */
    /* --initial, any order; the node sorts by name. With a ring there is nothing to found: then it says where
     * members may be found. */
    const struct node_founder *founders;
    uint32_t founder_count;
    /* --join: where members are asked to let this node into their ring; one of it looks for them there. */
    const struct addr *join;
    uint32_t join_count;
    bool no_replace; /* The node does not take the place of a member that has its name. */
    /* What the store remembers. */
    uint64_t store_id;
    uint64_t generation;
    uint64_t previous_generation; /* of the last process that used the store; 0: none */
    uint64_t sequence;            /* of the store, all of it durable */
    uint64_t hlc_floor;
    struct bytes ring;      /* META_RING; empty: none */
    struct bytes accepted;  /* META_ACCEPTED; empty: none */
    struct bytes transfer;  /* META_TRANSFER; empty: none */
    uint64_t member;        /* META_MEMBER; 0: none */
    struct bytes paxos;     /* META_PAXOS; empty: none */
    struct bytes stores;    /* META_STORES; empty: none */
    struct bytes addresses; /* META_ADDRESSES; empty: none */
    struct bytes promises;  /* META_PROMISES; empty: none */
    struct bytes returns;   /* META_RETURNS; empty: none */
    struct bytes snapshot;  /* META_SNAPSHOT; empty: none */
    bool was_refused;       /* This start has replaced SNAPSHOT_STALE by SNAPSHOT_WAITING. */
    struct bytes doubts;    /* META_DOUBTS; empty: none */
    struct bytes floors;    /* META_FLOORS; empty: none */
    struct bytes locks;     /* META_LOCKS; empty: none */
    struct bytes support;   /* META_SUPPORT; empty: none */
};

struct node;

/* Copies what it needs. KV_E_INVALID (with a sentence in `error`): this node is not among the founders, names
 * twice, ...; KV_E_CORRUPT: META_RING is no ring; KV_E_NO_MEMORY. */
int node_create(const struct node_config *config, struct node **out, char error[256]);
void node_destroy(struct node *n);

/* Hints found in the store at the start; before EV_START. */
int node_hint_total(struct node *n, uint32_t member, uint64_t count, uint64_t bytes);

/* One step. `in` is borrowed for this call; the effects in `out` stay valid until the next call. */
void node_step(struct node *n, struct now now, const struct event *in, struct outbox *out);

/* One step for the first of several events, and for as many of the following reads and writes as can share it. Returns their
 * number, which is 1 to STEP_EVENTS_MAX. Each event has the effects that it would have alone, except that the node
 * looks after its clock only once. */
uint32_t node_step_many(struct node *n, struct now now, const struct event *in, uint32_t count,
                        struct outbox *out);

/* When it must be stepped with EV_TICK again (monotonic); UINT64_MAX: never. */
uint64_t node_deadline_us(const struct node *n);

/* For the shell: what goes into every header, and limits that depend on the ring. */
uint32_t node_self(const struct node *n); /* member id; 0 while it is none */
uint64_t node_cluster_hash(const struct node *n);
const struct ring *node_ring(const struct node *n);             /* NULL: none yet */
const struct ring_value *node_ring_value(const struct node *n); /* likewise */
bool node_serving(const struct node *n); /* a member of a formed ring that may take requests */

/* The number of requests of a client's connection that wait for the lock of a transaction. */
uint32_t node_lock_waiters(const struct node *n, uint64_t conn);

/* How many requests have ever begun such a wait. */
uint64_t node_lock_waits(const struct node *n);

/* Whether the shell may read a write of more than TRANSFER_LARGE_BYTES now (transfers.h). `receiving_bytes` is the size of the
 * large frames of clients that are being read. The answer changes only in a step. */
bool node_has_room(const struct node *n, bool for_member, uint64_t receiving_bytes, uint32_t frame_bytes);

/* Whether a member is in another data centre. */
bool node_is_remote(const struct node *n, uint32_t member);

/* The shell has exchanged frames of these sizes with a member. */
void node_count_traffic(struct node *n, uint32_t member, uint64_t bytes_out, uint64_t bytes_in);

/* The time by which the node judges expiries, as of its last step. */
uint64_t node_now_hlc(const struct node *n);

/* What becomes of the store after the node has ended. */
enum node_fate {
    NODE_RESTARTS, /* The store can be started again. */
    NODE_WAITS, /* A ring change excludes the member. The node restarts at once, and waits for the change to end. */
    NODE_REJOINS, /* The store is outdated, but its name is still in the ring. The node joins with an empty store. */
    NODE_DEPARTED, /* The member has left, or was removed or replaced. */
};

enum node_fate node_fate(const struct node *n);

/* It has ended because its store is older than a peer remembers. The shell records that in META_SNAPSHOT. */
bool node_stale(const struct node *n);

/* Where the other members were last, as far as this one knows. Returns how many. */
uint32_t node_others(const struct node *n, struct addr out[MEMBERS_MAX]);

/* All parts' invariants. Asserts; the simulator calls it after every step. */
void node_check(const struct node *n);

#endif
