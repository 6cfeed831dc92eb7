#include "cmd/kvcli/backup/restore_dns.h"

#include <stdlib.h>
#include <strings.h>

#include "base/hash.h"
#include "cmd/kvcli/dns/dns.h"
#include "cmd/kvcli/backup/outage.h"
#include "dns/zonefile/contents.h"
#include "dns/zone/base.h"
#include "dns/zone/layout.h"
#include "dns/zone/serial.h"

/* The rows of one zone in the backup. */
struct saved_zone {
    char name[DNS_NAME_TEXT_MAX];
    uint64_t key_count;
    struct buf base;
    bool base_is_final;      /* The base was read after all parts. */
    struct buf parts, wills; /* Each is its expiry time, its length and its value. */
};

/* ---- collecting rows ---- */

/* In a prefix of the form dns/ZONE/, the zone may have capital letters and a final dot, as in any other command. */
static bool names_zone(struct bytes prefix, const char *zone)
{
    size_t begin = sizeof DNS_PREFIX - 1, len = strlen(zone);
    if (prefix.len <= begin + len || !bytes_starts_with(prefix, bytes_str(DNS_PREFIX)))
        return false;
    struct bytes rest = bytes_of(prefix.data + begin + len, prefix.len - begin - len);
    return strncasecmp((const char *)prefix.data + begin, zone, len) == 0 &&
           (bytes_eq(rest, bytes_str("/")) || bytes_eq(rest, bytes_str("./")));
}

static bool is_selected(const char *zone, struct bytes prefix)
{
    char keys[sizeof DNS_PREFIX + DNS_NAME_TEXT_MAX + 1];
    (void)snprintf(keys, sizeof keys, DNS_PREFIX "%s/", zone);
    return bytes_starts_with(bytes_str(keys), prefix) || names_zone(prefix, zone);
}

/* Returns false if the row holds no zone data, whatever its key looks like. */
static bool zone_of_row(const struct archive_row *row, const struct dns_key *key,
                        char name[DNS_NAME_TEXT_MAX])
{
    struct dns_base base;
    struct dns_part part;
    struct bytes value = row->value, skipped;
    if (key->kind == DNS_KEY_FOREIGN || key->kind == DNS_KEY_UPGRADED)
        return false;
    if (key->kind == DNS_KEY_HEAD && bytes_take(&value, 1 + dns_head_tags(value).len, &skipped))
        return false;
    bool is_base = key->kind == DNS_KEY_BASE || key->kind == DNS_KEY_FINAL_BASE;
    if (is_base ? dns_base_read(value, &base) : dns_part_read(value, &part))
        return false;
    dns_name_print(is_base ? base.sum.zone : part.zone, name);
    return true;
}

static int append_row(struct buf *rows, const struct archive_row *row)
{
    int rc = buf_append_be64(rows, row->expires_ms);
    if (rc == KV_OK)
        rc = buf_append_be32(rows, (uint32_t)row->value.len);
    return rc ? rc : buf_append(rows, row->value);
}

static bool next_row(struct bytes *rows, struct dns_part *part, uint64_t *expires_ms)
{
    uint32_t len;
    struct bytes value;
    return !bytes_take_be64(rows, expires_ms) && !bytes_take_be32(rows, &len) &&
           !bytes_take(rows, len, &value) && dns_part_read(value, part) == KV_OK;
}

enum restore_dns_claim restore_dns_take(struct restore_dns *d, const struct archive_row *row,
                                        struct bytes prefix)
{
    char name[DNS_NAME_TEXT_MAX];
    struct dns_key key = dns_key_parse(row->key);
    if (!zone_of_row(row, &key, name))
        return RESTORE_DNS_OTHER_KEY;
    if (!is_selected(name, prefix))
        return RESTORE_DNS_UNWANTED;
    uint64_t id = hash64(bytes_str(name));
    struct saved_zone *saved = map_get(&d->zones, id);
    if (!saved) {
        saved = calloc(1, sizeof *saved);
        if (!saved || map_set(&d->zones, id, saved) != KV_OK) {
            free(saved);
            return RESTORE_DNS_NO_MEMORY;
        }
        (void)snprintf(saved->name, sizeof saved->name, "%s", name);
    }
    saved->key_count++;
    int rc = KV_OK;
    saved->base_is_final |= key.kind == DNS_KEY_FINAL_BASE;
    if (key.kind == (saved->base_is_final ? DNS_KEY_FINAL_BASE : DNS_KEY_BASE))
        rc = buf_set(&saved->base, row->value);
    else if (key.kind == DNS_KEY_PART || key.kind == DNS_KEY_WILL)
        rc = append_row(key.kind == DNS_KEY_PART ? &saved->parts : &saved->wills, row);
    return rc == KV_OK ? RESTORE_DNS_TAKEN : RESTORE_DNS_NO_MEMORY;
}

/* ---- the zone of the backup ---- */

struct restoring {
    struct dns_work work;
    struct dns_zones built;
    struct dns_zone *backup; /* NULL if the backup has only a head or a heartbeat key of the zone. */
    struct map left_s;       /* The remaining seconds of the backup's unexpired leases, by dns_tag_hash. */
    uint32_t lease_count;
    bool replace;
    bool stores_leases; /* Otherwise the missing leases are only counted. */
    uint32_t missing_leases;
    int exit;
};

/* A doubtful part is late, unless the zone was compacted after the part was read. */
static int apply_part(struct restoring *r, const struct saved_zone *saved, const struct dns_part *part)
{
    bool news;
    int rc = dns_zones_make(&r->built, part->zone, &r->backup);
    if (rc != KV_OK)
        return rc;
    enum dns_standing standing = dns_base_judge(r->backup, part);
    if (standing == DNS_PART_REDUNDANT || (standing == DNS_PART_DOUBTFUL && saved->base_is_final))
        return KV_OK;
    return dns_zone_apply(r->backup, part, &news);
}

static int build(struct restoring *r, const struct saved_zone *saved)
{
    struct dns_base base;
    struct dns_part part;
    uint64_t expires_ms, now_ms = cli_cluster_ms(r->work.cli);
    int rc = KV_OK;
    if (dns_base_read(buf_bytes(&saved->base), &base) == KV_OK) {
        rc = dns_zones_make(&r->built, base.sum.zone, &r->backup);
        if (rc == KV_OK)
            rc = dns_base_apply(r->backup, &base);
    }
    for (struct bytes rows = buf_bytes(&saved->parts); rc == KV_OK && next_row(&rows, &part, &expires_ms);) {
        rc = apply_part(r, saved, &part);
        r->lease_count += part.lease;
        uintptr_t left_s = part.lease && expires_ms > now_ms ? (expires_ms - now_ms + 999) / 1000 : 0;
        if (rc == KV_OK && left_s > 0)
            // NOLINTNEXTLINE(performance-no-int-to-ptr): the map holds numbers
            rc = map_set(&r->left_s, dns_tag_hash(dns_part_tag(&part, 0)), (void *)left_s);
    }
    for (struct bytes rows = buf_bytes(&saved->wills);
         rc == KV_OK && r->backup && next_row(&rows, &part, &expires_ms);)
        if (part.update_count == 2 && !dns_zone_ordinal(r->backup, dns_part_tag(&part, 1)))
            rc = apply_part(r, saved, &part);
    return rc;
}

/* ---- differences ---- */

static bool same_data(const struct dns_record *a, const struct dns_record *b)
{
    if (a->type != b->type || a->len != b->len)
        return false;
    if (a->type != DNS_SOA)
        return memcmp(a->data, b->data, a->len) == 0;
    size_t serial = a->len - DNS_SOA_NUMBERS, timers = serial + sizeof(uint32_t);
    return memcmp(a->data, b->data, serial) == 0 &&
           memcmp(a->data + timers, b->data + timers, a->len - timers) == 0;
}

/* An SOA record matches whatever its serial is. */
static const struct dns_record *find_served(const struct dns_node *n, const struct dns_record *r)
{
    return dns_node_find(n, r->type, r->type == DNS_SOA ? (struct bytes){0} : dns_record_data(r));
}

static bool serves_permanently(const struct dns_zone *z, const struct dns_node *n, const struct dns_record *r)
{
    const struct dns_record *here = find_served(n, r);
    return here && !z->leases[here->update] && same_data(here, r) && here->ttl == r->ttl &&
           here->check == r->check;
}

/* Returns 0 for a permanent record of the backup, and for a lease that has expired. */
static uint32_t lease_left_s(const struct restoring *r, const struct dns_record *saved)
{
    return (uint32_t)(uintptr_t)map_get(&r->left_s, dns_tag_hash(r->backup->updates[saved->update]));
}

static struct dns_part_record record_at(const struct dns_node *n, const struct dns_record *r)
{
    return (struct dns_part_record){.owner = dns_node_name(n),
                                    .ttl = r->ttl,
                                    .type = r->type,
                                    .check = r->check,
                                    .data = dns_record_data(r)};
}

static bool is_restored(const struct restoring *r, const struct dns_record *saved)
{
    return !r->backup->leases[saved->update] || lease_left_s(r, saved) > 0;
}

/* A running lease stays, since its owner renews it, unless a restored record would hide it or be hidden by it. */
static bool keeps_lease(const struct restoring *r, const struct dns_node *saved,
                        const struct dns_record *lease)
{
    const struct dns_record *same = find_served(saved, lease);
    if (same)
        return r->backup->leases[same->update];
    for (uint32_t i = 0; i < saved->served; i++)
        if (dns_types_conflict(saved->records[i]->type, lease->type) && is_restored(r, saved->records[i]))
            return false;
    return true;
}

/* A record that has become permanent since the backup stays, because the backup's lease would expire and so delete it. */
static bool keeps_permanent(const struct restoring *r, const struct dns_node *saved,
                            const struct dns_record *here)
{
    const struct dns_record *same = find_served(saved, here);
    return (same && r->backup->leases[same->update]) || serves_permanently(r->backup, saved, here);
}

/* A hidden record never stays, because it would be served again when the record that hides it goes. */
static bool keeps_record(const struct restoring *r, const struct dns_node *saved,
                         const struct dns_record *here)
{
    if (here->hidden)
        return false;
    return r->work.zone->leases[here->update] ? keeps_lease(r, saved, here) : keeps_permanent(r, saved, here);
}

/* A name that has only expired leases in the backup is left alone, as an expired key is. */
static bool has_restored_record(const struct restoring *r, const struct dns_node *saved)
{
    for (uint32_t i = 0; i < saved->served; i++)
        if (is_restored(r, saved->records[i]))
            return true;
    return false;
}

/* A name is treated as a key is: one that exists is kept without --replace. */
static void draft_name(const struct dns_node *saved, void *arg)
{
    struct restoring *r = arg;
    const struct dns_zone *zone = r->work.zone;
    const struct dns_node *now = dns_zone_find(zone, dns_node_name(saved));
    bool exists = now && now->count > 0 && (saved != r->backup->apex || dns_zone_soa(zone));
    int rc = KV_OK;
    if (r->exit != EXIT_OK || !has_restored_record(r, saved) || (exists && !r->replace))
        return;
    for (uint32_t i = 0; rc == KV_OK && r->replace && now && i < now->count; i++)
        if (!keeps_record(r, saved, now->records[i]))
            rc = dns_work_remove(&r->work, now, now->records[i]);
    for (uint32_t i = 0; rc == KV_OK && i < saved->served; i++) {
        struct dns_part_record record = record_at(saved, saved->records[i]);
        if (!r->backup->leases[saved->records[i]->update] &&
            !serves_permanently(zone, now, saved->records[i]))
            rc = dns_work_add(&r->work, &record);
    }
    if (rc != KV_OK)
        r->exit = dns_work_no_memory(&r->work);
}

static void restore_leases(const struct dns_node *saved, void *arg)
{
    struct restoring *r = arg;
    const struct dns_node *now = dns_zone_find(r->work.zone, dns_node_name(saved));
    if (now && now->count > 0 && !r->replace)
        return;
    for (uint32_t i = 0; r->exit == EXIT_OK && i < saved->served; i++) {
        const struct dns_record *lease = saved->records[i];
        uint32_t left_s = lease_left_s(r, lease);
        struct dns_part_record record = record_at(saved, lease);
        if (left_s == 0 || find_served(now, lease))
            continue;
        if (r->stores_leases)
            r->exit = dns_work_lease(&r->work, &record, left_s);
        else
            r->missing_leases++;
    }
}

/* Secondaries may have the backup's serial, plus one for each of its leases that has ended since. */
static void choose_serial(struct restoring *r)
{
    uint32_t changes = r->work.leases.created + 1;
    uint32_t serial = dns_zone_serial(r->backup) + r->lease_count + changes;
    uint64_t floor;
    if (dns_serial_floor(r->work.zone, serial, changes, &floor))
        dns_work_want_serial(&r->work, serial);
}

/* ---- restoring ---- */

enum zone_fate { ZONE_RESTORED, ZONE_KEPT, ZONE_SKIPPED, ZONE_FAILED };

static enum zone_fate fate_of(int exit)
{
    return exit == cli_exit_of(KV_E_UNAVAILABLE) || exit == cli_exit_of(KV_E_TIMEOUT) ? ZONE_SKIPPED
                                                                                      : ZONE_FAILED;
}

/* After re-replication, the live nodes hold every part that will not be lost with the others. */
static bool sees_whole_zone(const struct dns_work *w)
{
    return !w->incomplete || outage_ask(w->cli, w->cli->kv, w->cli->via, &(struct outage){0}).rereplicated;
}

static enum zone_fate restore_zone(struct restoring *r, const struct saved_zone *saved)
{
    struct dns_work *w = &r->work;
    struct kv_result result;
    bool stored;
    if (build(r, saved) != KV_OK)
        return fate_of(dns_work_no_memory(w));
    if (!r->backup || r->backup->record_count == 0)
        return ZONE_KEPT;
    if (!dns_zone_soa(r->backup)) {
        fprintf(stderr, "kvcli: the backup has records of the zone %s, but not its SOA record\n",
                saved->name);
        return ZONE_FAILED;
    }
    r->exit = dns_work_open(w, dns_node_name(r->backup->apex));
    if (r->exit != EXIT_OK)
        return fate_of(r->exit);
    dns_zone_each(r->backup, draft_name, r);
    dns_zone_each(r->backup, restore_leases, r);
    if (r->exit == EXIT_OK && w->draft.record_count + w->draft.removed_count + r->missing_leases == 0)
        return ZONE_KEPT;
    if (!sees_whole_zone(w))
        return ZONE_SKIPPED;
    r->stores_leases = true;
    dns_zone_each(r->backup, restore_leases, r);
    choose_serial(r);
    if (r->exit == EXIT_OK)
        r->exit = dns_work_commit(w, &result, &stored);
    return r->exit == EXIT_OK ? ZONE_RESTORED : fate_of(r->exit);
}

struct run {
    struct restore_dns *all;
    struct cli *cli;
    struct dns_listing listing; /* All zones share one listing. */
    bool incomplete;
};

static enum zone_fate restore_with_listing(struct run *run, const struct saved_zone *saved)
{
    struct restoring r = {.replace = run->cli->given & OPT_REPLACE};
    int exit = dns_work_begin(&r.work, run->cli);
    r.work.listing = run->listing;
    r.work.incomplete = run->incomplete;
    enum zone_fate fate = exit == EXIT_OK ? restore_zone(&r, saved) : ZONE_FAILED;
    run->listing = r.work.listing;
    run->incomplete = r.work.incomplete;
    r.work.listing = (struct dns_listing){0};
    dns_work_end(&r.work);
    dns_zones_deinit(&r.built);
    map_deinit(&r.left_s);
    return fate;
}

static void run_zone(uint64_t id, void *zone, void *arg)
{
    const struct saved_zone *saved = zone;
    struct run *run = arg;
    struct restore_dns *d = run->all;
    (void)id;
    enum zone_fate fate = d->lacks_rows ? ZONE_FAILED : restore_with_listing(run, saved);
    uint64_t *counts[] = {[ZONE_RESTORED] = &d->restored,
                          [ZONE_KEPT] = &d->kept,
                          [ZONE_SKIPPED] = &d->skipped,
                          [ZONE_FAILED] = &d->failed};
    *counts[fate] += saved->key_count;
    if (fate == ZONE_SKIPPED || fate == ZONE_FAILED)
        fprintf(stderr, "kvcli: the DNS zone %s is not restored%s\n", saved->name,
                !d->lacks_rows
                    ? ""
                    : ", because the backup may lack some of its changes; --partial restores the rest");
}

void restore_dns_run(struct restore_dns *d, struct cli *cli)
{
    struct run run = {.all = d, .cli = cli};
    bool json = cli->json;
    cli->json = false; /* Failures go to stderr, so that the report stays the only JSON. */
    map_each(&d->zones, run_zone, &run);
    cli->json = json;
    buf_deinit(&run.listing.keys);
}

static void free_zone(uint64_t id, void *zone, void *arg)
{
    struct saved_zone *saved = zone;
    (void)id;
    (void)arg;
    buf_deinit(&saved->base);
    buf_deinit(&saved->parts);
    buf_deinit(&saved->wills);
    free(saved);
}

void restore_dns_deinit(struct restore_dns *d)
{
    map_each(&d->zones, free_zone, NULL);
    map_deinit(&d->zones);
}
