/* WATCH remembers the version of each key. An absent key has the version of its tombstone or its expired value, so that EXEC
 * notices a value that was written and removed again.
 *
 * The commit requires that version with KV_TXN_STILL_ABSENT. The nodes keep a tombstone for at least a
 * minute, so the gateway reads an absent watched key every REFRESH_MS, and no tombstone can come and go
 * unseen. If those reads fail for a whole minute, EXEC assumes a conflict. */
#ifndef ROUND_WATCH_H
#define ROUND_WATCH_H

#include "round/rounds.h"

enum watched_state {
    WATCH_PENDING,
    WATCH_PRESENT, /* `stamp` is the version of the value. */
    WATCH_EMPTY,   /* `stamp` is the version of a hash whose fields have all expired. */
    WATCH_ABSENT,  /* `stamp` is the version of the tombstone or the expired value, or zero. */
    WATCH_BROKEN,  /* The key was absent, and a later read has found a write. */
};

struct watched_key {
    enum watched_state state;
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
};

/* The reads of one WATCH. The caller sets the first five fields, and zeroes the others. */
struct watch_reads {
    struct rounds *all;
    struct watches *watches;
    struct arena *arena;
    void (*done)(struct watch_reads *reads);
    uint32_t next; /* The index of the first key that is not read yet. */
    uint32_t pending;
    int status; /* Of the first read that has failed. */
    char message[256];
};

bool watch_add(struct watches *watches, struct bytes key); /* Returns false if memory has run out. */
void watch_read(struct watch_reads *reads);                /* It may call `done` at once. */
void watch_forget(struct watches *watches);

/* Whether one of the cells shows that a watched key has changed. */
bool watch_is_broken(const struct watches *watches, const struct step_state *step);

/* Makes the step's commit depend on the watched keys. */
void watch_guard_commit(const struct watches *watches, struct step_state *step);

/* Call it once per second. It reads absent watched keys again before the nodes can have collected a new tombstone. */
void watch_refresh(struct rounds *all, struct watches *watches);

#endif
