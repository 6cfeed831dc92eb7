#include "cmd/kvcerts/client_file.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/random.h>
#include <unistd.h>

#include "cmd/kvcerts/register.h"
#include "net/tls/settings.h"
#include "net/tls/user_line.h"

#define ADDRESSES_MAX 16u /* One that answers is enough. */

enum port { PORT_NODE, PORT_REDIS, PORT_HTTP };

const char *client_file_text(const struct client_file *f)
{
    struct certificate c;
    if (!certificate_read(bytes_str(f->certificate), &c))
        die("cannot read the client's certificate: %s", ca_error());
    return text(
        "# The client file of %s for a Gureum cluster. Keep it secret, and name it in KV_CLIENT_FILE.\n"
        "%suser = %s\npassword = %s\nexpires = %s\n%s%s%s\n%s",
        c.who.name, f->addresses, c.who.name, f->password, date_text("%FT%TZ", c.end_s), f->certificate,
        f->private_key, f->authorities, f->crl);
}

/* ---- Addresses ---- */

static const char *with_port(const struct authority *a, const char *host, enum port which)
{
    const char *ports = a->ports;
    for (enum port skipped = PORT_NODE; skipped < which && strchr(ports, ','); skipped++)
        ports = strchr(ports, ',') + 1;
    return text(strchr(host, ':') ? "[%s]:%.*s" : "%s:%.*s", host, (int)strcspn(ports, ","), ports);
}

/* A gateway's certificate names the host of the invitation, which need not be the address that its node advertises. */
static const char *gateway_host(const struct authority *a, const struct cluster *c, const char *name)
{
    const char *host = words_first(authority_get(a, ACCESS_MACHINE, name));
    return *host ? host : cluster_host_of(c, name);
}

static const char *with_commas(const char *words)
{
    char *list = text("%s", words);
    for (char *space = list; (space = strchr(space, ' '));)
        *space = ',';
    return list;
}

const char *client_file_addresses(const struct authority *a, const struct cluster *c, const char *machine)
{
    const char *nodes = "", *gateways = "";
    if (machine) {
        nodes = with_port(a, gateway_host(a, c, machine), PORT_NODE);
        gateways = text("https://%s", with_port(a, gateway_host(a, c, machine), PORT_HTTP));
    }
    for (uint32_t i = 0; i < c->count && i < ADDRESSES_MAX; i++) {
        nodes = words_add(nodes, c->members[i].address);
        gateways = words_add(
            gateways, text("https://%s", with_port(a, gateway_host(a, c, c->members[i].name), PORT_HTTP)));
    }
    return text("cluster = %s\nnodes = %s\ngateways = %s\n", a->list.cluster, with_commas(nodes),
                with_commas(gateways));
}

/* ---- The identity ---- */

const char *new_password(void)
{
    uint64_t random[2];
    if (getrandom(random, sizeof random, 0) != sizeof random)
        die("cannot get random numbers: %s", strerror(errno));
    return text("%016" PRIx64 "%016" PRIx64, random[0], random[1]);
}

const char *user_line_of(const char *name, const char *role, const char *prefix, const char *password)
{
    struct buf line = {0};
    must(user_line_make(name, role, prefix, password, &line));
    return text_from(&line);
}

const char *client_file_register(struct authority *a, const char *user_line, struct bytes public_key,
                                 uint32_t days)
{
    struct user_line user;
    if (!user_line_parse(user_line, &user))
        die("the entry of the user is malformed");
    const char *name = user.who.name;
    const char *certificate = register_issue(
        a, (struct ca_order){.name = name,
                             .uri = client_uri(identity_role_word(user.who.role), user.who.prefix),
                             .hosts = "",
                             .end_s = end_after_days(a, days),
                             .public_key = public_key});
    authority_set(a, ACCESS_USER, name, user_line);
    authority_set(a, ACCESS_PAIRED, name, text("%" PRId64, end_after_days(a, days)));
    write_credentials(authority_path(a, name), a->pem, certificate, NULL);
    return certificate;
}

/* ---- grant ---- */

/* Under sudo, the caller must be able to copy the file. */
static void create_file(const char *path, const char *content)
{
    const char *user = getenv("SUDO_UID"), *group = getenv("SUDO_GID");
    int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool ok = fd >= 0 && dprintf(fd, "%s", content) >= 0 && fsync(fd) == 0;
    if (ok && geteuid() == 0 && user && group)
        ok = fchown(fd, (uid_t)strtoul(user, NULL, 10), (gid_t)strtoul(group, NULL, 10)) == 0;
    if (ok && close(fd) == 0)
        return;
    int error = errno;
    if (fd >= 0)
        (void)unlink(path);
    die("cannot write %s: %s; nothing was granted", path, strerror(error));
}

static void check_name_is_free(const struct authority *a, const char *name)
{
    if (register_machine_of(a, name))
        die("the name %s belongs to the machine %s; choose another name", name, register_machine_of(a, name));
    if (register_count_valid(a, name) || *authority_get(a, ACCESS_USER, name))
        die("%s has access already; revoke it first, or choose another name", name);
}

/* The members do not report their gateways' ports, but their own ports show whether --ports describes this cluster. */
static void check_ports(const struct authority *a, const struct cluster *c)
{
    const char *port = with_port(a, "", PORT_NODE);
    for (uint32_t i = 0; i < c->count; i++)
        if (strcmp(strrchr(c->members[i].address, ':'), port) == 0)
            return;
    wrong("no member has the port %s, so the gateways' ports are unknown too; give the ports of one node, "
          "and of its gateway for Redis and HTTP, with --ports N,R,H",
          port + 1);
}

static void print_usage(const struct authority *a, const struct cluster *c, const char *name,
                        const char *path)
{
    const char *file = strrchr(path, '/') ? strrchr(path, '/') + 1 : path, *host = NULL;
    for (uint32_t i = 0; i < c->count && !host; i++)
        host = c->members[i].state == MEMBER_ANSWERS ? gateway_host(a, c, c->members[i].name) : NULL;
    const char *address = with_port(a, host ? host : "HOST", PORT_REDIS);
    printf("\nCopy the file to the application's machine, and keep it secret. For kvcli, libkv and Python, "
           "run there:\n"
           "  export KV_CLIENT_FILE=$PWD/%s\n"
           "A Redis client needs TLS with this file as its CA, the user %s, and the password in the file:\n"
           "  REDISCLI_AUTH=$(sed -n 's/^password = //p' %s | tr -d '\\r') redis-cli -h %s -p %s --tls "
           "--cacert %s --user "
           "%s\n",
           file, name, file, host ? host : "HOST", strrchr(address, ':') + 1, file, name);
}

int cmd_grant(const struct options *o)
{
    struct authority a;
    const char *name = o->words[0], *path = o->out ? o->out : text("%s.client", name);
    check_certificate_name(name);
    check_role(o);
    if (exists(path))
        die("%s exists; delete it, or name another file with --out", path);
    authority_open(&a, o, NEED_CA);
    if (!authority_is_connected(&a) || o->offline)
        wrong("%s is not connected to a cluster; give the address of a member with --nodes HOST:PORT",
              o->dir);
    struct cluster *c = cluster_begin(&a, FOR_ACCESS);
    check_name_is_free(&a, name);
    check_ports(&a, c);
    authority_require_room(&a);
    create_file(path, ""); /* A place that cannot be written must not leave an identity that nobody holds. */
    (void)unlink(path);
    struct key_pair pair = new_key_pair();
    struct client_file file = {.addresses = client_file_addresses(&a, c, NULL),
                               .password = new_password(),
                               .private_key = pair.private_key,
                               .authorities = a.pem,
                               .crl = authority_crl(&a)};
    file.certificate = client_file_register(&a, user_line_of(name, o->role, o->prefix, file.password),
                                            bytes_str(pair.public_key), o->days);
    create_file(path, client_file_text(&file));
    printf("wrote %s: %s has the role %s%s%s, until %s\n", path, name, o->role,
           *o->prefix ? " for keys that begin with " : "", o->prefix,
           date_text("%F", end_after_days(&a, o->days)));
    int status = cluster_commit(c, &a);
    print_usage(&a, c, name, path);
    cluster_close(c);
    authority_close(&a);
    return status;
}
