#include "net/tls/hmac.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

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
