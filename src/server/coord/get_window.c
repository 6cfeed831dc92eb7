/* See get_window.h. */
#include "server/coord/internal.h"

static uint32_t expected_bytes(const struct get_window *w)
{
    return w->value_bytes >= TRANSFER_LARGE_BYTES ? w->value_bytes : 0;
}

static bool has_room(const struct get_window *w)
{
    return !w->used_bytes || !expected_bytes(w) || w->used_bytes + expected_bytes(w) <= GET_WINDOW_BYTES;
}

static void wake_next(struct coord *c)
{
    if (list_empty(&c->get_window.queue) || !has_room(&c->get_window))
        return;
    struct request *next = container_of(c->get_window.queue.next, struct request, room.link);
    request_wake(c, next, next->arrived_us);
}

/* Also takes the get out of the queue. */
static void set_room(struct coord *c, struct request *r, uint32_t bytes)
{
    KV_ASSERT(c->get_window.used_bytes >= r->room.bytes);
    c->get_window.used_bytes = c->get_window.used_bytes - r->room.bytes + bytes;
    r->room.bytes = bytes;
    list_remove(&r->room.link);
    wake_next(c);
}

/* A get that began with little time left would read its value in vain. */
static void wait_or_refuse(struct coord *c, const struct step *t, struct request *r)
{
    uint64_t latest_us = r->deadline_us - (r->deadline_us - r->arrived_us) / 4;
    if (t->now.mono_us >= latest_us) {
        request_reply(c, t, r, KV_E_OVERLOADED, false, row_absent());
        request_end(c, r);
        return;
    }
    if (!list_linked(&r->room.link))
        list_push_back(&c->get_window.queue, &r->room.link);
    request_wake(c, r, latest_us);
}

bool get_window_admits(struct coord *c, const struct step *t, struct request *r)
{
    struct get_window *w = &c->get_window;
    uint64_t now_us = t->now.mono_us;
    if (r->room.bytes && (!request_expects(r, now_us) || now_us >= r->room.admitted_us + GET_WINDOW_HOLD_US))
        set_room(c, r, 0);
    /* The node's own reads belong to writes, which have been admitted already. */
    if (r->room.admitted || r->op != OP_GET || !r->client.conn)
        return true;
    if (!has_room(w) || (!list_empty(&w->queue) && w->queue.next != &r->room.link)) {
        wait_or_refuse(c, t, r);
        return false;
    }
    r->room.admitted = true;
    r->room.admitted_us = now_us;
    set_room(c, r, expected_bytes(w));
    return true;
}

void coord_expect_value(struct coord *c, uint32_t bytes)
{
    KV_ASSERT(bytes >= TRANSFER_LARGE_BYTES);
    if (c->get_window.has_read)
        return;
    c->get_window.value_bytes = bytes;
    c->gets_are_large = true;
}

void get_window_leave(struct coord *c, struct request *r)
{
    struct get_window *w = &c->get_window;
    w->has_read |= r->row.payload != NULL;
    if (r->room.admitted && w->value_bytes && request_ok(r))
        w->value_bytes = expected_bytes(w) / 4 * 3;
    if (blob_bytes(r->row.payload).len >= max_u64(w->value_bytes, TRANSFER_LARGE_BYTES))
        w->value_bytes = r->row.payload->len;
    set_room(c, r, 0);
}
