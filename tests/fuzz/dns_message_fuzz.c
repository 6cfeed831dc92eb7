/* Any datagram as a question to a DNS server. What is answered is a whole message, of the size that the client takes, with
 * its question as it was typed. */
#include "base/assert.h"
#include "dns/zone/answer.h"
#include "dns/zone/update.h"
#include "unit/dns/dns_shortcuts.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define LAB "\3lab"

static const struct {
    const char *owner; /* in front of "lab" */
    uint16_t type;
    uint8_t len;
    const char *data;
} RECORDS[] = {
    {"", DNS_SOA, 29, "\2ns" LAB "\0\0\0\0\0\1\0\0\0\1\0\0\0\1\0\0\0\1\0\0\0\1\0\0\0"},
    {"", DNS_NS, 8, "\2ns" LAB},
    {"\2ns", DNS_A, 4, "\12\0\0\1"},
    {"\1*", DNS_TXT, 3, "\2hi"},
    {"\1b\1a", DNS_AAAA, 16, "0123456789abcdef"},
    {"\3one", DNS_CNAME, 9, "\3two" LAB},
    {"\3two", DNS_CNAME, 10, "\1x\2no" LAB},
    {"\3kid", DNS_NS, 12, "\2ns\3kid" LAB},
    {"\2ns\3kid", DNS_A, 4, "\12\0\0\2"},
    {"\1d", DNS_DNAME, 9, "\1x\1d" LAB},
    {"\1m", DNS_MX, 10, "\0\1\2ns" LAB},
    {"\1s", DNS_SRV, 14, "\0\0\0\0\0\1\2ns" LAB},
};

static void make(struct dns_zones *zones)
{
    struct dns_draft draft = {0};
    struct buf part = {0};
    struct dns_zone *zone;
    bool news;
    for (uint32_t i = 0; i < sizeof RECORDS / sizeof *RECORDS; i++) {
        uint8_t owner[20];
        size_t len = strlen(RECORDS[i].owner);
        memcpy(owner, RECORDS[i].owner, len);
        memcpy(owner + len, LAB, sizeof LAB);
        struct dns_part_record r = {.owner = bytes_of(owner, len + sizeof LAB),
                                    .place = i,
                                    .ttl = 60,
                                    .type = RECORDS[i].type,
                                    .data = bytes_of(RECORDS[i].data, RECORDS[i].len)};
        KV_ASSERT(dns_draft_add(&draft, &r) == 0);
    }
    KV_ASSERT(dns_draft_tag(&draft, (struct dns_tag){1, 1}) == 0);
    KV_ASSERT(dns_draft_write(&draft, bytes_of(LAB, sizeof LAB), &part) == 0);
    KV_ASSERT(dns_zones_apply(zones, buf_bytes(&part), &zone, &news) == 0 && dns_zone_soa(zone));
    zones->complete = true;
    dns_draft_deinit(&draft);
    buf_deinit(&part);
}

/* What it would change can be stored. */
static void update(const struct dns_zones *zones, struct bytes in, const struct dns_question *q)
{
    struct dns_wish wish;
    struct dns_part part;
    struct buf out = {0};
    struct dns_change change = {.zone = dns_zones_get(zones, dns_question_name(q))};
    if (!change.zone || dns_wish_read(in, q, &wish) != DNS_NOERROR)
        return;
    (void)dns_wish_check(&wish, change.zone);
    KV_ASSERT(dns_wish_apply(&wish, &change) == 0);
    if (dns_change_is_any(&change)) {
        KV_ASSERT(dns_change_write(&change, (struct dns_tag){2, 2}, &out) == 0);
        KV_ASSERT(dns_part_read(buf_bytes(&out), &part) == 0);
    }
    dns_change_deinit(&change);
    buf_deinit(&out);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static struct dns_zones zones;
    static struct buf all;
    uint8_t out[DNS_MESSAGE_MAX];
    struct dns_question q, back;
    struct bytes in = bytes_of(data, size);
    if (!zones.complete)
        make(&zones);
    if (!dns_question_read(in, &q))
        return 0;
    size_t len = dns_answer(&zones, in, &q, out);
    KV_ASSERT(len >= DNS_HEADER_BYTES && len <= q.size && len <= DNS_UDP_MOST);
    KV_ASSERT(dns_answer_by_tcp(in, &q, out) <= size + 35); /* no more than it sent, but for a cookie */
    len = dns_answer(&zones, in, &q, out);
    out[2] &= 0x7f; /* read as a question, it is whole to its end */
    KV_ASSERT(dns_question_read(bytes_of(out, len), &back));
    KV_ASSERT(!q.name_len || (back.rcode == DNS_NOERROR && back.type == q.type));
    KV_ASSERT(!q.name_len || memcmp(out + DNS_HEADER_BYTES, data + DNS_HEADER_BYTES, q.name_len + 4u) == 0);
    if (q.rcode == DNS_NOERROR && q.opcode == DNS_OP_UPDATE)
        update(&zones, in, &q);
    if (dns_is_transfer(&q)) {
        buf_clear(&all);
        KV_ASSERT(dns_transfer(&zones, in, &q, &all) == 0);
    }
    return 0;
}
