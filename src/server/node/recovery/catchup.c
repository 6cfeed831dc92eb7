/* A node that was away has missed what others took in its place: until it has that, it says so with every row
 * that it reads (`behind`), and coordinators do not take its word that a key does not exist, or that a row is
 * the newest (server/coord/get.c). It takes writes all the while, and strict requests count it: its disk has what it
 * acknowledged.
 *
 * Away was a node that has just started, and one that was called dead: it hears of that, for it has to deny it.
 * One that was only suspected may have been taken for dead by some. What others keep for it (server/repair/hints.h)
 * they say in their WELCOME, which is asked for again until nothing is left. A node that was away also compares
 * each of its partitions with a living home, which finds what no hint was kept for.
 *
 * A node that is away hears of it only when it has answered the first clients again. So it asks the others by itself as
 * soon as it may have been: when a probe of its own goes unheard, or it has stood still. And while it does not reach
 * most members its word does not count. */
#include "base/mutant.h"
#include "kv_error.h"
#include "ring/quorum.h"
#include "server/node/internal.h"

static bool owed(const struct node *n)
{
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].reachable && n->peers.items[i].owes)
            return true;
    return false;
}

static uint32_t reachable(const struct node *n)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < n->peers.count; i++)
        count += n->peers.items[i].reachable;
    return count;
}

static bool waits_for_peers(const struct node *n)
{
    return reachable(n) < n->peers.count && n->now.mono_us < n->catchup.since_us + CATCHUP_WAIT_US;
}

/* What they said they keep for this node may be of before: they say it anew. */
static void ask_all(struct node *n)
{
    n->catchup.doubted_us = n->now.mono_us;
    for (uint32_t i = 0; i < n->peers.count; i++)
        n->peers.items[i].owes = n->peers.items[i].up;
}

static void look_locally(struct node *n)
{
    struct catchup *c = &n->catchup;
    uint32_t reached = 1, all = 1, own = ring_datacenter_of(n->ring, n->self);
    c->owed_locally = false;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        const struct member *m = ring_value_find(&n->ring->value, p->id);
        if (!m || m->datacenter != own)
            continue;
        c->owed_locally |= p->reachable && p->owes;
        reached += p->reachable && !ring_value_aside(m);
        all += !ring_value_aside(m);
    }
    if (!quorum_is_majority(reached, all)) {
        c->local = CATCHUP_LOCAL_CUT_OFF;
    } else if (c->local == CATCHUP_LOCAL_CUT_OFF) {
        c->local = CATCHUP_LOCAL_RETURNED;
        c->stage = CATCHUP_HINTS;
        ask_all(n);
    } else if (c->stage == CATCHUP_DONE) {
        c->local = CATCHUP_LOCAL_WHOLE;
    }
}

static void look(struct node *n)
{
    struct catchup *c = &n->catchup;
    if (n->self && links_exist(n))
        look_locally(n);
    if (c->cut_off && peers_are_most(n)) {
        c->cut_off = false;
        c->stage = CATCHUP_HINTS;
        ask_all(n);
    }
    if (n->peers.count == 0) /* The last member has nobody to catch up from. */
        c->stage = CATCHUP_DONE;
    bool behind = c->stage != CATCHUP_DONE || owed(n);
    if (behind && !c->behind)
        c->since_us = n->now.mono_us;
    if (!behind || !reachable(n))
        c->ask_us = UINT64_MAX;
    else if (!c->behind || c->ask_us == UINT64_MAX)
        c->ask_us = n->now.mono_us;
    bool changed = c->behind != behind;
    c->behind = behind;
    if (changed)
        standin_look(n);
}

void catchup_begin(struct node *n, bool away)
{
    if (n->peers.count == 0 || !n->self)
        return;
    if (away)
        n->catchup.stage = CATCHUP_HINTS;
    ask_all(n);
    look(n);
    /* A silent link keeps this node behind and causes doubt again and again. The local peers must dispel it at once. */
    if (links_exist(n) && n->catchup.ask_us != UINT64_MAX)
        n->catchup.ask_us = n->now.mono_us;
}

/* A member that runs probes in every period. The first thing that it reads after a pause may be a get. */
void catchup_idled(struct node *n, uint64_t idle_us)
{
    const struct swim_config *c = &n->swim_config;
    MUTANT(waits_to_be_told, return);
    if (idle_us > c->probe_interval_us + c->probe_deadline_us && n->started && !n->stopping)
        catchup_begin(n, false);
}

int catchup_ring_set(struct node *n)
{
    bool left_alone = n->peers.count == 0 && n->catchup.behind;
    /* Evicted members are not missed any more. */
    if (left_alone || n->catchup.cut_off || links_exist(n))
        look(n);
    return KV_OK;
}

void catchup_peer_set(struct node *n, uint32_t member, bool reachable)
{
    (void)member;
    n->catchup.cut_off |= !reachable && !peers_are_most(n);
    look(n);
}

void catchup_told(struct node *n, struct peer *p, uint64_t keeps, bool first)
{
    if (first || p->owes)
        p->owes = keeps > 1;
    look(n);
}

bool catchup_behind(const struct node *n)
{
    /* Most may also be reached since the ring has lost members: nothing calls `look` then. */
    bool cut_off = n->catchup.cut_off && !peers_are_most(n);
    MUTANT(believes_itself, return false);
    return n->catchup.behind || cut_off;
}

bool catchup_behind_for(const struct node *n, bool local_quorum)
{
    if (!local_quorum || !links_exist(n))
        return catchup_behind(n);
    MUTANT(believes_itself, return false);
    return n->catchup.local != CATCHUP_LOCAL_WHOLE || n->catchup.owed_locally;
}

bool catchup_is_under_way(const struct node *n, bool local_quorum)
{
    return n->catchup.behind && catchup_behind_for(n, local_quorum);
}

/* What the member itself keeps for this node does not count: it may have lost just that, and would wait for ever for what
 * only waits for it. Two that are damaged can do that to each other through a third: hence the limit. */
bool catchup_lacks(const struct node *n, uint32_t member)
{
    const struct catchup *c = &n->catchup;
    if (!c->behind || n->now.mono_us >= c->since_us + CATCHUP_LONG_US)
        return false;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        const struct peer *p = &n->peers.items[i];
        if (p->reachable && p->owes && p->id != member)
            return true;
    }
    return c->stage == CATCHUP_HINTS && waits_for_peers(n);
}

/* What is kept for this node comes first, so that comparing finds little. Who cannot be reached soon is not
 * waited for: when it is back it says what it keeps. */
static void go_on(struct node *n)
{
    struct catchup *c = &n->catchup;
    if (c->stage == CATCHUP_HINTS && !owed(n) && !waits_for_peers(n)) {
        if (entropy_catch_up(n->entropy))
            c->stage = CATCHUP_COMPARE;
    } else if (c->stage == CATCHUP_COMPARE && entropy_caught_up(n->entropy)) {
        c->stage = CATCHUP_DONE;
    }
}

void catchup_tick(struct node *n)
{
    struct catchup *c = &n->catchup;
    if (catchup_deadline_us(n) > n->now.mono_us)
        return;
    c->ask_us = n->now.mono_us + CATCHUP_ASK_US;
    for (uint32_t i = 0; i < n->peers.count && outbox_room(n->out) > OUT_MAX / 2; i++)
        if (n->peers.items[i].reachable && n->peers.items[i].owes)
            peers_say_hello(n, &n->peers.items[i]);
    go_on(n);
    look(n);
    if (!c->behind)
        outbox_log(n->out, LOG_INFO,
                   "event=caught_up ms=%llu text=\"this node has received all the writes that it missed\"",
                   (unsigned long long)((n->now.mono_us - c->since_us) / 1000));
}

uint64_t catchup_deadline_us(const struct node *n)
{
    return n->stopping || !n->catchup.behind ? UINT64_MAX : n->catchup.ask_us;
}
