/* Keys that a follower asks for, as by a get: those it knows and a node does not list, which are gone only if their homes
 * say so; old rows of keys that it does not know, which may have been deleted long ago; and those whose delete is disputed.
 *
 * A quorum read cannot prove that a version is lost: a sloppy quorum may have left the version on fallbacks only, and a
 * failed write on a single replica. The watcher therefore searches every node of the key's preference list before it gives
 * a version up. Hints move from fallbacks to replicas, so the search runs from the end of the list to its start, and cannot
 * miss a row that is handed over meanwhile. Members that are not on the list come first, because they may have
 * been on an earlier one.
 *
 * If a node has the version or a newer one, the watcher keeps the version, and searches again until the
 * watched replica has it. If a node is unreachable or evicted, the watcher repeats the search for
 * FOLLOW_UNREACHABLE_US. That bound lets the watch converge when a node never returns, and it does not run
 * while an evicted member is handing its rows back. A version is lost only if a last read misses it too. */
#include <stdlib.h>

#include "base/question_time.h"
#include "client/state.h"

enum doubt_step {
    STEP_READ,    /* An ordinary read. */
    STEP_SEARCH,  /* The read missed the known version. Each node is asked for its own row. */
    STEP_HELD,    /* A node has the version. The doubt waits in `held` for the next search. */
    STEP_CONFIRM, /* No node had the version. A last read decides what replaces it. */
};

struct search {
    bool older;           /* The read returned an older value, as opposed to none. */
    bool incomplete;      /* A node did not answer. */
    uint32_t asked;       /* The positions of client_search_position that are done. */
    uint64_t epoch;       /* The epoch of the ring that `asked` refers to. */
    uint64_t due_us;      /* When the search starts, while the doubt is in `suspects` or `held`. */
    uint64_t patience_us; /* Until then, an incomplete search is repeated; 0 before the first search. */
};

/* There is one of a key, however often it is doubted: while its homes cannot answer, each listing misses it again. */
struct doubt {
    struct list link;
    struct map_link same;         /* token */
    struct kv_follower *follower; /* NULL: it is gone */
    struct blob *key;
    struct stamp stamp; /* that was known of it when it was asked for */
    enum doubt_step step;
    struct search search;
    bool again; /* it was doubted since then, and the answer may be older than that */
    bool told;  /* since then the node that is followed has told of it, and it will tell if that changes */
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

static void ask_again(struct kv_follower *f, struct doubt *d, enum doubt_step step)
{
    d->step = step;
    list_remove(&d->link);
    list_push_back(&f->doubts, &d->link);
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
        if (d->step == STEP_HELD) {
            ask_again(f, d, STEP_READ);
            f->unsettled = true;
            client_follow_due(c, f->doubt_us);
        }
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

static void recall(struct client *c, struct kv_follower *f, struct list *waiting)
{
    while (!list_empty(waiting)) {
        struct doubt *d = container_of(waiting->next, struct doubt, link);
        if (d->search.due_us > c->follow.now_us) {
            client_follow_due(c, d->search.due_us);
            return;
        }
        ask_again(f, d, STEP_SEARCH);
    }
}

/* Moves the doubt to `waiting`, from which a new search starts after `delay_us`. */
static void search_later(struct client *c, struct doubt *d, struct list *waiting, uint64_t delay_us)
{
    d->search.asked = 0;
    d->search.incomplete = false;
    d->search.due_us = c->follow.now_us + delay_us;
    list_remove(&d->link);
    list_push_back(waiting, &d->link);
    client_follow_due(c, d->search.due_us);
}

/* Whether to ask a member that is not on the preference list. Any member can keep a hint from an earlier ring, but a large
 * cluster is searched only where that is likely. After the list, only members that receive hints are asked again. */
static bool may_hold_rows(const struct ring *ring, const struct member *m, bool after_list)
{
    bool joins_or_leaves = ring->value.phase != RING_STABLE && !m->weight != !m->old_weight;
    bool may_keep_hints = ring->value.member_count <= PREFERENCE_MAX || ring->local_homes[m->datacenter] == 0;
    return !m->dead && (joins_or_leaves || (may_keep_hints && !after_list));
}

uint32_t client_search_position(const struct ring *ring, const uint32_t *listed, uint32_t count,
                                uint32_t position)
{
    const struct ring_value *v = &ring->value;
    bool after_list = position >= v->member_count + count;
    if (!after_list && position >= v->member_count)
        return listed[count - 1 - (position - v->member_count)];
    const struct member *m = &v->members[after_list ? position - v->member_count - count : position];
    for (uint32_t i = 0; i < count; i++)
        if (listed[i] == m->id)
            return 0;
    return may_hold_rows(ring, m, after_list) ? m->id : 0;
}

/* Returns the next reachable node to search, or NULL at the end of the search. */
static const struct client_node *next_to_search(struct client *c, struct doubt *d)
{
    struct search *s = &d->search;
    const struct ring *ring = client_ring(c);
    if (!ring) {
        s->incomplete = true;
        return NULL;
    }
    if (s->epoch != ring->value.epoch)
        s->asked = 0;
    s->epoch = ring->value.epoch;
    enum follow_evicted evicted = client_follow_evicted(c, d->follower);
    s->incomplete |= evicted != EVICTED_NONE;
    if (evicted == EVICTED_RETURNING)
        s->patience_us = c->follow.now_us + FOLLOW_UNREACHABLE_US;
    uint32_t members[PREFERENCE_MAX];
    uint32_t count = ring_preference(ring, ring_partition(ring, key_token(blob_bytes(d->key))), members);
    for (; s->asked < 2 * ring->value.member_count + count; s->asked++) {
        uint32_t member = client_search_position(ring, members, count, s->asked);
        if (!member)
            continue;
        const struct client_node *p = map_get(&c->members, member);
        if (p && !client_watch_may_use(c, p))
            continue; /* The global read of STEP_CONFIRM covers the other data centres. */
        if (p && p->member == member && p->state == NODE_READY && !p->silent)
            return p;
        s->incomplete = true;
    }
    return NULL;
}

/* Whether a search that found nothing justifies giving the version up. If not, the doubt starts over with a read, so that
 * the wait for unreachable nodes counts only while a quorum answers. */
static bool is_conclusive(const struct search *s, uint64_t now_us)
{
    MUTANT(follower_skips_search, return true);
    return !s->incomplete || (s->patience_us && now_us >= s->patience_us);
}

/* Submits the read of the doubt's step. `searched` is the node to ask in STEP_SEARCH. */
static int submit(struct client *c, struct doubt *d, const struct client_node *searched)
{
    const struct kv_request local = {.flags = KV_LOCAL, .via = searched ? client_node_name(searched) : NULL};
    const struct kv_request quorum = {.flags = KV_STRICT,
                                      .r = c->ring ? quorum_of_ring(c->ring, STRICT_READ).needed : 0};
    const struct kv_request global = {.flags = KV_GLOBAL_QUORUM};
    struct client_order order = {
        .op = CLIENT_GET, .key = blob_bytes(d->key), .callback.result = on_got, .arg = d};
    if (searched)
        order.request = &local;
    else if (d->step == STEP_CONFIRM && d->search.older)
        order.request = &quorum;
    else if (d->step == STEP_CONFIRM)
        order.request = &global;
    return client_request_start(c, c->follow.now_us, &GET_REQUEST, &order);
}

void client_follow_ask(struct client *c, struct kv_follower *f)
{
    uint64_t now_us = c->follow.now_us;
    recall(c, f, &f->suspects);
    recall(c, f, &f->held);
    while (!list_empty(&f->doubts) && f->asked_count < FOLLOW_DOUBTS_MAX && f->doubt_us <= now_us) {
        struct doubt *d = container_of(f->doubts.next, struct doubt, link);
        if (d->told) {
            forget(f, d);
            continue;
        }
        if (stamp_cmp(known_stamp(f, blob_bytes(d->key)), d->stamp) != 0) {
            d->step = STEP_READ;
            d->search.patience_us = 0;
        }
        const struct client_node *searched = d->step == STEP_SEARCH ? next_to_search(c, d) : NULL;
        if (d->step == STEP_SEARCH && !searched)
            d->step = is_conclusive(&d->search, now_us) ? STEP_CONFIRM : STEP_READ;
        if (submit(c, d, searched) != KV_OK) {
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
                .flattened_from = r->kind > KV_KIND_PLAIN ? r->kind : 0,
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

enum doubt_outcome {
    DOUBT_OPEN,      /* The read was inconclusive, and is repeated. */
    DOUBT_SUSPECT,   /* The read missed the known version. */
    DOUBT_SEARCHING, /* The search goes on with the next node. */
    DOUBT_HELD,      /* A node has the known version or a newer one, which will reach the watched node. */
    DOUBT_SETTLED,
};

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
           (e->outbid || e->round < f->rounds[token_partition(e->token, f->partitions) - f->first]);
}

static enum doubt_outcome take_found(struct client *c, struct kv_follower *f, const struct doubt *d,
                                     const struct kv_result *r)
{
    struct bytes key = blob_bytes(d->key);
    if (take_value(c, f, key, r, false) != KV_OK)
        return DOUBT_OPEN;
    if (!is_regression(f, d, r))
        return DOUBT_SETTLED;
    if (d->step != STEP_CONFIRM || !d->search.older || stamp_cmp(known_stamp(f, key), d->stamp) != 0)
        return DOUBT_SUSPECT;
    if (take_value(c, f, key, r, true) != KV_OK)
        return DOUBT_OPEN;
    reset(f);
    return DOUBT_SETTLED;
}

static enum doubt_outcome take_searched(struct client *c, struct kv_follower *f, struct doubt *d,
                                        const struct kv_result *r)
{
    struct known_key *e = known_find(&f->known, blob_bytes(d->key));
    if (!e || d->told || stamp_cmp(e->stamp, d->stamp) != 0)
        return DOUBT_OPEN;
    if (!e->live && !d->search.older)
        return DOUBT_SETTLED; /* The key has expired meanwhile. */
    d->search.asked++;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND) {
        d->search.incomplete = true;
        return DOUBT_SEARCHING;
    }
    int order = stamp_cmp((struct stamp){r->stamp.hlc, r->stamp.origin}, e->stamp);
    if (order > 0 && r->status == KV_E_NOT_FOUND && !d->search.older) {
        known_gone(&f->known, e, client_follow_hlc(c)); /* A delete explains the absence: nothing is lost. */
        return DOUBT_SETTLED;
    }
    return order < 0 ? DOUBT_SEARCHING : DOUBT_HELD;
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
    if (!e || !e->live)
        return DOUBT_SETTLED;
    if (known_had_expired(e, question_time_ms(r->asked_mark, hlc_to_ms(client_follow_hlc(c))))) {
        known_expire(&f->known, e, client_follow_hlc(c));
        return DOUBT_SETTLED;
    }
    if (d->step != STEP_CONFIRM)
        return DOUBT_SUSPECT;
    known_gone(&f->known, e, client_follow_hlc(c));
    if (f->flags & KV_REPORT_RESET)
        reset(f);
    return DOUBT_SETTLED;
}

static bool is_outbid(const struct kv_follower *f, const struct doubt *d)
{
    const struct known_key *e = known_find(&f->known, blob_bytes(d->key));
    return e && e->outbid;
}

static enum doubt_outcome take_result(struct client *c, struct kv_follower *f, struct doubt *d,
                                      const struct kv_result *r)
{
    bool was_outbid = is_outbid(f, d);
    enum doubt_outcome outcome = d->step == STEP_SEARCH ? take_searched(c, f, d, r) : take_answer(c, f, d, r);
    if (d->told)
        return DOUBT_SETTLED;
    if (outcome == DOUBT_SETTLED && is_outbid(f, d)) {
        /* The round may yet reach the other replicas, and the watched replica would not report that. */
        d->search.older = true;
        return DOUBT_HELD;
    }
    /* The outbid version has hidden the watched replica's own row, which the read may have missed. */
    if (outcome == DOUBT_SETTLED && was_outbid && f->partitions)
        client_follow_relist(f, token_partition(key_token(blob_bytes(d->key)), f->partitions));
    return outcome;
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
    const struct kv_result *r = &done->result;
    enum doubt_outcome outcome = take_result(c, f, d, r);
    if (outcome != DOUBT_SUSPECT && outcome != DOUBT_SEARCHING)
        d->search.patience_us = 0;
    switch (outcome) {
    case DOUBT_OPEN:
        f->doubt_us = c->follow.now_us + FOLLOW_DOUBT_US;
        ask_again(f, d, STEP_READ);
        break;
    case DOUBT_SUSPECT:
        d->search.older = r->status == KV_OK;
        d->step = STEP_SEARCH;
        if (!d->search.patience_us)
            d->search.patience_us = c->follow.now_us + FOLLOW_UNREACHABLE_US;
        search_later(c, d, &f->suspects, FOLLOW_LOST_US);
        break;
    case DOUBT_SEARCHING: ask_again(f, d, STEP_SEARCH); break;
    case DOUBT_HELD:
        d->step = STEP_HELD;
        search_later(c, d, &f->held, FOLLOW_HELD_US);
        break;
    case DOUBT_SETTLED:
        if (d->again)
            ask_again(f, d, STEP_READ);
        else
            forget(f, d);
        break;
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
    free_all(&f->held);
    while ((link = list_pop_front(&f->asked))) {
        container_of(link, struct doubt, link)->follower = NULL;
        list_push_back(&c->follow.orphans, link);
    }
}

void client_follow_bury(struct client *c)
{
    free_all(&c->follow.orphans);
}
