/* A replica's rejections, the floors that outlast them, and the rewrites that end them. */
#include "server/acceptor/internal.h"
#include "server/node/recovery/generation.h"
#include "unit/server/node/node_support.h"
#include "unit/wrapped.h"

#define LATE_HLC    hlc_from_ms(WALL_MS)
#define PROMISE_HLC (LATE_HLC + 10)

/* The replica has promised PROMISE_HLC for all keys in its previous process. */
static void begin(struct bench *b)
{
    uint8_t bound[8];
    bench_member(b, 3);
    be64_put(bound, PROMISE_HLC);
    assert_int_equal(promises_restore(&b->node->acceptor->promises, bytes_of(bound, sizeof bound)), KV_OK);
}

static void restart(struct bench *b, struct bytes record)
{
    struct buf copy = {0};
    assert_int_equal(buf_set(&copy, record), KV_OK);
    bench_destroy(b);
    begin(b);
    struct acceptor *a = b->node->acceptor;
    struct acceptor_disk disk = {
        .floors = buf_bytes(&copy), .generation = a->config.generation, .epoch = adopt_epoch(b->node)};
    a->config.generation = generation_next(disk.generation, 4711);
    assert_int_equal(floors_restore(a, &disk), KV_OK);
    b->node->out = &b->out;
    floors_ring_set(a, ACCEPTOR_STEP(b->node));
    buf_deinit(&copy);
}

static void from_member(struct bench *b, struct message *m)
{
    struct endpoint at = to_conn(++b->next_conn);
    struct message hello = member_hello(b, 2);
    say(b, at, &hello);
    say(b, at, m);
}

/* Repair brings the row of a round. Returns the store's operation, or 0 if the row is refused. */
static uint64_t repair(struct bench *b, uint64_t hlc, uint8_t flags)
{
    struct message m = write_of(b, "k", "v");
    row_release(&m.write.row);
    m.write.row = guarded_row(visible_row("v", hlc));
    m.write.flags = flags;
    from_member(b, &m);
    return effect(b, EF_STORE_WRITE) ? effect(b, EF_STORE_WRITE)->op : 0;
}

static uint64_t begin_read(struct bench *b, const char *key, bool plain)
{
    struct message m = message_of(b, MSG_READ);
    m.read = (struct msg_read){.key = bytes_str(key), .plain = plain};
    from_member(b, &m);
    return effect(b, EF_STORE_READ)->op;
}

static bool ends_rejected(struct bench *b, uint64_t read, uint64_t stored_hlc)
{
    struct row stored = guarded_row(visible_row("v", stored_hlc));
    step(b, &(struct event){.type = EV_STORE_READ, .read = {.op = read, .row = stored}});
    row_release(&stored);
    return sent(b, MSG_READ_REPLY)->read_reply.rejected;
}

static bool rejects(struct bench *b, const char *key, uint64_t stored_hlc)
{
    return ends_rejected(b, begin_read(b, key, false), stored_hlc);
}

static void store_late_row(struct bench *b, int status)
{
    uint64_t op = repair(b, LATE_HLC, WRITE_HANDOFF);
    assert_non_null(meta_write(b, META_FLOORS));
    assert_true(meta_write(b, META_FLOORS) < effect(b, EF_STORE_WRITE));
    written(b, meta_write(b, META_FLOORS)->op, KV_OK);
    written(b, op, status);
}

static void a_late_row_is_stored_and_stays_rejected(void **state)
{
    struct bench b;
    begin(&b);
    assert_int_equal(repair(&b, LATE_HLC, WRITE_BACK), 0);
    store_late_row(&b, KV_OK);
    tick_at(&b, b.now.mono_us + UINT64_C(10000) * ROW_AGE_MAX_MS);
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_true(ends_rejected(&b, begin_read(&b, "k", true), LATE_HLC));
    tick_at(&b, b.now.mono_us + TIMEOUT_MAX_US); /* No request of that round can be refused any more. */
    assert_false(ends_rejected(&b, begin_read(&b, "k", true), LATE_HLC));
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_false(rejects(&b, "other", LATE_HLC));
    assert_false(rejects(&b, "k", PROMISE_HLC + 1));
    bench_destroy(&b);
}

static void a_row_that_the_disk_refuses_leaves_no_doubt(void **state)
{
    struct bench b;
    begin(&b);
    store_late_row(&b, KV_E_FULL);
    assert_false(rejects(&b, "k", LATE_HLC - 1));
    bench_destroy(&b);
}

static void a_crash_with_an_open_record_raises_all_floors(void **state)
{
    struct bench b;
    begin(&b);
    (void)repair(&b, LATE_HLC, WRITE_HANDOFF);
    restart(&b, meta_write(&b, META_FLOORS)->meta.value);
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_true(rejects(&b, "other", LATE_HLC));
    bench_destroy(&b);
}

static void a_closed_record_raises_only_the_floors_with_rejections(void **state)
{
    for (int stops = 0; stops < 2; stops++) {
        struct bench b;
        begin(&b);
        store_late_row(&b, KV_OK);
        if (stops)
            step(&b, &(struct event){.type = EV_STOP});
        else
            tick_at(&b, b.now.mono_us + FLOORS_QUIET_US);
        restart(&b, meta_write(&b, META_FLOORS)->meta.value);
        assert_true(rejects(&b, "k", LATE_HLC));
        assert_false(rejects(&b, "k", LATE_HLC + 1));
        assert_false(rejects(&b, "other", LATE_HLC));
        bench_destroy(&b);
    }
}

static void a_withdrawal_waits_until_it_would_outlast_a_crash(void **state)
{
    for (int full = 0; full < 2; full++) {
        struct bench b;
        begin(&b);
        uint64_t hlc = b.node->acceptor->promises.until = hlc_add_ms(hlc_now(b.node), 10000);
        struct deed put = {.id = {hlc - hlc_from_ms(9900), 1}, .flags = DEED_PUT};
        struct message m = message_of(&b, MSG_READ);
        m.read = (struct msg_read){
            .key = bytes_str("k"), .promise = {put.id.hlc + 2, 1}, .deed_count = 1, .deeds = &put};
        from_member(&b, &m);
        assert_null(effect(&b, EF_STORE_READ));
        written(&b, meta_write(&b, META_FLOORS)->op, full ? KV_E_FULL : KV_OK);
        (void)ends_rejected(&b, effect(&b, EF_STORE_READ)->op, LATE_HLC);
        assert_int_equal(sent(&b, MSG_READ_REPLY)->read_reply.deeds[0].flags & DEED_UNREAD,
                         full ? 0 : DEED_UNREAD);
        bench_destroy(&b);
    }
}

static void a_put_that_was_never_offered_is_not_withdrawn(void **state)
{
    struct bench b;
    begin(&b);
    b.node->acceptor->promises.until = hlc_add_ms(hlc_now(b.node), 10000);
    struct deed put = {.id = {hlc_add_ms(hlc_now(b.node), 100), 1}, .flags = DEED_PUT | DEED_UNREAD};
    struct message m = message_of(&b, MSG_READ);
    m.read = (struct msg_read){
        .key = bytes_str("k"), .promise = {put.id.hlc + 2, 1}, .deed_count = 1, .deeds = &put};
    from_member(&b, &m);
    assert_null(meta_write(&b, META_FLOORS));
    assert_false(ends_rejected(&b, effect(&b, EF_STORE_READ)->op, LATE_HLC));
    bench_destroy(&b);
}

static void rewrites_are_bounded(void **state)
{
    struct bench b;
    begin(&b);
    store_late_row(&b, KV_OK);
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_int_equal(b.node->acceptor->rewrites.asked, 0); /* The row is recent. */
    tick_at(&b, b.now.mono_us + 2 * RESERVATION_US);
    for (int i = 0; i < 10; i++)
        assert_true(rejects(&b, "k", LATE_HLC));
    assert_int_equal(b.node->acceptor->rewrites.asked, 1);
    tick_at(&b, b.now.mono_us + REWRITE_PAUSE_US);
    b.node->replica.full = true;
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_int_equal(b.node->acceptor->rewrites.asked, 1);
    b.node->replica.full = false;
    assert_true(rejects(&b, "k", LATE_HLC));
    assert_int_equal(b.node->acceptor->rewrites.asked, 2);

    struct row large = {.kind = ROW_REGISTER, .stamp = {LATE_HLC, 1}, .raw_size = 1u << 20};
    b.node->out = &b.out;
    rewrite_ask(b.node, bytes_str("large"), &large);
    rewrite_ask(b.node, bytes_str("next"), &large);
    assert_int_equal(b.node->acceptor->rewrites.asked, 3);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_late_row_is_stored_and_stays_rejected),
        cmocka_unit_test(a_row_that_the_disk_refuses_leaves_no_doubt),
        cmocka_unit_test(a_crash_with_an_open_record_raises_all_floors),
        cmocka_unit_test(a_closed_record_raises_only_the_floors_with_rejections),
        cmocka_unit_test(a_withdrawal_waits_until_it_would_outlast_a_crash),
        cmocka_unit_test(a_put_that_was_never_offered_is_not_withdrawn),
        cmocka_unit_test(rewrites_are_bounded),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
