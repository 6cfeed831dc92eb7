#include "gate/http/event_id.h"

#include <string.h>

#include "gate/word.h"

/* Exactly one AES block, so CBC with a zero IV is the plain block cipher. */
union block {
    uint8_t bytes[EVENT_ID_CHARS / 2];
    struct {
        uint64_t serial;
        uint32_t feed, nonce;
    } fields;
};

static void reset_iv(const struct event_ids *ids)
{
    uint8_t zero[sizeof(union block)] = {0};
    gnutls_cipher_set_iv(ids->cipher, zero, sizeof zero);
}

bool event_ids_init(struct event_ids *ids)
{
    uint8_t key[16];
    *ids = (struct event_ids){0};
    return gnutls_rnd(GNUTLS_RND_KEY, key, sizeof key) == 0 &&
           gnutls_cipher_init(&ids->cipher, GNUTLS_CIPHER_AES_128_CBC, &(gnutls_datum_t){key, sizeof key},
                              NULL) == 0;
}

void event_ids_deinit(struct event_ids *ids)
{
    if (ids->cipher)
        gnutls_cipher_deinit(ids->cipher);
}

void event_id_write(struct event_ids *ids, struct event_position at, char out[EVENT_ID_CHARS + 1])
{
    static const char DIGITS[] = "0123456789abcdef";
    union block block = {.fields = {at.serial, at.feed, ids->nonce++}};
    reset_iv(ids);
    (void)gnutls_cipher_encrypt(ids->cipher, block.bytes, sizeof block);
    for (size_t i = 0; i < sizeof block; i++) {
        out[2 * i] = DIGITS[block.bytes[i] >> 4];
        out[2 * i + 1] = DIGITS[block.bytes[i] & 15];
    }
    out[EVENT_ID_CHARS] = '\0';
}

bool event_id_read(struct event_ids *ids, const char *text, struct event_position *out)
{
    union block block;
    if (strlen(text) != EVENT_ID_CHARS)
        return false;
    for (size_t i = 0; i < sizeof block; i++) {
        int high = hex_digit((uint8_t)text[2 * i]), low = hex_digit((uint8_t)text[2 * i + 1]);
        if (high < 0 || low < 0)
            return false;
        block.bytes[i] = (uint8_t)(high << 4 | low);
    }
    reset_iv(ids);
    if (gnutls_cipher_decrypt(ids->cipher, block.bytes, sizeof block) != 0)
        return false;
    *out = (struct event_position){block.fields.feed, block.fields.serial};
    return true;
}
