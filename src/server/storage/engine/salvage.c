/* Recovers the live entries of a journal that has a damaged table.
 *
 * Most of the journal's tables hold only deleted entries, but an iterator has to step over those, and stops at any damage
 * among them. A point lookup reads only the block that can hold its key. So the live entries are looked up one by one, from
 * the newest backwards. Their keys can be predicted:
 *
 *   - the newest key is the largest key of any table, because RocksDB flushes its write-ahead log when it opens;
 *   - entry numbers are consecutive, and the oldest entries are deleted first;
 *   - the hand never moves backwards, and an entry is obsolete once the hand is SORTER_STEPS ahead of it.
 *
 * A lookup also finds a deletion before the entry that it deletes, so an entry that can be read is live. */
#include <stdlib.h>

#include "server/storage/engine/engine.h"

/* Release 0.3.0 skipped a number when it retried a write, so one absent number does not prove the end. */
#define ABSENT_AT_END 2u
/* In a table that cannot be opened, every wrong guess fails slowly. The hand moves only a few steps per entry. */
#define FAILED_LOOKUPS_MAX 32u

struct table_range {
    uint64_t first_number, last_number, last_hand;
    bool
        renumbered; /* the newest table lacks the largest key: release 0.3.0 may have restarted the numbering */
};

/* Returns KV_E_CORRUPT if the journal has no tables, or keys of an unknown format. */
static int find_key_range(struct store *s, struct table_range *out)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    uint64_t newest_table = 0, its_last_number = 0;
    bool well_formed = true;
    *out = (struct table_range){.first_number = UINT64_MAX};
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        if (family_named(rocksdb_livefiles_column_family_name(files, i)) != FAMILY_JOURNAL)
            continue;
        size_t first_len = 0, last_len = 0;
        const uint8_t *first = (const uint8_t *)rocksdb_livefiles_smallestkey(files, i, &first_len);
        const uint8_t *last = (const uint8_t *)rocksdb_livefiles_largestkey(files, i, &last_len);
        well_formed = first_len == JOURNAL_KEY_BYTES && last_len == JOURNAL_KEY_BYTES;
        if (!well_formed)
            break;
        if (be64_get(first) < out->first_number)
            out->first_number = be64_get(first);
        if (be64_get(last) >= out->last_number) {
            out->last_number = be64_get(last);
            out->last_hand = be64_get(last + 8);
        }
        uint64_t table = strtoull(rocksdb_livefiles_name(files, i) + 1, NULL, 10); /* "/000123.sst" */
        if (table > newest_table) {
            newest_table = table;
            its_last_number = be64_get(last);
        }
    }
    rocksdb_livefiles_destroy(files);
    out->renumbered = its_last_number != out->last_number;
    return well_formed && newest_table ? KV_OK : KV_E_CORRUPT;
}

/* Whether the table that the last error names ends before this number. With few tables, RocksDB searches each one whatever
 * its key range. Such a table is older than the entry, so the lookup has already tried every table that could have it. */
static bool failed_in_older_table(struct store *s, uint64_t number)
{
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    bool older = false;
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const char *name = rocksdb_livefiles_name(files, i);
        size_t len = 0;
        const uint8_t *last = (const uint8_t *)rocksdb_livefiles_largestkey(files, i, &len);
        /* Without the extension: RocksDB reports a missing table under the name "/000123.ldb". */
        if (memmem(store_last_error(), strlen(store_last_error()), name, strlen(name) - strlen("sst")))
            older = len == JOURNAL_KEY_BYTES && be64_get(last) < number;
    }
    rocksdb_livefiles_destroy(files);
    return older;
}

/* Tries each hand from `newest_hand` down to `oldest_hand`. KV_E_NOT_FOUND: the entry is deleted or obsolete.
 * KV_E_CORRUPT: the entry may be in a damaged block. */
static int find_entry(struct store *s, uint64_t number, uint64_t newest_hand, uint64_t oldest_hand,
                      struct sorter_entry **out)
{
    unsigned failed = 0;
    for (uint64_t back = 0; back <= newest_hand - oldest_hand && failed < FAILED_LOOKUPS_MAX; back++) {
        struct engine_key key;
        rocksdb_pinnableslice_t *slice;
        journal_key(&key, number, newest_hand - back);
        int status = engine_get(s, FAMILY_JOURNAL, engine_key_bytes(&key), s->read_any, &slice);
        if (status == KV_OK && slice) {
            status = journal_decode(engine_key_bytes(&key), slice_bytes(slice), out);
            rocksdb_pinnableslice_destroy(slice);
            return status;
        }
        if (status != KV_OK && status != KV_E_CORRUPT)
            return status;
        failed += status == KV_E_CORRUPT && !failed_in_older_table(s, number);
    }
    return failed ? KV_E_CORRUPT : KV_E_NOT_FOUND;
}

/* Collects the readable live entries in `found`, the oldest first. */
static int collect(struct store *s, const struct table_range *range, struct list *found, bool *lost)
{
    uint64_t hand = range->last_hand, oldest_hand = hand < SORTER_STEPS ? 0 : hand - (SORTER_STEPS - 1);
    unsigned absent = 0;
    for (uint64_t number = range->last_number + 1; number > range->first_number && absent < ABSENT_AT_END;) {
        struct sorter_entry *entry = NULL;
        int status = find_entry(s, --number, hand, oldest_hand, &entry);
        if (status == KV_OK) {
            list_push_front(found, &entry->link);
            hand = entry->hand;
            absent = 0;
        } else if (status == KV_E_NOT_FOUND) {
            absent++;
        } else if (status == KV_E_CORRUPT) {
            *lost = true;
        } else {
            return status;
        }
    }
    *lost = *lost || (range->renumbered && list_empty(found));
    return KV_OK;
}

int journal_salvage(struct store *s, bool *lost)
{
    struct table_range range;
    struct list found, *link;
    sorter_clear(&s->sorter);
    *lost = find_key_range(s, &range) != KV_OK;
    if (*lost)
        return KV_OK;
    list_init(&found);
    int status = collect(s, &range, &found, lost);
    while ((link = list_pop_front(&found)) != NULL)
        sorter_add(&s->sorter, container_of(link, struct sorter_entry, link));
    s->journal.next = range.last_number + 1;
    if (status != KV_OK || !*lost)
        return status;
    /* The lost entries may have moved the hand past rows that were purged afterwards. Those rows must not return. */
    struct sorter_entry *last = sorter_entry_create(0, 0);
    if (!last)
        return KV_E_NO_MEMORY;
    last->number = s->journal.next++;
    last->hand = range.last_hand;
    sorter_add(&s->sorter, last);
    return KV_OK;
}
