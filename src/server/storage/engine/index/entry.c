/* The entries of the index family. An entry is the header of a row, followed by the visible header if the row is wrapped.
 *
 * Writes stay blind, so an entry is a merge operand like its row. Where the header of the merged row depends on the payloads, the
 * entry becomes unknown. Readers then fetch the row, and the sweep (due.c) replaces the entry by an exact one. */
#include "server/storage/engine/engine.h"

#define ENTRY_MAX_BYTES (2 * (size_t)ROW_HEADER_BYTES)

static const uint8_t UNKNOWN[1];

/* Whether the data family ends up with `winner`, however the sorter and RocksDB order and group the key's operands. That excludes
 * two cases which rows_merge_by_stamp allows. Of a value and its dropped form, which share a stamp, the first one stays. And a
 * wrapped row shows an earlier put, unless the round between them has absorbed that put first. */
static bool always_wins(const struct row *winner, const struct row *loser)
{
    MUTANT(index_merges_by_stamp, return row_wins(winner, loser));
    return row_wins(winner, loser) && rows_merge_by_stamp(winner, loser) && !row_is_wrapped(winner);
}

struct bytes index_merge(struct bytes a, struct bytes b)
{
    struct row x, y;
    bool known = row_decode_header(a, &x) == KV_OK && row_decode_header(b, &y) == KV_OK;
    if (known && always_wins(&y, &x))
        return b;
    return known && (always_wins(&x, &y) || bytes_eq(a, b)) ? a : bytes_of(UNKNOWN, sizeof UNKNOWN);
}

static void key_of(struct engine_key *k, struct cursor at)
{
    index_key(k, at.token, collection_is_page_key(at.key), at.key);
}

static size_t entry_bytes(const struct row *head)
{
    return row_is_wrapped(head) ? ENTRY_MAX_BYTES : ROW_HEADER_BYTES;
}

/* ---- Reading */

int index_header(struct store *s, struct cursor at, const rocksdb_readoptions_t *options, struct row *head)
{
    struct engine_key k;
    rocksdb_pinnableslice_t *slice;
    *head = row_absent();
    if (!index_is_usable(s))
        return KV_E_NOT_FOUND;
    key_of(&k, at);
    int status = engine_get(s, FAMILY_INDEX, engine_key_bytes(&k), options, &slice);
    if (status == KV_OK && slice)
        status = row_decode_header(slice_bytes(slice), head);
    rocksdb_pinnableslice_destroy(slice);
    return status == KV_OK || status == KV_E_AGAIN ? status : KV_E_NOT_FOUND;
}

int index_fetch(struct store *s, struct cursor at, struct buf *out)
{
    struct row row = row_absent();
    uint8_t header[ROW_HEADER_BYTES];
    buf_clear(out);
    int status = engine_get_stored(s, at.token, at.key, s->read_any, false, &row);
    if (status != KV_OK || row_is_absent(&row))
        return status;
    row_encode_header(&row, header);
    status = buf_append(out, bytes_of(header, sizeof header));
    if (status == KV_OK)
        status = buf_append(out, blob_bytes(row.payload));
    row_release(&row);
    return status;
}

int index_resolve(struct store *s, struct cursor at, size_t value_max, struct bytes *entry,
                  struct buf *storage)
{
    struct row head;
    if (row_decode_header(*entry, &head) != KV_OK)
        due_request(s, at.key);
    else if (head.raw_size == 0 || head.raw_size > value_max)
        return KV_OK;
    int status = index_fetch(s, at, storage);
    *entry = buf_bytes(storage);
    return status;
}

/* ---- Writing */

uint64_t index_put_bytes(const struct store *s, struct bytes key)
{
    return index_exists(s) ? 2 * (key.len + TOKEN_BYTES) + ENTRY_MAX_BYTES : 0;
}

static bool is_known_to_win(struct store *s, struct cursor at, const struct row *row)
{
    struct row there;
    return index_header(s, at, s->read_any, &there) == KV_OK && always_wins(row, &there);
}

/* The old entry is worth a read in two cases: the operands of a hot key would pile up (hot.h), and a get of a large value would
 * read all its versions. */
bool index_put(struct store *s, uint64_t token, const struct store_put *put, bool is_first)
{
    struct cursor at = {token, put->key};
    struct bytes payload = blob_bytes(put->row.payload);
    struct engine_key k;
    uint8_t entry[ENTRY_MAX_BYTES];
    if (!index_exists(s))
        return false;
    key_of(&k, at);
    row_encode_header(&put->row, entry);
    if (row_is_wrapped(&put->row)) {
        KV_ASSERT(payload.data && payload.len >= ROW_HEADER_BYTES);
        memcpy(entry + ROW_HEADER_BYTES, payload.data, ROW_HEADER_BYTES);
    }
    MUTANT(index_overlooks_batch, is_first = true);
    bool wins = is_first && (payload.len > INDEX_BLOCK_BYTES || hot_written(&s->index.hot, token)) &&
                is_known_to_win(s, at, &put->row);
    (wins ? family_put : family_merge)(s, FAMILY_INDEX, &k, bytes_of(entry, entry_bytes(&put->row)));
    due_file_write(s, at, &put->row);
    return wins;
}

/* Bytes that are no row get an unknown entry, so that readers meet the same error as in the tables. */
void index_replace(struct store *s, struct cursor at, struct bytes row)
{
    struct engine_key k;
    struct row head;
    if (!index_exists(s))
        return;
    key_of(&k, at);
    bool is_row = row_peek(row, &head) == KV_OK;
    family_put(s, FAMILY_INDEX, &k,
               is_row ? bytes_of(row.data, entry_bytes(&head)) : bytes_of(UNKNOWN, sizeof UNKNOWN));
    due_file_merged(s, at, &head);
}

void index_delete(struct store *s, struct cursor at)
{
    struct engine_key k;
    if (!index_exists(s))
        return;
    MUTANT(index_keeps_deleted, return );
    key_of(&k, at);
    family_delete(s, FAMILY_INDEX, &k);
    due_remove(s, at);
}
