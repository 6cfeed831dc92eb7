#include "dns/zonefile/print.h"

#include <arpa/inet.h>
#include <stdlib.h>

#include "base/base64.h"
#include "dns/zonefile/address.h"
#include "dns/zonefile/location.h"
#include "dns/zonefile/svcb.h"
#include "kv_error.h"

void dns_print_escaped(FILE *out, uint8_t byte)
{
    if (byte < ' ' || byte > '~')
        fprintf(out, "\\%03u", byte);
    else if (byte == '"' || byte == '\\')
        fprintf(out, "\\%c", byte);
    else
        fputc(byte, out);
}

void dns_print_quoted(FILE *out, struct bytes text)
{
    fputc('"', out);
    for (size_t i = 0; i < text.len; i++)
        dns_print_escaped(out, text.data[i]);
    fputc('"', out);
}

void dns_print_base64(FILE *out, struct bytes data)
{
    for (size_t at = 0; at < data.len; at += 3) {
        char group[5];
        base64_encode(BASE64_STANDARD, bytes_of(data.data + at, data.len - at < 3 ? data.len - at : 3),
                      group);
        fputs(group, out);
    }
}

void dns_print_address(FILE *out, struct bytes address)
{
    char text[INET6_ADDRSTRLEN];
    fputs(inet_ntop(address.len == 4 ? AF_INET : AF_INET6, address.data, text, sizeof text), out);
}

static void print_hex(FILE *out, struct bytes data)
{
    for (size_t i = 0; i < data.len; i++)
        fprintf(out, "%02x", data.data[i]);
}

static void print_number(FILE *out, struct bytes field)
{
    uint32_t value = 0;
    for (size_t i = 0; i < field.len; i++)
        value = value << 8 | field.data[i];
    fprintf(out, "%u", value);
}

static void print_name(FILE *out, struct bytes name)
{
    char text[DNS_NAME_TEXT_MAX];
    dns_name_print(name, text);
    fprintf(out, "%s%s", text, name.len > 1 ? "." : "");
}

static void print_string(FILE *out, struct bytes string)
{
    dns_print_quoted(out, bytes_of(string.data + 1, string.len - 1));
}

/* ---- fields ----
 * Each function below writes a space before every word. One that returns false has met a value without a text form. */

static void print_word(FILE *out, void (*print)(FILE *, struct bytes), struct bytes value)
{
    fputc(' ', out);
    print(out, value);
}

static void print_each(FILE *out, enum dns_field_kind kind, void (*print)(FILE *, struct bytes),
                       struct bytes field)
{
    struct bytes item;
    for (size_t at = 0; dns_rdata_field(kind, field, &at, &item);)
        print_word(out, print, item);
}

static void print_hex_groups(FILE *out, struct bytes field, size_t size, char separator)
{
    for (size_t at = 0; at < field.len; at += size) {
        fputc(at ? separator : ' ', out);
        print_hex(out, bytes_of(field.data + at, size));
    }
}

static bool has_bit(struct bytes bitmap, size_t bit)
{
    return bitmap.data[bit / 8] & 0x80u >> bit % 8;
}

static void print_type(FILE *out, size_t type)
{
    char spare[DNS_RRTYPE_TEXT_MAX];
    fprintf(out, " %s", dns_rrtype_name((uint16_t)type, spare));
}

static void print_type_bitmap(FILE *out, struct bytes field)
{
    struct bytes header, bits;
    while (!bytes_take(&field, 2, &header) && !bytes_take(&field, header.data[1], &bits))
        for (size_t bit = 0; bit < bits.len * 8; bit++)
            if (has_bit(bits, bit))
                print_type(out, (size_t)header.data[0] << 8 | bit);
}

static void print_port_bitmap(FILE *out, struct bytes field)
{
    for (size_t port = 0; port < field.len * 8; port++)
        if (has_bit(field, port))
            fprintf(out, " %zu", port);
}

static bool print_gateway(FILE *out, uint8_t form, struct bytes field)
{
    switch (form & 0x7f) {
    case DNS_GATEWAY_NONE: fputs(" .", out); return true;
    case DNS_GATEWAY_IPV4:
    case DNS_GATEWAY_IPV6: print_word(out, dns_print_address, field); return true;
    case DNS_GATEWAY_NAME: print_word(out, print_name, field); return true;
    default: return false;
    }
}

static void print_hip_key(FILE *out, struct bytes field)
{
    struct bytes tag = bytes_of(field.data + 4, field.data[0]);
    fprintf(out, " %u", field.data[1]);
    print_word(out, print_hex, tag);
    print_word(out, dns_print_base64, bytes_of(tag.data + tag.len, be16_get(field.data + 2)));
}

static bool print_prefixes(FILE *out, struct bytes field)
{
    struct bytes header, significant;
    while (!bytes_take(&field, 4, &header) && !bytes_take(&field, header.data[3] & 0x7fu, &significant)) {
        uint8_t address[16] = {0};
        uint16_t family = be16_get(header.data);
        if (family != 1 && family != 2)
            return false;
        memcpy(address, significant.data, significant.len);
        fprintf(out, " %s%u:", header.data[3] & 0x80 ? "!" : "", family);
        dns_print_address(out, bytes_of(address, family == 1 ? 4 : 16));
        fprintf(out, "/%u", header.data[2]);
    }
    return true;
}

static bool print_field(FILE *out, enum dns_field_kind kind, struct bytes data, struct bytes field)
{
    switch (kind) {
    case DNS_FIELD_U8:
    case DNS_FIELD_ALGORITHM:
    case DNS_FIELD_DIGEST_TYPE:
    case DNS_FIELD_PROTOCOL:
    case DNS_FIELD_SCHEME:
    case DNS_FIELD_U16:
    case DNS_FIELD_CERT_TYPE:
    case DNS_FIELD_U32:
    case DNS_FIELD_PERIOD: print_word(out, print_number, field); break;
    case DNS_FIELD_RRTYPE: print_type(out, be16_get(field.data)); break;
    case DNS_FIELD_RELAY_TYPE: fprintf(out, " %d %d", field.data[0] >> 7, field.data[0] & 0x7f); break;
    case DNS_FIELD_IPV4:
    case DNS_FIELD_IPV6: print_word(out, dns_print_address, field); break;
    case DNS_FIELD_EUI48:
    case DNS_FIELD_EUI64: print_hex_groups(out, field, 1, '-'); break;
    case DNS_FIELD_ILNP64: print_hex_groups(out, field, 2, ':'); break;
    case DNS_FIELD_NAME:
    case DNS_FIELD_EXACT_NAME:
    case DNS_FIELD_NAMES: print_each(out, DNS_FIELD_NAME, print_name, field); break;
    case DNS_FIELD_STRING:
    case DNS_FIELD_STRINGS:
    case DNS_FIELD_OPTIONAL_STRING: print_each(out, DNS_FIELD_STRING, print_string, field); break;
    case DNS_FIELD_TAG: fprintf(out, " %.*s", field.data[0], (const char *)field.data + 1); break;
    case DNS_FIELD_TEXT: print_word(out, dns_print_quoted, field); break;
    case DNS_FIELD_GATEWAY: return print_gateway(out, data.data[1], field);
    case DNS_FIELD_HIP_KEY: print_hip_key(out, field); break;
    case DNS_FIELD_HEX:
    case DNS_FIELD_OPTIONAL_HEX:
        if (field.len > 0)
            print_word(out, print_hex, field);
        break;
    case DNS_FIELD_BASE64:
    case DNS_FIELD_OPTIONAL_BASE64:
    case DNS_FIELD_BASE64_OR_DASH:
        if (field.len > 0)
            print_word(out, dns_print_base64, field);
        else if (kind == DNS_FIELD_BASE64_OR_DASH)
            fputs(" -", out);
        break;
    case DNS_FIELD_NSAP:
        fputs(" 0x", out);
        print_hex(out, field);
        return field.len <= DNS_NSAP_BYTES_MAX;
    case DNS_FIELD_TYPE_BITMAP: print_type_bitmap(out, field); break;
    case DNS_FIELD_PORT_BITMAP: print_port_bitmap(out, field); break;
    case DNS_FIELD_SVC_PARAMS: dns_print_svc_params(out, field); break;
    case DNS_FIELD_PREFIXES: return print_prefixes(out, field);
    case DNS_FIELD_LOCATION: return dns_print_location(out, field);
    case DNS_FIELD_ATMA:
    case DNS_FIELD_A6:
    case DNS_FIELD_OPAQUE:
    case DNS_FIELD_END: return false;
    }
    return true;
}

static bool print_fields(FILE *out, uint16_t type, struct bytes data)
{
    size_t at = 0;
    for (const struct dns_field *f = dns_rrtype_find(type)->fields; f->kind != DNS_FIELD_END; f++) {
        struct bytes field;
        if (!dns_rdata_field(f->kind, data, &at, &field) || !print_field(out, f->kind, data, field))
            return false;
    }
    return true;
}

int dns_print_data(uint16_t type, struct bytes data, struct buf *out)
{
    char *text = NULL;
    size_t len = 0;
    FILE *stream = open_memstream(&text, &len);
    if (!stream)
        return KV_E_NO_MEMORY;
    if (data.len == 0 || !dns_rdata_valid(type, data) || !print_fields(stream, type, data)) {
        /* The stream's length is its position when it is closed, so this discards what was printed. */
        (void)fseek(stream, 0, SEEK_SET);
        fprintf(stream, " \\# %zu%s", data.len, data.len ? " " : "");
        print_hex(stream, data);
    }
    bool failed = ferror(stream);
    failed |= fclose(stream) != 0;
    int rc = failed ? KV_E_NO_MEMORY : buf_append(out, bytes_of(text + 1, len - 1));
    free(text);
    return rc;
}
