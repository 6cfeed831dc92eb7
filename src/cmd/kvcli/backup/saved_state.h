/* The state of a causal key, a counter or a set, as a backup or a typed dump holds it. */
#ifndef CMD_KVCLI_SAVED_STATE_H
#define CMD_KVCLI_SAVED_STATE_H

#include "kv_causal.h"
#include "model/causal/causal.h"

struct saved_state {
    struct causal_state decoded;
    enum kv_kind kind;
    struct kv_bytes *values; /* Siblings or distinct members. */
    size_t value_count;
};

/* Bytes that are no row yield the absent row. */
struct row_view saved_state_row(struct bytes state);

/* Borrows `state`. Returns KV_E_CORRUPT or KV_E_NO_MEMORY. saved_state_deinit is needed even then. */
int saved_state_init(struct saved_state *saved, struct bytes state);
void saved_state_deinit(struct saved_state *saved);

/* Whether a key that was read has the same type and values. Versions do not count, because a restore changes them. */
bool saved_state_equals(const struct saved_state *saved, const struct kv_causal_result *r);

#endif
