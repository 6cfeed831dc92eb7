/* See bandwidth.h. */
#include <stdlib.h>

#include "base/number.h"
#include "sim/world/internal.h"

#define PIECE_MIN_BYTES 1400u
#define PIECES_PER_S    500u
#define POLL_US         UINT64_C(2000) /* How often the first flow of a queue asks the node for room. */

struct queued_frame {
    struct list link;
    struct frame frame;
};

/* One direction of a connection. Its timer runs while it has frames, unless it waits behind another flow. */
struct flow {
    struct sim_timer timer;
    struct list link, waiting;
    struct sim_conn *conn;
    int to;
    struct list frames;
    uint32_t sent_bytes;   /* Of the first frame, including the piece that is on the link. */
    struct intake *booked; /* Where the first frame has its room, or NULL. */
    uint64_t noticed_us;
};

/* A frame keeps its room until it has arrived. */
struct booking {
    struct sim_timer timer;
    struct intake *intake;
    uint32_t bytes;
};

void bandwidth_init(struct bandwidth *b)
{
    list_init(&b->flows);
    for (uint32_t node = 0; node <= SIM_NODES_MAX; node++) {
        list_init(&b->intakes[node][0].queue);
        list_init(&b->intakes[node][1].queue);
    }
}

void bandwidth_deinit(struct bandwidth *b)
{
    list_each_safe (it, &b->flows) {
        struct flow *f = container_of(it, struct flow, link);
        list_each_safe (queued, &f->frames) {
            struct queued_frame *q = container_of(queued, struct queued_frame, link);
            free(q->frame.packet);
            free(q);
        }
        free(f);
    }
}

static struct sim_link *link_between(struct sim *s, const struct sim_conn *c, int to)
{
    return sim_link(s, c->ends[1 - to].node, c->ends[to].node);
}

static struct queued_frame *first_of(const struct flow *f)
{
    return container_of(f->frames.next, struct queued_frame, link);
}

static void end_booking(struct sim *s, struct sim_timer *t)
{
    struct booking *r = (struct booking *)t;
    (void)s;
    r->intake->bytes -= r->bytes;
    free(r);
}

static void finish_frame(struct sim *s, struct flow *f)
{
    struct queued_frame *q = first_of(f);
    uint64_t arrives_us = net_transmitted(s, q->frame.packet, 0);
    if (f->booked) {
        struct booking *r = sim_must(calloc(1, sizeof *r));
        *r = (struct booking){.timer.fire = end_booking, .intake = f->booked, .bytes = q->frame.bytes};
        sim_schedule(s, &r->timer, arrives_us + 1);
    }
    f->booked = NULL;
    f->sent_bytes = 0;
    list_remove(&q->link);
    free(q);
    if (!list_empty(&f->frames))
        sim_schedule(s, &f->timer, s->now_us);
}

/* Returns false if the first frame has to wait for room. */
static bool admit(struct sim *s, struct flow *f)
{
    const struct frame *frame = &first_of(f)->frame;
    uint32_t receiver = f->conn->ends[f->to].node;
    bool from_member = f->conn->ends[1 - f->to].node != 0;
    if (!receiver || frame->bytes <= TRANSFER_LARGE_BYTES ||
        frame->type != (from_member ? MSG_WRITE : MSG_REQUEST))
        return true;
    struct intake *intake = &s->net.bandwidth.intakes[receiver][from_member];
    const struct node *node = s->processes[receiver].node;
    bool has_waited = list_linked(&f->waiting);
    if (!has_waited)
        list_push_back(&intake->queue, &f->waiting);
    bool is_first = intake->queue.next == &f->waiting;
    if (!is_first || (node && !node_has_room(node, from_member, intake->bytes, frame->bytes))) {
        if (!has_waited)
            net_notice(s, f->conn, f->to, frame, RECEIVING_QUEUED);
        if (is_first)
            sim_schedule(s, &f->timer, s->now_us + POLL_US);
        return false;
    }
    list_remove(&f->waiting);
    intake->bytes += frame->bytes;
    f->booked = intake;
    if (has_waited)
        net_notice(s, f->conn, f->to, frame, RECEIVING_ADMITTED);
    if (!list_empty(&intake->queue))
        sim_schedule(s, &container_of(intake->queue.next, struct flow, waiting)->timer, s->now_us);
    return true;
}

static void fire_flow(struct sim *s, struct sim_timer *t)
{
    struct flow *f = (struct flow *)t;
    if (f->sent_bytes == first_of(f)->frame.bytes) {
        finish_frame(s, f);
        return;
    }
    if (f->sent_bytes == 0 && !admit(s, f))
        return;
    const struct frame *frame = &first_of(f)->frame;
    if (frame->bytes >= TRANSFER_MIN_BYTES && s->now_us >= f->noticed_us + TRANSFER_NOTICE_US) {
        f->noticed_us = s->now_us;
        net_notice(s, f->conn, f->to, frame, RECEIVING_BYTES);
    }
    struct sim_link *l = link_between(s, f->conn, f->to);
    uint32_t piece = (uint32_t)min_u64(frame->bytes - f->sent_bytes,
                                       max_u64(l->bytes_per_s / PIECES_PER_S, PIECE_MIN_BYTES));
    uint64_t takes_us = l->bytes_per_s ? piece * UINT64_C(1000000) / l->bytes_per_s : 0;
    f->sent_bytes += piece;
    l->busy_until_us = max_u64(l->busy_until_us, s->now_us) + takes_us;
    sim_schedule(s, &f->timer, l->busy_until_us);
}

bool bandwidth_carries(struct sim *s, struct sim_conn *c, int to, struct frame frame)
{
    struct flow *f = c->ends[to].flow;
    bool is_idle = !f || list_empty(&f->frames);
    if (is_idle && !link_between(s, c, to)->bytes_per_s)
        return false;
    if (!f) {
        f = c->ends[to].flow = sim_must(calloc(1, sizeof *f));
        *f = (struct flow){.timer = {.fire = fire_flow, .embedded = true}, .conn = c, .to = to};
        list_init(&f->frames);
        list_push_back(&s->net.bandwidth.flows, &f->link);
    }
    struct queued_frame *q = sim_must(calloc(1, sizeof *q));
    q->frame = frame;
    list_push_back(&f->frames, &q->link);
    if (is_idle)
        sim_schedule(s, &f->timer, s->now_us);
    return true;
}
