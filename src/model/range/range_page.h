/* One node's page of a range (key_range.h), selected from rows that are offered in any order.
 *
 * The page has the first rows of the range, dead ones included, because a tombstone may overrule another replica. Of a level it
 * has the rows up to the first live one, the level's *witness*. A source that has an order offers only what the page still
 * wants, and so costs what the page returns. Any other source offers all its rows, and the page keeps the first ones. */
#ifndef MODEL_RANGE_PAGE_H
#define MODEL_RANGE_PAGE_H

#include "base/arena.h"
#include "model/event.h"
#include "model/range/key_range.h"

struct range_request {
    struct key_range range;
    uint32_t limit; /* Of live rows. */
    uint64_t
        live_hlc; /* All members judge expiry at the coordinator's time, so that it can recognise their witnesses. */
};

struct range_page {
    struct key_range wanted; /* It shrinks when the page is full. */
    uint32_t limit;
    uint32_t rows_max; /* SCAN_PAGE_MAX, unless the caller lowers it. */
    uint64_t live_hlc;
    struct buf entries; /* Of struct page_entry, in order. They own their keys. */
    uint32_t live;
    size_t key_bytes;
    struct key_bound end; /* Empty while the page covers the whole range. */
};

/* The page borrows the request's bytes, and must not move. */
void range_page_init(struct range_page *p, const struct range_request *request);
void range_page_deinit(struct range_page *p);

/* `header` is the visible header of a user's key. A key that was offered before is ignored. KV_E_NO_MEMORY. */
int range_page_offer(struct range_page *p, struct bytes key, const struct row *header);

/* For a source that has an order: sets `rest` to what the page wants behind the row that was just offered. `rest` borrows
 * `bound`. Returns false if that is nothing. */
bool range_page_rest(const struct range_page *p, struct bytes key, const struct row *header,
                     struct key_bound *bound, struct key_range *rest);

/* Copies the page into the arena, and fills in `out->page` except for `op`. The key of `next` is the bound at which the page
 * ends. If `status` is an error, the event has only that. */
void range_page_finish(const struct range_page *p, int status, struct arena *arena, struct event *out);

#endif
