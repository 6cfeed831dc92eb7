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

#define VIEW_DIR   "VIEW"
#define COPY_BYTES (64U << 10)
#define OPEN_TABLES \
    32 /* The store's own engine may use all other file descriptors that are meant for tables. */

struct view_table {
    struct manifest_table id;
    struct token_run tokens;
    uint64_t bytes;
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

static void remove_files(const struct store *s, bool tables_only)
{
    char path[PATH_MAX];
    DIR *d = opendir(path_of(s, path));
    if (!d)
        return;
    for (const struct dirent *e = readdir(d); e; e = readdir(d))
        if (!tables_only || is_table_name(e->d_name))
            (void)unlinkat(dirfd(d), e->d_name, 0);
    closedir(d);
}

static void remove_directory(const struct store *s)
{
    char path[PATH_MAX];
    remove_files(s, false);
    (void)rmdir(path_of(s, path));
}

/* A bad sector ends the copy, which the view then finds damaged, like its original. Returns errno. */
static int copy_table(const char *original, const char *copy)
{
    int from = open(original, O_RDONLY | O_CLOEXEC);
    if (from < 0)
        return errno == ENOENT ? 0 : errno;
    uint8_t block[COPY_BYTES];
    FILE *to = fopen(copy, "wxe");
    int failed = to ? 0 : errno;
    for (ssize_t len; to && !failed && (len = read(from, block, sizeof block)) != 0;) {
        if (len < 0 && errno == EIO)
            break;
        if (len < 0 ? errno != EINTR : fwrite(block, 1, (size_t)len, to) != (size_t)len)
            failed = errno;
    }
    if (to && fclose(to) != 0 && !failed)
        failed = errno;
    close(from);
    return failed;
}

static uint64_t wanted_bytes(const struct view *v)
{
    uint64_t bytes = 0;
    for (size_t i = 0; i < table_count(v); i++)
        bytes += table_at(v, i)->is_wanted ? table_at(v, i)->bytes : 0;
    return bytes;
}

/* Puts a table into the view's directory. A table that is missing stays missing. */
static int stage(struct store *s, const struct view *v, const struct view_table *table)
{
    char original[PATH_MAX], staged[PATH_MAX];
    unsigned long long number = table->id.number;
    (void)snprintf(original, sizeof original, "%s/%06llu.sst", s->dir, number);
    (void)snprintf(staged, sizeof staged, "%s/" VIEW_DIR "/%06llu.sst", s->dir, number);
    if (link(original, staged) == 0 || errno == ENOENT)
        return KV_OK;
    s->headroom.view_bytes = wanted_bytes(v);
    return space_lacking(s, table->bytes) ? KV_E_FULL : failure(s, copy_table(original, staged));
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

/* Some versions of RocksDB delete the tables that a read-only engine does not list when it closes. Each opening therefore gets its
 * tables anew. */
static void clear(const struct store *s, struct view *v)
{
    close_engine(v);
    remove_files(s, true);
}

/* Opens the engine with `only` that table, or with all wanted tables if `only` is NULL. They must have been staged. */
static int open_with(struct store *s, struct view *v, const struct view_table *only)
{
    char path[PATH_MAX];
    size_t count = 0;
    struct manifest_table *omitted = calloc(table_count(v) + 1, sizeof *omitted);
    if (!omitted)
        return KV_E_NO_MEMORY;
    for (size_t i = 0; i < table_count(v); i++)
        if (only ? table_at(v, i) != only : !table_at(v, i)->is_wanted)
            omitted[count++] = table_at(v, i)->id;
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
            .tokens = {token_in(first, first_len, 0), token_in(last, last_len, UINT64_MAX)},
            .bytes = rocksdb_livefiles_size(files, i)};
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
    int status = failure(s, failed);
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
    clear(s, v);
    int status = stage(s, v, table_at(v, i));
    if (status == KV_OK)
        status = open_with(s, v, table_at(v, i));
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

/* Returns NULL after the last one. */
static struct view_table *next_wanted(struct view *v)
{
    while (v->next < table_count(v))
        if (table_at(v, v->next++)->is_wanted)
            return table_at(v, v->next - 1);
    return NULL;
}

int view_prepare(struct store *s, struct view *v, const struct gaps *gaps)
{
    int status = KV_OK;
    const struct view_table *table;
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
        if (next_wanted(v)) {
            status = try_table(s, v, v->next - 1, gaps);
            break;
        }
        clear(s, v);
        v->next = 0;
        v->state = VIEW_STAGING_TABLES;
        break;
    case VIEW_STAGING_TABLES:
        if ((table = next_wanted(v)) != NULL) {
            status = stage(s, v, table);
            break;
        }
        v->state = VIEW_READY;
        return open_with(s, v, NULL);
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
