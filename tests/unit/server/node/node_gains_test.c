/* Partitions that move, seen from a node: what a former home gives to which members, and when a new one is
 * whole. */
#include "unit/server/node/node_support.h"

#include <stdio.h>

#include "model/pack.h"

#define NOTHING ((struct bytes){NULL, 0})

/* Members 1..count were there before; `joiner` (0: none) is new. */
static struct bytes moving_ring(uint32_t count, uint32_t joiner, uint8_t phase, uint64_t epoch)
{
    static struct buf encoded;
    struct member members[16] = {0};
    for (uint32_t i = 0; i < count; i++) {
        members[i].id = i + 1;
        members[i].store_id = SELF_STORE(i + 1);
        members[i].weight = 1;
        members[i].old_weight = phase != RING_STABLE && i + 1 != joiner;
        members[i].addr = addr_of(i + 1);
        snprintf(members[i].name, sizeof members[i].name, "n%u", i + 1);
    }
    bool moves = phase != RING_STABLE;
    struct ring_value v = {.epoch = epoch,
                           .partitions = 64,
                           .replicas = 3,
                           .next_id = count + 1,
                           .phase = phase,
                           .since = moves ? 2 : 0,
                           .source_epoch = moves ? 2 : 0,
                           .member_count = count,
                           .members = members,
                           .queue_count = moves,
                           .queue[0] = {.kind = RING_WEIGHT, .member = 1, .weight = 1}};
    buf_clear(&encoded);
    assert_int_equal(ring_value_encode(&v, &encoded), KV_OK);
    return buf_bytes(&encoded);
}

static void bench_moving(struct bench *b, uint32_t count, uint32_t joiner, uint8_t phase, struct bytes noted)
{
    struct node_config *c = bench_config(count);
    c->transfer = noted;
    c->hlc_floor = hlc_from_ms(WALL_MS + HLC_RESERVE_MS);
    c->ring = moving_ring(count, joiner, phase, 2);
    bench_start(b, c);
    tick_at(b, node_deadline_us(b->node));
    while (!meta_write(b, META_FLOOR))
        tick_at(b, node_deadline_us(b->node));
    written(b, meta_write(b, META_FLOOR)->op, KV_OK);
}

/* A partition that this node was a home of, or was none of. */
static uint32_t partition_where(struct bench *b, bool home)
{
    struct ring_slot slots[REPLICAS_MAX];
    for (uint32_t p = 0; p < 64; p++) {
        bool is = false;
        uint32_t count = ring_slots(node_ring(b->node), p, slots);
        for (uint32_t i = 0; i < count; i++)
            is |= slots[i].from == 1;
        if (is == home)
            return p;
    }
    fail_msg("there is no such partition");
    return 0;
}

static struct message question_of(struct bench *b, const struct partition_leaf_set *set)
{
    struct message m = message_of(b, MSG_COMPARE);
    m.compare = (struct msg_compare){.until_hlc = UINT64_MAX, .takes_over = true, .count = 1, .sets = set};
    return m;
}

static int refusal(struct bench *b, struct endpoint at)
{
    const struct message *m = sent_to(b, MSG_COMPARED, at);
    assert_null(effect(b, EF_STORE_ROWS));
    assert_non_null(m);
    assert_null(m->compared.pack);
    return m->compared.status;
}

static void pages_are_given_to_new_homes(void **state)
{
    struct bench b;
    bench_moving(&b, 4, 4, RING_PENDING, NOTHING);
    struct endpoint at = member(&b, 4);
    struct partition_leaf_set set = {partition_where(&b, true), UINT64_MAX};
    struct message m = question_of(&b, &set);
    say(&b, at, &m);
    const struct effect *e = effect(&b, EF_STORE_ROWS);
    assert_non_null(e);
    assert_int_equal(e->rows.after.token, partition_first_token(set.partition, 64));
    assert_false(e->rows.headers);
    assert_false(e->rows.gaps); /* what is damaged does not count as all there is */
    struct page_entry entry = {.key = bytes_str("key"),
                               .row = {.kind = ROW_REGISTER, .flags = ROW_TOMBSTONE, .stamp = {5, 1}}};
    struct event page = {.type = EV_STORE_PAGE,
                         .page = {.op = e->op, .done = true, .count = 1, .entries = &entry}};
    step(&b, &page);
    const struct message *r = sent_to(&b, MSG_COMPARED, at);
    assert_non_null(r);
    assert_int_equal(r->compared.status, KV_OK);
    assert_true(r->compared.done);
    assert_int_equal(r->compared.pack->len, pack_row_bytes(entry.key, &entry.row));
    bench_destroy(&b);
}

static void not_under_another_ring_nor_by_another_node(void **state)
{
    struct bench b;
    bench_moving(&b, 5, 5, RING_PENDING, NOTHING);
    struct endpoint at = member(&b, 5);
    struct partition_leaf_set set = {partition_where(&b, true), UINT64_MAX};
    struct message m = question_of(&b, &set);
    m.ring_epoch = 1;
    say(&b, at, &m);
    assert_int_equal(refusal(&b, at), KV_E_WRONG_RING);
    set.partition = partition_where(&b, false);
    m = question_of(&b, &set);
    say(&b, at, &m);
    assert_int_equal(refusal(&b, at), KV_E_INVALID);
    struct endpoint stranger = client(&b);
    m = question_of(&b, &set);
    say(&b, stranger, &m);
    assert_int_equal(sent_to(&b, MSG_REFUSED, stranger)->refused.status, KV_E_NOT_PERMITTED);
    bench_destroy(&b);
}

/* What was read before a newer ring was adopted may lack what was acknowledged meanwhile. */
static void a_ring_that_changes_meanwhile_spoils_the_page(void **state)
{
    struct bench b;
    bench_moving(&b, 4, 4, RING_PENDING, NOTHING);
    struct endpoint at = member(&b, 4);
    struct partition_leaf_set set = {partition_where(&b, true), UINT64_MAX};
    struct message m = question_of(&b, &set);
    say(&b, at, &m);
    uint64_t op = effect(&b, EF_STORE_ROWS)->op;
    m = message_of(&b, MSG_RING);
    m.ring.value = blob_copy(moving_ring(4, 4, RING_PENDING, 3));
    say(&b, at, &m);
    written(&b, meta_write(&b, META_RING)->op, KV_OK);
    assert_int_equal(node_ring(b.node)->value.epoch, 3);
    struct event page = {.type = EV_STORE_PAGE, .page = {.op = op, .done = true}};
    step(&b, &page);
    assert_null(sent(&b, MSG_COMPARED));
    bench_destroy(&b);
}

/* ---- this node is the new home */

/* What the node asked of its store and of others, and was not answered yet. */
struct open {
    struct {
        uint64_t id;
        uint32_t peer; /* 0: the store */
    } asked[64];
    uint32_t count, questions;
};

static void gather(struct bench *b, struct open *o)
{
    for (uint32_t i = 0; i < b->out.count; i++) {
        const struct effect *e = &b->out.effects[i];
        bool question = e->type == EF_SEND && e->send.message.type == MSG_COMPARE;
        if (e->type != EF_STORE_ROWS && !question)
            continue;
        assert_true(!question || e->send.message.compare.takes_over);
        o->questions += question;
        o->asked[o->count].id = question ? e->send.message.id : e->op;
        o->asked[o->count++].peer = question ? e->send.to.peer : 0;
    }
}

/* Until the node notes something again. Its own store has nothing, nor has any source. */
static uint32_t take_over(struct bench *b)
{
    struct open o = {.count = 0};
    for (gather(b, &o); !meta_write(b, META_TRANSFER); gather(b, &o)) {
        if (o.count == 0) {
            tick_at(b, node_deadline_us(b->node));
        } else if (o.asked[--o.count].peer == 0) {
            struct event page = {.type = EV_STORE_PAGE, .page = {.op = o.asked[o.count].id, .done = true}};
            step(b, &page);
        } else {
            struct message m = message_of(b, MSG_COMPARED);
            m.id = o.asked[o.count].id;
            m.compared = (struct msg_compared){.done = 1, .began_hlc = m.hlc};
            say(b, to_peer(o.asked[o.count].peer), &m);
        }
    }
    return o.questions;
}

static void a_new_home_is_whole_when_all_is_noted(void **state)
{
    struct bench b;
    uint8_t noted[16];
    bench_moving(&b, 4, 1, RING_PENDING, NOTHING);
    for (uint32_t i = 2; i <= 4; i++)
        peer_up(&b, i);
    struct gains *g = &b.node->gains;
    assert_int_equal(g->total, ring_owned(node_ring(b.node), 1));
    assert_null(effect(&b, EF_STORE_ROWS)); /* rows may be on their way out of the store */
    uint64_t op = id_make(ID_NODE, (uint64_t)g->serial << OP_BITS | OP_GAINS);
    written(&b, op, KV_E_FULL);
    assert_int_equal(take_over(&b), 0); /* again */
    written(&b, meta_write(&b, META_TRANSFER)->op, KV_OK);
    assert_true(take_over(&b) > 0);
    assert_int_equal(g->done_count, g->total);
    assert_int_equal(g->whole, 0);
    const struct effect *e = meta_write(&b, META_TRANSFER);
    assert_in_range(e->meta.value.len, 1, sizeof noted);
    struct bytes note = bytes_of(noted, e->meta.value.len);
    memcpy(noted, e->meta.value.data, note.len);
    written(&b, e->op, KV_OK);
    assert_int_equal(g->whole, 2);
    assert_false(change_own_progress(b.node).whole); /* No member has connected to the new one yet. */
    (void)member(&b, 2);
    tick_at(&b, b.node->change.due_us);
    assert_true(sent(&b, MSG_PROGRESS)->progress.whole);
    bench_destroy(&b);

    bench_moving(&b, 4, 1, RING_PENDING, note); /* a restart */
    assert_int_equal(b.node->gains.whole, 2);
    assert_int_equal(b.node->gains.done_count, b.node->gains.total);
    bench_destroy(&b);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pages_are_given_to_new_homes),
        cmocka_unit_test(not_under_another_ring_nor_by_another_node),
        cmocka_unit_test(a_ring_that_changes_meanwhile_spoils_the_page),
        cmocka_unit_test(a_new_home_is_whole_when_all_is_noted),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
