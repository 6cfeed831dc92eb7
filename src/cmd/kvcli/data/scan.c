/* scan: keys in token order, resumable; or sorted in the client. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/kvcli/kvcli.h"
#include "app/cursor.h"
#include "app/output.h"
#include "app/progress_line.h"
#include "cmd/kvcli/data/mergeable.h"
#include "cmd/kvcli/data/sorted_keys.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/print.h"
#include "kv_many.h"
#include "model/collection/collection.h"

#define SCAN_PAGE    1000u
#define VALUES_BATCH 64u /* The values of this many sorted keys are in memory together. */

struct scan {
    struct cli *cli;
    struct sorted_keys *sorted; /* If it is set, the pages are collected instead of printed. */
    struct cli_progress progress;
    struct kv_cursor after;
    struct buf key, text, large_keys;
    uint32_t left; /* still wanted; UINT32_MAX: all */
    uint64_t listed;
    uint64_t typed; /* The values whose text does not say what they are. */
    size_t printed; /* The number of sorted lines that are done. */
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

static void print_value(struct scan *s, const struct kv_key *key, const struct kv_result *r)
{
    s->typed +=
        kind_is_mergeable(r->kind) || collection_kind_of(bytes_of(r->value, r->value_len)) != COLLECTION_NONE;
    cli_print_value(s->cli, key, r, &s->text, &s->exit);
}

static void note_large(struct scan *s, const struct kv_key *key)
{
    s->typed++;
    paged_note_key(&s->large_keys, bytes_of(key->data, key->len));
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
            print_value(s, &page->keys[i], r);
        else if (r->status == KV_E_TOO_LARGE)
            note_large(s, &page->keys[i]);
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

static void fail(struct scan *s, int status, const char *message)
{
    s->status = status;
    s->done = true;
    cli_progress_clear(&s->progress);
    cli_fail_status(s->cli, status, message);
}

static void collect(struct scan *s, const struct kv_scan_page *page)
{
    int rc = KV_OK;
    for (uint32_t i = 0; rc == KV_OK && i < page->count; i++)
        rc = sorted_keys_add(s->sorted, &page->entries[i]);
    if (rc != KV_OK)
        fail(s, rc,
             rc == KV_E_TOO_LARGE
                 ? "scan sorts at most 1,000,000 lines and 256 MiB of keys; use a longer prefix, "
                   "or pipe a plain scan into sort"
                 : kv_error_text(rc));
    else if (!page->done)
        cli_progress_draw(&s->progress, (double)page->next.token / 0x1p64, s->listed, "keys");
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct scan *s = arg;
    if (page->status != KV_OK) {
        fail(s, page->status, page->message);
        return;
    }
    for (uint32_t i = 0; !s->sorted && page->entries && i < page->count; i++)
        print_key(s, &page->entries[i]);
    s->listed += page->count;
    s->done = page->done;
    s->incomplete |= !page->complete;
    if (s->left != UINT32_MAX)
        s->left -= page->count < s->left ? page->count : s->left;
    buf_set(&s->key, bytes_of(page->next.key, page->next.key_len));
    s->after = (struct kv_cursor){page->next.token, s->key.data, s->key.len};
    if (s->sorted)
        collect(s, page);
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
    if (s->typed && !s->cli->json && !isatty(STDOUT_FILENO))
        fprintf(stderr,
                "kvcli: warning: this listing shows counters, sets, causal keys and collections (%llu of its "
                "keys) only "
                "as text; kvcli dump makes a copy that can be loaded\n",
                (unsigned long long)s->typed);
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

static void print_large_values(struct scan *s)
{
    int exit = paged_print_noted(s->cli, &s->large_keys);
    if (exit != EXIT_NOT_FOUND && exit > s->exit)
        s->exit = exit;
}

static void read_pages(struct scan *s, struct kv *kv)
{
    const struct cli *cli = s->cli;
    while (!s->done && s->left > 0 && output_flush()) {
        struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
        uint32_t limit = s->left < SCAN_PAGE ? s->left : SCAN_PAGE;
        struct bytes prefix = buf_bytes(&cli->key);
        int rc = cli->given & OPT_VALUES && !s->sorted
                     ? kv_scan_values(kv, prefix.data, prefix.len, s->after, limit, &request, on_values, s)
                     : kv_scan(kv, prefix.data, prefix.len, s->after, limit, &request, on_page, s);
        if (rc != KV_OK)
            fail(s, rc, kv_reason());
        kv_wait(kv);
        print_large_values(s);
    }
}

/* ---- --sort and --separator ---- */

/* A mergeable key or a large collection is printed by a further read, so the batch ends there to keep the order. */
static void on_sorted_values(const struct kv_many *batch, void *arg)
{
    struct scan *s = arg;
    for (uint32_t i = 0; i < batch->count && s->status == KV_OK; i++) {
        const struct kv_result *r = batch->results[i];
        s->printed++;
        if (r->status == KV_OK)
            print_value(s, &batch->keys[i], r);
        else if (r->status == KV_E_TOO_LARGE)
            note_large(s, &batch->keys[i]);
        else if (r->status == KV_E_NOT_FOUND)
            s->incomplete |= !r->proven;
        else
            fail(s, r->status, r->message);
        if (r->status == KV_E_TOO_LARGE || kind_is_mergeable(r->kind))
            return;
    }
}

/* Prints at least one of the next keys before `end` with its value, or fails. */
static void print_sorted_values(struct scan *s, struct kv *kv, size_t end)
{
    struct kv_request request = {.timeout_ms = s->cli->timeout_ms, .via = s->cli->via};
    struct kv_key keys[VALUES_BATCH];
    uint32_t count = 0;
    for (size_t at = s->printed; at < end && count < VALUES_BATCH; at++) {
        const struct sorted_key *line = sorted_keys_at(s->sorted, at);
        if (line->is_level)
            break;
        keys[count++] = (struct kv_key){line->entry.key, line->entry.key_len};
        if (kind_is_mergeable(line->entry.kind))
            break;
    }
    int rc = kv_get_many(kv, keys, count, &request, on_sorted_values, s);
    if (rc != KV_OK)
        fail(s, rc, kv_reason());
    kv_wait(kv);
    print_large_values(s);
    if (!output_flush())
        s->printed = end;
}

static void print_sorted(struct scan *s, struct kv *kv)
{
    const struct cli *cli = s->cli;
    size_t count = sorted_keys_count(s->sorted);
    size_t end = cli->given & OPT_LIMIT && cli->limit < count ? cli->limit : count;
    sorted_keys_finish(s->sorted);
    while (s->printed < end && s->status == KV_OK) {
        const struct sorted_key *line = sorted_keys_at(s->sorted, s->printed);
        if (cli->given & OPT_VALUES && !line->is_level) {
            print_sorted_values(s, kv, end);
            continue;
        }
        if (cli->json && line->is_level)
            json_print(json_pack("{s:o}", "prefix", json_bytes(line->entry.key, line->entry.key_len)));
        else
            print_key(s, &line->entry);
        s->printed++;
    }
    if (end < count && s->status == KV_OK && output_flush())
        (void)fprintf(stderr, "kvcli: --limit left out %zu of %zu lines\n", count - end, count);
}

static void scan_sorted(struct scan *s, struct kv *kv)
{
    const struct cli *cli = s->cli;
    struct buf separator = {0};
    if (cli->given & OPT_SEPARATOR && key_parse(cli->separator, &separator) != KV_OK)
        cli_exit_without_memory();
    struct sorted_keys sorted = {.prefix_len = cli->key.len,
                                 .separator = buf_bytes(&separator),
                                 .lines_max = SORTED_LINES_MAX,
                                 .bytes_max = SORTED_MAX_BYTES};
    s->sorted = &sorted;
    s->left = UINT32_MAX;
    s->progress.shown = isatty(STDERR_FILENO) && !cli->json;
    read_pages(s, kv);
    cli_progress_clear(&s->progress);
    if (s->status == KV_OK)
        print_sorted(s, kv);
    s->sorted = NULL;
    sorted_keys_deinit(&sorted);
    buf_deinit(&separator);
}

int cmd_scan(struct cli *cli)
{
    struct scan s = {.cli = cli, .left = cli->given & OPT_LIMIT ? cli->limit : UINT32_MAX};
    uint64_t sorts = cli->given & (OPT_SORT | OPT_SEPARATOR);
    if (sorts && cli->cursor)
        return cli_usage(cli, "--cursor cannot be combined with --%s, which reads all keys",
                         cli_option_word(sorts));
    if (cli->cursor && cursor_read(bytes_str(cli->cursor), &s.key, &s.after) != KV_OK)
        return cli_usage(cli, "--cursor '%s' is invalid; use the cursor that the previous scan printed",
                         cli->cursor);
    struct kv *kv = cli_kv(cli);
    if (!kv || cli_prefix(cli) != KV_OK)
        return EXIT_USAGE;
    if (sorts)
        scan_sorted(&s, kv);
    else
        read_pages(&s, kv);
    if (s.status == KV_OK && output_flush())
        report_end(&s);
    buf_deinit(&s.key);
    buf_deinit(&s.text);
    return s.status == KV_OK ? s.exit : cli_exit_of(s.status);
}
