/* One scenario for each bug report. A student writes only one of them. */
#include "course/hunt/hunt.h"

#define KEY "key"

static int a, b, c; /* the replicas of the key */

/* The disks are much slower than the network, so an early acknowledgement overtakes the write. */
static void acknowledged_before_disk(void)
{
    hunt_slow_disk(a, 400);
    hunt_slow_disk(b, 400);
    hunt_slow_disk(c, 400);
    hunt_put(a, KEY, "one", HUNT_STRICT);
}

/* The coordinator has its own acknowledgement long before the write reaches another replica. */
static void quorum_too_small(void)
{
    hunt_delay(a, 100);
    hunt_put(a, KEY, "one", HUNT_STRICT);
}

/* A failed put leaves its value on one replica. A get that returns this value must first copy it. */
static void no_read_repair(void)
{
    hunt_fill_disk(b, true);
    hunt_fill_disk(c, true);
    hunt_put(a, KEY, "one", HUNT_STRICT);
    hunt_get(a, KEY, HUNT_STRICT);
}

/* One replica misses the delete, and then coordinates a get. */
static void tombstone_ignored(void)
{
    hunt_put(a, KEY, "one", HUNT_STRICT);
    hunt_sleep(100);
    hunt_fill_disk(c, true);
    hunt_delete(a, KEY, HUNT_STRICT);
    hunt_get(c, KEY, HUNT_STRICT);
}

/* The first round of the put ends in time, and the second round does not. */
static void timeout_reported_as_failure(void)
{
    hunt_delay(a, 1200);
    hunt_put(a, KEY, "one", HUNT_STRICT);
    hunt_heal();
    hunt_sleep(5000);
    hunt_get(b, KEY, HUNT_STRICT);
}

/* Only one replica takes writes, so a strict put can succeed only by counting other nodes. */
static void strict_quorum_is_sloppy(void)
{
    hunt_fill_disk(b, true);
    hunt_fill_disk(c, true);
    hunt_put(a, KEY, "one", HUNT_STRICT);
}

/* One replica misses the value that expires, and keeps the older value. */
static void expired_row_ignored(void)
{
    hunt_put(a, KEY, "one", HUNT_STRICT);
    hunt_sleep(100);
    hunt_fill_disk(c, true);
    hunt_put_expiring(a, KEY, "two", 500);
    hunt_sleep(3000);
    hunt_get(c, KEY, HUNT_STRICT);
}

/* After the restart, the wall clock is behind the times that the node has already sent. */
static void clock_forgotten(void)
{
    hunt_shift_clock(a, 30000);
    hunt_sleep(5000);
    hunt_put(a, KEY, "one", HUNT_STRICT);
    hunt_crash(a);
    hunt_shift_clock(a, -30000);
    hunt_restart(a);
    hunt_sleep(3000);
}

/* Only hints can bring the write to a second replica. */
static void hint_forgotten(void)
{
    hunt_crash(b);
    hunt_crash(c);
    hunt_sleep(15000);
    hunt_put(a, KEY, "one", HUNT_SLOPPY);
}

/* The disks are still full when the hints are first delivered. */
static void refused_hint_dropped(void)
{
    hunt_fill_disk(b, true);
    hunt_fill_disk(c, true);
    hunt_put(a, KEY, "one", HUNT_SLOPPY);
    hunt_sleep(20000);
}

/* One replica acknowledges again before the write has reached another one. The coordinator waits for a second before it
 * sends the put again. */
static void acknowledgement_counted_twice(void)
{
    hunt_delay(a, 1100);
    hunt_put(a, KEY, "one", HUNT_STRICT);
}

/* The first write reaches two replicas after the second write. The get comes before repair can hide that. */
static void last_arrival_wins(void)
{
    hunt_delay(a, 3000);
    hunt_put(a, KEY, "one", HUNT_SLOPPY);
    hunt_put(b, KEY, "two", HUNT_STRICT);
    hunt_sleep(1500);
    hunt_get(b, KEY, HUNT_STRICT);
}

/* After the healing, new gossip overtakes the delayed gossip. */
static void old_gossip_believed(void)
{
    hunt_delay(a, 3000);
    hunt_sleep(20000);
    hunt_heal();
    hunt_sleep(10000);
}

/* A restart would begin a new generation, which needs no refutation. */
static void suspicion_not_refuted(void)
{
    hunt_isolate(a);
    hunt_sleep(20000);
}

void hunt_scenario(void)
{
    static void (*const scenarios[])(void) = {
        acknowledged_before_disk,
        quorum_too_small,
        no_read_repair,
        tombstone_ignored,
        timeout_reported_as_failure,
        strict_quorum_is_sloppy,
        expired_row_ignored,
        clock_forgotten,
        hint_forgotten,
        refused_hint_dropped,
        acknowledgement_counted_twice,
        last_arrival_wins,
        old_gossip_believed,
        suspicion_not_refuted,
    };
    a = hunt_node(KEY, 0);
    b = hunt_node(KEY, 1);
    c = hunt_node(KEY, 2);
    scenarios[hunt_report() - 1]();
}
