/* dump: every key with its value, type and time to live, as load reads them or as commands for Redis. */
#include <string.h>
#include <unistd.h>

#include "report/json_causal.h"
#include "app/lines.h"
#include "app/output.h"
#include "app/stop.h"
#include "base/number.h"
#include "cmd/kvcli/data/pieces.h"
#include "cmd/kvcli/data/sweep.h"
#include "cmd/kvcli/export/export.h"
#include "app/human.h"

/* load stores smaller collections inline in any case. */
static bool needs_paged_mark(const struct sweep_row *row, struct piece_place piece)
{
    return row->is_paged && !piece.total && row->value.len > COLLECTION_MAX_BYTES;
}

static void print_json(const struct sweep_row *row, struct bytes value, struct piece_place piece, bool typed)
{
    json_t *o = json_pack("{s:o, s:o}", "key", json_bytes(row->key.data, row->key.len),
                          piece.total ? "piece" : "value", json_bytes(value.data, value.len));
    if (piece.total) {
        json_object_set_new(o, "offset", json_integer((json_int_t)piece.offset));
        json_object_set_new(o, "total", json_integer((json_int_t)piece.total));
    }
    if (needs_paged_mark(row, piece))
        json_object_set_new(o, "paged", json_true());
    if (row->expires_ms)
        json_object_set_new(o, "expires_ms", json_integer((json_int_t)row->expires_ms));
    if (typed || row->state.len)
        json_object_set_new(o, "type", json_string(kind_word(row->kind)));
    if (row->state.len)
        json_object_set_new(o, "mergeable_state", json_bytes(row->state.data, row->state.len));
    json_print(o);
}

static int write_line(const struct sweep_row *row, struct bytes value, struct piece_place piece,
                      struct buf *text)
{
    buf_clear(text);
    int rc = needs_paged_mark(row, piece) ? buf_printf(text, PAGED_MARK "\n") : KV_OK;
    rc = rc ? rc : lines_write(row->key, value, row->expires_ms, row->state, text);
    return rc == KV_OK && piece.total ? piece_append_column(piece, text) : rc;
}

static int print_row(const struct cli *cli, const struct sweep_row *row, struct buf *text)
{
    struct piece_place piece = {.total =
                                    row->is_paged && !paged_fits_value(cli, row->value) ? row->value.len : 0};
    int rc = KV_OK;
    do {
        struct bytes value = row->value;
        if (piece.total)
            value = bytes_of(value.data + piece.offset, min_u64(PIECE_BYTES, piece.total - piece.offset));
        if (cli->json)
            print_json(row, value, piece, cli->given & OPT_TYPES);
        else if ((rc = write_line(row, value, piece, text)) == KV_OK)
            fwrite(text->data, 1, text->len, stdout);
        piece.offset += value.len;
    } while (rc == KV_OK && piece.offset < piece.total);
    return rc;
}

/* Returns how many of a page have no value. `redis` is NULL unless the rows become commands. */
static uint64_t print_page(const struct sweep *s, struct redis_export *redis, struct buf *text)
{
    uint64_t failed = 0, now_ms = kv_time_ms(s->cli->kv);
    for (const struct sweep_row *row = s->rows; row < s->rows + s->count; row++) {
        if (row->status == KV_OK && redis)
            export_row(redis, row, now_ms);
        else
            failed += row->status != KV_OK || print_row(s->cli, row, text) != KV_OK;
    }
    return failed;
}

/* Returns the exit status, and sets `*is_whole` only if every key was printed. */
static int dump(struct cli *cli, struct redis_export *redis, bool *is_whole)
{
    static struct sweep s; /* its rows are many */
    struct cli_progress progress = {.shown = isatty(STDERR_FILENO) && !cli->json};
    struct walks walks = {.cli = cli, .progress = &progress};
    s = (struct sweep){.cli = cli, .walks = &walks};
    struct kv *kv = cli_kv(cli);
    if (!kv || cli_prefix(cli) != KV_OK)
        return EXIT_USAGE;
    bool json = cli->json;
    cli->json |= (cli->given & OPT_TYPES) != 0;
    bool has_marks = !cli->json && !redis;
    uint64_t failed = 0;
    struct buf text = {0};
    int status = KV_OK;
    stop_hold();
    if (has_marks)
        puts(LINES_BEGIN);
    while (!s.done && !stop_signal() && output_flush()) {
        int rc = sweep_next(&s, kv);
        cli_progress_clear(&progress);
        if (rc != KV_OK) {
            status = rc;
            if (rc != KV_E_CLOSED)
                cli_fail_status(cli, rc, s.message);
            break;
        }
        uint64_t without = print_page(&s, redis, &text);
        failed += without;
        status = without ? s.status : status;
    }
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
    *is_whole = s.done && status == KV_OK && !failed;
    if (has_marks)
        puts(*is_whole ? LINES_END : LINES_END_INCOMPLETE);
    cli->json = json;
    buf_deinit(&text);
    sweep_deinit(&s);
    return cli_exit_of(status);
}

/* The export begins before the checks, so that redis-cli fails after a usage error too. */
static int dump_for_redis(struct cli *cli)
{
    struct redis_export redis;
    bool is_whole = false;
    export_begin(&redis);
    int status = cli->json || cli->given & OPT_TYPES
                     ? cli_usage(cli, "--format redis cannot be combined with --json or --types")
                     : dump(cli, &redis, &is_whole);
    return export_end(&redis, cli, is_whole, status);
}

int cmd_dump(struct cli *cli)
{
    const char *format = cli->given & OPT_FORMAT ? cli->format : "dump";
    bool for_redis = strcasecmp(format, "redis") == 0;
    if (!for_redis && strcasecmp(format, "dump") != 0)
        return cli_usage(cli, "dump cannot write the format '%s'; use --format dump or --format redis",
                         format);
    int status = for_redis ? dump_for_redis(cli) : dump(cli, NULL, &(bool){false});
    cli_end_stopped();
    return status;
}
