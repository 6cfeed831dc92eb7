#include "gate/redis/conn/backlog.h"

#include "kv_error.h"

#define SLICE_BYTES  (1u << 20)
#define SLICE_PIECES 64u

void backlog_discard(struct backlog *b)
{
    output_deinit(&b->plain);
    b->sent = 0;
}

static int copy_slice(const struct backlog *b, struct buf *to)
{
    struct bytes pieces[SLICE_PIECES];
    unsigned count = output_vectors(&b->plain, b->sent, pieces, SLICE_PIECES);
    int rc = KV_OK;
    for (unsigned i = 0; i < count && to->len < SLICE_BYTES && rc == KV_OK; i++) {
        size_t room = SLICE_BYTES - to->len;
        rc = buf_append(to, bytes_of(pieces[i].data, pieces[i].len < room ? pieces[i].len : room));
    }
    return rc;
}

int backlog_flush(struct backlog *b, struct stream *s)
{
    if (stream_busy(s))
        return 0;
    if (output_size(&b->plain) == 0 && (!s->tls || output_size(&s->out) <= SLICE_BYTES))
        return stream_flush(s);
    struct output later = {0};
    *(output_size(&b->plain) ? &later : &b->plain) = s->out;
    s->out = (struct output){0};
    int rc = copy_slice(b, &s->out.bytes);
    size_t len = s->out.bytes.len;
    bool last = s->last;
    s->last = last && b->sent + len == output_size(&b->plain) && output_size(&later) == 0;
    rc = rc == KV_OK ? stream_flush(s) : UV_ENOMEM;
    s->last = last;
    output_deinit(&s->out);
    s->out = later;
    b->sent += len;
    if (b->sent == output_size(&b->plain))
        backlog_discard(b);
    return rc;
}
