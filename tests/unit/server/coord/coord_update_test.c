/* Updates that change nothing: the row keeps its stamp, which is the version that clients know, as long as a majority
 * has it. Those that find no room. And those that take one round, since their node had the key's last one. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <cmocka.h>

#include "server/coord/conditional/update.h"
#include "unit/server/coord/coord_support.h"
#include "unit/mergeable.h"

struct table {
    struct world *w;
    struct updates *updates;
    uint32_t reads, writes, deeds; /* of the latest */
    uint64_t id;                   /* of the latest letter */
    int status;                    /* of the answer; 1: there is none yet */
    struct stamp stamp, written;
    char value[8];
    bool passed;   /* a put has come to this node */
    uint32_t full; /* members whose disks the answer names */
    uint8_t reachable;
};

static struct step step_of(struct table *t)
{
    return (struct step){.now = t->w->now, .hlc = t->w->hlc, .out = &t->w->out};
}

static void collect(struct table *t)
{
    for (uint32_t i = 0; i < t->w->out.count; i++) {
        const struct message *m = &t->w->out.effects[i].send.message;
        if (m->type == MSG_RESPONSE) {
            t->status = m->response.status;
            t->stamp = m->response.row.stamp;
            struct bytes value = blob_bytes(m->response.row.payload);
            (void)snprintf(t->value, sizeof t->value, "%.*s", (int)value.len, (const char *)value.data);
            t->full = m->response.trace_count;
            t->reachable = m->response.reachable;
        } else {
            t->id = m->id;
            t->reads += m->type == MSG_READ;
            t->writes += m->type == MSG_WRITE;
            t->written = m->type == MSG_WRITE ? m->write.row.stamp : t->written;
            t->deeds = m->type == MSG_WRITE ? m->write.deed_count : t->deeds;
        }
    }
    outbox_reset(&t->w->out);
    updates_check(t->updates);
}

static void ask(struct table *t, struct update what)
{
    struct step at = step_of(t);
    struct message m = {
        .type = MSG_REQUEST,
        .id = 9,
        .request = {.op = OP_UPDATE, .timeout_us = 2000000, .key = t->w->key, .update = what}};
    m.request.row.stamp = (struct stamp){t->w->hlc, 9};
    t->status = 1;
    t->reads = t->writes = 0;
    updates_request(t->updates, &at, to_conn(1), &m);
    collect(t);
}

static void begin_as(struct table *t, struct update what)
{
    *t = (struct table){.w = world_create(5, 3, 0)};
    assert_int_equal(updates_create(t->w->coord, 1, 1000, &t->updates), KV_OK);
    struct step at = step_of(t);
    updates_ring_set(t->updates, &at, t->w->ring);
    ask(t, what);
}

static void begin(struct table *t)
{
    begin_as(t, (struct update){.what = UPDATE_READ});
}

static void reply_with(struct table *t, uint32_t position, const struct row *row, bool full)
{
    struct step at = step_of(t);
    struct message m = {.type = MSG_READ_REPLY,
                        .id = t->id,
                        .read_reply = {.status = KV_OK, .row = *row, .promised = 1, .full = full}};
    updates_answer(t->updates, &at, AT(t->w, position), &m);
    collect(t);
}

static void reply(struct table *t, uint32_t position, const struct row *row)
{
    reply_with(t, position, row, false);
}

static void written(struct table *t, uint32_t position, int status)
{
    struct step at = step_of(t);
    struct message m = {.type = MSG_WRITE_ACK, .id = t->id, .write_ack = {.status = status}};
    updates_answer(t->updates, &at, AT(t->w, position), &m);
    collect(t);
}

static void wait(struct table *t, uint64_t us)
{
    t->w->now.mono_us += us;
    struct step at = step_of(t);
    updates_tick(t->updates, &at);
    collect(t);
}

static void end(struct table *t, struct row *row)
{
    updates_destroy(t->updates);
    row_release(row);
    world_destroy(t->w);
}

static void a_home_that_lags_changes_no_version(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin(&t);
    struct row row = world_row(t.w, 5, "value");
    reply(&t, 0, &row);
    reply(&t, 2, &absent);
    assert_int_equal(t.status, 1); /* the second home will tell whether the row is decided */
    assert_int_equal(t.writes, 0);
    reply(&t, 1, &row);
    assert_int_equal(t.status, KV_OK);
    assert_int_equal(stamp_cmp(t.stamp, row.stamp), 0);
    assert_int_equal(t.writes, 0);
    end(&t, &row);
}

static void a_home_that_is_silent_is_not_waited_for_long(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin(&t);
    struct row row = world_row(t.w, 5, "value");
    reply(&t, 0, &row);
    reply(&t, 2, &absent);
    wait(&t, 50000);
    assert_int_equal(t.writes, 3);
    assert_int_equal(t.status, 1);
    end(&t, &row);
}

/* The replicas answer pings, but their replies to the round take 1.5 s. */
static void wait_for_slow_link(struct table *t)
{
    for (uint32_t i = 0; i < 30; i++) {
        t->w->now.mono_us += 50 * MS;
        for (uint32_t position = 0; position < 3; position++)
            coord_peer_revive(t->w->coord, t->w->now, AT(t->w, position));
        wait(t, 0);
    }
}

static void a_round_waits_longer_for_a_large_row(void **state)
{
    static char large[2 << 20];
    memset(large, 'x', sizeof large - 1);
    for (int accepting = 0; accepting < 2; accepting++) {
        struct table t;
        struct row absent = row_absent();
        begin(&t);
        struct row row = world_row(t.w, 5, large);
        reply(&t, 0, &row);
        if (accepting)
            reply(&t, 2, &absent);
        wait_for_slow_link(&t);
        assert_int_equal(t.writes, accepting ? 3 : 0);
        assert_int_equal(updates_counters(t.updates).again, 0);
        end(&t, &row);
    }
}

/* Returns the pause before the next round. */
static uint64_t refuse_prepare(struct table *t, uint64_t round_trip_us)
{
    wait(t, updates_deadline_us(t->updates) - t->w->now.mono_us);
    t->w->now.mono_us += round_trip_us;
    struct step at = step_of(t);
    struct message m = {.type = MSG_READ_REPLY, .id = t->id, .read_reply = {.status = KV_E_AGAIN}};
    for (uint32_t position = 0; position < 2; position++)
        updates_answer(t->updates, &at, AT(t->w, position), &m);
    collect(t);
    return updates_deadline_us(t->updates) - t->w->now.mono_us;
}

static void a_refusal_just_after_a_new_ring_is_not_taken_for_a_rival(void **state)
{
    const uint32_t round_trip_us = 150 * MS;
    struct table t;
    struct row absent = row_absent();
    begin(&t);
    wait(&t, 100 * MS);
    for (uint32_t position = 0; position < 3; position++)
        coord_peer_answered(t.w->coord, t.w->now, AT(t.w, position), round_trip_us);
    struct step at = step_of(&t);
    updates_ring_set(t.updates, &at, t.w->ring);
    assert_in_range(refuse_prepare(&t, round_trip_us), 0, 10 * MS);
    assert_in_range(refuse_prepare(&t, round_trip_us), 2 * round_trip_us, 7 * round_trip_us);
    end(&t, &absent);
}

static void begin_in_doubt(struct table *t, struct row *row)
{
    struct row absent = row_absent();
    begin(t);
    *row = world_row(t->w, 5, "value");
    reply(t, 0, row);
    reply(t, 1, &absent);
    reply(t, 2, &absent);
    assert_true(t->writes == 3 && stamp_cmp(t->written, row->stamp) > 0);
}

static void a_row_in_doubt_keeps_its_version(void **state)
{
    struct table t;
    struct row row;
    (void)state;
    begin_in_doubt(&t, &row);
    written(&t, 1, KV_OK);
    written(&t, 2, KV_OK);
    assert_true(t.status == KV_OK && stamp_cmp(t.stamp, row.stamp) == 0);
    end(&t, &row);
}

static void it_keeps_its_version_when_the_round_is_repeated(void **state)
{
    struct table t;
    struct row row, absent = row_absent();
    (void)state;
    begin_in_doubt(&t, &row);
    written(&t, 0, KV_E_AGAIN);
    written(&t, 1, KV_E_AGAIN);
    written(&t, 2, KV_E_AGAIN);
    wait(&t, 10000);
    reply(&t, 0, &row);
    reply(&t, 1, &absent);
    reply(&t, 2, &absent);
    assert_int_equal(t.writes, 6);
    written(&t, 1, KV_OK);
    written(&t, 2, KV_OK);
    assert_true(t.status == KV_OK && stamp_cmp(t.stamp, row.stamp) == 0);
    end(&t, &row);
}

/* Nothing is sent that a majority would refuse, so it is sure that nothing was done. */
static void full_disks_refuse_at_once(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin_as(&t, (struct update){.what = UPDATE_ADD, .number = 1});
    reply_with(&t, 0, &absent, true);
    reply_with(&t, 1, &absent, true);
    assert_int_equal(t.status, KV_E_OVERLOADED);
    assert_int_equal(t.full, 2);
    assert_int_equal(t.writes, 0);
    end(&t, &absent);
}

static void one_full_disk_refuses_nothing(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin_as(&t, (struct update){.what = UPDATE_ADD, .number = 1});
    reply_with(&t, 0, &absent, true);
    reply(&t, 1, &absent);
    assert_int_equal(t.writes, 0); /* The third disk may be full too. */
    reply(&t, 2, &absent);
    assert_int_equal(t.writes, 3);
    end(&t, &absent);
}

/* The first write that does not fit is an update's. */
static void disks_that_turn_out_to_be_full_refuse_too(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin_as(&t, (struct update){.what = UPDATE_ADD, .number = 1});
    reply(&t, 0, &absent);
    reply(&t, 1, &absent);
    for (uint32_t i = 0; i < 3; i++)
        written(&t, i, KV_E_FULL);
    assert_int_equal(t.status, 1);
    wait(&t, 100000);
    reply_with(&t, 0, &absent, true);
    reply_with(&t, 1, &absent, true);
    assert_int_equal(t.status, KV_E_OVERLOADED);
    end(&t, &absent);
}

/* Its sender may try elsewhere, and homes would not know that it was made. */
static void one_whose_time_is_up_stays_in_the_row(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin_as(&t, (struct update){.what = UPDATE_ADD, .number = 1});
    struct step at = step_of(&t);
    struct message m = {.type = MSG_REQUEST,
                        .id = 10,
                        .request = {.op = OP_UPDATE,
                                    .timeout_us = 20000,
                                    .key = t.w->key,
                                    .update = {.what = UPDATE_ADD, .number = 1}}};
    updates_request(t.updates, &at, to_conn(1), &m);
    reply(&t, 0, &absent);
    reply(&t, 1, &absent);
    assert_true(t.writes == 3 && t.deeds == 2);
    for (uint32_t i = 0; t.status == 1; i++) {
        assert_in_range(i, 0, 100);
        wait(&t, 10000);
    }
    assert_int_equal(t.status, KV_E_TIMEOUT);
    for (uint32_t i = 0; t.writes == 3; i++) { /* the round is silent, and begins again */
        assert_in_range(i, 0, 100);
        wait(&t, 10000);
        reply(&t, 0, &absent);
        reply(&t, 1, &absent);
    }
    assert_int_equal(t.deeds, 2);
    end(&t, &absent);
}

/* ---- one round ---- */

static const struct update INCREMENT = {.what = UPDATE_ADD, .number = 1};

static bool is_last(void *table, uint64_t token, struct stamp stamp)
{
    const struct table *t = table;
    (void)token;
    return !t->passed && stamp_cmp(stamp, t->written) == 0;
}

static void begin_streak(struct table *t)
{
    struct row absent = row_absent();
    begin_as(t, INCREMENT);
    updates_last(t->updates, is_last, t);
    reply(t, 0, &absent);
    reply(t, 1, &absent);
    written(t, 0, KV_OK);
    written(t, 1, KV_OK);
    assert_true(t->status == KV_OK && t->reads == 3 && t->writes == 3);
}

static void the_next_one_takes_one_round(void **state)
{
    struct table t;
    struct row absent = row_absent();
    (void)state;
    begin_streak(&t);
    for (int i = 0; i < 3; i++) {
        struct stamp last = t.stamp;
        t.w->now.mono_us += 1000;
        ask(&t, INCREMENT);
        assert_true(t.reads == 0 && t.writes == 3);
        written(&t, 1, KV_OK);
        assert_int_equal(t.status, 1);
        written(&t, 2, KV_OK);
        assert_true(t.status == KV_OK && stamp_cmp(t.stamp, last) > 0);
    }
    ask(&t, (struct update){.what = UPDATE_READ}); /* another node may have the newest row */
    assert_true(t.reads == 3 && t.writes == 0);
    end(&t, &absent);
}

static void a_streak_ends(void **state)
{
    struct table t;
    struct row absent = row_absent();
    (void)state;
    begin_streak(&t);
    t.passed = true;
    ask(&t, INCREMENT);
    assert_true(t.reads == 3 && t.writes == 0);
    end(&t, &absent);
    begin_streak(&t);
    t.w->hlc += DEED_SPAN_HLC + hlc_from_ms(10);
    ask(&t, INCREMENT);
    assert_true(t.reads == 3 && t.writes == 0);
    end(&t, &absent);
}

/* The other one's row is what the change is made of then. */
static void another_node_has_come_between(void **state)
{
    struct table t;
    (void)state;
    begin_streak(&t);
    ask(&t, INCREMENT);
    for (uint32_t i = 0; i < 3; i++)
        written(&t, i, KV_E_AGAIN);
    t.w->hlc += hlc_from_ms(1);
    wait(&t, 1000);
    assert_int_equal(t.reads, 3);
    struct row row = world_row(t.w, hlc_from_ms(1000) + 5, "41");
    reply(&t, 0, &row);
    reply(&t, 1, &row);
    assert_int_equal(t.writes, 6);
    written(&t, 0, KV_OK);
    written(&t, 1, KV_OK);
    assert_true(t.status == KV_OK && stamp_cmp(t.stamp, row.stamp) > 0);
    assert_string_equal(t.value, "42");
    end(&t, &row);
}

/* The third replica stays silent, so a plain row would be written again under the ballot. */
static void concurrent_states_are_merged_and_keep_their_stamp(void **state)
{
    struct table t;
    struct row first = counter_of(1, 10, 1), second = counter_of(2, 20, 2);
    begin(&t);
    reply(&t, 0, &first);
    reply(&t, 1, &second);
    assert_int_equal(t.status, KV_OK);
    assert_string_equal(t.value, "3");
    assert_int_equal(row_merge(&first, &second, NULL), KV_OK);
    assert_int_equal(stamp_cmp(t.stamp, first.stamp), 0);
    assert_int_equal(t.writes, 0);
    row_release(&first);
    row_release(&second);
    updates_destroy(t.updates);
    world_destroy(t.w);
}

/* The rounds of the new first replica can starve this node's round. A write must stay, because it may have been applied. */
static void a_read_in_an_open_round_goes_to_the_new_first_replica(void **state)
{
    struct table t;
    struct row absent = row_absent();
    begin_as(&t, (struct update){.what = UPDATE_ADD, .number = 1});
    updates_self(t.updates, AT(t.w, 0));
    struct step at = step_of(&t);
    struct message m = {
        .type = MSG_REQUEST,
        .id = 10,
        .request = {
            .op = OP_UPDATE, .timeout_us = 2000000, .key = t.w->key, .update = {.what = UPDATE_READ}}};
    updates_request(t.updates, &at, to_conn(1), &m);
    reply(&t, 0, &absent);
    reply(&t, 1, &absent);
    assert_true(t.writes == 3 && t.status == 1);

    const uint32_t others[] = {AT(t.w, 1), AT(t.w, 2), AT(t.w, 3)};
    world_ring(t.w, 3, others, 3);
    updates_ring_set(t.updates, &at, t.w->ring);
    assert_int_equal(t.w->out.count, 1);
    assert_int_equal(t.w->out.effects[0].send.message.id, 10);
    collect(&t);
    assert_int_equal(t.status, KV_E_WRONG_RING);
    end(&t, &absent);
}

static void a_refusal_counts_only_the_reachable_replicas(void **state)
{
    struct table t = {.w = world_create(5, 3, 0)};
    world_peer(t.w, AT(t.w, 1), false);
    world_peer(t.w, AT(t.w, 2), false);
    assert_int_equal(updates_create(t.w->coord, 1, 1000, &t.updates), KV_OK);
    struct step at = step_of(&t);
    updates_ring_set(t.updates, &at, t.w->ring);
    ask(&t, (struct update){.what = UPDATE_READ});
    wait(&t, 2000000);
    assert_int_equal(t.status, KV_E_UNAVAILABLE);
    assert_int_equal(t.reachable, 1);
    updates_destroy(t.updates);
    world_destroy(t.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_refusal_counts_only_the_reachable_replicas),
        cmocka_unit_test(concurrent_states_are_merged_and_keep_their_stamp),
        cmocka_unit_test(a_home_that_lags_changes_no_version),
        cmocka_unit_test(a_home_that_is_silent_is_not_waited_for_long),
        cmocka_unit_test(a_round_waits_longer_for_a_large_row),
        cmocka_unit_test(a_refusal_just_after_a_new_ring_is_not_taken_for_a_rival),
        cmocka_unit_test(a_row_in_doubt_keeps_its_version),
        cmocka_unit_test(it_keeps_its_version_when_the_round_is_repeated),
        cmocka_unit_test(full_disks_refuse_at_once),
        cmocka_unit_test(one_full_disk_refuses_nothing),
        cmocka_unit_test(disks_that_turn_out_to_be_full_refuse_too),
        cmocka_unit_test(one_whose_time_is_up_stays_in_the_row),
        cmocka_unit_test(a_read_in_an_open_round_goes_to_the_new_first_replica),
        cmocka_unit_test(the_next_one_takes_one_round),
        cmocka_unit_test(a_streak_ends),
        cmocka_unit_test(another_node_has_come_between),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
