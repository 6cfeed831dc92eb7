/* The Prometheus series of a node, and their page in the manual. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include <cmocka.h>

#include "report/series.h"
#include "model/stats.h"

static void expect_in_series(const char *name, uint64_t value, const char *part)
{
    struct buf out = {0};
    assert_int_equal(series_write("n1", &(struct kv_stat){name, value}, &out), KV_OK);
    assert_int_equal(buf_append_byte(&out, 0), KV_OK);
    if (!strstr((const char *)out.data, part))
        fail_msg("no '%s' in:\n%s", part, (const char *)out.data);
    buf_deinit(&out);
}

static void names_follow_type_and_unit(void **state)
{
    expect_in_series(
        "write_backs", 7,
        "# HELP gureum_node_write_backs_total Read repair writes sent to replicas.\n"
        "# TYPE gureum_node_write_backs_total counter\ngureum_node_write_backs_total{node=\"n1\"} 7\n");
    expect_in_series("clock_ahead_ms", 1500, " gauge\ngureum_node_clock_ahead_seconds{node=\"n1\"} 1.5\n");
    expect_in_series("transfer_partitions_total", 3, " gauge\ngureum_node_transfer_partitions{");
    expect_in_series("entropy_missed_1_node", 3, " gauge\ngureum_node_entropy_missed_1_node{");
    expect_in_series("of_a_later_release", 3, " untyped\ngureum_node_of_a_later_release{");
}

static void corrected_series_keep_their_old_names(void **state)
{
    expect_in_series("memory_rows", 9, " gauge\ngureum_node_memory_rows{node=\"n1\"} 9\n");
    expect_in_series("memory_rows", 9, " untyped\ngureum_node_memory_rows_total{node=\"n1\"} 9\n");
    expect_in_series("store_tree_leaves", 9, " counter\ngureum_node_store_tree_leaves_total{");
    expect_in_series("store_tree_leaves", 9, " untyped\ngureum_node_store_tree_leaves{");
}

static void data_centres_become_labels_of_one_series(void **state)
{
    const struct kv_stat stats[] = {{"datacenter_us-east.1_lag_ms", 1500},
                                    {"datacenter_us-east.1_relay_dropped", 3},
                                    {"datacenter_ap_lag_ms", 0}};
    struct buf out = {0};
    assert_int_equal(series_write_all("n1", stats, 3, &out), KV_OK);
    assert_int_equal(buf_append_byte(&out, 0), KV_OK);
    assert_non_null(
        strstr((const char *)out.data,
               " gauge\ngureum_node_datacenter_lag_seconds{node=\"n1\",datacenter=\"us-east.1\"} 1.5\n"
               "gureum_node_datacenter_lag_seconds{node=\"n1\",datacenter=\"ap\"} 0\n"
               "# HELP gureum_node_datacenter_relay_dropped_total "));
    assert_null(strstr((const char *)out.data, "untyped"));
    buf_deinit(&out);
}

#define ROW(name, kind, value, help) {#name, STAT_##kind, help},

static const char *table_of(const char *page, const char *row)
{
    while (row > page + 2 && (row[-1] != '\n' || row[-2] != '\n'))
        row--;
    return row;
}

static void the_manual_lists_every_statistic(void **state)
{
    static const struct {
        const char *name;
        enum stat_kind kind;
        const char *help;
    } ROWS[] = {ALL_STATS(ROW) DATACENTER_STATS(ROW) DATACENTER_HEALTH_STATS(ROW)};
    static char page[64 << 10];
    FILE *file = fopen("docs/reference/metrics.md", "r");
    assert_non_null(file);
    assert_in_range(fread(page, 1, sizeof page - 1, file), 1, sizeof page - 2);
    assert_int_equal(fclose(file), 0);
    for (size_t i = 0; i < sizeof ROWS / sizeof *ROWS; i++) {
        bool counter = ROWS[i].kind == STAT_COUNTER || ROWS[i].kind == STAT_COUNTER_ONCE_GAUGE;
        char line[256];
        (void)snprintf(line, sizeof line, "| `%s` | %s |", ROWS[i].name, ROWS[i].help);
        const char *row = strstr(page, line);
        bool is_deprecated = bytes_starts_with(bytes_str(ROWS[i].help), bytes_str("Deprecated."));
        if (!row != is_deprecated)
            fail_msg("docs/reference/metrics.md %s this line: %s", is_deprecated ? "has" : "lacks", line);
        if (row &&
            !bytes_starts_with(bytes_str(table_of(page, row)), bytes_str(counter ? "| Counter" : "| Gauge")))
            fail_msg("docs/reference/metrics.md has this line under the wrong type: %s", line);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_follow_type_and_unit),
        cmocka_unit_test(corrected_series_keep_their_old_names),
        cmocka_unit_test(data_centres_become_labels_of_one_series),
        cmocka_unit_test(the_manual_lists_every_statistic),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
