/* See datacenters.h. */
#include "report/datacenters.h"

#include <string.h>

#include "model/datacenter.h"

bool datacenters_are_named(const struct kv_datacenters *all)
{
    return all && all->count && (all->count > 1 || strcmp(all->list[0].name, DATACENTER_DEFAULT) != 0);
}

const char *datacenter_of_member(const struct kv_datacenters *all, uint32_t index)
{
    return all ? all->of_members[index] : "";
}

const struct kv_datacenter *datacenter_named(const struct kv_datacenters *all, const char *name)
{
    for (uint32_t i = 0; all && i < all->count; i++)
        if (strcmp(all->list[i].name, name) == 0)
            return &all->list[i];
    return NULL;
}

const char *datacenter_present_name(const struct kv_datacenters *all, const char *name)
{
    if (!all || !*name || datacenter_named(all, name))
        return name;
    for (uint32_t i = 0; i < all->count; i++)
        if (strcmp(all->former_names[i], name) == 0)
            return all->list[i].name;
    return name;
}

json_t *datacenters_json(const struct kv_datacenters *all)
{
    json_t *list = json_array();
    for (uint32_t i = 0; all && i < all->count; i++) {
        const struct kv_datacenter *d = &all->list[i];
        json_array_append_new(list, json_pack("{s:s, s:i, s:i, s:i, s:b, s:b}", "name", d->name, "members",
                                              (int)d->members, "replicas", (int)d->replicas, "target",
                                              (int)d->target, "serves_locally", d->serves_locally, "retiring",
                                              d->retiring));
    }
    return list;
}
