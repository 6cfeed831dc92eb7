/* See deploy.h. */
#include "cmd/kvcli/data/deploy.h"

#include <unistd.h>

#include "app/human.h"
#include "base/backoff.h"
#include "base/failure.h"
#include "base/number.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/paged/paged.h"
#include "cmd/kvcli/spared.h"
#include "kv_gateway.h"

#define ATTEMPTS_MAX 10U /* A message states this number. */
#define PAUSE_MIN_US 20000U
#define PAUSE_MAX_US 1000000U

struct deploy {
    struct cli *cli;
    struct deployment *file;
    bool is_listing;
    struct deploy_plan plan;
    struct buf keys;  /* The plan's keys, each after a byte with its fate. */
    uint64_t hold_ms; /* What the locks need, according to the last attempt that has lost them. */
    int status;
    char message[600];
};

static bool ends_within_word(const char *argument)
{
    struct buf prefix = {0};
    if (key_parse(argument, &prefix) != KV_OK)
        cli_exit_without_memory();
    uint8_t last = prefix.len ? prefix.data[prefix.len - 1] : 0;
    buf_deinit(&prefix);
    return !deploy_is_separator(last);
}

bool deploy_check_options(const struct cli *cli)
{
    uint64_t dependent = cli->given & (OPT_WITHIN | OPT_DRY_RUN),
             scope = cli->given & (OPT_PREFIX | OPT_WITHIN);
    bool replaces = cli->given & OPT_REPLACE;
    const char *prefix = scope == OPT_PREFIX ? cli->prefix : cli->within;
    if (!replaces && dependent)
        (void)cli_usage(cli, "--%s applies only to --replace", cli_option_word(dependent));
    else if (replaces && scope != OPT_PREFIX && scope != OPT_WITHIN)
        (void)cli_usage(
            cli, "--replace needs either --prefix PREFIX, which is put before each key of the file, or "
                 "--within PREFIX for a dump or another file of whole keys");
    else if (replaces && ends_within_word(prefix))
        (void)cli_usage(cli,
                        "the prefix ends with a letter or a digit, so --replace would also delete the keys "
                        "of longer names; end it with a separator, as in %s/",
                        prefix);
    else if (replaces && (cli->failed || cli->r || cli->w))
        (void)cli_usage(cli, "--replace is one transaction, so it takes none of --failed, -r and -w");
    else
        return true;
    return false;
}

int deploy_take(const struct cli *cli, struct deployment *d, struct records *from)
{
    struct deploy_record record = {
        .key = buf_bytes(&from->lines.key), .value = buf_bytes(&from->lines.value), .ttl_ms = cli->ttl_ms};
    if (!(cli->given & OPT_TTL)) {
        record.until = from->lines.expires_ms != 0;
        record.ttl_ms = record.until ? from->lines.expires_ms : from->ttl_ms;
    }
    const char *problem;
    if (from->lines.state.len)
        problem =
            "a transaction cannot write a causal key, a counter or a set; load such keys without --replace";
    else if (from->piece.total || !paged_fits_value(cli, record.value))
        problem = "the value is larger than kvd --value-max allows; if it is a collection, load it without "
                  "--replace";
    else if (from->exports.leased && !record.ttl_ms)
        problem = "this key has an etcd lease, whose TTL is not in the export; remove the key, or give --ttl";
    else
        problem = deployment_add(d, record);
    return problem ? records_refuse(from, problem) : KV_OK;
}

static int fail(struct deploy *d, int status, const char *lead, const char *cause, const char *advice)
{
    (void)snprintf(d->message, sizeof d->message, "%s%.*s; %s", lead, failure_cause_len(cause), cause,
                   advice);
    d->status = status;
    return status;
}

static void on_key(enum deploy_fate fate, struct bytes key, void *arg)
{
    struct deploy *d = arg;
    if (fate != DEPLOY_UNCHANGED && (buf_append_byte(&d->keys, (uint8_t)fate) != KV_OK ||
                                     collection_append_string(&d->keys, key) != KV_OK))
        cli_exit_without_memory();
}

static int fail_at_key(struct deploy *d, int status, const char *before, struct bytes key, const char *after)
{
    struct buf name = {0};
    if (key_print(key, false, &name) != KV_OK || buf_append_byte(&name, 0) != KV_OK)
        cli_exit_without_memory();
    (void)snprintf(d->message, sizeof d->message, "%s%.200s%s", before, (const char *)name.data, after);
    buf_deinit(&name);
    d->status = status;
    return status;
}

static void on_listing(const struct kv_listing *stored, void *arg)
{
    struct deploy *d = arg;
    if (stored->status != KV_OK) {
        (void)fail(d, stored->status, "cannot list the prefix: ", stored->message, "nothing was changed");
        return;
    }
    int rc = deploy_plan_make(&d->plan, d->file, stored, kv_time_ms(d->cli->kv));
    if (rc != KV_OK)
        (void)fail(d, rc, "the changes do not fit into one transaction: ", d->plan.draft.error,
                   "nothing was changed. Divide the file by longer prefixes");
    else if (d->plan.blocked.len)
        (void)fail_at_key(d, KV_E_WRONG_TYPE, "", d->plan.blocked,
                          " is a lock, which the file would overwrite; nothing was changed. Rename the key "
                          "in the file, or delete the lock");
    else if (d->plan.flattened && d->is_listing)
        (void)fail(d, KV_E_WRONG_TYPE, "",
                   "the prefix has a collection, which scan --values shows only as text",
                   "nothing was changed. Save the prefix with kvcli dump");
}

static struct kv_request request_with(const struct deploy *d, uint32_t flags)
{
    return (struct kv_request){.flags = flags, .timeout_ms = d->cli->timeout_ms, .via = d->cli->via};
}

static int make_plan(struct deploy *d)
{
    const struct kv_request request = request_with(d, 0);
    deploy_plan_deinit(&d->plan);
    deploy_plan_init(&d->plan);
    d->plan.on_key = on_key;
    d->plan.arg = d;
    buf_clear(&d->keys);
    d->status = KV_OK;
    int rc =
        kv_list_consistent(d->cli->kv, d->file->prefix.data, d->file->prefix.len, 0, &request, on_listing, d);
    if (rc != KV_OK)
        on_listing(&(struct kv_listing){.status = rc, .message = kv_reason()}, d);
    kv_wait(d->cli->kv);
    return d->status;
}

static int fail_by_conflict(struct deploy *d, struct bytes key)
{
    return fail_at_key(d, KV_E_CONDITION,
                       "other clients used the prefix during each of ten attempts, most recently the key ",
                       key, "; nothing was changed");
}

static int fail_in_txn(struct deploy *d, const struct kv_txn_result *r)
{
    if (r->outcome == KV_TXN_ABORTED)
        return fail_by_conflict(d, bytes_of(r->actual.key.data, r->actual.key.len));
    if (r->outcome == KV_TXN_UNKNOWN)
        return fail(d, KV_E_TIMEOUT, "", r->message,
                    "either all changes take effect or none does, so repeat the command");
    return fail(d, r->status, "cannot write to the prefix: ", r->message, "nothing was changed");
}

static void need_memory(int status)
{
    if (status != KV_OK)
        cli_exit_without_memory();
}

struct scan {
    struct deploy *deploy;
    struct buf after;
    bool is_done;
};

static void on_page(const struct kv_scan_page *page, void *arg)
{
    struct scan *s = arg;
    struct deploy *d = s->deploy;
    s->is_done = page->status != KV_OK || page->done;
    if (page->status != KV_OK) {
        (void)fail(d, page->status, "cannot scan the prefix: ", page->message, "nothing was changed");
        return;
    }
    for (uint32_t i = 0; i < page->count; i++)
        need_memory(deploy_plan_check_entry(&d->plan, d->file, &page->entries[i],
                                            client_scan_page_of(page)->marks[i]));
    need_memory(buf_set(&s->after, bytes_of(page->next.key, page->next.key_len)));
}

static void on_values(const struct kv_many *many, void *arg)
{
    struct deploy *d = arg;
    if (many->status != KV_OK) {
        (void)fail(d, many->status, "cannot read the prefix: ", many->message, "nothing was changed");
        return;
    }
    for (uint32_t i = 0; i < many->count; i++) {
        const struct kv_result *r = many->results[i];
        need_memory(deploy_plan_check_value(&d->plan, d->file, many->keys[i],
                                            bytes_of(r->value, r->status == KV_OK ? r->value_len : 0)));
    }
}

/* The reads are not strict, because they would wait for a transaction that may be waiting for this one. */
static void read_possible_leases(struct deploy *d)
{
    const struct kv_request request = request_with(d, KV_MAJORITY | KV_PAGED);
    uint32_t count = (uint32_t)(d->plan.unread.len / sizeof(struct kv_key));
    int rc = kv_get_many(d->cli->kv, (const void *)d->plan.unread.data, count, &request, on_values, d);
    if (rc != KV_OK)
        on_values(&(struct kv_many){.status = rc, .message = kv_reason()}, d);
    kv_wait(d->cli->kv);
}

static int check_other_keys(struct deploy *d)
{
    const struct kv_request request = request_with(d, KV_STRICT | CLIENT_SCAN_LOCKED_KEYS);
    struct scan s = {.deploy = d};
    while (!s.is_done) {
        struct kv_range range = {.prefix = {d->file->prefix.data, d->file->prefix.len},
                                 .after = {s.after.data, s.after.len}};
        int rc = kv_scan_range(d->cli->kv, &range, &request, on_page, &s);
        if (rc != KV_OK)
            on_page(&(struct kv_scan_page){.status = rc, .message = kv_reason()}, &s);
        kv_wait(d->cli->kv);
    }
    buf_deinit(&s.after);
    if (d->status != KV_OK)
        return d->status;
    need_memory(deploy_plan_end_scan(&d->plan, d->file));
    if (d->plan.unread.len)
        read_possible_leases(d);
    return d->status == KV_OK && d->plan.conflict.len ? fail_by_conflict(d, d->plan.conflict) : d->status;
}

/* Steps 2 to 4 of deploy_plan.h. KV_PAGED saves fetching the pages of a collection whose value nobody reads. */
static int commit(struct deploy *d)
{
    struct kv_request request = request_with(d, KV_TXN_PRELOCK | KV_PAGED);
    struct kv_txn txn = deploy_plan_prelock(&d->plan);
    struct kv_txn_result result;
    uint64_t began_ms = cli_now_ms();
    request.ttl_ms = max_u64(d->hold_ms, deploy_plan_hold_ms(&d->plan));
    if (kv_txn_wait(d->cli->kv, &txn, &request, &result) != KV_OK)
        return fail_in_txn(d, &result);
    txn = deploy_plan_claim(&d->plan, result.versions);
    if (check_other_keys(d) != KV_OK) {
        /* If the release fails, the nodes remove the locks. */
        txn.write_count = 0;
        request = request_with(d, KV_TXN_CLAIM | KV_PAGED);
        (void)kv_txn_wait(d->cli->kv, &txn, &request, NULL);
        return d->status;
    }
    request = request_with(d, KV_TXN_CLAIM);
    if (kv_txn_wait(d->cli->kv, &txn, &request, &result) == KV_OK)
        return KV_OK;
    d->hold_ms = min_u64(2 * (cli_now_ms() - began_ms), KV_PRELOCK_MAX_MS);
    return fail_in_txn(d, &result);
}

static int replace(struct deploy *d)
{
    struct prng prng;
    prng_init(&prng, cli_now_ms() ^ (uint64_t)getpid() << 32);
    for (uint32_t attempt = 1; make_plan(d) == KV_OK; attempt++) {
        if (!d->plan.draft.writes.len || d->cli->given & OPT_DRY_RUN)
            break;
        if (commit(d) != KV_E_CONDITION || attempt == ATTEMPTS_MAX)
            break;
        (void)usleep(
            (useconds_t)backoff_jitter(&prng, backoff_delay(PAUSE_MIN_US, attempt - 1, PAUSE_MAX_US)));
    }
    return d->status;
}

static void print_change(const struct cli *cli, enum deploy_fate fate, struct bytes key, struct buf *text)
{
    static const char *const WORDS[] = {
        [DEPLOY_ADDED] = "add", [DEPLOY_CHANGED] = "change", [DEPLOY_DELETED] = "delete"};
    buf_clear(text);
    if (cli->json)
        json_print(json_pack("{s:s, s:o}", "action", WORDS[fate], "key", json_bytes(key.data, key.len)));
    else if (key_print(key, false, text) == KV_OK)
        printf("%s %.*s\n", WORDS[fate], (int)text->len, (const char *)text->data);
    else
        cli_exit_without_memory();
}

static void report_plan(const struct deploy *d)
{
    struct cli_progress no_progress = {0};
    struct buf text = {0};
    uint64_t spared = 0;
    uint8_t fate;
    for (struct bytes rest = buf_bytes(&d->keys), key;
         bytes_take_byte(&rest, &fate) == KV_OK && collection_take_string(&rest, &key);) {
        if (fate == DEPLOY_SPARED)
            spared_note(&spared, &no_progress,
                        &(struct spare_result){.key = key, .why = "--replace changes no lock"});
        else if (d->cli->given & OPT_DRY_RUN)
            print_change(d->cli, fate, key, &text);
    }
    buf_deinit(&text);
    spared_report(spared);
    if (d->plan.flattened)
        (void)fprintf(stderr, "kvcli: warning: the file has only a plain value for %u %s\n",
                      d->plan.flattened, human_word(d->plan.flattened, "collection", "collections"));
    if (d->plan.expired && !d->cli->json)
        (void)fprintf(stderr, "kvcli: %u expired %s as absent from the file\n", d->plan.expired,
                      human_word(d->plan.expired, "key counts", "keys count"));
}

static void print_summary(const struct deploy *d)
{
    const uint32_t *n = d->plan.count;
    bool is_dry = d->cli->given & OPT_DRY_RUN;
    if (d->cli->json)
        json_print(json_pack("{s:s, s:i, s:i, s:i, s:i, s:i, s:i, s:b}", "status", "ok", "added",
                             (int)n[DEPLOY_ADDED], "changed", (int)n[DEPLOY_CHANGED], "deleted",
                             (int)n[DEPLOY_DELETED], "unchanged", (int)n[DEPLOY_UNCHANGED], "expired",
                             (int)d->plan.expired, "spared", (int)n[DEPLOY_SPARED], "dry_run", is_dry));
    else
        printf("%u added, %u changed, %u deleted, %u unchanged%s\n", n[DEPLOY_ADDED], n[DEPLOY_CHANGED],
               n[DEPLOY_DELETED], n[DEPLOY_UNCHANGED], is_dry ? " (dry run: nothing was written)" : "");
}

int deploy_run(struct cli *cli, struct deployment *file, bool is_listing)
{
    if (deployment_finish(file, kv_time_ms(cli->kv)) == 0)
        return cli_usage(cli,
                         "%s has no key to store, so it may be empty or cut short; --replace does not delete "
                         "a whole prefix, but kvcli del --prefix does",
                         cli->argv[1]);
    struct deploy d = {.cli = cli, .file = file, .is_listing = is_listing};
    deploy_plan_init(&d.plan);
    int exit = EXIT_OK;
    if (replace(&d) == KV_OK) {
        report_plan(&d);
        print_summary(&d);
    } else {
        exit = cli_fail_status(cli, d.status, d.message);
    }
    deploy_plan_deinit(&d.plan);
    buf_deinit(&d.keys);
    return exit;
}
