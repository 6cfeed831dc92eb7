#include "collection/items.h"

#include "base/assert.h"
#include "base/number.h"
#include "collection/root_format.h"
#include "collection/sieve.h"
#include "collection/tree.h"
#include "kv_error.h"
#include "model/collection/expiry.h"
#include "model/collection/stream_record.h"

#define LINEAR_SEARCHES 64U  /* After this many searches, an index is cheaper. */
#define SCANNED_AT_ONCE 128U /* Redis ignores COUNT up to this size. */

static size_t max_bytes(const struct items *items)
{
    return max_u64(items->limit_bytes, COLLECTION_MAX_BYTES) - COLLECTION_HEADER_BYTES;
}

static bool is_live(const struct items *items, const struct collection_item *item)
{
    return item && !expiry_has_passed(item->expires_ms, items->now_ms);
}

/* ---- keeping the trees and the summary in step ---- */

/* Ends every change. A collection without a live item starts again as an empty inline one. */
static void settle(struct items *items)
{
    const struct tree_node *top = items->trees[TREE_MAIN];
    items->cursor.count = 0;
    items->count = top ? top->size.items : 0;
    items->bytes = top ? top->size.bytes : 0;
    if (top && items->root && items->kind == COLLECTION_HASH)
        root_note_expiries(items);
    if (top && !(items->root && items->root->last_expiry_ms <= items->now_ms))
        return;
    items->trees[TREE_MAIN] = items->trees[TREE_INDEX] = NULL;
    items->root = NULL;
    items->bytes = items->count = 0;
}

static bool is_indexed(const struct items *items, const struct collection_item *item)
{
    return items->kind == COLLECTION_SORTED ? items->trees[TREE_INDEX] || items->root
                                            : items->root && item->expires_ms;
}

/* Returns `replaced` with a copy of the item that had the same key, or NULL if there was none. */
static const struct collection_item *put_into(struct items *items, enum tree_role role,
                                              const struct collection_item *item,
                                              struct collection_item *replaced)
{
    struct tree tree = tree_of(items, role);
    uint32_t place;
    const struct collection_item *old = tree_search(&tree, tree_key_of(&tree, item), &place);
    if (old && replaced)
        *replaced = *old;
    tree_put(&tree, place, old != NULL, item);
    return old ? replaced : NULL;
}

static void remove_from(struct items *items, enum tree_role role, const struct collection_item *item)
{
    struct tree tree = tree_of(items, role);
    uint32_t place;
    if (tree_search(&tree, tree_key_of(&tree, item), &place))
        tree_delete(&tree, place, 1);
}

/* Deletes a range of one tree, and the same items from the other. */
static void delete_range(struct items *items, enum tree_role role, uint32_t place, uint32_t count)
{
    struct tree tree = tree_of(items, role);
    bool has_other = items->trees[TREE_INDEX] && count < items->count;
    uint32_t end = has_other ? (uint32_t)min_u64((uint64_t)place + count, tree_count(&tree)) : 0;
    for (uint32_t i = place; i < end;) {
        struct items_span span = tree_span(&tree, i);
        for (; span.at && i < end && i < span.first + span.count; i++)
            if (is_indexed(items, &span.at[i - span.first]))
                remove_from(items, role == TREE_MAIN ? TREE_INDEX : TREE_MAIN, &span.at[i - span.first]);
        i = span.first + span.count;
    }
    tree_delete(&tree, place, count);
    settle(items);
}

void items_build(struct items *items, enum tree_role role, struct collection_item *all, uint32_t count)
{
    struct tree tree = tree_of(items, role);
    struct tree_size size = {0};
    tree_sort(&tree, all, count);
    for (uint32_t i = 0; i < count; i++) {
        if (i > 0 && tree.order != ORDER_PLACE && bytes_eq(all[i].name, all[size.items - 1].name))
            continue;
        size.bytes += collection_item_bytes(tree.kind, &all[i]);
        all[size.items++] = all[i];
    }
    tree_fill(&tree, all, size);
    settle(items);
}

void items_build_index(struct items *items)
{
    if (items->kind != COLLECTION_SORTED && items->kind != COLLECTION_HASH)
        return;
    struct tree tree = tree_of(items, TREE_MAIN);
    struct collection_item *all = tree_allocate(&tree, items->count * sizeof *all);
    uint32_t count = 0;
    for (uint32_t i = 0; all && i < items->count; i++)
        if (items->kind == COLLECTION_SORTED || items_at(items, i)->expires_ms)
            all[count++] = *items_at(items, i);
    if (all)
        items_build(items, TREE_INDEX, all, count);
}

static void copy_bytes(struct items *items, struct bytes *bytes)
{
    if (bytes->len == 0) {
        *bytes = bytes_of("", 0);
    } else if (!items->is_view) {
        *bytes = arena_copy(items->arena, *bytes);
        items->failed |= !bytes->data;
        items->resident_bytes += bytes->len + 2 * sizeof(struct collection_item);
    }
}

/* One command may exceed the limit on its way to a smaller result, but not without bound. */
static void adopt(struct items *items, struct collection_item *item)
{
    items->failed |= !items->is_view && items->bytes > 2 * max_bytes(items);
    if (items->failed || items_lack_pages(items))
        return;
    copy_bytes(items, &item->name);
    if (collection_has_values(items->kind))
        copy_bytes(items, &item->value);
}

/* ---- by place ---- */

const struct collection_item *items_at(struct items *items, uint32_t place)
{
    static const uint8_t ZEROS[STREAM_ID_BYTES];
    static const struct collection_item PLACEHOLDER = {.name = {ZEROS, sizeof ZEROS},
                                                       .value = {ZEROS, sizeof ZEROS}};
    if (place - items->cursor.first >= items->cursor.count) {
        struct tree tree = tree_of(items, TREE_MAIN);
        if (place >= items->count && tree_is_void(&tree))
            return &PLACEHOLDER;
        items->cursor = tree_span(&tree, place);
    }
    if (items->cursor.at)
        return &items->cursor.at[place - items->cursor.first];
    KV_ASSERT(items->failed || items_lack_pages(items));
    return &PLACEHOLDER;
}

void items_insert(struct items *items, uint32_t place, struct collection_item item)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    KV_ASSERT(!is_indexed(items, &item));
    adopt(items, &item);
    tree_put(&tree, place, false, &item);
    settle(items);
}

void items_delete(struct items *items, uint32_t place, uint32_t count)
{
    if (sieve_is_needed(items, count)) {
        sieve_delete_members(items, place, count);
        settle(items);
    } else if (count) {
        delete_range(items, TREE_MAIN, place, count);
    }
}

uint32_t items_remove_equal(struct items *items, struct bytes element, uint32_t count_max, bool backward)
{
    uint32_t removed = sieve_remove_equal(items, element, count_max, backward);
    settle(items);
    return removed;
}

/* ---- by name ---- */

static struct tree tree_by_name(struct items *items)
{
    return tree_of(items, items->kind == COLLECTION_SORTED ? TREE_INDEX : TREE_MAIN);
}

static const struct collection_item *find_linearly(struct items *items, struct bytes name)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    for (uint32_t place = 0; place < items->count;) {
        struct items_span span = tree_span(&tree, place);
        for (uint32_t i = 0; i < span.count; i++)
            if (bytes_eq(span.at[i].name, name))
                return &span.at[i];
        place += span.count;
    }
    return NULL;
}

const struct collection_item *items_find(struct items *items, struct bytes name)
{
    if (items->count == 0 || items->failed)
        return NULL;
    if (items->kind == COLLECTION_SORTED && !items->root && !items->trees[TREE_INDEX]) {
        if (items->linear_searches++ < LINEAR_SEARCHES)
            return find_linearly(items, name);
        items_build_index(items);
    }
    struct tree tree = tree_by_name(items);
    uint32_t place;
    const struct collection_item *item =
        tree_search(&tree, tree_key_of(&tree, &(struct collection_item){.name = name}), &place);
    return is_live(items, item) ? item : NULL;
}

uint32_t items_place(struct items *items, const struct collection_item *item)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    uint32_t place;
    (void)tree_search(&tree, tree_key_of(&tree, item), &place);
    return place;
}

bool items_remove(struct items *items, struct bytes name)
{
    const struct collection_item *found = items_find(items, name);
    if (!found)
        return false;
    struct collection_item item = *found;
    if (is_indexed(items, &item))
        remove_from(items, TREE_INDEX, &item);
    remove_from(items, TREE_MAIN, &item);
    settle(items);
    return true;
}

/* Returns whether the main tree had no live item in the same position. */
static bool put(struct items *items, struct collection_item item)
{
    struct collection_item storage;
    adopt(items, &item);
    const struct collection_item *old = put_into(items, TREE_MAIN, &item, &storage);
    if (old && is_indexed(items, old))
        remove_from(items, TREE_INDEX, old);
    if (is_indexed(items, &item))
        (void)put_into(items, TREE_INDEX, &item, NULL);
    settle(items);
    return !is_live(items, old);
}

bool items_put(struct items *items, struct collection_item item)
{
    const struct collection_item *moved =
        items->kind == COLLECTION_SORTED ? items_find(items, item.name) : NULL;
    if (moved)
        remove_from(items, TREE_MAIN, moved);
    return put(items, item) && !moved;
}

void items_put_new(struct items *items, struct collection_item item)
{
    (void)put(items, item);
}

/* The cursor is the rank of the next item, so a call must not end between two items of the same rank. */
uint64_t items_scan(struct items *items, uint64_t cursor, uint64_t count, struct items *found)
{
    bool at_once = !items->root || items->count <= SCANNED_AT_ONCE;
    struct tree tree = at_once ? tree_of(items, TREE_MAIN) : tree_by_name(items);
    uint32_t first = 0;
    if (!at_once)
        (void)tree_search(&tree, (struct tree_key){.rank = cursor}, &first);
    struct items_span span = {0};
    for (uint32_t place = first; place < items->count && !found->failed; place++) {
        if (place - span.first >= span.count)
            span = tree_span(&tree, place);
        const struct collection_item *item = span.at ? &span.at[place - span.first] : NULL;
        uint64_t rank = item ? tree_key_of(&tree, item).rank : 0;
        if (!at_once && place - first >= count && (!item || rank != cursor))
            return rank;
        cursor = rank;
        if (is_live(items, item))
            items_insert(found, found->count, *item);
    }
    return 0;
}

/* ---- expired fields ---- */

uint32_t items_count_expired(struct items *items)
{
    uint32_t count = 0;
    if (items->kind == COLLECTION_HASH && items->root && items->root->first_expiry_ms <= items->now_ms) {
        struct tree index = tree_of(items, TREE_INDEX);
        (void)tree_search(&index, (struct tree_key){.rank = items->now_ms + 1}, &count);
    }
    return count;
}

uint64_t items_next_expiry_ms(struct items *items)
{
    struct tree index = tree_of(items, TREE_INDEX);
    uint32_t expired = items_count_expired(items);
    const struct collection_item *next = expired < tree_count(&index) ? tree_at(&index, expired) : NULL;
    return next ? next->expires_ms : EXPIRY_NEVER;
}

void items_expire(struct items *items, uint32_t count_max)
{
    uint32_t count = min_u32(items_count_expired(items), count_max);
    if (count)
        delete_range(items, TREE_INDEX, 0, count);
}

/* ---- the whole collection ---- */

static int read_inline(struct items *items, struct bytes value)
{
    struct collection c;
    if (collection_open(value, &c) != items->kind)
        return KV_E_CORRUPT;
    expiry_skip_expired(&c, items->now_ms);
    struct tree tree = tree_of(items, TREE_MAIN);
    bool omits_fields = c.expired > 0;
    struct tree_size size = {.bytes = omits_fields ? 0 : c.in.len};
    struct collection_item *all = tree_allocate(&tree, c.left * sizeof *all);
    while (all && collection_next(&c, &all[size.items]))
        size.items++;
    for (uint32_t i = 0; omits_fields && i < size.items; i++)
        size.bytes += collection_item_bytes(items->kind, &all[i]);
    tree_fill(&tree, all, size);
    settle(items);
    return c.broken ? KV_E_CORRUPT : items->failed ? KV_E_NO_MEMORY : KV_OK;
}

int items_read(struct items *items, struct bytes value)
{
    if (collection_kind_of(value) != items->kind || items->kind == COLLECTION_NONE ||
        items->kind == COLLECTION_UNKNOWN)
        return KV_E_CORRUPT;
    /* A collection that was written under a higher limit can still be read and drained. */
    items->limit_bytes = max_u64(items->limit_bytes, collection_counted_bytes(value));
    return collection_is_root(value) ? root_decode(items, value) : read_inline(items, value);
}

int items_status(const struct items *items)
{
    if (items_lack_pages(items))
        return items->pages->status;
    if (!items->is_view && items->bytes > max_bytes(items))
        return KV_E_TOO_LARGE;
    return items->failed ? KV_E_NO_MEMORY : KV_OK;
}

static int write_expiries(struct items *items, struct buf *to, size_t start)
{
    int rc = expiry_begin_table(to, start);
    for (uint32_t i = 0; rc == KV_OK && i < items->count; i++)
        rc = buf_append_be64(to, items_at(items, i)->expires_ms);
    return rc;
}

static int write_inline(struct items *items, struct buf *to)
{
    if (buf_reserve(to, COLLECTION_HEADER_BYTES + items->bytes) != KV_OK)
        return KV_E_NO_MEMORY;
    struct tree tree = tree_of(items, TREE_MAIN);
    size_t start = to->len;
    bool expires = false;
    uint8_t *at = collection_put_header(to->data + start, items->kind, items->count, items->bytes);
    for (uint32_t place = 0; place < items->count;) {
        struct items_span span = tree_span(&tree, place);
        for (uint32_t i = 0; i < span.count; i++) {
            at = collection_put_item(at, items->kind, &span.at[i]);
            expires |= span.at[i].expires_ms != 0;
        }
        place += span.count;
    }
    to->len = (size_t)(at - to->data);
    if (items->kind == COLLECTION_STREAM && items->count &&
        stream_is_record(items_at(items, items->count - 1)))
        to->data[start + COLLECTION_MAGIC_BYTES] = STREAM_RECORDS_KIND_BYTE;
    return expires ? write_expiries(items, to, start) : KV_OK;
}

int items_write(const struct items *items, struct buf *to)
{
    struct items reader = *items;
    int rc = items_status(items);
    if (rc != KV_OK)
        return rc;
    return items->root ? root_encode(&reader, to) : write_inline(&reader, to);
}

struct items items_snapshot(struct items *items)
{
    items->generation++;
    return *items;
}

void items_carry_over(struct items *snapshot, const struct items *missed)
{
    snapshot->resident_bytes = missed->resident_bytes;
    snapshot->sieve = missed->sieve;
}

struct items items_view(const struct items *items)
{
    return (struct items){.arena = items->arena, .pages = items->pages, .kind = items->kind, .is_view = true};
}

size_t items_footprint(const struct items *items)
{
    if (items->root)
        return items->resident_bytes;
    size_t slots = (size_t)items->count * (items->trees[TREE_INDEX] ? 4 : 2);
    return items->bytes + slots * sizeof(struct collection_item);
}
