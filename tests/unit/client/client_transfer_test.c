/* A large request stays with a node that makes progress, but only until its timeout. */
#include "unit/client/client_support.h"

#include "base/prng.h"
#include "kv_gateway.h"

#define VALUE_BYTES (256u << 10)

/* The value does not compress. */
static const char *large_text(void)
{
    static char text[VALUE_BYTES + 1];
    struct prng prng;
    prng_init(&prng, 1);
    for (uint32_t i = 0; i < VALUE_BYTES; i++)
        text[i] = (char)(1 + prng_below(&prng, 127));
    return text;
}

static void report_for(struct world *w, uint32_t node, uint64_t us)
{
    struct message report = {.type = MSG_RING, .cluster = w->client->cluster_hash, .ring_epoch = FAKE_EPOCH};
    for (uint64_t end_us = w->now_us + us; w->now_us < end_us; world_run(w, TRANSFER_REPORT_US))
        client_message(w->client, w->now_us, w->nodes[node].slot, &report);
}

static uint32_t put_in_vain(struct world *w, const char *value, uint32_t timeout_ms, struct outcome *o)
{
    uint32_t homes[PREFERENCE_MAX];
    world_begin(w, homes, NULL);
    w->nodes[homes[0]].say = ANSWER_NOTHING;
    world_put(w, "key", value, &(struct kv_request){.timeout_ms = timeout_ms}, o);
    return homes[0];
}

static void a_large_put_is_sent_once_and_ends_at_its_timeout(void **state)
{
    struct world w;
    struct outcome o;
    report_for(&w, put_in_vain(&w, large_text(), 8000, &o), 8100 * MS);
    assert_true(o.over);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    assert_in_range(o.us, 8000 * MS, 8001 * MS);
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1);
    world_deinit(&w);
}

static void a_large_put_goes_elsewhere_when_the_reports_end(void **state)
{
    struct world w;
    struct outcome o;
    report_for(&w, put_in_vain(&w, large_text(), 8000, &o), 200 * MS);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    assert_in_range(o.us, 200 * MS, 200 * MS + TRANSFER_QUIET_US + CLIENT_HEDGE_PER_MIB_US / 4);
    world_deinit(&w);
}

static void reports_do_not_delay_the_hedge_of_a_small_put(void **state)
{
    struct world w;
    struct outcome o;
    report_for(&w, put_in_vain(&w, "small", 8000, &o), 200 * MS);
    assert_true(o.over && o.status == KV_OK && o.us <= CLIENT_HEDGE_MAX_US + MS);
    world_deinit(&w);
}

static void a_late_refusal_is_final(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    w.nodes[homes[0]].say = KV_E_OVERLOADED;
    w.nodes[homes[0]].delay_us = 2 * SECOND;
    world_put(&w, "key", large_text(), &(struct kv_request){.timeout_ms = 3000}, &o);
    report_for(&w, homes[0], 2100 * MS);
    assert_true(o.over && o.status == KV_E_OVERLOADED && !o.unknown);
    assert_non_null(strstr(o.message, "busy with other large writes"));
    assert_int_equal(world_seen(&w, MSG_REQUEST), 1);
    world_deinit(&w);
}

static void paused_seeds_delay_a_large_put_no_longer_than_a_small_one(void **state)
{
    uint32_t took_us[2];
    for (uint32_t is_large = 0; is_large < 2; is_large++) {
        struct world w;
        struct outcome o;
        world_init(&w, 5, 0, NULL);
        for (uint32_t node = 1; node <= 5; node++)
            if (node != (w.client->rotor + 4) % 5 + 1)
                world_mode(&w, node, NODE_STOPPED);
        world_put(&w, "key", is_large ? large_text() : "small", NULL, &o);
        world_finish(&w, &o);
        assert_int_equal(o.status, KV_OK);
        took_us[is_large] = o.us;
        world_deinit(&w);
    }
    assert_true(took_us[0] >= CLIENT_HEDGE_FIRST_US && took_us[1] <= took_us[0] + MS);
}

/* Returns how long a get waits for an answer of 4 MiB that never completes. */
static uint64_t waits_for_answer_us(uint32_t timeout_ms)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_say(&w, ANSWER_NOTHING, 0);
    world_get(&w, "key", &(struct kv_request){.timeout_ms = timeout_ms}, &o);
    for (world_run(&w, MS); !o.over; world_run(&w, TRANSFER_REPORT_US))
        client_heard(w.client, w.now_us, w.nodes[w.seen[0].node].slot, w.seen[0].id, 4u << 20);
    assert_int_equal(w.seen_count, 1);
    world_deinit(&w);
    return o.us;
}

static void only_the_default_timeout_grows_with_the_answer(void **state)
{
    assert_int_equal(waits_for_answer_us(0) / MS, (TIMEOUT_DEFAULT_US + 4 * TIMEOUT_PER_MIB_US) / MS);
    assert_int_equal(waits_for_answer_us(1500) / MS, 1500);
}

static void a_late_version_does_not_fetch_an_arriving_value_again(void **state)
{
    struct world w;
    struct outcome o;
    world_init(&w, 5, 0, NULL);
    w.takes_rows = true;
    world_warm_all(&w);
    for (uint32_t node = 1; node <= 5; node++)
        w.nodes[node].say_row = ANSWER_NOTHING;
    world_get(&w, "key", &(struct kv_request){.timeout_ms = 3000}, &o);
    const struct client_request *r =
        container_of(heap_first(&w.client->request_timers), struct client_request, timer);
    assert_int_equal(r->coordination.asked.count, 2);
    uint32_t sender = r->coordination.asked.homes[0]->slot, asked_nodes = world_seen(&w, MSG_REQUEST);
    for (uint64_t id = client_id(w.client, r, 0); !o.over; world_run(&w, TRANSFER_REPORT_US))
        client_heard(w.client, w.now_us, sender, id, VALUE_BYTES);
    assert_int_equal(world_seen(&w, MSG_REQUEST), asked_nodes);
    world_deinit(&w);
}

/* The values arrive long before the last replica's versions. */
static void values_that_pile_up_are_dropped_only_on_request(void **state)
{
    enum { GETS = 4 * DROPPABLE_MAX_BYTES / VALUE_BYTES };
    static struct outcome o[GETS];
    for (uint32_t droppable = 0; droppable < 2; droppable++) {
        struct world w;
        struct kv_request request = {.r = 3, .flags = droppable ? KV_DROPPABLE : 0};
        uint32_t homes[PREFERENCE_MAX];
        world_init(&w, 5, 0, NULL);
        w.takes_rows = true;
        world_warm_all(&w);
        world_put(&w, "key", large_text(), NULL, o);
        world_drain(&w);
        world_homes(&w, "key", homes);
        w.nodes[homes[2]].delay_us = 5 * MS;
        for (uint32_t i = 0; i < GETS; i++)
            world_get(&w, "key", &request, &o[i]);
        world_drain(&w);
        for (uint32_t i = 0; i < GETS; i++)
            if (o[i].status != KV_OK)
                assert_memory_equal(o[i].value, &(uint32_t){VALUE_BYTES}, sizeof(uint32_t));
        assert_int_equal(w.statuses[-KV_E_TOO_LARGE] > 0, droppable);
        assert_int_equal(w.client->droppable_bytes, 0);
        world_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_large_put_is_sent_once_and_ends_at_its_timeout),
        cmocka_unit_test(a_large_put_goes_elsewhere_when_the_reports_end),
        cmocka_unit_test(reports_do_not_delay_the_hedge_of_a_small_put),
        cmocka_unit_test(a_late_refusal_is_final),
        cmocka_unit_test(paused_seeds_delay_a_large_put_no_longer_than_a_small_one),
        cmocka_unit_test(a_late_version_does_not_fetch_an_arriving_value_again),
        cmocka_unit_test(values_that_pile_up_are_dropped_only_on_request),
        cmocka_unit_test(only_the_default_timeout_grows_with_the_answer),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
