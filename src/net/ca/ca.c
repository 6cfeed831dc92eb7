/* What the authority's key signs: certificates, CRLs and the access list. */
#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <time.h>

#include "kv_error.h"
#include "net/ca/internal.h"
#include "net/tls/internal.h"
#include "net/tls/signature.h"

#define SERIAL_BITS 159 /* RFC 5280 allows 20 bytes, with the sign. */

/* The CA may be there twice, after it was renewed with the same key. The later end counts. */
struct ca *ca_open(struct bytes certificates, struct bytes private_key)
{
    struct ca *ca = calloc(1, sizeof *ca);
    BIO *reader = pem_reader(certificates);
    if (ca && reader)
        ca->key = pem_private_key(private_key);
    for (X509 *it; ca && ca->key && (it = PEM_read_bio_X509(reader, NULL, NULL, ""));) {
        bool is_better = X509_check_private_key(it, ca->key) == 1 &&
                         (!ca->certificate || tls_certificate_end_s(it) > ca_end_s(ca));
        X509_free(is_better ? ca->certificate : it);
        ca->certificate = is_better ? it : ca->certificate;
    }
    BIO_free(reader);
    if (ca && ca->certificate)
        return ca;
    ca_free(ca);
    return NULL;
}

void ca_free(struct ca *ca)
{
    if (!ca)
        return;
    X509_free(ca->certificate);
    EVP_PKEY_free(ca->key);
    free(ca);
}

int64_t ca_end_s(const struct ca *ca)
{
    return tls_certificate_end_s(ca->certificate);
}

/* ---- Certificates ---- */

static bool set_serial(X509 *certificate, const char *text)
{
    BIGNUM *number = BN_new();
    bool ok = number &&
              (text ? BN_hex2bn(&number, text)
                    : BN_rand(number, SERIAL_BITS, BN_RAND_TOP_ONE, BN_RAND_BOTTOM_ANY)) &&
              BN_to_ASN1_INTEGER(number, X509_get_serialNumber(certificate));
    BN_free(number);
    return ok;
}

static bool add_extension(X509 *certificate, X509 *issuer, int nid, const char *value)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, issuer, certificate, NULL, NULL, 0);
    X509_EXTENSION *extension = X509V3_EXT_conf_nid(NULL, &context, nid, value);
    bool ok = extension && X509_add_ext(certificate, extension, -1);
    X509_EXTENSION_free(extension);
    return ok;
}

static bool set_basics(X509 *certificate, X509 *issuer, const struct ca_order *order, EVP_PKEY *key)
{
    return X509_set_version(certificate, X509_VERSION_3) && set_serial(certificate, order->serial) &&
           X509_NAME_add_entry_by_NID(X509_get_subject_name(certificate), NID_commonName, MBSTRING_UTF8,
                                      (const unsigned char *)order->name, -1, -1, 0) &&
           X509_set_issuer_name(certificate, X509_get_subject_name(issuer)) &&
           X509_gmtime_adj(X509_getm_notBefore(certificate), -CA_BACKDATE_S) &&
           ASN1_TIME_set(X509_getm_notAfter(certificate), (time_t)order->end_s) &&
           X509_set_pubkey(certificate, key) &&
           add_extension(certificate, issuer, NID_subject_key_identifier, "hash");
}

static bool sign_and_write(X509 *certificate, EVP_PKEY *key, struct buf *out)
{
    BIO *writer = BIO_new(BIO_s_mem());
    return pem_finish(
        writer, writer && X509_sign(certificate, key, NULL) > 0 && PEM_write_bio_X509(writer, certificate),
        out);
}

bool ca_create(struct bytes private_key, int64_t end_s, struct buf *certificate)
{
    char name[48];
    time_t now = time(NULL);
    struct tm day;
    (void)strftime(name, sizeof name, "Gureum authority %Y-%m-%d", localtime_r(&now, &day));
    EVP_PKEY *key = pem_private_key(private_key);
    X509 *own = X509_new();
    bool ok = key && own && set_basics(own, own, &(struct ca_order){.name = name, .end_s = end_s}, key) &&
              add_extension(own, own, NID_basic_constraints, "critical,CA:TRUE") &&
              add_extension(own, own, NID_key_usage, "critical,keyCertSign,cRLSign") &&
              sign_and_write(own, key, certificate);
    X509_free(own);
    EVP_PKEY_free(key);
    return ok;
}

static bool add_name(GENERAL_NAMES *names, int type, const char *value)
{
    GENERAL_NAME *name = a2i_GENERAL_NAME(NULL, NULL, NULL, type, value, 0);
    if (name && sk_GENERAL_NAME_push(names, name) > 0)
        return true;
    GENERAL_NAME_free(name);
    return false;
}

/* The names are built one by one, because a prefix may contain the separators of OpenSSL's configuration syntax. */
static bool add_names(X509 *certificate, const struct ca_order *order)
{
    GENERAL_NAMES *names = GENERAL_NAMES_new();
    char *hosts = strdup(order->hosts), *rest = NULL;
    bool ok = names && hosts && add_name(names, GEN_URI, order->uri);
    for (const char *host = ok ? strtok_r(hosts, " ", &rest) : NULL; host && ok;
         host = strtok_r(NULL, " ", &rest))
        ok = add_name(names, GEN_IPADD, host) || add_name(names, GEN_DNS, host);
    ok = ok && X509_add1_ext_i2d(certificate, NID_subject_alt_name, names, 0, X509V3_ADD_DEFAULT) == 1;
    free(hosts);
    GENERAL_NAMES_free(names);
    return ok;
}

bool ca_issue(const struct ca *ca, const struct ca_order *order, struct buf *certificate)
{
    EVP_PKEY *key = pem_public_key(order->public_key);
    X509 *issued = X509_new();
    bool ok = key && issued && set_basics(issued, ca->certificate, order, key) &&
              add_extension(issued, ca->certificate, NID_authority_key_identifier, "keyid") &&
              add_extension(issued, ca->certificate, NID_basic_constraints, "critical,CA:FALSE") &&
              add_extension(issued, ca->certificate, NID_key_usage, "critical,digitalSignature") &&
              add_names(issued, order) && sign_and_write(issued, ca->key, certificate);
    X509_free(issued);
    EVP_PKEY_free(key);
    return ok;
}

bool ca_has_issued(const struct ca *ca, struct bytes certificate)
{
    X509 *issued = pem_certificate(certificate);
    bool ok = issued && X509_verify(issued, X509_get0_pubkey(ca->certificate)) == 1;
    X509_free(issued);
    return ok;
}

bool ca_serial_prefix(struct bytes private_key, const char *name, char out[SERIAL_PREFIX_DIGITS + 1])
{
    char digits[CA_DIGEST_DIGITS + 1];
    struct buf input = {0};
    bool ok = buf_append(&input, private_key) == KV_OK && buf_printf(&input, "%s\n", name) == KV_OK &&
              ca_digest(buf_bytes(&input), digits);
    buf_deinit(&input);
    out[0] = '4'; /* This digit makes the number positive, and fixes its length. */
    for (size_t i = 1; ok && i < SERIAL_PREFIX_DIGITS; i++)
        out[i] = (char)toupper((unsigned char)digits[i - 1]);
    out[SERIAL_PREFIX_DIGITS] = 0;
    return ok;
}

/* ---- CRLs ---- */

static bool add_revocation(const char *serial, const char *when, void *crl)
{
    X509_REVOKED *entry = X509_REVOKED_new();
    ASN1_INTEGER *number = serial_from_text(serial);
    ASN1_TIME *date = ASN1_TIME_set(NULL, time(NULL));
    if (date && ASN1_TIME_set_string_X509(NULL, when))
        (void)ASN1_TIME_set_string_X509(date, when);
    bool ok = entry && number && date && X509_REVOKED_set_serialNumber(entry, number) &&
              X509_REVOKED_set_revocationDate(entry, date) && X509_CRL_add0_revoked(crl, entry);
    if (!ok)
        X509_REVOKED_free(entry);
    ASN1_TIME_free(date);
    ASN1_INTEGER_free(number);
    return ok;
}

/* Revocations only accumulate, so their count is a number that grows. */
static bool add_crl_extensions(const struct ca *ca, X509_CRL *crl)
{
    X509V3_CTX context;
    X509V3_set_ctx(&context, ca->certificate, NULL, NULL, crl, 0);
    X509_EXTENSION *issuer = X509V3_EXT_conf_nid(NULL, &context, NID_authority_key_identifier, "keyid");
    ASN1_INTEGER *number = ASN1_INTEGER_new();
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    bool ok = issuer && number && X509_CRL_add_ext(crl, issuer, -1) &&
              ASN1_INTEGER_set(number, entries ? sk_X509_REVOKED_num(entries) : 0) &&
              X509_CRL_add1_ext_i2d(crl, NID_crl_number, number, 0, X509V3_ADD_DEFAULT) == 1;
    ASN1_INTEGER_free(number);
    X509_EXTENSION_free(issuer);
    return ok;
}

/* Other TLS libraries refuse every peer once a CRL is out of date, so it lasts as long as the CA. */
bool ca_write_crl(const struct ca *ca, const struct access_list *list, struct buf *crl)
{
    X509_CRL *made = X509_CRL_new();
    ASN1_TIME *begin = X509_gmtime_adj(NULL, -CA_BACKDATE_S);
    BIO *writer = BIO_new(BIO_s_mem());
    bool ok = made && begin && writer && X509_CRL_set_version(made, X509_CRL_VERSION_2) &&
              X509_CRL_set_issuer_name(made, X509_get_subject_name(ca->certificate)) &&
              X509_CRL_set1_lastUpdate(made, begin) &&
              X509_CRL_set1_nextUpdate(made, X509_get0_notAfter(ca->certificate)) &&
              access_list_each_revoked(list, add_revocation, made) && X509_CRL_sort(made) &&
              add_crl_extensions(ca, made) && X509_CRL_sign(made, ca->key, NULL) > 0;
    ok = pem_finish(writer, ok && PEM_write_bio_X509_CRL(writer, made), crl);
    ASN1_TIME_free(begin);
    X509_CRL_free(made);
    return ok;
}

static void visit_revocations(X509_CRL *crl, access_serial_fn visit, void *arg)
{
    STACK_OF(X509_REVOKED) *entries = X509_CRL_get_REVOKED(crl);
    for (int i = 0; i < sk_X509_REVOKED_num(entries); i++) {
        const X509_REVOKED *entry = sk_X509_REVOKED_value(entries, i);
        const ASN1_TIME *date = X509_REVOKED_get0_revocationDate(entry);
        char serial[SERIAL_MAX_DIGITS + 1], when[TLS_TIME_BYTES];
        (void)snprintf(when, sizeof when, "%.*s", date->length, (const char *)date->data);
        if (serial_to_text(X509_REVOKED_get0_serialNumber(entry), serial))
            (void)visit(serial, when, arg);
    }
}

bool ca_read_crl(const struct ca *ca, struct bytes text, access_serial_fn visit, void *arg)
{
    BIO *reader = pem_reader(text);
    bool found = false;
    for (X509_CRL *crl; reader && (crl = PEM_read_bio_X509_CRL(reader, NULL, NULL, "")); X509_CRL_free(crl)) {
        if (X509_CRL_verify(crl, X509_get0_pubkey(ca->certificate)) != 1)
            continue;
        visit_revocations(crl, visit, arg);
        found = true;
    }
    BIO_free(reader);
    return found;
}

/* ---- Signed text ---- */

bool ca_sign(const struct ca *ca, struct buf *text)
{
    return signature_append(ca->key, text);
}

struct bytes ca_signed_body(const struct ca *ca, struct bytes text)
{
    return signature_is_by(X509_get0_pubkey(ca->certificate), text) ? signature_body(text)
                                                                    : (struct bytes){0};
}
