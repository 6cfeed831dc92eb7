/* explain: a get or a put, and what happened to it: which node coordinated, or that this program did, which
 * nodes were asked, what each answered and when. */
#include <stdlib.h>
#include <string.h>

#include "report/trace.h"
#include "cmd/kvcli/kvcli.h"
#include "cmd/kvcli/data/bars.h"
#include "cmd/kvcli/data/mergeable.h"
#include "cmd/kvcli/data/replica_versions.h"
#include "cmd/kvcli/top/screen.h"

/* Whether no node coordinated, but libkv. */
static bool is_own(const struct kv_result *r)
{
    for (uint32_t i = 0; i < r->trace_count; i++)
        if (r->trace[i].kind == KV_TRACE_DECIDE && r->trace[i].client)
            return true;
    return false;
}

/* Prints events `from` to `to` (exclusive) as bars and as a list. The bars end at `end_us`. */
static void print_events(const struct kv_result *r, uint32_t from, uint32_t to, uint32_t end_us)
{
    struct buf bars = {0};
    if (from == to)
        return;
    if (bars_draw(r->trace + from, to - from, end_us, screen_utf8(), &bars) == KV_OK && bars.len > 0)
        fwrite(bars.data, 1, bars.len, stdout);
    buf_deinit(&bars);
    for (uint32_t i = from; i < to; i++) {
        char text[256];
        const char *author = trace_author(r, i);
        trace_text(&r->trace[i], text, sizeof text);
        printf("  %8u us  %-8s %s\n", r->trace[i].at_us, *author ? author : "?", text);
    }
}

/* A strict put has two rounds, and only the second one is acknowledged. Each round gets its own heading and bars. */
static void print_rounds(const struct kv_result *r)
{
    uint32_t first_round = 0;
    for (uint32_t i = 0; i < r->trace_count; i++)
        if (r->trace[i].version_round)
            first_round = i + 1;
    if (first_round) {
        printf("round 1 of 2: read the newest version from a quorum\n");
        print_events(r, 0, first_round, r->trace[first_round - 1].at_us);
    }
    if (first_round && first_round < r->trace_count)
        printf("round 2 of 2: write the value with a higher version to a quorum\n");
    print_events(r, first_round, r->trace_count, r->us);
}

static void print_story(const char *what, const char *key, const struct kv_result *r)
{
    char stamp[40];
    printf("%s %s: %s", what, key, kv_error_word(r->status));
    if (is_own(r))
        printf(", coordinated by kvcli itself, %u us\n", r->us);
    else if (*r->coordinator)
        printf(", coordinated by %s, %u us (%u us there)\n", r->coordinator, r->us, r->coordinator_us);
    else
        printf(", no coordinator answered, %u us\n", r->us);
    print_rounds(r);
    if (r->needed)
        printf("  asked %u, acknowledged %u (%u needed), %u hinted\n", r->asked, r->acked, r->needed,
               r->hinted);
    if (r->stamp.hlc)
        printf("  version %s\n", stamp_text(r->stamp, stamp));
    if (r->unordered)
        printf(
            "  unordered: no majority of the replicas has ordered the write, so it is merged by timestamp\n");
    if (r->status != KV_OK)
        printf("  %s\n", r->message);
}

static int report(struct cli *cli, const char *what, const char *key, const struct kv_causal_result *r)
{
    json_t *replicas = kind_is_mergeable(r->kind) ? replica_versions_fetch(cli) : NULL;
    if (cli->json) {
        json_t *o = json_result(buf_bytes(&cli->key), &r->result, false, 0);
        json_object_set_new(o, "trace", json_trace(&r->result));
        if (replicas)
            json_object_set(o, "copies", replicas);
        json_print(o);
    } else {
        print_story(what, key, &r->result);
        replica_versions_print(replicas);
    }
    json_decref(replicas);
    return cli_exit_of(r->result.status);
}

int cmd_explain(struct cli *cli)
{
    const char *what = cli->argv[1], *key = cli->argv[2];
    bool put = strcmp(what, "put") == 0;
    if (!put && strcmp(what, "get") != 0)
        return cli_usage(cli, "explain takes get or put, not '%s'", what);
    if (cli->argc != (put ? 4 : 3))
        return cli_usage(cli, put ? "explain put needs a key and a value" : "explain get takes only a key");
    int exit = cli_check_causal_options(cli);
    if (exit != EXIT_OK || !cli_key(cli, key, &exit))
        return exit;
    void *value = NULL;
    size_t len = 0;
    if (put && cli_read_value(cli, 3, &value, &len) != KV_OK)
        return EXIT_USAGE;
    struct kv *kv = cli_kv(cli);
    if (!kv) {
        free(value);
        return EXIT_USAGE;
    }
    struct kv_request request = cli_request(cli);
    struct kv_causal_result r = {0};
    request.flags |= KV_EXPLAIN;
    if (!put) {
        kv_causal_wait(kv, cli->key.data, cli->key.len, &(struct kv_causal_op){.action = KV_CAUSAL_GET},
                       &request, &r);
        return report(cli, what, key, &r);
    }
    const struct kv_causal_op op = {.action = KV_CAUSAL_PUT, .value = {value, len}, .context = cli->context};
    if (cli->given & OPT_CAUSAL)
        kv_causal_wait(kv, cli->key.data, cli->key.len, &op, &request, &r);
    else
        kv_put_wait(kv, cli->key.data, cli->key.len, value, len, &request, &r.result);
    free(value);
    return report(cli, what, key, &r);
}
