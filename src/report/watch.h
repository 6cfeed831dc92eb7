/* A cluster as it looks from outside, from what its nodes say of each other and of themselves. Pure: kvcli watch and
 * kvgate ask the nodes, a round at a time, and show it.
 *
 * The state shown of a node is the one that most of them report; the matrix shows each report. */
#ifndef CMD_SHARED_WATCH_H
#define CMD_SHARED_WATCH_H

#include <jansson.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "app/progress.h"
#include "kv.h"
#include "model/datacenter.h"
#include "report/summary.h"

#define WATCH_NODES_MAX   128u /* shown and asked; of more members the first in order of id */
#define WATCH_HISTORY_MAX 512u /* columns of the timeline that are kept */
#define WATCH_QUEUE_MAX   32u  /* changes of the ring that wait */
#define WATCH_TEXT_MAX    160u
#define WATCH_HEALTH_MAX  512u
#define WATCH_UNKNOWN     255u /* no report, beside enum kv_member_state */
#define WATCH_ABSENT      254u /* of a strip: the node was not known then */

/* A node's counters at one time. */
struct watch_sample {
    uint64_t at_us; /* 0: none yet */
    uint64_t ok, failed;
    uint64_t gossip_bytes;
    uint64_t hints, hints_bytes;
    uint64_t rows, rows_uncounted; /* written since they were counted */
    uint64_t generation;
};

struct watch_node {
    bool used; /* this slot holds a node */
    uint32_t id;
    char name[64];
    char address[80];
    char datacenter[NAME_MAX_BYTES + 1]; /* Empty unless the cluster has several. */
    const char *ring;                    /* static: "normal", ... */
    bool excluded;                       /* See ring_excludes. */
    uint32_t partitions;
    uint32_t taken, gains; /* while the ring changes: partitions taken over, of those it gains */
    double share;
    uint64_t named_round;          /* some answer named it last */
    uint64_t named_epoch;          /* the newest ring of such an answer */
    uint64_t heard_round;          /* it told how it sees the others last */
    uint64_t stats_round;          /* and its counters */
    uint8_t sees[WATCH_NODES_MAX]; /* the state it reports of each slot */
    struct watch_sample last;
    bool rated; /* two samples of the same process: the rates below mean something */
    double ok_per_s, failed_per_s, gossip_per_s;
    uint8_t strip[WATCH_HISTORY_MAX]; /* its state in each round, as watch_state says */
};

/* During a network partition, only a data centre's own nodes know what it tolerates, and only the others know its lag. */
struct watch_datacenter {
    char name[NAME_MAX_BYTES + 1];
    uint32_t replicas, target;
    char tolerance[WATCH_TEXT_MAX];
    uint64_t own_round; /* The last round in which one of its nodes answered. */
    uint64_t lag_ms;    /* The largest report of the round `lag_round`. */
    uint64_t lag_round;
};

/* A round of the timeline. */
struct watch_column {
    bool heard;  /* some node answered */
    bool outage; /* no node that takes requests did: whatever was asked has failed, and is counted nowhere */
    uint64_t ok, failed;
};

struct watch_view {
    uint64_t round;                           /* from 1 */
    uint64_t ended;                           /* the last one that is over: what the timeline ends with */
    struct watch_node nodes[WATCH_NODES_MAX]; /* a slot keeps its place while it is used */
    uint32_t node_count;
    uint32_t order[WATCH_NODES_MAX]; /* slots in natural order of names: n2 comes before n10 */
    uint64_t heard_round;            /* 0: no node has answered yet */
    /* From the answer with the newest ring. */
    char cluster[64];
    char seen_by[64];
    bool seen_by_member;
    uint64_t facts_round;
    uint64_t epoch;
    uint64_t ring_hash;
    uint8_t phase;
    char hub[64];      /* "": none */
    bool hub_is_alone; /* only the hub takes requests */
    uint32_t queue_count;
    char queue[WATCH_QUEUE_MAX][WATCH_TEXT_MAX];
    char health[WATCH_HEALTH_MAX]; /* as kvcli health says it */
    bool health_alarms;            /* Replicas are missing, or there is a warning. */
    uint32_t datacenter_count;     /* 0 unless there are several. */
    struct watch_datacenter datacenters[DATACENTERS_MAX];
    char global_quorums[WATCH_HEALTH_MAX];
    struct summary summary;
    struct progress progress;
    char trouble[WATCH_TEXT_MAX];                   /* why the last try found no node */
    uint64_t ok, failed;                            /* in this round, so far */
    struct watch_column columns[WATCH_HISTORY_MAX]; /* as a ring: column i is at i % WATCH_HISTORY_MAX */
};

void watch_view_init(struct watch_view *v);

/* A round: answers come in between. Answers that come late count where they come. */
void watch_round_begin(struct watch_view *v);
void watch_round_end(struct watch_view *v);

/* The states that a node reports of all others. */
void watch_heard_status(struct watch_view *v, uint64_t now_us, const struct kv_status *s);

/* A node's counters. `slot`: the node. */
void watch_heard_stats(struct watch_view *v, uint32_t slot, uint64_t now_us, const struct kv_stats *s);

/* No node answered. */
void watch_heard_nobody(struct watch_view *v, const char *why);

/* The slot of the node with this id, or else with this name: a joining node gets its id only when it is admitted.
 * WATCH_NODES_MAX: none. */
uint32_t watch_find(const struct watch_view *v, uint32_t id, const char *name);

/* What most nodes that answered in this round say of it, itself included; the worse of equals, except that both halves
 * of an evenly split cluster are alive. WATCH_UNKNOWN: no node says anything. */
uint8_t watch_state(const struct watch_view *v, uint32_t slot);

/* A report of this round: how `observer` sees `slot`. */
uint8_t watch_word(const struct watch_view *v, uint32_t observer, uint32_t slot);

/* Sums over all nodes. */
struct watch_total {
    uint32_t states[4]; /* nodes by enum kv_member_state */
    uint32_t unknown;
    double ok_per_s, failed_per_s, gossip_per_s;
    uint64_t hints, hints_bytes, rows, rows_uncounted;
    uint64_t answered, asked; /* operations in the rounds that the timeline holds */
    double peak_per_s;        /* operations of its busiest round */
};
struct watch_total watch_total(const struct watch_view *v, uint32_t columns);

/* Whether the cluster has a hub that does not answer. */
bool watch_hub_is_silent(const struct watch_view *v);

/* A node that the newest ring does not name any more: it has left. */
bool watch_has_left(const struct watch_view *v, const struct watch_node *n);

/* Whether every other data centre that holds replicas has answered lately, and so has reported this one's lag. */
bool watch_lag_is_known(const struct watch_view *v, const struct watch_datacenter *d);

/* The view as one object; a new reference. */
json_t *watch_json(const struct watch_view *v);

#endif
