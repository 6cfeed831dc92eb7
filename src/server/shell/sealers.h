/* The keys of datagrams: one for each node that this one has called, to seal what goes there; and those of nodes that
 * have called it, to open what comes. A key belongs to a member and not to an address, because a member has several
 * addresses: its host name, and the source of its datagrams. */
#ifndef UV_SEALERS_H
#define UV_SEALERS_H

#include "net/tls/seal.h"

#define SEALERS_MAX 2048u /* of each kind; then the one longest unused goes */

struct sealer {
    uint32_t to; /* the member; 0: for what comes */
    struct seal seal;
    uint64_t used_us;
    struct tls_chain peer; /* with whom the key was agreed */
};

struct sealers {
    struct sealer *all;
    uint32_t count, cap;
};

/* The newest secret of a direction replaces the one before it. `to` 0: for what comes. */
int sealers_add(struct sealers *s, uint32_t to, const uint8_t secret[TLS_SECRET_BYTES],
                const struct tls_chain *peer, uint64_t now_us);

/* Forgets the keys, of both directions, that were agreed with a peer whose certificate is revoked. */
void sealers_forget_revoked(struct sealers *s, const struct tls_keys *keys);

struct seal *sealers_to(struct sealers *s, uint32_t to, uint64_t now_us); /* NULL: none */
void sealers_forget(struct sealers *s, uint32_t to);
struct seal *sealers_of(struct sealers *s, uint64_t id, uint64_t now_us);
void sealers_deinit(struct sealers *s);

#endif
