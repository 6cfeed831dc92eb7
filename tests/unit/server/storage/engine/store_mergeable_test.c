/* The store merges mergeable rows in its operands, batches, sorter and iterators, and keeps their hints until all
 * operations are delivered. */
#include "unit/server/storage/engine/store_support.h"

#include "base/prng.h"
#include "server/storage/engine/engine.h"
#include "unit/mergeable.h"

enum { KEYS = 60, MEMBERS = 4, BATCH_MAX = 24, BATCHES = 900, TARGET = 7 };

struct model {
    struct prng prng;
    char names[KEYS][KEY_TEXT_BYTES];
    struct row actors[KEYS]
                     [MEMBERS]; /* What each member last wrote. The members never see each other's rows. */
    struct row merged[KEYS];
    uint64_t hlc;
};

/* A plain row is usually older than the latest addition, so that it replaces only a part of the counter. */
static struct row next_row(struct model *m, uint32_t key)
{
    uint32_t member = (uint32_t)prng_below(&m->prng, MEMBERS);
    m->hlc += 2;
    if (prng_below(&m->prng, 2) == 0)
        return plain_tombstone(m->hlc - 1 - 2 * prng_below(&m->prng, 2000));
    struct row *own = &m->actors[key][member];
    if (prng_below(&m->prng, 4) == 0)
        row_release(own);
    apply_to(own, (struct causal_op){.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .amount = 1}, member + 1,
             m->hlc);
    return row_ref(own);
}

static void write_batch(struct store *s, struct model *m)
{
    struct store_put puts[BATCH_MAX] = {0};
    size_t count = 1 + (size_t)prng_below(&m->prng, BATCH_MAX);
    uint64_t sequence;
    for (size_t i = 0; i < count; i++) {
        uint32_t key = (uint32_t)prng_below(&m->prng, prng_below(&m->prng, 3) ? KEYS : 2);
        puts[i] = (struct store_put){.key = bytes_str(m->names[key]), .row = next_row(m, key)};
        assert_int_equal(row_merge(&m->merged[key], &puts[i].row, NULL), KV_OK);
    }
    assert_int_equal(store_write(s, puts, count, false, &sequence), KV_OK);
    for (size_t i = 0; i < count; i++)
        row_release(&puts[i].row);
}

static int compare_visited(void *arg, uint64_t token, const struct packed_row *row)
{
    const struct model *m = arg;
    uint32_t key = 0;
    while (!bytes_eq(bytes_str(m->names[key]), row->key))
        key++;
    assert_int_equal(stamp_cmp(row->row.stamp, m->merged[key].stamp), 0);
    assert_true(bytes_eq(row->payload, blob_bytes(m->merged[key].payload)));
    return KV_OK;
}

static void compare_all(struct store *s, struct model *m)
{
    for (uint32_t key = 0; key < KEYS; key++) {
        struct row row, header;
        assert_int_equal(store_read(s, bytes_str(m->names[key]), STORE_ANY, false, &row), KV_OK);
        assert_same_row(&row, &m->merged[key]);
        assert_int_equal(store_read(s, bytes_str(m->names[key]), STORE_ANY, true, &header), KV_OK);
        assert_int_equal(stamp_cmp(header.stamp, row.stamp), 0);
        assert_null(header.payload);
        row_release(&row);
    }
    assert_int_equal(store_each(s, (struct token_run){0, UINT64_MAX}, compare_visited, m), KV_OK);
}

static void every_reader_sees_the_merge_of_all_writes(void **state)
{
    static struct model m = {.hlc = 10000};
    struct store *s = open_ok(*state);
    bool sorted = false;
    prng_init(&m.prng, 1);
    for (uint32_t key = 0; key < KEYS; key++)
        key_number(key, m.names[key]);
    for (uint32_t i = 1; i <= BATCHES; i++) {
        write_batch(s, &m);
        sorted |= s->sorter.rows > 0;
        if (i % 10 == 0)
            compare_all(s, &m);
        if (i % 300 == 150)
            flush_rows(s);
    }
    assert_true(sorted);
    check_trees(s);
    store_close(s);
    s = open_ok(*state);
    compare_all(s, &m);
    store_close(s);
    for (uint32_t key = 0; key < KEYS; key++) {
        row_release(&m.merged[key]);
        for (uint32_t member = 0; member < MEMBERS; member++)
            row_release(&m.actors[key][member]);
    }
}

static struct store_has has(struct store *s, struct bytes key)
{
    struct store_has found;
    assert_int_equal(store_has(s, &key, 1, &found), KV_OK);
    return found;
}

/* The second write has the smaller stamp, so the hint does not show that it came. */
static void a_hint_stays_until_every_operation_is_delivered(void **state)
{
    static const enum handoff_role roles[] = {HANDOFF_FALLBACK, HANDOFF_SPARE};
    struct store *s = open_ok(*state);
    for (uint32_t i = 0; i < 2; i++) {
        char text[KEY_TEXT_BYTES];
        struct bytes key = key_number(i, text);
        assert_int_equal(put_hinted(s, key, counter_of(1, 20, 1), TARGET, 0), KV_OK);
        struct stamp delivered = has(s, key).row;
        assert_int_equal(put_hinted(s, key, counter_of(2, 10, 1), TARGET, 0), KV_OK);
        assert_int_equal(store_hint_done(s, TARGET, key, delivered, roles[i]), KV_E_AGAIN);
        assert_true(has(s, key).hinted);
        assert_int_equal(store_hint_done(s, TARGET, key, has(s, key).row, roles[i]), KV_OK);
        assert_false(has(s, key).hinted);
        assert_int_equal(stamp_is_zero(has(s, key).row), roles[i] == HANDOFF_FALLBACK);
    }
    store_close(s);
}

static void a_replica_gets_rid_of_the_hint_of_a_busy_key(void **state)
{
    struct store *s = open_ok(*state);
    struct bytes key = bytes_str("k");
    assert_int_equal(put_hinted(s, key, counter_of(1, 20, 1), TARGET, 0), KV_OK);
    struct stamp delivered = has(s, key).row;
    assert_int_equal(put(s, key, counter_of(2, 30, 1), false), KV_OK);
    assert_int_equal(store_hint_done(s, TARGET, key, delivered, HANDOFF_REPLICA), KV_OK);
    assert_false(has(s, key).hinted);
    store_close(s);
}

/* A plain delete takes an operation out of the row, and with it lowers the stamp. */
static void a_row_below_its_hint_is_handed_over_and_dropped(void **state)
{
    struct store *s = open_ok(*state);
    struct bytes key = bytes_str("k");
    struct row both = counter_of(1, 10, 1), later = counter_of(2, 30, 1);
    assert_int_equal(row_merge(&both, &later, NULL), KV_OK);
    row_release(&later);
    assert_int_equal(put_hinted(s, key, both, TARGET, 0), KV_OK);
    assert_int_equal(put_hinted(s, key, plain_tombstone(20), TARGET, 0), KV_OK);
    assert_int_equal(store_hint_done(s, TARGET, key, has(s, key).row, HANDOFF_FALLBACK), KV_OK);
    assert_false(has(s, key).hinted);
    assert_true(stamp_is_zero(has(s, key).row));
    store_close(s);
}

/* No later hint has arrived, so only the status tells the node that this hint is still there. */
static void a_row_that_changes_below_its_hint_is_delivered_again(void **state)
{
    struct store *s = open_ok(*state);
    struct bytes key = bytes_str("k");
    struct row both = counter_of(1, 10, 1), later = counter_of(2, 30, 1);
    assert_int_equal(row_merge(&both, &later, NULL), KV_OK);
    row_release(&later);
    assert_int_equal(put_hinted(s, key, both, TARGET, 0), KV_OK);
    struct stamp delivered = has(s, key).row;
    delivered.origin--; /* The origin of a merged state is a hash, so a merge can lower it. */
    assert_int_equal(store_hint_done(s, TARGET, key, delivered, HANDOFF_FALLBACK), KV_E_AGAIN);
    assert_true(has(s, key).hinted);
    store_close(s);
}

static void a_plain_row_that_replaces_a_row_below_its_hint_is_delivered(void **state)
{
    struct store *s = open_ok(*state);
    struct bytes key = bytes_str("k");
    assert_int_equal(put_hinted(s, key, counter_of(1, 10, 1), TARGET, 0), KV_OK);
    struct stamp delivered = has(s, key).row;
    delivered.origin--;
    assert_int_equal(put_hinted(s, key, plain_tombstone(20), 0, 0), KV_OK);
    assert_int_equal(store_hint_done(s, TARGET, key, delivered, HANDOFF_REPLICA), KV_E_AGAIN);
    assert_true(has(s, key).hinted);
    store_close(s);
}

static void a_row_that_gained_an_older_operation_is_not_deleted(void **state)
{
    struct store *s = open_ok(*state);
    struct bytes key = bytes_str("k");
    uint32_t deleted;
    assert_int_equal(put(s, key, deleted_counter_of(1, 20), false), KV_OK);
    struct row_version listed = {key, has(s, key).row};
    assert_int_equal(put(s, key, counter_of(2, 10, 1), false), KV_OK);
    assert_int_equal(store_delete(s, &listed, 1, false, &deleted), KV_OK);
    assert_int_equal(deleted, 0);
    store_close(s);
}

#define IN_SCRATCH(test) cmocka_unit_test_setup_teardown(test, scratch_setup, scratch_teardown)

int main(void)
{
    const struct CMUnitTest tests[] = {
        IN_SCRATCH(every_reader_sees_the_merge_of_all_writes),
        IN_SCRATCH(a_hint_stays_until_every_operation_is_delivered),
        IN_SCRATCH(a_replica_gets_rid_of_the_hint_of_a_busy_key),
        IN_SCRATCH(a_row_below_its_hint_is_handed_over_and_dropped),
        IN_SCRATCH(a_row_that_changes_below_its_hint_is_delivered_again),
        IN_SCRATCH(a_plain_row_that_replaces_a_row_below_its_hint_is_delivered),
        IN_SCRATCH(a_row_that_gained_an_older_operation_is_not_deleted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
