/* Compares each kind of answer from a store's index with a walk over its tables. A test includes this file once. */
#ifndef UNIT_INDEX_ORACLE_H
#define UNIT_INDEX_ORACLE_H

#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"

#include <inttypes.h>

#define ORACLE_PARTITIONS 512U

static void describe(struct buf *out, struct bytes key, const struct row *head, struct bytes payload)
{
    assert_false(buf_printf(out,
                            "%.*s kind=%d flags=%x lock=%d size=%u stamp=%" PRIx64 ".%" PRIx64
                            " expires=%" PRIx64 " payload=%" PRIx64 "\n",
                            (int)key.len, (const char *)key.data, head->kind, head->flags, head->under_lock,
                            head->raw_size, head->stamp.hlc, head->stamp.origin, head->expires_hlc,
                            hash64(payload)));
}

static void expect_same(const char *what, struct buf *indexed, struct buf *walked)
{
    const char *a = indexed->len ? (char *)indexed->data : "", *b = walked->len ? (char *)walked->data : "";
    for (size_t len = 0; *a || *b; a += len + 1, b += len + 1) {
        len = strcspn(a, "\n");
        if (strncmp(a, b, len + 1) != 0)
            fail_msg("the index differs in %s\nindex:  %.*s\ntables: %.*s", what, (int)len, a,
                     (int)strcspn(b, "\n"), b);
    }
    buf_deinit(indexed);
    buf_deinit(walked);
}

struct listing {
    struct store_run run;
    bool scans;
    uint64_t by_hlc; /* If this is not 0, only the rows that are collectable by this time count. */
};

static bool is_collectable(const struct row *head, uint64_t by_hlc)
{
    return head->flags & (ROW_TOMBSTONE | ROW_PRUNABLE) || head->expires_hlc <= by_hlc;
}

/* Describes all pages, and the status with which they end. Returns the earliest `omitted_hlc`. */
static uint64_t list_all(struct store *s, struct listing l, bool indexed, struct buf *out)
{
    struct arena arena;
    struct buf at = {0};
    uint64_t omitted_hlc = 0, earliest_hlc = UINT64_MAX;
    int status = KV_OK;
    l.run.omitted_hlc = indexed ? &omitted_hlc : NULL;
    arena_init(&arena, 4 << 20);
    for (bool done = false; !done && status == KV_OK; arena_reset(&arena)) {
        struct page_entry *entries;
        struct cursor next;
        uint32_t count;
        status = (l.scans ? store_range : store_rows)(s, &l.run, &arena, &entries, &count, &next, &done);
        assert_true(!l.run.limit || count <= l.run.limit);
        for (uint32_t i = 0; i < count; i++) {
            if (!l.by_hlc || is_collectable(&entries[i].row, l.by_hlc))
                describe(out, entries[i].key, &entries[i].row, blob_bytes(entries[i].row.payload));
            row_release(&entries[i].row);
        }
        earliest_hlc = omitted_hlc && omitted_hlc < earliest_hlc ? omitted_hlc : earliest_hlc;
        assert_true(status != KV_OK || buf_set(&at, next.key) == KV_OK);
        l.run.after = (struct cursor){next.token, buf_bytes(&at)};
    }
    assert_int_equal(buf_printf(out, "%s\n", kv_error_word(status)), KV_OK);
    arena_deinit(&arena);
    buf_deinit(&at);
    return earliest_hlc;
}

static uint64_t compare_listing(struct store *s, const char *what, struct listing l)
{
    struct buf indexed = {0}, walked = {0};
    uint64_t omitted_hlc = list_all(s, l, true, &indexed);
    (void)list_all(s, l, false, &walked);
    expect_same(what, &indexed, &walked);
    return omitted_hlc;
}

/* For a store whose sweep is up to date. A listing must also announce every later row that it leaves out. */
static void compare_garbage(struct store *s, struct store_run run, uint64_t now_hlc)
{
    run.headers = true;
    run.filter = (struct row_filter){FILTER_EXPIRED, now_hlc};
    compare_listing(s, "the expired payloads", (struct listing){.run = run});
    run.filter.kind = FILTER_COLLECTABLE;
    uint64_t omitted_hlc =
        compare_listing(s, "the dead rows", (struct listing){.run = run, .by_hlc = now_hlc});
    if (omitted_hlc > now_hlc)
        compare_listing(s, "the rows that expire next",
                        (struct listing){.run = run, .by_hlc = omitted_hlc - 1});
}

static void compare_header(struct store *s, struct bytes key)
{
    struct buf indexed = {0}, walked = {0};
    struct row head, row;
    assert_int_equal(store_read(s, key, STORE_ANY, true, &head), store_read(s, key, STORE_ANY, false, &row));
    describe(&indexed, key, &head, blob_bytes(head.payload));
    describe(&walked, key, &row, blob_bytes(row_is_overlaid(&row) ? row.payload : NULL));
    row_release(&head);
    row_release(&row);
    expect_same("a header", &indexed, &walked);
}

struct loading {
    size_t value_max;
    struct buf rows;
};

static int describe_loaded(void *arg, uint64_t token, const struct packed_row *row)
{
    struct loading *l = arg;
    size_t len = row->row.raw_size <= l->value_max ? row->payload.len
                 : row_is_wrapped(&row->row)       ? ROW_HEADER_BYTES
                                                   : 0;
    assert_true(token == key_token(row->key) && len <= row->payload.len);
    describe(&l->rows, row->key, &row->row, bytes_of(row->payload.data, len));
    return KV_OK;
}

static void compare_load(struct store *s, struct token_run run, size_t value_max)
{
    struct loading indexed = {.value_max = value_max}, walked = indexed;
    assert_int_equal(store_each_key(s, run, value_max, describe_loaded, &indexed),
                     store_each(s, run, describe_loaded, &walked));
    expect_same("a load of the cache", &indexed.rows, &walked.rows);
}

struct totals {
    struct census census;
    uint64_t leaves[ORACLE_PARTITIONS][TREE_LEAVES];
};

static void total_tables(struct store *s, uint64_t now_hlc, struct totals *t)
{
    struct walk w;
    memset(t, 0, sizeof *t);
    t->census.at_hlc = now_hlc;
    for (walk_begin(&w, s, FAMILY_DATA, bytes_str(""), bytes_str("")); walk_valid(&w); walk_next(&w)) {
        struct cursor at = {0};
        struct row head = row_absent();
        assert_true(engine_key_split(walk_key(&w), 0, &at) && row_peek(walk_value(&w), &head) == KV_OK);
        census_add(&t->census, &head);
        t->census.pages += collection_is_page_key(at.key);
        t->leaves[token_partition(at.token, ORACLE_PARTITIONS)][token_leaf(at.token, ORACLE_PARTITIONS)] +=
            row_digest(at.key, head.stamp);
    }
    assert_int_equal(walk_end(&w), KV_OK);
}

static void compare_census(struct store *s, const struct totals *t)
{
    struct census census = {.at_hlc = t->census.at_hlc};
    assert_int_equal(store_census(s, NULL, &census), KV_OK);
    assert_memory_equal(&census, &t->census, sizeof census);
}

/* For a store whose sweep is up to date. */
static void compare_dead_census(struct store *s, const struct totals *t)
{
    struct census census = {.at_hlc = t->census.at_hlc};
    assert_int_equal(store_census_dead(s, NULL, &census), KV_OK);
    assert_int_equal(census.dead, t->census.dead);
    assert_int_equal(census.oldest_death_hlc, t->census.oldest_death_hlc);
    if (t->census.next_expiry_hlc)
        assert_in_range(census.next_expiry_hlc, 1, t->census.next_expiry_hlc);
}

static void compare_tree(struct store *s, const struct totals *t, uint32_t partition, bool scrubs)
{
    struct store_tree tree = {.more = true};
    for (; tree.more; scrubs = scrubs && !tree.life) {
        assert_int_equal(store_tree_hash(s, partition, ORACLE_PARTITIONS, scrubs, &tree), KV_OK);
        bool may_reopen =
            s->dropped_damage; /* The first write after mending may meet a compaction's error. */
        int status = store_tree_keep(s, &tree);
        assert_true(status == KV_OK || (status == KV_E_AGAIN && may_reopen));
        tree.more |= status == KV_E_AGAIN;
    }
    assert_memory_equal(tree.hashes, t->leaves[partition], sizeof tree.hashes);
}

#endif
