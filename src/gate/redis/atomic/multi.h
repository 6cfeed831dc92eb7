/* A connection's transaction: MULTI queues commands (redis_multi.c), WATCH guards them (redis_watch.c), and EXEC runs them
 * as a step (redis_exec.c). */
#ifndef GATE_REDIS_MULTI_H
#define GATE_REDIS_MULTI_H

#include "base/buf.h"
#include "gate/redis/conn/task.h"
#include "round/watch.h"

struct command;
struct redis_conn;

/* What the queued commands need. Each level includes the ones before it. */
enum multi_need {
    MULTI_PLAIN_WRITES, /* Idempotent writes, which can run one by one and without a majority. */
    MULTI_SNAPSHOT,     /* Also reads. They run one by one only where no transaction is possible. */
    MULTI_ATOMICITY,
};

/* What the queued commands concern. Each level includes the ones before it. */
enum multi_scope {
    MULTI_KEYS,
    MULTI_CONNECTION, /* A command such as SELECT, CLIENT, INFO or WAIT. */
    MULTI_CLUSTER,    /* A command that cannot run in a step, such as DBSIZE. */
};

/* The queued scripts. Each level includes the ones before it. */
enum multi_script { MULTI_NO_SCRIPT, MULTI_SCRIPT_READS, MULTI_SCRIPT_WRITES };

/* What becomes of the queued commands when EXEC has ended. */
enum multi_next {
    MULTI_KEEP,
    MULTI_FORGET,  /* A step has run them, or EXEC has refused them. */
    MULTI_RELEASE, /* They go through the connection's queue one by one. */
};

/* The queue is kept in pieces, so that a long transaction is never copied as a whole. */
struct multi_chunk {
    struct multi_chunk *next;
    struct buf commands; /* In RESP. */
    uint32_t count;
    struct charge charge;
};

struct multi {
    bool on;
    bool broken; /* one was refused */
    bool writes;
    enum multi_script script;
    enum multi_need need;
    enum multi_scope scope;
    uint32_t database; /* The choice of the latest SELECT that was queued or, during EXEC, has run. */
    enum multi_next next;
    uint32_t count;
    uint32_t
        unstarted; /* Released commands that have not begun. A gateway that is stopping still runs them. */
    struct bytes released; /* Those of them that are in the first chunk; `data` is NULL before the release. */
    struct multi_chunk *first, *last;
    size_t bytes;         /* Of all chunks. */
    struct key_set keys;  /* Including the watched keys. */
    struct arena arena;   /* For `keys`. */
    struct charge charge; /* For the arena. */
    struct watches watches;
    struct charge watch_charge;
};

/* Whether a transaction has begun on this gateway, so that it must not be redirected. */
bool multi_is_pinned(const struct multi *m);

/* Whether the queued commands may run one by one at all, and whether they do so rather than fail without a majority. */
bool multi_can_split(const struct multi *m);
bool multi_prefers_availability(const struct multi *m);

bool multi_must_be_atomic(const struct multi *m);
bool multi_combines(const struct multi *m); /* Whether the transaction may share a round. */

/* A transaction that needs nothing more of its connection moves into its EXEC, so that the connection can queue the next one.
 * multi_detach returns false after an answer. */
bool multi_can_detach(const struct multi *m);
bool multi_detach(struct command *exec);
struct multi *multi_of(const struct command *exec);

/* Runs the connection's queued commands as the part `c`. */
void exec_on_cell(struct command *c);

/* Called when a command has failed. If it is an EXEC with queued commands, this gives the error the form that the client
 * can read. */
void exec_adapt_error(struct command *c);

void multi_unwatch(struct multi *m);

#endif
