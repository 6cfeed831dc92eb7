/* Homes that compare what they have: what repair/entropy.c has to be told, and an operator's REPAIR.
 *
 * And gaps: where this store has lost rows to damage it answers no reads, gives nothing to new homes, and has
 * no part in purging, which all ask it for rows and are told KV_E_CORRUPT. A gap is closed when its
 * partitions were compared with all their other homes (repair/takeover.h), which gives back whatever this node
 * may have acknowledged: that is at a majority of the homes, of which this node may have been one, so that any one
 * of the others may be the only one that still has it. Comparing leaves rows alone that are younger than
 * ENTROPY_YOUNG_MS, so it begins that long after the loss. */
#include "base/mutant.h"
#include "node/internal.h"

#define LOOK_US   UINT64_C(200000)
#define SERVED_US UINT64_C(500000)   /* so long after the last one a node still has foreground requests */
#define FULL_US   UINT64_C(30000000) /* a disk that is too full for a note is tried again */
#define OUT_ROOM  64u                /* effects that are left for others */
#define URGENCY   1u

void heal_config(struct node *n, const struct node_config *config)
{
    n->heal.round_us = config->repair_round_us ? config->repair_round_us : ENTROPY_ROUND_US;
    if (config->repair_round_us == UINT64_MAX)
        n->heal.round_us = 0;
}

int heal_create(struct node *n)
{
    struct entropy_config config = {.self = n->self,
                                    .round_us = n->heal.round_us,
                                    .scrub_us = ENTROPY_SCRUB_US,
                                    .seed = prng_u64(&n->prng),
                                    .row_age_max_ms = n->row_age_max_ms,
                                    .take_rate_bytes = n->transfer_rate_bytes,
                                    .write = write_pack,
                                    .write_arg = n};
    return entropy_create(&config, &n->heal.entropy);
}

void heal_deinit(struct node *n)
{
    entropy_destroy(n->heal.entropy);
}

static void look_again(struct heal *h, uint64_t at_us)
{
    h->look_us = at_us;
    h->look_at = 0;
}

int heal_ring_set(struct node *n)
{
    look_again(&n->heal, n->heal.gaps.count ? n->now.mono_us : UINT64_MAX);
    return entropy_ring_set(n->heal.entropy, n->now, n->ring);
}

void heal_peer_set(struct node *n, uint32_t member, bool reachable)
{
    const struct peer *p = peers_find(n, member); /* NULL: it is out of the ring */
    entropy_peer_set(n->heal.entropy, n->now, member, reachable);
    takeover_source_set(n->heal.entropy, n->now, member, p && p->gives_rows);
}

/* ROOTS, COMPARE, MERGE. */
void heal_question(struct node *n, struct endpoint from, const struct message *m)
{
    struct message rest = *m;
    if (!n->heal.entropy || n->stopping)
        return;
    bool lacks = catchup_lacks(n, m->from);
    if (m->type != MSG_MERGE || !promises_hold(n, m->merge.pack)) {
        entropy_question(n->heal.entropy, turn_of(n), from, m, lacks);
        return;
    }
    rest.merge.pack = promises_pass(n, m->merge.pack);
    if (rest.merge.pack)
        entropy_question(n->heal.entropy, turn_of(n), from, &rest, lacks);
    else /* else the peer would wait, and send no other rows meanwhile */
        outbox_send(n->out, from, MSG_MERGED, m->id)->merged.status = KV_OK;
    blob_unref(rest.merge.pack);
}

void heal_answer(struct node *n, const struct message *m)
{
    struct message rest = *m;
    if (!n->heal.entropy || n->stopping)
        return;
    bool takes = id_owner(m->id) == ID_TAKEOVER; /* once, and so whole */
    if (m->type != MSG_COMPARED || takes || !promises_hold(n, m->compared.pack)) {
        entropy_answer(n->heal.entropy, turn_of(n), m->from, m);
        return;
    }
    rest.compared.pack = promises_pass(n, m->compared.pack);
    entropy_answer(n->heal.entropy, turn_of(n), m->from, &rest);
    blob_unref(rest.compared.pack);
}

void heal_stored(struct node *n, const struct event *in)
{
    entropy_stored(n->heal.entropy, turn_of(n), in);
}

void heal_order(struct node *n, struct endpoint from, uint64_t id)
{
    struct message *m = outbox_send(n->out, from, MSG_REPAIR_REPLY, id);
    if (!n->heal.entropy || n->stopping)
        m->repair_reply.status = KV_E_UNAVAILABLE;
    else
        entropy_repair(n->heal.entropy, n->now, &m->repair_reply);
    if (m->repair_reply.status == KV_OK)
        outbox_log(n->out, LOG_INFO, "event=repair partitions=%u peers=%u", m->repair_reply.partitions,
                   m->repair_reply.peers);
}

/* ---- gaps */

static struct token_run run_of(const struct node *n, uint32_t first, uint32_t last)
{
    return partitions_run(first, last, n->partitions);
}

/* Whether this node is a home that is read; and which others are. */
static bool is_read_home(const struct node *n, uint32_t partition, struct ring_sources *others)
{
    uint32_t list[PREFERENCE_MAX];
    bool home = false;
    *others = (struct ring_sources){0};
    ring_preference(n->ring, partition, list);
    for (uint32_t i = 0; i < n->ring->homes; i++) {
        home |= list[i] == n->self;
        if (list[i] != n->self && !ring_value_find(&n->ring->value, list[i])->dead)
            others->members[others->count++] = list[i];
    }
    others->needed = others->count;
    return home;
}

/* Neighbours together: each is a synced write. */
static void close_gap(struct node *n, uint32_t first, uint32_t last)
{
    struct effect *e = outbox_add(n->out, EF_STORE_WHOLE);
    uint64_t partitions = (uint64_t)last << 24 | first;
    e->op = id_make(ID_NODE, partitions << OP_BITS | OP_WHOLE);
    e->whole.mending = n->heal.mending;
    e->whole.run = run_of(n, first, last);
}

/* Only a home that is read compares. A future home waits until it is read, and so does one that still takes the
 * partition over; a node that is no home has lost nothing that would be asked of it. One that leaves will be none:
 * it must not wait for the change to end, which waits until no hint of this node is in doubt. */
static int see_to_gap(struct node *n, uint32_t partition)
{
    struct takeover t = {.urgency = URGENCY, .filled = true, .mends = true};
    struct ring_sources gains;
    bool stable = n->ring->value.phase == RING_STABLE;
    MUTANT(gap_closed_early, close_gap(n, partition, partition); return KV_OK);
    if (is_read_home(n, partition, &t.from)) {
        bool waits =
            n->ring->value.phase == RING_PENDING && ring_takes_over(n->ring, partition, n->self, &gains);
        return waits ? KV_OK : takeover_want(n->heal.entropy, n->now, partition, &t);
    }
    if (stable || adopt_leaving(n))
        close_gap(n, partition, partition);
    return KV_OK;
}

static void see_to_gaps(struct node *n)
{
    struct heal *h = &n->heal;
    if (h->look_at == 0 && n->ring->homes == 1)
        outbox_log(n->out, LOG_ERROR, "event=rows_gone text=\"they had no other home: replicas is 1\"");
    h->mending = h->loss;
    for (; h->look_at < n->partitions; h->look_at++) {
        bool damaged = gaps_in(&h->gaps, run_of(n, h->look_at, h->look_at));
        if (damaged && outbox_room(n->out) < OUT_ROOM)
            return; /* the rest with the next step */
        if (damaged && see_to_gap(n, h->look_at) != KV_OK) {
            h->look_us = n->now.mono_us + LOOK_US;
            return;
        }
    }
    look_again(h, UINT64_MAX);
}

static void close_mended(struct node *n)
{
    uint32_t first = 0, last = 0, next;
    bool any = false;
    if (aside_here(n)) {
        while (takeover_mended(n->heal.entropy, &next))
            aside_gave(n);
        return;
    }
    while (outbox_room(n->out) >= OUT_ROOM && takeover_mended(n->heal.entropy, &next)) {
        if (any && next != last + 1)
            close_gap(n, first, last);
        first = any && next == last + 1 ? first : next;
        last = next;
        any = true;
    }
    if (any)
        close_gap(n, first, last);
}

void heal_gaps(struct node *n, const struct event *in)
{
    struct heal *h = &n->heal;
    h->gaps = *in->gaps.gaps;
    h->loss = in->gaps.mending;
    h->lost_hlc = hlc_now(n);
    look_again(h, h->gaps.count ? n->now.mono_us : UINT64_MAX);
    if (h->gaps.count)
        outbox_log(
            n->out, LOG_WARN,
            "event=rows_lost partitions=%u text=\"this store was damaged, and may lack rows that it has "
            "acknowledged; it gets them from the other homes\"",
            heal_damaged(n));
}

void heal_whole_written(struct node *n, const struct event *in)
{
    struct heal *h = &n->heal;
    uint64_t partitions = id_serial(in->written.op) >> OP_BITS;
    if (in->written.status == KV_E_AGAIN)
        return; /* more was lost meanwhile: heal_gaps */
    if (in->written.status != KV_OK) {
        look_again(h, n->now.mono_us + FULL_US);
        return;
    }
    gaps_remove(&h->gaps, run_of(n, (uint32_t)(partitions & 0xffffff), (uint32_t)(partitions >> 24)));
    hints_mended(n->hints, n->now);
    if (h->gaps.count == 0)
        outbox_log(n->out, LOG_INFO, "event=rows_back text=\"this store is whole again\"");
}

uint32_t heal_damaged(const struct node *n)
{
    uint32_t count = 0;
    for (uint32_t p = 0; n->heal.gaps.count && p < n->partitions; p++)
        count += gaps_in(&n->heal.gaps, run_of(n, p, p)) != NULL;
    return count;
}

static void tick_gaps(struct node *n)
{
    struct heal *h = &n->heal;
    if (h->look_us > n->now.mono_us)
        return;
    if (n->ring && hlc_now(n) >= h->lost_hlc + hlc_from_ms(ENTROPY_YOUNG_MS))
        see_to_gaps(n);
    else
        h->look_us = n->now.mono_us + LOOK_US;
}

/* ---- time */

/* Between two requests of a steady load there often is none in flight, and whatever is begun just then is in the way of
 * the next. */
static bool has_foreground(const struct node *n)
{
    const struct replica *r = &n->replica;
    return r->active > 0 || coord_in_flight(n->coord) > 0 || n->now.mono_us < r->began_us + SERVED_US;
}

void heal_tick(struct node *n)
{
    if (n->heal.entropy)
        close_mended(n); /* also while it stops, lest it be stepped for this again and again */
    if (heal_deadline_us(n) > n->now.mono_us)
        return;
    tick_gaps(n);
    entropy_yield_set(n->heal.entropy, has_foreground(n));
    entropy_tick(n->heal.entropy, turn_of(n));
}

uint64_t heal_deadline_us(const struct node *n)
{
    if (!n->heal.entropy || n->stopping)
        return UINT64_MAX;
    uint64_t at = entropy_deadline_us(n->heal.entropy);
    return at < n->heal.look_us ? at : n->heal.look_us;
}

void heal_check(const struct node *n)
{
    KV_ASSERT(n->heal.entropy || !n->self);
    if (n->heal.entropy)
        entropy_check(n->heal.entropy);
}
