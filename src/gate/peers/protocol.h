/* The bytes that gateways exchange. All numbers are big-endian. A decoder ignores trailing bytes and a receiver ignores
 * unknown frame types, so that later releases can extend both.
 *
 *     frame:     | length of the body (4) | type (1) | body |
 */
#ifndef GATE_PEERS_PROTOCOL_H
#define GATE_PEERS_PROTOCOL_H

#include "base/buf.h"
#include "gate/peers/peer.h"

/* Both ends send this first and in the clear. No Redis command and no TLS handshake begins this way. */
#define LINK_PREAMBLE "\307gureum1"

#define FRAME_HEADER_BYTES  5u
#define TOKEN_BYTES         16u
#define NONCE_BYTES         16u
#define PROOF_BYTES         32u
#define IP_TEXT_MAX         45u
#define DATACENTER_TEXT_MAX 63u

enum frame_type {
    FRAME_CHALLENGE = 1, /* From the dialler: its nonce. */
    FRAME_RESPONSE = 2,  /* From the acceptor: its nonce and its proof. */
    FRAME_HELLO = 3,     /* From the dialler: its proof and its registration. */
    FRAME_HEARTBEAT = 4,
    FRAME_DETOUR = 5,         /* A struct detour_header and a message; see detour.h. */
    FRAME_FIRST_MESSAGE = 16, /* From here on, the values of enum peer_message. */
};

struct frame {
    uint8_t type;
    struct bytes body;
};

enum frame_result { FRAME_COMPLETE, FRAME_INCOMPLETE, FRAME_TOO_LARGE };

/* Removes a complete frame from the front of `in`. */
enum frame_result frame_take(struct bytes *in, size_t body_max, struct frame *out);

/* Begins a frame whose body the caller adds. */
int frame_append_header(struct buf *out, uint8_t type, uint32_t body_bytes);
/* Appends a frame whose body is the concatenation of `parts`. After KV_E_NO_MEMORY, `out` is unchanged. */
int frame_append(struct buf *out, uint8_t type, const struct bytes *parts, uint32_t part_count);

/* What a gateway stores in the nodes' directory. Only `datacenter` can change while the process runs. */
struct registration {
    uint8_t id[PEER_ID_DIGITS / 2];
    uint8_t token[TOKEN_BYTES]; /* A secret. Whoever dials the gateway must prove that it knows the token. */
    uint64_t instance;          /* Random and not 0. It identifies the process. */
    uint64_t started_ms;        /* By the gateway's wall clock. */
    uint64_t profile;   /* A hash of the settings that clients depend on. Substitutes have the same. */
    uint64_t node_hash; /* A hash of the address of the gateway's first node, for lab_cuts.h. */
    bool tls;
    uint16_t redis_port, cluster_port; /* As announced. */
    uint16_t listener_port;
    char host[PEER_HOST_MAX + 1];
    char listener_host[IP_TEXT_MAX + 1];
    char datacenter[DATACENTER_TEXT_MAX + 1]; /* Empty if the gateway belongs to none. */
    uint16_t sentinel_port;                   /* As announced. The encoding omits 0. */
};

int registration_encode(const struct registration *r, struct buf *out);
bool registration_decode(struct bytes in, struct registration *out);

/* Whether `host` is an IP address or has the form of a host name, and so is safe in replies and log lines. */
bool host_is_valid(const char *host);

/* A gateway's report on itself, from the best to the worst. */
enum health {
    HEALTH_SERVING,
    HEALTH_DOUBTFUL, /* Its latest probe has found no quorum of nodes. */
    HEALTH_ISOLATED, /* Its probes have found no quorum for several seconds. */
    HEALTH_DRAINING,
};

struct claim {
    uint64_t epoch;
    uint64_t master; /* An instance. */
};

struct heartbeat {
    enum health health;
    struct claim claim;
    uint32_t heard_count;
    uint64_t heard[PEERS_MAX]; /* The instances of the live substitutes that the sender hears directly. */
};

int heartbeat_encode(const struct heartbeat *h, struct buf *out);
bool heartbeat_decode(struct bytes in, struct heartbeat *out);

#define DETOUR_HEADER_BYTES 41u

enum detour_type { DETOUR_REQUEST, DETOUR_REPORT };

struct detour_header {
    uint64_t from, to; /* Instances. */
    uint64_t number;
    uint64_t sent, received; /* Bytes of messages, before this frame. */
    uint8_t type;            /* An enum detour_type, or an enum peer_message. */
};

struct bytes detour_header_encode(const struct detour_header *h, uint8_t out[DETOUR_HEADER_BYTES]);
bool detour_header_take(struct bytes *in, struct detour_header *out);

#endif
