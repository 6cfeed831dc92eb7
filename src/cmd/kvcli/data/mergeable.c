#include "cmd/kvcli/data/mergeable.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/print.h"

/* ---- output ---- */

/* Prints one line. `label` is a key that precedes the value, or is empty. */
static int print_line(struct bytes label, struct bytes value)
{
    struct buf line = {0};
    int rc = label.len ? key_print(label, false, &line) : KV_OK;
    if (rc == KV_OK && label.len)
        rc = buf_append_byte(&line, '\t');
    rc = rc ? rc : key_print_value(value, &line);
    rc = rc ? rc : buf_append_byte(&line, '\n');
    if (rc == KV_OK)
        (void)fwrite(line.data, 1, line.len, stdout);
    buf_deinit(&line);
    return rc;
}

static int print_lines(const struct cli *cli, struct bytes label, const struct kv_causal_result *r)
{
    int rc = KV_OK;
    if (r->kind != KV_KIND_CAUSAL && r->kind != KV_KIND_SET)
        rc = print_line(label, bytes_of(r->result.value, r->result.value_len));
    else
        for (size_t i = 0; rc == KV_OK && i < r->value_count; i++)
            rc = print_line(label, bytes_of(r->values[i].data, r->values[i].len));
    return rc == KV_OK ? EXIT_OK : cli_fail_status(cli, rc, kv_error_text(rc));
}

static int print_read(const struct cli *cli, const struct kv_causal_result *r)
{
    if (cli->json) {
        json_print(json_causal_result(buf_bytes(&cli->key), r, kv_time_ms(cli->kv)));
        return EXIT_OK;
    }
    if (r->kind == KV_KIND_COUNTER) {
        printf("%" PRId64 "\n", r->total);
        return EXIT_OK;
    }
    if (!kind_is_mergeable(r->kind) || (r->kind == KV_KIND_CAUSAL && r->value_count == 1)) {
        cli_print_single_value(cli, &r->result);
        return EXIT_OK;
    }
    int exit = print_lines(cli, (struct bytes){0}, r);
    if (r->kind == KV_KIND_CAUSAL) {
        (void)fflush(stdout);
        (void)fprintf(stderr,
                      "kvcli: the key has %zu siblings; to replace them, use put --causal --context %s\n",
                      r->value_count, r->context);
    }
    return exit;
}

/* A causal put prints no context: that context would cover siblings which the user has not seen. */
static void print_write(const struct cli *cli, enum kv_causal_action action, const struct kv_causal_result *r)
{
    const char *field = action == KV_COUNTER_ADD  ? "value"
                        : action == KV_SET_ADD    ? "added"
                        : action == KV_SET_REMOVE ? "removed"
                                                  : NULL;
    int64_t number = action == KV_COUNTER_ADD ? r->total : (int64_t)r->changed;
    if (cli->json) {
        json_t *o = json_result(buf_bytes(&cli->key), &r->result, false, 0);
        if (field)
            json_object_set_new(o, field, json_integer(number));
        json_print(o);
    } else if (field) {
        printf("%" PRId64 "\n", number);
    }
}

/* ---- requests ---- */

int cli_check_causal_options(const struct cli *cli)
{
    uint64_t excluded = cli->given & (OPT_TTL | OPT_IF_ABSENT | OPT_IF_STAMP);
    if ((cli->given & OPT_CONTEXT) && !(cli->given & OPT_CAUSAL))
        return cli_usage(cli, "--context requires --causal");
    if ((cli->given & OPT_CAUSAL) && excluded)
        return cli_usage(cli, "--causal cannot be combined with --%s", cli_option_word(excluded));
    return EXIT_OK;
}

int cli_run_causal(struct cli *cli, const struct kv_causal_op *op)
{
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    struct kv_request request = cli_request(cli);
    struct kv_causal_result r;
    kv_causal_wait(kv, cli->key.data, cli->key.len, op, &request, &r);
    cli_print_attempts(cli, &r.result);
    if (r.result.status == KV_E_TOO_LARGE && op->action == KV_CAUSAL_GET && !(cli->given & OPT_LOCAL))
        return paged_print(cli, buf_bytes(&cli->key), PRINT_VALUE);
    if (r.result.status != KV_OK)
        return cli_fail(cli, &r.result);
    if (op->action == KV_CAUSAL_GET || op->action == KV_COUNTER_GET || op->action == KV_SET_MEMBERS)
        return print_read(cli, &r);
    print_write(cli, op->action, &r);
    return EXIT_OK;
}

/* ---- listings ---- */

struct listed_key {
    const struct cli *cli;
    int *exit;
    size_t len;
    uint8_t data[];
};

static void raise_exit(int *exit, int status)
{
    *exit = status > *exit ? status : *exit;
}

static void on_listed(const struct kv_causal_result *r, void *arg)
{
    struct listed_key *listed = arg;
    struct bytes key = bytes_of(listed->data, listed->len);
    if (r->result.status == KV_OK && listed->cli->json)
        json_print(json_causal_result(key, r, kv_time_ms(listed->cli->kv)));
    else if (r->result.status == KV_OK)
        raise_exit(listed->exit, print_lines(listed->cli, key, r));
    else if (r->result.status != KV_E_NOT_FOUND) /* A key that was deleted meanwhile is left out. */
        raise_exit(listed->exit, cli_fail_status(listed->cli, r->result.status, r->result.message));
    free(listed);
}

void cli_list_mergeable(const struct cli *cli, struct bytes key, int *exit)
{
    static const struct kv_causal_op GET = {.action = KV_CAUSAL_GET};
    struct kv_request request = cli_request(cli);
    struct listed_key *listed = malloc(sizeof *listed + key.len);
    int rc = KV_E_NO_MEMORY;
    if (listed) {
        *listed = (struct listed_key){cli, exit, key.len};
        memcpy(listed->data, key.data, key.len);
        rc = kv_causal(cli->kv, key.data, key.len, &GET, &request, on_listed, listed);
    }
    if (rc != KV_OK) {
        free(listed);
        raise_exit(exit, cli_fail_status(cli, rc, kv_error_text(rc)));
    }
}

/* ---- counter and set ---- */

enum operands { OPERANDS_NONE, OPERANDS_AMOUNT, OPERANDS_MEMBERS };

struct subcommand {
    const char *name;
    enum kv_causal_action action;
    enum operands operands;
};

enum { ARG_SUBCOMMAND = 1, ARG_KEY, ARG_OPERANDS };

static int run_with_members(struct cli *cli, enum kv_causal_action action)
{
    struct buf *parsed = calloc((size_t)cli->argc, sizeof *parsed);
    struct kv_bytes *members = calloc((size_t)cli->argc, sizeof *members);
    size_t count = 0;
    int rc = parsed && members ? KV_OK : KV_E_NO_MEMORY;
    for (int i = ARG_OPERANDS; rc == KV_OK && i < cli->argc; i++, count++) {
        rc = cli_is_after_dashes(cli, i) ? buf_append(&parsed[count], bytes_str(cli->argv[i]))
                                         : key_parse(cli->argv[i], &parsed[count]);
        members[count] = (struct kv_bytes){parsed[count].data, parsed[count].len};
    }
    const struct kv_causal_op op = {.action = action, .members = members, .member_count = count};
    int exit = rc == KV_OK ? cli_run_causal(cli, &op) : cli_fail_status(cli, rc, kv_error_text(rc));
    for (size_t i = 0; i < count; i++)
        buf_deinit(&parsed[i]);
    free(parsed);
    free(members);
    return exit;
}

static int run_subcommand(struct cli *cli, const struct subcommand *table, const char *hint)
{
    const struct subcommand *s = table;
    while (s->name && strcmp(s->name, cli->argv[ARG_SUBCOMMAND]) != 0)
        s++;
    if (!s->name)
        return cli_usage(cli, "unknown subcommand '%s'%s", cli->argv[ARG_SUBCOMMAND], hint);
    if (s->operands == OPERANDS_NONE && cli->argc > ARG_OPERANDS)
        return cli_usage(cli, "%s %s: unexpected argument '%s'", cli->argv[0], s->name,
                         cli->argv[ARG_OPERANDS]);
    if (s->operands != OPERANDS_NONE && cli->argc == ARG_OPERANDS)
        return cli_usage(cli, "%s %s: an argument is missing", cli->argv[0], s->name);
    int exit = EXIT_OK;
    if (!cli_key(cli, cli->argv[ARG_KEY], &exit))
        return exit;
    if (s->operands == OPERANDS_MEMBERS)
        return run_with_members(cli, s->action);
    struct kv_causal_op op = {.action = s->action};
    if (s->operands == OPERANDS_AMOUNT &&
        !cli_parse_integer(cli->argv[ARG_OPERANDS], -KV_COUNTER_MAX, KV_COUNTER_MAX, &op.amount))
        return cli_usage(cli, "'%s' is not an integer from %" PRId64 " to %" PRId64, cli->argv[ARG_OPERANDS],
                         -KV_COUNTER_MAX, KV_COUNTER_MAX);
    return cli_run_causal(cli, &op);
}

int cmd_counter(struct cli *cli)
{
    static const struct subcommand SUBCOMMANDS[] = {
        {"add", KV_COUNTER_ADD, OPERANDS_AMOUNT},
        {"get", KV_COUNTER_GET, OPERANDS_NONE},
        {"del", KV_COUNTER_DEL, OPERANDS_NONE},
        {0},
    };
    return run_subcommand(cli, SUBCOMMANDS, "");
}

int cmd_set(struct cli *cli)
{
    static const struct subcommand SUBCOMMANDS[] = {
        {"add", KV_SET_ADD, OPERANDS_MEMBERS},
        {"remove", KV_SET_REMOVE, OPERANDS_MEMBERS},
        {"members", KV_SET_MEMBERS, OPERANDS_NONE},
        {"del", KV_SET_DEL, OPERANDS_NONE},
        {0},
    };
    return run_subcommand(cli, SUBCOMMANDS, "; to store a value, use kvcli put KEY VALUE");
}
