/* Chooses the entries of a journal that the diagram shows, and sets ENTRY_SHOWN on them. */
#ifndef CMD_KVSIM_EXPLAIN_SELECTION_H
#define CMD_KVSIM_EXPLAIN_SELECTION_H

#include "sim/explain/journal.h"

#define ARROWS_WANTED 39u /* Only the messages of offending operations may exceed this number. */
#define ARROWS_MAX    60u

struct selection {
    uint64_t failure_us; /* where the diagram marks the failure */
    uint32_t arrows;
    uint32_t hidden_operations;
};

/* In a run with random faults, client 0 only reads keys for the checkers, and `scripted` is false. */
struct selection select_entries(struct journal *journal, bool scripted);

static inline bool entry_is_shown(const struct entry *entry)
{
    return entry->flags & ENTRY_SHOWN;
}

#endif
