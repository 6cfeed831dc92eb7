/* The gateway's pager (collection/pager/pager.h), and its policy for large collections. Pages are used in two places:
 *
 *     commands/type_job.c     runs a command, fetches the pages that it has missed, and runs it again
 *     round/pages.c           stores the new pages of a round before the round writes its keys
 */
#ifndef GATE_REDIS_PAGING_H
#define GATE_REDIS_PAGING_H

#include <uv.h>

#include "collection/pager/pager.h"

struct gate;
struct redis;

struct paging {
    struct pager *pager;
    struct page_source *lender; /* A script's worker has no pager, and gets cached pages from the gateway. */
    uv_mutex_t lock;
    uv_timer_t timer;
};

bool paging_start(struct redis *redis); /* The gateway's handle must be open. False: out of memory. */
void paging_destroy(struct paging *paging);

size_t paging_limit_bytes(const struct gate *gate); /* The largest collection that a command may create. */
size_t paging_inline_limit_bytes(const struct gate *gate); /* The same without pages. */

/* `stored_bytes` is the size of the inline collection that `value` replaces, or 0. */
struct paging_policy paging_policy_for(const struct gate *gate, struct bytes value, size_t stored_bytes,
                                       bool is_new);

/* Appends a page if the cache has it. */
void paging_lend(struct paging *paging, struct bytes key, const struct page_id *id, struct buf *to);

#endif
