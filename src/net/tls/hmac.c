#include "net/tls/hmac.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "kv_error.h"

size_t hmac_of(const char *digest, struct bytes secret, struct bytes text, uint8_t out[HMAC_BYTES_MAX])
{
    const EVP_MD *md = EVP_get_digestbyname(digest);
    unsigned len = 0;
    if (!md || !HMAC(md, secret.data, (int)secret.len, text.data, text.len, out, &len))
        return 0;
    return len;
}

bool hmac_is(struct bytes a, struct bytes b)
{
    return a.len == b.len && CRYPTO_memcmp(a.data, b.data, a.len) == 0;
}

int hmac_secret(const char *base64, struct buf *out)
{
    size_t len = strlen(base64), padding = 0;
    while (padding < 2 && padding < len && base64[len - 1 - padding] == '=')
        padding++;
    if (len == 0 || len % 4)
        return KV_E_INVALID;
    int rc = buf_reserve(out, len / 4 * 3);
    if (rc)
        return rc;
    int got = EVP_DecodeBlock(out->data + out->len, (const unsigned char *)base64, (int)len);
    if (got < 0)
        return KV_E_INVALID;
    out->len += (size_t)got - padding;
    return KV_OK;
}
