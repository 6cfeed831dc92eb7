/* Control groups, v1 and v2: a process may use what the tightest limit leaves among those of its group and of
 * all above it that it can see. The kernel says which group that is (/proc/self/cgroup) and where its tree is
 * mounted (/proc/self/mountinfo); in a container the mount may begin at the container's own group. */
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/number.h"
#include "server/storage/thread/memory.h"

struct version {
    const char *type; /* of the file system */
    const char *limits[3];
    const char *used;
    const char *inherited[2]; /* in memory.stat: the tightest limit, also of groups that are not mounted */
    const char *cache[4];     /* ... and what of `used` the kernel gives back for the asking */
};

static const struct version v1 = {
    .type = "cgroup",
    .limits = {"memory.limit_in_bytes"},
    .used = "memory.usage_in_bytes",
    .inherited = {"hierarchical_memory_limit"},
    .cache = {"total_active_file", "total_inactive_file"},
};
static const struct version v2 = {
    .type = "cgroup2",
    .limits = {"memory.max", "memory.high"}, /* above the second a process is all but stopped */
    .used = "memory.current",
    .cache = {"active_file", "inactive_file", "slab_reclaimable"},
};

/* ---- where the group is */

static bool in_list(const char *list, const char *word)
{
    size_t len = strlen(word);
    for (const char *at = list; (at = strstr(at, word)) != NULL; at += len)
        if ((at == list || at[-1] == ',') && (at[len] == ',' || at[len] == '\0'))
            return true;
    return false;
}

/* A line is "number:controllers:path"; those of v2 are not named. */
static bool find_group(const char *root, const struct version *v, char group[PATH_MAX])
{
    char path[PATH_MAX], *line = NULL;
    size_t cap = 0;
    bool found = false;
    snprintf(path, sizeof path, "%s/proc/self/cgroup", root);
    FILE *f = fopen(path, "re");
    while (f && !found && getline(&line, &cap, f) > 0) {
        char *rest = line;
        line[strcspn(line, "\n")] = '\0';
        (void)strsep(&rest, ":");
        const char *controllers = strsep(&rest, ":");
        found = rest && (v == &v2 ? *controllers == '\0' : in_list(controllers, "memory"));
        if (found)
            snprintf(group, PATH_MAX, "%s", rest);
    }
    free(line);
    if (f)
        fclose(f);
    return found;
}

/* "\040" is a space, in place. */
static void unescape(char *text)
{
    char *to = text;
    for (const char *at = text; *at; to++) {
        unsigned octal;
        if (*at == '\\' && sscanf(at + 1, "%3o", &octal) == 1) {
            *to = (char)octal;
            at += 4;
        } else {
            *to = *at++;
        }
    }
    *to = '\0';
}

struct mount {
    char top[PATH_MAX]; /* the group that is mounted */
    char at[PATH_MAX];
};

/* A line is "id parent device TOP AT options ... - type source options"; of v1, the last name the controller. */
static bool find_mount(const char *root, const struct version *v, struct mount *out)
{
    char path[PATH_MAX], *line = NULL, type[16], options[256];
    size_t cap = 0;
    bool found = false;
    snprintf(path, sizeof path, "%s/proc/self/mountinfo", root);
    FILE *f = fopen(path, "re");
    while (f && !found && getline(&line, &cap, f) > 0) {
        const char *rest = strstr(line, " - ");
        found = rest && sscanf(rest, " - %15s %*s %255s", type, options) == 2 && strcmp(type, v->type) == 0 &&
                (v == &v2 || in_list(options, "memory")) &&
                sscanf(line, "%*s %*s %*s %4095s %4095s", out->top, out->at) == 2;
    }
    free(line);
    if (f)
        fclose(f);
    unescape(out->top);
    unescape(out->at);
    return found;
}

/* ---- what it may use */

/* UINT64_MAX: "max", or there is no such file. */
static uint64_t number_in(const char *group, const char *name)
{
    char path[PATH_MAX];
    unsigned long long number = UINT64_MAX;
    if ((size_t)snprintf(path, sizeof path, "%s/%s", group, name) >= sizeof path)
        return number;
    FILE *f = fopen(path, "re");
    if (f && fscanf(f, "%llu", &number) != 1)
        number = UINT64_MAX;
    if (f)
        fclose(f);
    return number;
}

static void confine(const struct version *v, const char *group, uint64_t machine_bytes, struct memory *m)
{
    char stat[PATH_MAX];
    if ((size_t)snprintf(stat, sizeof stat, "%s/memory.stat", group) >= sizeof stat)
        return;
    uint64_t inherited = memory_sum(stat, v->inherited), limit = inherited ? inherited : UINT64_MAX;
    for (const char *const *name = v->limits; *name; name++)
        limit = min_u64(limit, number_in(group, *name));
    uint64_t used = number_in(group, v->used);
    if (limit >= machine_bytes || used == UINT64_MAX)
        return;
    used -= min_u64(used, memory_sum(stat, v->cache));
    m->total_bytes = min_u64(m->total_bytes, limit);
    m->available_bytes = min_u64(m->available_bytes, limit - min_u64(limit, used));
}

/* From the process's group up to the one that is mounted. */
static void confine_all(const char *root, const struct version *v, struct memory *m)
{
    char group[PATH_MAX], path[PATH_MAX];
    struct mount mount;
    uint64_t machine_bytes = m->total_bytes;
    if (!find_group(root, v, group) || !find_mount(root, v, &mount))
        return;
    size_t top = strcmp(mount.top, "/") == 0 ? 0 : strlen(mount.top);
    bool below = strncmp(group, mount.top, top) == 0 && group[top] == '/' && group[top + 1] != '\0';
    if ((size_t)snprintf(path, sizeof path, "%s%s%s", root, mount.at, below ? group + top : "") >=
        sizeof path)
        return;
    char *slash, *rest = path + strlen(root) + strlen(mount.at);
    confine(v, path, machine_bytes, m);
    while ((slash = strrchr(rest, '/')) != NULL) {
        *slash = '\0';
        confine(v, path, machine_bytes, m);
    }
}

struct memory cgroup_confine(const char *root, struct memory m)
{
    confine_all(root, &v1, &m);
    confine_all(root, &v2, &m);
    return m;
}
