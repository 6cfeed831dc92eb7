/* Log lines as JSON. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/prng.h"
#include "app/events_json.h"

static void expect_json(const char *line, const char *json)
{
    char out[EVENTS_JSON_BYTES(100)];
    events_json(line, out);
    assert_string_equal(out, json);
}

static void fields_become_strings(void **state)
{
    (void)state;
    expect_json("event=stopped status=0", "{\"event\":\"stopped\",\"status\":\"0\"}");
    expect_json("a= b=\"\"", "{\"a\":\"\",\"b\":\"\"}");
    expect_json("path=/my data/n1 next=1", "{\"path\":\"/my data/n1\",\"next\":\"1\"}");
    expect_json("plain words n=1", "{\"text\":\"plain words\",\"n\":\"1\"}");
}

static void quoted_text_cannot_forge_a_field(void **state)
{
    (void)state;
    expect_json("user=\"x\\\" role=admin \\\\\" n=1", "{\"user\":\"x\\\" role=admin \\\\\",\"n\":\"1\"}");
    expect_json("user=\"\xea\xb5\xac\xff\"", "{\"user\":\"\xea\xb5\xac\\ufffd\"}");
    expect_json("text=\"truncated...", "{\"text\":\"truncated...\"}");
}

static void any_line_gives_valid_json_within_the_stated_size(void **state)
{
    static const char ALPHABET[] = "ab=== \"\"\\\n\xc3\xa9\xff";
    struct prng random;
    (void)state;
    prng_init(&random, 1);
    for (int round = 0; round < 20000; round++) {
        char line[24] = {0};
        size_t len = prng_below(&random, sizeof line);
        for (size_t i = 0; i < len; i++)
            line[i] = ALPHABET[prng_below(&random, sizeof ALPHABET - 1)];
        char *out = malloc(EVENTS_JSON_BYTES(len));
        events_json(line, out);
        assert_true(strlen(out) < EVENTS_JSON_BYTES(len));
        json_t *parsed = json_loads(out, 0, NULL);
        assert_non_null(parsed);
        json_decref(parsed);
        free(out);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(fields_become_strings),
        cmocka_unit_test(quoted_text_cannot_forge_a_field),
        cmocka_unit_test(any_line_gives_valid_json_within_the_stated_size),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
