/* BIND's directive $GENERATE START-STOP[/STEP] OWNER [TTL] [CLASS] TYPE DATA, which stands for one record per number
 * of the range. In OWNER and DATA, $ is the number, ${OFFSET[,WIDTH[,BASE]]} formats it, and $$ or \$ is a dollar sign. */
#ifndef CMD_KVCLI_ZONEFILE_GENERATE_H
#define CMD_KVCLI_ZONEFILE_GENERATE_H

#include "base/buf.h"
#include "dns/zonefile/scan.h"

#define DNS_GENERATE_MAX 1000000u /* records of one directive; no zone can hold that many */

struct dns_generator {
    struct bytes owner, header,
        data; /* point into the directive's text; `header` is the TTL, class and type */
    bool data_quoted;
    uint32_t number, step, remaining;
};

/* Reads the rest of the directive from `s`. */
bool dns_generator_begin(struct dns_generator *g, struct dns_scan *s);

/* Replaces `line` with the next record, while g->remaining is above 0. `s` only receives errors. */
bool dns_generator_next(struct dns_generator *g, struct dns_scan *s, struct buf *line);

#endif
