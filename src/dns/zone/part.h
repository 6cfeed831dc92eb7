/* What the cluster keeps of a zone: parts. Each is the value of a key of its own, is written once, and is never changed.
 *
 * An *update* adds records and removes others, all at once. Its tag is unlike that of any other update, and a record is
 * known by the tag of the update that added it and by its place there. So a removal names exactly what its writer saw:
 * the same record, added meanwhile on the other side of a cut, stays.
 *
 * A part says what is left of one update or of many (of a *sum*). Any two parts can be put together, in any order and
 * however often, to the same zone: a record is there if every part that knows its update has it, and none removes it.
 * Therefore no write has to wait for a majority, and a sum may be made anywhere at any time: what it covers can then be
 * deleted.
 *
 * A *lease* is an update that adds one record, and whose key has a time to live: it is written again and again by what the
 * record is about. When it has ended, a part that knows it and has nothing of it says so for ever.
 *
 *     | "DNS" 1 | flags 1 | zone's name | serial 4 | n 4 | n tags of 16 | n 4 | bytes 4 | n removed | n 4 | n records |
 *     removed: | tag 16 | place 4 | owner |
 *              A serial floor above 32 bits is the origin of a removal whose time is 0.
 *     record:  | flags 1 | owner, unless as before | update 4, place 4, unless the next one | type 2 | ttl 4 | check 2, if it has one | n 2 | data | */
#ifndef DNS_PART_H
#define DNS_PART_H

#include "base/buf.h"
#include "dns/zone/rdata.h"

#define DNS_PREFIX    "dns/" /* of all keys: dns/example.lab/0123... */
#define DNS_TAG_BYTES 16u
#define DNS_TTL_MAX   INT32_MAX

/* In the order of updates, where only one record can be there: the newest wins. */
struct dns_tag {
    uint64_t time_ms; /* since 1970, by the writer's date; but later than all that it saw */
    uint64_t origin;  /* random */
};

struct dns_part {
    struct bytes zone;
    bool lease;
    bool sequel;     /* A server wrote this lease to continue one that had ended (lease.h). */
    bool copy;       /* It repeats a base (base.h). Copies are read, but no longer written. */
    uint32_t serial; /* The serial floor (serial.h), if it has 32 bits. */
    uint32_t update_count, removed_count, record_count;
    struct bytes updates, removed, records;
};

/* KV_E_MALFORMED: it is none, or one of its records cannot be served. */
int dns_part_read(struct bytes value, struct dns_part *out);

struct dns_tag dns_tag_get(const uint8_t bytes[DNS_TAG_BYTES]);
uint64_t dns_tag_hash(struct dns_tag tag);
struct dns_tag dns_part_tag(const struct dns_part *part, uint32_t update);

struct dns_removed {
    struct dns_tag tag;
    uint32_t place;
    struct bytes owner;
};

struct dns_part_record {
    struct bytes owner;
    uint32_t update; /* which one of the part's */
    uint32_t place;
    uint32_t ttl;
    uint16_t type;
    uint16_t check; /* an address is left out while its TCP port of this number does not answer; 0: never */
    bool leased;    /* Set only by dns_change_next. */
    struct bytes data;
};

/* The next one of a list: 1, or 0: there is none. `out` is {0} before the first. */
int dns_part_next(const struct dns_part *part, struct bytes *records, struct dns_part_record *out);
int dns_part_next_removed(struct bytes *removed, struct dns_removed *out);

/* A part that is being written. Records of an update have `update` 0 and places from 0 on. */
struct dns_draft {
    struct buf updates, removed, records;
    uint32_t removed_count, record_count;
    uint64_t serial; /* The serial floor. An added SOA record raises it to its own serial. */
    bool lease, sequel;
    uint8_t owner[DNS_NAME_MAX]; /* of the last record */
    size_t owner_len;
    uint32_t update, place;
};

int dns_removed_append(struct buf *removed, const struct dns_removed *r);
int dns_draft_tag(struct dns_draft *d, struct dns_tag tag);
int dns_draft_remove(struct dns_draft *d, const struct dns_removed *r);
int dns_draft_add(struct dns_draft *d, const struct dns_part_record *r);
int dns_draft_write(const struct dns_draft *d, struct bytes zone, struct buf *out);
void dns_draft_deinit(struct dns_draft *d);

/* Appends the part that says that a lease is over, whose tag is the first one. All who notice write the same. */
struct dns_tag dns_lease_end(struct dns_tag lease);
int dns_part_end(struct bytes zone, struct dns_tag lease, struct buf *out);

/* Appends the key of a part: the zone's name as text, and a tag. */
int dns_part_key(struct bytes zone, struct dns_tag tag, struct buf *out);

#endif
