/* What a home recalls of the updates that made the rows it has accepted, so that one that comes again through another
 * node is made once. Part of internal.h.
 *
 * Kept in memory only: over a restart, and when there are too many, the outcome of one that comes again is unknown, which
 * is said (KV_E_TIMEOUT). A request has at most 24 bytes of its answer here; all of them, at most
 * DEEDS_KEPT, take 8 MB.
 *
 * The locks and releases of transactions leave no deeds. A replica still remembers the keys whose recent
 * rows contain only such steps. A conditional write that loses a round to a transaction is then known not to
 * have been applied, and can be repeated. */
#ifndef NODE_DEEDS_H
#define NODE_DEEDS_H

#include "base/list.h"
#include "base/map.h"
#include "model/message.h"
#include "server/node/conditional/forks.h"

#define DEEDS_KEPT        32768u
#define EMPTY_CHAINS_KEPT 8192u /* Keys whose recent rows contain only steps of transactions. */

struct node;

struct deeds {
    struct map keys;    /* by token: what is known of the row there */
    struct map all;     /* by the request's id */
    struct list by_age; /* the same */
    uint32_t count, limit;
    struct list empty; /* The chains without deeds, least recently written first. */
    uint32_t empty_count;
    struct forks forks;
};

/* Notes a write if it is an accept. A refused accept counts too, because a later round may adopt its row. */
void deeds_note(struct node *n, uint64_t token, const struct msg_write *w);

/* Fills in what became of the requests `asked`, as seen from this row of the key. */
void deeds_recall(const struct node *n, uint64_t token, const struct row *row, struct deed *asked,
                  uint32_t count);
void deeds_deinit(struct node *n);

#endif
