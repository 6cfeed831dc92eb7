/* The decisions of `kvcli lock`: when its group is signalled, what a stop of the command means, and whether a program can run. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>
#include <errno.h>
#include <signal.h>

#include "cmd/kvcli/lock/ending.h"
#include "cmd/kvcli/lock/program.h"
#include "cmd/kvcli/lock/terminal.h"
#include "kv_lock.h"

/* A lease that was renewed at the time 0. */
static struct ending renewed(uint64_t ttl_ms)
{
    return (struct ending){ttl_ms, ttl_ms / 10 * 9, ENDING_NEVER, ENDING_NEVER};
}

static void test_default_schedule(void **state)
{
    struct ending e = renewed(KV_LOCK_TTL_DEFAULT_MS);
    assert_int_equal(ending_signal(&e, 7499), 0);
    assert_int_equal(ending_signal(&e, 7500), SIGTERM);
    e.terminated_ms = 7500;
    assert_int_equal(ending_signal(&e, 8499), 0);
    assert_int_equal(ending_signal(&e, 8500), SIGKILL);
}

static void test_every_ttl_leaves_time_to_renew_and_to_kill(void **state)
{
    for (uint64_t ttl_ms = KV_LOCK_TTL_MIN_MS; ttl_ms <= KV_LOCK_TIME_MAX_MS; ttl_ms += ttl_ms / 7) {
        struct ending e = renewed(ttl_ms);
        e.terminated_ms = ending_next_ms(&e);
        assert_true(e.terminated_ms > ttl_ms / 3 * 2);
        assert_in_range(ending_next_ms(&e), e.terminated_ms + 100, e.deadline_ms - 50);
    }
}

static void test_a_late_start_shortens_the_grace(void **state)
{
    struct ending e = renewed(10000);
    assert_int_equal(ending_signal(&e, 8400), SIGTERM);
    assert_int_equal(ending_signal(&e, 8500), SIGKILL);
    assert_int_equal(ending_signal(&e, 3600000), SIGKILL);
    e.terminated_ms = 8400;
    assert_int_equal(ending_next_ms(&e), 8500);
    e = (struct ending){10000, 0, ENDING_NEVER, ENDING_NEVER};
    assert_int_equal(ending_signal(&e, 0), SIGKILL);
}

static void test_a_renewal_does_not_extend_the_grace(void **state)
{
    struct ending e = renewed(3600000);
    e.wanted_ms = 100;
    assert_int_equal(ending_signal(&e, 99), 0);
    assert_int_equal(ending_signal(&e, 100), SIGTERM);
    e.terminated_ms = 100;
    e.deadline_ms *= 2;
    assert_int_equal(ending_next_ms(&e), 100 + ENDING_GRACE_MAX_MS);
}

static void test_stops(void **state)
{
    assert_int_equal(terminal_stop_reaction(SIGTSTP, FOREGROUND_COMMAND, false), STOP_JOB);
    assert_int_equal(terminal_stop_reaction(SIGSTOP, FOREGROUND_COMMAND, false), STOP_JOB);
    assert_int_equal(terminal_stop_reaction(SIGTSTP, FOREGROUND_JOB, true), STOP_KVCLI);
    assert_int_equal(terminal_stop_reaction(SIGTSTP, FOREGROUND_NO_TERMINAL, true), STOP_KVCLI);
    assert_int_equal(terminal_stop_reaction(SIGTTIN, FOREGROUND_JOB, false), STOP_GIVE_TERMINAL);
    assert_int_equal(terminal_stop_reaction(SIGTTOU, FOREGROUND_COMMAND, false), STOP_GIVE_TERMINAL);
    assert_int_equal(terminal_stop_reaction(SIGTTIN, FOREGROUND_OTHER, false), STOP_JOB);
    assert_int_equal(terminal_stop_reaction(SIGSTOP, FOREGROUND_OTHER, false), STOP_IGNORE);
    assert_int_equal(terminal_stop_reaction(SIGTTIN, FOREGROUND_NO_TERMINAL, false), STOP_IGNORE);
}

static void test_programs(void **state)
{
    assert_int_equal(program_check("sh", NULL), 0);
    assert_int_equal(program_check("sh", "/nowhere::/etc/passwd:/bin"), 0);
    assert_int_equal(program_check("/bin/sh", "/nowhere"), 0);
    assert_int_equal(program_check("sh", "/nowhere"), ENOENT);
    assert_int_equal(program_check("", "/bin"), ENOENT);
    assert_int_equal(program_check("passwd", "/etc:/nowhere"), EACCES);
    assert_int_equal(program_check("/etc", NULL), EACCES);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_default_schedule),
        cmocka_unit_test(test_every_ttl_leaves_time_to_renew_and_to_kill),
        cmocka_unit_test(test_a_late_start_shortens_the_grace),
        cmocka_unit_test(test_a_renewal_does_not_extend_the_grace),
        cmocka_unit_test(test_stops),
        cmocka_unit_test(test_programs),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
