/* Any bytes as a zone file, and as the data of a record. Every record that is accepted is valid, and its printed form
 * parses to the same record. */
#include "base/assert.h"
#include "dns/zonefile/dns_text.h"

#define RECORDS_MAX 100 /* keeps $GENERATE from using up the time */

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static FILE *open_text(struct dns_text *text, struct bytes bytes)
{
    FILE *file = fmemopen((void *)bytes.data, bytes.len, "r");
    KV_ASSERT(file && dns_text_init(text, file, "example.test") == 0);
    return file;
}

static void check_round_trip(const struct dns_part_record *r)
{
    struct buf line = {0};
    struct dns_text text;
    struct dns_part_record again;
    KV_ASSERT(dns_text_print(r->owner, r->ttl, r->type, r->data, &line) == 0);
    FILE *file = open_text(&text, buf_bytes(&line));
    bool valid = dns_rdata_served(r->type) && dns_rdata_valid(r->type, r->data);
    KV_ASSERT((dns_text_next(&text, &again) == 1) == valid);
    KV_ASSERT(!valid || (bytes_eq(again.owner, r->owner) && again.ttl == r->ttl && again.type == r->type &&
                         bytes_eq(again.data, r->data)));
    dns_text_deinit(&text);
    (void)fclose(file);
    buf_deinit(&line);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct dns_text text;
    struct dns_part_record r;
    if (size < 2)
        return 0;
    FILE *file = open_text(&text, bytes_of(data, size));
    for (int count = 0, rc; count < RECORDS_MAX && (rc = dns_text_next(&text, &r)) != 0; count++) {
        if (rc != 1)
            continue;
        KV_ASSERT(r.ttl <= DNS_TTL_MAX && dns_rdata_valid(r.type, r.data) &&
                  dns_rdata_readable(r.type, r.data));
        check_round_trip(&r);
    }
    dns_text_deinit(&text);
    (void)fclose(file);
    check_round_trip(&(struct dns_part_record){
        .owner = bytes_of("", 1), .type = be16_get(data), .data = bytes_of(data + 2, size - 2)});
    return 0;
}
