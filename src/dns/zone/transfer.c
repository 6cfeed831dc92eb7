#include "dns/zone/transfer.h"

#include "dns/zone/answer.h"
#include "dns/zone/serial.h"
#include "kv_error.h"

#define MESSAGE_BYTES 16384u /* Compression pointers reach no further. */
#define LENGTH_BYTES  2u

struct transfer {
    const struct dns_transfer_request *request;
    struct buf *out;
    size_t start; /* The offset of the answer in `out`. */
    size_t begin; /* The offset of the message that is being written. */
    struct dns_writer w;
    uint64_t records, records_max;
    int rc; /* KV_E_TOO_LARGE: the answer exceeds records_max, or one datagram. */
};

/* ---- messages ---- */

static void message_begin(struct transfer *t, uint16_t size)
{
    struct dns_question q = *t->request->q;
    q.size = size;
    t->begin = t->out->len;
    t->rc = buf_reserve(t->out, LENGTH_BYTES + size);
    if (t->rc == KV_OK)
        dns_writer_begin(&t->w, t->request->in, &q, t->out->data + t->begin + LENGTH_BYTES);
}

static void message_end(struct transfer *t, unsigned rcode)
{
    if (t->rc != KV_OK)
        return;
    if (rcode == DNS_NOERROR)
        dns_writer_authoritative(&t->w);
    size_t len = dns_writer_end(&t->w, t->request->q, rcode);
    t->out->data[t->begin] = (uint8_t)(len >> 8);
    t->out->data[t->begin + 1] = (uint8_t)len;
    t->out->len = t->begin + LENGTH_BYTES + len;
}

/* Begins the answer, and discards an earlier attempt. */
static void answer_begin(struct transfer *t, uint64_t records_max)
{
    t->out->len = t->start;
    t->records = 0;
    t->records_max = records_max;
    message_begin(t, t->request->udp ? t->request->q->size : MESSAGE_BYTES);
}

static int answer_end(struct transfer *t, unsigned rcode, enum dns_transfer_kind kind)
{
    message_end(t, rcode);
    return t->rc ? t->rc : (int)kind;
}

static bool fits(struct transfer *t, const struct dns_rr *rr)
{
    return dns_writer_add(&t->w, DNS_ANSWER, rr->owner, rr->type, rr->ttl, rr->data);
}

static int add(const struct dns_rr *rr, void *arg)
{
    struct transfer *t = arg;
    if (t->rc == KV_OK && ++t->records > t->records_max)
        t->rc = KV_E_TOO_LARGE;
    if (t->rc != KV_OK || fits(t, rr))
        return t->rc;
    if (t->request->udp)
        return t->rc = KV_E_TOO_LARGE;
    message_end(t, DNS_NOERROR);
    message_begin(t, MESSAGE_BYTES);
    if (t->rc == KV_OK && !fits(t, rr)) {
        message_begin(t, DNS_TRANSFER_MESSAGE_MAX);
        if (t->rc == KV_OK)
            (void)fits(t, rr);
    }
    return t->rc;
}

/* ---- answers ---- */

static int answer_error(struct transfer *t, unsigned rcode)
{
    answer_begin(t, 0);
    return answer_end(t, rcode, DNS_TRANSFER_ERROR);
}

static int answer_soa(struct transfer *t, const struct dns_rr *soa)
{
    answer_begin(t, 1);
    if (t->rc == KV_OK && !fits(t, soa))
        dns_writer_truncated(&t->w);
    return answer_end(t, DNS_NOERROR, DNS_TRANSFER_SOA);
}

static void add_node(const struct dns_node *n, void *arg)
{
    for (uint32_t i = 0; i < n->served; i++) {
        const struct dns_record *r = n->records[i];
        struct dns_rr rr = {
            .owner = dns_node_name(n), .data = dns_record_data(r), .ttl = r->served_ttl, .type = r->type};
        if (r->type != DNS_SOA)
            (void)add(&rr, arg);
    }
}

static int answer_whole(struct transfer *t, const struct dns_zone *zone, const struct dns_rr *soa)
{
    answer_begin(t, UINT64_MAX);
    (void)add(soa, t);
    dns_zone_each(zone, add_node, t);
    (void)add(soa, t);
    return answer_end(t, DNS_NOERROR, DNS_TRANSFER_WHOLE);
}

/* All changes are condensed into one difference (RFC 1995, 6). KV_E_TOO_LARGE: the difference has more records than the
 * zone, or does not fit into a datagram. */
static int answer_difference(struct transfer *t, const struct dns_zone *zone, const struct dns_rr *soa,
                             const struct dns_checkpoint *base)
{
    enum { SOA_RECORDS = 4 };
    struct dns_rr old_soa = dns_checkpoint_soa(base);
    answer_begin(t, zone->record_count + SOA_RECORDS);
    (void)add(soa, t);
    int rc = add(&old_soa, t);
    if (rc || (rc = dns_checkpoint_diff(base, zone, DNS_DELETED, add, t)) || (rc = add(soa, t)) ||
        (rc = dns_checkpoint_diff(base, zone, DNS_ADDED, add, t)) || (rc = add(soa, t)))
        return rc;
    return answer_end(t, DNS_NOERROR, DNS_TRANSFER_INCREMENTAL);
}

/* An IXFR request has the client's SOA record in its authority section. */
static bool read_client_serial(const struct dns_transfer_request *request, uint32_t *serial)
{
    struct dns_wire_record r;
    struct bytes in = request->in;
    size_t at = DNS_HEADER_BYTES + request->q->name_len + 4U;
    if (be16_get(in.data + 6) != 0 || be16_get(in.data + 8) != 1 || !dns_wire_record_read(in, &at, &r) ||
        r.type != DNS_SOA || r.data.len < 2 + DNS_SOA_NUMBERS ||
        !dns_name_equal(bytes_of(r.owner, r.owner_len), dns_question_name(request->q)))
        return false;
    *serial = be32_get(r.data.data + r.data.len - DNS_SOA_NUMBERS);
    return true;
}

static int answer_ixfr(struct transfer *t, const struct dns_zone *zone, const struct dns_rr *soa)
{
    const struct dns_transfer_request *request = t->request;
    uint32_t theirs, ours = dns_zone_serial(zone);
    if (!read_client_serial(request, &theirs))
        return answer_error(t, DNS_FORMERR);
    if (theirs == ours || dns_serial_greater(theirs, ours))
        return answer_soa(t, soa);
    const struct dns_checkpoint *base =
        request->journal ? dns_journal_find(request->journal, zone, theirs, request->peer) : NULL;
    int rc = base ? answer_difference(t, zone, soa, base) : KV_E_TOO_LARGE;
    if (rc != KV_E_TOO_LARGE)
        return rc;
    return request->udp ? answer_soa(t, soa) : answer_whole(t, zone, soa);
}

int dns_transfer_answer(const struct dns_zones *zones, const struct dns_transfer_request *request,
                        struct buf *out)
{
    struct transfer t = {.request = request, .out = out, .start = out->len};
    const struct dns_zone *zone = dns_zones_get(zones, dns_question_name(request->q));
    /* A secondary would deny the names that this server has not loaded yet. */
    if (!zones->complete || (zone && !dns_zones_fresh(zones, zone)))
        return answer_error(&t, DNS_SERVFAIL);
    if (!zone || request->q->class != DNS_CLASS_IN)
        return answer_error(&t, DNS_NOTAUTH);
    uint8_t data[DNS_SOA_MAX];
    struct dns_rr soa = {.owner = dns_node_name(zone->apex),
                         .data = dns_zone_soa_data(zone, data),
                         .ttl = dns_zone_soa(zone)->served_ttl,
                         .type = DNS_SOA};
    return request->q->type == DNS_IXFR ? answer_ixfr(&t, zone, &soa) : answer_whole(&t, zone, &soa);
}
