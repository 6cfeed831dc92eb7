/* Zone transfers: whole (AXFR, RFC 5936) and incremental (IXFR, RFC 1995). */
#ifndef DNS_TRANSFER_H
#define DNS_TRANSFER_H

#include "dns/zone/journal.h"
#include "dns/zone/message.h"
#include "dns/zone/zones.h"

/* The largest message of a transfer. It holds the largest record, and leaves room for a signature. */
#define DNS_TRANSFER_MESSAGE_MAX 64700u

struct dns_transfer_request {
    struct bytes in;
    const struct dns_question *q;
    const struct dns_journal *journal; /* NULL: no differences are sent. */
    struct dns_peer peer;
    bool udp; /* The answer to an IXFR is one message of at most q->size bytes. */
};

enum dns_transfer_kind {
    DNS_TRANSFER_ERROR,
    DNS_TRANSFER_SOA, /* The client is current, or must repeat its request over TCP. */
    DNS_TRANSFER_INCREMENTAL,
    DNS_TRANSFER_WHOLE,
};

/* Appends all messages of the answer, each behind its length, from the zone as it is at this moment. Returns an enum
 * dns_transfer_kind, or KV_E_NO_MEMORY. */
int dns_transfer_answer(const struct dns_zones *zones, const struct dns_transfer_request *request,
                        struct buf *out);

#endif
