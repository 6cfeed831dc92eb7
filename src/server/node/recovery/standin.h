/* The copies that this node makes for members that are away. Part of internal.h. */
#ifndef NODE_STANDIN_H
#define NODE_STANDIN_H

#include "server/node/node.h"

#define STANDIN_AFTER_US UINT64_C(30000000) /* default of standin_after_us */

struct standin {
    uint64_t after_us; /* how long a member is away before it is stood in for; UINT64_MAX: never */
    uint64_t look_us;  /* when the next will be */
    uint64_t again_us; /* when copies are compared again */
    uint64_t away;     /* hash of those that are; 0: none */
    uint8_t *seats;    /* a bit for each partition that a copy is made of, */
    uint8_t *whole;    /* and for each of which one is here */
    uint8_t *stale;    /* A bit for each complete copy that standin_refresh has not yet compared. */
    uint8_t *
        orphans; /* A bit for each incomplete copy whose homes are all down, and which may never be completed. */
    uint32_t count, whole_count, orphan_count;
    uint64_t began_us;
    bool bypassed; /* A write may have gone to a dead replica instead of its temporary replica. */
};

int standin_config(struct node *n, uint64_t after_us); /* KV_E_NO_MEMORY */
int standin_create(struct node *n);                    /* after drop */
int standin_ring_set(struct node *n);
void standin_peer_set(struct node *n, uint32_t member, bool reachable);
void standin_tick(struct node *n);
uint64_t standin_deadline_us(const struct node *n);
void standin_deinit(struct node *n);

/* A member has caught up, or is behind again: copies that were made for it are dropped only when it has all. */
void standin_look(struct node *n);

/* Of which members all copies are here that this node has to make: a hash of their ids; 0: not of all.
 * If only orphans are missing, the hash is a different one. */
uint64_t standin_done_for(const struct node *n);

/* Compares the complete temporary replicas with their sources again. KV_E_NO_MEMORY. */
int standin_refresh(struct node *n);
bool standin_refreshed(const struct node *n);

/* A client may still reach a replica that the members have declared dead, and so does that replica itself when it coordinates.
 * Their writes need no hint, so they bypass the temporary replica. Every MSG_WRITE is shown to this function. */
void standin_note_write(struct node *n, const struct message *m);

/* Whether a temporary replica may have been bypassed since the last call, so that the members must audit. */
bool standin_take_bypassed(struct node *n);

/* How many `complete` members hold the partition, temporary replicas included. */
uint32_t standin_copies(const struct node *n, uint32_t partition,
                        bool (*complete)(const void *arg, uint32_t member), const void *arg);

/* Whether this node has a complete temporary replica of the partition. */
bool standin_holds(const struct node *n, uint32_t partition);

#endif
