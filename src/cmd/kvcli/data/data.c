/* put, get, del. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/question_time.h"
#include "model/collection/collection.h"
#include "app/file.h"
#include "app/locality.h"
#include "cmd/kvcli/data/del_prefix.h"
#include "cmd/kvcli/data/mergeable.h"
#include "kv_update.h"

#define READ_MAX (65u << 20) /* above the largest value any node takes: the node says the exact limit */

static int read_all(FILE *f, void **data, size_t *len)
{
    size_t cap = 64 << 10, n = 0, got;
    char *p = malloc(cap);
    while (p && (got = fread(p + n, 1, cap - n, f)) > 0) {
        n += got;
        if (n == cap && cap < READ_MAX) {
            char *more = realloc(p, cap *= 2);
            if (!more)
                free(p);
            p = more;
        } else if (n == cap) {
            free(p);
            return KV_E_TOO_LARGE;
        }
    }
    if (!p)
        return KV_E_NO_MEMORY;
    if (ferror(f)) {
        free(p);
        return KV_E_IO;
    }
    *data = p;
    *len = n;
    return KV_OK;
}

int cli_read_source(const char *word, void **data, size_t *len)
{
    bool input = strcmp(word, "-") == 0;
    FILE *f = input ? stdin : file_open(word + 1);
    if (!f) {
        fprintf(stderr, "kvcli: cannot read %s: %m (a value that begins with @ needs -- before it)\n",
                word + 1);
        return KV_E_INVALID;
    }
    int rc = read_all(f, data, len);
    if (!input)
        fclose(f);
    if (rc != KV_OK)
        fprintf(stderr, "kvcli: %s: %s\n", input ? "standard input" : word + 1, kv_error_text(rc));
    return rc;
}

int cli_read_value(struct cli *cli, int index, void **data, size_t *len)
{
    const char *word = cli->argv[index];
    bool is_text = (cli->given & OPT_LITERAL) || cli_is_after_dashes(cli, index);
    if (!is_text && (word[0] == '@' || strcmp(word, "-") == 0))
        return cli_read_source(word, data, len);
    *len = strlen(word);
    *data = strdup(word);
    return *data ? KV_OK : KV_E_NO_MEMORY;
}

void cli_print_attempts(const struct cli *cli, const struct kv_result *r)
{
    char stamp[40];
    if (cli->verbose)
        fprintf(stderr,
                "kvcli: %s by %s in %u us: asked %u, acknowledged %u (%u needed), %u hinted, %u attempts, "
                "stamp %s\n",
                kv_error_word(r->status), r->coordinator, r->us, r->asked, r->acked, r->needed, r->hinted,
                r->attempts, stamp_text(r->stamp, stamp));
    if (cli->verbose && r->unordered)
        fputs("kvcli: the write is unordered, so it is merged with other writes by timestamp\n", stderr);
}

int cli_finish(struct cli *cli, const struct kv_result *r, bool with_value)
{
    cli_print_attempts(cli, r);
    if (r->status != KV_OK)
        return cli_fail(cli, r);
    if (cli->json)
        json_print(json_result(buf_bytes(&cli->key), r, with_value, kv_time_ms(cli->kv)));
    return EXIT_OK;
}

/* A user who has chosen a quorum expects unordered writes, and scripts have --json. */
static int finish_write(struct cli *cli, const struct kv_result *r)
{
    const struct kv_locality *locality = locality_settings();
    bool chosen = cli->w || cli->local_quorum || (locality && locality->local_quorum);
    if (r->status == KV_OK && r->unordered && !chosen && !cli->verbose && !cli->json && isatty(STDERR_FILENO))
        (void)fputs(
            "kvcli: note: the write is unordered: some reads may miss it for now, and the last write wins\n",
            stderr);
    return cli_finish(cli, r, false);
}

int cmd_put(struct cli *cli)
{
    void *value = NULL;
    size_t len = 0;
    if (cli_check_causal_options(cli) != EXIT_OK || cli_read_value(cli, 2, &value, &len) != KV_OK)
        return EXIT_USAGE;
    if (cli->given & OPT_CAUSAL) {
        int exit = cli_run_causal(
            cli,
            &(struct kv_causal_op){.action = KV_CAUSAL_PUT, .value = {value, len}, .context = cli->context});
        free(value);
        return exit;
    }
    if (cli_has_condition(cli)) {
        int exit = cli_change_if(cli, &(struct kv_update){.value = value, .value_len = len});
        free(value);
        return exit;
    }
    struct kv *kv = cli_kv(cli);
    struct kv_request request = cli_request(cli);
    struct kv_result r;
    if (kv)
        kv_put_wait(kv, cli->key.data, cli->key.len, value, len, &request, &r);
    free(value);
    return kv ? finish_write(cli, &r) : EXIT_USAGE;
}

int cmd_del(struct cli *cli)
{
    if (cli->given & OPT_PREFIX)
        return cli_del_prefix(cli);
    if (cli_check_causal_options(cli) != EXIT_OK)
        return EXIT_USAGE;
    if (cli->given & OPT_CAUSAL)
        return cli_run_causal(cli, &(struct kv_causal_op){.action = KV_CAUSAL_DEL, .context = cli->context});
    if (cli_has_condition(cli))
        return cli_change_if(cli, &(struct kv_update){.what = KV_REMOVE});
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct kv_request request = cli_request(cli);
    struct kv_causal_result r;
    struct kv_request type_read = delete_type_read(request);
    kv_causal_wait(kv, cli->key.data, cli->key.len, &(struct kv_causal_op){.action = KV_CAUSAL_GET},
                   &type_read, &r);
    if (r.kind == KV_KIND_COUNTER) {
        request.r = type_read.r;
        kv_causal_wait(kv, cli->key.data, cli->key.len, &(struct kv_causal_op){.action = KV_COUNTER_DEL},
                       &request, &r);
    } else {
        kv_del_wait(kv, cli->key.data, cli->key.len, &request, &r.result);
    }
    return finish_write(cli, &r.result);
}

void cli_print_single_value(const struct cli *cli, const struct kv_result *r)
{
    struct bytes value = bytes_of(r->value, r->value_len);
    enum collection_kind kind = collection_open(value, &(struct collection){0});
    if (kind == COLLECTION_UNKNOWN)
        fputs("kvcli: warning: the value is a damaged collection, or one of a later release; its bytes are "
              "printed as JSON\n",
              stderr);
    if (kind != COLLECTION_NONE) {
        json_print(json_value(value, question_time_ms(r->asked_mark, kv_time_ms(cli->kv))));
        return;
    }
    fwrite(value.data, 1, value.len, stdout);
    if (isatty(STDOUT_FILENO) || cli->interactive)
        putchar('\n');
}

int cmd_get(struct cli *cli)
{
    return cli->argc == 2 ? cli_run_causal(cli, &(struct kv_causal_op){.action = KV_CAUSAL_GET})
                          : cli_get_many(cli);
}
