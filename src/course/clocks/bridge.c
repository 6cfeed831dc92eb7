/* Forwards the functions of clocks.h to a solution in another language. */
#include "course/bridge/bridge.h"
#include "course/clocks/clocks.h"

BRIDGE_STRUCT(TIME, FIELD(timestamp, ms, NUMBER), FIELD(timestamp, counter, NUMBER));
BRIDGE_STRUCT(CLOCK, {.name = "latest", .members = TIME});
BRIDGE_STRUCT(RECORD, FIELD(lww_record, written, TIME), FIELD(lww_record, writer, NUMBER),
              FIELD(lww_record, deleted, NUMBER), FIELD(lww_record, expires, TIME));

int timestamp_compare(struct timestamp a, struct timestamp b)
{
    return bridge_compare(__func__, TIME, &a, &b);
}

struct timestamp hybrid_now(struct timestamp clock, uint64_t physical_ms)
{
    BRIDGE_RETURN(struct timestamp, TIME, IN(clock, TIME), IN(physical_ms, NUMBER));
}

struct timestamp hybrid_tick(struct timestamp *clock, uint64_t physical_ms)
{
    BRIDGE_RETURN(struct timestamp, TIME, IN_OUT(*clock, CLOCK), IN(physical_ms, NUMBER));
}

void hybrid_receive(struct timestamp *clock, struct timestamp received)
{
    BRIDGE_CALL(IN_OUT(*clock, CLOCK), IN(received, TIME));
}

bool hybrid_accepts(struct timestamp clock, uint64_t physical_ms, struct timestamp received)
{
    BRIDGE_RETURN(bool, NUMBER, IN(clock, TIME), IN(physical_ms, NUMBER), IN(received, TIME));
}

struct lww_record lww_merge(struct lww_record stored, struct lww_record incoming)
{
    BRIDGE_RETURN(struct lww_record, RECORD, IN(stored, RECORD), IN(incoming, RECORD));
}

bool lww_visible(struct lww_record record, struct timestamp now)
{
    BRIDGE_RETURN(bool, NUMBER, IN(record, RECORD), IN(now, TIME));
}
