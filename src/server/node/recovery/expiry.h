/* What a node does about dead rows that garbage collection cannot remove, as while a member is down. Part of internal.h.
 *
 * The node drops the payloads of expired rows by the rule of model/garbage/expired.h. Repair never undoes a premature drop, so an
 * expiry must lie EXPIRY_KEEP_MS behind both the node's own durable clock and the clocks that a majority of the members have
 * reported. Neither kind of clock ever goes back. The wait also exceeds the five minutes for which watchers use expired values.
 *
 * A pass over the store begins only if the store's census shows such a payload. While garbage collection works, there is none.
 *
 * The node also reports dead rows whose collection is overdue, and the reason. */
#ifndef NODE_RECOVERY_EXPIRY_H
#define NODE_RECOVERY_EXPIRY_H

#include "base/buf.h"
#include "model/event.h"
#include "model/garbage/expired.h"

/* The values of the metric garbage_overdue. */
enum garbage_cause { GARBAGE_NOT_OVERDUE, GARBAGE_MEMBER_DOWN, GARBAGE_RING_CHANGE, GARBAGE_ROUNDS_FAIL };

struct node;

struct expiry {
    uint32_t keep_ms;
    uint64_t oldest_death_hlc, payload_expiry_hlc; /* From the latest census. */
    uint64_t first_census_us;                      /* 0 until then. */
    enum { EXPIRY_RESTING, EXPIRY_LISTING, EXPIRY_DROPPING } state;
    uint64_t due_us; /* When the rest ends. */
    struct expiry_pass {
        uint64_t after_token;
        struct buf after_key;
        bool listed_all;
        uint64_t by_hlc; /* The pass drops the payloads that have expired by this time. */
        uint64_t began_us, dropped;
    } pass;
    uint64_t dropped;
};

void expiry_census(struct node *n, const struct census *census);
void expiry_stored(struct node *n, const struct event *in); /* The completion of an operation of ID_EXPIRY. */
void expiry_tick(struct node *n);
void expiry_deinit(struct node *n);

enum garbage_cause expiry_garbage_cause(const struct node *n);

#endif
