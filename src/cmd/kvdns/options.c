#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cmd/kvdns/kvdns.h"
#include "cmd/shared/address.h"
#include "cmd/shared/config.h"
#include "cmd/shared/flag.h"
#include "cmd/shared/keys.h"
#include "cmd/shared/version.h"
#include "kv_error.h"

enum { KEY_CLUSTER = 0x100, KEY_KEYS, KEY_CONNECTIONS, KEY_SECONDARY, KEY_SIGN, KEY_LAB, KEY_RATE, KEY_LOG };

static const struct argp_option OPTIONS[] = {
    {"listen", 'l', "[HOST:]PORT,...", 0, "Where it answers, over UDP and TCP; without HOST: on loopback", 0},
    {"nodes", 'n', "HOST:PORT,...", 0,
     "Some nodes of the cluster ($KV_NODES, or the first five of gureum up)", 0},
    {"cluster", KEY_CLUSTER, "NAME", 0, "Its name: nodes of others are refused", 0},
    {"tls-dir", KEY_KEYS, "DIR", 0,
     "Connect to the nodes with the TLS certificate in DIR (default: $KV_TLS_DIR)", 0},
    {"keys", 0, NULL, OPTION_ALIAS, NULL, 0},
    {"secondary", KEY_SECONDARY, "HOST:PORT,...", 0,
     "Other servers that are told of changes and may read whole zones (AXFR), as all on this machine may "
     "unless the cluster asks for keys",
     0},
    {"update-keys", KEY_SIGN, "FILE", 0,
     "Who signs with one of its secrets may change zones (nsupdate -k FILE); without it: all on this "
     "machine, unless the cluster asks for keys",
     0},
    {"lab-reach", KEY_LAB, "FILE", 0, "For experiments: it names the nodes that this server reaches (all)",
     0},
    {"rate", KEY_RATE, "N", 0,
     "Answers a second over UDP to a network of clients without cookies; 0: any number (200)", 0},
    {"connections", KEY_CONNECTIONS, "N", 0, "TCP clients at a time; of more the oldest is closed (1000)", 0},
    {"log", KEY_LOG, "debug|info|warn|error", 0, "Least level of the lines on standard error (info)", 0},
    {"config", CONFIG_KEY, "FILE", 0,
     "Read settings from FILE: the long names above with _ for -, as name = value", 0},
    {0},
};

static void add_secondaries(struct argp_state *state, const char *arg, struct dns_options *o)
{
    char *rest = flag_keep(arg);
    o->secondary_count = 0;
    for (char *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->secondary_count == DNS_SECONDARY_MAX)
            argp_error(state, "--secondary: %u addresses at most", DNS_SECONDARY_MAX);
        else if (address_parse(one, &o->secondaries[o->secondary_count++]) != KV_OK)
            argp_error(state, "--secondary '%s' is not HOST:PORT, where HOST is an address", one);
    }
}

static void add_addresses(struct argp_state *state, const char *arg, struct dns_options *o)
{
    struct sockaddr_storage at;
    char *rest = flag_keep(arg);
    o->listen_count = 0;
    for (char *one; (one = strsep(&rest, ",")) != NULL;) {
        if (address_parse(one, &at) != KV_OK)
            argp_error(state, "--listen '%s' is neither PORT nor HOST:PORT, where HOST is an address", one);
        if (o->listen_count == DNS_LISTEN_MAX)
            argp_error(state, "--listen: %u addresses at most", DNS_LISTEN_MAX);
        else
            o->listen[o->listen_count++] = one;
    }
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct dns_options *o = state->input;
    char why[400];
    switch (key) {
    case 'l': add_addresses(state, arg, o); break;
    case 'n': o->nodes = flag_keep(arg); break;
    case KEY_CLUSTER: o->cluster = flag_keep(arg); break;
    case KEY_KEYS:
        keys_set(arg);
        o->secure = true;
        break;
    case KEY_CONNECTIONS:
        o->connections_max = (uint32_t)flag_number(state, "--connections", arg, 1, 1000000);
        break;
    case KEY_SECONDARY: add_secondaries(state, arg, o); break;
    case KEY_SIGN:
        if (tsig_keys_read(arg, &o->keys, why, sizeof why) != KV_OK)
            argp_error(state, "--update-keys: %s", why);
        break;
    case KEY_LAB: o->lab_reach = flag_keep(arg); break;
    case KEY_RATE: o->rate = (uint32_t)flag_number(state, "--rate", arg, 0, 1000000); break;
    case KEY_LOG: o->log_level = flag_log_level(state, arg); break;
    case CONFIG_KEY: break;
    case ARGP_KEY_ARG: argp_error(state, "'%s' is not understood", arg); break;
    default: return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

static const char DOC[] = "Answers DNS questions for the zones that a Gureum cluster keeps.\v"
                          "Examples:\n"
                          "  kvcli dns zone add example.lab\n"
                          "  kvcli dns add www.example.lab A 10.0.0.7\n"
                          "  kvdns --listen 5300\n"
                          "  dig @127.0.0.1 -p 5300 www.example.lab\n"
                          "  kvdns --listen 192.0.2.1:53,[2001:db8::1]:53 --nodes 10.0.0.1:7601\n\n"
                          "All zones are in its memory, and a change is there within a second. While no\n"
                          "node can be reached it goes on for as long as the zone's SOA record says\n"
                          "(expire), then answers SERVFAIL.\n"
                          "SIGTERM: 0. Exit 1: could not start; 2: wrong usage.";

static const struct argp PARSER = {OPTIONS, parse, NULL, DOC, NULL, NULL, NULL};

void dns_options_parse(int argc, char **argv, struct dns_options *out)
{
    *out = (struct dns_options){.connections_max = 1000, .rate = 200, .log_level = LOG_INFO};
    argp_program_version = GUREUM_VERSION_TEXT("kvdns");
    argp_err_exit_status = 2;
    config_parse("kvdns", argc, argv, &PARSER, out);
    if (out->listen_count == 0) {
        fputs("kvdns: --listen [HOST:]PORT is needed; that of DNS is 53\nTry 'kvdns --help'.\n", stderr);
        exit(2);
    }
    out->secure |= keys_dir() != NULL;
    if (!out->nodes)
        out->nodes = getenv("KV_NODES");
    if (!out->nodes || !*out->nodes)
        out->nodes = KV_NODES_DEFAULT;
}
