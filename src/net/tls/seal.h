/* Datagrams that only their receiver can read, and that count once.
 *
 *     | 'S' | id of the key (8) | counter (8) | AES-256-GCM: the datagram | tag (16) |
 *
 * Each key belongs to one direction: it comes from the TLS connection that the sender made to the receiver. After
 * 2^SEAL_KEY_BITS datagrams both ends make the next one from it, as the counter tells them. Nodes of version 0.1 do not; at
 * ten datagrams a second they would have to be called without a break for five months to notice. */
#ifndef TLS_SEAL_H
#define TLS_SEAL_H

#include "base/buf.h"
#include "net/tls/tls.h"

#define SEAL_EXTRA_BYTES 33u
#define SEAL_WINDOW_BITS 64u /* datagrams that overtake each other by more are lost */
#define SEAL_KEY_BITS    27u /* 88 blocks each: half of what AES-GCM is safe for (RFC 8446, 5.5) */
#define SEAL_BEGINS      'S' /* a datagram in the clear begins with the high byte of its length, 0 */

struct seal {
    uint64_t id;
    uint8_t key[32];
    uint64_t counter; /* of the last one sent, or the highest received */
    uint64_t seen;    /* received: bit i stands for counter - i */
};

void seal_init(struct seal *s, const uint8_t secret[TLS_SECRET_BYTES]);

/* Appends it to `out`. KV_E_NO_MEMORY. */
int seal_close(struct seal *s, struct bytes datagram, struct buf *out);

/* The id of the key that it needs; 0: it is none. */
uint64_t seal_id(struct bytes sealed);

/* KV_E_CORRUPT: changed, or of another key; KV_E_STALE: it was here before, or is too old. */
int seal_open(struct seal *s, struct bytes sealed, struct buf *out);

#endif
