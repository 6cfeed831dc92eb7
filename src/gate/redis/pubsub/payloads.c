#include "gate/redis/pubsub/payloads.h"

#include <stdlib.h>

#include "gate/gate.h"

#define MEMORY_SHARE 4u /* Shared payloads may take a quarter of --memory. */
#define SWEEP_MS     20u

struct shared_payload {
    struct list link;
    struct blob *blob;
};

static void set_bytes(struct shared_payloads *s, size_t bytes)
{
    (void)gate_waits(s->gate, s->bytes, bytes);
    s->bytes = bytes;
}

static void release(struct shared_payloads *s, struct shared_payload *payload)
{
    set_bytes(s, s->bytes - payload->blob->len);
    list_remove(&payload->link);
    blob_unref(payload->blob);
    free(payload);
}

/* An output drops its references without notice, so the payloads that only this list refers to have to be searched for. */
static void sweep(uv_timer_t *timer)
{
    struct shared_payloads *s = timer->data;
    list_each_safe (it, &s->all) {
        struct shared_payload *payload = container_of(it, struct shared_payload, link);
        if (payload->blob->refs == 1)
            release(s, payload);
    }
    if (list_empty(&s->all))
        (void)uv_timer_stop(timer);
}

struct blob *payloads_share(struct shared_payloads *s, struct bytes payload)
{
    if (s->bytes + payload.len > ((size_t)s->gate->o->memory_mib << 20) / MEMORY_SHARE)
        return NULL;
    struct shared_payload *shared = calloc(1, sizeof *shared);
    if (!shared || !(shared->blob = blob_copy(payload))) {
        free(shared);
        return NULL;
    }
    if (list_empty(&s->all))
        (void)uv_timer_start(&s->timer, sweep, SWEEP_MS, SWEEP_MS);
    list_push_back(&s->all, &shared->link);
    set_bytes(s, s->bytes + payload.len);
    return shared->blob;
}

void payloads_init(struct shared_payloads *s, struct gate *g)
{
    *s = (struct shared_payloads){.gate = g};
    list_init(&s->all);
    (void)uv_timer_init(g->loop, &s->timer);
    uv_unref((uv_handle_t *)&s->timer);
    s->timer.data = s;
}

void payloads_deinit(struct shared_payloads *s)
{
    list_each_safe (it, &s->all)
        release(s, container_of(it, struct shared_payload, link));
}
