/* When the collectors of several gateways visit which of many collections. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>

#include <cmocka.h>

#include "collection/pager/collector.h"
#include "collection/pager/whole.h"
#include "fake_store.h"

#define GATEWAYS 3U
#define LISTS    400U
#define SCAN_MS  30000U

static struct pager *gateways[GATEWAYS];
static uint32_t pages_per_list, failures;

static void restart(uint32_t count)
{
    struct pager_config config = pager_defaults();
    config.partitions = 128;
    for (uint32_t i = 0; i < GATEWAYS; i++) {
        pager_destroy(gateways[i]);
        gateways[i] = i < count ? pager_create(&FAKE_PORT, &config, store.now_ms + i) : NULL;
    }
}

static void pass_ms(uint32_t ms)
{
    while (ms-- > 0) {
        store_advance();
        for (uint64_t i = 0; i < GATEWAYS; i++)
            if (gateways[i] && store.now_ms % PAGER_TICK_MS == i * PAGER_TICK_MS / GATEWAYS)
                pager_tick(gateways[i], store.now_ms);
    }
}

static struct fake_row *list_row(uint32_t number)
{
    return row_of(bytes_of(&number, sizeof number));
}

static void delete_lists(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++)
        row_set(list_row(i), false, (struct bytes){0});
}

static void on_written(struct pager_result *result, void *arg)
{
    must(result->status);
}

/* Slow listings make a scan take about ten minutes, as many more collections would. */
static int set_up(void **state)
{
    uint8_t list[COLLECTION_HEADER_BYTES + 300] = {0}; /* Its elements are empty. */
    collection_put_header(list, COLLECTION_LIST, 300, 300);
    store_open();
    restart(1);
    for (uint32_t i = 0; i < LISTS; i++) {
        struct pager_write write = {.key = buf_bytes(&list_row(i)->key),
                                    .value = bytes_of(list, sizeof list),
                                    .policy = {256, PAGE_DEFAULT_BYTES}};
        must(pager_write(gateways[0], &write, on_written, NULL));
        while (!list_empty(&store.answers))
            store_advance();
    }
    pages_per_list = count_pages() / LISTS;
    assert_in_range(pages_per_list, 1, 5);
    store.scan_us = 1200000 / pages_per_list;
    restart(GATEWAYS);
    return 0;
}

static int tear_down(void **state)
{
    restart(0);
    store_close();
    return 0;
}

static uint64_t scan_age_ms(void)
{
    return pager_stats(gateways[0]).scan_age_ms;
}

static void reports_overtake_the_scan_and_are_divided(void **state)
{
    pass_ms(SCAN_MS);
    delete_lists(300);
    pass_ms(pager_defaults().grace_ms);
    assert_int_equal(count_pages(), LISTS * pages_per_list);
    pass_ms(SCAN_MS);
    assert_int_equal(count_pages(), (LISTS - 300) * pages_per_list);
    assert_in_range(store.requests[PAGER_DEL], 300 * pages_per_list, 330 * pages_per_list);
}

static void expire_lists_in_an_outage(void)
{
    pass_ms(SCAN_MS);
    for (uint32_t i = 0; i < LISTS; i++) {
        orphan_table_note_row(&store.orphans, buf_bytes(&list_row(i)->key), 1000, store.now_ms);
        list_row(i)->live = false;
    }
    store.listings = 0;
    store.lacks_quorum = true;
    pass_ms(300 * 1000);
}

static void expired_lists_are_collected_during_an_outage(void **state)
{
    expire_lists_in_an_outage();
    assert_int_equal(count_pages(), 0);
}

static void restarted_gateways_continue_one_scan(void **state)
{
    uint64_t age_ms = 0;
    for (pass_ms(SCAN_MS); scan_age_ms() > age_ms; pass_ms(SCAN_MS)) {
        age_ms = scan_age_ms();
        assert_in_range(age_ms, 1, 40 * SCAN_MS);
        restart(GATEWAYS);
    }
    assert_true(age_ms > UINT64_C(10) * SCAN_MS);
    assert_in_range(store.listings, LISTS, LISTS * 5 / 4);
}

static void the_scan_needs_neither_reports_nor_room_for_its_record(void **state)
{
    pass_ms(SCAN_MS);
    delete_lists(LISTS);
    orphan_table_deinit(&store.orphans);
    store.is_full = true;
    pass_ms(60 * SCAN_MS);
    list_each (it, &store.rows)
        assert_false(container_of(it, struct fake_row, link)->live);
}

static void a_scan_that_cannot_finish_grows_old(void **state)
{
    store.scan_us = 1000;
    pass_ms(4 * SCAN_MS);
    assert_in_range(scan_age_ms(), 0, 2 * SCAN_MS);
    store.lacks_quorum = true;
    pass_ms(10 * SCAN_MS);
    assert_in_range(scan_age_ms(), 9 * SCAN_MS, 12 * SCAN_MS);
    store.lacks_quorum = false;
    pass_ms(4 * SCAN_MS);
    assert_in_range(scan_age_ms(), 0, 2 * SCAN_MS);
}

static void on_failure(struct pager_demand *demand, struct bytes key, int status, const char *message)
{
    assert_true(bytes_eq(key, buf_bytes(&list_row(LISTS - 1)->key)));
    failures++;
}

static void a_scan_on_demand_does_not_rest_and_names_what_it_leaves(void **state)
{
    struct pager_demand demand = {.on_failure = on_failure};
    pass_ms(5 * SCAN_MS);
    restart(1);
    delete_lists(100);
    list_row(LISTS - 1)->live = false;
    store.unwritable_key = buf_bytes(&list_row(LISTS - 1)->key);
    must(pager_collect_all(gateways[0], &demand));
    pass_ms(pager_defaults().grace_ms);
    assert_false(demand.has_ended);
    assert_int_equal(count_pages(), LISTS * pages_per_list);
    pass_ms(pager_defaults().grace_ms);
    assert_true(demand.has_ended);
    assert_int_equal(demand.key_count, LISTS);
    assert_int_equal(failures, 1);
    assert_int_equal(count_pages(), (LISTS - 100) * pages_per_list);
    restart(1);
    pass_ms(SCAN_MS);
    assert_in_range(scan_age_ms(), SCAN_MS, 2 * SCAN_MS);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, set_up, tear_down)

int main(void)
{
    const struct CMUnitTest tests[] = {
        TEST(reports_overtake_the_scan_and_are_divided),
        TEST(expired_lists_are_collected_during_an_outage),
        TEST(restarted_gateways_continue_one_scan),
        TEST(the_scan_needs_neither_reports_nor_room_for_its_record),
        TEST(a_scan_that_cannot_finish_grows_old),
        TEST(a_scan_on_demand_does_not_rest_and_names_what_it_leaves),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
