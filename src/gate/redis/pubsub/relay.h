/* Connects this gateway's Pub/Sub to the other gateways.
 *
 * Every message goes to every linked gateway that may read its channel, so delivery never depends on what a gateway knows
 * about remote subscriptions. The gateways also replicate their subscriber counts, which only PUBLISH's reply and the PUBSUB
 * command use.
 *
 * The counts must cover all gateways, because Socket.IO uses PUBSUB NUMSUB as the number of replies to
 * wait for. SUBSCRIBE therefore waits until the other gateways have acknowledged the new count. A gateway
 * that misses the deadline is not waited for again until it has caught up. When a link breaks, the counts
 * that came over it are dropped. */
#ifndef GATE_PUBSUB_RELAY_H
#define GATE_PUBSUB_RELAY_H

#include "gate/redis/pubsub/pubsub.h"

/* The longest time for which SUBSCRIBE waits until the other gateways have counted it. A gateway that misses this deadline is
 * not waited for again until it has caught up. */
#define RELAY_WAIT_MS 500u

struct relay;

struct relay *pubsub_relay_create(struct pubsub *p); /* Returns NULL if memory runs out. */
void pubsub_relay_destroy(struct relay *r);

/* Whether the gateway's own certificate allows it to publish on the channel. */
bool relay_may_publish(const struct relay *r, struct bytes channel);
bool relay_may_read(const struct peer *peer, struct bytes channel);

/* Call it when `entry->local` has changed. The new count is sent in the next iteration of the event loop. */
void relay_note_change(struct relay *r, struct interest *entry);

/* To cancel a wait, remove `link` from its list. */
struct relay_wait {
    struct list link;
    uint64_t sequence, deadline_ms;
    void (*done)(struct relay_wait *w);
};

/* Sends the changed counts now. If no gateway has to be waited for, `w->link` stays unlinked. Otherwise `done` is called
 * later, when the gateways have acknowledged the counts or RELAY_WAIT_MS have passed. */
void relay_await(struct relay *r, struct relay_wait *w, void (*done)(struct relay_wait *w));

#endif
