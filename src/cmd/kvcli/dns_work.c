/* Reading a zone's parts from the cluster, and storing an update. */
#include <stdlib.h>
#include <sys/random.h>

#include "cmd/kvcli/dns.h"

#define TRIES_MAX 5 /* parts may be summed up while they are read */

static int no_memory(const struct cli *cli)
{
    return cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
}

static void forget_keys(struct dns_work *w)
{
    for (size_t i = 0; i < w->key_count; i++)
        free(w->keys[i]);
    free(w->keys);
    w->keys = NULL;
    w->key_count = 0;
}

static bool take_keys(struct dns_work *w, const struct kv_scan_page *page)
{
    char **keys = realloc(w->keys, (w->key_count + page->count + 1) * sizeof *keys);
    if (!keys)
        return false;
    w->keys = keys;
    for (uint32_t i = 0; i < page->count; i++) {
        keys[w->key_count] = strndup(page->entries[i].key, page->entries[i].key_len);
        if (!keys[w->key_count])
            return false;
        w->key_count++;
    }
    return true;
}

static int list_keys(struct dns_work *w)
{
    struct kv *kv = cli_kv(w->cli);
    struct kv_scan_page page = {0};
    struct kv_request request = {.timeout_ms = w->cli->timeout_ms, .via = w->cli->via};
    bool complete = true;
    if (!kv)
        return EXIT_USAGE;
    forget_keys(w);
    while (!page.done) {
        int rc = kv_scan_wait(kv, DNS_PREFIX, sizeof DNS_PREFIX - 1, page.next, 0, &request, &page);
        if (rc != KV_OK)
            return cli_fail_status(w->cli, rc, page.message);
        if (!take_keys(w, &page))
            return no_memory(w->cli);
        complete &= page.complete;
    }
    w->incomplete = !complete;
    if (!complete)
        fprintf(
            stderr,
            "kvcli: warning: too many nodes are down; recent changes to the zones may not be visible yet\n");
    return EXIT_OK;
}

int dns_work_begin(struct dns_work *w, struct cli *cli)
{
    *w = (struct dns_work){.cli = cli};
    return dns_text_init(&w->text, NULL, "") == KV_OK ? list_keys(w) : no_memory(cli);
}

void dns_work_end(struct dns_work *w)
{
    forget_keys(w);
    dns_draft_deinit(&w->draft);
    dns_zones_deinit(&w->zones);
    dns_text_deinit(&w->text);
}

/* Whether a key is one of this zone's: dns/NAME/ID, where a name may have slashes, too. */
static bool is_of(const char *key, const char *zone)
{
    const char *name = key + sizeof DNS_PREFIX - 1, *end = strrchr(name, '/');
    return end && strlen(zone) == (size_t)(end - name) && strncmp(name, zone, (size_t)(end - name)) == 0;
}

/* KV_E_NOT_FOUND: one of them is gone. */
static int read_parts(struct dns_work *w, const char *zone, uint32_t *count)
{
    struct kv_request request = cli_request(w->cli);
    *count = 0;
    for (size_t i = 0; i < w->key_count; i++) {
        struct kv_result r;
        bool news;
        if (!is_of(w->keys[i], zone))
            continue;
        int rc = kv_get_wait(w->cli->kv, w->keys[i], strlen(w->keys[i]), &request, &r);
        if (rc == KV_OK)
            rc = dns_zones_apply(&w->zones, bytes_of(r.value, r.value_len), &w->zone, &news);
        if (rc == KV_E_MALFORMED)
            fprintf(stderr, "kvcli: %s does not hold zone data and is ignored\n", w->keys[i]);
        else if (rc != KV_OK)
            return rc;
        *count += rc == KV_OK;
    }
    return KV_OK;
}

static int read_zone(struct dns_work *w, struct bytes name, uint32_t *count)
{
    char text[DNS_NAME_TEXT_MAX];
    dns_name_print(name, text);
    for (int tries = 1;; tries++) {
        int rc = read_parts(w, text, count);
        if (rc == KV_OK)
            return EXIT_OK;
        if (rc != KV_E_NOT_FOUND || tries == TRIES_MAX)
            return cli_fail_status(w->cli, rc, kv_error_text(rc));
        int exit = list_keys(w);
        if (exit != EXIT_OK)
            return exit;
    }
}

int dns_work_find(struct dns_work *w, struct bytes name)
{
    for (;; name = dns_name_parent(name)) {
        uint32_t count;
        int exit = read_zone(w, name, &count);
        if (exit != EXIT_OK)
            return exit;
        w->zone = dns_zones_get(&w->zones, name);
        if (w->zone || name.len == 1)
            return EXIT_OK;
    }
}

int dns_work_open(struct dns_work *w, struct bytes name)
{
    uint32_t count;
    int exit = read_zone(w, name, &count);
    if (exit != EXIT_OK || count > 0)
        return exit;
    return dns_zones_make(&w->zones, name, &w->zone) == KV_OK ? EXIT_OK : no_memory(w->cli);
}

int dns_work_remove(struct dns_work *w, const struct dns_node *n, const struct dns_record *r)
{
    return dns_draft_remove(&w->draft,
                            &(struct dns_removed){w->zone->updates[r->update], r->place, dns_node_name(n)});
}

int dns_work_add(struct dns_work *w, struct dns_part_record *r)
{
    r->update = 0;
    r->place = w->draft.record_count;
    return dns_draft_add(&w->draft, r);
}

static int put(struct dns_work *w, struct dns_tag tag)
{
    struct cli *cli = w->cli;
    struct buf value = {0};
    struct bytes zone = dns_node_name(w->zone->apex);
    int exit;
    w->draft.lease = cli->expires_s > 0;
    buf_clear(&cli->key);
    if (dns_draft_tag(&w->draft, tag) || dns_draft_write(&w->draft, zone, &value) ||
        dns_part_key(zone, tag, &cli->key)) {
        exit = no_memory(cli);
    } else {
        struct kv_request request = cli_request(cli);
        struct kv_result r;
        request.ttl_ms = (uint64_t)cli->expires_s * 1000;
        kv_put_wait(cli->kv, cli->key.data, cli->key.len, value.data, value.len, &request, &r);
        exit = cli_finish(cli, &r, false);
    }
    buf_deinit(&value);
    return exit;
}

int dns_work_renew(struct dns_work *w, const struct dns_node *n, const struct dns_record *r)
{
    struct dns_part_record again = {.owner = dns_node_name(n),
                                    .ttl = r->ttl,
                                    .type = r->type,
                                    .check = r->check,
                                    .data = dns_record_data(r)};
    return dns_work_add(w, &again) ? no_memory(w->cli) : put(w, w->zone->updates[r->update]);
}

int dns_work_store(struct dns_work *w)
{
    uint64_t origin;
    if (w->draft.record_count == 0 && w->draft.removed_count == 0)
        return EXIT_OK;
    if (getrandom(&origin, sizeof origin, 0) != sizeof origin)
        return cli_fail_status(w->cli, KV_E_IO, "cannot get random numbers from the system");
    return put(w, dns_zone_next_tag(w->zone, cli_cluster_ms(w->cli), origin));
}
