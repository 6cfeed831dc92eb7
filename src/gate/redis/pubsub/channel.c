#include "gate/redis/pubsub/channel.h"

/* The events that Sentinel clients subscribe to or act on. A gateway publishes only a few of them. Reserving every name that
 * begins with a sign would take telephone numbers away from applications. */
static const char *const SENTINEL_EVENTS[] = {
    "+convert-to-slave",
    "+failover-end",
    "+failover-end-for-timeout",
    "+fix-slave-config",
    "+odown",
    "-odown",
    "+reboot",
    "+replica-reconf-done",
    "+reset-master",
    "+sdown",
    "-sdown",
    "+sentinel",
    "+slave",
    "+slave-reconf-done",
    "+switch-master",
    "switch-master",
    "__sentinel__:hello",
};

bool channel_is_sentinel(struct bytes name)
{
    for (size_t i = 0; name.len && i < sizeof SENTINEL_EVENTS / sizeof *SENTINEL_EVENTS; i++)
        if (name.data[0] == (uint8_t)SENTINEL_EVENTS[i][0] && bytes_eq(name, bytes_str(SENTINEL_EVENTS[i])))
            return true;
    return false;
}

bool channel_is_reserved(struct bytes name)
{
    return bytes_starts_with(name, bytes_str("__keyspace@")) ||
           bytes_starts_with(name, bytes_str("__keyevent@")) ||
           bytes_eq(name, bytes_str("__redis__:invalidate")) || channel_is_sentinel(name);
}

bool channel_is_application(enum channel_kind kind, struct bytes name)
{
    /* node-redis subscribes to pairs of Sentinel's events with patterns such as "[-+]sdown". */
    if (kind == CHANNEL_PATTERN && bytes_starts_with(name, bytes_str("[-+]")))
        return false;
    return kind == CHANNEL_SHARD || !channel_is_reserved(name);
}

struct bytes channel_message_header(const struct channel_message *m, uint8_t out[CHANNEL_HEADER_BYTES])
{
    out[0] = (uint8_t)m->kind;
    be32_put(out + 1, (uint32_t)m->channel.len);
    be32_put(out + 5, (uint32_t)m->payload.len);
    return bytes_of(out, CHANNEL_HEADER_BYTES);
}

int channel_message_put(struct buf *to, const struct channel_message *m)
{
    uint8_t header[CHANNEL_HEADER_BYTES];
    if (buf_reserve(to, sizeof header + m->channel.len + m->payload.len) != KV_OK)
        return KV_E_NO_MEMORY;
    (void)buf_append(to, channel_message_header(m, header));
    (void)buf_append(to, m->channel);
    (void)buf_append(to, m->payload);
    return KV_OK;
}

bool channel_message_take(struct bytes *from, struct channel_message *out)
{
    struct bytes header;
    if (bytes_take(from, CHANNEL_HEADER_BYTES, &header) != KV_OK || header.data[0] > CHANNEL_SHARD)
        return false;
    out->kind = (enum channel_kind)header.data[0];
    return bytes_take(from, be32_get(header.data + 1), &out->channel) == KV_OK &&
           bytes_take(from, be32_get(header.data + 5), &out->payload) == KV_OK &&
           out->channel.len <= CHANNEL_MAX_BYTES;
}
