/* A connection's transaction: MULTI queues commands (redis_multi.c), WATCH guards them (redis_watch.c), and EXEC runs those
 * on one key as a step (redis_exec.c). */
#ifndef GATE_REDIS_MULTI_H
#define GATE_REDIS_MULTI_H

#include "base/buf.h"
#include "gate/redis/task.h"
#include "kv.h"

struct command;

enum watch_state {
    WATCH_OFF,
    WATCH_PENDING,
    WATCH_PRESENT, /* `stamp` is the version of the value. */
    WATCH_EMPTY,   /* `stamp` is the version of a hash whose fields have all expired. */
    WATCH_ABSENT,  /* `stamp` is the version of the tombstone or the expired value, or zero. */
    WATCH_FAILED, /* A pipelining client may not have seen the error, so the transaction must not run unguarded. */
};

struct watched_key {
    enum watch_state state;
    struct buf key;
    struct kv_stamp stamp;
    uint64_t begun_ms;
};

/* What becomes of the queued commands when EXEC has ended. */
enum multi_next {
    MULTI_KEEP,
    MULTI_FORGET,  /* A step has run them, or EXEC has refused them. */
    MULTI_RELEASE, /* They use several keys, and go through the connection's queue one by one. */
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
    bool broken;  /* one was refused */
    bool several; /* they are about more than one key */
    bool depends; /* one of them done twice is not the same as once */
    enum multi_next next;
    uint32_t count;
    uint32_t
        unstarted; /* Released commands that have not begun. A gateway that is stopping still runs them. */
    uint32_t unreleased; /* Those of them that are still in chunks. */
    struct multi_chunk *first, *last;
    size_t bytes;   /* Of all chunks. */
    struct buf key; /* the first */
    struct watched_key watched;
};

/* Runs the connection's queued commands as the part `c`. */
void exec_on_cell(struct command *c);

/* Called when a command has failed. If it is an EXEC with queued commands, this gives the error the form that the client
 * can read. */
void exec_adapt_error(struct command *c);

void watch_forget(struct watched_key *watched);

/* Asks the replicas whether the watched key, which was absent and is absent again, has been written in between. The callback
 * passes its result to watch_is_intact. */
int watch_check_absent(struct command *c, kv_result_fn done, void *arg);
bool watch_is_intact(const struct command *c, const struct kv_result *r);

#endif
