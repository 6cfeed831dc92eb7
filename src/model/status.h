/* The bodies of STATUS_GET and STATUS: the cluster as one node sees it. Part of message.h. */
#ifndef MODEL_STATUS_H
#define MODEL_STATUS_H

#include "base/buf.h"
#include "model/addr.h"

/* What a member is to a ring that changes. */
enum ring_state {
    RING_STATE_NONE = 0, /* no member: a newcomer, a founder before there is a ring */
    RING_STATE_NORMAL = 1,
    RING_STATE_JOINING = 2,
    RING_STATE_LEAVING = 3,
    RING_STATE_LEFT = 4,    /* by its own wish, and its place is taken */
    RING_STATE_REMOVED = 5, /* given up: the others take its place */
};

struct status_member {
    uint32_t id;
    const char *name;
    const char *zone;
    struct addr addr;
    uint8_t state;
    uint8_t in_ring; /* 0: known but no member of the ring (a newcomer) */
    uint64_t generation;
    uint32_t incarnation;
    uint32_t partitions;
    uint32_t rtt_us; /* 0: unknown */
    uint32_t weight;
    uint8_t ring;             /* enum ring_state */
    uint64_t epoch;           /* of the ring that it is known to have adopted; 0: not heard of */
    uint32_t partitions_done; /* while the ring changes: what it has taken over, of what it gains */
    uint32_t partitions_total;
    uint64_t moved_bytes;   /* and what that came to */
    uint8_t behind;         /* it was away, and has not got yet what it missed */
    uint8_t aside;          /* it is set aside until it is back; its `ring` is REMOVED */
    uint32_t problems;      /* Bits of enum problem. */
    const char *datacenter; /* NULL or empty if it is not known. */
};

/* Health vouches for writes of this age, so a data centre that lags by more counts as missing them. */
#define DATACENTER_OVERDUE_MS 5000u

/* The fields are those of kv_datacenter_health. */
struct datacenter_health {
    uint8_t complete;
    uint8_t quorum;
    bool dispensable;
    uint64_t lag_ms;
};

struct status_datacenter {
    const char *name;
    uint32_t members;
    uint8_t replicas; /* The factor of the placement that is read. */
    uint8_t target;
    bool serves_locally;
    bool retiring;
    struct datacenter_health health;
    const char *former_name; /* NULL or empty unless it has been renamed. */
};

struct msg_status_get {
    struct bytes gateway; /* The registration of the gateway that asks, or empty; see gateways.h. */
};

struct msg_status {
    const char *cluster;
    uint32_t seen_by;
    const char *seen_by_name;
    uint64_t ring_hash;
    uint64_t ring_epoch;
    uint8_t phase;    /* enum ring_phase */
    uint8_t topology; /* enum topology */
    uint32_t hub;     /* member id; 0: none */
    uint32_t queue_count;
    const char *const *queue;          /* changes asked for, as text; the first is under way unless STABLE */
    uint32_t copy_count;               /* N + 1; 0: not known */
    uint32_t copies[REPLICAS_MAX + 1]; /* [i]: partitions that i reachable homes have whole */
    /* Partitions that the sender makes copies of for members that are away, those that are there, and how long it has
     * been at it. */
    uint32_t copies_due, copies_made;
    uint64_t copies_ms;
    bool orders_writes; /* This and the next are constants that 0.8.0 reads. */
    bool supports_pages;
    const char *note;   /* Why a member that is down is not evicted; NULL or empty if nothing prevents it. */
    const char *advice; /* What an operator can do next; NULL or empty if nothing is needed. */
    uint32_t advice_code; /* See ring_advice_encode. */
    uint32_t count;
    const struct status_member *members;
    uint32_t gateway_count;
    const struct bytes *gateways; /* Only in the reply to a registration. */
    uint32_t datacenter_count;    /* 0 without a ring. */
    const struct status_datacenter *datacenters;
};

#endif
