/* What waits to be written to a stream, in order: bytes, and between them blobs that are referenced, not copied. */
#ifndef STREAM_OUTPUT_H
#define STREAM_OUTPUT_H

#include "base/blob.h"
#include "base/buf.h"

#define OUTPUT_COPY_MAX_BYTES 1024u /* a shorter blob is copied all the same: fewer vectors */

/* A blob that goes between two bytes of the buffer. */
struct output_cut {
    size_t at;
    struct blob *blob;
};

struct output {
    struct buf bytes; /* its owner appends to these */
    struct output_cut *cuts;
    size_t cut_count, cut_cap;
    size_t cut_bytes;
};

static inline size_t output_size(const struct output *o)
{
    return o->bytes.len + o->cut_bytes;
}

/* Ends a frame that begins at byte `head` with its payloads; NULL ones are empty. KV_E_NO_MEMORY: nothing of the frame is
 * left, since nothing behind half a one could be read. */
int output_add_payloads(struct output *o, size_t head, struct blob *const *payloads, uint32_t count);

/* As at most `max` pieces, without the `skip` bytes that are written already. Returns how many. */
unsigned output_vectors(const struct output *o, size_t skip, struct bytes *v, unsigned max);

/* A buffer larger than `keep_bytes` is given back. */
void output_clear(struct output *o, size_t keep_bytes);
void output_deinit(struct output *o);

#endif
