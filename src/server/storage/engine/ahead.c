/* Zeros ahead of the engine's log. A sync of a file that has grown writes its new size, too, which costs the
 * disk one more write and, where the file system has a journal, a commit of that. So the log is made longer
 * in steps, with blocks that are really written; records then take the place of zeros.
 *
 * Only the thread that writes to the engine comes here, and the engine appends to its log in no other one. So
 * nothing else writes behind the end of the file, and where the engine itself goes beyond that end nothing
 * is lost but time. It cuts the zeros off when it closes a log; logcheck.c does after a crash. */
#include "server/storage/engine/engine.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

/* The write that extends the log waits for the zeros: about 2.3 ms for 1 MiB, and 0.8 ms for 128 KiB. A step therefore covers
 * a fixed number of batches, so that it is short at a moderate load and rare at a high one. */
#define AHEAD_BATCHES       256u
#define AHEAD_MIN_BYTES     (128u << 10)
#define AHEAD_MAX_BYTES     (1u << 20)
#define PAGE_BYTES          4096u
#define RECORD_HEADER_BYTES 7u /* that RocksDB adds to each batch */
#define AHEAD_BATCH_BYTES \
    (32u << 10) /* with larger batches the size matters little, and the disk is busy enough */

/* Linux sizes the page cache's folios by the write that creates them, and every later sync walks the whole folio. So the
 * zeros for small batches are written a page at a time. */
static void extend(int fd, size_t step_bytes)
{
    static const uint8_t zeros[64u << 10];
    size_t piece = step_bytes < AHEAD_MAX_BYTES ? PAGE_BYTES : sizeof zeros;
    struct stat st;
    if (fstat(fd, &st) != 0)
        return;
    for (off_t at = st.st_size; at < st.st_size + (off_t)step_bytes; at += (off_t)piece)
        if (pwrite(fd, zeros, piece, at) != (ssize_t)piece)
            return; /* no room: the engine will see */
}

/* Large batches among small ones would use up short steps at once, and make most small batches wait for the next. */
static size_t step_for(size_t batch_bytes, size_t largest_bytes)
{
    if (largest_bytes > AHEAD_BATCH_BYTES)
        return AHEAD_MAX_BYTES;
    size_t bytes = batch_bytes * AHEAD_BATCHES / PAGE_BYTES * PAGE_BYTES;
    if (bytes < AHEAD_MIN_BYTES)
        return AHEAD_MIN_BYTES;
    return bytes < AHEAD_MAX_BYTES ? bytes : AHEAD_MAX_BYTES;
}

void log_make_room(struct store *s, size_t batch_bytes)
{
    size_t bytes = batch_bytes + RECORD_HEADER_BYTES;
    if (bytes > s->largest_batch_bytes)
        s->largest_batch_bytes = bytes;
    if (s->ahead_bytes > bytes) {
        s->ahead_bytes -= bytes;
        return;
    }
    s->ahead_bytes = 0;
    if (batch_bytes > AHEAD_BATCH_BYTES)
        return;
    size_t step_bytes = step_for(bytes, s->largest_batch_bytes);
    s->largest_batch_bytes = 0;
    s->ahead_bytes = step_bytes - bytes;
    int dir = open(s->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = dir < 0 ? -1 : log_open(dir, log_newest(dir), O_WRONLY);
    if (fd >= 0) {
        extend(fd, step_bytes);
        close(fd);
    }
    if (dir >= 0)
        close(dir);
}
