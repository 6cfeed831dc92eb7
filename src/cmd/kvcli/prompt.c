/* The prompt: history and completion by libedit, one handle for all lines. */
#include <editline/readline.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "app/output.h"
#include "app/text.h"
#include "cmd/kvcli/import/url.h"
#include "cmd/kvcli/kvcli.h"
#include "cmd/kvcli/key.h"

/* Copies the $'...' from `from` to `end` to where the words are cut: what it means, or itself where only a
 * key can mean that (key.h), which is read later. Returns where it ends there; never behind `end`. */
static char *copy_quoted(char *out, const char *from, const char *end)
{
    struct buf meant = {0}, word = {0};
    char *text = strndup(from, (size_t)(end - from));
    struct bytes copy = bytes_of(from, (size_t)(end - from));
    if (text && key_parse(text, &meant) == KV_OK && key_print(buf_bytes(&meant), true, &word) == KV_OK &&
        bytes_eq(buf_bytes(&meant), buf_bytes(&word)))
        copy = buf_bytes(&meant);
    memmove(out, copy.data, copy.len);
    out += copy.len;
    free(text);
    buf_deinit(&meant);
    buf_deinit(&word);
    return out;
}

/* Whether the word is one $'...' that would name a file or standard input if it lost its quotes. */
static bool quotes_source(const char *from, const char *end)
{
    return (!*end || *end == ' ' || *end == '\t') && (from[2] == '@' || strncmp(from, "$'-'", 4) == 0);
}

int cli_split_words(char *line, char **words, enum cli_quotes kept)
{
    int n = 0;
    char *out = line;
    for (char *p = line; *p;) {
        while (*p == ' ' || *p == '\t')
            p++;
        if (!*p)
            break;
        words[n++] = out;
        char quote = 0;
        for (; *p && (quote || (*p != ' ' && *p != '\t')); p++) {
            const char *end = quote ? NULL : key_quoted_end(p);
            if (end && kept != QUOTES_NOWHERE && out == words[n - 1] && quotes_source(p, end)) {
                out = (char *)memmove(out, p, (size_t)(end - p)) + (end - p);
                p += end - p - 1;
            } else if (end) {
                out = copy_quoted(out, p, end);
                p += end - p - 1;
            } else if (quote ? *p == quote : (*p == '\'' || *p == '"')) {
                quote = quote ? 0 : *p;
            } else if (*p == '\\' && quote != '\'' && p[1] && (!quote || strchr("\"\\$`", p[1]))) {
                *out++ = *++p;
            } else {
                *out++ = *p;
            }
        }
        if (quote)
            return -1;
        if (*p)
            p++;
        *out++ = 0;
        if (kept == QUOTES_BEFORE_DASHES && strcmp(words[n - 1], "--") == 0)
            kept = QUOTES_NOWHERE;
    }
    return n;
}

static char *complete_command(const char *text, int state)
{
    static const char *const OTHERS[] = {"quit", "exit", NULL};
    static size_t at;
    if (state == 0)
        at = 0;
    for (;; at++) {
        size_t commands = 0;
        while (CLI_COMMANDS[commands].name)
            commands++;
        const char *word = at < commands ? CLI_COMMANDS[at].name : OTHERS[at - commands];
        if (!word)
            return NULL;
        if (strncmp(word, text, strlen(text)) == 0) {
            at++;
            return strdup(word);
        }
    }
}

/* The first word is a command; `explain` is followed by get or put; files are completed elsewhere. */
static char **complete(const char *text, int start, int end)
{
    (void)end;
    return start == 0 ? rl_completion_matches(text, complete_command) : NULL;
}

static const char *history_path(char out[4096])
{
    const char *state = getenv("XDG_STATE_HOME"), *home = getenv("HOME");
    if (state && *state)
        snprintf(out, 4096, "%s/kvcli_history", state);
    else if (home && *home)
        snprintf(out, 4096, "%s/.kvcli_history", home);
    else
        return NULL;
    return out;
}

/* A fresh line for the parser: what the command line said about nodes stays in force. */
static int run_words(const struct cli *base, struct kv **kv, char **argv, int argc)
{
    struct cli line = *base;
    line.kv = *kv;
    line.argc = 0;
    line.given = 0;
    line.context = NULL;
    line.key = (struct buf){0};
    line.interactive = true;
    int status = cli_run_line(&line, argc, argv);
    *kv = line.kv;
    buf_deinit(&line.key);
    return status;
}

static int run_line(struct cli *cli, char *text)
{
    char **argv = calloc(1 + CLI_WORDS_IN(strlen(text)), sizeof *argv);
    if (!argv)
        return cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    argv[0] = (char *)"kvcli";
    bool is_txn = strncmp(text + strspn(text, " \t"), "txn ", strlen("txn ")) == 0;
    int count = cli_split_words(text, argv + 1, is_txn ? QUOTES_BEFORE_DASHES : QUOTES_NOWHERE);
    int exit = count < 0 ? EXIT_USAGE : EXIT_OK;
    if (count < 0)
        fprintf(stderr, "kvcli: the line has an unclosed quote\n");
    else if (count > 0)
        exit = run_words(cli, &cli->kv, argv, count + 1);
    free(argv);
    return exit;
}

static bool is_quit(const char *line)
{
    return strcmp(line, "quit") == 0 || strcmp(line, "exit") == 0;
}

/* Lines from a pipe, however they were saved: no prompt, no history; the worst status counts. */
static int run_script(struct cli *cli)
{
    struct text text;
    struct bytes line;
    const char *problem = NULL;
    int worst = EXIT_OK, rc = text_init(&text, stdin, NULL);
    while (rc == KV_OK && output_flush() && (rc = text_next_utf8(&text, &line, &problem)) == 1) {
        char *copy = strndup((const char *)line.data, line.len);
        bool quit = !copy || is_quit(copy);
        int status = quit ? EXIT_OK : run_line(cli, copy);
        worst = status > worst ? status : worst;
        free(copy);
        rc = KV_OK;
        if (quit)
            break;
    }
    if (rc < 0) {
        fprintf(stderr, "kvcli: standard input, line %llu: %s\n", (unsigned long long)text.number, problem);
        worst = EXIT_USAGE;
    }
    text_deinit(&text);
    return worst;
}

int cli_prompt(struct cli *cli)
{
    char path[4096];
    const char *history = history_path(path);
    if (!isatty(STDIN_FILENO))
        return run_script(cli);
    rl_readline_name = (char *)"kvcli";
    rl_attempted_completion_function = complete;
    using_history();
    stifle_history(1000);
    if (history)
        read_history(history);
    puts("Gureum. 'help' lists the commands, 'quit' exits.");
    char *line;
    while ((line = readline("kv> ")) != NULL && !is_quit(line)) {
        if (*line && !may_hold_redis_password(line))
            add_history(line);
        run_line(cli, line);
        free(line);
        line = NULL;
        if (!output_flush())
            break;
    }
    free(line);
    if (history) {
        mode_t mask = umask(077); /* values may be private */
        write_history(history);
        umask(mask);
    }
    return EXIT_OK;
}
