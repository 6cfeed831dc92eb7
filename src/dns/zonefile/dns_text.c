/* The zone file reader: directives, and the owner names and TTLs that a record inherits from earlier lines. */
#include "dns/zonefile/dns_text.h"

#include <errno.h>
#include <limits.h>
#include <stdlib.h>

#include "dns/zonefile/generate.h"
#include "dns/zonefile/record.h"
#include "dns/zonefile/statement.h"
#include "app/file.h"
#include "kv_error.h"

#define INCLUDE_DEPTH_MAX 16u

#define SIGNED_ZONE                                                                                     \
    "the zone is signed, and kvdns does not support DNSSEC; to import it unsigned, have its DS record " \
    "removed from the parent zone and then run: named-compilezone -q -o - ZONE FILE | "                 \
    "awk '$4 !~ /^(RRSIG|NSEC|NSEC3|NSEC3PARAM|SIG|NXT|DNSKEY|CDS|CDNSKEY)$/' | kvcli dns import -"

struct name {
    uint8_t bytes[DNS_NAME_MAX];
    size_t len; /* 0: there is none yet */
};

/* An included file has its own origin and owner, so both are as before when it ends (RFC 1035, section 5.1). */
struct source {
    struct source *parent; /* the file that includes this one */
    struct source *older;  /* All sources are kept until the end, because records point to their paths. */
    struct text text;
    struct name origin, owner;
    unsigned depth;
    char path[];
};

/* Where a record without a TTL gets one. */
enum ttl_rule {
    TTL_UNKNOWN,
    TTL_PREVIOUS, /* from the previous record (RFC 1035, section 5.1) */
    TTL_DEFAULT, /* from $TTL (RFC 2308, section 4), or from the minimum of a first SOA record that has no TTL */
};

struct set_ttl {
    uint16_t type;
    uint32_t ttl;
};

struct dns_reader {
    struct source *outermost, *newest;
    struct source *source; /* NULL after the end */
    struct dns_statement statement;
    struct dns_generator generator;
    struct buf generated;
    enum ttl_rule ttl_rule;
    uint32_t ttl;
    struct buf set_ttls; /* struct set_ttl, for the consecutive records of the current owner */
};

static struct bytes name_bytes(const struct name *name)
{
    return bytes_of(name->bytes, name->len);
}

/* ---- files ---- */

static int push_source(struct dns_reader *r, FILE *file, const char *path)
{
    size_t path_size = strlen(path) + 1;
    struct source *source = calloc(1, sizeof *source + path_size);
    if (!source)
        return KV_E_NO_MEMORY;
    if (r->source) {
        source->origin = r->source->origin;
        source->owner = r->source->owner;
        source->depth = r->source->depth + 1;
    }
    memcpy(source->path, path, path_size);
    (void)text_init(&source->text, file, NULL); /* It fails only for a named encoding. */
    source->parent = r->source;
    source->older = r->newest;
    r->source = r->newest = source;
    buf_clear(&r->set_ttls);
    return KV_OK;
}

static void pop_source(struct dns_reader *r)
{
    if (r->source->parent) /* The outermost file belongs to the caller. */
        (void)fclose(r->source->text.file);
    text_deinit(&r->source->text);
    r->source = r->source->parent;
    buf_clear(&r->set_ttls);
}

/* Ends the input after an error that would be repeated on every later line. Returns false. */
static bool give_up(struct dns_reader *r)
{
    while (r->source)
        pop_source(r);
    return false;
}

int dns_text_open(struct dns_text *t, FILE *file, const char *path, const char *origin)
{
    *t = (struct dns_text){.path = path, .data = malloc(DNS_DATA_MAX)};
    if (!t->data || !file)
        return t->data ? KV_OK : KV_E_NO_MEMORY;
    struct dns_reader *r = t->reader = calloc(1, sizeof *r);
    if (!r || push_source(r, file, path))
        return KV_E_NO_MEMORY;
    r->outermost = r->source;
    if (*origin)
        r->source->origin.len = dns_text_name(t, origin, r->source->origin.bytes);
    return *origin && r->source->origin.len == 0 ? KV_E_INVALID : KV_OK;
}

int dns_text_init(struct dns_text *t, FILE *file, const char *origin)
{
    return dns_text_open(t, file, "", origin);
}

void dns_text_deinit(struct dns_text *t)
{
    struct dns_reader *r = t->reader;
    free(t->data);
    if (!r)
        return;
    give_up(r);
    while (r->newest) {
        struct source *older = r->newest->older;
        free(r->newest);
        r->newest = older;
    }
    dns_statement_deinit(&r->statement);
    buf_deinit(&r->generated);
    buf_deinit(&r->set_ttls);
    free(r);
}

uint64_t dns_text_offset(const struct dns_text *t)
{
    return t->reader->outermost->text.bytes;
}

/* Until a file has an origin, names are relative to the root. */
static struct bytes origin_of(const struct source *source)
{
    return source->origin.len ? name_bytes(&source->origin) : bytes_of("", 1);
}

/* ---- directives ---- */

static bool scan_origin(struct dns_scan *s, struct name *origin)
{
    struct dns_word word;
    s->field = "origin";
    origin->len = dns_scan_word(s, &word) ? dns_scan_name(s, word.text, origin->bytes) : 0;
    return origin->len > 0;
}

static bool set_origin(struct dns_reader *r, struct dns_scan *s)
{
    struct name origin;
    if (!scan_origin(s, &origin) || !dns_scan_end(s))
        return false;
    r->source->origin = origin;
    return true;
}

static bool set_default_ttl(struct dns_reader *r, struct dns_scan *s)
{
    struct bytes text;
    s->field = "value";
    r->ttl_rule = TTL_DEFAULT; /* even after an error, which would otherwise be followed by "no TTL" */
    return dns_scan_unquoted(s, &text) && dns_scan_period(s, text, DNS_TTL_MAX, &r->ttl) && dns_scan_end(s);
}

/* BIND looks for a relative path in the working directory. If it is not there, the including file's directory is
 * tried, because an import is rarely run from the server's directory. */
static FILE *open_included(const char *including, struct bytes name, char path[PATH_MAX])
{
    const char *slash = strrchr(including, '/');
    int directory = slash ? (int)(slash - including) + 1 : 0;
    errno = ENAMETOOLONG;
    if ((size_t)directory + name.len >= PATH_MAX)
        return NULL;
    snprintf(path, PATH_MAX, "%.*s", (int)name.len, (const char *)name.data);
    FILE *file = file_open(path);
    if (file || errno != ENOENT || path[0] == '/')
        return file;
    snprintf(path, PATH_MAX, "%.*s%.*s", directory, including, (int)name.len, (const char *)name.data);
    return file_open(path);
}

static bool include(struct dns_reader *r, struct dns_scan *s)
{
    struct dns_word name;
    struct name origin = r->source->origin;
    char path[PATH_MAX];
    s->field = "file";
    if (!dns_scan_word(s, &name) || (dns_scan_more(s) && !scan_origin(s, &origin)) || !dns_scan_end(s))
        return false;
    s->field = "file";
    if (r->source->path[0] == 0)
        return dns_scan_reject(s, name.text, "cannot be included from here");
    if (r->source->depth == INCLUDE_DEPTH_MAX) {
        dns_scan_reject(s, name.text, "is nested more than %u deep; does it include itself?",
                        INCLUDE_DEPTH_MAX);
        return give_up(r);
    }
    FILE *file = open_included(r->source->path, name.text, path);
    if (!file)
        return dns_scan_reject(s, name.text, "cannot be read: %s", strerror(errno));
    if (push_source(r, file, path)) {
        (void)fclose(file);
        return dns_scan_fail(s, "%s", kv_error_text(KV_E_NO_MEMORY));
    }
    r->source->origin = origin;
    return true;
}

static bool begin_generating(struct dns_reader *r, struct dns_scan *s)
{
    return dns_generator_begin(&r->generator, s);
}

/* BIND writes $DATE into the dumps of its zones. */
static bool ignore_date(struct dns_reader *r, struct dns_scan *s)
{
    struct bytes text;
    (void)r;
    s->field = "value";
    return dns_scan_unquoted(s, &text) && dns_scan_end(s);
}

static bool run_directive(struct dns_reader *r, struct dns_scan *s)
{
    static const struct {
        const char *name;
        bool (*run)(struct dns_reader *, struct dns_scan *);
    } DIRECTIVES[] = {{"$ORIGIN", set_origin},
                      {"$TTL", set_default_ttl},
                      {"$INCLUDE", include},
                      {"$GENERATE", begin_generating},
                      {"$DATE", ignore_date}};
    struct bytes word;
    s->field = "directive";
    if (!dns_scan_unquoted(s, &word))
        return false;
    for (size_t i = 0; i < sizeof DIRECTIVES / sizeof *DIRECTIVES; i++)
        if (dns_word_is(word, DIRECTIVES[i].name)) {
            s->subject = DIRECTIVES[i].name;
            return DIRECTIVES[i].run(r, s);
        }
    return dns_scan_reject(s, word, "is not $ORIGIN, $TTL, $INCLUDE or $GENERATE");
}

/* ---- records ---- */

static bool scan_annotation(struct dns_text *t, struct dns_part_record *out)
{
    struct dns_scan s = {
        .rest = buf_bytes(&t->reader->statement.comment), .field = "annotation", .why = t->why};
    struct bytes word, key;
    uint32_t port = 0;
    if (!dns_scan_more(&s) || !bytes_starts_with(s.rest, bytes_str(DNS_ANNOTATION)))
        return true;
    (void)bytes_take(&s.rest, strlen(DNS_ANNOTATION), &word);
    while (dns_scan_more(&s) && s.rest.data[0] != ';') {
        if (!dns_scan_unquoted(&s, &word))
            return false;
        struct bytes value = word;
        bool valid = dns_word_split(&value, '=', &key);
        if (dns_word_is(key, "expires"))
            valid = dns_scan_number(&s, value, DNS_EXPIRES_MAX_S, &t->expires_s) && t->expires_s > 0;
        else
            valid = valid && dns_word_is(key, "check") && dns_word_split(&value, ':', &key) &&
                    dns_word_is(key, "tcp") && dns_scan_number(&s, value, UINT16_MAX, &port) && port > 0;
        if (!valid)
            return dns_scan_reject(&s, word, "is not expires=SECONDS or check=tcp:PORT");
    }
    out->check = (uint16_t)port;
    return port == 0 || out->type == DNS_A || out->type == DNS_AAAA ||
           dns_scan_fail(&s, "a health check applies only to A and AAAA records");
}

static bool inherit_ttl(struct dns_text *t, struct dns_scan *s, struct dns_part_record *out)
{
    struct dns_reader *r = t->reader;
    if (t->has_ttl) {
        r->ttl_rule = r->ttl_rule == TTL_DEFAULT ? TTL_DEFAULT : TTL_PREVIOUS;
        return true;
    }
    if (r->ttl_rule == TTL_UNKNOWN) {
        if (out->type != DNS_SOA) {
            dns_scan_fail(s, "the record has no TTL; put a line such as '$TTL 1h' at the top of the file");
            return give_up(r);
        }
        r->ttl_rule = TTL_DEFAULT;
        uint32_t minimum = be32_get(out->data.data + out->data.len - 4);
        if (minimum > DNS_TTL_MAX)
            return dns_scan_fail(s, "without $TTL, the SOA minimum '%u' is the TTL and must be at most %d",
                                 minimum, DNS_TTL_MAX);
        r->ttl = minimum;
        snprintf(t->warning, sizeof t->warning,
                 "there is no $TTL, so records without a TTL get the SOA minimum, %u seconds", r->ttl);
    }
    out->ttl = r->ttl;
    return true;
}

/* A set of records has one TTL (RFC 2181, section 5.2). Among consecutive lines, the first one decides. */
static bool unify_ttl(struct dns_text *t, struct dns_scan *s, struct dns_part_record *out)
{
    struct buf *sets = &t->reader->set_ttls;
    struct set_ttl set;
    for (size_t at = 0; at < sets->len; at += sizeof set) {
        memcpy(&set, sets->data + at, sizeof set);
        if (set.type != out->type)
            continue;
        if (set.ttl != out->ttl)
            snprintf(t->warning, sizeof t->warning,
                     "TTL %u is replaced by %u, the TTL of the previous record of this name and type",
                     out->ttl, set.ttl);
        out->ttl = set.ttl;
        return true;
    }
    set = (struct set_ttl){out->type, out->ttl};
    return buf_append(sets, bytes_of(&set, sizeof set)) == KV_OK ||
           dns_scan_fail(s, "%s", kv_error_text(KV_E_NO_MEMORY));
}

static bool scan_owner(struct dns_text *t, struct dns_scan *s, struct name *owner)
{
    struct dns_word word;
    s->subject = NULL;
    s->field = "name";
    if (!dns_scan_word(s, &word))
        return false;
    if (t->reader->source->origin.len == 0 && dns_word_is(word.text, "@")) {
        dns_scan_fail(s, "the zone has no name; give it after the file name, or in an $ORIGIN line");
        return give_up(t->reader);
    }
    owner->len = dns_scan_name(s, word.text, owner->bytes);
    if (owner->len > 0 && !word.quoted && dns_name_looks_mistyped(word.text, name_bytes(owner))) {
        dns_scan_reject(s, word.text,
                        "is not ASCII; clients look up international names in Punycode (xn--...)");
        memcpy(t->warning, t->why, sizeof t->warning);
    }
    return owner->len > 0;
}

static bool scan_record(struct dns_text *t, struct dns_scan *s, const struct name *owner,
                        struct dns_part_record *out)
{
    struct source *source = t->reader->source;
    memcpy(t->owner, owner->bytes, owner->len);
    dns_name_lower(t->owner, owner->len);
    *out = (struct dns_part_record){.owner = bytes_of(t->owner, owner->len)};
    if (!dns_scan_header(s, out, &t->has_ttl))
        return false;
    if (dns_rdata_is_signing(out->type)) {
        dns_scan_fail(s, "%s", SIGNED_ZONE);
        return give_up(t->reader);
    }
    if (out->type == DNS_SOA && source->origin.len == 0) {
        source->origin = *owner;
        s->origin = origin_of(source);
    }
    if (!dns_scan_data(s, out, true) || !scan_annotation(t, out) || !inherit_ttl(t, s, out))
        return false;
    if (dns_spf_is_split(out))
        snprintf(t->warning, sizeof t->warning,
                 "SPF joins these strings without spaces; put the whole policy in one pair of quotes");
    return true;
}

static bool read_record(struct dns_text *t, struct dns_scan *s, struct dns_part_record *out)
{
    struct dns_reader *r = t->reader;
    struct name owner = r->source->owner;
    if (r->statement.indented && owner.len == 0)
        return dns_scan_fail(s, "the line begins with a blank, but there is no previous name to inherit");
    if (!r->statement.indented && !scan_owner(t, s, &owner))
        return false;
    if (!bytes_eq(name_bytes(&owner), name_bytes(&r->source->owner)))
        buf_clear(&r->set_ttls);
    r->source->owner = owner;
    return scan_record(t, s, &owner, out) && (t->expires_s > 0 || unify_ttl(t, s, out));
}

/* A generated record leaves the owner that the next line inherits as it is. */
static bool generate_record(struct dns_text *t, struct dns_scan *s, struct dns_part_record *out)
{
    struct dns_reader *r = t->reader;
    struct name owner;
    bool ok = dns_generator_next(&r->generator, s, &r->generated);
    s->rest = buf_bytes(&r->generated);
    ok = ok && scan_owner(t, s, &owner) && scan_record(t, s, &owner, out);
    if (!ok)
        r->generator.remaining = 0;
    return ok;
}

static int finish_record(struct dns_reader *r, bool ok, const struct dns_part_record *record)
{
    if (ok && r->ttl_rule == TTL_PREVIOUS)
        r->ttl = record->ttl;
    return ok ? 1 : KV_E_MALFORMED;
}

int dns_text_next(struct dns_text *t, struct dns_part_record *out)
{
    struct dns_reader *r = t->reader;
    t->warning[0] = 0;
    t->expires_s = 0;
    while (r->source) {
        struct dns_scan s = {.origin = origin_of(r->source), .why = t->why, .data = t->data};
        if (r->generator.remaining > 0)
            return finish_record(r, generate_record(t, &s, out), out);
        const char *problem = NULL;
        int rc = dns_statement_read(&r->statement, &r->source->text, &problem);
        if (rc == 0) {
            pop_source(r);
            continue;
        }
        t->path = r->source->path;
        t->line = r->statement.line;
        if (rc < 0) {
            dns_scan_fail(&s, "%s", problem);
            if (rc == KV_E_IO)
                give_up(r);
            return KV_E_MALFORMED;
        }
        s.rest = s.source = buf_bytes(&r->statement.text);
        if (s.rest.data[0] != '$')
            return finish_record(r, read_record(t, &s, out), out);
        if (!run_directive(r, &s))
            return KV_E_MALFORMED;
    }
    return 0;
}
