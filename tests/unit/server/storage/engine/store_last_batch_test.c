/* Damage to the last synced batch of the log must not pass for a torn write, even if the batch contains zeros. */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

struct scene {
    char crashed[PATH_BYTES]; /* A copy of the store that was taken while the store was open. */
    char damaged[PATH_BYTES];
    off_t batch_at;
};

static int open_log(const char *store)
{
    int dir = open(store, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = log_open(dir, log_newest(dir), O_RDWR);
    assert_true(fd >= 0);
    close(dir);
    return fd;
}

/* The log has less than one block, so each batch is one fragment. */
static off_t find_last_batch(const char *store)
{
    uint8_t header[LOG_HEADER_BYTES];
    off_t last = 0, at = 0;
    int fd = open_log(store);
    while (pread(fd, header, sizeof header, at) == sizeof header && header[LOG_TYPE_AT] == LOG_FULL) {
        last = at;
        at += (off_t)LOG_HEADER_BYTES + (header[LOG_LENGTH_AT] | header[LOG_LENGTH_AT + 1] << 8);
    }
    close(fd);
    return last;
}

static void crash_after_zeros(struct scene *sc, const char *dir, size_t len)
{
    static const uint8_t zeros[2000];
    assert_true(snprintf(sc->crashed, PATH_BYTES, "%s/crashed", dir) < PATH_BYTES);
    assert_true(snprintf(sc->damaged, PATH_BYTES, "%s/damaged", dir) < PATH_BYTES);
    struct store *s = open_ok(sc->damaged);
    assert_int_equal(put(s, bytes_str("key"), row_text(1, "old"), true), KV_OK);
    assert_int_equal(put(s, bytes_str("key"), row_of(2, zeros, len), true), KV_OK);
    copy_dir(sc->damaged, sc->crashed);
    store_close(s);
    sc->batch_at = find_last_batch(sc->crashed);
    assert_true(sc->batch_at > 0);
}

static int read_after_flip(const struct scene *sc, off_t in_batch, uint8_t mask)
{
    uint8_t byte = 0;
    struct row row;
    copy_dir(sc->crashed, sc->damaged);
    int fd = open_log(sc->damaged);
    assert_int_equal(pread(fd, &byte, 1, sc->batch_at + in_batch), 1);
    byte ^= mask;
    assert_int_equal(pwrite(fd, &byte, 1, sc->batch_at + in_batch), 1);
    close(fd);
    struct store *s = open_ok(sc->damaged);
    int status = store_read(s, bytes_str("key"), STORE_ANY, true, &row);
    store_close(s);
    return status;
}

/* The row ends in zeros, as a tombstone does. */
static void damage_before_final_zeros_is_reported(void **state)
{
    struct scene sc;
    crash_after_zeros(&sc, *state, 16);
    assert_int_equal(read_after_flip(&sc, 0, 0), KV_OK);
    assert_int_equal(read_after_flip(&sc, LOG_HEADER_BYTES + LOG_HEAD_BYTES, 0xff), KV_E_CORRUPT);
}

/* The batch has a whole sector of zeros, as it would after a power cut. */
static void a_flipped_bit_is_reported(void **state)
{
    struct scene sc;
    crash_after_zeros(&sc, *state, 2000);
    for (off_t at = 0; at <= LOG_HEADER_BYTES; at++)
        assert_int_equal(read_after_flip(&sc, at, at % 2 ? 0x40 : 0x01), KV_E_CORRUPT);
    assert_int_equal(read_after_flip(&sc, 2000, 0x80), KV_E_CORRUPT);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(damage_before_final_zeros_is_reported, scratch_setup,
                                        scratch_teardown),
        cmocka_unit_test_setup_teardown(a_flipped_bit_is_reported, scratch_setup, scratch_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
