#include <openssl/err.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "kv_error.h"
#include "net/tls/expiry.h"
#include "net/tls/internal.h"

#define CHUNK_BYTES 16384u /* a record of TLS */

/* ---- a socket for OpenSSL that is the caller's own buffers: its BIOs over memory copy all once more ---- */

static int take(BIO *b, char *data, int size)
{
    struct tls *t = BIO_get_data(b);
    size_t n = t->came.len < (size_t)size ? t->came.len : (size_t)size;
    BIO_clear_retry_flags(b);
    if (n == 0) {
        BIO_set_retry_read(b);
        return -1;
    }
    memcpy(data, t->came.data, n);
    t->came = bytes_of(t->came.data + n, t->came.len - n);
    return (int)n;
}

static int give(BIO *b, const char *data, int size)
{
    struct tls *t = BIO_get_data(b);
    BIO_clear_retry_flags(b);
    return buf_append(t->out, bytes_of(data, (size_t)size)) == KV_OK ? size : -1;
}

static long control(BIO *b, int what, long number, void *pointer)
{
    (void)b, (void)number, (void)pointer;
    return what == BIO_CTRL_FLUSH;
}

static BIO_METHOD *buffers;

static void make_buffers(void)
{
    buffers = BIO_meth_new(BIO_TYPE_SOURCE_SINK | BIO_get_new_index(), "buffers");
    if (buffers) {
        BIO_meth_set_read(buffers, take);
        BIO_meth_set_write(buffers, give);
        BIO_meth_set_ctrl(buffers, control);
    }
}

/* ---- why it failed ---- */

static const char PEER_REVOKED[] = "the peer's certificate is revoked";

/* Returns an X509_V code. The chain has passed all other checks. */
static int check_revocation(struct tls *t, X509_STORE_CTX *c)
{
    struct tls_chain chain;
    if (!tls_chain_read(X509_STORE_CTX_get0_chain(c), &chain))
        return X509_V_ERR_CERT_CHAIN_TOO_LONG;
    if (tls_chain_lacks_authority(t->keys, &chain)) /* The handshake began before the CA was removed. */
        return X509_V_ERR_UNABLE_TO_GET_ISSUER_CERT_LOCALLY;
    if (tls_chain_is_revoked(t->keys, &chain))
        return X509_V_ERR_CERT_REVOKED;
    t->chain = chain;
    return X509_V_OK;
}

/* The peer's certificate may have expired or been revoked since the handshake. */
static bool refuses_peer(struct tls *t)
{
    if (t->peer_end_s && time(NULL) >= t->peer_end_s) {
        (void)snprintf(t->why, sizeof t->why, "the peer's certificate has expired");
        t->failure = TLS_FAILURE_PEER_EXPIRED;
        return true;
    }
    tls_revocations_use(t->keys);
    if (!tls_peer_is_revoked(t))
        return false;
    t->failure = TLS_FAILURE_PEER_UNTRUSTED;
    (void)snprintf(t->why, sizeof t->why, "%s",
                   tls_chain_lacks_authority(t->keys, &t->chain)
                       ? "the peer's CA was removed from authority.pem"
                       : PEER_REVOKED);
    return true;
}

/* The other side's certificate, as it is looked at. */
static int judge(int ok, X509_STORE_CTX *c)
{
    SSL *ssl = X509_STORE_CTX_get_ex_data(c, SSL_get_ex_data_X509_STORE_CTX_idx());
    struct tls *t = SSL_get_app_data(ssl);
    X509 *cert = X509_STORE_CTX_get_current_cert(c);
    (void)X509_NAME_get_text_by_NID(X509_get_subject_name(X509_STORE_CTX_get0_cert(c)), NID_commonName,
                                    t->claimed_name, sizeof t->claimed_name);
    if (ok && X509_STORE_CTX_get_error_depth(c) == 0) {
        X509_STORE_CTX_set_error(c, check_revocation(t, c));
        ok = X509_STORE_CTX_get_error(c) == X509_V_OK;
    }
    int error = X509_STORE_CTX_get_error(c);
    /* OpenSSL's own text for this error differs between its versions. */
    const char *text = error == X509_V_ERR_CERT_NOT_YET_VALID ? "certificate is not yet valid"
                                                              : X509_verify_cert_error_string(error);
    char when[TLS_TIME_BYTES], now[TLS_TIME_BYTES];
    if (ok)
        return ok;
    t->failure = error == X509_V_ERR_CERT_HAS_EXPIRED ? TLS_FAILURE_PEER_EXPIRED : TLS_FAILURE_PEER_UNTRUSTED;
    ASN1_TIME *clock = ASN1_TIME_set(NULL, time(NULL));
    if (error == X509_V_ERR_CERT_NOT_YET_VALID)
        snprintf(t->why, sizeof t->why,
                 "%s: the peer's certificate is valid from %s, and the local time is %s", text,
                 tls_time_text(X509_get0_notBefore(cert), when), tls_time_text(clock, now));
    else if (error == X509_V_ERR_CERT_HAS_EXPIRED)
        snprintf(t->why, sizeof t->why, "%s: the peer's certificate was valid until %s; it is now %s", text,
                 tls_time_text(X509_get0_notAfter(cert), when), tls_time_text(clock, now));
    else
        snprintf(t->why, sizeof t->why, "%s", error == X509_V_ERR_CERT_REVOKED ? PEER_REVOKED : text);
    ASN1_TIME_free(clock);
    return ok;
}

static enum tls_failure failure_of_alert(int code)
{
    switch (code) {
    case SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED: return TLS_FAILURE_OWN_REVOKED;
    case SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED: return TLS_FAILURE_OWN_EXPIRED;
    case SSL_R_SSLV3_ALERT_BAD_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_UNSUPPORTED_CERTIFICATE:
    case SSL_R_SSLV3_ALERT_CERTIFICATE_UNKNOWN:
    case SSL_R_TLSV1_ALERT_UNKNOWN_CA: return TLS_FAILURE_OWN_REJECTED;
    default: return TLS_FAILURE_NONE;
    }
}

/* The other side says by a number what it has against our certificate: what that means here. */
static int failed(struct tls *t)
{
    char when[TLS_TIME_BYTES];
    const X509 *own = SSL_get_certificate(t->ssl);
    int code = ERR_GET_REASON(ERR_peek_last_error());
    if (t->failure == TLS_FAILURE_NONE)
        t->failure = failure_of_alert(code);
    if (code == SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED)
        tls_note_own_revoked(t);
    /* If only this node's clock is past the expiry, the other nodes still accept the certificate. */
    if (code == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED && t->peer.role == IDENTITY_MEMBER &&
        time(NULL) >= t->keys->end_s)
        t->keys->refused_end_s = t->keys->end_s;
    if (SSL_get_verify_result(t->ssl) != X509_V_OK && t->why[0])
        ERR_clear_error();
    else if (code == SSL_R_SSLV3_ALERT_CERTIFICATE_EXPIRED)
        snprintf(t->why, sizeof t->why, "the peer rejected our certificate as expired; it is valid until %s",
                 tls_time_text(X509_get0_notAfter(own), when));
    else if (code == SSL_R_SSLV3_ALERT_BAD_CERTIFICATE)
        snprintf(t->why, sizeof t->why,
                 "the peer rejected our certificate; it is valid from %s, so check the peer's clock",
                 tls_time_text(X509_get0_notBefore(own), when));
    else if (code == SSL_R_SSLV3_ALERT_CERTIFICATE_REVOKED)
        snprintf(t->why, sizeof t->why,
                 "the peer rejected our certificate as revoked; install a new certificate");
    else if (code == SSL_R_TLSV1_ALERT_UNKNOWN_CA)
        snprintf(
            t->why, sizeof t->why,
            "the peer rejected our certificate (unknown ca): its issuer is not in the peer's authority.pem");
    else if (code == SSL_R_HTTP_REQUEST || code == SSL_R_WRONG_VERSION_NUMBER)
        snprintf(t->why, sizeof t->why, "the peer does not use TLS%s",
                 code == SSL_R_HTTP_REQUEST ? "; it sent plain HTTP" : "");
    else
        snprintf(t->why, sizeof t->why, "%s", tls_reason());
    ERR_clear_error();
    return KV_E_NOT_PERMITTED;
}

/* ---- connections ---- */

struct tls *tls_create(struct tls_keys *k, bool accepts)
{
    static pthread_once_t once = PTHREAD_ONCE_INIT;
    pthread_once(&once, make_buffers);
    struct tls *t = calloc(1, sizeof *t);
    BIO *b = buffers ? BIO_new(buffers) : NULL;
    if (t)
        t->ssl = SSL_new(k->context);
    if (!b || !t || !t->ssl) {
        BIO_free(b);
        tls_destroy(t);
        return NULL;
    }
    t->keys = k;
    k->references++;
    BIO_set_data(b, t);
    BIO_set_init(b, 1);
    SSL_set_bio(t->ssl, b, b);
    SSL_set_app_data(t->ssl, t);
    SSL_set_verify(t->ssl, SSL_VERIFY_PEER | SSL_VERIFY_FAIL_IF_NO_PEER_CERT, judge);
    if (accepts)
        SSL_set_accept_state(t->ssl);
    else
        SSL_set_connect_state(t->ssl);
    return t;
}

struct tls *tls_create_for_users(struct tls_keys *k)
{
    struct tls *t = tls_create(k, true);
    if (t) {
        t->for_users = true;
        SSL_set_verify(t->ssl, SSL_VERIFY_PEER, judge);
    }
    return t;
}

void tls_destroy(struct tls *t)
{
    if (!t)
        return;
    SSL_free(t->ssl);
    tls_keys_free(t->keys);
    free(t);
}

static int shake(struct tls *t)
{
    int rc = SSL_do_handshake(t->ssl), error = SSL_get_error(t->ssl, rc);
    if (rc != 1)
        return error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE ? KV_OK : failed(t);
    X509 *cert = SSL_get0_peer_certificate(t->ssl);
    if (!(t->for_users && !cert) && (!cert || tls_read_identity(cert, &t->peer) != KV_OK)) {
        snprintf(t->why, sizeof t->why, "the peer's certificate has no Gureum member or client role");
        t->failure = TLS_FAILURE_PEER_UNTRUSTED;
        return KV_E_NOT_PERMITTED;
    }
    /* The nodes' certificates tend to expire together, and closing their connections would stop the whole cluster. */
    if (cert && t->peer.role != IDENTITY_MEMBER)
        t->peer_end_s = tls_certificate_end_s(cert);
    t->ready = true;
    return KV_OK;
}

/* Until nothing is left: OpenSSL is not asked once more to say so. */
static int take_plain(struct tls *t, struct buf *plain)
{
    do {
        if (buf_reserve(plain, CHUNK_BYTES) != KV_OK)
            return KV_E_NO_MEMORY;
        int n = SSL_read(t->ssl, plain->data + plain->len, (int)(plain->cap - plain->len));
        if (n <= 0) {
            int error = SSL_get_error(t->ssl, n);
            if (error == SSL_ERROR_WANT_READ || error == SSL_ERROR_WANT_WRITE)
                return KV_OK;
            return error == SSL_ERROR_ZERO_RETURN ? KV_E_CLOSED : failed(t);
        }
        plain->len += (size_t)n;
        t->records++;
    } while (SSL_has_pending(t->ssl) || t->came.len);
    return KV_OK;
}

/* Whether the other side would do so by itself does not matter: it is asked to. */
static void renew_keys(struct tls *t)
{
    if (t->records < TLS_RENEW_RECORDS || SSL_key_update(t->ssl, SSL_KEY_UPDATE_REQUESTED) != 1)
        return;
    t->records = 0;
    SSL_do_handshake(t->ssl);
}

int tls_receive(struct tls *t, struct bytes came, struct buf *plain, struct buf *out)
{
    if (refuses_peer(t))
        return KV_E_NOT_PERMITTED;
    t->came = came;
    t->out = out;
    int rc = t->ready ? KV_OK : shake(t);
    if (rc == KV_OK && t->ready)
        rc = take_plain(t, plain);
    renew_keys(t);
    return rc;
}

static bool encrypt(struct tls *t, const void *data, size_t len)
{
    t->records += (uint32_t)(len / CHUNK_BYTES) + 1;
    return len == 0 || SSL_write(t->ssl, data, (int)len) == (int)len;
}

/* Small pieces share a record: each costs as much as some KiB of it. */
int tls_send(struct tls *t, const struct bytes *v, unsigned count, struct buf *out)
{
    uint8_t record[CHUNK_BYTES];
    size_t filled = 0;
    bool ok = true;
    if (refuses_peer(t))
        return KV_E_NOT_PERMITTED;
    t->out = out;
    for (unsigned i = 0; i < count && ok; i++) {
        if (v[i].len > sizeof record - filled) {
            ok = encrypt(t, record, filled);
            filled = 0;
        }
        if (v[i].len > sizeof record || count == 1) {
            ok = ok && encrypt(t, v[i].data, v[i].len);
        } else if (v[i].len) {
            memcpy(record + filled, v[i].data, v[i].len);
            filled += v[i].len;
        }
    }
    if (!ok || !encrypt(t, record, filled))
        return failed(t);
    renew_keys(t);
    return KV_OK;
}

void tls_end(struct tls *t, struct buf *out)
{
    t->out = out;
    if (t->ready)
        (void)SSL_shutdown(t->ssl);
    ERR_clear_error();
}

bool tls_ready(const struct tls *t)
{
    return t->ready;
}

const struct identity *tls_peer(const struct tls *t)
{
    return &t->peer;
}

const char *tls_why(const struct tls *t)
{
    return t->why;
}

enum tls_failure tls_failure_of(const struct tls *t)
{
    return t->failure == TLS_FAILURE_NONE && !t->ready ? TLS_FAILURE_HANDSHAKE : t->failure;
}

const char *tls_claimed_name(const struct tls *t)
{
    return t->claimed_name;
}

int tls_secret(struct tls *t, uint8_t out[TLS_SECRET_BYTES])
{
    static const char LABEL[] = "EXPORTER-gureum-datagrams";
    return SSL_export_keying_material(t->ssl, out, TLS_SECRET_BYTES, LABEL, sizeof LABEL - 1, NULL, 0, 0) == 1
               ? KV_OK
               : KV_E_INVALID;
}

static bool keys_rejected(const struct tls_keys *k)
{
    return tls_own_is_rejected(k) || tls_own_has_expired(k);
}

const struct tls_calls tls_calls = {tls_create,     tls_destroy,   tls_receive,  tls_send,
                                    tls_end,        tls_ready,     tls_peer,     tls_why,
                                    tls_failure_of, tls_keys_free, keys_rejected};
