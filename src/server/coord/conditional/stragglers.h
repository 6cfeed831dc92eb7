/* A conditional write is acknowledged as soon as a majority of the replicas has its row. The other replicas are
 * stragglers. If one of them is down, refuses the row or stays silent, the row is backfilled (coord_backfill), so that
 * it ends up on as many disks as the row of a put. Private to this folder. */
#ifndef COORD_STRAGGLERS_H
#define COORD_STRAGGLERS_H

#include "base/list.h"
#include "base/map.h"
#include "model/outbox.h"

struct contest;
struct coord;

struct stragglers {
    struct map by_id;   /* The decided rounds that await acknowledgements, by the id of their messages. */
    struct list by_due; /* The same rounds, oldest first. */
    uint32_t count;
    uint64_t bytes; /* Of their rows. */
};

void stragglers_init(struct stragglers *all);
void stragglers_deinit(struct stragglers *all);

/* The current round of `c`, whose messages carry `id`, has decided `row`. */
void stragglers_await(struct stragglers *all, struct coord *coord, const struct step *at,
                      const struct contest *c, uint64_t id, const struct row *row);

/* Takes any answer to a round; those of rounds that are not awaited are ignored. */
void stragglers_answer(struct stragglers *all, struct coord *coord, const struct step *at, uint32_t member,
                       const struct message *m);

void stragglers_tick(struct stragglers *all, struct coord *coord, const struct step *at);
uint64_t stragglers_deadline_us(const struct stragglers *all);

#endif
