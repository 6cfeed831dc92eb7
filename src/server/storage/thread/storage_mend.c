/* A store that has met damaged tables is mended on the write side, in steps between batches. What it could
 * not save is reported to the node as an unsolicited event. */
#include <stdlib.h>

#include "kv_error.h"
#include "server/storage/thread/storage_state.h"

struct storage_job *job_of_gaps(struct storage *s)
{
    struct storage_job *job = calloc(1, sizeof *job);
    if (!job)
        return NULL;
    job->storage = s;
    arena_init(&job->arena, 2 * sizeof(struct gaps));
    job->has_arena = true;
    struct gaps *gaps = arena_alloc(&job->arena, sizeof *gaps);
    if (!gaps) {
        arena_deinit(&job->arena);
        free(job);
        return NULL;
    }
    job->event.type = EV_STORE_GAPS;
    job->event.gaps.mending = store_gaps(s->store, gaps);
    job->event.gaps.gaps = gaps;
    return job;
}

struct table_repair storage_table_repair(const struct storage *s)
{
    return store_table_repair(s->store);
}

struct storage_job *mend_step(struct storage *s)
{
    uint64_t begun_us = mono_us();
    struct store_mended mended;
    if (!store_damaged(s->store) || s->mend_us > begun_us)
        return NULL;
    int rc = store_mend(s->store, &mended);
    if (rc != KV_OK && rc != KV_E_AGAIN && rc != KV_E_FULL)
        storage_die("mend", rc);
    uint64_t now_us = mono_us();
    /* Half of the time is left for batches. */
    s->mend_us = rc == KV_E_FULL ? now_us + STORAGE_RECOVER_US : now_us + (now_us - begun_us);
    s->writes.mended += mended.rows;
    return mended.gaps ? job_of_gaps(s) : NULL;
}
