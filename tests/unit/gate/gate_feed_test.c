/* What readers of a shared feed find: of each key the last change, and nothing twice; who was away too long begins anew. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

#include <cmocka.h>

#include "gate/watch/feed.h"
#include "kv_error.h"

static void change(struct feed *f, enum kv_event_kind kind, const char *key, uint64_t now_ms)
{
    const struct kv_event e = {
        .kind = kind, .key = key, .key_len = strlen(key), .value = "value", .value_len = 5};
    assert_int_equal(feed_add(f, &e, now_ms), KV_OK);
}

static void reads(const struct feed *f, struct feed_reader *r, enum kv_event_kind kind, const char *key)
{
    bool lost;
    const struct feed_change *c = feed_next(f, r, &lost);
    assert_non_null(c);
    assert_false(lost);
    assert_int_equal(c->kind, kind);
    assert_true(bytes_eq(bytes_of(c->bytes, c->key_len), bytes_str(key)));
}

static void reads_nothing(const struct feed *f, struct feed_reader *r, bool lost)
{
    bool is_lost;
    assert_null(feed_next(f, r, &is_lost));
    assert_int_equal(is_lost, lost);
}

static void the_last_change_of_each_key_is_read_once(void **state)
{
    struct feed f;
    struct feed_reader early, late;
    feed_init(&f, 1);
    feed_begin(&f, &early);
    change(&f, KV_EVENT_PUT, "a", 1);
    change(&f, KV_EVENT_PUT, "b", 2);
    reads(&f, &early, KV_EVENT_PUT, "a");
    change(&f, KV_EVENT_PUT, "b", 3);
    change(&f, KV_EVENT_DELETED, "a", 4);
    reads(&f, &early, KV_EVENT_PUT, "b");
    reads(&f, &early, KV_EVENT_DELETED, "a");
    reads_nothing(&f, &early, false);
    feed_begin(&f, &late); /* what was gone before it came is nothing to it */
    reads(&f, &late, KV_EVENT_PUT, "b");
    reads_nothing(&f, &late, false);
    feed_deinit(&f);
}

static void a_place_is_good_in_its_feed_only(void **state)
{
    struct feed f;
    struct feed_reader r;
    feed_init(&f, 7);
    change(&f, KV_EVENT_PUT, "a", 1);
    change(&f, KV_EVENT_PUT, "b", 1);
    assert_false(feed_resume(&f, &r, 8, 1));
    assert_false(feed_resume(&f, &r, 7, 3));
    assert_true(feed_resume(&f, &r, 7, 1));
    reads(&f, &r, KV_EVENT_PUT, "b");
    reads_nothing(&f, &r, false);
    feed_deinit(&f);
}

/* A delete that is no longer kept would be missed by who has not read it. */
static void old_deletes_are_forgotten(void **state)
{
    struct feed f;
    struct feed_reader slow, new;
    char key[16];
    feed_init(&f, 1);
    change(&f, KV_EVENT_PUT, "gone", 1);
    feed_begin(&f, &slow);
    change(&f, KV_EVENT_DELETED, "gone", 2);
    for (uint64_t i = 0; i < 1000; i++) {
        snprintf(key, sizeof key, "%u", (unsigned)(i % 100));
        change(&f, KV_EVENT_PUT, key, FEED_DEAD_MS + 10 + i);
    }
    assert_int_equal(f.live, 100);
    assert_true(f.cap <= 512);
    reads_nothing(&f, &slow, true);
    assert_false(feed_resume(&f, &slow, 1, 1));
    feed_begin(&f, &new);
    for (int i = 0; i < 100; i++) {
        bool lost;
        assert_non_null(feed_next(&f, &new, &lost));
    }
    reads_nothing(&f, &new, false);
    feed_deinit(&f);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_last_change_of_each_key_is_read_once),
        cmocka_unit_test(a_place_is_good_in_its_feed_only),
        cmocka_unit_test(old_deletes_are_forgotten),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
