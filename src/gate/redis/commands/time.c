/* TIME. Clients compute expiry times from its reply, so it reports the cluster's time. */
#include <inttypes.h>
#include <stdio.h>

#include "gate/redis/redis.h"

static void reply_time(struct command *c)
{
    char text[24];
    uint64_t us = gate_now_us(c->gate);
    if (!c->gate->clock_offset_us)
        us = gate_wall_ms() * 1000;
    struct reply *reply = command_reply(c);
    reply_array(reply, 2);
    (void)snprintf(text, sizeof text, "%" PRIu64, us / 1000000);
    reply_text(reply, text);
    (void)snprintf(text, sizeof text, "%" PRIu64, us % 1000000);
    reply_text(reply, text);
    command_done(c);
}

static void on_status(const struct kv_status *status, void *command)
{
    (void)status;
    reply_time(command);
}

/* A part of a transaction or script cannot wait, but the read of its keys has brought the time. */
void run_time(struct command *c)
{
    if (c->cell || kv_time_ms(c->gate->kv) || kv_status(c->gate->kv, NULL, on_status, c) != KV_OK)
        reply_time(c);
}
