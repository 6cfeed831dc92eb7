/* Writers change a zone in the model cluster (dns_model.h), while its servers compact the zone and end its leases. */
#include "unit/dns/dns_writers.h"

/* ---- runs ---- */

static void begin(uint64_t random, uint32_t server_count, uint32_t serial)
{
    uint8_t soa[2 + DNS_SOA_NUMBERS] = {0};
    struct dns_draft draft = {0};
    world = (struct world){.server_count = server_count, .now_ms = 1000000, .checks_content = true};
    prng_init(&world.random, random);
    be32_put(soa + 2, serial);
    OK(dns_draft_add(
        &draft, &(struct dns_part_record){.owner = LAB, .type = DNS_SOA, .data = bytes_of(soa, sizeof soa)}));
    store(NULL, &draft);
    for (uint32_t i = 0; i < server_count; i++)
        start(&world.servers[i]);
    pass(1);
}

static void end(void)
{
    for (uint32_t i = 0; i < world.server_count; i++) {
        stop(&world.servers[i]);
        free(world.servers[i].news.items);
        free(world.servers[i].calls.items);
    }
    map_each(&world.keys, key_free, NULL);
    free(world.leases.items);
}

static void disturb(struct server *s)
{
    uint64_t what = draw(4);
    if (what == 0) {
        stop(s);
        start(s);
        return;
    }
    /* With 1, the process is paused and notices nothing. */
    s->away_until_ms = world.now_ms + draw(120000);
    if (what >= 2) {
        dns_mirror_cut_off(s->mirror);
        s->needs_ready = true;
    }
    if (what == 3) {
        dns_mirror_reset(s->mirror);
        map_each(&world.keys, relist_key, s);
    }
}

static void storm(uint32_t seconds)
{
    world.stormy = true;
    for (; seconds > 0; seconds--) {
        for (uint64_t n = draw(6); n > 0; n--) {
            struct server *s = &world.servers[draw(SERVERS)];
            if (zone_of(s))
                change(s);
        }
        if (draw(30) == 0)
            disturb(&world.servers[draw(SERVERS)]);
        pass(1);
    }
    while (world.leases.count > 0)
        expire(take(&world.leases, 0));
    pass(200);
    world.stormy = false;
    world.now_ms += 200000;
    pass(90);
}

static void assert_servers_agree(void)
{
    struct server *restarted = &world.servers[0];
    stop(restarted);
    start(restarted);
    pass(1);
    for (uint32_t i = 0; i < SERVERS; i++) {
        const struct dns_zone *z = zone_of(&world.servers[i]);
        assert_has_acknowledged_changes(z);
        for (uint32_t id = 0; id < world.record_count; id++)
            assert_true(world.fates[id] != LEASED || !find(z, id));
        assert_true(dns_zone_same(z, zone_of(restarted)));
        assert_int_equal(dns_zone_serial(z), dns_zone_serial(zone_of(restarted)));
    }
}

static void servers_converge_and_forget_only_what_is_safe(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        begin(seed, SERVERS, seed % 2 ? 1 : UINT32_MAX - 500);
        storm(60);
        assert_servers_agree();
        storm(250);
        assert_servers_agree();
        const struct dns_zone *z = zone_of(&world.servers[0]);
        assert_true(z->base.forgotten > 0);
        assert_true(z->update_count < z->record_count + 120);
        end();
    }
}

static void collect_tombstone(uint64_t id, void *key, void *arg)
{
    if (!live_row(key) && !((struct key *)key)->queued[0])
        key_free(id, key, arg);
}

static void add_size(uint64_t id, void *key, void *total)
{
    const struct row *row = live_row(key);
    (void)id;
    *(size_t *)total += row ? row->value.len : 0;
}

static void many_changes_leave_a_small_zone(void **state)
{
    enum { CLIENTS = 100, PER_SECOND = 100 };
    const uint32_t changes = getenv("KV_LONG") ? 1000000 : 20000;
    struct server *s = &world.servers[0];
    size_t bytes = 0;
    begin(1, 1, 1);
    world.checks_content = false;
    for (uint32_t i = 0; i < changes; i++) {
        struct dns_draft draft = {0};
        draft_remove(&draft, zone_of(s), i % CLIENTS);
        draft_add(&draft, i % CLIENTS);
        store(s, &draft);
        if (i % PER_SECOND == 0)
            pass(1);
        if (i % (10 * PER_SECOND) == 0)
            map_each(&world.keys, collect_tombstone, NULL);
    }
    pass(60);
    map_each(&world.keys, add_size, &bytes);
    print_message("%u changes of %d records leave %zu bytes\n", changes, CLIENTS, bytes);
    assert_int_equal(zone_of(s)->record_count, CLIENTS + 1);
    assert_int_equal(dns_zone_serial(zone_of(s)), 1 + changes);
    assert_true(bytes < (size_t)100 * CLIENTS);
    assert_int_equal(world.events[DNS_MIRROR_KEYS_LOST] + world.events[DNS_MIRROR_SERIAL_RAISED], 0);
    end();
}

/* Stores the zone of `s` as a server does that has not been upgraded: as a base without flags, and as a part that is a copy
 * of that base. The base's parts are swept. */
static void compact_with_copy(struct server *s, struct buf *copy)
{
    enum { FLAGS_AT = 4, BASE_HEADER_BYTES = 21, COPY = 2 };
    const struct dns_zone *z = zone_of(s);
    struct buf key = {0}, base = {0};
    OK(dns_base_write(z, bytes_str(""), &base));
    base.data[FLAGS_AT] = 0;
    OK(buf_set(copy, bytes_of(base.data + BASE_HEADER_BYTES, base.len - BASE_HEADER_BYTES)));
    copy->data[FLAGS_AT] |= COPY;
    OK(dns_base_key(LAB, &key));
    put(buf_bytes(&key), buf_bytes(&base), next_version());
    buf_clear(&key);
    OK(dns_part_key(LAB, dns_zone_next_tag(z, 0, 1), &key));
    put(buf_bytes(&key), buf_bytes(copy), next_version());
    for (uint32_t i = 0; i < z->update_count; i++) {
        buf_clear(&key);
        OK(dns_part_key(LAB, z->updates[i], &key));
        write_row(buf_bytes(&key), NULL, next_version(), 0);
    }
    buf_deinit(&key);
    buf_deinit(&base);
}

static void a_zone_that_was_never_upgraded_is_served_whole(void **state)
{
    struct server *s = &world.servers[0];
    struct dns_draft removal = {0};
    struct buf copy = {0};
    begin(1, SERVERS, 1);
    for (int i = 0; i < 20; i++)
        add(s, false);
    compact_with_copy(s, &copy);
    draft_remove(&removal, zone_of(s), 0);
    store(s, &removal);
    pass(10);
    assert_servers_agree();
    assert_true(zone_of(s)->base.listed > 20 && !zone_of(s)->base.upgraded);
    assert_int_equal(dns_zone_serial(zone_of(s)), 1 + 20 + 1);

    add_and_compact(s);
    pass(60);
    assert_servers_agree();
    assert_true(zone_of(s)->base.upgraded);
    assert_int_equal(dns_zone_serial(zone_of(s)), 1 + 20 + 1 + 50);
    remove_all_and_forget(s);
    assert_servers_agree();
    assert_int_equal(world.events[DNS_MIRROR_KEYS_LOST] + world.events[DNS_MIRROR_SERIAL_RAISED], 0);
    buf_deinit(&copy);
    end();
}

static void a_copy_from_a_paused_server_brings_nothing_back(void **state)
{
    struct buf key = {0}, copy = {0};
    begin(1, SERVERS, 1);
    add_and_compact(&world.servers[0]);
    compact_with_copy(&world.servers[0], &copy);
    pass(1);
    remove_all_and_forget(&world.servers[0]);
    OK(dns_part_key(LAB, (struct dns_tag){1, 1}, &key));
    put(buf_bytes(&key), buf_bytes(&copy), next_version());
    pass(1);
    assert_servers_agree();
    buf_deinit(&key);
    buf_deinit(&copy);
    end();
}

/* A sweep's delete may have reached only the replica that the watch listens to. */
static void a_key_is_deleted_by_a_majority_before_its_tag_is_forgotten(void **state)
{
    begin(1, 1, 1);
    struct key *part = add(&world.servers[0], false);
    add_and_compact(&world.servers[0]);
    assert_null(live_row(part));
    for (size_t i = 1; i < part->rows.count; i++)
        ((struct row *)part->rows.items[i])->visible_ms = UINT64_MAX;
    assert_non_null(live_row(part));
    remove_all_and_forget(&world.servers[0]);
    assert_null(live_row(part));
    end();
}

static void a_stale_replica_does_not_revive_a_forgotten_lease(void **state)
{
    enum { RUNS, RESTARTS, IS_PAUSED, CASES };
    struct server *s = &world.servers[1];
    for (seed = first_seed; seed < first_seed + CASES * runs; seed++) {
        begin(seed, 2, 1);
        struct key *lease = add(&world.servers[0], true);
        struct row *stale = last_row(lease);
        stale->expires_ms = world.now_ms + 3600000;
        add_and_compact(&world.servers[0]);
        s->away_until_ms = seed % CASES == IS_PAUSED ? UINT64_MAX : 0;
        remove_all_and_forget(&world.servers[0]);
        s->away_until_ms = 0;
        if (seed % CASES == RESTARTS) {
            stop(s);
            start(s);
        }
        lease->reported[1] = UINT64_MAX;
        dns_mirror_put(s->mirror, buf_bytes(&lease->name), buf_bytes(&stale->value),
                       (struct dns_version){stale->version, 0}, ttl_of(stale));
        for (int i = 0; i < 10; i++) {
            pass(1);
            assert_null(find(zone_of(s), 0));
        }
        end();
    }
}

static void an_old_lease_is_served_with_or_without_a_majority(void **state)
{
    struct server *s = &world.servers[0];
    struct dns_draft draft = {.lease = true};
    const uint32_t id = RECORDS_MAX - 1;
    begin(1, 1, 1);
    draft_add(&draft, id);
    beat(store(s, &draft), 3600);
    add_and_compact(s);
    remove_all_and_forget(s);
    uint32_t serial = s->serial;
    for (int i = 0; i < 10; i++) {
        stop(s);
        start(s);
        world.lacks_majority = i % 2;
        pass(1);
        assert_non_null(find(zone_of(s), id));
        assert_int_equal(s->serial, serial);
    }
    end();
}

static void a_lease_that_expires_unnoticed_is_counted(void **state)
{
    struct server *s = &world.servers[0];
    begin(1, 1, 7);
    const struct key *lease = add(s, true);
    pass(1);
    assert_int_equal(s->serial, 8);
    stop(s);
    expire(lease);
    start(s);
    pass(1);
    assert_int_equal(s->serial, 9);
    assert_null(find(zone_of(s), 0));
    end();
}

/* ---- network partitions ---- */

/* Hides the key's last row from all servers, as if it had been written on the other side of a network partition. */
static struct row *withhold(struct key *k)
{
    return take(&k->rows, k->rows.count - 1);
}

static void deliver(struct key *k, struct row *row)
{
    /* The model reports an expiry as a newer row, whereas the cluster keeps the version of the expired value. */
    for (size_t i = 0; i < k->rows.count; i++) {
        struct row *other = k->rows.items[i];
        if (other->deleted && other->version > row->version)
            other->version = row->version - 1;
    }
    push(&k->rows, row);
    for (uint32_t i = 0; i < world.server_count; i++) {
        if (k->reported[i] > row->version && newest_row(k, true) == row)
            k->reported[i] = row->version - 1;
        queue_news(k, i);
    }
}

static struct row *renew_unseen(struct key *lease)
{
    renew(lease);
    return withhold(lease);
}

static void assert_all_serve(uint32_t id, bool served)
{
    struct dns_zone *stored = read_stored_zone();
    assert_int_equal(find(stored, id) != NULL, served);
    for (uint32_t i = 0; i < world.server_count; i++) {
        assert_int_equal(find(zone_of(&world.servers[i]), id) != NULL, served);
        assert_int_equal(world.servers[i].serial, dns_zone_serial(stored));
    }
    dns_zone_destroy(stored);
}

/* The record must last until the renewal runs out, and no longer. */
static void assert_served_for(uint32_t seconds)
{
    for (; seconds > 1; seconds--) {
        pass(1);
        assert_all_serve(0, true);
    }
    pass(3);
    assert_all_serve(0, false);
    assert_servers_agree();
    assert_int_equal(world.events[DNS_MIRROR_SERIAL_RAISED], 0);
}

static void a_renewal_wins_against_an_expiry_that_missed_it(void **state)
{
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        begin(seed, SERVERS, 1);
        struct key *lease = add(&world.servers[0], true);
        pass(20);
        struct row *renewal = renew_unseen(lease);
        pass(15);
        assert_all_serve(0, false);
        deliver(lease, renewal);
        assert_served_for(LEASE_S - 15);
        end();
    }
}

static void every_renewal_of_an_ended_lease_counts(void **state)
{
    begin(1, SERVERS, 1);
    struct key *lease = add(&world.servers[0], true);
    pass(LEASE_S + 1);
    for (int i = 0; i < 5; i++) {
        renew(lease);
        pass(10);
        assert_all_serve(0, true);
    }
    assert_served_for(LEASE_S - 10);
    end();
}

static void a_delete_wins_against_earlier_renewals_in_any_order(void **state)
{
    for (int order = 0; order < 3; order++) {
        struct dns_draft draft = {0};
        begin(1, SERVERS, 1);
        struct key *lease = add(&world.servers[0], true);
        pass(20);
        struct row *renewal = renew_unseen(lease);
        pass(1);
        draft_remove(&draft, zone_of(&world.servers[0]), 0);
        struct key *removal = store(NULL, &draft);
        struct row *removal_row = withhold(removal);
        /* No watch may report the key until it has a row again. */
        map_remove(&world.keys, hash64(buf_bytes(&removal->name)));
        for (uint32_t i = 0; i < SERVERS; i++)
            take(&world.servers[i].news, world.servers[i].news.count - 1);
        memset(removal->queued, 0, sizeof removal->queued);
        pass(14);
        if (order == 0) {
            deliver(lease, renewal);
            pass(2);
        }
        OK(map_set(&world.keys, hash64(buf_bytes(&removal->name)), removal));
        deliver(removal, removal_row);
        pass(order == 1 ? 2 : 0);
        if (order > 0)
            deliver(lease, renewal);
        pass(2);
        assert_all_serve(0, false);
        assert_servers_agree();
        end();
    }
}

static void a_renewal_wins_against_an_earlier_delete(void **state)
{
    struct dns_draft draft = {0};
    begin(1, SERVERS, 1);
    struct key *lease = add(&world.servers[0], true);
    pass(1);
    draft_remove(&draft, zone_of(&world.servers[0]), 0);
    store(&world.servers[0], &draft);
    pass(5);
    assert_all_serve(0, false);
    renew(lease);
    assert_served_for(LEASE_S);
    end();
}

/* Otherwise a heartbeat would renew the deleted lease and succeed. */
static void a_server_that_is_cut_off_replaces_a_lease_that_it_deletes(void **state)
{
    struct server *s = &world.servers[0];
    struct dns_draft draft = {0};
    struct dns_part part;
    begin(1, 1, 1);
    const struct key *lease = add(s, true);
    pass(1);
    dns_mirror_cut_off(s->mirror);
    draft_remove(&draft, zone_of(s), 0);
    store(s, &draft);
    pass(1);
    OK(dns_part_read(buf_bytes(&live_row(lease)->value), &part));
    assert_false(part.lease);
    end();
}

/* The other side of a network partition has given the record a second lease. */
static void the_last_write_ends_all_leases_of_its_record(void **state)
{
    for (int deletes = 0; deletes < 2; deletes++) {
        struct dns_draft removal = {0}, second = {.lease = true};
        begin(1, SERVERS, 1);
        struct key *first = beat(add(&world.servers[0], true), 3600);
        pass(1);
        draft_remove(&removal, zone_of(&world.servers[0]), 0);
        draft_add(&second, 0);
        beat(store(NULL, &second), 3600);
        world.now_ms++;
        if (deletes) {
            store(&world.servers[0], &removal);
        } else {
            beat(first, 5);
            dns_draft_deinit(&removal);
        }
        pass(8);
        assert_all_serve(0, false);
        assert_servers_agree();
        end();
    }
}

/* The compaction has deleted the lease's key, so only the heartbeat key arrives. */
static void only_a_later_heartbeat_wins_against_a_compacted_delete(void **state)
{
    for (int withdraws = 0; withdraws < 2; withdraws++) {
        struct server *s = &world.servers[0];
        struct dns_draft removal = {0};
        begin(1, SERVERS, 1);
        const struct key *lease = beat(add(s, true), 3600);
        pass(1);
        draft_remove(&removal, zone_of(s), 0);
        store(withdraws ? s : NULL, &removal);
        add_and_compact(s);
        pass(20);
        assert_null(live_row(lease));
        assert_all_serve(0, false);
        announce(lease, LEASE_S);
        pass(7);
        assert_served_for(LEASE_S - 7);
        end();
    }
}

static void a_lease_that_an_old_writer_shortens_does_not_return(void **state)
{
    begin(1, SERVERS, 1);
    const struct key *lease = beat(add(&world.servers[0], true), 3600);
    pass(1);
    renew(lease);
    pass(2 * LEASE_S);
    assert_all_serve(0, false);
    end();
}

/* ---- reloads ---- */

static void reload(struct server *s)
{
    dns_mirror_reset(s->mirror);
    s->needs_ready = true;
    map_each(&world.keys, relist_key, s);
}

static void a_reload_keeps_a_part_that_is_still_in_a_hint(void **state)
{
    struct server *s = &world.servers[0];
    begin(1, 1, 1);
    add_and_compact(s);
    struct key *part = add(s, false);
    pass(1);
    assert_false(dns_mirror_is_unsettled(s->mirror, zone_of(s)));
    reload(s);
    assert_true(dns_mirror_is_unsettled(s->mirror, zone_of(s)));
    part->reported[0] = UINT64_MAX;
    last_row(part)->visible_ms = UINT64_MAX;
    for (int i = 0; i < 10; i++) {
        pass(1);
        assert_has_acknowledged_changes(zone_of(s));
        assert_true(dns_mirror_is_unsettled(s->mirror, zone_of(s)));
    }
    last_row(part)->visible_ms = 0;
    relist_key(0, part, s);
    pass(1);
    assert_false(dns_mirror_is_unsettled(s->mirror, zone_of(s)));
    pass(60);
    assert_has_acknowledged_changes(zone_of(s));
    assert_int_equal(world.events[DNS_MIRROR_KEYS_LOST] + world.events[DNS_MIRROR_SERIAL_RAISED], 0);
    end();
}

static void a_reload_drops_a_part_that_is_gone(void **state)
{
    struct server *s = &world.servers[0];
    begin(1, 1, 1);
    struct key *part = add(s, false), *lease = add(s, true);
    pass(1);
    key_free(hash64(buf_bytes(&part->name)), part, NULL);
    key_free(hash64(buf_bytes(&lease->name)), lease, NULL);
    reload(s);
    pass(20);
    assert_int_equal(zone_of(s)->record_count, 1);
    assert_false(dns_mirror_is_unsettled(s->mirror, zone_of(s)));
    end();
}

static void a_reload_that_finds_the_base_gone_does_not_wait(void **state)
{
    struct server *s = &world.servers[0];
    begin(1, 1, 1);
    add_and_compact(s);
    add(s, false);
    pass(1);
    map_each(&world.keys, key_free, NULL);
    reload(s);
    pass(1);
    assert_null(zone_of(s));
    end();
}

static void deleted_keys_are_reported_and_raise_the_serial(void **state)
{
    struct server *s = &world.servers[0];
    begin(1, SERVERS, 7);
    const struct key *part = add(s, false);
    pass(1);
    write_row(buf_bytes(&part->name), NULL, next_version(), 0);
    world.fates[0] = REMOVED;
    pass(10);
    assert_int_equal(world.events[DNS_MIRROR_KEYS_LOST], SERVERS);
    assert_servers_agree();
    assert_true(s->serial > 8);
    end();
}

static void a_greater_serial_is_set_exactly_also_when_it_wraps(void **state)
{
    static const uint32_t SERIALS[] = {8, 2000000000, 4000000000, 5, 2000000000, 2000000001};
    struct server *s = &world.servers[1];
    begin(1, SERVERS, 7);
    for (size_t i = 0; i < sizeof SERIALS / sizeof *SERIALS; i++) {
        struct dns_draft draft = {0};
        assert_false(dns_serial_floor(zone_of(s), s->serial, 1, &draft.serial));
        assert_false(dns_serial_floor(zone_of(s), s->serial - 1, 1, &draft.serial));
        assert_false(dns_serial_floor(zone_of(s), s->serial + (UINT32_C(1) << 31), 1, &draft.serial));
        assert_true(dns_serial_floor(zone_of(s), SERIALS[i], 1, &draft.serial));
        store(s, &draft);
        pass(1);
        assert_servers_agree();
        assert_int_equal(s->serial, SERIALS[i]);
    }
    end();
}

int main(int argc, char **argv)
{
    take_seeds(argc, argv, 10);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_stale_replica_does_not_revive_a_forgotten_lease),
        cmocka_unit_test(an_old_lease_is_served_with_or_without_a_majority),
        cmocka_unit_test(a_lease_that_expires_unnoticed_is_counted),
        cmocka_unit_test_teardown(a_renewal_wins_against_an_expiry_that_missed_it, tell_seed),
        cmocka_unit_test(every_renewal_of_an_ended_lease_counts),
        cmocka_unit_test(a_delete_wins_against_earlier_renewals_in_any_order),
        cmocka_unit_test(a_renewal_wins_against_an_earlier_delete),
        cmocka_unit_test(a_server_that_is_cut_off_replaces_a_lease_that_it_deletes),
        cmocka_unit_test(the_last_write_ends_all_leases_of_its_record),
        cmocka_unit_test(only_a_later_heartbeat_wins_against_a_compacted_delete),
        cmocka_unit_test(a_lease_that_an_old_writer_shortens_does_not_return),
        cmocka_unit_test(a_reload_keeps_a_part_that_is_still_in_a_hint),
        cmocka_unit_test(a_reload_drops_a_part_that_is_gone),
        cmocka_unit_test(a_reload_that_finds_the_base_gone_does_not_wait),
        cmocka_unit_test(deleted_keys_are_reported_and_raise_the_serial),
        cmocka_unit_test(a_greater_serial_is_set_exactly_also_when_it_wraps),
        cmocka_unit_test(a_zone_that_was_never_upgraded_is_served_whole),
        cmocka_unit_test(a_copy_from_a_paused_server_brings_nothing_back),
        cmocka_unit_test(a_key_is_deleted_by_a_majority_before_its_tag_is_forgotten),
        cmocka_unit_test_teardown(servers_converge_and_forget_only_what_is_safe, tell_seed),
        cmocka_unit_test(many_changes_leave_a_small_zone),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
