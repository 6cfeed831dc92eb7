/* What depends on what is there: add, expire, and put, del and renew with a condition. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "base/collection_magic.h"
#include "cmd/kvcli/kvcli.h"
#include "kv_gateway.h"
#include "kv_many.h"
#include "kv_update.h"

#define SECONDS_MAX 3153600000L /* a hundred years */

bool cli_parse_integer(const char *text, int64_t least, int64_t most, int64_t *out)
{
    char *end;
    errno = 0;
    *out = strtoll(text, &end, 10);
    return *text && !*end && errno == 0 && *out >= least && *out <= most;
}

static int ask(struct cli *cli, const struct kv_update *update, struct kv_result *r)
{
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct kv_request request = cli_request(cli);
    /* A failed condition needs only the version of a collection. Without the flag, libkv refuses roots and pages. */
    if (cli_has_condition(cli) && !collection_is_page_key(buf_bytes(&cli->key)) &&
        !collection_is_root(bytes_of(update->value, update->value_len)))
        request.flags |= KV_PAGED;
    kv_update_wait(kv, cli->key.data, cli->key.len, update, &request, r);
    return cli_finish(cli, r, update->what == KV_ADD_WITH_TTL);
}

bool cli_has_condition(const struct cli *cli)
{
    return cli->given & (OPT_IF_ABSENT | OPT_IF_STAMP);
}

static int parse_version(const struct cli *cli, struct kv_stamp *out)
{
    if (stamp_parse(cli->if_stamp, out))
        return EXIT_OK;
    return cli_usage(
        cli, "--if-stamp '%s' is not a version; use the field \"stamp\" of kvcli get KEY --strict --json",
        cli->if_stamp);
}

int cli_change_if(struct cli *cli, struct kv_update *update)
{
    struct kv_result r;
    if ((cli->given & OPT_IF_ABSENT) && (cli->given & OPT_IF_STAMP))
        return cli_usage(cli, "--if-absent and --if-stamp cannot be combined");
    update->condition = cli->given & OPT_IF_ABSENT ? KV_IF_ABSENT : KV_IF_STAMP;
    update->ttl_ms = cli->ttl_ms;
    if (cli->if_stamp && parse_version(cli, &update->stamp) != EXIT_OK)
        return EXIT_USAGE;
    return ask(cli, update, &r);
}

int cmd_add(struct cli *cli)
{
    struct kv_update update = {.what = KV_ADD_WITH_TTL, .ttl_ms = cli->ttl_ms};
    struct kv_result r;
    if (!cli_parse_integer(cli->argv[2], INT64_MIN, INT64_MAX, &update.number))
        return cli_usage(cli, "'%s' is not a 64-bit integer", cli->argv[2]);
    int exit = ask(cli, &update, &r);
    if (exit == EXIT_OK && !cli->json)
        printf("%.*s\n", (int)r.value_len, (const char *)r.value);
    return exit;
}

struct expiry {
    struct cli *cli;
    int exit;
};

static void on_renewed(const struct kv_many *many, void *arg)
{
    struct expiry *e = arg;
    e->exit = cli_finish(e->cli, many->results[0], false);
}

/* Unlike a plain KV_EXPIRE, kv_renew respects the TTLs of hash fields. */
static int renew_key(struct cli *cli, uint64_t ttl_ms, const struct kv_stamp *version)
{
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct expiry e = {.cli = cli};
    struct kv_key key = {cli->key.data, cli->key.len};
    struct kv_request request = cli_request(cli);
    int rc = version ? kv_renew_if(kv, key, *version, ttl_ms, &request, on_renewed, &e)
                     : kv_renew(kv, &key, 1, ttl_ms, &request, on_renewed, &e);
    if (rc != KV_OK)
        return cli_fail(cli, &(struct kv_result){.status = rc, .message = kv_reason(), .coordinator = ""});
    kv_wait(kv);
    return e.exit;
}

int cmd_expire(struct cli *cli)
{
    int64_t seconds;
    if (!cli_parse_integer(cli->argv[2], 0, SECONDS_MAX, &seconds))
        return cli_usage(cli, "'%s': expected a TTL in seconds, from 0 (permanent) to %ld", cli->argv[2],
                         SECONDS_MAX);
    return renew_key(cli, (uint64_t)seconds * 1000, NULL);
}

int cli_renew_if(struct cli *cli)
{
    struct kv_stamp version;
    if (cli->argc != 2 || cli->given & OPT_PREFIX)
        return cli_usage(cli, "renew --if-stamp needs exactly one key, and no --prefix");
    int exit = parse_version(cli, &version);
    return exit == EXIT_OK && cli_key(cli, cli->argv[1], &exit) ? renew_key(cli, cli->ttl_ms, &version)
                                                                : exit;
}
