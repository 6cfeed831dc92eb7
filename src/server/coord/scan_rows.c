/* See scan_rows.h. */
#include "server/coord/scan_rows.h"

#include <stdlib.h>

#include "kv_error.h"
#include "model/causal/flatten.h"
#include "model/guarded.h"

struct state_read {
    enum { READ_SENT, READ_ANSWERED, READ_FAILED } state;
    size_t first;        /* The key's first row. */
    struct stamp listed; /* The version that the member has listed. */
    struct row row;
};

void scan_rows_deinit(struct scan_rows *rows)
{
    for (uint32_t i = 0; i < rows->read_count; i++)
        row_release(&rows->reads[i].row);
    free(rows->reads);
    free(rows->at);
    buf_deinit(&rows->keys);
    *rows = (struct scan_rows){0};
}

int scan_rows_add(struct scan_rows *rows, uint32_t member, uint64_t token, const struct scan_entry *entry)
{
    if (rows->count == rows->cap) {
        size_t cap = rows->cap ? rows->cap * 2 : SCAN_PAGE_MAX;
        struct scan_row *grown = realloc(rows->at, cap * sizeof *grown);
        if (!grown)
            return KV_E_NO_MEMORY;
        rows->at = grown;
        rows->cap = cap;
    }
    struct scan_row row = {token, rows->keys.len, (uint32_t)entry->key.len, member, entry->row};
    row.header.payload = NULL;
    int status = buf_append(&rows->keys, entry->key);
    if (status == KV_OK)
        rows->at[rows->count++] = row;
    return status;
}

static struct bytes key_of(const struct scan_rows *rows, const struct scan_row *row)
{
    return bytes_of(rows->keys.data + row->offset, row->len);
}

struct bytes scan_rows_key(const struct scan_rows *rows, size_t index)
{
    return key_of(rows, &rows->at[index]);
}

/* The member makes the order total, so that every C library chooses the same member for a read. */
static int compare_rows(const void *a, const void *b, void *rows)
{
    const struct scan_row *x = a, *y = b;
    if (x->token != y->token)
        return x->token < y->token ? -1 : 1;
    int order = bytes_cmp(key_of(rows, x), key_of(rows, y));
    order = ((const struct scan_rows *)rows)->reverse ? -order : order;
    order = order ? order : stamp_cmp(y->header.stamp, x->header.stamp);
    return order ? order : (x->member > y->member) - (x->member < y->member);
}

void scan_rows_sort(struct scan_rows *rows)
{
    if (rows->count)
        qsort_r(rows->at, rows->count, sizeof *rows->at, compare_rows, rows);
}

size_t scan_rows_next_key(const struct scan_rows *rows, size_t first)
{
    size_t end = first + 1;
    while (end < rows->count && bytes_eq(scan_rows_key(rows, end), scan_rows_key(rows, first)))
        end++;
    return end;
}

static bool merges_to_tombstone(const struct scan_rows *rows, size_t first, uint64_t hlc)
{
    struct row merged = row_absent();
    bool known = true;
    for (uint32_t i = 0; known && i < rows->read_count; i++) {
        const struct state_read *read = &rows->reads[i];
        if (read->first == first)
            known = read->state == READ_ANSWERED && row_merge(&merged, &read->row, NULL) == KV_OK;
    }
    struct row visible = row_visible_header(&merged, blob_bytes(merged.payload));
    row_release(&merged);
    return known && !row_is_absent(&visible) && row_is_dead(&visible, hlc);
}

const struct row *scan_rows_live(const struct scan_rows *rows, size_t first, uint64_t hlc)
{
    for (size_t i = first, end = scan_rows_next_key(rows, first); i < end; i++) {
        const struct row *row = &rows->at[i].header;
        if (!row_is_dead(row, hlc))
            return merges_to_tombstone(rows, first, hlc) ? NULL : row;
        if (!row_is_mergeable(row))
            break;
    }
    return NULL;
}

bool scan_rows_locked(const struct scan_rows *rows, size_t first)
{
    for (size_t i = first, end = scan_rows_next_key(rows, first); i < end; i++)
        if (rows->at[i].header.under_lock)
            return true;
    return false;
}

int scan_rows_entry(const struct scan_rows *rows, size_t first, const struct row *live, bool marks_locks,
                    struct arena *arena, struct scan_entry *out)
{
    struct row dead = {.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = rows->at[first].header.stamp};
    *out = (struct scan_entry){arena_copy(arena, scan_rows_key(rows, first)), live ? *live : dead};
    (void)row_flatten(&out->row); /* A header cannot fail. */
    out->row.under_lock = marks_locks && scan_rows_locked(rows, first);
    return out->key.len ? KV_OK : KV_E_OVERLOADED;
}

static bool differ(const struct scan_rows *rows, size_t a, size_t b)
{
    return stamp_cmp(rows->at[a].header.stamp, rows->at[b].header.stamp) != 0;
}

/* Reads each version of a key from one member, and adds their sizes to `*bytes`. Returns false if there is no room. */
static bool read_versions(struct scan_rows *rows, struct outbox *out, size_t first, uint64_t first_id,
                          uint64_t *bytes)
{
    size_t end = scan_rows_next_key(rows, first);
    if (*bytes >= SCAN_STATES_MAX_BYTES || rows->read_count + end - first > SCAN_STATES_MAX ||
        outbox_room(out) < OUT_MAX / 2)
        return false;
    struct bytes key = arena_copy(&out->arena, scan_rows_key(rows, first));
    if (!rows->reads)
        rows->reads = calloc(SCAN_STATES_MAX, sizeof *rows->reads);
    if (!rows->reads || !key.len)
        return false;
    for (size_t i = first; i < end; i++) {
        const struct scan_row *row = &rows->at[i];
        if (i > first && !differ(rows, i - 1, i))
            continue;
        outbox_send(out, to_peer(row->member), MSG_READ, first_id + rows->read_count)->read =
            (struct msg_read){.key = key, .plain = true};
        rows->reads[rows->read_count++] = (struct state_read){.first = first, .listed = row->header.stamp};
        rows->awaited++;
        *bytes += row->header.raw_size;
    }
    return true;
}

size_t scan_rows_read_states(struct scan_rows *rows, struct outbox *out, uint64_t hlc, uint32_t limit,
                             uint64_t first_id)
{
    uint64_t bytes = 0;
    size_t first = 0;
    for (size_t end; first < rows->count && limit > 0; first = end) {
        end = scan_rows_next_key(rows, first);
        if (!scan_rows_live(rows, first, hlc))
            continue;
        limit--;
        bool disputed = row_is_mergeable(&rows->at[first].header) && differ(rows, first, end - 1);
        if (disputed && !read_versions(rows, out, first, first_id, &bytes) && first > 0)
            break; /* The first key stays in any case, because every page must advance. */
    }
    return first;
}

void scan_rows_take_state(struct scan_rows *rows, uint32_t number, const struct msg_read_reply *reply)
{
    if (number >= rows->read_count || rows->reads[number].state != READ_SENT)
        return;
    struct state_read *read = &rows->reads[number];
    /* A fallback may have handed its row off since it listed the row. */
    bool valid = reply->status == KV_OK && row_visible_stamp(&reply->row).hlc >= read->listed.hlc;
    read->state = valid ? READ_ANSWERED : READ_FAILED;
    read->row = row_ref(&reply->row);
    rows->awaited--;
}
