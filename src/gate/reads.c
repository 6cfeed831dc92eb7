#include "gate/reads.h"

#include <stdlib.h>

#include "base/hash.h"
#include "gate/gate.h"

#define LARGE_MIN_BYTES 16384u
#define QUEUED_MAX_MS   30000u /* Bounds the wait when every read ahead in the queue times out. */

struct read {
    struct gate *gate;
    kv_result_fn done;
    void *arg;
    size_t *largest;
    uint64_t hash;
    size_t expected_bytes;
    /* The remaining fields are used only for a large value. */
    struct read *next;
    struct kv_request request;
    uint64_t queued_ms;
    size_t key_len;
    uint8_t key[];
};

static size_t size_of(const struct reads *reads, uint64_t hash)
{
    size_t slot = hash % READS_SIZE_SLOTS;
    return reads->sizes[slot].tag == hash >> 32 ? reads->sizes[slot].bytes : 0;
}

static void note(struct reads *reads, uint64_t hash, size_t bytes)
{
    size_t slot = hash % READS_SIZE_SLOTS;
    if (bytes < LARGE_MIN_BYTES && reads->sizes[slot].tag != hash >> 32)
        return;
    reads->sizes[slot].tag = (uint32_t)(hash >> 32);
    reads->sizes[slot].bytes = bytes < LARGE_MIN_BYTES ? 0 : (uint32_t)bytes;
}

void reads_note_size(struct gate *g, struct bytes key, size_t bytes)
{
    if (bytes >= LARGE_MIN_BYTES && bytes <= KV_VALUE_MAX_BYTES)
        note(&g->reads, hash64(key), bytes);
}

size_t reads_expected_size(const struct gate *g, struct bytes key)
{
    return size_of(&g->reads, hash64(key));
}

static void raise_to(size_t *largest, size_t bytes)
{
    if (largest && *largest < bytes)
        *largest = bytes;
}

static void on_result(const struct kv_result *result, void *arg);

static int submit(struct read *r, struct bytes key, const struct kv_request *request)
{
    int rc = kv_get(r->gate->kv, key.data, key.len, request, on_result, r);
    if (rc == KV_OK)
        r->gate->reads.in_flight_bytes += r->expected_bytes;
    return rc;
}

static void drain(struct gate *g)
{
    struct reads *reads = &g->reads;
    while (reads->in_flight_bytes < READS_LARGE_BYTES && reads->first) {
        struct read *r = reads->first;
        reads->first = r->next;
        bool late = uv_now(g->loop) - r->queued_ms > QUEUED_MAX_MS;
        int rc = late ? KV_E_OVERLOADED : submit(r, bytes_of(r->key, r->key_len), &r->request);
        if (rc == KV_OK)
            continue;
        const struct kv_result failure = {
            .status = rc,
            .message = late ? "too many reads of large values are waiting; retry later" : kv_reason()};
        r->done(&failure, r->arg);
        free(r);
    }
}

static void on_result(const struct kv_result *result, void *arg)
{
    struct read *r = arg;
    struct gate *g = r->gate;
    g->reads.in_flight_bytes -= r->expected_bytes;
    if (result->status == KV_OK || result->status == KV_E_NOT_FOUND)
        note(&g->reads, r->hash, result->value_len);
    raise_to(r->largest, result->value_len);
    r->done(result, r->arg);
    free(r);
    drain(g);
}

int gate_get(struct gate *g, struct bytes key, const struct kv_request *request, size_t *largest,
             kv_result_fn done, void *arg)
{
    struct reads *reads = &g->reads;
    uint64_t hash = hash64(key);
    size_t expected = size_of(reads, hash);
    bool waits = expected && (reads->in_flight_bytes >= READS_LARGE_BYTES || reads->first);
    struct read *r = malloc(sizeof *r + (waits ? key.len : 0));
    if (!r)
        return KV_E_NO_MEMORY;
    *r = (struct read){
        .gate = g, .done = done, .arg = arg, .largest = largest, .hash = hash, .expected_bytes = expected};
    raise_to(largest, expected);
    if (waits) {
        r->request = request ? *request : (struct kv_request){0};
        r->queued_ms = uv_now(g->loop);
        r->key_len = key.len;
        if (key.len)
            memcpy(r->key, key.data, key.len);
        *(reads->first ? &reads->last->next : &reads->first) = r;
        reads->last = r;
        return KV_OK;
    }
    int rc = submit(r, key, request);
    if (rc != KV_OK)
        free(r);
    return rc;
}
