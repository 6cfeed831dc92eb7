/* What the files of this folder share: the open engine, its errors, its iterator. The public contract is store.h.
 *
 * The engine can be closed and opened anew while the store is in use: after some failures on a full disk that
 * is the only way back (space.c). Readers on other threads therefore hold `gate` for reading as long as they
 * use `db` or anything that came out of it; the writer's thread is the only one that replaces `db`, so it
 * needs no gate for its own use. */
#ifndef STORE_ENGINE_H
#define STORE_ENGINE_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "kv_error.h"
#include "model/gaps.h"
#include "model/guarded.h"
#include "server/storage/engine/garbage.h"
#include "server/storage/engine/hot.h"
#include "server/storage/engine/index/index.h"
#include "server/storage/engine/layout.h"
#include "server/storage/engine/log.h"
#include "server/storage/engine/manifest.h"
#include "server/storage/engine/pacer.h"
#include "server/storage/engine/sorter.h"
#include "server/storage/engine/store.h"
#include "server/storage/engine/view.h"

enum family {
    FAMILY_DEFAULT, /* the engine insists on one of this name; unused */
    FAMILY_DATA,
    FAMILY_HINTS,
    FAMILY_META,
    FAMILY_TREE,
    FAMILY_JOURNAL, /* is there at times only (journal.c) */
    FAMILY_INDEX,   /* These two exist only in a store with an index (index/index.h). */
    FAMILY_DUE,
    FAMILY_COUNT,
};

#define DATA_BUFFER_BYTES   (16u << 20) /* a quarter of that on a small disk, and of LOG_MAX_BYTES */
#define HINTS_BUFFER_BYTES  (4u << 20)
#define INDEX_BUFFER_BYTES  (8u << 20)
#define DUE_BUFFER_BYTES    (4u << 20)
#define META_BUFFER_BYTES   (1u << 20)
#define TREE_BUFFER_BYTES   (4u << 20) /* marks of the same partition many times: few flushes */
#define JOURNAL_ROUND_BYTES (4u << 20) /* of rows, for one round of the sorter's hand; none on a small disk */
#define JOURNAL_BUFFER_BYTES (8u << 20)  /* of two rounds: half of the entries never reach a table */
#define LOG_MAX_BYTES        (32u << 20) /* above it the oldest rows are flushed and their log dropped */
#define DATA_LEVEL0_TRIGGER  8
#define INDEX_BASE_BYTES     (48u << 20)

/* Members that have, or had, hints since the store was opened: few, sorted. The writer's thread only. */
struct member_set {
    uint32_t *ids;
    size_t count;
    size_t cap;
};

/* What is known of the hash trees without asking the engine (tree.c). Bit i of a mask is leaf i. */
struct tree_part {
    uint64_t dirty;      /* written since it was last read (or never read): under the lock */
    uint64_t reading;    /* a thread reads them now: under the lock */
    uint64_t marked;     /* so on the disk, or in the batch at hand: the writer's thread only */
    uint64_t summed;     /* The index has yielded their current hashes (index/sums.c). Under the lock. */
    uint64_t unscrubbed; /* A scrub has yet to read them from the tables. Under the lock. */
};

/* So many neighbours are marked at once: a mark costs what a put does, and with this all marks there can be
 * are an eighth of the leaves, for reading a few leaves too many after a restart. In memory each is known by
 * itself.
 */
#define MARKED_LEAVES 8u

struct tree {
    pthread_mutex_t lock;
    /* These change on the writer's thread only, and under the lock. */
    uint32_t partitions; /* Q; 0: not asked for yet */
    uint64_t life;       /* another one each time that all was forgotten */
    struct tree_part *parts;
};

/* Of several puts of one key in a batch only the winner is written: this finds it. Looked at for the first
 * ONCE_PUTS_MAX puts; cells hold 1 + the winner's index, found by token with linear probing. */
#define ONCE_PUTS_MAX 512u
#define ONCE_CELLS    1024u
struct once {
    uint16_t cells[ONCE_CELLS];
    uint64_t tokens[ONCE_PUTS_MAX];
    bool left_out[ONCE_PUTS_MAX]; /* of the data family: it has lost, or the journal takes it */
    bool follows
        [ONCE_PUTS_MAX]; /* An earlier put of the key stays in the batch, and must be merged with this one. */
};

/* For store_put.wins_below. Keys share the places by their tokens, so a batch may seem to have touched more keys than it has. */
#define TOUCHED_PLACES 4096u
struct touched {
    uint64_t batch; /* The number of the batch at hand. */
    uint64_t last_batch[TOUCHED_PLACES];
};

struct journal {
    size_t round_bytes;   /* 0: nothing is written to it */
    size_t unswept_bytes; /* that the hand has not moved for yet */
    uint64_t next;        /* number of an entry */
    bool was_damaged;     /* when the store was opened */
};

/* A family whose tables are damaged is copied, as far as it can be read, into another one (mend.c). */
struct mend {
    enum family family;                   /* which */
    rocksdb_column_family_handle_t *copy; /* NULL: none is being mended */
    struct engine_key at;                 /* copied up to here */
    struct gaps gaps;                     /* where it could not be read */
    uint64_t rows;
    enum { MEND_FAMILY, MEND_GAPS } source; /* The gaps are copied last, from a view. */
    uint32_t gaps_copied;
    struct view view;
};

/* The disk space for that copy. This state outlives a reopening of the engine. */
struct headroom {
    atomic_uint_least64_t lacking_bytes; /* The copy waits until so much more is free; 0: it does not wait. */
    bool was_exceeded;   /* A copy has run out of space, so the next one needs more to begin. */
    uint64_t view_bytes; /* Of the tables that the last view had to copy, for lack of hard links (view.h). */
};

/* Keys that were deleted, whose space is reclaimed when the disk is full (reclaim.c). */
#define RECLAIM_MAX 256u
struct reclaim {
    uint64_t tokens[RECLAIM_MAX];
    uint64_t count; /* above RECLAIM_MAX: any key may have been deleted */
    uint32_t round;
    uint32_t rest, resting; /* rounds without a question: after the last ones, and of them still to come */
};

/* The record of the log's synced end (synced.c). */
struct synced {
    int fd;                    /* -1 if the file could not be opened. */
    uint64_t sequence;         /* In the file. */
    uint64_t meta_sequence;    /* Of the last store_meta_put, for the next record. */
    uint64_t dropped_sequence; /* Writes up to here may have gone to a family that was dropped. */
    struct manifest_end manifest;
    bool is_dirty;          /* The record has changed since the last writeback. */
    uint64_t write_back_us; /* The next writeback is not due before this time. */
};

/* See buffers.c. */
struct buffers {
    unsigned growth; /* The factor by which the write buffers may grow. */
    unsigned factor; /* Their present factor, which is 1 or `growth`. */
    uint64_t
        logged_bytes; /* The size of the logs while the factor is 1. The next two fields are positions within them. */
    uint64_t flushed_bytes; /* The data family needs no log before this position. */
    uint64_t watched_bytes; /* At this position, the data family's write buffer held `data_bytes`. */
    uint64_t data_bytes;
};

enum fence { FENCE_NONE, FENCE_MERGEABLE, FENCE_GUARDED, FENCE_LARGE };

struct store {
    rocksdb_t *db; /* NULL: closed in order to be opened anew, which failed; then `refused` is set too */
    rocksdb_column_family_handle_t *families[FAMILY_COUNT];
    pthread_rwlock_t gate;

    rocksdb_options_t *options;
    rocksdb_options_t *family_options[FAMILY_COUNT];
    rocksdb_cache_t *cache;
    rocksdb_readoptions_t *read_any;
    rocksdb_readoptions_t *read_cached;
    rocksdb_writeoptions_t *write_synced;
    rocksdb_writeoptions_t *write_unsynced;
    char *dir;
    int owner;                        /* the file whose lock protects the directory from other processes */
    uint8_t names[FAMILY_COUNT];      /* which of its names each family has (families.c) */
    _Atomic enum fence fence;         /* The oldest release that may open the store (fence.c). */
    atomic_uint damaged;              /* bit f: a table of family f could not be read */
    struct gaps gaps;                 /* of the data; written under the gate */
    uint32_t mendings;                /* that left gaps, since the start; likewise */
    atomic_uint_least64_t data_bytes; /* The size of the data family's tables, as of the last write. */
    bool (*is_only_replica)(struct store *s); /* See struct store_options. */
    struct pacer pacer;
    struct sorter sorter;
    struct index index;

    /* The writer's thread only. */
    rocksdb_writebatch_t *batch; /* begins with a mark (log.h) */
    struct log_mark mark;        /* of the next batch */
    uint64_t written;            /* sequence of the last batch that went well */
    uint64_t opened;             /* ... and what it was when the engine was opened */
    uint64_t watched_log;        /* The newest log at the last listing (presence.c). */
    struct synced synced;
    struct manifest manifest;
    struct once once;
    struct touched touched;
    struct journal journal;
    struct hot hot;
    struct member_set members;
    struct tree tree; /* in parts; see there */
    struct mend mend;
    struct headroom headroom;
    struct reclaim reclaim;
    struct garbage garbage;
    struct buffers buffers;
    uint64_t ahead_bytes;       /* that the log has room for, about, before it grows (ahead.c) */
    size_t largest_batch_bytes; /* since the log was last extended */
    uint64_t unwatched_bytes;   /* written since the file system was last asked for its free space */
    uint64_t uncompacted_bytes; /* that may yet be written before the engine compacts rows; 0: it does */
    uint64_t tried_ms;          /* monotonic: when a write last tried to recover */
    bool scarce;                /* less than the reserve was free when the file system was last asked */
    bool refused;               /* the engine itself has failed for lack of space; see space.c */
    bool dropped_damage;        /* This engine has dropped a family while it was damaged; see damage.c. */
    uint64_t log_max_bytes;
    enum { BALLAST_UNKNOWN, BALLAST_NONE, BALLAST_TAKEN } ballast; /* see space.c */
};

/* By default the engine counts every comparison, in a variable of the thread: 7 % of a put, for counters that
 * are not used. Said before each use, because each thread has its own. */
static inline void engine_count_nothing(void)
{
    rocksdb_set_perf_level(rocksdb_disable);
}

/* ---- dir.c: each refuses with a sentence for the operator */

/* Makes the directory, if it may and there is none. */
int dir_make(const char *dir, bool create, char error[STORE_ERROR_MAX]);

/* Whether there is what a store needs, and by the laws of this version. */
int dir_check(const char *dir, bool create, char error[STORE_ERROR_MAX]);

/* Takes it for this process until `*owner` is closed, also after an error. */
int dir_own(const char *dir, int *owner, char error[STORE_ERROR_MAX]);

/* `*number` is 0 if the directory has no log. */
int dir_newest_log(const char *dir, uint64_t *number);

/* "000123.log": holds rows that may be nowhere else. */
bool is_log_name(const char *name);
bool is_table_name(const char *name);
bool is_options_name(const char *name);

/* The version of the engine that wrote the store last, as far as that is known; else "". */
#define ENGINE_NAME_MAX 32u
void dir_engine(const char *dir, char engine[ENGINE_NAME_MAX]);

/* ---- access.c */

/* Refuses a store that has a file which this user may not read or write. */
int dir_check_access(const char *dir, char error[STORE_ERROR_MAX]);

/* ---- format.c */

#define TABLE_FORMAT 5u /* what all engines from 6.6 on read */

/* Whether this engine version is newer than that of this process. */
bool format_is_newer(const char *engine);

/* Refuses tables that `engine` wrote and this process's cannot read. */
int format_check(const char *dir, const char *engine, char error[STORE_ERROR_MAX]);
int format_refuse(const char *dir, const char *engine, const char *why, char error[STORE_ERROR_MAX]);

/* ---- open.c */

/* Checks the logs and opens `db` and its families with the options that are there. */
int engine_start(struct store *s, char error[STORE_ERROR_MAX]);
void engine_stop(struct store *s);

/* Opens it for reading only: nothing is written, and everything is there. */
void engine_start_reading(struct store *s);

/* Writes the error for a store of which `what` could not be loaded at its start. Returns `status`. */
int load_refusal(const struct store *s, int status, const char *what, char error[STORE_ERROR_MAX]);

/* ---- families.c: column families and their names on disk */

/* The family that has, or may have, this name; FAMILY_COUNT: none. */
enum family family_named(const char *name);

const char *family_name(const struct store *s, enum family family);

/* The name that a family takes next, when it is mended. */
const char *family_next_name(const struct store *s, enum family family);

/* Opens `db` with the families that there are, and drops what is left of a mending that did not come to its
 * end, unless it is for `reading` only. `*text`: the engine's error. */
void families_open(struct store *s, bool reading, char **text);

/* While the engine is open. `*out` is NULL after an error; `*handle` unless there is one. */
int family_create(struct store *s, enum family family, const char *name,
                  rocksdb_column_family_handle_t **out);
int family_drop(struct store *s, rocksdb_column_family_handle_t **handle);

/* Changes an option of a family until the engine is reopened. In RocksDB 7.8, a flush or compaction that is already running
 * reinstates the old options for write buffers and write stalls (buffers.c). The choice of compactions always follows the new ones. */
int family_set_option(struct store *s, enum family family, const char *key, const char *value);

/* Enables or disables the compaction of a family while the engine is open. */
int family_set_compacting(struct store *s, enum family family, bool enabled);

/* Adds to the batch which name each family has once `family` has its next one. */
void families_batch_next(struct store *s, enum family family);

/* ---- damage.c */

/* The code of an error that reading a family gave. Damage is remembered: store_damaged. */
int engine_read_status(struct store *s, enum family family, char *error);

/* Whether a write was refused because the engine had met damage while it compacted. Then it has been opened
 * again, nothing of the batch was written, and the same one can be. */
bool damage_stopped_writes(struct store *s, const char *error);

/* Whether a table of the open engine is missing or has the wrong size. Before version 10.5, RocksDB refused to open such a store.
 * Now it looks at only the first few tables. */
bool damage_in_table_sizes(struct store *s);

/* Looks for the cause of an open's `failure` in the tables. If it finds any, it marks only their families for mending, and lets the
 * next open overlook them. It refuses a store whose metadata is damaged. The engine is closed before and after. */
int damage_survey(struct store *s, const char *failure, char error[STORE_ERROR_MAX]);

/* Reads all metadata, and refuses the store if any is damaged. Otherwise a later compaction would end the process. */
int damage_check_metadata(struct store *s, char error[STORE_ERROR_MAX]);

/* No compaction begins to read the tables of a damaged family: of the open engine, and when it is opened. */
int damage_fence(struct store *s);
void damage_fence_options(struct store *s);

/* ---- mend.c */

int gaps_load(struct store *s);

/* With what else is in the batch. Synced. */
int gaps_open(struct store *s, struct token_run run);

/* At once: who has hints must be known before a row may be dropped. They are far fewer than rows. */
int mend_hints(struct store *s);

/* Whether the mend will copy this token's rows from a view, which does not see a removal. */
bool mend_would_revive(const struct store *s, uint64_t token);

/* The engine is about to be closed: a mending under way begins anew afterwards. */
void mend_stop(struct store *s);

/* ---- logcheck.c */

/* Cuts off what a power cut has left of writes that had not been synced, and refuses logs that are damaged
 * otherwise, and a directory that mixes two states of the store. The directory must be ours. */
int logs_check(const char *dir, const struct manifest *manifest, char error[STORE_ERROR_MAX]);

/* For marks: the secret of the store in this directory, 0 when there is none yet; the number of its youngest
 * log. */
uint64_t log_key(int dir);
uint64_t log_newest(int dir);
int log_open(int dir, uint64_t number, int flags);

/* ---- doubt.c */

/* Remembers that the log lacks what may have been acknowledged. Returns errno. */
int doubt_begin(int dir);

bool doubt_is_pending(int dir);

/* Opens the gap that this means, if it does. */
int doubt_settle(struct store *s);

/* ---- synced.c */

/* Refuses a log that ends before its record. Call it once the engine is open, and before anything is written. */
int synced_open(struct store *s, const struct store_options *options, char error[STORE_ERROR_MAX]);

/* Records `mark.synced`, after the log has been synced. */
void synced_record(struct store *s);
void synced_before_drop(struct store *s); /* of a column family */
void synced_close(struct store *s);

/* Records `manifest.end`, after the MANIFEST has been synced. */
void synced_record_manifest(struct store *s);

/* Reads that end from the directory. It is all zeros if there is no valid record. */
struct manifest_end synced_manifest_end(const char *path);

/* ---- presence.c */

/* Both follow the MANIFEST. If the oldest needed log has been deleted, they flush the write buffers, which still hold all that was
 * in that log. Only the second waits for the flush. */
void logs_watch(struct store *s);
void logs_watch_before_close(struct store *s);

/* ---- ahead.c: before a batch of so many bytes is written and synced */

void log_make_room(struct store *s, size_t bytes);

/* ---- error.c */

/* The code of an error text of the engine, which it frees; NULL is KV_OK. */
int engine_status(char *error);

/* Whether the cause lies in the process or the system (permissions, file descriptors, memory, space), and not in a file's
 * content. RocksDB wraps some of these errors in "Corruption: ". */
bool engine_error_is_external(const char *text);
bool engine_error_is_damage(const char *text); /* A wrong checksum, an unreadable sector or a missing file. */
bool engine_error_names_table(const char *text);
bool engine_error_may_concern_table(const char *text);

/* Writes "WHAT PATH: reason" for a failed system call, and returns the status that corresponds to its errno. */
int errno_refusal(char error[STORE_ERROR_MAX], const char *what, const char *path, int error_number);

/* Writes the error for a store that cannot be opened because it is damaged. Returns KV_E_CORRUPT. */
int damage_refusal(char error[STORE_ERROR_MAX], const char *dir, const char *detail);

/* The same as engine_status for a failed open, with the sentence for the operator. */
int engine_open_status(const char *dir, char *error, char sentence[STORE_ERROR_MAX]);

/* ---- options.c */

void engine_options_create(struct store *s, const struct store_options *options);
void engine_options_destroy(struct store *s);

/* Updates `data_bytes`, and gives the block cache room for the indexes and filters of these tables. */
void engine_fit_cache(struct store *s);

/* ---- buffers.c */

/* The factor by which the write buffers may grow with this memory. */
unsigned buffers_growth(size_t memory_bytes);
unsigned buffers_log_factor(unsigned factor); /* That of the log's limit. */

/* Enlarges the options of a large store before its engine is opened. */
void buffers_before_start(struct store *s);

/* Flushes write buffers that have grown, so that the next start has no long log to replay. */
void buffers_before_close(struct store *s);

/* Call this before a batch is written. It may set `refused`. */
void buffers_count(struct store *s, size_t batch_bytes);

/* ---- merge.c: the merge law of each family */

/* Merges two encoded rows. `*row` then refers to one of them, or to a new row in `storage`, where it may also have been
 * before. KV_E_NO_MEMORY. */
int merge_encoded_rows(struct bytes *row, struct bytes other, struct buf *storage);

rocksdb_mergeoperator_t *row_merge_create(struct store *s);
rocksdb_mergeoperator_t *hint_merge_create(void);
rocksdb_mergeoperator_t *index_merge_create(void);

/* The name of a family's law; NULL: it has none. */
const char *family_law(enum family family);

/* ---- fence.c: keeps older releases away from mergeable rows */

const char *fence_law(enum fence fence);
enum fence fence_of_law(const char *law);

enum fence dir_fence(const char *dir);                                           /* in dir.c */
int fence_for_rows(struct store *s, const struct store_put *puts, size_t count); /* KV_E_FULL, KV_E_IO */

/* ---- read.c */

/* The bytes of a key, borrowed until the slice is destroyed; `*out` is NULL when absent. The gate is the
 * caller's business. */
int engine_get(struct store *s, enum family family, struct bytes key, const rocksdb_readoptions_t *options,
               rocksdb_pinnableslice_t **out);

static inline struct bytes slice_bytes(const rocksdb_pinnableslice_t *slice)
{
    size_t len = 0;
    const char *data = rocksdb_pinnableslice_value(slice, &len);
    return bytes_of(data, len);
}

/* The row of a key, without the gate. */
int engine_get_row(struct store *s, struct bytes key, const rocksdb_readoptions_t *options, bool stamp_only,
                   struct row *out);

/* The same for an absent `*out`, but a gap is no error. */
int engine_get_stored(struct store *s, uint64_t token, struct bytes key, const rocksdb_readoptions_t *options,
                      bool stamp_only, struct row *out);

/* ---- iterate.c: a walk over a run of one family, [from, to) */

enum walk_how {
    WALK_LONG = 1,    /* over megabytes: a disk gives much more when it is asked for more at once */
    WALK_TABLES = 2,  /* without the rows that wait in the sorter */
    WALK_NO_GATE = 4, /* the writer's thread, which may have shut it, or a reader that holds it */
    WALK_CACHED = 8,  /* The blocks stay in the cache, because the next walk will need them. */
    WALK_VIEW = 16,   /* The rows come from the view of the mend (view.h). */
};

/* Of the rows in the sorter. */
struct walk_waiting {
    uint64_t hand;             /* before the engine's iterator was made */
    uint32_t chain, chain_end; /* these were not copied yet */
    struct buf copy;
    struct bytes key, row; /* the next one in it; no key: there is none */
    struct bytes rest;
};

struct walk {
    struct store *store;
    enum family family;
    unsigned how;
    int status;
    rocksdb_readoptions_t *options;
    rocksdb_iterator_t *it; /* NULL: the engine is closed */
    struct walk_waiting waiting;
    bool at_engine, at_waiting; /* which of them has the key at hand */
    struct bytes merged;        /* The row at hand, if both have the key. */
    struct buf merged_storage;
    struct engine_key to; /* the engine borrows it for as long as the walk lasts */
};

/* Stands on the first key of the run. `to` empty: to the end of the family. */
void walk_begin_as(struct walk *w, struct store *s, enum family family, struct bytes from, struct bytes to,
                   unsigned how);

static inline void walk_begin(struct walk *w, struct store *s, enum family family, struct bytes from,
                              struct bytes to)
{
    walk_begin_as(w, s, family, from, to, 0);
}

/* Whether the walk stands on a key; false at the end *and* on damage, which only walk_end tells apart. */
bool walk_valid(const struct walk *w);
void walk_next(struct walk *w);
void walk_seek(struct walk *w, struct bytes key);

/* These move to the last key before `key` or before the present one, even out of the run's beginning. The sorter cannot be read
 * backwards, so they are not for the data family. */
void walk_seek_before(struct walk *w, struct bytes key);
void walk_previous(struct walk *w);

struct bytes walk_key(const struct walk *w);
struct bytes walk_value(const struct walk *w);

/* Ends the walk. Not KV_OK: what it has shown is not all there is. */
int walk_end(struct walk *w);

/* ---- pass.c */

/* Visits every key of a family, outside the gate now and then. KV_E_AGAIN: `*stop` was set; KV_E_CORRUPT:
 * also when `visit` says that what it was shown is not whole. */
typedef bool pass_visit(const struct walk *w, void *arg);
int family_pass(struct store *s, enum family family, const atomic_bool *stop, pass_visit *visit, void *arg);

/* ---- compaction.c */

/* Lets the background scheduler pace the flushes and compactions of a family with these options. */
void compaction_pace(struct store *s, rocksdb_options_t *options);

/* False if RocksDB would make the caller of a flush wait, because of full write buffers, tables in level 0 or compaction debt.
 * On a full disk that wait may never end, so every flush must ask first. */
bool compaction_allows_flush(struct store *s, enum family family);

/* Reports the backlog to the scheduler, unless that was done a moment ago. */
void compaction_report(struct store *s);

/* Whether compaction can wait any longer: when the engine was opened; before so much of rows is written. */
void compaction_look(struct store *s);
void compaction_count(struct store *s, uint64_t bytes);

/* ---- write.c */

/* Empties the batch, and begins it with the mark. */
void batch_begin(struct store *s);

/* Writes the batch and begins the next, whatever comes of it. KV_E_AGAIN: make the same batch again. */
int engine_commit(struct store *s, bool sync);

/* Into the batch, and into the copy of a family that is being mended. */
void family_merge(struct store *s, enum family family, const struct engine_key *key, struct bytes value);
void family_put(struct store *s, enum family family, const struct engine_key *key, struct bytes value);
void family_delete(struct store *s, enum family family, const struct engine_key *key);

/* ---- journal.c */

/* Those of the puts that are better sorted first, which are then `left_out`; NULL: none. */
struct sorter_entry *journal_take(struct store *s, const struct store_put *puts, size_t count);

/* In place of engine_commit; takes the entry over. */
int journal_commit(struct store *s, struct sorter_entry *entry, bool sync);

/* Before a batch is begun: if a row of this key waits, all that do go to the data family. */
int journal_settle(struct store *s, uint64_t token, struct bytes key);

/* They do in any case, and the family is dropped. If that fails it stays, as after a crash. */
int journal_end(struct store *s);

/* Fills the sorter for an engine that was just opened. After KV_E_CORRUPT a store that is not in use yet can go on
 * with journal_repair: it keeps the entries that can be read, and is in doubt (doubt.c) if any live entry cannot. */
int journal_load(struct store *s);
int journal_repair(struct store *s);

/* Makes an entry from its stored key and value. KV_E_CORRUPT, KV_E_NO_MEMORY. */
int journal_decode(struct bytes key, struct bytes pack, struct sorter_entry **out);

/* ---- salvage.c */

/* Fills the sorter with the live entries that can be read, right after the engine was opened for writing. `*lost`: other
 * live entries may have been in the damaged part. */
int journal_salvage(struct store *s, bool *lost);

/* ---- hints.c */

/* Finds the members that have hints. */
int members_load(struct store *s);
int members_add(struct member_set *set, uint32_t member);

/* Whether a hint for any member but `except` (0: for any) names the key. */
int hinted(struct store *s, uint32_t except, uint64_t token, struct bytes key, bool *found);

/* ---- remove.c: before a batch is begun, and then in it */

/* Whether the row is still the one that is named, and with `unless_hinted` no hint names its key but that of
 * `except` (0: none at all). If so, no row of its key waits in the sorter any more. */
int row_may_go(struct store *s, const struct row_version *v, uint64_t token, bool unless_hinted,
               uint32_t except, bool *may);
void batch_delete(struct store *s, uint64_t token, struct bytes key);

/* ---- tree.c */

/* Finds what is remembered. What is damaged is thrown away: it can be made anew. */
int tree_load(struct store *s);
void tree_deinit(struct store *s);

/* All that is remembered, damage included: it can be made anew. */
int tree_forget(struct store *s);
void tree_forget_sums(struct store *s);

/* A row of this token is written or deleted by the batch at hand: marks its leaf in that batch, if it is not
 * marked yet. */
void tree_mark(struct store *s, uint64_t token);
void tree_expect(const struct store *s, const uint64_t *tokens, size_t count); /* these are marked next */

/* That batch has been committed, well or not: `status`. */
void tree_committed(struct store *s, int status, const uint64_t *tokens, size_t count);

/* Rows of these tokens came or went otherwise: their leaves are read anew. Marked in the batch at hand;
 * tree_touched once that is committed. */
void tree_mark_run(struct store *s, struct token_run run);
void tree_touched(struct store *s, struct token_run run);

/* ---- space.c */

/* Closes the engine and opens it anew: the way out of an error that it would not forget otherwise. KV_E_FULL:
 * it can only be read until there is room. */
int engine_reopen(struct store *s);

#define SPACE_LOOK_BYTES (1u << 20) /* the file system is asked once for so many bytes written */

/* Whether the disk is so small that what the engine writes in one go has to be less. */
bool space_is_small(const char *dir);

/* Whether twice the reserve would remain after `bytes` more. */
bool space_is_ample(const struct store *s, uint64_t bytes);

/* How much more must be free for the reserve to remain after `bytes` more. */
uint64_t space_lacking(const struct store *s, uint64_t bytes);

/* Gives up the ballast of an earlier process if the store could not be opened otherwise. */
void space_before_start(struct store *s);

/* The engine has failed for lack of space, and is not written to again until it has been opened anew. */
void space_refused(struct store *s);

/* Whether `bytes` more may be written; KV_E_FULL keeps the last of the disk for the engine's own work.
 * Deletes may use some of that. */
int space_check(struct store *s, uint64_t bytes, bool deletes);

/* ---- reclaim.c */

/* A row of this token was deleted. */
void reclaim_add(struct store *s, uint64_t token);

/* These start a flush of all families, or a compaction of a run of tokens, and do not wait for it. */
void reclaim_flush(struct store *s);
void reclaim_flush_except(struct store *s, enum family spared);
void reclaim_compact(struct store *s, uint64_t first, uint64_t last);

/* Closing the engine would cancel a flush. On a full disk that flush never ends, so the wait is bounded. */
void reclaim_await_flush(struct store *s, bool (*is_pending)(struct store *));

/* Asks the engine for the room of what was deleted; a few times a second while the disk is full. True: it was
 * asked often enough, and may have to be opened anew. */
bool reclaim_step(struct store *s);

#endif
