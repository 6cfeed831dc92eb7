/* See clock.h; Kulkarni et al. 2014, with the nodes' wall clocks in the place of one's own. */
#include "client/clock.h"

#include <stddef.h>

#include "base/assert.h"
#include "base/mutant.h"
#include "base/number.h"

#define DRIFT_ONE_IN 5000u /* Two clocks are assumed to drift apart by at most 200 ppm. */
#define COUNTER_MAX  ((1u << HLC_COUNTER_BITS) - 1)

static void insert_sorted(uint64_t *values, uint32_t count, uint64_t value)
{
    uint32_t i = count;
    for (; i > 0 && values[i - 1] > value; i--)
        values[i] = values[i - 1];
    values[i] = value;
}

/* The earliest time that the source can show now. */
static uint64_t carried_ms(const struct time_source *s, uint64_t now_us)
{
    return clock_carry_ms(s->sample.ms, s->ahead_ms, now_us > s->sample.at_us ? now_us - s->sample.at_us : 0);
}

/* The lower median of the nodes' times, each carried forward. */
static uint64_t wall_ms(const struct client_clock *c, uint64_t now_us)
{
    uint64_t sorted[CLIENT_CLOCK_SOURCES];
    for (uint32_t i = 0; i < c->count; i++)
        insert_sorted(sorted, i, carried_ms(&c->sources[i], now_us + c->sources[i].sample.transit_us));
    return c->count ? sorted[(c->count - 1) / 2] : 0;
}

void client_clock_report(struct client_clock *c, uint32_t source, uint64_t wall_ms,
                         const struct clock_report *report, uint64_t now_us)
{
    client_clock_sample(c, source, (struct clock_sample){.ms = wall_ms, .at_us = now_us}, report);
}

static struct time_source *find_source(struct client_clock *c, uint32_t node)
{
    for (uint32_t i = 0; i < c->count; i++)
        if (c->sources[i].node == node)
            return &c->sources[i];
    return NULL;
}

static struct time_source *add_source(struct client_clock *c)
{
    if (c->count < CLIENT_CLOCK_SOURCES)
        return &c->sources[c->count++];
    struct time_source *oldest = &c->sources[c->next];
    c->next = (c->next + 1) % CLIENT_CLOCK_SOURCES;
    return oldest;
}

static uint64_t drift_us(const struct time_source *s, uint64_t now_us)
{
    return (now_us - s->sample.at_us) / DRIFT_ONE_IN;
}

/* By how much the source's time can be later than carried_ms. */
static uint64_t uncertainty_us(const struct time_source *s, uint64_t now_us)
{
    return s->sample.round_trip_us + drift_us(s, now_us);
}

static bool supersedes(struct clock_sample sample, const struct time_source *s)
{
    uint64_t expected_ms = carried_ms(s, sample.at_us);
    bool contradicts = expected_ms < sample.ms || expected_ms > sample.ms + sample.round_trip_us / 1000 + 1;
    return contradicts || sample.round_trip_us == CLOCK_UNTIMED_US ||
           sample.round_trip_us <= uncertainty_us(s, sample.at_us);
}

void client_clock_sample(struct client_clock *c, uint32_t source, struct clock_sample sample,
                         const struct clock_report *report)
{
    if (c->sleep != SLEEP_NONE)
        c->count = 0;
    c->sleep = SLEEP_NONE;
    if (report->unconfirmed && c->count && !c->unconfirmed)
        return;
    if (c->unconfirmed && !report->unconfirmed)
        c->count = 0;
    c->unconfirmed = report->unconfirmed;
    struct time_source *s = find_source(c, source);
    if (s && !supersedes(sample, s))
        return;
    s = s ? s : add_source(c);
    *s = (struct time_source){
        .node = source, .sample = sample, .ahead_ms = report->unconfirmed ? UINT64_MAX : report->ahead_ms};
}

bool client_clock_notice_sleep(struct client_clock *c, struct now now)
{
    uint64_t boot_ms = sleep_watch_read(&c->boot, now.mono_us, now.boot_ms);
    uint64_t jump_ms = sleep_watch_read(&c->wall, now.mono_us, now.wall_ms);
    if (!boot_ms && !jump_ms)
        return false;
    for (uint32_t i = 0; i < c->count; i++)
        c->sources[i].sample.ms += boot_ms;
    bool measured = jump_ms <= boot_ms + SLEEP_UNNOTICED_MAX_MS && c->sleep != SLEEP_UNMEASURED;
    c->sleep = measured ? SLEEP_MEASURED : SLEEP_UNMEASURED;
    c->unconfirmed = true;
    return true;
}

void client_clock_keep(struct client_clock *c, bool (*keep)(uint32_t source, void *arg), void *arg)
{
    for (uint32_t i = c->count; i-- > 0;)
        if (!keep(c->sources[i].node, arg))
            c->sources[i] = c->sources[--c->count];
}

void client_clock_receive(struct client_clock *c, uint64_t hlc)
{
    c->hlc = hlc_merge(c->hlc, hlc);
    c->seen = max_u64(c->seen, hlc);
}

static void range_extend(struct minted_range *range, struct minted_range by, uint64_t seen)
{
    if (range->last_ms <= hlc_to_ms(seen) || range->counters < by.counters)
        range->counters = by.counters;
    range->last_ms = max_u64(range->last_ms, by.last_ms);
}

bool client_clock_retract(struct client_clock *c, uint64_t hlc, uint64_t now_us)
{
    uint64_t limit = hlc_add_ms(hlc_read(c->seen, wall_ms(c, now_us)), HLC_RESERVE_MS + CLOCK_DRIFT_MAX_MS);
    MUTANT(timestamps_never_retracted, return false);
    if (c->unconfirmed || hlc <= limit || c->unseen.counters > COUNTER_MAX / 2)
        return false;
    if (c->hlc > limit) {
        range_extend(&c->retracted, c->unseen, c->seen);
        c->unseen = (struct minted_range){0};
        c->hlc = c->seen | COUNTER_MAX;
    }
    return true;
}

void client_clock_start_over(struct client_clock *c)
{
    uint64_t latest_us = 0;
    for (uint32_t i = 0; i < c->count; i++)
        latest_us = c->sources[i].sample.at_us > latest_us ? c->sources[i].sample.at_us : latest_us;
    if (client_clock_lead_ms(c, c->hlc, latest_us) > ROW_AGE_MAX_MS)
        c->hlc = c->seen = 0;
}

bool client_clock_known(const struct client_clock *c)
{
    return c->count > 0;
}

uint64_t client_clock_peek(const struct client_clock *c, uint64_t now_us)
{
    return hlc_read(c->hlc, wall_ms(c, now_us));
}

uint64_t client_clock_lead_ms(const struct client_clock *c, uint64_t hlc, uint64_t now_us)
{
    uint64_t wall = wall_ms(c, now_us), ms = hlc_to_ms(hlc);
    return ms > wall ? ms - wall : 0;
}

uint64_t client_clock_mint(struct client_clock *c, uint64_t now_us)
{
    KV_ASSERT(client_clock_known(c) && c->sleep == SLEEP_NONE);
    c->hlc = hlc_next(c->hlc, wall_ms(c, now_us));
    uint64_t ms = hlc_to_ms(c->hlc);
    if (ms <= c->retracted.last_ms)
        c->hlc = max_u64(c->hlc, hlc_from_ms(ms) + c->retracted.counters);
    range_extend(&c->unseen, (struct minted_range){ms, (uint32_t)(c->hlc & COUNTER_MAX) + 1}, c->seen);
    return c->hlc;
}
