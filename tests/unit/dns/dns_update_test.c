/* Changing a zone by messages (RFC 2136), written as for nsupdate. */
#include <ldns/ldns.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "dns/zonefile/dns_text.h"
#include "dns/zone/update.h"
#include "unit/dns/dns_shortcuts.h"
#include "unit/dns/dns_support.h"

static const char LAB[] = "$TTL 60\n"
                          "@ SOA ns root 10 7200 600 86400 60\n"
                          "@ NS ns\n"
                          "@ NS ns2\n"
                          "@ MX 10 mail\n"
                          "ns A 10.0.0.1\n"
                          "www A 10.0.0.7\n"
                          "www A 10.0.0.8\n"
                          "www TXT hello\n"
                          "shop CNAME www\n";

static int make_lab(void **state)
{
    return lab_make(state, LAB);
}

/* ---- messages ---- */

static ldns_rr *bare(const char *name, const char *type, ldns_rr_class class)
{
    ldns_rr *rr = ldns_rr_new();
    ldns_rr_set_owner(rr, ldns_dname_new_frm_str(name));
    ldns_rr_set_type(rr, type ? (ldns_rr_type)dns_text_type(type) : LDNS_RR_TYPE_ANY);
    ldns_rr_set_class(rr, class);
    ldns_rr_set_ttl(rr, 0);
    ldns_rr_set_question(rr, false);
    return rr;
}

static ldns_rr *full(const char *name, const char *rest, ldns_rr_class class)
{
    char text[400];
    ldns_rr *rr;
    (void)snprintf(text, sizeof text, "%s 0 IN %s", name, rest);
    if (class == LDNS_RR_CLASS_IN && *rest >= '0' && *rest <= '9')
        (void)snprintf(text, sizeof text, "%s %s", name, rest);
    assert_int_equal(ldns_rr_new_frm_str(&rr, text, 0, NULL, NULL), LDNS_STATUS_OK);
    ldns_rr_set_class(rr, class);
    return rr;
}

/* One line of nsupdate: "prereq yxrrset NAME TYPE", "add NAME TTL TYPE DATA", "delete NAME ...". */
static void put_line(char *line, ldns_rr_list *conditions, ldns_rr_list *changes)
{
    char *word = strsep(&line, " "), *name;
    if (strcmp(word, "prereq") == 0) {
        word = strsep(&line, " ");
        name = strsep(&line, " ");
        ldns_rr_class class = word[0] == 'y' ? LDNS_RR_CLASS_ANY : LDNS_RR_CLASS_NONE;
        bool exact = line && strchr(line, ' ');
        ldns_rr_list_push_rr(conditions,
                             exact ? full(name, line, LDNS_RR_CLASS_IN) : bare(name, line, class));
        return;
    }
    name = strsep(&line, " ");
    if (strcmp(word, "add") == 0)
        ldns_rr_list_push_rr(changes, full(name, line, LDNS_RR_CLASS_IN));
    else if (line && strchr(line, ' '))
        ldns_rr_list_push_rr(changes, full(name, line, LDNS_RR_CLASS_NONE));
    else
        ldns_rr_list_push_rr(changes, bare(name, line, LDNS_RR_CLASS_ANY));
}

static size_t message(const char *lines, uint8_t *out)
{
    ldns_rr_list *conditions = ldns_rr_list_new(), *changes = ldns_rr_list_new();
    char *copy = strdup(lines), *rest = copy;
    for (char *line; (line = strsep(&rest, "\n")) != NULL;)
        if (*line)
            put_line(line, conditions, changes);
    ldns_pkt *p =
        ldns_update_pkt_new(ldns_dname_new_frm_str("lab"), LDNS_RR_CLASS_IN, conditions, changes, NULL);
    uint8_t *wire;
    size_t len;
    assert_int_equal(ldns_pkt2wire(&wire, p, &len), LDNS_STATUS_OK);
    memcpy(out, wire, len);
    free(wire);
    ldns_pkt_free(p);
    ldns_rr_list_deep_free(conditions);
    ldns_rr_list_deep_free(changes);
    free(copy);
    return len;
}

/* Sends it: the rcode. If its conditions hold, the zone is changed. */
static unsigned update(struct dns_zones *zones, const char *lines)
{
    static uint64_t origin;
    uint8_t in[DNS_MESSAGE_MAX];
    struct dns_question q;
    struct dns_wish wish;
    struct buf part = {0};
    struct bytes asked = bytes_of(in, message(lines, in));
    assert_true(dns_question_read(asked, &q));
    assert_int_equal(q.rcode, DNS_NOERROR);
    assert_int_equal(q.opcode, DNS_OP_UPDATE);
    struct dns_zone *zone = dns_zones_get(zones, dns_question_name(&q));
    unsigned rcode = dns_wish_read(asked, &q, &wish);
    rcode = rcode ? rcode : dns_wish_check(&wish, zone);
    if (rcode)
        return rcode;
    struct dns_change change = {.zone = zone};
    bool news;
    assert_int_equal(dns_wish_apply(&wish, &change), 0);
    if (dns_change_is_any(&change)) {
        assert_int_equal(dns_change_write(&change, dns_zone_next_tag(zone, 2, ++origin), &part), 0);
        assert_int_equal(dns_zones_apply(zones, buf_bytes(&part), &zone, &news), 0);
        assert_true(news);
    }
    dns_change_deinit(&change);
    buf_deinit(&part);
    return DNS_NOERROR;
}

/* ---- tests ---- */

static void conditions_say_what_does_not_hold(void **state)
{
    static const struct {
        const char *line;
        unsigned rcode;
    } CASES[] = {
        {"prereq yxdomain www.lab", DNS_NOERROR},
        {"prereq yxdomain no.lab", DNS_NXDOMAIN},
        {"prereq nxdomain www.lab", DNS_YXDOMAIN},
        {"prereq nxdomain no.lab", DNS_NOERROR},
        {"prereq yxrrset www.lab TXT", DNS_NOERROR},
        {"prereq yxrrset www.lab MX", DNS_NXRRSET},
        {"prereq nxrrset WWW.lab TXT", DNS_YXRRSET},
        {"prereq nxrrset www.lab MX", DNS_NOERROR},
        {"prereq yxrrset www.lab TXT hello", DNS_NOERROR},
        {"prereq yxrrset www.lab TXT hallo", DNS_NXRRSET},
        {"prereq yxrrset lab MX 10 MAIL.lab.", DNS_NOERROR},
        /* All of a set, or it is another one. */
        {"prereq yxrrset www.lab A 10.0.0.7", DNS_NXRRSET},
        {"prereq yxrrset www.lab A 10.0.0.7\nprereq yxrrset www.lab A 10.0.0.8", DNS_NOERROR},
        {"prereq yxrrset www.lab A 10.0.0.7\nprereq yxrrset www.lab A 10.0.0.7", DNS_NXRRSET},
        {"prereq yxrrset www.lab A 10.0.0.8\nprereq yxrrset www.lab TXT hello\nprereq yxrrset www.lab A "
         "10.0.0.7",
         DNS_NOERROR},
        {"prereq yxrrset www.lab A 10.0.0.8\nprereq yxrrset www.lab TXT hello", DNS_NXRRSET},
        {"prereq yxrrset www.lab TXT hello\nprereq yxrrset www.lab TXT hello", DNS_NXRRSET},
        /* Data is compared after all other prerequisites. */
        {"prereq yxrrset www.lab TXT hallo\nprereq nxdomain www.lab", DNS_YXDOMAIN},
        {"prereq yxdomain example.com", DNS_NOTZONE},
    };
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        unsigned rcode = update(*state, CASES[i].line);
        if (rcode != CASES[i].rcode)
            fail_msg("%s: %u", CASES[i].line, rcode);
    }
}

static void changes_come_in_their_order(void **state)
{
    assert_int_equal(update(*state, "delete www.lab A\nadd www.lab 30 A 10.0.0.9\nadd new.lab 30 A 10.0.0.1\n"
                                    "delete new.lab\nadd new.lab 30 TXT last"),
                     DNS_NOERROR);
    asks(*state, "? www.lab A\n= NOERROR aa\nan www.lab. 30 IN A 10.0.0.9\n"
                 "? www.lab TXT\n= NOERROR aa\nan www.lab. 60 IN TXT hello\n"
                 "? new.lab TXT\n= NOERROR aa\nan new.lab. 30 IN TXT last\n"
                 "? new.lab A\n= NOERROR aa\nns lab. 60 IN SOA ns.lab. root.lab. 11 7200 600 86400 60\n");
    /* One record of several; and the same one with another time to live. */
    assert_int_equal(update(*state, "add www.lab 30 A 10.0.0.7\nadd www.lab 5 A 10.0.0.9"), DNS_NOERROR);
    assert_int_equal(update(*state, "delete www.lab A 10.0.0.7"), DNS_NOERROR);
    asks(*state, "? www.lab A\n= NOERROR aa\nan www.lab. 5 IN A 10.0.0.9\n");
}

/* 3.4.2.2 to 3.4.2.4. */
static void what_would_break_the_zone_is_passed_over(void **state)
{
    assert_int_equal(update(*state, "add shop.lab 60 A 10.0.0.1\nadd www.lab 60 CNAME ns.lab.\n"
                                    "delete lab\ndelete lab SOA\ndelete lab NS\n"
                                    "delete lab NS ns.lab.\ndelete lab NS ns2.lab.\n"
                                    "add lab 60 SOA ns.lab. root.lab. 5 1 1 1 1"),
                     DNS_NOERROR);
    asks(*state, "? shop.lab CNAME\n= NOERROR aa\nan shop.lab. 60 IN CNAME www.lab.\n"
                 "? lab NS\n= NOERROR aa\nan lab. 60 IN NS ns2.lab.\n"
                 "? lab SOA\n= NOERROR aa\nan lab. 60 IN SOA ns.lab. root.lab. 11 7200 600 86400 60\n"
                 "? lab MX\n= NOERROR aa\nns lab. 60 IN SOA ns.lab. root.lab. 11 7200 600 86400 60\n");
    assert_int_equal(update(*state, "add lab 60 DS 1 8 1 0123456789abcdef0123456789abcdef01234567"),
                     DNS_NOERROR);
    assert_int_equal(update(*state, "prereq nxrrset lab DS"), DNS_NOERROR);
    assert_int_equal(update(*state, "add shop.lab 60 CNAME ns.lab."), DNS_NOERROR);
    asks(*state, "? shop.lab CNAME\n= NOERROR aa\nan shop.lab. 60 IN CNAME ns.lab.\n");
    assert_int_equal(update(*state, "add lab 60 SOA ns.lab. root.lab. 99 7200 600 86400 30"), DNS_NOERROR);
    asks(*state, "? lab SOA\n= NOERROR aa\nan lab. 60 IN SOA ns.lab. root.lab. 99 7200 600 86400 30\n");
}

static void nonsense_is_refused(void **state)
{
    assert_int_equal(update(*state, "add www.example.com 60 A 10.0.0.1"), DNS_NOTZONE);
}

static void the_last_added_record_sets_the_ttl_of_its_set(void **state)
{
    assert_int_equal(update(*state, "add www.lab 3600 A 10.0.0.9"), DNS_NOERROR);
    asks(*state, "? www.lab A\n= NOERROR aa\nan www.lab. 3600 IN A 10.0.0.7\nan www.lab. 3600 IN A 10.0.0.8\n"
                 "an www.lab. 3600 IN A 10.0.0.9\n"
                 "? www.lab TXT\n= NOERROR aa\nan www.lab. 60 IN TXT hello\n");
    assert_int_equal(update(*state, "add www.lab 5 A 10.0.0.7\nadd www.lab 90 A 10.0.0.8\n"
                                    "delete www.lab A 10.0.0.9"),
                     DNS_NOERROR);
    asks(*state, "? www.lab A\n= NOERROR aa\nan www.lab. 90 IN A 10.0.0.7\nan www.lab. 90 IN A 10.0.0.8\n");
    /* An ignored record sets no TTL. */
    assert_int_equal(update(*state, "add lab 7 SOA ns.lab. root.lab. 5 1 1 1 1"), DNS_NOERROR);
    asks(*state, "? lab SOA\n= NOERROR aa\nan lab. 60 IN SOA ns.lab. root.lab. 12 7200 600 86400 60\n");
}

static void serials_are_compared_as_in_rfc_1982(void **state)
{
    static const struct {
        const char *lines;
        uint32_t serial;
    } STEPS[] = {
        {"add lab 60 SOA ns.lab. root.lab. 4000000000 1 1 1 1", 10},
        {"add lab 60 SOA ns.lab. root.lab. 2026122601 1 1 1 1", 2026122601},
        {"add lab 60 SOA ns.lab. root.lab. 4000000000 1 1 1 1", 4000000000},
        {"add lab 60 SOA ns.lab. root.lab. 5 1 1 1 1", 5},
        {"add lab 60 SOA ns.lab. root.lab. 50 1 1 1 1\nadd lab 60 SOA ns.lab. root.lab. 40 1 1 1 1", 50},
    };
    for (size_t i = 0; i < sizeof STEPS / sizeof *STEPS; i++) {
        assert_int_equal(update(*state, STEPS[i].lines), DNS_NOERROR);
        assert_int_equal(dns_zone_serial(dns_zones_get(*state, bytes_of("\3lab", 5))), STEPS[i].serial);
    }
}

/* RFC 6672, 5.2. */
static void a_dname_replaces_a_dname_and_excludes_a_cname(void **state)
{
    assert_int_equal(update(*state, "add www.lab 60 DNAME one.example.\nadd www.lab 60 DNAME two.example.\n"
                                    "add shop.lab 60 DNAME one.example.\nadd old.lab 60 DNAME one.example.\n"
                                    "add old.lab 60 CNAME ns.lab.\nadd x.old.lab 60 A 10.0.0.3"),
                     DNS_NOERROR);
    asks(*state, "? www.lab DNAME\n= NOERROR aa\nan www.lab. 60 IN DNAME two.example.\n"
                 "? shop.lab ANY\n= NOERROR aa\nan shop.lab. 60 IN CNAME www.lab.\n"
                 "? x.old.lab A\n= NOERROR aa\nan old.lab. 60 IN DNAME one.example.\n"
                 "an x.old.lab. 60 IN CNAME x.one.example.\n");
    assert_int_equal(update(*state, "add *.w.lab 60 DNAME one.example.\nadd *.w.lab 60 NS ns.lab."),
                     DNS_NOERROR);
    assert_int_equal(update(*state, "prereq nxdomain *.w.lab"), DNS_NOERROR);
    assert_int_equal(update(*state, "delete old.lab DNAME"), DNS_NOERROR);
    asks(*state, "? x.old.lab A\n= NOERROR aa\nan x.old.lab. 60 IN A 10.0.0.3\n");
}

static struct dns_wish wish_of(const char *lines, uint8_t *in)
{
    struct dns_question q;
    struct dns_wish wish;
    struct bytes asked = bytes_of(in, message(lines, in));
    assert_true(dns_question_read(asked, &q));
    assert_int_equal(dns_wish_read(asked, &q, &wish), DNS_NOERROR);
    return wish;
}

static void an_update_depends_on_changes_to_the_names_that_it_tests(void **state)
{
    static const struct {
        const char *first, *second;
        bool depends;
    } CASES[] = {
        {"add a.lab 60 A 10.0.0.1", "prereq nxdomain b.lab\nadd b.lab 60 A 10.0.0.2", false},
        {"add a.lab 60 A 10.0.0.1", "prereq nxdomain b.lab\nadd a.lab 60 A 10.0.0.2", false},
        {"add a.lab 60 A 10.0.0.1", "prereq nxdomain b.lab\nprereq nxdomain A.lab", true},
        {"add a.lab 60 CNAME www.lab.", "prereq nxrrset a.lab CNAME", true},
        {"delete www.lab", "prereq yxrrset www.lab TXT hello", true},
        {"add a.lab 60 A 10.0.0.1", "prereq yxrrset lab SOA", true},
        {"add a.lab 60 A 10.0.0.1", "prereq nxdomain b.lab\nadd lab 60 SOA ns.lab. root.lab. 9 1 1 1 1",
         true},
        {"", "prereq yxrrset lab SOA", false},
    };
    uint8_t in[DNS_UDP_LEAST];
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        struct dns_change change = {.zone = dns_zones_get(*state, bytes_of("\3lab", 5))};
        struct dns_wish wish = wish_of(CASES[i].first, in);
        assert_int_equal(dns_wish_apply(&wish, &change), 0);
        wish = wish_of(CASES[i].second, in);
        assert_int_equal(dns_wish_depends_on(&wish, &change), CASES[i].depends);
        dns_change_deinit(&change);
    }
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(conditions_say_what_does_not_hold, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(changes_come_in_their_order, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(what_would_break_the_zone_is_passed_over, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(the_last_added_record_sets_the_ttl_of_its_set, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(serials_are_compared_as_in_rfc_1982, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(a_dname_replaces_a_dname_and_excludes_a_cname, make_lab, lab_free),
        cmocka_unit_test_setup_teardown(an_update_depends_on_changes_to_the_names_that_it_tests, make_lab,
                                        lab_free),
        cmocka_unit_test_setup_teardown(nonsense_is_refused, make_lab, lab_free),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
