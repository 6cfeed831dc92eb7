/* Damage: tables that cannot be read. What the engine says when it meets one is recognised here, and
 * remembered, so that the family is mended (mend.c). Until then it must not be compacted: a compaction that
 * meets the damage makes the engine refuse every write. */
#include "server/storage/engine/engine.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/mutant.h"

/* What a node has promised and knows of the ring cannot be had from others. */
#define UNMENDABLE_FAMILIES (1u << FAMILY_META | 1u << FAMILY_DEFAULT)

static bool is_mendable(enum family family)
{
    return !(UNMENDABLE_FAMILIES >> family & 1);
}

int engine_read_status(struct store *s, enum family family, char *error)
{
    bool damage = error && engine_error_is_damage(error);
    if (damage && is_mendable(family))
        atomic_fetch_or(&s->damaged, 1u << family);
    int status = engine_status(error);
    return damage ? KV_E_CORRUPT : status;
}

/* The family of the table that an error names; FAMILY_COUNT: it names none. */
static enum family family_of(struct store *s, const char *error)
{
    enum family family = FAMILY_COUNT;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        if (!strstr(error, rocksdb_livefiles_name(files, i))) /* "/000123.sst" */
            continue;
        const char *name = rocksdb_livefiles_column_family_name(files, i);
        for (int f = 0; f < FAMILY_COUNT; f++)
            if (strcmp(name, family_name(s, f)) == 0)
                family = f;
    }
    rocksdb_livefiles_destroy(files);
    return family;
}

/* A seek to a table's first key makes RocksDB open that table. */
static bool is_table_damaged(struct store *s, enum family family, const rocksdb_livefiles_t *files, int i)
{
    size_t first_len = 0, last_len = 0;
    const char *first = rocksdb_livefiles_smallestkey(files, i, &first_len);
    const char *last = rocksdb_livefiles_largestkey(files, i, &last_len);
    struct walk w;
    walk_begin_as(&w, s, family, bytes_of(first, first_len), bytes_of(last, last_len),
                  WALK_TABLES | WALK_NO_GATE);
    return walk_end(&w) == KV_E_CORRUPT;
}

/* Returns a bit for each family that has a table which cannot be opened. RocksDB names only the first such table in its error,
 * and before version 7.10 none at all if the footer is damaged. `*leftovers` gets the families whose tables under their other
 * name (families.c) could not be tried. */
static unsigned probe_tables(struct store *s, unsigned *leftovers)
{
    unsigned found = 0;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    for (int i = 0; i < rocksdb_livefiles_count(files); i++) {
        const char *name = rocksdb_livefiles_column_family_name(files, i);
        enum family family = family_named(name);
        if (family == FAMILY_COUNT || found >> family & 1)
            continue;
        if (strcmp(name, family_name(s, family)) != 0)
            *leftovers |= 1u << family;
        else if (is_table_damaged(s, family, files, i))
            found |= 1u << family;
    }
    rocksdb_livefiles_destroy(files);
    return found;
}

bool damage_stopped_writes(struct store *s, const char *error)
{
    if (!engine_error_may_concern_table(error))
        return false;
    enum family family = family_of(s, error);
    unsigned found = family < FAMILY_COUNT ? 1u << family : probe_tables(s, &(unsigned){0});
    /* RocksDB keeps the error of a compaction even after the damaged table has gone with its family. */
    if (found & UNMENDABLE_FAMILIES || (!found && !s->dropped_damage))
        return false;
    atomic_fetch_or(&s->damaged, found);
    return engine_reopen(s) == KV_OK;
}

bool damage_in_table_sizes(struct store *s)
{
    bool damage = false;
    const rocksdb_livefiles_t *files = rocksdb_livefiles(s->db);
    for (int i = 0; i < rocksdb_livefiles_count(files) && !damage; i++) {
        const char *name = rocksdb_livefiles_name(files, i);
        char path[PATH_MAX];
        struct stat st;
        snprintf(path, sizeof path, "%s%s", s->dir, name);
        bool wrong =
            stat(path, &st) == 0 ? (size_t)st.st_size != rocksdb_livefiles_size(files, i) : errno == ENOENT;
        /* A compaction may have replaced the table since it was listed. */
        damage = wrong && family_of(s, name) != FAMILY_COUNT;
    }
    rocksdb_livefiles_destroy(files);
    return damage;
}

static int refuse_metadata(const struct store *s, const char *why, char error[STORE_ERROR_MAX])
{
    char detail[STORE_ERROR_MAX];
    snprintf(detail, sizeof detail, "a table of the node's own metadata cannot be read: %.400s", why);
    return damage_refusal(error, s->dir, detail);
}

int damage_check_metadata(struct store *s, char error[STORE_ERROR_MAX])
{
    for (enum family family = 0; family < FAMILY_COUNT; family++) {
        struct walk w;
        if (is_mendable(family))
            continue;
        walk_begin_as(&w, s, family, bytes_str(""), bytes_str(""), WALK_NO_GATE);
        while (walk_valid(&w))
            walk_next(&w);
        if (walk_end(&w) == KV_E_CORRUPT)
            return refuse_metadata(s, store_last_error(), error);
    }
    return KV_OK;
}

/* An engine that is opened for reading starts no compaction, and changes no file. */
int damage_survey(struct store *s, const char *failure, char error[STORE_ERROR_MAX])
{
    char *text = NULL;
    unsigned found = 0, leftovers = 0;
    int status = KV_OK;
    unsigned char was_paranoid = rocksdb_options_get_paranoid_checks(s->options);
    rocksdb_options_set_paranoid_checks(s->options, 0);
    families_open(s, true, &text);
    rocksdb_free(text);
    if (s->db) {
        enum family named = family_of(s, failure);
        status = damage_check_metadata(s, error);
        found = probe_tables(s, &leftovers) | (named < FAMILY_COUNT ? 1u << named : 0);
        engine_stop(s);
    }
    if (status == KV_OK && found & UNMENDABLE_FAMILIES)
        status = refuse_metadata(s, failure, error);
    found = found ? found : leftovers;
    MUTANT(damage_spreads, found |= found ? 1u << FAMILY_DATA : 0);
    if (status == KV_OK && found)
        atomic_fetch_or(&s->damaged, found);
    else
        rocksdb_options_set_paranoid_checks(s->options, was_paranoid);
    return status;
}

void damage_fence_options(struct store *s)
{
    for (int f = 0; f < FAMILY_COUNT; f++)
        rocksdb_options_set_disable_auto_compactions(s->family_options[f],
                                                     atomic_load(&s->damaged) >> f & 1 ||
                                                         (f == FAMILY_DATA && s->uncompacted_bytes));
}

int damage_fence(struct store *s)
{
    int status = KV_OK;
    for (int f = 0; f < FAMILY_COUNT && status == KV_OK; f++)
        if (atomic_load(&s->damaged) >> f & 1 && s->families[f])
            status = family_set_compacting(s, f, false);
    return status;
}
