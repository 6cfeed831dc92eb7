/* Answers that involve a DNAME record (RFC 6672). */
#include <stdio.h>

#include "unit/dns/dns_support.h"

#define SOA   "ns lab. 60 IN SOA ns.lab. root.lab. 1 7200 600 86400 60\n"
#define OLD   "an old.lab. 30 IN DNAME new.lab.\n"
#define LABEL "abcdefghijklmnopqrstuvwxyzabcdefghijklmnopqrstuvwxyzabcdefghijk"
#define LONG  LABEL "." LABEL "." LABEL ".net."

static const char LAB[] = "$TTL 60\n"
                          "@ SOA ns root 1 7200 600 86400 60\n"
                          "@ NS ns\n"
                          "ns A 10.0.0.1\n"
                          "old 30 DNAME new\n"
                          "old MX 10 hidden.old\n"
                          "hidden.old A 10.0.0.66\n"
                          "*.old A 10.0.0.67\n"
                          "kid.old NS ns.example.\n"
                          "deep.old DNAME example.\n"
                          "www.new A 10.0.0.7\n"
                          "again.new CNAME www.old\n"
                          "cut NS ns.example.\n"
                          "cut DNAME new\n"
                          "self DNAME self\n"
                          "grow DNAME x.grow\n"
                          "long DNAME " LONG "\n";

static int make_lab(void **state)
{
    return lab_make(state, LAB);
}

static void names_below_are_redirected(void **state)
{
    asks(*state, "? www.old.lab A\n= NOERROR aa\n" OLD
                 "an www.old.lab. 30 IN CNAME www.new.lab.\nan www.new.lab. 60 IN A 10.0.0.7\n"
                 "? www.old.lab CNAME\n= NOERROR aa\n" OLD "an www.old.lab. 30 IN CNAME www.new.lab.\n"
                 "? www.old.lab MX\n= NOERROR aa\n" OLD "an www.old.lab. 30 IN CNAME www.new.lab.\n" SOA);
}

static void the_owner_is_not_redirected(void **state)
{
    asks(*state, "? old.lab DNAME\n= NOERROR aa\n" OLD "? old.lab A\n= NOERROR aa\n" SOA);
}

static void everything_below_is_occluded(void **state)
{
    asks(*state,
         "? hidden.old.lab A\n= NXDOMAIN aa\n" OLD "an hidden.old.lab. 30 IN CNAME hidden.new.lab.\n" SOA
         "? x.kid.old.lab A\n= NXDOMAIN aa\n" OLD "an x.kid.old.lab. 30 IN CNAME x.kid.new.lab.\n" SOA
         "? x.deep.old.lab A\n= NXDOMAIN aa\n" OLD "an x.deep.old.lab. 30 IN CNAME x.deep.new.lab.\n" SOA
         "? old.lab MX\n= NOERROR aa\nan old.lab. 60 IN MX 10 hidden.old.lab.\n");
}

static void a_delegation_occludes_a_dname(void **state)
{
    asks(*state, "? www.cut.lab A\n= NOERROR\nns cut.lab. 60 IN NS ns.example.\n");
}

static void a_dname_appears_once_and_loops_end(void **state)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    asks(*state, "? again.old.lab A\n= NOERROR aa\n" OLD
                 "an again.old.lab. 30 IN CNAME again.new.lab.\nan again.new.lab. 60 IN CNAME www.old.lab.\n"
                 "an www.old.lab. 30 IN CNAME www.new.lab.\nan www.new.lab. 60 IN A 10.0.0.7\n"
                 "? a.self.lab A\n= NOERROR aa\nan self.lab. 60 IN DNAME self.lab.\n"
                 "an a.self.lab. 60 IN CNAME a.self.lab.\n");
    assert_true(ask(*state, bytes_of(in, question("a.grow.lab", "A", in)), DNS_UDP_MOST, out) > 0);
    assert_int_equal(be16_get(out + 6), 1 + 16);
}

/* The target has 197 bytes, so a label of 57 characters just fits. */
static void a_name_that_becomes_too_long_is_yxdomain(void **state)
{
    char text[1200];
    (void)snprintf(text, sizeof text,
                   "? %.58s.long.lab A\n= YXDOMAIN aa\nan long.lab. 60 IN DNAME " LONG "\n", LABEL);
    asks(*state, text);
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    (void)snprintf(text, sizeof text, "%.57s.long.lab", LABEL);
    assert_true(ask(*state, bytes_of(in, question(text, "A", in)), DNS_UDP_MOST, out) > 0);
    assert_int_equal(out[3] & 0xf, DNS_NOERROR);
    assert_int_equal(be16_get(out + 6), 2);
}

static void an_apex_redirects_into_another_zone(void **state)
{
    zone_add(*state, "alias", "$TTL 60\n@ SOA ns.lab. root 1 7200 600 86400 60\n@ NS ns.lab.\n@ DNAME lab.\n",
             1);
    asks(*state, "? ns.alias A\n= NOERROR aa\nan alias. 60 IN DNAME lab.\nan ns.alias. 60 IN CNAME ns.lab.\n"
                 "an ns.lab. 60 IN A 10.0.0.1\n"
                 "? alias NS\n= NOERROR aa\nan alias. 60 IN NS ns.lab.\n");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_below_are_redirected),
        cmocka_unit_test(the_owner_is_not_redirected),
        cmocka_unit_test(everything_below_is_occluded),
        cmocka_unit_test(a_delegation_occludes_a_dname),
        cmocka_unit_test(a_dname_appears_once_and_loops_end),
        cmocka_unit_test(a_name_that_becomes_too_long_is_yxdomain),
        cmocka_unit_test(an_apex_redirects_into_another_zone),
    };
    return cmocka_run_group_tests(tests, make_lab, lab_free);
}
