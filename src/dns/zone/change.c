#include "dns/zone/change.h"

#include <ctype.h>
#include <stdlib.h>

#include "base/hash.h"
#include "base/list.h"
#include "dns/zone/serial.h"
#include "kv_error.h"

struct dns_added {
    struct map_link link;
    struct dns_part_record record; /* what it points to is in `bytes` */
    bool gone;
    uint8_t bytes[];
};

/* The positions of a name are the served records of its node, followed by `added`. */
struct changed_name {
    const struct dns_node *node; /* NULL if the zone lacks the name. */
    struct dns_added **added;
    uint32_t added_count;
    uint32_t first; /* All earlier positions hold removed records. */
    bool gone[];    /* For each record of the node. */
};

static void free_name(uint64_t key, void *value, void *arg)
{
    struct changed_name *name = value;
    (void)key;
    (void)arg;
    free(name->added);
    free(name);
}

void dns_change_deinit(struct dns_change *c)
{
    for (uint32_t i = 0; i < c->added_count; i++)
        free(c->added[i]);
    free(c->added);
    map_each(&c->names, free_name, NULL);
    map_deinit(&c->names);
    map_deinit(&c->additions);
    buf_deinit(&c->removed);
}

/* Room for a power of two: it is full when `count` is one. */
static void *grow(void *array, uint32_t count)
{
    return count & (count - 1) ? array : realloc(array, (count ? (size_t)count * 2 : 1) * sizeof(void *));
}

/* Ignores case, so that records which DNS regards as equal have the same key. */
static uint64_t addition_key(struct bytes owner, uint16_t type, struct bytes data)
{
    uint64_t key = hash64_seeded(owner, type);
    for (size_t i = 0; i < data.len; i++)
        key = key * 257 + (uint64_t)tolower(data.data[i]);
    return key;
}

static struct dns_added *find_added(const struct dns_change *c, struct bytes owner, uint16_t type,
                                    struct bytes data)
{
    for (struct map_link *at = map_get(&c->additions, addition_key(owner, type, data)); at; at = at->next) {
        struct dns_added *a = container_of(at, struct dns_added, link);
        if (!a->gone && a->record.type == type && bytes_eq(a->record.owner, owner) &&
            dns_rdata_equal(type, a->record.data, data))
            return a;
    }
    return NULL;
}

/* ---- what is there now ---- */

static struct dns_part_record stored_record(const struct dns_change *c, struct bytes owner,
                                            const struct dns_record *r)
{
    return (struct dns_part_record){.owner = owner,
                                    .ttl = r->ttl,
                                    .type = r->type,
                                    .check = r->check,
                                    .leased = c->zone->leases[r->update],
                                    .data = dns_record_data(r)};
}

int dns_change_next(const struct dns_change *c, struct bytes owner, uint32_t *at, struct dns_part_record *out)
{
    const struct changed_name *name = map_get(&c->names, hash64(owner));
    const struct dns_node *n = name ? name->node : dns_zone_find(c->zone, owner);
    uint32_t here = n ? n->served : 0;
    if (name && *at < name->first)
        *at = name->first;
    while (*at < here) {
        uint32_t i = (*at)++;
        if (!name || !name->gone[i]) {
            *out = stored_record(c, owner, n->records[i]);
            return 1;
        }
    }
    while (name && *at - here < name->added_count) {
        const struct dns_added *a = name->added[(*at)++ - here];
        if (!a->gone) {
            *out = a->record;
            return 1;
        }
    }
    return 0;
}

bool dns_change_find(const struct dns_change *c, struct bytes owner, uint16_t type, struct bytes data,
                     struct dns_part_record *out)
{
    const struct changed_name *name = map_get(&c->names, hash64(owner));
    const struct dns_node *n = dns_zone_find(c->zone, owner);
    struct dns_span s = dns_node_search(n, DNS_SERVED, type, data);
    if (s.begin < s.end && !(name && name->gone[s.begin])) {
        *out = stored_record(c, owner, n->records[s.begin]);
        return true;
    }
    const struct dns_added *a = find_added(c, owner, type, data);
    if (a)
        *out = a->record;
    return a != NULL;
}

/* ---- changing it ---- */

static struct changed_name *name_ensure(struct dns_change *c, struct bytes owner)
{
    struct changed_name *name = map_get(&c->names, hash64(owner));
    if (name)
        return name;
    const struct dns_node *n = dns_zone_find(c->zone, owner);
    name = calloc(1, sizeof *name + (n ? n->count : 0) * sizeof(bool));
    if (!name || map_set(&c->names, hash64(owner), name) != KV_OK) {
        free(name);
        return NULL;
    }
    name->node = n;
    return name;
}

static int reserve(struct dns_added ***array, uint32_t count)
{
    struct dns_added **grown = grow(*array, count);
    if (grown)
        *array = grown;
    return grown ? KV_OK : KV_E_NO_MEMORY;
}

int dns_change_add(struct dns_change *c, const struct dns_part_record *r)
{
    struct changed_name *name = name_ensure(c, r->owner);
    struct dns_added *a = malloc(sizeof *a + r->owner.len + r->data.len);
    if (!name || !a || reserve(&c->added, c->added_count) || reserve(&name->added, name->added_count) ||
        map_push(&c->additions, addition_key(r->owner, r->type, r->data), &a->link)) {
        free(a);
        return KV_E_NO_MEMORY;
    }
    a->record = *r;
    a->gone = false;
    a->record.owner = bytes_of(a->bytes, r->owner.len);
    a->record.data = bytes_of(a->bytes + r->owner.len, r->data.len);
    memcpy(a->bytes, r->owner.data, r->owner.len);
    memcpy(a->bytes + r->owner.len, r->data.data, r->data.len);
    c->added[c->added_count++] = a;
    name->added[name->added_count++] = a;
    return KV_OK;
}

static int remove_stored(struct dns_change *c, struct changed_name *name, struct dns_span s)
{
    int rc = KV_OK;
    for (uint32_t i = s.begin; rc == KV_OK && i < s.end; i++) {
        if (name->gone[i])
            continue;
        const struct dns_record *r = name->node->records[i];
        name->gone[i] = true;
        c->removed_count++;
        rc = dns_removed_append(&c->removed, &(struct dns_removed){.tag = c->zone->updates[r->update],
                                                                   .place = r->place,
                                                                   .owner = dns_node_name(name->node)});
    }
    return rc;
}

static void skip_removed(struct changed_name *name)
{
    uint32_t here = name->node ? name->node->served : 0;
    while (name->first < here
               ? name->gone[name->first]
               : name->first - here < name->added_count && name->added[name->first - here]->gone)
        name->first++;
}

int dns_change_remove(struct dns_change *c, struct bytes owner, uint16_t type, struct bytes data)
{
    struct changed_name *name = name_ensure(c, owner);
    if (!name)
        return KV_E_NO_MEMORY;
    int rc = remove_stored(c, name, dns_node_search(name->node, DNS_SERVED, type, data));
    /* Hidden ones as well: they would be served from then on. */
    if (rc == KV_OK)
        rc = remove_stored(c, name, dns_node_search(name->node, DNS_HIDDEN, type, data));
    for (struct dns_added *a; data.data && (a = find_added(c, owner, type, data)) != NULL;)
        a->gone = true;
    for (uint32_t i = 0; !data.data && i < name->added_count; i++)
        name->added[i]->gone |= !type || name->added[i]->record.type == type;
    skip_removed(name);
    return rc;
}

bool dns_change_accepts_serial(struct dns_change *c, uint32_t serial)
{
    if (dns_serial_greater(serial, dns_zone_serial(c->zone)))
        return true;
    c->ignored_soa = true;
    c->ignored_serial = serial;
    return false;
}

bool dns_change_is_any(const struct dns_change *c)
{
    for (uint32_t i = 0; i < c->added_count; i++)
        if (!c->added[i]->gone)
            return true;
    return c->removed_count > 0;
}

int dns_change_write(const struct dns_change *c, struct dns_tag tag, struct buf *out)
{
    struct dns_draft draft = {.removed_count = c->removed_count};
    int rc = dns_draft_tag(&draft, tag);
    if (rc == KV_OK)
        rc = buf_append(&draft.removed, buf_bytes(&c->removed));
    for (uint32_t i = 0; rc == KV_OK && i < c->added_count; i++) {
        struct dns_part_record r = c->added[i]->record;
        r.update = 0;
        r.place = draft.record_count;
        if (!c->added[i]->gone)
            rc = dns_draft_add(&draft, &r);
    }
    bool has_soa = false;
    for (uint32_t i = 0; i < c->added_count; i++)
        has_soa |= !c->added[i]->gone && c->added[i]->record.type == DNS_SOA;
    if (has_soa)
        (void)dns_serial_floor(c->zone, (uint32_t)draft.serial, 1, &draft.serial);
    if (rc == KV_OK)
        rc = dns_draft_write(&draft, dns_node_name(c->zone->apex), out);
    dns_draft_deinit(&draft);
    return rc;
}
