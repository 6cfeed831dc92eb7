/* A page is one node. Numbers are LEB128 varints, and strings and items are those of model/collection/collection.h:
 *
 *     node        height, count, and then that many items or references
 *     item        as in an inline collection; in a hash, the field's expiry follows
 *     reference   items, bytes, the separator's rank and name, and then
 *                     1, the page's id, and the patch as a block; or
 *                     0, and the dirty node as a block, which only a draft has
 *     patch       edits, the oldest first
 *     edit        place, 2 * removed items + added items, the removed bytes if any, the added item if any
 *     block       a length of four bytes, big-endian, and that many bytes
 */
#include "base/assert.h"
#include "base/number.h"
#include "collection/root_format.h"
#include "collection/tree.h"
#include "kv_error.h"

#define NUMBER_MAX_BYTES ((size_t)10)
#define LENGTH_BYTES     4U
#define HEIGHT_MAX       64U
#define SPARE_ENTRIES    8U /* A patch usually adds a few items to a leaf. */

/* The patches in one node may take so many eighths of a page. Every change rewrites the root, which can have two trees. */
#define TOP_PATCH_EIGHTHS   3U
#define INNER_PATCH_EIGHTHS 6U

/* A large removal lengthens the patches of all leaves a little. To bound its memory, a flush that has rewritten so many leaves
 * allows the patches of further leaves a larger share. */
#define EAGER_LEAVES       1024U
#define LAZY_PATCH_EIGHTHS 16U

/* ---- reading ---- */

static bool take_number(struct bytes *in, uint64_t *out)
{
    *out = 0;
    for (size_t i = 0; i < in->len && i < NUMBER_MAX_BYTES; i++) {
        *out |= (uint64_t)(in->data[i] & 0x7f) << (7 * i);
        if (in->data[i] < 0x80) {
            *in = bytes_of(in->data + i + 1, in->len - i - 1);
            return true;
        }
    }
    return false;
}

static bool take_u32(struct bytes *in, uint32_t *out)
{
    uint64_t number;
    bool ok = take_number(in, &number) && number <= UINT32_MAX;
    *out = (uint32_t)number;
    return ok;
}

static bool take_block(struct bytes *in, struct bytes *out)
{
    uint32_t len;
    return bytes_take_be32(in, &len) == KV_OK && bytes_take(in, len, out) == KV_OK;
}

static bool take_item(const struct tree *t, struct bytes *in, struct collection_item *out)
{
    return collection_take_item(in, t->kind, out) &&
           (t->owner->kind != COLLECTION_HASH || take_number(in, &out->expires_ms));
}

static bool take_ref(struct bytes *in, struct tree_ref *out)
{
    uint32_t bytes, has_page;
    struct bytes id;
    *out = (struct tree_ref){0};
    if (!take_u32(in, &out->size.items) || !take_u32(in, &bytes) || !take_number(in, &out->low.rank) ||
        !collection_take_string(in, &out->low.name) || !take_u32(in, &has_page) ||
        bytes_take(in, has_page ? PAGE_ID_BYTES : 0, &id) != KV_OK)
        return false;
    out->size.bytes = bytes;
    out->id = has_page ? (const struct page_id *)id.data : NULL;
    return take_block(in, &out->patch) && out->size.items > 0;
}

static bool take_head(struct bytes *in, uint32_t *height, uint32_t *count)
{
    return take_u32(in, height) && *height < HEIGHT_MAX && take_u32(in, count) && *count > 0 &&
           *count <= in->len;
}

static struct tree_node *decode(const struct tree *t, struct bytes in)
{
    uint32_t height, count;
    if (!take_head(&in, &height, &count))
        return NULL;
    struct tree_node *node = tree_new_node(t, height, count + (height ? 0 : SPARE_ENTRIES));
    if (!node)
        return NULL;
    uint64_t items = 0;
    for (uint32_t i = 0; i < count; i++) {
        if (height ? !take_ref(&in, &node->refs[i]) : !take_item(t, &in, &node->items[i]))
            return NULL;
        items += height ? node->refs[i].size.items : 1;
        node->size.bytes +=
            height ? node->refs[i].size.bytes : collection_item_bytes(t->kind, &node->items[i]);
    }
    node->count = count;
    node->size.items = (uint32_t)items;
    return in.len == 0 && items <= node->size.bytes && node->size.bytes <= UINT32_MAX ? node : NULL;
}

static bool apply_patch(const struct tree *t, struct tree_node *node, struct bytes in)
{
    while (in.len) {
        struct collection_item item;
        uint32_t place, counts, bytes = 0;
        if (!take_u32(&in, &place) || !take_u32(&in, &counts) || (counts / 2 && !take_u32(&in, &bytes)) ||
            (counts % 2 && !take_item(t, &in, &item)) ||
            !tree_replay(t, node, (struct tree_edit){place, {counts / 2, bytes}, counts % 2 ? &item : NULL}))
            return false;
    }
    return true;
}

void tree_report(struct items *items, int status)
{
    if (!items->pages)
        items->failed = true;
    else if (items->pages->status == KV_OK || items->pages->status == KV_E_AGAIN)
        items->pages->status = status;
}

static void report_miss(struct items *items, struct tree_ref *ref, bool is_leaf)
{
    tree_report(items, KV_E_AGAIN);
    if (items->pages && is_leaf && !ref->was_missed)
        items->pages->missed_bytes += ref->size.bytes;
    ref->was_missed = true;
}

/* A snapshot that shares the parent gets the child too, so a rerun does not load it again. */
struct tree_node *tree_child(const struct tree *t, struct tree_node *parent, uint32_t i, enum page_need need)
{
    struct tree_ref *ref = &parent->refs[i];
    struct items *items = t->owner;
    if (ref->node || items->failed)
        return ref->node;
    size_t used_before = items->arena->used_bytes;
    struct bytes page = ref->id ? (struct bytes){0} : ref->patch;
    if (ref->id && items->pages)
        page = items->pages->find(items->pages, items->root->key, ref->id, need, items->arena);
    if (ref->id && page.len == 0) {
        if (need != PAGE_OPTIONAL)
            report_miss(items, ref, parent->height == 1);
        return NULL;
    }
    struct tree_node *node = decode(t, page);
    if (!node || node->height + 1 != parent->height || (ref->id && !apply_patch(t, node, ref->patch)) ||
        node->size.items != ref->size.items || node->size.bytes != ref->size.bytes) {
        tree_report(items, items->failed ? KV_E_NO_MEMORY : KV_E_CORRUPT);
        return NULL;
    }
    node->generation = parent->generation;
    items->resident_bytes += items->arena->used_bytes - used_before;
    return ref->node = node;
}

struct tree_node *tree_peek(const struct tree *t, const struct tree_node *parent, uint32_t i,
                            struct arena *scratch)
{
    struct items owner = *t->owner;
    struct tree aside = *t;
    struct tree_ref ref = parent->refs[i];
    owner.arena = scratch;
    aside.owner = &owner;
    struct tree_node *child =
        tree_child(&aside, &(struct tree_node){.height = parent->height, .refs = &ref}, 0, PAGE_ONCE);
    t->owner->failed = owner.failed;
    return child;
}

bool tree_decode(const struct tree *t, struct bytes *in)
{
    struct bytes block;
    if (!take_block(in, &block))
        return false;
    *t->top = decode(t, block);
    return *t->top || block.len == 0;
}

static int each_child(struct bytes in, uint32_t parent_height, page_child_fn visit, void *arg)
{
    uint32_t height = 0, count = 0;
    int rc = take_head(&in, &height, &count) && height < parent_height ? KV_OK : KV_E_CORRUPT;
    for (uint32_t i = 0; rc == KV_OK && height && i < count; i++) {
        struct tree_ref ref;
        if (!take_ref(&in, &ref))
            return KV_E_CORRUPT;
        rc = ref.id ? visit(ref.id, height == 1, arg) : each_child(ref.patch, height, visit, arg);
    }
    return rc;
}

int page_each_child(struct bytes page, page_child_fn visit, void *arg)
{
    return each_child(page, HEIGHT_MAX, visit, arg);
}

int tree_each_child(struct bytes *in, page_child_fn visit, void *arg)
{
    struct bytes block;
    if (!take_block(in, &block))
        return KV_E_CORRUPT;
    return block.len ? page_each_child(block, visit, arg) : KV_OK;
}

/* ---- writing ---- */

static uint8_t *put_number(uint8_t *to, uint64_t number)
{
    for (; number >= 0x80; number >>= 7)
        *to++ = (uint8_t)(number | 0x80);
    *to++ = (uint8_t)number;
    return to;
}

static uint8_t *put_item(const struct tree *t, uint8_t *to, const struct collection_item *item)
{
    to = collection_put_item(to, t->kind, item);
    return t->owner->kind == COLLECTION_HASH ? put_number(to, item->expires_ms) : to;
}

void tree_extend_patch(const struct tree *t, struct tree_ref *ref, const struct tree_edit *edit)
{
    size_t most = 4 * NUMBER_MAX_BYTES + (edit->item ? collection_item_bytes(t->kind, edit->item) : 0);
    if (ref->patch_room < most) {
        size_t room = 2 * most + ref->patch.len / 2;
        uint8_t *larger = tree_allocate(t, ref->patch.len + room);
        if (!larger)
            return;
        ref->patch_end = bytes_put(larger, ref->patch);
        ref->patch.data = larger;
        ref->patch_room = room;
    }
    uint8_t *at = put_number(ref->patch_end, edit->place);
    at = put_number(at, 2 * (uint64_t)edit->removed.items + (edit->item != NULL));
    if (edit->removed.items)
        at = put_number(at, edit->removed.bytes);
    if (edit->item)
        at = put_item(t, at, edit->item);
    ref->patch.len += (size_t)(at - ref->patch_end);
    ref->patch_room -= (size_t)(at - ref->patch_end);
    ref->patch_end = at;
}

void tree_mark_dirty(struct tree_ref *ref)
{
    KV_ASSERT(ref->node);
    *ref = (struct tree_ref){.size = ref->size, .low = ref->low, .node = ref->node};
}

static bool encode(const struct tree *t, const struct tree_node *node, struct buf *to);

/* The block contains `node`, or else `bytes`. */
static bool append_block(const struct tree *t, const struct tree_node *node, struct bytes bytes,
                         struct buf *to)
{
    size_t start = to->len;
    if (buf_append_be32(to, 0) != KV_OK || (node ? !encode(t, node, to) : buf_append(to, bytes) != KV_OK))
        return false;
    be32_put(to->data + start, (uint32_t)(to->len - start - LENGTH_BYTES));
    return true;
}

static bool append_ref(const struct tree *t, const struct tree_ref *ref, struct tree_key low, struct buf *to)
{
    uint8_t numbers[3 * NUMBER_MAX_BYTES];
    uint8_t *end = put_number(put_number(put_number(numbers, ref->size.items), ref->size.bytes), low.rank);
    return buf_append(to, bytes_of(numbers, (size_t)(end - numbers))) == KV_OK &&
           collection_append_string(to, low.name) == KV_OK && buf_append_byte(to, ref->id != NULL) == KV_OK &&
           buf_append(to, bytes_of(ref->id, ref->id ? PAGE_ID_BYTES : 0)) == KV_OK &&
           append_block(t, ref->id ? NULL : ref->node, ref->patch, to);
}

static bool encode(const struct tree *t, const struct tree_node *node, struct buf *to)
{
    if (buf_reserve(to, (2 + node->count) * NUMBER_MAX_BYTES + (node->height ? 0 : node->size.bytes)) !=
        KV_OK)
        return false;
    uint8_t *at = put_number(put_number(to->data + to->len, node->height), node->count);
    for (uint32_t i = 0; node->height == 0 && i < node->count; i++)
        at = put_item(t, at, &node->items[i]);
    to->len = (size_t)(at - to->data);
    for (uint32_t i = 0; node->height && i < node->count; i++)
        if (!append_ref(t, &node->refs[i], i ? node->refs[i].low : (struct tree_key){0}, to))
            return false;
    return true;
}

int tree_encode(const struct tree *t, struct buf *to)
{
    return append_block(t, *t->top, (struct bytes){0}, to) ? KV_OK : KV_E_NO_MEMORY;
}

/* ---- flushing ---- */

/* Returns the child with the longest patch if the patches of an inner node exceed their share, and otherwise `count`. */
static uint32_t child_to_flush(const struct tree *t, const struct tree_node *node, size_t eighths)
{
    size_t total = 0, longest = 0;
    uint32_t chosen = 0;
    for (uint32_t i = 0; i < node->count; i++) {
        size_t len = node->refs[i].id ? node->refs[i].patch.len : 0;
        total += len;
        if (len > longest) {
            longest = len;
            chosen = i;
        }
    }
    return total > t->page_bytes / 8 * eighths ? chosen : node->count;
}

/* An item that fits into a value need not fit twice, so a root with two trees keeps a large item in pages. */
static bool is_too_large_for_root(const struct tree *t)
{
    const struct tree_node *top = *t->top;
    return top && top->height == 0 && top->size.bytes > t->page_bytes && t->owner->trees[TREE_INDEX];
}

bool tree_needs_flush(const struct tree *t)
{
    const struct tree_node *top = *t->top;
    if (!top || top->height == 0)
        return is_too_large_for_root(t);
    for (uint32_t i = 0; i < top->count; i++)
        if (!top->refs[i].id)
            return true;
    return child_to_flush(t, top, TOP_PATCH_EIGHTHS) < top->count;
}

static void plan_flush(const struct tree *t, struct tree_node *node, uint32_t *leaves)
{
    if (!node || node->height == 0)
        return;
    bool is_lazy = node->height == 1 && *leaves >= EAGER_LEAVES;
    size_t eighths = node == *t->top ? TOP_PATCH_EIGHTHS : is_lazy ? LAZY_PATCH_EIGHTHS : INNER_PATCH_EIGHTHS;
    for (uint32_t i; (i = child_to_flush(t, node, eighths)) < node->count;) {
        *leaves += node->height == 1;
        if (tree_child(t, node, i, PAGE_REQUIRED))
            tree_mark_dirty(&node->refs[i]);
        else /* The plan is void, and only looks for further misses. */
            node->refs[i].patch.len = 0;
    }
    for (uint32_t i = 0; i < node->count; i++)
        if (!node->refs[i].id)
            plan_flush(t, tree_child(t, node, i, PAGE_REQUIRED), leaves);
}

void tree_plan_flush(const struct tree *t)
{
    uint32_t leaves = 0;
    if (is_too_large_for_root(t))
        (void)tree_add_level(t);
    plan_flush(t, *t->top, &leaves);
}

static int flush_children(const struct tree *t, struct tree_node *node, struct page_sink *sink,
                          struct buf *page)
{
    for (uint32_t i = 0; node->height && i < node->count; i++) {
        struct tree_ref *ref = &node->refs[i];
        if (ref->id)
            continue;
        struct page_id *id = tree_allocate(t, sizeof *id);
        int rc = id ? flush_children(t, ref->node, sink, page) : KV_E_NO_MEMORY;
        buf_clear(page);
        if (rc == KV_OK)
            rc = encode(t, ref->node, page) ? sink->put(sink, buf_bytes(page), id) : KV_E_NO_MEMORY;
        if (rc != KV_OK)
            return rc;
        *ref = (struct tree_ref){.size = ref->size, .low = ref->low, .id = id};
    }
    return KV_OK;
}

int tree_flush(const struct tree *t, struct page_sink *sink)
{
    KV_ASSERT(!tree_is_void(t));
    struct buf page = {0};
    int rc = *t->top ? flush_children(t, *t->top, sink, &page) : KV_OK;
    buf_deinit(&page);
    return rc;
}
