/* Signed text: lines that are followed by one more, "signature BASE64". The signature is OpenSSL's default for the key, which
 * is ECDSA with SHA-256 for the keys of `gureum certs`. The first line of a text says what it is, so that a signature serves
 * no other purpose. */
#ifndef TLS_SIGNATURE_H
#define TLS_SIGNATURE_H

#include <openssl/evp.h>

#include "base/buf.h"

/* Appends the last line to a text that ends with a newline. */
bool signature_append(EVP_PKEY *key, struct buf *text);

/* Returns the text without its signature, or nothing if it has none. This verifies nothing. */
struct bytes signature_body(struct bytes text);

bool signature_is_by(EVP_PKEY *key, struct bytes text);

#endif
