/* See print.h. The JSON is written in pieces, because its tree would take many times the memory of the collection. */
#include "cmd/kvcli/paged/print.h"

#include <inttypes.h>
#include <unistd.h>

#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/paged.h"
#include "report/json_text.h"

struct printing {
    struct cli *cli;
    struct bytes key;
    enum print_form form;
    struct cli_progress progress;
    uint64_t asked_ms; /* The time at which the fields of a hash are judged. */
    int exit;
};

static int append_head(const struct printing *p, const struct pager_result *r, uint64_t now_ms,
                       struct buf *out)
{
    char stamp[40];
    if (!p->cli->json && p->form == PRINT_VALUE)
        return KV_OK;
    if (!p->cli->json)
        return key_print(p->key, false, out) == KV_OK ? buf_append_byte(out, '\t') : KV_E_NO_MEMORY;
    int rc = buf_printf(out, "{\"status\":\"ok\",\"key\":");
    rc = rc ? rc : json_text_bytes(out, p->key);
    if (rc == KV_OK && r->expires_ms)
        rc = buf_printf(out, ",\"ttl_ms\":%" PRIu64, r->expires_ms > now_ms ? r->expires_ms - now_ms : 1);
    return rc ? rc : buf_printf(out, ",\"stamp\":\"%s\",\"value\":", stamp_text(r->version, stamp));
}

static void print_collection(const struct printing *p, const struct pager_result *r)
{
    struct json_text writer;
    struct buf text = {0};
    uint64_t now_ms = kv_time_ms(p->cli->kv);
    if (append_head(p, r, now_ms, &text) != KV_OK ||
        json_text_begin(&writer, buf_bytes(&r->value), p->asked_ms, &text) != KV_OK)
        cli_exit_without_memory();
    for (; writer.state != JSON_TEXT_DONE; buf_clear(&text)) {
        if (json_text_continue(&writer, &text) != KV_OK)
            cli_exit_without_memory();
        (void)fwrite(text.data, 1, text.len, stdout);
    }
    puts(p->cli->json ? "}" : "");
    buf_deinit(&text);
}

static void on_read(struct pager_result *r, void *arg)
{
    struct printing *p = arg;
    cli_progress_clear(&p->progress);
    p->progress.shown = false;
    if (r->status != KV_OK)
        p->exit = paged_fail(p->cli, p->key, r->status, r->message);
    else if (collection_bytes(buf_bytes(&r->value)) == 0)
        p->exit = paged_fail(p->cli, p->key, KV_E_BUSY,
                             "the collection was replaced while it was read; repeat the command");
    else
        print_collection(p, r);
}

int paged_print(struct cli *cli, struct bytes key, enum print_form form)
{
    struct printing p = {.cli = cli,
                         .key = key,
                         .form = form,
                         .asked_ms = cli_cluster_ms(cli),
                         .progress.shown = isatty(STDERR_FILENO) && !cli->json};
    struct walks walks = {.cli = cli, .progress = &p.progress};
    walks_add(&walks, &(struct pager_read){.key = key}, on_read, &p);
    walks_finish(&walks);
    return p.exit;
}

void paged_note_key(struct buf *keys, struct bytes key)
{
    if (collection_append_string(keys, key) != KV_OK)
        cli_exit_without_memory();
}

int paged_print_noted(struct cli *cli, struct buf *keys)
{
    int worst = EXIT_OK;
    for (struct bytes rest = buf_bytes(keys), key; collection_take_string(&rest, &key);) {
        int exit = paged_print(cli, key, PRINT_KEY_AND_VALUE);
        worst = exit > worst ? exit : worst;
    }
    buf_deinit(keys);
    return worst;
}
