/* Reads from a node's store, for which the test supplies the stored row. */
#ifndef TESTS_NODE_READS_H
#define TESTS_NODE_READS_H

#include "unit/server/node/node_support.h"

static inline void read_done(struct bench *b, uint64_t op, struct row owned)
{
    step(b, &(struct event){.type = EV_STORE_READ, .read = {.op = op, .row = owned}});
    row_release(&owned);
}

/* Sends a READ of the key "k", and returns the node's reply. */
static inline const struct msg_read_reply *read_as(struct bench *b, struct endpoint from,
                                                   struct msg_read read, struct row owned)
{
    struct message m = message_of(b, MSG_READ);
    m.read = read;
    m.read.key = bytes_str("k");
    say(b, from, &m);
    if (read.stamp_only) {
        blob_unref(owned.payload);
        owned.payload = NULL;
    }
    read_done(b, effect(b, EF_STORE_READ)->op, owned);
    return &sent(b, MSG_READ_REPLY)->read_reply;
}

#endif
