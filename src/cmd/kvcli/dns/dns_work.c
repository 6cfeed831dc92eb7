/* Stores a change of a zone as one part. */
#include <sys/random.h>

#include "base/hash.h"
#include "cmd/kvcli/dns/dns.h"
#include "dns/mirror/lease.h"
#include "dns/zone/layout.h"
#include "dns/zone/serial.h"

int dns_work_no_memory(const struct dns_work *w)
{
    return cli_fail_status(w->cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
}

int dns_work_not_found(const struct dns_work *w, const char *what)
{
    char text[160];
    (void)snprintf(
        text, sizeof text,
        w->incomplete
            ? "the %s may exist on nodes that are unreachable; repeat the command when kvcli health succeeds"
            : "no such %s",
        what);
    return cli_fail_status(w->cli, w->incomplete ? KV_E_UNAVAILABLE : KV_E_NOT_FOUND, text);
}

int dns_work_begin(struct dns_work *w, struct cli *cli)
{
    *w = (struct dns_work){.cli = cli};
    if (dns_text_init(&w->text, NULL, "") != KV_OK)
        return dns_work_no_memory(w);
    w->text.text_words = cli->words_after_dashes;
    return cli_kv(cli) ? EXIT_OK : EXIT_USAGE;
}

void dns_work_end(struct dns_work *w)
{
    buf_deinit(&w->listing.keys);
    buf_deinit(&w->leases.stale_keys);
    map_deinit(&w->leases.left_s);
    map_deinit(&w->leases.renewed);
    dns_draft_deinit(&w->draft);
    dns_zones_deinit(&w->zones);
    dns_text_deinit(&w->text);
}

int dns_work_remove(struct dns_work *w, const struct dns_node *n, const struct dns_record *r)
{
    struct buf *stale = &w->leases.stale_keys;
    /* The record stays if only a hidden duplicate of its lease is removed. */
    const struct dns_record *served = dns_node_find(n, r->type, dns_record_data(r));
    bool is_duplicate = served && served != r && w->zone->leases[served->update];
    if (w->zone->leases[r->update] && !is_duplicate &&
        (dns_heartbeat_key(dns_node_name(n), r->type, dns_record_data(r), stale) ||
         buf_append_byte(stale, 0)))
        return KV_E_NO_MEMORY;
    return dns_draft_remove(&w->draft,
                            &(struct dns_removed){w->zone->updates[r->update], r->place, dns_node_name(n)});
}

int dns_work_add(struct dns_work *w, struct dns_part_record *r)
{
    r->update = 0;
    r->place = w->draft.record_count;
    return dns_draft_add(&w->draft, r);
}

void dns_work_want_serial(struct dns_work *w, uint32_t serial)
{
    w->serial = (struct dns_wanted_serial){.given = true, .value = serial};
}

int dns_work_next_tag(struct dns_work *w, struct dns_tag *out)
{
    uint64_t origin;
    if (getrandom(&origin, sizeof origin, 0) != sizeof origin)
        return cli_fail_status(w->cli, KV_E_IO, "cannot get random numbers from the system");
    *out = dns_zone_next_tag(w->zone, cli_cluster_ms(w->cli), origin);
    return EXIT_OK;
}

/* Sets the draft's serial floor. Returns whether the draft gives the zone a serial of the writer's choice. */
static bool assign_serial(struct dns_work *w)
{
    /* An SOA record that nobody typed, as that of a new zone, is a suggestion. */
    if (!w->serial.given && w->draft.serial == 0)
        return false;
    uint32_t wanted = w->serial.given ? w->serial.value : (uint32_t)w->draft.serial;
    if (!w->serial.given && w->zone->update_count > 0) {
        w->draft.serial = 0;
        return false;
    }
    return dns_serial_floor(w->zone, wanted, w->leases.created + 1, &w->draft.serial);
}

static void warn_about_serial(const struct dns_work *w, bool stored)
{
    uint32_t before = dns_zone_serial(w->zone), after = before + w->leases.created + stored;
    if (w->serial.given && w->serial.value != after)
        fprintf(stderr,
                "kvcli: warning: serial %u is ignored, because a serial must grow (RFC 1982) and the zone "
                "had %u; it now has %u\n",
                w->serial.value, before, after);
}

/* The change itself removes the leases that it has seen, so a put may fail. */
static void withdraw_leases(struct dns_work *w)
{
    struct kv *kv = w->cli->kv;
    struct kv_request request = cli_request(w->cli);
    struct buf value = {0};
    struct bytes key;
    request.ttl_ms = DNS_WITHDRAWAL_MS;
    int rc = dns_lease_write_withdrawal(dns_node_name(w->zone->apex), &value);
    for (size_t at = 0; rc == KV_OK && dns_keys_next(&w->leases.stale_keys, &at, &key);)
        if (!map_get(&w->leases.renewed, hash64(key)) &&
            kv_put(kv, key.data, key.len, value.data, value.len, &request, NULL, NULL) == KV_E_OVERLOADED) {
            kv_wait(kv);
            (void)kv_put(kv, key.data, key.len, value.data, value.len, &request, NULL, NULL);
        }
    kv_wait(kv);
    buf_clear(&w->leases.stale_keys);
    buf_deinit(&value);
}

/* A new zone takes names over from its parent, so the next heartbeat of every lease has to read its zone. */
static void delete_heartbeat_keys(struct dns_work *w)
{
    const struct buf *keys = &w->listing.keys;
    struct kv_request request = cli_request(w->cli);
    struct bytes key;
    for (size_t at = 0; dns_keys_next(keys, &at, &key);)
        if (dns_key_parse(key).kind == DNS_KEY_HEARTBEAT &&
            kv_del(w->cli->kv, key.data, key.len, &request, NULL, NULL) == KV_E_OVERLOADED) {
            kv_wait(w->cli->kv);
            (void)kv_del(w->cli->kv, key.data, key.len, &request, NULL, NULL);
        }
    kv_wait(w->cli->kv);
}

static int fail_put(struct dns_work *w, struct kv_result *result)
{
    int exit = cli_finish(w->cli, result, false);
    if (result->status == KV_E_TOO_LARGE && w->draft.removed_count > 0)
        fprintf(
            stderr,
            "kvcli: the change removes %u records and adds %u, and must fit in one value; make it in several "
            "steps, or run kvcli dns zone del first\n",
            w->draft.removed_count, w->draft.record_count);
    return exit;
}

static int put_draft(struct dns_work *w, struct kv_result *result)
{
    struct cli *cli = w->cli;
    struct buf value = {0};
    struct bytes zone = dns_node_name(w->zone->apex);
    struct kv_request request = cli_request(cli);
    struct dns_tag tag = {0};
    int exit = dns_work_next_tag(w, &tag);
    if (exit != EXIT_OK)
        return exit;
    buf_clear(&cli->key);
    if (dns_draft_tag(&w->draft, tag) || dns_draft_write(&w->draft, zone, &value) ||
        dns_part_key(zone, tag, &cli->key))
        exit = dns_work_no_memory(w);
    else if (kv_put_wait(cli->kv, cli->key.data, cli->key.len, value.data, value.len, &request, result) !=
             KV_OK)
        exit = fail_put(w, result);
    buf_deinit(&value);
    return exit;
}

int dns_work_commit(struct dns_work *w, struct kv_result *result, bool *stored)
{
    bool sets_serial = assign_serial(w);
    *stored = sets_serial || w->draft.record_count > 0 || w->draft.removed_count > 0;
    int exit = *stored ? put_draft(w, result) : EXIT_OK;
    if (exit != EXIT_OK)
        return exit;
    if (*stored && !dns_zone_soa(w->zone))
        delete_heartbeat_keys(w);
    if (*stored)
        withdraw_leases(w);
    if (!sets_serial)
        warn_about_serial(w, *stored);
    return EXIT_OK;
}

int dns_work_store(struct dns_work *w)
{
    struct kv_result result;
    bool stored;
    int exit = dns_work_commit(w, &result, &stored);
    if (exit != EXIT_OK || (!stored && !w->leases.stored))
        return exit;
    return cli_finish(w->cli, stored ? &result : &w->leases.result, false);
}

int dns_work_upgrade(struct dns_work *w)
{
    struct cli *cli = w->cli;
    struct kv_request request = cli_request(cli);
    struct kv_result result;
    int exit = dns_work_list(w);
    if (exit != EXIT_OK)
        return exit;
    if (w->incomplete)
        return cli_fail_status(cli, KV_E_UNAVAILABLE,
                               "too many nodes are down; run kvcli dns upgrade when kvcli health succeeds");
    if (buf_set(&cli->key, bytes_str(DNS_UPGRADED_KEY)) != KV_OK)
        return dns_work_no_memory(w);
    request.flags |= KV_STRICT;
    kv_put_wait(cli->kv, cli->key.data, cli->key.len, "", 0, &request, &result);
    return cli_finish(cli, &result, false);
}
