#include "net/tls/seal.h"

#include <openssl/evp.h>
#include <openssl/hmac.h>

#include "kv_error.h"

#define HEAD_BYTES 17u
#define TAG_BYTES  16u

_Static_assert(SEAL_EXTRA_BYTES == HEAD_BYTES + TAG_BYTES, "head and tag");

void seal_init(struct seal *s, const uint8_t secret[TLS_SECRET_BYTES])
{
    *s = (struct seal){.id = be64_get(secret) | 1}; /* 0 is none */
    memcpy(s->key, secret + 8, sizeof s->key);
}

static uint64_t step_of(uint64_t counter)
{
    return counter >> SEAL_KEY_BITS;
}

/* The key behind `key`, from which that one cannot be found again. */
static bool next_key(const uint8_t key[32], uint8_t out[32])
{
    static const char LABEL[] = "gureum datagrams, next key";
    unsigned len = 32;
    return HMAC(EVP_sha256(), key, 32, (const uint8_t *)LABEL, sizeof LABEL - 1, out, &len) != NULL;
}

/* Counters are never used twice, and so neither is a nonce. */
static void nonce_of(uint64_t counter, uint8_t out[12])
{
    memset(out, 0, 4);
    be64_put(out + 4, counter);
}

/* One pass over `in`, which is encrypted or checked and decrypted. */
static int crypt(const uint8_t key[32], bool closes, uint64_t counter, const uint8_t *head, struct bytes in,
                 uint8_t *out, uint8_t tag[TAG_BYTES])
{
    uint8_t nonce[12];
    int n, last;
    EVP_CIPHER_CTX *c = EVP_CIPHER_CTX_new();
    nonce_of(counter, nonce);
    bool ok = c && EVP_CipherInit_ex(c, EVP_aes_256_gcm(), NULL, key, nonce, closes) == 1 &&
              EVP_CipherUpdate(c, NULL, &n, head, HEAD_BYTES) == 1 &&
              EVP_CipherUpdate(c, out, &n, in.data, (int)in.len) == 1 &&
              (closes || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_SET_TAG, TAG_BYTES, tag) == 1) &&
              EVP_CipherFinal_ex(c, out + n, &last) == 1 &&
              (!closes || EVP_CIPHER_CTX_ctrl(c, EVP_CTRL_AEAD_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(c);
    return ok ? KV_OK : KV_E_CORRUPT;
}

int seal_close(struct seal *s, struct bytes datagram, struct buf *out)
{
    if (buf_reserve(out, SEAL_EXTRA_BYTES + datagram.len) != KV_OK)
        return KV_E_NO_MEMORY;
    if (step_of(s->counter + 1) != step_of(s->counter) && !next_key(s->key, s->key))
        return KV_E_NO_MEMORY;
    uint8_t *at = out->data + out->len;
    at[0] = SEAL_BEGINS;
    be64_put(at + 1, s->id);
    be64_put(at + 9, ++s->counter);
    int rc = crypt(s->key, true, s->counter, at, datagram, at + HEAD_BYTES, at + HEAD_BYTES + datagram.len);
    out->len += rc ? 0 : SEAL_EXTRA_BYTES + datagram.len;
    return rc;
}

uint64_t seal_id(struct bytes sealed)
{
    return sealed.len > SEAL_EXTRA_BYTES && sealed.data[0] == SEAL_BEGINS ? be64_get(sealed.data + 1) : 0;
}

static bool is_new(const struct seal *s, uint64_t counter)
{
    if (counter > s->counter)
        return true;
    return s->counter - counter < SEAL_WINDOW_BITS && !(s->seen >> (s->counter - counter) & 1);
}

static void note(struct seal *s, uint64_t counter)
{
    if (counter > s->counter) {
        uint64_t by = counter - s->counter;
        s->seen = by < SEAL_WINDOW_BITS ? s->seen << by : 0;
        s->counter = counter;
    }
    s->seen |= UINT64_C(1) << (s->counter - counter);
}

int seal_open(struct seal *s, struct bytes sealed, struct buf *out)
{
    uint8_t tag[TAG_BYTES], key[32];
    if (seal_id(sealed) != s->id)
        return KV_E_CORRUPT;
    uint64_t counter = be64_get(sealed.data + 9);
    struct bytes hidden = bytes_of(sealed.data + HEAD_BYTES, sealed.len - SEAL_EXTRA_BYTES);
    uint64_t renewals = step_of(counter) - step_of(s->counter); /* huge: of the key before */
    if (!is_new(s, counter) || renewals > 1)
        return KV_E_STALE;
    if (buf_reserve(out, hidden.len) != KV_OK)
        return KV_E_NO_MEMORY;
    memcpy(tag, sealed.data + sealed.len - TAG_BYTES, TAG_BYTES);
    memcpy(key, s->key, sizeof key);
    if (renewals && !next_key(s->key, key))
        return KV_E_NO_MEMORY;
    int rc = crypt(key, false, counter, sealed.data, hidden, out->data + out->len, tag);
    if (rc == KV_OK) { /* only now: a forged one must move neither window nor key */
        memcpy(s->key, key, sizeof key);
        note(s, counter);
        out->len += hidden.len;
    }
    return rc;
}
