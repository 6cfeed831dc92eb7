/* kvcli txn: a transaction whose clauses come from the command line or from a file. */
#include <errno.h>
#include <stdlib.h>

#include "cmd/kvcli/key.h"
#include "cmd/kvcli/kvcli.h"
#include "app/file.h"
#include "app/output.h"
#include "report/json_txn.h"
#include "app/typed.h"
#include "model/collection/collection.h"

struct parser {
    struct cli *cli;
    struct txn_draft draft;
    char **words; /* The rest of the command line, or of one line of the file. */
    int count;
    bool from_file;
    struct buf key, value;
};

static const char *take_word(struct parser *p)
{
    if (p->count == 0)
        return NULL;
    p->count--;
    return *p->words++;
}

static int check_memory(struct parser *p, int rc)
{
    return rc ? txn_draft_fail(&p->draft, rc, "%s", kv_error_text(rc)) : KV_OK;
}

static int take_key(struct parser *p, const char *clause, struct kv_key *out)
{
    const char *word = take_word(p);
    if (!word)
        return txn_draft_fail(&p->draft, KV_E_INVALID, "'%s' needs a key", clause);
    buf_clear(&p->key);
    int rc = check_memory(p, key_parse(word, &p->key));
    *out = (struct kv_key){p->key.data, p->key.len};
    return rc;
}

static int take_value(struct parser *p, const char *clause)
{
    const char *word = take_word(p);
    if (!word)
        return txn_draft_fail(&p->draft, KV_E_INVALID, "'%s' needs a value", clause);
    buf_clear(&p->value);
    if ((p->cli->given & OPT_LITERAL) ||
        (!p->from_file && cli_is_after_dashes(p->cli, p->cli->argc - p->count - 1)))
        return check_memory(p, buf_append(&p->value, bytes_str(word)));
    if (strcmp(word, "-") == 0)
        return txn_draft_fail(
            &p->draft, KV_E_INVALID,
            "a value cannot come from standard input; use @FILE, or --literal to store '-'");
    if (word[0] != '@')
        return check_memory(p, key_parse(word, &p->value));
    void *data = NULL;
    size_t len = 0;
    if (cli_read_source(word, &data, &len) != KV_OK)
        return txn_draft_fail(&p->draft, KV_E_INVALID, "the value %.100s could not be read", word);
    int rc = buf_append(&p->value, bytes_of(data, len));
    free(data);
    return check_memory(p, rc);
}

static bool next_is(struct parser *p, const char *word)
{
    return p->count > 0 && strcmp(p->words[0], word) == 0 && take_word(p);
}

static int parse_condition(struct parser *p)
{
    struct kv_txn_condition condition = {0};
    int rc = take_key(p, "if", &condition.key);
    if (rc != KV_OK)
        return rc;
    if (next_is(p, "absent")) {
        condition.test = KV_TXN_ABSENT;
    } else if (next_is(p, "present")) {
        condition.test = KV_TXN_PRESENT;
    } else if (next_is(p, "=")) {
        rc = take_value(p, "if KEY =");
        condition.test = KV_TXN_VALUE;
        condition.value = p->value.data;
        condition.value_len = p->value.len;
    } else if (next_is(p, "stamp")) {
        const char *word = take_word(p);
        condition.test = KV_TXN_VERSION;
        if (!word || !stamp_parse(word, &condition.stamp))
            rc = txn_draft_fail(
                &p->draft, KV_E_INVALID,
                "'%.60s' is not a version; use the field \"stamp\" of kvcli --json txn get KEY",
                word ? word : "");
    } else {
        rc = txn_draft_fail(&p->draft, KV_E_INVALID,
                            "'if %.60s' must be followed by = VALUE, stamp STAMP, absent or present",
                            p->words[-1]);
    }
    return rc ? rc : txn_draft_condition(&p->draft, condition);
}

static int parse_put(struct parser *p)
{
    struct kv_txn_write write = {0};
    int rc = take_key(p, "put", &write.key);
    rc = rc ? rc : take_value(p, "put KEY");
    if (rc != KV_OK)
        return rc;
    write.value = p->value.data;
    write.value_len = p->value.len;
    if (next_is(p, "ttl")) {
        const char *word = take_word(p);
        int64_t seconds;
        if (!word || !cli_parse_integer(word, 1, TXN_TTL_MAX_S, &seconds))
            return txn_draft_fail(&p->draft, KV_E_INVALID, "ttl '%.60s': expected seconds, from 1 to %lld",
                                  word ? word : "", (long long)TXN_TTL_MAX_S);
        write.ttl_ms = (uint64_t)seconds * 1000;
    }
    return txn_draft_write(&p->draft, write);
}

static int parse_clause(struct parser *p)
{
    struct kv_key key = {0};
    if (next_is(p, "if"))
        return parse_condition(p);
    if (next_is(p, "put"))
        return parse_put(p);
    if (next_is(p, "get")) {
        int rc = take_key(p, "get", &key);
        return rc ? rc : txn_draft_read(&p->draft, key);
    }
    if (next_is(p, "del")) {
        int rc = take_key(p, "del", &key);
        return rc ? rc : txn_draft_write(&p->draft, (struct kv_txn_write){.key = key, .remove = true});
    }
    return txn_draft_fail(&p->draft, KV_E_INVALID, "expected if, get, put or del, but found '%.60s'",
                          p->words[0]);
}

static int parse_words(struct parser *p, char **words, int count)
{
    int rc = KV_OK;
    p->words = words;
    p->count = count;
    while (rc == KV_OK && p->count > 0)
        rc = parse_clause(p);
    p->words = NULL;
    return rc;
}

static int parse_line(struct parser *p, char *line)
{
    char **words = calloc(CLI_WORDS_IN(strlen(line)), sizeof *words);
    if (!words)
        return check_memory(p, KV_E_NO_MEMORY);
    int count = cli_split_words(line, words, QUOTES_EVERYWHERE);
    int rc = count >= 0 ? parse_words(p, words, count)
                        : txn_draft_fail(&p->draft, KV_E_INVALID, "the line has an unclosed quote");
    free(words);
    return rc;
}

static int parse_file(struct parser *p, const char *word)
{
    bool is_stdin = word[0] == '-';
    const char *name = is_stdin ? "standard input" : word + 1;
    FILE *file = is_stdin ? stdin : file_open(name);
    if (!file)
        return txn_draft_fail(&p->draft, KV_E_INVALID, "cannot read %.100s: %s", name, strerror(errno));
    struct typed text;
    int rc = KV_OK;
    typed_init(&text, file);
    for (char *line; rc == KV_OK && (line = typed_entry(&text));)
        rc = parse_line(p, line);
    if (text.problem)
        rc = txn_draft_fail(&p->draft, KV_E_INVALID, "%s", text.problem);
    if (rc != KV_OK) {
        char cause[sizeof p->draft.error];
        memcpy(cause, p->draft.error, sizeof cause);
        (void)txn_draft_fail(&p->draft, rc, "%.60s, line %llu: %s", name, (unsigned long long)text.number,
                             cause);
    }
    typed_deinit(&text);
    if (!is_stdin)
        (void)fclose(file);
    return rc;
}

/* ---- The result ---- */

#define SHOWN_VALUE_MAX_BYTES 60u

static const char *kind_text(enum collection_kind kind)
{
    return kind == COLLECTION_UNKNOWN ? "collection of an unknown type" : collection_name(kind);
}

static int append_key(struct kv_key key, struct buf *out)
{
    return key_print(bytes_of(key.data, key.len), false, out);
}

/* take_value reads the result back as the same bytes. */
static int append_value(struct bytes value, struct buf *out)
{
    return value.len && value.data[0] == '@' ? key_print_quoted(value, out) : key_print_value(value, out);
}

static int print_read(const struct kv_txn_entry *entry, struct buf *text)
{
    struct bytes value = bytes_of(entry->value, entry->value_len);
    enum collection_kind kind = collection_kind_of(value);
    int rc = append_key(entry->key, text);
    if (rc != KV_OK)
        return rc;
    if (!entry->found) {
        (void)fprintf(stderr, "kvcli: not found: %.*s\n", (int)text->len, (const char *)text->data);
        return KV_OK;
    }
    if (kind != COLLECTION_NONE)
        (void)fprintf(stderr, "kvcli: %.*s is a %s, printed as its stored bytes; kvcli get shows its items\n",
                      (int)text->len, (const char *)text->data, kind_text(kind));
    rc = buf_append_byte(text, '\t');
    rc = rc ? rc : append_value(value, text);
    rc = rc ? rc : buf_append_byte(text, '\n');
    if (rc == KV_OK)
        (void)fwrite(text->data, 1, text->len, stdout);
    return rc;
}

static void print_reads(const struct kv_txn_result *result)
{
    struct buf text = {0};
    for (uint32_t i = 0; i < result->read_count; i++) {
        buf_clear(&text);
        if (print_read(&result->reads[i], &text) != KV_OK)
            cli_exit_without_memory();
    }
    buf_deinit(&text);
}

static void describe_condition(const struct kv_txn_condition *condition, struct buf *text)
{
    char stamp[40];
    (void)buf_printf(text, "if ");
    (void)append_key(condition->key, text);
    if (condition->test == KV_TXN_VERSION) {
        (void)buf_printf(text, " stamp %s", stamp_text(condition->stamp, stamp));
    } else if (condition->test != KV_TXN_VALUE) {
        (void)buf_printf(text, condition->test == KV_TXN_PRESENT ? " present" : " absent");
    } else if (condition->value_len > SHOWN_VALUE_MAX_BYTES) {
        (void)buf_printf(text, " = (%zu bytes)", condition->value_len);
    } else {
        (void)buf_printf(text, " = ");
        (void)append_value(bytes_of(condition->value, condition->value_len), text);
    }
}

static void describe_entry(const struct kv_txn_entry *entry, enum kv_txn_test test, struct buf *text)
{
    struct bytes value = bytes_of(entry->value, entry->value_len);
    enum collection_kind kind = collection_kind_of(value);
    char stamp[40];
    (void)append_key(entry->key, text);
    if (!entry->found) {
        (void)buf_printf(text, " is absent");
        return;
    }
    if (kind != COLLECTION_NONE) {
        (void)buf_printf(text, " is a %s%s", kind_text(kind),
                         test == KV_TXN_VALUE ? ", which is compared by its stored bytes" : "");
    } else if (value.len > 0 && value.len <= SHOWN_VALUE_MAX_BYTES) {
        (void)buf_printf(text, " is ");
        (void)append_value(value, text);
    } else {
        (void)buf_printf(text, " has %zu bytes", value.len);
    }
    (void)buf_printf(text, " (stamp %s)", stamp_text(entry->stamp, stamp));
}

static void print_failed_condition(const struct kv_txn_condition *condition,
                                   const struct kv_txn_entry *actual)
{
    struct buf text = {0};
    (void)buf_printf(&text, "the condition '");
    describe_condition(condition, &text);
    (void)buf_printf(&text, "' does not hold: ");
    describe_entry(actual, condition->test, &text);
    (void)fprintf(stderr, "kvcli: aborted: %.*s\n", (int)text.len, text.len ? (const char *)text.data : "");
    buf_deinit(&text);
}

static int report(struct cli *cli, const struct kv_txn *txn, const struct kv_txn_result *result)
{
    if (cli->verbose)
        (void)fprintf(stderr, "kvcli: %s in %u us, %u attempts\n", txn_outcome_word(result->outcome),
                      result->us, result->attempts);
    /* Every status but this one and 0 tells a script that it may run the transaction again. */
    if (txn->write_count && (result->outcome == KV_TXN_COMMITTED || result->outcome == KV_TXN_UNKNOWN))
        output_set_failure_status(EXIT_TIMEOUT);
    if (cli->json)
        json_print(json_txn_result(result, true));
    else if (result->outcome == KV_TXN_COMMITTED)
        print_reads(result);
    else if (result->outcome == KV_TXN_ABORTED)
        print_failed_condition(&txn->conditions[result->failed], &result->actual);
    else
        (void)fprintf(stderr, "kvcli: %s: %s\n", kv_error_word(result->status), result->message);
    return result->outcome == KV_TXN_UNKNOWN ? EXIT_TIMEOUT : cli_exit_of(result->status);
}

static bool parse_step(const char *word, enum kv_txn_step *out)
{
    static const char *const WORDS[] = {[KV_TXN_STEP_PRIMARY_LOCKED] = "first-lock",
                                        [KV_TXN_STEP_LOCKED] = "locks",
                                        [KV_TXN_STEP_COMMITTED] = "commit",
                                        [KV_TXN_STEP_APPLIED] = "writes"};
    for (*out = KV_TXN_STEP_PRIMARY_LOCKED; *out <= KV_TXN_STEP_APPLIED; (*out)++)
        if (strcmp(word, WORDS[*out]) == 0)
            return true;
    return false;
}

static int run(struct cli *cli, const struct kv_txn *txn)
{
    enum kv_txn_step step = KV_TXN_STEP_NONE;
    if (cli->given & OPT_CRASH_AFTER && !parse_step(cli->crash_after, &step))
        return cli_usage(cli, "--crash-after '%s': expected first-lock, locks, commit or writes",
                         cli->crash_after);
    if (txn->condition_count + txn->read_count + txn->write_count == 0)
        return cli_usage(cli, "the transaction has no clauses");
    struct kv *kv = cli_kv(cli);
    if (!kv)
        return EXIT_USAGE;
    const struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    struct kv_txn_result result;
    kv_txn_stop_after(kv, step);
    (void)kv_txn_wait(kv, txn, &request, &result);
    return report(cli, txn, &result);
}

int cmd_txn(struct cli *cli)
{
    struct parser p = {.cli = cli};
    const char *first = cli->argv[1];
    p.from_file = cli->argc == 2 && (first[0] == '@' || strcmp(first, "-") == 0);
    txn_draft_init(&p.draft);
    int rc = p.from_file ? parse_file(&p, first) : parse_words(&p, cli->argv + 1, cli->argc - 1);
    const struct kv_txn txn = txn_draft_view(&p.draft);
    int exit = rc == KV_OK          ? run(cli, &txn)
               : rc == KV_E_INVALID ? cli_usage(cli, "%s", p.draft.error)
                                    : cli_fail_status(cli, rc, p.draft.error);
    txn_draft_deinit(&p.draft);
    buf_deinit(&p.key);
    buf_deinit(&p.value);
    return exit;
}
