/* kvcli collections finds the collections that have lost pages, and rewrites them with the elements that remain. */
#include <inttypes.h>
#include <unistd.h>

#include "app/human.h"
#include "cmd/kvcli/data/sweep.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/paged.h"

enum { ARG_SUBCOMMAND = 1, ARG_KEY };

struct inspection {
    struct cli *cli;
    struct cli_progress progress;
    uint64_t whole, damaged, unreadable;
    int exit;
};

/* A corrupt page counts only through its elements, and a lost page of an index has none. */
static bool is_damaged(const struct pager_result *r)
{
    return r->lost_pages > 0 || r->lost_items > 0;
}

static void print_outcome(const struct cli *cli, struct bytes key, const char *word,
                          const struct pager_result *r)
{
    struct buf text = {0};
    if (cli->json)
        json_print(json_pack("{s:s, s:o, s:I, s:I, s:I}", "status", word, "key",
                             json_bytes(key.data, key.len), "lost_pages", (json_int_t)r->lost_pages,
                             "elements", (json_int_t)r->items, "lost_elements", (json_int_t)r->lost_items));
    else if (key_print(key, false, &text) != KV_OK)
        cli_exit_without_memory();
    else if (is_damaged(r))
        printf("%.*s\t%s: %u %s lost, with %u of %u elements\n", (int)text.len, (const char *)text.data, word,
               r->lost_pages, human_word(r->lost_pages, "page", "pages"), r->lost_items, r->items);
    else
        printf("%.*s\t%s: no page is lost\n", (int)text.len, (const char *)text.data, word);
    buf_deinit(&text);
}

/* ---- check ---- */

static void on_checked(struct pager_result *r, void *arg)
{
    const struct sweep_row *row = arg;
    struct inspection *in = row->sweep->arg;
    if (r->status == KV_E_NOT_FOUND || (r->status == KV_OK && !is_damaged(r))) {
        in->whole += r->status == KV_OK;
        return;
    }
    cli_progress_clear(&in->progress);
    if (r->status == KV_OK) {
        in->damaged++;
        print_outcome(in->cli, row->key, "damaged", r);
    } else {
        in->unreadable++;
        (void)paged_fail(in->cli, row->key, r->status, r->message);
    }
}

static int summarize(const struct inspection *in, bool complete)
{
    if (in->cli->json)
        json_print(json_pack("{s:s, s:I, s:I, s:I, s:b}", "status",
                             complete && !in->damaged ? "ok" : "failed", "whole", (json_int_t)in->whole,
                             "damaged", (json_int_t)in->damaged, "unreadable", (json_int_t)in->unreadable,
                             "complete", complete));
    else
        printf("paged collections: %" PRIu64 " whole, %" PRIu64 " damaged, %" PRIu64 " unreadable\n",
               in->whole, in->damaged, in->unreadable);
    (void)fflush(stdout);
    if (!complete)
        (void)fputs(
            "kvcli: incomplete: some keys could not be read. Repeat the check when kvcli health succeeds\n",
            stderr);
    if (in->damaged && !in->cli->json)
        (void)fputs(
            "kvcli: 'kvcli collections salvage KEY' keeps the remaining elements. To use a backup instead, "
            "delete the key and run 'kvcli restore'\n",
            stderr);
    if (in->damaged)
        return EXIT_CONDITION;
    return complete ? EXIT_OK : EXIT_UNAVAILABLE;
}

static int check(struct inspection *in)
{
    static struct sweep s; /* It is too large for the stack. */
    struct cli *cli = in->cli;
    struct walks walks = {.cli = cli, .progress = &in->progress};
    s = (struct sweep){.cli = cli, .arg = in};
    int rc = KV_OK;
    while (!s.done && (rc = sweep_next(&s, cli->kv)) == KV_OK) {
        for (struct sweep_row *row = s.rows; row < s.rows + s.count; row++)
            if (sweep_has_root(row))
                walks_add(
                    &walks,
                    &(struct pager_read){.key = row->key, .root = row->value, .mode = PAGER_READ_SALVAGE},
                    on_checked, row);
        walks_finish(&walks);
        cli_progress_draw(&in->progress, s.done ? 1 : (double)s.token / 0x1p64, in->whole + in->damaged,
                          "collections");
    }
    cli_progress_clear(&in->progress);
    sweep_deinit(&s);
    return rc == KV_OK ? summarize(in, s.coverage == COVERAGE_ALL && !in->unreadable)
                       : cli_fail_status(cli, rc, s.message);
}

/* ---- salvage ---- */

static void on_salvaged(struct pager_result *r, void *arg)
{
    struct inspection *in = arg;
    struct bytes key = buf_bytes(&in->cli->key);
    int exit = EXIT_OK;
    cli_progress_clear(&in->progress);
    if (r->status == KV_OK)
        print_outcome(in->cli, key, is_damaged(r) ? "salvaged" : "unchanged", r);
    else
        exit = paged_fail(in->cli, key, r->status,
                          r->status == KV_E_CONDITION
                              ? "the collection has changed meanwhile; stop its writers, and try again"
                              : r->message);
    in->exit = exit > in->exit ? exit : in->exit;
}

static int salvage(struct inspection *in)
{
    static const struct paging_policy POLICY = {COLLECTION_MAX_BYTES, PAGE_DEFAULT_BYTES};
    struct cli *cli = in->cli;
    if (cli->argc == ARG_KEY)
        return cli_usage(cli, "collections salvage: name the keys that 'kvcli collections check' lists");
    for (int i = ARG_KEY; i < cli->argc && cli_key(cli, cli->argv[i], &in->exit); i++) {
        int rc = pager_drop_holes(paged_pager(cli), buf_bytes(&cli->key), POLICY, on_salvaged, in);
        if (rc != KV_OK)
            on_salvaged(&(struct pager_result){.status = rc, .message = kv_error_text(rc)}, in);
        paged_wait(cli, &in->progress);
    }
    return in->exit;
}

int cmd_collections(struct cli *cli)
{
    struct inspection in = {.cli = cli, .progress.shown = isatty(STDERR_FILENO) && !cli->json};
    const char *verb = cli->argv[ARG_SUBCOMMAND];
    bool checks = strcmp(verb, "check") == 0, salvages = strcmp(verb, "salvage") == 0;
    if (!checks && !salvages && strcmp(verb, "collect") != 0)
        return cli_usage(cli, "unknown subcommand '%s'", verb);
    if (!cli_kv(cli))
        return EXIT_USAGE;
    if (salvages)
        return salvage(&in);
    if (cli->argc > ARG_KEY + 1)
        return cli_usage(cli, "collections %s: unexpected argument '%s'", verb, cli->argv[ARG_KEY + 1]);
    if (cli->argc > ARG_KEY && key_parse(cli->argv[ARG_KEY], &cli->key) != KV_OK)
        cli_exit_without_memory();
    if (!checks && cli->key.len > KV_KEY_MAX_BYTES)
        return cli_usage(cli, "the prefix has %zu bytes; the limit is %d", cli->key.len,
                         (int)KV_KEY_MAX_BYTES);
    return checks ? check(&in) : paged_collect(cli, buf_bytes(&cli->key));
}
