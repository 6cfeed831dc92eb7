/* Which members hold their share of the data, as this node sees them. Part of internal.h.
 *
 * A member counts as a replica only while nothing suggests that it lacks rows. Each node knows its own problems, and
 * the members for which it keeps overdue hints. It sends both to every member as soon as they change, in a WELCOME that
 * was not asked for, so that any node can answer `kvcli health` at once. */
#ifndef NODE_HEALTH_H
#define NODE_HEALTH_H

#include "server/node/node.h"
#include "server/node/recovery/audit.h"
#include "server/node/recovery/unsettled.h"

struct peer;

struct peer_health {
    struct condition said;   /* The peer's latest report. */
    uint64_t hints_since_us; /* This node has kept hints for the peer ever since; 0 if it keeps none. */
    uint64_t asked_us;       /* When the oldest unanswered HELLO was sent; 0 if there is none. */
    bool was_lost;           /* This process has lost contact with the peer at least once. */
};

struct health {
    struct condition announced; /* What the members were told last, */
    uint64_t done_for;          /* together with this value of standin_done_for. */
    uint64_t hints_looked_us, disk_probed_us;
    uint64_t
        lone_write_us; /* When the node last took a write with a quorum of one; 0 once all replicas have it. */
    uint32_t certificate; /* As the last EV_CERTIFICATE said. */
    struct audit audit;
    struct unsettled unsettled;
};

struct condition health_condition(const struct node *n);
void health_asked(struct node *n, struct peer *p);
void health_heard(struct node *n, struct peer *p, const struct msg_welcome *w);
void health_disk_probed(struct node *n, const struct event *in);
/* Looks at the quorum of a client's write, which is a MSG_REQUEST or a MSG_WRITE. */
void health_note_write(struct node *n, const struct message *m);
void health_tick(struct node *n);

/* The problems of a member, which may be this node: bits of enum problem. A member that is down has none. */
uint32_t health_problems(const struct node *n, uint32_t member);

/* Sets copies[i] to the number of partitions that have i complete replicas. */
void health_count_copies(const struct node *n, uint32_t copies[REPLICAS_MAX + 1]);

/* These need a ring with several data centres. */
struct datacenter_health health_of_datacenter(const struct node *n, uint32_t datacenter);
uint32_t health_members_up(const struct node *n, uint32_t datacenter);

#endif
