/* Updates are made once, though libkv sends one again when the node that had it is gone, and that node may yet go on.
 *
 * With each row of an update the homes are told which requests are in it, and they recall them (server/acceptor/deeds.c). A request
 * is looked for there before it is made if its client says that it comes again, or if it is older than the newest row by
 * DEED_SLACK_HLC: only then can it have come again through another node, whose round was so much above it. So what comes
 * in time costs no question.
 *
 * Of one that comes again a trace stays in any case, also when it changed nothing: else its first copy, late, might.
 *
 * The confirmation of a put is looked up whenever a round above its timestamp exists, since any round may have absorbed it.
 *
 * The verbs of transactions are idempotent, and need none of this. Only a COMMIT that no longer finds its lock has to ask
 * what happened, so the homes remember each commit and abort under the id of the primary lock. */
#include "server/coord/conditional/contest.h"

#include "base/arena.h"
#include "base/assert.h"
#include "base/mutant.h"
#include "server/coord/conditional/modify_lock.h"
#include "kv_error.h"

static bool is_put(const struct asker *a)
{
    return a->change.update.what == UPDATE_PUT;
}

static bool may_be_chosen(const struct asker *a)
{
    return is_put(a) && a->change.update.condition != UPDATE_ALWAYS;
}

static bool is_late(const struct asker *a, struct stamp row)
{
    if (is_put(a))
        return a->stamp.hlc <= row.hlc;
    return a->again || a->stamp.hlc + DEED_SLACK_HLC <= row.hlc;
}

static bool reads(const struct asker *a)
{
    return a->change.update.what == UPDATE_READ;
}

static bool is_lock_verb(const struct asker *a)
{
    return update_is_lock_verb(a->change.update.what);
}

static struct stamp deed_id(const struct asker *a)
{
    return is_lock_verb(a) ? a->change.lock.id : a->stamp;
}

static bool needs_asking(const struct contest *c, const struct asker *a)
{
    if (is_lock_verb(a))
        return a->change.update.what == UPDATE_COMMIT;
    return is_put(a) || (!reads(a) && is_late(a, c->ballot));
}

/* A table that is new cannot vouch for the ids of the next DEED_SPAN_HLC, unless it learns which ballots can contain the
 * request. The coordinator knows them if only its own accepts are in doubt. */
static struct deed question_for(const struct asker *a)
{
    return (struct deed){.id = deed_id(a),
                         .flags = may_be_chosen(a) ? DEED_PUT
                                  : is_put(a)      ? DEED_PUT | DEED_UNREAD
                                                   : 0,
                         .first_ballot_hlc = a->again && !is_lock_verb(a) ? a->first_ballot_hlc : 0};
}

/* `ballot` is still that of the last round: no row of this node is newer. */
uint32_t recall_ask(struct contest *c, struct arena *arena, const struct deed **out)
{
    struct deed *deeds = NULL;
    uint32_t count = 0;
    *out = NULL;
    list_each (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (!needs_asking(c, a) || count == DEEDS_MAX)
            continue;
        if (!deeds && !(deeds = arena_alloc(arena, DEEDS_MAX * sizeof *deeds)))
            return 0;
        a->asked = c->serial;
        a->unread = 0;
        a->resized = false;
        a->of_row = (struct stamp){0, 0};
        a->found = deeds[count++] = question_for(a);
    }
    *out = deeds;
    return count;
}

static void hear(struct asker *a, const struct deed *deed, struct stamp row)
{
    if (deed->fate == DEED_UNKNOWN || (a->found.fate != DEED_UNKNOWN && stamp_cmp(row, a->of_row) <= 0))
        return;
    a->found = *deed;
    a->of_row = row;
}

/* A read needs a majority. Half of the replicas rule out a majority of their own number, but not one of a neighbouring number. */
static bool is_surely_unread(const struct quorum *q, const struct asker *a, position_set unread)
{
    MUTANT(order_resize_ignored, return quorum_is_vetoed_by(q, unread));
    return a->resized ? quorum_judge_majority(q, &(struct votes){.yes = unread}) == QUORUM_WON
                      : quorum_is_vetoed_by(q, unread);
}

/* The copies of a request share an id, as do several COMMITs of one lock, and all of them get the answer. */
static void hear_deed(struct contest *c, const struct deed *deed, struct stamp row, uint32_t seat)
{
    list_each (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->asked != c->serial || stamp_cmp(deed_id(a), deed->id) != 0)
            continue;
        hear(a, deed, row);
        a->unread |= deed->flags & DEED_UNREAD ? quorum_unit(&c->seats.quorum, seat) : 0;
        a->resized |= (deed->flags & DEED_RESIZED) != 0;
        /* If no read has returned the put, it makes no difference whether the put was chosen. */
        if (is_put(a) && is_surely_unread(&c->seats.quorum, a, a->unread))
            a->change.update.condition = UPDATE_ALWAYS;
        if (!is_lock_verb(a) && !is_put(a) && !c->repeats)
            return;
    }
}

/* What counts is what is said of the newest row, by any home that knows. */
void recall_heard(struct contest *c, const struct msg_read_reply *r, struct stamp ballot, uint32_t seat)
{
    for (uint32_t i = 0; i < r->deed_count; i++)
        hear_deed(c, &r->deeds[i], ballot, seat);
}

static bool is_known(const struct asker *a, struct stamp ballot)
{
    return a->found.fate != DEED_UNKNOWN && stamp_cmp(a->of_row, ballot) == 0;
}

bool recall_is_open(const struct contest *c)
{
    struct stamp ballot = contest_ballot_of(&c->newest);
    list_each (it, &c->waiting) {
        const struct asker *a = container_of(it, struct asker, link);
        bool would_fail = is_put(a) || (a->again && !is_lock_verb(a));
        if (a->asked == c->serial && would_fail && is_late(a, ballot) && !is_known(a, ballot))
            return true;
    }
    return false;
}

/* Whether the confirmation of a put succeeds without applying the put again. */
static bool has_place(const struct contest *c, const struct asker *a)
{
    int order = stamp_cmp(row_unabsorbed_put(row_view_of(&c->newest)), a->stamp);
    if (!row_is_locked(&c->newest) && (order == 0 || (order > 0 && a->change.strict)))
        return true;
    return is_known(a, contest_ballot_of(&c->newest)) &&
           (a->found.fate == DEED_DONE || (a->change.strict && (a->found.flags & DEED_SUPERSEDED)));
}

enum withdrawal recall_withdrawal(struct updates *u, const struct step *at, const struct contest *c)
{
    enum withdrawal result = WITHDRAWAL_SETTLED;
    MUTANT(order_withdrawal_unawaited, return result);
    if (at->now.mono_us >= c->sent_us + seats_round_limit_us(c))
        return result;
    list_each (it, &c->waiting) {
        const struct asker *a = container_of(it, struct asker, link);
        if (!may_be_chosen(a) || a->asked != c->serial || has_place(c, a))
            continue;
        position_set missing = seats_missing(u, at, c);
        if (is_surely_unread(&c->seats.quorum, a, a->unread | (missing & ~c->seats.failed)))
            return WITHDRAWAL_PENDING;
        if (is_surely_unread(&c->seats.quorum, a, a->unread | missing))
            result = WITHDRAWAL_REFUSED;
    }
    return result;
}

bool recall_has_answered(const struct contest *c)
{
    list_each (it, &c->batch)
        if (container_of(it, struct asker, link)->history == HISTORY_APPLIED)
            return true;
    return false;
}

static bool has_copy(const struct list *askers, struct stamp id)
{
    list_each (it, askers)
        if (stamp_cmp(container_of(it, struct asker, link)->stamp, id) == 0)
            return true;
    return false;
}

void recall_note_unapplied(const struct contest *c, struct asker *a)
{
    a->history = reads(a) || is_lock_verb(a) ? HISTORY_UNKNOWN : HISTORY_UNAPPLIED;
    a->unapplied_in = c->base.ballot;
}

void recall_carry_over(struct contest *c, struct stamp decided)
{
    list_each (it, &c->waiting) {
        struct asker *a = container_of(it, struct asker, link);
        if (a->history != HISTORY_UNAPPLIED)
            continue;
        if (stamp_cmp(a->unapplied_in, c->base.ballot) != 0 || stamp_cmp(a->stamp, c->base.absorbed) == 0 ||
            has_copy(&c->batch, a->stamp) || has_copy(&c->gone, a->stamp))
            a->history = HISTORY_UNKNOWN;
        a->unapplied_in = decided;
    }
}

static enum recall judge_commit(const struct contest *c, struct asker *a, const struct modify_base *base)
{
    if (c->ballot.hlc < a->least_hlc)
        return RECALL_WAIT;
    if (modify_has_lock(base, a->change.lock.id))
        return RECALL_MAKE;
    struct lock before; /* If this batch has removed the lock, the homes do not know the outcome yet. */
    if (a->asked != c->serial ||
        (row_lock(&c->newest, &before) && stamp_cmp(before.id, a->change.lock.id) == 0))
        return RECALL_WAIT;
    if (a->found.fate != DEED_DONE || stamp_cmp(a->of_row, c->base.ballot) != 0)
        return is_late(a, c->base.ballot) ? RECALL_LOST : RECALL_MAKE;
    MUTANT(txn_commit_ignores_id, return RECALL_MAKE);
    modify_outcome_recall(&a->change, &a->found);
    return RECALL_DONE;
}

/* Whether the row alone proves that the put is ordered under its own timestamp. A newer put proves only that a strict put needs
 * no further effect: a round above its timestamp may have applied it already, under another version. */
static bool keeps_own_version(const struct contest *c, const struct asker *a, const struct modify_base *base)
{
    if (!modify_includes_put(base, &a->change))
        return false;
    MUTANT(version_lost_to_newer_put, return true);
    return stamp_cmp(base->absorbed, a->stamp) == 0 || stamp_cmp(base->row.stamp, a->stamp) == 0 ||
           !is_late(a, c->base.ballot);
}

enum recall recall_judge(const struct contest *c, struct asker *a, const struct modify_base *base)
{
    a->change.superseded = false;
    if (a->history == HISTORY_APPLIED) /* That was in a round that has failed. */
        a->history = HISTORY_UNKNOWN;
    if (a->change.update.what == UPDATE_COMMIT)
        return judge_commit(c, a, base);
    if (reads(a) || is_lock_verb(a))
        return RECALL_MAKE;
    /* Two copies of one request do not go into one row. */
    if (a->stamp.hlc > c->ballot.hlc + DEED_SPAN_HLC ||
        ((c->repeats || is_put(a)) && has_copy(&c->batch, a->stamp)))
        return RECALL_WAIT;
    if (is_put(a) && keeps_own_version(c, a, base))
        return RECALL_MAKE;
    if (may_be_chosen(a) && a->asked != c->serial)
        return RECALL_WAIT;
    if (!is_late(a, c->base.ballot))
        return RECALL_MAKE;
    if (a->history == HISTORY_UNAPPLIED && stamp_cmp(a->unapplied_in, c->base.ballot) == 0 &&
        c->ballot.hlc >= a->least_hlc)
        return RECALL_MAKE;
    if (a->asked != c->serial)
        return RECALL_WAIT;
    if (!is_known(a, c->base.ballot))
        return RECALL_LOST;
    if (a->found.fate == DEED_NONE) {
        a->change.superseded = may_be_chosen(a) && (a->found.flags & DEED_SUPERSEDED);
        return RECALL_MAKE;
    }
    if (!modify_recall(&a->change, &a->found, &c->newest))
        return RECALL_LOST;
    a->history = HISTORY_APPLIED;
    return RECALL_DONE;
}

static void tell(const struct contest *c, const struct asker *a, struct deed *deeds, uint32_t *count)
{
    bool changed = a->change.status == KV_OK && !reads(a);
    if (is_lock_verb(a)) {
        *count += modify_outcome_deed(&a->change, &deeds[*count]);
    } else if (a->history == HISTORY_APPLIED) {
        deeds[*count] = a->found;
        deeds[(*count)++].flags &=
            c->changes || !stamp_is_zero(c->base.absorbed) ? (uint8_t)~DEED_LAST : UINT8_MAX;
    } else if (changed || a->again) {
        deeds[(*count)++] = modify_deed(&a->change, a->stamp, row_visible_stamp(&c->result), c->changes);
    }
}

int recall_tell(const struct contest *c, struct arena *arena, struct msg_write *accept)
{
    struct deed *deeds = arena_alloc(arena, DEEDS_MAX * sizeof *deeds);
    accept->base = c->base.ballot;
    accept->base_put = c->base.put;
    MUTANT(accept_without_deeds, if (!deeds) return KV_OK);
    if (!deeds)
        return KV_E_NO_MEMORY;
    accept->deeds = deeds;
    list_each (it, &c->batch)
        tell(c, container_of(it, struct asker, link), deeds, &accept->deed_count);
    list_each (it, &c->gone)
        tell(c, container_of(it, struct asker, link), deeds, &accept->deed_count);
    MUTANT(order_put_applied_twice, return KV_OK);
    if (!stamp_is_zero(c->base.absorbed))
        deeds[accept->deed_count++] =
            (struct deed){.id = c->base.absorbed, .fate = DEED_DONE, .flags = DEED_PUT};
    KV_ASSERT(accept->deed_count <= DEEDS_MAX);
    return KV_OK;
}
