#include "cmd/kvcli/dns/dns_shadow.h"

#include "app/human.h"
#include "base/hash.h"
#include "dns/zone/layout.h"

static bool is_glue(struct bytes child, const struct dns_node *n)
{
    for (const struct dns_node *above = n; above; above = above->parent)
        if (dns_name_within(child, dns_node_name(above)) && dns_node_find(above, DNS_NS, dns_node_name(n)))
            return true;
    return false;
}

static bool would_shadow(struct bytes child, const struct dns_node *n, const struct dns_record *r)
{
    if (r->type == DNS_A || r->type == DNS_AAAA)
        return !is_glue(child, n);
    return (r->type != DNS_NS && r->type != DNS_DS) || !bytes_eq(dns_node_name(n), child);
}

bool dns_is_shadowed(const struct dns_zone *child, const struct dns_node *n, const struct dns_record *r)
{
    return would_shadow(dns_node_name(child->apex), n, r);
}

struct children {
    struct dns_work *work;
    struct map listed; /* The zones that have keys, by hash64 of their name as text. */
    int exit;
};

static bool is_listed(const struct children *c, struct bytes zone)
{
    char text[DNS_NAME_TEXT_MAX];
    dns_name_print(zone, text);
    return map_get(&c->listed, hash64(bytes_str(text)));
}

/* A child zone can be large, so it is not read if the parent has only its delegation. */
static void read_zones_above(const struct dns_node *n, void *arg)
{
    struct children *c = arg;
    for (const struct dns_node *above = n; above->parent; above = above->parent) {
        struct bytes name = dns_node_name(above);
        if (!is_listed(c, name))
            continue;
        for (uint32_t i = 0; c->exit == EXIT_OK && i < n->served && !dns_zones_has(&c->work->zones, name);
             i++)
            if (would_shadow(name, n, n->records[i]))
                c->exit = dns_work_open(c->work, name);
    }
}

int dns_work_read_children(struct dns_work *w)
{
    struct dns_zone *parent = w->zone;
    struct children c = {.work = w, .exit = dns_work_list(w)};
    struct bytes key;
    for (size_t at = 0; c.exit == EXIT_OK && dns_keys_next(&w->listing.keys, &at, &key);)
        if (map_set(&c.listed, hash64(dns_key_parse(key).zone), w) != KV_OK)
            c.exit = dns_work_no_memory(w);
    dns_zone_each(parent, read_zones_above, &c);
    map_deinit(&c.listed);
    w->zone = parent;
    return c.exit;
}

int dns_work_find_parent(struct dns_work *w)
{
    struct bytes child = dns_node_name(w->zone->apex);
    w->zone = NULL;
    return child.len > 1 ? dns_work_find(w, dns_name_parent(child)) : EXIT_OK;
}

struct shadow {
    const struct dns_zone *parent;
    struct bytes child, first_name;
    uint32_t count;
};

static void count_shadowed(const struct dns_node *n, void *arg)
{
    struct shadow *s = arg;
    struct bytes name = dns_node_name(n);
    if (!dns_name_within(name, s->child))
        return;
    for (uint32_t i = 0; i < n->served; i++)
        if (would_shadow(s->child, n, n->records[i]) &&
            (s->count++ == 0 || dns_name_compare(name, s->first_name) < 0))
            s->first_name = name;
}

static void print_warning(const struct shadow *s)
{
    char parent[DNS_NAME_TEXT_MAX], first[DNS_NAME_TEXT_MAX];
    dns_name_print(dns_node_name(s->parent->apex), parent);
    dns_name_print(s->first_name, first);
    fprintf(
        stderr,
        "kvcli: warning: the new zone hides %u %s of the zone %s, beginning at %s; kvcli dns del removes a "
        "hidden record, and kvcli dns add then creates it in the new zone\n",
        s->count, human_word(s->count, "record", "records"), parent, first);
}

void dns_warn_about_shadowed(struct dns_work *w)
{
    struct dns_zone *child = w->zone;
    struct shadow s = {.child = dns_node_name(child->apex)};
    bool json = w->cli->json;
    w->cli->json = false; /* The zone is stored, so a failure to read its parent is only a message. */
    if (dns_work_find_parent(w) == EXIT_OK && w->zone) {
        s.parent = w->zone;
        dns_zone_each(s.parent, count_shadowed, &s);
    }
    if (s.count > 0)
        print_warning(&s);
    w->cli->json = json;
    w->zone = child;
}
