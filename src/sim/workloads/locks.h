/* The workload of locks. Contenders take one lock with libkv's state machine (client/lock/contender.h), work for a while, and
 * release it. They are placed beside nodes, so that network partitions cut them off, and they are paused and killed at random.
 * Some have a wrong idea of the cluster's time, and in some runs one node is seconds late. locks_check.h has the checkers. */
#ifndef SIM_LOCKS_H
#define SIM_LOCKS_H

#include "base/bytes.h"

struct locks;
struct run;

struct locks *locks_create(struct run *r, uint64_t us);

/* This takes NULL, and adds the load's counts to the run's result. */
void locks_destroy(struct locks *l);

/* A rollback or a power cut has taken this key from a disk. */
void locks_lost(struct locks *l, struct bytes key);

/* A step of run_verify, which does nothing in a run without locks. */
void run_verify_locks(struct run *r);

#endif
