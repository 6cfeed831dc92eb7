/* A plan lists the client operations and faults of a run explicitly, so that they can be removed one by one.
 *
 * A run normally draws everything from one random stream, in which removing an operation shifts all later draws. A run
 * that follows a plan reseeds the stream at every event from `timing` and the virtual time. Removing a step then leaves
 * the delays of unrelated messages as they were.
 *
 * As text, each step is its time in ms and one of these forms. Semicolons separate the steps, and `--plan @FILE` reads one per line.
 *
 *     get|put|delete KEY client=N [strict] [ttl=MS]
 *     update KEY client=N [variant=N]
 *     mergeable KEY client=N VERB [strict] [via=N] [quorum=N] [variant=N]     VERB is a plan_verb in lower case, such as `blind`
 *     shared|session|local KEY client=N variant=N                             the run must have such clients
 *     FAULT node=N [peer=N] [group=BITS] [amount=N] for=MS                    FAULT is a name of `kvsim list`
 *     scans, watch                                                            the background scans, or the watchers, begin
 *     heal                                                                    the liveness phase begins
 *
 * A crash or a power cut waits up to 40 ms for a disk write to interrupt. A fault that does not apply, such as the crash of a node that
 * is down or does not exist, is skipped. */
#ifndef SIM_PLAN_H
#define SIM_PLAN_H

#include "base/buf.h"
#include "sim/world/fault.h"

#define PLAN_KEY_BYTES   24u
#define PLAN_CLIENTS_MAX 8u

enum plan_action {
    PLAN_GET, /* The first three equal the values of enum history_kind. */
    PLAN_PUT,
    PLAN_DELETE,
    PLAN_UPDATE,    /* a conditional write or a read of one of the keys of sim/workloads/updated.h */
    PLAN_MERGEABLE, /* an operation on one of the keys of sim/workloads/mergeable.h */
    /* Drawn operations of sim/workloads/bank.h, sim/workloads/sessions.h and sim/workloads/sites_load.h. `variant` seeds their random choices, and `key` may be a pattern. */
    PLAN_SHARED,
    PLAN_SESSION,
    PLAN_LOCAL,
    PLAN_SCANS, /* A client begins to scan repeatedly. */
    PLAN_WATCH, /* Watchers and a client-side cache begin to work. */
    PLAN_FAULT,
};

/* What PLAN_MERGEABLE does to a causal key; to a counter; to a set. */
enum plan_verb {
    VERB_READ,
    VERB_WRITE,  /* puts with the context of the client's last read; adds; adds a new member */
    VERB_BLIND,  /* puts without a context; adds; adds two new members */
    VERB_STALE,  /* puts with the first context that the client got; adds; adds an earlier member again */
    VERB_REMOVE, /* deletes with the context of the client's last read; deletes; removes a member */
    VERB_CLEAR,  /* deletes without a context */
    VERB_PLAIN,  /* a plain put or delete of a mixed key */
    PLAN_VERBS
};

struct plan_step {
    uint64_t at_us;
    enum plan_action action;
    /* Operations. The puts of a plan write the values "A", "B", ... in order. */
    char key[PLAN_KEY_BYTES];
    uint32_t client;
    bool strict;
    uint32_t ttl_ms;
    uint32_t variant; /* selects the condition of PLAN_UPDATE, or the member or type of PLAN_MERGEABLE */
    enum plan_verb verb;
    uint32_t via;    /* PLAN_MERGEABLE: the only node to ask; 0: libkv chooses */
    uint32_t quorum; /* PLAN_MERGEABLE: R or W; 0: the default */
    /* Faults */
    enum fault_class fault;
    uint32_t node, peer; /* for a link, 0 means the clients */
    uint32_t group;      /* Bit i is set if node i is on the other side of a network partition. */
    int64_t amount;
    uint64_t duration_us;
};

struct plan {
    struct plan_step *steps; /* in order of time */
    uint32_t count, capacity;
    uint64_t heal_us; /* when all faults end; 0: after the run's `seconds` */
    uint64_t timing;  /* the seed of message and disk delays */
};

static inline bool plan_is_operation(const struct plan_step *step)
{
    return step->action <= PLAN_LOCAL;
}

/* Records a drawn operation of a random run, and returns it. */
struct plan_step plan_draw(struct sim *s, enum plan_action action, uint32_t client, const char *key);
/* Seeds the simulation's random stream, so that a drawn operation makes the same choices in every run. */
void plan_seed(struct sim *s, const struct plan_step *step);

const char *plan_verb_word(enum plan_verb verb);

/* Appends a step, unless `plan` is NULL or full. */
void plan_append(struct plan *plan, struct plan_step step);

/* For example: "2500.125 crash node=3 for=900; 2600 put reg-0 client=1 strict; 4000 heal". Times are in ms. */
void plan_format(const struct plan *plan, struct buf *out);

/* Reads what plan_format writes, and allocates `steps`, which the caller frees. On failure, appends the reason to
 * `error` and allocates nothing. */
bool plan_parse(const char *text, struct plan *out, struct buf *error);

/* Milliseconds with up to three decimals. */
void plan_format_ms(uint64_t us, struct buf *out);

/* The value that the put with this number writes: "A" for 0, "AA" for 26. */
void plan_value(uint32_t number, char out[8]);

/* Carries out the plan of a run's configuration. */
struct run;
struct plan_player;
struct plan_player *plan_player_create(struct run *r);
void plan_player_destroy(struct plan_player *player);

#endif
