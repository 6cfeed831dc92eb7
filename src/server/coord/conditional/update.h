/* Writes that depend on what is there: create once, add to a counter, replace only what was seen (CASPaxos,
 * Rystsov 2018). No leader and no log: two rounds with the homes of the key.
 *
 *     PREPARE  all read homes are asked for their row, and for the promise to accept no update below this
 *              round's stamp. A majority has to give it; the change starts from the newest of their rows.
 *     DECIDE   the result goes to all homes with that stamp. One that has promised more refuses it; once a
 *              majority has it, it is decided.
 *
 * All requests for one key that wait are made in one pair of rounds, one after the other: so a hot counter
 * does not wait for two rounds an addition. Clients send to the first home of a key that they reach, so two
 * nodes compete for a key only while something fails.
 *
 * A round that fails is followed by another one with a larger stamp. If its row may have been accepted
 * somewhere, the newest row tells what became of it: it is there, and is decided now; or what it was made
 * from is still the newest, and it is made again; or another's row is there, and it cannot be known whether
 * ours was before it: then the outcome is unknown, and is said to be (timeout). Nothing is applied twice.
 *
 * One that comes again, since the node that had it first is gone, is made once: recall.c.
 *
 * The steps of transactions are such requests too (model/lock.h). Other requests wait while a key is locked: waiters.c.
 *
 * A round belongs to one ring, and begins anew under the next. Of a slot that moves both homes have to
 * promise and accept. */
#ifndef COORD_UPDATE_H
#define COORD_UPDATE_H

#include "model/outbox.h"
#include "ring/ring.h"

#define CONTESTS_MAX 1024u /* keys at once; more: overloaded */
#define CONTEST_MAX  1024u /* requests for one key at once */

struct coord;
struct updates;

/* `coord` knows which members can be reached. `seed`: of pauses, and of the stamps' origin. */
int updates_create(struct coord *coord, uint64_t seed, uint32_t value_max_bytes, struct updates **out);
void updates_destroy(struct updates *u);

/* Lowers CONTESTS_MAX. */
void updates_limit(struct updates *u, uint32_t keys);

/* Whether so few keys have rounds that background work cannot crowd out requests. */
bool updates_have_spare_room(const struct updates *u);

/* Borrowed until the next call has returned. */
void updates_ring_set(struct updates *u, const struct step *at, const struct ring *ring);

/* The machine has slept, so the replicas' reservations may have run out. Every key needs a new prepare. */
void updates_wake(struct updates *u, const struct step *at);

/* This node's member id, to which the resolver addresses the answers of its own requests. */
void updates_self(struct updates *u, uint32_t member);

/* Tells whether this row is the last that has happened to its key on this node itself: without it no update is made in one
 * round (server/coord/conditional/streak.h). */
void updates_last(struct updates *u, bool (*is_last)(void *node, uint64_t token, struct stamp row),
                  void *node);

/* MSG_REQUEST with OP_UPDATE; answered with MSG_RESPONSE, maybe at once. */
void updates_request(struct updates *u, const struct step *at, struct endpoint from, const struct message *m);

/* Resolves the lock on `key` once it is overdue. If a majority shows no lock, the row is written again with its version
 * unchanged, which replaces a lock that only a minority has. Does nothing while other requests for the key are in progress. */
void updates_sweep(struct updates *u, const struct step *at, struct bytes key);

/* MSG_RESPONSE with an id of ID_UPDATE, which answers a request of the resolver (server/coord/conditional/resolver.h). */
void updates_resolver_answer(struct updates *u, const struct step *at, const struct message *m);

/* The number of unanswered requests of this connection that have had to wait for a lock. */
uint32_t updates_lock_waiters(const struct updates *u, uint64_t conn);

/* Drops the LOCKs that wait on behalf of this connection, since nobody would release their locks. */
void updates_connection_closed(struct updates *u, uint64_t conn);

/* READ_REPLY and WRITE_ACK, id ID_UPDATE's. */
void updates_answer(struct updates *u, const struct step *at, uint32_t member, const struct message *m);
void updates_tick(struct updates *u, const struct step *at);
uint64_t updates_deadline_us(const struct updates *u);
uint32_t updates_active(const struct updates *u); /* keys */
uint64_t updates_bytes_in_flight(const struct updates *u);

struct update_counters {
    uint64_t ok, refused, unknown, unavailable; /* requests; refused: by their condition, too */
    uint64_t rounds, again;                     /* pairs of rounds; those that followed one that failed */
    uint64_t single;                            /* rounds alone */
    uint64_t puts, locks, commits;
    uint64_t lock_waits, lock_wait_timeouts;
    uint64_t resolved_commits, resolved_aborts;
};
struct update_counters updates_counters(const struct updates *u);
void updates_check(const struct updates *u);

#endif
