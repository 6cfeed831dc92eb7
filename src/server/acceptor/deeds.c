/* The deduplication table: the requests (deeds) in the rows that this replica has accepted. With it, a request that is repeated
 * through another node is applied only once. The table is in memory only, so after a restart or an eviction the outcome of a
 * repeated request is unknown. A deed has at most 24 bytes of its answer, and DEEDS_KEPT deeds take 8 MB.
 *
 * The rows of a key form a chain, in which each is made from the one before it, its base. A replica that accepts them one after
 * the other knows every request in the newest. Where a link is missing, the chain begins anew, and covers only younger
 * requests. An accept that does not continue the chain waits in the key's fork first.
 *
 * The locks and releases of transactions leave no deeds. A replica still remembers the keys whose recent rows contain only such
 * steps. A conditional write that loses a round to a transaction is then known not to have been applied, and can be repeated.
 *
 * Of a result above DEED_VALUE_BYTES, a deed holds only a hash. Once the key's value is replaced, only the proposer that computed such a
 * result can report it, and a repeated request at another node ends as timeout. */
#include <stdlib.h>

#include "model/lock.h"
#include "server/acceptor/internal.h"

#define CHAIN_ROWS 4u

/* What an accept says about the origin of its row. It is true whether or not the replica has accepted the row. */
struct accept {
    struct stamp row, base;
    bool base_put;    /* No round has made the base. */
    bool keeps_chain; /* The key needs a chain even if it has no deeds. */
    uint32_t deed_count;
    const struct deed *deeds;
};

/* What is known of a key's row. */
struct chain {
    uint64_t token;
    struct stamp rows[CHAIN_ROWS]; /* The newest comes first, and each was made from the next. */
    uint32_t row_count;
    uint64_t since;      /* every request in the row whose id is above is here */
    uint64_t puts_since; /* The same for requests that no earlier ballot can contain, such as puts. */
    struct list deeds;   /* in the order of their rows */
    struct list by_use;  /* In deeds.empty while the chain is kept without deeds. */
};

struct kept {
    struct list by_age, of_chain;
    struct chain *chain;
    struct stamp row; /* that it was made in */
    struct deed deed;
};

/* Several keys can have a deed with the same id. For example, every repeated read has the id zero. */
static uint64_t key_of(const struct chain *c, struct stamp id)
{
    return hash64_mix(id.hlc + hash64_mix(id.origin + hash64_mix(c->token)));
}

static void forget(struct deeds *all, struct kept *k)
{
    list_remove(&k->by_age);
    list_remove(&k->of_chain);
    map_remove(&all->all, key_of(k->chain, k->deed.id));
    all->count--;
    free(k);
}

static void tidy(struct deeds *all, struct chain *c)
{
    if (!list_empty(&c->deeds))
        return;
    map_remove(&all->keys, c->token);
    free(c);
}

static void unlist_empty(struct deeds *all, struct chain *c)
{
    list_remove(&c->by_use);
    all->empty_count--;
}

static void drop_oldest_empty(struct deeds *all)
{
    struct chain *c = container_of(all->empty.next, struct chain, by_use);
    unlist_empty(all, c);
    tidy(all, c);
}

/* LOCK and RELEASE leave no deeds. Without a chain, a conditional write that competes with them could not be shown to be
 * absent from their rows, and would end with an unknown outcome. */
static void keep_empty(struct deeds *all, struct chain *c)
{
    list_push_back(&all->empty, &c->by_use);
    if (++all->empty_count > min_u32(all->limit, EMPTY_CHAINS_KEPT))
        drop_oldest_empty(all);
}

/* The oldest is no longer vouched for. */
static void drop_oldest(struct deeds *all)
{
    struct kept *k = container_of(all->by_age.next, struct kept, by_age);
    struct chain *c = k->chain;
    MUTANT(deed_evicted, forget(all, k); tidy(all, c); return);
    c->since = hlc_merge(c->since, k->deed.id.hlc);
    c->puts_since = hlc_merge(c->puts_since, k->deed.id.hlc);
    forget(all, k);
    tidy(all, c);
}

/* Drops what was made in rows above this one. */
static void cut(struct deeds *all, struct chain *c, struct stamp row)
{
    while (!list_empty(&c->deeds)) {
        struct kept *k = container_of(c->deeds.prev, struct kept, of_chain);
        if (stamp_cmp(k->row, row) <= 0)
            return;
        forget(all, k);
    }
}

/* No request that is younger is in the row. What was in one before a put is gone with it. */
static uint64_t slack_above(struct stamp row, bool put)
{
    return row.hlc + (put ? 0 : DEED_SPAN_HLC);
}

static struct chain *new_chain(struct deeds *all, uint64_t token)
{
    struct chain *c = calloc(1, sizeof *c);
    if (!c || map_set(&all->keys, token, c) != KV_OK) {
        free(c);
        return NULL;
    }
    list_init(&c->deeds);
    c->token = token;
    c->row_count = 1;
    return c;
}

static void keep(struct deeds *all, struct chain *c, const struct deed *deed)
{
    uint64_t key = key_of(c, deed->id);
    if (map_get(&all->all, key))
        return; /* told again */
    struct kept *k = calloc(1, sizeof *k);
    if (!k || map_set(&all->all, key, k) != KV_OK) {
        free(k);
        c->since = c->puts_since = UINT64_MAX;
        return;
    }
    k->chain = c;
    k->row = c->rows[0];
    k->deed = *deed;
    list_push_back(&all->by_age, &k->by_age);
    list_push_back(&c->deeds, &k->of_chain);
    all->count++;
}

/* Returns `row_count` if the chain does not have the row. */
static uint32_t position_of(const struct chain *c, struct stamp row)
{
    uint32_t at = 0;
    while (at < c->row_count && stamp_cmp(c->rows[at], row) != 0)
        at++;
    return at;
}

/* Makes the accepted row the successor of its base. The chain begins anew if it lacks that base. */
static void extend(struct deeds *all, struct chain *c, const struct accept *accept)
{
    uint32_t at = position_of(c, accept->base), kept = c->row_count - at;
    cut(all, c, kept ? accept->base : (struct stamp){0, 0});
    if (kept) {
        kept = kept < CHAIN_ROWS ? kept : CHAIN_ROWS - 1;
        memmove(c->rows + 1, c->rows + at, kept * sizeof *c->rows);
    } else {
        c->rows[++kept] = accept->base;
        c->since = slack_above(accept->base, accept->base_put);
        c->puts_since = accept->base.hlc;
    }
    c->rows[0] = accept->row;
    c->row_count = kept + 1;
}

/* `c` is NULL if the key has no chain. */
static void append(struct deeds *all, uint64_t token, struct chain *c, const struct accept *accept)
{
    bool was_empty = c && c->by_use.next, stays = was_empty || accept->keeps_chain;
    if (!c && !accept->deed_count && !stays)
        return;
    if (was_empty)
        unlist_empty(all, c);
    if (!c && !(c = new_chain(all, token)))
        return;
    extend(all, c, accept);
    for (uint32_t i = 0; i < accept->deed_count; i++)
        keep(all, c, &accept->deeds[i]);
    if (stays && list_empty(&c->deeds))
        keep_empty(all, c);
    else
        tidy(all, c);
    while (all->count > all->limit)
        drop_oldest(all);
}

/* ---- Forks: the latest accepts of the keys on which proposers compete ----
 *
 * Rival proposers build on each other's undecided rows, so the rows of such a key form a tree, and its accepts arrive in
 * any order. A replica cannot tell yet which branch will be decided. It holds the accepts here until later ones show
 * that, and only then appends them to the key's chain. */

/* The held accepts from which a row descends. The row's own accept comes first, and each was made from the next. */
struct ancestry {
    const struct accept *accepts[FORK_ACCEPTS];
    uint32_t count;
};

struct held_accept {
    struct accept accept;
    struct deed deeds[];
};

struct fork {
    struct list by_use;
    uint64_t token;
    uint32_t count;
    struct held_accept *held[FORK_ACCEPTS]; /* In ascending order of their ballots. */
};

static size_t held_bytes(const struct accept *accept)
{
    return sizeof(struct held_accept) + accept->deed_count * sizeof(struct deed);
}

static const struct fork *fork_of(const struct deeds *all, uint64_t token)
{
    return all->fork_bytes ? map_get(&all->forks, token) : NULL;
}

static void trace(const struct fork *f, struct stamp row, struct ancestry *out)
{
    out->count = 0;
    for (uint32_t i = f ? f->count : 0; i-- > 0;) {
        const struct accept *accept = &f->held[i]->accept;
        if (stamp_cmp(accept->row, row) == 0) {
            out->accepts[out->count++] = accept;
            row = accept->base;
        }
    }
}

/* A wrong guess costs only knowledge, never correctness. The newest accept alone would be a poor guide, because the accept
 * of its base may still be in flight. */
static bool oldest_is_winning(const struct fork *f)
{
    struct ancestry line;
    for (uint32_t i = f->count / 2; i < f->count; i++) {
        trace(f, f->held[i]->accept.row, &line);
        if (line.count && line.accepts[line.count - 1] == &f->held[0]->accept)
            return true;
    }
    return false;
}

static bool is_one_line(const struct fork *f)
{
    struct ancestry line;
    trace(f, f->held[f->count - 1]->accept.row, &line);
    return line.count == f->count;
}

static void settle_oldest(struct deeds *all, struct fork *f)
{
    if (oldest_is_winning(f))
        append(all, f->token, map_get(&all->keys, f->token), &f->held[0]->accept);
    all->fork_bytes -= held_bytes(&f->held[0]->accept);
    free(f->held[0]);
    f->count--;
    for (uint32_t i = 0; i < f->count; i++)
        f->held[i] = f->held[i + 1];
}

static void end_fork(struct deeds *all, struct fork *f)
{
    while (f->count)
        settle_oldest(all, f);
    map_remove(&all->forks, f->token);
    list_remove(&f->by_use);
    all->fork_bytes -= sizeof *f;
    free(f);
}

/* Finds or creates the key's fork, and makes it the most recently used. Returns NULL without memory. */
static struct fork *use_fork(struct deeds *all, uint64_t token)
{
    struct fork *f = map_get(&all->forks, token);
    if (!f) {
        f = calloc(1, sizeof *f);
        if (!f || map_set(&all->forks, token, f) != KV_OK) {
            free(f);
            return NULL;
        }
        f->token = token;
        all->fork_bytes += sizeof *f;
    }
    list_remove(&f->by_use);
    list_push_back(&all->forks_by_use, &f->by_use);
    return f;
}

static void insert(struct deeds *all, struct fork *f, const struct accept *accept)
{
    KV_ASSERT(f->count < FORK_ACCEPTS);
    uint32_t at = f->count;
    while (at && stamp_cmp(f->held[at - 1]->accept.row, accept->row) > 0)
        at--;
    bool is_repeated = at && stamp_cmp(f->held[at - 1]->accept.row, accept->row) == 0;
    struct held_accept *copy = is_repeated ? NULL : malloc(held_bytes(accept));
    if (!copy)
        return;
    copy->accept = *accept;
    copy->accept.deeds = copy->deeds;
    if (accept->deed_count)
        memcpy(copy->deeds, accept->deeds, accept->deed_count * sizeof *accept->deeds);
    for (uint32_t i = f->count++; i > at; i--)
        f->held[i] = f->held[i - 1];
    f->held[at] = copy;
    all->fork_bytes += held_bytes(accept);
}

/* Copies the accept, or drops it without memory. Older accepts on the winning branch, of any key, may join their chains. */
static void forks_add(struct deeds *all, uint64_t token, const struct accept *accept)
{
    struct fork *f = use_fork(all, token);
    if (!f)
        return;
    insert(all, f, accept);
    if (f->count == FORK_ACCEPTS && is_one_line(f)) /* The rivalry is over. */
        end_fork(all, f);
    else if (f->count == FORK_ACCEPTS)
        settle_oldest(all, f);
    while (all->fork_bytes > FORKS_MAX_BYTES)
        end_fork(all, container_of(all->forks_by_use.next, struct fork, by_use));
}

/* ---- Noting and recalling ---- */

void deeds_note(struct deeds *all, uint64_t token, const struct msg_write *w)
{
    if (!(w->row.flags & ROW_UPDATED) || w->flags)
        return;
    struct chain *c = map_get(&all->keys, token);
    struct accept accept = {.row = w->row.stamp,
                            .base = w->base,
                            .base_put = w->base_put,
                            .keeps_chain = row_is_wrapped(&w->row) || row_is_guarded(&w->row),
                            .deed_count = w->deed_count,
                            .deeds = w->deeds};
    /* A proposer of release 0.2 names neither base nor requests, so its accept can only end the chain. */
    bool is_blank = stamp_is_zero(w->base) && !w->deed_count && !accept.keeps_chain;
    if (is_blank || (!fork_of(all, token) && (!c || position_of(c, w->base) == 0)))
        append(all, token, c, &accept);
    else
        forks_add(all, token, &accept);
}

/* What the replica knows about the rows from which one row descends. */
struct descent {
    struct ancestry recent;
    struct stamp root;         /* The newest of those rows that is not in `recent`. */
    const struct chain *chain; /* It is NULL unless it has the root. */
    uint64_t since, puts_since;
};

static void trace_descent(const struct acceptor *a, uint64_t token, const struct row *row, struct descent *d)
{
    struct stamp ballot = row_ballot(row_view_of(row));
    trace(fork_of(&a->deeds, token), ballot, &d->recent);
    const struct accept *oldest = d->recent.count ? d->recent.accepts[d->recent.count - 1] : NULL;
    bool root_is_put = oldest ? oldest->base_put : !(row->flags & ROW_ROUND_FLAGS);
    const struct chain *c = map_get(&a->deeds.keys, token);
    d->root = oldest ? oldest->base : ballot;
    d->chain = c && position_of(c, d->root) < c->row_count ? c : NULL;
    d->since = d->chain ? c->since : slack_above(d->root, root_is_put);
    d->puts_since = d->chain ? c->puts_since : d->root.hlc;
}

/* Later accepts may repeat a deed, so the oldest one counts. `made_in` gets its row. */
static const struct deed *find_deed(const struct deeds *all, const struct descent *d, struct stamp id,
                                    struct stamp *made_in)
{
    const struct kept *k = d->chain ? map_get(&all->all, key_of(d->chain, id)) : NULL;
    if (k && k->chain == d->chain && stamp_cmp(k->deed.id, id) == 0 && stamp_cmp(k->row, d->root) <= 0) {
        *made_in = k->row;
        return &k->deed;
    }
    for (uint32_t i = d->recent.count; i-- > 0;) {
        const struct accept *accept = d->recent.accepts[i];
        *made_in = accept->row;
        for (uint32_t j = 0; j < accept->deed_count; j++)
            if (stamp_cmp(accept->deeds[j].id, id) == 0)
                return &accept->deeds[j];
    }
    return NULL;
}

static bool is_newer_put(const struct deed *deed, struct stamp put)
{
    return (deed->flags & DEED_PUT) && stamp_cmp(deed->id, put) > 0;
}

/* Only a row with a ballot above the put can have absorbed a newer one. */
static bool has_absorbed_newer(const struct descent *d, struct stamp put)
{
    for (uint32_t i = 0; i < d->recent.count; i++)
        for (uint32_t j = 0; j < d->recent.accepts[i]->deed_count; j++)
            if (is_newer_put(&d->recent.accepts[i]->deeds[j], put))
                return true;
    if (!d->chain)
        return false;
    for (const struct list *it = d->chain->deeds.prev; it != &d->chain->deeds; it = it->prev) {
        const struct kept *k = container_of(it, struct kept, of_chain);
        if (k->row.hlc < put.hlc)
            break;
        if (is_newer_put(&k->deed, put) && stamp_cmp(k->row, d->root) <= 0)
            return true;
    }
    return false;
}

/* Whether the row still shows the result of the accept `made_in`. A batch that was proposed again has an earlier version. */
static bool is_current(const struct deed *deed, struct stamp made_in, const struct row *row)
{
    struct stamp version = stamp_is_zero(deed->version) ? made_in : deed->version;
    return stamp_cmp(made_in, row->stamp) == 0 || stamp_cmp(version, row_visible_stamp(row)) == 0;
}

void acceptor_recall(const struct acceptor *a, uint64_t token, const struct row *row, struct deed *asked,
                     uint32_t count)
{
    if (!count)
        return;
    struct descent d;
    trace_descent(a, token, row, &d);
    for (uint32_t i = 0; i < count; i++) {
        struct stamp id = asked[i].id, made_in;
        bool is_put = asked[i].flags & DEED_PUT;
        const struct deed *done = find_deed(&a->deeds, &d, id, &made_in);
        MUTANT(update_unrecalled, done = NULL);
        bool none = id.hlc > (is_put ? d.puts_since : d.since) || asked[i].first_ballot_hlc > d.puts_since;
        asked[i] =
            done ? *done : (struct deed){.id = id, .flags = asked[i].flags & (DEED_UNREAD | DEED_RESIZED)};
        asked[i].flags |= !done && is_put && has_absorbed_newer(&d, id) ? DEED_SUPERSEDED : 0;
        asked[i].fate = done ? DEED_DONE : none ? DEED_NONE : DEED_UNKNOWN;
        if (done && !is_current(done, made_in, row))
            asked[i].flags &= (uint8_t)~DEED_LAST;
    }
}

void deeds_deinit(struct deeds *all)
{
    while (all->fork_bytes)
        end_fork(all, container_of(all->forks_by_use.next, struct fork, by_use));
    while (all->count)
        drop_oldest(all);
    while (all->empty_count)
        drop_oldest_empty(all);
    map_deinit(&all->forks);
    map_deinit(&all->keys);
    map_deinit(&all->all);
}
