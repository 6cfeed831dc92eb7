/* A connection's transaction: MULTI queues commands (redis_multi.c), WATCH guards them (redis_watch.c), and EXEC runs them
 * as a step (redis_exec.c). */
#ifndef GATE_REDIS_MULTI_H
#define GATE_REDIS_MULTI_H

#include "base/buf.h"
#include "round/key_set.h"
#include "gate/redis/conn/task.h"
#include "kv.h"

struct command;
struct redis_conn;

enum watch_state {
    WATCH_PENDING,
    WATCH_PRESENT, /* `stamp` is the version of the value. */
    WATCH_EMPTY,   /* `stamp` is the version of a hash whose fields have all expired. */
    WATCH_ABSENT,  /* `stamp` is the version of the tombstone or the expired value, or zero. */
    WATCH_BROKEN,  /* The key was absent, and a later read has found a write. */
};

struct watched_key {
    enum watch_state state;
    struct bytes key;
    struct kv_stamp stamp;
    uint64_t checked_ms;     /* When the latest read that found this version was sent. */
    struct refresh *refresh; /* The read in flight that will renew `checked_ms`, or NULL. */
};

struct watches {
    struct watched_key *at;
    uint32_t count, room;
    struct key_set keys;
    struct arena arena; /* For `keys`. */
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
};

/* Whether a transaction has begun on this gateway, so that it must not be redirected. */
bool multi_is_pinned(const struct multi *m);

/* Whether the queued commands may run one by one at all, and whether they do so rather than fail without a majority. */
bool multi_can_split(const struct multi *m);
bool multi_prefers_availability(const struct multi *m);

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

void watch_forget(struct watches *watches);

/* For the EXEC part `c`: whether one of its cells shows that a watched key has changed. */
bool watch_is_broken(const struct command *c);

/* Makes the step's commit depend on the watched keys. */
void watch_guard_commit(const struct command *c);

/* Call it once per second. It reads absent watched keys again before the nodes can have collected a new tombstone. */
void watch_refresh(struct redis_conn *conn);

#endif
