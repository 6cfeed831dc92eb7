/* The sweep finds the locks of dead clients on keys that nobody asks for, and passes them to the resolver.
 *
 * A node notes each locked row that it writes, and forgets it when a later row of the key arrives. A lock that is still
 * noted after LOCK_SWEEP_AFTER_US is looked up in the store, because the row may have lost to a newer one or have been
 * handed to another node. Each replica waits longer than the one before it in the preference list, so normally only the
 * first one acts. A large transaction leaves thousands of locks, so the sweep pauses while the proposer is busy.
 *
 * The first locked row sets a persistent mark. Only a node with that mark searches its store for locks after a restart. */
#ifndef NODE_CONDITIONAL_LOCK_SWEEP_H
#define NODE_CONDITIONAL_LOCK_SWEEP_H

#include "base/buf.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "model/event.h"

#define LOCK_SWEEP_AFTER_US   UINT64_C(5000000) /* Also the time between two attempts on one lock. */
#define LOCK_SWEEP_STAGGER_US UINT64_C(2000000)
#define LOCK_SWEEP_PAUSE_US   UINT64_C(20000)
#define LOCK_SWEEP_YIELD_US   UINT64_C(1000000) /* Even a busy node sweeps one batch in this time. */
#define LOCK_SWEEP_BATCH      64u

struct node;
struct stored_lock;

enum lock_mark { LOCK_MARK_NONE, LOCK_MARK_WRITING, LOCK_MARK_STORED };

/* The search of the store for locked rows. */
struct lock_search {
    enum { LOCK_SEARCH_IDLE, LOCK_SEARCH_DUE, LOCK_SEARCH_READING } state;
    bool repeats; /* Another search must follow this one. */
    uint64_t due_us;
    uint64_t after_token;
    struct buf after_key;
};

struct lock_sweep {
    struct map by_token;
    struct list all;
    struct heap timers; /* The locks that are not in `batch`. */
    uint32_t count;
    /* The locks that are being looked up. An entry becomes NULL if its key is written meanwhile. */
    struct stored_lock *batch[LOCK_SWEEP_BATCH];
    uint32_t batch_count;
    uint64_t paused_until_us, yields_until_us;
    enum lock_mark mark;
    struct lock_search search;
    uint64_t swept; /* How often a lock was passed to the resolver. */
};

void lock_sweep_init(struct lock_sweep *sweep, struct bytes stored_mark);
void lock_sweep_deinit(struct node *n);

/* Must be called before the effect that writes the row. */
void lock_sweep_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload);

/* Whether this node stores a lock on a key with this token. */
bool lock_sweep_has(const struct lock_sweep *sweep, uint64_t token);

/* Visits the locks of this node. `primary_token` is that of the key that holds the outcome, or NULL if it is not known. */
void lock_sweep_each(const struct lock_sweep *sweep,
                     void (*visit)(struct bytes key, const uint64_t *primary_token, void *arg), void *arg);

/* A failed write may have left a lock in the store that the sweep has already forgotten. */
void lock_sweep_write_failed(struct node *n);

/* The completion of a storage operation of ID_LOCK_SWEEP. */
void lock_sweep_stored(struct node *n, const struct event *in);

void lock_sweep_tick(struct node *n);
uint64_t lock_sweep_deadline_us(const struct node *n);

struct lock_census {
    uint32_t count;
    uint64_t oldest_age_ms;
};

struct lock_census lock_sweep_census(const struct node *n);

#endif
