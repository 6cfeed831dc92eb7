/* dump: every key, value and time to live, as load reads them. */
#include <string.h>

#include "report/json_causal.h"
#include "app/lines.h"
#include "app/output.h"
#include "app/stop.h"
#include "cmd/kvcli/data/sweep.h"
#include "app/human.h"

static void print_json(const struct sweep_row *row, bool typed)
{
    json_t *o = json_pack("{s:o, s:o}", "key", json_bytes(row->key.data, row->key.len), "value",
                          json_bytes(row->value.data, row->value.len));
    if (row->expires_ms)
        json_object_set_new(o, "expires_ms", json_integer((json_int_t)row->expires_ms));
    if (typed)
        json_object_set_new(o, "type", json_string(kind_word(row->kind)));
    if (typed && row->state.len)
        json_object_set_new(o, "mergeable_state", json_bytes(row->state.data, row->state.len));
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
            print_json(row, s->cli->given & OPT_TYPES);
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
    bool marked = false, json = cli->json;
    cli->json |= (cli->given & OPT_TYPES) != 0;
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
            flattened += s.rows[i].status == KV_OK && s.rows[i].state.len;
        status = without ? s.status : status;
    }
    if (flattened && !(cli->given & OPT_TYPES))
        fprintf(stderr,
                "kvcli: warning: causal keys, counters and sets (%llu of the keys) are printed as plain "
                "values: only the newest sibling, the total, or the members as lines. dump --types and kvcli "
                "backup keep "
                "their type and state\n",
                (unsigned long long)flattened);
    if (failed)
        fprintf(stderr, "kvcli: %llu %s could not be read: %s\n", (unsigned long long)failed,
                human_word(failed, "key", "keys"), s.message);
    sweep_warn_of_outage(&s, "dump");
    if (s.coverage == COVERAGE_GAPS) {
        cli_incomplete(cli, failed ? "some values could not be read" : CLI_REPLICAS_DOWN);
        status = status ? status : KV_E_UNAVAILABLE;
    }
    if (stop_signal() && !s.done)
        fprintf(stderr, "kvcli: interrupted: the dump is incomplete\n");
    cli->json = json;
    buf_deinit(&text);
    sweep_deinit(&s);
    cli_end_stopped();
    return cli_exit_of(status);
}
