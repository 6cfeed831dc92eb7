/* Which node tells a follower of which partitions, and what comes of it. */
#include <stdlib.h>

#include "base/mutant.h"
#include "client/state.h"

static struct message *say(struct client *c, const struct kv_follower *f, uint32_t slot,
                           enum follow_step step)
{
    struct message *m = client_send(c, c->nodes[slot], MSG_FOLLOW, f->feeds[slot]->id);
    m->follow = (struct msg_follow){.step = (uint8_t)step, .follower = f->number};
    return m;
}

static struct feed *feed_of(const struct kv_follower *f, const struct client_node *p)
{
    return p->slot < f->feed_count ? f->feeds[p->slot] : NULL;
}

/* A place for each node, and the feed of this one. NULL: no memory. */
static struct feed *feed_make(struct kv_follower *f, const struct client_node *p)
{
    if (p->slot >= f->feed_count) {
        uint32_t count = p->slot + 8;
        struct feed **feeds = realloc(f->feeds, count * sizeof(struct feed *));
        if (!feeds)
            return NULL;
        memset(feeds + f->feed_count, 0, (count - f->feed_count) * sizeof(struct feed *));
        f->feeds = feeds;
        f->feed_count = count;
    }
    struct feed *feed = f->feeds[p->slot];
    if (feed)
        return feed;
    feed = calloc(1, sizeof *feed);
    uint8_t *bits = calloc(2, (f->partitions + 7) / 8);
    if (!feed || !bits) {
        free(feed);
        free(bits);
        return NULL;
    }
    feed->bits = bits;
    return f->feeds[p->slot] = feed;
}

/* ---- who tells ---- */

/* How well a node can tell of a partition: the lower the better. */
enum fitness { FIT_HOME, FIT_HOME_BEHIND, FIT_FALLBACK, FIT_NOT };

static enum fitness fitness(const struct client *c, const struct kv_follower *f, const struct client_node *p)
{
    if (p->state != NODE_READY || !p->follows || !client_watch_may_use(c, p))
        return FIT_NOT;
    const struct feed *feed = feed_of(f, p);
    if (feed && feed->shun_us > c->follow.now_us)
        return FIT_NOT;
    return p->misses ? FIT_HOME_BEHIND : FIT_HOME;
}

/* A member of the ring as a follower sees it: found once, and not for each of its partitions. */
struct candidate {
    uint32_t teller; /* its slot and one */
    uint8_t fit;     /* as a home */
    bool opening;    /* it is being dialled for the first time */
    bool awaited;    /* The node needs an open feed, even if no partition is assigned to it. */
};

static struct candidate candidate_of(const struct client *c, const struct kv_follower *f, uint32_t member)
{
    const struct client_node *p = map_get(&c->members, member);
    if (!p || p->member != member) /* another member may answer at its address */
        return (struct candidate){.fit = FIT_NOT};
    return (struct candidate){p->slot + 1, (uint8_t)fitness(c, f, p),
                              p->failures == 0 && p->state <= NODE_GREETED && client_watch_may_use(c, p),
                              false};
}

/* Who tells of this partition from now on: who does already, unless another one is fitter. A home that is opening is
 * waited for. */
static uint32_t choose(struct kv_follower *f, const struct ring *ring, struct candidate *members,
                       uint32_t partition)
{
    const uint16_t *list = ring->table + (size_t)partition * ring->width;
    uint32_t now = f->tellers[partition], chosen = 0;
    enum fitness best = FIT_NOT;
    bool opening = false;
    for (uint32_t i = 0; i < ring->width && list[i] != RING_NOBODY; i++) {
        const struct candidate *m = &members[list[i]];
        enum fitness fit = i < ring->homes || m->fit == FIT_NOT ? m->fit : FIT_FALLBACK;
        opening = opening || (i < ring->homes && m->opening);
        if (fit < best || (fit == best && fit < FIT_NOT && m->teller == now)) {
            best = fit;
            chosen = m->teller;
        }
    }
    for (uint32_t i = 0; best == FIT_HOME_BEHIND && i < ring->homes && list[i] != RING_NOBODY; i++)
        members[list[i]].awaited |= members[list[i]].fit == FIT_HOME_BEHIND;
    bool home = best == FIT_HOME || best == FIT_HOME_BEHIND;
    f->listed[partition] = (uint8_t)((f->listed[partition] & ~TOLD_BY_HOME) | (home ? TOLD_BY_HOME : 0));
    return opening && !now ? 0 : chosen;
}

static bool know_partitions(struct kv_follower *f, const struct ring *ring)
{
    if (f->partitions)
        return true;
    f->tellers = f->tellers ? f->tellers : calloc(ring->value.partitions, sizeof *f->tellers);
    f->listed = f->listed ? f->listed : calloc(ring->value.partitions, sizeof *f->listed);
    if (!f->rounds)
        f->rounds = calloc(f->flags & KV_ONE_KEY ? 1 : ring->value.partitions, sizeof *f->rounds);
    if (!f->tellers || !f->listed || !f->rounds)
        return false;
    if (f->flags & KV_EVERY_COPY)
        memset(f->listed, LISTED_NOW, ring->value.partitions);
    f->end = f->partitions = ring->value.partitions;
    if (f->flags & KV_ONE_KEY) {
        f->first = token_partition(key_token(buf_bytes(&f->prefix)), f->partitions);
        f->end = f->first + 1;
    }
    return true;
}

static void begins(struct kv_follower *f, uint32_t teller)
{
    if (teller)
        f->feeds[teller - 1]->begins = true;
}

/* Who tells of it from now on has yet to list what there is. */
static void hand_over(struct kv_follower *f, uint32_t partition, uint32_t teller)
{
    begins(f, f->tellers[partition]);
    begins(f, teller);
    f->tellers[partition] = teller;
    MUTANT(follower_lists_once, return);
    f->listed[partition] &= (uint8_t)~LISTED_NOW;
}

void client_follow_relist(struct kv_follower *f, uint32_t partition)
{
    hand_over(f, partition, f->tellers[partition]);
}

/* Each node that can be asked, by this client or by others, tells of all that it takes. */
static void assign_all(struct client *c, struct kv_follower *f)
{
    /* A home that is none any more takes no rows, and has none to tell of. */
    if (f->epoch != c->ring_value.epoch)
        f->said = SAID_NOTHING;
    f->epoch = c->ring_value.epoch;
    f->unsettled = true;
    for (uint32_t i = 0; i < c->node_count; i++) {
        struct client_node *p = c->nodes[i];
        struct feed *feed = feed_of(f, p);
        if (fitness(c, f, p) < FIT_NOT && p->in_ring && (!feed || feed->state == FEED_NONE) &&
            (feed = feed_make(f, p)))
            feed->begins = true;
    }
}

bool client_follow_all_tell(const struct client *c, const struct kv_follower *f)
{
    bool any = false;
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        const struct feed *feed = feed_of(f, p);
        if (p->state != NODE_READY || !client_watch_may_use(c, p))
            continue;
        if (p->in_ring && (!feed || feed->state != FEED_TELLS))
            return false;
        any = true;
    }
    return any;
}

bool client_follow_all_full(const struct client *c, const struct kv_follower *f)
{
    bool any = false; /* Until the ring arrives, no node is in it and none has been asked. */
    for (uint32_t i = 0; i < c->node_count; i++) {
        const struct client_node *p = c->nodes[i];
        const struct feed *feed = feed_of(f, p);
        bool opening = p->failures == 0 && (p->state == NODE_DIALLING || p->state == NODE_GREETED);
        bool may_accept = opening || (p->state == NODE_READY && p->in_ring && (!feed || !feed->refusal));
        if (may_accept && client_watch_may_use(c, p))
            return false;
        any |= feed && feed->refusal;
    }
    return any;
}

/* A node reports that it has caught up only on an open feed. Without a probe, the watch would wait for the replica that it
 * happens to use, which may be the slowest. */
static void probe(struct client *c, struct kv_follower *f, const struct candidate *m)
{
    if (!m->teller)
        return;
    struct feed *feed =
        m->awaited ? feed_make(f, c->nodes[m->teller - 1]) : feed_of(f, c->nodes[m->teller - 1]);
    if (!feed)
        return;
    feed->begins |= m->awaited ? feed->state == FEED_NONE : feed->probes;
    feed->probes = m->awaited;
}

/* A version that another node than the assigned one has reported may never reach the assigned node. A listing puts such a
 * version in doubt. */
static void relist_all(struct kv_follower *f)
{
    for (uint32_t p = f->first; p < f->end; p++)
        client_follow_relist(f, p);
}

/* Each side of a network partition takes writes, on replicas or on fallbacks, so a watcher that reaches both sides needs every
 * node. A node that is reachable but reported as down is asked for its own view first. */
static void span_sides(struct client *c, struct kv_follower *f, const struct ring *ring,
                       struct candidate *members)
{
    bool split = client_follow_is_split(c, f);
    if (split != f->split) {
        relist_all(f);
        for (uint32_t i = 0; i < f->feed_count; i++)
            if (f->feeds[i] && f->feeds[i]->state != FEED_NONE)
                f->feeds[i]->begins = true;
    }
    f->split = split;
    for (uint32_t i = 0; i < ring->value.member_count; i++)
        members[i].awaited |=
            members[i].fit != FIT_NOT && (split || client_follow_reported_down(f, ring->value.members[i].id));
}

void client_follow_assign(struct client *c, struct kv_follower *f, const struct ring *ring)
{
    if (!know_partitions(f, ring))
        return;
    if (!f->known.since_hlc)
        f->known.since_hlc = client_follow_hlc(c);
    if (f->flags & KV_EVERY_COPY) {
        assign_all(c, f);
        return;
    }
    struct candidate members[MEMBERS_MAX];
    for (uint32_t i = 0; i < ring->value.member_count; i++)
        members[i] = candidate_of(c, f, ring->value.members[i].id);
    for (uint32_t p = f->first; p < f->end; p++) {
        uint32_t teller = choose(f, ring, members, p);
        if (teller != f->tellers[p] && (!teller || feed_make(f, c->nodes[teller - 1])))
            hand_over(f, p, teller);
    }
    span_sides(c, f, ring, members);
    for (uint32_t i = 0; i < ring->value.member_count; i++)
        probe(c, f, &members[i]);
    f->unsettled = true;
}

void client_follow_lost(struct client *c, struct client_node *p)
{
    p->misses = false;
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        struct feed *feed = feed_of(f, p);
        for (uint32_t i = 0; feed && i < f->partitions; i++)
            if (f->tellers[i] == p->slot + 1)
                hand_over(f, i, 0);
        if (feed && feed->state != FEED_NONE && f->split)
            relist_all(f);
        if (feed) {
            feed->state = FEED_NONE;
            feed->begins = feed->probes = false;
            feed->refusal = KV_OK;
        }
    }
    client_follow_look(c);
}

static bool is_assigned(const struct kv_follower *f, const struct feed *feed, uint32_t partition)
{
    return (f->flags & KV_EVERY_COPY) ||
           (f->tellers[partition] && f->feeds[f->tellers[partition] - 1] == feed);
}

/* Only the listing of the assigned node shows which keys are missing. */
static bool is_listed(const struct kv_follower *f, const struct feed *feed, uint32_t partition)
{
    return is_assigned(f, feed, partition) &&
           (feed->bits[(f->partitions + 7) / 8 + partition / 8] & 1u << partition % 8);
}

/* Tells a node what it is to tell from now on. */
static void begin(struct client *c, struct kv_follower *f, uint32_t slot)
{
    struct feed *feed = f->feeds[slot];
    size_t bytes = (f->partitions + 7) / 8;
    bool any = false;
    feed->begins = false;
    memset(feed->bits, 0, 2 * bytes);
    for (uint32_t p = 0; p < f->partitions; p++) {
        bool assigned = is_assigned(f, feed, p);
        if (!assigned && !(f->split && feed->probes && p >= f->first && p < f->end))
            continue;
        any = true;
        feed->bits[p / 8] |= (uint8_t)(1u << p % 8);
        if (!assigned || !(f->listed[p] & LISTED_NOW))
            feed->bits[bytes + p / 8] |= (uint8_t)(1u << p % 8);
    }
    if (!any && !feed->probes) {
        if (feed->state != FEED_NONE && c->nodes[slot]->state == NODE_READY)
            say(c, f, slot, FOLLOW_END);
        feed->state = FEED_NONE;
        return;
    }
    if (feed->state == FEED_NONE) {
        feed->told = feed->taken = feed->view.epoch = 0;
        buf_clear(&feed->view.down);
    }
    feed->id = ++c->follow.last_id;
    feed->state = FEED_BEGUN;
    feed->round = ++f->known.round;
    for (uint32_t p = f->first; p < f->end; p++)
        if (is_listed(f, feed, p))
            f->rounds[p - f->first] = feed->round;
    feed->heard_us = feed->asked_us = feed->pinged_us = c->follow.now_us;
    struct msg_follow *m = &say(c, f, slot, FOLLOW_BEGIN)->follow;
    m->local_quorum = c->locality.local_quorum;
    m->prefix = buf_bytes(&f->prefix);
    m->partitions = bytes_of(feed->bits, bytes);
    m->lists = bytes_of(feed->bits + bytes, bytes);
}

/* ---- what is told ---- */

static struct stamp take_ballot(struct bytes *ballots)
{
    struct bytes encoded;
    if (bytes_take(ballots, FOLLOW_BALLOT_BYTES, &encoded) != KV_OK)
        return (struct stamp){0};
    return (struct stamp){be64_get(encoded.data), be64_get(encoded.data + 8)};
}

/* What is listed for the first time has been there before. */
static void take_rows(struct client *c, struct kv_follower *f, struct feed *feed,
                      const struct msg_followed *m)
{
    struct bytes rest = blob_bytes(m->pack), ballots = m->ballots, kinds = m->kinds, kind;
    struct packed_row p;
    while (rest.len && pack_take(&rest, &p) == KV_OK) {
        uint32_t partition = token_partition(key_token(p.key), f->partitions);
        struct stamp ballot = take_ballot(&ballots);
        p.row.flattened_from = bytes_take(&kinds, 1, &kind) == KV_OK ? *kind.data : 0;
        if (f->flags & KV_ONE_KEY && !bytes_eq(p.key, buf_bytes(&f->prefix)))
            continue;
        bool assigned = is_assigned(f, feed, partition);
        if (!assigned && !f->split)
            continue; /* The row was under way when the partition moved, and the new listing takes its place. */
        bool first = m->step == FOLLOW_LIST && !(f->listed[partition] & LISTED_EVER);
        struct known_row row = {.key = p.key,
                                .row = p.row,
                                .payload = p.payload,
                                .holder = m->pack,
                                .news = !first,
                                .silent = first && f->flags & KV_FROM_NOW,
                                .relisted = m->step == FOLLOW_LIST,
                                .merged = m->merged,
                                .ballot = ballot,
                                .listed = assigned ? f->rounds[partition - f->first] : 0};
        int rc = known_take(&f->known, &row, client_follow_hlc(c));
        if (rc != KV_OK && f->flags & KV_EVERY_COPY)
            feed->begins = true;
        else if (rc != KV_OK)
            client_follow_doubt(c, f, p.key);
        else
            client_follow_heard(f, p.key, p.row.stamp);
    }
}

/* All that this node has is known; what it has not, and was there before, is asked for. */
static void end_list(struct client *c, struct kv_follower *f, struct feed *feed)
{
    feed->state = FEED_TELLS;
    list_each (it, &f->known.all) {
        const struct known_key *e = container_of(it, struct known_key, all);
        if (e->live && e->round < feed->round && is_listed(f, feed, token_partition(e->token, f->partitions)))
            client_follow_doubt(c, f, known_bytes(e));
    }
    for (uint32_t p = 0; p < f->partitions; p++)
        if (is_listed(f, feed, p))
            f->listed[p] |= LISTED_NOW | LISTED_EVER;
    f->unsettled = true;
    client_follow_due(c, 0);
}

static void take_page(struct client *c, struct kv_follower *f, uint32_t slot, const struct msg_followed *m)
{
    struct feed *feed = f->feeds[slot];
    take_rows(c, f, feed, m);
    if (m->done) {
        end_list(c, f, feed);
    } else if (buf_set(&feed->after, m->next.key) != KV_OK) {
        feed->begins = true;
        client_follow_due(c, 0);
    } else {
        struct message *next = say(c, f, slot, FOLLOW_LIST);
        next->follow.after = (struct cursor){m->next.token, buf_bytes(&feed->after)};
    }
}

/* It tells no more, because this side was too slow, or for a reason that may pass. What it told was not all. */
static void refused(struct client *c, struct kv_follower *f, uint32_t slot, int status)
{
    struct feed *feed = f->feeds[slot];
    bool had_begun = feed->view.epoch != 0;
    feed->state = FEED_NONE;
    feed->probes = false;
    feed->refusal = status == KV_E_OVERLOADED || status == KV_E_NOT_PERMITTED ? status : KV_OK;
    if (status != KV_E_AGAIN)
        feed->shun_us = c->follow.now_us + (feed->refusal ? FOLLOW_FULL_US : FOLLOW_SHUN_US);
    for (uint32_t p = 0; p < f->partitions; p++)
        if (f->tellers[p] == slot + 1)
            hand_over(f, p, 0);
    if (f->split && had_begun)
        relist_all(f);
    client_follow_look_at(c, f);
}

struct kv_follower *client_follow_find(const struct client *c, uint32_t number)
{
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        if (f->number == number && !f->ended)
            return f;
    }
    return NULL;
}

static void take(struct client *c, struct kv_follower *f, uint32_t slot, const struct message *message)
{
    const struct msg_followed *m = &message->followed;
    struct feed *feed = f->feeds[slot];
    bool current = message->id == feed->id; /* else it is an answer to what has been asked anew */
    if (m->step == FOLLOW_CHANGES) {
        take_rows(c, f, feed, m);
        feed->told = m->told;
    } else if (m->step == FOLLOW_BEGIN && current && feed->state == FEED_BEGUN && f->flags & KV_EVERY_COPY) {
        feed->state = FEED_TELLS;
        f->said = SAID_NOTHING;
        f->unsettled = true;
        client_follow_due(c, 0);
    } else if (m->step == FOLLOW_BEGIN && current && feed->state == FEED_BEGUN) {
        feed->state = FEED_LISTS;
        say(c, f, slot, FOLLOW_LIST);
    } else if (m->step == FOLLOW_LIST && current && feed->state == FEED_LISTS) {
        take_page(c, f, slot, m);
    }
    if (feed->told - feed->taken < FOLLOW_ACK_BYTES)
        return;
    say(c, f, slot, FOLLOW_TAKEN)->follow.taken = feed->taken = feed->told;
    feed->asked_us = c->follow.now_us;
}

void client_follow_told(struct client *c, uint64_t now_us, struct client_node *p,
                        const struct message *message)
{
    const struct msg_followed *m = &message->followed;
    struct kv_follower *f = client_follow_find(c, m->follower);
    struct feed *feed = f ? feed_of(f, p) : NULL;
    if (!feed || feed->state == FEED_NONE)
        return;
    c->follow.now_us = feed->heard_us = now_us;
    feed->asked_us = 0;
    client_follow_due(c, feed->pinged_us + FOLLOW_PING_US);
    feed->refusal = KV_OK;
    /* Also of an earlier BEGIN: the next one did not ask for what the node left untold before it. */
    if (m->status == KV_OK)
        take(c, f, p->slot, message);
    else
        refused(c, f, p->slot, m->status);
    bool says = m->status == KV_OK && (m->step == FOLLOW_BEGIN || m->step == FOLLOW_TAKEN);
    if (says)
        client_follow_take_view(c, f, feed, message);
    if (says && p->misses != m->misses) {
        p->misses = m->misses;
        client_follow_look(c);
    }
    client_follow_expiry(c, f);
}

/* ---- time ---- */

/* Whether the node is there. Its connection is given up if not, so that all that use it turn to others. */
static void look_after(struct client *c, struct kv_follower *f, uint32_t slot)
{
    struct feed *feed = f->feeds[slot];
    uint64_t now_us = c->follow.now_us;
    if (!feed || feed->state == FEED_NONE)
        return;
    if (feed->asked_us && now_us >= feed->asked_us + FOLLOW_SILENT_US) {
        client_node_drop(c, now_us, c->nodes[slot], "no reply to a watch's heartbeat for 2 s");
        return;
    }
    if (!feed->asked_us && now_us >= feed->pinged_us + FOLLOW_PING_US) {
        say(c, f, slot, FOLLOW_TAKEN)->follow.taken = feed->taken = feed->told;
        feed->asked_us = feed->pinged_us = now_us;
    }
    client_follow_due(c,
                      feed->asked_us ? feed->asked_us + FOLLOW_SILENT_US : feed->pinged_us + FOLLOW_PING_US);
}

void client_follow_feeds(struct client *c, struct kv_follower *f)
{
    for (uint32_t i = 0; i < f->feed_count; i++) {
        if (!f->feeds[i])
            continue;
        if (f->feeds[i]->begins)
            begin(c, f, i);
        look_after(c, f, i);
        if (f->feeds[i]->shun_us) {
            bool over = f->feeds[i]->shun_us <= c->follow.now_us;
            f->feeds[i]->shun_us = over ? 0 : f->feeds[i]->shun_us;
            (over ? client_follow_look_at(c, f) : client_follow_due(c, f->feeds[i]->shun_us));
        }
    }
}

void client_follow_end(struct client *c, struct kv_follower *f)
{
    for (uint32_t i = 0; i < f->feed_count; i++)
        if (f->feeds[i] && f->feeds[i]->state != FEED_NONE)
            say(c, f, i, FOLLOW_END);
}

/* What they owe may be there, unread. */
void client_follow_stood_still(struct client *c, uint64_t now_us)
{
    list_each (it, &c->follow.followers) {
        struct kv_follower *f = container_of(it, struct kv_follower, link);
        for (uint32_t i = 0; i < f->feed_count; i++)
            if (f->feeds[i] && f->feeds[i]->asked_us)
                f->feeds[i]->asked_us = now_us;
    }
}
