/* Mergeable rows: the rules and limits of each kind. */
#include "unit/model/causal_replica.h"

/* Every example has two replicas and a context. */
static struct replica a, b;
static struct buf context;

static int reset(void **state)
{
    row_release(&a.row);
    row_release(&b.row);
    buf_deinit(&context);
    a = (struct replica){.id = 1};
    b = (struct replica){.id = 2};
    now = hlc_from_ms(UINT64_C(1800000000000));
    return 0;
}

static void a_context_replaces_exactly_what_the_read_saw(void **state)
{
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "base", NULL);
    read_context(&a, &context);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "milk", &context);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "tea", &context);
    apply(&b, ROW_CAUSAL, CAUSAL_PUT, "eggs", &context);
    exchange(&a, &b);
    expect(&b, "eggs milk tea ");
    expect_flat(&b, "eggs");
    read_context(&a, &context);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "jam", NULL);
    apply(&b, ROW_CAUSAL, CAUSAL_DELETE, "", &context);
    assert_true(b.row.flags & ROW_TOMBSTONE);
    exchange(&a, &b);
    expect(&b, "jam ");
}

static void a_bad_context_is_refused(void **state)
{
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "milk", NULL);
    assert_int_equal(causal_context(bytes_str("other"), row_view_of(&a.row), &context), KV_OK);
    assert_int_equal(try_value(&a, ROW_CAUSAL, CAUSAL_PUT, KEY, &context), KV_E_INVALID);
    read_context(&a, &context);
    for (size_t i = 0; i < context.len; i++) {
        context.data[i] ^= 1;
        assert_int_equal(try_value(&a, ROW_CAUSAL, CAUSAL_PUT, KEY, &context), KV_E_INVALID);
        context.data[i] ^= 1;
    }
    now -= hlc_from_ms(3600000);
    assert_int_equal(try_value(&b, ROW_CAUSAL, CAUSAL_PUT, KEY, &context), KV_E_INVALID);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "tea", &context);
    expect(&a, "tea ");
}

static void a_context_survives_its_text_form(void **state)
{
    const uint8_t sample[] = {2, 0xfb, 0xff, 0, 1, 0x80};
    struct buf text = {0};
    for (size_t len = 1; len <= sizeof sample; len++) {
        buf_clear(&text);
        buf_clear(&context);
        assert_int_equal(causal_context_to_text(bytes_of(sample, len), &text), KV_OK);
        assert_int_equal(causal_context_from_text(buf_bytes(&text), &context), KV_OK);
        assert_true(bytes_eq(buf_bytes(&context), bytes_of(sample, len)));
    }
    assert_string_equal((const char *)text.data, "Avv_AAGA");
    assert_int_equal(causal_context_from_text(bytes_str("Avv_A"), &context), KV_E_INVALID);
    assert_int_equal(causal_context_from_text(bytes_str("Av v"), &context), KV_E_INVALID);
    buf_deinit(&text);
}

static void the_sibling_limit_stops_neither_merges_nor_resolving_writes(void **state)
{
    for (unsigned i = 0; i < CAUSAL_SIBLINGS_MAX; i++) {
        apply(&a, ROW_CAUSAL, CAUSAL_PUT, "x", NULL);
        apply(&b, ROW_CAUSAL, CAUSAL_PUT, "y", NULL);
        if (i == 0)
            read_context(&a, &context);
    }
    assert_int_equal(try_value(&a, ROW_CAUSAL, CAUSAL_PUT, KEY, NULL), KV_E_SIBLINGS);
    exchange(&a, &b);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "replaces one of 200", &context);
    assert_int_equal(try_value(&a, ROW_CAUSAL, CAUSAL_PUT, KEY, &context), KV_E_SIBLINGS);
    read_context(&a, &context);
    apply(&b, ROW_CAUSAL, CAUSAL_PUT, "all", &context);
    expect(&b, "all ");
}

static void a_set_beyond_the_size_limit_can_shrink(void **state)
{
    static uint8_t large[CAUSAL_STATE_MAX_BYTES * 3 / 4];
    struct bytes first = bytes_of(large, sizeof large), second = bytes_of(large, sizeof large - 1);
    apply(&a, ROW_SET, CAUSAL_ADD, "small", NULL);
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, first, NULL), KV_OK);
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, second, NULL), KV_E_TOO_LARGE);
    assert_int_equal(try_value(&b, ROW_SET, CAUSAL_ADD, second, NULL), KV_OK);
    exchange(&a, &b);
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, KEY, NULL), KV_E_TOO_LARGE);
    apply(&a, ROW_SET, CAUSAL_REMOVE, "small", NULL);
}

static void an_addition_wins_over_a_concurrent_removal(void **state)
{
    const struct bytes members[] = {bytes_str("milk"), bytes_str("eggs"), bytes_str("milk")};
    struct causal_op op = {.kind = ROW_SET, .verb = CAUSAL_ADD, .values = members, .value_count = 3};
    int64_t changed = 0;
    assert_true(try_op(&a, op, &changed) == KV_OK && changed == 2);
    exchange(&a, &b);
    op.verb = CAUSAL_REMOVE;
    assert_true(try_op(&a, op, &changed) == KV_OK && changed == 2);
    apply(&b, ROW_SET, CAUSAL_ADD, "milk", NULL);
    expect_flat(&b, "eggs\nmilk");
    exchange(&a, &b);
    expect(&a, "milk ");
}

static void a_counter_delete_cancels_only_what_it_observed(void **state)
{
    add(&a, 50);
    exchange(&a, &b);
    struct row before = row_ref(&a.row);
    apply(&b, ROW_COUNTER, CAUSAL_DELETE, "", NULL);
    add(&a, -3);
    exchange(&a, &b);
    receive(&a, &before);
    expect_flat(&a, "-3");
    apply(&a, ROW_COUNTER, CAUSAL_DELETE, "", NULL);
    apply(&b, ROW_COUNTER, CAUSAL_DELETE, "", NULL);
    exchange(&a, &b);
    assert_true(a.row.flags & ROW_TOMBSTONE);
    add(&a, 1);
    expect(&a, "1");
    row_release(&before);
}

static void a_delete_that_is_concurrent_with_pruning_still_cancels(void **state)
{
    add(&a, 50);
    exchange(&a, &b);
    prune(&a);
    apply(&b, ROW_COUNTER, CAUSAL_DELETE, "", NULL);
    exchange(&a, &b);
    assert_true(a.row.flags & ROW_TOMBSTONE);
}

static void a_merged_sum_beyond_the_range_is_exact_and_can_return(void **state)
{
    add(&a, CAUSAL_COUNTER_MAX);
    assert_int_equal(try_add(&a, 1), KV_E_TOO_LARGE);
    assert_int_equal(try_add(&b, INT64_MIN), KV_E_TOO_LARGE);
    add(&b, CAUSAL_COUNTER_MAX);
    exchange(&a, &b);
    assert_int_equal(try_add(&a, 1), KV_E_TOO_LARGE);
    add(&a, -2);
    expect(&a, "18014398509481980");
}

static void a_node_that_has_forgotten_operations_starts_a_new_actor(void **state)
{
    add(&a, 1);
    struct row old = row_ref(&a.row);
    add(&a, 10);
    struct causal_op op = {.kind = ROW_COUNTER, .verb = CAUSAL_ADD, .key = KEY, .amount = 100};
    struct causal_author author = {a.id, a.nonce, ++now, CAUSAL_STATE_MAX_BYTES, 0};
    struct causal_outcome out;
    assert_int_equal(causal_apply(&old, &a.row, &op, &author, &out), KV_OK);
    add(&a, 1000);
    receive(&a, &out.row);
    expect(&a, "1111");
    row_release(&out.row);
    row_release(&old);
}

static void a_plain_write_replaces_what_is_older(void **state)
{
    static const uint8_t compressible[4000];
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "before", NULL);
    receive_plain(&b, bytes_str("plain"), ++now);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "after", NULL);
    assert_int_equal(try_add(&b, 1), KV_E_WRONG_TYPE);
    read_context(&b, &context);
    exchange(&a, &b);
    expect(&b, "plain after ");
    apply(&b, ROW_CAUSAL, CAUSAL_PUT, "covers", &context);
    exchange(&a, &b);
    expect(&a, "after covers ");
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, KEY, NULL), KV_E_WRONG_TYPE);

    receive_plain(&a, bytes_of(compressible, sizeof compressible), ++now);
    assert_true(a.row.kind == ROW_REGISTER && (a.row.flags & ROW_LZ4));
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "beside", NULL);
    assert_true(a.row.raw_size > sizeof compressible);
}

static void a_plain_value_that_cannot_be_a_sibling_needs_a_context(void **state)
{
    receive_plain(&a, bytes_str("lease"), ++now);
    a.row.expires_hlc = hlc_add_ms(now, 1000);
    assert_int_equal(try_value(&a, ROW_CAUSAL, CAUSAL_PUT, KEY, NULL), KV_E_WRONG_TYPE);
    read_context(&a, &context);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "new", &context);
    expect(&a, "new ");
}

static void a_value_that_expires_during_the_read_is_not_replaced(void **state)
{
    receive_plain(&a, bytes_str("lease"), ++now);
    a.row.expires_hlc = hlc_add_ms(now, 1000);
    now = hlc_add_ms(now, 3000);
    a.read_delay_hlc = hlc_from_ms(2500);
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, KEY, NULL), KV_E_WRONG_TYPE);
    a.read_delay_hlc = 0;
    assert_int_equal(try_value(&a, ROW_SET, CAUSAL_ADD, KEY, NULL), KV_OK);
}

static void pruning_bounds_the_metadata_and_keeps_old_contexts(void **state)
{
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "first", NULL);
    struct row first = row_ref(&a.row);
    for (a.nonce = b.nonce = 1; a.nonce <= 100; a.nonce++, b.nonce++) {
        now += hlc_from_ms(60000);
        read_context(&a, &context);
        apply(&a, ROW_CAUSAL, CAUSAL_PUT, "", &context);
        add(&b, 2);
        if (b.nonce == 90)
            apply(&b, ROW_COUNTER, CAUSAL_DELETE, "", NULL);
    }
    read_context(&a, &context);
    assert_true(a.row.flags & ROW_PRUNABLE);
    prune(&a);
    prune(&b);
    assert_false(a.row.flags & ROW_PRUNABLE);
    assert_in_range(ROW_HEADER_BYTES + a.row.raw_size, 0, 100);
    assert_in_range(ROW_HEADER_BYTES + b.row.raw_size, 0, 100);
    expect(&b, "20");
    receive(&a, &first);
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "last", &context);
    expect(&a, "last ");
    row_release(&first);
}

static bool floors_overlap(void)
{
    struct causal_state x, y;
    assert_int_equal(causal_decode(row_view_of(&a.row), &x), KV_OK);
    assert_int_equal(causal_decode(row_view_of(&b.row), &y), KV_OK);
    bool overlap = causal_floors_overlap(&x, &y);
    assert_true(overlap == causal_floors_overlap(&y, &x));
    causal_state_deinit(&x);
    causal_state_deinit(&y);
    return overlap;
}

static void a_floor_that_would_hide_actors_of_another_cluster_is_noticed(void **state)
{
    add(&a, 1);
    add(&b, 10);
    assert_false(floors_overlap());
    prune(&a);
    assert_false(floors_overlap());
    prune(&b);
    assert_true(floors_overlap());
    exchange(&a, &b);
    assert_false(floors_overlap());
}

static void supersede(struct replica *r, const struct row *saved)
{
    struct row first, second;
    assert_int_equal(causal_supersede(row_view_of(&r->row), row_view_of(saved), &first), KV_OK);
    assert_int_equal(causal_supersede(row_view_of(&r->row), row_view_of(saved), &second), KV_OK);
    assert_int_equal(causal_check(row_view_of(&first)), KV_OK);
    receive(r, &first);
    receive(r, &second);
    now += 1000;
    row_release(&first);
    row_release(&second);
}

static void saved_values_return_whole_and_once(void **state)
{
    add(&a, CAUSAL_COUNTER_MAX);
    add(&b, CAUSAL_COUNTER_MAX);
    exchange(&a, &b);
    add(&a, -5);
    supersede(&a, &b.row);
    expect(&a, "18014398509481982");
    row_release(&b.row);
    receive_plain(&b, bytes_str("plain"), ++now);
    apply(&b, ROW_CAUSAL, CAUSAL_PUT, "older", NULL);
    apply(&b, ROW_CAUSAL, CAUSAL_PUT, "newer", NULL);
    supersede(&a, &b.row);
    expect(&a, "newer older plain ");
    expect_flat(&a, "newer");
    receive_plain(&a, bytes_str("replaced"), ++now);
    supersede(&a, &b.row);
    expect(&a, "newer older plain ");
}

/* A restore accepts payloads from clients, so whatever decodes must also merge into something that decodes. */
static void a_damaged_payload_is_refused_or_harmless(void **state)
{
    apply(&a, ROW_SET, CAUSAL_ADD, "milk", NULL);
    prune(&a);
    apply(&b, ROW_SET, CAUSAL_ADD, "eggs", NULL);
    exchange(&a, &b);
    struct bytes whole = blob_bytes(a.row.payload);
    struct row row;
    for (size_t len = 0; len < whole.len; len++)
        assert_int_equal(causal_row(ROW_SET, bytes_of(whole.data, len), &row), KV_E_INVALID);
    for (size_t bit = 0; bit < whole.len * 8; bit++) {
        assert_int_equal(buf_set(&context, whole), KV_OK);
        context.data[bit / 8] ^= (uint8_t)(1u << bit % 8);
        assert_int_equal(causal_check((struct row_view){a.row, buf_bytes(&context)}), KV_E_INVALID);
        if (causal_row(ROW_SET, buf_bytes(&context), &row) != KV_OK)
            continue;
        expect_equal_and_release(merged(&row, &a.row), merged(&a.row, &row));
        assert_int_equal(row_merge(&row, &a.row, NULL), KV_OK);
        assert_int_equal(causal_check(row_view_of(&row)), KV_OK);
        row_release(&row);
    }
}

/* A clock that has been ahead stands still, so consecutive operations can see the same time. */
static void a_new_kind_gets_a_later_time(void **state)
{
    apply(&a, ROW_CAUSAL, CAUSAL_PUT, "x", NULL);
    apply(&a, ROW_CAUSAL, CAUSAL_DELETE, "", NULL);
    uint64_t deleted_hlc = a.row.stamp.hlc;
    now = deleted_hlc - 1;
    add(&a, 1);
    assert_true(a.row.stamp.hlc > deleted_hlc);
}

#define EXAMPLE(test) cmocka_unit_test_setup_teardown(test, reset, reset)

int main(void)
{
    const struct CMUnitTest tests[] = {
        EXAMPLE(a_new_kind_gets_a_later_time),
        EXAMPLE(a_context_replaces_exactly_what_the_read_saw),
        EXAMPLE(a_bad_context_is_refused),
        EXAMPLE(a_context_survives_its_text_form),
        EXAMPLE(the_sibling_limit_stops_neither_merges_nor_resolving_writes),
        EXAMPLE(a_set_beyond_the_size_limit_can_shrink),
        EXAMPLE(an_addition_wins_over_a_concurrent_removal),
        EXAMPLE(a_counter_delete_cancels_only_what_it_observed),
        EXAMPLE(a_delete_that_is_concurrent_with_pruning_still_cancels),
        EXAMPLE(a_merged_sum_beyond_the_range_is_exact_and_can_return),
        EXAMPLE(a_node_that_has_forgotten_operations_starts_a_new_actor),
        EXAMPLE(a_plain_write_replaces_what_is_older),
        EXAMPLE(a_plain_value_that_cannot_be_a_sibling_needs_a_context),
        EXAMPLE(a_value_that_expires_during_the_read_is_not_replaced),
        EXAMPLE(pruning_bounds_the_metadata_and_keeps_old_contexts),
        EXAMPLE(a_floor_that_would_hide_actors_of_another_cluster_is_noticed),
        EXAMPLE(saved_values_return_whole_and_once),
        EXAMPLE(a_damaged_payload_is_refused_or_harmless),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
