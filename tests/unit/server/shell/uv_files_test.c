/* The division of file descriptors between the store, members and clients. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "model/limits.h"
#include "server/shell/files.h"
#include "server/storage/engine/store.h"

static void every_limit_leaves_room_for_the_store_and_for_members(void **state)
{
    for (uint64_t limit = FILES_MIN; limit < 100000; limit++) {
        struct file_budget b = files_divide(limit);
        assert_true(b.tables >= 20); /* RocksDB raises a lower max_open_files to 20 */
        assert_true(b.tables + b.connections + 64 <= limit);
        assert_in_range(b.clients, 16, b.connections - 16);
    }
}

static void usual_limits_admit_as_many_clients_as_release_0_3_0(void **state)
{
    assert_int_equal(files_divide(1024).clients, 512);
    assert_int_equal(files_divide(4096).clients, 4096 - 512);
    assert_int_equal(files_divide(UINT64_MAX).clients, CLIENTS_MAX);
}

static void the_limit_of_the_systemd_unit_suffices_for_all_tables_and_clients(void **state)
{
    assert_int_equal(files_divide(16384).tables, STORE_OPEN_TABLES_MAX);
    for (uint64_t limit = CLIENTS_MAX + 512; limit <= 16384; limit++)
        assert_int_equal(files_divide(limit).clients, CLIENTS_MAX);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_limit_leaves_room_for_the_store_and_for_members),
        cmocka_unit_test(usual_limits_admit_as_many_clients_as_release_0_3_0),
        cmocka_unit_test(the_limit_of_the_systemd_unit_suffices_for_all_tables_and_clients),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
