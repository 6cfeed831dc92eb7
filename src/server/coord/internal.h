/* What the files of the coordinator share. Private to this folder.
 *
 *     coord.c   slots, ids, timers, reachable members, dispatch
 *     place.c   a request's targets under the ring in force, and again under the next; their votes
 *     target.c  one member that a request talks to: its states, reads, writes
 *     plan.c    which members to ask: pure
 *     put.c     puts
 *     get.c     gets
 *     isolation.c  plain gets that meet an undecided row or a lock
 *     excuse.c  how long a large transfer is awaited
 *     lag.c     which replicas are overdue with an answered write
 *     reply.c   what the client is told, and how failures are named
 *     trace.c   the story of an explained request
 *     latency.c how slow a member usually is
 *
 * Everything that happens to a request ends in request_run, which looks at where it stands, sends what has
 * to be sent, answers if it can, and sets its timer. It may be called at any time and any number of times. */
#ifndef COORD_INTERNAL_H
#define COORD_INTERNAL_H

#include "base/assert.h"
#include "base/buf.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/number.h"
#include "server/coord/coord.h"
#include "server/coord/get_window.h"
#include "server/coord/isolation.h"
#include "server/coord/plan.h"
#include "kv_error.h"
#include "model/id.h"

/* The serial of an id: which slot, which attempt of it, and how often the slot was used before, so that what
 * was meant for a former request of the slot is told apart. */
#define SLOT_BITS       14u
#define ATTEMPT_BITS    12u
#define GENERATION_BITS (ID_SERIAL_BITS - SLOT_BITS - ATTEMPT_BITS)
_Static_assert(1u << SLOT_BITS == REQUESTS_MAX, "a slot's index fits its bits");

/* Messages one request may send. Only members that come and go without end bring it there. */
#define ATTEMPTS_MAX ((1u << ATTEMPT_BITS) - POSITIONS_MAX)

/* When less of the outbox is free, what is due waits for the next step: in the worst case every request in
 * flight has something to say at once. The other half is for the rest of the node. */
#define ROOM_MIN (OUT_MAX / 2)

/* Members of the ring, and those of the ring before while requests are placed again. */
#define PEERS_MAX (2 * MEMBERS_MAX)

struct coord_member {
    uint32_t member;
    bool connected;      /* as the node says */
    bool given_up;       /* by the ring in force: it is sent nothing, whatever the node says */
    uint8_t datacenter;  /* Its index in the ring in force. */
    bool missed_write;   /* See coord_take_missed. */
    struct latency read; /* of its answers to reads: writes wait for the disk and would blur it */
    /* The latest read sent only to measure it, 0: none: its answer counts even when the request is over. */
    uint64_t probe_id, probe_us;
    struct liveness liveness;
    uint64_t lags_until_us; /* See lag.h. */
};

static inline bool peer_reachable(const struct coord_member *p)
{
    return p->connected && !p->given_up;
}

enum target_state {
    TARGET_IDLE,    /* nothing is on its way */
    TARGET_SENT,    /* the latest message to it is not answered */
    TARGET_OK,      /* it did what was asked */
    TARGET_REFUSED, /* it will not, for this request */
    TARGET_LOST,    /* the connection broke before it answered: unknown, until it is back */
    TARGET_HELD,    /* it has another ring: asked again when we have its newer one, or it may have ours */
};

/* Which of a member's signs of progress keep the latest message to it from being overdue. */
enum excuse {
    EXCUSE_NONE,
    EXCUSE_ANSWER, /* Only the parts of a large answer. */
    EXCUSE_ANY,
    EXCUSE_AMPLE, /* Any sign, and the request can afford to wait, so the progress may pause for longer. */
};

/* A member that a request may deal with, seen from that request. Hints are sets of holders' positions. */
struct target {
    struct coord_member *peer;
    uint64_t sent_us;        /* the latest message to it: when */
    uint64_t sent_epoch;     /* under which ring */
    struct stamp written;    /* of the row in the latest WRITE */
    struct stamp held;       /* get: what it is known to hold */
    position_set hints_sent; /* the latest WRITE carried */
    position_set hints_kept; /* it acknowledged */
    int32_t status;          /* why it refused */
    uint16_t attempt;        /* of the latest message */
    uint16_t first_attempt;  /* what an earlier one did says nothing any more */
    uint8_t state;           /* enum target_state */
    uint8_t excuse;          /* enum excuse */
    uint8_t verdict;         /* enum put_verdict, on the put that it has acknowledged or shown */
    bool asked;              /* it was ever sent anything */
    bool ok;                 /* put: it acknowledged the row; get: it answered the read */
    bool unsure;             /* what it was sent may have been applied, though it is not ok */
    bool barred;             /* put: it takes no hints; get: no write-back */
    bool writing;            /* the latest message to it is a WRITE */
    bool behind;             /* held: its ring is older than ours */
    bool was_away;           /* get: it answered, and may have missed newer rows */
    bool holds_partition;    /* get: See `holds` in struct msg_read_reply. */
};

enum phase {
    PHASE_FREE,
    PHASE_PUT,        /* not answered */
    PHASE_SETTLE,     /* a put that is answered; homes still need the row or a hint */
    PHASE_READ,       /* not R answers yet, or no proof of absence */
    PHASE_WRITE_BACK, /* the newest row is not on enough members yet */
    PHASE_ROUND,      /* A plain get waits for the proposer to decide its row. */
    PHASE_PRIMARY,    /* A plain get waits for the primary key of the lock that it has met. */
};

/* A request whose data centre stops serving local quorums becomes global, and stays so. */
enum reach {
    REACH_GLOBAL,
    REACH_LOCAL,   /* A local quorum. */
    REACH_RELAYED, /* A put from another data centre. It is local even while this one is being filled. */
};

struct request {
    struct heap_node timer;
    struct list free;    /* in coord.free while PHASE_FREE */
    uint32_t slot;       /* its own place in coord.slots */
    uint32_t generation; /* how often it was used before, GENERATION_BITS */
    uint8_t phase;       /* enum phase */
    uint8_t op;          /* enum op */
    uint8_t flags;       /* enum request_flag */
    uint8_t size;        /* R or W as the client said; 0: a majority */
    struct quorum quorum;
    uint8_t asked_before; /* members asked that a newer ring took off the list */
    uint8_t retries;      /* of those that were behind with the ring */
    bool probing;         /* get: everything was absent so far; the rest of the N is asked */
    bool exploring;       /* get: one more is to be asked, only to measure it */
    bool wants_state;     /* get: the answer is the row as it is stored */
    uint8_t reach;        /* enum reach */
    bool relayed;         /* A local put has been handed to the relay. */
    uint16_t attempts;
    struct endpoint client;
    uint64_t client_id;
    uint64_t arrived_us, deadline_us;
    uint64_t retry_us;  /* when those that were behind are asked again; UINT64_MAX: there are none */
    uint64_t began_hlc; /* on the cluster's clock */
    uint64_t token;
    struct buf key;
    struct row row;        /* put: the row; get: the newest found */
    uint64_t weight_bytes; /* of key and row, as counted in coord.bytes */
    struct get_room room;
    struct isolation isolation;
    uint8_t trace_count;
    struct trace_line *trace; /* TRACE_MAX of them, allocated for the first explained request and kept */
    struct target targets[];  /* POSITIONS_MAX, of them shape.width in use, by position */
};

struct coord {
    struct coord_config config;
    const struct ring *ring;                    /* NULL: none yet */
    struct coord_member peers[PEERS_MAX];       /* member 0: free */
    struct coord_member *by_index[MEMBERS_MAX]; /* of the ring's members */
    struct heap timers;
    struct list free;
    uint32_t slot_count;
    uint32_t in_flight, unanswered;
    uint64_t bytes;
    uint64_t hlc; /* the largest told */
    uint64_t gets_begun;
    uint64_t lags_until_us; /* The latest of all members. */
    bool gets_are_large;    /* The latest row that a get has found was large. */
    struct get_window get_window;
    struct coord_counters counters;
    struct request *slots[REQUESTS_MAX];
};

/* ---- coord.c */

void request_run(struct coord *c, const struct step *t, struct request *r);

/* Sets the timer; a time that is past already is due in the next step. */
void request_wake(struct coord *c, struct request *r, uint64_t at_us);

/* Begins a put that counts as answered. Returns NULL if no slot is free. */
struct request *request_without_client(struct coord *c, const struct step *t, const struct message *m);

/* Frees the slot. */
void request_end(struct coord *c, struct request *r);

/* Replaces r->row, taking over its reference. */
void request_hold(struct coord *c, struct request *r, struct row owned);

static inline bool request_strict(const struct request *r)
{
    return r->flags & REQ_STRICT;
}

static inline bool request_needs_majority(const struct request *r)
{
    return r->reach == REACH_GLOBAL && quorum_is_majority(r->quorum.needed, r->quorum.homes);
}

/* Whether the replicas judge the rows that the request writes. */
static inline bool request_offers(const struct request *r)
{
    return request_needs_majority(r) && (r->flags & (r->op == OP_PUT ? REQ_OFFER : REQ_STRICT));
}

static inline bool request_has_large_row(const struct request *r)
{
    return blob_bytes(r->row.payload).len >= TRANSFER_MIN_BYTES;
}

static inline bool request_awaits_question(const struct request *r)
{
    return r->phase == PHASE_ROUND || r->phase == PHASE_PRIMARY;
}

/* Whether the request is the question of another get about a primary key. */
static inline bool request_reads_primary(const struct request *r)
{
    return !r->client.conn && id_owner(r->client_id) == ID_COORD;
}

static inline uint64_t request_id(const struct request *r, uint32_t attempt)
{
    return id_make(ID_COORD, ((uint64_t)r->generation << ATTEMPT_BITS | attempt) << SLOT_BITS | r->slot);
}

static inline bool request_answered(const struct request *r)
{
    return r->phase == PHASE_SETTLE || r->phase == PHASE_FREE;
}

/* ---- place.c */

/* The reach of a client's request. */
enum reach request_reach(const struct coord *c, const struct msg_request *q);

/* For each holder, the fallbacks in its own data centre. Returns NULL if the request has only one data centre. */
const position_set *request_neighbours(const struct coord *c, const struct request *r,
                                       position_set out[POSITIONS_MAX]);

/* The targets of a new request. */
void request_place(struct coord *c, struct request *r);

/* The same under a newer ring. `one_change`: no ring of another change was in force between the two. */
void request_place_again(struct coord *c, struct request *r, bool one_change);

uint32_t request_position(const struct request *r, uint32_t member); /* PLAN_NONE: not there */

/* The members that did what was asked. */
position_set request_ok(const struct request *r);

/* The states of the targets, in the form that ring/quorum.h counts. */
struct votes request_votes(const struct request *r, uint64_t now_us);
struct verdict_votes request_verdicts(const struct request *r);

/* Distinct members that were sent anything. */
uint32_t request_asked(const struct request *r);

/* Pings the members whose answers are overdue. Returns when to look at them again; UINT64_MAX: there are none. */
uint64_t request_watch_overdue(struct coord *c, const struct step *t, const struct request *r);

/* Whether a first answer is on its way from a member that has not been silent for too long. */
bool request_expects(const struct request *r, uint64_t now_us);

/* ---- target.c */

/* Moves along the table of allowed transitions. */
void target_move(struct target *g, enum target_state to);

/* Whether it can be sent to now. */
bool target_open(const struct request *r, const struct target *g);

/* When it will have been silent for `patience_us`, and the progress that excuses it will have stalled. */
static inline uint64_t target_silent_us(const struct target *g, uint64_t patience_us)
{
    const struct liveness *l = &g->peer->liveness;
    if (g->excuse == EXCUSE_NONE)
        return g->sent_us + patience_us;
    uint64_t sign_us = g->excuse == EXCUSE_ANSWER ? l->progress.answer_us : l->progress.any_us;
    uint64_t grace_us = sign_us > g->sent_us && g->excuse == EXCUSE_AMPLE ? LIVENESS_PING_US : 0;
    return max_u64(g->sent_us + max_u64(patience_us, TRANSFER_QUIET_US),
                   transfer_stalls_us(g->sent_us, sign_us, l->round_trip_us) + grace_us);
}

static inline bool target_silent(const struct target *g, uint64_t now_us, uint64_t patience_us)
{
    return g->state == TARGET_SENT && now_us >= target_silent_us(g, patience_us);
}

static inline uint64_t target_overdue_us(const struct target *g)
{
    return target_silent_us(g, liveness_patience_us(&g->peer->liveness));
}

static inline bool target_overdue(const struct target *g, uint64_t now_us)
{
    return g->state == TARGET_SENT && now_us >= target_overdue_us(g);
}

void target_read(struct coord *c, const struct step *t, struct request *r, uint32_t position, bool hedge);

/* Sends r->row; `hints` are the holders whose hints go with it. */
void target_write(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                  position_set hints, enum trace_kind why);

/* It will not do what it was asked in its latest message. */
void target_refused(const struct request *r, struct target *g, int status);

/* It has another ring than we had: `epoch` is its. */
void target_wrong_ring(const struct coord *c, const struct step *t, struct request *r, struct target *g,
                       uint64_t epoch);

/* It did what it was asked, in its latest message or in a former one. */
void target_done(struct target *g, bool latest);

/* The connection to it broke, or is there again. Whether that changes anything for the request. */
bool target_lost(struct target *g);
bool target_back(struct target *g);

/* ---- excuse.c */

/* Decides whose progress a request waits for. */
void put_excuse(const struct coord *c, struct request *r, uint64_t now_us);
void get_excuse(struct coord *c, struct request *r, uint64_t now_us);

/* ---- put.c, get.c */

void put_run(struct coord *c, const struct step *t, struct request *r);
void put_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                  uint32_t attempt, const struct message *m);
void put_note_missed(struct request *r); /* backfill.c: the put is about to end. */
void get_run(struct coord *c, const struct step *t, struct request *r);
void get_answered(struct coord *c, const struct step *t, struct request *r, uint32_t position,
                  uint32_t attempt, const struct message *m);

/* These end a get, with r->row or with an error. */
void get_answer(struct coord *c, const struct step *t, struct request *r);
void get_fail(struct coord *c, const struct step *t, struct request *r, int status);

/* ---- reply.c */

/* Tells the client. The caller moves the request to its next phase or ends it. `owned` is the row of the
 * answer. */
struct msg_response *request_reply(struct coord *c, const struct step *t, struct request *r, int status,
                                   bool proven, struct row owned);

/* Refuses a request that has no slot. */
void reply_refusal(struct coord *c, struct outbox *out, struct endpoint client, const struct message *m,
                   int status);

/* The name of a failure when `needed` cannot be reached any more, or not in time. */
int request_failure(const struct request *r);

/* ---- trace.c */

void trace(struct request *r, const struct step *t, enum trace_kind kind, uint32_t member, uint32_t other,
           int status, struct stamp stamp);
void trace_unreachable(struct request *r, const struct step *t);

#endif
