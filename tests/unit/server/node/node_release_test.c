/* Which releases a node admits, and what it remembers about the releases of the members. */
#include "unit/server/node/node_support.h"

#define NUMBERLESS 0 /* Release 0.8.0 and all before it send no number. */
#define REQUEST_ID 77

static struct bench b;

static int end(void **state)
{
    bench_destroy(&b);
    return 0;
}

static const struct message *refusal_of(struct message hello)
{
    say(&b, to_conn(++b.next_conn), &hello);
    return sent(&b, MSG_REFUSED);
}

static struct message client_hello(struct msg_hello hello)
{
    hello.cluster = hello.name = "";
    return (struct message){.type = MSG_HELLO, .id = 5, .hello = hello};
}

static struct message numberless_hello(uint32_t member, uint8_t fencing)
{
    struct message m = member_hello(&b, member);
    m.hello.release = NUMBERLESS;
    m.hello.fencing = fencing;
    return m;
}

static void assert_too_old(const struct message *refusal)
{
    assert_non_null(refusal);
    assert_int_equal(refusal->refused.status, KV_E_VERSION);
    assert_string_equal(refusal->refused.text,
                        "this cluster needs Gureum 0.8.0 or later; upgrade this program");
    assert_non_null(effect(&b, EF_CLOSE));
}

static void older_members_and_libraries_are_refused(void **state)
{
    bench_member(&b, 3);
    assert_too_old(refusal_of(numberless_hello(2, SUPPORT_NONE)));
    assert_too_old(
        refusal_of(client_hello((struct msg_hello){.reads_datacenters = true, .sealing = SUPPORT_OWN})));
    assert_null(refusal_of(numberless_hello(2, SUPPORT_OWN)));
    assert_null(
        refusal_of(client_hello((struct msg_hello){.reads_datacenters = true, .fencing = SUPPORT_OWN})));
    assert_null(refusal_of(
        client_hello((struct msg_hello){.reads_datacenters = true, .release = RELEASE_OWN + 100})));
    assert_null(refusal_of(client_hello((struct msg_hello){0})));
}

static void dial(uint32_t member)
{
    step(&b, &(struct event){.type = EV_PEER_CONNECTED, .peer = member});
}

static void an_older_peer_that_welcomes_this_node_is_not_used(void **state)
{
    bench_member(&b, 3);
    for (enum support_level fencing = SUPPORT_NONE; fencing <= SUPPORT_OWN; fencing++) {
        uint32_t member = 2u + fencing;
        struct message m = member_welcome(&b, member);
        m.welcome.release = NUMBERLESS;
        m.welcome.fencing = (uint8_t)fencing;
        dial(member);
        say(&b, to_peer(member), &m);
        assert_int_equal(peers_find(b.node, member)->up, fencing);
        assert_true(fencing || strstr(effect(&b, EF_LOG)->log.text, "upgrade every node to 0.8.0 first"));
    }
}

static void the_handshake_has_every_flag_that_the_previous_release_reads(void **state)
{
    bench_member(&b, 3);
    dial(2);
    const struct msg_hello *h = &sent(&b, MSG_HELLO)->hello;
    assert_int_equal(h->release, RELEASE_OWN);
    assert_true(h->sets_aside);
    const uint8_t in_hello[] = {h->support, h->ordering, h->large, h->sealing, h->fencing};
    client(&b);
    const struct msg_welcome *w = &sent(&b, MSG_WELCOME)->welcome;
    assert_int_equal(w->release, RELEASE_OWN);
    assert_true(w->sets_aside && w->recalls && w->gives_rows && w->repeats_welcome && w->takes_settled);
    const uint8_t in_welcome[] = {w->support, w->ordering, w->large, w->sealing, w->fencing};
    for (size_t i = 0; i < SUPPORT_LEVELS; i++)
        assert_true(in_hello[i] == SUPPORT_ALL && in_welcome[i] == SUPPORT_ALL);
}

/* Returns the sentence with which a feature of this release is refused, or NULL. */
static const char *refusal_of_feature(void)
{
    struct endpoint user = client(&b);
    b.node->out = &b.out;
    bool refuses = support_refuses(b.node, user.conn, REQUEST_ID, RELEASE(0, 9, 0), "this command");
    const struct message *m = sent_to(&b, MSG_REFUSED, user);
    assert_int_equal(m != NULL, refuses);
    assert_true(!m || (m->id == REQUEST_ID && m->refused.status == KV_E_UNSUPPORTED));
    return m ? m->refused.text : NULL;
}

static void restart_with(struct bytes record)
{
    struct node_config *c = bench_config(3);
    c->ring = bench_ring(3);
    c->support = record;
    bench_start(&b, c);
}

/* Completes the write that the last step has begun. */
static void save_record(uint8_t record[SUPPORT_RECORD_BYTES])
{
    const struct effect *e = meta_write(&b, META_SUPPORT);
    assert_true(e && e->meta.value.len == SUPPORT_RECORD_BYTES);
    memcpy(record, e->meta.value.data, SUPPORT_RECORD_BYTES);
    written(&b, e->op, KV_OK);
}

static void greet(struct message hello)
{
    hello.id = 5;
    assert_null(refusal_of(hello));
}

static void a_feature_fails_until_every_member_runs_its_release(void **state)
{
    uint8_t record[SUPPORT_RECORD_BYTES];
    restart_with((struct bytes){0});
    save_record(record);
    greet(member_hello(&b, 2));
    assert_string_equal(refusal_of_feature(), "this command needs Gureum 0.9.0 or later on every member, but "
                                              "the release of n3 is unknown; start or remove it");
    greet(numberless_hello(3, SUPPORT_ALL));
    assert_string_equal(refusal_of_feature(), "this command needs Gureum 0.9.0 or later on every member, but "
                                              "n3 runs 0.8.0; upgrade it");
    greet(member_hello(&b, 3));
    save_record(record);
    assert_null(refusal_of_feature());

    bench_destroy(&b);
    restart_with(bytes_of(record, sizeof record));
    assert_null(refusal_of_feature());
    greet(numberless_hello(3, SUPPORT_ALL)); /* The member was rolled back. */
    assert_non_null(refusal_of_feature());
}

static void a_peer_reports_the_release_of_members_that_are_down(void **state)
{
    restart_with((struct bytes){0});
    struct message m = member_welcome(&b, 2);
    m.welcome.common_release = RELEASE_OWN;
    dial(2);
    say(&b, to_peer(2), &m);
    assert_null(refusal_of_feature());
    greet(numberless_hello(3, SUPPORT_ALL));
    say(&b, to_peer(2), &m);
    assert_non_null(refusal_of_feature());
}

static void stored_levels_never_fall_and_allow_a_downgrade(void **state)
{
    static const uint8_t OLD[] = {SUPPORT_IN_USE, SUPPORT_OWN, SUPPORT_IN_USE};
    static const uint8_t NEW[] = {SUPPORT_IN_USE, SUPPORT_ALL, SUPPORT_IN_USE, SUPPORT_ALL, SUPPORT_ALL};
    uint8_t record[SUPPORT_RECORD_BYTES];
    restart_with(bytes_of(OLD, sizeof OLD));
    save_record(record);
    assert_memory_equal(record, NEW, sizeof NEW);
    assert_int_equal(b.node->orphans.search.state, ROOT_SEARCH_DUE);
}

static void the_news_of_pages_spreads_and_is_written_until_it_is_stored(void **state)
{
    uint8_t record[SUPPORT_RECORD_BYTES];
    bench_member(&b, 3);
    struct message m = member_hello(&b, 2);
    m.hello.large = SUPPORT_IN_USE;
    greet(m);
    written(&b, meta_write(&b, META_SUPPORT)->op, KV_E_FULL);
    greet(member_hello(&b, 3));
    assert_int_equal(sent(&b, MSG_WELCOME)->welcome.large, SUPPORT_IN_USE);
    save_record(record);
    assert_int_equal(record[SUPPORT_LARGE_AT], SUPPORT_IN_USE);
    greet(m);
    assert_null(meta_write(&b, META_SUPPORT));
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(older_members_and_libraries_are_refused),
        TEST(an_older_peer_that_welcomes_this_node_is_not_used),
        TEST(the_handshake_has_every_flag_that_the_previous_release_reads),
        TEST(a_feature_fails_until_every_member_runs_its_release),
        TEST(a_peer_reports_the_release_of_members_that_are_down),
        TEST(stored_levels_never_fall_and_allow_a_downgrade),
        TEST(the_news_of_pages_spreads_and_is_written_until_it_is_stored),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
