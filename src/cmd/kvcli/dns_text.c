#include "cmd/kvcli/dns_text.h"

#include <ctype.h>
#include <ldns/ldns.h>
#include <stdarg.h>
#include <stdlib.h>
#include <strings.h>

#include "kv_error.h"

#define TTL_UNSAID \
    UINT32_C(0x7ffffffe) /* given to ldns as the default: what comes back so was not in the line */
#define STRING_MAX  255u /* of a TXT record; longer ones become several */
#define SHOWN_MAX   120
#define FIXED_BYTES 10u /* type, class, ttl, length */

__attribute__((format(printf, 2, 3))) static int refuse(struct dns_text *t, const char *format, ...)
{
    va_list args;
    va_start(args, format);
    vsnprintf(t->why, sizeof t->why, format, args);
    va_end(args);
    return KV_E_MALFORMED;
}

/* "www" below "example." is "www.example."; a whole name has its last dot. NULL: it is no name. */
static ldns_rdf *name_below(const char *word, const ldns_rdf *origin)
{
    size_t len = strlen(word);
    ldns_rdf *name = len ? ldns_dname_new_frm_str(word) : NULL;
    bool whole = len && word[len - 1] == '.' && (len < 2 || word[len - 2] != '\\');
    if (name && !whole && origin && ldns_dname_cat(name, origin) != LDNS_STATUS_OK) {
        ldns_rdf_deep_free(name);
        return NULL;
    }
    return name;
}

int dns_text_init(struct dns_text *t, FILE *file, const char *origin)
{
    *t = (struct dns_text){.last_ttl = DNS_TEXT_TTL, .has_origin = *origin != 0};
    t->origin = name_below(*origin ? origin : ".", NULL);
    t->wire = ldns_buffer_new(LDNS_MAX_PACKETLEN);
    int rc = text_init(&t->text, file, NULL);
    return t->origin ? rc : KV_E_INVALID;
}

void dns_text_deinit(struct dns_text *t)
{
    text_deinit(&t->text);
    ldns_rdf_deep_free(t->origin);
    ldns_rdf_deep_free(t->owner);
    ldns_buffer_free(t->wire);
    buf_deinit(&t->data);
    buf_deinit(&t->statement);
}

/* ---- one record ---- */

static bool is_ascii(struct bytes name)
{
    for (size_t i = 0; i < name.len; i++)
        if (name.data[i] > 0x7f)
            return false;
    return true;
}

static int take(struct dns_text *t, const ldns_rr *rr, struct dns_part_record *out)
{
    ldns_buffer *wire = t->wire;
    ldns_buffer_clear(wire);
    if (ldns_rr2buffer_wire(wire, rr, LDNS_SECTION_ANSWER) != LDNS_STATUS_OK)
        return refuse(t, "the record is too long");
    if (buf_set(&t->data, bytes_of(ldns_buffer_begin(wire), ldns_buffer_position(wire))))
        return refuse(t, "%s", kv_error_text(KV_E_NO_MEMORY));
    size_t owner = dns_name_length(buf_bytes(&t->data)), skip = owner + FIXED_BYTES;
    dns_name_lower(t->data.data, owner);
    *out = (struct dns_part_record){.owner = bytes_of(t->data.data, owner),
                                    .ttl = ldns_rr_ttl(rr),
                                    .type = (uint16_t)ldns_rr_get_type(rr),
                                    .data = bytes_of(t->data.data + skip, t->data.len - skip)};
    if (ldns_rr_get_class(rr) != LDNS_RR_CLASS_IN)
        return refuse(t, "only class IN is served");
    if (!dns_rdata_served(out->type))
        return refuse(t, "records of this type are not served");
    if (!is_ascii(out->owner))
        return refuse(t, "names must be ASCII; write international names in Punycode (xn--...)");
    if (!dns_rdata_valid(out->type, out->data))
        return refuse(t, "the data does not match the record's type");
    return 1;
}

/* What was typed, for a message. */
static int refuse_line(struct dns_text *t, const char *line, ldns_status status)
{
    const char *why = ldns_get_errorstr_by_id(status), *comma = strchr(why, ',');
    while (isspace((unsigned char)*line))
        line++;
    return refuse(t, "%s: %.*s%s", comma ? comma + 2 : why, SHOWN_MAX, line,
                  strlen(line) > SHOWN_MAX ? "..." : "");
}

static int read_record(struct dns_text *t, const char *line, struct dns_part_record *out)
{
    ldns_rr *rr = NULL;
    ldns_rdf *owner = t->owner;
    ldns_status status = ldns_rr_new_frm_str(&rr, line, TTL_UNSAID, t->origin, &owner);
    t->owner = owner;
    if (status != LDNS_STATUS_OK)
        return refuse_line(t, line, status);
    int rc = take(t, rr, out);
    ldns_rr_free(rr);
    if (rc != 1)
        return rc;
    /* Without a word of it: as $TTL says (RFC 2308, 4), or as the record before (RFC 1035, 5.1). */
    bool said = out->ttl != TTL_UNSAID;
    if (!said)
        out->ttl = t->has_ttl ? t->ttl : t->last_ttl;
    if (out->ttl > DNS_TTL_MAX)
        return refuse(t, "a TTL must be at most %d seconds", DNS_TTL_MAX);
    t->last_ttl = out->ttl;
    return 1;
}

/* ---- files ---- */

/* Appends a line without its comment; what stands in parentheses goes on in the next one. */
static int join(struct dns_text *t, struct bytes line, unsigned *depth)
{
    bool quoted = false;
    int rc = KV_OK;
    for (size_t i = 0; i < line.len && rc == KV_OK; i++) {
        uint8_t c = line.data[i];
        if (c == 0)
            return refuse(t, "the text contains a NUL byte");
        if (c == '\\' && i + 1 < line.len) {
            rc = buf_append(&t->statement, bytes_of(line.data + i++, 2));
            continue;
        }
        quoted ^= c == '"';
        if (c == ';' && !quoted)
            break;
        if (c == ')' && !quoted && *depth == 0)
            return refuse(t, "')' without '('");
        if (!quoted && (c == '(' || c == ')')) {
            *depth += c == '(' ? 1u : -1u;
            c = ' ';
        }
        rc = buf_append_byte(&t->statement, c);
    }
    if (quoted)
        return refuse(t, "a quotation mark is not closed");
    return rc ? refuse(t, "%s", kv_error_text(rc)) : KV_OK;
}

static bool is_blank(const struct buf *b)
{
    for (size_t i = 0; i < b->len; i++)
        if (!isspace(b->data[i]))
            return false;
    return true;
}

/* The next line that says something, with those that belong to it. */
static int next_statement(struct dns_text *t)
{
    struct bytes line;
    unsigned depth = 0;
    buf_clear(&t->statement);
    for (;;) {
        int rc = text_next(&t->text, &line);
        if (depth == 0)
            t->line = t->text.number;
        if (rc == 0 && depth)
            return refuse(t, "'(' without ')'");
        if (rc < 0)
            return refuse(t, "%s", rc == KV_E_IO ? strerror(errno) : "the text is not UTF-8");
        if (rc == 0 || (rc = join(t, line, &depth)) < 0)
            return rc;
        if (depth == 0 && !is_blank(&t->statement))
            return buf_append_byte(&t->statement, 0) ? refuse(t, "%s", kv_error_text(KV_E_NO_MEMORY)) : 1;
        if (depth == 0)
            buf_clear(&t->statement);
        else if (buf_append_byte(&t->statement, ' '))
            return refuse(t, "%s", kv_error_text(KV_E_NO_MEMORY));
    }
}

static int direct(struct dns_text *t, char *line)
{
    char *rest, *word = strtok_r(line, " \t", &rest), *value = strtok_r(NULL, " \t", &rest);
    const char *end;
    if (strcasecmp(word, "$TTL") == 0 && value) {
        uint32_t ttl = ldns_str2period(value, &end);
        if (*end || end == value || ttl > DNS_TTL_MAX)
            return refuse(t, "$TTL %s: invalid TTL", value);
        t->ttl = ttl;
        t->has_ttl = true;
        return KV_OK;
    }
    if (strcasecmp(word, "$ORIGIN") == 0 && value) {
        ldns_rdf *origin = name_below(value, t->origin);
        if (!origin)
            return refuse(t, "$ORIGIN %s: invalid name", value);
        ldns_rdf_deep_free(t->origin);
        t->origin = origin;
        t->has_origin = true;
        return KV_OK;
    }
    return refuse(t, "%s is not supported; only $ORIGIN NAME and $TTL TIME are", word);
}

int dns_text_next(struct dns_text *t, struct dns_part_record *out)
{
    int rc;
    while ((rc = next_statement(t)) == 1) {
        char *line = (char *)t->statement.data;
        if (*line != '$')
            return read_record(t, line, out);
        rc = direct(t, line);
        if (rc)
            return rc;
    }
    return rc;
}

/* ---- words ---- */

size_t dns_text_name(struct dns_text *t, const char *word, uint8_t out[DNS_NAME_MAX])
{
    ldns_rdf *name = name_below(word, NULL);
    size_t len = name ? ldns_rdf_size(name) : 0;
    if (len && len <= DNS_NAME_MAX && is_ascii(bytes_of(ldns_rdf_data(name), len))) {
        memcpy(out, ldns_rdf_data(name), len);
        dns_name_lower(out, len);
    } else {
        refuse(t, len ? "'%s': write it in ASCII, as xn--..." : "'%s' is not a valid DNS name", word);
        len = 0;
    }
    ldns_rdf_deep_free(name);
    return len;
}

uint16_t dns_text_type(const char *word)
{
    return (uint16_t)ldns_get_rr_type_by_name(word);
}

static int append(struct dns_text *t, const char *word)
{
    int rc = t->statement.len ? buf_append_byte(&t->statement, ' ') : KV_OK;
    return rc ? rc : buf_append(&t->statement, bytes_str(word));
}

/* As strings, of which each may have 255 bytes. */
static int append_text(struct dns_text *t, const char *word)
{
    size_t n = 0;
    int rc = buf_printf(&t->statement, " \"");
    for (; *word && rc == KV_OK; word++, n++) {
        if (n > 0 && n % STRING_MAX == 0)
            rc = buf_printf(&t->statement, "\" \"");
        if (rc == KV_OK)
            rc = buf_printf(&t->statement, "\\%03u", (uint8_t)*word);
    }
    return rc ? rc : buf_append_byte(&t->statement, '"');
}

/* Whether the last word names a host, and is but one label: "mail" hardly means the top-level domain. */
static bool is_short_name(uint16_t type, const char *word)
{
    return (dns_rdata_names(type).count == 1 || type == DNS_SRV) && !strchr(word, '.');
}

int dns_text_words(struct dns_text *t, const char *name, int count, char *const *words,
                   struct dns_part_record *out)
{
    int at = 0, rc;
    buf_clear(&t->statement);
    rc = append(t, name);
    if (rc == KV_OK && name[strlen(name) - 1] != '.')
        rc = buf_append_byte(&t->statement, '.');
    if (at < count && isdigit((unsigned char)*words[at]))
        rc = rc ? rc : append(t, words[at++]);
    if (at < count && strcasecmp(words[at], "IN") == 0)
        at++;
    uint16_t type = at < count ? dns_text_type(words[at]) : 0;
    if (!type)
        return refuse(t, at < count ? "'%s' is not a record type" : "%s",
                      at < count ? words[at] : "the type is missing");
    rc = rc ? rc : append(t, words[at++]);
    if (at == count)
        return refuse(t, "the record's data is missing");
    if (is_short_name(type, words[count - 1]))
        return refuse(t, "'%s': write the fully qualified name, or '%s.' for a top-level name",
                      words[count - 1], words[count - 1]);
    for (; at < count && rc == KV_OK; at++)
        rc = type == DNS_TXT && *words[at] != '"' ? append_text(t, words[at]) : append(t, words[at]);
    if (rc || buf_append_byte(&t->statement, 0))
        return refuse(t, "%s", kv_error_text(KV_E_NO_MEMORY));
    return read_record(t, (char *)t->statement.data, out);
}

/* ---- writing ---- */

int dns_text_print(struct bytes owner, uint32_t ttl, uint16_t type, struct bytes data, struct buf *out)
{
    struct buf wire = {0};
    uint8_t fixed[FIXED_BYTES] = {(uint8_t)(type >> 8), (uint8_t)type, 0, LDNS_RR_CLASS_IN};
    be32_put(fixed + 4, ttl);
    fixed[8] = (uint8_t)(data.len >> 8);
    fixed[9] = (uint8_t)data.len;
    ldns_rr *rr = NULL;
    size_t at = 0;
    int rc = KV_E_NO_MEMORY;
    if (buf_append(&wire, owner) == KV_OK && buf_append(&wire, bytes_of(fixed, sizeof fixed)) == KV_OK &&
        buf_append(&wire, data) == KV_OK &&
        ldns_wire2rr(&rr, wire.data, wire.len, &at, LDNS_SECTION_ANSWER) == LDNS_STATUS_OK) {
        char *text = ldns_rr2str(rr);
        rc = text ? buf_append(out, bytes_of(text, strcspn(text, "\n"))) : KV_E_NO_MEMORY;
        free(text);
    }
    ldns_rr_free(rr);
    buf_deinit(&wire);
    return rc;
}
