/* The machine's clocks, and the cluster's time as the program sees it. */
#include <time.h>

#include "client/shell/uv_handle.h"
#include "kv_gateway.h"

#define LOOK_EVERY_US 100u   /* A busy handle need not read three clocks for every message. */
#define READ_MAX_US   10000u /* A thread that is preempted between two clocks would see a sleep. */

uint64_t kv_now_us(void)
{
    return uv_hrtime() / 1000;
}

static uint64_t read_ms(clockid_t clock)
{
    struct timespec t = {0};
    (void)clock_gettime(clock, &t);
    return (uint64_t)t.tv_sec * 1000 + (uint64_t)t.tv_nsec / 1000000;
}

uint64_t kv_awake_us(struct kv *kv)
{
    uint64_t now_us = kv_now_us();
    if (now_us - kv->clocks_read_us < LOOK_EVERY_US || kv_inherited(kv))
        return now_us;
    struct now now;
    do {
        now = (struct now){
            .mono_us = now_us, .wall_ms = read_ms(CLOCK_REALTIME), .boot_ms = read_ms(CLOCK_BOOTTIME)};
        now_us = kv_now_us();
    } while (now_us - now.mono_us > READ_MAX_US);
    kv->clocks_read_us = now_us;
    if (client_notice_sleep(kv->core, now))
        kv_effects(kv);
    return now_us;
}

/* The handle is const only in the released signature: kv_open has allocated it. */
uint64_t kv_time_ms(const struct kv *kv)
{
    return kv ? client_time_ms(kv->core, kv_awake_us((struct kv *)kv)) : 0;
}

uint64_t kv_confirmed_time_ms(struct kv *kv)
{
    return kv ? client_confirmed_time_ms(kv->core, kv_awake_us(kv)) : 0;
}
