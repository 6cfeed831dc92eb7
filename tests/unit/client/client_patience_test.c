/* A patient request waits in a moving queue for a lock, up to the handle's limit. */
#include "unit/client/client_support.h"

#include "kv_gateway.h"

#define REPORT_US (500 * MS)

/* The coordinator answers every try with `status`, and invites the request to wait longer. */
static struct outcome wait_in_queue(enum client_op op, uint32_t limit_ms, int status)
{
    struct world w;
    struct outcome o = {0};
    world_init(&w, 1, 0, NULL);
    world_warm(&w);
    client_limit_lock_wait(w.client, limit_ms);
    w.nodes[1].ring_changes = true; /* A strict put then goes to its proposer. */
    uint32_t asked = world_seen(&w, MSG_REQUEST);
    world_order(&w, &(struct client_order){.op = op,
                                           .key = bytes_str("key"),
                                           .update = &(struct kv_update){.what = KV_ADD, .number = 1},
                                           .request = &(struct kv_request){.flags = KV_PATIENT | KV_STRICT},
                                           .callback.result = on_outcome,
                                           .arg = &o});
    while (op == CLIENT_PUT && world_seen(&w, MSG_REQUEST) == asked)
        world_run(&w, 1);
    w.nodes[1].say = ANSWER_NOTHING;
    for (world_run(&w, REPORT_US); client_pending(w.client); world_run(&w, REPORT_US)) {
        struct message m = {.type = MSG_RESPONSE,
                            .id = w.seen[w.seen_count - 1].id,
                            .cluster = w.client->cluster_hash,
                            .ring_epoch = FAKE_EPOCH};
        m.response = (struct msg_response){.status = status, .lock.state = LOCK_HELD};
        client_message(w.client, w.now_us, w.nodes[1].slot, &m);
    }
    world_close(&w); /* This delivers the result. */
    world_deinit(&w);
    return o;
}

static void without_a_limit_the_wait_lasts_a_minute(void **state)
{
    assert_in_range(wait_in_queue(CLIENT_UPDATE, 0, KV_E_BUSY).us, CLIENT_PATIENCE_US,
                    CLIENT_PATIENCE_US + REPORT_US);
}

static void the_limit_ends_the_wait_with_its_own_status(void **state)
{
    static const enum client_op OPS[] = {CLIENT_UPDATE, CLIENT_PUT};
    for (size_t i = 0; i < sizeof OPS / sizeof *OPS; i++) {
        struct outcome o = wait_in_queue(OPS[i], 3000, KV_E_BUSY);
        assert_int_equal(o.status, KV_E_AGAIN);
        assert_false(o.unknown);
        assert_in_range(o.us, 3 * SECOND, 3 * SECOND + REPORT_US);
    }
}

static void the_limit_does_not_hide_an_unknown_outcome(void **state)
{
    struct outcome o = wait_in_queue(CLIENT_UPDATE, 3000, KV_E_TIMEOUT);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    assert_true(o.unknown);
    assert_in_range(o.us, 3 * SECOND, 3 * SECOND + REPORT_US);
}

static void answer_last_try(struct world *w, int status)
{
    struct message m = {.type = MSG_RESPONSE,
                        .id = w->seen[w->seen_count - 1].id,
                        .cluster = w->client->cluster_hash,
                        .ring_epoch = FAKE_EPOCH};
    m.response = (struct msg_response){.status = status, .asked = 3};
    client_message(w->client, w->now_us, w->nodes[1].slot, &m);
}

/* The last attempt has too little time for a round, so its timeout must not be blamed on the replicas. */
static void a_read_that_has_waited_for_a_lock_names_the_lock(void **state)
{
    struct world w;
    struct outcome o = {0};
    world_init(&w, 1, 0, NULL);
    world_warm(&w);
    w.nodes[1].say = ANSWER_NOTHING;
    world_get(&w, "key", &(struct kv_request){.flags = KV_STRICT | KV_THROUGH_NODE}, &o);
    world_run(&w, 1900 * MS);
    answer_last_try(&w, KV_E_BUSY);
    uint32_t asked = world_seen(&w, MSG_REQUEST);
    world_run(&w, 90 * MS);
    assert_true(world_seen(&w, MSG_REQUEST) > asked);
    answer_last_try(&w, KV_E_TIMEOUT);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_UNAVAILABLE);
    assert_non_null(strstr(o.message, "kept the key locked"));
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(without_a_limit_the_wait_lasts_a_minute),
        cmocka_unit_test(the_limit_ends_the_wait_with_its_own_status),
        cmocka_unit_test(the_limit_does_not_hide_an_unknown_outcome),
        cmocka_unit_test(a_read_that_has_waited_for_a_lock_names_the_lock),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
