/* Damage: tables that cannot be read. What the engine says when it meets one is recognised here, and
 * remembered, so that the family is mended (mend.c). Until then it must not be compacted: a compaction that
 * meets the damage makes the engine refuse every write. */
#include "server/storage/engine/engine.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

/* What a node has promised and knows of the ring cannot be had from others. */
static bool is_mendable(enum family family)
{
    return family != FAMILY_META && family != FAMILY_DEFAULT;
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

bool damage_stopped_writes(struct store *s, const char *error)
{
    enum family family = engine_error_is_damage(error) ? family_of(s, error) : FAMILY_COUNT;
    /* RocksDB keeps the error of a compaction even after the damaged table has gone with its family. */
    if (family == FAMILY_COUNT && s->dropped_damage && engine_error_is_damage(error) &&
        engine_error_names_table(error))
        return engine_reopen(s) == KV_OK;
    if (family == FAMILY_COUNT || !is_mendable(family))
        return false;
    atomic_fetch_or(&s->damaged, 1u << family);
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

bool damage_tolerate_tables(struct store *s)
{
    if (!rocksdb_options_get_paranoid_checks(s->options))
        return false;
    rocksdb_options_set_paranoid_checks(s->options, 0);
    /* Which table of which family is found out by reading. */
    atomic_fetch_or(&s->damaged, 1u << FAMILY_DATA | 1u << FAMILY_HINTS | 1u << FAMILY_TREE |
                                     1u << FAMILY_INDEX | 1u << FAMILY_DUE);
    return true;
}

bool damage_tolerated(struct store *s, const char *error)
{
    return engine_error_is_damage(error) && engine_error_names_table(error) && damage_tolerate_tables(s);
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
