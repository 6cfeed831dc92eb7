/* Assignment "clocks". The header describes each function. */
#include "course/clocks/clocks.h"

int timestamp_compare(struct timestamp a, struct timestamp b)
{
    (void)a, (void)b;
    return 0;
}

struct timestamp hybrid_now(struct timestamp clock, uint64_t physical_ms)
{
    (void)clock, (void)physical_ms;
    return (struct timestamp){0};
}

struct timestamp hybrid_tick(struct timestamp *clock, uint64_t physical_ms)
{
    (void)clock, (void)physical_ms;
    return (struct timestamp){0};
}

void hybrid_receive(struct timestamp *clock, struct timestamp received)
{
    (void)clock, (void)received;
}

bool hybrid_accepts(struct timestamp clock, uint64_t physical_ms, struct timestamp received)
{
    (void)clock, (void)physical_ms, (void)received;
    return false;
}

struct lww_record lww_merge(struct lww_record stored, struct lww_record incoming)
{
    (void)stored, (void)incoming;
    return (struct lww_record){0};
}

bool lww_visible(struct lww_record record, struct timestamp now)
{
    (void)record, (void)now;
    return false;
}
