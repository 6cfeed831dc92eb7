/* dns: zones that the cluster keeps, and kvdns answers for. */
#include "cmd/kvcli/dns.h"
#include "cmd/kvcli/dns_edit.h"
#include "cmd/shared/human.h"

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

struct removal {
    struct dns_work *work;
    int rc;
};

static void remove_all(const struct dns_node *n, void *arg)
{
    struct removal *removal = arg;
    for (uint32_t i = 0; i < n->count && removal->rc == KV_OK; i++)
        removal->rc = dns_work_remove(removal->work, n, n->records[i]);
}

static int zone_del(struct dns_work *w, struct bytes name)
{
    int exit = dns_work_open(w, name);
    if (exit != EXIT_OK)
        return exit;
    if (!dns_zone_soa(w->zone))
        return cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such zone");
    struct removal removal = {w, KV_OK};
    dns_zone_each(w->zone, remove_all, &removal);
    return removal.rc ? memory(w, removal.rc) : dns_work_store(w);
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
    if (w->cli->argc == 2)
        return dns_work_each_zone(w, show_zone);
    size_t len = dns_text_name(&w->text, w->cli->argv[2], name);
    int exit = len ? dns_edit_find_zone(w, bytes_of(name, len)) : refuse(w);
    if (exit != EXIT_OK)
        return exit;
    if (bytes_eq(bytes_of(name, len), dns_node_name(w->zone->apex)))
        return dns_print(w, NULL);
    const struct dns_node *n = dns_zone_find(w->zone, bytes_of(name, len));
    return n && n->count ? dns_print(w, n) : cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such name");
}

/* ---- the command ---- */

static const struct verb {
    const char *word;
    int least, most;
    int (*run)(struct dns_work *w);
} VERBS[] = {
    {"zone", 2, CLI_ARGS_MAX, zone_command},
    {"add", 3, CLI_ARGS_MAX, dns_edit_add},
    {"set", 3, CLI_ARGS_MAX, dns_edit_set},
    {"del", 1, CLI_ARGS_MAX, dns_edit_del},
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
    if ((cli->expires_s || cli->check_port) && v->run != dns_edit_add && v->run != dns_edit_set)
        return cli_usage(cli, "--expires and --check apply only to dns add and dns set");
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
