/* Finishes or aborts a transaction whose lock has outlived its grace period. Private to this folder.
 *
 * The resolver sends the same requests that a client would. It first seals the primary lock and then removes it, unless
 * the transaction has committed. For a committed transaction, it applies the locks in the commit record, and the
 * primary lock last. In every other case it discards the lock that it was started for.
 *
 * A removal that only a minority accepts lets puts past a lock that may still survive. The resolver therefore sends ABORT only after
 * its own seal has been answered. A row that merely shows a seal is not enough, because that row may be undecided too.
 *
 * A long commit record is applied one window of locks at a time. A node's resolutions of one transaction share the record, and
 * only one of them walks through it.
 *
 * A primary lock without `trusts_seal` may be removed without a seal. It therefore also counts as sealed if it is more than two
 * seconds old and its key has received a put. In the first two seconds, the reservation normally keeps puts from passing.
 *
 * Each request is safe however late it arrives, so several resolvers and the client may run at once. A resolution that fails is
 * dropped, and the next waiter or sweep that meets the lock starts another. */
#ifndef COORD_RESOLVER_H
#define COORD_RESOLVER_H

#include "base/list.h"
#include "model/outbox.h"

#define RESOLUTIONS_MAX 256u

struct contest;
struct updates;

struct resolver {
    struct list resolutions;
    uint32_t count;
    uint64_t serial;
    uint64_t due_us; /* No resolution is due earlier. */
};

void resolver_init(struct resolver *r);
void resolver_deinit(struct resolver *r);

/* Schedules the resolution of `lock` on the key of `c` for the next tick, unless it is already under way. */
void resolver_start(struct resolver *r, const struct step *at, const struct contest *c,
                    const struct lock *lock);

void resolver_tick(struct updates *u, const struct step *at);

#endif
