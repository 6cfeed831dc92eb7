#include "client/shell/uv_pager.h"

#include <stdlib.h>

#include "client/pager_order.h"
#include "client/shell/uv_handle.h"

struct sleeper {
    uv_timer_t timer;
    struct kv *kv;
    uint32_t forks; /* A child process calls nothing back, and may have freed the handle. */
    void (*wake)(void *arg);
    void *arg;
};

/* Pages never change, so they stay out of a session's token. */
static int submit(void *context, const struct pager_order *from)
{
    struct kv *kv = context;
    struct kv_session *session = kv->session;
    struct client_order order = client_pager_order(from);
    if (order.op != CLIENT_TXN)
        kv->session = NULL;
    int rc = kv_submit(kv, &order);
    kv->session = session;
    return rc;
}

static void on_closed(uv_handle_t *timer)
{
    struct sleeper *s = timer->data;
    struct kv *kv = s->kv;
    if (s->forks == kv_forks()) {
        kv->telling = true;
        s->wake(s->arg);
        kv->telling = false;
        kv->outstanding--;
    }
    free(s);
}

static void on_timer(uv_timer_t *timer)
{
    uv_close((uv_handle_t *)timer, on_closed);
}

/* The sleeper wakes when its timer is closed, so nothing of it is left in the loop when the handle has no request. */
static int sleep_for(void *context, uint32_t ms, void (*wake)(void *arg), void *arg)
{
    struct kv *kv = context;
    if (kv->closing || kv_inherited(kv))
        return KV_E_CLOSED;
    struct sleeper *s = malloc(sizeof *s);
    if (!s)
        return KV_E_NO_MEMORY;
    *s = (struct sleeper){.timer.data = s, .kv = kv, .forks = kv->forks, .wake = wake, .arg = arg};
    uv_timer_init(kv->loop, &s->timer);
    if (ms)
        uv_timer_start(&s->timer, on_timer, ms, 0);
    else
        on_timer(&s->timer);
    kv->outstanding++;
    uv_ref((uv_handle_t *)&kv->prepare);
    return KV_OK;
}

static uint64_t time_ms(void *context)
{
    return kv_time_ms(context);
}

struct pager *uv_pager_create(struct kv *kv, const struct pager_config *config)
{
    struct pager_config own = *config;
    uint64_t seed;
    own.prefix = kv->identity.prefix;
    if (uv_random(NULL, NULL, &seed, sizeof seed, 0, NULL) != 0)
        return NULL;
    return pager_create(&(struct pager_port){submit, sleep_for, time_ms, kv}, &own, seed);
}
