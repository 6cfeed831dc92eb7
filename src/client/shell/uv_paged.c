/* Reads the pages of the roots that requests and watches have met; see client/paged.h. */
#include <stdio.h>
#include <stdlib.h>

#include "base/number.h"
#include "client/paged.h"
#include "client/shell/uv_handle.h"
#include "client/shell/uv_pager.h"
#include "collection/pager/whole.h"
#include "model/collection/collection.h"

#define RUNNING_MAX       4U /* Each holds a whole collection, and has many reads in flight. */
#define EVENT_PATIENCE_MS 1000U

struct assembly {
    struct list link;
    struct kv *kv;
    struct pager *pager;
    struct bytes key, root;
    uint64_t queued_us;
    struct client_done *done; /* If it is NULL, the remaining fields apply. */
    uint32_t watch;
    struct client_event event;
};

static void deliver_event(const struct assembly *a, struct assembled whole)
{
    struct kv *kv = a->kv;
    struct kv_event e = a->event.event;
    bool failed = whole.status != KV_OK, was_telling = kv->telling;
    e.key = a->key.data;
    e.status = whole.status;
    e.message = failed ? whole.message : "";
    e.value = failed ? a->root.data : whole.value.data;
    e.value_len = failed ? min_u64(a->root.len, COLLECTION_HEADER_BYTES) : whole.value.len;
    if (!client_event_resume(kv->core, kv_now_us(), a->watch, &e))
        return;
    kv->telling = true;
    a->event.told(&e, a->event.arg);
    kv->telling = was_telling;
}

static void deliver(const struct assembly *a, struct assembled whole)
{
    if (a->done)
        client_done_resume(a->kv->core, kv_now_us(), a->done, whole);
    else
        deliver_event(a, whole);
    kv_effects(a->kv);
}

static void finish(struct assembly *a, struct assembled whole)
{
    deliver(a, whole);
    a->kv->assemblies_running--;
    pager_destroy(a->pager);
    free(a);
}

static void start_waiting(struct kv *kv);

static void on_read(struct pager_result *result, void *arg)
{
    struct assembly *a = arg;
    struct kv *kv = a->kv;
    finish(a, (struct assembled){result->status, result->message, buf_bytes(&result->value)});
    start_waiting(kv);
}

static uint32_t patience_left_ms(const struct assembly *a)
{
    if (!a->done)
        return EVENT_PATIENCE_MS;
    uint32_t timeout_ms = client_done_timeout_ms(a->done);
    return timeout_ms - (uint32_t)min_u64(timeout_ms, (kv_now_us() - a->queued_us) / 1000);
}

static void start_waiting(struct kv *kv)
{
    while (kv->assemblies_running < RUNNING_MAX && !list_empty(&kv->assemblies)) {
        struct assembly *a = container_of(list_pop_front(&kv->assemblies), struct assembly, link);
        struct pager_read read = {.key = a->key, .root = a->root, .mode = PAGER_READ_EXACT};
        struct pager_config config = pager_defaults();
        config.patience_ms = patience_left_ms(a);
        a->pager = uv_pager_create(kv, &config);
        kv->assemblies_running++;
        int rc = config.patience_ms == 0 ? KV_E_TIMEOUT : a->pager ? KV_OK : KV_E_NO_MEMORY;
        if (rc == KV_OK)
            rc = pager_read(a->pager, &read, on_read, a);
        if (rc != KV_OK)
            finish(a, (struct assembled){.status = rc, .message = kv_error_text(rc)});
    }
}

static void enqueue(const struct assembly *borrowed)
{
    struct kv *kv = borrowed->kv;
    size_t bytes = collection_counted_bytes(borrowed->root), limit = kv_value_limit(kv);
    if (bytes > limit) {
        char why[200];
        (void)snprintf(
            why, sizeof why,
            "the collection has %zu bytes, and a value is limited to %zu; read it with Redis commands", bytes,
            limit);
        deliver(borrowed, (struct assembled){.status = KV_E_TOO_LARGE, .message = why});
        return;
    }
    struct assembly *a = malloc(sizeof *a + borrowed->key.len + borrowed->root.len);
    if (!a) {
        deliver(borrowed,
                (struct assembled){.status = KV_E_NO_MEMORY, .message = kv_error_text(KV_E_NO_MEMORY)});
        return;
    }
    *a = *borrowed;
    a->queued_us = kv_now_us();
    a->key.data = memcpy(a + 1, a->key.data, a->key.len);
    a->root.data = memcpy((uint8_t *)(a + 1) + a->key.len, a->root.data, a->root.len);
    list_push_back(&kv->assemblies, &a->link);
    start_waiting(kv);
}

void kv_assemble_result(struct kv *kv, struct client_done *d)
{
    enqueue(&(struct assembly){.kv = kv,
                               .key = client_done_key(d),
                               .root = bytes_of(d->result.value, d->result.value_len),
                               .done = d});
}

bool kv_assemble_event(struct kv *kv, const struct client_event *e)
{
    uint32_t watch = client_event_pause(kv->core);
    if (watch)
        enqueue(&(struct assembly){.kv = kv,
                                   .key = bytes_of(e->event.key, e->event.key_len),
                                   .root = bytes_of(e->event.value, e->event.value_len),
                                   .watch = watch,
                                   .event = *e});
    return watch != 0;
}
