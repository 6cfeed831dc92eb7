/* See files.h. */
#include "server/shell/files.h"

#include <stdio.h>
#include <sys/resource.h>

#include "kv_error.h"
#include "model/limits.h"
#include "server/storage/engine/store.h"

/* The event loop, the listeners, name lookups, write-ahead logs, and the output of flushes and compactions. */
#define OTHER_FILES 64u
#define MEMBER_FILES \
    192u /* connections that clients may not take; half of all connections if that is fewer */
#define LIMIT_CEILING (1u << 20)
#define FIRST_TABLES  256u /* Further tables get only the descriptors that no client can use. */

static uint32_t smaller(uint64_t a, uint32_t b)
{
    return a < b ? (uint32_t)a : b;
}

struct file_budget files_divide(uint64_t limit)
{
    uint64_t others = OTHER_FILES + MEMBER_FILES + CLIENTS_MAX;
    struct file_budget b = {.tables = limit > others + FIRST_TABLES
                                          ? smaller(limit - others, STORE_OPEN_TABLES_MAX)
                                          : smaller(limit / 4, FIRST_TABLES)};
    b.connections = smaller(limit, LIMIT_CEILING) - b.tables - OTHER_FILES;
    b.clients = smaller(b.connections - smaller(b.connections / 2, MEMBER_FILES), CLIENTS_MAX);
    return b;
}

int files_claim(struct file_budget *out, char error[256])
{
    struct rlimit limit;
    if (getrlimit(RLIMIT_NOFILE, &limit) != 0)
        limit.rlim_cur = limit.rlim_max = 1024;
    if (setrlimit(RLIMIT_NOFILE, &(struct rlimit){limit.rlim_max, limit.rlim_max}) == 0)
        limit.rlim_cur = limit.rlim_max;
    if (limit.rlim_cur < FILES_MIN) {
        snprintf(
            error, 256,
            "the limit of open files is %llu, but a node needs at least %u; raise it with 'ulimit -n', or "
            "with LimitNOFILE in the systemd unit",
            (unsigned long long)limit.rlim_cur, FILES_MIN);
        return KV_E_INVALID;
    }
    *out = files_divide(limit.rlim_cur);
    return KV_OK;
}
