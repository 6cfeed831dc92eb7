/* The zones of the RFCs, and the answers that stand there. */
#include <stdio.h>

#include "unit/dns/dns_support.h"

/* RFC 1034, 6.1. What the file says of TTLs is that all are at least the SOA's minimum. */
static const char ROOT[] = "$TTL 86400\n"
                           ". IN SOA SRI-NIC.ARPA. HOSTMASTER.SRI-NIC.ARPA. (\n"
                           "  870611 ; serial\n"
                           "  1800 300 604800 86400 )\n"
                           "  NS A.ISI.EDU.\n"
                           "  NS C.ISI.EDU.\n"
                           "  NS SRI-NIC.ARPA.\n"
                           "MIL. 86400 NS SRI-NIC.ARPA.\n"
                           "  86400 NS A.ISI.EDU.\n"
                           "EDU. 86400 NS SRI-NIC.ARPA.\n"
                           "  86400 NS C.ISI.EDU.\n"
                           "SRI-NIC.ARPA. A 26.0.0.73\n"
                           "  A 10.0.0.51\n"
                           "  MX 0 SRI-NIC.ARPA.\n"
                           "  HINFO DEC-2060 TOPS20\n"
                           "ACC.ARPA. A 26.6.0.65\n"
                           "  HINFO PDP-11/70 UNIX\n"
                           "  MX 10 ACC.ARPA.\n"
                           "USC-ISIC.ARPA. CNAME C.ISI.EDU.\n"
                           "73.0.0.26.IN-ADDR.ARPA. PTR SRI-NIC.ARPA.\n"
                           "65.0.6.26.IN-ADDR.ARPA. PTR ACC.ARPA.\n"
                           "51.0.0.10.IN-ADDR.ARPA. PTR SRI-NIC.ARPA.\n"
                           "52.0.0.10.IN-ADDR.ARPA. PTR C.ISI.EDU.\n"
                           "103.0.3.26.IN-ADDR.ARPA. PTR A.ISI.EDU.\n"
                           "A.ISI.EDU. 86400 A 26.3.0.103\n"
                           "C.ISI.EDU. 86400 A 10.0.0.52\n";

static const char EDU[] = "$TTL 86400\n"
                          "EDU. IN SOA SRI-NIC.ARPA. HOSTMASTER.SRI-NIC.ARPA. (\n"
                          "  870729 1800 300 604800 86400 )\n"
                          "  NS SRI-NIC.ARPA.\n"
                          "  NS C.ISI.EDU.\n"
                          "UCI 172800 NS ICS.UCI\n"
                          "  172800 NS ROME.UCI\n"
                          "ICS.UCI 172800 A 192.5.19.1\n"
                          "ROME.UCI 172800 A 192.5.19.31\n"
                          "ISI 172800 NS VAXA.ISI\n"
                          "  172800 NS A.ISI\n"
                          "  172800 NS VENERA.ISI.EDU.\n"
                          "VAXA.ISI 172800 A 10.2.0.27\n"
                          "  172800 A 128.9.0.33\n"
                          "VENERA.ISI.EDU. 172800 A 10.1.0.52\n"
                          "  172800 A 128.9.0.32\n"
                          "A.ISI 172800 A 26.3.0.103\n"
                          "UDEL.EDU. 172800 NS LOUIE.UDEL.EDU.\n"
                          "  172800 NS UMN-REI-UC.ARPA.\n"
                          "LOUIE.UDEL.EDU. 172800 A 10.0.0.96\n"
                          "  172800 A 192.5.39.3\n"
                          "YALE.EDU. 172800 NS YALE.ARPA.\n"
                          "YALE.EDU. 172800 NS YALE-BULLDOG.ARPA.\n"
                          "MIT.EDU. 43200 NS XX.LCS.MIT.EDU.\n"
                          "  43200 NS ACHILLES.MIT.EDU.\n"
                          "XX.LCS.MIT.EDU. 43200 A 10.0.0.44\n"
                          "ACHILLES.MIT.EDU. 43200 A 18.72.0.8\n";

/* 6.2.1 to 6.2.8, as C.ISI.EDU answers. Of ANY one set is told today (RFC 8482); where there is nothing, the SOA record
 * says for how long (RFC 2308). */
static void rfc_1034(void **state)
{
    struct dns_zones zones = {0};
    zone_add(&zones, ".", ROOT, 1);
    zone_add(&zones, "EDU", EDU, 1);
    asks(&zones, "? SRI-NIC.ARPA A\n"
                 "= NOERROR aa\n"
                 "an SRI-NIC.ARPA. 86400 IN A 26.0.0.73\n"
                 "an SRI-NIC.ARPA. 86400 IN A 10.0.0.51\n"
                 "? SRI-NIC.ARPA ANY\n"
                 "= NOERROR aa\n"
                 "an SRI-NIC.ARPA. 86400 IN A 26.0.0.73\n"
                 "an SRI-NIC.ARPA. 86400 IN A 10.0.0.51\n"
                 "? SRI-NIC.ARPA MX\n"
                 "= NOERROR aa\n"
                 "an SRI-NIC.ARPA. 86400 IN MX 0 SRI-NIC.ARPA.\n"
                 "ar SRI-NIC.ARPA. 86400 IN A 26.0.0.73\n"
                 "ar SRI-NIC.ARPA. 86400 IN A 10.0.0.51\n"
                 "? SRI-NIC.ARPA NS\n"
                 "= NOERROR aa\n"
                 "ns . 86400 IN SOA SRI-NIC.ARPA. HOSTMASTER.SRI-NIC.ARPA. 870611 1800 300 604800 86400\n"
                 "? SIR-NIC.ARPA A\n"
                 "= NXDOMAIN aa\n"
                 "ns . 86400 IN SOA SRI-NIC.ARPA. HOSTMASTER.SRI-NIC.ARPA. 870611 1800 300 604800 86400\n"
                 "? BRL.MIL A\n"
                 "= NOERROR\n"
                 "ns MIL. 86400 IN NS SRI-NIC.ARPA.\n"
                 "ns MIL. 86400 IN NS A.ISI.EDU.\n"
                 "ar A.ISI.EDU. 86400 IN A 26.3.0.103\n"
                 "ar SRI-NIC.ARPA. 86400 IN A 26.0.0.73\n"
                 "ar SRI-NIC.ARPA. 86400 IN A 10.0.0.51\n"
                 "? USC-ISIC.ARPA A\n"
                 "= NOERROR aa\n"
                 "an USC-ISIC.ARPA. 86400 IN CNAME C.ISI.EDU.\n"
                 "ns ISI.EDU. 172800 IN NS VAXA.ISI.EDU.\n"
                 "ns ISI.EDU. 172800 IN NS A.ISI.EDU.\n"
                 "ns ISI.EDU. 172800 IN NS VENERA.ISI.EDU.\n"
                 "ar VAXA.ISI.EDU. 172800 IN A 10.2.0.27\n"
                 "ar VAXA.ISI.EDU. 172800 IN A 128.9.0.33\n"
                 "ar VENERA.ISI.EDU. 172800 IN A 10.1.0.52\n"
                 "ar VENERA.ISI.EDU. 172800 IN A 128.9.0.32\n"
                 "ar A.ISI.EDU. 172800 IN A 26.3.0.103\n"
                 "? USC-ISIC.ARPA CNAME\n"
                 "= NOERROR aa\n"
                 "an USC-ISIC.ARPA. 86400 IN CNAME C.ISI.EDU.\n"
                 "? 65.0.6.26.IN-ADDR.ARPA PTR\n"
                 "= NOERROR aa\n"
                 "an 65.0.6.26.IN-ADDR.ARPA. 86400 IN PTR ACC.ARPA.\n");
    dns_zones_deinit(&zones);
}

/* RFC 1035, 5.3: the file, and the one that it includes; of it RFC 1034, 6.3.1 has an answer. */
static const char ISI[] = "@ IN SOA VENERA Action\\.domains (\n"
                          "  20     ; SERIAL\n"
                          "  7200   ; REFRESH\n"
                          "  600    ; RETRY\n"
                          "  3600000; EXPIRE\n"
                          "  60)    ; MINIMUM\n"
                          "\n"
                          "  NS A.ISI.EDU.\n"
                          "  NS VENERA\n"
                          "  NS VAXA\n"
                          "  MX 10 VENERA\n"
                          "  MX 20 VAXA\n"
                          "A A 26.3.0.103\n"
                          "VENERA A 10.1.0.52\n"
                          "  A 128.9.0.32\n"
                          "VAXA A 10.2.0.27\n"
                          "  A 128.9.0.33\n"
                          "MOE MB A.ISI.EDU.\n"
                          "LARRY MB A.ISI.EDU.\n"
                          "CURLEY MB A.ISI.EDU.\n"
                          "STOOGES MG MOE\n"
                          "  MG LARRY\n"
                          "  MG CURLEY\n";

static void rfc_1035(void **state)
{
    struct dns_zones zones = {0};
    zone_add(&zones, "ISI.EDU", ISI, 1);
    asks(&zones, "? ISI.EDU MX\n"
                 "= NOERROR aa\n"
                 "an ISI.EDU. 3600 IN MX 10 VENERA.ISI.EDU.\n"
                 "an ISI.EDU. 3600 IN MX 20 VAXA.ISI.EDU.\n"
                 "ar VAXA.ISI.EDU. 3600 IN A 10.2.0.27\n"
                 "ar VAXA.ISI.EDU. 3600 IN A 128.9.0.33\n"
                 "ar VENERA.ISI.EDU. 3600 IN A 10.1.0.52\n"
                 "ar VENERA.ISI.EDU. 3600 IN A 128.9.0.32\n"
                 "? ISI.EDU SOA\n"
                 "= NOERROR aa\n"
                 "an ISI.EDU. 3600 IN SOA VENERA.ISI.EDU. Action\\.domains.ISI.EDU. 20 7200 600 3600000 60\n"
                 "? STOOGES.ISI.EDU MG\n"
                 "= NOERROR aa\n"
                 "an STOOGES.ISI.EDU. 3600 IN MG MOE.ISI.EDU.\n"
                 "an STOOGES.ISI.EDU. 3600 IN MG LARRY.ISI.EDU.\n"
                 "an STOOGES.ISI.EDU. 3600 IN MG CURLEY.ISI.EDU.\n");
    dns_zones_deinit(&zones);
}

/* RFC 2308, 2.1 and 2.2: type 2, of which the SOA record alone is there. */
static void rfc_2308(void **state)
{
    struct dns_zones zones = {0};
    zone_add(&zones, "EXAMPLE",
             "$TTL 3600\n"
             "@ SOA NS1.XX. HOSTMASTER.NS1.XX. 1 7200 600 604800 300\n"
             "  NS NS1.XX.\n"
             "AN CNAME TRIPPLE.XX.\n"
             "ANOTHER TXT text\n",
             1);
    zone_add(&zones, "XX",
             "$TTL 1200\n"
             "@ SOA NS1 HOSTMASTER.NS1 1 7200 600 604800 86400\n"
             "  NS NS1\n"
             "  NS NS2\n"
             "NS1 A 127.0.0.2\n"
             "NS2 A 127.0.0.3\n",
             1);
    asks(&zones, "? AN.EXAMPLE A\n"
                 "= NXDOMAIN aa\n"
                 "an AN.EXAMPLE. 3600 IN CNAME TRIPPLE.XX.\n"
                 "ns XX. 1200 IN SOA NS1.XX. HOSTMASTER.NS1.XX. 1 7200 600 604800 86400\n"
                 "? ANOTHER.EXAMPLE A\n"
                 "= NOERROR aa\n"
                 "ns EXAMPLE. 300 IN SOA NS1.XX. HOSTMASTER.NS1.XX. 1 7200 600 604800 300\n");
    dns_zones_deinit(&zones);
}

/* RFC 4592, 2.2.1. */
static void rfc_4592(void **state)
{
    struct dns_zones zones = {0};
    static const char soa[] =
        "ns example. 3600 IN SOA ns.example.com. hostmaster.example. 1 7200 600 604800 3600\n";
    static const struct {
        const char *said;
        bool nothing; /* but the SOA record */
    } CASES[] = {
        {"? host3.example MX\n= NOERROR aa\nan host3.example. 3600 IN MX 10 host1.example.\n"
         "ar host1.example. 3600 IN A 192.0.2.1\n",
         false},
        {"? host3.example A\n= NOERROR aa\n", true},
        {"? foo.bar.example TXT\n= NOERROR aa\nan foo.bar.example. 3600 IN TXT \"this is a wildcard\"\n",
         false},
        {"? host1.example MX\n= NOERROR aa\n", true},
        {"? sub.*.example MX\n= NOERROR aa\n", true},
        {"? _telnet._tcp.host1.example SRV\n= NXDOMAIN aa\n", true},
        {"? host.subdel.example A\n= NOERROR\nns subdel.example. 3600 IN NS ns.example.com.\n"
         "ns subdel.example. 3600 IN NS ns.example.net.\n",
         false},
        {"? ghost.*.example MX\n= NXDOMAIN aa\n", true},
        /* 2.2.2: names that only have names below them exist. 2.1.1: the asterisk itself can be asked for. */
        {"? _tcp.host1.example A\n= NOERROR aa\n", true},
        {"? *.example TXT\n= NOERROR aa\nan *.example. 3600 IN TXT \"this is a wildcard\"\n", false},
    };
    zone_add(&zones, "example",
             "$TTL 3600\n"
             "@ SOA ns.example.com. hostmaster 1 7200 600 604800 3600\n"
             "example. 3600 NS ns.example.com.\n"
             "example. 3600 NS ns.example.net.\n"
             "*.example. 3600 TXT \"this is a wildcard\"\n"
             "*.example. 3600 MX 10 host1.example.\n"
             "sub.*.example. 3600 TXT \"this is not a wildcard\"\n"
             "host1.example. 3600 A 192.0.2.1\n"
             "_ssh._tcp.host1.example. 3600 SRV 0 0 22 host1.example.\n"
             "_ssh._tcp.host2.example. 3600 SRV 0 0 22 host2.example.\n"
             "subdel.example. 3600 NS ns.example.com.\n"
             "subdel.example. 3600 NS ns.example.net.\n",
             1);
    for (size_t i = 0; i < sizeof CASES / sizeof *CASES; i++) {
        char text[1000];
        (void)snprintf(text, sizeof text, "%s%s", CASES[i].said, CASES[i].nothing ? soa : "");
        asks(&zones, text);
    }
    dns_zones_deinit(&zones);
}

/* RFC 8482, 4.1: of all types one is enough, and a name without records is none the less there. */
static void rfc_8482(void **state)
{
    struct dns_zones zones = {0};
    zone_add(&zones, "example",
             "$TTL 3600\n"
             "@ SOA ns hostmaster 1 7200 600 604800 3600\n"
             "@ NS ns\n"
             "ns A 192.0.2.1\n"
             "ns A 192.0.2.2\n"
             "ns TXT text\n"
             "ns MX 10 ns\n"
             "alias CNAME ns\n"
             "below.between TXT text\n",
             1);
    asks(&zones, "? ns.example ANY\n"
                 "= NOERROR aa\n"
                 "an ns.example. 3600 IN A 192.0.2.1\n"
                 "an ns.example. 3600 IN A 192.0.2.2\n"
                 "? alias.example ANY\n"
                 "= NOERROR aa\n"
                 "an alias.example. 3600 IN CNAME ns.example.\n"
                 "? between.example ANY\n"
                 "= NOERROR aa\n"
                 "ns example. 3600 IN SOA ns.example. hostmaster.example. 1 7200 600 604800 3600\n"
                 "? none.example ANY\n"
                 "= NXDOMAIN aa\n"
                 "ns example. 3600 IN SOA ns.example. hostmaster.example. 1 7200 600 604800 3600\n");
    dns_zones_deinit(&zones);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(rfc_1034), cmocka_unit_test(rfc_1035), cmocka_unit_test(rfc_2308),
        cmocka_unit_test(rfc_4592), cmocka_unit_test(rfc_8482),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
