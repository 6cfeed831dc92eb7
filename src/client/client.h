/* The core of libkv: a state machine like the node (docs/internals/architecture.md). Events go in through the
 * calls below, each with the monotonic time; effects come out. No sockets, no clock, no threads: the files
 * uv... are its shell, tests and the simulator are others.
 *
 * Contract with the shell. After any call, take effects with client_next_effect until there is none; only
 * then take finished requests, one by one, with client_next_done, and look for effects again after each.
 * Calls may be made in between at any point. A node is known by its slot, a small number that is never used
 * again.
 *
 * An engine admits, routes, retries and hedges all requests. Each kind of request, such as the put, has a file in kinds/ that
 * tells its life. kind.h is the boundary between the two, and state.h lists the engine's files.
 *
 * Invariants (client_check): a request's state says what it waits for; one not done has a timer, at most its
 * deadline; a try is on exactly one list of exactly one node; pending requests and their bytes are bounded; a
 * write is sent with a new version only if the nodes have refused the old one, and nothing can have been applied. */
#ifndef CLIENT_CLIENT_H
#define CLIENT_CLIENT_H

#include "base/list.h"
#include "base/tls_failure.h"
#include "client/scan.h"
#include "kv.h"
#include "kv_causal.h"
#include "kv_activity.h"
#include "kv_follow.h"
#include "kv_gateway.h"
#include "kv_locality.h"
#include "kv_session.h"
#include "kv_txn.h"
#include "kv_update.h"
#include "model/clock.h"
#include "model/message.h"

/* A try that is not answered for this long is hedged: the node's usual time (mean + 4 deviations, as RFC 6298
 * has it) between these bounds, and more for a large value. Low enough that a stopped node costs a request no
 * 500 ms, high enough that a slow sync does not double the load. */
#define CLIENT_HEDGE_MIN_US     UINT64_C(20000)
#define CLIENT_HEDGE_MAX_US     UINT64_C(150000)
#define CLIENT_HEDGE_FIRST_US   UINT64_C(60000) /* for a node not measured yet */
#define CLIENT_HEDGE_PER_MIB_US UINT64_C(150000)
#define CLIENT_HEDGE_SCAN_US   UINT64_C(400000) /* the node waits for silent ones itself (SCAN_PATIENCE_US) */
#define CLIENT_HEDGE_CHANGE_US UINT64_C(2000000) /* a change is decided on by a majority: give it time */
/* A request that may start a Paxos round goes to a second coordinator only if the first has left a ping
 * unanswered for this long, plus two round trips: two coordinators of one key would preempt each other. */
#define CLIENT_PING_US UINT64_C(200000)
/* The default timeout grows by this many round trips of a slow network: connection, ring, and the Paxos rounds of
 * a conditional write behind another one. */
#define CLIENT_TIMEOUT_ROUND_TRIPS 10u
/* Hedges against a node that is alive and merely slow are rationed, else an overloaded cluster gets more load
 * the slower it is: this many at once, and one more for every CLIENT_HEDGE_EARN requests that end. */
#define CLIENT_HEDGE_BURST 64u
#define CLIENT_HEDGE_EARN  10u

/* Requests begun and not ended (window.c). */
#define CLIENT_WINDOW_FIRST 1024u
#define CLIENT_WINDOW_MIN   128u
#define CLIENT_WINDOW_MAX   4096u

#define CLIENT_RANGE_TIMEOUT_US \
    UINT64_C(20000000) /* A node sorts its keys when it is first asked for a range. */

#define CLIENT_TRIES_MAX       3u   /* of one request at the same time */
#define CLIENT_SENDS_MAX       200u /* of one request in all; below 256: one byte of the id */
#define CLIENT_UNAVAILABLE_MAX 3u   /* nodes that say so before it is believed */
#define CLIENT_OVERLOADED_MAX  4u
#define CLIENT_NODES_MAX       (MEMBERS_MAX + 64u)
#define CLIENT_CONNECT_US      UINT64_C(1000000) /* for a connection to be made and welcomed */
#define CLIENT_REDIAL_MIN_US   UINT64_C(50000)   /* after a failure; doubles */
#define CLIENT_REDIAL_MAX_US   UINT64_C(1000000)
#define CLIENT_IDLE_US         UINT64_C(30000000) /* without requests lost nodes are not redialled */
#define CLIENT_SILENT_SAY_US   UINT64_C(1000000)  /* a shorter silence is not worth a line */
#define CLIENT_SILENT_MAX_US   UINT64_C(5000000)  /* a node that owes an answer for so long is dialled anew */
#define CLIENT_RING_RETRY_US   UINT64_C(100000)
#define CLIENT_RING_SPREAD_US  UINT64_C(100000)    /* a newer ring is asked for within this */
#define CLIENT_TTL_MAX_MS      (UINT64_C(1) << 47) /* 4,459 years: stamps end in the year 10889 */
#define CLIENT_UNTIL_MAX_MS    ((UINT64_C(1) << 48) - 1)

struct client;

/* `seed` must be random, and another for each handle: the origin of its stamps comes from it. KV_E_INVALID
 * (options that make no sense), KV_E_NO_MEMORY. With KV_E_INVALID, `why` receives a sentence unless `why_size` is 0. */
int client_create(const struct kv_options *options, uint64_t seed, struct client **out, char *why,
                  size_t why_size);
void client_destroy(struct client *c);

/* As kv_use_datacenter. Returns KV_E_INVALID for a malformed name, and KV_E_AGAIN if the handle has been used. */
int client_use_datacenter(struct client *c, const struct kv_locality *locality);
/* As kv_own_datacenter. */
const char *client_datacenter(const struct client *c);

/* ---- Requests ---- */

enum client_op {
    CLIENT_GET,
    CLIENT_PUT,
    CLIENT_DEL,
    CLIENT_UPDATE,
    CLIENT_CAUSAL, /* A write of kv_causal.h. Its reads are CLIENT_GET. */
    CLIENT_SCAN,
    CLIENT_STATUS,
    CLIENT_STATS,
    CLIENT_RING,
    CLIENT_WHERE,
    CLIENT_FAULT,
    CLIENT_CHANGE,
    CLIENT_REPAIR,
    CLIENT_ACTIVITY,
    CLIENT_ACCESS,
    CLIENT_TXN, /* Never sent itself; its steps are CLIENT_UPDATE. */
};

/* The caller's callback, kept for the shell. */
union client_callback {
    kv_result_fn result;
    kv_causal_fn causal;
    kv_txn_fn txn;
    kv_scan_fn scan;
    kv_status_fn status;
    kv_stats_fn stats;
    kv_activity_fn activity;
    kv_ring_fn ring;
    kv_where_fn where;
    kv_fault_fn fault;
    kv_change_fn change;
    kv_repair_fn repair;
    access_answer_fn access;
};

/* What is asked for; all borrowed. */
struct client_order {
    enum client_op op;
    struct bytes key; /* get, put, del, where; the prefix of a scan; status: a gateway's registration */
    struct bytes value;
    struct kv_cursor after;
    const struct key_range *range; /* A scan in byte order. The key of its page's `next` is a bound. */
    bool dead_keys; /* With `range`: the page also has the keys that are deleted, expired or merely locked. */
    uint32_t limit;
    struct kv_fault fault;
    const struct msg_access *access;
    const struct kv_change *change;
    const struct kv_datacenter_change *datacenter_change; /* Takes the place of `change`. */
    const struct kv_update *update;
    uint64_t fence_hlc; /* For an update of the page collector; see Update in gureum.proto. */
    const struct kv_causal_op *causal;
    const struct kv_request *request; /* NULL: as the handle's options say */
    struct kv_session *session;       /* NULL: none */
    union client_callback callback;
    void *arg;
    const struct kv_txn *txn;
    bool assembles; /* The shell replaces a root in the result by its collection (paged.h). */
};

/* The order for a read or a write of kv_causal.h. It borrows its arguments. */
struct client_order client_causal_order(struct bytes key, const struct kv_causal_op *op,
                                        const struct kv_request *request, kv_causal_fn done, void *arg);

/* KV_E_INVALID, KV_E_TOO_LARGE, KV_E_OVERLOADED, KV_E_CLOSED, KV_E_NO_MEMORY: nothing was begun. */
int client_submit(struct client *c, uint64_t now_us, const struct client_order *order);

/* Why the latest client_submit failed, as a sentence. The next call into the client invalidates it. */
const char *client_refusal(const struct client *c);

/* What the message of a failure says beyond its status, for programs that act on it. */
struct client_cause {
    enum { CAUSE_OTHER, CAUSE_NO_LOCAL_NODE, CAUSE_HUB_UNREACHABLE, CAUSE_NOT_THE_HUB } kind;
    const char *topology, *hub_name, *hub_address; /* These are set for CAUSE_NOT_THE_HUB. */
    enum tls_failure tls; /* If no node could be asked: the most specific of their TLS failures. */
};

/* The result. Everything it points to is valid until client_done_release. */
struct client_done {
    enum client_op op;
    bool is_causal; /* The order came from client_causal_order, so `causal` and its callback apply. */
    bool assembles; /* As in the order, until the root has been replaced. */
    union client_callback callback;
    void *arg;
    union {
        struct {
            int status;
            const char *message;
        } outcome; /* Every result begins with these members. */
        struct kv_result result;
        struct kv_causal_result causal; /* It begins with `result`. */
        struct kv_txn_result txn;
        struct kv_scan_page scan;
        struct client_scan_page whole_scan; /* It begins with `scan`. */
        struct kv_status status;
        struct kv_stats stats;
        struct kv_activity_report activity;
        struct kv_ring ring;
        struct kv_where where;
        struct kv_faults faults;
        struct kv_changed changed;
        struct kv_repair_begun repair;
        struct access_answer access;
    };
    struct client_cause cause;
};

/* `status` must be the argument of a callback of kv_status. */
static inline const struct client_cause *client_cause_of(const struct kv_status *status)
{
    return &container_of(status, struct client_done, status)->cause;
}

/* Takes the request that was finished first; NULL: none. The caller owns it until client_done_release, which
 * must come before client_destroy. */
struct client_done *client_next_done(struct client *c);
void client_done_call(const struct client_done *done); /* Calls the program's callback, if there is one. */
void client_done_release(struct client *c, struct client_done *done);

struct bytes client_done_key(const struct client_done *d);
uint32_t client_done_timeout_ms(const struct client_done *d);

/* More nodes to look for: "HOST:PORT,...". KV_E_INVALID, KV_E_OVERLOADED, KV_E_CLOSED, KV_E_NO_MEMORY. */
int client_add_nodes(struct client *c, uint64_t now_us, const char *list);

/* Not finished yet. */
uint32_t client_pending(const struct client *c);

void client_txn_stop_after(struct client *c, enum kv_txn_step step); /* See kv_txn_stop_after. */

/* The program waits in each call: nothing happens between them. */
void client_set_waits(struct client *c);

/* Puts whose callers have their answer, and which are still being brought to all their homes. */
uint32_t client_unsettled(const struct client *c);

/* The loop is about to stop, so the nodes must learn now whether all puts are settled (settle.h). */
void client_settle_now(struct client *c, uint64_t now_us);

/* Every request ends, and nothing new is taken. False: some puts are unsettled; to be called again when there
 * are none. Then every connection is closed. */
bool client_shutdown(struct client *c, uint64_t now_us);

/* ---- Following (follow.h) ---- */

/* All borrowed. */
struct client_following {
    struct bytes prefix;
    uint32_t flags; /* enum kv_follow_flag */
    kv_event_fn told;
    void *arg;
};

/* KV_E_INVALID, KV_E_TOO_LARGE, KV_E_CLOSED, KV_E_NO_MEMORY. */
int client_follow(struct client *c, uint64_t now_us, const struct client_following *following,
                  struct kv_follower **out);
void client_unfollow(struct client *c, struct kv_follower *f);
uint64_t client_follow_lag_ms(const struct client *c, uint64_t now_us, const struct kv_follower *f);
bool client_follows(const struct client *c);

/* Where there is a hub only it sends the ring: whether it cannot be reached at the last place that is known of it. */
bool client_lost_hub(const struct client *c);

struct client_event {
    struct kv_event event;
    kv_event_fn told;
    void *arg;
};

/* What there is to tell next, after finished requests have been taken; valid until client_event_release, which comes
 * before any other event. NULL: nothing. */
const struct client_event *client_next_event(struct client *c);
void client_event_release(struct client *c);

/* ---- Events ---- */

/* CLIENT_DIAL succeeded: bytes can be sent. */
void client_connected(struct client *c, uint64_t now_us, uint32_t node);

/* The connection is gone, or could not be made: `reason` is a sentence or NULL. Not to be called after
 * CLIENT_CLOSE. */
void client_lost(struct client *c, uint64_t now_us, uint32_t node, const char *reason);
void client_lost_tls(struct client *c, uint64_t now_us, uint32_t node, const char *reason,
                     enum tls_failure failure);

/* A message with this id will follow shortly. This only warms the processor's cache. */
void client_expect(const struct client *c, uint64_t id);

/* A whole frame. `m` is borrowed; the caller releases it. */
void client_message(struct client *c, uint64_t now_us, uint32_t node, const struct message *m);

/* Bytes came, though no whole frame: the node is alive, and a large value on its way is not taken for
 * silence. `id` and `frame_bytes` are from the frame's header, and 0 while that is incomplete. */
void client_heard(struct client *c, uint64_t now_us, uint32_t node, uint64_t id, uint32_t frame_bytes);

/* client_deadline_us has come. */
void client_tick(struct client *c, uint64_t now_us);

/* Takes the machine's clocks before any other call of that moment. If the machine has slept, the handle replaces its
 * connections, whose handshakes bring the time, and returns true. */
bool client_notice_sleep(struct client *c, struct now now);

/* The program has not run its loop for so long: no node was late meanwhile, and no request's time has passed.
 * To be called before client_tick. */
void client_stood_still(struct client *c, uint64_t now_us, uint64_t for_us);

/* When to tick; UINT64_MAX: never. */
uint64_t client_deadline_us(const struct client *c);

/* ---- Effects ---- */

enum client_effect_type {
    CLIENT_DIAL,  /* connect `node` to `addr`; client_connected or client_lost comes of it */
    CLIENT_CLOSE, /* drop its connection, or the attempt to make one, at once */
    CLIENT_SEND,  /* a message to a connected node; what it points to is borrowed until the next
                     client_next_done */
    CLIENT_LOG,   /* a line for the log */
};

struct client_effect {
    enum client_effect_type type;
    uint32_t node;
    uint32_t more_count; /* CLIENT_SEND: the same message goes to these, too */
    uint32_t more[REPLICAS_MAX - 1];
    union {
        struct addr addr;
        struct message message; /* its row's payload is borrowed too: not to be released */
        char log[200];
    };
};

/* Takes the next effect; false: none. */
bool client_next_effect(struct client *c, struct client_effect *out);

/* ---- For the shell and for tests ---- */

/* The smallest limit on values among the connected nodes. A disconnected node may have been removed or reconfigured, so its limit
 * counts only while no node is connected. It is 0 before the first handshake. */
uint32_t client_value_limit(const struct client *c);
uint64_t client_origin(const struct client *c);
uint64_t client_time_ms(const struct client *c, uint64_t now_us);           /* see kv_time_ms */
uint64_t client_confirmed_time_ms(const struct client *c, uint64_t now_us); /* see kv_confirmed_time_ms */

/* Largest frame that may come from a node: small until it is welcomed. */
uint32_t client_frame_max_bytes(const struct client *c, uint32_t node);

/* The node's name, or its address while it has none. */
const char *client_node_label(const struct client *c, uint32_t node);

/* The invariants. Asserts. */
void client_check(const struct client *c);

/* The newest ring that the client has fetched. Its epoch is 0 if there is none. */
const struct ring_value *client_ring_value(const struct client *c);

#endif
