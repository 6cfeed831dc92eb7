#include "gate/redis/types/items.h"

#include <stdlib.h>

#include "base/hash.h"
#include "kv_error.h"

#define SEARCHES_BY_EYE 8u /* then it pays to make an index */

static const uint8_t EMPTY[1];

static bool reserve(struct items *items, uint32_t more)
{
    if (items->failed || more <= items->room - items->count)
        return !items->failed;
    uint64_t room = (uint64_t)items->count + more + items->count / 2 + 4;
    struct collection_item *at = room < UINT32_MAX ? arena_alloc(items->arena, room * sizeof *at) : NULL;
    if (!at) {
        items->failed = true;
        return false;
    }
    if (items->count)
        memcpy(at, items->at, items->count * sizeof *at);
    items->at = at;
    items->room = (uint32_t)room;
    return true;
}

int items_read(struct items *items, struct bytes value)
{
    struct collection c;
    if (collection_open(value, &c) != items->kind)
        return KV_E_CORRUPT;
    if (!reserve(items, c.left))
        return KV_E_NO_MEMORY;
    while (collection_next(&c, &items->at[items->count]))
        items->count++;
    items->live = items->sorted = items->count;
    return c.broken ? KV_E_CORRUPT : KV_OK;
}

/* ---- by name ---- */

static bool has_name(const struct collection_item *item, struct bytes name)
{
    return item->name.data && bytes_eq(item->name, name);
}

/* Those that were removed stay in the way, so that the chains behind them hold. */
static uint32_t *slot(const struct items *items, struct bytes name)
{
    uint32_t i = (uint32_t)hash64_seeded(name, items->seed) & items->index_mask;
    while (items->index[i] && !has_name(&items->at[items->index[i] - 1], name))
        i = (i + 1) & items->index_mask;
    return &items->index[i];
}

/* At most half of the slots are taken. */
static void make_index(struct items *items)
{
    uint32_t size = 64;
    while (size < 4 * (uint64_t)items->count)
        size *= 2;
    items->index = arena_alloc(items->arena, size * sizeof *items->index);
    items->index_mask = size - 1;
    if (!items->index)
        return; /* it goes without */
    memset(items->index, 0, size * sizeof *items->index);
    for (uint32_t i = 0; i < items->count; i++)
        if (items->at[i].name.data)
            *slot(items, items->at[i].name) = i + 1;
}

struct collection_item *items_find(struct items *items, struct bytes name)
{
    if (!items->index && items->searches++ >= SEARCHES_BY_EYE)
        make_index(items);
    if (items->index) {
        uint32_t place = *slot(items, name);
        return place ? &items->at[place - 1] : NULL;
    }
    for (uint32_t i = 0; i < items->count; i++)
        if (has_name(&items->at[i], name))
            return &items->at[i];
    return NULL;
}

void items_add(struct items *items, struct collection_item item)
{
    if (!reserve(items, 1))
        return;
    if (!item.name.data) /* which says that it is there */
        item.name.data = EMPTY;
    items->at[items->count++] = item;
    items->live++;
    if (items->index && items->count > items->index_mask / 2)
        make_index(items);
    else if (items->index)
        *slot(items, items->at[items->count - 1].name) = items->count;
}

void items_remove(struct items *items, struct collection_item *item)
{
    item->name = (struct bytes){NULL, 0};
    items->live--;
}

/* ---- by place ---- */

struct collection_item *items_open(struct items *items, uint32_t place, uint32_t more)
{
    if (!reserve(items, more))
        return NULL;
    struct collection_item *at = items->at + place;
    memmove(at + more, at, (items->count - place) * sizeof *at);
    items->count += more;
    items->live = items->count;
    return at;
}

void items_close(struct items *items, uint32_t place, uint32_t count)
{
    if (count == 0)
        return; /* there may be no list at all */
    struct collection_item *at = items->at + place;
    memmove(at, at + count, (items->count - place - count) * sizeof *at);
    items->count -= count;
    items->live = items->count;
}

/* ---- writing ---- */

static void drop_removed(struct items *items)
{
    uint32_t to = 0, sorted = 0;
    for (uint32_t i = 0; i < items->count; i++)
        if (items->at[i].name.data) {
            sorted += i < items->sorted;
            items->at[to++] = items->at[i];
        }
    items->count = to;
    items->sorted = sorted;
}

static int by_name(const void *a, const void *b)
{
    return collection_compare(COLLECTION_SET, a, b);
}

static int by_score(const void *a, const void *b)
{
    return collection_compare(COLLECTION_SORTED, a, b);
}

/* Merges those that are new into those that were in order. */
static void merge(struct items *items)
{
    uint32_t more = items->count - items->sorted, left = items->sorted, to = items->count;
    struct collection_item *at = items->at, *new = arena_alloc(items->arena, more * sizeof *new);
    if (!new) {
        items->failed = true;
        return;
    }
    memcpy(new, at + left, more * sizeof *new);
    qsort(new, more, sizeof *new, items->kind == COLLECTION_SORTED ? by_score : by_name);
    while (more)
        if (left && collection_compare(items->kind, &at[left - 1], &new[more - 1]) > 0)
            at[--to] = at[--left];
        else
            at[--to] = new[--more];
    items->sorted = items->count;
}

void items_sort(struct items *items)
{
    if (items->live < items->count)
        drop_removed(items);
    if (items->sorted < items->count)
        merge(items);
}

int items_write(struct items *items, struct buf *to)
{
    if (items->kind != COLLECTION_LIST)
        items_sort(items);
    return items->failed ? KV_E_NO_MEMORY : collection_write(to, items->kind, items->at, items->count);
}
