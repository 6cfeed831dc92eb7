/* See scan_order.h. */
#include "server/coord/scan_order.h"

#include "base/mutant.h"
#include "kv_error.h"
#include "model/key.h"

int scan_order_init(struct scan_order *o, const struct msg_scan *request)
{
    if (!request->ordered)
        return KV_OK;
    o->kind = ORDER_OF_KEYS;
    o->dead_keys = request->dead_keys;
    return owned_range_set(&o->asked, &request->range);
}

void scan_order_deinit(struct scan_order *o)
{
    owned_range_deinit(&o->asked);
    buf_deinit(&o->frontier);
}

static struct key_range covered(const struct scan_order *o)
{
    MUTANT(range_ignores_frontier, return o->asked.range);
    return o->frontier.len ? key_range_before(&o->asked.range, buf_bytes(&o->frontier)) : o->asked.range;
}

static int lower_frontier(struct scan_order *o, struct bytes bound)
{
    bool is_nearer = !o->frontier.len || key_range_cmp(&o->asked.range, bound, buf_bytes(&o->frontier)) < 0;
    return is_nearer ? buf_set(&o->frontier, bound) : KV_OK;
}

/* A member that was downgraded ignores the range, and a page that does not advance would make the client ask for ever. */
int scan_order_add(struct scan_order *o, struct scan_rows *rows, uint32_t member,
                   const struct msg_range_page *page)
{
    if (!page->ordered || (!page->done && !key_range_splits(&o->asked.range, page->next.key)))
        return KV_E_MALFORMED;
    for (uint32_t i = 0; i < page->count; i++) {
        const struct scan_entry *e = &page->entries[i];
        bool valid = key_ok(e->key) && key_range_has(&o->asked.range, e->key);
        int status = valid ? scan_rows_add(rows, member, 0, e) : KV_E_MALFORMED;
        if (status != KV_OK)
            return status;
    }
    return page->done ? KV_OK : lower_frontier(o, page->next.key);
}

void scan_order_sort(const struct scan_order *o, struct scan_rows *rows)
{
    struct key_range range = covered(o);
    rows->reverse = range.reverse;
    scan_rows_sort(rows);
    while (rows->count && !key_range_has(&range, scan_rows_key(rows, rows->count - 1)))
        rows->count--;
}

int scan_order_end_at(struct scan_order *o, struct bytes key)
{
    struct key_bound bound;
    return key_range_pass(&o->asked.range, key, false, &bound) ? lower_frontier(o, key_bound_bytes(&bound))
                                                               : KV_OK;
}

/* Whether a member has skipped the rest of a level because of the key that begins at `first`. */
static bool was_witness(const struct key_range *range, const struct scan_rows *rows, size_t first,
                        uint64_t hlc)
{
    MUTANT(range_forgets_skipped, return false);
    bool is_live_somewhere = false;
    for (size_t i = first, end = scan_rows_next_key(rows, first); i < end; i++)
        is_live_somewhere |= !row_is_dead(&rows->at[i].header, hlc);
    return is_live_somewhere && key_range_level(range, scan_rows_key(rows, first)).len;
}

static int end_page(struct bytes bound, struct arena *arena, struct msg_scan_page *page)
{
    page->done = bound.len == 0;
    page->next = (struct cursor){.key = arena_copy(arena, bound)};
    return page->next.key.len == bound.len ? KV_OK : KV_E_OVERLOADED;
}

/* A full page still passes over dead keys, so that it is `done` if only such keys follow. */
int scan_order_fill(const struct scan_order *o, const struct scan_rows *rows, uint32_t limit, uint64_t hlc,
                    struct arena *arena, struct msg_scan_page *page)
{
    const struct key_range *range = &o->asked.range;
    struct scan_entry *entries = arena_alloc(arena, limit * sizeof *entries);
    struct key_range rest = *range;
    struct key_bound passed;
    size_t bytes = 0;
    if (!entries)
        return KV_E_OVERLOADED;
    passed.len = 0;
    page->entries = entries;
    for (size_t i = 0; i < rows->count; i = scan_rows_next_key(rows, i)) {
        struct bytes key = scan_rows_key(rows, i);
        if (!key_range_has(&rest, key)) /* Its level has been listed. */
            continue;
        const struct row *live = scan_rows_live(rows, i, hlc);
        if (live || o->dead_keys) {
            if (page->count == limit || bytes >= SCAN_PAGE_MAX_BYTES)
                return end_page(key_bound_bytes(&passed), arena, page);
            if (scan_rows_entry(rows, i, live, o->dead_keys, arena, &entries[page->count++]) != KV_OK)
                return KV_E_OVERLOADED;
            bytes += key.len;
        }
        if (!key_range_pass(range, key, live != NULL, &passed))
            return end_page((struct bytes){0}, arena, page);
        if (!live && was_witness(range, rows, i, hlc))
            return end_page(key_bound_bytes(&passed), arena, page);
        rest = key_range_behind(range, key_bound_bytes(&passed));
    }
    struct bytes frontier = buf_bytes(&o->frontier);
    bool level_reaches_further = frontier.len && passed.len && !key_range_splits(&rest, frontier);
    return end_page(level_reaches_further ? key_bound_bytes(&passed) : frontier, arena, page);
}
