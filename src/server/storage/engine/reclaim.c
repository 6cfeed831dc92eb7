/* Space that deletes free. A delete is a small row that wins over a large one, which stays in the engine's
 * tables until a compaction meets both. On a full disk writes wait for that space, so it is asked for at
 * once: first the deletes are flushed, which also lets go of the logs, then the tables that hold the deleted
 * keys are compacted, level by level. All of it is the engine's background work; this only asks.
 *
 * A compaction writes its new tables before it drops the old ones, so it needs as much room as the rows that
 * stay in them take: what a few deletes free of a large table comes back when more of it has gone. One that
 * has run out of room makes the engine expect the same of all others, until it is opened anew. Then it is asked
 * again, more and more rarely: other stores may share the disk, and room that one of them gives back is what the
 * compactions of the others lacked. */
#include <unistd.h>

#include "base/backoff.h"
#include "server/storage/engine/engine.h"

#define RECLAIM_ROUNDS   8u /* of asking: what a compaction has moved to the next level is compacted there */
#define RECLAIM_REST_MAX 1024u /* some minutes; then only the next delete begins it anew */

#define FLUSH_WAIT_MAX_US UINT64_C(5000000)
#define FLUSH_POLL_US     10000U

void reclaim_add(struct store *s, uint64_t token)
{
    struct reclaim *r = &s->reclaim;
    r->tokens[r->count++ % RECLAIM_MAX] = token;
    r->round = r->rest = r->resting = 0;
}

void reclaim_flush(struct store *s)
{
    reclaim_flush_except(s, FAMILY_COUNT);
}

void reclaim_flush_except(struct store *s, enum family spared)
{
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 0);
    for (int f = 0; f < FAMILY_COUNT; f++) {
        char *error = NULL; /* no room even for that: the next write is told */
        if (f != (int)spared && s->families[f] && compaction_allows_flush(s, f))
            rocksdb_flush_cf(s->db, options, s->families[f], &error);
        rocksdb_free(error);
    }
    rocksdb_flushoptions_destroy(options);
}

void reclaim_await_flush(struct store *s, bool (*is_pending)(struct store *))
{
    for (uint64_t until_us = pacer_now_us() + FLUSH_WAIT_MAX_US; pacer_now_us() < until_us && is_pending(s);)
        (void)usleep(FLUSH_POLL_US);
}

/* The tables with keys of this run of tokens, but for those of the last level. */
void reclaim_compact(struct store *s, uint64_t first, uint64_t last)
{
    uint8_t from[TOKEN_BYTES], to[TOKEN_BYTES];
    char *error = NULL;
    be64_put(from, first);
    be64_put(to, last);
    rocksdb_suggest_compact_range_cf(s->db, s->families[FAMILY_DATA], (const char *)from, sizeof from,
                                     (const char *)to, sizeof to, &error);
    rocksdb_free(error);
}

bool reclaim_step(struct store *s)
{
    struct reclaim *r = &s->reclaim;
    if (!r->count)
        return false;
    if (r->resting) {
        r->resting--;
        return false;
    }
    if (r->round++ == 0) {
        reclaim_flush(s);
        return false;
    }
    if (r->count > RECLAIM_MAX)
        reclaim_compact(s, 0, UINT64_MAX);
    for (uint32_t i = 0; r->count <= RECLAIM_MAX && i < r->count; i++)
        reclaim_compact(s, r->tokens[i], r->tokens[i] + (r->tokens[i] < UINT64_MAX));
    if (r->round <= RECLAIM_ROUNDS)
        return false;
    r->round = 0;
    r->rest = backoff_next(RECLAIM_ROUNDS, r->rest, UINT32_MAX);
    r->resting = r->rest;
    if (r->rest > RECLAIM_REST_MAX)
        r->count = 0;
    return true;
}
