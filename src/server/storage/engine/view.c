/* See view.h. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/mutant.h"
#include "server/storage/engine/engine.h"

#define VIEW_DIR "VIEW"
#define OPEN_TABLES \
    32 /* The store's own engine may use all other file descriptors that are meant for tables. */

struct view_table {
    struct manifest_table id;
    struct token_run tokens;
    bool is_wanted;
};

static struct view_table *table_at(const struct view *v, size_t i)
{
    return (struct view_table *)(void *)v->tables.data + i;
}

static size_t table_count(const struct view *v)
{
    return v->tables.len / sizeof(struct view_table);
}

/* ---- The directory */

static const char *path_of(const struct store *s, char path[PATH_MAX])
{
    (void)snprintf(path, PATH_MAX, "%s/" VIEW_DIR, s->dir);
    return path;
}

static int failure(const struct store *s, int error_number)
{
    char error[STORE_ERROR_MAX], path[PATH_MAX];
    int status =
        error_number ? errno_refusal(error, "cannot write to", path_of(s, path), error_number) : KV_OK;
    return status == KV_OK || status == KV_E_FULL || status == KV_E_NO_MEMORY ? status : KV_E_IO;
}

static void remove_directory(const struct store *s)
{
    char path[PATH_MAX];
    DIR *d = opendir(path_of(s, path));
    if (!d)
        return;
    for (const struct dirent *e = readdir(d); e; e = readdir(d))
        (void)unlinkat(dirfd(d), e->d_name, 0);
    closedir(d);
    (void)rmdir(path);
}

/* Returns errno. */
static int link_tables(const struct store *s)
{
    char target[NAME_MAX + 4], link[NAME_MAX + sizeof VIEW_DIR + 1];
    int failed = 0;
    DIR *d = opendir(s->dir);
    if (!d)
        return errno;
    for (const struct dirent *e = readdir(d); e && !failed; e = readdir(d)) {
        (void)snprintf(target, sizeof target, "../%s", e->d_name);
        (void)snprintf(link, sizeof link, VIEW_DIR "/%s", e->d_name);
        if (is_table_name(e->d_name) && symlinkat(target, dirfd(d), link) != 0)
            failed = errno;
    }
    closedir(d);
    return failed;
}

/* ---- The second engine */

static void close_engine(struct view *v)
{
    if (!v->db)
        return;
    rocksdb_column_family_handle_destroy(v->rows);
    rocksdb_column_family_handle_destroy(v->unused);
    rocksdb_close(v->db);
    v->db = NULL;
}

static int open_engine(struct store *s, struct view *v)
{
    char path[PATH_MAX], *error = NULL;
    const char *names[] = {family_name(s, FAMILY_DEFAULT), family_name(s, FAMILY_DATA)};
    const rocksdb_options_t *family_options[] = {s->family_options[FAMILY_DEFAULT],
                                                 s->family_options[FAMILY_DATA]};
    rocksdb_column_family_handle_t *handles[2] = {NULL, NULL};
    rocksdb_options_t *options = rocksdb_options_create_copy(s->options);
    rocksdb_options_set_create_if_missing(options, 0);
    rocksdb_options_set_paranoid_checks(options, 0);
    rocksdb_options_set_max_open_files(options, OPEN_TABLES);
    v->db = rocksdb_open_for_read_only_column_families(options, path_of(s, path), 2, names, family_options,
                                                       handles, 0, &error);
    v->unused = handles[0];
    v->rows = handles[1];
    rocksdb_options_destroy(options);
    return engine_status(error);
}

/* Opens the engine with `only` that table, or with all wanted tables if `only` is NULL. */
static int reopen_engine(struct store *s, struct view *v, const struct view_table *only)
{
    char path[PATH_MAX];
    size_t count = 0;
    struct manifest_table *omitted = calloc(table_count(v) + 1, sizeof *omitted);
    if (!omitted)
        return KV_E_NO_MEMORY;
    for (size_t i = 0; i < table_count(v); i++)
        if (only ? table_at(v, i) != only : !table_at(v, i)->is_wanted)
            omitted[count++] = table_at(v, i)->id;
    close_engine(v);
    uint32_t family = rocksdb_column_family_handle_get_id(s->families[FAMILY_DATA]);
    int status = failure(s, manifest_omit(path_of(s, path), v->manifest, family, omitted, count));
    free(omitted);
    return status == KV_OK ? open_engine(s, v) : status;
}

/* ---- Choosing the tables */

static uint64_t token_in(const char *key, size_t len, uint64_t otherwise)
{
    return len >= TOKEN_BYTES ? be64_get((const uint8_t *)key) : otherwise;
}

/* RocksDB lists a family's tables by their levels, and those of level 0 from the newest on. */
static int list_tables(struct store *s, struct view *v, const struct gaps *gaps)
{
    int status = KV_OK;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(v->db);
    for (int i = 0; i < rocksdb_livefiles_count(files) && status == KV_OK; i++) {
        if (strcmp(rocksdb_livefiles_column_family_name(files, i), family_name(s, FAMILY_DATA)) != 0)
            continue;
        size_t first_len = 0, last_len = 0;
        const char *first = rocksdb_livefiles_smallestkey(files, i, &first_len);
        const char *last = rocksdb_livefiles_largestkey(files, i, &last_len);
        struct view_table table = {
            .id = {strtoull(rocksdb_livefiles_name(files, i) + 1, NULL, 10),
                   (uint32_t)rocksdb_livefiles_level(files, i)},
            .tokens = {token_in(first, first_len, 0), token_in(last, last_len, UINT64_MAX)}};
        table.is_wanted = gaps_in(gaps, table.tokens) != NULL;
        status = buf_append(&v->tables, bytes_of(&table, sizeof table));
    }
    rocksdb_livefiles_destroy(files);
    return status;
}

static int begin(struct store *s, struct view *v, const struct gaps *gaps)
{
    char path[PATH_MAX];
    v->pin = rocksdb_create_iterator_cf(s->db, s->read_any, s->families[FAMILY_DATA]);
    remove_directory(s);
    int failed = mkdir(path_of(s, path), 0777) == 0 ? manifest_copy(s, path, &v->manifest) : errno;
    int status = failure(s, failed ? failed : link_tables(s));
    if (status == KV_OK)
        status = open_engine(s, v);
    return status == KV_OK ? list_tables(s, v, gaps) : status;
}

static int read_gaps(struct store *s, const struct gaps *gaps)
{
    int status = KV_OK;
    for (uint32_t i = 0; i < gaps->count && status == KV_OK; i++) {
        struct engine_key from, to;
        struct walk w;
        run_bounds(gaps->runs[i], &from, &to);
        walk_begin_as(&w, s, FAMILY_DATA, engine_key_bytes(&from), engine_key_bytes(&to),
                      WALK_TABLES | WALK_VIEW);
        while (walk_valid(&w))
            walk_next(&w);
        status = walk_end(&w);
    }
    return status;
}

/* RocksDB's errors do not always name their table, so each table is read alone. */
static int try_table(struct store *s, struct view *v, size_t i, const struct gaps *gaps)
{
    int status = reopen_engine(s, v, table_at(v, i));
    if (status != KV_OK)
        return status;
    status = read_gaps(s, gaps);
    if (status != KV_E_CORRUPT)
        return status;
    bool keeps_older = s->is_only_replica && s->is_only_replica(s);
    MUTANT(view_revives_rows, keeps_older = true);
    for (size_t k = i; k < (keeps_older ? i + 1 : table_count(v)); k++)
        table_at(v, k)->is_wanted = false;
    return KV_OK;
}

/* ---- The steps */

/* The view has no write buffer, so the rows that were written before the mend began must be in tables. */
static int flush(struct store *s)
{
    char *error = NULL;
    rocksdb_flushoptions_t *options = rocksdb_flushoptions_create();
    rocksdb_flushoptions_set_wait(options, 0);
    rocksdb_flush_cf(s->db, options, s->families[FAMILY_DATA], &error);
    rocksdb_flushoptions_destroy(options);
    return engine_status(error);
}

static bool is_flushing(struct store *s)
{
    uint64_t buffers = 0;
    (void)rocksdb_property_int_cf(s->db, s->families[FAMILY_DATA], "rocksdb.num-immutable-mem-table",
                                  &buffers);
    return buffers > 0;
}

int view_prepare(struct store *s, struct view *v, const struct gaps *gaps)
{
    int status = KV_OK;
    switch (v->state) {
    case VIEW_NONE: /* A flush fails only with the engine, and the mend's next write deals with that. */
        v->state = !is_flushing(s) && flush(s) == KV_OK ? VIEW_FLUSHING : VIEW_NONE;
        break;
    case VIEW_FLUSHING:
        if (is_flushing(s))
            break;
        v->state = VIEW_TRYING_TABLES;
        status = begin(s, v, gaps);
        break;
    case VIEW_TRYING_TABLES:
        while (v->tried < table_count(v) && !table_at(v, v->tried)->is_wanted)
            v->tried++;
        if (v->tried < table_count(v)) {
            status = try_table(s, v, v->tried++, gaps);
            break;
        }
        v->state = VIEW_READY;
        return reopen_engine(s, v, NULL);
    case VIEW_READY: return KV_OK;
    }
    return status == KV_OK ? KV_E_AGAIN : status;
}

void view_end(struct store *s, struct view *v)
{
    close_engine(v);
    if (v->pin)
        rocksdb_iter_destroy(v->pin);
    buf_deinit(&v->tables);
    *v = (struct view){.state = VIEW_NONE};
    remove_directory(s);
}
