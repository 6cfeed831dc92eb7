/* The reference solution of the assignment "clocks". */
#include "course/clocks/clocks.h"

int timestamp_compare(struct timestamp a, struct timestamp b)
{
    if (a.ms != b.ms)
        return a.ms < b.ms ? -1 : 1;
    return a.counter - b.counter;
}

static struct timestamp later(struct timestamp a, struct timestamp b)
{
    return timestamp_compare(a, b) > 0 ? a : b;
}

struct timestamp hybrid_now(struct timestamp clock, uint64_t physical_ms)
{
    return later(clock, (struct timestamp){physical_ms, 0});
}

struct timestamp hybrid_tick(struct timestamp *clock, uint64_t physical_ms)
{
    if (physical_ms > clock->ms)
        *clock = (struct timestamp){physical_ms, 0};
    else if (clock->counter == UINT16_MAX)
        *clock = (struct timestamp){clock->ms + 1, 0};
    else
        clock->counter++;
    return *clock;
}

void hybrid_receive(struct timestamp *clock, struct timestamp received)
{
    *clock = later(*clock, received);
}

bool hybrid_accepts(struct timestamp clock, uint64_t physical_ms, struct timestamp received)
{
    return received.ms <= physical_ms + MAX_OFFSET_MS || received.ms <= clock.ms + 1;
}

struct lww_record lww_merge(struct lww_record stored, struct lww_record incoming)
{
    int order = timestamp_compare(incoming.written, stored.written);
    if (order == 0)
        return incoming.writer > stored.writer ? incoming : stored;
    return order > 0 ? incoming : stored;
}

bool lww_visible(struct lww_record record, struct timestamp now)
{
    bool has_ttl = timestamp_compare(record.expires, (struct timestamp){0, 0}) != 0;
    return !record.deleted && (!has_ttl || timestamp_compare(now, record.expires) < 0);
}
