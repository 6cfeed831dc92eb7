/* See rdb.h. */
#include "cmd/kvcli/import/rdb.h"

#include <ctype.h>
#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define HEADER_BYTES 9U    /* The header is REDIS0011 or VALKEY080, with any version. */
#define OPCODE_MIN   0xf5U /* An opcode follows the header. No byte of UTF-8 text is this high. */

bool rdb_begins(struct bytes start)
{
    return start.len > HEADER_BYTES &&
           (bytes_starts_with(start, bytes_str("REDIS")) || bytes_starts_with(start, bytes_str("VALKEY"))) &&
           isdigit(start.data[HEADER_BYTES - 1]) && start.data[HEADER_BYTES] >= OPCODE_MIN;
}

bool rdb_is_open_file(int fd)
{
    uint8_t start[HEADER_BYTES + 1];
    return pread(fd, start, sizeof start, 0) == (ssize_t)sizeof start &&
           rdb_begins(bytes_of(start, sizeof start));
}

bool rdb_is_file(const char *path)
{
    struct stat s;
    int fd = stat(path, &s) == 0 && S_ISREG(s.st_mode) ? open(path, O_RDONLY | O_CLOEXEC) : -1;
    if (fd < 0)
        return false;
    bool found = rdb_is_open_file(fd);
    (void)close(fd);
    return found;
}
