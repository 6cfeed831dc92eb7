/* A backup: a directory of parts, each with a run of rows in token order. A part has its own checksum and
 * tells where the next one begins, so whatever is missing or damaged is found, and an interrupted backup goes
 * on behind its last part. A part is there whole or not at all.
 *
 *   part-000001, part-000002, ...
 *     "gureum backup 1\n", or "gureum backup 2\n" if the part has mergeable keys.
 *     number u32 | last u32 | begun u64, of the backup, in ms since 1970 | keys u64, up to and with this part
 *       last: 0, or in the last part 1 + enum consistency.
 *     from: token u64, length u32, key | to: the same
 *     rows u32, each: kind u8 (enum archive_kind) | length of key u24 | length of value u32 | expires u64 | key | value
 *       expires: in ms since 1970; 0: never
 *     only if the backup so far may lack keys: coverage u8 (enum coverage) | last u8
 *       With COVERAGE_GAPS, `last` in the first line is always 0.
 *     otherwise, only if the part has ARCHIVE_PAGED rows: ff ff ff ff | the offset u32 of each such row within the rows
 *       These rows have the kind 0. A collection is always one row, so it is never restored in part.
 *     checksum u64: XXH3 of everything before
 *
 * Keys that transactions created during the backup follow all others. Numbers are big-endian. */
#ifndef CMD_KVCLI_ARCHIVE_H
#define CMD_KVCLI_ARCHIVE_H

#include "base/buf.h"

#define ARCHIVE_PART_BYTES (16u << 20) /* a part is closed when it has so many, or so many rows */
#define ARCHIVE_PART_ROWS  100000u

/* Behind this key in token order. */
struct archive_place {
    uint64_t token;
    struct buf key;
};

/* How much of the cluster's data was read, from best to worst. The numbers are stored. */
enum coverage {
    COVERAGE_ALL = 0,
    COVERAGE_LIVE_NODES = 1, /* all but the writes that reached only nodes that are down (outage.h) */
    COVERAGE_GAPS = 2,       /* any key may be missing or out of date */
};

/* Whether a backup holds each transaction entirely or not at all, or why it may not. The numbers are stored. */
enum consistency {
    CONSISTENCY_UNRECORDED = 0,
    CONSISTENT = 1,
    INCONSISTENT_RESUMED = 2,
    INCONSISTENT_LOCAL = 3,
    INCONSISTENT_DEGRADED = 4,
    INCONSISTENT_MIXED = 5,
    INCONSISTENT_LOST_TRACK = 6,
    INCONSISTENT_TOO_BUSY = 7,
    INCONSISTENT_OUTRUN = 8,
};

/* The numbers are stored. */
enum archive_kind {
    ARCHIVE_PLAIN = 0,
    ARCHIVE_STATE = 1, /* The value is the whole state of a causal key, a counter or a set. */
    ARCHIVE_PAGED = 2, /* The value is the inline form of a collection that was stored in pages. */
};

struct archive_row {
    struct bytes key, value;
    uint64_t expires_ms;
    enum archive_kind kind;
};

struct archive_part {
    uint32_t number; /* from 1 */
    bool last;
    enum coverage coverage;       /* up to and with this part */
    enum consistency consistency; /* Only the last part records it. */
    uint64_t begun_ms, keys;
    struct archive_place from, to;
    uint32_t count;
    bool has_states; /* Of a part that is being written. */
    struct buf rows, paged_offsets;
    /* Of a part that was read. */
    struct buf file;
    struct bytes left; /* rows not taken yet */
};

void archive_part_deinit(struct archive_part *p);

int archive_add(struct archive_part *p, const struct archive_row *row);

static inline bool archive_is_full(const struct archive_part *p)
{
    return p->rows.len >= ARCHIVE_PART_BYTES || p->count >= ARCHIVE_PART_ROWS;
}

/* Opens a file without a name on the backup's disk. Returns -1 (errno). */
int archive_open_spool(int dir);

/* Deletes the parts from `last` down to the first. Returns KV_E_IO (errno). */
int archive_remove(int dir, uint32_t last);

/* Writes the part, syncs it, and empties it for the next one, which begins where this one ends. KV_E_IO
 * (errno). */
int archive_write(int dir, struct archive_part *p);

/* Reads a part. KV_E_NOT_FOUND; KV_E_CORRUPT: its checksum, its length or its number is wrong; KV_E_VERSION:
 * a later release wrote it; KV_E_IO (errno). */
int archive_read(int dir, uint32_t number, struct archive_part *p);

/* The next row of a part that was read; false: there is none. */
bool archive_next(struct archive_part *p, struct archive_row *row);

/* The highest number there is; 0: none. `*other`: there are files that are no parts. KV_E_IO (errno). */
int archive_last(int dir, uint32_t *number, bool *other);

/* Whether `next` begins where `p` ends, and is of the same backup. */
bool archive_follows(const struct archive_part *p, const struct archive_part *next);

#endif
