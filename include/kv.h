/* libkv: the client of a Gureum cluster. This header is its manual; it needs nothing but its
 * neighbours kv_error.h and kv_lab.h.
 *
 * A handle (`struct kv`) speaks to a whole cluster. It is told one or more nodes, learns all others from
 * them, and keeps one connection to each node it needs, shared by any number of requests in flight.
 * Everything runs on the caller's libuv loop, in the loop's thread: no threads, no locks. Without a loop of
 * one's own, see "Blocking".
 *
 * To compile and link, in C or C++:
 *
 *     cc app.c $(pkg-config --cflags --libs libkv)
 *     cc app.c -lkv -luv -lprotobuf-c -llz4 -lm        (the same without pkg-config)
 *
 * libkv.a goes into programs and, being position-independent, into plugins. Languages that load a shared
 * library take libkv.so.0. The only names of both are those of the headers kv*.h.
 *
 * [example]
 *     #include <kv.h>
 *     #include <stdio.h>
 *     #include <string.h>
 *     #include <uv.h>
 *
 *     static const char key[] = "greeting", value[] = "hello, cloud";
 *
 *     static void on_get(const struct kv_result *r, void *arg)
 *     {
 *         if (r->status == KV_OK)
 *             printf("%s = %.*s, said %s\n", key, (int)r->value_len, (const char *)r->value, r->coordinator);
 *         else
 *             printf("get: %s: %s\n", kv_error_word(r->status), r->message);
 *         kv_close(arg, NULL, NULL);
 *     }
 *
 *     static void on_put(const struct kv_result *r, void *arg)
 *     {
 *         printf("put: %s, %d of %d acknowledged\n", kv_error_word(r->status), r->acked, r->needed);
 *         int rc = kv_get(arg, key, strlen(key), NULL, on_get, arg);
 *         if (rc)
 *             kv_close(arg, NULL, NULL);
 *     }
 *
 *     int main(void)
 *     {
 *         struct kv_options options = {.nodes = "127.0.0.1:7601,127.0.0.1:7602", .timeout_ms = 1000};
 *         struct kv *kv;
 *         int rc = kv_open(uv_default_loop(), &options, &kv);
 *         if (rc) {
 *             fprintf(stderr, "open: %s\n", kv_reason());
 *             return 1;
 *         }
 *         rc = kv_put(kv, key, strlen(key), value, strlen(value), NULL, on_put, kv);
 *         if (rc)
 *             kv_close(kv, NULL, NULL);
 *         uv_run(uv_default_loop(), UV_RUN_DEFAULT);
 *         return rc ? 1 : 0;
 *     }
 * [example end]
 *
 * Guarantees. With majorities for R and W (the default), puts, deletes, conditional writes and strict gets are
 * linearizable together while a majority of the key's replicas is reachable. Otherwise a sloppy put (the default)
 * still succeeds on W disks, but is `unordered`, and a get may miss it. One handle's puts of one key take effect in
 * the order in which they were made, and each has its turn when the earlier ones have ended. A put is retried and
 * hedged within its time, through whichever node, as the same write: it never happens twice, nor after a later put
 * of the same handle.
 *
 * Time. A write's stamp comes from the cluster's clock, which the handle carries forward by this machine's
 * monotonic clock. This machine's date does not matter.
 *
 * How a request ends (`status`): always one of
 *     KV_OK               done
 *     KV_E_NOT_FOUND      no such key; `proven`: no majority of its homes has it. Even then there may be a sloppy
 *                         put that was acknowledged while homes were away: it is seen when the nodes that kept
 *                         it for them have handed it over. A home that is slow is waited for; only those that
 *                         are away are done without. If no node that holds the key's partition answers, the get is
 *                         KV_E_UNAVAILABLE instead
 *     KV_E_UNAVAILABLE    too few nodes could be reached, and no attempt of a write can have been applied
 *     KV_E_TIMEOUT        no answer in time: a write may have been applied, or may still be (`unknown`)
 *     KV_E_OVERLOADED     a limit is reached or a disk is full, there or here; try again later
 *     KV_E_TOO_LARGE, KV_E_INVALID, KV_E_NOT_PERMITTED   refused; asking again will not help
 *     KV_E_NO_NODE        no node could be reached at all
 *     KV_E_WRONG_CLUSTER, KV_E_VERSION   the node belongs to another cluster, or speaks another version
 *     KV_E_NOT_COORDINATOR   with `via`, where the topology has a hub: the hub answers that, not this node
 *     KV_E_CLOSED         kv_close came first, and nothing had been sent
 *
 * Calls return KV_OK, and then their callback is called exactly once, later, from the loop; or an error, and
 * then it is not called: KV_E_INVALID, KV_E_TOO_LARGE, KV_E_OVERLOADED (KV_REQUESTS_MAX or
 * KV_QUEUE_MAX_BYTES), KV_E_CLOSED, KV_E_NO_MEMORY, or KV_E_NOT_PERMITTED for a scan outside the certificate's
 * prefix; kv_reason says why. Keys, values and options are copied before a call returns.
 *
 * Callbacks. What one is given is borrowed and gone when it returns. It may make any request, and close the
 * handle; it cannot wait (see "Blocking"), nor run the loop. One that is NULL is not called, and the request
 * is made all the same.
 *
 * How many requests at once. A few hundred keep a cluster busy; more only wait longer. A handle takes up to
 * KV_REQUESTS_MAX and sends as many at a time as are answered well within their time; the others wait for
 * their turn, in order, and the time of each begins with it; what the program does instead of running its
 * loop does not count. A steady stream, here of 256 at a time, is one
 * in which each answer makes the next request:
 *
 * [stream]
 *     #include <kv.h>
 *     #include <stdio.h>
 *
 *     enum { TOTAL = 10000, AT_ONCE = 256 };
 *     static int made, failed;
 *
 *     static void next(const struct kv_result *r, void *arg)
 *     {
 *         char key[32];
 *         if (r && r->status != KV_OK && failed++ == 0)
 *             fprintf(stderr, "put: %s\n", r->message);
 *         if (made == TOTAL)
 *             return;
 *         int len = snprintf(key, sizeof key, "item/%d", made++);
 *         if (kv_put(arg, key, (size_t)len, "value", 5, NULL, next, arg) != KV_OK)
 *             failed++;
 *     }
 *
 *     int main(void)
 *     {
 *         struct kv *kv;
 *         if (kv_connect(NULL, &kv) != KV_OK) {
 *             fprintf(stderr, "%s\n", kv_reason());
 *             return 1;
 *         }
 *         for (int i = 0; i < AT_ONCE; i++)
 *             next(NULL, kv);
 *         kv_wait(kv);       // until the last one is answered
 *         kv_disconnect(kv); // without kv_wait, it would cut them off
 *         printf("%d puts, %d failed\n", made, failed);
 *         return failed > 0;
 *     }
 * [stream end]
 *
 * Threads. A handle is used by one thread at a time: that of its loop, or for one of kv_connect whichever
 * calls it. Threads that work side by side take a handle each, or hand their requests to the loop's thread
 * (uv_async_send). Different handles share nothing.
 *
 * Processes. A handle belongs to the process that opened it. After fork the parent goes on with it; in the child all
 * calls are refused (KV_E_INVALID) but kv_close, kv_finish and kv_disconnect, which do the parent no harm, and call back
 * for no request. The child opens a handle of its own.
 *
 * If SIGPIPE has its default action, libkv installs an empty handler, so a write to a closed pipe or socket fails
 * with EPIPE. If standard input, output or error is closed, libkv reserves that descriptor, which stays unusable.
 * The programs that you start inherit neither change, nor any of libkv's descriptors. The child of a fork has the
 * default action again until it opens a handle.
 *
 * After asynchronous puts, close the handle, call kv_wait, or keep its loop running. Otherwise the nodes assume that
 * the program has died, and audit their replicas, which `kvcli health` reports for some seconds.
 *
 * Redis collections. A paged collection is returned as one value, up to kv_value_limit. A larger one fails with
 * KV_E_TOO_LARGE before the request changes anything, and a lost page with KV_E_CORRUPT. kv_scan_values and watches
 * report such a `status` for the key, and can go on. A failed condition returns the value, so it can have these
 * errors too. The size in a scan excludes the pages, and kv_renew returns no value for a paged collection. */
#ifndef KV_H
#define KV_H

#include "kv_error.h"
#include "kv_health.h"

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#ifdef __cplusplus
extern "C" {
#endif
#ifdef __GNUC__
#pragma GCC visibility push(default)
#endif

/* In C++ a function hides the struct of its name, and `kv_change c{};` would be an error. So there functions that have a
 * struct's name are in a namespace, and macros call them; to take an address: kv_call::kv_change. */
#ifdef __cplusplus
#define KV_CALL(declaration) \
    namespace kv_call        \
    {                        \
    declaration              \
    }
#else
#define KV_CALL(declaration) declaration
#endif

#define KV_VERSION "0.9.0"

/* Where nodes are looked for when options do not say: the first five of scripts/cluster.sh. */
#define KV_NODES_DEFAULT "127.0.0.1:7601,127.0.0.1:7602,127.0.0.1:7603,127.0.0.1:7604,127.0.0.1:7605"

/* Keys are 1..4096 bytes. Values are 0..8 MiB, unless the nodes are told another limit (kvd --value-max),
 * which is KV_VALUE_MAX_BYTES at most. */
#define KV_KEY_MAX_BYTES   4096u
#define KV_VALUE_MAX_BYTES (64u << 20)
#define KV_REQUESTS_MAX    65536u       /* of one handle, not answered yet */
#define KV_QUEUE_MAX_BYTES (256u << 20) /* keys and values that they keep alive */

struct kv;        /* a handle */
struct uv_loop_s; /* uv_loop_t of <uv.h> */

/* ---- Opening and closing ---- */

/* All zero is a good default. */
struct kv_options {
    /* With NULL for `nodes`, the file that $KV_CLIENT_FILE names gives the nodes and the identity (kv_keys.h). */
    const char *nodes;   /* "HOST:PORT,..."; one live one is enough; NULL: that file, or KV_NODES_DEFAULT */
    const char *cluster; /* its name: nodes of others are refused. NULL: that of the first that answers */
    const char *via;     /* this node only, "HOST:PORT" or name; a name is looked up in the ring. NULL: any */
    uint8_t r;           /* replicas that must answer a get; 0: a majority */
    uint8_t w;           /* replicas that must have a put on disk; 0: a majority */
    bool strict;         /* only homes count, and a put takes two rounds */
    uint32_t timeout_ms; /* of a request, from its turn; 0: 2 s, and 1 s more per MiB of value. A put or
                            delete ends at the latest 60 s after it was first sent: older ones are refused by
                            all nodes */
    uint32_t connect_timeout_ms;              /* of one connection; 0: 1 s */
    void (*log)(const char *line, void *arg); /* called with what goes wrong with nodes; may be NULL */
    void *log_arg;
};

/* Never blocks and connects to nothing yet: that is done when the first request comes. The loop must outlive
 * the handle. SIGPIPE gets an empty handler if the program has set no action: a node that goes away must not
 * end the program. KV_E_INVALID: an invalid option, such as a malformed address; KV_E_NO_MEMORY. */
int kv_open(struct uv_loop_s *loop, const struct kv_options *options, struct kv **out);

/* More nodes to look for, as in the options. A handle learns by itself where the nodes are that it knows,
 * also when they move one by one; this is for a program that runs while all of them get other addresses at
 * once. KV_E_INVALID: an address that is none; KV_E_OVERLOADED: too many; KV_E_CLOSED, KV_E_NO_MEMORY. */
int kv_add_nodes(struct kv *kv, const char *nodes);

/* Requests not answered yet end (KV_E_CLOSED, or KV_E_TIMEOUT for a write that was sent); then `done` (may be
 * NULL) is called from the loop, and the handle is gone. Until then calls are refused (KV_E_CLOSED), and a
 * second kv_close changes nothing. While a handle is open and has no request, it does not keep uv_run from
 * returning. NULL: nothing happens. */
void kv_close(struct kv *kv, void (*done)(void *arg), void *arg);

/* The same when every request made so far, and those that their callbacks make, are answered. */
void kv_finish(struct kv *kv, void (*done)(void *arg), void *arg);

/* Why the last call of this thread that returned an error did so: a sentence, valid until the next one that
 * does. "": there was none. */
const char *kv_reason(void);

/* ---- Keys and values ---- */

enum kv_flag {
    KV_STRICT = 1 << 0,       /* only homes count */
    KV_SLOPPY = 1 << 1,       /* the first N reachable count, though the handle says strict */
    KV_EXPLAIN = 1 << 2,      /* tell the story: `trace` */
    KV_LOCAL = 1 << 3,        /* get: the addressed node's own copy, no other node is asked */
    KV_THROUGH_NODE = 1 << 4, /* a node coordinates, also where this library could */
    KV_UNTIL = 1 << 5,        /* every ttl_ms, also the result's, is a time on the clock of kv_time_ms */
};

/* How one request differs from the handle's options; NULL or zero: it does not. */
struct kv_request {
    uint8_t r;
    uint8_t w;
    uint32_t flags; /* enum kv_flag */
    uint32_t timeout_ms;
    uint64_t ttl_ms; /* put: reads as absent after this time; 0: never */
    const char *via; /* this node only, "HOST:PORT" or name */
};

/* A write's place in the order of all writes of its key. */
struct kv_stamp {
    uint64_t hlc;    /* cluster's time: milliseconds since 1970 << 16, and a counter */
    uint64_t origin; /* of the handle that wrote it */
};

enum kv_trace_kind {
    /* `client` 1 with KV_TRACE_ASK, _ANSWER and _DECIDE: the library coordinated, and asked replicas itself. */
    KV_TRACE_SEND = 0,   /* this library sent the request to `node` */
    KV_TRACE_ASK = 1,    /* replica `node` was asked; `other`: beside it, for the key moves between the two */
    KV_TRACE_ANSWER,     /* and answered: `status`, `stamp` */
    KV_TRACE_HEDGE,      /* `node` was asked because another is slow */
    KV_TRACE_HINT,       /* `node` was asked as a fallback, keeping the row for `other` */
    KV_TRACE_WRITE_BACK, /* the newest row was sent to `node`, which had an older one */
    KV_TRACE_SKIP,       /* `node` was not asked: it cannot be reached */
    KV_TRACE_DECIDE,     /* the answer was there: `status` */
    KV_TRACE_LOST,       /* this library lost the connection to `node` before it answered */
    KV_TRACE_REPLY,      /* `node` answered this library: `status` */
};

struct kv_trace {
    uint32_t at_us;        /* since the call */
    uint8_t kind;          /* enum kv_trace_kind */
    uint8_t client;        /* 1: seen by this library, 0: told by the coordinator */
    uint8_t version_round; /* 1: from a strict write's first round, which reads the version. */
    int status;
    const char *node; /* its name, or address while the name is not known; "" : none */
    const char *other;
    struct kv_stamp stamp;
};

struct kv_result {
    int status;
    const char *message; /* one sentence for a person; never NULL */
    bool unknown;        /* a write without KV_OK that may have been applied, or may still be */
    const void *value;   /* get; never NULL, also when empty */
    size_t value_len;
    struct kv_stamp stamp;   /* of the row read or written; zero: none */
    uint64_t ttl_ms;         /* get: time left; 0: for ever */
    uint8_t asked;           /* replicas asked by the coordinator, a node or this library */
    uint8_t acked;           /* that answered, or have it on disk */
    uint8_t needed;          /* that had to */
    uint8_t hinted;          /* fallbacks that keep it for a home */
    uint8_t reachable;       /* replicas that could have been asked */
    bool proven;             /* not found: no majority of the homes has it */
    const char *coordinator; /* name of the node whose answer this is, its address if nameless; "": none */
    uint32_t us;             /* from the call to here */
    uint32_t coordinator_us; /* of them, spent in a node that coordinated */
    uint32_t attempts;       /* how often it was sent: more than once are retries and hedges */
    uint32_t trace_count;    /* KV_EXPLAIN */
    const struct kv_trace *trace;
    bool from_homes; /* get: a connected replica of the key answered, so a cache may keep it (kv_follow.h) */
    uint8_t kind;    /* The enum kv_kind (kv_causal.h) of the key that a get has found. */
    /* No majority has ordered this put or delete, so it is merged by timestamp (docs/guarantees.md). */
    bool unordered;
    /* The low 32 bits of kv_time_ms when a get or an update first asked the nodes; 0: unknown. Compare an expiry
     * inside the value with this time and not with the present, because a later write may have renewed it. */
    uint32_t asked_mark;
};

typedef void (*kv_result_fn)(const struct kv_result *result, void *arg);

int kv_get(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
           kv_result_fn done, void *arg);
int kv_put(struct kv *kv, const void *key, size_t key_len, const void *value, size_t value_len,
           const struct kv_request *request, kv_result_fn done, void *arg);
int kv_del(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
           kv_result_fn done, void *arg);

/* ---- Scanning ---- */

/* Where a scan is: behind this key in token order (a hash of the key: any order but that of the alphabet).
 * All zero: the beginning. */
struct kv_cursor {
    uint64_t token;
    const void *key;
    size_t key_len;
};

struct kv_scan_entry {
    const void *key;
    size_t key_len;
    struct kv_stamp stamp;
    uint32_t value_len; /* For a causal key, a counter or a set, the size of the stored state. */
    uint8_t kind;       /* The key's enum kv_kind (kv_causal.h). */
    uint64_t ttl_ms;    /* 0: for ever */
};

struct kv_scan_page {
    int status;
    const char *message;
    bool done;             /* nothing is behind `next` */
    bool complete;         /* Enough replicas answered that no key from a strict write is missing. */
    bool all_answered;     /* every node that is up took part */
    struct kv_cursor next; /* where to go on */
    uint32_t count;        /* may be 0 although more follows */
    const struct kv_scan_entry *entries;
    const char *coordinator;
    uint32_t us;
};

typedef void (*kv_scan_fn)(const struct kv_scan_page *page, void *arg);

/* One page of live keys that begin with `prefix`, at most `limit` (0: as many as a page holds). KV_STRICT:
 * fail rather than be incomplete. */
int kv_scan(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after, uint32_t limit,
            const struct kv_request *request, kv_scan_fn done, void *arg);

/* ---- The cluster ---- */

enum kv_member_state { KV_ALIVE = 0, KV_SUSPECT = 1, KV_DEAD = 2, KV_LEFT = 3 };

/* What a node is to the ring. A dead node remains a member at first. If it stays down, the other nodes
 * re-replicate its data (kvd --copies-after), and later evict it (kvd --evict-after). */
enum kv_ring_state {
    KV_RING_NONE = 0, /* no member (yet) */
    KV_RING_NORMAL = 1,
    KV_RING_JOINING = 2, /* takes over its share */
    KV_RING_LEAVING = 3, /* hands its share over */
    KV_RING_LEFT = 4,
    KV_RING_REMOVED = 5, /* given up: the others take its share over */
    KV_RING_ASIDE = 6,   /* away for long: the others have its share until it is back */
};

/* A change of the ring goes STABLE, PENDING, SWITCH, STABLE; while it is PENDING, data moves. */
enum kv_ring_phase { KV_STABLE = 0, KV_PENDING = 1, KV_SWITCH = 2 };

struct kv_member {
    uint32_t id;
    const char *name;
    const char *address;
    const char *zone;    /* "": one of its own */
    uint8_t state;       /* kv_status: enum kv_member_state, as the answering node sees it */
    bool in_ring;        /* a member of the ring */
    uint8_t ring;        /* enum kv_ring_state; kv_ring: as the ring itself has it */
    uint32_t weight;     /* its share relative to the others'; 0: it leaves */
    uint32_t partitions; /* it is a home of */
    double share;        /* of all replicas, 0..1 */
    uint64_t generation; /* kv_status: grows with each start */
    uint32_t rtt_us;     /* kv_status: round trip as the answering node sees it; 0: unknown */
    /* kv_status, while the ring changes: */
    uint64_t epoch;           /* of the ring that it is known to have adopted; 0: not heard of */
    uint32_t partitions_done; /* taken over, of those it gains */
    uint32_t partitions_total;
    uint64_t moved_bytes;
};

struct kv_status {
    int status;
    const char *message;
    const char *cluster;
    const char *seen_by; /* the node that says so */
    uint32_t seen_by_id; /* 0: it is no member (yet) */
    uint64_t epoch;      /* of its ring; 0: none yet */
    uint64_t ring_hash;
    const char *topology; /* "ring", "central" or "directory" */
    const char *hub;      /* the member that is the hub; "": there is none */
    uint8_t phase;        /* enum kv_ring_phase */
    uint32_t queue_count; /* changes asked for and not made yet, as text; the first is under way unless the */
    const char *const *queue; /* phase is KV_STABLE */
    uint32_t count;
    const struct kv_member *members;
    uint32_t us;
    /* How whole the data is, as the answering node sees it. */
    uint32_t copy_count;       /* copies that a key should have, and one; 0: the node does not say */
    const uint32_t *copies;    /* [i]: partitions of which i copies can be reached and lack nothing */
    uint32_t behind_count;     /* members that were away, */
    const char *const *behind; /* and have not got yet what they missed */
    uint32_t copies_due;       /* partitions that this node makes copies of for members that are away, */
    uint32_t copies_made;      /* those that are there, */
    uint64_t copies_ms;        /* and how long it has been at it */
    uint32_t older_count;      /* Deprecated. Always 0. */
    const char *const *older;  /* Deprecated. Always empty. */
    const uint32_t *problems;  /* For each of `members`, bits of enum kv_problem. */
    const char *note;          /* Why a member that is down is not evicted, or "". */
    const struct kv_gateways *gateways;       /* See kv_gateway.h; NULL from kv_status. */
    const struct kv_datacenters *datacenters; /* See kv_datacenter.h. */
    bool orders_writes;                       /* Deprecated. Always true. */
    const char *advice;                       /* What an operator can do next, or "". */
    uint32_t advice_code;                     /* See Status in gureum.proto. */
    bool supports_pages;                      /* Deprecated. Always true. */
};

struct kv_ring {
    int status;
    const char *message;
    uint64_t epoch;
    uint8_t phase; /* enum kv_ring_phase; partitions and shares are those after the change */
    uint64_t ring_hash;
    uint32_t partitions;
    uint32_t replicas; /* N */
    double max_over_mean;
    uint32_t count;
    const struct kv_member *members;
    struct kv_placement placement;
    const struct kv_datacenters *datacenters; /* See kv_datacenter.h. */
};

/* A key's place, by the ring alone, whether members are alive or not. */
struct kv_where {
    int status;
    const char *message;
    uint64_t token;
    uint32_t partition;
    uint32_t home_count;
    const char *const *homes; /* names */
    uint32_t fallback_count;
    const char *const *fallbacks;
    uint32_t move_count; /* while the ring changes: of its copies, those that move */
    const struct kv_move *moves;
    const struct kv_datacenters *datacenters; /* See kv_datacenter.h. */
};

struct kv_stat {
    const char *name; /* the unit is at the end where it has one */
    uint64_t value;
};

struct kv_stats {
    int status;
    const char *message;
    const char *node; /* the node that they are of */
    uint32_t count;
    const struct kv_stat *stats;
    uint32_t us;
};

typedef void (*kv_status_fn)(const struct kv_status *status, void *arg);
typedef void (*kv_ring_fn)(const struct kv_ring *ring, void *arg);
typedef void (*kv_where_fn)(const struct kv_where *where, void *arg);
typedef void (*kv_stats_fn)(const struct kv_stats *stats, void *arg);

/* Of `request` only timeout_ms and via count. kv_status and kv_stats ask any node unless told which. */
KV_CALL(int kv_status(struct kv *kv, const struct kv_request *request, kv_status_fn done, void *arg);)
KV_CALL(int kv_ring(struct kv *kv, const struct kv_request *request, kv_ring_fn done, void *arg);)
KV_CALL(int kv_where(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
                     kv_where_fn done, void *arg);)
KV_CALL(int kv_stats(struct kv *kv, const struct kv_request *request, kv_stats_fn done, void *arg);)

/* ---- Changing the ring ---- */

enum kv_change_kind {
    KV_CHANGE_JOIN = 1,     /* to plan only: a node joins by itself (kvd --join) */
    KV_CHANGE_LEAVE = 2,    /* a living member hands its share over and leaves */
    KV_CHANGE_REMOVE = 3,   /* a dead member is given up: the others take its share over from each other */
    KV_CHANGE_WEIGHT = 4,   /* `weight` */
    KV_CHANGE_ZONE = 5,     /* `zone` */
    KV_CHANGE_CANCEL = 10,  /* Withdraws the member's unfinished changes. */
    KV_CHANGE_RECOVER = 11, /* One step of 'kvcli recover'; `name` lists the lost: "n4,n5". */
};

struct kv_change {
    uint8_t kind;     /* enum kv_change_kind */
    const char *name; /* the member */
    uint32_t weight;  /* join, weight: 1..16 */
    const char *zone; /* join, zone; NULL or "": one of its own */
    bool plan;        /* change nothing, tell what would move */
};

struct kv_changed {
    /* KV_OK: in the ring's queue, or in force already. KV_E_INVALID, KV_E_NOT_PERMITTED (a hub does not go),
     * KV_E_DUPLICATE_ID (it is a member, and alive): `message` says why not. */
    int status;
    const char *message;
    const char *node; /* that answered */
    uint64_t epoch;   /* of the ring that has it; of a plan: that it was made from */
    /* A plan: replicas of partitions that would move, the least possible, all there are; and what the busiest
     * member would have, relative to its fair share. */
    uint32_t moved, least, total;
    double max_over_mean;
    uint32_t us;
    uint32_t lost, stale, locks; /* KV_CHANGE_RECOVER: see ChangeReply in gureum.proto. */
};

typedef void (*kv_change_fn)(const struct kv_changed *changed, void *arg);

/* Requests a ring change. The answer comes when a majority of the members, or the hub, has queued it durably; kv_status shows
 * its progress. The request is idempotent, and is retried at other nodes. Only timeout_ms (0: 10 s) and via apply. */
KV_CALL(int kv_change(struct kv *kv, const struct kv_change *change, const struct kv_request *request,
                      kv_change_fn done, void *arg);)

struct kv_repair_begun {
    int status; /* KV_E_UNAVAILABLE: the node is no member, or reaches no other */
    const char *message;
    const char *node;    /* that repairs */
    uint32_t partitions; /* of it, that are compared */
    uint32_t peers;      /* with so many others */
    uint32_t us;
};

typedef void (*kv_repair_fn)(const struct kv_repair_begun *begun, void *arg);

/* Makes one node (`request->via`, or any) rehash its rows and compare them with all other replicas now. The answer comes when
 * that has begun. In kv_stats, entropy_repair_left shows the progress, and entropy_rows_young counts the rows that were
 * skipped for being under two seconds old or ahead of the node's clock. Routine repair (--repair-interval) does not rehash. */
int kv_repair(struct kv *kv, const struct kv_request *request, kv_repair_fn done, void *arg);

/* ---- Blocking ---- */

/* A handle with a loop of its own, for programs that have none. Every call above works on it too; their
 * callbacks are called by the calls below, while those wait. It is given back by kv_disconnect alone: after
 * kv_close or kv_finish, too. */
int kv_connect(const struct kv_options *options, struct kv **out);

/* Runs the loop until every request made so far, and those that callbacks make, are answered; and one that is
 * being closed, until it is. In a callback it returns at once: the caller of the outer function waits
 * already. */
void kv_wait(struct kv *kv);

/* Ask and wait. They return `result->status`; a call refused at once says so there too. `result` may be NULL.
 * What it points to is valid until the next of these three calls with this handle has returned. KV_E_INVALID
 * in a callback, where nothing can wait, and for a handle of kv_open, whose loop is not ours to run. */
int kv_get_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
                struct kv_result *result);
int kv_put_wait(struct kv *kv, const void *key, size_t key_len, const void *value, size_t value_len,
                const struct kv_request *request, struct kv_result *result);
int kv_del_wait(struct kv *kv, const void *key, size_t key_len, const struct kv_request *request,
                struct kv_result *result);

/* The same for a page of a scan, which is valid until the next one has come. All keys, each with its value:
 *
 *     struct kv_scan_page page = {0};
 *     struct kv_result r;
 *     while (!page.done && kv_scan_wait(kv, "item/", 5, page.next, 0, NULL, &page) == KV_OK)
 *         for (uint32_t i = 0; i < page.count; i++)
 *             if (kv_get_wait(kv, page.entries[i].key, page.entries[i].key_len, NULL, &r) == KV_OK)
 *                 fwrite(r.value, 1, r.value_len, stdout);
 *
 * After an error `next` is still where to go on. */
int kv_scan_wait(struct kv *kv, const void *prefix, size_t prefix_len, struct kv_cursor after, uint32_t limit,
                 const struct kv_request *request, struct kv_scan_page *page);

/* Closes a handle of kv_connect and waits until it is gone. Requests not answered yet are cut off as by
 * kv_close: kv_wait comes first if they matter. In a callback it is kv_close, and is to be called once more
 * outside. */
void kv_disconnect(struct kv *kv);

/* ---- What the handle knows ---- */

uint64_t kv_origin(const struct kv *kv);  /* of its stamps: random, its own */
uint32_t kv_pending(const struct kv *kv); /* requests whose callbacks have not returned */
/* The cluster's clock, in ms since 1970; 0 until a node is reached, also after the wall clock jumps ahead. */
uint64_t kv_time_ms(const struct kv *kv);

#ifdef __GNUC__
#pragma GCC visibility pop
#endif
#ifdef __cplusplus
}
#define kv_status(...) kv_call::kv_status(__VA_ARGS__)
#define kv_ring(...)   kv_call::kv_ring(__VA_ARGS__)
#define kv_where(...)  kv_call::kv_where(__VA_ARGS__)
#define kv_stats(...)  kv_call::kv_stats(__VA_ARGS__)
#define kv_change(...) kv_call::kv_change(__VA_ARGS__)
#endif
#include "kv_lab.h"
#endif
