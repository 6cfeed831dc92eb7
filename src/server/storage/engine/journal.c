/* What makes the rows in the sorter (sorter.h) durable: a family of the engine with one key for all rows of a write.
 * Its keys only grow, so that it costs the engine little. It is read at a start only: damage that a compaction meets
 * loses nothing, for the sorter has the rows.
 *
 * One batch holds an entry, the rows that the hand passes for it, and the deletes of entries that are done. So after a
 * crash at any point the entries that are there, added in order, give the sorter as it was.
 *
 * Replicas may merge rows in any order (model/row.h), so a row goes to the data family at once if it gains nothing
 * here. Only a row that is taken away must not wait here meanwhile, or it would come back: journal_settle.
 *
 * The family is made when the store gets busy, and dropped when it is closed. So a release that knows no journal opens
 * a store that was stopped cleanly, and refuses one whose newest rows it would not find. */
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#define ROW_MAX_BYTES 512u              /* packed: to write a longer one twice costs more than its search */
#define ENTRY_ROWS    3u                /* at least: an entry costs the engine as much as two rows */
#define CHAIN_ROWS    16u               /* a chain is searched from its head */
#define NEAR_TOKENS (UINT64_MAX / 4096) /* behind the put before: they come in order, as repair sends them */
#define TRIM_STEPS  16u                 /* entries are deleted together: those keys are neighbours, too */

static struct sorter_entry *entry_at(const struct list *link)
{
    return container_of(link, struct sorter_entry, link);
}

/* ---- into the batch */

static void batch_passed(void *store, uint64_t token, struct bytes key, struct bytes row)
{
    struct engine_key k;
    data_key(&k, token, key);
    family_merge(store, FAMILY_DATA, &k, row);
}

static void batch_done(struct store *s, uint64_t hand)
{
    list_each (it, &s->sorter.entries) {
        struct engine_key k;
        if (!sorter_entry_done(entry_at(it), hand))
            break;
        journal_key(&k, entry_at(it)->number, entry_at(it)->hand);
        family_delete(s, FAMILY_JOURNAL, &k);
    }
}

/* ---- writing */

/* A chain of the sorter points to one row of a key, so it has no place for the result of a merge. */
static bool needs_merge(const struct store *s, const struct store_put *put, size_t i)
{
    if (atomic_load(&s->fence) == FENCE_NONE)
        return false;
    struct row waiting = sorter_peek(&s->sorter, s->once.tokens[i], put->key);
    return s->once.follows[i] || (!row_is_absent(&waiting) && !rows_merge_by_stamp(&waiting, &put->row));
}

/* The row of a hint is dropped again soon, and on a disk that is nearly full deletes have to reach the tables. */
static bool gains(const struct store *s, const struct store_put *put, size_t i)
{
    const struct once *o = &s->once;
    return !o->left_out[i] && !put->hint_count && !s->scarce &&
           pack_row_bytes(put->key, &put->row) <= ROW_MAX_BYTES &&
           (i == 0 || o->tokens[i] - o->tokens[i - 1] > NEAR_TOKENS) &&
           s->sorter.lengths[sorter_chain(o->tokens[i])] < CHAIN_ROWS && !needs_merge(s, put, i);
}

/* While the engine's skip list is short it needs no help. A family that cannot be made is tried again as much later. */
static bool is_open(struct store *s, size_t bytes)
{
    struct journal *j = &s->journal;
    if (s->families[FAMILY_JOURNAL])
        return true;
    j->unswept_bytes += bytes;
    if (j->unswept_bytes < j->round_bytes / 4)
        return false;
    j->unswept_bytes = 0;
    return family_create(s, FAMILY_JOURNAL, family_name(s, FAMILY_JOURNAL), &s->families[FAMILY_JOURNAL]) ==
           KV_OK;
}

struct sorter_entry *journal_take(struct store *s, const struct store_put *puts, size_t count)
{
    uint16_t taken[ONCE_PUTS_MAX];
    uint32_t rows = 0;
    size_t bytes = 0;
    if (!s->journal.round_bytes || s->refused)
        return NULL;
    for (uint16_t i = 0; i < count && i < ONCE_PUTS_MAX; i++) {
        if (!gains(s, &puts[i], i))
            continue;
        taken[rows++] = i;
        bytes += pack_row_bytes(puts[i].key, &puts[i].row);
    }
    struct sorter_entry *entry =
        rows >= ENTRY_ROWS && is_open(s, bytes) ? sorter_entry_create(rows, bytes) : NULL;
    uint8_t *at = entry ? entry->pack : NULL;
    for (uint32_t i = 0; entry && i < rows; i++) {
        at = pack_put(at, puts[taken[i]].key, &puts[taken[i]].row);
        s->once.left_out[taken[i]] = true;
    }
    return entry;
}

int journal_commit(struct store *s, struct sorter_entry *entry, bool sync)
{
    struct journal *j = &s->journal;
    size_t step_bytes = j->round_bytes / SORTER_STEPS, bytes = j->unswept_bytes + entry->pack_bytes;
    entry->number = j->next;
    entry->hand = s->sorter.hand + bytes / step_bytes;
    bool trims = entry->hand / TRIM_STEPS != s->sorter.hand / TRIM_STEPS;
    struct engine_key k;
    journal_key(&k, entry->number, entry->hand);
    family_put(s, FAMILY_JOURNAL, &k, bytes_of(entry->pack, entry->pack_bytes));
    sorter_passing(&s->sorter, entry->hand, batch_passed, s);
    if (trims)
        batch_done(s, entry->hand);
    int status = engine_commit(s, sync);
    if (status != KV_OK) {
        free(entry); /* if it is in the log all the same, the engine is opened anew before the next write */
        return status;
    }
    j->next++; /* only now: salvage.c relies on consecutive numbers */
    j->unswept_bytes = bytes % step_bytes;
    sorter_add(&s->sorter, entry);
    if (trims)
        sorter_trim(&s->sorter);
    return KV_OK;
}

/* ---- emptying it */

static int drain(struct store *s)
{
    int status = KV_OK;
    if (list_empty(&s->sorter.entries))
        return KV_OK;
    do {
        sorter_passing(&s->sorter, s->sorter.hand + SORTER_STEPS, batch_passed, s);
        batch_done(s, s->sorter.hand + SORTER_STEPS);
        status = engine_commit(s, false);
    } while (status == KV_E_AGAIN);
    if (status == KV_OK)
        sorter_clear(&s->sorter);
    return status;
}

int journal_settle(struct store *s, uint64_t token, struct bytes key)
{
    struct row row;
    int status = sorter_get(&s->sorter, token, key, true, &row);
    return status == KV_OK && !row_is_absent(&row) ? drain(s) : status;
}

/* What has left it is on disk first. The sync is a write of metadata, because RocksDB may forget the sequence numbers of writes that
 * went only to the dropped family (synced.c). */
int journal_end(struct store *s)
{
    if (!s->db || s->refused)
        return KV_E_FULL;
    if (!s->families[FAMILY_JOURNAL])
        return KV_OK;
    int status = drain(s);
    if (status == KV_OK)
        status = store_meta_put(s, "journal_ended", bytes_str(""));
    if (status == KV_OK)
        status = family_drop(s, &s->families[FAMILY_JOURNAL]);
    if (status == KV_OK)
        atomic_fetch_and(&s->damaged, ~(1u << FAMILY_JOURNAL));
    return status;
}

/* ---- after a start */

int journal_decode(struct bytes key, struct bytes pack, struct sorter_entry **out)
{
    struct packed_row row;
    uint32_t count = 0;
    for (struct bytes rest = pack; rest.len; count++)
        if (pack_take(&rest, &row) != KV_OK)
            return KV_E_CORRUPT;
    if (key.len != JOURNAL_KEY_BYTES || count == 0)
        return KV_E_CORRUPT;
    struct sorter_entry *entry = sorter_entry_create(count, pack.len);
    if (!entry)
        return KV_E_NO_MEMORY;
    entry->number = be64_get(key.data);
    entry->hand = be64_get(key.data + 8);
    memcpy(entry->pack, pack.data, pack.len);
    *out = entry;
    return KV_OK;
}

/* needs_merge relies on the fence, but the OPTIONS file that records it may have been lost. */
static void restore_fence(struct store *s, struct bytes pack)
{
    struct packed_row row;
    while (s->fence == FENCE_NONE && pack.len && pack_take(&pack, &row) == KV_OK)
        if (row_is_mergeable(&row.row) || row_is_wrapped(&row.row))
            s->fence = FENCE_MERGEABLE;
}

static int replay(struct store *s, struct bytes key, struct bytes pack)
{
    struct sorter_entry *entry;
    int status = journal_decode(key, pack, &entry);
    if (status != KV_OK)
        return status;
    restore_fence(s, pack);
    sorter_add(&s->sorter, entry);
    s->journal.next = entry->number + 1;
    return KV_OK;
}

int journal_load(struct store *s)
{
    int status = KV_OK;
    sorter_clear(&s->sorter);
    if (!s->db || !s->families[FAMILY_JOURNAL])
        return KV_OK;
    struct walk w;
    struct bytes all = {NULL, 0};
    walk_begin_as(&w, s, FAMILY_JOURNAL, all, all, WALK_LONG | WALK_NO_GATE);
    for (; walk_valid(&w) && status == KV_OK; walk_next(&w))
        status = replay(s, walk_key(&w), walk_value(&w));
    int walked = walk_end(&w);
    return status != KV_OK ? status : walked;
}

static int doubt_all_rows(struct store *s)
{
    int dir = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int status = dir >= 0 && doubt_begin(dir) == 0 ? KV_OK : KV_E_IO;
    if (dir >= 0)
        close(dir);
    return status;
}

int journal_repair(struct store *s)
{
    bool lost = false;
    s->journal.was_damaged = true;
    atomic_fetch_or(&s->damaged, 1u << FAMILY_JOURNAL);
    int status = journal_salvage(s, &lost);
    if (status == KV_OK && lost)
        status = doubt_all_rows(s);
    if (status == KV_OK)
        status = engine_reopen(s); /* a compaction may have met the damage, too */
    if (status == KV_OK && lost)
        status = tree_forget(s);
    if (status == KV_OK && lost)
        status = index_discard(s);
    return status == KV_OK ? journal_end(s) : status;
}

bool store_journal_was_damaged(const struct store *s)
{
    return s->journal.was_damaged;
}
