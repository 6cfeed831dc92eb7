/* The ordering workload, which races every kind of write on a few keys. It gives the clients of a bank (sim/workloads/bank.h) other
 * operations and another checker (sim/check/ordering_check.h). */
#ifndef SIM_ORDERING_H
#define SIM_ORDERING_H

#include "sim/workloads/bank.h"

struct ordering;

/* As bank_create. The clients use only the given bits of enum feature. */
struct bank *ordering_create(struct sim *s, uint32_t ops, uint64_t us, bool calm, uint32_t features);
void ordering_destroy(struct ordering *o);

/* A disk has lost a row, which may have been the only one of an unordered write. `b` may be NULL, or any bank. */
void ordering_lost(struct bank *b, struct bytes key);

/* For a run of any workload that ends early: reports a violation that is already known, with the operations involved. */
void ordering_report_violation(struct run *r);

/* After the faults, every session must be able to read every key. */
void ordering_verify_sessions(struct run *r);

#endif
