/* See segment.h. */
#include "server/storage/cache/segment.h"

#include <stdlib.h>

#include "base/collection_magic.h"
#include "kv_error.h"

#define PLACES_MIN     8u
#define EXPECTED_BYTES 192u /* of a small row: its head lies behind the payload */

/* What of a token is kept, with room for the marks; the other half has chosen the segment. */
static uint32_t half_of(uint64_t token)
{
    return (uint32_t)token & ~MARKS;
}

static uint32_t home_of(const struct segment *g, uint32_t half)
{
    return (uint32_t)((uint64_t)half * g->cap >> 32);
}

static uint32_t behind(const struct segment *g, uint32_t at)
{
    return at + 1 == g->cap ? 0 : at + 1;
}

static size_t index_bytes(uint32_t cap)
{
    return cap * (sizeof(struct blob *) + sizeof(uint32_t));
}

uint32_t segment_find(const struct segment *g, uint64_t token, struct bytes key)
{
    if (g->count == 0)
        return SEGMENT_NONE;
    uint32_t half = half_of(token), at = home_of(g, half);
    for (; g->rows[at]; at = behind(g, at))
        if ((*segment_marks(g, at) & ~MARKS) == half && bytes_eq(held_key(g->rows[at]), key))
            return at;
    return SEGMENT_NONE;
}

void segment_expect_place(const struct segment *g, uint64_t token)
{
    if (g->count == 0)
        return;
    uint32_t at = home_of(g, half_of(token));
    __builtin_prefetch(&g->rows[at]);
    __builtin_prefetch(segment_marks(g, at));
}

void segment_expect_row(const struct segment *g, uint64_t token)
{
    if (g->count == 0)
        return;
    uint32_t half = half_of(token), at = home_of(g, half);
    while (g->rows[at] && (*segment_marks(g, at) & ~MARKS) != half)
        at = behind(g, at);
    const char *row = (const char *)g->rows[at];
    for (size_t line = 0; row && line < EXPECTED_BYTES; line += 64)
        __builtin_prefetch(row + line);
}

/* There is a free place. */
static void put(struct segment *g, uint32_t half_and_marks, struct blob *row)
{
    uint32_t at = home_of(g, half_and_marks & ~MARKS);
    while (g->rows[at])
        at = behind(g, at);
    g->rows[at] = row;
    *segment_marks(g, at) = half_and_marks;
}

/* One place in eight stays free, and always one. */
static bool is_full(const struct segment *g)
{
    return g->count >= g->cap - g->cap / 8;
}

static bool resize(struct segment *g, uint32_t cap)
{
    struct segment old = *g;
    g->cap = cap < PLACES_MIN ? PLACES_MIN : cap;
    g->rows = calloc(1, index_bytes(g->cap));
    if (!g->rows) {
        *g = old;
        return false;
    }
    for (uint32_t i = 0; i < old.cap; i++)
        if (old.rows[i])
            put(g, *segment_marks(&old, i), old.rows[i]);
    free(old.rows);
    g->bytes += index_bytes(g->cap) - index_bytes(old.cap);
    return true;
}

void segment_reserve(struct segment *g, uint32_t count)
{
    (void)resize(g, count + count / 4);
}

size_t segments_index_bytes(uint64_t rows, uint32_t segments)
{
    /* An index that has just grown is seven tenths full. */
    return index_bytes(1) * (size_t)(rows + rows / 2) +
           index_bytes(PLACES_MIN) * (rows < segments ? rows : segments);
}

void segment_fit(struct segment *g)
{
    if (g->cap > PLACES_MIN && g->count < g->cap / 2)
        segment_reserve(g, g->count);
}

static void count_in(struct segment *g, struct blob *row, uint32_t marks)
{
    g->bytes += held_bytes(row, marks);
    g->value_bytes += held_value_bytes(row, marks);
}

static void release(struct segment *g, uint32_t at)
{
    uint32_t marks = *segment_marks(g, at);
    g->bytes -= held_bytes(g->rows[at], marks);
    g->value_bytes -= held_value_bytes(g->rows[at], marks);
    held_release(g->rows[at], marks);
}

int segment_add(struct segment *g, uint64_t token, struct blob *row, uint32_t marks)
{
    if (is_full(g) && !resize(g, g->cap + g->cap / 4)) {
        held_release(row, marks);
        return KV_E_NO_MEMORY;
    }
    put(g, half_of(token) | marks, row);
    prefixes_add(&g->prefixes, held_key(row));
    g->count++;
    g->pages += collection_is_page_key(held_key(row));
    count_in(g, row, marks);
    return KV_OK;
}

void segment_replace(struct segment *g, uint32_t at, struct blob *row, uint32_t marks)
{
    uint32_t *there = segment_marks(g, at);
    release(g, at);
    count_in(g, row, marks);
    g->rows[at] = row;
    *there = (*there & ~MARKS) | marks;
}

/* An entry that is searched from a home at or before the gap must not be cut off by it (Knuth 6.4, algorithm R). */
void segment_remove(struct segment *g, uint32_t at)
{
    g->pages -= collection_is_page_key(held_key(g->rows[at]));
    release(g, at);
    g->count--;
    for (uint32_t next = behind(g, at); g->rows[next]; next = behind(g, next)) {
        uint32_t home = home_of(g, *segment_marks(g, next) & ~MARKS);
        bool between = at < next ? at < home && home <= next : at < home || home <= next;
        if (between)
            continue;
        g->rows[at] = g->rows[next];
        *segment_marks(g, at) = *segment_marks(g, next);
        at = next;
    }
    g->rows[at] = NULL;
}

void segment_sweep(struct segment *g)
{
    for (uint32_t at = 0; at < g->cap && g->count > 0;) {
        uint32_t *marks = segment_marks(g, at);
        if (g->rows[at] && !(*marks & MARK_USED)) {
            segment_remove(g, at); /* another one may be here now */
            g->complete = false;
            continue;
        }
        *marks &= ~(uint32_t)MARK_USED;
        at++;
    }
    if (g->count == 0)
        segment_clear(g);
    else
        segment_fit(g);
}

/* Without memory for its head a row stays as it is. */
static void strip(struct segment *g, uint32_t at)
{
    struct row head = held_head(g->rows[at]);
    struct keyed_row v = {held_key(g->rows[at]), &head,
                          held_payload_start(g->rows[at], *segment_marks(g, at))};
    uint32_t marks;
    struct blob *bare = held_create(&v, 0, &marks);
    if (bare)
        segment_replace(g, at, bare, marks | (*segment_marks(g, at) & MARK_UNSURE));
    g->stripped = true;
}

void segment_strip(struct segment *g)
{
    for (uint32_t at = 0; at < g->cap && g->value_bytes > 0; at++) {
        uint32_t *marks = segment_marks(g, at);
        if (g->rows[at] && !(*marks & (MARK_USED | MARK_BARE)) && held_value_bytes(g->rows[at], *marks))
            strip(g, at);
        *marks &= ~(uint32_t)MARK_USED;
    }
}

void segment_clear(struct segment *g)
{
    for (uint32_t i = 0; g->count > 0; i++) {
        if (!g->rows[i])
            continue;
        held_release(g->rows[i], *segment_marks(g, i));
        g->count--;
    }
    free(g->rows);
    g->rows = NULL;
    g->cap = g->pages = 0;
    g->bytes = g->value_bytes = 0;
    g->prefixes = (struct prefixes){{0}};
    g->complete = g->stripped = false;
}
