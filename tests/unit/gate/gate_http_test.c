/* What the HTTP door tells Prometheus, and which values a condition is about. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "gate/gate.h"
#include "gate/http/http_tag.h"
#include "gate/httpd/permission.h"

static int write_no_metrics(const struct gate *g, struct buf *out)
{
    return KV_OK;
}

static void sums_have_all_their_digits(void **state)
{
    static const struct gate_hooks hooks = {.write_metrics = write_no_metrics};
    static struct gate gate = {.hooks = &hooks};
    struct buf text = {0};
    struct metrics_call *call = metrics_call(&gate.metrics, "http", "GET /kv/KEY");
    metrics_add(&gate.metrics, call, 123456789012, false); /* a day and a half of answers */
    metrics_add(&gate.metrics, call, 5, false);
    assert_int_equal(metrics_write(&gate, &text), KV_OK);
    assert_int_equal(buf_append_byte(&text, 0), KV_OK);
    assert_non_null(strstr((char *)text.data, "_sum{door=\"http\",request=\"GET /kv/KEY\"} 123456.789017\n"));
    buf_deinit(&text);
}

static void a_condition_names_values(void **state)
{
    static const struct {
        const char *field;
        bool is_list, match, none_match;
    } CASES[] = {
        {"*", true, true, false},
        {"\"0000000000000001-0000000000000002\"", true, true, false},
        {"W/\"0000000000000001-0000000000000002\"", true, false, false},
        {"\"x\" ,, \"0000000000000001-0000000000000002\"", true, true, false},
        {"\"a, W/\"", true, false, true},
        {"\"0000000000000001-0000000000000003\"", true, false, true},
        {"0000000000000001-0000000000000002", false, false, true},
        {"\"x\" \"y\"", false, false, true},
        {"\"x", false, false, true},
        {"W/", false, false, true},
        {" , ", false, false, true},
    };
    const struct kv_stamp there = {1, 2}, nothing = {0, 0};
    struct kv_stamp first;
    char tag[TAG_MAX_BYTES];
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct bytes field = bytes_str(CASES[i].field);
        assert_int_equal(tag_is_list(field), CASES[i].is_list);
        assert_int_equal(tag_match(field, there), CASES[i].match);
        assert_int_equal(tag_none_match(field, there), CASES[i].none_match);
        assert_false(tag_match(field, nothing));
        assert_true(tag_none_match(field, nothing));
    }
    assert_true(tag_match((struct bytes){0}, nothing) && tag_none_match((struct bytes){0}, there));
    assert_true(tag_first(bytes_str("W/\"0000000000000009-0000000000000002\", \"x\", "
                                    "\"0000000000000001-0000000000000002\""),
                          &first));
    assert_string_equal(tag_write(first, tag), "\"0000000000000001-0000000000000002\"");
}

/* Returns the initials of the permitted users. Those in lower case have the prefix app/. */
static const char *permitted(enum http_permission permission, const char *key, const char *prefix,
                             bool has_body)
{
    static const struct identity USERS[] = {
        {IDENTITY_NONE, "N", "", false},       {IDENTITY_READER, "R", "", false},
        {IDENTITY_WRITER, "W", "", false},     {IDENTITY_ADMIN, "A", "", false},
        {IDENTITY_READER, "r", "app/", false}, {IDENTITY_WRITER, "w", "app/", false},
        {IDENTITY_ADMIN, "a", "app/", false},
    };
    static char initials[8];
    struct http_target target = {bytes_str(key), bytes_str(prefix), has_body};
    size_t count = 0;
    for (size_t i = 0; i < sizeof USERS / sizeof *USERS; i++)
        if (http_permits(permission, &USERS[i], target))
            initials[count++] = USERS[i].name[0];
    initials[count] = 0;
    return initials;
}

static void a_route_admits_only_the_users_that_it_declares(void **state)
{
    assert_string_equal(permitted(0, "app/1", "app/", true), "");
    assert_string_equal(permitted(PERMIT_PUBLIC, "", "", false), "NRWArwa");
    assert_string_equal(permitted(PERMIT_ANY_USER, "", "", false), "RWArwa");
    assert_string_equal(permitted(PERMIT_READ_KEY, "app/1", "", false), "RWArwa");
    assert_string_equal(permitted(PERMIT_READ_KEY, "other", "app/", true), "RWA");
    assert_string_equal(permitted(PERMIT_WRITE_KEY, "app/1", "", true), "WAwa");
    assert_string_equal(permitted(PERMIT_WRITE_KEY, "other", "app/", true), "WA");
    assert_string_equal(permitted(PERMIT_READ_PREFIX, "", "app/x", false), "RWArwa");
    assert_string_equal(permitted(PERMIT_READ_PREFIX, "app/1", "app", true), "RWA");
    assert_string_equal(permitted(PERMIT_BODY_KEYS, "", "", true), "RWArwa");
    assert_string_equal(permitted(PERMIT_WRITE_MANY, "", "", true), "WAwa");
    assert_string_equal(permitted(PERMIT_WRITE_MANY, "", "app/", false), "WAwa");
    assert_string_equal(permitted(PERMIT_WRITE_MANY, "", "", false), "WA");
    assert_string_equal(permitted(PERMIT_READ_ALL, "app/1", "app/", true), "RWA");
    assert_string_equal(permitted(PERMIT_ADMIN, "app/1", "app/", true), "A");
    assert_string_equal(permitted(PERMIT_ADMIN_ACTION, "app/1", "app/", true), "A");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(sums_have_all_their_digits),
        cmocka_unit_test(a_condition_names_values),
        cmocka_unit_test(a_route_admits_only_the_users_that_it_declares),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
