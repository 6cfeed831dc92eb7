/* The rows of a store in memory, as many as fit. A get of one of them costs a look into a table, 0.5 us, where
 * the engine searches its skip lists and blocks and copies the value, 5 us.
 *
 * The token space is cut into segments. One that was read whole is *complete*: a key that is not in it has no
 * row, and a write goes into it without a look at the disk. In the others are the rows that were read lately
 * (Cassandra's row cache).
 *
 * Where memory ends, what was not used for longest goes (second chance, Corbato 1968): values first, for as long as all
 * keys and stamps fit in three quarters of it. Segments then stay complete, and of a get's two homes only the one that gives
 * the value reads its disk. Beyond that whole rows go, and with the first one its segment is no longer complete.
 *
 * A put reads its key's previous version, and to learn from the store that there is none costs a quarter of the put. So while
 * the keys do not fit, a Bloom filter proves most new keys absent. The filter takes every written key, but answers only for the
 * segments that it *covers*. It covers a segment once it has taken the older keys too: from the segment itself while that was
 * complete, or from a pass over the store. rows_forget ends the coverage, just as it ends completeness.
 * The value of a key that the filter has proved new enters the cache with its first get.
 *
 * Every kind of row can lose its value. If a write has to be merged with a payload that is on disk only, the row becomes
 * *unsure*. Its segment stays complete, and whoever needs that row reads it from the store and fills it in.
 *
 * One thread owns the table, and tells it of each write when that is complete, before anyone is answered. So
 * no order between reads and writes is needed, since the merge law has none: of two rows of a key the larger
 * stamp stays, or their merge if one is mergeable. What takes rows away is told apart (rows_deleted, rows_forget).
 *
 * Another thread may read from the store meanwhile, and what it has found is older than what was written in
 * the meantime. That of a single key is filled in only if its segment has not changed. Segments that are read
 * whole take in all writes from the beginning, as rows that no get is answered from, and in the end of both
 * the larger stamps. */
#ifndef ROWS_ROWS_H
#define ROWS_ROWS_H

#include "model/gaps.h"
#include "model/key.h"
#include "server/storage/cache/key_filter.h"
#include "server/storage/cache/segment.h"

#define ROWS_SEGMENTS       16384u /* a power of two: of 100 million rows one has 6,000, swept in 0.1 ms */
#define ROWS_SWEEP_SEGMENTS 8u     /* by one call */
#define ROWS_LARGE_SHARE    64u    /* of all memory: a larger value is left on disk */

/* The filter's share of all memory gives each key 50 bits at the moment when the keys cease to fit. */
#define ROWS_FILTER_SHARE     16u
#define ROWS_FILTER_MAX_BYTES (64u << 20) /* Merging the result of a pass then takes about 20 ms. */

struct rows {
    struct segment *segments;
    struct key_filter *filter; /* NULL while the keys fit. It is part of `bytes`. */
    size_t bytes;
    size_t value_bytes; /* of them: what stripping would give back */
    size_t limit_bytes;
    bool limit_grows; /* soon: no values are left out of a load yet, which would have to be read again */
    size_t keys_need_bytes; /* at least, as was seen when they last did not fit */
    uint64_t count, pages;
    uint32_t complete;                 /* segments */
    uint32_t stripped;                 /* likewise */
    uint32_t hand;                     /* the next one to give memory back */
    uint32_t next;                     /* to be read whole */
    uint32_t loading_from, loading_to; /* are being read */
};

static inline uint32_t rows_segment(uint64_t token)
{
    return token_partition(token, ROWS_SEGMENTS);
}

/* KV_E_NO_MEMORY. */
int rows_init(struct rows *t);
void rows_deinit(struct rows *t);

/* Whether the key's row is known: with a reference of its own, or only the header with `stamp_only`. A key
 * that is known to have no row has an absent one. */
bool rows_get(struct rows *t, struct bytes key, bool stamp_only, struct row *out);

/* Like rows_get for the header, but the row does not count as used. */
bool rows_peek(const struct rows *t, struct bytes key, struct row *head);

/* After a miss: whether the key is known to have a row, whose value is on disk. */
bool rows_has(const struct rows *t, struct bytes key);

/* A read has found `row`, or its head, and began when rows_changes was `changes`. When memory is short nothing
 * happens. */
uint32_t rows_changes(const struct rows *t, struct bytes key);
void rows_fill(struct rows *t, struct bytes key, const struct row *row, uint32_t changes);

/* These keys are next, at most ROWS_EXPECTED: all their rows are fetched from memory at once, where one after the
 * other waits for its own, a quarter of what a put costs a busy node. */
#define ROWS_EXPECTED STEP_EVENTS_MAX
void rows_expect(const struct rows *t, const uint64_t *tokens, uint32_t count);

/* A write is complete. */
void rows_written(struct rows *t, struct keyed_row v);

/* The key's row went, which was no newer than `stamp`. */
void rows_deleted(struct rows *t, struct bytes key, struct stamp stamp);

/* The store has replaced the key's row by a tombstone with the same stamp, which rows_written would ignore. */
void rows_expired(struct rows *t, struct bytes key, const struct row *tombstone);

/* What these tokens have is not known any more. */
void rows_forget(struct rows *t, struct token_run run);

/* A count of the store has found `count` rows, whose held_stripped_bytes add up to `bytes`. If keys that had outgrown the
 * cache fit again, the next loads bring them all back. */
void rows_keys_counted(struct rows *t, uint64_t count, size_t bytes);

/* Call these around a pass over all keys of the store, which must not begin while a refused write may yet turn up there. The
 * first returns an empty filter to which the thread of the pass must add every key, or NULL if the cache needs no keys. The
 * second takes that filter back. `saw_all` means that the pass met no error and no gap. */
struct key_filter *rows_filter_begin(struct rows *t);
void rows_filter_end(struct rows *t, struct key_filter *found, bool saw_all);

/* Gives back memory above the limit, a little at a time. True: there is more to do. */
bool rows_sweep(struct rows *t);

/* ---- reading segments whole */

#define ROWS_LOAD_SEGMENTS 1024u
#define ROWS_LOAD_ROWS     32768u     /* enough at a time: some 20 ms of work; */
#define ROWS_LOAD_BYTES    (8u << 20) /* or so much of keys and values */

struct rows_load {
    uint32_t from, to; /* segments */
    size_t room_bytes;
    bool strips; /* it goes on without values when the room is used up */
    size_t payload_max;
    size_t bytes, read_bytes;
    uint64_t count;
    struct segment *last; /* that a row was added to */
    struct segment segments[ROWS_LOAD_SEGMENTS];
};

/* Chooses the next ones that are not complete, or whose values have room again: from `awaited` on, which is not complete,
 * unless that is SEGMENT_NONE. Then `load` belongs to the thread that reads, until rows_load_end. False: there are none up to
 * the end, and the next call begins anew; or they have no room. */
bool rows_load_begin(struct rows *t, struct rows_load *load, uint32_t awaited);

/* The tokens that are to be read. */
struct token_run rows_load_run(const struct rows_load *load);

/* The load keeps no value that is larger, so the store need not read it. */
size_t rows_load_value_max(const struct rows_load *load);

/* The next row in the order of tokens. KV_E_AGAIN: it begins a segment, and this load has enough; KV_E_FULL: there is no
 * room for more; KV_E_NO_MEMORY. */
int rows_load_add(struct rows_load *load, uint64_t token, struct keyed_row v);

/* KV_OK: all of the run was read. Else the segments were that lie below `token`; its own is next after KV_E_AGAIN, and
 * after an error is left out until the next round. */
void rows_load_end(struct rows *t, struct rows_load *load, int status, uint64_t token);

#endif
