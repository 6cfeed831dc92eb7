#include "gate/redis/backlog.h"

#include "kv_error.h"

#define SLICE_BYTES (1u << 20)

void backlog_discard(struct backlog *b)
{
    buf_deinit(&b->plain);
    b->sent = 0;
}

int backlog_flush(struct backlog *b, struct stream *s)
{
    if (stream_busy(s))
        return 0;
    if (b->plain.len == 0 && (!s->tls || s->out.bytes.len <= SLICE_BYTES))
        return stream_flush(s);
    struct buf later = {0};
    *(b->plain.len ? &later : &b->plain) = s->out.bytes;
    s->out.bytes = (struct buf){0};
    size_t len = b->plain.len - b->sent < SLICE_BYTES ? b->plain.len - b->sent : SLICE_BYTES;
    bool last = s->last;
    s->last = last && b->sent + len == b->plain.len && later.len == 0;
    int rc =
        buf_set(&s->out.bytes, bytes_of(b->plain.data + b->sent, len)) == KV_OK ? stream_flush(s) : UV_ENOMEM;
    s->last = last;
    buf_deinit(&s->out.bytes);
    s->out.bytes = later;
    b->sent += len;
    if (b->sent == b->plain.len)
        backlog_discard(b);
    return rc;
}
