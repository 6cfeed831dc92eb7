/* Updates as clients ask for them, and deeds: what became of an update. Homes of its key are told with the row that it is
 * in, and asked for it where a request may have come before (server/coord/conditional/recall.c). */
#ifndef MODEL_DEED_H
#define MODEL_DEED_H

#include "model/row.h"

enum update_condition { UPDATE_ALWAYS, UPDATE_IF_ABSENT, UPDATE_IF_PRESENT, UPDATE_IF_STAMP };
enum update_what {
    UPDATE_READ,   /* changes nothing */
    UPDATE_SET,    /* to the request's row */
    UPDATE_REMOVE, /* not_found when there is nothing */
    UPDATE_ADD,    /* to a decimal number; 0 when there is nothing */
    UPDATE_APPEND,
    UPDATE_EXPIRE, /* the value stays, with another time to live; not_found when there is nothing */
    /* The steps of a transaction, which model/lock.h specifies. */
    UPDATE_LOCK,
    UPDATE_COMMIT,
    UPDATE_ABORT,
    UPDATE_RELEASE,
    /* Confirms the put whose row the request carries. With UPDATE_IF_PRESENT the put may have been chosen, so it is
     * applied again only if nobody has read it. `number` is the clock value at which the request expires. */
    UPDATE_PUT,
    /* An UPDATE_ADD whose TTL applies if it creates the key. It is a verb of its own because 0.8.0 would ignore the TTL. */
    UPDATE_ADD_WITH_TTL,
    UPDATE_SWEEP, /* Only within a node: see updates_sweep. */
};

static inline bool update_is_lock_verb(uint8_t what)
{
    return what >= UPDATE_LOCK && what != UPDATE_PUT && what != UPDATE_ADD_WITH_TTL;
}

/* These verbs never wait for a lock. */
static inline bool update_ends_lock(uint8_t what)
{
    return what == UPDATE_COMMIT || what == UPDATE_ABORT || what == UPDATE_RELEASE;
}

/* The `number` of an UPDATE_READ with which a member asks for updates_sweep. */
#define UPDATE_READ_REWRITES 1
/* The `number` of an UPDATE_READ with which a member asks for the decided row as it is stored. Such a read waits for no lock. */
#define UPDATE_READ_STORED 2

#define UPDATE_TTL_KEEP UINT64_MAX /* as the row there has it */

struct update {
    uint8_t condition;             /* enum update_condition */
    uint8_t what;                  /* enum update_what */
    uint8_t before;                /* answer what was there, not what is */
    uint8_t checks_type;           /* See KV_CHECK_TYPE. */
    uint32_t collection_max_bytes; /* See Update in gureum.proto. */
    struct stamp stamp;
    int64_t number;
    uint64_t ttl_ms;    /* 0: for ever; UPDATE_TTL_KEEP. ADD and APPEND leave it as it is */
    uint64_t fence_hlc; /* See Update in gureum.proto. */
};

static inline bool update_reads_stored(const struct update *u)
{
    return u->what == UPDATE_READ && u->number == UPDATE_READ_STORED;
}

#define DEEDS_MAX        512u /* in one message */
#define DEED_VALUE_BYTES 24u  /* of an answer, at most: a number, a lock's owner */

enum deed_fate {
    DEED_UNKNOWN,
    DEED_NONE, /* it is surely not in this row */
    DEED_DONE,
};

enum deed_flag {
    DEED_VALUE = 1 << 0, /* the answer has a value, */
    DEED_LARGE = 1 << 1, /* ... too large to be kept, so `value` may be its hash, */
    DEED_LAST = 1 << 2,  /* ... and is the row itself */
    DEED_PUT = 1 << 3,   /* The id is that of a put, which only higher ballots can contain. */
    DEED_UNREAD =
        1 << 4, /* In an answer: no read has found the put in order at this replica, and none will. */
    DEED_SUPERSEDED =
        1 << 5, /* In an answer: the row, or one that it was made from, has absorbed a newer put. */
    DEED_RESIZED =
        1 << 6, /* With DEED_UNREAD: the key may have had one replica more or less when the put was read. */
    DEED_FLAGS =
        DEED_VALUE | DEED_LARGE | DEED_LAST | DEED_PUT | DEED_UNREAD | DEED_SUPERSEDED | DEED_RESIZED,
};

struct deed {
    struct stamp id;      /* the request's: of its row, as the client has minted it */
    struct stamp version; /* The version in the answer. */
    uint8_t fate;         /* enum deed_fate */
    uint8_t flags;        /* enum deed_flag */
    uint8_t len;          /* of the value */
    int32_t status;
    union {
        uint64_t expires_hlc;
        /* In a question, unless it is 0: no earlier ballot contains the request. It is not above the id. */
        uint64_t first_ballot_hlc;
    };
    uint8_t value[DEED_VALUE_BYTES];
};

/* A question has DEED_UNREAD already if the put was never offered, or if too many replicas have rejected it. */
static inline bool deed_asks_withdrawal(const struct deed *question)
{
    return (question->flags & (DEED_PUT | DEED_UNREAD)) == DEED_PUT;
}

/* A request that comes again is in rows whose stamps are at least so much above its id. */
#define DEED_SLACK_HLC (UINT64_C(20) << 16) /* 20 ms */

/* The stamp of an update's row is at most so much below the ids of the requests in it: clients' clocks run ahead of the
 * nodes', a request may join a round that began before it, and a streak keeps its first time (server/coord/conditional/streak.h). */
#define DEED_SPAN_HLC (UINT64_C(2000) << 16) /* 2 s */

#endif
