/* The members that must have a row before a hint for it may be deleted. Inside repair/ only. */
#ifndef REPAIR_HEIRS_H
#define REPAIR_HEIRS_H

#include "ring/ring.h"

/* For a hint for `member` with a row of `partition`. A home whose slot stays is its own only heir; when the
 * slot moves, both of its homes are, for the new one may have taken the partition over from the other before
 * the row arrives. For a member that is no home of the partition (any more) all homes are heirs, and so
 * they are for a home that goes without a successor. Members that
 * are given up are left out. Returns how many. */
uint32_t heirs_of(const struct ring *ring, uint32_t partition, uint32_t member, uint32_t out[HOLDERS_MAX]);

#endif
