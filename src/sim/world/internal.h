/* What the files of the simulation share.
 *     world.c    time, events, the trace          net.c     links, connections, datagrams
 *     process.c  nodes as processes               disk.c    … and what becomes of their disks
 *     service.c  what work costs                  dial.c    connections that they dial
 *     client.c   plain clients, for tests         jobs.c    storage jobs of processes
 *     kv.c       clients made of libkv's core     rings.c   which rings there were, and their members */
#ifndef SIM_INTERNAL_H
#define SIM_INTERNAL_H

#include "base/assert.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "client/clock.h"
#include "kv_error.h"
#include "sim/world/bandwidth.h"
#include "sim/world/bundle.h"
#include "sim/world/cluster.h"
#include "sim/features.h"
#include "sim/check/health.h"
#include "sim/world/kv.h"
#include "sim/world/look.h"
#include "sim/world/machine_clock.h"
#include "sim/world/observe.h"
#include "sim/check/served.h"
#include "sim/world/overload.h"
#include "sim/world/service.h"
#include "wire/wire.h"

#define SIM_BACKOFF_MIN_US UINT64_C(50000)
#define SIM_BACKOFF_MAX_US UINT64_C(1000000)
#define SIM_DIAL_LIMIT_US  UINT64_C(1000000) /* an attempt over a cut link fails after this */
#define SIM_HOLD_LIMIT_US  UINT64_C(8000000) /* a stream held back longer breaks */
#define SIM_HOLD_LOOK_US   UINT64_C(100000)
#define SIM_EPOCHS_MAX     4096u
#define SIM_CHECK_STEPS    16u /* steps between two checks of a node: all would take a third of the time */
void *sim_must(void *p);
uint64_t sim_between(struct sim *s, uint64_t min, uint64_t max);
void sim_schedule(struct sim *s, struct sim_timer *t, uint64_t at_us);
void sim_cancel(struct sim *s, struct sim_timer *t);
void sim_note(struct sim *s, uint64_t a, uint64_t b); /* into the trace */

/* ---- net ---- */

/* One end of a connection: a process, or a client. */
struct end {
    uint32_t node;   /* 0: a client's */
    uint64_t serial; /* of the process */
    uint32_t client;
    uint32_t place;    /* of a client, as for sim_kv_place */
    uint32_t party;    /* of a client, as sim/world/observer.h numbers it */
    struct sim_kv *kv; /* libkv's; NULL: a caller's */
    uint32_t member;   /* dialler only: how its core calls the other end */
    bool open;
    uint64_t read_turn, written_turn; /* of its thread, the last in which it was; one more than that */
    uint64_t last_us;                 /* the last packet towards this end arrives then: they stay in order */
    struct list held;                 /* packets towards this end that a cut link keeps back */
    uint64_t held_since_us;
    struct flow *flow;     /* The frames towards this end on a link with a bandwidth, or NULL. */
    struct bundle *bundle; /* The bundle that the next message towards this end may join, or NULL. */
    bool sends_batches;
};

/* The node whose links decide whether this end is cut off. */
static inline uint32_t end_place(const struct end *e)
{
    return e->node ? e->node : e->place;
}

struct sim_conn {
    struct list link;
    uint64_t id;
    struct end ends[2];  /* dialler, acceptor */
    struct map asked[2]; /* of each end: the epochs that it asks for rows under, by id of the request */
};

struct net {
    struct sim_link *links;                   /* from x to, 0: clients; those that there are */
    uint64_t *arrives_us;                     /* of each link: the latest datagram under way */
    struct sim_usage sent[SIM_NODES_MAX + 1]; /* by each node, restarts included */
    struct list conns, bundles;
    struct map by_id;
    struct bandwidth bandwidth;
    uint64_t next_conn;
    uint64_t next_message;
    sim_filter_fn *drops;
    void *drops_arg;
    uint64_t last_expired; /* Datagrams up to this id are no longer delivered. */
};

void net_init(struct sim *s);
void net_deinit(struct sim *s);
struct sim_conn *net_connect(struct sim *s, struct end dialler, uint32_t to);
struct sim_conn *net_find(struct sim *s, uint64_t id);
void net_send(struct sim *s, struct sim_conn *c, int from, const struct message *m);
void net_close(struct sim *s, struct sim_conn *c, int from);
void net_datagram(struct sim *s, uint32_t from, const struct addr *to, const struct message *m);
void net_expire_datagrams(struct sim *s); /* Drops all datagrams that are in flight. */
size_t net_link_index(const struct sim *s, uint32_t from, uint32_t to);
bool net_chance(struct sim *s, uint32_t percent);
uint64_t net_delay_us(struct sim *s, uint32_t from, uint32_t to);
bool net_interfere(struct sim *s, struct sim_timer *t, uint64_t id);
void net_encode(const struct message *m, struct buf *out);
void net_process_gone(struct sim *s, uint32_t node, uint64_t serial);
bool net_is_cut(const struct sim *s, uint32_t from, uint32_t to);
bool net_stalls(const struct sim *s, uint32_t from, uint32_t to); /* streams: cut or clogged */

/* ---- process ---- */

struct dial {
    bool wanted;
    struct addr addr;
    struct sim_conn *conn;
    uint64_t backoff_us;
    uint64_t attempt; /* of several scheduled attempts only the latest counts */
};

/* Addresses that a node takes along when it begins anew. */
#define SIM_OTHERS_MAX 16u

struct process {
    uint32_t index;
    struct sim_setup setup;
    struct machine_clock clock;
    struct sim_store *store;
    struct node *node; /* NULL: not running */
    uint64_t serial;   /* of the process */
    struct thread loop;
    struct disk disk;
    struct overload overload;
    struct core_pool cores; /* of its own machine */
    uint64_t steps;         /* restarts included */
    struct sim_timer tick;
    struct sim_timer doom; /* it dies then, or earlier: in the middle of its next write */
    struct sim_timer torn; /* its store tells it what it has lost */
    bool doom_is_power;
    uint64_t last_write_us;
    uint64_t synced_us;     /* the store was last synced, unless it is always */
    uint64_t said_hlc;      /* the largest of its store, restarts included */
    uint64_t ever_said_hlc; /* The same over all its stores. */
    uint64_t census_us;     /* When the node is next told its store's census. */
    struct belief_seen {
        uint64_t generation;
        uint32_t incarnation;
    } believed[SIM_MEMBERS_MAX + 1]; /* of each member, since the start */
    uint64_t epoch_seen;             /* of its ring, since the start */
    uint64_t epoch_most;             /* the newest that it has had, in any life */
    uint64_t epoch_believed;         /* when `believed` was last looked at */
    bool paused;
    struct list backlog;                    /* timers that fired meanwhile, in order */
    struct dial dials[SIM_MEMBERS_MAX + 1]; /* by member id */
    bool put_back;                          /* its store is an older copy */
    struct sim_store
        *displaced; /* The store that this copy has replaced, until the copy is heard or wiped. */
    bool exiting;
    bool exited;
    int exit_status;
    struct addr
        others[SIM_OTHERS_MAX]; /* it began anew, and knew them there: as kvd it founds nothing then */
    uint32_t others_count;
    bool retired; /* Its data centre has been retired, or is being retired. */
    bool wiped;   /* it lost a disk, so the operator has added --join to its settings */
    struct buf log;
};

void process_init(struct sim *s, uint32_t index);
void process_deinit(struct sim *s, struct process *p);

/* The process sends more than a handshake on a connection. If its store was rolled back, the old data can now reach others. */
void process_is_heard(struct sim *s, struct process *p);
void process_new_store(struct sim *s, struct process *p);
void process_tell_gaps(struct sim *s, struct process *p);
void process_step(struct sim *s, struct process *p, const struct event *e);
/* Returns the number of events that the step has taken, as node_step_many does. The process may have ended. */
uint32_t process_step_many(struct sim *s, struct process *p, const struct event *events, uint32_t count);
void process_submit(struct sim *s, struct process *p, struct effect *e);
struct process *process_at(struct sim *s, const struct addr *addr);
void process_want_peer(struct sim *s, struct process *p, uint32_t member, const struct addr *addr,
                       bool later);
void process_conn_lost(struct sim *s, struct sim_conn *c, int end);

/* Whether the process is paused, or busy with other things before this one, which costs `ns`; the timer then
 * fires again when its turn comes. */
bool process_defers(struct sim *s, uint32_t node, struct sim_timer *t, uint64_t ns);

/* ---- client ---- */

struct sim_call {
    struct list link;
    uint64_t id;
    uint32_t client;
    uint32_t node;
    bool sent;
    struct message request; /* key and row are owned */
    struct buf key;
    struct buf value;
    struct sim_options options;
    struct sim_reply reply;
};

struct caller {
    const char *name; /* may be NULL */
    struct client_clock clock;
    uint64_t origin;
    struct sim_conn *conns[SIM_NODES_MAX + 1];
    bool welcomed[SIM_NODES_MAX + 1];
    uint64_t heard[SIM_NODES_MAX + 1];
    uint64_t cluster[SIM_NODES_MAX + 1];
};

void caller_message(struct sim *s, struct sim_conn *c, struct message *m);
void caller_conn_lost(struct sim *s, struct sim_conn *c);
void callers_deinit(struct sim *s);

/* ---- kv ---- */

bool sim_kv_defers(struct sim *s, struct sim_kv *kv, struct sim_timer *t, enum message_type type);
void sim_kv_message(struct sim *s, struct sim_conn *c, struct message *m);
void sim_kv_receiving(struct sim_conn *c, const struct frame *frame);
void sim_kv_conn_lost(struct sim *s, struct sim_conn *c);

struct sim {
    struct sim_config config;
    uint64_t now_us;
    struct heap events;
    struct prng prng;
    bool reseeds;          /* The run follows a plan, so every event seeds `prng` anew. */
    uint32_t simultaneous; /* the number of earlier events at now_us */
    uint64_t trace;
    struct net net;
    struct process processes[SIM_NODES_MAX + 1];
    uint64_t next_serial;
    uint32_t moves; /* of all nodes to other addresses */
    struct tally tally;
    uint64_t active_faults; /* The bits of enum fault_class. */
    struct coverage coverage;
    struct acks *acks;           /* NULL: acknowledgements are not recorded. */
    struct health_judge *health; /* NULL: reports are not judged. */
    struct served served;
    uint32_t failed; /* the first node that left with an error */
    char failure[200];
    uint32_t backwards;               /* a node whose advertised clock went back; 0: none */
    uint32_t crossed;                 /* a node that answered under another ring than it was asked; 0: none */
    uint32_t gullible;                /* a node that went back to an older belief of a member; 0: none */
    int64_t skew_min_ms, skew_max_ms; /* that any wall clock ever had */
    struct {
        struct ring *newest;
        uint64_t changed_us;     /* When a node last adopted a ring. */
        struct sim_timer *alarm; /* goes off soon after there is a new one; NULL: none */
        uint64_t epochs[SIM_EPOCHS_MAX], hashes[SIM_EPOCHS_MAX]; /* A hash table by epoch; 0: not seen. */
        uint64_t twice;         /* an epoch of which two values were seen; 0: none */
        uint32_t undone;        /* evictions that were undone in a row, */
        uint64_t undone_serial; /* all while this was next_serial */
        uint32_t looping;       /* sim_eviction_loop */
    } rings;
    struct node_founder founders[SIM_NODES_MAX];
    struct addr join[SIM_NODES_MAX]; /* where they live */
    struct caller clients[SIM_CLIENTS_MAX + 1];
    uint32_t client_count;
    uint32_t kv_count;
    struct machine_clock client_machines[SIM_CLIENT_MACHINES];
    struct observation *observation; /* NULL: the run has no observer. */
    struct list calls;
    uint64_t next_call;
    struct core_pool cores;      /* of the one machine, if there is only one */
    struct thread client_thread; /* … on which all clients are one process */
    struct outbox out;
    bool stepping;
    struct job_done *open_job; /* The completion that the next job of this step may share, or NULL. */
    struct arena arena;        /* of the event that is being delivered */
};

#endif
