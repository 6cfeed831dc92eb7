#include "gate/peers/peers.h"

#include <stdlib.h>

#include "gate/gate.h"
#include "gate/peers/announce.h"
#include "gate/peers/mesh.h"

#define URGENT_PER_INTERVAL 8u /* Bounds the heartbeats that are sent ahead of their time. */
#define JOIN_MAX_MS         1000u
#define QUEUE_SMALL_BYTES   (1u << 20) /* A queue of this size is never blamed for a shortage of memory. */

/* ---- The view ---- */

uint32_t peers_count(const struct peers *p)
{
    return p->count;
}

const struct peer *peers_at(const struct peers *p, uint32_t index)
{
    return &p->members[index]->peer;
}

const struct peer *peers_self(const struct peers *p)
{
    return &p->self.peer;
}

const struct peer *peers_by_id(const struct peers *p, const char *id)
{
    const struct member *m = mesh_find(p, id);
    return m ? &m->peer : NULL;
}

const struct peer *peers_master(const struct peers *p)
{
    return &p->master->peer;
}

uint64_t peers_master_epoch(const struct peers *p)
{
    return p->view.members[VIEW_SELF].claim.epoch;
}

uint32_t peers_timeout_ms(const struct peers *p)
{
    return view_timeout_ms(&p->view);
}

enum preference { PREFER_SERVING, PREFER_DEMOTED, PREFER_SELF, PREFER_NEVER };

static enum preference preference_of(const struct peer *peer)
{
    if (peer->substitute && peer->state <= PEER_ISOLATED)
        return peer->demoted ? PREFER_DEMOTED : PREFER_SERVING;
    return peer->self ? PREFER_SELF : PREFER_NEVER;
}

bool peers_offered(const struct peers *p, const struct peer *peer)
{
    enum preference preference = preference_of(peer);
    for (uint32_t i = 0; preference != PREFER_SERVING && i < p->count; i++)
        if (preference_of(&p->members[i]->peer) < preference)
            return false;
    return true;
}

bool peers_stranded(const struct peers *p)
{
    return p->stranded;
}

const struct peers_counters *peers_counters(const struct peers *p)
{
    return &p->counters;
}

const char *peer_state_name(enum peer_state state)
{
    static const char *const NAMES[] = {"live", "isolated", "draining", "unreachable"};
    return NAMES[state];
}

bool peer_shares_cluster_address(const struct peer *a, const struct peer *b)
{
    return a->cluster_port && a->cluster_port == b->cluster_port && strcmp(a->host, b->host) == 0;
}

void peers_observe(struct peers *p, struct peers_observer *o)
{
    list_push_back(&p->observers, &o->link);
}

/* ---- Heartbeats ---- */

/* Sends to `only`, or to all members if that is NULL. */
static void send_heartbeat(struct peers *p, const struct member *only)
{
    struct heartbeat heartbeat;
    struct buf encoded = {0};
    view_make_heartbeat(&p->view, &heartbeat);
    if (heartbeat_encode(&heartbeat, &encoded) != KV_OK)
        return;
    struct bytes body = buf_bytes(&encoded);
    for (uint32_t i = 0; i < p->count; i++)
        if (p->members[i]->link && (!only || only == p->members[i]))
            (void)link_send(p->members[i]->link, FRAME_HEARTBEAT, &body, 1);
    buf_deinit(&encoded);
}

static void send_heartbeats_if_due(struct peers *p)
{
    uint64_t now_ms = uv_now(p->gate->loop);
    uint32_t interval_ms = view_interval_ms(&p->view);
    if (now_ms - p->heartbeat_ms < (p->news & VIEW_URGENT ? interval_ms / URGENT_PER_INTERVAL : interval_ms))
        return;
    p->heartbeat_ms = now_ms;
    p->news &= ~(uint32_t)VIEW_URGENT;
    send_heartbeat(p, NULL);
}

/* ---- Publishing changes ---- */

static void check_cluster_address(struct peers *p, struct member *m)
{
    const struct peer *peer = &m->peer;
    for (uint32_t i = 0; i < p->count; i++) {
        const struct peer *other = &p->members[i]->peer;
        if (other != peer && other->state <= PEER_ISOLATED && peer_shares_cluster_address(peer, other))
            mesh_report_duplicate(p, m, peer->cluster_port);
    }
}

static void publish_member(struct peers *p, struct member *m)
{
    const struct view_member *seen = &p->view.members[m->slot];
    struct peer *peer = &m->peer;
    if (peer->state != seen->state) {
        bool expected =
            seen->state == PEER_LIVE || seen->state == PEER_DRAINING || peer->state == PEER_DRAINING;
        const char *role = seen->substitute ? "substitute" : "other";
        log_line(&p->gate->log, expected ? LOG_INFO : LOG_WARN, "event=peer host=%s port=%u state=%s role=%s",
                 peer->host, peer->redis_port, peer_state_name(seen->state), peer->self ? "self" : role);
    }
    if (peer->state == PEER_UNREACHABLE && seen->state != PEER_UNREACHABLE)
        check_cluster_address(p, m);
    bool direct = m->link != NULL, linked = direct || m->detour.state == DETOUR_OPEN;
    if (peer->linked != linked || peer->direct != direct || peer->substitute != seen->substitute)
        p->news |= VIEW_CHANGED;
    peer->state = seen->state;
    peer->demoted = seen->demoted;
    peer->substitute = seen->substitute;
    peer->linked = linked;
    peer->direct = direct;
    if (m->slot == p->view.master && m != p->master) {
        p->master = m;
        p->counters.master_changes++;
        log_line(&p->gate->log, LOG_INFO, "event=master host=%s port=%u epoch=%llu", peer->host,
                 peer->redis_port, (unsigned long long)peers_master_epoch(p));
    }
}

bool peers_joined(const struct peers *p)
{
    return !p->joining;
}

static void check_joined(struct peers *p)
{
    if (p->joining && (p->view.clock_ms >= JOIN_MAX_MS ||
                       (discovery_has_searched(p->discovery) && !mesh_is_connecting(p)))) {
        p->joining = false;
        p->news |= VIEW_CHANGED;
    }
}

static void check_stranded(struct peers *p)
{
    if (p->stranded == view_is_stranded(&p->view))
        return;
    p->stranded = !p->stranded;
    p->news |= VIEW_CHANGED;
    log_line(&p->gate->log, p->stranded ? LOG_WARN : LOG_INFO, "event=stranded state=%s",
             p->stranded ? "begun" : "ended");
}

void peers_refresh(struct peers *p)
{
    p->news |= view_update(&p->view);
    check_joined(p);
    for (uint32_t i = 0; i < p->count; i++)
        publish_member(p, p->members[i]);
    check_stranded(p);
    send_heartbeats_if_due(p);
    if (!(p->news & VIEW_CHANGED))
        return;
    p->news &= ~(uint32_t)VIEW_CHANGED;
    list_each (it, &p->observers) {
        struct peers_observer *o = container_of(it, struct peers_observer, link);
        if (o->changed)
            o->changed(o);
    }
}

/* The heartbeat goes first, because it completes the dialler's handshake. */
void peers_link_established(struct peers *p, struct member *m)
{
    send_heartbeat(p, m);
    peers_refresh(p);
    list_each (it, &p->observers) {
        struct peers_observer *o = container_of(it, struct peers_observer, link);
        if (o->linked)
            o->linked(o, &m->peer);
    }
}

/* ---- Messages ---- */

void peers_deliver(struct peers *p, struct member *from, struct frame message)
{
    p->counters.messages_received++;
    list_each (it, &p->observers) {
        struct peers_observer *o = container_of(it, struct peers_observer, link);
        if (o->received)
            o->received(o, &from->peer, (enum peer_message)message.type, message.body);
    }
}

void peers_frame_received(struct peers *p, struct member *m, struct frame frame)
{
    if (frame.type == FRAME_HEARTBEAT) {
        struct heartbeat heartbeat;
        if (!heartbeat_decode(frame.body, &heartbeat)) {
            link_close(m->link, "the peer sent a malformed heartbeat");
            return;
        }
        view_heartbeat_received(&p->view, m->slot, &heartbeat);
        peers_refresh(p);
    } else if (frame.type == FRAME_DETOUR) {
        detour_frame_received(p, m, frame.body);
    } else if (frame.type >= FRAME_FIRST_MESSAGE) {
        peers_deliver(p, m, frame);
    }
}

size_t peers_queued_bytes(const struct peers *p, const struct peer *to)
{
    const struct member *m = container_of(to, struct member, peer);
    if (p->phase != PEERS_RUNNING)
        return 0;
    if (m->detour.state == DETOUR_OPEN)
        return m->detour.sent - m->detour.acknowledged;
    return m->link ? link_queued_bytes(m->link) : 0;
}

static bool has_room(const struct peers *p, const struct link *l, size_t bytes)
{
    size_t queued = link_queued_bytes(l);
    if (queued + bytes > PEERS_QUEUE_MAX_BYTES)
        return false;
    return queued <= QUEUE_SMALL_BYTES ||
           peer_links_queued_bytes(&p->links) + bytes <= PEERS_QUEUES_MAX_BYTES;
}

/* Returns KV_OK if the link to `m` can take a frame of this size. A link that overflows is closed. */
static int admit_frame(struct peers *p, const struct member *m, size_t bytes)
{
    struct link *l = p->phase == PEERS_RUNNING ? m->link : NULL;
    if (bytes > PEERS_MESSAGE_MAX_BYTES)
        return KV_E_TOO_LARGE;
    if (!l || link_is_closing(l))
        return KV_E_UNAVAILABLE;
    if (!has_room(p, l, bytes)) {
        p->counters.links_overflowed++;
        log_rated(&p->gate->log, &p->rejection_rate, uv_now(p->gate->loop) * 1000, LOG_WARN,
                  "event=peer_overflow host=%s port=%u bytes=%zu", m->peer.host, m->peer.redis_port,
                  link_queued_bytes(l));
        link_close(l, "the peer does not keep up with the messages");
        return KV_E_OVERLOADED;
    }
    return KV_OK;
}

int peers_send_frame(struct peers *p, struct member *m, uint8_t type, const struct bytes *parts,
                     uint32_t part_count)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < part_count; i++)
        bytes += parts[i].len;
    int rc = admit_frame(p, m, bytes);
    return rc ? rc : link_send(m->link, type, parts, part_count);
}

int peers_send(struct peers *p, const struct peer *to, enum peer_message type, const struct bytes *parts,
               uint32_t part_count)
{
    struct member *m = container_of(to, struct member, peer);
    int rc = m->detour.state == DETOUR_OPEN ? detour_send(p, m, (uint8_t)type, parts, part_count)
                                            : peers_send_frame(p, m, (uint8_t)type, parts, part_count);
    p->counters.messages_sent += rc == KV_OK;
    return rc;
}

int peers_send_blob(struct peers *p, const struct peer *to, enum peer_message type, struct blob *body)
{
    const struct member *m = container_of(to, struct member, peer);
    struct bytes whole = blob_bytes(body);
    if (m->detour.state == DETOUR_OPEN)
        return peers_send(p, to, type, &whole, 1);
    int rc = admit_frame(p, m, whole.len);
    rc = rc ? rc : link_send_blob(m->link, (uint8_t)type, body);
    p->counters.messages_sent += rc == KV_OK;
    return rc;
}

bool peers_accept(struct peers *p, const uv_tcp_t *socket, struct bytes first_bytes)
{
    if (p->phase != PEERS_RUNNING || !bytes_eq(first_bytes, bytes_str(LINK_PREAMBLE)))
        return false;
    link_accept(&p->links, socket);
    return true;
}

/* ---- Discovery ---- */

static void on_found(void *arg, const struct registration *gateway)
{
    struct peers *p = arg;
    if (p->phase != PEERS_RUNNING)
        return;
    mesh_found(p, gateway);
    if (p->view.news)
        peers_refresh(p);
}

static void on_round_ended(void *arg)
{
    struct peers *p = arg;
    if (p->phase == PEERS_RUNNING)
        peers_refresh(p);
}

static void on_answered(void *arg, const struct kv_status *status)
{
    struct peers *p = arg;
    if (p->gate->o->lab)
        lab_cuts_learn_nodes(&p->cuts, status);
}

static void on_health(void *arg, enum health health, bool has_a_quorum)
{
    struct peers *p = arg;
    if (p->phase == PEERS_ALONE) /* Its clients have no other gateway to go to. */
        return;
    p->view.has_a_quorum = has_a_quorum;
    view_set_health(&p->view, health);
}

/* ---- Starting and stopping ---- */

static void on_tick(uv_timer_t *timer)
{
    struct peers *p = timer->data;
    view_advance(&p->view, uv_now(p->gate->loop));
    if (p->phase != PEERS_CLOSED)
        discovery_tick(p->discovery);
    if (p->phase == PEERS_RUNNING) {
        lab_cuts_tick(&p->cuts, p->gate);
        mesh_tick(p);
    }
    peers_refresh(p);
}

struct peers *peers_create(struct gate *g)
{
    static const struct discovery_calls calls = {on_found, on_answered, on_health, on_round_ended};
    struct peers *p = calloc(1, sizeof *p);
    if (!p || !announce_register(g, &p->self.registration) ||
        !(p->discovery = discovery_create(g, &p->self.registration, &calls, p))) {
        log_line(&g->log, LOG_ERROR,
                 "event=start_failed reason=\"out of memory, or no source of random numbers\"");
        free(p);
        return NULL;
    }
    p->gate = g;
    announce_to_peer(&p->self.registration, &p->self.peer);
    p->self.peer.state = PEER_LIVE;
    p->self.peer.self = p->self.peer.substitute = true;
    if (g->keys)
        p->self.peer.who = *tls_keys_own(g->keys);
    p->master = p->members[p->count++] = &p->self;
    peer_view_init(&p->view, uv_now(g->loop), p->self.registration.instance, p->self.registration.started_ms);
    peer_links_init(&p->links, g, &p->self.registration, &MESH_LINK_CALLS);
    list_init(&p->observers);
    uv_timer_init(g->loop, &p->timer);
    p->timer.data = p;
    return p;
}

void peers_start(struct peers *p)
{
    if (p->gate->keys && !identity_is_server(&p->self.peer.who)) {
        log_line(
            &p->gate->log, LOG_WARN,
            "event=peers_disabled text=\"the certificate names no host, so this gateway takes no part in "
            "failover or PUBLISH; issue it with 'gureum certs client NAME --role ROLE HOST'\"");
        discovery_only_probe(p->discovery);
    } else {
        p->phase = PEERS_RUNNING;
        p->joining = true;
    }
    uv_timer_start(&p->timer, on_tick, 0, VIEW_TICK_MS);
}

bool peers_drain(struct peers *p)
{
    bool has_heir = false;
    for (uint32_t i = 0; i < p->count; i++) {
        const struct peer *peer = &p->members[i]->peer;
        has_heir |= !peer->self && peer->substitute && peer->state == PEER_LIVE;
    }
    view_set_health(&p->view, HEALTH_DRAINING);
    p->heartbeat_ms = 0;
    uv_timer_start(&p->timer, on_tick, 0, VIEW_TICK_MS);
    return has_heir;
}

void peers_close(struct peers *p)
{
    p->phase = PEERS_CLOSED;
    uv_timer_stop(&p->timer);
    peer_links_close(&p->links);
}

void peers_destroy(struct peers *p)
{
    if (!p)
        return;
    for (uint32_t i = 0; i < p->count; i++)
        if (p->members[i] != &p->self)
            free(p->members[i]);
    discovery_destroy(p->discovery);
    lab_cuts_deinit(&p->cuts);
    peer_links_deinit(&p->links);
    free(p);
}
