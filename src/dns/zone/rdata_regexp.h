/* The syntax of the substitution expression in a NAPTR record (RFC 3402, section 3.2). The expression is never
 * compiled: regcomp() can take exponential time and memory, and the input comes from the network. */
#ifndef DNS_RDATA_REGEXP_H
#define DNS_RDATA_REGEXP_H

#include "base/bytes.h"

bool dns_regexp_valid(struct bytes expression);

#endif
