/* Records from the arguments of a command, whose quotes the shell has removed. */
#include <ctype.h>

#include "dns/zonefile/dns_text.h"
#include "dns/zonefile/print.h"
#include "dns/zonefile/record.h"
#include "kv_error.h"

size_t dns_text_name(struct dns_text *t, const char *word, uint8_t out[DNS_NAME_MAX])
{
    struct dns_scan s = {.origin = bytes_of("", 1), .field = "name", .why = t->why};
    struct bytes text = bytes_str(word);
    size_t len = dns_scan_name(&s, text, out);
    if (len == 0)
        return 0;
    dns_name_lower(out, len);
    if (word[0] == '@' && (word[1] == 0 || word[1] == '.'))
        dns_scan_reject(&s, text, "uses @, which works only in zone files; write the zone's name alone");
    else if (dns_name_looks_mistyped(text, bytes_of(out, len)))
        dns_scan_reject(&s, text,
                        "must be ASCII without blanks; write international names in Punycode (xn--...)");
    else
        return len;
    return 0;
}

uint16_t dns_text_type(const char *word)
{
    return dns_rrtype_number(bytes_str(word));
}

/* Appends literal text as quoted strings of at most 255 bytes. */
static int append_literal(struct buf *line, const char *word)
{
    int rc = buf_printf(line, " \"");
    for (size_t i = 0; word[i] && rc == KV_OK; i++)
        rc = buf_printf(line, "%s%s%c", i > 0 && i % DNS_STRING_MAX == 0 ? "\" \"" : "",
                        word[i] == '"' || word[i] == '\\' ? "\\" : "", word[i]);
    return rc ? rc : buf_append_byte(line, '"');
}

static bool has_unescaped_blank(const char *word)
{
    for (; *word; word += word[0] == '\\' && word[1] ? 2 : 1)
        if (isspace((unsigned char)*word))
            return true;
    return false;
}

/* Restores the quotes of an argument that is empty or has blanks, so that it stays one field. */
static int append_field(struct buf *line, uint16_t type, const char *word)
{
    if (strchr(word, '"') || (*word && !has_unescaped_blank(word)))
        return buf_printf(line, " %s", word);
    const char *equals = type == DNS_SVCB || type == DNS_HTTPS ? strchr(word, '=') : NULL;
    int key = equals ? (int)(equals - word) + 1 : 0;
    return buf_printf(line, " %.*s\"%s\"", key, word, word + key);
}

static bool is_generic(const char *word)
{
    return strncmp(word, "\\#", 2) == 0 && (word[2] == 0 || word[2] == ' ');
}

/* An argument of a TXT record is literal text unless it begins with a quote; from `first_text` on, it always is.
 * For other types, a single argument is the whole data in zone file syntax, and each of several arguments is one field. */
static int join_data(struct buf *line, uint16_t type, int count, char *const *words, int first_text)
{
    bool is_txt = type == DNS_TXT || type == DNS_SPF;
    bool generic = count > 0 && is_generic(words[0]) && !(is_txt && first_text <= 0);
    bool literal = !generic && is_txt;
    int rc = KV_OK;
    for (int i = 0; i < count && rc == KV_OK; i++) {
        if (literal && (words[i][0] != '"' || i >= first_text))
            rc = append_literal(line, words[i]);
        else if (count == 1 || generic)
            rc = buf_printf(line, " %s", words[i]);
        else
            rc = append_field(line, type, words[i]);
    }
    return rc;
}

/* The header is the arguments up to the type. Each is one word, so an empty argument is an error. */
static int join_header(struct buf *line, int count, char *const *words, int *used)
{
    int rc = KV_OK;
    for (*used = 0; *used < count && rc == KV_OK;) {
        const char *word = words[(*used)++];
        rc = append_field(line, 0, word);
        if (dns_text_type(word))
            break;
    }
    return rc;
}

/* A quotation mark that a TXT argument opens must close in the same argument, or it would pair with one of the quotation
 * marks that join_data adds. */
static bool check_quotes(struct dns_scan *s, int count, char *const *words)
{
    struct dns_word word;
    s->field = "argument";
    for (int i = 0; i < count; i++)
        for (s->rest = bytes_str(words[i]); words[i][0] == '"' && dns_scan_more(s);)
            if (!dns_scan_word(s, &word))
                return false;
    return true;
}

static bool scan_words(struct dns_text *t, struct buf *line, int count, char *const *words, bool validate,
                       struct dns_part_record *out)
{
    struct dns_scan s = {.why = t->why, .data = t->data};
    int used;
    if (join_header(line, count, words, &used))
        return dns_scan_fail(&s, "%s", kv_error_text(KV_E_NO_MEMORY));
    s.rest = buf_bytes(line);
    if (!dns_scan_header(&s, out, &t->has_ttl) || !dns_scan_end(&s))
        return false;
    int first_text = count - used - t->text_words;
    if ((out->type == DNS_TXT || out->type == DNS_SPF) && !check_quotes(&s, first_text, words + used))
        return false;
    buf_clear(line);
    if (join_data(line, out->type, count - used, words + used, first_text))
        return dns_scan_fail(&s, "%s", kv_error_text(KV_E_NO_MEMORY));
    s.rest = buf_bytes(line);
    if (!dns_scan_data(&s, out, validate))
        return false;
    if (validate && dns_spf_is_split(out))
        return dns_scan_fail(&s, "SPF would join these strings without spaces; quote the whole policy as one "
                                 "argument, as in 'v=spf1 mx -all'");
    return true;
}

static int read_words(struct dns_text *t, const char *name, int count, char *const *words, bool validate,
                      struct dns_part_record *out)
{
    struct buf line = {0};
    size_t len = dns_text_name(t, name, t->owner);
    *out = (struct dns_part_record){.owner = bytes_of(t->owner, len), .ttl = DNS_TEXT_TTL};
    bool ok = len > 0 && scan_words(t, &line, count, words, validate, out);
    buf_deinit(&line);
    return ok ? 1 : KV_E_MALFORMED;
}

int dns_text_words(struct dns_text *t, const char *name, int count, char *const *words,
                   struct dns_part_record *out)
{
    return read_words(t, name, count, words, true, out);
}

int dns_text_any_words(struct dns_text *t, const char *name, int count, char *const *words,
                       struct dns_part_record *out)
{
    return read_words(t, name, count, words, false, out);
}

int dns_text_print(struct bytes owner, uint32_t ttl, uint16_t type, struct bytes data, struct buf *out)
{
    char name[DNS_NAME_TEXT_MAX], spare[DNS_RRTYPE_TEXT_MAX];
    dns_name_print(owner, name);
    int rc = buf_printf(out, "%s%s\t%u\tIN\t%s\t", name, owner.len > 1 ? "." : "", ttl,
                        dns_rrtype_name(type, spare));
    return rc ? rc : dns_print_data(type, data, out);
}
