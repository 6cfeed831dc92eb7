/* Pages of a range in byte order, for a store whose keys are not sorted in memory (server/storage/thread/ordering.h).
 *
 * The index has one sorted run for each bucket, so a page costs a seek in every bucket, and a level costs that for each entry.
 * Without an index, the page is selected from all rows. */
#include "server/storage/engine/engine.h"

#include "model/causal/flatten.h"

#define SLICE_ROWS  32768U
#define SLICE_BYTES (8U << 20)

/* ---- All keys, in slices */

struct slicing {
    struct key_pass *pass;
    store_visit *visit;
    void *arg;
    size_t rows, bytes;
};

static int visit_in_slice(void *arg, uint64_t token, const struct packed_row *row)
{
    struct slicing *s = arg;
    bool is_new_token = token != s->pass->token;
    s->pass->token = token;
    if (is_new_token && (s->rows >= SLICE_ROWS || s->bytes >= SLICE_BYTES))
        return KV_E_AGAIN;
    s->rows++;
    s->bytes += row->key.len + row->payload.len;
    return collection_is_page_key(row->key) ? KV_OK : s->visit(s->arg, token, row);
}

static bool has_gap(struct store *s)
{
    return store_has_gap(s, (struct token_run){0, UINT64_MAX});
}

int store_pass_keys(struct store *s, struct key_pass *pass, store_visit *visit, void *arg)
{
    struct slicing slicing = {.pass = pass, .visit = visit, .arg = arg};
    if (has_gap(s))
        return KV_E_CORRUPT;
    return store_each_key(s, (struct token_run){pass->token, UINT64_MAX}, 0, visit_in_slice, &slicing);
}

static int offer_row(void *page, uint64_t token, const struct packed_row *row)
{
    (void)token;
    struct row header = row_visible_header(&row->row, row->payload);
    return range_page_offer(page, row->key, &header);
}

static int fill_from_tables(struct store *s, struct range_page *page)
{
    struct key_pass pass = {0};
    int status;
    do
        status = store_pass_keys(s, &pass, offer_row, page);
    while (status == KV_E_AGAIN);
    return status;
}

/* ---- The index */

static void seek(struct walk *w, uint64_t token, const struct key_range *range)
{
    struct engine_key k;
    if (range->reverse) /* Pages follow the users' keys in a bucket. */
        index_key(&k, token, range->to.len == 0, range->to);
    else
        index_key(&k, token, false, range->from);
    (range->reverse ? walk_seek_before : walk_seek)(w, engine_key_bytes(&k));
}

/* The header is absent if the row has been deleted meanwhile. */
static int header_of(struct store *s, struct cursor at, struct bytes entry, struct row *header)
{
    struct buf storage = {0};
    struct row head = row_absent();
    int status = index_resolve(s, at, 0, &entry, &storage);
    if (status == KV_OK && entry.len)
        status = row_decode_header(entry, &head);
    *header = row_is_absent(&head) ? head
                                   : row_visible_header(&head, bytes_of(entry.data + ROW_HEADER_BYTES,
                                                                        entry.len - ROW_HEADER_BYTES));
    buf_deinit(&storage);
    return status;
}

static int fill_from_bucket(struct store *s, uint64_t token, struct range_page *page)
{
    struct engine_key head, end, from;
    struct key_range rest = page->wanted;
    struct key_bound passed;
    struct walk w;
    int status = KV_OK;
    index_key(&head, token, false, (struct bytes){0});
    index_key(&from, token, false, rest.from);
    index_key(&end, token, rest.to.len == 0, rest.to);
    walk_begin_as(&w, s, FAMILY_INDEX, engine_key_bytes(rest.reverse ? &end : &from), engine_key_bytes(&end),
                  WALK_NO_GATE | WALK_CACHED);
    if (rest.reverse)
        seek(&w, token, &rest);
    while (walk_valid(&w) && bytes_starts_with(walk_key(&w), engine_key_bytes(&head))) {
        struct cursor at = index_cursor(walk_key(&w));
        struct row header;
        if (!key_range_has(&rest, at.key) || (status = header_of(s, at, walk_value(&w), &header)) != KV_OK ||
            (status = range_page_offer(page, at.key, &header)) != KV_OK ||
            !range_page_rest(page, at.key, &header, &passed, &rest))
            break;
        if (key_range_level(&rest, at.key).len && !row_is_dead(&header, page->live_hlc))
            seek(&w, token, &rest);
        else
            (rest.reverse ? walk_previous : walk_next)(&w);
    }
    int walked = walk_end(&w);
    return status == KV_OK ? walked : status;
}

/* KV_E_NOT_FOUND: there is no index, or it was dropped between two buckets. */
static int fill_from_index(struct store *s, struct range_page *page)
{
    int status = KV_OK;
    for (uint32_t bucket = 0; bucket < INDEX_BUCKETS && status == KV_OK; bucket++) {
        pthread_rwlock_rdlock(&s->gate);
        status = index_is_usable(s) ? fill_from_bucket(s, partition_first_token(bucket, INDEX_BUCKETS), page)
                                    : KV_E_NOT_FOUND;
        pthread_rwlock_unlock(&s->gate);
    }
    return status;
}

/* If the index cannot be read, the tables still can. */
int store_fill_range(struct store *s, struct range_page *page)
{
    if (key_range_is_empty(&page->wanted))
        return KV_OK;
    int status = fill_from_index(s, page) == KV_OK ? KV_OK : fill_from_tables(s, page);
    return has_gap(s) ? KV_E_CORRUPT : status;
}

int store_read_visible(struct store *s, struct bytes key, enum store_tier tier, struct row *header)
{
    struct row row;
    int status = store_read(s, key, tier, true, &row);
    if (status == KV_OK && row_is_wrapped(&row) && !row.payload)
        status = store_read(s, key, tier, false, &row);
    *header = row_visible_header(&row, blob_bytes(row.payload));
    row_release(&row);
    return status;
}
