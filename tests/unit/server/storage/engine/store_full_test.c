/* A disk that has no room any more from some write or sync on, whichever that is, and however often the store
 * syncs: puts are refused, gets go on, the process lives, and when there is room all is well again by itself.
 */
#include "unit/server/storage/engine/store_support.h"

#include "base/bytes.h"

#include <errno.h>
#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

/* ---- the disk: after `left` more calls of a kind on the store's files, all of them fail */

enum call { CALL_WRITE, CALL_SYNC, CALLS };

static _Atomic int fault; /* errno; 0: there is room */
static _Atomic int left[CALLS];
static const char *fault_dir;

static bool is_target(int fd)
{
    char link[64], path[PATH_BYTES];
    snprintf(link, sizeof link, "/proc/self/fd/%d", fd);
    ssize_t len = readlink(link, path, sizeof path - 1);
    if (len < 0 || !fault_dir)
        return false;
    path[len] = '\0';
    return strncmp(path, fault_dir, strlen(fault_dir)) == 0;
}

static bool fails(int fd, enum call call)
{
    if (!fault || !is_target(fd) || atomic_fetch_sub(&left[call], 1) > 0)
        return false;
    left[call] = 0;
    return true;
}

#define INTERPOSE __attribute__((visibility("default")))

INTERPOSE ssize_t write(int fd, const void *data, size_t len)
{
    if (!fails(fd, CALL_WRITE))
        return syscall(SYS_write, fd, data, len);
    if (len > 1)
        (void)!syscall(SYS_write, fd, data, len / 2); /* as on a disk that fills up in the middle */
    errno = fault;
    return -1;
}

static int sync_file(int fd, long number)
{
    if (!fails(fd, CALL_SYNC))
        return (int)syscall(number, fd);
    errno = fault;
    return -1;
}

INTERPOSE int fdatasync(int fd)
{
    return sync_file(fd, SYS_fdatasync);
}

INTERPOSE int fsync(int fd)
{
    return sync_file(fd, SYS_fsync);
}

static void full_after(int error_number, enum call call, int calls)
{
    left[CALL_WRITE] = left[CALL_SYNC] = 1 << 30;
    left[call] = calls;
    fault = error_number;
}

/* ---- the store */

enum mode { ALWAYS, INTERVAL, NONE, MODES };
enum { TOGETHER = 50 }; /* with the second such write the store makes its journal */

struct run {
    struct store *store;
    enum mode mode;
    uint32_t together; /* rows of a write */
    uint32_t acknowledged;
    const char *what;
};

static int put_next(struct run *r)
{
    char texts[TOGETHER][KEY_TEXT_BYTES];
    struct store_put puts[TOGETHER];
    uint64_t sequence;
    for (uint32_t i = 0; i < r->together; i++)
        puts[i] = (struct store_put){.key = key_number(r->acknowledged + i, texts[i]),
                                     .row = row_text(r->acknowledged + 1, "value")};
    int status = store_write(r->store, puts, r->together, r->mode == ALWAYS, &sequence);
    for (uint32_t i = 0; i < r->together; i++)
        row_release(&puts[i].row);
    r->acknowledged += status == KV_OK ? r->together : 0;
    if (status != KV_OK && status != KV_E_FULL)
        fail_msg("%s: a put is answered %s", r->what, kv_error_word(status));
    return status;
}

static int sync_next(struct run *r)
{
    int status = r->mode == INTERVAL ? store_sync(r->store) : KV_OK;
    if (status != KV_OK && status != KV_E_FULL)
        fail_msg("%s: a sync is answered %s", r->what, kv_error_word(status));
    return status;
}

static void gets_go_on(const struct run *r)
{
    for (uint32_t i = 0; i < r->acknowledged; i++) {
        char text[KEY_TEXT_BYTES];
        struct row row;
        int status = store_read(r->store, key_number(i, text), STORE_ANY, false, &row);
        if (status != KV_OK || row_is_absent(&row))
            fail_msg("%s: row %u of %u: %s", r->what, i, r->acknowledged, kv_error_word(status));
        row_release(&row);
    }
}

static uint64_t now_ms(void)
{
    struct timespec t;
    clock_gettime(CLOCK_MONOTONIC, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

/* Nobody helps it: writes are tried as clients try them. */
static void recovers(struct run *r)
{
    uint64_t until = now_ms() + 120000;
    while (put_next(r) != KV_OK || sync_next(r) != KV_OK) {
        if (now_ms() > until)
            fail_msg("%s: there is room, and no put works", r->what);
        usleep(10000);
    }
}

static void fill_and_make_room(const char *dir, enum mode mode, int error_number, enum call call, int calls,
                               uint32_t together)
{
    char what[128];
    struct run r = {.mode = mode, .together = together, .what = what};
    snprintf(what, sizeof what, "mode %d, %u together, %s %d on: %s", mode, together,
             call == CALL_WRITE ? "from write" : "from sync", calls, strerror(error_number));
    r.store = open_ok(dir);
    for (int i = 0; together > 1 && i < 3 * calls + 1; i++)
        assert_int_equal(put_next(&r), KV_OK);
    full_after(error_number, call, calls);
    for (int i = 0; i < 6; i++) {
        (void)put_next(&r);
        (void)sync_next(&r);
    }
    assert_true(call == CALL_SYNC || calls > 6 ||
                store_meta_put(r.store, "name", bytes_str("v")) == KV_E_FULL);
    gets_go_on(&r);
    /* It has room for a while, and loses it while the store is on its way back. */
    full_after(error_number, call, calls + 3);
    (void)store_recover(r.store);
    gets_go_on(&r);
    fault = 0;
    recovers(&r);
    gets_go_on(&r);
    store_close(r.store);
    r.store = open_ok(dir);
    gets_go_on(&r);
    store_close(r.store);
}

static void each_call(const char *dir, int error_number, enum call call, int calls_max)
{
    char path[PATH_BYTES];
    fault_dir = dir;
    for (enum mode mode = 0; mode < MODES; mode++)
        for (int calls = 0; calls < calls_max; calls++) {
            assert_true(snprintf(path, sizeof path, "%s/%d-%d", dir, mode, calls) < PATH_BYTES);
            fill_and_make_room(path, mode, error_number, call, calls, 1);
            assert_true(snprintf(path, sizeof path, "%s/%d-%d-together", dir, mode, calls) < PATH_BYTES);
            fill_and_make_room(path, mode, error_number, call, calls, TOGETHER);
        }
    fault_dir = NULL;
}

static void a_disk_is_full_from_any_write_on(void **state)
{
    each_call(*state, ENOSPC, CALL_WRITE, 3);
}

static void a_disk_is_full_from_any_sync_on(void **state)
{
    each_call(*state, ENOSPC, CALL_SYNC, 3);
}

static void a_quota_is_exceeded_from_any_write_on(void **state)
{
    each_call(*state, EDQUOT, CALL_WRITE, 2);
}

static void a_quota_is_exceeded_from_any_sync_on(void **state)
{
    each_call(*state, EDQUOT, CALL_SYNC, 2);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(a_disk_is_full_from_any_write_on),
        CASE(a_disk_is_full_from_any_sync_on),
        CASE(a_quota_is_exceeded_from_any_write_on),
        CASE(a_quota_is_exceeded_from_any_sync_on),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
