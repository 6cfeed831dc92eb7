/* The clients of the model cluster (dns_model.h): they change the zone, renew leases, and read the stored keys. */
#ifndef UNIT_DNS_WRITERS_H
#define UNIT_DNS_WRITERS_H

#include "dns/zone/base.h"
#include "unit/dns/dns_model.h"
#include "unit/dns/dns_shortcuts.h"

#define LEASE_S 30u

/* Stores a change that was drafted against the zone of `s`, which may be far behind. The writer's clock may be wrong. */
static struct key *store(struct server *s, struct dns_draft *draft)
{
    struct buf key = {0}, value = {0};
    uint64_t clock_ms = mishap(10) ? draw(4 * world.now_ms) + 1 : world.now_ms;
    struct dns_tag tag = {clock_ms, prng_u64(&world.random)};
    if (s)
        tag = dns_zone_next_tag(zone_of(s), tag.time_ms, tag.origin);
    OK(dns_draft_tag(draft, tag));
    OK(dns_draft_write(draft, LAB, &value));
    OK(dns_part_key(LAB, tag, &key));
    struct key *k = put(buf_bytes(&key), buf_bytes(&value), next_version());
    if (draft->lease)
        last_row(k)->expires_ms = world.now_ms + LEASE_S * UINT64_C(1000);
    while (world.named_count > 0) {
        uint64_t *settled_ms = &world.settled_ms[world.named[--world.named_count]],
                 visible_ms = newest_row(k, true)->visible_ms;
        *settled_ms = visible_ms > *settled_ms ? visible_ms : *settled_ms;
    }
    if (s)
        dns_mirror_withdraw(s->mirror, buf_bytes(&value));
    if (s && !draft->lease && (!world.stormy || draw(2)))
        dns_mirror_stored(s->mirror, buf_bytes(&value));
    dns_draft_deinit(draft);
    buf_deinit(&key);
    buf_deinit(&value);
    return k;
}

static void draft_add(struct dns_draft *draft, uint32_t id)
{
    uint8_t owner[DNS_NAME_MAX];
    struct dns_part_record r = {.owner = owner_of(id, owner),
                                .place = draft->record_count,
                                .ttl = 5,
                                .type = DNS_A,
                                .data = bytes_of("\12\0\0\1", 4)};
    OK(dns_draft_add(draft, &r));
    world.named[world.named_count++] = id;
}

static void draft_remove(struct dns_draft *draft, const struct dns_zone *z, uint32_t id)
{
    const struct dns_node *n = find(z, id);
    for (uint32_t i = 0; n && i < n->count; i++)
        OK(dns_draft_remove(draft, &(struct dns_removed){z->updates[n->records[i]->update],
                                                         n->records[i]->place, dns_node_name(n)}));
    world.named[world.named_count++] = id;
    if (n && world.fates[id] == ADDED)
        world.fates[id] = REMOVED;
}

static struct key *add(struct server *s, bool lease)
{
    struct dns_draft draft = {.lease = lease};
    assert_true(world.record_count < RECORDS_MAX);
    world.fates[world.record_count] = lease ? LEASED : ADDED;
    draft_add(&draft, world.record_count++);
    return store(s, &draft);
}

static void expire(const struct key *lease)
{
    struct dns_part part;
    const struct row *row = newest_row(lease, true);
    if (!row->deleted && dns_part_read(buf_bytes(&row->value), &part) == KV_OK && part.lease)
        write_row(buf_bytes(&lease->name), NULL, next_version(), 0);
}

static void renew(const struct key *lease)
{
    const struct row *first = lease->rows.items[0];
    struct key *k = put(buf_bytes(&lease->name), buf_bytes(&first->value), next_version());
    last_row(k)->expires_ms = world.now_ms + LEASE_S * UINT64_C(1000);
}

/* Writes the heartbeat key, as kvcli does before it puts a lease. */
static void announce(const struct key *lease, uint32_t seconds)
{
    struct bytes value = buf_bytes(&((const struct row *)lease->rows.items[0])->value);
    struct buf key = {0};
    struct dns_part part;
    struct dns_part_record r = {0};
    OK(dns_part_read(value, &part));
    assert_int_equal(dns_part_next(&part, &part.records, &r), 1);
    OK(dns_heartbeat_key(r.owner, r.type, r.data, &key));
    last_row(put(buf_bytes(&key), value, next_version()))->expires_ms =
        world.now_ms + seconds * UINT64_C(1000);
    buf_deinit(&key);
}

static struct key *beat(struct key *lease, uint32_t seconds)
{
    announce(lease, seconds);
    renew(lease);
    last_row(lease)->expires_ms = world.now_ms + seconds * UINT64_C(1000);
    return lease;
}

static void change(struct server *s)
{
    struct dns_draft draft = {0};
    uint64_t what = draw(10);
    if (what < 3) {
        add(s, false);
    } else if (what == 3) {
        push(&world.leases, add(s, true));
    } else if (what == 4 && world.leases.count > 0) {
        expire(take(&world.leases, draw(world.leases.count)));
    } else if (what == 5 && world.leases.count > 0) {
        struct key *lease = world.leases.items[draw(world.leases.count)];
        if (draw(2))
            announce(lease, LEASE_S);
        renew(lease);
    } else {
        for (int i = 0; i < 4 && world.record_count > 0; i++)
            draft_remove(&draft, zone_of(s), (uint32_t)draw(world.record_count));
        store(s, &draft);
    }
}

static void add_and_compact(struct server *s)
{
    for (int i = 0; i < 50; i++)
        add(s, false);
    pass(20);
}

static void remove_all_and_forget(struct server *s)
{
    for (uint32_t id = 0; id < world.record_count; id++) {
        struct dns_draft draft = {0};
        draft_remove(&draft, zone_of(s), id);
        store(s, &draft);
    }
    pass(90);
    assert_true(zone_of(s)->base.forgotten >= world.record_count);
}

static void read_base(uint64_t id, void *key, void *zone)
{
    const struct key *k = key;
    const struct row *row = newest_row(k, true);
    struct dns_base base;
    (void)id;
    if (row->deleted || dns_key_parse(buf_bytes(&k->name)).kind != DNS_KEY_BASE)
        return;
    OK(dns_base_read(buf_bytes(&row->value), &base));
    OK(dns_base_apply(zone, &base));
}

static void read_part(uint64_t id, void *key, void *zone)
{
    const struct key *k = key;
    const struct row *row = newest_row(k, true);
    struct dns_part part;
    bool news;
    (void)id;
    if (row->deleted || dns_key_parse(buf_bytes(&k->name)).kind != DNS_KEY_PART)
        return;
    OK(dns_part_read(buf_bytes(&row->value), &part));
    OK(dns_zone_apply(zone, &part, &news));
}

/* Builds the zone from the stored keys, without a mirror. */
static struct dns_zone *read_stored_zone(void)
{
    struct dns_zone *zone = dns_zone_create(LAB);
    assert_non_null(zone);
    map_each(&world.keys, read_base, zone);
    map_each(&world.keys, read_part, zone);
    return zone;
}

static void assert_has_acknowledged_changes(const struct dns_zone *z)
{
    assert_non_null(z);
    for (uint32_t id = 0; id < world.record_count; id++)
        if (world.fates[id] != LEASED && (find(z, id) != NULL) != (world.fates[id] == ADDED))
            fail_msg("record %u is %s", id, world.fates[id] == ADDED ? "lost" : "still served");
}

#endif
