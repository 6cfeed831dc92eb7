/* All messages between nodes and clients, as plain structs. wire/ turns them to bytes and back; no other
 * folder knows the encoding.
 *
 * Ownership: `struct bytes` and `const char *` are borrowed: from the receive buffer or arena for an arriving
 * message (valid during the step), from the sender's arena for a leaving one. Each row and blob owns one
 * reference; message_release drops them. */
#ifndef MODEL_MESSAGE_H
#define MODEL_MESSAGE_H

#include "model/access/exchange.h"
#include "model/activity.h"
#include "model/addr.h"
#include "model/clock.h"
#include "model/condition.h"
#include "model/deed.h"
#include "model/follow.h"
#include "model/handshake.h"
#include "model/range/key_range.h"
#include "model/lock.h"
#include "model/lock_log.h"
#include "model/membership.h"
#include "model/causal/operation.h"
#include "model/ring_value.h"
#include "model/row.h"
#include "model/status.h"
#include "model/topology.h"
#include "model/verdict.h"

#define PROTOCOL_VERSION 1u

enum message_type {
    MSG_NONE = 0,
    /* Opening a connection (TCP). */
    MSG_HELLO = 1,   /* from the dialling side: its identity */
    MSG_WELCOME = 2, /* answer: the node's identity and clock */
    MSG_REFUSED = 3, /* answer to anything that is refused as a whole, by name */
    /* The ring. */
    MSG_RING_GET = 4, /* asks for the ring */
    MSG_RING = 5,     /* answer to RING_GET, or pushed to a node that is behind */
    MSG_FOUND = 6,    /* between founders while there is no ring (server/node/ring_change/form.c) */
    /* A client's requests. */
    MSG_REQUEST = 10,
    MSG_RESPONSE = 11,
    MSG_SCAN = 12,
    MSG_SCAN_PAGE = 13,
    MSG_STATUS_GET = 14,
    MSG_STATUS = 15,
    MSG_STATS_GET = 16,
    MSG_STATS = 17,
    MSG_FAULT = 18, /* to a node started with --lab; handled in the shell */
    MSG_FAULT_REPLY = 19,
    /* A client that is told of changes (server/node/follow.h). */
    MSG_FOLLOW = 20,
    MSG_FOLLOWED = 21,
    /* A client that coordinates its own puts (server/node/recovery/unsettled.h). */
    MSG_SETTLED = 22,
    /* The access list and enrolments (model/access/exchange.h); handled in the shell. */
    MSG_ACCESS = 23,
    MSG_ACCESS_REPLY = 24,
    /* Between coordinator and replica. */
    MSG_WRITE = 30,
    MSG_WRITE_ACK = 31,
    MSG_READ = 32,
    MSG_READ_REPLY = 33,
    MSG_RANGE = 34, /* one page of this node's own rows */
    MSG_RANGE_PAGE = 35,
    MSG_RELAY = 36,   /* Local-quorum writes for another data centre (relay.h). The body is `merge`. */
    MSG_RELAYED = 37, /* Local quorums have stored the writes. The body is `merged`. */
    /* Membership: the first four are datagrams (but see server/node/probe_path.h), the push-pull travels over TCP. */
    MSG_PING = 50,
    MSG_PING_REQ = 51,
    MSG_ACK = 52,
    MSG_NACK = 53,
    MSG_SYNC = 54,
    MSG_SYNC_REPLY = 55,
    /* Membership with a hub (server/membership/hub/hub.h): the first two are datagrams, the list travels over TCP. */
    MSG_HEARTBEAT = 60,     /* a member: I am here */
    MSG_HEARTBEAT_ACK = 61, /* the hub: my list is at this version */
    MSG_LIST_GET = 62,      /* a member: what is new in it since mine? */
    MSG_LIST = 63,          /* the hub: answer to LIST_GET, or pushed to all */
    /* Deciding on the next ring (Lamport 2001: phases 1a, 1b, 2a, 2b), between members. */
    MSG_PREPARE = 70,
    MSG_PROMISE = 71,
    MSG_ACCEPT = 72,
    MSG_ACCEPTED = 73,
    MSG_PREEMPTED = 74, /* instead of PROMISE or ACCEPTED: a higher ballot was promised */
    /* Changing the ring. */
    MSG_CHANGE = 80,       /* an operator, or a node that wants to join, asks for a change */
    MSG_CHANGE_REPLY = 81, /* it is decided that it will be made; or it will not be */
    MSG_PROGRESS = 82,     /* between members: how far the sender has taken over what it gains */
    /* Anti-entropy, between homes of the same partitions; and taking partitions over, from a home of them. */
    MSG_ROOTS = 100,    /* my hashes of these partitions: which of yours differ? */
    MSG_LEAVES = 101,   /* these, and their leaves' hashes */
    MSG_COMPARE = 102,  /* the rows that I have in these leaves: what do you have that I have not? */
    MSG_COMPARED = 103, /* these rows; and those I miss */
    MSG_MERGE = 104,    /* rows that you miss */
    MSG_MERGED = 105,   /* they are durable */
    /* An operator's: hash everything again and compare it with all other homes. */
    MSG_REPAIR = 106,
    MSG_REPAIR_REPLY = 107, /* it has begun */
    /* Purging dead rows (server/repair/purge.h), from a partition's first home to the members, itself included. */
    MSG_PURGE = 110, /* what have you of these rows? or: delete them */
    MSG_PURGE_REPLY = 111,
};

/* With id 0 it is about the connection, which is closed after it; with that of a question, about this one
 * alone. */
struct msg_refused {
    int32_t status;         /* KV_E_WRONG_CLUSTER, KV_E_VERSION, KV_E_DUPLICATE_ID, KV_E_OVERLOADED, ... */
    const char *text;       /* one sentence for a person */
    bool knows_datacenters; /* A constant that a joining node of 0.8.0 reads. */
    uint64_t
        unread_hlc; /* If not 0, the exiting node has read no OP_CAUSAL of this connection from this `hlc` on. */
};

struct msg_ring {
    struct blob *value; /* ring_value encoding; NULL: none yet */
};

/* What a founder tells the others: its identity, and the value it has accepted. */
struct msg_found {
    const char *name;
    uint64_t store_id;
    uint64_t initial_hash;  /* of the --initial list, Q, N and the cluster's name: must agree */
    uint64_t accepted_hash; /* ring_value_hash of the accepted epoch 1; 0: none yet */
    const char *zone;       /* of the sender: the value has every founder's */
    uint32_t weight;
    uint8_t wants_reply;
    const char *datacenter; /* NULL or empty if the sender names none. */
};

enum op {
    OP_GET = 1,
    OP_PUT = 2,
    OP_STAMP = 3,  /* the newest stamp only: first round of a strict put */
    OP_UPDATE = 4, /* a write that depends on what is there: server/coord/conditional/update.h */
    OP_CAUSAL = 5, /* a write to a mergeable key: server/node/mergeable/actor.h */
};

enum request_flag {
    REQ_STRICT = 1 << 0,  /* only homes count */
    REQ_EXPLAIN = 1 << 1, /* tell the story */
    REQ_LOCAL = 1 << 2,   /* this node's own copy, no other node is asked (get) */
    REQ_AGAIN = 1 << 3,   /* update, causal: an earlier attempt may have been applied */
    REQ_PATIENT = 1 << 5, /* See client/patience.h. A separate field on the wire. */
    REQ_OFFER = 1 << 6,   /* The replicas judge whether the put is in order. A separate field on the wire. */
    REQ_LOCAL_QUORUM = 1 << 7, /* Only the coordinator's data centre counts. A separate field on the wire. */
    REQ_FLAGS = REQ_STRICT | REQ_EXPLAIN | REQ_LOCAL | REQ_AGAIN | REQ_PATIENT | REQ_OFFER | REQ_LOCAL_QUORUM,
};

/* A delete is a put of a tombstone row. r, w: 0 means a majority of N. */
struct msg_request {
    uint8_t op;
    uint8_t flags;
    uint8_t r;
    uint8_t w;
    bool wants_state;    /* A get returns the row as it is stored, even a dead one. See flatten.h. */
    uint32_t timeout_us; /* what is left of the client's deadline */
    struct bytes key;
    struct row row; /* put: with the client's stamp. Update: so too, and that is the request's id */
    struct update update;
    struct operation operation;
    struct lock_request lock;
    bool omits_value; /* OP_UPDATE: the response has no payload, unless the condition failed. */
};

enum trace_kind {
    TRACE_ASK = 1,    /* a replica was asked; `other`: beside it, for the slot moves between the two */
    TRACE_ANSWER,     /* and answered: stamp, status */
    TRACE_HEDGE,      /* another was asked because one is slow */
    TRACE_HINT,       /* asked as a fallback, with a hint for `other` */
    TRACE_WRITE_BACK, /* the newest row is sent to the replicas that had an older one */
    TRACE_SKIP,       /* not asked: cannot be reached */
    TRACE_DECIDE,     /* the answer was there */
    TRACE_APPLY,      /* The member applied a write to a mergeable key, which gave this stamp. */
};

struct trace_line {
    uint32_t at_us; /* since the request came in */
    uint8_t kind;
    uint32_t member;
    uint32_t other;
    int32_t status;
    struct stamp stamp;
};

/* The numbers say how far the request got: server/coord/coord.h. */
struct msg_response {
    int32_t status;
    uint8_t asked;
    uint8_t acked;
    uint8_t needed;
    uint8_t hinted;
    uint8_t reachable; /* replicas that could have been asked, for `unavailable` */
    uint8_t proven;    /* not_found: absence is proven, not only likely */
    uint32_t coordinator;
    uint32_t read_home; /* A get: the member id of a replica that answered; 0: none. */
    uint32_t us;        /* spent in the coordinator */
    struct row row;     /* get: the live row; stamp: the newest stamp, no payload */
    int64_t number;     /* OP_CAUSAL: that of struct causal_outcome, or the size limit that was exceeded. */
    uint8_t refusal;    /* OP_CAUSAL: enum causal_refusal. */
    uint8_t trace_count;
    const struct trace_line *trace;
    struct lock_reply lock;
    struct stamp dead_stamp; /* The version of the tombstone or expired row that was found. */
    struct stamp ballot;     /* A get of the state: the outer stamp, if `row` was unwrapped. */
    bool guarded;            /* As in struct msg_read_reply. */
    bool plain_version;      /* A `minority` get: no round made the key's version. */
    uint8_t verdict;         /* enum put_verdict, for REQ_OFFER. */
    bool minority;           /* The request aimed at a majority of the replicas, but needed fallback nodes. */
    bool no_holder; /* A get is unavailable, because no node that holds the key's partition has answered. */
    bool changed_nothing; /* Not on the wire. The response may be replaced by a refusal (conn.h). */
};

struct msg_scan {
    struct cursor after;
    struct bytes prefix;
    uint32_t limit;          /* rows to return at most; 0: SCAN_PAGE_MAX */
    uint8_t strict_complete; /* refuse (unavailable) unless every partition is covered by N-W+1 homes */
    uint32_t timeout_us;
    bool local_quorum;                  /* As REQ_LOCAL_QUORUM. */
    bool locked_keys;                   /* Locked keys are marked, and listed even if they are dead. */
    bool lock_log, lock_images;         /* See server/node/conditional/lock_log.h. */
    bool pages, one_partition, orphans; /* See Scan in gureum.proto. */
    bool ordered, dead_keys;            /* If `ordered`, `range` takes the place of `after`. */
    struct key_range range;
};

struct scan_entry {
    struct bytes key;
    struct row row; /* header only, except in dumps; payload NULL in scan pages */
};

struct msg_scan_page {
    int32_t status;
    uint8_t done;         /* nothing behind `next` */
    uint8_t complete;     /* enough homes of every partition answered */
    uint8_t all_answered; /* every member that the coordinator could reach answered */
    uint8_t least_fence;  /* See ScanPage in gureum.proto. */
    uint8_t ordered;      /* The key of `next` is a bound (key_range.h). */
    struct cursor next;
    uint32_t count;
    const struct scan_entry *entries;
    struct lock_log_page lock_log;
};

struct stat_value {
    const char *name; /* "ops_get_ok": unit at the end where it has one */
    uint64_t value;
};

struct msg_stats_get {
    bool activity; /* Asks for the activity report instead of the metrics. */
};

struct msg_stats {
    uint32_t count;
    const struct stat_value *stats;
    const struct activity_report *activity; /* NULL in a reply with metrics. */
};

/* One order to the fault hook of a node (server/shell/fault.h). */
struct msg_fault {
    uint8_t kind;  /* enum fault_kind of server/shell/fault.h */
    uint32_t from; /* member id; 0: any */
    uint32_t to;
    uint32_t percent; /* drop, duplicate: how often */
    uint32_t amount;  /* delay in ms, skew in ms + 2^31, ... */
};

struct msg_fault_reply {
    int32_t status;
    uint32_t count;
    const struct msg_fault *rules; /* those in force */
};

/* A row on its way to a replica. `began_hlc`: when its request began or its content was read; older than
 * ROW_AGE_MAX_MS is refused (purge relies on it). `hints`: members for which a hint is kept with this row. */
struct msg_write {
    struct bytes key;
    struct row row;
    uint64_t began_hlc;
    uint8_t flags;         /* enum write_flag */
    bool offer;            /* The acknowledgement has a verdict. */
    bool ends_reservation; /* No round will follow this one without a prepare. */
    uint8_t hint_count;
    uint32_t hints[HOLDERS_MAX];
    struct stamp base; /* of an update: of the row that it was made from, */
    bool base_put;     /* ... which is of no update, */
    uint32_t deed_count;
    const struct deed *deeds; /* ... and the requests that it was made by */
};

enum write_flag {
    WRITE_HANDOFF = 1 << 0, /* a hint coming home; not a client's request */
    WRITE_BACK = 1 << 1,    /* read repair; `base`: the promise of the key that allows it, if any */
    WRITE_RELAY = 1 << 2,   /* From a client: this replica relays the row to the other data centres. */
};

struct msg_write_ack {
    int32_t status;
    uint8_t verdict;   /* enum put_verdict */
    uint64_t sequence; /* the store's durable sequence: tells a restored backup (stores.c) */
    struct replica_time time;
};

struct msg_settled {
    bool failed; /* Some replica may lack a put, and the client cannot make up for that in time. */
};

struct msg_read {
    struct bytes key;
    uint8_t stamp_only;   /* leave the payload out */
    bool wants_state;     /* A client asks for the row as it is stored. Members always get that. */
    bool plain;           /* The replica need vouch only for a row of a round that is recent or locked. */
    struct stamp promise; /* not zero: from now on accept no update of the key below it */
    uint32_t deed_count;
    const struct deed *deeds; /* whether these are in the row: by id */
    bool local_quorum;        /* The reply's `behind` considers only the replica's data centre. */
};

struct msg_read_reply {
    int32_t status; /* KV_OK, also for an absent row */
    struct row row;
    uint8_t promised;
    uint8_t behind; /* this node was away, and may have missed newer rows */
    uint8_t full;   /* with a promise: a write would be refused for lack of space, unless it is a delete */
    uint32_t deed_count;
    const struct deed *deeds; /* that were asked for */
    struct replica_time time;
    bool holds;    /* To a member: this is a replica or a filled temporary replica, and is not catching up. */
    bool rejected; /* To a member: the replica does not vouch for the row. */
    bool locked;   /* To a client: the row is locked or rejected, so a node must coordinate the read. */
    struct stamp ballot; /* To a client: the outer stamp, if the stored row is wrapped. */
    bool guarded;        /* With `ballot`: a write meets the version of the value, and not the outer stamp. */
};

struct msg_range {
    struct cursor after;
    struct bytes prefix;
    uint32_t limit;    /* rows at most; those without the prefix do not count */
    bool local_quorum; /* As in msg_read. */
    bool pages, orphans;
    uint64_t until_token; /* Unless it is 0, the range ends before this token. */
    bool ordered;         /* The next two fields then replace `after`, as in struct range_request. */
    struct key_range range;
    uint64_t live_hlc;
};

struct msg_range_page {
    int32_t status;
    uint8_t done;
    struct cursor next; /* everything up to here has been looked at */
    uint8_t behind;     /* as in msg_read_reply */
    uint8_t ordered;    /* As in msg_scan_page. */
    uint32_t count;
    const struct scan_entry *entries;
    struct replica_time time;
};

/* Rounds grow, and the member's id makes no two alike. {0, 0} is below every ballot. */
struct ballot {
    uint64_t round;
    uint32_t member;
};

/* PREPARE, PROMISE, ACCEPT, ACCEPTED, PREEMPTED: one step of the instance that decides on `epoch`. */
struct msg_paxos {
    uint64_t epoch;
    struct ballot ballot; /* the proposer's, which an answer repeats */
    struct ballot other;  /* PROMISE: of the accepted value, {0, 0}: none; PREEMPTED: what was promised */
    struct blob *value;   /* PROMISE, ACCEPT: ring_value encoding; NULL: none */
};

struct msg_change {
    struct ring_change change; /* by name: `member` 0 stands for the member that is called `name` */
    uint32_t timeout_us;       /* what is left of the asker's deadline */
    uint8_t plan;              /* change nothing, tell what would move */
    const char *lost;          /* RING_RECOVER: the names of the lost members, separated by commas. */
};

struct msg_change_reply {
    int32_t status;   /* KV_OK: it is in the ring's queue, or in force already */
    const char *text; /* one sentence for a person */
    uint64_t epoch;   /* of the ring that has it; of a plan: that it was made from */
    /* A plan: replicas of partitions that would move, least possible, all; and the busiest member's share of
     * the mean afterwards, in thousandths. */
    uint32_t moved, least, total, max_over_mean_milli;
    uint32_t lost, stale, locks; /* As in the message ChangeReply of gureum.proto. */
    struct addr hub_addr; /* of KV_E_NOT_COORDINATOR: who answers that lives there; port 0: not known */
};

struct msg_progress {
    uint64_t source_epoch; /* of the change that this is about (ring_value); 0: none */
    uint8_t whole;         /* all that it gains is taken over and durable */
    uint32_t partitions_done, partitions_total;
    uint64_t bytes;
};

struct partition_root {
    uint32_t partition;
    uint64_t hash; /* of its leaves' hashes; 0: it is empty */
};

struct msg_roots {
    uint8_t takes_over; /* the asker compares only once, and need not be a home yet (takeover.h) */
    uint32_t count;
    const struct partition_root *roots;
};

/* One partition that differs. Leaf hashes travel as 32 bits, mixed with the id of the question: two that are
 * alike by chance are not alike in the next round. */
struct partition_leaves {
    uint32_t partition;
    uint8_t held;        /* it is not compared now: its dead rows are being purged; it is damaged */
    uint64_t filled;     /* a bit for each leaf that has rows */
    struct bytes hashes; /* of those, in order: four bytes each; eight for an asker that takes over */
};

struct msg_leaves {
    int32_t status; /* KV_E_WRONG_RING, KV_E_OVERLOADED, ... : none was compared */
    uint8_t lacks;  /* rows that the sender missed are still on their way to it */
    uint32_t count;
    const struct partition_leaves *partitions;
    uint64_t promised_hlc; /* To a node that streams: the sender's highest promise under earlier rings. */
};

struct partition_leaf_set {
    uint32_t partition;
    uint64_t leaves; /* a bit for each */
};

/* Of the rows in these leaves, in token order, those behind `after`, up to `upto` and including it ({0, no
 * key}: to the end), and not younger than `until_hlc`, which may still be on their way. `digests`
 * (server/repair/digest.h) stand for what the asker has; all rows without one are wanted. With `fetch` they name
 * keys, and just those are wanted. One that takes over gets whatever is not the same, and no questions. */
struct msg_compare {
    struct cursor after, upto;
    uint64_t until_hlc;
    uint8_t fetch;
    uint8_t takes_over;
    uint32_t limit_bytes; /* of the answer's rows, but for a single one that is larger; 0: as many as usual */
    uint32_t count;
    const struct partition_leaf_set *sets; /* in order of partition */
    struct blob *digests;                  /* NULL: none */
};

/* Both have the key of a digest, but not the same row. */
struct compare_conflict {
    uint32_t index; /* of the digest */
    struct stamp stamp;
    bool mergeable; /* The stamp does not show which row includes the other. */
};

struct msg_compared {
    int32_t status;
    uint8_t done;       /* the whole range was compared; else */
    struct cursor next; /* up to here */
    uint64_t began_hlc; /* the rows were not read before; older than ROW_AGE_MAX_MS is refused */
    struct bytes wants; /* a bit for each digest whose row is missed; zeros at the end left out */
    uint32_t count;
    const struct compare_conflict *conflicts;
    struct blob *pack;     /* rows (model/pack.h); NULL: none */
    uint64_t promised_hlc; /* As in msg_leaves. */
};

struct msg_merge {
    uint64_t began_hlc; /* as in msg_compared */
    struct blob *pack;  /* rows (model/pack.h) */
};

struct msg_merged {
    int32_t status;
};

struct msg_repair_reply {
    int32_t status;
    uint32_t partitions; /* that will be compared */
    uint32_t peers;      /* and with how many */
};
/* The steps of a purge, in order (server/repair/purge.h). */
enum purge_step {
    PURGE_SAME = 1,   /* to the homes: are these rows yours, exactly so? */
    PURGE_NONE = 2,   /* to the others: have you nothing of these keys? And from now on watch them */
    PURGE_STILL = 3,  /* to all: is it still so? */
    PURGE_DELETE = 4, /* to the homes: then delete each that is */
};

struct msg_purge {
    uint8_t step; /* enum purge_step */
    uint32_t partition;
    uint64_t round;     /* which, of this partition: the driver's clock when it began */
    uint64_t after_hlc; /* to be done only when the receiver's clock is beyond this */
    uint32_t count;     /* 1..STORE_KEYS_MAX */
    const struct row_version *rows;
};

struct msg_purge_reply {
    int32_t status;
    uint64_t hlc;        /* the sender's clock when it looked, however far that is ahead of its floor */
    struct bytes passed; /* a bit for each row, the lowest first: the answer is yes */
};

#define PURGE_BITS_BYTES (STORE_KEYS_MAX / 8)

struct message {
    enum message_type type;
    uint64_t id;         /* request id; an answer carries its request's */
    uint64_t cluster;    /* hash of cluster name and Q: cluster_hash() */
    uint64_t ring_epoch; /* the sender's */
    uint64_t hlc;        /* the sender's clock */
    uint32_t from;       /* set by the receiver: member id of the peer, 0 for a client */
    union {
        struct msg_hello hello;
        struct msg_welcome welcome;
        struct msg_refused refused;
        struct msg_ring ring;
        struct msg_found found;
        struct msg_request request;
        struct msg_response response;
        struct msg_scan scan;
        struct msg_scan_page scan_page;
        struct msg_follow follow;
        struct msg_followed followed;
        struct msg_status_get status_get;
        struct msg_status status;
        struct msg_stats_get stats_get;
        struct msg_stats stats;
        struct msg_fault fault;
        struct msg_fault_reply fault_reply;
        struct msg_access access;
        struct msg_write write;
        struct msg_write_ack write_ack;
        struct msg_settled settled;
        struct msg_read read;
        struct msg_read_reply read_reply;
        struct msg_range range;
        struct msg_range_page range_page;
        struct msg_probe probe;
        struct msg_sync sync;
        struct msg_heartbeat heartbeat;
        struct msg_list list;
        struct msg_paxos paxos;
        struct msg_change change;
        struct msg_change_reply change_reply;
        struct msg_progress progress;
        struct msg_roots roots;
        struct msg_leaves leaves;
        struct msg_compare compare;
        struct msg_compared compared;
        struct msg_merge merge;
        struct msg_merged merged;
        struct msg_repair_reply repair_reply;
        struct msg_purge purge;
        struct msg_purge_reply purge_reply;
    };
};

/* The messages of requests use less than half of the struct, whose size comes from the addresses in rarer messages. Only
 * this many bytes of a message are cleared and copied. */
size_t message_size(enum message_type type);

/* Zeroes the header and the body, except for the type and the id. */
void message_init(struct message *m, enum message_type type, uint64_t id);

/* The key of a READ or a WRITE. */
static inline struct bytes message_row_key(const struct message *m)
{
    return m->type == MSG_WRITE ? m->write.key : m->read.key;
}

/* Drops the references of rows and blobs; borrowed parts are left alone. */
void message_release(struct message *m);

/* Bytes of keys and payloads it keeps alive: what counts against INFLIGHT_MAX_BYTES. */
size_t message_weight(const struct message *m);

/* The member that a datagram says it is from; 0: not a message that travels as one. */
uint32_t message_datagram_from(const struct message *m);

/* What a message is for: traffic is counted by it. */
enum message_class {
    CLASS_REQUEST, /* a client's requests and questions, and what they cost between nodes */
    CLASS_CONTROL, /* membership */
    CLASS_RING,    /* what the next ring is, and telling it */
    CLASS_REPAIR,  /* rows that move, are compared, are purged */
    CLASSES
};
enum message_class message_class(enum message_type type);

/* "WRITE_ACK"; "?" for a number that is no type. */
const char *message_name(enum message_type type);

/* What every header carries: other clusters' packets are refused by it. */
uint64_t cluster_hash(const char *cluster, uint32_t partitions);

#endif
