#include "server/storage/thread/memory.h"

#include <glob.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

#include "base/number.h"

static bool is_one_of(const char *name, const char *const names[])
{
    while (*names && strcmp(*names, name) != 0)
        names++;
    return *names != NULL;
}

uint64_t memory_sum(const char *path, const char *const names[])
{
    char *line = NULL, name[64];
    size_t cap = 0;
    unsigned long long number, sum = 0;
    FILE *f = fopen(path, "re");
    while (f && getline(&line, &cap, f) > 0) {
        const char *at = line;
        if (strncmp(at, "Node ", 5) == 0)
            at += 5 + strspn(at + 5, "0123456789 ");
        if (sscanf(at, "%63[^: ]%*[: ]%llu", name, &number) == 2 && is_one_of(name, names))
            sum += number;
    }
    free(line);
    if (f)
        fclose(f);
    return sum;
}

/* KiB of the machine, 0: not known. A hardened service does not see /proc/meminfo (ProcSubset=pid), but each
 * memory node's below /sys: there what is available is the sum of what is free and what the kernel gives back
 * for the asking. */
static struct memory machine_kib(const char *root)
{
    static const char *const total[] = {"MemTotal", NULL}, *const available[] = {"MemAvailable", NULL};
    static const char *const parts[] = {"MemFree", "Active(file)", "Inactive(file)", "SReclaimable", NULL};
    char path[PATH_MAX];
    glob_t nodes;
    snprintf(path, sizeof path, "%s/proc/meminfo", root);
    struct memory kib = {memory_sum(path, total), memory_sum(path, available)};
    if (kib.total_bytes && kib.available_bytes)
        return kib;
    kib = (struct memory){0, 0};
    snprintf(path, sizeof path, "%s/sys/devices/system/node/node*/meminfo", root);
    if (glob(path, GLOB_NOSORT, NULL, &nodes) != 0)
        return kib;
    for (size_t i = 0; i < nodes.gl_pathc; i++) {
        kib.total_bytes += memory_sum(nodes.gl_pathv[i], total);
        kib.available_bytes += memory_sum(nodes.gl_pathv[i], parts);
    }
    globfree(&nodes);
    return kib;
}

struct memory memory_of(const char *root)
{
    struct memory kib = machine_kib(root);
    struct memory m = {kib.total_bytes << 10, kib.available_bytes << 10};
    if (m.total_bytes == 0 || m.available_bytes == 0)
        m = (struct memory){uv_get_total_memory(), uv_get_free_memory()};
    if (m.available_bytes > m.total_bytes)
        m.available_bytes = m.total_bytes;
    return cgroup_confine(root, m);
}

struct memory memory_now(void)
{
    return memory_of("");
}

/* Write buffers never shrink, and several nodes may share the machine. So by default they do not grow on a machine of 8 GB. */
size_t memory_for_buffers(struct memory m, size_t cache_bytes)
{
    return cache_bytes ? (size_t)min_u64(cache_bytes, m.total_bytes / 32) : (size_t)(m.total_bytes / 256);
}

size_t memory_share(struct memory m, size_t used)
{
    uint64_t half = m.total_bytes / 2, share = used, least = m.total_bytes / 8;
    if (m.available_bytes > half)
        share += (m.available_bytes - half) / 8;
    else
        share -= (half - m.available_bytes) / 2 < share ? (half - m.available_bytes) / 2 : share;
    least = least < MEMORY_LEAST_BYTES ? least : MEMORY_LEAST_BYTES;
    return (size_t)(share > least ? share : least);
}
