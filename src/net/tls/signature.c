#include "net/tls/signature.h"

#include <openssl/err.h>

#include "base/base64.h"
#include "kv_error.h"

#define LEAD                "signature "
#define SIGNATURE_MAX_BYTES 1024u /* That of an RSA key of 8,192 bits. */

bool signature_append(EVP_PKEY *key, struct buf *text)
{
    uint8_t signature[SIGNATURE_MAX_BYTES];
    size_t len = sizeof signature;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool ok = c && EVP_DigestSignInit(c, NULL, NULL, NULL, key) == 1 &&
              EVP_DigestSign(c, signature, &len, text->data, text->len) == 1;
    EVP_MD_CTX_free(c);
    return ok && buf_printf(text, LEAD) == KV_OK &&
           base64_append(BASE64_URL, bytes_of(signature, len), text) == KV_OK &&
           buf_printf(text, "\n") == KV_OK;
}

struct bytes signature_body(struct bytes text)
{
    if (text.len == 0 || text.data[text.len - 1] != '\n')
        return (struct bytes){0};
    const uint8_t *end = memrchr(text.data, '\n', text.len - 1);
    size_t len = end ? (size_t)(end - text.data) + 1 : 0;
    bool is_signed = bytes_starts_with(bytes_of(text.data + len, text.len - len), bytes_str(LEAD));
    return bytes_of(text.data, is_signed ? len : 0);
}

bool signature_is_by(EVP_PKEY *key, struct bytes text)
{
    uint8_t signature[SIGNATURE_MAX_BYTES];
    size_t len = 0;
    struct bytes body = signature_body(text);
    if (!key || body.len == 0)
        return false;
    size_t start = body.len + strlen(LEAD);
    struct bytes digits = bytes_of(text.data + start, text.len - start - 1);
    if (digits.len * 3 / 4 > sizeof signature || !base64_decode_url(digits, signature, &len))
        return false;
    EVP_MD_CTX *c = EVP_MD_CTX_new();
    bool ok = c && EVP_DigestVerifyInit(c, NULL, NULL, NULL, key) == 1 &&
              EVP_DigestVerify(c, signature, len, body.data, body.len) == 1;
    EVP_MD_CTX_free(c);
    ERR_clear_error();
    return ok;
}
