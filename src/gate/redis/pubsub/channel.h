/* The names of Pub/Sub channels, and the messages that are published on them. */
#ifndef GATE_PUBSUB_CHANNEL_H
#define GATE_PUBSUB_CHANNEL_H

#include "base/buf.h"
#include "kv.h"

#define CHANNEL_MAX_BYTES    KV_KEY_MAX_BYTES
#define MESSAGE_MAX_MIB      8u
#define CHANNEL_HEADER_BYTES 9u

/* Each kind has a namespace of its own. The numbers are sent between gateways. */
enum channel_kind {
    CHANNEL_PLAIN,
    CHANNEL_SHARD,
    CHANNEL_PATTERN, /* Matches plain channels. */
    CHANNEL_KINDS,
};

struct channel_message {
    enum channel_kind kind; /* CHANNEL_PLAIN or CHANNEL_SHARD */
    struct bytes channel, payload;
};

/* Whether the name is one of Redis Sentinel's events. Every user may subscribe to those. */
bool channel_is_sentinel(struct bytes name);

/* Whether only the gateway itself publishes on this plain channel. */
bool channel_is_reserved(struct bytes name);

/* Whether a subscription to this channel or pattern is meant for messages that clients publish. */
bool channel_is_application(enum channel_kind kind, struct bytes name);

/* Writes and returns what precedes the channel and the payload of an encoded message: the kind and the two lengths. */
struct bytes channel_message_header(const struct channel_message *m, uint8_t out[CHANNEL_HEADER_BYTES]);

/* Appends the message to `to`, or leaves `to` unchanged and returns KV_E_NO_MEMORY. */
int channel_message_put(struct buf *to, const struct channel_message *m);

/* Takes the next message from `from`; the result points into those bytes. Returns false if there is no valid message. */
bool channel_message_take(struct bytes *from, struct channel_message *out);

#endif
