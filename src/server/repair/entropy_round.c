/* Which partitions are compared when: rounds, and passes out of turn. A slice of partitions at a time: their
 * hashes are brought up to date, then a session with each peer compares those that it shares. */
#include "server/repair/entropy_internal.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"
#include "kv_error.h"

#define SWEEP_PAUSE_US (ENTROPY_AGAIN_US / 4)
#define ALL_REPLICAS   UINT8_MAX

_Static_assert(REPLICAS_MAX <= 8, "`owed` has one bit for each replica");

uint32_t round_slices(const struct entropy *e)
{
    uint32_t partitions = e->ring ? e->ring->value.partitions : 0;
    uint32_t size = partitions / ENTROPY_SLICES;
    size = size < 1 ? 1 : size > ENTROPY_SLICE_MAX ? ENTROPY_SLICE_MAX : size;
    return partitions / size;
}

/* ---- the peers to compare with */

/* Each pair of homes meets once: the earlier begins. For an operator's order this node does, whatever its
 * place: only its own hashes are known to be right. So it does when it was away. */
static bool pair_wanted(const struct entropy *e, const struct partner *p, bool earlier,
                        const struct tree *tree)
{
    if (!p || !p->reachable)
        return false;
    switch ((enum slice_kind)e->slice.kind) {
    case SLICE_OF_ROUND: return earlier;
    case SLICE_OF_PASS: return p->at_once && (earlier || e->pass.repair || e->pass.catch_up);
    case SLICE_OF_LINKS: return p->at_once && earlier;
    case SLICE_OF_CROSSCHECK: return true;
    case SLICE_AGAIN: return tree_owed_to(e, tree, p->id) || (earlier && tree->again == AGAIN_IN_ROUND);
    }
    return false;
}

static bool slice_is_ordered(const struct entropy *e)
{
    return e->slice.kind == SLICE_OF_CROSSCHECK || (e->slice.kind == SLICE_OF_PASS && e->pass.repair);
}

static bool is_skipped(const struct entropy *e, const struct partner *p)
{
    return p && p->timed_out && e->slice.kind != SLICE_AGAIN &&
           (p->at_once || e->slice.kind == SLICE_OF_CROSSCHECK);
}

static bool only_catches_up(const struct pass *p)
{
    return p->catch_up && !p->repair;
}

/* False if another kind of slice, or another pair of replicas, takes care of the member (entropy_links.c). */
static bool slice_covers(const struct entropy *e, const struct tree *tree, uint32_t member)
{
    bool remote = entropy_is_remote(e, member);
    switch ((enum slice_kind)e->slice.kind) {
    case SLICE_OF_ROUND: return true;
    case SLICE_OF_PASS: return !remote || only_catches_up(&e->pass);
    case SLICE_OF_LINKS: return remote && entropy_pair_crosses_once(e, tree->partition, member);
    case SLICE_OF_CROSSCHECK: return remote;
    case SLICE_AGAIN:
        return tree_owed_to(e, tree, member) || entropy_pair_crosses_once(e, tree->partition, member);
    }
    return false;
}

/* A part of the partitions in each round, another one each time. */
static bool scrub_due(const struct entropy *e, uint32_t partition)
{
    if (e->slice.kind != SLICE_OF_ROUND)
        return e->slice.kind == SLICE_OF_PASS && e->pass.repair;
    uint64_t rounds = e->config.scrub_us / e->config.round_us;
    return rounds == 0 || (partition + e->round.number) % rounds == 0;
}

/* Adds the partition to the slice if there is something to be done with it. */
static void slice_add(struct entropy *e, uint32_t partition, uint8_t again, bool spreads)
{
    struct tree tree = {.partition = partition, .spreads = spreads, .again = again};
    uint32_t homes[REPLICAS_MAX], count = entropy_homes(e, partition, homes), self = 0;
    while (self < count && homes[self] != e->config.self)
        self++;
    if (self == count)
        return;
    if (slice_is_ordered(e))
        tree.owed = ALL_REPLICAS;
    else if (again != AGAIN_NO)
        tree.owed = e->partitions[partition].owed;
    bool one = e->slice.kind == SLICE_OF_PASS && only_catches_up(&e->pass);
    for (uint32_t i = 0; i < count; i++) {
        const struct partner *peer = entropy_peer(e, homes[i]);
        if (i == self || !slice_covers(e, &tree, homes[i]) || (one && is_skipped(e, peer)))
            continue;
        if (pair_wanted(e, peer, self < i || spreads, &tree))
            tree.pairs[tree.pair_count++] = homes[i];
        else if (tree_owed_to(e, &tree, homes[i]))
            missed_add(e, partition, homes[i], KV_E_UNAVAILABLE);
    }
    entropy_local_first(e, tree.pairs, tree.pair_count);
    if (one && tree.pair_count > 1)
        tree.pair_count = 1;
    tree.rehash = scrub_due(e, partition);
    if (tree.pair_count > 0 || tree.rehash)
        e->slice.trees[e->slice.count++] = tree;
}

/* ---- partitions that were engaged */

/* A partition that is marked later does not postpone the others. */
static void mark_again(struct entropy *e, struct partition_state *p, enum again why, uint64_t now_us)
{
    if (p->again == AGAIN_NO) {
        p->again_us = now_us + ENTROPY_AGAIN_US;
        if (e->again_count++ == 0)
            e->again_us = p->again_us;
    }
    if (why > p->again)
        p->again = (uint8_t)why;
}

void round_spread(struct entropy *e, uint32_t partition, uint64_t now_us)
{
    mark_again(e, &e->partitions[partition], AGAIN_IN_ROUND, now_us);
    e->partitions[partition].spreads = true;
}

uint8_t tree_owed_to(const struct entropy *e, const struct tree *tree, uint32_t member)
{
    uint32_t homes[REPLICAS_MAX], count = entropy_homes(e, tree->partition, homes);
    for (uint32_t i = 0; i < count; i++)
        if (homes[i] == member)
            return (uint8_t)(tree->owed & 1u << i);
    return 0;
}

void round_again(struct entropy *e, const struct tree *tree, uint32_t member, uint64_t now_us)
{
    struct partition_state *p = &e->partitions[tree->partition];
    enum again why = tree->owed ? AGAIN_FOR_ORDER : AGAIN_IN_ROUND;
    mark_again(e, p, e->slice.kind == SLICE_AGAIN ? (enum again)tree->again : why, now_us);
    MUTANT(repair_postponed_once, if (e->slice.kind == SLICE_AGAIN) return);
    p->owed |= tree_owed_to(e, tree, member);
    p->spreads |= tree->spreads;
}

/* The slices sweep over all partitions, and then pause so that those of the next sweep are well filled. */
static void fill_again(struct entropy *e, uint64_t now_us)
{
    while (e->next_again < e->partition_count && e->slice.count < ENTROPY_SLICE_MAX) {
        uint32_t i = e->next_again++;
        uint8_t again = e->partitions[i].again;
        if (again == AGAIN_NO || e->partitions[i].again_us > now_us)
            continue;
        e->partitions[i].again = AGAIN_NO;
        e->again_count--;
        slice_add(e, i, again, e->partitions[i].spreads);
        e->partitions[i].spreads = false;
        e->partitions[i].owed = 0;
    }
    if (e->next_again < e->partition_count)
        return;
    e->next_again = 0;
    e->again_us = now_us + SWEEP_PAUSE_US;
}

/* ---- a slice: its hashes, then sessions, each partition with one peer; and so on until all had theirs */

static void slice_end(struct entropy *e, uint64_t now_us);
static void slice_compare(struct entropy *e, const struct step *t);

static void ask_tree(struct entropy *e, bool rehash, const struct step *t)
{
    struct slice *s = &e->slice;
    s->op = entropy_op(e, SLOT_SLICE);
    entropy_ask_tree(e, s->op, s->trees[s->at].partition, rehash, t->out);
}

/* The next tree that is wanted, from s->at on. */
static void slice_hash(struct entropy *e, const struct step *t)
{
    struct slice *s = &e->slice;
    while (s->at < s->count && !s->trees[s->at].rehash &&
           s->trees[s->at].pair_at == s->trees[s->at].pair_count)
        s->at++;
    if (s->at < s->count)
        ask_tree(e, s->trees[s->at].rehash, t);
    else
        slice_compare(e, t);
}

static void fill_in_order(struct entropy *e, uint32_t slice)
{
    uint32_t size = e->ring->value.partitions / round_slices(e);
    for (uint32_t i = 0; i < size; i++)
        slice_add(e, size * slice + i, AGAIN_NO, false);
}

static void fill_linked(struct entropy *e)
{
    while (e->pass.next_linked < e->partition_count && e->slice.count < ENTROPY_SLICE_MAX)
        slice_add(e, e->pass.next_linked++, AGAIN_NO, false);
}

static void slice_fill(struct entropy *e, enum slice_kind kind)
{
    e->slice.count = 0;
    switch (kind) {
    case SLICE_OF_ROUND: fill_in_order(e, e->round.next); break;
    case SLICE_OF_PASS: fill_in_order(e, e->pass.next); break;
    case SLICE_OF_LINKS: fill_linked(e); break;
    case SLICE_OF_CROSSCHECK: fill_in_order(e, round_slices(e) - e->crosschecks_left); break;
    case SLICE_AGAIN: fill_again(e, e->slice.began_us); break;
    }
}

static void slice_begin(struct entropy *e, enum slice_kind kind, const struct step *t)
{
    struct slice *s = &e->slice;
    s->kind = (uint8_t)kind;
    s->at = 0;
    s->began_us = t->now.mono_us;
    slice_fill(e, kind);
    if (s->count == 0) {
        slice_end(e, t->now.mono_us);
        return;
    }
    s->state = SLICE_HASHING;
    slice_hash(e, t);
}

/* A partition whose rows cannot be read is left out with all peers. */
void round_tree(struct entropy *e, const struct event *in, const struct step *t)
{
    struct slice *s = &e->slice;
    struct tree *tree = &s->trees[s->at];
    KV_ASSERT(in->type == EV_STORE_TREE);
    if (in->tree.status == KV_E_AGAIN) {
        ask_tree(e, false, t);
        return;
    }
    tree->known = in->tree.status == KV_OK;
    if (tree->known) {
        memcpy(tree->leaves, in->tree.hashes, sizeof tree->leaves);
        tree->root = tree_root(tree->leaves);
        e->counters.scrubbed += tree->rehash;
    } else if (tree->owed) {
        tree->owed = 0; /* it is told once */
        missed_add(e, tree->partition, e->config.self, in->tree.status);
    }
    tree->rehash = false;
    s->at++;
    slice_hash(e, t);
}

/* Of what is to be compared with a peer, what can be now; the rest is for later. */
static uint64_t not_engaged(struct entropy *e, uint32_t member, uint64_t trees, uint64_t now_us)
{
    bool deferred = e->defers_remote && entropy_is_remote(e, member);
    for (uint64_t left = trees; left; left &= left - 1) {
        const struct tree *tree = &e->slice.trees[__builtin_ctzll(left)];
        if (!deferred && !entropy_held(e, tree->partition) && entropy_may_ask(e, tree, member, now_us))
            continue;
        trees &= ~(left & -left);
        round_again(e, tree, member, now_us);
    }
    return trees;
}

static struct session *free_session(struct entropy *e)
{
    for (uint32_t i = 0; i < ENTROPY_SESSIONS; i++)
        if (e->sessions[i].state == SESSION_NONE)
            return &e->sessions[i];
    return NULL;
}

/* What a session did not get to; not for ever. */
static void try_again(struct entropy *e, struct partner *p, uint64_t trees, int why, uint64_t now_us)
{
    if (!p->reachable || ++p->tries >= ENTROPY_TRIES) {
        missed_trees(e, trees, p->id, why);
        e->audit_failed |= p->reachable;
        p->timed_out |= why == KV_E_TIMEOUT;
        return;
    }
    p->todo = trees;
    p->retry_us = now_us + ENTROPY_RETRY_US;
}

static void begin_session(struct entropy *e, struct session *s, struct partner *p, const struct step *t)
{
    uint64_t trees = not_engaged(e, p->id, p->todo, t->now.mono_us);
    p->todo = 0;
    if (trees && session_begin(e, s, p->id, trees) != KV_OK)
        try_again(e, p, trees, KV_E_NO_MEMORY, t->now.mono_us);
    else if (trees)
        session_due(e, s, t);
}

/* When every partition has been compared with one peer: the next ones, or the end. */
static void stage_end(struct entropy *e, const struct step *t)
{
    struct slice *s = &e->slice;
    bool more = false;
    for (uint32_t i = 0; i < s->count; i++) {
        struct tree *tree = &s->trees[i];
        tree->pair_at += tree->pair_at < tree->pair_count;
        more |= tree->pair_at < tree->pair_count;
    }
    s->at = 0;
    if (!more) {
        slice_end(e, t->now.mono_us);
        return;
    }
    s->state = SLICE_HASHING;
    slice_hash(e, t);
}

/* Begins what can be begun; the stage ends when there is nothing left to do. */
static void slice_go_on(struct entropy *e, const struct step *t)
{
    bool more = false;
    for (uint32_t i = 0; i < e->peer_count && e->slice.state == SLICE_COMPARING; i++) {
        struct partner *p = e->peers[i];
        struct session *s = free_session(e);
        if (s && p->todo && p->retry_us <= t->now.mono_us)
            begin_session(e, s, p, t);
        more |= p->todo != 0;
    }
    for (uint32_t i = 0; i < ENTROPY_SESSIONS; i++)
        more |= e->sessions[i].state != SESSION_NONE;
    if (!more && e->slice.state == SLICE_COMPARING)
        stage_end(e, t);
}

static void slice_compare(struct entropy *e, const struct step *t)
{
    struct slice *s = &e->slice;
    s->state = SLICE_COMPARING;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct tree *tree = &s->trees[i];
        bool wanted = tree->known && tree->pair_at < tree->pair_count;
        struct partner *p = wanted ? entropy_peer(e, tree->pairs[tree->pair_at]) : NULL;
        if (wanted && (!p || !p->reachable))
            missed_trees(e, UINT64_C(1) << i, tree->pairs[tree->pair_at], KV_E_UNAVAILABLE);
        if (!p || !p->reachable)
            continue;
        if (is_skipped(e, p)) {
            missed_trees(e, UINT64_C(1) << i, p->id, KV_E_TIMEOUT);
            continue;
        }
        p->todo |= UINT64_C(1) << i;
        p->tries = 0;
        p->retry_us = 0;
    }
    slice_go_on(e, t);
}

void round_session_over(struct entropy *e, const struct step *t, uint32_t member, uint64_t left, int why)
{
    if (left)
        try_again(e, entropy_peer(e, member), left, why, t->now.mono_us);
    slice_go_on(e, t);
}

void round_drop(struct entropy *e)
{
    e->slice.state = SLICE_NONE;
    for (uint32_t i = 0; i < e->peer_count; i++)
        e->peers[i]->todo = 0;
}

/* ---- rounds and passes */

/* The first begins when hints have had their time; a new ring begins the one at hand again. */
void round_start(struct entropy *e, uint64_t now_us)
{
    e->pass.next = e->pass.next_linked = 0;
    if (e->crosschecks_left || (e->pass.active && e->pass.repair))
        e->crosschecks_left = entropy_has_links(e) ? round_slices(e) : 0;
    e->pass.due_us = now_us;
    if (e->pass.repair)
        missed_reset(e);
    if (e->config.round_us == 0)
        return;
    if (e->round.due_us == UINT64_MAX)
        e->round.number = hash64_mix(e->config.seed);
    e->round.next = 0;
    e->round.began_us = now_us + ENTROPY_RETURN_US;
    e->round.due_us = e->round.began_us;
}

static void round_advance(struct entropy *e, uint64_t now_us)
{
    struct round *r = &e->round;
    uint32_t slices = round_slices(e);
    if (++r->next == slices) {
        e->counters.rounds++;
        e->counters.last_round_us = now_us - r->began_us;
        r->began_us += e->config.round_us;
        r->began_us = r->began_us > now_us ? r->began_us : now_us;
        r->next = 0;
        r->number++;
    }
    r->due_us = r->began_us + e->config.round_us * r->next / slices;
    r->late = r->due_us <= now_us;
}

/* While clients wait, half of the time is theirs. */
static void pass_advance(struct entropy *e, uint64_t now_us)
{
    struct pass *p = &e->pass;
    p->due_us = e->foreground && !e->config.scheduled ? now_us + (now_us - e->slice.began_us) : now_us;
    p->next += e->slice.kind == SLICE_OF_PASS;
    bool links_left = entropy_has_links(e) && !only_catches_up(p) && p->next_linked < e->partition_count;
    if (p->next < round_slices(e) || links_left)
        return;
    p->active = p->repair = p->catch_up = false;
    for (uint32_t i = 0; i < e->peer_count; i++)
        e->peers[i]->at_once = false;
}

static void slice_end(struct entropy *e, uint64_t now_us)
{
    e->slice.state = SLICE_NONE;
    if (e->slice.kind == SLICE_OF_PASS || e->slice.kind == SLICE_OF_LINKS)
        pass_advance(e, now_us);
    else if (e->slice.kind == SLICE_OF_CROSSCHECK)
        e->crosschecks_left--;
    else if (e->slice.kind == SLICE_OF_ROUND)
        round_advance(e, now_us);
}

/* Peers that are due, or for an operator all that are there. */
static void pass_begin(struct entropy *e, uint64_t now_us)
{
    struct pass *pass = &e->pass;
    /* With links, the pass of an order may meet no replica at all, so it cannot serve for catching up. */
    bool repair = e->repair_wanted && !(e->catch_up_wanted && entropy_has_links(e));
    *pass = (struct pass){.repair = repair, .catch_up = e->catch_up_wanted, .due_us = now_us};
    for (uint32_t i = 0; i < e->peer_count; i++) {
        struct partner *p = e->peers[i];
        bool due = p->due_us <= now_us;
        p->at_once = p->reachable && (pass->repair || pass->catch_up || due);
        if (p->at_once && (pass->repair || !pass->catch_up))
            p->due_us = UINT64_MAX;
        p->timed_out &= !p->at_once;
        pass->active |= p->at_once;
    }
    if (pass->active && pass->repair) {
        missed_reset(e);
        e->repair_wanted = false;
        e->crosschecks_left = entropy_has_links(e) ? round_slices(e) : 0;
    }
    e->catch_up_wanted &= !pass->active;
}

static bool crosscheck_due(const struct entropy *e)
{
    return e->crosschecks_left && !e->pass.active && !e->defers_remote;
}

/* The round pauses during an operator's order, which makes the same comparisons. */
static uint64_t round_due_us(const struct entropy *e)
{
    bool ordered = e->pass.active && (e->pass.repair || e->repair_wanted);
    return ordered || crosscheck_due(e) ? UINT64_MAX : e->round.due_us;
}

/* The round goes first, because its slices are rare. A late round is always due, so it takes turns with the other work: one
 * slice of the partitions that are compared again, and then one of the pass. */
void round_tick(struct entropy *e, const struct step *t)
{
    if (e->slice.state == SLICE_COMPARING)
        slice_go_on(e, t);
    for (uint32_t i = 0; i < ENTROPY_SLICES && e->slice.state == SLICE_NONE; i++) {
        if (!e->pass.active)
            pass_begin(e, t->now.mono_us);
        bool pass_due = e->pass.active && e->pass.due_us <= t->now.mono_us;
        bool again_due = e->again_count && e->again_us <= t->now.mono_us;
        bool pass_is_next = pass_due && e->slice.kind == SLICE_AGAIN;
        bool others_are_next = pass_is_next || (e->slice.kind == SLICE_OF_ROUND && (pass_due || again_due));
        if (round_due_us(e) <= t->now.mono_us && !(e->round.late && others_are_next))
            slice_begin(e, SLICE_OF_ROUND, t);
        else if (again_due && !pass_is_next)
            slice_begin(e, SLICE_AGAIN, t);
        else if (pass_due)
            slice_begin(e, e->pass.next < round_slices(e) ? SLICE_OF_PASS : SLICE_OF_LINKS, t);
        else if (crosscheck_due(e))
            slice_begin(e, SLICE_OF_CROSSCHECK, t);
        else
            return;
    }
}

/* When a peer is to be compared with again, and there is a session for it; at once when all that was left to
 * do went away with a peer. */
static uint64_t retry_us(const struct entropy *e)
{
    uint64_t at = UINT64_MAX;
    uint32_t open = 0;
    for (uint32_t i = 0; i < ENTROPY_SESSIONS; i++)
        open += e->sessions[i].state != SESSION_NONE;
    for (uint32_t i = 0; open < ENTROPY_SESSIONS && i < e->peer_count; i++)
        if (e->peers[i]->todo)
            at = min_u64(at, e->peers[i]->retry_us);
    return at == UINT64_MAX && open == 0 ? 0 : at;
}

uint64_t round_deadline_us(const struct entropy *e)
{
    if (e->slice.state == SLICE_COMPARING)
        return retry_us(e);
    if (e->slice.state == SLICE_HASHING)
        return UINT64_MAX; /* the store always answers */
    if (crosscheck_due(e))
        return 0;
    uint64_t at = min_u64(round_due_us(e), e->again_count ? e->again_us : UINT64_MAX);
    if (e->pass.active)
        return min_u64(at, e->pass.due_us);
    for (uint32_t i = 0; i < e->peer_count; i++)
        at = min_u64(
            at, (e->repair_wanted || e->catch_up_wanted) && e->peers[i]->reachable ? 0 : e->peers[i]->due_us);
    return at;
}

bool round_busy(const struct entropy *e, uint32_t partition)
{
    uint64_t open = 0;
    for (uint32_t i = 0; i < e->peer_count; i++)
        open |= e->peers[i]->todo;
    for (uint32_t i = 0; i < ENTROPY_SESSIONS; i++)
        open |= e->sessions[i].state == SESSION_NONE ? 0 : e->sessions[i].trees;
    for (; open; open &= open - 1)
        if (e->slice.trees[__builtin_ctzll(open)].partition == partition)
            return true;
    return false;
}
