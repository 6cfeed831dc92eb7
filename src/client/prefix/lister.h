/* A consistent listing (kv_prefix.h), as a pure state machine. It needs neither snapshots nor old versions.
 *
 *     SCANNING --> READING --(a key has changed)--> SCANNING ...
 *                     |  \---(known keys keep changing)--> LOCKING --> SCANNING ...
 *                     \--(no key has changed)--> ENDED
 *
 * The lister remembers what the last linearizable read of each key has returned. A key that it has never read counts as absent,
 * with version zero. The *instant* of an attempt is the beginning of its scan, which follows all those reads. The scan lists dead
 * keys too, and must be complete. A key is *confirmed* if the scan shows it unlocked and as it was read, or else if a new strict
 * read returns the same version again. When all keys are confirmed, the remembered state is that of the instant:
 *
 *   1. A write that took effect before the instant is on a majority of its key's replicas, or its transaction's lock is. A complete
 *      scan meets that majority, so it shows a later version or a lock. A strict read waits for the lock.
 *   2. No key is missing, because a key that existed at the instant leaves a row for at least a minute, even if it is deleted.
 *   3. A key that is live in the scan had not expired at the instant, and one that had expired when it was read has stayed so.
 *
 * LOCKING reads the live and the changing keys in one transaction, whose instant the attempt adopts. Those keys then need no
 * confirmation, and the scan confirms only that all other keys are still absent. */
#ifndef CLIENT_LISTER_H
#define CLIENT_LISTER_H

#include "client/prefix/range_pages.h"

#define LISTER_TIMEOUT_MS 20000U

/* `submit` works like client_submit, and sets `*why` if it fails. An answer only calls `wake`, and the shell then calls lister_step. */
struct lister_port {
    int (*submit)(void *arg, const struct client_order *order, const char **why);
    void (*wake)(void *arg);
    void *arg;
    uint32_t tombstone_ms; /* The least time for which the nodes keep a dead row. */
};

struct lister;

/* `request` may be NULL. Returns the errors of range_pages_init. */
int lister_create(struct bytes prefix, uint32_t flags, const struct kv_request *request,
                  struct lister_port port, struct lister **out, const char **why);

/* No order may be pending, unless its callback will never be called. */
void lister_destroy(struct lister *l);

/* Submits what is due. Returns the result when the listing has ended and no order is pending, and otherwise NULL. */
const struct kv_listing *lister_step(struct lister *l, uint64_t now_us);

/* Sets the `ttl_ms` of the result's entries, from the cluster's present time. */
void lister_set_time(struct lister *l, uint64_t time_ms);

#endif
