/* The gateway's script workers, and the queues of scripts that wait for one (lanes.h).
 *
 * Each queue is first in, first out. A connection has at most one script in progress, so connections take turns, and one
 * connection occupies at most one worker. */
#ifndef GATE_LUA_POOL_H
#define GATE_LUA_POOL_H

#include "base/list.h"
#include "collection/page.h"
#include "gate/gate.h"
#include "gate/redis/conn/reply.h"
#include "gate/redis/lua/protocol.h"

enum script_call {
    CALL_REPLIED,
    CALL_REFUSED, /* The script is aborted. */
    CALL_PENDING, /* Only in LANE_WAITING. The job calls script_pool_resume, unless the pool ends it first. */
};

struct script_job {
    struct list link;
    uint64_t identity;    /* a hash of the script and its connection */
    uint32_t lane;        /* set by the pool */
    enum refusal refusal; /* Of the reply. The pool sets it before it calls `end`. */
    /* A worker is free: fills in a RUN or COMPILE message, and appends its body and attachment to `body`. Returns false if
     * the job has ended instead. The pool calls this function again in each lane that the job reaches. */
    bool (*begin)(struct script_job *job, struct script_header *header, struct buf *body);
    /* Runs a command of the script and appends its reply. NULL for COMPILE. */
    enum script_call (*call)(struct script_job *job, struct bytes *argv, uint32_t argc, bool resp3,
                             struct buf *reply);
    /* Appends a page if it is at hand. NULL for COMPILE. */
    void (*lend_page)(struct script_job *job, struct bytes key, const struct page_id *id, struct buf *to);
    /* Appends the reply of the command that was pending. */
    enum script_call (*collect)(struct script_job *job, struct buf *reply);
    /* `reply` is the script's result or error in RESP, and `value` is empty unless a script with a loan has returned (loan.h).
     * Both are valid during the call. */
    void (*end)(struct script_job *job, enum script_outcome outcome, struct bytes reply, struct bytes value);
};

struct script_pool;

struct script_pool *script_pool_new(struct gate *gate); /* NULL: out of memory */

/* The job may end before this function returns. */
void script_pool_submit(struct script_pool *pool, struct script_job *job);
void script_pool_submit_waiting(struct script_pool *pool, struct script_job *job); /* To LANE_WAITING. */

void script_pool_resume(struct script_pool *pool,
                        struct script_job *job); /* Its pending command has ended. */

/* Kills the workers and ends all jobs, including those submitted later. */
void script_pool_stop(struct script_pool *pool);

/* Call this after script_pool_stop, once the loop has closed its handles. */
void script_pool_free(struct script_pool *pool);

#endif
