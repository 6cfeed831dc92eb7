/* CRC-32C (Castagnoli), the checksum of the engine's log, eight bytes at a time. */
#ifndef STORE_CRC32C_H
#define STORE_CRC32C_H

#include "base/bytes.h"

/* Of each byte value, what it does to the checksum when so many bytes follow it. */
struct crc32c {
    uint32_t follow[8][256];
};

void crc32c_init(struct crc32c *c);
uint32_t crc32c(const struct crc32c *c, struct bytes data);

/* Whether one flipped bit in `len` bytes of data changes their checksum by `difference`, the XOR of both checksums. */
bool crc32c_is_one_bit(uint32_t difference, size_t len);

#endif
