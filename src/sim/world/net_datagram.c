/* Simulated datagrams, which may be lost, duplicated and reordered. */
#include <stdlib.h>

#include "sim/world/internal.h"

#define REORDER_MAX_US UINT64_C(50000)

struct datagram {
    struct sim_timer timer;
    uint64_t id;
    uint32_t from;
    struct addr from_addr;
    struct addr to;
    size_t len;
    uint8_t data[];
};

static void fire_datagram(struct sim *s, struct sim_timer *t)
{
    struct datagram *d = (struct datagram *)t;
    struct process *p = d->id > s->net.last_expired ? process_at(s, &d->to) : NULL;
    const struct sim_service *cost = &s->config.service;
    if (p && process_defers(s, p->index, t, cost->message_ns + cost->socket_ns))
        return;
    struct sim_event fate = {
        .type = SIM_MESSAGE_DROPPED, .party = d->from, .peer = p ? p->index : 0, .id = d->id};
    if (!p || net_is_cut(s, d->from, p->index)) {
        s->tally.counts[TALLY_CUT_DATAGRAM] += p != NULL;
        fate.text = p ? "link is cut" : "node is down";
        observe(s, fate);
    } else {
        struct message m;
        arena_reset(&s->arena);
        KV_ASSERT(wire_decode_datagram(bytes_of(d->data, d->len), &s->arena, &m) == KV_OK);
        struct event in = {.type = EV_DATAGRAM};
        in.datagram.from = d->from_addr;
        in.datagram.message = &m;
        in.datagram.bytes = (uint32_t)d->len;
        sim_note(s, m.type, d->len);
        fate.type = SIM_MESSAGE_DELIVERED;
        fate.message = &m;
        observe(s, fate);
        process_step(s, p, &in);
        message_release(&m);
    }
    free(d);
}

/* Gives a datagram its id. The receiver is looked up by address, because it may be down. */
static struct sim_event announce_datagram(struct sim *s, uint32_t from, const struct addr *to,
                                          const struct message *m)
{
    struct sim_event sent = {
        .type = SIM_MESSAGE_SENT, .party = from, .id = ++s->net.next_message, .message = m};
    for (uint32_t i = 1; s->observation && i <= s->config.nodes; i++)
        if (addr_eq(&s->processes[i].setup.addr, to))
            sent.peer = i;
    observe(s, sent);
    return sent;
}

static void send_datagram(struct sim *s, uint32_t from, const struct addr *to, const struct message *m,
                          struct bytes bytes, uint64_t at_us)
{
    struct datagram *d = sim_must(calloc(1, sizeof *d + bytes.len));
    d->timer.fire = fire_datagram;
    d->id = announce_datagram(s, from, to, m).id;
    d->from = from;
    d->from_addr = s->processes[from].setup.addr;
    d->to = *to;
    d->len = bytes.len;
    memcpy(d->data, bytes.data, bytes.len);
    sim_schedule(s, &d->timer, at_us);
    (void)net_interfere(s, &d->timer, d->id);
}

/* When a datagram sent now arrives; overtaking is counted. */
static uint64_t arrival_us(struct sim *s, uint32_t from, uint32_t to)
{
    uint64_t at = s->now_us + net_delay_us(s, from, to);
    if (net_chance(s, s->net.links[net_link_index(s, from, to)].reorder_percent))
        at += sim_between(s, 1000, REORDER_MAX_US);
    uint64_t *latest_us = &s->net.arrives_us[net_link_index(s, from, to)];
    if (at < *latest_us)
        s->tally.counts[TALLY_REORDERED]++;
    else
        *latest_us = at;
    return at;
}

void net_datagram(struct sim *s, uint32_t from, const struct addr *to, const struct message *m)
{
    const struct process *p = process_at(s, to);
    uint32_t index = p ? p->index : from;
    const struct sim_service *cost = &s->config.service;
    uint64_t after_us = thread_owes(s, &s->processes[from].loop, cost->message_ns + cost->socket_ns);
    const struct sim_link *l = &s->net.links[net_link_index(s, from, index)];
    if (net_chance(s, l->loss_percent)) {
        s->tally.counts[TALLY_LOST]++;
        struct sim_event fate = announce_datagram(s, from, to, m);
        fate.type = SIM_MESSAGE_DROPPED;
        fate.text = "packet loss";
        observe(s, fate);
        return;
    }
    struct buf bytes = {0};
    net_encode(m, &bytes);
    KV_ASSERT(bytes.len <= DATAGRAM_MAX_BYTES);
    s->net.sent[from].datagrams++;
    s->net.sent[from].datagram_bytes += bytes.len;
    send_datagram(s, from, to, m, buf_bytes(&bytes), after_us + arrival_us(s, from, index));
    if (net_chance(s, l->duplicate_percent)) {
        s->tally.counts[TALLY_DUPLICATED]++;
        send_datagram(s, from, to, m, buf_bytes(&bytes), after_us + arrival_us(s, from, index));
    }
    buf_deinit(&bytes);
}

void net_expire_datagrams(struct sim *s)
{
    s->net.last_expired = s->net.next_message;
}
