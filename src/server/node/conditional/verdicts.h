/* Whether a put is in order at this replica (docs/internals/requests.md#ordered-writes). The first verdict
 * on a put stands, whether an offer, a read or the arrival of the row has caused it. Part of internal.h.
 *
 * Verdicts are kept in memory. A replica that may lack one answers an offer with PUT_UNKNOWN: after a
 * restart, after RECENT_MAX later puts, and for the puts from before it took over the partition or the
 * number of replicas changed. A restart also loses the reservations. A replica that has ever given
 * a promise therefore reserves all keys when it starts, and rejects the recent puts of its previous
 * process. */
#ifndef NODE_CONDITIONAL_VERDICTS_H
#define NODE_CONDITIONAL_VERDICTS_H

#include "model/event.h"
#include "model/guarded.h"
#include "server/node/conditional/recent.h"

#define VERDICT_ARRIVALS 1024u

struct node;

/* Earlier puts of a partition may have been judged by this node's previous process, by the replica whose place it has taken, or by
 * a quorum whose size differed by more than one. */
struct tenure {
    uint64_t since_hlc;
    uint64_t epoch; /* The last ring in which this node kept its place in the quorum, or 0. */
    bool is_shared; /* The slot was moving in the last ring. */
    /* The slot's other node may have rejected earlier puts, or promised a round that it need not see them. */
    uint64_t shared_hlc;
    uint64_t reserved_until_us; /* The reservations of that node may last until then. */
};

struct verdicts {
    struct tenure *tenures;  /* One for each partition. */
    uint64_t first_ring_hlc; /* When this process adopted its first ring. */
    uint32_t homes;          /* The number of replicas in the last ring. */
    bool was_switching;      /* The last ring was the SWITCH phase of a change in that number. */
    uint64_t resized_hlc;    /* Earlier puts may have been judged by a quorum of another size. */
    uint64_t steady_us;      /* From then on, the other members have adopted the last ring too. */
    struct recent in_order, rejected;
    struct recent read;   /* The puts that a read has found in order. */
    uint64_t restart_hlc; /* The previous process may have rejected earlier puts for the sake of a round. */
    /* The newest puts of some keys, which may not be in the store yet. Replicas that receive two puts in the same order thus
 * agree on them, whatever the speed of their disks. */
    struct arrival {
        uint64_t token;
        struct stamp put;
    } arrivals[VERDICT_ARRIVALS];
};

/* An offer reads the stored row while it writes its own, and is acknowledged when both have completed. */
enum offer_phase { OFFER_NONE, OFFER_BEGUN, OFFER_READ, OFFER_WRITTEN };

struct offer {
    enum offer_phase phase;
    bool repairs; /* It comes from a strict read, so the put may be of any age. */
    struct msg_write_ack ack;
};

/* A row is on its way to the store. Returns true if it shows a put that must not preempt the rounds of its key. */
bool verdicts_arrive(struct node *n, uint64_t token, struct row_view row);

/* What the stored row alone says about a put. */
enum put_verdict verdict_by_row(const struct row *stored, struct stamp put);

/* The final verdict on an offer whose put is durable. `offer->ack` has the verdict by the row. */
enum put_verdict verdicts_conclude(struct node *n, uint64_t token, struct stamp put,
                                   const struct offer *offer);

/* Whether a row that was read shows a put that is not in order, or is too recent for this replica to vouch for it. */
bool verdicts_reject_read(struct node *n, uint64_t token, const struct row *row);

/* The client of a put does not rely on its offer. Rejects the put from now on, unless a read may rely on it instead.
 * Returns the flags for the answer (enum deed_flag), which are 0 in that case. */
uint8_t verdicts_withdraw(struct node *n, uint64_t token, struct stamp put);

/* Whether a ring change may make the replicas forget their verdicts on a put of this key that is offered next. */
bool verdicts_are_unsteady(const struct node *n, uint64_t token);

void verdicts_start(struct node *n);
int verdicts_ring_set(struct node *n);

/* This node has streamed all partitions that it gains. Their old replicas have thus adopted the change, and count for no
 * later put, and no read of one, without this node. */
void verdicts_taken_over(struct node *n);

void verdicts_deinit(struct node *n);

#endif
