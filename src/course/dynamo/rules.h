/* The rules of the assignment "dynamo". They see only answers, suspicions, and the sizes of messages and disks.
 *
 * The final file must pass every stage, so no rule may forbid what a later stage adds. In particular, a sloppy quorum
 * cannot order puts. The rules therefore demand fresh reads only outside *disorder*, which begins when a link is cut or a
 * second node fails, and ends once the cluster has been whole for SETTLE_MS.
 *
 * checks_judge.c judges the answers, checks_steps.c carries out the steps, and checks_hints.c and checks_report.c explain a
 * failure. */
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
    /* These four violate safety. */
    INVENTED_VALUE = FIRST_OWN_VIOLATION,
    STALE_READ,
    DISAGREEMENT,
    ONE_DISK,
    /* The others are failures to make progress, so they cost only their own check. */
    NO_ANSWER,
    SHARE_TOO_LARGE,
    FALSE_SUSPICION,
    MISSED_DEATH,
};

enum {
    /* These steps send requests for `amount` keys from `key`, all at once, and wait for the answers. A request goes to one of
     * the running nodes of `who`. It must be answered if the stage promises that under the present faults. */
    PUTS = FIRST_OWN_VERB,
    GETS,
    RIVAL_PUTS,   /* three for each key, two of them to the same node */
    OVERLAP,      /* gets and puts of each key at one node, in waves that meet each other's rounds */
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

/* How often each event has happened in a run. */
struct chronicle {
    uint64_t restarts;
    uint32_t cuts, joins;
    uint32_t wipes; /* Each one also counts as a restart. */
};

/* The circumstances of a call, from its beginning to its answer. */
struct call_facts {
    uint32_t down;              /* the nodes that were */
    struct chronicle chronicle; /* at its beginning */
    bool in_disorder;
    const struct call *source; /* of an answered get: the put whose value it has returned, or NULL for 0 */
};

struct rules {
    enum lesson lesson;
    bool only_measures; /* Missing and stale answers are no violations. */
    struct outage outage;
    uint64_t last_put_us;
    struct chronicle chronicle; /* The testbed counts the restarts, so read this through chronicle_now(). */
    struct call_facts facts[JUDGE_CALLS_MAX];
    /* Of the violation: */
    char hint[1536];
    const struct call *culprit; /* may be NULL */
};

extern struct rules rules;

static inline struct call_facts *facts_of(const struct call *call)
{
    return &rules.facts[call - judge.calls];
}

static inline struct chronicle chronicle_now(void)
{
    struct chronicle now = rules.chronicle;
    now.restarts = testbed.restarts;
    return now;
}

/* Brings rules.outage up to date. It must be called before a fault ends, and after a fault has begun. */
void outage_observe(void);
bool outage_is_disorder(void);

uint32_t hosts_down(void);

/* Returns the running nodes that can hear from a running host, directly or through others. The set includes the host. */
uint32_t hosts_reached(const struct host *host);

/* Records the hint and the culprit, and returns the violation for judge_fail(). */
uint32_t blame(enum violation violation, const char *hint, const struct call *culprit);

/* These write the hint for a get that has missed a put, or that has preferred its source to a put that another get returned. */
void hint_at_stale_read(const struct call *get, const struct call *missed, struct buf *out);
void hint_at_disagreement(const struct call *get, const struct call *rival, struct buf *out);

/* The events that only a Peer has, in bridge.c. */
void program_on_members(struct host *host);
uint32_t program_suspects(struct host *host);

/* The budgets, in checks_budgets.c. */
typedef void budget(enum lesson lesson);
budget budget_storage, budget_requests, budget_join, budget_hints, budget_gossip, budget_repair;

/* Reports the figures of one design as notes, for scripts/lab/contrast.py. */
void measure_design(enum lesson lesson);

#endif
