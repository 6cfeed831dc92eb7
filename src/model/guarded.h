/* The merge law for keys that take both puts and Paxos rounds (docs/internals/requests.md#ordered-writes).
 *
 * Such a key has two parts, which merge separately: the row with the highest ballot, and the put with the highest stamp.
 * If the put is newer than the value of that row, the result is an overlaid row, which shows the put and keeps the ballot
 * and the lock. The law applies if either row is ROW_GUARDED, so the rows of older releases merge as they always have.
 *
 * A mergeable state takes the place of the put, and merges with the value of the round by the law of model/causal/causal.h.
 *
 * The stamp of an overlaid row identifies both parts and exceeds both. It does not order two overlaid rows.
 *
 * A round merges the replies of its majority by this law, and needs a ballot above the result. A round
 * that changes nothing wraps the value, so it neither changes the version nor discards a put that it has
 * not seen. */
#ifndef MODEL_GUARDED_H
#define MODEL_GUARDED_H

#include "model/causal/causal.h"
#include "model/lock.h"

static inline bool row_is_put(const struct row *row)
{
    return row->kind == ROW_REGISTER && !(row->flags & (ROW_UPDATED | ROW_WRAPPED));
}

/* Whether the effect of the key's next write depends on the payload of this row. */
static inline bool row_merges_payload(const struct row *row)
{
    return row_is_mergeable(row) || (row_is_guarded(row) && row_is_wrapped(row));
}

/* Whether row_wins decides between the two rows, so that their headers are enough. */
bool rows_merge_by_stamp(const struct row *a, const struct row *b);

/* As causal_merge, if either row is guarded. Returns KV_E_AGAIN if the result depends on a payload that was left out. */
int guarded_merge(struct row_view a, struct row_view b, enum merge_result *result, struct row *merged);

/* The ballot of the latest round in the row, or zero for a put or a state. An overlaid row must have its payload. */
struct stamp row_ballot(struct row_view row);

/* The stamp of the put that the row shows and that no round has absorbed, or zero. */
struct stamp row_unabsorbed_put(struct row_view row);

/* The place of the row in the order of its key: the higher of its ballot and its unabsorbed put. */
struct stamp row_position(struct row_view row);

/* Whether the row comes from a round so recent that a request in it may still be waiting for its answer. If the round has lost,
 * that answer can be a refusal. */
bool row_may_be_refused(const struct row *row, uint64_t hlc);

/* Whether the row is a mergeable state, or wraps one. A wrapped row must have its payload. */
bool row_shows_state(struct row_view row);

/* Replaces a guarded row by its value, without the ballot and the lock. Fails like row_unwrap. */
int row_unguard(struct row *row);

/* Replaces a row by a wrapped row without a stamp that has the same value, version and lock. Returns KV_E_NO_MEMORY
 * or KV_E_CORRUPT, and then leaves the row as it was. */
int row_rewrap(struct row *row);

#endif
