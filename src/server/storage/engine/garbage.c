#include "server/storage/engine/engine.h"

#include <stdio.h>
#include <stdlib.h>

#define STEP_MS            900u /* Slightly less than the period of the caller, whose timer may be early. */
#define SAMPLES_PER_STRIDE 16u
#define GARBAGE_MIN_BYTES  (UINT64_C(4) << 20)
#define GARBAGE_SHARE    4u /* Of the tables. A compaction then rewrites at most three times what it frees. */
#define SETTLE_STEPS_MAX 30u /* A series of deletes may continue this long before compaction begins. */
#define ROUND_STEPS_MAX \
    60u /* A busy store always has a compaction running, so a round cannot wait for none. */
#define LAST_LEVEL     6u
#define LEVEL0_TRIGGER "level0_file_num_compaction_trigger"

/* Only a read can tell how large the old row is. The stride between reads doubles within each step, so a million deletes
 * cost about 250 reads, and a few deletes of large values are all measured. */
void garbage_add(struct store *s, struct bytes key)
{
    struct garbage *g = &s->garbage;
    uint64_t stride = UINT64_C(1) << (g->samples / SAMPLES_PER_STRIDE);
    atomic_store_explicit(&g->pending, true, memory_order_relaxed);
    if (++g->deletes % stride != 0)
        return;
    struct row old = row_absent();
    g->samples++;
    if (engine_get_row(s, key, s->read_any, false, &old) == KV_OK && !row_is_absent(&old))
        g->bytes += row_store_bytes(key, &old) * stride;
    row_release(&old);
}

static uint64_t data_property(struct store *s, const char *name)
{
    char *text = rocksdb_property_value_cf(s->db, s->families[FAMILY_DATA], name);
    uint64_t value = text ? strtoull(text, NULL, 10) : 0;
    rocksdb_free(text);
    return value;
}

static bool is_worth_compacting(struct store *s)
{
    return s->garbage.bytes >= GARBAGE_MIN_BYTES &&
           s->garbage.bytes >= data_property(s, "rocksdb.live-sst-files-size") / GARBAGE_SHARE;
}

static void enter(struct garbage *g, enum garbage_state state)
{
    g->state = state;
    g->steps = 0;
}

static void set_eager(struct store *s, bool eager)
{
    char usual[16];
    (void)snprintf(usual, sizeof usual, "%d",
                   rocksdb_options_get_level0_file_num_compaction_trigger(s->family_options[FAMILY_DATA]));
    if (s->garbage.eager != eager)
        (void)family_set_option(s, FAMILY_DATA, LEVEL0_TRIGGER, eager ? "1" : usual);
    s->garbage.eager = eager;
}

/* Tombstones may still wait in the sorter and the write buffer. Flushing every family also releases the old logs. */
static void begin_flush(struct store *s)
{
    store_begin_compacting(s);
    if (journal_end(s) != KV_OK) /* The next write reports the failure. */
        return;
    if (!compaction_allows_flush(s, FAMILY_DATA)) /* The next step tries again. */
        return;
    s->garbage.bytes = 0;
    reclaim_flush(s);
    enter(&s->garbage, GARBAGE_FLUSHING);
}

/* RocksDB ignores a suggestion for the deepest level that has tables, even if that is level 0. */
static void begin_round(struct store *s)
{
    set_eager(s, true);
    if (!s->refused)
        reclaim_compact(s, 0, UINT64_MAX);
    enter(&s->garbage, GARBAGE_COMPACTING);
}

static void await_flush(struct store *s)
{
    struct garbage *g = &s->garbage;
    if (data_property(s, "rocksdb.num-immutable-mem-table") && ++g->steps < ROUND_STEPS_MAX)
        return;
    g->rounds = LAST_LEVEL - (uint32_t)data_property(s, "rocksdb.base-level");
    begin_round(s);
}

static void await_round(struct store *s)
{
    struct garbage *g = &s->garbage;
    bool busy =
        data_property(s, "rocksdb.compaction-pending") || data_property(s, "rocksdb.num-running-compactions");
    set_eager(s, g->eager && data_property(s, "rocksdb.num-files-at-level0") && g->steps < ROUND_STEPS_MAX);
    if (s->refused || (busy && g->steps++ < ROUND_STEPS_MAX))
        return;
    if (g->rounds == 0) {
        set_eager(s, false);
        enter(g, GARBAGE_COUNTING);
    } else {
        g->rounds--;
        begin_round(s);
    }
}

bool store_has_garbage(const struct store *s)
{
    return atomic_load_explicit(&s->garbage.pending, memory_order_relaxed);
}

void store_collect_garbage(struct store *s, uint64_t now_ms)
{
    struct garbage *g = &s->garbage;
    if (!store_has_garbage(s) || now_ms - g->step_ms < STEP_MS || !s->db || s->refused || s->scarce ||
        store_damaged(s))
        return;
    g->step_ms = now_ms;
    bool deleting = g->deletes > 0;
    g->deletes = g->samples = 0;
    bool worth = is_worth_compacting(s);
    switch (g->state) {
    case GARBAGE_COUNTING:
        if (worth && (!deleting || ++g->steps >= SETTLE_STEPS_MAX))
            begin_flush(s);
        break;
    case GARBAGE_FLUSHING: await_flush(s); break;
    case GARBAGE_COMPACTING: await_round(s); break;
    }
    atomic_store_explicit(&g->pending, worth || g->state != GARBAGE_COUNTING, memory_order_relaxed);
}
