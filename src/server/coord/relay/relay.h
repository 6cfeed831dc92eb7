/* The sending side of the relay, which carries local-quorum writes to the other data centres.
 *
 * Each other data centre has a queue in memory. Rows are packed into batches, and a batch is sent to one member there,
 * which stores it with local puts (relay_inbox.h). A batch stays in the queue until that member acknowledges it. After a
 * failure the batch goes to another member.
 *
 * The queue never makes a writer wait. It drops its oldest batches when it is full, and every batch before the replicas
 * would refuse it for its age. It then remembers since when the data centre may lack writes, until the caller reports
 * that anti-entropy has repaired them. Times named `since_ms` are on the cluster's clock.
 *
 * Batches do not age while their link is down: the relay *renews* their `began_hlc`. The age limit exists for tombstone garbage
 * collection, which needs this node's consent. The caller withholds that consent according to relay_renewed_hlc. */
#ifndef COORD_RELAY_H
#define COORD_RELAY_H

#include "model/outbox.h"
#include "ring/ring.h"

#define RELAY_QUEUE_MAX_BYTES (32u << 20)     /* For each data centre. A larger row is queued alone. */
#define RELAY_BATCH_BYTES     (48u << 10)     /* This fits into a frame under any --value-max. */
#define RELAY_LINGER_US       UINT64_C(10000) /* A batch waits this long for more rows. */
#define RELAY_WINDOW_BYTES    (4u << 20)      /* Sent and not acknowledged, for each data centre. */
#define RELAY_WINDOW_BATCHES  128u
#define RELAY_ANSWER_US       UINT64_C(4000000) /* Plus TIMEOUT_PER_MIB_US for what is in flight. */
#define RELAY_RETRY_US        UINT64_C(100000)  /* After a failure. It doubles up to 16 times this value. */
#define RELAY_CALM_US         UINT64_C(1000000) /* A repair begins this long after the last loss. */

struct relay;

/* KV_E_NO_MEMORY. */
int relay_create(uint32_t self, uint32_t row_age_max_ms, struct relay **out);
void relay_destroy(struct relay *r);

/* The ring is borrowed until the next call. */
void relay_ring_set(struct relay *r, const struct ring *ring);
void relay_peer_set(struct relay *r, struct now now, uint32_t member, bool reachable);

/* Queues a row that a replica of this data centre has stored. `began_hlc` is that of its WRITE. */
void relay_add(struct relay *r, const struct step *at, struct bytes key, const struct row *row,
               uint64_t began_hlc);

/* MSG_RELAYED. Late and duplicate answers are ignored. */
void relay_answer(struct relay *r, const struct step *at, const struct message *m);

void relay_tick(struct relay *r, const struct step *at);
uint64_t relay_deadline_us(const struct relay *r);

/* No renewed batch has a later `began_hlc`. A batch that has once been too old is never renewed. */
uint64_t relay_renewed_hlc(const struct relay *r);

/* Whether rows are queued for a data centre that takes them. */
bool relay_delivering(const struct relay *r);

/* Writes that were made from `since_ms` on may never be relayed, for example because their queue has crashed. */
void relay_doubt(struct relay *r, struct now now, uint64_t since_ms);

/* Returns true, once, when a data centre that lacks writes can be reached. The caller then starts anti-entropy. */
bool relay_take_repair(struct relay *r, struct now now);

/* Anti-entropy has finished the repairs that were taken at or before `taken_us`. */
void relay_repaired(struct relay *r, uint64_t taken_us);

struct relay_link {
    uint64_t queued_since_ms;  /* When the oldest queued write was made, or 0. */
    uint64_t missing_since_ms; /* The same for the writes that only anti-entropy can bring. */
    uint64_t queued, queued_bytes;
    uint64_t delivered, dropped;
    uint64_t bytes_out, bytes_in; /* As reported with relay_count_bytes. */
    bool reachable;               /* A majority of the data centre's members is reachable. */
};

struct relay_link relay_link(const struct relay *r, uint32_t datacenter);
void relay_count_bytes(struct relay *r, uint32_t member, uint64_t out, uint64_t in);

void relay_check(const struct relay *r);

#endif
