/* Watches of mergeable keys. A write of such a key is only an operand of a merge, so the node reads the row when the
 * write is durable, and notifies watchers of the flattened result.
 *
 * A plain write can be such an operand too, if the store has a mergeable row of its key. Reading after every write would
 * slow down plain keys. A Bloom filter therefore records the mergeable keys that watchers have been sent. */
#ifndef NODE_FOLLOW_MERGED_H
#define NODE_FOLLOW_MERGED_H

#include "base/list.h"
#include "model/event.h"

#define FOLLOW_FILTER_BITS (1u << 20)
#define FOLLOW_REREADS_MAX 8192u /* Beyond this number of reads in progress, watchers must list again. */

struct node;

struct follow_merged {
    uint8_t *filter;     /* NULL: no watcher has been sent a mergeable key. */
    struct list rereads; /* Valid once `filter` is set. The oldest read is first. */
    uint32_t reread_count;
};

/* Records that a watcher is sent this mergeable key. KV_E_NO_MEMORY. */
int follow_merged_note(struct node *n, struct bytes key);

/* Takes over the rows of a durable pack that may have been merged. Returns the other rows with a reference for the caller,
 * or NULL if there are none. */
struct blob *follow_merged_written(struct node *n, struct blob *pack);

/* Reads a listed key again, and notifies watchers unless the row still has the stamp `listed`. */
void follow_merged_verify(struct node *n, struct bytes key, struct stamp listed);

/* EV_STORE_READ of ID_FOLLOW. */
void follow_merged_read(struct node *n, const struct event *in);

void follow_merged_deinit(struct follow_merged *m);

#endif
