/* What a follower makes of what its nodes say, in orders that only a busy network has. The nodes' part is played by the
 * test. */
#include "unit/client/client_support.h"

#include <stdio.h>

#include "kv_follow.h"
#include "model/pack.h"

#define NODES 2u

/* The client's side, and the last that it said to each node. */
struct played {
    struct world w;
    struct kv_follower *follower;
    struct msg_follow said[NODES + 1];
    uint64_t id[NODES + 1];    /* of that */
    uint32_t lists[NODES + 1]; /* partitions that it wants to have listed */
    uint64_t get_id;           /* of the last get, and whom it went to */
    uint32_t get_node;
    uint32_t gets;
    bool get_local;          /* Whether the last get asked for the node's own row. */
    enum kv_event_kind told; /* of the last event */
    uint32_t events;
    uint32_t ready; /* KV_EVENT_READY: so often */
    uint32_t cut_off;
    char why[200]; /* the last time */
};

static void on_event(const struct kv_event *e, void *arg)
{
    struct played *p = arg;
    p->ready += e->kind == KV_EVENT_READY;
    if (e->kind == KV_EVENT_CUT_OFF) {
        p->cut_off++;
        (void)snprintf(p->why, sizeof p->why, "%s", e->message);
    }
    if (e->kind == KV_EVENT_READY || e->kind == KV_EVENT_CUT_OFF)
        return;
    p->told = e->kind;
    p->events++;
}

static uint32_t count_bits(struct bytes bits)
{
    uint32_t count = 0;
    for (size_t i = 0; i < 8 * bits.len; i++)
        count += bits.data[i / 8] >> i % 8 & 1;
    return count;
}

static void look(struct played *p)
{
    struct client_effect e;
    const struct client_event *event;
    client_tick(p->w.client, p->w.now_us);
    while (client_next_effect(p->w.client, &e)) {
        uint32_t node = 1;
        while (node <= NODES && p->w.nodes[node].slot != e.node)
            node++;
        if (e.type == CLIENT_SEND && e.message.type == MSG_FOLLOW) {
            p->said[node] = e.message.follow;
            p->id[node] = e.message.id;
            p->lists[node] = count_bits(e.message.follow.lists);
        } else if (e.type == CLIENT_SEND && e.message.type == MSG_REQUEST) {
            p->get_id = e.message.id;
            p->get_node = node;
            p->get_local = e.message.request.flags & REQ_LOCAL;
            p->gets++;
        }
    }
    assert_null(client_next_done(p->w.client));
    while ((event = client_next_event(p->w.client))) {
        event->told(&event->event, event->arg);
        client_event_release(p->w.client);
    }
}

static void say(struct played *p, uint32_t node, struct message m)
{
    m.cluster = hash64(bytes_str("test"));
    m.ring_epoch = FAKE_EPOCH;
    m.hlc = p->w.nodes[node].hlc;
    client_message(p->w.client, p->w.now_us, p->w.nodes[node].slot, &m);
    look(p);
}

static void say_followed(struct played *p, uint32_t node, uint64_t id, struct msg_followed followed)
{
    followed.follower = 1;
    say(p, node, (struct message){.type = MSG_FOLLOWED, .id = id, .followed = followed});
    blob_unref(followed.pack);
}

/* It has answered BEGIN, and lists these rows. */
static void list(struct played *p, uint32_t node, struct blob *pack)
{
    assert_int_equal(p->said[node].step, FOLLOW_BEGIN);
    say_followed(p, node, p->id[node], (struct msg_followed){.step = FOLLOW_BEGIN});
    assert_int_equal(p->said[node].step, FOLLOW_LIST);
    say_followed(p, node, p->id[node], (struct msg_followed){.step = FOLLOW_LIST, .done = 1, .pack = pack});
}

static struct blob *pack_one(const struct played *p, const char *key, uint64_t ms, uint8_t flags)
{
    struct row row = {.kind = ROW_REGISTER, .flags = flags, .stamp = {p->w.nodes[1].hlc + (ms << 16), 1}};
    struct page_entry entry = {.key = bytes_str(key), .row = row};
    return pack_rows(&entry, 1);
}

static struct blob *row_of(const struct played *p, const char *key, uint64_t ms)
{
    return pack_one(p, key, ms, 0);
}

static void begin(struct played *p, uint32_t flags)
{
    *p = (struct played){0};
    world_init(&p->w, NODES, 0, NULL);
    world_warm_all(&p->w);
    for (uint32_t i = 1; i <= NODES; i++)
        p->w.client->nodes[p->w.nodes[i].slot]->follows = true;
    struct client_following all = {.flags = flags, .told = on_event, .arg = p};
    assert_int_equal(client_follow(p->w.client, p->w.now_us, &all, &p->follower), KV_OK);
    look(p);
}

static void what_was_left_untold_before_a_second_begin_is_listed(void **state)
{
    struct played p;
    begin(&p, 0);
    uint32_t own = p.lists[1];
    uint64_t first = p.id[1];
    assert_int_equal(own + p.lists[2], p.w.ring.partitions);
    list(&p, 1, NULL);
    list(&p, 2, NULL);
    /* It takes over from the other node, which is lost, and lists that part alone. */
    client_lost(p.w.client, p.w.now_us, p.w.nodes[2].slot, "lost");
    look(&p);
    assert_int_not_equal(p.id[1], first);
    assert_int_equal(p.lists[1], p.w.ring.partitions - own);
    /* But it had dropped the follower, and a change with it, before it read that. */
    say_followed(&p, 1, first, (struct msg_followed){.status = KV_E_AGAIN, .step = FOLLOW_CHANGES});
    assert_int_equal(p.said[1].step, FOLLOW_BEGIN);
    assert_int_equal(p.lists[1], p.w.ring.partitions);
    world_deinit(&p.w);
}

/* All begins anew, and no node lists a key. */
static void list_nothing(struct played *p)
{
    for (uint32_t i = 1; i <= NODES; i++) {
        say_followed(p, i, p->id[i], (struct msg_followed){.status = KV_E_AGAIN});
        list(p, i, NULL);
    }
}

static void answer_get(struct played *p, uint64_t id, int status)
{
    say(p, p->get_node,
        (struct message){.type = MSG_RESPONSE,
                         .id = id,
                         .response = {.status = status, .proven = status == KV_E_NOT_FOUND}});
}

static void wait_for(struct played *p, uint64_t us)
{
    /* The nodes answer their heartbeats meanwhile. */
    for (uint64_t end_us = p->w.now_us + us; p->w.now_us < end_us;) {
        p->w.now_us += FOLLOW_PING_US / 2;
        for (uint32_t i = 1; i <= NODES; i++)
            say_followed(p, i, p->id[i], (struct msg_followed){.step = FOLLOW_TAKEN});
    }
}

/* Answers the search that follows a read which missed the known version: no node has the key. */
static void search_in_vain(struct played *p)
{
    uint32_t asked = 0;
    wait_for(p, FOLLOW_LOST_US);
    for (uint32_t i = 1; i <= NODES; i++) {
        assert_true(p->get_local);
        asked |= 1u << (p->get_node - 1);
        answer_get(p, p->get_id, KV_E_NOT_FOUND);
        look(p);
    }
    assert_int_equal(asked, (1u << NODES) - 1);
    assert_false(p->get_local);
}

/* That homes have no such key was true when they were asked. */
static void a_put_during_the_question_whether_a_key_is_gone_stays(void **state)
{
    struct played p;
    begin(&p, 0);
    list(&p, 1, row_of(&p, "key", 1));
    list(&p, 2, NULL);
    assert_int_equal(p.events, 1);
    list_nothing(&p);
    assert_int_not_equal(p.get_id, 0);
    uint64_t asked = p.get_id;
    say_followed(&p, 1, p.id[1], (struct msg_followed){.pack = row_of(&p, "key", 2)});
    assert_int_equal(p.events, 2);
    answer_get(&p, asked, KV_E_NOT_FOUND);
    assert_int_equal(p.events, 2);
    assert_int_equal(p.told, KV_EVENT_PUT);
    p.w.now_us += FOLLOW_DOUBT_US;
    look(&p);
    assert_int_equal(p.gets, 1); /* the node that told of it will also say when it goes */
    world_deinit(&p.w);
}

/* One home alone has it, from a put that failed, and is followed again before the others have answered that they lack it. */
static void a_key_that_is_listed_again_is_there(void **state)
{
    struct played p;
    begin(&p, 0);
    struct blob *row = row_of(&p, "key", 1);
    list(&p, 1, blob_ref(row));
    list(&p, 2, NULL);
    list_nothing(&p);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.status = KV_E_AGAIN});
    list(&p, 1, row);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    p.w.now_us += FOLLOW_DOUBT_US;
    look(&p);
    assert_int_equal(p.gets, 1);
    assert_int_equal(p.events, 1);
    world_deinit(&p.w);
}

/* A put that failed reached one home, which told of it and is none any more: the others know the delete before it. */
static void a_key_of_which_an_older_delete_is_listed_is_asked_for(void **state)
{
    struct played p;
    begin(&p, 0);
    list(&p, 1, row_of(&p, "key", 2));
    list(&p, 2, NULL);
    for (uint32_t i = 1; i <= NODES; i++) {
        say_followed(&p, i, p.id[i], (struct msg_followed){.status = KV_E_AGAIN});
        list(&p, i, pack_one(&p, "key", 1, ROW_TOMBSTONE));
    }
    assert_int_equal(p.gets, 1);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    search_in_vain(&p);
    assert_int_equal(p.told, KV_EVENT_PUT);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    look(&p);
    assert_int_equal(p.told, KV_EVENT_DELETED);
    world_deinit(&p.w);
}

/* However often it is not listed while its homes do not answer. */
static void a_key_in_doubt_is_asked_for_once_at_a_time(void **state)
{
    struct played p;
    begin(&p, 0);
    list(&p, 1, row_of(&p, "key", 1));
    list(&p, 2, NULL);
    for (uint32_t i = 0; i < 10; i++)
        list_nothing(&p);
    assert_int_equal(p.gets, 1);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    search_in_vain(&p);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    look(&p);
    assert_int_equal(p.gets, NODES + 2);
    assert_int_equal(p.told, KV_EVENT_DELETED);
    world_deinit(&p.w);
}

/* For a cache: the same row counts at each node that takes it, and one that begins to tell may have taken some before. */
static void every_copy_is_told(void **state)
{
    struct played p;
    begin(&p, KV_EVERY_COPY);
    for (uint32_t i = 1; i <= NODES; i++) {
        assert_int_equal(p.ready, 0);
        assert_int_equal(p.said[i].step, FOLLOW_BEGIN);
        assert_int_equal(p.lists[i], 0);
        say_followed(&p, i, p.id[i], (struct msg_followed){.step = FOLLOW_BEGIN});
    }
    look(&p);
    assert_int_equal(p.ready, 1);
    for (uint32_t i = 1; i <= NODES; i++) {
        say_followed(&p, i, p.id[i], (struct msg_followed){.pack = row_of(&p, "key", 1)});
        assert_int_equal(p.events, i);
    }
    say_followed(&p, 1, p.id[1], (struct msg_followed){.status = KV_E_AGAIN});
    assert_int_equal(p.said[1].step, FOLLOW_BEGIN);
    assert_int_equal(p.ready, 1);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.step = FOLLOW_BEGIN});
    look(&p);
    assert_int_equal(p.ready, 2);
    assert_int_equal(p.gets, 0);
    world_deinit(&p.w);
}

/* It is told at once, and what to do; and the nodes are not asked again and again. */
static void one_more_than_nodes_take_is_told_why(void **state)
{
    struct played p;
    struct msg_followed full = {.status = KV_E_OVERLOADED};
    begin(&p, 0);
    say_followed(&p, 1, p.id[1], full);
    assert_int_equal(p.cut_off, 0); /* the other one may have room */
    say_followed(&p, 2, p.id[2], full);
    assert_int_equal(p.cut_off, 1);
    assert_non_null(strstr(p.why, "kvgate"));
    uint64_t asked[] = {p.id[1], p.id[2]};
    p.w.now_us += FOLLOW_FULL_US / 2;
    look(&p);
    assert_int_equal(p.id[1], asked[0]);
    assert_int_equal(p.id[2], asked[1]);
    p.w.now_us += FOLLOW_FULL_US / 2;
    look(&p);
    look(&p);
    assert_int_not_equal(p.id[1], asked[0]);
    list(&p, 1, NULL);
    list(&p, 2, NULL);
    assert_int_equal(p.ready, 1);
    assert_int_equal(p.cut_off, 1);
    world_deinit(&p.w);
}

/* Else a thousand would cost a thousand times a thousand. The node's state is changed behind the client's back, so a
 * follower that is looked at again would leave that node. */
static void a_new_follower_leaves_the_others_as_they_are(void **state)
{
    struct played p;
    struct kv_follower *second;
    begin(&p, 0);
    list(&p, 1, NULL);
    list(&p, 2, NULL);
    uint32_t slot = p.w.nodes[2].slot;
    p.w.client->nodes[slot]->misses = true;
    struct client_following all = {.told = on_event, .arg = &p};
    assert_int_equal(client_follow(p.w.client, p.w.now_us, &all, &second), KV_OK);
    look(&p);
    assert_int_equal(p.lists[1], p.w.ring.partitions);
    assert_int_equal(p.follower->feeds[slot]->state, FEED_TELLS);
    world_deinit(&p.w);
}

static void a_watch_that_waits_for_the_ring_is_not_cut_off(void **state)
{
    struct played p = {0};
    world_init(&p.w, NODES, 0, NULL);
    p.w.nodes[1].no_ring = p.w.nodes[2].no_ring = true;
    struct client_following all = {.told = on_event, .arg = &p};
    assert_int_equal(client_follow(p.w.client, p.w.now_us, &all, &p.follower), KV_OK);
    world_run(&p.w, FOLLOW_SAY_US / 2);
    assert_int_equal(p.w.client->ready_count, NODES);
    look(&p);
    assert_int_equal(p.cut_off, 0);
    assert_int_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), KV_LAG_UNKNOWN);
    world_deinit(&p.w);
}

/* A node can refuse although the library has checked the prefix, because kv_use_keys may replace the certificate. */
static void a_watch_that_is_not_permitted_says_so_and_does_not_retry_quickly(void **state)
{
    struct played p;
    begin(&p, 0);
    for (uint32_t i = 1; i <= NODES; i++)
        say_followed(&p, i, p.id[i], (struct msg_followed){.status = KV_E_NOT_PERMITTED});
    look(&p);
    assert_int_equal(p.cut_off, 1);
    assert_non_null(strstr(p.why, "not_permitted"));
    uint64_t last = p.w.client->follow.last_id;
    p.w.now_us += FOLLOW_FULL_US / 2;
    look(&p);
    look(&p);
    assert_int_equal(p.w.client->follow.last_id, last);
    world_deinit(&p.w);
}

static void answer_version(struct played *p, uint64_t hlc)
{
    struct row row = {.kind = ROW_REGISTER, .stamp = {hlc, 1}};
    say(p, p->get_node, (struct message){.type = MSG_RESPONSE, .id = p->get_id, .response = {.row = row}});
    look(p);
}

/* The watch knows version 2. Then both nodes list version 1, and a first read returns it too. */
static void begin_regression(struct played *p)
{
    begin(p, 0);
    list(p, 1, row_of(p, "key", 2));
    list(p, 2, NULL);
    for (uint32_t i = 1; i <= NODES; i++) {
        say_followed(p, i, p->id[i], (struct msg_followed){.status = KV_E_AGAIN});
        list(p, i, row_of(p, "key", 1));
    }
    answer_version(p, p->w.nodes[1].hlc + (1u << 16));
    assert_int_equal(p->events, 1);
    assert_int_equal(client_follow_lag_ms(p->w.client, p->w.now_us, p->follower), KV_LAG_UNKNOWN);
}

static void a_lost_version_is_given_up_after_a_second_read(void **state)
{
    struct played p;
    begin_regression(&p);
    search_in_vain(&p);
    answer_version(&p, p.w.nodes[1].hlc + (1u << 16));
    assert_int_equal(p.events, 2);
    assert_int_equal(p.cut_off, 1);
    assert_non_null(strstr(p.why, "older versions"));
    assert_int_equal(p.ready, 2);
    world_deinit(&p.w);
}

static void a_version_that_another_node_holds_is_kept_until_that_node_loses_it(void **state)
{
    struct played p;
    begin_regression(&p);
    wait_for(&p, FOLLOW_LOST_US);
    assert_true(p.get_local);
    answer_version(&p, p.w.nodes[1].hlc + (2u << 16));
    assert_int_not_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), KV_LAG_UNKNOWN);
    wait_for(&p, FOLLOW_HELD_US - FOLLOW_LOST_US);
    assert_int_equal(p.gets, 2);
    assert_int_equal(p.events, 1);
    assert_int_equal(p.cut_off, 0);
    search_in_vain(&p);
    answer_version(&p, p.w.nodes[1].hlc + (1u << 16));
    assert_int_equal(p.events, 2);
    assert_non_null(strstr(p.why, "older versions"));
    world_deinit(&p.w);
}

static void a_missed_delete_is_no_reset(void **state)
{
    struct played p;
    begin(&p, KV_REPORT_RESET);
    list(&p, 1, row_of(&p, "key", 1));
    list(&p, 2, NULL);
    list_nothing(&p);
    answer_get(&p, p.get_id, KV_E_NOT_FOUND);
    wait_for(&p, FOLLOW_LOST_US);
    struct row tombstone = {
        .kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {p.w.nodes[1].hlc + (2u << 16), 1}};
    say(&p, p.get_node,
        (struct message){
            .type = MSG_RESPONSE, .id = p.get_id, .response = {.status = KV_E_NOT_FOUND, .row = tombstone}});
    assert_int_equal(p.told, KV_EVENT_DELETED);
    assert_int_equal(p.events, 2);
    world_deinit(&p.w);
}

static void a_version_that_was_only_late_is_kept(void **state)
{
    struct played p;
    begin_regression(&p);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.pack = row_of(&p, "key", 2)});
    p.w.now_us += FOLLOW_LOST_US;
    look(&p);
    assert_int_equal(p.gets, 1);
    assert_int_equal(p.events, 1);
    assert_int_equal(p.cut_off, 0);
    assert_int_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), FOLLOW_LOST_US / MS);
    world_deinit(&p.w);
}

/* Only the reply to a heartbeat says that a node has caught up, so a busy watch must send heartbeats too. */
static void steady_changes_do_not_hide_that_nodes_have_caught_up(void **state)
{
    struct played p;
    begin(&p, 0);
    list(&p, 1, NULL);
    list(&p, 2, NULL);
    for (uint32_t i = 1; i <= NODES; i++)
        p.w.client->nodes[p.w.nodes[i].slot]->misses = true;
    for (uint64_t change = 1; change <= 4; change++) {
        p.w.now_us += FOLLOW_PING_US / 4;
        for (uint32_t i = 1; i <= NODES; i++)
            say_followed(&p, i, p.id[i], (struct msg_followed){.pack = row_of(&p, "key", change)});
    }
    assert_int_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), KV_LAG_UNKNOWN);
    for (uint32_t i = 1; i <= NODES; i++)
        assert_int_equal(p.said[i].step, FOLLOW_TAKEN);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.step = FOLLOW_TAKEN});
    list(&p, 1, row_of(&p, "key", 4));
    assert_int_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), 0);
    world_deinit(&p.w);
}

/* Node 1 falls behind and loses its partitions to node 2, which then falls behind too. */
static void a_replica_without_partitions_is_asked_whether_it_has_caught_up(void **state)
{
    struct played p;
    begin(&p, 0);
    list(&p, 1, NULL);
    list(&p, 2, NULL);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.step = FOLLOW_TAKEN, .misses = 1});
    assert_int_equal(p.said[1].step, FOLLOW_END);
    list(&p, 2, NULL);
    say_followed(&p, 2, p.id[2], (struct msg_followed){.step = FOLLOW_TAKEN, .misses = 1});
    assert_int_equal(p.said[1].step, FOLLOW_BEGIN);
    assert_int_equal(p.lists[1], 0);
    say_followed(&p, 1, p.id[1], (struct msg_followed){.step = FOLLOW_BEGIN});
    assert_int_equal(p.lists[1], p.w.ring.partitions);
    list(&p, 1, NULL);
    assert_int_equal(client_follow_lag_ms(p.w.client, p.w.now_us, p.follower), 0);
    world_deinit(&p.w);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_replica_without_partitions_is_asked_whether_it_has_caught_up),
        cmocka_unit_test(steady_changes_do_not_hide_that_nodes_have_caught_up),
        cmocka_unit_test(a_watch_that_is_not_permitted_says_so_and_does_not_retry_quickly),
        cmocka_unit_test(a_watch_that_waits_for_the_ring_is_not_cut_off),
        cmocka_unit_test(a_lost_version_is_given_up_after_a_second_read),
        cmocka_unit_test(a_version_that_another_node_holds_is_kept_until_that_node_loses_it),
        cmocka_unit_test(a_missed_delete_is_no_reset),
        cmocka_unit_test(a_version_that_was_only_late_is_kept),
        cmocka_unit_test(a_key_in_doubt_is_asked_for_once_at_a_time),
        cmocka_unit_test(a_key_that_is_listed_again_is_there),
        cmocka_unit_test(a_key_of_which_an_older_delete_is_listed_is_asked_for),
        cmocka_unit_test(a_put_during_the_question_whether_a_key_is_gone_stays),
        cmocka_unit_test(every_copy_is_told),
        cmocka_unit_test(what_was_left_untold_before_a_second_begin_is_listed),
        cmocka_unit_test(one_more_than_nodes_take_is_told_why),
        cmocka_unit_test(a_new_follower_leaves_the_others_as_they_are),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
