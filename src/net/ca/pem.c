/* PEM text to OpenSSL's objects and back, and what can be done with them without an authority. */
#include <arpa/inet.h>
#include <stdio.h>
#include <time.h>

#include "kv_error.h"
#include "net/ca/internal.h"
#include "net/tls/internal.h"
#include "net/tls/signature.h"

const char *ca_error(void)
{
    return tls_reason();
}

static const uint8_t *find_line(struct bytes text, const char *word, const char *label, size_t *len)
{
    char line[64];
    *len = (size_t)snprintf(line, sizeof line, "-----%s %s-----\n", word, label);
    return text.len ? memmem(text.data, text.len, line, *len) : NULL;
}

struct bytes pem_block(struct bytes text, const char *label, uint32_t index)
{
    for (size_t len;; index--) {
        const uint8_t *begin = find_line(text, "BEGIN", label, &len),
                      *end = find_line(text, "END", label, &len);
        if (!begin || !end || end < begin)
            return (struct bytes){0};
        end += len;
        if (index == 0)
            return bytes_of(begin, (size_t)(end - begin));
        text = bytes_of(end, text.len - (size_t)(end - text.data));
    }
}

BIO *pem_reader(struct bytes text)
{
    return BIO_new_mem_buf(text.len ? (const void *)text.data : "", (int)text.len);
}

bool pem_finish(BIO *writer, int written, struct buf *out)
{
    char *data = NULL;
    long len = written == 1 ? BIO_get_mem_data(writer, &data) : 0;
    bool ok = len > 0 && buf_printf(out, "%.*s", (int)len, data) == KV_OK;
    BIO_free(writer);
    return ok;
}

X509 *pem_certificate(struct bytes text)
{
    BIO *reader = pem_reader(text);
    X509 *certificate = reader ? PEM_read_bio_X509(reader, NULL, NULL, "") : NULL;
    BIO_free(reader);
    return certificate;
}

EVP_PKEY *pem_private_key(struct bytes text)
{
    BIO *reader = pem_reader(text);
    EVP_PKEY *key = reader ? PEM_read_bio_PrivateKey(reader, NULL, NULL, NULL) : NULL;
    BIO_free(reader);
    return key;
}

EVP_PKEY *pem_public_key(struct bytes text)
{
    BIO *reader = pem_reader(text);
    EVP_PKEY *key = reader ? PEM_read_bio_PUBKEY(reader, NULL, NULL, "") : NULL;
    BIO_free(reader);
    return key;
}

ASN1_INTEGER *serial_from_text(const char *text)
{
    BIGNUM *number = NULL;
    ASN1_INTEGER *serial = BN_hex2bn(&number, text) ? BN_to_ASN1_INTEGER(number, NULL) : NULL;
    BN_free(number);
    return serial;
}

bool serial_to_text(const ASN1_INTEGER *serial, char out[SERIAL_MAX_DIGITS + 1])
{
    BIGNUM *number = ASN1_INTEGER_to_BN(serial, NULL);
    char *text = number && !BN_is_negative(number) ? BN_bn2hex(number) : NULL;
    bool ok = text && snprintf(out, SERIAL_MAX_DIGITS + 1, "%s", text) <= (int)SERIAL_MAX_DIGITS;
    OPENSSL_free(text);
    BN_free(number);
    return ok;
}

bool ca_digest(struct bytes data, char out[CA_DIGEST_DIGITS + 1])
{
    uint8_t digest[EVP_MAX_MD_SIZE];
    bool ok = EVP_Digest(data.data, data.len, digest, NULL, EVP_sha256(), NULL);
    for (size_t i = 0; ok && i < CA_DIGEST_DIGITS / 2; i++)
        (void)snprintf(out + 2 * i, 3, "%02x", digest[i]);
    return ok;
}

/* ---- Keys ---- */

bool ca_make_key(struct buf *private_key, struct buf *public_key)
{
    EVP_PKEY *key = EVP_EC_gen("prime256v1");
    BIO *secret = BIO_new(BIO_s_mem()), *open = BIO_new(BIO_s_mem());
    bool ready = key && secret && open;
    bool ok = pem_finish(secret, ready && PEM_write_bio_PrivateKey(secret, key, NULL, NULL, 0, NULL, NULL),
                         private_key);
    ok &= pem_finish(open, ready && PEM_write_bio_PUBKEY(open, key), public_key);
    EVP_PKEY_free(key);
    return ok;
}

bool ca_is_public_key(struct bytes public_key)
{
    EVP_PKEY *key = pem_public_key(public_key);
    EVP_PKEY_free(key);
    return key != NULL;
}

bool key_sign(struct bytes private_key, struct buf *text)
{
    EVP_PKEY *key = pem_private_key(private_key);
    bool ok = key && signature_append(key, text);
    EVP_PKEY_free(key);
    return ok;
}

/* ---- Certificates ---- */

static void append_host(const GENERAL_NAME *name, char hosts[CA_HOSTS_BYTES])
{
    char host[256] = "";
    const ASN1_STRING *value = name->d.ia5;
    if (name->type == GEN_DNS)
        (void)snprintf(host, sizeof host, "%.*s", value->length, (const char *)value->data);
    else if (name->type == GEN_IPADD && (value->length == 4 || value->length == 16))
        (void)inet_ntop(value->length == 4 ? AF_INET : AF_INET6, value->data, host, sizeof host);
    size_t len = strlen(hosts);
    if (*host && strcmp(host, "localhost") != 0 && strcmp(host, "127.0.0.1") != 0)
        (void)snprintf(hosts + len, CA_HOSTS_BYTES - len, "%s%s", len ? " " : "", host);
}

bool certificate_read(struct bytes text, struct certificate *out)
{
    X509 *certificate = pem_certificate(text);
    *out = (struct certificate){0};
    bool ok = certificate && tls_read_identity(certificate, &out->who) == KV_OK &&
              serial_to_text(X509_get0_serialNumber(certificate), out->serial);
    GENERAL_NAMES *names = ok ? X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL) : NULL;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++)
        append_host(sk_GENERAL_NAME_value(names, i), out->hosts);
    struct tm begin;
    out->begin_s = ok && ASN1_TIME_to_tm(X509_get0_notBefore(certificate), &begin) ? timegm(&begin) : 0;
    out->end_s = ok ? tls_certificate_end_s(certificate) : 0;
    GENERAL_NAMES_free(names);
    X509_free(certificate);
    return ok;
}

bool certificate_has_key(struct bytes text, struct bytes private_key)
{
    X509 *certificate = pem_certificate(text);
    EVP_PKEY *key = pem_private_key(private_key);
    bool ok = certificate && key && X509_check_private_key(certificate, key) == 1;
    EVP_PKEY_free(key);
    X509_free(certificate);
    return ok;
}

static bool is_signed_by(X509 *certificate, X509_CRL *crl, struct bytes authorities)
{
    BIO *reader = pem_reader(authorities);
    bool found = false;
    for (X509 *it; reader && !found && (it = PEM_read_bio_X509(reader, NULL, NULL, "")); X509_free(it))
        found = (crl ? X509_CRL_verify(crl, X509_get0_pubkey(it))
                     : X509_verify(certificate, X509_get0_pubkey(it))) == 1;
    BIO_free(reader);
    return found;
}

bool certificate_is_by(struct bytes text, struct bytes authorities)
{
    X509 *certificate = pem_certificate(text);
    bool ok = certificate && is_signed_by(certificate, NULL, authorities);
    X509_free(certificate);
    return ok;
}

bool crl_is_by(struct bytes text, struct bytes authorities)
{
    BIO *reader = pem_reader(text);
    X509_CRL *crl = reader ? PEM_read_bio_X509_CRL(reader, NULL, NULL, "") : NULL;
    bool ok = crl && is_signed_by(NULL, crl, authorities);
    X509_CRL_free(crl);
    BIO_free(reader);
    return ok;
}

bool certificate_has_signed(struct bytes certificate, struct bytes text)
{
    X509 *signer = pem_certificate(certificate);
    bool ok = signer && signature_is_by(X509_get0_pubkey(signer), text);
    X509_free(signer);
    return ok;
}
