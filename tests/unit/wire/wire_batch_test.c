/* A batch carries the same messages as separate frames, and refuses damaged ones. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "kv_error.h"
#include "unit/wire/wire_support.h"
#include "wire/batch.h"

static struct arena arena = {.limit_bytes = 64U << 20};
static struct prng prng;
static struct buf frames, sent, received, text;
static size_t open_bytes;

static int tear_down(void **state)
{
    arena_deinit(&arena);
    buf_deinit(&frames);
    buf_deinit(&sent);
    buf_deinit(&received);
    buf_deinit(&text);
    open_bytes = 0;
    return 0;
}

static bool coin(void)
{
    return prng_below(&prng, 2) != 0;
}

/* Two messages are equal if their ordinary frames are. */
static void record(struct buf *all, const struct message *m)
{
    frame_build(m, &text);
    assert_int_equal(buf_append(all, buf_bytes(&text)), KV_OK);
}

/* Returns a random message without the fields that only members use. */
static struct message client_message(enum message_type type)
{
    struct message m = random_message(&prng, &arena, type, SIZE_SMALL);
    m.cluster = m.ring_epoch = m.hlc = 1;
    if (type == MSG_READ) {
        m.read.wants_state = coin();
        m.read.plain = coin();
        m.read.local_quorum = coin();
        m.read.promise = (struct stamp){0};
        m.read.deed_count = 0;
    } else if (type == MSG_WRITE) {
        m.write = (struct msg_write){.key = m.write.key,
                                     .row = m.write.row,
                                     .began_hlc = m.write.row.stamp.hlc,
                                     .flags = coin() ? WRITE_RELAY : 0,
                                     .offer = coin()};
    } else if (type == MSG_WRITE_ACK) {
        m.write_ack = (struct msg_write_ack){.status = m.write_ack.status,
                                             .verdict = (uint8_t)prng_below(&prng, PUT_UNKNOWN + 1)};
    } else {
        struct msg_read_reply r = m.read_reply;
        m.read_reply = (struct msg_read_reply){.status = r.status,
                                               .row = r.row,
                                               .behind = r.behind,
                                               .locked = coin(),
                                               .ballot = {coin(), coin()},
                                               .guarded = coin()};
    }
    return m;
}

static void append(struct message m)
{
    if (batch_takes(&m)) {
        assert_int_equal(batch_append(&m, &frames, &open_bytes), KV_OK);
        record(&sent, &m);
    }
    message_release(&m);
}

static int decode_body(const struct wire_header *h, struct bytes body)
{
    int rc = KV_OK;
    do {
        struct bytes one = batch_next(h, &body);
        struct message m;
        rc = wire_decode(h, one, NULL, VALUE_MAX_TEST, &arena, &m);
        if (rc == KV_OK) {
            assert_int_equal(batch_id(one), m.id);
            record(&received, &m);
            message_release(&m);
        }
    } while (rc == KV_OK && body.len);
    return rc;
}

/* Returns the number of frames. */
static uint32_t expect_what_was_sent(void)
{
    uint32_t count = 0;
    for (size_t at = 0; at < frames.len; count++) {
        struct wire_header h;
        assert_int_equal(wire_decode_header(frames.data + at, BATCH_MAX_BYTES, &h), KV_OK);
        assert_int_equal(decode_body(&h, bytes_of(frames.data + at + WIRE_HEADER_BYTES, h.body_size)), KV_OK);
        at += WIRE_HEADER_BYTES + h.body_size;
    }
    assert_true(bytes_eq(buf_bytes(&sent), buf_bytes(&received)));
    return count;
}

static void many_messages_arrive_unchanged_in_few_frames(void **state)
{
    for (uint32_t i = 0; i < 2000; i++)
        append(client_message(MSG_WRITE + i % 4));
    assert_in_range(expect_what_was_sent(), 2, 200);
}

static void another_ring_or_an_earlier_clock_begins_a_new_frame(void **state)
{
    append((struct message){.type = MSG_WRITE_ACK, .ring_epoch = 1, .hlc = 9});
    append((struct message){.type = MSG_WRITE_ACK, .ring_epoch = 2, .hlc = 9});
    append((struct message){.type = MSG_WRITE_ACK, .ring_epoch = 2, .hlc = 8});
    append((struct message){.type = MSG_WRITE_ACK, .ring_epoch = 2, .hlc = 8, .cluster = 1});
    assert_int_equal(expect_what_was_sent(), 4);
}

/* Each body is a copy of its exact size, so that AddressSanitizer sees a read beyond it. */
static int decode_damaged(size_t len, size_t at, uint8_t byte)
{
    struct wire_header h = {
        .type = WIRE_BATCH, .length = WIRE_HEADER_BYTES - 4 + (uint32_t)len, .body_size = (uint32_t)len};
    struct blob *body = blob_copy(bytes_of(frames.data + WIRE_HEADER_BYTES, len));
    if (at < len)
        body->data[at] = byte;
    int rc = decode_body(&h, blob_bytes(body));
    blob_unref(body);
    buf_clear(&received);
    return rc;
}

static void a_damaged_message_is_refused(void **state)
{
    for (uint32_t i = 0; i < 100; i++) {
        frames.len = open_bytes = 0;
        append(client_message(MSG_WRITE + i % 4));
        size_t size = frames.len ? frames.len - WIRE_HEADER_BYTES : 0;
        assert_int_equal(decode_damaged(size, 2, MSG_REQUEST), KV_E_MALFORMED);
        for (size_t at = 0; at < size; at++) {
            assert_int_equal(decode_damaged(at, at, 0), KV_E_MALFORMED);
            assert_int_not_equal(decode_damaged(at, 1, (uint8_t)at), KV_E_NO_MEMORY);
            assert_int_not_equal(decode_damaged(size, at, (uint8_t)prng_u64(&prng)), KV_E_NO_MEMORY);
        }
    }
}

int main(void)
{
    prng_init(&prng, 1);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(many_messages_arrive_unchanged_in_few_frames, tear_down),
        cmocka_unit_test_teardown(another_ring_or_an_earlier_clock_begins_a_new_frame, tear_down),
        cmocka_unit_test_teardown(a_damaged_message_is_refused, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
