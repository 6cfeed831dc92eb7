/* Helpers for the `datacenters` of kv_status, kv_ring and kv_where. They all accept NULL. */
#ifndef CMD_SHARED_DATACENTERS_H
#define CMD_SHARED_DATACENTERS_H

#include <jansson.h>

#include "kv_datacenter.h"

/* False for a cluster that has only the default data centre, whose output does not mention data centres. */
bool datacenters_are_named(const struct kv_datacenters *all);

/* Returns "" if the data centre is not known. */
const char *datacenter_of_member(const struct kv_datacenters *all, uint32_t index);

/* Returns NULL if there is none of that name. */
const struct kv_datacenter *datacenter_named(const struct kv_datacenters *all, const char *name);

/* Returns the present name of the data centre that was called `name` before its last renaming, and otherwise `name`. */
const char *datacenter_present_name(const struct kv_datacenters *all, const char *name);

json_t *datacenters_json(const struct kv_datacenters *all);

#endif
