/* Zones from files, and back. */
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "cmd/kvcli/dns.h"
#include "cmd/kvcli/progress.h"
#include "cmd/shared/file.h"
#include "cmd/shared/human.h"
#include "cmd/shared/output.h"

#define WRONG_SHOWN_MAX 20u /* lines of a file */

/* ---- writing ---- */

struct names {
    const struct dns_node **list;
    size_t count;
};

static void take_name(const struct dns_node *n, void *arg)
{
    struct names *names = arg;
    names->list[names->count++] = n;
}

static int by_name(const void *a, const void *b)
{
    const struct dns_node *x = *(const struct dns_node *const *)a, *y = *(const struct dns_node *const *)b;
    return dns_name_compare(dns_node_name(x), dns_node_name(y));
}

static int print_record(struct dns_work *w, const struct dns_node *n, const struct dns_record *r,
                        struct buf *line)
{
    uint8_t soa[DNS_SOA_MAX]; /* with the serial that servers tell */
    struct bytes data = r == dns_zone_soa(w->zone) ? dns_zone_soa_data(w->zone, soa) : dns_record_data(r);
    buf_clear(line);
    uint32_t ttl = r->hidden ? r->ttl : r->served_ttl;
    int rc = r->hidden ? buf_append(line, bytes_str("; not served, superseded by a newer record: ")) : KV_OK;
    if (rc == KV_OK)
        rc = dns_text_print(dns_node_name(n), ttl, r->type, data, line);
    if (rc == KV_OK && w->cli->json)
        json_print(
            json_pack("{s:o, s:b}", "record", json_bytes(line->data, line->len), "served", !r->hidden));
    else if (rc == KV_OK)
        printf("%.*s\n", (int)line->len, (const char *)line->data);
    return rc;
}

/* Two that say the same are one to people. */
static bool is_double(const struct dns_node *n, uint32_t at)
{
    const struct dns_record *r = n->records[at];
    for (uint32_t i = 0; r->hidden && i < at; i++)
        if (n->records[i]->type == r->type && bytes_eq(dns_record_data(n->records[i]), dns_record_data(r)))
            return true;
    return false;
}

static int print_node(struct dns_work *w, const struct dns_node *n, struct buf *line)
{
    int rc = KV_OK;
    const struct dns_record *soa = n == w->zone->apex ? dns_zone_soa(w->zone) : NULL;
    if (soa)
        rc = print_record(w, n, soa, line);
    for (uint32_t i = 0; rc == KV_OK && i < n->count; i++)
        if (n->records[i] != soa && !is_double(n, i))
            rc = print_record(w, n, n->records[i], line);
    return rc;
}

int dns_print(struct dns_work *w, const struct dns_node *only)
{
    struct names names = {calloc(w->zone->node_count, sizeof(struct dns_node *)), 0};
    struct buf line = {0};
    int rc = names.list ? KV_OK : KV_E_NO_MEMORY;
    if (only)
        rc = print_node(w, only, &line);
    else if (names.list)
        dns_zone_each(w->zone, take_name, &names);
    if (names.count)
        qsort(names.list, names.count, sizeof *names.list, by_name);
    for (size_t i = 0; rc == KV_OK && i < names.count && output_flush(); i++)
        rc = print_node(w, names.list[i], &line);
    free(names.list);
    buf_deinit(&line);
    return rc ? cli_fail_status(w->cli, rc, kv_error_text(rc)) : EXIT_OK;
}

int dns_export(struct dns_work *w)
{
    uint8_t name[DNS_NAME_MAX];
    size_t len = dns_text_name(&w->text, w->cli->argv[2], name);
    if (!len)
        return cli_fail_status(w->cli, KV_E_INVALID, w->text.why);
    int exit = dns_work_open(w, bytes_of(name, len));
    if (exit != EXIT_OK)
        return exit;
    return dns_zone_soa(w->zone) ? dns_print(w, NULL)
                                 : cli_fail_status(w->cli, KV_E_NOT_FOUND, "no such zone");
}

/* ---- reading ---- */

/* What a file says. */
struct file {
    struct dns_work *w;
    const char *path;
    struct dns_text text;
    struct dns_draft draft;
    struct buf lines;     /* 4 bytes each: where its records begin */
    struct dns_zones all; /* of which it makes one */
    struct dns_zone *zone;
    uint8_t name[DNS_NAME_MAX];
    size_t name_len; /* 0: its SOA record will say */
    uint32_t wrong;
    struct cli_progress progress;
};

static void complain(struct file *f, uint64_t line, const char *why)
{
    cli_progress_clear(&f->progress);
    if (f->wrong++ < WRONG_SHOWN_MAX)
        fprintf(stderr, "%s:%llu: %s\n", f->path, (unsigned long long)line, why);
}

static int take_record(struct file *f, struct dns_part_record *r)
{
    uint32_t line = (uint32_t)f->text.line;
    if (f->name_len == 0) {
        if (r->type != DNS_SOA || (r->owner.len == 1 && !f->text.has_origin)) {
            complain(f, line,
                     r->type == DNS_SOA
                         ? "the zone has no name; give it after the file name, or in an $ORIGIN line"
                         : "the first record must be the zone's SOA record");
            return KV_E_INVALID;
        }
        memcpy(f->name, r->owner.data, r->owner.len);
        f->name_len = r->owner.len;
    }
    if (!dns_name_within(r->owner, bytes_of(f->name, f->name_len))) {
        char text[DNS_NAME_TEXT_MAX], why[DNS_NAME_TEXT_MAX + 40];
        dns_name_print(r->owner, text);
        snprintf(why, sizeof why, "%s is not in the zone", text);
        complain(f, line, why);
        return KV_OK;
    }
    r->place = f->draft.record_count;
    int rc = dns_draft_add(&f->draft, r);
    return rc ? rc : buf_append_be32(&f->lines, line);
}

static int read_file(struct file *f, FILE *in, double size)
{
    struct dns_part_record r;
    int rc;
    while ((rc = dns_text_next(&f->text, &r)) != 0) {
        if (rc == 1)
            rc = take_record(f, &r);
        else
            complain(f, f->text.line, f->text.why);
        if (rc == KV_E_INVALID || rc == KV_E_NO_MEMORY || ferror(in))
            break;
        cli_progress_draw(&f->progress, size > 0 ? (double)f->text.text.bytes / size : 0,
                          f->draft.record_count, "records");
    }
    cli_progress_clear(&f->progress);
    return rc == KV_E_NO_MEMORY ? rc : KV_OK;
}

/* What a server would leave out. */
static void check_node(const struct dns_node *n, void *arg)
{
    struct file *f = arg;
    for (uint32_t i = n->served; i < n->count; i++) {
        const struct dns_record *r = n->records[i];
        if (is_double(n, i))
            continue;
        complain(f, be32_get(f->lines.data + (size_t)r->place * 4),
                 r->type == DNS_SOA ? "a zone must have exactly one SOA record, at its apex"
                                    : "a CNAME cannot coexist with other records");
    }
}

static int check(struct file *f)
{
    struct buf part = {0};
    uint32_t count = 0;
    bool news;
    int rc = dns_draft_tag(&f->draft, (struct dns_tag){1, 1});
    if (rc == KV_OK)
        rc = dns_draft_write(&f->draft, bytes_of(f->name, f->name_len), &part);
    if (rc == KV_OK)
        rc = dns_zones_apply(&f->all, buf_bytes(&part), &f->zone, &news);
    buf_deinit(&part);
    if (rc != KV_OK)
        return rc;
    dns_zone_each(f->zone, check_node, f);
    if (!dns_zone_soa(f->zone))
        complain(f, f->text.line, "the zone has no SOA record");
    dns_node_set(f->zone->apex, DNS_NS, &count);
    if (count == 0)
        complain(f, f->text.line, "the zone has no NS record");
    return KV_OK;
}

/* ---- what is new in it ---- */

/* Of two SOA records the serial does not count, unless that of the file is larger than all that was told. */
static bool is_same(const struct dns_record *a, const struct dns_record *b, uint32_t serial)
{
    if (a->type != b->type || a->len != b->len || a->served_ttl != b->served_ttl)
        return false;
    if (a->type != DNS_SOA)
        return memcmp(a->data, b->data, a->len) == 0;
    size_t at = a->len - DNS_SOA_NUMBERS;
    return memcmp(a->data, b->data, at) == 0 &&
           memcmp(a->data + at + 4, b->data + at + 4, DNS_SOA_NUMBERS - 4) == 0 &&
           be32_get(b->data + at) <= serial;
}

static bool has(const struct dns_node *n, const struct dns_record *r, uint32_t serial, bool ours)
{
    for (uint32_t i = 0; n && i < n->served; i++)
        if (ours ? is_same(n->records[i], r, serial) : is_same(r, n->records[i], serial))
            return true;
    return false;
}

static void remove_old(const struct dns_node *n, void *arg)
{
    struct file *f = arg;
    const struct dns_node *there = dns_zone_find(f->zone, dns_node_name(n));
    for (uint32_t i = 0; i < n->count; i++)
        if (n->records[i]->hidden || !has(there, n->records[i], dns_zone_serial(f->w->zone), false))
            (void)dns_work_remove(f->w, n, n->records[i]);
}

static void add_new(const struct dns_node *n, void *arg)
{
    struct file *f = arg;
    struct dns_zone *zone = f->w->zone;
    const struct dns_node *here = dns_zone_find(zone, dns_node_name(n));
    for (uint32_t i = 0; i < n->served; i++) {
        const struct dns_record *r = n->records[i];
        struct dns_part_record add = {
            .owner = dns_node_name(n), .ttl = r->served_ttl, .type = r->type, .data = dns_record_data(r)};
        if (!has(here, r, zone->update_count ? dns_zone_serial(zone) : 0, true))
            (void)dns_work_add(f->w, &add);
    }
}

static int store(struct file *f)
{
    struct dns_work *w = f->w;
    int exit = dns_work_open(w, bytes_of(f->name, f->name_len));
    if (exit != EXIT_OK)
        return exit;
    const struct dns_record *soa = dns_zone_soa(f->zone);
    dns_work_want_serial(w, be32_get(soa->data + soa->len - DNS_SOA_NUMBERS));
    dns_zone_each(w->zone, remove_old, f);
    dns_zone_each(f->zone, add_new, f);
    exit = dns_work_store(w);
    if (exit == EXIT_OK && !w->cli->json) {
        char name[DNS_NAME_TEXT_MAX];
        dns_name_print(bytes_of(f->name, f->name_len), name);
        printf("%s: %llu %s, %u of them new, %u removed\n", name, (unsigned long long)f->zone->record_count,
               human_word(f->zone->record_count, "record", "records"), w->draft.record_count,
               w->draft.removed_count);
    }
    return exit;
}

int dns_import(struct dns_work *w)
{
    char *const *words = w->cli->argv + 2;
    struct file f = {.w = w, .path = words[0]};
    bool input = strcmp(words[0], "-") == 0;
    const char *origin = w->cli->argc > 3 ? words[1] : "";
    if (*origin && !(f.name_len = dns_text_name(&w->text, origin, f.name)))
        return cli_fail_status(w->cli, KV_E_INVALID, w->text.why);
    FILE *in = input ? stdin : file_open(words[0]);
    if (!in)
        return cli_usage(w->cli, "cannot read %s: %m", words[0]);
    struct stat about;
    double size = fstat(fileno(in), &about) == 0 ? (double)about.st_size : 0;
    f.progress.shown = isatty(STDERR_FILENO) && !w->cli->json;
    int exit, rc = dns_text_init(&f.text, in, origin);
    if (rc == KV_OK)
        rc = read_file(&f, in, size);
    if (rc == KV_OK && f.wrong == 0 && f.draft.record_count == 0)
        complain(&f, f.text.line, "the file has no records");
    if (rc == KV_OK && f.wrong == 0)
        rc = check(&f);
    if (rc != KV_OK) {
        exit = cli_fail_status(w->cli, rc, kv_error_text(rc));
    } else if (f.wrong) {
        fprintf(stderr, "kvcli: %u %s invalid; nothing was stored\n", f.wrong,
                human_word(f.wrong, "line is", "lines are"));
        exit = EXIT_REFUSED;
    } else {
        exit = store(&f);
    }
    dns_text_deinit(&f.text);
    dns_draft_deinit(&f.draft);
    dns_zones_deinit(&f.all);
    buf_deinit(&f.lines);
    if (!input)
        fclose(in);
    return exit;
}
