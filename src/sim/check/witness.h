/* Sees every row that any store takes, and every dead one that a purge takes away. What must never be,
 * whatever became of it afterwards and whether or not a client happened to look:
 *
 *     risen   a row that is older than one of its key that was purged: a purge is for when there is none left
 *             any more, and none on its way (server/repair/purge.h)
 *     twin    two rows of one put: however often it is tried, its stamp stays what it was. Updates get a new
 *             one with each round
 *     dropped a payload that was dropped too early, or whose tombstone does not stand for it (model/garbage/expired.h)
 *     undone  a merge that hides a put behind an older version, as a lock could */
#ifndef SIM_WITNESS_H
#define SIM_WITNESS_H

#include "base/buf.h"
#include "sim/check/dots.h"
#include "sim/world/table.h"

struct undone_put {
    struct buf key; /* Empty if no put was undone. */
    struct stamp put, kept;
    uint32_t node;
    uint64_t at_us;
};

struct witness {
    bool unique;          /* every value is put once */
    struct table purged;  /* by key: the newest stamp that was */
    struct table risen;   /* by key: the first row that came later and is older */
    struct table stamped; /* by value: its first row's stamp */
    struct table twins;   /* by key: the second stamp of a value */
    struct table lost;    /* The keys of witness_lost. */
    struct dots dots;
    struct undone_put undone; /* The first one. */
    struct bad_drop {
        const char *why; /* NULL if there was none. */
        uint32_t node;
    } bad_drop; /* Likewise. */
};

void witness_deinit(struct witness *w);

void witness_written(struct witness *w, struct bytes key, const struct row *row);
void witness_merged(struct witness *w, struct bytes key, const struct row *input, const struct row *merged,
                    uint32_t node, uint64_t now_us);
void witness_purged(struct witness *w, struct bytes key, struct stamp stamp);
void witness_expired(struct witness *w, uint32_t node, const struct row *row, const struct row *tombstone,
                     uint64_t by_hlc);
void witness_bad_drop(struct witness *w, uint32_t node, const char *why);

/* The key has lost more than the guarantees cover, possibly a tombstone. From now on an older row of it may return. */
void witness_lost(struct witness *w, struct bytes key);

/* Whether a row of this key as old as `stamp` may have been purged. */
bool witness_may_be_purged(const struct witness *w, struct bytes key, struct stamp stamp);

#endif
