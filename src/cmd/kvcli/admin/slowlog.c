/* kvcli slowlog: the latest slow requests of all nodes, in order of time. */
#include <inttypes.h>
#include <stdlib.h>
#include <time.h>

#include "cmd/kvcli/admin/activity.h"

struct slow_row {
    struct kv_slow_request request; /* Its pointers are not used; the fields below hold copies. */
    char node[NAME_MAX_BYTES + 1], waited_for[NAME_MAX_BYTES + 1], op[16];
    struct activity_key key;
};

struct slow_rows {
    struct buf rows;
    uint32_t threshold_ms; /* The highest of all nodes. */
};

static bool take_report(const struct kv_activity_report *report, void *arg)
{
    struct slow_rows *all = arg;
    if (!report->slow_threshold_ms)
        fprintf(stderr, "kvcli: warning: %s records no slow requests, because it runs with --log-slow 0\n",
                report->node);
    if (report->slow_threshold_ms > all->threshold_ms)
        all->threshold_ms = report->slow_threshold_ms;
    for (uint32_t i = 0; i < report->slow_count; i++) {
        const struct kv_slow_request *r = &report->slow[i];
        struct slow_row row = {.request = *r};
        (void)snprintf(row.node, sizeof row.node, "%s", report->node);
        (void)snprintf(row.waited_for, sizeof row.waited_for, "%s", r->waited_for);
        (void)snprintf(row.op, sizeof row.op, "%s", r->op);
        activity_key_set(&row.key, r->key, r->key_len, r->key_size);
        if (buf_append(&all->rows, bytes_of(&row, sizeof row)) != KV_OK)
            return false;
    }
    return true;
}

static int earlier_first(const void *a, const void *b)
{
    const struct kv_slow_request *x = &((const struct slow_row *)a)->request;
    const struct kv_slow_request *y = &((const struct slow_row *)b)->request;
    return x->at_ms != y->at_ms ? (x->at_ms > y->at_ms) - (x->at_ms < y->at_ms)
                                : (x->id > y->id) - (x->id < y->id);
}

static uint64_t total_us(const struct kv_slow_request *r)
{
    return (uint64_t)r->queue_us + r->network_us + r->disk_us + r->other_us;
}

static void print_json(const struct slow_row *row)
{
    const struct kv_slow_request *r = &row->request;
    json_t *o = json_pack("{s:s, s:I, s:I, s:s, s:s, s:I, s:I, s:I, s:I, s:I, s:s?}", "node", row->node, "id",
                          (json_int_t)r->id, "at_ms", (json_int_t)r->at_ms, "op", row->op, "result",
                          kv_error_word(r->status), "us", (json_int_t)total_us(r), "queue_us",
                          (json_int_t)r->queue_us, "network_us", (json_int_t)r->network_us, "disk_us",
                          (json_int_t)r->disk_us, "other_us", (json_int_t)r->other_us, "waited_for",
                          *row->waited_for ? row->waited_for : NULL);
    activity_key_json(&row->key, o);
    json_print(o);
}

static void print_text(const struct slow_row *row)
{
    const struct kv_slow_request *r = &row->request;
    time_t seconds = (time_t)(r->at_ms / 1000);
    struct tm utc;
    char when[32] = "?";
    if (gmtime_r(&seconds, &utc))
        (void)strftime(when, sizeof when, "%m-%d %H:%M:%S", &utc);
    printf("%s.%03u %-6s %-13s %-9s %7.1f %7.1f %7.1f %7.1f %7.1f %-10s ", when, (unsigned)(r->at_ms % 1000),
           row->node, row->op, kv_error_word(r->status), (double)total_us(r) / 1000, r->queue_us / 1000.0,
           r->network_us / 1000.0, r->disk_us / 1000.0, r->other_us / 1000.0,
           *row->waited_for ? row->waited_for : "-");
    activity_key_print(&row->key);
}

int cmd_slowlog(struct cli *cli)
{
    struct slow_rows all = {0};
    uint32_t answered;
    int exit = activity_collect(cli, take_report, &all, &answered);
    struct slow_row *rows = (struct slow_row *)all.rows.data;
    size_t count = all.rows.len / sizeof *rows,
           limit = cli->given & OPT_LIMIT ? cli->limit : ACTIVITY_ROWS_DEFAULT;
    if (count)
        qsort(rows, count, sizeof *rows, earlier_first);
    if (!cli->json && count)
        printf("%-18s %-6s %-13s %-9s %7s %7s %7s %7s %7s %-10s %s\n", "time (UTC)", "node", "op", "result",
               "ms", "queue", "network", "disk", "other", "waited for", "key");
    else if (!cli->json && all.threshold_ms && exit == EXIT_OK)
        printf("no request has taken %u ms or longer\n", all.threshold_ms);
    for (size_t i = count > limit ? count - limit : 0; i < count; i++)
        (cli->json ? print_json : print_text)(&rows[i]);
    buf_deinit(&all.rows);
    return exit;
}
