/* See rows.h. */
#include "server/storage/cache/rows.h"

#include <stdlib.h>

#include "base/mutant.h"
#include "base/number.h"
#include "kv_error.h"
#include "model/causal/causal.h"

int rows_init(struct rows *t)
{
    *t = (struct rows){.segments = calloc(ROWS_SEGMENTS, sizeof *t->segments)};
    return t->segments ? KV_OK : KV_E_NO_MEMORY;
}

void rows_deinit(struct rows *t)
{
    for (uint32_t i = 0; t->segments && i < ROWS_SEGMENTS; i++)
        segment_clear(&t->segments[i]);
    free(t->segments);
    t->segments = NULL;
    key_filter_destroy(t->filter);
    t->filter = NULL;
}

/* Around each change of a segment. */
static void count_out(struct rows *t, const struct segment *g)
{
    t->bytes -= g->bytes;
    t->value_bytes -= g->value_bytes;
    t->count -= g->count;
    t->pages -= g->pages;
    t->complete -= g->complete;
    t->stripped -= g->stripped;
}

static void count_in(struct rows *t, const struct segment *g)
{
    t->bytes += g->bytes;
    t->value_bytes += g->value_bytes;
    t->count += g->count;
    t->pages += g->pages;
    t->complete += g->complete;
    t->stripped += g->stripped;
}

static void forget(struct rows *t, struct segment *g)
{
    count_out(t, g);
    segment_clear(g);
    count_in(t, g);
    g->changes++;
    g->spoiled = true;
    MUTANT(filter_survives_forgetting, return );
    g->coverage = COVERAGE_NONE;
}

/* ---- The filter of keys */

static size_t filter_share(const struct rows *t)
{
    return (size_t)min_u64(t->limit_bytes / ROWS_FILTER_SHARE, ROWS_FILTER_MAX_BYTES);
}

/* Returns whether there is a filter. */
static bool make_filter(struct rows *t)
{
    if (!t->filter) {
        t->filter = key_filter_create(filter_share(t));
        t->bytes += key_filter_bytes(t->filter);
    }
    return t->filter != NULL;
}

static void drop_filter(struct rows *t)
{
    if (!t->filter)
        return;
    t->bytes -= key_filter_bytes(t->filter);
    key_filter_destroy(t->filter);
    t->filter = NULL;
    for (uint32_t i = 0; i < ROWS_SEGMENTS; i++) {
        MUTANT(filter_inherits_pass, if (t->segments[i].coverage == COVERAGE_PENDING) continue);
        t->segments[i].coverage = COVERAGE_NONE;
    }
}

static void add_to_filter(struct rows *t, uint64_t token)
{
    if (t->filter)
        key_filter_add(t->filter, token);
}

/* For a key that the segment does not hold. */
static bool is_absent(const struct rows *t, const struct segment *g, uint64_t token)
{
    MUTANT(filter_used_half_filled, if (g->coverage == COVERAGE_PENDING) return !key_filter_may_have(t->filter, token));
    return g->complete || (g->coverage == COVERAGE_FULL && !key_filter_may_have(t->filter, token));
}

/* Call this before a segment loses rows. */
static void cover(struct rows *t, struct segment *g)
{
    if (!g->complete || g->coverage == COVERAGE_FULL || !make_filter(t))
        return;
    for (uint32_t i = 0; i < g->cap; i++)
        if (g->rows[i])
            key_filter_add(t->filter, key_token(held_key(g->rows[i])));
    g->coverage = COVERAGE_FULL;
}

/* Returns whether any segment has changed. */
static bool change_coverage(struct rows *t, enum filter_coverage from, enum filter_coverage to)
{
    bool changed = false;
    for (struct segment *g = t->segments; g < t->segments + ROWS_SEGMENTS; g++) {
        if (g->coverage == from) {
            g->coverage = to;
            changed = true;
        }
    }
    return changed;
}

/* A Bloom filter can neither grow nor forget deleted keys, so the pass fills a new one if the old one is crowded. */
struct key_filter *rows_filter_begin(struct rows *t)
{
    if (t->filter && key_filter_is_crowded(t->filter))
        drop_filter(t);
    if (!t->keys_need_bytes || !make_filter(t))
        return NULL;
    if (!change_coverage(t, COVERAGE_NONE, COVERAGE_PENDING))
        return NULL;
    struct key_filter *found = key_filter_create(key_filter_bytes(t->filter));
    if (!found)
        (void)change_coverage(t, COVERAGE_PENDING, COVERAGE_NONE);
    return found;
}

/* No segment is pending if the filter was dropped during the pass. */
void rows_filter_end(struct rows *t, struct key_filter *found, bool saw_all)
{
    MUTANT(filter_trusts_failed_pass, saw_all = true);
    if (found && change_coverage(t, COVERAGE_PENDING, saw_all ? COVERAGE_FULL : COVERAGE_NONE) && saw_all)
        key_filter_merge(t->filter, found);
    key_filter_destroy(found);
}

/* ---- Reads and writes */

static size_t payload_max(const struct rows *t)
{
    return t->limit_bytes / ROWS_LARGE_SHARE;
}

/* Puts a row into its place, or into a new one. */
static void keep(struct rows *t, struct segment *g, uint32_t at, const struct keyed_row *v,
                 uint32_t more_marks)
{
    uint32_t marks;
    struct blob *held = held_create(v, payload_max(t), &marks);
    int status = held ? KV_OK : KV_E_NO_MEMORY;
    count_out(t, g);
    if (held && at != SEGMENT_NONE)
        segment_replace(g, at, held, marks | more_marks);
    else if (held)
        status = segment_add(g, key_token(v->key), held, marks | more_marks);
    count_in(t, g);
    if (status != KV_OK)
        forget(t, g); /* what is missing here must not be taken for absent */
}

bool rows_get(struct rows *t, struct bytes key, bool stamp_only, struct row *out)
{
    uint64_t token = key_token(key);
    struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    *out = row_absent();
    if (at == SEGMENT_NONE)
        return is_absent(t, g, token);
    uint32_t *marks = segment_marks(g, at);
    if (*marks & MARK_UNSURE || (*marks & MARK_BARE && !stamp_only))
        return false;
    *marks |= MARK_USED;
    *out = held_head(g->rows[at]);
    if (!stamp_only)
        out->payload = blob_ref(held_payload(g->rows[at], *marks));
    return true;
}

bool rows_peek(const struct rows *t, struct bytes key, struct row *head)
{
    uint64_t token = key_token(key);
    const struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    *head = at == SEGMENT_NONE ? row_absent() : held_head(g->rows[at]);
    return at == SEGMENT_NONE ? g->complete : !(*segment_marks(g, at) & MARK_UNSURE);
}

/* Each step needs what the one before has brought. */
void rows_expect(const struct rows *t, const uint64_t *tokens, uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        __builtin_prefetch(&t->segments[rows_segment(tokens[i])]);
    for (uint32_t i = 0; t->filter && i < count; i++)
        key_filter_prefetch(t->filter, tokens[i]);
    for (uint32_t i = 0; i < count; i++)
        segment_expect_place(&t->segments[rows_segment(tokens[i])], tokens[i]);
    for (uint32_t i = 0; i < count; i++)
        segment_expect_row(&t->segments[rows_segment(tokens[i])], tokens[i]);
}

bool rows_has(const struct rows *t, struct bytes key)
{
    uint64_t token = key_token(key);
    return segment_find(&t->segments[rows_segment(token)], token, key) != SEGMENT_NONE;
}

uint32_t rows_changes(const struct rows *t, struct bytes key)
{
    return t->segments[rows_segment(key_token(key))].changes;
}

/* Whether this is the value that a bare row lacks, or at least its visible header. */
static bool completes(const struct rows *t, const struct segment *g, uint32_t at, const struct keyed_row *v)
{
    return *segment_marks(g, at) & MARK_BARE && v->payload.len > 0 &&
           (v->payload.len <= payload_max(t) || held_stub_bytes(v->row, v->payload.len) > g->rows[at]->len) &&
           stamp_cmp(held_of(g->rows[at])->stamp, v->row->stamp) == 0;
}

void rows_fill(struct rows *t, struct bytes key, const struct row *row, uint32_t changes)
{
    uint64_t token = key_token(key);
    struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    struct keyed_row v = keyed_row_of(key, row);
    bool known = at != SEGMENT_NONE && !(*segment_marks(g, at) & MARK_UNSURE);
    /* A complete segment holds no absent rows. The deletion that the read has seen is about to be reported. */
    bool has_place = !g->complete || (at != SEGMENT_NONE && !row_is_absent(row));
    if (!row_is_absent(row)) /* The write that the read has seen may not have been reported yet. */
        add_to_filter(t, token);
    if (known ? completes(t, g, at, &v) : has_place && g->changes == changes)
        keep(t, g, at, &v, MARK_USED);
}

static bool is_loading(const struct rows *t, uint32_t segment)
{
    return segment >= t->loading_from && segment < t->loading_to;
}

static struct keyed_row row_at(const struct segment *g, uint32_t at, struct row *head)
{
    struct blob *held = g->rows[at];
    *head = held_head(held);
    head->payload = held_payload(held, *segment_marks(g, at));
    return keyed_row_of(held_key(held), head);
}

/* KV_E_AGAIN: a payload is on disk only. KV_E_NO_MEMORY. */
static int merge(struct keyed_row a, struct keyed_row b, enum merge_result *result, struct row *merged)
{
    *result = MERGE_FIRST;
    if (a.row->kind == b.row->kind && stamp_cmp(a.row->stamp, b.row->stamp) == 0)
        return KV_OK;
    if ((row_is_mergeable(a.row) || row_is_mergeable(b.row)) &&
        (keyed_row_is_bare(&a) || keyed_row_is_bare(&b)))
        return KV_E_AGAIN;
    return causal_merge((struct row_view){*a.row, a.payload}, (struct row_view){*b.row, b.payload}, result,
                        merged);
}

static void remove_row(struct rows *t, struct segment *g, uint32_t at)
{
    count_out(t, g);
    segment_remove(g, at);
    segment_fit(g); /* Otherwise the index would keep the size of a burst of keys. */
    count_in(t, g);
}

static void merge_written(struct rows *t, struct segment *g, uint32_t at, struct keyed_row v)
{
    struct row head, merged = row_absent();
    enum merge_result result;
    if (merge(row_at(g, at, &head), v, &result, &merged) != KV_OK) {
        g->spoiled = true;
        if (g->complete)
            *segment_marks(g, at) |= MARK_UNSURE; /* Without its row, the key would read as absent. */
        else
            remove_row(t, g, at);
        return;
    }
    if (result == MERGE_NEW)
        v = keyed_row_of(v.key, &merged);
    *segment_marks(g, at) |= MARK_USED; /* The next write needs the payload too. */
    if (result != MERGE_FIRST && !held_overwrite(g->rows[at], *segment_marks(g, at), &v))
        keep(t, g, at, &v, *segment_marks(g, at) & (MARK_USED | MARK_UNSURE));
    row_release(&merged);
}

void rows_written(struct rows *t, struct keyed_row v)
{
    uint64_t token = key_token(v.key);
    uint32_t number = rows_segment(token), marks = MARK_USED;
    struct segment *g = &t->segments[number];
    uint32_t at = segment_find(g, token, v.key);
    MUTANT(filter_misses_write, if (at == SEGMENT_NONE && !g->complete && !is_loading(t, number)) return );
    add_to_filter(t, token);
    g->changes++;
    if (at != SEGMENT_NONE) {
        struct row there = held_head(g->rows[at]);
        if (!rows_merge_by_stamp(&there, v.row)) {
            merge_written(t, g, at, v);
            return;
        }
        if (g->stripped && *segment_marks(g, at) & MARK_BARE)
            keyed_row_strip(&v); /* the key was not read lately, so its new value stays on disk too */
        if (!row_wins(v.row, &there) || held_overwrite(g->rows[at], *segment_marks(g, at), &v))
            return;
        marks = *segment_marks(g, at) & (MARK_USED | MARK_UNSURE);
    } else if (!g->complete) {
        if (!is_loading(t, number))
            return; /* the store may have a newer one */
        marks = MARK_UNSURE;
    }
    keep(t, g, at, &v, marks);
}

void rows_deleted(struct rows *t, struct bytes key, struct stamp stamp)
{
    uint64_t token = key_token(key);
    struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    g->changes++;
    g->spoiled = true;
    if (at == SEGMENT_NONE)
        return;
    struct row there = held_head(g->rows[at]);
    if (row_is_mergeable(&there) || *segment_marks(g, at) & MARK_UNSURE || stamp_cmp(there.stamp, stamp) <= 0)
        remove_row(t, g, at);
}

void rows_expired(struct rows *t, struct bytes key, const struct row *tombstone)
{
    uint64_t token = key_token(key);
    struct segment *g = &t->segments[rows_segment(token)];
    uint32_t at = segment_find(g, token, key);
    struct keyed_row v = keyed_row_of(key, tombstone);
    g->changes++;
    g->spoiled = true; /* A load may have read the payload. */
    if (at != SEGMENT_NONE && stamp_cmp(held_of(g->rows[at])->stamp, tombstone->stamp) == 0)
        keep(t, g, at, &v, *segment_marks(g, at) & MARK_UNSURE);
}

void rows_forget(struct rows *t, struct token_run run)
{
    for (uint32_t i = rows_segment(run.first); i <= rows_segment(run.last); i++)
        forget(t, &t->segments[i]);
}

/* Keys that have outgrown their share are given up until there is clearly more memory or a count finds fewer of them.
 * Otherwise the store would be read over and over. */
static bool keys_fit(struct rows *t)
{
    size_t share = t->limit_bytes - t->limit_bytes / 4;
    size_t keys = t->bytes - t->value_bytes - key_filter_bytes(t->filter);
    if (t->keys_need_bytes <= share && keys > share)
        t->keys_need_bytes = keys + keys / 8;
    return t->keys_need_bytes <= share;
}

void rows_keys_counted(struct rows *t, uint64_t count, size_t bytes)
{
    size_t need_bytes = bytes + segments_index_bytes(count, ROWS_SEGMENTS);
    if (need_bytes < t->keys_need_bytes)
        t->keys_need_bytes = need_bytes;
}

bool rows_sweep(struct rows *t)
{
    if (key_filter_bytes(t->filter) > 2 * filter_share(t)) /* The limit has fallen. */
        drop_filter(t);
    for (uint32_t i = 0; i < ROWS_SWEEP_SEGMENTS && t->bytes > t->limit_bytes; i++) {
        struct segment *g = &t->segments[t->hand];
        t->hand = (t->hand + 1) % ROWS_SEGMENTS;
        bool strips = keys_fit(t);
        uint32_t before = g->count;
        if (!strips)
            cover(t, g);
        count_out(t, g);
        (strips ? segment_strip : segment_sweep)(g);
        g->spoiled |= g->count < before; /* what went may be newer than what is being read */
        count_in(t, g);
    }
    return t->bytes > t->limit_bytes;
}

/* ---- reading segments whole */

/* Some memory stays for what is read by itself: where not all fits, that is what matters. */
static size_t room(const struct rows *t)
{
    size_t limit = t->limit_bytes - t->limit_bytes / 16;
    return limit > t->bytes ? limit - t->bytes : 0;
}

static bool is_wanted(const struct rows *t, uint32_t segment)
{
    const struct segment *g = &t->segments[segment];
    return !g->complete || (g->stripped && room(t) > t->limit_bytes / 16);
}

/* SEGMENT_NONE: the round is over. */
static uint32_t next_in_round(struct rows *t)
{
    while (t->next < ROWS_SEGMENTS && !is_wanted(t, t->next))
        t->next++;
    if (t->next < ROWS_SEGMENTS)
        return t->next;
    t->next = 0;
    return SEGMENT_NONE;
}

bool rows_load_begin(struct rows *t, struct rows_load *load, uint32_t awaited)
{
    uint32_t from = awaited != SEGMENT_NONE ? awaited : next_in_round(t), to = from;
    if (from == SEGMENT_NONE)
        return false;
    load->strips = !t->limit_grows && keys_fit(t);
    if (!load->strips && room(t) == 0)
        return false;
    while (to < ROWS_SEGMENTS && to - from < ROWS_LOAD_SEGMENTS && is_wanted(t, to))
        t->segments[to++].spoiled = false;
    load->from = t->loading_from = from;
    load->to = t->loading_to = to;
    load->room_bytes = room(t);
    load->payload_max = payload_max(t);
    load->bytes = load->read_bytes = load->count = 0;
    load->last = NULL;
    memset(load->segments, 0, (to - load->from) * sizeof *load->segments);
    return true;
}

struct token_run rows_load_run(const struct rows_load *load)
{
    return (struct token_run){partition_first_token(load->from, ROWS_SEGMENTS),
                              partition_first_token(load->to, ROWS_SEGMENTS) - 1};
}

size_t rows_load_value_max(const struct rows_load *load)
{
    return load->room_bytes ? load->payload_max : 0;
}

/* Neighbours have about as many rows, unless this node is no home of one. So an index is made at once as large as the
 * one before, instead of growing some twenty times. */
static void load_enter(struct rows_load *load, struct segment *g)
{
    struct segment *before = load->last;
    load->last = g;
    if (!before)
        return;
    load->bytes -= before->bytes;
    segment_fit(before);
    load->bytes += before->bytes;
    segment_reserve(g, before->count);
}

int rows_load_add(struct rows_load *load, uint64_t token, struct keyed_row v)
{
    struct segment *g = &load->segments[rows_segment(token) - load->from];
    if (g != load->last && (load->count >= ROWS_LOAD_ROWS || load->read_bytes >= ROWS_LOAD_BYTES))
        return KV_E_AGAIN;
    size_t had_bytes = g->bytes;
    if (g != load->last)
        load_enter(load, g);
    load->read_bytes += v.key.len + v.payload.len;
    if (load->strips && load->bytes >= load->room_bytes)
        keyed_row_strip(&v);
    g->stripped |= keyed_row_is_bare(&v) && v.row->raw_size <= load->payload_max;
    uint32_t marks;
    struct blob *held = held_create(&v, load->payload_max, &marks);
    int status = held ? segment_add(g, token, held, marks) : KV_E_NO_MEMORY;
    load->bytes += g->bytes - had_bytes;
    load->count++;
    return status == KV_OK && !load->strips && load->bytes > load->room_bytes ? KV_E_FULL : status;
}

/* Merges a row of the table into the row of its key that was read. */
static int join_mergeable(struct segment *read, uint32_t at, const struct segment *g, uint32_t from)
{
    struct row read_head, head, merged = row_absent();
    struct keyed_row v = row_at(g, from, &head);
    enum merge_result result;
    int status = merge(row_at(read, at, &read_head), v, &result, &merged);
    if (status == KV_E_AGAIN) {
        *segment_marks(read, at) |= MARK_UNSURE;
        return KV_OK;
    }
    if (status != KV_OK || result == MERGE_FIRST)
        return status;
    if (result == MERGE_NEW)
        v = keyed_row_of(v.key, &merged);
    uint32_t marks;
    struct blob *held = held_create(&v, SIZE_MAX, &marks);
    if (held)
        segment_replace(read, at, held, marks | (*segment_marks(read, at) & MARK_USED));
    row_release(&merged);
    return held ? KV_OK : KV_E_NO_MEMORY;
}

/* Moves what is in `g` to what was read, where it is newer, has the value, or is not there at all. */
static int join(struct segment *read, struct segment *g)
{
    int status = KV_OK;
    for (uint32_t i = 0; i < g->cap && status == KV_OK; i++) {
        struct blob *held = g->rows[i];
        if (!held)
            continue;
        struct row mine = held_head(held), other = row_absent();
        uint32_t marks = *segment_marks(g, i) & MARKS & ~(uint32_t)MARK_UNSURE;
        uint64_t token = key_token(held_key(held));
        uint32_t at = segment_find(read, token, held_key(held));
        if (at != SEGMENT_NONE) {
            other = held_head(read->rows[at]);
            *segment_marks(read, at) |= marks & MARK_USED;
        }
        bool same = mine.kind == other.kind && stamp_cmp(mine.stamp, other.stamp) == 0;
        if (at != SEGMENT_NONE && !same && !rows_merge_by_stamp(&mine, &other)) {
            status = join_mergeable(read, at, g, i);
            continue;
        }
        bool has_more = at != SEGMENT_NONE && same && *segment_marks(read, at) & ~marks & MARK_BARE;
        if (!has_more && !row_wins(&mine, &other))
            continue;
        read->stripped |= (marks & MARK_BARE) != 0;
        g->rows[i] = NULL;
        g->count--;
        if (at == SEGMENT_NONE)
            status = segment_add(read, token, held, marks);
        else
            segment_replace(read, at, held, marks);
    }
    segment_clear(g);
    return status;
}

static void adopt(struct rows *t, struct segment *g, struct segment *read)
{
    count_out(t, g);
    if (join(read, g) == KV_OK) {
        g->rows = read->rows;
        g->cap = read->cap;
        g->count = read->count;
        g->pages = read->pages;
        g->bytes = read->bytes;
        g->value_bytes = read->value_bytes;
        g->stripped = read->stripped;
        g->prefixes = read->prefixes;
        g->complete = true;
    } else {
        segment_clear(read);
    }
    count_in(t, g);
}

void rows_load_end(struct rows *t, struct rows_load *load, int status, uint64_t token)
{
    uint32_t done = status == KV_OK ? load->to : rows_segment(token);
    for (uint32_t i = load->from; i < t->loading_to; i++) {
        struct segment *read = &load->segments[i - load->from];
        if (i < done && !t->segments[i].spoiled)
            adopt(t, &t->segments[i], read);
        else
            segment_clear(read);
    }
    t->loading_from = t->loading_to = 0;
    if (t->complete == ROWS_SEGMENTS) {
        t->keys_need_bytes = 0;
        drop_filter(t);
    }
    if (load->from == t->next)
        t->next = done + (status != KV_OK && status != KV_E_AGAIN);
}
