/* The hybrid logical clock (Kulkarni et al. 2014) as one number: wall milliseconds << 16, the low 16 bits a
 * counter. A carry out of the counter into the milliseconds is legal: only order matters.
 *
 * Invariants: no message can push the clock more than CLOCK_DRIFT_MAX_MS beyond the wall clock in one step; what
 * a node tells of it never goes back as long as the store exists, restarts included.
 *
 * What holds over a restart is the floor: a number on disk, synced, that nothing told ever exceeds (hlc_said in
 * server/node/hlc.c). A restarted node starts at it. It is raised in time, so that the clock need not stand still. */
#ifndef MODEL_CLOCK_H
#define MODEL_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

/* What time it is, handed to pure code with every step. */
struct now {
    uint64_t mono_us; /* monotonic: for deadlines and durations */
    uint64_t wall_ms; /* wall clock since 1970: for the hybrid clock, and to notice a sleep */
    uint64_t boot_ms; /* A monotonic clock that goes on during a suspend. It serves only to notice a sleep. */
};

#define HLC_COUNTER_BITS 16

static inline uint64_t hlc_from_ms(uint64_t wall_ms)
{
    return wall_ms << HLC_COUNTER_BITS;
}

static inline uint64_t hlc_to_ms(uint64_t hlc)
{
    return hlc >> HLC_COUNTER_BITS;
}

/* The sum saturates, because a row that arrives by repair may carry any timestamp. */
static inline uint64_t hlc_add_ms(uint64_t hlc, uint64_t ms)
{
    uint64_t step = hlc_from_ms(ms);
    return hlc > UINT64_MAX - step ? UINT64_MAX : hlc + step;
}

/* The rules of the clock. `hlc` is the largest timestamp that the clock has issued or seen. */
uint64_t hlc_merge(uint64_t hlc, uint64_t seen);   /* the clock after it has seen a timestamp */
uint64_t hlc_read(uint64_t hlc, uint64_t wall_ms); /* the current time */
uint64_t hlc_next(uint64_t hlc, uint64_t wall_ms); /* a new timestamp, greater than `hlc` */
bool hlc_is_plausible(uint64_t hlc, uint64_t wall_ms, uint64_t seen); /* see clock_accepts */

/* Whether what began at `began_hlc` is older than this on a clock that shows `hlc`. */
static inline bool hlc_is_older(uint64_t began_hlc, uint64_t hlc, uint32_t age_ms)
{
    uint64_t began_ms = hlc_to_ms(began_hlc), now_ms = hlc_to_ms(hlc);
    return now_ms > began_ms && now_ms - began_ms > age_ms;
}

/* A cluster time that is ahead of the wall clocks loses this fraction of the time that passes: a minute in two
 * hours. It cannot be set back, because new writes would then lose against old ones. */
#define CLOCK_SLOWER_BY 128u

/* What a node reports about time in a WELCOME. */
struct clock_report {
    uint64_t system_ms;  /* its machine's wall clock, which may be wrong */
    uint64_t cluster_ms; /* the time that it goes by */
    uint64_t ahead_ms;   /* how far cluster_ms is ahead of the wall clocks */
    bool unconfirmed;    /* it has compared clocks with no other member since it started or slept */
};

/* The time that a node showed `passed_us` after it showed `ms`, when it was ahead by `ahead_ms`. */
static inline uint64_t clock_carry_ms(uint64_t ms, uint64_t ahead_ms, uint64_t passed_us)
{
    uint64_t lost_us = passed_us / CLOCK_SLOWER_BY;
    return ms + (passed_us - (lost_us / 1000 < ahead_ms ? lost_us : ahead_ms * 1000)) / 1000;
}

struct clock {
    uint64_t hlc;   /* the largest value told or seen */
    uint64_t floor; /* durable: what is told is at or below it; a restart begins there */
};

/* Starts at the floor that was reserved on disk before the restart (0 for a new store). */
void clock_init(struct clock *c, uint64_t floor);

/* Learns of a value: max(own, seen). The caller has checked it with clock_accepts, except
 * where the design says that rows are never refused. */
void clock_receive(struct clock *c, uint64_t seen);

/* Whether a stamp from a member or client may be taken: up to max(wall + CLOCK_DRIFT_MAX_MS, own + 1 ms). */
bool clock_accepts(const struct clock *c, uint64_t wall_ms, uint64_t stamp_hlc);

/* Now on this clock without advancing it: max(own, wall << 16). What expiry is tested against. */
uint64_t clock_peek(const struct clock *c, uint64_t wall_ms);

/* The new floor to write and sync, or 0 when the present one is far enough ahead: HLC_RESERVE_MS ahead of the
 * wall clock, or HLC_RESERVE_AHEAD_MS of a clock that runs before it; wanted when half of either is used up.
 * The caller calls clock_floor_written when it is durable, and asks for no other before. */
uint64_t clock_floor_wanted(const struct clock *c, uint64_t wall_ms);
void clock_floor_written(struct clock *c, uint64_t floor);

/* How long a restarted node should wait before it serves clients, in ms: after a quick restart the floor is
 * up to HLC_RESERVE_MS ahead of real time, and peers would refuse stamps minted on it. 0..HLC_RESERVE_MS -
 * CLOCK_DRIFT_MAX_MS; bounded because the wall clock itself may have been set back, which no waiting heals.
 */
uint32_t clock_settle_ms(const struct clock *c, uint64_t wall_ms);

#endif
