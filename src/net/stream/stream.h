/* A TCP connection on libuv, in the clear or with TLS: that of a node, of libkv and of a gate's Redis client.
 *
 *     socket -> heard -> (TLS) -> received              out -> stream_flush -> (TLS) -> socket
 *
 * What a turn of the loop gathers in `out` is written at its end, with one system call. What the socket does not take at
 * once goes to libuv, and meanwhile the next turns gather. Limits are the owner's: it knows what the bytes mean.
 *
 * The owner opens and closes `tcp`, also from within a call; the memory stays until libuv has let go of it. */
#ifndef STREAM_STREAM_H
#define STREAM_STREAM_H

#include <uv.h>

#include "net/stream/output.h"
#include "net/tls/tls.h"

struct stream;

struct stream_calls {
    /* Where the next bytes are read to. */
    uv_buf_t (*place)(struct stream *s);
    /* Bytes as they came; `tls` may be set now. False: nothing more is to be done with them. */
    bool (*heard)(struct stream *s, struct bytes came);
    /* The handshake is over. */
    void (*secured)(struct stream *s);
    /* What they say, borrowed. With TLS that may be nothing, and there may be something to flush. */
    void (*received)(struct stream *s, struct bytes plain);
    /* Nothing more comes. UV_EOF: the other side has said so; STREAM_E_TLS: tls_why; else libuv's error. */
    void (*ended)(struct stream *s, int status);
    /* libuv has written what it was left with, or has failed to. */
    void (*written)(struct stream *s, int status);
};

#define STREAM_E_TLS UV_EPROTO

/* What the streams of one loop share. */
struct streams {
    const struct stream_calls *calls;
    const struct tls_calls *tls; /* NULL: none of them has TLS */
    size_t keep_bytes;           /* of a buffer that is empty */
    struct buf plain;            /* what TLS has decrypted */
    uint64_t reads, writes, bytes_in, bytes_out;
};

struct stream {
    uv_tcp_t tcp;
    struct streams *all;
    struct tls *tls; /* NULL: in the clear */
    struct output out;
    struct output writing; /* libuv has it; empty: it has nothing */
    struct buf sealed;     /* TLS's own bytes, which wait for the next flush */
    bool reading;
    bool last, said_last; /* `out` has all that will ever be said: TLS tells the other side so */
    uv_write_t request;
};

static inline void streams_deinit(struct streams *all)
{
    buf_deinit(&all->plain);
}

/* Of one that is all zeros, or whose last socket was closed before it was connected. */
void stream_init(struct stream *s, struct streams *all, uv_loop_t *loop);
void stream_deinit(struct stream *s);

/* Starts or stops reading. Returns libuv's error. */
int stream_read(struct stream *s, bool wanted);

/* Begins the handshake of one that has dialled. */
void stream_greet(struct stream *s);

/* Writes what it can, unless libuv is still at it: then `written` is the time to come back. Returns libuv's error, or
 * STREAM_E_TLS. */
int stream_flush(struct stream *s);

/* Drops what has not begun to leave. */
void stream_discard(struct stream *s);

/* Gives back buffers that are empty and larger than `keep_bytes`. */
void stream_trim(struct stream *s, size_t keep_bytes);

static inline bool stream_busy(const struct stream *s)
{
    return output_size(&s->writing) > 0;
}

static inline size_t stream_queued(const struct stream *s)
{
    return output_size(&s->out) + output_size(&s->writing);
}

#endif
