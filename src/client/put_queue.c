/* See put_queue.h. */
#include "base/mutant.h"
#include "client/state.h"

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

bool put_queue_holds(struct client *c, struct client_request *r)
{
    MUTANT(order_puts_overtake, return false);
    r->queue.token = key_token(blob_bytes(r->key));
    struct client_request *leader = *leader_link(c, r);
    if (!leader) {
        if (client_offers(r))
            lead(c, r);
        return false;
    }
    client_request_move(r, REQUEST_WAITING);
    list_push_back(&leader->queue.waiting, &r->link);
    client_request_set_timer(c, r);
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

static void share_result(struct client *c, uint64_t now_us, const struct client_request *leader,
                         struct client_request *r)
{
    struct kv_result *result = &r->done.result;
    *result = leader->done.result;
    result->coordinator = arena_printf(&r->arena, "%s", result->coordinator);
    result->stamp = (struct kv_stamp){r->row.stamp.hlc, r->row.stamp.origin};
    result->ttl_ms = r->ttl_ms;
    r->fate = leader->fate;
    r->refusal = leader->refusal;
    r->sent = leader->sent;
    client_request_finish(c, now_us, r, result->status);
}

void put_queue_ended(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (!r->queue.passengers.next)
        return;
    while (!list_empty(&r->queue.passengers))
        share_result(c, now_us, r, request_at(r->queue.passengers.next));
    *leader_link(c, r) = r->queue.next_leader;
    if (!list_empty(&r->queue.waiting))
        promote(c, now_us, &r->queue.waiting);
}
