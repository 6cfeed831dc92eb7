/* See lock_log.h. */
#include "server/node/internal.h"

#include "model/paged.h"
#include "server/node/paged.h"

static void trim(struct lock_log *log)
{
    size_t kept = LOCK_LOG_MAX_BYTES / 2, dropped = log->bytes.len - kept;
    memmove(log->bytes.data, log->bytes.data + dropped, kept);
    log->bytes.len = kept;
    log->first_position += dropped;
}

void lock_log_note(struct node *n, struct bytes key, const struct row *row, struct bytes payload)
{
    struct lock_log *log = &n->lock_log;
    struct wrapped wrapped;
    if (!row_is_locked(row))
        return;
    log->highest_hlc = hlc_merge(log->highest_hlc, row->stamp.hlc);
    if (!log->ends_us || wrapped_decode(row, payload, &wrapped) != KV_OK)
        return;
    /* A displaced lock shows a later put instead of the row on which it was granted. */
    bool has_image = !wrapped.lock.displaced && !row_is_overlaid(row);
    if (log->omits_roots && row_paged_bytes(&wrapped.visible, wrapped.visible_payload))
        has_image = false;
    if (wrapped.lock.state != LOCK_COMMITTED && !(has_image && n->now.mono_us < log->images_end_us))
        return;
    if (log->bytes.len > LOCK_LOG_MAX_BYTES)
        trim(log);
    if (lock_record_append(&log->bytes, key, &wrapped) != KV_OK)
        lock_log_deinit(n);
}

static int fill_page(struct node *n, const struct msg_scan *request, struct lock_log_page *page)
{
    struct lock_log *log = &n->lock_log;
    /* The log has all keys, and only a certificate for all keys permits the empty prefix. */
    if (request->prefix.len)
        return KV_E_INVALID;
    if (!node_serving(n) || !hlc_settled(n))
        return KV_E_UNAVAILABLE;
    if (!log->ends_us) /* The clock advances across a restart, so no id repeats. */
        log->id = hlc_merge(log->id + 1, hlc_said(n));
    log->ends_us = n->now.mono_us + LOCK_LOG_LEASE_US;
    if (request->lock_images)
        log->images_end_us = n->now.mono_us + LOCK_LOG_IMAGES_US;
    uint64_t from = request->after.token, end = log->first_position + log->bytes.len;
    *page = (struct lock_log_page){.id = log->id,
                                   .from = end,
                                   .end = end,
                                   .highest_hlc = hlc_merge(log->highest_hlc, hlc_now(n)),
                                   .epoch = adopt_epoch(n)};
    if (from < log->first_position || from >= end)
        return KV_OK;
    size_t len = end - from < SCAN_PAGE_MAX_BYTES ? (size_t)(end - from) : SCAN_PAGE_MAX_BYTES;
    page->from = from;
    page->bytes = arena_copy(&n->out->arena, bytes_of(log->bytes.data + (from - log->first_position), len));
    return page->bytes.len == len ? KV_OK : KV_E_OVERLOADED;
}

void lock_log_read(struct node *n, struct endpoint from, const struct message *m)
{
    struct msg_scan_page *reply = &outbox_send(n->out, from, MSG_SCAN_PAGE, m->id)->scan_page;
    reply->status = fill_page(n, &m->scan, &reply->lock_log);
    n->lock_log.omits_roots |= reply->status == KV_OK && paged_is_hidden_from(conns_find(n, from.conn));
}

uint64_t lock_log_deadline_us(const struct node *n)
{
    return n->lock_log.ends_us ? n->lock_log.ends_us : UINT64_MAX;
}

void lock_log_tick(struct node *n)
{
    if (n->now.mono_us >= lock_log_deadline_us(n))
        lock_log_deinit(n);
}

void lock_log_deinit(struct node *n)
{
    buf_deinit(&n->lock_log.bytes);
    n->lock_log = (struct lock_log){.id = n->lock_log.id, .highest_hlc = n->lock_log.highest_hlc};
}
