/* The ordered set of keys, against a plain table of flags. */
#include <stdio.h>

#include "unit/rounds.h"
#include "unit/seeds.h"

#include "base/prng.h"
#include "kv_error.h"
#include "server/storage/cache/key_order.h"

/* All strings of up to DEPTH symbols, behind a common beginning. The symbols are the bytes at which bounds carry over. */
enum { SYMBOLS = 4, DEPTH = 5, KEYS = 4 + 16 + 64 + 256 + 1024 };
static const uint8_t ALPHABET[SYMBOLS] = {0, 1, 'a', UINT8_MAX};

static struct {
    uint8_t text[DEPTH];
    size_t len;
    bool is_present;
} keys[KEYS]; /* In byte order. */

static struct prng prng;
static size_t common_len;

static void enumerate(void)
{
    uint8_t digits[DEPTH] = {0};
    size_t len = 1;
    for (size_t i = 0; i < KEYS; i++) {
        keys[i].len = len;
        keys[i].is_present = false;
        for (size_t at = 0; at < len; at++)
            keys[i].text[at] = ALPHABET[digits[at]];
        if (len < DEPTH) {
            digits[len++] = 0;
            continue;
        }
        while (len > 1 && digits[len - 1] == SYMBOLS - 1)
            len--;
        digits[len - 1]++;
    }
}

static struct bytes key_number(size_t i, struct key_bound *room)
{
    memset(room->data, 'p', common_len);
    memcpy(room->data + common_len, keys[i].text, keys[i].len);
    room->len = common_len + keys[i].len;
    return key_bound_bytes(room);
}

/* Walks the keys from `from` to before `to`, which may be KEYS. */
static void assert_range(const struct key_order *order, size_t from, size_t to, bool reverse)
{
    struct key_bound lower, upper, passed, expected;
    struct key_range all = {.from = key_number(from, &lower), .reverse = reverse};
    all.to = to < KEYS ? key_number(to, &upper) : (struct bytes){0};
    struct key_range rest = all;
    struct key_batch batch = {0};
    size_t at = 0;
    bool has_more = true;
    for (size_t n = from; n < to; n++) {
        size_t i = reverse ? to - 1 - (n - from) : n;
        if (!keys[i].is_present)
            continue;
        assert_true(has_more);
        if (at == key_batch_count(&batch)) {
            assert_int_equal(key_order_first(order, &rest, &batch), KV_OK);
            at = 0;
        }
        assert_true(at < key_batch_count(&batch));
        assert_true(bytes_eq(key_batch_at(&batch, at++), key_number(i, &expected)));
        has_more = key_range_pass(&all, key_bound_bytes(&expected), true, &passed);
        rest = key_range_behind(&all, key_bound_bytes(&passed));
    }
    assert_int_equal(at, key_batch_count(&batch));
    if (has_more) {
        assert_int_equal(key_order_first(order, &rest, &batch), KV_OK);
        assert_int_equal(key_batch_count(&batch), 0);
    }
    key_batch_deinit(&batch);
}

static void change(struct key_order *order, size_t i, bool is_present)
{
    struct key_bound room;
    keys[i].is_present = is_present;
    if (is_present)
        assert_int_equal(key_order_add(order, key_number(i, &room)), KV_OK);
    else
        key_order_remove(order, key_number(i, &room));
}

static void ranges_equal_the_model(void **state)
{
    (void)state;
    static const size_t COMMON_LENS[] = {0, 7, 500, KEY_MAX_BYTES - DEPTH};
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        struct key_order order = {0};
        prng_init(&prng, seed);
        enumerate();
        common_len = COMMON_LENS[seed % 4];
        for (uint32_t phase = 0; phase < 12; phase++) {
            uint64_t percent_added = prng_below(&prng, 101);
            for (uint32_t i = 0; i < KEYS; i++)
                change(&order, prng_below(&prng, KEYS), prng_below(&prng, 100) < percent_added);
            size_t from = prng_below(&prng, KEYS);
            assert_range(&order, 0, KEYS, phase % 2);
            assert_range(&order, from, from + 1 + prng_below(&prng, KEYS - from), prng_below(&prng, 2));
        }
        for (size_t i = 0; i < KEYS; i++)
            change(&order, i, false);
        assert_int_equal(order.bytes, 0);
        key_order_deinit(&order);
    }
}

static void similar_keys_take_little_memory(void **state)
{
    (void)state;
    enum { COUNT = 50000 };
    struct key_order order = {0};
    for (uint32_t i = 0; i < COUNT; i++) {
        char key[64];
        (void)snprintf(key, sizeof key, "log/2027-01-05/host-17/%08u", i * 7919U % COUNT);
        assert_int_equal(key_order_add(&order, bytes_str(key)), KV_OK);
    }
    assert_in_range(order.bytes, COUNT, 8 * COUNT);
    key_order_deinit(&order);
}

int main(int argc, char **argv)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(ranges_equal_the_model, tell_seed),
        cmocka_unit_test(similar_keys_take_little_memory),
    };
    take_seeds(argc, argv, rounds_of(32));
    return cmocka_run_group_tests(tests, NULL, NULL);
}
