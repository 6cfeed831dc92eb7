/* dump: every key, value and time to live, as load reads them. */
#include <string.h>

#include "cmd/shared/lines.h"
#include "cmd/shared/output.h"
#include "cmd/shared/stop.h"
#include "cmd/kvcli/sweep.h"
#include "cmd/shared/human.h"

static void print_json(const struct sweep_row *row)
{
    json_t *o = json_pack("{s:o, s:o}", "key", json_bytes(row->key.data, row->key.len), "value",
                          json_bytes(row->value.data, row->value.len));
    if (row->expires_ms)
        json_object_set_new(o, "expires_ms", json_integer((json_int_t)row->expires_ms));
    json_print(o);
}

/* Returns how many of a page have no value. */
static uint64_t print_page(const struct sweep *s, bool *marked, struct buf *text)
{
    uint64_t failed = 0;
    for (uint32_t i = 0; i < s->count; i++) {
        const struct sweep_row *row = &s->rows[i];
        buf_clear(text);
        if (row->status != KV_OK)
            failed++;
        else if (s->cli->json)
            print_json(row);
        else if (lines_write(row->key, row->value, row->expires_ms, marked, text) == KV_OK)
            fwrite(text->data, 1, text->len, stdout);
        else
            failed++;
    }
    return failed;
}

int cmd_dump(struct cli *cli)
{
    static struct sweep s; /* its rows are many */
    s = (struct sweep){.cli = cli};
    struct kv *kv = cli_kv(cli);
    if (!kv || cli_prefix(cli) != KV_OK)
        return EXIT_USAGE;
    bool marked = false;
    uint64_t failed = 0, flattened = 0;
    struct buf text = {0};
    int status = KV_OK;
    stop_hold();
    while (!s.done && !stop_signal() && output_flush()) {
        int rc = sweep_next(&s, kv);
        if (rc != KV_OK) {
            status = rc;
            if (rc != KV_E_CLOSED)
                cli_fail_status(cli, rc, s.message);
            break;
        }
        uint64_t without = print_page(&s, &marked, &text);
        failed += without;
        for (uint32_t i = 0; i < s.count; i++)
            flattened += s.rows[i].status == KV_OK && s.rows[i].is_mergeable;
        status = without ? s.status : status;
    }
    if (flattened)
        fprintf(stderr,
                "kvcli: warning: causal keys, counters and sets (%llu of the keys) are printed as plain "
                "values: only the newest sibling, the total, or the members as lines. kvcli backup keeps "
                "their type and state\n",
                (unsigned long long)flattened);
    if (failed)
        fprintf(stderr, "kvcli: %llu %s could not be read: %s\n", (unsigned long long)failed,
                human_word(failed, "key", "keys"), s.message);
    if (s.coverage != COVERAGE_ALL) {
        cli_incomplete(cli, failed ? "some values could not be read"
                            : s.coverage == COVERAGE_LIVE_NODES
                                ? "writes that reached only the nodes that are down are missing"
                                : CLI_REPLICAS_DOWN);
        status = status ? status : KV_E_UNAVAILABLE;
    }
    if (stop_signal() && !s.done)
        fprintf(stderr, "kvcli: interrupted: the dump is incomplete\n");
    buf_deinit(&text);
    sweep_deinit(&s);
    cli_end_stopped();
    return cli_exit_of(status);
}
