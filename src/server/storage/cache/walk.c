/* See walk.h. A segment has no order, so those of its rows that a page wants are sorted. */
#include "server/storage/cache/walk.h"

#include <stdlib.h>

#include "base/buf.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/key.h"
#include "model/lock.h"

#define AHEAD     8u   /* rows that are on their way from memory while one is looked at */
#define ROW_BYTES 192u /* of a small one: its key lies behind the payload */

struct match {
    uint64_t token;
    struct blob *held;
    uint32_t marks;
};

static int match_cmp(const void *a, const void *b)
{
    const struct match *x = a, *y = b;
    if (x->token != y->token)
        return x->token < y->token ? -1 : 1;
    return bytes_cmp(held_key(x->held), held_key(y->held));
}

static bool is_behind(const struct match *m, const struct cursor *after)
{
    return m->token != after->token ? m->token > after->token : bytes_cmp(held_key(m->held), after->key) > 0;
}

/* For all places of a segment, one after the other. NULL: this one is free. */
static struct blob *row_at(const struct segment *g, uint32_t at)
{
    const char *ahead = at + AHEAD < g->cap ? (const char *)g->rows[at + AHEAD] : NULL;
    for (size_t line = 0; ahead && line < ROW_BYTES; line += 64)
        __builtin_prefetch(ahead + line);
    return g->rows[at];
}

/* The rows of a segment that begin so and lie behind the cursor. */
static int find(const struct segment *g, const struct rows_page *page, struct buf *out)
{
    int status = KV_OK;
    buf_clear(out);
    for (uint32_t i = 0; i < g->cap && status == KV_OK; i++) {
        struct blob *held = row_at(g, i);
        if (!held || !key_matches(held_key(held), page->prefix, page->keys))
            continue;
        struct match m = {key_token(held_key(held)), held, *segment_marks(g, i)};
        if (is_behind(&m, &page->after) && m.token <= page->until_token - 1)
            status = buf_append(out, bytes_of(&m, sizeof m));
    }
    if (out->len)
        qsort(out->data, out->len / sizeof(struct match), sizeof(struct match), match_cmp);
    return status;
}

struct filling {
    struct rows_page *page;
    size_t key_bytes, value_bytes;
};

static bool has_room(const struct filling *f)
{
    return f->page->count < f->page->limit && f->key_bytes < SCAN_PAGE_MAX_BYTES &&
           f->key_bytes + f->value_bytes < ROWS_PAGE_MAX_BYTES &&
           (!f->page->limit_bytes || f->key_bytes + f->value_bytes < f->page->limit_bytes);
}

/* The payload is borrowed until the page is whole. */
static int add(struct filling *f, const struct match *m)
{
    struct rows_page *page = f->page;
    struct page_entry entry = {.key = arena_copy(page->arena, held_key(m->held)), .row = held_head(m->held)};
    if (!entry.key.data)
        return KV_E_NO_MEMORY;
    bool unwraps = page->unwraps && row_is_wrapped(&entry.row);
    if ((page->values || unwraps) && m->marks & MARK_BARE)
        return KV_E_AGAIN;
    if (unwraps)
        entry.row = row_visible_header(&entry.row, blob_bytes(held_payload(m->held, m->marks)));
    if (page->values)
        entry.row.payload = held_payload(m->held, m->marks);
    f->key_bytes += entry.key.len;
    f->value_bytes += blob_bytes(entry.row.payload).len;
    page->entries[page->count++] = entry;
    page->next = (struct cursor){m->token, entry.key};
    return KV_OK;
}

/* Pages do not count towards ROWS_WALK_MAX. The store would have to read a whole collection to hash its partition, and under
 * steady writes it would never finish. */
static uint32_t walk_weight(const struct segment *g)
{
    return g->count - g->pages;
}

/* All that one call looks at has to be there: a short page would cost more than it saves. */
uint32_t rows_lacking(const struct rows *t, struct token_run run)
{
    uint32_t rows = 0;
    for (uint32_t at = rows_segment(run.first); at <= rows_segment(run.last) && rows < ROWS_WALK_MAX; at++) {
        if (!t->segments[at].complete)
            return at;
        rows += walk_weight(&t->segments[at]);
    }
    return SEGMENT_NONE;
}

static bool has_class(const struct segment *g, enum key_class keys)
{
    return keys == KEYS_ALL || (keys == KEYS_OF_PAGES ? g->pages > 0 : g->pages < g->count);
}

/* The pages of a collection crowd into a few segments. Sorting such a segment for each part of a listing would take quadratic
 * time, so the store, which keeps its rows in order, lists them. */
static bool is_crowded(const struct segment *g, enum key_class keys)
{
    return keys != KEYS_OF_USERS && g->pages > ROWS_WALK_MAX;
}

int rows_page(const struct rows *t, struct rows_page *page)
{
    struct buf found = {0};
    struct filling filling = {.page = page};
    struct prefixes wanted = prefixes_of(page->prefix);
    uint32_t looked_at = 0, at = rows_segment(page->after.token);
    uint32_t end = rows_segment(page->until_token - 1) + 1;
    if (rows_lacking(t, (struct token_run){page->after.token, page->until_token - 1}) != SEGMENT_NONE ||
        is_crowded(&t->segments[at], page->keys))
        return KV_E_AGAIN;
    page->entries = arena_alloc(page->arena, page->limit * sizeof *page->entries);
    int status = page->entries ? KV_OK : KV_E_NO_MEMORY;
    while (status == KV_OK && has_room(&filling) && looked_at < ROWS_WALK_MAX && at < end &&
           t->segments[at].complete && !is_crowded(&t->segments[at], page->keys)) {
        const struct segment *g = &t->segments[at++];
        if (!has_class(g, page->keys) || !prefixes_include(&g->prefixes, &wanted))
            continue;
        looked_at += g->count;
        status = find(g, page, &found);
        const struct match *matches = (const void *)found.data;
        for (size_t i = 0; i < found.len / sizeof *matches && status == KV_OK && has_room(&filling); i++)
            status = add(&filling, &matches[i]);
    }
    buf_deinit(&found);
    for (uint32_t i = 0; status == KV_OK && i < page->count; i++)
        blob_ref(page->entries[i].row.payload);
    page->done = has_room(&filling) && at >= end;
    if (has_room(&filling) && !page->done)
        page->next = (struct cursor){.token = partition_first_token(at, ROWS_SEGMENTS)};
    return status;
}

/* ---- hashes */

static void hash_segment(const struct segment *g, uint32_t partition, uint32_t partitions, uint64_t *hashes)
{
    for (uint32_t i = 0; i < g->cap; i++) {
        struct blob *held = row_at(g, i);
        uint64_t token = held ? key_token(held_key(held)) : 0;
        if (held && token_partition(token, partitions) == partition)
            hashes[token_leaf(token, partitions)] += row_digest(held_key(held), held_of(held)->stamp);
    }
}

bool rows_hash(const struct rows *t, uint32_t partition, uint32_t partitions, uint64_t hashes[TREE_LEAVES])
{
    struct token_run run = partitions_run(partition, partition, partitions);
    uint32_t first = rows_segment(run.first), last = rows_segment(run.last), rows = 0;
    for (uint32_t at = first; at <= last; rows += walk_weight(&t->segments[at++]))
        if (!t->segments[at].complete || rows >= ROWS_WALK_MAX)
            return false;
    memset(hashes, 0, TREE_LEAVES * sizeof *hashes);
    for (uint32_t at = first; at <= last; at++)
        hash_segment(&t->segments[at], partition, partitions, hashes);
    return true;
}
