/* A full disk. Two lines of defence.
 *
 * The first: writes are refused while less than a reserve is free, so that the engine itself practically
 * never runs out. It can then still flush, drop its log and compact, deleting hints and raising the clock's
 * floor go on, and writes work again the moment there is space. Deletes go on too, down to
 * SPACE_DELETES_BYTES: without them there would never be any.
 *
 * The second: another program may take the last bytes, or a quota may end that statvfs does not see. Then the
 * engine has a log that ends in the midst of a record, or that could not be synced. It has a recovery of its
 * own, but that keeps such a log if all memtables are empty, and a next write or sync of it aborts the
 * process. So after the first failure nothing is written to this engine any more, its background work ends,
 * and reads go on. It is closed and opened anew, which replays the log: everything acknowledged is there.
 * Opening writes, so it is tried only when the room it needs has been proven to be there.
 *
 * That room must be there some day, or nothing could ever be deleted. Other stores may share the disk, and what
 * their engines rewrite comes and goes. So each store holds a file of as much, its ballast, gives it up when the
 * room is needed, and takes it again when there is space. */
#include "server/storage/engine/engine.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

/* What puts leave free, that the engine can go on: a flush of the largest buffer, and the next log, which is
 * allocated at once; on larger disks a compaction too. */
#define SPACE_RESERVE_MIN_BYTES (UINT64_C(40) << 20)
#define SPACE_RESERVE_MAX_BYTES (UINT64_C(512) << 20)
#define SPACE_RESERVE_SHARE     32u                 /* of the file system: between the two */
#define SPACE_DELETES_BYTES     (UINT64_C(4) << 20) /* what deletes leave of it */

#define SPACE_SMALL_BYTES   (UINT64_C(2) << 30)
#define BALLAST_FREE_SHARES 8u /* with so many reserves free there is no need for a ballast */

#define RECOVER_EVERY_MS   250u /* while writes are refused, one of them so often tries to change that */
#define REOPEN_DESCRIPTORS 8u   /* beside those that closing the engine frees */
#define REOPEN_EXTRA_BYTES (4u << 20) /* beside what the log becomes when it is flushed */

static uint64_t log_bytes(const struct store *s)
{
    const char *dir = s->dir;
    uint64_t sum = 0;
    DIR *d = opendir(dir);
    if (!d)
        return s->log_max_bytes;
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        struct stat st;
        if (is_log_name(e->d_name) && fstatat(dirfd(d), e->d_name, &st, 0) == 0)
            sum += (uint64_t)st.st_size;
    }
    closedir(d);
    return sum;
}

/* Whether `bytes` can really be had: taken, and given back. Some file systems know only when they sync. The
 * file loses its name at once, so that nothing stays behind. */
static bool room_proven(const char *dir, uint64_t bytes)
{
    static const char page[4096];
    char path[PATH_MAX];
    if ((size_t)snprintf(path, sizeof path, "%s/ROOM", dir) >= sizeof path)
        return false;
    int fd = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0600);
    if (fd < 0)
        return false;
    unlink(path);
    bool proven = posix_fallocate(fd, 0, (off_t)bytes) == 0 && write(fd, page, sizeof page) == sizeof page &&
                  fdatasync(fd) == 0;
    close(fd);
    return proven;
}

/* Whether the engine could be opened again. Until then the old engine serves reads from the files that it has open. */
static bool descriptors_proven(const char *dir)
{
    int fds[REOPEN_DESCRIPTORS];
    unsigned count = 0;
    while (count < REOPEN_DESCRIPTORS && (fds[count] = open(dir, O_PATH | O_CLOEXEC)) >= 0)
        count++;
    bool proven = count == REOPEN_DESCRIPTORS || (errno != EMFILE && errno != ENFILE);
    while (count > 0)
        close(fds[--count]);
    return proven;
}

/* ---- the ballast */

static uint64_t ballast_bytes(const struct store *s)
{
    return s->log_max_bytes + REOPEN_EXTRA_BYTES;
}

static bool ballast_path(const struct store *s, char path[PATH_MAX])
{
    return (size_t)snprintf(path, PATH_MAX, "%s/BALLAST", s->dir) < PATH_MAX;
}

/* Also one that an earlier process has left. */
static bool ballast_drop(struct store *s)
{
    char path[PATH_MAX];
    bool had = s->ballast != BALLAST_NONE && ballast_path(s, path) && unlink(path) == 0;
    s->ballast = BALLAST_NONE;
    return had;
}

static void ballast_take(struct store *s)
{
    char path[PATH_MAX];
    int fd = ballast_path(s, path) ? open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0600) : -1;
    if (fd < 0)
        return;
    s->ballast = BALLAST_TAKEN;
    int failed = posix_fallocate(fd, 0, (off_t)ballast_bytes(s));
    close(fd);
    if (failed)
        (void)ballast_drop(s);
}

/* A disk that is far from full needs none. */
static void ballast_follow(struct store *s, uint64_t free_bytes, uint64_t reserve)
{
    if (free_bytes / BALLAST_FREE_SHARES > reserve)
        (void)ballast_drop(s);
    else if (s->ballast != BALLAST_TAKEN && free_bytes > reserve + ballast_bytes(s))
        ballast_take(s);
}

static bool make_room_to_open(struct store *s)
{
    uint64_t room = log_bytes(s) + REOPEN_EXTRA_BYTES;
    return room_proven(s->dir, room) || (ballast_drop(s) && room_proven(s->dir, room));
}

/* Without a ballast there is nothing to gain, and the opening itself tells whether there is room. */
void space_before_start(struct store *s)
{
    char path[PATH_MAX];
    if (ballast_path(s, path) && access(path, F_OK) == 0)
        (void)make_room_to_open(s);
}

void space_refused(struct store *s)
{
    s->refused = true;
    rocksdb_cancel_all_background_work(s->db, 0);
}

/* Damage among the deleted entries loses nothing. The journal is then replaced by the next store_mend. */
static int reload_journal(struct store *s)
{
    bool lost = false;
    int status = journal_load(s);
    if (status == KV_E_CORRUPT && s->refused)
        return KV_E_FULL; /* the engine is read-only, and salvage needs the write-ahead log flushed */
    if (status == KV_E_CORRUPT)
        status = journal_salvage(s, &lost);
    return lost ? KV_E_CORRUPT : status;
}

/* Readers wait only for the replay: that the background threads stop, which takes up to a second because one
 * that failed sleeps on it, is waited for before the gate is shut.
 *
 * A failed sync may have lost what was written before it (the kernel drops such pages): rows that are in this
 * engine's memory, and were acknowledged where syncs come later. Nothing can be built on a log without them.
 */
int engine_reopen(struct store *s)
{
    char error[STORE_ERROR_MAX];
    uint64_t written = s->written;
    bool failed = s->refused;
    if (s->db)
        rocksdb_cancel_all_background_work(s->db, 1);
    pthread_rwlock_wrlock(&s->gate);
    engine_stop(s);
    int status = engine_start(s, error);
    s->refused = status != KV_OK;
    if (status == KV_E_FULL) {
        engine_stop(s);
        engine_start_reading(s); /* the room that was proven has gone again, and gets go on */
    }
    /* A write that has failed may be in the journal all the same. If that cannot be read, only a start can tell the node. */
    int loaded = failed ? reload_journal(s) : KV_OK;
    if (loaded != KV_OK) {
        engine_stop(s);
        s->refused = true;
        status = loaded == KV_E_FULL ? KV_E_FULL : KV_E_IO;
    }
    pthread_rwlock_unlock(&s->gate);
    return status == KV_OK && s->written < written ? KV_E_IO : status;
}

bool space_is_small(const char *dir)
{
    struct statvfs st;
    return statvfs(dir, &st) == 0 && st.f_blocks && (uint64_t)st.f_blocks * st.f_frsize < SPACE_SMALL_BYTES;
}

static uint64_t reserve_of(uint64_t disk_bytes)
{
    uint64_t share = disk_bytes / SPACE_RESERVE_SHARE;
    if (share < SPACE_RESERVE_MIN_BYTES)
        return SPACE_RESERVE_MIN_BYTES;
    return share < SPACE_RESERVE_MAX_BYTES ? share : SPACE_RESERVE_MAX_BYTES;
}

bool space_is_ample(const struct store *s, uint64_t bytes)
{
    struct statvfs st;
    return statvfs(s->dir, &st) != 0 || st.f_blocks == 0 ||
           (uint64_t)st.f_bavail * st.f_frsize >= 2 * reserve_of((uint64_t)st.f_blocks * st.f_frsize) + bytes;
}

uint64_t space_lacking(const struct store *s, uint64_t bytes)
{
    struct statvfs st;
    if (statvfs(s->dir, &st) != 0 || st.f_blocks == 0)
        return 0;
    uint64_t free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    uint64_t needed_bytes = reserve_of((uint64_t)st.f_blocks * st.f_frsize) + bytes;
    return needed_bytes > free_bytes ? needed_bytes - free_bytes : 0;
}

static int reserve_check(struct store *s, uint64_t bytes, bool deletes)
{
    s->unwatched_bytes += bytes;
    if (s->unwatched_bytes < SPACE_LOOK_BYTES)
        return KV_OK;
    struct statvfs st;
    if (statvfs(s->dir, &st) != 0 || st.f_blocks == 0) /* ramfs, and tmpfs without a size: no end is known */
        return KV_OK;
    uint64_t free_bytes = (uint64_t)st.f_bavail * st.f_frsize;
    uint64_t reserve = reserve_of((uint64_t)st.f_blocks * st.f_frsize);
    s->scarce = free_bytes < reserve + bytes;
    if (!s->scarce)
        ballast_follow(s, free_bytes, reserve);
    else if (deletes && free_bytes < SPACE_DELETES_BYTES + bytes && ballast_drop(s))
        free_bytes += ballast_bytes(s);
    s->unwatched_bytes = s->scarce ? SPACE_LOOK_BYTES : 0; /* ask again next time */
    return s->scarce && (!deletes || free_bytes < SPACE_DELETES_BYTES + bytes) ? KV_E_FULL : KV_OK;
}

bool store_has_room(struct store *s)
{
    s->unwatched_bytes = SPACE_LOOK_BYTES;
    return reserve_check(s, 0, false) == KV_OK;
}

int store_recover(struct store *s)
{
    if (s->refused || reclaim_step(s)) {
        if (!descriptors_proven(s->dir) || !make_room_to_open(s))
            return KV_E_FULL;
        int status = engine_reopen(s);
        if (status != KV_OK)
            return status;
    }
    return store_has_room(s) ? KV_OK : KV_E_FULL;
}

bool store_scarce(const struct store *s)
{
    return s->scarce;
}

int space_check(struct store *s, uint64_t bytes, bool deletes)
{
    if (s->refused) {
        uint64_t now_ms = pacer_now_us() / 1000;
        if (now_ms - s->tried_ms < RECOVER_EVERY_MS)
            return KV_E_FULL;
        s->tried_ms = now_ms;
        int status = store_recover(s);
        if (status != KV_OK)
            return status;
    }
    return reserve_check(s, bytes, deletes);
}
