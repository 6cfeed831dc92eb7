/* The client's idea of the cluster's clock, from which its writes get their stamps
 * (docs/internals/requests.md). It is made of the clocks that nodes advertise and of this machine's
 * monotonic clock; this machine's wall clock serves only to notice a sleep.
 *
 *     mint = max(largest hlc seen or minted + 1, the cluster's wall clock carried forward << 16)
 *
 * Several nodes' wall clocks are known, each from the best recent sample (time_sync.h). The lower
 * median of them is taken: a node whose clock is off does not carry the client's stamps to where the others
 * refuse them, and of two, the lower one is the safe one (a stamp that is too low is raised by what was
 * seen).
 *
 * Invariant: minted values never repeat, and exceed all values seen. They increase, except after client_clock_retract. */
#ifndef CLIENT_CLOCK_H
#define CLIENT_CLOCK_H

#include "base/sleep.h"
#include "model/clock.h"
#include "model/limits.h"

#define CLIENT_CLOCK_SOURCES 16u /* the newest ones are kept */

#define CLOCK_UNTIMED_US UINT32_MAX /* The round trip of a sample that the client has not asked for. */

/* At `at_us` on the client's monotonic clock, the node's time was between `ms` and `ms` plus the round trip. */
struct clock_sample {
    uint64_t ms;
    uint64_t at_us;
    uint32_t round_trip_us;
    uint32_t transit_us; /* The part of the round trip that is added to `ms` for the way back. */
};

struct time_source {
    uint32_t node;
    struct clock_sample sample;
    uint64_t ahead_ms; /* How much time the node will lose (clock_carry_ms). */
};

/* After a sleep, the next sample replaces all sources. */
enum client_sleep {
    SLEEP_NONE,
    SLEEP_MEASURED,   /* The sources were carried across the sleep by the boot clock. */
    SLEEP_UNMEASURED, /* Only the wall clock has jumped, so the sources may be late by any amount. */
};

/* Bounds on a set of minted values: none is later than `last_ms`, and their counters are below `counters`. */
struct minted_range {
    uint64_t last_ms;
    uint32_t counters;
};

struct client_clock {
    uint64_t hlc; /* largest minted or seen */
    uint64_t seen;
    struct minted_range unseen;    /* The values that are in a later millisecond than `seen`. */
    struct minted_range retracted; /* They may still be in flight, so they must not be minted again. */
    uint32_t count;
    uint32_t next;    /* the source to be replaced next */
    bool unconfirmed; /* all sources had just started, and their time may be late */
    struct time_source sources[CLIENT_CLOCK_SOURCES];
    enum client_sleep sleep;
    struct sleep_watch boot, wall;
};

/* Returns true if the machine has slept since the previous call. */
bool client_clock_notice_sleep(struct client_clock *c, struct now now);

/* Node `source` reports the time `wall_ms`. An unconfirmed time is used only until a confirmed one is known. */
void client_clock_report(struct client_clock *c, uint32_t source, uint64_t wall_ms,
                         const struct clock_report *report, uint64_t now_us);

/* The same for a sample with a round trip. The source's previous sample stays if it is more exact and agrees. */
void client_clock_sample(struct client_clock *c, uint32_t source, struct clock_sample sample,
                         const struct clock_report *report);

/* Forgets the sources for which `keep` returns false. A node that is not connected cannot report a step of its time. */
void client_clock_keep(struct client_clock *c, bool (*keep)(uint32_t source, void *arg), void *arg);

/* An hlc that some node or row carried. */
void client_clock_receive(struct client_clock *c, uint64_t hlc);

/* A node has refused the timestamp `hlc`. Returns true if it is far ahead of all that the nodes have reported, and then sets the
 * clock back. That happens when the cluster time is ahead of the wall clocks: it stands still while all nodes are down, but
 * the client goes on minting. */
bool client_clock_retract(struct client_clock *c, uint64_t hlc, uint64_t now_us);

/* The cluster was replaced. Forgets a time that the nodes of the new cluster would refuse as too far ahead. */
void client_clock_start_over(struct client_clock *c);

/* False until a node's wall clock is known: nothing can be minted before. */
bool client_clock_known(const struct client_clock *c);

/* A new stamp time, above all minted or seen. */
uint64_t client_clock_mint(struct client_clock *c, uint64_t now_us);

/* Now, without minting: what the time left of a row is reckoned from. */
uint64_t client_clock_peek(const struct client_clock *c, uint64_t now_us);

/* By how much a stamp is ahead of the nodes' wall clocks. */
uint64_t client_clock_lead_ms(const struct client_clock *c, uint64_t hlc, uint64_t now_us);

#endif
