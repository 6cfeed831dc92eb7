/* A write to a mergeable key, as it travels from a client to the node that applies it. Part of message.h. */
#ifndef MODEL_OPERATION_H
#define MODEL_OPERATION_H

#include <stdint.h>

enum operation_verb {
    OPERATION_PUT,
    OPERATION_ADD,
    OPERATION_REMOVE,
    OPERATION_DELETE,
    OPERATION_MERGE, /* The argument is an encoded row, which is merged into the key. */
};

#define OPERATION_LENGTH_BYTES 4u

/* The stamp of the request's row identifies the operation. Its payload is the context, followed by the argument: a value,
 * or the members of a set, each after its big-endian length. */
struct operation {
    uint8_t kind; /* enum row_kind; 0 for OPERATION_MERGE */
    uint8_t verb; /* enum operation_verb */
    uint32_t context_len;
    int64_t amount;
};

#endif
