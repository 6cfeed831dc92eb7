/* A zone's base: its compacted state, in one key that is replaced only by compare-and-set. The zone is its base plus the
 * parts that the base does not list.
 *
 * A base lists the tag of every change that it contains, so that a part which arrives again is recognised. A tag may be
 * *forgotten* once the change has no record left and a majority has deleted its key. The *horizon* is later than every
 * forgotten tag. An unlisted part from before the horizon is therefore *doubtful*: it is either late or forgotten, and
 * it is late exactly if a strict read still finds its key. No clock has to be right for that.
 *
 *     | "DNS" 2 | flags 1 | forgotten changes 8 | horizon 8 | a sum (part.h) | */
#ifndef DNS_BASE_H
#define DNS_BASE_H

#include "dns/zone/zone.h"

struct dns_base {
    struct dns_base_state state;
    struct dns_part sum;
};

/* Returns KV_OK or KV_E_MALFORMED. `out` points into `value`. */
int dns_base_read(struct bytes value, struct dns_base *out);

/* Fills a zone that has had no part yet. Returns KV_OK or KV_E_NO_MEMORY. */
int dns_base_apply(struct dns_zone *z, const struct dns_base *base);

/* Appends the tags of the base's changes that have no record left. */
int dns_base_spent_tags(const struct dns_base *base, struct buf *out);

/* Appends the zone as its next base, without the tags in `forget`. */
int dns_base_write(const struct dns_zone *z, struct bytes forget, struct buf *out);

enum dns_standing {
    DNS_PART_CURRENT,   /* It is applied. */
    DNS_PART_REDUNDANT, /* A base has all of it, so its key can be deleted. */
    DNS_PART_DOUBTFUL,  /* It is applied if a strict read, made after the base was read, finds its key. */
};

enum dns_standing dns_base_judge(const struct dns_zone *z, const struct dns_part *part);

#endif
