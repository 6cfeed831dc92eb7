/* Certificate revocation. The lists are read from crl.pem in the TLS directory, and from the file that $KV_TLS_CRL names.
 * Without $KV_TLS_REQUIRE_CRL, either file may be absent. A process never forgets a revocation, so a damaged, outdated or
 * deleted file cannot let a revoked certificate back in. Nodes and gateways also learn revocations from the cluster's access
 * list (held_list.h).
 *
 * Each connection and each datagram key records its peer's chain. When further certificates are revoked,
 * nodes and gateways drop the connections and keys that match. tls_send and tls_receive check too, which
 * covers libkv. Session resumption is off, so every connection presents its certificate. */
#ifndef TLS_REVOCATION_H
#define TLS_REVOCATION_H

#include "base/log.h"

#define TLS_CHAIN_MAX 8u /* certificates below the root */

struct tls;
struct tls_keys;

/* Identifies the certificates that a peer presented. Each id is a digest of the issuer's public key and the serial. */
struct tls_chain {
    uint64_t ids[TLS_CHAIN_MAX];
    uint32_t count;
    int64_t begin_s; /* When the peer's own certificate begins. */
    uint64_t
        root; /* A digest of the public key of the CA that the chain ends with; 0 if there is no chain. */
};

/* Reads the files again and logs the outcome. True: further certificates are revoked, so check the open connections. */
bool tls_revocations_reload(struct tls_keys *k, const struct log *log);

/* The same, but only if a file has changed since it was read. */
bool tls_revocations_poll(struct tls_keys *k, const struct log *log);

/* For a program without a timer: the connections poll, at most once per second, whenever they send or receive.
 * The log is also warned, now and once a day, if the certificate expires soon. */
void tls_revocations_poll_on_use(struct tls_keys *k, struct log log);

/* Logs a list that is named but missing, and how many certificates are revoked, unless none is. */
void tls_revocations_report(const struct tls_keys *k, const struct log *log);

/* Whether a node has rejected the certificate that is now in use as revoked. */
bool tls_own_is_rejected(const struct tls_keys *k);

/* Removing a CA from authority.pem revokes its certificates too, until the CA is added again. */
bool tls_chain_is_revoked(const struct tls_keys *k, const struct tls_chain *chain);

/* Empty until the peer's certificate has been verified. */
const struct tls_chain *tls_peer_chain(const struct tls *t);
bool tls_peer_is_revoked(const struct tls *t);

/* For the audit log: "authority_removed" or "certificate_revoked". */
const char *tls_peer_revocation_word(const struct tls *t);

#endif
