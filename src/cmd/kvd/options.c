#include "cmd/kvd/options.h"

#include <argp.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/shared/config.h"
#include "cmd/shared/flag.h"
#include "cmd/shared/version.h"
#include "kv_error.h"

enum {
    KEY_TRUST = 0x100,
    KEY_KEYS,
    KEY_OPEN,
    KEY_LAB,
    KEY_SKEW,
    KEY_VALUE_MAX,
    KEY_CACHE,
    KEY_TABLE,
    KEY_LOG,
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
};

static const struct argp_option OPTIONS[] = {
    {"name", 'n', "NAME", 0, "This node's name", 0},
    {"data", 'd', "DIR", 0, "Its data directory; made when there is none", 0},
    {"listen", 'l', "HOST:PORT", 0,
     "Where clients and members reach it (TCP and UDP); 0.0.0.0: on all addresses of the machine", 0},
    {"advertise", KEY_ADVERTISE, "HOST:PORT", 0,
     "Where others reach it, if that is not --listen: behind a mapping of ports, or on all addresses (then "
     "without this: as --initial names it, or the address on the way to the others)",
     0},
    {"initial", 'i', "NAME=HOST:PORT,...", 0,
     "All founders of a new cluster, itself included: the same list on each. Later: where members may be "
     "found",
     0},
    {"join", 'j', "HOST:PORT,...", 0,
     "Join a cluster that is there: some of its nodes. A member looks for the others there, too, and "
     "--initial may stay",
     0},
    {"cluster", KEY_CLUSTER, "NAME", 0, "The cluster's name (gureum)", 0},
    {"replicas", KEY_REPLICAS, "N", 0, "Copies of each key; fixed by the founders (3)", 0},
    {"topology", KEY_TOPOLOGY, "ring|central|directory", 0,
     "The same on all nodes. All are equal (ring, the default); or one, the hub, keeps the list of members "
     "and coordinates all requests (central), or keeps the list only (directory)",
     0},
    {"hub", KEY_HUB, "NAME", 0, "The hub, where the topology has one (the first founder by name)", 0},
    {"zone", 'z', "ZONE", 0, "Copies of a key go to different zones while there are enough", 0},
    {"weight", 'w', "1..16", 0, "Its share of the keys, relative to the others (1)", 0},
    {"sync", 's', "always|interval|none", 0,
     "When an acknowledged write is on disk: before the answer, within 0.1 s, some time (always)", 0},
    {"transfer-rate", KEY_RATE, "MIB", 0,
     "While the ring changes: take over and give at most so many MiB a second (32)", 0},
    {"repair-interval", KEY_REPAIR, "SECONDS", 0,
     "Compare all rows with the other homes once in this time; 0: only when asked (600)", 0},
    {"scrub-interval", KEY_SCRUB, "SECONDS", 0,
     "Read all rows from the disk once in this time, to find damage; it is part of comparing, and so never "
     "more frequent (86400)",
     0},
    {"copies-after", KEY_COPIES, "SECONDS", 0,
     "Others make copies of what a member has when it is away for so long; 0: never (30; with --lab 5)", 0},
    {"replace-after", KEY_REPLACE, "SECONDS", 0,
     "Others take the place of a member that is away for so long, where that loses nothing; it is one again "
     "when it is back; 0: never (600; with --lab 0)",
     0},
    {"return-within", KEY_RETURN, "SECONDS", 0,
     "... with what it has, if so soon, else empty; no deleted key is purged before (259200: 3 days)", 0},
    {"purge-interval", KEY_PURGE, "SECONDS", 0,
     "Look for deleted and expired rows that may be forgotten once in this time (60)", 0},
    {"value-max", KEY_VALUE_MAX, "MIB", 0, "Largest value, 1 to 64 MiB (8)", 0},
    {"memory", KEY_CACHE, "MIB", 0,
     "To keep rows from the disk in (what the machine has to spare, half of it is left to others)", 0},
    {"block-cache", KEY_CACHE, NULL, OPTION_ALIAS, NULL, 0},
    {"table-size", KEY_TABLE, "KIB", 0,
     "Size of the files that rows are kept in (65536); with small ones a few rows fill as many as a large "
     "store has",
     0},
    {"scheduling", KEY_SCHEDULING, "batch|normal", 0,
     "batch: do not preempt other processes, and find more messages at a turn; normal: answer at once, also "
     "on a "
     "machine that is busy with other things (batch)",
     0},
    {"keys", KEY_KEYS, "DIR", 0,
     "Talk only to those who have a key, and so that no other can listen: authority.pem, cert.pem, key.pem "
     "('gureum keys' "
     "makes them)",
     0},
    {"accept-open", KEY_OPEN, NULL, 0,
     "With --keys, while a cluster gets them node by node: those without are still let in", 0},
    {"trust-network", KEY_TRUST, NULL, 0,
     "Without --keys: listen on an address that is not loopback, though nothing is authenticated or "
     "encrypted",
     0},
    {"lab", KEY_LAB, NULL, 0, "Take fault orders (kvcli fault); for lessons and tests", 0},
    {"slow-motion", KEY_SLOW_MOTION, "TIMES", 0,
     "With --lab: failures are noticed, and denied, so many times as slowly; the same on all nodes (1)", 0},
    {"clock-skew", KEY_SKEW, "MS", 0, "With --lab: run with a wall clock that is off", 0},
    {"log", KEY_LOG, "debug|info|warn|error", 0, "Least level of the lines on standard error (info)", 0},
    {"config", CONFIG_KEY, "FILE", 0,
     "Read settings from FILE: the long names above with _ for -, as name = value", 0},
    {0},
};

#define SLOW_MOTION_MAX 100

static void copy_name(struct argp_state *state, const char *what, const char *arg,
                      char out[NAME_MAX_BYTES + 1])
{
    if (!name_ok(arg))
        argp_error(state, "%s '%s': 1 to %u letters, digits, '.', '_' or '-'", what, arg, NAME_MAX_BYTES);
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
            argp_error(state, "--initial: at most %u founders", MEMBERS_MAX);
        struct node_founder *f = &o->founders[o->founder_count++];
        if (equals)
            *equals = 0;
        if (!equals || !name_ok(part) || addr_parse(equals + 1, &f->addr) != KV_OK)
            argp_error(state, "--initial: '%s' is no NAME=HOST:PORT", part);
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
            argp_error(state, "--join: '%s' is no HOST:PORT", part);
    }
    free(copy);
    if (o->join_count == 0)
        argp_error(state, "--join: the list is empty");
}

static void parse_topology(struct argp_state *state, const char *arg, struct kvd_options *o)
{
    if (topology_parse(arg, &o->topology) != KV_OK)
        argp_error(state, "--topology '%s': ring, central or directory", arg);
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
    argp_error(state, "--sync '%s': always, interval or none", arg);
}

static void parse_scheduling(struct argp_state *state, const char *arg, bool *out)
{
    *out = strcmp(arg, "batch") == 0;
    if (!*out && strcmp(arg, "normal") != 0)
        argp_error(state, "--scheduling '%s': batch or normal", arg);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct kvd_options *o = state->input;
    switch (key) {
    case 'n': copy_name(state, "--name", arg, o->name); break;
    case 'd': snprintf(o->data, sizeof o->data, "%s", arg); break;
    case 'l':
        if (addr_parse(arg, &o->listen) != KV_OK)
            argp_error(state, "--listen '%s' is no HOST:PORT", arg);
        break;
    case KEY_ADVERTISE:
        if (addr_parse(arg, &o->advertise) != KV_OK || addr_is_any(&o->advertise))
            argp_error(state, "--advertise '%s' is no HOST:PORT that others can call", arg);
        break;
    case 'i': parse_founders(state, arg, o); break;
    case 'j': parse_join(state, arg, o); break;
    case KEY_CLUSTER: copy_name(state, "--cluster", arg, o->cluster); break;
    case KEY_REPLICAS: o->replicas = (uint32_t)flag_number(state, "--replicas", arg, 1, REPLICAS_MAX); break;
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
    case KEY_REPLACE: o->aside_after_us = seconds_or_never(state, "--replace-after", arg); break;
    case KEY_RETURN:
        o->return_within_us = (uint64_t)flag_number(state, "--return-within", arg, 1, 86400L * 365) * 1000000;
        break;
    case KEY_PURGE:
        o->purge_interval_us =
            (uint64_t)flag_number(state, "--purge-interval", arg, 1, 86400L * 365) * 1000000;
        break;
    case KEY_CACHE: o->memory_mib = (uint32_t)flag_number(state, "--memory", arg, 1, 1 << 20); break;
    case KEY_TABLE: o->table_kib = (uint32_t)flag_number(state, "--table-size", arg, 4, 1 << 20); break;
    case KEY_SCHEDULING: parse_scheduling(state, arg, &o->batch_scheduling); break;
    case KEY_TRUST: o->trust_network = true; break;
    case KEY_KEYS: snprintf(o->keys, sizeof o->keys, "%s", arg); break;
    case KEY_OPEN: o->accept_open = true; break;
    case KEY_LAB: o->lab = true; break;
    case KEY_SLOW_MOTION:
        o->slow_motion = (uint32_t)flag_number(state, "--slow-motion", arg, 1, SLOW_MOTION_MAX);
        break;
    case KEY_SKEW:
        o->clock_skew_ms = flag_number(state, "--clock-skew", arg, -1000L * 86400 * 365, 1000L * 86400 * 365);
        break;
    case KEY_LOG: o->log_level = flag_log_level(state, arg); break;
    case CONFIG_KEY: break; /* read before */
    case ARGP_KEY_ARG: argp_error(state, "'%s' is not understood", arg); break;
    default: return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static const char DOC[] =
    /* In front of \v: what stands above the options. */
    "A node of a Gureum cluster: a key-value store of equal peers.\v"
    "Examples:\n"
    "  kvd --name n1 --data n1.data --listen 127.0.0.1:7601 \\\n"
    "      --initial n1=127.0.0.1:7601,n2=127.0.0.1:7602,n3=127.0.0.1:7603\n"
    "  kvd --name n4 --data n4.data --listen 127.0.0.1:7604 \\\n"
    "      --join 127.0.0.1:7601,127.0.0.1:7602\n"
    "  kvd --name n1 ... --topology central --hub n1        # on every node\n"
    "  kvd --config /etc/gureum/n1.conf\n\n"
    "A restarted node needs --name, --data and --listen only: the rest is in its\n"
    "data. It may listen elsewhere than before. Where all nodes do so at once, tell\n"
    "each where one of them is now, with --join. One whose data is lost joins anew\n"
    "under its name, with --join, and takes its place over from the others; a hub\n"
    "cannot.\n"
    "SIGTERM: stops taking requests, finishes those in flight, syncs, leaves: 0.\n"
    "Exit 1: could not start or go on, with the reason in the log; 2: wrong usage;\n"
    "70: the disk failed.";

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
        usage("--name, --data and --listen are needed");
    if (o->hub[0] && o->topology_given && o->topology == TOPOLOGY_RING)
        usage("--hub: a ring has none");
    if (!addr_is_loopback(&o->listen) && !o->trust_network && (!o->keys[0] || o->accept_open)) {
        snprintf(text, sizeof text,
                 "--listen %s is not loopback: without --keys, connections are neither authenticated nor "
                 "encrypted; "
                 "--trust-network says that you trust every machine that can reach it",
                 o->listen.host);
        usage(text);
    }
    if (o->accept_open && !o->keys[0])
        usage("--accept-open goes with --keys");
    if (o->clock_skew_ms && !o->lab)
        usage("--clock-skew is for --lab only");
    if (o->slow_motion > 1 && !o->lab)
        usage("--slow-motion is for --lab only");
}

void kvd_options_parse(int argc, char **argv, struct kvd_options *out)
{
    memset(out, 0, sizeof *out);
    snprintf(out->cluster, sizeof out->cluster, "gureum");
    out->replicas = REPLICAS_DEFAULT;
    out->weight = 1;
    out->value_max_bytes = VALUE_MAX_BYTES;
    out->batch_scheduling = true;
    out->slow_motion = 1;
    out->log_level = LOG_INFO;
    argp_program_version = GUREUM_VERSION_TEXT("kvd");
    argp_err_exit_status = 2;
    config_parse("kvd", argc, argv, &PARSER, out);
    check(out);
}
