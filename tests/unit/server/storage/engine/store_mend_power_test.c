/* A power cut right after a mend. The mend has dropped the damaged family for good, so its copy and its gaps must be durable.
 *
 * A child mends the store, and ends without closing it. Each sync of a write-ahead log saves an image of that log. The power cut
 * replaces every log by its image, so the test relies only on syncs that the engine has really made. */
#include "unit/server/storage/engine/store_support.h"

#include "model/key.h"
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <glob.h>
#include <pthread.h>
#include <stdio.h>
#include <unistd.h>

enum { ROWS = 1000, VALUE_BYTES = 100, LOST_ROWS_MAX = 300 };

static bool is_child;

static void image_path(const char *log, char path[PATH_BYTES])
{
    assert_true(snprintf(path, PATH_BYTES, "%s.image", log) < PATH_BYTES);
}

/* A log only grows, so an image is overwritten in place. It thus stays whole if the child ends during a background sync. */
static void save_image(const char *log)
{
    static pthread_mutex_t mutex = PTHREAD_MUTEX_INITIALIZER;
    char image[PATH_BYTES], page[4096];
    image_path(log, image);
    pthread_mutex_lock(&mutex);
    int from = open(log, O_RDONLY | O_CLOEXEC), to = open(image, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    /* NOLINTNEXTLINE(clang-analyzer-unix.BlockInCriticalSection): the lock keeps two copies from mixing. */
    for (ssize_t len; (len = read(from, page, sizeof page)) > 0;)
        assert_int_equal(write(to, page, (size_t)len), len);
    close(from);
    close(to);
    pthread_mutex_unlock(&mutex);
}

#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE int fdatasync(int fildes)
{
    char link[32], path[PATH_BYTES] = "";
    (void)snprintf(link, sizeof link, "/proc/self/fd/%d", fildes);
    ssize_t len = readlink(link, path, sizeof path - 1);
    if (is_child && len > 4 && strcmp(path + len - 4, ".log") == 0)
        save_image(path);
    return 0;
}

INTERPOSE int fsync(int fd)
{
    return fdatasync(fd);
}

static int mend_and_die(const char *dir)
{
    struct store_mended mended;
    uint64_t count;
    int status = KV_E_AGAIN;
    is_child = true;
    struct store *s = open_ok(dir);
    assert_int_equal(store_count_rows(s, NULL, &count), KV_E_CORRUPT);
    while (status == KV_E_AGAIN)
        status = store_mend(s, &mended);
    _exit(status != KV_OK);
}

static void cut_power(const char *dir)
{
    char path[PATH_BYTES];
    glob_t logs;
    assert_true(snprintf(path, sizeof path, "%s/*.log", dir) < PATH_BYTES);
    assert_int_equal(glob(path, 0, NULL, &logs), 0);
    for (size_t i = 0; i < logs.gl_pathc; i++) {
        image_path(logs.gl_pathv[i], path);
        if (rename(path, logs.gl_pathv[i]) != 0) /* This log was never synced. */
            assert_int_equal(truncate(logs.gl_pathv[i], 0), 0);
    }
    globfree(&logs);
}

static void a_mend_survives_a_power_cut(void **state)
{
    char table[PATH_BYTES], text[KEY_TEXT_BYTES];
    struct store *s = open_ok(*state);
    put_numbered(s, ROWS, VALUE_BYTES, false);
    flush_rows(s);
    store_close(s);
    find_file(*state, ".sst", table);
    flip_bit(table, file_size(table) / 2, 0);
    assert_int_equal(run_self("mend", *state), 0);
    cut_power(*state);

    s = open_ok(*state);
    uint32_t lost = 0;
    for (uint32_t i = 0; i < ROWS; i++) {
        struct bytes key = key_number(i, text);
        struct row row;
        bool in_gap = store_has_gap(s, (struct token_run){key_token(key), key_token(key)});
        assert_int_equal(store_read(s, key, STORE_ANY, false, &row), in_gap ? KV_E_CORRUPT : KV_OK);
        assert_true(in_gap || (row.stamp.hlc == i + 1 && blob_bytes(row.payload).len == VALUE_BYTES));
        lost += in_gap;
        row_release(&row);
    }
    assert_in_range(lost, 1, LOST_ROWS_MAX);
    assert_false(store_damaged(s));
    store_close(s);
}

int main(int argc, char **argv)
{
    if (argc == 3)
        return mend_and_die(argv[2]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_mend_survives_a_power_cut, scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
