/* The rules that every row of the Redis command table must follow. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "gate/redis/command_info.h"

#define IMPLIES(condition, consequence) require(info, !(condition) || (consequence), #consequence)

static void require(const struct command_info *info, bool holds, const char *rule)
{
    if (!holds)
        fail_msg("%s needs %s", info->name, rule);
}

static void check_permission(const struct command_info *info)
{
    uint64_t use = info->flags & (CMD_WRITE | CMD_READONLY);
    IMPLIES(info->first, use == CMD_WRITE || use == CMD_READONLY);
    IMPLIES(info->access == ACCESS_READ, use == CMD_READONLY);
    IMPLIES(info->first && (info->access == ACCESS_PUT || info->access == ACCESS_CHANGE), use == CMD_WRITE);
    IMPLIES(info->flags & (CMD_DENYOOM | CMD_STORES | CMD_OVERWRITES | CMD_IDEMPOTENT | CMD_MERGES),
            use == CMD_WRITE);
    IMPLIES(info->flags & CMD_BLOCKING, use == (strcmp(info->name, "xread") == 0 ? CMD_READONLY : CMD_WRITE));
    IMPLIES(info->flags & (CMD_NO_AUTH | CMD_STATELESS | CMD_CONNECTION), use == 0);
}

static void check_context(const struct command_info *info)
{
    IMPLIES(info->access == ACCESS_WALL || (info->flags & (CMD_SHOW_NOSCRIPT | CMD_NO_QUEUE)),
            info->flags & CMD_NOSCRIPT);
    IMPLIES(!info->first && info->access >= ACCESS_ALL,
            info->flags & (CMD_NO_STEP | CMD_EVAL | CMD_PUBLISH | CMD_CONNECTION));
}

static void every_row_is_consistent(void **state)
{
    uint32_t count;
    const struct command_info *table = command_table(&count);
    for (const struct command_info *info = table; info < table + count; info++) {
        enum command_group g = info->group;
        assert_ptr_equal(command_find(bytes_str(info->name)), info);
        assert_int_equal(info->work != NULL, g == GROUP_HASH || g == GROUP_LIST || g == GROUP_SET ||
                                                 g == GROUP_SORTED_SET || g == GROUP_STREAM ||
                                                 g == GROUP_HYPERLOGLOG || info->last == KEYS_SORT ||
                                                 (info->flags & CMD_COMBINES));
        check_permission(info);
        check_context(info);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_row_is_consistent)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
