/* backup: every key, value and time to live into a directory (archive.h). Meanwhile nodes may die and
 * clients may write: a page that cannot be read whole is waited for, and of each key the newest write is
 * taken. backup_txn.h then corrects the keys of transactions. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "app/locality.h"
#include "app/human.h"
#include "app/stop.h"
#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/backup/backup.h"
#include "cmd/kvcli/backup/backup_dns.h"
#include "cmd/kvcli/backup/backup_txn.h"
#include "app/progress_line.h"
#include "cmd/kvcli/data/sweep.h"

#define PATIENCE_MS   60000u /* with a page that cannot be read */
#define PART_MS       10000u /* a part is closed after this: a crash loses no more */
#define RETRY_WAIT_US 200000u
#define RESTARTS_MAX  5u

struct backup {
    struct cli *cli;
    const char *path;
    int dir, spool;
    struct archive_part part;
    struct backup_txn txn;
    struct cli_progress progress;
    struct walks walks;
    uint64_t bytes, keys_before;
    uint64_t unreadable; /* keys whose values could not be read */
};

int backup_open(const char *path, bool write)
{
    if (write && mkdir(path, 0700) != 0 && errno != EEXIST) {
        fprintf(stderr, "kvcli: cannot create %s: %m\n", path);
        return -1;
    }
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        fprintf(stderr, "kvcli: cannot read %s: %m\n", path);
    if (dir >= 0 && flock(dir, (write ? LOCK_EX : LOCK_SH) | LOCK_NB) != 0 && errno == EWOULDBLOCK) {
        fprintf(stderr, "kvcli: %s: another backup or restore is using this directory\n", path);
        close(dir);
        return -1;
    }
    return dir;
}

const char *backup_inconsistency_text(enum consistency consistency)
{
    switch (consistency) {
    case INCONSISTENT_RESUMED: return "it was resumed";
    case INCONSISTENT_LOCAL: return "it used local quorums";
    case INCONSISTENT_DEGRADED: return "too many nodes were unreachable";
    case INCONSISTENT_MIXED: return "some members may not have kept lock logs";
    case INCONSISTENT_LOST_TRACK:
        return "too many nodes failed, joined or dropped their lock logs while it ran";
    case INCONSISTENT_TOO_BUSY:
        return "the transactions that ran meanwhile exceeded its memory or disk space";
    case INCONSISTENT_OUTRUN: return "a large collection changed faster than it could be read";
    default: return "it does not record its consistency";
    }
}

static const char *date(uint64_t ms, char out[32])
{
    time_t s = (time_t)(ms / 1000);
    struct tm t;
    strftime(out, 32, "%Y-%m-%d %H:%M:%S", localtime_r(&s, &t));
    return out;
}

/* Finds where an interrupted one ended. EXIT_OK, or another status after a message. */
static int resume(struct backup *b)
{
    uint32_t last;
    bool other;
    char text[32];
    int rc = archive_last(b->dir, &last, &other);
    if (rc == KV_OK && last == 0 && !other) {
        b->part.number = 1;
        b->part.begun_ms = cli_cluster_ms(b->cli);
        if (b->part.begun_ms == 0) /* the date only labels the backup */
            b->part.begun_ms = (uint64_t)time(NULL) * 1000;
        return EXIT_OK;
    }
    if (rc == KV_OK && last == 0) {
        fprintf(stderr, "kvcli: %s contains other files; name a new or empty directory\n", b->path);
        return EXIT_USAGE;
    }
    rc = rc ? rc : archive_read(b->dir, last, &b->part);
    if (rc != KV_OK) {
        fprintf(stderr,
                "kvcli: %s/part-%06u: %s; delete this file to resume the backup from the previous part\n",
                b->path, last, rc == KV_E_IO ? strerror(errno) : kv_error_text(rc));
        return EXIT_REFUSED;
    }
    if (b->part.last) {
        fprintf(stderr, "kvcli: %s already holds %s backup from %s; name another directory\n", b->path,
                b->part.coverage == COVERAGE_GAPS ? "an incomplete" : "a finished",
                date(b->part.begun_ms, text));
        return EXIT_USAGE;
    }
    if (b->cli->given & OPT_REQUIRE_CONSISTENT) {
        fprintf(stderr,
                "kvcli: %s holds an interrupted backup, which cannot become consistent; name another "
                "directory, or resume it without --require-consistent\n",
                b->path);
        return EXIT_USAGE;
    }
    fprintf(stderr, "kvcli: resuming the backup from %s, which has %llu %s\n", date(b->part.begun_ms, text),
            (unsigned long long)b->part.keys, human_word(b->part.keys, "key", "keys"));
    b->keys_before = b->part.keys;
    b->part.number++;
    b->part.count = 0;
    b->part.from.token = b->part.to.token;
    return buf_set(&b->part.from.key, buf_bytes(&b->part.to.key)) == KV_OK ? EXIT_OK : EXIT_REFUSED;
}

static int add_page(struct backup *b, const struct sweep *s)
{
    for (uint32_t i = 0; i < s->count; i++) {
        const struct sweep_row *row = &s->rows[i];
        if (row->status != KV_OK) {
            b->unreadable++;
            continue;
        }
        struct archive_row saved = {row->key, row->value, row->expires_ms,
                                    row->is_paged ? ARCHIVE_PAGED : ARCHIVE_PLAIN};
        if (row->state.len)
            saved = (struct archive_row){.key = row->key, .value = row->state, .kind = ARCHIVE_STATE};
        int rc = archive_add(&b->part, &saved);
        if (rc != KV_OK)
            return rc;
        b->bytes += saved.key.len + saved.value.len;
    }
    b->part.to.token = s->done ? UINT64_MAX : s->token;
    b->part.coverage = s->coverage;
    return buf_set(&b->part.to.key, buf_bytes(&s->after));
}

static int report_disk(struct backup *b, int rc)
{
    if (rc != KV_OK) {
        cli_progress_clear(&b->progress);
        fprintf(stderr, "kvcli: %s: %s\n", b->path, rc == KV_E_IO ? strerror(errno) : kv_error_text(rc));
    }
    return rc;
}

static bool is_local(const struct backup *b)
{
    const struct kv_locality *locality = locality_settings();
    return b->cli->local_quorum || (locality && locality->local_quorum);
}

/* The environment may have asked for local quorums, so the user may not expect this limit. */
static void note_local_scope(const struct backup *b, const struct kv *kv)
{
    if (is_local(b))
        fprintf(stderr,
                "kvcli: note: with local quorums, the backup lacks any writes that have not reached the data "
                "centre %s\n",
                kv_own_datacenter(kv));
}

static int report_coverage(const struct backup *b, const struct sweep *s)
{
    sweep_warn_of_outage(s, "backup");
    if (s->coverage != COVERAGE_GAPS)
        return EXIT_OK;
    if (*s->obstacle)
        fprintf(stderr, "kvcli: %s\n", s->obstacle);
    if (b->unreadable)
        fprintf(stderr, "kvcli: %llu %s could not be read: %s\n", (unsigned long long)b->unreadable,
                human_word(b->unreadable, "key", "keys"), s->message);
    fprintf(stderr,
            "kvcli: incomplete: the backup has the %llu %s that could be read, but others may be missing or "
            "out of "
            "date. Restoring it needs --partial. Take another backup when kvcli health succeeds\n",
            (unsigned long long)b->part.keys, human_word(b->part.keys, "key", "keys"));
    return EXIT_UNAVAILABLE;
}

static int add_final_bases(struct backup *b, const struct sweep *s)
{
    uint64_t begun = cli_now_ms();
    for (;;) {
        int rc = backup_dns_add_final_bases(b->cli, &b->part);
        if (rc == KV_OK || s->coverage == COVERAGE_GAPS)
            return KV_OK;
        if (stop_signal() || !s->waits || cli_now_ms() - begun >= PATIENCE_MS)
            return stop_signal() ? KV_E_CLOSED : rc;
        usleep(RETRY_WAIT_US);
    }
}

static void on_locked(struct bytes key, void *arg)
{
    struct backup_txn *txn = arg;
    if (txn->consistency == CONSISTENT)
        cut_note_locked(&txn->cut, key);
}

static void on_turn(void *arg)
{
    backup_txn_follow(arg);
}

static int begin_sweep(struct backup *b, struct sweep *s)
{
    sweep_deinit(s);
    b->walks = (struct walks){.cli = b->cli, .progress = &b->progress, .on_turn = on_turn, .arg = &b->txn};
    *s = (struct sweep){.cli = b->cli,
                        .patience_ms = PATIENCE_MS,
                        .waits = !(b->cli->given & OPT_NO_WAIT),
                        .needs_all_sides = true,
                        .walks = &b->walks,
                        .on_locked = on_locked,
                        .arg = &b->txn,
                        .token = b->part.from.token,
                        .coverage = b->part.coverage};
    return buf_set(&s->after, buf_bytes(&b->part.from.key));
}

/* Page by page. Whatever ends it, what was read is written first. */
static int copy(struct backup *b, struct sweep *s, struct kv *kv)
{
    uint64_t part_begun = cli_now_ms();
    int rc = begin_sweep(b, s), written = KV_OK;
    while (rc == KV_OK && written == KV_OK && !s->done) {
        rc = stop_signal() ? KV_E_CLOSED : sweep_next(s, kv);
        if (rc == KV_OK && s->done)
            rc = add_final_bases(b, s);
        int added = rc == KV_OK ? add_page(b, s) : KV_OK;
        rc = rc ? rc : added;
        bool full = archive_is_full(&b->part) || cli_now_ms() - part_begun >= PART_MS;
        if (added == KV_OK && (full || s->done || (rc != KV_OK && b->part.count > 0))) {
            written = report_disk(b, archive_write(b->dir, &b->part));
            part_begun = cli_now_ms();
        }
        cli_progress_draw(&b->progress, s->done ? 1 : (double)s->token / 0x1p64, b->part.keys, "keys");
        if (s->coverage != COVERAGE_ALL)
            b->txn.consistency = INCONSISTENT_DEGRADED;
        backup_txn_follow(&b->txn);
    }
    if (rc == KV_OK && written == KV_OK) {
        backup_txn_resolve(&b->txn, &b->walks);
        rc = stop_signal() ? KV_E_CLOSED : KV_OK;
    }
    cli_progress_clear(&b->progress);
    if (written != KV_OK)
        return EXIT_REFUSED;
    if (rc == KV_E_NOT_PERMITTED) {
        fprintf(stderr, "kvcli: not_permitted: %s; a backup reads all keys, so use dump PREFIX\n",
                s->message);
        return cli_exit_of(rc);
    }
    if (rc != KV_OK) {
        const char *why = rc == KV_E_CLOSED ? "interrupted" : *s->message ? s->message : kv_error_text(rc);
        fprintf(stderr,
                "kvcli: not finished: %s. %llu %s saved; take a new backup in another directory. The same "
                "command resumes this one, but only for restore --partial\n",
                why, (unsigned long long)b->part.keys, human_word(b->part.keys, "key is", "keys are"));
        return cli_exit_of(rc);
    }
    return EXIT_OK;
}

/* Whether failures have spoiled the copy, and a new one can be consistent. If so, its transactions are being followed. */
static bool may_restart(struct backup *b, const struct sweep *s)
{
    enum consistency before = b->txn.consistency;
    if (s->coverage != COVERAGE_ALL || (before != INCONSISTENT_LOST_TRACK && before != INCONSISTENT_DEGRADED))
        return false;
    /* The nodes whose failure has spoiled the copy may still be starting. */
    for (uint64_t begun_ms = cli_now_ms();; usleep(RETRY_WAIT_US)) {
        backup_txn_deinit(&b->txn);
        backup_txn_begin(&b->txn, b->cli, b->spool);
        if (b->txn.consistency == CONSISTENT || !s->waits || stop_signal() ||
            cli_now_ms() - begun_ms >= PATIENCE_MS)
            break;
    }
    if (b->txn.consistency != CONSISTENT)
        b->txn.consistency = before;
    return b->txn.consistency == CONSISTENT;
}

static int restart(struct backup *b, struct sweep *s, struct kv *kv)
{
    fprintf(stderr,
            "kvcli: nodes have failed, returned or joined; starting again to get a consistent backup\n");
    if (report_disk(b, archive_remove(b->dir, b->part.number - 1)) != KV_OK)
        return EXIT_REFUSED;
    archive_part_deinit(&b->part);
    b->part = (struct archive_part){.number = 1, .begun_ms = b->part.begun_ms};
    b->bytes = 0;
    return copy(b, s, kv);
}

static int take(struct backup *b, struct sweep *s, struct kv *kv)
{
    if (b->part.number > 1)
        b->txn.consistency = INCONSISTENT_RESUMED;
    else if (is_local(b))
        b->txn.consistency = INCONSISTENT_LOCAL;
    else
        backup_txn_begin(&b->txn, b->cli, b->spool);
    int status = copy(b, s, kv);
    for (uint32_t i = 0; status == EXIT_OK && i < RESTARTS_MAX && may_restart(b, s); i++)
        status = restart(b, s, kv);
    if (status != EXIT_OK)
        return status;
    if (report_disk(b, backup_txn_finish(&b->txn, b->dir, &b->part, &b->bytes)) != KV_OK)
        return EXIT_REFUSED;
    note_local_scope(b, kv);
    status = report_coverage(b, s);
    if (status != EXIT_OK || b->txn.consistency == CONSISTENT)
        return status;
    fprintf(stderr,
            "kvcli: the backup is not consistent, because %s; it may hold part of a transaction. %s has its "
            "%llu %s, "
            "and restoring them needs --partial. Remove the cause, and take another backup\n",
            backup_inconsistency_text(b->txn.consistency), b->path, (unsigned long long)b->part.keys,
            human_word(b->part.keys, "key", "keys"));
    return EXIT_UNAVAILABLE;
}

static void summary(const struct backup *b, int status, double seconds)
{
    char bytes[HUMAN_MAX];
    uint64_t keys = b->part.keys;
    if (b->cli->json)
        json_print(json_pack("{s:s, s:I, s:i, s:I, s:f, s:b, s:b}", "status",
                             status == EXIT_OK ? "ok" : "failed", "keys", (json_int_t)keys, "parts",
                             (int)b->part.number - 1, "bytes", (json_int_t)b->bytes, "seconds", seconds,
                             "complete", b->part.last && b->part.coverage == COVERAGE_ALL, "consistent",
                             status == EXIT_OK && b->txn.consistency == CONSISTENT));
    else if (status == EXIT_OK)
        printf("%llu %s in %s, %s, %.1f s, %.0f/s\n", (unsigned long long)keys,
               human_word(keys, "key", "keys"), b->path, human_bytes((double)b->bytes, bytes), seconds,
               (double)(keys - b->keys_before) / (seconds + 1e-9));
}

int cmd_backup(struct cli *cli)
{
    static struct sweep s; /* its rows are many */
    struct backup b = {.cli = cli, .path = cli->argv[1]};
    struct kv *kv = cli_kv(cli);
    if (!kv || (b.dir = backup_open(b.path, true)) < 0)
        return EXIT_USAGE;
    int status = resume(&b);
    if (status == EXIT_OK) {
        b.progress.shown = isatty(STDERR_FILENO) && !cli->json;
        uint64_t begun = cli_now_ms();
        buf_clear(&cli->key); /* no prefix */
        stop_hold();
        b.spool = archive_open_spool(b.dir);
        status = report_disk(&b, b.spool < 0 ? KV_E_IO : KV_OK) ? EXIT_REFUSED : take(&b, &s, kv);
        summary(&b, status, (double)(cli_now_ms() - begun) / 1000);
        sweep_deinit(&s);
        backup_txn_deinit(&b.txn);
        if (b.spool >= 0)
            close(b.spool);
    }
    archive_part_deinit(&b.part);
    close(b.dir);
    cli_end_stopped();
    return status;
}
