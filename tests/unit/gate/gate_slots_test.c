/* Hash slots, and their assignment to gateways. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <cmocka.h>

#include "gate/redis/cluster/slots.h"

#define CLUSTERS 200u

static void add_gateway(struct slot_map *map, uint32_t cluster, uint32_t gateway)
{
    char id[32];
    (void)snprintf(id, sizeof id, "gateway %u of %u", gateway, cluster);
    slot_map_add(map, bytes_str(id), gateway);
}

/* Bit i of `live` says whether gateway i is in the map. */
static struct slot_map map_of(uint32_t cluster, uint64_t live)
{
    struct slot_map map;
    slot_map_init(&map);
    for (uint32_t i = 0; i < 64; i++)
        if (live >> i & 1)
            add_gateway(&map, cluster, i);
    return map;
}

static uint32_t slot_of_text(const char *key)
{
    return slot_of(bytes_str(key));
}

static void the_hash_is_crc16_xmodem(void **state)
{
    assert_int_equal(slot_of_text("123456789"), 0x31c3); /* The check value of that CRC. */
    assert_int_equal(slot_of((struct bytes){0}), 0);
}

static void only_the_first_hash_tag_counts(void **state)
{
    assert_int_equal(slot_of_text("{user:7}:visits"), slot_of_text("user:7"));
    assert_int_equal(slot_of_text("a{b}{c}"), slot_of_text("b"));
    assert_int_equal(slot_of_text("}a{{b}}"), slot_of_text("{b"));
    assert_int_not_equal(slot_of_text("a{}{b}"), slot_of_text("b"));
    assert_int_not_equal(slot_of_text("a{}"), slot_of_text(""));
    assert_int_not_equal(slot_of_text("a{b"), slot_of_text("b"));
    assert_int_not_equal(slot_of_text("a{"), slot_of_text(""));
}

static void the_ranges_cover_every_slot_once(void **state)
{
    for (uint32_t count = 1; count <= 50; count++) {
        struct slot_map map = map_of(0, (UINT64_C(1) << count) - 1);
        uint32_t end = 0, previous = SLOT_NO_OWNER, ranges = 0;
        for (struct slot_range range = {0}; slot_map_next(&map, &range); ranges++) {
            assert_int_equal(range.first, end);
            assert_in_range(range.owner, 0, count - 1);
            assert_int_not_equal(range.owner, previous);
            for (; end < range.end; end++)
                assert_int_equal(slot_map_owner(&map, end), range.owner);
            previous = range.owner;
        }
        assert_int_equal(end, SLOT_COUNT);
        assert_in_range(ranges, count, count == 1 ? 1 : SLOT_BLOCKS);
    }
}

static void the_order_of_the_gateways_does_not_matter(void **state)
{
    struct slot_map forward = map_of(0, 0x7f), backward;
    slot_map_init(&backward);
    for (uint32_t i = 7; i > 0; i--)
        add_gateway(&backward, 0, i - 1);
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot++)
        assert_int_equal(slot_map_owner(&forward, slot), slot_map_owner(&backward, slot));
}

static void only_the_slots_of_a_dead_gateway_move(void **state)
{
    for (uint64_t live = 1; live < 1u << 6; live++) {
        struct slot_map before = map_of(0, live);
        for (uint32_t dead = 0; dead < 6; dead++) {
            struct slot_map after = map_of(0, live & ~(UINT64_C(1) << dead));
            for (uint32_t slot = 0; slot < SLOT_COUNT; slot += SLOTS_PER_BLOCK)
                if (slot_map_owner(&before, slot) != dead)
                    assert_int_equal(slot_map_owner(&before, slot), slot_map_owner(&after, slot));
        }
    }
}

/* Each of four gateways sees itself and any subset of the others. */
static void redirects_end_whatever_the_views_are(void **state)
{
    enum { GATEWAYS = 4, VIEWS = 1 << GATEWAYS };
    static struct slot_map maps[VIEWS];
    for (uint32_t view = 0; view < VIEWS; view++)
        maps[view] = map_of(0, view);
    for (uint32_t views = 0; views < 1u << GATEWAYS * GATEWAYS; views++) {
        uint32_t slot = views * 7919 % SLOT_COUNT, at = 0, redirects = 0;
        for (;; redirects++) {
            uint32_t owner = slot_map_owner(&maps[(views >> at * GATEWAYS) % VIEWS | 1u << at], slot);
            assert_in_range(redirects, 0, GATEWAYS - 1);
            if (owner == at)
                break;
            at = owner;
        }
    }
}

/* Returns the largest share, in percent of an equal share, as the mean over many clusters. */
static uint32_t largest_share_percent(uint32_t count)
{
    uint64_t sum = 0;
    for (uint32_t cluster = 0; cluster < CLUSTERS; cluster++) {
        struct slot_map map = map_of(cluster, (UINT64_C(1) << count) - 1);
        uint32_t largest = 0;
        for (uint32_t i = 0; i < count; i++) {
            uint32_t slots = slot_map_count(&map, i);
            largest = slots > largest ? slots : largest;
        }
        sum += largest;
    }
    return (uint32_t)(sum * count * 100 / CLUSTERS / SLOT_COUNT);
}

/* gate/redis/cluster/slots.h quotes these figures. */
static void the_shares_are_nearly_equal(void **state)
{
    assert_in_range(largest_share_percent(3), 100, 105);
    assert_in_range(largest_share_percent(5), 100, 110);
    assert_in_range(largest_share_percent(10), 100, 121);
    assert_in_range(largest_share_percent(50), 100, 171);
}

/* Gateways of different releases must derive the same map. */
static void the_map_never_changes(void **state)
{
    struct slot_map map = map_of(0, 0x1f);
    uint32_t digest = 0;
    for (uint32_t slot = 0; slot < SLOT_COUNT; slot += SLOTS_PER_BLOCK)
        digest = digest * 31 + slot_map_owner(&map, slot);
    assert_int_equal(digest, 0x9c98ba2e);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_hash_is_crc16_xmodem),
        cmocka_unit_test(only_the_first_hash_tag_counts),
        cmocka_unit_test(the_ranges_cover_every_slot_once),
        cmocka_unit_test(the_order_of_the_gateways_does_not_matter),
        cmocka_unit_test(only_the_slots_of_a_dead_gateway_move),
        cmocka_unit_test(redirects_end_whatever_the_views_are),
        cmocka_unit_test(the_shares_are_nearly_equal),
        cmocka_unit_test(the_map_never_changes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
