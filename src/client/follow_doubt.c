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
    uint64_t
        lost_us; /* When `stamp` counts as lost if a quorum still lacks it; 0 while it is not suspected. */
    bool again;  /* it was doubted since then, and the answer may be older than that */
    bool told;   /* since then the node that is followed has told of it, and it will tell if that changes */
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

static void recall_suspects(struct client *c, struct kv_follower *f)
{
    while (!list_empty(&f->suspects)) {
        struct doubt *d = container_of(f->suspects.next, struct doubt, link);
        if (d->lost_us > c->follow.now_us) {
            client_follow_due(c, d->lost_us);
            return;
        }
        list_remove(&d->link);
        list_push_back(&f->doubts, &d->link);
    }
}

void client_follow_ask(struct client *c, struct kv_follower *f)
{
    uint64_t now_us = c->follow.now_us;
    const struct kv_request quorum = {.flags = KV_STRICT,
                                      .r = (uint8_t)(c->ring ? c->ring->homes / 2 + 1 : 0)};
    recall_suspects(c, f);
    while (!list_empty(&f->doubts) && f->asked_count < FOLLOW_DOUBTS_MAX && f->doubt_us <= now_us) {
        struct doubt *d = container_of(f->doubts.next, struct doubt, link);
        if (d->told) {
            forget(f, d);
            continue;
        }
        if (stamp_cmp(known_stamp(f, blob_bytes(d->key)), d->stamp) != 0)
            d->lost_us = 0;
        struct client_order order = {.op = CLIENT_GET,
                                     .request = d->lost_us ? &quorum : NULL,
                                     .key = blob_bytes(d->key),
                                     .callback.result = on_got,
                                     .arg = d};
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
static int take_value(struct client *c, struct kv_follower *f, struct bytes key, const struct kv_result *r,
                      bool rewinds)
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
        .rewinds = rewinds,
    };
    int rc = known_take(&f->known, &row, hlc);
    blob_unref(value);
    return rc;
}

enum doubt_outcome { DOUBT_OPEN, DOUBT_SUSPECT, DOUBT_SETTLED };

static void reset(struct kv_follower *f)
{
    if (f->reset == RESET_NONE)
        f->reset = RESET_DUE;
}

/* Whether the read returned an older version than the known one, which the watched node has not confirmed either. */
static bool is_regression(const struct kv_follower *f, const struct doubt *d, const struct kv_result *r)
{
    const struct known_key *e = known_find(&f->known, blob_bytes(d->key));
    return e && !d->told && stamp_cmp((struct stamp){r->stamp.hlc, r->stamp.origin}, e->stamp) < 0 &&
           e->round < f->rounds[token_partition(e->token, f->partitions) - f->first];
}

/* The newer version may still be on its way to the replicas, so only a second read, of a strict quorum, gives it up. */
static enum doubt_outcome take_found(struct client *c, struct kv_follower *f, const struct doubt *d,
                                     const struct kv_result *r)
{
    struct bytes key = blob_bytes(d->key);
    if (take_value(c, f, key, r, false) != KV_OK)
        return DOUBT_OPEN;
    if (!is_regression(f, d, r))
        return DOUBT_SETTLED;
    if (!d->lost_us || stamp_cmp(known_stamp(f, key), d->stamp) != 0)
        return DOUBT_SUSPECT;
    if (take_value(c, f, key, r, true) != KV_OK)
        return DOUBT_OPEN;
    reset(f);
    return DOUBT_SETTLED;
}

/* That there is none says nothing of a row that was told since the question. */
static enum doubt_outcome take_answer(struct client *c, struct kv_follower *f, const struct doubt *d,
                                      const struct kv_result *r)
{
    struct bytes key = blob_bytes(d->key);
    if (r->status == KV_OK)
        return take_found(c, f, d, r);
    if (r->status != KV_E_NOT_FOUND || !r->proven || d->told || stamp_cmp(known_stamp(f, key), d->stamp) != 0)
        return DOUBT_OPEN;
    struct known_key *e = known_find(&f->known, key);
    if (e && e->live) {
        known_gone(&f->known, e, client_follow_hlc(c));
        if (f->flags & KV_REPORT_RESET)
            reset(f);
    }
    return DOUBT_SETTLED;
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
    enum doubt_outcome outcome = take_answer(c, f, d, &done->result);
    outcome = d->told ? DOUBT_SETTLED : outcome;
    if (outcome == DOUBT_OPEN)
        f->doubt_us = c->follow.now_us + FOLLOW_DOUBT_US;
    if (outcome != DOUBT_OPEN)
        d->lost_us = outcome == DOUBT_SUSPECT ? c->follow.now_us + FOLLOW_LOST_US : 0;
    if (outcome == DOUBT_SETTLED && !d->again) {
        forget(f, d);
    } else {
        list_remove(&d->link);
        list_push_back(outcome == DOUBT_SUSPECT ? &f->suspects : &f->doubts, &d->link);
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
    free_all(&f->suspects);
    while ((link = list_pop_front(&f->asked))) {
        container_of(link, struct doubt, link)->follower = NULL;
        list_push_back(&c->follow.orphans, link);
    }
}

void client_follow_bury(struct client *c)
{
    free_all(&c->follow.orphans);
}
