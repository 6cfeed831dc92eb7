/* Passwords as they are kept: scrypt with a salt of their own. */
#ifndef TLS_PASSWORD_H
#define TLS_PASSWORD_H

#include "base/bytes.h"

#define PASSWORD_SALT_BYTES 16u
#define PASSWORD_HASH_BYTES 32u

/* KV_E_IO: no randomness, or no memory. */
int password_make(struct bytes password, uint8_t salt[PASSWORD_SALT_BYTES],
                  uint8_t hash[PASSWORD_HASH_BYTES]);
bool password_is(struct bytes password, const uint8_t salt[PASSWORD_SALT_BYTES],
                 const uint8_t hash[PASSWORD_HASH_BYTES]);

/* A quick hash under a key that this process has made up: to know again what was right. */
void password_tag(struct bytes name, struct bytes password, uint8_t tag[PASSWORD_HASH_BYTES]);

/* In a time that says nothing of where they differ. */
bool password_same(const uint8_t a[PASSWORD_HASH_BYTES], const uint8_t b[PASSWORD_HASH_BYTES]);
void password_forget(void *data, size_t len);

#endif
