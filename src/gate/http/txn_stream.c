#include "gate/http/txn_stream.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/blob.h"
#include "report/json_text.h"
#include "report/json_txn.h"

/* The text that precedes a value, and that value. The last part has only the end of the response. */
struct part {
    size_t frame_end;
    bool has_value;
    struct blob *value;
};

struct txn_stream {
    struct gate *gate;
    size_t counted_bytes;
    struct buf frame; /* The whole response except for the values. */
    struct json_text value;
    struct buf out;
    size_t out_sent;
    size_t next, count;
    struct part parts[];
};

static void destroy(void *arg)
{
    struct txn_stream *s = arg;
    for (size_t i = 0; i < s->count; i++)
        blob_unref(s->parts[i].value);
    (void)gate_waits(s->gate, s->counted_bytes, 0);
    buf_deinit(&s->frame);
    buf_deinit(&s->out);
    free(s);
}

/* ---- keeping the result ---- */

struct source {
    struct bytes value;
    struct part *part;
};

static int by_address(const void *a, const void *b)
{
    uintptr_t x = (uintptr_t)((const struct source *)a)->value.data;
    uintptr_t y = (uintptr_t)((const struct source *)b)->value.data;
    return (x > y) - (x < y);
}

/* libkv gives all reads of one key the same address. */
static int copy_values(struct txn_stream *s, const struct kv_txn_entry *entries, uint32_t count,
                       size_t *bytes)
{
    struct source *sources = calloc(s->count, sizeof *sources);
    if (!sources)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < count; i++)
        sources[i] = (struct source){bytes_of(entries[i].value, entries[i].value_len), &s->parts[i]};
    qsort(sources, count, sizeof *sources, by_address);
    int rc = KV_OK;
    for (struct source *it = sources; rc == KV_OK && it < sources + count; it++) {
        if (it->value.len == 0)
            continue;
        bool repeats = it > sources && it[-1].value.data == it->value.data;
        it->part->value = repeats ? blob_ref(it[-1].part->value) : blob_copy(it->value);
        *bytes += repeats ? 0 : it->value.len;
        rc = it->part->value ? KV_OK : KV_E_NO_MEMORY;
    }
    free(sources);
    return rc;
}

static int append_text(const char *text, size_t len, void *out)
{
    return buf_append(out, bytes_of(text, len)) == KV_OK ? 0 : -1;
}

/* Appends the members of an object, without its braces. */
static int append_members(struct buf *out, const json_t *object)
{
    return json_dump_callback(object, append_text, out, JSON_COMPACT | JSON_EMBED) ? KV_E_NO_MEMORY : KV_OK;
}

static int write_frame(struct txn_stream *s, const json_t *head, const char *name,
                       const struct kv_txn_entry *entries, uint32_t count)
{
    int rc = buf_printf(&s->frame, "{");
    rc = rc ? rc : append_members(&s->frame, head);
    rc = rc ? rc : buf_printf(&s->frame, ",\"%s\":[", name);
    for (uint32_t i = 0; rc == KV_OK && i < count; i++) {
        json_t *entry = json_txn_entry(&entries[i], false);
        rc = buf_printf(&s->frame, i ? "},{" : "{");
        rc = rc ? rc : append_members(&s->frame, entry);
        json_decref(entry);
        if (rc == KV_OK && entries[i].found)
            rc = buf_printf(&s->frame, ",\"value\":");
        s->parts[i].has_value = entries[i].found;
        s->parts[i].frame_end = s->frame.len;
    }
    rc = rc ? rc : buf_printf(&s->frame, count ? "}]}\n" : "]}\n");
    s->parts[count].frame_end = s->frame.len;
    return json_lost_memory() ? KV_E_NO_MEMORY : rc;
}

/* ---- writing ---- */

static int begin_part(struct txn_stream *s)
{
    const struct part *part = &s->parts[s->next];
    size_t from = s->next++ ? part[-1].frame_end : 0;
    int rc = buf_append(&s->out, bytes_of(s->frame.data + from, part->frame_end - from));
    return rc || !part->has_value ? rc : json_text_begin_bytes(&s->value, blob_bytes(part->value), &s->out);
}

static bool is_complete(const struct txn_stream *s)
{
    return s->next == s->count;
}

static ssize_t on_writable(void *arg, uint64_t position, char *to, size_t most)
{
    struct txn_stream *s = arg;
    (void)position;
    if (s->out_sent == s->out.len) {
        s->out_sent = s->out.len = 0;
        while (s->out.len < most && !is_complete(s))
            if (s->value.state == JSON_TEXT_DONE ? begin_part(s) : json_text_continue(&s->value, &s->out))
                return MHD_CONTENT_READER_END_WITH_ERROR;
    }
    size_t len = s->out.len - s->out_sent < most ? s->out.len - s->out_sent : most;
    if (len == 0)
        return MHD_CONTENT_READER_END_OF_STREAM;
    memcpy(to, s->out.data + s->out_sent, len);
    s->out_sent += len;
    return (ssize_t)len;
}

bool txn_stream_entries(struct http_request *q, json_t *head, const char *name,
                        const struct kv_txn_entry *entries, uint32_t count)
{
    size_t bytes = sizeof(struct txn_stream) + ((size_t)count + 1) * sizeof(struct part);
    struct txn_stream *s = calloc(1, bytes);
    int rc = KV_E_NO_MEMORY;
    if (s) {
        s->gate = q->gate;
        s->count = (size_t)count + 1;
        s->value.state = JSON_TEXT_DONE;
        rc = copy_values(s, entries, count, &bytes);
        rc = rc ? rc : write_frame(s, head, name, entries, count);
    }
    json_decref(head);
    if (rc != KV_OK) {
        if (s)
            destroy(s);
        return false;
    }
    s->counted_bytes = bytes + s->frame.cap;
    (void)gate_waits(s->gate, 0, s->counted_bytes);
    http_answer_stream(q, "application/json", on_writable, destroy, s);
    return true;
}

bool txn_stream_answer(struct http_request *q, const struct kv_txn_result *result)
{
    KV_ASSERT(result->outcome == KV_TXN_COMMITTED);
    struct kv_txn_result without_reads = *result;
    without_reads.read_count = 0;
    json_t *head = json_txn_result(&without_reads, true);
    json_object_del(head, "reads");
    return txn_stream_entries(q, head, "reads", result->reads, result->read_count);
}
