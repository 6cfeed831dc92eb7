/* See range_pages.h. */
#include "client/prefix/range_pages.h"

#include "base/mutant.h"

static struct bytes bytes_from(struct kv_key key)
{
    return bytes_of(key.data, key.len);
}

bool kv_range_is_level(const struct kv_range *range, const void *key, size_t key_len)
{
    struct key_range levels = {.separator = bytes_from(range->separator),
                               .prefix_len = (uint32_t)range->prefix.len};
    return key_range_level(&levels, bytes_of(key, key_len)).len > 0;
}

static int check(const struct kv_range *r, const char **why)
{
    const struct kv_key keys[] = {r->prefix, r->first, r->last, r->after, r->separator};
    for (size_t i = 0; i < sizeof keys / sizeof *keys; i++) {
        *why = "a key of the range is NULL, but has a length";
        if (keys[i].len && !keys[i].data)
            return KV_E_INVALID;
        *why = "the prefix, the bounds and the separator of a range may each have at most 4096 bytes";
        if (keys[i].len > KEY_MAX_BYTES)
            return KV_E_TOO_LARGE;
    }
    *why = "the range's first key is above its last key; in reverse too, the first key is the smaller one";
    return r->last.len && bytes_cmp(bytes_from(r->first), bytes_from(r->last)) > 0 ? KV_E_INVALID : KV_OK;
}

static void raise_from(struct key_range *r, struct bytes bound)
{
    if (bytes_cmp(bound, r->from) > 0)
        r->from = bound;
}

static void lower_to(struct key_range *r, struct bytes bound)
{
    if (!r->to.len || bytes_cmp(bound, r->to) < 0)
        r->to = bound;
}

/* The page begins behind the entry that stands for `after`, which is its level if it has one. */
static void skip_to(struct key_range *r, struct bytes prefix, struct bytes after, struct key_bound *room)
{
    struct bytes level = bytes_starts_with(after, prefix) ? key_range_level(r, after) : (struct bytes){0};
    MUTANT(range_resumes_in_level, level.len = 0);
    if (r->reverse)
        lower_to(r, level.len ? level : after);
    else if (level.len ? key_bound_behind_prefix(level, room) : key_bound_behind_key(after, room))
        raise_from(r, key_bound_bytes(room));
    else
        r->from = r->to = after;
}

int range_pages_init(struct range_pages *p, const struct kv_range *range, const char **why)
{
    struct bytes prefix = bytes_from(range->prefix);
    struct key_range keys = {.from = prefix,
                             .separator = bytes_from(range->separator),
                             .prefix_len = (uint32_t)prefix.len,
                             .reverse = range->reverse};
    struct key_bound behind_prefix, behind_last, behind_after;
    *p = (struct range_pages){.limit = range->limit, .complete = true};
    int status = check(range, why);
    if (status != KV_OK)
        return status;
    raise_from(&keys, bytes_from(range->first));
    if (key_bound_behind_prefix(prefix, &behind_prefix))
        lower_to(&keys, key_bound_bytes(&behind_prefix));
    if (range->last.len && key_bound_behind_key(bytes_from(range->last), &behind_last))
        lower_to(&keys, key_bound_bytes(&behind_last));
    if (range->after.len)
        skip_to(&keys, prefix, bytes_from(range->after), &behind_after);
    *why = kv_error_text(KV_E_NO_MEMORY);
    return buf_set(&p->prefix, prefix) == KV_OK ? owned_range_set(&p->rest, &keys) : KV_E_NO_MEMORY;
}

void range_pages_deinit(struct range_pages *p)
{
    buf_deinit(&p->prefix);
    owned_range_deinit(&p->rest);
}

struct client_order range_pages_order(const struct range_pages *p)
{
    return (struct client_order){
        .op = CLIENT_SCAN, .key = buf_bytes(&p->prefix), .range = &p->rest.range, .limit = p->limit};
}

int range_pages_advance(struct range_pages *p, const struct kv_scan_page *page)
{
    struct key_range rest = key_range_behind(&p->rest.range, bytes_of(page->next.key, page->next.key_len));
    p->complete &= page->complete;
    return owned_range_set(&p->rest, &rest);
}

bool range_pages_take(struct range_pages *p, struct kv_scan_page *page)
{
    if (page->status == KV_OK && !page->done && page->count == 0) {
        if (range_pages_advance(p, page) == KV_OK)
            return false;
        page->status = KV_E_NO_MEMORY;
        page->message = kv_error_text(KV_E_NO_MEMORY);
    }
    const struct kv_scan_entry *last = page->count ? &page->entries[page->count - 1] : NULL;
    page->next =
        last ? (struct kv_cursor){.key = last->key, .key_len = last->key_len} : (struct kv_cursor){0};
    page->complete &= p->complete;
    return true;
}
