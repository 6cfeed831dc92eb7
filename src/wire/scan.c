/* Pages of rows: SCAN and SCAN_PAGE with clients, RANGE and RANGE_PAGE between nodes. */
#include "wire/codec.h"

static void entries_encode(struct encoder *e, const struct scan_entry *entries, uint32_t count)
{
    if (!wire_put_list(e, count, SCAN_PAGE_MAX))
        return;
    for (uint32_t i = 0; i < count; i++) {
        struct row header = entries[i].row;
        header.payload = NULL; /* pages carry no values */
        Gureum__Row row;
        Gureum__Entry item = GUREUM__ENTRY__INIT;
        item.key = wire_key(e, entries[i].key);
        item.row = wire_row(&header, &row);
        item.locked = header.under_lock;
        wire_put_item(e, &item);
    }
}

static struct scan_entry *entries_decode(struct decoder *d, Gureum__Entry *const *items, size_t count)
{
    struct scan_entry *entries = wire_take_list(d, count, SCAN_PAGE_MAX, sizeof *entries);
    for (size_t i = 0; entries && i < count; i++) {
        entries[i] = (struct scan_entry){
            .key = wire_take_key(d, items[i]->key),
            .row = wire_take_row(d, items[i]->row, WIRE_ROW_HEADER),
        };
        entries[i].row.under_lock = items[i]->locked != 0;
    }
    return entries;
}

static Gureum__KeyRange key_range_encode(struct encoder *e, const struct key_range *range)
{
    Gureum__KeyRange out = GUREUM__KEY_RANGE__INIT;
    out.from = wire_key(e, range->from);
    out.to = wire_key(e, range->to);
    out.separator = wire_key(e, range->separator);
    out.reverse = range->reverse;
    return out;
}

static struct key_range key_range_decode(struct decoder *d, const Gureum__KeyRange *range, size_t prefix_len)
{
    if (!range)
        return (struct key_range){0};
    return (struct key_range){
        .from = wire_take_prefix(d, range->from),
        .to = wire_take_prefix(d, range->to),
        .separator = wire_take_prefix(d, range->separator),
        .prefix_len = (uint32_t)prefix_len,
        .reverse = range->reverse != 0,
    };
}

static void scan_encode(struct encoder *e, const struct message *m)
{
    const struct msg_scan *scan = &m->scan;
    Gureum__Cursor after = wire_cursor(e, &scan->after);
    Gureum__KeyRange keys = key_range_encode(e, &scan->range);
    Gureum__Scan body = GUREUM__SCAN__INIT;
    body.after = &after;
    body.prefix = wire_key(e, scan->prefix);
    body.limit = scan->limit;
    body.strict_complete = scan->strict_complete;
    body.timeout_us = scan->timeout_us;
    body.local_quorum = scan->local_quorum;
    body.locked_keys = scan->locked_keys;
    body.lock_log = scan->lock_log;
    body.lock_images = scan->lock_images;
    body.pages = scan->pages;
    body.orphans = scan->orphans;
    body.one_partition = scan->one_partition;
    body.range = scan->ordered ? &keys : NULL;
    body.dead_keys = scan->dead_keys;
    wire_put_body(e, &body);
}

static void scan_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Scan *b = body;
    m->scan = (struct msg_scan){
        .after = wire_take_cursor(d, b->after),
        .prefix = wire_take_prefix(d, b->prefix),
        .limit = b->limit,
        .strict_complete = b->strict_complete != 0,
        .timeout_us = b->timeout_us,
        .local_quorum = b->local_quorum != 0,
        .locked_keys = b->locked_keys != 0,
        .lock_log = b->lock_log != 0,
        .lock_images = b->lock_images != 0,
        .pages = b->pages != 0,
        .orphans = b->orphans != 0,
        .one_partition = b->one_partition != 0,
        .ordered = b->range != NULL,
        .dead_keys = b->dead_keys != 0,
        .range = key_range_decode(d, b->range, b->prefix.len),
    };
}

static Gureum__LockLogPage lock_log_encode(const struct lock_log_page *page)
{
    Gureum__LockLogPage out = GUREUM__LOCK_LOG_PAGE__INIT;
    out.id = page->id;
    out.position = page->from;
    out.end = page->end;
    out.highest_hlc = page->highest_hlc;
    out.epoch = page->epoch;
    out.records = wire_bytes(page->bytes);
    return out;
}

static struct lock_log_page lock_log_decode(const Gureum__LockLogPage *page)
{
    if (!page || !page->id)
        return (struct lock_log_page){0};
    return (struct lock_log_page){
        .id = page->id,
        .from = page->position,
        .end = page->end,
        .highest_hlc = page->highest_hlc,
        .epoch = page->epoch,
        .bytes = bytes_of(page->records.data, page->records.len),
    };
}

static void scan_page_encode(struct encoder *e, const struct message *m)
{
    const struct msg_scan_page *page = &m->scan_page;
    Gureum__Cursor next = wire_cursor(e, &page->next);
    Gureum__LockLogPage lock_log = lock_log_encode(&page->lock_log);
    Gureum__ScanPage body = GUREUM__SCAN_PAGE__INIT;
    body.status = page->status;
    body.done = page->done;
    body.complete = page->complete;
    body.all_answered = page->all_answered;
    body.least_fence = page->least_fence;
    body.ordered = page->ordered;
    body.lock_log = lock_log.id ? &lock_log : NULL;
    body.next = &next;
    wire_put_body(e, &body);
    entries_encode(e, page->entries, page->count);
}

static void scan_page_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__ScanPage *b = body;
    struct scan_entry *entries = entries_decode(d, b->entries, b->n_entries);
    m->scan_page = (struct msg_scan_page){
        .status = wire_take_status(d, b->status),
        .done = b->done != 0,
        .complete = b->complete != 0,
        .all_answered = b->all_answered != 0,
        .least_fence = b->least_fence != 0,
        .ordered = b->ordered != 0,
        .lock_log = lock_log_decode(b->lock_log),
        .next = wire_take_cursor(d, b->next),
        .count = entries ? (uint32_t)b->n_entries : 0,
        .entries = entries,
    };
}

static void range_encode(struct encoder *e, const struct message *m)
{
    const struct msg_range *range = &m->range;
    Gureum__Cursor after = wire_cursor(e, &range->after);
    Gureum__KeyRange keys = key_range_encode(e, &range->range);
    Gureum__Range body = GUREUM__RANGE__INIT;
    body.after = &after;
    body.prefix = wire_key(e, range->prefix);
    body.limit = range->limit;
    body.local_quorum = range->local_quorum;
    body.pages = range->pages;
    body.orphans = range->orphans;
    body.until_token = range->until_token;
    body.range = range->ordered ? &keys : NULL;
    body.live_hlc = range->live_hlc;
    wire_put_body(e, &body);
}

static void range_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__Range *b = body;
    m->range = (struct msg_range){
        .after = wire_take_cursor(d, b->after),
        .prefix = wire_take_prefix(d, b->prefix),
        .limit = b->limit,
        .local_quorum = b->local_quorum != 0,
        .pages = b->pages != 0,
        .orphans = b->orphans != 0,
        .until_token = b->until_token,
        .ordered = b->range != NULL,
        .range = key_range_decode(d, b->range, b->prefix.len),
        .live_hlc = b->live_hlc,
    };
}

static void range_page_encode(struct encoder *e, const struct message *m)
{
    const struct msg_range_page *page = &m->range_page;
    Gureum__Cursor next = wire_cursor(e, &page->next);
    Gureum__RangePage body = GUREUM__RANGE_PAGE__INIT;
    body.status = page->status;
    body.done = page->done;
    body.behind = page->behind;
    body.ordered = page->ordered;
    body.next = &next;
    body.queue_us = m->range_page.time.queue_us;
    body.disk_us = m->range_page.time.disk_us;
    wire_put_body(e, &body);
    entries_encode(e, page->entries, page->count);
}

static void range_page_decode(struct decoder *d, const void *body, struct message *m)
{
    const Gureum__RangePage *b = body;
    struct scan_entry *entries = entries_decode(d, b->entries, b->n_entries);
    m->range_page = (struct msg_range_page){
        .status = wire_take_status(d, b->status),
        .done = b->done != 0,
        .behind = b->behind != 0,
        .ordered = b->ordered != 0,
        .next = wire_take_cursor(d, b->next),
        .count = entries ? (uint32_t)b->n_entries : 0,
        .entries = entries,
    };
    m->range_page.time = (struct replica_time){b->queue_us, b->disk_us};
}

const struct codec codec_scan = {&gureum__scan__descriptor, scan_encode, scan_decode};
const struct codec codec_scan_page = {&gureum__scan_page__descriptor, scan_page_encode, scan_page_decode};
const struct codec codec_range = {&gureum__range__descriptor, range_encode, range_decode};
const struct codec codec_range_page = {&gureum__range_page__descriptor, range_page_encode, range_page_decode};
