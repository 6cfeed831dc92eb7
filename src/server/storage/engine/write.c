/* Writes: one batch of the engine for one call, so all of it or nothing is in the log. A row is a merge
 * operand and nothing is read, except for keys that are written often (hot.h). A row that is known to win is a
 * put. Small rows that come together are sorted first (sorter.h). */
#include "base/mutant.h"
#include "server/storage/engine/engine.h"

#define SMALL_PAYLOAD_BYTES 1024u      /* up to here header and payload are put together on the stack */
#define BATCH_KEEP_BYTES    (1u << 20) /* a batch that grew beyond gives its memory back */

void batch_begin(struct store *s)
{
    size_t size = 0;
    (void)rocksdb_writebatch_data(s->batch, &size);
    if (size <= BATCH_KEEP_BYTES) {
        rocksdb_writebatch_clear(s->batch);
    } else {
        rocksdb_writebatch_destroy(s->batch);
        s->batch = rocksdb_writebatch_create();
    }
    uint8_t mark[LOG_MARK_BYTES];
    log_mark_encode(&s->mark, mark);
    rocksdb_writebatch_put_log_data(s->batch, (const char *)mark, sizeof mark);
}

/* To the engine, unless it has failed for lack of space: then it must not be written to again. */
static int commit(struct store *s, bool sync)
{
    char *error = NULL;
    size_t size = 0;
    /* A tombstone ends in zeros, and logcheck.c takes a damaged batch with such an end for a torn write. */
    rocksdb_writebatch_put_log_data(s->batch, "\xff", 1);
    (void)rocksdb_writebatch_data(s->batch, &size);
    if (!s->refused)
        buffers_count(s, size);
    if (s->refused)
        return KV_E_FULL;
    engine_count_nothing();
    if (sync)
        log_make_room(s, size);
    rocksdb_write(s->db, sync ? s->write_synced : s->write_unsynced, s->batch, &error);
    if (!error) {
        s->written = rocksdb_get_latest_sequence_number(s->db);
        MUTANT(synced_runs_ahead, sync = true);
        if (sync) {
            s->mark.synced = s->written;
            synced_record(s);
        }
        return KV_OK;
    }
    if (damage_stopped_writes(s, error)) {
        rocksdb_free(error);
        return KV_E_AGAIN;
    }
    int status = engine_status(error);
    if (s->refused)
        return KV_E_FULL; /* reopening after damage has failed, and store_recover tries again */
    if (status == KV_E_FULL)
        space_refused(s);
    return status;
}

int engine_commit(struct store *s, bool sync)
{
    int status = commit(s, sync);
    batch_begin(s);
    return status;
}

typedef void (*batch_addv)(rocksdb_writebatch_t *, rocksdb_column_family_handle_t *, int, const char *const *,
                           const size_t *, int, const char *const *, const size_t *);

/* As a merge operand, or, with `alone`, in place of all that is there. A short row is copied twice, which is
 * cheaper than the two vectors that the gathering call allocates; a long one once. */
static void batch_row(struct store *s, const struct engine_key *key, const struct row *row, bool alone)
{
    struct bytes payload = blob_bytes(row->payload);
    uint8_t encoded[ROW_HEADER_BYTES + SMALL_PAYLOAD_BYTES];
    row_encode_header(row, encoded);
    if (payload.len <= SMALL_PAYLOAD_BYTES) {
        if (payload.len)
            memcpy(encoded + ROW_HEADER_BYTES, payload.data, payload.len);
        (alone ? family_put : family_merge)(s, FAMILY_DATA, key,
                                            bytes_of(encoded, ROW_HEADER_BYTES + payload.len));
        return;
    }
    batch_addv add = alone ? rocksdb_writebatch_putv_cf : rocksdb_writebatch_mergev_cf;
    const char *key_parts[] = {(const char *)key->data};
    const size_t key_sizes[] = {key->len};
    const char *parts[] = {(const char *)encoded, (const char *)payload.data};
    const size_t sizes[] = {ROW_HEADER_BYTES, payload.len};
    add(s->batch, s->families[FAMILY_DATA], 1, key_parts, key_sizes, 2, parts, sizes);
    if (s->mend.copy && s->mend.family == FAMILY_DATA)
        add(s->batch, s->mend.copy, 1, key_parts, key_sizes, 2, parts, sizes);
}

/* A key that is written often: the winner replaces all that is there. What cannot be read is left to the
 * merge. So is a row with parts: the folded row replaces the operands, and the put follows it. */
static void batch_hot_row(struct store *s, const struct engine_key *key, const struct store_put *put)
{
    struct row there;
    int status = engine_get_row(s, put->key, s->read_any, false, &there);
    if (status == KV_OK && !row_is_absent(&there) && !rows_merge_by_stamp(&there, &put->row)) {
        batch_row(s, key, &there, true);
        batch_row(s, key, &put->row, false);
    } else {
        bool wins = status != KV_OK || row_wins(&put->row, &there);
        batch_row(s, key, wins ? &put->row : &there, status == KV_OK);
    }
    row_release(&there);
}

static void batch_hints(struct store *s, const struct store_put *put, uint64_t token)
{
    struct hint hint = {put->row.stamp, (uint32_t)row_store_bytes(put->key, &put->row)};
    uint8_t value[HINT_VALUE_BYTES];
    hint_encode(&hint, value);
    for (uint8_t i = 0; i < put->hint_count; i++) {
        struct engine_key key;
        hint_key(&key, put->hints[i], token, put->key);
        family_merge(s, FAMILY_HINTS, &key, bytes_of(value, sizeof value));
    }
}

/* Everything that can be wrong with what is to be written, before any of it is: a bad operand in the engine
 * would make its key unwritable for ever. */
static int check_puts(struct store *s, const struct store_put *puts, size_t count, uint64_t *bytes,
                      bool *deletes)
{
    *bytes = 0;
    *deletes = true;
    for (size_t i = 0; i < count; i++) {
        const struct store_put *put = &puts[i];
        KV_ASSERT(put->hint_count <= HOLDERS_MAX);
        if (!key_ok(put->key))
            return KV_E_INVALID;
        int status = row_check(&put->row, VALUE_MAX_CEILING_BYTES);
        for (uint8_t h = 0; h < put->hint_count && status == KV_OK; h++)
            status = members_add(&s->members, put->hints[h]);
        if (status != KV_OK)
            return status;
        *bytes += row_store_bytes(put->key, &put->row) + index_put_bytes(s, put->key);
        *deletes &= (put->row.flags & ROW_TOMBSTONE) != 0;
    }
    return KV_OK;
}

/* The cell of the i-th put's key: empty, or with the best put of it so far. */
static uint16_t *once_cell(struct once *o, const struct store_put *puts, size_t i)
{
    uint16_t *cell = &o->cells[o->tokens[i] % ONCE_CELLS];
    while (*cell && (o->tokens[*cell - 1] != o->tokens[i] || !bytes_eq(puts[*cell - 1].key, puts[i].key)))
        cell = cell == &o->cells[ONCE_CELLS - 1] ? o->cells : cell + 1;
    return cell;
}

/* Finds puts that lose to another put of the same key. Rows whose payloads must be merged are all kept. */
static void once_find(struct once *o, const struct store_put *puts, size_t count)
{
    memset(o->cells, 0, count > 1 ? sizeof o->cells : 0);
    for (size_t i = 0; i < count && i < ONCE_PUTS_MAX; i++) {
        o->tokens[i] = key_token(puts[i].key);
        o->left_out[i] = o->follows[i] = false;
        if (count == 1)
            return;
        uint16_t *cell = once_cell(o, puts, i);
        if (*cell && (o->follows[*cell - 1] || !rows_merge_by_stamp(&puts[i].row, &puts[*cell - 1].row))) {
            o->follows[i] = true;
            *cell = (uint16_t)(i + 1);
            continue;
        }
        if (*cell && !row_wins(&puts[i].row, &puts[*cell - 1].row)) {
            o->left_out[i] = true;
            continue;
        }
        if (*cell)
            o->left_out[*cell - 1] = true;
        *cell = (uint16_t)(i + 1);
    }
}

/* Behind ONCE_PUTS_MAX a key may have been put earlier in this very batch, where a read does not see it: then
 * nothing may be replaced. */
static void batch_put(struct store *s, const struct store_put *put, size_t i)
{
    bool known = i < ONCE_PUTS_MAX;
    uint64_t token = known ? s->once.tokens[i] : key_token(put->key);
    struct engine_key key;
    data_key(&key, token, put->key);
    uint64_t *last_batch = &s->touched.last_batch[token % TOUCHED_PLACES];
    bool wins = index_put(s, token, put, *last_batch != s->touched.batch) || *last_batch < put->wins_below;
    *last_batch = s->touched.batch;
    if (wins && known && !s->once.left_out[i])
        batch_row(s, &key, &put->row, true);
    else if (!known || (s->once.follows[i] && !s->once.left_out[i]))
        batch_row(s, &key, &put->row, false);
    else if (!s->once.left_out[i] && hot_written(&s->hot, token))
        batch_hot_row(s, &key, put);
    else if (!s->once.left_out[i])
        batch_row(s, &key, &put->row, false);
    batch_hints(s, put, token);
    tree_mark(s, token);
}

/* Behind ONCE_PUTS_MAX tokens are not remembered. */
static void written(struct store *s, int status, const struct store_put *puts, size_t count)
{
    tree_committed(s, status, s->once.tokens, count < ONCE_PUTS_MAX ? count : ONCE_PUTS_MAX);
    for (size_t i = ONCE_PUTS_MAX; i < count; i++) {
        uint64_t token = key_token(puts[i].key);
        tree_committed(s, status, &token, 1);
    }
}

static int write_batch(struct store *s, const struct store_put *puts, size_t count, bool sync)
{
    s->touched.batch++;
    once_find(&s->once, puts, count);
    tree_expect(s, s->once.tokens, count < ONCE_PUTS_MAX ? count : ONCE_PUTS_MAX);
    struct sorter_entry *entry = journal_take(s, puts, count);
    for (size_t i = 0; i < count; i++)
        batch_put(s, &puts[i], i);
    int status = entry ? journal_commit(s, entry, sync) : engine_commit(s, sync);
    written(s, status, puts, count);
    return status;
}

int store_write(struct store *s, const struct store_put *puts, size_t count, bool sync, uint64_t *sequence)
{
    uint64_t bytes;
    bool deletes;
    int status = check_puts(s, puts, count, &bytes, &deletes);
    *sequence = 0;
    if (status == KV_OK)
        status = space_check(s, bytes, deletes);
    if (status == KV_OK)
        status = fence_for_rows(s, puts, count);
    if (status != KV_OK)
        return status;

    compaction_count(s, bytes);
    if (s->refused)
        return KV_E_FULL;
    for (size_t i = 0; i < count; i++)
        if (puts[i].row.flags & ROW_TOMBSTONE)
            garbage_add(s, puts[i].key);
    do
        status = write_batch(s, puts, count, sync);
    while (status == KV_E_AGAIN);
    *sequence = status == KV_OK || status == KV_E_FULL ? s->written + (status == KV_E_FULL) : 0;
    for (size_t i = 0; status == KV_OK && i < count; i++)
        if (puts[i].row.flags & ROW_TOMBSTONE)
            reclaim_add(s, key_token(puts[i].key));
    return status;
}

uint64_t store_batch_number(const struct store *s)
{
    return s->touched.batch;
}

int store_sync(struct store *s)
{
    if (s->refused)
        return store_recover(s); /* which leaves nothing unsynced */
    char *error = NULL;
    rocksdb_flush_wal(s->db, 1, &error);
    int status = engine_status(error);
    if (status == KV_E_FULL)
        space_refused(s);
    if (status == KV_OK && s->mark.synced != s->written) {
        s->mark.synced = s->written;
        synced_record(s);
        batch_begin(s);
    }
    return status;
}

/* Behind it comes a page that says nothing: one that a disk garbles while it writes is the log's last, and what a
 * node has promised cannot be had from others. Not of zeros, which stand for what was never written. */
int store_meta_put(struct store *s, const char *name, struct bytes value)
{
    char page[4096];
    memset(page, 0xff, sizeof page);
    int status = KV_E_FULL;
    while (!s->refused) {
        rocksdb_writebatch_put_cf(s->batch, s->families[FAMILY_META], name, strlen(name),
                                  value.data ? (const char *)value.data : "", value.len);
        status = engine_commit(s, false);
        if (status == KV_OK) {
            s->synced.meta_sequence = s->written;
            rocksdb_writebatch_put_log_data(s->batch, page, sizeof page);
            status = engine_commit(s, true);
        }
        if (status != KV_E_AGAIN)
            break;
    }
    return status;
}
