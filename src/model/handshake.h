/* HELLO and WELCOME: how the two ends of a connection introduce themselves. Part of message.h. */
#ifndef MODEL_HANDSHAKE_H
#define MODEL_HANDSHAKE_H

#include "model/addr.h"
#include "model/clock.h"
#include "model/condition.h"

/* Who is at the other end of a connection. */
enum role { ROLE_CLIENT = 0, ROLE_MEMBER = 1 };

struct msg_hello {
    uint8_t role;
    const char *cluster; /* its name; the hash of it and of Q is in every header */
    const char *name;    /* of the node; "" for a client */
    uint32_t member_id;  /* 0: not (yet) a member */
    uint64_t store_id;
    uint64_t generation;
    struct addr addr; /* where the sender listens; port 0 for a client */
    uint64_t
        sequence; /* of its store when the process started: tells a restored backup (server/node/recovery/stores.c) */
    uint8_t topology;       /* enum topology, of a member */
    const char *hub;        /* its name, where there is one; "": none */
    uint8_t sets_aside;     /* it understands rings with members that are set aside; 0.2.0 and older do not */
    uint8_t support;        /* enum support_level, for the features of 0.4.0 */
    uint8_t ordering;       /* enum support_level, for ordered writes */
    uint8_t large;          /* enum support_level, for large transactions and collections */
    uint8_t sealing;        /* enum support_level, for the seals of locks */
    uint8_t fencing;        /* enum support_level, for the collector's fence with the least version */
    const char *datacenter; /* The data centre that a client has named; NULL or empty if it has named none. */
    bool reads_datacenters; /* The sender decodes rings that have data centres. */
    bool settles;           /* The client follows its direct writes with MSG_SETTLED. */
    bool was_refused;       /* The store was refused as outdated before this start from a snapshot. */
};

struct msg_welcome {
    const char *cluster;
    const char *name;
    uint32_t member_id;
    uint64_t store_id;
    uint64_t generation;
    uint64_t wall_ms; /* the node's wall clock: what a client carries forward (client/clock.h) */
    struct clock_report clock;
    uint32_t farthest_us; /* the round trip to the sender's farthest peer; 0: not said */
    bool repeats_welcome; /* A client may repeat its HELLO to sample the time. */
    bool takes_settled;   /* A client may send MSG_SETTLED. An older node would close the connection. */
    bool was_refused;     /* As in HELLO. */
    uint64_t ring_hash;
    uint32_t value_max_bytes;
    uint64_t sequence;  /* as in HELLO */
    uint64_t durable;   /* of its store by now; 0: not said */
    uint8_t takes_rows; /* WRITE and READ from clients, too: they may coordinate their own requests */
    uint64_t
        done_for; /* a hash of the members that are away, when the sender has all copies that it makes for
                           them (server/node/recovery/standin.h); 0: not yet, or there are none */
    uint8_t gives_rows; /* to members that take partitions over: 0.2.0 did it in another way */
    uint8_t recalls;    /* an update that comes again is made once (server/coord/conditional/update.h) */
    uint8_t follows;    /* it takes FOLLOW */
    uint8_t sets_aside; /* as in HELLO */
    uint8_t topology;   /* enum topology */
    uint32_t hub;       /* member id; 0: none */
    const char *hub_name;
    struct addr hub_addr;    /* where clients find it */
    const struct addr *addr; /* where others reach the sender, however it was found; NULL: not said */
    uint64_t keeps;          /* rows for the member that is welcomed, which was away, and one; 0: not said */
    uint8_t behind;          /* the sender was away, and has not got yet what it missed */
    struct condition condition;
    uint8_t support;        /* enum support_level, for the features of 0.4.0 */
    uint8_t ordering;       /* enum support_level, for ordered writes */
    uint8_t large;          /* enum support_level, for large transactions and collections */
    uint8_t sealing;        /* enum support_level, for the seals of locks */
    uint8_t fencing;        /* enum support_level, for the collector's fence with the least version */
    uint64_t process;       /* A random id of the sender's process; 0 before 0.4.0. */
    const char *datacenter; /* The sender's data centre; NULL or empty before 0.4.0. */
};

/* No handshake carries a version number, so a field that each release has added identifies that release. A receiver
 * decodes the release once and compares it afterwards. A sender still sets every flag, because older receivers read them. */
enum release {
    RELEASE_UNKNOWN, /* No handshake has arrived yet. */
    RELEASE_0_2,     /* This value includes 0.1.0. */
    RELEASE_0_3, /* It added eviction, today's streaming, and conditional writes that are safe to repeat. */
    RELEASE_0_4, /* It added mergeable keys, transactions, data centres, forwarding and clock reports. */
    RELEASE_0_5, /* It added ordered writes, forced recovery, and a client's repeated HELLO. */
    RELEASE_0_6, /* It added large transactions and paged collections. */
    RELEASE_0_7, /* It added the seals of locks, and probes over TCP. */
    RELEASE_0_8, /* It added the collector's fence with the least version. */
};

static inline enum release release_of_welcome(const struct msg_welcome *w)
{
    if (w->large)
        return w->fencing ? RELEASE_0_8 : w->sealing ? RELEASE_0_7 : RELEASE_0_6;
    return w->ordering ? RELEASE_0_5 : w->support ? RELEASE_0_4 : w->sets_aside ? RELEASE_0_3 : RELEASE_0_2;
}

/* A client before 0.4.0 sets none of these fields, so its release may be later than the result. */
static inline enum release release_of_hello(const struct msg_hello *h)
{
    if (h->fencing)
        return RELEASE_0_8;
    if (h->ordering)
        return h->sealing ? RELEASE_0_7 : h->large ? RELEASE_0_6 : RELEASE_0_5;
    return h->support || h->reads_datacenters ? RELEASE_0_4 : h->sets_aside ? RELEASE_0_3 : RELEASE_0_2;
}

/* Unlike `release < other`, this is false while the release is unknown. */
static inline bool release_known_before(enum release release, enum release other)
{
    return release != RELEASE_UNKNOWN && release < other;
}

#endif
