#include "gate/redis/lua/script_sharing.h"

#include "base/buf.h"
#include "kv_error.h"

/* The links also carry heartbeats and published messages, which scripts must not delay. */
#define SHARED_SCRIPT_MAX_BYTES (64u << 10)
#define NEW_LINK_MAX_BYTES      (1u << 20)

/* A message is the scope, in 8 bytes, and then the source. The receiver computes the digest itself. */
static void send_script(struct peers *peers, const struct peer *to, uint64_t scope, struct bytes source)
{
    uint8_t header[sizeof scope];
    be64_put(header, scope);
    struct bytes parts[] = {bytes_of(header, sizeof header), source};
    (void)peers_send(peers, to, PEER_MESSAGE_SCRIPT, parts, 2);
}

void script_sharing_send(const struct script_sharing *sharing, uint64_t scope, struct bytes source)
{
    for (uint32_t i = 0; source.len <= SHARED_SCRIPT_MAX_BYTES && i < peers_count(sharing->peers); i++) {
        const struct peer *peer = peers_at(sharing->peers, i);
        if (peer->linked && peer->substitute)
            send_script(sharing->peers, peer, scope, source);
    }
}

struct new_link {
    struct peers *peers;
    const struct peer *to;
    size_t bytes;
};

static bool send_cached(const struct script_digest *digest, struct bytes source, void *arg)
{
    struct new_link *link = arg;
    if (source.len <= SHARED_SCRIPT_MAX_BYTES) {
        send_script(link->peers, link->to, digest->scope, source);
        link->bytes += source.len;
    }
    return link->bytes < NEW_LINK_MAX_BYTES;
}

static void on_linked(struct peers_observer *observer, const struct peer *peer)
{
    const struct script_sharing *sharing = container_of(observer, struct script_sharing, observer);
    if (peer->substitute)
        script_cache_visit(sharing->cache, send_cached,
                           &(struct new_link){.peers = sharing->peers, .to = peer});
}

static void on_received(struct peers_observer *observer, const struct peer *from, enum peer_message type,
                        struct bytes body)
{
    const struct script_sharing *sharing = container_of(observer, struct script_sharing, observer);
    struct script_digest digest;
    uint64_t scope;
    if (type != PEER_MESSAGE_SCRIPT || !from->substitute || bytes_take_be64(&body, &scope) != KV_OK ||
        body.len > SHARED_SCRIPT_MAX_BYTES || !script_digest_of(body, &digest))
        return;
    digest.scope = scope;
    (void)script_cache_put(sharing->cache, &digest, body);
}

void script_sharing_start(struct script_sharing *sharing, struct peers *peers, struct script_cache *cache)
{
    *sharing = (struct script_sharing){
        .peers = peers, .cache = cache, .observer = {.linked = on_linked, .received = on_received}};
    peers_observe(peers, &sharing->observer);
}
