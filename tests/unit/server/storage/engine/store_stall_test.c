/* The work that stalls a write comes in small pieces, and at different times on different replicas. */
#include "unit/server/storage/engine/store_support.h"

#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

static uint64_t newest_log(const struct store *s)
{
    int dir = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_true(dir >= 0);
    uint64_t number = log_newest(dir);
    close(dir);
    return number;
}

static off_t newest_log_bytes(const struct store *s)
{
    char path[PATH_BYTES];
    snprintf(path, sizeof path, "%s/%06llu.log", s->dir, (unsigned long long)newest_log(s));
    return file_size(path);
}

/* The largest amount by which one of `count` synced writes extends the log. */
static off_t largest_extension(struct store *s, uint32_t count, size_t value_bytes, uint32_t *extensions)
{
    off_t largest = 0;
    *extensions = 0;
    for (uint32_t i = 0; i < count; i++) {
        off_t before = newest_log_bytes(s);
        put_numbered(s, 1, value_bytes, true);
        off_t growth = newest_log_bytes(s) - before;
        *extensions += growth > 0;
        largest = growth > largest ? growth : largest;
    }
    return largest;
}

static void the_log_is_extended_in_steps_that_suit_the_batches(void **state)
{
    struct store *s = open_ok(*state);
    uint32_t extensions;
    assert_int_equal(largest_extension(s, 600, 300, &extensions), 128 << 10);
    assert_in_range(extensions, 1, 2);
    assert_int_equal(largest_extension(s, 100, 20000, &extensions), 1 << 20);
    assert_int_equal(extensions, 2);
    store_close(s);
}

static uint32_t writes_until_the_first_flush(const char *parent, uint8_t stagger)
{
    static const uint8_t value[16384];
    char dir[PATH_BYTES], error[STORE_ERROR_MAX], text[KEY_TEXT_BYTES];
    struct store *s;
    snprintf(dir, sizeof dir, "%s/%u", parent, stagger);
    assert_int_equal(store_open(dir, &(struct store_options){.create = true, .stagger = stagger}, &s, error),
                     KV_OK);
    uint32_t writes = 0;
    for (uint64_t first = newest_log(s); newest_log(s) == first; writes++)
        assert_int_equal(put(s, key_number(writes, text), row_of(1, value, sizeof value), false), KV_OK);
    store_close(s);
    return writes;
}

static void replicas_with_the_same_writes_flush_at_different_times(void **state)
{
    if (space_is_small(*state))
        skip();
    uint32_t full = writes_until_the_first_flush(*state, 0);
    uint32_t slightly_less = writes_until_the_first_flush(*state, 48);
    uint32_t least = writes_until_the_first_flush(*state, UINT8_MAX);
    assert_in_range(slightly_less, least + 1, full - 1);
    assert_true(least > full * 3 / 4);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define CASE(f) cmocka_unit_test_setup_teardown(f, scratch_setup, scratch_teardown)
        CASE(the_log_is_extended_in_steps_that_suit_the_batches),
        CASE(replicas_with_the_same_writes_flush_at_different_times),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
