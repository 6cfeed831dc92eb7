/* A key whose updates are being made: what update.c, update_reply.c and recall.c share. Private to this folder. */
#ifndef COORD_CONTEST_H
#define COORD_CONTEST_H

#include "base/buf.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/prng.h"
#include "coord/modify.h"
#include "coord/stragglers.h"
#include "coord/streak.h"
#include "coord/update.h"

#define TRIES_MAX 32u

enum phase { PHASE_FREE, PHASE_PAUSE, PHASE_PREPARE, PHASE_DECIDE };

struct asker {
    struct list link;
    struct endpoint from;
    uint64_t id;
    uint64_t arrived_us, deadline_us;
    struct modify change;
    uint64_t weight_bytes;
    /* recall.c */
    struct stamp stamp;  /* its client's: what tells it from all others */
    bool again;          /* it may have been made before, by this node or another */
    bool recalled;       /* it was: `change` has its answer */
    uint32_t asked;      /* the round in which homes were asked for it */
    struct deed found;   /* what they said, */
    struct stamp of_row; /* ... of this row */
};

/* One slot of the key's partition: `other` is 0 unless the slot moves. */
struct seat {
    uint32_t home, other;
    bool home_ok, other_ok, refused;
    bool denied; /* it will never accept this row */
    bool full;   /* it has no room for one */
    struct stamp held;
};

struct contest {
    struct heap_node timer;
    uint32_t slot, serial;
    enum phase phase;
    struct buf key;
    uint64_t token, epoch;
    struct list waiting, batch; /* the batch has been applied to `base` */
    uint32_t count;             /* of both */
    struct list gone; /* of the batch, answered since their time was up: the result has them all the same */
    bool repeats;     /* one of them comes again */
    struct seat seats[REPLICAS_MAX];
    uint32_t seat_count, needed;
    struct stamp ballot;
    uint64_t sent_us;              /* when the round at hand was sent */
    uint64_t round_trip_us;        /* to the farthest home of its seats */
    struct row newest;             /* of the round at hand */
    struct row result;             /* what the batch makes of its base */
    uint32_t changes;              /* of the batch */
    struct stamp base;             /* what the batch was applied to; */
    bool base_put;                 /* ... it is of no update */
    struct stamp tried[TRIES_MAX]; /* stamps under which the result was sent */
    uint32_t tried_count, failures;
    bool maybe;    /* one of them may have been accepted; */
    bool before;   /* ... before the latest */
    bool lag;      /* enough have promised */
    bool goes_on;  /* the round is one alone */
    bool restores; /* the newest row was sent as it is */
};

struct updates {
    struct coord *coord;
    const struct ring *ring;
    struct prng prng;
    uint64_t origin, last_hlc;
    uint32_t value_max_bytes;
    bool recalls; /* every member does, */
    bool forgets; /* ... or one is known not to */
    bool (*is_last)(void *node, uint64_t token, struct stamp row);
    void (*rival_met)(void *node, uint64_t token, uint64_t round_trip_us);
    void *node;
    struct streaks streaks;
    struct stragglers stragglers;
    struct heap timers;
    struct contest *contests[CONTESTS_MAX];
    uint32_t slot_count, active;
    uint64_t bytes; /* that requests keep alive */
    struct update_counters counters;
};

/* ---- contest.c */

void asker_free(struct asker *a);
void contest_clear(struct contest *c);
void contest_forget_gone(struct contest *c);                     /* there is another result */
bool contest_tried(const struct contest *c, struct stamp stamp); /* it is of a row that was sent */

/* The batch surely did nothing: it waits again, before all others. */
void contest_take_back(struct contest *c);

/* ---- seats.c */

/* The homes that are read, and beside them the other ones of slots that move. False: too few can be
 * reached. */
bool seats_take(struct updates *u, struct contest *c);

/* Whether a majority has answered or may still answer. A new round would only wait for the same homes again. */
bool seats_awaited(struct updates *u, const struct step *at, const struct contest *c);

/* A home that refuses has promised a rival more; a new round can win that home back. */
bool seats_contested(const struct updates *u, const struct contest *c);

/* ---- update_reply.c: what clients are told */

void update_fail_all(struct updates *u, const struct step *at, struct contest *c, struct list *askers,
                     int status);

/* The batch is decided, or has changed nothing. */
void update_answer_batch(struct updates *u, const struct step *at, struct contest *c, struct stamp stamp);

/* What became of it cannot be known, and asking again does not help; of a first copy that is late, that it is not made. */
void update_lose_track(struct updates *u, const struct step *at, struct contest *c, struct asker *a);

/* Those whose time is up. */
void update_expire(struct updates *u, const struct step *at, struct contest *c);

/* ---- recall.c: requests that come again, or late */

enum recall {
    RECALL_MAKE, /* it is not in the newest row */
    RECALL_DONE, /* it is: `change` has its answer */
    RECALL_WAIT, /* homes have to be asked first, in the next round */
    RECALL_LOST, /* it cannot be known */
};

/* For PREPARE: the requests that homes are asked for. Their count. */
uint32_t recall_ask(struct contest *c, struct arena *arena, const struct deed **out);
void recall_heard(struct contest *c, const struct msg_read_reply *r);

/* Of one that waits. `all_recall`: no member is known not to. */
enum recall recall_judge(const struct contest *c, struct asker *a, bool all_recall);

/* For DECIDE: the requests that are in the result. */
uint32_t recall_tell(const struct contest *c, struct arena *arena, const struct deed **out);

#endif
