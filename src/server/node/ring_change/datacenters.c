/* See datacenters.h. */
#include "server/node/internal.h"
#include "ring/describe.h"
#include "ring/factor.h"

#include <stdio.h>

static bool is_named(const struct replication *r)
{
    return r->factors[0].name[0] != '\0';
}

int datacenters_config(struct node *n, const struct node_config *config, char error[256])
{
    struct datacenter_settings *s = &n->datacenter_settings;
    const char *name = config->datacenter ? config->datacenter : "";
    if (config->replication)
        s->replication = *config->replication;
    else
        (void)replication_set(&s->replication, "", config->replicas);
    bool founds = config->ring.len == 0 && config->founder_count > 0;
    if (ring_factor_check_name(NULL, name, error) != KV_OK)
        return KV_E_INVALID;
    if (name[0] && !name_ok(name))
        (void)snprintf(error, 256,
                       "the name of a data centre must have 1 to %u characters from A-Z a-z 0-9 . _ -",
                       NAME_MAX_BYTES);
    else if (!replication_ok(&s->replication))
        (void)snprintf(error, 256, "the replication factors must add up to at most %u", REPLICAS_MAX);
    else if (founds && is_named(&s->replication) && !name[0])
        (void)snprintf(error, 256, "--replicas names data centres, so this node needs --datacenter");
    else
        (void)snprintf(s->name, sizeof s->name, "%s", name);
    return error[0] ? KV_E_INVALID : KV_OK;
}

int datacenters_check_member(const struct node *n, const struct member *self, char error[256])
{
    const struct ring_value *v = &n->ring->value;
    const char *given = n->datacenter_settings.name, *own = ring_value_datacenter_name(v, self->datacenter);
    /* An unknown name may come from a renaming that this node has missed. */
    uint32_t named = ring_value_find_datacenter_alias(v, given);
    if (named == DATACENTER_NONE || named == self->datacenter)
        return KV_OK;
    (void)snprintf(error, 256,
                   "this node is in data centre %s, not in %s. Start it without --datacenter. "
                   "To move it, let it leave, and join with an empty data directory",
                   own, given);
    return KV_E_INVALID;
}

/* ---- founding ---- */

static int add_founder(const struct replication *r, const struct founder *f, struct ring_value *v,
                       struct member *m, char error[256])
{
    const char *name = f->datacenter[0] ? f->datacenter : DATACENTER_DEFAULT;
    const struct replication_factor *factor = is_named(r) ? replication_find(r, name) : &r->factors[0];
    uint32_t datacenter = factor ? ring_value_add_datacenter(v, name, factor->replicas) : DATACENTER_NONE;
    if (!factor)
        (void)snprintf(error, 256, "%s is in data centre %s, for which --replicas has no factor", f->name,
                       name);
    else if (datacenter == DATACENTER_NONE)
        (void)snprintf(error, 256, "the founders are in more than %u data centres, which is the limit",
                       DATACENTERS_MAX);
    m->datacenter = (uint8_t)datacenter;
    return datacenter == DATACENTER_NONE ? KV_E_INVALID : KV_OK;
}

int datacenters_found(const struct node *n, struct ring_value *v, char error[256])
{
    const struct replication *r = &n->datacenter_settings.replication;
    for (uint32_t i = 0; i < v->member_count; i++)
        if (add_founder(r, &n->form.founders[i], v, &v->members[i], error) != KV_OK)
            return KV_E_INVALID;
    ring_value_normalize(v);
    ring_value_unlist_default(v);
    for (uint32_t i = 0; is_named(r) && i < r->count; i++)
        if (ring_value_find_datacenter(v, r->factors[i].name) == DATACENTER_NONE)
            (void)snprintf(error, 256, "--replicas names the data centre %s, which no founder is in",
                           r->factors[i].name);
    if (v->replicas < 1 || v->replicas > REPLICAS_MAX)
        (void)snprintf(error, 256,
                       "the data centres would have %u replicas in all, but 1 to %u are allowed; give every "
                       "founder a list such as --replicas eu=2,us=2,ap=1",
                       v->replicas, REPLICAS_MAX);
    return error[0] ? KV_E_INVALID : KV_OK;
}

/* ---- a member ---- */

static bool factors_are(const struct replication *r, const struct ring_value *v, uint32_t own)
{
    for (uint32_t i = 0; i < r->count; i++) {
        uint32_t datacenter = is_named(r) ? ring_value_find_datacenter_alias(v, r->factors[i].name) : own;
        if (datacenter == DATACENTER_NONE || ring_value_target(v, datacenter) != r->factors[i].replicas)
            return false;
    }
    return true;
}

void datacenters_log_ignored(struct node *n, unsigned given)
{
    const struct datacenter_settings *s = &n->datacenter_settings;
    const struct ring_value *v = &n->ring->value;
    uint32_t own = ring_datacenter_of(n->ring, n->self), count = ring_value_datacenters(v);
    const char *name = ring_value_datacenter_name(v, own);
    char asked[REPLICATION_TEXT_BYTES], actual[REPLICATION_TEXT_BYTES];
    struct replication targets = {0};
    for (uint32_t i = 0; i < count; i++)
        (void)replication_set(&targets, count > 1 ? ring_value_datacenter_name(v, i) : "",
                              ring_value_target(v, i));
    if ((given & SETTING_REPLICAS) && !factors_are(&s->replication, v, own))
        outbox_log(
            n->out, LOG_WARN,
            "event=setting_ignored setting=replicas text=\"--replicas %s is ignored: the cluster has a "
            "replication factor of %s. Change that with 'kvcli replication set'\"",
            replication_format(&s->replication, asked), replication_format(&targets, actual));
    if ((given & SETTING_DATACENTER) && strcmp(s->name, name) != 0)
        outbox_log(
            n->out, LOG_WARN,
            "event=setting_ignored setting=datacenter text=\"--datacenter %s is ignored: this member's "
            "data centre is called %s\"",
            s->name, name);
}

void datacenters_report(struct node *n, struct msg_status *status)
{
    struct status_datacenter *list =
        n->ring ? arena_alloc(&n->out->arena, DATACENTERS_MAX * sizeof *list) : NULL;
    status->datacenter_count = list ? ring_describe_datacenters(n->ring, list) : 0;
    status->datacenters = list;
    for (uint32_t i = 0; status->datacenter_count > 1 && i < status->datacenter_count; i++)
        list[i].health = health_of_datacenter(n, i);
}
