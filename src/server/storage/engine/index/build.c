/* The life of the index: it is created empty, built in steps, and dropped as a whole.
 *
 * A step runs on the writer's thread, so no write falls between the read of a row and the put of its entry. That put replaces
 * whatever earlier writes have merged into the entry. The position is part of the same batch, so a restart continues there. */
#include "server/storage/engine/engine.h"

#include <stdlib.h>

#define STEP_ROWS  1024U
#define STEP_BYTES (4U << 20)

#define INDEX_FAMILIES (1U << FAMILY_INDEX | 1U << FAMILY_DUE)

/* The position of a complete build. Every data key is longer. */
static const char COMPLETE[] = "all";

static const struct engine_key POSITION_KEY = {.len = 1, .data = {DUE_BUILT}};

void index_init(struct index *x, bool preferred)
{
    x->preferred = preferred;
    hot_init(&x->hot);
    pthread_mutex_init(&x->sweep.lock, NULL);
    pthread_mutex_init(&x->sums.lock, NULL);
}

void index_deinit(struct index *x)
{
    buf_deinit(&x->sweep.requests);
    pthread_mutex_destroy(&x->sweep.lock);
    free(x->sums.leaves);
    pthread_mutex_destroy(&x->sums.lock);
}

bool index_exists(const struct store *s)
{
    return s->db && s->families[FAMILY_INDEX] && s->families[FAMILY_DUE];
}

bool index_is_usable(const struct store *s)
{
    MUTANT(index_used_half_built, return index_exists(s));
    return s->index.state == INDEX_READY && index_exists(s) && !store_damaged(s);
}

struct index_status store_index_status(const struct store *s)
{
    const struct index *x = &s->index;
    return (struct index_status){.state = x->state,
                                 .percent = x->percent,
                                 .lacks_space = x->lacks_space,
                                 .bytes = x->bytes,
                                 .data_bytes = s->data_bytes,
                                 .discarded = x->discarded};
}

static void set_position(struct index *x, struct bytes position)
{
    struct cursor at = {0};
    bool complete = bytes_eq(position, bytes_str(COMPLETE));
    x->built.len = 0;
    if (engine_key_split(position, 0, &at))
        engine_key_append(&x->built, position);
    x->percent = complete ? 100 : (unsigned)(at.token / (UINT64_MAX / 100 + 1));
    x->state = complete ? INDEX_READY : INDEX_BUILDING;
}

/* If the position cannot be read, the build begins again, which is always correct. */
void index_load(struct store *s)
{
    struct index *x = &s->index;
    rocksdb_pinnableslice_t *slice = NULL;
    x->state =
        INDEX_NONE; /* A census reads `life` first, and must not pair the new one with the old state. */
    x->life++;
    due_reset(&x->sweep);
    tree_forget_sums(s);
    if (!index_exists(s)) {
        x->percent = 0;
        x->bytes = 0;
        return;
    }
    (void)engine_get(s, FAMILY_DUE, engine_key_bytes(&POSITION_KEY), s->read_any, &slice);
    set_position(x, slice ? slice_bytes(slice) : (struct bytes){NULL, 0});
    rocksdb_pinnableslice_destroy(slice);
}

/* ---- Creating and dropping. A crash may leave one family, which counts as no index. */

int index_drop(struct store *s)
{
    int status = s->db && !s->refused ? KV_OK : KV_E_FULL;
    if (status == KV_OK && (s->families[FAMILY_INDEX] || s->families[FAMILY_DUE])) {
        pthread_rwlock_wrlock(&s->gate);
        for (enum family f = FAMILY_INDEX; f <= FAMILY_DUE && status == KV_OK; f++)
            status = s->families[f] ? family_drop(s, &s->families[f]) : KV_OK;
        index_load(s);
        pthread_rwlock_unlock(&s->gate);
    }
    if (status == KV_OK)
        atomic_fetch_and(&s->damaged, ~INDEX_FAMILIES);
    return status;
}

int index_discard(struct store *s)
{
    MUTANT(index_survives_damage, if (!(s->damaged & INDEX_FAMILIES)) return KV_OK);
    bool existed = index_exists(s);
    int status = index_drop(s);
    s->index.discarded += existed && status == KV_OK;
    return status;
}

static int create(struct store *s)
{
    rocksdb_column_family_handle_t *entries = NULL, *due = NULL;
    int status = index_drop(s);
    if (status == KV_OK)
        status = family_create(s, FAMILY_INDEX, family_name(s, FAMILY_INDEX), &entries);
    if (status != KV_OK)
        return status;
    status = family_create(s, FAMILY_DUE, family_name(s, FAMILY_DUE), &due);
    pthread_rwlock_wrlock(&s->gate);
    s->families[FAMILY_INDEX] = entries;
    s->families[FAMILY_DUE] = due;
    index_load(s);
    pthread_rwlock_unlock(&s->gate);
    return status;
}

/* ---- Building */

static int batch_next_rows(struct store *s, struct engine_key *position)
{
    struct walk w;
    size_t rows = 0, bytes = 0;
    unsigned how = WALK_NO_GATE;
    MUTANT(index_skips_sorter, how |= WALK_TABLES);
    walk_begin_as(&w, s, FAMILY_DATA, engine_key_bytes(&s->index.built), (struct bytes){NULL, 0}, how);
    for (; walk_valid(&w) && rows < STEP_ROWS && bytes < STEP_BYTES; walk_next(&w)) {
        struct cursor at;
        if (engine_key_split(walk_key(&w), 0, &at))
            index_replace(s, at, walk_value(&w));
        rows++;
        bytes += walk_key(&w).len + walk_value(&w).len;
    }
    position->len = 0;
    engine_key_append(position, walk_valid(&w) ? walk_key(&w) : bytes_str(COMPLETE));
    return walk_end(&w);
}

static int build_step(struct store *s)
{
    struct engine_key position;
    int status = index_exists(s) ? KV_OK : create(s);
    if (status == KV_OK)
        status = batch_next_rows(s, &position);
    if (status != KV_OK) {
        batch_begin(s);
        return status;
    }
    family_put(s, FAMILY_DUE, &POSITION_KEY, engine_key_bytes(&position));
    status = engine_commit(s, false);
    if (status == KV_OK)
        set_position(&s->index, engine_key_bytes(&position));
    return status == KV_OK ? KV_E_AGAIN : status;
}

static int step(struct store *s, enum index_goal goal)
{
    struct index *x = &s->index;
    bool builds = goal == INDEX_BUILD && x->state != INDEX_READY;
    x->sweep.stalled = s->refused || s->scarce;
    /* A build must not take the space that puts need, also while a compaction rewrites the index. */
    x->lacks_space = x->sweep.stalled || (builds && !space_is_ample(s, x->bytes));
    if (goal == INDEX_DROP)
        return index_drop(s);
    if (x->sweep.stalled || store_damaged(s))
        return KV_OK;
    compaction_report(s);
    int status = index_exists(s) ? due_sweep(s) : KV_OK;
    if ((status == KV_OK || status == KV_E_AGAIN) && builds && !x->lacks_space)
        status = build_step(s);
    return status;
}

int store_index_step(struct store *s, enum index_goal goal, uint64_t now_hlc)
{
    if (now_hlc < s->index.sweep.now_hlc) /* The next pass must not wait for a time that was wrong. */
        s->index.sweep.unsettled_hlc = 0;
    s->index.sweep.now_hlc = now_hlc;
    int status = step(s, goal);
    return status == KV_E_CORRUPT ? KV_OK : status; /* store_mend deals with the damage. */
}
