/* Checks read-your-writes and monotonic reads on the recorded operations of sessions. It knows nothing of tokens.
 *
 * A plain key is judged by versions. Each write to a mergeable key adds an element of its own, so a read of such a key is
 * a set of bits: siblings, members, or the bits of a counter's value.
 *
 * Exemptions:
 *   - A key is not judged after the loss of a disk that held it, because most writes have W = 1. This is wider than the guarantee's
 *     own exception.
 *   - A read that finds no key reports no version, so the checker assumes the oldest version that can explain the result.
 *   - A delete that needed a confirmation counts from the version of its offer on.
 *   - The version of a failed put does not count if only a plain read has shown it. The ordering workload has the same exemption
 *     for a write that may still lose its round. */
#ifndef SIM_SESSION_CHECK_H
#define SIM_SESSION_CHECK_H

#include "model/row.h"

enum session_verb {
    SESSION_READ,
    SESSION_PUT,
    SESSION_PUT_TTL,
    SESSION_DELETE,
    SESSION_UPDATE, /* a conditional write, which may also give a tombstone a new version */
    SESSION_READ_ELEMENTS,
    SESSION_ADD_ELEMENTS,
    SESSION_REMOVE_ELEMENTS,
};

enum session_outcome { SESSION_REFUSED, SESSION_UNKNOWN, SESSION_OK, SESSION_NOT_FOUND };

struct session_act {
    uint32_t session, key;
    enum session_verb verb;
    enum session_outcome outcome;
    uint64_t start_us, end_us;
    struct stamp stamp; /* of the plain row that was read or written */
    uint64_t elements;  /* read, added or removed */
    uint32_t party;     /* The handle, as sim/world/observer.h numbers it. */
    /* The first version of a write that had to be confirmed; otherwise zero. Each confirming round may give the write a higher
     * version, and a plain read may see any of them. */
    struct stamp offered;
    bool unordered, strict;
};

struct session_violation {
    const char *what; /* NULL: none */
    const struct session_act *act, *earlier;
};

/* Judges one session's operations on one key. `acts` has the operations of all sessions, in the order of their ends.
 * Adds the number of judged operations to `*judged`. */
struct session_violation session_judge(const struct session_act *acts, size_t count, uint32_t session,
                                       uint32_t key, uint64_t *judged);

#endif
