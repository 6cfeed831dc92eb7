/* See put_queue.h. */
#include "base/mutant.h"
#include "client/state.h"

#define GROUP_WAIT_US UINT64_C(1000)
#define GROUP_MAX     256u

static struct client_request *request_at(struct list *link)
{
    return container_of(link, struct client_request, link);
}

static struct client_request **leader_link(struct client *c, const struct client_request *r)
{
    struct client_request **link = &c->put_queues.leaders[r->queue.token % PUT_QUEUE_BUCKETS];
    while (*link && ((*link)->queue.token != r->queue.token ||
                     !bytes_eq(blob_bytes((*link)->key), blob_bytes(r->key))))
        link = &(*link)->queue.next_leader;
    return link;
}

static void lead(struct client *c, struct client_request *r)
{
    list_init(&r->queue.passengers);
    list_init(&r->queue.waiting);
    *leader_link(c, r) = r;
}

static void await_group(struct client *c, struct client_request *leader, uint32_t present)
{
    struct put_group *group = &c->put_queues.group;
    leader->queue.awaited = group->size - present;
    leader->retry_us = group->until_us;
    group->until_us = 0;
    client_request_set_timer(c, leader);
}

bool put_queue_holds(struct client *c, uint64_t now_us, struct client_request *r)
{
    MUTANT(order_puts_overtake, return false);
    const struct put_group *group = &c->put_queues.group;
    r->queue.token = key_token(blob_bytes(r->key));
    struct client_request *leader = *leader_link(c, r);
    if (!leader) {
        if (!client_offers(r))
            return false;
        lead(c, r);
        if (group->token != r->queue.token || now_us >= group->until_us)
            return false;
        client_request_move(r, REQUEST_WAITING);
        await_group(c, r, 1);
        return true;
    }
    client_request_move(r, REQUEST_WAITING);
    list_push_back(&leader->queue.waiting, &r->link);
    client_request_set_timer(c, r);
    if (leader->queue.awaited && --leader->queue.awaited == 0)
        put_queue_release(c, now_us, leader);
    return true;
}

const struct client_request *put_queue_leader(struct client *c, const struct client_request *r)
{
    const struct client_request *leader =
        client_is_put(r) && r->state == REQUEST_WAITING ? *leader_link(c, r) : NULL;
    return leader == r ? NULL : leader;
}

/* A value that a node may refuse as too large must not take a smaller one with it. */
static bool can_carry(const struct client *c, const struct client_request *later,
                      const struct client_request *r)
{
    const struct client_node *p = client_any_ready(c);
    return p && later->row.raw_size <= p->value_max_bytes && client_clock_known(&c->clock) &&
           later->flags == r->flags && later->w == r->w && later->timeout_us == r->timeout_us &&
           later->via_node == r->via_node && later->via == r->via && (!r->via || r->via_node) && !r->waiter &&
           !(r->flags & KV_EXPLAIN);
}

static void promote(struct client *c, uint64_t now_us, struct list *waiting)
{
    struct list *last = waiting->next, *link;
    while (last->next != waiting && can_carry(c, request_at(last->next), request_at(last)))
        last = last->next;
    struct client_request *leader = request_at(last);
    lead(c, leader);
    while ((link = list_pop_front(waiting)) != last) {
        request_at(link)->row.stamp = (struct stamp){client_clock_mint(&c->clock, now_us), c->origin};
        list_push_back(&leader->queue.passengers, link);
    }
    list_splice(&leader->queue.waiting, waiting);
    list_push_front(&leader->window->waiting, last);
}

void put_queue_release(struct client *c, uint64_t now_us, struct client_request *leader)
{
    struct list group;
    list_init(&group);
    list_push_back(&group, &leader->link);
    list_splice(&group, &leader->queue.waiting);
    *leader_link(c, leader) = leader->queue.next_leader;
    leader->queue = (struct put_queue){.token = leader->queue.token};
    leader->retry_us = UINT64_MAX;
    promote(c, now_us, &group);
    client_window_fill(c, now_us);
}

static void share_result(struct client *c, uint64_t now_us, const struct client_request *leader,
                         struct client_request *r)
{
    struct kv_result *result = &r->done.result;
    *result = leader->done.result;
    result->coordinator = arena_printf(&r->arena, "%s", result->coordinator);
    result->stamp = (struct kv_stamp){r->row.stamp.hlc, r->row.stamp.origin};
    if (result->stamp.hlc > c->clock.hlc && leader->row.stamp.hlc) /* The clock has retracted it. */
        result->stamp.hlc = leader->row.stamp.hlc - 1;
    result->ttl_ms = r->ttl_ms;
    r->fate = leader->fate;
    r->refusal = leader->refusal;
    r->sent = leader->sent;
    client_request_finish(c, now_us, r, result->status);
}

void put_queue_ended(struct client *c, uint64_t now_us, struct client_request *r)
{
    uint32_t ended = 1, waiting = 0;
    if (!r->queue.passengers.next)
        return;
    for (; !list_empty(&r->queue.passengers); ended++)
        share_result(c, now_us, r, request_at(r->queue.passengers.next));
    *leader_link(c, r) = r->queue.next_leader;
    for (struct list *it = r->queue.waiting.next; it != &r->queue.waiting && waiting < GROUP_MAX;
         it = it->next)
        waiting++;
    bool confirmed = r->update.what == UPDATE_PUT && r->done.result.status == KV_OK;
    bool gathers = confirmed && ended + waiting > 1 && waiting < GROUP_MAX && !c->closed;
    if (gathers)
        c->put_queues.group = (struct put_group){r->queue.token, now_us + GROUP_WAIT_US, ended + waiting};
    if (waiting && gathers) {
        struct client_request *next = request_at(list_pop_front(&r->queue.waiting));
        lead(c, next);
        list_splice(&next->queue.waiting, &r->queue.waiting);
        await_group(c, next, waiting);
    } else if (waiting) {
        promote(c, now_us, &r->queue.waiting);
    }
}
