#include "dns/zone/zone.h"

#include <stdlib.h>

#include "base/hash.h"
#include "dns/zone/order.h"
#include "kv_error.h"

#define BUCKETS_LEAST 16u

/* ---- the table of names ---- */

static struct dns_node **bucket_of(const struct dns_zone *z, struct bytes name)
{
    return &z->buckets[hash64(name) & (z->bucket_count - 1)];
}

struct dns_node *dns_zone_find(const struct dns_zone *z, struct bytes name)
{
    struct dns_node *n = *bucket_of(z, name);
    while (n && !bytes_eq(dns_node_name(n), name))
        n = n->next;
    return n;
}

static int grow(struct dns_zone *z)
{
    struct dns_node **old = z->buckets;
    uint32_t old_count = z->bucket_count;
    struct dns_node **buckets = calloc((size_t)old_count * 2, sizeof *buckets);
    if (!buckets)
        return KV_E_NO_MEMORY;
    z->buckets = buckets;
    z->bucket_count = old_count * 2;
    for (uint32_t i = 0; i < old_count; i++)
        for (struct dns_node *n = old[i], *next; n; n = next) {
            struct dns_node **bucket = bucket_of(z, dns_node_name(n));
            next = n->next;
            n->next = *bucket;
            *bucket = n;
        }
    free(old);
    return KV_OK;
}

static struct dns_node *node_create(struct dns_zone *z, struct bytes name)
{
    struct dns_node *n =
        z->node_count < z->bucket_count || grow(z) == KV_OK ? calloc(1, sizeof *n + name.len) : NULL;
    if (!n)
        return NULL;
    n->len = (uint8_t)name.len;
    memcpy(n->name, name.data, name.len);
    struct dns_node **bucket = bucket_of(z, name);
    n->next = *bucket;
    *bucket = n;
    z->node_count++;
    return n;
}

/* With all names between it and the apex. */
static struct dns_node *node_ensure(struct dns_zone *z, struct bytes name)
{
    struct dns_node *n = dns_zone_find(z, name), *child = NULL, *first = n;
    while (!n) {
        n = node_create(z, name);
        if (!n)
            return NULL;
        first = first ? first : n;
        if (child) {
            child->parent = n;
            n->children++;
        }
        child = n;
        name = dns_name_parent(name);
        n = dns_zone_find(z, name);
    }
    if (child) {
        child->parent = n;
        n->children++;
    }
    return first;
}

/* Names without records and without names below are gone. */
static void node_prune(struct dns_zone *z, struct dns_node *n)
{
    while (n != z->apex && n->count == 0 && n->children == 0 && !n->touched) {
        struct dns_node *parent = n->parent, **at = bucket_of(z, dns_node_name(n));
        while (*at != n)
            at = &(*at)->next;
        *at = n->next;
        free(n->records);
        free(n);
        z->node_count--;
        parent->children--;
        n = parent;
    }
}

struct dns_zone *dns_zone_create(struct bytes name)
{
    struct dns_zone *z = calloc(1, sizeof *z);
    if (!z)
        return NULL;
    z->bucket_count = BUCKETS_LEAST;
    z->buckets = calloc(z->bucket_count, sizeof *z->buckets);
    z->apex = z->buckets ? node_create(z, name) : NULL;
    if (!z->apex) {
        free(z->buckets);
        free(z);
        return NULL;
    }
    return z;
}

void dns_zone_destroy(struct dns_zone *z)
{
    if (!z)
        return;
    for (uint32_t i = 0; i < z->bucket_count; i++)
        for (struct dns_node *n = z->buckets[i], *next; n; n = next) {
            next = n->next;
            for (uint32_t r = 0; r < n->count; r++)
                free(n->records[r]);
            free(n->records);
            free(n);
        }
    map_deinit(&z->ordinals);
    map_deinit(&z->checked);
    buf_deinit(&z->early);
    map_deinit(&z->early_index);
    free(z->buckets);
    free(z->updates);
    free(z->leases);
    free(z->touched);
    free(z);
}

void dns_zone_each(const struct dns_zone *z, void (*visit)(const struct dns_node *n, void *arg), void *arg)
{
    for (uint32_t i = 0; i < z->bucket_count; i++)
        for (const struct dns_node *n = z->buckets[i]; n; n = n->next)
            visit(n, arg);
}

struct visitor {
    void (*visit)(const struct dns_node *n, void *arg);
    void *arg;
};

static void visit_checked(uint64_t id, void *node, void *arg)
{
    const struct visitor *v = arg;
    (void)id;
    v->visit(node, v->arg);
}

void dns_zone_each_checked(struct dns_zone *z, void (*visit)(const struct dns_node *n, void *arg), void *arg)
{
    map_each(&z->checked, visit_checked, &(struct visitor){visit, arg});
}

/* ---- updates ---- */

uint32_t dns_zone_ordinal(const struct dns_zone *z, struct dns_tag tag)
{
    return (uint32_t)(uintptr_t)map_get(&z->ordinals, dns_tag_hash(tag));
}

static int update_add(struct dns_zone *z, struct dns_tag tag)
{
    if (z->update_count == z->update_cap) {
        uint32_t cap = z->update_cap ? z->update_cap * 2 : 16;
        struct dns_tag *updates = realloc(z->updates, (size_t)cap * sizeof *updates);
        if (!updates)
            return KV_E_NO_MEMORY;
        z->updates = updates;
        bool *leases = realloc(z->leases, cap * sizeof *leases);
        if (!leases)
            return KV_E_NO_MEMORY;
        z->leases = leases;
        z->update_cap = cap;
    }
    z->leases[z->update_count] = false;
    z->newest_ms = tag.time_ms > z->newest_ms ? tag.time_ms : z->newest_ms;
    z->updates[z->update_count++] = tag;
    return map_set(&z->ordinals, dns_tag_hash(tag), (void *)(uintptr_t)z->update_count);
}

bool dns_zone_covers(const struct dns_zone *z, const struct dns_part *part)
{
    for (uint32_t i = 0; i < part->update_count; i++)
        if (!dns_zone_ordinal(z, dns_part_tag(part, i)))
            return false;
    return true;
}

struct dns_tag dns_zone_next_tag(const struct dns_zone *z, uint64_t now_ms, uint64_t origin)
{
    uint64_t least_ms = z->newest_ms < z->base.horizon_ms ? z->base.horizon_ms : z->newest_ms + 1;
    return (struct dns_tag){now_ms < least_ms ? least_ms : now_ms, origin};
}

/* ---- records ---- */

void dns_zone_announce(const struct dns_zone *z, const struct dns_node *n)
{
    if (z->observer.before_change)
        z->observer.before_change(z, n, z->observer.arg);
}

static int touch(struct dns_zone *z, struct dns_node *n)
{
    if (n->touched)
        return KV_OK;
    if (z->touched_count == z->touched_cap) {
        uint32_t cap = z->touched_cap ? z->touched_cap * 2 : 16;
        struct dns_node **touched = realloc(z->touched, (size_t)cap * sizeof *touched);
        if (!touched)
            return KV_E_NO_MEMORY;
        z->touched = touched;
        z->touched_cap = cap;
    }
    z->touched[z->touched_count++] = n;
    n->touched = true;
    dns_zone_announce(z, n);
    return KV_OK;
}

static int record_add(struct dns_zone *z, const struct dns_part_record *from, uint32_t update)
{
    struct dns_node *n = node_ensure(z, from->owner);
    struct dns_record *r = n && touch(z, n) == KV_OK ? malloc(sizeof *r + from->data.len) : NULL;
    if (!r)
        return KV_E_NO_MEMORY;
    /* Room for a power of two: it is full when `count` is one. */
    if ((n->count & (n->count - 1)) == 0) {
        struct dns_record **records =
            realloc(n->records, (n->count ? (size_t)n->count * 2 : 1) * sizeof *records);
        if (!records) {
            free(r);
            return KV_E_NO_MEMORY;
        }
        n->records = records;
    }
    *r = (struct dns_record){.update = update,
                             .place = from->place,
                             .ttl = from->ttl & DNS_TTL_MAX,
                             .type = from->type,
                             .check = from->check,
                             .len = (uint16_t)from->data.len};
    memcpy(r->data, from->data.data, from->data.len);
    n->records[n->count++] = r;
    z->record_count++;
    return KV_OK;
}

/* Identifies a record within one zone in memory. */
static uint64_t record_id(uint32_t update, uint32_t place)
{
    return (uint64_t)update << 32 | place;
}

/* The array keeps its room, which record_add knows by `count`: so what is behind moves up. */
static int record_remove(struct dns_zone *z, struct dns_node *n, uint32_t at)
{
    int rc = touch(z, n);
    free(n->records[at]);
    n->records[at] = n->records[--n->count];
    z->record_count--;
    return rc;
}

/* ---- putting parts together ---- */

static uint64_t early_key(struct dns_tag tag, uint32_t place)
{
    const uint64_t fields[] = {tag.time_ms, tag.origin, place};
    return hash64(bytes_of(fields, sizeof fields));
}

bool dns_zone_removed_early(const struct dns_zone *z, struct dns_tag tag, uint32_t place)
{
    return map_count(&z->early_index) > 0 && map_get(&z->early_index, early_key(tag, place));
}

static int remember_removal(struct dns_zone *z, const struct dns_removed *r)
{
    if (dns_zone_removed_early(z, r->tag, r->place))
        return KV_OK;
    int rc = dns_removed_append(&z->early, r);
    return rc ? rc : map_set(&z->early_index, early_key(r->tag, r->place), z);
}

/* `ours`: of each update of the part, its ordinal here; those from `first_new` on came with it. The part's records of
 * older updates go into `kept`, by record_id. */
static int add_records(struct dns_zone *z, const struct dns_part *part, const uint32_t *ours,
                       uint32_t first_new, struct map *kept)
{
    struct bytes records = part->records;
    struct dns_part_record r = {0};
    int rc;
    while ((rc = dns_part_next(part, &records, &r)) == 1) {
        uint32_t update = ours[r.update];
        if (update < first_new)
            rc = map_set(kept, record_id(update, r.place), z);
        else
            rc = dns_zone_removed_early(z, z->updates[update], r.place) ? KV_OK : record_add(z, &r, update);
        if (rc)
            return rc;
    }
    return rc;
}

/* Of updates that are known here and to the part, what the part does not have any more was removed by one of its new
 * updates. */
static int drop_missing(struct dns_zone *z, const struct dns_part *part, const uint32_t *ours,
                        uint32_t first_new, const struct map *kept)
{
    bool *common = calloc(first_new, sizeof *common);
    int rc = common ? KV_OK : KV_E_NO_MEMORY;
    for (uint32_t i = 0; common && i < part->update_count; i++)
        if (ours[i] < first_new)
            common[ours[i]] = true;
    for (uint32_t b = 0; rc == KV_OK && b < z->bucket_count; b++)
        for (struct dns_node *n = z->buckets[b]; n; n = n->next)
            for (uint32_t i = n->count; i-- > 0;) {
                const struct dns_record *r = n->records[i];
                bool missing = r->update < first_new && common[r->update] &&
                               !map_get(kept, record_id(r->update, r->place));
                if (missing && record_remove(z, n, i))
                    rc = KV_E_NO_MEMORY;
            }
    free(common);
    return rc;
}

static void raise_floor(struct dns_zone *z, uint64_t floor)
{
    z->serial_floor = floor > z->serial_floor ? floor : z->serial_floor;
}

/* A part's removals are collected first, so that each name is searched once, however many of its records go. */
struct removals {
    struct dns_zone *zone;
    struct map records; /* The node of each removed record, by record_id. */
    struct map nodes;   /* The same nodes, by their address. */
    int rc;
};

static int collect_removal(struct removals *all, const struct dns_removed *r)
{
    struct dns_zone *z = all->zone;
    if (r->tag.time_ms == 0) {
        raise_floor(z, r->tag.origin);
        return KV_OK;
    }
    uint32_t ordinal = dns_zone_ordinal(z, r->tag);
    if (ordinal == 0)
        return remember_removal(z, r);
    z->leases[ordinal - 1] = false; /* it had but this record */
    struct dns_node *n = dns_zone_find(z, r->owner);
    if (!n)
        return KV_OK;
    int rc = map_set(&all->records, record_id(ordinal - 1, r->place), n);
    return rc ? rc : map_set(&all->nodes, (uintptr_t)n, n);
}

static void remove_from_node(uint64_t address, void *node, void *arg)
{
    struct removals *all = arg;
    struct dns_node *n = node;
    (void)address;
    for (uint32_t i = n->count; all->rc == KV_OK && i-- > 0;)
        if (map_get(&all->records, record_id(n->records[i]->update, n->records[i]->place)) == n)
            all->rc = record_remove(all->zone, n, i);
}

static int remove_records(struct dns_zone *z, const struct dns_part *part)
{
    struct removals all = {.zone = z};
    struct bytes removed = part->removed;
    struct dns_removed r;
    while (all.rc == KV_OK && (all.rc = dns_part_next_removed(&removed, &r)) == 1)
        all.rc = collect_removal(&all, &r);
    map_each(&all.nodes, remove_from_node, &all);
    map_deinit(&all.records);
    map_deinit(&all.nodes);
    return all.rc;
}

static int index_checks(struct dns_zone *z, struct dns_node *n)
{
    for (uint32_t i = 0; i < n->count; i++)
        if (n->records[i]->check)
            return map_set(&z->checked, hash64(dns_node_name(n)), n);
    if (map_count(&z->checked) > 0)
        map_remove(&z->checked, hash64(dns_node_name(n)));
    return KV_OK;
}

static int settle(struct dns_zone *z)
{
    int rc = KV_OK;
    for (uint32_t i = 0; i < z->touched_count; i++)
        dns_node_order(z->touched[i], z->updates, z->touched[i] == z->apex);
    /* A name that goes takes those above it along, but for those that are still to come here. */
    for (uint32_t i = 0; i < z->touched_count; i++) {
        struct dns_node *n = z->touched[i];
        n->touched = false;
        if (index_checks(z, n) != KV_OK)
            rc = KV_E_NO_MEMORY;
        node_prune(z, n);
    }
    z->touched_count = 0;
    return rc;
}

int dns_zone_apply(struct dns_zone *z, const struct dns_part *part, bool *news)
{
    uint32_t first_new = z->update_count;
    uint32_t *ours = calloc(part->update_count, sizeof *ours);
    int rc = ours ? KV_OK : KV_E_NO_MEMORY;
    for (uint32_t i = 0; rc == KV_OK && i < part->update_count; i++) {
        struct dns_tag tag = dns_part_tag(part, i);
        uint32_t ordinal = dns_zone_ordinal(z, tag);
        if (!ordinal) {
            rc = update_add(z, tag);
            ordinal = z->update_count;
        }
        ours[i] = ordinal - 1;
    }
    *news = z->update_count > first_new;
    if (rc == KV_OK && *news) {
        for (uint32_t i = 0; i < part->update_count; i++)
            z->leases[ours[i]] = part->lease && !dns_zone_removed_early(z, dns_part_tag(part, i), 0);
        raise_floor(z, part->serial);
        struct map kept = {0};
        rc = add_records(z, part, ours, first_new, &kept);
        if (rc == KV_OK && first_new > 0 && z->update_count - first_new < part->update_count)
            rc = drop_missing(z, part, ours, first_new, &kept);
        map_deinit(&kept);
        if (rc == KV_OK)
            rc = remove_records(z, part);
        int settled = settle(z);
        rc = rc ? rc : settled;
    }
    free(ours);
    return rc;
}

struct summing {
    const struct dns_zone *zone;
    uint32_t *places; /* of each update: its place in the sum */
    struct dns_draft draft;
    int rc;
};

static void sum_node(const struct dns_node *n, void *arg)
{
    struct summing *s = arg;
    for (uint32_t i = 0; s->rc == KV_OK && i < n->count; i++) {
        const struct dns_record *r = n->records[i];
        if (s->zone->leases[r->update])
            continue;
        s->rc = dns_draft_add(&s->draft, &(struct dns_part_record){.owner = dns_node_name(n),
                                                                   .update = s->places[r->update],
                                                                   .place = r->place,
                                                                   .ttl = r->ttl,
                                                                   .type = r->type,
                                                                   .check = r->check,
                                                                   .data = dns_record_data(r)});
    }
}

int dns_zone_sum(const struct dns_zone *z, const bool *omit, struct buf *out)
{
    struct summing s = {.zone = z, .places = calloc(z->update_count, sizeof *s.places)};
    if (!s.places)
        return KV_E_NO_MEMORY;
    for (uint32_t i = 0, place = 0; s.rc == KV_OK && i < z->update_count; i++)
        if (!z->leases[i] && !(omit && omit[i])) {
            s.places[i] = place++;
            s.rc = dns_draft_tag(&s.draft, z->updates[i]);
        }
    dns_zone_each(z, sum_node, &s);
    struct bytes early = buf_bytes(&z->early);
    struct dns_removed r;
    while (s.rc == KV_OK && dns_part_next_removed(&early, &r) == 1)
        if (!dns_zone_ordinal(z, r.tag))
            s.rc = dns_draft_remove(&s.draft, &r);
    s.draft.serial = z->serial_floor;
    if (s.rc == KV_OK)
        s.rc = dns_draft_write(&s.draft, dns_node_name(z->apex), out);
    dns_draft_deinit(&s.draft);
    free(s.places);
    return s.rc;
}

/* ---- what is served ---- */

static int compare_with(const struct dns_record *r, uint16_t type, struct bytes data)
{
    if (r->type != type)
        return r->type - type;
    return data.data ? dns_rdata_compare(type, dns_record_data(r), data) : 0;
}

/* Returns the first index in `s` whose comparison gives at least `order`. */
static uint32_t bisect(const struct dns_node *n, struct dns_span s, uint16_t type, struct bytes data,
                       int order)
{
    while (s.begin < s.end) {
        uint32_t middle = s.begin + (s.end - s.begin) / 2;
        if (compare_with(n->records[middle], type, data) < order)
            s.begin = middle + 1;
        else
            s.end = middle;
    }
    return s.begin;
}

struct dns_span dns_node_search(const struct dns_node *n, enum dns_visibility among, uint16_t type,
                                struct bytes data)
{
    if (!n)
        return (struct dns_span){0};
    struct dns_span s =
        among == DNS_SERVED ? (struct dns_span){0, n->served} : (struct dns_span){n->served, n->count};
    if (type != 0) {
        s.begin = bisect(n, s, type, data, 0);
        s.end = bisect(n, s, type, data, 1);
    }
    return s;
}

struct dns_record *dns_node_find(const struct dns_node *n, uint16_t type, struct bytes data)
{
    struct dns_span s = dns_node_search(n, DNS_SERVED, type, data);
    return s.begin < s.end ? n->records[s.begin] : NULL;
}

struct dns_record *const *dns_node_set(const struct dns_node *n, uint16_t type, uint32_t *count)
{
    struct dns_span s = dns_node_search(n, DNS_SERVED, type, (struct bytes){0});
    *count = type ? s.end - s.begin : 0;
    return *count ? n->records + s.begin : NULL;
}

const struct dns_node *dns_zone_occluder(const struct dns_zone *z, struct bytes owner, uint16_t type)
{
    bool glue = type == DNS_A || type == DNS_AAAA;
    const struct dns_node *n = dns_zone_find(z, owner);
    if (n && n->cut && !glue && type != DNS_NS && type != DNS_DS)
        return n;
    while (owner.len > z->apex->len) {
        owner = dns_name_parent(owner);
        n = dns_zone_find(z, owner);
        if (n && (n->dname || (n->cut && !glue)))
            return n;
    }
    return NULL;
}

const struct dns_record *dns_zone_soa(const struct dns_zone *z)
{
    uint32_t count;
    struct dns_record *const *soa = dns_node_set(z->apex, DNS_SOA, &count);
    return count ? *soa : NULL;
}

struct bytes dns_zone_soa_data(const struct dns_zone *z, uint8_t out[DNS_SOA_MAX])
{
    const struct dns_record *soa = dns_zone_soa(z);
    memcpy(out, soa->data, soa->len);
    be32_put(out + soa->len - DNS_SOA_NUMBERS, dns_zone_serial(z));
    return bytes_of(out, soa->len);
}
