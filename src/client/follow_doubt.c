/* Keys that a follower asks for, as by a get: those it knows and a node does not list, which are gone only if their homes
 * say so; old rows of keys that it does not know, which may have been deleted long ago; and those whose delete is disputed. */
#include <stdlib.h>

#include "client/state.h"

/* There is one of a key, however often it is doubted: while its homes cannot answer, each listing misses it again. */
struct doubt {
    struct list link;
    struct map_link same;         /* token */
    struct kv_follower *follower; /* NULL: it is gone */
    struct blob *key;
    struct stamp stamp; /* that was known of it when it was asked for */
    bool again;         /* it was doubted since then, and the answer may be older than that */
    bool told; /* since then the node that is followed has told of it, and it will tell if that changes */
};

static struct doubt *find(const struct kv_follower *f, struct bytes key)
{
    for (struct map_link *it = map_get(&f->doubted, key_token(key)); it; it = it->next) {
        struct doubt *d = container_of(it, struct doubt, same);
        if (bytes_eq(blob_bytes(d->key), key))
            return d;
    }
    return NULL;
}

static void doubt_free(struct doubt *d)
{
    list_remove(&d->link);
    blob_unref(d->key);
    free(d);
}

static void forget(struct kv_follower *f, struct doubt *d)
{
    map_drop(&f->doubted, key_token(blob_bytes(d->key)), &d->same);
    doubt_free(d);
    f->unsettled = true; /* it may have been the last thing that was missing */
}

static void free_all(struct list *doubts)
{
    list_each_safe (it, doubts)
        doubt_free(container_of(it, struct doubt, link));
}

/* Without memory it is seen when its partition is listed the next time. */
void client_follow_doubt(struct client *c, struct kv_follower *f, struct bytes key)
{
    struct doubt *d = find(f, key);
    if (d) {
        d->again = true;
        d->told = false;
        return;
    }
    d = calloc(1, sizeof *d);
    struct blob *copy = blob_copy(key);
    if (!d || !copy || map_push(&f->doubted, key_token(key), &d->same) != KV_OK) {
        blob_unref(copy);
        free(d);
        return;
    }
    d->follower = f;
    d->key = copy;
    list_push_back(&f->doubts, &d->link);
    f->unsettled = true;
    client_follow_due(c, f->doubt_us);
}

static struct stamp known_stamp(const struct kv_follower *f, struct bytes key)
{
    const struct known_key *e = known_find(&f->known, key);
    return e ? e->stamp : (struct stamp){0};
}

void client_follow_heard(const struct kv_follower *f, struct bytes key, struct stamp stamp)
{
    struct doubt *d = find(f, key);
    if (d && stamp_cmp(known_stamp(f, key), stamp) == 0)
        d->told = true;
}

/* Never called back: that it is the callback says whose the request is. */
static void on_got(const struct kv_result *result, void *arg)
{
    (void)result;
    (void)arg;
}

void client_follow_ask(struct client *c, struct kv_follower *f)
{
    uint64_t now_us = c->follow.now_us;
    while (!list_empty(&f->doubts) && f->asked_count < FOLLOW_DOUBTS_MAX && f->doubt_us <= now_us) {
        struct doubt *d = container_of(f->doubts.next, struct doubt, link);
        if (d->told) {
            forget(f, d);
            continue;
        }
        struct client_order order = {
            .op = CLIENT_GET, .key = blob_bytes(d->key), .callback.result = on_got, .arg = d};
        if (client_submit(c, now_us, &order) != KV_OK) {
            f->doubt_us = now_us + FOLLOW_DOUBT_US;
            break;
        }
        d->stamp = known_stamp(f, blob_bytes(d->key));
        d->again = false;
        list_remove(&d->link);
        list_push_back(&f->asked, &d->link);
        f->asked_count++;
    }
    if (!list_empty(&f->doubts) && f->asked_count < FOLLOW_DOUBTS_MAX)
        client_follow_due(c, f->doubt_us);
}

/* KV_E_NO_MEMORY. */
static int take_value(struct client *c, struct kv_follower *f, struct bytes key, const struct kv_result *r)
{
    uint64_t hlc = client_follow_hlc(c);
    struct blob *value = blob_copy(bytes_of(r->value, r->value_len));
    if (r->value_len && !value)
        return KV_E_NO_MEMORY;
    struct known_row row = {
        .key = key,
        .row = {.kind = ROW_REGISTER,
                .raw_size = (uint32_t)r->value_len,
                .stamp = {r->stamp.hlc, r->stamp.origin},
                .expires_hlc = r->ttl_ms ? hlc + hlc_from_ms(r->ttl_ms) : 0},
        .payload = blob_bytes(value),
        .holder = value,
        .got = true,
    };
    int rc = known_take(&f->known, &row, hlc);
    blob_unref(value);
    return rc;
}

/* Whether it says how things are. That there is none says nothing of a row that was told since the question. */
static bool take_answer(struct client *c, struct kv_follower *f, const struct doubt *d,
                        const struct kv_result *r)
{
    struct bytes key = blob_bytes(d->key);
    if (r->status == KV_OK)
        return take_value(c, f, key, r) == KV_OK;
    if (r->status != KV_E_NOT_FOUND || !r->proven || d->told || stamp_cmp(known_stamp(f, key), d->stamp) != 0)
        return false;
    struct known_key *e = known_find(&f->known, key);
    if (e && e->live)
        known_gone(&f->known, e, client_follow_hlc(c));
    return true;
}

bool client_follow_got(struct client *c, const struct client_done *done)
{
    if (done->op != CLIENT_GET || done->callback.result != on_got)
        return false;
    struct doubt *d = done->arg;
    struct kv_follower *f = d->follower;
    if (!f) {
        doubt_free(d);
        return true;
    }
    f->asked_count--;
    f->unsettled = true;
    bool settled = take_answer(c, f, d, &done->result) || d->told;
    if (!settled)
        f->doubt_us = c->follow.now_us + FOLLOW_DOUBT_US;
    if (settled && !d->again) {
        forget(f, d);
    } else {
        list_remove(&d->link);
        list_push_back(&f->doubts, &d->link);
    }
    client_follow_due(c, 0);
    return true;
}

/* The follower goes; gets that are under way come back later. */
void client_follow_orphan(struct client *c, struct kv_follower *f)
{
    struct list *link;
    map_deinit(&f->doubted);
    free_all(&f->doubts);
    while ((link = list_pop_front(&f->asked))) {
        container_of(link, struct doubt, link)->follower = NULL;
        list_push_back(&c->follow.orphans, link);
    }
}

void client_follow_bury(struct client *c)
{
    free_all(&c->follow.orphans);
}
