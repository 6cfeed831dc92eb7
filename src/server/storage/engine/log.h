/* The engine's log as it lies on the disk, and the mark that each of our batches begins with.
 *
 * A log is a run of blocks. A record never crosses the end of one: a longer one is cut into fragments.
 *
 *     | crc 4 | length 2 | type 1 | payload ... | next header ... | under 7 bytes: zeros |
 *     payload of a record: | sequence 8 | operations 4 | 3 | 24 | key 8 | first log 8 | synced 8 | ... |
 *
 * The engine's numbers are little-endian; its checksum is of type and payload. What follows the 3 (data for
 * the log only) is the store's mark: only logcheck.c reads it. `key` is a secret of the store, so that bytes
 * in a value, which a client chooses, can never pass for a record. */
#ifndef STORE_LOG_H
#define STORE_LOG_H

#include "base/bytes.h"
#include "base/number.h"
#include "server/storage/engine/crc32c.h"

#define LOG_BLOCK_BYTES    32768u
#define LOG_HEADER_BYTES   7u
#define LOG_LENGTH_AT      4u
#define LOG_TYPE_AT        6u
#define LOG_SEQUENCE_BYTES 12u /* with the number of operations */
#define LOG_TAG_BYTES      2u
#define LOG_MARK_BYTES     24u
#define LOG_CRC_MASK       0xa282ead8u /* added to the checksum turned right by 15 bits */
#define LOG_HEAD_BYTES     (LOG_SEQUENCE_BYTES + LOG_TAG_BYTES + LOG_MARK_BYTES)

enum log_type { LOG_FULL = 1, LOG_FIRST, LOG_MIDDLE, LOG_LAST };

static inline uint32_t log_crc_masked(uint32_t crc)
{
    return (crc >> 15 | crc << 17) + LOG_CRC_MASK;
}

static inline bool log_fragment_is_intact(const struct crc32c *crc, const uint8_t *header, size_t length)
{
    return (uint32_t)little_endian(header, 4) ==
           log_crc_masked(crc32c(crc, bytes_of(header + LOG_TYPE_AT, 1 + length)));
}

struct log_mark {
    uint64_t key;
    uint64_t first_log; /* the log at hand when the store was opened: what older ones hold is in tables */
    uint64_t synced;    /* sequence up to which all was on the disk when this was written */
};

static inline void log_mark_encode(const struct log_mark *m, uint8_t out[LOG_MARK_BYTES])
{
    be64_put(out, m->key);
    be64_put(out + 8, m->first_log);
    be64_put(out + 16, m->synced);
}

static inline struct log_mark log_mark_decode(const uint8_t in[LOG_MARK_BYTES])
{
    return (struct log_mark){be64_get(in), be64_get(in + 8), be64_get(in + 16)};
}

#endif
