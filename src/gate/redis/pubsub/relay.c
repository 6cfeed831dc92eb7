/* The body of PEER_MESSAGE_PUBLISH is one message, as channel_message_put writes it. The body of PEER_MESSAGE_INTEREST is an
 * enum interest_message (1 byte) and a sequence number (8 bytes). INTEREST_COUNTS continues with any number of records:
 *
 *     kind (1) | count (4) | length of the name (4) | length of the scope (4) | name | scope
 *
 * Counts are absolute, so a record may be repeated, and changes may be interleaved with the full list that a new link gets. */
#include "gate/redis/pubsub/relay.h"

#include <stdlib.h>

#include "gate/peers/peers.h"
#include "gate/watch/watch_budget.h"

#define RECORD_HEADER_BYTES 13u
#define BATCH_BYTES         (128u << 10)
#define REMOTE_COUNT_BYTES  96u /* A struct remote_count with its map entry. */

enum interest_message {
    INTEREST_COUNTS,
    INTEREST_ACK,
};

/* The subscribers that one other gateway has for a directory entry. It holds a reference to the entry. */
struct remote_count {
    struct interest *entry;
    uint32_t count;
};

/* A linked gateway. */
struct remote {
    struct list link;
    struct relay *relay;
    char id[sizeof((struct peer *)NULL)->id];
    struct map counts; /* struct remote_count, by the address of its entry */
    size_t counted;
    uint64_t sent, acknowledged; /* Sequence numbers. */
    bool
        lagging; /* SUBSCRIBE does not wait for it. This always holds for a gateway of another data centre. */
    struct interest *next_to_list; /* Referenced; NULL once the gateway has been sent the full list. */
};

struct relay {
    struct pubsub *pubsub;
    struct gate *gate;
    struct peers_observer observer;
    struct list remotes;
    struct list changed; /* Directory entries, each with a reference. */
    struct list waits;   /* The oldest first. */
    uint64_t sequence;
    uv_timer_t flush_timer, wait_timer;
};

/* ---- permissions ---- */

/* A gateway has no role if the cluster does not use TLS. */
static bool may_use(const struct peer *peer, bool writes, struct bytes channel)
{
    return peer->who.role == IDENTITY_NONE || identity_may(&peer->who, writes, channel);
}

static bool concerns(const struct peer *peer, struct interest_key key)
{
    if (key.kind != CHANNEL_PATTERN)
        return may_use(peer, false, key.name);
    return may_use(peer, false, key.scope) || bytes_starts_with(bytes_str(peer->who.prefix), key.scope);
}

static bool is_reserved(enum channel_kind kind, struct bytes name)
{
    return kind != CHANNEL_SHARD && channel_is_reserved(name);
}

bool relay_may_publish(const struct relay *r, struct bytes channel)
{
    return may_use(peers_self(r->gate->peers), true, channel);
}

bool relay_may_read(const struct peer *peer, struct bytes channel)
{
    return may_use(peer, false, channel);
}

/* ---- messages ---- */

static void receive_message(struct relay *r, const struct peer *from, struct bytes body)
{
    struct channel_message m;
    if (channel_message_take(&body, &m) && may_use(from, true, m.channel) && !is_reserved(m.kind, m.channel))
        pubsub_deliver(r->pubsub, &m);
}

/* ---- sending counts ---- */

static void release(struct relay *r, struct interest *entry)
{
    struct pubsub *p = r->pubsub;
    directory_release(&p->directory, entry);
    watch_charge(r->gate, &p->counted, p->directory.bytes);
}

static void send_interest(struct relay *r, const struct peer *to, enum interest_message type,
                          uint64_t sequence, struct bytes records)
{
    uint8_t header[9] = {(uint8_t)type};
    be64_put(header + 1, sequence);
    const struct bytes parts[] = {bytes_of(header, sizeof header), records};
    /* After a failure the link is reset, and the next link gets the full list. */
    (void)peers_send(r->gate->peers, to, PEER_MESSAGE_INTEREST, parts, 2);
}

static void send_records(struct remote *remote, const struct peer *to, struct buf *records)
{
    if (records->len == 0)
        return;
    remote->sent = ++remote->relay->sequence;
    send_interest(remote->relay, to, INTEREST_COUNTS, remote->sent, buf_bytes(records));
    buf_clear(records);
}

static void put_record(struct buf *records, const struct peer *to, const struct interest *entry)
{
    struct interest_key key = entry->key;
    if (!concerns(to, key) ||
        buf_reserve(records, RECORD_HEADER_BYTES + key.name.len + key.scope.len) != KV_OK)
        return;
    (void)buf_append_byte(records, (uint8_t)key.kind);
    (void)buf_append_be32(records, entry->local);
    (void)buf_append_be32(records, (uint32_t)key.name.len);
    (void)buf_append_be32(records, (uint32_t)key.scope.len);
    (void)buf_append(records, key.name);
    (void)buf_append(records, key.scope);
}

static void send_changes(struct remote *remote, struct buf *records)
{
    const struct peer *peer = peers_by_id(remote->relay->gate->peers, remote->id);
    if (!peer)
        return;
    list_each (it, &remote->relay->changed) {
        put_record(records, peer, container_of(it, struct interest, changed));
        if (records->len >= BATCH_BYTES)
            send_records(remote, peer, records);
    }
    send_records(remote, peer, records);
}

static void forget_changes(struct relay *r)
{
    for (struct list *it; (it = list_pop_front(&r->changed));)
        release(r, container_of(it, struct interest, changed));
}

static void flush_changes(struct relay *r)
{
    struct buf records = {0};
    list_each (it, &r->remotes)
        send_changes(container_of(it, struct remote, link), &records);
    buf_deinit(&records);
    forget_changes(r);
}

static void on_flush_timer(uv_timer_t *timer)
{
    flush_changes(timer->data);
}

/* Nobody can publish on a reserved channel, and a Sentinel client must not wait for the gateway that it is failing over from. */
void relay_note_change(struct relay *r, struct interest *entry)
{
    if (list_linked(&entry->changed) || list_empty(&r->remotes) ||
        is_reserved(entry->key.kind, entry->key.name))
        return;
    if (list_empty(&r->changed))
        (void)uv_timer_start(&r->flush_timer, on_flush_timer, 0, 0);
    entry->references++;
    list_push_back(&r->changed, &entry->changed);
}

static void set_next_to_list(struct remote *remote, struct list *position)
{
    struct interest *previous = remote->next_to_list;
    bool at_end = position == &remote->relay->pubsub->directory.all;
    remote->next_to_list = at_end ? NULL : container_of(position, struct interest, link);
    if (remote->next_to_list)
        remote->next_to_list->references++;
    if (previous)
        release(remote->relay, previous);
}

/* The full list may be larger than a link's queue, so each acknowledgement releases one batch of it. */
static void send_next_batch(struct remote *remote, const struct peer *peer)
{
    struct buf records = {0};
    struct list *it = &remote->next_to_list->link;
    for (; it != &remote->relay->pubsub->directory.all && records.len < BATCH_BYTES; it = it->next) {
        const struct interest *entry = container_of(it, struct interest, link);
        if (entry->local && !is_reserved(entry->key.kind, entry->key.name))
            put_record(&records, peer, entry);
    }
    set_next_to_list(remote, it);
    send_records(remote, peer, &records);
    buf_deinit(&records);
}

/* ---- waiting for acknowledgements ---- */

static bool holds_up(const struct remote *remote, const struct relay_wait *w)
{
    return !remote->lagging && remote->acknowledged < remote->sent && remote->acknowledged < w->sequence;
}

static bool is_held_up(const struct relay *r, const struct relay_wait *w)
{
    list_each (it, &r->remotes)
        // NOLINTNEXTLINE(clang-analyzer-unix.Malloc): drop_remote unlinks a gateway before it frees it
        if (holds_up(container_of(it, struct remote, link), w))
            return true;
    return false;
}

static struct relay_wait *oldest_wait(const struct relay *r)
{
    return list_empty(&r->waits) ? NULL : container_of(r->waits.next, struct relay_wait, link);
}

static void on_wait_timer(uv_timer_t *timer);

static void set_wait_timer(struct relay *r)
{
    const struct relay_wait *w = oldest_wait(r);
    uint64_t now = uv_now(r->gate->loop);
    if (w)
        (void)uv_timer_start(&r->wait_timer, on_wait_timer, w->deadline_ms > now ? w->deadline_ms - now : 0,
                             0);
}

static void end_waits(struct relay *r)
{
    for (struct relay_wait *w; (w = oldest_wait(r)) && !is_held_up(r, w);) {
        list_remove(&w->link);
        w->done(w);
    }
    set_wait_timer(r);
}

static void on_wait_timer(uv_timer_t *timer)
{
    struct relay *r = timer->data;
    const struct relay_wait *w = oldest_wait(r);
    if (w && w->deadline_ms <= uv_now(r->gate->loop))
        list_each (it, &r->remotes) {
            struct remote *remote = container_of(it, struct remote, link);
            remote->lagging |= holds_up(remote, w);
        }
    end_waits(r);
}

void relay_await(struct relay *r, struct relay_wait *w, void (*done)(struct relay_wait *w))
{
    uint64_t before = r->sequence;
    flush_changes(r);
    *w = (struct relay_wait){
        .sequence = r->sequence, .deadline_ms = uv_now(r->gate->loop) + RELAY_WAIT_MS, .done = done};
    if (r->sequence == before || !is_held_up(r, w))
        return;
    list_push_back(&r->waits, &w->link);
    set_wait_timer(r);
}

/* ---- receiving counts ---- */

static void recharge(struct remote *remote)
{
    struct pubsub *p = remote->relay->pubsub;
    watch_charge(p->gate, &remote->counted, map_count(&remote->counts) * REMOTE_COUNT_BYTES);
    watch_charge(p->gate, &p->counted, p->directory.bytes);
}

static void drop_count(uint64_t address, void *value, void *arg)
{
    struct remote *remote = arg;
    struct remote_count *known = value;
    map_remove(&remote->counts, address);
    known->entry->remote -= known->count;
    release(remote->relay, known->entry);
    free(known);
}

/* A gateway that is short of memory undercounts the subscribers of others. Those still receive their messages. */
static struct remote_count *add_count(struct remote *remote, struct interest_key key)
{
    struct relay *r = remote->relay;
    struct interest *entry =
        watch_memory_exceeded(r->gate) ? NULL : directory_acquire(&r->pubsub->directory, key);
    if (!entry)
        return NULL;
    struct remote_count *known = malloc(sizeof *known);
    if (!known || map_set(&remote->counts, (uintptr_t)entry, known) != KV_OK) {
        free(known);
        release(r, entry);
        return NULL;
    }
    *known = (struct remote_count){.entry = entry};
    return known;
}

static void set_count(struct remote *remote, struct interest_key key, uint32_t count)
{
    const struct interest *entry = directory_find(&remote->relay->pubsub->directory, key);
    struct remote_count *known = entry ? map_get(&remote->counts, (uintptr_t)entry) : NULL;
    if (!known && count)
        known = add_count(remote, key);
    if (known && count) {
        known->entry->remote += count - known->count;
        known->count = count;
    } else if (known) {
        drop_count((uintptr_t)entry, known, remote);
    }
    recharge(remote);
}

static void receive_counts(struct remote *remote, const struct peer *from, struct bytes records)
{
    for (struct bytes header; bytes_take(&records, RECORD_HEADER_BYTES, &header) == KV_OK;) {
        struct interest_key key = {.kind = (enum channel_kind)header.data[0]};
        if (bytes_take(&records, be32_get(header.data + 5), &key.name) != KV_OK ||
            bytes_take(&records, be32_get(header.data + 9), &key.scope) != KV_OK)
            return;
        if (header.data[0] < CHANNEL_KINDS && concerns(from, key))
            set_count(remote, key, be32_get(header.data + 1));
    }
}

/* ---- links ---- */

static struct remote *find_remote(const struct relay *r, const struct peer *peer)
{
    list_each (it, &r->remotes)
        if (strcmp(container_of(it, struct remote, link)->id, peer->id) == 0)
            return container_of(it, struct remote, link);
    return NULL;
}

static void drop_remote(struct remote *remote)
{
    map_each(&remote->counts, drop_count, remote);
    set_next_to_list(remote, &remote->relay->pubsub->directory.all);
    recharge(remote);
    list_remove(&remote->link);
    free(remote);
}

static void on_linked(struct peers_observer *o, const struct peer *peer)
{
    struct relay *r = container_of(o, struct relay, observer);
    struct remote *remote = find_remote(r, peer);
    if (remote)
        drop_remote(remote);
    remote = calloc(1, sizeof *remote);
    if (remote) {
        remote->relay = r;
        remote->lagging = peer->remote;
        memcpy(remote->id, peer->id, sizeof remote->id);
        list_push_back(&r->remotes, &remote->link);
        set_next_to_list(remote, r->pubsub->directory.all.next);
        if (remote->next_to_list)
            send_next_batch(remote, peer);
    }
    end_waits(r);
}

static void on_changed(struct peers_observer *o)
{
    struct relay *r = container_of(o, struct relay, observer);
    list_each_safe (it, &r->remotes) {
        struct remote *remote = container_of(it, struct remote, link);
        const struct peer *peer = peers_by_id(r->gate->peers, remote->id);
        if (!peer || !peer->linked)
            drop_remote(remote);
    }
    end_waits(r);
}

static void receive_interest(struct relay *r, const struct peer *from, struct bytes body)
{
    struct remote *remote = find_remote(r, from);
    uint8_t type;
    uint64_t sequence;
    if (!remote || bytes_take_byte(&body, &type) != KV_OK || bytes_take_be64(&body, &sequence) != KV_OK)
        return;
    if (type == INTEREST_COUNTS) {
        receive_counts(remote, from, body);
        send_interest(r, from, INTEREST_ACK, sequence, bytes_str(""));
    } else if (type == INTEREST_ACK) {
        remote->acknowledged = sequence;
        remote->lagging &= sequence < remote->sent || from->remote;
        if (remote->next_to_list)
            send_next_batch(remote, from);
        end_waits(r);
    }
}

static void on_received(struct peers_observer *o, const struct peer *from, enum peer_message type,
                        struct bytes body)
{
    struct relay *r = container_of(o, struct relay, observer);
    if (type == PEER_MESSAGE_PUBLISH)
        receive_message(r, from, body);
    else if (type == PEER_MESSAGE_INTEREST)
        receive_interest(r, from, body);
}

static void init_timer(struct relay *r, uv_timer_t *timer)
{
    uv_timer_init(r->gate->loop, timer);
    uv_unref((uv_handle_t *)timer);
    timer->data = r;
}

struct relay *pubsub_relay_create(struct pubsub *p)
{
    struct relay *r = malloc(sizeof *r);
    if (!r)
        return NULL;
    *r = (struct relay){.pubsub = p,
                        .gate = p->gate,
                        .observer = {.changed = on_changed, .linked = on_linked, .received = on_received}};
    list_init(&r->remotes);
    list_init(&r->changed);
    list_init(&r->waits);
    init_timer(r, &r->flush_timer);
    init_timer(r, &r->wait_timer);
    peers_observe(p->gate->peers, &r->observer);
    return r;
}

void pubsub_relay_destroy(struct relay *r)
{
    list_each_safe (it, &r->remotes)
        drop_remote(container_of(it, struct remote, link));
    forget_changes(r);
    free(r);
}
