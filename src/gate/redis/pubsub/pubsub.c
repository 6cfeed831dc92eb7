#include "gate/redis/pubsub/pubsub.h"

#include <stdlib.h>

#include "gate/redis/pubsub/relay.h"
#include "gate/redis/redis.h"
#include "gate/watch/watch_budget.h"

struct pubsub *pubsub_create(struct redis *redis)
{
    struct pubsub *p = calloc(1, sizeof *p);
    if (!p)
        return NULL;
    p->gate = redis->gate;
    directory_init(&p->directory);
    p->relay = pubsub_relay_create(p);
    if (!p->relay) {
        free(p);
        return NULL;
    }
    pacer_init(&p->pacer, p->gate, relay_may_read);
    payloads_init(&p->payloads, p->gate);
    return p;
}

void pubsub_destroy(struct pubsub *p)
{
    if (!p)
        return;
    pubsub_relay_destroy(p->relay);
    pacer_deinit(&p->pacer);
    payloads_deinit(&p->payloads);
    free(p);
}

/* ---- subscriptions ---- */

int pubsub_join(struct pubsub *p, struct listener *l, struct interest_key key)
{
    l->interest = directory_acquire(&p->directory, key);
    if (!l->interest)
        return KV_E_NO_MEMORY;
    list_push_back(&l->interest->listeners, &l->link);
    l->interest->local++;
    p->subscriptions++;
    relay_note_change(p->relay, l->interest);
    watch_charge(p->gate, &p->counted, p->directory.bytes);
    return KV_OK;
}

void pubsub_leave(struct pubsub *p, struct listener *l)
{
    if (!l->interest)
        return;
    list_remove(&l->link);
    l->interest->local--;
    p->subscriptions--;
    relay_note_change(p->relay, l->interest);
    directory_release(&p->directory, l->interest);
    l->interest = NULL;
    watch_charge(p->gate, &p->counted, p->directory.bytes);
}

bool pubsub_permitted_prefix(const struct redis_conn *conn, struct bytes *out)
{
    struct bytes user = bytes_str(conn->who.prefix), gateway = watch_permitted_prefix(conn->gate);
    *out = user.len > gateway.len ? user : gateway;
    return bytes_starts_with(*out, user) && bytes_starts_with(*out, gateway);
}

bool pubsub_may_read(const struct redis_conn *conn, struct bytes name, enum channel_kind kind)
{
    struct bytes permitted;
    if (kind != CHANNEL_SHARD && channel_is_sentinel(name))
        return true;
    return pubsub_permitted_prefix(conn, &permitted) &&
           (bytes_starts_with(name, permitted) ||
            (kind == CHANNEL_PATTERN && bytes_starts_with(permitted, name)));
}

/* ---- messages ---- */

uint64_t pubsub_count(const struct pubsub *p, const struct channel_message *m)
{
    uint64_t count = 0;
    for (const struct interest *it = NULL; (it = directory_match(&p->directory, m, it));)
        count += (uint64_t)it->local + it->remote;
    return count;
}

static void deliver_to(const struct interest *entry, const struct channel_message *m, struct blob *shared)
{
    list_each (it, &entry->listeners)
        subscription_deliver(container_of(it, struct listener, link), m, shared);
}

static struct blob *share_payload(struct pubsub *p, const struct channel_message *m)
{
    uint64_t subscribers = 0;
    if (m->payload.len < PAYLOAD_SHARED_MIN_BYTES)
        return NULL;
    for (const struct interest *it = NULL; (it = directory_match(&p->directory, m, it));)
        subscribers += it->local;
    return subscribers > 1 ? payloads_share(&p->payloads, m->payload) : NULL;
}

void pubsub_deliver(struct pubsub *p, const struct channel_message *m)
{
    struct blob *shared = share_payload(p, m);
    for (const struct interest *it = NULL; (it = directory_match(&p->directory, m, it));)
        deliver_to(it, m, shared);
}

int pubsub_write_metrics(const struct redis *redis, struct buf *out)
{
    const struct pubsub *p = redis->pubsub;
    const struct metrics_series series[] = {
        {"pubsub_subscriptions", "gauge", "Subscriptions of this gateway's clients.", p->subscriptions},
        {"pubsub_published_total", "counter", "Messages that this gateway's clients have published.",
         p->published},
        {"pubsub_delivered_total", "counter", "Messages sent to this gateway's subscribers.", p->delivered},
        {"pubsub_dropped_total", "counter",
         "Messages that were not sent to a gateway because its link broke.", p->pacer.dropped},
        {"pubsub_slow_subscribers_total", "counter",
         "Subscribers that were disconnected for unread messages.", p->slow_subscribers},
    };
    return metrics_write_series(series, sizeof series / sizeof *series, out);
}
