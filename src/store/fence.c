/* Releases before 0.4.0 would discard mergeable and wrapped rows as soon as they opened the store. They do refuse a store
 * whose OPTIONS file names an unknown merge operator. So the operator changes its name before the first such row is
 * written. */
#include "store/engine.h"

int fence_for_rows(struct store *s, const struct store_put *puts, size_t count)
{
    bool needed = false;
    if (atomic_load(&s->fenced))
        return KV_OK;
    for (size_t i = 0; i < count; i++)
        needed = needed || row_is_mergeable(&puts[i].row) || row_is_wrapped(&puts[i].row);
    if (!needed)
        return KV_OK;
    if (s->refused)
        return KV_E_FULL;
    atomic_store(&s->fenced, true);
    /* Setting any option makes the engine write a new OPTIONS file, but the engine ignores a failure to do so. */
    int status = family_set_compacting(s, FAMILY_DEFAULT, true);
    if (status == KV_OK && !dir_is_fenced(s->dir))
        status = KV_E_FULL;
    atomic_store(&s->fenced, status == KV_OK);
    return status;
}
