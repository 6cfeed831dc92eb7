/* Planted bugs, to prove that the simulator finds them: `make mutants` builds everything with them in place,
 * all asleep but one, and runs seeds until it is caught (kvsim mutants). A bug is a statement on a line of its own: the
 * code reads right when these lines are skipped. Other builds compile them, and leave nothing of them.
 *
 *     MUTANT(quorum_off_by_one, acked++);
 *     if (acked >= needed)
 */
#ifndef BASE_MUTANT_H
#define BASE_MUTANT_H

#ifdef MUTANTS
extern int mutant_awake; /* An `enum mutant` of base/mutant_table.h. */
/* A bug that is missing from that table has no number, so the program does not link. */
#define MUTANT_IS_AWAKE(name)                  \
    ({                                         \
        extern const int mutant_number_##name; \
        mutant_awake == mutant_number_##name;  \
    })
#else
#define MUTANT_IS_AWAKE(name) 0
#endif

/* No do-while around it, so that a bug may be a `continue`. */
#define MUTANT(name, ...)        \
    if (MUTANT_IS_AWAKE(name)) { \
        __VA_ARGS__;             \
    } else                       \
        (void)0

#endif
