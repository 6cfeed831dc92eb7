/* See bundle.h. */
#include <stdlib.h>

#include "base/hash.h"
#include "sim/world/internal.h"

/* Hashes the message's own frame, apart from the clock, which a batch shares, and the fields that only members use. */
static uint64_t fingerprint(struct message m)
{
    struct buf frame = {0};
    m.hlc = 0;
    if (m.type == MSG_WRITE_ACK) {
        m.write_ack.sequence = 0;
        m.write_ack.time = (struct replica_time){0};
    } else if (m.type == MSG_READ_REPLY) {
        m.read_reply.full = m.read_reply.rejected = false;
        m.read_reply.time = (struct replica_time){0};
    }
    net_encode(&m, &frame);
    uint64_t hash = hash64(buf_bytes(&frame));
    buf_deinit(&frame);
    return hash;
}

void bundle_add(struct bundle *b, uint64_t id, const struct message *m, bool as_batch)
{
    KV_ASSERT(b->count < STEP_EVENTS_MAX && (as_batch || !b->has_batch));
    b->has_batch = as_batch;
    b->ids[b->count] = id;
    b->fingerprints[b->count++] = as_batch ? fingerprint(*m) : 0;
    if (as_batch)
        KV_ASSERT(batch_append(m, &b->frames, &b->open_batch_bytes) == KV_OK);
    else
        net_encode(m, &b->frames);
}

void bundle_check(const struct bundle *b, const struct message *decoded)
{
    for (uint32_t i = 0; i < b->count; i++) {
        bool batch_kept_message = !b->fingerprints[i] || b->fingerprints[i] == fingerprint(decoded[i]);
        KV_ASSERT(batch_kept_message);
    }
}

void bundle_destroy(struct bundle *b)
{
    list_remove(&b->link);
    buf_deinit(&b->frames);
    free(b);
}
