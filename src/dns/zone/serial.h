/* A zone's serial is its floor plus the number of changes that it has had, minus one. The floor is the largest that any
 * part states. Both terms only grow and neither depends on the order of the parts, so servers that know the same changes
 * agree. The sum has 64 bits, of which the SOA record shows the low 32, so that the floor also grows when the serial wraps.
 *
 * To set a serial, a writer states the floor that yields it. If lost keys would lower the serial, a
 * running server stores a change that raises it instead. */
#ifndef DNS_SERIAL_H
#define DNS_SERIAL_H

#include "dns/zone/zone.h"

/* Compares as RFC 1982 does. Serials that are 2^31 apart are not ordered. */
static inline bool dns_serial_greater(uint32_t a, uint32_t b)
{
    return a != b && (uint32_t)(a - b) < UINT32_C(1) << 31;
}

uint64_t dns_serial_wide(const struct dns_zone *z);

/* Computes the floor with which the zone has exactly `serial` after `changes` more changes. Returns false, with a floor of
 * 0, if the serial would then be lower than counting alone makes it. A zone without any change accepts every serial. */
bool dns_serial_floor(const struct dns_zone *z, uint32_t serial, uint32_t changes, uint64_t *floor);

/* Appends a part that changes no record and sets the serial, by going forward however far that is. */
int dns_serial_write_part(const struct dns_zone *z, uint32_t serial, struct dns_tag tag, struct buf *out);

#endif
