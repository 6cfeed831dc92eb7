/* The cluster time and the hybrid logical clock of a node; hlc.c has the rules. Part of internal.h. */
#ifndef NODE_HLC_H
#define NODE_HLC_H

#include "base/log.h"
#include "model/message.h"
#include "server/node/wake.h"

#define CLOCK_AHEAD_WARN_MS 5000u /* a cluster time that is further ahead of the wall clocks is reported */

struct node;
struct peer;
struct inbound;

/* What the connected clients were last sent. They carry that time forward by themselves, so a step of the
 * cluster time has to be sent to them. */
struct clock_news {
    struct clock_report report;
    uint64_t at_us;
    uint32_t steps; /* how often the cluster time has left that course */
    uint32_t leap;  /* the latest step that was so large that the peers must follow it */
    bool confirmed; /* the node had compared clocks with a peer */
    bool unsent;    /* some client has not been sent the latest step */
};

struct hlc_state {
    bool begun;             /* the wait for the peers' clocks is over */
    uint64_t wait_until_us; /* for peers' clocks, at most; 0: not waiting yet */
    uint64_t wall_ms;       /* of this step, as the machine has it */
    uint64_t taken_ms;      /* the cluster time, at taken_us */
    uint64_t taken_us;
    uint64_t cluster_ahead_ms; /* how far the cluster time is ahead of the wall clocks */
    uint64_t settled_us; /* clients are served from here on; UINT64_MAX: the first floor is not durable yet */
    uint64_t writing;    /* the floor on its way to the disk; 0: none */
    uint64_t due_us;     /* the floor is looked at again */
    bool retrying;       /* ... because the disk was full */
    uint64_t looked_us;
    int64_t ahead_ms;   /* this machine's wall clock against the median; below 0: behind */
    int64_t median_ms;  /* of ours and our peers' wall clocks, less the monotonic clock */
    uint32_t witnesses; /* peers whose wall clocks are in the median */
    int64_t latest_ms;  /* the most that median_ms can become when more peers answer, if one clock is wrong */
    bool may_lag;       /* clients may use a time that will step forward (rule 5) */
    uint64_t lagged_until_ms; /* an earlier timestamp may have come from a time that was late */
    uint64_t refused;         /* clocks of members and clients that were too far ahead */
    struct clock_news news;
    struct wake wake;
    struct log_limit warn, dispute_warn;
    uint64_t ahead_said_us; /* when event=cluster_time_ahead was last logged; 0: never */
};

void hlc_begin(struct node *n, struct now now);

/* Derives the cluster time again, because other wall clocks count now. */
void hlc_review(struct node *n);

/* Returns true if a new client's WELCOME must wait until the node knows the time. hlc_end then sends it. */
bool hlc_defer_welcome(struct node *n, struct inbound *c);

/* Learns a peer's clocks from its WELCOME. */
void hlc_compare(struct node *n, struct peer *p, const struct message *m);
struct clock_report hlc_report(const struct node *n);

/* Whether the node has compared clocks with a peer since it started or slept, or has no peers. */
bool hlc_is_confirmed(const struct node *n);

/* Returns why no TTL may begin now, as a sentence for the client, or NULL (rule 5). `is_lone_write`: the write needs no peer. */
const char *hlc_ttl_obstacle(const struct node *n, bool is_lone_write);

/* Whether a client may have taken this timestamp from a time that has stepped forward since. */
bool hlc_has_lagged(const struct node *n, uint64_t hlc);

uint64_t hlc_now(const struct node *n);
uint64_t hlc_said(const struct node *n);
void hlc_heard(struct node *n, uint64_t hlc);
void hlc_handshake(struct node *n, uint64_t hlc);
bool hlc_settled(const struct node *n);
void hlc_end(struct node *n);
void hlc_written(struct node *n, int status);

#endif
