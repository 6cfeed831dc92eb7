/* See ordering_check.h. */
#include "sim/check/ordering_check.h"

#include <stdlib.h>

#include "sim/world/internal.h"

struct check {
    const struct ordering_history *history;
    struct ordering_verdict verdict;
    uint64_t *shown_us; /* By number: when a read first returned a write of this operation, or 0. */
};

static const struct ordering_op *op_of(const struct check *c, uint32_t number)
{
    return &c->history->ops[number - 1];
}

static void reject(struct check *c, const char *invariant, const char *what, uint32_t op, uint32_t key,
                   uint32_t other)
{
    if (!c->verdict.invariant)
        c->verdict = (struct ordering_verdict){invariant, {what, op, key, other, 0}};
}

static bool is_ordered_before(const struct ordering_op *op, const struct ordering_op *later)
{
    return op->outcome == ORDERING_ORDERED && op->serial.end_us < later->serial.start_us &&
           (!op->published || later->outcome == ORDERING_ORDERED);
}

/* Stale reads. A plain read is not linearizable, so the evidence against it is an operation on its own key that has ended, or a
 * transaction that another read has shown. */

static bool is_shown_before(const struct check *c, uint32_t number, const struct ordering_op *later)
{
    const struct ordering_op *op = op_of(c, number);
    return later->outcome == ORDERING_MAJORITY_READ && __builtin_popcount(op->keys) > 1 &&
           !(op->keys & ~later->majority_keys) && c->shown_us[number] &&
           c->shown_us[number] < later->serial.start_us;
}

static void note_shown(struct check *c, uint32_t number, uint32_t key)
{
    const struct ordering_op *reader = op_of(c, number);
    uint32_t seen = reader->serial.reads[key];
    bool answered = reader->outcome != ORDERING_UNKNOWN && reader->outcome != ORDERING_NOT_APPLIED;
    if (answered && seen != SERIAL_ABSENT &&
        (!c->shown_us[seen] || reader->serial.end_us < c->shown_us[seen]))
        c->shown_us[seen] = reader->serial.end_us;
}

/* Returns the writer of the key's value just after an ordered operation, SERIAL_ABSENT, or 0 if that is not known. */
static uint32_t state_after(const struct check *c, uint32_t number, uint32_t key)
{
    const struct serial_op *op = &op_of(c, number)->serial;
    if (op->writes[key])
        return op->writes[key] == SERIAL_DELETE ? SERIAL_ABSENT : number;
    return key == ORDERING_EXPIRING_KEY && op->reads[key] == SERIAL_ABSENT ? 0 : op->reads[key];
}

/* Returns the latest time at which the state that `reader` saw can have been written. */
static uint64_t written_by_us(const struct check *c, const struct ordering_op *reader, uint32_t key)
{
    uint32_t seen = reader->serial.reads[key];
    uint64_t us = seen == SERIAL_ABSENT ? 0 : UINT64_MAX;
    for (uint32_t n = 1; n <= c->history->count && op_of(c, n)->serial.start_us <= reader->serial.end_us;
         n++) {
        const struct ordering_op *op = op_of(c, n);
        uint64_t end_us = op->outcome == ORDERING_ORDERED ? op->serial.end_us : UINT64_MAX;
        if (seen == SERIAL_ABSENT) {
            if (op->deletes >> key & 1 && op->outcome != ORDERING_NOT_APPLIED && end_us > us)
                us = end_us;
        } else if ((n == seen || op->serial.reads[key] == seen) && end_us < us) {
            us = end_us;
        }
    }
    return us;
}

static void check_fresh(struct check *c, uint32_t number, uint32_t key)
{
    const struct ordering_op *reader = op_of(c, number);
    uint32_t seen = reader->serial.reads[key];
    if (seen == SERIAL_ABSENT && key == ORDERING_EXPIRING_KEY)
        return;
    uint64_t by_us = written_by_us(c, reader, key);
    for (uint32_t n = number - 1; n > 0; n--) {
        const struct ordering_op *op = op_of(c, n);
        bool has_ended = is_ordered_before(op, reader);
        bool precedes = has_ended || (op->serial.writes[key] && is_shown_before(c, n, reader));
        uint32_t state = precedes ? state_after(c, n, key) : 0;
        bool follows =
            op->serial.start_us > by_us || (seen != SERIAL_ABSENT && op->serial.reads[key] == seen);
        if (!state || state == seen || !follows)
            continue;
        if (has_ended)
            reject(c, reader->outcome == ORDERING_ORDERED ? "serial" : "fresh",
                   "saw a state that had been replaced before it began", number, key, n);
        else
            reject(c, "atomic", "saw the state before a transaction that an earlier read had shown", number,
                   key, n);
    }
}

/* A write that is merged by timestamp never replaces an ordered write with a later version. */
static void check_version(struct check *c, uint32_t number, uint32_t key)
{
    const struct ordering_op *reader = op_of(c, number);
    if (reader->serial.reads[key] == SERIAL_ABSENT || stamp_is_zero(reader->seen[key]))
        return;
    for (uint32_t n = number - 1; n > 0; n--)
        if (is_ordered_before(op_of(c, n), reader) && op_of(c, n)->written[key].hlc > reader->seen[key].hlc)
            reject(c, "merged", "saw an older version than an earlier ordered write has", number, key, n);
}

/* Without a majority, a plain read may see a write of one key that is then refused. No read sees a write of a transaction that
 * does not commit. */
static void check_isolated(struct check *c, uint32_t number, uint32_t key, struct serial_op *serial)
{
    const struct serial_op *reader = &op_of(c, number)->serial;
    uint32_t seen = reader->reads[key];
    if (seen == SERIAL_ABSENT)
        return;
    struct serial_op *writer = &serial[seen - 1];
    bool atomic = __builtin_popcount(op_of(c, seen)->keys) > 1;
    bool has_majority = op_of(c, number)->outcome == ORDERING_MAJORITY_READ;
    if (writer->outcome == SERIAL_NOT_APPLIED || ((atomic || has_majority) && !writer->writes[key]))
        reject(c, "isolated", "saw the value of an operation that was not applied", number, key, seen);
    if (atomic && (!writer->glimpsed_us || reader->end_us < writer->glimpsed_us))
        writer->glimpsed_us = reader->end_us;
}

/* Discarded writes. */

/* Only a write may raise a version, so the version that the last writer reported counts unless the TTL has changed since. */
static struct stamp final_version(const struct check *c, uint32_t key)
{
    const struct ordering_op *audit = op_of(c, c->history->audit);
    if (audit->serial.reads[key] == SERIAL_ABSENT)
        return audit->seen[key];
    const struct ordering_op *writer = op_of(c, audit->serial.reads[key]);
    for (const struct ordering_op *op = c->history->ops; op < audit; op++)
        if (op->serial.writes[ORDERING_TTL(key)] && !op->serial.writes[key] && !is_ordered_before(op, writer))
            return audit->seen[key];
    bool reported = writer->outcome == ORDERING_ORDERED && !stamp_is_zero(writer->written[key]);
    return reported ? writer->written[key] : audit->seen[key];
}

static void check_kept(struct check *c, uint32_t key)
{
    uint32_t audit = c->history->audit;
    if (!audit || !op_of(c, audit)->serial.reads[key])
        return;
    struct stamp last = final_version(c, key);
    for (uint32_t n = audit - 1; n > 0 && !stamp_is_zero(last); n--)
        if (op_of(c, n)->outcome == ORDERING_UNORDERED && op_of(c, n)->written[key].hlc > last.hlc &&
            c->history->losses[key] <= op_of(c, n)->spare_copies)
            reject(c, "kept", "was acknowledged, but a write with an older version remains in the end", n,
                   key, audit);
}

static struct serial_op *serial_ops(const struct ordering_history *history)
{
    struct serial_op *ops = sim_must(calloc(history->count + 1, sizeof *ops));
    for (uint32_t i = 0; i < history->count; i++) {
        ops[i] = history->ops[i].serial;
        switch (history->ops[i].outcome) {
        case ORDERING_ORDERED: ops[i].outcome = SERIAL_DONE; break;
        case ORDERING_UNKNOWN:
        case ORDERING_UNORDERED: ops[i].outcome = SERIAL_UNKNOWN; break;
        default: ops[i].outcome = SERIAL_NOT_APPLIED; break;
        }
    }
    return ops;
}

/* The rules that need no search come first, because they name the operations at fault exactly. */
struct ordering_verdict ordering_check(const struct ordering_history *history)
{
    struct check c = {.history = history,
                      .shown_us = sim_must(calloc(history->count + 1, sizeof *c.shown_us))};
    struct serial_op *serial = serial_ops(history);
    uint32_t majority_reads = 0;
    for (uint32_t n = 1; n <= history->count; n++) {
        enum ordering_outcome outcome = op_of(&c, n)->outcome;
        majority_reads += outcome == ORDERING_MAJORITY_READ;
        for (uint32_t key = 0; key < ORDERING_KEYS; key++) {
            if (outcome == ORDERING_MAJORITY_READ || outcome == ORDERING_ORDERED)
                check_version(&c, n, key); /* A scan reports versions, but no writers. */
            if (!serial[n - 1].reads[key])
                continue;
            if (outcome == ORDERING_MAJORITY_READ || outcome == ORDERING_SLOPPY_READ)
                check_isolated(&c, n, key, serial);
            if (outcome == ORDERING_MAJORITY_READ || outcome == ORDERING_ORDERED)
                check_fresh(&c, n, key);
            note_shown(&c, n, key);
        }
    }
    for (uint32_t key = 0; key < ORDERING_KEYS; key++)
        check_kept(&c, key);
    if (!c.verdict.invariant) {
        c.verdict.detail =
            serial_check(&(struct serial_history){serial, history->count, history->expiry_error_us});
        c.verdict.invariant = c.verdict.detail.what ? "serial" : NULL;
        c.verdict.detail.judged += majority_reads;
    }
    free(serial);
    free(c.shown_us);
    return c.verdict;
}
