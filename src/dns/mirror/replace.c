#include "dns/mirror/replace.h"

struct comparison {
    const struct dns_zone *other;
    bool same;
};

static bool same_record(const struct dns_record *a, const struct dns_record *b)
{
    return a->type == b->type && bytes_eq(dns_record_data(a), dns_record_data(b));
}

/* `b` may be NULL. The served records of a name are sorted, so equal names have them in the same order. */
static bool same_node(const struct dns_node *a, const struct dns_node *b)
{
    if (!b)
        return a->served == 0;
    if (a->served != b->served)
        return false;
    for (uint32_t i = 0; i < a->served; i++)
        if (!same_record(a->records[i], b->records[i]) ||
            a->records[i]->served_ttl != b->records[i]->served_ttl)
            return false;
    return true;
}

static void compare_node(const struct dns_node *n, void *arg)
{
    struct comparison *c = arg;
    c->same = c->same && same_node(n, dns_zone_find(c->other, dns_node_name(n)));
}

bool dns_zone_same(const struct dns_zone *a, const struct dns_zone *b)
{
    struct comparison c = {.other = b, .same = true};
    dns_zone_each(a, compare_node, &c);
    c.other = a;
    dns_zone_each(b, compare_node, &c);
    return c.same;
}

struct replacement {
    const struct dns_zone *old, *fresh;
};

static void keep_checks(const struct dns_node *old, const struct dns_node *fresh)
{
    for (uint32_t i = 0; i < old->served; i++) {
        const struct dns_record *r = old->records[i];
        struct dns_record *same = r->down ? dns_node_find(fresh, r->type, dns_record_data(r)) : NULL;
        if (same && same->check == r->check)
            same->down = true;
    }
}

static void visit_old(const struct dns_node *n, void *arg)
{
    const struct replacement *r = arg;
    const struct dns_node *fresh = dns_zone_find(r->fresh, dns_node_name(n));
    if (fresh)
        keep_checks(n, fresh);
    if (!same_node(n, fresh))
        dns_zone_announce(r->old, n);
}

static void visit_fresh(const struct dns_node *n, void *arg)
{
    const struct replacement *r = arg;
    if (n->served == 0 || dns_zone_find(r->old, dns_node_name(n)))
        return;
    union {
        struct dns_node node;
        uint8_t room[sizeof(struct dns_node) + DNS_NAME_MAX];
    } empty = {.room = {0}};
    empty.node.len = n->len;
    memcpy(empty.room + offsetof(struct dns_node, name), n->name, n->len);
    dns_zone_announce(r->old, &empty.node);
}

void dns_zone_replace(struct dns_zone *z, struct dns_zone *fresh)
{
    struct replacement r = {.old = z, .fresh = fresh};
    dns_zone_each(z, visit_old, &r);
    dns_zone_each(fresh, visit_fresh, &r);
    struct dns_zone old = *z;
    *z = *fresh;
    z->observer = old.observer;
    *fresh = old;
    dns_zone_destroy(fresh);
}
