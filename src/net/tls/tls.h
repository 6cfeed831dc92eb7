/* Connections in which only holders of a key take part: TLS 1.3 with certificates on both sides, by OpenSSL over memory.
 * Sockets stay with those who have them:
 *
 *     socket -> tls_receive -> plain bytes            plain bytes -> tls_send -> socket
 *
 * Both may leave bytes to be sent, which the handshake needs.
 *
 * The first byte of a TLS handshake never begins a plain frame, so both kinds of connection can share a
 * port during a migration. A connection switches to new encryption keys long before it reaches the usage
 * limit of AES-GCM (RFC 8446, 5.5). */
#ifndef TLS_TLS_H
#define TLS_TLS_H

#include "base/buf.h"
#include "base/tls_failure.h"
#include "net/tls/identity.h"
#include "net/tls/revocation.h"

#define TLS_ERROR_MAX      320u
#define TLS_SECRET_BYTES   40u /* of tls_secret */
#define TLS_KEYS_SOON_DAYS 30

/* A folder with authority.pem (whom to believe, one or more), cert.pem (one's own, with those between it and an
 * authority) and key.pem, which only its owner may read. A passphrase is asked for when a person started the program, and
 * never later. In place of the folder, one file may hold the certificate, the key, the CAs and the revocation list, in that
 * order. A client file is of this kind. */
struct tls_keys;

int tls_keys_load(const char *dir, struct tls_keys **out, char error[TLS_ERROR_MAX]);

/* Reads the folder again. When it fails, what was there stays. Open connections go on, unless their CA was removed. */
int tls_keys_reload(struct tls_keys *k, char error[TLS_ERROR_MAX]);
const struct identity *tls_keys_own(const struct tls_keys *k);

/* When the first of its certificates ends, in seconds since 1970. `soon`: within TLS_KEYS_SOON_DAYS, or over; the text says
 * which and when. */
int64_t tls_keys_end_s(const struct tls_keys *k);
bool tls_keys_end_soon(const struct tls_keys *k, int64_t now_s, char text[TLS_ERROR_MAX]);

const char *tls_keys_dir(const struct tls_keys *k);

/* What to say when a file or folder of secrets was read again: what for, or why in vain. */
const char *tls_keys_news(const char *path);
void tls_keys_free(struct tls_keys *k);

struct tls;

/* NULL: no memory. */
struct tls *tls_create(struct tls_keys *k, bool accepts);
struct tls *tls_create_for_users(
    struct tls_keys *k); /* accepts those without a certificate, too: they are IDENTITY_NONE */
void tls_destroy(struct tls *t);

/* Appends what came to `plain`, and to `out` what has to be sent. KV_E_NOT_PERMITTED: the other side's certificate is
 * not good, or ours was refused: `t` says why. KV_E_CLOSED: the other side has ended the connection in order. */
int tls_receive(struct tls *t, struct bytes came, struct buf *plain, struct buf *out);
int tls_send(struct tls *t, const struct bytes *v, unsigned count, struct buf *out);

/* Appends to `out` that nothing more will come (close_notify; RFC 8446, 6.1). */
void tls_end(struct tls *t, struct buf *out);

/* The handshake is over. */
bool tls_ready(const struct tls *t);
const struct identity *tls_peer(const struct tls *t); /* then: who it is */
const char *tls_why(const struct tls *t);
/* Why a connection that has ended has failed, for programs. */
enum tls_failure tls_failure_of(const struct tls *t);
/* For the log only: the common name that the peer presented, even if its certificate was refused. */
const char *tls_claimed_name(const struct tls *t);

/* What only both ends know, of this connection. */
int tls_secret(struct tls *t, uint8_t out[TLS_SECRET_BYTES]);

/* The same through pointers, for net/stream/stream.c: programs that do without keys do without OpenSSL too. */
struct tls_calls {
    struct tls *(*create)(struct tls_keys *k, bool accepts);
    void (*destroy)(struct tls *t);
    int (*receive)(struct tls *t, struct bytes came, struct buf *plain, struct buf *out);
    int (*send)(struct tls *t, const struct bytes *v, unsigned count, struct buf *out);
    void (*end)(struct tls *t, struct buf *out);
    bool (*ready)(const struct tls *t);
    const struct identity *(*peer)(const struct tls *t);
    const char *(*why)(const struct tls *t);
    enum tls_failure (*failure)(const struct tls *t);
    void (*keys_free)(struct tls_keys *k);
    bool (*keys_rejected)(const struct tls_keys *k); /* As kv_certificate_rejected. */
};
extern const struct tls_calls tls_calls;

/* Whether a connection begins so; no frame of ours does. */
static inline bool tls_begins(uint8_t first)
{
    return first == 0x16; /* a handshake record (RFC 8446, 5.1) */
}

#endif
