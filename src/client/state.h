/* What the files of the core share: the handle, its nodes, its requests. Private to this folder.
 *
 *     client.c   the handle: options, events, timers
 *     effects.c  the queue of effects for the shell
 *     node.c     one node: dialling, welcome, silence, its queue of tries
 *     ring.c     the ring as the cluster tells it: members to nodes, placement when it is needed
 *     lineage.c  whether that ring still describes the cluster
 *     locality.h the handle's data centre, and what is confined to it
 *     route.c    which node is asked next
 *     watch/     who follows, and is told of changes
 *
 * The engine of requests knows the kinds of request only by their rules. kind.h is its boundary, and kinds/ holds the kinds.
 *
 *     submit.c       checks and creates a request
 *     window.c       decides when it begins
 *     request.c      has its states and rounds, its timers and its end
 *     coordinator.c  asks the key's replicas, in the common case
 *     try.c          otherwise sends it to a node that coordinates it
 *     answer.c       hands that node's answer to the kind, or acts on its refusal
 *     detour.h       gets a second opinion when that node has reached only a minority
 *     sentence.c     explains the outcome, and result.c has what else the results share
 *     settle/        cares for the replicas that have not acknowledged a put when the program has its answer */
#ifndef CLIENT_STATE_H
#define CLIENT_STATE_H

#include "base/arena.h"
#include "base/heap.h"
#include "base/list.h"
#include "base/map.h"
#include "base/mutant.h"
#include "base/number.h"
#include "base/prng.h"
#include "client/client.h"
#include "client/clock.h"
#include "client/detour.h"
#include "client/kinds/kinds.h"
#include "client/watch/follow.h"
#include "client/lineage.h"
#include "client/locality.h"
#include "client/patience.h"
#include "client/session/session.h"
#include "client/settle/settle.h"
#include "client/time_sync.h"
#include "client/transfer.h"
#include "client/txn/txn_runner.h"
#include "client/window.h"
#include "ring/quorum.h"
#include "ring/ring.h"
#include "wire/wire.h"

#define CLIENT_SKEW_ZERO       (UINT32_C(1) << 31) /* a skew of 0 as it travels */
#define CLIENT_PING_ID         1u /* of questions that no request waits for; requests' ids are larger */
#define SLOT_NONE              UINT32_MAX
#define CLIENT_TRACE_MAX       64u
#define CLIENT_SPARE_MAX       1024u
#define CLIENT_ARENA_MAX_BYTES (4u << 20) /* of one request's result */

/* IDLE -> DIALLING -> GREETED -> READY, and from each of them WAITING when it fails, from there DIALLING
 * again. */
enum node_state {
    NODE_IDLE,     /* never dialled, or left alone after a failure long ago */
    NODE_DIALLING, /* CLIENT_DIAL is out */
    NODE_GREETED,  /* HELLO is out */
    NODE_READY,    /* welcomed: takes requests */
    NODE_WAITING,  /* failed; dialled again when its timer says */
};

struct client_node {
    uint32_t slot;
    struct addr addr;
    char addr_text[ADDR_TEXT_MAX];
    char name[NAME_MAX_BYTES + 1];       /* "": not known yet */
    uint32_t member;                     /* 0: not known yet */
    char datacenter[NAME_MAX_BYTES + 1]; /* From its WELCOME. Only a seed outside the ring needs it. */
    bool seed;                           /* named in the options or as `via` */
    enum node_state state;
    struct node_lineage lineage;
    struct time_sync time;
    struct settle_conn settle;
    bool ever_ready;
    bool in_ring;           /* a member of the ring we know */
    uint64_t away_until_us; /* it was away, and may have missed rows: no reads until then */
    bool silent;          /* owes an answer for longer than a hedge delay: avoided until it says something */
    bool takes_rows;      /* coordinator.c may ask it */
    bool follows;         /* it tells of changes (follow.h), */
    bool misses;          /* though not of all that others have, as it said last */
    uint32_t failures;    /* in a row */
    int refusal;          /* the status of its last REFUSED; KV_OK: none */
    char reason[120];     /* of its last failure, as a sentence */
    enum tls_failure tls; /* of its last failure */
    uint64_t dialled_us;  /* when the connection, or the attempt, began */
    uint64_t heard_us;    /* when it last sent anything */
    uint64_t asked_us;    /* when it was asked something while it owed nothing */
    uint64_t silent_since_us;
    struct transfer_signs progress;
    bool silence_said;   /* in the log */
    bool ping_out;       /* a question of our own is not answered */
    bool late;           /* It took too long to answer the previous one. */
    uint64_t pinged_us;  /* when the latest one was sent */
    uint64_t renewed_us; /* last dialled anew because it refused a stamp */
    uint32_t value_max_bytes;
    uint32_t release;   /* See release_of. */
    uint64_t process;   /* From its WELCOME. */
    uint32_t in_flight; /* frames sent and not answered, abandoned tries included */
    uint32_t mean_us;   /* of answers: RFC 6298 */
    uint32_t deviation_us;
    uint32_t quickest_us;   /* on this connection; 0: none yet */
    uint32_t round_trip_us; /* of the network: the WELCOME, or a quicker answer since */
    uint32_t farthest_us;   /* from this node to its farthest peer, as its WELCOME said */
    struct list queued;     /* tries that wait for the connection, or for room on it */
    struct list sent;       /* tries that wait for an answer */
    struct heap_node timer; /* in client.node_timers */
};

/* Homes of a key that were asked at once. */
struct asked_homes {
    struct client_node *homes[REPLICAS_MAX];
    uint8_t count;
    uint8_t waiting; /* bit i: homes[i] has not answered */
    uint64_t sent_us;
};

/* A request that is coordinated here (coordinator.c). */
struct coordination {
    struct asked_homes asked; /* a get: the first one for the value */
    struct quorum quorum;     /* Its positions are those in `asked`. */
    bool local;               /* They are the replicas of one of several data centres. */
    position_set acked;
    struct verdict_votes verdicts;
    uint64_t epoch;
    uint64_t
        asked_hlc; /* A get judges expiry at this time, because a renewal may follow the replicas' answers. */
    struct stamp seen; /* a get: what the last one holds */
    struct row found;
    struct stamp ballot; /* This and `guarded` are those of the latest reply to a read. */
    bool guarded;
};

/* A put that is answered, and that some homes have not acknowledged yet (late.c). */
struct late_put {
    struct list link; /* in client.late, by due_us; or in client.late_spare */
    uint32_t slot;    /* that its request had: answers are found by it */
    struct blob *key;
    struct row row;
    struct asked_homes asked;
    bool missed; /* a home has refused it, was lost or says nothing: a node has to see to it */
    bool local;  /* It has a local quorum. */
    uint64_t due_us;
};

enum try_state { TRY_NONE, TRY_QUEUED, TRY_SENT };

struct
try {
    struct list link; /* in its node's queued or sent */
    struct client_request *request;
    struct client_node *node;
    enum try_state state;
    uint8_t number; /* within the request; part of the wire id */
    uint64_t begun_us;
    uint64_t sent_us;
};

/* What a request waits for. request.c has the table of steps.
 *
 *     NEW --> WAITING --> READY <--> ASKED <--> PAUSED, STRANDED
 *
 * and from each of them DONE. */
enum request_state {
    REQUEST_NEW,      /* nothing: it is being filled */
    REQUEST_WAITING,  /* for its turn, in its window */
    REQUEST_READY,    /* nothing: a round begins; never between two events */
    REQUEST_ASKED,    /* for homes of its key, for nodes that coordinate it, or for both */
    REQUEST_PAUSED,   /* until retry_us */
    REQUEST_STRANDED, /* in client.stranded, for a node that can take it */
    REQUEST_DONE,     /* its result is in client.done, or with the program */
};

/* What is known of a write that is not acknowledged. Only a decisive answer or a new round lowers it. */
enum write_fate {
    FATE_UNDONE,  /* nothing was applied */
    FATE_PARTLY,  /* it was refused after some replicas had been asked */
    FATE_UNKNOWN, /* it was sent, and may be applied */
};

/* The numbers of the last answer that did not end the request. */
struct refusal {
    int status; /* KV_OK: there was none */
    struct client_node *node;
    uint8_t asked, acked, needed, hinted, reachable;
    uint32_t us;
};

struct client_request {
    struct client_done done; /* first: the shell holds it by this */
    struct list link;        /* in its window, client.stranded, done or spare, or in none */
    struct heap_node timer;  /* in client.request_timers */
    uint32_t slot;
    enum request_state state;
    struct list *recipient;        /* Where the finished request goes. NULL: nobody awaits it. */
    struct session_waiter *waiter; /* receives the finished request before that; NULL: none */
    /* What is asked. */
    const struct request_kind *kind;
    struct request_rules rules;
    union { /* The state of the kind. The engine never reads it. */
        struct {
            struct get_state get;
            struct causal_request causal; /* A read of a mergeable key has both. */
        };
        struct put_state put;
        struct {
            struct update_state update;
            struct private_request primary; /* A request on a private primary has both. */
        };
        struct scan_state scan;
        struct kv_fault fault;
        struct change_state change;
        struct msg_access access; /* Owns the text of the question, and then that of the reply. */
        struct txn_run *txn;      /* The transaction whose result the request carries (txn/txn_runner.c). */
        uint64_t first_sent_us;   /* Of a put that is delivered again (settle/late.c). */
    };
    bool needs_ring; /* The current round only fetches the ring. */
    uint32_t flags;  /* enum kv_flag */
    uint8_t r, w;
    struct blob *key;
    struct row row;    /* What a write sends. Its version is minted at the first sending. */
    uint64_t ttl_ms;   /* The row's expiry, counted from its version. */
    bool minted_late;  /* That version has come from a time that may have been late. */
    uint64_t asked_ms; /* When a get or an update first asked the nodes; 0 until then. */
    struct {
        struct kv_session *session;
        uint32_t restarts;
    } paged;  /* What paged.c needs to repeat the request. */
    bool via; /* one node only */
    char via_name[NAME_MAX_BYTES + 1];
    struct client_node *via_node; /* NULL: its name is not known yet */
    size_t weight_bytes;
    uint32_t answer_bytes;    /* The size of answer that the default timeout allows for. */
    uint32_t droppable_bytes; /* See client_transfer_drops. */
    /* How it goes. */
    uint64_t began_us;           /* the call */
    uint64_t lock_wait_began_us; /* The same, or the call of its transaction. See patience.h. */
    struct client_window *window;
    uint64_t admitted_us; /* when its time began */
    uint64_t timeout_us;  /* how much it has */
    uint64_t distance_us; /* added to that for a slow network; UINT64_MAX: the caller chose the timeout */
    uint64_t deadline_us;
    uint64_t hedge_us; /* UINT64_MAX: no more hedges */
    uint64_t retry_us; /* UINT64_MAX: nothing to be tried again */
    struct coordination coordination;
    struct try tries[CLIENT_TRIES_MAX];
    uint32_t sends; /* tries begun */
    uint32_t
        numbered;  /* Numbers the tries of all rounds, so that a late answer cannot match a later round. */
    uint32_t sent; /* of them and of coordinator.c, really */
    uint32_t unavailable, overloaded, again, invalid; /* answers of the kind in this round */
    uint32_t unanswered;                              /* sent in this round, and then lost */
    enum write_fate fate;
    struct {
        struct client_node *node;
        uint64_t process;
        uint64_t hlc;      /* In the header of that message. */
    } pin;                 /* Where a request with REPEAT_PINNED was last sent. */
    struct detour *detour; /* In the arena, or NULL. */
    uint8_t doubted;       /* nodes that found no row, which proved nothing */
    struct refusal refusal;
    const char
        *counted; /* how many nodes the last coordinator found, and which, in the arena; NULL: unsaid */
    const char *unsupported;     /* The sentence with which a node has refused a feature, in the arena. */
    const char *unavailable_why; /* The same, if a node has said why it is unavailable. */
    /* The story, for KV_EXPLAIN. */
    struct arena arena;
    uint32_t trace_count;
    struct kv_trace *trace; /* CLIENT_TRACE_MAX of them, with KV_EXPLAIN */
    struct blob *value;     /* what done.result.value points to */
    uint32_t tried_count;   /* nodes that this pass over the candidates has used */
    /* This is rarely used, and is not cleared for a new request. */
    uint32_t tried[CLIENT_SENDS_MAX + REPLICAS_MAX];
};

#define REQUEST_HOT_BYTES offsetof(struct client_request, tried)

/* A place in client.slots, whose index travels in ids. It is a request's until that is done, and then the late
 * put's that it leaves behind. */
struct client_slot {
    uint64_t generation; /* counts its uses; 40 bits travel */
    struct client_request *request;
    struct late_put *late;
    uint32_t next_free;
};

struct client {
    /* Options. */
    uint8_t r, w;
    bool strict;
    bool waits; /* for each call, and does nothing between them */
    uint64_t timeout_us;
    uint64_t connect_us;
    bool via;
    char via_text[ADDR_TEXT_MAX];
    /* The cluster. */
    char cluster[NAME_MAX_BYTES + 1]; /* "": not known yet */
    bool cluster_known;               /* a node has said what headers carry: */
    uint64_t cluster_hash;
    enum topology topology;  /* as the last WELCOME said */
    struct client_node *hub; /* where there is one; NULL: none, or not known yet */
    struct client_clock clock;
    uint64_t time_look_us;        /* When client_time_refresh next looks for old samples. */
    struct ring_value ring_value; /* epoch 0: none yet */
    uint64_t ring_hash;
    struct ring *ring; /* its placement, or that of an earlier one: client_ring makes it anew when needed */
    bool ring_stale;   /* a node knows a newer one */
    struct client_lineage lineage;
    struct client_locality locality;
    uint64_t ring_asked_us;
    uint64_t ring_due_us; /* it is not asked for before */
    uint64_t lost_us;     /* a member was lost then; 0: all are there */
    uint64_t seek_us;     /* its address is asked for then */
    /* Nodes. */
    struct client_node **nodes;
    uint32_t node_count;
    uint32_t node_cap;
    uint32_t ready_count;
    bool ever_ready;
    uint32_t rotor;     /* spreads requests that any node may take */
    struct map members; /* id -> node */
    struct heap node_timers;
    /* Requests. */
    struct client_slot *slots;
    uint32_t slot_count;
    uint32_t slot_cap;
    uint32_t free_slot; /* the first; SLOT_NONE: none is free */
    uint32_t pending;
    size_t pending_bytes;
    struct client_window window, bulk_window;
    struct client_window linearizable_window; /* Used only if local quorums are the default. */
    uint64_t last_submit_us;
    uint32_t hedge_tokens; /* in 1/CLIENT_HEDGE_EARN of a hedge */
    struct heap request_timers;
    struct list stranded; /* no node can take them now; they go on when one is welcome */
    struct list done;
    uint32_t unconnected; /* homes that were wanted and never dialled */
    uint32_t own_count;   /* pending ones of the library's own */
    struct list spare;    /* for reuse */
    uint32_t spare_count;
    struct list late;
    uint32_t late_count;
    struct list late_spare;
    uint32_t late_spare_count;
    struct settle settle;
    struct client_follow follow;
    struct client_sessions sessions;
    struct client_txns txns;
    struct put_queues put_queues;
    uint32_t value_bytes;     /* Of the latest value that has arrived; 0: there was none. See transfer.h. */
    uint32_t droppable_bytes; /* The sum over its requests. */
    uint32_t lock_wait_ms;    /* 0: no limit. See patience.h. */
    bool closed;
    char refusal[320]; /* See client_refusal. */
    uint64_t origin;
    struct prng prng;
    /* Effects not taken yet, oldest at `effect_first`. */
    struct client_effect *effects;
    size_t effect_first;
    size_t effect_count;
    size_t effect_cap;
    struct client_effect scrap; /* takes an effect that there is no memory for: timers make up for it */
};

static inline bool client_is_write(const struct client_request *r)
{
    return r->rules.effect >= EFFECT_PREPARES;
}

static inline bool client_round_writes(const struct client_request *r)
{
    return r->rules.effect >= EFFECT_WRITES && !r->needs_ring;
}

static inline bool client_round_prepares(const struct client_request *r)
{
    return r->rules.effect == EFFECT_PREPARES && !r->needs_ring;
}

static inline bool client_runs_paxos(const struct client_request *r)
{
    return r->rules.repeat == REPEAT_DEDUPLICATED;
}

/* Whether the write may have been applied, so that only `pin.node` may receive it. */
static inline bool client_is_pinned(const struct client_request *r)
{
    MUTANT(resend_elsewhere, return false);
    return r->rules.repeat == REPEAT_PINNED && r->fate != FATE_UNDONE;
}

/* Of one key: what a home of it does best. */
static inline bool client_has_home(const struct client_request *r)
{
    return r->rules.route >= ROUTE_NEAR_REPLICA;
}

static inline uint32_t client_elapsed_us(const struct client_request *r, uint64_t now_us)
{
    return (uint32_t)(now_us - r->began_us);
}

static inline struct kv_stamp client_public_stamp(struct stamp s)
{
    return (struct kv_stamp){s.hlc, s.origin};
}

/* effects.c */
struct client_effect *client_effect_add(struct client *c, enum client_effect_type type, uint32_t node);
struct message *client_send(struct client *c, const struct client_node *p, enum message_type type,
                            uint64_t id);
void client_log(struct client *c, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* node.c */
int client_node_add(struct client *c, const struct addr *addr,
                    struct client_node **out); /* or the one that is there */
struct client_node *client_node_named(const struct client *c, const char *name);
struct client_node *client_node_at(const struct client *c, const struct addr *addr); /* NULL: unknown */
void client_node_hello(struct client *c, const struct client_node *p, uint64_t id);
void client_node_destroy(struct client_node *p);
void client_node_want(struct client *c, uint64_t now_us,
                      struct client_node *p); /* dial it, if it is not connected */
void client_node_flush(struct client *c, uint64_t now_us, struct client_node *p); /* send what waits */
void client_node_drop(struct client *c, uint64_t now_us, struct client_node *p, const char *reason);
void client_node_renew(struct client *c, uint64_t now_us,
                       struct client_node *p); /* dial anew: its clock may have moved */
void client_node_silent(struct client *c, uint64_t now_us, struct client_node *p);
void client_node_heard(struct client *c, uint64_t now_us, struct client_node *p);
/* Sends a question for which no request waits, unless one is still unanswered. */
void client_node_ping(struct client *c, uint64_t now_us, struct client_node *p, enum message_type type);
void client_node_ping_answered(struct client *c, uint64_t now_us, struct client_node *p);
bool client_node_is_late(const struct client_node *p, uint64_t now_us);
/* When a node that is silent, or still being dialled, counts as down (CLIENT_PING_US). */
uint64_t client_node_down_us(const struct client_node *p);
void client_node_measure(struct client_node *p, uint64_t took_us);
void client_node_answered(struct client_node *p, uint64_t took_us); /* measures an answer that did arrive */
bool client_node_crowded(const struct client_node *p);
uint64_t client_node_hedge_us(const struct client_node *p, size_t bytes);
uint64_t client_node_load(const struct client_node *p);
bool client_node_room(const struct client_node *p);
void client_node_asked(struct client_node *p, uint64_t now_us);
const char *client_node_name(const struct client_node *p);
void client_node_redial(struct client *c, uint64_t now_us, struct client_node *p); /* Queued tries stay. */
void client_nodes_reconnect(struct client *c, uint64_t now_us);
void client_node_tick(struct client *c, uint64_t now_us, struct client_node *p);
void client_node_stood_still(struct client *c, uint64_t now_us, struct client_node *p);
void client_node_welcome(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);
void client_node_refused(struct client *c, uint64_t now_us, struct client_node *p,
                         const struct msg_refused *m);

/* address.c */
void client_address_lost(struct client *c, uint64_t now_us, const struct client_node *p);
void client_address_take_hub(struct client *c, uint64_t now_us, const struct msg_welcome *w);
void client_address_move(struct client *c, struct client_node *p, const struct addr *to);
void client_address_look(struct client *c, uint64_t now_us); /* whether it is time to ask where others live */

/* The node that the request needs cannot be reached. Returns true while another node may yet report a new address. */
bool client_address_await(struct client *c, uint64_t now_us, struct client_request *r);
void client_address_take(struct client *c, uint64_t now_us, const struct msg_status *m);

/* ring.c */
struct client_node *client_any_ready(const struct client *c); /* NULL: none is */
/* A header says that there is a ring of this epoch. */
void client_ring_heard(struct client *c, uint64_t now_us, struct client_node *p, uint64_t epoch);
void client_ring_want(struct client *c, uint64_t now_us,
                      struct client_node *p);                        /* p: a node that has it; NULL: any */
void client_ring_map(struct client *c, const struct member *member); /* to the node that is it */
int client_ring_adopt(struct client *c, const struct blob *value);
const struct ring *client_ring(struct client *c); /* placement; NULL: no ring yet */
const char *client_member_name(const struct client *c, uint32_t member, struct arena *arena);

/* route.c */
struct client_node *client_route(struct client *c, uint64_t now_us, const struct client_request *r);
/* Whether the request can never go to the node, because of its data centre. */
bool client_route_excludes(const struct client *c, const struct client_request *r,
                           const struct client_node *p);
/* Whether a node that the request may use has been connected before, or is being dialled for the first time. */
bool client_route_ever_ready(const struct client *c, const struct client_request *r);
bool client_route_connecting(const struct client *c, const struct client_request *r);
/* Whether a majority of the key's replicas seems reachable, and one of them may still answer. */
bool client_route_reaches_majority(struct client *c, uint64_t now_us, const struct client_request *r);
bool client_needs_hub(const struct client *c, const struct client_request *r);
bool client_route_tried(const struct client_request *r, const struct client_node *p);
void client_route_note_tried(struct client_request *r, const struct client_node *p);

/* coordinator.c */
bool client_coordinate(struct client *c, uint64_t now_us,
                       struct client_request *r); /* false: a node has to */
void client_homes_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);
void client_homes_lost(struct client *c, uint64_t now_us, const struct client_node *p);
/* Whether one that has not answered has said nothing at all since then; it is avoided from here on. */
bool client_homes_silent(struct client *c, uint64_t now_us, const struct asked_homes *asked,
                         uint64_t since_us);
/* A node is asked as well, but none of those that are late. */
void client_homes_avoid(struct client_request *r);
void client_homes_unanswered(struct client_request *r); /* and will not be: what that means for its fate */
/* The replicas' answers decide nothing, so a node is asked. */
void client_turn_to_node(struct client *c, uint64_t now_us, struct client_request *r);
void client_homes_end(struct client_request *r); /* answers change nothing any more */
/* Stops waiting for `p`, which has answered or was lost. Returns its position, or the empty set if it was not awaited. */
position_set client_homes_settle(struct asked_homes *asked, const struct client_node *p);

/* settle/late.c */
/* W homes have the put: takes the slot over if others have not. False: no memory. */
bool client_late_begin(struct client *c, uint64_t now_us, struct client_request *r);
void client_late_answer(struct client *c, struct late_put *late, int status); /* of one more home */
uint64_t client_late_deadline_us(const struct client *c);
void client_late_tick(struct client *c, uint64_t now_us);
void client_late_stood_still(struct client *c, uint64_t for_us);
void client_late_destroy(struct list *head); /* all in it */

/* request.c */
void client_request_move(struct client_request *r, enum request_state to);
bool client_request_tried(const struct client_request *r); /* at a node, now */
void client_request_doubt(struct client_request *r, enum write_fate fate);
void client_request_set_timer(struct client *c, struct client_request *r);
/* Lengthens a default timeout for a node that is far away, or far from its peers. */
void client_request_allow_for(struct client *c, struct client_request *r, const struct client_node *p);
/* Its turn has come, or its next round. */
void client_request_begin(struct client *c, uint64_t now_us, struct client_request *r);
void client_request_go(struct client *c, uint64_t now_us, struct client_request *r);
void client_request_retry(struct client *c, uint64_t now_us, struct client_request *r, uint64_t base_us,
                          uint32_t nth);
/* Sends nothing more, and waits for the deadline. */
void client_request_wait_out(struct client *c, struct client_request *r);
void client_request_end_tries(struct client_request *r);
void client_request_next_round(struct client *c, uint64_t now_us, struct client_request *r);
/* No good answer will come: ends with the best that is known. */
void client_request_fail(struct client *c, uint64_t now_us, struct client_request *r);
/* The same for a request whose cause of failure is known. */
void client_request_stop(struct client *c, uint64_t now_us, struct client_request *r, int status);
/* Finishes with `status`, unless the fate of a write contradicts it. */
void client_request_give_up(struct client *c, uint64_t now_us, struct client_request *r, int status);
void client_request_finish(struct client *c, uint64_t now_us, struct client_request *r, int status);
void client_request_tick(struct client *c, uint64_t now_us, struct client_request *r);
void client_request_stood_still(struct client *c, uint64_t now_us, struct client_request *r, uint64_t for_us);
void client_requests_ring_arrived(struct client *c, uint64_t now_us);
void client_requests_wake(struct client *c, uint64_t now_us); /* the stranded: a node is welcome */

/* submit.c */
/* Records the sentence for client_refusal, and returns `status`. */
int client_refuse(struct client *c, int status, const char *format, ...)
    __attribute__((format(printf, 3, 4)));
int client_check_ttl(struct client *c, const struct kv_request *q, uint64_t ttl_ms);
int client_check_key(struct client *c, const struct client_order *o);
int client_copy_bytes(struct bytes from, struct blob **out);
/* A request that is not launched stays the caller's. */
int client_request_create(struct client *c, uint64_t now_us, const struct request_kind *kind,
                          const struct client_order *o, struct client_request **out);
int client_request_launch(struct client *c, uint64_t now_us, struct client_request *r);
/* Both in one call. */
int client_request_start(struct client *c, uint64_t now_us, const struct request_kind *kind,
                         const struct client_order *o);
/* A pending write of the library's own, which ignores the handle's options and waits for no turn. The caller begins it.
 * NULL: no memory, or no slot. */
struct client_request *client_request_spawn(struct client *c, uint64_t now_us,
                                            const struct request_kind *kind, struct blob *key,
                                            const struct row *row);
void client_slot_free(struct client *c, uint32_t slot);
void client_request_destroy(struct client_request *r);
void client_request_recycle(struct client *c, struct client_request *r); /* for another one */

/* try.c */
/* `number`: of the try; 0: of the request itself, to homes. */
uint64_t client_id(const struct client *c, const struct client_request *r, uint8_t number);
struct client_slot *client_id_slot(const struct client *c, uint64_t id); /* NULL: what had it is over */
uint8_t client_id_number(uint64_t id);
struct try *client_try_find(struct client *c, const struct client_node *p, uint64_t id);
/* Drops the version of a write unless a replica may have it, so that the next sending mints another. */
void client_try_drop_version(struct client_request *r);
void client_try_mint(struct client *c, uint64_t now_us, struct client_request *r);
/* Returns the cluster's time. The first call for a request also stores it in the request's `asked_ms`. */
uint64_t client_try_note_question(const struct client *c, uint64_t now_us, struct client_request *r);
/* The time that the coordinator is given. */
uint32_t client_time_left_us(const struct client_request *r, uint64_t now_us);
void client_try_begin(struct client *c, uint64_t now_us, struct client_request *r, struct client_node *p);
/* How long its answer is waited for before another one is begun. */
uint64_t client_try_patience_us(struct client *c, const struct client_request *r,
                                const struct client_node *p);
void client_try_send(struct client *c, uint64_t now_us, struct try *t);
void client_try_end(struct try *t);
void client_try_unanswered(struct try *t); /* and will not be: what that means for its fate */
void client_try_lost(struct client *c, uint64_t now_us, struct try *t);
/* `p` exits. Takes back the pinned writes that it has not read, so that they count as never sent. */
void client_tries_take_back(struct client_node *p, uint64_t unread_hlc);

/* answer.c */
/* A node has refused the request, which goes on elsewhere, goes on later, or fails. */
void client_answer_refused(struct client *c, uint64_t now_us, struct client_request *r,
                           struct refusal refusal);
/* The same for a coordinator's response, which also tells how the replicas have answered. */
void client_answer_failed(struct client *c, uint64_t now_us, const struct try *t,
                          const struct msg_response *m);
/* Finishes the request if `status` is KV_OK. Any other status is a refusal. */
void client_answer_conclude(struct client *c, uint64_t now_us, const struct try *t, int status);
/* The same for a good answer, which the kind has copied with the result `rc`. A lack of memory is not the node's refusal. */
void client_answer_taken(struct client *c, uint64_t now_us, const struct try *t, int rc);
void client_answer(struct client *c, uint64_t now_us, struct client_node *p, const struct message *m);

/* sentence.c */
/* "1 of 2 needed homes answered: n3; n1 and n2 cannot be reached"; NULL: the coordinator names none. */
const char *client_counted(struct client *c, struct client_request *r, const struct msg_response *m);
/* "n1 and n2" whose disks an `overloaded` is due to; NULL: none is known. */
const char *client_full_disks(struct client *c, struct client_request *r, const struct msg_response *m);
/* Sets the status of the result and explains it, and lets the kind complete it. */
void client_result_end(struct client *c, uint64_t now_us, struct client_request *r, int status);

/* result.c */
void client_trace(struct client_request *r, uint64_t now_us, enum kv_trace_kind kind,
                  const struct client_node *p, int status);
void client_trace_answer(struct client_request *r, uint64_t now_us, const struct client_node *p, int status,
                         struct stamp stamp);
void client_trace_coordinator(struct client *c, const struct try *t, const struct msg_response *m);
void client_trace_sort(struct client_request *r);
/* Time left until then, at least 1 ms; 0: for ever. */
uint64_t client_ttl_left_ms(const struct client *c, uint64_t expires_hlc, uint64_t now_us);
/* These allocate in the request's arena. Without memory, the text is empty and the array NULL. */
const char *client_keep(struct client_request *r, const char *s);
void *client_array(struct client_request *r, size_t count, size_t size);

static inline const char *client_or_empty(const char *s)
{
    return s ? s : "";
}

#endif
