#include "gate/peers/protocol.h"

#include <arpa/inet.h>

#include "kv_error.h"

enum frame_result frame_take(struct bytes *in, size_t body_max, struct frame *out)
{
    if (in->len < FRAME_HEADER_BYTES)
        return FRAME_INCOMPLETE;
    size_t len = be32_get(in->data);
    if (len > body_max)
        return FRAME_TOO_LARGE;
    if (in->len - FRAME_HEADER_BYTES < len)
        return FRAME_INCOMPLETE;
    *out = (struct frame){in->data[FRAME_HEADER_BYTES - 1], bytes_of(in->data + FRAME_HEADER_BYTES, len)};
    *in = bytes_of(out->body.data + len, in->len - FRAME_HEADER_BYTES - len);
    return FRAME_COMPLETE;
}

int frame_append_header(struct buf *out, uint8_t type, uint32_t body_bytes)
{
    uint8_t header[FRAME_HEADER_BYTES];
    be32_put(header, body_bytes);
    header[4] = type;
    return buf_append(out, bytes_of(header, sizeof header));
}

int frame_append(struct buf *out, uint8_t type, const struct bytes *parts, uint32_t part_count)
{
    size_t len = 0;
    for (uint32_t i = 0; i < part_count; i++)
        len += parts[i].len;
    if (buf_reserve(out, FRAME_HEADER_BYTES + len) != KV_OK)
        return KV_E_NO_MEMORY;
    (void)frame_append_header(out, type, (uint32_t)len);
    for (uint32_t i = 0; i < part_count; i++)
        (void)buf_append(out, parts[i]);
    return KV_OK;
}

bool host_is_valid(const char *host)
{
    static const char NAME_CHARACTERS[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789.-_";
    struct in6_addr v6;
    size_t len = strlen(host);
    if (strchr(host, ':'))
        return inet_pton(AF_INET6, host, &v6) == 1;
    return len > 0 && len <= PEER_HOST_MAX && strspn(host, NAME_CHARACTERS) == len;
}

static void put_text(struct buf *out, const char *text)
{
    (void)buf_append_byte(out, (uint8_t)strlen(text));
    (void)buf_append(out, bytes_str(text));
}

int registration_encode(const struct registration *r, struct buf *out)
{
    if (buf_reserve(out, 2 * sizeof *r) != KV_OK)
        return KV_E_NO_MEMORY;
    (void)buf_append(out, bytes_of(r->id, sizeof r->id));
    (void)buf_append(out, bytes_of(r->token, sizeof r->token));
    (void)buf_append_be64(out, r->instance);
    (void)buf_append_be64(out, r->started_ms);
    (void)buf_append_be64(out, r->profile);
    (void)buf_append_be64(out, r->node_hash);
    (void)buf_append_byte(out, r->tls);
    (void)buf_append_be32(out, r->redis_port);
    (void)buf_append_be32(out, r->cluster_port);
    (void)buf_append_be32(out, r->listener_port);
    put_text(out, r->host);
    put_text(out, r->listener_host);
    put_text(out, r->datacenter);
    if (r->sentinel_port)
        (void)buf_append_be32(out, r->sentinel_port);
    return KV_OK;
}

static bool take_array(struct bytes *in, void *out, size_t len)
{
    struct bytes taken;
    if (bytes_take(in, len, &taken) != KV_OK)
        return false;
    memcpy(out, taken.data, len);
    return true;
}

static bool take_u64(struct bytes *in, uint64_t *out)
{
    return bytes_take_be64(in, out) == KV_OK;
}

static bool take_port(struct bytes *in, uint16_t *out)
{
    uint32_t port;
    if (bytes_take_be32(in, &port) != KV_OK || port > UINT16_MAX)
        return false;
    *out = (uint16_t)port;
    return true;
}

static bool take_text(struct bytes *in, char *out, size_t size)
{
    uint8_t len;
    if (bytes_take_byte(in, &len) != KV_OK || len >= size || !take_array(in, out, len))
        return false;
    out[len] = 0;
    return strlen(out) == len;
}

static bool take_host(struct bytes *in, char *out, size_t size)
{
    return take_text(in, out, size) && host_is_valid(out);
}

bool registration_decode(struct bytes in, struct registration *out)
{
    uint8_t tls = 0;
    memset(out, 0, sizeof *out);
    bool complete = take_array(&in, out->id, sizeof out->id) &&
                    take_array(&in, out->token, sizeof out->token) && take_u64(&in, &out->instance) &&
                    take_u64(&in, &out->started_ms) && take_u64(&in, &out->profile) &&
                    take_u64(&in, &out->node_hash) && bytes_take_byte(&in, &tls) == KV_OK &&
                    take_port(&in, &out->redis_port) && take_port(&in, &out->cluster_port) &&
                    take_port(&in, &out->listener_port) && take_host(&in, out->host, sizeof out->host) &&
                    take_host(&in, out->listener_host, sizeof out->listener_host) &&
                    take_text(&in, out->datacenter, sizeof out->datacenter);
    (void)take_port(&in, &out->sentinel_port);
    out->tls = tls != 0;
    return complete && out->instance && out->redis_port && out->listener_port;
}

int heartbeat_encode(const struct heartbeat *h, struct buf *out)
{
    if (buf_reserve(out, sizeof *h) != KV_OK)
        return KV_E_NO_MEMORY;
    (void)buf_append_byte(out, (uint8_t)h->health);
    (void)buf_append_be64(out, h->claim.epoch);
    (void)buf_append_be64(out, h->claim.master);
    (void)buf_append_be32(out, h->heard_count);
    for (uint32_t i = 0; i < h->heard_count; i++)
        (void)buf_append_be64(out, h->heard[i]);
    return KV_OK;
}

bool heartbeat_decode(struct bytes in, struct heartbeat *out)
{
    uint8_t health;
    if (bytes_take_byte(&in, &health) != KV_OK || health > HEALTH_DRAINING ||
        !take_u64(&in, &out->claim.epoch) || out->claim.epoch > INT64_MAX / 2 ||
        !take_u64(&in, &out->claim.master) || bytes_take_be32(&in, &out->heard_count) != KV_OK ||
        out->heard_count > PEERS_MAX)
        return false;
    out->health = (enum health)health;
    for (uint32_t i = 0; i < out->heard_count; i++)
        if (!take_u64(&in, &out->heard[i]))
            return false;
    return true;
}

struct bytes detour_header_encode(const struct detour_header *h, uint8_t out[DETOUR_HEADER_BYTES])
{
    const uint64_t numbers[] = {h->from, h->to, h->number, h->sent, h->received};
    for (size_t i = 0; i < sizeof numbers / sizeof *numbers; i++)
        be64_put(out + i * sizeof *numbers, numbers[i]);
    out[sizeof numbers] = h->type;
    return bytes_of(out, DETOUR_HEADER_BYTES);
}

bool detour_header_take(struct bytes *in, struct detour_header *out)
{
    return bytes_take_be64(in, &out->from) == KV_OK && bytes_take_be64(in, &out->to) == KV_OK &&
           bytes_take_be64(in, &out->number) == KV_OK && bytes_take_be64(in, &out->sent) == KV_OK &&
           bytes_take_be64(in, &out->received) == KV_OK && bytes_take_byte(in, &out->type) == KV_OK;
}
