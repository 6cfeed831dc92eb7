#include "base/assert.h"
#include "base/number.h"
#include "collection/tree.h"

/* A change copies the nodes on its path, so their entries are limited as well as their bytes. */
#define LEAF_ITEMS_MAX 128U
#define FANOUT_MAX     32U
#define FANOUT_MIN     4U
#define ENTRY_BYTES    32U /* A small page has one entry for so many bytes. */

/* How full a split leaves its first node, in eighths. A queue's pages end up nearly full, and yet a push and a pop in turn do
 * not create and drop a page each time. */
enum fill { FILL_FRONT = 1, FILL_MIDDLE = 4, FILL_BULK = 6, FILL_BACK = 7, FILL_WHOLE = 8 };

/* ---- memory ---- */

void *tree_allocate(const struct tree *t, size_t size)
{
    void *memory = t->owner->failed ? NULL : arena_alloc(t->owner->arena, size);
    t->owner->failed = !memory;
    return memory;
}

static size_t entry_size(uint32_t height)
{
    return height ? sizeof(struct tree_ref) : sizeof(struct collection_item);
}

struct tree_node *tree_new_node(const struct tree *t, uint32_t height, uint32_t room)
{
    struct tree_node *node = tree_allocate(t, sizeof *node + room * entry_size(height));
    if (node)
        *node = (struct tree_node){.height = height,
                                   .room = room,
                                   .generation = t->owner->generation,
                                   .entries = (uint8_t *)(node + 1)};
    return node;
}

/* Replaces `removed` entries at `at` by `added` others. */
static bool splice(const struct tree *t, struct tree_node *node, uint32_t at, uint32_t removed,
                   const void *entries, uint32_t added)
{
    size_t size = entry_size(node->height);
    uint32_t count = node->count - removed + added;
    if (count > node->room) {
        uint8_t *larger = tree_allocate(t, 2 * size * count);
        if (!larger)
            return false;
        node->entries = memcpy(larger, node->entries, node->count * size);
        node->room = 2 * count;
    }
    uint8_t *gap = node->entries + at * size;
    if (added != removed)
        memmove(gap + added * size, gap + removed * size, (node->count - at - removed) * size);
    if (added)
        memcpy(gap, entries, added * size);
    node->count = count;
    return true;
}

/* Makes a loaded node writable, by copying it if a snapshot has it too. */
static struct tree_node *own(const struct tree *t, struct tree_node **link)
{
    struct tree_node *node = *link;
    if (node->generation == t->owner->generation)
        return node;
    struct tree_node *copy = tree_new_node(t, node->height, node->count + 1);
    if (!copy || !splice(t, copy, 0, 0, node->entries, node->count))
        return NULL;
    copy->size = node->size;
    for (uint32_t i = 0; copy->height && i < copy->count; i++)
        copy->refs[i].patch_room = 0;
    return *link = copy;
}

static struct tree_node *own_child(const struct tree *t, struct tree_node *parent, uint32_t i,
                                   enum page_need need)
{
    return tree_child(t, parent, i, need) ? own(t, &parent->refs[i].node) : NULL;
}

/* ---- splits and merges ---- */

static uint32_t entries_max(const struct tree *t, uint32_t height)
{
    uint32_t entries = min_u32(t->page_bytes / ENTRY_BYTES, height ? FANOUT_MAX : LEAF_ITEMS_MAX);
    return entries < FANOUT_MIN ? FANOUT_MIN : entries;
}

/* Separators may take a quarter of an inner page. The rest is for the patches. */
static size_t weight_of(const struct tree *t, const struct tree_node *node, uint32_t i)
{
    return node->height ? 4 * node->refs[i].low.name.len : collection_item_bytes(t->kind, &node->items[i]);
}

static bool is_overfull(const struct tree *t, const struct tree_node *node)
{
    if (node->count > entries_max(t, node->height))
        return true;
    if (node->height == 0)
        return node->count > 1 && node->size.bytes > t->page_bytes;
    size_t weight = 0;
    for (uint32_t i = 1; t->owner->root && i < node->count; i++)
        weight += weight_of(t, node, i);
    return node->count >= FANOUT_MIN && weight > t->page_bytes;
}

/* Returns the shortest key that is above entry `i - 1` and not above entry `i`. */
static struct tree_key separator(const struct tree *t, const struct tree_node *node, uint32_t i)
{
    if (node->height)
        return node->refs[i].low;
    struct tree_key before = tree_key_of(t, &node->items[i - 1]), key = tree_key_of(t, &node->items[i]);
    if (t->order == ORDER_PLACE || before.rank != key.rank)
        return (struct tree_key){.rank = key.rank};
    size_t common = 0;
    while (common < before.name.len && common < key.name.len &&
           before.name.data[common] == key.name.data[common])
        common++;
    key.name.len = min_u64(common + 1, key.name.len);
    return key;
}

/* Returns the number of entries that a split keeps. An inner node keeps at least two, which bounds the height. */
static uint32_t measure_front(const struct tree *t, const struct tree_node *node, enum fill fill,
                              struct tree_size *size)
{
    uint32_t least = node->height ? 2 : 1, most = entries_max(t, node->height) * fill / FILL_WHOLE, count = 0;
    for (size_t total = 0; count + 1 < node->count; count++) {
        size_t weight = weight_of(t, node, count);
        total += weight;
        if (count >= least && (count >= most || total > (size_t)t->page_bytes / FILL_WHOLE * fill))
            break;
        size->items += node->height ? node->refs[count].size.items : 1;
        size->bytes += node->height ? node->refs[count].size.bytes : weight;
    }
    return count;
}

/* Cuts a writable child into as many nodes as it needs. They share its array, so the cost is linear even for a whole collection. */
static void split(const struct tree *t, struct tree_node *parent, uint32_t i, enum fill fill)
{
    for (; is_overfull(t, parent->refs[i].node); i++) {
        struct tree_node *node = parent->refs[i].node, *rest = tree_new_node(t, node->height, 0);
        struct tree_size front = {0};
        uint32_t kept = measure_front(t, node, fill, &front);
        struct tree_ref ref = {.size = {node->size.items - front.items, node->size.bytes - front.bytes},
                               .low = separator(t, node, kept),
                               .node = rest};
        if (!rest || !splice(t, parent, i + 1, 0, &ref, 1))
            return;
        rest->size = ref.size;
        rest->entries = node->entries + kept * entry_size(node->height);
        rest->count = node->count - kept;
        rest->room = node->room - kept;
        node->count = node->room = kept;
        node->size = parent->refs[i].size = front;
        tree_mark_dirty(&parent->refs[i]);
    }
}

/* Merges the children `i` and `i + 1` if they fit into one node, and if that needs no request. */
static bool merge(const struct tree *t, struct tree_node *parent, uint32_t i)
{
    struct tree_ref *refs = parent->refs + i;
    struct tree_size sum = {refs[0].size.items + refs[1].size.items, refs[0].size.bytes + refs[1].size.bytes};
    uint32_t most = entries_max(t, parent->height - 1) * FILL_BACK / FILL_WHOLE;
    if (parent->height == 1 &&
        (sum.items > most || sum.bytes > (size_t)t->page_bytes / FILL_WHOLE * FILL_BACK))
        return false;
    struct tree_node *left = own_child(t, parent, i, PAGE_OPTIONAL),
                     *right = own_child(t, parent, i + 1, PAGE_OPTIONAL);
    if (!left || !right || left->count + right->count > most)
        return false;
    if (right->height)
        right->refs[0].low = refs[1].low;
    if (!splice(t, left, left->count, 0, right->entries, right->count))
        return false;
    left->size = refs[0].size = sum;
    tree_mark_dirty(&refs[0]);
    return splice(t, parent, i + 1, 1, NULL, 0);
}

static bool merge_if_sparse(const struct tree *t, struct tree_node *parent, uint32_t i)
{
    const struct tree_node *node = parent->refs[i].node;
    if (node->count > entries_max(t, node->height) / 4 ||
        (node->height == 0 && node->size.bytes > t->page_bytes / 4))
        return false;
    return (i > 0 && merge(t, parent, i - 1)) || (i + 1 < parent->count && merge(t, parent, i));
}

bool tree_add_level(const struct tree *t)
{
    struct tree_node *old = *t->top, *top = tree_new_node(t, old->height + 1, 2);
    if (!top)
        return false;
    top->size = old->size;
    top->refs[top->count++] = (struct tree_ref){.size = old->size, .node = old};
    *t->top = top;
    return true;
}

static void adjust_height(const struct tree *t, enum fill fill)
{
    while (is_overfull(t, *t->top)) {
        if (!tree_add_level(t))
            return;
        split(t, *t->top, 0, fill);
    }
    while ((*t->top)->height && (*t->top)->count == 1 && tree_child(t, *t->top, 0, PAGE_OPTIONAL))
        *t->top = (*t->top)->refs[0].node;
}

void tree_fill(const struct tree *t, struct collection_item *items, struct tree_size size)
{
    struct tree_node *leaf = size.items ? tree_new_node(t, 0, 0) : NULL;
    *t->top = leaf;
    if (!leaf)
        return;
    leaf->size = size;
    leaf->items = items;
    leaf->count = leaf->room = size.items;
    adjust_height(t, FILL_BULK);
}

/* ---- edits ---- */

static void resize(const struct tree *t, struct tree_size *size, const struct tree_edit *edit)
{
    size->items += (edit->item != NULL) - edit->removed.items;
    size->bytes += (edit->item ? collection_item_bytes(t->kind, edit->item) : 0) - edit->removed.bytes;
}

/* Returns the child that gets an edit, and makes the place relative to it. A replay must choose the same child. */
static uint32_t route(const struct tree *t, const struct tree_node *node, struct tree_edit *edit)
{
    uint32_t i = 0;
    for (; i + 1 < node->count && edit->place >= node->refs[i].size.items; i++) {
        bool between = edit->place == node->refs[i].size.items && edit->removed.items == 0;
        if (between && tree_key_cmp(tree_key_of(t, edit->item), node->refs[i + 1].low) < 0)
            break;
        edit->place -= node->refs[i].size.items;
    }
    return i;
}

/* Shortens the edit to what the leaf has. */
static bool edit_leaf(const struct tree *t, struct tree_node *leaf, struct tree_edit *edit)
{
    edit->removed = (struct tree_size){min_u32(edit->removed.items, leaf->count - edit->place), 0};
    for (uint32_t i = 0; i < edit->removed.items; i++)
        edit->removed.bytes += collection_item_bytes(t->kind, &leaf->items[edit->place + i]);
    if (!splice(t, leaf, edit->place, edit->removed.items, edit->item, edit->item != NULL))
        return false;
    resize(t, &leaf->size, edit);
    return true;
}

static bool fits(const struct tree_edit *edit, uint32_t items)
{
    return edit->place <= items && edit->removed.items <= items - edit->place &&
           (edit->item || (edit->removed.items > 0 && edit->removed.items < items));
}

bool tree_replay(const struct tree *t, struct tree_node *node, struct tree_edit edit)
{
    if (!fits(&edit, node->size.items) || node->size.items == UINT32_MAX)
        return false;
    if (node->height == 0)
        return edit_leaf(t, node, &edit);
    struct tree_ref *ref = &node->refs[route(t, node, &edit)];
    if (!ref->id || !fits(&edit, ref->size.items))
        return false;
    tree_extend_patch(t, ref, &edit);
    resize(t, &ref->size, &edit);
    resize(t, &node->size, &edit);
    return !t->owner->failed;
}

enum outcome {
    EDIT_DROPPED,
    EDIT_REPLAYABLE, /* tree_replay would have the same effect on the node. */
    EDIT_RESHAPED,
};

/* Applies an edit below a writable node. A removal ends with the first leaf or subtree, and `removed` says how far it got. */
static enum outcome apply(const struct tree *t, struct tree_node *node, struct tree_edit *edit,
                          enum fill fill)
{
    if (node->height == 0)
        return edit_leaf(t, node, edit) ? EDIT_REPLAYABLE : EDIT_DROPPED;
    struct tree_edit inner = *edit;
    uint32_t i = route(t, node, &inner);
    struct tree_ref *ref = &node->refs[i];
    if (!edit->item && inner.place == 0 && edit->removed.items >= ref->size.items) {
        edit->removed = ref->size;
        resize(t, &node->size, edit);
        (void)splice(t, node, i, 1, NULL, 0);
        return EDIT_RESHAPED;
    }
    if (edit->removed.bytes && node->height == 1 && ref->id && !ref->node)
        return tree_replay(t, node, *edit) ? EDIT_REPLAYABLE : EDIT_DROPPED;
    struct tree_node *child = own_child(t, node, i, PAGE_REQUIRED);
    enum outcome outcome = child ? apply(t, child, &inner, fill) : EDIT_DROPPED;
    if (outcome == EDIT_DROPPED)
        return outcome;
    edit->removed = inner.removed;
    resize(t, &node->size, edit);
    ref->size = child->size;
    size_t added = edit->item ? collection_item_bytes(t->kind, edit->item) : 0;
    if (ref->id && outcome == EDIT_REPLAYABLE && ref->patch.len + added <= t->page_bytes)
        tree_extend_patch(t, ref, &inner);
    else
        tree_mark_dirty(ref);
    /* The nodes at the ends of a queue are not merged, because they will soon be empty. */
    if (edit->item)
        split(t, node, i, fill);
    else if (fill == FILL_MIDDLE && merge_if_sparse(t, node, i))
        return EDIT_RESHAPED;
    return node->refs[i].id ? EDIT_REPLAYABLE : EDIT_RESHAPED;
}

static bool edit_tree(const struct tree *t, struct tree_edit *edit)
{
    if (tree_is_void(t))
        return false;
    uint32_t end = edit->place + edit->removed.items;
    KV_ASSERT(end <= tree_count(t));
    enum fill fill = end == tree_count(t) ? FILL_BACK : edit->place == 0 ? FILL_FRONT : FILL_MIDDLE;
    if (!*t->top)
        *t->top = tree_new_node(t, 0, FANOUT_MIN);
    struct tree_node *top = *t->top ? own(t, t->top) : NULL;
    if (!top || apply(t, top, edit, fill) == EDIT_DROPPED)
        return false;
    adjust_height(t, fill);
    return true;
}

void tree_put(const struct tree *t, uint32_t place, bool replaces, const struct collection_item *item)
{
    (void)edit_tree(t, &(struct tree_edit){.place = place, .removed.items = replaces, .item = item});
}

void tree_delete_unread(const struct tree *t, uint32_t place, struct tree_size size)
{
    (void)edit_tree(t, &(struct tree_edit){.place = place, .removed = size});
}

void tree_delete(const struct tree *t, uint32_t place, uint32_t count)
{
    if (count == tree_count(t) && !tree_is_void(t)) {
        *t->top = NULL;
        return;
    }
    while (count) {
        struct tree_edit edit = {.place = place, .removed.items = count};
        if (!edit_tree(t, &edit))
            return;
        count -= edit.removed.items;
    }
}
