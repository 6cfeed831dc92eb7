/* scan: keys in token order, resumable. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/kvcli/kvcli.h"
#include "app/cursor.h"
#include "app/output.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/print.h"
#include "kv_many.h"

#define SCAN_PAGE 1000u

struct scan {
    struct cli *cli;
    struct kv_cursor after;
    struct buf key, text, large_keys;
    uint32_t left; /* still wanted; UINT32_MAX: all */
    uint64_t listed;
    bool done, incomplete;
    int status;
    int exit; /* The worst exit status of printing a value. */
};

static void print_key(struct scan *s, const struct kv_scan_entry *e)
{
    if (s->cli->json) {
        json_print(json_entry(e));
        return;
    }
    bool whole = s->cli->given & OPT_NULL;
    buf_clear(&s->text);
    if (key_print(bytes_of(e->key, e->key_len), whole, &s->text) == KV_OK &&
        buf_append_byte(&s->text, whole ? 0 : '\n') == KV_OK)
        fwrite(s->text.data, 1, s->text.len, stdout);
}

static void on_page(const struct kv_scan_page *page, void *arg);

static void on_values(const struct kv_many *page, void *arg)
{
    struct scan *s = arg;
    struct kv_result failure = {.status =
                                    page->count && page->status == KV_E_TOO_LARGE ? KV_OK : page->status,
                                .message = page->message};
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_result *r = page->results[i];
        if (r->status == KV_OK)
            cli_print_value(s->cli, &page->keys[i], r, &s->text, &s->exit);
        else if (r->status == KV_E_TOO_LARGE)
            paged_note_key(&s->large_keys, bytes_of(page->keys[i].data, page->keys[i].len));
        else if (r->status != KV_E_NOT_FOUND && failure.status == KV_OK)
            failure = *r;
    }
    on_page(&(struct kv_scan_page){.status = failure.status,
                                   .message = failure.message,
                                   .done = page->done,
                                   .complete = page->complete,
                                   .next = page->next,
                                   .count = page->count},
            s);
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct scan *s = arg;
    s->status = page->status;
    if (page->status != KV_OK) {
        s->done = true;
        cli_fail_status(s->cli, page->status, page->message);
        return;
    }
    for (uint32_t i = 0; page->entries && i < page->count; i++)
        print_key(s, &page->entries[i]);
    s->listed += page->count;
    s->done = page->done;
    s->incomplete |= !page->complete;
    if (s->left != UINT32_MAX)
        s->left -= page->count < s->left ? page->count : s->left;
    buf_set(&s->key, bytes_of(page->next.key, page->next.key_len));
    s->after = (struct kv_cursor){page->next.token, s->key.data, s->key.len};
}

static void explain_wildcard(const struct cli *cli)
{
    if (cli->argc < 2 || !strchr(cli->argv[1], '*') || cli->json || cli->cursor)
        return;
    fprintf(stderr, "kvcli: no key begins with '%s'; scan takes a prefix, not a pattern. ", cli->argv[1]);
    int len = (int)strcspn(cli->argv[1], "*");
    if (len)
        fprintf(stderr, "Try the prefix '%.*s'\n", len, cli->argv[1]);
    else
        fputs("'kvcli scan' lists all keys\n", stderr);
}

static void report_end(struct scan *s)
{
    if (s->listed == 0 && !s->incomplete)
        explain_wildcard(s->cli);
    if (s->incomplete) {
        s->status = KV_E_UNAVAILABLE;
        cli_incomplete(s->cli, CLI_REPLICAS_DOWN);
    }
    if (s->done)
        return;
    buf_clear(&s->text);
    (void)cursor_write(&s->after, &s->text);
    if (s->cli->json)
        json_print(json_pack("{s:o}", "cursor", json_bytes(s->text.data, s->text.len)));
    else
        fprintf(stderr, "kvcli: more follows: --cursor '%.*s'\n", (int)s->text.len,
                (const char *)s->text.data);
}

int cli_prefix(struct cli *cli)
{
    buf_clear(&cli->key);
    return cli->argc > 1 ? key_parse(cli->argv[1], &cli->key) : KV_OK;
}

int cmd_scan(struct cli *cli)
{
    struct scan s = {.cli = cli, .left = cli->given & OPT_LIMIT ? cli->limit : UINT32_MAX};
    if (cli->cursor && cursor_read(bytes_str(cli->cursor), &s.key, &s.after) != KV_OK)
        return cli_usage(cli, "--cursor '%s' is invalid; use the cursor that the previous scan printed",
                         cli->cursor);
    struct kv *kv = cli_kv(cli);
    if (!kv || cli_prefix(cli) != KV_OK)
        return EXIT_USAGE;
    while (!s.done && s.left > 0 && output_flush()) {
        struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
        uint32_t limit = s.left < SCAN_PAGE ? s.left : SCAN_PAGE;
        struct bytes prefix = buf_bytes(&cli->key);
        int rc = cli->given & OPT_VALUES
                     ? kv_scan_values(kv, prefix.data, prefix.len, s.after, limit, &request, on_values, &s)
                     : kv_scan(kv, prefix.data, prefix.len, s.after, limit, &request, on_page, &s);
        if (rc != KV_OK) {
            s.status = rc;
            cli_fail_status(cli, rc, kv_reason());
            break;
        }
        kv_wait(kv);
        int exit = paged_print_noted(cli, &s.large_keys);
        if (exit != EXIT_NOT_FOUND && exit > s.exit)
            s.exit = exit;
    }
    if (s.status == KV_OK && output_flush())
        report_end(&s);
    buf_deinit(&s.key);
    buf_deinit(&s.text);
    return s.status == KV_OK ? s.exit : cli_exit_of(s.status);
}
