/* Mergeable and flattened rows on the wire. */
#include "unit/mergeable.h"

#include "model/causal/flatten.h"
#include "unit/wire/wire_support.h"

static struct arena arena;
static struct buf frame;

/* Replaces the message by what its receiver decodes. */
static int transmit(struct message *m)
{
    frame_build(m, &frame);
    message_release(m);
    return frame_parse(buf_bytes(&frame), &arena, m);
}

static void a_tombstone_keeps_its_state_or_its_size(void **state)
{
    struct row dead = deleted_counter_of(1, 10);
    struct message m = {.type = MSG_WRITE, .write = {.key = bytes_str("k"), .row = row_ref(&dead)}};
    assert_int_equal(transmit(&m), KV_OK);
    assert_same_row(&m.write.row, &dead);
    message_release(&m);

    m = (struct message){.type = MSG_READ_REPLY, .read_reply.row = dead};
    m.read_reply.row.payload = NULL;
    assert_int_equal(transmit(&m), KV_OK);
    assert_int_equal(m.read_reply.row.raw_size, dead.raw_size);
    m.read_reply.row.kind = ROW_REGISTER;
    assert_int_equal(transmit(&m), KV_E_MALFORMED);
    row_release(&dead);
}

static void a_flattened_row_is_an_answer_and_never_a_write(void **state)
{
    struct message m = {.type = MSG_RESPONSE, .response.row = counter_of(1, 10, 5)};
    assert_int_equal(row_flatten(&m.response.row), KV_OK);
    assert_int_equal(transmit(&m), KV_OK);
    assert_flat_counter(&m.response.row, "5");
    struct message write = {.type = MSG_WRITE, .write = {.key = bytes_str("k"), .row = m.response.row}};
    assert_int_equal(transmit(&write), KV_E_MALFORMED);
}

static void the_new_fields_arrive(void **state)
{
    struct message m = {.type = MSG_REQUEST,
                        .request = {.op = OP_GET, .key = bytes_str("k"), .wants_state = true}};
    assert_true(transmit(&m) == KV_OK && m.request.wants_state);
    m = (struct message){.type = MSG_READ, .read = {.key = bytes_str("k"), .wants_state = true}};
    assert_true(transmit(&m) == KV_OK && m.read.wants_state);
    m = (struct message){.type = MSG_FOLLOWED, .followed.merged = true};
    assert_true(transmit(&m) == KV_OK && m.followed.merged);
    m = (struct message){
        .type = MSG_COMPARED,
        .compared = {.count = 1, .conflicts = &(struct compare_conflict){.mergeable = true}}};
    assert_true(transmit(&m) == KV_OK && m.compared.conflicts[0].mergeable);
    m = (struct message){.type = MSG_RESPONSE, .response.status = KV_E_WRONG_TYPE};
    assert_true(transmit(&m) == KV_OK && m.response.status == KV_E_WRONG_TYPE);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_tombstone_keeps_its_state_or_its_size),
        cmocka_unit_test(a_flattened_row_is_an_answer_and_never_a_write),
        cmocka_unit_test(the_new_fields_arrive),
    };
    arena_init(&arena, WIRE_ARENA_MAX_BYTES);
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    arena_deinit(&arena);
    buf_deinit(&frame);
    return failed;
}
