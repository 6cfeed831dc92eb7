/* One zone in memory: all parts that came, put together (part.h), as a table of names. */
#ifndef DNS_ZONE_H
#define DNS_ZONE_H

#include "base/map.h"
#include "dns/zone/part.h"

struct dns_record {
    uint32_t update, place;   /* which one it is: zone->updates[update] */
    uint32_t ttl : 31;        /* as it was written */
    uint32_t hidden : 1;      /* another one is served instead */
    uint32_t served_ttl : 31; /* as its set is answered (RFC 2181, 5.2) */
    uint16_t type, len;
    uint16_t check; /* as in a part */
    bool down;      /* and its port does not answer */
    uint8_t data[];
};

/* A name that has records, or names below it that have (RFC 4592, 2.2.2: it exists, too). */
struct dns_node {
    struct dns_node *next; /* in its bucket */
    struct dns_node *parent;
    struct dns_record **records; /* the served ones first, by type */
    uint32_t count, served;
    uint32_t children;
    bool cut;     /* what lies below belongs to other servers */
    bool dname;   /* A DNAME record is served here. */
    bool touched; /* its order is to be made anew */
    uint8_t len;
    uint8_t name[];
};

struct dns_zone;

/* `before_change` is called once for each name that a part changes, while the name's records are still as they were served. */
struct dns_zone_observer {
    void (*before_change)(const struct dns_zone *z, const struct dns_node *n, void *arg);
    void *arg;
};

/* What a zone has from its base (base.h); all zero if it has none. */
struct dns_base_state {
    uint64_t forgotten;  /* The number of changes whose tags were dropped. */
    uint64_t horizon_ms; /* Later than all of those tags. */
    uint32_t listed;     /* The base lists this many of the zone's `updates`, which come first. */
    bool
        upgraded; /* Tags may have been forgotten, so copies (part.h) are ignored. Every new base has this flag. */
};

struct dns_zone {
    struct dns_node *apex; /* there is always one */
    struct dns_node **buckets;
    uint32_t bucket_count, node_count;
    uint64_t record_count;
    struct dns_tag *updates;
    bool *leases; /* of each update: whether it is one that has not ended */
    uint32_t update_count, update_cap;
    struct map checked;     /* The names that have a record with a health check, by hash64. */
    struct map ordinals;    /* of a tag: 1 + where it is in `updates` */
    struct buf early;       /* removals whose updates have not come yet, as in a part */
    struct map early_index; /* The same removals, by a hash of the tag and the place. */
    uint64_t serial_floor;
    uint64_t newest_ms; /* The latest time in `updates`. */
    struct dns_base_state base;
    struct dns_zone_observer observer;
    struct dns_node **touched;
    uint32_t touched_count, touched_cap;
};

/* NULL: no memory. */
struct dns_zone *dns_zone_create(struct bytes name);
void dns_zone_destroy(struct dns_zone *z);

static inline struct bytes dns_node_name(const struct dns_node *n)
{
    return bytes_of(n->name, n->len);
}

static inline struct bytes dns_record_data(const struct dns_record *r)
{
    return bytes_of(r->data, r->len);
}

/* Puts a part in. KV_OK, or KV_E_NO_MEMORY: then the zone is not to be used any more. `*news`: it had an
 * update that was not known. */
int dns_zone_apply(struct dns_zone *z, const struct dns_part *part, bool *news);

/* Whether all updates of a part are known: nothing is lost with it once a sum of this zone is stored. */
bool dns_zone_covers(const struct dns_zone *z, const struct dns_part *part);

/* Appends the zone as one part, without its leases and without each update i for which omit[i] is set. Such an update
 * must have no record. `omit` may be NULL. */
int dns_zone_sum(const struct dns_zone *z, const bool *omit, struct buf *out);

/* Returns 1 + the tag's index in `updates`, or 0 if the tag is unknown. */
uint32_t dns_zone_ordinal(const struct dns_zone *z, struct dns_tag tag);

/* Whether a record was removed before the update that adds it arrived. */
bool dns_zone_removed_early(const struct dns_zone *z, struct dns_tag tag, uint32_t place);

/* Tells the zone's observer that a name is about to change. */
void dns_zone_announce(const struct dns_zone *z, const struct dns_node *n);

/* `name` in lower case. NULL: no such name. */
struct dns_node *dns_zone_find(const struct dns_zone *z, struct bytes name);

/* The indexes of a node's records from `begin` up to, but excluding, `end`. */
struct dns_span {
    uint32_t begin, end;
};

enum dns_visibility { DNS_SERVED, DNS_HIDDEN };

/* Finds a node's served or hidden records by binary search. Type 0 matches any record, and data without a pointer matches
 * any data. `n` may be NULL. */
struct dns_span dns_node_search(const struct dns_node *n, enum dns_visibility among, uint16_t type,
                                struct bytes data);

/* Returns the served record that equals this one as DNS compares records, or NULL. `n` may be NULL. */
struct dns_record *dns_node_find(const struct dns_node *n, uint16_t type, struct bytes data);

/* Returns the name whose DNAME record or delegation keeps queries from reaching a record, or NULL. An address below a
 * delegation may be glue, and so counts as reachable. `owner` must be in the zone. */
const struct dns_node *dns_zone_occluder(const struct dns_zone *z, struct bytes owner, uint16_t type);

/* The records of a type that are served: `*count` from the one returned on. */
struct dns_record *const *dns_node_set(const struct dns_node *n, uint16_t type, uint32_t *count);

/* The SOA record; NULL: it has none (any more), and is not served. */
const struct dns_record *dns_zone_soa(const struct dns_zone *z);

/* Its data as it is told, with the serial. */
struct bytes dns_zone_soa_data(const struct dns_zone *z, uint8_t out[DNS_SOA_MAX]);

/* It grows with each update, and is equal wherever the same updates are known. */
uint32_t dns_zone_serial(const struct dns_zone *z);

/* All names, in no order. */
void dns_zone_each(const struct dns_zone *z, void (*visit)(const struct dns_node *n, void *arg), void *arg);

/* The names that have a record with a health check. */
void dns_zone_each_checked(struct dns_zone *z, void (*visit)(const struct dns_node *n, void *arg), void *arg);

/* A tag for the next update of what is known here. */
struct dns_tag dns_zone_next_tag(const struct dns_zone *z, uint64_t now_ms, uint64_t origin);

#endif
