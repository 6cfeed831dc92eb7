/* Watches of mergeable keys. A write of such a key is only an operand of a merge, so the node reads the row when the
 * write is durable, and notifies watchers of the flattened result.
 *
 * A plain write can be such an operand too, if the store has a mergeable row of its key. Reading after every write would
 * slow down plain keys. A Bloom filter therefore records the mergeable keys that watchers have been sent.
 *
 * A merge with a plain row can lower the second half of the stamp. Watchers therefore accept a merged row unless its clock
 * value is older, and the node notifies them of the reads of one key only in the order in which the reads began. */
#ifndef NODE_FOLLOW_MERGED_H
#define NODE_FOLLOW_MERGED_H

#include "base/list.h"
#include "model/event.h"

#define FOLLOW_FILTER_BITS (1u << 20)
#define FOLLOW_REREADS_MAX 32768u /* Beyond this number of reads in progress, watchers must list again. */

struct node;

struct follow_merged {
    uint8_t *filter;     /* NULL: no watcher has been sent a mergeable key. */
    struct list rereads; /* Valid once `filter` is set. The oldest read is first. */
    uint32_t reread_count;
};

/* Whether a watcher may have been sent this key as a mergeable one; and the record of that. KV_E_NO_MEMORY. */
bool follow_merged_has(const struct follow_merged *m, struct bytes key);
int follow_merged_note(struct follow_merged *m, struct bytes key);

/* Notifies watchers of a durable pack: of plain rows at once, and of merged rows when they have been read. */
void follow_merged_written(struct node *n, struct blob *pack);

/* Records the key, reads its row, and notifies watchers unless the row has the stamp `listed`. After KV_E_OVERLOADED or
 * KV_E_NO_MEMORY the watchers must list again. */
int follow_merged_reread(struct node *n, struct bytes key, struct stamp listed);

/* EV_STORE_READ of ID_FOLLOW. */
void follow_merged_read(struct node *n, const struct event *in);

void follow_merged_deinit(struct follow_merged *m);

#endif
