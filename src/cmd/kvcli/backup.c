/* backup: every key, value and time to live into a directory (archive.h). Meanwhile nodes may die and
 * clients may write: a page that cannot be read whole is waited for, and of each key the newest write is
 * taken. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "cmd/shared/locality.h"
#include "cmd/shared/human.h"
#include "cmd/shared/stop.h"
#include "cmd/kvcli/archive.h"
#include "cmd/kvcli/backup.h"
#include "cmd/kvcli/backup_dns.h"
#include "cmd/kvcli/progress.h"
#include "cmd/kvcli/sweep.h"

#define PATIENCE_MS   60000u /* with a page that cannot be read */
#define PART_MS       10000u /* a part is closed after this: a crash loses no more */
#define RETRY_WAIT_US 200000u

struct backup {
    struct cli *cli;
    const char *path;
    int dir;
    struct archive_part part;
    struct cli_progress progress;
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
        int rc =
            archive_add(&b->part, &(struct archive_row){row->key, row->value, row->expires_ms,
                                                        row->is_mergeable ? ARCHIVE_STATE : ARCHIVE_PLAIN});
        if (rc != KV_OK)
            return rc;
        b->bytes += row->key.len + row->value.len;
    }
    b->part.to.token = s->token;
    b->part.last = s->done;
    b->part.coverage = s->coverage;
    return buf_set(&b->part.to.key, buf_bytes(&s->after));
}

static int write_part(struct backup *b)
{
    int rc = archive_write(b->dir, &b->part);
    if (rc != KV_OK) {
        cli_progress_clear(&b->progress);
        fprintf(stderr, "kvcli: %s: %s\n", b->path, rc == KV_E_IO ? strerror(errno) : kv_error_text(rc));
    }
    return rc;
}

/* The environment may have asked for local quorums, so the user may not expect this limit. */
static void note_local_scope(const struct backup *b, const struct kv *kv)
{
    const struct kv_locality *locality = locality_settings();
    if (b->cli->local_quorum || (locality && locality->local_quorum))
        fprintf(stderr,
                "kvcli: note: with local quorums, the backup lacks any writes that have not reached the data "
                "centre %s\n",
                kv_own_datacenter(kv));
}

static int report_coverage(const struct backup *b, const struct sweep *s)
{
    if (s->coverage == COVERAGE_LIVE_NODES)
        fprintf(stderr,
                "kvcli: warning: %s %s down; the backup lacks any writes that reached no other node\n",
                s->outage.down_count ? s->outage.down : "some nodes",
                human_word(s->outage.down_count, "is", "are"));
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

/* Page by page. Whatever ends it, what was read is written first. */
static int copy(struct backup *b, struct sweep *s, struct kv *kv)
{
    uint64_t part_begun = cli_now_ms();
    int rc = KV_OK, written = KV_OK;
    while (rc == KV_OK && written == KV_OK && !s->done) {
        rc = stop_signal() ? KV_E_CLOSED : sweep_next(s, kv);
        if (rc == KV_OK && s->done)
            rc = add_final_bases(b, s);
        int added = rc == KV_OK ? add_page(b, s) : KV_OK;
        rc = rc ? rc : added;
        bool full = b->part.rows.len >= ARCHIVE_PART_BYTES || b->part.count >= ARCHIVE_PART_ROWS ||
                    cli_now_ms() - part_begun >= PART_MS;
        if (added == KV_OK && (full || s->done || (rc != KV_OK && b->part.count > 0))) {
            written = write_part(b);
            part_begun = cli_now_ms();
        }
        cli_progress_draw(&b->progress, s->done ? 1 : (double)s->token / 0x1p64, b->part.keys, "keys");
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
        fprintf(stderr, "kvcli: not finished: %s. %llu %s saved; run the same command to resume\n", why,
                (unsigned long long)b->part.keys, human_word(b->part.keys, "key is", "keys are"));
        return cli_exit_of(rc);
    }
    note_local_scope(b, kv);
    return report_coverage(b, s);
}

static void summary(const struct backup *b, int status, double seconds)
{
    char bytes[HUMAN_MAX];
    uint64_t keys = b->part.keys;
    if (b->cli->json)
        json_print(json_pack("{s:s, s:I, s:i, s:I, s:f, s:b}", "status", status == EXIT_OK ? "ok" : "failed",
                             "keys", (json_int_t)keys, "parts", (int)b->part.number - 1, "bytes",
                             (json_int_t)b->bytes, "seconds", seconds, "complete",
                             status == EXIT_OK && b->part.coverage == COVERAGE_ALL));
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
        s = (struct sweep){.cli = cli,
                           .patience_ms = PATIENCE_MS,
                           .waits = !(cli->given & OPT_NO_WAIT),
                           .needs_all_sides = true,
                           .wants_states = true,
                           .token = b.part.from.token,
                           .coverage = b.part.coverage};
        b.progress.shown = isatty(STDERR_FILENO) && !cli->json;
        uint64_t begun = cli_now_ms();
        buf_clear(&cli->key); /* no prefix */
        stop_hold();
        status = buf_set(&s.after, buf_bytes(&b.part.from.key)) == KV_OK ? copy(&b, &s, kv) : EXIT_REFUSED;
        summary(&b, status, (double)(cli_now_ms() - begun) / 1000);
        sweep_deinit(&s);
    }
    archive_part_deinit(&b.part);
    close(b.dir);
    cli_end_stopped();
    return status;
}
