#include "net/tls/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "kv_error.h"

#define READ_BYTES 16384u

static int read_to_end(int fd, size_t max_bytes, struct buf *out)
{
    while (out->len <= max_bytes) {
        if (buf_reserve(out, READ_BYTES + 1) != KV_OK)
            return ENOMEM;
        ssize_t count = read(fd, out->data + out->len, READ_BYTES);
        if (count < 0)
            return errno;
        out->len += (size_t)count;
        out->data[out->len] = 0;
        if (count == 0)
            return 0;
    }
    return EFBIG;
}

int whole_file_read(const char *path, size_t max_bytes, struct buf *out)
{
    buf_clear(out);
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = read_to_end(fd, max_bytes, out);
    (void)close(fd);
    return error;
}

static int write_and_sync(int fd, struct bytes content)
{
    while (content.len) {
        ssize_t count = write(fd, content.data, content.len);
        if (count < 0)
            return errno;
        content = bytes_of(content.data + count, content.len - (size_t)count);
    }
    return fsync(fd) == 0 ? 0 : errno;
}

static int sync_directory_of(char *path)
{
    int fd = open(dirname(path), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = fsync(fd) == 0 ? 0 : errno;
    (void)close(fd);
    return error;
}

int whole_file_replace(const char *path, struct bytes content, mode_t mode)
{
    char next[PATH_MAX];
    if (snprintf(next, sizeof next, "%s.XXXXXX", path) >= (int)sizeof next)
        return ENAMETOOLONG;
    int fd = mkostemp(next, O_CLOEXEC);
    if (fd < 0)
        return errno;
    int error = fchmod(fd, mode) == 0 ? write_and_sync(fd, content) : errno;
    (void)close(fd);
    if (!error && rename(next, path) != 0)
        error = errno;
    if (error)
        (void)unlink(next);
    return error ? error : sync_directory_of(next);
}
