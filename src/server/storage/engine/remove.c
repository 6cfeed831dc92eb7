/* Rows that go: purged ones, those that this node no longer holds, and expired payloads. A row is compared and deleted on the
 * writer's thread, so that no write comes between; the comparison sees all operands of its key folded.
 *
 * A compaction filter cannot do this work: it does not see merge operands, and it removes rows from under
 * a live snapshot. */
#include "server/storage/engine/engine.h"

int row_may_go(struct store *s, const struct row_version *v, uint64_t token, bool unless_hinted,
               uint32_t except, bool *may)
{
    struct row row;
    bool wanted = false;
    *may = false;
    if (mend_would_revive(s, token))
        return KV_OK;
    int status = engine_get_row(s, v->key, s->read_any, true, &row);
    if (status == KV_OK && (row_is_absent(&row) || stamp_cmp(row.stamp, v->stamp) != 0))
        return KV_OK;
    if (status == KV_OK && unless_hinted)
        status = hinted(s, except, token, v->key, &wanted);
    if (status == KV_OK && !wanted)
        status = journal_settle(s, token, v->key);
    *may = status == KV_OK && !wanted;
    return status == KV_E_CORRUPT ? KV_OK : status; /* it cannot be compared, so it stays */
}

void batch_delete(struct store *s, uint64_t token, struct bytes key)
{
    struct engine_key k;
    store_begin_compacting(s); /* or its room would not come back */
    data_key(&k, token, key);
    family_delete(s, FAMILY_DATA, &k);
    index_delete(s, (struct cursor){token, key});
    hot_deleted(&s->hot, token);
    garbage_add(s, key);
    tree_mark(s, token);
}

int store_delete(struct store *s, const struct row_version *rows, size_t count, bool unless_hinted,
                 uint32_t *deleted)
{
    size_t going[STORE_KEYS_MAX];
    uint64_t tokens[STORE_KEYS_MAX];
    uint32_t goes = 0;
    KV_ASSERT(count <= STORE_KEYS_MAX);
    *deleted = 0;
    if (!s->db)
        return KV_E_FULL;
    for (size_t i = 0; i < count; i++) {
        bool may;
        if (!key_ok(rows[i].key))
            return KV_E_INVALID;
        tokens[goes] = key_token(rows[i].key);
        int status = row_may_go(s, &rows[i], tokens[goes], unless_hinted, 0, &may);
        if (status != KV_OK)
            return status;
        if (may)
            going[goes++] = i;
    }
    if (!goes)
        return KV_OK;
    for (uint32_t i = 0; i < goes; i++)
        batch_delete(s, tokens[i], rows[going[i]].key);
    int status = engine_commit(s, false);
    tree_committed(s, status, tokens, goes);
    if (status == KV_OK)
        *deleted = goes;
    return status;
}

/* A row that still waits in the sorter would bring the payload back. */
static int tombstone_for(struct store *s, struct bytes key, uint64_t by_hlc, struct row *tombstone)
{
    struct row row;
    int status = key_ok(key) ? engine_get_row(s, key, s->read_any, false, &row) : KV_E_INVALID;
    if (status != KV_OK)
        return status == KV_E_CORRUPT ? KV_OK : status; /* A damaged row stays. */
    *tombstone = row_without_expired_payload(&row, by_hlc);
    row_release(&row);
    return row_is_absent(tombstone) ? KV_OK : journal_settle(s, key_token(key), key);
}

/* This is a put, because a merge keeps the first of two rows with equal stamps. The leaf's hash does not change. */
static void batch_tombstone(struct store *s, struct bytes key, const struct row *tombstone)
{
    struct engine_key k;
    uint8_t header[ROW_HEADER_BYTES];
    data_key(&k, key_token(key), key);
    row_encode_header(tombstone, header);
    garbage_add(s, key);
    reclaim_add(s, key_token(key));
    family_put(s, FAMILY_DATA, &k, bytes_of(header, sizeof header));
    MUTANT(index_keeps_expired, return);
    index_replace(s, (struct cursor){key_token(key), key}, bytes_of(header, sizeof header));
}

int store_expire(struct store *s, const struct bytes *keys, size_t count, uint64_t by_hlc,
                 struct row *tombstones)
{
    KV_ASSERT(count <= STORE_KEYS_MAX);
    int status = s->db ? KV_OK : KV_E_FULL;
    bool any = false;
    memset(tombstones, 0, count * sizeof *tombstones);
    for (size_t i = 0; i < count && status == KV_OK; i++) {
        status = tombstone_for(s, keys[i], by_hlc, &tombstones[i]);
        any |= !row_is_absent(&tombstones[i]);
    }
    if (status == KV_OK && any) {
        store_begin_compacting(s);
        for (size_t i = 0; i < count; i++)
            if (!row_is_absent(&tombstones[i]))
                batch_tombstone(s, keys[i], &tombstones[i]);
        status = engine_commit(s, false);
    }
    if (status != KV_OK)
        memset(tombstones, 0, count * sizeof *tombstones);
    return status;
}

int store_has_hints(struct store *s, const struct bytes *keys, size_t count, struct store_has *has)
{
    KV_ASSERT(count <= STORE_KEYS_MAX);
    int status = KV_OK;
    for (size_t i = 0; i < count && status == KV_OK; i++)
        status = key_ok(keys[i]) ? hinted(s, 0, key_token(keys[i]), keys[i], &has[i].hinted) : KV_E_INVALID;
    return status;
}

int store_has(struct store *s, const struct bytes *keys, size_t count, struct store_has *has)
{
    int status = store_has_hints(s, keys, count, has);
    for (size_t i = 0; i < count && status == KV_OK; i++) {
        struct row row;
        status = engine_get_row(s, keys[i], s->read_any, true, &row);
        has[i].row = row.stamp;
        has[i].locked = row_is_locked(&row);
    }
    return status;
}
