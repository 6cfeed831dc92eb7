/* OpenSSL's own CRL check does not fit here. It refuses every peer once the list has expired, and it refuses the lists of
 * a CA without the key usage cRLSign, which `gureum certs init` did not set before 0.4.0. So this file verifies the
 * signature of each list and keeps its serials. */
#include "net/tls/revocation.h"

#include <errno.h>
#include <openssl/err.h>
#include <openssl/pem.h>
#include <stdlib.h>
#include <time.h>

#include "kv_error.h"
#include "net/tls/internal.h"

static bool id_of(const X509 *issuer, const ASN1_INTEGER *serial, uint64_t *out)
{
    uint8_t issuer_digest[EVP_MAX_MD_SIZE], digest[EVP_MAX_MD_SIZE];
    unsigned len = 0;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool ok = c && X509_pubkey_digest(issuer, EVP_sha256(), issuer_digest, &len) &&
              EVP_DigestInit_ex(c, EVP_sha256(), NULL) && EVP_DigestUpdate(c, issuer_digest, len) &&
              EVP_DigestUpdate(c, ASN1_STRING_get0_data(serial), (size_t)ASN1_STRING_length(serial)) &&
              EVP_DigestFinal_ex(c, digest, NULL);
    EVP_MD_CTX_free(c);
    *out = ok ? be64_get(digest) : 0;
    return ok;
}

/* A CA that was renewed with the same key keeps its id, and so its connections. */
bool tls_authority_id(const X509 *authority, uint64_t *out)
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    bool ok = X509_pubkey_digest(authority, EVP_sha256(), digest, NULL);
    *out = ok ? be64_get(digest) | 1 : 0;
    return ok;
}

bool tls_authorities_read(struct tls_keys *k, SSL_CTX *context)
{
    STACK_OF(X509_OBJECT) *trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    struct map ids = {0};
    for (int i = 0; i < sk_X509_OBJECT_num(trusted); i++) {
        const X509 *authority = X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
        uint64_t id;
        if (authority && (!tls_authority_id(authority, &id) || map_set(&ids, id, k) != KV_OK)) {
            map_deinit(&ids);
            return false;
        }
    }
    map_deinit(&k->authorities);
    k->authorities = ids;
    return true;
}

bool tls_chain_read(STACK_OF(X509) * certificates, struct tls_chain *out)
{
    *out = (struct tls_chain){.begin_s = tls_certificate_begin_s(sk_X509_value(certificates, 0))};
    for (int i = 0; i + 1 < sk_X509_num(certificates); i++)
        if (out->count == TLS_CHAIN_MAX ||
            !id_of(sk_X509_value(certificates, i + 1), X509_get0_serialNumber(sk_X509_value(certificates, i)),
                   &out->ids[out->count++]))
            return false;
    return tls_authority_id(sk_X509_value(certificates, sk_X509_num(certificates) - 1), &out->root);
}

bool tls_chain_lacks_authority(const struct tls_keys *k, const struct tls_chain *chain)
{
    return chain->root && !map_get(&k->authorities, chain->root);
}

static bool is_lost_in_rebuild(const struct rebuild *r, const struct tls_chain *chain)
{
    return chain->count == 1 && chain->root == r->authority && chain->begin_s < r->begin_s &&
           !map_get(&r->recorded, chain->ids[0]);
}

bool tls_chain_is_revoked(const struct tls_keys *k, const struct tls_chain *chain)
{
    for (uint32_t i = 0; i < chain->count; i++)
        if (map_get(&k->revocations.revoked, chain->ids[i]) || map_get(&k->revocations.spread, chain->ids[i]))
            return true;
    return tls_chain_lacks_authority(k, chain) || is_lost_in_rebuild(&k->revocations.rebuild, chain);
}

static bool add_serial(struct map *ids, const X509 *issuer, const char *serial)
{
    BIGNUM *number = NULL;
    ASN1_INTEGER *integer = BN_hex2bn(&number, serial) ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    uint64_t id;
    bool ok = integer && id_of(issuer, integer, &id) && map_set(ids, id, ids) == KV_OK;
    ASN1_INTEGER_free(integer);
    BN_free(number);
    return ok;
}

bool tls_revoke_serial(struct tls_keys *k, const X509 *issuer, const char *serial)
{
    return add_serial(&k->revocations.spread, issuer, serial);
}

bool tls_record_serial(struct tls_keys *k, const X509 *issuer, const char *serial)
{
    return add_serial(&k->revocations.rebuild.recorded, issuer, serial);
}

const struct tls_chain *tls_peer_chain(const struct tls *t)
{
    return &t->chain;
}

bool tls_peer_is_revoked(const struct tls *t)
{
    return tls_chain_is_revoked(t->keys, &t->chain);
}

const char *tls_peer_revocation_word(const struct tls *t)
{
    return tls_chain_lacks_authority(t->keys, &t->chain) ? "authority_removed" : "certificate_revoked";
}

/* ---- reading ---- */

static bool has_signed(const X509 *authority, X509_CRL *crl)
{
    return authority && X509_NAME_cmp(X509_get_subject_name(authority), X509_CRL_get_issuer(crl)) == 0 &&
           X509_CRL_verify(crl, X509_get0_pubkey(authority)) == 1;
}

/* A CA in authority.pem, or an intermediate CA in cert.pem. Two CAs may have the same name, so the signature decides. */
static const X509 *signer_of(SSL_CTX *context, X509_CRL *crl)
{
    STACK_OF(X509_OBJECT) *trusted = X509_STORE_get0_objects(SSL_CTX_get_cert_store(context));
    STACK_OF(X509) *intermediates = NULL;
    for (int i = 0; i < sk_X509_OBJECT_num(trusted); i++)
        if (has_signed(X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i)), crl))
            return X509_OBJECT_get0_X509(sk_X509_OBJECT_value(trusted, i));
    SSL_CTX_get0_chain_certs(context, &intermediates);
    for (int i = 0; i < sk_X509_num(intermediates); i++)
        if (has_signed(sk_X509_value(intermediates, i), crl))
            return sk_X509_value(intermediates, i);
    return NULL;
}

/* Returns NULL, or what is wrong with the list. `listed` collects the ids that the files contain now. */
static const char *add_list(struct tls_keys *k, X509_CRL *crl, struct map *listed)
{
    const X509 *signer = signer_of(k->context, crl);
    const ASN1_TIME *due = X509_CRL_get0_nextUpdate(crl);
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    if (!signer)
        return "has a revocation list that no CA in authority.pem has signed";
    k->revocations.expired |= due && X509_cmp_current_time(due) < 0;
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        uint64_t id;
        if (!id_of(signer, X509_REVOKED_get0_serialNumber(sk_X509_REVOKED_value(entries, i)), &id) ||
            map_set(&k->revocations.revoked, id, k) != KV_OK || map_set(listed, id, k) != KV_OK)
            return "does not fit into memory";
    }
    return NULL;
}

/* A valid list counts even if another list in the same file is foreign. */
static const char *add_lists(struct tls_keys *k, FILE *file, struct map *listed)
{
    const char *problem = NULL;
    uint32_t lists = 0;
    for (X509_CRL *crl; (crl = PEM_read_X509_CRL(file, NULL, NULL, "")) != NULL; lists++) {
        const char *wrong = add_list(k, crl, listed);
        problem = problem ? problem : wrong;
        X509_CRL_free(crl);
        ERR_clear_error();
    }
    bool at_end = ERR_GET_REASON(ERR_peek_last_error()) == PEM_R_NO_START_LINE && !ferror(file);
    ERR_clear_error();
    return lists && at_end ? problem : "is damaged, or is not a revocation list in PEM format";
}

static struct stat status_of(const char *path)
{
    struct stat status;
    return path[0] && stat(path, &status) == 0 ? status : (struct stat){0};
}

static bool read_file(struct tls_keys *k, struct crl_file *f, struct map *listed, char error[TLS_ERROR_MAX])
{
    f->seen = status_of(f->path);
    FILE *file = f->path[0] ? fopen(f->path, "re") : NULL;
    if (!file && (!f->path[0] || errno == ENOENT))
        return true;
    if (!file) {
        (void)snprintf(error, TLS_ERROR_MAX, "%.200s: %s", f->path, strerror(errno));
        return false;
    }
    const char *problem = add_lists(k, file, listed);
    (void)fclose(file);
    if (problem && k->is_one_file && f == k->revocations.files)
        (void)snprintf(error, TLS_ERROR_MAX,
                       "%.180s lacks a valid revocation list; copy the whole file again", f->path);
    else if (problem)
        (void)snprintf(error, TLS_ERROR_MAX, "%.180s %s; install the file that 'gureum certs revoke' wrote",
                       f->path, problem);
    return !problem;
}

static bool read_files(struct tls_keys *k, char error[TLS_ERROR_MAX])
{
    struct revocations *r = &k->revocations;
    struct map listed = {0};
    bool ok = true;
    r->expired = false;
    ERR_clear_error();
    for (size_t i = 0; i < CRL_FILES; i++)
        ok &= read_file(k, &r->files[i], &listed, error);
    r->unlisted = map_count(&r->revoked) - map_count(&listed);
    map_deinit(&listed);
    return ok;
}

static bool is_list_required(void)
{
    const char *value = getenv("KV_TLS_REQUIRE_CRL");
    return value && *value && strcmp(value, "0") != 0;
}

int tls_revocations_load(struct tls_keys *k, char error[TLS_ERROR_MAX])
{
    struct crl_file *files = k->revocations.files;
    const char *shared = getenv("KV_TLS_CRL");
    (void)snprintf(files[0].path, sizeof files[0].path, "%s%s", k->dir, k->is_one_file ? "" : "/crl.pem");
    (void)snprintf(files[1].path, sizeof files[1].path, "%s", shared ? shared : "");
    if (!read_files(k, error))
        return KV_E_INVALID;
    /* If $KV_TLS_CRL is set, a list in the TLS directory may be as old as the certificate. */
    const struct crl_file *maintained = &files[files[1].path[0] ? 1 : 0];
    if (maintained->seen.st_mode || !is_list_required())
        return KV_OK;
    (void)snprintf(
        error, TLS_ERROR_MAX,
        "the required revocation list %.180s does not exist; install the file that 'gureum certs crl' writes",
        maintained->path);
    return KV_E_INVALID;
}

/* ---- changes ---- */

/* Only an authenticated node is believed: anybody can send an alert before the handshake is complete. */
void tls_note_own_revoked(const struct tls *t)
{
    X509 *own = SSL_get_certificate(t->ssl);
    if (!t->ready || t->peer.role != IDENTITY_MEMBER || !own || X509_up_ref(own) != 1)
        return;
    X509_free(t->keys->revocations.rejected);
    t->keys->revocations.rejected = own;
}

bool tls_own_is_rejected(const struct tls_keys *k)
{
    const X509 *rejected = k->revocations.rejected;
    return rejected && X509_cmp(rejected, SSL_CTX_get0_certificate(k->context)) == 0;
}

bool tls_own_is_revoked(const struct tls_keys *k)
{
    STACK_OF(X509) *intermediates = NULL;
    struct tls_chain chain;
    X509_STORE_CTX *c = X509_STORE_CTX_new();
    SSL_CTX_get0_chain_certs(k->context, &intermediates);
    bool revoked = c &&
                   X509_STORE_CTX_init(c, SSL_CTX_get_cert_store(k->context),
                                       SSL_CTX_get0_certificate(k->context), intermediates) == 1 &&
                   X509_verify_cert(c) == 1 && tls_chain_read(X509_STORE_CTX_get0_chain(c), &chain) &&
                   tls_chain_is_revoked(k, &chain);
    X509_STORE_CTX_free(c);
    ERR_clear_error();
    return revoked;
}

/* A list is named by $KV_TLS_CRL, or by a symbolic link in the TLS directory. Its absence is no error, because the systemd units
 * name a list before the first certificate is revoked. */
static void report_missing_lists(const struct revocations *r, const struct log *log)
{
    for (size_t i = 0; i < CRL_FILES; i++) {
        const struct crl_file *f = &r->files[i];
        struct stat link;
        if (f->path[0] && !f->seen.st_mode && (i > 0 || lstat(f->path, &link) == 0))
            log_line(log, LOG_WARN,
                     "event=crl_missing text=\"the revocation list %.200s does not exist; install it if you "
                     "have revoked a certificate\"",
                     f->path);
    }
}

void tls_revocations_report(const struct tls_keys *k, const struct log *log)
{
    const struct revocations *r = &k->revocations;
    report_missing_lists(r, log);
    if (map_count(&r->revoked) == 0)
        return;
    log_line(log, LOG_INFO, "event=crl_read revoked=%zu", map_count(&r->revoked));
    if (r->unlisted)
        log_line(
            log, LOG_WARN,
            "event=crl_incomplete missing=%zu text=\"crl.pem is missing, or no longer lists some revoked "
            "certificates; they stay revoked until this process restarts, so install the newest list\"",
            r->unlisted);
    if (r->expired)
        log_line(log, LOG_WARN,
                 "event=crl_expired text=\"the revocation list is out of date, but stays in force\"");
    if (tls_own_is_revoked(k))
        log_line(
            log, LOG_WARN,
            "event=own_certificate_revoked text=\"%.200s/cert.pem is revoked; install a new certificate\"",
            k->dir);
}

bool tls_revocations_reload(struct tls_keys *k, const struct log *log)
{
    char error[TLS_ERROR_MAX];
    size_t before = map_count(&k->revocations.revoked);
    if (read_files(k, error))
        tls_revocations_report(k, log);
    else
        log_line(log, LOG_ERROR,
                 "event=crl_rejected revoked=%zu text=\"earlier revocations stay in force: %s\"",
                 map_count(&k->revocations.revoked), error);
    return map_count(&k->revocations.revoked) > before;
}

bool tls_revocations_poll(struct tls_keys *k, const struct log *log)
{
    for (size_t i = 0; i < CRL_FILES; i++) {
        const struct crl_file *f = &k->revocations.files[i];
        struct stat now = status_of(f->path);
        if (now.st_ino != f->seen.st_ino || now.st_size != f->seen.st_size ||
            now.st_ctim.tv_sec != f->seen.st_ctim.tv_sec || now.st_ctim.tv_nsec != f->seen.st_ctim.tv_nsec)
            return tls_revocations_reload(k, log);
    }
    return false;
}

static void warn_of_expiry(struct tls_keys *k, time_t now_s)
{
    char text[TLS_ERROR_MAX];
    if (now_s - k->expiry_warned_s < DAY_S || !tls_keys_end_soon(k, now_s, text))
        return;
    k->expiry_warned_s = now_s;
    log_line(&k->revocations.on_use, LOG_WARN, "event=keys_end %s", text);
}

void tls_revocations_poll_on_use(struct tls_keys *k, struct log log)
{
    k->revocations.on_use = log;
    report_missing_lists(&k->revocations, &log);
    warn_of_expiry(k, time(NULL));
}

void tls_revocations_use(struct tls_keys *k)
{
    struct revocations *r = &k->revocations;
    if (!r->on_use.write || time(NULL) == r->polled_s)
        return;
    r->polled_s = time(NULL);
    (void)tls_revocations_poll(k, &r->on_use);
    warn_of_expiry(k, r->polled_s);
}
