/* See table.h. Each bucket is a sorted array, which takes little memory and is already in the order of a scan. */
#include "server/node/orphans/table.h"

#include <stdlib.h>

#include "base/buf.h"
#include "base/number.h"
#include "kv_error.h"
#include "model/clock.h"

#define BUCKETS             1024U
#define SHRUNK_SHARE        4U
#define VISITS_WITHOUT_ROOT 2U

struct root {
    uint64_t token;
    uint64_t expires_ms; /* 0: the root has no TTL. */
    uint64_t leased_until_ms;
    struct blob *key;    /* NULL unless a report is or will be due. */
    uint32_t peak_bytes; /* The largest size since the last report. 0: the root is gone. */
    uint32_t visits_owed;
    uint64_t written_bytes; /* Of the pages since the last listing. */
};

struct root_bucket {
    struct buf roots;
    uint64_t due_ms; /* No report of this bucket is due earlier. */
};

static struct root_bucket *bucket_of(const struct orphan_table *table, uint64_t token)
{
    return &table->buckets[token_partition(token, BUCKETS)];
}

static size_t count_of(const struct root_bucket *bucket)
{
    return bucket->roots.len / sizeof(struct root);
}

static struct root *root_at(const struct root_bucket *bucket, size_t i)
{
    return (struct root *)(void *)bucket->roots.data + i;
}

static size_t lower_bound(const struct root_bucket *bucket, uint64_t token)
{
    size_t low = 0, high = count_of(bucket);
    while (low < high) {
        size_t middle = (low + high) / 2;
        if (root_at(bucket, middle)->token < token)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct root *find(const struct orphan_table *table, struct bytes key)
{
    if (table->bytes == 0)
        return NULL;
    uint64_t token = key_token(key);
    const struct root_bucket *bucket = bucket_of(table, token);
    size_t i = lower_bound(bucket, token);
    return i < count_of(bucket) && root_at(bucket, i)->token == token ? root_at(bucket, i) : NULL;
}

/* A quarter of the memory is left to the keys of reports. */
static struct root *add(struct orphan_table *table, struct bytes key)
{
    struct root root = {.token = key_token(key)};
    if (!table->buckets)
        table->buckets = calloc(BUCKETS, sizeof *table->buckets);
    if (!table->buckets || table->bytes >= ORPHANS_MAX_BYTES - ORPHANS_MAX_BYTES / 4)
        return NULL;
    struct root_bucket *bucket = bucket_of(table, root.token);
    size_t i = lower_bound(bucket, root.token), count = count_of(bucket);
    if (buf_append(&bucket->roots, bytes_of(&root, sizeof root)) != KV_OK)
        return NULL;
    memmove(root_at(bucket, i + 1), root_at(bucket, i), (count - i) * sizeof root);
    table->bytes += sizeof root;
    return memcpy(root_at(bucket, i), &root, sizeof root);
}

static void remove_root(struct orphan_table *table, struct root *root)
{
    struct root_bucket *bucket = bucket_of(table, root->token);
    bucket->roots.len -= sizeof *root;
    memmove(root, root + 1, (size_t)(root_at(bucket, count_of(bucket)) - root) * sizeof *root);
    table->bytes -= sizeof *root;
    if (bucket->roots.len == 0)
        buf_deinit(&bucket->roots);
}

static uint64_t due_ms(const struct root *root)
{
    if (!root->key)
        return UINT64_MAX;
    return max_u64(root->leased_until_ms, root->visits_owed ? 0 : root->expires_ms);
}

static bool has_expired(const struct root *root, uint64_t now_ms)
{
    return root->expires_ms && root->expires_ms < now_ms;
}

/* Restores the invariants after a change of `root`, and may remove it. */
static void settle(struct orphan_table *table, struct root *root, struct bytes key)
{
    struct root_bucket *bucket = bucket_of(table, root->token);
    table->bytes -= blob_bytes(root->key).len;
    if (!root->visits_owed && !root->expires_ms) {
        blob_unref(root->key);
        root->key = NULL;
    } else if (!root->key && table->bytes + key.len <= ORPHANS_MAX_BYTES) {
        root->key = blob_copy(key);
    }
    table->bytes += blob_bytes(root->key).len;
    bucket->due_ms = min_u64(bucket->due_ms, due_ms(root));
    if (!root->key && root->peak_bytes == 0)
        remove_root(table, root);
}

static void report(struct root *root, uint32_t root_bytes)
{
    root->visits_owed = root_bytes ? 1 : VISITS_WITHOUT_ROOT;
    root->peak_bytes = root_bytes;
}

void orphan_table_note_row(struct orphan_table *table, struct bytes key, uint64_t root_bytes,
                           uint64_t expires_ms)
{
    struct root *root = find(table, key);
    uint32_t bytes = (uint32_t)min_u64(root_bytes, UINT32_MAX);
    if (!root && bytes)
        root = add(table, key);
    if (!root)
        return;
    if (bytes < root->peak_bytes - root->peak_bytes / SHRUNK_SHARE)
        report(root, bytes);
    else if (bytes > root->peak_bytes)
        root->peak_bytes = bytes;
    root->expires_ms = bytes ? expires_ms : 0;
    settle(table, root, key);
}

void orphan_table_note_pages(struct orphan_table *table, struct bytes key, uint32_t bytes)
{
    struct root *root = find(table, key);
    if (!root)
        return;
    root->written_bytes += bytes;
    if (root->written_bytes > root->peak_bytes && !root->visits_owed) {
        report(root, root->peak_bytes);
        settle(table, root, key);
    }
}

void orphan_table_note_visit(struct orphan_table *table, struct bytes key, uint64_t now_ms)
{
    struct root *root = find(table, key);
    if (!root)
        return;
    root->written_bytes = 0;
    if (due_ms(root) >= now_ms)
        return;
    if (has_expired(root, now_ms)) {
        report(root, 0);
        root->expires_ms = 0;
    }
    root->visits_owed--;
    root->leased_until_ms = now_ms + ORPHANS_LEASE_MS;
    settle(table, root, key);
}

bool orphan_table_has(const struct orphan_table *table, struct bytes key)
{
    return find(table, key) != NULL;
}

/* ---- listing ---- */

struct listing {
    const struct msg_range *range;
    uint64_t now_ms;
    struct arena *arena;
    struct scan_entry *entries;
    struct msg_range_page page;
    size_t key_bytes;
};

static void list_root(struct listing *l, const struct root *root)
{
    struct bytes key = blob_bytes(root->key);
    struct cursor after = l->range->after;
    bool is_behind = root->token == after.token ? bytes_cmp(key, after.key) > 0 : root->token > after.token;
    if (!is_behind || !bytes_starts_with(key, l->range->prefix))
        return;
    key = arena_copy(l->arena, key);
    if (!key.len)
        l->page.status = KV_E_NO_MEMORY;
    struct row header = {
        .kind = ROW_REGISTER, .stamp = {hlc_from_ms(l->now_ms), 1}, .raw_size = has_expired(root, l->now_ms)};
    l->entries[l->page.count++] = (struct scan_entry){key, header};
    l->key_bytes += key.len;
    l->page.next = (struct cursor){root->token, key};
    l->page.done = l->page.count < ORPHANS_PAGE_KEYS && l->key_bytes < SCAN_PAGE_MAX_BYTES;
}

static void list_bucket(struct listing *l, struct root_bucket *bucket)
{
    bucket->due_ms = UINT64_MAX;
    for (size_t i = 0; i < count_of(bucket); i++) {
        const struct root *root = root_at(bucket, i);
        bucket->due_ms = min_u64(bucket->due_ms, due_ms(root));
        if (l->page.done && due_ms(root) < l->now_ms)
            list_root(l, root);
    }
}

struct msg_range_page orphan_table_list(struct orphan_table *table, const struct msg_range *range,
                                        uint64_t now_ms, struct arena *arena)
{
    struct scan_entry *entries = arena_alloc(arena, ORPHANS_PAGE_KEYS * sizeof *entries);
    struct listing l = {range, now_ms, arena, entries, .page = {.done = true, .entries = entries}};
    if (!entries)
        return (struct msg_range_page){.status = KV_E_NO_MEMORY};
    for (uint32_t b = token_partition(range->after.token, BUCKETS);
         table->buckets && l.page.done && b < BUCKETS; b++)
        if (table->buckets[b].due_ms < now_ms)
            list_bucket(&l, &table->buckets[b]);
    return l.page.status == KV_OK ? l.page : (struct msg_range_page){.status = l.page.status};
}

void orphan_table_deinit(struct orphan_table *table)
{
    for (uint32_t b = 0; table->buckets && b < BUCKETS; b++) {
        for (size_t i = 0; i < count_of(&table->buckets[b]); i++)
            blob_unref(root_at(&table->buckets[b], i)->key);
        buf_deinit(&table->buckets[b].roots);
    }
    free(table->buckets);
    *table = (struct orphan_table){0};
}
