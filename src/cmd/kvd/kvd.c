/* kvd: one node. Opens its store, reads its identity from it, listens, and runs until it is told to stop. */
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/random.h>
#include <unistd.h>

#include "app/events.h"
#include "app/output.h"
#include "app/readiness.h"
#include "cmd/kvd/anew.h"
#include "cmd/kvd/options.h"
#include "app/version.h"
#include "kv_error.h"
#include "server/repair/entropy.h"
#include "server/shell/boot.h"
#include "server/shell/files.h"
#include "server/shell/own_addr.h"
#include "server/storage/thread/memory.h"

/* jemalloc's settings, which it looks for under this name. The engine's memtables are searched at random: in
 * pages of 2 MiB that costs a tenth less CPU for every request. Two arenas are enough for our few threads,
 * and keep what such pages waste at about 8 MiB. By default, a block of 8 MiB or more returns to the kernel
 * as soon as it is freed, and clearing its pages again takes half of the CPU time of a large get. */
extern const char *malloc_conf;
__attribute__((visibility("default"))) const char *malloc_conf = "narenas:2,thp:always,oversize_threshold:0";

#define HUGE_PAGES_FROM_MIB 64u

/* Of libuv's pool, which has four otherwise: clients' reads from the disk find one though some read in the background and
 * pause (server/storage/engine/pacer.h), and a disk gives more to several at a time. */
#define READING_THREADS "16"

#define LAB_STANDIN_AFTER_US UINT64_C(5000000) /* soon enough to be watched */

/* SCHED_BATCH avoids wake-up preemption: a node does not interrupt the sender of a message, so that it finds
 * several messages when it runs and answers them with fewer system calls. With nodes and 50 clients on two
 * cores that made a sixth more puts, and nearly half more gets. With an idle core it wakes up as soon as
 * before. Threads inherit it. */
static void schedule_as_batch(void)
{
    struct sched_param none = {0};
    (void)sched_setscheduler(0, SCHED_BATCH, &none); /* refused, things go on as they were */
}

/* The kernel reassembles huge pages of which jemalloc has returned a part. That adds about 60 MiB of resident memory at
 * arbitrary times, which would outweigh a small --memory. */
static void fit_pages_to_memory(uint32_t memory_mib)
{
    if (memory_mib && memory_mib < HUGE_PAGES_FROM_MIB)
        (void)prctl(PR_SET_THP_DISABLE, 1UL, 0UL, 0UL, 0UL);
}

static int load_hints(struct store *store, struct node *node, char error[STORE_ERROR_MAX])
{
    struct buf kept = {0};
    int rc = store_load_hint_totals(store, &kept, error);
    const struct hint_total *totals = (const void *)kept.data;
    for (size_t i = 0; rc == KV_OK && i < kept.len / sizeof *totals; i++)
        rc = node_hint_total(node, totals[i].member, totals[i].count, totals[i].bytes);
    buf_deinit(&kept);
    return rc;
}

/* The others, as far as their addresses are given: --join, --initial, the ring. Returns how many. */
static uint32_t list_others(const struct kvd_options *o, const struct boot *boot,
                            struct addr out[2 * MEMBERS_MAX])
{
    struct ring_value ring;
    uint32_t count = 0;
    for (uint32_t i = 0; i < o->join_count; i++)
        out[count++] = o->join[i];
    for (uint32_t i = 0; i < o->founder_count; i++)
        out[count++] = o->founders[i].addr;
    if (ring_value_decode(buf_bytes(&boot->ring), &ring) != KV_OK)
        return count;
    for (uint32_t i = 0; i < ring.member_count; i++)
        if (ring.members[i].store_id != boot->store_id)
            out[count++] = ring.members[i].addr;
    ring_value_deinit(&ring);
    return count;
}

static struct addr addr_towards_others(const struct kvd_options *o, const struct boot *boot)
{
    static struct addr others[2 * MEMBERS_MAX];
    return own_addr(&o->listen, others, list_others(o, boot, others));
}

/* The name in --listen may mean loopback only on this machine. The node then also listens where the other members can reach
 * it, but not on all addresses, since that could open it to a network that the operator has not meant. */
static struct addr find_listen_also(const struct kvd_options *o, const struct boot *boot,
                                    const struct log *log)
{
    char loopback[INET6_ADDRSTRLEN];
    if (!own_name_is_loopback(&o->listen, loopback))
        return (struct addr){0};
    struct addr also = addr_towards_others(o, boot);
    if (!addr_is_loopback(&also)) {
        log_line(log, LOG_INFO,
                 "event=name_is_loopback text=\"%s means the loopback address %s on this machine, so the "
                 "node also listens on "
                 "%s\"",
                 o->listen.host, loopback, also.host);
        return also;
    }
    log_line(log, LOG_WARN,
             "event=name_is_loopback text=\"%s means the loopback address %s on this machine, so other "
             "machines cannot reach "
             "the node; correct /etc/hosts, or use --listen 0.0.0.0:%u --advertise %s:%u\"",
             o->listen.host, loopback, o->listen.port, o->listen.host, o->listen.port);
    return (struct addr){0};
}

/* Where others reach this node: what it listens on, unless that is all addresses. */
static struct addr find_own_addr(const struct kvd_options *o, const struct boot *boot)
{
    if (o->advertise.port)
        return o->advertise;
    if (!addr_is_any(&o->listen))
        return o->listen;
    for (uint32_t i = 0; i < o->founder_count && !o->join_count; i++) /* else it may have been there */
        if (strcmp(o->founders[i].name, o->name) == 0 && !addr_is_any(&o->founders[i].addr))
            return o->founders[i].addr;
    return addr_towards_others(o, boot);
}

/* A founder's settings keep --initial when --join is added, which then says where others are now. An empty store joins. */
static bool may_found(const struct kvd_options *o, const struct boot *boot)
{
    return !o->join_count || boot->ring.len || boot->accepted.len;
}

static int make_node(const struct kvd_options *o, const struct boot *boot, const struct addr *addr,
                     struct node **out, char error[256])
{
    uint64_t seed;
    if (getrandom(&seed, sizeof seed, 0) != sizeof seed)
        return KV_E_IO;
    struct node_config config = {
        .name = o->name,
        .cluster = o->cluster,
        .zone = o->zone,
        .weight = o->weight,
        .addr = *addr,
        .replicas = REPLICAS_DEFAULT,
        .datacenter = o->datacenter,
        .replication = o->replication.count ? &o->replication : NULL,
        .topology = o->topology_given ? &o->topology : NULL,
        .hub = o->hub,
        .partitions = RING_PARTITIONS,
        .value_max_bytes = o->value_max_bytes,
        .seed = seed,
        .explicit_settings = o->explicit_settings,
        .swim = swim_config_slow(swim_config_default(), o->slow_motion),
        .founders = o->founders,
        .founder_count = may_found(o, boot) ? o->founder_count : 0,
        .join = o->join,
        .join_count = o->join_count,
        .no_replace = o->join_count && !o->replace,
        .transfer_rate_bytes = o->transfer_rate_bytes,
        .scheduled = true,
        .repair_round_us = o->repair_round_us,
        .scrub_us = o->scrub_us,
        .standin_after_us = o->standin_after_us ? o->standin_after_us
                            : o->lab            ? LAB_STANDIN_AFTER_US
                                                : 0,
        .aside_after_us = o->aside_after_us ? o->aside_after_us
                          : o->lab          ? UINT64_MAX
                                            : ASIDE_AFTER_US,
        .return_within_us = o->return_within_us,
        .purge_interval_us = o->purge_interval_us,
        .row_age_max_ms = o->row_age_max_ms,
        .keep_expired_ms = o->keep_expired_ms ? o->keep_expired_ms : o->row_age_max_ms,
        .table_max = o->table_max,
        .held_percent = o->held_percent,
        .store_id = boot->store_id,
        .generation = boot->generation,
        .previous_generation = boot->previous_generation,
        .hlc_floor = boot->hlc_floor,
        .ring = buf_bytes(&boot->ring),
        .accepted = buf_bytes(&boot->accepted),
        .transfer = buf_bytes(&boot->transfer),
        .sequence = boot->sequence,
        .member = boot->member,
        .paxos = buf_bytes(&boot->paxos),
        .stores = buf_bytes(&boot->stores),
        .addresses = buf_bytes(&boot->addresses),
        .promises = buf_bytes(&boot->promises),
        .returns = buf_bytes(&boot->returns),
        .snapshot = buf_bytes(&boot->snapshot),
        .was_refused = boot->was_refused,
        .support = buf_bytes(&boot->support),
        .floors = buf_bytes(&boot->floors),
        .doubts = buf_bytes(&boot->doubts),
        .locks = buf_bytes(&boot->locks),
    };
    return node_create(&config, out, error);
}

/* The hub's are the same (server/node/membership.c). */
static void log_detection(const struct kvd_options *o, const struct log *log)
{
    struct swim_config c = swim_config_slow(swim_config_default(), o->slow_motion);
    log_line(log, LOG_INFO,
             "event=detection probe_interval_ms=%llu probe_timeout_ms=%llu probe_deadline_ms=%llu "
             "indirect_probes=%u suspicion_mult=%u suspicion_max_mult=%u suspicion_confirmations=%u",
             (unsigned long long)c.probe_interval_us / 1000, (unsigned long long)c.probe_timeout_us / 1000,
             (unsigned long long)c.probe_deadline_us / 1000, c.indirect_probes, c.suspicion_mult,
             c.suspicion_max_mult, c.suspicion_confirmations);
}

static void log_ignored_settings(const struct kvd_options *o, const struct log *log)
{
    uint64_t repair_us = o->repair_round_us ? o->repair_round_us : ENTROPY_ROUND_US;
    if (o->scrub_us && o->scrub_us < repair_us)
        log_line(log, LOG_WARN,
                 "event=setting_ignored setting=scrub-interval text=\"scrubbing is part of anti-entropy, so "
                 "it runs "
                 "no more often than --repair-interval allows\"");
}

static int accept_snapshot(const struct kvd_options *o, const struct log *log, struct store *store)
{
    bool applied = false;
    int rc = o->snapshots[0] ? boot_from_snapshot(store, o->snapshots, &applied) : KV_OK;
    if (rc == KV_OK && applied)
        log_line(
            log, LOG_WARN,
            "event=from_snapshots label=%s text=\"starting from a snapshot; writes acknowledged after the "
            "cluster's first snapshot was taken may be missing\"",
            o->snapshots);
    return rc;
}

static void log_start_failure(const struct log *log, int rc, const char *code, const char *reason)
{
    log_line(log, LOG_ERROR, "event=start_failed status=%s reason=\"%s\" code=%s", kv_error_word(rc), reason,
             code);
}

static int load_keys(const struct kvd_options *o, const struct log *log, struct tls_keys **out)
{
    char error[TLS_ERROR_MAX];
    *out = NULL;
    if (!o->keys[0])
        return KV_OK;
    int rc = tls_keys_load(o->keys, out, error);
    const struct identity *own = rc == KV_OK ? tls_keys_own(*out) : NULL;
    if (own && (own->role != IDENTITY_MEMBER || strcmp(own->name, o->name) != 0)) {
        snprintf(error, sizeof error, "%.100s/cert.pem was issued to %s %s, not to member %s", o->keys,
                 identity_role_word(own->role), own->name, o->name);
        rc = KV_E_INVALID;
    }
    if (rc != KV_OK)
        log_start_failure(log, rc, "credentials_unusable", error);
    return rc;
}

static void ignore_signal(uv_signal_t *watcher, int number)
{
    (void)watcher;
    (void)number;
}

/* libuv restores a signal's default action when its last watcher closes. A reload would then kill a node that is closing its
 * store in order to restart itself, so one watcher stays open for good. */
static void run_loop(uv_loop_t *loop)
{
    static uv_signal_t hangup;
    uv_signal_init(loop, &hangup);
    uv_signal_start(&hangup, ignore_signal, SIGHUP);
    uv_unref((uv_handle_t *)&hangup);
    uv_run(loop, UV_RUN_DEFAULT);
    signal(SIGHUP, SIG_IGN); /* Unlike a handler, this survives execv. */
}

static int serve(const struct kvd_options *o, const struct boot *boot, const struct addr *addr,
                 const struct log *log, const struct file_budget *files, struct store *store,
                 struct node *node)
{
    static struct shell shell; /* large, and one of its kind */
    struct shell_options options = {
        .listen = o->listen,
        .listen_also = find_listen_also(o, boot, log),
        .value_max_bytes = o->value_max_bytes,
        .clients_max = files->clients,
        .connections_max = files->connections,
        .sync = o->sync,
        .slow_request_ms = o->slow_request_ms,
        .lab = o->lab,
        .lab_links = o->lab_links[0] ? o->lab_links : NULL,
        .lab_data = o->lab ? o->data : NULL,
        .open = o->accept_open,
        .keeper = {.cluster = o->cluster, .data = o->data, .joins = !boot->ring.len && o->join_count},
        .index = o->index,
        .memory_bytes = (size_t)o->memory_mib << 20,
        .clock_skew_ms = o->clock_skew_ms,
        .log = *log,
    };
    char error[256] = "", text[ADDR_TEXT_MAX], reached[ADDR_TEXT_MAX];
    static const char *const SYNC_WORDS[] = {"always", "interval", "none"};
    uv_loop_t *loop = uv_default_loop();
    if (load_keys(o, log, &options.keys) != KV_OK)
        return 1;
    int rc = shell_start(&shell, loop, &options, node, store, error);
    if (rc != KV_OK) {
        log_start_failure(log, rc, kv_error_word(rc), error);
        return 1;
    }
    log_line(log, LOG_INFO,
             "event=listening addr=%s advertised=%s tcp=clients,members udp=membership clients_max=%u "
             "sync=%s lab=%s "
             "version=%s",
             addr_format(&o->listen, text), addr_format(addr, reached), files->clients, SYNC_WORDS[o->sync],
             o->lab ? "yes" : "no", GUREUM_VERSION);
    if (o->accept_open || (!options.keys && !addr_is_loopback(&o->listen)))
        log_line(log, LOG_WARN,
                 "event=open text=\"anyone who can reach this address can read, write and join without a TLS "
                 "certificate\"");
    if (!shell.ended) /* The stored ring may already show that this node cannot serve. */
        readiness_report();
    run_loop(loop);
    int status = shell.exit_status;
    shell_deinit(&shell);
    tls_keys_free(options.keys);
    log_line(log, LOG_INFO, "event=stopped status=%d", status);
    return status;
}

/* Where the others may be: where this node has found them, then where it was told. */
struct places {
    uint32_t count;
    struct addr addrs[3 * MEMBERS_MAX];
};

static void add_place(struct places *at, const struct addr *addr)
{
    for (uint32_t i = 0; i < at->count; i++)
        if (addr_eq(&at->addrs[i], addr))
            return;
    at->addrs[at->count++] = *addr;
}

static void list_places(const struct kvd_options *o, const struct node *node, struct places *at)
{
    static struct addr found[MEMBERS_MAX];
    uint32_t count = node_others(node, found);
    for (uint32_t i = 0; i < count; i++)
        add_place(at, &found[i]);
    for (uint32_t i = 0; i < o->join_count; i++)
        add_place(at, &o->join[i]);
    for (uint32_t i = 0; i < o->founder_count; i++)
        add_place(at, &o->founders[i].addr);
}

/* This process again, and where the others are: the store that knew them is put away. */
static void start_again(const struct places *others, char **argv)
{
    static char *again[1024];
    struct buf join = {0};
    size_t argc = 0;
    for (; argv[argc] && argc < sizeof again / sizeof *again - 4; argc++)
        again[argc] = argv[argc];
    for (uint32_t i = 0; i < others->count && i < MEMBERS_MAX; i++) {
        char text[ADDR_TEXT_MAX];
        (void)buf_printf(&join, "%s%s", i ? "," : "", addr_format(&others->addrs[i], text));
    }
    if (others->count && buf_append_byte(&join, 0) == KV_OK) {
        again[argc++] = "--join";
        again[argc++] = (char *)join.data;
        again[argc++] = "--replace";
    }
    again[argc] = NULL;
    (void)execv("/proc/self/exe", again);
    buf_deinit(&join);
}

/* As a new member under its name. Returns when that is not possible. */
static void begin_anew(const struct kvd_options *o, const struct log *log, uint64_t rows,
                       const struct places *others, char **argv)
{
    char kept[4200];
    int error = anew_begin(o->data, kept);
    if (error) {
        log_line(log, LOG_ERROR, "event=not_anew reason=\"%.400s cannot be moved to %.400s: %s\" code=io",
                 o->data, kept, strerror(error));
        return;
    }
    log_line(log, LOG_WARN,
             "event=anew rows=%llu kept=%s text=\"this node rejoins with an empty store; its old data was "
             "moved to that directory, which may be deleted\"",
             (unsigned long long)rows, kept);
    start_again(others, argv);
}

static int resume_move(const char *data, char error[STORE_ERROR_MAX])
{
    int failed = anew_resume(data);
    if (failed)
        snprintf(error, STORE_ERROR_MAX, "cannot finish moving the outdated store to %.150s/MOVING: %s", data,
                 strerror(failed));
    return failed ? KV_E_IO : KV_OK;
}

/* This happens before the node serves, so a node that has started with --index off can be downgraded at once. */
static int drop_index(const struct log *log, struct store *store, char error[STORE_ERROR_MAX])
{
    bool existed = store_index_status(store).state != INDEX_NONE;
    int rc = store_index_step(store, INDEX_DROP, 0);
    if (rc != KV_OK)
        snprintf(error, STORE_ERROR_MAX, "cannot drop the index: %s", store_last_error());
    else if (existed)
        log_line(log, LOG_INFO, "event=index_dropped text=\"the index was dropped because of --index off\"");
    return rc;
}

static int run(const struct kvd_options *o, const struct log *log, char **argv)
{
    char error[STORE_ERROR_MAX] = "";
    struct store *store = NULL;
    struct node *node = NULL;
    struct boot boot = {0};
    static struct places others;
    struct store_options so = {.table_bytes = (size_t)o->table_kib << 10,
                               .create = true,
                               .compacts_later = true,
                               .accepts_rollback = o->snapshots[0] ? boot_label_is_new : NULL,
                               .rollback_arg = o->snapshots,
                               .is_only_replica = boot_is_only_replica};
    uint64_t rows = 0;
    enum node_fate fate = NODE_RESTARTS;
    int status = 1;
    struct file_budget files;
    int rc = files_claim(&files, error);
    if (rc == KV_OK)
        rc = resume_move(o->data, error);
    if (rc != KV_OK)
        goto fail;
    so.open_tables = files.tables;
    so.memory_bytes = memory_for_buffers(memory_now(), (size_t)o->memory_mib << 20);
    if (getrandom(&so.stagger, sizeof so.stagger, 0) != sizeof so.stagger)
        so.stagger = 0;
    rc = store_open(o->data, &so, &store, error);
    if (rc == KV_OK && o->index == INDEX_OFF)
        rc = drop_index(log, store, error);
    bool was_stale = rc == KV_OK && boot_is_stale(store);
    if (rc == KV_OK)
        rc = accept_snapshot(o, log, store);
    if (rc != KV_OK)
        goto fail;
    rc = boot_load(store, o->cluster, &boot, error);
    if (rc != KV_OK)
        goto fail;
    boot.was_refused = was_stale && !boot_is_stale(store);
    struct addr addr = find_own_addr(o, &boot);
    rc = make_node(o, &boot, &addr, &node, error);
    if (rc != KV_OK)
        goto fail;
    rc = load_hints(store, node, error);
    if (rc != KV_OK)
        goto fail;
    log_line(log, LOG_INFO, "event=starting store=%016llx generation=%llu data=%s fresh=%s",
             (unsigned long long)boot.store_id, (unsigned long long)boot.generation, o->data,
             boot.fresh ? "yes" : "no");
    log_detection(o, log);
    log_ignored_settings(o, log);
    status = serve(o, &boot, &addr, log, &files, store, node);
    if (node_stale(node))
        (void)boot_mark_stale(store); /* if that fails, the peers refuse the next start again */
    fate = node_fate(node);
    if (fate == NODE_DEPARTED)
        (void)anew_mark_departed(o->data); /* If that fails, the next start ends here again. */
    if (fate == NODE_REJOINS) {
        (void)store_count_rows(store, NULL, &rows);
        list_places(o, node, &others);
    }
    goto out;
fail:
    log_start_failure(log, rc, kv_error_word(rc), error[0] ? error : kv_error_text(rc));
out:
    if (node)
        node_destroy(node);
    if (store)
        store_close(store);
    if (fate == NODE_WAITS)
        (void)execv("/proc/self/exe", argv);
    if (fate == NODE_REJOINS)
        begin_anew(o, log, rows, &others, argv);
    boot_deinit(&boot);
    return status;
}

int main(int argc, char **argv)
{
    static struct kvd_options options; /* the founders' table is large */
    signal(SIGHUP, SIG_IGN);           /* A reload may come before the shell handles it. */
    (void)prctl(PR_SET_NAME, "kvd");   /* A process that has restarted itself would be named "exe". */
    output_guard("kvd", 1);
    readiness_begin();
    kvd_options_parse(argc, argv, &options);
    signal(SIGPIPE, SIG_IGN);
    setenv("UV_THREADPOOL_SIZE", READING_THREADS, 0);
    fit_pages_to_memory(options.memory_mib);
    if (options.batch_scheduling)
        schedule_as_batch();
    struct log log = {options.log_level, events_write, options.name};
    storage_fatal_log = log;
    return run(&options, &log, argv);
}
