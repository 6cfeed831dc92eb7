/* Structured events of a simulated run, for programs that draw or analyse it.
 *
 * Set `observer` in struct sim_config or struct run_config. Observing draws no random number and schedules nothing,
 * so the run is the same with and without an observer. The callback runs in the middle of a simulation step: it may
 * read the simulation, but must not change it. Every pointer in an event is valid only during the callback. */
#ifndef SIM_OBSERVER_H
#define SIM_OBSERVER_H

#include "model/message.h"

struct client_done;
struct client_order;
struct sim;
struct sim_link;

/* A party is a node (1 to SIM_NODES_MAX) or a client. Clients of sim/world/kv.h are SIM_PARTY_CLIENT + 0, 1, ... in order of
 * creation; clients of sim_client() are SIM_PARTY_CALLER + their number. In a link event, 0 means all clients. */
#define SIM_PARTY_CLIENT 1000u
#define SIM_PARTY_CALLER 2000u

static inline bool sim_party_is_client(uint32_t party)
{
    return party >= SIM_PARTY_CLIENT;
}

/* Each comment lists the fields that the event sets, besides `sim`, `at_us` and `party`. */
enum sim_event_type {
    /* `party` is the sender, `peer` the receiver (0: no node has the address), and `id` identifies the message. */
    SIM_MESSAGE_SENT,      /* message */
    SIM_MESSAGE_DELIVERED, /* message; reported before the receiver handles it */
    SIM_MESSAGE_HELD,      /* A cut link holds a TCP message back. It may still be delivered. */
    SIM_MESSAGE_DROPPED,   /* text: the reason */

    /* Client operations of sim/world/kv.h. order->arg and done->arg are equal for the same operation. */
    SIM_OPERATION_BEGAN, /* order */
    SIM_OPERATION_ENDED, /* done */
    /* Precedes a drawn operation of sim/plan.h. amount: its enum plan_action; peer: its client in a plan; id: its number in
     * verdicts, or 0. */
    SIM_OPERATION_NAMED,

    SIM_ROW_READ,    /* key, row: an absent row if the disk has none */
    SIM_ROW_WRITING, /* key, row: the write was handed to the disk */
    SIM_ROW_STORED,  /* key, row; amount: 1 if the row is synced, 0 if a power cut can still undo it */
    SIM_ROW_IGNORED, /* key, row: the disk keeps the row that it had */
    SIM_ROW_LOST,    /* key, row, text: a fault took the row or the unfinished write */
    SIM_ROW_REMOVED, /* key, row, text: the node deleted the row on purpose */
    SIM_HINT_STORED, /* key, row; amount: the id of the member that missed the row */
    SIM_DISK_SYNCED, /* All stored rows are durable now. */
    SIM_DISK_SLOW, /* amount: the longest extra delay of a disk operation in µs; 0: the disk is fast again */
    SIM_DISK_FULL, /* amount: 1 if the disk refuses writes from now on, 0 if it has space again */
    SIM_DISK_REPLACED, /* text: with a blank disk or a backup */
    SIM_STATE_STORED,  /* text: a META_ name of server/node/node.h. Such writes are always synced. */

    SIM_NODE_STARTED,
    SIM_NODE_DOWN, /* text: "crashes" or "exits" */
    SIM_NODE_POWER_CUT,
    SIM_NODE_PAUSED,
    SIM_NODE_RESUMED,

    SIM_CLOCK_OFFSET, /* amount: the error of the node's wall clock in ms; a drift is reported in steps */
    SIM_LINK_CHANGED, /* peer, link: the direction from `party` to `peer` */
    SIM_VIEW_CHANGED, /* gossip: what `party` now believes about the member gossip->member */
    SIM_RING_ADOPTED, /* ring */

    /* A checker has found evidence against the invariant `text`. It sets what it knows: the key, the node at fault
     * (party), the node that this node misjudges (peer), and the epoch of a ring (amount). If the node
     * has discarded a put, `row` has the version of that put, and `amount` is the time in µs. */
    SIM_VIOLATION,
    SIM_OFFENDER, /* The last violation involves the operation that `party` began at `amount` µs. */
    SIM_VERDICT,  /* text: the invariant that the run reports as violated */
};

struct sim_event {
    enum sim_event_type type;
    struct sim *sim;
    uint64_t at_us;
    uint32_t party, peer;
    uint64_t id;
    int64_t amount;
    const char *text;
    struct bytes key;
    const struct row *row;
    const struct message *message;
    const struct client_order *order;
    const struct client_done *done;
    const struct sim_link *link;
    const struct gossip *gossip;
    const struct ring_value *ring;
};

struct sim_observer {
    void (*notify)(const struct sim_event *event, void *arg); /* NULL: nobody observes the run */
    void *arg;
};

#endif
