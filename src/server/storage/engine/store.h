/* The port to stable storage, and its RocksDB engine. One store is one data directory of one node.
 *
 * Four column families: `data` (big-endian token, key -> encoded row, merged by the merge law), `hints`
 * (member id, token, key -> stamp, size), `meta` (name -> bytes), `tree` (hashes of runs of rows; all of it
 * can be made anew from the rows). A busy store has a fifth, `journal`: rows on their way to `data`. A large
 * store has two more, its index (index/index.h).
 *
 * Thread use: store_write, store_sync, store_meta_put, store_hint_done, store_delete, store_expire,
 * store_has, store_tree_keep and store_recover from one thread at a time; everything else from any. A process must not
 * fork once it has opened a store: the engine's threads stay behind, and the child hangs. Daemonise first.
 *
 * Errors: KV_E_FULL (no space, quota, no free file descriptor, or the reserve reached that is kept for the engine's own work: nothing
 * is lost, reads and deletes go on, and writes work again when there is space); KV_E_CORRUPT (a damaged
 * block); KV_E_IO (anything else). A write, sync or deletion of a hint that fails with anything but
 * KV_E_FULL, KV_E_INVALID, KV_E_TOO_LARGE or KV_E_NO_MEMORY is final: the caller must end the process,
 * without a retry and without a further acknowledgement. */
#ifndef STORE_STORE_H
#define STORE_STORE_H

#include <stdatomic.h>

#include "base/arena.h"
#include "base/buf.h"
#include "model/garbage/census.h"
#include "model/handoff.h"
#include "model/event.h"
#include "model/gaps.h"
#include "model/pack.h"
#include "model/range/range_page.h"
#include "model/garbage/row_filter.h"

struct store;

#define STORE_ERROR_MAX        512
#define STORE_OPEN_TABLES_MAX  4096u      /* 256 GiB of tables. Each takes some KiB beside the block cache. */
#define STORE_BLOCKS_MIN_BYTES (8u << 20) /* The block cache grows with the tables between these bounds. */
#define STORE_BLOCKS_MAX_BYTES (256u << 20)
#define TREE_ROWS_MAX          16384u      /* read by one call of store_tree_hash: about 10 ms from memory; */
#define TREE_READ_MAX_BYTES    (16u << 20) /* one leaf is read whole whatever its size */

/* For one page, however few of them are wanted: 1 ms from memory, or 10 from disk. Clients ask another node when a
 * page takes much longer. */
#define STORE_LOOK_MAX 8192u

struct store_options {
    size_t table_bytes; /* of the engine's files; 0: 64 MiB */
    size_t
        journal_bytes;   /* of rows that are sorted together (sorter.h), 256 at least; 0: as suits the disk */
    size_t memory_bytes; /* The write buffer of the rows may grow up to this size (buffers.c). */
    uint32_t open_tables; /* file descriptors for table files; 0: STORE_OPEN_TABLES_MAX */
    uint8_t
        stagger; /* a random number, so that replicas flush at different times; 0: the full buffer sizes */
    bool create; /* make the directory and an empty store when there is none */
    bool compacts_later; /* see store_begin_compacting */
    bool prefers_index;  /* For tests: the index answers even where the tables are cheaper. */
    /* Asked if the log ends before its last synced write. It may call store_meta_get. Unless it returns true, the store is refused. */
    bool (*accepts_rollback)(struct store *s, const void *arg);
    const void *rollback_arg;
    /* Asked after a loss, which nothing can repair if this returns true. A garbled end of the log then counts as short, and a mend
     * keeps the rows that a damaged table may have replaced or deleted (view.h). */
    bool (*is_only_replica)(struct store *s);
};

/* Opens or creates. KV_E_BUSY: another process has it; KV_E_CORRUPT: it cannot vouch for what it
 * acknowledged; KV_E_VERSION: another version wrote it; KV_E_FULL; KV_E_NOT_FOUND: there is none and `create`
 * is not set; KV_E_NOT_PERMITTED, KV_E_INVALID: no directory that could be used. `error` gets a sentence for
 * the operator with the path. What a power cut has left of writes that were not synced is cut off the log; so
 * is the last write before a crash, if it is damaged otherwise. A log whose synced end was cut or zeroed is KV_E_CORRUPT. */
int store_open(const char *dir, const struct store_options *options, struct store **out,
               char error[STORE_ERROR_MAX]);

/* Flushes nothing that is not in the log already; never fails. */
void store_close(struct store *s);

/* One row to merge, with the hints that go with it. Borrowed. */
struct store_put {
    struct bytes key;
    struct row row;
    uint8_t hint_count;
    uint32_t hints[HOLDERS_MAX];
    /* The caller knows that the row wins by its stamp over all that the batches below this number have written of its key. 0: it
     * does not. Unless a later batch has touched the key, the row then replaces the old versions, so that no get reads them. */
    uint64_t wins_below;
};

/* The number of the latest batch of store_write, whether it succeeded or not. For the writer's thread. */
uint64_t store_batch_number(const struct store *s);

/* Writes all or nothing, and returns when it is in the log (and on disk, with `sync`). `*sequence`: the
 * store's, after it. KV_E_FULL: nothing is written, unless `*sequence` is not 0: then it may be there all the
 * same once there is room. A key or row that can be none: KV_E_INVALID or KV_E_TOO_LARGE. */
int store_write(struct store *s, const struct store_put *puts, size_t count, bool sync, uint64_t *sequence);

/* Of a store that was opened with `compacts_later`: the engine may rewrite tables of rows from now on. It begins unasked once
 * a few tables' worth was written, a row is taken away, or many tables wait. */
void store_begin_compacting(struct store *s);

/* Takes at most one step per second towards returning the space of deleted rows (garbage.h), and never waits for a
 * compaction. Call it regularly while store_has_garbage, which any thread may ask, returns true. */
void store_collect_garbage(struct store *s, uint64_t now_ms);
bool store_has_garbage(const struct store *s);

/* Makes everything written so far durable. */
int store_sync(struct store *s);

/* Call these two regularly from the thread that writes. The first returns KV_E_IO, with a sentence for the operator, if the
 * data directory no longer holds the store's files. That error is final. The second acts at most once per second. It lets the
 * record of the synced ends of the log and the MANIFEST reach the disk, and saves the content of an old log that was deleted. */
int store_check_presence(struct store *s, char error[STORE_ERROR_MAX]);
void store_write_back(struct store *s, uint64_t now_us);

enum store_tier {
    STORE_ANY,
    STORE_SOON,   /* KV_E_AGAIN while the engine is being opened anew */
    STORE_CACHED, /* ... and when the answer is not in the engine's memory */
};

/* The row of a key, released by the caller; absent is KV_OK with an absent row. `stamp_only` leaves the
 * payload out, unless the row is overlaid. KV_E_CORRUPT with a row: the store has that one, and may have lost a
 * newer one (store_gaps). */
int store_read(struct store *s, struct bytes key, enum store_tier tier, bool stamp_only, struct row *out);

/* A run of rows, and how much of it is one page: EF_STORE_ROWS says what each means. A page ends before a
 * gap, and one that would begin in it is KV_E_CORRUPT. */
struct store_run {
    struct cursor after;
    struct bytes prefix;
    enum key_class keys;
    struct row_filter filter;
    uint64_t until_token;
    uint32_t limit;
    uint32_t limit_bytes;
    bool headers;
    bool gaps;
    /* If this is set, the index may answer, and the page's `omitted_hlc` (EV_STORE_PAGE) is written here. Otherwise the page
     * shows what the tables hold, as repair needs it. */
    uint64_t *omitted_hlc;
};

/* A page of rows in token order behind `after`: those with `prefix`, header only, at most `limit` and
 * SCAN_PAGE_MAX_BYTES of keys, of STORE_LOOK_MAX looked at (fewer when values are large). Keys and entries live
 * in `arena`, which needs room for `limit` entries and SCAN_PAGE_MAX_BYTES + KEY_MAX_BYTES of keys, else
 * KV_E_NO_MEMORY. `*next` is the last key looked at. */
int store_range(struct store *s, const struct store_run *run, struct arena *arena,
                struct page_entry **entries, uint32_t *count, struct cursor *next, bool *done);

/* A page of such a run: like store_range, but with payloads unless `headers` (the caller releases the rows),
 * and then bounded by `limit_bytes` of keys and encoded rows too, though never empty for that. After an error
 * there is nothing to release. */
int store_rows(struct store *s, const struct store_run *run, struct arena *arena, struct page_entry **entries,
               uint32_t *count, struct cursor *next, bool *done);

/* Shows all rows of a run in order, borrowed from the engine, until `visit` returns anything but KV_OK, and returns that.
 * KV_E_CORRUPT: at damage or a gap; all rows before the last one shown were. The engine cannot be opened anew meanwhile,
 * so `visit` has to end it within some milliseconds, and must not use the store. */
typedef int store_visit(void *arg, uint64_t token, const struct packed_row *row);
int store_each(struct store *s, struct token_run run, store_visit *visit, void *arg);

/* Like store_each, but a value of more than `value_max` bytes may be left out, so that the index can answer. Of such a payload,
 * only a wrapped row's visible header remains. */
int store_each_key(struct store *s, struct token_run run, size_t value_max, store_visit *visit, void *arg);

/* A pass over the users' keys, without values. {0} is its beginning. */
struct key_pass {
    uint64_t token;
};

/* Visits the next slice of the pass, as store_each_key does. KV_E_AGAIN: more slices follow. */
int store_pass_keys(struct store *s, struct key_pass *pass, store_visit *visit, void *arg);

/* Offers the page all the rows that it wants. Without an index, this reads the whole store. KV_E_CORRUPT: also if there is a gap. */
int store_fill_range(struct store *s, struct range_page *page);

/* Reads the header that a scan shows for the key. */
int store_read_visible(struct store *s, struct bytes key, enum store_tier tier, struct row *header);

/* A page of the hints for `member`, each with its data row (payload included: the caller releases the rows).
 * Bounded by `limit` and about 1 MiB of payload; after an error there is nothing to release. A row that
 * cannot be read is no error, but an entry that says so. KV_E_CORRUPT, KV_E_IO: the hints themselves. */
int store_hints(struct store *s, uint32_t member, struct cursor after, uint32_t limit, struct arena *arena,
                struct page_entry **entries, uint32_t *count, struct cursor *next, bool *done);

/* Deletes the hint for `member` if the row with `stamp` has delivered all that it stands for (model/handoff.h). A
 * HANDOFF_FALLBACK also deletes the data row if it still has exactly this stamp and no other member's hint names the key.
 * Without such a hint nothing happens. KV_E_AGAIN: the row has changed, and the hint stays. Not synced: after a power cut
 * the row may be handed over once more. */
int store_hint_done(struct store *s, uint32_t member, struct bytes key, struct stamp stamp,
                    enum handoff_role role);

/* Deletes, all in one batch, each row that still has exactly the stamp it is named with; with `unless_hinted`
 * only if no hint names its key. At most STORE_KEYS_MAX keys, each once. A row that cannot be read because
 * its block is damaged stays. `*deleted`: how many went. Not synced: a power cut may bring them back. */
int store_delete(struct store *s, const struct row_version *rows, size_t count, bool unless_hinted,
                 uint32_t *deleted);

/* Replaces each row whose payload has expired by `by_hlc` by its tombstone (model/garbage/expired.h), in one batch that is not synced.
 * `tombstones[i]` is absent if the row of `keys[i]` stays, and all are after an error. At most STORE_KEYS_MAX keys, each once. */
int store_expire(struct store *s, const struct bytes *keys, size_t count, uint64_t by_hlc,
                 struct row *tombstones);

/* What there is of each key, in order. At most STORE_KEYS_MAX keys. */
int store_has(struct store *s, const struct bytes *keys, size_t count, struct store_has *has);

/* The same, but sets only `hinted`, and reads no row. */
int store_has_hints(struct store *s, const struct bytes *keys, size_t count, struct store_has *has);

/* How many hints wait for each member, and their bytes (of key and encoded row, each hint's for its newest
 * stamp): counted by one pass over all hints. Calls `visit` per member; it must not use the store. */
int store_hint_totals(struct store *s,
                      void (*visit)(uint32_t member, uint64_t count, uint64_t bytes, void *arg), void *arg);

/* The same for a store that is not in use yet, as an array of struct hint_total that the caller frees. Damaged hints are mended first. */
int store_load_hint_totals(struct store *s, struct buf *totals, char error[STORE_ERROR_MAX]);

/* The hash tree of a partition (anti-entropy): TREE_LEAVES runs of tokens, of each the sum of the row_digest
 * of all its rows. A write marks its leaf, durably and in its own batch; only marked leaves are read again.
 *
 * store_tree_hash reads and store_tree_keep records what was found, unless a write came between: every call
 * of the first that gave KV_OK is followed by one of the second. Neither waits for the other kind of thread.
 */
struct store_tree {
    uint64_t life; /* of the tree that this belongs to; 0: there was none yet, and keeping makes one */
    uint32_t partition;
    uint32_t partitions; /* Q */
    uint64_t leaves;     /* bit i: leaf i was read now */
    uint64_t disputed;   /* A scrub has found these leaves to differ from the index. */
    bool more;           /* not all that had to be read was: `hashes` is not all true; call again */
    bool scrubs;         /* This call begins or continues a `rehash`, so it must read the tables. */
    bool damaged;        /* what was remembered makes no sense: all is to be forgotten */
    uint64_t hashes[TREE_LEAVES];
};

/* Reads the leaves of a partition that are marked, all of them with `rehash`, as far as about TREE_ROWS_MAX
 * rows or TREE_READ_MAX_BYTES go. KV_E_AGAIN: another thread is at this partition; KV_E_INVALID: the store's
 * tree is one for another Q. */
int store_tree_hash(struct store *s, uint32_t partition, uint32_t partitions, bool rehash,
                    struct store_tree *out);

/* Whether no leaf has to be read, all hashes are in memory and there are no gaps: then `out` has them, and nothing is
 * to be recorded. */
bool store_tree_known(struct store *s, uint32_t partition, uint32_t partitions, struct store_tree *out);

/* How many leaves of the tree's partition store_tree_hash would read; 0 also before the store keeps trees. */
uint32_t store_tree_dirty(struct store *s, const struct store_tree *tree);

/* Of which trees are kept; 0: of none yet. For the writer's thread. */
uint32_t store_tree_partitions(const struct store *s);

/* In place of store_tree_hash: the caller has hashed all rows that the partition has now, and no write is under way.
 * True: store_tree_keep has to follow. */
bool store_tree_vouch(struct store *s, struct store_tree *tree);

/* KV_E_FULL: no space to record what a next call builds on. Without `more` none is needed: the same leaves
 * are then just read once more next time. KV_E_AGAIN: damage has made the engine reopen, and nothing was recorded. */
int store_tree_keep(struct store *s, const struct store_tree *tree);

/* Damage. A read that meets a block or a table that cannot be read answers KV_E_CORRUPT, and from then on the
 * store mends itself in steps of a few milliseconds: call store_mend, which is a write, as long as
 * store_damaged says so. Rows that are lost leave gaps (model/gaps.h), in which every read answers
 * KV_E_CORRUPT, but for a run that asks for what is there (`gaps`), until they are closed. */
struct store_mended {
    uint64_t rows; /* that could be read */
    uint32_t gaps; /* that were found */
};
bool store_damaged(const struct store *s);

/* KV_E_AGAIN: there is more to do. `*out` is filled when a family is done. KV_E_FULL: the copy of the
 * damaged family does not fit on the disk, and holds none of its space. */
int store_mend(struct store *s, struct store_mended *out);

/* Any thread may ask. */
struct table_repair store_table_repair(const struct store *s);

/* All there are. Returns how often any were found since the start: that number has to be given to
 * store_gap_close. */
uint32_t store_gaps(struct store *s, struct gaps *out);

/* Opens a gap over all tokens. Synced. To be called before any other thread uses the store. */
int store_doubt_all(struct store *s);

bool store_has_gap(struct store *s, struct token_run run);

/* The rows of this run are there again. Synced. KV_E_AGAIN: rows were lost since the gaps were asked for. */
int store_gap_close(struct store *s, uint32_t mending, struct token_run run);

/* Named values; put is always synced. Absent: KV_E_NOT_FOUND. */
int store_meta_put(struct store *s, const char *name, struct bytes value);
int store_meta_get(struct store *s, const char *name, struct buf *out);

/* Rows, counted (not estimated: estimates are far off with merges) until `*stop` is set: KV_E_AGAIN; NULL: to the
 * end. A count holds up no other thread, however long it takes. */
int store_count_rows(struct store *s, const atomic_bool *stop, uint64_t *rows);

/* Like store_count_rows, but also counts the dead rows. The caller zeroes `census`, and sets its `at_hlc` and `key_cost`. */
int store_census(struct store *s, const atomic_bool *stop, struct census *census);

/* Like store_census, but also shows `see` the token of each row, at least once. `see` may be NULL, and must not use the store. */
typedef void store_see_token(void *arg, uint64_t token);
int store_census_tokens(struct store *s, const atomic_bool *stop, struct census *census, store_see_token *see,
                        void *arg);

/* Counts only the rows that are dead or may soon be, which costs little in a store with an index. `next_expiry_hlc` may be too
 * early. */
int store_census_dead(struct store *s, const atomic_bool *stop, struct census *census);

/* Without reading any. */
uint64_t store_rows_estimate(struct store *s);

/* Sequence number of the newest write: grows with every one, and is as durable as the write is. */
uint64_t store_sequence(struct store *s);

/* Deletes have gone on, with less room left than any other write may use: store_recover gives back what they
 * free. */
bool store_scarce(const struct store *s);

/* Whether a put would find room now. Writes check that only now and then. Call it from the thread that writes. */
bool store_has_room(struct store *s);

/* Whether store_open met a damaged journal table. Any rows that were lost with it show as a gap (store_gaps). */
bool store_journal_was_damaged(const struct store *s);

/* How often a store of this process has failed to open a file for lack of a file descriptor. */
uint64_t store_descriptor_failures(void);

/* RocksDB's text for the last failure on the calling thread, or "". */
const char *store_last_error(void);

/* Tries to make progress after KV_E_FULL; KV_OK when writes work again. Writes do so by themselves a few
 * times a second; this is for when none come. May take a second or two, during which reads may have to wait.
 */
int store_recover(struct store *s);

#endif
