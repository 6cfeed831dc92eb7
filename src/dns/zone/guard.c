#include "dns/zone/guard.h"

#include "base/hash.h"
#include "base/number.h"

#define VERSION    1u
#define STAMP_AT   12u /* in a cookie, behind the client's 8 bytes, the version and 3 more */
#define HASH_AT    16u
#define OLD_S      1800u /* then it gets a new one */
#define END_S      3600u
#define AHEAD_S    300u
#define SLIP       2u /* every second one too many is told to come over TCP; the others hear nothing */
#define V4_NETWORK 3u
#define V6_NETWORK 7u

/* ---- SipHash-2-4 (Aumasson, Bernstein 2012), by which RFC 9018 makes cookies ---- */

static uint64_t rotate(uint64_t x, int by)
{
    return x << by | x >> (64 - by);
}

static void rounds(uint64_t v[4], int count)
{
    while (count-- > 0) {
        v[0] += v[1];
        v[2] += v[3];
        v[1] = rotate(v[1], 13) ^ v[0];
        v[3] = rotate(v[3], 16) ^ v[2];
        v[0] = rotate(v[0], 32);
        v[2] += v[1];
        v[0] += v[3];
        v[1] = rotate(v[1], 17) ^ v[2];
        v[3] = rotate(v[3], 21) ^ v[0];
        v[2] = rotate(v[2], 32);
    }
}

static void absorb(uint64_t v[4], uint64_t word)
{
    v[3] ^= word;
    rounds(v, 2);
    v[0] ^= word;
}

static uint64_t siphash(const uint64_t key[2], struct bytes in)
{
    uint64_t v[4] = {key[0] ^ UINT64_C(0x736f6d6570736575), key[1] ^ UINT64_C(0x646f72616e646f6d),
                     key[0] ^ UINT64_C(0x6c7967656e657261), key[1] ^ UINT64_C(0x7465646279746573)};
    size_t at = 0;
    for (; at + 8 <= in.len; at += 8)
        absorb(v, little_endian(in.data + at, 8));
    absorb(v, (uint64_t)in.len << 56 | little_endian(in.data + at, in.len - at));
    v[2] ^= 0xff;
    rounds(v, 4);
    return v[0] ^ v[1] ^ v[2] ^ v[3];
}

/* ---- cookies ---- */

static void put_hash(const struct dns_guard *g, const struct dns_client *client, const uint8_t *cookie,
                     uint8_t out[8])
{
    uint8_t text[HASH_AT + 16];
    memcpy(text, cookie, HASH_AT);
    memcpy(text + HASH_AT, client->ip, client->ip_bytes);
    uint64_t hash = siphash(g->secret, bytes_of(text, HASH_AT + client->ip_bytes));
    for (int i = 0; i < 8; i++, hash >>= 8)
        out[i] = (uint8_t)hash;
}

/* Whether it is one that this server gave to this address, and not long ago. */
static bool check_cookie(const struct dns_guard *g, const struct dns_client *client, struct dns_question *q)
{
    uint8_t hash[8];
    uint32_t age = g->date_s - be32_get(q->cookie + STAMP_AT); /* modulo 2^32 */
    bool known = false;
    if (q->cookie_len == DNS_COOKIE_BYTES && (age <= END_S || age >= -AHEAD_S)) {
        put_hash(g, client, q->cookie, hash);
        known = memcmp(hash, q->cookie + HASH_AT, sizeof hash) == 0;
    }
    if (!known || (age > OLD_S && age <= END_S)) {
        q->cookie_len = DNS_COOKIE_BYTES;
        be32_put(q->cookie + DNS_COOKIE_OWN, VERSION << 24);
        be32_put(q->cookie + STAMP_AT, g->date_s);
        put_hash(g, client, q->cookie, q->cookie + HASH_AT);
    }
    return known;
}

enum dns_pass dns_guard_judge(struct dns_guard *g, const struct dns_client *client, struct dns_question *q)
{
    bool known = q->cookie_len && check_cookie(g, client, q);
    if (!known && q->server_cookie && dns_is_cookie_query(q))
        q->rcode = DNS_BADCOOKIE;
    if (known || client->tcp || client->near || g->per_second == 0)
        return DNS_PASS;
    struct bytes network = bytes_of(client->ip, client->ip_bytes == 4 ? V4_NETWORK : V6_NETWORK);
    struct rate *r = &g->networks[hash64_seeded(network, g->secret[0]) % DNS_NETWORKS];
    r->per_second = g->per_second;
    if (rate_allows(r, g->now_us)) {
        rate_take(r, g->now_us, 1);
        return DNS_PASS;
    }
    return g->turned_away++ % SLIP ? DNS_PASS_NOT : DNS_PASS_TCP;
}
