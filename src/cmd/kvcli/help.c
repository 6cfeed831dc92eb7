/* The output of `kvcli --help` and `kvcli help`, laid out from the tables of commands and options.
 * scripts/packaging/man.awk and completion.bash read this layout. */
#include <argp.h>
#include <string.h>

#include "cmd/kvcli/guess.h"
#include "cmd/kvcli/kvcli.h"

#define WIDTH          76 /* leaves room for the indentation of a man page */
#define SUMMARY_COLUMN 28
#define OPTION_COLUMN  28

static const char INTRO[] = "Usage: kvcli [OPTION...] [COMMAND [ARGUMENT...]]\n"
                            "Reads and writes keys in a Gureum cluster, and administers the cluster.\n"
                            "Options may stand before or after the command. 'kvcli help COMMAND'\n"
                            "describes a command and its options. Without a command, kvcli opens a\n"
                            "prompt with history and completion. Every word after -- is an argument,\n"
                            "even if it is spelled like an option.\n";

static const char CLOSING[] = "\nExamples:\n"
                              "  kvcli put greeting 'hello, cloud'\n"
                              "  kvcli get greeting\n"
                              "  kvcli put photo @cat.jpg --ttl 3600\n"
                              "  kvcli put balance 100 --strict\n"
                              "  kvcli put flag -- --json                   # stores the text --json\n"
                              "  kvcli scan service/ --separator /          # lists one level\n"
                              "  kvcli del --prefix session/\n"
                              "  kvcli add visitors 1\n"
                              "  kvcli put --causal cart milk               # keeps concurrent values\n"
                              "  kvcli counter add views 1                  # works in a partition too\n"
                              "  kvcli put seat/7 anna --if-absent          # exits with 5 if it is taken\n"
                              "  kvcli del seat/7 --if-stamp VERSION        # as put --json printed it\n"
                              "  kvcli lock deploy -- make install          # one host at a time\n"
                              "  kvcli follow service/ --json               # each change, with its value\n"
                              "  kvcli renew --prefix service/web-7/ --ttl 10\n"
                              "  kvcli --via n2 get greeting --local\n"
                              "  kvcli load words.tsv && kvcli check words.tsv\n"
                              "  kvcli dns zone add example.lab\n"
                              "  kvcli dns add www.example.lab A 10.0.0.7\n"
                              "  kvcli node leave n3 --plan && kvcli node leave n3\n"
                              "  kvcli fault drop --percent 30 --to n3      # until kvcli fault clear\n"
                              "\nExit status:\n"
                              "  0  Success.\n"
                              "  1  The key was not found, or check found differences.\n"
                              "  2  The command line or an input file is invalid.\n"
                              "  3  Too few nodes are up: a request was not attempted, or a scan, dump,\n"
                              "     backup, renewal or del --prefix is incomplete. Also: load or check\n"
                              "     was given an incomplete export, or import lost its source.\n"
                              "  4  The request timed out. A write may or may not have taken effect.\n"
                              "  5  The condition does not hold, or health found a problem.\n"
                              "  6  The request or a zone file was refused, or another error occurred.\n"
                              "  7  No node is reachable.\n"
                              "\nkvcli lock passes on the exit status of its command, and adds these.\n"
                              "  121  The lock is busy, so the command was not run.\n"
                              "  122  The lock was lost, and the command was ended if it still ran.\n"
                              "  126  The command cannot be executed.\n"
                              "  127  The command was not found.\n";

/* Moves from `column` to column `indent`, on a new line if two spaces do not fit in between. */
static void move_to(int column, int indent)
{
    if (column > 0 && column + 2 > indent) {
        putchar('\n');
        column = 0;
    }
    printf("%*s", indent - column, "");
}

/* Prints `text` from column `indent` on, wrapped at WIDTH. The cursor is at `column`. */
static void print_wrapped(int column, int indent, const char *text)
{
    const size_t room = (size_t)(WIDTH - indent);
    while (*text) {
        size_t len = strcspn(text, "\n");
        if (len > room && *text != ' ') {
            const char *space = memrchr(text, ' ', room + 1);
            len = space ? (size_t)(space - text) : len;
        }
        move_to(column, indent);
        printf("%.*s\n", (int)len, text);
        text += len + (text[len] != 0);
        column = 0;
    }
}

static bool is_listed(const struct argp_option *o)
{
    return !(o->flags & OPTION_HIDDEN);
}

/* Describes the options in `set` (OPT_ bits). The empty set selects the global options. */
static void print_options(uint64_t set, int indent)
{
    for (const struct argp_option *o = CLI_OPTIONS; o->name; o++) {
        if (!is_listed(o) || (set ? !(set & cli_option_of(o)) : cli_option_of(o) != 0))
            continue;
        int column = printf("%*s", indent, "");
        if (o->key < 0x80)
            column += printf("-%c, ", o->key);
        column += printf("--%s%s%s", o->name, o->arg ? "=" : "", o->arg ? o->arg : "");
        print_wrapped(column, OPTION_COLUMN, o->doc);
    }
}

/* Names a command's own options below its line in the overview. */
static void print_option_names(uint64_t set)
{
    int column = 0;
    for (const struct argp_option *o = CLI_OPTIONS; o->name; o++) {
        char text[48];
        if (!is_listed(o) || !(set & cli_option_of(o)))
            continue;
        int len =
            snprintf(text, sizeof text, " [--%s%s%s]", o->name, o->arg ? " " : "", o->arg ? o->arg : "");
        if (column == 0 || column + len > WIDTH) {
            printf("%s     ", column ? "\n" : "");
            column = 5;
        }
        column += printf("%s", text);
    }
    if (column)
        putchar('\n');
}

static void print_overview(const struct cli_command *c)
{
    if (c->section)
        printf("\n%s:\n", c->section);
    const char *arguments = c->arguments;
    if (strstr(arguments, " | "))
        arguments = arguments[0] >= 'a' && arguments[0] <= 'z' ? "SUBCOMMAND ..." : "...";
    if (strncmp(arguments, "[--", 3) == 0) /* the line of options shows it */
        arguments = "";
    print_wrapped(printf("  %s %s", c->name, arguments), SUMMARY_COLUMN, c->summary);
    print_option_names(c->options & ~OPT_QUORUM);
}

void cli_help_overview(void)
{
    fputs(INTRO, stdout);
    for (const struct cli_command *c = CLI_COMMANDS; c->name; c++)
        print_overview(c);
    puts("\nOptions of all commands:");
    print_options(0, 2);
    print_wrapped(printf("  -?, --help"), OPTION_COLUMN, "Print this help, or the help of a command.");
    print_wrapped(printf("  -V, --version"), OPTION_COLUMN, "Print the version.");
    puts("\nOptions of put, get, del and other commands that use a quorum:");
    print_options(OPT_QUORUM, 2);
    fputs(CLOSING, stdout);
}

static void print_command(const struct cli_command *c, uint64_t options)
{
    printf("%s%s%s\n", c->name, *c->arguments ? " " : "", c->arguments);
    print_wrapped(0, 4, c->summary);
    if (c->help)
        print_wrapped(0, 4, c->help);
    if (options) {
        putchar('\n');
        print_options(options, 4);
    }
}

void cli_help_command(const struct cli_command *c)
{
    print_command(c, c->options);
    if (c->run == cmd_watch)
        watch_explain();
}

int cmd_help(struct cli *cli)
{
    if (cli->argc == 2) {
        const struct cli_command *c = cli_find(cli->argv[1]);
        if (!c)
            return guess_command(cli, cli->argv[1]);
        cli_help_command(c);
        return EXIT_OK;
    }
    for (const struct cli_command *c = CLI_COMMANDS; c->name; c++) {
        if (c != CLI_COMMANDS)
            putchar('\n');
        print_command(c, c->options & ~OPT_QUORUM);
    }
    return EXIT_OK;
}
