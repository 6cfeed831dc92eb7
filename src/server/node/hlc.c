/* The node's hybrid clock: which stamps it accepts, which value it advertises, and the floor that keeps it
 * from running backwards over a restart.
 *
 * Clients mint from the clock that a node advertises in every header, so that never goes back: not while the
 * process runs, because each advertised value is received into the clock, and not over a restart, because
 * nothing above the durable floor is advertised. While a raised floor is being synced the advertised clock is
 * capped at the old one.
 *
 * The cluster time, which the hybrid clock follows, comes from these rules:
 *
 * 1. A wall clock counts only together with another member's. The node takes the lower median of all that it
 *    knows, and lets its own lead that by at most CLOCK_WARN_MS. One wrong clock never moves that median ahead.
 * 2. A node that has met no peer since its start cannot tell a long outage from a clock that is ahead. It goes on
 *    from its floor by the monotonic clock. That time is late, and steps forward when a peer answers.
 *    The same holds for a node that has met no peer since its machine slept (wake.h).
 * 3. The cluster time never goes back, because new writes would lose against old ones and rows would outlive their
 *    TTL. When the wall clocks are behind it, it runs slower than they do until they have caught up.
 * 4. A node takes over the cluster time of a peer that is ahead. That peer may have stamped rows already, and only
 *    a clock at least as late can overwrite them. Nodes refuse the timestamps of a peer that is ahead, so a node
 *    announces a step at once. By rules 1 and 2 a single wrong clock cannot cause this.
 * 5. A step forward shortens every TTL that was measured from the late time, so no TTL begins while a step is possible.
 *    That is so under rule 2, and while a node knows two wall clocks that disagree. It cannot tell whether one is behind or
 *    the other is ahead, and either guess would end some TTLs early. A third clock settles that. Only a lone node's writes
 *    with W = 1 are exempt, because they are meant to work without any peer. */
#include "base/mutant.h"
#include "server/node/internal.h"

#include <stdlib.h>

/* The floor is raised this much earlier than it must be, so that the sync's duration does not show. */
#define FLOOR_EARLY_MS 100u

#define STEP_MS         100u                 /* a smaller change of the cluster time is not sent to clients */
#define AHEAD_REPEAT_US UINT64_C(3600000000) /* between two warnings that the cluster time is ahead */

/* Two nodes whose clocks run ahead of all wall clocks after a restart stand at most this far apart: a
 * reserve, and what the one that kept running was told meanwhile. */
#define HANDSHAKE_STEP_MS (HLC_RESERVE_MS + CLOCK_DRIFT_MAX_MS)

static int compare_i64(const void *a, const void *b)
{
    int64_t x = *(const int64_t *)a, y = *(const int64_t *)b;
    return (x > y) - (x < y);
}

static int64_t offset_ms(const struct node *n, uint64_t wall_ms)
{
    return (int64_t)wall_ms - (int64_t)(n->now.mono_us / 1000);
}

/* The time that was taken last, carried on. */
static uint64_t carried_ms(const struct node *n)
{
    return clock_carry_ms(n->hlc.taken_ms, UINT64_MAX, n->now.mono_us - n->hlc.taken_us);
}

/* Collects this node's wall clock and those of the peers that `counts` selects, in ascending order. Returns their number. */
static uint32_t sort_clocks(const struct node *n, bool (*counts)(const struct node *n, const struct peer *p),
                            int64_t offsets[MEMBERS_MAX])
{
    uint32_t count = 0;
    offsets[count++] = offset_ms(n, n->hlc.wall_ms);
    for (uint32_t i = 0; i < n->peers.count && count < MEMBERS_MAX; i++)
        if (counts(n, &n->peers.items[i]))
            offsets[count++] = n->peers.items[i].wall_offset_ms;
    qsort(offsets, count, sizeof offsets[0], compare_i64);
    return count;
}

/* The lower median of three or more clocks is right if only one of them is wrong. Of two clocks, the later one may be right. */
static void compare_clocks(struct node *n)
{
    int64_t offsets[MEMBERS_MAX];
    uint32_t count = sort_clocks(n, wake_counts_clock, offsets);
    n->hlc.witnesses = count - 1;
    n->hlc.median_ms = offsets[(count - 1) / 2];
    count = sort_clocks(n, wake_has_answered, offsets);
    n->hlc.latest_ms = offsets[count == 2 && n->peers.count > 1 ? 1 : (count - 1) / 2];
}

/* In every step, because our own wall clock may jump between two looks. */
static void measure_lead(struct node *n)
{
    n->hlc.ahead_ms = n->hlc.witnesses ? offset_ms(n, n->hlc.wall_ms) - n->hlc.median_ms : 0;
}

/* After a sleep, the wall clock seems ahead until the peers have answered. */
static void warn_of_lead(struct node *n)
{
    if (n->hlc.ahead_ms > (int64_t)CLOCK_WARN_MS && n->hlc.wake.state == WAKE_OVER &&
        log_may(n, &n->hlc.warn))
        outbox_log(n->out, LOG_WARN,
                   "event=clock_ahead ms=%lld text=\"the wall clock of this machine is ahead of the other "
                   "nodes' clocks; check NTP\"",
                   (long long)n->hlc.ahead_ms);
}

static void hlc_look(struct node *n)
{
    n->hlc.looked_us = n->now.mono_us;
    compare_clocks(n);
}

bool hlc_is_confirmed(const struct node *n)
{
    MUTANT(lone_clock_trusted, return n->hlc.begun);
    return n->hlc.begun && (n->hlc.witnesses > 0 || n->peers.count == 0);
}

/* Whether a further clock could move the cluster time by more than the nodes may differ anyway. */
static bool is_disputed(const struct node *n)
{
    MUTANT(disputed_time_trusted, return false);
    return n->hlc.witnesses > 0 && n->hlc.latest_ms > offset_ms(n, n->now.wall_ms + CLOCK_DRIFT_MAX_MS);
}

static bool may_be_late(const struct node *n)
{
    return !hlc_is_confirmed(n) || is_disputed(n) || wake_lacks_time(n);
}

const char *hlc_ttl_obstacle(const struct node *n, bool is_lone_write)
{
    if (!hlc_is_confirmed(n))
        return is_lone_write ? NULL
                             : "a TTL cannot begin until the node has compared its clock with another "
                               "node's; start the other nodes";
    return is_disputed(n) ? "a TTL cannot begin while the wall clocks of the only two reachable nodes "
                            "disagree; correct the wrong clock, or start a third node"
                          : NULL;
}

bool hlc_has_lagged(const struct node *n, uint64_t hlc)
{
    return hlc_to_ms(hlc) < n->hlc.lagged_until_ms;
}

/* This machine's wall clock, corrected by the median. */
static uint64_t corrected_ms(const struct node *n)
{
    int64_t lead_ms = n->hlc.ahead_ms;
    if (lead_ms < 0)
        return n->hlc.wall_ms + (uint64_t)-lead_ms;
    return lead_ms > (int64_t)CLOCK_WARN_MS ? n->hlc.wall_ms - ((uint64_t)lead_ms - CLOCK_WARN_MS)
                                            : n->hlc.wall_ms;
}

static void step_forward(struct node *n, uint64_t to_ms)
{
    if (n->hlc.may_lag && to_ms > n->now.wall_ms + CLOCK_DRIFT_MAX_MS)
        n->hlc.lagged_until_ms = to_ms - CLOCK_DRIFT_MAX_MS;
    n->now.wall_ms = n->hlc.taken_ms = to_ms;
    n->hlc.taken_us = n->now.mono_us;
}

/* Sets n->now.wall_ms to the cluster time. */
static void take_wall(struct node *n)
{
    measure_lead(n);
    uint64_t wall_ms = corrected_ms(n);
    n->now.wall_ms = carried_ms(n);
    if (wall_ms > n->now.wall_ms && hlc_is_confirmed(n))
        step_forward(n, wall_ms);
    n->hlc.cluster_ahead_ms = n->now.wall_ms > wall_ms ? n->now.wall_ms - wall_ms : 0;
}

void hlc_review(struct node *n)
{
    hlc_look(n);
    take_wall(n);
}

/* The lead that rule 1 allows a peer's own wall clock does not spread. A late report is still a lower bound. */
static void follow_peer(struct node *n, const struct clock_report *theirs)
{
    uint64_t lead_ms = theirs->ahead_ms > CLOCK_WARN_MS ? 0 : CLOCK_WARN_MS;
    if (theirs->cluster_ms > n->now.wall_ms + lead_ms) {
        step_forward(n, theirs->cluster_ms - lead_ms);
        take_wall(n);
    }
}

/* An answer that was on its way for long, or that waited while this process was paused, shows a time that has
 * passed. No clock shows more than a stamp can hold. */
void hlc_compare(struct node *n, struct peer *p, const struct message *m)
{
    const struct clock_report *theirs = &m->welcome.clock;
    uint64_t wall_ms = theirs->system_ms, most_ms = hlc_to_ms(UINT64_MAX);
    uint64_t round_trip_us = n->now.mono_us - id_serial(m->id);
    p->said_hlc = m->hlc;
    MUTANT(old_time_believed, round_trip_us = 0);
    if (wall_ms > most_ms || theirs->cluster_ms > most_ms)
        return;
    if (round_trip_us <= CLOCK_ROUND_TRIP_US && id_serial(m->id) >= n->hlc.wake.woke_us) {
        p->wall_offset_ms = offset_ms(n, wall_ms);
        p->offset_known = true;
        p->offset_asked_us = id_serial(m->id);
        hlc_review(n);
        wake_hear(n, theirs);
    }
    follow_peer(n, theirs);
}

struct clock_report hlc_report(const struct node *n)
{
    return (struct clock_report){
        .system_ms = n->hlc.wall_ms,
        .cluster_ms = n->now.wall_ms,
        .ahead_ms = n->hlc.cluster_ahead_ms,
        .unconfirmed = may_be_late(n),
    };
}

void hlc_begin(struct node *n, struct now now)
{
    n->now = now;
    if (!n->hlc.taken_ms) { /* the node has just started */
        uint64_t floor_ms = hlc_to_ms(n->clock.floor);
        n->hlc.taken_ms = floor_ms > HLC_RESERVE_MS ? floor_ms - HLC_RESERVE_MS : 1;
        n->hlc.taken_us = now.mono_us;
    }
    n->hlc.wall_ms = now.wall_ms;
    if (now.mono_us >= n->hlc.looked_us + CLOCK_LOOK_US)
        hlc_look(n);
    take_wall(n);
}

uint64_t hlc_now(const struct node *n)
{
    return clock_peek(&n->clock, n->now.wall_ms);
}

uint64_t node_now_hlc(const struct node *n)
{
    return hlc_now(n);
}

uint64_t hlc_said(const struct node *n)
{
    uint64_t now = hlc_now(n);
    return now < n->clock.floor ? now : n->clock.floor;
}

/* A client that has outlived this node's restart still knows the cluster time. If this machine's wall clock is at
 * least as late, two clocks agree that this time has come. */
static void hear_witness(struct node *n, uint64_t ms)
{
    if (ms > n->now.wall_ms + CLOCK_DRIFT_MAX_MS && ms <= n->hlc.wall_ms + CLOCK_DRIFT_MAX_MS)
        step_forward(n, ms < n->hlc.wall_ms ? ms : ms - CLOCK_DRIFT_MAX_MS);
}

void hlc_heard(struct node *n, uint64_t hlc)
{
    if (n->hlc.begun && !hlc_is_confirmed(n) && hlc > n->clock.hlc)
        hear_witness(n, hlc_to_ms(hlc));
    if (clock_accepts(&n->clock, n->now.wall_ms, hlc))
        clock_receive(&n->clock, hlc);
    else if (n->hlc.begun)
        n->hlc.refused++;
}

/* When two members meet, one may stand on a floor above the other's clock with all wall clocks behind both.
 * A bounded step once per connection brings them together; afterwards they stay within a millisecond. */
void hlc_handshake(struct node *n, uint64_t hlc)
{
    uint64_t step = hlc_from_ms(HANDSHAKE_STEP_MS);
    if (hlc > n->clock.hlc && hlc - n->clock.hlc <= step)
        clock_receive(&n->clock, hlc);
    else
        hlc_heard(n, hlc);
}

bool hlc_settled(const struct node *n)
{
    return n->now.mono_us >= n->hlc.settled_us;
}

/* When the wall clock alone will have used up half of the reserve. */
static uint64_t floor_due_us(const struct node *n)
{
    uint64_t floor_ms = hlc_to_ms(n->clock.floor);
    uint64_t used_ms = n->now.wall_ms + FLOOR_EARLY_MS + HLC_RESERVE_MS / 2;
    return n->now.mono_us + (floor_ms > used_ms ? (floor_ms - used_ms) * 1000 : 1000);
}

/* Whether the node may serve: it has compared clocks with half of the members, or has waited for them long enough.
 * A new store has no floor to go on from, and waits for one peer at least. */
static bool may_begin(struct node *n)
{
    if (!n->ring)
        return false; /* nothing is served yet */
    if (!n->hlc.wait_until_us)
        n->hlc.wait_until_us = n->now.mono_us + CLOCK_WAIT_US;
    bool waited = n->now.mono_us >= n->hlc.wait_until_us;
    n->hlc.due_us = waited ? UINT64_MAX : n->hlc.wait_until_us;
    if (n->peers.count == 0 || (n->hlc.witnesses && n->hlc.witnesses >= (n->peers.count + 1) / 2))
        return true;
    return waited && (n->hlc.witnesses || n->clock.floor);
}

static void send_time(uint64_t id, void *inbound, void *node)
{
    struct node *n = node;
    struct inbound *c = inbound;
    if (c->guest || c->clock_steps >= (c->member ? n->hlc.news.leap : n->hlc.news.steps))
        return;
    if (outbox_room(n->out) < OUT_MAX / 2) {
        n->hlc.news.unsent = true;
        return;
    }
    c->clock_steps = n->hlc.news.steps;
    conns_tell_time(n, id, 0);
}

bool hlc_defer_welcome(struct node *n, struct inbound *c)
{
    /* A client takes its time from a node even before that node serves. */
    n->hlc.may_lag |= !c->member && n->peers.count > 0 && may_be_late(n);
    MUTANT(sleep_welcomes_early, return false);
    if (c->member || !n->hlc.news.steps || !wake_lacks_time(n))
        return false;
    c->clock_steps = 0;
    n->hlc.news.unsent = true;
    return true;
}

static void announce(struct node *n)
{
    struct clock_news *news = &n->hlc.news;
    uint64_t expected_ms =
        clock_carry_ms(news->report.cluster_ms, news->report.ahead_ms, n->now.mono_us - news->at_us);
    bool stepped = n->now.wall_ms > expected_ms + STEP_MS || n->now.wall_ms + STEP_MS < expected_ms;
    /* After a start, the handshakes tell the peers the time. */
    bool was_running = news->steps && news->confirmed;
    if (was_running && n->now.wall_ms > expected_ms + CLOCK_DRIFT_MAX_MS - STEP_MS)
        news->leap = news->steps + 1;
    if (stepped || (news->report.unconfirmed && !may_be_late(n)) ||
        (news->steps && !news->confirmed && hlc_is_confirmed(n)))
        *news = (struct clock_news){.report = hlc_report(n),
                                    .at_us = n->now.mono_us,
                                    .steps = news->steps + 1,
                                    .leap = news->leap,
                                    .confirmed = hlc_is_confirmed(n),
                                    .unsent = true};
    if (!news->unsent)
        return;
    news->unsent = false;
    map_each(&n->conns.map, send_time, n);
}

static void warn_if_ahead(struct node *n)
{
    struct hlc_state *h = &n->hlc;
    if (h->cluster_ahead_ms <= CLOCK_AHEAD_WARN_MS || !hlc_is_confirmed(n) ||
        (h->ahead_said_us && n->now.mono_us < h->ahead_said_us + AHEAD_REPEAT_US))
        return;
    h->ahead_said_us = n->now.mono_us;
    outbox_log(n->out, LOG_WARN,
               "event=cluster_time_ahead ms=%llu text=\"the cluster time is ahead of the wall clocks; writes "
               "stay in "
               "order, and absolute expiry times come early\"",
               (unsigned long long)h->cluster_ahead_ms);
}

/* At a start, the third clock normally arrives within the wait for the peers. */
static void warn_if_disputed(struct node *n)
{
    if (is_disputed(n) && n->now.mono_us >= n->hlc.wait_until_us && n->hlc.wake.state == WAKE_OVER &&
        log_may(n, &n->hlc.dispute_warn))
        outbox_log(
            n->out, LOG_WARN,
            "event=clocks_disagree ms=%lld text=\"the only two wall clocks that this node knows disagree, so "
            "it refuses writes with a TTL; correct the wrong clock, or start a third node\"",
            (long long)(n->hlc.latest_ms - n->hlc.median_ms));
}

void hlc_end(struct node *n)
{
    warn_of_lead(n);
    if (!n->hlc.begun) {
        if (!may_begin(n))
            return;
        n->hlc.begun = true;
        take_wall(n); /* the peers may have been heard in this very step */
    }
    n->hlc.may_lag = !hlc_is_confirmed(n) || is_disputed(n);
    if (!wake_lacks_time(n))
        announce(n);
    warn_if_disputed(n);
    warn_if_ahead(n);
    clock_receive(&n->clock, hlc_said(n));
    if (n->hlc.writing)
        return;
    uint64_t wanted = clock_floor_wanted(&n->clock, n->now.wall_ms + FLOOR_EARLY_MS);
    if (!wanted) {
        n->hlc.due_us = floor_due_us(n);
        return;
    }
    if (n->hlc.due_us > n->now.mono_us && n->hlc.retrying)
        return;
    uint8_t *value = arena_alloc(&n->out->arena, 8);
    if (!value || outbox_room(n->out) == 0)
        return;
    be64_put(value, wanted);
    node_write_meta(n, OP_FLOOR, META_FLOOR, bytes_of(value, 8));
    n->hlc.writing = wanted;
    n->hlc.retrying = false;
    n->hlc.due_us = UINT64_MAX;
}

void hlc_written(struct node *n, int status)
{
    KV_ASSERT(n->hlc.writing != 0);
    uint64_t floor = n->hlc.writing;
    n->hlc.writing = 0;
    if (status != KV_OK) {
        n->hlc.retrying = true;
        n->hlc.due_us = n->now.mono_us + META_RETRY_US;
        return;
    }
    if (n->hlc.settled_us == UINT64_MAX)
        n->hlc.settled_us = n->now.mono_us + clock_settle_ms(&n->clock, n->now.wall_ms) * UINT64_C(1000);
    clock_floor_written(&n->clock, floor);
}
