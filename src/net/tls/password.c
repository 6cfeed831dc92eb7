#include "net/tls/password.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <openssl/rand.h>

#include "kv_error.h"

/* 16 MiB and some 50 ms for each guess. */
#define COST     16384u
#define BLOCK    8u
#define PARALLEL 1u
#define MEMORY   (64u << 20)

static bool hash_of(struct bytes password, const uint8_t *salt, uint8_t *out)
{
    return EVP_PBE_scrypt((const char *)password.data, password.len, salt, PASSWORD_SALT_BYTES, COST, BLOCK,
                          PARALLEL, MEMORY, out, PASSWORD_HASH_BYTES) == 1;
}

int password_make(struct bytes password, uint8_t salt[PASSWORD_SALT_BYTES], uint8_t hash[PASSWORD_HASH_BYTES])
{
    return RAND_bytes(salt, PASSWORD_SALT_BYTES) == 1 && hash_of(password, salt, hash) ? KV_OK : KV_E_IO;
}

bool password_is(struct bytes password, const uint8_t salt[PASSWORD_SALT_BYTES],
                 const uint8_t hash[PASSWORD_HASH_BYTES])
{
    uint8_t found[PASSWORD_HASH_BYTES];
    return hash_of(password, salt, found) && password_same(found, hash);
}

void password_tag(struct bytes name, struct bytes password, uint8_t tag[PASSWORD_HASH_BYTES])
{
    static uint8_t key[32];
    static bool made;
    uint8_t text[2 * PASSWORD_HASH_BYTES];
    unsigned len = PASSWORD_HASH_BYTES;
    if (!made)
        made = RAND_bytes(key, sizeof key) == 1;
    /* Each by itself: a name and a password that are cut elsewhere are others. */
    HMAC(EVP_sha256(), key, sizeof key, name.data, name.len, text, &len);
    HMAC(EVP_sha256(), key, sizeof key, password.data, password.len, text + PASSWORD_HASH_BYTES, &len);
    HMAC(EVP_sha256(), key, sizeof key, text, sizeof text, tag, &len);
}

bool password_same(const uint8_t a[PASSWORD_HASH_BYTES], const uint8_t b[PASSWORD_HASH_BYTES])
{
    return CRYPTO_memcmp(a, b, PASSWORD_HASH_BYTES) == 0;
}

void password_forget(void *data, size_t len)
{
    if (data)
        OPENSSL_cleanse(data, len);
}
