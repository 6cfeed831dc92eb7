/* See doubts.h. */
#include "server/node/internal.h"

#define RECORD_BYTES 8u
#define LAG_STEP_S   10u /* A backlog that keeps moving is recorded only this often. */

/* A later release may append fields. */
void doubts_restore(struct node *n, struct bytes stored)
{
    struct doubts *d = &n->doubts;
    if (stored.len >= RECORD_BYTES)
        d->inherited = (struct doubt_record){be32_get(stored.data), be32_get(stored.data + 4)};
    d->written = d->stored = d->inherited;
}

static uint32_t behind_since_s(const struct node *n)
{
    uint32_t oldest_s = 0, stored_s = n->doubts.stored.behind_since_s;
    for (uint32_t d = 0; d < DATACENTERS_MAX; d++) {
        uint32_t since_s = n->health.announced.behind_since_s[d];
        if (since_s && (!oldest_s || since_s < oldest_s))
            oldest_s = since_s;
    }
    return stored_s && oldest_s >= stored_s && oldest_s < stored_s + LAG_STEP_S ? stored_s : oldest_s;
}

static bool is_stored(const struct doubts *d, struct doubt_record record)
{
    return record.doubts == d->stored.doubts && record.behind_since_s == d->stored.behind_since_s;
}

void doubts_tick(struct node *n)
{
    struct doubts *d = &n->doubts;
    if (!n->self || !n->hlc.begun || n->stopping || !is_stored(d, d->written) ||
        n->now.mono_us < d->retry_us || outbox_room(n->out) < OUT_MAX / 2)
        return;
    struct doubt_record current = {.behind_since_s = behind_since_s(n)};
    if (n->health.lone_write_us)
        current.doubts |= DOUBT_LONE_WRITES;
    uint8_t *value = is_stored(d, current) ? NULL : arena_alloc(&n->out->arena, RECORD_BYTES);
    if (!value)
        return;
    be32_put(value, current.doubts);
    be32_put(value + 4, current.behind_since_s);
    node_write_meta(n, OP_DOUBTS, META_DOUBTS, bytes_of(value, RECORD_BYTES));
    d->written = current;
}

void doubts_written(struct node *n, int status)
{
    struct doubts *d = &n->doubts;
    if (status == KV_OK) {
        d->stored = d->written;
        return;
    }
    d->stored.doubts &= d->written.doubts; /* The write may have reached the disk all the same. */
    d->written = d->stored;
    d->retry_us = n->now.mono_us + META_RETRY_US;
}
