/* See indexing.h. */
#include "kv_error.h"
#include "server/storage/thread/storage_state.h"

#define OUTGROWN_FACTOR \
    4U /* Tables of this many times the cache make a restart slow, even if all keys fit. */
#define PERCENT_PER_LINE 10U
#define POSTPONE_US      UINT64_C(1000)

/* ---- The event loop */

/* An index would slow down the puts of a store that fits into its cache. The two thresholds lie far apart, so that a store near
 * one of them is not indexed again and again. */
static enum index_goal goal_by_size(const struct rows *cache, uint64_t data_bytes)
{
    if (!cache->limit_grows && (cache->keys_need_bytes || data_bytes / OUTGROWN_FACTOR > cache->limit_bytes))
        return INDEX_BUILD;
    bool holds_all = cache->complete == ROWS_SEGMENTS && !cache->stripped;
    return holds_all && cache->bytes < cache->limit_bytes / 2 && data_bytes < cache->limit_bytes ? INDEX_DROP
                                                                                                 : INDEX_KEEP;
}

static void log_progress(const struct log *log, const struct index_status *old,
                         const struct index_status *now)
{
    bool changed = now->state != old->state || now->discarded != old->discarded;
    if (now->discarded != old->discarded)
        log_line(
            log, LOG_WARN,
            "event=index_discarded text=\"the index was dropped because a table was damaged; it is rebuilt "
            "from the rows; check the disk\"");
    else if (changed && now->state == INDEX_NONE)
        log_line(log, LOG_INFO, "event=index_dropped text=\"the store fits into its cache again\"");
    if (changed && now->state == INDEX_READY)
        log_line(log, LOG_INFO, "event=index_ready");
    if (now->state == INDEX_BUILDING &&
        (changed || now->percent / PERCENT_PER_LINE != old->percent / PERCENT_PER_LINE))
        log_line(log, LOG_INFO, "event=index_building percent=%u", now->percent);
}

static void log_obstacle(const struct log *log, enum index_obstacle obstacle)
{
    if (obstacle == INDEX_AWAITS_SPACE)
        log_line(
            log, LOG_WARN,
            "event=index_waits text=\"the disk is too full to build the index, so scans and expiries stay "
            "slow; free some space\"");
}

void indexing_poll(struct storage *s, const struct indexing_poll *poll)
{
    struct indexing *x = &s->indexing;
    struct index_status status = indexing_status(s);
    enum index_goal goal = poll->mode == INDEX_ON ? INDEX_BUILD : INDEX_DROP;
    enum index_obstacle obstacle = INDEX_UNHINDERED;
    if (poll->mode == INDEX_AUTO)
        goal = goal_by_size(&s->rows, status.data_bytes);
    if (goal == INDEX_KEEP && status.state == INDEX_BUILDING) /* Half an index costs, and does not help. */
        goal = INDEX_BUILD;
    if (goal == INDEX_BUILD && status.state == INDEX_READY) {
        goal = INDEX_KEEP;
    } else if (goal == INDEX_BUILD && status.lacks_space) {
        obstacle = INDEX_AWAITS_SPACE;
    }
    log_progress(poll->log, &x->reported, &status);
    if (obstacle != x->obstacle)
        log_obstacle(poll->log, obstacle);
    x->reported = status;
    x->obstacle = obstacle;
    x->goal = goal;
    x->now_hlc = poll->now_hlc;
    if (x->due_us != INDEXING_IDLE || (goal != INDEX_BUILD && status.state == INDEX_NONE))
        return;
    pthread_mutex_lock(&s->lock);
    x->due_us = mono_us();
    pthread_cond_signal(&s->work);
    pthread_mutex_unlock(&s->lock);
}

struct index_status indexing_status(const struct storage *s)
{
    return store_index_status(s->store);
}

enum index_obstacle indexing_obstacle(const struct storage *s)
{
    return s->indexing.obstacle;
}

bool indexing_is_building(const struct storage *s)
{
    const struct indexing *x = &s->indexing;
    return x->goal == INDEX_BUILD && x->obstacle == INDEX_UNHINDERED;
}

/* ---- The storage thread */

bool indexing_is_due(const struct storage *s)
{
    uint64_t due_us = s->indexing.due_us;
    return due_us != INDEXING_IDLE && due_us <= mono_us();
}

void indexing_postpone(struct storage *s)
{
    if (indexing_is_due(s))
        s->indexing.due_us = mono_us() + POSTPONE_US;
}

void indexing_step(struct storage *s)
{
    struct indexing *x = &s->indexing;
    if (!indexing_is_due(s))
        return;
    struct pacer *pacer = store_pacer(s->store);
    enum work_class work = indexing_status(s).state == INDEX_READY ? WORK_CLEANUP : WORK_LOADING;
    uint64_t began_us = mono_us();
    int rc = store_index_step(s->store, x->goal, x->now_hlc);
    if (rc == KV_E_FULL)
        s->full = true;
    else if (rc != KV_OK && rc != KV_E_AGAIN && rc != KV_E_NO_MEMORY)
        storage_die("index", rc);
    pacer_charge(pacer, work, mono_us() - began_us);
    x->due_us = rc == KV_E_AGAIN ? mono_us() + pacer_pause_us(pacer, work) : INDEXING_IDLE;
}
