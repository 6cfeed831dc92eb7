/* The sentences that say why a call was refused, or a request ended, name what is wrong and nothing else. */
#include "unit/client/client_support.h"

#include <stdio.h>

static void refused_calls(void **state)
{
    static uint8_t large[KEY_MAX_BYTES + 1];
    const struct bytes key = bytes_str("key"), none = {0}, lost = {NULL, 3};
    const struct kv_request both = {.flags = KV_STRICT | KV_SLOPPY}, four = {.r = 4},
                            gibberish = {.via = "a b"};
    const struct kv_request for_ever = {.ttl_ms = UINT64_MAX};
    const struct kv_update read = {.what = KV_READ};
    const struct kv_change nobody = {.kind = KV_CHANGE_LEAVE};
    const struct {
        struct client_order order;
        int status;
        const char *says;
    } cases[] = {
        {{.op = CLIENT_PUT, .key = none}, KV_E_INVALID, "the key is empty"},
        {{.op = CLIENT_WHERE, .key = none}, KV_E_INVALID, "the key is empty"},
        {{.op = CLIENT_GET, .key = lost}, KV_E_INVALID, "is NULL"},
        {{.op = CLIENT_PUT, .key = key, .value = lost}, KV_E_INVALID, "is NULL"},
        {{.op = CLIENT_GET, .key = key, .request = &both}, KV_E_INVALID, "cannot be combined"},
        {{.op = CLIENT_GET, .key = key, .request = &four}, KV_E_INVALID, "above the replication factor, 3"},
        {{.op = CLIENT_GET, .key = key, .request = &gibberish}, KV_E_INVALID, "'a b' is neither"},
        {{.op = CLIENT_PUT, .key = key, .request = &for_ever}, KV_E_INVALID, "ttl_ms"},
        {{.op = CLIENT_UPDATE, .key = key}, KV_E_INVALID, "the update is NULL"},
        {{.op = CLIENT_UPDATE, .key = key, .update = &read, .request = &four}, KV_E_INVALID, "R or W"},
        {{.op = CLIENT_UPDATE, .key = key, .update = &read, .request = &gibberish}, KV_E_INVALID, "'a b'"},
        {{.op = CLIENT_CHANGE, .change = &nobody}, KV_E_INVALID, "invalid name"},
        {{.op = CLIENT_GET, .key = {large, sizeof large}}, KV_E_TOO_LARGE, "4097 bytes; the limit is 4096"},
        {{.op = CLIENT_PUT, .key = key, .value = {large, VALUE_MAX_CEILING_BYTES + 1}},
         KV_E_TOO_LARGE,
         "67108865 bytes; the limit is 67108864"},
    };
    struct world w;
    world_init(&w, 5, 0, NULL);
    world_warm(&w);
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        assert_int_equal(world_order(&w, &cases[i].order), cases[i].status);
        assert_non_null(strstr(client_refusal(w.client), cases[i].says));
    }
    for (uint32_t i = 0; i < KV_REQUESTS_MAX; i++)
        assert_int_equal(
            client_submit(w.client, w.now_us, &(struct client_order){.op = CLIENT_GET, .key = key}), KV_OK);
    const struct client_order more = {.op = CLIENT_GET, .key = key};
    assert_int_equal(world_order(&w, &more), KV_E_OVERLOADED);
    assert_non_null(strstr(client_refusal(w.client), "65536 pending requests"));
    world_close(&w);
    assert_int_equal(world_order(&w, &more), KV_E_CLOSED);
    assert_string_equal(client_refusal(w.client), "the handle is closed");
    world_deinit(&w);
}

static void refused_options(void **state)
{
    static const struct {
        struct kv_options options;
        const char *says;
    } cases[] = {
        {{.nodes = "127.0.0.1:7601, nowhere"}, "nodes: 'nowhere' is not HOST:PORT"},
        {{.nodes = ""}, "nodes: '' is not HOST:PORT"},
        {{.nodes = "a:1,,b:2"}, "nodes: '' is not HOST:PORT"},
        {{.cluster = "two words"}, "cluster: 'two words'"},
        {{.via = "n1:port"}, "via: 'n1:port'"},
        {{.r = 200}, "r and w must be"},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct client *c;
        char text[320];
        assert_int_equal(client_create(&cases[i].options, 1, &c, text, sizeof text), KV_E_INVALID);
        assert_non_null(strstr(text, cases[i].says));
    }
}

/* One that closes the handle knows what it did, and not that a node was slow. */
static void cut_off_by_closing(void **state)
{
    struct world w;
    struct outcome put, get, late;
    world_init(&w, 3, 0, NULL);
    world_warm_all(&w);
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].delay_us = SECOND;
    world_put(&w, "key", "v", NULL, &put);
    world_get(&w, "key", NULL, &get);
    world_run(&w, MS);
    world_close(&w);
    assert_int_equal(put.status, KV_E_TIMEOUT);
    assert_true(put.unknown);
    assert_non_null(strstr(put.message, "the handle was closed before the answer came"));
    assert_int_equal(get.status, KV_E_CLOSED);
    assert_int_equal(world_get(&w, "key", NULL, &late), KV_E_CLOSED);
    world_deinit(&w);
}

static void what_the_nodes_refuse(void **state)
{
    struct world w;
    struct outcome o;
    static char value[2000];
    world_init(&w, 3, 0, &(struct kv_options){.w = 5});
    memset(value, 'v', sizeof value - 1);
    world_warm_all(&w);
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say = KV_E_INVALID;
    world_put(&w, "key", "v", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_INVALID);
    assert_string_equal(o.message, "R or W is above the replication factor, 3");
    world_put(&w, "key", "v", &(struct kv_request){.w = 1}, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_INVALID);
    assert_non_null(strstr(o.message, "timestamp is too far ahead"));
    for (uint32_t i = 1; i <= 3; i++)
        w.client->nodes[i - 1]->value_max_bytes = 1000;
    world_put(&w, "key", value, NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_TOO_LARGE);
    assert_non_null(strstr(o.message, "the value has 1999 bytes; n"));
    assert_non_null(strstr(o.message, "accepts at most 1000"));
    for (uint32_t i = 1; i <= 3; i++)
        w.nodes[i].say = ANSWER_NOTHING;
    world_get(&w, "key", NULL, &o);
    world_finish(&w, &o);
    assert_int_equal(o.status, KV_E_TIMEOUT);
    assert_string_equal(o.message, "no answer in time"); /* a get applies nothing */
    world_deinit(&w);
}

static void an_unknown_node_is_named_for_every_kind(void **state)
{
    const struct kv_request nobody = {.via = "n9"};
    const struct kv_update append = {.what = KV_APPEND};
    for (enum client_op op = CLIENT_GET; op <= CLIENT_UPDATE; op++) {
        struct world w;
        struct outcome o = {0};
        world_init(&w, 3, 0, NULL);
        world_order(&w, &(struct client_order){.op = op,
                                               .key = bytes_str("key"),
                                               .update = &append,
                                               .request = &nobody,
                                               .callback.result = on_outcome,
                                               .arg = &o});
        world_finish(&w, &o);
        assert_int_equal(o.status, KV_E_INVALID);
        assert_string_equal(o.message, "no node is named n9");
        world_deinit(&w);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(refused_calls),
        cmocka_unit_test(refused_options),
        cmocka_unit_test(cut_off_by_closing),
        cmocka_unit_test(what_the_nodes_refuse),
        cmocka_unit_test(an_unknown_node_is_named_for_every_kind),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
