/* A node's data centre and factors: founding, restarts, and the ring that each client gets. */
#include "unit/server/node/node_support.h"

#include <stdio.h>

static struct replication factors(const char *text)
{
    struct replication r;
    char error[REPLICATION_ERROR_BYTES];
    assert_int_equal(replication_parse(text, &r, error), KV_OK);
    return r;
}

/* n1 is in eu, and the other two founders are in the given data centres. */
static int found(const char *replicas, const char *second, const char *third, struct ring_value *v,
                 char error[256])
{
    static struct member members[3];
    struct bench b;
    struct replication r = factors(replicas);
    struct node_config *c = bench_config(3);
    c->datacenter = "eu";
    c->replication = &r;
    bench_start(&b, c);
    (void)snprintf(b.node->form.founders[1].datacenter, NAME_MAX_BYTES + 1, "%s", second);
    (void)snprintf(b.node->form.founders[2].datacenter, NAME_MAX_BYTES + 1, "%s", third);
    *v = (struct ring_value){.member_count = 3, .members = members};
    error[0] = '\0';
    int rc = datacenters_found(b.node, v, error);
    bench_destroy(&b);
    return rc;
}

static void founders_get_their_factors(void **state)
{
    struct ring_value v;
    char error[256];
    assert_int_equal(found("3", "us", "eu", &v, error), KV_OK);
    assert_int_equal(v.replicas, 6);
    assert_int_equal(v.members[1].datacenter, ring_value_find_datacenter(&v, "us"));
    assert_int_equal(found("us=1,eu=2,ap=0", "us", "ap", &v, error), KV_OK);
    assert_int_equal(ring_value_factor(&v, v.members[0].datacenter, false), 2);
    assert_int_equal(found("3", "us", "ap", &v, error), KV_E_INVALID);
    assert_non_null(strstr(error, "9 replicas in all"));
    assert_int_equal(found("eu=2,us=2", "us", "ap", &v, error), KV_E_INVALID);
    assert_non_null(strstr(error, "n3 is in data centre ap"));
    assert_int_equal(found("eu=2,us=2", "eu", "eu", &v, error), KV_E_INVALID);
    assert_non_null(strstr(error, "us, which no founder is in"));
    assert_int_equal(found("eu=0", "eu", "eu", &v, error), KV_E_INVALID);
}

static void founders_must_all_name_a_datacenter(void **state)
{
    struct bench named, plain;
    bench_founder(&plain, 3);
    struct node_config *c = bench_config(3);
    c->datacenter = "eu";
    bench_start(&named, c);
    assert_true(named.node->form.initial_hash != plain.node->form.initial_hash);
    bench_destroy(&named);
    bench_destroy(&plain);
}

/* n1 and n2 are in europe, which was called eu, and n3 is in us. The caller frees `encoded`. */
static struct node_config *member_config(struct buf *encoded, const char *datacenter)
{
    struct ring_value v;
    assert_int_equal(ring_value_decode(bench_ring(3), &v), KV_OK);
    ring_value_add_datacenter(&v, "europe", 2);
    (void)snprintf(v.datacenters[0].former_name, NAME_MAX_BYTES + 1, "%s", "eu");
    v.members[2].datacenter = (uint8_t)ring_value_add_datacenter(&v, "us", 1);
    ring_value_normalize(&v);
    buf_clear(encoded);
    assert_int_equal(ring_value_encode(&v, encoded), KV_OK);
    ring_value_deinit(&v);
    struct node_config *c = bench_config(3);
    c->ring = buf_bytes(encoded);
    c->datacenter = datacenter;
    return c;
}

static void a_member_stays_in_its_datacenter(void **state)
{
    static const char *const accepted[] = {NULL, "europe", "eu", "renamed"}, *const refused[] = {"us"};
    struct buf encoded = {0};
    struct node *n;
    char error[256];
    for (size_t i = 0; i < sizeof accepted / sizeof *accepted; i++) {
        assert_int_equal(node_create(member_config(&encoded, accepted[i]), &n, error), KV_OK);
        node_destroy(n);
    }
    for (size_t i = 0; i < sizeof refused / sizeof *refused; i++) {
        assert_int_equal(node_create(member_config(&encoded, refused[i]), &n, error), KV_E_INVALID);
        assert_non_null(strstr(error, "is in data centre europe"));
    }
    buf_deinit(&encoded);
}

static bool gets_datacenters(struct bench *b, bool is_libkv)
{
    struct endpoint at = to_conn(++b->next_conn);
    struct message m = message_of(b, MSG_HELLO);
    struct ring_value v;
    m.hello = (struct msg_hello){
        .cluster = "", .name = "", .reads_datacenters = is_libkv, .release = is_libkv ? RELEASE_OWN : 0};
    say(b, at, &m);
    m = message_of(b, MSG_RING_GET);
    say(b, at, &m);
    assert_int_equal(ring_value_decode(blob_bytes(sent_to(b, MSG_RING, at)->ring.value), &v), KV_OK);
    bool has = ring_value_has_datacenters(&v);
    ring_value_deinit(&v);
    return has;
}

static void every_client_gets_the_data_centres(void **state)
{
    struct buf encoded = {0};
    struct bench b;
    bench_start(&b, member_config(&encoded, NULL));
    assert_true(gets_datacenters(&b, true));
    assert_true(gets_datacenters(&b, false));
    bench_destroy(&b);
    buf_deinit(&encoded);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(founders_get_their_factors),
        cmocka_unit_test(founders_must_all_name_a_datacenter),
        cmocka_unit_test(a_member_stays_in_its_datacenter),
        cmocka_unit_test(every_client_gets_the_data_centres),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
