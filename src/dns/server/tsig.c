#include "dns/server/tsig.h"

#include <stdio.h>

#include "kv_error.h"

#define FUDGE_S       300u
#define ARCOUNT_AT    10u
#define FIXED_BYTES   10u /* of a record: type, class, ttl, length */
#define NUMBERS_BYTES 10u /* behind the algorithm: time (6), fudge, length of the MAC */

static void put_time(uint8_t out[8], uint64_t time_s)
{
    be16_put(out, (unsigned)(time_s >> 32));
    be32_put(out + 2, (uint32_t)time_s);
    be16_put(out + 6, FUDGE_S);
}

/* Over the message before, this one, and what its signature says of itself (RFC 8945, 4.3). */
static size_t sign(const struct tsig *t, struct bytes message, const uint8_t time[8], struct bytes other,
                   uint8_t out[HMAC_BYTES_MAX])
{
    struct buf text = {0};
    uint8_t two[2], class[6] = {0, DNS_CLASS_ANY}, error[4];
    be16_put(two, (unsigned)t->mac_len);
    be16_put(error, t->error);
    be16_put(error + 2, (unsigned)other.len);
    int rc = t->mac_len ? buf_append(&text, bytes_of(two, 2)) : KV_OK;
    if (rc == KV_OK && (rc = buf_append(&text, bytes_of(t->mac, t->mac_len))) == KV_OK)
        rc = buf_append(&text, message);
    if (rc == KV_OK && !t->follows && (rc = buf_append(&text, bytes_of(t->name, t->name_len))) == KV_OK &&
        (rc = buf_append(&text, bytes_of(class, sizeof class))) == KV_OK)
        rc = buf_append(&text, bytes_of(t->algorithm, t->algorithm_len));
    if (rc == KV_OK)
        rc = buf_append(&text, bytes_of(time, 8));
    if (rc == KV_OK && !t->follows && (rc = buf_append(&text, bytes_of(error, 4))) == KV_OK)
        rc = buf_append(&text, other);
    size_t len = rc ? 0
                    : hmac_of(t->key->algorithm->digest, bytes_of(t->key->secret, t->key->secret_len),
                              buf_bytes(&text), out);
    buf_deinit(&text);
    return len;
}

/* Whether the message names its truncation in the algorithm, as in hmac-sha256-128 (RFC 8945, section 6). */
static bool names_truncation(const struct tsig *t, const struct tsig_key *key)
{
    char name[32];
    int len = snprintf(name + 1, sizeof name - 1, "%s-%zu", key->algorithm->word, key->mac_bytes_min * 8);
    name[0] = (char)len;
    return bytes_eq(bytes_of(name, (size_t)len + 2), bytes_of(t->algorithm, t->algorithm_len));
}

static const struct tsig_key *find_key(const struct tsig_keys *keys, const struct tsig *t)
{
    for (const struct tsig_key *k = keys->active; k; k = k->next) {
        const char *algorithm = k->algorithm->wire_name;
        if (bytes_eq(bytes_of(k->name, k->name_len), bytes_of(t->name, t->name_len)) &&
            (bytes_eq(bytes_of(algorithm, strlen(algorithm) + 1), bytes_of(t->algorithm, t->algorithm_len)) ||
             names_truncation(t, k)))
            return k;
    }
    return NULL;
}

/* `t` is empty, except that for an answer it has the MAC of the request. */
static unsigned check(const struct tsig_keys *keys, struct bytes in, size_t signature, uint64_t now_s,
                      struct tsig *t)
{
    struct dns_wire_record r;
    size_t at = signature;
    if (!dns_wire_record_read(in, &at, &r))
        return DNS_FORMERR;
    size_t algorithm = dns_name_length(r.data);
    if (algorithm == 0 || r.data.len < algorithm + NUMBERS_BYTES)
        return DNS_FORMERR;
    const uint8_t *numbers = r.data.data + algorithm, *mac = numbers + NUMBERS_BYTES;
    size_t mac_len = be16_get(numbers + 8);
    if (r.data.len < algorithm + NUMBERS_BYTES + mac_len + 6 || mac_len > HMAC_BYTES_MAX)
        return DNS_FORMERR;
    memcpy(t->name, r.owner, t->name_len = r.owner_len);
    memcpy(t->algorithm, r.data.data, t->algorithm_len = algorithm);
    dns_name_lower(t->name, t->name_len);
    dns_name_lower(t->algorithm, t->algorithm_len);
    t->time_s = (uint64_t)be16_get(numbers) << 32 | be32_get(numbers + 2);
    t->key = find_key(keys, t);
    t->error = t->key ? DNS_NOERROR : DNS_BADKEY;
    if (!t->key)
        return DNS_NOTAUTH;
    if (mac_len > t->key->algorithm->mac_bytes || mac_len < tsig_shortest_mac(t->key->algorithm))
        return DNS_FORMERR;

    /* The message as it was before it was signed: with its first id, and one record less. */
    uint8_t found[HMAC_BYTES_MAX];
    struct buf message = {0};
    size_t len = 0;
    if (buf_append(&message, bytes_of(in.data, signature)) == KV_OK) {
        memcpy(message.data, mac + mac_len, 2);
        be16_put(message.data + ARCOUNT_AT, be16_get(message.data + ARCOUNT_AT) - 1u);
        len = sign(t, buf_bytes(&message), numbers, (struct bytes){0}, found);
    }
    buf_deinit(&message);
    if (len == 0 || !hmac_is(bytes_of(found, mac_len), bytes_of(mac, mac_len))) {
        t->error = TSIG_BADSIG;
        t->key = NULL;
        return DNS_NOTAUTH;
    }
    memcpy(t->mac, mac, t->mac_len = mac_len);
    uint64_t apart = t->time_s > now_s ? t->time_s - now_s : now_s - t->time_s;
    t->error = apart > be16_get(numbers + 6) ? DNS_BADTIME : DNS_NOERROR;
    if (!t->error && mac_len < t->key->mac_bytes_min)
        t->error = TSIG_BADTRUNC;
    return t->error ? DNS_NOTAUTH : DNS_NOERROR;
}

unsigned tsig_check(const struct tsig_keys *keys, struct bytes in, const struct dns_question *q,
                    uint64_t now_s, struct tsig *t)
{
    *t = (struct tsig){0};
    return q->signature ? check(keys, in, q->signature, now_s, t) : DNS_NOERROR;
}

bool tsig_answers(const struct tsig_keys *keys, const struct tsig_request *request, struct bytes in,
                  size_t at, uint64_t now_s)
{
    struct dns_wire_record r;
    struct tsig t = {.mac_len = request->mac_len};
    memcpy(t.mac, request->mac, sizeof t.mac);
    for (size_t begin = at; at < in.len && dns_wire_record_read(in, &at, &r); begin = at)
        if (r.type == DNS_TSIG)
            return at == in.len && check(keys, in, begin, now_s, &t) == DNS_NOERROR && t.key == request->key;
    return false;
}

size_t tsig_sign_request(struct tsig_request *request, uint8_t *message, size_t len, uint64_t now_s)
{
    const struct tsig_key *key = request->key;
    struct tsig t = {
        .key = key, .name_len = key->name_len, .algorithm_len = strlen(key->algorithm->wire_name) + 1};
    memcpy(t.name, key->name, t.name_len);
    memcpy(t.algorithm, key->algorithm->wire_name, t.algorithm_len);
    len = tsig_sign(&t, message, len, now_s);
    memcpy(request->mac, t.mac, request->mac_len = t.mac_len);
    return len;
}

size_t tsig_sign(struct tsig *t, uint8_t *answer, size_t len, uint64_t now_s)
{
    uint8_t time[8], own[6], mac[HMAC_BYTES_MAX];
    struct bytes other = {0};
    if (t->name_len == 0)
        return len;
    /* To one whose clock is wrong: its own time, and ours behind it (5.2.3). */
    put_time(time, t->error == DNS_BADTIME ? t->time_s : now_s);
    if (t->error == DNS_BADTIME) {
        be16_put(own, (unsigned)(now_s >> 32));
        be32_put(own + 2, (uint32_t)now_s);
        other = bytes_of(own, sizeof own);
    }
    size_t mac_len = t->key ? sign(t, bytes_of(answer, len), time, other, mac) : 0;
    if (mac_len && names_truncation(t, t->key))
        mac_len = t->key->mac_bytes_min;
    uint8_t *p = answer + len;
    memcpy(p, t->name, t->name_len);
    p += t->name_len;
    memset(p, 0, FIXED_BYTES);
    be16_put(p, DNS_TSIG);
    be16_put(p + 2, DNS_CLASS_ANY);
    be16_put(p + 8, (unsigned)(t->algorithm_len + NUMBERS_BYTES + mac_len + 6 + other.len));
    p += FIXED_BYTES;
    memcpy(p, t->algorithm, t->algorithm_len);
    p += t->algorithm_len;
    memcpy(p, time, sizeof time);
    be16_put(p + 8, (unsigned)mac_len);
    p += NUMBERS_BYTES;
    memcpy(p, mac, mac_len);
    p += mac_len;
    memcpy(p, answer, 2);
    be16_put(p + 2, t->error);
    be16_put(p + 4, (unsigned)other.len);
    if (other.len)
        memcpy(p + 6, other.data, other.len);
    be16_put(answer + ARCOUNT_AT, be16_get(answer + ARCOUNT_AT) + 1u);
    memcpy(t->mac, mac, t->mac_len = mac_len);
    t->follows = true;
    return (size_t)(p - answer) + 6 + other.len;
}
