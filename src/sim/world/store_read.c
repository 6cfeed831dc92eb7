/* What a store answers without changing a row; see store.h. */
#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/key.h"
#include "model/lock.h"
#include "sim/world/store_state.h"

#define PASSED_MAX       30u /* rows without the prefix: so few that scans here end pages for it, too */
#define ORDERED_ROWS_MAX 6u  /* So few that the members' pages of a range end at different keys. */

static void read_row(const struct sim_store *st, const struct effect *e, struct event *out)
{
    const struct row *row = sim_store_row(st, e->read.key);
    out->type = EV_STORE_READ;
    out->read.op = e->op;
    out->read.status = KV_OK;
    out->read.full = st->full;
    if (gaps_has(&st->gaps, key_token(e->read.key)))
        out->read.status = KV_E_CORRUPT;
    out->read.row = row ? row_ref(row) : row_absent();
    if (e->read.stamp_only && !row_is_overlaid(&out->read.row)) {
        blob_unref(out->read.row.payload);
        out->read.row.payload = NULL;
    }
}

/* As in server/storage/engine/scan.c: a page ends before a gap, and one that would begin there is damaged. Returns the first
 * token that it may not have; 0: there is none. */
static uint64_t bound(const struct sim_store *st, const struct cursor *after, uint64_t last,
                      struct event *out)
{
    const struct token_run *gap = gaps_in(&st->gaps, (struct token_run){after->token, last});
    size_t i = table_behind(&st->rows, 0, after);
    if (gap && (i == st->rows.count || st->rows.records[i].at.token >= gap->first))
        out->page.status = KV_E_CORRUPT;
    return gap && gap->first == 0 ? 1 : gap ? gap->first : 0;
}

static void read_range(const struct sim_store *st, const struct effect *e, uint32_t limit,
                       struct page_entry *entries, struct event *out)
{
    size_t i = table_behind(&st->rows, 0, &e->range.after), bytes = 0;
    uint64_t last = e->range.until_token - 1, gap = bound(st, &e->range.after, last, out);
    out->page.next = e->range.after;
    for (uint32_t passed = 0; out->page.count < limit && passed < PASSED_MAX && bytes < SCAN_PAGE_MAX_BYTES &&
                              i < st->rows.count && st->rows.records[i].at.token <= last &&
                              (!gap || st->rows.records[i].at.token < gap);
         i++) {
        const struct record *r = &st->rows.records[i];
        out->page.next = record_cursor(r);
        if (!key_matches(r->at.key, e->range.prefix, e->range.keys)) {
            passed++;
            continue;
        }
        bytes += r->at.key.len;
        entries[out->page.count++] = (struct page_entry){
            .key = r->at.key, .row = row_visible_header(&r->row, blob_bytes(r->row.payload))};
    }
    out->page.done = (i == st->rows.count || st->rows.records[i].at.token > last) && !gap;
}

static void read_hints(const struct sim_store *st, const struct effect *e, uint32_t limit,
                       struct page_entry *entries, struct event *out)
{
    size_t i = table_behind(&st->hints, e->hints.member, &e->hints.after);
    out->page.next = e->hints.after;
    for (; out->page.count < limit && i < st->hints.count; i++) {
        const struct record *hint = &st->hints.records[i];
        if (hint->at.member != e->hints.member)
            break;
        bool unreadable = gaps_has(&st->gaps, hint->at.token);
        const struct row *row = unreadable ? NULL : sim_store_row(st, hint->at.key);
        entries[out->page.count++] = (struct page_entry){.key = hint->at.key,
                                                         .row = row ? row_ref(row) : row_absent(),
                                                         .hint = hint->stamp,
                                                         .unreadable = unreadable,
                                                         .in_gap = unreadable};
        out->page.next = record_cursor(hint);
    }
    out->page.done = i == st->hints.count || st->hints.records[i].at.member != e->hints.member;
}

static void read_rows(const struct sim_store *st, const struct effect *e, uint32_t limit,
                      struct page_entry *entries, struct event *out)
{
    size_t i = table_behind(&st->rows, 0, &e->rows.after), key_bytes = 0, bytes = 0;
    size_t limit_bytes = e->rows.limit_bytes && e->rows.limit_bytes < ROWS_PAGE_MAX_BYTES
                             ? e->rows.limit_bytes
                             : ROWS_PAGE_MAX_BYTES;
    uint64_t last = e->rows.until_token - 1; /* 0: the largest of all */
    uint64_t gap = e->rows.gaps ? 0 : bound(st, &e->rows.after, last, out);
    out->page.next = e->rows.after;
    for (uint32_t passed = 0, matched = 0;
         matched < limit && passed < PASSED_MAX && key_bytes < SCAN_PAGE_MAX_BYTES &&
         (e->rows.headers || bytes < limit_bytes) && i < st->rows.count &&
         st->rows.records[i].at.token <= last && (!gap || st->rows.records[i].at.token < gap);
         i++) {
        const struct record *r = &st->rows.records[i];
        out->page.next = record_cursor(r);
        if (!key_matches(r->at.key, e->rows.prefix, e->rows.keys)) {
            passed++;
            continue;
        }
        key_bytes += r->at.key.len;
        bytes += r->at.key.len + ROW_HEADER_BYTES + blob_bytes(r->row.payload).len;
        matched++;
        if (!row_filter_passes(e->rows.filter, &r->row))
            continue;
        struct page_entry *entry = &entries[out->page.count++];
        *entry = (struct page_entry){.key = r->at.key, .row = r->row};
        entry->row.payload = e->rows.headers || !r->row.payload ? NULL : blob_ref(r->row.payload);
    }
    out->page.done = (i == st->rows.count || st->rows.records[i].at.token > last) && !gap;
}

static uint32_t page_limit(uint32_t asked)
{
    return asked && asked < SCAN_PAGE_MAX ? asked : SCAN_PAGE_MAX;
}

static void read_page(const struct sim_store *st, const struct effect *e, struct arena *arena,
                      struct event *out)
{
    uint32_t limit = page_limit(e->type == EF_STORE_RANGE   ? e->range.limit
                                : e->type == EF_STORE_HINTS ? e->hints.limit
                                                            : e->rows.limit);
    struct page_entry *entries = must(arena_alloc(arena, limit * sizeof *entries));
    out->type = EV_STORE_PAGE;
    out->page.op = e->op;
    out->page.entries = entries;
    out->page.omitted_hlc = 0;
    if (e->type == EF_STORE_RANGE)
        read_range(st, e, limit, entries, out);
    else if (e->type == EF_STORE_HINTS)
        read_hints(st, e, limit, entries, out);
    else
        read_rows(st, e, limit, entries, out);
}

/* Like the real store without an index, this offers all rows. */
static void read_ordered(const struct sim_store *st, const struct effect *e, struct arena *arena,
                         struct event *out)
{
    struct range_page page;
    range_page_init(&page, &e->ordered);
    page.rows_max = ORDERED_ROWS_MAX;
    for (size_t i = 0; i < st->rows.count; i++) {
        const struct record *r = &st->rows.records[i];
        struct row header = row_visible_header(&r->row, blob_bytes(r->row.payload));
        KV_ASSERT(collection_is_page_key(r->at.key) || range_page_offer(&page, r->at.key, &header) == KV_OK);
    }
    range_page_finish(&page, st->gaps.count ? KV_E_CORRUPT : KV_OK, arena, out);
    out->page.op = e->op;
    range_page_deinit(&page);
}

static void read_has(const struct sim_store *st, const struct effect *e, struct arena *arena,
                     struct event *out)
{
    struct store_has *has = must(arena_alloc(arena, e->has.count * sizeof *has));
    out->type = EV_STORE_HAS;
    out->has.status = KV_OK;
    for (uint32_t i = 0; i < e->has.count; i++) {
        if (gaps_has(&st->gaps, key_token(e->has.keys[i])))
            out->has.status = KV_E_CORRUPT;
        const struct row *row = sim_store_row(st, e->has.keys[i]);
        has[i] = (struct store_has){.row = row ? row->stamp : (struct stamp){0, 0},
                                    .hinted = is_hinted(st, e->has.keys[i]),
                                    .locked = row && row_is_locked(row)};
    }
    out->has.op = e->op;
    out->has.count = e->has.count;
    out->has.keys = has;
}

/* The hashes are made anew from the rows each time, so no crash can make them wrong. As with the real store,
 * the first question only tells it Q. */
static void read_tree(struct sim_store *st, const struct effect *e, struct arena *arena, struct event *out)
{
    uint32_t partition = e->tree.partition, partitions = e->tree.partitions;
    uint64_t *hashes = must(arena_alloc(arena, TREE_LEAVES * sizeof *hashes));
    memset(hashes, 0, TREE_LEAVES * sizeof *hashes);
    struct cursor first = {.token = partition_first_token(partition, partitions)};
    for (size_t i = table_behind(&st->rows, 0, &first); i < st->rows.count; i++) {
        const struct record *r = &st->rows.records[i];
        if (token_partition(r->at.token, partitions) != partition)
            break;
        hashes[token_leaf(r->at.token, partitions)] += row_digest(r->at.key, r->row.stamp);
    }
    out->type = EV_STORE_TREE;
    out->tree.op = e->op;
    out->tree.status = st->partitions == partitions ? KV_OK : st->partitions ? KV_E_INVALID : KV_E_AGAIN;
    out->tree.partition = partition;
    out->tree.gaps = gaps_in(&st->gaps, partitions_run(partition, partition, partitions)) != NULL;
    out->tree.hashes = hashes;
    if (!st->partitions)
        st->partitions = partitions;
}

static void read_totals(const struct sim_store *st, const struct effect *e, struct arena *arena,
                        struct event *out)
{
    struct hint_total *totals = must(arena_alloc(arena, (st->hints.count + 1) * sizeof *totals));
    struct hint_total *t = NULL;
    for (size_t i = 0; i < st->hints.count; i++) {
        const struct record *hint = &st->hints.records[i];
        if (!t || t->member != hint->at.member) {
            t = &totals[out->totals.count++];
            *t = (struct hint_total){.member = hint->at.member};
        }
        t->count++;
        t->bytes += hint->bytes;
    }
    out->type = EV_STORE_TOTALS;
    out->totals.op = e->op;
    out->totals.members = totals;
}

void store_look(struct sim_store *st, const struct effect *e, struct arena *arena, struct event *out)
{
    switch (e->type) {
    case EF_STORE_READ: read_row(st, e, out); break;
    case EF_STORE_HAS: read_has(st, e, arena, out); break;
    case EF_STORE_TREE: read_tree(st, e, arena, out); break;
    case EF_STORE_TOTALS: read_totals(st, e, arena, out); break;
    case EF_STORE_ORDERED: read_ordered(st, e, arena, out); break;
    default: read_page(st, e, arena, out);
    }
}
