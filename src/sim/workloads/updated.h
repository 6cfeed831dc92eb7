/* Keys that are written by updates only (kv_update.h), and whether what clients were told of them can be
 * true. The test is exact, for these keys are of two kinds:
 *
 *     list-2    each change appends a mark of its own: always, or only if the list is there, or is not, or
 *               is still the one that was seen. So every answer has to be the beginning of one and the same
 *               list, up to the moment of the answer, with no mark twice
 *     lock-1    created by a client that finds none, and removed by it: never two have it at a time */
#ifndef SIM_UPDATED_H
#define SIM_UPDATED_H

#include "sim/world/kv.h"

#define UPDATED_VARIANTS 10u

struct plan_step;
struct updated;

struct updated *updated_create(struct sim *s);
void updated_destroy(struct updated *u);

void updated_ask(struct updated *u, struct sim_kv *kv, uint32_t client); /* one request, of any kind */
void updated_read(struct updated *u, struct sim_kv *kv);                 /* what the lists are now */
uint32_t updated_pending(const struct updated *u);

/* Begins the request of a plan. Its key must be one for which updated_key_number does not return -1. */
void updated_perform(struct updated *u, struct sim_kv *kv, const struct plan_step *step);
int updated_key_number(const char *name);

/* A disk has lost a row of this key. The key's judged history ends here, unless it has lost at most `spare_disks`. */
void updated_lost(struct updated *u, struct bytes key, uint32_t spare_disks);

/* NULL: all is well. `judged`: how many answers were looked at. */
const char *updated_wrong(struct updated *u, uint64_t *judged);

#endif
