/* HMAC (RFC 2104), for messages that two sides sign with one secret. */
#ifndef TLS_HMAC_H
#define TLS_HMAC_H

#include "base/buf.h"

#define HMAC_BYTES_MAX 64u

/* `digest`: "sha256" and its like. The length; 0: there is no such digest. */
size_t hmac_of(const char *digest, struct bytes secret, struct bytes text, uint8_t out[HMAC_BYTES_MAX]);

/* In a time that tells nothing of where they differ. */
bool hmac_is(struct bytes a, struct bytes b);

#endif
