/* File descriptor budget of the gateway and the DNS server. Client connections must not take the last descriptors,
 * because the server needs some to connect to the nodes and to reload its certificates. */
#ifndef CMD_SHARED_DESCRIPTORS_H
#define CMD_SHARED_DESCRIPTORS_H

#include "base/log.h"

/* Raises the soft limit on open files to the hard limit. */
void descriptors_raise_limit(void);

/* True when only the reserve is left: a quarter of the limit, and at most 256 descriptors. The caller then closes a
 * client connection. Logs a warning at most once per minute. */
bool descriptors_are_low(const struct log *log);

#endif
