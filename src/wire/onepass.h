/* Packs and unpacks the common bodies in one pass.
 *
 * protobuf-c measures a message before it packs it, and scans a body before it parses it. For the small bodies of reads and
 * writes, that is a quarter of all instructions. These functions walk the same descriptors, and fill the same structs, but
 * they handle only what our own encoder writes for such messages. They decline everything else, including every malformed
 * body, so protobuf-c still defines the format. */
#ifndef WIRE_ONEPASS_H
#define WIRE_ONEPASS_H

#include <protobuf-c/protobuf-c.h>

#include "base/arena.h"
#include "base/buf.h"

/* Appends the bytes that protobuf_c_message_pack would write. If it declines, the content of `out` is unchanged. */
bool onepass_pack(const ProtobufCMessage *message, struct buf *out);

/* Returns what protobuf_c_message_unpack would return, in the arena, or NULL if it declines. */
ProtobufCMessage *onepass_unpack(const ProtobufCMessageDescriptor *type, struct bytes body,
                                 struct arena *arena);

#endif
