/* kvcli import copies the keys of a running Redis. It takes one page of SCAN at a time, and divides the page into groups of
 * bounded size. Reading a group and storing it do not overlap, so a slow Redis cannot make the cluster's requests time out. */
#include <inttypes.h>
#include <stdlib.h>
#include <unistd.h>

#include "cmd/kvcli/import/fetch.h"
#include "cmd/kvcli/import/import_crdt.h"
#include "cmd/kvcli/import/plan.h"
#include "cmd/kvcli/import/rdb.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/paged.h"
#include "cmd/kvcli/spared.h"
#include "app/progress_line.h"
#include "app/human.h"
#include "app/stop.h"
#include "base/number.h"
#include "model/collection/database.h"
#include "kv_update.h"

#define SCAN_ARGUMENTS "COUNT 2000"
#define GROUP_BYTES    (16u << 20)
#define PUTS_IN_FLIGHT 1024u
#define ATTEMPTS \
    3u /* For a key that changes while it is read, or whose write fails for a reason that may pass. */
#define SOURCE_TIMEOUT_MS 10000u
#define SHOWN_KEY_BYTES   200u

struct import {
    struct cli *cli;
    struct redis_url url;
    struct import_plan plan;
    struct import_failure failure;
    struct source source;
    uint32_t database;
    bool field_ttls;
    struct buf pattern; /* For SCAN's MATCH. */
    struct buf text;
    uint64_t imported, failed, vanished, unordered, spared;
    uint64_t begun_ms;
    struct cli_progress progress;
};

/* ---- storing ---- */

struct writer {
    struct import *import;
    struct import_keys keys;
    size_t next;
    uint32_t in_flight;
    int outage; /* The status of the last write that failed because of the cluster rather than the key; or KV_OK. */
};

struct put {
    struct writer *writer;
    struct import_key *key;
    struct spare_order order;
    bool merges, pages;
    uint8_t name[]; /* The key as it is stored. */
};

static void send_puts(struct writer *w);

static void note_result(struct writer *w, struct import_key *key, int status, const char *message)
{
    bool may_pass = status == KV_E_TIMEOUT || status == KV_E_UNAVAILABLE || status == KV_E_OVERLOADED ||
                    status == KV_E_NO_NODE || status == KV_E_FULL;
    if (status == KV_OK) {
        key->state = IMPORT_STORED;
        return;
    }
    import_key_fail(key, "%s: %s", kv_error_word(status), message);
    if (may_pass) {
        w->outage = status;
        key->state = IMPORT_FETCHED;
    }
}

static void end_put(struct put *put)
{
    struct writer *w = put->writer;
    free(put);
    w->in_flight--;
    send_puts(w);
}

static void on_put(const struct kv_result *r, void *arg)
{
    struct put *put = arg;
    put->writer->import->unordered += r->unordered;
    note_result(put->writer, put->key, r->status, r->message);
    end_put(put);
}

static int store_key(struct put *put)
{
    struct cli *cli = put->writer->import->cli;
    const struct spare_order *o = &put->order;
    if (put->merges)
        return import_crdt_store(cli->kv, o->key, put->key, &o->request, on_put, put);
    if (put->pages)
        return paged_store(cli, o->key, o->value, KV_ALWAYS, &o->request, on_put, put);
    return kv_put(cli->kv, o->key.data, o->key.len, o->value.data, o->value.len, &o->request, on_put, put);
}

static void on_examined(const struct spare_result *r, void *arg)
{
    struct put *put = arg;
    struct import *im = put->writer->import;
    if (r->outcome == SPARE_SPARED) {
        put->key->state = IMPORT_SPARED;
        spared_note(&im->spared, &im->progress, r);
        end_put(put);
    } else if (r->outcome == SPARE_NO_LOCK) {
        int rc = store_key(put);
        if (rc != KV_OK)
            on_put(&(struct kv_result){.status = rc, .message = kv_reason()}, put);
    } else {
        on_put(&r->result, put);
    }
}

/* Commas separate the prefixes, as in the gateway's option. */
static bool starts_with_any(struct bytes name, const char *prefixes)
{
    for (size_t len; *prefixes; prefixes += len + (prefixes[len] == ',')) {
        len = strcspn(prefixes, ",");
        if (len > 0 && bytes_starts_with(name, bytes_of(prefixes, len)))
            return true;
    }
    return false;
}

static bool has_crdt_prefix(const struct cli *cli, const struct import_key *key)
{
    for (uint32_t i = 0; i < cli->crdt_prefix_count; i++)
        if (starts_with_any(buf_bytes(&key->name), cli->crdt_prefixes[i]))
            return true;
    return false;
}

static void send_put(struct writer *w, struct import_key *key)
{
    struct import *im = w->import;
    struct kv_request request = cli_request(im->cli);
    if (key->expires_ms && key->expires_ms <= kv_time_ms(im->cli->kv)) {
        key->state = IMPORT_VANISHED;
        return;
    }
    bool merges = has_crdt_prefix(im->cli, key);
    const char *problem = merges ? import_crdt_problem(key) : NULL;
    if (problem) {
        import_key_fail(key, "%s", problem);
        return;
    }
    request.ttl_ms = key->expires_ms;
    request.flags |= key->expires_ms ? (unsigned)KV_UNTIL : 0U;
    struct bytes prefix = database_prefix(im->database), value = buf_bytes(&key->value);
    struct put *put = malloc(sizeof *put + prefix.len + key->name.len);
    if (!put) {
        import_key_fail(key, "%s", kv_error_text(KV_E_NO_MEMORY));
        return;
    }
    bool pages = paged_is_wanted(im->cli, value, collection_counted_bytes(value) > w->keys.inline_max_bytes);
    struct spare_order order = {merges || pages ? SPARE_REPLACE_LATER : SPARE_REPLACE,
                                bytes_of(put->name, prefix.len + key->name.len), value, request};
    *put = (struct put){w, key, order, merges, pages};
    (void)bytes_put(bytes_put(put->name, prefix), buf_bytes(&key->name));
    int rc = uv_spare(im->cli->kv, &put->order, on_examined, put);
    if (rc == KV_OK) {
        w->in_flight++;
        return;
    }
    note_result(w, key, rc, kv_reason());
    free(put);
}

static void send_puts(struct writer *w)
{
    while (w->next < w->keys.count && w->in_flight < PUTS_IN_FLIGHT && !stop_signal()) {
        struct import_key *key = &w->keys.at[w->next++];
        if (key->state == IMPORT_FETCHED)
            send_put(w, key);
    }
}

/* An outage is no fault of the keys, so they are not listed. The import ends instead of waiting for the timeouts of the rest. */
static void store(struct import *im, struct import_keys keys)
{
    struct writer w = {.import = im, .keys = keys};
    for (uint32_t attempt = 0; attempt < ATTEMPTS && (attempt == 0 || w.outage); attempt++) {
        w.next = 0;
        w.outage = KV_OK;
        send_puts(&w);
        while (w.in_flight)
            paged_wait(im->cli, &im->progress);
    }
    const struct import_key *left = import_keys_next(keys, IMPORT_FETCHED, NULL);
    if (!left || stop_signal())
        return;
    im->failure.exit_status = cli_exit_of(w.outage);
    (void)snprintf(im->failure.text, sizeof im->failure.text, "writes to the cluster fail: %s", left->reason);
}

/* ---- reporting ---- */

static void report_failed(struct import *im, const struct import_key *key)
{
    struct bytes name = buf_bytes(&key->name);
    if (im->cli->json) {
        json_print(json_pack("{s:s, s:I, s:o, s:o}", "status", "skipped", "database",
                             (json_int_t)im->database, "key", json_bytes(name.data, name.len), "reason",
                             json_bytes(key->reason, strlen(key->reason))));
        return;
    }
    cli_progress_clear(&im->progress);
    buf_clear(&im->text);
    (void)key_print(bytes_of(name.data, name.len < SHOWN_KEY_BYTES ? name.len : SHOWN_KEY_BYTES), false,
                    &im->text);
    fprintf(stderr, "kvcli: database %u: %.*s%s: %s\n", im->database, (int)im->text.len,
            im->text.len ? (const char *)im->text.data : "", name.len > SHOWN_KEY_BYTES ? "..." : "",
            key->reason);
}

static void count_outcomes(struct import *im, struct import_keys keys)
{
    for (size_t i = 0; i < keys.count; i++) {
        const struct import_key *key = &keys.at[i];
        im->imported += key->state == IMPORT_STORED;
        im->vanished += key->state == IMPORT_VANISHED;
        im->failed += key->state == IMPORT_FAILED;
        if (key->state == IMPORT_FAILED)
            report_failed(im, key);
    }
}

static int report_refusal(const struct import *im)
{
    if (im->cli->json)
        json_print(json_pack("{s:s, s:b, s:o}", "status", "failed", "complete", false, "message",
                             json_bytes(im->failure.text, strlen(im->failure.text))));
    fprintf(stderr, "kvcli: %s. Nothing was imported\n", im->failure.text);
    return im->failure.exit_status;
}

static void warn_of_no_match(const struct import *im)
{
    fprintf(stderr, "kvcli: warning: no key in Redis begins with '%s'%s\n", im->cli->prefix,
            database_of(bytes_str(im->cli->prefix)) ? "; --prefix applies to the names in Redis, so select "
                                                      "the database in the URL instead, as in redis://HOST/2"
                                                    : "");
}

static int summarize(struct import *im)
{
    bool complete = im->failure.exit_status == EXIT_OK && !stop_signal();
    double seconds = (double)(cli_now_ms() - im->begun_ms) / 1000;
    cli_progress_clear(&im->progress);
    if (!complete)
        fprintf(stderr, "kvcli: incomplete: %s. Run the import again to copy all keys\n",
                stop_signal() ? "interrupted" : im->failure.text);
    else if (im->cli->prefix && im->imported + im->failed + im->vanished + im->spared == 0)
        warn_of_no_match(im);
    spared_report(im->spared);
    if (im->cli->json) {
        json_print(json_pack("{s:s, s:I, s:I, s:I, s:f, s:I, s:b, s:I}", "status",
                             complete && !im->failed ? "ok" : "failed", "imported", (json_int_t)im->imported,
                             "failed", (json_int_t)im->failed, "vanished", (json_int_t)im->vanished,
                             "seconds", seconds, "unordered", (json_int_t)im->unordered, "complete", complete,
                             "spared", (json_int_t)im->spared));
    } else {
        if (im->vanished)
            fprintf(stderr, "kvcli: %" PRIu64 " %s deleted or expired during the import\n", im->vanished,
                    human_word(im->vanished, "key was", "keys were"));
        printf("%" PRIu64 " imported, %" PRIu64 " failed, %.1f s, %.0f/s\n", im->imported, im->failed,
               seconds, (double)im->imported / (seconds > 0 ? seconds : 1));
    }
    if (!complete)
        return im->failure.exit_status ? im->failure.exit_status : EXIT_UNAVAILABLE;
    return im->failed ? EXIT_REFUSED : EXIT_OK;
}

/* ---- copying ---- */

static bool goes_on(const struct import *im)
{
    return im->failure.exit_status == EXIT_OK && !stop_signal();
}

static void check_name(uint32_t database, struct import_key *key)
{
    struct bytes name = buf_bytes(&key->name);
    if (database >= DATABASES) {
        import_key_fail(key, "only the databases 0 to %u exist", DATABASES - 1);
        return;
    }
    size_t room = KV_KEY_MAX_BYTES - database_prefix(database).len;
    if (name.len > room || (database == 0 && name.len == 0))
        import_key_fail(key, "a key must have 1 to %zu bytes, and this one has %zu", room, name.len);
    else if (database == 0 && database_of(name) != 0)
        import_key_fail(key, "the name is reserved for the keys of database %u", database_of(name));
    else if (database == 0 && database_is_zone_key(name))
        import_key_fail(key, "the name is reserved for DNS zones");
}

/* Returns the keys from `first` on whose values fit into GROUP_BYTES, but at least one key. */
static struct import_keys group_at(struct import_keys page, size_t first)
{
    struct import_keys group = page;
    group.at += first;
    group.count = 0;
    for (size_t bytes = 0; first + group.count < page.count; group.count++) {
        const struct import_key *key = &group.at[group.count];
        bytes += key->state == IMPORT_MEASURED || key->state == IMPORT_DOUBTFUL ? key->estimate : 0;
        if (bytes > GROUP_BYTES && group.count)
            break;
    }
    return group;
}

/* After a sleep of this machine, a node must report the time again. */
static uint64_t ttl_base_ms(struct import *im)
{
    uint64_t now_ms = cli_cluster_ms(im->cli);
    if (now_ms == 0)
        source_fail(&im->source, cli_exit_of(KV_E_NO_NODE),
                    "no node of the cluster answers; 'kvcli status' shows why");
    return now_ms;
}

static void complete_and_store(struct import *im, struct import_keys group)
{
    fetch_groups(&im->source, group, ttl_base_ms(im));
    if (im->field_ttls)
        fetch_field_ttls(&im->source, group, ttl_base_ms(im));
    if (goes_on(im))
        store(im, group);
    for (size_t i = 0; i < group.count; i++)
        buf_deinit(&group.at[i].value);
}

/* The size of a large collection is not known beforehand, so each one forms a group of its own. */
static void copy_group(struct import *im, struct import_keys group)
{
    struct import_keys one = group;
    fetch_probes(&im->source, group);
    fetch_values(&im->source, group, ttl_base_ms(im));
    complete_and_store(im, group);
    one.count = 1;
    for (one.at = NULL; goes_on(im) && (one.at = import_keys_next(group, IMPORT_LARGE, one.at));) {
        fetch_large(&im->source, one.at, group.collection_max_bytes, ttl_base_ms(im), &im->progress);
        complete_and_store(im, one);
    }
}

static void copy_page(struct import *im, struct import_keys page)
{
    for (uint32_t attempt = 0;
         attempt < ATTEMPTS && goes_on(im) && import_keys_next(page, IMPORT_LISTED, NULL); attempt++) {
        fetch_sizes(&im->source, page);
        for (size_t first = 0; first < page.count && goes_on(im);) {
            struct import_keys group = group_at(page, first);
            copy_group(im, group);
            first += group.count;
        }
    }
    for (struct import_key *key = NULL; goes_on(im) && (key = import_keys_next(page, IMPORT_LISTED, key));)
        import_key_fail(key, "it keeps changing while it is read; stop its writers");
    count_outcomes(im, page);
    uint64_t done = im->imported + im->failed + im->vanished;
    cli_progress_draw(&im->progress, done < im->plan.keys ? (double)done / (double)im->plan.keys : 1, done,
                      "keys");
}

static int compare_names(const void *a, const void *b)
{
    const struct import_key *x = a, *y = b;
    return bytes_cmp(buf_bytes(&x->name), buf_bytes(&y->name));
}

/* The keys of a page are stored concurrently, so a counter that SCAN has listed twice would be added twice. */
static void drop_duplicates(struct import_keys *page)
{
    size_t kept = 0;
    if (page->count > 1)
        qsort(page->at, page->count, sizeof *page->at, compare_names);
    for (size_t i = 0; i < page->count; i++) {
        if (kept > 0 && compare_names(&page->at[kept - 1], &page->at[i]) == 0)
            buf_deinit(&page->at[i].name);
        else
            page->at[kept++] = page->at[i];
    }
    page->count = kept;
}

/* Replaces the cursor with the next one. The caller frees the page and its names. */
static struct import_keys scan(struct import *im, struct buf *cursor)
{
    struct source *s = &im->source;
    size_t limit = kv_value_limit(im->cli->kv);
    struct import_keys page = {.string_max_bytes = limit ? limit : KV_VALUE_MAX_BYTES};
    page.collection_max_bytes =
        im->cli->collection_max_bytes ? im->cli->collection_max_bytes : PAGER_COLLECTION_MAX_BYTES;
    /* Below such a limit, every collection fits into a value. */
    page.inline_max_bytes = page.collection_max_bytes <= KV_VALUE_MAX_BYTES
                                ? min_u64(page.collection_max_bytes, page.string_max_bytes)
                                : COLLECTION_MAX_BYTES;
    char command[64];
    (void)snprintf(command, sizeof command, "SCAN %.*s MATCH", (int)cursor->len, (const char *)cursor->data);
    source_send(s, command, buf_bytes(&im->pattern), SCAN_ARGUMENTS);
    struct source_reply head = source_read(s);
    if (head.type != RESP_ARRAY || head.number != 2)
        source_reject(s, "SCAN", &head);
    head = source_read(s);
    buf_clear(cursor);
    source_read_string(s, &head, cursor);
    head = source_read(s);
    if (head.type != RESP_ARRAY)
        source_reject(s, "SCAN", &head);
    else if (!(page.at = calloc((size_t)head.number + 1, sizeof *page.at)))
        source_fail(s, EXIT_REFUSED, "out of memory");
    for (; page.at && page.count < (size_t)head.number && source_is_ok(s); page.count++) {
        struct source_reply name = source_read(s);
        source_read_string(s, &name, &page.at[page.count].name);
        if (source_is_ok(s))
            check_name(im->database, &page.at[page.count]);
    }
    return page;
}

/* SCAN may list a key twice. The later copy then replaces the earlier one, so the keys need not be remembered. */
static void copy_keyspace(struct import *im, const struct keyspace *keyspace, uint32_t timeout_ms)
{
    struct buf cursor = {0};
    source_connect(&im->source, &im->url, keyspace->address, timeout_ms, &im->failure);
    source_select(&im->source, keyspace->database);
    im->database = keyspace->database;
    im->field_ttls = source_has_field_ttls(&im->source);
    if (buf_set(&cursor, bytes_str("0")) != KV_OK)
        source_fail(&im->source, EXIT_REFUSED, "out of memory");
    while (goes_on(im)) {
        struct import_keys page = scan(im, &cursor);
        drop_duplicates(&page);
        copy_page(im, page);
        for (size_t i = 0; i < page.count; i++)
            buf_deinit(&page.at[i].name);
        free(page.at);
        if (bytes_eq(buf_bytes(&cursor), bytes_str("0")))
            break;
    }
    import_plan_verify(&im->source, &im->plan);
    source_disconnect(&im->source);
    buf_deinit(&cursor);
}

/* ---- the command ---- */

static int make_pattern(struct import *im)
{
    int rc = im->cli->prefix ? key_parse(im->cli->prefix, &im->text) : KV_OK;
    for (size_t i = 0; i < im->text.len && rc == KV_OK; i++)
        rc = buf_append(&im->pattern, bytes_of((uint8_t[]){'\\', im->text.data[i]}, 2));
    return rc ? rc : buf_append_byte(&im->pattern, '*');
}

static int run(struct import *im)
{
    struct cli *cli = im->cli;
    struct source_address address = {.port = im->url.port};
    uint32_t timeout_ms = cli->timeout_ms ? cli->timeout_ms : SOURCE_TIMEOUT_MS;
    (void)snprintf(address.host, sizeof address.host, "%s", im->url.host);
    if (make_pattern(im) != KV_OK)
        return cli_usage(cli, "--prefix '%s' is not a valid key", cli->prefix);
    if (!cli_kv(cli))
        return EXIT_USAGE;
    if (cli_cluster_ms(cli) == 0)
        return cli_fail_status(
            cli, KV_E_NO_NODE,
            "no node of the cluster answers; 'kvcli status' shows why. Nothing was imported");
    source_connect(&im->source, &im->url, address, timeout_ms, &im->failure);
    import_plan_make(&im->source, &im->url, &im->plan);
    source_disconnect(&im->source);
    if (im->failure.exit_status != EXIT_OK)
        return report_refusal(im);
    stop_hold();
    im->progress.shown = isatty(STDERR_FILENO) && !cli->json;
    const struct keyspace *keyspaces = (const struct keyspace *)(const void *)im->plan.keyspaces.data;
    for (size_t i = 0; i < im->plan.keyspaces.len / sizeof *keyspaces && goes_on(im); i++)
        copy_keyspace(im, &keyspaces[i], timeout_ms);
    int status = summarize(im);
    cli_end_stopped();
    return status;
}

/* Other users of the machine can read a process's arguments. */
static void hide_login(char *url)
{
    const char *end = strrchr(url, '@');
    for (char *at = strchr(url, '/') + 2; end && at < end; at++)
        *at = '*';
}

int cmd_import(struct cli *cli)
{
    struct import *im = calloc(1, sizeof *im);
    char *text = strdup(cli->argv[1]);
    int status;
    const char *problem;
    if (!im || !text) {
        status = cli_fail_status(cli, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    } else if (rdb_is_file(text)) {
        status = cli_usage(cli, "%s: " RDB_ADVICE, text);
    } else if ((problem = redis_url_parse(text, getenv("REDISCLI_AUTH"), &im->url))) {
        status = cli_usage(cli, "%s", problem);
    } else {
        hide_login(cli->argv[1]);
        im->cli = cli;
        im->begun_ms = cli_now_ms();
        status = run(im);
        buf_deinit(&im->plan.keyspaces);
        buf_deinit(&im->pattern);
        buf_deinit(&im->text);
    }
    free(text);
    free(im);
    return status;
}
