/* See del_prefix.h. The next page is scanned while the keys of the previous one are deleted, so at most two pages of deletes
 * are in flight. A key that fails does not keep the others from being deleted. */
#include "cmd/kvcli/data/del_prefix.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/progress_line.h"
#include "app/stop.h"
#include "base/failure.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/spared.h"
#include "report/json_causal.h"

#define PAGE_KEYS 1000u
#define NAMED_MAX 5u /* Without --json, this many failed keys are named, and the rest are counted. */

enum scan_state { SCAN_IDLE, SCAN_ASKED, SCAN_FINISHED, SCAN_ABANDONED };

struct deletion {
    struct cli *cli;
    struct buf prefix, after_key;
    struct kv_cursor after;
    enum scan_state scan;
    bool has_gaps;
    uint32_t in_flight;
    uint64_t deleted, failed, unordered, spared;
    int status; /* The first failure. */
    struct cli_progress progress;
};

struct doomed_key {
    struct deletion *deletion;
    size_t len;
    uint8_t data[];
};

static void note_failure(struct deletion *d, int status)
{
    cli_progress_clear(&d->progress);
    d->status = d->status == KV_OK ? status : d->status;
}

static void fail_key(struct deletion *d, struct bytes key, int status, const char *message)
{
    struct buf text = {0};
    note_failure(d, status);
    d->failed++;
    if (d->cli->json)
        json_print(json_pack("{s:s, s:o, s:s}", "status", kv_error_word(status), "key",
                             json_bytes(key.data, key.len), "message", message));
    else if (d->failed <= NAMED_MAX && key_print(key, false, &text) == KV_OK)
        (void)fprintf(stderr, "kvcli: %s: %.*s: %.*s\n", kv_error_word(status), (int)text.len,
                      (const char *)text.data, failure_cause_len(message), message);
    buf_deinit(&text);
}

static void fail_scan(struct deletion *d, int status, const char *message)
{
    note_failure(d, status);
    d->scan = SCAN_ABANDONED;
    (void)cli_fail_status(d->cli, status, message);
}

static void on_page(const struct kv_scan_page *page, void *arg);

static void scan_if_room(struct deletion *d)
{
    if (d->scan != SCAN_IDLE || d->in_flight > PAGE_KEYS || stop_signal())
        return;
    struct kv_request request = {.timeout_ms = d->cli->timeout_ms, .via = d->cli->via};
    d->scan = SCAN_ASKED;
    int rc = kv_scan(d->cli->kv, d->prefix.data, d->prefix.len, d->after, PAGE_KEYS, &request, on_page, d);
    if (rc != KV_OK)
        fail_scan(d, rc, kv_reason());
}

static void end_key(struct doomed_key *key)
{
    struct deletion *d = key->deletion;
    d->in_flight--;
    free(key);
    scan_if_room(d);
}

static void on_deleted(const struct kv_result *r, void *arg)
{
    struct doomed_key *key = arg;
    struct deletion *d = key->deletion;
    d->deleted += r->status == KV_OK;
    d->unordered += r->status == KV_OK && r->unordered;
    if (r->status != KV_OK && r->status != KV_E_NOT_FOUND)
        fail_key(d, bytes_of(key->data, key->len), r->status, r->message);
    end_key(key);
}

static void on_examined(const struct spare_result *r, void *arg)
{
    struct doomed_key *key = arg;
    struct deletion *d = key->deletion;
    if (r->outcome == SPARE_SPARED) {
        spared_note(&d->spared, &d->progress, r);
        end_key(key);
    } else if (r->outcome == SPARE_NO_LOCK) {
        struct kv_request request = cli_request(d->cli);
        int rc = kv_del(d->cli->kv, key->data, key->len, &request, on_deleted, key);
        if (rc != KV_OK)
            on_deleted(&(struct kv_result){.status = rc, .message = kv_reason()}, key);
    } else {
        on_deleted(&r->result, key);
    }
}

static void on_counter_deleted(const struct kv_causal_result *r, void *arg)
{
    on_deleted(&r->result, arg);
}

/* As in `kvcli del KEY`, only a counter needs its own kind of delete: its additions could outlive a plain tombstone. */
static void delete_key(struct deletion *d, const struct kv_scan_entry *e)
{
    static const struct kv_causal_op DELETE_COUNTER = {.action = KV_COUNTER_DEL};
    struct kv_request request = cli_request(d->cli);
    struct doomed_key *key = malloc(sizeof *key + e->key_len);
    if (!key)
        cli_exit_without_memory();
    *key = (struct doomed_key){d, e->key_len};
    memcpy(key->data, e->key, e->key_len);
    int rc;
    if (e->kind == KV_KIND_COUNTER) {
        request.r = delete_type_read(request).r;
        rc = kv_causal(d->cli->kv, e->key, e->key_len, &DELETE_COUNTER, &request, on_counter_deleted, key);
    } else if (spare_may_be_lock(e)) {
        struct spare_order order = {SPARE_DELETE, bytes_of(key->data, key->len), .request = request};
        rc = uv_spare(d->cli->kv, &order, on_examined, key);
    } else {
        rc = kv_del(d->cli->kv, e->key, e->key_len, &request, on_deleted, key);
    }
    d->in_flight += rc == KV_OK;
    if (rc != KV_OK) {
        free(key);
        fail_key(d, bytes_of(e->key, e->key_len), rc, kv_reason());
    }
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct deletion *d = arg;
    if (stop_signal()) {
        d->scan = SCAN_ABANDONED;
        return;
    }
    if (page->status != KV_OK) {
        fail_scan(d, page->status, page->message);
        return;
    }
    if (buf_set(&d->after_key, bytes_of(page->next.key, page->next.key_len)) != KV_OK)
        cli_exit_without_memory();
    d->after = (struct kv_cursor){page->next.token, d->after_key.data, d->after_key.len};
    d->scan = page->done ? SCAN_FINISHED : SCAN_IDLE;
    d->has_gaps |= !page->complete;
    if (!page->done)
        cli_progress_draw(&d->progress, (double)page->next.token / 0x1p64, d->deleted, "keys");
    for (uint32_t i = 0; i < page->count; i++)
        delete_key(d, &page->entries[i]);
    scan_if_room(d);
}

static int report(struct deletion *d)
{
    const struct cli *cli = d->cli;
    bool complete = d->scan == SCAN_FINISHED && !d->has_gaps;
    cli_progress_clear(&d->progress);
    if (!complete)
        note_failure(d, d->has_gaps ? KV_E_UNAVAILABLE : KV_E_CLOSED);
    if (d->has_gaps)
        (void)fputs("kvcli: incomplete: some keys may remain, " CLI_BECAUSE_REPLICAS
                    "; repeat the command later\n",
                    stderr);
    if (stop_signal() && d->scan != SCAN_FINISHED)
        (void)fputs("kvcli: interrupted: some keys may remain\n", stderr);
    spared_report(d->spared);
    if (cli->json)
        json_print(json_pack("{s:s, s:I, s:I, s:b, s:o*, s:o*}", "status", kv_error_word(d->status),
                             "deleted", (json_int_t)d->deleted, "failed", (json_int_t)d->failed, "complete",
                             complete, "unordered",
                             d->unordered ? json_integer((json_int_t)d->unordered) : NULL, "spared",
                             d->spared ? json_integer((json_int_t)d->spared) : NULL));
    else
        printf("%" PRIu64 " deleted, %" PRIu64 " failed\n", d->deleted, d->failed);
    if (d->status == KV_OK && !d->deleted && !d->spared && strchr(cli->prefix, '*'))
        (void)fprintf(stderr, "kvcli: no key begins with '%s'; --prefix takes a prefix, not a pattern\n",
                      cli->prefix);
    return cli_exit_of(d->status);
}

static int run(struct deletion *d)
{
    stop_hold();
    scan_if_room(d);
    kv_wait(d->cli->kv);
    int exit = report(d);
    if (d->cli->interactive)
        stop_forget();
    else
        cli_end_stopped();
    return exit;
}

int cli_del_prefix(struct cli *cli)
{
    struct deletion d = {.cli = cli, .progress.shown = isatty(STDERR_FILENO) && !cli->json};
    uint64_t excluded = cli->given & (OPT_IF_STAMP | OPT_CAUSAL | OPT_CONTEXT);
    if (cli->argc > 1)
        return cli_usage(cli, "del takes either a key or --prefix");
    if (excluded)
        return cli_usage(cli, "--prefix cannot be combined with --%s", cli_option_word(excluded));
    int exit;
    if (key_parse(cli->prefix, &d.prefix) != KV_OK || d.prefix.len == 0)
        exit = cli_usage(cli, "--prefix %s is empty, which would delete every key", cli->prefix);
    else
        exit = cli_kv(cli) ? run(&d) : EXIT_USAGE;
    buf_deinit(&d.prefix);
    buf_deinit(&d.after_key);
    return exit;
}
