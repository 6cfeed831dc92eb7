/* How the engine is set up. What differs from its defaults differs for a reason, given here; the figures were
 * measured with RocksDB 7.8.3. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

#include <stdio.h>

#define BLOOM_BITS_PER_KEY  10.0 /* 1% false positives; an absent key then costs 0.6 us */
#define HINTS_IN_MEMORY_MAX 8u   /* of one key for one member; hot.h does the same for rows, at less cost */
#define WRITE_BUFFERS_MAX   4    /* one fills while the others wait for a slow disk */
#define TABLE_CACHE_SHARD_BITS \
    2 /* each shard rounds its share up: the default of 64 shards overshoots a low limit */
#define BLOCK_CACHE_SHARD_BITS 2 /* A shard must hold the unpartitioned index of an older release's table. */
#define METADATA_SHARE       32u /* Indexes and filters take up to this fraction of a table of small rows. */
#define OPENING_THREADS      2
#define BACKGROUND_JOBS      2          /* one flush and one compaction: machines run several nodes */
#define SYNC_EVERY_BYTES     (1u << 20) /* of flushes and compactions, lest the log's sync wait for all */
#define MANIFEST_MAX_BYTES   (16u << 20)
#define MANIFEST_AHEAD_BYTES (64u << 10) /* the default reserves 4 MiB of what may be a small disk */
#define INDEX_TABLE_BYTES    (16u << 20)
#define BUFFER_FILTER_SHARE  0.02
#define DELETIONS_WINDOW     10000u
#define DELETIONS_TRIGGER    5000u
#define WAL_TOLERATE_NOTHING 1
#define INFO_LOG_NOTHING     5
#define READ_TIER_CACHE      1

static rocksdb_options_t *database_options(const struct store_options *options, uint64_t log_max_bytes)
{
    rocksdb_options_t *o = rocksdb_options_create();
    rocksdb_options_set_create_if_missing(o, options->create);
    rocksdb_options_set_create_missing_column_families(o, 1);

    /* What a crash leaves is cut before the engine sees it (logcheck.c). The default mode opens a damaged log
     * with half of the acknowledged rows and says nothing. */
    rocksdb_options_set_wal_recovery_mode(o, WAL_TOLERATE_NOTHING);
    rocksdb_options_set_max_total_wal_size(o, log_max_bytes);
    rocksdb_options_set_max_manifest_file_size(o, MANIFEST_MAX_BYTES);
    rocksdb_options_set_manifest_preallocation_size(o, MANIFEST_AHEAD_BYTES);

    /* One thread writes, so what makes many writers fast only costs. */
    rocksdb_options_set_allow_concurrent_memtable_write(o, 0);
    rocksdb_options_set_enable_write_thread_adaptive_yield(o, 0);

    rocksdb_options_set_max_background_jobs(o, BACKGROUND_JOBS);
    rocksdb_options_set_max_open_files(
        o, (int)(options->open_tables ? options->open_tables : STORE_OPEN_TABLES_MAX));
    rocksdb_options_set_table_cache_numshardbits(o, TABLE_CACHE_SHARD_BITS);
    rocksdb_options_set_max_file_opening_threads(o, OPENING_THREADS);
    rocksdb_options_set_bytes_per_sync(o, SYNC_EVERY_BYTES);

    /* Nothing goes into the engine's own log: after one failed write to that file (a full disk) the next line
     * for it aborts the process. */
    rocksdb_options_set_info_log_level(o, INFO_LOG_NOTHING);
    rocksdb_options_set_keep_log_file_num(o, 2);
    rocksdb_options_set_stats_dump_period_sec(o, 0);
    rocksdb_options_set_stats_persist_period_sec(o, 0);
    return o;
}

/* An open table would otherwise hold its whole index and filter, about 1 MiB. In partitions of 4 KiB, they share the block cache,
 * and a miss costs one small read. A table records its own layout. */
static void partition_metadata(rocksdb_block_based_table_options_t *table)
{
    rocksdb_block_based_options_set_index_type(table,
                                               rocksdb_block_based_table_index_type_two_level_index_search);
    rocksdb_block_based_options_set_partition_filters(table, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks(table, 1);
    rocksdb_block_based_options_set_cache_index_and_filter_blocks_with_high_priority(table, 1);
    rocksdb_block_based_options_set_pin_top_level_index_and_filter(table, 1);
    /* Every read asks all filters of level 0, and pinned ones need no lookup in the cache. */
    rocksdb_block_based_options_set_pin_l0_filter_and_index_blocks_in_cache(table, 1);
}

static rocksdb_options_t *family_options(struct store *s, enum family family, size_t buffer_bytes,
                                         size_t table_bytes)
{
    rocksdb_options_t *o = rocksdb_options_create();
    if (table_bytes) {
        rocksdb_options_set_target_file_size_base(o, table_bytes);
        buffer_bytes = buffer_bytes < 16 * table_bytes ? buffer_bytes : 16 * table_bytes;
    }
    rocksdb_options_set_write_buffer_size(o, buffer_bytes);
    if (buffer_bytes >
        JOURNAL_BUFFER_BYTES) /* A buffer fills in whole blocks, and blocks of 1 MiB would undo the stagger. */
        rocksdb_options_set_arena_block_size(o, buffer_bytes / 16);
    rocksdb_options_set_max_write_buffer_number(o, WRITE_BUFFERS_MAX);
    rocksdb_options_set_level_compaction_dynamic_level_bytes(o, 1);

    /* A full level 0 or compaction debt may slow writes down, but must not stop them. On a full disk, only the writing thread can
     * make room for the compaction that it would wait for. */
    rocksdb_options_set_level0_stop_writes_trigger(o, INT32_MAX);
    rocksdb_options_set_hard_pending_compaction_bytes_limit(o, 0);

    /* Payloads worth it are lz4 already; what remains is tokens, stamps and short values, where compressing
     * blocks saves little and a cold read pays. */
    rocksdb_options_set_compression(o, rocksdb_no_compression);

    /* Handed-over hints and purged rows leave tombstones that every scan has to step over. */
    rocksdb_options_add_compact_on_deletion_collector_factory(o, DELETIONS_WINDOW, DELETIONS_TRIGGER);

    rocksdb_block_based_table_options_t *table = rocksdb_block_based_options_create();
    rocksdb_block_based_options_set_block_cache(table, s->cache);
    if (family == FAMILY_DATA || family >= FAMILY_INDEX)
        partition_metadata(table);
    if (family != FAMILY_DUE) /* That family is only walked. */
        rocksdb_block_based_options_set_filter_policy(
            table, rocksdb_filterpolicy_create_bloom_full(BLOOM_BITS_PER_KEY));
    rocksdb_block_based_options_set_format_version(table, TABLE_FORMAT); /* lest there be no way back */
    rocksdb_options_set_block_based_table_factory(o, table);
    rocksdb_block_based_options_destroy(table);
    return o;
}

/* In a cluster of three nodes, every node receives every write. With equal thresholds all replicas would switch their logs and
 * flush at the same moment, and no quorum could hide the stall. So each store lowers its thresholds by up to an eighth. */
static size_t staggered(const struct store_options *options, size_t bytes)
{
    return bytes - bytes / 8 / (UINT8_MAX + 1) * options->stagger;
}

/* A compaction of level 0 rewrites the whole level below it, because tokens are random. Waiting for twice the default number of
 * tables halves that work. The limit at which RocksDB slows writes keeps its distance from the trigger. */
static void compact_less_often(rocksdb_options_t *o)
{
    rocksdb_options_set_level0_file_num_compaction_trigger(o, DATA_LEVEL0_TRIGGER);
    rocksdb_options_set_level0_slowdown_writes_trigger(o, DATA_LEVEL0_TRIGGER + 16);
}

static rocksdb_cache_t *block_cache_create(void)
{
    rocksdb_lru_cache_options_t *o = rocksdb_lru_cache_options_create();
    rocksdb_lru_cache_options_set_capacity(o, STORE_BLOCKS_MIN_BYTES);
    rocksdb_lru_cache_options_set_num_shard_bits(o, BLOCK_CACHE_SHARD_BITS);
    rocksdb_cache_t *cache = rocksdb_cache_create_lru_opts(o);
    rocksdb_lru_cache_options_destroy(o);
    return cache;
}

static uint64_t tables_bytes(struct store *s, enum family family)
{
    uint64_t bytes = 0;
    if (s->families[family])
        (void)rocksdb_property_int_cf(s->db, s->families[family], "rocksdb.live-sst-files-size", &bytes);
    return bytes;
}

void engine_fit_cache(struct store *s)
{
    if (!s->db)
        return;
    uint64_t before = s->data_bytes + s->index.bytes;
    s->data_bytes = tables_bytes(s, FAMILY_DATA);
    s->index.bytes = tables_bytes(s, FAMILY_INDEX) + tables_bytes(s, FAMILY_DUE);
    uint64_t bytes = s->data_bytes + s->index.bytes;
    if (bytes != before)
        rocksdb_cache_set_capacity(
            s->cache, min_u64(STORE_BLOCKS_MIN_BYTES + bytes / METADATA_SHARE, STORE_BLOCKS_MAX_BYTES));
}

/* The limit on the log makes the flushes of these families small, and each compaction of level 0 rewrites the level below it. */
static rocksdb_options_t *index_options(struct store *s, enum family family, size_t buffer_bytes,
                                        size_t table_bytes)
{
    rocksdb_options_t *o =
        family_options(s, family, buffer_bytes, table_bytes ? table_bytes : INDEX_TABLE_BYTES);
    rocksdb_options_set_max_bytes_for_level_base(o, INDEX_BASE_BYTES);
    if (family == FAMILY_INDEX) { /* Every put reads its key's entry, which is rarely in the write buffer. */
        rocksdb_options_set_memtable_prefix_bloom_size_ratio(o, BUFFER_FILTER_SHARE);
        rocksdb_options_set_memtable_whole_key_filtering(o, 1);
    }
    return o;
}

/* RocksDB searches a write buffer from its top unless a key directly follows the previous key. With this option, the search begins at
 * the previous key of the same prefix. That suits the sorter's runs, and the index's buckets when keys arrive in order. The C
 * interface has no setter for the option. */
static void insert_near_previous(rocksdb_options_t *o, unsigned prefix_bytes)
{
    char text[64], *error = NULL;
    (void)snprintf(text, sizeof text, "memtable_insert_with_hint_prefix_extractor=capped:%u", prefix_bytes);
    rocksdb_get_options_from_string(o, text, o, &error);
    KV_ASSERT(!error);
}

void engine_options_create(struct store *s, const struct store_options *options)
{
    s->cache = block_cache_create();
    unsigned part = space_is_small(s->dir) ? 4 : 1;
    /* Small buffers would make hundreds of tables meanwhile. */
    bool later = options->compacts_later && part == 1 && !options->table_bytes;
    s->uncompacted_bytes = later ? staggered(options, 2 * DATA_BUFFER_BYTES) : 0;
    s->log_max_bytes = LOG_MAX_BYTES / part;
    size_t round_bytes = part == 1 ? JOURNAL_ROUND_BYTES : 0;
    s->journal.round_bytes = options->journal_bytes ? options->journal_bytes : round_bytes;
    s->journal.unswept_bytes = s->journal.round_bytes / 4 - staggered(options, s->journal.round_bytes / 4);
    s->buffers.factor = 1;
    s->buffers.growth = part == 1 && !options->table_bytes ? buffers_growth(options->memory_bytes) : 1;
    s->options = database_options(options, staggered(options, s->log_max_bytes) *
                                               buffers_log_factor(s->buffers.growth));

    s->family_options[FAMILY_DEFAULT] =
        family_options(s, FAMILY_DEFAULT, META_BUFFER_BYTES, options->table_bytes);
    s->family_options[FAMILY_DATA] =
        family_options(s, FAMILY_DATA, staggered(options, DATA_BUFFER_BYTES / part), options->table_bytes);
    s->family_options[FAMILY_HINTS] =
        family_options(s, FAMILY_HINTS, HINTS_BUFFER_BYTES, options->table_bytes);
    s->family_options[FAMILY_META] = family_options(s, FAMILY_META, META_BUFFER_BYTES, options->table_bytes);
    s->family_options[FAMILY_TREE] = family_options(s, FAMILY_TREE, TREE_BUFFER_BYTES, options->table_bytes);
    s->family_options[FAMILY_JOURNAL] =
        family_options(s, FAMILY_JOURNAL, staggered(options, JOURNAL_BUFFER_BYTES), options->table_bytes);
    s->family_options[FAMILY_INDEX] =
        index_options(s, FAMILY_INDEX, INDEX_BUFFER_BYTES / part, options->table_bytes);
    s->family_options[FAMILY_DUE] =
        index_options(s, FAMILY_DUE, DUE_BUFFER_BYTES / part, options->table_bytes);
    insert_near_previous(s->family_options[FAMILY_DATA], 0);
    insert_near_previous(s->family_options[FAMILY_INDEX], INDEX_HEAD_BYTES);
    for (int i = 0; i < FAMILY_COUNT; i++)
        compaction_pace(s, s->family_options[i]);
    if (part == 1 && !options->table_bytes)
        compact_less_often(s->family_options[FAMILY_DATA]);
    rocksdb_options_set_merge_operator(s->family_options[FAMILY_DATA], row_merge_create(s));
    rocksdb_options_set_merge_operator(s->family_options[FAMILY_HINTS], hint_merge_create());
    rocksdb_options_set_merge_operator(s->family_options[FAMILY_INDEX], index_merge_create());
    rocksdb_options_set_max_successive_merges(s->family_options[FAMILY_HINTS], HINTS_IN_MEMORY_MAX);
    buffers_before_start(s);

    /* Every point read fills the cache, because RocksDB would otherwise not keep the index partitions either. */
    s->read_any = rocksdb_readoptions_create();
    s->read_cached = rocksdb_readoptions_create();
    rocksdb_readoptions_set_read_tier(s->read_cached, READ_TIER_CACHE);
    s->write_synced = rocksdb_writeoptions_create();
    rocksdb_writeoptions_set_sync(s->write_synced, 1);
    s->write_unsynced = rocksdb_writeoptions_create();
    s->batch = rocksdb_writebatch_create();
}

void engine_options_destroy(struct store *s)
{
    rocksdb_writebatch_destroy(s->batch);
    rocksdb_writeoptions_destroy(s->write_unsynced);
    rocksdb_writeoptions_destroy(s->write_synced);
    rocksdb_readoptions_destroy(s->read_cached);
    rocksdb_readoptions_destroy(s->read_any);
    for (int i = 0; i < FAMILY_COUNT; i++)
        rocksdb_options_destroy(s->family_options[i]);
    rocksdb_options_destroy(s->options);
    rocksdb_cache_destroy(s->cache);
}
