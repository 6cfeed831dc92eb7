/* Which partitions are taken over next, and from which members: see takeover.h. The sessions are those of
 * entropy_session.c. */
#include "server/repair/entropy_internal.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/number.h"
#include "kv_error.h"
#include "ring/quorum.h"

#define SAMPLE_US       UINT64_C(1000000)
#define LARGE_ROW_BYTES 2048u

void takeover_init(struct entropy *e)
{
    struct takeovers *all = &e->takeovers;
    all->rate.per_second = e->config.take_rate_bytes ? e->config.take_rate_bytes : TAKEOVER_RATE_BYTES;
    all->given.per_second = all->rate.per_second;
    all->wake_us = UINT64_MAX;
}

/* Something may have become possible. */
void takeover_wake(struct entropy *e, uint64_t now_us)
{
    if (e->takeovers.wanted)
        e->takeovers.wake_us = now_us;
}

void takeover_drop(struct entropy *e)
{
    free(e->takeovers.wants);
    e->takeovers.wants = NULL;
    e->takeovers.wanted = e->takeovers.whole = 0;
    e->takeovers.wake_us = UINT64_MAX;
}

/* ---- what is wanted */

static struct want *want_of(const struct entropy *e, uint32_t partition)
{
    struct want *w = e->takeovers.wants ? &e->takeovers.wants[partition] : NULL;
    return w && w->what.urgency ? w : NULL;
}

int takeover_want(struct entropy *e, struct now now, uint32_t partition, const struct takeover *t)
{
    struct takeovers *all = &e->takeovers;
    KV_ASSERT(e->ring && partition < e->partition_count && t->urgency > 0 && t->from.needed <= t->from.count);
    if (!all->wants)
        all->wants = calloc(e->partition_count, sizeof *all->wants);
    if (!all->wants)
        return KV_E_NO_MEMORY;
    takeover_cancel(e, partition);
    bool whole = quorum_has_streamed(&t->from, 0);
    all->wants[partition] = (struct want){.what = *t, .whole = whole};
    all->wants[partition].what.urgency = whole ? 0 : t->urgency;
    all->whole += whole;
    all->wanted += !whole;
    takeover_wake(e, now.mono_us);
    return KV_OK;
}

/* A session that is under way with it goes on. What it brings is dropped if it is not needed (drop.h). */
void takeover_cancel(struct entropy *e, uint32_t partition)
{
    struct takeovers *all = &e->takeovers;
    struct want *w = all->wants ? &all->wants[partition] : NULL;
    if (!w)
        return;
    all->wanted -= w->what.urgency > 0;
    all->whole -= w->whole;
    *w = (struct want){0};
}

static bool next_whole(struct entropy *e, bool mended, uint32_t *partition)
{
    struct takeovers *all = &e->takeovers;
    for (uint32_t i = 0; all->whole && i < e->partition_count; i++) {
        if (!all->wants[i].whole || all->wants[i].what.mends != mended)
            continue;
        all->wants[i].whole = false;
        all->whole--;
        *partition = i;
        return true;
    }
    return false;
}

bool takeover_whole(struct entropy *e, uint32_t *partition)
{
    return next_whole(e, false, partition);
}

bool takeover_mended(struct entropy *e, uint32_t *partition)
{
    return next_whole(e, true, partition);
}

bool takeover_has_news(const struct entropy *e)
{
    return e->takeovers.whole > 0;
}

/* ---- which is next */

static uint32_t per_source(const struct entropy *e)
{
    return e->foreground ? 1 : TAKEOVER_PER_SOURCE;
}

static uint8_t source_bit(const struct want *w, uint32_t member)
{
    for (uint32_t i = 0; i < w->what.from.count; i++)
        if (w->what.from.members[i] == member)
            return (uint8_t)(1u << i);
    return 0;
}

/* The sources that may be read next, as bits. A source in another data centre waits for the local ones, even if those are
 * busy, because it would otherwise send rows across the link that are already on this side. */
static uint32_t open_sources(const struct entropy *e, const struct want *w)
{
    const struct ring_sources *from = &w->what.from;
    uint32_t local = positions_below(from->local_count), unread = ~(uint32_t)w->read;
    for (uint32_t i = 0; i < from->local_count; i++) {
        const struct partner *p = entropy_peer(e, from->members[i]);
        if (p && p->reachable && !((w->read | w->failed) >> i & 1))
            return unread & local;
    }
    bool needs_remote = (uint32_t)__builtin_popcount(w->read & ~local) + from->local_needed < from->needed;
    return needs_remote ? unread : unread & local;
}

/* The member to read it from: one that has not failed, with few sessions. NULL: none now; `*again_us` is when
 * to look again. */
static struct partner *choose_source(const struct entropy *e, const struct want *w, uint64_t now_us,
                                     uint64_t *again_us)
{
    struct partner *best = NULL;
    uint32_t least = UINT32_MAX, open = open_sources(e, w);
    for (uint32_t i = 0; i < w->what.from.count; i++) {
        struct partner *p = entropy_peer(e, w->what.from.members[i]);
        if (!(open >> i & 1) || !p || !p->reachable || p->giving >= per_source(e))
            continue;
        if (p->given_us > now_us) {
            *again_us = min_u64(*again_us, p->given_us);
            continue;
        }
        uint32_t cost = p->giving + (w->failed >> i & 1 ? TAKEOVER_SESSIONS : 0);
        if (cost >= least)
            continue;
        least = cost;
        best = p;
    }
    return best;
}

static bool is_waiting(const struct entropy *e, uint32_t partition, uint64_t now_us)
{
    const struct want *w = want_of(e, partition);
    return w && !w->session && w->at_us <= now_us && !entropy_held(e, partition);
}

/* What a source could not give comes last, and in turn, lest it hold up all others. What one source has given is finished
 * before more is begun: else hardly any partition would be whole before the end. */
static uint32_t rank_of(const struct want *w)
{
    return !w->what.urgency ? 0 : w->failed ? 1 : 2u * w->what.urgency + (w->read != 0);
}

/* The first of the most urgent partitions that can be read now, and from which member. NULL: none. */
static struct partner *choose(struct entropy *e, uint32_t *first, uint64_t now_us)
{
    struct takeovers *all = &e->takeovers;
    struct partner *best = NULL;
    uint32_t best_rank = 0;
    all->wake_us = UINT64_MAX;
    for (uint32_t n = 0; all->wanted && n < e->partition_count; n++) {
        uint32_t i = (all->at + n) % e->partition_count;
        const struct want *w = &all->wants[i];
        uint32_t rank = rank_of(w);
        if (rank <= best_rank || w->session)
            continue;
        if (!is_waiting(e, i, now_us)) {
            all->wake_us = min_u64(all->wake_us, w->at_us > now_us ? w->at_us : now_us + TAKEOVER_RETRY_US);
            continue;
        }
        struct partner *p = choose_source(e, w, now_us, &all->wake_us);
        if (!p)
            continue;
        best = p;
        best_rank = rank;
        *first = i;
    }
    all->at = best ? *first + 1 : all->at;
    return best;
}

/* Others that are as urgent, and come from the same member, go with it. One that has failed goes alone: it
 * would make the others fail too. */
static uint64_t fill_batch(struct entropy *e, struct session *s, uint32_t first, uint32_t member,
                           uint64_t now_us)
{
    const struct want *w = want_of(e, first);
    bool alone = w->failed != 0;
    uint32_t count = 0;
    for (uint32_t i = first; i < e->partition_count && count < (alone ? 1 : TAKEOVER_BATCH); i++) {
        struct want *next = want_of(e, i);
        if (!is_waiting(e, i, now_us) || next->what.urgency != w->what.urgency || !next->read != !w->read ||
            next->what.filled != w->what.filled || next->what.mends != w->what.mends ||
            !(source_bit(next, member) & open_sources(e, next)) || (next->failed && i != first))
            continue;
        next->session = (uint8_t)(s - e->sessions);
        next->at_us = 0;
        s->list[count++] = (struct tree){.partition = i};
    }
    return (UINT64_C(1) << count) - 1;
}

static struct session *free_session(struct entropy *e)
{
    for (uint32_t i = ENTROPY_SESSIONS; i < SESSIONS_ALL; i++)
        if (e->sessions[i].state == SESSION_NONE)
            return &e->sessions[i];
    return NULL;
}

void takeover_tick(struct entropy *e, const struct step *t)
{
    struct takeovers *all = &e->takeovers;
    while (all->wake_us <= t->now.mono_us) {
        uint32_t first = 0;
        struct session *s = free_session(e);
        struct partner *p = s ? choose(e, &first, t->now.mono_us) : NULL;
        if (!s)
            all->wake_us = UINT64_MAX; /* the next that ends wakes us */
        if (!p)
            return;
        if (!s->list)
            s->list = calloc(TAKEOVER_BATCH, sizeof *s->list);
        if (!s->list || session_reserve(s) != KV_OK) {
            all->wake_us = t->now.mono_us + TAKEOVER_RETRY_US;
            return;
        }
        p->giving++;
        all->wake_us = t->now.mono_us;
        session_begin_wanted(s, p->id, fill_batch(e, s, first, p->id, t->now.mono_us),
                             &want_of(e, first)->what);
        session_due(e, s, t);
    }
}

/* ---- what comes of it */

/* What the session is still wanted for; not what was cancelled, or wanted anew, since it began. */
static struct want *want_of_session(const struct entropy *e, const struct session *s, uint32_t tree)
{
    struct want *w = want_of(e, s->list[tree].partition);
    return w && w->session == (uint32_t)(s - e->sessions) ? w : NULL;
}

bool takeover_goes_on(const struct entropy *e, struct session *s)
{
    for (uint64_t left = s->trees; left; left &= left - 1)
        if (!want_of_session(e, s, (uint32_t)__builtin_ctzll(left)))
            s->trees &= ~(left & -left);
    return s->trees != 0;
}

void takeover_read(struct entropy *e, const struct session *s, uint64_t trees)
{
    struct takeovers *all = &e->takeovers;
    for (; trees; trees &= trees - 1) {
        struct want *w = want_of_session(e, s, (uint32_t)__builtin_ctzll(trees));
        if (!w)
            continue;
        w->session = 0;
        if (w->at_us)
            continue; /* a row was held back */
        w->read |= source_bit(w, s->member);
        if (!quorum_has_streamed(&w->what.from, w->read))
            continue;
        w->what.urgency = 0;
        w->whole = true;
        all->wanted--;
        all->whole++;
    }
}

/* Only a source that has lost rows of the partition, or never had them, is passed over from now on. One that
 * compares these partitions with another home is left alone for as long as that may take. */
void takeover_left(struct entropy *e, const struct session *s, uint64_t trees, int why, uint64_t now_us)
{
    bool cannot = why == KV_E_CORRUPT || why == KV_E_INVALID || why == KV_E_IO;
    bool engaged = why == KV_E_AGAIN && !s->takes;
    e->takeovers.counters.timeouts += why == KV_E_TIMEOUT;
    e->takeovers.counters.damaged += why == KV_E_MALFORMED;
    e->takeovers.counters.refused += why != KV_E_TIMEOUT && why != KV_E_UNAVAILABLE;
    if (!engaged)
        entropy_peer(e, s->member)->given_us = now_us + TAKEOVER_RETRY_US;
    for (; trees; trees &= trees - 1) {
        struct want *w = want_of_session(e, s, (uint32_t)__builtin_ctzll(trees));
        if (!w)
            continue;
        w->session = 0;
        w->failed |= cannot ? source_bit(w, s->member) : 0;
        w->at_us = engaged ? now_us + ENTROPY_AGAIN_US : 0;
    }
}

void takeover_over(struct entropy *e, const struct session *s, uint64_t now_us)
{
    entropy_peer(e, s->member)->giving--;
    takeover_wake(e, now_us);
}

/* ---- how much */

void takeover_received(struct entropy *e, const struct message *m, uint32_t rows, uint64_t now_us)
{
    struct takeovers *all = &e->takeovers;
    struct takeover_counters *c = &all->counters;
    size_t bytes = message_weight(m);
    rate_take(&all->rate, now_us, bytes);
    c->pages++;
    c->rows += rows;
    c->bytes += bytes;
    if (now_us - all->sampled_us < SAMPLE_US)
        return;
    c->rate_bytes = (c->bytes - all->sampled_bytes) * 1000000 / (now_us - all->sampled_us);
    all->sampled_us = now_us;
    all->sampled_bytes = c->bytes;
}

void takeover_given(struct entropy *e, const struct message *m, uint64_t now_us)
{
    size_t bytes = message_weight(m);
    rate_take(&e->takeovers.given, now_us, bytes);
    e->takeovers.counters.pages_given++;
    e->takeovers.counters.bytes_given += bytes;
}

bool takeover_may_give(struct entropy *e, uint64_t now_us)
{
    uint32_t giving = 0;
    for (uint32_t i = 0; i < ENTROPY_SERVES; i++)
        giving += e->serves[i].state == SERVE_COMPARE && e->serves[i].gives;
    uint32_t giving_max = e->foreground && !e->config.scheduled ? 1 : TAKEOVER_GIVES;
    bool may = giving < giving_max && rate_allows(&e->takeovers.given, now_us);
    e->takeovers.counters.denied += !may;
    return may;
}

/* A page delays foreground writes mainly by the number of its rows, so pages of large rows may be larger. */
uint32_t takeover_page_bytes(const struct entropy *e)
{
    const struct takeover_counters *c = &e->takeovers.counters;
    bool large_rows = e->config.scheduled && c->bytes > c->rows * LARGE_ROW_BYTES && c->rows > 0;
    uint32_t busy_bytes = large_rows ? 2 * TAKEOVER_BUSY_PAGE_BYTES : TAKEOVER_BUSY_PAGE_BYTES;
    return e->foreground ? busy_bytes : ENTROPY_PAGE_BYTES;
}

struct takeover_counters takeover_counters(const struct entropy *e)
{
    struct takeover_counters c = e->takeovers.counters;
    c.rate_bytes = e->takeovers.wanted ? c.rate_bytes : 0;
    return c;
}

/* ---- members, and what others ask */

bool takeover_busy(const struct entropy *e, uint32_t partition)
{
    const struct want *w = want_of(e, partition);
    return w && w->session;
}

void takeover_check(const struct entropy *e)
{
    const struct takeovers *all = &e->takeovers;
    uint32_t wanted = 0, whole = 0, giving = 0, open = 0;
    for (uint32_t i = 0; all->wants && i < e->partition_count; i++) {
        const struct want *w = &all->wants[i];
        wanted += w->what.urgency > 0;
        whole += w->whole;
        KV_ASSERT(!w->session || e->sessions[w->session].state != SESSION_NONE);
        KV_ASSERT(!w->what.urgency || !quorum_has_streamed(&w->what.from, w->read));
    }
    KV_ASSERT(wanted == all->wanted && whole == all->whole);
    for (uint32_t i = 0; i < e->peer_count; i++)
        giving += e->peers[i]->giving;
    for (uint32_t i = ENTROPY_SESSIONS; i < SESSIONS_ALL; i++)
        open += e->sessions[i].state != SESSION_NONE;
    KV_ASSERT(giving == open);
}
