/* Derives the slot map from the view of the other gateways, and redirects clients by it. */
#include "gate/redis/cluster/cluster.h"

#include <stdlib.h>

#include "gate/redis/cluster/key_spec.h"
#include "gate/redis/redis.h"
#include "gate/redis/cluster/sentinel.h"

/* A gateway redirects only to gateways that outrank it for the slot, so redirects cannot form a cycle even if all views
 * differ. A gateway that has withdrawn is the exception. It therefore waits this long before it gives up its slots, which
 * lets the other gateways stop redirecting to it first. */
#define LEAVE_MS 100u

static bool may_own_slots(const struct peers *peers, const struct peer *peer)
{
    return peer->cluster_port && peers_offered(peers, peer);
}

/* Whether this gateway has to own slots: it is offered to clients itself, or no other gateway could take them. */
static bool is_needed(const struct peers *peers)
{
    for (uint32_t i = 0; i < peers_count(peers); i++)
        if (may_own_slots(peers, peers_at(peers, i)))
            return may_own_slots(peers, peers_self(peers));
    return true;
}

/* Gateways that announce the same address share the entry of the lowest ID. Whichever of them really listens there then
 * serves that entry's slots, instead of redirecting clients to itself. */
static uint32_t enter_gateway(struct cluster *cluster, const struct peer *peer)
{
    for (uint32_t i = 0; i < cluster->gateway_count; i++)
        if (peer_shares_cluster_address(peer, &cluster->gateways[i]))
            return i;
    cluster->gateways[cluster->gateway_count] = *peer;
    return cluster->gateway_count++;
}

static void build_map(struct cluster *cluster)
{
    const struct peers *peers = cluster->redis->gate->peers;
    slot_map_init(&cluster->map);
    cluster->gateway_count = 0;
    for (uint32_t i = 0; i < peers_count(peers); i++) {
        const struct peer *peer = peers_at(peers, i);
        if (!peer->self && !may_own_slots(peers, peer))
            continue;
        uint32_t index = enter_gateway(cluster, peer);
        if (peer->self) {
            cluster->self = index;
            cluster->gateways[index].self = true;
        }
        if (!peer->self || cluster->role != CLUSTER_WITHDRAWN)
            slot_map_add(&cluster->map, bytes_str(cluster->gateways[index].id), index);
    }
}

static bool has_shrunk(const struct slot_set *before, const struct slot_set *after)
{
    for (uint32_t i = 0; i < SLOT_BLOCKS; i++)
        if (before->blocks[i] && !after->blocks[i])
            return true;
    return false;
}

static void update_map(struct cluster *cluster)
{
    struct slot_set before, after;
    slot_set_init(&before, &cluster->map, cluster->self);
    build_map(cluster);
    slot_set_init(&after, &cluster->map, cluster->self);
    if (memcmp(&before, &after, sizeof before) == 0)
        return;
    log_line(&cluster->redis->gate->log, LOG_INFO, "event=slots_changed slots=%u gateways=%u",
             slot_map_count(&cluster->map, cluster->self),
             cluster->gateway_count - (cluster->role == CLUSTER_WITHDRAWN));
    if (cluster->joined && has_shrunk(&before, &after))
        cluster->last_stale_id = cluster->redis->next_id;
    cluster->counts.counted_ms = 0;
    waits_redirect(cluster->redis);
}

static void on_left(uv_timer_t *timer)
{
    struct cluster *cluster = timer->data;
    cluster->role = is_needed(cluster->redis->gate->peers) ? CLUSTER_OWNER : CLUSTER_WITHDRAWN;
    update_map(cluster);
}

static void on_view_changed(struct peers_observer *observer)
{
    struct cluster *cluster = container_of(observer, struct cluster, observer);
    if (is_needed(cluster->redis->gate->peers)) {
        cluster->role = CLUSTER_OWNER;
        uv_timer_stop(&cluster->leave_timer);
    } else if (cluster->role == CLUSTER_OWNER) {
        cluster->role = CLUSTER_LEAVING;
        uv_timer_start(&cluster->leave_timer, on_left, LEAVE_MS, 0);
    }
    update_map(cluster);
    cluster->joined = peers_joined(cluster->redis->gate->peers);
}

struct cluster *cluster_create(struct redis *redis)
{
    struct cluster *cluster = calloc(1, sizeof *cluster);
    if (!cluster)
        return NULL;
    cluster->redis = redis;
    uv_tcp_init(redis->gate->loop, &cluster->listener);
    cluster->listener.data = redis;
    uv_timer_init(redis->gate->loop, &cluster->leave_timer);
    cluster->leave_timer.data = cluster;
    cluster->observer.changed = on_view_changed;
    peers_observe(redis->gate->peers, &cluster->observer);
    build_map(cluster);
    return cluster;
}

/* A client would repeat a redirected transaction on another connection, without its WATCH and without the commands that are
 * already queued. A transaction therefore ends on the gateway that accepted its first key. */
static bool is_pinned(const struct command *c)
{
    return c->cell || c->released || multi_is_pinned(&c->conn->multi);
}

/* MOVED is the only reply after which every client reloads its map, so a stranded gateway names a gateway that it has lost.
 * The client may still reach that one. Returns NULL if none has a Cluster port. */
static const struct peer *lost_substitute(const struct peers *peers, uint32_t slot)
{
    const struct peer *lost[PEERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < peers_count(peers); i++) {
        const struct peer *peer = peers_at(peers, i);
        if (peer->substitute && peer->cluster_port && peer->state == PEER_UNREACHABLE &&
            !peer_shares_cluster_address(peer, peers_self(peers)))
            lost[count++] = peer;
    }
    return count ? lost[slot % count] : NULL;
}

bool cluster_redirects_key(struct command *c, struct bytes name)
{
    const struct cluster *cluster = c->conn->redis->cluster;
    if (c->conn->mode != MODE_CLUSTER || is_pinned(c))
        return false;
    uint32_t slot = slot_of(name), owner = slot_map_owner(&cluster->map, slot);
    const struct peer *peer = peers_stranded(c->gate->peers) ? lost_substitute(c->gate->peers, slot) : NULL;
    /* Stranded gateways name each other. A chain of redirects ends at a new connection, or at its second visit to an old one. */
    c->conn->refused_key = peer && !c->conn->refused_key;
    if (c->conn->refused_key) {
        command_error(c, "CLUSTERDOWN " STRANDED_TEXT "; reload the slot map from another gateway");
        return true;
    }
    if (!peer && owner == cluster->self)
        return false;
    if (!peer)
        peer = &cluster->gateways[owner];
    command_error(c, "MOVED %u %s:%u", slot, peer->host, peer->cluster_port);
    return true;
}

/* These commands have no key that MOVED could name. A client that does not know a slot's new owner would silently miss that
 * slot's keys, and a closed connection is the only other event on which clients reload their map. */
static bool refuses_listing(struct command *c)
{
    if (!command_has(c, CMD_LISTS_KEYS) || c->conn->id > c->conn->redis->cluster->last_stale_id ||
        is_pinned(c) || c->conn->multi.on)
        return false;
    c->conn->closing = true;
    command_error(
        c, "CLUSTERDOWN slots have left this gateway since this connection was opened; reload the slot map");
    return true;
}

/* The other gateways may already have dropped such an owner. MOVED would make a client reload this gateway's older map, and
 * node-redis would then try to connect to the dead gateway for ever. */
static bool has_lost_owner(const struct cluster *cluster, struct bytes name)
{
    const struct peer *owner = &cluster->gateways[slot_map_owner(&cluster->map, slot_of(name))];
    return cluster->role == CLUSTER_OWNER && !owner->self && !owner->direct;
}

bool cluster_redirects(struct command *c)
{
    struct key_spec spec = key_spec_in(c->info, c->argv, c->argc);
    if (refuses_listing(c))
        return true;
    return key_spec_count(spec, c->argv, c->argc) > 0 &&
           !has_lost_owner(c->conn->redis->cluster, c->argv[spec.first]) &&
           cluster_redirects_key(c, c->argv[spec.first]);
}

void cluster_limit_walk(const struct redis_conn *conn, struct walk *w)
{
    const struct cluster *cluster = conn->redis->cluster;
    w->by_slot = conn->mode == MODE_CLUSTER;
    if (w->by_slot)
        slot_set_init(&w->slots, &cluster->map, cluster->self);
}

/* A command on several keys or on all keys may have failed halfway. A transaction is excluded too, because a client might
 * repeat it without its WATCH, or repeat all of it for the sake of one member. */
bool cluster_invites_retry(const struct command *c, int status)
{
    if (c->conn->mode != MODE_CLUSTER || (status != KV_E_UNAVAILABLE && status != KV_E_NO_NODE) || c->cell ||
        c->released)
        return false;
    return command_has(c, CMD_EVAL) || c->access == ACCESS_READ || c->access == ACCESS_PUT ||
           c->access == ACCESS_CHANGE;
}
