/* One round for an update, where this node had the key's last one.
 *
 * A home that has promised or accepted a stamp accepts nothing below it, and between that stamp and the next one
 * (streak_next) no other node has any. So the answer to the last round is the promise for the next one, too, and PREPARE
 * is left out: what the row is made from is known here. If another node has come between, a majority of the homes has
 * promised or accepted more, and refuses; then a pair of rounds follows, as after any other that failed.
 *
 * A node asks its own home first whether anything has happened to the key since (server/acceptor/acceptor.h): after a put, for
 * instance, it begins with a pair of rounds at once.
 *
 * All rows of a streak have the time of its first one, and puts that came between would win over them: so a write that
 * is much later than that time prepares again (contest_batch.c), and a streak ends after DEED_SPAN_HLC. Private to this folder. */
#ifndef COORD_STREAK_H
#define COORD_STREAK_H

#include "base/buf.h"
#include "base/list.h"
#include "model/row.h"

#define STREAKS_MAX      4096u      /* keys */
#define STREAK_MAX_BYTES (1u << 20) /* a value */
#define STREAKS_BYTES    (16u << 20)

/* The rows of a streak have origins that grow in steps; those within a step are of answers (modify.h). Another node's
 * would have to be the same but for its last bits. */
#define STREAK_STEP 4096u
static inline struct stamp streak_next(struct stamp s)
{
    return (struct stamp){s.hlc, s.origin + STREAK_STEP};
}

struct streak {
    struct list by_age; /* linked: it can go on */
    struct buf key;
    uint64_t epoch;      /* of the ring */
    struct stamp ballot; /* that a majority has promised or accepted; */
    struct row row;      /* ... the newest then */
};

struct streaks {
    struct streak *all; /* by token; NULL: there was none yet */
    struct list by_age;
    uint64_t bytes;
};

/* Takes a reference of the row. */
void streak_keep(struct streaks *all, uint64_t token, struct bytes key, uint64_t epoch, struct stamp ballot,
                 const struct row *row);

/* The row is the caller's, and the streak not kept any more. `ballot` is zero: there is none that can go on. */
struct row streak_take(struct streaks *all, uint64_t token, struct bytes key, uint64_t epoch, uint64_t hlc,
                       struct stamp *ballot);

/* Drops all streaks. The table can be used again. */
void streaks_deinit(struct streaks *all);

#endif
