#include "round/ending.h"

#include "base/mutant.h"

static enum round_ending ending_with_changes(struct attempt_facts facts)
{
    MUTANT(round_ticket, facts.tickets = 0);
    /* A compare-and-set has one condition on one key. It can neither consume a ticket nor require the version of a tombstone. */
    return facts.used > 1 || facts.tickets || facts.guards_absence ? ENDING_TRANSACTION
                                                                   : ENDING_COMPARE_AND_SET;
}

static enum round_ending ending_without_changes(struct attempt_facts facts)
{
    MUTANT(round_confirm, if (facts.used == 1) return ENDING_REPLY);
    /* A remembered value may have any age. Conditions confirm the used keys without a read of the others. */
    if (facts.source == ROUND_CACHED && facts.used > 0)
        return facts.keys > 1 ? ENDING_TRANSACTION : ENDING_READ;
    /* The read of one key was linearizable, so polling an empty queue takes no locks. */
    if (facts.used <= 1)
        return ENDING_REPLY;
    MUTANT(round_added_keys, facts.added_keys = 0);
    /* On a snapshot, the commands might use other keys again, so added keys are validated by conditions. */
    if (facts.added_keys)
        return ENDING_TRANSACTION;
    MUTANT(round_snapshot, return ENDING_REPLY);
    /* Unlike conditions, a snapshot cannot lose against a busy writer. */
    return facts.source == ROUND_READ ? ENDING_SNAPSHOT : ENDING_REPLY;
}

enum round_ending round_choose_ending(struct attempt_facts facts)
{
    /* A transaction refuses a mergeable key, so it cannot confirm the remembered values that have led to that key. */
    if (facts.source == ROUND_CACHED && facts.uses_mergeable)
        return ENDING_READ;
    /* The write would lose whatever has merged into the key since the read. */
    if (facts.builds_on_mergeable)
        return ENDING_WRONG_TYPE;
    /* Only the claim validates the reads of a prelock, and ends its locks. */
    if (facts.source == ROUND_PRELOCKED)
        return ENDING_TRANSACTION;
    return facts.changed ? ending_with_changes(facts) : ending_without_changes(facts);
}
