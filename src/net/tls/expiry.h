/* Whether a client's own certificate has become useless through age. */
#ifndef TLS_EXPIRY_H
#define TLS_EXPIRY_H

struct tls_keys;

/* Whether a node has rejected the certificate that is now in use as expired, and the local clock agrees. */
bool tls_own_has_expired(const struct tls_keys *k);

#endif
