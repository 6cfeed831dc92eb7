/* A batch is one frame for many small messages between libkv and a replica: READ, WRITE and their answers. The messages share
 * the frame's header, and have a fixed layout, because protobuf would cost more than the read itself. Each message is still
 * checked and answered by itself, so only the shells know about batches.
 *
 *     message      | size 2 | type 1 | flags 1 | id 8 | and then:
 *     READ         | key |
 *     WRITE        | key size 2 | key | row |
 *     WRITE_ACK    | negated status 1 | verdict 1 |
 *     READ_REPLY   | negated status 1 | ballot 16, if a flag says so | row, unless it is absent |
 *     row          | kind 1 | flags 1 | flattened from 1 | raw size 4 | version 16 | expiry 8 | payload |
 *
 * The fields that only members use are left out. libkv sends batches to every node, and a node answers in batches
 * once it has received one. */
#ifndef WIRE_BATCH_H
#define WIRE_BATCH_H

#include "wire/wire.h"

#define WIRE_BATCH 38U /* The type of the frame. No message has this type. */

#define BATCH_MAX_BYTES      4096U /* A node receives such a frame without waiting for memory. */
#define BATCH_DATA_MAX_BYTES 1024U /* A message with a longer key and payload gets its own frame. */

bool batch_takes(const struct message *m);

/* `*open_bytes` is the size of the batch at the end of `out`, which the message joins if it can. The caller sets it to 0
 * whenever it changes `out` in another way. Returns KV_OK or KV_E_NO_MEMORY. */
int batch_append(const struct message *m, struct buf *out, size_t *open_bytes);

/* Takes the next message off a frame's body, for wire_decode. Any frame but a batch is a single message. */
struct bytes batch_next(const struct wire_header *h, struct bytes *body);

/* Returns the id in a message of a batch, or 0 if the message is too short. */
uint64_t batch_id(struct bytes message);

#endif
