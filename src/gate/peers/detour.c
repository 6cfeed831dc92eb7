#include "gate/peers/detour.h"

#include "base/assert.h"
#include "gate/peers/mesh.h"
#include "kv_error.h"

#define OPENING_MS   1000u
#define REPORT_BYTES (64u << 10) /* This must be well below the queue length at which publishers wait. */

static struct member *find_substitute(const struct peers *p, uint64_t instance)
{
    for (uint32_t i = 0; i < p->count; i++)
        if (p->members[i]->registration.instance == instance && p->members[i]->peer.substitute)
            return p->members[i];
    return NULL;
}

/* ---- Sending ---- */

/* A message that cannot be sent counts too, so that the other end notices the gap. */
int detour_send(struct peers *p, struct member *m, uint8_t type, const struct bytes *parts,
                uint32_t part_count)
{
    struct detour *d = &m->detour;
    struct detour_header header = {.from = p->self.registration.instance,
                                   .to = m->registration.instance,
                                   .number = d->number,
                                   .sent = d->sent,
                                   .received = d->received,
                                   .type = type};
    uint8_t encoded[DETOUR_HEADER_BYTES];
    struct bytes all[1 + PEERS_PARTS_MAX] = {detour_header_encode(&header, encoded)};
    KV_ASSERT(d->state != DETOUR_CLOSED && part_count <= PEERS_PARTS_MAX);
    for (uint32_t i = 0; i < part_count; i++) {
        all[1 + i] = parts[i];
        d->sent += parts[i].len;
    }
    d->reported = d->received;
    d->sent_ms = p->view.clock_ms;
    struct member *via = find_substitute(p, d->via);
    return via ? peers_send_frame(p, via, FRAME_DETOUR, all, 1 + part_count) : KV_E_UNAVAILABLE;
}

static void report(struct peers *p, struct member *m)
{
    (void)detour_send(p, m, DETOUR_REPORT, NULL, 0);
}

/* ---- Opening and closing ---- */

static void begin(const struct peers *p, struct member *m, const struct member *via, uint64_t number)
{
    m->detour = (struct detour){.state = DETOUR_OPENING,
                                .number = number,
                                .via = via->registration.instance,
                                .heard_ms = p->view.clock_ms};
}

static void request(struct peers *p, struct member *m)
{
    const struct member *candidates[PEERS_MAX];
    uint32_t count = 0;
    for (uint32_t i = 0; i < p->count; i++)
        if (p->members[i]->link && view_vouches(&p->view, p->members[i]->slot, m->slot))
            candidates[count++] = p->members[i];
    if (count == 0)
        return;
    /* The clock makes the number grow even if this gateway has forgotten the member meanwhile. */
    begin(p, m, candidates[m->detour_attempts++ % count], p->view.clock_ms);
    (void)detour_send(p, m, DETOUR_REQUEST, NULL, 0);
}

static bool has_failed(const struct peers *p, const struct member *m)
{
    const struct detour *d = &m->detour;
    const struct member *via = find_substitute(p, d->via);
    uint32_t patience_ms = d->state == DETOUR_OPENING ? OPENING_MS : view_timeout_ms(&p->view);
    return !via || !via->link || m->peer.state == PEER_UNREACHABLE ||
           p->view.clock_ms - d->heard_ms > patience_ms;
}

void detour_tick(struct peers *p, struct member *m)
{
    struct detour *d = &m->detour;
    if (d->state != DETOUR_CLOSED && has_failed(p, m))
        d->state = DETOUR_CLOSED;
    if (d->state == DETOUR_OPEN && p->view.clock_ms - d->sent_ms >= view_interval_ms(&p->view))
        report(p, m);
    if (d->state == DETOUR_CLOSED && mesh_lacks_link(p, m) &&
        p->self.registration.instance < m->registration.instance)
        request(p, m);
}

/* ---- Receiving ---- */

static void receive(struct peers *p, struct member *m, const struct member *via,
                    const struct detour_header *header, struct bytes message)
{
    struct detour *d = &m->detour;
    if (header->type == DETOUR_REQUEST && header->number > d->number) {
        begin(p, m, via, header->number);
        report(p, m);
    }
    if (d->state == DETOUR_CLOSED || header->number != d->number)
        return;
    if (header->sent != d->received || header->received > d->sent) {
        d->state = DETOUR_CLOSED;
        peers_refresh(p);
        return;
    }
    d->heard_ms = p->view.clock_ms;
    d->acknowledged = header->received;
    d->received += message.len;
    if (d->state == DETOUR_OPENING) {
        d->state = DETOUR_OPEN;
        m->peer.who = via->peer.who; /* The third gateway has checked that the rights are the same. */
        peers_link_established(p, m);
    }
    if (d->received - d->reported >= REPORT_BYTES)
        report(p, m);
    if (header->type >= FRAME_FIRST_MESSAGE)
        peers_deliver(p, m, (struct frame){header->type, message});
}

void detour_frame_received(struct peers *p, struct member *neighbour, struct bytes body)
{
    struct detour_header header;
    struct bytes message = body;
    if (!neighbour->peer.substitute || !detour_header_take(&message, &header))
        return;
    struct member *from = find_substitute(p, header.from), *to = find_substitute(p, header.to);
    if (!from || !to || from == to)
        return;
    if (to == &p->self && !from->link)
        receive(p, from, neighbour, &header, message);
    else if (from == neighbour)
        (void)peers_send_frame(p, to, FRAME_DETOUR, &body, 1);
}
