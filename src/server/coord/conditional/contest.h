/* A key whose updates are being made: what update.c and its helpers share. Private to this folder. */
#ifndef COORD_CONTEST_H
#define COORD_CONTEST_H

#include "base/buf.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/prng.h"
#include "server/coord/conditional/modify.h"
#include "server/coord/conditional/prepared.h"
#include "server/coord/conditional/resolver.h"
#include "server/coord/conditional/stragglers.h"
#include "server/coord/conditional/streak.h"
#include "server/coord/conditional/update.h"
#include "model/guarded.h"

#define TRIES_MAX 32u

/* Requests that end a lock may exceed CONTESTS_MAX and CONTEST_MAX, since waiters could otherwise keep them out. */
#define CONTEST_SLOTS       2048u
#define CONTEST_RESERVE_MAX 256u

enum phase {
    PHASE_FREE,
    PHASE_PARKED, /* Every request waits for a lock (waiters.c). */
    PHASE_PAUSE,
    PHASE_PREPARE,
    PHASE_LINGER, /* A majority has promised, and the remaining replies may still save a write or tell an outcome. */
    PHASE_DECIDE,
};

/* How the batch was last sent to the acceptors. */
enum accept_kind {
    ACCEPT_NONE,
    ACCEPT_PREPARED,
    ACCEPT_FINAL,  /* After a prepare. It ends the reservation of the key, and with it the streak. */
    ACCEPT_SINGLE, /* Without a prepare (streak.h). */
};

/* A request that has left WAIT_NEVER is counted in `waiting_by_conn`. */
enum lock_wait {
    WAIT_NEVER,
    WAIT_BLOCKED, /* The latest batch left the key locked against this request. */
    WAIT_RESUMED,
};

/* What the coordinator knows about earlier attempts of a request. */
enum history {
    HISTORY_UNKNOWN,
    HISTORY_UNAPPLIED, /* The request is not part of the row `unapplied_in`. */
    HISTORY_APPLIED,   /* `change` has the answer that the replicas recalled. */
};

struct asker {
    struct list link;
    struct endpoint from;
    uint64_t id;
    uint64_t arrived_us, deadline_us;
    struct modify change;
    uint64_t weight_bytes;
    bool omits_value;
    bool patient; /* REQ_PATIENT */
    enum lock_wait wait;
    /* recall.c */
    struct stamp stamp; /* its client's: what tells it from all others */
    bool again;         /* it may have been made before, by this node or another */
    enum history history;
    uint32_t asked;      /* the round in which homes were asked for it */
    struct deed found;   /* what they said, */
    struct stamp of_row; /* ... of this row */
    position_set unread; /* The acceptors of that round that have answered with DEED_UNREAD. */
    bool resized;        /* One of them has added DEED_RESIZED. */
    uint64_t least_hlc;  /* A repetition may only be applied under a ballot from this time on. */
    struct stamp unapplied_in;
    uint64_t first_ballot_hlc; /* See struct deed. It is 0 if the client has repeated the request. */
};

/* The acceptors of a round, by their positions in its quorum. A slot that moves needs both of its nodes for a promise too,
 * so its new replica knows every promise that streaming has not passed on. */
struct seats {
    struct quorum quorum;
    uint32_t members[POSITIONS_MAX];
    position_set asked, yes;
    position_set failed; /* These are unreachable or have refused, but may have the row all the same. */
    position_set denied; /* These failed acceptors will never accept the row. */
    position_set full;
    position_set rejecting; /* These acceptors do not vouch for the row that they hold. */
    struct stamp held[REPLICAS_MAX];
};

/* The lock that requests last had to wait for. */
struct blocker {
    struct stamp id;
    uint64_t seen_us;
    bool stuck; /* The resolver has failed to remove it. */
};

/* The row that the batch was applied to. */
struct basis {
    struct stamp stamp;
    struct stamp ballot;   /* See contest_ballot_of. */
    struct stamp absorbed; /* The put that takes effect with the batch, or zero. */
    bool put;              /* No round has made the row. */
};

struct contest {
    struct heap_node timer;
    struct contest *next; /* In its bucket of `by_token`, or among the free contests. */
    uint32_t slot, serial;
    enum phase phase;
    struct buf key;
    uint64_t token, epoch;
    struct list waiting, batch; /* the batch has been applied to `base` */
    uint32_t count;             /* of both */
    struct list gone; /* of the batch, answered since their time was up: the result has them all the same */
    bool repeats;     /* one of them comes again */
    struct seats seats;
    struct stamp ballot;
    uint64_t sent_us; /* when the round at hand was sent */
    uint64_t
        asked_hlc; /* The time of the prepare. A rival may have renewed a value that has expired since. */
    uint64_t round_trip_us; /* to the farthest home of its seats */
    struct row newest;      /* of the round at hand */
    struct row result;      /* what the batch makes of its base */
    uint32_t changes;       /* of the batch, to the visible row */
    bool writes;            /* The result differs from the newest row. */
    struct basis base;
    struct stamp tried[TRIES_MAX]; /* stamps under which the result was sent */
    uint32_t tried_count, failures;
    uint32_t
        open_accepts; /* The attempts that an acceptor may have taken. With none, the batch has had no effect. */
    enum accept_kind accept;
    struct blocker blocker;
    uint64_t poll_us; /* When a parked contest reads the key again; 0 if that is not set yet. */
};

struct updates {
    struct coord *coord;
    const struct ring *ring;
    uint64_t ring_set_us;
    uint32_t self;
    struct prng prng;
    uint64_t origin, last_hlc;
    uint32_t value_max_bytes;
    uint32_t contests_max;
    bool (*is_last)(void *node, uint64_t token, struct stamp row);
    void *node;
    uint64_t isolated_until_us; /* A round has just failed because a majority was down (seats.c). */
    struct streaks streaks;
    struct stragglers stragglers;
    struct resolver resolver;
    struct map waiting_by_conn; /* The number of requests that wait for locks, as a uint32_t. */
    struct heap timers;
    struct contest *contests[CONTEST_SLOTS];
    struct contest *by_token[CONTEST_SLOTS];
    struct contest *free;
    uint32_t slot_count, active;
    uint64_t bytes; /* that requests keep alive */
    struct update_counters counters;
};

/* The stamp under which the deduplication tables know a row. */
static inline struct stamp contest_ballot_of(const struct row *row)
{
    return row_ballot(row_view_of(row));
}

/* ---- contest.c */

struct contest *contest_find(const struct updates *u, uint64_t token, struct bytes key);
struct contest *contest_begin(struct updates *u, uint64_t token,
                              struct bytes key); /* NULL: no slot or no memory */
void contest_end(struct updates *u, struct contest *c);
void contest_wake(struct updates *u, struct contest *c, uint64_t at_us);

/* Takes a request out of the contest. The caller owns it afterwards. */
void contest_remove(struct updates *u, struct contest *c, struct asker *a);

void asker_free(struct asker *a);
void contest_clear(struct contest *c);
void contest_forget_gone(struct contest *c);                     /* there is another result */
bool contest_tried(const struct contest *c, struct stamp stamp); /* it is of a row that was sent */

/* The batch surely did nothing: it waits again, before all others. */
void contest_take_back(struct contest *c);

/* ---- contest_batch.c */

/* Applies the requests that can proceed to `newest`, moves them to `batch`, and sets `result`. */
void contest_apply(struct updates *u, const struct step *at, struct contest *c);

/* After a prepare. A batch that may have been accepted is proposed again as it is, unless another row has come between. */
void contest_renew_batch(struct updates *u, const struct step *at, struct contest *c);

/* Wraps `result` if its value has a version already, which the new ballot would replace. Fails like row_rewrap. */
int contest_keep_version(struct contest *c);

/* ---- waiters.c */

/* Queues a request behind all that began earlier. A LOCK began with its transaction, any other request on arrival. */
void waiters_enqueue(struct contest *c, struct asker *a);

/* Handles a request that `lock` blocks: it waits, or is refused and freed. An overdue lock goes to the resolver. */
void waiter_block(struct updates *u, const struct step *at, struct contest *c, struct asker *a,
                  const struct lock *lock);

/* Refuses and frees a blocked request whose deadline is near. Returns whether it did. */
bool waiter_expire(struct updates *u, const struct step *at, struct contest *c, struct asker *a);

void waiter_uncount(struct updates *u, struct asker *a);
void waiters_deinit(struct updates *u);

void waiters_unblock(struct contest *c);
bool waiters_all_blocked(const struct contest *c);
void waiters_park(struct updates *u, const struct step *at, struct contest *c);

/* Turns away the waiting LOCKs of a client that seems dead. Each would otherwise block the key for a grace period. */
void waiters_dismiss_client(struct updates *u, const struct step *at, struct contest *c, uint64_t origin);

/* ---- seats.c */

void seats_hear_promise(struct contest *c, uint32_t member, const struct msg_read_reply *r);
void seats_hear_ack(struct contest *c, uint32_t member, int status);
struct prepared seats_summarize(const struct updates *u, const struct contest *c, position_set awaited);

/* Begins a phase of the round, in which all of its acceptors are pending. */
void seats_begin(struct seats *s);

/* An acceptor is no longer pending once the other end of its moving slot has failed. */
struct votes seats_votes(const struct seats *s);

/* The homes that are read, and beside them the other ones of slots that move. False: too few can be
 * reached. */
bool seats_take(struct updates *u, struct contest *c);

/* Whether a majority has answered or may still answer. A new round would only wait for the same homes again. */
bool seats_awaited(struct updates *u, const struct step *at, const struct contest *c);

/* The slots whose replica seems alive, but has not agreed. */
position_set seats_missing(struct updates *u, const struct step *at, const struct contest *c);

/* How long a round waits for replicas that are alive. */
uint64_t seats_round_limit_us(const struct contest *c);

/* Whether the round can be won with the acceptors that make progress with large transfers. It then outlasts its limit. */
bool seats_are_transferring(const struct updates *u, const struct step *at, const struct contest *c);

/* How long the round that is being sent waits before its answers are overdue. */
uint64_t seats_patience_us(const struct updates *u, const struct step *at, const struct contest *c);

/* Notes that a round has failed because a majority is down. */
void seats_note_isolation(struct updates *u, const struct step *at);

/* A home that refuses has promised a rival more; a new round can win that home back. */
bool seats_contested(const struct updates *u, const struct contest *c);

/* ---- update_reply.c: what clients are told */

/* Turns away the reads of the batch, whose round goes on for its writes. */
void update_turn_reads_away(struct updates *u, const struct step *at, struct contest *c, int status);

/* Answers a request without a row, and frees it. After update_turn_away, the client does not take the status for a result. */
void update_refuse(struct updates *u, const struct step *at, struct contest *c, struct asker *a, int status);
void update_turn_away(struct updates *u, const struct step *at, struct contest *c, struct asker *a,
                      int status);

/* Ends the wait of a patient request, and invites its client to send it again. */
void update_invite_back(struct updates *u, const struct step *at, struct contest *c, struct asker *a);

void update_fail_all(struct updates *u, const struct step *at, struct contest *c, struct list *askers,
                     int status);

/* Answers the batch's requests with UPDATE_READ_STORED, which take effect after all its writes. */
void update_answer_stored_reads(struct updates *u, const struct step *at, struct contest *c,
                                const struct row *decided);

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
void recall_heard(struct contest *c, const struct msg_read_reply *r, struct stamp ballot, uint32_t seat);

/* Whether the acceptors that have answered cannot tell what became of some put or repeated request. */
bool recall_is_open(const struct contest *c);

enum withdrawal {
    WITHDRAWAL_SETTLED, /* No put depends on a replica that can still withdraw it. */
    WITHDRAWAL_PENDING, /* A put depends on replies to this prepare that are still expected. */
    WITHDRAWAL_REFUSED, /* A put depends on a replica that has refused this prepare. */
};

/* A majority of promises decides a round, but a replaced put may need the withdrawals of the other replicas. */
enum withdrawal recall_withdrawal(struct updates *u, const struct step *at, const struct contest *c);

/* Whether the batch has a request whose answer the acceptors have recalled. */
bool recall_has_answered(const struct contest *c);

/* Of one that waits. */
enum recall recall_judge(const struct contest *c, struct asker *a, const struct modify_base *base);

/* A request that waits for a lock grows old, and the replicas could no longer vouch for it. So the coordinator notes that
 * the request is not in the newest row, and carries that fact over to each row that it decides from there. */
void recall_note_unapplied(const struct contest *c, struct asker *a);
void recall_carry_over(struct contest *c, struct stamp decided);

/* For DECIDE: the requests that are in the result. Returns KV_E_NO_MEMORY, and the accept must not be sent then. */
int recall_tell(const struct contest *c, struct arena *arena, struct msg_write *accept);

/* Returns true, and pauses the contest, if no round may begin because the node has slept (contest_sleep.c). */
bool contest_awaits_time(struct updates *u, const struct step *at, struct contest *c);

#endif
