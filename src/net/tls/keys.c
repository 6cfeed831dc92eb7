/* The three files of a folder of keys, and until when they are good. */
#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <openssl/x509v3.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "kv_error.h"
#include "net/tls/expiry.h"
#include "net/tls/internal.h"
#include "net/tls/readers.h"

const char *tls_reason(void)
{
    unsigned long code = ERR_peek_last_error();
    const char *text =
        ERR_SYSTEM_ERROR(code) ? strerror(ERR_GET_REASON(code)) : ERR_reason_error_string(code);
    ERR_clear_error();
    return text ? text : "unknown OpenSSL error";
}

const char *tls_time_text(const ASN1_TIME *t, char out[TLS_TIME_BYTES])
{
    struct tm tm;
    if (ASN1_TIME_to_tm(t, &tm) != 1 || strftime(out, TLS_TIME_BYTES, "%Y-%m-%dT%H:%M:%SZ", &tm) == 0)
        memcpy(out, "?", 2);
    return out;
}

int tls_read_identity(X509 *cert, struct identity *out)
{
    char name[IDENTITY_NAME_MAX + 2] = "";
    int rc = KV_E_INVALID;
    int len = X509_NAME_get_text_by_NID(X509_get_subject_name(cert), NID_commonName, name, sizeof name);
    GENERAL_NAMES *names = X509_get_ext_d2i(cert, NID_subject_alt_name, NULL, NULL);
    for (int i = 0; names && rc != KV_OK && i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *one = sk_GENERAL_NAME_value(names, i);
        if (one->type == GEN_URI)
            rc = identity_parse(bytes_of(name, len > 0 ? (size_t)len : 0),
                                bytes_of(ASN1_STRING_get0_data(one->d.uniformResourceIdentifier),
                                         (size_t)ASN1_STRING_length(one->d.uniformResourceIdentifier)),
                                out);
    }
    for (int i = 0; rc == KV_OK && i < sk_GENERAL_NAME_num(names); i++) {
        int type = sk_GENERAL_NAME_value(names, i)->type;
        out->names_host |= type == GEN_DNS || type == GEN_IPADD;
    }
    GENERAL_NAMES_free(names);
    return rc;
}

static void path_of(const struct tls_keys *k, const char *file, char out[TLS_PATH_BYTES + 16])
{
    (void)snprintf(out, TLS_PATH_BYTES + 16, "%s%s%s", k->dir, k->is_one_file ? "" : "/",
                   k->is_one_file ? "" : file);
}

/* ---- until when they are good ---- */

static int64_t seconds_of(const ASN1_TIME *time)
{
    struct tm tm;
    return ASN1_TIME_to_tm(time, &tm) == 1 ? (int64_t)timegm(&tm) : 0;
}

int64_t tls_certificate_end_s(const X509 *cert)
{
    return seconds_of(X509_get0_notAfter(cert));
}

int64_t tls_certificate_begin_s(const X509 *cert)
{
    return seconds_of(X509_get0_notBefore(cert));
}

/* The authority that has issued `cert` may be there twice, when the newer one takes over. 0: it is not there. */
static int64_t end_of_authority(SSL_CTX *c, X509 *cert)
{
    int64_t end_s = 0;
    STACK_OF(X509_OBJECT) *all = X509_STORE_get0_objects(SSL_CTX_get_cert_store(c));
    for (int i = 0; i < sk_X509_OBJECT_num(all); i++) {
        X509 *one = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(all, i));
        if (one && X509_check_issued(one, cert) == X509_V_OK && tls_certificate_end_s(one) > end_s)
            end_s = tls_certificate_end_s(one);
    }
    return end_s;
}

static void find_end(struct tls_keys *k, SSL_CTX *c)
{
    STACK_OF(X509) *chain = NULL;
    X509 *last = SSL_CTX_get0_certificate(c);
    k->end_s = tls_certificate_end_s(last);
    k->end_file = "cert.pem";
    SSL_CTX_get0_chain_certs(c, &chain);
    for (int i = 0; i < sk_X509_num(chain); i++) {
        last = sk_X509_value(chain, i);
        k->end_s = tls_certificate_end_s(last) < k->end_s ? tls_certificate_end_s(last) : k->end_s;
    }
    int64_t authority_s = end_of_authority(c, last);
    if (authority_s && authority_s < k->end_s) {
        k->end_s = authority_s;
        k->end_file = "authority.pem";
    }
}

int64_t tls_keys_end_s(const struct tls_keys *k)
{
    return k->end_s;
}

bool tls_own_has_expired(const struct tls_keys *k)
{
    return k->refused_end_s == k->end_s && time(NULL) >= k->end_s;
}

bool tls_keys_end_soon(const struct tls_keys *k, int64_t now_s, char text[TLS_ERROR_MAX])
{
    char when[TLS_TIME_BYTES];
    time_t end = (time_t)k->end_s;
    struct tm tm;
    if (k->end_s - now_s > TLS_KEYS_SOON_DAYS * DAY_S)
        return false;
    (void)strftime(when, sizeof when, "%Y-%m-%dT%H:%M:%SZ", gmtime_r(&end, &tm));
    char path[TLS_PATH_BYTES + 16];
    path_of(k, k->end_file, path);
    if (k->end_s > now_s)
        snprintf(text, TLS_ERROR_MAX,
                 "%.214s expires in %lld days, at %s; renew it, or new connections will fail", path,
                 (long long)((k->end_s - now_s) / DAY_S), when);
    else
        snprintf(text, TLS_ERROR_MAX, "%.214s expired at %s; new connections fail until you renew it", path,
                 when);
    return true;
}

/* ---- reading them ---- */

struct asking {
    bool may, had_to;
};

/* Without this OpenSSL would ask at the terminal, where no person is for a service, and wait for ever. */
static int ask_passphrase(char *out, int size, int writing, void *arg)
{
    struct asking *a = arg;
    a->had_to = true;
    return a->may ? PEM_def_callback(out, size, writing, NULL) : -1;
}

/* OpenSSL does not say why a file cannot be opened. */
static bool can_open(const char *path, char error[TLS_ERROR_MAX])
{
    FILE *f = fopen(path, "re");
    if (f)
        fclose(f);
    else
        snprintf(error, TLS_ERROR_MAX, "%.200s: %s", path, strerror(errno));
    return f != NULL;
}

/* A key that others can read is none. */
static bool is_private(const char *path, char error[TLS_ERROR_MAX])
{
    char who[64];
    int others = readers_others(path, who, sizeof who);
    if (others < 0)
        snprintf(error, TLS_ERROR_MAX, "%.200s: %s", path, strerror(errno));
    else if (others > 0)
        snprintf(error, TLS_ERROR_MAX, "%.180s is readable by other users (%s); run chmod 600 on it", path,
                 who);
    return others == 0;
}

static bool load_files(SSL_CTX *c, const struct tls_keys *k, bool may_ask, char error[TLS_ERROR_MAX])
{
    char authority[TLS_PATH_BYTES + 16], cert[TLS_PATH_BYTES + 16], key[TLS_PATH_BYTES + 16];
    struct asking asking = {.may = may_ask};
    path_of(k, "authority.pem", authority);
    path_of(k, "cert.pem", cert);
    path_of(k, "key.pem", key);
    if (access(k->dir, F_OK) != 0) {
        snprintf(error, TLS_ERROR_MAX, "%.200s: %s", k->dir, strerror(errno));
        return false;
    }
    if (!can_open(authority, error) || !can_open(cert, error) || !is_private(key, error) ||
        !can_open(key, error))
        return false;
    SSL_CTX_set_default_passwd_cb(c, ask_passphrase);
    SSL_CTX_set_default_passwd_cb_userdata(c, &asking);
    if (SSL_CTX_load_verify_locations(c, authority, NULL) != 1)
        snprintf(error, TLS_ERROR_MAX, "%.200s %s%.60s", authority,
                 k->is_one_file ? "is damaged or incomplete; " : "contains no valid certificate: ",
                 k->is_one_file ? "copy it again" : tls_reason());
    else if (SSL_CTX_use_certificate_chain_file(c, cert) != 1)
        snprintf(error, TLS_ERROR_MAX, "%.200s contains no valid certificate: %.80s", cert, tls_reason());
    else if (SSL_CTX_use_PrivateKey_file(c, key, SSL_FILETYPE_PEM) != 1)
        snprintf(error, TLS_ERROR_MAX, "%.180s %s%.60s", key,
                 asking.had_to    ? "has a passphrase that was not entered; remove it with 'openssl pkey'"
                 : k->is_one_file ? "lacks the private key of its certificate; copy it again"
                                  : "is not the private key of cert.pem: ",
                 asking.had_to || k->is_one_file ? "" : tls_reason());
    else
        return true;
    return false;
}

static SSL_CTX *load(const struct tls_keys *k, bool may_ask, struct identity *own, char error[TLS_ERROR_MAX])
{
    ERR_clear_error();
    SSL_CTX *c = SSL_CTX_new(TLS_method());
    if (!c)
        snprintf(error, TLS_ERROR_MAX, "out of memory");
    bool ok = c && load_files(c, k, may_ask, error);
    if (ok && tls_read_identity(SSL_CTX_get0_certificate(c), own) != KV_OK) {
        snprintf(error, TLS_ERROR_MAX,
                 "%.180s%s has no Gureum member or client role; create the certificate with 'gureum certs'",
                 k->dir, k->is_one_file ? "" : "/cert.pem");
        ok = false;
    }
    if (!ok) {
        ERR_clear_error();
        SSL_CTX_free(c);
        return NULL;
    }
    SSL_CTX_set_default_passwd_cb_userdata(c, NULL);
    SSL_CTX_set_min_proto_version(c, TLS1_3_VERSION);
    SSL_CTX_set1_groups_list(c, "X25519:P-256");
    SSL_CTX_set_session_cache_mode(c, SSL_SESS_CACHE_OFF);
    SSL_CTX_set_num_tickets(c, 0);
    SSL_CTX_set_mode(c, SSL_MODE_RELEASE_BUFFERS);
    return c;
}

static int read_keys(struct tls_keys *k, bool may_ask, char error[TLS_ERROR_MAX])
{
    struct identity own;
    SSL_CTX *c = load(k, may_ask, &own, error);
    if (!c)
        return KV_E_INVALID;
    if (!tls_authorities_read(k, c)) {
        snprintf(error, TLS_ERROR_MAX, "out of memory");
        SSL_CTX_free(c);
        return KV_E_NO_MEMORY;
    }
    SSL_CTX_free(k->context); /* open connections have references */
    k->context = c;
    k->own = own;
    k->expiry_warned_s = 0;
    find_end(k, c);
    return KV_OK;
}

int tls_keys_load(const char *dir, struct tls_keys **out, char error[TLS_ERROR_MAX])
{
    struct tls_keys *k = calloc(1, sizeof *k);
    if (!k || strlen(dir) >= sizeof k->dir) {
        snprintf(error, TLS_ERROR_MAX, "%s",
                 k ? "the path of the TLS directory is too long" : "out of memory");
        free(k);
        return KV_E_NO_MEMORY;
    }
    memcpy(k->dir, dir, strlen(dir) + 1);
    struct stat status;
    k->is_one_file = stat(dir, &status) == 0 && S_ISREG(status.st_mode);
    bool person = isatty(STDIN_FILENO) && tcgetpgrp(STDIN_FILENO) == getpgrp();
    k->references = 1;
    int rc = read_keys(k, person, error);
    if (rc == KV_OK)
        rc = tls_revocations_load(k, error);
    if (rc != KV_OK) {
        tls_keys_free(k);
        return rc;
    }
    *out = k;
    return KV_OK;
}

int tls_keys_reload(struct tls_keys *k, char error[TLS_ERROR_MAX])
{
    return read_keys(k, false, error);
}

const char *tls_keys_news(const char *path)
{
    const char *copies = getenv("CREDENTIALS_DIRECTORY");
    return copies && *copies && strncmp(path, copies, strlen(copies)) == 0
               ? "reloaded the copies that systemd made; after you change the originals, use 'systemctl "
                 "reload' or "
                 "restart the service"
               : "the TLS certificates were reloaded, and new connections use them";
}

const char *tls_keys_dir(const struct tls_keys *k)
{
    return k->dir;
}

const struct identity *tls_keys_own(const struct tls_keys *k)
{
    return &k->own;
}

void tls_keys_free(struct tls_keys *k)
{
    if (!k || --k->references > 0)
        return;
    map_deinit(&k->revocations.revoked);
    map_deinit(&k->revocations.spread);
    map_deinit(&k->revocations.rebuild.recorded);
    map_deinit(&k->authorities);
    X509_free(k->revocations.rejected);
    SSL_CTX_free(k->context);
    free(k);
}
