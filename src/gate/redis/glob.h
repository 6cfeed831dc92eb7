/* Patterns of KEYS and SCAN: * any bytes, ? any byte, [a-z] [^a-z] one of a set or none of it, \ takes the
 * next byte as it is. */
#ifndef GATE_GLOB_H
#define GATE_GLOB_H

#include "base/bytes.h"

bool glob_matches(struct bytes pattern, struct bytes text);

/* How many bytes at the front of the pattern stand for themselves: all that matches begins with them. */
size_t glob_prefix(struct bytes pattern);

#endif
