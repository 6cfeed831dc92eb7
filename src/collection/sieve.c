#include "collection/sieve.h"

#include "base/number.h"
#include "collection/root_format.h"
#include "collection/tree.h"
#include "kv_error.h"

#define LOADED_PAGES_MAX 1024U /* A removal may keep about so many pages in memory. */
#define WINDOW_PAGES_MAX 256U  /* One run asks for at most so many leaves. */

/* Adjacent items of one leaf. */
struct run {
    struct run *next;
    uint32_t place;
    bool is_whole_leaf;
    struct tree_size size;
};

struct sieve {
    uint32_t marked, searched; /* The cursors of the two kinds of scan. */
    uint32_t leaves, found;
    struct run *runs; /* The latest comes first. */
};

/* One run's pass over the leaves of a tree. Offsets count items in the direction of the scan. */
struct scan {
    struct tree tree;
    enum { SCAN_FORWARD, SCAN_BACKWARD, SCAN_MARKED } route;
    enum page_need need;
    uint32_t *cursor, end;
    uint32_t found_max;
    size_t ahead_bytes; /* What the scan has passed since its first miss. */
    void (*visit)(const struct scan *scan, const struct tree_node *leaf, uint32_t offset);
    struct tree_key low, high; /* The items to find, as keys of the main tree. */
};

static bool may_load(const struct tree *t, struct tree_size size)
{
    return size.bytes + (uint64_t)size.items * sizeof(struct collection_item) <=
           (uint64_t)LOADED_PAGES_MAX * t->page_bytes;
}

/* Returns NULL if the run is void. */
static struct sieve *resume(const struct tree *t)
{
    if (tree_is_void(t))
        return NULL;
    if (!t->owner->sieve && (t->owner->sieve = tree_allocate(t, sizeof(struct sieve))))
        *t->owner->sieve = (struct sieve){0};
    return t->owner->sieve;
}

/* ---- scanning ---- */

/* After a miss, a scan looks a few times as far as it has come, so it asks for pages in proportion to those that it needs. */
static bool goes_on(const struct scan *scan, uint32_t offset)
{
    const struct items *items = scan->tree.owner;
    uint64_t window_pages = min_u64(3 * (uint64_t)items->sieve->leaves + 1, WINDOW_PAGES_MAX);
    return offset < scan->end && items->sieve->found < scan->found_max && !items->failed &&
           scan->ahead_bytes < window_pages * scan->tree.page_bytes;
}

static void scan_leaf(struct scan *scan, const struct tree_node *leaf, uint32_t offset)
{
    scan->visit(scan, leaf, offset);
    if (tree_is_void(&scan->tree))
        return;
    *scan->cursor = offset + leaf->count;
    scan->tree.owner->sieve->leaves++;
}

static void scan_node(struct scan *scan, struct tree_node *node, uint32_t offset);

static void scan_child(struct scan *scan, struct tree_node *parent, uint32_t i, uint32_t offset)
{
    const struct tree *t = &scan->tree;
    struct arena scratch;
    arena_init(&scratch, t->owner->arena->limit_bytes);
    struct tree_node *child = parent->height == 1 && scan->need == PAGE_ONCE
                                  ? tree_peek(t, parent, i, &scratch)
                                  : tree_child(t, parent, i, PAGE_REQUIRED);
    if (child)
        scan_node(scan, child, offset);
    if (tree_is_void(t) && (!child || child->height == 0))
        scan->ahead_bytes += max_u64(parent->refs[i].size.bytes, t->page_bytes);
    arena_deinit(&scratch);
}

static void scan_node(struct scan *scan, struct tree_node *node, uint32_t offset)
{
    if (node->height == 0) {
        scan_leaf(scan, node, offset);
        return;
    }
    for (uint32_t step = 0; step < node->count && goes_on(scan, offset); step++) {
        uint32_t i = scan->route == SCAN_BACKWARD ? node->count - 1 - step : step;
        const struct tree_ref *ref = &node->refs[i];
        if (offset + ref->size.items > *scan->cursor && (scan->route != SCAN_MARKED || ref->is_marked))
            scan_child(scan, node, i, offset);
        offset += ref->size.items;
    }
}

/* Returns whether the scan is complete. */
static bool scan_tree(struct scan *scan)
{
    if (goes_on(scan, *scan->cursor))
        scan_node(scan, *scan->tree.top, 0);
    return !tree_is_void(&scan->tree);
}

static bool matches(const struct scan *scan, const struct collection_item *item)
{
    if (scan->tree.order == ORDER_PLACE)
        return bytes_eq(item->name, scan->low.name);
    struct tree_key key = tree_key_of(&(struct tree){.order = ORDER_SCORE}, item);
    return tree_key_cmp(scan->low, key) <= 0 && tree_key_cmp(key, scan->high) <= 0;
}

static void note_runs(const struct scan *scan, const struct tree_node *leaf, uint32_t offset)
{
    const struct tree *t = &scan->tree;
    struct sieve *sieve = t->owner->sieve;
    struct run *run = NULL;
    bool backward = scan->route == SCAN_BACKWARD;
    if (tree_is_void(t))
        return;
    for (uint32_t i = 0; i < leaf->count && sieve->found < scan->found_max; i++) {
        const struct collection_item *item = &leaf->items[backward ? leaf->count - 1 - i : i];
        if (!matches(scan, item)) {
            run = NULL;
            continue;
        }
        if (!run) {
            run = tree_allocate(t, sizeof *run);
            if (!run)
                return;
            *run = (struct run){.next = sieve->runs, .place = offset + i};
            sieve->runs = run;
        }
        if (backward)
            run->place = tree_count(t) - 1 - offset - i;
        run->size.bytes += collection_item_bytes(t->kind, item);
        run->is_whole_leaf = ++run->size.items == leaf->count;
        sieve->found++;
    }
}

/* ---- lists ---- */

uint32_t sieve_remove_equal(struct items *items, struct bytes element, uint32_t count_max, bool backward)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    struct sieve *sieve = items->count ? resume(&tree) : NULL;
    if (!sieve ||
        !scan_tree(&(struct scan){.tree = tree,
                                  .route = backward ? SCAN_BACKWARD : SCAN_FORWARD,
                                  .need = may_load(&tree, (*tree.top)->size) ? PAGE_REQUIRED : PAGE_ONCE,
                                  .cursor = &sieve->searched,
                                  .end = items->count,
                                  .found_max = count_max,
                                  .visit = note_runs,
                                  .low.name = element}))
        return 0;
    /* Only loaded leaves are merged. Otherwise a short list could be left with more pages than LRANGE may read. */
    for (const struct run *run = sieve->runs; run; run = run->next)
        if (!run->is_whole_leaf)
            (void)tree_span(&tree, run->place);
    if (tree_is_void(&tree))
        return 0;
    uint32_t removed = 0;
    for (const struct run *run = sieve->runs; run; run = run->next) {
        tree_delete(&tree, run->place - (backward ? removed : 0), run->size.items);
        removed += run->size.items;
    }
    items->sieve = NULL;
    return removed;
}

/* ---- sorted sets: a range of the main tree is dropped unread, but its members are scattered all over the index ---- */

bool sieve_is_needed(const struct items *items, uint32_t count)
{
    if (items->kind != COLLECTION_SORTED || !items->root || count >= items->count)
        return false;
    uint64_t pages_per_member = 1 + items->bytes / items->count / items->root->page_bytes;
    return count * pages_per_member > LOADED_PAGES_MAX;
}

static void mark_in_index(const struct scan *scan, const struct tree_node *leaf, uint32_t offset)
{
    struct tree index = tree_of(scan->tree.owner, TREE_INDEX);
    for (uint32_t i = 0; i < leaf->count && offset + i < scan->end; i++)
        if (offset + i >= *scan->cursor)
            tree_mark_path(&index, tree_key_of(&index, &leaf->items[i]));
}

/* The first scan marks the leaves of the index that have a member of the range, and the second searches those leaves. */
static void delete_from_index(const struct tree *tree, uint32_t place, uint32_t count)
{
    struct tree index = tree_of(tree->owner, TREE_INDEX);
    struct sieve *sieve = resume(tree);
    if (!sieve)
        return;
    sieve->marked = (uint32_t)max_u64(sieve->marked, place);
    struct scan marking = {.tree = *tree,
                           .need = PAGE_ONCE,
                           .cursor = &sieve->marked,
                           .end = place + count,
                           .found_max = count,
                           .visit = mark_in_index};
    struct scan search = {.tree = index,
                          .route = SCAN_MARKED,
                          .need = PAGE_ONCE,
                          .cursor = &sieve->searched,
                          .end = tree_count(&index),
                          .found_max = count,
                          .visit = note_runs,
                          .low = tree_key_of(tree, tree_at(tree, place)),
                          .high = tree_key_of(tree, tree_at(tree, place + count - 1))};
    if (!scan_tree(&marking) || !scan_tree(&search))
        return;
    if (sieve->found != count)
        tree_report(tree->owner, KV_E_CORRUPT);
    for (const struct run *run = sieve->runs; run; run = run->next)
        tree_delete_unread(&index, run->place, run->size);
    tree->owner->sieve = NULL;
}

static void rebuild_index(const struct tree *tree)
{
    uint32_t count = tree_count(tree);
    struct collection_item *all = tree_allocate(tree, count * sizeof *all);
    if (all && tree_gather(tree, all) == count)
        items_build(tree->owner, TREE_INDEX, all, count);
}

void sieve_delete_members(struct items *items, uint32_t place, uint32_t count)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    if (tree_is_void(&tree))
        return;
    const struct collection_item *first = tree_at(&tree, place), *last = tree_at(&tree, place + count - 1);
    if (!first || !last)
        return;
    size_t bytes = tree_bytes_before(&tree, place + count - 1) + collection_item_bytes(tree.kind, last) -
                   tree_bytes_before(&tree, place);
    struct tree_size kept = {items->count - count, items->bytes - bytes};
    bool rebuilds = kept.items <= count && may_load(&tree, kept);
    if (!rebuilds)
        delete_from_index(&tree, place, count);
    tree_delete(&tree, place, count);
    if (rebuilds && !tree_is_void(&tree))
        rebuild_index(&tree);
}
