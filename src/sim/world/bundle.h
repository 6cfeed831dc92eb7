/* A bundle is what a shell gets from one read of a socket: small reads, writes and their replies, which arrive together.
 * Between libkv and a node they are encoded as batches (wire/batch.h). Only runs with `batching` have bundles.
 * Bandwidths, service times, `extra_delay_us` and sim_usage ignore bundles, so scenarios and models run without them. */
#ifndef SIM_BUNDLE_H
#define SIM_BUNDLE_H

#include "base/list.h"
#include "sim/world/cluster.h"
#include "wire/batch.h"

struct bundle {
    struct list link;
    struct buf frames;
    size_t open_batch_bytes; /* See batch_append. */
    bool has_batch;
    uint32_t count;
    uint64_t ids[STEP_EVENTS_MAX]; /* Observers identify the messages by these numbers. */
    uint64_t fingerprints[STEP_EVENTS_MAX];
};

void bundle_add(struct bundle *b, uint64_t id, const struct message *m, bool as_batch);

/* Asserts that each message of a batch has kept its meaning. The checkers of histories would miss a lost flag that only costs
 * time: without `locked`, for example, libkv takes a healthy replica for stale and avoids it. */
void bundle_check(const struct bundle *b, const struct message *decoded);

void bundle_destroy(struct bundle *b);

#endif
