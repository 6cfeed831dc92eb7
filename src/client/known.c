/* See known.h. */
#include "client/known.h"

#include <stdlib.h>

#include "kv_error.h"
#include "model/key.h"

void known_init(struct known *k)
{
    *k = (struct known){0};
    map_init(&k->tokens);
    list_init(&k->all);
    list_init(&k->news);
    list_init(&k->dead);
    heap_init(&k->expiring);
}

static void drop_value(struct known_key *e)
{
    blob_unref(e->holder);
    e->holder = NULL;
    e->payload = (struct bytes){NULL, 0};
}

void known_deinit(struct known *k)
{
    list_each_safe (it, &k->all) {
        struct known_key *e = container_of(it, struct known_key, all);
        drop_value(e);
        free(e);
    }
    map_deinit(&k->tokens);
    heap_deinit(&k->expiring);
}

struct known_key *known_find(const struct known *k, struct bytes key)
{
    for (struct map_link *it = map_get(&k->tokens, key_token(key)); it; it = it->next) {
        struct known_key *e = container_of(it, struct known_key, same);
        if (bytes_eq(known_bytes(e), key))
            return e;
    }
    return NULL;
}

/* Room for its timer is made here, so that nothing can fail later. */
static struct known_key *add(struct known *k, struct bytes key)
{
    struct known_key *e = calloc(1, sizeof *e + key.len);
    if (!e)
        return NULL;
    e->token = key_token(key);
    if (heap_reserve(&k->expiring, k->count + 1) != KV_OK ||
        map_push(&k->tokens, e->token, &e->same) != KV_OK) {
        free(e);
        return NULL;
    }
    e->key_len = (uint32_t)key.len;
    memcpy(e->key, key.data, key.len);
    list_push_back(&k->all, &e->all);
    k->count++;
    return e;
}

static void forget(struct known *k, struct known_key *e)
{
    map_drop(&k->tokens, e->token, &e->same);
    list_remove(&e->all);
    list_remove(&e->link);
    drop_value(e);
    free(e);
    k->count--;
}

/* It is as it is now; whether that is to be told is seen when its turn comes. */
static void changed(struct known *k, struct known_key *e, uint64_t hlc)
{
    if (!e->live) {
        heap_remove(&k->expiring, &e->expires);
        drop_value(e);
        e->died_hlc = hlc;
    }
    list_remove(&e->link);
    list_push_back(&k->news, &e->link);
}

static bool is_old(const struct known_row *r, uint64_t hlc)
{
    return r->news && hlc_is_older(r->row.stamp.hlc, hlc, KNOWN_OLD_MS);
}

/* A delete that was heard of since the listing began may have come to its node after the row was read. */
static int dispute(struct known_key *e, const struct known_row *r)
{
    if (r->listed <= e->round)
        return KV_OK;
    e->disputed = true;
    return 1;
}

int known_take(struct known *k, const struct known_row *r, uint64_t hlc)
{
    struct known_key *e = known_find(k, r->key);
    if (!e && !k->forgets && is_old(r, hlc) && !row_is_dead(&r->row, hlc))
        return 1;
    e = e ? e : add(k, r->key);
    if (!e)
        return KV_E_NO_MEMORY;
    int newer = stamp_cmp(r->row.stamp, e->stamp);
    if (newer < 0 && !e->live && !e->told && !k->forgets && !row_is_dead(&r->row, hlc)) {
        if (!r->got || !e->disputed)
            return dispute(e, r);
        newer = 1;
    }
    if (newer >= 0 || !row_is_dead(&r->row, hlc)) {
        e->round = k->round;
        e->disputed = false;
    }
    MUTANT(follower_takes_older, newer = 1);
    if (newer < 0 || (newer == 0 && !e->absent))
        return KV_OK;
    e->stamp = r->row.stamp;
    e->live = !row_is_dead(&r->row, hlc);
    e->expired = !(r->row.flags & ROW_TOMBSTONE);
    e->absent = false;
    drop_value(e);
    heap_remove(&k->expiring, &e->expires);
    if (e->live) {
        e->row = r->row;
        e->payload = r->payload;
        e->holder = blob_ref(r->holder);
        if (r->row.expires_hlc)
            (void)heap_set(&k->expiring, &e->expires, r->row.expires_hlc);
    }
    changed(k, e, hlc);
    if (r->silent) {
        e->shown = e->live;
        known_told(k, e);
    }
    return KV_OK;
}

void known_gone(struct known *k, struct known_key *e, uint64_t hlc)
{
    e->absent = true;
    e->live = e->expired = false;
    changed(k, e, hlc);
}

void known_tick(struct known *k, uint64_t hlc)
{
    struct heap_node *first;
    while ((first = heap_first(&k->expiring)) && first->at <= hlc) {
        struct known_key *e = container_of(first, struct known_key, expires);
        heap_remove(&k->expiring, first);
        e->live = false;
        MUTANT(follower_misses_expiry, continue);
        changed(k, e, hlc);
    }
    while (!list_empty(&k->dead)) {
        struct known_key *e = container_of(k->dead.next, struct known_key, link);
        if (!hlc_is_older(e->died_hlc, hlc, KNOWN_DEAD_MS))
            break;
        forget(k, e);
    }
}

struct known_key *known_next(struct known *k)
{
    while (!list_empty(&k->news)) {
        struct known_key *e = container_of(k->news.next, struct known_key, link);
        if (e->live || e->shown || k->forgets)
            return e;
        known_told(k, e); /* it came and went unseen */
    }
    return NULL;
}

void known_told(struct known *k, struct known_key *e)
{
    if (k->forgets) {
        heap_remove(&k->expiring, &e->expires);
        forget(k, e);
        return;
    }
    list_remove(&e->link);
    e->told |= e->live;
    e->shown = e->live;
    drop_value(e);
    if (!e->live)
        list_push_back(&k->dead, &e->link);
}
