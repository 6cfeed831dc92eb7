/* The queue of effects, which the core fills and the shell performs. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "client/state.h"

static int grow_effects(struct client *c)
{
    if (c->effect_first == c->effect_count)
        c->effect_first = c->effect_count = 0;
    if (c->effect_count < c->effect_cap)
        return KV_OK;
    size_t cap = c->effect_cap ? c->effect_cap * 2 : 32;
    struct client_effect *effects = realloc(c->effects, cap * sizeof *effects);
    if (!effects)
        return KV_E_NO_MEMORY;
    c->effects = effects;
    c->effect_cap = cap;
    return KV_OK;
}

struct client_effect *client_effect_add(struct client *c, enum client_effect_type type, uint32_t node)
{
    struct client_effect *e = &c->scrap;
    if (grow_effects(c) == KV_OK)
        e = &c->effects[c->effect_count++];
    e->type = type;
    e->node = node;
    e->more_count = 0;
    return e;
}

bool client_next_effect(struct client *c, struct client_effect *out)
{
    if (c->effect_first == c->effect_count)
        return false;
    const struct client_effect *e = &c->effects[c->effect_first++];
    memcpy(out, e,
           e->type == CLIENT_SEND ? offsetof(struct client_effect, message) + message_size(e->message.type)
                                  : sizeof *e);
    return true;
}

struct message *client_send(struct client *c, const struct client_node *p, enum message_type type,
                            uint64_t id)
{
    struct message *m = &client_effect_add(c, CLIENT_SEND, p->slot)->message;
    message_init(m, type, id);
    m->cluster = c->cluster_hash;
    m->ring_epoch = c->ring_value.epoch;
    m->hlc = c->clock.hlc;
    return m;
}

void client_log(struct client *c, const char *format, ...)
{
    struct client_effect *e = client_effect_add(c, CLIENT_LOG, 0);
    va_list args;
    va_start(args, format);
    (void)log_format(e->log, sizeof e->log, format, args);
    va_end(args);
}
