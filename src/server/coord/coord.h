/* The coordinator of gets and puts: one state machine per request (Dynamo sections 4.5 and 4.6).
 *
 * N is the cluster's (or the number of members, when there are fewer); R and W are the client's (0: a
 * majority of N; above N: invalid). `strict`: only homes count. `sloppy`: the first N reachable members of
 * the preference list count; a fallback keeps a hint for the home it stands in for.
 *
 * Put: every reachable home is sent the row; for each home that cannot be reached, refuses, or is silent for
 * COORD_WRITE_PATIENCE_US, the next fallback is, with a hint (strict too, though it does not count there);
 * when no fallback is left, the hint goes to a member that has the row anyway, this node by preference.
 * Answered at W acknowledgements of distinct members, that is, disks. A fallback counts toward R or W only in
 * the place of a home that is down or has refused (server/coord/liveness.h), never for a slow one. The request lives on until each of the N homes has the
 * row or a hint for it is kept, or nothing more can be done for it, or COORD_WRITE_PATIENCE_US after its
 * deadline. It is as old as its stamp (began_hlc), and never waits for longer than TIMEOUT_PUT_MAX_US.
 * A member that makes progress with a large row is not silent (liveness.h).
 *
 * Get: R replicas are asked, homes first and the nearest first; another is asked when one is slower than its
 * usual p99 (hedge) or fails. One get in 64 asks the farthest home besides, so that a home that was slow once
 * is found to have recovered. When R is a majority or more, the newest row is sent to those of the R that had
 * an older one, and is the answer once N-M+1 members (M: a majority; strict: homes) hold it: so every later
 * majority meets it, whatever R this reader had. If one of them fails, another is tried; when none is left, a
 * strict get times out, and a sloppy one is answered. With R below a majority the answer does not wait for
 * the write-back. A fallback is only ever sent the row with hints for the homes that have not answered.
 *
 * Absent everywhere: all of the N are asked, until N-M+1 homes prove it. A home that is slow is waited for,
 * and the get is `timeout` when it says nothing in time; if homes cannot be reached, a sloppy answer comes
 * without proof (`proven` 0). It still needs a majority of the replicas, or one node that holds the partition, and is otherwise
 * "unavailable" with `no_holder`. A row that may have expired needs the same, because other nodes may have a renewal. Apart
 * from that, a dead row is a row that was found: not_found, and `proven` if enough homes have answered. isolation.h has the
 * gets that find the row of a round.
 *
 * Only "unavailable" means that no write was sent. Once a member was sent anything, too few answers are a
 * "timeout", given before the deadline when no member is left that could answer. The exception: when every
 * member that was asked has refused, nothing was applied, and the refusal is the answer ("overloaded",
 * "invalid", ...).
 *
 * The numbers of an answer: `asked` distinct members that were sent anything; `acked` those of them that
 * acknowledged (get: answered) and count; `needed` R or W; `reachable` how many that would count can be
 * reached now, at most N; `hinted` homes that do not have the row yet and for which a hint is kept or on its
 * way.
 *
 * While the ring changes (ring/ring.h) a slot that moves has two homes, one that is read and its twin. Both
 * are sent the row, and the slot acknowledges, or holds what is written back, when both have it: old and new
 * counted one by one would let a write and a later read miss each other. A home that is given up is sent
 * nothing, and its slot neither acknowledges nor answers; an extra home is sent the row and never counts. A
 * put cares for all of them, with hints for up to HOLDERS_MAX. Under a new ring a request is placed again:
 * see place.c for what stays true of what it was told.
 *
 * A request with REQ_LOCAL_QUORUM has only the members of this node's data centre on its list (scope.h), and N is that
 * data centre's factor. Everything above then applies unchanged.
 *
 * A replica that answers WRONG_RING knows a newer ring, and is sent the same again after coord_ring_set, or
 * at once if that came between; or it knows an older one, and is sent the same again after a short while.
 *
 * A member is sent to with EF_SEND to_peer(id), itself included: the node loops that back (self counts as
 * reachable). Ids: ID_COORD, with the slot inside, so no table is looked up. No allocation per request in
 * steady state.
 *
 * Invariants (coord_check): an acknowledgement is counted once per member; acked <= asked; a request in
 * flight has a timer; a finished one holds no row. */
#ifndef COORD_COORD_H
#define COORD_COORD_H

#include "server/coord/latency.h"
#include "server/coord/liveness.h"
#include "model/outbox.h"
#include "ring/ring.h"

#define COORD_WRITE_PATIENCE_US \
    LIVENESS_OVERDUE_US /* of silence on a local network: then a fallback is asked too */
/* A replica that lags behind the quorum is awaited while it makes progress, but only within these bounds. Beyond them a
 * fallback keeps a hint, so one slow replica neither fills the coordinator's memory nor sets the pace of all writes. */
#define COORD_LAG_MAX_US    (TIMEOUT_PUT_MAX_US / 2)
#define COORD_LAG_MAX_BYTES (96u << 20)
#define COORD_HEDGE_MIN_US  UINT64_C(2000)
#define COORD_HEDGE_MAX_US  UINT64_C(100000) /* also the guess for a member not measured yet */

struct coord;

struct coord_config {
    uint32_t self;
    uint32_t value_max_bytes;
    uint32_t keep_expired_ms; /* As in model/garbage/expired.h. */
    /* Takes over a get that finds an update's row at too few homes: whether that was decided, only
     * another round of updates can tell (server/coord/conditional/update.h). `m` asks for it. */
    void (*settle)(void *arg, const struct step *at, struct endpoint client, const struct message *m);
    /* Asks a member for a sign of life; coord_peer_answered reports the answer. May be NULL. */
    void (*ping)(void *arg, uint32_t member);
    /* This node's own store has acknowledged the put of a mergeable row. May be NULL. */
    void (*stored)(void *arg, uint64_t token, struct stamp stamp);
    /* A replica has stored a local-quorum put, which the other data centres still need (relay.h). May be NULL. */
    void (*relay)(void *arg, struct bytes key, const struct row *row, uint64_t began_hlc);
    void *settle_arg; /* for all of them */
};

int coord_create(const struct coord_config *config, struct coord **out);
void coord_destroy(struct coord *c);

/* Adopts a ring (borrowed until the next call). Requests in flight are planned again under it, with the same
 * row and stamp. What does not fit in half of the outbox is due at once, with the next tick. */
void coord_ring_set(struct coord *c, const struct step *at, const struct ring *ring);

/* Whether a member can be sent to. On a loss, requests that wait for it go on elsewhere at once; on a return,
 * those that still need it ask it again. Members may be told of before the ring is. */
void coord_peer_set(struct coord *c, const struct step *at, uint32_t member, bool reachable);
bool coord_peer_reachable(const struct coord *c, uint32_t member);

/* A member has answered a ping. `round_trip_us` is the network's round-trip time to it. */
void coord_peer_answered(struct coord *c, struct now now, uint32_t member, uint32_t round_trip_us);
uint32_t coord_peer_round_trip_us(const struct coord *c, uint32_t member);

/* A member has reported progress, or a part of a large answer has arrived from it. This node reports on its own disk. */
void coord_peer_progresses(struct coord *c, struct now now, uint32_t member, bool is_answer);

/* This node has not run for `for_us`, so the members' latest reports may be waiting unread. */
void coord_stood_still(struct coord *c, struct now now, uint64_t for_us);

/* Whether the member still makes progress with the transfers on the connection that carried a message at `sent_us`. */
bool coord_peer_is_transferring(const struct coord *c, struct now now, uint32_t member, uint64_t sent_us);

/* For a member whose answer is overdue: pings it if that is due, and returns whether it may still answer. */
bool coord_peer_awaited(struct coord *c, struct now now, uint32_t member);

/* The same, except that a late member (liveness.h) is not worth waiting for. */
bool coord_peer_is_prompt(struct coord *c, struct now now, uint32_t member);

/* The member has answered the ping of `asked_us`, which `took_too_long` or not. */
void coord_peer_set_late(struct coord *c, struct now now, uint32_t member, uint64_t asked_us,
                         bool took_too_long);
bool coord_peer_is_late(const struct coord *c, uint32_t member);

/* Whether the member is unreachable, or has left a ping unanswered for too long. This sends no ping. */
bool coord_peer_is_down(const struct coord *c, struct now now, uint32_t member);

/* The member has answered a conditional write's round, so it no longer counts as down. */
void coord_peer_revive(struct coord *c, struct now now, uint32_t member);

/* MSG_REQUEST with OP_GET, OP_PUT or OP_STAMP. The caller has checked key, row, stamp and limits; `hlc` is
 * now on the cluster's clock: expiry is tested against it and it is sent as began_hlc. The answer is EF_SEND
 * of MSG_RESPONSE with the request's id to `from`, maybe at once. KV_E_OVERLOADED is answered when all slots
 * are in use. That bytes in flight are bounded is the caller's business, too (coord_bytes_in_flight). */
void coord_request(struct coord *c, const struct step *at, struct endpoint from, const struct message *m);

/* Puts a row from another data centre on the replicas of this one. The MSG_RESPONSE goes to this node itself. */
void coord_put_relayed(struct coord *c, const struct step *at, uint64_t id, struct bytes key,
                       const struct row *row, uint64_t began_hlc);

/* A row that a conditional write has decided, and the replicas that are known to have stored it under `epoch`. */
struct backfill {
    struct bytes key;
    const struct row *row;
    uint64_t began_hlc, epoch;
    uint32_t stored[HOLDERS_MAX];
    uint32_t stored_count;
};

/* Brings the row to the other replicas, or to fallbacks with hints, as a put would. No client is answered. */
void coord_backfill(struct coord *c, const struct step *at, const struct backfill *b);

/* Whether a member that is `alive` has missed a write since the last call, and no hint makes up for it. */
bool coord_take_missed(struct coord *c, bool (*alive)(void *arg, uint32_t member), void *arg);

/* WRITE_ACK and READ_REPLY from `member`, and RESPONSE from this node, whose id is ID_COORD's; late and duplicate ones are
 * ignored. */
void coord_answer(struct coord *c, const struct step *at, uint32_t member, const struct message *m);

void coord_tick(struct coord *c, const struct step *at);
uint64_t coord_deadline_us(const struct coord *c);

/* The node has handled a large value. Until a get has found a value, this is the best guess at the size of gets. */
void coord_expect_value(struct coord *c, uint32_t bytes);

/* Requests not answered yet, and all in flight (answered ones that still care for their hints included). */
uint32_t coord_unanswered(const struct coord *c);
uint32_t coord_in_flight(const struct coord *c);
uint64_t coord_bytes_in_flight(const struct coord *c);

/* Usual round trip to a member, for status; 0: none measured. */
uint32_t coord_rtt_us(const struct coord *c, uint32_t member);

/* Finished requests by what the client was told. */
struct coord_counters {
    uint64_t gets[8], puts[8]; /* by coord_outcome */
    uint64_t hedges, write_backs, hinted, replans, late_answers;
};
enum coord_outcome {
    OUTCOME_OK,
    OUTCOME_NOT_FOUND,
    OUTCOME_UNAVAILABLE,
    OUTCOME_TIMEOUT,
    OUTCOME_OVERLOADED,
    OUTCOME_REFUSED, /* too_large, invalid, not_permitted */
};
struct coord_counters coord_counters(const struct coord *c);

void coord_check(const struct coord *c);

/* Says in an answer that the disk of this member is full; one after the other, REPLICAS_MAX at most. */
void reply_name_full(struct arena *arena, struct msg_response *out, uint32_t member);

#endif
