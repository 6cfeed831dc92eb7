/* The ring that clients before 0.4.0 get: they can decode it, and every replica in it is a true one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "server/node/ring_change/released.h"
#include "unit/ring/ring_bench.h"

static void assert_usable(const struct ring *real, const char *node)
{
    struct blob *encoded = released_ring(&real->value, node);
    struct ring_value v;
    assert_int_equal(ring_value_decode(blob_bytes(encoded), &v), KV_OK);
    blob_unref(encoded);
    assert_false(ring_value_has_datacenters(&v));
    assert_int_equal(v.epoch, real->value.epoch);
    for (uint32_t i = 0; i < real->value.member_count; i++) {
        const struct member *m = &real->value.members[i];
        assert_true(m->dead || ring_value_aside(m) || ring_value_find(&v, m->id));
    }
    struct ring *shown = ring_taking(&v);
    for (uint32_t i = 0; i < ring_value_datacenters(&real->value); i++)
        assert_true(shown->homes >= real->local_homes[i]);
    /* A client coordinates its own requests only in a stable ring, and then needs all replicas. */
    if (shown->value.phase == RING_STABLE)
        assert_true(real->value.phase == RING_STABLE && shown->homes == real->homes);
    for (uint32_t p = 0; p < real->value.partitions; p++) {
        uint32_t homes[REPLICAS_MAX], true_homes[REPLICAS_MAX], found = 0;
        uint32_t count = ring_homes(shown, p, homes), true_count = ring_homes(real, p, true_homes);
        for (uint32_t i = 0; i < count * true_count; i++)
            found += homes[i % count] == true_homes[i / count];
        assert_int_equal(found, count);
    }
    ring_destroy(shown);
}

static void make(struct bench *b, struct ring_change c)
{
    ask(b, c);
    while (value(b)->phase != RING_STABLE || value(b)->queue_count > 0) {
        assert_int_not_equal(go(b), RING_WAIT);
        for (uint32_t i = 0; i < value(b)->member_count; i += 2)
            assert_usable(b->ring, value(b)->members[i].name);
    }
}

static struct ring_change factors(const char *text)
{
    struct ring_change c = {.kind = RING_REPLICATION};
    char error[REPLICATION_ERROR_BYTES];
    assert_int_equal(replication_parse(text, &c.replication, error), KV_OK);
    return c;
}

static struct ring_change join_us(const char *name, uint64_t store_id)
{
    struct ring_change c = join(name, store_id);
    memcpy(c.datacenter, "us", sizeof "us");
    return c;
}

static void every_epoch_shows_true_replicas(void **state)
{
    (void)state;
    struct bench b = bench_of(5);
    make(&b, factors("5"));
    make(&b, factors("2"));
    make(&b, (struct ring_change){.kind = RING_RENAME, .datacenter = DATACENTER_DEFAULT, .name = "eu"});
    make(&b, join_us("n6", 60));
    make(&b, join_us("n7", 70));
    make(&b, join_us("n8", 80));
    make(&b, join_us("n9", 90));
    make(&b, factors("us=3"));
    make(&b, (struct ring_change){.kind = RING_ZONE, .member = 7, .zone = "west"});
    make(&b, of_member(RING_LEAVE, 2));
    b.dead_us[8] = RING_UNDO_US;
    make(&b, join_us("n8", 81));
    b.dead_us[9] = RING_UNDO_US;
    make(&b, of_member(RING_REMOVE, 9));
    make(&b, (struct ring_change){.kind = RING_RETIRE, .datacenter = "eu"});
    bench_end(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {cmocka_unit_test(every_epoch_shows_true_replicas)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}
