/* Domain names as they are sent: each label behind its length, then a zero. As `struct bytes` they are whole, uncompressed
 * and end with that zero; those of zones are in lower case. */
#ifndef DNS_NAME_H
#define DNS_NAME_H

#include "base/bytes.h"

#define DNS_NAME_MAX      255u
#define DNS_NAME_TEXT_MAX 1024u /* of one that is all escapes, and a NUL */

/* The length of the name at the beginning of `in`, which must not be compressed. 0: there is none. */
size_t dns_name_length(struct bytes in);

/* Copies the name at `*at` of a message, following pointers, and moves `*at` behind it. Its length, or 0 when it is
 * malformed. A pointer leads backwards only, so this ends. */
size_t dns_name_read(struct bytes message, size_t *at, uint8_t out[DNS_NAME_MAX]);

void dns_name_lower(uint8_t *name, size_t len);
bool dns_name_equal(struct bytes a, struct bytes b); /* whatever their case */

/* Whether `name` is `zone` or lies below it; of equal case. */
bool dns_name_within(struct bytes name, struct bytes zone);

/* In the order in which zones are listed (RFC 4034, 6.1): by the last label first. Of equal case. */
int dns_name_compare(struct bytes a, struct bytes b);

/* Without its first label. Not of the root. */
static inline struct bytes dns_name_parent(struct bytes name)
{
    size_t label = name.data[0] + 1u;
    return bytes_of(name.data + label, name.len - label);
}

/* As people write it, without the last dot; the root is ".". */
void dns_name_print(struct bytes name, char out[DNS_NAME_TEXT_MAX]);

#endif
