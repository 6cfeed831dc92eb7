/* The data directory before the engine sees it: errors are found here where that is possible, because the
 * engine's messages are written for its own developers, and some errors it would not notice. */
#include "server/storage/engine/engine.h"

#include <ctype.h>
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <libgen.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

/* Makes the entry of a new directory durable in its parent: the engine syncs only what is inside. */
static int sync_parent(const char *dir)
{
    char *copy = strdup(dir);
    if (!copy)
        return ENOMEM;
    int failed = 0;
    int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || fsync(fd) != 0)
        failed = errno;
    if (fd >= 0)
        close(fd);
    free(copy);
    return failed;
}

int dir_make(const char *dir, bool create, char error[STORE_ERROR_MAX])
{
    struct stat st;
    if (stat(dir, &st) == 0) {
        if (!S_ISDIR(st.st_mode))
            return errno_refusal(error, "cannot use as data directory", dir, ENOTDIR);
        return access(dir, R_OK | W_OK | X_OK) == 0
                   ? KV_OK
                   : errno_refusal(error, "cannot write to the data directory", dir, errno);
    }
    if (errno != ENOENT)
        return errno_refusal(error, "cannot access the data directory", dir, errno);
    if (!create) {
        snprintf(error, STORE_ERROR_MAX, "there is no store in %s: no such directory", dir);
        return KV_E_NOT_FOUND;
    }
    if (mkdir(dir, 0777) != 0)
        return errno_refusal(error, "cannot create the data directory", dir, errno);
    int failed = sync_parent(dir);
    return failed ? errno_refusal(error, "cannot sync the new data directory", dir, failed) : KV_OK;
}

static bool is_numbered(const char *name, const char *suffix)
{
    size_t digits = 0;
    while (isdigit((unsigned char)name[digits]))
        digits++;
    return digits > 0 && strcmp(name + digits, suffix) == 0;
}

bool is_log_name(const char *name)
{
    return is_numbered(name, ".log");
}

bool is_table_name(const char *name)
{
    return is_numbered(name, ".sst");
}

bool is_options_name(const char *name)
{
    return strncmp(name, "OPTIONS-", 8) == 0 && is_numbered(name + 8, "");
}

struct content {
    bool current;            /* the name of the list of files; the engine makes it first */
    uint64_t options_number; /* ... and OPTIONS-000123 last, when all of a new store is there; 0: none */
    uint64_t newest_log;     /* 0: none, although a store always has one */
    bool tables;
};

static int list_content(const char *dir, struct content *out, char error[STORE_ERROR_MAX])
{
    *out = (struct content){0};
    DIR *d = opendir(dir);
    if (!d)
        return errno_refusal(error, "cannot read the data directory", dir, errno);
    for (const struct dirent *e = readdir(d); e; e = readdir(d)) {
        out->current = out->current || strcmp(e->d_name, "CURRENT") == 0;
        uint64_t number = is_options_name(e->d_name) ? strtoull(e->d_name + 8, NULL, 10) : 0;
        out->options_number = number > out->options_number ? number : out->options_number;
        number = is_log_name(e->d_name) ? strtoull(e->d_name, NULL, 10) : 0;
        out->newest_log = number > out->newest_log ? number : out->newest_log;
        out->tables = out->tables || is_table_name(e->d_name);
    }
    closedir(d);
    return KV_OK;
}

int dir_newest_log(const char *dir, uint64_t *number)
{
    struct content has;
    char error[STORE_ERROR_MAX];
    int status = list_content(dir, &has, error);
    *number = has.newest_log;
    return status;
}

/* ---- what the engine has written down of itself and of the merge laws, and never looks at again */

/* The value of `name=value` on this line, in place; NULL: another line. */
static char *option(char *line, const char *name)
{
    size_t len = strlen(name);
    line += strspn(line, " ");
    line[strcspn(line, "\n")] = '\0';
    return strncmp(line, name, len) == 0 && line[len] == '=' ? line + len + 1 : NULL;
}

static int check_law(const char *dir, uint64_t number, const char *there, const char *ours,
                     char error[STORE_ERROR_MAX])
{
    /* No law at all is what tools leave behind that have only looked. */
    if (!ours || strcmp(there, "nullptr") == 0 || strcmp(there, ours) == 0)
        return KV_OK;
    snprintf(error, STORE_ERROR_MAX,
             "the store in %s was written by another version of Gureum: its merge operator is '%.64s', but "
             "this version uses '%s'. Start the version that wrote the store. If no other version has used "
             "it, the "
             "file OPTIONS-%06llu is damaged; delete that file",
             dir, there, ours, (unsigned long long)number);
    return KV_E_VERSION;
}

static int check_options(const char *dir, uint64_t number, char engine[ENGINE_NAME_MAX], enum fence *fence,
                         char error[STORE_ERROR_MAX])
{
    char path[PATH_MAX], family[32] = "", *line = NULL, *there;
    size_t cap = 0;
    int status = KV_OK;
    engine[0] = '\0';
    if (!number || (size_t)snprintf(path, sizeof path, "%s/OPTIONS-%06llu", dir,
                                    (unsigned long long)number) >= sizeof path)
        return KV_OK;
    FILE *f = fopen(path, "re");
    if (!f)
        return errno_refusal(error, "cannot read the OPTIONS file of the store in", dir, errno);
    while (status == KV_OK && getline(&line, &cap, f) > 0) {
        (void)sscanf(line, "[CFOptions \"%31[^\"]", family);
        there = option(line, "merge_operator");
        if (there && fence_of_law(there) != FENCE_NONE)
            *fence = fence_of_law(there);
        else if (there)
            status = check_law(dir, number, there, family_law(family_named(family)), error);
        else if ((there = option(line, "rocksdb_version")) != NULL)
            snprintf(engine, ENGINE_NAME_MAX, "%s", there);
    }
    free(line);
    fclose(f);
    return status;
}

void dir_engine(const char *dir, char engine[ENGINE_NAME_MAX])
{
    struct content has;
    char error[STORE_ERROR_MAX];
    engine[0] = '\0';
    if (list_content(dir, &has, error) == KV_OK)
        (void)check_options(dir, has.options_number, engine, &(enum fence){FENCE_NONE}, error);
}

enum fence dir_fence(const char *dir)
{
    struct content has;
    char engine[ENGINE_NAME_MAX], error[STORE_ERROR_MAX];
    enum fence fence = FENCE_NONE;
    if (list_content(dir, &has, error) == KV_OK)
        (void)check_options(dir, has.options_number, engine, &fence, error);
    return fence;
}

/* What the engine would not miss: without CURRENT it founds a new store in the midst of the old one's rows,
 * and a log that is gone was never there. */
int dir_check(const char *dir, bool create, char error[STORE_ERROR_MAX])
{
    struct content has;
    int status = list_content(dir, &has, error);
    if (status != KV_OK)
        return status;
    if (!has.current && (has.newest_log || has.tables))
        return damage_refusal(error, dir, "the file CURRENT is missing");
    if (has.current && has.options_number && !has.newest_log)
        return damage_refusal(error, dir, "all write-ahead logs are missing");
    if (!has.current && !create) {
        snprintf(error, STORE_ERROR_MAX, "there is no store in %s: the file CURRENT does not exist", dir);
        return KV_E_NOT_FOUND;
    }
    char engine[ENGINE_NAME_MAX];
    status = check_options(dir, has.options_number, engine, &(enum fence){FENCE_NONE}, error);
    return status == KV_OK ? format_check(dir, engine, error) : status;
}

/* ---- the owner */

/* Logs are cut before the engine is opened, so they must be ours before it takes its own lock. Releases that
 * did not cut hold the engine's only. That one must not be touched while this process has the store open, for
 * closing the file anywhere in a process gives its lock up: so ours comes first. */
int dir_own(const char *dir, int *owner, char error[STORE_ERROR_MAX])
{
    char path[PATH_MAX];
    if ((size_t)snprintf(path, sizeof path, "%s/OWNER", dir) >= sizeof path)
        return errno_refusal(error, "cannot use as data directory", dir, ENAMETOOLONG);
    *owner = open(path, O_CREAT | O_RDWR | O_CLOEXEC, 0644);
    if (*owner < 0)
        return errno == ENOSPC || errno == EDQUOT
                   ? errno_refusal(error, "no space left on the disk to open the store in", dir, errno)
                   : errno_refusal(error, "cannot write to the data directory", dir, errno);
    bool taken = flock(*owner, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK;
    struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
    if (!taken && (size_t)snprintf(path, sizeof path, "%s/LOCK", dir) < sizeof path) {
        int fd = open(path, O_RDWR | O_CLOEXEC);
        taken = fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK;
        if (fd >= 0)
            close(fd);
    }
    if (!taken)
        return KV_OK;
    snprintf(error, STORE_ERROR_MAX, "the store in %s is in use by another process", dir);
    return KV_E_BUSY;
}
