/* Opening and closing a store: first the directory is looked at (dir.c), then the MANIFEST (manifest.h) and the logs
 * (logcheck.c), then it is the engine's. */
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

/* All that was in the logs is in tables now: the engine flushes it when it opens. */
static void started(struct store *s)
{
    int fd = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    s->written = s->opened = rocksdb_get_latest_sequence_number(s->db);
    s->mark = (struct log_mark){.key = log_key(fd), .first_log = log_newest(fd), .synced = s->written};
    if (fd >= 0)
        close(fd);
    batch_begin(s);
}

/* What a newer RocksDB has written may only look damaged, and mending would destroy it. */
static bool blames_table(const struct store *s, const char *text)
{
    char engine[ENGINE_NAME_MAX];
    dir_engine(s->dir, engine);
    return engine_error_may_concern_table(text) &&
           (engine_error_names_table(text) || !format_is_newer(engine));
}

static int open_despite_damage(struct store *s, char error[STORE_ERROR_MAX])
{
    char *text = NULL;
    families_open(s, false, &text);
    if (text ? blames_table(s, text) : damage_in_table_sizes(s)) {
        engine_stop(s);
        int status = damage_survey(s, text ? text : "", error);
        rocksdb_free(text);
        if (status != KV_OK)
            return status;
        text = NULL;
        families_open(s, false, &text);
    }
    return engine_open_status(s->dir, text, error);
}

int engine_start(struct store *s, char error[STORE_ERROR_MAX])
{
    int status = manifest_check(s, error);
    if (status == KV_OK)
        status = logs_check(s->dir, &s->manifest, error);
    if (status != KV_OK)
        return status;
    view_end(s, &s->mend.view); /* After a crash, its links would keep the space of deleted tables. */
    s->refused = false;         /* the failure was that of the previous engine */
    s->dropped_damage = false;
    status = open_despite_damage(s, error);
    if (status != KV_OK)
        return status;
    started(s);
    index_load(s);
    compaction_look(s);
    status = s->refused ? KV_E_FULL : damage_fence(s);
    if (status != KV_OK)
        snprintf(error, STORE_ERROR_MAX, "cannot write the MANIFEST of the store in %s: %s", s->dir,
                 store_last_error());
    return status;
}

void engine_start_reading(struct store *s)
{
    char *text = NULL;
    families_open(s, true, &text);
    rocksdb_free(text);
    index_load(s);
}

void engine_stop(struct store *s)
{
    if (!s->db)
        return;
    mend_stop(s);
    for (int i = 0; i < FAMILY_COUNT; i++)
        if (s->families[i])
            rocksdb_column_family_handle_destroy(s->families[i]);
    rocksdb_close(s->db);
    s->db = NULL;
}

/* A writer that waits for the gate goes before new readers, or steady reading would keep the engine from ever
 * being opened anew. No reader enters twice. */
static void gate_init(pthread_rwlock_t *gate)
{
    pthread_rwlockattr_t attributes;
    pthread_rwlockattr_init(&attributes);
    pthread_rwlockattr_setkind_np(&attributes, PTHREAD_RWLOCK_PREFER_WRITER_NONRECURSIVE_NP);
    pthread_rwlock_init(gate, &attributes);
    pthread_rwlockattr_destroy(&attributes);
}

/* What has to be known before anything is written. In this order: to mend the hints, gaps have to be known.
 */
static int state_load(struct store *s, const char **what)
{
    *what = "the journal";
    int status = journal_load(s);
    if (status == KV_E_CORRUPT)
        status = journal_repair(s);
    else if (status == KV_OK && list_empty(&s->sorter.entries))
        status = journal_end(s); /* the numbering restarts, and must not meet the keys of deleted entries */
    if (status != KV_OK)
        return status;
    *what = "the list of damaged ranges";
    status = gaps_load(s);
    if (status == KV_OK)
        status = doubt_settle(s);
    if (status != KV_OK)
        return status;
    *what = "the hints";
    status = members_load(s);
    if (status == KV_E_CORRUPT)
        status = mend_hints(s) == KV_OK ? members_load(s) : status;
    if (status != KV_OK)
        return status;
    *what = "the Merkle trees";
    return tree_load(s);
}

int load_refusal(const struct store *s, int status, const char *what, char error[STORE_ERROR_MAX])
{
    if (status == KV_E_FULL && s->headroom.lacking_bytes)
        snprintf(error, STORE_ERROR_MAX,
                 "%s of the store in %s are damaged, and their repair needs more disk space; free %llu MiB",
                 what, s->dir, (unsigned long long)(s->headroom.lacking_bytes >> 20) + 1);
    else
        snprintf(error, STORE_ERROR_MAX, "cannot read %s of the store in %s: %s", what, s->dir,
                 *store_last_error() ? store_last_error() : kv_error_text(status));
    return status;
}

static int store_start(struct store *s, const struct store_options *options, char error[STORE_ERROR_MAX])
{
    space_before_start(s);
    int status = engine_start(s, error);
    if (status == KV_OK)
        status = damage_check_metadata(s, error);
    if (status == KV_OK)
        status = synced_open(s, options, error);
    if (status != KV_OK)
        return status;
    (void)manifest_follow(s);
    const char *what;
    status = state_load(s, &what);
    return status == KV_OK ? KV_OK : load_refusal(s, status, what, error);
}

static void store_free(struct store *s)
{
    engine_stop(s);
    sorter_deinit(&s->sorter);
    engine_options_destroy(s);
    pacer_deinit(&s->pacer);
    pthread_rwlock_destroy(&s->gate);
    tree_deinit(s);
    index_deinit(&s->index);
    free(s->members.ids);
    free(s->dir);
    synced_close(s);
    close(s->owner);
    free(s);
}

int store_open(const char *dir, const struct store_options *options, struct store **out,
               char error[STORE_ERROR_MAX])
{
    *out = NULL;
    error[0] = '\0';
    int owner = -1, status = dir_make(dir, options->create, error);
    if (status == KV_OK)
        status = dir_check_access(dir, error);
    if (status == KV_OK)
        status = dir_check(dir, options->create, error);
    if (status == KV_OK)
        status = dir_own(dir, &owner, error);
    if (status != KV_OK) {
        if (owner >= 0)
            close(owner);
        return status;
    }

    struct store *s = calloc(1, sizeof *s);
    char *dir_copy = strdup(dir);
    if (!s || !dir_copy) {
        close(owner);
        free(dir_copy);
        free(s);
        snprintf(error, STORE_ERROR_MAX, "not enough memory to open the store in %s", dir);
        return KV_E_NO_MEMORY;
    }
    s->dir = dir_copy;
    s->owner = owner;
    s->is_only_replica = options->is_only_replica;
    s->synced.fd = -1;
    s->unwatched_bytes = SPACE_LOOK_BYTES; /* the first write looks */
    pacer_init(&s->pacer);
    hot_init(&s->hot);
    sorter_init(&s->sorter);
    index_init(&s->index, options->prefers_index);
    gate_init(&s->gate);
    pthread_mutex_init(&s->tree.lock, NULL);
    atomic_init(&s->fence, dir_fence(dir));
    engine_options_create(s, options);
    status = store_start(s, options, error);
    if (status == KV_OK)
        *out = s;
    else
        store_free(s);
    return status;
}

/* After a clean end it can be told that what was written last is damaged: a last mark says that it was
 * synced, and lies behind it. */
static void seal(struct store *s)
{
    if (s->db && !s->refused && s->written > s->opened && s->mark.synced == s->written)
        (void)engine_commit(s, false);
}

void store_close(struct store *s)
{
    (void)journal_end(s);
    logs_watch_before_close(s);
    buffers_before_close(s);
    seal(s);
    store_free(s);
}
