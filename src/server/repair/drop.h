/* Deletes rows of partitions that this node does not hold any more. Only after STABLE was adopted: before
 * that they may still be read, or the change undone. Each run of partitions that it does not hold is read
 * page by page, headers only, and what is found is deleted: only if it still is what was read, and only if no
 * hint names the key. Rows with hints are kept for a member that is away, and the hand-over deletes them.
 *
 * Nothing is remembered of how far it is: each start, and each adopted STABLE, begins anew, and a run without
 * rows costs one seek. A newer ring ends it at once.
 *
 * In the background: one page at a time, then a pause of DROP_REST times as long as that page took, so that
 * it gives way as the store gets busy. */
#ifndef REPAIR_DROP_H
#define REPAIR_DROP_H

#include "model/outbox.h"
#include "ring/ring.h"

#define DROP_DELAY_US    UINT64_C(2000000) /* after STABLE: writes for the change are done by then */
#define DROP_REST        4u
#define DROP_REST_MIN_US UINT64_C(1000)
#define DROP_REST_MAX_US UINT64_C(1000000)
#define DROP_RETRY_US    UINT64_C(1000000) /* a disk that was full, memory that was not there */

struct drop;

int drop_create(uint32_t self, struct drop **out);
void drop_destroy(struct drop *d);

/* Partitions are spared as long as one of their homes is not whole: copies of it that others have may be the last.
 * Without this call all are taken to be whole. */
void drop_spares(struct drop *d, bool (*whole)(void *arg, uint32_t member), void *arg);

/* As long as this node is set aside nothing is dropped: the others may lack it.
 * A ring was adopted, or a home is whole now, or no more: it begins anew. KV_E_NO_MEMORY: nothing is dropped. */
int drop_ring_set(struct drop *d, struct now now, const struct ring *ring);

/* A row without a hint is on its way into the store. If this node does not hold its partition, another pass follows: the row
 * may be a late copy for a temporary replica, and would otherwise block the garbage collection of its key. */
void drop_wrote(struct drop *d, struct now now, uint64_t token);

/* EV_STORE_PAGE and EV_STORE_WRITTEN of ID_DROP's operations; late ones are ignored. */
void drop_page(struct drop *d, struct now now, const struct event *in, struct outbox *out);
void drop_written(struct drop *d, struct now now, const struct event *in, struct outbox *out);

void drop_tick(struct drop *d, struct now now, struct outbox *out);
uint64_t drop_deadline_us(const struct drop *d);

bool drop_active(const struct drop *d);   /* there may be rows to delete, now or later */
uint64_t drop_rows(const struct drop *d); /* deleted since the start */

void drop_check(const struct drop *d);

#endif
