/* Mending: a family with damaged tables is copied into a new one, as far as it can be read, and the old one
 * is dropped with its files. Deleting the damaged tables alone would bring back what they had hidden: older
 * rows, and rows that were purged.
 *
 * It runs in steps on the writer's thread, so no write comes into the midst of one. Reads go to the old
 * family until the end. Writes go to both from the beginning: a row that is copied later than it was written
 * there loses by the merge law, and what was deleted is not there to be copied.
 *
 * Where the old family cannot be read, rows are lost that were acknowledged: a gap (model/gaps.h), which is
 * on disk before the copy is in use. Whoever asks for a key in it is told of damage, not that there is none,
 * until the node has had the rows from their other homes (store_gap_close). What the intact tables hold of a gap is
 * copied all the same (view.h).
 *
 * The copy must not take the space that writes need. It begins only if it will probably fit, and is dropped if it does not. The
 * next attempt then waits until the free space is twice the size of the rows.
 *
 * A flipped bit usually costs one block of 4 KiB. A table that is truncated or has a damaged end is lost as a whole. */
#include "base/mutant.h"
#include "base/number.h"
#include "server/storage/engine/engine.h"

#define STEP_BYTES (256u << 10) /* written at once: a client's put waits for it */
#define META_GAPS  "store.gaps"

/* ---- what writes have to know */

void family_merge(struct store *s, enum family family, const struct engine_key *key, struct bytes value)
{
    rocksdb_writebatch_merge_cf(s->batch, s->families[family], (const char *)key->data, key->len,
                                (const char *)value.data, value.len);
    if (s->mend.copy && s->mend.family == family)
        rocksdb_writebatch_merge_cf(s->batch, s->mend.copy, (const char *)key->data, key->len,
                                    (const char *)value.data, value.len);
}

void family_put(struct store *s, enum family family, const struct engine_key *key, struct bytes value)
{
    rocksdb_writebatch_put_cf(s->batch, s->families[family], (const char *)key->data, key->len,
                              (const char *)value.data, value.len);
    if (s->mend.copy && s->mend.family == family)
        rocksdb_writebatch_put_cf(s->batch, s->mend.copy, (const char *)key->data, key->len,
                                  (const char *)value.data, value.len);
}

void family_delete(struct store *s, enum family family, const struct engine_key *key)
{
    rocksdb_writebatch_delete_cf(s->batch, s->families[family], (const char *)key->data, key->len);
    if (s->mend.copy && s->mend.family == family)
        rocksdb_writebatch_delete_cf(s->batch, s->mend.copy, (const char *)key->data, key->len);
}

/* ---- where it can be read again
 *
 * How far a damaged block or table reaches the engine does not say, so it is tried: at twice the distance
 * each time, and then half way back. A place is the first twelve bytes of a key as a number: a token and a
 * little more, or a member and a token. */

typedef unsigned __int128 place;
#define PLACE_BYTES 12u
#define PLACE_END   ((place)1 << 8 * PLACE_BYTES)

static place place_of(struct bytes key)
{
    place p = 0;
    for (size_t i = 0; i < PLACE_BYTES; i++)
        p = p << 8 | (i < key.len ? key.data[i] : 0);
    return p;
}

static unsigned source_of(const struct mend *m)
{
    return WALK_TABLES | (m->source == MEND_GAPS ? WALK_VIEW : 0);
}

/* Whether a walk can stand there; `found`: the first key from there on, empty when there is none. An error that is not
 * damage goes to `*failure`. */
static bool is_readable(struct store *s, place at, struct engine_key *found, int *failure)
{
    uint8_t from[PLACE_BYTES];
    for (size_t i = PLACE_BYTES; i-- > 0; at >>= 8)
        from[i] = (uint8_t)at;
    struct walk w;
    walk_begin_as(&w, s, s->mend.family, bytes_of(from, sizeof from), (struct bytes){NULL, 0},
                  source_of(&s->mend));
    found->len = 0;
    if (walk_valid(&w))
        engine_key_append(found, walk_key(&w));
    int status = walk_end(&w);
    if (status != KV_OK && status != KV_E_CORRUPT)
        *failure = status;
    return status == KV_OK;
}

/* The first key behind `damaged` that is known to be readable; empty: there is none. */
static int find_readable(struct store *s, place damaged, struct engine_key *found)
{
    place near = damaged, distance = 1;
    int failure = KV_OK;
    while (PLACE_END - damaged > distance && !is_readable(s, damaged + distance, found, &failure)) {
        near = damaged + distance;
        distance *= 2;
    }
    if (PLACE_END - damaged <= distance) {
        found->len = 0;
        distance = PLACE_END - damaged;
    }
    /* Not to the last key: an eighth more to compare is cheaper than many more tries. */
    place far = damaged + distance;
    while (far - near > distance / 8) {
        struct engine_key closer;
        place middle = near + (far - near) / 2;
        if (is_readable(s, middle, &closer, &failure)) {
            far = middle;
            *found = closer;
        } else {
            near = middle;
        }
    }
    return failure;
}

/* From `from` on, before `until` (empty: to the end): its rows are lost. Both ends count, for several keys
 * may share a token. */
static void add_gap(struct mend *m, const struct engine_key *from, const struct engine_key *until)
{
    if (m->source == MEND_GAPS)
        return;
    if (m->family != FAMILY_DATA)
        return; /* the home will miss the rows of a lost hint, and gets them by anti-entropy */
    gaps_add(&m->gaps, (struct token_run){
                           .first = from->len >= TOKEN_BYTES ? be64_get(from->data) : 0,
                           .last = until->len >= TOKEN_BYTES ? be64_get(until->data) : UINT64_MAX,
                       });
}

/* ---- the copy */

static bool is_damaged(const struct store *s, enum family family)
{
    return atomic_load(&s->damaged) >> family & 1;
}

/* The copy passes through the write-ahead log, and its compactions rewrite some of it. At worst they rewrite all of it at once. */
static uint64_t copy_needs_bytes(struct store *s, enum family family)
{
    uint64_t tables = 0, buffers = 0;
    (void)rocksdb_property_int_cf(s->db, s->families[family], "rocksdb.live-sst-files-size", &tables);
    (void)rocksdb_property_int_cf(s->db, s->families[family], "rocksdb.cur-size-all-mem-tables", &buffers);
    uint64_t bytes = tables + buffers;
    return bytes + (s->headroom.was_exceeded ? bytes : bytes / 4) + min_u64(bytes, s->log_max_bytes) +
           s->headroom.view_bytes;
}

static int copy_begin(struct store *s)
{
    struct mend *m = &s->mend;
    *m = (struct mend){.family = is_damaged(s, FAMILY_HINTS) ? FAMILY_HINTS : FAMILY_DATA};
    int status = m->family == FAMILY_DATA ? index_discard(s) : KV_OK; /* It would vouch for lost rows. */
    if (status != KV_OK)
        return status;
    uint64_t lacking_bytes = space_lacking(s, copy_needs_bytes(s, m->family));
    MUTANT(mend_begins_without_room, lacking_bytes = 0);
    bool was_waiting = atomic_exchange(&s->headroom.lacking_bytes, lacking_bytes) > 0;
    if (lacking_bytes && was_waiting) /* Each fence would write another OPTIONS file. */
        return KV_E_FULL;
    status = damage_fence(s);
    if (status != KV_OK)
        return status;
    if (lacking_bytes)
        return KV_E_FULL;
    return family_create(s, m->family, family_next_name(s, m->family), &m->copy);
}

/* An engine that has failed cannot drop the copy, but its reopening does. */
static void copy_abandon(struct store *s)
{
    MUTANT(mend_keeps_failed_copy, return);
    s->headroom.was_exceeded = true;
    view_end(s, &s->mend.view);
    if (!s->refused)
        (void)family_drop(s, &s->mend.copy);
}

/* A gap begins and ends with the token of a row that could be read. */
static bool is_copied_twice(const struct mend *m, struct bytes key)
{
    const struct token_run *gap = &m->gaps.runs[m->gaps_copied];
    struct cursor at;
    return m->source == MEND_GAPS && engine_key_split(key, 0, &at) &&
           (at.token == gap->first || at.token == gap->last);
}

/* Reads the next keys into the batch. `*done`: there are no more. */
static int copy_read(struct store *s, bool *done)
{
    struct mend *m = &s->mend;
    struct walk w;
    struct engine_key from, to = {.len = 0};
    size_t bytes = 0;
    if (m->source == MEND_GAPS)
        run_bounds(m->gaps.runs[m->gaps_copied], &from, &to);
    if (m->source == MEND_GAPS && m->at.len == 0)
        m->at = from;
    walk_begin_as(&w, s, m->family, engine_key_bytes(&m->at), engine_key_bytes(&to), source_of(m));
    for (; walk_valid(&w) && bytes < STEP_BYTES; walk_next(&w)) {
        struct bytes key = walk_key(&w), value = walk_value(&w);
        rocksdb_writebatch_merge_cf(s->batch, m->copy, (const char *)key.data, key.len,
                                    (const char *)value.data, value.len);
        m->at.len = 0;
        engine_key_append(&m->at, key);
        engine_key_successor(&m->at);
        bytes += key.len + value.len;
        m->rows += !is_copied_twice(m, key);
    }
    *done = !walk_valid(&w);
    return walk_end(&w);
}

/* Continues in the whole family or in one gap. KV_E_AGAIN: there is more. */
static int copy_some(struct store *s)
{
    struct mend *m = &s->mend;
    bool done;
    int read = copy_read(s, &done);
    if (read == KV_E_CORRUPT) {
        struct engine_key next;
        read = find_readable(s, place_of(engine_key_bytes(&m->at)), &next);
        if (read == KV_OK) {
            add_gap(m, &m->at, &next);
            done = next.len == 0;
            m->at = next;
        }
    }
    /* Also after a failed read: the batch has the rows up to `at`, where the next step continues. */
    int status = engine_commit(s, false);
    status = status == KV_OK ? read : status;
    return status == KV_OK && !done ? KV_E_AGAIN : status;
}

/* The empty batch reveals a failure of the engine, for whose flush the view would otherwise wait in vain. */
static int await_view(struct store *s)
{
    int status = view_prepare(s, &s->mend.view, &s->mend.gaps);
    if (status != KV_E_AGAIN || s->mend.view.state > VIEW_FLUSHING)
        return status;
    status = engine_commit(s, false);
    return status == KV_OK ? KV_E_AGAIN : status;
}

/* KV_E_AGAIN: there is more. */
static int copy_step(struct store *s)
{
    struct mend *m = &s->mend;
    if (space_lacking(s, STEP_BYTES))
        return KV_E_FULL;
    int status = m->source == MEND_GAPS ? await_view(s) : KV_OK;
    if (status == KV_OK)
        status = copy_some(s);
    if (status != KV_OK)
        return status;
    MUTANT(mend_drops_intact_tables, return KV_OK);
    m->gaps_copied += m->source == MEND_GAPS;
    m->source = MEND_GAPS;
    m->at.len = 0;
    return m->gaps_copied < m->gaps.count ? KV_E_AGAIN : KV_OK;
}

bool mend_would_revive(const struct store *s, uint64_t token)
{
    return s->mend.view.state != VIEW_NONE && gaps_has(&s->mend.gaps, token);
}

/* ---- the end: the copy is on disk, then it is named as the family, then the old one is dropped */

static int batch_gaps(struct store *s, const struct gaps *gaps)
{
    struct buf encoded = {0};
    int status = gaps_encode(gaps, &encoded);
    if (status == KV_OK)
        rocksdb_writebatch_put_cf(s->batch, s->families[FAMILY_META], META_GAPS, strlen(META_GAPS),
                                  encoded.len ? (const char *)encoded.data : "", encoded.len);
    buf_deinit(&encoded);
    return status;
}

/* The synced commit makes the copy durable too, because its rows precede that commit in the write-ahead log. */
static int copy_end(struct store *s)
{
    struct mend *m = &s->mend;
    struct gaps gaps = s->gaps;
    view_end(s, &m->view);
    for (uint32_t i = 0; i < m->gaps.count; i++) {
        gaps_add(&gaps, m->gaps.runs[i]);
        tree_mark_run(s, m->gaps.runs[i]);
    }
    families_batch_next(s, m->family);
    int status = batch_gaps(s, &gaps);
    if (status == KV_OK)
        status = engine_commit(s, true);
    else
        batch_begin(s);
    if (status != KV_OK)
        return status;

    pthread_rwlock_wrlock(&s->gate);
    rocksdb_column_family_handle_t *old = s->families[m->family];
    s->families[m->family] = m->copy;
    s->names[m->family] = !s->names[m->family];
    s->gaps = gaps;
    s->mendings += m->gaps.count > 0;
    atomic_fetch_and(&s->damaged, ~(1u << m->family)); /* no reader uses the old one any more */
    pthread_rwlock_unlock(&s->gate);
    m->copy = NULL;
    s->headroom.was_exceeded = false;
    s->headroom.view_bytes = 0;
    for (uint32_t i = 0; i < m->gaps.count; i++)
        tree_touched(s, m->gaps.runs[i]);

    if (family_drop(s, &old) != KV_OK) /* the next opening drops it */
        rocksdb_column_family_handle_destroy(old);
    return KV_OK;
}

void mend_stop(struct store *s)
{
    view_end(s, &s->mend.view);
    if (s->mend.copy)
        rocksdb_column_family_handle_destroy(s->mend.copy);
    s->mend = (struct mend){0};
}

/* ---- the port */

/* All families are whole: the engine may check again what it was told to overlook (damage_survey). */
static int trust_again(struct store *s)
{
    if (rocksdb_options_get_paranoid_checks(s->options))
        return KV_OK;
    rocksdb_options_set_paranoid_checks(s->options, 1);
    return engine_reopen(s);
}

bool store_damaged(const struct store *s)
{
    return atomic_load(&s->damaged) != 0;
}

struct table_repair store_table_repair(const struct store *s)
{
    uint64_t lacking_bytes = s->headroom.lacking_bytes;
    if (lacking_bytes)
        return (struct table_repair){TABLES_NEED_SPACE, lacking_bytes};
    return (struct table_repair){.state = is_damaged(s, FAMILY_DATA) ? TABLES_BEING_COPIED : TABLES_SOUND};
}

int store_mend(struct store *s, struct store_mended *out)
{
    *out = (struct store_mended){0};
    if (!s->db)
        return KV_E_FULL;
    if (!store_damaged(s))
        return KV_OK;
    int status = space_check(s, STEP_BYTES, true); /* Dropping a family gives space back. */
    if (status == KV_E_FULL && !s->mend.copy && is_damaged(s, FAMILY_DATA) && s->db)
        s->headroom.lacking_bytes = space_lacking(s, copy_needs_bytes(s, FAMILY_DATA));
    if (status == KV_OK && (is_damaged(s, FAMILY_INDEX) || is_damaged(s, FAMILY_DUE)))
        status = index_discard(s);
    if (status == KV_OK && is_damaged(s, FAMILY_JOURNAL))
        status = journal_end(s);
    if (status == KV_OK && is_damaged(s, FAMILY_TREE))
        status = tree_forget(s);
    if (status == KV_OK && !store_damaged(s))
        return trust_again(s);
    if (status == KV_OK && !is_damaged(s, FAMILY_HINTS) && !is_damaged(s, FAMILY_DATA))
        return KV_E_AGAIN; /* A reader has just met damage in a family that is not copied. */
    if (status == KV_OK && !s->mend.copy)
        status = copy_begin(s);
    if (status == KV_OK)
        status = copy_step(s);
    if (status == KV_OK)
        status = copy_end(s);
    if (status == KV_E_FULL && s->mend.copy)
        copy_abandon(s);
    if (status != KV_OK)
        return status;
    out->rows = s->mend.family == FAMILY_DATA ? s->mend.rows : 0;
    out->gaps = s->mend.gaps.count;
    return store_damaged(s) ? KV_E_AGAIN : trust_again(s);
}

int mend_hints(struct store *s)
{
    struct store_mended mended;
    int status = KV_OK;
    while (is_damaged(s, FAMILY_HINTS) && (status == KV_OK || status == KV_E_AGAIN))
        status = store_mend(s, &mended);
    return is_damaged(s, FAMILY_HINTS) ? status : KV_OK;
}

/* ---- gaps */

int gaps_load(struct store *s)
{
    struct buf encoded = {0};
    int status = store_meta_get(s, META_GAPS, &encoded);
    if (status == KV_OK)
        status = gaps_decode(buf_bytes(&encoded), &s->gaps);
    buf_deinit(&encoded);
    return status == KV_E_NOT_FOUND ? KV_OK : status;
}

bool store_has_gap(struct store *s, struct token_run run)
{
    pthread_rwlock_rdlock(&s->gate);
    bool gap = gaps_in(&s->gaps, run) != NULL;
    pthread_rwlock_unlock(&s->gate);
    return gap;
}

int gaps_open(struct store *s, struct token_run run)
{
    struct gaps gaps = s->gaps;
    gaps_add(&gaps, run);
    int status = batch_gaps(s, &gaps);
    if (status == KV_OK)
        status = engine_commit(s, true);
    else
        batch_begin(s);
    if (status == KV_OK)
        s->gaps = gaps;
    return status;
}

uint32_t store_gaps(struct store *s, struct gaps *out)
{
    pthread_rwlock_rdlock(&s->gate);
    *out = s->gaps;
    uint32_t mending = s->mendings;
    pthread_rwlock_unlock(&s->gate);
    return mending;
}

int store_gap_close(struct store *s, uint32_t mending, struct token_run run)
{
    if (!s->db)
        return KV_E_FULL;
    if (mending != s->mendings)
        return KV_E_AGAIN;
    struct gaps left = s->gaps;
    gaps_remove(&left, run);
    int status = batch_gaps(s, &left);
    if (status == KV_OK)
        status = engine_commit(s, true);
    if (status != KV_OK)
        return status;
    pthread_rwlock_wrlock(&s->gate);
    s->gaps = left;
    pthread_rwlock_unlock(&s->gate);
    return KV_OK;
}
