/* Emulated links between data centres, for a cluster on one machine (kvd --lab-links FILE).
 *
 * Each line of the file describes the link from this node to a data centre: "us 60" is a one-way delay in milliseconds, and
 * "ap cut" is a link that is down. The name * stands for every data centre that has no line. A file is used rather than
 * fault orders, because it also applies to a node that is starting or paused, and to peers that are not members yet.
 *
 * Two nodes each delay what they receive. A client has no such hook, so the node delays both directions of its connection.
 * TCP never loses a frame in the middle of a stream, so a connection that has lost one stays silent, and is closed when its
 * link is up again. */
#ifndef UV_WAN_H
#define UV_WAN_H

#include "base/list.h"
#include "server/shell/fault.h"

#define WAN_LINKS_MAX 16u
#define WAN_RELOAD_US UINT64_C(10000) /* A change of the file applies to all messages after this time. */

struct conn;
struct shell;

struct wan_link {
    char datacenter[NAME_MAX_BYTES + 1];
    uint32_t delay_ms;
    bool cut;
};

struct wan {
    uint32_t count;
    struct wan_link links[WAN_LINKS_MAX];
    uint64_t loaded_us;
    struct list severed; /* The connections that have lost a frame. */
};

struct wan_conn {
    char datacenter[NAME_MAX_BYTES + 1]; /* The name in the peer's HELLO or WELCOME. */
    bool is_client;
    struct list severed;
    uint64_t in_due_ms, out_due_ms; /* The latest delivery times, which keep the frames in order. */
};

void wan_init(struct shell *s);

/* Reloads the file, and closes the severed connections whose link is up again. The shell calls this once per second. */
void wan_tick(struct shell *s);

/* These functions add the effect of the link to a verdict. */
void wan_judge_received(struct shell *s, struct conn *c, const struct message *m, struct verdict *v);
void wan_judge_sent(struct shell *s, struct conn *c, const struct message *m, struct verdict *v);
void wan_judge_datagram(struct shell *s, uint32_t member, struct verdict *v);

/* Whether the link to the data centre of `member` is cut. */
bool wan_is_cut(struct shell *s, uint32_t member);

#endif
