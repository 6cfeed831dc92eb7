/* What a data directory can be besides a good one: each refusal has a code and a sentence with the path. */
#include "unit/server/storage/engine/store_support.h"

#include <fcntl.h>
#include <rocksdb/c.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "model/causal/causal.h"
#include "server/storage/engine/engine.h"

static void join(char path[PATH_BYTES], const char *dir, const char *name)
{
    assert_true(snprintf(path, PATH_BYTES, "%s/%s", dir, name) < PATH_BYTES);
}

static void a_new_store_is_made_and_found_again(void **state)
{
    char dir[PATH_BYTES];
    join(dir, *state, "new");
    store_close(open_ok(dir));
    store_close(open_ok(dir));
    struct store *s;
    char error[STORE_ERROR_MAX];
    assert_int_equal(store_open(dir, &(struct store_options){0}, &s, error), KV_OK);
    store_close(s);
}

static void none_is_made_unasked(void **state)
{
    char dir[PATH_BYTES], error[STORE_ERROR_MAX];
    struct store *s;
    join(dir, *state, "new");
    assert_int_equal(store_open(dir, &(struct store_options){0}, &s, error), KV_E_NOT_FOUND);
    assert_non_null(strstr(error, dir));
    assert_null(s);
    assert_int_equal(access(dir, F_OK), -1);
    assert_int_equal(store_open(*state, &(struct store_options){0}, &s, error), KV_E_NOT_FOUND);
    assert_non_null(strstr(error, *state));
    assert_null(s);
}

static void a_file_is_refused(void **state)
{
    char path[PATH_BYTES];
    join(path, *state, "file");
    close(open(path, O_CREAT | O_WRONLY | O_CLOEXEC, 0644));
    open_refused(path, KV_E_INVALID, "Not a directory");
    join(path, *state, "file/below");
    open_refused(path, KV_E_INVALID, "Not a directory");
}

static void a_missing_parent_is_refused(void **state)
{
    char path[PATH_BYTES];
    join(path, *state, "nowhere/store");
    open_refused(path, KV_E_INVALID, "No such file or directory");
}

/* As another user than root, which may do anything; in a child, so that this process keeps its rights. */
static int open_as_nobody(const char *dir)
{
    if (getuid() == 0 && (setgid(65534) != 0 || setuid(65534) != 0))
        return 77;
    open_refused(dir, KV_E_NOT_PERMITTED, "Permission denied");
    char below[PATH_BYTES];
    join(below, dir, "new");
    open_refused(below, KV_E_NOT_PERMITTED, "Permission denied");
    return 0;
}

static void an_unwritable_directory_is_refused(void **state)
{
    assert_int_equal(chmod(*state, 0555), 0);
    int status = run_self("nobody", *state);
    assert_int_equal(chmod(*state, 0755), 0);
    assert_true(WIFEXITED(status));
    if (WEXITSTATUS(status) == 77)
        skip();
    assert_int_equal(WEXITSTATUS(status), 0);
}

static int hold_open(const char *dir)
{
    struct store *s = open_ok(dir);
    char byte = 'o';
    if (write(STDOUT_FILENO, &byte, 1) != 1)
        return 1;
    pause();
    store_close(s);
    return 0;
}

static void a_store_in_use_is_refused(void **state)
{
    int fd, status;
    char byte;
    pid_t holder = start_self("hold", *state, &fd);
    assert_int_equal(read(fd, &byte, 1), 1);
    open_refused(*state, KV_E_BUSY, "in use");
    assert_int_equal(kill(holder, SIGKILL), 0);
    assert_int_equal(waitpid(holder, &status, 0), holder);
    close(fd);

    struct store *s = open_ok(*state); /* the lock died with its holder */
    open_refused(*state, KV_E_BUSY, "in use");
    store_close(s);
    store_close(open_ok(*state));
}

/* A store as another version may leave it: rows merged by another law, or one family more. */
static void open_as_another(const char *dir, rocksdb_mergeoperator_t *law, const char *more)
{
    char *error = NULL;
    rocksdb_options_t *options = rocksdb_options_create(), *data = rocksdb_options_create();
    const char *names[] = {"default", "data", "hints", "meta", "tree"};
    const rocksdb_options_t *all[] = {options, data, options, options, options};
    rocksdb_column_family_handle_t *families[5];
    if (law)
        rocksdb_options_set_merge_operator(data, law);
    rocksdb_t *db = rocksdb_open_column_families(options, dir, 5, names, all, families, &error);
    assert_null(error);
    if (more)
        rocksdb_column_family_handle_destroy(rocksdb_create_column_family(db, options, more, &error));
    assert_null(error);
    for (int i = 0; i < 5; i++)
        rocksdb_column_family_handle_destroy(families[i]);
    rocksdb_close(db);
    rocksdb_options_destroy(data);
    rocksdb_options_destroy(options);
}

/* What a later version may have added is not read as if it were not there. */
static void another_versions_store_is_refused(void **state)
{
    store_close(open_ok(*state));
    open_as_another(*state, NULL, "later");
    open_refused(*state, KV_E_VERSION, "version");
}

static void state_forget(void *state) {}

static char *never_merge(void *state, const char *key, size_t key_length, const char *existing,
                         size_t existing_length, const char *const *operands, const size_t *lengths,
                         int count, unsigned char *success, size_t *length)
{
    (void)state, (void)key, (void)key_length, (void)existing, (void)existing_length;
    (void)operands, (void)lengths, (void)count;
    *success = 0;
    *length = 0;
    return NULL;
}

static char *never_merge_operands(void *state, const char *key, size_t key_length,
                                  const char *const *operands, const size_t *lengths, int count,
                                  unsigned char *success, size_t *length)
{
    return never_merge(state, key, key_length, NULL, 0, operands, lengths, count, success, length);
}

static const char *law_name(void *state)
{
    return state;
}

static void open_with_law(const char *dir, char *name)
{
    open_as_another(
        dir,
        rocksdb_mergeoperator_create(name, state_forget, never_merge, never_merge_operands, NULL, law_name),
        NULL);
}

static void the_first_mergeable_row_changes_the_name_of_the_law(void **state)
{
    struct row none = row_absent();
    struct causal_outcome counter;
    struct store *s = open_ok(*state);
    assert_int_equal(put(s, bytes_str("key"), row_text(1, "v"), true), KV_OK);
    assert_int_equal(dir_fence(*state), FENCE_NONE);
    assert_int_equal(causal_apply(&none, NULL, &(struct causal_op){.kind = ROW_COUNTER, .verb = CAUSAL_ADD},
                                  &(struct causal_author){1, 1, 1, CAUSAL_STATE_MAX_BYTES, 0}, &counter),
                     KV_OK);
    assert_int_equal(put(s, bytes_str("counter"), counter.row, true), KV_OK);
    assert_int_equal(dir_fence(*state), FENCE_MERGEABLE);
    store_close(s);
    store_close(open_ok(*state));
    assert_int_equal(dir_fence(*state), FENCE_MERGEABLE);
}

/* The engine writes the law's name down, and never looks at it again. */
static void another_merge_law_is_refused(void **state)
{
    static char ours[] = "gureum.row.1", later[] = "gureum.row.2", longer[] = "gureum.row.10";
    struct row row;
    struct store *s = open_ok(*state);
    assert_int_equal(put(s, bytes_str("key"), row_text(1, "v"), true), KV_OK);
    store_close(s);
    open_with_law(*state, later);
    open_refused(*state, KV_E_VERSION, "gureum.row.2");
    open_with_law(*state, longer);
    open_refused(*state, KV_E_VERSION, "gureum.row.10");
    open_with_law(*state, ours);
    s = open_ok(*state);
    assert_int_equal(store_read(s, bytes_str("key"), STORE_ANY, true, &row), KV_OK);
    assert_false(row_is_absent(&row));
    store_close(s);
}

/* Its number in the newest OPTIONS file becomes 99. */
static void written_by_engine_99(const char *dir)
{
    char command[3 * PATH_BYTES];
    assert_true(snprintf(command, sizeof command,
                         "sed -i 's/rocksdb_version=.*/rocksdb_version=99.1.0/' '%s'/OPTIONS-*",
                         dir) < (int)sizeof command);
    assert_int_equal(system(command), 0); /* NOLINT(cert-env33-c) */
}

/* One byte of the footer says by which format a table is to be read. */
static void tables_have_format(const char *dir, uint8_t format)
{
    char path[PATH_BYTES];
    find_file(dir, ".sst", path);
    int fd = open(path, O_WRONLY | O_CLOEXEC);
    assert_int_equal(pwrite(fd, &format, 1, file_size(path) - 12), 1);
    close(fd);
}

/* An older engine takes what a newer one has written for damage. That is no reason to throw it away. */
static void a_newer_engines_tables_are_refused_by_its_name(void **state)
{
    struct store *s = open_ok(*state);
    put_numbered(s, 10, 100, true);
    flush_rows(s);
    store_close(s);
    written_by_engine_99(*state);
    store_close(open_ok(*state)); /* its tables are as ours */

    written_by_engine_99(*state);
    tables_have_format(*state, 99);
    open_refused(*state, KV_E_VERSION, "RocksDB 99.1.0");
    tables_have_format(*state, 5);
    s = open_ok(*state);
    assert_int_equal(count_numbered(s, 10, 100), 10);
    store_close(s);
}

int main(int argc, char **argv)
{
    if (argc == 3)
        return strcmp(argv[1], "hold") == 0 ? hold_open(argv[2]) : open_as_nobody(argv[2]);
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(a_new_store_is_made_and_found_again),
        CASE(none_is_made_unasked),
        CASE(a_file_is_refused),
        CASE(a_missing_parent_is_refused),
        CASE(an_unwritable_directory_is_refused),
        CASE(a_store_in_use_is_refused),
        CASE(another_versions_store_is_refused),
        CASE(another_merge_law_is_refused),
        CASE(the_first_mergeable_row_changes_the_name_of_the_law),
        CASE(a_newer_engines_tables_are_refused_by_its_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
