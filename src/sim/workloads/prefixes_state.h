/* What the files of the prefixes workload share. */
#ifndef SIM_PREFIXES_STATE_H
#define SIM_PREFIXES_STATE_H

#include "client/prefix/lister.h"
#include "sim/run_internal.h"

#define PREFIXES_ACTORS_MAX 12U
#define PREFIXES_TIMEOUT_MS 3000U

struct actor;

/* Submits the actor's next request. It is not called while one is in flight. */
typedef void actor_fn(struct actor *a);

/* A client with one job. Its callbacks must not submit, so they end with actor_continue or actor_rest. */
struct actor {
    struct prefixes_load *load;
    struct sim_kv *kv;
    struct sim_timer timer;
    actor_fn *act;
    void *job;
    uint64_t gap_us;
    bool is_busy; /* An operation has begun, and must be finished even after the load's end. */
};

struct prefixes_load {
    struct run *run;
    struct sim *sim;
    uint64_t until_us;
    struct actor actors[PREFIXES_ACTORS_MAX];
    uint32_t actor_count;
    struct tree_load *tree;
    struct money_load *money;
    bool is_lost;
    uint64_t done, ok;
};

struct actor *actor_create(struct prefixes_load *l, actor_fn *act, void *job, uint64_t gap_us);

/* Adds the actor as the argument, and the usual timeout if the request has none. */
void actor_submit(struct actor *a, struct client_order order, struct kv_request request);

/* The operation has a further step, before which a reader may be paused. */
void actor_continue(struct actor *a, bool may_pause);
void actor_rest(struct actor *a, int status);

/* Runs one more operation to its end, after the faults. */
void actor_run_once(struct actor *a);

bool prefixes_one_in(struct prefixes_load *l, uint32_t count);
uint32_t prefixes_below(struct prefixes_load *l, uint32_t count);

/* ---- prefixes_tree.c and prefixes_money.c ---- */

struct tree_load *tree_load_create(struct prefixes_load *l, uint64_t gap_us);
void tree_load_verify(struct prefixes_load *l);
void tree_load_destroy(struct tree_load *t);

struct money_load *money_load_create(struct prefixes_load *l, uint64_t gap_us);
void money_load_verify(struct prefixes_load *l);
void money_load_destroy(struct money_load *m);

#endif
