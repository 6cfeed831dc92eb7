#include "cmd/kvcerts/authority.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/file.h>
#include <unistd.h>

#include "app/os_clock.h"
#include "base/number.h"
#include "kv_error.h"
#include "net/tls/settings.h"

#define DEFAULT_PORTS "7600,6379,8080"
#define ROOM_BYTES    (ACCESS_LIST_MAX_BYTES / 4 * 3)

/* Files without a list have no known age, and may come from an old backup. Their entries lose to every real change. */
#define UNDATED 1u

const char *authority_path(const struct authority *a, const char *file)
{
    return text("%s/%s", a->o->dir, file);
}

bool authority_is_connected(const struct authority *a)
{
    return a->ca && (*a->nodes || access_list_next(&a->list, ACCESS_MACHINE, NULL));
}

/* ---- Entries ---- */

/* The clock orders the changes of two authorities that have not seen each other's lists. */
static uint64_t next_number(const struct authority *a)
{
    return max_u64(os_clock_us(CLOCK_REALTIME) / 1000, a->list.number + 1);
}

const char *authority_get(const struct authority *a, const char *kind, const char *name)
{
    const struct access_entry *e = access_list_find(&a->list, kind, name);
    return e && *e->data ? text("%s", e->data) : "";
}

static void put(struct authority *a, const char *kind, const char *name, uint64_t number, const char *data)
{
    int rc = access_list_put(&a->list, kind, name, number, data);
    if (rc == KV_E_INVALID)
        die("the records in %s are damaged: '%s' cannot be an entry of the kind %s", a->o->dir, name, kind);
    must(rc);
}

void authority_set(struct authority *a, const char *kind, const char *name, const char *data)
{
    const struct access_entry *e = access_list_find(&a->list, kind, name);
    if (!e || strcmp(e->data, data) != 0)
        put(a, kind, name, next_number(a), data);
}

void authority_name_cluster(struct authority *a, const char *cluster)
{
    if (strcmp(a->list.cluster, cluster) == 0)
        return;
    if (*a->list.cluster && !a->o->offline)
        die("%s is the certificate authority of the cluster %s, not of %s", a->o->dir, a->list.cluster,
            cluster);
    (void)snprintf(a->list.cluster, sizeof a->list.cluster, "%s", cluster);
    a->list.number = next_number(a);
}

void authority_require_room(const struct authority *a)
{
    struct buf formatted = {0};
    must(access_list_format(&a->list, &formatted));
    size_t bytes = formatted.len;
    buf_deinit(&formatted);
    if (authority_is_connected(a) && bytes > ROOM_BYTES)
        die("the access list has reached its limit of %u KiB, and takes only removals; nothing was changed",
            ROOM_BYTES >> 10);
}

/* The cluster's first list has no record of a user who was removed before it. */
static void drop_undated_users(struct authority *a, const struct access_list *other)
{
    for (const struct access_entry *e = NULL; (e = access_list_next(&a->list, ACCESS_USER, e));) {
        if (e->number != UNDATED || access_list_find(other, ACCESS_USER, e->name))
            continue;
        warn("the user %s in %s is dropped, because the cluster does not have it", e->name,
             authority_path(a, "users"));
        put(a, ACCESS_USER, text("%s", e->name), UNDATED + 1, "");
        a->list.number = next_number(a);
    }
}

static bool is_at_least(const struct access_list *l, const struct access_list *other)
{
    return l->number >= other->number && access_list_covers(l, other);
}

void authority_merge(struct authority *a, const char *signed_list, uint64_t number)
{
    struct access_list other;
    if (access_list_parse(ca_signed_body(a->ca, bytes_str(signed_list)), &other) != KV_OK) {
        /* The list comes from the CA that this one replaces. */
        if (number >= a->list.number && number < ACCESS_NUMBER_MAX / 2)
            a->list.number = number + 1;
        return;
    }
    drop_undated_users(a, &other);
    bool is_fork = !is_at_least(&a->list, &other) && !is_at_least(&other, &a->list);
    must(access_list_merge(&a->list, &other));
    if (is_fork)
        a->list.number = next_number(a);
    access_list_deinit(&other);
}

/* ---- Reading the files ---- */

static void import(struct authority *a, const char *kind, const char *name, const char *data)
{
    if (!access_list_find(&a->list, kind, name))
        put(a, kind, name, a->signed_list ? next_number(a) : UNDATED, data);
}

static bool import_revocation(const char *serial, const char *when, void *arg)
{
    struct authority *a = arg;
    if (!access_list_revokes(&a->list, serial))
        import(a, ACCESS_REVOKED, serial, when);
    return true;
}

static void import_certificate(const char *name, const char *pem, const struct certificate *c, void *arg)
{
    struct authority *a = arg;
    if (!access_list_find(&a->list, ACCESS_ISSUED, c->serial) && ca_has_issued(a->ca, bytes_str(pem)))
        import(a, ACCESS_ISSUED, c->serial, name);
}

/* The operator may have given the gateway further names by hand. */
static void import_machine(struct authority *a, const char *name, const char *host)
{
    struct certificate gateway;
    const char *pem = read_file_if_any(authority_path(a, text("%s-gate/cert.pem", name))), *hosts = host;
    bool has_more = pem && certificate_read(bytes_str(pem), &gateway);
    for (const char *more = has_more ? gateway.hosts : ""; *more; more = words_rest(more))
        hosts = words_add(hosts, words_first(more));
    import(a, ACCESS_MACHINE, name, hosts);
}

static void import_issued(struct authority *a, const char *serial, const char *name)
{
    import(a, ACCESS_ISSUED, serial, name);
}

static void import_pairs(struct authority *a, const char *file,
                         void (*take)(struct authority *a, const char *first, const char *second))
{
    for (char *rest = read_file_if_any(authority_path(a, file)), *line; (line = strsep(&rest, "\r\n"));)
        if (*line)
            take(a, words_first(line), words_first(words_rest(line)));
}

static void import_revocations(struct authority *a)
{
    char *database = read_file_if_any(authority_path(a, "authority.revoked"));
    const char *crl = read_file_if_any(authority_path(a, "crl.pem"));
    const char *installed = a->o->crl ? read_file_if_any(a->o->crl) : NULL;
    for (char *rest = database, *line; (line = strsep(&rest, "\r\n"));) {
        char when[32], serial[SERIAL_MAX_DIGITS + 1];
        if (sscanf(line, "R %*s %31s %40s", when, serial) == 2)
            (void)import_revocation(serial, when, a);
        else if (*line)
            die("%s is damaged; restore it", authority_path(a, "authority.revoked"));
    }
    if (crl && !ca_read_crl(a->ca, bytes_str(crl), import_revocation, a) && !database && !a->signed_list)
        die("%s is missing and crl.pem is damaged, so a new list would omit the earlier revocations; restore "
            "either file",
            authority_path(a, "authority.revoked"));
    if (installed)
        (void)ca_read_crl(a->ca, bytes_str(installed), import_revocation, a);
}

static void import_users(struct authority *a)
{
    struct access_list file;
    a->has_read_users = true;
    if (!users_file_read(authority_path(a, "users"), &file))
        return;
    for (const struct access_entry *e = NULL; (e = access_list_next(&a->list, ACCESS_USER, e));)
        if (!access_list_find(&file, ACCESS_USER, e->name))
            authority_set(a, ACCESS_USER, text("%s", e->name), "");
    for (const struct access_entry *e = NULL; (e = access_list_next(&file, ACCESS_USER, e));)
        (a->signed_list ? authority_set : import)(a, ACCESS_USER, e->name, e->data);
    access_list_deinit(&file);
}

static void read_ca(struct authority *a)
{
    const char *list = authority_path(a, "authority.list");
    a->pem = read_file(authority_path(a, "authority.pem"));
    a->key = read_file(authority_path(a, "authority.key"));
    if (!(a->ca = ca_open(bytes_str(a->pem), bytes_str(a->key))))
        die("%s is not the private key of a certificate in authority.pem",
            authority_path(a, "authority.key"));
    a->signed_list = read_file_if_any(list);
    if (a->signed_list &&
        access_list_parse(ca_signed_body(a->ca, bytes_str(a->signed_list)), &a->list) != KV_OK)
        die("%s is damaged; restore it, or delete it to fetch the cluster's copy", list);
    import_pairs(a, "authority.issued", import_issued);
    import_pairs(a, "authority.machines", import_machine);
    (void)authority_each_certificate(a, import_certificate, a);
    import_revocations(a);
}

/* A rebuilt cluster must not be confused with the old one, so --offline replaces the recorded addresses. */
static void read_cluster(struct authority *a)
{
    const struct options *o = a->o;
    const char *record = read_file_if_any(authority_path(a, "authority.cluster"));
    const char *nodes = text_of(settings_find(record ? record : "", "nodes"));
    const char *ports = text_of(settings_find(record ? record : "", "ports"));
    a->nodes = !o->nodes ? nodes : o->offline || !*nodes ? o->nodes : text("%s,%s", o->nodes, nodes);
    a->ports = o->ports ? o->ports : *ports ? ports : DEFAULT_PORTS;
    if (o->cluster && a->ca)
        authority_name_cluster(a, o->cluster);
}

void authority_open(struct authority *a, const struct options *o, enum authority_need need)
{
    *a = (struct authority){.o = o};
    bool has_ca = exists(authority_path(a, "authority.key"));
    if (!has_ca && (need == NEED_CA || o->nodes))
        die("there is no certificate authority in %s; name its directory with --dir, or create one with: %s "
            "init",
            o->dir, me());
    make_directory(o->dir);
    a->lock = open(o->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (a->lock < 0 || flock(a->lock, LOCK_EX) != 0)
        die("cannot lock %s: %s", o->dir, strerror(errno));
    if (has_ca)
        read_ca(a);
    read_cluster(a);
    if (need == NEED_USERS || authority_is_connected(a))
        import_users(a);
    if (!a->signed_list)
        a->list.number = next_number(a);
}

void authority_close(struct authority *a)
{
    (void)close(a->lock);
    ca_free(a->ca);
    access_list_deinit(&a->list);
}

uint32_t authority_each_certificate(const struct authority *a, certificate_fn visit, void *arg)
{
    struct dirent **names;
    uint32_t found = 0;
    int count = scandir(a->o->dir, &names, NULL, alphasort);
    if (count < 0)
        die("cannot read %s: %s", a->o->dir, strerror(errno));
    for (int i = 0; i < count; i++) {
        struct certificate c;
        const char *name = text("%s", names[i]->d_name);
        const char *pem =
            *name == '.' ? NULL : read_file_if_any(authority_path(a, text("%s/cert.pem", name)));
        free(names[i]);
        if (pem && certificate_read(bytes_str(pem), &c) && ++found)
            visit(name, pem, &c, arg);
    }
    free(names);
    return found;
}

/* ---- Writing the files ---- */

const char *authority_crl(const struct authority *a)
{
    struct buf crl = {0};
    if (!ca_write_crl(a->ca, &a->list, &crl))
        die("cannot sign the revocation list: %s", ca_error());
    return text_from(&crl);
}

struct crl_copy {
    const struct authority *authority;
    const char *crl;
};

static void copy_crl(const char *name, const char *pem, const struct certificate *c, void *arg)
{
    const struct crl_copy *copy = arg;
    (void)pem, (void)c;
    write_file(authority_path(copy->authority, text("%s/crl.pem", name)), copy->crl, 0644);
}

void authority_write_crl(const struct authority *a)
{
    struct crl_copy copy = {a, authority_crl(a)};
    (void)authority_each_certificate(a, copy_crl, &copy);
    write_file(authority_path(a, "crl.pem"), copy.crl, 0644);
}

static bool count_serial(const char *serial, const char *when, void *count)
{
    (void)serial, (void)when;
    return ++*(uint32_t *)count;
}

/* The list has all that the file had, so equal counts mean equal content. */
static bool is_crl_current(const struct authority *a, const char *path, uint32_t revoked)
{
    const char *crl = read_file_if_any(path);
    uint32_t listed = 0;
    return crl && ca_read_crl(a->ca, bytes_str(crl), count_serial, &listed) && listed == revoked;
}

static bool append_revocation(const char *serial, const char *when, void *database)
{
    return buf_printf(database, "R\t99991231235959Z\t%s\t%s\tunknown\t/CN=%s\n", when, serial, serial) ==
           KV_OK;
}

static void save_revocations(const struct authority *a)
{
    struct buf database = {0};
    uint32_t revoked = 0;
    (void)access_list_each_revoked(&a->list, count_serial, &revoked);
    if (!revoked && !authority_is_connected(a))
        return;
    must(access_list_each_revoked(&a->list, append_revocation, &database) ? KV_OK : KV_E_NO_MEMORY);
    write_file(authority_path(a, "authority.revoked"), text_from(&database), 0600);
    if (!is_crl_current(a, authority_path(a, "crl.pem"), revoked))
        authority_write_crl(a);
    if (a->o->crl && !is_crl_current(a, a->o->crl, revoked))
        write_file(a->o->crl, read_file(authority_path(a, "crl.pem")), 0644);
}

static void save_pairs(const struct authority *a, const char *kind, const char *file)
{
    struct buf lines = {0};
    if (!access_list_next(&a->list, kind, NULL))
        return;
    for (const struct access_entry *e = NULL; (e = access_list_next(&a->list, kind, e));)
        if (*e->data)
            must(buf_printf(&lines, "%s %s\n", e->name, words_first(e->data)));
    write_file(authority_path(a, file), text_from(&lines), 0600);
}

static void sign(struct authority *a)
{
    struct buf list = {0};
    must(access_list_format(&a->list, &list));
    if (a->signed_list && bytes_eq(ca_signed_body(a->ca, bytes_str(a->signed_list)), buf_bytes(&list))) {
        buf_deinit(&list);
        return;
    }
    if (!ca_sign(a->ca, &list))
        die("cannot sign the access list: %s", ca_error());
    a->signed_list = text_from(&list);
    if (strlen(a->signed_list) > ACCESS_LIST_MAX_BYTES)
        die("the access list would exceed its limit of %u KiB; nothing was changed",
            ACCESS_LIST_MAX_BYTES >> 10);
}

/* The list goes last. After a crash before it, the next command takes the other files for edits, and so loses nothing. */
void authority_save(struct authority *a)
{
    bool is_connected = authority_is_connected(a);
    if (is_connected && !a->has_read_users)
        import_users(a);
    if (is_connected)
        sign(a);
    if (a->has_read_users)
        users_file_write(authority_path(a, "users"), &a->list);
    if (!a->ca)
        return;
    save_pairs(a, ACCESS_ISSUED, "authority.issued");
    save_pairs(a, ACCESS_MACHINE, "authority.machines");
    save_revocations(a);
    if (!is_connected)
        return;
    write_file(authority_path(a, "authority.cluster"),
               text("cluster = %s\nnodes = %s\nports = %s\n", a->list.cluster, a->nodes, a->ports), 0600);
    write_file(authority_path(a, "authority.list"), a->signed_list, 0600);
}
