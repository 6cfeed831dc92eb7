#include "collection/root.h"

#include "base/assert.h"
#include "collection/root_format.h"
#include "collection/tree.h"
#include "kv_error.h"
#include "model/collection/expiry.h"
#include "model/collection/stream.h"

#define PAGE_BYTES_AT EXPIRY_ROOT_END
#define DRAFT_AT      (PAGE_BYTES_AT + 4U)
#define KEY_AT        (DRAFT_AT + 1U)

/* ---- the format ---- */

bool root_parse(struct bytes value, struct root_header *out)
{
    if (!collection_is_root(value) || value.len < KEY_AT || collection_kind_of(value) == COLLECTION_UNKNOWN)
        return false;
    *out = (struct root_header){.first_expiry_ms = be64_get(value.data + EXPIRY_ROOT_FIRST_AT),
                                .last_expiry_ms = be64_get(value.data + EXPIRY_ROOT_LAST_AT),
                                .page_bytes = be32_get(value.data + PAGE_BYTES_AT),
                                .is_draft = value.data[DRAFT_AT],
                                .trees = bytes_of(value.data + KEY_AT, value.len - KEY_AT)};
    return collection_take_string(&out->trees, &out->key) && out->key.len &&
           out->page_bytes >= PAGE_MIN_BYTES;
}

/* A snapshot may share the old header, so a header is never changed in place. */
static void set_header(struct items *items, struct root_header header)
{
    struct root_header *copy = arena_alloc(items->arena, sizeof *copy);
    items->failed |= !copy;
    if (copy) {
        *copy = header;
        items->root = copy;
    }
}

int root_decode(struct items *items, struct bytes value)
{
    struct root_header header;
    if (!root_parse(value, &header))
        return KV_E_CORRUPT;
    if (header.last_expiry_ms <= items->now_ms)
        return KV_OK;
    set_header(items, header);
    struct tree tree = tree_of(items, TREE_MAIN), index = tree_of(items, TREE_INDEX);
    if (!tree_decode(&tree, &header.trees) || !tree_decode(&index, &header.trees) || !*tree.top)
        return items->failed ? KV_E_NO_MEMORY : KV_E_CORRUPT;
    items->count = tree_count(&tree);
    items->bytes = (*tree.top)->size.bytes;
    items->resident_bytes = value.len;
    uint32_t indexed = tree_count(&index);
    bool index_fits = items->kind == COLLECTION_HASH
                          ? indexed <= items->count
                          : indexed == (items->kind == COLLECTION_SORTED ? items->count : 0);
    bool header_fits = items->count == collection_count(value) &&
                       COLLECTION_HEADER_BYTES + items->bytes == collection_counted_bytes(value);
    return index_fits && header_fits ? KV_OK : KV_E_CORRUPT;
}

static int append_head(struct buf *to, const uint8_t *head, struct bytes key)
{
    int rc = buf_append(to, bytes_of(head, KEY_AT));
    return rc == KV_OK ? collection_append_string(to, key) : rc;
}

int root_encode(struct items *items, struct buf *to)
{
    struct tree tree = tree_of(items, TREE_MAIN), index = tree_of(items, TREE_INDEX);
    uint8_t head[KEY_AT];
    be64_put(collection_put_header(head, items->kind, items->count, items->bytes), EXPIRY_OF_ROW);
    head[COLLECTION_MAGIC_BYTES] |= COLLECTION_ROOT_BIT;
    be64_put(head + EXPIRY_ROOT_FIRST_AT, items->root->first_expiry_ms);
    be64_put(head + EXPIRY_ROOT_LAST_AT, items->root->last_expiry_ms);
    be32_put(head + PAGE_BYTES_AT, items->root->page_bytes);
    head[DRAFT_AT] = tree_needs_flush(&tree) || tree_needs_flush(&index);
    int rc = append_head(to, head, items->root->key);
    if (rc == KV_OK)
        rc = tree_encode(&tree, to);
    return rc == KV_OK ? tree_encode(&index, to) : rc;
}

void root_note_expiries(struct items *items)
{
    struct tree index = tree_of(items, TREE_INDEX);
    uint32_t count = tree_count(&index);
    const struct collection_item *first = count ? tree_at(&index, 0) : NULL;
    const struct collection_item *last = count && count == items->count ? tree_at(&index, count - 1) : NULL;
    struct root_header header = *items->root;
    header.first_expiry_ms = first ? first->expires_ms : EXPIRY_NEVER;
    header.last_expiry_ms = last ? last->expires_ms : EXPIRY_NEVER;
    if (header.first_expiry_ms != items->root->first_expiry_ms ||
        header.last_expiry_ms != items->root->last_expiry_ms)
        set_header(items, header);
}

struct bytes root_key(struct bytes value)
{
    struct root_header header;
    return root_parse(value, &header) ? header.key : (struct bytes){0};
}

int root_each_child(struct bytes value, page_child_fn visit, void *arg)
{
    struct root_header header;
    int rc = root_parse(value, &header) ? KV_OK : KV_E_CORRUPT;
    for (int role = 0; rc == KV_OK && role < TREE_ROLES; role++)
        rc = tree_each_child(&header.trees, visit, arg);
    return rc;
}

int root_change_key(struct bytes value, struct bytes key, struct buf *to)
{
    struct root_header header;
    if (!root_parse(value, &header))
        return KV_E_CORRUPT;
    int rc = append_head(to, value.data, key);
    return rc == KV_OK ? buf_append(to, header.trees) : rc;
}

/* ---- conversions, which keep the expired fields and the key expiry as they are ---- */

struct conversion {
    struct arena arena;
    struct items items;
};

static int begin(struct conversion *c, struct bytes value, struct page_source *pages)
{
    arena_init(&c->arena, SIZE_MAX / 2);
    c->items = (struct items){
        .arena = &c->arena, .pages = pages, .kind = collection_kind_of(value), .is_view = true};
    return items_read(&c->items, value);
}

static int end(struct conversion *c, int rc, struct bytes value, struct buf *to)
{
    size_t start = to->len;
    struct expiry_summary old, new;
    if (rc == KV_OK)
        rc = c->items.count ? items_write(&c->items, to) : items_status(&c->items);
    if (rc == KV_OK && c->items.count && expiry_summarize(value, 0, &old) &&
        expiry_summarize(bytes_of(to->data + start, to->len - start), 0, &new))
        expiry_set_key(to->data + start, old.key_ms);
    arena_deinit(&c->arena);
    return rc;
}

/* Builds the trees again, in the orders of the other form. `header` is NULL for the inline form. */
static void convert(struct items *items, const struct root_header *header)
{
    struct tree tree = tree_of(items, TREE_MAIN);
    struct collection_item *all = tree_allocate(&tree, items->count * sizeof *all);
    if (!all || tree_gather(&tree, all) < items->count)
        return;
    uint32_t count = items->count;
    *items = items_view(items);
    if (header)
        set_header(items, *header);
    items_build(items, TREE_MAIN, all, count);
    if (header)
        items_build_index(items);
}

int root_assemble(struct bytes value, struct page_source *pages, struct buf *to)
{
    struct conversion c;
    int rc = begin(&c, value, pages);
    if (rc == KV_OK)
        convert(&c.items, NULL);
    return end(&c, rc, value, to);
}

/* A sorted set has each member in both trees. A stream that has lost its first item continues after its last entry. */
static void salvage(struct items *items)
{
    static const uint8_t LOWEST_ID[STREAM_ID_BYTES];
    struct tree tree = tree_of(items, TREE_MAIN), index = tree_of(items, TREE_INDEX);
    struct collection_item *all =
        tree_allocate(&tree, ((size_t)items->count + tree_count(&index) + 1) * sizeof *all);
    if (!all)
        return;
    uint32_t count = tree_gather(&tree, all);
    if (items->kind == COLLECTION_SORTED)
        count += tree_gather(&index, all + count);
    if (items->kind == COLLECTION_STREAM && count && all[0].name.len) {
        all[count] = (struct collection_item){.value = bytes_of(LOWEST_ID, sizeof LOWEST_ID)};
        for (uint32_t i = 0; i < count && all[i].name.len == STREAM_ID_BYTES; i++)
            all[count].value = all[i].name;
        count++;
    }
    if (items->pages->status == KV_E_AGAIN || items->pages->status == KV_E_CORRUPT)
        items->pages->status = KV_OK;
    if (tree_is_void(&tree))
        return;
    *items = items_view(items);
    items_build(items, TREE_MAIN, all, count);
}

int root_salvage(struct bytes value, struct page_source *pages, struct buf *to)
{
    struct conversion c;
    int rc = begin(&c, value, pages);
    if (rc == KV_OK)
        salvage(&c.items);
    return end(&c, rc, value, to);
}

bool root_belongs_inline(struct bytes value, struct paging_policy policy)
{
    return collection_counted_bytes(value) <= policy.inline_max_bytes / (collection_is_root(value) ? 2 : 1);
}

bool root_needs_flush(struct bytes value, struct bytes key, struct paging_policy policy)
{
    struct root_header header;
    if (root_parse(value, &header))
        return header.is_draft || !bytes_eq(header.key, key) || root_belongs_inline(value, policy);
    return !root_belongs_inline(value, policy) && collection_bytes(value) > 0;
}

static int flush(struct items *items, struct page_sink *sink)
{
    struct tree tree = tree_of(items, TREE_MAIN), index = tree_of(items, TREE_INDEX);
    tree_plan_flush(&tree);
    tree_plan_flush(&index);
    int rc = items_status(items);
    if (rc == KV_OK)
        rc = tree_flush(&tree, sink);
    return rc == KV_OK ? tree_flush(&index, sink) : rc;
}

int root_flush(struct bytes value, struct bytes key, struct paging_policy policy, struct page_source *pages,
               struct page_sink *sink, struct buf *to)
{
    KV_ASSERT(policy.page_bytes >= PAGE_MIN_BYTES);
    if (root_belongs_inline(value, policy))
        return root_assemble(value, pages, to);
    struct conversion c;
    int rc = begin(&c, value, pages);
    if (rc == KV_OK && !c.items.root)
        convert(&c.items, &(struct root_header){.first_expiry_ms = EXPIRY_NEVER,
                                                .last_expiry_ms = EXPIRY_NEVER,
                                                .page_bytes = policy.page_bytes,
                                                .key = key});
    if (rc == KV_OK)
        rc = flush(&c.items, sink);
    return end(&c, rc, value, to);
}
