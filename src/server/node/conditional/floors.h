/* The floor of a partition stands for the promises and rejections that this replica no longer knows key by key, or never
 * knew (docs/internals/requests.md#vouching-for-a-row). The replica vouches for no row at or below the floor, and promises
 * and accepts no such ballot. A floor never falls, not even at a restart. Part of internal.h.
 *
 * The record on disk is either closed or open. A closed record has floors that cover every rejection. The record is opened
 * ahead of a new rejection, so rejections need no disk write of their own. A process that finds the record open, or not
 * up to date, raises all floors to its horizon. */
#ifndef NODE_CONDITIONAL_FLOORS_H
#define NODE_CONDITIONAL_FLOORS_H

#include "model/row.h"

#define FLOORS_QUIET_US     UINT64_C(10000000) /* The record is closed after this time without a rejection. */
#define FLOORS_HEADER_BYTES 25u

struct node;

enum floors_record { FLOORS_CLOSED, FLOORS_OPEN };

struct floors {
    uint64_t *hlc;        /* One for each partition, once the node is a member. */
    uint64_t highest_hlc; /* The highest floor, or promise that a source has passed on. */
    uint64_t epoch;       /* The last ring for which the floors were raised. */

    enum floors_record record; /* As it was last given to the store. */
    uint32_t writes;           /* Writes of the record that are in progress. */
    uint64_t retry_us;         /* It is 0 unless the last write has failed. */
    uint64_t close_us;
    uint8_t header[FLOORS_HEADER_BYTES]; /* Opening the record must not fail for lack of memory. */
};

/* Needs the ring, the clock and the promises. Returns KV_E_CORRUPT or KV_E_NO_MEMORY. */
int floors_restore(struct node *n, struct bytes stored, uint64_t previous_generation);

/* Raises the floors of the partitions whose tenure is unsettled (tenures.h), or all floors if the node has missed a ring. */
int floors_ring_set(struct node *n);

/* The highest timestamp that the floor of the key's partition covers. */
struct stamp floor_of(const struct node *n, uint64_t token);

/* Takes over a rejection for which the record has been opened. */
void floor_raise(struct node *n, uint64_t token, struct stamp position);

/* Notes the highest promise of a source. It enters the floors at the switch. */
void floors_inherit(struct node *n, uint64_t promised_hlc);

/* The store writes in order, and takes no rows after it has refused the record. The record is therefore open before any row that
 * is written after this call. */
void floors_open(struct node *n);
void floors_close(struct node *n);

/* Opens the record, and returns whether that write is still worth waiting for. */
bool floors_opening(struct node *n);
bool floors_are_durable(const struct node *n);

/* Whether a rejection at this position would outlast a crash. */
bool floors_would_cover(const struct node *n, struct stamp position);

void floors_written(struct node *n, int status);
void floors_tick(struct node *n);
void floors_deinit(struct node *n);

#endif
