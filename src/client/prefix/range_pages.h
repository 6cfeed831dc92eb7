/* Turns a user's range (kv_prefix.h) into the requests for one of its pages. A node's page is empty if it has met only tombstones,
 * and the user's page then continues behind it, so that the page's last entry can serve as its cursor. */
#ifndef CLIENT_RANGE_PAGES_H
#define CLIENT_RANGE_PAGES_H

#include "client/client.h"
#include "kv_prefix.h"

/* {0} holds nothing. */
struct range_pages {
    struct buf prefix;
    struct owned_range rest; /* What the next request asks for. */
    uint32_t limit;
    bool complete; /* All pages so far were. */
};

/* KV_E_INVALID, KV_E_TOO_LARGE: `*why` is a sentence. KV_E_NO_MEMORY. */
int range_pages_init(struct range_pages *p, const struct kv_range *range, const char **why);
void range_pages_deinit(struct range_pages *p);

/* The order borrows from `p`, and lacks the request and the callback. */
struct client_order range_pages_order(const struct range_pages *p);

/* Makes the next order continue behind a node's page that is neither `done` nor an error. KV_E_NO_MEMORY. */
int range_pages_advance(struct range_pages *p, const struct kv_scan_page *page);

/* Takes a node's page. Returns true if it has become the user's page, and false if another order must follow. */
bool range_pages_take(struct range_pages *p, struct kv_scan_page *page);

#endif
