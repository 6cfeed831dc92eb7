/* Handles in a process that was forked from the one that opened them. Its sockets, and the loop's epoll, are the parent's
 * too: what the child said or read there the parent would miss, and both would mint the same stamps. So calls are
 * refused, and closing gives back what the child has without a word on any connection. */
#include <pthread.h>

#include "client/shell/host_process.h"
#include "client/shell/uv_handle.h"

static pthread_once_t once = PTHREAD_ONCE_INIT;
static uint32_t forks; /* between this process and the first that opened a handle */

static void count_fork(void)
{
    forks++;
}

static void watch_forks(void)
{
    (void)pthread_atfork(NULL, NULL, count_fork);
}

uint32_t kv_forks(void)
{
    (void)pthread_once(&once, watch_forks);
    return forks;
}

bool kv_inherited(const struct kv *kv)
{
    return kv->forks != forks;
}

int kv_refuse_inherited(void)
{
    return kv_refuse(KV_E_INVALID,
                     "this handle was opened before the process was forked: open another one in the child");
}

void kv_fall_silent(struct kv *kv)
{
    if (kv->silent)
        return;
    kv->silent = true;
    kv->outstanding = 0; /* its parent tells their owners */
    host_process_reserve_stdio();
    (void)uv_loop_fork(kv->loop);
    for (uint32_t node = 0; node < kv->conn_cap; node++)
        kv_conn_close(kv, node);
    kv_end_lookups(kv);
    if (kv->close_locks)
        kv->close_locks(kv);
    uv_idle_stop(&kv->idle);
    uv_timer_stop(&kv->timer);
    uv_unref((uv_handle_t *)&kv->prepare);
}
