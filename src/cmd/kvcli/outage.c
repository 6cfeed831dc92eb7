#include "cmd/kvcli/outage.h"

#include <string.h>

static void on_status(const struct kv_status *s, void *arg)
{
    struct outage *o = arg;
    if (s->status != KV_OK)
        return;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct kv_member *m = &s->members[i];
        if (!m->in_ring || m->ring == KV_RING_ASIDE || m->state == KV_ALIVE)
            continue;
        size_t len = strlen(o->down);
        snprintf(o->down + len, sizeof o->down - len, "%s%s", len ? ", " : "", m->name);
        o->down_count++;
    }
    o->rereplicated = o->down_count > 0 && s->copy_count >= 2;
    for (uint32_t replicas = 0; replicas + 1 < s->copy_count; replicas++)
        o->rereplicated &= s->copies[replicas] == 0;
}

struct outage outage_ask(const struct cli *cli, struct kv *kv, const char *via)
{
    struct outage o = {0};
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = via};
    if (kv_status(kv, &request, on_status, &o) == KV_OK)
        kv_wait(kv);
    return o;
}
