/* The parts of a backup: read back as they were written, or not at all. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include <cmocka.h>

#include "cmd/kvcli/backup/archive.h"
#include "kv_error.h"

static char path[] = "/tmp/gureum-archive.XXXXXX";
static int dir;

static const struct archive_row ROWS[] = {
    {{(const uint8_t *)"a\0b", 3}, {(const uint8_t *)"", 0}, 0, ARCHIVE_PLAIN},
    {{(const uint8_t *)"key", 3}, {(const uint8_t *)"\xff\n\0", 3}, UINT64_C(1766034000123), ARCHIVE_PLAIN},
};
#define COUNT (sizeof ROWS / sizeof *ROWS)

static int setup(void **state)
{
    dir = mkdtemp(path) ? open(path, O_RDONLY | O_DIRECTORY) : -1;
    struct archive_part p = {.number = 1, .begun_ms = 77};
    bool fine = dir >= 0;
    for (int part = 1; part <= 2; part++) {
        for (size_t i = 0; i < COUNT; i++)
            fine &= archive_add(&p, &ROWS[i]) == KV_OK;
        p.to.token = (uint64_t)part * 1000;
        p.last = part == 2;
        p.coverage = part == 2 ? COVERAGE_GAPS : COVERAGE_ALL;
        fine &= buf_set(&p.to.key, bytes_str("key")) == KV_OK && archive_write(dir, &p) == KV_OK;
    }
    archive_part_deinit(&p);
    return fine ? 0 : -1;
}

static int teardown(void **state)
{
    unlinkat(dir, "part-000001", 0);
    unlinkat(dir, "part-000002", 0);
    close(dir);
    return rmdir(path); /* nothing else was left there */
}

static void test_comes_back(void **state)
{
    struct archive_part one = {0}, two = {0};
    struct archive_row row;
    uint32_t last;
    bool other;
    assert_int_equal(archive_last(dir, &last, &other), KV_OK);
    assert_int_equal(last, 2);
    assert_false(other);
    assert_int_equal(archive_read(dir, 1, &one), KV_OK);
    assert_int_equal(archive_read(dir, 2, &two), KV_OK);
    assert_int_equal(archive_read(dir, 3, &(struct archive_part){0}), KV_E_NOT_FOUND);
    assert_true(archive_follows(&one, &two));
    assert_false(archive_follows(&two, &one));
    assert_true(!one.last && two.last);
    assert_true(one.coverage == COVERAGE_ALL && two.coverage == COVERAGE_GAPS);
    assert_int_equal(one.keys, COUNT);
    assert_int_equal(two.keys, 2 * COUNT);
    for (size_t i = 0; i < COUNT; i++) {
        assert_true(archive_next(&two, &row));
        assert_true(bytes_eq(row.key, ROWS[i].key) && bytes_eq(row.value, ROWS[i].value));
        assert_int_equal(row.expires_ms, ROWS[i].expires_ms);
    }
    assert_false(archive_next(&two, &row));
    archive_part_deinit(&one);
    archive_part_deinit(&two);
}

/* Releases up to 0.3.0 accept only the first line "gureum backup 1". */
static void test_only_parts_with_states_have_the_new_format(void **state)
{
    const struct archive_row rows[] = {{bytes_str("set"), bytes_str("state"), 0, ARCHIVE_STATE}, ROWS[1]};
    const char *const first_lines[] = {"gureum backup 2\n", "gureum backup 1\n"};
    const char *const names[] = {"part-000007", "part-000008"};
    struct archive_part written = {.number = 7}, read = {0};
    for (uint32_t i = 0; i < 2; i++) {
        struct archive_row row;
        assert_int_equal(archive_add(&written, &rows[i]), KV_OK);
        assert_int_equal(archive_write(dir, &written), KV_OK);
        assert_int_equal(archive_read(dir, 7 + i, &read), KV_OK);
        assert_int_equal(unlinkat(dir, names[i], 0), 0);
        assert_true(bytes_starts_with(buf_bytes(&read.file), bytes_str(first_lines[i])));
        assert_true(archive_next(&read, &row));
        assert_int_equal(row.kind, rows[i].kind);
        assert_true(bytes_eq(row.key, rows[i].key) && bytes_eq(row.value, rows[i].value));
    }
    archive_part_deinit(&written);
    archive_part_deinit(&read);
}

/* An older release would take any other kind for a state, and finds the coverage only if nothing else follows the rows. */
static void test_paged_rows_look_plain_to_older_releases(void **state)
{
    const struct archive_row rows[] = {
        ROWS[1], {bytes_str("queue"), bytes_str("items"), 5, ARCHIVE_PAGED}, ROWS[0]};
    for (enum coverage coverage = COVERAGE_ALL; coverage <= COVERAGE_GAPS; coverage++) {
        struct archive_part written = {.number = 9, .coverage = coverage}, read = {0};
        struct archive_row row;
        for (size_t i = 0; i < 3; i++) {
            size_t kind_at = written.rows.len;
            assert_int_equal(archive_add(&written, &rows[i]), KV_OK);
            assert_int_equal(written.rows.data[kind_at], ARCHIVE_PLAIN);
        }
        assert_int_equal(archive_write(dir, &written), KV_OK);
        assert_int_equal(archive_read(dir, 9, &read), KV_OK);
        assert_int_equal(unlinkat(dir, "part-000009", 0), 0);
        assert_int_equal(read.coverage, coverage);
        for (size_t i = 0; i < 3; i++) {
            assert_true(archive_next(&read, &row) && bytes_eq(row.value, rows[i].value));
            assert_int_equal(row.kind, coverage == COVERAGE_ALL ? rows[i].kind : ARCHIVE_PLAIN);
        }
        assert_int_equal(read.left.len, 0);
        archive_part_deinit(&written);
        archive_part_deinit(&read);
    }
}

/* Every byte in turn, and every length. */
static void test_damage(void **state)
{
    struct archive_part p = {0};
    uint8_t file[512];
    int fd = openat(dir, "part-000001", O_RDWR);
    ssize_t len = pread(fd, file, sizeof file, 0);
    assert_in_range(len, 80, sizeof file - 1);
    for (off_t i = 0; i < len; i++) {
        uint8_t flipped = file[i] ^ (uint8_t)(1 << i % 8);
        assert_int_equal(pwrite(fd, &flipped, 1, i), 1);
        assert_int_equal(archive_read(dir, 1, &p), KV_E_CORRUPT);
        assert_int_equal(pwrite(fd, &file[i], 1, i), 1);
    }
    assert_int_equal(archive_read(dir, 1, &p), KV_OK);
    for (off_t n = len - 1; n >= 0; n--) {
        assert_int_equal(ftruncate(fd, n), 0);
        assert_int_equal(archive_read(dir, 1, &p), KV_E_CORRUPT);
    }
    /* Another part under its name. */
    assert_int_equal(renameat(dir, "part-000002", dir, "part-000001"), 0);
    assert_int_equal(archive_read(dir, 1, &p), KV_E_CORRUPT);
    archive_part_deinit(&p);
    close(fd);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_comes_back),
        cmocka_unit_test(test_only_parts_with_states_have_the_new_format),
        cmocka_unit_test(test_paged_rows_look_plain_to_older_releases),
        cmocka_unit_test(test_damage),
    };
    return cmocka_run_group_tests(tests, setup, teardown);
}
