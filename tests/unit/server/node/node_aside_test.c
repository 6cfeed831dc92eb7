/* How long a node waits for an absent member before it proposes to set it aside. */
#include "unit/server/node/node_support.h"
#include "ring/step.h"

/* A member that keeps coming and going is waited for longer each time, also by a node that was restarted. */
static void returns_are_remembered(void **state)
{
    struct bench b, next;
    struct node_config *c = bench_config(4);
    struct ring_value v, back;
    struct buf encoded = {0};
    c->aside_after_us = 10000000;
    assert_int_equal(ring_value_decode(bench_ring(4), &v), KV_OK);
    v.members[1].aside_ms = 1;
    v.members[1].aside_weight = v.members[1].weight;
    v.members[1].weight = 0;
    assert_int_equal(ring_step_take_back(&v, 2, &back), KV_OK);
    assert_int_equal(ring_value_encode(&back, &encoded), KV_OK);
    c->ring = buf_bytes(&encoded);
    c->hlc_floor = hlc_from_ms(WALL_MS);
    bench_start(&b, c);
    const struct effect *e = meta_write(&b, META_RETURNS);
    assert_non_null(e);
    uint8_t kept[1024];
    size_t len = e->meta.value.len;
    assert_in_range(len, 2, sizeof kept);
    memcpy(kept, e->meta.value.data, len);

    for (int i = 0; i < 2; i++) {
        c = bench_config(4);
        c->aside_after_us = 10000000;
        c->ring = bench_ring(4);
        c->hlc_floor = hlc_from_ms(WALL_MS);
        c->returns = bytes_of(kept, i ? len : 0);
        bench_start(&next, c);
        tick_at(&next, node_deadline_us(next.node));
        const struct peer away = {.id = 2, .dead_since_us = 1};
        next.now.mono_us = next.node->aside.awake_us + 15000000;
        next.node->now = next.now;
        assert_int_equal(aside_overdue_ms(next.node, &away) > 0, i == 0);
        next.node->now.mono_us += 5000000;
        assert_true(aside_overdue_ms(next.node, &away) > 0);
        bench_destroy(&next);
    }
    char error[256];
    struct node *n;
    c->returns = bytes_of(kept, len - 1);
    assert_int_equal(node_create(c, &n, error), KV_E_CORRUPT);
    ring_value_deinit(&v);
    ring_value_deinit(&back);
    buf_deinit(&encoded);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(returns_are_remembered),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
