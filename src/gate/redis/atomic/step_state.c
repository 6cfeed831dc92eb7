#include "gate/redis/atomic/step_state.h"

struct step_cell *step_find(const struct step *step, struct bytes key)
{
    for (uint32_t i = 0; i < step->count; i++)
        if (step->cells[i].cell.key.len && bytes_eq(step->cells[i].cell.key, key))
            return &step->cells[i];
    return NULL;
}

struct cell *step_use(struct step *step, struct bytes key)
{
    struct step_cell *found = step_find(step, key);
    if (!found || !found->visible)
        return NULL;
    /* An empty hash is stored and yet absent, so the nodes cannot check its presence. */
    bool hidden = found->stamp.hlc && !found->cell.now.there && !found->cell.now.changed;
    step_cell_depend(found, hidden ? DEPENDS_ON_VALUE : step->dependency);
    return &found->cell;
}

bool step_builds_on_mergeable(const struct step *step)
{
    for (uint32_t i = 0; i < step->count; i++) {
        const struct step_cell *cell = &step->cells[i];
        if (cell->mergeable && cell->cell.now.changed && cell->dependency >= DEPENDS_ON_VALUE)
            return true;
    }
    return false;
}

static void for_each_cell(struct step *step, void (*apply)(struct cell *cell))
{
    for (uint32_t i = 0; i < step->count; i++)
        apply(&step->cells[i].cell);
}

void step_save(struct step *step)
{
    for_each_cell(step, cell_save);
    step->saved_outbox_len = step->outbox.len;
}

void step_rollback(struct step *step)
{
    for_each_cell(step, cell_rollback);
    step->outbox.len = step->saved_outbox_len;
}

void step_discard(struct step *step)
{
    for_each_cell(step, cell_discard);
    step->outbox.len = step->saved_outbox_len = 0;
}

void step_compact(struct step *step)
{
    for_each_cell(step, cell_compact);
}

size_t step_bytes(const struct step *step)
{
    size_t bytes = step->outbox.len;
    for (uint32_t i = 0; i < step->count; i++)
        bytes += cell_bytes(&step->cells[i].cell);
    return bytes;
}

size_t step_value_bytes(const struct step *step)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < step->count; i++) {
        const struct cell_state *now = &step->cells[i].cell.now;
        bytes += now->items.count ? COLLECTION_HEADER_BYTES + now->items.bytes : now->value.len;
    }
    return bytes;
}

void step_free_values(struct step *step)
{
    for_each_cell(step, cell_deinit);
}
