/* Damaged rows. Where this store has lost rows (a gap) it answers no reads, gives nothing to new homes, and has
 * no part in purging, which all ask it for rows and are told KV_E_CORRUPT. A gap is closed when its
 * partitions were compared with all their other homes (server/repair/takeover.h), which gives back whatever this node
 * may have acknowledged: that is at a majority of the homes, of which this node may have been one, so that any one
 * of the others may be the only one that still has it. Comparing leaves rows alone that are younger than
 * ENTROPY_YOUNG_MS, so it begins that long after the loss. */
#include "base/mutant.h"
#include "server/node/internal.h"

#define LOOK_US  UINT64_C(200000)
#define FULL_US  UINT64_C(30000000) /* a disk that is too full to close a gap is tried again */
#define OUT_ROOM 64u                /* effects that are left for others */
#define URGENCY  1u

static void look_again(struct damaged *d, uint64_t at_us)
{
    d->look_us = at_us;
    d->look_at = 0;
}

int damaged_ring_set(struct node *n)
{
    look_again(&n->damaged, n->damaged.gaps.count ? n->now.mono_us : UINT64_MAX);
    return KV_OK;
}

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
    e->whole.mending = n->damaged.mending;
    e->whole.run = run_of(n, first, last);
}

bool damaged_repairs(const struct node *n, uint32_t partition)
{
    struct ring_sources others;
    return gaps_in(&n->damaged.gaps, run_of(n, partition, partition)) && !recover_running(n) &&
           is_read_home(n, partition, &others);
}

/* Only a home that is read compares. It does so before it streams the partition for a ring change, because the other homes
 * may have to stream from it too. A future home waits until it is read;
 * a node that is no home has lost nothing that would be asked of it. One that leaves will be none:
 * it must not wait for the change to end, which waits until no hint of this node is in doubt. */
static int see_to_gap(struct node *n, uint32_t partition)
{
    struct takeover t = {.urgency = URGENCY, .filled = true, .mends = true};
    bool stable = n->ring->value.phase == RING_STABLE;
    MUTANT(gap_closed_early, close_gap(n, partition, partition); return KV_OK);
    if (is_read_home(n, partition, &t.from))
        return takeover_want(n->entropy, n->now, partition, &t);
    if (stable || adopt_leaving(n))
        close_gap(n, partition, partition);
    return KV_OK;
}

static void see_to_gaps(struct node *n)
{
    struct damaged *d = &n->damaged;
    if (d->look_at == 0 && n->ring->homes == 1)
        outbox_log(n->out, LOG_ERROR,
                   "event=rows_gone text=\"any rows in the damaged part of the store are lost for good, "
                   "because they had no other replica; restore missing keys from a backup\"");
    d->mending = d->loss;
    for (; d->look_at < n->partitions; d->look_at++) {
        bool damaged = gaps_in(&d->gaps, run_of(n, d->look_at, d->look_at));
        if (damaged && outbox_room(n->out) < OUT_ROOM)
            return; /* the rest with the next step */
        if (damaged && see_to_gap(n, d->look_at) != KV_OK) {
            d->look_us = n->now.mono_us + LOOK_US;
            return;
        }
    }
    look_again(d, UINT64_MAX);
}

static void close_mended(struct node *n)
{
    uint32_t first = 0, last = 0, next;
    bool any = false;
    if (aside_here(n)) {
        while (takeover_mended(n->entropy, &next))
            aside_gave(n);
        return;
    }
    while (outbox_room(n->out) >= OUT_ROOM && takeover_mended(n->entropy, &next)) {
        if (any && next != last + 1)
            close_gap(n, first, last);
        first = any && next == last + 1 ? first : next;
        last = next;
        any = true;
    }
    if (any)
        close_gap(n, first, last);
}

void damaged_gaps(struct node *n, const struct event *in)
{
    struct damaged *d = &n->damaged;
    d->gaps = *in->gaps.gaps;
    d->loss = in->gaps.mending;
    d->lost_hlc = hlc_now(n);
    if (d->gaps.count)
        follow_relist(n); /* A watcher may know a row that only this store held. */
    look_again(d, d->gaps.count ? n->now.mono_us : UINT64_MAX);
    if (d->gaps.count && n->standin.count)
        audit_request(n); /* Gaps in temporary replicas are closed without being repaired. */
    if (d->gaps.count)
        outbox_log(n->out, LOG_WARN,
                   "event=rows_lost partitions=%u text=\"this store may lack acknowledged writes, after disk "
                   "damage or a restore; it is repaired from any other replicas\"",
                   damaged_partitions(n));
}

void damaged_tables(struct node *n, struct table_repair repair)
{
    if (repair.state == n->damaged.tables)
        return;
    n->damaged.tables = repair.state;
    if (repair.state == TABLES_BEING_COPIED)
        outbox_log(n->out, LOG_WARN,
                   "event=table_damaged text=\"a table file is damaged or missing; the store copies all rows "
                   "that it can still read; check the disk\"");
    if (repair.state == TABLES_NEED_SPACE)
        outbox_log(n->out, LOG_ERROR,
                   "event=damage_needs_space text=\"a table file is damaged or missing, and "
                   "the disk has no room for its repair; free about %llu MiB, or replace the node\"",
                   (unsigned long long)(repair.lacking_bytes >> 20) + 1);
}

void damaged_whole_written(struct node *n, const struct event *in)
{
    struct damaged *d = &n->damaged;
    uint64_t partitions = id_serial(in->written.op) >> OP_BITS;
    if (in->written.status == KV_E_AGAIN)
        return; /* more was lost meanwhile: damaged_gaps */
    if (in->written.status != KV_OK) {
        look_again(d, n->now.mono_us + FULL_US);
        return;
    }
    gaps_remove(&d->gaps, run_of(n, (uint32_t)(partitions & 0xffffff), (uint32_t)(partitions >> 24)));
    hints_mended(n->hints, n->now);
    /* Hints that were unreadable arrive after the replicas' audit, and may bring one of them a row that the others lack. */
    if (hints_waiting(n->hints, 0)) {
        n->health.audit.missed_writes++;
        n->health.lone_write_us = n->now.mono_us;
        audit_request(n);
    }

    gains_repaired(n);
    if (d->gaps.count == 0 && n->ring && n->ring->homes == 1)
        outbox_log(
            n->out, LOG_WARN,
            "event=rows_back text=\"the damaged partitions serve reads again, but without the lost rows: "
            "some keys may be missing or have older values, and deleted keys may be back\"");
    else if (d->gaps.count == 0)
        outbox_log(n->out, LOG_INFO,
                   "event=rows_back text=\"this store has been repaired from the other replicas\"");
}

uint32_t damaged_partitions(const struct node *n)
{
    uint32_t count = 0;
    for (uint32_t p = 0; n->damaged.gaps.count && p < n->partitions; p++)
        count += gaps_in(&n->damaged.gaps, run_of(n, p, p)) != NULL;
    return count;
}

void damaged_tick(struct node *n)
{
    struct damaged *d = &n->damaged;
    if (n->entropy)
        close_mended(n); /* also while it stops, lest it be stepped for this again and again */
    if (damaged_deadline_us(n) > n->now.mono_us)
        return;
    if (n->ring && !snapshot_waiting(n) && !recover_running(n) &&
        hlc_now(n) >= d->lost_hlc + hlc_from_ms(ENTROPY_YOUNG_MS))
        see_to_gaps(n);
    else
        d->look_us = n->now.mono_us + LOOK_US;
}

uint64_t damaged_deadline_us(const struct node *n)
{
    return n->entropy && !n->stopping ? n->damaged.look_us : UINT64_MAX;
}
