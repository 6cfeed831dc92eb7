#include "collection/tree.h"

#include <stdlib.h>

#include "base/assert.h"
#include "base/hash.h"
#include "base/number.h"
#include "collection/root_format.h"

#define SIGN_BIT  (UINT64_C(1) << 63)
#define HASH_BITS 52U /* A hash is also a cursor, which some clients keep in a double. */

struct tree tree_of(struct items *items, enum tree_role role)
{
    struct tree t = {.owner = items,
                     .top = &items->trees[role],
                     .order = items->root && items->kind != COLLECTION_STREAM ? ORDER_HASH : ORDER_NAME,
                     .kind = items->kind,
                     .page_bytes = items->root ? items->root->page_bytes : UINT32_MAX};
    if (items->kind == COLLECTION_LIST) {
        t.order = ORDER_PLACE;
    } else if (items->kind == COLLECTION_SORTED && role == TREE_MAIN) {
        t.order = ORDER_SCORE;
    } else if (items->kind == COLLECTION_HASH && role == TREE_INDEX) {
        t.order = ORDER_EXPIRY;
        t.kind = COLLECTION_SET;
    }
    return t;
}

static uint64_t rank_of_score(double score)
{
    uint64_t bits;
    memcpy(&bits, &score, sizeof bits);
    return bits > SIGN_BIT ? ~bits : bits | SIGN_BIT; /* Both zeros have the same rank. */
}

/* The hash needs no secret seed, because names that collide are still searched by bisection. */
static inline struct tree_key key_of(enum tree_order order, const struct collection_item *item)
{
    struct tree_key key = {0, item->name};
    if (order == ORDER_HASH)
        key.rank = hash64(item->name) >> (64 - HASH_BITS);
    else if (order == ORDER_SCORE)
        key.rank = rank_of_score(item->score);
    else if (order == ORDER_EXPIRY)
        key.rank = item->expires_ms;
    return key;
}

struct tree_key tree_key_of(const struct tree *t, const struct collection_item *item)
{
    return key_of(t->order, item);
}

int tree_key_cmp(struct tree_key a, struct tree_key b)
{
    return a.rank == b.rank ? bytes_cmp(a.name, b.name) : u64_cmp(a.rank, b.rank);
}

/* Sorting these instead of the items hashes each name only once. */
struct ranked {
    uint64_t rank;
    const struct collection_item *item;
};

static int compare_ranked(const void *left, const void *right)
{
    const struct ranked *a = left, *b = right;
    return a->rank == b->rank ? bytes_cmp(a->item->name, b->item->name) : u64_cmp(a->rank, b->rank);
}

/* Moves the items to their places, along one cycle of the permutation after another. */
static void permute(struct collection_item *items, struct ranked *order, uint32_t count)
{
    for (uint32_t first = 0; first < count; first++) {
        struct collection_item displaced = items[first];
        for (size_t to = first, from; order[to].item; to = from) {
            from = (size_t)(order[to].item - items);
            items[to] = from == first ? displaced : items[from];
            order[to].item = NULL;
        }
    }
}

static size_t common_prefix_bytes(const struct collection_item *items, uint32_t count)
{
    size_t common = items[0].name.len;
    for (uint32_t i = 1; i < count && common > 0; i++) {
        size_t same = 0, most = min_u64(common, items[i].name.len);
        while (same < most && items[i].name.data[same] == items[0].name.data[same])
            same++;
        common = same;
    }
    return common;
}

/* The first bytes in which names differ decide most comparisons, which then need not fetch the names from all over the memory. */
static uint64_t rank_of_name(struct bytes name, size_t common_bytes)
{
    uint64_t rank = 0;
    for (size_t at = common_bytes; at < common_bytes + sizeof rank; at++)
        rank = rank << 8 | (at < name.len ? name.data[at] : 0);
    return rank;
}

void tree_sort(const struct tree *t, struct collection_item *items, uint32_t count)
{
    if (t->order == ORDER_PLACE || count < 2)
        return;
    struct ranked *order = malloc(count * sizeof *order);
    t->owner->failed |= !order;
    if (!order)
        return;
    size_t common_bytes = t->order == ORDER_NAME ? common_prefix_bytes(items, count) : 0;
    for (uint32_t i = 0; i < count; i++)
        order[i] = (struct ranked){t->order == ORDER_NAME ? rank_of_name(items[i].name, common_bytes)
                                                          : key_of(t->order, &items[i]).rank,
                                   &items[i]};
    qsort(order, count, sizeof *order, compare_ranked);
    permute(items, order, count);
    free(order);
}

struct items_span tree_span(const struct tree *t, uint32_t place)
{
    struct items_span span = {.count = tree_count(t)};
    KV_ASSERT(place < span.count);
    struct tree_node *node = *t->top;
    while (node && node->height) {
        uint32_t i = 0;
        while (place - span.first >= node->refs[i].size.items)
            span.first += node->refs[i++].size.items;
        span.count = node->refs[i].size.items;
        node = tree_child(t, node, i, PAGE_REQUIRED);
    }
    span.at = node ? node->items : NULL;
    return span;
}

const struct collection_item *tree_at(const struct tree *t, uint32_t place)
{
    struct items_span span = tree_span(t, place);
    return span.at ? &span.at[place - span.first] : NULL;
}

static uint32_t child_for(const struct tree_node *node, struct tree_key key)
{
    uint32_t low = 1, high = node->count;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        if (tree_key_cmp(node->refs[middle].low, key) <= 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low - 1;
}

const struct collection_item *tree_search(const struct tree *t, struct tree_key key, uint32_t *place)
{
    struct tree_node *node = *t->top;
    uint32_t first = 0;
    while (node && node->height) {
        uint32_t child = child_for(node, key);
        for (uint32_t i = 0; i < child; i++)
            first += node->refs[i].size.items;
        node = tree_child(t, node, child, PAGE_REQUIRED);
    }
    uint32_t low = 0, high = node ? node->count : 0;
    while (low < high) {
        uint32_t middle = (low + high) / 2;
        int order = tree_key_cmp(key_of(t->order, &node->items[middle]), key);
        if (order == 0) {
            *place = first + middle;
            return &node->items[middle];
        }
        if (order < 0)
            low = middle + 1;
        else
            high = middle;
    }
    *place = first + low;
    return NULL;
}

void tree_mark_path(const struct tree *t, struct tree_key key)
{
    for (struct tree_node *node = *t->top; node && node->height;) {
        uint32_t child = child_for(node, key);
        node->refs[child].is_marked = true;
        node = node->height > 1 ? tree_child(t, node, child, PAGE_REQUIRED) : NULL;
    }
}

size_t tree_bytes_before(const struct tree *t, uint32_t place)
{
    const struct tree_node *node = *t->top;
    size_t bytes = 0;
    while (node->height) {
        const struct tree_ref *ref = node->refs;
        for (; place >= ref->size.items; ref++) {
            place -= ref->size.items;
            bytes += ref->size.bytes;
        }
        node = ref->node;
    }
    for (uint32_t i = 0; i < place; i++)
        bytes += collection_item_bytes(t->kind, &node->items[i]);
    return bytes;
}

uint32_t tree_gather(const struct tree *t, struct collection_item *out)
{
    uint32_t count = 0;
    for (uint32_t place = 0; place < tree_count(t);) {
        struct items_span span = tree_span(t, place);
        if (span.at) {
            memcpy(out + count, span.at, span.count * sizeof *out);
            count += span.count;
        }
        place += span.count;
    }
    return count;
}
