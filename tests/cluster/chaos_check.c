/* Runs the simulator's ordering checker on a history of real processes. scripts/chaos/history.py writes the input:
 *
 *     COUNT AUDIT
 *     OUTCOME START_US END_US MAJORITY_KEYS KEYS [KEY READ WRITE SEEN_HLC WRITTEN_HLC]...
 *
 * The second line occurs COUNT times. OUTCOME and WRITE are indexes into the tables below, and the other numbers are as
 * in ordering_check.h. The output is "ok", or "RULE OP KEY OTHER_OP TEXT". */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "sim/check/ordering_check.h"

#define OPS_MAX 100000u

static const enum ordering_outcome OUTCOMES[] = {ORDERING_ORDERED,     ORDERING_MAJORITY_READ,
                                                 ORDERING_SLOPPY_READ, ORDERING_UNORDERED,
                                                 ORDERING_UNKNOWN,     ORDERING_NOT_APPLIED};

enum write { WRITE_NONE, WRITE_PUT, WRITE_DELETE, WRITE_TTL };

static uint64_t read_number(uint64_t most)
{
    uint64_t number;
    if (scanf("%" SCNu64, &number) != 1 || number > most) {
        fprintf(stderr, "chaos_check: the history is malformed: expected a number up to %" PRIu64 "\n", most);
        exit(2);
    }
    return number;
}

/* A plain read may always miss ORDERING_EXPIRING_KEY, so that key suits only linearizable reads. */
static void read_access(struct ordering_op *op, uint32_t count)
{
    uint32_t key = (uint32_t)read_number(ORDERING_KEYS - 1);
    uint32_t writer = (uint32_t)read_number(SERIAL_ABSENT);
    op->keys |= 1u << key;
    op->serial.reads[key] = writer > count ? SERIAL_ABSENT : writer;
    switch ((enum write)read_number(WRITE_TTL)) {
    case WRITE_NONE: break;
    case WRITE_PUT: op->serial.writes[key] = SERIAL_PUT; break;
    case WRITE_TTL: op->serial.writes[ORDERING_TTL(key)] = SERIAL_PUT; break;
    case WRITE_DELETE:
        op->serial.writes[key] = SERIAL_DELETE;
        op->deletes |= 1u << key;
        break;
    }
    op->seen[key].hlc = read_number(UINT64_MAX);
    op->written[key].hlc = read_number(UINT64_MAX);
}

int main(void)
{
    static struct ordering_op ops[OPS_MAX];
    struct ordering_history history = {.ops = ops, .count = (uint32_t)read_number(OPS_MAX)};
    history.audit = (uint32_t)read_number(history.count);
    for (struct ordering_op *op = ops; op < ops + history.count; op++) {
        op->outcome = OUTCOMES[read_number(sizeof OUTCOMES / sizeof *OUTCOMES - 1)];
        op->serial.start_us = read_number(UINT64_MAX);
        op->serial.end_us = read_number(UINT64_MAX);
        op->majority_keys = (uint32_t)read_number((1u << ORDERING_KEYS) - 1);
        for (uint64_t keys = read_number(ORDERING_KEYS); keys > 0; keys--)
            read_access(op, history.count);
    }
    struct ordering_verdict v = ordering_check(&history);
    if (v.invariant)
        printf("%s %u %u %u %s\n", v.invariant, v.detail.op, v.detail.key, v.detail.other, v.detail.what);
    else
        puts("ok");
    return 0;
}
