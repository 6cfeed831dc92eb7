/* dns: zones that the cluster keeps, and kvdns answers for. */
#include "cmd/kvcli/dns/dns.h"
#include "cmd/kvcli/dns/dns_edit.h"
#include "cmd/kvcli/dns/dns_shadow.h"
#include "app/human.h"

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
    if (exit != EXIT_OK)
        return exit;
    enum dns_soa soa = dns_work_find_soa(w);
    if (soa == DNS_SOA_UNKNOWN)
        return dns_work_not_found(w, "zone");
    if (soa != DNS_SOA_ABSENT)
        return cli_fail_status(w->cli, KV_E_CONDITION, "the zone already exists");
    exit = add_first_records(w, zone, count, servers);
    if (exit == EXIT_OK)
        exit = dns_work_store(w);
    if (exit == EXIT_OK)
        dns_warn_about_shadowed(w);
    return exit;
}

/* A change is one value, and a removal can be longer than its record. This size fits the default of kvd --value-max. */
#define REMOVAL_BYTES_MAX 8000000u

struct removal {
    struct dns_work *work;
    int exit;
};

static int store_removals(struct dns_work *w)
{
    struct kv_result result;
    bool stored;
    int exit = dns_work_commit(w, &result, &stored);
    dns_draft_deinit(&w->draft);
    w->draft = (struct dns_draft){0};
    return exit;
}

static void remove_record(struct removal *removal, const struct dns_node *n, const struct dns_record *r)
{
    struct dns_work *w = removal->work;
    if (removal->exit == EXIT_OK && w->draft.removed.len >= REMOVAL_BYTES_MAX)
        removal->exit = store_removals(w);
    if (removal->exit == EXIT_OK)
        removal->exit = memory(w, dns_work_remove(w, n, r));
}

static void remove_all_but_soa(const struct dns_node *n, void *arg)
{
    struct removal *removal = arg;
    for (uint32_t i = 0; i < n->count; i++)
        if (n != removal->work->zone->apex || n->records[i]->type != DNS_SOA)
            remove_record(removal, n, n->records[i]);
}

/* The SOA records go in the first change, so that no server serves a part of the zone. If a later change fails, the
 * command can be repeated for the remaining records. */
static int zone_del(struct dns_work *w, struct bytes name)
{
    struct removal removal = {w, dns_work_open(w, name)};
    if (removal.exit != EXIT_OK)
        return removal.exit;
    (void)dns_work_find_soa(w);
    if (w->zone->record_count == 0)
        return dns_work_not_found(w, "zone");
    const struct dns_node *apex = w->zone->apex;
    for (uint32_t i = 0; i < apex->count; i++)
        if (apex->records[i]->type == DNS_SOA)
            remove_record(&removal, apex, apex->records[i]);
    dns_zone_each(w->zone, remove_all_but_soa, &removal);
    return removal.exit == EXIT_OK ? dns_work_store(w) : removal.exit;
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

/* A name that its zone lacks may have records in a parent zone, from before the child zone was created. */
static int show_name(struct dns_work *w, struct bytes name)
{
    const struct dns_zone *own = w->zone;
    int exit = EXIT_OK;
    for (; exit == EXIT_OK && w->zone; exit = dns_work_find_parent(w)) {
        const struct dns_node *n = dns_zone_find(w->zone, name);
        for (uint32_t i = 0; n && i < n->count; i++)
            if (w->zone == own || dns_is_shadowed(own, n, n->records[i]))
                return dns_print(w, n);
    }
    return exit == EXIT_OK ? dns_work_not_found(w, "name") : exit;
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
    return show_name(w, bytes_of(name, len));
}

/* ---- the command ---- */

static const struct verb {
    const char *word;
    int least, most;
    int (*run)(struct dns_work *w);
} VERBS[] = {
    {"zone", 2, CLI_ARGS_ANY, zone_command},
    {"add", 3, CLI_ARGS_ANY, dns_edit_add},
    {"set", 3, CLI_ARGS_ANY, dns_edit_set},
    {"del", 1, CLI_ARGS_ANY, dns_edit_del},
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
        return cli_usage(cli, "unknown subcommand '%s'; expected zone, add, set, del, show, import or export",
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
    if (listing && w.incomplete && exit == EXIT_OK)
        exit = cli_incomplete(cli, "some records may be missing, " CLI_BECAUSE_REPLICAS);
    dns_work_end(&w);
    return exit;
}
