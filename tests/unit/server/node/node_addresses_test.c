/* Members that live elsewhere than the ring says: learned, remembered, looked for. */
#include "unit/server/node/node_support.h"

static struct addr at_port(uint16_t port)
{
    struct addr a = addr_of(1);
    a.port = port;
    return a;
}

/* Where member `i` was last told to be dialled in this step; port 0: nowhere. */
static const struct effect *dialled(struct bench *b, uint32_t i)
{
    for (uint32_t k = b->out.count; k-- > 0;)
        if (b->out.effects[k].type == EF_PEER && b->out.effects[k].peer.member == i)
            return &b->out.effects[k];
    return NULL;
}

static void expect_dialled(struct bench *b, uint32_t i, struct addr where)
{
    const struct effect *e = dialled(b, i);
    assert_non_null(e);
    assert_true(addr_eq(&e->peer.addr, &where));
}

static void attempt_fails(struct bench *b, uint32_t i)
{
    struct event e = {.type = EV_PEER_LOST};
    e.peer = i;
    step(b, &e);
}

/* Another life of member `i`, from another place. */
static void come_from(struct bench *b, uint32_t i, uint64_t generation, uint16_t port)
{
    struct message m = member_hello(b, i);
    m.hello.generation = generation;
    m.hello.addr.port = port;
    say(b, to_conn(100 + generation), &m);
    assert_non_null(sent_to(b, MSG_WELCOME, to_conn(100 + generation)));
}

/* A life of n1 with what another has written down. */
static void restart(struct bench *b, struct bytes addresses)
{
    struct node_config *c = bench_config(3);
    c->ring = bench_ring(3);
    c->addresses = addresses;
    bench_start(b, c);
}

static void a_new_address_is_remembered(void **state)
{
    struct bench b, next;
    bench_member(&b, 3);
    come_from(&b, 2, 5, 9002);
    expect_dialled(&b, 2, at_port(9002));
    come_from(&b, 3, 6, 7603); /* as the ring says */
    tick_at(&b, b.now.mono_us + 200000);
    const struct effect *e = meta_write(&b, META_ADDRESSES);
    assert_non_null(e);
    uint8_t kept[256];
    size_t len = e->meta.value.len;
    assert_in_range(len, 1, 40); /* of one member only */
    memcpy(kept, e->meta.value.data, len);
    written(&b, e->op, KV_OK);
    tick_at(&b, b.now.mono_us + 200000);
    assert_null(meta_write(&b, META_ADDRESSES));

    restart(&next, bytes_of(kept, len));
    expect_dialled(&next, 2, at_port(9002));
    expect_dialled(&next, 3, addr_of(3));
    /* A member that was paused meanwhile still tells of the address before. */
    const struct member_view before = {.state = MEMBER_DEAD, .generation = 4, .addr = addr_of(2)};
    addresses_learned(next.node, 2, &before);
    assert_true(addr_eq(addresses_of(next.node, &node_ring(next.node)->value.members[1]),
                        &(struct addr){"127.0.0.1", 9002}));
    bench_destroy(&next);

    for (size_t cut = 1; cut < len; cut++) {
        char error[256];
        struct node *n;
        struct node_config *c = bench_config(3);
        c->ring = bench_ring(3);
        c->addresses = bytes_of(kept, cut);
        assert_int_equal(node_create(c, &n, error), cut == 1 ? KV_OK : KV_E_CORRUPT);
        if (cut == 1)
            node_destroy(n);
    }
    bench_destroy(&b);
}

/* What it takes along when it begins anew: they may all have moved since the ring was made. */
static void where_the_others_are_now(void **state)
{
    struct bench b;
    struct addr others[MEMBERS_MAX];
    bench_member(&b, 3);
    come_from(&b, 2, 5, 9002);
    assert_int_equal(node_others(b.node, others), 2);
    assert_true(addr_eq(&others[0], &(struct addr){"127.0.0.1", 9002}));
    assert_true(addr_eq(&others[1], &(struct addr){"127.0.0.1", 7603}));
    bench_destroy(&b);
}

/* The next ring tells all; but a host name is not replaced by what it meant. */
static void the_next_ring_tells(void **state)
{
    struct bench b;
    struct ring_value next;
    bench_member(&b, 3);
    come_from(&b, 2, 5, 9002);
    come_from(&b, 3, 6, 9003);
    assert_int_equal(ring_value_decode(bench_ring(3), &next), KV_OK);
    strcpy(next.members[2].addr.host, "n3.example");
    addresses_renew(b.node, &next);
    assert_int_equal(next.members[0].addr.port, 7601);
    assert_int_equal(next.members[1].addr.port, 9002);
    assert_int_equal(next.members[2].addr.port, 7603);
    ring_value_deinit(&next);
    bench_destroy(&b);
}

/* A disk that is full is tried again. */
static void it_is_written_in_the_end(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    come_from(&b, 2, 5, 9002);
    tick_at(&b, b.now.mono_us + 200000);
    written(&b, meta_write(&b, META_ADDRESSES)->op, KV_E_FULL);
    tick_at(&b, b.now.mono_us + META_RETRY_US);
    assert_non_null(meta_write(&b, META_ADDRESSES));
    bench_destroy(&b);
}

static void the_absent_are_looked_for(void **state)
{
    struct bench b;
    struct addr join[] = {at_port(9007), addr_of(1), at_port(9008)}; /* one is this node's */
    struct node_config *c = bench_config(3);
    struct node_founder told[] = {{"n2", at_port(9002)}, {"n3", addr_of(3)}, {"other", at_port(9009)}};
    c->ring = bench_ring(3);
    c->founders = told;
    c->founder_count = 3;
    c->join = join;
    c->join_count = 3;
    bench_start(&b, c);
    expect_dialled(&b, 2, addr_of(2));
    const uint16_t others[] = {9002, 9007, 9008, 7602, 9002};
    for (size_t i = 0; i < sizeof others / sizeof others[0]; i++) {
        attempt_fails(&b, 2);
        expect_dialled(&b, 2, at_port(others[i]));
        assert_true(dialled(&b, 2)->peer.later); /* at the shell's pace */
    }
    bench_destroy(&b);
}

/* No member, it is told nothing by membership: a member that calls it is remembered. */
static void one_that_waits_to_join_learns_from_calls(void **state)
{
    struct bench b;
    struct node_config *c = bench_config(3);
    c->name = "n4";
    c->founder_count = 0;
    c->store_id = SELF_STORE(4);
    c->addr = at_port(7604);
    c->join = &c->founders[0].addr;
    c->join_count = 1;
    c->ring = bench_ring(3);
    bench_start(&b, c);
    come_from(&b, 2, 5, 9002);
    expect_dialled(&b, 2, at_port(9002));
    struct event e = {.type = EV_PEER_CONNECTED};
    e.peer = 2;
    step(&b, &e);
    attempt_fails(&b, 2); /* it stops, and is back later where it was */
    const uint16_t places[] = {7602, 7601, 9002};
    for (size_t i = 0; i < sizeof places / sizeof places[0]; i++) {
        attempt_fails(&b, 2);
        expect_dialled(&b, 2, at_port(places[i]));
    }
    bench_destroy(&b);
}

/* Who is found where another was expected is reached there, and the other is looked for elsewhere. */
static void whoever_answers_is_known(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct event e = {.type = EV_PEER_CONNECTED};
    e.peer = 2;
    step(&b, &e);
    struct message m = message_of(&b, MSG_WELCOME);
    m.welcome =
        (struct msg_welcome){.cluster = "test", .name = "n3", .store_id = SELF_STORE(3), .generation = 2};
    say(&b, to_peer(2), &m);
    expect_dialled(&b, 3, addr_of(2));
    assert_false(peers_find(b.node, 2)->up);
    assert_null(effect(&b, EF_LOG));

    /* It may have been found under a name that stands for many, and says where it lives. */
    tick_at(&b, b.now.mono_us + 2 * REFUSED_RETRY_US);
    step(&b, &e);
    struct addr home = at_port(9003);
    m = message_of(&b, MSG_WELCOME);
    m.welcome = (struct msg_welcome){
        .cluster = "test", .name = "n3", .store_id = SELF_STORE(3), .generation = 2, .addr = &home};
    say(&b, to_peer(2), &m);
    expect_dialled(&b, 3, home);
    bench_destroy(&b);
}

/* All addresses of a machine are none that others can call. */
static void nobody_lives_everywhere(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct message m = member_hello(&b, 2);
    m.hello.generation = 2;
    strcpy(m.hello.addr.host, "0.0.0.0");
    say(&b, to_conn(50), &m);
    assert_non_null(sent_to(&b, MSG_WELCOME, to_conn(50)));
    expect_dialled(&b, 2, addr_of(2));
    struct member_view view;
    assert_int_equal(roster_lookup(&b.node->members, 2, &view), KV_OK);
    assert_int_equal(view.generation, 2);
    assert_string_equal(view.addr.host, "127.0.0.1");
    bench_destroy(&b);
}

/* A node that lives where another did calls itself, and is not its own twin. */
static void a_node_that_meets_itself(void **state)
{
    struct bench b;
    bench_member(&b, 3);
    struct event e = {.type = EV_PEER_CONNECTED};
    e.peer = 2;
    step(&b, &e);
    struct message m = member_hello(&b, 1);
    say(&b, to_conn(50), &m);
    assert_int_equal(sent_to(&b, MSG_REFUSED, to_conn(50))->refused.status, KV_E_DUPLICATE_ID);
    m = message_of(&b, MSG_REFUSED);
    m.refused = (struct msg_refused){.status = KV_E_DUPLICATE_ID, .text = "this process is that node"};
    struct message again = m;
    say(&b, to_peer(2), &m);
    assert_null(effect(&b, EF_EXIT));
    e.peer = 3;
    step(&b, &e);
    say(&b, to_peer(3), &again); /* this is another's word */
    assert_int_equal(effect(&b, EF_EXIT)->exit.status, KV_E_DUPLICATE_ID);
    bench_destroy(&b);
}

static void data_has_a_name(void **state)
{
    char error[256];
    struct node *n;
    const char *names[] = {"n2", "n9"};
    for (size_t i = 0; i < 4; i++) {
        struct node_config *c = bench_config(i % 2 ? 0 : 3);
        c->name = names[i / 2];
        if (i % 2)
            c->ring = bench_ring(3);
        else
            c->accepted = bench_ring(3);
        if (!(i % 2) && i / 2)
            continue; /* n9 is no founder, and told so */
        assert_int_equal(node_create(c, &n, error), KV_E_INVALID);
        assert_non_null(strstr(error, "this data belongs to n1"));
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(where_the_others_are_now),
        cmocka_unit_test(a_new_address_is_remembered),
        cmocka_unit_test(the_next_ring_tells),
        cmocka_unit_test(it_is_written_in_the_end),
        cmocka_unit_test(the_absent_are_looked_for),
        cmocka_unit_test(one_that_waits_to_join_learns_from_calls),
        cmocka_unit_test(whoever_answers_is_known),
        cmocka_unit_test(nobody_lives_everywhere),
        cmocka_unit_test(a_node_that_meets_itself),
        cmocka_unit_test(data_has_a_name),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
