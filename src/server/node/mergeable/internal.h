/* What the files of the write path share.
 *
 *     actor.c     the queue and the phases of each key
 *     batch.c     applying and answering the operations of one batch
 *     retire.c    nonces, and the retirement of actors
 *     outcomes.c  deduplication */
#ifndef NODE_MERGEABLE_INTERNAL_H
#define NODE_MERGEABLE_INTERNAL_H

#include "server/node/internal.h"
#include "server/node/mergeable/outcomes.h"

struct actor_op {
    struct list link;
    struct endpoint client;
    uint64_t client_id;
    uint64_t arrived_us, deadline_us;
    struct row request; /* Its stamp is the id of the operation. */
    struct operation operation;
    uint8_t flags, r, w;
    bool again;    /* The client has sent it before. */
    bool replayed; /* An earlier attempt has applied it. */
    int64_t number;
};

/* IDLE -> READING -> [OBSERVING ->] WRITING -> IDLE. A key has one request to the store or the coordinator at a time. */
enum actor_phase { ACTOR_IDLE, ACTOR_READING, ACTOR_OBSERVING, ACTOR_WRITING };

/* A batch waits once for a lock whose transaction is about to write a plain value. If that fails, it proceeds beside the lock. */
enum actor_lock { ACTOR_LOCK_NONE, ACTOR_LOCK_SEEN, ACTOR_LOCK_AWAITED, ACTOR_LOCK_PASSED };

/* A node has separate queues and actors for the global and the local-quorum writes of a key, so that a local write never
 * waits for another data centre. The two actors are as independent as those of two nodes.
 * A local write can therefore overtake an earlier global one. */
enum actor_lane { LANE_GLOBAL, LANE_LOCAL };

struct actor_key {
    struct list link; /* In actors.ready, in actors.idle, or in neither. */
    enum actor_phase phase;
    enum actor_lock lock;
    enum actor_lane lane;
    uint64_t token;
    struct list queue, batch;
    struct row own;     /* The node's state of the key. In ACTOR_WRITING it is the state that is being put. */
    struct row unsaved; /* The actor's latest state, until the node's store has acknowledged it. */
    bool own_is_stored; /* In ACTOR_WRITING: the store has acknowledged `own`. */
    int read_status;    /* KV_E_FULL: the row was read, but the disk is full. */
    uint64_t read_hlc;  /* When the store was last read. */
    uint64_t unsaved_hlc; /* When the store was read for `unsaved`. */
    uint64_t asked_us;    /* When the coordinator was last asked. In ACTOR_IDLE, when that phase began. */
    struct msg_response answer; /* The coordinator's last answer. Its trace is in `trace`. */
    struct trace_line *trace;   /* TRACE_MAX lines, or NULL. Their times count from `trace_us`. */
    uint8_t trace_count;
    uint64_t trace_us;
    uint32_t key_len;
    uint8_t key[];
};

static inline struct bytes actor_key_bytes(const struct actor_key *k)
{
    return bytes_of(k->key, k->key_len);
}

static inline uint64_t actor_key_id(uint64_t token, enum actor_lane lane)
{
    return id_make(ID_ACTOR, token << 1 | lane);
}

static inline struct actor_op *actor_op_of(const struct list *link)
{
    return container_of(link, struct actor_op, link);
}

static inline bool operation_removes(const struct operation *o)
{
    return o->verb == OPERATION_REMOVE || o->verb == OPERATION_DELETE;
}

/* A removal without a context takes away what a read quorum has. */
static inline bool operation_needs_quorum(const struct operation *o)
{
    return operation_removes(o) && o->context_len == 0;
}

/* batch.c */

/* Moves the first operations of the queue, as far as they ask for the same quorums, into the batch. */
void batch_take(struct node *n, struct actor_key *k);

/* Applies the batch to `k->own`, and answers the operations that need no put. `observed` is NULL if no quorum was read. */
void batch_apply(struct node *n, struct actor_key *k, const struct row *observed);

/* Answers the rest of the batch according to `k->answer`, the outcome of its put. */
void batch_finish(struct node *n, struct actor_key *k);

void batch_trace(struct actor_key *k, struct trace_line line);
void actor_op_free(struct actors *a, struct actor_op *op);

/* retire.c */

uint64_t actor_nonce(const struct actors *a, const struct actor_key *k);
void actor_retire_token(struct node *n, uint64_t token);

#endif
