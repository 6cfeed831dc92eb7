/* Incremental zone transfers (RFC 1995), as a strict secondary applies them. */
#include <ldns/ldns.h>
#include <stdio.h>

#include "base/prng.h"
#include "dns/zone/transfer.h"
#include "kv_error.h"
#include "unit/dns/dns_shortcuts.h"
#include "unit/dns/dns_support.h"
#include "unit/seeds.h"

#define APEX bytes_of("\3lab", 5)

struct primary {
    struct dns_zones zones;
    struct dns_journal journal;
    uint64_t time_ms;
};

struct secondary {
    struct dns_peer peer;
    uint32_t serial;
    ldns_rr_list *records; /* Without the SOA record. */
};

static void primary_init(struct primary *p, size_t journal_bytes)
{
    struct buf file = {0};
    *p = (struct primary){.time_ms = 1};
    dns_journal_init(&p->journal, journal_bytes);
    p->zones.observer = (struct dns_zone_observer){dns_journal_before_change, &p->journal};
    assert_int_equal(buf_printf(&file, "$TTL 60\n@ SOA ns root 1 7200 600 86400 60\n@ NS ns\n"), KV_OK);
    for (int i = 0; i < 40; i++)
        assert_int_equal(buf_printf(&file, "host%d A 10.0.0.%d\n", i, i), KV_OK);
    zone_add(&p->zones, "lab", (const char *)file.data, p->time_ms);
    buf_deinit(&file);
}

static void primary_deinit(struct primary *p)
{
    dns_journal_clear(&p->journal);
    assert_int_equal(p->journal.bytes, 0);
    dns_zones_deinit(&p->zones);
}

static void change(struct primary *p, const char *lines)
{
    struct buf part = {0};
    zone_change(&p->zones, "lab", ++p->time_ms, lines, &part);
    buf_deinit(&part);
}

static size_t ixfr_request(uint32_t serial, uint8_t in[DNS_UDP_LEAST])
{
    const uint8_t soa[] = {0xc0, DNS_HEADER_BYTES, 0, DNS_SOA, 0, DNS_CLASS_IN, 0, 0, 0, 0, 0, 22, 0, 0};
    size_t len = question("lab", "IXFR", in);
    in[9] = 1;
    memcpy(in + len, soa, sizeof soa);
    len += sizeof soa;
    memset(in + len, 0, DNS_SOA_NUMBERS);
    be32_put(in + len, serial);
    return len + DNS_SOA_NUMBERS;
}

/* Returns the kind of the answer to an IXFR request, and appends its records to `records` unless that is NULL. */
static int request(struct primary *p, const struct secondary *s, bool udp, ldns_rr_list *records)
{
    uint8_t in[DNS_UDP_LEAST];
    struct dns_question q;
    struct buf out = {0};
    struct dns_transfer_request r = {.in = bytes_of(in, ixfr_request(s->serial, in)),
                                     .q = &q,
                                     .journal = &p->journal,
                                     .peer = s->peer,
                                     .udp = udp};
    assert_true(dns_question_read(r.in, &q) && dns_is_transfer(&q));
    int kind = dns_transfer_answer(&p->zones, &r, &out);
    assert_true(!udp || (out.len == 2U + be16_get(out.data) && out.len <= 2U + q.size));
    for (size_t at = 0; records && at < out.len; at += 2U + be16_get(out.data + at)) {
        ldns_pkt *message;
        assert_int_equal(ldns_wire2pkt(&message, out.data + at + 2, be16_get(out.data + at)), LDNS_STATUS_OK);
        for (size_t i = 0; i < ldns_pkt_ancount(message); i++)
            ldns_rr_list_push_rr(records, ldns_rr_clone(ldns_rr_list_rr(ldns_pkt_answer(message), i)));
        ldns_pkt_free(message);
    }
    buf_deinit(&out);
    return kind;
}

/* The index of an equal record, or the length of the list. */
static size_t index_of(const ldns_rr_list *list, const ldns_rr *rr)
{
    size_t i = 0;
    while (i < ldns_rr_list_rr_count(list) && ldns_rr_compare(ldns_rr_list_rr(list, i), rr) != 0)
        i++;
    return i;
}

static void delete_exactly(ldns_rr_list *list, const ldns_rr *rr)
{
    size_t at = index_of(list, rr), count = ldns_rr_list_rr_count(list);
    assert_true(at < count);
    assert_int_equal(ldns_rr_ttl(ldns_rr_list_rr(list, at)), ldns_rr_ttl(rr));
    ldns_rr_free(ldns_rr_list_set_rr(list, ldns_rr_list_rr(list, count - 1), at));
    ldns_rr_list_set_rr_count(list, count - 1);
}

/* Brings the secondary up to date, and returns the kind of the transfer. */
static int refresh(struct primary *p, struct secondary *s)
{
    ldns_rr_list *answer = ldns_rr_list_new();
    int kind = request(p, s, false, answer);
    if (kind == DNS_TRANSFER_WHOLE) {
        ldns_rr_list_deep_free(s->records);
        s->records = ldns_rr_list_new();
    }
    unsigned soa_count = 0; /* Deletions follow an odd SOA record, and additions an even one. */
    for (size_t i = 1; i + 1 < ldns_rr_list_rr_count(answer); i++) {
        const ldns_rr *rr = ldns_rr_list_rr(answer, i);
        if (ldns_rr_get_type(rr) == LDNS_RR_TYPE_SOA) {
            assert_true(++soa_count % 2 == 0 || ldns_rdf2native_int32(ldns_rr_rdf(rr, 2)) == s->serial);
        } else if (soa_count % 2) {
            delete_exactly(s->records, rr);
        } else {
            assert_int_equal(index_of(s->records, rr), ldns_rr_list_rr_count(s->records));
            ldns_rr_list_push_rr(s->records, ldns_rr_clone(rr));
        }
    }
    s->serial = ldns_rdf2native_int32(ldns_rr_rdf(ldns_rr_list_rr(answer, 0), 2));
    if (kind != DNS_TRANSFER_SOA)
        dns_journal_confirm(&p->journal, dns_journal_checkpoint(&p->journal, dns_zones_get(&p->zones, APEX)),
                            s->peer.id);
    ldns_rr_list_deep_free(answer);
    return kind;
}

static void assert_has_zone(struct primary *p, const struct secondary *s)
{
    struct secondary fresh = {.peer.id = UINT64_MAX};
    assert_int_equal(refresh(p, &fresh), DNS_TRANSFER_WHOLE);
    for (size_t i = 0; i < ldns_rr_list_rr_count(s->records); i++)
        delete_exactly(fresh.records, ldns_rr_list_rr(s->records, i));
    assert_int_equal(ldns_rr_list_rr_count(fresh.records), 0);
    ldns_rr_list_deep_free(fresh.records);
}

/* Few names and values, so that duplicates, TTL changes and records hidden by a CNAME are frequent. */
static void change_randomly(struct primary *p, struct prng *random)
{
    static const char *const DATA[] = {"A 10.0.0.1", "A 10.0.0.2", "TXT t",     "CNAME ns",  "CNAME host1",
                                       "DNAME a.",   "DNAME b.",   "MX 1 mail", "MX 1 MAIL", "NS ns"};
    static const char *const NAMES[] = {"a", "b", "x.a", "y.x.b", "host1"};
    struct buf lines = {0};
    for (uint64_t count = 1 + prng_below(random, 3); count > 0; count--) {
        char sign = prng_below(random, 2) ? '+' : '-';
        const char *name = NAMES[prng_below(random, sizeof NAMES / sizeof *NAMES)];
        const char *data = DATA[prng_below(random, sizeof DATA / sizeof *DATA)];
        assert_int_equal(
            buf_printf(&lines, "%c%s %d %s\n", sign, name, prng_below(random, 2) ? 30 : 60, data), KV_OK);
    }
    change(p, (const char *)lines.data);
    buf_deinit(&lines);
}

static void differences_fit_and_lead_to_the_zone(void **state)
{
    unsigned kinds[DNS_TRANSFER_WHOLE + 1] = {0};
    (void)state;
    for (seed = first_seed; seed < first_seed + runs; seed++) {
        struct primary p;
        struct prng random;
        struct secondary secondaries[] = {{.peer.id = 1}, {.peer.id = 2}, {.peer.id = 3}};
        prng_init(&random, seed);
        primary_init(&p, seed % 2 ? DNS_JOURNAL_BYTES : 6000);
        for (int step = 0; step < 150; step++) {
            change_randomly(&p, &random);
            assert_true(p.journal.bytes <= p.journal.bytes_max);
            uint64_t who = prng_below(&random, 6);
            if (who < 3) {
                kinds[refresh(&p, &secondaries[who])]++;
                assert_has_zone(&p, &secondaries[who]);
            }
        }
        for (int i = 0; i < 3; i++)
            ldns_rr_list_deep_free(secondaries[i].records);
        primary_deinit(&p);
    }
    assert_true(kinds[DNS_TRANSFER_INCREMENTAL] > 0 && kinds[DNS_TRANSFER_WHOLE] > 0);
}

static void a_copy_from_another_server_gets_the_whole_zone(void **state)
{
    struct primary one, two;
    struct secondary mover = {.peer.id = 1}, stayer = {.peer.id = 2};
    (void)state;
    primary_init(&one, DNS_JOURNAL_BYTES);
    primary_init(&two, DNS_JOURNAL_BYTES);
    refresh(&one, &mover);
    change(&one, "+one 60 TXT side");
    change(&two, "+two 60 TXT side");
    refresh(&one, &stayer);
    refresh(&two, &mover);
    assert_int_equal(mover.serial, stayer.serial);
    change(&one, "+later 60 TXT change");

    /* The address of the first secondary does not vouch for a second one that shares it. */
    struct secondary neighbour = {.peer = {stayer.peer.id, 2}, .serial = mover.serial};
    assert_int_equal(request(&one, &neighbour, false, NULL), DNS_TRANSFER_WHOLE);
    assert_int_equal(refresh(&one, &stayer), DNS_TRANSFER_INCREMENTAL);
    assert_int_equal(refresh(&one, &mover), DNS_TRANSFER_WHOLE);
    assert_has_zone(&one, &mover);
    ldns_rr_list_deep_free(mover.records);
    ldns_rr_list_deep_free(stayer.records);
    primary_deinit(&one);
    primary_deinit(&two);
}

static void the_answer_depends_on_the_serial_and_the_size(void **state)
{
    struct primary p;
    struct secondary s = {.peer.id = 1}, ahead = {.serial = 1000}, other = {.peer.id = 2};
    char line[80];
    (void)state;
    primary_init(&p, DNS_JOURNAL_BYTES);
    change(&p, "+untransferred 60 TXT zone");
    assert_int_equal(p.journal.bytes, 0);
    refresh(&p, &s);
    assert_int_equal(refresh(&p, &s), DNS_TRANSFER_SOA);
    assert_int_equal(request(&p, &ahead, false, NULL), DNS_TRANSFER_SOA);
    for (unsigned i = 1; i <= DNS_JOURNAL_CHECKPOINTS; i++) {
        (void)snprintf(line, sizeof line, "+new%u 60 A 10.0.1.1", i);
        change(&p, line);
        assert_int_equal(request(&p, &s, false, NULL), DNS_TRANSFER_INCREMENTAL);
        if (i < 10 || i > 30)
            assert_int_equal(request(&p, &s, true, NULL),
                             i < 10 ? DNS_TRANSFER_INCREMENTAL : DNS_TRANSFER_SOA);
        refresh(&p, &other);
    }
    assert_int_equal(refresh(&p, &s), DNS_TRANSFER_WHOLE);

    /* A difference with more records than the zone is not worth sending. */
    for (int i = 0; i < 40; i++) {
        (void)snprintf(line, sizeof line, "-host%d 60 A 10.0.0.%d", i, i);
        change(&p, line);
    }
    assert_int_equal(request(&p, &s, false, NULL), DNS_TRANSFER_INCREMENTAL);
    for (unsigned i = 1; i <= DNS_JOURNAL_CHECKPOINTS; i++) {
        (void)snprintf(line, sizeof line, "-new%u 60 A 10.0.1.1", i);
        change(&p, line);
    }
    assert_int_equal(request(&p, &s, false, NULL), DNS_TRANSFER_WHOLE);

    p.zones.complete = false;
    assert_int_equal(request(&p, &s, false, NULL), DNS_TRANSFER_ERROR);
    ldns_rr_list_deep_free(s.records);
    ldns_rr_list_deep_free(other.records);
    primary_deinit(&p);
}

static void a_request_without_a_serial_is_malformed(void **state)
{
    struct primary p;
    struct dns_question q;
    struct buf out = {0};
    uint8_t in[DNS_UDP_LEAST];
    (void)state;
    primary_init(&p, DNS_JOURNAL_BYTES);
    struct bytes asked = bytes_of(in, question("lab", "IXFR", in));
    assert_true(dns_question_read(asked, &q));
    assert_int_equal(dns_transfer(&p.zones, asked, &q, &out), KV_OK);
    assert_int_equal(out.data[2 + 3] & 0xf, DNS_FORMERR);
    buf_deinit(&out);
    primary_deinit(&p);
}

int main(int argc, char **argv)
{
    take_seeds(argc, argv, 6);
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(differences_fit_and_lead_to_the_zone, tell_seed),
        cmocka_unit_test(a_copy_from_another_server_gets_the_whole_zone),
        cmocka_unit_test(the_answer_depends_on_the_serial_and_the_size),
        cmocka_unit_test(a_request_without_a_serial_is_malformed),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}
