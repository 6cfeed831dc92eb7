/* How much memory a node may take for its rows: it follows what the machine has to spare. */
#ifndef UV_MEMORY_H
#define UV_MEMORY_H

#include <stddef.h>
#include <stdint.h>

#define MEMORY_LEAST_BYTES ((size_t)64 << 20) /* of a share, unless that is more than an eighth of all */

struct memory {
    uint64_t total_bytes;     /* of the machine, or what this process is confined to */
    uint64_t available_bytes; /* to new work, without swapping; the kernel's page cache is available */
};

struct memory memory_now(void);

/* The same for a machine whose /proc and /sys are below `root`. */
struct memory memory_of(const char *root);

/* What the limits of this process's control groups leave of `m`: its own and those above it (cgroup.c). */
struct memory cgroup_confine(const char *root, struct memory m);

/* The numbers behind `names` (NULL ends them), added up, in a file of lines such as "MemFree: 12 kB", "Node 0
 * MemFree: 12 kB" or "file 12". 0: there is none of them. */
uint64_t memory_sum(const char *path, const char *const names[]);

/* What the cache may have that has `used` now. Half of the machine is left to others. Of what is above that
 * each node takes an eighth more at a time, so that several on one machine share it; below, all of them give
 * back. */
size_t memory_share(struct memory m, size_t used);

/* What store_options.memory_bytes may be for a node whose cache has `cache_bytes`, or follows the machine (0). */
size_t memory_for_buffers(struct memory m, size_t cache_bytes);

#endif
