/* The index lets a store that has outgrown its cache answer small jobs without reading its values. It is derived from the rows,
 * so it can be dropped and rebuilt at any time. Part of engine.h. It has two families:
 *
 *     index | bucket 1 | is a page 1 | key |  -> the start of the encoded row, or "unknown"           (entry.c)
 *     due   | DUE_BUILT |                     -> the data key at which the build continues            (build.c)
 *     due   | DUE_LATER | hlc 8 | key |       -> nothing; the row may expire at this time or later    (due.c)
 *     due   | DUE_DEAD | token 8 | key |      -> nothing; the row may be collectable now or soon
 *     due   | DUE_UNSETTLED | token 8 | key | -> nothing; the row may be locked, or merge into anything
 *
 * A bucket is the first byte of a token. A prefix is one run in each bucket, and a bucket is small enough to be sorted into the
 * token order that scans promise (list.c).
 *
 * Three invariants hold:
 *
 *   1. While both families exist, each batch that changes a row also changes its entries. This includes rows that go to the
 *      journal, so no crash separates the two, and readers of the index can ignore the sorter.
 *   2. Once the build has passed a key, its entry is exact or unknown, and is missing only if the key has no row.
 *   3. The entries of `due` are candidates. Readers check each against its row, so a superfluous entry costs only time.
 *
 * Rows that are lost to damage leave no trace in a batch, so the index is dropped before such a loss takes effect. */
#ifndef STORE_INDEX_H
#define STORE_INDEX_H

#include <pthread.h>
#include <rocksdb/c.h>
#include <stdatomic.h>

#include "server/storage/engine/hot.h"
#include "server/storage/engine/index/control.h"
#include "server/storage/engine/layout.h"
#include "server/storage/engine/store.h"

#define INDEX_BUCKETS     256U
#define INDEX_HEAD_BYTES  2U    /* These precede the key. */
#define INDEX_BLOCK_BYTES 4096U /* A single read costs at least this much. */

enum due_area { DUE_BUILT, DUE_LATER, DUE_DEAD, DUE_UNSETTLED };

/* The search for superfluous entries in DUE_LATER. */
struct pruning {
    struct engine_key at; /* Where the pass continues. Empty between two passes. */
    uint64_t next_hlc;    /* The next pass does not begin before this time. */
    uint64_t credit;      /* So many entries may still be visited. Writes earn it. */
    uint64_t visited;     /* By this pass. */
    uint32_t skipped;     /* Entries since the last sample. */
    uint32_t unsampled;   /* So many of the next entries are all checked. */
};

/* The sweep of `due`. Only the atomic fields and the requests may be used outside the writer's thread. */
struct sweep {
    atomic_uint_least64_t now_hlc;
    atomic_uint_least64_t next_hlc; /* No entry of DUE_LATER is earlier. */
    atomic_bool stalled;            /* The disk is full, so the sweep cannot write. */
    struct engine_key later;        /* Seeking from here avoids RocksDB's tombstones of the swept entries. */
    struct engine_key unsettled;    /* The same in DUE_UNSETTLED. Empty between two passes. */
    uint64_t unsettled_hlc;         /* When the next pass begins. */
    uint64_t filed;                 /* The entries that writes have added since the last step. */
    bool is_behind;                 /* The last step has left work. */
    struct pruning pruning;
    pthread_mutex_t lock;
    struct buf requests; /* The keys of due_request, each followed by its size. */
};

/* See sums.c. A thread takes this lock before the gate. */
struct sums {
    pthread_mutex_t lock;
    uint64_t *leaves;
    uint32_t partitions;
};

struct index {
    _Atomic enum index_state state;
    atomic_uint_least64_t life; /* It changes whenever the families do. */
    atomic_uint_least64_t bytes, discarded;
    atomic_uint percent;
    atomic_bool lacks_space;
    bool preferred; /* See store_options.prefers_index. */
    struct engine_key built;
    struct hot hot;
    struct sweep sweep;
    struct sums sums;
};

static inline void index_key(struct engine_key *k, uint64_t token, bool page, struct bytes key)
{
    k->data[0] = (uint8_t)token_partition(token, INDEX_BUCKETS);
    k->data[1] = page;
    k->len = INDEX_HEAD_BYTES;
    engine_key_append(k, key);
}

static inline struct cursor index_cursor(struct bytes entry_key)
{
    KV_ASSERT(entry_key.len > INDEX_HEAD_BYTES);
    struct bytes key = bytes_of(entry_key.data + INDEX_HEAD_BYTES, entry_key.len - INDEX_HEAD_BYTES);
    return (struct cursor){key_token(key), key};
}

static inline struct token_run index_bucket_of(uint64_t token)
{
    uint32_t bucket = token_partition(token, INDEX_BUCKETS);
    return partitions_run(bucket, bucket, INDEX_BUCKETS);
}

/* ---- build.c */

void index_init(struct index *x, bool preferred);
void index_deinit(struct index *x);

/* Reads the state of an engine that has just been opened. */
void index_load(struct store *s);

/* Whether writes must maintain the index, and whether reads may use it. A reader holds the gate. */
bool index_exists(const struct store *s);
bool index_is_usable(const struct store *s);

/* index_discard also counts the loss. Both succeed if there is no index. */
int index_drop(struct store *s);
int index_discard(struct store *s);

/* ---- entry.c */

/* The merge law of the index family. */
struct bytes index_merge(struct bytes a, struct bytes b);

/* The most that index_put adds to a batch. */
uint64_t index_put_bytes(const struct store *s, struct bytes key);

/* Adds the entries of a write to the batch. `is_first` means that the batch has not touched the key yet. Returns true if the row
 * is known to win over all that is stored, as for store_put.wins_below. */
bool index_put(struct store *s, uint64_t token, const struct store_put *put, bool is_first);

/* Adds the entries of the key's merged row, which is encoded, to the batch. */
void index_replace(struct store *s, struct cursor at, struct bytes row);
void index_delete(struct store *s, struct cursor at);

/* Reads a header, which is absent if the key has no row. KV_E_NOT_FOUND: only the tables know it. */
int index_header(struct store *s, struct cursor at, const rocksdb_readoptions_t *options, struct row *head);

/* Reads the encoded row from the tables, even in a gap. `out` is empty if there is none. */
int index_fetch(struct store *s, struct cursor at, struct buf *out);

/* Replaces an entry by the whole row in `storage` if the entry is unknown, or if the row has a value of at most `value_max` bytes.
 * The result is empty if the row has been deleted meanwhile. */
int index_resolve(struct store *s, struct cursor at, size_t value_max, struct bytes *entry,
                  struct buf *storage);

/* ---- list.c */

/* Receives an encoded row, of which at least the header and a wrapped row's visible header are present. */
typedef int index_visit(void *arg, struct cursor at, struct bytes row);

struct index_listing {
    const struct store_run *run;
    size_t value_max; /* Larger values are left out. */
    index_visit *visit;
    void *arg;
    uint64_t last;        /* The result: the listing has covered the run up to this token. */
    uint64_t omitted_hlc; /* The result: see EV_STORE_PAGE. */
};

/* Visits the rows at the beginning of a run in token order, until `visit` fails. It may include rows that the filter rejects.
 * KV_E_NOT_FOUND: nothing was visited, because the tables are the cheaper or the only source. */
int index_list(struct store *s, struct index_listing *l);

/* Visits the entries of a bucket that match the run's prefix and class, in the order of their keys. The caller holds the gate. */
int index_walk_bucket(struct store *s, uint64_t token, const struct store_run *run, index_visit *visit,
                      void *arg);

/* ---- due.c */

/* Adds to the batch the entry of `due` that a row needs, if any. */
void due_file_write(struct store *s, struct cursor at, const struct row *head);
void due_file_merged(struct store *s, struct cursor at, const struct row *head);
void due_remove(struct store *s, struct cursor at);

/* Asks the sweep to refresh the entries of a key. Any thread may ask, and a request may be ignored. */
void due_request(struct store *s, struct bytes key);

void due_reset(struct sweep *sweep);
int due_sweep(struct store *s); /* KV_E_AGAIN: more entries are due. */

/* index_list for a run with a filter. The caller holds the gate. */
int due_list(struct store *s, struct index_listing *l);

/* ---- sums.c */

/* Writes the hashes that the index yields for a partition's leaves, and returns the mask of those leaves. The mask is empty if
 * the tables are the cheaper source of `tree->leaves`. */
uint64_t index_sums(struct store *s, const struct store_tree *tree, uint64_t sums[TREE_LEAVES]);

#endif
