/* The one-pass codec agrees with protobuf-c on every body that it accepts. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "kv_error.h"
#include "unit/wire/wire_support.h"
#include "wire/codec.h"
#include "wire/onepass.h"

#define ROUNDS    300
#define MUTATIONS 30

static void pack_with_protobuf(const ProtobufCMessage *message, struct buf *out)
{
    buf_clear(out);
    assert_int_equal(buf_reserve(out, protobuf_c_message_get_packed_size(message) + 1), KV_OK);
    out->len = protobuf_c_message_pack(message, out->data);
}

/* Returns whether the body was accepted. */
static bool agrees(const ProtobufCMessageDescriptor *type, struct bytes body, struct arena *arena)
{
    struct buf expected = {0}, found = {0};
    const ProtobufCMessage *ours = onepass_unpack(type, body, arena);
    if (!ours)
        return false;
    ProtobufCMessage *theirs = protobuf_c_message_unpack(type, NULL, body.len, body.data);
    assert_non_null(theirs);
    pack_with_protobuf(theirs, &expected);
    pack_with_protobuf(ours, &found);
    assert_true(bytes_eq(buf_bytes(&found), buf_bytes(&expected)));
    buf_clear(&found);
    assert_true(onepass_pack(theirs, &found) ? bytes_eq(buf_bytes(&found), buf_bytes(&expected))
                                             : found.len == 0);
    protobuf_c_message_free_unpacked(theirs, NULL);
    buf_deinit(&expected);
    buf_deinit(&found);
    return true;
}

static void body_of(const struct message *m, struct buf *out)
{
    struct buf frame = {0};
    struct wire_header header;
    frame_build(m, &frame);
    assert_int_equal(wire_decode_header(frame.data, FRAME_MAX_TEST, &header), KV_OK);
    assert_int_equal(buf_set(out, bytes_of(frame.data + WIRE_HEADER_BYTES, header.body_size)), KV_OK);
    buf_deinit(&frame);
}

static void mutate(struct prng *p, struct buf *body)
{
    size_t at = (size_t)prng_below(p, body->len);
    switch (prng_below(p, 4)) {
    case 0: body->len = at; break;
    case 1: body->data[at] ^= (uint8_t)(1u << prng_below(p, 8)); break;
    case 2: body->data[at] = (uint8_t)prng_u64(p); break;
    default: memset(body->data + at, 0xff, (size_t)prng_below(p, body->len - at) % 12);
    }
}

static void random_and_damaged_bodies_are_read_alike(void **state)
{
    struct prng p;
    struct arena arena;
    struct buf body = {0}, damaged = {0};
    unsigned accepted = 0, declined = 0;
    prng_init(&p, 1);
    arena_init(&arena, WIRE_ARENA_MAX_BYTES);
    for (size_t i = 0; i < ROUNDS * all_types_count; i++) {
        struct message m = random_message(&p, &arena, all_types[i % all_types_count], SIZE_SMALL);
        const ProtobufCMessageDescriptor *type = codec_of(m.type)->body;
        body_of(&m, &body);
        bool common = m.type == MSG_READ || m.type == MSG_READ_REPLY || m.type == MSG_WRITE_ACK ||
                      m.type == MSG_REQUEST || (m.type == MSG_WRITE && m.write.hint_count == 0);
        assert_true(agrees(type, buf_bytes(&body), &arena) || !common);
        for (int k = 0; k < MUTATIONS && body.len; k++) {
            assert_int_equal(buf_set(&damaged, buf_bytes(&body)), KV_OK);
            mutate(&p, &damaged);
            ++*(agrees(type, buf_bytes(&damaged), &arena) ? &accepted : &declined);
        }
        message_release(&m);
        arena_reset(&arena);
    }
    assert_true(accepted > 10000 && declined > 10000);
    arena_deinit(&arena);
    buf_deinit(&body);
    buf_deinit(&damaged);
}

static void a_body_is_packed_only_if_the_buffer_has_room(void **state)
{
    uint8_t key[100] = {0}, memory[200];
    Gureum__Row row = GUREUM__ROW__INIT;
    Gureum__Write write = GUREUM__WRITE__INIT;
    row.hlc = write.began_hlc = 1;
    write.key = (ProtobufCBinaryData){sizeof key, key};
    write.row = &row;
    size_t size = protobuf_c_message_get_packed_size(&write.base);
    for (size_t room = 0; room < sizeof memory; room++) {
        struct buf out = {.data = memory, .cap = room};
        memset(memory, 0xee, sizeof memory);
        bool packed = onepass_pack(&write.base, &out);
        assert_int_equal(out.len, packed ? size : 0);
        assert_true(packed || room < size + 16);
        for (size_t i = room; i < sizeof memory; i++)
            assert_int_equal(memory[i], 0xee);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(random_and_damaged_bodies_are_read_alike),
        cmocka_unit_test(a_body_is_packed_only_if_the_buffer_has_room),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
