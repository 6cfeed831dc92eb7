/* Point reads. The engine hands out slices that are pinned in its cache, so a payload is copied once: into
 * the blob that travels. */
#include "server/storage/engine/engine.h"

#include <stdlib.h>

#include "model/causal/causal.h"

int engine_get(struct store *s, enum family family, struct bytes key, const rocksdb_readoptions_t *options,
               rocksdb_pinnableslice_t **out)
{
    *out = NULL;
    if (!s->db)
        return KV_E_IO;
    engine_count_nothing();
    char *error = NULL;
    *out =
        rocksdb_get_pinned_cf(s->db, options, s->families[family], (const char *)key.data, key.len, &error);
    /* A table that is not open counts as "may have it" for a read from memory: the answer is then a value of
     * no bytes. None of ours is that short. */
    size_t len = 1;
    if (*out && options == s->read_cached)
        (void)rocksdb_pinnableslice_value(*out, &len);
    if (!error && len > 0)
        return KV_OK;
    rocksdb_pinnableslice_destroy(*out);
    *out = NULL;
    return error ? engine_read_status(s, family, error) : KV_E_AGAIN;
}

static int get_written(struct store *s, uint64_t token, struct bytes key,
                       const rocksdb_readoptions_t *options, bool stamp_only, struct row *out)
{
    struct engine_key k;
    data_key(&k, token, key);
    rocksdb_pinnableslice_t *slice;
    int status = engine_get(s, FAMILY_DATA, engine_key_bytes(&k), options, &slice);
    if (status != KV_OK || !slice)
        return status;
    struct bytes encoded = slice_bytes(slice);
    status = stamp_only ? row_decode_header(encoded, out) : row_decode(encoded, out);
    rocksdb_pinnableslice_destroy(slice);
    return status;
}

/* What the engine has, and what waits for it. See sorter.h for the hand. */
static int get_both(struct store *s, uint64_t token, struct bytes key, const rocksdb_readoptions_t *options,
                    bool stamp_only, struct row *written, struct row *waiting)
{
    uint64_t hand;
    int status;
    do {
        row_release(written);
        row_release(waiting);
        hand = s->sorter.hand;
        status = sorter_get(&s->sorter, token, key, stamp_only, waiting);
        if (status == KV_OK)
            status = get_written(s, token, key, options, stamp_only, written);
    } while (status == KV_OK && !row_is_absent(waiting) && hand != s->sorter.hand);
    return status;
}

/* Even the header of a merged row depends on both payloads. */
int engine_get_stored(struct store *s, uint64_t token, struct bytes key, const rocksdb_readoptions_t *options,
                      bool stamp_only, struct row *out)
{
    struct row waiting = row_absent();
    int status = get_both(s, token, key, options, stamp_only, out, &waiting);
    if (row_is_absent(&waiting))
        return status;
    if (status == KV_OK && stamp_only && !rows_merge_by_stamp(out, &waiting))
        status = get_both(s, token, key, options, false, out, &waiting);
    if (status == KV_OK)
        status = row_merge(out, &waiting, NULL);
    row_release(&waiting);
    if (status != KV_OK)
        row_release(out);
    if (stamp_only) {
        blob_unref(out->payload);
        out->payload = NULL;
    }
    return status;
}

int engine_get_row(struct store *s, struct bytes key, const rocksdb_readoptions_t *options, bool stamp_only,
                   struct row *out)
{
    uint64_t token = key_token(key);
    *out = row_absent();
    return gaps_has(&s->gaps, token) ? KV_E_CORRUPT
                                     : engine_get_stored(s, token, key, options, stamp_only, out);
}

int store_read(struct store *s, struct bytes key, enum store_tier tier, bool stamp_only, struct row *out)
{
    *out = row_absent();
    if (!key_ok(key))
        return KV_E_INVALID;
    if (tier != STORE_ANY) {
        /* The engine is being opened anew: that is no more in memory than a cold block is. */
        if (pthread_rwlock_tryrdlock(&s->gate) != 0)
            return KV_E_AGAIN;
    } else {
        pthread_rwlock_rdlock(&s->gate);
    }
    uint64_t token = key_token(key);
    const rocksdb_readoptions_t *options = tier == STORE_CACHED ? s->read_cached : s->read_any;
    int status = stamp_only ? index_header(s, (struct cursor){token, key}, options, out) : KV_E_NOT_FOUND;
    if (status == KV_E_NOT_FOUND)
        status = engine_get_stored(s, token, key, options, stamp_only, out);
    if (status == KV_OK && stamp_only && row_is_overlaid(out)) /* Its two stamps are in the payload. */
        status = engine_get_stored(s, token, key, options, false, out);
    if (status == KV_OK && gaps_has(&s->gaps, token))
        status = KV_E_CORRUPT;
    pthread_rwlock_unlock(&s->gate);
    return status;
}

int store_meta_get(struct store *s, const char *name, struct buf *out)
{
    pthread_rwlock_rdlock(&s->gate);
    rocksdb_pinnableslice_t *slice;
    int status = engine_get(s, FAMILY_META, bytes_str(name), s->read_any, &slice);
    if (status == KV_OK) {
        status = slice ? buf_set(out, slice_bytes(slice)) : KV_E_NOT_FOUND;
        rocksdb_pinnableslice_destroy(slice);
    }
    pthread_rwlock_unlock(&s->gate);
    return status;
}

uint64_t store_sequence(struct store *s)
{
    pthread_rwlock_rdlock(&s->gate);
    uint64_t sequence = s->db ? rocksdb_get_latest_sequence_number(s->db) : 0;
    pthread_rwlock_unlock(&s->gate);
    return sequence;
}
