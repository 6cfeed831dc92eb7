/* The acceptor's tables. Each has a source file of its name, which begins with the table's purpose. A table calls only those
 * that precede it here, and acceptor.c combines them. The model of ordered writes has these names for them:
 *
 *     reservations  reserved     floors      floor        promises  promised
 *     deeds         noted        rejections  rejected     verdicts  verdict */
#ifndef ACCEPTOR_INTERNAL_H
#define ACCEPTOR_INTERNAL_H

#include "base/assert.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mutant.h"
#include "base/number.h"
#include "kv_error.h"
#include "server/acceptor/acceptor.h"
#include "server/acceptor/recent.h"

/* ---- tenures.c ---- */

struct tenure {
    uint64_t since_hlc;
    uint64_t epoch;             /* The last ring in which this node kept its place in the quorum, or 0. */
    uint64_t reserved_until_us; /* The reservations of the slot's other node may last until then. */
    bool is_shared;             /* The slot is moving. */
    bool is_unsettled; /* Up to this ring, other nodes may have promised or rejected in this node's place. */
};

struct tenures {
    struct tenure *of;    /* One for each partition. */
    uint32_t self, homes; /* This node's id, and the number of replicas, in the last ring. */
    bool was_switching;   /* The last ring was the SWITCH phase of a change in that number. */
    uint64_t resized_hlc; /* Earlier puts may have been judged by a quorum of another size. */
    uint64_t steady_us;   /* From then on, the other members have adopted the last ring too. */
};

void tenures_ring_set(struct tenures *all, const struct acceptor_step *at, uint32_t self);

/* ---- reservations.c ---- */

struct reservations {
    struct map by_token;
    struct list by_age;
    uint64_t all_until_us;
};

/* Stands for the reservations that a restart or a lack of memory has lost. */
void reservations_cover_all(struct reservations *all, uint64_t now_us);
void reservation_begin(struct reservations *all, uint64_t now_us, uint64_t token, struct stamp ballot);
/* The reservation stays if another proposer or a higher ballot needs it. */
void reservation_end(struct reservations *all, uint64_t now_us, uint64_t token, struct stamp ballot);
/* Whether the key is reserved. If so, the next round must prepare, in order to see the put. */
bool reservation_meets_put(struct reservations *all, uint64_t now_us, uint64_t token);
bool reservation_allows_streak(const struct reservations *all, uint64_t now_us, uint64_t token);

/* ---- deeds.c ---- */

#define DEEDS_KEPT        32768u
#define EMPTY_CHAINS_KEPT 8192u      /* Keys whose recent rows contain only steps of transactions. */
#define FORK_ACCEPTS      32u        /* The most accepts that are held for one key. */
#define FORKS_MAX_BYTES   (1u << 20) /* Beyond this, the least recently written fork is settled. */

struct deeds {
    struct map keys;    /* The chain of each key, by token. */
    struct map all;     /* The deeds, by their key's token and the request's id. */
    struct list by_age; /* The same deeds. */
    uint32_t count, limit;
    struct list empty; /* The chains without deeds, least recently written first. */
    uint32_t empty_count;
    struct map forks; /* By token. */
    struct list forks_by_use;
    size_t fork_bytes;
};

/* Notes a write if it is an accept, even a refused one. */
void deeds_note(struct deeds *all, uint64_t token, const struct msg_write *w);
void deeds_deinit(struct deeds *all);

/* ---- floors.c ---- */

#define FLOORS_QUIET_US     UINT64_C(10000000) /* The record is closed after this time without a rejection. */
#define FLOORS_RETRY_US     UINT64_C(500000)
#define FLOORS_HEADER_BYTES 25u

enum floors_record { FLOORS_CLOSED, FLOORS_OPEN };

struct floors {
    uint64_t *hlc;        /* One for each partition. */
    uint64_t highest_hlc; /* The highest floor, or promise that a source has passed on. */
    uint64_t epoch;       /* The last ring for which the floors were raised. */

    enum floors_record record; /* As it was last given to the store. */
    uint32_t writes;           /* Writes of the record that are in progress. */
    uint64_t retry_us;         /* It is 0 unless the last write has failed. */
    uint64_t close_us;
    uint8_t header[FLOORS_HEADER_BYTES]; /* Opening the record must not fail for lack of memory. */
};

/* Needs the restored promises. Returns KV_E_CORRUPT. */
int floors_restore(struct acceptor *a, const struct acceptor_disk *disk);
/* Raises the floors of the partitions whose tenure is unsettled, or all floors if the node has missed a ring. */
void floors_ring_set(struct acceptor *a, const struct acceptor_step *at);
/* The highest timestamp that the floor of the key's partition covers. */
struct stamp floor_of(const struct acceptor *a, const struct acceptor_step *at, uint64_t token);
/* Takes over a rejection for which the record has been opened. */
void floor_raise(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp position);
/* The store writes in order, and takes no rows after it has refused the record. The record is therefore open before any row that
 * is written after this call. */
void floors_open(struct acceptor *a, const struct acceptor_step *at);
/* Opens the record, and returns whether that write is still worth waiting for. */
bool floors_opening(struct acceptor *a, const struct acceptor_step *at);
bool floors_are_durable(const struct floors *all);
/* Whether a rejection at this position would outlast a crash. */
bool floors_would_cover(const struct acceptor *a, const struct acceptor_step *at, struct stamp position);
void floors_written(struct floors *all, uint64_t now_us, int status);

/* ---- rejections.c ---- */

#define REJECTIONS_MAX 65536u /* Keys with an open rejection, and as many with only a settled one. */

struct rejection {
    struct list link;
    uint64_t token;
    struct stamp open, settled;
    uint32_t reasons;           /* The calls of rejection_add that `open` stands for. */
    uint64_t settled_before_us; /* It is 0 unless `settled` is set. */
};

struct rejections {
    struct map by_token;
    struct rejection_queue {
        struct list by_age;
        uint32_t count;
    } open, settled;
    uint64_t complete_from_us; /* A store read that began earlier may need a dropped rejection. */
};

/* Rejects a row that is stored, or may be later. */
void rejection_add(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp position);
/* Rejects a row below the stored one. The disk needs no other record of that. */
void rejection_add_settled(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                           struct stamp position);
/* Takes back one rejection_add, for a row that the store has refused. Otherwise a full disk would stop strict reads. */
void rejection_revoke(struct acceptor *a, const struct acceptor_step *at, const struct acceptor_write *write);
/* The store holds a row at this position. */
void rejection_settle(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                      struct stamp stored);
/* The highest position for which the replica cannot vouch in a store read that began at that time. It includes the floor. */
struct stamp rejection_bound(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                             uint64_t began_us);

/* ---- promises.c ---- */

struct promises {
    struct promise *table; /* It is NULL until the first round. */
    uint64_t until;        /* The bound on disk. No promise is given above it. */
    uint64_t asked;        /* The bound that is being written, or 0. */
    bool unnoted;          /* The disk has refused the last bound, so no message waits for one. */
    struct stamp before;   /* The bound of the previous process, which counts as promised for all keys. */
    struct map packs;      /* The packs of rows on their way to the disk, by operation. */
    struct map bare;       /* The promises for which no row of at least their ballot is stored. */
    struct list bare_by_age;
    struct stamp lapsed;  /* The highest promise that has left `bare` for its age, or for lack of room. */
    uint64_t highest_hlc; /* Of all promises and accepts. */
};

int promises_restore(struct promises *all, struct bytes noted); /* KV_E_CORRUPT */
/* Whether a promise must wait for a higher bound or for a row of its key. Begins to write that bound. */
bool promise_waits(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stamp);
/* The same for an accept above the bound. */
bool promise_holds_up(struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w);
int promise_give(struct acceptor *a, const struct acceptor_step *at, uint64_t token, struct stamp stamp);
/* Whether a row may be stored. While the promised round may still run, a late row is refused if it comes from read repair. */
bool promise_admit(const struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w);
/* Whether a row that arrives at this position is late. */
bool promise_is_above(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                      struct stamp position);
/* These two need the table. Prepares of the key wait between them. */
void promise_writing(struct acceptor *a, uint64_t token, const struct row *row);
void promise_written(struct acceptor *a, uint64_t token, struct stamp position, int status);
void promises_noted(struct promises *all, int status);
void promises_deinit(struct promises *all);

/* ---- verdicts.c ---- */

#define VERDICT_ARRIVALS 1024u

struct verdicts {
    struct recent in_order;
    struct recent read; /* The puts that a strict read has found in order. */
    /* The newest puts of some keys, which may not be in the store yet. Replicas that receive two puts in the same order thus
     * agree on them, whatever the speed of their disks. */
    struct arrival {
        uint64_t token;
        struct stamp put;
    } arrivals[VERDICT_ARRIVALS];
};

struct admission {
    bool rejected; /* The row has caused a rejection_add. */
    bool yields;   /* The row must not preempt or delay the rounds of its key. */
};

/* A row that is not an accept is on its way to the store. */
struct admission verdicts_arrive(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                                 struct row_view row, bool is_locked);

/* ---- held.c ---- */

#define HELD_MAX 256u
/* The rows count against the node's room for large writes. This limit lies above that room, because a refused row is sent again. */
#define HELD_MAX_BYTES (128u << 20)
#define HELD_MAX_US    UINT64_C(1200000) /* By then, the proposer has repeated its prepare. */

struct held {
    struct list messages;
    uint32_t count;
    uint64_t bytes;
};

/* Begins the disk writes without which the promise, or the withdrawal of a put, would not outlast a crash. */
bool held_prepare_waits(struct acceptor *a, const struct acceptor_step *at, const struct msg_read *prepare);
void held_deinit(struct held *all);

/* ---- rewrites.c ---- */

/* Keys share slots by their hash. This limits a replica to 2,048 rewrites per second, and a hot key to four. */
#define REWRITE_SLOTS    512u
#define REWRITE_PAUSE_US UINT64_C(250000)

struct rewrites {
    uint64_t next_us[REWRITE_SLOTS];
    uint64_t paid_us; /* The rows that have been asked for use up REWRITE_BYTES_PER_US until then. */
    uint64_t asked;
};

struct acceptor {
    struct acceptor_config config;
    struct tenures tenures;
    struct reservations reservations;
    struct deeds deeds;
    struct floors floors;
    struct rejections rejections;
    struct promises promises;
    struct verdicts verdicts;
    struct held held;
    struct rewrites rewrites;
};

static inline uint32_t limit_of(const struct acceptor *a, uint32_t usual)
{
    return a->config.table_max ? min_u32(a->config.table_max, usual) : usual;
}

/* Whether every replica refuses a request of that time by now. */
static inline bool is_too_old(const struct acceptor *a, const struct acceptor_step *at, uint64_t hlc)
{
    return hlc_is_older(hlc, at->hlc, a->config.row_age_max_ms);
}

#endif
