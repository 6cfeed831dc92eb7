/* Which words of a line are options: a value may look like one, but no option fills the place of a missing argument. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "cmd/kvcli/line.h"

static const struct argp_option OPTIONS[] = {
    {0, 0, 0, 0, "A heading", 1},         {"nodes", 'n', "LIST", 0, "", 0}, {"json", 0x100, 0, 0, "", 0},
    {"verbose", 'v', 0, 0, "", 0},        {"ttl", 0x101, "S", 0, "", 0},    {"null", '0', 0, 0, "", 0},
    {"nothing-else", 0x102, 0, 0, "", 0}, {"limit", 0x103, "N", 0, "", 0},  {0},
};

enum { OF_PUT = 1, OF_SCAN = 2 };

static uint64_t bit_of(const struct argp_option *o)
{
    return o->key == 0x101 ? OF_PUT : o->key == '0' || o->key == 0x103 ? OF_SCAN : 0;
}

static struct line_need need(const char *command, const char *next)
{
    (void)next;
    return strcmp(command, "put") == 0    ? (struct line_need){2, 2, OF_PUT}
           : strcmp(command, "get") == 0  ? (struct line_need){1, 1, 0}
           : strcmp(command, "skew") == 0 ? (struct line_need){0, 1, 0}
                                          : (struct line_need){0, 0, 0};
}

/* Sorts the words of a line and puts them together again. */
static const char *sorted(const char *line, struct line_gap *gap)
{
    static char copy[256], text[256];
    char *argv[32] = {(char *)"p"}, *out[66], *save = NULL;
    int argc = 1;
    snprintf(copy, sizeof copy, "%s", line);
    for (char *word = strtok_r(copy, " ", &save); word; word = strtok_r(NULL, " ", &save))
        argv[argc++] = word;
    int count = line_sort(&(struct line_grammar){OPTIONS, bit_of, need}, argc, argv, out, gap);
    assert_true(count <= argc + 1);
    text[0] = 0;
    for (int i = 1; i < count; i++)
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s%s", i > 1 ? " " : "", out[i]);
    return text;
}

static void test_lines(void **state)
{
    static const struct {
        const char *line, *sorted;
    } CASES[] = {
        {"", ""},
        {"-v --json", "-v --json"},
        {"put k v", "-- put k v"},
        {"--json put k v --ttl 5", "--json --ttl 5 -- put k v"},
        {"-n a,b put --ttl=5 k v -v", "-n a,b --ttl=5 -v -- put k v"},
        {"put --ttl 5 k v", "--ttl 5 -- put k v"},
        {"-vn a put k v", "-vn a -- put k v"},
        /* No options of ours. */
        {"put temp -5", "-- put temp -5"},
        {"put k -noverify", "-- put k -noverify"},
        {"put k -Xmx1g --ttl 5", "--ttl 5 -- put k -Xmx1g"},
        {"put -1 -2", "-- put -1 -2"},
        {"skew -1000", "-- skew -1000"},
        /* Options of another command, but the only value there is. */
        {"put k --limit=3 --ttl 5", "--ttl 5 -- put k --limit=3"},
        {"put k --limit", "-- put k --limit"},
        {"put k -0", "-- put k -0"},
        {"put k -", "-- put k -"},
        /* Nothing stands in front of them: options, and the key is missing. */
        {"get --json", "--json -- get"},
        {"put --json v", "--json -- put v"},
        /* Enough words: then it is a mistake, which argp or the command names. */
        {"get k --jsno", "--jsno -- get k"},
        {"get k -V", "-- get k -V"},
        {"skew --hurry", "--hurry -- skew"},
        /* Cut short, as getopt_long allows. */
        {"get k --verb", "--verb -- get k"},
        {"put k v --tt 5", "--tt 5 -- put k v"},
        /* Behind -- nothing is an option. */
        {"put -- --json -v", "-- put --json -v"},
        {"put k -- --json", "-- put k --json"},
        {"put k -- --", "-- put k --"},
        {"put k -- --help", "-- put k --help"},
        {"put --help", "--help -- put"},
        {"put k v --help", "--help -- put k v"},
        {"put k v --ttl=--json", "--ttl=--json -- put k v"},
        {"-- put k --json", "-- put k --json"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct line_gap gap;
        assert_string_equal(sorted(CASES[i].line, &gap), CASES[i].sorted);
        assert_null(gap.word);
    }
}

static void test_gaps(void **state)
{
    static const struct {
        const char *line, *option, *word;
    } CASES[] = {
        {"put k --json", "", "--json"},
        {"put k --js", "", "--js"},
        {"put k --n", "--n", ""},
        {"put k --ttl=5", "", "--ttl=5"},
        {"put k --ttl 5 --json", "", "--ttl"},
        {"put k -v", "", "-v"},
        {"put k -vnhost:1", "", "-vnhost:1"},
        {"put k -V", "", "-V"},
        {"get --version", "", "--version"},
        {"put k --help", "", "--help"},
        {"put k --", "", "--"},
        {"put k v --nodes --json", "--nodes", "--json"},
        {"put k v -n --ttl=5", "-n", "--ttl=5"},
        {"put k v --nodes", "--nodes", ""},
        {"put --nodes -- k v", "--nodes", "--"},
        {"--nodes --ttl=5 put k v", "--nodes", "--ttl=5"},
        {"--nodes --json -- put k v", "--nodes", "--json"},
        {"--nodes --json", "--nodes", "--json"},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct line_gap gap;
        sorted(CASES[i].line, &gap);
        assert_non_null(gap.word);
        assert_string_equal(gap.word, CASES[i].word);
        assert_string_equal(gap.option ? gap.option : "", CASES[i].option);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_lines),
        cmocka_unit_test(test_gaps),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
