#include "gate/list_poll.h"

#include <inttypes.h>

#include "client/shell/uv_access.h"
#include "gate/gate.h"

#define INTERVAL_MS         500u
#define UNHEARD_INTERVAL_MS 100u
#define TIMEOUT_MS          2000u
#define START_WAIT_MS       5000u
#define PENDING_MAX         4u

static void ask(struct gate *g);

static void apply(struct gate *g)
{
    const struct held_list *held = &g->access.poll.held;
    bool complete = held_list_apply(held, kv_credentials(g->kv));
    if (g->users) {
        complete &= users_use_list(g->users, &held->list) == KV_OK;
        logins_forget_failures(g->access.logins);
    }
    g->hooks->close_invalid_sessions(g);
    if (complete)
        return;
    log_line(&g->log, LOG_ERROR, "event=no_memory what=access_list");
    g->access.poll.held.list.number = 0; /* The next poll fetches the list again. */
}

static void take(struct gate *g, const struct access_answer *a)
{
    struct list_poll *p = &g->access.poll;
    enum list_verdict verdict = held_list_offer(&p->held, g->keys, NULL, a->reply.text);
    if (verdict == LIST_TAKEN) {
        log_line(&g->log, LOG_INFO, "event=access_list number=%" PRIu64 " from=\"%s\"", p->held.list.number,
                 a->node);
        apply(g);
        ask(g); /* The command that made the change is waiting for this report. */
    } else if (verdict != LIST_NOT_NEWER && p->refused_number != a->reply.number) {
        p->refused_number = a->reply.number;
        log_line(&g->log, LOG_WARN, "event=access_list_refused from=\"%s\" text=\"the access list %s\"",
                 a->node, list_verdict_text(verdict));
    }
}

static void on_answer(const struct access_answer *a, void *arg)
{
    struct gate *g = arg;
    g->access.poll.pending--;
    if (a->status == KV_OK && a->reply.text)
        take(g, a);
    if (a->status == KV_OK || a->status == KV_E_UNSUPPORTED)
        g->access.poll.state = LIST_POLL_HEARD;
}

static void ask(struct gate *g)
{
    struct list_poll *p = &g->access.poll;
    struct msg_access step = {.step = ACCESS_SYNC, .number = p->held.list.number, .gateway = p->id};
    if (g->kv && p->pending < PENDING_MAX &&
        kv_access(g->kv, &step, &(struct kv_request){.timeout_ms = TIMEOUT_MS}, on_answer, g) == KV_OK)
        p->pending++;
}

static void on_timer(uv_timer_t *timer)
{
    struct gate *g = timer->data;
    ask(g);
    uv_timer_start(timer, on_timer,
                   g->access.poll.state == LIST_POLL_HEARD ? INTERVAL_MS : UNHEARD_INTERVAL_MS, 0);
}

void list_poll_start(struct gate *g)
{
    struct list_poll *p = &g->access.poll;
    if (!g->keys || !identity_is_server(tls_keys_own(g->keys)))
        return;
    (void)uv_random(NULL, NULL, &p->id, sizeof p->id, 0, NULL);
    p->id |= 1;
    p->state = LIST_POLL_UNHEARD;
    uv_timer_init(g->loop, &p->timer);
    p->timer.data = g;
    uv_update_time(g->loop);
    on_timer(&p->timer);
    for (uint64_t until_ms = uv_now(g->loop) + START_WAIT_MS;
         p->state == LIST_POLL_UNHEARD && uv_now(g->loop) < until_ms;)
        uv_run(g->loop, UV_RUN_ONCE);
}

void list_poll_credentials_reloaded(struct gate *g)
{
    if (held_list_forget_untrusted(&g->access.poll.held, g->keys))
        apply(g);
}
