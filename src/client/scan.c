/* Turns a node's page of a scan into the caller's result. */
#include "client/state.h"

static bool keep(struct client_request *r, struct bytes *bytes)
{
    size_t len = bytes->len;
    *bytes = arena_copy(&r->arena, *bytes);
    return bytes->len == len;
}

static struct kv_scan_entry entry_of(struct client *c, const struct client_request *r, struct bytes key,
                                     const struct row *row, uint64_t now_us)
{
    return (struct kv_scan_entry){
        .key = key.data,
        .key_len = key.len,
        .stamp = {row->stamp.hlc, row->stamp.origin},
        .value_len = row->raw_size,
        .kind = (uint8_t)client_kind_of(row),
        .ttl_ms = r->flags & KV_UNTIL ? hlc_to_ms(row->expires_hlc)
                                      : client_ttl_left_ms(c, row->expires_hlc, now_us),
    };
}

/* An older node ignores the request for pages, and a prefix also matches the pages of longer keys. */
static bool is_wanted(const struct client_request *r, struct bytes key)
{
    if ((r->flags & KV_SCAN_PAGES_OF_KEY) && key.len != blob_bytes(r->key).len + PAGE_SUFFIX_BYTES)
        return false;
    return !(r->flags & (KV_SCAN_PAGES | KV_SCAN_PAGES_OF_KEY)) || collection_is_page_key(key);
}

int client_result_scan(struct client *c, struct client_request *r, const struct client_node *p,
                       const struct msg_scan_page *m, uint64_t now_us)
{
    struct kv_scan_entry *entries = arena_alloc(&r->arena, (m->count + 1) * sizeof *entries);
    struct bytes *locked = arena_alloc(&r->arena, (m->count + 1) * sizeof *locked), next = m->next.key;
    struct client_scan_page out = {.page.entries = entries, .locked = locked, .lock_log = m->lock_log};
    if (!entries || !locked || !keep(r, &next) || !keep(r, &out.lock_log.bytes))
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < m->count; i++) {
        const struct row *row = &m->entries[i].row;
        struct bytes key = m->entries[i].key;
        if (!is_wanted(r, key))
            continue;
        if (!keep(r, &key))
            return KV_E_NO_MEMORY;
        if (row->under_lock)
            locked[out.locked_count++] = key;
        if (!(row->flags & ROW_TOMBSTONE))
            entries[out.page.count++] = entry_of(c, r, key, row, now_us);
    }
    out.page.done = m->done;
    out.page.complete = m->complete;
    out.page.all_answered = m->all_answered;
    out.least_fence = m->least_fence;
    out.page.next = (struct kv_cursor){m->next.token, next.data, next.len};
    out.page.coordinator = client_node_name(p);
    r->done.whole_scan = out;
    return KV_OK;
}
