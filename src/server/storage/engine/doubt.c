/* A store whose log ended in something that no write had left: up to a page of what it acknowledged last may be
 * missing, of any key. It is opened with one gap that has all tokens, so that it vouches for no key until the
 * node has compared it with the other homes (model/gaps.h). So is one whose journal cannot be read (journal.c).
 *
 * Rows come back so, but what the node has promised cannot: store_meta_put keeps that out of the log's last page.
 * And the numbers of the writes that are gone must not be given again, or other members would take the store for
 * an older copy of itself: as many as a page can have are left out. */
#include "server/storage/engine/engine.h"

#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#define DOUBT_FILE  "DOUBT"
#define PAGE_WRITES 512u /* a deletion takes 12 bytes of the log at least */

/* On disk before the log is cut: afterwards nothing else tells. */
int doubt_begin(int dir)
{
    int fd = openat(dir, DOUBT_FILE, O_CREAT | O_WRONLY | O_CLOEXEC, 0644);
    int failed = fd < 0 || fsync(fd) != 0 || fsync(dir) != 0 ? errno : 0;
    if (fd >= 0)
        close(fd);
    return failed;
}

bool doubt_is_pending(int dir)
{
    return faccessat(dir, DOUBT_FILE, F_OK, 0) == 0;
}

/* A commit that meets the error of a compaction reopens the engine, and discards the batch. */
static int doubt_all(struct store *s, unsigned skipped_writes)
{
    int status;
    do {
        for (unsigned i = 0; i < skipped_writes; i++)
            rocksdb_writebatch_delete(s->batch, "doubt", strlen("doubt"));
        status = gaps_open(s, (struct token_run){0, UINT64_MAX});
    } while (status == KV_E_AGAIN);
    return status;
}

int store_doubt_all(struct store *s)
{
    return doubt_all(s, 0);
}

int doubt_settle(struct store *s)
{
    int dir = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC), status = KV_OK;
    if (dir < 0)
        return KV_E_IO;
    if (doubt_is_pending(dir)) {
        status = doubt_all(s, PAGE_WRITES);
        if (status == KV_OK)
            unlinkat(dir, DOUBT_FILE, 0);
    }
    close(dir);
    return status;
}
