/* See walk.h. A segment has no order, so those of its rows that a page wants are sorted. */
#include "server/storage/cache/walk.h"

#include <stdlib.h>

#include "base/buf.h"
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/key.h"
#include "model/lock.h"

#define AHEAD       8u    /* rows that are on their way from memory while one is looked at */
#define ROW_BYTES   192u  /* of a small one: its key lies behind the payload */
#define BLOCK_BYTES 4096u /* The store reads at least this much for a single row. */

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

struct filling {
    struct rows_page *page;
    size_t key_bytes, value_bytes;
    uint64_t walk_bytes;  /* What the store would read for the segments that were looked at. */
    uint64_t fetch_bytes; /* What it reads for the wanted rows, one by one. */
    bool skipped;         /* Rows of unknown size were passed over. */
};

static bool passes(const struct rows_page *page, struct blob *held, uint32_t marks)
{
    struct row head = held_head(held);
    return (marks & MARK_UNSURE || row_filter_passes(page->filter, &head)) &&
           key_matches(held_key(held), page->prefix, page->keys);
}

/* The rows of a segment that the page asks for, and that lie behind the cursor. */
static int find(const struct segment *g, struct filling *f, struct buf *out)
{
    const struct rows_page *page = f->page;
    int status = KV_OK;
    buf_clear(out);
    for (uint32_t i = 0; i < g->cap && status == KV_OK; i++) {
        struct blob *held = row_at(g, i);
        if (!held)
            continue;
        f->walk_bytes += ROW_HEADER_BYTES + held_of(held)->key_len + held_of(held)->raw_size;
        if (!passes(page, held, *segment_marks(g, i)))
            continue;
        struct match m = {key_token(held_key(held)), held, *segment_marks(g, i)};
        if (is_behind(&m, &page->after) && m.token <= page->until_token - 1)
            status = buf_append(out, bytes_of(&m, sizeof m));
    }
    if (out->len)
        qsort(out->data, out->len / sizeof(struct match), sizeof(struct match), match_cmp);
    return status;
}

static bool has_room(const struct filling *f)
{
    return f->page->count < f->page->limit && f->key_bytes < SCAN_PAGE_MAX_BYTES &&
           f->key_bytes + f->value_bytes < ROWS_PAGE_MAX_BYTES &&
           (!f->page->limit_bytes || f->key_bytes + f->value_bytes < f->page->limit_bytes);
}

/* Leaves the next entry to the store. */
static int want(struct filling *f, const struct segment *g, const struct page_entry *entry)
{
    struct rows_page *page = f->page;
    if (!page->wants && !(page->wants = arena_alloc(page->arena, page->limit * sizeof *page->wants)))
        return KV_E_NO_MEMORY;
    page->wants[page->want_count++] = (struct rows_want){entry->key, g->changes, page->count};
    f->value_bytes += entry->row.raw_size;
    f->fetch_bytes += BLOCK_BYTES + entry->row.raw_size;
    return KV_OK;
}

/* The payload is borrowed until the page is whole. */
static int add(struct filling *f, const struct segment *g, const struct match *m)
{
    struct rows_page *page = f->page;
    struct page_entry entry = {.key = arena_copy(page->arena, held_key(m->held)), .row = held_head(m->held)};
    if (!entry.key.data)
        return KV_E_NO_MEMORY;
    bool unwraps = page->unwraps && row_is_wrapped(&entry.row);
    struct bytes start = held_payload_start(m->held, m->marks);
    int status = KV_OK;
    if (m->marks & MARK_UNSURE || (page->values && m->marks & MARK_BARE) || (unwraps && !start.len))
        status = want(f, g, &entry);
    else if (unwraps)
        entry.row = row_visible_header(&entry.row, start);
    else if (page->values)
        entry.row.payload = held_payload(m->held, m->marks);
    f->key_bytes += entry.key.len;
    f->value_bytes += blob_bytes(entry.row.payload).len;
    page->entries[page->count++] = entry;
    page->next = (struct cursor){m->token, entry.key};
    return status;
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
 * time, so the store, which keeps its rows in order, lists them. A filter leaves few of them to sort. */
static bool is_crowded(const struct segment *g, const struct rows_page *page)
{
    return page->keys != KEYS_OF_USERS && page->filter.kind == FILTER_NONE && g->pages > ROWS_WALK_MAX;
}

/* Where most values are wanted, one walk reads less than a block for each. Headers are always fetched singly, because that
 * makes them sure again. */
static bool store_is_faster(const struct filling *f)
{
    return f->page->values && !f->skipped && f->fetch_bytes > f->walk_bytes;
}

int rows_page(const struct rows *t, struct rows_page *page)
{
    struct buf found = {0};
    struct filling filling = {.page = page};
    struct prefixes wanted = prefixes_of(page->prefix);
    uint32_t looked_at = 0, at = rows_segment(page->after.token);
    uint32_t end = rows_segment(page->until_token - 1) + 1;
    if (rows_lacking(t, (struct token_run){page->after.token, page->until_token - 1}) != SEGMENT_NONE ||
        is_crowded(&t->segments[at], page))
        return KV_E_AGAIN;
    page->entries = arena_alloc(page->arena, page->limit * sizeof *page->entries);
    int status = page->entries ? KV_OK : KV_E_NO_MEMORY;
    while (status == KV_OK && has_room(&filling) && looked_at < ROWS_WALK_MAX && at < end &&
           t->segments[at].complete && !is_crowded(&t->segments[at], page)) {
        const struct segment *g = &t->segments[at++];
        if (!has_class(g, page->keys) || !prefixes_include(&g->prefixes, &wanted)) {
            filling.skipped |= g->count > 0;
            continue;
        }
        looked_at += g->count;
        status = find(g, &filling, &found);
        const struct match *matches = (const void *)found.data;
        for (size_t i = 0; i < found.len / sizeof *matches && status == KV_OK && has_room(&filling); i++)
            status = add(&filling, g, &matches[i]);
    }
    buf_deinit(&found);
    if (status == KV_OK && store_is_faster(&filling))
        status = KV_E_AGAIN;
    for (uint32_t i = 0; status == KV_OK && i < page->count; i++)
        blob_ref(page->entries[i].row.payload);
    page->done = has_room(&filling) && at >= end;
    if (has_room(&filling) && !page->done)
        page->next = (struct cursor){.token = partition_first_token(at, ROWS_SEGMENTS)};
    return status;
}

bool rows_visible_header(const struct rows *t, struct bytes key, struct row *header)
{
    uint64_t token = key_token(key);
    const struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    *header = row_absent();
    if (at == SEGMENT_NONE)
        return g->complete;
    struct row head = held_head(g->rows[at]);
    struct bytes start = held_payload_start(g->rows[at], *segment_marks(g, at));
    *header = row_visible_header(&head, start);
    return !(*segment_marks(g, at) & MARK_UNSURE) && (start.len || !row_is_wrapped(&head));
}

/* ---- hashes */

/* Returns false at an unsure row. */
static bool hash_segment(const struct segment *g, uint32_t partition, uint32_t partitions, uint64_t *hashes)
{
    for (uint32_t i = 0; i < g->cap; i++) {
        struct blob *held = row_at(g, i);
        uint64_t token = held ? key_token(held_key(held)) : 0;
        if (!held || token_partition(token, partitions) != partition)
            continue;
        if (*segment_marks(g, i) & MARK_UNSURE)
            return false;
        hashes[token_leaf(token, partitions)] += row_digest(held_key(held), held_of(held)->stamp);
    }
    return true;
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
        if (!hash_segment(&t->segments[at], partition, partitions, hashes))
            return false;
    return true;
}

uint32_t rows_unsure(const struct rows *t, struct token_run run, struct arena *arena, struct rows_want *wants,
                     uint32_t max)
{
    uint32_t count = 0;
    for (uint32_t at = rows_segment(run.first); at <= rows_segment(run.last); at++) {
        const struct segment *g = &t->segments[at];
        for (uint32_t i = 0; g->complete && i < g->cap && count < max; i++) {
            if (!g->rows[i] || !(*segment_marks(g, i) & MARK_UNSURE))
                continue;
            wants[count] =
                (struct rows_want){.key = arena_copy(arena, held_key(g->rows[i])), .changes = g->changes};
            count += wants[count].key.data != NULL;
        }
    }
    return count;
}
