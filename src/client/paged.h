/* Keeps the roots and pages of large collections from programs that do not pass KV_PAGED.
 *
 * A request that has read a root comes out of client_next_done early, even if it is a step of a transaction. The shell reads the
 * pages, and hands the request back with the whole collection. A transaction therefore checks its conditions and limits on
 * that value before it commits. A watch pauses in the same way, which keeps its events in order. */
#ifndef CLIENT_PAGED_H
#define CLIENT_PAGED_H

#include "client/client.h"

/* The outcome of reading a root's pages. KV_E_STALE means that they have been collected. */
struct assembled {
    int status;
    const char *message;
    struct bytes value;
};

static inline bool client_done_has_root(const struct client_done *d)
{
    return d->assembles && (d->op == CLIENT_GET || d->op == CLIENT_UPDATE) &&
           d->result.kind == KV_KIND_PLAIN &&
           collection_is_root(bytes_of(d->result.value, d->result.value_len));
}

void client_done_resume(struct client *c, uint64_t now_us, struct client_done *d, struct assembled whole);

/* Pauses the watch of the current event, whose value is a root, and returns its number. Returns 0 if the watch wants roots. */
uint32_t client_event_pause(struct client *c);

/* Returns whether the event is to be delivered. After a temporary failure, the watch reads the key again instead. */
bool client_event_resume(struct client *c, uint64_t now_us, uint32_t watch, const struct kv_event *event);

#endif
