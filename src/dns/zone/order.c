#include "dns/zone/order.h"

#include <stdlib.h>

#include "base/number.h"

/* Positive: `a` is newer. */
static int compare_age(const struct dns_record *a, const struct dns_record *b, const struct dns_tag *updates)
{
    const struct dns_tag *x = &updates[a->update], *y = &updates[b->update];
    int c = u64_cmp(x->time_ms, y->time_ms);
    if (c == 0)
        c = u64_cmp(x->origin, y->origin);
    return c ? c : u64_cmp(a->place, b->place);
}

static int compare(const void *a, const void *b, void *updates)
{
    const struct dns_record *x = *(struct dns_record *const *)a, *y = *(struct dns_record *const *)b;
    int c = u64_cmp(x->hidden, y->hidden);
    if (c == 0)
        c = u64_cmp(x->type, y->type);
    if (c == 0)
        c = dns_rdata_compare(x->type, dns_record_data(x), dns_record_data(y));
    return c ? c : compare_age(y, x, updates);
}

struct newest {
    const struct dns_record *soa, *dname, *cname, *other;
};

static void look(struct newest *newest, const struct dns_record *r, const struct dns_tag *updates)
{
    const struct dns_record **best = r->type == DNS_CNAME ? &newest->cname : &newest->other;
    if (!*best || compare_age(r, *best, updates) > 0)
        *best = r;
    if (r->type == DNS_SOA && (!newest->soa || compare_age(r, newest->soa, updates) > 0))
        newest->soa = r;
    if (r->type == DNS_DNAME && (!newest->dname || compare_age(r, newest->dname, updates) > 0))
        newest->dname = r;
}

static bool is_served(const struct dns_record *r, const struct dns_record *before,
                      const struct newest *newest, bool alias, bool apex)
{
    if (alias || r->type == DNS_CNAME)
        return alias && r == newest->cname;
    if (r->type == DNS_SOA)
        return apex && r == newest->soa;
    if (r->type == DNS_DNAME)
        return r == newest->dname;
    return !before || before->type != r->type ||
           !dns_rdata_equal(r->type, dns_record_data(before), dns_record_data(r));
}

/* One TTL for all of a type: the least. */
static void even_ttl(struct dns_node *n)
{
    for (uint32_t i = 0, end; i < n->served; i = end) {
        uint32_t ttl = DNS_TTL_MAX;
        for (end = i; end < n->served && n->records[end]->type == n->records[i]->type; end++)
            ttl = n->records[end]->ttl < ttl ? n->records[end]->ttl : ttl;
        for (uint32_t k = i; k < end; k++)
            n->records[k]->served_ttl = ttl & DNS_TTL_MAX;
    }
}

static void sort(struct dns_node *n, const struct dns_tag *updates)
{
    if (n->count > 1)
        qsort_r(n->records, n->count, sizeof(struct dns_record *), compare, (void *)(uintptr_t)updates);
}

void dns_node_order(struct dns_node *n, const struct dns_tag *updates, bool apex)
{
    struct newest newest = {0};
    const struct dns_record *before = NULL;
    for (uint32_t i = 0; i < n->count; i++) {
        struct dns_record *r = n->records[i];
        /* Stored zones may have malformed records. They are kept so that they can be exported and deleted. */
        r->hidden = !dns_rdata_valid(r->type, dns_record_data(r));
        if (!r->hidden)
            look(&newest, r, updates);
    }
    sort(n, updates);
    bool alias =
        !apex && newest.cname && (!newest.other || compare_age(newest.cname, newest.other, updates) > 0);
    n->served = 0;
    n->cut = false;
    n->dname = !alias && newest.dname;
    for (uint32_t i = 0; i < n->count; i++) {
        struct dns_record *r = n->records[i];
        r->hidden = r->hidden || !is_served(r, before, &newest, alias, apex);
        n->served += !r->hidden;
        n->cut = n->cut || (r->type == DNS_NS && !r->hidden && !apex);
        before = r;
    }
    if (n->served < n->count)
        sort(n, updates);
    even_ttl(n);
}
