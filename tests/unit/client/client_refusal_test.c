/* What a node's refusal leads to: another try, elsewhere or after a pause, or the end (client/answer.c). */
#include "unit/client/client_support.h"

static void unavailable_is_believed_of_three(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    w.nodes[homes[0]].say = KV_E_UNAVAILABLE;
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(o.attempts, 2);

    world_say(&w, KV_E_UNAVAILABLE, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_UNAVAILABLE);
    assert_false(o.unknown);
    assert_int_equal(o.attempts, CLIENT_UNAVAILABLE_MAX);
    assert_int_equal(o.needed, 2);
    assert_true(o.us < 10 * MS); /* said at once, not at the deadline */
    world_deinit(&w);
}

/* The first `outsiders` of five seeds are not members, and no seed supplies a ring. */
static struct outcome put_among_outsiders(uint32_t outsiders, const char *via)
{
    struct world w;
    struct outcome o;
    world_init(&w, 5, 0, NULL);
    for (uint32_t i = 1; i <= 5; i++) {
        w.nodes[i].no_ring = true;
        w.nodes[i].joins = i <= outsiders;
        w.nodes[i].say = i <= outsiders ? KV_E_UNAVAILABLE : 0;
    }
    w.client->rotor = 0;
    world_put(&w, "key", "v", &(struct kv_request){.via = via}, &o);
    world_finish(&w, &o);
    world_deinit(&w);
    return o;
}

static void refusals_of_joining_nodes_do_not_count(void **state)
{
    struct outcome o = put_among_outsiders(4, NULL);
    assert_int_equal(o.status, KV_OK);
    assert_true(o.attempts > CLIENT_UNAVAILABLE_MAX);
}

static void a_request_without_a_member_to_ask_fails_at_once(void **state)
{
    struct outcome forming = put_among_outsiders(5, NULL), named = put_among_outsiders(1, "127.0.0.1:7601");
    assert_int_equal(forming.status, KV_E_UNAVAILABLE);
    assert_int_equal(forming.attempts, 5);
    assert_int_equal(named.status, KV_E_UNAVAILABLE);
    assert_int_equal(named.attempts, 1);
}

static void overloaded_is_tried_again_after_pauses(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_say(&w, KV_E_OVERLOADED, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_OVERLOADED);
    assert_false(o.unknown);
    assert_int_equal(o.attempts, CLIENT_OVERLOADED_MAX);
    for (uint32_t i = 1; i < w.seen_count; i++)
        assert_true(w.seen[i].at_us - w.seen[i - 1].at_us > 10 * MS);
    world_one_stamp(&w);

    world_say(&w, 0, 0);
    w.nodes[homes[0]].say = KV_E_OVERLOADED;
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    world_deinit(&w);
}

static void overloaded_via_is_asked_again(void **state)
{
    struct world w;
    struct outcome o;
    struct kv_options options = {.via = "127.0.0.1:7602"};
    world_init(&w, 5, 1, &options);
    world_warm(&w);
    w.nodes[2].say = KV_E_OVERLOADED;
    w.nodes[2].say_times = 2;
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(o.attempts, 3);
    world_deinit(&w);
}

static void wrong_ring_passes(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    world_say(&w, KV_E_WRONG_RING, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_run(&w, 100 * MS);
    assert_false(o.over);
    world_say(&w, 0, 0);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    world_one_stamp(&w);
    world_say(&w, KV_E_AGAIN, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_UNAVAILABLE); /* users are told words they know */
    assert_int_equal(o.us, 2 * SECOND);
    world_deinit(&w);
}

/* A stamp too far ahead for one node's clock may be fine for another; and the node's clock is learned anew.
 */
static void refused_stamp_is_tried_at_another(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    uint32_t connections = w.nodes[homes[0]].connections;
    w.nodes[homes[0]].say = KV_E_INVALID;
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    assert_int_equal(o.attempts, 2);
    world_one_stamp(&w);
    world_run(&w, 10 * MS);
    assert_int_equal(w.nodes[homes[0]].connections, connections + 1);

    world_say(&w, KV_E_INVALID, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_INVALID);
    assert_int_equal(o.attempts, 3); /* The last attempt follows a new sample of the time. */
    world_get(&w, "key", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_INVALID);
    assert_int_equal(o.attempts, 1);
    world_deinit(&w);
}

/* A node's clock runs ahead after a quick restart, and so do the stamps of those who heard it. Until it has met the
 * others, or time has caught up, they take none of them. */
static void stamp_ahead_of_the_nodes_waits_for_them(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    uint32_t connections = w.nodes[homes[0]].connections;
    uint64_t hlc = client_clock_peek(&w.client->clock, w.now_us);
    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].hlc = hlc + hlc_from_ms(HLC_RESERVE_MS);
    world_get(&w, "key", NULL, &o);
    world_finish(&w, &o);
    world_say(&w, KV_E_INVALID, 0);
    w.seen_count = 0;
    world_put(&w, "key", "v", NULL, &o);
    world_run(&w, 100 * MS);
    assert_false(o.over);
    world_say(&w, 0, 0);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_OK);
    world_one_stamp(&w);
    assert_int_equal(w.nodes[homes[0]].connections, connections); /* what else is in flight goes on */

    for (uint32_t i = 1; i <= w.count; i++)
        w.nodes[i].hlc = hlc + hlc_from_ms(86400000);
    world_get(&w, "key", NULL, &o);
    world_finish(&w, &o);
    world_say(&w, KV_E_INVALID, 0);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_INVALID); /* that it does not wait for */
    assert_true(o.us < 100 * MS);
    world_deinit(&w);
}

static void full_disks_refuse_a_put(void **state)
{
    struct world w;
    struct outcome o;
    world_init(&w, 5, 0, NULL);
    world_warm_all(&w);
    world_say(&w, KV_E_OVERLOADED, 3);
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_OVERLOADED);
    assert_false(o.unknown);
    world_deinit(&w);
}

static void only_a_node_before_the_oldest_release_is_refused(void **state)
{
    for (enum support_level fencing = SUPPORT_NONE; fencing <= SUPPORT_OWN; fencing++) {
        struct world w;
        struct outcome o;
        world_init(&w, 1, 0, NULL);
        w.nodes[1].release = 0; /* Release 0.8.0 sends no number either. */
        w.nodes[1].fencing = (uint8_t)fencing;
        world_put(&w, "key", "v", NULL, &o);
        world_finish(&w, &o);
        assert_int_equal(o.status, fencing ? KV_OK : KV_E_VERSION);
        assert_int_equal(w.seen_count, fencing);
        assert_true(fencing ||
                    strstr(o.message, "needs nodes of Gureum 0.8.0 or later; upgrade the cluster"));
        world_deinit(&w);
    }
}

static void the_refusal_of_a_feature_reaches_the_caller(void **state)
{
    struct world w;
    struct outcome o;
    world_init(&w, 1, 0, NULL);
    world_warm_all(&w);
    w.nodes[1].lacks = "it needs an upgrade";
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_UNSUPPORTED);
    assert_false(o.unknown);
    assert_string_equal(o.message, "it needs an upgrade");
    world_deinit(&w);
}

static void lower_limit_of_the_next_node_hides_no_timeout(void **state)
{
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_init(&w, 5, 0, NULL);
    world_homes(&w, "key", homes);
    for (uint32_t i = 1; i <= 5; i++)
        w.nodes[i].value_max_bytes = i == homes[0] ? VALUE_MAX_BYTES : 16;
    world_warm_all(&w);
    world_say(&w, KV_E_TIMEOUT, 3);
    world_put(&w, "key", "a value of more than 16 bytes", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    world_deinit(&w);
}

static void refusals_are_final(void **state)
{
    const int codes[] = {KV_E_TOO_LARGE, KV_E_NOT_PERMITTED};
    struct world w;
    struct outcome o;
    uint32_t homes[PREFERENCE_MAX];
    world_begin(&w, homes, NULL);
    for (uint32_t i = 0; i < 2; i++) {
        world_say(&w, codes[i], 0);
        world_put(&w, "key", "v", NULL, &o);
        world_finish(&w, &o);
        assert_int_equal(o.status, codes[i]);
        assert_int_equal(o.attempts, 1);
    }
    world_deinit(&w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(unavailable_is_believed_of_three),
        cmocka_unit_test(refusals_of_joining_nodes_do_not_count),
        cmocka_unit_test(a_request_without_a_member_to_ask_fails_at_once),
        cmocka_unit_test(overloaded_is_tried_again_after_pauses),
        cmocka_unit_test(overloaded_via_is_asked_again),
        cmocka_unit_test(wrong_ring_passes),
        cmocka_unit_test(refused_stamp_is_tried_at_another),
        cmocka_unit_test(stamp_ahead_of_the_nodes_waits_for_them),
        cmocka_unit_test(full_disks_refuse_a_put),
        cmocka_unit_test(only_a_node_before_the_oldest_release_is_refused),
        cmocka_unit_test(the_refusal_of_a_feature_reaches_the_caller),
        cmocka_unit_test(lower_limit_of_the_next_node_hides_no_timeout),
        cmocka_unit_test(refusals_are_final),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
