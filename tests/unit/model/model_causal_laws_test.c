/* Mergeable rows: the laws of the merge over random histories. */
#include "base/prng.h"
#include "unit/model/causal_replica.h"

/* Random histories. Each row that any replica ever held is kept, and the laws are checked among all of them. */

#define REPLICAS 4u
#define STEPS    40u

struct history {
    struct prng random;
    struct replica replicas[REPLICAS];
    struct row rows[STEPS];
    struct buf context;
};

static void retire_and_prune(struct history *h, struct replica *r)
{
    for (unsigned i = 0; i < REPLICAS; i++) {
        h->replicas[i].nonce++;
        receive(r, &h->replicas[i].row);
    }
    if (row_is_mergeable(&r->row))
        prune(r);
}

/* `kind` 0 mixes all kinds, plain rows included. */
static void random_step(struct history *h, struct replica *r, uint8_t kind, unsigned step)
{
    static const char *const words[] = {"eggs", "milk", "tea"};
    struct bytes word = bytes_str(words[prng_below(&h->random, 3)]);
    uint64_t dice = prng_below(&h->random, 20);
    if (kind == 0)
        kind = (uint8_t)(ROW_REGISTER + prng_below(&h->random, 4));
    if (dice < 5 && step > 0)
        receive(r, &h->rows[prng_below(&h->random, step)]);
    else if (dice == 5 && step % 2)
        r->nonce++;
    else if (dice == 5)
        seal(r);
    else if (dice == 6)
        retire_and_prune(h, r);
    else if (kind == ROW_REGISTER)
        receive_plain(r, word, ++now);
    else if (dice == 7)
        (void)try_value(r, kind, CAUSAL_DELETE, word, NULL);
    else if (kind == ROW_COUNTER)
        (void)try_add(r, (int64_t)dice - 12);
    else if (kind == ROW_SET)
        (void)try_value(r, kind, dice < 12 ? CAUSAL_REMOVE : CAUSAL_ADD, word, NULL);
    else if (dice < 12)
        read_context(r, &h->context);
    else
        (void)try_value(r, kind, dice == 12 ? CAUSAL_DELETE : CAUSAL_PUT, word,
                        dice < 18 ? &h->context : NULL);
}

static bool is_unsealed(const struct row *row)
{
    return !causal_is_sealed(row_view_of(row), 1);
}

static void check_laws(struct history *h, bool is_mixed)
{
    const struct row *x = &h->rows[prng_below(&h->random, STEPS)],
                     *y = &h->rows[prng_below(&h->random, STEPS)];
    const struct row *z = &h->rows[prng_below(&h->random, STEPS)];
    struct row xy = merged(x, y), yz = merged(y, z);
    expect_equal_and_release(merged(y, x), row_ref(&xy));
    expect_equal_and_release(merged(&xy, z), merged(x, &yz));
    expect_equal_and_release(merged(&xy, x), row_ref(&xy));
    expect_equal_and_release(merged(x, x), row_ref(x));
    assert_true(is_mixed || !is_unsealed(&xy) || stamp_cmp(xy.stamp, x->stamp) >= 0);

    bool includes = false;
    buf_clear(&h->context);
    assert_int_equal(causal_context(KEY, row_view_of(y), &h->context), KV_OK);
    assert_int_equal(causal_includes(KEY, row_view_of(&xy), buf_bytes(&h->context), &includes), KV_OK);
    assert_true(includes);
    assert_int_equal(causal_includes(KEY, row_view_of(x), buf_bytes(&h->context), &includes), KV_OK);
    assert_true(is_mixed || !includes || xy.stamp.hlc == x->stamp.hlc);
    row_release(&xy);
    row_release(&yz);
}

static void merging_is_commutative_associative_and_idempotent(void **state)
{
    static const uint8_t kinds[] = {0, ROW_CAUSAL, ROW_COUNTER, ROW_SET};
    for (uint64_t seed = 0; seed < 600; seed++) {
        struct history h = {0};
        prng_init(&h.random, seed);
        for (unsigned step = 0; step < STEPS; step++) {
            struct replica *r = &h.replicas[prng_below(&h.random, REPLICAS)];
            r->id = (uint32_t)(r - h.replicas) + 1;
            random_step(&h, r, kinds[seed % 4], step);
            h.rows[step] = row_ref(&r->row);
        }
        for (unsigned i = 0; i < 40; i++)
            check_laws(&h, kinds[seed % 4] == 0);
        for (unsigned i = 0; i < STEPS; i++)
            row_release(&h.rows[i]);
        for (unsigned i = 0; i < REPLICAS; i++)
            row_release(&h.replicas[i].row);
        buf_deinit(&h.context);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(merging_is_commutative_associative_and_idempotent)};
    now = hlc_from_ms(UINT64_C(1800000000000));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
