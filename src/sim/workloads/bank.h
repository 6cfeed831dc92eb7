/* The workload of multi-key transactions (kv_txn.h).
 *
 *     bank/acct-N   Accounts. Transfers read them and then commit on condition that they are unchanged.
 *     bank/duty-N   Hot keys that are often only conditions, which exposes write skew.
 *     bank/item-N   Keys that are created, deleted and given TTLs. They are used in turns, so that their tombstones are
 *                   collected in between.
 *
 * Conditional writes, strict and plain gets, scans and a watcher use the same keys. Clients crash and pause in the middle
 * of transactions, and their requests arrive again much later. serial_check.h judges the history.
 *
 * An aborted transaction counts as a read of the key whose condition failed. After the faults, the nodes
 * must remove every lock without a client's help. All clients then compete for the same keys, and each
 * must commit.
 *
 * `serial` judges the history only up to a rollback or an unsynced power cut. Only every eighth seed may therefore draw these faults,
 * unless --faults names them. Such runs must still remove every lock. */
#ifndef SIM_BANK_H
#define SIM_BANK_H

#include "sim/world/kv.h"

#define BANK_PREFIX "bank/"

struct bank;
struct plan_step;
struct run;

/* Begins about `ops` operations, spread over `us`. In a calm run the clients have no faults either. */
struct bank *bank_create(struct sim *s, uint32_t ops, uint64_t us, bool calm);
void bank_destroy(struct bank *b);

/* Begins a PLAN_SHARED step, as soon as its client is idle. `b` may be NULL. */
void bank_perform(struct bank *b, const struct plan_step *step);
/* No more operations begin. */
void bank_end(struct bank *b);

/* A rollback or a power cut has destroyed an acknowledged row. That can tear any transaction, so
 * the history is judged only up to this moment. */
void bank_lost(struct bank *b, struct bytes key);

uint32_t bank_key_count(void);
struct bytes bank_key(uint32_t number);

struct bank_counts {
    uint32_t pending;
    uint64_t done, ok;
};
struct bank_counts bank_counts(const struct bank *b);

/* A step of run_verify after the cluster has healed: no lock may remain, every client must commit, and the history must be
 * strictly serializable. It does nothing in a run with another workload. */
void run_verify_bank(struct run *r);

#endif
