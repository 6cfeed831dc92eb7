#include "dns/zone/rdata.h"

#include "dns/zone/rdata_rules.h"

struct dns_rdata_names dns_rdata_names(uint16_t type)
{
    switch (type) {
    case DNS_NS:
    case DNS_CNAME:
    case DNS_PTR: return (struct dns_rdata_names){0, 1};
    case DNS_MX: return (struct dns_rdata_names){2, 1};
    case DNS_SOA: return (struct dns_rdata_names){0, 2};
    default: return (struct dns_rdata_names){0, 0};
    }
}

/* `skip` bytes, `names` names, `rest` bytes. */
static bool is_made_of(struct bytes data, size_t skip, int names, size_t rest)
{
    if (data.len < skip)
        return false;
    data = bytes_of(data.data + skip, data.len - skip);
    while (names-- > 0) {
        size_t len = dns_name_length(data);
        if (len == 0)
            return false;
        data = bytes_of(data.data + len, data.len - len);
    }
    return data.len == rest;
}

bool dns_rdata_readable(uint16_t type, struct bytes data)
{
    struct dns_rdata_names names = dns_rdata_names(type);
    switch (type) {
    case DNS_A: return data.len == 4;
    case DNS_AAAA: return data.len == 16;
    case DNS_SOA: return is_made_of(data, 0, 2, DNS_SOA_NUMBERS);
    case DNS_SRV: return is_made_of(data, 6, 1, 0);
    default:
        return data.len <= DNS_DATA_MAX && (names.count == 0 || is_made_of(data, names.skip, names.count, 0));
    }
}

bool dns_rdata_is_signing(uint16_t type)
{
    return type == DNS_RRSIG || type == DNS_NSEC || type == DNS_NSEC3 || type == DNS_NSEC3PARAM ||
           type == DNS_SIG || type == DNS_NXT;
}

bool dns_rdata_served(uint16_t type)
{
    bool meta = type == 0 || type == DNS_OPT || (type >= DNS_TYPE_META && type <= DNS_ANY);
    return !meta && type != DNS_MD && type != DNS_MF && !dns_rdata_is_signing(type);
}

/* ---- fields ---- */

#define MALFORMED SIZE_MAX /* as the length of a field; it exceeds any data */

static size_t name_length(struct bytes rest)
{
    size_t len = dns_name_length(rest);
    return len ? len : MALFORMED;
}

static size_t string_length(struct bytes rest)
{
    return rest.len ? rest.data[0] + 1u : MALFORMED;
}

static size_t list_length(struct bytes rest, size_t (*item_length)(struct bytes))
{
    for (size_t at = 0, len; at < rest.len; at += len) {
        len = item_length(bytes_of(rest.data + at, rest.len - at));
        if (len > rest.len - at)
            return MALFORMED;
    }
    return rest.len;
}

static size_t gateway_length(uint8_t form, struct bytes rest)
{
    switch (form & 0x7f) {
    case DNS_GATEWAY_NONE: return 0;
    case DNS_GATEWAY_IPV4: return 4;
    case DNS_GATEWAY_IPV6: return 16;
    case DNS_GATEWAY_NAME: return name_length(rest);
    default: return rest.len;
    }
}

static size_t hip_key_length(struct bytes rest)
{
    if (rest.len < 4 || rest.data[0] == 0 || be16_get(rest.data + 2) == 0)
        return MALFORMED;
    return 4u + rest.data[0] + be16_get(rest.data + 2);
}

static size_t field_length(enum dns_field_kind kind, struct bytes data, struct bytes rest)
{
    switch (kind) {
    case DNS_FIELD_U8:
    case DNS_FIELD_ALGORITHM:
    case DNS_FIELD_DIGEST_TYPE:
    case DNS_FIELD_PROTOCOL:
    case DNS_FIELD_SCHEME:
    case DNS_FIELD_RELAY_TYPE: return 1;
    case DNS_FIELD_U16:
    case DNS_FIELD_CERT_TYPE:
    case DNS_FIELD_RRTYPE: return 2;
    case DNS_FIELD_U32:
    case DNS_FIELD_PERIOD:
    case DNS_FIELD_IPV4: return 4;
    case DNS_FIELD_EUI48: return 6;
    case DNS_FIELD_EUI64:
    case DNS_FIELD_ILNP64: return 8;
    case DNS_FIELD_IPV6: return 16;
    case DNS_FIELD_NAME:
    case DNS_FIELD_EXACT_NAME: return name_length(rest);
    case DNS_FIELD_STRING:
    case DNS_FIELD_TAG: return string_length(rest);
    case DNS_FIELD_GATEWAY: return gateway_length(data.data[1], rest);
    case DNS_FIELD_HIP_KEY: return hip_key_length(rest);
    case DNS_FIELD_STRINGS: return rest.len ? list_length(rest, string_length) : MALFORMED;
    case DNS_FIELD_OPTIONAL_STRING: return rest.len ? string_length(rest) : 0;
    case DNS_FIELD_NAMES: return list_length(rest, name_length);
    case DNS_FIELD_HEX:
    case DNS_FIELD_BASE64:
    case DNS_FIELD_NSAP: return rest.len ? rest.len : MALFORMED;
    default: return rest.len;
    }
}

bool dns_rdata_field(enum dns_field_kind kind, struct bytes data, size_t *at, struct bytes *field)
{
    struct bytes rest = *at ? bytes_of(data.data + *at, data.len - *at) : data;
    size_t len = field_length(kind, data, rest);
    if (len > rest.len)
        return false;
    *field = bytes_of(rest.data, len);
    *at += len;
    return true;
}

static const char *field_problem(enum dns_field_kind kind, struct bytes field)
{
    switch (kind) {
    case DNS_FIELD_TAG: return dns_rule_tag(field);
    case DNS_FIELD_TYPE_BITMAP: return dns_rule_type_bitmap(field);
    case DNS_FIELD_PORT_BITMAP: return dns_rule_port_bitmap(field);
    case DNS_FIELD_SVC_PARAMS: return dns_rule_svc_params(field);
    case DNS_FIELD_PREFIXES: return dns_rule_prefixes(field);
    case DNS_FIELD_LOCATION: return dns_rule_location(field);
    case DNS_FIELD_ATMA: return dns_rule_atma(field);
    case DNS_FIELD_A6: return dns_rule_a6(field);
    default: return NULL;
    }
}

const char *dns_rdata_problem(uint16_t type, struct bytes data)
{
    const struct dns_rrtype *layout = dns_rrtype_find(type);
    size_t at = 0;
    if (data.len > DNS_DATA_MAX)
        return "the data is longer than 64,000 bytes";
    for (const struct dns_field *f = layout->fields; f->kind != DNS_FIELD_END; f++) {
        struct bytes field;
        if (!dns_rdata_field(f->kind, data, &at, &field))
            return "a field is truncated or malformed";
        const char *problem = field_problem(f->kind, field);
        if (problem)
            return problem;
    }
    if (at < data.len)
        return "extra bytes follow the last field";
    return layout->rule ? layout->rule(data) : NULL;
}

/* ---- names in data ---- */

/* Returns the number of DNS_FIELD_NAME fields, which are adjacent in every type, and the offset of the first. */
static unsigned find_names(uint16_t type, struct bytes data, size_t *offset)
{
    const struct dns_field *fields = dns_rrtype_find(type)->fields, *first = fields;
    struct bytes skipped;
    unsigned count = 0;
    *offset = 0;
    while (first->kind != DNS_FIELD_END && first->kind != DNS_FIELD_NAME)
        first++;
    while (first[count].kind == DNS_FIELD_NAME)
        count++;
    for (; count > 0 && fields < first; fields++)
        if (!dns_rdata_field(fields->kind, data, offset, &skipped))
            return 0;
    return count;
}

size_t dns_rdata_expand(uint16_t type, struct bytes message, struct bytes data, uint8_t *out)
{
    size_t len;
    unsigned names = find_names(type, data, &len);
    size_t begin = (size_t)(data.data - message.data), at = begin + len, end = begin + data.len;
    memcpy(out, data.data, len);
    for (; names > 0; names--) {
        size_t name = dns_name_read(message, &at, out + len);
        if (name == 0 || at > end)
            return 0;
        len += name;
    }
    if (len + (end - at) > DNS_DATA_MAX)
        return 0;
    memcpy(out + len, message.data + at, end - at);
    return len + (end - at);
}

/* Data, and the range of its bytes that holds names. */
struct canonical {
    struct bytes data;
    size_t names_begin, names_end;
};

static struct canonical canonical_of(uint16_t type, struct bytes data)
{
    struct canonical c = {.data = data};
    struct bytes name;
    unsigned names = find_names(type, data, &c.names_begin);
    c.names_end = c.names_begin;
    while (names > 0 && dns_rdata_field(DNS_FIELD_NAME, data, &c.names_end, &name))
        names--;
    return c;
}

static uint8_t canonical_byte(const struct canonical *c, size_t at)
{
    uint8_t byte = c->data.data[at];
    if (at >= c->names_begin && at < c->names_end)
        dns_name_lower(&byte, 1);
    return byte;
}

int dns_rdata_compare(uint16_t type, struct bytes a, struct bytes b)
{
    struct canonical x = canonical_of(type, a), y = canonical_of(type, b);
    for (size_t at = 0; at < a.len && at < b.len; at++) {
        int difference = canonical_byte(&x, at) - canonical_byte(&y, at);
        if (difference)
            return difference;
    }
    return (a.len > b.len) - (a.len < b.len);
}

struct bytes dns_rdata_target(uint16_t type, struct bytes data)
{
    size_t skip = type == DNS_MX ? 2 : type == DNS_SRV ? 6 : 0;
    return type == DNS_NS || skip ? bytes_of(data.data + skip, data.len - skip) : (struct bytes){0};
}
