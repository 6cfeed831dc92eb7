/* Column families and their names on disk. A family that is mended goes on as its copy, so those that can be
 * mended have two names and take turns; META_FAMILIES says which is in use where both are there. */
#include "store/engine.h"

#define META_FAMILIES "store.families"
#define NOTED         FAMILY_JOURNAL /* it has a byte for each family before this one */
#define NAMES         2u
#define HANDLES_MAX   (NAMES * FAMILY_COUNT)

static const char *const names[FAMILY_COUNT][NAMES] = {
    [FAMILY_DEFAULT] = {"default"}, [FAMILY_DATA] = {"data", "data.2"}, [FAMILY_HINTS] = {"hints", "hints.2"},
    [FAMILY_META] = {"meta"},       [FAMILY_TREE] = {"tree"},           [FAMILY_JOURNAL] = {"journal"},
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

static void plan(const struct store *s, struct opening *o)
{
    size_t count = 0;
    char *error = NULL; /* a store that is not there yet has no list */
    char **found = rocksdb_list_column_families(s->options, s->dir, &count, &error);
    if (error)
        count = 0;
    o->count = 0;
    for (int f = 0; f < FAMILY_COUNT; f++) {
        bool second = is_listed(found, count, names[f][1]),
             first = (!second && f != FAMILY_JOURNAL) || is_listed(found, count, names[f][0]);
        const bool there[NAMES] = {first, second};
        for (unsigned k = 0; k < NAMES; k++) {
            o->place[f][k] = there[k] ? o->count : -1;
            if (!there[k])
                continue;
            o->list[o->count] = names[f][k];
            o->options[o->count++] = s->family_options[f];
        }
    }
    rocksdb_free(error);
    rocksdb_list_column_families_destroy(found, count); /* after an error it is a list of none */
}

/* Of a family that is there under both its names: the one in use. */
static unsigned name_in_use(struct store *s, int family)
{
    rocksdb_pinnableslice_t *slice;
    char *error = NULL;
    unsigned name = 0;
    slice = rocksdb_get_pinned_cf(s->db, s->read_any, s->families[FAMILY_META], META_FAMILIES,
                                  strlen(META_FAMILIES), &error);
    struct bytes value = slice ? slice_bytes(slice) : (struct bytes){NULL, 0};
    if (value.len == NOTED)
        name = value.data[family] == 1;
    rocksdb_pinnableslice_destroy(slice);
    rocksdb_free(error);
    return name;
}

static void drop_leftover(struct store *s, rocksdb_column_family_handle_t *family)
{
    char *error = NULL; /* on a full disk: the next opening drops it */
    rocksdb_drop_column_family(s->db, family, &error);
    rocksdb_free(error);
    rocksdb_column_family_handle_destroy(family);
}

void families_open(struct store *s, bool reading, char **text)
{
    struct opening o;
    damage_fence_options(s);
    plan(s, &o);
    s->db = reading ? rocksdb_open_for_read_only_column_families(s->options, s->dir, o.count, o.list,
                                                                 o.options, o.handles, 0, text)
                    : rocksdb_open_column_families(s->options, s->dir, o.count, o.list, o.options, o.handles,
                                                   text);
    if (*text) {
        s->db = NULL;
        return;
    }
    s->families[FAMILY_META] = o.handles[o.place[FAMILY_META][0]];
    for (int f = 0; f < FAMILY_COUNT; f++) {
        const int *place = o.place[f];
        bool both = place[0] >= 0 && place[1] >= 0;
        unsigned name = both ? name_in_use(s, f) : place[1] >= 0;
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

/* The engine does not tell its own recovery that its list of files could not be written, and aborts when that runs. */
static int changed(struct store *s, char *error)
{
    int status = engine_status(error);
    if (status == KV_E_FULL)
        space_refused(s);
    return status;
}

int family_create(struct store *s, enum family family, const char *name, rocksdb_column_family_handle_t **out)
{
    char *error = NULL;
    rocksdb_options_set_disable_auto_compactions(s->family_options[family],
                                                 0); /* as of a damaged one before */
    rocksdb_column_family_handle_t *made =
        rocksdb_create_column_family(s->db, s->family_options[family], name, &error);
    if (error)
        rocksdb_column_family_handle_destroy(made); /* a handle of nothing */
    *out = error ? NULL : made;
    return changed(s, error);
}

int family_drop(struct store *s, rocksdb_column_family_handle_t **handle)
{
    char *error = NULL;
    rocksdb_drop_column_family(s->db, *handle, &error);
    if (!error) {
        rocksdb_column_family_handle_destroy(*handle);
        *handle = NULL;
    }
    return changed(s, error);
}
