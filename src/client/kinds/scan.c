/* The request for one page of a scan. The request's key is the prefix. */
#include "client/state.h"

static int init(struct client *c, struct client_request *r, const struct client_order *o)
{
    (void)c;
    r->scan.after_token = o->after.token;
    r->scan.limit = o->limit;
    r->scan.dead_keys =
        o->dead_keys || (o->range && o->request && o->request->flags & CLIENT_SCAN_LOCKED_KEYS);
    r->scan.range = o->range ? arena_alloc(&r->arena, sizeof *o->range) : NULL;
    if (r->scan.range)
        *r->scan.range = *o->range;
    if (o->range && (!r->scan.range || !key_range_copy(r->scan.range, &r->arena)))
        return KV_E_NO_MEMORY;
    return client_copy_bytes(bytes_of(o->after.key, o->after.key_len), &r->scan.after_key);
}

static void release(struct client_request *r)
{
    blob_unref(r->scan.after_key);
}

static void fill(struct client *c, uint64_t now_us, struct client_request *r, struct message *m)
{
    (void)c;
    m->scan = (struct msg_scan){
        .after = {r->scan.after_token, blob_bytes(r->scan.after_key)},
        .prefix = blob_bytes(r->key),
        .limit = r->scan.limit,
        .strict_complete = (r->flags & KV_STRICT) != 0,
        .timeout_us = client_time_left_us(r, now_us),
        .local_quorum = client_wants_local_quorum(r),
        .locked_keys = r->flags & CLIENT_SCAN_LOCKED_KEYS && !r->scan.range,
        .lock_log = r->flags & CLIENT_SCAN_LOCK_LOG,
        .lock_images = r->flags & CLIENT_SCAN_LOCK_IMAGES,
        .pages = r->flags & (KV_SCAN_PAGES | KV_SCAN_PAGES_OF_KEY | KV_SCAN_ORPHANS),
        .orphans = r->flags & KV_SCAN_ORPHANS,
        .one_partition = r->flags & KV_SCAN_PAGES_OF_KEY,
        .ordered = r->scan.range != NULL,
        .dead_keys = r->scan.dead_keys,
        .range = r->scan.range ? *r->scan.range : (struct key_range){.reverse = false},
    };
}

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

/* A prefix also matches the pages of longer keys. */
static bool is_wanted(const struct client_request *r, struct bytes key)
{
    return !(r->flags & KV_SCAN_PAGES_OF_KEY) || key.len == blob_bytes(r->key).len + PAGE_SUFFIX_BYTES;
}

static int take_page(struct client *c, struct client_request *r, const struct client_node *p,
                     const struct msg_scan_page *m, uint64_t now_us)
{
    struct kv_scan_entry *entries = arena_alloc(&r->arena, (m->count + 1) * sizeof *entries);
    struct bytes *locked = arena_alloc(&r->arena, (m->count + 1) * sizeof *locked), next = m->next.key;
    struct client_scan_mark *marks = arena_alloc(&r->arena, (m->count + 1) * sizeof *marks);
    struct client_scan_page out = {
        .page.entries = entries, .locked = locked, .lock_log = m->lock_log, .marks = marks};
    if (!entries || !locked || !marks || !keep(r, &next) || !keep(r, &out.lock_log.bytes))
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
        struct bytes level = r->scan.range ? key_range_level(r->scan.range, key) : (struct bytes){0};
        marks[out.page.count] = (struct client_scan_mark){row->flags & ROW_TOMBSTONE, row->under_lock};
        if (level.len)
            entries[out.page.count++] = (struct kv_scan_entry){.key = level.data, .key_len = level.len};
        else if (!(row->flags & ROW_TOMBSTONE) || r->scan.dead_keys)
            entries[out.page.count++] = entry_of(c, r, key, row, now_us);
    }
    out.page.done = m->done;
    out.page.complete = m->complete;
    out.page.all_answered = m->all_answered;
    out.page.next = (struct kv_cursor){m->next.token, next.data, next.len};
    out.page.coordinator = client_node_name(p);
    r->done.whole_scan = out;
    return KV_OK;
}

static void judge(struct client *c, uint64_t now_us, const struct try *t, const struct message *m)
{
    struct client_request *r = t->request;
    int status = m->scan_page.status;
    if (status == KV_OK && r->scan.range && !m->scan_page.ordered) { /* The node has ignored the range. */
        r->unsupported = arena_printf(
            &r->arena, "a listing in order needs Gureum 0.9.0 or later on every member, but %s is older",
            client_node_name(t->node));
        status = KV_E_UNSUPPORTED;
    }
    if (status != KV_OK)
        client_answer_conclude(c, now_us, t, status);
    else
        client_answer_taken(c, now_us, t, take_page(c, r, t->node, &m->scan_page, now_us));
}

static void finish(struct client *c, uint64_t now_us, struct client_request *r)
{
    (void)c;
    r->done.scan.coordinator = client_or_empty(r->done.scan.coordinator);
    r->done.scan.us = client_elapsed_us(r, now_us);
}

const struct request_kind SCAN_REQUEST = {
    .question = MSG_SCAN,
    .answer = MSG_SCAN_PAGE,
    .rules = {.route = ROUTE_COORDINATOR},
    .patience_us = CLIENT_HEDGE_SCAN_US,
    .init = init,
    .release = release,
    .fill = fill,
    .judge = judge,
    .finish = finish,
};
