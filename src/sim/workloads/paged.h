/* The workload of paged collections (collection/pager/pager.h), with pages of a few elements and no grace period.
 *
 * Clients change, copy, rename, back up, restore, overwrite and expire two collections, and any client may collect garbage at any
 * time. The clients crash and stall, and their requests arrive after a timeout or never. There are two invariants:
 *
 *     whole       A root reaches only pages that a majority has and that no collector has deleted, and they hold what was written.
 *     reclaimed   After the faults, the background collection of a new client leaves no other page, and no ticket. */
#ifndef SIM_PAGED_H
#define SIM_PAGED_H

#include <stdint.h>

struct paged;
struct run;

struct paged *paged_create(struct run *r, uint64_t us);

/* These do nothing in a run with another workload. */
void paged_end(struct paged *p);
void paged_destroy(struct paged *p);
void run_verify_paged(struct run *r);

#endif
