/* Dropping what is no longer held: see drop.h. */
#include "server/repair/drop.h"

#include "base/assert.h"
#include "base/mutant.h"
#include "base/buf.h"
#include "kv_error.h"
#include "model/id.h"

#include <stdlib.h>

enum drop_state {
    DROP_NONE,     /* the ring changes, or all has been looked at */
    DROP_RESTING,  /* until wake_us */
    DROP_READING,  /* the store was asked for a page */
    DROP_DELETING, /* and for the rows of it to go */
};

struct drop {
    uint32_t self;
    bool (*whole)(void *arg, uint32_t member); /* NULL: all are */
    void *whole_arg;
    uint8_t state; /* enum drop_state */
    uint8_t *held; /* a bit per partition */
    bool spares;   /* some are counted as held for now */
    bool again;    /* A row has arrived that this pass may have missed. */
    uint32_t partitions;
    uint32_t run, run_end; /* partitions of the run at hand */
    uint64_t serial;       /* of the operation that is waited for */
    uint64_t wake_us;
    uint64_t asked_us;
    struct buf after_key; /* the cursor */
    uint64_t after_token;
    bool last;           /* the page at hand is the run's last */
    struct buf next_key; /* the cursor behind it */
    uint64_t next_token;
    uint64_t rows, rows_before; /* dropped; and when this pass began */
};

int drop_create(uint32_t self, struct drop **out)
{
    struct drop *d = calloc(1, sizeof *d);
    if (!d)
        return KV_E_NO_MEMORY;
    d->self = self;
    d->wake_us = UINT64_MAX;
    *out = d;
    return KV_OK;
}

void drop_destroy(struct drop *d)
{
    if (!d)
        return;
    buf_deinit(&d->after_key);
    buf_deinit(&d->next_key);
    free(d->held);
    free(d);
}

static bool holds(const struct drop *d, uint32_t partition)
{
    return d->held[partition / 8] >> partition % 8 & 1;
}

/* The next run of partitions that are not held, from `from` on. False: there is none. */
static bool run_begin(struct drop *d, uint32_t from)
{
    while (from < d->partitions && holds(d, from))
        from++;
    if (from == d->partitions)
        return false;
    d->run = d->run_end = from;
    while (d->run_end < d->partitions && !holds(d, d->run_end))
        d->run_end++;
    d->after_token = partition_first_token(d->run, d->partitions);
    buf_clear(&d->after_key);
    return true;
}

static void stop(struct drop *d)
{
    d->state = DROP_NONE;
    d->wake_us = UINT64_MAX;
    d->serial++; /* what is still to come is not meant any more */
}

static void rest(struct drop *d, uint64_t until_us)
{
    d->state = DROP_RESTING;
    d->wake_us = until_us;
}

static void pass_begin(struct drop *d, uint64_t at_us)
{
    d->again = false;
    d->rows_before = d->rows;
    if (run_begin(d, 0))
        rest(d, at_us);
}

/* For a planted bug. */
static bool will_be_home(const struct ring *ring, uint32_t partition, uint32_t member)
{
    struct ring_slot slots[REPLICAS_MAX];
    for (uint32_t i = ring_slots(ring, partition, slots); i-- > 0;)
        if (slots[i].to == member)
            return true;
    return false;
}

void drop_spares(struct drop *d, bool (*whole)(void *arg, uint32_t member), void *arg)
{
    d->whole = whole;
    d->whole_arg = arg;
}

static bool is_spared(const struct drop *d, const struct ring *ring, uint32_t partition)
{
    uint32_t list[PREFERENCE_MAX];
    MUTANT(last_copy_dropped, return false);
    if (!d->whole)
        return false;
    ring_preference(ring, partition, list);
    for (uint32_t i = 0; i < ring->homes; i++)
        if (!d->whole(d->whole_arg, list[i]))
            return true;
    return false;
}

int drop_ring_set(struct drop *d, struct now now, const struct ring *ring)
{
    stop(d);
    free(d->held);
    d->held = NULL;
    d->spares = false;
    const struct member *self = ring_value_find(&ring->value, d->self);
    bool aside = self && ring_value_aside(self), changing = ring->value.phase != RING_STABLE;
    MUTANT(aside_drops, aside = false);
    MUTANT(drop_early, changing = ring->value.phase == RING_PENDING);
    if (aside || changing)
        return KV_OK;
    d->partitions = ring->value.partitions;
    d->held = calloc(d->partitions / 8 + 1, 1);
    if (!d->held)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0; i < d->partitions; i++) {
        bool home = ring_is_home(ring, i, d->self);
        MUTANT(drop_early, home = will_be_home(ring, i, d->self));
        bool spared = !home && is_spared(d, ring, i);
        d->spares |= spared;
        if (home || spared)
            d->held[i / 8] |= (uint8_t)(1u << i % 8);
    }
    uint64_t delay_us = DROP_DELAY_US;
    MUTANT(aside_drops, delay_us = 0);
    MUTANT(drop_early, delay_us = 0);
    pass_begin(d, now.mono_us + delay_us);
    return KV_OK;
}

void drop_wrote(struct drop *d, struct now now, uint64_t token)
{
    if (!d->held || holds(d, token_partition(token, d->partitions)))
        return;
    if (d->state == DROP_NONE)
        pass_begin(d, now.mono_us + DROP_DELAY_US);
    else
        d->again = true;
}

/* ---- pages */

static void page_ask(struct drop *d, uint64_t now_us, struct outbox *out)
{
    struct bytes key = arena_copy(&out->arena, buf_bytes(&d->after_key));
    if (key.len != d->after_key.len) {
        rest(d, now_us + DROP_RETRY_US);
        return;
    }
    d->state = DROP_READING;
    d->wake_us = UINT64_MAX;
    d->asked_us = now_us;
    struct effect *e = outbox_add(out, EF_STORE_ROWS);
    e->op = id_make(ID_DROP, ++d->serial);
    e->rows.after = (struct cursor){d->after_token, key};
    e->rows.until_token = d->run_end < d->partitions ? partition_first_token(d->run_end, d->partitions) : 0;
    e->rows.limit = STORE_KEYS_MAX;
    e->rows.headers = true;
    e->rows.gaps = true;
    e->rows.listing = true;
}

static void pass_end(struct drop *d, uint64_t now_us, struct outbox *out)
{
    if (d->rows > d->rows_before)
        outbox_log(out, LOG_INFO,
                   "event=dropped rows=%llu text=\"deleted the rows of partitions that this node no longer "
                   "replicates\"",
                   (unsigned long long)(d->rows - d->rows_before));
    stop(d);
    if (d->again)
        pass_begin(d, now_us + DROP_DELAY_US);
}

/* The page at hand is done with. Runs without rows follow each other at once. */
static void page_over(struct drop *d, uint64_t now_us, bool empty, struct outbox *out)
{
    if (d->last && !run_begin(d, d->run_end)) {
        pass_end(d, now_us, out);
        return;
    }
    if (!d->last) {
        struct buf key = d->after_key;
        d->after_key = d->next_key;
        d->next_key = key;
        d->after_token = d->next_token;
    }
    if (empty) {
        page_ask(d, now_us, out);
        return;
    }
    uint64_t us = (now_us - d->asked_us) * DROP_REST;
    us = us < DROP_REST_MIN_US ? DROP_REST_MIN_US : us;
    rest(d, now_us + (us > DROP_REST_MAX_US ? DROP_REST_MAX_US : us));
}

static bool page_delete(struct drop *d, const struct event *in, struct outbox *out)
{
    struct row_version *rows = arena_alloc(&out->arena, in->page.count * sizeof *rows);
    if (!rows)
        return false;
    for (uint32_t i = 0; i < in->page.count; i++)
        rows[i] =
            (struct row_version){.key = in->page.entries[i].key, .stamp = in->page.entries[i].row.stamp};
    d->state = DROP_DELETING;
    struct effect *e = outbox_add(out, EF_STORE_DELETE);
    e->op = id_make(ID_DROP, ++d->serial);
    e->remove.count = in->page.count;
    e->remove.entries = rows;
    e->remove.unless_hinted = true;
    return true;
}

void drop_page(struct drop *d, struct now now, const struct event *in, struct outbox *out)
{
    if (d->state != DROP_READING || in->page.op != id_make(ID_DROP, d->serial))
        return;
    d->last = in->page.done;
    if (in->page.status != KV_OK) {
        outbox_log(out, LOG_WARN, "event=drop_skipped partition=%u partitions=%u status=%s text=\"%s\"",
                   d->run, d->run_end - d->run, kv_error_word(in->page.status),
                   kv_error_text(in->page.status));
        d->last = true;
        page_over(d, now.mono_us, false, out);
        return;
    }
    d->next_token = in->page.next.token;
    bool ok = d->last || buf_set(&d->next_key, in->page.next.key) == KV_OK;
    if (ok && in->page.count == 0)
        page_over(d, now.mono_us, true, out);
    else if (!ok || !page_delete(d, in, out))
        rest(d, now.mono_us + DROP_RETRY_US);
}

void drop_written(struct drop *d, struct now now, const struct event *in, struct outbox *out)
{
    if (d->state != DROP_DELETING || in->written.op != id_make(ID_DROP, d->serial))
        return;
    if (in->written.status != KV_OK) {
        rest(d, now.mono_us + DROP_RETRY_US);
        return;
    }
    d->rows += in->written.deleted;
    page_over(d, now.mono_us, false, out);
}

void drop_tick(struct drop *d, struct now now, struct outbox *out)
{
    if (d->wake_us <= now.mono_us)
        page_ask(d, now.mono_us, out);
}

uint64_t drop_deadline_us(const struct drop *d)
{
    return d->wake_us;
}

bool drop_active(const struct drop *d)
{
    return d->state != DROP_NONE || d->spares;
}

uint64_t drop_rows(const struct drop *d)
{
    return d->rows;
}

void drop_check(const struct drop *d)
{
    KV_ASSERT((d->state == DROP_RESTING) == (d->wake_us != UINT64_MAX));
    KV_ASSERT(d->state == DROP_NONE || (d->held && d->run < d->run_end && d->run_end <= d->partitions));
    for (uint32_t i = d->run; d->state != DROP_NONE && i < d->run_end; i++)
        KV_ASSERT(!holds(d, i));
}
