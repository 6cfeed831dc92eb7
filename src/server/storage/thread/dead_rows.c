#include "server/storage/thread/dead_rows.h"

#include "server/storage/thread/storage_state.h"

static bool has_expired_since(const struct census *c, uint64_t now_hlc)
{
    return c->next_expiry_hlc && c->next_expiry_hlc <= now_hlc;
}

static void count_in_memory(struct dead_rows *d, const struct rows *rows)
{
    uint64_t until = d->partial.rows + DEAD_ROWS_PER_POLL;
    for (; d->next_segment < ROWS_SEGMENTS && d->partial.rows < until; d->next_segment++) {
        const struct segment *g = &rows->segments[d->next_segment];
        for (uint32_t i = 0; g->count && i < g->cap; i++) {
            if (!g->rows[i] || *segment_marks(g, i) & MARK_UNSURE)
                continue;
            struct row head = held_head(g->rows[i]);
            census_add(&d->partial, &head);
        }
    }
    if (d->next_segment == ROWS_SEGMENTS) {
        d->published = d->partial;
        d->next_segment = 0;
    }
}

void dead_rows_poll(struct dead_rows *d, struct storage *s, struct rowcount *count, uint64_t wall_ms)
{
    uint64_t now_hlc = hlc_from_ms(wall_ms);
    if (s->rows.complete < ROWS_SEGMENTS) {
        d->next_segment = 0;
        d->writes = UINT64_MAX;
        d->published = count->counted ? count->census : d->published;
        count->now_hlc = now_hlc;
        count->outdated = has_expired_since(&count->census, now_hlc);
        return;
    }
    if (d->next_segment == 0) {
        struct storage_counters c = storage_counters(s);
        uint64_t writes = c.rows + c.rows_deleted + c.hints_done + c.payloads_dropped;
        /* The counters may run ahead of the row cache, so a pass is valid only if it began with the storage at rest. */
        if (d->published.at_hlc && writes == d->writes && !has_expired_since(&d->published, now_hlc))
            return;
        d->writes = storage_at_rest(s) ? writes : UINT64_MAX;
        d->partial = (struct census){0};
    }
    d->partial.at_hlc = now_hlc;
    count_in_memory(d, &s->rows);
}

uint64_t dead_rows_oldest_ms(const struct dead_rows *d, uint64_t wall_ms)
{
    uint64_t death_ms = hlc_to_ms(d->published.oldest_death_hlc);
    return d->published.dead && wall_ms > death_ms ? wall_ms - death_ms : 0;
}
