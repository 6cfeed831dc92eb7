/* Sends large output over TLS in slices. A stream encrypts all of its output at once, which would hold up the loop and double
 * the memory of a large reply. */
#ifndef GATE_REDIS_BACKLOG_H
#define GATE_REDIS_BACKLOG_H

#include "gate/redis/conn/task.h"
#include "net/stream/stream.h"

/* Plain text that precedes the stream's own output. {0} is empty. */
struct backlog {
    struct output plain;
    size_t sent;
    struct task resume; /* For the owner, who must flush again while the backlog is not empty. */
};

/* Works like stream_flush, but encrypts at most one slice. */
int backlog_flush(struct backlog *b, struct stream *s);
void backlog_discard(struct backlog *b);

#endif
