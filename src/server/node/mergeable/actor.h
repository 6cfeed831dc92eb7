/* The write path of mergeable keys. The node reads its own row, applies the waiting operations of the key
 * as its actor, and hands the result to an ordinary put. docs/internals/requests.md#actors explains the
 * rules. Part of internal.h.
 *
 * The node's own store is written in parallel with the other replicas. That is safe because an actor never
 * outlives its process, and the node keeps the actor's latest state in memory until its store has
 * acknowledged it. */
#ifndef NODE_MERGEABLE_ACTOR_H
#define NODE_MERGEABLE_ACTOR_H

#include "base/list.h"
#include "base/log.h"
#include "base/map.h"
#include "model/outbox.h"

#define ACTOR_BUCKETS   65536u /* The actors of all keys in one bucket of tokens retire together. */
#define ACTOR_BATCH_MAX 256u   /* Operations that share one put. */

/* A state that the node's store does not hold stays in memory within these limits. Then its actor retires. */
#define ACTOR_IDLE_US        UINT64_C(10000000)
#define ACTOR_IDLE_MAX       16384u
#define ACTOR_IDLE_MAX_BYTES (32u << 20)

struct node;
struct outcomes;

struct actor_counters {
    uint64_t ok, refused, unavailable, unknown;
    uint64_t batches, resends, sibling_warnings;
};

struct actors {
    uint64_t process; /* The random id of this process. */
    /* The first operation allocates these two tables. */
    uint64_t *retired_hlc; /* By bucket: the time at which its actors last retired. */
    struct outcomes *outcomes;
    uint64_t all_retired_hlc;
    struct map keys;   /* struct actor_key by id */
    struct list ready; /* Keys that wait for room in the outbox. */
    struct list idle;  /* Keys without operations, the oldest first. */
    uint32_t idle_count;
    uint64_t idle_bytes;
    uint32_t pending; /* Operations that are not answered yet. */
    uint64_t pending_bytes;
    struct log_limit sibling_warning;
    struct actor_counters counters;
};

void actors_init(struct actors *a, uint64_t seed);

/* Takes a request with OP_CAUSAL whose key and row have been checked. Any status but KV_OK is a refusal for the caller
 * to send. */
int actors_request(struct node *n, struct endpoint client, const struct message *m);

/* The store's and the coordinator's answers to the ids of ID_ACTOR. */
void actors_read(struct node *n, const struct event *in);
void actors_answer(struct node *n, const struct message *m);

/* This node's own store has acknowledged a put of the actor. The `stored` callback of the coordinator. */
void actors_stored(void *node, uint64_t token, struct stamp stamp);

/* Retires the actors whose rows the effect may remove. */
void actors_see_effect(struct node *n, const struct effect *e);

/* The store may have lost any row. */
void actors_retire_all(struct node *n);

void actors_tick(struct node *n);
uint64_t actors_deadline_us(const struct node *n);
void actors_check(const struct node *n);
void actors_deinit(struct node *n);

#endif
