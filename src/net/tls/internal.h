/* What keys.c and tls.c share of OpenSSL. */
#ifndef TLS_INTERNAL_H
#define TLS_INTERNAL_H

#include <openssl/ssl.h>
#include <sys/stat.h>

#include "base/map.h"
#include "net/tls/tls.h"

#define TLS_PATH_BYTES 4096u
#define TLS_TIME_BYTES 24u
#define DAY_S          INT64_C(86400)

/* Then both sides take new keys. AES-GCM is safe for 24 million full records of a key (RFC 8446, 5.5). */
#define TLS_RENEW_RECORDS (1u << 23)

#define CRL_FILES 2u

struct crl_file {
    char path[TLS_PATH_BYTES + 16]; /* empty: there is none */
    struct stat seen;               /* when it was last read; all zero if it was absent */
};

/* See ACCESS_REBUILT. */
struct rebuild {
    uint64_t authority; /* As tls_chain.root; 0 if there was no rebuild. */
    int64_t begin_s;
    struct map recorded; /* A set of ids, as in struct tls_chain. */
};

struct revocations {
    struct crl_file files[CRL_FILES];
    struct map revoked; /* a set of ids, as in struct tls_chain; it only grows */
    size_t unlisted;    /* ids in the set that the files no longer contain */
    struct map spread;  /* The same for the access lists that the process has held. */
    struct rebuild rebuild;
    bool expired;
    struct log on_use; /* see tls_revocations_poll_on_use; without a sink, the owner polls */
    time_t polled_s;
    X509 *rejected; /* An own certificate that a node has rejected as revoked, or NULL. */
};

struct tls_keys {
    uint32_t references; /* the owner and each connection */
    struct revocations revocations;
    char dir[TLS_PATH_BYTES];
    bool is_one_file;       /* `dir` names a file that holds everything. */
    time_t expiry_warned_s; /* When the log of `revocations.on_use` was last warned. */
    SSL_CTX *context;
    struct map authorities; /* The CAs of `context`: a set of digests, as in tls_chain.root. */
    struct identity own;
    int64_t end_s;         /* when the first of its certificates ends, */
    const char *end_file;  /* and where that one is */
    int64_t refused_end_s; /* The end_s of credentials that a node has rejected as expired, or 0. */
};

struct tls {
    SSL *ssl;
    struct tls_keys *keys;
    struct tls_chain chain;
    int64_t
        peer_end_s; /* When the peer's certificate expires. It is 0 for a node, and for a peer without a certificate. */
    char claimed_name[IDENTITY_NAME_MAX + 1];
    struct bytes came; /* while OpenSSL is called: what it has not taken yet, */
    struct buf *out;   /* and where it puts what has to be sent */
    uint32_t records;  /* of both directions, under the same keys */
    bool ready;
    bool for_users;
    struct identity peer;
    char why[200];
    enum tls_failure failure;
};

/* Of a certificate: its common name, and our URI among its alternative names. */
int tls_read_identity(X509 *cert, struct identity *out);

/* revocation.c. The peer has sent the alert certificate_revoked. */
void tls_note_own_revoked(const struct tls *t);

/* revocation.c. The first reading of the files, which fails if one of them is unusable. */
int tls_revocations_load(struct tls_keys *k, char error[TLS_ERROR_MAX]);
void tls_revocations_use(struct tls_keys *k); /* a connection is about to send or receive */
/* `certificates` is a verified chain that ends with its root. False: it is too long, or memory ran out. */
bool tls_chain_read(STACK_OF(X509) * certificates, struct tls_chain *out);
bool tls_chain_lacks_authority(const struct tls_keys *k, const struct tls_chain *chain);
bool tls_authority_id(const X509 *authority, uint64_t *out);
/* Adds a serial number in hexadecimal to k->revocations.spread. False: memory ran out. */
bool tls_revoke_serial(struct tls_keys *k, const X509 *issuer, const char *serial);
/* The same for k->revocations.rebuild.recorded. */
bool tls_record_serial(struct tls_keys *k, const X509 *issuer, const char *serial);
bool tls_own_is_revoked(const struct tls_keys *k);
/* Replaces k->authorities by the CAs of `context`. False: memory ran out, and nothing has changed. */
bool tls_authorities_read(struct tls_keys *k, SSL_CTX *context);

/* When the certificate expires, in seconds since 1970. */
int64_t tls_certificate_end_s(const X509 *cert);
int64_t tls_certificate_begin_s(const X509 *cert);

/* As logs write it; "?" for what is no time. */
const char *tls_time_text(const ASN1_TIME *t, char out[TLS_TIME_BYTES]);

/* What OpenSSL says of its last failure, which is then forgotten. */
const char *tls_reason(void);

#endif
