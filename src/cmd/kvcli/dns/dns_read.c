/* Reads a zone from the cluster: its base first, then the parts that the base lacks (dns/zone/base.h). */
#include <stdlib.h>

#include "cmd/kvcli/dns/dns.h"
#include "dns/zone/base.h"
#include "dns/zone/layout.h"
#include "dns/mirror/lease.h"
#include "dns/mirror/replace.h"

#define TRIES_MAX 5 /* A server may compact the zone while it is read. */

static int list_keys(struct dns_work *w)
{
    struct kv *kv = cli_kv(w->cli);
    struct kv_scan_page page = {0};
    struct kv_request request = {.timeout_ms = w->cli->timeout_ms, .via = w->cli->via};
    struct buf *keys = &w->listing.keys;
    bool complete = true;
    if (!kv)
        return EXIT_USAGE;
    buf_clear(keys);
    while (!page.done) {
        int rc = kv_scan_wait(kv, DNS_PREFIX, sizeof DNS_PREFIX - 1, page.next, 0, &request, &page);
        if (rc != KV_OK)
            return cli_fail_status(w->cli, rc, page.message);
        for (uint32_t i = 0; i < page.count; i++) {
            struct bytes key = bytes_of(page.entries[i].key, page.entries[i].key_len);
            if (!memchr(key.data, 0, key.len) && (buf_append(keys, key) || buf_append_byte(keys, 0)))
                return dns_work_no_memory(w);
        }
        complete &= page.complete;
    }
    w->listing.done = true;
    w->incomplete = !complete;
    if (!complete)
        fprintf(
            stderr,
            "kvcli: warning: too many nodes are down; recent changes to the zones may not be visible yet\n");
    return EXIT_OK;
}

int dns_work_list(struct dns_work *w)
{
    return w->listing.done ? EXIT_OK : list_keys(w);
}

bool dns_keys_next(const struct buf *keys, size_t *at, struct bytes *key)
{
    if (*at >= keys->len)
        return false;
    *key = bytes_str((const char *)keys->data + *at);
    *at += key->len + 1;
    return true;
}

/* One attempt to read a zone. Its functions return KV_E_NOT_FOUND if a listed key has been deleted since. */
struct reading {
    struct dns_work *work;
    struct dns_zone *zone;
    char name[DNS_NAME_TEXT_MAX];
};

static int get(const struct reading *r, struct bytes key, uint32_t flags, struct kv_result *result)
{
    struct kv_request request = cli_request(r->work->cli);
    if (flags & KV_STRICT)
        request.r = 0; /* A majority, whatever -r says. */
    request.flags |= flags;
    return kv_get_wait(r->work->cli->kv, key.data, key.len, &request, result);
}

static int ignore(struct bytes key)
{
    fprintf(stderr, "kvcli: %.*s does not hold zone data and is ignored\n", (int)key.len,
            (const char *)key.data);
    return KV_OK;
}

static bool is_listed(const struct dns_work *w, struct bytes wanted)
{
    struct bytes key;
    for (size_t at = 0; dns_keys_next(&w->listing.keys, &at, &key);)
        if (bytes_eq(key, wanted))
            return true;
    return false;
}

/* The base is read even if it was not listed, since the zone's first compaction may have overtaken the listing. */
static int read_base(struct reading *r)
{
    struct buf key = {0};
    struct kv_result result;
    struct dns_base base;
    int rc = dns_base_key(dns_node_name(r->zone->apex), &key);
    if (rc == KV_OK)
        rc = get(r, buf_bytes(&key), 0, &result);
    if (rc == KV_OK)
        rc = dns_base_read(bytes_of(result.value, result.value_len), &base) == KV_OK &&
                     bytes_eq(base.sum.zone, dns_node_name(r->zone->apex))
                 ? dns_base_apply(r->zone, &base)
                 : ignore(buf_bytes(&key));
    else if ((rc == KV_E_NOT_FOUND || (rc != KV_E_NO_MEMORY && r->work->incomplete)) &&
             !is_listed(r->work, buf_bytes(&key)))
        rc = KV_OK;
    buf_deinit(&key);
    return rc;
}

static bool parse(const struct reading *r, const struct kv_result *result, struct dns_part *part)
{
    return dns_part_read(bytes_of(result->value, result->value_len), part) == KV_OK &&
           bytes_eq(part->zone, dns_node_name(r->zone->apex));
}

static int read_part(struct reading *r, struct bytes key, struct dns_tag tag)
{
    struct kv_result result;
    struct dns_part part;
    bool news;
    uint32_t ordinal = dns_zone_ordinal(r->zone, tag);
    if (ordinal > 0 && ordinal <= r->zone->base.listed)
        return KV_OK;
    int rc = get(r, key, 0, &result);
    if (rc != KV_OK)
        return rc;
    if (!parse(r, &result, &part))
        return ignore(key);
    enum dns_standing standing = dns_base_judge(r->zone, &part);
    if (standing == DNS_PART_REDUNDANT)
        return KV_OK;
    if (standing == DNS_PART_DOUBTFUL) {
        rc = get(r, key, KV_STRICT, &result);
        if (rc != KV_OK || !parse(r, &result, &part))
            return rc;
    }
    rc = dns_zone_apply(r->zone, &part, &news);
    if (rc != KV_OK || !part.lease)
        return rc;
    uint64_t left_s = result.ttl_ms ? (result.ttl_ms + 999) / 1000 : 1;
    // NOLINTNEXTLINE(performance-no-int-to-ptr): the map holds numbers
    return map_set(&r->work->leases.left_s, dns_tag_hash(tag), (void *)(uintptr_t)left_s);
}

/* A will whose lease is gone counts as the end that a server has yet to store, so that both report the same serial. */
static int read_will(struct reading *r, struct dns_tag lease)
{
    struct buf final = {0};
    struct dns_part part;
    bool news;
    if (dns_zone_ordinal(r->zone, lease))
        return KV_OK;
    int rc = dns_lease_write_final(r->zone, lease, &final);
    if (rc == KV_OK)
        rc = dns_part_read(buf_bytes(&final), &part);
    if (rc == KV_OK)
        rc = dns_zone_apply(r->zone, &part, &news);
    buf_deinit(&final);
    return rc;
}

static int read_keys(struct reading *r, enum dns_key_kind kind)
{
    struct bytes key;
    int rc = KV_OK;
    for (size_t at = 0; rc == KV_OK && dns_keys_next(&r->work->listing.keys, &at, &key);) {
        struct dns_key parsed = dns_key_parse(key);
        if (parsed.kind == kind && bytes_eq(parsed.zone, bytes_str(r->name)))
            rc = kind == DNS_KEY_PART ? read_part(r, key, parsed.tag) : read_will(r, parsed.tag);
    }
    return rc;
}

static int read_once(struct dns_work *w, struct bytes name)
{
    struct reading r = {.work = w, .zone = dns_zone_create(name)};
    dns_name_print(name, r.name);
    int rc = r.zone ? read_base(&r) : KV_E_NO_MEMORY;
    if (rc == KV_OK)
        rc = read_keys(&r, DNS_KEY_PART);
    if (rc == KV_OK)
        rc = read_keys(&r, DNS_KEY_WILL);
    if (rc == KV_OK)
        rc = dns_zones_make(&w->zones, name, &w->zone);
    if (rc == KV_OK)
        dns_zone_replace(w->zone, r.zone);
    else
        dns_zone_destroy(r.zone);
    return rc;
}

int dns_work_open(struct dns_work *w, struct bytes name)
{
    int exit = dns_work_list(w);
    for (int tries = 1; exit == EXIT_OK; tries++) {
        int rc = read_once(w, name);
        if (rc == KV_OK)
            break;
        if (rc == KV_E_UNAVAILABLE)
            return cli_fail_status(
                w->cli, rc,
                "too few nodes can be reached to read the zone; use --via with a node that "
                "reaches more of them, or add -r 1 to accept data that may be stale");
        if (rc != KV_E_NOT_FOUND)
            return cli_fail_status(w->cli, rc, kv_error_text(rc));
        if (tries == TRIES_MAX)
            return cli_fail_status(w->cli, KV_E_UNAVAILABLE,
                                   "the zone's keys kept changing while they were read; try again");
        exit = list_keys(w);
    }
    return exit;
}

int dns_work_find(struct dns_work *w, struct bytes name)
{
    for (;; name = dns_name_parent(name)) {
        int exit = dns_work_open(w, name);
        if (exit != EXIT_OK)
            return exit;
        w->zone = dns_zones_get(&w->zones, name);
        if (w->zone || name.len == 1)
            return EXIT_OK;
    }
}

int dns_work_each_zone(struct dns_work *w, void (*visit)(struct dns_work *w, const char *name))
{
    struct buf keys = {0}; /* Reading a zone may renew the listing. */
    struct bytes key;
    int exit = dns_work_list(w);
    if (exit == EXIT_OK && buf_set(&keys, buf_bytes(&w->listing.keys)) != KV_OK)
        exit = dns_work_no_memory(w);
    for (size_t at = 0; exit == EXIT_OK && dns_keys_next(&keys, &at, &key);) {
        char text[DNS_NAME_TEXT_MAX];
        uint8_t name[DNS_NAME_MAX];
        struct bytes zone = dns_key_parse(key).zone;
        if (zone.len == 0)
            continue;
        (void)snprintf(text, sizeof text, "%.*s", (int)zone.len, (const char *)zone.data);
        size_t len = dns_text_name(&w->text, text, name);
        if (len == 0 || dns_zones_has(&w->zones, bytes_of(name, len)))
            continue;
        exit = dns_work_open(w, bytes_of(name, len));
        if (exit == EXIT_OK && dns_zone_soa(w->zone))
            visit(w, text);
    }
    buf_deinit(&keys);
    return exit;
}
