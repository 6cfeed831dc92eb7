/* Parts of a zone, put together in every order: what was changed on both sides of a cut is there, whoever hears of it
 * first. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "kv_error.h"
#include "unit/dns/dns_shortcuts.h"
#include "unit/dns/dns_support.h"
#include "unit/seeds.h"

#define BASE                                \
    "$TTL 60\n"                             \
    "@ SOA ns root 100 7200 600 86400 60\n" \
    "@ NS ns\n"                             \
    "ns A 10.0.0.1\n"
#define PARTS_MAX 64u

static void put(struct dns_zones *zones, const struct buf *part)
{
    struct dns_zone *zone;
    bool news;
    assert_int_equal(dns_zones_apply(zones, buf_bytes(part), &zone, &news), KV_OK);
}

static uint32_t serial(const struct dns_zones *zones)
{
    return dns_zone_serial(dns_zones_find(zones, bytes_of("\3lab", 5)));
}

static void both_sides_of_a_cut_are_kept(void **state)
{
    struct dns_zones left = {0}, right = {0};
    struct buf a = {0}, b = {0};
    zone_add(&left, "lab", BASE, 1);
    zone_add(&right, "lab", BASE, 1);
    zone_change(&left, "lab", 2, "+www 60 A 10.0.0.2\n", &a);
    zone_change(&right, "lab", 3, "+www 60 A 10.0.0.3\n", &b);
    assert_int_equal(serial(&left), 101);
    put(&left, &b);
    put(&right, &a);
    put(&right, &a); /* told twice */
    for (int i = 0; i < 2; i++) {
        asks(i ? &right : &left,
             "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN A 10.0.0.2\nan www.lab. 60 IN A 10.0.0.3\n");
        assert_int_equal(serial(i ? &right : &left), 102);
    }
    /* A removal takes what it saw: the same address, added meanwhile elsewhere, stays. */
    zone_change(&left, "lab", 4, "-www A 10.0.0.2\n", &a);
    zone_change(&right, "lab", 5, "+www 60 A 10.0.0.2\n", &b);
    asks(&left, "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN A 10.0.0.3\n");
    put(&left, &b);
    put(&right, &a);
    asks(&left, "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN A 10.0.0.2\nan www.lab. 60 IN A 10.0.0.3\n");
    asks(&right, "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN A 10.0.0.2\nan www.lab. 60 IN A 10.0.0.3\n");
    dns_zones_deinit(&left);
    dns_zones_deinit(&right);
    buf_deinit(&a);
    buf_deinit(&b);
}

static void of_one_of_a_kind_the_newest_wins(void **state)
{
    struct dns_zones left = {0}, right = {0};
    struct buf a = {0}, b = {0};
    zone_add(&left, "lab", BASE, 1);
    zone_add(&right, "lab", BASE, 1);
    zone_change(&left, "lab", 9, "+www 60 CNAME left.example.\n+x 60 A 10.0.0.9\n", &a);
    zone_change(&right, "lab", 8, "+www 60 CNAME right.example.\n+x 60 CNAME ns\n", &b);
    put(&left, &b);
    put(&right, &a);
    for (int i = 0; i < 2; i++)
        asks(i ? &right : &left, "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN CNAME left.example.\n"
                                 "? x.lab A\n= NOERROR aa\nan x.lab. 60 IN A 10.0.0.9\n");
    /* Without the newer one the older is back. */
    zone_change(&left, "lab", 10, "-x 60 A 10.0.0.9\n", &a);
    asks(&left, "? x.lab A\n= NOERROR aa\nan x.lab. 60 IN CNAME ns.lab.\nan ns.lab. 60 IN A 10.0.0.1\n");
    dns_zones_deinit(&left);
    dns_zones_deinit(&right);
    buf_deinit(&a);
    buf_deinit(&b);
}

static void names_go_with_their_last_record(void **state)
{
    struct dns_zones zones = {0};
    struct buf part = {0};
    zone_add(&zones, "lab", BASE, 1);
    zone_change(&zones, "lab", 2, "+a.b.c 60 A 10.0.0.2\n+b.c 60 A 10.0.0.3\n", &part);
    zone_change(&zones, "lab", 3, "-a.b.c A 10.0.0.2\n-b.c A 10.0.0.3\n", &part);
    asks(&zones, "? c.lab A\n= NXDOMAIN aa\nns lab. 60 IN SOA ns.lab. root.lab. 102 7200 600 86400 60\n");
    assert_int_equal(dns_zones_find(&zones, bytes_of("\3lab", 5))->node_count, 2);
    /* Without its SOA record a zone is none. */
    zone_change(&zones, "lab", 4, "-@ SOA ns root 100 7200 600 86400 60\n", &part);
    asks(&zones, "? ns.lab A\n= REFUSED\n");
    dns_zones_deinit(&zones);
    buf_deinit(&part);
}

/* Whoever hears of its end first, and of the lease again later, as when one of its renewals was on its way. */
static void a_lease_ends_for_good(void **state)
{
    struct dns_zones left = {0}, right = {0};
    struct buf lease = {0}, end = {0}, sum = {0};
    struct dns_tag tag = {5, 7};
    struct dns_draft draft = {.lease = true};
    struct bytes lab = bytes_of("\3lab", 5);
    struct dns_part_record r = {
        .owner = bytes_of("\3www\3lab", 9), .ttl = 60, .type = DNS_A, .data = bytes_of("\12\0\0\2", 4)};
    zone_add(&left, "lab", BASE, 1);
    zone_add(&right, "lab", BASE, 1);
    assert_int_equal(dns_draft_add(&draft, &r), KV_OK);
    assert_int_equal(dns_draft_tag(&draft, tag), KV_OK);
    assert_int_equal(dns_draft_write(&draft, lab, &lease), KV_OK);
    dns_draft_deinit(&draft);
    put(&left, &lease);
    asks(&left, "? www.lab A\n= NOERROR aa\nan www.lab. 60 IN A 10.0.0.2\n");

    /* A sum is without it, so it still can end. */
    assert_int_equal(dns_zone_sum(dns_zones_find(&left, lab), NULL, &sum), KV_OK);
    put(&right, &sum);
    asks(&right, "? www.lab A\n= NXDOMAIN aa\nns lab. 60 IN SOA ns.lab. root.lab. 100 7200 600 86400 60\n");

    assert_int_equal(dns_part_end(lab, tag, &end), KV_OK);
    put(&left, &end);
    put(&right, &end);
    put(&right, &lease);
    for (int i = 0; i < 2; i++) {
        struct dns_zones *zones = i ? &right : &left;
        asks(zones,
             "? www.lab A\n= NXDOMAIN aa\nns lab. 60 IN SOA ns.lab. root.lab. 102 7200 600 86400 60\n");
        assert_int_equal(serial(zones), 102);
    }
    dns_zones_deinit(&left);
    dns_zones_deinit(&right);
    buf_deinit(&lease);
    buf_deinit(&end);
    buf_deinit(&sum);
}

/* ---- many records under one name ---- */

#define MANY 20000u

static const struct dns_tag MANY_TAG = {2, 2};

static void draft_finish(struct dns_draft *draft, struct dns_tag tag, struct buf *part)
{
    assert_int_equal(dns_draft_tag(draft, tag), KV_OK);
    assert_int_equal(dns_draft_write(draft, bytes_of("\3lab", 5), part), KV_OK);
    dns_draft_deinit(draft);
}

/* Record i has the address i. */
static void write_many(struct bytes owner, struct buf *part)
{
    struct dns_draft draft = {0};
    uint8_t address[4];
    for (uint32_t i = 0; i < MANY; i++) {
        be32_put(address, i);
        struct dns_part_record r = {.owner = owner, .place = i, .type = DNS_A, .data = bytes_of(address, 4)};
        assert_int_equal(dns_draft_add(&draft, &r), KV_OK);
    }
    draft_finish(&draft, MANY_TAG, part);
}

static void write_odd_removals(struct bytes owner, uint64_t time_ms, struct buf *part)
{
    struct dns_draft draft = {0};
    for (uint32_t i = 1; i < MANY; i += 2)
        assert_int_equal(dns_draft_remove(&draft, &(struct dns_removed){MANY_TAG, i, owner}), KV_OK);
    draft_finish(&draft, (struct dns_tag){time_ms, 1}, part);
}

static void many_removals_apply_before_or_after_their_records(void **state)
{
    struct bytes owner = bytes_of("\3www\3lab", 9);
    struct buf parts[3] = {{0}};
    write_many(owner, &parts[0]);
    write_odd_removals(owner, 3, &parts[1]);
    write_odd_removals(owner, 4, &parts[2]);
    for (int first = 0; first < 3; first++) {
        struct dns_zones zones = {0};
        zone_add(&zones, "lab", BASE, 1);
        for (int i = 0; i < 3; i++)
            put(&zones, &parts[(first + i) % 3]);
        const struct dns_zone *zone = dns_zones_find(&zones, owner);
        const struct dns_node *n = dns_zone_find(zone, owner);
        assert_int_equal(n->count, MANY / 2);
        for (uint32_t i = 0; i < MANY; i++) {
            uint8_t address[4];
            be32_put(address, i);
            assert_int_equal(dns_node_find(n, DNS_A, bytes_of(address, 4)) != NULL, i % 2 == 0);
        }
        assert_true(zone->early.len < parts[1].len); /* A removal that arrives twice is kept once. */
        dns_zones_deinit(&zones);
    }
    for (int i = 0; i < 3; i++)
        buf_deinit(&parts[i]);
}

/* ---- any order ---- */

/* What a zone serves, with nothing that depends on the order in which it came: a sum of hashes would do, but this is what
 * a secondary would get. */
struct served {
    struct buf lines[PARTS_MAX * 4];
    size_t count;
};

static void note(const struct dns_node *n, void *arg)
{
    struct served *s = arg;
    for (uint32_t i = 0; i < n->served; i++) {
        struct buf *line = &s->lines[s->count++];
        const struct dns_record *r = n->records[i];
        assert_int_equal(buf_append(line, dns_node_name(n)), KV_OK);
        assert_int_equal(buf_append_be32(line, r->type), KV_OK);
        assert_int_equal(buf_append_be32(line, r->served_ttl), KV_OK);
        assert_int_equal(buf_append(line, dns_record_data(r)), KV_OK);
    }
}

static int by_bytes(const void *a, const void *b)
{
    return bytes_cmp(buf_bytes(a), buf_bytes(b));
}

static struct buf all_served(const struct dns_zones *zones)
{
    static struct served s;
    struct buf all = {0};
    dns_zone_each(dns_zones_find(zones, bytes_of("\3lab", 5)), note, &s);
    qsort(s.lines, s.count, sizeof *s.lines, by_bytes);
    for (size_t i = 0; i < s.count; i++) {
        assert_int_equal(buf_append(&all, buf_bytes(&s.lines[i])), KV_OK);
        buf_deinit(&s.lines[i]);
    }
    s.count = 0;
    return all;
}

static uint64_t draw(uint64_t *random, uint64_t below)
{
    *random = *random * UINT64_C(6364136223846793005) + 1442695040888963407u;
    return (*random >> 33) % below;
}

/* Three servers write, sum up, and hear of some of what the others did; in the end each hears of all. */
static void run_one(uint64_t random)
{
    struct dns_zones at[3], late = {0};
    struct buf parts[PARTS_MAX] = {{0}};
    size_t count = 0;
    memset(at, 0, sizeof at);
    for (int i = 0; i < 3; i++)
        zone_add(&at[i], "lab", BASE, 1);
    for (uint64_t step = 2; count < PARTS_MAX - 3; step++) {
        struct dns_zones *here = &at[draw(&random, 3)];
        char line[80];
        int name = (int)draw(&random, 4), address = (int)draw(&random, 3);
        uint64_t what = draw(&random, 8);
        if (what < 3) {
            (void)snprintf(line, sizeof line, "+n%d %d A 10.0.0.%d", name, 60 + (int)draw(&random, 3),
                           address);
            zone_change(here, "lab", step, line, &parts[count++]);
        } else if (what == 3) {
            (void)snprintf(line, sizeof line, "+n%d 60 CNAME n%d", name, address);
            zone_change(here, "lab", step, line, &parts[count++]);
        } else if (what < 6) {
            (void)snprintf(line, sizeof line, what == 4 ? "-n%d A 10.0.0.%d" : "-n%d CNAME n%d", name,
                           address);
            zone_change(here, "lab", step, line, &parts[count++]);
        } else if (what == 6) {
            const struct dns_zone *zone = dns_zones_find(here, bytes_of("\3lab", 5));
            assert_int_equal(dns_zone_sum(zone, NULL, &parts[count++]), KV_OK);
        } else if (count) {
            put(here, &parts[draw(&random, count)]);
        }
    }
    struct buf first = {0};
    for (int i = 0; i < 3; i++) {
        for (size_t n = 0, from = draw(&random, count); n < count; n++)
            put(&at[i], &parts[(from + n * 7) % count]);
        for (size_t n = 0; n < count; n++)
            put(&at[i], &parts[n]);
        struct buf all = all_served(&at[i]);
        if (i == 0) {
            first = all;
            continue;
        }
        assert_true(bytes_eq(buf_bytes(&first), buf_bytes(&all)));
        assert_int_equal(serial(&at[0]), serial(&at[i]));
        buf_deinit(&all);
    }
    /* A sum alone says it all. */
    struct buf sum = {0};
    assert_int_equal(dns_zone_sum(dns_zones_find(&at[1], bytes_of("\3lab", 5)), NULL, &sum), KV_OK);
    put(&late, &sum);
    struct buf all = all_served(&late);
    assert_true(bytes_eq(buf_bytes(&first), buf_bytes(&all)));
    assert_int_equal(serial(&at[0]), serial(&late));
    buf_deinit(&all);
    buf_deinit(&sum);
    buf_deinit(&first);
    for (size_t i = 0; i < count; i++)
        buf_deinit(&parts[i]);
    for (int i = 0; i < 3; i++)
        dns_zones_deinit(&at[i]);
    dns_zones_deinit(&late);
}

static void any_order_gives_the_same_zone(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++)
        run_one(seed);
}

static void what_is_no_part_is_refused(void **state)
{
    struct dns_zones zones = {0};
    struct dns_zone *zone;
    struct buf part = {0};
    bool news;
    zone_add(&zones, "lab", BASE, 1);
    zone_change(&zones, "lab", 2, "+www 60 MX 10 ns\n-ns A 10.0.0.1\n", &part);
    for (size_t len = 0; len < part.len; len++)
        assert_int_equal(dns_zones_apply(&zones, bytes_of(part.data, len), &zone, &news), KV_E_MALFORMED);
    dns_zones_deinit(&zones);
    buf_deinit(&part);
}

int main(int argc, char **argv)
{
    take_seeds(argc, argv, 100);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(both_sides_of_a_cut_are_kept),
        cmocka_unit_test(of_one_of_a_kind_the_newest_wins),
        cmocka_unit_test(names_go_with_their_last_record),
        cmocka_unit_test(a_lease_ends_for_good),
        cmocka_unit_test(many_removals_apply_before_or_after_their_records),
        cmocka_unit_test(what_is_no_part_is_refused),
        cmocka_unit_test_teardown(any_order_gives_the_same_zone, tell_seed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
