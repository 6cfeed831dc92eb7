/* Whether this node has what it missed when it was away. Part of internal.h. */
#ifndef NODE_CATCHUP_H
#define NODE_CATCHUP_H

#include "server/node/node.h"

struct peer;

#define CATCHUP_ASK_US  UINT64_C(50000)   /* how often peers are asked what they still keep for this node */
#define CATCHUP_WAIT_US UINT64_C(1000000) /* for all peers to be reached, before rows are compared */
#define CATCHUP_LONG_US UINT64_C(600000000)

enum catchup_stage { CATCHUP_DONE, CATCHUP_HINTS, CATCHUP_COMPARE };

/* Only the node's own data centre matters to a local quorum, so the loss of a link does not put the node behind. */
enum catchup_local { CATCHUP_LOCAL_WHOLE, CATCHUP_LOCAL_CUT_OFF, CATCHUP_LOCAL_RETURNED };

struct catchup {
    enum catchup_stage stage; /* of what a node does that was away; one that was not is done */
    bool behind;              /* it was away, or a peer keeps rows for it */
    bool cut_off;             /* it does not reach most members any more */
    enum catchup_local local;
    bool owed_locally; /* A member of this data centre keeps rows for this node. */
    uint64_t since_us;
    uint64_t doubted_us; /* what peers were asked before this says nothing of what they keep now */
    uint64_t ask_us;
};

void catchup_begin(struct node *n, bool away); /* this node has started, or others have not heard of it */
void catchup_idled(struct node *n, uint64_t idle_us); /* so long after the step before */
void catchup_told(struct node *n, struct peer *p, uint64_t keeps, bool first); /* by a WELCOME */
int catchup_ring_set(struct node *n);
void catchup_peer_set(struct node *n, uint32_t member, bool reachable);
bool catchup_behind(const struct node *n); /* others may have rows that it lacks, and will get later */
bool catchup_behind_for(const struct node *n, bool local_quorum);
/* As catchup_behind_for, but false if the node is only cut off from most members, and so has nothing to wait for. */
bool catchup_is_under_way(const struct node *n, bool local_quorum);
/* Rows that it missed are on their way from others than `member`, which would rely on what is here. */
bool catchup_lacks(const struct node *n, uint32_t member);
void catchup_tick(struct node *n);
uint64_t catchup_deadline_us(const struct node *n);

#endif
