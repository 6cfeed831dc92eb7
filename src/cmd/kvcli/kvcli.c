/* kvcli: the command line of a Gureum cluster. Runs a command and reports how it ended. */
#include "report/json.h"
#include "app/keys.h"
#include "app/os_clock.h"
#include "cmd/kvcli/kvcli.h"

#include <argp.h>
#include <signal.h>
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/output.h"
#include "app/stop.h"
#include "cmd/kvcli/guess.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/data/session.h"
#include "app/version.h"
#include "collection/pager/pager.h"
#include "kv_locality.h"
#include "model/limits.h"

int cli_usage(const struct cli *cli, const char *format, ...)
{
    const struct cli_command *c = cli->argc ? cli_find(cli->argv[0]) : NULL;
    va_list args;
    va_start(args, format);
    fputs("kvcli: ", stderr);
    vfprintf(stderr, format, args);
    va_end(args);
    if (c)
        fprintf(stderr, "\nUsage: kvcli [OPTIONS] %s%s%s\n", c->name, *c->arguments ? " " : "", c->arguments);
    else
        fputs("\nUsage: kvcli [OPTIONS] COMMAND ...; 'kvcli --help' lists the commands\n", stderr);
    return EXIT_USAGE;
}

struct kv_options cli_options(const struct cli *cli)
{
    const char *nodes = cli->nodes ? cli->nodes : getenv("KV_NODES");
    return (struct kv_options){.nodes = nodes && *nodes ? nodes : NULL, .via = cli->via};
}

int cli_usage_nodes(const struct cli *cli)
{
    if (keys_unusable())
        return cli_usage(cli, "%s", kv_reason());
    const char *nodes = cli_options(cli).nodes;
    return cli_usage(cli, "invalid nodes '%s'%s%s; expected HOST:PORT,...", nodes ? nodes : "",
                     cli->via ? " or --via " : "", cli->via ? cli->via : "");
}

struct kv *cli_kv(struct cli *cli)
{
    struct kv_options options = cli_options(cli);
    if (!cli->kv && keys_connect(&options, &cli->kv) != KV_OK)
        cli_usage_nodes(cli);
    return cli->kv && cli->session_file && !cli_session_attach(cli) ? NULL : cli->kv;
}

struct kv_request cli_request(const struct cli *cli)
{
    return (struct kv_request){
        .r = cli->r,
        .w = cli->w,
        .flags = (cli->strict ? (unsigned)KV_STRICT : 0u) |
                 (cli->given & OPT_LOCAL ? (unsigned)KV_LOCAL : 0u) |
                 (cli->local_quorum ? (unsigned)KV_LOCAL_QUORUM : 0u),
        .timeout_ms = cli->timeout_ms,
        .ttl_ms = cli->ttl_ms,
        .via = cli->via,
    };
}

int cli_exit_of(int status)
{
    switch (status) {
    case KV_OK: return EXIT_OK;
    case KV_E_NOT_FOUND: return EXIT_NOT_FOUND;
    case KV_E_UNAVAILABLE: return EXIT_UNAVAILABLE;
    case KV_E_TIMEOUT: return EXIT_TIMEOUT;
    case KV_E_CONDITION: return EXIT_CONDITION;
    case KV_E_NO_NODE: return EXIT_NO_NODE;
    default: return EXIT_REFUSED;
    }
}

int cli_fail_status(const struct cli *cli, int status, const char *message)
{
    if (cli->json)
        json_print(json_pack("{s:s, s:s}", "status", kv_error_word(status), "message", message));
    else
        fprintf(stderr, "kvcli: %s: %s\n", kv_error_word(status), message);
    return cli_exit_of(status);
}

int cli_fail(const struct cli *cli, const struct kv_result *r)
{
    if (cli->json) {
        json_t *o = json_result(buf_bytes(&cli->key), r, false, 0);
        /* Scripts take a stamp for the version of a value, so only --local shows that of a tombstone. */
        if (r->status == KV_E_NOT_FOUND && !(cli->given & OPT_LOCAL))
            json_object_del(o, "stamp");
        json_object_set_new(o, "message", json_string(r->message));
        json_object_set_new(o, "reachable", json_integer(r->reachable));
        json_print(o);
    } else if (r->status == KV_E_NOT_FOUND) {
        struct buf key = {0};
        key_print(buf_bytes(&cli->key), false, &key);
        fprintf(stderr, "kvcli: not found: %.*s%s\n", (int)key.len, (const char *)key.data,
                r->proven ? "" : " (not proven: a replica that is down or was not asked may have the key)");
        buf_deinit(&key);
    } else {
        fprintf(stderr, "kvcli: %s: %s\n", kv_error_word(r->status), r->message);
    }
    return cli_exit_of(r->status);
}

bool cli_key(struct cli *cli, const char *word, int *exit)
{
    buf_clear(&cli->key);
    int rc = key_parse(word, &cli->key);
    if (rc == KV_OK && cli->key.len > 0 && cli->key.len <= KEY_MAX_BYTES)
        return true;
    char text[40];
    snprintf(text, sizeof text, "a key must have 1 to %u bytes", KEY_MAX_BYTES);
    *exit = rc ? cli_fail_status(cli, rc, kv_error_text(rc))
               : cli_fail_status(cli, cli->key.len ? KV_E_TOO_LARGE : KV_E_INVALID, text);
    return false;
}

bool cli_option_key(const struct cli *cli, uint64_t option, const char *word, struct buf *out)
{
    if (!(cli->given & option))
        return true;
    if (key_parse(word, out) != KV_OK)
        cli_exit_without_memory();
    if (out->len > 0 && out->len <= KEY_MAX_BYTES)
        return true;
    (void)cli_usage(cli, "--%s must have 1 to %u bytes", cli_option_word(option), KEY_MAX_BYTES);
    return false;
}

void cli_end_stopped(void)
{
    output_flush();
    stop_release();
    if (stop_signal())
        raise(stop_signal());
}

uint64_t cli_now_ms(void)
{
    return os_clock_us(CLOCK_MONOTONIC) / 1000;
}

uint64_t cli_cluster_ms(const struct cli *cli)
{
    struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    if (kv_time_ms(cli->kv) == 0 && kv_status(cli->kv, &request, NULL, NULL) == KV_OK)
        kv_wait(cli->kv);
    return kv_time_ms(cli->kv);
}

int cli_incomplete(const struct cli *cli, const char *why)
{
    if (cli->json)
        json_print(json_pack("{s:s, s:b, s:s}", "status", kv_error_word(KV_E_UNAVAILABLE), "complete", false,
                             "message", why));
    fprintf(stderr, "kvcli: incomplete: %s\n", why);
    return EXIT_UNAVAILABLE;
}

static int run_command(struct cli *cli)
{
    const struct cli_command *c = cli_find(cli->argv[0]);
    if (!c)
        return guess_command(cli, cli->argv[0]);
    int n = cli->argc - 1;
    bool by_prefix = c->run == cmd_del && cli->given & OPT_PREFIX;
    if (n < c->least && !by_prefix)
        return cli_usage(cli, "%s: an argument is missing", c->name);
    int most = c->options & ~cli->given & OPT_OK_TO_STOP ? 0 : c->most;
    if (n > most)
        return cli_usage(cli, "%s: unexpected argument '%s'", c->name, cli->argv[1 + most]);
    if (cli->given & ~c->options)
        return cli_usage(cli, "%s does not take --%s", c->name, cli_option_word(cli->given & ~c->options));
    if (!(c->options & OPT_QUORUM) && (cli->r || cli->w || cli->strict))
        return cli_usage(cli, "%s does not take -r, -w or --strict", c->name);
    if (cli->given & OPT_OK_TO_STOP && n == 0)
        return cli_usage(cli, "%s: --ok-to-stop needs the name of at least one node", c->name);
    int exit;
    if (n > 0 && strncmp(c->arguments, "KEY", 3) == 0 && !cli_key(cli, cli->argv[1], &exit))
        return exit;
    return cli->session_path ? cli_run_in_session(cli, c) : c->run(cli);
}

static int run_parsed(struct cli *cli)
{
    if (cli->line == LINE_HELP) {
        const struct cli_command *c = cli->argc ? cli_find(cli->argv[0]) : NULL;
        if (c)
            cli_help_command(c);
        else
            cli_help_overview();
        return EXIT_OK;
    }
    if (cli->argc == 0)
        return cli->interactive ? EXIT_OK : cli_prompt(cli);
    return run_command(cli);
}

int cli_run_line(struct cli *cli, int argc, char **argv)
{
    int exit = cli_parse(cli, argc, argv);
    if (exit == EXIT_OK) {
        char name[NAME_MAX_BYTES + 1];
        const char *typed = cli->via;
        cli->via = guess_via(cli, name);
        exit = run_parsed(cli);
        cli->via = typed;
    }
    pager_destroy(cli->pager);
    cli->pager = NULL;
    free(cli->argv);
    return exit;
}

void cli_exit_without_memory(void)
{
    fputs("kvcli: out of memory; the output is incomplete\n", stderr);
    exit(output_failure_status());
}

int main(int argc, char **argv)
{
    struct cli cli = {.percent = 100};
    output_guard("kvcli", EXIT_REFUSED);
    json_watch_memory(cli_exit_without_memory);
    argp_program_version = GUREUM_VERSION_TEXT("kvcli");
    argp_err_exit_status = EXIT_USAGE;
    int status = cli_run_line(&cli, argc, argv);
    if (cli.kv)
        kv_disconnect(cli.kv);
    buf_deinit(&cli.key);
    return status;
}
