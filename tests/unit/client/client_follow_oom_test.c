/* A watch never passes a value that it could not decompress for an empty one. */
#include "unit/client/client_support.h"
#include "unit/oom.h"

#include "kv_follow.h"
#include "model/pack.h"
#include "model/value.h"

static const uint8_t zeros[4096];
static struct world w;

static void ignore(const struct kv_event *event, void *arg)
{
    (void)event, (void)arg;
}

/* Makes a put of `zeros` the watch's next event. `extra` is added to the size that the compressed row states. */
static void report_put(uint32_t extra)
{
    struct kv_follower *follower;
    const struct client_following all = {.told = ignore};
    assert_int_equal(client_follow(w.client, w.now_us, &all, &follower), KV_OK);
    client_tick(w.client, w.now_us);
    struct known_row put = {.key = bytes_str("key"),
                            .row = {.kind = ROW_REGISTER, .stamp = {w.nodes[1].hlc, 1}}};
    assert_int_equal(value_pack(bytes_of(zeros, sizeof zeros), &put.row), KV_OK);
    assert_true(put.row.flags & ROW_LZ4);
    put.row.raw_size += extra;
    put.holder = put.row.payload;
    put.payload = blob_bytes(put.holder);
    put.row.payload = NULL;
    assert_int_equal(known_take(&follower->known, &put, w.nodes[1].hlc), KV_OK);
    blob_unref(put.holder);
}

static void a_put_waits_until_there_is_memory_for_its_value(void **state)
{
    (void)state;
    report_put(0);
    const struct client_event *e = NULL;
    int allowed = 0;
    for (; !e; allowed++) {
        w.client->follow.due_us = UINT64_MAX;
        oom_after(allowed);
        e = client_next_event(w.client);
        assert_int_equal(oom_end() > 0, e == NULL);
        assert_true(e || w.client->follow.due_us <= w.now_us + FOLLOW_DOUBT_US);
    }
    assert_true(allowed > 1);
    assert_int_equal(e->event.status, KV_OK);
    assert_int_equal(e->event.value_len, sizeof zeros);
    assert_memory_equal(e->event.value, zeros, sizeof zeros);
    client_event_release(w.client);
    assert_null(strstr(w.log, "damaged_value"));
}

static void a_damaged_value_has_a_status(void **state)
{
    (void)state;
    report_put(1);
    const struct client_event *e = client_next_event(w.client);
    assert_int_equal(e->event.kind, KV_EVENT_PUT);
    assert_int_equal(e->event.status, KV_E_CORRUPT);
    assert_int_equal(e->event.value_len, 0);
    client_event_release(w.client);
    assert_null(client_next_event(w.client));
}

static int begin(void **state)
{
    (void)state;
    world_init(&w, 3, 0, NULL);
    world_warm_all(&w);
    return 0;
}

static int end(void **state)
{
    (void)state;
    world_deinit(&w);
    return 0;
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_put_waits_until_there_is_memory_for_its_value, begin, end),
        cmocka_unit_test_setup_teardown(a_damaged_value_has_a_status, begin, end),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
