/* The order of password checks, their throttling, and a users file that changes during a check. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "gate/logins.h"
#include "kv_error.h"

#define FLOOD 500

static char path[] = "/tmp/gureum-users.XXXXXX";
static uv_loop_t loop;
static struct users *users;
static struct logins *logins;
static int finished;

struct attempt {
    int place; /* in the order of results, from 1 */
    bool admitted;
    const char *why;
};

static void print_hex(FILE *f, const uint8_t *data, size_t len)
{
    for (size_t i = 0; i < len; i++)
        (void)fprintf(f, "%02x", data[i]);
}

/* Each letter of `names` is a user. */
static void write_users(const char *names, const char *password)
{
    uint8_t salt[PASSWORD_SALT_BYTES], hash[PASSWORD_HASH_BYTES];
    FILE *f = fopen(path, "w");
    assert_non_null(f);
    assert_int_equal(password_make(bytes_str(password), salt, hash), KV_OK);
    for (; *names; names++) {
        (void)fprintf(f, "%c:read::", *names);
        print_hex(f, salt, sizeof salt);
        (void)fputc(':', f);
        print_hex(f, hash, sizeof hash);
        (void)fputc('\n', f);
    }
    assert_int_equal(fclose(f), 0);
}

static int set_up(void **state)
{
    char error[USERS_ERROR_MAX];
    write_users("abcd", "right");
    finished = 0;
    assert_int_equal(uv_loop_init(&loop), 0);
    assert_int_equal(users_load(path, &users, error), KV_OK);
    logins = logins_create(&loop, users);
    return logins ? 0 : -1;
}

static int tear_down(void **state)
{
    logins_destroy(logins);
    users_free(users);
    return uv_loop_close(&loop);
}

static void on_result(const struct login_result *r, void *arg)
{
    *(struct attempt *)arg =
        (struct attempt){.place = ++finished, .admitted = r->user != NULL, .why = r->why};
}

static void try_login(struct attempt *a, const char *host, const char *name, const char *password)
{
    *a = (struct attempt){0};
    logins_check(logins, host, bytes_str(name), bytes_str(password), on_result, a);
}

/* Runs the loop to its end, and returns its turns. A turn completes one or two hashes. */
static int run_turns(void)
{
    int turns = 0;
    for (; uv_loop_alive(&loop); turns++)
        (void)uv_run(&loop, UV_RUN_ONCE);
    return turns;
}

static void invented_names_share_their_hashes(void **state)
{
    static struct attempt flood[FLOOD];
    struct attempt real;
    char name[32];
    for (int i = 0; i < FLOOD; i++) {
        (void)snprintf(name, sizeof name, "guess%d", i);
        try_login(&flood[i], "host", name, "x");
    }
    try_login(&real, "host", "a", "right");
    assert_int_equal(finished, 0); /* an immediate refusal would reveal that a name is unknown */
    assert_in_range(run_turns(), 1, 4);
    assert_true(real.admitted);
    assert_in_range(real.place, 1, 2);
    for (int i = 0; i < FLOOD; i++)
        assert_true(flood[i].place && !flood[i].admitted);
}

static void parallel_guesses_cost_one_hash(void **state)
{
    static struct attempt flood[FLOOD];
    char password[32];
    for (int i = 0; i < FLOOD; i++) {
        (void)snprintf(password, sizeof password, "guess%d", i);
        try_login(&flood[i], "host", "a", i == FLOOD - 1 ? "right" : password);
    }
    assert_in_range(run_turns(), 1, 2);
    assert_string_equal(flood[0].why, "invalid username-password pair");
    for (int i = 1; i < FLOOD; i++)
        assert_non_null(strstr(flood[i].why, "retry later"));
}

static void many_hosts_with_the_right_password_share_a_hash(void **state)
{
    static struct attempt all[FLOOD];
    char host[32];
    for (int i = 0; i < FLOOD; i++) {
        (void)snprintf(host, sizeof host, "host%d", i / 2);
        try_login(&all[i], host, "a", "right");
    }
    assert_in_range(run_turns(), 1, 4);
    for (int i = 0; i < FLOOD; i++)
        assert_true(all[i].admitted);
}

static void a_verified_password_is_no_shortcut_for_guessing(void **state)
{
    struct attempt owner, first, second;
    try_login(&owner, "home", "a", "right");
    (void)run_turns();
    try_login(&first, "elsewhere", "a", "wrong");
    try_login(&second, "elsewhere", "a", "right");
    (void)run_turns();
    assert_false(second.admitted);
    try_login(&second, "elsewhere", "a", "right"); /* the loop's clock stands still */
    assert_non_null(strstr(second.why, "retry later"));

    try_login(&first, "home", "a", "wrong");
    (void)run_turns();
    try_login(&owner, "home", "a", "right");
    assert_true(owner.admitted);
}

static void a_repeated_wrong_password_is_not_hashed_again(void **state)
{
    struct attempt stale;
    try_login(&stale, "host", "a", "outdated");
    (void)run_turns();
    try_login(&stale, "host", "a", "outdated");
    assert_int_equal(stale.place, 2);
    assert_string_equal(stale.why, "invalid username-password pair");
}

static void a_change_during_the_hash_counts(void **state)
{
    char error[USERS_ERROR_MAX];
    struct attempt changed, removed, added;
    uint64_t credential = users_find(users, bytes_str("a"))->credential;
    try_login(&changed, "one", "a", "right");
    try_login(&removed, "two", "b", "right");
    try_login(&added, "three", "e", "new");
    write_users("ae", "new");
    assert_int_equal(users_reload(users, error), KV_OK);
    (void)run_turns();
    assert_int_equal(finished, 3);
    assert_false(changed.admitted);
    assert_false(removed.admitted);
    assert_true(added.admitted);
    assert_false(users_still_valid(users, "a", credential));
}

static void put_listed(struct access_list *list, const char *name, time_t end_s)
{
    char text[USERS_LINE_MAX];
    (void)snprintf(text, sizeof text, "%s:read::%032d:%064d", name, 0, 0);
    assert_int_equal(access_list_put(list, ACCESS_USER, name, 1, text), KV_OK);
    (void)snprintf(text, sizeof text, "%lld", (long long)end_s);
    assert_int_equal(access_list_put(list, ACCESS_PAIRED, name, 1, text), KV_OK);
}

static void the_password_of_a_client_file_ends_with_its_certificate(void **state)
{
    struct access_list list = {0};
    put_listed(&list, "over", time(NULL) - 1);
    put_listed(&list, "soon", time(NULL) + 1);
    put_listed(&list, "lasting", time(NULL) + 86400);
    assert_int_equal(users_use_list(users, &list), KV_OK);
    assert_null(users_find(users, bytes_str("over")));
    for (int polls = 0; users_find(users, bytes_str("soon")); polls++) {
        assert_true(polls < 1000);
        if (!users_expire(users))
            uv_sleep(10);
    }
    assert_non_null(users_find(users, bytes_str("lasting")));
    assert_false(users_expire(users));
    access_list_deinit(&list);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(the_password_of_a_client_file_ends_with_its_certificate, set_up,
                                        tear_down),
        cmocka_unit_test_setup_teardown(invented_names_share_their_hashes, set_up, tear_down),
        cmocka_unit_test_setup_teardown(parallel_guesses_cost_one_hash, set_up, tear_down),
        cmocka_unit_test_setup_teardown(many_hosts_with_the_right_password_share_a_hash, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_verified_password_is_no_shortcut_for_guessing, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_repeated_wrong_password_is_not_hashed_again, set_up, tear_down),
        cmocka_unit_test_setup_teardown(a_change_during_the_hash_counts, set_up, tear_down),
    };
    (void)close(mkstemp(path));
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    (void)unlink(path);
    return failed;
}
