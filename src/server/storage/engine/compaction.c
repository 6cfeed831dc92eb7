/* When and how fast RocksDB flushes and compacts.
 *
 * The background scheduler paces RocksDB's threads, and learns from this file how close RocksDB is to stalling writes. After a
 * start, compaction is also postponed until it is useful: reads from the row cache gain nothing from it. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

#include <stdlib.h>
#include <sys/prctl.h>

#define NEW_TABLES_CRITICAL 18u /* RocksDB slows writes down at 20 or more tables in level 0. */
#define NEW_TABLES_MAX      12u /* Compaction is not postponed beyond this number. */
#define NEW_TABLES_NORMAL   8u  /* Every family begins to compact at this number or earlier. */
#define WAITING_BUFFERS_MAX 2u  /* RocksDB slows writes down when 3 write buffers wait for their flush. */
#define DEBT_MAX_BYTES    (UINT64_C(8) << 30) /* RocksDB slows writes down at 64 GiB of pending compaction. */
#define BACKLOG_EVERY_US  UINT64_C(20000)
#define THREAD_NAME_BYTES 16

/* ---- Pacing
 *
 * RocksDB's C interface cannot change a rate limit at run time, and a compaction filter sees neither flushes nor merge
 * operands. But RocksDB asks the prefix extractor about every key that it writes to a table, and holds no lock meanwhile. So
 * an extractor that accepts no key serves as a checkpoint, and leaves the tables' filters as they are. */

static enum work_class work_of_this_thread(void)
{
    char name[THREAD_NAME_BYTES + 1] = "";
    (void)prctl(PR_GET_NAME, name);
    if (bytes_starts_with(bytes_str(name), bytes_str("rocksdb:high")))
        return WORK_FLUSH;
    return bytes_starts_with(bytes_str(name), bytes_str("rocksdb:")) ? WORK_COMPACTION : WORK_NONE;
}

static unsigned char checkpoint(void *pacer, const char *key, size_t length)
{
    static thread_local struct paced_task task;
    (void)key;
    (void)length;
    if (task.pacer != pacer) /* All stores of a process share RocksDB's threads. */
        task = (struct paced_task){.pacer = pacer, .work = work_of_this_thread()};
    if (task.work != WORK_NONE)
        pacer_checkpoint(&task);
    return 0;
}

static char *whole_key(void *pacer, const char *key, size_t length, size_t *prefix_length)
{
    (void)pacer;
    *prefix_length = length;
    return (char *)key;
}

static const char *extractor_name(void *pacer)
{
    (void)pacer;
    return "gureum.checkpoint";
}

static void keep_pacer(void *pacer)
{
    (void)pacer;
}

void compaction_pace(struct store *s, rocksdb_options_t *options)
{
#if ENGINE_MAJOR >= 11
    rocksdb_slicetransform_t *extractor =
        rocksdb_slicetransform_create(&s->pacer, keep_pacer, whole_key, checkpoint, extractor_name);
#else /* Older versions also take a function in_range, which they never call. */
    rocksdb_slicetransform_t *extractor =
        rocksdb_slicetransform_create(&s->pacer, keep_pacer, whole_key, checkpoint, NULL, extractor_name);
#endif
    rocksdb_options_set_prefix_extractor(options, extractor);
}

struct pacer *store_pacer(struct store *s)
{
    return &s->pacer;
}

/* ---- The backlog */

static uint64_t integer_property(struct store *s, enum family family, const char *name)
{
    uint64_t value = 0;
    (void)rocksdb_property_int_cf(s->db, s->families[family], name, &value);
    return value;
}

static uint64_t new_tables(struct store *s, enum family family)
{
    char *text = rocksdb_property_value_cf(s->db, s->families[family], "rocksdb.num-files-at-level0");
    uint64_t count = text ? strtoul(text, NULL, 10) : NEW_TABLES_MAX;
    rocksdb_free(text);
    return count;
}

static uint64_t backlog_of(struct store *s, enum family family)
{
    if (integer_property(s, family, "rocksdb.num-immutable-mem-table") >= WAITING_BUFFERS_MAX)
        return SHARE_FULL;
    if (family == FAMILY_DATA && s->uncompacted_bytes)
        return 0;
    uint64_t excess_tables = max_u64(new_tables(s, family), NEW_TABLES_NORMAL) - NEW_TABLES_NORMAL;
    uint64_t debt_bytes = integer_property(s, family, "rocksdb.estimate-pending-compaction-bytes");
    return max_u64(excess_tables * SHARE_FULL / (NEW_TABLES_CRITICAL - NEW_TABLES_NORMAL),
                   debt_bytes / (DEBT_MAX_BYTES / SHARE_FULL));
}

bool compaction_allows_flush(struct store *s, enum family family)
{
    uint64_t buffers = integer_property(s, family, "rocksdb.num-immutable-mem-table");
    uint64_t debt_bytes = integer_property(s, family, "rocksdb.estimate-pending-compaction-bytes");
    /* The margin allows for the debt of the flushes that end before RocksDB makes its own check. */
    uint64_t most_bytes =
        rocksdb_options_get_soft_pending_compaction_bytes_limit(s->family_options[family]) / 2;
    return buffers < WAITING_BUFFERS_MAX && buffers + new_tables(s, family) < NEW_TABLES_CRITICAL &&
           debt_bytes < most_bytes;
}

/* On a disk that is nearly full, writes wait for the space that compaction frees. */
void compaction_report(struct store *s)
{
    uint64_t now_us = pacer_now_us(), backlog = s->scarce || s->refused ? SHARE_FULL : 0;
    if (now_us < s->pacer.backlog_due_us)
        return;
    s->pacer.backlog_due_us = now_us + BACKLOG_EVERY_US;
    engine_fit_cache(s);
    for (enum family family = FAMILY_DATA; s->db && family < FAMILY_COUNT; family++)
        if (s->families[family])
            backlog = max_u64(backlog, backlog_of(s, family));
    pacer_set_backlog(&s->pacer, backlog < SHARE_FULL ? (uint32_t)backlog : SHARE_FULL);
}

/* ---- Postponing compaction after a start */

/* An engine that has failed is opened anew, and a damaged family replaced, with the options of that time. */
void store_begin_compacting(struct store *s)
{
    if (s->uncompacted_bytes && s->db && !s->refused && !(atomic_load(&s->damaged) >> FAMILY_DATA & 1))
        (void)family_set_compacting(s, FAMILY_DATA, true); /* a failure sets `refused` for the next write */
    s->uncompacted_bytes = 0;
}

/* Each start makes a table of the log. */
void compaction_look(struct store *s)
{
    engine_fit_cache(s);
    if (new_tables(s, FAMILY_DATA) >= NEW_TABLES_MAX)
        store_begin_compacting(s);
}

void compaction_count(struct store *s, uint64_t bytes)
{
    if (bytes < s->uncompacted_bytes)
        s->uncompacted_bytes -= bytes;
    else
        store_begin_compacting(s);
    compaction_report(s);
}
