/* What the RFCs' examples leave out: sizes, EDNS, odd questions, and when nothing may be said. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "unit/dns/dns_shortcuts.h"
#include "unit/dns/dns_support.h"

#define SOA    "lab. 60 IN SOA ns.lab. root.lab. 1 7200 600 86400 60\n"
#define NO_SOA "= NOERROR aa\nns " SOA

static const char LAB[] =
    "$TTL 60\n"
    "@ SOA ns root 1 7200 600 86400 60\n"
    "@ NS ns\n"
    "ns A 10.0.0.1\n"
    "ns AAAA fd00::1\n"
    "a.b.c A 10.0.0.2\n"
    "*.c TXT below\n"
    "one CNAME two\n"
    "two CNAME three\n"
    "three A 10.0.0.3\n"
    "round CNAME about\n"
    "about CNAME round\n"
    "out CNAME www.example.com.\n"
    "lost CNAME nothing\n"
    "kid NS ns.kid\n"
    "kid DS 12345 8 2 0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF0123456789ABCDEF\n"
    "ns.kid A 10.0.0.4\n"
    "odd TYPE4711 \\# 3 010203\n"
    "web HTTPS 1 . alpn=h2\n"
    "ca CAA 0 issue \"ca.example\"\n";

static int make_lab(void **state)
{
    return lab_make(state, LAB);
}

static void names_between_exist(void **state)
{
    asks(*state, "? c.lab A\n" NO_SOA "? b.c.lab A\n" NO_SOA
                 /* The wildcard covers neither them, nor what is below them (RFC 4592, 2.2.1, 3.3.1). */
                 "? b.c.lab TXT\n" NO_SOA "? x.b.c.lab TXT\n= NXDOMAIN aa\nns " SOA
                 "? x.y.c.lab TXT\n= NOERROR aa\nan x.y.c.lab. 60 IN TXT below\n");
}

static void aliases_are_followed_as_far_as_they_go(void **state)
{
    asks(*state, "? one.lab A\n= NOERROR aa\n"
                 "an one.lab. 60 IN CNAME two.lab.\nan two.lab. 60 IN CNAME three.lab.\nan three.lab. 60 IN "
                 "A 10.0.0.3\n"
                 "? one.lab AAAA\n= NOERROR aa\n"
                 "an one.lab. 60 IN CNAME two.lab.\nan two.lab. 60 IN CNAME three.lab.\nns " SOA
                 "? out.lab A\n= NOERROR aa\nan out.lab. 60 IN CNAME www.example.com.\n"
                 "? lost.lab A\n= NXDOMAIN aa\nan lost.lab. 60 IN CNAME nothing.lab.\nns " SOA
                 "? round.lab A\n= NOERROR aa\n"
                 "an round.lab. 60 IN CNAME about.lab.\nan about.lab. 60 IN CNAME round.lab.\n");
}

static void a_cut_belongs_to_others_but_for_its_ds(void **state)
{
    asks(*state,
         "? www.kid.lab A\n= NOERROR\nns kid.lab. 60 IN NS ns.kid.lab.\nar ns.kid.lab. 60 IN A 10.0.0.4\n"
         "? ns.kid.lab A\n= NOERROR\nns kid.lab. 60 IN NS ns.kid.lab.\nar ns.kid.lab. 60 IN A 10.0.0.4\n"
         "? kid.lab DS\n= NOERROR aa\n"
         "an kid.lab. 60 IN DS 12345 8 2 "
         "0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef\n"
         "? lab DS\n" NO_SOA);
}

static void types_that_it_does_not_know_are_served(void **state)
{
    asks(*state, "? odd.lab TYPE4711\n= NOERROR aa\nan odd.lab. 60 IN TYPE4711 \\# 3 010203\n"
                 "? web.lab HTTPS\n= NOERROR aa\nan web.lab. 60 IN HTTPS 1 . alpn=h2\n"
                 "? ca.lab CAA\n= NOERROR aa\nan ca.lab. 60 IN CAA 0 issue \"ca.example\"\n"
                 "? odd.lab TYPE4712\n" NO_SOA);
}

static void what_is_not_its_own_is_refused(void **state)
{
    struct dns_zones none = {.complete = true};
    asks(*state, "? example.com A\n= REFUSED\n? . NS\n= REFUSED\n? lab AXFR\n= REFUSED\n");
    asks(&none, "? lab A\n= REFUSED\n");
}

/* A cache would believe NXDOMAIN. */
static void without_the_cluster_it_fails_rather_than_deny(void **state)
{
    struct dns_zones *zones = *state;
    zones->silent_s = 86400;
    asks(zones, "? nothing.lab A\n= NXDOMAIN aa\nns " SOA);
    zones->silent_s = 86401; /* longer than the zone's SOA allows */
    asks(zones, "? nothing.lab A\n= SERVFAIL\n? ns.lab A\n= SERVFAIL\n? example.com A\n= REFUSED\n");
    zones->silent_s = 0;
    zones->complete = false;
    asks(zones, "? nothing.lab A\n= SERVFAIL\n? ns.lab MX\n= SERVFAIL\n? example.com A\n= SERVFAIL\n"
                "? lab SOA\n= SERVFAIL\n? ns.lab A\n= NOERROR aa\nan ns.lab. 60 IN A 10.0.0.1\n");
    zones->complete = true;
}

/* ---- messages ---- */

#define RCODE(out) ((out)[3] & 0xf)

static void the_case_of_a_question_comes_back(void **state)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    size_t len = question("nS.LaB", "A", in);
    size_t answered = ask(*state, bytes_of(in, len), 0, out);
    assert_memory_equal(in + DNS_HEADER_BYTES, out + DNS_HEADER_BYTES, len - DNS_HEADER_BYTES);
    /* And the answer's name is that one: a pointer, type, class, ttl, length, address. */
    assert_int_equal(answered, len + 16);
    assert_int_equal(be16_get(out + len), 0xc000 + DNS_HEADER_BYTES);
}

/* Appends EDNS: the size that the client takes, and a version. */
static size_t add_edns(uint8_t *in, size_t len, unsigned size, uint8_t version)
{
    uint8_t opt[] = {0, 0, DNS_OPT, (uint8_t)(size >> 8), (uint8_t)size, 0, version, 0, 0, 0, 0};
    memcpy(in + len, opt, sizeof opt);
    in[11]++;
    return len + sizeof opt;
}

static void long_answers_are_cut_as_the_client_says(void **state)
{
    struct dns_zones zones = {0};
    uint8_t in[DNS_UDP_LEAST], out[DNS_MESSAGE_MAX];
    char file[4000];
    int at =
        snprintf(file, sizeof file, "$TTL 60\n@ SOA ns root 1 7200 600 86400 60\n@ NS ns\nns A 10.0.0.1\n");
    for (int i = 0; i < 50; i++)
        at += snprintf(file + at, sizeof file - (size_t)at, "many A 10.0.1.%d\n", i);
    zone_add(&zones, "lab", file, 1);
    size_t len = question("many.lab", "A", in);
    size_t plain = ask(&zones, bytes_of(in, len), 0, out);
    assert_int_equal(plain, len); /* no half of a set */
    assert_int_equal(out[2] & 2, 2);
    assert_int_equal(ask(&zones, bytes_of(in, len), DNS_MESSAGE_MAX, out), len + 50 * 16);
    assert_int_equal(out[2] & 2, 0);

    len = add_edns(in, len, 1232, 0);
    assert_int_equal(ask(&zones, bytes_of(in, len), 0, out), len + 50 * 16);
    assert_int_equal(be16_get(out + 6), 50);
    assert_int_equal(be16_get(out + 10), 1);
    dns_zones_deinit(&zones);
}

static void another_version_of_edns_is_told_ours(void **state)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    size_t len = add_edns(in, question("ns.lab", "A", in), 1232, 1);
    assert_int_equal(ask(*state, bytes_of(in, len), 0, out), len);
    assert_int_equal(RCODE(out), 0);
    assert_int_equal(out[len - 6], 1); /* 16: BADVERS */
    assert_int_equal(out[len - 5], 0);
}

static void only_the_do_bit_is_echoed(void **state)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    size_t len = add_edns(in, question("ns.lab", "A", in), 1232, 0);
    in[len - 3] = 0x80;
    assert_int_equal(be16_get(out + ask(*state, bytes_of(in, len), 0, out) - 4), 0);
    in[len - 4] = 0x80;
    assert_int_equal(be16_get(out + ask(*state, bytes_of(in, len), 0, out) - 4), 0x8000);
}

/* Counts how often each of the addresses 10.0.1.0 to 10.0.1.3 comes first in 120 evenly spread rotations. */
static void count_first(const struct dns_zones *zones, unsigned answered, unsigned first[4])
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    struct dns_question q;
    struct bytes asked = bytes_of(in, question("many.lab", "A", in));
    assert_true(dns_question_read(asked, &q));
    memset(first, 0, 4 * sizeof *first);
    for (uint32_t i = 0; i < 120; i++) {
        q.rotation = UINT32_MAX / 120 * i + UINT32_MAX / 240;
        assert_int_equal(dns_answer(zones, asked, &q, out), asked.len + (size_t)answered * 16);
        first[out[asked.len + 15]]++;
    }
}

static void healthy_addresses_come_first_equally_often(void **state)
{
    struct dns_zones zones = {0};
    unsigned first[4];
    (void)state;
    zone_add(&zones, "lab",
             "$TTL 60\n@ SOA ns root 1 7200 600 86400 60\n@ NS ns\n"
             "many A 10.0.1.0\nmany A 10.0.1.1\nmany A 10.0.1.2\nmany A 10.0.1.3\n",
             1);
    count_first(&zones, 4, first);
    assert_memory_equal(first, ((unsigned[]){30, 30, 30, 30}), sizeof first);
    struct bytes name = bytes_of("\4many\3lab", 10);
    struct dns_node *many = dns_zone_find(dns_zones_find(&zones, name), name);
    many->records[1]->down = true;
    count_first(&zones, 3, first);
    assert_memory_equal(first, ((unsigned[]){40, 0, 40, 40}), sizeof first);
    many->records[0]->down = many->records[2]->down = many->records[3]->down = true;
    count_first(&zones, 4, first);
    assert_memory_equal(first, ((unsigned[]){30, 30, 30, 30}), sizeof first);
    dns_zones_deinit(&zones);
}

static void bad_messages_get_what_they_earn(void **state)
{
    uint8_t in[DNS_UDP_LEAST], out[DNS_UDP_MOST];
    size_t len = question("ns.lab", "A", in);
    for (size_t cut = 0; cut < len; cut++) {
        size_t answered = ask(*state, bytes_of(in, cut), 0, out);
        assert_int_equal(answered, cut < DNS_HEADER_BYTES ? 0 : DNS_HEADER_BYTES);
        assert_true(!answered || RCODE(out) == DNS_FORMERR);
    }
    in[len] = 0; /* something behind the end */
    assert_int_equal(ask(*state, bytes_of(in, len + 1), 0, out), len);
    assert_int_equal(RCODE(out), DNS_FORMERR);
    in[2] = 0x80; /* an answer gets none: two servers would go on for ever */
    assert_int_equal(ask(*state, bytes_of(in, len), 0, out), 0);
    in[2] = DNS_OP_NOTIFY << 3;
    assert_int_equal(ask(*state, bytes_of(in, len), 0, out), DNS_HEADER_BYTES);
    assert_int_equal(RCODE(out), DNS_NOTIMP);
}

/* The records of each message of a transfer, in the order in which they came; the number of messages. */
static unsigned count_transfer(const struct buf *out, unsigned *records)
{
    unsigned messages = 0;
    *records = 0;
    for (size_t at = 0; at < out->len; messages++) {
        *records += be16_get(out->data + at + 2 + 6);
        assert_int_equal(RCODE(out->data + at + 2), 0);
        at += 2u + be16_get(out->data + at);
        assert_true(at <= out->len);
    }
    return messages;
}

static void a_whole_zone_goes_out_as_it_is(void **state)
{
    uint8_t in[DNS_UDP_LEAST];
    struct dns_question q;
    struct dns_zones zones = {0};
    struct buf out = {0};
    unsigned records;
    size_t size = 400000, at = 0;
    char *file = malloc(size);
    struct bytes asked = bytes_of(in, question("lab", "AXFR", in));
    assert_true(dns_question_read(asked, &q) && dns_is_transfer(&q));
    assert_int_equal(dns_transfer(*state, asked, &q, &out), 0);
    assert_int_equal(count_transfer(&out, &records), 1);
    assert_int_equal(records, 19 + 1); /* the SOA record stands at both ends */

    at = (size_t)snprintf(file, size, "$TTL 60\n@ SOA ns root 1 7200 600 86400 60\n@ NS ns\n");
    for (int i = 0; i < 5000; i++)
        at += (size_t)snprintf(file + at, size - at, "host-%d A 10.0.%d.%d\n", i, i >> 8, i & 255);
    zone_add(&zones, "lab", file, 1);
    buf_clear(&out);
    assert_int_equal(dns_transfer(&zones, asked, &q, &out), 0);
    assert_true(count_transfer(&out, &records) > 5);
    assert_int_equal(records, 5003);

    asked = bytes_of(in, question("example.com", "AXFR", in));
    assert_true(dns_question_read(asked, &q));
    buf_clear(&out);
    assert_int_equal(dns_transfer(&zones, asked, &q, &out), 0);
    assert_int_equal(RCODE(out.data + 2), DNS_NOTAUTH);
    buf_deinit(&out);
    dns_zones_deinit(&zones);
    free(file);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(names_between_exist),
        cmocka_unit_test(aliases_are_followed_as_far_as_they_go),
        cmocka_unit_test(a_cut_belongs_to_others_but_for_its_ds),
        cmocka_unit_test(types_that_it_does_not_know_are_served),
        cmocka_unit_test(what_is_not_its_own_is_refused),
        cmocka_unit_test(without_the_cluster_it_fails_rather_than_deny),
        cmocka_unit_test(the_case_of_a_question_comes_back),
        cmocka_unit_test(long_answers_are_cut_as_the_client_says),
        cmocka_unit_test(another_version_of_edns_is_told_ours),
        cmocka_unit_test(only_the_do_bit_is_echoed),
        cmocka_unit_test(healthy_addresses_come_first_equally_often),
        cmocka_unit_test(bad_messages_get_what_they_earn),
        cmocka_unit_test(a_whole_zone_goes_out_as_it_is),
    };
    return cmocka_run_group_tests(tests, make_lab, lab_free);
}
