/* Runs of tokens, read from complete segments (rows.h): what the store would find there, without its iterators. */
#ifndef ROWS_WALK_H
#define ROWS_WALK_H

#include "base/arena.h"
#include "model/event.h"
#include "model/garbage/row_filter.h"
#include "server/storage/cache/rows.h"

#define ROWS_WALK_MAX \
    8192u /* rows that one call looks at, and the rest of a segment: clients wait meanwhile */

/* The first segment that a walk over `run` needs, and that is not complete. SEGMENT_NONE: it has all. */
uint32_t rows_lacking(const struct rows *t, struct token_run run);

/* A row that has to be read from the store, because it is unsure or its value is needed. */
struct rows_want {
    struct bytes key;
    uint32_t changes; /* For rows_fill. */
    uint32_t entry;   /* The index of the page's entry that waits for the row. */
};

/* The next rows behind `after` that begin so, in the order of tokens. Keys and entries live in the arena. */
struct rows_page {
    struct cursor after;
    struct bytes prefix;
    enum key_class keys;
    struct row_filter filter;
    uint64_t until_token; /* The page ends before this token. 0: no end. */
    uint32_t limit;       /* entries at most */
    uint32_t limit_bytes; /* The row that reaches this size is the last. 0: ROWS_PAGE_MAX_BYTES. */
    bool values;          /* each entry has a reference to its payload */
    bool unwraps;         /* The entries are the headers of the visible rows. */
    struct arena *arena;
    struct page_entry *entries;
    uint32_t count;
    struct rows_want *wants; /* In the order of their entries, which have no payload yet. */
    uint32_t want_count;
    struct cursor next; /* all up to here was looked at */
    bool done;          /* nothing is behind it */
};

/* KV_E_AGAIN: not all of the next keys are in memory, or the store finds them faster. KV_E_NO_MEMORY. */
int rows_page(const struct rows *t, struct rows_page *page);

/* Gives the header that a scan shows for the key, which may be absent. Returns false if only the store knows it. */
bool rows_visible_header(const struct rows *t, struct bytes key, struct row *header);

/* The leaves of a partition's hash tree. False: not all its rows are in memory, or they are too many for one call. */
bool rows_hash(const struct rows *t, uint32_t partition, uint32_t partitions, uint64_t hashes[TREE_LEAVES]);

/* Lists at most `max` unsure rows of a run, and returns their number. The keys live in the arena. */
uint32_t rows_unsure(const struct rows *t, struct token_run run, struct arena *arena, struct rows_want *wants,
                     uint32_t max);

#endif
