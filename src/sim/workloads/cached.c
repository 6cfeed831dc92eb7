/* See cached.h. */
#include "sim/workloads/cached.h"

#include <stdlib.h>

#include "sim/world/internal.h"

#define READ_MIN_US UINT64_C(1000)
#define READ_MAX_US UINT64_C(50000)

/* Of a key. */
enum { KEPT = 1, READING = 2, CHANGED = 4 /* since it was asked for */ };

struct cached {
    struct sim *sim;
    struct sim_kv *kv;
    struct sim_timer timer;
    uint64_t end_us;
    bool ready;
    struct list readings;
    struct table keys; /* `bytes`: what is known of each; `stamp`: of the value that is kept */
};

struct reading {
    struct list link; /* cached->readings */
    struct cached *cached;
    struct blob *key;
};

static void reading_free(struct reading *r)
{
    list_remove(&r->link);
    blob_unref(r->key);
    free(r);
}

static void change(struct record *r)
{
    r->bytes = (r->bytes & ~(uint64_t)KEPT) | (r->bytes & READING ? CHANGED : 0);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct cached *c = arg;
    if (e->kind <= KV_EVENT_EXPIRED) {
        change(table_find_or_add(&c->keys, 0, bytes_of(e->key, e->key_len)));
        return;
    }
    c->ready = e->kind == KV_EVENT_READY;
    for (size_t i = 0; i < c->keys.count; i++)
        change(&c->keys.records[i]);
}

/* Times to live are the client's own business. */
static void on_read(const struct kv_result *result, void *arg)
{
    struct reading *reading = arg;
    struct cached *c = reading->cached;
    struct record *r = table_find(&c->keys, 0, blob_bytes(reading->key));
    bool fine = result->status == KV_E_NOT_FOUND || (result->status == KV_OK && !result->ttl_ms);
    if (fine && c->ready && result->from_homes && !(r->bytes & CHANGED)) {
        r->stamp = (struct stamp){result->stamp.hlc, result->stamp.origin};
        r->bytes = KEPT;
    } else {
        r->bytes = 0;
    }
    reading_free(reading);
}

static void read_one(struct cached *c)
{
    struct record *r = &c->keys.records[sim_between(c->sim, 0, c->keys.count - 1)];
    if (r->bytes)
        return;
    struct reading *reading = sim_must(malloc(sizeof *reading));
    *reading = (struct reading){.cached = c, .key = sim_must(blob_copy(r->at.key))};
    list_push_back(&c->readings, &reading->link);
    r->bytes = READING;
    static const struct kv_request one = {.r = 1, .flags = KV_SLOPPY};
    struct client_order order = {.op = CLIENT_GET,
                                 .key = blob_bytes(reading->key),
                                 .request = &one,
                                 .callback.result = on_read,
                                 .arg = reading};
    if (sim_kv_submit(c->kv, &order) == KV_OK)
        return;
    table_find(&c->keys, 0, order.key)->bytes = 0;
    reading_free(reading);
}

static void fire(struct sim *s, struct sim_timer *t)
{
    struct cached *c = container_of(t, struct cached, timer);
    if (c->keys.count)
        read_one(c);
    if (s->now_us < c->end_us)
        sim_schedule(s, t, s->now_us + sim_between(s, READ_MIN_US, READ_MAX_US));
}

struct cached *cached_create(struct sim *s, uint64_t us)
{
    struct cached *c = sim_must(calloc(1, sizeof *c));
    c->sim = s;
    list_init(&c->readings);
    c->end_us = s->now_us + us;
    c->timer = (struct sim_timer){.fire = fire, .embedded = true};
    c->kv = sim_kv_create(s);
    sim_kv_follow(c->kv, &(struct client_following){bytes_str(""), KV_EVERY_COPY, on_event, c});
    sim_schedule(s, &c->timer, s->now_us + 1);
    return c;
}

void cached_destroy(struct cached *c)
{
    if (!c)
        return;
    sim_cancel(c->sim, &c->timer);
    sim_kv_destroy(c->kv);
    list_each_safe (it, &c->readings)
        reading_free(container_of(it, struct reading, link));
    table_deinit(&c->keys);
    free(c);
}

void cached_each(const struct cached *c, void (*visit)(struct bytes key, struct stamp stamp, void *arg),
                 void *arg)
{
    for (size_t i = 0; i < c->keys.count; i++)
        if (c->keys.records[i].bytes & KEPT)
            visit(c->keys.records[i].at.key, c->keys.records[i].stamp, arg);
}
