/* One authenticated connection between two gateways. It runs over the Redis port of the gateway that accepts it.
 *
 *     dialler                                         acceptor
 *     preamble                         ------>
 *                                      <------        preamble
 *                    TLS handshake, if the gateways use TLS
 *     CHALLENGE: nonce                 ------>
 *                                      <------        RESPONSE: nonce, proof
 *     HELLO: proof, registration       ------>
 *                                      <----->        heartbeats and messages
 *
 * Both proofs are HMACs under the acceptor's token, which the dialler has read from the nodes' directory.
 *
 * The token is new for each process, so a proof also shows that the gateway has not restarted. */
#ifndef GATE_PEERS_LINK_H
#define GATE_PEERS_LINK_H

#include "base/list.h"
#include "gate/peers/protocol.h"
#include "net/stream/stream.h"

struct gate;
struct link;

enum link_end {
    LINK_BROKEN,
    LINK_REFUSED,  /* No process listens at the address, or not the process that was dialled. */
    LINK_REJECTED, /* The other end failed to authenticate, or violated the protocol. */
};

struct link_calls {
    /* The handshake is complete. The callee sets the link's owner, or closes the link. */
    void (*established)(struct link *l, const struct registration *peer);
    void (*traffic)(struct link *l);
    void (*received)(struct link *l, struct frame frame);
    /* The last call for every link. It always comes from the event loop. */
    void (*closed)(struct link *l, enum link_end end, const char *reason);
};

/* The state that all links of a gateway share. */
struct links {
    struct gate *gate;
    const struct link_calls *calls;
    const struct registration *self;
    struct streams streams;
    struct list all, unflushed;
    uint32_t accepting_count;
    uv_prepare_t flusher;
    uint8_t received[65536];
};

void peer_links_init(struct links *all, struct gate *g, const struct registration *self,
                     const struct link_calls *calls);
/* Closes the links whose handshake takes too long. */
void peer_links_tick(struct links *all);
void peer_links_close(struct links *all);
void peer_links_deinit(struct links *all);
size_t peer_links_queued_bytes(const struct links *all);

/* Returns NULL if memory ran out. If `host` has several addresses, `attempt` chooses among them. */
struct link *link_dial(struct links *all, const struct registration *to, const char *host, uint16_t port,
                       uint32_t attempt);
/* Continues on a duplicate of `socket`, from which the preamble has been read. */
void link_accept(struct links *all, const uv_tcp_t *socket);
void link_close(struct link *l, const char *reason);

/* Returns KV_E_UNAVAILABLE if the link is closing. The frame is written before the event loop sleeps. */
int link_send(struct link *l, uint8_t type, const struct bytes *parts, uint32_t part_count);
/* The same, but the link keeps a reference to the body instead of a copy. */
int link_send_blob(struct link *l, uint8_t type, struct blob *body);
size_t link_queued_bytes(const struct link *l);

struct links *link_group(const struct link *l);
void *link_owner(const struct link *l);
void link_set_owner(struct link *l, void *owner);
bool link_was_dialled(const struct link *l);
bool link_is_closing(const struct link *l);
/* The identity in the other end's certificate, or NULL without TLS. */
const struct identity *link_identity(const struct link *l);
/* The other end's address, for the log. */
const char *link_address(const struct link *l);

#endif
