/* The report of a bank history that is not strictly serializable. A contradiction often spans several keys, so the report
 * lists all reads and writes of the operations involved. */
#include "sim/workloads/bank_state.h"
#include "sim/describe.h"

#define BYSTANDERS_MAX 4u /* The report lists this many operations besides those that the verdict names. */

static void describe_operation(const struct serial_op *op, uint32_t number, struct buf *out)
{
    text_printf(out, "\n  > #%u, %.3f", number, (double)op->start_us / 1e3);
    if (op->end_us)
        text_printf(out, " to %.3f", (double)op->end_us / 1e3);
    text_printf(out, " ms%s:",
                op->outcome == SERIAL_DONE      ? ""
                : op->outcome == SERIAL_UNKNOWN ? ", unknown"
                                                : ", not applied");
    for (uint32_t key = 0; key < BANK_KEYS; key++) {
        if (!op->reads[key] && !op->writes[key])
            continue;
        text_printf(out, " [%s", bank_keys[key] + strlen(BANK_PREFIX));
        if (op->reads[key] == SERIAL_ABSENT)
            text_printf(out, " sees nothing");
        else if (op->reads[key])
            text_printf(out, " sees #%u", op->reads[key]);
        if (op->reads[key] && op->writes[key])
            text_printf(out, ",");
        text_printf(out, "%s]",
                    !op->writes[key]                   ? ""
                    : op->writes[key] == SERIAL_DELETE ? " deletes"
                                                       : " writes");
    }
}

/* Returns a key in which `op` saw the value of `writer`, or BANK_KEYS. */
static uint32_t key_seen(const struct serial_op *op, uint32_t writer)
{
    uint32_t key = 0;
    while (key < BANK_KEYS && op->reads[key] != writer)
        key++;
    return key;
}

static bool missed_write(const struct bank *b, const struct serial_op *op, uint32_t writer, uint32_t key)
{
    uint8_t write = b->ops[writer - 1].writes[key];
    return write && op->reads[key] &&
           (op->reads[key] == SERIAL_ABSENT ? write != SERIAL_DELETE : op->reads[key] < writer);
}

/* Names both keys if `reader` saw only a part of the transaction `writer`. One of them is the verdict's key. */
static bool describe_fractured_read(const struct bank *b, const struct serial_verdict *v, uint32_t reader,
                                    uint32_t writer, struct buf *out)
{
    const struct serial_op *op = &b->ops[reader - 1];
    uint32_t seen = op->reads[v->key] == writer ? v->key : key_seen(op, writer);
    if (!writer || writer > b->judged_count || seen == BANK_KEYS)
        return false;
    for (uint32_t key = 0; key < BANK_KEYS; key++) {
        if ((key == v->key || seen == v->key) && missed_write(b, op, writer, key)) {
            text_printf(out, ": #%u saw the write of #%u to %s, but not the write of #%u to %s", reader,
                        writer, bank_keys[seen], writer, bank_keys[key]);
            return true;
        }
    }
    return false;
}

/* Whether `number` is a concurrent writer that the offender saw, or a rival that saw the value which the offender replaced. */
static bool is_involved(const struct bank *b, const struct serial_verdict *v, uint32_t number)
{
    const struct serial_op *op = &b->ops[v->op - 1], *other = &b->ops[number - 1];
    if (other->outcome != SERIAL_UNKNOWN && other->end_us < op->start_us)
        return false;
    return key_seen(op, number) < BANK_KEYS ||
           (v->other && op->writes[v->key] && other->reads[v->key] == v->other);
}

/* The search can end at the reader or at the writer of a fractured read. Returns the reader, or 0. */
static uint32_t describe_contradiction(const struct bank *b, const struct serial_verdict *v, struct buf *out)
{
    if (describe_fractured_read(b, v, v->op, v->other, out) ||
        describe_fractured_read(b, v, v->op, b->ops[v->op - 1].reads[v->key], out))
        return v->op;
    for (uint32_t n = 1; n <= b->judged_count; n++)
        if (b->ops[n - 1].outcome == SERIAL_DONE && b->ops[n - 1].reads[v->key] == v->other &&
            describe_fractured_read(b, v, n, v->op, out))
            return n;
    text_printf(out, "; see %s", bank_keys[v->key]);
    if (v->other)
        text_printf(out, ", which #%u wrote", v->other);
    return 0;
}

uint32_t bank_report(const struct bank *b, const struct serial_verdict *v, struct buf *out)
{
    uint32_t seen = b->ops[v->op - 1].reads[v->key], bystanders = 0;
    text_printf(out, "operation #%u %s", v->op, v->what);
    uint32_t reader = describe_contradiction(b, v, out);
    for (uint32_t n = 1; n <= b->judged_count; n++)
        if (n == v->op || n == v->other || n == seen || n == reader ||
            (is_involved(b, v, n) && bystanders++ < BYSTANDERS_MAX))
            describe_operation(&b->ops[n - 1], n, out);
    return reader;
}
