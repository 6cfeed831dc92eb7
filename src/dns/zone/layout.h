/* The keys under dns/. All but the parts begin as a head does. No head collides with them, since only the root's name begins
 * with a dot. */
#ifndef DNS_LAYOUT_H
#define DNS_LAYOUT_H

#include "dns/zone/part.h"

#define DNS_BASE_PREFIX  DNS_PREFIX "/.base."
#define DNS_UPGRADED_KEY DNS_PREFIX "/.upgraded"

enum dns_key_kind {
    DNS_KEY_PART,       /* dns/ZONE/TAG (part.h) */
    DNS_KEY_BASE,       /* dns//.base.ZONE (base.h) */
    DNS_KEY_FINAL_BASE, /* dns//.final.ZONE: only in a backup, the base as it was when the backup ended */
    DNS_KEY_WILL,       /* dns//.will.ZONE.TAG: the part that will end this lease */
    DNS_KEY_HEARTBEAT,  /* dns//.heartbeat.HASH: the last lease or withdrawal of the record with this hash */
    DNS_KEY_QUESTION,   /* dns//.question.ID: a name whose records kvcli cannot read (excerpt.h) */
    DNS_KEY_EXCERPT,    /* dns//.excerpt.ID: a server's reply */
    DNS_KEY_UPGRADED,   /* kvcli dns upgrade writes it. It stops a kvdns of 0.8.0 from writing copies. */
    DNS_KEY_HEAD,       /* dns//ZONE: the latest updates that had prerequisites */
    DNS_KEY_FOREIGN,
};

struct dns_key {
    enum dns_key_kind kind;
    struct bytes zone;  /* The zone's name as text, for a part, a base and a will. */
    struct dns_tag tag; /* For a part and a will. */
};

struct dns_key dns_key_parse(struct bytes key);

/* These functions append a key. `zone` is in wire format. */
int dns_base_key(struct bytes zone, struct buf *out);
int dns_head_key(struct bytes zone, struct buf *out);
int dns_will_key(struct bytes zone, struct dns_tag lease, struct buf *out);
int dns_heartbeat_key(struct bytes owner, uint16_t type, struct bytes data, struct buf *out);
int dns_question_key(uint64_t id, struct buf *out);
int dns_excerpt_key(struct bytes question_key, struct buf *out);

/* `zone_text` is as in struct dns_key. */
int dns_final_base_key(struct bytes zone_text, struct buf *out);

/* Returns the tags that the value of a head lists, DNS_TAG_BYTES each. */
struct bytes dns_head_tags(struct bytes head);

#endif
