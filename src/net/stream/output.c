/* See output.h. */
#include "net/stream/output.h"

#include <stdlib.h>

#include "kv_error.h"

static int add_payload(struct output *o, struct blob *blob)
{
    if (blob->len <= OUTPUT_COPY_MAX_BYTES)
        return buf_append(&o->bytes, blob_bytes(blob));
    if (o->cut_count == o->cut_cap) {
        size_t cap = o->cut_cap ? 2 * o->cut_cap : 8;
        struct output_cut *cuts = realloc(o->cuts, cap * sizeof *cuts);
        if (!cuts)
            return KV_E_NO_MEMORY;
        o->cuts = cuts;
        o->cut_cap = cap;
    }
    o->cuts[o->cut_count++] = (struct output_cut){o->bytes.len, blob_ref(blob)};
    o->cut_bytes += blob->len;
    return KV_OK;
}

int output_add_payloads(struct output *o, size_t head, struct blob *const *payloads, uint32_t count)
{
    size_t cuts = o->cut_count, cut_bytes = o->cut_bytes;
    int rc = KV_OK;
    for (uint32_t i = 0; i < count && rc == KV_OK; i++)
        if (payloads[i])
            rc = add_payload(o, payloads[i]);
    if (rc == KV_OK)
        return KV_OK;
    while (o->cut_count > cuts)
        blob_unref(o->cuts[--o->cut_count].blob);
    o->bytes.len = head;
    o->cut_bytes = cut_bytes;
    return rc;
}

unsigned output_vectors(const struct output *o, size_t skip, struct bytes *v, unsigned max)
{
    unsigned n = 0;
    size_t at = 0;
    for (size_t i = 0; i <= o->cut_count && n < max; i++) {
        size_t end = i < o->cut_count ? o->cuts[i].at : o->bytes.len;
        struct bytes pieces[2] = {bytes_of(o->bytes.data + at, end - at),
                                  i < o->cut_count ? blob_bytes(o->cuts[i].blob) : (struct bytes){NULL, 0}};
        at = end;
        for (int k = 0; k < 2 && n < max; k++) {
            if (skip >= pieces[k].len) {
                skip -= pieces[k].len;
                continue;
            }
            v[n++] = bytes_of(pieces[k].data + skip, pieces[k].len - skip);
            skip = 0;
        }
    }
    return n;
}

void output_clear(struct output *o, size_t keep_bytes)
{
    for (size_t i = 0; i < o->cut_count; i++)
        blob_unref(o->cuts[i].blob);
    o->cut_count = o->cut_bytes = 0;
    buf_clear(&o->bytes);
    if (o->bytes.cap > keep_bytes)
        buf_deinit(&o->bytes);
}

void output_deinit(struct output *o)
{
    output_clear(o, 0);
    free(o->cuts);
    *o = (struct output){0};
}
