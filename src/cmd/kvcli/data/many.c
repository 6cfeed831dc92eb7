/* Many keys at once: get with several, and renew. */
#include <stdlib.h>
#include <unistd.h>

#include "base/failure.h"
#include "base/number.h"
#include "base/question_time.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/data/mergeable.h"
#include "cmd/kvcli/data/records.h"
#include "cmd/kvcli/paged/print.h"
#include "cmd/kvcli/spared.h"
#include "model/collection/collection.h"
#include "kv_many.h"

#define BATCH_KEYS 64u /* Their values are in memory together. */
#define NAMED_MAX  5u  /* renew --prefix names this many of the keys that failed, and counts the rest. */

struct many {
    struct cli *cli;
    bool values; /* are printed */
    struct buf text, after_key, large_keys;
    struct kv_cursor after;
    uint64_t succeeded, failed, spared;
    bool done, incomplete;
    int exit;
};

/* A string as keys are printed, a collection as JSON: each is one line. */
static int append_value(struct bytes value, uint64_t now_ms, struct buf *out)
{
    if (collection_kind_of(value) == COLLECTION_NONE)
        return key_print_value(value, out);
    json_t *o = json_value(value, now_ms);
    char *json = json_dumps(o, JSON_COMPACT | JSON_ENCODE_ANY);
    int rc = json ? buf_append(out, bytes_str(json)) : KV_E_NO_MEMORY;
    free(json);
    json_decref(o);
    return rc;
}

void cli_print_value(struct cli *cli, const struct kv_key *key, const struct kv_result *r, struct buf *text,
                     int *exit)
{
    struct bytes bytes = bytes_of(key->data, key->len);
    buf_clear(text);
    if (kind_is_mergeable(r->kind))
        cli_list_mergeable(cli, bytes, exit);
    else if (cli->json)
        json_print(json_result(bytes, r, true, kv_time_ms(cli->kv)));
    else if (key_print(bytes, false, text) == KV_OK && buf_append_byte(text, '\t') == KV_OK &&
             append_value(bytes_of(r->value, r->value_len),
                          question_time_ms(r->asked_mark, kv_time_ms(cli->kv)), text) == KV_OK &&
             (strcmp(cli->argv[0], "scan") != 0 || !tsv_is_doubtful(buf_bytes(text)) ||
              isatty(STDOUT_FILENO) || tsv_quote_key(bytes, text) == KV_OK) &&
             buf_append_byte(text, '\n') == KV_OK)
        fwrite(text->data, 1, text->len, stdout);
}

static void fail(struct many *m, int exit)
{
    m->exit = exit > m->exit ? exit : m->exit;
}

static void report_key(struct many *m, struct bytes key, const struct kv_result *r)
{
    m->failed += r->status != KV_E_NOT_FOUND;
    fail(m, cli_exit_of(r->status));
    if (m->cli->json || r->status == KV_E_NOT_FOUND) {
        (void)buf_set(&m->cli->key, key);
        (void)cli_fail(m->cli, r);
        return;
    }
    buf_clear(&m->text);
    if ((!m->cli->prefix || m->failed <= NAMED_MAX) && key_print(key, false, &m->text) == KV_OK)
        fprintf(stderr, "kvcli: %s: %.*s: %.*s\n", kv_error_word(r->status), (int)m->text.len,
                (const char *)m->text.data, failure_cause_len(r->message), r->message);
}

static void on_keys(const struct kv_many *many, void *arg)
{
    struct many *m = arg;
    for (uint32_t i = 0; i < many->count; i++) {
        const struct kv_key *key = &many->keys[i];
        m->succeeded += many->results[i]->status == KV_OK;
        if (many->results[i]->status == KV_E_TOO_LARGE && m->values && !(m->cli->given & OPT_LOCAL))
            paged_note_key(&m->large_keys, bytes_of(key->data, key->len));
        else if (many->results[i]->status != KV_OK)
            report_key(m, bytes_of(key->data, key->len), many->results[i]);
        else if (m->values)
            cli_print_value(m->cli, key, many->results[i], &m->text, &m->exit);
    }
}

static int ask_batch(struct many *m, struct kv *kv, char *const *words, uint32_t count)
{
    struct buf parsed[BATCH_KEYS] = {0};
    struct kv_key keys[BATCH_KEYS] = {0};
    struct kv_request request = cli_request(m->cli);
    int rc = KV_OK;
    for (uint32_t i = 0; i < count && rc == KV_OK; i++) {
        rc = key_parse(words[i], &parsed[i]);
        keys[i] = (struct kv_key){parsed[i].data, parsed[i].len};
    }
    if (rc == KV_OK)
        rc = m->values ? kv_get_many(kv, keys, count, &request, on_keys, m)
                       : kv_renew(kv, keys, count, m->cli->ttl_ms, &request, on_keys, m);
    kv_wait(kv);
    fail(m, paged_print_noted(m->cli, &m->large_keys));
    for (uint32_t i = 0; i < count; i++)
        buf_deinit(&parsed[i]);
    return rc;
}

/* Checks all keys of the line before it asks for the first. */
static int ask_keys(struct many *m, struct kv *kv)
{
    struct cli *cli = m->cli;
    uint32_t end = (uint32_t)cli->argc;
    for (uint32_t i = 1; i < end; i++)
        if (!cli_key(cli, cli->argv[i], &m->exit))
            return m->exit;
    for (uint32_t first = 1; first < end; first += BATCH_KEYS) {
        int rc = ask_batch(m, kv, cli->argv + first, min_u32(end - first, BATCH_KEYS));
        if (rc != KV_OK)
            return cli_fail_status(cli, rc, rc == KV_E_NO_MEMORY ? kv_error_text(rc) : kv_reason());
    }
    return m->exit;
}

int cli_get_many(struct cli *cli)
{
    struct many m = {.cli = cli, .values = true};
    struct kv *kv = cli_kv(cli);
    int exit = kv ? ask_keys(&m, kv) : EXIT_USAGE;
    buf_deinit(&m.text);
    return exit;
}

/* ---- renew ---- */

static void on_page(const struct kv_many *page, void *arg)
{
    struct many *m = arg;
    on_keys(page, m);
    m->spared += page->spared;
    bool scanned = page->status == KV_OK || page->count > 0;
    if (!scanned)
        fail(m, cli_fail_status(m->cli, page->status, page->message));
    m->incomplete |= scanned && !page->complete;
    m->done = page->done || !scanned; /* Keys that fail must not cost the later keys their renewal. */
    (void)buf_set(&m->after_key, bytes_of(page->next.key, page->next.key_len));
    m->after = (struct kv_cursor){page->next.token, m->after_key.data, m->after_key.len};
}

static int renew_prefix(struct many *m, struct kv *kv)
{
    struct cli *cli = m->cli;
    struct kv_request request = cli_request(cli);
    buf_clear(&cli->key);
    if (key_parse(cli->prefix, &cli->key) != KV_OK || cli->key.len == 0)
        return cli_usage(cli, "--prefix %s is empty or invalid", cli->prefix);
    while (!m->done) {
        int rc =
            kv_scan_renew(kv, cli->key.data, cli->key.len, m->after, 0, cli->ttl_ms, &request, on_page, m);
        if (rc != KV_OK)
            return cli_fail_status(cli, rc, kv_reason());
        kv_wait(kv);
    }
    if (m->incomplete)
        fail(m, cli_fail_status(cli, KV_E_UNAVAILABLE,
                                "some keys may not have been renewed, " CLI_BECAUSE_REPLICAS));
    spared_report(m->spared);
    if (!m->succeeded && !m->exit)
        m->exit = cli_fail_status(cli, KV_E_NOT_FOUND,
                                  m->spared ? "only locks have this prefix" : "no key has this prefix");
    return m->exit;
}

int cmd_renew(struct cli *cli)
{
    struct many m = {.cli = cli};
    if (!cli->ttl_ms || (cli->argc > 1) == (cli->prefix != NULL))
        return cli_usage(cli, "renew needs --ttl, and either keys or --prefix");
    if (cli->given & OPT_IF_STAMP)
        return cli_renew_if(cli);
    struct kv *kv = cli_kv(cli);
    int exit = !kv ? EXIT_USAGE : cli->prefix ? renew_prefix(&m, kv) : ask_keys(&m, kv);
    if (!cli->json && exit > EXIT_NOT_FOUND && m.succeeded + m.failed > 1)
        fprintf(stderr, "kvcli: %llu renewed, %llu failed%s\n", (unsigned long long)m.succeeded,
                (unsigned long long)m.failed,
                cli->prefix && m.failed > NAMED_MAX ? "; --json lists every failed key" : "");
    buf_deinit(&m.text);
    buf_deinit(&m.after_key);
    return exit;
}
