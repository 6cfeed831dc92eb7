/* The file SYNCED records how far the write-ahead log has been synced. A log that was cut or zeroed at its end looks like a log
 * whose last writes were never synced, so only a record outside the log can reveal the loss.
 *
 *     | key of the store 8 | last synced write 8 | last synced store_meta_put 8 | MANIFEST 8 | its length 8 | hash of these 8 |
 *
 * The numbers are big-endian. The synced end of the MANIFEST (manifest.h) is recorded for the same reason as that of the log.
 *
 * The record is written after each sync of the log, so it is never ahead of a sound log. An outdated record only detects less. That is why
 * no write waits for it, why errors in writing it are ignored, and why releases that do not know the file may run in between. A record that
 * is missing, damaged or of another store is ignored too.
 *
 * RocksDB's sequence can go back on a sound disk. Once a log is deleted, RocksDB remembers only the highest sequence that has reached
 * a table, and writes to a dropped column family never reach one. The record must therefore not count such writes. */
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/storage/engine/engine.h"

#define SYNCED_FILE  "SYNCED"
#define HASHED_BYTES 40u
#define RECORD_BYTES 48u
#define WRITEBACK_US UINT64_C(1000000)

/* Changes nothing unless the file holds an intact record of this store. */
static void read_record(struct synced *synced, uint64_t key)
{
    uint8_t record[RECORD_BYTES];
    if (pread(synced->fd, record, sizeof record, 0) != (ssize_t)sizeof record)
        return;
    bool is_intact = be64_get(record + HASHED_BYTES) == hash64(bytes_of(record, HASHED_BYTES));
    bool is_own = key && be64_get(record) == key;
    MUTANT(synced_trusts_damaged, is_intact = true);
    MUTANT(synced_trusts_foreign, is_own = true);
    if (!is_intact || !is_own)
        return;
    synced->sequence = be64_get(record + 8);
    synced->meta_sequence = be64_get(record + 16);
    synced->manifest = (struct manifest_end){be64_get(record + 24), be64_get(record + 32)};
}

struct manifest_end synced_manifest_end(const char *path)
{
    int dir = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct synced synced = {.fd = dir < 0 ? -1 : openat(dir, SYNCED_FILE, O_RDONLY | O_CLOEXEC)};
    if (synced.fd >= 0) {
        read_record(&synced, log_key(dir));
        close(synced.fd);
    }
    if (dir >= 0)
        close(dir);
    return synced.manifest;
}

/* A file of another user is replaced. Without a file, the store runs as it does under an older release. */
static int open_record(int dir)
{
    const int flags = O_CREAT | O_RDWR | O_CLOEXEC;
    int fd = openat(dir, SYNCED_FILE, flags, 0644);
    if (fd < 0 && errno == EACCES && unlinkat(dir, SYNCED_FILE, 0) == 0)
        fd = openat(dir, SYNCED_FILE, flags, 0644);
    return fd;
}

static int refuse(const struct store *s, char error[STORE_ERROR_MAX])
{
    (void)snprintf(error, STORE_ERROR_MAX,
                   "the store in %.128s has lost synced writes: its write-ahead log ends at sequence %llu "
                   "instead of %llu. If a majority of the nodes is intact and has other replicas, move the "
                   "directory away and start the node with --join --replace. Otherwise accept the loss: "
                   "stop all nodes, and start each with --from-snapshots LABEL, using a new label",
                   s->dir, (unsigned long long)s->written, (unsigned long long)s->synced.sequence);
    return KV_E_CORRUPT;
}

int synced_open(struct store *s, const struct store_options *options, char error[STORE_ERROR_MAX])
{
    int dir = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (dir < 0)
        return errno_refusal(error, "cannot read the data directory", s->dir, errno);
    s->synced.fd = open_record(dir);
    read_record(&s->synced, s->mark.key);
    /* After a garbled end, the other replicas give the rows back (doubt.c). They cannot give back what this node has promised. */
    bool has_metadata = s->synced.meta_sequence <= s->written;
    MUTANT(synced_forgets_promises, has_metadata = true);
    bool is_repaired = doubt_is_pending(dir) && has_metadata;
    close(dir);
    MUTANT(synced_ignored, return KV_OK);
    MUTANT(synced_refuses_garbled, is_repaired = false);
    if (s->synced.sequence <= s->written)
        return KV_OK;
    if (is_repaired && !(options->is_only_replica && options->is_only_replica(s)))
        return KV_OK;
    if (!options->accepts_rollback || !options->accepts_rollback(s, options->rollback_arg))
        return refuse(s, error);
    s->synced.meta_sequence = 0;
    return KV_OK;
}

static void write_record(struct store *s, uint64_t sequence)
{
    struct synced *synced = &s->synced;
    if (synced->fd < 0)
        return;
    uint8_t record[RECORD_BYTES];
    be64_put(record, s->mark.key);
    be64_put(record + 8, sequence);
    be64_put(record + 16, synced->meta_sequence);
    be64_put(record + 24, synced->manifest.number);
    be64_put(record + 32, synced->manifest.bytes);
    be64_put(record + HASHED_BYTES, hash64(bytes_of(record, HASHED_BYTES)));
    if (pwrite(synced->fd, record, sizeof record, 0) != (ssize_t)sizeof record)
        (void)!ftruncate(synced->fd, 0);
    if (sequence < synced->sequence) /* A power cut must not bring the higher record back. */
        (void)fdatasync(synced->fd);
    synced->sequence = sequence;
    synced->is_dirty = true;
}

void synced_record(struct store *s)
{
    if (s->mark.synced > s->synced.dropped_sequence && s->mark.synced != s->synced.sequence)
        write_record(s, s->mark.synced);
}

void synced_record_manifest(struct store *s)
{
    s->synced.manifest = s->manifest.end;
    write_record(s, s->synced.sequence);
}

/* The metadata is never dropped, so its last write still counts. */
void synced_before_drop(struct store *s)
{
    MUTANT(synced_counts_dropped, return);
    s->synced.dropped_sequence = s->written;
    write_record(s, min_u64(s->synced.sequence, s->synced.meta_sequence));
}

/* The kernel would wait for half a minute. This starts the write without waiting for it, and flushes no disk cache. */
void store_write_back(struct store *s, uint64_t now_us)
{
    struct synced *synced = &s->synced;
    if (now_us < synced->write_back_us)
        return;
    synced->write_back_us = now_us + WRITEBACK_US;
    logs_watch(s);
    if (synced->is_dirty)
        (void)sync_file_range(synced->fd, 0, 0, SYNC_FILE_RANGE_WRITE);
    synced->is_dirty = false;
}

void synced_close(struct store *s)
{
    if (s->synced.fd >= 0)
        close(s->synced.fd);
}
