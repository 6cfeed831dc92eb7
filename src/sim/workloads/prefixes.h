/* The workload of ranges and consistent listings (kv_prefix.h).
 *
 *     tree/B/N, tree/B   Each key has one writer, which puts and deletes it strictly. Readers page through random ranges and levels.
 *     money/N            Accounts with a TTL. Transactions move money, create accounts and delete the empty ones. Others renew them.
 *     money/aN, zN       A chain of plain puts, alternately at both ends of the prefix. A link is deleted once the next one exists.
 *     money/lease-N      A key with a short TTL, and money/heir-N, which is put well after that key has expired.
 *
 * The checker `sorted` judges the ranges. The checker `instant` judges the listings of money/, whose clients pause between
 * their requests. After the faults, a listing of each kind and a whole range must succeed. */
#ifndef SIM_PREFIXES_H
#define SIM_PREFIXES_H

#include "base/bytes.h"

struct prefixes_load;
struct run;

struct prefixes_load *prefixes_create(struct run *r, uint64_t us);

/* These two take NULL. The second adds the load's counts to the run's result. */
void prefixes_end(struct prefixes_load *l);
void prefixes_destroy(struct prefixes_load *l);

/* A rollback or a power cut has destroyed an acknowledged row, so nothing is judged from now on. */
void prefixes_lost(struct prefixes_load *l);

/* A step of run_verify, which does nothing in a run with another workload. */
void run_verify_prefixes(struct run *r);

#endif
