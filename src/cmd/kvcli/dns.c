/* dns: zones that the cluster keeps, and kvdns answers for. */
#include "cmd/kvcli/dns.h"
#include "cmd/shared/human.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>

static int refuse(struct dns_work *w)
{
    return cli_fail_status(w->cli, KV_E_INVALID, w->text.why);
}

static int memory(struct dns_work *w, int rc)
{
    return rc ? cli_fail_status(w->cli, rc, kv_error_text(rc)) : EXIT_OK;
}

/* ---- zones ---- */

static int add_words(struct dns_work *w, const char *name, int count, char *const *words)
{
    struct dns_part_record r;
    return dns_text_words(&w->text, name, count, words, &r) == 1 ? memory(w, dns_work_add(w, &r)) : refuse(w);
}

/* Who answers for it, and for how long anything is true. Without names of servers: the one on this machine. */
static int add_first_records(struct dns_work *w, const char *zone, int count, char *const *servers)
{
    char own[DNS_NAME_TEXT_MAX], root[DNS_NAME_TEXT_MAX];
    bool top = strcmp(zone, ".") == 0;
    snprintf(own, sizeof own, "ns.%s", top ? "" : zone);
    snprintf(root, sizeof root, "hostmaster.%s", top ? "" : zone);
    char *ns = count ? servers[0] : own;
    char *soa[] = {"3600", "SOA", ns, root, "1", "3600", "600", "604800", "60"};
    int exit = add_words(w, zone, (int)(sizeof soa / sizeof *soa), soa);
    for (int i = 0; i < (count ? count : 1) && exit == EXIT_OK; i++)
        exit = add_words(w, zone, 3, (char *[]){"3600", "NS", count ? servers[i] : own});
    if (exit == EXIT_OK && count == 0)
        exit = add_words(w, own, 3, (char *[]){"3600", "A", "127.0.0.1"});
    return exit;
}

static int zone_add(struct dns_work *w, const char *zone, struct bytes name, int count, char *const *servers)
{
    int exit = dns_work_open(w, name);
    if (exit == EXIT_OK && dns_zone_soa(w->zone))
        return cli_fail_status(w->cli, KV_E_CONDITION, "the zone already exists");
    if (exit == EXIT_OK)
        exit = add_first_records(w, zone, count, servers);
    return exit == EXIT_OK ? dns_work_store(w) : exit;
}

static void remove_all(const struct dns_node *n, void *arg)
{
    struct dns_work *w = arg;
    for (uint32_t i = 0; i < n->count; i++)
        (void)dns_work_remove(w, n, n->records[i]);
}

static int zone_del(struct dns_work *w, struct bytes name)
{
    int exit = dns_work_open(w, name);
    if (exit != EXIT_OK)
        return exit;
    if (!dns_zone_soa(w->zone))
        return cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such zone");
    dns_zone_each(w->zone, remove_all, w);
    return dns_work_store(w);
}

static int zone_command(struct dns_work *w)
{
    char *const *words = w->cli->argv + 2;
    int count = w->cli->argc - 2;
    uint8_t name[DNS_NAME_MAX];
    if (count < 2 || (strcmp(words[0], "add") != 0 && (strcmp(words[0], "del") != 0 || count > 2)))
        return cli_usage(w->cli, "expected dns zone add ZONE [SERVER...] or dns zone del ZONE");
    size_t len = dns_text_name(&w->text, words[1], name);
    if (!len)
        return refuse(w);
    return *words[0] == 'a' ? zone_add(w, words[1], bytes_of(name, len), count - 2, words + 2)
                            : zone_del(w, bytes_of(name, len));
}

/* ---- records ---- */

/* The zone that a name lies in; there has to be one. */
static int find_zone(struct dns_work *w, const char *word, uint8_t name[DNS_NAME_MAX], size_t *len)
{
    char why[DNS_NAME_TEXT_MAX + 80];
    *len = dns_text_name(&w->text, word, name);
    if (!*len)
        return refuse(w);
    int exit = dns_work_find(w, bytes_of(name, *len));
    if (exit != EXIT_OK || w->zone)
        return exit;
    if (w->incomplete)
        return cli_fail_status(
            w->cli, KV_E_UNAVAILABLE,
            "the zone's replicas may be down; a running kvdns still serves the zone and accepts nsupdate");
    snprintf(why, sizeof why, "%.200s is not in any zone; kvcli dns zone add creates one", word);
    return cli_fail_status(w->cli, KV_E_NOT_FOUND, why);
}

/* Whether two records cannot both be served. */
static bool excludes(const struct dns_record *here, const struct dns_part_record *r)
{
    return (here->type == DNS_CNAME) != (r->type == DNS_CNAME) ||
           (r->type == DNS_CNAME || r->type == DNS_SOA);
}

/* What a new record takes the place of: with `set`, all of its type and all that excludes it; else itself, with another
 * time to live. */
static int replace(struct dns_work *w, const struct dns_part_record *r, bool set)
{
    const struct dns_node *n = dns_zone_find(w->zone, r->owner);
    for (uint32_t i = 0; n && i < n->count; i++) {
        const struct dns_record *here = n->records[i];
        bool same = here->type == r->type && bytes_eq(dns_record_data(here), r->data);
        if (!set && !same && !here->hidden && excludes(here, r))
            return cli_fail_status(
                w->cli, KV_E_CONDITION,
                here->type == r->type
                    ? "the name already has a record of this type; kvcli dns set replaces it"
                    : "a CNAME cannot coexist with other records; kvcli dns set replaces them");
        if (same && w->cli->expires_s && w->zone->leases[here->update])
            continue;
        if (same || (set && (here->type == r->type || excludes(here, r))))
            (void)dns_work_remove(w, n, here);
    }
    return EXIT_OK;
}

/* The same record from before. */
static const struct dns_record *find_same(const struct dns_work *w, const struct dns_part_record *r)
{
    const struct dns_node *n = dns_zone_find(w->zone, r->owner);
    for (uint32_t i = 0; n && i < n->count; i++)
        if (n->records[i]->type == r->type && bytes_eq(dns_record_data(n->records[i]), r->data))
            return n->records[i];
    return NULL;
}

/* As those beside it have; else as the zone's SOA record. */
static uint32_t usual_ttl(const struct dns_work *w, const struct dns_part_record *r)
{
    const struct dns_node *n = dns_zone_find(w->zone, r->owner);
    uint32_t count = 0;
    struct dns_record *const *beside = n ? dns_node_set(n, r->type, &count) : NULL;
    return count ? (*beside)->served_ttl : dns_zone_soa(w->zone)->served_ttl;
}

static int change(struct dns_work *w, bool set)
{
    uint8_t name[DNS_NAME_MAX];
    size_t len;
    struct dns_part_record r;
    int exit;
    uint32_t expires_s = w->cli->expires_s;
    bool ttl_given = isdigit((unsigned char)*w->cli->argv[3]);
    if (dns_text_words(&w->text, w->cli->argv[2], w->cli->argc - 3, w->cli->argv + 3, &r) != 1)
        return refuse(w);
    r.check = w->cli->check_port;
    if (r.check && r.type != DNS_A && r.type != DNS_AAAA)
        return cli_usage(w->cli, "--check applies only to A and AAAA records");
    if (expires_s && !set && dns_work_heartbeat(w, &r, ttl_given, &exit))
        return exit;
    exit = find_zone(w, w->cli->argv[2], name, &len);
    if (exit != EXIT_OK)
        return exit;
    const struct dns_record *lease = expires_s ? find_same(w, &r) : NULL;
    if (lease && !w->zone->leases[lease->update])
        return cli_fail_status(w->cli, KV_E_CONDITION,
                               "the record already exists without expiry; kvcli dns del removes it");
    if (!ttl_given)
        r.ttl = lease ? lease->ttl : usual_ttl(w, &r);
    if (lease && !r.check)
        r.check = lease->check;
    if (r.type == DNS_SOA)
        dns_work_want_serial(w, be32_get(r.data.data + r.data.len - DNS_SOA_NUMBERS));
    exit = replace(w, &r, set);
    if (exit == EXIT_OK)
        exit = expires_s ? dns_work_lease(w, &r, expires_s) : memory(w, dns_work_add(w, &r));
    return exit == EXIT_OK ? dns_work_store(w) : exit;
}

/* NAME alone, NAME TYPE, or one record. */
static int del(struct dns_work *w)
{
    char *const *words = w->cli->argv + 3;
    int count = w->cli->argc - 3;
    uint8_t name[DNS_NAME_MAX];
    size_t len;
    struct dns_part_record r = {0};
    int exit = find_zone(w, w->cli->argv[2], name, &len);
    if (exit != EXIT_OK)
        return exit;
    if (count == 1 && !(r.type = dns_text_type(words[0])))
        return cli_usage(w->cli, "'%s' is not a record type", words[0]);
    if (count > 1 && dns_text_words(&w->text, w->cli->argv[2], count, words, &r) != 1)
        return refuse(w);
    const struct dns_node *n = dns_zone_find(w->zone, bytes_of(name, len));
    for (uint32_t i = 0; n && i < n->count; i++) {
        const struct dns_record *here = n->records[i];
        if ((!r.type || here->type == r.type) && (!r.data.data || bytes_eq(dns_record_data(here), r.data)) &&
            (here->type != DNS_SOA || r.type == DNS_SOA))
            (void)dns_work_remove(w, n, here);
    }
    if (w->draft.removed_count == 0)
        return cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such record");
    return dns_work_store(w);
}

/* ---- looking ---- */

static void show_zone(struct dns_work *w, const char *name)
{
    if (w->cli->json)
        json_print(json_pack("{s:s, s:I, s:I}", "zone", name, "serial", (json_int_t)dns_zone_serial(w->zone),
                             "records", (json_int_t)w->zone->record_count));
    else
        printf("%-30s serial %u, %llu %s\n", name, dns_zone_serial(w->zone),
               (unsigned long long)w->zone->record_count,
               human_word(w->zone->record_count, "record", "records"));
}

static int show(struct dns_work *w)
{
    uint8_t name[DNS_NAME_MAX];
    size_t len;
    if (w->cli->argc == 2)
        return dns_work_each_zone(w, show_zone);
    int exit = find_zone(w, w->cli->argv[2], name, &len);
    if (exit != EXIT_OK)
        return exit;
    if (bytes_eq(bytes_of(name, len), dns_node_name(w->zone->apex)))
        return dns_print(w, NULL);
    const struct dns_node *n = dns_zone_find(w->zone, bytes_of(name, len));
    return n && n->count ? dns_print(w, n) : cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such name");
}

/* ---- the command ---- */

static int add(struct dns_work *w)
{
    return change(w, false);
}

static int set(struct dns_work *w)
{
    return change(w, true);
}

static const struct verb {
    const char *word;
    int least, most;
    int (*run)(struct dns_work *w);
} VERBS[] = {
    {"zone", 2, CLI_ARGS_MAX, zone_command},
    {"add", 3, CLI_ARGS_MAX, add},
    {"set", 3, CLI_ARGS_MAX, set},
    {"del", 1, CLI_ARGS_MAX, del},
    {"show", 0, 1, show},
    {"import", 1, 2, dns_import},
    {"export", 1, 1, dns_export},
    {"upgrade", 0, 0, dns_work_upgrade},
    {0},
};

int cmd_dns(struct cli *cli)
{
    const struct verb *v = VERBS;
    while (v->word && strcmp(v->word, cli->argv[1]) != 0)
        v++;
    if (!v->word)
        return cli_usage(
            cli, "unknown subcommand '%s'; expected zone, add, set, del, show, import, export or upgrade",
            cli->argv[1]);
    if (cli->argc - 2 < v->least || cli->argc - 2 > v->most)
        return cli_usage(cli, "dns %s: %s", v->word,
                         cli->argc - 2 < v->least ? "an argument is missing" : "too many arguments");
    struct dns_work w;
    int exit = dns_work_begin(&w, cli);
    if (exit == EXIT_OK)
        exit = v->run(&w);
    bool listing = v->run == show || v->run == dns_export;
    if (listing && w.incomplete && (exit == EXIT_OK || exit == EXIT_NOT_FOUND))
        exit = cli_incomplete(cli, "some records may be missing, " CLI_BECAUSE_REPLICAS);
    dns_work_end(&w);
    return exit;
}
