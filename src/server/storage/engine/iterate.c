/* Walks. An engine iterator that meets a damaged block ends just as it does behind the last key; this is the
 * only file that sees one, and there is no ending a walk without asking.
 *
 * Asking is not enough by itself: below the top level the engine (7.8.3) drops the error of a table that it
 * enters when it looks for range deletions there, and says that all went well. This store deletes no ranges,
 * so its walks do not look for them.
 *
 * A walk over rows also shows those that wait in the sorter. It copies a few chains of them at a time, and takes a new
 * iterator if the hand has moved meanwhile: the old one lacks what has gone to the engine. */
#include "base/number.h"
#include "server/storage/engine/engine.h"

/* A long walk reads ahead in each table that has rows of the run, and wastes what lies behind the run's end. */
#define AHEAD_MIN_BYTES (16u << 10)
#define AHEAD_MAX_BYTES (128u << 10)
#define AHEAD_SHARE     64u /* Of the run. A dozen tables then waste less than a fifth. */

/* ---- the engine's side */

static bool engine_valid(const struct walk *w)
{
    return w->it && rocksdb_iter_valid(w->it);
}

static struct bytes engine_key(const struct walk *w)
{
    size_t len = 0;
    const char *data = rocksdb_iter_key(w->it, &len);
    return bytes_of(data, len);
}

static struct bytes engine_value(const struct walk *w)
{
    size_t len = 0;
    const char *data = rocksdb_iter_value(w->it, &len);
    return bytes_of(data, len);
}

static void engine_seek(struct walk *w, struct bytes key)
{
    if (w->it)
        rocksdb_iter_seek(w->it, key.data ? (const char *)key.data : "", key.len);
}

/* Behind damage the sorter's rows must not be shown: they would seem to follow those before it. */
static bool engine_ended_well(const struct walk *w)
{
    char *error = NULL;
    rocksdb_iter_get_error(w->it, &error);
    bool well = !error;
    rocksdb_free(error);
    return well;
}

static void iterator_end(struct walk *w)
{
    char *error = NULL;
    if (!w->it)
        return;
    rocksdb_iter_get_error(w->it, &error);
    rocksdb_iter_destroy(w->it);
    w->it = NULL;
    int status = engine_read_status(w->store, w->family, error);
    w->status = w->status == KV_OK ? status : w->status;
}

static void iterator_begin(struct walk *w)
{
    struct store *s = w->store;
    w->waiting.hand = s->sorter.hand;
    if (w->how & WALK_VIEW)
        w->it = rocksdb_create_iterator_cf(s->mend.view.db, w->options, s->mend.view.rows);
    else if (s->db && s->families[w->family])
        w->it = rocksdb_create_iterator_cf(s->db, w->options, s->families[w->family]);
    else
        w->status = KV_E_IO;
}

/* ---- the sorter's side */

/* Of an engine key, or of a bound that is shorter than a token. */
static uint64_t token_of(struct bytes key)
{
    uint8_t token[TOKEN_BYTES] = {0};
    if (key.len)
        memcpy(token, key.data, key.len < TOKEN_BYTES ? key.len : TOKEN_BYTES);
    return be64_get(token);
}

static uint32_t chain_of(struct bytes key)
{
    return sorter_chain(token_of(key));
}

static void take_sized(struct bytes *in, struct bytes *out)
{
    *out = bytes_of(in->data + 4, be32_get(in->data));
    *in = bytes_of(out->data + out->len, in->len - 4 - out->len);
}

/* The next one of the copy that is in the run. */
static void waiting_next(struct walk *w)
{
    struct walk_waiting *t = &w->waiting;
    t->key = (struct bytes){NULL, 0};
    if (t->rest.len == 0)
        return;
    take_sized(&t->rest, &t->key);
    take_sized(&t->rest, &t->row);
    if (w->to.len && bytes_cmp(t->key, engine_key_bytes(&w->to)) >= 0)
        t->key = t->rest = (struct bytes){NULL, 0};
}

/* Copies what waits from `from` on. True: the iterator is a new one, and stands nowhere. */
static bool waiting_copy(struct walk *w, struct bytes from)
{
    struct walk_waiting *t = &w->waiting;
    struct sorter *sorter = &w->store->sorter;
    bool renewed = false;
    while (w->status == KV_OK) {
        t->chain = chain_of(from);
        buf_clear(&t->copy);
        w->status = sorter_copy(sorter, &t->chain, t->chain_end, &t->copy);
        if (t->hand == sorter->hand)
            break;
        iterator_end(w);
        iterator_begin(w);
        renewed = true;
    }
    t->rest = w->status == KV_OK ? buf_bytes(&t->copy) : (struct bytes){NULL, 0};
    do
        waiting_next(w);
    while (t->key.len && bytes_cmp(t->key, from) < 0);
    return renewed;
}

/* ---- both */

/* Whether the next row may be one of a chain that was not copied yet. */
static bool lacks_chains(const struct walk *w)
{
    const struct walk_waiting *t = &w->waiting;
    return !t->key.len && t->chain < t->chain_end && w->status == KV_OK &&
           (!engine_valid(w) || chain_of(engine_key(w)) >= t->chain);
}

/* Which side has the next key. */
static void choose(struct walk *w)
{
    struct walk_waiting *t = &w->waiting;
    while (lacks_chains(w)) {
        uint8_t first[TOKEN_BYTES];
        be64_put(first, partition_first_token(t->chain, SORTER_CHAINS));
        if (waiting_copy(w, bytes_of(first, sizeof first)))
            engine_seek(w, bytes_of(first, sizeof first));
    }
    bool engine = engine_valid(w);
    int order = !t->key.len ? -1 : !engine ? 1 : bytes_cmp(engine_key(w), t->key);
    w->at_engine = engine && order <= 0 && w->status == KV_OK;
    w->at_waiting = order >= 0 && w->status == KV_OK && (engine || engine_ended_well(w));
    if (w->at_engine && w->at_waiting) {
        w->merged = engine_value(w);
        w->status = merge_encoded_rows(&w->merged, t->row, &w->merged_storage);
        w->at_engine = w->at_waiting = w->status == KV_OK;
    }
}

/* Tokens are uniform, so the tables' size tells that of a run. */
static size_t read_ahead_bytes(struct store *s, enum family family, struct bytes from, struct bytes to)
{
    if (family != FAMILY_DATA) /* A slice of a pass over the index is too short to use what was read ahead. */
        return family == FAMILY_INDEX ? 0 : AHEAD_MAX_BYTES;
    uint64_t tokens = (to.len ? token_of(to) : UINT64_MAX) - token_of(from);
    uint64_t bytes = (uint64_t)((unsigned __int128)atomic_load(&s->data_bytes) * tokens >> 64) / AHEAD_SHARE;
    return bytes < AHEAD_MIN_BYTES ? 0 : (size_t)min_u64(bytes, AHEAD_MAX_BYTES);
}

void walk_begin_as(struct walk *w, struct store *s, enum family family, struct bytes from, struct bytes to,
                   unsigned how)
{
    if (!(how & WALK_NO_GATE))
        pthread_rwlock_rdlock(&s->gate);
    engine_count_nothing();
    w->store = s;
    w->family = family;
    w->how = how;
    w->status = KV_OK;
    w->it = NULL;
    w->options = rocksdb_readoptions_create();
    /* Background work must not push out of the cache what clients read. */
    rocksdb_readoptions_set_fill_cache(w->options, (how & WALK_CACHED) != 0);
    rocksdb_readoptions_set_total_order_seek(w->options, 1); /* See the prefix extractor in compaction.c. */
    rocksdb_readoptions_set_ignore_range_deletions(w->options, 1);
    rocksdb_readoptions_set_readahead_size(w->options,
                                           how & WALK_LONG ? read_ahead_bytes(s, family, from, to) : 0);
    w->to.len = 0;
    engine_key_append(&w->to, to);
    if (to.len)
        rocksdb_readoptions_set_iterate_upper_bound(w->options, (const char *)w->to.data, w->to.len);
    w->waiting = (struct walk_waiting){0};
    w->merged_storage = (struct buf){0};
    if (family == FAMILY_DATA && !(how & WALK_TABLES))
        w->waiting.chain_end = to.len ? chain_of(to) + 1 : SORTER_CHAINS;
    iterator_begin(w);
    walk_seek(w, from);
}

bool walk_valid(const struct walk *w)
{
    return w->at_engine || w->at_waiting;
}

void walk_next(struct walk *w)
{
    if (w->at_engine)
        rocksdb_iter_next(w->it);
    if (w->at_waiting)
        waiting_next(w);
    choose(w);
}

void walk_seek(struct walk *w, struct bytes key)
{
    if (w->waiting.chain_end)
        (void)waiting_copy(w, key);
    engine_seek(w, key);
    choose(w);
}

void walk_previous(struct walk *w)
{
    KV_ASSERT(w->family != FAMILY_DATA && w->at_engine);
    rocksdb_iter_prev(w->it);
    choose(w);
}

void walk_seek_before(struct walk *w, struct bytes key)
{
    KV_ASSERT(w->family != FAMILY_DATA);
    if (w->it)
        rocksdb_iter_seek_for_prev(w->it, (const char *)key.data, key.len);
    choose(w);
    if (walk_valid(w) && bytes_eq(walk_key(w), key))
        walk_previous(w);
}

struct bytes walk_key(const struct walk *w)
{
    return w->at_engine ? engine_key(w) : w->waiting.key;
}

struct bytes walk_value(const struct walk *w)
{
    if (!w->at_engine)
        return w->waiting.row;
    return w->at_waiting ? w->merged : engine_value(w);
}

int walk_end(struct walk *w)
{
    iterator_end(w);
    rocksdb_readoptions_destroy(w->options);
    buf_deinit(&w->waiting.copy);
    buf_deinit(&w->merged_storage);
    if (!(w->how & WALK_NO_GATE))
        pthread_rwlock_unlock(&w->store->gate);
    return w->status;
}
