/* The hash that maps a key to a slot of Redis Cluster. */
#ifndef BASE_CRC16_H
#define BASE_CRC16_H

#include "base/bytes.h"

/* CRC-16/XMODEM. Its polynomial, x^16 + x^12 + x^5 + 1, is so sparse that three shifts replace the usual table. */
static inline uint16_t crc16(struct bytes text)
{
    uint16_t crc = 0;
    for (size_t i = 0; i < text.len; i++) {
        uint32_t x = (uint32_t)(crc >> 8) ^ text.data[i];
        x ^= x >> 4;
        crc = (uint16_t)((uint32_t)crc << 8 ^ x << 12 ^ x << 5 ^ x);
    }
    return crc;
}

#endif
