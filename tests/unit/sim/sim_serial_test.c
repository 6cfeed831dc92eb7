/* The checker for strict serializability, on the textbook anomalies and against an exhaustive search. */
#include "unit/sim/sim_support.h"

#include <stdlib.h>

#include "sim/check/serial_check.h"

enum { X, Y };

#define NONE   SERIAL_ABSENT
#define PUT    SERIAL_PUT
#define DELETE SERIAL_DELETE

#define DONE(start, end, ...) {.outcome = SERIAL_DONE, .start_us = (start), .end_us = (end), __VA_ARGS__}
#define UNKNOWN(start, ...)   {.outcome = SERIAL_UNKNOWN, .start_us = (start), __VA_ARGS__}
#define REFUSED(start, end, ...) \
    {.outcome = SERIAL_NOT_APPLIED, .start_us = (start), .end_us = (end), __VA_ARGS__}

#define VERDICT(...)                             \
    serial_check(&(struct serial_history){       \
        (const struct serial_op[]){__VA_ARGS__}, \
        sizeof(const struct serial_op[]){__VA_ARGS__} / sizeof(struct serial_op), 0})
#define ACCEPTS(...) assert_null(VERDICT(__VA_ARGS__).what)
#define REJECTS(...) assert_non_null(VERDICT(__VA_ARGS__).what)

static void overlapping_operations_may_run_in_either_order(void **state)
{
    ACCEPTS(DONE(1, 9, .writes = {PUT, PUT}), DONE(2, 3, .reads = {1, 1}));
    ACCEPTS(DONE(1, 9, .writes = {PUT, PUT}), DONE(2, 3, .reads = {NONE, NONE}));
    ACCEPTS(DONE(1, 9, .writes = {PUT}), DONE(2, 9, .writes = {PUT}), DONE(10, 11, .reads = {1}));
}

static void a_torn_read_is_rejected(void **state)
{
    struct serial_verdict v = VERDICT(DONE(1, 2, .writes = {PUT, PUT}), DONE(3, 9, .writes = {PUT, PUT}),
                                      DONE(4, 5, .reads = {2, 1}));
    assert_non_null(v.what);
    assert_int_equal(v.op, 3);
}

static void a_stale_read_is_rejected(void **state)
{
    REJECTS(DONE(1, 2, .writes = {PUT}), DONE(3, 4, .writes = {PUT}), DONE(5, 6, .reads = {1}));
    REJECTS(DONE(1, 2, .writes = {PUT}), DONE(3, 4, .reads = {NONE}));
}

static void a_lost_update_and_write_skew_are_rejected(void **state)
{
    REJECTS(DONE(1, 9, .reads = {NONE}, .writes = {PUT}), DONE(2, 9, .reads = {NONE}, .writes = {PUT}));
    REJECTS(DONE(1, 2, .writes = {PUT, PUT}), DONE(3, 9, .reads = {1, 1}, .writes = {[X] = PUT}),
            DONE(4, 9, .reads = {1, 1}, .writes = {[Y] = PUT}));
}

static void real_time_orders_operations_on_different_keys(void **state)
{
    REJECTS(DONE(1, 9, .reads = {NONE, 3}), DONE(2, 3, .writes = {[X] = PUT}),
            DONE(4, 5, .writes = {[Y] = PUT}));
    ACCEPTS(DONE(1, 9, .reads = {NONE, 3}), DONE(2, 4, .writes = {[X] = PUT}),
            DONE(3, 5, .writes = {[Y] = PUT}));
}

static void a_value_needs_a_writer_that_may_have_committed(void **state)
{
    REJECTS(REFUSED(1, 2, .writes = {PUT}), DONE(3, 4, .reads = {1}));
    REJECTS(REFUSED(1, 2, .writes = {PUT}, .glimpsed_us = 1));
    REJECTS(DONE(1, 2, .writes = {[Y] = PUT}), DONE(3, 4, .reads = {1}));
    REJECTS(DONE(1, 2, .reads = {7}));
    REJECTS(DONE(1, 2, .reads = {2}), DONE(3, 4, .writes = {PUT}));
}

static void an_unknown_transaction_is_all_or_nothing(void **state)
{
    ACCEPTS(UNKNOWN(1, .writes = {PUT, PUT}), DONE(3, 4, .reads = {NONE, NONE}), DONE(5, 6, .reads = {1, 1}));
    REJECTS(UNKNOWN(1, .writes = {PUT, PUT}), DONE(3, 4, .reads = {[X] = 1}),
            DONE(5, 6, .reads = {[Y] = NONE}));
    REJECTS(UNKNOWN(1, .writes = {PUT, PUT}, .glimpsed_us = 2), DONE(5, 6, .reads = {[Y] = NONE}));
}

static void the_conditions_of_an_unknown_transaction_count_once_it_is_seen(void **state)
{
    ACCEPTS(UNKNOWN(1, .reads = {3}, .writes = {PUT}), UNKNOWN(2, .writes = {PUT}),
            UNKNOWN(3, .reads = {2}, .writes = {PUT}), DONE(5, 6, .reads = {1}));
    ACCEPTS(DONE(1, 2, .writes = {PUT}), UNKNOWN(3, .reads = {NONE}, .writes = {PUT}),
            DONE(5, 6, .reads = {1}));
    REJECTS(DONE(1, 2, .writes = {PUT}), UNKNOWN(3, .reads = {NONE}, .writes = {PUT}),
            DONE(5, 6, .reads = {2}));
}

static void an_unknown_delete_explains_one_later_absence(void **state)
{
    ACCEPTS(UNKNOWN(1, .writes = {DELETE}), DONE(2, 3, .writes = {PUT}), DONE(4, 5, .reads = {NONE}));
    REJECTS(DONE(2, 3, .writes = {PUT}), DONE(4, 5, .reads = {NONE}), UNKNOWN(6, .writes = {DELETE}));
    REJECTS(UNKNOWN(1, .writes = {DELETE}), DONE(2, 3, .writes = {PUT}), DONE(4, 5, .reads = {NONE}),
            DONE(6, 7, .writes = {PUT}), DONE(8, 9, .reads = {NONE}));
}

static void presence_needs_a_put_that_may_have_come_first(void **state)
{
    ACCEPTS(DONE(1, 2, .writes = {PUT}), DONE(3, 4, .reads = {SERIAL_PRESENT}));
    ACCEPTS(UNKNOWN(1, .writes = {PUT}), DONE(3, 4, .reads = {SERIAL_PRESENT}));
    REJECTS(DONE(1, 2, .reads = {SERIAL_PRESENT}), UNKNOWN(3, .writes = {PUT}));
    REJECTS(DONE(1, 2, .writes = {PUT}), DONE(3, 9, .reads = {SERIAL_PRESENT}, .writes = {DELETE}),
            DONE(4, 9, .reads = {SERIAL_PRESENT}, .writes = {DELETE}));
}

static void a_value_expires_neither_early_nor_late(void **state)
{
    ACCEPTS(DONE(1, 2, .writes = {SERIAL_PUT_TTL}, .ttl_us = 10), DONE(5, 6, .reads = {1}),
            DONE(20, 21, .reads = {NONE}));
    REJECTS(DONE(1, 2, .writes = {SERIAL_PUT_TTL}, .ttl_us = 10), DONE(5, 6, .reads = {NONE}));
    REJECTS(DONE(1, 2, .writes = {SERIAL_PUT_TTL}, .ttl_us = 10), DONE(20, 21, .reads = {1}));
}

#define LEASE(start, end, ...) DONE(start, end, .writes = {SERIAL_PUT_TTL}, .ttl_us = 10, __VA_ARGS__)

static void a_slow_read_does_not_see_the_expiry_of_a_value_that_was_renewed_in_time(void **state)
{
    REJECTS(LEASE(1, 2), DONE(3, 14, .reads = {NONE}), LEASE(6, 7, .reads = {1}));
    REJECTS(LEASE(1, 2), DONE(3, 14, .reads = {NONE}, .writes = {[Y] = PUT}), LEASE(6, 7, .reads = {1}));
    ACCEPTS(LEASE(1, 2), DONE(3, 17, .reads = {NONE}),
            LEASE(6, 7, .reads = {1})); /* The renewal has expired too. */
    ACCEPTS(LEASE(1, 2), DONE(3, 14, .reads = {NONE}),
            LEASE(6, 12, .reads = {1})); /* The renewal came too late. */
}

static void a_read_of_an_expiry_follows_earlier_writes_of_other_keys(void **state)
{
    REJECTS(LEASE(1, 2), DONE(3, 14, .reads = {NONE, NONE}), DONE(6, 7, .writes = {[Y] = PUT}));
    ACCEPTS(LEASE(1, 2), DONE(3, 14, .reads = {NONE, 3}), DONE(6, 7, .writes = {[Y] = PUT}));
}

/* Random histories. */

enum { SMALL = 6, KEYS = 3 };

static bool runs_in_order(const struct serial_op *ops, const uint32_t *order)
{
    uint32_t writers[KEYS] = {NONE, NONE, NONE};
    for (uint32_t i = 0; i < SMALL; i++) {
        const struct serial_op *op = &ops[order[i]];
        for (uint32_t later = i + 1; later < SMALL; later++)
            if (ops[order[later]].end_us < op->start_us)
                return false;
        for (uint32_t key = 0; key < KEYS; key++) {
            if (op->reads[key] && op->reads[key] != writers[key])
                return false;
            if (op->writes[key])
                writers[key] = op->writes[key] == PUT ? order[i] + 1 : NONE;
        }
    }
    return true;
}

static bool has_serial_order(const struct serial_op *ops)
{
    for (uint32_t code = 0; code < 720; code++) {
        uint32_t order[SMALL] = {0, 1, 2, 3, 4, 5};
        for (uint32_t i = 0, rest = code; i < SMALL; rest /= SMALL - i, i++) {
            uint32_t other = i + rest % (SMALL - i), swapped = order[i];
            order[i] = order[other];
            order[other] = swapped;
        }
        if (runs_in_order(ops, order))
            return true;
    }
    return false;
}

/* Runs `count` random operations in an order that their overlapping intervals permit, but that is not the order of their
 * starts. */
static void draw_history(struct prng *prng, struct serial_op *ops, uint32_t count)
{
    uint32_t writers[KEYS] = {NONE, NONE, NONE};
    for (uint32_t turn = 0; turn < count; turn++) {
        uint32_t i = turn / 3 * 3 + 2 - turn % 3;
        ops[i] = (struct serial_op)DONE(10 * i, 10 * (i / 3 * 3 + 2) + prng_below(prng, 40), .ttl_us = 0);
        for (uint32_t key = 0; key < KEYS; key++) {
            static const uint8_t WRITES[] = {SERIAL_NO_WRITE, SERIAL_NO_WRITE, PUT, PUT, DELETE};
            ops[i].reads[key] = prng_below(prng, 2) ? writers[key] : 0;
            ops[i].writes[key] = WRITES[prng_below(prng, sizeof WRITES)];
            if (ops[i].writes[key])
                writers[key] = ops[i].writes[key] == PUT ? i + 1 : NONE;
        }
    }
}

static void the_checker_agrees_with_an_exhaustive_search(void **state)
{
    struct prng prng;
    uint32_t accepted = 0, runs = 3000;
    prng_init(&prng, 1);
    for (uint32_t run = 0; run < runs; run++) {
        struct serial_op ops[SMALL];
        draw_history(&prng, ops, SMALL);
        uint32_t wrong = (uint32_t)prng_below(&prng, SMALL + 1);
        ops[prng_below(&prng, SMALL)].reads[prng_below(&prng, KEYS)] = wrong ? wrong : NONE;
        bool accepts = !serial_check(&(struct serial_history){ops, SMALL, 0}).what;
        assert_int_equal(accepts, has_serial_order(ops));
        accepted += accepts;
    }
    assert_in_range(accepted, runs / 10, runs - runs / 10);
}

static void a_long_history_is_judged(void **state)
{
    enum { LONG = 30000 };
    struct prng prng;
    struct serial_op *ops = calloc(LONG, sizeof *ops);
    prng_init(&prng, 2);
    draw_history(&prng, ops, LONG);
    struct serial_verdict v = serial_check(&(struct serial_history){ops, LONG, 0});
    assert_null(v.what);
    assert_int_equal(v.judged, LONG);
    free(ops);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(overlapping_operations_may_run_in_either_order),
        cmocka_unit_test(a_torn_read_is_rejected),
        cmocka_unit_test(a_stale_read_is_rejected),
        cmocka_unit_test(a_lost_update_and_write_skew_are_rejected),
        cmocka_unit_test(real_time_orders_operations_on_different_keys),
        cmocka_unit_test(a_value_needs_a_writer_that_may_have_committed),
        cmocka_unit_test(an_unknown_transaction_is_all_or_nothing),
        cmocka_unit_test(the_conditions_of_an_unknown_transaction_count_once_it_is_seen),
        cmocka_unit_test(an_unknown_delete_explains_one_later_absence),
        cmocka_unit_test(presence_needs_a_put_that_may_have_come_first),
        cmocka_unit_test(a_value_expires_neither_early_nor_late),
        cmocka_unit_test(a_slow_read_does_not_see_the_expiry_of_a_value_that_was_renewed_in_time),
        cmocka_unit_test(a_read_of_an_expiry_follows_earlier_writes_of_other_keys),
        cmocka_unit_test(the_checker_agrees_with_an_exhaustive_search),
        cmocka_unit_test(a_long_history_is_judged),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
