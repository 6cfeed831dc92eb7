/* See stall.h. */
#include "gate/stall.h"

#include <netinet/in.h>
#include <netinet/tcp.h>

#define TICK_MS      250u
#define STALL_MIN_MS 750u
#define BACKLOG_MS   5000u /* The time after a stall in which the gateway reads what has piled up. */

/* The loop's own time is not used, because the process may have stopped in the middle of an iteration. */
static uint64_t observe(struct stall *stall)
{
    uint64_t now_ms = uv_hrtime() / 1000000;
    if (stall->ran_ms && now_ms - stall->ran_ms >= STALL_MIN_MS)
        stall->resumed_ms = now_ms;
    stall->ran_ms = now_ms;
    return now_ms;
}

static void on_tick(uv_timer_t *timer)
{
    (void)observe(timer->data);
}

void stall_start(struct stall *stall, uv_loop_t *loop)
{
    uv_timer_init(loop, &stall->timer);
    stall->timer.data = stall;
    uv_timer_start(&stall->timer, on_tick, 0, TICK_MS);
    uv_unref((uv_handle_t *)&stall->timer);
}

bool stall_outlasted_client(struct stall *stall, int fd)
{
    uint64_t now_ms = observe(stall);
    struct tcp_info info;
    socklen_t len = sizeof info;
    if (!stall->resumed_ms || now_ms - stall->resumed_ms > BACKLOG_MS ||
        getsockopt(fd, IPPROTO_TCP, TCP_INFO, &info, &len) != 0)
        return false;
    return info.tcpi_state != TCP_ESTABLISHED && info.tcpi_last_data_recv >= now_ms - stall->resumed_ms;
}
