/* The workload of Redis gateways: their real rounds (round/rounds.h) on paged collections (collection/pager/pager.h), with pages of
 * a few elements and no grace period.
 *
 * Several gateways run commands and scripts on shared keys. Meanwhile, tools back up, restore, overwrite and expire two of those
 * keys, and collect garbage. All these clients crash, stall and sleep, and their requests arrive after a timeout or never.
 *
 *     serial      The replies are strictly serializable, and keep the order of each pipeline, each WATCH and each TTL.
 *                 One request, sent after the commands have arrived, has checked all that the replies of a round depend on.
 *     whole       A root reaches only pages that a majority has and that no collector has deleted, and they hold what was written.
 *     reclaimed   After the faults, the background collection of a new client leaves no other page, and no ticket.
 *     kept        The collector's fence erases no unordered put that is newer than the root and the guards of its key.
 *
 * Exemptions: the workload has no fault `restore` and no unsynced power cut, because both can lose pages. `serial` leaves out a key that
 * may have met an unordered write, a short TTL or the restore of a backup, which two of the four shared keys never do. `kept` judges
 * up to eight quiet keys (paged_quiet.c). It excuses a put only if a disk with the key was lost or damaged, or if the put is not a
 * millisecond newer than the root and the guard. */
#ifndef SIM_PAGED_H
#define SIM_PAGED_H

#include "base/bytes.h"

struct paged;
struct run;

struct paged *paged_create(struct run *r, uint64_t us);

/* These do nothing in a run with another workload. */
void paged_lost(struct paged *p, struct bytes key); /* A disk with the key was lost or damaged. */
void paged_end(struct paged *p);
void paged_destroy(struct paged *p);
void run_verify_paged(struct run *r);

#endif
