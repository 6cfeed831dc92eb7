/* Comparing some partitions with one peer: see the states in entropy_internal.h, the messages in entropy.h.
 */
#include "server/repair/entropy_session.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/list.h"
#include "kv_error.h"

/* ---- begin and end */

int session_reserve(struct session *s)
{
    if (!s->own)
        s->own = malloc(COMPARE_DIGESTS_MAX * sizeof *s->own);
    return s->own ? KV_OK : KV_E_NO_MEMORY;
}

static void begin(struct session *s, uint32_t member, uint64_t trees)
{
    KV_ASSERT(s->state == SESSION_NONE && trees);
    s->waits = false;
    s->at_us = 0;
    s->member = member;
    s->trees = trees;
    s->own_count = 0;
}

int session_begin(struct entropy *e, struct session *s, uint32_t member, uint64_t trees)
{
    if (session_reserve(s) != KV_OK)
        return KV_E_NO_MEMORY;
    begin(s, member, trees);
    s->state = SESSION_ROOTS;
    s->list = e->slice.trees;
    e->counters.sessions++;
    return KV_OK;
}

static void begin_ranges(struct session *s)
{
    s->partly = false;
    s->from.token = s->upto.token = 0;
    buf_clear(&s->from.key);
    buf_clear(&s->upto.key);
    session_go_to(s, SESSION_DIGESTS);
}

void session_begin_wanted(struct session *s, uint32_t member, uint64_t trees, const struct takeover *how)
{
    begin(s, member, trees);
    s->takes = !how->mends;
    s->hashed = false;
    s->frugal = how->frugal;
    for (uint64_t left = trees; left; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctzll(left);
        s->pull[i] = s->push[i] = 0;
        s->both[i] = UINT64_MAX;
    }
    begin_ranges(s);
    if (how->filled)
        session_go_to(s, SESSION_TREES);
}

void session_drop(struct session *s)
{
    s->state = SESSION_NONE;
    s->waits = false;
    s->at_us = UINT64_MAX;
    s->trees = 0;
}

void session_deinit(struct session *s)
{
    free(s->own);
    if (s->wanted)
        free(s->list);
    buf_deinit(&s->from.key);
    buf_deinit(&s->upto.key);
    buf_deinit(&s->next.key);
    span_deinit(&s->span);
    parcel_deinit(&s->parcel);
}

void session_end(struct entropy *e, struct session *s, const struct step *t)
{
    if (s->wanted) {
        takeover_read(e, s, s->trees);
        takeover_over(e, s, t->now.mono_us);
    }
    session_drop(s);
    if (!s->wanted)
        round_session_over(e, t, s->member, 0, KV_OK);
}

void session_fail(struct entropy *e, struct session *s, int why, const struct step *t)
{
    uint64_t left = s->trees;
    if (s->wanted) {
        takeover_left(e, s, left, why, t->now.mono_us);
        takeover_over(e, s, t->now.mono_us);
    }
    session_drop(s);
    if (s->wanted)
        return;
    e->counters.sessions_failed++;
    round_session_over(e, t, s->member, left, why);
}

static uint32_t slot_of(const struct entropy *e, const struct session *s)
{
    return SLOT_SESSIONS + (uint32_t)(s - e->sessions);
}

uint64_t session_op(struct entropy *e, struct session *s)
{
    return s->op = entropy_op(e, slot_of(e, s));
}

void session_go_to(struct session *s, enum session_state state)
{
    s->state = (uint8_t)state;
    s->waits = false;
    s->at_us = 0;
}

/* The store always answers; a peer does or does not. */
void session_wait_for_store(struct session *s)
{
    s->waits = true;
    s->at_us = UINT64_MAX;
}

void session_wait_for_peer(struct session *s, const struct step *t)
{
    s->waits = true;
    s->at_us = t->now.mono_us + ENTROPY_ANSWER_US;
}

/* Arena or heap are exhausted: a little later they may not be. */
void session_wait_for_memory(struct session *s, const struct step *t)
{
    s->waits = false;
    s->at_us = t->now.mono_us + ENTROPY_RETRY_US;
}

/* ---- what is compared: sets of leaves */

static uint64_t leaves_of(const struct session *s, uint32_t tree, unsigned which)
{
    return (which & LEAVES_PULL ? s->pull[tree] : 0) | (which & LEAVES_BOTH ? s->both[tree] : 0) |
           (which & LEAVES_PUSH ? s->push[tree] : 0);
}

/* Into s->span: those leaves, of partitions that the range touches. KV_E_NO_MEMORY. */
int session_span(const struct entropy *e, struct session *s, unsigned which, const struct place *upto)
{
    struct partition_leaf_set sets[ENTROPY_SLICE_MAX];
    uint32_t count = 0, partitions = e->ring->value.partitions;
    struct cursor from = place_at(&s->from), end = place_at(upto);
    for (uint64_t left = s->trees; left; left &= left - 1) {
        uint32_t i = (uint32_t)__builtin_ctzll(left), partition = s->list[i].partition;
        bool behind = partition < token_partition(from.token, partitions);
        bool beyond = !cursor_is_zero(&end) && partition > token_partition(end.token, partitions);
        uint64_t leaves = leaves_of(s, i, which);
        if (leaves && !behind && !beyond)
            sets[count++] = (struct partition_leaf_set){partition, leaves};
    }
    return span_set(&s->span, partitions, sets, count, from, end);
}

/* ---- TREES: those of a slice have its hashes */

static void ask_tree(struct entropy *e, struct session *s, const struct step *t)
{
    uint64_t left = s->trees;
    while (left && s->list[__builtin_ctzll(left)].known)
        left &= left - 1;
    if (!left) {
        session_go_to(s, SESSION_ROOTS);
        return;
    }
    entropy_ask_tree(e, session_op(e, s), s->list[__builtin_ctzll(left)].partition, false, t->out);
    session_wait_for_store(s);
}

/* Where our own rows cannot be read all that the source has is taken. */
static void on_tree(struct session *s, const struct event *in)
{
    s->hashed = true;
    uint64_t left = s->trees;
    while (s->list[__builtin_ctzll(left)].known)
        left &= left - 1;
    struct tree *tree = &s->list[__builtin_ctzll(left)];
    session_go_to(s, SESSION_TREES);
    tree->known = in->tree.status != KV_E_AGAIN;
    if (in->tree.status == KV_OK)
        memcpy(tree->leaves, in->tree.hashes, sizeof tree->leaves);
    tree->root = tree_root(tree->leaves);
}

/* ---- ROOTS */

static void ask_roots(struct entropy *e, struct session *s, const struct step *t)
{
    struct partition_root *roots = arena_alloc(&t->out->arena, ENTROPY_SLICE_MAX * sizeof *roots);
    uint32_t count = 0;
    if (!roots) {
        session_wait_for_memory(s, t);
        return;
    }
    for (uint64_t left = s->trees; left; left &= left - 1) {
        const struct tree *tree = &s->list[__builtin_ctzll(left)];
        roots[count++] = (struct partition_root){tree->partition, tree->root};
    }
    struct message *m = outbox_send(t->out, to_peer(s->member), MSG_ROOTS, session_op(e, s));
    m->roots = (struct msg_roots){.takes_over = s->takes, .count = count, .roots = roots};
    entropy_sent(e, s->takes, m, 0, t->now.mono_us);
    session_wait_for_peer(s, t);
}

/* The tree of a partition that was asked for; ENTROPY_SLICE_MAX: none. */
uint32_t session_tree(const struct session *s, uint64_t trees, uint32_t partition)
{
    for (; trees; trees &= trees - 1)
        if (s->list[__builtin_ctzll(trees)].partition == partition)
            return (uint32_t)__builtin_ctzll(trees);
    return ENTROPY_SLICE_MAX;
}

static void sort_leaves(struct session *s, uint32_t tree, const struct partition_leaves *theirs)
{
    const uint64_t not_empty = UINT64_C(1) << 32; /* A short hash may be 0, which stands for an empty leaf. */
    const uint8_t *next = theirs->hashes.data;
    bool whole = theirs->hashes.len == (size_t)__builtin_popcountll(theirs->filled) * sizeof(uint64_t);
    uint64_t own[TREE_LEAVES] = {0}, peer[TREE_LEAVES] = {0}, own_filled = 0;
    for (uint32_t i = 0; i < TREE_LEAVES; i++) {
        uint64_t bit = UINT64_C(1) << i, hash = s->list[tree].leaves[i];
        if (hash) {
            own_filled |= bit;
            own[i] = whole ? hash : not_empty | leaf_short(hash, s->op);
        }
        if (theirs->filled & bit) {
            peer[i] = whole ? be64_get(next) : not_empty | be32_get(next);
            next += whole ? sizeof(uint64_t) : sizeof(uint32_t);
        }
    }
    uint64_t differing = tree_differing_leaves(own, peer);
    s->push[tree] = differing & own_filled & ~theirs->filled;
    s->pull[tree] = differing & ~own_filled & theirs->filled;
    s->both[tree] = differing & own_filled & theirs->filled;
}

/* Which of the partitions asked for are left to be compared. KV_E_MALFORMED. */
static int take_leaves(struct entropy *e, struct session *s, const struct msg_leaves *m, uint64_t now_us)
{
    uint64_t differ = 0, held = 0;
    if (s->wanted && !s->takes && m->lacks) {
        takeover_left(e, s, s->trees, KV_E_AGAIN, now_us);
        s->trees = 0;
        return KV_OK;
    }
    for (uint32_t i = 0; i < m->count; i++) {
        uint32_t tree = session_tree(s, s->trees & ~(differ | held), m->partitions[i].partition);
        if (tree == ENTROPY_SLICE_MAX)
            return KV_E_MALFORMED;
        /* A repair never yields here, because replicas that repair from each other in a cycle would yield for ever. */
        bool now = s->wanted || entropy_may_ask(e, &s->list[tree], s->member, now_us);
        *(m->partitions[i].held || !now ? &held : &differ) |= UINT64_C(1) << tree;
        sort_leaves(s, tree, &m->partitions[i]);
        s->pull[tree] = e->aside ? 0 : s->pull[tree];
    }
    if (!s->takes) {
        e->counters.compared += (uint64_t)__builtin_popcountll(s->trees & ~held);
        e->counters.differed += (uint64_t)__builtin_popcountll(differ);
    }
    if (s->wanted)
        takeover_read(e, s, s->trees & ~(differ | held));
    if (s->wanted && held)
        takeover_left(e, s, held, s->takes ? KV_E_CORRUPT : KV_E_AGAIN, now_us);
    s->trees = differ;
    for (; held && !s->wanted; held &= held - 1)
        round_again(e, &s->list[__builtin_ctzll(held)], s->member, now_us);
    return KV_OK;
}

static void on_leaves(struct entropy *e, struct session *s, const struct message *m, const struct step *t)
{
    entropy_received(e, s->takes, m, 0, t->now.mono_us);
    int rc = m->leaves.status ? m->leaves.status : take_leaves(e, s, &m->leaves, t->now.mono_us);
    e->counters.malformed += rc == KV_E_MALFORMED;
    if (rc != KV_OK) {
        session_fail(e, s, rc, t);
        return;
    }
    begin_ranges(s);
}

/* ---- DIGESTS: a new range, and what we have in it */

static void read_own(struct entropy *e, struct session *s, const struct step *t)
{
    if (span_ask(&s->span, session_op(e, s), 0, true, t->out))
        session_wait_for_store(s);
    else
        session_go_to(s, SESSION_COMPARE);
}

static uint64_t hlc_before(uint64_t hlc, uint64_t ms)
{
    return hlc > hlc_from_ms(ms) ? hlc - hlc_from_ms(ms) : 0;
}

static void begin_range(struct entropy *e, struct session *s, const struct step *t)
{
    s->own_count = 0;
    s->until_hlc = s->takes || e->aside ? UINT64_MAX : hlc_before(t->hlc, ENTROPY_YOUNG_MS);
    s->upto.token = 0;
    buf_clear(&s->upto.key);
    if (session_span(e, s, LEAVES_BOTH, &s->upto))
        session_wait_for_memory(s, t);
    else
        read_own(e, s, t);
}

/* The range ends with the last row whose digest still fits into one question. */
static int take_own(struct session *s, const struct event *in)
{
    struct bytes last = {NULL, 0};
    for (uint32_t i = 0; i < in->page.count; i++) {
        const struct page_entry *p = &in->page.entries[i];
        s->own[s->own_count++] = (struct own_row){
            .token = key_token(p->key), .stamp = p->row.stamp, .kind = p->row.kind, .flags = p->row.flags};
        last = p->key;
    }
    int rc = span_next(&s->span, in);
    if (rc == KV_OK && !s->span.over && s->own_count + SCAN_PAGE_MAX > COMPARE_DIGESTS_MAX)
        rc = place_set(&s->upto, (struct cursor){.token = key_token(last), .key = last});
    return rc;
}

static void on_own_page(struct entropy *e, struct session *s, const struct event *in, const struct step *t)
{
    KV_ASSERT(in->page.count <= SCAN_PAGE_MAX);
    int rc = in->page.status ? in->page.status : take_own(s, in);
    bool full = s->own_count + SCAN_PAGE_MAX > COMPARE_DIGESTS_MAX;
    bool many = full || (s->frugal && s->own_count > TAKEOVER_FEW_ROWS);
    if (rc != KV_OK)
        session_fail(e, s, rc, t);
    else if (many && s->takes && !s->hashed)
        session_go_to(s, SESSION_TREES);
    else if (full)
        session_go_to(s, SESSION_COMPARE);
    else
        read_own(e, s, t);
}

/* ---- the machine */

/* Not before memory may be there again, and rows not before the rate allows them. */
static bool must_pause(const struct entropy *e, struct session *s, uint64_t now_us)
{
    const struct rate *rate = s->takes ? &e->takeovers.rate : &e->rate;
    bool rows = s->state != SESSION_ROOTS && s->state != SESSION_TREES;
    if (rows && s->at_us < rate->free_us)
        s->at_us = rate->free_us;
    return s->at_us > now_us;
}

/* Until it waits for something. */
static void run(struct entropy *e, struct session *s, const struct step *t)
{
    while (s->state != SESSION_NONE && !s->waits && !must_pause(e, s, t->now.mono_us)) {
        switch ((enum session_state)s->state) {
        case SESSION_TREES: ask_tree(e, s, t); break;
        case SESSION_ROOTS: ask_roots(e, s, t); break;
        case SESSION_DIGESTS: begin_range(e, s, t); break;
        case SESSION_COMPARE: session_compare(e, s, t); break;
        case SESSION_PUSH: session_push(e, s, t); break;
        case SESSION_FETCH: session_fetch(e, s, t); break;
        case SESSION_NONE:
        case SESSION_WRITE:
        case SESSION_MERGE:
        case SESSION_FETCH_WRITE: KV_ASSERT(s->waits); /* these do nothing else */
        }
    }
}

/* A peer that does not answer is not asked again before its next turn: it would hold up all others. */
void session_due(struct entropy *e, struct session *s, const struct step *t)
{
    if (s->waits) {
        if (!s->wanted)
            entropy_peer(e, s->member)->tries = ENTROPY_TRIES;
        session_fail(e, s, KV_E_TIMEOUT, t);
    } else {
        run(e, s, t);
    }
}

static void on_merged(struct entropy *e, struct session *s, const struct message *m, const struct step *t)
{
    entropy_received(e, false, m, 0, t->now.mono_us);
    if (m->merged.status == KV_OK)
        session_go_to(s, SESSION_PUSH);
    else
        session_fail(e, s, m->merged.status, t);
}

void session_answer(struct entropy *e, struct session *s, const struct message *m, const struct step *t)
{
    enum session_state state = (enum session_state)s->state;
    if (state == SESSION_ROOTS && m->type == MSG_LEAVES)
        on_leaves(e, s, m, t);
    else if (state == SESSION_COMPARE && m->type == MSG_COMPARED)
        session_compared(e, s, m, t);
    else if (state == SESSION_FETCH && m->type == MSG_COMPARED)
        session_fetched(e, s, m, t);
    else if (state == SESSION_MERGE && m->type == MSG_MERGED)
        on_merged(e, s, m, t);
    run(e, s, t);
}

static void on_written(struct entropy *e, struct session *s, int status, const struct step *t)
{
    if (status != KV_OK)
        session_fail(e, s, status, t);
    else if (s->state == SESSION_WRITE)
        session_begin_push(e, s, t);
    else
        session_go_to(s, SESSION_FETCH);
}

void session_stored(struct entropy *e, struct session *s, const struct event *in, const struct step *t)
{
    switch ((enum session_state)s->state) {
    case SESSION_TREES: on_tree(s, in); break;
    case SESSION_DIGESTS: on_own_page(e, s, in, t); break;
    case SESSION_PUSH: session_push_page(e, s, in, t); break;
    default:
        on_written(e, s, in->written.status, t);
        if (in->written.pause_us && s->state != SESSION_NONE && !s->waits)
            s->at_us = t->now.mono_us + in->written.pause_us;
    }
    run(e, s, t);
}

void session_check(const struct entropy *e, const struct session *s)
{
    if (s->state == SESSION_NONE)
        return;
    const struct partner *p = entropy_peer(e, s->member);
    KV_ASSERT(p && p->reachable && s->own_count <= COMPARE_DIGESTS_MAX);
    KV_ASSERT(s->trees || s->state == SESSION_DIGESTS); /* nothing differs: it is about to end */
    KV_ASSERT(s->wanted == (s - e->sessions >= ENTROPY_SESSIONS) && (s->wanted || !s->takes));
    bool only_waits =
        s->state == SESSION_WRITE || s->state == SESSION_MERGE || s->state == SESSION_FETCH_WRITE;
    KV_ASSERT(s->waits || (!only_waits && s->at_us != UINT64_MAX));
    for (uint32_t i = 1; i < s->own_count; i++)
        KV_ASSERT(s->own[i - 1].token <= s->own[i].token);
}
