#include "round/step_state.h"

#include <stdlib.h>

#include "base/hash.h"

#define CHUNK_MIN_BYTES 4096u /* An arena that is in use has at least this much memory. */

/* ---- the table of cells ---- */

void step_init(struct step_state *step)
{
    step->cells = step->first_cells;
    step->room = STEP_FIRST_CELLS;
    list_init(&step->visible);
    list_init(&step->unsaved);
    list_init(&step->unsettled);
}

void step_deinit(struct step_state *step)
{
    step_free_values(step);
    map_deinit(&step->index);
    if (step->cells != step->first_cells)
        free(step->cells);
    buf_deinit(&step->outbox);
}

static bool grow(struct step_state *step)
{
    struct step_cell **cells = malloc(sizeof(struct step_cell *) * 2 * step->room);
    if (!cells)
        return false;
    memcpy(cells, step->cells, step->count * sizeof(struct step_cell *));
    if (step->cells != step->first_cells)
        free(step->cells);
    step->cells = cells;
    step->room *= 2;
    return true;
}

bool step_add(struct step_state *step, struct step_cell *cell, struct bytes key)
{
    *cell = (struct step_cell){.cell.key = key, .step = step};
    if (step->count == step->room && !grow(step))
        return false;
    if (step->count >= STEP_FIRST_CELLS && map_push(&step->index, hash64(key), &cell->same_hash) != KV_OK)
        return false;
    step->cells[step->count++] = cell;
    return true;
}

static void unlink_all(struct list *list)
{
    while (list_pop_front(list))
        continue;
}

void step_reset(struct step_state *step, uint32_t count)
{
    step_free_values(step);
    step_hide_all(step);
    unlink_all(&step->unsaved);
    unlink_all(&step->unsettled);
    while (step->count > count) {
        struct step_cell *last = step->cells[--step->count];
        if (step->count >= STEP_FIRST_CELLS)
            map_drop(&step->index, hash64(last->cell.key), &last->same_hash);
    }
    for (uint32_t i = 0; i < count; i++)
        step->cells[i]->counted = (struct step_size){0};
    step->size = (struct step_size){0};
    buf_clear(&step->outbox);
}

struct step_cell *step_find(const struct step_state *step, struct bytes key)
{
    for (uint32_t i = 0; key.len && i < step->count && i < STEP_FIRST_CELLS; i++)
        if (bytes_eq(step->cells[i]->cell.key, key))
            return step->cells[i];
    for (struct map_link *it = map_get(&step->index, hash64(key)); it; it = it->next) {
        struct step_cell *cell = container_of(it, struct step_cell, same_hash);
        if (bytes_eq(cell->cell.key, key))
            return cell;
    }
    return NULL;
}

/* ---- using cells ---- */

void step_show(struct step_cell *cell)
{
    if (step_is_visible(cell))
        return;
    list_push_back(&cell->step->visible, &cell->visible);
    cell->step->visible_count++;
}

void step_hide_all(struct step_state *step)
{
    unlink_all(&step->visible);
    step->visible_count = 0;
}

void step_touch(struct step_cell *cell)
{
    if (!list_linked(&cell->unsaved))
        list_push_back(&cell->step->unsaved, &cell->unsaved);
    if (!list_linked(&cell->unsettled))
        list_push_back(&cell->step->unsettled, &cell->unsettled);
}

struct cell *step_use(struct step_state *step, struct bytes key)
{
    struct step_cell *found = step_find(step, key);
    if (!step_is_visible(found))
        return NULL;
    /* The nodes cannot check the presence of an empty hash. */
    step_cell_depend(found, step_cell_is_empty_hash(found) ? DEPENDS_ON_VALUE : step->dependency);
    step_touch(found);
    return &found->cell;
}

bool step_builds_on_mergeable(const struct step_state *step)
{
    for (uint32_t i = 0; i < step->count; i++) {
        const struct step_cell *cell = step->cells[i];
        if (cell->mergeable && cell->cell.now.changed && cell->dependency >= DEPENDS_ON_VALUE)
            return true;
    }
    return false;
}

/* ---- sizes ---- */

/* The size of a changed root is known only when it is encoded. */
static size_t stored_bytes(const struct cell_state *state)
{
    if (state->items.root)
        return state->value.len > COLLECTION_HEADER_BYTES ? state->value.len : PAGE_DEFAULT_BYTES;
    return state->items.count ? COLLECTION_HEADER_BYTES + state->items.bytes : state->value.len;
}

void step_count(struct step_cell *cell)
{
    const struct cell_state *now = &cell->cell.now;
    size_t used = cell_bytes(&cell->cell);
    struct step_size *total = &cell->step->size, before = cell->counted;
    cell->counted = (struct step_size){.memory_bytes = sizeof *cell + cell->cell.key.len +
                                                       (used ? used + CHUNK_MIN_BYTES : 0),
                                       .value_bytes = stored_bytes(now),
                                       .writes = now->changed,
                                       .written_name_bytes = now->changed ? cell->cell.key.len : 0};
    total->memory_bytes += cell->counted.memory_bytes - before.memory_bytes;
    total->value_bytes += cell->counted.value_bytes - before.value_bytes;
    total->writes += cell->counted.writes - before.writes;
    total->written_name_bytes += cell->counted.written_name_bytes - before.written_name_bytes;
}

void step_settle(struct step_state *step, bool compacts)
{
    for (struct list *it; (it = list_pop_front(&step->unsettled));) {
        struct step_cell *cell = container_of(it, struct step_cell, unsettled);
        if (compacts)
            cell_compact(&cell->cell);
        step_count(cell);
    }
}

size_t step_bytes(const struct step_state *step)
{
    return step->size.memory_bytes + step->outbox.len;
}

void step_free_values(struct step_state *step)
{
    for (uint32_t i = 0; i < step->count; i++)
        cell_deinit(&step->cells[i]->cell);
}

/* ---- the savepoint ---- */

void step_save(struct step_state *step)
{
    step_settle(step, true);
    for (struct list *it; (it = list_pop_front(&step->unsaved));) {
        struct step_cell *cell = container_of(it, struct step_cell, unsaved);
        cell_save(&cell->cell);
        step_count(cell);
    }
    step->saved_outbox_len = step->outbox.len;
}

void step_rollback(struct step_state *step)
{
    list_each (it, &step->unsaved) {
        struct step_cell *cell = container_of(it, struct step_cell, unsaved);
        cell_rollback(&cell->cell);
        step_touch(cell);
    }
    step->outbox.len = step->saved_outbox_len;
}

void step_discard(struct step_state *step)
{
    for (uint32_t i = 0; i < step->count; i++) {
        cell_discard(&step->cells[i]->cell);
        step_count(step->cells[i]);
    }
    step->outbox.len = step->saved_outbox_len = 0;
}
