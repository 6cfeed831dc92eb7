/* Pages of rows in token order. A page is bounded by what was looked at, too, not only by what was found: a scan
 * for a rare prefix answers in time and says how far it got. */
#include "server/storage/engine/engine.h"

#include "model/causal/flatten.h"

/* Headers are wanted, but the engine reads whole rows: bounds the disk's work for a page of large values. */
#define PAGE_READ_MAX_BYTES (8u << 20)

#define EACH_KEY_ROWS 32768u /* About this many rows are visited before `visit` ends a walk. */

struct page {
    struct store_run run;
    bool unwraps; /* The entries are the headers of the visible rows. */
    struct arena *arena;
    struct engine_key last; /* looked at; a copy, because the walk moves on */
    struct page_entry *entries;
    uint32_t count;
    uint32_t looked_at;
    uint64_t key_bytes; /* of those with the prefix */
    uint64_t row_bytes; /* likewise */
    uint64_t read_bytes;
};

static bool page_full(const struct page *p)
{
    return p->count >= p->run.limit || p->looked_at >= STORE_LOOK_MAX ||
           p->key_bytes >= SCAN_PAGE_MAX_BYTES || p->read_bytes >= PAGE_READ_MAX_BYTES ||
           (!p->run.headers && p->key_bytes + p->row_bytes >= p->run.limit_bytes);
}

/* Looks at the next row, which is encoded. */
static int page_take(struct page *p, struct cursor at, struct bytes value)
{
    data_key(&p->last, at.token, at.key);
    p->looked_at++;
    p->read_bytes += value.len;
    if (!key_matches(at.key, p->run.prefix, p->run.keys))
        return KV_OK;
    struct row head;
    if (p->run.filter.kind != FILTER_NONE && row_decode_header(value, &head) == KV_OK &&
        !row_filter_passes(p->run.filter, &head))
        return KV_OK;
    p->key_bytes += at.key.len;
    p->row_bytes += value.len;

    struct page_entry *entry = &p->entries[p->count];
    *entry = (struct page_entry){.key = arena_copy(p->arena, at.key)};
    if (!entry->key.data)
        return KV_E_NO_MEMORY;
    int status = p->run.headers ? row_decode_header(value, &entry->row) : row_decode(value, &entry->row);
    if (status != KV_OK)
        return status;
    if (p->unwraps)
        entry->row = row_visible_header(
            &entry->row, bytes_of(value.data + ROW_HEADER_BYTES, value.len - ROW_HEADER_BYTES));
    p->count++;
    return KV_OK;
}

/* The last key looked at, or where the page began when there was none. */
static int page_end(const struct page *p, struct cursor *next)
{
    struct cursor at = p->run.after;
    if (p->looked_at) {
        bool ours = engine_key_split(engine_key_bytes(&p->last), 0, &at);
        KV_ASSERT(ours);
    }
    struct bytes kept = arena_copy(p->arena, at.key);
    if (at.key.len && !kept.data)
        return KV_E_NO_MEMORY;
    *next = (struct cursor){at.token, kept};
    return KV_OK;
}

/* Whether the walk has come to a gap: what follows is not all there is. */
static bool at_gap(const struct walk *w, const struct token_run *gap)
{
    return gap && (!walk_valid(w) || be64_get(walk_key(w).data) >= gap->first);
}

static int page_fill(struct page *p, struct store *s, struct cursor *next, bool *done)
{
    struct engine_key from, to = {.len = 0};
    data_key(&from, p->run.after.token, p->run.after.key);
    engine_key_successor(&from);
    if (p->run.until_token)
        engine_key_append_token(&to, p->run.until_token);
    struct walk w;
    int status = KV_OK;
    walk_begin(&w, s, FAMILY_DATA, engine_key_bytes(&from), engine_key_bytes(&to));
    struct token_run run = {p->run.after.token, p->run.until_token - 1}; /* until 0: to the end */
    const struct token_run *gap = p->run.gaps ? NULL : gaps_in(&s->gaps, run);
    for (; walk_valid(&w) && status == KV_OK && !page_full(p) && !at_gap(&w, gap); walk_next(&w)) {
        struct cursor at;
        status = engine_key_split(walk_key(&w), 0, &at) ? page_take(p, at, walk_value(&w)) : KV_E_CORRUPT;
    }
    if (status == KV_OK && p->looked_at == 0 && at_gap(&w, gap))
        status = KV_E_CORRUPT;
    *done = !walk_valid(&w) && !gap;
    int walked = walk_end(&w);
    if (status == KV_OK)
        status = walked;
    return status == KV_OK ? page_end(p, next) : status;
}

static int take_listed(void *page, struct cursor at, struct bytes row)
{
    int status = page_take(page, at, row);
    return status == KV_OK && page_full(page) ? KV_E_AGAIN : status;
}

static int page_fill_from_index(struct page *p, struct store *s, struct cursor *next, bool *done)
{
    struct index_listing listing = {
        .run = &p->run, .value_max = p->run.headers ? 0 : SIZE_MAX, .visit = take_listed, .arg = p};
    int status = index_list(s, &listing);
    *p->run.omitted_hlc = listing.omitted_hlc;
    if (status == KV_E_NOT_FOUND)
        return page_fill(p, s, next, done);
    if (status != KV_OK && status != KV_E_AGAIN)
        return status;
    *done = status == KV_OK && listing.last == p->run.until_token - 1;
    if (*done || status == KV_E_AGAIN)
        return page_end(p, next);
    *next = (struct cursor){.token = listing.last + 1};
    return KV_OK;
}

static int read_page(struct page *p, struct store *s, struct page_entry **entries, uint32_t *count,
                     struct cursor *next, bool *done)
{
    *entries = NULL;
    *count = 0;
    *next = p->run.after;
    *done = false;
    if (p->run.after.key.len > KEY_MAX_BYTES)
        return KV_E_INVALID;
    if (p->run.limit == 0 || p->run.limit > SCAN_PAGE_MAX)
        p->run.limit = SCAN_PAGE_MAX;
    if (p->run.limit_bytes == 0 || p->run.limit_bytes > ROWS_PAGE_MAX_BYTES)
        p->run.limit_bytes = ROWS_PAGE_MAX_BYTES;
    p->entries = arena_alloc(p->arena, p->run.limit * sizeof *p->entries);
    if (!p->entries)
        return KV_E_NO_MEMORY;
    bool at_end = false;
    int status = (p->run.omitted_hlc ? page_fill_from_index : page_fill)(p, s, next, &at_end);
    if (status != KV_OK) {
        *next = p->run.after;
        for (uint32_t i = 0; i < p->count; i++)
            row_release(&p->entries[i].row);
        return status;
    }
    *entries = p->entries;
    *count = p->count;
    *done = at_end;
    return KV_OK;
}

int store_range(struct store *s, const struct store_run *run, struct arena *arena,
                struct page_entry **entries, uint32_t *count, struct cursor *next, bool *done)
{
    struct page page = {.run = *run, .unwraps = true, .arena = arena};
    page.run.headers = true;
    return read_page(&page, s, entries, count, next, done);
}

int store_rows(struct store *s, const struct store_run *run, struct arena *arena, struct page_entry **entries,
               uint32_t *count, struct cursor *next, bool *done)
{
    struct page page = {.run = *run, .arena = arena};
    return read_page(&page, s, entries, count, next, done);
}

static int visit_row(const struct walk *w, store_visit *visit, void *arg)
{
    struct bytes value = walk_value(w);
    struct cursor at;
    struct packed_row row;
    if (!engine_key_split(walk_key(w), 0, &at) || row_peek(value, &row.row) != KV_OK)
        return KV_E_CORRUPT;
    row.key = at.key;
    row.payload = bytes_of(value.data + ROW_HEADER_BYTES, value.len - ROW_HEADER_BYTES);
    return visit(arg, at.token, &row);
}

int store_each(struct store *s, struct token_run run, store_visit *visit, void *arg)
{
    struct engine_key from = {.len = 0}, to = {.len = 0};
    struct walk w;
    int status = KV_OK;
    engine_key_append_token(&from, run.first);
    if (run.last < UINT64_MAX)
        engine_key_append_token(&to, run.last + 1);
    walk_begin_as(&w, s, FAMILY_DATA, engine_key_bytes(&from), engine_key_bytes(&to), WALK_LONG);
    const struct token_run *gap = gaps_in(&s->gaps, run);
    for (; walk_valid(&w) && status == KV_OK && !at_gap(&w, gap); walk_next(&w))
        status = visit_row(&w, visit, arg);
    int walked = walk_end(&w);
    return status != KV_OK ? status : gap ? KV_E_CORRUPT : walked;
}

struct visitor {
    store_visit *visit;
    void *arg;
};

static int visit_listed(void *arg, struct cursor at, struct bytes value)
{
    const struct visitor *v = arg;
    struct packed_row row = {
        .key = at.key, .payload = bytes_of(value.data + ROW_HEADER_BYTES, value.len - ROW_HEADER_BYTES)};
    int status = row_decode_header(value, &row.row);
    return status == KV_OK ? v->visit(v->arg, at.token, &row) : status;
}

int store_each_key(struct store *s, struct token_run run, size_t value_max, store_visit *visit, void *arg)
{
    struct visitor visitor = {visit, arg};
    struct store_run rest = {.after.token = run.first, .until_token = run.last + 1, .limit = EACH_KEY_ROWS};
    struct index_listing listing = {
        .run = &rest, .value_max = value_max, .visit = visit_listed, .arg = &visitor};
    int status;
    while ((status = index_list(s, &listing)) == KV_OK && listing.last != run.last)
        rest.after.token = listing.last + 1;
    run.first = rest.after.token;
    return status == KV_E_NOT_FOUND ? store_each(s, run, visit, arg) : status;
}
