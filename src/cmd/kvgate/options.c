#include "cmd/kvgate/options.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "app/config.h"
#include "app/flag.h"
#include "app/locality.h"
#include "app/repeats.h"
#include "app/version.h"
#include "gate/peers/protocol.h"
#include "gate/redis/glob.h"
#include "gate/redis/paging.h"
#include "kv_error.h"

enum {
    KEY_REDIS = 0x100,
    KEY_HTTP,
    KEY_CLUSTER,
    KEY_STRICT,
    KEY_HOST,
    KEY_TRUST,
    KEY_CONNECTIONS,
    KEY_SCRIPT_MAX,
    KEY_REQUEST,
    KEY_COLLECTION,
    KEY_MEMORY,
    KEY_IDLE,
    KEY_READ_MAX,
    KEY_PATTERN_MAX,
    KEY_LOG_SLOW,
    KEY_LOG,
    KEY_LOG_FORMAT,
    KEY_LAB,
    KEY_TIMEOUT,
    KEY_LOCK_WAIT,
    KEY_KEYS,
    KEY_REQUIRE_CRL,
    KEY_USERS,
    KEY_NEW_USER,
    KEY_LAB_DIR,
    KEY_LAB_CENTRE,
    KEY_REDIS_CLUSTER,
    KEY_ANNOUNCE,
    KEY_ANNOUNCE_PORT,
    KEY_ANNOUNCE_CLUSTER_PORT,
    KEY_ANNOUNCE_SENTINEL_PORT,
    KEY_SENTINEL,
    KEY_SENTINEL_NAME,
    KEY_CRDT_PREFIX,
    KEY_ATOMICITY,
    KEY_QUIET_WILDCARDS,
    KEY_INLINE_COLLECTIONS,
    KEY_PAGE_COLLECTIONS,
    KEY_LAB_PAGE_BYTES,
    KEY_LAB_PAGE_CACHE,
    KEY_LAB_PAGE_GRACE,
};

static const struct argp_option OPTIONS[] = {
    {"redis", KEY_REDIS, "[HOST:]PORT", 0,
     "Listen for Redis clients at this address (default HOST: loopback)", 0},
    {"redis-cluster", KEY_REDIS_CLUSTER, "[HOST:]PORT", 0,
     "Also listen for Redis Cluster clients at this address (default HOST: loopback); requires --redis", 0},
    {"announce", KEY_ANNOUNCE, "HOST", 0,
     "Name or IP address at which Redis clients and other gateways reach this gateway (default: the address "
     "of --redis)",
     0},
    {"announce-port", KEY_ANNOUNCE_PORT, "PORT", 0,
     "Port to announce instead of the port of --redis, behind a port mapping", 0},
    {"announce-cluster-port", KEY_ANNOUNCE_CLUSTER_PORT, "PORT", 0,
     "Port to announce instead of the port of --redis-cluster, behind a port mapping", 0},
    {"announce-sentinel-port", KEY_ANNOUNCE_SENTINEL_PORT, "PORT", 0,
     "Port to announce instead of the port of --sentinel, behind a port mapping", 0},
    {"sentinel", KEY_SENTINEL, "[HOST:]PORT", 0,
     "Also listen as a Redis Sentinel at this address (default HOST: loopback); requires --redis", 0},
    {"sentinel-name", KEY_SENTINEL_NAME, "NAME", 0,
     "Service name that Sentinel clients ask for, such as mymaster (default: gureum)", 0},
    {"crdt-prefix", KEY_CRDT_PREFIX, "PREFIX,...", OPTION_REPEATABLE,
     "Store Redis keys that begin with a PREFIX as counters and sets that merge (CRDTs), so that INCRBY, "
     "SADD and SREM work on both sides of a network partition. The option may be repeated, for up to 64 "
     "prefixes",
     0},
    {"http", KEY_HTTP, "[HOST:]PORT", 0, "Listen for HTTP clients at this address (default HOST: loopback)",
     0},
    {"nodes", 'n', "HOST:PORT,...", 0,
     "Seed nodes of the cluster; /metrics reports on the first one (default: $KV_NODES, or the five nodes of "
     "'gureum up')",
     0},
    {"cluster", KEY_CLUSTER, "NAME", 0, "Refuse nodes that do not belong to the cluster NAME", 0},
    {"read-quorum", 'r', "N", 0, "Replicas that must answer a read, R (default: 0, a majority)", 0},
    {"replicas-read", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"write-quorum", 'w', "N", 0, "Replicas that must store a write, W (default: 0, a majority)", 0},
    {"replicas-write", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"strict", KEY_STRICT, NULL, 0,
     "Use strict instead of sloppy quorums, so that requests for a key are linearizable", 0},
    {"quiet-wildcards", KEY_QUIET_WILDCARDS, NULL, 0,
     "Send no keyspace notifications or Sentinel events to a PSUBSCRIBE pattern that begins with *. The "
     "port of --sentinel is not affected",
     0},
    {"atomicity", KEY_ATOMICITY, "prefer|require|off", 0,
     "With prefer, Redis commands on several keys are atomic or fail, except for MGET without a majority, a "
     "DEL that exceeds a transaction, and commands with smaller quorums or a --crdt-prefix. With require, "
     "those fail too. With off, MSET, MGET, DEL and a MULTI of such writes work key by key, which is faster, "
     "except on strict connections (default: prefer)",
     0},
    LOCALITY_OPTIONS,
    {"timeout", KEY_TIMEOUT, "MS", 0,
     "Timeout of a request to the cluster (default: 2000, plus 1000 per MiB of value)", 0},
    {"lock-wait", KEY_LOCK_WAIT, "MS", 0,
     "Fail a Redis command that has waited this long for a locked key, at most 30000. It may fail up to half "
     "of --timeout later (default: wait for up to a minute)",
     0},
    {"host", KEY_HOST, "NAME,...", OPTION_REPEATABLE,
     "Names besides localhost and IP addresses to accept in the HTTP Host header", 0},
    {"tls-dir", KEY_KEYS, "DIR", 0,
     "Use TLS for clients and nodes, with the certificate in DIR (see 'gureum certs')", 0},
    {"keys", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"require-crl", KEY_REQUIRE_CRL, NULL, 0, FLAG_REQUIRE_CRL_HELP, 0},
    {"users", KEY_USERS, "FILE", 0, "Require a password of a user in FILE (see 'gureum certs user')", 0},
    {"new-user", KEY_NEW_USER, "NAME:ROLE:PREFIX", 0,
     "Read a password from standard input, print a line for the --users file, and exit", 0},
    {"trust-network", KEY_TRUST, NULL, 0,
     "Allow a non-loopback address without --tls-dir. Traffic is then neither authenticated nor encrypted",
     0},
    {"connections", KEY_CONNECTIONS, "N", 0,
     "Maximum number of Redis clients, and also of HTTP clients (default: 10000)", 0},
    {"script-max", KEY_SCRIPT_MAX, "MIB", 0,
     "Maximum size of a Lua script with its arguments, and of its result, up to 256. A script may use four "
     "times as much memory (default: 16)",
     0},
    {"request-max", KEY_REQUEST, "MIB", 0, "Maximum size of a Redis command or HTTP body (default: 64)", 0},
    {"collection-max", KEY_COLLECTION, "MIB", 0,
     "Maximum size of a Redis hash, list, set, sorted set or stream, up to 1024 (default: 1024)", 0},
    {"inline-collections", KEY_INLINE_COLLECTIONS, NULL, 0,
     "Store a Redis collection in one value up to 1 MiB instead of 16 KiB. Changes are slower, but local "
     "reads of that collection keep working while the link between data centres is down",
     0},
    {"memory", KEY_MEMORY, "MIB", 0,
     "Memory limit for the requests, replies and watches of all clients. Beyond it, the client that holds "
     "the most is disconnected. The page cache takes up to half as much again (default: 256)",
     0},
    {"idle", KEY_IDLE, "SECONDS", 0,
     "Close connections that are idle for this long; 0 means never (default: 0 for Redis, 120 for HTTP)", 0},
    {"read-max", KEY_READ_MAX, "MIB", 0,
     "Maximum size of the values or pages that one Redis command reads, 64 to 1024. If you set it, --memory "
     "must be more than twice as large (default: 64)",
     0},
    {"pattern-max", KEY_PATTERN_MAX, "BYTES", 0,
     "Maximum length of a Redis pattern from its first wildcard on, up to 16384 (default: 255)", 0},
    {"log-slow", KEY_LOG_SLOW, "MS", 0,
     "Record Redis commands that take MS milliseconds or longer, for SLOWLOG; 0 disables it (default: 100)",
     0},
    {"lab", KEY_LAB, "FILE", 0,
     "Let the web page kill nodes and partition the network by running FILE, which is cluster.sh. 'gureum "
     "up' sets this option",
     0},
    {"lab-dir", KEY_LAB_DIR, "DIR", 0, "Directory of the cluster that --lab controls", 0},
    {"lab-centre", KEY_LAB_CENTRE, "HOST:PORT,...", 0,
     "Nodes of the centralised cluster that the web page may start for comparison", 0},
    {"lab-page-bytes", KEY_LAB_PAGE_BYTES, "BYTES", 0, "For tests: page size of collections", 0},
    {"lab-page-cache", KEY_LAB_PAGE_CACHE, "BYTES", 0, "For tests: size of the page cache", 0},
    {"lab-page-grace", KEY_LAB_PAGE_GRACE, "MS", 0,
     "For tests: delete replaced pages after MS, and search for them often", 0},
    {"log", KEY_LOG, "debug|info|warn|error", 0, "Minimum level of the log on standard error (default: info)",
     0},
    {"log-format", KEY_LOG_FORMAT, "text|json", 0, FLAG_LOG_FORMAT_HELP, 0},
    {"config", CONFIG_KEY, "FILE", 0,
     "Read options from FILE, as lines of 'name = value' with _ instead of - in the name. The command line "
     "takes precedence",
     0},
    /* Service files and manifests still pass this option, which names the default. */
    {"page-collections", KEY_PAGE_COLLECTIONS, NULL, OPTION_HIDDEN, NULL, 0},
    {0},
};

static const char *address(struct argp_state *state, const char *what, const char *arg)
{
    return config_address(state, what, arg, ADDRESS_TO_LISTEN, NULL);
}

static const char *announced_host(struct argp_state *state, const char *arg)
{
    if (!host_is_valid(arg) || strcmp(arg, "0.0.0.0") == 0 || strcmp(arg, "::") == 0)
        argp_error(state,
                   "--announce '%s': expected the name or IP address of one host, without a port or "
                   "brackets; set the port with --announce-port",
                   arg);
    return flag_keep(arg);
}

/* Clients split Sentinel's events at spaces, and the lines of INFO at commas and equals signs. */
static const char *service_name(struct argp_state *state, const char *arg)
{
    bool valid = *arg && strlen(arg) <= GATE_SERVICE_MAX_BYTES;
    for (const char *at = arg; *at && valid; at++)
        valid = isalnum((unsigned char)*at) || strchr(".-_:", *at);
    if (!valid)
        argp_error(state, "--sentinel-name '%s': expected 1 to %u letters, digits or characters of .-_:", arg,
                   GATE_SERVICE_MAX_BYTES);
    return flag_keep(arg);
}

static void add_hosts(struct argp_state *state, const char *arg, struct gate_options *o)
{
    char *rest = flag_keep(arg);
    for (char *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->host_count == GATE_HOSTS_MAX)
            argp_error(state, "--host accepts at most %u names", GATE_HOSTS_MAX);
        else
            o->hosts[o->host_count++] = one;
    }
}

static void add_crdt_prefixes(struct argp_state *state, const char *arg, struct gate_options *o)
{
    char *rest = flag_keep(arg);
    for (char *prefix; (prefix = strsep(&rest, ",")) != NULL;) {
        if (!*prefix)
            argp_error(state, "--crdt-prefix '%s': a prefix must not be empty", arg);
        else if (o->crdt_prefix_count == GATE_CRDT_PREFIXES_MAX)
            argp_error(state, "--crdt-prefix accepts at most %u prefixes", GATE_CRDT_PREFIXES_MAX);
        else
            o->crdt_prefixes[o->crdt_prefix_count++] = bytes_str(prefix);
    }
}

static enum gate_atomicity atomicity(struct argp_state *state, const char *arg)
{
    if (strcmp(arg, "require") == 0)
        return ATOMICITY_REQUIRE;
    if (strcmp(arg, "off") == 0)
        return ATOMICITY_OFF;
    if (strcmp(arg, "prefer") != 0)
        argp_error(state, "--atomicity '%s': expected prefer, require or off", arg);
    return ATOMICITY_PREFER;
}

[[noreturn]] static void print_user(struct argp_state *state, const char *arg)
{
    char *name = flag_keep(arg), *role = strchr(name, ':'), *prefix = role ? strchr(role + 1, ':') : NULL;
    if (!prefix)
        argp_error(state, "--new-user expects NAME:ROLE:PREFIX; PREFIX may be empty");
    else
        *role = *prefix = 0;
    exit(users_print_line(name, role + 1, prefix + 1));
}

static error_t parse_lab(int key, char *arg, struct argp_state *state)
{
    struct gate_options *o = state->input;
    switch (key) {
    case KEY_LAB: o->lab = flag_keep(arg); break;
    case KEY_LAB_DIR: o->lab_dir = flag_keep(arg); break;
    case KEY_LAB_CENTRE: o->lab_centre = flag_keep(arg); break;
    case KEY_LAB_PAGE_BYTES:
        o->lab_page_bytes =
            (uint32_t)flag_number(state, "--lab-page-bytes", arg, PAGE_MIN_BYTES, PAGE_DEFAULT_BYTES);
        break;
    case KEY_LAB_PAGE_CACHE:
        o->lab_page_cache_bytes = (uint32_t)flag_number(state, "--lab-page-cache", arg, 1, INT32_MAX);
        break;
    case KEY_LAB_PAGE_GRACE:
        o->lab_page_grace_ms = (int32_t)flag_number(state, "--lab-page-grace", arg, 0, 600000);
        break;
    default: return locality_parse(key, arg, state);
    }
    return 0;
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct gate_options *o = state->input;
    switch (key) {
    case KEY_REDIS: o->redis = address(state, "--redis", arg); break;
    case KEY_HTTP: o->http = config_address(state, "--http", arg, ADDRESS_TO_LISTEN, &o->http_name); break;
    case KEY_REDIS_CLUSTER: o->redis_cluster = address(state, "--redis-cluster", arg); break;
    case KEY_ANNOUNCE: o->announce.host = announced_host(state, arg); break;
    case KEY_ANNOUNCE_PORT:
        o->announce.redis_port = (uint16_t)flag_number(state, "--announce-port", arg, 1, UINT16_MAX);
        break;
    case KEY_ANNOUNCE_CLUSTER_PORT:
        o->announce.cluster_port =
            (uint16_t)flag_number(state, "--announce-cluster-port", arg, 1, UINT16_MAX);
        break;
    case KEY_ANNOUNCE_SENTINEL_PORT:
        o->announce.sentinel_port =
            (uint16_t)flag_number(state, "--announce-sentinel-port", arg, 1, UINT16_MAX);
        break;
    case KEY_SENTINEL: o->sentinel = address(state, "--sentinel", arg); break;
    case KEY_SENTINEL_NAME: o->sentinel_name = service_name(state, arg); break;
    case 'n': o->nodes = flag_keep(arg); break;
    case KEY_CLUSTER: o->cluster = flag_keep(arg); break;
    case 'r': o->r = (uint8_t)flag_number(state, "--read-quorum", arg, 0, 7); break;
    case 'w': o->w = (uint8_t)flag_number(state, "--write-quorum", arg, 0, 7); break;
    case KEY_STRICT: o->strict = true; break;
    case KEY_ATOMICITY: o->atomicity = atomicity(state, arg); break;
    case KEY_HOST: add_hosts(state, arg, o); break;
    case KEY_CRDT_PREFIX: add_crdt_prefixes(state, arg, o); break;
    case KEY_TRUST: o->trust_network = true; break;
    case KEY_CONNECTIONS:
        o->connections_max = (uint32_t)flag_number(state, "--connections", arg, 1, 1000000);
        break;
    case KEY_SCRIPT_MAX: o->script_max_mib = (uint32_t)flag_number(state, "--script-max", arg, 1, 256); break;
    case KEY_REQUEST: o->request_max_mib = (uint32_t)flag_number(state, "--request-max", arg, 1, 1024); break;
    case KEY_COLLECTION:
        o->collection_max_mib =
            (uint32_t)flag_number(state, "--collection-max", arg, 1, PAGER_COLLECTION_MAX_BYTES >> 20);
        break;
    case KEY_INLINE_COLLECTIONS: o->inline_collections = true; break;
    case KEY_QUIET_WILDCARDS: o->quiet_wildcards = true; break;
    case KEY_MEMORY: o->memory_mib = (uint32_t)flag_number(state, "--memory", arg, 1, 1 << 20); break;
    case KEY_IDLE:
        o->idle_s = (uint32_t)flag_number(state, "--idle", arg, 0, 86400 * 365);
        o->idle_said = true;
        break;
    case KEY_READ_MAX: o->read_max_mib = (uint32_t)flag_number(state, "--read-max", arg, 64, 1024); break;
    case KEY_PATTERN_MAX:
        o->pattern_max_bytes = (uint32_t)flag_number(state, "--pattern-max", arg, 1, GLOB_TAIL_MAX_BYTES);
        break;
    case KEY_LOG_SLOW: o->slow_ms = (uint32_t)flag_number(state, "--log-slow", arg, 0, 600000); break;
    case KEY_TIMEOUT: o->timeout_ms = (uint32_t)flag_number(state, "--timeout", arg, 1, 600000); break;
    case KEY_LOCK_WAIT: o->lock_wait_ms = (uint32_t)flag_number(state, "--lock-wait", arg, 1, 30000); break;
    case KEY_REQUIRE_CRL: flag_require_crl(); break;
    case KEY_KEYS: o->keys = flag_keep(flag_tls_dir(state, arg)); break;
    case KEY_USERS: o->users = flag_keep(arg); break;
    case KEY_NEW_USER: print_user(state, arg); break;
    case KEY_LOG: o->log_level = flag_log_level(state, arg); break;
    case KEY_LOG_FORMAT: flag_log_format(state, arg); break;
    case KEY_PAGE_COLLECTIONS:
    case CONFIG_KEY: break;
    case ARGP_KEY_ARG: argp_error(state, "unexpected argument '%s'", arg); break;
    default: return parse_lab(key, arg, state);
    }
    return 0;
}

static const char DOC[] = "Gateway that serves a Gureum cluster over the Redis protocol and HTTP, including "
                          "Prometheus metrics and a web page.\v"
                          "Examples:\n"
                          "  kvgate --redis 7701 --http 7901               # the cluster of 'gureum up'\n"
                          "  kvgate --redis 6379 --nodes 127.0.0.1:7601,127.0.0.1:7602 --strict\n"
                          "  redis-cli -p 7701 set greeting 'hello, cloud'\n"
                          "  curl localhost:7901/kv/greeting\n\n"
                          "A gateway stores no data, so you can run any number of them, next to the nodes\n"
                          "or next to your applications.\n\n"
                          "SIGHUP reloads the certificates, the revocation list and the users file.\n"
                          "SIGTERM redirects Redis clients, completes the requests in flight, closes each\n"
                          "HTTP connection between two requests, and then stops the gateway. It waits at\n"
                          "most 10 seconds for its clients.\n\n"
                          "Exit status: 0 stopped by a signal, 1 could not start, 2 usage error.";

static const struct argp PARSER = {OPTIONS, parse, NULL, DOC, NULL, NULL, NULL};

[[noreturn]] static void usage(const char *text)
{
    fprintf(stderr, "kvgate: %s\nTry 'kvgate --help'.\n", text);
    exit(2);
}

static const char *below(const char *dir, const char *name)
{
    size_t size = strlen(dir) + strlen(name) + 2;
    char *path = malloc(size);
    if (!path)
        exit(1);
    (void)snprintf(path, size, "%s/%s", dir, name);
    return path;
}

static bool is_loopback(const char *text)
{
    struct sockaddr_storage at;
    return address_parse(text, &at) == KV_OK && address_is_loopback((struct sockaddr *)&at);
}

static void warn_of_item(const char *flag, const char *item, const char *problem)
{
    char text[512];
    (void)snprintf(text, sizeof text, "%s '%.200s' %s", flag, item, problem);
    config_warn(text);
}

/* A key may contain any byte, so the items of a list are taken literally, even if they look like mistakes. */
static void check_lists(const struct gate_options *o)
{
    static const char SPACE[] = "includes the space; write the list without spaces, as in 'a,b'";
    for (uint32_t i = 0; i < o->crdt_prefix_count; i++) {
        struct bytes prefix = o->crdt_prefixes[i];
        uint8_t last = prefix.data[prefix.len - 1];
        if (isspace(prefix.data[0]) || isspace(last))
            warn_of_item("--crdt-prefix", (const char *)prefix.data, SPACE);
        else if (last == '*')
            warn_of_item("--crdt-prefix", (const char *)prefix.data,
                         "is not a pattern; write it without the *");
    }
    for (uint32_t i = 0; i < o->host_count; i++) {
        if (strpbrk(o->hosts[i], " \t\n"))
            warn_of_item("--host", o->hosts[i], SPACE);
        else if (strpbrk(o->hosts[i], ":/*"))
            warn_of_item("--host", o->hosts[i],
                         "has no effect; write the name without a scheme, port or wildcard");
    }
}

void gate_options_parse(int argc, char **argv, struct gate_options *out)
{
    *out = (struct gate_options){.sentinel_name = "gureum",
                                 .pattern_max_bytes = 255,
                                 .slow_ms = 100,
                                 .connections_max = 10000,
                                 .script_max_mib = 16,
                                 .request_max_mib = 64,
                                 .collection_max_mib = PAGER_COLLECTION_MAX_BYTES >> 20,
                                 .lab_page_grace_ms = -1,
                                 .memory_mib = 256,
                                 .log_level = LOG_INFO};
    argp_program_version = GUREUM_VERSION_TEXT("kvgate");
    argp_err_exit_status = 2;
    config_parse("kvgate", argc, argv, &PARSER, out);
    check_lists(out);
    out->locality = locality_settings();
    if (!out->redis &&
        (out->redis_cluster || out->sentinel || out->announce.host || out->announce.redis_port))
        usage("--redis-cluster, --sentinel, --announce and --announce-port require --redis");
    if (out->announce.cluster_port && !out->redis_cluster)
        usage("--announce-cluster-port requires --redis-cluster");
    if (out->announce.sentinel_port && !out->sentinel)
        usage("--announce-sentinel-port requires --sentinel");
    if (!out->redis && !out->http)
        usage("give --redis PORT, --http PORT or both");
    if (!out->trust_network && !out->keys &&
        ((out->redis && !is_loopback(out->redis)) || (out->http && !is_loopback(out->http)) ||
         (out->redis_cluster && !is_loopback(out->redis_cluster)) ||
         (out->sentinel && !is_loopback(out->sentinel))))
        usage("the listen address is not loopback, and connections would be neither authenticated nor "
              "encrypted; use --tls-dir, or --trust-network if you trust every machine that can reach the "
              "address");
    if (out->read_max_mib && out->memory_mib <= 2 * out->read_max_mib)
        usage("--memory must be more than twice --read-max, to hold the values and their reply; raise "
              "--memory");
    if (!out->read_max_mib) /* The default must not rule out a small --memory. */
        out->read_max_mib = 64;
    if (!out->lab != !out->lab_dir)
        usage("--lab and --lab-dir must be used together");
    if (out->lab_centre && !out->lab_dir)
        usage("--lab-centre requires --lab");
    if (out->lab_centre)
        out->lab_centre_dir = below(out->lab_dir, "centre");
    if (!out->nodes)
        out->nodes = getenv("KV_NODES");
    if (!out->nodes || !*out->nodes)
        out->nodes = KV_NODES_DEFAULT;
}
