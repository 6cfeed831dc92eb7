/* Tens of thousands of requests at once: they take turns, so that the cluster is not drowned, and the time of
 * each begins with its turn. */
#include "unit/client/client_support.h"

#include <stdio.h>
#include <string.h>

#include "base/assert.h"

#define MANY 20000u

static void ask_many(struct world *w, uint32_t count, const struct kv_request *q)
{
    char key[32];
    for (uint32_t i = 0; i < count; i++) {
        snprintf(key, sizeof key, "key %u", i % (KEYS_MAX / 2));
        assert_int_equal(i % 2 ? world_get(w, key, q, NULL) : world_put(w, key, "v", q, NULL), KV_OK);
    }
}

static uint32_t on_nodes(const struct world *w)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < w->client->node_count; i++)
        count += w->client->nodes[i]->in_flight;
    return count;
}

/* Nodes that answer 2,500 a second need eight seconds for what has two: all is answered. */
static void a_burst_is_answered_however_long_it_takes(void **state)
{
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    uint32_t before = w.done_count;
    for (uint32_t i = 1; i <= 5; i++)
        w.nodes[i].service_us = 2 * MS;
    ask_many(&w, MANY, NULL);
    assert_in_range(on_nodes(&w), 1, CLIENT_WINDOW_FIRST);
    assert_int_equal(client_pending(w.client), MANY);
    world_drain(&w);
    assert_int_equal(w.done_count - before, MANY);
    assert_int_equal(w.statuses[-KV_E_TIMEOUT] + w.statuses[-KV_E_UNAVAILABLE], 0);
    assert_int_equal(w.statuses[0] + w.statuses[-KV_E_NOT_FOUND], w.done_count);
    assert_true(w.slowest_us > 4 * SECOND);
    world_deinit(&w);
}

/* When nothing is answered any more, those that wait for their turn are not kept waiting. */
static void a_burst_ends_in_time_when_nobody_answers(void **state)
{
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    for (uint32_t i = 1; i <= 5; i++)
        world_mode(&w, i, NODE_STOPPED);
    uint32_t before = w.done_count;
    ask_many(&w, MANY, &(struct kv_request){.timeout_ms = 1000});
    world_run(&w, 2100 * MS);
    assert_int_equal(client_pending(w.client), 0);
    assert_int_equal(w.done_count - before, MANY);
    assert_true(w.slowest_us <= 2100 * MS);
    assert_true(w.statuses[-KV_E_UNAVAILABLE] > MANY / 3); /* writes that were never sent have done nothing */
    assert_int_equal(w.statuses[-KV_E_NO_NODE], 0);
    world_deinit(&w);
}

static void who_is_not_there_is_told_of_at_once(void **state)
{
    struct world w;
    world_init(&w, 3, 0, NULL);
    for (uint32_t i = 1; i <= 3; i++)
        world_mode(&w, i, NODE_AWAY);
    ask_many(&w, MANY, NULL);
    world_run(&w, 100 * MS);
    assert_int_equal(w.statuses[-KV_E_NO_NODE], MANY);
    world_deinit(&w);
}

static void closing_ends_those_who_wait(void **state)
{
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    ask_many(&w, MANY, NULL);
    world_close(&w);
    assert_int_equal(client_pending(w.client), 0);
    assert_true(w.statuses[-KV_E_CLOSED] > MANY - CLIENT_WINDOW_FIRST);
    world_deinit(&w);
}

/* A few keys whose homes say nothing must not leave the others without turns. */
static void the_window_is_narrowed_by_the_many_and_not_by_the_few(void **state)
{
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    for (uint32_t i = 0; i < 2000; i++) {
        char via[ADDR_TEXT_MAX];
        snprintf(via, sizeof via, "127.0.0.1:%u", 7600 + (i % 10 ? 1 + i % 4 : 5));
        if (i == 0)
            world_mode(&w, 5, NODE_STOPPED);
        world_get(&w, "key", &(struct kv_request){.via = via, .timeout_ms = 1000}, NULL);
        world_run(&w, MS);
    }
    assert_int_equal(w.client->window.size, CLIENT_WINDOW_FIRST);
    for (uint32_t i = 1; i <= 5; i++) {
        world_mode(&w, i, NODE_UP);
        w.nodes[i].delay_us = 600 * MS;
    }
    ask_many(&w, MANY / 4, NULL);
    world_run(&w, 4 * SECOND);
    assert_true(w.client->window.size < CLIENT_WINDOW_FIRST);
    for (uint32_t i = 1; i <= 5; i++)
        w.nodes[i].delay_us = 0;
    world_drain(&w);
    ask_many(&w, MANY, NULL);
    world_drain(&w);
    assert_true(w.client->window.size > CLIENT_WINDOW_FIRST);
    world_deinit(&w);
}

static void large_puts_take_turns_and_delay_only_their_own_keys(void **state)
{
    static char value[(1 << 20) + 1];
    const struct kv_request request = {.timeout_ms = 2000};
    struct outcome later = {0}, other = {0};
    struct world w;
    char key[32];
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    memset(value, 'v', sizeof value - 1);
    for (uint32_t i = 0; i < 40; i++) {
        snprintf(key, sizeof key, "key %u", i);
        assert_int_equal(world_put(&w, key, value, &request, NULL), KV_OK);
    }
    assert_int_equal(w.client->window.begun + w.client->bulk_window.begun, 16);
    assert_int_equal(world_put(&w, key, "small", &request, &later), KV_OK);
    assert_int_equal(w.client->window.begun, 0);
    assert_int_equal(world_put(&w, "other", "small", &request, &other), KV_OK);
    assert_int_equal(w.client->window.begun, 1);
    world_drain(&w);
    assert_int_equal(w.statuses[0] + w.statuses[-KV_E_NOT_FOUND], w.done_count);
    assert_true(other.us < later.us);
    assert_int_equal(w.client->bulk_window.bulk_bytes, 0);
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_burst_is_answered_however_long_it_takes),
        cmocka_unit_test(a_burst_ends_in_time_when_nobody_answers),
        cmocka_unit_test(who_is_not_there_is_told_of_at_once),
        cmocka_unit_test(closing_ends_those_who_wait),
        cmocka_unit_test(the_window_is_narrowed_by_the_many_and_not_by_the_few),
        cmocka_unit_test(large_puts_take_turns_and_delay_only_their_own_keys),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
