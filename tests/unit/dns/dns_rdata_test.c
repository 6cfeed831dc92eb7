/* Validation, decompression and comparison of record data in wire format. */
#include "dns/zone/rdata.h"
#include "dns/zone/rdata_regexp.h"
#include "unit/dns/dns_support.h"

#define WIRE(literal) bytes_of(literal, sizeof(literal) - 1)

static uint16_t type_of(const char *name)
{
    return dns_rrtype_number(bytes_str(name));
}

static void every_type_is_found_by_its_name(void **state)
{
    char spare[DNS_RRTYPE_TEXT_MAX];
    for (unsigned number = 1; number <= UINT16_MAX; number++)
        assert_int_equal(type_of(dns_rrtype_name((uint16_t)number, spare)), number);
    assert_int_equal(type_of("https"), 65);
    assert_int_equal(type_of("TYPE65537"), 0);
    assert_int_equal(type_of("TYPE1x"), 0);
}

static void malformed_data_is_invalid_but_stays_readable(void **state)
{
    const struct {
        const char *type;
        struct bytes good, bad;
    } cases[] = {
        {"TXT", WIRE("\2ab\0"), WIRE("\5ab")},
        {"TXT", WIRE("\0"), WIRE("")},
        {"HINFO", WIRE("\1a\1b"), WIRE("\1a\1b\1c")},
        {"NAPTR", WIRE("\0\1\0\1\0\0\0\1a\0"), WIRE("\0\1\0\1\0\0\0\1a\300\14")},
        {"CAA", WIRE("\0\5issue"), WIRE("\0\0issue")},
        {"DS", WIRE("\0\1\10\11x"), WIRE("\0\1\10\2x")},
        {"HTTPS", WIRE("\0\1\0\0\3\0\2ab"), WIRE("\0\1\0\0\3\0\1a")},
        {"HTTPS", WIRE("\0\1\0\0\11\0\0\0\12\0\0"), WIRE("\0\1\0\0\12\0\0\0\11\0\0")},
        {"CSYNC", WIRE("\0\0\0\1\0\0\0\1\100"), WIRE("\0\0\0\1\0\0\0\1\0")},
        {"APL", WIRE("\0\1\10\1\12"), WIRE("\0\1\41\1\12")},
        {"DNAME", WIRE("\1a\0"), WIRE("\1a")},
    };
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        uint16_t type = type_of(cases[i].type);
        assert_null(dns_rdata_problem(type, cases[i].good));
        assert_non_null(dns_rdata_problem(type, cases[i].bad));
        assert_true(dns_rdata_readable(type, cases[i].bad));
    }
}

static void names_are_decompressed(void **state)
{
    const struct {
        const char *type;
        struct bytes message, expanded; /* The message is the name "lab." and then the data. */
    } cases[] = {
        {"SRV", WIRE("\3lab\0\0\1\0\2\0\3\1a\300\0"), WIRE("\0\1\0\2\0\3\1a\3lab\0")},
        {"NAPTR", WIRE("\3lab\0\0\1\0\2\1s\2\300\0\0\300\0"), WIRE("\0\1\0\2\1s\2\300\0\0\3lab\0")},
        {"RP", WIRE("\3lab\0\300\0\1a\300\0"), WIRE("\3lab\0\1a\3lab\0")},
        {"PX", WIRE("\3lab\0\0\1\300\0\300\0"), WIRE("\0\1\3lab\0\3lab\0")},
        {"TYPE999", WIRE("\3lab\0\300\0"), WIRE("\300\0")},
        {"AFSDB", WIRE("\3lab\0\0\1\300\7"), WIRE("")},
    };
    static uint8_t out[DNS_DATA_MAX];
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        struct bytes message = cases[i].message, data = bytes_of(message.data + 5, message.len - 5);
        size_t len = dns_rdata_expand(type_of(cases[i].type), message, data, out);
        assert_true(bytes_eq(bytes_of(out, len), cases[i].expanded));
    }
}

static void only_names_are_compared_without_case(void **state)
{
    assert_true(dns_rdata_equal(DNS_SRV, WIRE("\0\0\0\0\0a\1x\0"), WIRE("\0\0\0\0\0a\1X\0")));
    assert_false(dns_rdata_equal(DNS_SRV, WIRE("\0\0\0\0\0a\1x\0"), WIRE("\0\0\0\0\0A\1x\0")));
    assert_true(
        dns_rdata_equal(type_of("NAPTR"), WIRE("\0\1\0\1\1s\0\0\1x\0"), WIRE("\0\1\0\1\1s\0\0\1X\0")));
    assert_false(
        dns_rdata_equal(type_of("NAPTR"), WIRE("\0\1\0\1\1s\0\0\1x\0"), WIRE("\0\1\0\1\1S\0\0\1x\0")));
    assert_false(dns_rdata_equal(DNS_TXT, WIRE("\1a"), WIRE("\1A")));
    assert_true(dns_rdata_compare(DNS_NS, WIRE("\1a\0"), WIRE("\1B\0")) < 0);
}

static void naptr_expressions_are_checked(void **state)
{
    const char *good[] = {"!^.*$!sip:a@b!", "/^\\+1([0-9]{3,4})(a|b)?$/\\2\\1/i", "![]a[:digit:]-]\\!!!",
                          "!()!!"};
    const char *bad[] = {"x",         "!a!b",      "!a!b!x",       "!!b!",        "1a1b1",
                         "!^+1!b!",   "!a**!b!",   "!(a!b!",       "!(a|)!!",     "!(a)!\\2!",
                         "![a!b!",    "![z-a]!b!", "![+-[=a=]]!!", "![[:no:]]!!", "!a{3,2}!!",
                         "!a{256}!!", "!a!\\0!",   "!a!b\\"};
    for (size_t i = 0; i < sizeof good / sizeof *good; i++)
        if (!dns_regexp_valid(bytes_str(good[i])))
            fail_msg("%s is refused", good[i]);
    for (size_t i = 0; i < sizeof bad / sizeof *bad; i++)
        if (dns_regexp_valid(bytes_str(bad[i])))
            fail_msg("%s is accepted", bad[i]);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(every_type_is_found_by_its_name),
        cmocka_unit_test(malformed_data_is_invalid_but_stays_readable),
        cmocka_unit_test(names_are_decompressed),
        cmocka_unit_test(only_names_are_compared_without_case),
        cmocka_unit_test(naptr_expressions_are_checked),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
