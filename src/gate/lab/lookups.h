/* The load of the first web page: lookups of host names, and a few changes of their addresses. The gateway (load.c) and the
 * simulated clusters (course/lesson/cluster.c) both send these requests. The module is pure.
 *
 * The key is "load/NAME". The value is "192.0.2.OCTET serial NUMBER", and a larger serial number is newer. */
#ifndef GATE_LAB_LOOKUPS_H
#define GATE_LAB_LOOKUPS_H

#include <stdint.h>

#include "base/bytes.h"

#define LOOKUP_RATE        32u /* Requests per second: as many dots as an eye can follow. */
#define LOOKUP_NAMES       33u
#define LOOKUP_WATCHED     0u  /* Only the visitor changes the address of this name. */
#define LOOKUP_FIRST_OCTET 10u /* Of the watched name, in a new cluster. */
#define LOOKUP_OCTET_MAX   254u
#define LOOKUP_TEXT_BYTES  48u

struct lookup_request {
    uint32_t name;
    uint32_t octet; /* The last number of the new address, or 0 if the request is a lookup. */
    bool traced;
};

/* Chooses request `number`, which never changes the watched name.
 * `serials` has the newest acknowledged serial number of each name, or 0 if the name has no address yet. */
struct lookup_request lookup_choose(uint64_t number, uint32_t random, const uint64_t serials[LOOKUP_NAMES]);

/* These return their text, which ends with a NUL, in `out`. */
const char *lookup_name(uint32_t name, char out[LOOKUP_TEXT_BYTES]);
const char *lookup_key(uint32_t name, char out[LOOKUP_TEXT_BYTES]);
const char *lookup_value(uint32_t octet, uint64_t serial, char out[LOOKUP_TEXT_BYTES]);

/* Both members are 0 for a value of another form, which anyone may have put. */
struct lookup_record {
    uint32_t octet;
    uint64_t serial;
};
struct lookup_record lookup_parse(struct bytes value);

#endif
