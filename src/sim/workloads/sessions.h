/* The workload of sessions (kv_session.h). Users move between handles and nodes with nothing but their tokens, and
 * mostly use R = 1 and W = 1. Most keys are long, so that the tokens fill up. session_check.h judges the results. */
#ifndef SIM_SESSIONS_H
#define SIM_SESSIONS_H

#include "sim/world/kv.h"

struct plan_step;
struct run;
struct sessions;

/* Begins `ops` requests, spread over `us`. */
struct sessions *sessions_create(struct sim *s, uint32_t ops, uint64_t us, uint32_t features);
void sessions_destroy(struct sessions *w);

/* Begins a PLAN_SESSION step. `w` may be NULL. */
void sessions_perform(struct sessions *w, const struct plan_step *step);
/* No more requests begin. */
void sessions_end(struct sessions *w);

/* A disk has lost a row of this key, so the key is not judged. */
void sessions_lost(struct sessions *w, struct bytes key);

struct sessions_counts {
    uint32_t pending;
    uint64_t done, ok;
    uint64_t retired; /* The requests that were refused because the site of their client had been retired. */
};
struct sessions_counts sessions_counts(const struct sessions *w);

/* A step of run_verify after the cluster has healed: each session must be able to read every key, and the history must
 * be right. It does nothing in a run without sessions. */
void run_verify_sessions(struct run *r);

#endif
