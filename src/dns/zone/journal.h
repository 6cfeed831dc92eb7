/* The history from which incremental zone transfers (IXFR, RFC 1995) are made.
 *
 * A serial does not identify the content of a zone: two servers can reach the same serial through different changes.
 * The journal therefore offers differences only from a checkpoint, which is a state that this server has transferred,
 * and only to the peers that received that transfer. If several listed secondaries share an address and a TSIG key,
 * the state must have been transferred once for each of them.
 *
 * A checkpoint is an undo log. It keeps the old records of each name that changes before the next checkpoint, so a zone
 * that nobody transfers costs nothing.
 *
 * A difference compares those records with the present zone, so its cost depends on the changed names and
 * not on the size of the zone. It also covers indirect effects, such as a record that a CNAME hides or a
 * set whose TTL changes. */
#ifndef DNS_JOURNAL_H
#define DNS_JOURNAL_H

#include "base/list.h"
#include "dns/zone/zone.h"

#define DNS_JOURNAL_BYTES       (16u << 20) /* For all zones together. The oldest checkpoints go first. */
#define DNS_JOURNAL_CHECKPOINTS 100u        /* For each zone. */
#define DNS_JOURNAL_PEERS       32u         /* For each checkpoint. */

struct dns_journal {
    struct map histories;    /* By the hash of the zone's name. */
    struct map by_id;        /* All checkpoints. */
    struct list checkpoints; /* All checkpoints, the oldest first. */
    uint64_t last_id;
    size_t bytes, bytes_max;
};

struct dns_checkpoint;

/* A client of zone transfers. */
struct dns_peer {
    uint64_t id;
    uint32_t
        servers; /* If several secondaries share the ID, a state counts as received after that many transfers. */
};

/* A record as it is transferred. */
struct dns_rr {
    struct bytes owner, data;
    uint32_t ttl;
    uint16_t type;
};

void dns_journal_init(struct dns_journal *j, size_t bytes_max);

/* Drops all checkpoints and frees all memory. The next transfer to each peer is a whole zone. */
void dns_journal_clear(struct dns_journal *j);

/* The observer of the zones: it must see every name before the name changes. */
void dns_journal_before_change(const struct dns_zone *zone, const struct dns_node *n, void *journal);

/* Marks the present state of a zone that has an SOA record. Returns the checkpoint's ID, or 0 without memory. */
uint64_t dns_journal_checkpoint(struct dns_journal *j, const struct dns_zone *zone);

/* Records that the peer with the ID `peer` has received all of a checkpoint's state. The checkpoint may have been dropped meanwhile. */
void dns_journal_confirm(struct dns_journal *j, uint64_t id, uint64_t peer);

/* The checkpoint with this serial, if `peer` has received it; otherwise NULL. It is valid until a zone changes. */
const struct dns_checkpoint *dns_journal_find(const struct dns_journal *j, const struct dns_zone *zone,
                                              uint32_t serial, struct dns_peer peer);

/* The zone's SOA record at the checkpoint. */
struct dns_rr dns_checkpoint_soa(const struct dns_checkpoint *c);

enum dns_difference { DNS_DELETED, DNS_ADDED };

/* Visits the records other than the SOA that were deleted, or added, between the checkpoint and the zone's present
 * state. A visitor's error ends the walk and is returned. KV_E_NO_MEMORY. */
int dns_checkpoint_diff(const struct dns_checkpoint *c, const struct dns_zone *zone,
                        enum dns_difference which, int (*visit)(const struct dns_rr *rr, void *arg),
                        void *arg);

#endif
