/* INFO. */
#include <stdio.h>
#include <stdlib.h>
#include <sys/resource.h>
#include <unistd.h>

#include "app/human.h"
#include "gate/redis/cluster/sentinel.h"
#include "gate/redis/inspect/command_stats.h"
#include "gate/redis/redis.h"
#include "gate/word.h"

const char *redis_mode_name(enum redis_mode mode)
{
    static const char *const NAMES[] = {
        [MODE_STANDALONE] = "standalone", [MODE_CLUSTER] = "cluster", [MODE_SENTINEL] = "sentinel"};
    return NAMES[mode];
}

static void say_server(const struct redis_conn *conn, struct buf *out)
{
    uint64_t up_s = (uv_hrtime() / 1000 - conn->gate->begun_us) / 1000000;
    (void)buf_printf(out,
                     "# Server\r\nredis_version:%s\r\ngureum_version:%s\r\nredis_mode:%s\r\nos:Linux\r\n"
                     "arch_bits:64\r\nprocess_id:%d\r\nuptime_in_seconds:%llu\r\nuptime_in_days:%llu\r\n",
                     REDIS_VERSION, KV_VERSION, redis_mode_name(conn->mode), (int)getpid(),
                     (unsigned long long)up_s, (unsigned long long)up_s / 86400);
}

static void say_clients(const struct redis_conn *conn, struct buf *out)
{
    static const char *const USERS_FILE_STATES[] = {[USERS_FILE_OK] = "ok",
                                                    [USERS_FILE_REPEATED] = "user_repeated",
                                                    [USERS_FILE_UNREADABLE] = "unreadable"};
    (void)buf_printf(out, "# Clients\r\nconnected_clients:%u\r\nmaxclients:%u\r\nblocked_clients:%u\r\n",
                     conn->redis->conn_count, conn->gate->o->connections_max, waits_blocked(conn->redis));
    (void)buf_printf(out, "blocked_wakeups:%llu\r\n", (unsigned long long)conn->redis->wakeups);
    if (conn->gate->users)
        (void)buf_printf(out, "users_file_status:%s\r\n",
                         USERS_FILE_STATES[users_file_state(conn->gate->users)]);
}

static void say_memory(const struct redis_conn *conn, struct buf *out)
{
    size_t resident = 0;
    char human[HUMAN_MAX];
    uv_resident_set_memory(&resident);
    (void)buf_printf(out,
                     "# Memory\r\nused_memory:%zu\r\nused_memory_human:%s\r\nused_memory_rss:%zu\r\n"
                     "waiting_bytes:%zu\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n",
                     resident, human_bytes((double)resident, human), resident, conn->gate->waiting_bytes);
}

void command_count_hit_or_miss(const struct command *c, bool hit)
{
    if (!c->cell) {
        c->gate->metrics.hits += hit;
        c->gate->metrics.misses += !hit;
    } else if (!part_in_script(c)) {
        part_host(c)->hits += hit;
        part_host(c)->misses += !hit;
    }
}

/* As in Redis, MEMORY USAGE does not count. */
void command_count_lookup(const struct command *c, int status)
{
    if (c->info->first && command_has(c, CMD_READONLY) && c->info->group != GROUP_SERVER &&
        (status == KV_OK || status == KV_E_NOT_FOUND))
        command_count_hit_or_miss(c, status == KV_OK);
}

static void say_stats(const struct redis_conn *conn, struct buf *out)
{
    const struct metrics *m = &conn->gate->metrics;
    (void)buf_printf(out,
                     "# Stats\r\ntotal_connections_received:%llu\r\ntotal_commands_processed:%llu\r\n"
                     "rejected_connections:%llu\r\ntotal_error_replies:%llu\r\n",
                     (unsigned long long)m->connections, (unsigned long long)m->requests,
                     (unsigned long long)m->connections_refused, (unsigned long long)m->errors);
    (void)buf_printf(out, "evicted_keys:0\r\nkeyspace_hits:%llu\r\nkeyspace_misses:%llu\r\n",
                     (unsigned long long)m->hits, (unsigned long long)m->misses);
    const struct streams *net = &conn->redis->streams;
    (void)buf_printf(out,
                     "total_net_input_bytes:%llu\r\ntotal_net_output_bytes:%llu\r\n"
                     "total_reads_processed:%llu\r\ntotal_writes_processed:%llu\r\n",
                     (unsigned long long)net->bytes_in, (unsigned long long)net->bytes_out,
                     (unsigned long long)net->reads, (unsigned long long)net->writes);
}

static void say_usage(int who, const char *suffix, struct buf *out)
{
    struct rusage usage = {0};
    (void)getrusage(who, &usage);
    (void)buf_printf(out, "used_cpu_sys%s:%lld.%06ld\r\nused_cpu_user%s:%lld.%06ld\r\n", suffix,
                     (long long)usage.ru_stime.tv_sec, (long)usage.ru_stime.tv_usec, suffix,
                     (long long)usage.ru_utime.tv_sec, (long)usage.ru_utime.tv_usec);
}

static void say_cpu(const struct redis_conn *conn, struct buf *out)
{
    (void)conn;
    (void)buf_printf(out, "# CPU\r\n");
    say_usage(RUSAGE_SELF, "", out);
    say_usage(RUSAGE_CHILDREN, "_children", out);
    say_usage(RUSAGE_THREAD, "_main_thread", out);
}

static void say_replication(const struct redis_conn *conn, struct buf *out)
{
    (void)conn;
    (void)buf_printf(out, "# Replication\r\nrole:master\r\nconnected_slaves:0\r\n");
}

static void say_cluster(const struct redis_conn *conn, struct buf *out)
{
    (void)buf_printf(out, "# Cluster\r\ncluster_enabled:%d\r\n", conn->mode == MODE_CLUSTER);
}

static void say_keyspace(const struct redis_conn *conn, struct buf *out)
{
    const struct key_counts *counts = redis_key_counts(conn);
    (void)buf_printf(out, "# Keyspace\r\n");
    for (uint32_t i = 0; counts->counted_ms && i < DATABASES; i++) {
        const struct walk_size *s = &counts->sizes[i];
        if (s->keys)
            (void)buf_printf(out, "db%u:keys=%llu,expires=%llu,avg_ttl=%.0f\r\n", i,
                             (unsigned long long)s->keys, (unsigned long long)s->expiring,
                             s->expiring ? s->ttl_ms / (double)s->expiring : 0);
    }
    if (counts->counted_ms)
        (void)buf_printf(out, "keys_counted_ago_in_seconds:%llu\r\n",
                         (unsigned long long)(uv_now(conn->gate->loop) - counts->counted_ms) / 1000);
}

/* Client libraries check the eviction policy, so that much is public. */
static void say_memory_policy(const struct redis_conn *conn, struct buf *out)
{
    (void)conn;
    (void)buf_printf(out, "# Memory\r\nmaxmemory:0\r\nmaxmemory_policy:noeviction\r\n");
}

enum section_ports { ON_ALL_PORTS, ON_DATA_PORTS, ON_SENTINEL_PORT };

static const struct {
    const char *name;
    void (*say)(const struct redis_conn *conn, struct buf *out);
    /* For a user with a prefix, who must learn nothing about other keys or clients. NULL omits the section. */
    void (*say_limited)(const struct redis_conn *conn, struct buf *out);
    enum section_ports ports;
} SECTIONS[] = {
    {"server", say_server, say_server, ON_ALL_PORTS},
    {"clients", say_clients, NULL, ON_ALL_PORTS},
    {"memory", say_memory, say_memory_policy, ON_DATA_PORTS},
    {"stats", say_stats, NULL, ON_ALL_PORTS},
    {"replication", say_replication, say_replication, ON_DATA_PORTS},
    {"cpu", say_cpu, NULL, ON_ALL_PORTS},
    {"commandstats", command_stats_write_info, NULL, ON_DATA_PORTS},
    {"errorstats", errors_write_info, NULL, ON_DATA_PORTS},
    {"cluster", say_cluster, say_cluster, ON_DATA_PORTS},
    {"keyspace", say_keyspace, NULL, ON_DATA_PORTS},
    {"sentinel", sentinel_write_info, sentinel_write_info, ON_SENTINEL_PORT},
};

static bool is_asked_for(const struct command *c, const char *section)
{
    bool by_default = strcmp(section, "commandstats") != 0; /* As in Redis. */
    bool found = c->argc == 1 && by_default;
    for (uint32_t i = 1; i < c->argc && !found; i++)
        found = word_is(c->argv[i], section) || word_is(c->argv[i], "all") ||
                (by_default && word_is(c->argv[i], "default")) || word_is(c->argv[i], "everything");
    return found;
}

/* Who asks for the keyspace alone wants to know how it is now, and waits for that. */
void run_info(struct command *c)
{
    if (!c->cell && c->conn->mode != MODE_SENTINEL && c->argc == 2 && word_is(c->argv[1], "keyspace") &&
        command_may_count(c))
        run_dbsize(c);
    else
        command_tell(c);
}

void command_tell(struct command *c)
{
    enum section_ports elsewhere = c->conn->mode == MODE_SENTINEL ? ON_DATA_PORTS : ON_SENTINEL_PORT;
    buf_clear(&c->scratch);
    for (size_t i = 0; i < sizeof SECTIONS / sizeof *SECTIONS; i++) {
        void (*say)(const struct redis_conn *, struct buf *) =
            command_may_count(c) ? SECTIONS[i].say : SECTIONS[i].say_limited;
        if (!say || SECTIONS[i].ports == elsewhere || !is_asked_for(c, SECTIONS[i].name))
            continue;
        if (c->scratch.len)
            (void)buf_append(&c->scratch, bytes_of("\r\n", 2));
        say(c->conn, &c->scratch);
    }
    reply_verbatim(command_reply(c), buf_bytes(&c->scratch));
    command_done(c);
}
