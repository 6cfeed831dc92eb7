/* What the two halves of a round share: redis_round.c runs the commands, and round_store.c reads and writes their keys. */
#ifndef GATE_REDIS_ROUND_H
#define GATE_REDIS_ROUND_H

#include "gate/redis/redis.h"

#define ROUND_NO_MEMORY "the gateway has reached its --memory limit; nothing was changed"

/* Where the values of an attempt came from, and so what an attempt that changes nothing has proved. */
enum round_source {
    ROUND_CACHED, /* redis_known.c. Only a later request can confirm the value. */
    ROUND_READ,   /* One linearizable read for each key. The keys may never have had these values together. */
    ROUND_SNAPSHOT,  /* A consistent read of all keys. */
    ROUND_PRELOCKED, /* The keys are prelocked, and only a transaction on all of them ends the prelock. */
};

/* The round's state for the cell with the same index. */
struct round_key {
    struct round *round;
    struct line *line;     /* NULL: the previous key has the same hash, and so the same line. */
    uint64_t stable_ms;    /* The time until the value or one of its fields expires; 0: never. */
    kv_result_fn own_done; /* Reports a transaction's write to redis_own.c; usually NULL. */
    void *own_arg;
    struct kv_stamp prelock; /* The id of the lock, if the source is ROUND_PRELOCKED. */
};

/* The first error among the reads that are in flight. */
struct round_reads {
    uint32_t pending;
    int status;
    uint32_t key; /* The index of the key whose read has failed. */
    char message[256];
};

struct round {
    struct redis *redis;
    struct command *first; /* The round has the keys of this command. */
    struct list members;   /* struct command, by place.link. Each has its reply in `scratch`. */
    uint32_t conflicts;
    bool lock_free; /* The nodes have refused to lock these keys. */
    struct task task;

    /* The requests in flight. */
    uint64_t ticket_limit; /* The commands below it were waiting when the requests were sent. */
    struct round_reads reads;
    struct writing writing;
    bool until;    /* The form of the TTL in a write of one key. */
    uint8_t acked; /* The replicas that have acknowledged the last request, for WAIT; 0: unknown. */

    /* The current attempt. */
    struct step step;
    enum round_source source;
    struct command part; /* The last member, while it runs. */
    uint32_t member_count;
    size_t reply_bytes;
    uint64_t begun_ms;

    struct round_key keys[]; /* The cells follow. */
};

/* ---- round_store.c: each of these leads to one call of the functions below, perhaps at once ---- */

void round_load(struct round *round);   /* Fills the cells for the first attempt. */
void round_commit(struct round *round); /* Stores or validates what the members have done. */

/* ---- redis_round.c ---- */

void round_begin_attempt(struct round *round, enum round_source source); /* The cells are filled. */
void round_succeed(struct round *round);
void round_fail(struct round *round, int status, bool unknown, const char *message);

/* Counts a conflict. Returns true if the caller is to fill the cells again, and false if the round has ended. */
bool round_may_retry(struct round *round);

#endif
