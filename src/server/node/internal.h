/* What the files of this folder share. One file, one concept; node.c dispatches the events, loops back what a
 * part says to this node itself, and puts cluster, epoch and clock into whatever leaves.
 *
 *     node.c       the step function                  message.c    dispatch, and checks of the sender
 *     parts.c      the table of all parts             requests.c   admission of client requests
 *     replica.c    reads and writes of local rows     writes.c     the entry of rows into the store
 *     conns.c      inbound connections                peers.c      outbound connections, reachability
 *     membership.c this node's use of membership      roster.c     one interface to SWIM and the hub
 *     addresses.c  the address book                   centre.c     the duties of the hub
 *     hlc.c        the hybrid logical clock           timing.c     round-trip times
 *     status.c     STATUS and STATS                   health.c     which members hold their share
 *     transfers.c  progress reports and flow control for large values
 *     follow.c     watches                            gateways.c   the directory of gateways
 *     probe_path.c probes over TCP when UDP fails
 *
 *   ring_change/
 *     form.c       cluster bootstrap                  join.c       joining a cluster
 *     ask.c        requests for ring changes          change.c     the reconfiguration driver
 *     adopt.c      fetching and adopting a ring       gains.c      partitions to stream
 *     aside.c      eviction and return                datacenters.c  the node's data centre and factors
 *     recover.c    forced recovery                    advice.c     what an operator should do next
 *     waiting.c    why a joining node waits
 *
 *   conditional/
 *     forward.c    requests for contended keys, passed on to one coordinator
 *     lock_sweep.c the locks of dead clients          lock_log.c   the locks that a backup must see
 *
 *   mergeable/ the write path of causal keys, counters and sets; the internal.h there lists its files
 *   datacenter/ the links between data centres
 *
 *   recovery/
 *     catchup.c    catching up after an absence       standin.c    temporary replicas
 *     comparing.c  anti-entropy                       audit.c      a full comparison after a failure
 *     damaged.c    rows lost to disk damage           purging.c    tombstone garbage collection
 *     stores.c     detection of rolled-back stores    snapshot.c   starting from disk snapshots
 *     doubts.c     doubts that survive a restart      expiry.c     expired payloads and overdue garbage
 *     unsettled.c  clients that may have left a write on too few replicas
 *
 * Every function here runs inside node_step: `n->now` and `n->out` are that step's. */
#ifndef NODE_INTERNAL_H
#define NODE_INTERNAL_H

#include "base/assert.h"
#include "base/buf.h"
#include "base/map.h"
#include "base/prng.h"
#include "base/rate.h"
#include "server/acceptor/acceptor.h"
#include "server/coord/coord.h"
#include "server/coord/scan.h"
#include "server/coord/conditional/update.h"
#include "server/membership/hub/hub.h"
#include "kv_error.h"
#include "model/id.h"
#include "server/node/addresses.h"
#include "server/node/ring_change/aside.h"
#include "server/node/recovery/catchup.h"
#include "server/node/centre.h"
#include "server/node/datacenter/links.h"
#include "server/node/follow.h"
#include "server/node/gateways.h"
#include "server/node/health.h"
#include "server/node/mergeable/actor.h"
#include "server/node/ring_change/recover.h"
#include "server/node/support.h"
#include "server/node/ring_change/datacenters.h"
#include "server/node/ring_change/form.h"
#include "server/node/ring_change/gains.h"
#include "server/node/ring_change/waiting.h"
#include "server/node/recovery/comparing.h"
#include "server/node/recovery/damaged.h"
#include "server/node/conditional/forward.h"
#include "server/node/recovery/doubts.h"
#include "server/node/recovery/expiry.h"
#include "server/node/recovery/snapshot.h"
#include "server/node/recovery/standin.h"
#include "server/node/conditional/lock_log.h"
#include "server/node/conditional/lock_sweep.h"
#include "server/node/orphans/orphans.h"
#include "server/node/probe_path.h"
#include "server/node/replica.h"
#include "server/node/roster.h"
#include "server/node/hlc.h"
#include "server/node/node.h"
#include "server/node/timing.h"
#include "server/node/transfers.h"
#include "server/repair/drop.h"
#include "server/repair/entropy.h"
#include "server/repair/hints.h"
#include "server/repair/prune.h"
#include "server/repair/purge.h"
#include "server/repair/takeover.h"
#include "server/ring_paxos/paxos.h"
#include "ring/change.h"

#define FOUND_RETRY_US      UINT64_C(200000)   /* FOUND is sent again, with jitter, until there is a ring */
#define RING_FETCH_US       UINT64_C(200000)   /* a newer ring is asked for at most this often */
#define REFUSED_RETRY_US    UINT64_C(10000000) /* a peer that refused this node is dialled again after this */
#define AGAIN_RETRY_US      UINT64_C(1000000)  /* ... or after this, when it said so */
#define TWIN_WATCH_US       UINT64_C(3000000)  /* a second process of a member is refused after this */
#define META_RETRY_US       UINT64_C(500000)   /* a disk that was full is tried again */
#define STOP_GRACE_US       UINT64_C(5000000)  /* requests in flight at EV_STOP get this long */
#define CLOCK_WAIT_US       UINT64_C(2000000)  /* after a start: how long peers' wall clocks are awaited */
#define CLOCK_ASK_US        UINT64_C(1000000)  /* one peer is asked what time it is there */
#define CLOCK_ROUND_TRIP_US UINT64_C(1000000)  /* an answer that took longer does not say what time it is */
#define CLOCK_LOOK_US       UINT64_C(10000000) /* how often we compare our clock with our peers' */
#define REPLICA_OPS_MAX     32768u             /* storage operations in flight; a power of two */
#define NEWCOMERS_MAX       16u                /* strangers with our cluster's name that `status` shows */
#define NEWCOMER_KEEP_US    UINT64_C(30000000)

/* The serials of this folder's own storage operations (ID_NODE). */
enum node_op {
    OP_FLOOR = 1,
    OP_RING,
    OP_ACCEPTED,
    OP_MEMBER,
    OP_STORES,
    OP_ADDRESSES,
    OP_WHOLE,
    OP_PROMISES,
    OP_DOUBTS,
    OP_FLOORS,
    OP_GAINS,
    OP_SNAPSHOT,
    OP_SUPPORT,
    OP_RETURNS
};
#define OP_BITS 8u /* above them: which partitions are whole (damaged.c), which note (gains.c) */

/* ---- message.c ---- */

void message_inbound(struct node *n, struct endpoint from, struct message *m); /* of an accepted connection */
void message_dialled(struct node *n, struct endpoint from, struct message *m); /* of one to a member */
void message_datagram(struct node *n, const struct event *in);
void message_own(struct node *n, struct message *m); /* from this node to itself */

/* ---- peers.c: one per member but this node (before there is a ring: per founder), in order of id ---- */

struct peer {
    uint32_t id;
    struct addr addr;       /* where it is dialled */
    uint32_t place;         /* of those where it may be (addresses.c) */
    bool connected;         /* the dialled connection is there */
    bool up;                /* ... and it answered our HELLO as the member it should be */
    bool reachable;         /* up, and not seen dead: what coord, scans and hints were told */
    bool behind;            /* it was away, and has not got yet what it missed, as it said last */
    uint64_t done_for;      /* as its WELCOME said last */
    bool owes;              /* it keeps rows for this node, or has not said yet that it does not */
    bool offset_known;      /* wall_offset_ms was learned */
    int64_t wall_offset_ms; /* its wall clock minus our monotonic one */
    uint64_t offset_asked_us;
    uint64_t said_hlc;      /* The clock in its latest WELCOME. */
    uint64_t store_id;      /* of the process that welcomed us */
    uint64_t generation;    /* of it */
    struct addr advertised; /* where others reach it, as it says itself; port 0: not known */
    uint64_t advertised_generation;
    uint64_t twin_generation; /* of a process that said HELLO while the member's own was connected */
    uint64_t twin_since_us;
    uint64_t retry_us;            /* it refused us and is left alone until then; UINT64_MAX: no */
    uint32_t release;             /* From its latest HELLO or WELCOME; 0 until then. */
    uint64_t forward_after_us;    /* Nothing is forwarded to it before this time. */
    bool guest;                   /* it refused us because we are no member, and hears us all the same */
    uint64_t epoch;               /* of the ring that it has adopted, as far as we heard */
    uint64_t dead_since_us;       /* as membership says; 0: it is not */
    struct msg_progress progress; /* the last it sent */
    uint64_t progress_epoch;      /* The epoch of its ring at that time. */
    struct peer_health health;
    struct peer_timing timing;
    struct probe_path path;
    struct log_limit refused; /* it refused this node, or is another than expected */
};

struct peers {
    struct peer *items;
    uint32_t count;
    bool hoped;        /* made before there was a ring: which member has which address was not known */
    bool introduced;   /* a member has welcomed this process: only then it gossips */
    uint32_t asked;    /* how often a peer was asked for the time */
    uint64_t asked_us; /* when last */
};

struct peer *peers_find(const struct node *n, uint32_t member);
bool peers_are_most(const struct node *n); /* the reachable ones and this node, of all that are not evicted */
bool peers_most_answer(const struct node *n); /* The same, without those that have left a ping unanswered. */
const char *peers_name(const struct node *n, uint32_t member);
int peers_set(struct node *n); /* from the ring, or the founders before it. KV_E_NO_MEMORY */
void peers_connected(struct node *n, uint32_t member);
void peers_lost(struct node *n, uint32_t member);
void peers_dial_now(struct node *n, struct peer *p, const struct addr *addr);
const struct addr *peers_where(const struct peer *p); /* it is alive; it is up */
void peers_say_hello(struct node *n, struct peer *p);
/* Whoever refuses us is not asked again at the shell's pace. */
void peers_leave_alone(struct node *n, struct peer *p, uint64_t delay_us);
void peers_not_there(struct node *n, struct peer *p, uint64_t pause_us); /* it is not where it was dialled */
void peers_message(struct node *n, struct peer *p, struct message *m);   /* WELCOME, REFUSED */
void peers_member_changes(struct node *n);

void peers_tick(struct node *n);
uint64_t peers_deadline_us(const struct node *n);
void peers_check(const struct node *n);
void peers_deinit(struct node *n);

/* ---- membership.c */

int membership_create(struct node *n); /* by the ring in force. KV_E_NO_MEMORY */
void membership_heard(struct node *n, uint32_t member, uint64_t generation, const struct addr *addr);
void membership_lost(struct node *n, uint32_t member);        /* our connection to it broke */
bool membership_alive(const struct node *n, uint32_t member); /* or suspect */
void membership_datagram(struct node *n, const struct addr *from, const struct message *m);
void membership_message(struct node *n, struct endpoint from, const struct message *m); /* SYNC..., LIST... */
void membership_copy(struct node *n, struct endpoint from,
                     const struct message *m); /* A datagram's, over TCP. */
void membership_leave(struct node *n);
void membership_tick(struct node *n);
uint64_t membership_deadline_us(const struct node *n);
void membership_check(const struct node *n);
void membership_deinit(struct node *n);

/* ---- conns.c: connections that others made to us, from their HELLO on ---- */

struct inbound {
    uint64_t id;
    uint32_t member;  /* 0: a client, or a guest */
    bool guest;       /* a node that is no member: it may ask to become one, within a stranger's limits */
    bool hears_rings; /* It accepts a MSG_RING that it has not asked for. */
    bool handles_pages;
    uint64_t store_id;
    uint32_t clock_steps;          /* struct clock_news, when the time was last sent */
    uint32_t requests;             /* a client's, not answered yet */
    char name[NAME_MAX_BYTES + 1]; /* a guest's */
    struct transfer_conn transfer;
    struct unsettled_conn unsettled;
};

#define GUESTS_MAX 16u

/* A node of this cluster's name that is no member: a wiped founder, or one that may join later. */
struct newcomer {
    char name[NAME_MAX_BYTES + 1];
    struct addr addr;
    uint64_t store_id;
    uint64_t generation;
    uint64_t seen_us;
};

#define CONN_REFUSALS 64u

struct conns {
    struct map map; /* conn id -> struct inbound */
    uint32_t clients;
    uint32_t guests;
    struct newcomer newcomers[NEWCOMERS_MAX];
    uint32_t newcomer_count;
    struct log_limit refused[CONN_REFUSALS]; /* by status */
    uint32_t own_calls; /* from this very process, which found itself at an address that it dialled */
};

struct inbound *conns_find(const struct node *n, uint64_t id);
void conns_hello(struct node *n, uint64_t id, const struct message *m);
void conns_tell_time(struct node *n, uint64_t conn, uint64_t id); /* a member has said HELLO again */
void conns_refuse(struct node *n, struct endpoint at, int status, const char *text);
void conns_closed(struct node *n, uint64_t id);
void conns_answered(struct node *n, uint64_t id);
void conns_ring_changed(struct node *n); /* closes those of members that are none any more */
void conns_announce_ring(struct node *n);
void conns_deinit(struct node *n);

/* ---- adopt.c ---- */

struct adopt {
    struct ring *next;       /* on its way to the disk, or there and not in force yet; NULL: none */
    struct blob *next_value; /* its encoding */
    uint64_t known_us;       /* since when */
    bool written;            /* it is on disk */
    struct blob *value;      /* of n->ring, */
    struct blob *plain; /* and for those who do not know of members that are set aside; NULL: it has none */
    uint64_t asked_us;  /* a newer ring was last asked for */
    uint64_t retry_us;  /* the disk was full; UINT64_MAX: no */
    uint32_t member;    /* as which this store was taken into a ring, as the disk has it; 0: never */
    uint64_t mark_us;   /* that is written again then; UINT64_MAX: no */
    unsigned unchecked; /* node_setting bits that have not been compared with the ring yet */
};

uint64_t adopt_epoch(const struct node *n);
bool adopt_leaving(const struct node *n); /* the change under way is that this node goes */
bool adopt_stays(const struct node *n);   /* a member whether the change is undone or done */
void adopt_heard(struct node *n, struct endpoint from, uint64_t epoch);
void adopt_send(struct node *n, struct endpoint to, uint64_t id); /* as they understand it */
void adopt_message(struct node *n, const struct message *m);
void adopt_begin(struct node *n, struct bytes value);
void adopt_written(struct node *n, int status);
void adopt_look(struct node *n); /* a peer has another ring than it had */
/* At create: KV_E_CORRUPT and KV_E_INVALID with a sentence, KV_E_NO_MEMORY. */
int adopt_restore(struct node *n, struct bytes value, char error[256]);
int adopt_check_name(const struct node *n, const struct ring_value *v, char error[256]); /* KV_E_INVALID */
void adopt_start(struct node *n);
void adopt_marked(struct node *n, int status);
void adopt_tick(struct node *n);
uint64_t adopt_deadline_us(const struct node *n);
void adopt_check(const struct node *n);
void adopt_deinit(struct node *n);

/* ---- stores.c ---- */

struct store_seen {
    uint64_t store_id;
    uint64_t generation; /* of the process that introduced itself last */
    uint64_t began;      /* sequence with which it began */
    uint64_t newest;     /* the largest that was acknowledged, restarts included */
    uint64_t epoch;      /* of its ring, if the member is given up and has said it; not written */
    bool has_refused;    /* This process has refused an outdated copy of the store. */
};

struct stores {
    struct store_seen *items;
    uint32_t count, cap;
    uint64_t due_us; /* to be written then; UINT64_MAX: nothing new */
    uint64_t written_us;
};

/* A process introduces itself with a member's store. False: the store is older than it was. */
bool stores_began(struct node *n, uint64_t store_id, uint64_t generation, uint64_t sequence,
                  bool was_refused);
void stores_acknowledged(struct node *n, const struct peer *p, uint64_t sequence);

/* Which ring a member that is given up says it has on disk; 0: it has not said. */
void stores_adopted(struct node *n, uint64_t store_id, uint64_t epoch);
uint64_t stores_epoch(const struct node *n, uint64_t store_id);
void stores_ring_changed(struct node *n);
int stores_restore(struct node *n, struct bytes in); /* at create: KV_E_CORRUPT, KV_E_NO_MEMORY */
void stores_tick(struct node *n);
uint64_t stores_deadline_us(const struct node *n);
void stores_deinit(struct node *n);

/* ---- join.c ---- */

struct join {
    struct addr *addrs; /* --join */
    uint32_t count;
    bool no_replace;
    uint64_t due_us;      /* when a member is asked, or told, again; UINT64_MAX: never */
    uint32_t next;        /* of those that are asked */
    struct addr hub_addr; /* where the hub is, as one that it is not has said; port 0: none has */
    struct log_limit refused;
    struct waiting waiting;
};

int join_init(struct node *n, const struct node_config *config, char error[256]);
bool join_active(const struct node *n); /* this node is no member and would like to be */
void join_start(struct node *n);
void join_refused(struct node *n, struct peer *p);                          /* p has made us its guest */
void join_message(struct node *n, struct peer *p, const struct message *m); /* CHANGE_REPLY */
void join_tick(struct node *n);
uint64_t join_deadline_us(const struct node *n);
void join_deinit(struct node *n);

/* ---- change.c ---- */

struct change {
    uint64_t due_us;      /* looked at again; UINT64_MAX: nothing is to be done */
    enum ring_step step;  /* that is next */
    uint64_t step_us;     /* when this node may propose it: it leaves others a lead */
    uint64_t orphan_us;   /* ... what another node proposed and did not finish */
    uint64_t minority_us; /* When this node last saw most voters dead during a change. */
    uint64_t announced;   /* epoch that was decided here and told to the peers */
    uint64_t progress_us; /* PROGRESS is said again */
    struct msg_progress said;
    uint64_t said_epoch; /* under this ring */
};

void change_question(struct node *n, struct endpoint from, const struct message *m); /* PREPARE, ACCEPT */
void change_answer(struct node *n, const struct message *m); /* PROMISE, ACCEPTED, PREEMPTED */
void change_progress(struct node *n, const struct message *m);
void change_ring_changed(struct node *n);
void change_look(struct node *n); /* proposes what is next, if anything */
int change_propose(struct node *n, struct ring_value *next, const char *what); /* `what` is for the log */
struct msg_progress change_own_progress(const struct node *n);
void change_tick(struct node *n);
uint64_t change_deadline_us(const struct node *n);

/* ---- ask.c ---- */

#define ASKS_MAX 32u

/* A client that waits to hear that a change is decided. */
struct ask {
    struct endpoint from;
    uint64_t id;
    struct ring_change change;
    uint64_t ring_epoch; /* Of the ring that the asker had. */
    uint64_t deadline_us;
};

struct asks {
    struct ask items[ASKS_MAX]; /* in order of arrival */
    uint32_t count;
    bool proposed; /* the first is what this node proposes for the next epoch */
};

void ask_message(struct node *n, const struct inbound *c, const struct message *m); /* CHANGE */
bool ask_propose(struct node *n); /* the first that is not decided yet; false: none */
void ask_look(struct node *n);    /* answers those that are decided or late */
uint64_t ask_deadline_us(const struct node *n);
const char *ask_text(struct node *n, const struct ring_change *c); /* in the arena */

/* ---- writes.c ---- */
/* Adds the effect that writes a row; all rows of a pack, of which the effect takes a reference. */
struct effect *node_write_row(struct node *n, uint64_t op, struct bytes key, const struct row *row);
void write_pack(void *node, uint64_t op, struct blob *pack);

/* ---- purging.c ---- */

int purging_create(struct node *n);   /* KV_E_NO_MEMORY */
int purging_ring_set(struct node *n); /* KV_E_NO_MEMORY */
void purging_peer_set(struct node *n, uint32_t member, bool reachable);
void purging_question(struct node *n, struct endpoint from, const struct message *m);
void purging_answer(struct node *n, const struct message *m);
void purging_stored(struct node *n, const struct event *in);
void purging_tick(struct node *n);
uint64_t purging_deadline_us(const struct node *n);
void purging_check(const struct node *n);
void purging_deinit(struct node *n);

/* ---- requests.c ---- */
struct request_counts {
    uint64_t invalid_stamps, refused, unavailable, local_gets, scans;
    uint64_t gets_ok, gets_not_found, puts_ok; /* of clients that coordinate themselves */
};

void requests_check(struct node *n, struct inbound *c, struct message *m);      /* REQUEST, SCAN */
void requests_check_rows(struct node *n, struct inbound *c, struct message *m); /* WRITE, READ of a client */
uint64_t requests_bytes(const struct node *n);

/* ---- status.c ---- */
void status_send(struct node *n, struct endpoint to, const struct message *request);
void stats_send(struct node *n, struct endpoint to, uint64_t id);

/* ---- the node ---- */

struct node {
    char name[NAME_MAX_BYTES + 1];
    char cluster[NAME_MAX_BYTES + 1];
    char zone[NAME_MAX_BYTES + 1];
    uint32_t weight;
    struct addr addr;
    struct datacenter_settings datacenter_settings;
    uint32_t partitions;
    uint32_t value_max_bytes;
    uint64_t store_id;
    uint64_t generation;
    uint64_t sequence; /* of the store when the process started */
    uint64_t cluster_hash;
    enum topology topology;
    char hub[NAME_MAX_BYTES + 1]; /* its name; "": there is none */
    uint64_t centre_refused;      /* clients that were sent to the hub */
    struct swim_config swim_config;
    struct prng prng;

    uint32_t self;     /* member id; 0: none */
    struct ring *ring; /* in force; NULL: none yet */
    /* The parts: there once this node is a member. */
    struct roster members;
    struct probe_paths probe_paths;
    struct coord *coord;
    struct scans *scans;
    struct updates *updates;
    struct forwarding forwarding;
    struct transfers transfers;
    struct lock_log lock_log;
    struct lock_sweep lock_sweep;
    struct orphans orphans;
    struct actors actors;
    struct support support;
    struct hints *hints;
    struct links links;
    struct paxos *paxos;

    struct clock clock;
    struct hlc_state hlc;
    struct peers peers;
    struct addresses addresses;
    struct conns conns;
    struct adopt adopt;
    struct form form;
    struct join join;
    struct stores stores;
    struct change change;
    struct asks asks;
    struct replica replica;
    struct acceptor *acceptor;
    struct request_counts asked;
    struct follow follow;
    struct gains gains;
    struct standin standin;
    struct aside aside;
    struct drop *drop;
    struct entropy *entropy;
    uint64_t entropy_round_us; /* 0: only when asked */
    uint64_t entropy_scrub_us;
    struct damaged damaged;
    struct catchup catchup;
    struct snapshot snapshot;
    struct health health;
    struct doubts doubts;
    struct gateways gateways;
    struct prune *prune;
    struct purge *purge;
    struct expiry expiry;
    uint64_t purge_interval_us;                       /* 0: the default */
    uint32_t row_age_max_ms, held_percent, table_max; /* See struct node_config. */
    uint64_t transfer_rate_bytes;                     /* 0: the default */
    bool scheduled;
    uint64_t hints_max_bytes;
    bool started;
    bool stopping;
    bool exited;
    enum node_fate fate;
    uint64_t stop_us;   /* at the latest */
    uint64_t misplaced; /* messages of a kind that its sender has no business to send */

    /* Of the step that is running. */
    struct now now;
    struct outbox *out;
    struct step step;
    uint32_t looped; /* effects before this one have been looked at for the loop-back */
};

/* ---- parts.c ---- */

int parts_create(struct node *n);   /* once n->self is known. KV_E_NO_MEMORY */
int parts_ring_set(struct node *n); /* n->ring is in force. KV_E_NO_MEMORY */
void parts_peer_set(struct node *n, uint32_t member, bool reachable);
void parts_stored(struct node *n, const struct event *in); /* EV_STORE_... */
void parts_tick(struct node *n);
uint64_t parts_deadline_us(const struct node *n);
void parts_check(const struct node *n);
void parts_deinit(struct node *n);

/* ---- node.c ---- */

void node_written(struct node *n, const struct event *in); /* of an operation of this folder */
const struct step *step_of(struct node *n);                /* of the step that is running */
/* Ends the process. `code` is static, and names the reason for scripts (docs/operating/monitoring.md); `text` is static or
 * in the outbox's arena. */
void node_exit(struct node *n, int status, const char *code, const char *text);
static inline bool log_may(struct node *n, struct log_limit *limit)
{
    if (!log_allowed(n->now.mono_us, &limit->last_us, &limit->suppressed))
        return false;
    limit->suppressed = 0;
    return true;
}

/* The argument `at` of the acceptor. Each use takes the current values, because the clock advances within a step. */
#define ACCEPTOR_STEP(n)                                          \
    (&(const struct acceptor_step){.now_us = (n)->now.mono_us,    \
                                   .hlc = hlc_now(n),             \
                                   .hlc_floor = (n)->clock.floor, \
                                   .ring = (n)->ring,             \
                                   .lost = &(n)->damaged.gaps,    \
                                   .out = (n)->out})

/* `op` is an enum node_op, and `value` must outlast the step. */
static inline void node_write_meta(struct node *n, uint64_t op, const char *name, struct bytes value)
{
    struct effect *e = outbox_add(n->out, EF_STORE_META);
    e->op = id_make(ID_NODE, op);
    e->meta.name = name;
    e->meta.value = value;
}

static inline uint32_t table_limit(const struct node *n, uint32_t usual)
{
    return n->table_max && n->table_max < usual ? n->table_max : usual;
}

#endif
