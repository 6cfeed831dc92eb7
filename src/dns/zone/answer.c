#include "dns/zone/answer.h"

#define HOPS_MAX 16u /* of CNAMEs in one answer */

struct search {
    const struct dns_zones *zones;
    const struct dns_zone *zone;
    const struct dns_question *q;
    struct dns_writer w;
    struct bytes name; /* that is looked for now: the question's, or where an alias led */
    bool has_soa;      /* The answer reports the serial, or that something does not exist. */
};

static uint32_t count_up(struct dns_record *const *set, uint32_t count)
{
    uint32_t up = 0;
    for (uint32_t i = 0; i < count; i++)
        up += !set[i]->down;
    return up;
}

/* The index at which a rotated set begins. Only addresses that are answered take part, because otherwise the address
 * after a failed one would receive the share of both. */
static uint32_t first_address(struct dns_record *const *set, uint32_t count, uint32_t up, uint32_t rotation)
{
    uint32_t turn = (uint32_t)((uint64_t)rotation * (up ? up : count) >> 32);
    if (up == 0 || up == count)
        return turn;
    uint32_t i = 0;
    while (set[i]->down || turn-- > 0)
        i++;
    return i;
}

/* All records of a type, or none: then the client has to come again over TCP. If every address fails its health check,
 * all are answered, because the check may be what is wrong. */
static bool add_set(struct search *s, enum dns_section section, struct bytes owner, const struct dns_node *n,
                    uint16_t type)
{
    struct dns_mark before = s->w.at;
    uint32_t count;
    struct dns_record *const *set = dns_node_set(n, type, &count);
    uint32_t up = count_up(set, count);
    bool rotates = count > 1 && (type == DNS_A || type == DNS_AAAA);
    uint32_t at = rotates ? first_address(set, count, up, s->q->rotation) : 0;
    for (uint32_t i = 0; i < count; i++) {
        const struct dns_record *r = set[at];
        at = at + 1 < count ? at + 1 : 0;
        if (!(up && r->down) &&
            !dns_writer_add(&s->w, section, owner, type, r->served_ttl, dns_record_data(r))) {
            s->w.at = before;
            return false;
        }
    }
    return true;
}

static bool is_below_dname(const struct dns_node *n)
{
    do
        n = n->parent;
    while (n && !n->dname);
    return n != NULL;
}

static void add_soa(struct search *s, enum dns_section section, bool negative)
{
    const struct dns_record *soa = dns_zone_soa(s->zone);
    uint8_t room[DNS_SOA_MAX];
    struct bytes data = dns_zone_soa_data(s->zone, room);
    uint32_t minimum = be32_get(data.data + data.len - 4);
    s->has_soa = true;
    /* RFC 2308, 3: how long it is to be remembered that there is nothing. */
    uint32_t ttl = negative && minimum < soa->served_ttl ? minimum : soa->served_ttl;
    if (!dns_writer_add(&s->w, section, dns_node_name(s->zone->apex), DNS_SOA, ttl, data))
        dns_writer_truncated(&s->w);
}

/* Addresses of the names that a set points to, as far as they are in this zone. False: no room for all. */
static bool add_targets(struct search *s, const struct dns_node *n, uint16_t type)
{
    uint32_t count;
    struct dns_record *const *set = dns_node_set(n, type, &count);
    bool whole = true;
    for (uint32_t i = 0; i < count; i++) {
        uint8_t lower[DNS_NAME_MAX];
        struct bytes target = dns_rdata_target(type, dns_record_data(set[i]));
        if (target.len == 0)
            return true;
        memcpy(lower, target.data, target.len);
        dns_name_lower(lower, target.len);
        const struct dns_node *at = dns_zone_find(s->zone, bytes_of(lower, target.len));
        if (at && !is_below_dname(at) &&
            !(add_set(s, DNS_ADDITIONAL, target, at, DNS_A) &&
              add_set(s, DNS_ADDITIONAL, target, at, DNS_AAAA)))
            whole = false;
    }
    return whole;
}

/* ---- where a name is ---- */

struct place {
    const struct dns_node *node;  /* the name itself, or the wildcard that stands for it; NULL: neither */
    const struct dns_node *cut;   /* other servers have it */
    const struct dns_node *dname; /* An ancestor that redirects the name, and occludes `node`. */
};

static struct place find(const struct dns_zone *zone, struct bytes name, uint16_t type)
{
    struct place p = {.node = dns_zone_find(zone, name)};
    const struct dns_node *encloser = p.node;
    struct bytes rest = name;
    while (!encloser) {
        rest = dns_name_parent(rest);
        encloser = dns_zone_find(zone, rest);
    }
    /* The highest cut or DNAME counts. At a cut itself, DS belongs to the parent (RFC 4035, 3.1.4.1), and a DNAME does
     * not redirect its own name (RFC 6672, 2.3). */
    for (const struct dns_node *n = encloser; n; n = n->parent) {
        if (n->cut && !(n == p.node && type == DNS_DS))
            p = (struct place){.node = p.node, .cut = n};
        else if (n->dname && n != p.node)
            p = (struct place){.node = p.node, .dname = n};
    }
    if (!p.node && !p.cut && !p.dname && rest.len + 2 <= DNS_NAME_MAX) {
        uint8_t wildcard[DNS_NAME_MAX] = {1, '*'};
        memcpy(wildcard + 2, rest.data, rest.len);
        p.node = dns_zone_find(zone, bytes_of(wildcard, rest.len + 2));
    }
    return p;
}

/* ---- answers ---- */

static void refer(struct search *s, const struct dns_node *cut)
{
    if (!add_set(s, DNS_AUTHORITY, dns_node_name(cut), cut, DNS_NS) || !add_targets(s, cut, DNS_NS))
        dns_writer_truncated(&s->w);
}

/* Of ANY one set is enough (RFC 8482, 4.1). */
static uint16_t asked_type(const struct search *s, const struct dns_node *n)
{
    return s->q->type == DNS_ANY && n->served ? n->records[0]->type : s->q->type;
}

/* False: an alias led to another name, which is to be looked for. */
static bool answer_from(struct search *s, const struct dns_node *n)
{
    uint32_t count;
    struct dns_record *const *cname = dns_node_set(n, DNS_CNAME, &count);
    uint16_t type = asked_type(s, n);
    if (count && type != DNS_CNAME) {
        if (!add_set(s, DNS_ANSWER, s->name, n, DNS_CNAME)) {
            dns_writer_truncated(&s->w);
            return true;
        }
        s->name = dns_record_data(*cname);
        return false;
    }
    if (type == DNS_SOA && n == s->zone->apex) {
        add_soa(s, DNS_ANSWER, false);
        return true;
    }
    dns_node_set(n, type, &count);
    if (count == 0)
        add_soa(s, DNS_AUTHORITY, true);
    else if (!add_set(s, DNS_ANSWER, s->name, n, type))
        dns_writer_truncated(&s->w);
    else
        (void)add_targets(s, n, type);
    return true;
}

static const struct dns_zone *zone_of(const struct dns_zones *zones, struct bytes name, uint16_t type)
{
    const struct dns_zone *zone = dns_zones_find(zones, name);
    if (zone && type == DNS_DS && name.len > 1 && bytes_eq(name, dns_node_name(zone->apex))) {
        const struct dns_zone *parent = dns_zones_find(zones, dns_name_parent(name));
        zone = parent ? parent : zone;
    }
    return zone && dns_zones_fresh(zones, zone) ? zone : NULL;
}

static bool is_among(struct bytes name, const struct bytes *names, unsigned count)
{
    while (count > 0 && !dns_name_equal(name, names[count - 1]))
        count--;
    return count > 0;
}

/* The DNAME records that an answer contains, and the names that were synthesised from them. */
struct redirections {
    unsigned count;
    const struct dns_node *owners[HOPS_MAX];
    uint8_t names[HOPS_MAX][DNS_NAME_MAX];
};

enum redirection { REDIRECTION_FOLLOW, REDIRECTION_DONE, REDIRECTION_TOO_LONG };

/* Adds the DNAME of `owner` and the CNAME that it implies for the current name (RFC 6672, 3.2). */
static enum redirection redirect(struct search *s, struct redirections *made, const struct dns_node *owner)
{
    uint32_t count;
    const struct dns_record *dname = *dns_node_set(owner, DNS_DNAME, &count);
    bool repeated = false;
    for (unsigned i = 0; i < made->count; i++)
        repeated |= made->owners[i] == owner;
    if (!repeated && !add_set(s, DNS_ANSWER, dns_node_name(owner), owner, DNS_DNAME)) {
        dns_writer_truncated(&s->w);
        return REDIRECTION_DONE;
    }
    size_t prefix = s->name.len - owner->len;
    if (prefix + dname->len > DNS_NAME_MAX)
        return REDIRECTION_TOO_LONG;
    uint8_t *name = made->names[made->count];
    made->owners[made->count++] = owner;
    memcpy(name, s->name.data, prefix);
    memcpy(name + prefix, dname->data, dname->len);
    struct bytes target = bytes_of(name, prefix + dname->len);
    if (!dns_writer_add(&s->w, DNS_ANSWER, s->name, DNS_CNAME, dname->served_ttl, target)) {
        dns_writer_truncated(&s->w);
        return REDIRECTION_DONE;
    }
    s->name = target;
    return s->q->type == DNS_CNAME || s->q->type == DNS_ANY ? REDIRECTION_DONE : REDIRECTION_FOLLOW;
}

/* From the question's name, along its aliases, as far as they stay in zones of ours. */
static unsigned resolve(struct search *s)
{
    uint8_t lower[DNS_NAME_MAX];
    struct bytes been[HOPS_MAX];
    struct redirections made;
    made.count = 0; /* Clearing the names would slow down every query. */
    for (unsigned hop = 0; hop < HOPS_MAX && !is_among(s->name, been, hop); hop++) {
        been[hop] = s->name;
        struct bytes name = bytes_of(lower, s->name.len);
        memcpy(lower, s->name.data, s->name.len);
        dns_name_lower(lower, s->name.len);
        if (hop > 0 && (s->zone = zone_of(s->zones, name, s->q->type)) == NULL)
            break;
        struct place p = find(s->zone, name, s->q->type);
        if (hop == 0 && !p.cut)
            dns_writer_authoritative(&s->w);
        if (p.cut) {
            refer(s, p.cut);
            break;
        }
        if (p.dname) {
            enum redirection outcome = redirect(s, &made, p.dname);
            if (outcome == REDIRECTION_FOLLOW)
                continue;
            return outcome == REDIRECTION_TOO_LONG ? DNS_YXDOMAIN : DNS_NOERROR;
        }
        if (!p.node) {
            add_soa(s, DNS_AUTHORITY, true);
            return DNS_NXDOMAIN;
        }
        if (answer_from(s, p.node))
            break;
    }
    return DNS_NOERROR;
}

static unsigned answer(struct search *s)
{
    const struct dns_question *q = s->q;
    if (dns_is_cookie_query(q))
        return DNS_NOERROR;
    if (q->class != DNS_CLASS_IN && q->class != DNS_CLASS_ANY)
        return DNS_REFUSED;
    if (!dns_zones_find(s->zones, dns_question_name(q)))
        return s->zones->complete ? DNS_REFUSED : DNS_SERVFAIL;
    if (q->type >= DNS_TYPE_META && q->type < DNS_ANY)
        return DNS_REFUSED;
    s->name = dns_question_name(q);
    s->zone = zone_of(s->zones, s->name, q->type);
    return s->zone ? resolve(s) : DNS_SERVFAIL;
}

size_t dns_answer(const struct dns_zones *zones, struct bytes in, const struct dns_question *q, uint8_t *out)
{
    struct search s = {.zones = zones, .q = q};
    dns_writer_begin(&s.w, in, q, out);
    unsigned rcode = q->rcode ? q->rcode : q->opcode == DNS_OP_QUERY ? answer(&s) : DNS_NOERROR;
    if (s.has_soa && !zones->complete) {
        /* Changes that have not been loaded yet may add the name, and they raise the serial. */
        dns_writer_begin(&s.w, in, q, out);
        rcode = DNS_SERVFAIL;
    }
    return dns_writer_end(&s.w, q, rcode);
}

size_t dns_answer_by_tcp(struct bytes in, const struct dns_question *q, uint8_t *out)
{
    struct dns_writer w;
    dns_writer_begin(&w, in, q, out);
    dns_writer_truncated(&w);
    return dns_writer_end(&w, q, DNS_NOERROR);
}
