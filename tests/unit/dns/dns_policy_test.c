/* Grants of TSIG keys. */
#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <stdint.h>
#include <cmocka.h>

#include "dns/zone/policy.h"
#include "dns/zone/rdata.h"
#include "kv_error.h"

static struct bytes wire(const char *text, uint8_t out[DNS_NAME_MAX])
{
    return bytes_of(out, dns_policy_name(bytes_str(text), out));
}

static bool allows(const char *line, const char *owner, uint16_t type)
{
    struct dns_policy policy = {0};
    uint8_t names[3][DNS_NAME_MAX];
    char why[200];
    assert_int_equal(dns_policy_add(&policy, bytes_str(line), why, sizeof why), KV_OK);
    bool allowed = dns_policy_allows_change(&policy, wire("k", names[0]), wire("a.lab", names[1]),
                                            wire(owner, names[2]), type);
    dns_policy_deinit(&policy);
    return allowed;
}

static void names_match_at_label_boundaries(void **state)
{
    (void)state;
    assert_true(allows("K. update A.lab. WWW.a.lab a", "www.a.lab", DNS_A));
    assert_false(allows("k update a.lab www.a.lab A", "x.www.a.lab", DNS_A));
    assert_true(allows("k update a.lab *.h.a.lab A", "x.y.h.a.lab", DNS_A));
    assert_false(allows("k update a.lab *.h.a.lab A", "h.a.lab", DNS_A));
    assert_false(allows("k update a.lab *.h.a.lab A", "xh.a.lab", DNS_A));
    assert_true(allows("k update * _c.* A # a comment", "_c.x.a.lab", DNS_A));
    assert_false(allows("k update * _c.* A", "_cc.a.lab", DNS_A));
    assert_false(allows("k update * _c.* A", "x._c.a.lab", DNS_A));
}

static void key_action_zone_and_type_must_all_match(void **state)
{
    (void)state;
    assert_true(allows("k update * * A,TXT", "a.lab", DNS_TXT));
    assert_false(allows("k update * * A,TXT", "a.lab", DNS_NS));
    assert_false(allows("k update * * A,TXT", "a.lab", DNS_ANY));
    assert_true(allows("k update * * *", "a.lab", DNS_ANY));
    assert_false(allows("j update * * *", "a.lab", DNS_A));
    assert_false(allows("k update lab * *", "a.lab", DNS_A));
    assert_false(allows("k transfer *", "a.lab", DNS_A));
    assert_false(allows("  # k update * * *", "a.lab", DNS_A));
}

static void mistakes_are_refused(void **state)
{
    static const char *const LINES[] = {"k",
                                        "k update a.lab *",
                                        "k update a.lab * A TXT",
                                        "k transfer a.lab *",
                                        "* transfer *",
                                        "k transfer *.lab",
                                        "k transfer a.lab,b.lab",
                                        "k update a.lab www A",
                                        "k update a.lab a.*.a.lab A",
                                        "k update a.lab * A,",
                                        "k update a.lab * ANY"};
    (void)state;
    for (size_t i = 0; i < sizeof LINES / sizeof *LINES; i++) {
        struct dns_policy policy = {0};
        char why[200];
        assert_int_equal(dns_policy_add(&policy, bytes_str(LINES[i]), why, sizeof why), KV_E_INVALID);
        assert_int_equal(dns_policy_count(&policy), 0);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_match_at_label_boundaries),
        cmocka_unit_test(key_action_zone_and_type_must_all_match),
        cmocka_unit_test(mistakes_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
