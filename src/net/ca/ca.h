/* A certificate authority, on OpenSSL. Keys, certificates and lists pass in and out as PEM text, so that callers need no
 * OpenSSL types. A function that fails returns false or NULL, and ca_error() then says why. */
#ifndef CA_CA_H
#define CA_CA_H

#include "model/access/list.h"
#include "net/tls/identity.h"

#define CA_BACKDATE_S  3600 /* Certificates and lists begin this early, for machines whose clocks are slow. */
#define CA_HOSTS_BYTES 4096u
#define CA_DIGEST_DIGITS 64

struct ca;

const char *ca_error(void);

/* Returns the block with this label, such as "CERTIFICATE", that follows `index` others. It is empty if there is none. */
struct bytes pem_block(struct bytes text, const char *label, uint32_t index);

/* SHA-256, in lower-case hexadecimal. */
bool ca_digest(struct bytes data, char out[CA_DIGEST_DIGITS + 1]);

/* Appends a new key pair. */
bool ca_make_key(struct buf *private_key, struct buf *public_key);
bool ca_is_public_key(struct bytes public_key);

/* Appends the self-signed certificate of a new authority. */
bool ca_create(struct bytes private_key, int64_t end_s, struct buf *certificate);

/* `certificates` may hold further CAs. The one that belongs to the key is used. */
struct ca *ca_open(struct bytes certificates, struct bytes private_key);
void ca_free(struct ca *ca);
int64_t ca_end_s(const struct ca *ca);

struct ca_order {
    const char *name;
    const char *uri;    /* See identity.h. */
    const char *hosts;  /* Names and IP addresses, separated by spaces. */
    const char *serial; /* NULL: a random one. */
    int64_t end_s;
    struct bytes public_key;
};

bool ca_issue(const struct ca *ca, const struct ca_order *order, struct buf *certificate);

struct certificate {
    struct identity who;
    char serial[SERIAL_MAX_DIGITS + 1];
    char hosts[CA_HOSTS_BYTES]; /* As in the order, without localhost and 127.0.0.1. */
    int64_t begin_s, end_s;
};

/* Reads the first certificate of the text. */
bool certificate_read(struct bytes text, struct certificate *out);
bool certificate_has_key(struct bytes text, struct bytes private_key);
/* Whether one of these CAs has signed it, whatever the date. */
bool certificate_is_by(struct bytes text, struct bytes authorities);
bool crl_is_by(struct bytes text, struct bytes authorities);
bool ca_has_issued(const struct ca *ca, struct bytes certificate);

/* Appends a CRL of the list's revocations. The time of a revocation is written as YYMMDDHHMMSSZ. */
bool ca_write_crl(const struct ca *ca, const struct access_list *list, struct buf *crl);
/* Visits the revocations of the CRLs in the text that this CA has signed. False: there is no such CRL. */
bool ca_read_crl(const struct ca *ca, struct bytes text, access_serial_fn visit, void *arg);

/* Signed text, as in net/tls/signature.h. */
bool ca_sign(const struct ca *ca, struct buf *text);
/* Returns the text without its signature, or nothing unless this CA has signed it. */
struct bytes ca_signed_body(const struct ca *ca, struct bytes text);
bool key_sign(struct bytes private_key, struct buf *text);
bool certificate_has_signed(struct bytes certificate, struct bytes text);

/* The SERIAL_PREFIX_DIGITS with which the serial numbers of a machine's certificates begin. They follow from the CA's key and
 * the name, so that any backup of the authority can revoke certificates that were issued after it. */
bool ca_serial_prefix(struct bytes private_key, const char *name, char out[SERIAL_PREFIX_DIGITS + 1]);

#endif
