/* Rows that wait in memory, so that the engine is given them in the order of its keys.
 *
 * Tokens are hashes, so each put lands at a random place of the engine's skip list, and the search for that place is
 * some twenty cache misses: a third of all that a put costs a cluster. A row right behind the one before costs next to
 * none. So rows wait here, in a table of short sorted chains that divide the token space, and a hand goes round it as
 * more come: the chains that it passes go to the engine (replacement selection; Knuth, TAOCP 5.4.1).
 *
 *     chains   | . | a | . | b-c | . | . | d | ...      a step of the hand: SORTER_CHAINS / SORTER_STEPS of them
 *                            ^ hand
 *     entries  [ c d ] [ a ] [ b ]                      the rows themselves, as they came; journal.c has them on disk
 *
 * A chain has one row of a key, the winner. An entry is needed until the hand has gone round once since it came.
 *
 * The writer's thread changes the table, under the lock, and reads it without. A row leaves only when the engine has
 * it, and then `hand` changes. So what a reader has from the engine and from here is one state of the store if `hand`
 * was the same before the first and after the second. */
#ifndef STORE_SORTER_H
#define STORE_SORTER_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/buf.h"
#include "base/list.h"
#include "model/pack.h"

/* Both are part of the store's format: the journal says where the hand was. */
#define SORTER_CHAINS 16384u
#define SORTER_STEPS  256u /* of one round */

struct sorter_link {
    struct sorter_link *next;
    uint64_t token;
    const uint8_t *packed; /* the row, in its entry's pack */
};

/* The rows of one write. One allocation: the pack lies behind the links. */
struct sorter_entry {
    struct list link;
    uint64_t number;
    uint64_t hand; /* where the hand goes before these rows come */
    uint8_t *pack;
    size_t pack_bytes;
    uint32_t count;
    struct sorter_link links[];
};

struct sorter {
    pthread_mutex_t lock;
    atomic_uint_least64_t hand; /* in steps, of all rounds: this one is next */
    atomic_uint rows;
    struct list entries; /* the oldest first */
    uint16_t lengths[SORTER_CHAINS];
    struct sorter_link *chains[SORTER_CHAINS];
};

void sorter_init(struct sorter *t);
void sorter_deinit(struct sorter *t);

static inline uint32_t sorter_chain(uint64_t token)
{
    return token_partition(token, SORTER_CHAINS);
}

/* ---- the writer's thread */

/* With room for `count` rows, which the caller packs; it is free()d unless it is added. NULL: no memory. */
struct sorter_entry *sorter_entry_create(uint32_t count, size_t pack_bytes);

/* Returns the header of the row that waits of a key, or an absent row. */
struct row sorter_peek(const struct sorter *t, uint64_t token, struct bytes key);

/* Shows the rows that the hand passes on its way to `hand`, in order. */
typedef void sorter_visit(void *arg, uint64_t token, struct bytes key, struct bytes row);
void sorter_passing(const struct sorter *t, uint64_t hand, sorter_visit *visit, void *arg);

/* The engine has those rows now: the hand moves. Then the rows of the entry come. */
void sorter_add(struct sorter *t, struct sorter_entry *entry);

/* Whether the hand, at `hand`, has passed all rows of the entry. */
static inline bool sorter_entry_done(const struct sorter_entry *entry, uint64_t hand)
{
    return hand - entry->hand >= SORTER_STEPS;
}

/* Frees the entries that are done. */
void sorter_trim(struct sorter *t);

/* The hand goes round once: nothing is left. */
void sorter_clear(struct sorter *t);

/* ---- any thread */

/* The row that waits of a key, released by the caller; else an absent one. KV_E_NO_MEMORY. */
int sorter_get(struct sorter *t, uint64_t token, struct bytes key, bool stamp_only, struct row *out);

/* Appends the rows of whole chains from `*chain` on, before `end`, until there are some dozens: in order, each as
 * | size 4 | token 8, key | size 4 | row |. `*chain` becomes the first one that is left. KV_E_NO_MEMORY. */
int sorter_copy(struct sorter *t, uint32_t *chain, uint32_t end, struct buf *out);

#endif
