/* The state behind peers.h, which peers.c and mesh.c share. mesh.c keeps one link to every known gateway and reports its fate
 * to the view. peers.c publishes the view, sends the heartbeats and passes on the messages. */
#ifndef GATE_PEERS_MESH_H
#define GATE_PEERS_MESH_H

#include "gate/peers/detour.h"
#include "gate/peers/discovery.h"
#include "gate/peers/lab_cuts.h"
#include "gate/peers/link.h"
#include "gate/peers/peers.h"
#include "gate/peers/view.h"

/* A gateway is dialled at its listener's address and, if that differs, at its announced address in turn. */
struct redial {
    struct link *link; /* The attempt in progress, or NULL. */
    uint64_t due_ms;
    uint32_t delay_ms;
    uint32_t attempt;  /* Counts failures. The lowest bit chooses the address. */
    uint32_t refusals; /* Consecutive attempts that were refused. */
};

struct member {
    struct peer peer;
    struct registration registration;
    uint32_t slot;     /* In the view. */
    struct link *link; /* Established, or NULL. */
    uint64_t linked_ms;
    uint64_t noticed_ms; /* When the gateway was last reachable or listed in a directory. */
    struct redial redial;
    struct detour detour; /* It is closed while there is a link. */
    uint32_t detour_attempts;
    uint64_t lacks_link_since_ms; /* By the view's clock; 0 unless mesh_lacks_link holds. */
    struct log_limit duplicate_log, missing_log;
};

enum peers_phase { PEERS_ALONE, PEERS_RUNNING, PEERS_CLOSED };

struct peers {
    struct gate *gate;
    enum peers_phase phase;
    bool joining;
    bool stranded; /* As last published. */
    struct member self;
    struct member *members[PEERS_MAX]; /* Sorted by id. */
    uint32_t count;
    const struct member *master;
    struct view view;
    struct links links;
    struct discovery *discovery;
    struct lab_cuts cuts;
    struct list observers;
    uv_timer_t timer;
    uint32_t news; /* Bits of enum view_news that have not been acted on. */
    uint64_t heartbeat_ms;
    struct log_rate rejection_rate;
    struct log_limit full_log;
    struct peers_counters counters;
};

/* ---- mesh.c ---- */

extern const struct link_calls MESH_LINK_CALLS;

/* Takes note of a registration from a node's directory. */
void mesh_found(struct peers *p, const struct registration *r);
/* Dials, closes silent links and forgets departed gateways. */
void mesh_tick(struct peers *p);
/* Whether a first attempt to reach some gateway is still in progress. */
bool mesh_is_connecting(const struct peers *p);
/* Whether `m` is live only by the report of a third gateway. */
bool mesh_lacks_link(const struct peers *p, const struct member *m);
/* Logs that two running gateways announce `m`'s host with this port. */
void mesh_report_duplicate(struct peers *p, struct member *m, uint16_t port);
struct member *mesh_find(const struct peers *p, const char *id);

/* ---- peers.c ---- */

/* Updates the view and notifies the observers. Every event that has touched the view ends with this call. */
void peers_refresh(struct peers *p);
void peers_link_established(struct peers *p, struct member *m);
void peers_frame_received(struct peers *p, struct member *m, struct frame frame);
void peers_deliver(struct peers *p, struct member *from, struct frame message);
/* Works like peers_send, but takes no detour. */
int peers_send_frame(struct peers *p, struct member *m, uint8_t type, const struct bytes *parts,
                     uint32_t part_count);

#endif
