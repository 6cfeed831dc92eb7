/* READs and WRITEs of updates that come while the disk has to be waited for: a promise that counts over a restart is noted
 * there first, and a row that is just being written would be overlooked. They are kept for that short while. To refuse a
 * READ would cost the update a pair of rounds, and the next one might come too early again; and the row of an update that
 * two homes have taken comes to the third but once. Part of internal.h. */
#ifndef NODE_HELD_H
#define NODE_HELD_H

#include "base/list.h"
#include "model/message.h"

#define HELD_MAX 256u
/* The rows count against the room for large writes (transfers.h). This limit lies above that room, because a refused row is sent again. */
#define HELD_MAX_BYTES (128u << 20)
#define HELD_MAX_US    UINT64_C(1200000) /* of a READ: by then it is asked again (update.c) */

struct node;

struct held {
    struct list messages; /* in the order in which they came */
    uint32_t count;
    uint64_t bytes;
};

/* Begins the disk writes without which the promise, or the withdrawal of a put, would not outlast a crash. */
bool held_prepare_waits(struct node *n, const struct msg_read *prepare);

/* KV_E_AGAIN: there are too many; KV_E_NO_MEMORY. */
int held_keep(struct node *n, struct endpoint from, const struct message *m, bool counts);

/* Something has been written: those that need not wait any more go on. */
void held_go_on(struct node *n);

/* Marks the senders of the held messages for a progress report. Returns when the oldest one arrived, or UINT64_MAX. */
uint64_t held_mark_senders(struct node *n);
void held_deinit(struct node *n);

#endif
