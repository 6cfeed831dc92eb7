/* Column families and their names on disk. A family that is mended goes on as its copy, so those that can be
 * mended have two names and take turns; META_FAMILIES says which is in use where both are there. */
#include "server/storage/engine/engine.h"

#define META_FAMILIES "store.families"
#define NOTED         FAMILY_JOURNAL /* it has a byte for each family before this one */
#define NAMES         2u
#define HANDLES_MAX   (NAMES * FAMILY_COUNT)

static const char *const names[FAMILY_COUNT][NAMES] = {
    [FAMILY_DEFAULT] = {"default"},
    [FAMILY_DATA] = {"data", "data.2"},
    [FAMILY_HINTS] = {"hints", "hints.2"},
    [FAMILY_META] = {"meta"},
    [FAMILY_TREE] = {"tree"},
    [FAMILY_JOURNAL] = {"journal"},
    [FAMILY_INDEX] = {"index"},
    [FAMILY_DUE] = {"due"},
};

const char *family_name(const struct store *s, enum family family)
{
    return names[family][s->names[family]];
}

const char *family_next_name(const struct store *s, enum family family)
{
    return names[family][!s->names[family]];
}

/* What is to be opened: all that there are, and the first name of a family that has to be there. */
struct opening {
    int count;
    const char *list[HANDLES_MAX];
    const rocksdb_options_t *options[HANDLES_MAX];
    rocksdb_column_family_handle_t *handles[HANDLES_MAX];
    int place[FAMILY_COUNT][NAMES]; /* in `list`; -1: there is none */
};

enum family family_named(const char *name)
{
    int family = 0;
    while (family < FAMILY_COUNT && strcmp(name, names[family][0]) != 0 &&
           (!names[family][1] || strcmp(name, names[family][1]) != 0))
        family++;
    return (enum family)family;
}

static bool is_listed(char *const *found, size_t count, const char *name)
{
    for (size_t i = 0; name && i < count; i++)
        if (strcmp(found[i], name) == 0)
            return true;
    return false;
}

static void plan(const struct store *s, struct opening *o, char **text)
{
    size_t count = 0;
    char *error = NULL; /* a store that is not there yet has no list */
    char **found = rocksdb_list_column_families(s->options, s->dir, &count, &error);
    if (error)
        count = 0;
    o->count = 0;
    for (int f = 0; f < FAMILY_COUNT; f++) {
        bool second = is_listed(found, count, names[f][1]),
             first = (!second && f < FAMILY_JOURNAL) || is_listed(found, count, names[f][0]);
        const bool there[NAMES] = {first, second};
        for (unsigned k = 0; k < NAMES; k++) {
            o->place[f][k] = there[k] ? o->count : -1;
            if (!there[k])
                continue;
            o->list[o->count] = names[f][k];
            o->options[o->count++] = s->family_options[f];
        }
    }
    if (error && engine_error_is_external(error))
        *text = error; /* there may be a list, and the plan would lack some of its families */
    else
        rocksdb_free(error);
    rocksdb_list_column_families_destroy(found, count); /* after an error it is a list of none */
}

/* Reads which name each family has, where both are there. A wrong guess would drop the family that has the rows. */
static void read_names_in_use(struct store *s, uint8_t in_use[FAMILY_COUNT], char **text)
{
    rocksdb_pinnableslice_t *slice = rocksdb_get_pinned_cf(s->db, s->read_any, s->families[FAMILY_META],
                                                           META_FAMILIES, strlen(META_FAMILIES), text);
    struct bytes value = slice ? slice_bytes(slice) : (struct bytes){NULL, 0};
    for (size_t f = 0; value.len == NOTED && f < NOTED; f++)
        in_use[f] = value.data[f] == 1;
    rocksdb_pinnableslice_destroy(slice);
}

/* Every call that writes the MANIFEST ends here. RocksDB does not record such a failure as a background error, and aborts
 * the process at a later write. So the engine is not written to until it has been reopened. */
static int changed(struct store *s, char *error)
{
    int status = engine_status(error);
    if (status != KV_OK)
        space_refused(s);
    else if (s->synced.fd >=
             0) /* The replay of a log would silently skip a family that the MANIFEST has lost. */
        (void)manifest_follow(s);
    return status;
}

static void drop_leftover(struct store *s, rocksdb_column_family_handle_t *family)
{
    if (s->refused || family_drop(s, &family) != KV_OK) /* the next opening drops it */
        rocksdb_column_family_handle_destroy(family);
}

static bool has_both_names(const struct opening *o, int family)
{
    return o->place[family][0] >= 0 && o->place[family][1] >= 0;
}

void families_open(struct store *s, bool reading, char **text)
{
    struct opening o;
    uint8_t in_use[FAMILY_COUNT] = {0};
    damage_fence_options(s);
    s->db = NULL;
    plan(s, &o, text);
    if (*text)
        return;
    s->db = reading ? rocksdb_open_for_read_only_column_families(s->options, s->dir, o.count, o.list,
                                                                 o.options, o.handles, 0, text)
                    : rocksdb_open_column_families(s->options, s->dir, o.count, o.list, o.options, o.handles,
                                                   text);
    if (*text) {
        s->db = NULL;
        return;
    }
    s->families[FAMILY_META] = o.handles[o.place[FAMILY_META][0]];
    if (has_both_names(&o, FAMILY_DATA) || has_both_names(&o, FAMILY_HINTS))
        read_names_in_use(s, in_use, text);
    if (*text) {
        for (int i = 0; i < o.count; i++)
            rocksdb_column_family_handle_destroy(o.handles[i]);
        rocksdb_close(s->db);
        s->db = NULL;
        return;
    }
    for (int f = 0; f < FAMILY_COUNT; f++) {
        const int *place = o.place[f];
        bool both = has_both_names(&o, f);
        unsigned name = both ? in_use[f] : place[1] >= 0;
        s->names[f] = (uint8_t)name;
        s->families[f] = place[name] >= 0 ? o.handles[place[name]] : NULL;
        if (both && reading)
            rocksdb_column_family_handle_destroy(o.handles[place[!name]]);
        else if (both)
            drop_leftover(s, o.handles[place[!name]]);
    }
}

void families_batch_next(struct store *s, enum family family)
{
    uint8_t value[NOTED];
    memcpy(value, s->names, sizeof value);
    value[family] = !value[family];
    rocksdb_writebatch_put_cf(s->batch, s->families[FAMILY_META], META_FAMILIES, strlen(META_FAMILIES),
                              (const char *)value, sizeof value);
}

int family_set_option(struct store *s, enum family family, const char *key, const char *value)
{
    char *error = NULL;
    rocksdb_set_options_cf(s->db, s->families[family], 1, &key, &value, &error);
    return changed(s, error);
}

int family_set_compacting(struct store *s, enum family family, bool enabled)
{
    return family_set_option(s, family, "disable_auto_compactions", enabled ? "false" : "true");
}

int family_create(struct store *s, enum family family, const char *name, rocksdb_column_family_handle_t **out)
{
    char *error = NULL;
    rocksdb_options_set_disable_auto_compactions(s->family_options[family],
                                                 0); /* as of a damaged one before */
    rocksdb_column_family_handle_t *made =
        rocksdb_create_column_family(s->db, s->family_options[family], name, &error);
    if (error && made) /* After an error, only older versions of RocksDB return a handle. */
        rocksdb_column_family_handle_destroy(made);
    *out = error ? NULL : made;
    return changed(s, error);
}

int family_drop(struct store *s, rocksdb_column_family_handle_t **handle)
{
    char *error = NULL;
    synced_before_drop(s);
    rocksdb_drop_column_family(s->db, *handle, &error);
    if (!error) {
        rocksdb_column_family_handle_destroy(*handle);
        *handle = NULL;
        s->dropped_damage |= store_damaged(s);
    }
    return changed(s, error);
}
