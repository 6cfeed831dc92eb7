/* See wake.h. */
#include "base/mutant.h"
#include "base/number.h"
#include "model/verdict.h"
#include "server/node/internal.h"

/* Longer than the longest supported round trip, and shorter than a client's wait for its WELCOME. */
#define WAKE_WAIT_US UINT64_C(600000)

/* A machine that has just woken may be slow, so a node that no connected peer answers keeps asking for this long. */
#define WAKE_ALONE_US UINT64_C(5000000)

/* The guarantees allow each monotonic clock an error of 10 %, because chrony slews a clock by up to 8.3 %. */
static_assert((RESERVATION_USABLE_US + SLEEP_UNNOTICED_MAX_MS * UINT64_C(1000)) * 110 < RESERVATION_US * 90,
              "a reservation must outlast a proposer with a slow clock and an unnoticed sleep");

static void ask_peers(struct node *n)
{
    struct wake *w = &n->hlc.wake;
    w->due_us = n->now.mono_us + WAKE_WAIT_US;
    w->state = WAKE_OVER;
    for (uint32_t i = 0; i < n->peers.count; i++) {
        if (!n->peers.items[i].up)
            continue;
        peers_say_hello(n, &n->peers.items[i]);
        w->state = WAKE_ASKING;
    }
    hlc_review(n);
}

static void doubt_time(struct node *n)
{
    MUTANT(sleep_keeps_time, return);
    n->hlc.wake.woke_us = n->now.mono_us;
    ask_peers(n);
}

static void end_wait(struct node *n)
{
    n->hlc.wake.state = WAKE_OVER;
    hlc_review(n);
    if (n->hlc.witnesses == 0 && n->now.mono_us < n->hlc.wake.woke_us + WAKE_ALONE_US)
        ask_peers(n);
}

uint64_t wake_begin(struct node *n, struct now now)
{
    struct wake *w = &n->hlc.wake;
    uint64_t slept_ms = max_u64(sleep_watch_read(&w->boot, now.mono_us, now.boot_ms),
                                sleep_watch_read(&w->wall, now.mono_us, now.wall_ms));
    if (slept_ms) {
        doubt_time(n);
        if (n->updates)
            updates_wake(n->updates, step_of(n));
    } else if (now.mono_us >= wake_deadline_us(n)) {
        end_wait(n);
    }
    return slept_ms * 1000;
}

bool wake_has_answered(const struct node *n, const struct peer *p)
{
    return p->offset_known && p->offset_asked_us >= n->hlc.wake.woke_us;
}

/* A clock from before the sleep votes for the old time while its answer is awaited. Without that vote, the first peer to
 * answer could confirm a wrong clock against all others. */
bool wake_counts_clock(const struct node *n, const struct peer *p)
{
    return wake_has_answered(n, p) || (p->offset_known && p->up && n->hlc.wake.state != WAKE_OVER);
}

void wake_hear(struct node *n, const struct clock_report *theirs)
{
    if (!wake_lacks_time(n))
        return;
    uint32_t answers = 0;
    for (uint32_t i = 0; i < n->peers.count; i++)
        answers += wake_has_answered(n, &n->peers.items[i]);
    /* A peer whose wall clock is ahead of its time may have slept too. */
    bool peer_knows = !theirs->unconfirmed && theirs->system_ms <= theirs->cluster_ms + CLOCK_WARN_MS;
    if (peer_knows || 2 * answers >= n->hlc.witnesses)
        n->hlc.wake.state = WAKE_INFORMED;
}

bool wake_lacks_time(const struct node *n)
{
    return n->hlc.wake.state == WAKE_ASKING;
}

uint64_t wake_deadline_us(const struct node *n)
{
    return n->hlc.wake.state == WAKE_OVER ? UINT64_MAX : n->hlc.wake.due_us;
}
