#include "gate/redis/lua/loan.h"

#include "gate/redis/lua/protocol.h"

/* If the terms grant any rights, each key follows as a word, and then its value. */
struct loan_header {
    struct loan_terms terms;
    uint64_t now_ms;
};

/* The bytes of the value follow. */
struct value_header {
    uint64_t ttl_ms, stored_until_ms;
    uint32_t len;
    uint8_t there, until, same_ttl, only_buried;
};

/* Padding would send uninitialised bytes to the other process. */
static_assert(sizeof(struct loan_header) == 4 * sizeof(uint32_t) + 3 * sizeof(uint64_t),
              "a loan's header has no padding");
static_assert(sizeof(struct value_header) == 2 * sizeof(uint64_t) + sizeof(uint32_t) + 4,
              "a value's header has no padding");

/* On the way back, one byte for each cell. A value follows CELL_CHANGED and CELL_CHANGED_UNREAD. */
enum cell_report { CELL_UNUSED, CELL_USED, CELL_CHANGED, CELL_CHANGED_UNREAD };

static bool take_struct(struct bytes *from, void *out, size_t size)
{
    struct bytes taken;
    if (bytes_take(from, size, &taken) != KV_OK)
        return false;
    memcpy(out, taken.data, size);
    return true;
}

static bool put_value(struct buf *body, struct cell *cell)
{
    const struct cell_state *now = &cell->now;
    if (cell_encode(cell) != KV_OK)
        return false;
    struct value_header header = {now->ttl_ms, cell->stored_until_ms, (uint32_t)now->value.len, now->there,
                                  now->until,  now->same_ttl,         now->only_buried};
    return buf_append(body, bytes_of(&header, sizeof header)) == KV_OK &&
           buf_append(body, now->value) == KV_OK;
}

static void note_status(const struct kv_result *r, void *arg)
{
    *(int *)arg = r->status;
}

static bool take_value(struct bytes *from, struct cell *cell)
{
    struct bytes value;
    struct value_header header;
    int status = KV_OK;
    if (!take_struct(from, &header, sizeof header) || bytes_take(from, header.len, &value) != KV_OK)
        return false;
    struct kv_update update = {
        .what = header.there ? KV_SET : KV_REMOVE, .value = value.data, .value_len = value.len};
    bool intact = cell_is_intact(cell);
    (void)cell_update(cell, &update, false, cell->now_ms, note_status, &status);
    if (status != KV_OK && status != KV_E_NOT_FOUND)
        return false;
    cell->now.changed = true; /* The script may have created and deleted the key. */
    cell->now.only_buried = intact && header.only_buried;
    cell->now.ttl_ms = header.ttl_ms;
    cell->stored_until_ms = header.stored_until_ms;
    cell->now.until = header.until;
    cell->now.same_ttl = header.same_ttl;
    return true;
}

static struct step_cell *visible_cell(struct list *link)
{
    return container_of(link, struct step_cell, visible);
}

bool loan_put(struct buf *body, struct loan_terms terms, struct step_state *step)
{
    struct loan_header header = {terms, step->cells[0]->cell.now_ms};
    if (buf_append(body, bytes_of(&header, sizeof header)) != KV_OK)
        return false;
    if (terms.rights == LOAN_NONE)
        return true;
    list_each (it, &step->visible) {
        struct step_cell *lent = visible_cell(it);
        step_touch(lent);
        if (script_word_put(body, lent->cell.key) != KV_OK || !put_value(body, &lent->cell))
            return false;
    }
    return true;
}

/* Returns NULL if memory is short. */
static struct step_cell *add_cell(struct step_state *step, struct arena *arena, struct bytes key,
                                  uint64_t now_ms)
{
    static const struct kv_result absent = {.status = KV_E_NOT_FOUND};
    struct step_cell *added = arena_alloc(arena, sizeof *added);
    struct bytes copy = arena_copy(arena, key);
    if (!added || copy.len != key.len || !step_add(step, added, copy))
        return NULL;
    (void)cell_init(&added->cell, copy, &absent, now_ms); /* Without a value, this needs no memory. */
    return added;
}

bool loan_take(struct bytes loan, struct loan_terms *terms, struct step_state *step, struct arena *arena)
{
    struct loan_header header;
    if (!take_struct(&loan, &header, sizeof header))
        return false;
    *terms = header.terms;
    if (terms->rights == LOAN_NONE)
        (void)add_cell(step, arena, (struct bytes){0}, header.now_ms);
    for (struct bytes key; script_word_take(&loan, &key);) {
        struct step_cell *lent = add_cell(step, arena, key, header.now_ms);
        if (!lent || !take_value(&loan, &lent->cell))
            return false;
        lent->cell.now.changed = false;
        step_show(lent);
        step_count(lent);
    }
    return loan.len == 0 && step->count > 0;
}

static enum cell_report report_of(const struct step_cell *lent)
{
    if (lent->cell.now.changed)
        return lent->dependency < DEPENDS_ON_VALUE ? CELL_CHANGED_UNREAD : CELL_CHANGED;
    return lent->dependency == DEPENDS_UNUSED ? CELL_UNUSED : CELL_USED;
}

bool loan_put_changes(struct buf *body, struct step_state *step)
{
    list_each (it, &step->visible) {
        struct step_cell *lent = visible_cell(it);
        uint8_t report = (uint8_t)report_of(lent);
        if (buf_append(body, bytes_of(&report, sizeof report)) != KV_OK ||
            (report >= CELL_CHANGED && !put_value(body, &lent->cell)))
            return false;
    }
    return true;
}

bool loan_take_changes(struct bytes changes, struct step_state *step)
{
    list_each (it, &step->visible) {
        struct step_cell *lent = visible_cell(it);
        uint8_t report = CELL_UNUSED;
        if (!take_struct(&changes, &report, sizeof report))
            return false;
        if (report == CELL_CHANGED_UNREAD && lent->mergeable)
            step_cell_depend(lent, DEPENDS_ON_PRESENCE);
        else if (report != CELL_UNUSED)
            step_cell_depend(lent, DEPENDS_ON_VALUE);
        step_touch(lent);
        if (report >= CELL_CHANGED && !take_value(&changes, &lent->cell))
            return false;
    }
    return true;
}

void loan_abandon(struct step_state *step, enum loan_rights rights)
{
    step_rollback(step);
    if (rights == LOAN_NONE)
        return;
    list_each (it, &step->visible)
        step_cell_depend(visible_cell(it), DEPENDS_ON_VALUE);
}
