/* The ring is a value with an epoch: the list of members, without a word on which of them are alive.
 * Placement is a pure function of it (ring/ring.h). It is encoded in one canonical way, which is what is
 * kept on disk and sent (as an opaque payload). A short failure changes nothing in it; a join, a leave, a removal
 * or a weight does, and a member that stays away for long is set aside. */
#ifndef MODEL_RING_VALUE_H
#define MODEL_RING_VALUE_H

#include "base/buf.h"
#include "model/addr.h"
#include "model/datacenter.h"
#include "model/topology.h"

/* A member, in the placement before the change that is under way and in the one after it. While no change is
 * (STABLE) only `weight` and `zone` are used, and the others are 0.
 *
 * One that is *set aside* (ring_value_aside) was away for long: it is home of nothing and has no vote, but is known,
 * so that it can come back with what it has. */
struct member {
    uint32_t id;       /* small, from next_id, never used again */
    uint64_t store_id; /* of the store that joined: the same name with another store is another member. 0: it
                        * has none any more; the next node of this name joins in its place */
    char name[NAME_MAX_BYTES + 1];
    char zone[NAME_MAX_BYTES + 1]; /* "" : each member is a zone of its own */
    struct addr addr;
    uint32_t weight;   /* 1..WEIGHT_MAX; 0: it leaves (PENDING, SWITCH), or is set aside */
    uint64_t aside_ms; /* since when it is set aside, or about to be, by the cluster's clock; 0: it is not */
    uint32_t aside_weight; /* that it has when it is back */
    /* PENDING, SWITCH: */
    uint32_t old_weight; /* before the change; 0: it joins. One of the two is not 0 */
    char old_zone[NAME_MAX_BYTES + 1];
    bool dead; /* given up for this change: until the ring is STABLE again it counts nowhere, as no home
                * before or after it, and what it holds is taken over from the other homes. A member that
                * stays and has missed what it would need then is left without its store_id (ring/change.c).
                * Set aside: it is too late for it to come back with what it has */
    uint8_t datacenter; /* An index into the value's data centres, which can differ in another epoch. */
};

/* The phases of a change, in order; then the ring is STABLE again (ring/change.h). */
enum ring_phase { RING_STABLE = 0, RING_PENDING = 1, RING_SWITCH = 2 };

/* What an operator, or a node that wants to join, asked for. */
enum ring_change_kind {
    RING_JOIN = 1,   /* name, store_id, addr, weight, zone; a dead member of that name is replaced by it */
    RING_LEAVE = 2,  /* member: alive, hands its partitions over */
    RING_REMOVE = 3, /* member: dead, the others take its partitions over */
    RING_WEIGHT = 4, /* member, weight */
    RING_ZONE = 5,   /* member, zone */
    RING_ASIDE = 6,  /* member: away for long; proposed by nodes, never by an operator */
    RING_REPLICATION = 7, /* replication: the target factors; a data centre that is not named keeps its own */
    RING_RETIRE = 8,      /* datacenter: its factor goes to 0, and then its members leave */
    RING_RENAME = 9,      /* datacenter, and its new name */
    RING_CANCEL = 10,  /* member: withdraws its changes. This is only a request, and is never in the queue. */
    RING_RECOVER = 11, /* member: the one that has begun a forced recovery (ring/recover.h) */
};

struct ring_change {
    uint8_t kind;      /* enum ring_change_kind */
    uint32_t member;   /* 0 for RING_JOIN */
    uint64_t store_id; /* RING_JOIN */
    uint32_t weight;
    char name[NAME_MAX_BYTES + 1];
    char zone[NAME_MAX_BYTES + 1];
    union {
        struct addr addr;
        struct replication replication; /* RING_REPLICATION */
    };
    char datacenter[NAME_MAX_BYTES + 1]; /* RING_JOIN (may be empty), RING_RETIRE, RING_RENAME */
    bool dead; /* RING_RETIRE: the data centre is lost, so its members are not waited for. */
};

struct ring_value {
    uint64_t epoch;      /* 0: none yet */
    uint32_t partitions; /* Q, a power of two */
    uint32_t replicas;   /* N: the sum of the factors of the placement that is read */
    uint8_t topology;    /* enum topology */
    uint32_t hub;        /* the member that is the hub; 0: a ring, which has none */
    uint32_t next_id;    /* an id below it that is no member is removed for ever */
    uint8_t phase;       /* enum ring_phase */
    bool undo;           /* PENDING: the change is given up, and STABLE(old) is next */
    bool switched;       /* PENDING: this change has been in SWITCH before, so new homes may have been read */
    uint64_t since;      /* PENDING, SWITCH: the epoch of the change's first PENDING; STABLE: 0 */
    uint64_t source_epoch; /* PENDING, SWITCH: the epoch since which the sources are the same: what was taken
                            * over before does not count. The first PENDING, or a later one that gave up a
                            * displaced home; STABLE: 0 */
    uint32_t member_count;
    struct member *members; /* in order of id; owned. PENDING, SWITCH: those before and after the change */
    uint32_t queue_count;
    struct ring_change
        queue[RING_QUEUE_MAX]; /* asked for, in order; PENDING, SWITCH: the first is under way */
    /* A count of 0 stands for the single data centre DATACENTER_DEFAULT, whose factor is `replicas`. Read these through the
     * functions below, which cover that case. */
    uint32_t datacenter_count;
    struct datacenter datacenters[DATACENTERS_MAX];
};

void ring_value_deinit(struct ring_value *v);
int ring_value_copy(const struct ring_value *from, struct ring_value *to);

/* The canonical encoding, appended to `out`. KV_E_NO_MEMORY. */
int ring_value_encode(const struct ring_value *v, struct buf *out);

/* The same without members that are set aside, which is all that clients need. */
int ring_value_encode_plain(const struct ring_value *v, struct buf *out);

/* KV_E_MALFORMED for anything that ring_value_check would refuse; `out` is then empty. Bounded by
 * MEMBERS_MAX. */
int ring_value_decode(struct bytes in, struct ring_value *out);

/* An epoch, a topology and its hub, 1..MEMBERS_MAX members, ids ascending and below next_id, names
 * well-formed and distinct (before the change, and after it: a member and the one that replaces it share
 * theirs), addresses too (or empty: not known), N and Q within limits, weights in range; STABLE: nothing that
 * speaks of a change; else at least one member before and one after, and a queue that begins with the change.
 * KV_E_INVALID. */
int ring_value_check(const struct ring_value *v);

/* A change that can be asked for by itself, whatever the ring: a known kind, its fields in range, those of
 * other kinds empty. */
bool ring_change_ok(const struct ring_change *c);

/* A fingerprint of the plain encoding, chained from piece to piece so that it needs no memory: two nodes with the
 * same hash place every key alike. */
uint64_t ring_value_hash(const struct ring_value *v);

const struct member *ring_value_find(const struct ring_value *v, uint32_t id);
/* The member of that name; of one and its replacement, the replacement. */
const struct member *ring_value_find_name(const struct ring_value *v, const char *name);
const struct member *ring_value_find_store(const struct ring_value *v,
                                           uint64_t store_id); /* No member has store 0. */

/* The change that is under way takes all of the member's share. */
static inline bool ring_value_leaving(const struct member *m)
{
    return m->weight == 0 && m->old_weight > 0;
}

static inline bool ring_value_aside(const struct member *m)
{
    return m->weight == 0 && m->old_weight == 0;
}

/* It was set aside, and not back in time: it will never be a home again. */
static inline bool ring_value_too_late(const struct member *m)
{
    return ring_value_aside(m) && m->dead;
}

/* The others go on as if it did not exist. One that is being set aside is no home either; but if it is back it is heard,
 * and votes. */
static inline bool ring_value_expelled(const struct member *m)
{
    return m->dead && (!m->aside_ms || ring_value_aside(m));
}

/* Whether the survivors of a forced recovery are still collecting their rows. They serve no requests meanwhile. */
static inline bool ring_value_recovers(const struct ring_value *v)
{
    return v->phase != RING_STABLE && v->queue[0].kind == RING_RECOVER;
}

/* The acceptors of the next epoch (ring_paxos/): the members before the change, or the hub alone where there is one. Exactly
 * one ring value has each epoch, so all nodes agree on them. Another member may be lost before the change has ended: so one
 * that is given up counts no more, and where that leaves two, the member that joins is the third. A member without a store
 * does not vote either. */
bool ring_value_votes(const struct ring_value *v, const struct member *m);

/* ---- data centres ----
 *
 * They are numbered from 0. `before` selects the side before the change in progress, and has no effect in a stable ring. */

uint32_t ring_value_datacenters(const struct ring_value *v); /* At least 1. */
const char *ring_value_datacenter_name(const struct ring_value *v, uint32_t datacenter);
uint32_t ring_value_find_datacenter(const struct ring_value *v, const char *name); /* Or DATACENTER_NONE. */

/* Also accepts the name that a data centre had before its last renaming, which its nodes may still be started with. */
uint32_t ring_value_find_datacenter_alias(const struct ring_value *v, const char *name);

/* The number of members, without the evicted ones. */
uint32_t ring_value_datacenter_size(const struct ring_value *v, uint32_t datacenter, bool before);
uint32_t ring_value_factor(const struct ring_value *v, uint32_t datacenter, bool before);

/* The factor that the data centre will have when the queue has been worked off. */
uint32_t ring_value_target(const struct ring_value *v, uint32_t datacenter);
bool ring_value_retires(const struct ring_value *v, uint32_t datacenter);

/* Returns the RING_RETIRE of the data centre in the queue, or NULL. */
const struct ring_change *ring_value_retirement(const struct ring_value *v, uint32_t datacenter);

static inline bool ring_change_is_of_datacenter(const struct ring_change *c)
{
    return c->kind >= RING_REPLICATION && c->kind <= RING_RENAME;
}

static inline bool ring_change_uses_datacenters(const struct ring_change *c)
{
    return ring_change_is_of_datacenter(c) || c->datacenter[0] != '\0';
}

/* Whether the value or its queue uses data centres or a change of factor. */
bool ring_value_has_datacenters(const struct ring_value *v);

/* Returns the index of a data centre, which is appended with this factor if it is not listed; DATACENTER_NONE if there is
 * no room. A value that has members already needs ring_value_list_datacenters first, and every value needs
 * ring_value_normalize afterwards. */
uint32_t ring_value_add_datacenter(struct ring_value *v, const char *name, uint32_t replicas);

/* Gives the implicit default data centre an entry. */
void ring_value_list_datacenters(struct ring_value *v);

/* Makes a lone default data centre of a stable ring implicit. */
void ring_value_unlist_default(struct ring_value *v);

/* Computes `replicas` from the factors, and unlists a lone default data centre with an odd factor. With an even factor the
 * entry stays, because it tells ring/quorum.c that the factor may have changed. */
void ring_value_normalize(struct ring_value *v);

/* The part of ring_value_check that concerns data centres. */
bool ring_value_datacenters_ok(const struct ring_value *v);

#endif
