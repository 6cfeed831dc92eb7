/* init, node, client and list: the authority, and certificates as directories for --tls-dir. */
#include <stdio.h>
#include <sys/stat.h>
#include <time.h>

#include "cmd/kvcerts/cluster.h"
#include "cmd/kvcerts/register.h"
#include "net/tls/tls.h"
#include "net/tls/user_line.h"

#define AUTHORITY_DAYS 3650u

int cmd_init(const struct options *o)
{
    struct buf certificate = {0};
    const char *key_path = text("%s/authority.key", o->dir);
    if (exists(key_path))
        die("a certificate authority already exists in %s", o->dir);
    struct key_pair pair = new_key_pair();
    int64_t end_s = time(NULL) + (o->days ? 10 * o->days : AUTHORITY_DAYS) * DAY_S;
    if (!ca_create(bytes_str(pair.private_key), end_s, &certificate))
        die("cannot create the certificate authority: %s", ca_error());
    make_directory(o->dir);
    write_file(text("%s/authority.pem", o->dir), text_from(&certificate), 0644);
    write_file(key_path, pair.private_key, 0600);
    printf("created the certificate authority %s/authority.pem; keep %s off the nodes\n", o->dir, key_path);
    return 0;
}

static bool read_valid_certificate(const struct authority *a, const char *name, struct certificate *out)
{
    const char *pem = read_file_if_any(authority_path(a, text("%s/cert.pem", name)));
    return pem && certificate_read(bytes_str(pem), out) && !access_list_revokes(&a->list, out->serial);
}

/* Revoking a name revokes all its certificates, so a node and a client must not share one. */
static void check_owner(const struct authority *a, const char *name, bool is_node, const char *hosts)
{
    struct certificate old;
    const char *machine = register_machine_of(a, name);
    const char *own_name = !machine ? name : is_node ? machine : text("%s" GATEWAY_SUFFIX, machine);
    if (machine && (strcmp(name, own_name) != 0 || (!is_node && !*hosts)))
        die("the name %s belongs to the machine %s; choose another name", name, machine);
    if (read_valid_certificate(a, name, &old) && (old.who.role == IDENTITY_MEMBER) != is_node)
        die("the name %s belongs to a %s; choose another name", name, is_node ? "client" : "node");
}

/* A machine's next renewal must keep the names that its gateway has received here. */
static void record_gateway_hosts(struct authority *a, const char *machine, const char *hosts)
{
    const char *all = words_first(authority_get(a, ACCESS_MACHINE, machine));
    for (; *hosts; hosts = words_rest(hosts))
        all = words_add(all, words_first(hosts));
    authority_set(a, ACCESS_MACHINE, machine, all);
}

static int issue(const struct options *o, const char *uri, bool is_node)
{
    struct authority a;
    struct certificate old;
    struct stat status;
    const char *name = o->words[0], *dir = text("%s/%s", o->dir, name);
    check_certificate_name(name);
    const char *hosts = check_hosts(o->words + 1, o->word_count - 1);
    if (stat(dir, &status) == 0 && !S_ISDIR(status.st_mode))
        wrong("cannot use the name '%s': %s exists and is not a directory", name, dir);
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_RECORD);
    check_owner(&a, name, is_node, hosts);
    authority_require_room(&a);
    if (*authority_get(&a, ACCESS_PAIRED, name))
        die("%s has a client file; revoke it first, or choose another name", name);
    bool names_host = is_node || *hosts;
    if (!*hosts && read_valid_certificate(&a, name, &old) && old.who.names_host) {
        hosts = text("%s", old.hosts);
        names_host = true;
    }
    if (!is_node && register_machine_of(&a, name))
        record_gateway_hosts(&a, register_machine_of(&a, name), hosts);
    struct key_pair pair = new_key_pair();
    int64_t end_s = end_after_days(&a, o->days);
    const char *certificate =
        register_issue(&a, (struct ca_order){.name = name,
                                             .uri = uri,
                                             .hosts = names_host ? text(LOCAL_HOSTS " %s", hosts) : "",
                                             .end_s = end_s,
                                             .public_key = bytes_str(pair.public_key)});
    (void)cluster_commit(c, &a); /* The record comes first, so that every certificate can be revoked. */
    write_credentials(dir, a.pem, certificate, pair.private_key);
    if (exists(authority_path(&a, "crl.pem")))
        write_file(text("%s/crl.pem", dir), read_file(authority_path(&a, "crl.pem")), 0644);
    printf("%s: %s%s%s, valid for %lld days\n", dir, uri, *hosts ? ", for " : "", hosts,
           (long long)((end_s - time(NULL) + DAY_S / 2) / DAY_S));
    cluster_close(c);
    authority_close(&a);
    return 0;
}

int cmd_node(const struct options *o)
{
    return issue(o, MEMBER_URI, true);
}

int cmd_client(const struct options *o)
{
    check_role(o);
    if (strcmp(o->role, "admin") == 0 && *o->prefix)
        warn("the prefix limits only keys; this admin can still change the ring, start repairs and inject "
             "faults");
    return issue(o, client_uri(o->role, o->prefix), false);
}

/* ---- list ---- */

#define SHOWN "shown" /* The kind of the entries in `shown`, which is a set of names. */

struct listing {
    const struct authority *authority;
    struct access_list shown;
};

static void print_certificate(const char *name, const char *pem, const struct certificate *c, void *arg)
{
    struct listing *l = arg;
    const char *uri = c->who.role == IDENTITY_MEMBER
                          ? MEMBER_URI
                          : client_uri(identity_role_word(c->who.role), c->who.prefix);
    const char *remark = "";
    (void)pem;
    if (access_list_revokes(&l->authority->list, c->serial))
        remark = " (revoked)";
    else if (c->end_s - time(NULL) < TLS_KEYS_SOON_DAYS * DAY_S)
        remark = " (expired, or expires within 30 days)";
    printf("%-20s %-40s until %s%s\n", name, uri, date_text("%b %e %T %Y GMT", c->end_s), remark);
    must(access_list_put(&l->shown, SHOWN, name, 1, ""));
}

/* A restored authority knows the later certificates only from the cluster's list. */
static void print_unseen_certificates(struct listing *l)
{
    const struct access_list *list = &l->authority->list;
    for (const struct access_entry *e = NULL; (e = access_list_next(list, ACCESS_ISSUED, e));) {
        if (access_list_find(&l->shown, SHOWN, e->data) || access_list_revokes(list, e->name))
            continue;
        bool is_invitation = access_list_find(list, ACCESS_INVITATION, e->name);
        printf("%-20s %s\n", e->data,
               is_invitation ? "an unused invitation" : "a certificate without a copy here");
        must(access_list_put(&l->shown, SHOWN, e->data, 1, ""));
    }
}

static void print_users(const struct access_list *list)
{
    struct user_line user;
    for (const struct access_entry *e = NULL; (e = access_list_next(list, ACCESS_USER, e));)
        if (user_line_parse(e->data, &user))
            printf("%-20s password:%s:%s\n", e->name, identity_role_word(user.who.role), user.who.prefix);
}

int cmd_list(const struct options *o)
{
    struct authority a;
    struct listing listing = {.authority = &a};
    authority_open(&a, o, NEED_CA);
    struct cluster *c = cluster_begin(&a, FOR_RECORD);
    (void)authority_each_certificate(&a, print_certificate, &listing);
    print_unseen_certificates(&listing);
    print_users(&a.list);
    if (listing.shown.count == 0)
        die("there are no certificates in %s", o->dir);
    access_list_deinit(&listing.shown);
    cluster_close(c);
    authority_close(&a);
    return 0;
}
