/* See known.h. */
#include "client/watch/known.h"

#include <stdlib.h>

#include "kv_error.h"
#include "model/key.h"

#define INDEX_BYTES 112u /* What a key costs in the map, in the heap and in the allocator. */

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
    e->unsent = false;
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
    k->bytes += sizeof *e + key.len + INDEX_BYTES;
    return e;
}

static void forget(struct known *k, struct known_key *e)
{
    map_drop(&k->tokens, e->token, &e->same);
    list_remove(&e->all);
    list_remove(&e->link);
    drop_value(e);
    k->bytes -= sizeof *e + e->key_len + INDEX_BYTES;
    free(e);
    k->count--;
}

/* It is as it is now; whether that is to be told is seen when its turn comes. */
static void changed(struct known *k, struct known_key *e, uint64_t hlc)
{
    if (!e->live) {
        heap_remove(&k->expiring, &e->expires);
        if (e->shown || k->forgets)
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
    MUTANT(follower_keeps_lost_delete, return KV_OK);
    e->disputed = true;
    return 1;
}

static void keep_value(struct known_key *e, const struct known_row *r)
{
    drop_value(e);
    e->row = r->row;
    e->payload = r->payload;
    e->holder = blob_ref(r->holder);
    e->unsent = true;
}

/* Whether something that happened at `at_hlc` is still to be reported. The age limit is below KNOWN_DEAD_MS, so a key that
 * was reported and then forgotten is not reported again. */
static bool is_recent(const struct known *k, const struct known_row *r, uint64_t at_hlc, uint64_t hlc)
{
    return r->news && !k->forgets && k->since_hlc && at_hlc >= k->since_hlc &&
           !hlc_is_older(at_hlc, hlc, KNOWN_OLD_MS);
}

/* A tombstone that arrives as a change proves nothing: deleting a key that never existed writes one too. */
static void take_dead(const struct known *k, struct known_key *e, const struct known_row *r, uint64_t hlc)
{
    if (!e->shown && !e->expired)
        e->missed |= r->relisted && is_recent(k, r, r->row.stamp.hlc, hlc);
}

/* A row that has expired on its way may have been renewed, so it counts as live until a read confirms the expiry. No read is needed
 * if the key is not known to be live and expired before the watch began, or so long ago that the watcher may have forgotten it. */
static bool may_be_renewed(const struct known *k, const struct known_key *e, const struct row *row,
                           uint64_t hlc)
{
    if (k->forgets || (row->flags & ROW_TOMBSTONE))
        return false;
    return e->live || (k->since_hlc && row->expires_hlc >= k->since_hlc &&
                       !hlc_is_older(row->expires_hlc, hlc, KNOWN_OLD_MS));
}

/* A value arrived after the delete that replaced it. The key did exist, so both are reported. */
static void take_overtaken(struct known *k, struct known_key *e, const struct known_row *r, uint64_t hlc)
{
    if (e->told || e->unsent || !is_recent(k, r, r->row.stamp.hlc, hlc))
        return;
    keep_value(e, r);
    changed(k, e, hlc);
}

static int compare(const struct known_key *e, const struct known_row *r)
{
    int newer = r->rewinds ? 1 : stamp_cmp(r->row.stamp, e->stamp);
    return newer < 0 && r->merged && r->row.stamp.hlc == e->stamp.hlc ? 1 : newer;
}

/* Whether a newer row lies below a known ballot that its node has not seen. A mergeable state never loses to a ballot. */
static bool may_have_lost(const struct known_key *e, const struct known_row *r)
{
    int newer = stamp_cmp(r->row.stamp, e->stamp);
    return !r->got && !r->merged && (newer > 0 || (newer == 0 && e->absent)) &&
           stamp_cmp(r->row.stamp, e->ballot) < 0 && stamp_cmp(r->ballot, e->ballot) < 0;
}

int known_take(struct known *k, const struct known_row *r, uint64_t hlc)
{
    struct known_key *e = known_find(k, r->key);
    bool live = !row_is_dead(&r->row, hlc);
    if (!e && !k->forgets && is_old(r, hlc) && live)
        return 1;
    e = e ? e : add(k, r->key);
    if (!e)
        return KV_E_NO_MEMORY;
    if (may_have_lost(e, r))
        return k->forgets ? KV_OK : 1;
    int newer = compare(e, r);
    if ((r->rewinds && !e->outbid) || stamp_cmp(r->ballot, e->ballot) > 0)
        e->ballot = r->ballot;
    MUTANT(follower_takes_older, newer = 1);
    if (newer < 0 && !k->forgets && stamp_cmp(r->ballot, e->stamp) > 0) {
        /* A key that stays deleted keeps its newer version, since its end has already been reported. */
        e->outbid = live || e->live;
        return e->outbid;
    }
    if (newer < 0 && !e->live && !k->forgets && live) {
        if (dispute(e, r))
            return 1;
        if (r->got && e->disputed && !e->told)
            newer = 1;
        else if (!e->disputed)
            take_overtaken(k, e, r, hlc);
    }
    if (newer < 0)
        return KV_OK;
    e->round = k->round;
    e->disputed = false;
    e->assembled &= !r->relisted;
    if (newer > 0 || !r->got)
        e->outbid = r->got && !r->rewinds && stamp_cmp(r->row.stamp, e->ballot) < 0;
    if (newer == 0 && !e->absent)
        return KV_OK;
    /* A merge of empty states changes the version, but the key cannot have existed in between. */
    bool same_end = e->told && !e->live && r->row.stamp.hlc == e->stamp.hlc;
    live = live || (newer > 0 && may_be_renewed(k, e, &r->row, hlc));
    e->stamp = r->row.stamp;
    e->live = live;
    e->expired = !(r->row.flags & ROW_TOMBSTONE);
    heap_remove(&k->expiring, &e->expires);
    if (live)
        keep_value(e, r);
    else if (newer > 0 && !same_end)
        take_dead(k, e, r, hlc);
    e->absent = false;
    if (live && r->row.expires_hlc)
        (void)heap_set(&k->expiring, &e->expires, r->row.expires_hlc);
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
    e->live = e->expired = e->outbid = false;
    changed(k, e, hlc);
}

struct known_key *known_take_due(struct known *k, uint64_t hlc)
{
    struct heap_node *first = heap_first(&k->expiring);
    if (!first || first->at > hlc)
        return NULL;
    heap_remove(&k->expiring, first);
    return container_of(first, struct known_key, expires);
}

void known_expire(struct known *k, struct known_key *e, uint64_t hlc)
{
    e->live = false;
    changed(k, e, hlc);
}

void known_postpone(struct known *k, struct known_key *e, uint64_t until_hlc)
{
    if (e->row.expires_hlc && !heap_contains(&e->expires))
        (void)heap_set(&k->expiring, &e->expires, until_hlc);
}

void known_tick(struct known *k, uint64_t hlc)
{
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
        if (e->live || e->shown || e->unsent || e->missed || k->forgets)
            return e;
        known_told(k, e); /* Nothing shows that the key existed during this watch. */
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
    bool put = known_is_put(e);
    e->told |= put || e->missed;
    e->shown = put;
    e->missed = false;
    drop_value(e);
    if (put && !e->live)
        return; /* The key stays first in `news`: its end is the next event. */
    list_remove(&e->link);
    if (!e->live)
        list_push_back(&k->dead, &e->link);
}
