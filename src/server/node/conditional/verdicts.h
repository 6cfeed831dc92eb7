/* What this replica reports about the order of the rows that it is offered and asked for
 * (docs/internals/requests.md#ordered-writes). Part of internal.h.
 *
 * A rejection lasts until a higher row replaces the rejected one (rejections.h). That a put was in order, or was read, is
 * kept only in memory and for recent puts. A replica that may have forgotten this answers PUT_UNKNOWN instead of
 * PUT_REJECTED, and withdraws nothing. */
#ifndef NODE_CONDITIONAL_VERDICTS_H
#define NODE_CONDITIONAL_VERDICTS_H

#include "model/event.h"
#include "server/node/conditional/recent.h"
#include "server/node/conditional/vouch.h"

#define VERDICT_ARRIVALS 1024u

struct node;

struct verdicts {
    struct recent in_order;
    struct recent read; /* The puts that a strict read has found in order. */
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
    bool repairs;       /* It comes from a strict read. */
    struct claim claim; /* Its position is zero if the stored row could not be read. */
    struct msg_write_ack ack;
};

struct admission {
    bool rejected; /* The row has caused a rejection_add. */
    bool yields;   /* The row must not preempt or delay the rounds of its key. */
};

/* A row that is not an accept is on its way to the store. */
struct admission verdicts_arrive(struct node *n, uint64_t token, struct row_view row);

/* The verdict on an offer whose put is durable. `began_us` is when its store read began. */
enum put_verdict verdicts_conclude(struct node *n, uint64_t token, const struct offer *offer,
                                   uint64_t began_us);

/* Whether the replica vouches for a row that a strict read or a prepare has found. */
bool verdicts_vouch(struct node *n, uint64_t token, const struct row *row, uint64_t began_us);

/* The client of a put does not rely on its offer. Rejects the put from now on, unless a read may rely on it instead.
 * Returns the flags for the answer (enum deed_flag), which are 0 in that case. */
uint8_t verdicts_withdraw(struct node *n, uint64_t token, struct stamp put);

void verdicts_deinit(struct node *n);

#endif
