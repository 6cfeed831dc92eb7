/* The roots of paged collections that a node stores, and which of them may have left pages behind. A key is *reported* when its
 * root has been deleted, replaced or shrunk by a quarter, or has expired. So is a key whose new pages exceed its size.
 *
 * The table is only advice for the collectors, which verify each key and also scan the store. So it identifies keys by their
 * tokens, takes rows in the order of their arrival, and ignores what does not fit.
 *
 * A collector begins by listing the key's pages, and every replica takes that *visit* as an acknowledgement. A key without a root
 * is reported once more after the lease, in case its collector has died. */
#ifndef NODE_ORPHANS_TABLE_H
#define NODE_ORPHANS_TABLE_H

#include "base/arena.h"
#include "model/message.h"

#define ORPHANS_MAX_BYTES (128U << 20)
#define ORPHANS_LEASE_MS  30000U /* After a visit, the key is not reported for this long. */
#define ORPHANS_PAGE_KEYS \
    256U /* Collectors that ask at the same time repeat at most this much of each other's work. */

/* {0} is empty. All times are the cluster's. */
struct orphan_table {
    struct root_bucket *buckets;
    size_t bytes;
};

void orphan_table_deinit(struct orphan_table *table);

/* Takes any row of any key. `root_bytes` is the size of the collection, or 0 if the row is no root. */
void orphan_table_note_row(struct orphan_table *table, struct bytes key, uint64_t root_bytes,
                           uint64_t expires_ms);

void orphan_table_note_pages(struct orphan_table *table, struct bytes key, uint32_t bytes);
void orphan_table_note_visit(struct orphan_table *table, struct bytes key, uint64_t now_ms);

bool orphan_table_has(const struct orphan_table *table, struct bytes key);

/* Lists the reported keys, as Scan.orphans in gureum.proto describes. */
struct msg_range_page orphan_table_list(struct orphan_table *table, const struct msg_range *range,
                                        uint64_t now_ms, struct arena *arena);

#endif
