/* scan: keys in token order, resumable; in byte order, page by page; or as they were at one instant. */
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "cmd/kvcli/kvcli.h"
#include "app/cursor.h"
#include "app/output.h"
#include "base/arena.h"
#include "base/number.h"
#include "cmd/kvcli/data/mergeable.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/print.h"
#include "cmd/kvcli/suggest.h"
#include "kv_prefix.h"
#include "model/collection/collection.h"

#define SCAN_PAGE 1000u

/* Each of these options selects byte order. */
#define OPT_RANGE (OPT_SORT | OPT_SEPARATOR | OPT_REVERSE | OPT_FIRST | OPT_LAST | OPT_AFTER)

struct scan {
    struct cli *cli;
    struct kv_cursor after;
    struct buf key, text, large_keys;
    uint32_t left; /* still wanted; UINT32_MAX: all */
    uint64_t listed;
    uint64_t typed; /* The values whose text does not say what they are. */
    bool done, incomplete;
    int status;
    int exit; /* The worst exit status of printing a value. */
};

static void print_key(struct scan *s, const struct kv_scan_entry *e)
{
    if (s->cli->json) {
        json_print(json_entry(e));
        return;
    }
    bool whole = s->cli->given & OPT_NULL;
    buf_clear(&s->text);
    if (key_print(bytes_of(e->key, e->key_len), whole, &s->text) == KV_OK &&
        buf_append_byte(&s->text, whole ? 0 : '\n') == KV_OK)
        fwrite(s->text.data, 1, s->text.len, stdout);
}

static void print_value(struct scan *s, const struct kv_key *key, const struct kv_result *r)
{
    s->typed +=
        kind_is_mergeable(r->kind) || collection_kind_of(bytes_of(r->value, r->value_len)) != COLLECTION_NONE;
    cli_print_value(s->cli, key, r, &s->text, &s->exit);
}

static void note_large(struct scan *s, const struct kv_key *key)
{
    s->typed++;
    paged_note_key(&s->large_keys, bytes_of(key->data, key->len));
}

static void on_page(const struct kv_scan_page *page, void *arg);

static void on_values(const struct kv_many *page, void *arg)
{
    struct scan *s = arg;
    struct kv_result failure = {.status =
                                    page->count && page->status == KV_E_TOO_LARGE ? KV_OK : page->status,
                                .message = page->message};
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_result *r = page->results[i];
        if (r->status == KV_OK)
            print_value(s, &page->keys[i], r);
        else if (r->status == KV_E_TOO_LARGE)
            note_large(s, &page->keys[i]);
        else if (r->status != KV_E_NOT_FOUND && failure.status == KV_OK)
            failure = *r;
    }
    on_page(&(struct kv_scan_page){.status = failure.status,
                                   .message = failure.message,
                                   .done = page->done,
                                   .complete = page->complete,
                                   .next = page->next,
                                   .count = page->count},
            s);
}

static void fail(struct scan *s, int status, const char *message)
{
    s->status = status;
    s->done = true;
    cli_fail_status(s->cli, status, message);
}

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct scan *s = arg;
    if (page->status != KV_OK) {
        fail(s, page->status, page->message);
        return;
    }
    for (uint32_t i = 0; page->entries && i < page->count; i++)
        print_key(s, &page->entries[i]);
    s->listed += page->count;
    s->done = page->done;
    s->incomplete |= !page->complete;
    if (s->left != UINT32_MAX)
        s->left -= page->count < s->left ? page->count : s->left;
    buf_set(&s->key, bytes_of(page->next.key, page->next.key_len));
    s->after = (struct kv_cursor){page->next.token, s->key.data, s->key.len};
}

static void explain_wildcard(const struct cli *cli)
{
    if (cli->argc < 2 || !strchr(cli->argv[1], '*') || cli->json ||
        cli->given & (OPT_CURSOR | OPT_AFTER | OPT_FIRST | OPT_LAST))
        return;
    fprintf(stderr, "kvcli: no key begins with '%s'; scan takes a prefix, not a pattern. ", cli->argv[1]);
    int len = (int)strcspn(cli->argv[1], "*");
    if (len)
        fprintf(stderr, "Try the prefix '%.*s'\n", len, cli->argv[1]);
    else
        fputs("'kvcli scan' lists all keys\n", stderr);
}

/* The key is in the form that key_parse reads, because no argument can hold a NUL. */
static void print_after(struct scan *s)
{
    struct buf quoted = {0};
    buf_clear(&s->text);
    if (key_print(buf_bytes(&s->key), false, &s->text) != KV_OK || buf_append_byte(&s->text, 0) != KV_OK)
        cli_exit_without_memory();
    const char *word = (const char *)s->text.data;
    suggest_word(word, &quoted);
    if (s->cli->json)
        json_print(json_pack("{s:s}", "after", word));
    else
        (void)fprintf(stderr, "kvcli: more follows: --after %.*s\n", (int)quoted.len,
                      (const char *)quoted.data);
    buf_deinit(&quoted);
}

static void report_end(struct scan *s)
{
    if (s->listed == 0 && !s->incomplete)
        explain_wildcard(s->cli);
    if (s->typed && !s->cli->json && !isatty(STDOUT_FILENO))
        fprintf(stderr,
                "kvcli: warning: this listing shows counters, sets, causal keys and collections (%llu of its "
                "keys) only "
                "as text; kvcli dump makes a copy that can be loaded\n",
                (unsigned long long)s->typed);
    if (s->incomplete) {
        s->status = KV_E_UNAVAILABLE;
        cli_incomplete(s->cli, CLI_REPLICAS_DOWN);
    }
    if (s->done)
        return;
    if (s->cli->given & OPT_RANGE) {
        print_after(s);
        return;
    }
    buf_clear(&s->text);
    (void)cursor_write(&s->after, &s->text);
    if (s->cli->json)
        json_print(json_pack("{s:o}", "cursor", json_bytes(s->text.data, s->text.len)));
    else
        fprintf(stderr, "kvcli: more follows: --cursor '%.*s'\n", (int)s->text.len,
                (const char *)s->text.data);
}

int cli_prefix(struct cli *cli)
{
    buf_clear(&cli->key);
    return cli->argc > 1 ? key_parse(cli->argv[1], &cli->key) : KV_OK;
}

static void print_large_values(struct scan *s)
{
    int exit = paged_print_noted(s->cli, &s->large_keys);
    if (exit != EXIT_NOT_FOUND && exit > s->exit)
        s->exit = exit;
}

static void read_pages(struct scan *s, struct kv *kv)
{
    const struct cli *cli = s->cli;
    while (!s->done && s->left > 0 && output_flush()) {
        struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
        uint32_t limit = s->left < SCAN_PAGE ? s->left : SCAN_PAGE;
        struct bytes prefix = buf_bytes(&cli->key);
        int rc = cli->given & OPT_VALUES
                     ? kv_scan_values(kv, prefix.data, prefix.len, s->after, limit, &request, on_values, s)
                     : kv_scan(kv, prefix.data, prefix.len, s->after, limit, &request, on_page, s);
        if (rc != KV_OK)
            fail(s, rc, kv_reason());
        kv_wait(kv);
        print_large_values(s);
    }
}

/* ---- Byte order ---- */

struct range_line {
    struct kv_scan_entry entry; /* With --values, only its key is set. */
    struct kv_result result;    /* Only with --values. */
};

/* A mergeable key or a large collection is printed by a further read, for which a callback cannot wait. Each page is therefore
 * copied, and printed after its callback. */
struct range_scan {
    struct scan *scan;
    struct kv_range range;
    struct arena arena;
    struct range_line *lines;
    uint32_t count;
    struct bytes next;
};

static struct kv_key key_of(const struct buf *b)
{
    return (struct kv_key){b->data, b->len};
}

static const void *keep(struct range_scan *r, const void *data, size_t len)
{
    const void *copy = len ? (const void *)arena_copy(&r->arena, bytes_of(data, len)).data : "";
    if (!copy)
        cli_exit_without_memory();
    return copy;
}

static void keep_page(struct range_scan *r, uint32_t count, bool done, bool complete, struct kv_cursor next)
{
    r->lines = arena_alloc(&r->arena, (count + 1) * sizeof *r->lines);
    if (!r->lines)
        cli_exit_without_memory();
    r->count = count;
    r->next = bytes_of(keep(r, next.key, next.key_len), next.key_len);
    r->scan->done = done;
    r->scan->incomplete |= !complete;
}

static void on_range_keys(const struct kv_scan_page *page, void *arg)
{
    struct range_scan *r = arg;
    if (page->status != KV_OK) {
        fail(r->scan, page->status, page->message);
        return;
    }
    keep_page(r, page->count, page->done, page->complete, page->next);
    for (uint32_t i = 0; i < page->count; i++) {
        r->lines[i] = (struct range_line){.entry = page->entries[i]};
        r->lines[i].entry.key = keep(r, page->entries[i].key, page->entries[i].key_len);
    }
}

static void on_range_values(const struct kv_many *page, void *arg)
{
    struct range_scan *r = arg;
    if (page->status != KV_OK && page->count == 0) {
        fail(r->scan, page->status, page->message);
        return;
    }
    keep_page(r, page->count, page->done, page->complete, page->next);
    for (uint32_t i = 0; i < page->count; i++) {
        const struct kv_key *key = &page->keys[i];
        struct kv_result result = *page->results[i];
        result.value = keep(r, result.value, result.value_len);
        result.message = arena_printf(&r->arena, "%s", result.message ? result.message : "");
        result.coordinator = arena_printf(&r->arena, "%s", result.coordinator ? result.coordinator : "");
        r->lines[i] = (struct range_line){{.key = keep(r, key->data, key->len), .key_len = key->len}, result};
    }
}

static void print_line(struct range_scan *r, const struct range_line *line)
{
    struct scan *s = r->scan;
    const struct kv_key key = {line->entry.key, line->entry.key_len};
    bool is_level = kv_range_is_level(&r->range, key.data, key.len);
    if (is_level && s->cli->json) {
        json_print(json_pack("{s:o}", "prefix", json_bytes(key.data, key.len)));
    } else if (is_level || !(s->cli->given & OPT_VALUES)) {
        print_key(s, &line->entry);
    } else if (line->result.status == KV_OK) {
        print_value(s, &key, &line->result);
        if (kind_is_mergeable(line->result.kind))
            kv_wait(s->cli->kv);
    } else if (line->result.status == KV_E_TOO_LARGE) {
        note_large(s, &key);
        print_large_values(s);
    } else {
        fail(s, line->result.status, line->result.message);
    }
}

/* Prints the page, and leaves the key after which the listing continues in s->key. Returns false if --limit has cut it. */
static bool print_page(struct range_scan *r)
{
    struct scan *s = r->scan;
    uint32_t count = min_u32(r->count, s->left);
    for (uint32_t i = 0; i < count && s->status == KV_OK; i++)
        print_line(r, &r->lines[i]);
    s->listed += count;
    if (s->left != UINT32_MAX)
        s->left -= count;
    bool is_cut = count < r->count;
    if (is_cut && count > 0)
        r->next = bytes_of(r->lines[count - 1].entry.key, r->lines[count - 1].entry.key_len);
    if ((!is_cut || count > 0) && buf_set(&s->key, r->next) != KV_OK)
        cli_exit_without_memory();
    s->done &= !is_cut;
    return !is_cut;
}

static void read_range(struct scan *s, const struct kv_range *range)
{
    const struct cli *cli = s->cli;
    const struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    struct range_scan r = {.scan = s, .range = *range};
    arena_init(&r.arena, SIZE_MAX);
    do {
        arena_reset(&r.arena);
        r.range.after = key_of(&s->key);
        /* One entry beyond --limit shows whether more follows. */
        r.range.limit = s->left < SCAN_PAGE ? s->left + 1 : SCAN_PAGE;
        int rc = cli->given & OPT_VALUES
                     ? kv_scan_range_values(cli->kv, &r.range, &request, on_range_values, &r)
                     : kv_scan_range(cli->kv, &r.range, &request, on_range_keys, &r);
        if (rc != KV_OK)
            fail(s, rc, kv_reason());
        kv_wait(cli->kv);
    } while (s->status == KV_OK && print_page(&r) && !s->done && output_flush());
    arena_deinit(&r.arena);
}

/* Returns false after a usage message. */
static bool scan_range(struct scan *s)
{
    const struct cli *cli = s->cli;
    struct buf first = {0}, last = {0}, separator = {0};
    bool valid = cli_option_key(cli, OPT_FIRST, cli->first, &first) &&
                 cli_option_key(cli, OPT_LAST, cli->last, &last) &&
                 cli_option_key(cli, OPT_AFTER, cli->after, &s->key) &&
                 cli_option_key(cli, OPT_SEPARATOR, cli->separator, &separator);
    if (valid && last.len && bytes_cmp(buf_bytes(&first), buf_bytes(&last)) > 0) {
        (void)cli_usage(cli, "--first is larger than --last; it names the smallest key, also with --reverse");
        valid = false;
    }
    if (valid)
        read_range(s, &(struct kv_range){.prefix = key_of(&cli->key),
                                         .first = key_of(&first),
                                         .last = key_of(&last),
                                         .separator = key_of(&separator),
                                         .reverse = cli->given & OPT_REVERSE});
    buf_deinit(&first);
    buf_deinit(&last);
    buf_deinit(&separator);
    return valid;
}

/* ---- One instant ---- */

static void print_listed(struct scan *s, const struct kv_txn_entry *e)
{
    const struct kv_scan_entry entry = {.key = e->key.data,
                                        .key_len = e->key.len,
                                        .stamp = e->stamp,
                                        .value_len = (uint32_t)e->value_len,
                                        .ttl_ms = e->ttl_ms};
    if (!(s->cli->given & OPT_VALUES)) {
        print_key(s, &entry);
    } else if (s->cli->json) {
        json_t *o = json_entry(&entry);
        json_object_del(o, "size");
        json_object_set_new(o, "value", json_value(bytes_of(e->value, e->value_len), kv_time_ms(s->cli->kv)));
        json_print(o);
    } else {
        print_value(s, &e->key, &(struct kv_result){.value = e->value, .value_len = e->value_len});
    }
}

static void on_listing(const struct kv_listing *listing, void *arg)
{
    struct scan *s = arg;
    if (listing->status != KV_OK) {
        fail(s, listing->status, listing->message);
        return;
    }
    for (uint32_t i = 0; i < listing->count; i++)
        print_listed(s, &listing->entries[i]);
    s->listed = listing->count;
    s->done = true;
}

static void scan_consistent(struct scan *s)
{
    const struct cli *cli = s->cli;
    const struct kv_request request = {.timeout_ms = cli->timeout_ms, .via = cli->via};
    int rc = kv_list_consistent(cli->kv, cli->key.data, cli->key.len, 0, &request, on_listing, s);
    if (rc != KV_OK)
        fail(s, rc, kv_reason());
    kv_wait(cli->kv);
}

int cmd_scan(struct cli *cli)
{
    struct scan s = {.cli = cli, .left = cli->given & OPT_LIMIT ? cli->limit : UINT32_MAX};
    uint64_t partial = cli->given & ((OPT_RANGE & ~OPT_SORT) | OPT_LIMIT | OPT_CURSOR);
    if (cli->given & OPT_CONSISTENT && partial)
        return cli_usage(cli, "--consistent lists the whole prefix, so it cannot be combined with --%s",
                         cli_option_word(partial));
    if (cli->given & OPT_RANGE && cli->cursor)
        return cli_usage(cli,
                         "--cursor cannot be combined with --%s; --after continues a listing in byte order",
                         cli_option_word(cli->given & OPT_RANGE));
    if (cli->cursor && cursor_read(bytes_str(cli->cursor), &s.key, &s.after) != KV_OK)
        return cli_usage(cli, "--cursor '%s' is invalid; use the cursor that the previous scan printed",
                         cli->cursor);
    struct kv *kv = cli_kv(cli);
    if (!kv || cli_prefix(cli) != KV_OK)
        return EXIT_USAGE;
    if (cli->given & OPT_CONSISTENT)
        scan_consistent(&s);
    else if (!(cli->given & OPT_RANGE))
        read_pages(&s, kv);
    else if (!scan_range(&s))
        s.exit = EXIT_USAGE;
    if (s.status == KV_OK && s.exit != EXIT_USAGE && output_flush())
        report_end(&s);
    buf_deinit(&s.key);
    buf_deinit(&s.text);
    return s.status == KV_OK ? s.exit : cli_exit_of(s.status);
}
