/* See stream.h. */
#include "net/stream/stream.h"

#include <stdlib.h>

#include "base/list.h"
#include "kv_error.h"

#define VECTORS_MAX 512u /* written at once */

/* So a vector of bytes is one of libuv's. */
_Static_assert(sizeof(uv_buf_t) == sizeof(struct bytes) &&
                   offsetof(uv_buf_t, base) == offsetof(struct bytes, data) &&
                   offsetof(uv_buf_t, len) == offsetof(struct bytes, len),
               "uv_buf_t is laid out as struct bytes");

void stream_init(struct stream *s, struct streams *all, uv_loop_t *loop)
{
    s->all = all;
    uv_tcp_init(loop, &s->tcp);
}

void stream_deinit(struct stream *s)
{
    if (s->tls)
        s->all->tls->destroy(s->tls);
    buf_deinit(&s->sealed);
    output_deinit(&s->out);
    output_deinit(&s->writing);
}

static bool is_open(const struct stream *s)
{
    return !uv_is_closing((const uv_handle_t *)&s->tcp);
}

/* ---- reading */

static void unseal(struct stream *s, struct bytes came)
{
    struct streams *all = s->all;
    struct buf plain = all->plain;
    all->plain = (struct buf){0}; /* what the owner does with it may come back here, for another stream */
    buf_clear(&plain);
    bool was_ready = all->tls->ready(s->tls);
    int rc = all->tls->receive(s->tls, came, &plain, &s->sealed);
    if (!was_ready && all->tls->ready(s->tls))
        all->calls->secured(s);
    if (is_open(s))
        all->calls->received(s, buf_bytes(&plain));
    if (is_open(s) && rc != KV_OK)
        all->calls->ended(s, rc == KV_E_CLOSED ? UV_EOF : rc == KV_E_NO_MEMORY ? UV_ENOMEM : STREAM_E_TLS);
    buf_deinit(&all->plain);
    all->plain = plain;
}

void stream_greet(struct stream *s)
{
    unseal(s, (struct bytes){NULL, 0});
}

static void on_alloc(uv_handle_t *handle, size_t suggested, uv_buf_t *buf)
{
    struct stream *s = container_of((uv_tcp_t *)handle, struct stream, tcp);
    (void)suggested;
    *buf = s->all->calls->place(s);
}

static void on_read(uv_stream_t *handle, ssize_t n, const uv_buf_t *buf)
{
    struct stream *s = container_of((uv_tcp_t *)handle, struct stream, tcp);
    const struct stream_calls *calls = s->all->calls;
    if (n < 0)
        calls->ended(s, (int)n);
    if (n <= 0)
        return;
    struct bytes came = bytes_of(buf->base, (size_t)n);
    s->all->reads++;
    s->all->bytes_in += came.len;
    if (calls->heard(s, came))
        (s->tls ? unseal : calls->received)(s, came);
}

int stream_read(struct stream *s, bool wanted)
{
    if (wanted == s->reading)
        return 0;
    s->reading = wanted;
    return wanted ? uv_read_start((uv_stream_t *)&s->tcp, on_alloc, on_read)
                  : uv_read_stop((uv_stream_t *)&s->tcp);
}

/* ---- writing */

/* What was gathered becomes what is sent. */
static int seal(struct stream *s)
{
    struct bytes v[VECTORS_MAX];
    int rc = KV_OK;
    for (size_t done = 0; done < output_size(&s->out) && rc == KV_OK;) {
        unsigned count = output_vectors(&s->out, done, v, VECTORS_MAX);
        rc = s->all->tls->send(s->tls, v, count, &s->sealed);
        while (count)
            done += v[--count].len;
    }
    if (s->last && !s->said_last)
        s->all->tls->end(s->tls, &s->sealed);
    s->said_last = s->last;
    output_clear(&s->out, s->all->keep_bytes);
    struct buf spare = s->out.bytes;
    s->out.bytes = s->sealed;
    s->sealed = spare;
    return rc == KV_OK ? 0 : STREAM_E_TLS;
}

static void on_written(uv_write_t *request, int status)
{
    struct stream *s = container_of(request, struct stream, request);
    output_clear(&s->writing, s->all->keep_bytes);
    if (is_open(s))
        s->all->calls->written(s, status);
}

static int write_rest(struct stream *s, size_t done)
{
    struct output spare = s->writing; /* empty, with its capacity */
    s->writing = s->out;
    s->out = spare;
    size_t max = 2 * s->writing.cut_count + 1;
    struct bytes *v = malloc(max * sizeof *v);
    unsigned count = v ? output_vectors(&s->writing, done, v, (unsigned)max) : 0;
    int rc = v ? uv_write(&s->request, (uv_stream_t *)&s->tcp, (uv_buf_t *)v, count, on_written) : UV_ENOMEM;
    free(v); /* libuv has its own copy of the vectors */
    if (rc != 0)
        output_clear(&s->writing, s->all->keep_bytes);
    return rc;
}

int stream_flush(struct stream *s)
{
    struct bytes v[VECTORS_MAX];
    size_t done = 0;
    if (stream_busy(s))
        return 0;
    int rc = s->tls ? seal(s) : 0;
    s->all->bytes_out += output_size(&s->out);
    while (rc >= 0 && done < output_size(&s->out)) {
        unsigned count = output_vectors(&s->out, done, v, VECTORS_MAX);
        rc = uv_try_write((uv_stream_t *)&s->tcp, (uv_buf_t *)v, count);
        done += rc > 0 ? (size_t)rc : 0;
        s->all->writes++;
    }
    if (rc == UV_EAGAIN)
        return write_rest(s, done);
    output_clear(&s->out, s->all->keep_bytes);
    return rc < 0 ? rc : 0;
}

void stream_discard(struct stream *s)
{
    output_clear(&s->out, s->all->keep_bytes);
    buf_clear(&s->sealed);
}

void stream_trim(struct stream *s, size_t keep_bytes)
{
    if (output_size(&s->out) == 0)
        output_clear(&s->out, keep_bytes);
    if (!stream_busy(s))
        output_clear(&s->writing, keep_bytes);
    if (s->sealed.len == 0 && s->sealed.cap > keep_bytes)
        buf_deinit(&s->sealed);
}
