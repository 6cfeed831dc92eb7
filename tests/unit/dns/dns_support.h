/* Zones and questions for the tests of dns/, as text. */
#ifndef UNIT_DNS_SUPPORT_H
#define UNIT_DNS_SUPPORT_H

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "dns/zone/answer.h"

/* Puts the zone that a master file describes among the others, as one update with this time. */
void zone_add(struct dns_zones *zones, const char *origin, const char *file, uint64_t time_ms);

/* As a test's setup and teardown: the state becomes the zone lab alone. */
int lab_make(void **state, const char *file);
int lab_free(void **state);

/* One update of some lines: "+" or "-", and a record. What is removed is each one that is there. */
void zone_change(struct dns_zones *zones, const char *name, uint64_t time_ms, const char *lines,
                 struct buf *part);

/* A conversation, a line each:
 *
 *     ? NAME TYPE              a question
 *     = RCODE [aa] [tc]        how it is answered
 *     an|ns|ar RECORD          and with what: all of it, in any order, whatever its case */
void asks(const struct dns_zones *zones, const char *conversation);

/* A question in wire form; its length. */
size_t question(const char *name, const char *type, uint8_t out[DNS_UDP_LEAST]);

/* Answers a message; `limit` 0: as over UDP. The answer's length; 0: none is due. */
size_t ask(const struct dns_zones *zones, struct bytes in, uint16_t limit, uint8_t *out);

#endif
