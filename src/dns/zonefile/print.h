/* Record data from wire format to text. The text is ASCII, and parses to the same bytes. */
#ifndef CMD_KVCLI_ZONEFILE_PRINT_H
#define CMD_KVCLI_ZONEFILE_PRINT_H

#include <stdio.h>

#include "base/buf.h"

/* Appends data in its type's own syntax. Data that is malformed, or has no such syntax, is appended in the generic
 * syntax of RFC 3597. Returns KV_OK or KV_E_NO_MEMORY. */
int dns_print_data(uint16_t type, struct bytes data, struct buf *out);

/* One byte of a quoted string. */
void dns_print_escaped(FILE *out, uint8_t byte);
void dns_print_quoted(FILE *out, struct bytes text);
void dns_print_base64(FILE *out, struct bytes data);

/* `address` has 4 or 16 bytes. */
void dns_print_address(FILE *out, struct bytes address);

#endif
