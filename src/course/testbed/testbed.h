/* The machines on which the student's nodes run. They use the time, the links and the network faults of a simulation in
 * which no node of Gureum is started. There is one testbed at a time, because the env_ functions take no context.
 *
 * hosts.c has the processes and their clocks, net.c the messages, and disk.c the files. assignment.h lists what an
 * assignment adds. */
#ifndef COURSE_TESTBED_TESTBED_H
#define COURSE_TESTBED_TESTBED_H

#include "course/testbed/env.h"
#include "sim/world/internal.h"

#define TESTBED_NODES_MAX  15u /* A diagram has one more lane, for the clients. */
#define TESTBED_TIMERS     16
#define TESTBED_DISK_BYTES 16777216

#define US_PER_MS    UINT64_C(1000)
#define DELAY_MIN_US 1000u
#define DELAY_MAX_US 3000u
#define FULL_SPEED   100u /* of a clock, in percent */

/* A set of nodes is a bit mask. */
#define NODE(id) (1u << (id))
#define hosts_each(it, set)                                                                     \
    for (struct host * (it) = &testbed.hosts[1]; (it) <= &testbed.hosts[testbed.nodes]; (it)++) \
        if ((set) & NODE((it)->id))

enum host_state {
    HOST_DOWN,
    HOST_UP,
    HOST_DYING, /* It has crashed inside a sync, and the student's function has not returned yet. */
};

/* The sync in which a host will crash. A late sync follows a message or an answer of the same event, and a second
 * sync follows another sync of the same event. */
enum doom { DOOM_NONE, DOOM_NEXT_SYNC, DOOM_LATE_SYNC, DOOM_SECOND_SYNC };

struct host_timer {
    struct sim_timer event;
    struct host *host;
    uint64_t due_ticks; /* 0: not set */
};

struct host_disk {
    struct buf cached, durable;
    size_t dirty_from, dirty_to; /* Outside this range, `cached` equals `durable` as far as both reach. */
    uint64_t changed_us;         /* when a sync last changed `durable` */
};

/* What a host has cost, over all its starts. A message to the sender itself costs nothing. */
struct host_usage {
    uint64_t sent, sent_bytes;
    uint64_t received;     /* messages and requests */
    uint64_t disk_bytes;   /* after the last sync */
    uint64_t growth_bytes; /* the sum of all increases of `disk_bytes` */
};

struct host {
    uint32_t id;
    enum host_state state;
    uint32_t starts;
    uint64_t topic; /* A diagram colours the host's messages by this number, such as a term. */
    struct host_usage usage;
    enum doom doom;
    uint32_t outputs; /* the messages and answers of the current event */
    uint32_t syncs;   /* of the current event */
    /* The clock showed `ticks` at `ticks_at_us`, and gains `speed` ticks per microsecond. */
    uint64_t ticks, ticks_at_us;
    uint32_t speed;
    struct host_timer timers[TESTBED_TIMERS];
    struct host_disk disk;
    struct prng prng;
};

/* What a script does to one direction of a link, in addition to the simulator's faults. */
struct route {
    bool cut;
    uint64_t hold_until_us; /* Messages that would arrive earlier wait in `held`. */
    struct list held;
    uint64_t gap_us, delivered_us; /* A message that follows a delivery within the gap is lost. */
};

struct testbed_config {
    uint64_t seed;
    uint32_t nodes;
    uint32_t spare_nodes; /* for testbed_add_host() */
    uint32_t keys;
    uint32_t message_bytes;
    uint32_t skew_ms; /* Each clock begins at a random time up to this one. */
    bool shuffles;    /* The ids and the values of the requests reveal nothing about their order. */
};

struct testbed {
    struct testbed_config config;
    struct sim *sim;
    struct faults *faults; /* NULL until the first fault */
    uint32_t nodes;        /* including those that were added */
    struct host hosts[TESTBED_NODES_MAX + 1];
    struct host *running; /* the host that may call env_ functions */
    struct route routes[TESTBED_NODES_MAX + 1][TESTBED_NODES_MAX + 1];
    uint32_t
        flaky_percent; /* On all links, this share is lost, this share duplicated, and this share late. */
    uint64_t events, messages, disk_writes, restarts;
};

extern struct testbed testbed;

/* Starts all nodes, with empty disks and a new judge. */
void testbed_init(const struct testbed_config *config);

/* The hosts' usage and the judge's verdict stay readable until the next run. */
void testbed_deinit(void);

/* Starts a spare node, with an empty disk. */
struct host *testbed_add_host(void);

static inline uint32_t all_hosts(void)
{
    return NODE(testbed.nodes + 1) - NODE(1);
}

static inline struct host *first_host(uint32_t set)
{
    KV_ASSERT(set);
    return &testbed.hosts[__builtin_ctz(set)];
}

/* Runs until `done` holds, which may be NULL. Returns false after `limit_ms`, or as soon as the judge finds a violation. */
typedef bool testbed_condition(const void *arg);
bool testbed_run(testbed_condition *done, const void *arg, uint64_t limit_ms);

/* Both do nothing if the host is already in that state. */
void host_start(struct host *host);
void host_crash(struct host *host);

void host_set_speed(struct host *host, uint32_t percent);

/* These two enclose every event that the student's code handles. */
void host_enter(struct host *host);
void host_leave(struct host *host);

/* Returns the host that has called the env_ function `function`. */
struct host *host_calling(const char *function);

void host_disk_revert(struct host_disk *disk);

/* Replaces the disk of a host that is down with an empty one. */
void host_disk_wipe(struct host *host);

/* Cuts or restores all links between two sets of nodes, in both directions. */
void routes_set_cut(uint32_t one_side, uint32_t other_side, bool cut);

/* Stops holding messages, and delivers the held ones even if the link is cut by now. */
void route_release(struct route *route);

/* Delivers a copy of each held message, and stops holding new ones. */
void route_repeat(struct route *route);

/* Ends all network faults. */
void routes_heal(void);

#endif
