/* The network: links between nodes (0: all clients), and connections that keep their order.
 * A message is bytes from the moment it is sent. */
#include <stdlib.h>

#include "sim/check/acks.h"
#include "sim/world/internal.h"

#define TAIL_MIN_US UINT64_C(2000)
#define TAIL_MAX_US UINT64_C(1000000)

enum { TOWARDS_DIALLER = 0, TOWARDS_ACCEPTOR = 1 };

struct packet {
    struct sim_timer timer;
    struct list held;
    struct sim_conn *conn;
    int to;
    uint64_t id;
    struct frame partial; /* If it has bytes, the packet is only a notice of that frame's progress. */
    enum receiving progress;
    struct bundle *bundle; /* If it is set, it holds the messages instead of `data`. */
    size_t len;            /* 0 without a bundle: the other end has closed */
    uint8_t data[];
};

/* A process hears a little later that a connection which it closed itself is gone. */
struct own_close {
    struct sim_timer timer;
    struct sim_conn *conn;
    int end;
};

/* One for all clients, and one for each node. */
static size_t places(const struct sim *s)
{
    return s->config.nodes + 1;
}

size_t net_link_index(const struct sim *s, uint32_t from, uint32_t to)
{
    return from * places(s) + to;
}

void net_init(struct sim *s)
{
    s->net.links = sim_must(calloc(places(s) * places(s), sizeof *s->net.links));
    s->net.arrives_us = sim_must(calloc(places(s) * places(s), sizeof *s->net.arrives_us));
    list_init(&s->net.conns);
    list_init(&s->net.bundles);
    map_init(&s->net.by_id);
    bandwidth_init(&s->net.bandwidth);
}

void net_deinit(struct sim *s)
{
    list_each_safe (it, &s->net.conns) {
        struct sim_conn *c = container_of(it, struct sim_conn, link);
        for (int i = 0; i < 2; i++)
            list_each_safe (packet, &c->ends[i].held)
                free(container_of(packet, struct packet, held));
        map_deinit(&c->asked[0]);
        map_deinit(&c->asked[1]);
        free(c);
    }
    list_each_safe (it, &s->net.bundles)
        bundle_destroy(container_of(it, struct bundle, link));
    map_deinit(&s->net.by_id);
    bandwidth_deinit(&s->net.bandwidth);
    free(s->net.links);
    free(s->net.arrives_us);
}

bool net_is_cut(const struct sim *s, uint32_t from, uint32_t to)
{
    return s->net.links[net_link_index(s, from, to)].cut;
}

bool net_stalls(const struct sim *s, uint32_t from, uint32_t to)
{
    const struct sim_link *l = &s->net.links[net_link_index(s, from, to)];
    return l->cut || l->clogged;
}

struct sim_link *sim_link(struct sim *s, uint32_t from, uint32_t to)
{
    return &s->net.links[net_link_index(s, from, to)];
}

void sim_cut(struct sim *s, uint32_t from, uint32_t to, bool cut)
{
    s->net.links[net_link_index(s, from, to)].cut = cut;
}

void sim_heal(struct sim *s)
{
    memset(s->net.links, 0, places(s) * places(s) * sizeof *s->net.links);
}

bool net_chance(struct sim *s, uint32_t percent)
{
    return percent && prng_below(&s->prng, 100) < percent;
}

/* The tail is Pareto's with exponent 1, between 2 ms and TAIL_MAX_US: half are below 4 ms, one in 500 a
 * second. */
uint64_t net_delay_us(struct sim *s, uint32_t from, uint32_t to)
{
    const struct sim_link *l = &s->net.links[net_link_index(s, from, to)];
    uint64_t us = l->delay_max_us ? sim_between(s, l->delay_min_us, l->delay_max_us)
                                  : sim_between(s, s->config.delay_min_us, s->config.delay_max_us);
    if (!l->delay_max_us && !net_chance(s, l->tail_percent))
        return us;
    s->tally.counts[TALLY_DELAYED]++;
    if (!l->delay_max_us)
        us += TAIL_MAX_US / (1 + prng_below(&s->prng, TAIL_MAX_US / TAIL_MIN_US));
    return us;
}

/* Applies config.extra_delay_us to a scheduled message. Returns false if the message was dropped, and `t` freed. */
bool net_interfere(struct sim *s, struct sim_timer *t, uint64_t id)
{
    uint64_t extra_us = s->config.extra_delay_us ? s->config.extra_delay_us(id, s->config.observer.arg) : 0;
    if (extra_us == SIM_DROP) {
        sim_cancel(s, t);
        free(t);
    } else if (extra_us) {
        sim_schedule(s, t, t->at.at + extra_us);
    }
    return extra_us != SIM_DROP;
}

/* ---- bytes ---- */

/* Header, body and payloads in one run. A message that cannot be encoded is a bug of its sender. */
void net_encode(const struct message *m, struct buf *out)
{
    struct wire_frame frame;
    KV_ASSERT(wire_encode(m, out, &frame) == KV_OK);
    for (uint32_t i = 0; i < frame.payload_count; i++)
        KV_ASSERT(buf_append(out, blob_bytes(frame.payloads[i])) == KV_OK);
}

/* Returns the number of messages. */
static uint32_t decode(struct sim *s, struct bytes frames, struct message out[STEP_EVENTS_MAX])
{
    uint32_t count = 0;
    arena_reset(&s->arena);
    while (frames.len) {
        struct wire_header h;
        KV_ASSERT(frames.len >= WIRE_HEADER_BYTES);
        KV_ASSERT(wire_decode_header(frames.data, VALUE_MAX_CEILING_BYTES + FRAME_EXTRA_MAX_BYTES, &h) ==
                  KV_OK);
        size_t len = WIRE_HEADER_BYTES + (size_t)h.body_size + wire_payload_bytes(&h);
        KV_ASSERT(len <= frames.len);
        struct bytes body = bytes_of(frames.data + WIRE_HEADER_BYTES, h.body_size);
        struct blob *payload = blob_copy(bytes_of(body.data + body.len, wire_payload_bytes(&h)));
        uint32_t first = count;
        do {
            struct bytes one = batch_next(&h, &body);
            KV_ASSERT(wire_decode(&h, one, payload, VALUE_MAX_CEILING_BYTES, &s->arena, &out[count]) ==
                      KV_OK);
        } while (++count < STEP_EVENTS_MAX && body.len);
        blob_unref(payload);
        bool asks = out[first].type == MSG_READ || out[first].type == MSG_WRITE;
        s->tally.counts[asks ? TALLY_BATCH_REQUESTS : TALLY_BATCH_REPLIES] += count - first > 1;
        frames = bytes_of(frames.data + len, frames.len - len);
    }
    return count;
}

/* ---- what it costs ---- */

/* A socket that is read or written costs once a turn. */
static uint64_t socket_cost_ns(const struct sim *s, const struct end *e, uint64_t *last_turn)
{
    uint64_t turn = s->processes[e->node].loop.turns + 1;
    bool again = *last_turn == turn;
    *last_turn = turn;
    return s->config.service.message_ns + (again ? 0 : s->config.service.socket_ns);
}

static uint64_t arrival_cost_ns(const struct sim *s, struct end *e)
{
    bool taken_up = s->processes[e->node].loop.firing; /* it has been paid */
    return e->node && !taken_up ? socket_cost_ns(s, e, &e->read_turn) : 0;
}

/* In µs from now it has left. */
static uint64_t send_cost_us(struct sim *s, struct end *e)
{
    if (!e->node)
        return 0;
    return thread_owes(s, &s->processes[e->node].loop, socket_cost_ns(s, e, &e->written_turn));
}

/* ---- connections ---- */

static uint32_t party_of(const struct end *e)
{
    return e->node ? e->node : e->party;
}

static uint32_t message_count(const struct packet *p)
{
    return p->bundle ? p->bundle->count : p->len != 0;
}

/* `m` has all messages of the packet, or is NULL. */
static void observe_packet(struct sim *s, enum sim_event_type type, const struct packet *p,
                           const struct message *m)
{
    for (uint32_t i = 0; s->observation && i < message_count(p); i++)
        observe(s, (struct sim_event){.type = type,
                                      .party = party_of(&p->conn->ends[1 - p->to]),
                                      .peer = party_of(&p->conn->ends[p->to]),
                                      .id = p->bundle ? p->bundle->ids[i] : p->id,
                                      .message = m ? &m[i] : NULL,
                                      .text = type == SIM_MESSAGE_DROPPED ? "connection closed" : NULL});
}

static bool end_lives(const struct sim *s, const struct end *e)
{
    if (!e->open)
        return false;
    return e->node == 0 || (s->processes[e->node].node && s->processes[e->node].serial == e->serial);
}

static void lost(struct sim *s, struct sim_conn *c, int end)
{
    if (c->ends[end].node)
        process_conn_lost(s, c, end);
    else if (c->ends[end].kv)
        sim_kv_conn_lost(s, c);
    else
        caller_conn_lost(s, c);
}

static void fire_own_close(struct sim *s, struct sim_timer *t)
{
    struct own_close *o = (struct own_close *)t;
    const struct end *e = &o->conn->ends[o->end];
    if (process_defers(s, e->node, t, 0))
        return;
    if (s->processes[e->node].node && s->processes[e->node].serial == e->serial)
        lost(s, o->conn, o->end);
    free(o);
}

/* Not at once: the process is in the middle of a step, or paused. */
static void lost_soon(struct sim *s, struct sim_conn *c, int end)
{
    struct own_close *o = sim_must(calloc(1, sizeof *o));
    o->timer.fire = fire_own_close;
    o->conn = c;
    o->end = end;
    sim_schedule(s, &o->timer, s->now_us + 1);
}

static void notify(struct sim *s, const struct packet *p)
{
    const struct end *e = &p->conn->ends[p->to];
    struct endpoint from = p->to == TOWARDS_DIALLER ? to_peer(e->member) : to_conn(p->conn->id);
    if (e->node)
        process_step(s, &s->processes[e->node],
                     &(struct event){.type = EV_RECEIVING, .receiving = {from, p->progress}});
    else if (e->kv)
        sim_kv_receiving(p->conn, &p->partial);
}

/* As in the shells, the remaining messages are dropped if the receiver closes the connection. */
static void deliver(struct sim *s, const struct packet *p)
{
    struct sim_conn *c = p->conn;
    struct end *e = &c->ends[p->to];
    struct endpoint from = p->to == TOWARDS_DIALLER ? to_peer(e->member) : to_conn(c->id);
    struct message messages[STEP_EVENTS_MAX];
    struct event events[STEP_EVENTS_MAX];
    uint32_t count =
        decode(s, p->bundle ? buf_bytes(&p->bundle->frames) : bytes_of(p->data, p->len), messages);
    KV_ASSERT(count == message_count(p));
    if (p->bundle) {
        bundle_check(p->bundle, messages);
        e->sends_batches |= p->bundle->has_batch;
    }
    observe_packet(s, SIM_MESSAGE_DELIVERED, p, messages);
    for (uint32_t i = 0; i < count; i++) {
        acks_delivered(s, party_of(&c->ends[1 - p->to]), party_of(e), &messages[i]);
        sim_note(s, messages[i].type, messages[i].id);
        events[i] = (struct event){.type = EV_MESSAGE, .message = {.from = from, .message = &messages[i]}};
    }
    for (uint32_t done = 0; done < count && end_lives(s, e);) {
        if (e->node)
            done += process_step_many(s, &s->processes[e->node], events + done, count - done);
        else
            (e->kv ? sim_kv_message : caller_message)(s, c, &messages[done++]);
    }
    while (count > 0)
        message_release(&messages[--count]);
}

static void arrive(struct sim *s, struct packet *p)
{
    struct end *e = &p->conn->ends[p->to];
    sim_note(s, p->conn->id * 2 + (uint64_t)p->to, p->len);
    if (e->bundle == p->bundle)
        e->bundle = NULL;
    if (!end_lives(s, e)) {
        observe_packet(s, SIM_MESSAGE_DROPPED, p, NULL);
    } else if (p->partial.bytes) {
        notify(s, p);
    } else if (message_count(p)) {
        deliver(s, p);
    } else {
        e->open = false;
        lost(s, p->conn, p->to);
    }
    if (p->bundle)
        bundle_destroy(p->bundle);
    free(p);
}

/* Both ends learn it at once: what TCP would find out by itself, each in its time. */
static void break_off(struct sim *s, struct sim_conn *c)
{
    s->tally.counts[TALLY_STREAM_BROKEN]++;
    for (int i = 0; i < 2; i++) {
        bool lives = end_lives(s, &c->ends[i]);
        c->ends[i].open = false;
        if (!lives)
            continue;
        if (c->ends[i].node)
            lost_soon(s, c, i);
        else
            lost(s, c, i);
    }
}

void sim_disconnect_clients(struct sim *s, uint32_t node)
{
    list_each (it, &s->net.conns) {
        struct sim_conn *c = container_of(it, struct sim_conn, link);
        if (!c->ends[0].node && c->ends[0].open && c->ends[1].node == node)
            break_off(s, c);
    }
}

struct look {
    struct sim_timer timer;
    struct sim_conn *conn;
    int to;
};

static void look_again(struct sim *s, struct sim_conn *c, int to);

/* What a cut link holds back goes on in order once it is healed. */
static void fire_look(struct sim *s, struct sim_timer *t)
{
    struct look *l = (struct look *)t;
    struct sim_conn *c = l->conn;
    int to = l->to;
    struct end *e = &c->ends[to];
    if (process_defers(s, e->node, t, 0))
        return;
    free(l);
    uint32_t from = end_place(&c->ends[1 - to]);
    if (net_stalls(s, from, end_place(e))) {
        if (s->now_us - e->held_since_us > SIM_HOLD_LIMIT_US && !sim_link(s, from, end_place(e))->patient)
            break_off(s, c);
        if (end_lives(s, e))
            look_again(s, c, to);
        return;
    }
    struct list held; /* an arrival may end this process, or this very run of packets */
    list_init(&held);
    list_each_safe (it, &e->held) {
        list_remove(it);
        list_push_back(&held, it);
    }
    list_each_safe (it, &held)
        arrive(s, container_of(it, struct packet, held));
}

static void look_again(struct sim *s, struct sim_conn *c, int to)
{
    struct look *l = sim_must(calloc(1, sizeof *l));
    l->timer.fire = fire_look;
    l->conn = c;
    l->to = to;
    sim_schedule(s, &l->timer, s->now_us + SIM_HOLD_LOOK_US);
}

static bool client_defers(struct sim *s, const struct end *e, struct packet *p)
{
    struct wire_header h = {0}; /* of a closed connection there is none */
    if (!e->kv || !e->open)
        return false;
    if (p->len)
        (void)wire_decode_header(p->data, VALUE_MAX_CEILING_BYTES + FRAME_EXTRA_MAX_BYTES, &h);
    return sim_kv_defers(s, e->kv, &p->timer, h.type);
}

static void fire_packet(struct sim *s, struct sim_timer *t)
{
    struct packet *p = (struct packet *)t;
    struct end *e = &p->conn->ends[p->to];
    uint32_t from = end_place(&p->conn->ends[1 - p->to]);
    if (process_defers(s, e->node, t, arrival_cost_ns(s, e)) || client_defers(s, e, p))
        return;
    if (list_empty(&e->held) && !net_stalls(s, from, end_place(e))) {
        arrive(s, p);
        return;
    }
    s->tally.counts[net_is_cut(s, from, end_place(e)) ? TALLY_CUT_STREAM : TALLY_CLOGGED]++;
    if (list_empty(&e->held)) {
        e->held_since_us = s->now_us;
        look_again(s, p->conn, p->to);
    }
    list_push_back(&e->held, &p->held);
    observe_packet(s, SIM_MESSAGE_HELD, p, NULL);
}

uint64_t net_transmitted(struct sim *s, struct sim_timer *packet, uint64_t after_us)
{
    const struct packet *p = (struct packet *)packet;
    struct end *e = &p->conn->ends[p->to];
    uint64_t at = s->now_us + after_us + net_delay_us(s, p->conn->ends[1 - p->to].node, e->node);
    e->last_us = at > e->last_us ? at : e->last_us;
    sim_schedule(s, packet, e->last_us);
    return e->last_us;
}

void net_notice(struct sim *s, struct sim_conn *c, int to, const struct frame *frame, enum receiving what)
{
    struct packet *p = sim_must(calloc(1, sizeof *p));
    *p = (struct packet){.timer.fire = fire_packet, .conn = c, .to = to, .partial = *frame, .progress = what};
    net_transmitted(s, &p->timer, 0);
}

/* They leave `after_us` from now, or when the link has time for them. `m` is NULL for the end of the stream. */
static struct packet *send_bytes(struct sim *s, struct sim_conn *c, int to, const struct message *m,
                                 struct bytes bytes, uint64_t after_us)
{
    struct packet *p = sim_must(calloc(1, sizeof *p + bytes.len));
    p->timer.fire = fire_packet;
    p->conn = c;
    p->to = to;
    p->id = ++s->net.next_message;
    p->len = bytes.len;
    c->ends[to].bundle = NULL; /* No later message may overtake this packet. */
    if (bytes.len)
        memcpy(p->data, bytes.data, bytes.len);
    struct frame frame = {&p->timer, m ? m->id : 0, (uint32_t)bytes.len, m ? m->type : MSG_NONE};
    if (!bandwidth_carries(s, c, to, frame))
        net_transmitted(s, &p->timer, after_us);
    return p;
}

struct sim_conn *net_connect(struct sim *s, struct end dialler, uint32_t to)
{
    struct sim_conn *c = sim_must(calloc(1, sizeof *c));
    c->id = ++s->net.next_conn;
    c->ends[TOWARDS_DIALLER] = dialler;
    c->ends[TOWARDS_ACCEPTOR] = (struct end){.node = to, .serial = s->processes[to].serial};
    for (int i = 0; i < 2; i++) {
        c->ends[i].open = true;
        list_init(&c->ends[i].held);
    }
    list_push_back(&s->net.conns, &c->link);
    KV_ASSERT(map_set(&s->net.by_id, c->id, c) == KV_OK);
    return c;
}

struct sim_conn *net_find(struct sim *s, uint64_t id)
{
    return map_get(&s->net.by_id, id);
}

/* What a node says of the time never goes back: clients mint from it. */
static void watch_clock(struct sim *s, uint32_t node, uint64_t hlc)
{
    struct process *p = &s->processes[node];
    if (!node)
        return;
    if (hlc < p->said_hlc && !s->backwards)
        s->backwards = node;
    p->said_hlc = hlc;
    p->ever_said_hlc = hlc > p->ever_said_hlc ? hlc : p->ever_said_hlc;
}

/* A strict put reads and writes under one id, and a home may answer the read after the write. */
static uint64_t question_of(const struct message *m)
{
    return m->type == MSG_WRITE || m->type == MSG_WRITE_ACK ? ~m->id : m->id;
}

/* A node serves only its own epoch, and refuses requests under another one: the proof of ring/next.c rests on
 * it. */
static void watch_epochs(struct sim *s, struct sim_conn *c, int from, const struct message *m)
{
    int status = KV_OK;
    switch (m->type) {
    case MSG_WRITE:
    case MSG_READ:
    case MSG_RANGE:
        /* Asked again under the next ring, before the answer came, it is the first question that is answered. */
        if (!map_get(&c->asked[from], question_of(m)))
            KV_ASSERT(map_set(&c->asked[from], question_of(m), (void *)(uintptr_t)(m->ring_epoch + 1)) ==
                      KV_OK);
        return;
    case MSG_WRITE_ACK: status = m->write_ack.status; break;
    case MSG_READ_REPLY: status = m->read_reply.status; break;
    case MSG_RANGE_PAGE: status = m->range_page.status; break;
    default: return;
    }
    uint64_t asked = (uint64_t)(uintptr_t)map_remove(&c->asked[1 - from], question_of(m));
    if (asked && status == KV_OK && asked != m->ring_epoch + 1 && !s->crossed)
        s->crossed = c->ends[from].node;
}

static bool is_filtered(struct sim *s, uint32_t from, uint32_t to, const struct message *m)
{
    if (!s->net.drops || !from || !to || !s->net.drops(from, to, m, s->net.drops_arg))
        return false;
    uint64_t id = ++s->net.next_message;
    observe(s,
            (struct sim_event){.type = SIM_MESSAGE_SENT, .party = from, .peer = to, .id = id, .message = m});
    observe(s, (struct sim_event){
                   .type = SIM_MESSAGE_DROPPED, .party = from, .peer = to, .id = id, .text = "message loss"});
    return true;
}

/* A message joins the last bundle until that bundle arrives, so bundles grow on slow links and before paused receivers. */
static void send_bundled(struct sim *s, struct sim_conn *c, int from, const struct message *m)
{
    struct end *sender = &c->ends[from], *receiver = &c->ends[1 - from];
    if (!receiver->bundle || receiver->bundle->count == STEP_EVENTS_MAX) {
        struct packet *p = send_bytes(s, c, 1 - from, m, (struct bytes){NULL, 0}, 0);
        receiver->bundle = p->bundle = sim_must(calloc(1, sizeof *p->bundle));
        list_push_back(&s->net.bundles, &p->bundle->link);
    }
    struct sim_event sent = {.type = SIM_MESSAGE_SENT,
                             .party = party_of(sender),
                             .peer = party_of(receiver),
                             .id = ++s->net.next_message,
                             .message = m};
    bundle_add(receiver->bundle, sent.id, m, sender->sends_batches);
    observe(s, sent);
}

void net_send(struct sim *s, struct sim_conn *c, int from, const struct message *m)
{
    if (!end_lives(s, &c->ends[from]) || is_filtered(s, c->ends[from].node, c->ends[1 - from].node, m))
        return;
    watch_clock(s, c->ends[from].node, m->hlc);
    watch_epochs(s, c, from, m);
    if (s->config.batching && batch_takes(m)) {
        send_bundled(s, c, from, m);
        return;
    }
    struct buf bytes = {0};
    net_encode(m, &bytes);
    struct sim_usage *sent = &s->net.sent[c->ends[from].node];
    sent->messages++;
    sent->message_bytes += bytes.len;
    struct packet *p = send_bytes(s, c, 1 - from, m, buf_bytes(&bytes), send_cost_us(s, &c->ends[from]));
    observe_packet(s, SIM_MESSAGE_SENT, p, m);
    if (heap_contains(&p->timer.at) && net_interfere(s, &p->timer, p->id))
        c->ends[1 - from].last_us = p->timer.at.at;
    buf_deinit(&bytes);
}

void net_close(struct sim *s, struct sim_conn *c, int from)
{
    if (!end_lives(s, &c->ends[from]))
        return;
    c->ends[from].open = false;
    send_bytes(s, c, 1 - from, NULL, (struct bytes){NULL, 0}, 0);
    if (c->ends[from].node)
        lost_soon(s, c, from);
}

void net_process_gone(struct sim *s, uint32_t node, uint64_t serial)
{
    list_each (it, &s->net.conns) {
        struct sim_conn *c = container_of(it, struct sim_conn, link);
        for (int i = 0; i < 2; i++) {
            if (c->ends[i].node != node || c->ends[i].serial != serial || !c->ends[i].open)
                continue;
            c->ends[i].open = false;
            send_bytes(s, c, 1 - i, NULL, (struct bytes){NULL, 0}, 0);
        }
    }
}
