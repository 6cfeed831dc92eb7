/* A gateway for scenarios. It runs the real rounds (round/rounds.h) on one key, and the script decides when a command ends. */
#ifndef SIM_SCENARIOS_GATEWAY_H
#define SIM_SCENARIOS_GATEWAY_H

#include "round/rounds.h"
#include "sim/scenarios/scenario.h"
#include "sim/world/internal.h"

#define GATEWAY_VALUE_MAX_BYTES 64U

/* The request of the round. It begins on a timer, because a callback of sim/world/kv.h must not submit. */
struct gateway_request {
    struct sim_timer timer;
    struct client_order order;
    struct kv_request options;
    struct kv_update update;
    struct kv_txn txn;
    struct kv_txn_write write;
    uint8_t value[GATEWAY_VALUE_MAX_BYTES];
};

struct gateway {
    struct rounds rounds;
    struct sim *sim;
    struct sim_kv *kv;
    const char *via; /* The node that gets all requests, or NULL. */
    struct gateway_request request;
    struct sim_timer turn;
    struct list deferred;
};

enum gateway_verb {
    GATEWAY_READS,
    GATEWAY_REWRITES,        /* The command stores the value that it has found. */
    GATEWAY_REWRITES_SLOWLY, /* Its first run also lasts until gateway_resume, as a slow script would. */
};

struct gateway_command {
    enum gateway_verb verb;
    bool busy;
    int status;
    /* What the last run has found: the first letter of the value, and the number of live fields of a hash. */
    char letter;
    uint32_t fields;

    struct round_member member;
    struct arena arena;
    struct list followers;
    struct task *resume;
};

/* With `prelocks`, every round begins with a prelock. The gateway must not move, and borrows `kv`. */
void gateway_init(struct gateway *g, struct run *r, struct sim_kv *kv, bool prelocks);
void gateway_deinit(struct gateway *g); /* All commands must have ended. */

void gateway_send(struct gateway *g, struct gateway_command *c, enum gateway_verb verb, const char *key);
void gateway_resume(struct gateway_command *c);

/* Runs the simulation until the command has ended, and returns its status. */
int gateway_await(struct gateway *g, struct gateway_command *c);

#endif
