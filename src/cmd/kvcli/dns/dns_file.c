/* kvcli dns show and export: a zone as a zone file. */
#include <stdlib.h>
#include <string.h>

#include "cmd/kvcli/dns/dns_shadow.h"
#include "dns/zonefile/contents.h"
#include "app/output.h"

struct names {
    const struct dns_node **list;
    size_t count;
};

static void take_name(const struct dns_node *n, void *arg)
{
    struct names *names = arg;
    names->list[names->count++] = n;
}

static int by_name(const void *a, const void *b)
{
    const struct dns_node *x = *(const struct dns_node *const *)a, *y = *(const struct dns_node *const *)b;
    return dns_name_compare(dns_node_name(x), dns_node_name(y));
}

/* A set is served with its lowest TTL. A lease must not pass its TTL on to the permanent records through an export. */
enum ttl_view { SERVED_TTL, TTL_WITHOUT_LEASES };

struct printer {
    struct dns_work *work;
    enum ttl_view view;
    uint32_t permanent_ttl; /* the lowest among the permanent records of the current set */
    struct buf line;
};

static uint32_t permanent_ttl(const struct dns_zone *zone, const struct dns_node *n, uint16_t type)
{
    uint32_t count, ttl = DNS_TTL_MAX;
    struct dns_record *const *set = dns_node_set(n, type, &count);
    for (uint32_t i = 0; i < count; i++)
        if (!zone->leases[set[i]->update] && set[i]->ttl < ttl)
            ttl = set[i]->ttl;
    return ttl;
}

static uint32_t printed_ttl(const struct printer *p, const struct dns_record *r)
{
    if (r->hidden)
        return r->ttl;
    if (p->view == SERVED_TTL)
        return r->served_ttl;
    return p->work->zone->leases[r->update] ? r->ttl : p->permanent_ttl;
}

#define REASON_MAX (DNS_NAME_TEXT_MAX + 64)

/* Writes why queries do not reach a record that is not hidden, or an empty string if they do. */
static void explain_unreachable(const struct printer *p, const struct dns_node *n, const struct dns_record *r,
                                char reason[REASON_MAX])
{
    char name[DNS_NAME_TEXT_MAX];
    const struct dns_zone *nearest = dns_zones_find(&p->work->zones, dns_node_name(n));
    bool shadowed = nearest != p->work->zone && dns_is_shadowed(nearest, n, r);
    const struct dns_node *cause =
        shadowed ? nearest->apex : dns_zone_occluder(p->work->zone, dns_node_name(n), r->type);
    reason[0] = 0;
    if (!cause || r->hidden)
        return;
    dns_name_print(dns_node_name(cause), name);
    (void)snprintf(reason, REASON_MAX, "%s %s", name,
                   shadowed ? "is a separate zone, and the record is in a zone above it"
                            : dns_occlusion_text(!cause->cut));
}

static void print_json(const struct buf *line, const struct dns_record *r, uint32_t expires_s,
                       const char *reason)
{
    json_t *o = json_pack("{s:o, s:b}", "record", json_bytes(line->data, line->len), "served",
                          !r->hidden && !*reason);
    if (expires_s)
        json_object_set_new(o, "expires_s", json_integer(expires_s));
    if (r->check)
        json_object_set_new(o, "check_port", json_integer(r->check));
    json_print(o);
}

/* The reason is a trailing comment, so that an import of this output keeps the record. */
static void print_text(const struct buf *line, const struct dns_record *r, uint32_t expires_s,
                       const char *reason)
{
    printf("%.*s", (int)line->len, (const char *)line->data);
    if (expires_s || r->check)
        printf(" ; " DNS_ANNOTATION);
    if (expires_s)
        printf(" expires=%u", expires_s);
    if (r->check)
        printf(" check=tcp:%u", r->check);
    if (*reason)
        printf(" ; not served, because %s", reason);
    putchar('\n');
}

static void warn_about_malformed(const struct dns_node *n, uint16_t type, const char *problem)
{
    char name[DNS_NAME_TEXT_MAX], spare[DNS_RRTYPE_TEXT_MAX];
    dns_name_print(dns_node_name(n), name);
    fprintf(stderr,
            "kvcli: warning: %s has a malformed %s record, which is not served: %s; kvcli dns set or del "
            "replaces "
            "or removes it\n",
            name, dns_rrtype_name(type, spare), problem);
}

static int print_record(struct printer *p, const struct dns_node *n, const struct dns_record *r)
{
    struct dns_work *w = p->work;
    uint8_t soa[DNS_SOA_MAX]; /* with the serial that servers tell */
    struct bytes data = r == dns_zone_soa(w->zone) ? dns_zone_soa_data(w->zone, soa) : dns_record_data(r);
    const char *problem = r->hidden ? dns_rdata_problem(r->type, data) : NULL;
    const char *prefix = problem     ? "; not served, malformed: "
                         : r->hidden ? "; not served, superseded by a newer record: "
                                     : "";
    if (problem)
        warn_about_malformed(n, r->type, problem);
    char reason[REASON_MAX];
    explain_unreachable(p, n, r, reason);
    int rc = buf_set(&p->line, bytes_str(prefix));
    if (rc == KV_OK)
        rc = dns_text_print(dns_node_name(n), printed_ttl(p, r), r->type, data, &p->line);
    if (rc == KV_OK)
        (w->cli->json ? print_json : print_text)(&p->line, r, dns_work_lease_left_s(w, r), reason);
    return rc;
}

/* Two that say the same are one to people. */
static bool is_double(const struct dns_node *n, uint32_t at)
{
    const struct dns_record *r = n->records[at];
    return r->hidden && (dns_node_find(n, r->type, dns_record_data(r)) ||
                         dns_node_search(n, DNS_HIDDEN, r->type, dns_record_data(r)).begin < at);
}

static int print_node(struct printer *p, const struct dns_node *n)
{
    const struct dns_zone *zone = p->work->zone;
    const struct dns_record *soa = n == zone->apex ? dns_zone_soa(zone) : NULL;
    int rc = KV_OK;
    if (soa) {
        p->permanent_ttl = soa->ttl;
        rc = print_record(p, n, soa);
    }
    for (uint32_t i = 0; rc == KV_OK && i < n->count; i++) {
        const struct dns_record *r = n->records[i];
        if (i == 0 || r->type != n->records[i - 1]->type)
            p->permanent_ttl = permanent_ttl(zone, n, r->type);
        if (r != soa && !is_double(n, i))
            rc = print_record(p, n, r);
    }
    return rc;
}

static int print_zone(struct dns_work *w, const struct dns_node *only, enum ttl_view view)
{
    int exit = only ? EXIT_OK : dns_work_read_children(w);
    if (exit != EXIT_OK)
        return exit;
    struct names names = {calloc(w->zone->node_count, sizeof(struct dns_node *)), 0};
    struct printer printer = {.work = w, .view = view};
    int rc = names.list ? KV_OK : KV_E_NO_MEMORY;
    if (only)
        rc = print_node(&printer, only);
    else if (names.list)
        dns_zone_each(w->zone, take_name, &names);
    if (names.count)
        qsort(names.list, names.count, sizeof *names.list, by_name);
    for (size_t i = 0; rc == KV_OK && i < names.count && output_flush(); i++)
        rc = print_node(&printer, names.list[i]);
    free(names.list);
    buf_deinit(&printer.line);
    return rc ? cli_fail_status(w->cli, rc, kv_error_text(rc)) : EXIT_OK;
}

int dns_print(struct dns_work *w, const struct dns_node *only)
{
    return print_zone(w, only, SERVED_TTL);
}

int dns_export(struct dns_work *w)
{
    uint8_t name[DNS_NAME_MAX];
    size_t len = dns_text_name(&w->text, w->cli->argv[2], name);
    if (!len)
        return cli_fail_status(w->cli, KV_E_INVALID, w->text.why);
    int exit = dns_work_open(w, bytes_of(name, len));
    if (exit != EXIT_OK)
        return exit;
    return dns_zone_soa(w->zone) ? print_zone(w, NULL, TTL_WITHOUT_LEASES) : dns_work_not_found(w, "zone");
}
