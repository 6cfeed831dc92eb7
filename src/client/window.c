/* Whose turn it is. A program may ask for tens of thousands of things at once; a cluster that is sent all of
 * them gets slower with each, until most are too late. So only as many are begun as are answered well within
 * their time (the window); the others wait here, in the order in which they came.
 *
 * The time of a request begins with its turn. While it waits, it is over when nothing at all has been
 * answered for as long as it has: what is in flight is answered as long as the cluster answers, whatever the
 * length of the queue.
 *
 * The window is halved when ended requests have taken more than a quarter of their time on average, once for
 * each round of them; it grows with every one that ends while they take less than a sixteenth. An average,
 * for the sake of the others when some keys' homes stand still.
 *
 * If local quorums are the default, strict requests and conditional writes have a window of their own. They would otherwise
 * fill the window while the link between data centres is slow or down, and local requests would wait behind them.
 *
 * Large puts also have their own window, which limits their bytes. Otherwise a burst of them makes every replica seem silent, and
 * the copies for fallback nodes and hedges then multiply the load. */
#include "client/state.h"

#define SHARE_ONE   1024 /* all of a request's time */
#define SHARE_SLOW  (SHARE_ONE / 4)
#define SHARE_QUICK (SHARE_ONE / 16)
#define MEAN_OF     32

#define BULK_WINDOW_BYTES (16u << 20)

void client_window_init(struct client_window *w)
{
    *w = (struct client_window){.size = CLIENT_WINDOW_FIRST};
    list_init(&w->waiting);
}

struct client_window *client_window_of(struct client *c, bool linearizable)
{
    return linearizable && c->locality.local_quorum ? &c->linearizable_window : &c->window;
}

static void fill(struct client *c, uint64_t now_us, struct client_window *w)
{
    if (w->admitting || c->closed)
        return; /* one that ends at once gives its turn to the next in the loop below */
    w->admitting = true;
    while (!list_empty(&w->waiting) && w->begun < w->size && w->bulk_bytes < BULK_WINDOW_BYTES) {
        struct client_request *r = container_of(list_pop_front(&w->waiting), struct client_request, link);
        r->admitted_us = now_us;
        r->deadline_us = now_us + r->timeout_us;
        w->begun++;
        if (w == &c->bulk_window)
            w->bulk_bytes += r->weight_bytes;
        client_request_begin(c, now_us, r);
    }
    w->admitting = false;
}

void client_window_wait(struct client *c, uint64_t now_us, struct client_request *r)
{
    client_request_move(r, REQUEST_WAITING);
    list_push_back(&r->window->waiting, &r->link);
    fill(c, now_us, r->window);
    if (r->state == REQUEST_WAITING)
        client_request_set_timer(c, r);
}

void client_window_fill(struct client *c, uint64_t now_us)
{
    fill(c, now_us, &c->window);
    fill(c, now_us, &c->linearizable_window);
    if (!list_empty(&c->bulk_window.waiting))
        fill(c, now_us, &c->bulk_window);
}

void client_window_wait_until(struct client *c, uint64_t now_us, struct client_request *r, uint64_t until_us)
{
    if (until_us <= now_us) {
        client_request_fail(c, now_us, r);
        return;
    }
    r->deadline_us = until_us;
    client_request_set_timer(c, r);
}

void client_window_overdue(struct client *c, uint64_t now_us, struct client_request *r)
{
    client_window_wait_until(c, now_us, r, r->window->progress_us + r->timeout_us);
}

static void adapt(struct client_window *w, uint64_t now_us, const struct client_request *r, int status)
{
    uint64_t took_us = now_us - r->admitted_us;
    bool whole = status == KV_E_OVERLOADED || took_us >= r->timeout_us;
    int32_t share = whole ? SHARE_ONE : (int32_t)(took_us * SHARE_ONE / r->timeout_us);
    w->mean_share += (share * MEAN_OF - w->mean_share) / MEAN_OF;
    int32_t mean = w->mean_share / MEAN_OF;
    if (mean > SHARE_SLOW && r->admitted_us >= w->narrowed_us) {
        w->size = w->size / 2 > CLIENT_WINDOW_MIN ? w->size / 2 : CLIENT_WINDOW_MIN;
        w->narrowed_us = now_us;
    } else if (mean < SHARE_QUICK && !list_empty(&w->waiting) && w->size < CLIENT_WINDOW_MAX) {
        w->size++;
    }
}

void client_window_over(uint64_t now_us, const struct client_request *r, int status)
{
    if (r->state == REQUEST_WAITING || r->state == REQUEST_NEW)
        return;
    struct client_window *w = r->window;
    bool bypassed = r->rules.lane != LANE_WINDOW;
    if (status == KV_OK || status == KV_E_NOT_FOUND || (bypassed && status == KV_E_CONDITION))
        w->progress_us = now_us;
    if (bypassed)
        return;
    w->begun--;
    if (w->bulk_bytes)
        w->bulk_bytes -= r->weight_bytes;
    adapt(w, now_us, r, status);
}
