/* Inside anti-entropy: what its files share.
 *
 *     entropy.c          create, ring, peers; dispatch; what other parts ask
 *     entropy_round.c    which slice is next, and its hashes
 *     entropy_session.c  comparing with one peer, begun here: which leaves differ
 *     entropy_rows.c     ... and which rows; they are exchanged
 *     entropy_serve.c    peers' questions
 *     takeover.c         which partitions are taken over next, from which members
 *     entropy_missed.c   what an operator's order could not compare
 *     entropy_audit.c    a pass whose outcome health waits for
 *     entropy_links.c    which pairs compare across data centres
 *     span.c             the run of rows that is compared at a time
 *     merkle.c           roots, and which leaves and rows differ
 *     digest.c           digests of single rows */
#ifndef REPAIR_ENTROPY_INTERNAL_H
#define REPAIR_ENTROPY_INTERNAL_H

#include "base/map.h"
#include "base/rate.h"
#include "server/repair/digest.h"
#include "server/repair/entropy.h"
#include "server/repair/parcel.h"
#include "server/repair/span.h"
#include "server/repair/takeover.h"

/* An id is a serial and the slot that it belongs to. Serials are never used again, so what is late is
 * noticed; they begin at random, so that salts differ after a restart. */
#define SESSIONS_ALL  (ENTROPY_SESSIONS + TAKEOVER_SESSIONS) /* those that take over are behind the others */
#define SLOT_BITS     6u
#define SLOT_SLICE    0u
#define SLOT_SESSIONS 1u
#define SLOT_SERVES   (SLOT_SESSIONS + SESSIONS_ALL)
#define SLOTS         (SLOT_SERVES + ENTROPY_SERVES)
_Static_assert(SLOTS <= 1u << SLOT_BITS, "a slot fits its bits");

struct partner {
    uint32_t id;
    bool reachable;
    uint8_t giving;    /* sessions that take over from it */
    uint64_t given_us; /* it is not asked by more of them before */
    bool at_once;      /* in the pass that is under way out of turn */
    bool timed_out;    /* The peer is skipped until the pass ends, or each slice would wait for it. */
    uint64_t due_us;   /* all that is shared is to be compared from then on; UINT64_MAX: in its turn */
    uint64_t todo;     /* trees of the slice that are to be compared with it: a bit for each */
    uint32_t tries;    /* of this slice */
    uint64_t retry_us; /* not before */
};

/* ---- the slice at hand (entropy_round.c) ---- */

struct tree {
    uint32_t partition;
    bool rehash;   /* from all rows */
    uint8_t owed;  /* As in struct partition_state. A missed comparison with them is reported. */
    uint8_t again; /* The enum again for which the partition is in this slice. */
    bool spreads;  /* As in struct partition_state. */
    uint32_t pairs[REPLICAS_MAX]; /* peers to compare with, one after the other */
    uint32_t pair_count, pair_at;
    bool known;
    uint64_t root;
    uint64_t leaves[TREE_LEAVES];
};

enum slice_state { SLICE_NONE, SLICE_HASHING, SLICE_COMPARING };

enum slice_kind {
    SLICE_OF_ROUND,
    SLICE_OF_PASS,  /* out of turn */
    SLICE_OF_LINKS, /* The second half of a pass: the partitions that this node compares as a delegate. */
    SLICE_OF_CROSSCHECK, /* The end of an operator's order: all replicas in other data centres. */
    SLICE_AGAIN,         /* partitions that were engaged when their turn was */
};

struct slice {
    uint8_t state; /* enum slice_state */
    uint8_t kind;  /* enum slice_kind */
    uint64_t op;   /* the tree that is asked for */
    uint32_t at;   /* which */
    uint32_t count;
    uint64_t began_us;
    struct tree trees[ENTROPY_SLICE_MAX]; /* in order of partition */
};

struct round {
    uint64_t number; /* where scrubbing is */
    uint32_t next;   /* slice */
    uint64_t began_us;
    uint64_t due_us; /* of the next slice; UINT64_MAX: no rounds */
    bool late;       /* The next slice was already due when the last one ended. */
};

/* Out of turn: with peers that are back, or for an operator. */
struct pass {
    bool active;
    bool repair;   /* everything, with all peers, hashed anew */
    bool catch_up; /* everything, with one home each */
    uint32_t next;
    uint32_t next_linked; /* The partition with which the next SLICE_OF_LINKS begins. */
    uint64_t due_us;
};

/* ---- partitions ----
 *
 * Two homes that repair the same partition of a third at the same time would send it everything twice. So
 * where a partition differs it is engaged: with the peer that this node has a session with about it, or the
 * one it has told the leaves to, for ENTROPY_ENGAGED_US after the last question. Others are answered `held`
 * and ask again later. */

/* Why a partition is compared again. Each reason involves the replicas of the previous one, and more. */
enum again { AGAIN_NO, AGAIN_FOR_ORDER, AGAIN_IN_ROUND };

struct partition_state {
    uint8_t held;   /* by purging: how often */
    bool stands_in; /* a whole copy of a partition that this node is no home of */
    uint8_t again;  /* enum again */
    bool spreads;   /* The next comparison is with all partners, and not only with those later in the list. */
    /* The replicas that an operator's order has yet to compare, as bits of their positions. If an order asked all
     * replicas again, concurrent orders could keep each other's partitions engaged forever. */
    uint8_t owed;
    uint32_t
        next_member; /* Of those that the engagement has turned away, the one whose turn is next; 0: none. */
    uint32_t engaged_with;
    uint64_t engaged_until_us;
    uint64_t again_us;
};

/* ---- a session (entropy_session.c) ----
 *
 *     ROOTS -> DIGESTS -> COMPARE -> WRITE -> PUSH -> MERGE -> PUSH -> FETCH -> FETCH_WRITE -> FETCH
 *                 ^          \-----------------^-------------------------^                       |
 *                 \------------------------------------------------------------------------------/
 *
 * The upper way is for nothing to ask, nothing to send. Each state first does what it is for, when the rate
 * allows it, and then waits for its answer. One that takes over sends no rows. Unless many are here it needs no
 * hashes:
 *
 *     TREES -> ROOTS -> DIGESTS -> COMPARE -> WRITE -> DIGESTS
 *       ^                  |  ^                          |
 *       \-----(many)-------/  \--------------------------/ */
enum session_state {
    SESSION_NONE,
    SESSION_TREES,   /* our hashes */
    SESSION_ROOTS,   /* which partitions differ, and in which leaves? */
    SESSION_DIGESTS, /* our own rows of the leaves where both have some; as many as fit one question */
    SESSION_COMPARE, /* what has the peer that we have not, and what should it get? */
    SESSION_WRITE,   /* rows that came become durable */
    SESSION_PUSH,    /* rows that the peer misses are read, */
    SESSION_MERGE,   /* and sent */
    SESSION_FETCH,   /* rows that are newer there */
    SESSION_FETCH_WRITE,
};

/* A row of ours in a leaf where both have some. */
enum fate { FATE_NONE, FATE_PUSH, FATE_FETCH, FATE_BOTH = FATE_PUSH | FATE_FETCH };

struct own_row {
    uint64_t token;
    struct stamp stamp;
    uint8_t kind;  /* enum row_kind */
    uint8_t flags; /* enum row_flag */
    uint8_t fate;  /* enum fate */
};

struct session {
    uint8_t state;     /* enum session_state */
    bool wanted;       /* by takeover.c: it has a list of its own; else it is of the slice */
    bool takes;        /* one way, and every row; not one that mends: see takeover.h */
    bool hashed;       /* ... after the trees were compared */
    bool frugal;       /* As in struct takeover. */
    bool waits;        /* for the answer to `op`; else it is to go on, from `at_us` on */
    uint32_t member;   /* of the peer */
    uint64_t op;       /* of the question or storage operation that is under way */
    uint64_t at_us;    /* UINT64_MAX: no time limit */
    struct tree *list; /* what is compared: the slice's, or its own, */
    uint64_t trees;    /* and bits of those that are not known to be equal */
    /* Of each tree, the leaves that differ: only the peer has rows, both have, only we have. */
    uint64_t pull[ENTROPY_SLICE_MAX], both[ENTROPY_SLICE_MAX], push[ENTROPY_SLICE_MAX];
    /* The range that is compared: behind `from`, up to `upto`; the peer has answered up to `next`. */
    struct place from, upto, next;
    bool partly;         /* ... which is not all of it */
    struct own_row *own; /* of the range, in token order; COMPARE_DIGESTS_MAX fit */
    uint32_t own_count;
    struct span span; /* being read */
    uint64_t until_hlc;
    struct parcel parcel; /* what of it goes to the peer */
};

/* ---- an answer (entropy_serve.c) ---- */

/* SERVE_PAUSED: the rows of a MERGE are written, and the reply waits so that the sender slows down. */
enum serve_state { SERVE_NONE, SERVE_ROOTS, SERVE_COMPARE, SERVE_MERGE, SERVE_PAUSED };

struct serve {
    uint8_t state; /* enum serve_state */
    struct endpoint to;
    uint32_t member;
    uint64_t id; /* of the question */
    uint64_t op;
    struct span span;     /* COMPARE: what is left to be read */
    uint32_t first, last; /* MERGE: partitions of its rows */
    uint64_t reply_us;    /* SERVE_PAUSED: when MERGED is sent. */
    /* ROOTS */
    bool lacks; /* see entropy_question */
    uint32_t count, at;
    struct partition_root roots[COMPARE_PARTITIONS_MAX];
    uint32_t differ;
    struct partition_leaves leaves[COMPARE_PARTITIONS_MAX]; /* hashes point into `hashes` */
    struct buf hashes;
    /* COMPARE */
    bool fetch;
    uint64_t until_hlc;
    struct digest_set set;
    struct parcel parcel;
    struct compare_conflict *conflicts; /* as many as there are digests */
    uint32_t conflict_count;
    uint64_t looked_bytes;
    bool gives; /* to one that takes over */
    uint32_t limit_bytes;
};

/* ---- what is taken over (takeover.c) ---- */

struct want {
    struct takeover what; /* urgency 0: it is not wanted */
    uint8_t read;         /* a bit for each source that was read to its end, */
    uint8_t failed;       /* or could not give it */
    uint8_t session;      /* index of the one that reads it; 0: none */
    uint64_t at_us;       /* not before; while it is read: it has to be read again */
    bool whole;           /* and this was not told yet */
};

struct takeovers {
    struct want *wants; /* by partition; NULL: none */
    uint32_t wanted, whole;
    uint32_t at;             /* partition from which the next one is looked for */
    uint64_t wake_us;        /* for a session that could begin; UINT64_MAX: none */
    struct rate rate, given; /* of rows taken, and given */
    uint64_t sampled_us, sampled_bytes;
    struct takeover_counters counters;
};

struct entropy {
    struct entropy_config config;
    const struct ring *ring; /* NULL: none yet */
    struct map by_member;
    struct partner **peers;
    uint32_t peer_count, peer_cap;
    struct partition_state *partitions;
    uint32_t partition_count;
    uint32_t again_count;
    uint64_t again_us;         /* when those are looked at */
    uint32_t next_again;       /* The partition with which the next SLICE_AGAIN begins. */
    uint32_t crosschecks_left; /* Slices. */
    bool aside;                /* this node is set aside */
    uint64_t promised_hlc;
    bool foreground;
    bool defers_remote;
    uint64_t serial;
    struct rate rate; /* of rows, both ways */
    struct round round;
    struct pass pass;
    bool repair_wanted, catch_up_wanted;
    bool audit_failed;
    uint64_t audit_began_us;
    struct entropy_missed missed[ENTROPY_MISSED_MAX];
    uint32_t missed_count;
    struct slice slice;
    struct session sessions[SESSIONS_ALL];
    struct serve serves[ENTROPY_SERVES];
    struct takeovers takeovers;
    struct entropy_counters counters;
};

/* ---- entropy.c ---- */

/* A new id for the session in the slot. */
uint64_t entropy_op(struct entropy *e, uint32_t slot);
struct partner *entropy_peer(const struct entropy *e, uint32_t member); /* NULL: nothing known of it */
bool entropy_held(const struct entropy *e, uint32_t partition);

/* Whether the member's question about rows of the partition is answered, or the member is asked: not while
 * another member is engaged with it, or this node in the other role. When two ask each other, the one with
 * the lower id goes on. */
bool entropy_may_ask(const struct entropy *e, const struct tree *tree, uint32_t member, uint64_t now_us);
/* Whether a new comparison of `member` is answered. Members take turns, because one that cannot store a row asks again and again. */
bool entropy_take_turn(struct entropy *e, uint32_t partition, uint32_t member, uint64_t now_us);
void entropy_engage(struct entropy *e, uint32_t partition, uint32_t member, uint64_t now_us);

/* The read homes of a partition, in order; those that are given up are left out. Returns how many. */
uint32_t entropy_homes(const struct entropy *e, uint32_t partition, uint32_t out[REPLICAS_MAX]);
/* Whether there is such a partition, and this node and the member are both homes of it, or one is and the other is set
 * aside. */
bool entropy_shared(const struct entropy *e, uint32_t partition, uint32_t member);

/* What is in a pack. */
struct pack_facts {
    uint32_t rows;
    uint32_t first, last; /* partitions */
};

/* Rows that came from a member: each must lie in the span (NULL: in a partition of which both are homes), and
 * not be older than purging allows. KV_E_MALFORMED, KV_E_STALE; KV_E_AGAIN: a partition is held. */
int entropy_pack_check(const struct entropy *e, const struct blob *pack, uint64_t began_hlc, uint64_t hlc,
                       const struct span *span, uint32_t member, struct pack_facts *facts);

/* The store is asked for the hashes of a partition; `rehash`: from all its rows. */
void entropy_ask_tree(const struct entropy *e, uint64_t op, uint32_t partition, bool rehash,
                      struct outbox *out);

/* Books a message that leaves or came; rows cost the rate. */
void entropy_sent(struct entropy *e, bool taking, const struct message *m, uint32_t rows, uint64_t now_us);
void entropy_received(struct entropy *e, bool taking, const struct message *m, uint32_t rows,
                      uint64_t now_us);

/* ---- entropy_round.c ---- */

uint32_t round_slices(const struct entropy *e);
void round_start(struct entropy *e, uint64_t now_us);
void round_tick(struct entropy *e, const struct step *t);
uint64_t round_deadline_us(const struct entropy *e);
void round_tree(struct entropy *e, const struct event *in, const struct step *t);
void round_drop(struct entropy *e); /* the slice at hand */
void round_again(struct entropy *e, const struct tree *tree, uint32_t member, uint64_t now_us);

/* The member's bit in `tree->owed`, or 0 if no order waits for that comparison. */
uint8_t tree_owed_to(const struct entropy *e, const struct tree *tree, uint32_t member);
void round_spread(struct entropy *e, uint32_t partition, uint64_t now_us);
/* A session is over; what it has not compared, and why, is tried again or not. */
void round_session_over(struct entropy *e, const struct step *t, uint32_t member, uint64_t left, int why);
bool round_busy(const struct entropy *e, uint32_t partition);

/* ---- entropy_links.c ---- */

bool entropy_has_links(const struct entropy *e);
bool entropy_is_remote(const struct entropy *e, uint32_t member);

/* False if the member is in another data centre, and the link is left to another pair of replicas. */
bool entropy_pair_crosses_once(const struct entropy *e, uint32_t partition, uint32_t member);

/* Moves the members of this node's data centre to the front, and keeps the order otherwise. */
void entropy_local_first(const struct entropy *e, uint32_t *members, uint32_t count);

/* The rows of a checked pack have come from a member. */
void entropy_spread(struct entropy *e, uint32_t member, const struct blob *pack, uint64_t now_us);

/* ---- entropy_missed.c ---- */

void missed_reset(struct entropy *e);
void missed_add(struct entropy *e, uint32_t partition, uint32_t member, int status);
/* Those of the slice at hand; only what was ordered counts. */
void missed_trees(struct entropy *e, uint64_t trees, uint32_t member, int status);

/* ---- entropy_session.c ---- */

/* It goes on when it is due, which it is at once. KV_E_NO_MEMORY. */
int session_begin(struct entropy *e, struct session *s, uint32_t member, uint64_t trees);
/* One for the trees of its own list. */
int session_reserve(struct session *s);
void session_begin_wanted(struct session *s, uint32_t member, uint64_t trees, const struct takeover *how);
/* Which of these trees is of the partition; ENTROPY_SLICE_MAX: none. */
uint32_t session_tree(const struct session *s, uint64_t trees, uint32_t partition);
void session_answer(struct entropy *e, struct session *s, const struct message *m, const struct step *t);
void session_stored(struct entropy *e, struct session *s, const struct event *in, const struct step *t);
void session_due(struct entropy *e, struct session *s, const struct step *t);
/* Without a message to any peer. */
void session_drop(struct session *s);
void session_deinit(struct session *s);
void session_check(const struct entropy *e, const struct session *s);

/* ---- entropy_serve.c ---- */

void serve_question(struct entropy *e, struct endpoint from, const struct message *m, bool lacks,
                    const struct step *t);
void serve_stored(struct entropy *e, struct serve *v, const struct event *in, const struct step *t);
void serve_due(struct entropy *e, struct serve *v, const struct step *t);
void serve_drop(struct serve *v);
void serve_deinit(struct serve *v);
bool serve_busy(const struct serve *v, uint32_t partition);

/* ---- takeover.c ---- */

void takeover_init(struct entropy *e);
void takeover_drop(struct entropy *e); /* all that is wanted */
void takeover_wake(struct entropy *e, uint64_t now_us);
void takeover_tick(struct entropy *e, const struct step *t);
bool takeover_busy(const struct entropy *e, uint32_t partition);

/* Leaves out what was cancelled since the session began: rows that came after drop.h was there would stay for
 * ever. False: nothing is left. */
bool takeover_goes_on(const struct entropy *e, struct session *s);

/* Of these trees a session has all that its member has. */
void takeover_read(struct entropy *e, const struct session *s, uint64_t trees);
/* It does not go on with these, and why. */
void takeover_left(struct entropy *e, const struct session *s, uint64_t trees, int why, uint64_t now_us);
void takeover_over(struct entropy *e, const struct session *s, uint64_t now_us);

/* COMPARED, on both sides. */
void takeover_received(struct entropy *e, const struct message *m, uint32_t rows, uint64_t now_us);
void takeover_given(struct entropy *e, const struct message *m, uint64_t now_us);

/* Whether another page is given now. */
bool takeover_may_give(struct entropy *e, uint64_t now_us);
uint32_t takeover_page_bytes(const struct entropy *e);
void takeover_check(const struct entropy *e);

#endif
