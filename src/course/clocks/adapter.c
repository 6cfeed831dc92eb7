/* Replaces model/order.c: the student's functions issue every client's timestamps, run every node's clock, and select
 * the row that a store keeps and that a read returns. */
#include "course/clocks/clocks.h"

#include <inttypes.h>

#include "course/harness/student.h"
#include "model/clock.h"
#include "model/limits.h"
#include "model/row.h"

static_assert(MAX_OFFSET_MS == CLOCK_DRIFT_MAX_MS, "the assignment must accept what the clients expect");

static struct timestamp unpack(uint64_t hlc)
{
    return (struct timestamp){hlc_to_ms(hlc), (uint16_t)hlc};
}

static uint64_t pack(struct timestamp t, const char *function)
{
    if (t.ms > hlc_to_ms(UINT64_MAX))
        student_error("Take ms from the physical time or from a timestamp that you were given.",
                      "%s produced a timestamp with ms = %" PRIu64 ", which is not below 2^48", function,
                      t.ms);
    return hlc_from_ms(t.ms) | t.counter;
}

uint64_t hlc_merge(uint64_t hlc, uint64_t seen)
{
    struct timestamp clock = unpack(hlc);
    hybrid_receive(&clock, unpack(seen));
    return pack(clock, "hybrid_receive");
}

uint64_t hlc_read(uint64_t hlc, uint64_t wall_ms)
{
    return pack(hybrid_now(unpack(hlc), wall_ms), "hybrid_now");
}

uint64_t hlc_next(uint64_t hlc, uint64_t wall_ms)
{
    struct timestamp clock = unpack(hlc);
    uint64_t issued = pack(hybrid_tick(&clock, wall_ms), "hybrid_tick");
    if (issued != pack(clock, "hybrid_tick"))
        student_error("The next tick must start from the timestamp that this tick has returned.",
                      "hybrid_tick must store the timestamp that it returns in the clock");
    if (issued == 0)
        student_error("A tick must return a timestamp that is higher than the clock was before.",
                      "hybrid_tick returned (0, 0) at the physical time %" PRIu64, wall_ms);
    return issued;
}

bool hlc_is_plausible(uint64_t hlc, uint64_t wall_ms, uint64_t seen)
{
    return hybrid_accepts(unpack(hlc), wall_ms, unpack(seen));
}

static struct lww_record record_of(const struct row *row)
{
    return (struct lww_record){.written = unpack(row->stamp.hlc),
                               .writer = row->stamp.origin,
                               .deleted = row->flags & ROW_TOMBSTONE,
                               .expires = unpack(row->expires_hlc)};
}

bool row_wins(const struct row *a, const struct row *b)
{
    if (row_is_absent(a) || row_is_absent(b))
        return !row_is_absent(a);
    struct lww_record winner = lww_merge(record_of(b), record_of(a));
    struct stamp version = {pack(winner.written, "lww_merge"), winner.writer};
    if (stamp_cmp(version, b->stamp) == 0)
        return false;
    if (stamp_cmp(version, a->stamp) != 0)
        student_error("Return the winner as a whole; do not combine the fields of both records.",
                      "lww_merge must return one of its two records, but it returned another version");
    return true;
}

bool row_is_dead(const struct row *r, uint64_t hlc)
{
    return row_is_absent(r) || !lww_visible(record_of(r), unpack(hlc));
}
