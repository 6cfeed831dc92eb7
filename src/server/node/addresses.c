/* Where members may be found. A member is identified by its store; its address may change at any restart,
 * also for all members at once.
 *
 * Addresses that membership learned are kept on disk, so that members that have moved one by one find each
 * other after all were stopped. A member that does not answer is looked for, one after the other, where
 * membership has it, where it was last, where the ring has it, where --initial names it, and at all of
 * --join. The address then belongs to the member that answers there (peers.c), which in turn has learned this
 * node's. */
#include "server/node/internal.h"

#include <stdlib.h>

#define ADDRESSES_VERSION   1u
#define LEARNED_FIXED_BYTES 15u              /* member, generation, port, length of the host */
#define WRITE_LATER_US      UINT64_C(100000) /* members that come together are written down together */
#define ALONE_FIRST_US \
    UINT64_C(2000000) /* after the start: nodes that start together find each other sooner */
#define ALONE_AGAIN_US UINT64_C(60000000)

enum { AS_BELIEVED, AS_LEARNED, AS_IN_RING, AS_TOLD, AT_ANY }; /* and what follows: all of --join */

/* ---- what was learned, in order of member ---- */

static uint32_t place_of(const struct addresses *a, uint32_t member)
{
    uint32_t at = 0;
    while (at < a->count && a->items[at].member < member)
        at++;
    return at;
}

static struct learned *find(const struct addresses *a, uint32_t member)
{
    uint32_t at = place_of(a, member);
    return at < a->count && a->items[at].member == member ? &a->items[at] : NULL;
}

/* NULL: no memory, and then it is not remembered. */
static struct learned *add(struct addresses *a, uint32_t member)
{
    if (a->count == a->cap) {
        uint32_t cap = a->cap ? 2 * a->cap : 8;
        struct learned *items = realloc(a->items, cap * sizeof *items);
        if (!items)
            return NULL;
        a->items = items;
        a->cap = cap;
    }
    uint32_t at = place_of(a, member);
    memmove(&a->items[at + 1], &a->items[at], (a->count++ - at) * sizeof a->items[0]);
    a->items[at] = (struct learned){.member = member};
    return &a->items[at];
}

/* An address that is the ring's need not be recorded. */
void addresses_learned(struct node *n, uint32_t member, const struct member_view *view)
{
    const struct member *m = n->ring ? ring_value_find(&n->ring->value, member) : NULL;
    struct learned *it = find(&n->addresses, member);
    if (!m || !view->generation || !addr_ok(&view->addr) || addr_is_any(&view->addr) ||
        (it ? view->generation < it->generation : addr_eq(&view->addr, &m->addr)))
        return;
    if (!it)
        it = add(&n->addresses, member);
    if (!it)
        return;
    it->generation = view->generation;
    if (addr_eq(&it->addr, &view->addr))
        return;
    it->addr = view->addr;
    if (n->addresses.due_us == UINT64_MAX)
        n->addresses.due_us = n->now.mono_us + WRITE_LATER_US;
}

void addresses_ring_changed(struct node *n)
{
    struct addresses *a = &n->addresses;
    uint32_t kept = 0;
    for (uint32_t i = 0; i < a->count; i++)
        if (ring_value_find(&n->ring->value, a->items[i].member))
            a->items[kept++] = a->items[i];
    a->count = kept;
}

const struct addr *addresses_of(const struct node *n, const struct member *m)
{
    const struct learned *it = find(&n->addresses, m->id);
    return it ? &it->addr : &m->addr;
}

uint32_t node_others(const struct node *n, struct addr out[MEMBERS_MAX])
{
    uint32_t count = 0;
    for (uint32_t i = 0; n->ring && i < n->ring->value.member_count; i++) {
        const struct member *m = &n->ring->value.members[i];
        const struct addr *addr = addresses_of(n, m);
        MUTANT(rejoin_at_old_addresses, addr = &m->addr);
        if (m->store_id != n->store_id && addr->port)
            out[count++] = *addr;
    }
    return count;
}

/* A host name stays: what it means is looked up. */
static bool is_name(const struct addr *a)
{
    return !strchr(a->host, ':') && strspn(a->host, "0123456789.") != strlen(a->host);
}

void addresses_renew(const struct node *n, struct ring_value *next)
{
    for (uint32_t i = 0; i < next->member_count; i++) {
        struct member *m = &next->members[i];
        if (!is_name(&m->addr))
            m->addr = m->id == n->self ? n->addr : *addresses_of(n, m);
    }
}

/* ---- where else ---- */

static const struct addr *told(const struct node *n, const struct member *m)
{
    if (n->join.hub_addr.port && m->id == n->ring->value.hub)
        return &n->join.hub_addr;
    for (uint32_t i = 0; i < n->addresses.founder_count; i++)
        if (strcmp(n->addresses.founders[i].name, m->name) == 0)
            return &n->addresses.founders[i].addr;
    return strcmp(n->form.caller.name, m->name) == 0 ? &n->form.caller.addr : NULL;
}

/* NULL: there is none of that kind. */
static const struct addr *candidate(const struct node *n, const struct member *m, uint32_t place,
                                    struct member_view *view)
{
    const struct learned *it;
    switch (place) {
    case AS_BELIEVED: return roster_lookup(&n->members, m->id, view) == KV_OK ? &view->addr : NULL;
    case AS_LEARNED: it = find(&n->addresses, m->id); return it ? &it->addr : NULL;
    case AS_IN_RING: return &m->addr;
    case AS_TOLD: return told(n, m);
    default: return &n->join.addrs[place - AT_ANY];
    }
}

/* This node, or a member that is connected. A host name that has led to one may stand for others, too. */
static bool is_taken(const struct node *n, const struct addr *addr)
{
    if (addr_eq(addr, &n->addr))
        return true;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].up && addr_eq(peers_where(&n->peers.items[i]), addr))
            return true;
    return false;
}

bool addresses_next(const struct node *n, const struct peer *p, uint32_t *place, struct addr *out)
{
    const struct member *m = n->ring ? ring_value_find(&n->ring->value, p->id) : NULL;
    uint32_t count = AT_ANY + n->join.count;
    for (uint32_t i = 1; m && i <= count; i++) {
        struct member_view view;
        uint32_t next = (*place + i) % count;
        const struct addr *addr = candidate(n, m, next, &view);
        if (!addr || !addr->port || addr_is_any(addr) || addr_eq(addr, &p->addr) || is_taken(n, addr))
            continue;
        *place = next;
        *out = *addr;
        return true;
    }
    return false;
}

/* ---- on disk: version | {member, generation, port, length, host}..., big-endian ---- */

static void write_all(struct node *n)
{
    struct addresses *a = &n->addresses;
    size_t len = 1;
    for (uint32_t i = 0; i < a->count; i++)
        len += LEARNED_FIXED_BYTES + strlen(a->items[i].addr.host);
    uint8_t *data = arena_alloc(&n->out->arena, len), *p = data;
    a->due_us = UINT64_MAX;
    if (!data)
        return;
    *p++ = ADDRESSES_VERSION;
    for (uint32_t i = 0; i < a->count; i++) {
        const struct learned *it = &a->items[i];
        size_t host = strlen(it->addr.host);
        be32_put(p, it->member);
        be64_put(p + 4, it->generation);
        p[12] = (uint8_t)(it->addr.port >> 8);
        p[13] = (uint8_t)it->addr.port;
        p[14] = (uint8_t)host;
        memcpy(p + LEARNED_FIXED_BYTES, it->addr.host, host);
        p += LEARNED_FIXED_BYTES + host;
    }
    node_write_meta(n, OP_ADDRESSES, META_ADDRESSES, bytes_of(data, len));
}

void addresses_written(struct node *n, int status)
{
    if (status != KV_OK)
        n->addresses.due_us = n->now.mono_us + META_RETRY_US;
}

static int take(struct bytes *in, struct learned *out)
{
    struct bytes fixed, host;
    if (bytes_take(in, LEARNED_FIXED_BYTES, &fixed) != KV_OK ||
        bytes_take(in, fixed.data[14], &host) != KV_OK || host.len > HOST_MAX_BYTES)
        return KV_E_CORRUPT;
    *out = (struct learned){.member = be32_get(fixed.data), .generation = be64_get(fixed.data + 4)};
    out->addr.port = (uint16_t)(fixed.data[12] << 8 | fixed.data[13]);
    memcpy(out->addr.host, host.data, host.len);
    return addr_ok(&out->addr) ? KV_OK : KV_E_CORRUPT;
}

static int restore(struct addresses *a, struct bytes in)
{
    uint8_t version;
    if (in.len == 0)
        return KV_OK;
    if (bytes_take_byte(&in, &version) != KV_OK || version != ADDRESSES_VERSION)
        return KV_E_CORRUPT;
    while (in.len) {
        struct learned one;
        int rc = take(&in, &one);
        struct learned *it = rc == KV_OK ? add(a, one.member) : NULL;
        if (!it)
            return rc == KV_OK ? KV_E_NO_MEMORY : rc;
        *it = one;
    }
    return KV_OK;
}

int addresses_init(struct node *n, const struct node_config *config)
{
    struct addresses *a = &n->addresses;
    size_t bytes = config->founder_count * sizeof *a->founders;
    if (bytes && config->founder_count <= MEMBERS_MAX) {
        a->founders = malloc(bytes);
        if (!a->founders)
            return KV_E_NO_MEMORY;
        memcpy(a->founders, config->founders, bytes);
        a->founder_count = config->founder_count;
    }
    return restore(a, config->addresses);
}

/* A node that was started where no other is says so in its log, and not in a request's failure. */
static void say_if_alone(struct node *n)
{
    char text[ADDR_TEXT_MAX];
    n->addresses.alone_us = UINT64_MAX;
    for (uint32_t i = 0; i < n->peers.count; i++)
        if (n->peers.items[i].connected)
            return;
    if (n->peers.count == 0 || n->stopping)
        return;
    n->addresses.alone_us = n->now.mono_us + ALONE_AGAIN_US;
    const struct member *self = n->ring ? ring_value_find_store(&n->ring->value, n->store_id) : NULL;
    if (self && ring_value_expelled(self)) {
        outbox_log(
            n->out, LOG_WARN,
            "event=excluded text=\"the other nodes refuse this node until the current ring change ends\"");
        return;
    }
    outbox_log(n->out, LOG_WARN,
               "event=alone tried=%u first=%s text=\"no other node answers; if their addresses have changed, "
               "give one of the new addresses with --join\"",
               n->peers.count, addr_format(&n->peers.items[0].addr, text));
}

void addresses_start(struct node *n)
{
    n->addresses.alone_us = n->now.mono_us + ALONE_FIRST_US;
}

void addresses_tick(struct node *n)
{
    if (n->addresses.alone_us <= n->now.mono_us)
        say_if_alone(n);
    if (n->addresses.due_us <= n->now.mono_us)
        write_all(n);
}

uint64_t addresses_deadline_us(const struct node *n)
{
    return n->addresses.due_us < n->addresses.alone_us ? n->addresses.due_us : n->addresses.alone_us;
}

void addresses_deinit(struct node *n)
{
    free(n->addresses.items);
    free(n->addresses.founders);
}
