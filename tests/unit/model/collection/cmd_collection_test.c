/* Hashes, lists and sets as bytes. This is how they are on the disks of released clusters. */
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <cmocka.h>

#include "model/collection/collection.h"
#include "report/json.h"
#include "kv_error.h"

#define ITEM(name_, ...) {.name = {(const uint8_t *)(name_), sizeof(name_) - 1}, __VA_ARGS__}
#define VALUE(value_)    .value = {(const uint8_t *)(value_), sizeof(value_) - 1}

/* What is in the store, and how kvcli shows it. */
static void bytes_stay_as_they_are(void **state)
{
    const struct {
        enum collection_kind kind;
        struct collection_item items[2];
        uint32_t count;
        struct bytes bytes;
        const char *json;
    } cases[] = {
        {COLLECTION_HASH,
         {ITEM("a", VALUE("1")), ITEM("b", VALUE(""))},
         2,
         bytes_of("\0gureumh\0\0\0\2\0\0\0\7\1a\1"
                  "1\1b\0",
                  23),
         "{\"a\":\"1\",\"b\":\"\"}"},
        {COLLECTION_LIST,
         {ITEM("b", VALUE("")), ITEM("a", VALUE(""))},
         2,
         bytes_of("\0gureuml\0\0\0\2\0\0\0\4\1b\1a", 20),
         "[\"b\",\"a\"]"},
        {COLLECTION_SET, {ITEM("", VALUE(""))}, 1, bytes_of("\0gureums\0\0\0\1\0\0\0\1\0", 17), "[\"\"]"},
        {COLLECTION_SORTED,
         {ITEM("b", .score = -1.5), ITEM("a", .score = INFINITY)},
         2,
         bytes_of("\0gureumz\0\0\0\2\0\0\0\24\xbf\xf8\0\0\0\0\0\0\1b\x7f\xf0\0\0\0\0\0\0\1a", 36),
         "[[\"b\",-1.5],[\"a\",\"inf\"]]"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf out = {0};
        assert_int_equal(collection_write(&out, cases[i].kind, cases[i].items, cases[i].count), KV_OK);
        assert_int_equal(out.len, cases[i].bytes.len);
        assert_memory_equal(out.data, cases[i].bytes.data, out.len);
        json_t *json = json_value(buf_bytes(&out), 0);
        char *text = json_dumps(json, JSON_COMPACT | JSON_REAL_PRECISION(3));
        assert_string_equal(text, cases[i].json);
        free(text);
        json_decref(json);
        buf_deinit(&out);
    }
}

static bool reads(const void *data, size_t len)
{
    struct collection c;
    struct collection_item item;
    if (collection_open(bytes_of(data, len), &c) == COLLECTION_UNKNOWN)
        return false;
    while (collection_next(&c, &item))
        continue;
    return !c.broken;
}

static void only_one_way_of_writing_is_read(void **state)
{
    assert_true(reads("\0gureums\0\0\0\2\0\0\0\4\1a\1b", 20));
    assert_true(reads("\0gureums\0\0\0\2\0\0\0\4\1a\1b and more", 29));
    assert_false(reads("\0gureums\0\0\0\2\0\0\0\4\1b\1a", 20));        /* out of order */
    assert_false(reads("\0gureums\0\0\0\2\0\0\0\4\1a\1a", 20));        /* twice the same */
    assert_false(reads("\0gureums\0\0\0\1\0\0\0\4\1a\1b", 20));        /* more than it says */
    assert_false(reads("\0gureums\0\0\0\3\0\0\0\4\1a\1b", 20));        /* fewer */
    assert_false(reads("\0gureums\0\0\0\0\0\0\0\0", 16));              /* none */
    assert_false(reads("\0gureums\0\0\0\2\0\0\0\5\1a\1b", 20));        /* cut off */
    assert_false(reads("\0gureums\0\0\0\1\0\0\0\6\377\0\0\0\1a", 22)); /* a length that one byte can say */
    assert_false(reads("\0gureumy\0\0\0\2\0\0\0\4\1a\1b", 20));        /* a type of later releases */
    assert_false(reads("\0gureumz\0\0\0\1\0\0\0\12\x7f\xf8\0\0\0\0\0\0\1a", 26)); /* NaN */
}

static void one_mebibyte_is_the_limit(void **state)
{
    struct buf out = {0};
    uint8_t *large = calloc(1, COLLECTION_MAX_BYTES);
    struct collection_item item = {.name = {large, COLLECTION_MAX_BYTES - 21}};
    assert_int_equal(collection_write(&out, COLLECTION_LIST, &item, 1), KV_OK);
    assert_int_equal(out.len, COLLECTION_MAX_BYTES);
    assert_true(reads(out.data, out.len));
    item.name.len++;
    assert_int_equal(collection_write(&out, COLLECTION_LIST, &item, 1), KV_E_TOO_LARGE);
    assert_int_equal(out.len, COLLECTION_MAX_BYTES);
    buf_deinit(&out);
    free(large);
}

static void a_stream_begins_with_its_last_id(void **state)
{
    struct bytes id = bytes_str("0123456789abcdef"), none = bytes_str(""), cut = bytes_str("0");
    const struct {
        struct collection_item items[2];
        uint32_t count;
        bool broken;
    } cases[] = {
        {{{.name = none, .value = id}}, 1, false},
        {{{.name = none, .value = id}, {.name = id}}, 2, false},
        {{{.name = id, .value = id}}, 1, true},
        {{{.name = none, .value = cut}}, 1, true},
        {{{.name = none, .value = id}, {.name = cut}}, 2, true},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct buf out = {0};
        struct collection c;
        assert_int_equal(collection_write(&out, COLLECTION_STREAM, cases[i].items, cases[i].count), KV_OK);
        assert_int_equal(collection_open(buf_bytes(&out), &c), COLLECTION_STREAM);
        for (struct collection_item item; collection_next(&c, &item);)
            continue;
        assert_int_equal(c.broken, cases[i].broken);
        buf_deinit(&out);
    }
}

static void an_item_is_found_in_place(void **state)
{
    /* The fields a and ab expire at 7 and never. */
    static const char HASH[] = "\0gureumH\0\0\0\2\0\0\0\11\1a\1x\2ab\1y"
                               "\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\7\0\0\0\0\0\0\0\0";
    static const char SORTED[] = "\0gureumz\0\0\0\2\0\0\0\23\xbf\xf8\0\0\0\0\0\0\1b\x7f\xf0\0\0\0\0\0\0\0";
    static const char SHORT[] = "\0gureums\0\0\0\2\0\0\0\4\1a\2b", LONG[] = "\0gureums\0\0\0\1\0\0\0\3\1a\0";
    struct bytes hash = bytes_of(HASH, sizeof HASH - 1), sorted = bytes_of(SORTED, sizeof SORTED - 1);
    struct collection_item item;
    assert_int_equal(collection_find(hash, bytes_str("a"), &item), KV_OK);
    assert_true(bytes_eq(item.value, bytes_str("x")) && item.expires_ms == 7);
    assert_int_equal(collection_find(hash, bytes_str("ab"), &item), KV_OK);
    assert_true(bytes_eq(item.value, bytes_str("y")) && item.expires_ms == 0);
    assert_int_equal(collection_find(hash, bytes_str("bb"), &item), KV_E_NOT_FOUND);
    assert_int_equal(collection_find(hash, bytes_str("x"), &item), KV_E_NOT_FOUND);
    assert_int_equal(collection_find(sorted, bytes_str(""), &item), KV_OK);
    assert_true(isinf(item.score));
    assert_int_equal(collection_find(bytes_of(SHORT, sizeof SHORT - 1), bytes_str("a"), &item), KV_E_CORRUPT);
    assert_int_equal(collection_find(bytes_of(LONG, sizeof LONG - 1), bytes_str("a"), &item), KV_E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stream_begins_with_its_last_id), cmocka_unit_test(an_item_is_found_in_place),
        cmocka_unit_test(bytes_stay_as_they_are),           cmocka_unit_test(only_one_way_of_writing_is_read),
        cmocka_unit_test(one_mebibyte_is_the_limit),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
