/* HELLO and WELCOME: how the two ends of a connection introduce themselves. Part of message.h. */
#ifndef MODEL_HANDSHAKE_H
#define MODEL_HANDSHAKE_H

#include "model/addr.h"
#include "model/clock.h"
#include "model/condition.h"

/* Releases are compared as numbers. */
#define RELEASE(major, minor, patch) ((major) * 10000u + (minor) * 100u + (patch))
#define RELEASE_OWN                  RELEASE(0, 9, 0)
#define RELEASE_OLDEST      RELEASE(0, 8, 0) /* Older nodes and older versions of libkv are refused. */
#define RELEASE_OLDEST_TEXT "0.8.0"

/* Programs of 0.8.0 use a feature only if the handshake reports its support, so nodes send at least SUPPORT_ALL. */
enum support_level {
    SUPPORT_NONE,
    SUPPORT_OWN,    /* The sender supports the feature. */
    SUPPORT_ALL,    /* Every member supports it. */
    SUPPORT_IN_USE, /* The cluster may have data of the feature. */
};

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
    uint8_t topology; /* enum topology, of a member */
    const char *hub;  /* its name, where there is one; "": none */
    uint32_t release; /* See release_of. */
    uint8_t ordering; /* enum support_level. The sender accepts a MSG_RING that it has not asked for. */
    uint8_t large;    /* enum support_level. The sender handles paged collections. */
    uint8_t fencing;  /* enum support_level. The sender understands the notice of a node's exit. */
    uint8_t sets_aside, support, sealing; /* Constants that 0.8.0 reads. */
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
    bool was_refused;     /* As in HELLO. */
    uint64_t ring_hash;
    uint32_t value_max_bytes;
    uint64_t sequence;  /* as in HELLO */
    uint64_t durable;   /* of its store by now; 0: not said */
    uint8_t takes_rows; /* WRITE and READ from clients, too: they may coordinate their own requests */
    uint64_t
        done_for;     /* a hash of the members that are away, when the sender has all copies that it makes for
                           them (server/node/recovery/standin.h); 0: not yet, or there are none */
    uint8_t follows;  /* it takes FOLLOW */
    uint8_t topology; /* enum topology */
    uint32_t hub;     /* member id; 0: none */
    const char *hub_name;
    struct addr hub_addr;    /* where clients find it */
    const struct addr *addr; /* where others reach the sender, however it was found; NULL: not said */
    uint64_t keeps;          /* rows for the member that is welcomed, which was away, and one; 0: not said */
    uint8_t behind;          /* the sender was away, and has not got yet what it missed */
    struct condition condition;
    uint64_t process;        /* A random id of the sender's process. */
    const char *datacenter;  /* The sender's data centre. */
    uint32_t release;        /* See release_of. */
    uint32_t common_release; /* Every member runs at least this release, as far as the sender knows; or 0. */
    uint8_t large;           /* enum support_level. SUPPORT_IN_USE means that the cluster may have pages. */

    /* Constants that 0.8.0 reads. */
    bool repeats_welcome, takes_settled;
    uint8_t gives_rows, recalls, sets_aside;
    uint8_t support, ordering, sealing, fencing;
};

/* A program of 0.8.0 sends no number, and is the first that sets `fencing`. Returns 0 for an older one. */
static inline uint32_t release_of(uint32_t number, uint8_t fencing)
{
    return number ? number : fencing ? RELEASE(0, 8, 0) : 0;
}

/* A client that speaks the protocol by itself names no release, and is served. Only libkv sets `reads_datacenters`. */
static inline bool hello_is_too_old(const struct msg_hello *h)
{
    return (h->role == ROLE_MEMBER || h->reads_datacenters) &&
           release_of(h->release, h->fencing) < RELEASE_OLDEST;
}

static inline bool welcome_is_too_old(const struct msg_welcome *w)
{
    return release_of(w->release, w->fencing) < RELEASE_OLDEST;
}

#endif
