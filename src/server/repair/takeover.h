/* Taking partitions over: a node that needs all that others have of a partition compares its rows with theirs
 * (entropy.h), with these differences:
 *
 * - Every row counts, also those written a moment ago: what the asker was not sent by its coordinator, it
 *   finds here or never.
 * - The caller names the sources, and how many of them have to be read, each to the end. They need not share
 *   the partition with this node; they give only what they know to be complete.
 * - There is no later round that would find what looked equal by chance: hashes of leaves travel whole, and
 *   what is not the same row is sent.
 * - Where little is here there is nothing to compare: partitions are streamed, some of them at a time.
 *
 * Nothing is remembered of how far it is, on neither side. What is taken over after a restart, or a new ring,
 * is compared, and what is here already is not sent again.
 *
 * A home that has lost rows to damage *mends* its partitions in the same way, with all their other homes as
 * sources; one that is dead is waited for, and the others are not asked again meanwhile. It compares with each as
 * homes always do: both ways, and without rows that are young or held back by a promise. So members of the release
 * before are sources, too, and homes that are damaged themselves, which have whatever is left. One that is back, and
 * to which others still send what it missed, is asked again when it has that.
 *
 * The most urgent partitions come first. Per source TAKEOVER_PER_SOURCE sessions; one, and smaller pages, while
 * this node has foreground requests, whose writes are in the same batches. A source gives TAKEOVER_GIVES pages
 * at once, one if it has such requests and no background scheduler, and as many bytes a second as it would itself take.
 *
 * After a start from snapshots, all replicas count as damaged at once. These rules prevent circular
 * waits:
 *   - A replica gives no Paxos promise for a key that it may have lost. The promise would hold back the
 *     row that repairs the key.
 *   - A repair goes on while another node compares the same partition. Otherwise replicas that repair
 *     from each other in a cycle would all yield.
 *   - A node reports no hints to a member if it cannot read those hints. Otherwise the hints would wait
 *     for the repair, which waits for the hints.
 *   - For 2 s after a promise has held back a hint, a source does not make repairs wait. Rounds that fail
 *     for lack of a repaired majority would keep renewing the promise. */
#ifndef REPAIR_TAKEOVER_H
#define REPAIR_TAKEOVER_H

#include "model/outbox.h"
#include "ring/ring.h"

#define TAKEOVER_SESSIONS   12u
#define TAKEOVER_PER_SOURCE 2u
#define TAKEOVER_BATCH      16u /* partitions of a session */
#define TAKEOVER_FEW_ROWS   64u /* Their digests cost little more than hashes, and are found in one read. */
#define TAKEOVER_GIVES      8u
#define TAKEOVER_BUSY_PAGE_BYTES (64u << 10)
#define TAKEOVER_RATE_BYTES      (UINT64_C(32) << 20) /* a second, of all sources together; the default */
#define TAKEOVER_BUSY_US         UINT64_C(20000)      /* a source that is busy is asked again */
#define TAKEOVER_RETRY_US        UINT64_C(500000)     /* ... that refused otherwise */

struct entropy;

struct takeover {
    struct ring_sources from;
    uint8_t urgency; /* 1 or more: the highest comes first */
    bool filled;     /* much of it is here, most likely: hashes are compared before rows */
    bool mends;      /* this node is a home of it, or set aside and gives what it has; always with `filled` */
    bool frugal;     /* Hashes are compared as soon as more than TAKEOVER_FEW_ROWS of a batch are here. */
};

/* From now on, until it is whole or cancelled, or a new ring comes. One that is wanted already is wanted like
 * this from now on. KV_E_NO_MEMORY. */
int takeover_want(struct entropy *e, struct now now, uint32_t partition, const struct takeover *t);
void takeover_cancel(struct entropy *e, uint32_t partition);

/* Each partition of which all that was wanted is here, durably: told once. False: there is none now. */
bool takeover_whole(struct entropy *e, uint32_t *partition);
bool takeover_mended(struct entropy *e, uint32_t *partition); /* likewise, of those that are mended */
bool takeover_has_news(const struct entropy *e);              /* whether there is one of either kind */

/* Since the start. */
struct takeover_counters {
    uint64_t pages, rows, bytes;
    uint64_t refused;                          /* questions that a source refused */
    uint64_t timeouts;                         /* that it did not answer */
    uint64_t damaged;                          /* answers that were none to what was asked */
    uint64_t pages_given, bytes_given, denied; /* to others; questions of theirs that were refused */
    uint64_t rate_bytes;                       /* a second, taken lately */
};
struct takeover_counters takeover_counters(const struct entropy *e);

#endif
