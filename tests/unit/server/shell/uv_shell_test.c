/* The clockwork: how it ends, what it says of clocks, messages that a fault holds back. */
#include <netinet/in.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "unit/server/shell/uv_support.h"

static struct world world;

static int setup(void **state)
{
    struct world_options o = {.sync = SYNC_ALWAYS};
    world_start(&world, &o);
    *state = &world;
    return 0;
}

static int teardown(void **state)
{
    world_stop(&world);
    return 0;
}

/* ---- the end ---- */

enum { FOR_EVER_MS = 3600000 };

/* Puts on a disk that will not be done with it; returns when the node has taken the request. */
static void put_in_flight(struct raw *r)
{
    struct buf b = {0};
    raw_open(&world, r);
    raw_hello(&world, r);
    storage_slow_disk(world.shell.storage, FOR_EVER_MS);
    uint64_t frames = world.shell.counters.frames_in;
    put_append(&world, &b, 1, "k", bytes_str("v"));
    raw_send(&world, r, buf_bytes(&b));
    pump_until(&world, world.shell.counters.frames_in > frames);
    buf_deinit(&b);
}

static void test_sigterm_answers_what_is_in_flight_first(void **state)
{
    struct raw r;
    struct message m;
    put_in_flight(&r);
    raise(SIGTERM);
    pump_until(&world, world.shell.stopping);
    assert_false(world.shell.ended);
    storage_slow_disk(world.shell.storage, 0);
    assert_true(raw_next(&world, &r, &m));
    assert_int_equal(m.response.status, KV_OK);
    pump_until(&world, world.shell.ended);
    assert_int_equal(world.shell.exit_status, 0);
    raw_close(&r);
}

static void test_the_second_signal_does_not_wait(void **state)
{
    struct raw r;
    put_in_flight(&r);
    raise(SIGTERM);
    pump_until(&world, world.shell.stopping);
    assert_false(world.shell.ended);
    raise(SIGINT);
    storage_slow_disk(world.shell.storage, 0); /* a batch that was begun is written to its end */
    pump_until(&world, world.shell.ended);
    assert_true(world_logged(&world, "event=second_signal"));
    raw_close(&r);
}

static void ask(struct raw *r, struct message question)
{
    struct buf b = {0};
    struct message answer;
    question.cluster = node_cluster_hash(world.node);
    frame_append(&b, &question);
    assert_true(raw_send(&world, r, buf_bytes(&b)));
    assert_true(raw_next(&world, r, &answer));
    buf_deinit(&b);
}

static void hello_as_current_client(struct raw *r)
{
    ask(r, (struct message){
               .type = MSG_HELLO,
               .hello = {.role = ROLE_CLIENT, .cluster = "test", .name = "", .fencing = SUPPORT_OWN}});
}

static void test_an_exit_tells_new_clients_which_mergeable_writes_were_read(void **state)
{
    struct raw current, older;
    struct message m;
    uint64_t hlc = node_now_hlc(world.node);
    raw_open(&world, &older);
    raw_hello(&world, &older);
    raw_open(&world, &current);
    hello_as_current_client(&current);
    for (uint64_t id = 1; id <= 2; id++)
        ask(&current,
            (struct message){.type = MSG_REQUEST,
                             .id = id,
                             .hlc = hlc - id,
                             .request = {.op = OP_CAUSAL,
                                         .key = bytes_str("k"),
                                         .row = {.kind = ROW_REGISTER, .stamp = {hlc, id}},
                                         .operation = {.kind = ROW_COUNTER, .verb = OPERATION_ADD}}});
    shell_end(&world.shell, 0);
    assert_true(raw_next(&world, &current, &m));
    assert_int_equal(m.type, MSG_REFUSED);
    assert_int_equal(m.refused.unread_hlc, hlc);
    assert_false(raw_next(&world, &older, &m));
    raw_close(&current);
    raw_close(&older);
}

static void ask_without_reading(struct raw *r, struct bytes frame, size_t answer_bytes)
{
    raw_open_small(&world, r, 32 << 10);
    hello_as_current_client(r);
    uint64_t before = world.shell.streams.bytes_out;
    assert_true(raw_send(&world, r, frame));
    pump_until(&world, world.shell.streams.bytes_out >= before + answer_bytes);
}

/* The unread request makes the kernel reset the connection at its close, and discard what it has not sent. */
static void test_an_exit_waits_briefly_for_a_slow_reader(void **state)
{
    struct bytes value = noise(256 << 10, 1);
    struct raw writer, slow, deaf;
    struct buf get = {0};
    struct message m = {0};
    raw_open(&world, &writer);
    raw_hello(&world, &writer);
    raw_put(&world, &writer, "k", value);
    raw_close(&writer);
    get_append(&world, &get, 9, "k");
    ask_without_reading(&slow, buf_bytes(&get), value.len);
    ask_without_reading(&deaf, buf_bytes(&get), value.len);
    assert_int_equal(raw_send_some(&slow, buf_bytes(&get)), get.len);
    shell_end(&world.shell, 0);
    while (m.type != MSG_REFUSED)
        assert_true(raw_next(&world, &slow, &m));
    pump_until(&world, world.shell.counters.connections == 0);
    raw_close(&slow);
    raw_close(&deaf);
    buf_deinit(&get);
    free((void *)(uintptr_t)value.data);
}

/* Returns NULL if the connection stayed open while the disk was held. */
static void *release_disk_after_close(void *arg)
{
    enum { PATIENCE_MS = 60000 };
    struct raw *r = arg;
    char byte;
    bool closed = false;
    while (!closed && poll(&(struct pollfd){.fd = r->fd, .events = POLLIN}, 1, PATIENCE_MS) == 1)
        closed = read(r->fd, &byte, 1) <= 0;
    storage_slow_disk(world.shell.storage, 0);
    return closed ? r : NULL;
}

static void test_connections_close_before_the_last_disk_writes(void **state)
{
    struct raw r;
    pthread_t client;
    void *closed;
    put_in_flight(&r);
    assert_int_equal(pthread_create(&client, NULL, release_disk_after_close, &r), 0);
    shell_end(&world.shell, 0);
    assert_int_equal(pthread_join(client, &closed), 0);
    raw_close(&r);
    assert_non_null(closed);
}

/* An end in the middle of whatever is going on leaves nothing running: the loop returns, no handle is left.
 */
static void test_it_may_end_at_any_moment(void **state)
{
    struct buf b = {0};
    for (int turns = 0; turns < 40; turns++) {
        struct raw r[3];
        hello_append(&world, &b);
        for (uint64_t i = 1; i <= 50; i++)
            put_append(&world, &b, i, "k", bytes_str("v"));
        for (int i = 0; i < 3; i++) {
            raw_open(&world, &r[i]);
            raw_send_some(&r[i], buf_bytes(&b));
        }
        for (int i = 0; i < turns % 20; i++)
            world_turn(&world);
        world_stop(&world);
        for (int i = 0; i < 3; i++)
            raw_close(&r[i]);
        buf_clear(&b);
        setup(state);
    }
    buf_deinit(&b);
}

/* ---- the clock ---- */

static void test_a_clock_that_jumps_is_told(void **state)
{
    pump_ms(&world, 1100);
    assert_false(world_logged(&world, "event=clock_jumped"));
    world.shell.faults.skew_ms = 3600000; /* told to the millisecond, give or take one */
    pump_until(&world, world_logged(&world, "event=clock_jumped by_ms=3"));
    world.shell.faults.skew_ms = 0;
    pump_until(&world, world_logged(&world, "event=clock_jumped by_ms=-3"));
    pump_ms(&world, 1100);
    assert_int_equal(world_logged_count(&world, "event=clock_jumped"), 2);
}

/* ---- dialling ---- */

/* Who accepts connections and closes them at once is dialled ever more slowly. */
static void test_dialling_slows_down(void **state)
{
    struct addr nobody = world.shell.options.listen;
    uint64_t before = world.shell.conn_serial;
    nobody.port = 1; /* refused at once */
    uint64_t begin_us = shell_now_us();
    tcp_want_peer(&world.shell, 9, &nobody);
    pump_until(&world, world.shell.conn_serial - before == 5); /* after 0, 50, 150, 350, 750 ms */
    assert_true(shell_now_us() - begin_us >= 700000);
    struct addr gone = {.port = 0};
    tcp_want_peer(&world.shell, 9, &gone);
    pump_ms(&world, 1200);
    assert_int_equal(world.shell.conn_serial - before, 5);
}

static int called(int listener)
{
    int fd = -1;
    pump_until(&world, (fd = accept4(listener, NULL, NULL, SOCK_NONBLOCK)) >= 0);
    return fd;
}

/* A peer that was away for some attempts may have keys; one that hangs up during the handshake has none. */
static void call_who_was_away(uint32_t member, uint32_t attempts)
{
    static const uint8_t SECRET[TLS_SECRET_BYTES] = {1};
    struct sockaddr_in a = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof a;
    uint64_t before = world.shell.conn_serial;
    int listener = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK, 0);
    assert_int_equal(bind(listener, (struct sockaddr *)&a, sizeof a), 0); /* it refuses until it listens */
    assert_int_equal(getsockname(listener, (struct sockaddr *)&a, &len), 0);
    struct addr to = {.host = "127.0.0.1", .port = ntohs(a.sin_port)};
    assert_int_equal(sealers_add(&world.shell.seals, member, SECRET, &(struct tls_chain){0}, 1), KV_OK);
    tcp_want_peer(&world.shell, member, &to);
    pump_until(&world, world.shell.conn_serial - before == attempts);
    pump_ms(&world, 5); /* the last of them has failed */
    assert_int_equal(listen(listener, 1), 0);
    uint8_t byte = 0;
    int fd = called(listener);
    pump_until(&world, recv(fd, &byte, 1, 0) == 1);
    assert_true(tls_begins(byte));
    close(fd);
    fd = called(listener); /* in the clear: it could not open what was sealed with the key of before */
    pump_until(&world, !sealers_to(&world.shell.seals, member, 1));
    close(fd);
    close(listener);
}

static void test_while_a_cluster_gets_its_keys(void **state)
{
    char dir[] = "/tmp/gureum-keys-XXXXXX", text[300], error[TLS_ERROR_MAX] = "";
    struct tls_keys *keys = NULL;
    assert_non_null(mkdtemp(dir));
    snprintf(text, sizeof text,
             "(scripts/keys.sh init --dir %s && scripts/keys.sh node n1 --dir %s) >/dev/null", dir, dir);
    assert_int_equal(system(text), 0);
    snprintf(text, sizeof text, "%s/n1", dir);
    assert_int_equal(tls_keys_load(text, &keys, error), KV_OK);
    world.shell.options.keys = keys;
    world.shell.options.open = true;
    call_who_was_away(9, 1);
    call_who_was_away(10, 2);
    world.shell.options.keys = NULL;
    tls_keys_free(keys);
    snprintf(text, sizeof text, "rm -r %s", dir);
    assert_int_equal(system(text), 0);
}

/* The chain that the holder of `keys` presents to its peers. */
static struct tls_chain chain_of(struct tls_keys *keys)
{
    struct tls *client = tls_create(keys, false), *server = tls_create(keys, true);
    struct buf plain = {0}, hello = {0}, reply = {0};
    assert_int_equal(tls_receive(client, bytes_str(""), &plain, &hello), KV_OK);
    assert_int_equal(tls_receive(server, buf_bytes(&hello), &plain, &reply), KV_OK);
    assert_int_equal(tls_receive(client, buf_bytes(&reply), &plain, &hello), KV_OK);
    struct tls_chain chain = *tls_peer_chain(client);
    tls_destroy(client);
    tls_destroy(server);
    buf_deinit(&plain);
    buf_deinit(&hello);
    buf_deinit(&reply);
    return chain;
}

static void test_a_revoked_peer_loses_its_datagram_keys(void **state)
{
    static const uint8_t secret[TLS_SECRET_BYTES] = {1};
    const uint32_t revoked = 8, other = 9;
    char dir[] = "/tmp/gureum-keys-XXXXXX", text[300], error[TLS_ERROR_MAX] = "";
    struct sealers *seals = &world.shell.seals;
    struct tls_keys *keys = NULL;
    assert_non_null(mkdtemp(dir));
    snprintf(text, sizeof text,
             "(scripts/keys.sh init --dir %s && scripts/keys.sh node n1 --dir %s) >/dev/null", dir, dir);
    assert_int_equal(system(text), 0);
    snprintf(text, sizeof text, "%s/n1", dir);
    assert_int_equal(tls_keys_load(text, &keys, error), KV_OK);
    world.shell.options.keys = keys;
    struct tls_chain chain = chain_of(keys);
    udp_key(&world.shell, revoked, secret, &chain);
    udp_key(&world.shell, 0, secret, &chain);
    udp_key(&world.shell, other, secret, &(struct tls_chain){.ids = {1}, .count = 1});
    uint64_t id = sealers_to(seals, revoked, 1)->id;
    assert_non_null(sealers_of(seals, id, 1));

    snprintf(text, sizeof text, "scripts/keys.sh revoke n1 --dir %s >/dev/null", dir);
    assert_int_equal(system(text), 0);
    keys_look(&world.shell, 1);
    assert_null(sealers_to(seals, revoked, 1));
    assert_null(sealers_of(seals, id, 1));
    assert_non_null(sealers_to(seals, other, 1));
    world.shell.options.keys = NULL;
    tls_keys_free(keys);
    snprintf(text, sizeof text, "rm -r %s", dir);
    assert_int_equal(system(text), 0);
}

/* ---- what a fault holds back ---- */

static void test_a_message_held_back_comes_later(void **state)
{
    struct raw r;
    struct buf b = {0};
    struct message m;
    raw_open(&world, &r);
    raw_hello(&world, &r);
    /* As if a member had sent it: clients are never delayed. */
    struct conn *c = world.shell.conns[0];
    c->member = 5;
    struct msg_fault delay = {.kind = FAULT_DELAY, .from = 5, .percent = 100, .amount = 100};
    assert_int_equal(faults_order(&world.shell.faults, &delay), KV_OK);
    uint64_t begin_us = shell_now_us();
    get_append(&world, &b, 1, "absent");
    raw_send(&world, &r, buf_bytes(&b));
    pump_until(&world, world.shell.delayed_count == 1);
    c->member = 0;
    assert_true(raw_next(&world, &r, &m));
    assert_int_equal(m.response.status, KV_E_NOT_FOUND);
    assert_true(shell_now_us() - begin_us >= 95000);
    assert_int_equal(world.shell.delayed_count, 0);
    raw_close(&r);
    buf_deinit(&b);
}

static void test_it_goes_with_its_connection(void **state)
{
    struct raw r, next;
    struct buf b = {0};
    raw_open(&world, &r);
    raw_hello(&world, &r);
    struct conn *c = world.shell.conns[0];
    c->member = 5;
    struct msg_fault delay = {.kind = FAULT_DELAY, .from = 5, .percent = 100, .amount = 50};
    assert_int_equal(faults_order(&world.shell.faults, &delay), KV_OK);
    get_append(&world, &b, 1, "absent");
    raw_send(&world, &r, buf_bytes(&b));
    pump_until(&world, world.shell.delayed_count == 1);
    c->member = 0;
    raw_close(&r);
    pump_until(&world, world.shell.accepted_count == 0);
    raw_open(&world, &next); /* takes its place */
    raw_hello(&world, &next);
    pump_until(&world, world.shell.delayed_count == 0);
    pump_ms(&world, 20);
    raw_receive(&next);
    assert_int_equal(next.in.len, 0);
    raw_close(&next);
    buf_deinit(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
#define test(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
        test(test_sigterm_answers_what_is_in_flight_first),
        test(test_the_second_signal_does_not_wait),
        test(test_an_exit_tells_new_clients_which_mergeable_writes_were_read),
        test(test_an_exit_waits_briefly_for_a_slow_reader),
        test(test_connections_close_before_the_last_disk_writes),
        test(test_it_may_end_at_any_moment),
        test(test_a_clock_that_jumps_is_told),
        test(test_dialling_slows_down),
        test(test_while_a_cluster_gets_its_keys),
        test(test_a_revoked_peer_loses_its_datagram_keys),
        test(test_a_message_held_back_comes_later),
        test(test_it_goes_with_its_connection),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
