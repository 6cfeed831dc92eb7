/* kvcerts: the certificate authority of a cluster. Reads the command line, and runs the command. */
#include "cmd/kvcerts/kvcerts.h"

#include <argp.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "app/flag.h"
#include "app/output.h"
#include "app/repeats.h"
#include "app/version.h"
#include "model/access/list.h"
#include "model/addr.h"

enum {
    KEY_ROLE = 256,
    KEY_PREFIX,
    KEY_DAYS,
    KEY_SERIAL,
    KEY_REMOVE,
    KEY_FORCE,
    KEY_OUT,
    KEY_DIR,
    KEY_NODES,
    KEY_PORTS,
    KEY_CLUSTER,
    KEY_CRL,
    KEY_OFFLINE,
    KEY_REBUILD,
    KEY_LOCAL,
    KEY_ADMIN,
    KEY_TIMEOUT,
};

/* The hidden options, like the commands that the help omits, are for `gureum host`, `invite` and `join`. */
static const struct argp_option OPTIONS[] = {
    {"role", KEY_ROLE, "ROLE", 0, "read; write (read and write); or admin (also manage the cluster)", 0},
    {"prefix", KEY_PREFIX, "PREFIX", 0, "Allow access only to keys that begin with PREFIX", 0},
    {"days", KEY_DAYS, "N", 0,
     "Days for which a certificate is valid (default: as long as the CA). The CA of init lasts ten times N "
     "(default: ten years)",
     0},
    {"serial", KEY_SERIAL, "HEX", 0, "With revoke: revoke only the certificate with this serial number", 0},
    {"remove", KEY_REMOVE, NULL, 0, "With user: remove the user", 0},
    {"force", KEY_FORCE, NULL, 0, "With revoke: revoke a machine even if the CA has no record of it", 0},
    {"out", KEY_OUT, "FILE", 0, "With grant: the file to write (default: NAME.client)", 0},
    {"dir", KEY_DIR, "DIR", 0,
     "Directory of the CA (default: keys; 'gureum certs' also finds the CA of this machine's cluster)", 0},
    {"nodes", KEY_NODES, "HOST:PORT,...", 0,
     "Connect the CA to the cluster with these members, which then spread every change. The CA remembers "
     "them",
     0},
    {"ports", KEY_PORTS, "N,R,H", 0,
     "Ports of the nodes, of Redis and of HTTP, for client files (default: 7600,6379,8080). The CA remembers "
     "them",
     0},
    {"cluster", KEY_CLUSTER, "NAME", OPTION_HIDDEN, "The cluster's name", 0},
    {"crl", KEY_CRL, "FILE", OPTION_HIDDEN, "This machine's revocation list, which is read and kept current",
     0},
    {"offline", KEY_OFFLINE, NULL, OPTION_HIDDEN,
     "Contact no member, and replace the recorded name and addresses", 0},
    {"rebuild", KEY_REBUILD, NULL, OPTION_HIDDEN,
     "With revoke: revoke every machine and every unrecorded certificate", 0},
    {"local", KEY_LOCAL, NULL, OPTION_HIDDEN, "With enrol: use the CA in --dir", 0},
    {"admin", KEY_ADMIN, NULL, OPTION_HIDDEN, "With enrol: also get a client file for the operator", 0},
    {"timeout", KEY_TIMEOUT, "S", OPTION_HIDDEN, "With enrol: seconds to wait for the CA", 0},
    {0},
};

static const char DOC[] =
    "Manages who may use a Gureum cluster: its certificates, its gateway users and their revocation.\n"
    "\n"
    "Commands:\n"
    "  grant NAME --role ROLE [--prefix PREFIX]\n"
    "                write the client file NAME.client, with the cluster's\n"
    "                addresses and one identity for kvcli, libkv, Python and Redis\n"
    "  revoke NAME...\n"
    "                take the access of a client file, a machine, a certificate or\n"
    "                a user away, and write the revocation list DIR/crl.pem.\n"
    "                NAME.invite withdraws only the invitation of a machine\n"
    "  user NAME --role ROLE [--prefix PREFIX]\n"
    "                add a gateway user, or change the user's password, which is\n"
    "                read from standard input\n"
    "  user NAME --remove\n"
    "                remove a gateway user\n"
    "  list          list who has access, and until when\n"
    "  sync          merge the CA's records with the cluster's, and report which\n"
    "                machines have the result\n"
    "  init          create a certificate authority (CA). Keep its private key,\n"
    "                DIR/authority.key, off the nodes\n"
    "  node NAME [HOST...]\n"
    "                issue a certificate for node NAME\n"
    "  client NAME --role ROLE [--prefix PREFIX] [HOST...]\n"
    "                issue a certificate for a program or a gateway\n"
    "  crl           write DIR/crl.pem, even if no certificate is revoked, for\n"
    "                servers that have --require-crl\n"
    "\n"
    "Options:"
    "\v"
    "The CA of 'gureum host' is connected to its cluster, and --nodes connects any\n"
    "other. A change then reaches the nodes and gateways within seconds. Otherwise,\n"
    "copy DIR/users to the gateways, and DIR/crl.pem to every machine.\n"
    "\n"
    "node and client write a directory DIR/NAME for --tls-dir, with authority.pem,\n"
    "cert.pem and key.pem. For a gateway, give as HOST each name or IP address by\n"
    "which clients reach it; a renewal without HOST keeps them. Certificates from\n"
    "another CA also work if their common name is NAME and they have the URI\n"
    "gureum:member or gureum:client:ROLE:PREFIX as a subject alternative name.\n"
    "\n"
    "Examples:\n"
    "  gureum certs grant shop --role write --prefix shop/\n"
    "  KV_CLIENT_FILE=shop.client kvcli put shop/42 paid\n"
    "  gureum certs revoke shop\n"
    "  gureum certs init --dir certs\n"
    "  gureum certs node n1 --dir certs\n"
    "  gureum certs client web --role write kv.example.org --dir certs\n"
    "\n"
    "Exit status: 0 success, 1 failure or a change that a running machine lacks,\n"
    "2 usage error.";

static const char *not_empty(const char *option, const char *arg, const char *advice)
{
    if (!*arg)
        wrong("%s must not be empty; is a variable unset?%s", option, advice);
    return arg;
}

static const char *valid_serial(const char *arg)
{
    if (!*arg || strlen(arg) > SERIAL_MAX_DIGITS || arg[strspn(arg, "0123456789ABCDEFabcdef")])
        wrong("--serial '%s': expected 1 to %u hexadecimal digits", arg, SERIAL_MAX_DIGITS);
    return arg;
}

static const char *valid_ports(const char *arg)
{
    uint32_t count = 0;
    for (char *rest = text("%s", arg), *port; (port = strsep(&rest, ","));)
        count += flag_is_number(port, 1, UINT16_MAX) ? 1 : 4;
    if (count != 3)
        wrong("--ports '%s': expected three ports, such as 7600,6379,8080", arg);
    return arg;
}

static error_t parse_option(int key, char *arg, struct argp_state *state)
{
    struct options *o = state->input;
    switch (key) {
    case KEY_ROLE: o->role = arg; break;
    case KEY_PREFIX:
        o->prefix = not_empty("--prefix", arg, " To allow all keys, leave the option out");
        break;
    case KEY_DAYS: o->days = (uint32_t)flag_number(state, "--days", arg, 1, 99999); break;
    case KEY_SERIAL: o->serial = valid_serial(arg); break;
    case KEY_REMOVE: o->remove = true; break;
    case KEY_FORCE: o->force = true; break;
    case KEY_OUT: o->out = not_empty("--out", arg, ""); break;
    case KEY_DIR: o->dir = not_empty("--dir", arg, ""); break;
    case KEY_NODES: o->nodes = not_empty("--nodes", arg, ""); break;
    case KEY_PORTS: o->ports = valid_ports(arg); break;
    case KEY_CLUSTER:
        o->cluster = name_ok(arg) ? arg : (wrong("--cluster '%s' is not a name", arg), NULL);
        break;
    case KEY_CRL: o->crl = arg; break;
    case KEY_OFFLINE: o->offline = true; break;
    case KEY_REBUILD: o->rebuild = true; break;
    case KEY_LOCAL: o->local = true; break;
    case KEY_ADMIN: o->admin = true; break;
    case KEY_TIMEOUT: o->timeout_s = (uint32_t)flag_number(state, "--timeout", arg, 1, INT_MAX); break;
    case ARGP_KEY_ARGS:
        o->words = state->argv + state->next;
        o->word_count = state->argc - state->next;
        break;
    case ARGP_KEY_NO_ARGS:
        argp_state_help(state, stderr, ARGP_HELP_STD_HELP & ~(unsigned)ARGP_HELP_EXIT_OK);
        exit(2);
    default: return ARGP_ERR_UNKNOWN;
    }
    return 0;
}

struct command {
    const char *name;
    int (*run)(const struct options *o);
    int least, most;      /* Arguments. */
    const char *synopsis; /* For a missing argument. */
};

static const struct command COMMANDS[] = {
    {"init", cmd_init, 0, 0, NULL},
    {"node", cmd_node, 1, INT_MAX, "NAME [HOST...]"},
    {"client", cmd_client, 1, INT_MAX, "NAME --role read|write|admin"},
    {"grant", cmd_grant, 1, 1, "NAME --role read|write|admin"},
    {"user", cmd_user, 1, 1, "NAME --role read|write|admin"},
    {"revoke", cmd_revoke, 0, INT_MAX, NULL},
    {"crl", cmd_crl, 0, 0, NULL},
    {"list", cmd_list, 0, 0, NULL},
    {"sync", cmd_sync, 0, 0, NULL},
    {"invite", cmd_invite, 1, INT_MAX, "NAME [HOST...] --out DIR"},
    {"serve", cmd_serve, 0, 0, NULL},
    {"pack", cmd_pack, 1, INT_MAX, "INVITATION_DIR SETTING..."},
    {"unpack", cmd_unpack, 1, 1, "FILE --out DIR"},
    {"enrol", cmd_enrol, 1, 2, "INVITATION_DIR [CERTIFICATE_IN_USE] --out DIR"},
};

static void check_usage(const struct command *c, const struct options *o)
{
    if (o->word_count < c->least)
        wrong("%s needs a name: %s %s", c->name, c->name, c->synopsis);
    if (o->word_count > c->most)
        wrong(c->most ? "%s takes one name, but also got '%s'" : "%s takes no arguments, but got '%s'",
              c->name, o->words[c->most]);
    if (o->remove && c->run != cmd_user)
        wrong("--remove applies only to user; to withdraw a certificate, use: %s revoke NAME", me());
    if ((o->serial || o->force) && c->run != cmd_revoke)
        wrong("%s applies only to revoke", o->serial ? "--serial" : "--force");
    if (o->out && !words_have("grant invite unpack enrol", c->name))
        wrong("--out applies only to grant");
    if ((*o->role || *o->prefix) && words_have("init node crl list sync", c->name))
        warn("--role and --prefix are ignored; they apply only to grant, client and user");
    if (o->days && c->run == cmd_user)
        warn("--days is ignored, because a password does not expire");
}

/* `gureum certs` puts its own values of the other options before those of the user. */
static bool repeat_matters(const struct argp_option *option)
{
    return option->key <= KEY_SERIAL;
}

int main(int argc, char **argv)
{
    static const struct argp PARSER = {
        OPTIONS, parse_option, "init|node|client|grant|user|revoke|crl|list|sync [NAME]", DOC, NULL,
        NULL,    NULL};
    struct options o = {.dir = "keys", .role = "", .prefix = "", .timeout_s = 30};
    output_guard("kvcerts", 1);
    argp_program_version = GUREUM_VERSION_TEXT("kvcerts");
    argp_err_exit_status = 2;
    argv[0] = program_invocation_short_name = text("%s", me());
    argp_parse(&PARSER, argc, argv, 0, NULL, &o);
    const char *name = *o.words++;
    o.word_count--;
    repeats_check_line(OPTIONS, repeat_matters, argc, argv);
    for (const struct command *c = COMMANDS; c < COMMANDS + sizeof COMMANDS / sizeof *COMMANDS; c++) {
        if (strcmp(c->name, name) != 0)
            continue;
        check_usage(c, &o);
        return c->run(&o);
    }
    wrong("unknown command '%s'", name);
}
