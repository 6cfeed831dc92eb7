/* kvcli: what its files share. One `struct cli` holds what the line said; every command is a function that is
 * given it. */
#ifndef CMD_KVCLI_H
#define CMD_KVCLI_H

#include <argp.h>
#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <stdio.h>

#include "base/buf.h"
#include "app/exit.h"
#include "report/json.h"
#include "report/words.h"
#include "kv.h"

#define CLI_ARGS_ANY INT_MAX /* A command takes as many arguments as it is given. */

#define CLI_CRDT_PREFIXES_MAX 64u /* A gateway takes as many. */

/* Options that only some commands take, as bits of a set. An enum would hold only 31 of them. */
#define OPT_BIT(n)     (UINT64_C(1) << (n))
#define OPT_TTL        OPT_BIT(0)
#define OPT_LITERAL    OPT_BIT(1)
#define OPT_LOCAL      OPT_BIT(2)
#define OPT_LIMIT      OPT_BIT(3)
#define OPT_CURSOR     OPT_BIT(4)
#define OPT_TSV        OPT_BIT(5)
#define OPT_FAILED     OPT_BIT(6)
#define OPT_FROM       OPT_BIT(7)
#define OPT_TO         OPT_BIT(8)
#define OPT_PERCENT    OPT_BIT(9)
#define OPT_ONCE       OPT_BIT(10)
#define OPT_PLAN       OPT_BIT(11)
#define OPT_NO_WAIT    OPT_BIT(12)
#define OPT_WEIGHT     OPT_BIT(13)
#define OPT_ZONE       OPT_BIT(14)
#define OPT_NULL       OPT_BIT(15) /* -0 */
#define OPT_FORMAT     OPT_BIT(16)
#define OPT_ENCODING   OPT_BIT(17)
#define OPT_REPLACE    OPT_BIT(18)
#define OPT_PARTIAL    OPT_BIT(19)
#define OPT_IF_ABSENT  OPT_BIT(20)
#define OPT_IF_STAMP   OPT_BIT(21)
#define OPT_FROM_NOW   OPT_BIT(22)
#define OPT_VALUES     OPT_BIT(23)
#define OPT_PREFIX     OPT_BIT(24)
#define OPT_EXEC       OPT_BIT(25)
#define OPT_OK_TO_STOP OPT_BIT(26) /* the nodes are the arguments */
#define OPT_INTERVAL   OPT_BIT(27)
#define OPT_EXPIRES    OPT_BIT(28)
#define OPT_CHECK      OPT_BIT(29)
#define OPT_QUORUM     OPT_BIT(30) /* -r, -w, --strict */
#define OPT_HOT        OPT_BIT(40)
#define OPT_SORT       OPT_BIT(41)
#define OPT_SEPARATOR  OPT_BIT(42)
#define OPT_TYPES      OPT_BIT(43)
#define OPT_INTO       OPT_BIT(45)
#define OPT_DEAD       OPT_BIT(46)
#define OPT_CAUSAL     OPT_BIT(31)
#define OPT_CONTEXT    OPT_BIT(32)
#define OPT_RECORDS    OPT_BIT(33)
#define OPT_BRIEF      OPT_BIT(34)
#define OPT_AFTER      OPT_BIT(35)
#define OPT_FIRST      OPT_BIT(36)
#define OPT_LAST       OPT_BIT(37)
#define OPT_REVERSE    OPT_BIT(38)
#define OPT_CONSISTENT OPT_BIT(39)
#define OPT_WITHIN     OPT_BIT(47)
#define OPT_DRY_RUN    OPT_BIT(48)

#define OPT_CRASH_AFTER    OPT_BIT(50)
#define OPT_CRDT_PREFIX    OPT_BIT(51)
#define OPT_COLLECTION_MAX OPT_BIT(52)
#define OPT_WAIT           OPT_BIT(53)
#define OPT_HOLD           OPT_BIT(54)

#define OPT_REQUIRE_CONSISTENT OPT_BIT(58)

/* What the options of a line ask for. */
enum cli_line { LINE_RUN, LINE_HELP, LINE_INVALID };

struct cli {
    struct kv *kv;
    /* The handle's. */
    const char *nodes;
    const char *via;
    const char *tls_dir, *datacenter; /* These and allow_remote are kept only for suggested commands. */
    bool allow_remote;
    uint8_t r, w;
    bool strict;
    bool local_quorum; /* From a line at the prompt. On the command line, it is a setting of the handle. */
    uint32_t timeout_ms;
    const char *session_path;
    struct session_file *session_file; /* while a command runs in a session */
    bool json;
    bool verbose;
    bool interactive;
    /* One command's. */
    enum cli_line line;
    struct pager *pager; /* See paged_pager. */
    uint64_t given;      /* OPT_ bits */
    uint64_t ttl_ms;
    uint32_t limit;
    const char *cursor;
    const char *separator, *after, *first, *last;
    const char *failed;
    const char *if_stamp;
    const char *context;
    const char *prefix, *within;
    const char *crdt_prefixes[CLI_CRDT_PREFIXES_MAX];
    uint32_t crdt_prefix_count;
    size_t collection_max_bytes;
    const char *exec;
    const char *crash_after;
    uint32_t interval_ms;
    const char *format, *encoding;
    const char *from, *to;
    uint32_t percent;
    uint32_t weight;
    uint32_t expires_s;
    uint16_t check_port;
    const char *zone;
    const char *into;
    uint64_t wait_ms, hold_ms;
    int words_after_dashes; /* How many words follow the line's first "--". */
    int argc;               /* the command's word first */
    char **argv;            /* cli_parse allocates the array, and cli_run_line frees it. */
    struct buf key;         /* that it is about, if it is: cli_key */
};

struct cli_command {
    const char *section; /* the heading in --help that begins with this command */
    const char *name;
    const char *alias;
    const char *arguments;
    const char *summary; /* one line of --help */
    const char *help;    /* what `kvcli help` adds to the summary */
    int least, most;     /* arguments */
    uint64_t options;
    int (*run)(struct cli *cli);
};

extern const struct cli_command CLI_COMMANDS[]; /* ends with a NULL name */

const struct cli_command *cli_find(const char *name);

/* Parses one line's words into `cli` and runs it; used by main and by the prompt. */
int cli_run_line(struct cli *cli, int argc, char **argv);

/* A wrong word: says what, shows the command's usage. Returns EXIT_USAGE. */
int cli_usage(const struct cli *cli, const char *format, ...) __attribute__((format(printf, 2, 3)));

/* The handle, opened at the first need. NULL after an error message. */
struct kv *cli_kv(struct cli *cli);

/* For a handle of one's own; what to say when it cannot be opened. */
struct kv_options cli_options(const struct cli *cli);
int cli_usage_nodes(const struct cli *cli);

/* What every request of this line has in common. */
struct kv_request cli_request(const struct cli *cli);

int cli_exit_of(int status);
[[noreturn]] void cli_exit_without_memory(void);

/* Reads a word that stands for a key (key.h) into cli->key. False when it cannot be one: says why, and
 * which exit status that is. */
bool cli_key(struct cli *cli, const char *word, int *exit);

/* Reads the argument of `option` (an OPT_ bit), a key or a part of one, into `out`. Does nothing if the option was not given.
 * Returns false after a usage message. */
bool cli_option_key(const struct cli *cli, uint64_t option, const char *word, struct buf *out);

/* Prints why something failed, with the numbers (text or JSON), and returns the exit status. */
int cli_fail(const struct cli *cli, const struct kv_result *r);
int cli_fail_status(const struct cli *cli, int status, const char *message);

/* options.c: a line's words into `cli`. EXIT_OK, or EXIT_USAGE after a message. */
int cli_parse(struct cli *cli, int argc, char **argv);
const char *cli_option_word(uint64_t set); /* the first of a set of OPT_ bits, as it is typed */

extern const struct argp_option CLI_OPTIONS[];       /* ends with a NULL name */
uint64_t cli_option_of(const struct argp_option *o); /* its OPT_ bit; 0 for a global option */

/* help.c */
void cli_help_overview(void);
void cli_help_command(const struct cli_command *c);

/* The commands, by file: data.c, scan.c, many.c, follow.c, bulk.c, dump.c, backup.c, restore.c, update.c,
 * cluster.c, fault.c, explain.c, watch.c, node.c, dns.c */
int cmd_put(struct cli *cli);
int cmd_get(struct cli *cli);
int cmd_del(struct cli *cli);
int cmd_add(struct cli *cli);
int cmd_expire(struct cli *cli);
int cmd_txn(struct cli *cli);
int cmd_lock(struct cli *cli);
int cmd_scan(struct cli *cli);
int cmd_follow(struct cli *cli);
int cmd_renew(struct cli *cli);
int cmd_load(struct cli *cli);
int cmd_import(struct cli *cli);
int cmd_dump(struct cli *cli);
int cmd_check(struct cli *cli);
int cmd_backup(struct cli *cli);
int cmd_restore(struct cli *cli);
int cmd_collections(struct cli *cli);
int cmd_status(struct cli *cli);
int cmd_health(struct cli *cli);
int cmd_ok_to_stop(struct cli *cli);
int cmd_ring(struct cli *cli);
int cmd_where(struct cli *cli);
int cmd_stats(struct cli *cli);
int cmd_explain(struct cli *cli);
int cmd_fault(struct cli *cli);
int cmd_repair(struct cli *cli);
int cmd_watch(struct cli *cli);
void watch_explain(void); /* what its page means, on standard output */
int cmd_node(struct cli *cli);
int cmd_dns(struct cli *cli);
int cmd_help(struct cli *cli);

/* After all is said: what was told to stop (app/stop.h) ends by the signal that said so. */
void cli_end_stopped(void);

/* A monotonic clock, for durations. kvcli never uses this machine's date for data, since it may be wrong. */
uint64_t cli_now_ms(void);

/* The cluster's clock in ms since 1970, or 0 if no node answers. The first call may wait for a node. */
uint64_t cli_cluster_ms(const struct cli *cli);

/* Reports that a listing may lack keys, on stderr and, with --json, in a line of output. Returns EXIT_UNAVAILABLE. */
int cli_incomplete(const struct cli *cli, const char *why);
#define CLI_BECAUSE_REPLICAS "because too many of their replicas are down, starting or catching up"
#define CLI_REPLICAS_DOWN    "some keys may be missing, " CLI_BECAUSE_REPLICAS

/* Whether argv[index] follows the line's "--". Such a value is only text. */
static inline bool cli_is_after_dashes(const struct cli *cli, int index)
{
    return index >= cli->argc - cli->words_after_dashes;
}

/* data.c: the value that argv[index] stands for: itself, @FILE, or - for standard input. KV_OK or a status
 * after a message. cli_read_source takes only the last two forms. */
int cli_read_value(struct cli *cli, int index, void **data, size_t *len);
int cli_read_source(const char *word, void **data, size_t *len);
int cli_finish(struct cli *cli, const struct kv_result *r,
               bool with_value); /* tells how a change ended; its exit status */
void cli_print_attempts(const struct cli *cli, const struct kv_result *r); /* for --verbose */
void cli_print_single_value(const struct cli *cli, const struct kv_result *r);

/* update.c: of put and del, whether they depend on what is there; then this does it. */
struct kv_update;
bool cli_has_condition(const struct cli *cli);
int cli_change_if(struct cli *cli, struct kv_update *update);
int cli_renew_if(struct cli *cli);
bool cli_parse_integer(const char *text, int64_t least, int64_t most, int64_t *out);

/* scan.c: the PREFIX of a line into cli->key; empty: there is none. */
int cli_prefix(struct cli *cli);

/* many.c: get with several keys; and a line (KEY, a tab, VALUE, both as key.h prints keys) or a JSON object. */
struct kv_key;
int cli_get_many(struct cli *cli);
void cli_print_value(struct cli *cli, const struct kv_key *key, const struct kv_result *r, struct buf *text,
                     int *exit);

/* prompt.c */
int cli_prompt(struct cli *cli);

/* Where $'@a' and $'-' keep their quotes for key_parse. */
enum cli_quotes { QUOTES_NOWHERE, QUOTES_BEFORE_DASHES, QUOTES_EVERYWHERE };

/* Splits a line in place into words, with the quotes and backslashes of a shell. Returns the number of words, or -1 for
 * an unclosed quote. */
int cli_split_words(char *line, char **words, enum cli_quotes kept);

/* The room that `words` needs for a line of this length. */
#define CLI_WORDS_IN(line_bytes) ((line_bytes) / 2 + 1)

#endif
