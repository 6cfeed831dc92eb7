#include "gate/redis/pubsub/pacing.h"

#include <stdlib.h>

#include "gate/peers/peers.h"
#include "gate/redis/redis.h"

#define BURST_BYTES         (256u << 10) /* A connection may queue this much between two waits. */
#define CONGESTED_BYTES     (256u << 10) /* A link that holds more is given no further message. */
#define QUEUE_MAX_BYTES     (256u << 20)
#define SMALL_MESSAGE_BYTES 4096u /* Larger messages may fill only half of the queue. */
#define POLL_MS             1u

struct queued_message {
    struct list link;
    uint64_t sequence;
    uint32_t cursors; /* The number of cursors that have not passed the message. */
    struct blob *encoded;
};

/* The next message for one gateway. */
struct cursor {
    struct list link;
    char id[PEER_ID_DIGITS + 1];
    struct list *next;
};

static struct queued_message *queued_of(struct list *link)
{
    return container_of(link, struct queued_message, link);
}

static size_t memory_of(const struct queued_message *queued)
{
    return sizeof *queued + queued->encoded->len;
}

/* Returns NULL if memory runs out. */
static struct blob *encode(const struct channel_message *m)
{
    uint8_t header[CHANNEL_HEADER_BYTES];
    struct blob *encoded = blob_create(sizeof header + m->channel.len + m->payload.len);
    if (!encoded)
        return NULL;
    uint8_t *at = bytes_put(encoded->data, channel_message_header(m, header));
    (void)bytes_put(bytes_put(at, m->channel), m->payload);
    return encoded;
}

/* ---- links ---- */

/* With many gateways, one large message for each of them would exceed the limit of all links together. */
static bool link_has_room(const struct peers *peers, const struct peer *to, const struct channel_message *m)
{
    size_t total = m->payload.len;
    if (peers_queued_bytes(peers, to) > CONGESTED_BYTES)
        return false;
    for (uint32_t i = 0; m->payload.len > CONGESTED_BYTES && i < peers_count(peers); i++)
        total += peers_queued_bytes(peers, peers_at(peers, i));
    return total <= PEERS_QUEUES_MAX_BYTES / 2;
}

/* Returns false if the message has to wait. The link to another data centre must not slow publishers down, so it takes
 * every message until its own queue overflows. `encoded` may be NULL. */
static bool offer(struct pacer *p, const struct peer *to, const struct channel_message *m,
                  struct blob *encoded)
{
    uint8_t header[CHANNEL_HEADER_BYTES];
    const struct bytes parts[] = {channel_message_header(m, header), m->channel, m->payload};
    if (!p->may_read(to, m->channel))
        return true;
    if (!to->remote && !link_has_room(p->gate->peers, to, m))
        return false;
    int rc = encoded ? peers_send_blob(p->gate->peers, to, PEER_MESSAGE_PUBLISH, encoded)
                     : peers_send(p->gate->peers, to, PEER_MESSAGE_PUBLISH, parts, 3);
    p->dropped += rc != KV_OK;
    return true;
}

/* ---- draining the queue ---- */

/* If the gateway's link is gone, its messages are dropped. */
static void advance(struct pacer *p, struct cursor *cursor)
{
    const struct peer *to = peers_by_id(p->gate->peers, cursor->id);
    for (; cursor->next != &p->queue; cursor->next = cursor->next->next) {
        struct queued_message *queued = queued_of(cursor->next);
        struct bytes encoded = blob_bytes(queued->encoded);
        struct channel_message m;
        if (!to || !to->linked || !channel_message_take(&encoded, &m))
            p->dropped++;
        else if (!offer(p, to, &m, queued->encoded))
            return;
        queued->cursors--;
    }
    list_remove(&cursor->link);
    free(cursor);
}

static void free_message(struct pacer *p, struct queued_message *queued)
{
    p->queued_bytes -= memory_of(queued);
    list_remove(&queued->link);
    blob_unref(queued->encoded);
    free(queued);
}

/* The messages up to the sequence number `sent` have left the queue. */
static void resume_publishers(struct pacer *p, uint64_t sent)
{
    while (!list_empty(&p->waiting)) {
        struct pace *oldest = container_of(p->waiting.next, struct pace, link);
        if (oldest->sequence > sent)
            return;
        list_remove(&oldest->link);
        oldest->bytes = 0;
        redis_advance(container_of(oldest, struct redis_conn, pace));
    }
}

static void on_timer(uv_timer_t *timer)
{
    struct pacer *p = timer->data;
    uint64_t sent = 0;
    list_each_safe (it, &p->cursors)
        advance(p, container_of(it, struct cursor, link));
    list_each_safe (it, &p->queue) {
        if (queued_of(it)->cursors)
            break;
        sent = queued_of(it)->sequence;
        free_message(p, queued_of(it));
    }
    if (list_empty(&p->queue))
        (void)uv_timer_stop(timer);
    resume_publishers(p, sent);
}

/* ---- filling the queue ---- */

static bool has_cursor(const struct pacer *p, const struct peer *peer)
{
    list_each (it, &p->cursors)
        if (strcmp(container_of(it, struct cursor, link)->id, peer->id) == 0)
            return true;
    return false;
}

static struct queued_message *enqueue(struct pacer *p, const struct channel_message *m, struct blob *shared)
{
    struct queued_message *queued = calloc(1, sizeof *queued);
    if (!queued || !(queued->encoded = shared ? blob_ref(shared) : encode(m))) {
        free(queued);
        return NULL;
    }
    if (list_empty(&p->queue))
        (void)uv_timer_start(&p->timer, on_timer, POLL_MS, POLL_MS);
    list_push_back(&p->queue, &queued->link);
    queued->sequence = ++p->sequence;
    p->queued_bytes += memory_of(queued);
    list_each (it, &p->cursors)
        queued->cursors++;
    return queued;
}

static bool add_cursor(struct pacer *p, const struct peer *to, struct queued_message *first)
{
    struct cursor *cursor = calloc(1, sizeof *cursor);
    if (!cursor)
        return false;
    memcpy(cursor->id, to->id, sizeof cursor->id);
    cursor->next = &first->link;
    first->cursors++;
    list_push_back(&p->cursors, &cursor->link);
    return true;
}

static void charge_publisher(struct pacer *p, struct pace *publisher, const struct queued_message *queued)
{
    publisher->bytes += memory_of(queued);
    if (publisher->bytes < BURST_BYTES)
        return;
    publisher->sequence = queued->sequence;
    list_remove(&publisher->link);
    list_push_back(&p->waiting, &publisher->link);
}

void pacer_send(struct pacer *p, const struct channel_message *m, struct pace *publisher)
{
    const struct peers *peers = p->gate->peers;
    struct queued_message *queued = NULL;
    /* A copy of a large message for each link would hold up the loop, and with it the heartbeats. */
    struct blob *shared = m->payload.len > CONGESTED_BYTES && peers_count(peers) > 1 ? encode(m) : NULL;
    if (!list_empty(&p->cursors) && !(queued = enqueue(p, m, shared)))
        p->dropped++;
    for (uint32_t i = 0; i < peers_count(peers); i++) {
        const struct peer *to = peers_at(peers, i);
        p->dropped += !to->self && !to->linked && to->state == PEER_LIVE && !has_cursor(p, to);
        if (!to->linked || has_cursor(p, to) || offer(p, to, m, shared))
            continue;
        queued = queued ? queued : enqueue(p, m, shared);
        p->dropped += !queued || !add_cursor(p, to, queued);
    }
    blob_unref(shared);
    if (queued && publisher)
        charge_publisher(p, publisher, queued);
}

bool pacer_has_room(const struct pacer *p, const struct channel_message *m)
{
    return p->queued_bytes < (m->payload.len > SMALL_MESSAGE_BYTES ? QUEUE_MAX_BYTES / 2 : QUEUE_MAX_BYTES);
}

void pacer_init(struct pacer *p, struct gate *g,
                bool (*may_read)(const struct peer *peer, struct bytes channel))
{
    *p = (struct pacer){.gate = g, .may_read = may_read};
    list_init(&p->queue);
    list_init(&p->cursors);
    list_init(&p->waiting);
    (void)uv_timer_init(g->loop, &p->timer);
    uv_unref((uv_handle_t *)&p->timer);
    p->timer.data = p;
}

void pacer_deinit(struct pacer *p)
{
    list_each_safe (it, &p->cursors)
        free(container_of(it, struct cursor, link));
    list_each_safe (it, &p->queue)
        free_message(p, queued_of(it));
}
