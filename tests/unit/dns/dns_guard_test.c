/* Cookies as in RFC 9018, appendix A, and how much a network gets without one. */
#include <string.h>

#include "dns/zone/guard.h"
#include "unit/dns/dns_support.h"

static const uint8_t OWN[] = {0x24, 0x64, 0xc4, 0xab, 0xcf, 0x10, 0xc9, 0x57};

static int make_guard(void **state)
{
    static struct dns_guard guard;
    /* e5e973e5a6b2a43f48e7dc849e37bfcf, as two little-endian numbers */
    guard = (struct dns_guard){.secret = {UINT64_C(0x3fa4b2a6e573e9e5), UINT64_C(0xcfbf379e84dce748)},
                               .date_s = 1559731985,
                               .now_us = 1000000000,
                               .per_second = 100};
    *state = &guard;
    return 0;
}

static struct dns_client client_at(uint8_t a, uint8_t b, uint8_t c, uint8_t d)
{
    return (struct dns_client){.ip_bytes = 4, .ip = {a, b, c, d}};
}

static void cookies_are_those_of_the_rfc(void **state)
{
    struct dns_guard *g = *state;
    static const uint8_t FIRST[] = {1,    0,    0,    0,    0x5c, 0xf7, 0x9f, 0x11,
                                    0x1f, 0x81, 0x30, 0xc3, 0xee, 0xe2, 0x94, 0x80};
    static const uint8_t LATER[] = {1,    0,    0,    0,    0x5c, 0xf7, 0xa8, 0x71,
                                    0xd4, 0xa5, 0x64, 0xa1, 0x44, 0x2a, 0xca, 0x77};
    struct dns_client client = client_at(198, 51, 100, 100);
    struct dns_question q = {.cookie_len = DNS_COOKIE_OWN};
    memcpy(q.cookie, OWN, sizeof OWN);
    assert_int_equal(dns_guard_judge(g, &client, &q), DNS_PASS);
    assert_int_equal(q.cookie_len, DNS_COOKIE_BYTES);
    assert_memory_equal(q.cookie + DNS_COOKIE_OWN, FIRST, sizeof FIRST);
    assert_int_equal(dns_guard_judge(g, &client, &q), DNS_PASS);
    assert_memory_equal(q.cookie + DNS_COOKIE_OWN, FIRST, sizeof FIRST);
    g->date_s = 1559734385; /* 40 minutes later it is renewed */
    assert_int_equal(dns_guard_judge(g, &client, &q), DNS_PASS);
    assert_memory_equal(q.cookie + DNS_COOKIE_OWN, LATER, sizeof LATER);
}

static unsigned passed(struct dns_guard *g, const struct dns_client *client, const struct dns_question *q,
                       unsigned asked)
{
    unsigned count = 0;
    for (unsigned i = 0; i < asked; i++) {
        struct dns_question again = *q;
        count += dns_guard_judge(g, client, &again) == DNS_PASS;
    }
    return count;
}

static void a_network_gets_so_much_and_who_has_a_cookie_all(void **state)
{
    struct dns_guard *g = *state;
    struct dns_client client = client_at(198, 51, 100, 100), neighbour = client_at(198, 51, 100, 7),
                      other = client_at(203, 0, 113, 1), near = client_at(127, 0, 0, 1);
    struct dns_question none = {0}, known = {.cookie_len = DNS_COOKIE_OWN};
    (void)dns_guard_judge(g, &client, &known);
    struct dns_question forged = known;
    forged.cookie[DNS_COOKIE_BYTES - 1] ^= 1;

    unsigned first = passed(g, &client, &none, 1000);
    assert_in_range(first, 1, 12); /* a tenth of a second's at once */
    assert_int_equal(passed(g, &neighbour, &none, 1000), 0);
    assert_int_equal(passed(g, &client, &forged, 1000), 0);
    assert_int_equal(passed(g, &neighbour, &known, 1000), 0); /* that cookie is another's */
    assert_int_equal(passed(g, &client, &known, 1000), 1000);
    assert_in_range(passed(g, &other, &none, 1000), 1, 12);
    near.near = client.tcp = true;
    assert_int_equal(passed(g, &near, &none, 1000), 1000);
    assert_int_equal(passed(g, &client, &none, 1000), 1000);
    client.tcp = false;
    g->now_us += 1000000;
    assert_in_range(passed(g, &client, &none, 1000), 1, 12);

    unsigned by_tcp = 0;
    for (int i = 0; i < 100; i++)
        by_tcp += dns_guard_judge(g, &client, &none) == DNS_PASS_TCP;
    assert_int_equal(by_tcp, 50);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(cookies_are_those_of_the_rfc, make_guard),
        cmocka_unit_test_setup(a_network_gets_so_much_and_who_has_a_cookie_all, make_guard),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
