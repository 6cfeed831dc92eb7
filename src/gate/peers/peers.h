/* The gateways of a cluster, as this gateway sees them, and messages between them.
 * docs/internals/gateway.md, "Links between gateways", has the design.
 *
 * `gate->peers` exists whenever the gateway has a Redis listener, from before redis_start until after redis_destroy. All
 * callbacks come from the event loop, never from within a call of this header, and none comes after peers_close. */
#ifndef GATE_PEERS_PEERS_H
#define GATE_PEERS_PEERS_H

#include <uv.h>

#include "base/blob.h"
#include "base/buf.h"
#include "base/list.h"
#include "gate/peers/peer.h"

#define PEERS_MESSAGE_MAX_BYTES (16u << 20)
#define PEERS_QUEUE_MAX_BYTES   (32u << 20)  /* Unsent bytes of one link. */
#define PEERS_QUEUES_MAX_BYTES  (256u << 20) /* Unsent bytes of all links. */
#define PEERS_PARTS_MAX         3u           /* Of one message. */

struct gate;
struct peers;

/* Returns NULL after logging the reason. */
struct peers *peers_create(struct gate *g);
/* Starts discovery, which needs `gate->kv`. */
void peers_start(struct peers *p);
/* Whether the first search for other gateways is over, which takes at most a second. Until then the view is incomplete, and
 * clients must wait. The end is reported to `changed`. */
bool peers_joined(const struct peers *p);
/* Announces that this gateway is about to stop. Returns whether another gateway can take its clients. */
bool peers_drain(struct peers *p);
void peers_close(struct peers *p);
void peers_destroy(struct peers *p);

/* Offers a new connection to the Redis port. Returns true if another gateway has opened it. The link then continues on a
 * duplicate of the socket, and the caller closes the original. */
bool peers_accept(struct peers *p, const uv_tcp_t *socket, struct bytes first_bytes);

/* ---- The view ---- */

/* The view includes this gateway and is sorted by id. Indexes and pointers are valid until control returns to the event
 * loop, so remember a gateway by its id. */
uint32_t peers_count(const struct peers *p);
const struct peer *peers_at(const struct peers *p, uint32_t index);
const struct peer *peers_self(const struct peers *p);
const struct peer *peers_by_id(const struct peers *p, const char *id); /* NULL if the id is unknown. */

/* Whether clients of this gateway may be sent to `peer`. That holds for the substitutes that are live, or isolated
 * but not demoted. If there is none, it holds for the demoted substitutes, and failing those for this gateway alone, so at
 * least one gateway is always offered. */
bool peers_offered(const struct peers *p, const struct peer *peer);

/* Whether this gateway can serve neither reads nor writes, and is cut off from the substitutes that might. Its clients should
 * then ask another gateway where to go. A change is reported to `changed`. */
bool peers_stranded(const struct peers *p);

/* The gateway that Sentinel names, never NULL, and the epoch of that choice (view.h). */
const struct peer *peers_master(const struct peers *p);
uint64_t peers_master_epoch(const struct peers *p);

/* The silence after which a gateway counts as unreachable. */
uint32_t peers_timeout_ms(const struct peers *p);

struct peers_counters {
    uint64_t master_changes;
    uint64_t links_lost, links_rejected, links_overflowed;
    uint64_t messages_sent, messages_received;
};

const struct peers_counters *peers_counters(const struct peers *p);
int peers_write_metrics(const struct peers *p, struct buf *out);

/* ---- Messages ---- */

/* The numbers are part of the link protocol. A gateway ignores the types that it does not know. */
enum peer_message {
    PEER_MESSAGE_PUBLISH = 16,
    PEER_MESSAGE_INTEREST = 17, /* The subscriptions of a gateway. */
    PEER_MESSAGE_SCRIPT = 18,
};

/* Queues the concatenation of `parts` for one gateway. Messages arrive in order and at most once. A message that was queued
 * is lost only if its link breaks, and the next link is then reported to `linked` on both sides. A detour
 * (detour.h) counts as a link.
 *
 * Returns KV_E_UNAVAILABLE if there is no link to `to`, KV_E_TOO_LARGE above PEERS_MESSAGE_MAX_BYTES, and KV_E_OVERLOADED
 * if the link's queue is full, which also resets the link. Nothing is queued in these cases. */
int peers_send(struct peers *p, const struct peer *to, enum peer_message type, const struct bytes *parts,
               uint32_t part_count);
/* The same for a body that several links share. A direct link takes a reference instead of a copy. */
int peers_send_blob(struct peers *p, const struct peer *to, enum peer_message type, struct blob *body);

/* The bytes that wait to be written to `to`. A sender can slow down before the queue is full. */
size_t peers_queued_bytes(const struct peers *p, const struct peer *to);

/* ---- Callbacks ---- */

/* Embed an observer in your state. Each callback may be NULL, and may send messages. */
struct peers_observer {
    /* A gateway was added or removed, its `state`, `demoted`, `linked` or `direct` changed, or the master changed. */
    void (*changed)(struct peers_observer *o);
    /* A new link to `peer` is up, possibly in place of an earlier one. State that the peer needs must be sent again. */
    void (*linked)(struct peers_observer *o, const struct peer *peer);
    /* Every observer receives every message. `body` is borrowed. */
    void (*received)(struct peers_observer *o, const struct peer *from, enum peer_message type,
                     struct bytes body);
    struct list link;
};

/* The observer must stay valid until peers_close. */
void peers_observe(struct peers *p, struct peers_observer *o);

#endif
