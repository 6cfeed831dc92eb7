/* How much memory the store takes for its tables. */
#include "unit/server/shell/uv_support.h"

#include <ftw.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/storage/engine/store.h"
#include "server/storage/thread/memory.h"

#define GIB ((size_t)1 << 30)
#define MIB ((uint64_t)1 << 20)

/* Each takes what it is given and fills it; what is available is the rest. */
static size_t settle(size_t used[], size_t nodes, uint64_t total, uint64_t others)
{
    size_t sum = 0;
    for (int turn = 0; turn < 200; turn++)
        for (size_t i = 0; i < nodes; i++) {
            sum = 0;
            for (size_t k = 0; k < nodes; k++)
                sum += used[k];
            uint64_t taken = others + sum;
            struct memory m = {total, taken < total ? total - taken : 0};
            used[i] = memory_share(m, used[i]);
        }
    return sum;
}

static void nodes_on_one_machine_leave_half_of_it(void **state)
{
    for (size_t nodes = 1; nodes <= 7; nodes += 2) {
        size_t used[7] = {0};
        assert_in_range(settle(used, nodes, 16 * GIB, 2 * GIB), 5 * GIB, 6 * GIB);
        for (size_t i = 1; i < nodes; i++)
            assert_in_range(used[i], used[0] / 3, used[0] * 3);
    }
}

static void they_give_back_what_others_need(void **state)
{
    size_t used[3] = {2 * GIB, 2 * GIB, 2 * GIB};
    assert_in_range(settle(used, 3, 16 * GIB, 7 * GIB), GIB / 2, GIB + 10);
    settle(used, 3, 16 * GIB, 12 * GIB);
    for (size_t i = 0; i < 3; i++)
        assert_int_equal(used[i], MEMORY_LEAST_BYTES);
}

static void a_small_container_is_not_filled(void **state)
{
    struct memory m = {256 * MIB, 20 * MIB};
    assert_int_equal(memory_share(m, 100 * MIB), 46 * MIB);
    assert_int_equal(memory_share(m, 0), 32 * MIB);
}

static void this_machine_has_memory(void **state)
{
    struct memory m = memory_now();
    assert_true(m.total_bytes > 0 && m.available_bytes <= m.total_bytes);
}

/* ---- other machines: their /proc and /sys below a directory */

struct machine {
    char root[64];
};

static void has_file(const struct machine *m, const char *path, const char *text)
{
    char full[512];
    snprintf(full, sizeof full, "%s%s", m->root, path);
    for (char *slash = full + strlen(m->root); (slash = strchr(slash + 1, '/')) != NULL; *slash = '/') {
        *slash = '\0';
        mkdir(full, 0700);
    }
    FILE *f = fopen(full, "we");
    assert_non_null(f);
    fputs(text, f);
    fclose(f);
}

static int machine_setup(void **state)
{
    static struct machine m;
    snprintf(m.root, sizeof m.root, "/tmp/gureum-memory.XXXXXX");
    assert_non_null(mkdtemp(m.root));
    has_file(&m, "/proc/meminfo", "MemTotal: 16777216 kB\nMemFree: 1048576 kB\nMemAvailable: 12582912 kB\n");
    *state = &m;
    return 0;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *ftw)
{
    (void)st, (void)type, (void)ftw;
    return remove(path);
}

static int machine_teardown(void **state)
{
    const struct machine *m = *state;
    return nftw(m->root, remove_one, 8, FTW_DEPTH | FTW_PHYS);
}

#define assert_memory(m, total, available)                      \
    do {                                                        \
        struct memory memory_ = memory_of((m)->root);           \
        assert_int_equal(memory_.total_bytes, (total));         \
        assert_int_equal(memory_.available_bytes, (available)); \
    } while (0)

static void without_groups_it_is_the_machines(void **state)
{
    assert_memory((const struct machine *)*state, 16 * GIB, 12 * GIB);
}

/* ProcSubset=pid. What the kernel caches of files is there for the asking. */
static void without_meminfo_it_is_the_sum_of_the_nodes(void **state)
{
    const struct machine *m = *state;
    char path[128];
    snprintf(path, sizeof path, "%s/proc/meminfo", m->root);
    unlink(path);
    const char *node =
        "Node 0 MemTotal:  8388608 kB\nNode 0 MemFree:  1048576 kB\nNode 0 Active(anon): 5 kB\n"
        "Node 0 Active(file):  2097152 kB\nNode 0 Inactive(file):  1048576 kB\n"
        "Node 0 SReclaimable:  1048576 kB\n";
    has_file(m, "/sys/devices/system/node/node0/meminfo", node);
    assert_memory(m, 8 * GIB, 5 * GIB);
    has_file(m, "/sys/devices/system/node/node8/meminfo", node);
    assert_memory(m, 16 * GIB, 10 * GIB);
}

static void v2_is_at(const struct machine *m, const char *group, const char *top)
{
    char text[256];
    snprintf(text, sizeof text, "0::%s\n", group);
    has_file(m, "/proc/self/cgroup", text);
    snprintf(text, sizeof text,
             "22 1 0:5 / / rw - ext4 /dev/sda rw\n30 22 0:26 %s /sys/fs/cgroup rw,nosuid shared:4 - cgroup2 "
             "cgroup2 rw,nsdelegate\n",
             top);
    has_file(m, "/proc/self/mountinfo", text);
}

static void a_limit_of_v2_counts(void **state)
{
    const struct machine *m = *state;
    v2_is_at(m, "/system.slice/gureum@n1.service", "/");
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.max", "max\n");
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.high", "max\n");
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.current", "419430400\n");
    assert_memory(m, 16 * GIB, 12 * GIB);
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.max", "536870912\n");
    assert_memory(m, 512 * MIB, 112 * MIB);
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.stat",
             "anon 104857600\nfile 314572800\nactive_file 209715200\ninactive_file 104857600\n");
    assert_memory(m, 512 * MIB, 412 * MIB);
    has_file(m, "/sys/fs/cgroup/system.slice/gureum@n1.service/memory.high", "209715200\n");
    assert_memory(m, 200 * MIB, 100 * MIB);
}

static void a_limit_further_up_counts(void **state)
{
    const struct machine *m = *state;
    v2_is_at(m, "/kv.slice/more/n1", "/");
    has_file(m, "/sys/fs/cgroup/kv.slice/more/n1/memory.max", "536870912\n");
    has_file(m, "/sys/fs/cgroup/kv.slice/more/n1/memory.current", "104857600\n");
    has_file(m, "/sys/fs/cgroup/kv.slice/memory.max", "1073741824\n");
    has_file(m, "/sys/fs/cgroup/kv.slice/memory.current", "1048576000\n");
    assert_memory(m, 512 * MIB, 24 * MIB); /* its neighbours have taken the rest */
}

/* Without a namespace of its own the process knows its full path, and sees only the end of it mounted. */
static void a_container_sees_its_own_group(void **state)
{
    const struct machine *m = *state;
    has_file(m, "/sys/fs/cgroup/memory.max", "268435456\n");
    has_file(m, "/sys/fs/cgroup/memory.current", "67108864\n");
    v2_is_at(m, "/", "/");
    assert_memory(m, 256 * MIB, 192 * MIB);
    v2_is_at(m, "/docker/a\\x2db", "/docker/a\\134x2db");
    assert_memory(m, 256 * MIB, 192 * MIB);
    has_file(m, "/sys/fs/cgroup/inner/memory.max", "134217728\n");
    has_file(m, "/sys/fs/cgroup/inner/memory.current", "0\n");
    v2_is_at(m, "/docker/a\\x2db/inner", "/docker/a\\134x2db");
    assert_memory(m, 128 * MIB, 128 * MIB);
}

static void a_limit_of_v1_counts(void **state)
{
    const struct machine *m = *state;
    has_file(m, "/proc/self/cgroup", "5:cpu,cpuacct:/other\n4:memory:/kv/n1\n0::/\n");
    has_file(m, "/proc/self/mountinfo",
             "34 31 0:34 / /sys/fs/cgroup/cpu rw - cgroup cgroup rw,cpu,cpuacct\n"
             "35 31 0:35 / /sys/fs/cgroup/memory rw - cgroup cgroup rw,memory\n"
             "41 31 0:41 / /sys/fs/cgroup/unified rw - cgroup2 cgroup2 rw\n");
    has_file(m, "/sys/fs/cgroup/memory/kv/n1/memory.limit_in_bytes", "9223372036854771712\n");
    has_file(m, "/sys/fs/cgroup/memory/kv/n1/memory.usage_in_bytes", "209715200\n");
    has_file(m, "/sys/fs/cgroup/memory/kv/n1/memory.stat",
             "active_file 1\nhierarchical_memory_limit 9223372036854771712\ntotal_active_file 104857600\n");
    assert_memory(m, 16 * GIB, 12 * GIB);
    has_file(m, "/sys/fs/cgroup/memory/kv/memory.limit_in_bytes", "268435456\n");
    has_file(m, "/sys/fs/cgroup/memory/kv/memory.usage_in_bytes", "209715200\n");
    assert_memory(m, 256 * MIB, 56 * MIB);
    has_file(m, "/sys/fs/cgroup/memory/kv/n1/memory.stat",
             "hierarchical_memory_limit 134217728\ntotal_inactive_file 104857600\n");
    assert_memory(m, 128 * MIB, 28 * MIB); /* of a group above those that are mounted */
}

/* ---- this machine, where it allows it */

/* A new group below this process's own. */
static bool group_made(const char *tree, const char *controller, char dir[512])
{
    char line[256], own[256] = "";
    FILE *f = fopen("/proc/self/cgroup", "re");
    while (f && fgets(line, sizeof line, f)) {
        char *names = strchr(line, ':') + 1, *path = strchr(names, ':') + 1;
        path[strcspn(path, "\n")] = path[-1] = '\0';
        if (strcmp(names, controller) == 0)
            snprintf(own, sizeof own, "%s", path);
    }
    if (f)
        fclose(f);
    snprintf(dir, 512, "%s%s/gureum-test-%d", tree, own, (int)getpid());
    return own[0] && mkdir(dir, 0755) == 0;
}

static bool write_to(const char *dir, const char *name, const char *text)
{
    char path[600];
    snprintf(path, sizeof path, "%s/%s", dir, name);
    FILE *f = fopen(path, "we");
    bool written = f && fputs(text, f) >= 0;
    return f && fclose(f) == 0 && written;
}

static void a_real_group_counts(void **state)
{
    char dir[512];
    const char *limit = "memory.limit_in_bytes";
    if (!group_made("/sys/fs/cgroup/memory", "memory", dir)) {
        limit = "memory.max";
        if (!group_made("/sys/fs/cgroup", "", dir))
            dir[0] = '\0';
    }
    int status = -1;
    if (dir[0] && write_to(dir, limit, "268435456")) {
        pid_t child = fork();
        if (child == 0)
            _exit(!write_to(dir, "cgroup.procs", "0") ? 2 : memory_now().total_bytes != 256 * MIB);
        waitpid(child, &status, 0);
    }
    if (dir[0])
        rmdir(dir);
    if (status < 0 || (WIFEXITED(status) && WEXITSTATUS(status) == 2)) {
        print_message("no control group with a limit can be made here\n");
        skip();
    }
    assert_int_equal(status, 0);
}

/* As a hardened service sees it: without /proc/meminfo. */
static void a_hidden_meminfo_hides_no_page_cache(void **state)
{
    char self[256] = "", command[1024];
    assert_true(readlink("/proc/self/exe", self, sizeof self - 1) > 0);
    snprintf(command, sizeof command,
             "unshare -rmpf sh -c 'mount -t proc -o subset=pid proc /proc && "
             "! [ -e /proc/meminfo ] && [ -e /sys/devices/system/node/node0/meminfo ] || exit 77; "
             "exec %s %llu' 2>/dev/null",
             self, (unsigned long long)memory_now().available_bytes);
    int status = system(command); /* NOLINT(cert-env33-c) */
    if (WEXITSTATUS(status) == 77 || WEXITSTATUS(status) == 1 || WEXITSTATUS(status) == 127) {
        print_message("no private /proc can be mounted here\n");
        skip();
    }
    assert_int_equal(WEXITSTATUS(status), 0);
}

/* Whether it is about what it was a moment ago. */
static int compare_available(const char *before)
{
    struct memory m = memory_now();
    uint64_t was = strtoull(before, NULL, 10), now = m.available_bytes;
    return now > was - was / 4 && now < was + m.total_bytes / 8 ? 0 : 3;
}

#define on_machine(test) cmocka_unit_test_setup_teardown(test, machine_setup, machine_teardown)

static void write_buffers_follow_the_cache_or_the_machine(void **state)
{
    const size_t mib = 1 << 20;
    const struct memory container = {256 * mib, 0}, laptop = {7800 * mib, 0}, server = {32768 * mib, 0};
    assert_int_equal(memory_for_buffers(laptop, 64 * mib), 64 * mib);
    assert_int_equal(memory_for_buffers(server, 16 * mib), 16 * mib);
    assert_true(memory_for_buffers(container, 64 * mib) < 16 * mib);
    assert_true(memory_for_buffers(laptop, 0) < 32 * mib);
    assert_true(memory_for_buffers(server, 0) >= 64 * mib);
}

int main(int argc, char **argv)
{
    if (argc == 2)
        return compare_available(argv[1]);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(nodes_on_one_machine_leave_half_of_it),
        cmocka_unit_test(they_give_back_what_others_need),
        cmocka_unit_test(a_small_container_is_not_filled),
        cmocka_unit_test(write_buffers_follow_the_cache_or_the_machine),
        cmocka_unit_test(this_machine_has_memory),
        on_machine(without_groups_it_is_the_machines),
        on_machine(without_meminfo_it_is_the_sum_of_the_nodes),
        on_machine(a_limit_of_v2_counts),
        on_machine(a_limit_further_up_counts),
        on_machine(a_container_sees_its_own_group),
        on_machine(a_limit_of_v1_counts),
        cmocka_unit_test(a_real_group_counts),
        cmocka_unit_test(a_hidden_meminfo_hides_no_page_cache),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
