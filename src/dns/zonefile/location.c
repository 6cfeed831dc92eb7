#include "dns/zonefile/location.h"

#include <ctype.h>
#include <inttypes.h>

#include "dns/zone/rdata_rules.h"

#define MINUTE           60000u    /* in thousandths of a second of arc */
#define ALTITUDE_ZERO_CM 10000000u /* The stored altitude counts from 100 km below the reference spheroid. */
#define SIZE_MAX_CM      UINT64_C(9000000000)

/* Reads a decimal fraction with at most `decimals` digits after the point, scaled by 10 to the power of `decimals`. */
static bool read_fixed_point(struct bytes text, size_t decimals, uint64_t max, uint64_t *value)
{
    struct bytes whole;
    dns_word_split(&text, '.', &whole);
    *value = 0;
    for (size_t i = 0; i < whole.len + decimals; i++) {
        int digit = i < whole.len ? whole.data[i] : i - whole.len < text.len ? text.data[i - whole.len] : '0';
        *value = *value * 10 + (uint64_t)(digit - '0');
        if (!isdigit(digit) || *value > max)
            return false;
    }
    return whole.len + text.len > 0 && text.len <= decimals;
}

static bool read_centimetres(struct bytes text, uint64_t max, uint64_t *value)
{
    text.len -= text.len > 0 && text.data[text.len - 1] == 'm';
    return read_fixed_point(text, 2, max, value);
}

/* DEGREES [MINUTES [SECONDS]] and one of the two letters of `hemispheres`, of which the first is positive. */
static bool scan_angle(struct dns_scan *s, uint32_t degrees_max, const char *hemispheres, uint32_t *out)
{
    const struct {
        size_t decimals;
        uint32_t max, unit;
        const char *name;
    } parts[] = {
        {0, degrees_max, DNS_LOC_DEGREE, "degrees"}, {0, 59, MINUTE, "minutes"}, {3, 59999, 1, "seconds"}};
    uint32_t angle = 0;
    for (size_t i = 0;; i++) {
        struct bytes text;
        uint64_t value;
        if (!dns_scan_unquoted(s, &text))
            return false;
        if (i > 0 && text.len == 1 && memchr(hemispheres, text.data[0], 2)) {
            *out = text.data[0] == (uint8_t)hemispheres[0] ? DNS_LOC_ZERO + angle : DNS_LOC_ZERO - angle;
            return true;
        }
        if (i == sizeof parts / sizeof *parts)
            return dns_scan_reject(s, text, "is not %c or %c", hemispheres[0], hemispheres[1]);
        if (!read_fixed_point(text, parts[i].decimals, parts[i].max, &value))
            return dns_scan_reject(s, text, "is not a valid number of %s", parts[i].name);
        angle += (uint32_t)value * parts[i].unit;
    }
}

static bool scan_altitude(struct dns_scan *s, uint32_t *out)
{
    struct bytes text;
    uint64_t cm;
    if (!dns_scan_unquoted(s, &text))
        return false;
    bool below = text.data[0] == '-';
    size_t sign = below || text.data[0] == '+';
    if (!read_centimetres(bytes_of(text.data + sign, text.len - sign),
                          below ? ALTITUDE_ZERO_CM : UINT32_MAX - ALTITUDE_ZERO_CM, &cm))
        return dns_scan_reject(s, text, "is not from -100000.00m to 42849672.95m");
    *out = (uint32_t)(below ? ALTITUDE_ZERO_CM - cm : ALTITUDE_ZERO_CM + cm);
    return true;
}

/* A size is stored as one digit and a power of ten, so the other digits are dropped. */
static bool scan_size(struct dns_scan *s, uint8_t *out)
{
    struct bytes text;
    uint64_t cm;
    unsigned exponent = 0;
    if (!dns_scan_unquoted(s, &text))
        return false;
    if (!read_centimetres(text, SIZE_MAX_CM, &cm))
        return dns_scan_reject(s, text, "is not from 0m to 90000000.00m");
    for (; cm > 9; cm /= 10)
        exponent++;
    *out = (uint8_t)(cm << 4 | exponent);
    return true;
}

bool dns_parse_location(struct dns_scan *s)
{
    uint8_t header[] = {0, 0x12, 0x16, 0x13}; /* version 0, and the default sizes of 1 m, 10 km and 10 m */
    uint32_t latitude = 0, longitude = 0, altitude = 0;
    s->field = "latitude";
    if (!scan_angle(s, 90, "NS", &latitude))
        return false;
    s->field = "longitude";
    if (!scan_angle(s, 180, "EW", &longitude))
        return false;
    s->field = "altitude";
    if (!scan_altitude(s, &altitude))
        return false;
    s->field = "size or precision";
    for (size_t i = 1; i < sizeof header && dns_scan_more(s); i++)
        if (!scan_size(s, &header[i]))
            return false;
    return dns_put_bytes(s, bytes_of(header, sizeof header)) && dns_put_number(s, latitude, 4) &&
           dns_put_number(s, longitude, 4) && dns_put_number(s, altitude, 4);
}

static void print_angle(FILE *out, uint32_t stored, const char *hemispheres)
{
    bool negative = stored < DNS_LOC_ZERO;
    uint32_t angle = negative ? DNS_LOC_ZERO - stored : stored - DNS_LOC_ZERO;
    fprintf(out, " %u %u %u.%03u %c", angle / DNS_LOC_DEGREE, angle / MINUTE % 60, angle / 1000 % 60,
            angle % 1000, hemispheres[negative]);
}

static void print_metres(FILE *out, const char *sign, uint64_t cm)
{
    fprintf(out, " %s%" PRIu64, sign, cm / 100);
    if (cm % 100)
        fprintf(out, ".%02" PRIu64, cm % 100);
    fputc('m', out);
}

bool dns_print_location(FILE *out, struct bytes field)
{
    if (field.data[0] != 0)
        return false;
    print_angle(out, be32_get(field.data + 4), "NS");
    print_angle(out, be32_get(field.data + 8), "EW");
    uint32_t altitude = be32_get(field.data + 12);
    if (altitude < ALTITUDE_ZERO_CM)
        print_metres(out, "-", ALTITUDE_ZERO_CM - altitude);
    else
        print_metres(out, "", altitude - ALTITUDE_ZERO_CM);
    for (size_t i = 1; i <= 3; i++) {
        uint64_t cm = field.data[i] >> 4;
        for (unsigned exponent = field.data[i] & 0xfu; exponent > 0; exponent--)
            cm *= 10;
        print_metres(out, "", cm);
    }
    return true;
}
