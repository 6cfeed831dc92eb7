/* The coordinator of scans: pages of live keys in token order. Every reachable member is asked for its next
 * rows behind the cursor; the page ends at the smallest place that all answers cover; scan_rows.h
 * decides which keys are live. A page is `complete` when N-W+1 homes (W: a majority) of every partition
 * it covers answered. Pages are bounded by rows found and looked at, not by keys returned, so tombstones cannot
 * stall a scan: a page may be empty and not `done`. When no member has found anything, as is usual for a rare
 * prefix, the next rows are asked for at once, and the client waits for one page instead of many.
 *
 * A scan of a range follows the same rules in byte order (scan_order.h). Each of its pages covers all partitions.
 *
 * A member that cannot be reached, fails or is silent is left out; one that has another ring is asked again.
 * A page waits SCAN_PATIENCE_US for the silent, and longer only while it would be incomplete without them,
 * but never beyond three quarters of the request's time, so that its answer arrives in time. No member
 * reachable: unavailable; none answered: timeout; more than SCANS_MAX at once: overloaded. */
#ifndef COORD_SCAN_H
#define COORD_SCAN_H

#include "model/outbox.h"
#include "ring/ring.h"

#define SCANS_MAX        64u /* at once on one node; more: overloaded */
#define SCAN_PATIENCE_US UINT64_C(300000)
#define SCAN_RETRY_US    UINT64_C(20000) /* after WRONG_RING */
#define SCAN_GOES_ON_US \
    UINT64_C(20000) /* after that an empty page is answered: a client asks another node when one is late */
#define SCAN_READ_MIN 64u /* rows a member is asked for at least, however many members there are */

struct scans;

int scans_create(uint32_t self, struct scans **out);
void scans_destroy(struct scans *s);

/* Borrowed until the next call. Scans in progress begin their page anew with the next tick: answers under two
 * rings together cover nothing for certain. */
void scans_ring_set(struct scans *s, struct now now, const struct ring *ring);

/* Whether a member can be sent to; self always can. */
void scans_peer_set(struct scans *s, const struct step *at, uint32_t member, bool reachable);

/* MSG_SCAN; answered with MSG_SCAN_PAGE, maybe at once. The caller has checked the cursor and the prefix. */
void scans_request(struct scans *s, const struct step *at, struct endpoint from, const struct message *m);
/* MSG_RANGE_PAGE or MSG_READ_REPLY, id ID_SCAN's; late and duplicate ones are ignored. */
void scans_answer(struct scans *s, const struct step *at, uint32_t member, const struct message *m);
void scans_tick(struct scans *s, const struct step *at);
uint64_t scans_deadline_us(const struct scans *s);
uint32_t scans_active(const struct scans *s);

/* Every scan in progress has a timer and waits for at least one member; the others hold nothing. */
void scans_check(const struct scans *s);

#endif
