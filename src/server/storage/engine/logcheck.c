/* The log before the engine replays it: what a power cut has torn is cut off, what is damaged otherwise is
 * refused. The engine cannot tell the one from the other. After a power cut any page of the unsynced end may
 * be there or not, in any log; to the engine that is a damaged record, a short log, or an end where it stops
 * reading without a word.
 *
 * Here a log that does not go on as it should has a *hole*: a record that is cut, damaged, missing or of
 * a type that this store never writes. A write proves which of those before it were synced: it says so in its
 * mark (log.h). So a hole behind which some write says that what was there had been synced is damage, and the
 * store cannot vouch for what it acknowledged. Any other hole is where the synced part ended: everything from
 * there on is cut, so that what remains is a run of writes without gaps.
 *
 * Zeros at the end of a log are no hole: they are written ahead (ahead.c), and are cut off here. A power cut can
 * leave garbage in their place. That is no hole either if the next log continues with the expected sequence.
 *
 * A synced end that was cut off or zeroed leaves no later write as proof. synced.c detects that loss.
 *
 * Column families are flushed one at a time, so the tables of one may hold a batch whose other parts are only in an old log.
 * The MANIFEST (manifest.h) tells which log is the oldest that is needed. It also proves that a flush has synced a log.
 *
 * A copy that is unpacked over the directory replaces the file CURRENT, but leaves the files of the other state. The engine would
 * replay that state's logs and delete its tables. Such a *mixture* has a log of another run than the MANIFEST's, or a later MANIFEST
 * with writes that the logs do not reach. A start that was interrupted also leaves a later MANIFEST, but with no other writes.
 * The files of an earlier state are harmless, because the engine takes them for obsolete. No file is changed before the verdict.
 *
 * 0.1.0 wrote no marks. Each of its writes counts as proof that all before it were synced; behind
 * a hole they are found from the next block on.
 *
 * One hole looks like the other: damage in what was synced last, when nothing has been written since. But a
 * write that was cut off leaves zeros in the place of what is missing, sector by sector, and a bad disk
 * something else. Then the store may lack some of what it has acknowledged, and is in doubt (doubt.c).
 * A batch never ends in zeros of its own (write.c), but a value can fill a sector with them. In such a batch, the
 * checksum still identifies a single flipped bit. */
#include "server/storage/engine/log.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/storage/engine/crc32c.h"
#include "server/storage/engine/engine.h"

#define LOG_NAME_MAX 32u

#define SECTOR_BYTES 512u /* what a disk writes whole or not at all */

struct place {
    uint64_t log;
    uint64_t at;
};

struct check {
    struct crc32c crc;
    uint64_t key; /* 0: not known */
    const struct manifest *manifest;
    uint64_t needed_log; /* The oldest log that must exist; 0: not known. */
    struct place block;
    bool blank; /* nothing but zeros since blank_at */
    uint64_t blank_at;
    /* The record at hand, which may have begun in an earlier block. */
    bool in_record;
    bool judged;
    uint64_t record_at;
    uint8_t head[LOG_HEAD_BYTES];
    size_t head_len;
    /* Where the logs go on. */
    uint64_t next;     /* sequence behind the last whole record, or of the hole; 0: not known */
    uint64_t last_log; /* with a whole record */
    bool holed;
    bool lost;    /* what was in the hole had been synced */
    bool garbled; /* no write that was cut off looks so */
    struct place hole;
    bool between_logs;      /* Writes are missing between the end of `last_log` and the hole. */
    struct place unused;    /* Where garbage begins that has replaced no write. Log 0 means none. */
    uint64_t judged_log;    /* The last log with the head of a record, even behind a hole. */
    uint64_t run_first_log; /* The MANIFEST's run began with this log or a later one; 0: not known. */
    bool is_mixed;
};

static void set_hole(struct check *c, uint64_t at)
{
    if (!c->holed)
        c->hole = (struct place){c->block.log, at};
    c->holed = true;
    c->in_record = false;
}

static bool hole_was_flushed(const struct check *c)
{
    MUTANT(log_ignores_flush, return false);
    uint64_t last_affected = c->between_logs ? c->hole.log - 1 : c->hole.log;
    return last_affected < c->manifest->flushed_log;
}

/* Whether the mark, or the log before it, is of a run that has not written the MANIFEST and is no leftover. */
static bool reveals_other_run(const struct check *c, const struct log_mark *mark)
{
    const struct manifest *m = c->manifest;
    MUTANT(log_may_be_of_other_run, return false);
    return mark->first_log >= (m->run.from ? m->run.until : m->next_file) ||
           (m->run.from && m->run.from <= c->judged_log && c->judged_log < mark->first_log);
}

/* The log has a number of the MANIFEST's run, but its run began before that one. Both runs have continued one copy. */
static bool is_of_earlier_branch(const struct check *c, const struct log_mark *mark)
{
    return mark->first_log < c->run_first_log && c->manifest->run.from <= c->block.log;
}

/* The head of a record is there: what does it say of those before it? */
static void judge(struct check *c)
{
    uint64_t sequence = little_endian(c->head, 8);
    struct log_mark mark = {.synced = sequence ? sequence - 1 : 0};
    bool marked = c->head_len == LOG_HEAD_BYTES && c->head[LOG_SEQUENCE_BYTES] == 3 &&
                  c->head[LOG_SEQUENCE_BYTES + 1] == LOG_MARK_BYTES;
    if (marked)
        mark = log_mark_decode(c->head + LOG_SEQUENCE_BYTES + LOG_TAG_BYTES);
    c->judged = true;
    if (marked && reveals_other_run(c, &mark))
        c->is_mixed = true;
    c->judged_log = c->block.log;
    if (mark.first_log > (c->holed ? c->hole.log : c->last_log)) {
        c->holed = c->lost = c->garbled = false; /* the logs before are only left over */
        c->between_logs = false;
        c->next = 0;
    }
    if (mark.first_log)
        c->needed_log = max_u64(mark.first_log, c->manifest->oldest_log);
    if (c->holed && !c->lost && marked && c->record_at == 0 && c->next && sequence == c->next) {
        c->unused = c->hole;
        c->holed = c->garbled = c->between_logs = false;
    }
    if (!c->holed && marked && c->next && sequence != c->next) {
        set_hole(c, c->record_at);
        c->in_record = true;
        c->between_logs = c->record_at == 0;
    }
    bool oldest_is_empty = !c->holed && !c->next && c->needed_log && c->needed_log < c->block.log;
    MUTANT(log_may_be_empty, oldest_is_empty = false);
    if (oldest_is_empty) {
        c->hole = (struct place){c->needed_log, 0};
        c->holed = true;
    }
    if (!c->holed && marked && is_of_earlier_branch(c, &mark))
        c->is_mixed = true;
    if (!c->holed)
        return;
    if (!c->next)
        c->next = sequence > 1 ? sequence - 1 : 1; /* at least that one was in it */
    if (mark.synced >= c->next || hole_was_flushed(c))
        c->lost = true;
}

static void record_begin(struct check *c, uint64_t at)
{
    if (c->in_record)
        set_hole(c, c->record_at); /* its end is missing */
    c->in_record = true;
    c->judged = false;
    c->record_at = at;
    c->head_len = 0;
}

static void record_add(struct check *c, struct bytes payload)
{
    size_t room = LOG_HEAD_BYTES - c->head_len, len = payload.len < room ? payload.len : room;
    memcpy(c->head + c->head_len, payload.data, len);
    c->head_len += len;
    if (c->head_len == LOG_HEAD_BYTES && !c->judged)
        judge(c);
}

static void record_end(struct check *c)
{
    if (c->head_len < LOG_SEQUENCE_BYTES) {
        set_hole(c, c->record_at);
        return;
    }
    if (!c->judged)
        judge(c);
    c->in_record = false;
    if (c->holed)
        return;
    c->next = little_endian(c->head, 8) + little_endian(c->head + 8, 4);
    c->last_log = c->block.log;
}

/* Where the next record with our mark may begin, from `at` on; `len`: nowhere. */
static size_t find_marked(const struct check *c, const uint8_t *block, size_t len, size_t at)
{
    const size_t before = LOG_HEADER_BYTES + LOG_SEQUENCE_BYTES;
    uint8_t wanted[LOG_TAG_BYTES + 8] = {3, LOG_MARK_BYTES};
    be64_put(wanted + LOG_TAG_BYTES, c->key);
    if (!c->key || at + before >= len)
        return len;
    const uint8_t *found = memmem(block + at + before, len - at - before, wanted, sizeof wanted);
    return found ? (size_t)(found - block) - before : len;
}

static uint32_t unmasked(uint32_t stored)
{
    stored -= LOG_CRC_MASK;
    return stored << 15 | stored >> 17;
}

/* Whether the fragment is intact but for one bit of its length, its checksum or its content. `room` bytes follow the header. */
static bool has_flipped_bit(const struct check *c, const uint8_t *header, size_t room)
{
    size_t length = (size_t)little_endian(header + LOG_LENGTH_AT, 2);
    for (size_t bit = 1; bit <= UINT16_MAX; bit <<= 1)
        if ((length ^ bit) <= room && log_fragment_is_intact(&c->crc, header, length ^ bit))
            return true;
    if (length > room)
        return false;
    uint32_t stored = (uint32_t)little_endian(header, 4),
             crc = crc32c(&c->crc, bytes_of(header + LOG_TYPE_AT, 1 + length));
    return __builtin_popcount(stored ^ log_crc_masked(crc)) == 1 ||
           crc32c_is_one_bit(unmasked(stored) ^ crc, 1 + length);
}

/* Zeros up to the end of the block: those that were written ahead of the log (ahead.c), unless there is
 * something behind them. */
static bool take_blank(struct check *c, const uint8_t *block, size_t len, size_t at)
{
    bool zeros = block[at] == 0 && memcmp(block + at, block + at + 1, len - at - 1) == 0;
    if (zeros && !c->blank)
        c->blank_at = c->block.at + at;
    if (!zeros && c->blank)
        set_hole(c, c->in_record ? c->record_at : c->blank_at);
    c->blank = zeros;
    return zeros;
}

static bool is_blank(const uint8_t *from, const uint8_t *to)
{
    while (from < to && *from == 0)
        from++;
    return from == to;
}

/* Whether it is what remains of a write: a sector of it is as it was before, or its end. */
static bool is_cut_off(const uint8_t *block, size_t len, size_t at, size_t end)
{
    if (end > len || is_blank(block + (end - at > 8 ? end - 8 : at), block + end))
        return true;
    for (size_t next; at < end; at = next) {
        next = (at / SECTOR_BYTES + 1) * SECTOR_BYTES;
        if (is_blank(block + at, block + (next < end ? next : end)))
            return true;
    }
    return false;
}

/* Returns where the next fragment begins. */
static size_t take_fragment(struct check *c, const uint8_t *block, size_t len, size_t at)
{
    const uint8_t *header = block + at;
    size_t length = (size_t)little_endian(header + LOG_LENGTH_AT, 2), end = at + LOG_HEADER_BYTES + length;
    unsigned type = header[LOG_TYPE_AT];
    bool known = type >= LOG_FULL && type <= LOG_LAST, fits = known && end <= len;
    if (!fits || !log_fragment_is_intact(&c->crc, header, length)) {
        if (!c->holed)
            c->garbled = has_flipped_bit(c, header, len - at - LOG_HEADER_BYTES) ||
                         !is_cut_off(block, len, at,
                                     known && (fits || len < LOG_BLOCK_BYTES) ? end : at + LOG_HEADER_BYTES);
        set_hole(c, c->in_record ? c->record_at : c->block.at + at);
        size_t found = find_marked(c, block, len, at + 1);
        return found == len && fits ? end : found;
    }
    if (type == LOG_FULL || type == LOG_FIRST)
        record_begin(c, c->block.at + at);
    else if (!c->in_record)
        set_hole(c, c->block.at + at); /* its beginning is missing */
    if (!c->in_record)
        return end;
    record_add(c, bytes_of(header + LOG_HEADER_BYTES, length));
    if (type == LOG_FULL || type == LOG_LAST)
        record_end(c);
    return end;
}

/* Fills the block; short only at the end of the file. -1: errno. */
static ssize_t read_block(int fd, uint8_t block[LOG_BLOCK_BYTES])
{
    size_t len = 0;
    while (len < LOG_BLOCK_BYTES) {
        ssize_t n = read(fd, block + len, LOG_BLOCK_BYTES - len);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return -1;
        if (n == 0)
            break;
        len += (size_t)n;
    }
    return (ssize_t)len;
}

/* Returns errno. */
static int check_log(struct check *c, int fd)
{
    uint8_t block[LOG_BLOCK_BYTES];
    ssize_t got;
    while ((got = read_block(fd, block)) > 0) {
        size_t len = (size_t)got, at = 0;
        while (at + LOG_HEADER_BYTES <= len)
            at = take_blank(c, block, len, at) ? len : take_fragment(c, block, len, at);
        if (at < len && len < LOG_BLOCK_BYTES && !take_blank(c, block, len, at))
            set_hole(c, c->in_record ? c->record_at : c->block.at + at); /* not even a header */
        c->block.at += len;
    }
    if (c->in_record)
        set_hole(c, c->record_at);
    return got < 0 ? errno : 0;
}

/* ---- all logs */

#define WHOLE_LOG UINT64_MAX

struct logs {
    uint64_t *numbers;
    uint64_t *kept_bytes; /* Of each log, or WHOLE_LOG. */
    size_t count;
};

static int compare(const void *a, const void *b)
{
    const uint64_t *x = a, *y = b;
    return (*x > *y) - (*x < *y);
}

/* Sorted, the oldest first. Returns errno. */
static int list_logs(int dir, struct logs *out)
{
    size_t cap = 0;
    int copy = dup(dir);
    DIR *d = copy < 0 ? NULL : fdopendir(copy);
    if (!d)
        return errno;
    rewinddir(d);
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        if (!is_log_name(e->d_name))
            continue;
        if (out->count == cap) {
            cap = cap ? 2 * cap : 16;
            uint64_t *more = realloc(out->numbers, cap * sizeof *more);
            if (!more) {
                closedir(d);
                return ENOMEM;
            }
            out->numbers = more;
        }
        out->numbers[out->count++] = strtoull(e->d_name, NULL, 10);
    }
    closedir(d);
    if (out->count)
        qsort(out->numbers, out->count, sizeof *out->numbers, compare);
    return 0;
}

static int open_log(int dir, uint64_t number, int flags, char name[LOG_NAME_MAX])
{
    snprintf(name, LOG_NAME_MAX, "%06llu.log", (unsigned long long)number);
    return openat(dir, name, flags | O_CLOEXEC);
}

/* Plans to cut the log with the hole there, and to empty the younger ones among the first `count` logs. */
static void plan_cut(struct logs *logs, size_t count, const struct place *hole)
{
    for (size_t i = 0; i < count; i++)
        if (logs->numbers[i] >= hole->log)
            logs->kept_bytes[i] = min_u64(logs->kept_bytes[i], logs->numbers[i] == hole->log ? hole->at : 0);
}

/* Cuts the logs as planned, and syncs them before the engine sees them. If a cut log came back whole, its writes would be in the
 * tables twice. If a log lost its end after an interrupted start, that start's MANIFEST would look like a mixture. Returns errno. */
static int settle_logs(const struct check *c, int dir, const struct logs *logs, char name[LOG_NAME_MAX])
{
    int failed = c->holed && c->garbled ? doubt_begin(dir) : 0;
    for (size_t i = 0; i < logs->count && !failed; i++) {
        if (logs->numbers[i] < c->manifest->oldest_log)
            continue;
        int fd = open_log(dir, logs->numbers[i], O_WRONLY, name);
        if (fd < 0)
            return errno;
        if ((logs->kept_bytes[i] != WHOLE_LOG && ftruncate(fd, (off_t)logs->kept_bytes[i]) != 0) ||
            fsync(fd) != 0)
            failed = errno;
        close(fd);
    }
    return failed;
}

static int refuse(const char *dir, const struct check *c, char error[STORE_ERROR_MAX])
{
    char detail[128];
    if (c->between_logs)
        snprintf(detail, sizeof detail,
                 "the write-ahead log lacks synced writes between the files %06llu.log and %06llu.log",
                 (unsigned long long)c->last_log, (unsigned long long)c->hole.log);
    else
        snprintf(detail, sizeof detail, "the write-ahead log %06llu.log lacks synced writes at byte %llu",
                 (unsigned long long)c->hole.log, (unsigned long long)c->hole.at);
    return damage_refusal(error, dir, detail);
}

static bool lacks_needed_log(const struct check *c, const struct logs *logs)
{
    MUTANT(log_may_be_missing, return false);
    return c->needed_log &&
           !bsearch(&c->needed_log, logs->numbers, logs->count, sizeof *logs->numbers, compare);
}

static int refuse_missing(const char *dir, uint64_t log, char error[STORE_ERROR_MAX])
{
    char detail[128];
    snprintf(detail, sizeof detail, "the write-ahead log %06llu.log is missing", (unsigned long long)log);
    return damage_refusal(error, dir, detail);
}

static bool has_later_writes(const struct check *c, const struct manifest *newest)
{
    MUTANT(manifest_may_be_outdated, return false);
    return newest->end.number > c->manifest->end.number && newest->sequence > c->manifest->sequence &&
           newest->sequence >= c->next;
}

/* An earlier state has overwritten no table, log or MANIFEST that the later state needs. */
static int refuse_mixture(const char *dir, const struct check *c, const struct manifest *newest,
                          char error[STORE_ERROR_MAX])
{
    char undo[160] = "";
    if (newest->end.number > c->manifest->end.number)
        (void)snprintf(undo, sizeof undo,
                       "If that copy was an earlier state of this directory, undo it: write the line "
                       "MANIFEST-%06llu to the file CURRENT. ",
                       (unsigned long long)newest->end.number);
    (void)snprintf(error, STORE_ERROR_MAX,
                   "the data directory %.128s mixes two states of the store, as when a copy is unpacked over "
                   "it. %s%s a whole copy into an empty directory, or move the directory away and start the "
                   "node with --join --replace",
                   dir, undo, undo[0] ? "Otherwise unpack" : "Unpack");
    return KV_E_CORRUPT;
}

/* Reads the logs, and plans their cuts. Returns errno. */
static int check_logs(struct check *c, int dir, struct logs *logs, char name[LOG_NAME_MAX])
{
    int failed = 0;
    logs->kept_bytes = calloc(logs->count + 1, sizeof *logs->kept_bytes);
    if (!logs->kept_bytes)
        return ENOMEM;
    c->run_first_log = c->manifest->run.from;
    for (size_t i = 0; i < logs->count && logs->numbers[i] < c->manifest->run.until; i++)
        c->run_first_log = max_u64(c->run_first_log, logs->numbers[i]);
    for (size_t i = 0; i < logs->count && !failed; i++) {
        if (logs->numbers[i] < c->manifest->oldest_log)
            continue;
        int fd = open_log(dir, logs->numbers[i], O_RDONLY, name);
        if (fd < 0)
            return errno;
        c->block = (struct place){logs->numbers[i], 0};
        c->blank = false;
        c->unused.log = 0;
        failed = check_log(c, fd);
        close(fd);
        logs->kept_bytes[i] = c->blank ? c->blank_at : WHOLE_LOG;
        if (c->unused.log)
            plan_cut(logs, i, &c->unused);
    }
    if (c->holed)
        plan_cut(logs, logs->count, &c->hole);
    return failed;
}

int logs_check(const char *dir, const struct manifest *manifest, char error[STORE_ERROR_MAX])
{
    struct manifest newest;
    int failed = manifest_read_newest(dir, &newest);
    if (failed)
        return errno_refusal(error, "cannot read the MANIFEST of the store in", dir, failed);
    struct logs logs = {0};
    char name[LOG_NAME_MAX] = "";
    struct check *c = calloc(1, sizeof *c);
    int fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    failed = c && fd >= 0 ? list_logs(fd, &logs) : errno;
    if (!failed) {
        c->key = log_key(fd);
        c->manifest = manifest;
        crc32c_init(&c->crc);
        failed = check_logs(c, fd, &logs, name);
    }
    int status = KV_OK;
    if (!failed && (c->is_mixed || has_later_writes(c, &newest)))
        status = refuse_mixture(dir, c, &newest, error);
    else if (!failed && lacks_needed_log(c, &logs))
        status = refuse_missing(dir, c->needed_log, error);
    else if (!failed && c->holed && c->lost)
        status = refuse(dir, c, error);
    else if (!failed)
        failed = settle_logs(c, fd, &logs, name);
    if (failed) {
        char path[PATH_MAX];
        snprintf(path, sizeof path, "%s/%s", dir, name);
        status = errno_refusal(error, "cannot use the write-ahead log", path, failed);
        status = status == KV_E_INVALID ? KV_E_IO : status; /* the log was there a moment ago */
    }
    if (fd >= 0)
        close(fd);
    free(logs.numbers);
    free(logs.kept_bytes);
    free(c);
    return status;
}

/* ---- for those who write */

int log_open(int dir, uint64_t number, int flags)
{
    char name[LOG_NAME_MAX];
    return open_log(dir, number, flags, name);
}

uint64_t log_key(int dir)
{
    uint8_t identity[256];
    int fd = openat(dir, "IDENTITY", O_RDONLY | O_CLOEXEC);
    ssize_t len = fd < 0 ? -1 : read(fd, identity, sizeof identity);
    if (fd >= 0)
        close(fd);
    return len > 0 ? hash64(bytes_of(identity, (size_t)len)) : 0;
}

uint64_t log_newest(int dir)
{
    struct logs logs = {0};
    uint64_t newest = list_logs(dir, &logs) == 0 && logs.count ? logs.numbers[logs.count - 1] : 0;
    free(logs.numbers);
    return newest;
}
