/* A replica's side of CASPaxos and of ordered writes (docs/internals/requests.md#conditional-writes). Its model is "A replica"
 * in tests/spec/ordered_writes.m, and internal.h lists its tables.
 *
 * The store holds the accepted rows. The acceptor holds what a replica must know besides: what it has promised, and for which
 * rows it cannot vouch. The caller accesses the store and sends the replies, and consults the acceptor on the way:
 *
 *     prepare       acceptor_prepare, acceptor_withdraw, read the row, acceptor_vouch, acceptor_recall
 *     strict read   read the row, acceptor_vouch
 *     accept, put   acceptor_admit, acceptor_write_begins, write the row, acceptor_write_ended
 *     offered put   as a put; meanwhile read the row, acceptor_offer_read; after both, acceptor_verdict
 *     repair        acceptor_pack_begins, acceptor_pack_row, write the pack, acceptor_pack_ended
 *
 * The acceptor's only effects are writes of two records, which let its guarantees outlast a crash: an upper bound on its
 * promises, and its floors. The store must complete all writes in their order. */
#ifndef ACCEPTOR_ACCEPTOR_H
#define ACCEPTOR_ACCEPTOR_H

#include "model/gaps.h"
#include "model/guarded.h"
#include "model/outbox.h"
#include "ring/ring.h"

#define ACCEPTOR_WAITS 1 /* A result besides KV_OK and the errors: the message must wait for the disk. */

struct acceptor;

/* All that the acceptor sees of its surroundings. It is borrowed for one call. */
struct acceptor_step {
    uint64_t now_us;
    uint64_t hlc, hlc_floor; /* The hybrid clock, and the value at which it would restart. */
    const struct ring *ring;
    const struct gaps *lost; /* The tokens whose rows the store may have lost. */
    struct outbox *out;
};

struct acceptor_record {
    const char *name; /* The name and the operation of its EF_STORE_META. */
    uint64_t op;
};

struct acceptor_config {
    uint32_t partitions;
    uint32_t row_age_max_ms; /* Every replica refuses a request that is older. */
    uint32_t table_max;      /* Unless it is 0, it lowers the limits of the tables. */
    uint64_t generation;     /* It identifies this process. */
    struct acceptor_record promises, floors;
};

/* What the previous process has left on disk. The records may be empty. */
struct acceptor_disk {
    struct bytes promises, floors;
    uint64_t generation;
    uint64_t epoch; /* It is 0 if the store has no ring. */
};

/* Returns KV_E_CORRUPT or KV_E_NO_MEMORY. */
int acceptor_create(const struct acceptor_config *config, const struct acceptor_disk *disk,
                    struct acceptor **out);
void acceptor_destroy(struct acceptor *a);
void acceptor_start(struct acceptor *a, const struct acceptor_step *at);
void acceptor_stop(struct acceptor *a, const struct acceptor_step *at);
void acceptor_tick(struct acceptor *a, const struct acceptor_step *at);
void acceptor_record_written(struct acceptor *a, const struct acceptor_step *at, uint64_t op, int status);
void acceptor_check(const struct acceptor *a);

struct acceptor_status {
    uint64_t highest_hlc; /* An upper bound on the promises that were given or inherited, for any key. */
    bool floors_refused;  /* The disk has refused the latest record of the floors. */
    uint32_t held;
    uint64_t held_bytes, rewrites;
};

struct acceptor_status acceptor_status(const struct acceptor *a);

/* ---- Prepares and strict reads ---- */

/* After KV_OK, no lower ballot is accepted for the key, and the row that is read next is the newest that was accepted.
 * KV_E_AGAIN refuses the ballot, and KV_E_CORRUPT means that the key may be lost. */
int acceptor_prepare(struct acceptor *a, const struct acceptor_step *at, const struct msg_read *prepare);

/* If the deed asks for the withdrawal of a put, rejects the put from now on, unless a read may rely on it. The deed's flags
 * report the result. */
void acceptor_withdraw(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                       struct deed *asked);

/* Whether the replica vouches for a row that a store read, which began at `began_us`, has found. */
bool acceptor_vouch(struct acceptor *a, const struct acceptor_step *at, uint64_t token, const struct row *row,
                    uint64_t began_us);

/* Fills in what became of the requests `asked`, as seen from this row of the key. */
void acceptor_recall(const struct acceptor *a, uint64_t token, const struct row *row, struct deed *asked,
                     uint32_t count);

/* Whether nothing has happened to the key since this ballot, so that its proposer may skip the next prepare. */
bool acceptor_is_last(const struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                      struct stamp ballot);

/* Whether the proposer should now be asked to rewrite a row for which the replica has not vouched. */
bool acceptor_asks_rewrite(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                           const struct row *row);

/* ---- Writes ---- */

/* A row or put whose place in the order is in question. A zero position needs no place. */
struct claim {
    struct stamp position;
    /* What the stored row alone says about a put. A higher ballot, put or state supersedes it. */
    enum standing { STANDING_CLEAR, STANDING_LOCKED, STANDING_SUPERSEDED } standing;
};

/* A row on its way to the store. The caller keeps the struct, and only the acceptor changes it. */
struct acceptor_write {
    uint64_t token, began_us;
    struct claim claim;
    bool is_compared; /* The stored row has been read for an offer. */
    bool is_read_repair;
    bool delays_prepares; /* A prepare of the key would overlook the row, and must wait for it. */
    bool is_rejected;
};

/* Returns KV_OK if the row may be stored, as a put always may; otherwise KV_E_AGAIN or ACCEPTOR_WAITS. */
int acceptor_admit(struct acceptor *a, const struct acceptor_step *at, const struct msg_write *w);

/* Notes the requests in an accept that the caller refuses, because a later round may adopt its row. */
void acceptor_overhear(struct acceptor *a, const struct msg_write *w);

/* Must precede the effect that writes the row. `is_locked` means that the store holds a lock on the key. */
struct acceptor_write acceptor_write_begins(struct acceptor *a, const struct acceptor_step *at,
                                            uint64_t token, const struct msg_write *w, bool is_locked);

/* With `is_unsure`, the row may be stored in spite of an error. */
void acceptor_write_ended(struct acceptor *a, const struct acceptor_step *at,
                          const struct acceptor_write *write, int status, bool is_unsure);

void acceptor_offer_read(struct acceptor *a, const struct acceptor_step *at, struct acceptor_write *offer,
                         const struct row *stored);

/* The verdict on an offered put that is durable. */
enum put_verdict acceptor_verdict(struct acceptor *a, const struct acceptor_step *at,
                                  const struct acceptor_write *offer);

/* Returns whether prepares will wait for the pack, which needs memory. Pass the result on with each row. */
bool acceptor_pack_begins(struct acceptor *a, uint64_t op, struct blob *pack);
void acceptor_pack_row(struct acceptor *a, const struct acceptor_step *at, uint64_t token,
                       struct row_view row, bool delays_prepares);

/* Ignores an operation that has written no pack. */
void acceptor_pack_ended(struct acceptor *a, uint64_t op);

/* ---- Messages that wait for the disk ---- */

struct held_message {
    struct message message;
    uint64_t since_us; /* A prepare expires by this time, which the caller may advance. */
    /* The acceptor does not interpret the other fields. */
    struct endpoint from;
    bool counts;
    uint64_t behind_op;
};

typedef void held_fn(void *arg, struct held_message *held, bool has_expired);

/* Keeps a copy of a message that got ACCEPTOR_WAITS. Returns KV_E_AGAIN if too many are waiting, or KV_E_NO_MEMORY. */
int acceptor_hold(struct acceptor *a, const struct held_message *held);

/* To be called after each write. Hands back the messages that need not wait any longer. */
void acceptor_resume(struct acceptor *a, const struct acceptor_step *at, held_fn *resume, void *arg);

/* Iterates in the order of arrival. NULL precedes the first message and follows the last. */
struct held_message *acceptor_next_held(struct acceptor *a, struct held_message *previous);

/* ---- Ring changes ---- */

/* A new ring is in force, in which this replica is the member `self`. Its first ring must precede all messages. */
void acceptor_ring_set(struct acceptor *a, const struct acceptor_step *at, uint32_t self);

/* Notes the highest promise of a replica from which this one streams. That promise enters the floors at the switch. */
void acceptor_inherit(struct acceptor *a, const struct acceptor_step *at, uint64_t promised_hlc);

/* This replica has streamed all partitions that it gains. Their old replicas have thus adopted the change, and count for no
 * later put, and no read of one, without this replica. */
void acceptor_taken_over(struct acceptor *a, const struct acceptor_step *at);

/* Whether a ring change may make the replicas forget their verdicts on a put of this key that is offered next. */
bool acceptor_is_unsteady(const struct acceptor *a, const struct acceptor_step *at, uint64_t token);

#endif
