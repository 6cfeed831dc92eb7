#include "cmd/kvbench/pace.h"

#include <stdio.h>
#include <stdlib.h>
#include <sys/timerfd.h>
#include <unistd.h>

#include "base/assert.h"
#include "base/number.h"

#define NS_PER_S 1000000000u

uint64_t pace_due_ns(const struct pace *p, uint64_t operation)
{
    KV_ASSERT(p->rate > 0);
    return p->begun_ns + (uint64_t)((double)operation / p->rate * NS_PER_S);
}

uint64_t pace_next_wake_ns(const struct pace *p, uint64_t now_ns)
{
    KV_ASSERT(now_ns >= p->begun_ns);
    if (p->rate == 0)
        return now_ns + PACE_GAP_MAX_NS;
    uint64_t next = (uint64_t)((double)(now_ns - p->begun_ns) / NS_PER_S * p->rate) + 1;
    return min_u64(max_u64(pace_due_ns(p, next), now_ns + PACE_GAP_MIN_NS), now_ns + PACE_GAP_MAX_NS);
}

/* Setting the timer also clears its last expiry, so nothing has to read the descriptor. */
static void set_timer(const struct pace *p, uint64_t at_ns)
{
    const struct itimerspec at = {
        .it_value = {.tv_sec = (time_t)(at_ns / NS_PER_S), .tv_nsec = (long)(at_ns % NS_PER_S)}};
    int rc = timerfd_settime(p->fd, TFD_TIMER_ABSTIME, &at, NULL);
    KV_ASSERT(rc == 0);
}

static void on_expiry(uv_poll_t *poll, int status, int events)
{
    (void)status, (void)events;
    struct pace *p = poll->data;
    set_timer(p, pace_next_wake_ns(p, uv_hrtime()));
    p->wake(p->arg);
}

void pace_start(struct pace *p, uv_loop_t *loop)
{
    p->fd = timerfd_create(CLOCK_MONOTONIC, TFD_CLOEXEC | TFD_NONBLOCK);
    if (p->fd < 0 || uv_poll_init(loop, &p->poll, p->fd) != 0) {
        perror("kvbench: cannot create a timer");
        exit(2);
    }
    p->poll.data = p;
    set_timer(p, p->begun_ns);
    uv_poll_start(&p->poll, UV_READABLE, on_expiry);
}

void pace_close(struct pace *p)
{
    uv_close((uv_handle_t *)&p->poll, NULL);
    close(p->fd);
}
