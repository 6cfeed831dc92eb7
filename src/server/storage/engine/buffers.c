/* The write buffers and the log's limit grow while the store is large and its disk has room. Compactions then rewrite the tables
 * less often.
 *
 * A small store would gain nothing, and pay with memory, disk space and a longer replay after a crash. And the reserve of a full
 * disk (space.c) holds only small flushes and compactions, so the buffers shrink again long before the disk is full. The
 * largest buffers need about 3 GiB of free space, and shrink below 2 GiB.
 *
 * RocksDB's C interface cannot change the log's limit while the engine is open. So RocksDB has the larger limit from the start,
 * and this file enforces the smaller one. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

#include <dirent.h>
#include <inttypes.h>
#include <stdio.h>
#include <sys/stat.h>

#define GROWTH_MAX         4U
#define LARGE_TABLES_BYTES (UINT64_C(4) * DATA_BUFFER_BYTES)
#define WATCH_EVERY_BYTES  (1U << 20)

/* RocksDB also compacts level 0 when that exceeds the size of the base level. So the base level must hold all tables that level 0
 * collects, and one compaction may rewrite twice as much. */
#define LEVEL0_BYTES    ((uint64_t)DATA_LEVEL0_TRIGGER * DATA_BUFFER_BYTES)
#define DATA_BASE_BYTES (UINT64_C(256) << 20) /* RocksDB's default. */

/* Each compaction rewrites most of the index, but each table in level 0 costs every lookup a filter. */
#define INDEX_TRIGGER_SMALL 4
#define INDEX_TRIGGER_GROWN 6

unsigned buffers_growth(size_t memory_bytes)
{
    return (unsigned)max_u64(1, min_u64(memory_bytes / DATA_BUFFER_BYTES, GROWTH_MAX));
}

/* Small rows are logged twice, so they fill their buffer just as the log reaches its limit. If the log reaches that limit during
 * the flush, RocksDB also flushes the new buffer, and the tiny table hastens the next compaction. So the log grows a little more. */
unsigned buffers_log_factor(unsigned factor)
{
    return factor > 1 ? factor + 1 : 1;
}

/* ---- Resizing. An engine that is reopened, and a family that is created later, take their values from `family_options`.
 *
 * In RocksDB 7.8, a flush or compaction that began before a resize gives the current buffer its former size again. The next buffer
 * has the new size, and the limit on the log holds meanwhile. */

static void set_in_engine(struct store *s, enum family family, const char *option, uint64_t number)
{
    char value[24];
    (void)snprintf(value, sizeof value, "%" PRIu64, number);
    if (s->families[family] && !s->refused)
        (void)family_set_option(s, family, option, value);
}

static void resize_buffer(struct store *s, enum family family, unsigned factor)
{
    size_t bytes =
        rocksdb_options_get_write_buffer_size(s->family_options[family]) / s->buffers.factor * factor;
    rocksdb_options_set_write_buffer_size(s->family_options[family], bytes);
    set_in_engine(s, family, "write_buffer_size", bytes);
}

static void resize_base_level(struct store *s, enum family family, uint64_t bytes)
{
    rocksdb_options_set_max_bytes_for_level_base(s->family_options[family], bytes);
    set_in_engine(s, family, "max_bytes_for_level_base", bytes);
}

static void resize(struct store *s, unsigned factor)
{
    int trigger = factor > 1 ? INDEX_TRIGGER_GROWN : INDEX_TRIGGER_SMALL;
    resize_buffer(s, FAMILY_DATA, factor);
    resize_buffer(s, FAMILY_JOURNAL, factor);
    resize_buffer(s, FAMILY_INDEX, factor);
    resize_base_level(s, FAMILY_DATA, max_u64(DATA_BASE_BYTES, factor * LEVEL0_BYTES));
    resize_base_level(s, FAMILY_INDEX, (uint64_t)factor * INDEX_BASE_BYTES);
    rocksdb_options_set_level0_file_num_compaction_trigger(s->family_options[FAMILY_INDEX], trigger);
    set_in_engine(s, FAMILY_INDEX, "level0_file_num_compaction_trigger", (uint64_t)trigger);
    s->log_max_bytes = (uint64_t)LOG_MAX_BYTES * buffers_log_factor(factor);
    s->ballast = BALLAST_UNKNOWN; /* The next look at the disk extends the ballast. */
    s->buffers.factor = factor;
}

/* Growing needs more free space than staying large, so that the space of one compaction does not toggle the size. */
static unsigned wanted_factor(const struct store *s, uint64_t tables_bytes)
{
    const struct buffers *b = &s->buffers;
    uint64_t compaction_bytes = 2 * LEVEL0_BYTES * b->growth;
    if (b->factor > 1)
        return space_is_ample(s, compaction_bytes) ? b->factor : 1;
    bool is_large = tables_bytes >= LARGE_TABLES_BYTES;
    return is_large && !store_damaged(s) && space_is_ample(s, 2 * compaction_bytes) ? b->growth : 1;
}

static uint64_t size_of_tables(const char *dir)
{
    uint64_t bytes = 0;
    DIR *d = opendir(dir);
    if (!d)
        return 0;
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        struct stat st;
        if (is_table_name(e->d_name) && fstatat(dirfd(d), e->d_name, &st, 0) == 0)
            bytes += (uint64_t)st.st_size;
    }
    closedir(d);
    return bytes;
}

/* With small buffers, the replay of a long log would make many tables, and every start would compact level 0. */
void buffers_before_start(struct store *s)
{
    if (s->buffers.growth > 1 && wanted_factor(s, size_of_tables(s->dir)) > 1)
        resize(s, s->buffers.growth);
}

static bool is_flushing(struct store *s)
{
    uint64_t buffers = 0;
    for (enum family family = 0; !buffers && family < FAMILY_COUNT; family++)
        if (s->families[family])
            (void)rocksdb_property_int_cf(s->db, s->families[family], "rocksdb.num-immutable-mem-table",
                                          &buffers);
    return buffers > 0;
}

/* A start would write the same tables, but only after it has checked the log, read it again and refilled the buffers. */
void buffers_before_close(struct store *s)
{
    if (s->buffers.factor == 1 || !s->db || s->refused || store_damaged(s))
        return;
    reclaim_flush(s);
    reclaim_await_flush(s, is_flushing);
}

/* ---- The limit on the log while the buffers are small */

/* A write buffer that has shrunk has been replaced, and needs no log from before that moment. */
static void watch_data_buffer(struct store *s)
{
    struct buffers *b = &s->buffers;
    uint64_t bytes = 0;
    (void)rocksdb_property_int_cf(s->db, s->families[FAMILY_DATA], "rocksdb.cur-size-active-mem-table",
                                  &bytes);
    if (bytes < b->data_bytes)
        b->flushed_bytes = b->watched_bytes;
    b->data_bytes = bytes;
    b->watched_bytes = b->logged_bytes;
}

/* Like RocksDB, this spares a data family that has been flushed meanwhile. Its small tables would hasten the next compaction. */
static void end_period(struct store *s)
{
    struct buffers *b = &s->buffers;
    bool spares_data = b->factor == 1 && b->flushed_bytes > 0;
    unsigned factor = wanted_factor(s, s->data_bytes);
    if (factor != b->factor)
        resize(s, factor);
    if (factor == 1 && !s->refused)
        reclaim_flush_except(s, spares_data ? FAMILY_DATA : FAMILY_COUNT);
    uint64_t kept_bytes = spares_data ? b->logged_bytes - b->flushed_bytes : 0;
    *b = (struct buffers){.growth = b->growth, .factor = factor, .logged_bytes = kept_bytes};
    watch_data_buffer(s);
}

void buffers_count(struct store *s, size_t batch_bytes)
{
    struct buffers *b = &s->buffers;
    if (b->growth == 1)
        return;
    uint64_t limit_bytes = rocksdb_options_get_max_total_wal_size(s->options) / buffers_log_factor(b->growth);
    bool is_full = b->logged_bytes >= limit_bytes;
    if (is_full || b->logged_bytes - b->watched_bytes >= WATCH_EVERY_BYTES)
        watch_data_buffer(s);
    if (is_full)
        end_period(s);
    b->logged_bytes += batch_bytes;
}
