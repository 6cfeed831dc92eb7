/* Records from zone files and from command-line arguments. tests/cluster/dns/dns_zonefile_test.sh compares many more
 * files with BIND; the cases here fix the messages, and the behaviour that BIND does not define. */
#include <stdlib.h>

#include "dns/zonefile/dns_text.h"
#include "unit/dns/dns_support.h"

static void append_record(struct buf *out, const struct dns_text *t, const struct dns_part_record *r)
{
    size_t begin = out->len;
    assert_int_equal(dns_text_print(r->owner, r->ttl, r->type, r->data, out), 0);
    for (size_t i = begin; i < out->len; i++)
        out->data[i] = out->data[i] == '\t' ? ' ' : out->data[i];
    if (t->expires_s || r->check)
        buf_printf(out, " [%u %u]", t->expires_s, r->check);
}

/* `expected` has a line for each record, warning and error. */
static void reads(const char *origin, const char *text, const char *expected)
{
    struct dns_text t;
    struct dns_part_record r;
    struct buf out = {0};
    FILE *file = fmemopen((void *)text, strlen(text), "r");
    assert_int_equal(dns_text_init(&t, file, origin), 0);
    for (int rc; (rc = dns_text_next(&t, &r)) != 0; buf_printf(&out, "\n")) {
        if (rc == 1 && t.warning[0])
            buf_printf(&out, "%d: warning\n", (int)t.line);
        if (rc == 1)
            append_record(&out, &t, &r);
        else
            buf_printf(&out, "%d: %s", (int)t.line, t.why);
    }
    assert_string_equal((const char *)out.data, expected);
    buf_deinit(&out);
    dns_text_deinit(&t);
    (void)fclose(file);
}

static void errors_name_the_line_the_field_and_the_value(void **state)
{
    reads("lab",
          "$TTL 1\n"
          "a SRV ( 0 0\n 80800 b )\n"
          "a MX -1 b\n"
          "a 36oo A 192.0.2.1\n"
          "a MX 1\n"
          "a A 192.0.2.1 x\n"
          "a TXT \\# 3 056162\n"
          "$GENERATE 255-999 a A 192.0.2.$\n"
          "$GENERATE 0-2000000000 a A 192.0.2.1\n",
          "2: SRV port '80800' is not a number from 0 to 65535\n"
          "4: MX preference '-1' is not a number from 0 to 65535\n"
          "5: TTL '36oo' is not a time from 0 to 2147483647 seconds, such as 300 or 1h30m\n"
          "6: the MX exchange is missing\n"
          "7: A text 'x' is not expected after the address\n"
          "8: TXT data '\\# 3 056162' is invalid: a field is truncated or malformed\n"
          "a.lab. 1 IN A 192.0.2.255\n"
          "9: A address '192.0.2.256' is not an IPv4 address\n"
          "10: $GENERATE range '0-2000000000' has more than 1,000,000 numbers\n");
    reads(
        "lab", "a\u00a01\u00a0A\u00a0192.0.2.1\n",
        "1: the type is missing; it has a no-break space or another invisible character; retype the line\n");
}

static void a_missing_ttl_is_the_soa_minimum_or_the_previous_ttl(void **state)
{
    reads("lab", "@ SOA a b 1 2 3 4 60\na IN 5 TXT a\nb TXT b\n",
          "1: warning\nlab. 60 IN SOA a.lab. b.lab. 1 2 3 4 60\na.lab. 5 IN TXT \"a\"\nb.lab. 60 IN TXT "
          "\"b\"\n");
    reads("lab", "@ 9 SOA a b 1 2 3 4 60\na 5 TXT a\nb TXT b\n",
          "lab. 9 IN SOA a.lab. b.lab. 1 2 3 4 60\na.lab. 5 IN TXT \"a\"\nb.lab. 5 IN TXT \"b\"\n");
    reads("lab", "a TXT a\nb TXT b\n",
          "1: the record has no TTL; put a line such as '$TTL 1h' at the top of the file\n");
}

static void without_an_origin_the_soa_record_names_the_zone(void **state)
{
    reads("", "lab. 1 SOA a b 1 2 3 4 5\nc CNAME @\n",
          "lab. 1 IN SOA a.lab. b.lab. 1 2 3 4 5\nc.lab. 1 IN CNAME lab.\n");
    reads("", "@ 1 SOA a b 1 2 3 4 5\n@ NS a\n",
          "1: the zone has no name; give it after the file name, or in an $ORIGIN line\n");
}

static void annotations_give_leases_and_checks(void **state)
{
    reads("lab",
          "a 5 A 192.0.2.1 ; gureum: expires=30 check=tcp:80\n"
          "; b 5 A 192.0.2.1 ; gureum: expires=30\n"
          "a 60 A 192.0.2.2 ; expires=30\n"
          "c 5 A 192.0.2.1 ; gureum: expires=0\n"
          "c 5 TXT x ; gureum: check=tcp:80\n",
          "a.lab. 5 IN A 192.0.2.1 [30 80]\n"
          "a.lab. 60 IN A 192.0.2.2\n"
          "4: annotation 'expires=0' is not expires=SECONDS or check=tcp:PORT\n"
          "5: a health check applies only to A and AAAA records\n");
}

static void likely_mistakes_get_a_warning(void **state)
{
    reads("lab", "$TTL 1\na TXT v=spf1 mx\nb\303\274 TXT a\nb\303\274._ipp TXT a\nc TXT \374\n",
          "2: warning\na.lab. 1 IN TXT \"v=spf1\" \"mx\"\n"
          "3: warning\nb\\195\\188.lab. 1 IN TXT \"a\"\n"
          "b\\195\\188._ipp.lab. 1 IN TXT \"a\"\n"
          "5: the text is not UTF-8, or has a NUL byte; save the file as UTF-8\n");
}

/* `arguments` are separated by '|'. `expected` is part of the record or of the error. */
static void takes(const char *arguments, const char *expected)
{
    char *copy = strdup(arguments), *rest = copy, *words[16] = {0};
    int count = 0;
    struct dns_text t;
    struct dns_part_record r;
    struct buf out = {0};
    while (rest)
        words[count++] = strsep(&rest, "|");
    assert_int_equal(dns_text_init(&t, NULL, ""), 0);
    if (dns_text_words(&t, words[0], count - 1, words + 1, &r) == 1)
        append_record(&out, &t, &r);
    else
        buf_printf(&out, "%s", t.why);
    buf_append_byte(&out, 0);
    if (!strstr((const char *)out.data, expected))
        fail_msg("%s: %s", arguments, out.data);
    buf_deinit(&out);
    dns_text_deinit(&t);
    free(copy);
}

static void every_printed_type_can_be_read_again(void **state)
{
    takes("lab|DSYNC|0|1|53|a.lab", "DSYNC TYPE0 1 53 a.lab.");
    takes("lab|DSYNC|TYPE0|1|53|a.lab", "DSYNC TYPE0 1 53 a.lab.");
    takes("lab|CSYNC|1|0|TYPE0|A", "CSYNC 1 0 TYPE0 A");
}

static void arguments_need_no_second_pair_of_quotes(void **state)
{
    takes("Lab|IN|1m|MX|10|Mail.lab", "lab. 60 IN MX 10 Mail.lab.");
    takes("lab|MX|10 mail.lab", "MX 10 mail.lab.");
    takes("lab|CAA|0|issue|ca.example; policy=ev", "CAA 0 issue \"ca.example; policy=ev\"");
    takes("lab|CAA|0|issue|;", "CAA 0 issue \";\"");
    takes("lab|NAPTR|1|2|s|SIP+D2U||a.lab", "NAPTR 1 2 \"s\" \"SIP+D2U\" \"\" a.lab.");
    takes("lab|HTTPS|1|.|key9=a b|alpn=h2", "HTTPS 1 . alpn=\"h2\" key9=\"a b\"");
    takes("lab|TXT|a \\ b;|\"c\" \"d\"", "TXT \"a \\\\ b;\" \"c\" \"d\"");
    takes("lab|TXT|\\#|2|0161", "TXT \"a\"");
    takes("My Printer._ipp._tcp.lab|TXT|", "my\\032printer._ipp._tcp.lab. 3600 IN TXT \"\"");
}

static void mistaken_arguments_are_refused(void **state)
{
    takes("lab|TXT|v=spf1|mx|-all", "quote the whole policy");
    takes("@.lab|A|192.0.2.1", "works only in zone files");
    takes("|A|192.0.2.1", "name '' is empty");
    takes("lab||A|192.0.2.1", "type '' is empty");
    takes("lab|A|", "the A address is missing");
    takes("lab|A|192.0.2.1;x", "is not an IPv4 address");
    takes("lab|A|192.0.2.1\302\240", "no-break space");
    takes("lab|MX||mail.lab", "MX preference '' is empty");
    takes("lab|MX|10|mail", "MX exchange 'mail' is not fully qualified");
    takes("lab|HTTPS|1|pool|port=1", "HTTPS target 'pool' is not fully qualified");
    takes("b\303\274.lab|A|192.0.2.1", "Punycode");
    takes("lab|2147483648|A|192.0.2.1", "TTL '2147483648'");
    takes("lab|NSEC|a.lab|A", "DNSSEC");
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(errors_name_the_line_the_field_and_the_value),
        cmocka_unit_test(a_missing_ttl_is_the_soa_minimum_or_the_previous_ttl),
        cmocka_unit_test(without_an_origin_the_soa_record_names_the_zone),
        cmocka_unit_test(annotations_give_leases_and_checks),
        cmocka_unit_test(likely_mistakes_get_a_warning),
        cmocka_unit_test(every_printed_type_can_be_read_again),
        cmocka_unit_test(arguments_need_no_second_pair_of_quotes),
        cmocka_unit_test(mistaken_arguments_are_refused),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
