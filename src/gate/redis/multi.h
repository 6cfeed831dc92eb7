/* A connection's transaction: MULTI queues commands (redis_multi.c), WATCH guards them (redis_watch.c), and EXEC runs them
 * as a step (redis_exec.c). */
#ifndef GATE_REDIS_MULTI_H
#define GATE_REDIS_MULTI_H

#include "base/buf.h"
#include "gate/redis/key_set.h"
#include "gate/redis/task.h"
#include "kv.h"

struct command;

enum watch_state {
    WATCH_PENDING,
    WATCH_PRESENT, /* `stamp` is the version of the value. */
    WATCH_EMPTY,   /* `stamp` is the version of a hash whose fields have all expired. */
    WATCH_ABSENT,  /* `stamp` is the version of the tombstone or the expired value, or zero. */
};

struct watched_key {
    enum watch_state state;
    struct buf key;
    struct kv_stamp stamp;
    uint64_t begun_ms;
};

struct watches {
    struct watched_key *at;
    uint32_t count;
    bool
        failed; /* A pipelining client may not have seen the error, so the transaction must not run unguarded. */
    struct charge charge;
};

/* What the queued commands need. Each level includes the ones before it. */
enum multi_need {
    MULTI_PLAIN_WRITES, /* Idempotent writes, which can run one by one and without a majority. */
    MULTI_SNAPSHOT,     /* Also reads. They run one by one only where no transaction is possible. */
    MULTI_ATOMICITY,
};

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
    bool broken;  /* one was refused */
    bool outside; /* One of them cannot run in a step, such as SELECT or DBSIZE. */
    bool writes, has_script;
    enum multi_need need;
    enum multi_next next;
    uint32_t count;
    uint32_t
        unstarted; /* Released commands that have not begun. A gateway that is stopping still runs them. */
    uint32_t unreleased; /* Those of them that are still in chunks. */
    struct multi_chunk *first, *last;
    size_t bytes;        /* Of all chunks. */
    struct key_set keys; /* Including the watched keys. */
    struct arena arena;  /* For `keys`. */
    struct watches watches;
};

/* Whether a transaction has begun on this gateway, so that it must not be redirected. */
bool multi_is_pinned(const struct multi *m);

bool exec_only_reads(const struct command *c); /* False for any command other than EXEC. */

/* Runs the connection's queued commands as the part `c`. */
void exec_on_cell(struct command *c);

/* Called when a command has failed. If it is an EXEC with queued commands, this gives the error the form that the client
 * can read. */
void exec_adapt_error(struct command *c);

void watch_forget(struct watches *watches);

/* For the EXEC part `c`: whether one of its cells shows that a watched key has changed. */
bool watch_is_broken(const struct command *c);

/* Makes the step's commit depend on the watched keys, and asks the replicas whether those that were absent and are absent again
 * have been written in between. `done` may be called at once. Its status is KV_OK, KV_E_CONDITION or an error. */
void watch_confirm(struct command *c, void (*done)(int status, void *arg), void *arg);

#endif
