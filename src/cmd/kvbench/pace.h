/* The timer of a load with a fixed rate. It wakes the loop when an operation is due.
 *
 * Latency counts from that moment, so a late wake-up is charged to the store. libuv's timers count whole milliseconds, which
 * is more than a read takes. They would even favour the slower of two stores, whose scattered replies wake the loop earlier. */
#ifndef CMD_KVBENCH_PACE_H
#define CMD_KVBENCH_PACE_H

#include <stdint.h>
#include <uv.h>

#define PACE_GAP_MIN_NS UINT64_C(50000)   /* At a higher rate, one wake-up starts several operations. */
#define PACE_GAP_MAX_NS UINT64_C(1000000) /* The owner also uses a wake-up to notice the end of its run. */

struct pace {
    uint64_t begun_ns; /* On the clock of uv_hrtime. */
    double rate;       /* Operations per second. With 0, only the largest gap applies. */
    void (*wake)(void *arg);
    void *arg;
    uv_poll_t poll;
    int fd;
};

/* Returns the time at which an operation is due. The rate must not be 0. */
uint64_t pace_due_ns(const struct pace *p, uint64_t operation);
uint64_t pace_next_wake_ns(const struct pace *p, uint64_t now_ns);

/* Starts the timer, after the caller has set the first four fields. Exits if the system refuses a timer. */
void pace_start(struct pace *p, uv_loop_t *loop);
void pace_close(struct pace *p);

#endif
