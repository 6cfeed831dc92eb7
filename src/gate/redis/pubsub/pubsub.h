/* Pub/Sub between the clients of all gateways.
 * docs/internals/gateway.md, "Publish and subscribe", explains the design.
 *
 *     pubsub.c           joins subscriptions to the directory, and delivers messages
 *     publish.c          PUBLISH and SPUBLISH, also in transactions and scripts
 *     introspection.c    the PUBSUB command
 *     relay.c            receives messages from the other gateways, and exchanges subscriber counts
 *     pacing.c           sends messages to the other gateways, at the pace of each link
 *     payloads.c         shares large messages between subscribers
 *     redis_notify.c  the SUBSCRIBE commands, and each connection's subscriptions */
#ifndef GATE_PUBSUB_PUBSUB_H
#define GATE_PUBSUB_PUBSUB_H

#include "gate/redis/pubsub/directory.h"
#include "gate/redis/pubsub/pacing.h"
#include "gate/redis/pubsub/payloads.h"

struct command;
struct gate;
struct redis;
struct redis_conn;

struct pubsub {
    struct gate *gate;
    struct directory directory;
    size_t counted; /* The directory's share of --memory. */
    struct relay *relay;
    struct pacer pacer;
    struct shared_payloads payloads;
    uint64_t subscriptions, published, delivered, slow_subscribers;
};

/* The part of a subscription that the directory knows. */
struct listener {
    struct list link;
    struct interest *interest; /* NULL: it has not joined. */
};

struct pubsub *pubsub_create(struct redis *redis); /* Returns NULL if memory runs out. */
void pubsub_destroy(struct pubsub *p); /* Call it after the connections are closed. Accepts NULL. */

/* Returns KV_OK or KV_E_NO_MEMORY. */
int pubsub_join(struct pubsub *p, struct listener *l, struct interest_key key);
void pubsub_leave(struct pubsub *p, struct listener *l);

/* Returns the number of subscribers, on all reachable gateways, that a message would be delivered to. */
uint64_t pubsub_count(const struct pubsub *p, const struct channel_message *m);

/* Delivers a message to this gateway's subscribers. */
void pubsub_deliver(struct pubsub *p, const struct channel_message *m);

/* Returns the prefix that the channels of a connection must begin with: the user's or the gateway's, whichever is longer.
 * Returns false if the two prefixes exclude each other. */
bool pubsub_permitted_prefix(const struct redis_conn *conn, struct bytes *out);

/* Whether a connection may subscribe to a channel, or to a pattern with the literal prefix `name`. */
bool pubsub_may_read(const struct redis_conn *conn, struct bytes name, enum channel_kind kind);

#define PUBSUB_OUTSIDE_PREFIX \
    "NOPERM not_permitted: a channel is outside the key prefix of this user or of the gateway's certificate"
#define PUBSUB_NAME_TOO_LONG "the name of a channel is limited to 4096 bytes"

/* Appends the metrics in Prometheus's text format. */
int pubsub_write_metrics(const struct redis *redis, struct buf *out);

/* ---- introspection.c ---- */
void run_pubsub(struct command *c);

/* ---- redis_notify.c ---- */

/* Sends a message to the client of a subscription. It neither ends subscriptions nor runs commands. `shared` is NULL, or a
 * copy of the payload to which the client's output may refer. */
void subscription_deliver(struct listener *l, const struct channel_message *m, struct blob *shared);

/* Publishes a Sentinel event to this gateway's subscribers, whatever their key prefix. */
void pubsub_announce(struct redis *redis, const char *channel, const char *text);

uint32_t subscription_count(const struct redis_conn *conn, enum channel_kind kind);

/* Whether the connection subscribes to anything but the gateway's own channels. */
bool subscribes_to_application(const struct redis_conn *conn);

#endif
