/* What this node gains by a change of the ring: which partitions it takes over, from which members
 * (ring/sources.c), and when all of them are here. server/repair/takeover.h does it.
 *
 * No snapshot is held: every page is read by a source that has adopted the change, merges only go up, and what
 * is acknowledged later was sent to this node as well. For the same reason a partition that was taken over
 * stays taken over when another home is given up midway, which makes a new source_epoch.
 *
 * What this node has already is compared, not sent again. So it must not lose any of it meanwhile: rows of
 * former partitions may still be on their way out of the store when the change begins. The store writes in
 * order: a note is written first, and nothing is compared before it is there. Another one says, before any
 * member is told, that all is here; a restart then need not compare again. */
#include "server/node/internal.h"

#include <stdlib.h>

#include "ring/quorum.h"
#include "ring/slots.h"

#define NOTE_VERSION  2u /* 1: of 0.2.0, which kept how far it was */
#define NOTE_BYTES    10u
#define FIRST_LOOK_US UINT64_C(5000000) /* when it is first asked whether anything moves */
#define LOG_US        UINT64_C(60000000)
#define URGENCY       1u

/* | version | whole | source_epoch, big-endian | */
static void note(struct node *n)
{
    struct gains *g = &n->gains;
    uint8_t *value = arena_alloc(&n->out->arena, NOTE_BYTES);
    g->note_us = value ? UINT64_MAX : n->now.mono_us + META_RETRY_US;
    if (!value)
        return;
    value[0] = NOTE_VERSION;
    value[1] = g->done_count == g->total;
    be64_put(value + 2, g->source_epoch);
    node_write_meta(n, (uint64_t)++g->serial << OP_BITS | OP_GAINS, META_TRANSFER,
                    bytes_of(value, NOTE_BYTES));
}

int gains_config(struct node *n, struct bytes noted)
{
    struct gains *g = &n->gains;
    g->note_us = g->log_us = UINT64_MAX;
    if (noted.len == NOTE_BYTES && noted.data[0] == NOTE_VERSION) {
        g->noted_epoch = be64_get(noted.data + 2);
        g->noted_whole = noted.data[1];
    }
    g->done = calloc(RING_PARTITIONS_MAX / 8, 1);
    return g->done ? KV_OK : KV_E_NO_MEMORY;
}

void gains_deinit(struct node *n)
{
    free(n->gains.done);
}

/* ---- the ring */

static bool is_done(const struct gains *g, uint32_t partition)
{
    return g->done[partition / 8] >> partition % 8 & 1;
}

static void set_done(struct gains *g, uint32_t partition)
{
    g->done_count += !is_done(g, partition);
    g->done[partition / 8] |= (uint8_t)(1u << partition % 8);
}

static void say_begin(struct node *n, uint32_t lost)
{
    const struct gains *g = &n->gains;
    outbox_log(n->out, LOG_INFO, "event=takeover_begin source_epoch=%llu partitions=%u done=%u",
               (unsigned long long)g->source_epoch, g->total, g->done_count);
    if (lost)
        outbox_log(n->out, LOG_ERROR,
                   "event=takeover_loss partitions=%u text=\"less than a quorum of these partitions' "
                   "replicas remains; writes that only the removed replicas held are lost\"",
                   lost);
}

/* Whether something was taken over under `epoch` already, in the change that is under way: epochs are never
 * used twice. */
static bool same_change(const struct node *n, uint64_t epoch)
{
    return epoch && epoch >= n->ring->value.since && epoch <= n->ring->value.source_epoch;
}

/* A member that is down is waited for, unless it has been given up or evicted. */
static bool is_source(const struct node *n, const struct member *m)
{
    return m->id != n->self && m->store_id && !m->dead &&
           (!ring_value_aside(m) || membership_alive(n, m->id));
}

static struct ring_sources salvage_sources(const struct node *n)
{
    const struct ring_value *v = &n->ring->value;
    struct ring_sources from = {0};
    for (uint32_t i = (n->gains.round - 1) * REPLICAS_MAX;
         i < v->member_count && i < n->gains.round * REPLICAS_MAX; i++)
        if (is_source(n, &v->members[i]))
            from.members[from.count++] = v->members[i].id;
    from.needed = from.count;
    return from;
}

/* What is done stays so within a change. */
static void count(struct node *n)
{
    struct gains *g = &n->gains;
    uint64_t epoch = n->ring->value.source_epoch;
    bool goes_on = same_change(n, g->source_epoch), restarted = same_change(n, g->noted_epoch);
    uint32_t lost = 0;
    g->total = g->done_count = g->round = 0;
    for (uint32_t p = 0; p < n->partitions; p++) {
        struct ring_sources from;
        bool done = (goes_on && is_done(g, p)) || (restarted && g->noted_whole);
        g->done[p / 8] &= (uint8_t)~(1u << p % 8);
        if (!ring_takes_over(n->ring, p, n->self, &from))
            continue;
        g->total++;
        lost += from.lossy;
        if (done && (!ring_salvages(n->ring, p) || (g->noted_whole && g->noted_epoch == epoch)))
            set_done(g, p);
    }
    g->whole = restarted && g->noted_whole && g->noted_epoch == epoch ? epoch : 0;
    g->begun_before = goes_on || restarted;
    g->noted_epoch = 0;
    g->lost += lost;
    g->source_epoch = epoch;
    g->began_us = n->now.mono_us;
    g->began_bytes = takeover_counters(n->entropy).bytes;
    if (g->total)
        say_begin(n, lost);
}

int gains_ring_set(struct node *n)
{
    struct gains *g = &n->gains;
    const struct ring_value *v = &n->ring->value;
    g->log_us = g->note_us = UINT64_MAX;
    g->serial++; /* a note that is on its way is not for this ring */
    if (v->phase == RING_STABLE || v->undo) {
        g->source_epoch = g->whole = 0;
        g->total = g->done_count = 0;
        return KV_OK;
    }
    if (g->source_epoch != v->source_epoch)
        count(n);
    if (g->total == 0)
        g->whole = g->source_epoch;
    if (!g->whole) {
        g->log_us = n->now.mono_us + FIRST_LOOK_US;
        note(n);
    }
    return KV_OK;
}

static void want_all(struct node *n)
{
    struct gains *g = &n->gains;
    /* Most sources then have nothing new, and a digest of every row would cross the link for each of them. */
    bool frugal = ring_value_has_datacenters(&n->ring->value);
    uint32_t streamed = n->partitions * (100 - n->held_percent) / 100;
    for (uint32_t p = 0; p < streamed; p++) {
        struct takeover t = {.urgency = URGENCY, .filled = g->begun_before, .frugal = frugal};
        if (is_done(g, p) || damaged_repairs(n, p) || !ring_takes_over(n->ring, p, n->self, &t.from))
            continue;
        if (g->round)
            t.from = salvage_sources(n);
        if (takeover_want(n->entropy, n->now, p, &t) != KV_OK) {
            g->note_us = n->now.mono_us + META_RETRY_US; /* all over again */
            return;
        }
    }
    g->begun_before = true;
}

void gains_repaired(struct node *n)
{
    struct gains *g = &n->gains;
    if (g->done_count < g->total && (n->ring->value.phase != RING_PENDING || ring_stay_takes_over(n->ring)))
        g->note_us = n->now.mono_us;
}

void gains_noted(struct node *n, const struct event *in)
{
    struct gains *g = &n->gains;
    if (id_serial(in->written.op) >> OP_BITS != g->serial)
        return;
    /* The promises of the sources were written before this note, and must be as durable as their rows. */
    if (in->written.status != KV_OK || acceptor_status(n->acceptor).floors_refused) {
        g->note_us = n->now.mono_us + META_RETRY_US;
        return;
    }
    if (g->done_count < g->total) {
        want_all(n);
        return;
    }
    g->whole = g->source_epoch;
    g->log_us = UINT64_MAX;
    acceptor_taken_over(n->acceptor, ACCEPTOR_STEP(n));
    outbox_log(n->out, LOG_INFO, "event=takeover_whole source_epoch=%llu partitions=%u bytes=%llu ms=%llu",
               (unsigned long long)g->source_epoch, g->total, (unsigned long long)gains_progress(n).bytes,
               (unsigned long long)(n->now.mono_us - g->began_us) / 1000);
    change_look(n);
}

/* ---- time */

static bool can_read(const struct node *n, uint32_t member)
{
    const struct peer *p = peers_find(n, member);
    return p && p->reachable;
}

static void say_if_stuck(struct node *n)
{
    struct gains *g = &n->gains;
    uint32_t waiting = 0, first = 0;
    for (uint32_t p = n->partitions; p-- > 0;) {
        struct ring_sources from;
        position_set usable = 0;
        if (is_done(g, p) || !ring_takes_over(n->ring, p, n->self, &from))
            continue;
        for (uint32_t i = 0; i < from.count; i++)
            usable |= can_read(n, from.members[i]) ? position_bit(i) : 0;
        if (quorum_has_streamed(&from, usable))
            continue;
        waiting++;
        first = p;
    }
    g->log_us = n->now.mono_us + LOG_US;
    if (waiting)
        outbox_log(n->out, LOG_WARN,
                   "event=takeover_waits partitions=%u first=%u text=\"streaming waits: too few replicas of "
                   "these partitions are reachable\"",
                   waiting, first);
}

static void begin_next_round(struct node *n)
{
    struct gains *g = &n->gains;
    if (g->round * REPLICAS_MAX >= n->ring->value.member_count)
        return;
    g->round++;
    for (uint32_t p = 0; p < n->partitions; p++) {
        if (!is_done(g, p) || !ring_salvages(n->ring, p))
            continue;
        g->done[p / 8] &= (uint8_t)~(1u << p % 8);
        g->done_count--;
    }
}

void gains_tick(struct node *n)
{
    struct gains *g = &n->gains;
    uint32_t partition, before = g->done_count;
    while (n->entropy && n->ring->value.phase != RING_STABLE && takeover_whole(n->entropy, &partition))
        set_done(g, partition);
    bool all = g->done_count == g->total && g->done_count > before;
    if (all)
        begin_next_round(n);
    if (all || g->note_us <= n->now.mono_us)
        note(n);
    if (g->log_us <= n->now.mono_us)
        say_if_stuck(n);
}

uint64_t gains_deadline_us(const struct node *n)
{
    if (n->entropy && takeover_has_news(n->entropy))
        return 0;
    return n->gains.note_us < n->gains.log_us ? n->gains.note_us : n->gains.log_us;
}

/* ---- what is told */

struct msg_progress gains_progress(const struct node *n)
{
    const struct gains *g = &n->gains;
    uint64_t bytes = n->entropy ? takeover_counters(n->entropy).bytes : 0;
    return (struct msg_progress){.source_epoch = g->source_epoch,
                                 .partitions_done = g->done_count,
                                 .partitions_total = g->total,
                                 .bytes = g->source_epoch ? bytes - g->began_bytes : 0};
}
