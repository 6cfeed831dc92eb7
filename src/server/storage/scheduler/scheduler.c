/* The controller of the background share, and the accounts of the classes. See scheduler.h. */
#include "server/storage/scheduler/scheduler.h"

#define TOLERANCE_PERCENT 140u          /* Latency up to this percentage of the baseline is accepted, */
#define TOLERANCE_US      UINT64_C(100) /* plus this time, because a baseline of cached reads is almost 0. */
#define INCREASE          5u
#define DECREASE_PERCENT  75u
#define ACTIVE_US         (2 * SCHEDULER_PAUSE_MAX_US)

/* Late timers and waiting for a peer must not cost a class its share, so a class may catch up by a few slices. */
#define CREDIT_SLICES 4u
#define CREDIT_MAX_US UINT64_C(10000)

/* Only writes renew the backlog, so a node that just sends rows must not be held back by an old report. */
#define BACKLOG_VALID_US UINT64_C(1000000)

enum work_role {
    ROLE_PLAIN,
    ROLE_ADDS_ROWS, /* The class adds to the engine's backlog. */
    ROLE_ENGINE,    /* The class removes the engine's backlog. */
};

struct work_policy {
    uint32_t min_share, max_share; /* These apply while the node has requests. */
    enum work_role role;
};

static const struct work_policy policies[WORK_CLASSES] = {
    [WORK_NONE] = {SHARE_FULL, SHARE_FULL, ROLE_PLAIN},
    [WORK_URGENT] = {80, SHARE_FULL, ROLE_ADDS_ROWS},
    /* A second failure during streaming would be dangerous. Twice this share can raise the p99 twentyfold. */
    [WORK_STREAMING] = {25, SHARE_FULL, ROLE_ADDS_ROWS},
    [WORK_HINTS] = {SHARE_MIN, SHARE_FULL, ROLE_PLAIN},
    [WORK_ANTI_ENTROPY] = {SHARE_MIN, SHARE_FULL, ROLE_ADDS_ROWS},
    [WORK_SCRUBBING] = {5, SHARE_FULL, ROLE_PLAIN},
    [WORK_CLEANUP] = {5, SHARE_FULL, ROLE_PLAIN},
    [WORK_LOADING] = {30, SHARE_FULL, ROLE_PLAIN}, /* Reads are slow until the rows are loaded. */
    [WORK_COUNTING] = {5, 5, ROLE_PLAIN},          /* Only a statistic depends on a count. */
    [WORK_FLUSH] = {30, SHARE_FULL, ROLE_ENGINE},
    [WORK_COMPACTION] = {SHARE_MIN, SHARE_FULL, ROLE_ENGINE},
};

static uint32_t clamp(uint32_t value, uint32_t low, uint32_t high)
{
    if (value < low)
        return low;
    return value > high ? high : value;
}

static bool is_idle(const struct scheduler *s)
{
    return s->in_flight == 0 && s->now_us >= s->busy_until_us;
}

static uint32_t share_of_all(const struct scheduler *s)
{
    return SHARE_FULL - s->reduction;
}

static void set_share(struct scheduler *s, uint32_t share)
{
    s->reduction = SHARE_FULL - clamp(share, SHARE_MIN, SHARE_FULL);
}

/* ---- The controller */

/* One probe that meets a stall must not make the scheduler accept stalls, so a sample counts as twice the baseline at most. */
static void learn_baseline(struct scheduler *s)
{
    uint64_t sample_us = s->latency_us + 1;
    if (s->baseline_us == 0 || sample_us < s->baseline_us / 2) {
        s->baseline_us = sample_us;
        return;
    }
    uint64_t limit_us = 2 * s->baseline_us + TOLERANCE_US;
    s->baseline_us = (3 * s->baseline_us + (sample_us < limit_us ? sample_us : limit_us)) / 4;
}

/* The share grows only while it is used. An unused share returns to its start, so that new work begins gently. */
static void adjust_share(struct scheduler *s)
{
    uint32_t share = share_of_all(s);
    bool is_used = s->window.charged_us * 100 >= SCHEDULER_WINDOW_US * share / 4;
    if (s->latency_us > s->baseline_us * TOLERANCE_PERCENT / 100 + TOLERANCE_US) {
        s->backoffs += s->window.charged_us > 0;
        set_share(s, share * DECREASE_PERCENT / 100);
    } else {
        set_share(s, is_used || share < SHARE_START ? share + INCREASE
                                                    : clamp(share - INCREASE, SHARE_START, share));
    }
}

/* Returns whether the window had requests. */
static bool close_window(struct scheduler *s)
{
    const struct latency_window *w = &s->window;
    if (w->completed == 0 && w->latency_sum_us == 0) {
        set_share(s, 2 * share_of_all(s));
        return false;
    }
    s->latency_us = w->latency_sum_us / (w->completed ? w->completed : 1);
    if (w->completed && (w->is_probe || (s->baseline_us == 0 && w->charged_us == 0)))
        learn_baseline(s);
    else
        adjust_share(s);
    return true;
}

static void integrate(struct scheduler *s, uint64_t until_us)
{
    s->window.latency_sum_us += s->in_flight * (until_us - s->now_us);
    s->now_us = until_us;
}

/* Probes follow the clock, so that all nodes of one machine pause together. After a long silence only the last windows are
 * replayed, because they are enough to take the share to either end of its range. */
static void advance(struct scheduler *s, uint64_t now_us)
{
    if (now_us <= s->now_us)
        return;
    uint64_t last = now_us / SCHEDULER_WINDOW_US;
    while (s->window.index < last) {
        uint64_t next = s->window.index + 1;
        integrate(s, next * SCHEDULER_WINDOW_US);
        bool had_requests = close_window(s);
        next = last - next > SCHEDULER_PROBE_WINDOWS ? last - SCHEDULER_PROBE_WINDOWS : next;
        s->now_us = next * SCHEDULER_WINDOW_US;
        s->window = (struct latency_window){.index = next,
                                            .is_probe = had_requests && next % SCHEDULER_PROBE_WINDOWS == 0};
    }
    integrate(s, now_us);
}

void scheduler_report(struct scheduler *s, uint64_t now_us, struct foreground_report report)
{
    advance(s, now_us);
    if (report.completed || s->in_flight == 0)
        s->progress_us = s->now_us;
    if (report.completed || report.in_flight)
        s->busy_until_us = s->now_us + SCHEDULER_IDLE_US;
    s->in_flight = report.in_flight;
    s->window.completed += report.completed;
    s->window.latency_sum_us += report.waited_us;
}

void scheduler_set_backlog(struct scheduler *s, uint64_t now_us, uint32_t percent)
{
    advance(s, now_us);
    s->backlog_us = s->now_us;
    s->backlog = clamp(percent, 0, SHARE_FULL);
}

uint32_t scheduler_share(struct scheduler *s, uint64_t now_us)
{
    advance(s, now_us);
    return is_idle(s) ? SHARE_FULL : share_of_all(s);
}

/* ---- The classes */

/* Delaying the engine while requests wait for the engine would be a priority inversion. */
static bool is_exempt(const struct scheduler *s, enum work_class work)
{
    bool stalled = s->in_flight && s->now_us - s->progress_us >= SCHEDULER_STALL_US;
    return work == WORK_NONE || is_idle(s) ||
           (policies[work].role == ROLE_ENGINE && (stalled || s->backlog == SHARE_FULL));
}

static uint32_t share_of_class(const struct scheduler *s, enum work_class work)
{
    const struct work_policy *policy = &policies[work];
    uint32_t share = share_of_all(s), active = 1;
    for (enum work_class other = WORK_URGENT; other < WORK_CLASSES; other++)
        active += other != work && s->accounts[other].active_until_us > s->now_us;
    if (share < SHARE_FULL)
        share /= active;
    share = clamp(share, policy->min_share, policy->max_share);
    if (policy->role == ROLE_ADDS_ROWS && s->now_us - s->backlog_us < BACKLOG_VALID_US)
        return clamp(share * (SHARE_FULL - s->backlog) / SHARE_FULL, policy->min_share / 4, SHARE_FULL);
    return policy->role == ROLE_ENGINE ? clamp(share, s->backlog, SHARE_FULL) : share;
}

void scheduler_charge(struct scheduler *s, uint64_t now_us, enum work_class work, uint64_t cost_us)
{
    advance(s, now_us);
    struct work_account *account = &s->accounts[work];
    uint32_t share = is_exempt(s, work) ? SHARE_FULL : share_of_class(s, work);
    account->busy_us += cost_us;
    account->active_until_us = s->now_us + ACTIVE_US;
    s->window.charged_us += cost_us;
    if (share == SHARE_FULL) {
        account->ready_us = 0;
        return;
    }
    uint64_t credit_us = CREDIT_SLICES * cost_us < CREDIT_MAX_US ? CREDIT_SLICES * cost_us : CREDIT_MAX_US;
    uint64_t began_us = s->now_us > cost_us + credit_us ? s->now_us - cost_us - credit_us : 0;
    uint64_t ready_us = (account->ready_us > began_us ? account->ready_us : began_us) + cost_us * 100 / share;
    uint64_t latest_us = s->now_us + SCHEDULER_PAUSE_MAX_US;
    account->ready_us = ready_us < latest_us ? ready_us : latest_us;
}

uint64_t scheduler_pause_us(struct scheduler *s, uint64_t now_us, enum work_class work)
{
    advance(s, now_us);
    if (is_exempt(s, work))
        return 0;
    uint64_t ready_us = s->accounts[work].ready_us;
    uint64_t probe_end_us = s->window.is_probe ? (s->window.index + 1) * SCHEDULER_WINDOW_US : 0;
    ready_us = ready_us > probe_end_us ? ready_us : probe_end_us;
    return ready_us > s->now_us ? ready_us - s->now_us : 0;
}
