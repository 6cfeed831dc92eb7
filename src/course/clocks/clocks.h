/* Assignment "clocks": hybrid logical clocks, and last-write-wins merging.
 *
 * Every node and every client has a hybrid logical clock. The state of a clock is a single timestamp: the greatest one
 * that it has issued or received. A new clock is {0, 0}. The physical time is an argument. It differs between machines,
 * and it can stand still or jump back.
 *
 * Several clocks and threads call these functions in one process, so keep no global or static variables. */
#ifndef COURSE_CLOCKS_CLOCKS_H
#define COURSE_CLOCKS_CLOCKS_H

#include <stdbool.h>
#include <stdint.h>

/* How far a received timestamp may be ahead of the physical time. */
#define MAX_OFFSET_MS 500

struct timestamp {
    uint64_t ms;      /* A physical time, in milliseconds since 1970. It is below 2^48. */
    uint16_t counter; /* Orders the timestamps that have the same `ms`. */
};

/* One write of a key, without its value. The pair (`written`, `writer`) identifies the write, and is called its
 * version. */
struct lww_record {
    struct timestamp written; /* issued by the writer's clock */
    uint64_t writer;          /* the client's random id */
    bool deleted;             /* The write is a delete, and this record is its tombstone. */
    struct timestamp expires; /* The value is gone from this time on. {0, 0} means that it never expires. */
};

/* Milestone 1. Returns a negative number if `a` is earlier than `b`, 0 if they are equal, and a positive number if `a`
 * is later. `ms` decides first, and then `counter`. */
int timestamp_compare(struct timestamp a, struct timestamp b);

/* Milestone 2. Returns the current time without issuing a timestamp: the later of `clock` and {physical_ms, 0}. */
struct timestamp hybrid_now(struct timestamp clock, uint64_t physical_ms);

/* Milestone 2. Issues the timestamp for a new write, stores it in `*clock`, and returns it. The result is the earliest
 * timestamp that is later than `*clock` and not earlier than {physical_ms, 0}. */
struct timestamp hybrid_tick(struct timestamp *clock, uint64_t physical_ms);

/* Milestone 3. Updates `*clock` with the timestamp of a message, so that every later tick is greater than `received`.
 * Receiving issues no timestamp: afterwards `*clock` is the later of its old value and `received`. */
void hybrid_receive(struct timestamp *clock, struct timestamp received);

/* Milestone 3. Decides whether a node accepts a timestamp. A node refuses the other timestamps, so that one wrong clock
 * cannot drag the cluster into the future. Returns true if at least one of these conditions holds:
 *
 *   - `received.ms` is at most MAX_OFFSET_MS ahead of `physical_ms`;
 *   - `received.ms` is at most 1 ms ahead of `clock.ms`, so a cluster whose clocks are already ahead keeps working. The
 *     1 ms allows for a counter that has overflowed into `ms`.
 *
 * A timestamp from the past is always accepted. */
bool hybrid_accepts(struct timestamp clock, uint64_t physical_ms, struct timestamp received);

/* Milestone 4. Returns the record that a replica keeps, unchanged: the one that was written later, or the one with the
 * greater writer id if the timestamps are equal. Records arrive late, twice and in any order, and all replicas must
 * still end with the same record. */
struct lww_record lww_merge(struct lww_record stored, struct lww_record incoming);

/* Milestone 4. Returns true if a read at the time `now` finds a value in `record`, which has won all merges. Returns
 * false if the record is a tombstone or has expired. */
bool lww_visible(struct lww_record record, struct timestamp now);

#endif
