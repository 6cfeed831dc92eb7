/* See followed.h. */
#include "sim/workloads/followed.h"

#include <stdio.h>
#include <stdlib.h>

#include "client/watch/follow.h"
#include "model/causal/flatten.h"
#include "model/guarded.h"
#include "sim/workloads/cached.h"
#include "sim/world/internal.h"
#include "sim/world/look.h"
#include "sim/workloads/mergeable.h"
#include "sim/world/rings.h"

#define FOLLOWERS 2u

struct follower {
    struct followed *all;
    struct sim_timer timer;
    struct sim_kv *kv; /* NULL: it has not begun */
    const char *prefix;
    struct table seen; /* by key: stamp as it was told last; a row while it is there */
    bool ready;
    uint64_t cut_off_us; /* When the watch last stopped being ready. */
    bool rewinds;        /* The watch has announced that versions may go back, and is not ready yet. */
};

struct followed {
    struct sim *sim;
    struct follower followers[FOLLOWERS];
    struct cached *cached;
    struct table lost;
    char wrong[300];
};

/* A timestamp in ms of virtual time; 0 for none. */
static long long virtual_ms(uint64_t hlc)
{
    return hlc ? (long long)hlc_to_ms(hlc) - (long long)SIM_WALL_MS : 0;
}

static void wrong(struct followed *f, const char *what, const struct kv_event *e, struct stamp before)
{
    if (f->wrong[0])
        return;
    snprintf(f->wrong, sizeof f->wrong,
             "for the key \"%.*s\", at %.3f ms a watcher was notified %s (t=%lld after t=%lld)",
             (int)e->key_len, (const char *)e->key, (double)f->sim->now_us / 1e3, what,
             virtual_ms(e->stamp.hlc), virtual_ms(before.hlc));
    observe_violation(f->sim, "followed", bytes_of(e->key, e->key_len), 0, 0);
    sim_say(f->sim, 0, "%s", f->wrong);
}

/* A round that only a minority has accepted can lose to a lock or to a round that changes nothing. Both show
 * the previous version again. A put or a mergeable write never loses to a ballot. */
static bool is_superseded(struct sim *s, struct bytes key, struct stamp stamp)
{
    bool outbid = false;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row = sim_store_row(sim_store(s, i), key);
        if (!row)
            continue;
        struct row visible = row_visible_header(row, blob_bytes(row->payload));
        if (stamp_cmp(visible.stamp, stamp) == 0 && !(visible.flags & ROW_UPDATED))
            return false;
        outbid |= stamp_cmp(row_ballot(row_view_of(row)), stamp) > 0;
    }
    return outbid;
}

/* A watch may give up a reported version only if no disk has that version, or after it has waited for
 * unreachable nodes. KV_EVENT_CUT_OFF comes FOLLOW_SAY_US into that wait. */
static bool may_give_up(const struct follower *f, struct bytes key, struct stamp stamp)
{
    struct sim *s = f->all->sim;
    if (!f->ready && s->now_us - f->cut_off_us >= FOLLOW_UNREACHABLE_US - FOLLOW_SAY_US)
        return true;
    if (is_superseded(s, key, stamp))
        return true;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct row *row =
            sim_node(s, i) && sim_member(s, i) ? sim_store_row(sim_store(s, i), key) : NULL;
        if (row && stamp_cmp(row_visible_stamp(row), stamp) == 0)
            return table_find(&f->all->lost, 0, key) != NULL;
    }
    return true;
}

static bool is_mergeable(const struct kv_event *e)
{
    char name[16];
    (void)snprintf(name, sizeof name, "%.*s", (int)e->key_len, (const char *)e->key);
    return mergeable_is_key(name);
}

static void on_event(const struct kv_event *e, void *arg)
{
    struct follower *f = arg;
    sim_note(f->all->sim, e->kind, e->stamp.hlc);
    if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF || e->kind == KV_EVENT_RESET) {
        if (f->ready)
            f->cut_off_us = f->all->sim->now_us;
        f->ready = e->kind == KV_EVENT_READY;
        f->rewinds = !f->ready && (f->rewinds || e->kind == KV_EVENT_RESET);
        sim_say(f->all->sim, 0, "follower of '%s': %s %s", f->prefix, f->ready ? "ready" : "cut off",
                e->message);
        return;
    }
    struct record *r = table_find_or_add(&f->seen, 0, bytes_of(e->key, e->key_len));
    struct stamp stamp = {e->stamp.hlc, e->stamp.origin}, before = r->stamp;
    bool put = e->kind == KV_EVENT_PUT, there = !row_is_absent(&r->row);
    int order = stamp_cmp(stamp, before);
    if (order < 0 && stamp.hlc == before.hlc && is_mergeable(e))
        order = 1; /* A merge may decrease the part of a version that is not its clock. */
    sim_say(f->all->sim, 0, "follower of '%s': %.*s %s %llx", f->prefix, (int)e->key_len,
            (const char *)e->key,
            put                           ? "put"
            : e->kind == KV_EVENT_DELETED ? "deleted"
                                          : "expired",
            (unsigned long long)stamp.hlc);
    if ((order < 0 && !f->rewinds) || (put && there && order == 0))
        wrong(f->all, "of an older version", e, before);
    if (!put && !there && order <= 0)
        wrong(f->all, "twice that a key is gone", e, before);
    bool undone = order < 0 || (e->kind == KV_EVENT_DELETED && order == 0);
    if (undone && f->rewinds && !may_give_up(f, bytes_of(e->key, e->key_len), before))
        wrong(f->all, "that a version is lost which a node still has", e, before);
    r->stamp = stamp;
    row_release(&r->row);
    if (put) {
        r->row.stamp = stamp;
        r->row.payload = blob_copy(bytes_of(e->value, e->value_len));
    }
}

static void fire_begin(struct sim *s, struct sim_timer *t)
{
    struct follower *f = container_of(t, struct follower, timer);
    f->kv = sim_kv_create(s);
    sim_kv_follow(f->kv, &(struct client_following){bytes_str(f->prefix), KV_REPORT_RESET, on_event, f});
}

struct followed *followed_create(struct sim *s, uint64_t us)
{
    static const char *const prefixes[] = {"gone-", "ttl-", "list-", "any-"};
    struct followed *f = sim_must(calloc(1, sizeof *f));
    f->sim = s;
    for (uint32_t i = 0; i < FOLLOWERS; i++) {
        f->followers[i] = (struct follower){.all = f, .prefix = i ? prefixes[sim_between(s, 0, 3)] : ""};
        f->followers[i].timer = (struct sim_timer){.fire = fire_begin, .embedded = true};
        sim_schedule(s, &f->followers[i].timer, s->now_us + (i ? sim_between(s, 1, us) : 1));
    }
    f->cached = cached_create(s, us);
    return f;
}

void followed_destroy(struct followed *f)
{
    if (!f)
        return;
    for (uint32_t i = 0; i < FOLLOWERS; i++) {
        sim_cancel(f->sim, &f->followers[i].timer);
        sim_kv_destroy(f->followers[i].kv);
        table_deinit(&f->followers[i].seen);
    }
    cached_destroy(f->cached);
    table_deinit(&f->lost);
    free(f);
}

void followed_lost(struct followed *f, struct bytes key)
{
    (void)table_find_or_add(&f->lost, 0, key);
}

const char *followed_wrong(const struct followed *f)
{
    return f->wrong[0] ? f->wrong : NULL;
}

/* ---- in the end ---- */

void followed_tell(struct followed *f)
{
    for (uint32_t i = 0; i < FOLLOWERS; i++)
        for (uint32_t n = 1; f->followers[i].kv && n <= f->sim->config.nodes; n++)
            if (sim_node(f->sim, n))
                sim_kv_tell(f->followers[i].kv, n);
}

/* The newest version that any node has, as a scan finds it; zero: it is dead, or there is none. `settled`: all homes have
 * it. That of an update need not be, where homes are not compared. */
static struct stamp newest(const struct sim *s, struct bytes key, bool *settled)
{
    const struct row *found = NULL;
    uint64_t hlc = 0;
    for (uint32_t i = 1; i <= s->config.nodes; i++) {
        const struct node *n = sim_node((struct sim *)s, i);
        if (!n || !sim_member((struct sim *)s, i))
            continue;
        const struct row *row = sim_store_row(sim_store((struct sim *)s, i), key);
        found = row && (!found || stamp_cmp(row->stamp, found->stamp) > 0) ? row : found;
        hlc = sim_look_hlc(n) > hlc ? sim_look_hlc(n) : hlc;
    }
    uint32_t homes[PREFERENCE_MAX];
    const struct ring *ring = sim_ring((struct sim *)s);
    ring_preference(ring, ring_partition(ring, key_token(key)), homes);
    *settled = true;
    for (uint32_t i = 0; found && i < ring->homes; i++) {
        uint32_t home = sim_process_of((struct sim *)s, homes[i]);
        const struct row *row = home ? sim_store_row(sim_store((struct sim *)s, home), key) : NULL;
        *settled = *settled && row && stamp_cmp(row->stamp, found->stamp) == 0;
    }
    struct row visible = found ? row_visible_header(found, blob_bytes(found->payload)) : row_absent();
    return row_is_dead(&visible, hlc) ? (struct stamp){0} : visible.stamp;
}

struct comparison {
    const struct followed *all;
    const struct follower *follower;
    uint64_t judged;
    char *text;
    bool differs;
};

static void compare(struct comparison *c, struct bytes key)
{
    bool settled;
    if (c->differs || !bytes_starts_with(key, bytes_str(c->follower->prefix)))
        return;
    struct stamp now = newest(c->all->sim, key, &settled);
    if (collection_is_page_key(key)) /* No watcher may see a page. */
        now = (struct stamp){0};
    const struct record *seen = table_find((struct table *)&c->follower->seen, 0, key);
    bool known = seen && !row_is_absent(&seen->row);
    if (!settled)
        return;
    c->judged++;
    if (stamp_is_zero(now) ? !known : known && stamp_cmp(now, seen->row.stamp) == 0)
        return;
    c->differs = true;
    snprintf(c->text, 300,
             "a watcher of '%s' has version t=%lld of %.*s, but the replicas have t=%lld (0: none)",
             c->follower->prefix, virtual_ms(known ? seen->row.stamp.hlc : 0), (int)key.len,
             (const char *)key.data, virtual_ms(now.hlc));
    if (!c->all->wrong[0])
        observe_violation(c->all->sim, "followed", key, 0, 0);
}

/* What a client has kept is what it would read now. */
static void compare_kept(struct bytes key, struct stamp kept, void *arg)
{
    struct comparison *c = arg;
    bool settled;
    if (c->differs)
        return;
    struct stamp now = newest(c->all->sim, key, &settled);
    if (!settled || stamp_cmp(now, kept) == 0 || (!stamp_is_zero(now) && stamp_cmp(now, kept) < 0))
        return;
    c->differs = true;
    snprintf(c->text, 300, "a cache has version t=%lld of %.*s, but the replicas have t=%lld (0: none)",
             virtual_ms(kept.hlc), (int)key.len, (const char *)key.data, virtual_ms(now.hlc));
    if (!c->all->wrong[0])
        observe_violation(c->all->sim, "followed", key, 0, 0);
}

static void compare_row(struct bytes key, const struct row *row, void *arg)
{
    (void)row;
    compare(arg, key);
}

bool followed_equal(const struct followed *f, uint64_t *judged, char text[300])
{
    struct comparison c = {.all = f, .text = text};
    for (uint32_t i = 0; i < FOLLOWERS && !c.differs; i++) {
        c.follower = &f->followers[i];
        if (!c.follower->kv)
            continue; /* A shrunk run can end before this watcher begins. */
        if (!c.follower->ready) {
            snprintf(text, 300, "a watcher of '%s' has not caught up", c.follower->prefix);
            return false;
        }
        for (uint32_t n = 1; n <= f->sim->config.nodes; n++)
            if (sim_node(f->sim, n) && sim_member(f->sim, n))
                sim_store_each(sim_store(f->sim, n), compare_row, &c);
        for (size_t k = 0; k < c.follower->seen.count; k++)
            compare(&c, c.follower->seen.records[k].at.key);
    }
    cached_each(f->cached, compare_kept, &c);
    *judged = c.judged;
    return !c.differs;
}
