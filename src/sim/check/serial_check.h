/* Checks a history of transactions for strict serializability. The checker knows nothing of locks or versions.
 *
 * Each write stores the number of its operation, so a read names the operation that it saw. The checker searches for a
 * serial order that explains every read and in which an operation that ended before another began comes first (Wing and
 * Gong 1993).
 *
 * An operation with an unknown outcome must be placed if any of its values was seen, and is otherwise left out. A missing
 * key names no writer, so each delete of an operation that is left out may explain one later absence.
 *
 * A read that finds a value expired takes effect after the expiry, and so after every operation that ended before the expiry. */
#ifndef SIM_SERIAL_CHECK_H
#define SIM_SERIAL_CHECK_H

#include <stddef.h>
#include <stdint.h>

#define SERIAL_KEYS_MAX 12u
#define SERIAL_ABSENT   UINT32_MAX       /* In `reads`: the key was absent. */
#define SERIAL_PRESENT  (UINT32_MAX - 1) /* The key was present, but its value was not read. */

enum serial_outcome { SERIAL_UNKNOWN, SERIAL_DONE, SERIAL_NOT_APPLIED };
enum serial_write { SERIAL_NO_WRITE, SERIAL_PUT, SERIAL_PUT_TTL, SERIAL_PUT_KEEP_TTL, SERIAL_DELETE };

/* Operations are numbered from 1. */
struct serial_op {
    enum serial_outcome outcome;
    uint64_t start_us, end_us;
    uint64_t glimpsed_us; /* When a plain read or a watcher first saw one of its values; 0: never. */
    /* When it probably took effect; 0: at its start. This only decides which orders are tried first. A wrong guess about an
     * operation that has waited for long may show only a hundred positions later, which is too far for backtracking. */
    uint64_t likely_us;
    uint64_t ttl_us;
    uint32_t after; /* An overlapping operation that comes first if it is SERIAL_DONE; 0: none. */
    uint32_t
        reads[SERIAL_KEYS_MAX]; /* The writer that was seen, SERIAL_ABSENT, or 0 if the key was not read. */
    uint8_t writes[SERIAL_KEYS_MAX]; /* enum serial_write */
};

struct serial_history {
    const struct serial_op *ops; /* In the order of their starts. */
    uint32_t count;
    uint64_t clock_error_us; /* A value may expire this much too early or too late. */
};

struct serial_verdict {
    const char *what; /* NULL: the history is strictly serializable. */
    uint32_t op, key;
    uint32_t other; /* The writer whose value `op` saw or should have seen; 0: none. */
    uint32_t judged;
};

struct serial_verdict serial_check(const struct serial_history *history);

#endif
