/* See onepass.h. The encoding is that of https://protobuf.dev/programming-guides/encoding/. */
#include "wire/onepass.h"

#include <endian.h>

#define VARINT_MAX_BYTES 10u
#define FIELD_MAX_BYTES  16u     /* A tag, and a number or a length. */
#define SHORT_LIMIT      0x80u   /* Smaller numbers take one byte. */
#define LIST_MAX         256u    /* Longer lists would waste arena space while they grow. */
#define BODY_MAX_BYTES   0x4000u /* A larger body that is declined would take much arena space twice. */

static uint8_t *put_varint(uint8_t *at, uint64_t number)
{
    for (; number >= SHORT_LIMIT; number >>= 7)
        *at++ = (uint8_t)(number | SHORT_LIMIT);
    *at++ = (uint8_t)number;
    return at;
}

static uint8_t *put_tag(uint8_t *at, const ProtobufCFieldDescriptor *field, ProtobufCWireType wire_type)
{
    return put_varint(at, field->id << 3 | wire_type);
}

static uint64_t zigzag(int64_t number)
{
    return (uint64_t)number << 1 ^ (uint64_t)(number >> 63);
}

static uint64_t unzigzag(uint64_t number)
{
    return number >> 1 ^ -(number & 1);
}

static bool is_wide(ProtobufCType type)
{
    const unsigned wide = 1u << PROTOBUF_C_TYPE_UINT64 | 1u << PROTOBUF_C_TYPE_SINT64 |
                          1u << PROTOBUF_C_TYPE_FIXED64 | 1u << PROTOBUF_C_TYPE_INT64 |
                          1u << PROTOBUF_C_TYPE_SFIXED64 | 1u << PROTOBUF_C_TYPE_DOUBLE;
    return wide >> type & 1;
}

/* A message without fields has a null pointer, to which C does not allow adding even zero. */
static const ProtobufCFieldDescriptor *end_of_fields(const ProtobufCMessageDescriptor *type)
{
    return type->n_fields ? type->fields + type->n_fields : type->fields;
}

/* ---- packing */

static uint8_t *pack_fields(const ProtobufCMessage *message, uint8_t *at, const uint8_t *end);

/* The length is written last, so it has to fit into the one byte that is left for it. */
static uint8_t *pack_nested(const ProtobufCMessage *nested, uint8_t *at, const uint8_t *end)
{
    uint8_t *after = pack_fields(nested, at + 1, end);
    if (!after || after - (at + 1) >= SHORT_LIMIT)
        return NULL;
    *at = (uint8_t)(after - (at + 1));
    return after;
}

static uint8_t *pack_bytes(const ProtobufCBinaryData *bytes, uint8_t *at, const uint8_t *end)
{
    at = put_varint(at, bytes->len);
    return bytes->len <= (size_t)(end - at) ? mempcpy(at, bytes->data, bytes->len) : NULL;
}

static uint8_t *pack_field(const ProtobufCFieldDescriptor *field, const void *member, uint8_t *at,
                           const uint8_t *end)
{
    uint64_t number;
    switch (field->type) {
    case PROTOBUF_C_TYPE_BOOL: number = 1; break;
    case PROTOBUF_C_TYPE_ENUM: number = (uint64_t)*(const int32_t *)member; break;
    case PROTOBUF_C_TYPE_UINT32: number = *(const uint32_t *)member; break;
    case PROTOBUF_C_TYPE_UINT64: number = *(const uint64_t *)member; break;
    case PROTOBUF_C_TYPE_SINT32: number = zigzag(*(const int32_t *)member); break;
    case PROTOBUF_C_TYPE_SINT64: number = zigzag(*(const int64_t *)member); break;
    case PROTOBUF_C_TYPE_FIXED64:
        number = htole64(*(const uint64_t *)member);
        return mempcpy(put_tag(at, field, PROTOBUF_C_WIRE_TYPE_64BIT), &number, sizeof number);
    case PROTOBUF_C_TYPE_BYTES:
        return pack_bytes(member, put_tag(at, field, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED), end);
    case PROTOBUF_C_TYPE_MESSAGE:
        return pack_nested(*(ProtobufCMessage *const *)member,
                           put_tag(at, field, PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED), end);
    default: return NULL;
    }
    return put_varint(put_tag(at, field, PROTOBUF_C_WIRE_TYPE_VARINT), number);
}

/* proto3 leaves out a field that has its default value. The length of bytes is their first member. */
static bool is_default(ProtobufCType type, const void *member)
{
    if (type == PROTOBUF_C_TYPE_BYTES || type == PROTOBUF_C_TYPE_MESSAGE)
        return *(const uintptr_t *)member == 0;
    return is_wide(type) ? *(const uint64_t *)member == 0 : *(const uint32_t *)member == 0;
}

/* Returns the end of the fields, or NULL. */
static uint8_t *pack_fields(const ProtobufCMessage *message, uint8_t *at, const uint8_t *end)
{
    const uint8_t *base = (const uint8_t *)message;
    const ProtobufCFieldDescriptor *field = message->descriptor->fields;
    for (const ProtobufCFieldDescriptor *last = end_of_fields(message->descriptor); field != last; field++) {
        if (field->quantifier_offset) {
            if (field->label != PROTOBUF_C_LABEL_REPEATED ||
                *(const size_t *)(base + field->quantifier_offset))
                return NULL;
        } else if (!is_default(field->type, base + field->offset)) {
            at = end - at >= FIELD_MAX_BYTES ? pack_field(field, base + field->offset, at, end) : NULL;
            if (!at)
                return NULL;
        }
    }
    return at;
}

bool onepass_pack(const ProtobufCMessage *message, struct buf *out)
{
    uint8_t *after = out->data ? pack_fields(message, out->data + out->len, out->data + out->cap) : NULL;
    if (after)
        out->len = (size_t)(after - out->data);
    return after != NULL;
}

/* ---- unpacking */

static bool take_long_varint(struct bytes *in, uint64_t *out)
{
    uint64_t number = 0;
    for (unsigned i = 0; i < in->len && i < VARINT_MAX_BYTES; i++) {
        uint8_t byte = in->data[i];
        number |= (uint64_t)(byte & ~SHORT_LIMIT) << 7 * i;
        if (byte < SHORT_LIMIT) {
            *in = bytes_of(in->data + i + 1, in->len - i - 1);
            *out = number;
            return byte != 0 &&
                   (i < VARINT_MAX_BYTES - 1 || byte == 1); /* Only the shortest form is common. */
        }
    }
    return false;
}

static inline bool take_varint(struct bytes *in, uint64_t *out)
{
    if (in->len == 0 || in->data[0] >= SHORT_LIMIT)
        return take_long_varint(in, out);
    *out = in->data[0];
    *in = bytes_of(in->data + 1, in->len - 1);
    return true;
}

static inline bool take_bytes(struct bytes *in, uint64_t count, struct bytes *out)
{
    if (count > in->len)
        return false;
    *out = bytes_of(in->data, (size_t)count);
    *in = bytes_of(in->data + count, in->len - (size_t)count);
    return true;
}

static bool store_number(ProtobufCType type, uint64_t number, void *member)
{
    switch (type) {
    case PROTOBUF_C_TYPE_BOOL: *(protobuf_c_boolean *)member = number != 0; return true;
    case PROTOBUF_C_TYPE_ENUM:
    case PROTOBUF_C_TYPE_UINT32: *(uint32_t *)member = (uint32_t)number; return true;
    case PROTOBUF_C_TYPE_SINT32: *(uint32_t *)member = (uint32_t)unzigzag((uint32_t)number); return true;
    case PROTOBUF_C_TYPE_UINT64: *(uint64_t *)member = number; return true;
    case PROTOBUF_C_TYPE_SINT64: *(uint64_t *)member = unzigzag(number); return true;
    default: return false;
    }
}

static bool store_bytes(const ProtobufCFieldDescriptor *field, struct bytes content, void *member,
                        struct arena *arena)
{
    if (field->type == PROTOBUF_C_TYPE_MESSAGE)
        return (*(ProtobufCMessage **)member = onepass_unpack(field->descriptor, content, arena)) != NULL;
    if (field->type != PROTOBUF_C_TYPE_BYTES)
        return false;
    struct bytes copy = arena_copy(arena, content);
    *(ProtobufCBinaryData *)member = (ProtobufCBinaryData){.len = copy.len, .data = (uint8_t *)copy.data};
    return copy.len == content.len;
}

static bool take_value(struct bytes *in, uint64_t tag, const ProtobufCFieldDescriptor *field, void *member,
                       struct arena *arena)
{
    uint64_t number;
    struct bytes content;
    switch (tag & 7) {
    case PROTOBUF_C_WIRE_TYPE_VARINT:
        return take_varint(in, &number) && store_number(field->type, number, member);
    case PROTOBUF_C_WIRE_TYPE_64BIT:
        if (field->type != PROTOBUF_C_TYPE_FIXED64 || !take_bytes(in, sizeof number, &content))
            return false;
        memcpy(&number, content.data, sizeof number);
        *(uint64_t *)member = le64toh(number);
        return true;
    case PROTOBUF_C_WIRE_TYPE_LENGTH_PREFIXED:
        return take_varint(in, &number) && take_bytes(in, number, &content) &&
               store_bytes(field, content, member, arena);
    default: return false;
    }
}

/* Returns the place for one more message in a list, or NULL. The list doubles whenever its length is a power of two. */
static void *list_extend(const ProtobufCFieldDescriptor *field, uint8_t *base, struct arena *arena)
{
    size_t *count = (size_t *)(base + field->quantifier_offset);
    void ***items = (void ***)(base + field->offset);
    if (field->label != PROTOBUF_C_LABEL_REPEATED || field->type != PROTOBUF_C_TYPE_MESSAGE ||
        *count == LIST_MAX)
        return NULL;
    if ((*count & (*count - 1)) == 0) {
        void **grown = arena_alloc(arena, (*count ? 2 * *count : 1) * sizeof *grown);
        if (!grown)
            return NULL;
        if (*count)
            memcpy(grown, *items, *count * sizeof *grown);
        *items = grown;
    }
    return *items + (*count)++;
}

/* Both the descriptor's fields and the body's are in ascending order, so one cursor finds them all. A field that is unknown,
 * out of order or given twice is declined. */
ProtobufCMessage *onepass_unpack(const ProtobufCMessageDescriptor *type, struct bytes body,
                                 struct arena *arena)
{
    ProtobufCMessage *message = body.len <= BODY_MAX_BYTES ? arena_alloc(arena, type->sizeof_message) : NULL;
    if (!message)
        return NULL;
    type->message_init(message);
    const ProtobufCFieldDescriptor *field = type->fields, *last = end_of_fields(type);
    for (uint64_t tag; body.len; field += !field->quantifier_offset) {
        if (!take_varint(&body, &tag))
            return NULL;
        while (field != last && field->id < tag >> 3)
            field++;
        if (field == last || field->id != tag >> 3)
            return NULL;
        uint8_t *base = (uint8_t *)message;
        void *member = field->quantifier_offset ? list_extend(field, base, arena) : base + field->offset;
        if (!member || !take_value(&body, tag, field, member, arena))
            return NULL;
    }
    return message;
}
