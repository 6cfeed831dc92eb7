/* What the files of this folder share of OpenSSL. */
#ifndef CA_INTERNAL_H
#define CA_INTERNAL_H

#include <openssl/pem.h>
#include <openssl/x509v3.h>

#include "net/ca/ca.h"

struct ca {
    X509 *certificate;
    EVP_PKEY *key;
};

/* Each returns NULL unless the text has such a block. */
X509 *pem_certificate(struct bytes text);
EVP_PKEY *pem_private_key(struct bytes text);
EVP_PKEY *pem_public_key(struct bytes text);

BIO *pem_reader(struct bytes text);
/* Frees a BIO in memory, after appending its content to `out` if `written` is 1. */
bool pem_finish(BIO *writer, int written, struct buf *out);

ASN1_INTEGER *serial_from_text(const char *text);
bool serial_to_text(const ASN1_INTEGER *serial, char out[SERIAL_MAX_DIGITS + 1]);

#endif
