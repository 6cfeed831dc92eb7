/* The options of kvcli. help.c prints their descriptions under the commands that take them. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>

#include "app/flag.h"
#include "app/keys.h"
#include "app/locality.h"
#include "app/repeats.h"
#include "cmd/kvcli/kvcli.h"
#include "collection/pager/pager.h"
#include "cmd/kvcli/line.h"
#include "cmd/kvcli/data/mergeable.h"
#include "kv_lock.h"

enum {
    KEY_STRICT = 0x100,
    KEY_VIA,
    KEY_TIMEOUT,
    KEY_KEYS,
    KEY_JSON,
    KEY_SESSION,
    KEY_OF = 0x200, /* and the number of the OPT_ bit: those of single commands */
};
#define KEY(option) (KEY_OF + __builtin_ctzll(option))

const struct argp_option CLI_OPTIONS[] = {
    {"nodes", 'n', "HOST:PORT,...", 0,
     "Connect to these nodes first; one reachable node is enough. The default is $KV_NODES, or else "
     "127.0.0.1:7601 to 7605.",
     0},
    {"via", KEY_VIA, "NODE", 0,
     "Contact only this node (a name, HOST:PORT, or 2 for n2), which coordinates the request.", 0},
    {"tls-dir", KEY_KEYS, "DIR", 0,
     "Connect with the TLS credentials in DIR, or in a client file. The default is $KV_TLS_DIR, or else "
     "$KV_CLIENT_FILE, which also names the nodes.",
     0},
    {"timeout", KEY_TIMEOUT, "MS", 0,
     "Give up on a request after MS milliseconds. The default is 2000, plus 1000 per MiB of value.", 0},
    {"json", KEY_JSON, 0, 0, "Print one JSON object per line.", 0},
    {"verbose", 'v', 0, 0, "Report which nodes took part in a request.", 0},

    {"ttl", KEY(OPT_TTL), "SECONDS", 0, "Expire the keys, or a lock's lease, after this time.", 0},
    {"literal", KEY(OPT_LITERAL), 0, 0, "Store VALUE itself, even if it is - or begins with @.", 0},
    {"if-absent", KEY(OPT_IF_ABSENT), 0, 0, "Write only if the key does not exist.", 0},
    {"if-stamp", KEY(OPT_IF_STAMP), "STAMP", 0,
     "Write only if the key still has this version, which is the field \"stamp\" of get --json.", 0},
    {"causal", KEY(OPT_CAUSAL), 0, 0, "Write a causal key, which keeps concurrent values as siblings.", 0},
    {"context", KEY(OPT_CONTEXT), "CONTEXT", 0,
     "With --causal: replace the siblings that a read returned with this context, which is the field "
     "\"context\" of get --json.",
     0},
    {"crash-after", KEY(OPT_CRASH_AFTER), "STEP", 0,
     "For exercises: abandon the transaction after first-lock, locks, commit or writes, as a crashed client "
     "would.",
     0},
    {"local", KEY(OPT_LOCAL), 0, 0, "Read only the replica on the contacted node (see --via).", 0},
    {"limit", KEY(OPT_LIMIT), "N", 0, "List at most N keys or requests.", 0},
    {"cursor", KEY(OPT_CURSOR), "CURSOR", 0, "Continue the scan in token order that printed this cursor.", 0},
    {"values", KEY(OPT_VALUES), 0, 0, "Print each value too, as KEY<TAB>VALUE or in the JSON.", 0},
    {"sort", KEY(OPT_SORT), 0, 0, "List the keys in byte order.", 0},
    {"separator", KEY(OPT_SEPARATOR), "TEXT", 0,
     "List one level, as ls lists a folder. TEXT separates the levels, and deeper keys share one line.", 0},
    {"reverse", KEY(OPT_REVERSE), 0, 0, "List the keys in descending byte order.", 0},
    {"first", KEY(OPT_FIRST), "KEY", 0, "List in byte order, and omit the keys that are smaller than KEY.",
     0},
    {"last", KEY(OPT_LAST), "KEY", 0, "List in byte order, and omit the keys that are larger than KEY.", 0},
    {"after", KEY(OPT_AFTER), "KEY", 0,
     "Continue a listing in byte order after this key or level. Like --first and --last, it includes the "
     "prefix.",
     0},
    {"consistent", KEY(OPT_CONSISTENT), 0, 0,
     "List up to 10,000 keys in byte order, as they all were at one instant.", 0},
    {"prefix", KEY(OPT_PREFIX), "PREFIX", 0,
     "Act on every key that begins with PREFIX, which must not be empty. load and check put PREFIX before "
     "each key of the file.",
     0},
    {"within", KEY(OPT_WITHIN), "PREFIX", 0,
     "With --replace: replace PREFIX by a file whose keys already begin with it, such as a dump.", 0},
    {"crdt-prefix", KEY(OPT_CRDT_PREFIX), "PREFIX", OPTION_REPEATABLE,
     "Store the keys that begin with PREFIX as counters and sets that merge. Give the gateways' "
     "prefixes, with commas between them or by repeating the option.",
     0},
    {"collection-max", KEY(OPT_COLLECTION_MAX), "MIB", 0,
     "Copy collections up to this size, which should equal the gateways' --collection-max. The default is "
     "1024.",
     0},
    {"null", '0', 0, 0, "End each key with a NUL byte, for xargs -0.", 0},
    {"tsv", KEY(OPT_TSV), 0, 0, "Print tab-separated fields, for scripts.", 0},
    {"records", KEY(OPT_RECORDS), 0, 0,
     "Print the cluster's name, replication factor, members and ring changes, or an error code, as "
     "tab-separated records for scripts.",
     0},
    {"brief", KEY(OPT_BRIEF), 0, 0, "Omit the members' problems, which 'kvcli health' also reports.", 0},
    {"failed", KEY(OPT_FAILED), "FILE", 0, "Write the records that failed to FILE, ready to be loaded again.",
     0},
    {"format", KEY(OPT_FORMAT), "FORMAT", 0,
     "The format of the data. 'kvcli help load' and 'kvcli help dump' list the formats.", 0},
    {"encoding", KEY(OPT_ENCODING), "NAME", 0,
     "Convert the file from this encoding (see iconv -l); none reads raw bytes.", 0},
    {"replace", KEY(OPT_REPLACE), 0, 0,
     "Overwrite the keys that exist, except for locks that are in use. With load, also delete the keys of "
     "the prefix that the file lacks.",
     0},
    {"dry-run", KEY(OPT_DRY_RUN), 0, 0,
     "With --replace: list the keys that would be added, changed and deleted, and write nothing.", 0},
    {"require-consistent", KEY(OPT_REQUIRE_CONSISTENT), 0, OPTION_HIDDEN, 0, 0},
    {"types", KEY(OPT_TYPES), 0, 0, "Print JSON that names the type of every key.", 0},
    {"partial", KEY(OPT_PARTIAL), 0, 0, "Accept an unfinished, incomplete or inconsistent backup.", 0},
    {"from", KEY(OPT_FROM), "NODE", 0,
     "Affect only messages from this node. For a node that has left the ring, use former-member:ID, as "
     "'fault list' shows it.",
     0},
    {"from-now", KEY(OPT_FROM_NOW), 0, 0, "Skip the existing keys and print only later changes.", 0},
    {"exec", KEY(OPT_EXEC), "CMD", 0,
     "Run the shell command CMD at the start and whenever keys or values have changed, with the complete "
     "listing on its standard input.",
     0},
    {"interval", KEY(OPT_INTERVAL), "MS", 0,
     "With --exec: wait at least MS milliseconds between runs. The default is 1000.", 0},
    {"ok-to-stop", KEY(OPT_OK_TO_STOP), 0, 0,
     "Exit with 0 only if quorum operations would still succeed with the named nodes stopped.", 0},
    {"to", KEY(OPT_TO), "NODE", 0, "Inject the fault into this node only.", 0},
    {"plan", KEY(OPT_PLAN), 0, 0, "Show what would move or be lost, and change nothing.", 0},
    {"no-wait", KEY(OPT_NO_WAIT), 0, 0,
     "Do not wait for the operation to finish (node, replication, datacenter, repair), or for nodes that are "
     "down (backup, restore).",
     0},
    {"weight", KEY(OPT_WEIGHT), "W", 0, "With add --plan: the new node's weight, from 1 (the default) to 16.",
     0},
    {"zone", KEY(OPT_ZONE), "ZONE", 0,
     "With add --plan: the new node's zone. The default is a zone of its own.", 0},
    {"into", KEY(OPT_INTO), "DATACENTER", 0, "With add --plan: the new node's data centre.", 0},
    {"dead", KEY(OPT_DEAD), 0, 0,
     "With retire or recover: give up stopped nodes, and the writes that only they have.", 0},
    {"expires", KEY(OPT_EXPIRES), "SECONDS", 0,
     "With dns add or set: remove the record after this time unless it is added again. With lock: remove the "
     "key this long after the release and the hold.",
     0},
    {"check", KEY(OPT_CHECK), "tcp:PORT", 0,
     "With add or set: omit the address from answers while PORT accepts no connections.", 0},
    {"hot", KEY(OPT_HOT), 0, 0, "Print the busiest keys instead of the metrics.", 0},
    {"wait", KEY(OPT_WAIT), "SECONDS", 0,
     "Give up if the lock is still busy after this time; 0 does not wait. By default there is no limit.", 0},
    {"hold", KEY(OPT_HOLD), "SECONDS", 0,
     "Keep others out for at least this time after the grant. kvcli still exits when the command ends.", 0},
    {"once", KEY(OPT_ONCE), 0, 0, "Print the dashboard once and exit.", 0},
    {"percent", KEY(OPT_PERCENT), "P", 0, "Affect P percent of the messages. The default is 100.", 0},

    {"read-quorum", 'r', "N", 0, "Wait for N replicas to answer a read (R). The default is a majority.", 0},
    {"write-quorum", 'w', "N", 0, "Wait for N replicas to store a write (W). The default is a majority.", 0},
    {"strict", KEY_STRICT, 0, 0,
     "Use a strict quorum, in which fallback nodes do not count. With majorities, reads and writes of plain "
     "keys "
     "are then linearizable.",
     0},

    {"session", KEY_SESSION, "FILE", 0,
     "Never read an older version of a key than earlier commands with this FILE have read or written.", 0},

    {"datacenter", LOCALITY_KEY_DATACENTER, "NAME", 0,
     "Use only the nodes of this data centre. The default is $KV_DATACENTER; with --local-quorum, it is the "
     "data centre "
     "of the first address in --nodes.",
     0},
    {"local-quorum", LOCALITY_KEY_LOCAL_QUORUM, 0, 0,
     "Wait only for replicas in one data centre. Strict requests and conditional writes stay global. "
     "KV_LOCAL_QUORUM=1 has the same effect.",
     0},
    {"allow-remote", LOCALITY_KEY_ALLOW_REMOTE, 0, 0,
     "Fail over to another data centre, which may lack recent writes. KV_ALLOW_REMOTE=1 has the same effect.",
     0},

    {"keys", KEY_KEYS, "DIR", OPTION_HIDDEN, 0, 0},
    {0},
};

uint64_t cli_option_of(const struct argp_option *o)
{
    if (o->key == 'r' || o->key == 'w' || o->key == KEY_STRICT)
        return OPT_QUORUM;
    return o->key == '0' ? OPT_NULL : o->key >= KEY_OF ? OPT_BIT(o->key - KEY_OF) : 0;
}

/* At the prompt argp_error returns, so a bad value must also be recorded, or the command would run with it. */
static long number(struct argp_state *state, const char *flag, const char *arg, long min, long max)
{
    if (!flag_is_number(arg, min, max))
        ((struct cli *)state->input)->line = LINE_INVALID;
    return flag_number(state, flag, arg, min, max);
}

static uint64_t seconds(struct argp_state *state, const char *flag, const char *arg, long min, long max)
{
    if (!flag_is_number(arg, min, max)) {
        ((struct cli *)state->input)->line = LINE_INVALID;
        argp_error(state, "%s '%s': expected a number from %ld to %ld, in seconds", flag, arg, min, max);
    }
    return (uint64_t)strtol(arg, NULL, 10);
}

static uint64_t lock_time_ms(struct argp_state *state, const char *flag, const char *arg)
{
    return seconds(state, flag, arg, 0, KV_LOCK_TIME_MAX_MS / 1000) * 1000;
}

/* An unset shell variable gives an empty value, which would select every key or another cluster. */
static const char *nonempty(struct argp_state *state, const char *flag, const char *arg)
{
    if (!*arg) {
        ((struct cli *)state->input)->line = LINE_INVALID;
        argp_error(state, "%s must not be empty; is a shell variable unset?", flag);
    }
    return arg;
}

/* All lines of a prompt share one handle, so a line can choose its quorum but not its data centre. */
static error_t parse_locality(int key, const char *arg, struct argp_state *state)
{
    struct cli *c = state->input;
    if (key == LOCALITY_KEY_DATACENTER)
        c->datacenter = arg;
    c->allow_remote |= key == LOCALITY_KEY_ALLOW_REMOTE;
    if (!c->interactive)
        return locality_parse(key, arg, state);
    if (key == LOCALITY_KEY_LOCAL_QUORUM) {
        c->local_quorum = true;
        return 0;
    }
    argp_error(state, "--datacenter and --allow-remote apply to all lines; give them when you start kvcli");
    return EINVAL;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct cli *c = state->input;
    if (key >= KEY_OF && key < KEY_OF + 64)
        c->given |= OPT_BIT(key - KEY_OF);
    switch (key) {
    case 'n': c->nodes = nonempty(state, "--nodes", arg); break;
    case KEY_VIA: c->via = nonempty(state, "--via", arg); break;
    case KEY_KEYS:
        if (!*flag_tls_dir(state, arg))
            return EINVAL; /* At the prompt, the session must keep its credentials. */
        keys_set(arg);
        c->tls_dir = arg;
        break;
    case KEY_TIMEOUT: c->timeout_ms = (uint32_t)number(state, "--timeout", arg, 1, 600000); break;
    case 'r': c->r = (uint8_t)number(state, "-r", arg, 1, 7); break;
    case 'w': c->w = (uint8_t)number(state, "-w", arg, 1, 7); break;
    case KEY_SESSION: c->session_path = nonempty(state, "--session", arg); break;
    case KEY_STRICT: c->strict = true; break;
    case LOCALITY_KEY_DATACENTER:
    case LOCALITY_KEY_LOCAL_QUORUM:
    case LOCALITY_KEY_ALLOW_REMOTE: return parse_locality(key, arg, state);
    case KEY_JSON: c->json = true; break;
    case 'v': c->verbose = true; break;
    case '0': c->given |= OPT_NULL; break;
    case KEY(OPT_TTL): c->ttl_ms = seconds(state, "--ttl", arg, 1, 3153600000L) * 1000; break;
    case KEY(OPT_LIMIT): c->limit = (uint32_t)number(state, "--limit", arg, 1, 1000000000); break;
    case KEY(OPT_CURSOR): c->cursor = arg; break;
    case KEY(OPT_SEPARATOR): c->separator = nonempty(state, "--separator", arg); break;
    case KEY(OPT_AFTER): c->after = nonempty(state, "--after", arg); break;
    case KEY(OPT_FIRST): c->first = nonempty(state, "--first", arg); break;
    case KEY(OPT_LAST): c->last = nonempty(state, "--last", arg); break;
    case KEY(OPT_WITHIN): c->within = nonempty(state, "--within", arg); break;
    case KEY(OPT_CRASH_AFTER): c->crash_after = arg; break;
    case KEY(OPT_FAILED): c->failed = arg; break;
    case KEY(OPT_IF_STAMP): c->if_stamp = arg; break;
    case KEY(OPT_CONTEXT): c->context = nonempty(state, "--context", arg); break;
    case KEY(OPT_FORMAT): c->format = arg; break;
    case KEY(OPT_ENCODING): c->encoding = arg; break;
    case KEY(OPT_FROM): c->from = arg; break;
    case KEY(OPT_TO): c->to = arg; break;
    case KEY(OPT_EXPIRES): c->expires_s = (uint32_t)seconds(state, "--expires", arg, 1, 315360000L); break;
    case KEY(OPT_CHECK):
        if (strncmp(arg, "tcp:", 4) != 0) {
            argp_error(state, "--check '%s' is not tcp:PORT", arg);
            return EINVAL;
        }
        c->check_port = (uint16_t)number(state, "--check tcp:", arg + 4, 1, 65535);
        break;
    case KEY(OPT_PREFIX): c->prefix = nonempty(state, "--prefix", arg); break;
    case KEY(OPT_CRDT_PREFIX):
        if (c->crdt_prefix_count == CLI_CRDT_PREFIXES_MAX) {
            argp_error(state, "--crdt-prefix can be given at most %u times", CLI_CRDT_PREFIXES_MAX);
            return EINVAL;
        }
        c->crdt_prefixes[c->crdt_prefix_count++] = nonempty(state, "--crdt-prefix", arg);
        break;
    case KEY(OPT_COLLECTION_MAX):
        c->collection_max_bytes =
            (size_t)number(state, "--collection-max", arg, 1, PAGER_COLLECTION_MAX_BYTES >> 20) << 20;
        break;
    case KEY(OPT_EXEC): c->exec = nonempty(state, "--exec", arg); break;
    case KEY(OPT_INTERVAL): c->interval_ms = (uint32_t)number(state, "--interval", arg, 0, 3600000); break;
    case KEY(OPT_PERCENT): c->percent = (uint32_t)number(state, "--percent", arg, 0, 100); break;
    case KEY(OPT_WEIGHT): c->weight = (uint32_t)number(state, "--weight", arg, 1, 16); break;
    case KEY(OPT_WAIT): c->wait_ms = lock_time_ms(state, "--wait", arg); break;
    case KEY(OPT_HOLD): c->hold_ms = lock_time_ms(state, "--hold", arg); break;
    case KEY(OPT_ZONE): c->zone = arg; break;
    case KEY(OPT_INTO): c->into = nonempty(state, "--into", arg); break;
    case KEY(OPT_IF_ABSENT):
    case KEY(OPT_CAUSAL):
    case KEY(OPT_LITERAL):
    case KEY(OPT_LOCAL):
    case KEY(OPT_FROM_NOW):
    case KEY(OPT_VALUES):
    case KEY(OPT_SORT):
    case KEY(OPT_REVERSE):
    case KEY(OPT_CONSISTENT):
    case KEY(OPT_DRY_RUN):
    case KEY(OPT_TSV):
    case KEY(OPT_RECORDS):
    case KEY(OPT_BRIEF):
    case KEY(OPT_HOT):
    case KEY(OPT_ONCE):
    case KEY(OPT_OK_TO_STOP):
    case KEY(OPT_DEAD):
    case KEY(OPT_PLAN):
    case KEY(OPT_REPLACE):
    case KEY(OPT_REQUIRE_CONSISTENT):
    case KEY(OPT_TYPES):
    case KEY(OPT_PARTIAL):
    case KEY(OPT_NO_WAIT): break;
    case ARGP_KEY_INIT: state->child_inputs[0] = c; break;
    case ARGP_KEY_ARG: c->argv[c->argc++] = arg; break;
    default: return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

/* Takes --help away from argp. The option is not in CLI_OPTIONS because line_sort has its own rules for it. */
static error_t parse_help(int key, char *arg, struct argp_state *state)
{
    (void)arg;
    if (key != '?')
        return ARGP_ERR_UNKNOWN;
    struct cli *c = state->input;
    if (c->line == LINE_RUN)
        c->line = LINE_HELP;
    return 0;
}

static const struct argp_option HELP_OPTIONS[] = {
    {"help", '?', 0, OPTION_HIDDEN, 0, 0}, {"h", '?', 0, OPTION_HIDDEN, 0, 0}, {0}};
static const struct argp HELP_PARSER = {HELP_OPTIONS, parse_help, 0, 0, 0, 0, 0};
static const struct argp_child CHILDREN[] = {{&HELP_PARSER, 0, 0, 0}, {0}};
static const struct argp PARSER = {CLI_OPTIONS, parse, "[COMMAND [ARGUMENT...]]", 0, CHILDREN, 0, 0};

/* `explain put` takes a value, `explain get` none. */
static struct line_need need_of(const char *command, const char *next)
{
    const struct cli_command *c = cli_find(command);
    if (!c)
        return (struct line_need){0, CLI_ARGS_ANY, UINT64_MAX};
    bool value = c->run == cmd_explain && next && strcmp(next, "put") == 0;
    bool member = c->run == cmd_set && next && (strcmp(next, "add") == 0 || strcmp(next, "remove") == 0);
    uint64_t options = c->options | OPT_QUORUM | (value ? cli_find("put")->options : 0);
    return (struct line_need){value ? c->most : c->least + member, c->most, options};
}

static int refuse_gap(struct cli *cli, const struct line_gap *gap)
{
    if (gap->command)
        cli->argv[cli->argc++] = gap->command;
    if (!*gap->word)
        return cli_usage(cli, "option '%s' requires an argument; is a shell variable unset? Nothing was done",
                         gap->option);
    if (gap->option)
        return cli_usage(
            cli,
            "the argument of %s is missing before '%s'; is a shell variable unset? Nothing was done. "
            "If that is the argument, write %s%s%s",
            gap->option, gap->word, gap->option, gap->option[1] == '-' ? "=" : "", gap->word);
    return cli_usage(cli,
                     "%s: an argument is missing %s '%s'; is a shell variable unset? Nothing was done. "
                     "If that is the argument, write -- before it",
                     gap->command, strcmp(gap->word, "--") == 0 ? "after" : "before", gap->word);
}

/* A shell alias may set the other options, such as --timeout, and a command then overrides them on purpose. */
static bool is_meant_once(const struct argp_option *o)
{
    return (cli_option_of(o) & ~OPT_QUORUM) || o->key == 'n' || o->key == KEY_VIA || o->key == KEY_SESSION;
}

int cli_parse(struct cli *cli, int argc, char **argv)
{
    static const struct line_grammar GRAMMAR = {CLI_OPTIONS, cli_option_of, need_of};
    struct line_gap gap;
    cli->argv = calloc((size_t)argc + 1, sizeof *cli->argv);
    char **sorted = cli->argv ? calloc(2 * (size_t)argc + 2, sizeof *sorted) : NULL;
    if (!sorted)
        return cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    int count = line_sort(&GRAMMAR, argc, argv, sorted, &gap);
    if (gap.word) {
        free(sorted);
        return refuse_gap(cli, &gap);
    }
    for (int i = argc - 1; i > 0; i--)
        if (strcmp(argv[i], "--") == 0)
            cli->words_after_dashes = argc - 1 - i;
    int rc = argp_parse(&PARSER, count, sorted, cli->interactive ? ARGP_NO_EXIT : 0, NULL, cli);
    if (rc == 0)
        repeats_check_line(CLI_OPTIONS, is_meant_once, count, sorted);
    free(sorted);
    return rc == 0 && cli->line != LINE_INVALID ? EXIT_OK : EXIT_USAGE;
}

const char *cli_option_word(uint64_t set)
{
    const struct argp_option *o = CLI_OPTIONS;
    while (o->name && !(set & cli_option_of(o)))
        o++;
    return o->name ? o->name : "";
}
