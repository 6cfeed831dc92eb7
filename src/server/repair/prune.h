/* Pruning of the version vectors of mergeable keys (model/causal/causal.h).
 *
 * A floor claims that the row includes every operation of all actors born up to some time T. The first replica of the
 * key establishes that with ordinary reads and writes:
 *
 *     READ     It reads its own row, and chooses a T that is older than any write in flight.
 *     SEAL     Every replica stores a seal at T, and no other member has a row. An actor continues only from its own
 *              row, so the actors born up to T now make no more operations. Every clock is past T, so none is born.
 *     WAIT     Replicas refuse rows that were read long ago. After the wait, the last operations of these actors have
 *              either reached a disk or can never do so.
 *     OTHERS   No other member has a row.
 *     COLLECT  Every replica returns its row, which is still sealed. Rows move from other members only to replicas, so
 *              this order of the two steps misses none. The merge of the rows is pruned and written to the replicas.
 *
 * The key may be written throughout. Every member must answer under one stable ring. Any failure abandons the key until
 * it is offered again, which the listings of tombstone garbage collection do for as long as its row is ROW_PRUNABLE. */
#ifndef REPAIR_PRUNE_H
#define REPAIR_PRUNE_H

#include "model/outbox.h"
#include "ring/ring.h"

#define PRUNE_KEYS_MAX_BYTES (8u << 20) /* of the state of all keys in progress */
#define PRUNE_ACTIVE_MAX     4u         /* keys that wait for answers */
#define PRUNE_PACE_US        UINT64_C(2000)
#define PRUNE_ANSWER_US      UINT64_C(5000000)

struct prune;

struct prune_counters {
    uint64_t pruned;
    uint64_t abandoned;
    uint64_t in_progress;
};

/* Every member refuses rows that were read more than `row_age_max_ms` ago. KV_E_NO_MEMORY. */
int prune_create(uint32_t self, uint32_t row_age_max_ms, struct prune **out);
void prune_destroy(struct prune *p);

/* The ring is borrowed until the next call. All keys in progress are abandoned. */
void prune_ring_set(struct prune *p, const struct ring *ring);

/* Begins to prune the key, unless it is in progress or there is no room. */
void prune_offer(struct prune *p, const struct step *t, struct bytes key);

/* MSG_READ_REPLY and MSG_WRITE_ACK with an id of ID_PRUNE. Late and duplicate answers are ignored. */
void prune_answer(struct prune *p, const struct step *t, uint32_t member, const struct message *m);

void prune_tick(struct prune *p, const struct step *t);
uint64_t prune_deadline_us(const struct prune *p);
struct prune_counters prune_counters(const struct prune *p);
void prune_check(const struct prune *p);

#endif
