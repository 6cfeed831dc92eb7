/* See range_page.h. The entries are always sorted. Rows that come in order are appended, and of rows in random order only a
 * logarithmic share is inserted at all. */
#include "model/range/range_page.h"

#include <stdlib.h>

#include "kv_error.h"

void range_page_init(struct range_page *p, const struct range_request *request)
{
    p->wanted = request->range;
    p->limit = request->limit;
    p->rows_max = SCAN_PAGE_MAX;
    p->live_hlc = request->live_hlc;
    p->entries = (struct buf){0};
    p->live = 0;
    p->key_bytes = p->end.len = 0;
}

static size_t entry_count(const struct range_page *p)
{
    return p->entries.len / sizeof(struct page_entry);
}

static struct page_entry *entry_at(const struct range_page *p, size_t i)
{
    return (struct page_entry *)(void *)p->entries.data + i;
}

static bool is_live(const struct range_page *p, const struct row *header)
{
    return !row_is_dead(header, p->live_hlc);
}

static void remove_at(struct range_page *p, size_t i)
{
    struct page_entry *e = entry_at(p, i);
    p->live -= is_live(p, &e->row);
    p->key_bytes -= e->key.len;
    free((void *)e->key.data);
    p->entries.len -= sizeof *e;
    memmove(e, e + 1, (entry_count(p) - i) * sizeof *e);
}

void range_page_deinit(struct range_page *p)
{
    while (entry_count(p))
        remove_at(p, entry_count(p) - 1);
    buf_deinit(&p->entries);
}

static int insert_at(struct range_page *p, size_t i, struct bytes key, const struct row *header)
{
    uint8_t *copy = buf_reserve(&p->entries, sizeof(struct page_entry)) == KV_OK ? malloc(key.len) : NULL;
    if (!copy)
        return KV_E_NO_MEMORY;
    struct page_entry *e = entry_at(p, i);
    memmove(e + 1, e, (entry_count(p) - i) * sizeof *e);
    memcpy(copy, key.data, key.len);
    *e = (struct page_entry){.key = bytes_of(copy, key.len), .row = *header};
    e->row.payload = NULL;
    p->entries.len += sizeof *e;
    p->live += is_live(p, header);
    p->key_bytes += key.len;
    return KV_OK;
}

/* The index of the first entry that does not precede the key. */
static size_t position_of(const struct range_page *p, struct bytes key)
{
    size_t low = 0, high = entry_count(p);
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (key_range_cmp(&p->wanted, entry_at(p, middle)->key, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static bool is_witness_for(const struct range_page *p, const struct page_entry *e, struct bytes key)
{
    struct bytes level = key_range_level(&p->wanted, e->key);
    return level.len && is_live(p, &e->row) && bytes_starts_with(key, level);
}

static bool is_full(const struct range_page *p, const struct page_entry *without)
{
    return p->live - (without && is_live(p, &without->row)) >= p->limit ||
           entry_count(p) - (without != NULL) >= p->rows_max ||
           p->key_bytes - (without ? without->key.len : 0) >= SCAN_PAGE_MAX_BYTES;
}

/* The end never moves back, even if a later witness makes room, because the rows behind it have been turned away. */
static void cut(struct range_page *p)
{
    while (entry_count(p) > 1 && is_full(p, entry_at(p, entry_count(p) - 1)))
        remove_at(p, entry_count(p) - 1);
    const struct page_entry *last = entry_at(p, entry_count(p) - 1);
    struct key_bound end;
    if (!is_full(p, NULL) || !key_range_pass(&p->wanted, last->key, is_live(p, &last->row), &end))
        return;
    p->end.len = end.len;
    memcpy(p->end.data, end.data, end.len);
    p->wanted = key_range_before(&p->wanted, key_bound_bytes(&p->end));
}

int range_page_offer(struct range_page *p, struct bytes key, const struct row *header)
{
    if (!key_range_has(&p->wanted, key))
        return KV_OK;
    size_t at = position_of(p, key);
    if ((at < entry_count(p) && bytes_eq(entry_at(p, at)->key, key)) ||
        (at > 0 && is_witness_for(p, entry_at(p, at - 1), key)))
        return KV_OK;
    int status = insert_at(p, at, key, header);
    if (status != KV_OK)
        return status;
    while (at + 1 < entry_count(p) && is_witness_for(p, entry_at(p, at), entry_at(p, at + 1)->key))
        remove_at(p, at + 1);
    cut(p);
    return KV_OK;
}

bool range_page_rest(const struct range_page *p, struct bytes key, const struct row *header,
                     struct key_bound *bound, struct key_range *rest)
{
    if (!key_range_pass(&p->wanted, key, is_live(p, header), bound))
        return false;
    *rest = key_range_behind(&p->wanted, key_bound_bytes(bound));
    return true;
}

void range_page_finish(const struct range_page *p, int status, struct arena *arena, struct event *out)
{
    size_t count = status == KV_OK ? entry_count(p) : 0;
    struct page_entry *entries = arena_alloc(arena, (count + 1) * sizeof *entries);
    struct bytes end = arena_copy(arena, key_bound_bytes(&p->end));
    bool copied = entries && end.len == p->end.len;
    for (size_t i = 0; copied && i < count; i++) {
        entries[i] = *entry_at(p, i);
        entries[i].key = arena_copy(arena, entries[i].key);
        copied = entries[i].key.len > 0;
    }
    out->type = EV_STORE_PAGE;
    out->page.status = copied ? status : KV_E_NO_MEMORY;
    out->page.count = copied ? (uint32_t)count : 0;
    out->page.entries = entries;
    out->page.next = (struct cursor){.key = end};
    out->page.done = end.len == 0;
    out->page.omitted_hlc = 0;
}
