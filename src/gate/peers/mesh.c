#include "gate/peers/mesh.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "gate/gate.h"
#include "gate/peers/announce.h"

#define REDIAL_MIN_MS   50u
#define REDIAL_MAX_MS   1000u
#define REDIAL_ENDED_MS 5000u /* A gateway that starts again dials the others itself. */
#define STABLE_LINK_MS  1000u
#define FORGET_MS       60000u

static struct peers *peers_of(const struct link *l)
{
    return container_of(link_group(l), struct peers, links);
}

static uint64_t now_ms(const struct peers *p)
{
    return uv_now(p->gate->loop);
}

/* ---- The table of members ---- */

static uint32_t position_of(const struct peers *p, const char *id)
{
    uint32_t low = 0, high = p->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (strcmp(p->members[middle]->peer.id, id) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct member *mesh_find(const struct peers *p, const char *id)
{
    uint32_t at = position_of(p, id);
    return at < p->count && strcmp(p->members[at]->peer.id, id) == 0 ? p->members[at] : NULL;
}

static void abandon(struct link **link, const char *reason)
{
    if (!*link)
        return;
    link_set_owner(*link, NULL);
    link_close(*link, reason);
    *link = NULL;
}

static void remove_member(struct peers *p, struct member *m)
{
    abandon(&m->link, "the gateway was replaced");
    abandon(&m->redial.link, "the gateway was replaced");
    view_remove(&p->view, m->slot);
    p->count--;
    for (uint32_t i = position_of(p, m->peer.id); i < p->count; i++)
        p->members[i] = p->members[i + 1];
    if (p->master == m)
        p->master = NULL; /* peers_refresh chooses another master before any observer runs. */
    free(m);
}

static struct member *add_member(struct peers *p, const struct registration *r)
{
    struct member *m = calloc(1, sizeof *m);
    if (!m)
        return NULL;
    /* This is decided once, so that a group stays together while its gateways learn a new name of their data centre. */
    const struct registration *self = &p->self.registration;
    bool same_datacenter = strcmp(r->datacenter, self->datacenter) == 0;
    m->slot = view_add(&p->view, r->instance, r->started_ms, r->profile == self->profile && same_datacenter);
    if (m->slot == VIEW_SELF) {
        if (log_allowed(now_ms(p) * 1000, &p->full_log.last_us, &p->full_log.suppressed))
            log_line(&p->gate->log, LOG_WARN,
                     "event=peer_ignored host=%s port=%u reason=\"a cluster can have at most %u gateways\"",
                     r->host, r->redis_port, PEERS_MAX);
        free(m);
        return NULL;
    }
    m->registration = *r;
    m->noticed_ms = now_ms(p);
    announce_to_peer(r, &m->peer);
    m->peer.remote = !same_datacenter && *r->datacenter && *self->datacenter;
    uint32_t at = position_of(p, m->peer.id);
    for (uint32_t i = p->count++; i > at; i--)
        p->members[i] = p->members[i - 1];
    p->members[at] = m;
    return m;
}

static struct member *member_with_id(const struct peers *p, const struct registration *r)
{
    struct peer peer;
    announce_to_peer(r, &peer);
    return mesh_find(p, peer.id);
}

void mesh_report_duplicate(struct peers *p, struct member *m, uint16_t port)
{
    if (log_allowed(now_ms(p) * 1000, &m->duplicate_log.last_us, &m->duplicate_log.suppressed))
        log_line(&p->gate->log, LOG_WARN,
                 "event=peer_duplicate host=%s port=%u text=\"two gateways announce this address, and only "
                 "one is used; check their --announce options\"",
                 m->peer.host, port);
}

/* ---- Dialling ---- */

static bool is_cut_off(const struct peers *p, const struct registration *r)
{
    return lab_cuts_block(&p->cuts, r->node_hash);
}

static uint32_t address_count(const struct registration *r)
{
    return r->listener_port == r->redis_port && strcmp(r->listener_host, r->host) == 0 ? 1 : 2;
}

static void dial_if_due(struct peers *p, struct member *m)
{
    const struct registration *r = &m->registration;
    struct redial *d = &m->redial;
    if (m->link || d->link || now_ms(p) < d->due_ms || is_cut_off(p, r))
        return;
    if (d->attempt % 2 == 0)
        d->link = link_dial(&p->links, r, r->listener_host, r->listener_port, 0);
    else
        d->link = link_dial(&p->links, r, r->host, r->redis_port, d->attempt / 2);
    if (d->link)
        link_set_owner(d->link, m);
}

static void back_off(struct peers *p, struct redial *d)
{
    d->due_ms = now_ms(p) + d->delay_ms;
    d->delay_ms = backoff_next(REDIAL_MIN_MS, d->delay_ms, REDIAL_MAX_MS);
}

static void dial_failed(struct peers *p, struct member *m, enum link_end end)
{
    struct redial *d = &m->redial;
    d->link = NULL;
    if (m->link)
        return;
    d->attempt++;
    d->refusals = end == LINK_REFUSED ? d->refusals + 1 : 0;
    back_off(p, d);
    if (d->refusals >= address_count(&m->registration)) {
        view_refused(&p->view, m->slot);
        d->due_ms = now_ms(p) + REDIAL_ENDED_MS;
    } else if (d->refusals && d->delay_ms < REDIAL_MAX_MS) {
        d->due_ms = 0;
    }
}

/* The immediate redial tells a dead process, whose port refuses, from a connection that merely broke. */
static void link_broke(struct peers *p, struct member *m, const char *reason)
{
    m->link = NULL;
    p->counters.links_lost++;
    log_line(&p->gate->log, LOG_DEBUG, "event=peer_link_closed host=%s port=%u reason=\"%s\"", m->peer.host,
             m->peer.redis_port, reason);
    view_link_broke(&p->view, m->slot);
    if (now_ms(p) - m->linked_ms >= STABLE_LINK_MS)
        m->redial.delay_ms = 0;
    m->redial.refusals = 0;
    back_off(p, &m->redial);
}

/* A directory can list an earlier process of a gateway for as long as that registration lasts. */
void mesh_found(struct peers *p, const struct registration *r)
{
    struct member *m = member_with_id(p, r);
    if (m == &p->self && r->started_ms > m->registration.started_ms)
        mesh_report_duplicate(p, m, r->redis_port);
    if (m == &p->self || r->tls != p->self.registration.tls)
        return;
    if (m && m->registration.instance != r->instance) {
        bool ended = p->view.members[m->slot].history == VIEW_ENDED;
        if (m->link || (!ended && r->started_ms < m->registration.started_ms))
            return;
        remove_member(p, m);
        m = NULL;
    }
    if (!m && !(m = add_member(p, r)))
        return;
    m->noticed_ms = now_ms(p);
    dial_if_due(p, m);
}

bool mesh_is_connecting(const struct peers *p)
{
    for (uint32_t i = 0; i < p->count; i++) {
        const struct member *m = p->members[i];
        if (p->view.members[m->slot].history == VIEW_UNSEEN && (m->link || m->redial.link))
            return true;
    }
    return false;
}

bool mesh_lacks_link(const struct peers *p, const struct member *m)
{
    return !m->link && m->peer.state == PEER_LIVE && !view_hears(&p->view, m->slot);
}

/* A link is also missing for a moment when a gateway starts or stops, which deserves no warning. */
static void log_missing_link(struct peers *p, struct member *m)
{
    if (!mesh_lacks_link(p, m))
        m->lacks_link_since_ms = 0;
    else if (m->lacks_link_since_ms == 0)
        m->lacks_link_since_ms = p->view.clock_ms;
    else if (p->view.clock_ms - m->lacks_link_since_ms > view_timeout_ms(&p->view) &&
             log_allowed(now_ms(p) * 1000, &m->missing_log.last_us, &m->missing_log.suppressed))
        log_line(&p->gate->log, LOG_WARN,
                 "event=peer_link_missing host=%s port=%u text=\"only other gateways reach this gateway, and "
                 "published messages %s; check the firewall\"",
                 m->peer.host, m->peer.redis_port,
                 m->detour.state == DETOUR_OPEN ? "take a detour through one of them" : "do not reach it");
}

void mesh_tick(struct peers *p)
{
    peer_links_tick(&p->links);
    for (uint32_t i = p->count; i-- > 0;) {
        struct member *m = p->members[i];
        if (m == &p->self)
            continue;
        bool may_serve = p->stranded && p->view.members[m->slot].history == VIEW_SEEN;
        if (m->peer.state != PEER_UNREACHABLE ||
            may_serve) /* To forget it would attract the clients again. */
            m->noticed_ms = now_ms(p);
        if (m->link && is_cut_off(p, &m->registration))
            link_close(m->link, "a fault rule cuts the link");
        else if (m->link && !view_hears(&p->view, m->slot) &&
                 now_ms(p) - m->linked_ms > view_timeout_ms(&p->view))
            link_close(m->link, "the peer is silent");
        detour_tick(p, m);
        log_missing_link(p, m);
        if (!m->link && now_ms(p) - m->noticed_ms > FORGET_MS)
            remove_member(p, m);
        else
            dial_if_due(p, m);
    }
}

/* ---- Events of links ---- */

static bool has_same_rights(const struct identity *a, const struct identity *b)
{
    return (a->role >= IDENTITY_WRITER) == (b->role >= IDENTITY_WRITER) && strcmp(a->prefix, b->prefix) == 0;
}

/* When two gateways dial each other at the same time, both keep the link that the lower instance dialled. */
static bool is_preferred(const struct peers *p, const struct member *m, const struct link *l)
{
    return link_was_dialled(l) == (p->self.registration.instance < m->registration.instance);
}

static bool keeps_its_link(const struct peers *p, const struct member *m, const struct link *l,
                           const struct registration *r)
{
    const struct identity *who = link_identity(l);
    if (!m->link || link_is_closing(m->link))
        return false;
    if (who && !has_same_rights(who, &m->peer.who))
        return true;
    if (r->instance != m->registration.instance)
        return r->started_ms < m->registration.started_ms;
    return is_preferred(p, m, m->link) && !is_preferred(p, m, l);
}

static void on_established(struct link *l, const struct registration *r)
{
    struct peers *p = peers_of(l);
    struct member *m = member_with_id(p, r);
    const struct identity *who = link_identity(l);
    view_advance(&p->view, now_ms(p));
    link_set_owner(l, NULL);
    if (m && m->redial.link == l)
        m->redial.link = NULL;
    if (m == &p->self || is_cut_off(p, r) || (m && keeps_its_link(p, m, l, r))) {
        if (m && m->link && m->registration.instance != r->instance)
            mesh_report_duplicate(p, m, r->redis_port);
        link_close(l, "the link is not needed");
        return;
    }
    if (m && m->registration.instance != r->instance) {
        remove_member(p, m);
        m = NULL;
    }
    if (!m && !(m = add_member(p, r))) {
        link_close(l, "there is no room for the gateway");
        peers_refresh(p);
        return;
    }
    abandon(&m->link, "another link replaces this one");
    m->link = l;
    m->detour.state = DETOUR_CLOSED;
    m->linked_ms = now_ms(p);
    m->peer.who = who ? *who : (struct identity){0};
    link_set_owner(l, m);
    if (who &&
        !has_same_rights(who, &p->self.peer.who)) /* The certificate counts, not the gateway's own claim. */
        p->view.members[m->slot].substitute = false;
    peers_link_established(p, m);
}

static void on_traffic(struct link *l)
{
    struct peers *p = peers_of(l);
    const struct member *m = link_owner(l);
    view_advance(&p->view, now_ms(p));
    view_traffic_received(&p->view, m->slot);
}

static void on_received(struct link *l, struct frame frame)
{
    peers_frame_received(peers_of(l), link_owner(l), frame);
}

static void on_closed(struct link *l, enum link_end end, const char *reason)
{
    struct peers *p = peers_of(l);
    struct member *m = link_owner(l);
    if (p->phase == PEERS_CLOSED)
        return;
    if (end == LINK_REJECTED) {
        p->counters.links_rejected++;
        log_rated(&p->gate->log, &p->rejection_rate, now_ms(p) * 1000, LOG_WARN,
                  "event=peer_rejected address=%s reason=\"%s\"", link_address(l), reason);
    }
    if (!m)
        return;
    view_advance(&p->view, now_ms(p));
    if (m->link == l)
        link_broke(p, m, reason);
    else
        dial_failed(p, m, end);
    if (end == LINK_REJECTED)
        m->redial.due_ms = now_ms(p) + REDIAL_ENDED_MS;
    dial_if_due(p, m);
    peers_refresh(p);
}

const struct link_calls MESH_LINK_CALLS = {on_established, on_traffic, on_received, on_closed};
