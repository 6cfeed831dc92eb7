/* kvcli dns import: stores the difference between a zone and a zone file as one atomic change. Leases are separate
 * keys, and belong to the services that renew them, so the file need not list them. */
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/kvcli/dns/dns_shadow.h"
#include "dns/zonefile/contents.h"
#include "app/file.h"
#include "app/human.h"

struct import {
    struct dns_work *work;
    struct dns_contents file;
    uint32_t added, leases_kept;
    int rc;
};

/* Compares byte by byte, so that a change of case is stored too. The serial of an SOA record is stored separately. */
static bool is_identical(const struct dns_record *here, const struct dns_part_record *r)
{
    if (here->ttl != r->ttl || here->check != r->check || here->len != r->data.len)
        return false;
    if (r->type != DNS_SOA)
        return bytes_eq(dns_record_data(here), r->data);
    size_t serial = r->data.len - DNS_SOA_NUMBERS, timers = serial + 4;
    return memcmp(here->data, r->data.data, serial) == 0 &&
           memcmp(here->data + timers, r->data.data + timers, r->data.len - timers) == 0;
}

static bool file_excludes(const struct dns_contents *file, struct bytes owner, uint16_t type)
{
    const struct dns_entry *e = dns_contents_first(file, owner, type);
    if (!e)
        e = dns_contents_first(file, owner, 0);
    return e && dns_types_conflict(type, e->record.type);
}

/* Whether a served lease stays. `e` is the file's entry for the same record, or NULL. */
static bool keep_lease(struct import *im, struct bytes owner, const struct dns_record *here,
                       struct dns_entry *e)
{
    if (!e) {
        bool keep = !file_excludes(&im->file, owner, here->type);
        im->leases_kept += keep;
        return keep;
    }
    if (!e->expires_s) {
        dns_contents_warn(&im->file, e, "the record was a lease and is now permanent");
        return false;
    }
    /* The service has probably renewed its lease since the export, and an import must not cut that short. */
    uint32_t left_s = dns_work_lease_left_s(im->work, here);
    e->stored = is_identical(here, &e->record);
    if (left_s >= e->expires_s)
        e->expires_s = e->stored ? 0 : left_s; /* 0: there is nothing to write */
    return true;
}

static bool keep_record(struct import *im, struct bytes owner, const struct dns_record *here)
{
    if (here->hidden)
        return false;
    struct dns_entry *e = here->type == DNS_SOA
                              ? dns_contents_first(&im->file, owner, DNS_SOA)
                              : dns_contents_find(&im->file, owner, here->type, dns_record_data(here));
    if (e && here->check && !e->record.check)
        dns_contents_warn(&im->file, e, "the record loses its health check, which this line does not have");
    if (im->work->zone->leases[here->update])
        return keep_lease(im, owner, here, e);
    if (e && e->expires_s)
        dns_contents_warn(
            &im->file, e,
            "the record was permanent and is now a lease, which expires in %u s unless it is renewed",
            e->expires_s);
    if (e)
        e->stored = !e->expires_s && is_identical(here, &e->record);
    return e && e->stored;
}

static void remove_outdated(const struct dns_node *n, void *arg)
{
    struct import *im = arg;
    for (uint32_t i = 0; i < n->count && im->rc == KV_OK; i++)
        if (!keep_record(im, dns_node_name(n), n->records[i]))
            im->rc = dns_work_remove(im->work, n, n->records[i]);
}

static int add_missing(struct import *im)
{
    int exit = EXIT_OK;
    for (size_t i = 0; i < im->file.count && exit == EXIT_OK; i++) {
        const struct dns_entry *e = im->file.entries[i];
        struct dns_part_record r = e->record;
        if (r.type == DNS_SOA)
            dns_work_want_serial(im->work, be32_get(r.data.data + r.data.len - DNS_SOA_NUMBERS));
        im->added += !e->stored;
        if (e->expires_s)
            exit = dns_work_lease(im->work, &r, e->expires_s);
        else if (!e->stored && dns_work_add(im->work, &r))
            exit = dns_work_no_memory(im->work);
    }
    return exit;
}

static void print_summary(const struct import *im)
{
    char name[DNS_NAME_TEXT_MAX];
    dns_name_print(bytes_of(im->file.zone, im->file.zone_len), name);
    printf("%s: %zu %s, %u of them new, %u removed", name, im->file.count,
           human_word(im->file.count, "record", "records"), im->added, im->work->draft.removed_count);
    if (im->leases_kept)
        printf("; kept %u other %s", im->leases_kept, human_word(im->leases_kept, "lease", "leases"));
    putchar('\n');
}

static int store(struct import *im)
{
    struct dns_work *w = im->work;
    int exit = dns_work_open(w, bytes_of(im->file.zone, im->file.zone_len));
    if (exit != EXIT_OK)
        return exit;
    enum dns_soa soa = dns_work_find_soa(w);
    if (soa == DNS_SOA_UNKNOWN)
        return dns_work_not_found(w, "zone");
    if (soa == DNS_SOA_AT_SERVERS)
        return cli_fail_status(
            w->cli, KV_E_UNAVAILABLE,
            "the zone exists, but its replicas are unreachable, so its records cannot be replaced; "
            "repeat the import when kvcli health succeeds, or use dns add, set and del");
    dns_zone_each(w->zone, remove_outdated, im);
    exit = im->rc ? dns_work_no_memory(w) : add_missing(im);
    if (exit == EXIT_OK)
        exit = dns_work_store(w);
    if (exit == EXIT_OK && !w->cli->json)
        print_summary(im);
    if (exit == EXIT_OK && !dns_zone_soa(w->zone))
        dns_warn_about_shadowed(w);
    return exit;
}

static int import_from(struct import *im, FILE *in, const char *path, const char *zone)
{
    struct dns_text text;
    struct stat about;
    int exit, rc = dns_text_open(&text, in, path, zone);
    if (rc == KV_OK)
        rc =
            dns_contents_read(&im->file, &text, fstat(fileno(in), &about) == 0 ? (uint64_t)about.st_size : 0);
    if (rc != KV_OK) {
        exit = cli_fail_status(im->work->cli, rc, kv_error_text(rc));
    } else if (im->file.errors) {
        fprintf(stderr, "kvcli: %u %s invalid; nothing was stored\n", im->file.errors,
                human_word(im->file.errors, "line is", "lines are"));
        exit = EXIT_REFUSED;
    } else {
        exit = store(im);
    }
    dns_contents_deinit(&im->file);
    dns_text_deinit(&text);
    return exit;
}

int dns_import(struct dns_work *w)
{
    const char *path = w->cli->argv[2], *zone = w->cli->argc > 3 ? w->cli->argv[3] : NULL;
    struct import im = {.work = w, .file.progress.shown = isatty(STDERR_FILENO) && !w->cli->json};
    if (zone) {
        im.file.zone_len = dns_text_name(&w->text, zone, im.file.zone);
        if (im.file.zone_len == 0)
            return cli_fail_status(w->cli, KV_E_INVALID, w->text.why);
    }
    FILE *in = strcmp(path, "-") == 0 ? stdin : file_open(path);
    if (!in)
        return cli_usage(w->cli, "cannot read %s: %m", path);
    int exit = import_from(&im, in, path, zone ? zone : "");
    if (in != stdin)
        (void)fclose(in);
    return exit;
}
