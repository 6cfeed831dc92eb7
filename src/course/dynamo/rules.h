/* The rules of the assignment "dynamo". They see only answers, suspicions, and the sizes of messages and disks.
 *
 * The final file must pass every stage, so no rule may forbid what a later stage adds. In particular, a sloppy quorum
 * cannot order puts. The rules therefore demand fresh reads only outside *disorder*, which begins when a link is cut or a
 * second node fails, and ends once the cluster has been whole for SETTLE_MS.
 *
 * checks_judge.c judges the answers, checks_steps.c carries out the steps, and checks_report.c explains a failure. */
#ifndef COURSE_DYNAMO_RULES_H
#define COURSE_DYNAMO_RULES_H

#include "course/testbed/search.h"

/* The handout states these limits. */
#define ANSWER_MS     2000u
#define SETTLE_MS     10000u
#define SKEW_MS       60000u
#define MESSAGE_BYTES 65536u
#define KEYS_MAX      300u
#define SHARE_PERCENT 40u /* of the keys, which one death may cost without replicas */

#define HUB_NODE N1

/* The values of script.stage. Each stage demands all that the earlier stages of the same class demand. */
enum lesson { ONE_SERVER = 1, HUB, RING, QUORUMS, HANDOFF, REPAIR };

enum violation {
    /* These three violate safety. */
    INVENTED_VALUE = FIRST_OWN_VIOLATION,
    STALE_READ,
    DISAGREEMENT,
    /* The others are what the solution of an earlier stage does, so they cost only their own check. */
    NO_ANSWER,
    SHARE_TOO_LARGE,
    NOT_MOVED,
    ONE_DISK,
    NOT_HANDED_OFF,
    NOT_REFILLED,
    FALSE_SUSPICION,
    MISSED_DEATH,
};

enum {
    /* These steps send requests for `amount` keys from `key`, all at once, and wait for the answers. A request goes to one of
     * the running nodes of `who`. It must be answered if the stage promises that under the present faults. */
    PUTS = FIRST_OWN_VERB,
    GETS,
    RIVAL_PUTS,   /* three for each key, two of them to the same node */
    POLL,         /* gets at each running node of `who` */
    EXPECT_SHARE, /* gets, of which one death may cost SHARE_PERCENT */
    POWER_CUT,    /* puts, and a crash of all nodes at the moment of the last acknowledgement */

    CUT_LINKS, /* between `who` and `peers` */
    SETTLE, /* Ends all faults, and waits until SETTLE_MS have passed since the last fault and the last put. */
    JOIN,   /* The cluster settles before and after this step, and before and after WIPE. */
    WIPE,   /* `who` must be at most two nodes. */
    EXPECT_SUSPECTS,
    COUNT, /* Resets the hosts' usage, except for the sizes of their disks. */
};

/* The faults since the cluster was last settled. */
struct outage {
    uint32_t absent; /* the nodes that have been down */
    uint32_t link_changes;
    uint64_t last_seen_us;
};

/* The circumstances of a call, from its beginning to its answer. */
struct call_facts {
    uint32_t down; /* the nodes that were */
    uint64_t restarts;
    bool in_disorder;
    const struct call *source; /* of an answered get: the put whose value it has returned, or NULL for 0 */
};

struct rules {
    enum lesson lesson;
    bool only_measures; /* Missing and stale answers are no violations. */
    struct outage outage;
    uint64_t last_put_us;
    uint32_t joins, wipes;
    struct call_facts facts[JUDGE_CALLS_MAX];
    /* Of the violation: */
    const char *hint;
    const struct call *culprit; /* may be NULL */
};

extern struct rules rules;

/* Brings rules.outage up to date. It must be called before a fault ends, and after a fault has begun. */
void outage_observe(void);
bool outage_is_disorder(void);

uint32_t hosts_down(void);

/* Returns the running nodes that can hear from a running host, directly or through others. The set includes the host. */
uint32_t hosts_reached(const struct host *host);

/* Records the hint and the culprit, and returns the violation for judge_fail(). */
uint32_t blame(enum violation violation, const char *hint, const struct call *culprit);

/* The events that only a Peer has, in bridge.c. */
void program_on_members(struct host *host);
uint32_t program_suspects(struct host *host);

/* The budgets, in checks_budgets.c. */
typedef void budget(enum lesson lesson);
budget budget_storage, budget_requests, budget_join, budget_hints, budget_gossip, budget_repair;

/* Reports the figures of one design as notes, for scripts/lab/contrast.py. */
void measure_design(enum lesson lesson);

#endif
