#include "dns/zonefile/contents.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdlib.h>

#include "dns/zonefile/servers.h"
#include "kv_error.h"

#define SHOWN_MAX   20u      /* errors, and warnings, for one file */
#define RECORDS_MAX 1000000u /* bounds memory; the stored form of a zone holds fewer */

const char *dns_placement_problem(const struct dns_part_record *r, struct bytes zone, bool lease)
{
    bool apex = bytes_eq(r->owner, zone);
    switch (r->type) {
    case DNS_SOA:
        if (!apex)
            return "a zone must have exactly one SOA record, at its apex";
        return lease ? "the SOA record cannot expire" : NULL;
    case DNS_CNAME:
        return apex ? "a CNAME cannot coexist with the SOA and NS records at the zone's apex" : NULL;
    case DNS_DS: return apex ? "a DS record belongs in the parent zone, not at the zone's apex" : NULL;
    case DNS_NS:
        return bytes_starts_with(r->owner, bytes_str("\1*")) ? "a wildcard name cannot have NS records"
                                                             : NULL;
    default: return NULL;
    }
}

bool dns_types_conflict(uint16_t a, uint16_t b)
{
    return a == DNS_CNAME || b == DNS_CNAME || (a == b && (a == DNS_SOA || a == DNS_DNAME));
}

const char *dns_occlusion_text(bool dname)
{
    return dname ? "has a DNAME record" : "is delegated to other servers";
}

/* ---- messages ---- */

static void fail(struct dns_contents *c, const char *path, uint64_t line, const char *why)
{
    cli_progress_clear(&c->progress);
    if (c->errors++ < SHOWN_MAX)
        fprintf(stderr, "%s:%" PRIu64 ": %s\n", path, line ? line : 1, why);
}

void dns_contents_fail(struct dns_contents *c, const struct dns_entry *at, const char *format, ...)
{
    char text[DNS_NAME_TEXT_MAX + DNS_WHY_MAX];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    fail(c, at->path, at->line, text);
}

void dns_contents_warn(struct dns_contents *c, const struct dns_entry *at, const char *format, ...)
{
    char text[DNS_NAME_TEXT_MAX + DNS_WHY_MAX];
    if (c->errors || c->warnings++ > SHOWN_MAX) /* A warning could be a mere consequence of an error. */
        return;
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    cli_progress_clear(&c->progress);
    fprintf(stderr, "%s:%" PRIu64 ": warning: %s\n", at->path, at->line,
            c->warnings > SHOWN_MAX ? "further warnings are not shown" : text);
}

/* ---- the sorted entries ---- */

static int compare_records(const struct dns_part_record *a, const struct dns_part_record *b)
{
    int order = bytes_cmp(a->owner, b->owner);
    if (order == 0)
        order = a->type - b->type;
    return order ? order : dns_rdata_compare(a->type, a->data, b->data);
}

static int compare_entries(const void *a, const void *b)
{
    const struct dns_part_record *x = &(*(struct dns_entry *const *)a)->record,
                                 *y = &(*(struct dns_entry *const *)b)->record;
    int order = compare_records(x, y);
    return order ? order : (x->place > y->place) - (x->place < y->place);
}

/* The first entry that does not sort before `key`, or NULL. */
static struct dns_entry *lower_bound(const struct dns_contents *c, const struct dns_part_record *key)
{
    size_t low = 0, high = c->count;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (compare_records(&c->entries[middle]->record, key) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low < c->count ? c->entries[low] : NULL;
}

struct dns_entry *dns_contents_find(const struct dns_contents *c, struct bytes owner, uint16_t type,
                                    struct bytes data)
{
    struct dns_part_record key = {.owner = owner, .type = type, .data = data};
    struct dns_entry *e = lower_bound(c, &key);
    return e && compare_records(&e->record, &key) == 0 ? e : NULL;
}

struct dns_entry *dns_contents_first(const struct dns_contents *c, struct bytes owner, uint16_t type)
{
    struct dns_entry *e = lower_bound(c, &(struct dns_part_record){.owner = owner, .type = type});
    return e && bytes_eq(e->record.owner, owner) && (type == 0 || e->record.type == type) ? e : NULL;
}

const struct dns_entry *dns_contents_occluder(const struct dns_contents *c, struct bytes owner, uint16_t type)
{
    bool glue = type == DNS_A || type == DNS_AAAA;
    const struct dns_entry *top = NULL;
    if (owner.len > c->zone_len && !glue && type != DNS_NS && type != DNS_DS)
        top = dns_contents_first(c, owner, DNS_NS);
    while (owner.len > c->zone_len) {
        owner = dns_name_parent(owner);
        const struct dns_entry *e =
            owner.len > c->zone_len && !glue ? dns_contents_first(c, owner, DNS_NS) : NULL;
        e = e ? e : dns_contents_first(c, owner, DNS_DNAME);
        top = e ? e : top;
    }
    return top;
}

void dns_contents_deinit(struct dns_contents *c)
{
    for (size_t i = 0; i < c->count; i++)
        free(c->entries[i]);
    free(c->entries);
}

/* ---- reading ---- */

static struct bytes zone_of(const struct dns_contents *c)
{
    return bytes_of(c->zone, c->zone_len);
}

static int append_entry(struct dns_contents *c, const struct dns_entry *from)
{
    const struct dns_part_record *r = &from->record;
    if (c->count == c->capacity) {
        size_t capacity = c->capacity ? 2 * c->capacity : 64;
        struct dns_entry **entries = realloc(c->entries, capacity * sizeof(struct dns_entry *));
        if (!entries)
            return KV_E_NO_MEMORY;
        c->entries = entries;
        c->capacity = capacity;
    }
    struct dns_entry *e = malloc(sizeof *e + r->owner.len + r->data.len);
    if (!e)
        return KV_E_NO_MEMORY;
    *e = *from;
    e->record.owner.data = memcpy(e->bytes, r->owner.data, r->owner.len);
    e->record.data.data = memcpy(e->bytes + r->owner.len, r->data.data, r->data.len);
    e->record.place = (uint32_t)c->count;
    c->entries[c->count++] = e;
    return KV_OK;
}

/* KV_E_INVALID: an error has been reported, and the rest of the file is of no use. */
static int take_record(struct dns_contents *c, const struct dns_text *text, const struct dns_part_record *r)
{
    const struct dns_entry e = {
        .record = *r, .path = text->path, .line = text->line, .expires_s = text->expires_s};
    if (text->warning[0])
        dns_contents_warn(c, &e, "%s", text->warning);
    if (c->zone_len == 0 && r->type != DNS_SOA) {
        if (c->errors == 0) /* Otherwise the SOA record may be the one that was invalid. */
            fail(c, e.path, e.line,
                 "the file does not begin with an SOA record, so the zone is unknown; give it as the next "
                 "argument: kvcli dns import FILE ZONE");
        return KV_OK;
    }
    if (c->zone_len == 0) {
        memcpy(c->zone, r->owner.data, r->owner.len);
        c->zone_len = r->owner.len;
    }
    if (!dns_name_within(r->owner, zone_of(c))) {
        char name[DNS_NAME_TEXT_MAX];
        dns_name_print(r->owner, name);
        dns_contents_warn(c, &e, "%s is not in the zone and is ignored", name);
        return KV_OK;
    }
    if (c->count == RECORDS_MAX) {
        fail(c, e.path, e.line,
             "the file has more than 1,000,000 records, which is more than a zone can hold");
        return KV_E_INVALID;
    }
    const char *problem = dns_placement_problem(r, zone_of(c), e.expires_s > 0);
    if (problem)
        fail(c, e.path, e.line, problem);
    return problem ? KV_OK : append_entry(c, &e);
}

/* ---- checks of the whole zone ---- */

static bool same_set(const struct dns_entry *a, const struct dns_entry *b)
{
    return a->record.type == b->record.type && bytes_eq(a->record.owner, b->record.owner);
}

/* If the lines of a set are scattered over the file, the last one decides its TTL. Leases keep their own TTLs. */
static void unify_ttl(struct dns_contents *c, struct dns_entry *const *set, size_t count)
{
    const struct dns_entry *last = NULL;
    for (size_t i = 0; i < count; i++)
        if (!set[i]->expires_s && (!last || set[i]->record.place > last->record.place))
            last = set[i];
    for (size_t i = 0; last && i < count; i++)
        if (!set[i]->expires_s && set[i]->record.ttl != last->record.ttl) {
            dns_contents_warn(c, set[i],
                              "TTL %u is replaced by %u, which %s:%" PRIu64 " gives this name and type",
                              set[i]->record.ttl, last->record.ttl, last->path, last->line);
            set[i]->record.ttl = last->record.ttl;
        }
}

static void unify_ttls(struct dns_contents *c)
{
    for (size_t begin = 0, end = 0; begin < c->count; begin = end) {
        while (end < c->count && same_set(c->entries[begin], c->entries[end]))
            end++;
        unify_ttl(c, c->entries + begin, end - begin);
    }
}

static void drop_duplicates(struct dns_contents *c)
{
    size_t kept = 1;
    for (size_t i = 1; i < c->count; i++) {
        struct dns_entry *first = c->entries[kept - 1], *e = c->entries[i];
        if (compare_records(&first->record, &e->record) != 0) {
            c->entries[kept++] = e;
            continue;
        }
        if (first->expires_s != e->expires_s || first->record.check != e->record.check)
            fail(c, e->path, e->line, "the record appears twice, with different leases or health checks");
        free(e);
    }
    c->count = kept;
}

/* A record that conflicts with any other of its name also conflicts with a neighbour in the sorted order. */
static void check_conflicts(struct dns_contents *c)
{
    for (size_t i = 1; i < c->count; i++) {
        const struct dns_entry *a = c->entries[i - 1], *b = c->entries[i];
        if (!bytes_eq(a->record.owner, b->record.owner) ||
            !dns_types_conflict(a->record.type, b->record.type))
            continue;
        const struct dns_entry *later = a->record.place > b->record.place ? a : b,
                               *earlier = later == a ? b : a;
        char name[DNS_NAME_TEXT_MAX], why[2 * DNS_NAME_TEXT_MAX], spare[DNS_RRTYPE_TEXT_MAX];
        dns_name_print(a->record.owner, name);
        if (a->record.type == b->record.type)
            snprintf(why, sizeof why, "%s can have only one %s record, and has another at %s:%" PRIu64, name,
                     dns_rrtype_name(a->record.type, spare), earlier->path, earlier->line);
        else
            snprintf(why, sizeof why,
                     "a CNAME cannot coexist with other records, and %s has another at %s:%" PRIu64, name,
                     earlier->path, earlier->line);
        fail(c, later->path, later->line, why);
    }
}

static void warn_about_occluded(struct dns_contents *c)
{
    for (size_t i = 0; i < c->count && c->warnings <= SHOWN_MAX; i++) {
        const struct dns_entry *e = c->entries[i];
        const struct dns_entry *occluder = dns_contents_occluder(c, e->record.owner, e->record.type);
        char name[DNS_NAME_TEXT_MAX];
        if (!occluder)
            continue;
        dns_name_print(occluder->record.owner, name);
        dns_contents_warn(c, e, "the record is stored but not served, because %s %s", name,
                          dns_occlusion_text(occluder->record.type == DNS_DNAME));
    }
}

static void check_apex(struct dns_contents *c, const struct dns_text *text)
{
    size_t servers = 0;
    char name[DNS_NAME_TEXT_MAX], why[DNS_NAME_TEXT_MAX + 64];
    for (size_t i = 0; i < c->count; i++) {
        const struct dns_entry *e = c->entries[i];
        servers += e->record.type == DNS_NS && bytes_eq(e->record.owner, zone_of(c)) && e->expires_s == 0;
    }
    bool has_soa = dns_contents_first(c, zone_of(c), DNS_SOA);
    if (has_soa && servers > 0)
        return;
    dns_name_print(zone_of(c), name);
    snprintf(why, sizeof why, "the zone %s has no %s record", name, has_soa ? "permanent NS" : "SOA");
    fail(c, text->path, text->line, why);
}

int dns_contents_read(struct dns_contents *c, struct dns_text *text, uint64_t size)
{
    struct dns_part_record r;
    int rc = KV_OK;
    for (int found; rc == KV_OK && (found = dns_text_next(text, &r)) != 0;) {
        if (found == 1)
            rc = take_record(c, text, &r);
        else
            fail(c, text->path, text->line, text->why);
        cli_progress_draw(&c->progress, size ? (double)dns_text_offset(text) / (double)size : 0, c->count,
                          "records");
    }
    cli_progress_clear(&c->progress);
    if (rc == KV_E_NO_MEMORY)
        return rc;
    if (c->errors == 0 && c->count == 0)
        fail(c, text->path, text->line, "the file has no records for the zone");
    if (c->errors > 0)
        return KV_OK;
    qsort(c->entries, c->count, sizeof(struct dns_entry *), compare_entries);
    unify_ttls(c);
    drop_duplicates(c);
    check_conflicts(c);
    check_apex(c, text);
    rc = dns_contents_check_servers(c);
    if (c->errors == 0)
        warn_about_occluded(c);
    return rc;
}
