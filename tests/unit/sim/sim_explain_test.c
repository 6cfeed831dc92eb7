/* kvsim_explain on failures that planted bugs do not cover: crashes, endless loops and the expectations of scenarios. */
#include <setjmp.h>
#include <signal.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>
#undef expect_value /* The scenarios have a function of this name. */

#include "base/assert.h"
#include "sim/explain/explain.h"
#include "sim/scenarios/scenario.h"

static char page[1 << 20];

static int explain(void (*play)(struct run *))
{
    char path[] = "/tmp/explain-XXXXXX";
    int descriptor = mkstemp(path);
    assert_true(descriptor >= 0);
    struct scenario scenario = {"test", "a <test>", 5, play};
    struct run_config config = {.seed = 1, .ops = 60, .seconds = 2, .scenario = &scenario};
    int status =
        kvsim_explain(&config, &(struct explain_options){.path = path, .seconds = 600, .command = "kvsim"});
    ssize_t len = read(descriptor, page, sizeof page - 1);
    assert_true(len > 0);
    page[len] = '\0';
    close(descriptor);
    unlink(path);
    return status;
}

#define assert_page_has(text) assert_non_null(strstr(page, text))

static void passes(struct run *r)
{
    expect_put(r, "key", "one", true);
}

static void test_passing_run_says_so(void **state)
{
    assert_int_equal(explain(passes), 0);
    assert_page_has("This run passes");
    assert_null(strstr(page, "<svg"));
}

static void wrong_value_under_load(struct run *r)
{
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "<k>", at);
    load(r, 0);
    shift_clock(r, at[0], 300);
    crash(r, at[2]);
    rest(r, 2000);
    expect_put(r, "<k>", "a&b", true);
    expect_value(r, "<k>", "other", true);
}

static void test_key_is_drawn_and_load_removed(void **state)
{
    assert_int_equal(explain(wrong_value_under_load), 1);
    assert_page_has("0 operations and 0 faults");
    assert_page_has("strict put \"a&#38;b\"");
    assert_page_has("syncs to disk: ");
    assert_page_has("has a clock that is 300 ms ahead");
    assert_page_has(" crashes<");
    assert_page_has("must sync a write to its disk");
    assert_null(strstr(page, "may acknowledge"));
    assert_null(strstr(page, "epoch"));
    assert_null(strstr(page, "<k>"));
    assert_null(strstr(page, "<test>"));
}

static void overlapping_puts_and_late_write(struct run *r)
{
    struct sim *s = sim_of(r);
    struct sim_options options = {0};
    uint32_t at[PREFERENCE_MAX];
    places_of(r, "key", at);
    hold(r, at[2]);
    uint32_t client = sim_client(s);
    struct sim_call *first = sim_put(s, client, at[0], "key", "one", &options);
    (void)sim_wait(s, sim_put(s, client, at[0], "key", "two", &options));
    (void)sim_wait(s, first);
    expect_value(r, "key", "three", true);
    rest(r, 10);
    resume(r, at[2]);
    rest(r, 100);
}

static void test_overlaps_and_ends_of_faults_are_drawn(void **state)
{
    assert_int_equal(explain(overlapping_puts_and_late_write), 1);
    assert_page_has("concurrent operation");
    assert_page_has(" resumes<");
}

static void isolated_node_expected_alive(struct run *r)
{
    split(r, 1u << 3);
    rest(r, 15000);
    expect_alive(r, 3, 1000);
}

static void test_membership_is_drawn(void **state)
{
    assert_int_equal(explain(isolated_node_expected_alive), 1);
    assert_page_has("believes n3 dead");
    assert_page_has("network partition: clients, n1, n2, n4 and n5 | n3");
}

static void wrong_member_count(struct run *r)
{
    (void)join(r);
    expect_members(r, 7, 10000);
}

static void test_paxos_is_drawn(void **state)
{
    assert_int_equal(explain(wrong_member_count), 1);
    assert_page_has("promise ballot");
    assert_page_has("[6 members]");
}

static void asserts(struct run *r)
{
    passes(r);
    KV_ASSERT(r == NULL);
}

static void is_killed(struct run *r)
{
    passes(r);
    (void)raise(SIGKILL);
}

static void loops(struct run *r)
{
    passes(r);
    for (volatile bool forever = true; forever;)
        continue;
}

static void test_runs_that_do_not_end_are_drawn(void **state)
{
    static const struct {
        void (*play)(struct run *);
        const char *text;
    } cases[] = {{asserts, "r == NULL"}, {is_killed, "The code crashed"}, {loops, "endless loop"}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(explain(cases[i].play), 1);
        assert_page_has(cases[i].text);
        assert_page_has("class='message");
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_passing_run_says_so),
        cmocka_unit_test(test_key_is_drawn_and_load_removed),
        cmocka_unit_test(test_overlaps_and_ends_of_faults_are_drawn),
        cmocka_unit_test(test_membership_is_drawn),
        cmocka_unit_test(test_paxos_is_drawn),
        cmocka_unit_test(test_runs_that_do_not_end_are_drawn),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
