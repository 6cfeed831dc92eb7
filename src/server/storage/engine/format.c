/* Which engine wrote a store last, and whether this one can read it. Tables have a format of their own, which
 * newer engines raise unless they are told otherwise (options.c): an older one takes such a table for a damaged
 * one, and opens only some of them at once. So they are looked at before it does. */
#include "server/storage/engine/engine.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#ifndef ENGINE_VERSION
#define ENGINE_VERSION "" /* not known: nothing is newer */
#endif

/* The end of a table, little-endian: | format 4 | magic 8 | */
#define FOOTER_BYTES 12u

static const uint8_t table_magic[] = {0xf7, 0xcf, 0xf4, 0x85, 0xb7, 0x41, 0xe2, 0x88};

/* "9.10.0" as a number to compare; 0: it is none. */
static unsigned long version_number(const char *text)
{
    unsigned major = 0, minor = 0, patch = 0;
    return sscanf(text, "%u.%u.%u", &major, &minor, &patch) < 2 ? 0
                                                                : major * 1000000ul + minor * 1000 + patch;
}

bool format_is_newer(const char *engine)
{
    return version_number(ENGINE_VERSION) && version_number(engine) > version_number(ENGINE_VERSION);
}

static bool is_readable(int dir, const char *name)
{
    uint8_t footer[FOOTER_BYTES];
    int fd = openat(dir, name, O_RDONLY | O_CLOEXEC);
    off_t size = fd < 0 ? -1 : lseek(fd, 0, SEEK_END);
    ssize_t got =
        size < (off_t)FOOTER_BYTES ? -1 : pread(fd, footer, FOOTER_BYTES, size - (off_t)FOOTER_BYTES);
    if (fd >= 0)
        close(fd);
    /* What is no table is damage, and not for here to judge. */
    return got != (ssize_t)FOOTER_BYTES || memcmp(footer + 4, table_magic, sizeof table_magic) != 0 ||
           footer[0] <= TABLE_FORMAT;
}

int format_refuse(const char *dir, const char *engine, const char *why, char error[STORE_ERROR_MAX])
{
    snprintf(error, STORE_ERROR_MAX,
             "the store in %s was written by RocksDB %s, and this node's RocksDB %s cannot read it (%s); the "
             "data is not "
             "damaged: start the node with RocksDB %s or newer",
             dir, engine, ENGINE_VERSION, why, engine);
    return KV_E_VERSION;
}

int format_check(const char *dir, const char *engine, char error[STORE_ERROR_MAX])
{
    if (!format_is_newer(engine))
        return KV_OK;
    DIR *d = opendir(dir);
    const char *newer = NULL;
    for (const struct dirent *e = d ? readdir(d) : NULL; e && !newer; e = readdir(d))
        if (is_table_name(e->d_name) && !is_readable(dirfd(d), e->d_name))
            newer = e->d_name;
    int status = newer ? format_refuse(dir, engine, newer, error) : KV_OK;
    if (d)
        closedir(d);
    return status;
}
