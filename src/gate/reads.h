/* Paces the reads of large values.
 *
 * All clients share the gateway's connections to the nodes, so a small read waits behind every byte that was requested
 * before it. The gateway therefore remembers which keys had large values, and has only READS_LARGE_BYTES of those values in
 * flight. Reads of keys whose size is unknown have a window that works like TCP's slow start: it doubles while it is full and
 * the values are small, and shrinks when a value is large. Reads of values that are known to be small never wait.
 *
 * Only one read of a key is in flight until the key's size is known. A gateway that is already busy with
 * many unknown keys has a wide window, so a sudden burst of unknown large values can still delay other
 * clients. It cannot exhaust the memory: libkv drops the values that it has no room for (KV_DROPPABLE), and their reads are
 * repeated at the pace of large values. */
#ifndef GATE_READS_H
#define GATE_READS_H

#include "base/bytes.h"
#include "kv_causal.h"
#include "kv_session.h"
#include "kv_update.h"

#define READS_LARGE_BYTES (4u << 20)
#define READS_SIZE_SLOTS  16384u
#define READS_PROBE_SLOTS 1024u

struct gate;

struct read_queue {
    struct read *first, *last; /* `last` is valid only if `first` is set. */
};

/* {0} is the initial state. */
struct reads {
    struct read_queue large, unknown;
    struct kv_session *session; /* See gate_use_session. */
    size_t in_flight_bytes;
    uint32_t unknown_in_flight, window;
    struct read *probes[READS_PROBE_SLOTS]; /* Reads of unknown size that are in flight, by the key's hash. */
    uint64_t window_full_ms;                /* When the window was last full. */
    struct {
        uint32_t tag, bytes;
    } sizes
        [READS_SIZE_SLOTS]; /* Indexed by the key's hash; a collision only makes the gateway forget a size. */
};

/* Works like kv_use_session, and also for reads that are queued. `session` must stay open until their callbacks. */
void gate_use_session(struct gate *g, struct kv_session *session);

/* Records the size of a value that was written or listed. gate_get does so for its own results. */
void reads_note_size(struct gate *g, struct bytes key, size_t bytes);

/* Returns the size that the value last had, or 0 if the value is small or unknown. */
size_t reads_expected_size(const struct gate *g, struct bytes key);

/* Works like kv_get. `request->via` must stay valid until the callback. Unless `largest` is NULL, `*largest` is raised to the
 * expected size at once, and to the actual size before the callback. */
int gate_get(struct gate *g, struct bytes key, const struct kv_request *request, size_t *largest,
             kv_result_fn done, void *arg);

/* The same for a read of kv_causal.h. */
int gate_get_state(struct gate *g, struct bytes key, enum kv_causal_action action,
                   const struct kv_request *request, size_t *largest, kv_causal_fn done, void *arg);

/* Works like kv_update. A KV_READ is paced only after its value has been dropped, because other commands wait for its round. */
int gate_update(struct gate *g, struct bytes key, const struct kv_update *u, const struct kv_request *request,
                kv_result_fn done, void *arg);

#endif
