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
    struct client_request **link = &c->put_queues.leaders[r->put.queue.token % PUT_QUEUE_BUCKETS];
    while (*link && ((*link)->put.queue.token != r->put.queue.token ||
                     !bytes_eq(blob_bytes((*link)->key), blob_bytes(r->key))))
        link = &(*link)->put.queue.next_leader;
    return link;
}

static void lead(struct client *c, struct client_request *r)
{
    list_init(&r->put.queue.passengers);
    list_init(&r->put.queue.waiting);
    *leader_link(c, r) = r;
}

static void await_group(struct client *c, struct client_request *leader, uint32_t present)
{
    struct put_group *group = &c->put_queues.group;
    leader->put.queue.awaited = group->size - present;
    leader->retry_us = group->until_us;
    group->until_us = 0;
    client_request_set_timer(c, leader);
}

/* A value that a node may refuse as too large must share neither its failure nor a success. */
static bool can_carry(const struct client *c, const struct client_request *later,
                      const struct client_request *r)
{
    const struct client_node *p = client_any_ready(c);
    return p && max_u64(later->row.raw_size, r->row.raw_size) <= p->value_max_bytes &&
           client_clock_known(&c->clock) && later->flags == r->flags && later->w == r->w &&
           later->timeout_us == r->timeout_us && later->via_node == r->via_node && later->via == r->via &&
           (!r->via || r->via_node) && !r->waiter && !(r->flags & KV_EXPLAIN);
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
        list_push_back(&leader->put.queue.passengers, link);
    }
    list_splice(&leader->put.queue.waiting, waiting);
    list_push_front(&leader->window->waiting, last);
}

/* The leader awaits no more puts. */
static void release(struct client *c, uint64_t now_us, struct client_request *leader)
{
    struct list group;
    list_init(&group);
    list_push_back(&group, &leader->link);
    list_splice(&group, &leader->put.queue.waiting);
    *leader_link(c, leader) = leader->put.queue.next_leader;
    leader->put.queue = (struct put_queue){.token = leader->put.queue.token};
    leader->retry_us = UINT64_MAX;
    promote(c, now_us, &group);
    /* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): promote has emptied the group. */
    client_window_fill(c, now_us);
}

bool put_queue_holds(struct client *c, uint64_t now_us, struct client_request *r, bool leads)
{
    MUTANT(order_puts_overtake, return false);
    const struct put_group *group = &c->put_queues.group;
    r->put.queue.token = key_token(blob_bytes(r->key));
    struct client_request *leader = *leader_link(c, r);
    if (!leader) {
        if (!leads)
            return false;
        lead(c, r);
        if (group->token != r->put.queue.token || now_us >= group->until_us)
            return false;
        client_request_move(r, REQUEST_WAITING);
        await_group(c, r, 1);
        return true;
    }
    client_request_move(r, REQUEST_WAITING);
    list_push_back(&leader->put.queue.waiting, &r->link);
    client_request_set_timer(c, r);
    if (leader->put.queue.awaited && --leader->put.queue.awaited == 0)
        release(c, now_us, leader);
    return true;
}

void put_queue_overdue(struct client *c, uint64_t now_us, struct client_request *r)
{
    if (now_us < r->deadline_us) {
        release(c, now_us, r);
        return;
    }
    const struct client_request *leader = *leader_link(c, r);
    if (!leader || leader == r) {
        client_window_overdue(c, now_us, r);
        return;
    }
    uint64_t until_us = max_u64(r->window->progress_us, leader->window->progress_us) + r->timeout_us;
    /* A default timeout grows with the distance and for a confirmation. The puts behind such a leader share that time. */
    if ((r->distance_us != UINT64_MAX || client_is_patient(r)) && leader->deadline_us >= until_us &&
        (leader->put.stage > PUT_STORING || leader->timeout_us > r->timeout_us))
        until_us = leader->deadline_us + 1;
    client_window_wait_until(c, now_us, r, until_us);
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

void put_queue_ended(struct client *c, uint64_t now_us, struct client_request *r, bool confirmed)
{
    uint32_t ended = 1, waiting = 0;
    if (!r->put.queue.passengers.next)
        return;
    for (; !list_empty(&r->put.queue.passengers); ended++)
        share_result(c, now_us, r, request_at(r->put.queue.passengers.next));
    *leader_link(c, r) = r->put.queue.next_leader;
    for (struct list *it = r->put.queue.waiting.next; it != &r->put.queue.waiting && waiting < GROUP_MAX;
         it = it->next)
        waiting++;
    bool gathers = confirmed && ended + waiting > 1 && waiting < GROUP_MAX && !c->closed;
    if (gathers)
        c->put_queues.group = (struct put_group){r->put.queue.token, now_us + GROUP_WAIT_US, ended + waiting};
    if (waiting && gathers) {
        struct client_request *next = request_at(list_pop_front(&r->put.queue.waiting));
        lead(c, next);
        list_splice(&next->put.queue.waiting, &r->put.queue.waiting);
        await_group(c, next, waiting);
    } else if (waiting) {
        promote(c, now_us, &r->put.queue.waiting);
    }
}
