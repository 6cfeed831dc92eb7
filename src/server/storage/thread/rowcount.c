/* Counting rows in the background; see rowcount.h. */
#include "server/storage/thread/rowcount.h"

#include <time.h>

#include "base/assert.h"
#include "base/number.h"
#include "kv_error.h"
#include "server/storage/thread/storage_state.h"

void rowcount_init(struct rowcount *r, struct storage *storage)
{
    memset(r, 0, sizeof *r);
    r->storage = storage;
    r->rows = store_rows_estimate(storage->store);
}

/* Processor time of this thread. */
static uint64_t thread_us(void)
{
    struct timespec t;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &t);
    return (uint64_t)t.tv_sec * 1000000 + (uint64_t)t.tv_nsec / 1000;
}

static void add_token(void *filter, uint64_t token)
{
    key_filter_add(filter, token);
}

static void count(uv_work_t *work)
{
    struct rowcount *r = container_of(work, struct rowcount, work);
    uint64_t begun_us = thread_us();
    struct store *store = r->storage->store;
    if (r->scope == COUNT_ALL)
        r->status = store_census_tokens(store, &r->stop, &r->next, r->filter ? add_token : NULL, r->filter);
    else
        r->status = store_census_dead(store, &r->stop, &r->next);
    r->met_gap = store_has_gap(store, (struct token_run){0, UINT64_MAX});
    r->cost_us[r->scope] = thread_us() - begun_us;
}

static void counted(uv_work_t *work, int status)
{
    struct rowcount *r = container_of(work, struct rowcount, work);
    r->running = false;
    r->ended_us[r->scope] = uv_hrtime() / 1000;
    rows_filter_end(&r->storage->rows, r->filter, status == 0 && r->status == KV_OK && !r->met_gap);
    if (status != 0 || r->status != KV_OK)
        return;
    if (r->scope == COUNT_DEAD)
        r->next.pages = r->census.pages;
    r->census = r->next;
    r->outdated = false;
    if (r->scope == COUNT_DEAD)
        return;
    r->rows = r->next.rows;
    r->known_at = r->rows_written;
    r->known_growth = r->growth;
    r->counted = true;
    rows_keys_counted(&r->storage->rows, r->census.rows, r->census.key_bytes);
}

void rowcount_stop(struct rowcount *r)
{
    atomic_store(&r->stop, true);
}

static uint64_t written(const struct storage_counters *c)
{
    return c->rows + c->rows_deleted + c->hints_done + c->payloads_dropped;
}

/* The most by which the store can have grown since it was opened. A write may have replaced a row instead of adding one. */
static int64_t growth_max(const struct storage_counters *c)
{
    return (int64_t)(c->rows - c->rows_deleted);
}

static bool in_memory(const struct storage_counters *c)
{
    return c->rows_whole == 100;
}

static bool has_rested(const struct rowcount *r, enum count_scope scope, uint64_t duty)
{
    return uv_hrtime() / 1000 - r->ended_us[scope] >= duty * r->cost_us[scope];
}

/* COUNT_SCOPES: no count is due. */
static enum count_scope due_scope(const struct rowcount *r, const struct storage_counters *c)
{
    uint64_t changes = written(c) - r->known_at;
    bool lists_dead =
        indexing_status(r->storage).state == INDEX_READY && r->census.dead < r->rows / ROWCOUNT_FEW_SHARE;
    uint64_t duty =
        lists_dead && changes < r->rows / ROWCOUNT_FEW_SHARE ? ROWCOUNT_DUTY_STEADY : ROWCOUNT_DUTY;
    if (c->rows_deleted - r->rows_deleted > r->rows / 8)
        duty = ROWCOUNT_DUTY_SHRUNK;
    if (!r->counted || ((changes || r->outdated) && has_rested(r, COUNT_ALL, duty)))
        return COUNT_ALL;
    bool changed = r->outdated || written(c) != r->rows_written;
    return lists_dead && changed && has_rested(r, COUNT_DEAD, ROWCOUNT_DUTY) ? COUNT_DEAD : COUNT_SCOPES;
}

void rowcount_poll(struct rowcount *r, uv_loop_t *loop, const struct storage_counters *c)
{
    if (in_memory(c)) {
        r->rows = c->rows_held; /* the estimate, should they cease to fit */
        r->census.pages = c->pages_held;
        r->counted = false;
        return;
    }
    if (indexing_is_building(r->storage)) /* The count will then not have to read the values. */
        return;
    if (c->rows_loading || r->running || atomic_load(&r->stop) ||
        (r->scope = due_scope(r, c)) == COUNT_SCOPES)
        return;
    r->running = true;
    r->next = (struct census){.at_hlc = r->now_hlc, .key_cost = held_stripped_bytes};
    if (r->scope == COUNT_ALL) {
        r->rows_deleted = c->rows_deleted;
        r->growth = growth_max(c);
    }
    r->rows_written = written(c);
    /* A write that a full disk has refused may turn up in the store after the count. */
    r->filter = r->scope == COUNT_ALL && !r->storage->full ? rows_filter_begin(&r->storage->rows) : NULL;
    int rc = uv_queue_work(loop, &r->work, count, counted);
    KV_ASSERT(rc == 0); /* It fails only without a function. */
}

uint64_t rowcount_rows(const struct rowcount *r, const struct storage_counters *c)
{
    if (in_memory(c))
        return c->rows_held;
    int64_t gone = r->counted ? r->known_growth - growth_max(c) : 0;
    return gone > 0 ? r->rows - min_u64((uint64_t)gone, r->rows) : r->rows;
}

uint64_t rowcount_pages(const struct rowcount *r, const struct storage_counters *c)
{
    return in_memory(c) ? c->pages_held : r->census.pages;
}

uint64_t rowcount_behind(const struct rowcount *r, const struct storage_counters *c)
{
    return in_memory(c) ? 0 : written(c) - r->known_at + (r->counted ? 0 : r->rows);
}
