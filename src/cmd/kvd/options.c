#include "cmd/kvd/options.h"

#include <argp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/config.h"
#include "app/flag.h"
#include "app/version.h"
#include "kv_error.h"

enum {
    KEY_TRUST = 0x100,
    KEY_KEYS,
    KEY_REQUIRE_CRL,
    KEY_OPEN,
    KEY_LAB,
    KEY_LAB_LINKS,
    KEY_LAB_GRACE,
    KEY_LAB_KEEP_EXPIRED,
    KEY_LAB_HOLD,
    KEY_LAB_TABLES,
    KEY_SKEW,
    KEY_VALUE_MAX,
    KEY_CACHE,
    KEY_INDEX,
    KEY_TABLE,
    KEY_LOG,
    KEY_LOG_FORMAT,
    KEY_LOG_SLOW,
    KEY_CLUSTER,
    KEY_REPLICAS,
    KEY_RATE,
    KEY_REPAIR,
    KEY_SCRUB,
    KEY_PURGE,
    KEY_COPIES,
    KEY_REPLACE,
    KEY_RETURN,
    KEY_TOPOLOGY,
    KEY_HUB,
    KEY_SCHEDULING,
    KEY_SLOW_MOTION,
    KEY_ADVERTISE,
    KEY_SNAPSHOTS,
    KEY_REPLACE_MEMBER,
    KEY_NO_REPLACE,
    KEY_DATACENTER,
};

static const struct argp_option OPTIONS[] = {
    {NULL, 0, NULL, 0, "Node:", 1},
    {"name", 'n', "NAME", 0, "Name of this node, unique in the cluster (required)", 0},
    {"data", 'd', "DIR", 0, "Data directory, created if it is missing (required)", 0},
    {"listen", 'l', "HOST:PORT", 0,
     "TCP and UDP address for clients and other nodes; 0.0.0.0 means all interfaces (required)", 0},
    {"advertise", KEY_ADVERTISE, "HOST:PORT", 0,
     "Address at which others reach this node, for example behind NAT (default: --listen; for 0.0.0.0, this "
     "node's entry in --initial, or the interface that leads to the other nodes)",
     0},
    {"config", CONFIG_KEY, "FILE", 0,
     "Read settings from FILE, one 'name = value' per line. A name is a long option with _ for -. The "
     "command "
     "line overrides the file",
     0},
    {"log", KEY_LOG, "debug|info|warn|error", 0, "Lowest level logged to standard error (default: info)", 0},
    {"log-format", KEY_LOG_FORMAT, "text|json", 0, FLAG_LOG_FORMAT_HELP, 0},
    {"log-slow", KEY_LOG_SLOW, "MS", 0,
     "Record requests that take MS milliseconds or longer, for the log and 'kvcli slowlog'; 0 disables it "
     "(default: 100)",
     0},

    {NULL, 0, NULL, 0, "Creating or joining a cluster:", 2},
    {"initial", 'i', "LIST", 0,
     "Create a cluster of the nodes in LIST (NAME=HOST:PORT,...), including this one. Give every node the "
     "same list. After the first "
     "start the list only helps to find the other nodes",
     0},
    {"join", 'j', "HOST:PORT,...", 0, "Join the cluster that has nodes at these addresses", 0},
    {"replace", KEY_REPLACE_MEMBER, NULL, 0,
     "With --join and an empty data directory, take the place of the member of the same name, whose disk is "
     "lost",
     0},
    {"no-replace", KEY_NO_REPLACE, NULL, OPTION_HIDDEN, NULL, 0},
    {"cluster", KEY_CLUSTER, "NAME", 0,
     "Name of the cluster; nodes of different clusters refuse each other (default: gureum)", 0},
    {"replicas", KEY_REPLICAS, "N|NAME=N,...", 0,
     "Replication factor of a new cluster, in each of its data centres or by their names (default: 3). "
     "Give every founder the same value. Change it later with 'kvcli replication set'",
     0},
    {"datacenter", KEY_DATACENTER, "NAME", 0,
     "Data centre of this node, for as long as it is a member (default: the one named 'default', or the "
     "cluster's only one). Either all founders name one, or none does. A data centre that is new to the "
     "cluster stores nothing until 'kvcli datacenter add'",
     0},
    {"topology", KEY_TOPOLOGY, "ring|central|directory", 0,
     "ring: decentralised, all nodes are equal (default). central: one node, the hub, tracks membership and "
     "coordinates all requests. directory: the hub only tracks membership. Must be the same on all nodes",
     0},
    {"hub", KEY_HUB, "NAME", 0,
     "The hub of a central or directory cluster (default: the first node of --initial in alphabetical order)",
     0},
    {"zone", 'z', "ZONE", 0,
     "Failure domain of this node; the replicas of a key go to different zones where possible (default: a "
     "zone of its own). Change it later with 'kvcli node zone'",
     0},
    {"weight", 'w', "1..16", 0,
     "Relative share of the keys that this node stores (default: 1). Change it later with 'kvcli node "
     "weight'",
     0},

    {NULL, 0, NULL, 0, "Security:", 3},
    {"tls-dir", KEY_KEYS, "DIR", 0,
     "Require mutual TLS, with authority.pem, cert.pem and key.pem from DIR. 'gureum certs' creates them", 0},
    {"keys", KEY_KEYS, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"require-crl", KEY_REQUIRE_CRL, NULL, 0, FLAG_REQUIRE_CRL_HELP, 0},
    {"accept-open", KEY_OPEN, NULL, 0,
     "With --tls-dir, also accept connections without TLS, while a running cluster is switched to TLS", 0},
    {"trust-network", KEY_TRUST, NULL, 0,
     "Allow a non-loopback --listen address although connections are not authenticated or encrypted", 0},

    {NULL, 0, NULL, 0, "Failures and repair:", 4},
    {"copies-after", KEY_COPIES, "SECONDS", 0,
     "Re-replicate the keys of a node that has been down this long; 0 disables it (default: 30, with --lab "
     "5)",
     0},
    {"evict-after", KEY_REPLACE, "SECONDS", 0,
     "Evict a node that has been down this long, if each of its partitions still has a live majority. The "
     "node rejoins by itself when "
     "it returns; 0 disables eviction (default: 600, with --lab 0)",
     0},
    {"replace-after", KEY_REPLACE, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"return-within", KEY_RETURN, "SECONDS", 0,
     "An evicted node keeps its data if it returns within this time, and starts empty otherwise. Tombstones "
     "are kept until then (default: 259200, 3 days)",
     0},
    {"from-snapshots", KEY_SNAPSHOTS, "LABEL", 0,
     "Start from a disk snapshot after the disks of all nodes were restored; give it to every node. LABEL is "
     "any "
     "new word, such as the date. Each label applies once, so you can leave the option set",
     0},
    {"repair-interval", KEY_REPAIR, "SECONDS", 0,
     "Period of anti-entropy, which compares all keys with the other replicas; with 0 it runs only for "
     "'kvcli "
     "repair' (default: 600)",
     0},
    {"scrub-interval", KEY_SCRUB, "SECONDS", 0,
     "Period in which anti-entropy reads all data from disk to detect damage; never shorter than "
     "--repair-interval (default: 86400)",
     0},
    {"purge-interval", KEY_PURGE, "SECONDS", 0,
     "Period of the garbage collection of tombstones and expired keys (default: 60)", 0},
    {"transfer-rate", KEY_RATE, "MIB", 0, "Limit for streaming data between nodes, in MiB/s (default: 32)",
     0},

    {NULL, 0, NULL, 0, "Storage and performance:", 5},
    {"sync", 's', "always|interval|none", 0,
     "When a write is synced to disk. always: before it is acknowledged (default). interval: within 0.1 s. "
     "none: when the kernel decides",
     0},
    {"value-max", KEY_VALUE_MAX, "MIB", 0, "Largest value accepted, 1 to 64 MiB (default: 8)", 0},
    {"memory", KEY_CACHE, "MIB", 0,
     "Memory for caching data (default: adapts so that half of the machine's memory stays free)", 0},
    {"block-cache", KEY_CACHE, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"index", KEY_INDEX, "auto|on|off", 0,
     "When to build an index of keys on disk. auto: once the store has outgrown the cache (default). on: for "
     "a store of any size. off: never, and drop the index",
     0},
    {"table-size", KEY_TABLE, "KIB", 0,
     "Size of RocksDB's table files; small files let a test imitate a large store (default: 65536)", 0},
    {"scheduling", KEY_SCHEDULING, "batch|normal", 0,
     "CPU scheduling policy. batch: higher throughput (default). normal: lower latency on a machine that is "
     "busy with other work",
     0},

    {NULL, 0, NULL, 0, "Teaching and testing:", 6},
    {"lab", KEY_LAB, NULL, 0, "Allow fault injection with 'kvcli fault'", 0},
    {"lab-links", KEY_LAB_LINKS, "FILE", 0,
     "Emulate the links to other data centres; needs --lab. Each line of FILE is 'NAME MS', a one-way delay, "
     "or 'NAME cut'. The name * covers all others. Changes to FILE apply at once",
     0},
    {"lab-grace", KEY_LAB_GRACE, "SECONDS", 0,
     "Shorten the grace period of garbage collection, after which a delayed write is refused, 5 to 60. It "
     "must "
     "be the same on all nodes; needs --lab (default: 60)",
     0},
    {"lab-keep-expired", KEY_LAB_KEEP_EXPIRED, "SECONDS", 0,
     "Shorten the time after which a node frees the value of an expired key that it cannot collect, 2 to "
     "600; "
     "needs --lab (default: the value of --lab-grace if that is given, and otherwise 600)",
     0},
    {"lab-tables", KEY_LAB_TABLES, "ENTRIES", 0,
     "Shrink the tables of promises, verdicts and deduplication, so that a few requests fill them; needs "
     "--lab",
     0},
    {"lab-hold", KEY_LAB_HOLD, "PERCENT", 0,
     "Do not stream this share of the ring to this node, so that a ring change stays unfinished until the "
     "node restarts without the option; needs --lab",
     0},
    {"slow-motion", KEY_SLOW_MOTION, "TIMES", 0,
     "Slow down failure detection by this factor, the same on all nodes; needs --lab (default: 1)", 0},
    {"clock-skew", KEY_SKEW, "MS", 0, "Shift this node's wall clock by MS milliseconds; needs --lab", 0},

    {NULL, 0, NULL, 0, "Help:", -1},
    {0},
};

#define SLOW_MOTION_MAX 100

static void copy_name(struct argp_state *state, const char *what, const char *arg,
                      char out[NAME_MAX_BYTES + 1])
{
    if (!name_ok(arg))
        argp_error(state, "%s '%s': expected 1 to %u letters, digits, '.', '_' or '-'", what, arg,
                   NAME_MAX_BYTES);
    else
        snprintf(out, NAME_MAX_BYTES + 1, "%s", arg);
}

/* 0, too, is never. */
static uint64_t seconds_or_never(struct argp_state *state, const char *what, const char *arg)
{
    uint64_t us =
        strcmp(arg, "off") == 0 ? 0 : (uint64_t)flag_number(state, what, arg, 0, 86400L * 365) * 1000000;
    return us ? us : UINT64_MAX;
}

static void parse_founders(struct argp_state *state, const char *arg, struct kvd_options *o)
{
    char *copy = strdup(arg), *save = NULL;
    o->founder_count = 0;
    for (char *part = copy ? strtok_r(copy, ", ", &save) : NULL; part; part = strtok_r(NULL, ", ", &save)) {
        char *equals = strchr(part, '=');
        if (o->founder_count == MEMBERS_MAX)
            argp_error(state, "--initial may list at most %u nodes", MEMBERS_MAX);
        struct node_founder *f = &o->founders[o->founder_count++];
        if (equals)
            *equals = 0;
        if (!equals || !name_ok(part) || addr_parse(equals + 1, &f->addr) != KV_OK)
            argp_error(state, "--initial: '%s' is not of the form NAME=HOST:PORT", part);
        snprintf(f->name, sizeof f->name, "%s", part);
    }
    free(copy);
    if (o->founder_count == 0)
        argp_error(state, "--initial: the list is empty");
}

static void parse_join(struct argp_state *state, const char *arg, struct kvd_options *o)
{
    char *copy = strdup(arg), *save = NULL;
    o->join_count = 0;
    for (char *part = copy ? strtok_r(copy, ", ", &save) : NULL; part; part = strtok_r(NULL, ", ", &save)) {
        if (o->join_count == MEMBERS_MAX)
            argp_error(state, "--join: at most %u addresses", MEMBERS_MAX);
        if (addr_parse(part, &o->join[o->join_count++]) != KV_OK)
            argp_error(state, "--join: '%s' is not of the form HOST:PORT", part);
    }
    free(copy);
    if (o->join_count == 0)
        argp_error(state, "--join: the list is empty");
}

static void parse_replicas(struct argp_state *state, const char *arg, struct replication *out)
{
    char error[REPLICATION_ERROR_BYTES];
    *out = (struct replication){0};
    if (!strchr(arg, '='))
        (void)replication_set(out, "", (uint32_t)flag_number(state, "--replicas", arg, 1, REPLICAS_MAX));
    else if (replication_parse(arg, out, error) != KV_OK)
        argp_error(state, "--replicas: %s", error);
}

static void parse_topology(struct argp_state *state, const char *arg, struct kvd_options *o)
{
    if (topology_parse(arg, &o->topology) != KV_OK)
        argp_error(state, "--topology '%s': expected ring, central or directory", arg);
    o->topology_given = true;
}

static void parse_sync(struct argp_state *state, const char *arg, enum sync_mode *out)
{
    static const char *const WORDS[] = {"always", "interval", "none"};
    for (int i = 0; i < 3; i++) {
        if (strcmp(arg, WORDS[i]) == 0) {
            *out = (enum sync_mode)i;
            return;
        }
    }
    argp_error(state, "--sync '%s': expected always, interval or none", arg);
}

static void parse_index(struct argp_state *state, const char *arg, enum index_mode *out)
{
    if (strcmp(arg, "auto") == 0)
        *out = INDEX_AUTO;
    else if (strcmp(arg, "on") == 0)
        *out = INDEX_ON;
    else if (strcmp(arg, "off") == 0)
        *out = INDEX_OFF;
    else
        argp_error(state, "--index '%s': expected auto, on or off", arg);
}

static void parse_scheduling(struct argp_state *state, const char *arg, bool *out)
{
    *out = strcmp(arg, "batch") == 0;
    if (!*out && strcmp(arg, "normal") != 0)
        argp_error(state, "--scheduling '%s': expected batch or normal", arg);
}

static unsigned setting_of(int key)
{
    switch (key) {
    case KEY_REPLICAS: return SETTING_REPLICAS;
    case KEY_DATACENTER: return SETTING_DATACENTER;
    case 'z': return SETTING_ZONE;
    case 'w': return SETTING_WEIGHT;
    case KEY_HUB: return SETTING_HUB;
    default: return 0;
    }
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct kvd_options *o = state->input;
    o->explicit_settings |= setting_of(key);
    switch (key) {
    case 'n': copy_name(state, "--name", arg, o->name); break;
    case 'd': snprintf(o->data, sizeof o->data, "%s", arg); break;
    case 'l':
        if (addr_parse(arg, &o->listen) != KV_OK)
            argp_error(state, "--listen '%s' is not of the form HOST:PORT", arg);
        break;
    case KEY_ADVERTISE:
        if (addr_parse(arg, &o->advertise) != KV_OK || addr_is_any(&o->advertise))
            argp_error(state, "--advertise '%s' is not a HOST:PORT that other machines can connect to", arg);
        break;
    case 'i': parse_founders(state, arg, o); break;
    case 'j': parse_join(state, arg, o); break;
    case KEY_REPLACE_MEMBER: o->replace = true; break;
    case KEY_NO_REPLACE: break;
    case KEY_SNAPSHOTS: copy_name(state, "--from-snapshots", arg, o->snapshots); break;
    case KEY_CLUSTER: copy_name(state, "--cluster", arg, o->cluster); break;
    case KEY_REPLICAS: parse_replicas(state, arg, &o->replication); break;
    case KEY_DATACENTER: copy_name(state, "--datacenter", arg, o->datacenter); break;
    case KEY_TOPOLOGY: parse_topology(state, arg, o); break;
    case KEY_HUB: copy_name(state, "--hub", arg, o->hub); break;
    case 'z': copy_name(state, "--zone", arg, o->zone); break;
    case 'w': o->weight = (uint32_t)flag_number(state, "--weight", arg, 1, WEIGHT_MAX); break;
    case 's': parse_sync(state, arg, &o->sync); break;
    case KEY_VALUE_MAX:
        o->value_max_bytes =
            (uint32_t)flag_number(state, "--value-max", arg, 1, VALUE_MAX_CEILING_BYTES >> 20) << 20;
        break;
    case KEY_RATE:
        o->transfer_rate_bytes = (uint64_t)flag_number(state, "--transfer-rate", arg, 1, 1 << 20) << 20;
        break;
    case KEY_REPAIR:
        o->repair_round_us =
            (uint64_t)flag_number(state, "--repair-interval", arg, 0, 86400L * 365) * 1000000;
        o->repair_round_us = o->repair_round_us ? o->repair_round_us : UINT64_MAX;
        break;
    case KEY_SCRUB:
        o->scrub_us = (uint64_t)flag_number(state, "--scrub-interval", arg, 1, 86400L * 365) * 1000000;
        break;
    case KEY_COPIES: o->standin_after_us = seconds_or_never(state, "--copies-after", arg); break;
    case KEY_REPLACE: o->aside_after_us = seconds_or_never(state, "--evict-after", arg); break;
    case KEY_RETURN:
        o->return_within_us = (uint64_t)flag_number(state, "--return-within", arg, 1, 86400L * 365) * 1000000;
        break;
    case KEY_PURGE:
        o->purge_interval_us =
            (uint64_t)flag_number(state, "--purge-interval", arg, 1, 86400L * 365) * 1000000;
        break;
    case KEY_CACHE: o->memory_mib = (uint32_t)flag_number(state, "--memory", arg, 1, 1 << 20); break;
    case KEY_INDEX: parse_index(state, arg, &o->index); break;
    case KEY_TABLE: o->table_kib = (uint32_t)flag_number(state, "--table-size", arg, 4, 1 << 20); break;
    case KEY_SCHEDULING: parse_scheduling(state, arg, &o->batch_scheduling); break;
    case KEY_TRUST: o->trust_network = true; break;
    case KEY_REQUIRE_CRL: flag_require_crl(); break;
    case KEY_KEYS: snprintf(o->keys, sizeof o->keys, "%s", flag_tls_dir(state, arg)); break;
    case KEY_OPEN: o->accept_open = true; break;
    case KEY_LAB: o->lab = true; break;
    case KEY_LAB_LINKS: snprintf(o->lab_links, sizeof o->lab_links, "%s", arg); break;
    case KEY_LAB_KEEP_EXPIRED:
        o->keep_expired_ms = (uint32_t)flag_number(state, "--lab-keep-expired", arg, 2, 600) * 1000;
        break;
    case KEY_LAB_GRACE:
        o->row_age_max_ms = (uint32_t)flag_number(state, "--lab-grace", arg, 5, ROW_AGE_MAX_MS / 1000) * 1000;
        break;
    case KEY_LAB_TABLES: o->table_max = (uint32_t)flag_number(state, "--lab-tables", arg, 2, 65536); break;
    case KEY_LAB_HOLD: o->held_percent = (uint32_t)flag_number(state, "--lab-hold", arg, 0, 100); break;
    case KEY_SLOW_MOTION:
        o->slow_motion = (uint32_t)flag_number(state, "--slow-motion", arg, 1, SLOW_MOTION_MAX);
        break;
    case KEY_SKEW:
        o->clock_skew_ms = flag_number(state, "--clock-skew", arg, -1000L * 86400 * 365, 1000L * 86400 * 365);
        break;
    case KEY_LOG: o->log_level = flag_log_level(state, arg); break;
    case KEY_LOG_FORMAT: flag_log_format(state, arg); break;
    case KEY_LOG_SLOW: o->slow_request_ms = (uint32_t)flag_number(state, "--log-slow", arg, 0, 600000); break;
    case CONFIG_KEY: break; /* read before */
    case ARGP_KEY_ARG: argp_error(state, "unexpected argument '%s': kvd takes only options", arg); break;
    default: return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static const char DOC[] =
    /* In front of \v: what stands above the options. */
    "Run one node of Gureum, a distributed key-value store.\v"
    "Examples:\n"
    "  kvd --name n1 --data n1.data --listen 127.0.0.1:7601 \\\n"
    "      --initial n1=127.0.0.1:7601,n2=127.0.0.1:7602,n3=127.0.0.1:7603\n"
    "  kvd --name n4 --data n4.data --listen 127.0.0.1:7604 \\\n"
    "      --join 127.0.0.1:7601,127.0.0.1:7602\n"
    "  kvd --name n1 ... --topology central --hub n1        # on every node\n"
    "  kvd --name n5 ... --datacenter us --join 192.0.2.1:7600\n"
    "  kvd --config /etc/gureum/n1.conf\n\n"
    "A restart needs only --name, --data and --listen; the data directory holds the\n"
    "membership. The address may change between starts. If all nodes move at once,\n"
    "give each node the new address of one other node with --join.\n\n"
    "To replace a lost disk, start the node under its old name with an empty data\n"
    "directory, --join and --replace. A hub also needs 'kvcli recover'.\n\n"
    "Signals:\n"
    "  SIGTERM  finish the requests in flight, sync the data and exit\n"
    "  SIGHUP   reload the TLS certificates and the revocation list, if any\n\n"
    "Exit status:\n"
    "  0   stopped, or left the cluster\n"
    "  1   could not start or continue; the log has the reason\n"
    "  2   invalid options\n"
    "  70  the disk failed\n\n"
    "A stopped node remains a member. A node that has left or was removed creates\n"
    "the file DEPARTED in its data directory, so a supervisor need not restart it.";

static const struct argp PARSER = {OPTIONS, parse, NULL, DOC, NULL, NULL, NULL};

static void usage(const char *text)
{
    fprintf(stderr, "kvd: %s\nTry 'kvd --help'.\n", text);
    exit(2);
}

static void check(const struct kvd_options *o)
{
    char text[512];
    if (!o->name[0] || !o->data[0] || o->listen.port == 0)
        usage("--name, --data and --listen are required");
    if (o->hub[0] && o->topology_given && o->topology == TOPOLOGY_RING)
        usage("--hub needs --topology central or directory");
    if (!addr_is_loopback(&o->listen) && !o->trust_network && (!o->keys[0] || o->accept_open)) {
        snprintf(text, sizeof text,
                 "--listen %s is not loopback, and connections without TLS are neither authenticated nor "
                 "encrypted. Require TLS with --tls-dir, or add --trust-network if you trust every machine "
                 "that can reach this address",
                 o->listen.host);
        usage(text);
    }
    if (o->accept_open && !o->keys[0])
        usage("--accept-open needs --tls-dir");
    if (o->clock_skew_ms && !o->lab)
        usage("--clock-skew needs --lab");
    if (o->lab_links[0] && !o->lab)
        usage("--lab-links needs --lab");
    if (o->row_age_max_ms && !o->lab)
        usage("--lab-grace needs --lab");
    if (o->keep_expired_ms && !o->lab)
        usage("--lab-keep-expired needs --lab");
    if (o->table_max && !o->lab)
        usage("--lab-tables needs --lab");
    if (o->held_percent && !o->lab)
        usage("--lab-hold needs --lab");
    if (o->slow_motion > 1 && !o->lab)
        usage("--slow-motion needs --lab");
}

void kvd_options_parse(int argc, char **argv, struct kvd_options *out)
{
    memset(out, 0, sizeof *out);
    snprintf(out->cluster, sizeof out->cluster, "gureum");
    out->weight = 1;
    out->value_max_bytes = VALUE_MAX_BYTES;
    out->batch_scheduling = true;
    out->slow_motion = 1;
    out->log_level = LOG_INFO;
    out->slow_request_ms = 100;
    argp_program_version = GUREUM_VERSION_TEXT("kvd");
    argp_err_exit_status = 2;
    config_parse("kvd", argc, argv, &PARSER, out);
    check(out);
}
