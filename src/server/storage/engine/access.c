/* Checks before RocksDB opens the store that this user may use each of its files. Files of another user remain after a run
 * with sudo or a restore from a backup. RocksDB reports some of them as corruption, and notices others only at a later read.
 * Files that are not the store's, such as lost+found, are ignored. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/stat.h>
#include <unistd.h>

#include "server/storage/engine/engine.h"

/* The permissions that the store needs on a file; 0 if the store never opens it, or only replaces it. */
static int permissions_needed(const char *name)
{
    if (is_log_name(name) || strcmp(name, "LOCK") == 0 || strcmp(name, "OWNER") == 0 ||
        strcmp(name, "DOUBT") == 0)
        return R_OK | W_OK;
    if (is_table_name(name) || strcmp(name, "CURRENT") == 0 || strcmp(name, "IDENTITY") == 0 ||
        strncmp(name, "MANIFEST-", strlen("MANIFEST-")) == 0 || is_options_name(name))
        return R_OK;
    return 0;
}

int dir_check_access(const char *dir, char error[STORE_ERROR_MAX])
{
    DIR *d = opendir(dir);
    if (!d)
        return errno_refusal(error, "cannot read the data directory", dir, errno);
    int status = KV_OK;
    for (const struct dirent *e = readdir(d); e && status == KV_OK; e = readdir(d)) {
        int needed = permissions_needed(e->d_name);
        struct stat st;
        if (!needed || faccessat(dirfd(d), e->d_name, needed, AT_EACCESS) == 0 || errno != EACCES ||
            fstatat(dirfd(d), e->d_name, &st, 0) != 0)
            continue;
        unsigned user = (unsigned)geteuid();
        bool own = st.st_uid == user;
        char fix[32] = "chmod -R u+rw";
        if (!own)
            snprintf(fix, sizeof fix, "chown -R %u", user);
        snprintf(
            error, STORE_ERROR_MAX,
            "cannot %s %s/%.64s: Permission denied (owner uid %u, mode %04o; this process has uid %u); the "
            "data is not damaged: run '%s' on the data directory",
            needed & W_OK ? "write to" : "read", dir, e->d_name, (unsigned)st.st_uid,
            (unsigned)st.st_mode & 07777u, user, fix);
        status = KV_E_NOT_PERMITTED;
    }
    closedir(d);
    return status;
}
