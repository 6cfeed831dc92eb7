/* kvcli stats --hot: the busiest keys, with the nodes' shares added up. */
#include <stdlib.h>

#include "cmd/kvcli/admin/activity.h"
#include "app/human.h"

struct hot_row {
    uint64_t token;
    double reads_per_s, writes_per_s;
    struct activity_key key;
};

struct hot_rows {
    struct buf rows;
    uint32_t window_ms; /* The longest of all nodes. */
    bool some_hidden;
};

static bool take_report(const struct kv_activity_report *report, void *arg)
{
    struct hot_rows *all = arg;
    all->some_hidden |= report->hot_hidden > 0;
    if (report->hot_window_ms > all->window_ms)
        all->window_ms = report->hot_window_ms;
    for (uint32_t i = 0; i < report->hot_count; i++) {
        const struct kv_hot_key *k = &report->hot[i];
        struct hot_row row = {
            .token = k->token, .reads_per_s = k->reads_per_s, .writes_per_s = k->writes_per_s};
        activity_key_set(&row.key, k->key, k->key_len, k->key_size);
        if (buf_append(&all->rows, bytes_of(&row, sizeof row)) != KV_OK)
            return false;
    }
    return true;
}

static int by_token(const void *a, const void *b)
{
    const struct hot_row *x = a, *y = b;
    return (x->token > y->token) - (x->token < y->token);
}

static int busier_first(const void *a, const void *b)
{
    const struct hot_row *x = a, *y = b;
    double p = x->reads_per_s + x->writes_per_s, q = y->reads_per_s + y->writes_per_s;
    return p < q ? 1 : p > q ? -1 : by_token(a, b);
}

/* Merges the rows of each key, sorts the result, and returns the number of keys. */
static size_t merge(struct hot_row *rows, size_t count)
{
    size_t keys = 0;
    if (count == 0)
        return 0;
    qsort(rows, count, sizeof *rows, by_token);
    for (size_t i = 0; i < count; i++) {
        if (keys && rows[keys - 1].token == rows[i].token) {
            rows[keys - 1].reads_per_s += rows[i].reads_per_s;
            rows[keys - 1].writes_per_s += rows[i].writes_per_s;
        } else {
            rows[keys++] = rows[i];
        }
    }
    qsort(rows, keys, sizeof *rows, busier_first);
    return keys;
}

static void print_row(const struct cli *cli, const struct hot_row *row)
{
    if (cli->json) {
        json_t *o =
            json_pack("{s:f, s:f}", "reads_per_s", row->reads_per_s, "writes_per_s", row->writes_per_s);
        activity_key_json(&row->key, o);
        json_print(o);
        return;
    }
    printf(cli->given & OPT_TSV ? "%.3f\t%.3f\t" : "%10.1f %10.1f  ", row->reads_per_s, row->writes_per_s);
    activity_key_print(&row->key);
}

int cmd_hot_keys(struct cli *cli)
{
    struct hot_rows all = {0};
    uint32_t answered;
    int exit = activity_collect(cli, take_report, &all, &answered);
    struct hot_row *rows = (struct hot_row *)all.rows.data;
    size_t count = merge(rows, all.rows.len / sizeof *rows);
    size_t limit = cli->given & OPT_LIMIT ? cli->limit : ACTIVITY_ROWS_DEFAULT;
    if (answered && !cli->json && !(cli->given & OPT_TSV)) {
        printf("%s on %u %s in the last %u s%s\n", count ? "the busiest keys" : "no key stands out", answered,
               human_word(answered, "node", "nodes"), (all.window_ms + 999) / 1000,
               count ? " (estimates)" : "");
        if (count)
            printf("%10s %10s  %s\n", "reads/s", "writes/s", "key");
    }
    for (size_t i = 0; i < count && i < limit; i++)
        print_row(cli, &rows[i]);
    if (all.some_hidden)
        fprintf(stderr, "kvcli: note: keys that your certificate does not permit you to read are left out\n");
    buf_deinit(&all.rows);
    return exit;
}
