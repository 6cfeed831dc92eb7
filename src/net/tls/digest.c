#include "net/tls/digest.h"

#include <openssl/evp.h>

#include "kv_error.h"

int digest_of(struct bytes text, uint8_t out[DIGEST_BYTES])
{
    return EVP_Digest(text.data, text.len, out, NULL, EVP_sha1(), NULL) == 1 ? KV_OK : KV_E_NO_MEMORY;
}
