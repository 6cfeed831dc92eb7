/* The keys that restore --replace finds in a cluster, but not in its backup. */
#include <fcntl.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/kvcli/backup/leftovers.h"
#include "model/key.h"

#define KEYS     10U
#define BEGUN_MS 5000U

static char path[] = "/tmp/gureum-leftovers.XXXXXX";
static int dir;
static char keys[KEYS][2]; /* In token order. */

/* The backup lacks the keys 0, 5 and 9. Key 3 has expired, and the keys 6 and 2 were created during the backup. */
static const int SAVED[] = {1, 3, 4, 7, 8, 6, 2};
#define SAVED_COUNT (sizeof SAVED / sizeof *SAVED)

static struct archive_row row_of(size_t at)
{
    return (struct archive_row){.key = bytes_str(keys[SAVED[at]]),
                                .value = bytes_str("v"),
                                .expires_ms = BEGUN_MS + (SAVED[at] != 3)};
}

static int by_token(const void *a, const void *b)
{
    return key_token(bytes_str(a)) < key_token(bytes_str(b)) ? -1 : 1;
}

static int setup(void **state)
{
    for (uint32_t i = 0; i < KEYS; i++)
        keys[i][0] = (char)('a' + i);
    qsort(keys, KEYS, sizeof *keys, by_token);
    dir = mkdtemp(path) ? open(path, O_RDONLY | O_DIRECTORY) : -1;
    struct archive_part part = {.number = 1};
    bool fine = dir >= 0;
    for (size_t i = 0; i < SAVED_COUNT; i++) {
        struct archive_row row = row_of(i);
        fine &= archive_add(&part, &row) == KV_OK;
        if (i == 2 || i == SAVED_COUNT - 1)
            fine &= archive_write(dir, &part) == KV_OK;
    }
    archive_part_deinit(&part);
    return fine ? 0 : -1;
}

static int teardown(void **state)
{
    (void)archive_remove(dir, 2);
    close(dir);
    return rmdir(path);
}

/* The cluster has all keys, and returns one in each page. */
static struct leftovers search(uint32_t last_part, uint32_t incomplete_page)
{
    struct leftovers l = {.dir = dir, .last_part = last_part, .begun_ms = BEGUN_MS};
    for (size_t i = 0; i < SAVED_COUNT; i++) {
        struct archive_row row = row_of(i);
        leftovers_note(&l, &row);
    }
    for (uint32_t i = 0; i < KEYS && l.state != LEFTOVERS_UNKNOWN; i++) {
        struct kv_scan_entry entry = {.key = keys[i], .key_len = 1};
        leftovers_compare(
            &l, &(struct kv_scan_page){
                    .done = i == KEYS - 1, .complete = i != incomplete_page, .count = 1, .entries = &entry});
    }
    return l;
}

static void missing_and_expired_keys_are_named(void **state)
{
    char wanted[40];
    struct leftovers l = search(2, KEYS);
    (void)snprintf(wanted, sizeof wanted, "%s, %s, %s, %s", keys[0], keys[3], keys[5], keys[9]);
    assert_int_equal(l.state, LEFTOVERS_COUNTED);
    assert_int_equal(l.count, 4);
    assert_true(bytes_eq(buf_bytes(&l.names), bytes_str(wanted)));
    leftovers_deinit(&l);
}

static void an_incomplete_scan_gives_no_total(void **state)
{
    struct leftovers l = search(2, 4);
    assert_int_equal(l.state, LEFTOVERS_UNKNOWN);
    assert_int_equal(l.count, 2);
    leftovers_deinit(&l);
}

static void an_unreadable_part_accuses_no_key(void **state)
{
    struct leftovers l = search(3, KEYS);
    assert_int_equal(l.state, LEFTOVERS_UNKNOWN);
    assert_int_equal(l.count, 3);
    leftovers_deinit(&l);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(missing_and_expired_keys_are_named),
        cmocka_unit_test(an_incomplete_scan_gives_no_total),
        cmocka_unit_test(an_unreadable_part_accuses_no_key),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
