/* Counting rows in the background; see rowcount.h. */
#include "server/storage/thread/rowcount.h"

#include <time.h>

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

static void count(uv_work_t *work)
{
    struct rowcount *r = container_of(work, struct rowcount, work);
    uint64_t begun_us = thread_us();
    r->status = store_census(r->storage->store, &r->stop, &r->next);
    r->cost_us = thread_us() - begun_us;
}

static void counted(uv_work_t *work, int status)
{
    struct rowcount *r = container_of(work, struct rowcount, work);
    r->running = false;
    r->ended_us = uv_hrtime() / 1000;
    if (status != 0 || r->status != KV_OK)
        return;
    r->census = r->next;
    r->rows = r->next.rows;
    r->outdated = false;
    r->known_at = r->rows_written;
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

static bool in_memory(const struct storage_counters *c)
{
    return c->rows_whole == 100;
}

void rowcount_poll(struct rowcount *r, uv_loop_t *loop, const struct storage_counters *c)
{
    uint64_t now = uv_hrtime() / 1000, rows_written = written(c);
    if (in_memory(c)) {
        r->rows = c->rows_held; /* the estimate, should they cease to fit */
        r->census.pages = c->pages_held;
        r->counted = false;
        return;
    }
    if (c->rows_loading || r->running || atomic_load(&r->stop) ||
        (r->counted && !r->outdated && rows_written == r->rows_written))
        return;
    uint64_t duty = c->rows_deleted - r->rows_deleted > r->rows / 8 ? ROWCOUNT_DUTY_SHRUNK : ROWCOUNT_DUTY;
    if (r->counted && now - r->ended_us < duty * r->cost_us)
        return;
    r->running = true;
    r->next = (struct census){.at_hlc = r->now_hlc, .key_cost = held_stripped_bytes};
    r->rows_deleted = c->rows_deleted;
    r->rows_written = rows_written;
    if (uv_queue_work(loop, &r->work, count, counted) != 0)
        r->running = false;
}

uint64_t rowcount_rows(const struct rowcount *r, const struct storage_counters *c)
{
    return in_memory(c) ? c->rows_held : r->rows;
}

uint64_t rowcount_pages(const struct rowcount *r, const struct storage_counters *c)
{
    return in_memory(c) ? c->pages_held : r->census.pages;
}

uint64_t rowcount_behind(const struct rowcount *r, const struct storage_counters *c)
{
    return in_memory(c) ? 0 : written(c) - r->known_at + (r->counted ? 0 : r->rows);
}
