/* An older release would discard the rows that it does not know as soon as it opened the store. It does refuse a store
 * whose OPTIONS file names an unknown merge operator. So the operator changes its name before the first such row is
 * written. */
#include "server/storage/engine/engine.h"

#include "model/paged.h"

const char *fence_law(enum fence fence)
{
    switch (fence) {
    case FENCE_MERGEABLE: return "gureum.row.needs-release-0.4.0";
    case FENCE_GUARDED: return "gureum.row.needs-release-0.5.0";
    case FENCE_LARGE: return "gureum.row.needs-release-0.6.0";
    case FENCE_NONE: break;
    }
    return family_law(FAMILY_DATA);
}

enum fence fence_of_law(const char *law)
{
    enum fence fence = FENCE_LARGE;
    while (fence != FENCE_NONE && strcmp(law, fence_law(fence)) != 0)
        fence--;
    return fence;
}

static enum fence fence_of_row(struct bytes key, const struct row *row)
{
    if (row_needs_large_support(key, row, blob_bytes(row->payload)))
        return FENCE_LARGE;
    if (row_is_guarded(row))
        return FENCE_GUARDED;
    return row_is_mergeable(row) || row_is_wrapped(row) ? FENCE_MERGEABLE : FENCE_NONE;
}

int fence_for_rows(struct store *s, const struct store_put *puts, size_t count)
{
    enum fence before = atomic_load(&s->fence), needed = before;
    for (size_t i = 0; i < count; i++) {
        enum fence fence = fence_of_row(puts[i].key, &puts[i].row);
        needed = fence > needed ? fence : needed;
    }
    if (needed == before)
        return KV_OK;
    if (s->refused)
        return KV_E_FULL;
    atomic_store(&s->fence, needed);
    /* Setting any option makes the engine write a new OPTIONS file, but the engine ignores a failure to do so. */
    int status = family_set_compacting(s, FAMILY_DEFAULT, true);
    if (status == KV_OK && dir_fence(s->dir) != needed)
        status = KV_E_FULL;
    atomic_store(&s->fence, status == KV_OK ? needed : before);
    return status;
}
