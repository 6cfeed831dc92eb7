/* The rows of one run of tokens: an open table with linear probing. A place is a row and, in an array of its
 * own, half of its token with the row's marks, so that neither a search nor growing looks at other rows. */
#ifndef ROWS_SEGMENT_H
#define ROWS_SEGMENT_H

#include "server/storage/cache/held.h"
#include "server/storage/cache/prefixes.h"

/* Whether the cache's filter (rows.h) has all keys of a segment. */
enum __attribute__((packed)) filter_coverage { COVERAGE_NONE, COVERAGE_PENDING, COVERAGE_FULL };

struct segment {
    struct blob **rows; /* `cap` of them, and behind them the halves of their tokens; NULL: a free place */
    uint32_t cap;
    uint32_t count;
    uint32_t pages;   /* This many of the rows are pages of collections. */
    uint32_t changes; /* counts writes: what was read before the last one may not be filled in (rows.h) */
    bool complete;    /* no other key of the run has a row */
    bool spoiled;     /* a row went while the segment was being read: that is not to be trusted */
    bool stripped;    /* values were left on disk for lack of room */
    enum filter_coverage coverage;
    size_t bytes;
    size_t value_bytes; /* of them: what stripping would give back */
    struct prefixes prefixes;
};

#define SEGMENT_NONE UINT32_MAX

/* The place of a key, SEGMENT_NONE: it has none. */
uint32_t segment_find(const struct segment *g, uint64_t token, struct bytes key);

/* Ask the processor for what segment_find will look at: the place, and when that is there, the row. */
void segment_expect_place(const struct segment *g, uint64_t token);
void segment_expect_row(const struct segment *g, uint64_t token);

static inline uint32_t *segment_marks(const struct segment *g, uint32_t at)
{
    return (uint32_t *)(void *)(g->rows + g->cap) + at;
}

/* An index for so many rows, no fewer than there are; and a smaller one if most places are free. Without memory all stays. */
void segment_reserve(struct segment *g, uint32_t count);
void segment_fit(struct segment *g);

/* An upper estimate of the memory for the indexes of `rows` rows that are spread over `segments` segments. */
size_t segments_index_bytes(uint64_t rows, uint32_t segments);

/* Takes over a row of a key that has no place yet. KV_E_NO_MEMORY: it is released. */
int segment_add(struct segment *g, uint64_t token, struct blob *row, uint32_t marks);

/* Takes over another row of the key that has this place. */
void segment_replace(struct segment *g, uint32_t at, struct blob *row, uint32_t marks);

/* The rows behind it may move to the places before theirs. */
void segment_remove(struct segment *g, uint32_t at);

/* Releases all rows that were not used since the last time; or only their values. */
void segment_sweep(struct segment *g);
void segment_strip(struct segment *g);

/* Releases all rows and the index. */
void segment_clear(struct segment *g);

#endif
