#include "cmd/kvcli/dns/dns_edit.h"

#include "cmd/kvcli/dns/dns_shadow.h"
#include "dns/zonefile/contents.h"

enum edit_mode { ADD_RECORD, REPLACE_SET };

static int refuse(struct dns_work *w, const char *why)
{
    return cli_fail_status(w->cli, KV_E_INVALID, why);
}

static int refuse_conflict(struct dns_work *w, const char *why)
{
    return cli_fail_status(w->cli, KV_E_CONDITION, why);
}

static bool is_lease(const struct dns_work *w, const struct dns_record *r)
{
    return w->zone->leases[r->update];
}

static bool is_apex(const struct dns_work *w, struct bytes name)
{
    return bytes_eq(name, dns_node_name(w->zone->apex));
}

static bool equals(const struct dns_record *here, const struct dns_part_record *r)
{
    return here->type == r->type && dns_rdata_equal(r->type, dns_record_data(here), r->data);
}

/* Fails if `name` is in no zone. */
static int require_zone(struct dns_work *w, struct bytes name)
{
    char text[DNS_NAME_TEXT_MAX], why[DNS_WHY_MAX];
    if (w->zone)
        return EXIT_OK;
    if (w->incomplete && w->cli->expires_s)
        return cli_fail_status(w->cli, KV_E_UNAVAILABLE,
                               "the zone's replicas may be down, so the lease was not stored or renewed; "
                               "repeat the command, if possible with --via and a node that reaches them");
    if (w->incomplete)
        return cli_fail_status(w->cli, KV_E_UNAVAILABLE,
                               "the zone's replicas may be down; repeat the command when kvcli health "
                               "succeeds, or send a dynamic update to a kvdns");
    dns_name_print(name, text);
    snprintf(why, sizeof why, "%.200s is not in any zone; kvcli dns zone add creates one", text);
    return cli_fail_status(w->cli, KV_E_NOT_FOUND, why);
}

int dns_edit_find_zone(struct dns_work *w, struct bytes name)
{
    int exit = dns_work_find(w, name);
    return exit == EXIT_OK ? require_zone(w, name) : exit;
}

/* An incomplete listing may lack the zone, or the records that a change has to remove, so the servers add theirs. The stored
 * parts are read too, because a server may not have seen the previous command yet. A heartbeat does without them. */
static int find_zone_to_change(struct dns_work *w, struct bytes name)
{
    bool is_heartbeat = w->cli->expires_s > 0;
    int exit = dns_work_list(w);
    if (exit != EXIT_OK || (w->incomplete && is_heartbeat && dns_work_ask_servers(w, name)))
        return exit;
    exit = dns_work_find(w, name);
    if (exit != EXIT_OK)
        return exit;
    if (w->incomplete && !is_heartbeat && !dns_work_ask_servers(w, name))
        w->zone = dns_zones_find(&w->zones, name);
    return require_zone(w, name);
}

/* The DS records of a zone's name belong to the parent zone (RFC 4035, section 2.4), if the cluster has that too. */
static int find_zone_for(struct dns_work *w, const struct dns_part_record *r)
{
    uint32_t count;
    int exit = find_zone_to_change(w, r->owner);
    if (exit != EXIT_OK || r->type != DNS_DS || r->owner.len == 1 || !is_apex(w, r->owner) ||
        dns_node_set(w->zone->apex, DNS_DS, &count))
        return exit;
    struct dns_zone *child = w->zone;
    exit = dns_work_find(w, dns_name_parent(r->owner));
    w->zone = w->zone ? w->zone : child;
    return exit;
}

/* ---- add and set ---- */

/* Served records come first, so this prefers a served record to a hidden duplicate. */
static const struct dns_record *find_equal(const struct dns_node *n, const struct dns_part_record *r)
{
    for (uint32_t i = 0; n && i < n->count; i++)
        if (equals(n->records[i], r))
            return n->records[i];
    return NULL;
}

/* The TTL of the record's set without its leases; else that of a lease in it; else that of the zone's SOA record. */
static uint32_t usual_ttl(const struct dns_work *w, const struct dns_node *n, uint16_t type)
{
    uint32_t count = 0;
    struct dns_record *const *set = n ? dns_node_set(n, type, &count) : NULL;
    for (uint32_t i = 0; i < count; i++)
        if (!is_lease(w, set[i]))
            return set[i]->ttl;
    return count ? set[0]->ttl : dns_zone_soa(w->zone)->ttl;
}

static int check_addition(struct dns_work *w, const struct dns_node *n, const struct dns_part_record *r)
{
    for (uint32_t i = 0; n && i < n->served; i++) {
        const struct dns_record *here = n->records[i];
        if (equals(here, r)) {
            if (w->cli->expires_s && !is_lease(w, here))
                return refuse_conflict(w,
                                       "the record already exists without expiry; kvcli dns del removes it");
        } else if (dns_types_conflict(here->type, r->type)) {
            return refuse_conflict(
                w, here->type == r->type
                       ? "the name already has a record of this type; kvcli dns set replaces it"
                       : "a CNAME cannot coexist with other records; kvcli dns set replaces them");
        }
    }
    return EXIT_OK;
}

static int rewrite_with_ttl(struct dns_work *w, const struct dns_node *n, const struct dns_record *here,
                            uint32_t ttl)
{
    struct dns_part_record copy = {.owner = dns_node_name(n),
                                   .ttl = ttl,
                                   .type = here->type,
                                   .check = here->check,
                                   .data = dns_record_data(here)};
    int rc = dns_work_remove(w, n, here);
    return rc ? rc : dns_work_add(w, &copy);
}

/* Drafts the removal of what `r` replaces. As in a dynamic update, a permanent record gives its TTL to the other
 * permanent records of its set. */
static int make_room(struct dns_work *w, const struct dns_node *n, const struct dns_part_record *r,
                     enum edit_mode mode)
{
    bool lease = w->cli->expires_s > 0;
    int rc = KV_OK;
    for (uint32_t i = 0; n && i < n->count && rc == KV_OK; i++) {
        const struct dns_record *here = n->records[i];
        bool same_set = here->type == r->type;
        if (equals(here, r) && lease && is_lease(w, here))
            continue; /* dns_work_lease renews it. */
        if (equals(here, r) || (mode == REPLACE_SET && (same_set || dns_types_conflict(here->type, r->type))))
            rc = dns_work_remove(w, n, here);
        else if (same_set && w->text.has_ttl && !lease && !here->hidden && !is_lease(w, here) &&
                 here->ttl != r->ttl)
            rc = rewrite_with_ttl(w, n, here, r->ttl);
    }
    return rc;
}

/* A record that is stored, but not served as it was typed, deserves a warning. */
static void warn_if_occluded(const struct dns_work *w, const struct dns_part_record *r)
{
    char text[DNS_NAME_TEXT_MAX];
    const struct dns_node *n = dns_zone_occluder(w->zone, r->owner, r->type);
    if (!n)
        return;
    dns_name_print(dns_node_name(n), text);
    fprintf(stderr, "kvcli: warning: the record is stored but not served, because %s %s\n", text,
            dns_occlusion_text(!n->cut));
}

/* The record may have a lease on the unreachable nodes. The new lease would then override that lease's TTL and check. */
static void warn_about_defaults(const struct dns_work *w, const struct dns_part_record *r)
{
    static const char unseen[] =
        "kvcli: warning: an earlier lease of this record may be on nodes that are down";
    if (!w->text.has_ttl)
        fprintf(stderr, "%s; the new lease has TTL %u, because the command gives no TTL\n", unseen, r->ttl);
    if (!r->check && (r->type == DNS_A || r->type == DNS_AAAA))
        fprintf(stderr, "%s; the new lease has no health check, because the command has no --check\n",
                unseen);
}

static int check_placement(struct dns_work *w, const struct dns_part_record *r, enum edit_mode mode)
{
    bool lease = w->cli->expires_s > 0;
    const char *problem = dns_placement_problem(r, dns_node_name(w->zone->apex), lease);
    if (!problem && lease && mode == REPLACE_SET && r->type == DNS_NS && is_apex(w, r->owner))
        problem = "a zone must keep an NS record that does not expire";
    /* RFC 6672, section 3.3. A zone file may have one, because BIND loads it. */
    if (!problem && r->type == DNS_DNAME && bytes_starts_with(r->owner, bytes_str("\1*")))
        problem = "a wildcard name cannot have a DNAME record";
    return problem ? refuse_conflict(w, problem) : EXIT_OK;
}

static int store_record(struct dns_work *w, struct dns_part_record *r, enum edit_mode mode)
{
    uint32_t expires_s = w->cli->expires_s;
    const struct dns_node *n = dns_zone_find(w->zone, r->owner);
    const struct dns_record *before = find_equal(n, r);
    bool renewal = expires_s && before && is_lease(w, before);
    if (!w->text.has_ttl)
        r->ttl = renewal ? before->ttl : usual_ttl(w, n, r->type);
    if (renewal && !r->check)
        r->check = before->check;
    if (r->type == DNS_SOA)
        dns_work_want_serial(w, be32_get(r->data.data + r->data.len - DNS_SOA_NUMBERS));
    if (make_room(w, n, r, mode) || (!expires_s && dns_work_add(w, r)))
        return dns_work_no_memory(w);
    int exit = expires_s ? dns_work_lease(w, r, expires_s) : EXIT_OK;
    if (exit == EXIT_OK && expires_s && !renewal && w->incomplete)
        warn_about_defaults(w, r);
    return exit == EXIT_OK ? dns_work_store(w) : exit;
}

static int edit(struct dns_work *w, enum edit_mode mode)
{
    struct cli *cli = w->cli;
    struct dns_part_record r;
    int exit;
    if (dns_text_words(&w->text, cli->argv[2], cli->argc - 3, cli->argv + 3, &r) != 1)
        return refuse(w, w->text.why);
    r.check = cli->check_port;
    if (r.check && r.type != DNS_A && r.type != DNS_AAAA)
        return cli_usage(cli, "--check applies only to A and AAAA records");
    if (cli->expires_s && mode == ADD_RECORD && dns_work_heartbeat(w, &r, w->text.has_ttl, &exit))
        return exit;
    exit = find_zone_for(w, &r);
    if (exit == EXIT_OK)
        exit = check_placement(w, &r, mode);
    if (exit == EXIT_OK && mode == ADD_RECORD)
        exit = check_addition(w, dns_zone_find(w->zone, r.owner), &r);
    if (exit == EXIT_OK)
        exit = store_record(w, &r, mode);
    if (exit == EXIT_OK)
        warn_if_occluded(w, &r);
    return exit;
}

int dns_edit_add(struct dns_work *w)
{
    return edit(w, ADD_RECORD);
}

int dns_edit_set(struct dns_work *w)
{
    return edit(w, REPLACE_SET);
}

/* ---- del ---- */

/* In a pattern, type 0 stands for any type, and data without a pointer for any data. */
static bool matches(const struct dns_record *here, const struct dns_part_record *pattern)
{
    return pattern->data.data ? equals(here, pattern) : pattern->type == 0 || here->type == pattern->type;
}

static int read_pattern(struct dns_work *w, struct dns_part_record *pattern)
{
    const char *name = w->cli->argv[2];
    char *const *words = w->cli->argv + 3;
    int count = w->cli->argc - 3;
    if (count > 1)
        return dns_text_any_words(&w->text, name, count, words, pattern) == 1 ? EXIT_OK
                                                                              : refuse(w, w->text.why);
    *pattern = (struct dns_part_record){
        .owner = bytes_of(w->text.owner, dns_text_name(&w->text, name, w->text.owner))};
    if (pattern->owner.len == 0)
        return refuse(w, w->text.why);
    pattern->type = count ? dns_text_type(words[0]) : 0;
    return count && !pattern->type ? cli_usage(w->cli, "'%s' is not a record type", words[0]) : EXIT_OK;
}

/* A zone keeps its SOA record and an NS record (RFC 2136, sections 3.4.2.3 and 3.4.2.4). */
static const char *apex_removal_problem(const struct dns_work *w, const struct dns_part_record *pattern)
{
    if (pattern->type == 0 || pattern->type == DNS_SOA)
        return "a zone must keep its SOA and NS records; name another type, or delete the whole zone with "
               "kvcli "
               "dns zone del";
    uint32_t count, removed = 0, kept = 0;
    struct dns_record *const *servers = dns_node_set(w->zone->apex, DNS_NS, &count);
    for (uint32_t i = 0; i < count; i++) {
        removed += matches(servers[i], pattern);
        kept += !matches(servers[i], pattern) && !is_lease(w, servers[i]);
    }
    return removed > 0 && kept == 0
               ? "a zone must keep an NS record; add the new one first, or replace them with kvcli dns set"
               : NULL;
}

/* `own` is the zone that contains the name. A zone above it loses only the records that `own` shadows. */
static int remove_matches(struct dns_work *w, const struct dns_part_record *pattern,
                          const struct dns_zone *own)
{
    const struct dns_node *n = dns_zone_find(w->zone, pattern->owner);
    for (uint32_t i = 0; n && i < n->count; i++)
        if (matches(n->records[i], pattern) && (w->zone == own || dns_is_shadowed(own, n, n->records[i])) &&
            dns_work_remove(w, n, n->records[i]))
            return dns_work_no_memory(w);
    return EXIT_OK;
}

int dns_edit_del(struct dns_work *w)
{
    struct dns_part_record pattern;
    int exit = read_pattern(w, &pattern);
    if (exit == EXIT_OK)
        exit = find_zone_for(w, &pattern);
    if (exit != EXIT_OK)
        return exit;
    const char *problem = is_apex(w, pattern.owner) ? apex_removal_problem(w, &pattern) : NULL;
    if (problem)
        return refuse_conflict(w, problem);
    const struct dns_zone *own = w->zone;
    exit = remove_matches(w, &pattern, own);
    while (exit == EXIT_OK && w->zone && w->draft.removed_count == 0) {
        exit = dns_work_find_parent(w);
        if (exit == EXIT_OK && w->zone)
            exit = remove_matches(w, &pattern, own);
    }
    if (exit != EXIT_OK)
        return exit;
    if (!w->zone)
        return dns_work_not_found(w, "record");
    return dns_work_store(w);
}
