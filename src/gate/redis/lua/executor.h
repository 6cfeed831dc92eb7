/* Runs a script's commands inside the worker, on values that the gateway has lent (loan.h).
 *
 * The commands are the gateway's own functions. On a cell they do no I/O, so the executor gives them a gateway and a
 * connection that have no sockets, no users and no cluster. */
#ifndef GATE_LUA_EXECUTOR_H
#define GATE_LUA_EXECUTOR_H

#include "collection/page.h"
#include "gate/redis/conn/reply.h"

struct executor;

enum executor_verdict {
    EXECUTOR_REPLIED,
    EXECUTOR_REFUSED, /* `error` is set, and must end the script. */
    EXECUTOR_FOREIGN, /* The loan does not cover the command, so the gateway has to answer it. */
};

struct executor *executor_new(struct page_source *lender); /* NULL: out of memory */

/* Returns false if memory is short or the loan is malformed. The bytes of `loan` are not needed afterwards. */
bool executor_begin(struct executor *e, struct bytes loan);

/* Runs the command in `words` (see script_word_put). `reply` is valid until the next call. */
enum executor_verdict executor_call(struct executor *e, struct bytes words, bool resp3, struct bytes *reply,
                                    struct reply_error *error);

/* The memory that the values and the last reply occupy. */
size_t executor_bytes(const struct executor *e);

/* Appends what the script has used and changed. Returns false if memory is short. */
bool executor_put_changes(struct executor *e, struct buf *body);

void executor_end(struct executor *e);

#endif
