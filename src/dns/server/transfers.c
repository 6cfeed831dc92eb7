#include "dns/server/transfers.h"

#include "base/hash.h"
#include "app/address.h"
#include "kv_error.h"

#define LATE_MS            3000u
#define STAMP_COUNTER_BITS 16u

/* A client is known by its address and its TSIG key. The port changes with every connection. */
static struct dns_peer peer_of(const struct server *s, const struct sockaddr *from, const struct tsig *tsig)
{
    struct dns_client client = server_client(from, true);
    struct dns_peer peer = {.id = hash64_seeded(bytes_of(tsig->name, tsig->name_len),
                                                hash64(bytes_of(client.ip, client.ip_bytes)))};
    for (uint32_t i = 0; i < s->o->secondary_count; i++)
        peer.servers += address_same_host((const struct sockaddr *)&s->o->secondaries[i], from);
    return peer;
}

static void log_transfer(struct server *s, const struct sockaddr *from, const struct tsig *tsig,
                         const struct dns_zone *zone, int kind, size_t bytes)
{
    char client[ADDRESS_TEXT_MAX] = "", key[DNS_NAME_TEXT_MAX] = "", name[DNS_NAME_TEXT_MAX];
    (void)address_text(from, client);
    if (tsig->name_len)
        dns_name_print(bytes_of(tsig->name, tsig->name_len), key);
    dns_name_print(dns_node_name(zone->apex), name);
    log_line(&s->log, LOG_INFO, "event=transfer client=%s key=\"%s\" zone=\"%s\" kind=%s serial=%u bytes=%zu",
             client, key, name, kind == DNS_TRANSFER_WHOLE ? "whole" : "incremental", dns_zone_serial(zone),
             bytes);
}

int transfers_answer(struct server *s, const struct sockaddr *from, struct bytes in,
                     const struct dns_question *q, const struct tsig *tsig, struct buf *out,
                     struct transfer_receipt *receipt)
{
    struct dns_transfer_request request = {
        .in = in, .q = q, .journal = &s->journal, .peer = peer_of(s, from, tsig), .udp = !receipt};
    int kind = dns_transfer_answer(&s->zones, &request, out);
    if (kind != DNS_TRANSFER_WHOLE && kind != DNS_TRANSFER_INCREMENTAL)
        return kind < 0 ? kind : KV_OK;
    const struct dns_zone *zone = dns_zones_get(&s->zones, dns_question_name(q));
    if (receipt)
        *receipt = (struct transfer_receipt){dns_journal_checkpoint(&s->journal, zone), request.peer.id};
    log_transfer(s, from, tsig, zone, kind, out->len);
    return KV_OK;
}

/* A change that arrives late shows that the servers disagreed for a while, as in a network partition. In that time a
 * secondary may have replaced its copy with another server's copy of the same serial, so no checkpoint is trusted. */
void transfers_note_arrival(struct server *s, struct kv_stamp written)
{
    if (kv_time_ms(s->kv) > (written.hlc >> STAMP_COUNTER_BITS) + LATE_MS)
        dns_journal_clear(&s->journal);
}
