/* The operations of the ordering workload as text, for traces and for the report of a violation. */
#include "model/clock.h"
#include "sim/world/cluster.h"
#include "sim/describe.h"
#include "sim/check/ordering_check.h"

#define NEIGHBOURS 9u /* The report lists this many operations on each side of the offender. */

static void describe_version(struct stamp stamp, struct buf *out)
{
    if (!stamp_is_zero(stamp))
        text_printf(out, " t=%lld.%u", (long long)hlc_to_ms(stamp.hlc) - (long long)SIM_WALL_MS,
                    (unsigned)(stamp.hlc & UINT16_MAX));
}

static void describe_key(const struct ordering_op *op, uint32_t key, struct buf *out)
{
    uint32_t seen = op->serial.reads[key], ttl_seen = op->serial.reads[ORDERING_TTL(key)];
    uint8_t write = op->serial.writes[key], ttl_write = op->serial.writes[ORDERING_TTL(key)];
    text_printf(out, " [item-%u", key);
    if (seen == SERIAL_ABSENT)
        text_printf(out, " sees nothing");
    else if (seen)
        text_printf(out, " sees #%u", seen);
    if (ttl_seen && ttl_seen != SERIAL_ABSENT)
        text_printf(out, " with the TTL of #%u", ttl_seen);
    describe_version(op->seen[key], out);
    if (write)
        text_printf(out, write == SERIAL_DELETE ? " deletes" : " writes");
    if (write == SERIAL_PUT_TTL)
        text_printf(out, " for %llu ms", (unsigned long long)(op->serial.ttl_us / 1000));
    if (ttl_write == SERIAL_PUT)
        text_printf(out, " +TTL");
    else if (ttl_write && !write)
        text_printf(out, " -TTL");
    describe_version(op->written[key], out);
    text_printf(out, "]");
}

void ordering_describe(const struct ordering_op *op, uint32_t number, struct buf *out)
{
    static const char *const OUTCOMES[] = {
        [ORDERING_UNKNOWN] = "unknown",        [ORDERING_ORDERED] = "ordered",
        [ORDERING_UNORDERED] = "unordered",    [ORDERING_NOT_APPLIED] = "not applied",
        [ORDERING_MAJORITY_READ] = "majority", [ORDERING_SLOPPY_READ] = "sloppy"};
    text_printf(out, "#%u bank client %u, %.3f", number, op->client + 1, (double)op->serial.start_us / 1e3);
    if (op->serial.end_us)
        text_printf(out, " to %.3f ms, %s:", (double)op->serial.end_us / 1e3, OUTCOMES[op->outcome]);
    else
        text_printf(out, " ms:");
    text_printf(out, " %s%s", op->verb, op->manner);
    if (op->serial.after)
        text_printf(out, " behind #%u", op->serial.after);
    for (uint32_t key = 0; key < ORDERING_KEYS; key++)
        if (op->keys >> key & 1)
            describe_key(op, key, out);
}

void ordering_report(const struct ordering_history *history, const struct serial_verdict *v, struct buf *out)
{
    uint32_t key = v->key % ORDERING_KEYS, first = v->op, last = v->op;
    for (uint32_t left = NEIGHBOURS; left > 0 && first > 1; first--)
        left -= history->ops[first - 2].keys >> key & 1;
    for (uint32_t left = NEIGHBOURS; left > 0 && last < history->count; last++)
        left -= history->ops[last].keys >> key & 1;
    text_printf(out, "on %sitem-%u, #%u %s", key == v->key ? "" : "the TTL of ", key, v->op, v->what);
    if (v->other)
        text_printf(out, "; see #%u", v->other);
    for (uint32_t n = 1; n <= history->count; n++) {
        bool named = n == v->op || n == v->other || n == history->ops[v->op - 1].serial.reads[v->key];
        if (!named && (n < first || n > last || !(history->ops[n - 1].keys >> key & 1)))
            continue;
        text_printf(out, "\n  %c ", named ? '>' : ' ');
        ordering_describe(&history->ops[n - 1], n, out);
    }
}
