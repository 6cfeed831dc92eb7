/* Responses with many values: POST /kv and GET /kv?values=1.
 *
 * The gateway reads only a few values ahead of the client, so its memory does not grow with the response. A short response
 * is sent whole, and can still turn into an error. A long response is streamed, and an error then closes the connection in
 * the middle of the chunked body, which every HTTP client reports. */
#include <stdlib.h>

#include "base/question_time.h"
#include "app/cursor.h"
#include "report/json_causal.h"
#include "report/json_text.h"
#include "gate/http/key_list.h"
#include "gate/reads.h"
#include "kv_many.h"

#define WINDOW_FIRST 4U /* reads in flight before the size of any value is known */
#define WINDOW_MAX   256U
#define AHEAD_BYTES  (2U << 20)   /* of values that wait for their turn */
#define WHOLE_BYTES  (256U << 10) /* a longer response is streamed */
#define CHUNK_BYTES  (64U << 10)

struct slot {
    struct values *values;
    enum { SLOT_UNREAD, SLOT_READING, SLOT_READY, SLOT_WRITING } state;
    int status;
    bool unproven;
    struct buf value;
    size_t expected_bytes;
    struct kv_stamp stamp;
    uint64_t ttl_ms, asked_ms;
    enum kv_kind kind;
};

/* What only GET /kv?values=1 has. */
struct listing {
    struct list_query query; /* Its limit counts down. */
    uint64_t value_bytes;
    bool done, complete;
};

struct values {
    struct gate *gate;
    struct httpd *server;
    struct http_request *q; /* valid only in the state BUFFERING */
    struct MHD_Connection *connection;
    enum { BUFFERING, STREAMING, SUSPENDED, GONE } state;
    struct key_list keys;
    struct listing *listing; /* NULL for POST /kv */
    size_t next; /* the key that is written next; one more than the count once the response is complete */
    size_t in_flight, window, ahead_bytes;
    struct slot slots[WINDOW_MAX];
    struct json_text text;
    const char *separator;
    struct buf out;
    size_t out_sent, counted_bytes;
    int failure;
    char cause[400];
};

static void fail(struct values *v, int status, const char *cause)
{
    if (v->failure != KV_OK)
        return;
    v->failure = status;
    (void)snprintf(v->cause, sizeof v->cause, "%s", cause);
}

static void check_memory(struct values *v, int rc)
{
    if (rc != KV_OK)
        fail(v, KV_E_NO_MEMORY, HTTP_NO_MEMORY);
}

/* Returns false if the response has to fail. A small response is served even when large ones fill their share. */
static bool count_bytes(struct values *v, size_t before, size_t now)
{
    (void)gate_waits(v->gate, before, now);
    return now <= before || v->ahead_bytes + v->out.len < CHUNK_BYTES || http_has_room_for_responses(v->gate);
}

static void drop_value(struct values *v, struct slot *slot)
{
    (void)gate_waits(v->gate, slot->value.len, 0);
    v->ahead_bytes -= slot->value.len;
    buf_deinit(&slot->value);
}

static void release(struct values *v)
{
    v->state = GONE;
    if (v->in_flight)
        return;
    for (size_t i = 0; i < WINDOW_MAX; i++)
        drop_value(v, &v->slots[i]);
    if (v->listing) {
        list_query_deinit(&v->listing->query);
        free(v->listing);
    }
    (void)gate_waits(v->gate, v->counted_bytes, 0);
    key_list_deinit(&v->keys, v->gate);
    buf_deinit(&v->out);
    free(v);
}

/* ---- reading ---- */

static void advance(struct values *v);

static struct slot *slot_of(struct values *v, size_t key)
{
    return &v->slots[key % WINDOW_MAX];
}

static bool is_level(const struct values *v, size_t key)
{
    return v->listing && list_query_is_level(&v->listing->query, key_list_at(&v->keys, key));
}

/* A value that arrives too far ahead of the client is discarded, and read again when there is room for it. */
static void keep_value(struct values *v, struct slot *slot, const struct kv_result *r)
{
    slot->expected_bytes = r->value_len;
    if (slot != slot_of(v, v->next) && v->ahead_bytes + r->value_len > AHEAD_BYTES) {
        slot->state = SLOT_UNREAD;
        v->window = WINDOW_FIRST;
        return;
    }
    check_memory(v, buf_append(&slot->value, bytes_of(r->value, r->value_len)));
    v->ahead_bytes += slot->value.len;
    if (!count_bytes(v, 0, slot->value.len))
        check_memory(v, KV_E_NO_MEMORY);
    slot->stamp = r->stamp;
    slot->ttl_ms = r->ttl_ms;
    slot->asked_ms = question_time_ms(r->asked_mark, gate_now_ms(v->gate));
    slot->kind = r->kind;
}

/* Such a collection must not keep a listing from showing the other keys. */
static bool is_unreadable(int status)
{
    return status == KV_E_TOO_LARGE || status == KV_E_CORRUPT;
}

static void on_value(const struct kv_result *r, void *arg)
{
    struct slot *slot = arg;
    struct values *v = slot->values;
    v->in_flight--;
    if (v->state == GONE) {
        release(v);
        return;
    }
    v->ahead_bytes -= slot->expected_bytes;
    slot->state = SLOT_READY;
    slot->status = r->status;
    slot->unproven = r->status == KV_E_NOT_FOUND && !r->proven;
    if (r->value_len < AHEAD_BYTES / WINDOW_MAX && v->window < WINDOW_MAX)
        v->window++;
    if (r->status == KV_OK)
        keep_value(v, slot, r);
    else if (v->listing && r->status == KV_E_NOT_FOUND)
        v->listing->complete &=
            r->proven; /* the scan saw the key, so a replica that is down may still have it */
    else if ((v->listing && !is_unreadable(r->status)) || r->status == KV_E_NO_MEMORY)
        fail(v, r->status, r->message);
    advance(v);
}

static void read_ahead(struct values *v)
{
    for (size_t key = v->next; key < key_list_count(&v->keys) && key < v->next + v->window && !v->failure;
         key++) {
        struct slot *slot = slot_of(v, key);
        if (slot->state != SLOT_UNREAD)
            continue;
        if (is_level(v, key)) {
            slot->state = SLOT_READY;
            continue;
        }
        if (slot->expected_bytes == 0)
            slot->expected_bytes = reads_expected_size(v->gate, key_list_at(&v->keys, key));
        if (key > v->next && v->ahead_bytes + slot->expected_bytes > AHEAD_BYTES)
            return;
        slot->values = v;
        slot->status = gate_get(v->gate, key_list_at(&v->keys, key), NULL, NULL, on_value, slot);
        slot->state = slot->status == KV_OK ? SLOT_READING : SLOT_READY;
        if (slot->status == KV_OK) {
            v->in_flight++;
            v->ahead_bytes += slot->expected_bytes;
        } else if (v->listing || slot->status == KV_E_NO_MEMORY) {
            fail(v, slot->status, kv_reason());
        }
    }
}

/* ---- writing ---- */

static void begin_entry(struct values *v, struct slot *slot)
{
    check_memory(v, buf_printf(&v->out, "%s{\"key\":", v->separator));
    check_memory(v, json_text_bytes(&v->out, key_list_at(&v->keys, v->next)));
    v->separator = ",";
    if (is_level(v, v->next)) {
        check_memory(v, buf_printf(&v->out, ",\"level\":true}"));
        return;
    }
    if (slot->status != KV_OK) {
        check_memory(v, buf_printf(&v->out, ",\"status\":\"%s\"%s}", kv_error_word(slot->status),
                                   slot->unproven ? ",\"proven\":false" : ""));
        return;
    }
    check_memory(v, buf_printf(&v->out, ",\"value\":"));
    check_memory(v, json_text_begin(&v->text, buf_bytes(&slot->value), slot->asked_ms, &v->out));
    slot->state = SLOT_WRITING;
}

static void end_entry(struct values *v, const struct slot *slot)
{
    char stamp[40];
    check_memory(v, buf_printf(&v->out, ",\"stamp\":\"%s\"", stamp_text(slot->stamp, stamp)));
    if (kind_is_mergeable(slot->kind))
        check_memory(v, buf_printf(&v->out, ",\"type\":\"%s\"", kind_word(slot->kind)));
    if (slot->ttl_ms)
        check_memory(v, buf_printf(&v->out, ",\"ttl_ms\":%llu", (unsigned long long)slot->ttl_ms));
    check_memory(v, buf_append_byte(&v->out, '}'));
}

static void end_response(struct values *v)
{
    const struct listing *listing = v->listing;
    check_memory(v, buf_append_byte(&v->out, ']'));
    if (listing)
        check_memory(v, list_query_write_ending(&listing->query, listing->complete, listing->done, &v->out));
    check_memory(v, buf_printf(&v->out, "}\n"));
}

static bool is_complete(const struct values *v)
{
    return v->next > key_list_count(&v->keys);
}

/* Appends the next piece of the response. Returns false if the next value has not arrived. */
static bool write_piece(struct values *v)
{
    struct slot *slot = slot_of(v, v->next);
    if (slot->state == SLOT_UNREAD)
        read_ahead(v);
    if (v->next == key_list_count(&v->keys))
        end_response(v);
    else if (slot->state == SLOT_UNREAD || slot->state == SLOT_READING)
        return false;
    else if (slot->state == SLOT_READY &&
             (slot->status == KV_OK || is_unreadable(slot->status) || !v->listing))
        begin_entry(v, slot);
    if (slot->state == SLOT_WRITING && !v->failure) {
        check_memory(v, json_text_continue(&v->text, &v->out));
        if (v->text.state != JSON_TEXT_DONE)
            return true;
        end_entry(v, slot);
    }
    drop_value(v, slot);
    *slot = (struct slot){0};
    v->next++;
    return true;
}

static void fill(struct values *v, size_t bytes)
{
    while (!v->failure && !is_complete(v) && v->out.len < bytes && write_piece(v)) {
    }
    read_ahead(v);
    size_t before = v->counted_bytes;
    v->counted_bytes = sizeof *v + v->out.cap;
    if (!count_bytes(v, before, v->counted_bytes))
        check_memory(v, KV_E_NO_MEMORY);
}

static ssize_t on_writable(void *arg, uint64_t position, char *to, size_t most)
{
    struct values *v = arg;
    (void)position;
    if (v->out_sent == v->out.len) {
        v->out_sent = v->out.len = 0;
        fill(v, CHUNK_BYTES);
    }
    if (v->failure)
        return MHD_CONTENT_READER_END_WITH_ERROR;
    if (v->out.len == 0 && is_complete(v))
        return MHD_CONTENT_READER_END_OF_STREAM;
    if (v->out.len == 0) {
        v->state = SUSPENDED;
        MHD_suspend_connection(v->connection);
        return 0;
    }
    size_t len = v->out.len - v->out_sent < most ? v->out.len - v->out_sent : most;
    memcpy(to, v->out.data + v->out_sent, len);
    v->out_sent += len;
    return (ssize_t)len;
}

static void on_gone(void *arg)
{
    release(arg);
}

static void advance(struct values *v)
{
    if (v->state == SUSPENDED) {
        v->state = STREAMING;
        http_resume(v->server, v->connection);
    }
    if (v->state != BUFFERING)
        return;
    fill(v, WHOLE_BYTES);
    if (v->failure) {
        http_fail(v->q, v->failure, v->cause, NULL);
        release(v);
    } else if (is_complete(v)) {
        http_answer(v->q, MHD_HTTP_OK, "application/json", buf_bytes(&v->out));
        release(v);
    } else if (v->out.len >= WHOLE_BYTES) {
        v->state = STREAMING;
        http_answer_stream(v->q, "application/json", on_writable, on_gone, v);
    }
}

/* Returns NULL after an answer. */
static struct values *values_make(struct http_request *q)
{
    struct values *v = calloc(1, sizeof *v);
    if (!v) {
        http_fail(q, KV_E_NO_MEMORY, HTTP_NO_MEMORY, NULL);
        return NULL;
    }
    v->gate = q->gate;
    v->server = q->server;
    v->q = q;
    v->connection = q->connection;
    v->window = WINDOW_FIRST;
    v->separator = "";
    check_memory(v, buf_printf(&v->out, "{\"keys\":["));
    return v;
}

/* ---- POST /kv ---- */

static void on_keys(struct http_request *q, struct key_list keys, uint64_t unused)
{
    struct values *v = values_make(q);
    (void)unused;
    if (!v) {
        key_list_deinit(&keys, q->gate);
        return;
    }
    v->keys = keys;
    advance(v);
}

void http_get_many(struct http_request *q)
{
    key_list_parse(q, false, on_keys, 0);
}

/* ---- GET /kv?values=1 ---- */

static void scan_next(struct values *v);

static bool wants_more(const struct listing *listing)
{
    return listing->query.limit && listing->value_bytes < KV_MANY_MAX_BYTES;
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct values *v = arg;
    struct listing *listing = v->listing;
    struct bytes key = {0};
    uint32_t taken = 0;
    if (page->status != KV_OK)
        fail(v, page->status, page->message);
    for (; !v->failure && taken < page->count && wants_more(listing); taken++) {
        const struct kv_scan_entry *entry = &page->entries[taken];
        key = bytes_of(entry->key, entry->key_len);
        check_memory(v, key_list_add(&v->keys, v->gate, key));
        listing->query.limit--;
        if (list_query_is_level(&listing->query, key))
            continue;
        reads_note_size(v->gate, key, entry->value_len);
        listing->value_bytes += entry->value_len;
    }
    listing->complete &= page->complete;
    listing->done = page->done && taken == page->count;
    struct kv_cursor cursor = taken > 0 && taken < page->count ? cursor_after(key) : page->next;
    check_memory(v, list_query_advance(&listing->query, cursor));
    if (!v->failure && !listing->done && wants_more(listing))
        scan_next(v);
    else
        advance(v);
}

static void scan_next(struct values *v)
{
    int rc = list_query_scan(&v->listing->query, v->gate, on_page, v);
    if (rc == KV_OK)
        return;
    fail(v, rc, kv_reason());
    advance(v);
}

void http_list_values(struct http_request *q, struct list_query query)
{
    struct values *v = values_make(q);
    if (v)
        v->listing = malloc(sizeof *v->listing);
    if (v && v->listing) {
        *v->listing = (struct listing){.query = query, .complete = true};
        scan_next(v);
        return;
    }
    list_query_deinit(&query);
    if (v) {
        check_memory(v, KV_E_NO_MEMORY);
        advance(v);
    }
}
