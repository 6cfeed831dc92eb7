#include "dns/zonefile/record.h"

#include <ctype.h>

#include "dns/zonefile/parse.h"

static bool is_class(struct bytes word)
{
    static const char *const CLASSES[] = {"IN", "CH", "CHAOS", "HS", "HESIOD"};
    for (size_t i = 0; i < sizeof CLASSES / sizeof *CLASSES; i++)
        if (dns_word_is(word, CLASSES[i]))
            return true;
    return word.len > strlen("CLASS") && dns_word_is(bytes_of(word.data, strlen("CLASS")), "CLASS");
}

bool dns_scan_header(struct dns_scan *s, struct dns_part_record *r, bool *has_ttl)
{
    struct bytes word;
    bool has_class = false;
    *has_ttl = false;
    s->subject = NULL;
    for (;;) {
        s->field = "type";
        if (!dns_scan_unquoted(s, &word))
            return false;
        if (!*has_ttl && (isdigit(word.data[0]) || word.data[0] == '-')) {
            s->field = "TTL";
            *has_ttl = true;
            if (!dns_scan_period(s, word, DNS_TTL_MAX, &r->ttl))
                return false;
        } else if (!has_class && is_class(word)) {
            s->field = "class";
            has_class = true;
            if (!dns_word_is(word, "IN") && !dns_word_is(word, "CLASS1"))
                return dns_scan_reject(s, word, "is not served; only class IN is");
        } else {
            r->type = dns_rrtype_number(word);
            return r->type != 0 || dns_scan_reject(s, word, "is not a record type");
        }
    }
}

static bool scan_data(struct dns_scan *s, struct dns_part_record *r, bool validate)
{
    if (validate && dns_rdata_is_signing(r->type))
        return dns_scan_fail(s, "%s records belong to DNSSEC, which kvdns does not support", s->subject);
    if (validate && !dns_rdata_served(r->type))
        return dns_scan_fail(s, "a zone cannot hold records of type %s", s->subject);
    (void)dns_scan_more(s);
    struct bytes text = s->rest;
    if (!dns_parse_data(s, r->type))
        return false;
    r->data = bytes_of(s->data, s->len);
    const char *problem = validate ? dns_rdata_problem(r->type, r->data) : NULL;
    s->field = "data";
    return !problem || dns_scan_reject(s, text, "is invalid: %s", problem);
}

bool dns_scan_data(struct dns_scan *s, struct dns_part_record *r, bool validate)
{
    char spare[DNS_RRTYPE_TEXT_MAX];
    s->subject = dns_rrtype_name(r->type, spare);
    bool ok = scan_data(s, r, validate);
    s->subject = NULL;
    return ok;
}

bool dns_name_looks_mistyped(struct bytes text, struct bytes name)
{
    for (; name.data[0] != 0; name = dns_name_parent(name))
        if (name.data[1] == '_')
            return false;
    for (size_t i = 0; i < text.len; i += text.data[i] == '\\' ? 2 : 1)
        if (text.data[i] <= ' ' || text.data[i] > '~')
            return true;
    return false;
}

bool dns_spf_is_split(const struct dns_part_record *r)
{
    const struct bytes first = bytes_str("\6v=spf1");
    return r->type == DNS_TXT && bytes_starts_with(r->data, first) && r->data.len > first.len + 1 &&
           r->data.data[first.len + 1] != ' ';
}
