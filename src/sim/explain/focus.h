/* The focus of a failure: the key, member or ring epoch that its diagram is about. */
#ifndef CMD_KVSIM_EXPLAIN_FOCUS_H
#define CMD_KVSIM_EXPLAIN_FOCUS_H

#include "sim/check/check_history.h"
#include "sim/world/observer.h"

#define FOCUS_KEY_BYTES 64u /* A longer key is known by its beginning. */

enum focus_kind {
    FOCUS_RING,   /* Paxos and ring changes; `epoch`, unless it is 0, has two values */
    FOCUS_KEY,    /* `key` */
    FOCUS_MEMBER, /* what the nodes, above all `node`, believe about `subject` */
    FOCUS_CLOCK,  /* the clock of `node` */
};

struct offender {
    uint32_t party;
    uint64_t began_us;
};

struct focus {
    enum focus_kind kind;
    char key[FOCUS_KEY_BYTES];
    uint32_t node, subject;
    uint64_t epoch;
    struct stamp discarded; /* The version of a put that `node` discarded at `at_us`, or zero. */
    uint64_t at_us;         /* when the failure was detected */
    bool
        in_history; /* The offenders prove the failure by themselves, however much later a checker noticed it. */
    uint32_t offender_count;
    struct offender offenders[CHECK_PROOF_MAX];
};

/* Follows a run and keeps `*out` up to date, so that `*out` is useful even if the run crashes. */
struct focus_finder;
struct focus_finder *focus_finder_create(struct focus *out);
void focus_finder_observe(struct focus_finder *finder, const struct sim_event *event);
void focus_finder_destroy(struct focus_finder *finder);

/* Sets the focus to the key, or to the ring if the key is empty. */
void focus_finder_blame(struct focus_finder *finder, struct bytes key);

/* The key of a single-key operation; empty for a scan or an administrative request. */
struct bytes focus_operation_key(const struct client_order *order);

#endif
