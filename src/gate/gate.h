/* kvgate: a door for programs that speak Redis's protocol or HTTP. It knows the cluster through libkv alone:
 * one loop, one handle, no state that matters. Any number of gates run side by side. */
#ifndef GATE_GATE_H
#define GATE_GATE_H

#include <uv.h>

#include "base/log.h"
#include "app/address.h"
#include "gate/access.h"
#include "gate/metrics.h"
#include "gate/reads.h"
#include "gate/stall.h"
#include "kv.h"
#include "kv_locality.h"
#include "net/tls/tls.h"

#define GATE_HOSTS_MAX          16u
#define GATE_CRDT_PREFIXES_MAX  64u
#define GATE_DEFAULT_TIMEOUT_MS 2000u /* As in libkv. */
#define GATE_SERVICE_MAX_BYTES  128u

/* Overrides for the address that other gateways and redirected clients use. NULL or 0 means the listener's. */
struct gate_announce {
    const char *host;
    uint16_t redis_port, cluster_port, sentinel_port;
};

enum gate_atomicity { ATOMICITY_PREFER, ATOMICITY_REQUIRE, ATOMICITY_OFF }; /* See atomicity.h. */

struct gate_options {
    const char *nodes; /* the first is the one whose counters /metrics has */
    const char *cluster;
    const char *redis, *http;  /* [HOST:]PORT; NULL: no such door */
    const char *redis_cluster; /* [HOST:]PORT of the listener for Redis Cluster clients, or NULL. */
    const char *sentinel;      /* The same for Sentinel clients. */
    const char *sentinel_name;
    struct gate_announce announce;
    const char *hosts[GATE_HOSTS_MAX]; /* names that browsers may call it by, besides localhost */
    uint32_t host_count;
    const char *http_name; /* The host name in --http, which browsers may use too; NULL if there is none. */
    struct bytes crdt_prefixes[GATE_CRDT_PREFIXES_MAX]; /* See gate/redis/commands/crdt.h. */
    uint32_t crdt_prefix_count;
    uint8_t r, w;
    bool strict;
    enum gate_atomicity atomicity;
    const struct kv_locality *locality; /* NULL if the gateway belongs to no data centre. */
    uint32_t timeout_ms;                /* 0: libkv's */
    uint32_t lock_wait_ms;              /* 0: no limit; see kv_limit_lock_wait. */
    bool trust_network;
    uint32_t connections_max; /* of Redis clients, and of HTTP ones */
    uint32_t script_max_mib;  /* Of a script with its arguments. */
    uint32_t request_max_mib; /* of one command or body */
    uint32_t collection_max_mib;
    bool inline_collections;
    bool quiet_wildcards;                          /* See topic_is_quiet. */
    uint32_t lab_page_bytes, lab_page_cache_bytes; /* 0: the default */
    int32_t lab_page_grace_ms;                     /* -1: the default */
    uint32_t memory_mib;        /* of requests that are not whole and answers that are not read, together */
    uint32_t read_max_mib;      /* Of the values that one Redis command reads. */
    uint32_t pattern_max_bytes; /* From a pattern's first wildcard on. */
    uint32_t slow_ms;           /* The threshold of SLOWLOG; 0 disables it. */
    uint32_t idle_s;            /* then a connection is closed; 0: never */
    bool idle_said;             /* if not, that of HTTP clients has a time of its own */
    const char *keys;           /* a folder: both doors speak TLS; NULL: in the clear */
    const char *users;          /* a file; NULL: no passwords */
    const char *lab, *lab_dir; /* cluster.sh, and the folder of its cluster; NULL: the page gives no orders */
    const char *lab_centre;    /* nodes of a second cluster, with a hub, to show beside it; NULL: none */
    const char *lab_centre_dir;
    enum log_level log_level;
};

struct gate;
struct peers;

/* The only calls from the shared parts up to the listeners. cmd/kvgate/kvgate.c provides them. */
struct gate_hooks {
    /* A user has changed, or a certificate has been revoked. */
    void (*close_invalid_sessions)(struct gate *g);
    /* The nodes reject the gateway's certificate. This is called once per second while they do. */
    void (*end_subscriptions)(struct gate *g);
    /* Returns NULL, or the reason why a listener keeps its previous certificate. */
    const char *(*reload_certificate)(struct gate *g);
    /* Appends the series that the listeners keep for themselves. */
    int (*write_metrics)(const struct gate *g, struct buf *out);
};

struct gate {
    uv_loop_t *loop;
    const struct gate_options *o;
    const struct gate_hooks *hooks;
    struct log log;
    struct kv *kv;
    uint32_t clients; /* more handles of libkv that are open */
    struct tls_keys *keys;
    struct users *users;
    struct gate_access access;
    struct metrics metrics;
    struct reads reads;
    struct stall stall;
    uint32_t majority; /* Of a key's replicas, by the latest status of a node; 0: not known yet. */
    struct watch_pool *watches;
    struct peers *peers; /* NULL without a Redis listener. */
    uv_idle_t awake;
    uint64_t begun_us;
    uint64_t clock_offset_us; /* The cluster's time minus the monotonic clock; 0: no node has answered yet. */
    bool time_may_be_late;    /* In a script's worker, which has no handle to ask. */
    size_t waiting_bytes;     /* what options.memory_mib limits */
    size_t watch_bytes;       /* The part of waiting_bytes that watches use; see watch_budget.h. */
    char own_node[256];       /* the first of options.nodes */
};

/* Returns a positive number if version `a` is newer, and 0 if the versions are equal. */
static inline int gate_stamp_cmp(struct kv_stamp a, struct kv_stamp b)
{
    if (a.hlc != b.hlc)
        return a.hlc > b.hlc ? 1 : -1;
    return (a.origin > b.origin) - (a.origin < b.origin);
}

/* The cluster's time in milliseconds since 1970, by which everything expires. Every reply of a node is preceded by the time.
 * Before the first reply after a start or a sleep, the result may be late, so nothing expires early. */
uint64_t gate_now_ms(struct gate *g);
uint64_t gate_now_us(struct gate *g);
/* Whether that time may yet step forward, which would shorten a new TTL. */
bool gate_time_may_be_late(struct gate *g);

/* This machine's wall clock, for certificates and labels. */
uint64_t gate_wall_ms(void);

static inline uint32_t gate_timeout_ms(const struct gate_options *o)
{
    return o->timeout_ms ? o->timeout_ms : GATE_DEFAULT_TIMEOUT_MS;
}

static inline bool gate_uses_local_quorums(const struct gate_options *o)
{
    return o->locality && o->locality->local_quorum;
}

/* Whether it matters who somebody is. */
static inline bool gate_asks_who(const struct gate *g)
{
    return g->keys || g->users;
}

/* For requests that are made in a prepare callback: the loop does not sleep before libkv, whose own comes first, has had
 * another turn to send them. */
void gate_stay_awake(struct gate *g);

/* More bytes wait, or fewer. False: more than there may be. */
bool gate_waits(struct gate *g, size_t before, size_t now);

#endif
