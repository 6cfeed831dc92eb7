#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dns/server/kvdns.h"
#include "app/address.h"
#include "app/config.h"
#include "app/flag.h"
#include "app/keys.h"
#include "app/locality.h"
#include "app/version.h"
#include "kv_error.h"

enum {
    KEY_CLUSTER = 0x100,
    KEY_KEYS,
    KEY_REQUIRE_CRL,
    KEY_CONNECTIONS,
    KEY_SECONDARY,
    KEY_SIGN,
    KEY_POLICY,
    KEY_METRICS,
    KEY_UPGRADE,
    KEY_LAB,
    KEY_RATE,
    KEY_UDP_MAX,
    KEY_LOG,
    KEY_LOG_FORMAT
};

static const struct argp_option OPTIONS[] = {
    {"listen", 'l', "[HOST:]PORT,...", 0, "Listen on UDP and TCP at these addresses (default HOST: loopback)",
     0},
    {"nodes", 'n', "HOST:PORT,...", 0,
     "Seed nodes of the cluster (default: $KV_NODES, or the five nodes of 'gureum up')", 0},
    {"cluster", KEY_CLUSTER, "NAME", 0, "Refuse nodes that do not belong to the cluster NAME", 0},
    {"tls-dir", KEY_KEYS, "DIR", 0,
     "Connect to the nodes with the TLS certificate in DIR (default: $KV_TLS_DIR)", 0},
    {"keys", 0, NULL, OPTION_ALIAS | OPTION_HIDDEN, NULL, 0},
    {"require-crl", KEY_REQUIRE_CRL, NULL, 0, FLAG_REQUIRE_CRL_HELP, 0},
    LOCALITY_OPTIONS,
    {"secondary", KEY_SECONDARY, "HOST:PORT[/KEY],...", 0,
     "Secondary servers, which receive NOTIFY and may transfer zones (AXFR, IXFR). Without TLS, clients on "
     "loopback may also transfer zones. KEY names the key of --update-keys that signs NOTIFY",
     0},
    {"update-keys", KEY_SIGN, "FILE", 0,
     "Accept dynamic updates signed with a TSIG key in FILE (nsupdate -k FILE). Without this option and "
     "without TLS, clients on loopback may update zones",
     0},
    {"update-policy", KEY_POLICY, "FILE", 0,
     "Limit the TSIG keys to what FILE grants, in lines such as 'acme update example.lab _acme-challenge.* "
     "TXT' "
     "and 'backup transfer *' (default: every key may do everything)",
     0},
    {"metrics", KEY_METRICS, "[HOST:]PORT", 0,
     "Serve Prometheus metrics over HTTP at this address, under /metrics, without authentication", 0},
    {"lab-reach", KEY_LAB, "FILE", 0, "For experiments: connect only to the nodes listed in FILE", 0},
    {"rate", KEY_RATE, "N", 0,
     "Maximum UDP responses per second to each client network, for clients without DNS cookies; 0 means no "
     "limit (default: 200)",
     0},
    {"udp-max", KEY_UDP_MAX, "BYTES", 0,
     "Maximum size of a UDP response, from 1232 to 65507 (default: 1232). Raise it for clients that do not "
     "repeat a truncated query over TCP, such as HAProxy",
     0},
    {"connections", KEY_CONNECTIONS, "N", 0,
     "Maximum number of TCP clients; beyond it, the oldest connection is closed (default: 1000)", 0},
    {"log", KEY_LOG, "debug|info|warn|error", 0, "Minimum level of the log on standard error (default: info)",
     0},
    {"log-format", KEY_LOG_FORMAT, "text|json", 0, FLAG_LOG_FORMAT_HELP, 0},
    {"config", CONFIG_KEY, "FILE", 0,
     "Read options from FILE, as lines of 'name = value' with _ instead of - in the name. The command line "
     "takes precedence",
     0},
    {"upgrade-zones", KEY_UPGRADE, NULL, OPTION_HIDDEN, NULL, 0}, /* It has no effect. */
    {0},
};

static void add_secondary(struct argp_state *state, char *text, struct dns_options *o)
{
    const char *address = strsep(&text, "/");
    struct notify_key *key = &o->notify_keys[o->secondary_count];
    char *numeric = config_address(state, "--secondary", address, ADDRESS_TO_CONNECT, NULL);
    (void)address_parse(numeric, &o->secondaries[o->secondary_count++]);
    free(numeric);
    key->name_len = text && *text ? dns_policy_name(bytes_str(text), key->name) : 0;
    if (text && !key->name_len)
        argp_error(state, "--secondary '%s/%s': expected the name of a TSIG key after the slash", address,
                   text);
}

static void add_secondaries(struct argp_state *state, const char *arg, struct dns_options *o)
{
    char *copy = flag_keep(arg), *rest = copy;
    o->secondary_count = 0;
    for (char *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->secondary_count == DNS_SECONDARY_MAX)
            argp_error(state, "--secondary accepts at most %u addresses", DNS_SECONDARY_MAX);
        else
            add_secondary(state, one, o);
    }
    free(copy);
}

static void add_addresses(struct argp_state *state, const char *arg, struct dns_options *o)
{
    char *copy = flag_keep(arg), *rest = copy;
    o->listen_count = 0;
    for (char *one; (one = strsep(&rest, ",")) != NULL;) {
        if (o->listen_count == DNS_LISTEN_MAX)
            argp_error(state, "--listen accepts at most %u addresses", DNS_LISTEN_MAX);
        else
            o->listen[o->listen_count++] = config_address(state, "--listen", one, ADDRESS_TO_LISTEN, NULL);
    }
    free(copy);
}

static error_t parse(int key, char *arg, struct argp_state *state)
{
    struct dns_options *o = state->input;
    switch (key) {
    case 'l': add_addresses(state, arg, o); break;
    case 'n': o->nodes = flag_keep(arg); break;
    case KEY_CLUSTER: o->cluster = flag_keep(arg); break;
    case KEY_REQUIRE_CRL: flag_require_crl(); break;
    case KEY_KEYS:
        keys_set(flag_tls_dir(state, arg));
        o->secure = true;
        break;
    case KEY_CONNECTIONS:
        o->connections_max = (uint32_t)flag_number(state, "--connections", arg, 1, 1000000);
        break;
    case KEY_SECONDARY: add_secondaries(state, arg, o); break;
    case KEY_SIGN: o->update_keys = flag_keep(arg); break;
    case KEY_POLICY: o->update_policy = flag_keep(arg); break;
    case KEY_METRICS: o->metrics = config_address(state, "--metrics", arg, ADDRESS_TO_LISTEN, NULL); break;
    case KEY_LAB: o->lab_reach = flag_keep(arg); break;
    case KEY_RATE: o->rate = (uint32_t)flag_number(state, "--rate", arg, 0, 1000000); break;
    case KEY_UDP_MAX:
        o->udp_max_bytes = (uint16_t)flag_number(state, "--udp-max", arg, DNS_UDP_MOST, DNS_UDP_MAX);
        break;
    case KEY_LOG: o->log_level = flag_log_level(state, arg); break;
    case KEY_LOG_FORMAT: flag_log_format(state, arg); break;
    case KEY_UPGRADE:
    case CONFIG_KEY: break;
    case ARGP_KEY_ARG: argp_error(state, "unexpected argument '%s'", arg); break;
    default: return locality_parse(key, arg, state);
    }
    return 0;
}

static const char DOC[] = "Authoritative DNS server for the zones stored in a Gureum cluster.\v"
                          "Examples:\n"
                          "  kvcli dns zone add example.lab\n"
                          "  kvcli dns add www.example.lab A 10.0.0.7\n"
                          "  kvdns --listen 5300\n"
                          "  dig @127.0.0.1 -p 5300 www.example.lab\n"
                          "  kvdns --listen 192.0.2.1:53,[2001:db8::1]:53 --nodes 10.0.0.1:7601\n\n"
                          "The server keeps all zones in memory and sees changes within a second. If no\n"
                          "node is reachable, it serves each zone until the expire time of the zone's SOA\n"
                          "record has passed, and then returns SERVFAIL.\n\n"
                          "SIGTERM stops the server. SIGHUP reloads the TLS certificates, the TSIG keys\n"
                          "and their policy.\n\n"
                          "Exit status: 0 stopped by a signal, 1 could not start, 2 usage error.";

static const struct argp PARSER = {OPTIONS, parse, NULL, DOC, NULL, NULL, NULL};

[[noreturn]] static void refuse(const char *text)
{
    fprintf(stderr, "kvdns: %s\nTry 'kvdns --help'.\n", text);
    exit(2);
}

static void check_notify_keys(const struct dns_options *o, const struct tsig_keys *keys)
{
    for (uint32_t i = 0; i < o->secondary_count; i++) {
        struct bytes key = bytes_of(o->notify_keys[i].name, o->notify_keys[i].name_len);
        char name[DNS_NAME_TEXT_MAX], why[DNS_NAME_TEXT_MAX + 80];
        if (!key.len || tsig_keys_find(keys, key))
            continue;
        dns_name_print(key, name);
        snprintf(why, sizeof why, "--secondary names the TSIG key '%s'; add it to the file of --update-keys",
                 name);
        refuse(why);
    }
}

void dns_options_parse(int argc, char **argv, struct dns_options *out, struct dns_access *access)
{
    char why[LOG_LINE_MAX_BYTES];
    *out = (struct dns_options){
        .connections_max = 1000, .udp_max_bytes = DNS_UDP_MOST, .rate = 200, .log_level = LOG_INFO};
    argp_program_version = GUREUM_VERSION_TEXT("kvdns");
    argp_err_exit_status = 2;
    config_parse("kvdns", argc, argv, &PARSER, out);
    if (out->update_policy && !out->update_keys)
        refuse("--update-policy limits TSIG keys, so it needs --update-keys FILE");
    if (access_load(access, out, why, sizeof why) != KV_OK)
        refuse(why);
    check_notify_keys(out, &access->keys);
    if (out->listen_count == 0)
        refuse("--listen [HOST:]PORT is required; the standard DNS port is 53");
    out->secure |= keys_dir() != NULL;
    if (!out->nodes)
        out->nodes = getenv("KV_NODES");
    if (!out->nodes || !*out->nodes)
        out->nodes = KV_NODES_DEFAULT;
}
