#include "dns/zone/update.h"

#include <stdlib.h>

#include "base/hash.h"
#include "dns/zone/serial.h"
#include "kv_error.h"

/* ---- reading ---- */

/* A record with its names in full, in lower case where they are looked for. */
struct wished {
    struct dns_wire_record wire;
    uint8_t data[DNS_DATA_MAX];
    size_t len;
};

static struct bytes owner_of(const struct wished *r)
{
    return bytes_of(r->wire.owner, r->wire.owner_len);
}

/* False: its data is not what its type asks for. */
static bool take(const struct dns_wish *w, size_t *at, struct wished *out)
{
    (void)dns_wire_record_read(w->in, at, &out->wire); /* it was checked with the question */
    dns_name_lower(out->wire.owner, out->wire.owner_len);
    out->len = dns_rdata_expand(out->wire.type, w->in, out->wire.data, out->data);
    return out->len > 0 || out->wire.data.len == 0;
}

static struct bytes data_of(const struct wished *r)
{
    return bytes_of(r->data, r->len);
}

static bool is_of_zones(uint16_t type)
{
    return type != 0 && type != DNS_OPT && (type < DNS_TYPE_META || type > DNS_ANY);
}

/* Conditions say ANY: there is one; NONE: there is none; IN: exactly these. */
static unsigned check_condition(const struct wished *r)
{
    bool some = r->wire.class == DNS_CLASS_ANY || r->wire.class == DNS_CLASS_NONE;
    if (r->wire.ttl != 0 || (some && r->wire.data.len) || (!some && r->wire.class != DNS_CLASS_IN))
        return DNS_FORMERR;
    return is_of_zones(r->wire.type) || (some && r->wire.type == DNS_ANY) ? DNS_NOERROR : DNS_FORMERR;
}

/* Changes say ANY: all of a type, or of a name, goes; NONE: this one goes; IN: this one comes. */
static unsigned check_change(const struct wished *r)
{
    uint16_t type = r->wire.type;
    switch (r->wire.class) {
    case DNS_CLASS_ANY:
        return !r->wire.ttl && !r->wire.data.len && (is_of_zones(type) || type == DNS_ANY) ? DNS_NOERROR
                                                                                           : DNS_FORMERR;
    case DNS_CLASS_NONE: return !r->wire.ttl && is_of_zones(type) ? DNS_NOERROR : DNS_FORMERR;
    case DNS_CLASS_IN:
        if (!is_of_zones(type) || r->wire.ttl > DNS_TTL_MAX || !dns_rdata_valid(type, data_of(r)))
            return DNS_FORMERR;
        return dns_rdata_served(type) ? DNS_NOERROR : DNS_REFUSED;
    default: return DNS_FORMERR;
    }
}

unsigned dns_wish_read(struct bytes in, const struct dns_question *q, struct dns_wish *out)
{
    struct wished r;
    size_t at = DNS_HEADER_BYTES + q->name_len + 4u;
    if (q->type != DNS_SOA || q->class != DNS_CLASS_IN)
        return DNS_FORMERR;
    *out = (struct dns_wish){.in = in,
                             .conditions = at,
                             .condition_count = be16_get(in.data + 6),
                             .change_count = be16_get(in.data + 8)};
    for (unsigned i = 0; i < out->condition_count + out->change_count; i++) {
        if (i == out->condition_count)
            out->changes = at;
        if (!take(out, &at, &r))
            return DNS_FORMERR;
        if (!dns_name_within(owner_of(&r), dns_question_name(q)))
            return DNS_NOTZONE;
        unsigned rcode = i < out->condition_count ? check_condition(&r) : check_change(&r);
        if (rcode)
            return rcode;
    }
    return DNS_NOERROR;
}

/* ---- conditions ---- */

static uint32_t count_of(const struct dns_node *n, uint16_t type)
{
    uint32_t count = n ? n->served : 0;
    if (n && type != DNS_ANY)
        dns_node_set(n, type, &count);
    return count;
}

/* The record of the zone that a prerequisite lists. */
struct match {
    struct dns_record *const *set, *const *record; /* Both point into the array of the record's node. */
    uint32_t set_size;
};

static bool find_match(const struct dns_node *n, const struct wished *r, struct match *out)
{
    struct dns_span found = dns_node_search(n, DNS_SERVED, r->wire.type, data_of(r));
    if (found.begin == found.end)
        return false;
    out->set = dns_node_set(n, r->wire.type, &out->set_size);
    out->record = &n->records[found.begin];
    return true;
}

static int compare_matches(const void *a, const void *b)
{
    uintptr_t x = (uintptr_t)((const struct match *)a)->record;
    uintptr_t y = (uintptr_t)((const struct match *)b)->record;
    return (x > y) - (x < y);
}

/* Whether the matches list every record of each of their sets exactly once. */
static bool are_whole_sets(struct match *matches, uint32_t count)
{
    qsort(matches, count, sizeof *matches, compare_matches);
    for (uint32_t first = 0; first < count; first += matches[first].set_size) {
        if (matches[first].set != matches[first].record || count - first < matches[first].set_size ||
            (first > 0 && matches[first - 1].set == matches[first].set))
            return false;
        for (uint32_t i = 1; i < matches[first].set_size; i++)
            if (matches[first + i].record != matches[first].set + i)
                return false;
    }
    return true;
}

/* Prerequisites that list data are compared last, set by set (3.2.3). */
static unsigned check_sets(const struct dns_wish *w, const struct dns_zone *zone)
{
    struct wished r;
    size_t at = w->conditions;
    uint32_t count = 0;
    struct match *matches = calloc(w->condition_count + 1, sizeof *matches);
    if (!matches)
        return DNS_SERVFAIL;
    bool holds = true;
    for (unsigned i = 0; holds && i < w->condition_count; i++) {
        (void)take(w, &at, &r);
        if (r.wire.class == DNS_CLASS_IN)
            holds = find_match(dns_zone_find(zone, owner_of(&r)), &r, &matches[count++]);
    }
    holds = holds && are_whole_sets(matches, count);
    free(matches);
    return holds ? DNS_NOERROR : DNS_NXRRSET;
}

unsigned dns_wish_check(const struct dns_wish *w, const struct dns_zone *zone)
{
    struct wished r;
    size_t at = w->conditions;
    for (unsigned i = 0; i < w->condition_count; i++) {
        (void)take(w, &at, &r);
        uint32_t count = count_of(dns_zone_find(zone, owner_of(&r)), r.wire.type);
        bool whole = r.wire.type == DNS_ANY;
        if (r.wire.class == DNS_CLASS_ANY && count == 0)
            return whole ? DNS_NXDOMAIN : DNS_NXRRSET;
        if (r.wire.class == DNS_CLASS_NONE && count > 0)
            return whole ? DNS_YXDOMAIN : DNS_YXRRSET;
    }
    return check_sets(w, zone);
}

bool dns_wish_depends_on(const struct dns_wish *w, const struct dns_change *c)
{
    struct wished r;
    size_t at = w->conditions;
    if (map_count(&c->names) == 0)
        return false;
    for (unsigned i = 0; i < w->condition_count + w->change_count; i++) {
        (void)take(w, &at, &r);
        if (r.wire.type == DNS_SOA || (i < w->condition_count && map_get(&c->names, hash64(owner_of(&r)))))
            return true;
    }
    return false;
}

/* ---- changes ---- */

/* All records of a set have one TTL (RFC 2181, 5.2). A lease is left alone, because a copy of it would be permanent. */
static int set_ttl(struct dns_change *c, struct bytes owner, uint16_t type, uint32_t ttl)
{
    struct dns_part_record here;
    int rc = KV_OK;
    for (uint32_t at = 0; rc == KV_OK && dns_change_next(c, owner, &at, &here) == 1;) {
        if (here.type != type || here.ttl == ttl || here.leased)
            continue;
        here.ttl = ttl;
        rc = dns_change_remove(c, owner, type, here.data);
        if (rc == KV_OK)
            rc = dns_change_add(c, &here);
    }
    return rc;
}

static uint32_t serial_of(struct bytes soa)
{
    return be32_get(soa.data + soa.len - DNS_SOA_NUMBERS);
}

/* An SOA record needs a greater serial than the zone's, and than an SOA record earlier in the same message. */
static bool is_newer_soa(struct dns_change *c, const struct dns_part_record *soa)
{
    const struct dns_record *stored = dns_zone_soa(c->zone);
    uint32_t serial = serial_of(soa->data);
    struct dns_part_record here;
    if (!bytes_eq(soa->owner, dns_node_name(c->zone->apex)) || !dns_change_accepts_serial(c, serial))
        return false;
    for (uint32_t at = 0; dns_change_next(c, soa->owner, &at, &here) == 1;)
        if (here.type == DNS_SOA && (!stored || here.data.data != stored->data))
            return dns_serial_greater(serial, serial_of(here.data));
    return true;
}

/* The meaning of a wildcard NS or DNAME record is undefined, and the DS record of an apex belongs to the parent zone. */
static bool is_misplaced(const struct dns_zone *zone, const struct dns_part_record *r)
{
    if (r->type == DNS_NS || r->type == DNS_DNAME)
        return r->owner.data[0] == 1 && r->owner.data[1] == '*';
    return r->type == DNS_DS && bytes_eq(r->owner, dns_node_name(zone->apex));
}

/* Returns KV_E_CONDITION for a record that is ignored, because it is misplaced or conflicts with the name's other records
 * (3.4.2.2; RFC 6672, 5.2). An SOA, CNAME or DNAME record replaces the existing one. */
static int add(struct dns_change *c, const struct wished *r)
{
    struct dns_part_record add = {
        .owner = owner_of(r), .ttl = r->wire.ttl, .type = r->wire.type, .data = data_of(r)};
    struct dns_part_record here;
    bool single = add.type == DNS_SOA || add.type == DNS_CNAME || add.type == DNS_DNAME;
    if (is_misplaced(c->zone, &add) || (add.type == DNS_SOA && !is_newer_soa(c, &add)))
        return KV_E_CONDITION;
    /* A served CNAME is the only record of its name, so the first record decides. */
    if (dns_change_next(c, add.owner, &(uint32_t){0}, &here) == 1 &&
        (here.type == DNS_CNAME) != (add.type == DNS_CNAME))
        return KV_E_CONDITION;
    if (dns_change_find(c, add.owner, add.type, add.data, &here)) {
        if (here.ttl == add.ttl && add.type != DNS_SOA)
            return KV_OK;
        add.check = here.check;
    }
    int rc = dns_change_remove(c, add.owner, add.type, single ? (struct bytes){0} : add.data);
    return rc ? rc : dns_change_add(c, &add);
}

static uint32_t count_now(const struct dns_change *c, struct bytes owner, uint16_t type)
{
    struct dns_part_record here;
    uint32_t count = 0;
    for (uint32_t at = 0; dns_change_next(c, owner, &at, &here) == 1;)
        count += here.type == type;
    return count;
}

/* The zone keeps its SOA record and a server (3.4.2.3, 3.4.2.4). */
static int take_away(struct dns_change *c, const struct wished *r)
{
    static const uint16_t KEPT[] = {DNS_SOA, DNS_NS};
    struct bytes owner = owner_of(r), data = r->wire.class == DNS_CLASS_NONE ? data_of(r) : (struct bytes){0};
    uint16_t type = r->wire.type == DNS_ANY ? 0 : r->wire.type;
    struct dns_part_record here;
    if (!bytes_eq(owner, dns_node_name(c->zone->apex)))
        return dns_change_remove(c, owner, type, data);
    if (type == DNS_SOA || (type == DNS_NS && (!data.data || count_now(c, owner, DNS_NS) == 1)))
        return KV_OK;
    if (type)
        return dns_change_remove(c, owner, type, data);
    for (uint32_t at = 0; dns_change_next(c, owner, &at, &here) == 1;) {
        int rc = here.type == KEPT[0] || here.type == KEPT[1]
                     ? KV_OK
                     : dns_change_remove(c, owner, here.type, here.data);
        if (rc)
            return rc;
    }
    return KV_OK;
}

/* The last record that the message adds to a set decides the set's TTL. Each set is rewritten once, however many
 * different TTLs the message contains. `added` holds the offsets of the records that were not ignored. */
static int set_ttls(const struct dns_wish *w, struct dns_change *c, const size_t *added, unsigned count)
{
    struct wished r;
    struct map done = {0};
    int rc = KV_OK;
    while (rc == KV_OK && count > 0) {
        size_t at = added[--count];
        (void)take(w, &at, &r);
        uint64_t set = hash64_seeded(owner_of(&r), r.wire.type);
        if (map_get(&done, set))
            continue;
        rc = map_set(&done, set, c);
        if (rc == KV_OK)
            rc = set_ttl(c, owner_of(&r), r.wire.type, r.wire.ttl);
    }
    map_deinit(&done);
    return rc;
}

int dns_wish_apply(const struct dns_wish *w, struct dns_change *c)
{
    struct wished r;
    size_t at = w->changes, *added = calloc(w->change_count + 1, sizeof *added);
    unsigned added_count = 0;
    int rc = added ? KV_OK : KV_E_NO_MEMORY;
    for (unsigned i = 0; rc == KV_OK && i < w->change_count; i++) {
        (void)take(w, &at, &r);
        if (r.wire.class != DNS_CLASS_IN)
            rc = take_away(c, &r);
        else if ((rc = add(c, &r)) == KV_OK)
            added[added_count++] = r.wire.begin;
        else if (rc == KV_E_CONDITION)
            rc = KV_OK;
    }
    if (rc == KV_OK)
        rc = set_ttls(w, c, added, added_count);
    free(added);
    return rc;
}
