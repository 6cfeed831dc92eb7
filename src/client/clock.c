/* See clock.h; Kulkarni et al. 2014, with the nodes' wall clocks in the place of one's own. */
#include "client/clock.h"

#include "base/assert.h"

static void insert_sorted(uint64_t *values, uint32_t count, uint64_t value)
{
    uint32_t i = count;
    for (; i > 0 && values[i - 1] > value; i--)
        values[i] = values[i - 1];
    values[i] = value;
}

/* The lower median of the nodes' times, each carried forward. */
static uint64_t wall_ms(const struct client_clock *c, uint64_t now_us)
{
    uint64_t sorted[CLIENT_CLOCK_SOURCES];
    for (uint32_t i = 0; i < c->count; i++) {
        uint64_t passed_us = now_us > c->offsets[i].at_us ? now_us - c->offsets[i].at_us : 0;
        insert_sorted(sorted, i, clock_carry_ms(c->offsets[i].ms, c->offsets[i].ahead_ms, passed_us));
    }
    return c->count ? sorted[(c->count - 1) / 2] : 0;
}

void client_clock_set(struct client_clock *c, uint32_t source, uint64_t wall_ms, uint64_t now_us)
{
    client_clock_report(c, source, wall_ms, &(struct clock_report){0}, now_us);
}

void client_clock_report(struct client_clock *c, uint32_t source, uint64_t wall_ms,
                         const struct clock_report *report, uint64_t now_us)
{
    if (report->unconfirmed && c->count && !c->unconfirmed)
        return;
    if (c->unconfirmed && !report->unconfirmed)
        c->count = 0;
    c->unconfirmed = report->unconfirmed;
    uint32_t i = 0;
    while (i < c->count && c->offsets[i].source != source)
        i++;
    if (i == c->count) {
        if (c->count < CLIENT_CLOCK_SOURCES) {
            c->count++;
        } else {
            i = c->next;
            c->next = (c->next + 1) % CLIENT_CLOCK_SOURCES;
        }
    }
    c->offsets[i].source = source;
    c->offsets[i].ms = wall_ms;
    c->offsets[i].at_us = now_us;
    c->offsets[i].ahead_ms = report->unconfirmed ? UINT64_MAX : report->ahead_ms;
}

void client_clock_keep(struct client_clock *c, bool (*keep)(uint32_t source, void *arg), void *arg)
{
    for (uint32_t i = c->count; i-- > 0;)
        if (!keep(c->offsets[i].source, arg))
            c->offsets[i] = c->offsets[--c->count];
}

void client_clock_receive(struct client_clock *c, uint64_t hlc)
{
    c->hlc = hlc_merge(c->hlc, hlc);
}

void client_clock_start_over(struct client_clock *c)
{
    uint64_t latest_us = 0;
    for (uint32_t i = 0; i < c->count; i++)
        latest_us = c->offsets[i].at_us > latest_us ? c->offsets[i].at_us : latest_us;
    if (client_clock_lead_ms(c, c->hlc, latest_us) > ROW_AGE_MAX_MS)
        c->hlc = 0;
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
    KV_ASSERT(client_clock_known(c));
    c->hlc = hlc_next(c->hlc, wall_ms(c, now_us));
    return c->hlc;
}
