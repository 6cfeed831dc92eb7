/* restore: the keys of a backup into a cluster of any size. What exists there is kept, unless --replace says
 * otherwise; so an interrupted restore is just begun again. */
#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "app/output.h"
#include "app/stop.h"
#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/backup/backup.h"
#include "cmd/kvcli/backup/leftovers.h"
#include "cmd/kvcli/import/rdb.h"
#include "cmd/kvcli/key.h"
#include "cmd/kvcli/backup/outage.h"
#include "app/progress_line.h"
#include "cmd/kvcli/backup/restore_dns.h"
#include "cmd/kvcli/backup/restore_state.h"
#include "cmd/kvcli/paged/paged.h"
#include "cmd/kvcli/spared.h"
#include "app/human.h"
#include "kv_update.h"

#define BATCH_ROWS    1000u       /* at once */
#define BATCH_BYTES   (32u << 20) /* and their values; one more fits always */
#define PATIENCE_MS   60000u      /* while nothing at all succeeds */
#define RETRY_WAIT_US 200000u
#define SHOWN_MAX     20u /* failures listed one by one */

enum fate { FATE_OPEN, FATE_RESTORED, FATE_KEPT, FATE_EXPIRED, FATE_SPARED, FATE_FAILED, FATES };

/* How the value that the latest read found compares with the backup. Only a walk can decide LIKENESS_SAME_SIZE. */
enum likeness { LIKENESS_EQUAL, LIKENESS_DIFFERENT, LIKENESS_SAME_SIZE };

struct item {
    struct restore *restore;
    struct archive_row row;
    enum fate fate;
    enum likeness likeness;
};

struct restore {
    struct cli *cli;
    struct kv *kv;
    const char *path;
    int dir;
    struct archive_part part;
    uint64_t count[FATES]; /* FATE_OPEN: given up */
    uint64_t unordered;    /* The puts that no majority has ordered. */
    uint64_t differing;    /* The plain keys that were kept although the backup has another value. */
    enum consistency consistency;
    int why; /* the last request that failed did */
    char message[200];
    bool waits;           /* for nodes that are down; cleared when patience has run out once */
    uint64_t unproven;    /* gets that found no key, but could not prove its absence */
    struct outage outage; /* as of the current round */
    struct outage blamed; /* the last one that made a key count as absent */
    struct cli_progress progress;
    struct buf prefix; /* Only keys that begin with it are restored. */
    struct restore_dns zones;
    struct leftovers leftovers;
    struct item items[BATCH_ROWS];
};

/* What another attempt may mend leaves a key open. */
static void failed(struct item *it, int status, const char *message)
{
    struct restore *r = it->restore;
    r->why = status;
    snprintf(r->message, sizeof r->message, "%s", message);
    if (status == KV_E_UNAVAILABLE || status == KV_E_TIMEOUT || status == KV_E_OVERLOADED ||
        status == KV_E_NO_NODE || status == KV_E_BUSY)
        return;
    it->fate = FATE_FAILED;
    if (r->count[FATE_FAILED]++ >= SHOWN_MAX)
        return;
    struct buf key = {0};
    cli_progress_clear(&r->progress);
    if (key_print(it->row.key, false, &key) == KV_OK)
        fprintf(stderr, "kvcli: %.*s: %s\n", (int)key.len, (const char *)key.data, message);
    buf_deinit(&key);
}

static void on_put(const struct kv_result *result, void *arg)
{
    struct item *it = arg;
    it->restore->unordered += result->unordered;
    if (result->status == KV_OK)
        it->fate = FATE_RESTORED;
    else
        failed(it, result->status, result->message);
}

static void compare(struct item *it, const struct kv_result *found)
{
    struct bytes stored = bytes_of(found->value, found->value_len);
    it->likeness = bytes_eq(stored, it->row.value) ? LIKENESS_EQUAL : LIKENESS_DIFFERENT;
    if (paged_may_equal(stored, it->row.value))
        it->likeness = LIKENESS_SAME_SIZE;
}

static void on_walked(struct pager_result *result, void *arg)
{
    compare(arg, &(struct kv_result){.value = result->value.data, .value_len = result->value.len});
}

static void compare_collections(struct restore *r, uint32_t count)
{
    struct walks walks = {.cli = r->cli, .progress = &r->progress};
    for (struct item *it = r->items; it < r->items + count; it++)
        if (it->fate == FATE_KEPT && it->likeness == LIKENESS_SAME_SIZE)
            walks_add(&walks, &(struct pager_read){.key = it->row.key, .limit_bytes = it->row.value.len},
                      on_walked, it);
    walks_finish(&walks);
}

static bool wants_pages(const struct item *it)
{
    return paged_is_wanted(it->restore->cli, it->row.value, it->row.kind == ARCHIVE_PAGED);
}

static void on_unproven(struct item *it);

static void on_state_restored(enum restore_state_outcome outcome, int status, const char *message, void *arg)
{
    struct item *it = arg;
    switch (outcome) {
    case RESTORE_STATE_RESTORED: it->fate = FATE_RESTORED; break;
    case RESTORE_STATE_KEPT: it->fate = FATE_KEPT; break;
    case RESTORE_STATE_UNPROVEN: on_unproven(it); break;
    case RESTORE_STATE_FAILED: failed(it, status, message); break;
    }
}

static void restore_state(struct item *it, bool trusts_absence)
{
    const struct restore *r = it->restore;
    restore_state_begin(&(struct restore_state_job){.kv = r->kv,
                                                    .request = cli_request(r->cli),
                                                    .row = &it->row,
                                                    .replace = r->cli->given & OPT_REPLACE,
                                                    .trusts_absence = trusts_absence,
                                                    .done = on_state_restored,
                                                    .arg = it});
}

static bool skip_if_expired(struct item *it)
{
    if (it->row.expires_ms && it->row.expires_ms <= kv_time_ms(it->restore->kv))
        it->fate = FATE_EXPIRED;
    return it->fate == FATE_EXPIRED;
}

static void put(struct item *it)
{
    const struct archive_row *row = &it->row;
    struct kv_request request = cli_request(it->restore->cli);
    if (skip_if_expired(it))
        return;
    request.flags |= KV_UNTIL;
    request.ttl_ms = row->expires_ms;
    int rc = wants_pages(it)
                 ? paged_store(it->restore->cli, row->key, row->value, KV_ALWAYS, &request, on_put, it)
                 : kv_put(it->restore->kv, row->key.data, row->key.len, row->value.data, row->value.len,
                          &request, on_put, it);
    if (rc != KV_OK)
        failed(it, rc, kv_error_text(rc));
}

/* A key without its majority cannot take a conditional write, so the get that found it absent has to suffice. */
static void on_created(const struct kv_result *result, void *arg)
{
    struct item *it = arg;
    compare(it, result);
    if (result->status == KV_E_CONDITION || result->status == KV_E_WRONG_TYPE)
        it->fate = FATE_KEPT;
    else if (result->status == KV_E_UNAVAILABLE && paged_fits_value(it->restore->cli, it->row.value))
        put(it);
    else
        on_put(result, it);
}

/* A client may have written the key since the get. The get is still needed, because only it sees unordered puts. */
static void create(struct item *it)
{
    const struct archive_row *row = &it->row;
    struct kv_request request = cli_request(it->restore->cli);
    struct kv_update update = {.condition = KV_IF_ABSENT,
                               .value = row->value.data,
                               .value_len = row->value.len,
                               .ttl_ms = row->expires_ms};
    if (skip_if_expired(it))
        return;
    request.flags |= KV_UNTIL;
    request.ttl_ms = row->expires_ms;
    int rc = wants_pages(it)
                 ? paged_store(it->restore->cli, row->key, row->value, KV_IF_ABSENT, &request, on_created, it)
                 : kv_update(it->restore->kv, row->key.data, row->key.len, &update, &request, on_created, it);
    if (rc != KV_OK)
        failed(it, rc, kv_error_text(rc));
}

/* After re-replication the live nodes hold every key that will not be lost with the others, so their answer
 * counts. Before that, the key may exist, and a put would overwrite it. */
static void on_unproven(struct item *it)
{
    struct restore *r = it->restore;
    r->unproven++;
    if (!r->outage.rereplicated) {
        failed(it, KV_E_UNAVAILABLE, "too many replicas are down to find out whether the keys exist");
        return;
    }
    r->blamed = r->outage;
    if (it->row.kind == ARCHIVE_STATE)
        restore_state(it, true);
    else
        create(it);
}

static void on_get(const struct kv_result *result, void *arg)
{
    struct item *it = arg;
    compare(it, result);
    if (result->status == KV_OK)
        it->fate = FATE_KEPT;
    else if (result->status != KV_E_NOT_FOUND)
        failed(it, result->status, result->message);
    else if (result->proven)
        create(it);
    else
        on_unproven(it);
}

static void get(struct item *it, uint32_t flags, kv_result_fn done)
{
    struct kv_request request = cli_request(it->restore->cli);
    request.flags |= flags | KV_PAGED | KV_BEFORE_WRITE;
    int rc = kv_get(it->restore->kv, it->row.key.data, it->row.key.len, &request, done, it);
    if (rc != KV_OK)
        failed(it, rc, kv_error_text(rc));
}

/* Without a majority, the plain get stands. A strict get does not see unordered puts, so an absence needs a plain get again. */
static void on_confirmed(const struct kv_result *result, void *arg)
{
    struct item *it = arg;
    if (result->status == KV_OK)
        compare(it, result);
    if (result->status == KV_E_NOT_FOUND)
        get(it, 0, on_get);
    else
        it->fate = FATE_KEPT;
}

/* A plain get shows the old value of a key that a committed transaction has deleted but still locks. */
static void on_first_get(const struct kv_result *result, void *arg)
{
    compare(arg, result);
    if (result->status == KV_OK)
        get(arg, KV_STRICT, on_confirmed);
    else
        on_get(result, arg);
}

static void on_examined(const struct spare_result *result, void *arg)
{
    struct item *it = arg;
    struct restore *r = it->restore;
    if (result->outcome == SPARE_SPARED) {
        it->fate = FATE_SPARED;
        spared_note(&r->count[FATE_SPARED], &r->progress, result);
    } else if (result->outcome == SPARE_PRESENT) {
        it->fate = FATE_KEPT;
    } else if (result->outcome != SPARE_NO_LOCK) {
        on_put(&result->result, it);
    } else if (it->row.kind == ARCHIVE_STATE) {
        restore_state(it, false);
    } else {
        put(it);
    }
}

/* For a row that is a lock, or that may overwrite one. */
static void examine(struct item *it, enum spare_intent intent)
{
    struct spare_order order = {intent, it->row.key, it->row.value, cli_request(it->restore->cli)};
    if (skip_if_expired(it))
        return;
    order.request.flags |= KV_UNTIL;
    order.request.ttl_ms = it->row.expires_ms;
    int rc = uv_spare(it->restore->kv, &order, on_examined, it);
    if (rc != KV_OK)
        failed(it, rc, kv_error_text(rc));
}

static void begin(struct item *it)
{
    struct lease lock;
    bool is_state = it->row.kind == ARCHIVE_STATE;
    if (it->restore->cli->given & OPT_REPLACE)
        examine(it, is_state || wants_pages(it) ? SPARE_REPLACE_LATER : SPARE_REPLACE);
    else if (is_state)
        restore_state(it, false);
    else if (lease_parse(it->row.value, &lock))
        examine(it, SPARE_CREATE);
    else
        get(it, 0, on_first_get);
}

/* Whether the row is to be put as it is. */
static bool is_plain_row(struct restore *r, struct item *it)
{
    bool wanted = bytes_starts_with(it->row.key, buf_bytes(&r->prefix));
    if (it->row.kind == ARCHIVE_STATE)
        return wanted;
    enum restore_dns_claim claim = restore_dns_take(&r->zones, &it->row, buf_bytes(&r->prefix));
    if (claim == RESTORE_DNS_NO_MEMORY) {
        r->zones.lacks_rows = true;
        failed(it, KV_E_NO_MEMORY, kv_error_text(KV_E_NO_MEMORY));
    } else if (claim == RESTORE_DNS_UNWANTED && wanted) {
        failed(it, KV_E_INVALID, "a DNS zone is restored as a whole; select it with --prefix dns/ZONE/");
    }
    return wanted && claim == RESTORE_DNS_OTHER_KEY;
}

/* The next rows of the part. Returns how many. */
static uint32_t take(struct restore *r)
{
    uint32_t n = 0;
    for (size_t bytes = 0; n < BATCH_ROWS && bytes < BATCH_BYTES;) {
        r->items[n] = (struct item){.restore = r};
        if (!archive_next(&r->part, &r->items[n].row))
            break;
        if (r->cli->given & OPT_REPLACE)
            leftovers_note(&r->leftovers, &r->items[n].row);
        if (is_plain_row(r, &r->items[n]))
            bytes += r->items[n++].row.value.len;
    }
    return n;
}

/* Tries until all rows have met their fate. KV_E_CLOSED: Ctrl-C; or why patience is over. */
static int settle(struct restore *r, uint32_t count)
{
    uint64_t moved_ms = cli_now_ms();
    for (uint32_t open = count, before = count;; before = open) {
        open = 0;
        bool informed = r->unproven > 0;
        if (informed)
            r->outage = outage_ask(r->cli, r->kv, r->cli->via, &r->outage);
        bool connected = cli_cluster_ms(r->cli) > 0; /* only the cluster's clock shows which rows expired */
        for (uint32_t i = 0; i < count; i++) {
            if (r->items[i].fate == FATE_OPEN && connected)
                begin(&r->items[i]);
            else if (r->items[i].fate == FATE_OPEN)
                failed(&r->items[i], KV_E_NO_NODE, kv_error_text(KV_E_NO_NODE));
        }
        paged_wait(r->cli, &r->progress);
        for (uint32_t i = 0; i < count; i++)
            open += r->items[i].fate == FATE_OPEN;
        if (open < before)
            moved_ms = cli_now_ms();
        bool tired = cli_now_ms() - moved_ms >= PATIENCE_MS;
        r->waits &= !tired;
        /* Keys whose replicas are down are skipped, so that all the others are restored. */
        if (!r->waits && r->why == KV_E_UNAVAILABLE && informed == (r->unproven > 0) && !stop_signal())
            return KV_OK;
        if (open == 0 || stop_signal() || tired)
            return open == 0 ? KV_OK : stop_signal() ? KV_E_CLOSED : r->why;
        usleep(RETRY_WAIT_US);
    }
}

static int restore_part(struct restore *r, uint32_t last)
{
    uint32_t n;
    int rc = KV_OK;
    while (rc == KV_OK && (n = take(r)) > 0) {
        rc = stop_signal() ? KV_E_CLOSED : settle(r, n);
        if (rc == KV_OK)
            compare_collections(r, n);
        for (uint32_t i = 0; i < n; i++) { /* Failed and spared keys are already counted. */
            r->count[r->items[i].fate] += r->items[i].fate != FATE_FAILED && r->items[i].fate != FATE_SPARED;
            r->differing += r->items[i].fate == FATE_KEPT && r->items[i].likeness == LIKENESS_DIFFERENT;
        }
        double part = 1 - (double)r->part.left.len / (double)(r->part.file.len + 1);
        uint64_t done = r->count[FATE_RESTORED] + r->count[FATE_KEPT] + r->count[FATE_EXPIRED];
        cli_progress_draw(&r->progress, (r->part.number - 1 + part) / last, done, "keys");
    }
    return rc;
}

/* Reads a part and sees whether it follows the one before (`to`, of number `before`). False after a message:
 * it is missing or damaged. */
static bool open_part(struct restore *r, uint32_t number, uint32_t before, struct archive_part *previous)
{
    struct archive_part next = {.file = r->part.file}; /* its room is used again */
    r->part.file = (struct buf){0};
    archive_part_deinit(previous);
    *previous = r->part;
    r->part = next;
    int rc = archive_read(r->dir, number, &r->part);
    if (rc == KV_OK && before == number - 1 && before > 0 && !archive_follows(previous, &r->part))
        rc = KV_E_INVALID;
    if (rc == KV_OK)
        return true;
    cli_progress_clear(&r->progress);
    fprintf(stderr, "kvcli: %s/part-%06u %s; its keys are not restored\n", r->path, number,
            rc == KV_E_NOT_FOUND ? "is missing"
            : rc == KV_E_CORRUPT ? "is damaged: its checksum is wrong"
            : rc == KV_E_INVALID ? "belongs to another backup"
            : rc == KV_E_VERSION ? "was written by a later release of kvcli"
            : rc == KV_E_IO      ? strerror(errno)
                                 : kv_error_text(rc));
    return false;
}

/* All parts; `*lost`: how many could not be read. */
static int restore_parts(struct restore *r, uint32_t last, uint32_t *lost)
{
    struct archive_part previous = {0};
    uint32_t before = 0;
    int rc = KV_OK;
    for (uint32_t number = 1; rc == KV_OK && number <= last; number++) {
        if (open_part(r, number, before, &previous)) {
            before = number;
            rc = restore_part(r, last);
        } else {
            ++*lost;
        }
    }
    archive_part_deinit(&previous);
    cli_progress_clear(&r->progress);
    return rc;
}

static void restore_zones(struct restore *r, uint32_t lost)
{
    r->zones.lacks_rows |= lost > 0 && !(r->cli->given & OPT_PARTIAL);
    restore_dns_run(&r->zones, r->cli);
    r->count[FATE_RESTORED] += r->zones.restored;
    r->count[FATE_KEPT] += r->zones.kept;
    r->count[FATE_FAILED] += r->zones.failed;
    if (r->zones.skipped > 0 && r->count[FATE_OPEN] == 0)
        snprintf(r->message, sizeof r->message, "too many replicas of the DNS zones are down");
    r->count[FATE_OPEN] += r->zones.skipped;
}

/* The number of the last part; 0 after a message: there is nothing to restore, or the backup is not finished.
 */
static uint32_t look(struct restore *r)
{
    uint32_t last = 0;
    bool other;
    int rc = archive_last(r->dir, &last, &other);
    if (rc != KV_OK || last == 0) {
        fprintf(stderr, "kvcli: %s: %s\n", r->path, rc ? strerror(errno) : "the directory holds no backup");
        return 0;
    }
    if (archive_read(r->dir, last, &r->part) != KV_OK) /* open_part reports the damage */
        return last;
    if (r->part.coverage == COVERAGE_LIVE_NODES)
        fprintf(stderr,
                "kvcli: warning: %s was taken while nodes were down, and lacks any writes that reached no "
                "other node\n",
                r->path);
    r->consistency = r->part.consistency;
    bool whole = r->part.last && r->part.coverage != COVERAGE_GAPS;
    const char *why = r->part.last ? backup_inconsistency_text(r->consistency) : "it is unfinished";
    /* The oldest backups do not record their consistency, and must still be restored. */
    if ((whole && r->consistency <= CONSISTENT) || (r->cli->given & OPT_PARTIAL)) {
        if (r->consistency != CONSISTENT)
            fprintf(stderr, "kvcli: warning: the backup may hold part of a transaction, because %s\n", why);
        return last;
    }
    fprintf(stderr, "kvcli: %s %s%s. --partial restores the %llu %s that it has\n", r->path,
            whole          ? "is not consistent, and may hold part of a transaction, because "
            : r->part.last ? "is incomplete, because too many nodes were down or a collection was unreadable"
                           : "is not finished; kvcli backup resumes it",
            whole ? why : "", (unsigned long long)r->part.keys, human_word(r->part.keys, "key", "keys"));
    return 0;
}

static void report_kept(const struct restore *r)
{
    (void)output_flush(); /* The summary comes first. */
    if (r->differing && r->count[FATE_RESTORED])
        fprintf(stderr,
                "kvcli: warning: %llu present %s from the backup, so a transaction may be only partly "
                "restored; --replace overwrites such keys\n",
                (unsigned long long)r->differing, human_word(r->differing, "key differs", "keys differ"));
    else if (r->count[FATE_KEPT] && !(r->cli->given & OPT_REPLACE) && !r->cli->json && isatty(STDERR_FILENO))
        fputs("kvcli: note: keys that were present keep their values, even if the backup differs; "
              "--replace overwrites them\n",
              stderr);
}

static int report(const struct restore *r, int rc, uint32_t lost, double seconds)
{
    const uint64_t *n = r->count;
    if (r->blamed.rereplicated)
        fprintf(stderr,
                "kvcli: warning: %s %s down; keys that exist on no other node count as absent, and get the "
                "backup's values\n",
                r->blamed.down, human_word(r->blamed.down_count, "is", "are"));
    if (rc != KV_OK) {
        fprintf(stderr, "kvcli: not finished: %s. Run the same command to resume\n",
                rc == KV_E_CLOSED ? "interrupted" : r->message);
    } else if (n[FATE_OPEN]) {
        rc = KV_E_UNAVAILABLE;
        fprintf(stderr,
                "kvcli: incomplete: %llu %s skipped: %s. Run the same command when kvcli health succeeds\n",
                (unsigned long long)n[FATE_OPEN], human_word(n[FATE_OPEN], "key was", "keys were"),
                r->message);
    }
    int status = rc != KV_OK ? cli_exit_of(rc) : lost || n[FATE_FAILED] ? EXIT_REFUSED : EXIT_OK;
    uint64_t selected = n[FATE_RESTORED] + n[FATE_KEPT] + n[FATE_EXPIRED] + n[FATE_SPARED];
    if (status == EXIT_OK && r->prefix.len > 0 && selected == 0) {
        fprintf(stderr, "kvcli: %s has no key that begins with %s\n", r->path, r->cli->prefix);
        status = EXIT_NOT_FOUND;
    }
    spared_report(n[FATE_SPARED]);
    if (r->cli->json)
        json_print(json_pack(
            "{s:s, s:I, s:I, s:I, s:I, s:i, s:f, s:I, s:I, s:I, s:b, s:I, s:o*}", "status",
            status == EXIT_OK ? "ok" : "failed", "restored", (json_int_t)n[FATE_RESTORED], "kept",
            (json_int_t)n[FATE_KEPT], "expired", (json_int_t)n[FATE_EXPIRED], "failed",
            (json_int_t)n[FATE_FAILED], "parts_lost", (int)lost, "seconds", seconds, "skipped",
            (json_int_t)n[FATE_OPEN], "unordered", (json_int_t)r->unordered, "differing",
            (json_int_t)r->differing, "consistent", r->consistency == CONSISTENT && !lost, "spared",
            (json_int_t)n[FATE_SPARED], "remaining",
            r->leftovers.state == LEFTOVERS_COUNTED ? json_integer((json_int_t)r->leftovers.count) : NULL));
    else
        printf("%llu restored, %llu already present, %llu expired, %llu failed, %.1f s, %.0f/s\n",
               (unsigned long long)n[FATE_RESTORED], (unsigned long long)n[FATE_KEPT],
               (unsigned long long)n[FATE_EXPIRED], (unsigned long long)n[FATE_FAILED], seconds,
               (double)(n[FATE_RESTORED] + n[FATE_KEPT]) / (seconds + 1e-9));
    report_kept(r);
    leftovers_report(&r->leftovers);
    return status;
}

int cmd_restore(struct cli *cli)
{
    static struct restore r; /* its items are many */
    memset(&r, 0, sizeof r);
    r.cli = cli;
    r.path = cli->argv[1];
    r.waits = !(cli->given & OPT_NO_WAIT);
    int status = EXIT_USAGE;
    if ((cli->given & OPT_PREFIX) && !cli_key(cli, cli->prefix, &status))
        return status;
    if (rdb_is_file(r.path))
        return cli_usage(cli, "%s: " RDB_ADVICE, r.path);
    r.kv = cli_kv(cli);
    if (!r.kv || (r.dir = backup_open(r.path, false)) < 0)
        return EXIT_USAGE;
    if (cli->given & OPT_PREFIX) {
        r.prefix = cli->key;
        cli->key = (struct buf){0};
    }
    status = EXIT_USAGE;
    uint32_t last = look(&r), lost = 0;
    if (last > 0 && r.consistency != CONSISTENT && (cli->given & OPT_REQUIRE_CONSISTENT)) {
        fprintf(stderr, "kvcli: %s fails --require-consistent, so nothing was restored\n", r.path);
    } else if (last > 0) {
        r.progress.shown = isatty(STDERR_FILENO) && !cli->json;
        uint64_t begun = cli_now_ms();
        stop_hold();
        r.leftovers = (struct leftovers){
            .dir = r.dir, .last_part = last, .begun_ms = cli->given & OPT_REPLACE ? cli_cluster_ms(cli) : 0};
        int rc = restore_parts(&r, last, &lost);
        if (rc == KV_OK)
            restore_zones(&r, lost);
        if (rc == KV_OK && !lost && cli->given & OPT_REPLACE)
            leftovers_count(&r.leftovers, r.kv, buf_bytes(&r.prefix),
                            &(struct kv_request){.timeout_ms = cli->timeout_ms, .via = cli->via});
        status = report(&r, rc, lost, (double)(cli_now_ms() - begun) / 1000);
    }
    archive_part_deinit(&r.part);
    restore_dns_deinit(&r.zones);
    leftovers_deinit(&r.leftovers);
    buf_deinit(&r.prefix);
    close(r.dir);
    cli_end_stopped();
    return status;
}
