/* See crc32c.h. */
#include "server/storage/engine/crc32c.h"

#define POLYNOMIAL_REVERSED 0x82f63b78u

void crc32c_init(struct crc32c *c)
{
    for (uint32_t byte = 0; byte < 256; byte++) {
        uint32_t crc = byte;
        for (int bit = 0; bit < 8; bit++)
            crc = crc >> 1 ^ (crc & 1 ? POLYNOMIAL_REVERSED : 0);
        c->follow[0][byte] = crc;
    }
    for (uint32_t byte = 0; byte < 256; byte++)
        for (int more = 1; more < 8; more++) {
            uint32_t crc = c->follow[more - 1][byte];
            c->follow[more][byte] = crc >> 8 ^ c->follow[0][crc & 0xff];
        }
}

uint32_t crc32c(const struct crc32c *c, struct bytes data)
{
    const uint8_t *at = data.data, *end = at + data.len;
    uint32_t crc = UINT32_MAX;
    for (; end - at >= 8; at += 8) {
        uint32_t low =
            crc ^ ((uint32_t)at[0] | (uint32_t)at[1] << 8 | (uint32_t)at[2] << 16 | (uint32_t)at[3] << 24);
        crc = c->follow[7][low & 0xff] ^ c->follow[6][low >> 8 & 0xff] ^ c->follow[5][low >> 16 & 0xff] ^
              c->follow[4][low >> 24] ^ c->follow[3][at[4]] ^ c->follow[2][at[5]] ^ c->follow[1][at[6]] ^
              c->follow[0][at[7]];
    }
    for (; at < end; at++)
        crc = crc >> 8 ^ c->follow[0][(crc ^ *at) & 0xff];
    return ~crc;
}

/* A CRC is linear, so the effect of a flipped bit depends only on the number of bits that follow it. */
bool crc32c_is_one_bit(uint32_t difference, size_t len)
{
    uint32_t effect = 1;
    for (size_t bit = 0; bit < 8 * len; bit++) {
        effect = effect >> 1 ^ (effect & 1 ? POLYNOMIAL_REVERSED : 0);
        if (effect == difference)
            return true;
    }
    return false;
}
