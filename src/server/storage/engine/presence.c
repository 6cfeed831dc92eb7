/* Checks that the path of the data directory still leads to the files that the store has open. Writes to an open log succeed even
 * after the log was deleted or its file system was detached, but the next start would not find them.
 *
 * Only proof counts. An error that leaves the question open, such as a lack of permissions or file descriptors, is no loss. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <sys/stat.h>

#include "base/mutant.h"
#include "base/number.h"
#include "server/storage/engine/engine.h"

static bool is_missing(const struct store *s, const char *name, struct stat *st)
{
    char path[PATH_MAX];
    return (size_t)snprintf(path, sizeof path, "%s/%s", s->dir, name) < sizeof path && stat(path, st) != 0 &&
           (errno == ENOENT || errno == ENOTDIR || errno == ESTALE);
}

/* The store keeps OWNER open, so no other file can get its inode number. */
static bool has_lost_owner(const struct store *s)
{
    struct stat held;
    if (fstat(s->owner, &held) != 0)
        return errno == ESTALE;
    struct stat named = held;
    if (is_missing(s, "OWNER", &named))
        return true;
    MUTANT(presence_by_name, return false);
    return named.st_dev != held.st_dev || named.st_ino != held.st_ino;
}

static bool is_log_missing(const struct store *s, uint64_t log)
{
    char name[32];
    struct stat st;
    (void)snprintf(name, sizeof name, "%06llu.log", (unsigned long long)log);
    return is_missing(s, name, &st);
}

/* The directory is listed only when the watched log has gone. A listing can miss both logs while RocksDB replaces one by
 * the next, so a second listing has to confirm the loss. */
static bool has_lost_logs(struct store *s)
{
    if (!is_log_missing(s, s->watched_log))
        return false;
    for (int listing = 0; listing < 2; listing++)
        if (dir_newest_log(s->dir, &s->watched_log) != KV_OK || s->watched_log)
            return false;
    return true;
}

/* RocksDB begins a new log only if there is something to flush. The last write puts a mark into that log, by which a start
 * notices the loss if a crash interrupts the flush. */
static void replace_logs(struct store *s)
{
    MUTANT(log_is_not_rescued, return);
    if (!s->db || store_meta_put(s, "logs_replaced", bytes_str("")) != KV_OK)
        return;
    reclaim_flush(s);
    (void)store_meta_put(s, "logs_replaced", bytes_str(""));
}

/* This is also true for a moment when RocksDB itself has just deleted the log. A flush is then superfluous but harmless. */
static bool lacks_oldest_log(struct store *s)
{
    return manifest_follow(s) && is_log_missing(s, max_u64(s->mark.first_log, s->manifest.oldest_log)) &&
           !has_lost_owner(s);
}

void logs_watch(struct store *s)
{
    if (lacks_oldest_log(s))
        replace_logs(s);
}

void logs_watch_before_close(struct store *s)
{
    if (!lacks_oldest_log(s))
        return;
    replace_logs(s);
    reclaim_await_flush(s, lacks_oldest_log);
}

static bool has_or_gets_logs(struct store *s)
{
    if (!has_lost_logs(s))
        return true;
    replace_logs(s);
    return !has_lost_logs(s);
}

int store_check_presence(struct store *s, char error[STORE_ERROR_MAX])
{
    struct stat st;
    MUTANT(presence_unchecked, return KV_OK);
    if (!has_lost_owner(s) && !is_missing(s, "CURRENT", &st) && has_or_gets_logs(s))
        return KV_OK;
    (void)snprintf(
        error, STORE_ERROR_MAX,
        "the data directory %.128s or its files were deleted, moved, replaced or unmounted while "
        "the node ran. If the files still exist, put them back and start the node. Otherwise start "
        "it with an empty directory and --join --replace, or restore a backup if no other replica is left",
        s->dir);
    return KV_E_IO;
}
