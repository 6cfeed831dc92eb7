/* The part of a scan that depends on byte order (model/range/key_range.h): it merges the members' pages of a range.
 *
 * Each member lists its first rows (model/range/range_page.h), so all pages cover the range up to the nearest of their ends, the
 * *frontier*. The exception is a level, whose rows a member skips after its witness. The first witness of a level precedes all
 * that any member has skipped, so its key is judged like any other. If it is live, the level is listed. Otherwise that member was
 * stale and nothing is known about the rest of the level, so the page ends there. */
#ifndef COORD_SCAN_ORDER_H
#define COORD_SCAN_ORDER_H

#include "model/range/key_range.h"
#include "server/coord/scan_rows.h"

/* {0} belongs to a scan in token order. */
struct scan_order {
    enum { ORDER_OF_TOKENS, ORDER_OF_KEYS } kind;
    bool dead_keys; /* As in struct msg_scan. */
    struct owned_range asked;
    struct buf frontier; /* Empty: the answers cover the whole range. */
};

/* KV_E_NO_MEMORY. */
int scan_order_init(struct scan_order *o, const struct msg_scan *request);
void scan_order_deinit(struct scan_order *o);

/* Adds a member's rows. KV_E_MALFORMED, KV_E_NO_MEMORY. */
int scan_order_add(struct scan_order *o, struct scan_rows *rows, uint32_t member,
                   const struct msg_range_page *page);

/* Sorts the rows, and drops those beyond the frontier. */
void scan_order_sort(const struct scan_order *o, struct scan_rows *rows);

/* Moves the frontier to just behind a key among the rows. KV_E_NO_MEMORY. */
int scan_order_end_at(struct scan_order *o, struct bytes key);

/* Fills in the entries and the end of the page. The entry of a level is its first live key. KV_E_OVERLOADED. */
int scan_order_fill(const struct scan_order *o, const struct scan_rows *rows, uint32_t limit, uint64_t hlc,
                    struct arena *arena, struct msg_scan_page *page);

#endif
