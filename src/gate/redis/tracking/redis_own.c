/* CLIENT TRACKING with NOLOOP: a client is not told of its own changes.
 *
 * Nodes tell of a change, not of the client that made it; often before they acknowledge it, and each copy by itself. So
 * what is told of a key while a change of this client is on its way waits for the answer, whose stamp says what was its
 * own. What is older does not count either: the client's change has replaced it.
 *
 * Now and then a client is told nevertheless: when changes of several went together (round/line.h), and when a copy comes
 * long after the others. */
#include <stdlib.h>

#include "base/hash.h"
#include "gate/redis/redis.h"

#define LAST_MAX 256u /* keys whose last own change is remembered */

struct last {
    uint64_t token;
    struct kv_stamp stamp;
    bool removed;
};

struct own_changes {
    struct list under_way;
    struct last last[LAST_MAX];
};

/* One that is under way, in its command's arena. */
struct own {
    struct list link;
    struct redis_conn *conn; /* NULL: it wants to be told now, or is gone */
    struct bytes key;
    uint64_t token;
    bool removes;
    struct kv_stamp told; /* the newest that waits; zero: none does */
    kv_result_fn done;
    void *arg;
};

/* Whether the client has made a later change of the key than this one, or this one itself. */
static bool has_changed(const struct own_changes *all, uint64_t token, struct kv_stamp stamp)
{
    const struct last *last = &all->last[token % LAST_MAX];
    return last->token == token && last->stamp.hlc && gate_stamp_cmp(stamp, last->stamp) <= 0;
}

struct own_changes *own_make(void)
{
    struct own_changes *all = calloc(1, sizeof *all);
    if (all)
        list_init(&all->under_way);
    return all;
}

void own_free(struct own_changes *all)
{
    for (struct list *it; all && (it = list_pop_front(&all->under_way));)
        container_of(it, struct own, link)->conn = NULL;
    free(all);
}

static void on_changed(const struct kv_result *r, void *arg)
{
    struct own *o = arg;
    struct own_changes *all = o->conn ? o->conn->track.own : NULL;
    if (all) {
        list_remove(&o->link);
        if (r->status == KV_OK && !has_changed(all, o->token, r->stamp))
            all->last[o->token % LAST_MAX] = (struct last){o->token, r->stamp, o->removes};
        if (o->told.hlc && !has_changed(all, o->token, o->told))
            track_tell(o->conn, o->key);
    }
    o->done(r, o->arg);
}

struct own *own_begins(struct command *c, struct bytes key, bool removes, kv_result_fn *done, void **arg)
{
    struct own_changes *all = c->conn->track.own;
    struct own *o = all ? arena_alloc(&c->arena, sizeof *o + key.len) : NULL;
    if (!o)
        return NULL;
    memcpy(o + 1, key.data, key.len);
    *o = (struct own){.conn = c->conn,
                      .key = bytes_of(o + 1, key.len),
                      .token = hash64(key),
                      .removes = removes,
                      .done = *done,
                      .arg = *arg};
    list_push_back(&all->under_way, &o->link);
    *done = on_changed;
    *arg = o;
    return o;
}

int own_sent(struct own *o, int rc)
{
    if (o && rc != KV_OK)
        list_remove(&o->link);
    return rc;
}

bool own_is(const struct redis_conn *conn, struct bytes key, struct kv_stamp stamp)
{
    const struct own_changes *all = conn->track.own;
    uint64_t token = hash64(key);
    if (!all || has_changed(all, token, stamp))
        return all != NULL;
    for (struct list *it = all->under_way.prev; it != &all->under_way; it = it->prev) {
        struct own *o = container_of(it, struct own, link);
        if (o->token != token || !bytes_eq(o->key, key))
            continue;
        if (gate_stamp_cmp(stamp, o->told) > 0)
            o->told = stamp;
        return true;
    }
    return false;
}

bool own_is_later(const struct redis_conn *conn, struct bytes key, const struct kv_result *read)
{
    uint64_t token = hash64(key);
    const struct last *last = conn->track.own ? &conn->track.own->last[token % LAST_MAX] : NULL;
    if (!last || last->token != token || (last->removed && read->status == KV_E_NOT_FOUND))
        return false;
    return gate_stamp_cmp(last->stamp, read->stamp) > 0;
}
