/* TSIG keys, and the file format that BIND and nsupdate use for them:
 *
 *     key "NAME" { algorithm hmac-sha256; secret "BASE64"; }; */
#ifndef CMD_KVDNS_TSIG_KEYS_H
#define CMD_KVDNS_TSIG_KEYS_H

#include "base/buf.h"
#include "dns/zone/name.h"

#define TSIG_KEYS_MAX     1024U
#define TSIG_SECRET_BYTES 768U

struct tsig_algorithm {
    const char *word;      /* in the key file */
    const char *wire_name; /* in messages */
    const char *digest;
    size_t mac_bytes;
};

struct tsig_key {
    struct tsig_key *next;
    uint8_t name[DNS_NAME_MAX];
    size_t name_len;
    const struct tsig_algorithm *algorithm;
    size_t mac_bytes_min; /* less than the algorithm's length for a key such as hmac-sha256-128 */
    uint8_t secret[TSIG_SECRET_BYTES];
    size_t secret_len;
};

/* An update or a transfer that is under way still needs its key to sign the response. A reload therefore retires a key
 * instead of freeing it, and reuses the keys that have not changed. */
struct tsig_keys {
    struct tsig_key *active, *retired;
};

/* Fills `out`, which must be empty. KV_E_INVALID: `why` names the line and the mistake, but never a secret. */
int tsig_keys_parse(struct bytes text, struct tsig_keys *out, char *why, size_t why_size);

/* Makes the keys of `fresh` the active ones, and empties `fresh`. */
void tsig_keys_replace(struct tsig_keys *keys, struct tsig_keys *fresh);
void tsig_keys_deinit(struct tsig_keys *keys);

/* Returns the active key with this lower-case name, or NULL. */
const struct tsig_key *tsig_keys_find(const struct tsig_keys *keys, struct bytes name);

/* The smallest MAC that RFC 8945, section 5.2.2.1, permits. */
static inline size_t tsig_shortest_mac(const struct tsig_algorithm *algorithm)
{
    return algorithm->mac_bytes / 2 > 10 ? algorithm->mac_bytes / 2 : 10;
}

#endif
