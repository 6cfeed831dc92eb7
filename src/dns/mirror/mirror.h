/* A server's mirror of the keys under dns/. It turns the events of a watch into the zones that are served, ends leases,
 * keeps serials from falling and compacts zones. It performs no I/O: the caller carries out its requests and supplies the
 * time. docs/internals/gateway.md, "DNS server", explains the design. */
#ifndef DNS_MIRROR_H
#define DNS_MIRROR_H

#include "dns/zone/zones.h"

/* The version of a key, as in struct kv_stamp. All zero stands for a key that does not exist. */
struct dns_version {
    uint64_t hlc, origin;
};

enum dns_request_kind {
    DNS_REQUEST_PUT,    /* with a sloppy quorum */
    DNS_REQUEST_READ,   /* strict */
    DNS_REQUEST_DELETE, /* strict */
    DNS_REQUEST_SWAP,   /* compare-and-set against `expected` */
};

struct dns_outcome {
    int status;
    const char *message;
    struct bytes value;         /* What a read found, or what made a swap fail. */
    struct dns_version version; /* The version of that value, or of a successful swap. */
};

struct dns_request {
    enum dns_request_kind kind;
    struct buf key, value;
    struct dns_version expected;
    uint64_t ttl_ms; /* 0 if the key does not expire. */
    /* Private. */
    struct dns_track *track;
    uint64_t epoch;
    void (*done)(const struct dns_request *request, const struct dns_outcome *outcome);
};

enum dns_mirror_event {
    DNS_MIRROR_READY,         /* The zones are loaded, or current again. */
    DNS_MIRROR_NOT_A_PART,    /* `text` is a key whose value is ignored. */
    DNS_MIRROR_KEYS_LOST,     /* Keys of the zone were deleted that no compaction accounts for. */
    DNS_MIRROR_SERIAL_RAISED, /* The zone's serial would have fallen. */
    DNS_MIRROR_NOT_COMPACTED, /* `text` is the reason. */
    DNS_MIRROR_NO_MEMORY,     /* The mirror must not be used any more. */
};

struct dns_mirror_io {
    /* Returns KV_OK and later passes the request to dns_mirror_complete, or returns an error. */
    int (*submit)(struct dns_request *request, void *arg);
    /* The zone's records or its serial have changed. */
    void (*changed)(struct dns_zone *zone, void *arg);
    /* `zone` is NULL if the event is about no zone. */
    void (*report)(enum dns_mirror_event event, const struct dns_zone *zone, struct bytes text, void *arg);
    void *arg;
};

struct dns_mirror;

/* The mirror fills `zones`, and sets zones->complete. `now_ms` is monotonic. Returns NULL if memory runs out. */
struct dns_mirror *dns_mirror_create(struct dns_zones *zones, const struct dns_mirror_io *io, uint64_t seed,
                                     uint64_t now_ms);

/* Every request must have been completed or discarded. */
void dns_mirror_destroy(struct dns_mirror *m);

/* Call it before each event, because a TTL counts from the mirror's time. */
void dns_mirror_set_time(struct dns_mirror *m, uint64_t now_ms);

/* The events of the watch (kv_follow.h). After a reset, the caller starts a new watch. */
void dns_mirror_put(struct dns_mirror *m, struct bytes key, struct bytes value, struct dns_version version,
                    uint64_t ttl_ms);
void dns_mirror_gone(struct dns_mirror *m, struct bytes key, struct dns_version version);
void dns_mirror_expired(struct dns_mirror *m, struct bytes key, struct dns_version version);
void dns_mirror_ready(struct dns_mirror *m);
void dns_mirror_cut_off(struct dns_mirror *m);
void dns_mirror_reset(struct dns_mirror *m);

/* Applies a part that this server has stored, before the watch reports it. */
void dns_mirror_stored(struct dns_mirror *m, struct bytes part);

/* Stores a withdrawal (lease.h) for each lease that such a part removes. */
void dns_mirror_withdraw(struct dns_mirror *m, struct bytes part);

/* Whether the mirror knows that a zone lacks changes, or has changes that the cluster may have lost. An update that is
 * computed from such a zone could report success without having its effect. `zone` may be NULL. */
bool dns_mirror_is_unsettled(const struct dns_mirror *m, const struct dns_zone *zone);

/* Call it about once per second. */
void dns_mirror_tick(struct dns_mirror *m, uint64_t now_ms);

/* Both functions free the request. */
void dns_mirror_complete(struct dns_request *request, const struct dns_outcome *outcome);
void dns_mirror_discard(struct dns_request *request);

#endif
